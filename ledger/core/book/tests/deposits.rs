//! Checks deposits in the book against the whole-lifetime interest calculation. Both must produce the same
//! postings on the same days, regardless of checkpoints and of how many days are closed at once.

mod bank_postings;
mod certificates;
mod day_end_payments;
mod scenarios;

use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::agreement::status::AgreementStatus as Status;
use fen_book::deposit::product::{Charges, DepositProduct, DepositRole, deposit_control_account};
use fen_book::deposit::sweep::Sweep;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::snapshot::Restore;
use fen_book::{
    Account, AccountId, Amount, Behaviour, Book, BusinessDate, Code, Command, LedgerCode, Prefetch, Reply,
    Timestamp, Transfer, TransferId,
};
use fen_deposits::{
    AnnualRate, BalanceRule, Booked, Compounding, Deposit, DepositDayCount, DepositTerms, EarlyWay,
    EarlyWithdrawalTerms, InterestPostingSchedule, Movement, PostingEvery, RateChange, Term, Tier,
    Withholding, interest,
};
use fen_terms::{Day, DayCount, Money, Percent, RoundingMode};
use proptest::prelude::*;
use std::collections::BTreeMap;

const CASH: AccountId = AccountId::new(1);
const SAVINGS: AccountId = AccountId::new(7 << 64 | 1);
/// Another account of the same customer.
const RESERVE: AccountId = AccountId::new(7 << 64 | 2);
const LEDGER: LedgerCode = LedgerCode::new(156);

struct Bank {
    book: Book,
    last_transfer_id: u128,
    charges: Charges,
    dormant_after: u16,
    /// The number of accounts per day-end chunk. Zero means the maximum.
    day_end_chunk_size: u32,
    /// The pages accumulated from all checkpoints so far, each of which is incremental.
    checkpoint_pages: BTreeMap<(u16, u32), Vec<u8>>,
}

fn day(text: &str) -> Day {
    Day::parse(text).unwrap()
}

fn date(day: Day) -> BusinessDate {
    BusinessDate::from(day)
}

impl Bank {
    /// Creates a bank with a cash account and an account that can become a deposit.
    fn new() -> Self {
        Self::with_behaviour(Behaviour::NEWEST)
    }

    /// Creates a bank with the given behaviour version.
    fn with_behaviour(version: Behaviour) -> Self {
        let mut book = Book::new();
        book.set_behaviour_version(version);
        let mut bank = Self {
            book,
            last_transfer_id: 0,
            charges: Charges::default(),
            dormant_after: 0,
            day_end_chunk_size: 0,
            checkpoint_pages: BTreeMap::new(),
        };
        let account = |id| Account { id, ledger: LEDGER, code: Code::new(1), ..Account::default() };
        bank.apply(&Command::CreateAccounts(&[account(CASH), account(SAVINGS), account(RESERVE)]));
        bank
    }

    fn apply(&mut self, command: &Command<'_>) -> Reply {
        let timestamp = self.book.clock().get() + u64::try_from(command.timestamp_count()).unwrap() + 1;
        self.book.apply(command, Timestamp::new(timestamp), &Prefetch::empty())
    }

    fn apply_agreement_command(&mut self, command: &AgreementCommand) -> Status {
        let Reply::Agreements(outcomes) = self.apply(&Command::Agreements(&command.encode())) else {
            panic!("unexpected reply")
        };
        assert_eq!(outcomes.len(), 1);
        outcomes[0].status
    }

    fn put_product(&mut self, terms: &DepositTerms) -> Status {
        let (charges, dormant_after) = (self.charges, self.dormant_after);
        let product = DepositProduct { id: 5, ledger: LEDGER, terms: terms.clone(), charges, dormant_after };
        self.apply_agreement_command(&AgreementCommand::PutProduct(Box::new(product)))
    }

    fn open(&mut self, on: Day, renews: bool) -> Status {
        let action = AgreementAction::OpenDeposit { product_id: 5, renews };
        let operation = AgreementOperation { account_id: SAVINGS, effective_on: date(on), act: action };
        self.apply_agreement_command(&AgreementCommand::Orders(vec![operation]))
    }

    /// Applies an agreement operation on the business date.
    fn apply_agreement(&mut self, account_id: AccountId, action: AgreementAction) -> Status {
        let operation = AgreementOperation { account_id, effective_on: BusinessDate::default(), act: action };
        self.apply_agreement_command(&AgreementCommand::Orders(vec![operation]))
    }

    fn close(&mut self) -> Status {
        self.apply_agreement(SAVINGS, AgreementAction::CloseDeposit)
    }

    /// Deposits an amount, or withdraws it if negative.
    fn deposit_or_withdraw(&mut self, amount: i128) {
        assert_eq!(self.try_to_pay(SAVINGS, amount), "created");
    }

    fn try_to_pay(&mut self, account: AccountId, amount: i128) -> &'static str {
        self.last_transfer_id += 1;
        let (debit, credit) = if amount > 0 { (CASH, account) } else { (account, CASH) };
        let transfer = Transfer {
            id: TransferId::new(self.last_transfer_id),
            debit_account_id: debit,
            credit_account_id: credit,
            amount: Amount::new(amount.unsigned_abs()),
            ..Transfer::default()
        };
        self.send(transfer)
    }

    fn send(&mut self, transfer: Transfer) -> &'static str {
        let transfer = Transfer { ledger: LEDGER, code: Code::new(1), ..transfer };
        let Reply::Transfers(outcomes) = self.apply(&Command::CreateTransfers(&[transfer])) else {
            panic!("unexpected reply")
        };
        outcomes[0].status.name()
    }

    /// Reverses a payment that credited or debited the deposit by `amount`.
    fn reverse(&mut self, payment: u128, amount: i128) {
        let (debit, credit) = if amount > 0 { (SAVINGS, CASH) } else { (CASH, SAVINGS) };
        let transfer = Transfer {
            id: fen_book::reversal::reversal_id(TransferId::new(payment)),
            debit_account_id: debit,
            credit_account_id: credit,
            amount: Amount::new(amount.unsigned_abs()),
            user_data_128: payment,
            ..Transfer::default()
        };
        assert_eq!(self.send(transfer), "created");
    }

    /// Runs day-end for all days before `today`.
    fn advance_to(&mut self, today: Day) {
        let through = date(today.plus_days(-1).unwrap());
        loop {
            let command = LoanCommand::DayEnd { through, loans_max: self.day_end_chunk_size }.encode();
            let Reply::Loans(LoanReply::DayEnd(step)) = self.apply(&Command::Loans(&command)) else {
                panic!("unexpected reply")
            };
            if step.is_done {
                return;
            }
        }
    }

    /// Returns the interest and tax posted since the deposit was opened.
    fn posted_interest_and_tax(&self) -> (i128, i128) {
        self.book.deposit(SAVINGS).map_or((0, 0), |deposit| (deposit.interest, deposit.tax))
    }

    fn balance(&self, id: AccountId) -> i128 {
        let accounts = self.book.accounts();
        let account = accounts.get(accounts.slot_of(id).unwrap());
        let signed = |amount: Amount| i128::try_from(amount.get()).unwrap();
        signed(account.credits_posted) - signed(account.debits_posted)
    }

    /// Checkpoints the book and restores it.
    fn restored(mut self) -> Self {
        let frozen = self.book.freeze();
        let mut pages = frozen.pages;
        while self.book.has_frozen() {
            pages.extend(self.book.take_frozen(64));
        }
        self.checkpoint_pages
            .extend(pages.into_iter().map(|page| ((page.table.number(), page.page), page.bytes)));
        let mut restore = Restore::for_header(&frozen.header).unwrap();
        for ((table, page), bytes) in &self.checkpoint_pages {
            restore.add_page_bytes(*table, *page, bytes).unwrap();
        }
        let book = restore.finish().unwrap();
        assert_eq!(
            deposit_state_bytes(&book),
            deposit_state_bytes(&self.book),
            "a checkpoint contains the complete deposit state"
        );
        Self { book, ..self }
    }
}

fn deposit_state_bytes(book: &Book) -> Vec<u8> {
    let mut bytes = Vec::new();
    book.deposits().visit_state_bytes(&mut |chunk| bytes.extend_from_slice(chunk));
    bytes
}

/// Returns a tier with a zero rate for any balance.
fn zero_rate_tier() -> Tier {
    Tier { above: Money::ZERO, annual_rate: AnnualRate::ZERO }
}

fn terms(every: PostingEvery, compounding: Compounding) -> DepositTerms {
    DepositTerms {
        posting: InterestPostingSchedule { every, last_day: None, booked: None },
        compounding,
        ..DepositTerms::simple(AnnualRate::parse("3.65").unwrap())
    }
}

/// Returns the interest and tax that the whole-lifetime calculation books before a date.
fn expected_interest_and_tax(
    terms: &DepositTerms,
    opened_on: Day,
    movements: &[(Day, i128)],
    before: Day,
) -> (i128, i128) {
    let movements =
        movements.iter().map(|(on, amount)| Movement { on: *on, amount: *amount, booked_on: None });
    let through = before.plus_days(400).unwrap();
    let deposit =
        Deposit { opened_on, through, closed_on: None, movements: movements.collect(), terms: terms.clone() };
    let lines = interest(&deposit).unwrap().postings;
    let sum = |name: &str| {
        lines.iter().filter(|line| line.on < before && line.what.name() == name).map(|line| line.amount).sum()
    };
    (sum("interest"), sum("tax"))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, ..ProptestConfig::default() })]

    #[test]
    fn postings_match_lifetime_calculation(
        every in 0_usize..4,
        compounding in 0_usize..3,
        moves in proptest::collection::vec((1_i64..70, 1_i128..500_000), 1..12),
        taxed: bool,
    ) {
        let every = [PostingEvery::Month, PostingEvery::Quarter, PostingEvery::HalfYear, PostingEvery::Year][every];
        let compounding = [Compounding::WhenPosted, Compounding::None, Compounding::Daily][compounding];
        let tax = Withholding { percent: Percent::new(20, 1).unwrap(), mode: RoundingMode::Down, to: fen_deposits::RoundingUnit::MINOR };
        let terms = DepositTerms { withholding: taxed.then_some(tax), ..terms(every, compounding) };
        let opened_on = day("2026-01-15");
        let mut bank = Bank::new();
        assert_eq!(bank.put_product(&terms), Status::Created);
        assert_eq!(bank.open(opened_on, false), Status::Created);
        let (mut today, mut movements) = (opened_on, Vec::new());
        for (number, (days, amount)) in moves.into_iter().enumerate() {
            let amount = if number % 3 == 2 { -amount.min(bank.balance(SAVINGS) / 2) } else { amount };
            if amount != 0 {
                bank.deposit_or_withdraw(amount);
                movements.push((today, amount));
            }
            if number % 4 == 1 {
                bank = bank.restored();
            }
            today = today.plus_days(days).unwrap();
            bank.advance_to(today);
            let (interest, tax) = expected_interest_and_tax(&terms, opened_on, &movements, today);
            prop_assert_eq!(bank.posted_interest_and_tax(), (interest, tax), "{} before {}", every, today);
            let paid: i128 = movements.iter().map(|(_, amount)| amount).sum();
            prop_assert_eq!(bank.balance(SAVINGS), paid + interest - tax);
        }
        let role = |role| bank.balance(deposit_control_account(5, role));
        let (expense, accrued) = (role(DepositRole::InterestExpense), role(DepositRole::InterestPayable));
        prop_assert_eq!((-expense - accrued, role(DepositRole::TaxPayable)), bank.posted_interest_and_tax());
        // No payment was made since the last day-end, so the reported accrual equals the posted one, except
        // for compounding.
        let reported = bank.book.deposit(SAVINGS).unwrap().accrued;
        prop_assert!((accrued - reported).abs() <= 1 + reported / 50, "{} is accrued, {} is reported", accrued, reported);
        prop_assert_eq!(bank.close(), Status::Created);
        prop_assert_eq!(bank.close(), Status::Exists);
    }
}

#[test]
fn multi_day_close_matches_daily_close() {
    let run = |step: i64| {
        let mut bank = Bank::new();
        bank.put_product(&terms(PostingEvery::Quarter, Compounding::WhenPosted));
        bank.open(day("2026-01-01"), false);
        bank.deposit_or_withdraw(1_000_000);
        let (mut today, last) = (day("2026-01-01"), day("2027-01-01"));
        while today < last {
            today = today.plus_days(step).unwrap().min(last);
            bank.advance_to(today);
        }
        (bank.posted_interest_and_tax(), bank.balance(SAVINGS))
    };
    // 10,000.00 at 3.65 % earns 1.00 a day. With compounding, the quarters earn 90.00, 91.82, 93.67 and
    // 94.53.
    assert_eq!(run(1), ((37_002, 0), 1_037_002));
    assert_eq!(run(90), run(1));
    assert_eq!(run(365), run(1));
}

#[test]
fn accrued_interest_appears_in_general_ledger() {
    let change = |on, annual_rate: &str, above| fen_deposits::RateChange {
        on: day(on),
        tiers: vec![fen_deposits::Tier {
            above: fen_terms::Money::new(above),
            annual_rate: AnnualRate::parse(annual_rate).unwrap(),
        }],
    };
    let savings = DepositTerms {
        overdraft: Some(fen_deposits::Overdraft {
            annual_rate: AnnualRate::parse("36.5").unwrap(),
            free: fen_terms::Money::ZERO,
        }),
        ..terms(PostingEvery::Quarter, Compounding::WhenPosted)
    };
    let mut bank = Bank::new();
    bank.put_product(&savings);
    bank.open(day("2026-01-01"), false);
    bank.deposit_or_withdraw(1_000_000);
    let ledger = |bank: &Bank| DepositRole::ALL.map(|role| bank.balance(deposit_control_account(5, role)));
    bank.advance_to(day("2026-01-11"));
    // Interest expense, income, tax, interest payable and receivable: 10,000.00 at 3.65 % for ten days.
    assert_eq!(ledger(&bank), [-1_000, 0, 0, 1_000, 0, 0]);
    // Two rate changes, the second with a higher tier threshold. Savings accounts pick them up immediately.
    let doubled = DepositTerms { changes: vec![change("2026-01-21", "7.3", 0)], ..savings.clone() };
    assert_eq!(bank.put_product(&doubled), Status::Created);
    bank.advance_to(day("2026-01-31"));
    assert_eq!(ledger(&bank)[3], 1_000 + 1_000 + 2_000);
    let mut bank = bank.restored();
    let changes = vec![change("2026-01-21", "7.3", 0), change("2026-02-10", "7.3", 1_000_000)];
    assert_eq!(bank.put_product(&DepositTerms { changes, ..savings }), Status::Created);
    bank.advance_to(day("2026-02-10"));
    assert_eq!(ledger(&bank)[3], 6_000);
    bank.advance_to(day("2026-02-20"));
    assert_eq!(ledger(&bank)[3], 6_000, "from the 10th, no tier applies to this balance");
    // Overdrawn by 10,000.00 for ten days.
    bank.deposit_or_withdraw(-2_000_000);
    bank.advance_to(day("2026-03-02"));
    assert_eq!(ledger(&bank), [-6_000, 10_000, 0, 6_000, -10_000, 0]);
    bank.advance_to(day("2026-04-01"));
    assert_eq!(ledger(&bank)[3..], [0, 0, 0], "posted to the account");
    assert_eq!(bank.posted_interest_and_tax().0, 6_000 - 40_000);
}

#[test]
fn account_is_charged_its_product_fees() {
    let amount = Amount::new;
    let charges = Charges {
        opening: amount(500),
        monthly: amount(100),
        payment: amount(20),
        free_payments: 1,
        ..Charges::default()
    };
    let mut bank = Bank { charges, ..Bank::new() };
    let free = DepositTerms {
        tiers: DepositTerms::simple(AnnualRate::ZERO).tiers,
        ..terms(PostingEvery::Month, Compounding::None)
    };
    assert_eq!(bank.put_product(&free), Status::Created);
    assert_eq!(bank.open(day("2026-01-15"), false), Status::Created);
    bank.deposit_or_withdraw(10_000);
    (0..3).for_each(|_| bank.deposit_or_withdraw(-100));
    bank.advance_to(day("2026-02-01"));
    // The opening fee, one monthly fee, and two payments beyond the free one.
    assert_eq!(bank.balance(SAVINGS), 9_700 - 500 - 100 - 40);
    bank.deposit_or_withdraw(-9_000);
    bank.advance_to(day("2026-03-01"));
    assert_eq!(bank.balance(SAVINGS), 0, "only 60 of the monthly fee of 100 was covered");
    assert_eq!(bank.balance(deposit_control_account(5, DepositRole::FeeIncome)), 700);
}

#[test]
fn closing_mid_period_settles_like_period_end() {
    let charges = Charges {
        monthly: Amount::new(100),
        payment: Amount::new(20),
        free_payments: 1,
        ..Charges::default()
    };
    let plain = terms(PostingEvery::Quarter, Compounding::None);
    let higher_rate = RateChange {
        on: day("2026-02-01"),
        tiers: DepositTerms::simple(AnnualRate::parse("36.5").unwrap()).tiers,
    };
    let higher_rate = DepositTerms { changes: vec![higher_rate], ..plain.clone() };
    // 31 days at 3.65 % earn 31.00, and ten more at 36.5 % earn 100.00. Two months cost 2.00, and three
    // payments cost 0.20, the fee for one.
    for (version, interest, fees) in [(Behaviour::V3, 4_100, 0), (Behaviour::V4, 13_100, 220)] {
        let mut bank = Bank { charges, ..Bank::with_behaviour(version) };
        assert_eq!(bank.put_product(&plain), Status::Created);
        assert_eq!(bank.open(day("2026-01-01"), false), Status::Created);
        bank.deposit_or_withdraw(1_000_000);
        bank.advance_to(day("2026-01-20"));
        assert_eq!(bank.put_product(&higher_rate), Status::Created);
        bank.advance_to(day("2026-02-11"));
        (0..3).for_each(|_| bank.deposit_or_withdraw(-1));
        assert_eq!(bank.close(), Status::Created);
        assert_eq!(bank.posted_interest_and_tax().0, interest, "{version}");
        assert_eq!(bank.balance(SAVINGS), 1_000_000 - 3 + interest - fees, "{version}");
        bank.advance_to(day("2026-05-01"));
        let accrued = [DepositRole::InterestPayable, DepositRole::FeeIncome];
        assert_eq!(accrued.map(|role| bank.balance(deposit_control_account(5, role))), [0, fees]);
    }
    // An account that is closed on its first day, or at the start of a month, pays no fee for that month.
    let mut bank = Bank { charges, ..Bank::new() };
    assert_eq!(bank.put_product(&plain), Status::Created);
    assert_eq!(bank.open(day("2026-01-02"), false), Status::Created);
    bank.deposit_or_withdraw(10_000);
    assert_eq!(bank.close(), Status::Created);
    assert_eq!(bank.balance(SAVINGS), 10_000);
    assert_eq!(bank.open(day("2026-01-02"), false), Status::Created);
    bank.advance_to(day("2026-04-01"));
    let before = bank.balance(SAVINGS);
    bank.deposit_or_withdraw(-1);
    assert_eq!(bank.close(), Status::Created);
    assert_eq!(bank.balance(SAVINGS), before - 1, "one payment is still free");
}

#[test]
fn half_month_interest_uses_the_lowest_balance() {
    let half_months = |booked| DepositTerms {
        tiers: DepositTerms::simple(AnnualRate::parse("24").unwrap()).tiers,
        balance: BalanceRule::HalfMonths,
        day_count: DepositDayCount::Days(DayCount::Thirty360),
        posting: InterestPostingSchedule { every: PostingEvery::Month, last_day: None, booked: Some(booked) },
        ..terms(PostingEvery::Month, Compounding::WhenPosted)
    };
    let earned = |version, booked, temporary| {
        let mut bank = Bank::with_behaviour(version);
        assert_eq!(bank.put_product(&half_months(booked)), Status::Created);
        assert_eq!(bank.open(day("2026-01-01"), false), Status::Created);
        bank.deposit_or_withdraw(1_000_000);
        bank.advance_to(day("2026-02-03"));
        bank.deposit_or_withdraw(temporary);
        bank.advance_to(day("2026-02-10"));
        bank.deposit_or_withdraw(-temporary);
        bank.advance_to(day("2026-03-02"));
        bank.posted_interest_and_tax().0
    };
    // 1 % for the second half of January, and for each half of February.
    assert_eq!(earned(Behaviour::V4, Booked::LastDay, 0), 10_000 + 10_100 + 10_100);
    assert_eq!(earned(Behaviour::V4, Booked::NextDay, 0), 10_000 + 10_000 + 10_100);
    // A deposit on the 3rd would earn from the 16th, but a withdrawal on the 10th reduces the balance from
    // the 1st.
    assert_eq!(earned(Behaviour::V4, Booked::LastDay, 500_000), 10_000 + 5_100 + 10_100);
    assert_eq!(earned(Behaviour::V3, Booked::LastDay, 500_000), 10_000 + 10_100 + 10_100);
    assert_eq!(earned(Behaviour::V3, Booked::NextDay, 0), 10_000 + 10_100);
}

#[test]
fn overdraft_is_charged_daily_and_covers_fees() {
    let charges = Charges {
        monthly: Amount::new(500),
        overdraft_day: Amount::new(100),
        overdraft_month_max: Amount::new(1_200),
        may_overdraw: true,
        ..Charges::default()
    };
    let overdraft =
        fen_deposits::Overdraft { annual_rate: AnnualRate::ZERO, free: fen_terms::Money::new(10_000) };
    let free = DepositTerms {
        tiers: DepositTerms::simple(AnnualRate::ZERO).tiers,
        overdraft: Some(overdraft),
        ..terms(PostingEvery::Quarter, Compounding::None)
    };
    let mut bank = Bank { charges, ..Bank::new() };
    assert_eq!(bank.put_product(&free), Status::Created);
    assert_eq!(bank.open(day("2026-01-01"), false), Status::Created);
    bank.advance_to(day("2026-01-27"));
    bank.deposit_or_withdraw(-10_001);
    let mut bank = bank.restored();
    bank.advance_to(day("2026-03-05"));
    bank.deposit_or_withdraw(1);
    bank.advance_to(day("2026-04-01"));
    // Three monthly fees, then overdraft fees for five days of January, the monthly cap for February, and
    // four days of March.
    assert_eq!(bank.balance(SAVINGS), -10_000 - 1_500 - 500 - 1_200 - 400);
}

/// Makes random payments on two accounts of one customer with a sweep between them. Returns the final deposit
/// state and balances.
fn run_sweep_scenario(day_end_chunk_size: u32, is_restored: bool) -> (Vec<u8>, [i128; 2]) {
    let mut bank = Bank { day_end_chunk_size, dormant_after: 1, ..Bank::new() };
    assert_eq!(bank.put_product(&terms(PostingEvery::Month, Compounding::WhenPosted)), Status::Created);
    let mut today = day("2026-01-01");
    assert_eq!(bank.open(today, false), Status::Created);
    assert_eq!(
        bank.apply_agreement(RESERVE, AgreementAction::OpenDeposit { product_id: 5, renews: false }),
        Status::Created
    );
    let sweep = Sweep { to: RESERVE, ceiling: Some(Amount::new(5_000)), floor: Some(Amount::new(1_000)) };
    assert_eq!(bank.apply_agreement(SAVINGS, AgreementAction::SetSweep(sweep)), Status::Created);
    assert_eq!(bank.apply_agreement(SAVINGS, AgreementAction::SetSweep(sweep)), Status::Exists);
    let mut rng = 88_172_645_463_325_252_u64;
    for _ in 0..200 {
        (rng, today) = (rng ^ rng << 13, today.plus_days(1).unwrap());
        rng ^= rng >> 7;
        rng ^= rng << 17;
        let (account, amount) =
            ([SAVINGS, RESERVE][usize::from(rng.is_multiple_of(5))], i128::from(rng % 9_000) - 3_500);
        if rng.is_multiple_of(3) && amount != 0 {
            bank.try_to_pay(account, amount);
        }
        if is_restored && rng.is_multiple_of(7) {
            bank = bank.restored();
        }
        bank.advance_to(today);
        let [savings, reserve] = [SAVINGS, RESERVE].map(|id| bank.balance(id));
        // Interest is posted after the day's sweeps.
        assert!(savings <= 5_100, "{savings} on {today}");
        assert!(savings >= 1_000 || reserve <= 100, "{savings} and {reserve} on {today}");
    }
    (deposit_state_bytes(&bank.book), [SAVINGS, RESERVE].map(|id| bank.balance(id)))
}

#[test]
fn sweeps_are_independent_of_chunks_and_checkpoints() {
    let baseline = run_sweep_scenario(0, false);
    assert!(baseline.1[1] > 0, "the reserve ends with a positive balance: {:?}", baseline.1);
    for (chunk, is_restored) in [(1, false), (0, true), (3, true)] {
        let (state, balances) = run_sweep_scenario(chunk, is_restored);
        assert_eq!(
            (balances, state == baseline.0),
            (baseline.1, true),
            "chunks of {chunk}, restored: {is_restored}"
        );
    }
}

#[test]
fn dormant_account_rejects_debits_until_reactivated() {
    let mut bank = Bank { dormant_after: 3, ..Bank::new() };
    bank.put_product(&terms(PostingEvery::Month, Compounding::WhenPosted));
    bank.open(day("2026-01-15"), false);
    bank.deposit_or_withdraw(1_000_000);
    bank.advance_to(day("2026-02-10"));
    bank.deposit_or_withdraw(-1);
    // Monthly interest postings do not count as customer activity.
    let mut bank = bank.restored();
    bank.advance_to(day("2026-05-09"));
    let since = |bank: &Bank| bank.book.deposit(SAVINGS).unwrap().dormant_since;
    assert_eq!((since(&bank), bank.try_to_pay(SAVINGS, -1)), (None, "created"));
    bank.advance_to(day("2026-08-10"));
    let mut bank = bank.restored();
    assert_eq!(since(&bank), Some(day("2026-08-09")));
    assert_eq!(bank.try_to_pay(SAVINGS, 1), "created");
    assert_eq!(bank.try_to_pay(SAVINGS, -1), "debit_account_is_dormant");
    assert_eq!(bank.close(), Status::DepositIsDormant);
    assert_eq!(bank.apply_agreement(SAVINGS, AgreementAction::Reactivate), Status::Created);
    assert_eq!(bank.apply_agreement(SAVINGS, AgreementAction::Reactivate), Status::Exists);
    assert_eq!((since(&bank), bank.try_to_pay(SAVINGS, -1)), (None, "created"));
}

#[test]
fn transfer_earns_from_its_value_date() {
    let value = |bank: &mut Bank, transfer, on: &str| {
        let transfer_id = TransferId::new(transfer);
        let action = AgreementAction::ValueTransfer { transfer_id, value_on: day(on), correction: None };
        let operation =
            AgreementOperation { account_id: SAVINGS, effective_on: BusinessDate::default(), act: action };
        bank.apply_agreement_command(&AgreementCommand::Orders(vec![operation]))
    };
    let start_bank = |dates: &[&str]| {
        let mut bank = Bank::new();
        // A later rate change keeps interest linear in each amount.
        let terms = terms(PostingEvery::Month, Compounding::WhenPosted);
        let later = RateChange { on: day("2027-01-01"), tiers: terms.tiers.clone() };
        bank.put_product(&DepositTerms { changes: vec![later], ..terms });
        bank.open(day("2026-01-01"), false);
        bank.deposit_or_withdraw(1_000_000);
        for today in dates {
            bank.advance_to(day(today));
        }
        bank
    };
    // Another 10,000.00 is booked on 21 January and valued on the 11th, which adds ten days at 1.00.
    let mut bank = start_bank(&["2026-01-21"]);
    bank.deposit_or_withdraw(1_000_000);
    assert_eq!(value(&mut bank, 2, "2026-01-11"), Status::Created);
    assert_eq!(value(&mut bank, 2, "2026-01-11"), Status::Exists);
    let mut bank = bank.restored();
    bank.advance_to(day("2026-02-01"));
    assert_eq!(bank.posted_interest_and_tax().0, 3_100 + 1_100 + 1_000);
    // A new value date replaces the old one. January is already posted, so the difference is posted
    // immediately.
    assert_eq!(value(&mut bank, 2, "2026-01-16"), Status::Created);
    assert_eq!(bank.posted_interest_and_tax().0, 3_100 + 1_100 + 500);
    // An erroneous January entry is reversed in February, as if it had never been made.
    let mut bank = start_bank(&["2026-01-11"]);
    bank.deposit_or_withdraw(500_000);
    bank.advance_to(day("2026-02-11"));
    bank.deposit_or_withdraw(-500_000);
    assert_eq!(value(&mut bank, 3, "2026-01-11"), Status::Created);
    bank.advance_to(day("2026-03-01"));
    let plain = start_bank(&["2026-03-01"]);
    assert_eq!(
        (bank.posted_interest_and_tax(), bank.balance(SAVINGS)),
        (plain.posted_interest_and_tax(), plain.balance(SAVINGS))
    );
    for (transfer, on, status) in
        [(9, "2026-02-20", Status::TransferNotFound), (1, "2025-12-31", Status::DateOutOfRange)]
    {
        assert_eq!(value(&mut bank, transfer, on), status);
    }
}

#[test]
fn each_rejection_has_a_specific_status() {
    let mut bank = Bank::new();
    let plain = terms(PostingEvery::Quarter, Compounding::WhenPosted);
    assert_eq!(bank.open(day("2026-01-01"), false), Status::ProductNotFound);
    assert_eq!(
        bank.put_product(&DepositTerms { tiers: Vec::new(), ..plain.clone() }).name(),
        "tiers_must_rise"
    );
    assert_eq!(bank.put_product(&plain), Status::Created);
    assert_eq!(bank.put_product(&plain), Status::Exists);
    assert_eq!(bank.close(), Status::DepositNotFound);
    assert_eq!(bank.open(day("2026-01-01"), false), Status::Created);
    assert_eq!(bank.open(day("2026-01-01"), false), Status::Exists);
    assert_eq!(bank.open(day("2026-01-02"), false), Status::AccountIsADeposit);
    for status in Status::ALL {
        assert_eq!(Status::from_number(status.number()), Some(*status));
    }
}

#[test]
fn reversed_payment_is_not_charged() {
    let current = terms(PostingEvery::Month, Compounding::WhenPosted);
    let quarterly = terms(PostingEvery::Quarter, Compounding::WhenPosted);
    // Three payments in January, one of them free, and none later. Two are reversed on the given date. Check
    // their cost by April.
    for (terms, reversed_on, cost) in [
        (&current, "2026-01-31", 0),
        (&current, "2026-02-01", 0),
        (&current, "2026-02-28", 0),
        (&current, "2026-03-01", 2),
        (&quarterly, "2026-03-31", 0),
    ] {
        let mut bank = Bank::new();
        (bank.charges.payment, bank.charges.free_payments) = (Amount::new(50), 1);
        bank.put_product(&DepositTerms { tiers: Vec::from([zero_rate_tier()]), ..terms.clone() });
        bank.open(day("2026-01-01"), false);
        bank.deposit_or_withdraw(1_000_000);
        let first = bank.last_transfer_id + 1;
        (0..3).for_each(|_| bank.deposit_or_withdraw(-100));
        let mut bank = bank.restored();
        bank.advance_to(day(reversed_on));
        bank.reverse(first, -100);
        bank.reverse(first + 2, -100);
        let mut bank = bank.restored();
        bank.advance_to(day("2026-04-01"));
        assert_eq!(bank.balance(SAVINGS), 1_000_000 - 100 - cost * 50, "reversed on {reversed_on}");
    }
}

#[test]
fn payment_fees_apply_from_the_product_change() {
    let savings = terms(PostingEvery::Month, Compounding::WhenPosted);
    let mut bank = Bank::new();
    bank.put_product(&savings);
    bank.open(day("2026-01-01"), false);
    bank.deposit_or_withdraw(1_000_000);
    (0..3).for_each(|_| bank.deposit_or_withdraw(-100));
    bank.charges.payment = Amount::new(50);
    assert_eq!(bank.put_product(&savings), Status::Created);
    (0..2).for_each(|_| bank.deposit_or_withdraw(-100));
    let (before, earned) = (bank.balance(SAVINGS), bank.posted_interest_and_tax().0);
    bank.advance_to(day("2026-02-01"));
    assert_eq!(bank.balance(SAVINGS), before + bank.posted_interest_and_tax().0 - earned - 2 * 50);
}

/// The in-memory cache of a day's payments is not part of the book's state.
#[test]
fn restart_between_payments_does_not_change_state() {
    let run_scenario = |restarts: bool| {
        let mut bank = Bank::new();
        bank.dormant_after = 6;
        bank.put_product(&terms(PostingEvery::Month, Compounding::WhenPosted));
        bank.open(day("2026-01-01"), false);
        for today in ["2026-01-02", "2026-01-03", "2026-02-05"] {
            bank.advance_to(day(today));
            for amount in [5_000, -300, 20, -20] {
                bank.deposit_or_withdraw(amount);
                if restarts {
                    bank = bank.restored();
                }
            }
        }
        // All pages of a newly restored book are dirty.
        bank.restored().restored().checkpoint_pages
    };
    assert_eq!(run_scenario(false), run_scenario(true));
}
