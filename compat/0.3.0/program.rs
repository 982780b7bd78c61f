//! A small bank written against the API that release 0.3.0 added: the async ledger, typed agreements, reversals and error remedies.
//! This file is frozen: a change that stops it from compiling or running also breaks users' programs.

use fen_api::wire::{FenceRequest, PromoteRequest, StatusReply};
use fen_book::reversal::{further_reversal_id, reversal_id, takes_back};
use fen_deposits::{Deposit, Movement, interest_on_balance, interest_on_principal};
use fen_ledger::agreements::{
    AccountRules, AgreementAct, AgreementCommand, AgreementOrder, AgreementStatus, AnnualRate, Charges,
    DepositProduct, DepositTerms, Posting, PostingEvery,
};
use fen_ledger::lending::{Day, DayEndReply, LoanCommand, LoanReply};
use fen_ledger::{
    Account, AccountFlags, AccountId, AllCreated as _, Amount, AsyncLedger, BusinessDate, Code, Fault,
    Ledger, LedgerCode, PassedOver, Remedy, Stamp, Transfer, TransferId,
};
use fen_proof::DecimalSum;
use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::Thread;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const CNY: LedgerCode = LedgerCode::new(156);
const CASH: AccountId = AccountId::new(1);
const CURRENT: AccountId = AccountId::new(2);
const SAVINGS: AccountId = AccountId::new(3);
const DEMAND_DEPOSIT: u128 = 201;

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// The ledger's futures need no particular runtime.
fn block_on<T>(future: impl Future<Output = T>) -> T {
    let waker = Waker::from(Arc::new(Unpark(std::thread::current())));
    let mut future = std::pin::pin!(future);
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(value) => return value,
            Poll::Pending => std::thread::park(),
        }
    }
}

fn is_retryable(error: &Fault) -> bool {
    matches!(error.remedy(), Remedy::SendAgain | Remedy::OpenAgain)
}

fn day(text: &str) -> Result<Day> {
    Ok(Day::parse(text).ok_or("invalid date")?)
}

fn transfer(id: TransferId, from: AccountId, to: AccountId, amount: u128) -> Transfer {
    Transfer {
        id,
        debit_account_id: from,
        credit_account_id: to,
        amount: Amount::new(amount),
        ledger: CNY,
        code: Code::new(10),
        ..Transfer::default()
    }
}

fn balance(ledger: &Ledger, id: AccountId) -> Result<u128> {
    let account = ledger.lookup_accounts(&[id])?[0].ok_or("account not found")?;
    Ok(account.credits_posted.get() - account.debits_posted.get())
}

fn order(account_id: AccountId, act: AgreementAct) -> AgreementCommand {
    AgreementCommand::Orders(vec![AgreementOrder { account_id, effective_on: BusinessDate::new(0), act }])
}

/// 3.65 % a year on actual/365, which is 0.01 % a day, posted monthly.
fn terms() -> Result<DepositTerms> {
    Ok(DepositTerms {
        posting: Posting { every: PostingEvery::Month, last_day: None, booked: None },
        ..DepositTerms::simple(AnnualRate::parse("3.65").ok_or("invalid rate")?)
    })
}

async fn close_days(bank: &AsyncLedger, through: &str) -> Result<()> {
    let command = LoanCommand::DayEnd { through: BusinessDate::new(day(through)?.number()), loans_max: 0 };
    loop {
        let LoanReply::DayEnd(DayEndReply { is_done, .. }) = bank.loans(&command).await? else {
            return Err("unexpected reply to day-end".into());
        };
        if is_done {
            return Ok(());
        }
    }
}

async fn open_accounts(bank: &AsyncLedger) -> Result<()> {
    let account = |id, flags| Account { id, ledger: CNY, code: Code::new(1), flags, ..Account::default() };
    let no_overdraft = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
    bank.create_accounts(&[account(CASH, AccountFlags::NONE), account(CURRENT, no_overdraft)])
        .await?
        .all_created()?;
    bank.ledger()
        .actor("person/clerk-1")?
        .create_accounts(&[account(SAVINGS, no_overdraft)])?
        .all_created()?;
    assert_eq!(bank.ledger().opened_by(&[SAVINGS])?[0].as_deref(), Some("person/clerk-1"));
    bank.create_transfers(&[transfer(TransferId::new(1), CASH, CURRENT, 1_000_000)]).await?.all_created()?;
    Ok(())
}

async fn save(bank: &AsyncLedger) -> Result<()> {
    let product = DepositProduct {
        id: DEMAND_DEPOSIT,
        ledger: CNY,
        terms: terms()?,
        charges: Charges::default(),
        dormant_after: 0,
    };
    bank.agreements(&AgreementCommand::PutProduct(Box::new(product))).await?.all_created()?;
    close_days(bank, "2026-01-10").await?;
    let open = order(SAVINGS, AgreementAct::OpenDeposit { product_id: DEMAND_DEPOSIT, renews: false });
    bank.agreements(&open).await?.all_created()?;
    bank.create_transfers(&[transfer(TransferId::new(2), CURRENT, SAVINGS, 100_000)]).await?.all_created()?;
    close_days(bank, "2026-01-31").await?;
    // 1,000.00 earns 0.10 on each of the 21 days from the 11th to the 31st.
    let deposits = bank.ask(|ledger| ledger.lookup_deposits(&[SAVINGS, CURRENT])).await?;
    assert_eq!(deposits[0].as_ref().map(|deposit| deposit.interest), Some(210));
    assert!(deposits[1].is_none());
    Ok(())
}

fn place_hold(ledger: &Ledger) -> Result<()> {
    let hold = AgreementAct::Hold { reference: 17, amount: Amount::new(25_000), released_by: Vec::new() };
    assert_eq!(ledger.agreements(&order(CURRENT, hold))?[0].status, AgreementStatus::Created);
    Ok(())
}

fn reverse_payment(ledger: &Ledger) -> Result<()> {
    let payment = transfer(TransferId::new(3), CASH, CURRENT, 500);
    let reversal =
        Transfer { user_data_128: payment.id.get(), ..transfer(reversal_id(payment.id), CURRENT, CASH, 500) };
    assert_eq!((takes_back(&payment), takes_back(&reversal)), (None, Some(payment.id)));
    assert_eq!(further_reversal_id(payment.id, 0), reversal.id);
    // Programs store this id, so its derivation cannot change.
    assert_eq!(reversal.id.get(), 0x225f_b43c_c445_5093_aa88_1287_4817_83b8);
    ledger.create_transfers(&[payment])?.all_created()?;
    ledger.create_transfers(&[reversal])?.all_created()?;
    Ok(())
}

fn check_state(ledger: &Ledger) -> Result<()> {
    assert_eq!((balance(ledger, CURRENT)?, balance(ledger, SAVINGS)?), (900_000, 100_210));
    let AccountRules { standing, customer } = ledger.lookup_rules(&[CURRENT])?.remove(0).ok_or("no rules")?;
    assert_eq!((standing.holds.len(), customer.is_none()), (1, true));
    assert!(ledger.lookup_receivables(&[1])?[0].is_none());
    assert!(ledger.receivables_of(CURRENT)?.is_empty());
    let skipped: Vec<PassedOver> = ledger.passed_over();
    assert!(skipped.is_empty());
    Ok(())
}

/// The parts of the API that need no ledger.
fn use_value_types() -> Result<()> {
    let opened_on = day("2026-01-11")?;
    let movements = vec![Movement { on: opened_on, amount: 100_000, booked_on: None }];
    let deposit =
        Deposit { opened_on, through: day("2026-02-01")?, closed_on: None, movements, terms: terms()? };
    let postings = interest_on_balance(&deposit, &[])?;
    assert_eq!(postings.len(), 1);
    assert_eq!(interest_on_principal(&deposit)?, postings);

    // One more than `u128::MAX`.
    let sum = "340282366920938463463374607431768211456";
    assert_eq!(DecimalSum::parse(sum).ok_or("invalid sum")?.to_string(), sum);
    assert_eq!(DecimalSum::parse("-1"), None);

    let promote = PromoteRequest { site: "north".to_owned() };
    let fence = FenceRequest { site: promote.site.clone(), ..FenceRequest::default() };
    assert_eq!((fence.site, fence.term), (promote.site, 0));
    assert!(StatusReply::default().standby.is_none());
    Ok(())
}

/// Runs the bank in memory and in `directory`.
pub fn run(directory: &Path) -> Result<()> {
    use_value_types()?;
    for ledger in [Ledger::in_memory(Stamp::new(1)), Ledger::open(directory)?] {
        let bank = AsyncLedger::new(ledger);
        block_on(open_accounts(&bank))?;
        block_on(save(&bank))?;
        reverse_payment(bank.ledger())?;
        place_hold(bank.ledger())?;
        check_state(bank.ledger())?;
    }
    let reopened = Ledger::open(directory)?;
    check_state(&reopened)?;
    let error = Ledger::open(directory).err().ok_or("the directory was opened twice")?;
    assert_eq!(error.remedy(), Remedy::CallTheOperator);
    assert_eq!((is_retryable(&error), error.is_worth_trying_again()), (false, false));
    Ok(())
}
