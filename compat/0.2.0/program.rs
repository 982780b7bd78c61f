//! A savings bank, as somebody wrote it against the libraries of release 0.2.0: current accounts, deposits, money with a purpose, a loan,
//! a feed. It is never changed: what stops it from compiling or running breaks their program, too.

use fen_book::agreement::command::{AgreementAct, AgreementCommand, AgreementOrder};
use fen_book::agreement::status::AgreementStatus;
use fen_book::deposit::product::{Charges, DepositProduct};
use fen_book::purpose::rule::SpendingRule;
use fen_deposits::{
    AnnualRate, Deposit, DepositTerms, Movement, Posting, PostingEvery, Term, TierRule, Withholding, interest,
};
use fen_ledger::lending::{
    Amortisation, Day, DayEndReply, LoanAct, LoanCommand, LoanOrder, LoanReply, LoanState, Opening, Percent,
    PeriodUnit, Product, Rate, StatedTerms,
};
use fen_ledger::past::Past as _;
use fen_ledger::{
    Account, AccountFlags, AccountId, AllCreated as _, Amount, Body, BusinessDate, Change, Code, Direction,
    Fault, FeedAsked, Ledger, LedgerCode, Options, Outcome, Period, Reply, Stamp, StatementAsked, Transfer,
    TransferFlags, TransferId,
};
use std::error::Error;
use std::path::Path;
use std::sync::Arc;

const CNY: LedgerCode = LedgerCode::new(156);
const CASH: AccountId = AccountId::new(1);
const ANNA: AccountId = AccountId::new(2);
const SAVINGS: AccountId = AccountId::new(3);
const GRANT: AccountId = AccountId::new(4);
const SCHOOL: AccountId = AccountId::new(5);
const DEMAND_DEPOSIT: u128 = 201;
const CONSUMER_LOAN: u128 = 101;

/// What this bank does about a fault: errors are few, and each asks for something else.
#[derive(PartialEq, Eq, Debug)]
enum Remedy {
    SendAgain,
    SendLess,
    CallTheOperator,
    CorrectTheProgram,
}

fn remedy(fault: &Fault) -> Remedy {
    match fault {
        Fault::DiskFull(_) => Remedy::SendAgain,
        Fault::TooManyEvents { .. } | Fault::TooLarge { .. } => Remedy::SendLess,
        Fault::Open(_) | Fault::Stopped(_) | Fault::Damaged(_) => Remedy::CallTheOperator,
        Fault::Cursor(_) | Fault::Unreadable(_) | Fault::ClockIsNotOurs | Fault::ClockAtItsEnd => {
            Remedy::CorrectTheProgram
        }
    }
}

fn day(text: &str) -> Result<Day, Box<dyn Error>> {
    Ok(Day::parse(text).ok_or("a day")?)
}

fn date(text: &str) -> Result<BusinessDate, Box<dyn Error>> {
    Ok(BusinessDate::new(day(text)?.number()))
}

fn transfer(id: u128, from: AccountId, to: AccountId, amount: u128) -> Transfer {
    Transfer {
        id: TransferId::new(id),
        debit_account_id: from,
        credit_account_id: to,
        amount: Amount::new(amount),
        ledger: CNY,
        code: Code::new(10),
        ..Transfer::default()
    }
}

fn pay(ledger: &Ledger, order: Transfer) -> Result<&'static str, Box<dyn Error>> {
    Ok(ledger.create_transfers(&[order])?[0].status.name())
}

/// What the bank agrees with a customer goes through the same door as everything else.
fn agree(ledger: &Ledger, command: &AgreementCommand) -> Result<Outcome<AgreementStatus>, Box<dyn Error>> {
    match ledger.submit(Body::Agreements(command.encode()))?.wait()? {
        Reply::Agreements(outcomes) => Ok(*outcomes.first().ok_or("an outcome")?),
        _other => Err("agreements are answered".into()),
    }
}

fn agree_on(
    ledger: &Ledger,
    account_id: AccountId,
    act: AgreementAct,
) -> Result<AgreementStatus, Box<dyn Error>> {
    let order = AgreementOrder { account_id, effective_on: BusinessDate::new(0), act };
    Ok(agree(ledger, &AgreementCommand::Orders(vec![order]))?.status)
}

fn close_days(ledger: &Ledger, through: &str) -> Result<(), Box<dyn Error>> {
    let through = date(through)?;
    loop {
        let LoanReply::DayEnd(DayEndReply { is_done, .. }) =
            ledger.loans(&LoanCommand::DayEnd { through, loans_max: 0 })?
        else {
            return Err("day-end is answered".into());
        };
        if is_done {
            return Ok(());
        }
    }
}

fn open_accounts(ledger: &Ledger) -> Result<(), Box<dyn Error>> {
    let account = |id, flags| Account { id, ledger: CNY, code: Code::new(1), flags, ..Account::default() };
    let customer = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
    let accounts = [ANNA, SAVINGS, GRANT, SCHOOL].map(|id| account(id, customer));
    ledger.create_accounts(&[account(CASH, AccountFlags::NONE)])?.all_created()?;
    ledger.create_accounts(&accounts)?.all_created()?;
    assert_eq!(pay(ledger, transfer(1, CASH, ANNA, 1_000_000))?, "created");
    Ok(())
}

/// 3.65 % a year, actual days over 365: a hundredth of a per cent a day.
fn terms() -> Result<DepositTerms, Box<dyn Error>> {
    Ok(DepositTerms {
        posting: Posting { every: PostingEvery::Month, last_day: None, booked: None },
        ..DepositTerms::simple(AnnualRate::parse("3.65").ok_or("a rate")?)
    })
}

fn save(ledger: &Ledger) -> Result<(), Box<dyn Error>> {
    let product = DepositProduct {
        id: DEMAND_DEPOSIT,
        ledger: CNY,
        terms: terms()?,
        charges: Charges::default(),
        dormant_after: 0,
    };
    let put = agree(ledger, &AgreementCommand::PutProduct(Box::new(product)))?;
    assert_eq!(put.status, AgreementStatus::Created);
    close_days(ledger, "2026-01-10")?;
    let open = AgreementAct::OpenDeposit { product_id: DEMAND_DEPOSIT, renews: false };
    assert_eq!(agree_on(ledger, SAVINGS, open)?, AgreementStatus::Created);
    assert_eq!(pay(ledger, transfer(2, ANNA, SAVINGS, 100_000))?, "created");
    close_days(ledger, "2026-01-31")?;
    // At the end of 21 days, from the 11th to the 31st, 1,000.00 were there; each earned 0.10.
    let balance = |account: Account| account.credits_posted.get() - account.debits_posted.get();
    let savings = ledger.lookup_accounts(&[SAVINGS])?[0].map(balance);
    assert_eq!(savings, Some(100_000 + 21 * 10));
    let view = ledger.look(|book| book.deposit(SAVINGS))?.ok_or("it is a deposit")?;
    assert_eq!((view.product_id, view.interest, view.opened_on), (DEMAND_DEPOSIT, 210, day("2026-01-11")?));
    Ok(())
}

/// The same by the calculation alone, and a certificate that it could sell: a year at 3 %, of which a tenth is tax.
fn calculate() -> Result<(), Box<dyn Error>> {
    let into = |on, amount| Movement { on, amount, booked_on: None };
    let (opened_on, through) = (day("2026-01-11")?, day("2026-02-01")?);
    let deposit = Deposit {
        opened_on,
        through,
        closed_on: None,
        movements: vec![into(opened_on, 100_000)],
        terms: terms()?,
    };
    assert_eq!(interest(&deposit)?.total_interest, 210);

    let percent = Percent::parse("10").ok_or("a percentage")?;
    let simple = DepositTerms::simple(AnnualRate::parse("3").ok_or("a rate")?);
    let (mode, to) = (simple.rounding.mode, simple.rounding.to);
    assert_eq!(simple.tier_rule, TierRule::WholeBalance);
    let terms = DepositTerms {
        term: Some(Term::Months(12)),
        withholding: Some(Withholding { percent, mode, to }),
        ..simple
    };
    let through = day("2027-01-11")?;
    let certificate =
        Deposit { opened_on, through, closed_on: None, movements: vec![into(opened_on, 1_000_000)], terms };
    let earned = interest(&certificate)?;
    assert_eq!((earned.total_interest, earned.balance), (30_000, 1_000_000 + 30_000 - 3_000));
    Ok(())
}

/// Money that pays for school, and for nothing else; some of it is held.
fn dedicate(ledger: &Ledger) -> Result<(), Box<dyn Error>> {
    assert_eq!(pay(ledger, transfer(3, ANNA, GRANT, 50_000))?, "created");
    let rule = SpendingRule {
        payees: vec![SCHOOL],
        payee_codes: Vec::new(),
        from: None,
        until: Some(day("2026-06-30")?),
        payment_max: Some(Amount::new(20_000)),
        day_max: None,
        total_max: None,
        payments_max: None,
        rest_to: None,
    };
    assert_eq!(agree_on(ledger, GRANT, AgreementAct::SetRule(Box::new(rule)))?, AgreementStatus::Created);
    let hold = AgreementAct::Hold { reference: 17, amount: Amount::new(25_000), released_by: Vec::new() };
    assert_eq!(agree_on(ledger, GRANT, hold)?, AgreementStatus::Created);
    assert_ne!(pay(ledger, transfer(4, GRANT, ANNA, 100))?, "created");
    assert_ne!(pay(ledger, transfer(5, GRANT, SCHOOL, 20_001))?, "created");
    assert_eq!(pay(ledger, transfer(6, GRANT, SCHOOL, 20_000))?, "created");
    // 30,000 are left, of which 25,000 stay.
    assert_ne!(pay(ledger, transfer(7, GRANT, SCHOOL, 5_001))?, "created");
    let release = AgreementAct::Release { reference: 17, left: Amount::new(0), by: None };
    assert_eq!(agree_on(ledger, GRANT, release)?, AgreementStatus::Created);
    assert_eq!(pay(ledger, transfer(8, GRANT, SCHOOL, 5_001))?, "created");
    let (standing, _customer) = ledger.look(|book| book.agreed_on(GRANT))?.ok_or("something is agreed")?;
    assert_eq!((standing.spent, standing.payments, standing.holds.len()), (25_001, 2, 0));
    Ok(())
}

fn order(ledger: &Ledger, id: u128, on: &str, act: LoanAct) -> Result<(), Box<dyn Error>> {
    let order = LoanOrder { id, loan_id: 9, effective_on: date(on)?, act };
    if let LoanReply::Orders(outcomes) = ledger.loans(&LoanCommand::Orders(vec![order]))? {
        outcomes.all_created()?;
    }
    Ok(())
}

fn lend(ledger: &Ledger) -> Result<(), Box<dyn Error>> {
    let product = Product {
        id: CONSUMER_LOAN,
        ledger: CNY,
        terms: StatedTerms {
            period: Some(fen_terms::Period { unit: PeriodUnit::Month, every: 1 }),
            amortisation: Some(Amortisation::EqualPrincipal),
            ..StatedTerms::default()
        },
        ..Product::default()
    };
    let put = ledger.loans(&LoanCommand::PutProduct(Box::new(product)))?;
    assert!(matches!(put, LoanReply::Product(_)));
    let rate = Some(Rate::daily(Percent::parse("0.05").ok_or("a rate")?));
    let opening = Opening {
        product_id: CONSUMER_LOAN,
        account_id: ANNA,
        amount: Amount::new(300_000),
        terms: StatedTerms { rate, periods: Some(3), ..StatedTerms::default() },
        ..Opening::default()
    };
    order(ledger, 20, "2026-02-01", LoanAct::Disburse(Box::new(opening)))?;
    close_days(ledger, "2026-02-28")?;
    // A third, and 28 days' interest on all of it.
    let amount = Amount::new(100_000 + 300_000 / 2_000 * 28);
    order(ledger, 21, "2026-03-01", LoanAct::Repay { account_id: ANNA, amount, in_advance: None })?;
    let loan = ledger.lookup_loans(&[9])?.remove(0).ok_or("the loan was paid out")?;
    assert_eq!((loan.state, loan.outstanding.principal.get()), (LoanState::Active, 200_000));
    assert_eq!(loan.rows[0].outstanding().total().get(), 0);
    Ok(())
}

/// A copy of the balances elsewhere, kept by the feed alone.
fn follow(ledger: &Ledger) -> Result<(), Box<dyn Error>> {
    let mut asked = FeedAsked { limit: 7, ledger: Some(CNY.get()), ..FeedAsked::default() };
    let (mut accounts, mut school, mut commands) = (0, 0, 0);
    loop {
        let page = ledger.feed(&asked)?;
        for (_position, change) in &page.changes {
            match change {
                Change::Opened(_) => accounts += 1,
                Change::Transfer(record) if record.credit_account_id == SCHOOL => {
                    school += record.amount.get();
                }
                Change::Transfer(_) | Change::Expired(_) | Change::Burned(_) => {}
                Change::Applied(_) => commands += 1,
            }
        }
        if page.is_end {
            break;
        }
        asked.from = page.next;
    }
    assert!(accounts >= 5 && commands > 0);
    assert_eq!(school, 25_001);
    Ok(())
}

fn read(ledger: &Ledger) -> Result<(), Box<dyn Error>> {
    let asked = StatementAsked {
        account_id: SAVINGS,
        period: Period::All,
        direction: Direction::NewestFirst,
        after: None,
        limit: 10,
    };
    let statement = ledger.statement(&asked)?.ok_or("it has a statement")?;
    // What she saved, and two months' interest.
    assert_eq!(statement.lines.len(), 3);
    let held = Transfer { flags: TransferFlags::PENDING, ..transfer(30, ANNA, SCHOOL, 1) };
    let too_many = vec![held; fen_ledger::EVENTS_MAX + 1];
    let fault = ledger.create_transfers(&too_many).err().ok_or("it is too much")?;
    assert_eq!(remedy(&fault), Remedy::SendLess);
    assert!(ledger.audit()?.faults.is_empty());
    Ok(())
}

/// Runs the bank in memory and in a directory, and opens that again.
pub fn run(directory: &Path) -> Result<(), Box<dyn Error>> {
    calculate()?;
    let durable = Arc::new(Ledger::open(directory)?);
    for ledger in [&Ledger::in_memory(Stamp::new(1)), &*durable] {
        open_accounts(ledger)?;
        save(ledger)?;
        dedicate(ledger)?;
        lend(ledger)?;
        follow(ledger)?;
        read(ledger)?;
    }
    assert_eq!(
        remedy(&durable.tick(1).err().ok_or("its clock is the machine's")?),
        Remedy::CorrectTheProgram
    );
    let second = Ledger::open(directory).err().ok_or("it is open")?;
    assert_eq!(remedy(&second), Remedy::CallTheOperator);
    let digest = durable.digest()?;
    drop(durable);
    let again = Ledger::open_with(directory, &Options::default())?;
    read(&again)?;
    assert_eq!(again.digest()?, digest);
    Ok(())
}
