//! Golden files: Fen's exact responses in each format, readable by bankers.
//!
//! One pain.001 with six payments is submitted to an in-memory book whose clock advances one second per
//! command. The expected responses are in this directory. `FEN_BLESS=1 cargo test -p fen-payments golden`
//! regenerates them; review the changes like code.

use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::product::{Product, SpecifiedTerms};
use fen_book::payment_files::{
    BatchEntry, BatchOperation, BatchReply, Instruction, InstructionFilter, StandingInstructionListing,
};
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Balances, Book, BusinessDate, Code, Command, LedgerCode,
    Prefetch, Reply, Timestamp, TimestampedStatus, Transfer, TransferId,
};
use fen_ledger::{LoanNumber, Statement, StatementLine};
use fen_payments::file_store::{FileStore, Submission};
use fen_payments::ledger::{
    BatchLimits, ItemEventBatch, ItemOutcomes, LedgerError, LoanCollectionState, PaymentLedger,
    PendingOutcomes,
};
use fen_payments::outcome::ItemStatus;
use fen_payments::reason::{FileError, Reason};
use fen_payments::report::statement::{self, StatementError, StatementMessageType, StatementRequest};
use fen_payments::report::{lines, status_report};
use fen_payments::rules::PaymentFileRules;
use fen_payments::standing;
use fen_terms::{Amortisation, Day, Money, Percent, Period, PeriodUnit, Rate, Rounding, RoundingMode};
use std::cell::RefCell;
use std::convert::Infallible;
use std::path::{Path, PathBuf};

const NANOSECONDS_PER_SECOND: u64 = 1_000_000_000;

/// 09:00 on 2 March 2026.
const START_TIMESTAMP: u64 = 1_772_442_000 * NANOSECONDS_PER_SECOND;

const REPORT_CREATION_TIME: &str = "2026-03-02T09:00:00Z";

const REPLY_MISMATCH_MESSAGE: &str = "the reply type must match the command type";

/// A bare `Book` without a surrounding ledger.
struct InMemoryLedger(RefCell<Book>);

impl InMemoryLedger {
    fn apply(&self, command: &Command<'_>) -> Reply {
        let mut book = self.0.borrow_mut();
        let timestamp = Timestamp::new(book.clock().get().max(START_TIMESTAMP) + NANOSECONDS_PER_SECOND);
        book.apply(command, timestamp, &Prefetch::empty())
    }
}

fn convert_outcomes<S>(
    outcomes: Vec<TimestampedStatus<S>>,
    status: impl Fn(S) -> ItemStatus,
) -> ItemOutcomes {
    let convert_outcome = |outcome: TimestampedStatus<S>| TimestampedStatus {
        timestamp: outcome.timestamp,
        status: status(outcome.status),
    };
    outcomes.into_iter().map(convert_outcome).collect()
}

impl PaymentLedger for InMemoryLedger {
    fn business_date(&self) -> Result<Option<BusinessDate>, LedgerError> {
        Ok(self.0.borrow().loans().business_date())
    }

    fn registry(&self, order: &BatchOperation) -> Result<BatchReply, LedgerError> {
        let Reply::Batch(reply) = self.apply(&Command::Batch(&order.encode())) else {
            unreachable!("{REPLY_MISMATCH_MESSAGE}")
        };
        Ok(reply)
    }

    fn batches(&self, _message_id: Option<&str>) -> Result<Vec<BatchEntry>, LedgerError> {
        Ok(self.0.borrow().payment_files().iter().cloned().collect())
    }

    fn standing_instructions(
        &self,
        which: InstructionFilter,
    ) -> Result<StandingInstructionListing, LedgerError> {
        Ok(self.0.borrow().payment_files().standing_instructions().list_matching(which))
    }

    fn batch_limits(&self) -> BatchLimits {
        BatchLimits {
            transfers_max: 100,
            loan_events_max: 100,
            linked_transfers_max: 100,
            commands_in_flight_max: 3,
        }
    }

    fn send(&self, openings: Vec<Account>, work: ItemEventBatch) -> Result<PendingOutcomes<'_>, LedgerError> {
        if !openings.is_empty() {
            self.apply(&Command::CreateAccounts(&openings));
        }
        let results = match work {
            ItemEventBatch::Transfers(events) => {
                let reply = self.apply(&Command::CreateTransfers(&events));
                let Reply::Transfers(outcomes) = reply else { unreachable!("{REPLY_MISMATCH_MESSAGE}") };
                convert_outcomes(outcomes, ItemStatus::Transfer)
            }
            ItemEventBatch::LoanEvents(orders) => {
                let reply = self.apply(&Command::Loans(&LoanCommand::Orders(orders).encode()));
                let Reply::Loans(LoanReply::Orders(outcomes)) = reply else {
                    unreachable!("{REPLY_MISMATCH_MESSAGE}")
                };
                convert_outcomes(outcomes, |status| ItemStatus::Loan(status.number()))
            }
        };
        Ok(Box::new(move || Ok(results)))
    }

    fn execution_timestamps(&self, ids: &[u128]) -> Result<Vec<Option<Timestamp>>, LedgerError> {
        let book = self.0.borrow();
        let find_transfer = |id: &u128| {
            book.journal_tail().find(TransferId::new(*id)).filter(|record| record.is_money_transfer())
        };
        Ok(ids.iter().map(|id| find_transfer(id).map(|record| record.timestamp)).collect())
    }

    fn collected(&self, _loan: u128, events: &[u128]) -> Result<LoanCollectionState, LedgerError> {
        Ok(LoanCollectionState { collected_amounts: vec![None; events.len()], requires_full_amount: false })
    }

    fn available(&self, _account: u128, _loan: u128) -> Result<Option<u128>, LedgerError> {
        Ok(None)
    }
}

fn account(id: u128, flags: AccountFlags) -> Account {
    Account {
        id: AccountId::new(id),
        ledger: LedgerCode::new(156),
        code: Code::new(2_001),
        flags,
        ..Account::default()
    }
}

/// Returns a bank on its first day, with a treasury, a borrower's account and a customer with ten yuan.
fn bank() -> InMemoryLedger {
    let bank = InMemoryLedger(RefCell::new(Book::new()));
    let no_overdraft = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
    bank.apply(&Command::CreateAccounts(&[
        account(9, AccountFlags::NONE),
        account(77, no_overdraft),
        account(78, no_overdraft),
    ]));
    let product = Product {
        id: 101,
        ledger: LedgerCode::new(156),
        terms: SpecifiedTerms {
            rate: Some(Rate::annual(Percent::new(72, 10).unwrap())),
            period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
            amortisation: Some(Amortisation::EqualInstalment),
            rounding: Some(Rounding { mode: RoundingMode::HalfUp, to: Money::new(1), instalment_to: None }),
            ..SpecifiedTerms::default()
        },
        ..Product::default()
    };
    bank.apply(&Command::Loans(&LoanCommand::PutProduct(Box::new(product)).encode()));
    let previous_day = BusinessDate::new(Day::parse("2026-03-01").unwrap().number());
    bank.apply(&Command::Loans(&LoanCommand::DayEnd { through: previous_day, loans_max: 0 }.encode()));
    bank
}

fn golden_file_path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name)
}

fn assert_golden(name: &str, written: &[u8]) {
    let path = golden_file_path(name);
    if std::env::var_os("FEN_BLESS").is_some() {
        std::fs::write(&path, written).unwrap();
    }
    let expected = std::fs::read(&path).unwrap_or_default();
    let (expected, written) = (String::from_utf8_lossy(&expected), String::from_utf8_lossy(written));
    assert_eq!(
        written, expected,
        "{name} differs from the golden file; run with FEN_BLESS=1 to regenerate it"
    );
}

#[test]
fn file_responses_match_golden_files() {
    let (bank, dir) = (bank(), tempfile::tempdir().unwrap());
    let rules = PaymentFileRules::default();
    let store = FileStore::new(dir.path().join("desk"));
    let today = Day::parse("2026-03-02").unwrap();
    let submission = Submission {
        submitted_by: "anna",
        default_message_id: None,
        today,
        local_time: (today, 0),
        linked_transfers_max: 100,
        skips_duplicates: false,
    };
    let inspected = store
        .validate_and_store(&bank, &golden_file_path("payments.xml"), &rules, &submission, &mut |_| {})
        .unwrap();
    let entry =
        bank.registry(&BatchOperation::Enter(Box::new(inspected.registry_record))).unwrap().entry.unwrap();
    let stored = store.open_entry(&entry).unwrap();
    stored.execute(&bank, &entry, today, &mut |_| {}).unwrap();
    let entry = bank.batches(None).unwrap().remove(0);
    let mut out = Vec::new();
    status_report::write(&mut out, &entry, &stored, REPORT_CREATION_TIME).unwrap();
    assert_golden("payments.pain.002.xml", &out);
    for (name, format) in [
        ("payments.outcomes.csv", lines::OutcomeReportFormat::Csv),
        ("payments.outcomes.ndjson", lines::OutcomeReportFormat::Ndjson),
    ] {
        let mut out = Vec::new();
        lines::write_item_outcomes(&mut out, &stored, false, format).unwrap();
        assert_golden(name, &out);
    }
}

#[test]
fn rejection_report_matches_golden_file() {
    let text = std::fs::read_to_string(golden_file_path("payments.xml")).unwrap();
    let (header, format) =
        fen_payments::open::read_header_best_effort(text.as_bytes(), &PaymentFileRules::default());
    let error = FileError::with_reason(
        Reason::ControlSumWrong,
        "group header",
        "CtrlSum says 1, the items come to 2",
    );
    let mut out = Vec::new();
    status_report::write_rejection(
        &mut out,
        &header,
        format,
        &PaymentFileRules::default(),
        &error,
        REPORT_CREATION_TIME,
    )
    .unwrap();
    assert_golden("refused.pain.002.xml", &out);
}

#[test]
fn statements_and_notifications_match_golden_files() {
    let day = |text: &str| BusinessDate::new(Day::parse(text).unwrap().number());
    let line = |number: u64, (debit, credit): (u128, u128), (amount, debits, credits): (u128, u128, u128)| {
        StatementLine {
            number: fen_book::RecordNumber::new(number),
            transfer: Transfer {
                id: TransferId::new(700 + u128::from(number)),
                debit_account_id: AccountId::new(debit),
                credit_account_id: AccountId::new(credit),
                amount: Amount::new(amount),
                ledger: LedgerCode::new(156),
                code: Code::new(7),
                ..Transfer::default()
            },
            booked_on: day("2026-03-02"),
            value_on: day("2026-03-02"),
            balances: balances(debits, credits),
        }
    };
    let first = Statement {
        account: account(77, AccountFlags::NONE),
        opening: Some(balances(500, 2_500)),
        // Later postings are ignored: the closing balance is the balance after the last reported entry.
        closing: Some(balances(9_999, 9_999)),
        lines: vec![line(3, (9, 77), (100_000, 500, 102_500)), line(5, (77, 12), (2_075, 2_575, 102_500))],
        next: None,
        faults: Vec::new(),
    };
    let second = Statement { lines: vec![line(8, (77, 13), (100_000, 102_575, 102_500))], ..first.clone() };
    let period = (Day::parse("2026-03-02").unwrap(), Day::parse("2026-03-02").unwrap());
    let mut context = statement::StatementContext {
        today: Day::parse("2026-03-03").unwrap(),
        payment_details: fen_payments::texts::RemittanceStore::default(),
    };
    for (kind, name) in [
        (StatementMessageType::Statement, "statement.camt.053.xml"),
        (StatementMessageType::Notification, "notification.camt.054.xml"),
    ] {
        let mut out = Vec::new();
        let mut pages = |after: Option<&str>| {
            Ok::<_, Infallible>(Some(match after {
                None => (first.clone(), Some("second".to_owned())),
                Some(_) => (second.clone(), None),
            }))
        };
        statement::write_with_context(
            &mut out,
            &StatementRequest { kind, period, created_at: REPORT_CREATION_TIME },
            &mut context,
            &mut pages,
        )
        .unwrap();
        assert_golden(name, &out);
    }
    let mut missing_account = |_: Option<&str>| Ok::<_, Infallible>(None);
    let request =
        StatementRequest { kind: StatementMessageType::Statement, period, created_at: REPORT_CREATION_TIME };
    let error = statement::write_with_context(&mut Vec::new(), &request, &mut context, &mut missing_account)
        .unwrap_err();
    assert!(matches!(error, StatementError::NotFound));
}

#[test]
fn interrupted_standing_instruction_run_resumes_and_pays_once() {
    let (bank, dir, rules) = (bank(), tempfile::tempdir().unwrap(), PaymentFileRules::default());
    let day = |text: &str| BusinessDate::new(Day::parse(text).unwrap().number());
    let instruction = Instruction {
        name: "RENT".to_owned(),
        debit_account_id: AccountId::new(9),
        credit_account_id: AccountId::new(77),
        loan_id: LoanNumber::ZERO,
        amount: Some(Amount::new(500)),
        ledger: LedgerCode::new(156),
        first_on: day("2026-03-01"),
        every: Period { unit: PeriodUnit::Day, every: 1 },
        last_on: None,
        given_by: "anna".to_owned(),
        cancelled_by: String::new(),
    };
    bank.registry(&BatchOperation::Instruct(Box::new(instruction))).unwrap();
    // The run that started the first day ended before it registered that day's file.
    bank.registry(&BatchOperation::Begin { day: day("2026-03-01") }).unwrap();
    let today = Day::parse("2026-03-02").unwrap();
    // The second store is on another machine and recreates the last day's file.
    let stores = ["here", "there"].map(|name| FileStore::new(dir.path().join(name)));
    for (store, expected_files) in stores.iter().zip([2, 1]) {
        let instructions =
            standing::StandingInstructions { books: &bank, file_store: store, rules: &rules, today };
        let next = instructions.register_due_files().unwrap();
        assert_eq!(next, Day::parse("2026-03-03"));
        let entries = bank.batches(None).unwrap();
        assert_eq!(entries.len(), 2);
        assert_eq!(entries.iter().filter(|entry| store.open_entry(entry).is_ok()).count(), expected_files);
    }
    for store in &stores {
        for entry in bank.batches(None).unwrap() {
            let Ok(stored) = store.open_entry(&entry) else { continue };
            stored.execute(&bank, &entry, today, &mut |_| {}).unwrap();
        }
    }
    let book = bank.0.borrow();
    let paid = book.accounts().get(book.accounts().slot_of(AccountId::new(77)).unwrap()).credits_posted;
    assert_eq!(paid, Amount::new(1_000), "one payment per day");
}

fn balances(debits: u128, credits: u128) -> Balances {
    Balances {
        debits_posted: Amount::new(debits),
        credits_posted: Amount::new(credits),
        ..Balances::default()
    }
}
