//! Tests files whose commands are resent, delayed or lost, files that two runs execute at once, and files
//! whose stored outcomes are newer than the ledger.

use crate::order::LostReply;
use fen_book::payment_files::{BatchEntry, BatchNextStep, BatchOperation, BatchState};
use fen_book::{Account, AccountId, CreateTransferStatus, Timestamp, Transfer, TransferFlags, TransferId};
use fen_connection::{Connection, ConnectionError, PendingReply, Query, QueryResponse};
use fen_ledger::{Body, Ledger, StatementLine};
use fen_payments::file_store::{FileInspection, FileStore, Submission};
use fen_payments::ids::FileIds;
use fen_payments::item::PaymentItem;
use fen_payments::ledger::{ConnectedLedger, PaymentLedger as _};
use fen_payments::outcome::ItemStatus;
use fen_payments::repeats::find_duplicate_payments;
use fen_payments::rules::PaymentFileRules;
use fen_payments::run::{RunError, RunResult};
use fen_terms::Day;
use serde_json::{Value, json};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

/// An account that may be overdrawn.
const TREASURY: u128 = 1;
/// The account of loan 55, which may not be overdrawn.
const BORROWER: u128 = 2;

/// A chain limit under which an all-or-nothing file is one command.
const AS_CHAIN: usize = 100;
/// A chain limit under which an all-or-nothing file reserves its items.
const AS_RESERVATIONS: usize = 0;

/// The bank's first business date, a Monday, and the next.
const TODAY: &str = "2026-03-02";
const TOMORROW: &str = "2026-03-03";

/// A connection that shows each command to a hook first. The command is lost if the hook returns `false`.
struct HookedLedger<'a> {
    ledger: &'a Ledger,
    hook: &'a (dyn Fn(&Body) -> bool + Sync),
}

impl Connection for HookedLedger<'_> {
    fn submit(&self, command: Body) -> Result<PendingReply, ConnectionError> {
        if (self.hook)(&command) {
            Connection::submit(self.ledger, command)
        } else {
            Ok(PendingReply::Remote(Box::new(LostReply)))
        }
    }

    fn read(&self, query: Query) -> Result<QueryResponse, ConnectionError> {
        Connection::read(self.ledger, query)
    }

    fn execute_line(&self, line: &str) -> Result<String, ConnectionError> {
        Connection::execute_line(self.ledger, line)
    }

    fn shard_count(&self) -> Option<usize> {
        None
    }
}

/// A ledger with a loan whose borrower has no funds, and one payment file.
struct Bank {
    ledger: Ledger,
    directory: tempfile::TempDir,
}

impl Bank {
    fn with_file(text: &str, rules_text: &str, linked_transfers_max: usize) -> Self {
        let bank = Self {
            ledger: Ledger::in_memory(Timestamp::new(1_797_000_000_000_000_000)),
            directory: tempfile::tempdir().unwrap(),
        };
        bank.create(&json!({"op": "create_accounts", "events": [{"id": "1", "ledger": 156, "code": 1},
            {"id": "2", "ledger": 156, "code": 1, "flags": ["debits_must_not_exceed_credits"]}]}));
        bank.put_product(false);
        bank.create(
            &json!({"op": "disburse", "id": "1", "loan_id": "55", "product_id": "7", "account_id": "2",
            "amount": "50000", "effective_on": TODAY, "periods": 5}),
        );
        bank.pay(10, (BORROWER, TREASURY), 50_000);

        let inspection = bank.store_file(&bank.store(), ("FILE", text), rules_text, linked_transfers_max);
        bank.books().registry(&BatchOperation::Enter(Box::new(inspection.registry_record))).unwrap();
        bank
    }

    fn store_file(
        &self,
        store: &FileStore,
        (message_id, text): (&str, &str),
        rules_text: &str,
        linked_transfers_max: usize,
    ) -> FileInspection {
        let (path, today) = (self.directory.path().join("file"), Day::parse(TODAY).unwrap());
        std::fs::write(&path, text).unwrap();
        let submission = Submission {
            submitted_by: "anna",
            default_message_id: Some(message_id),
            today,
            local_time: (today, 0),
            linked_transfers_max,
            skips_duplicates: false,
        };
        let rules = PaymentFileRules::parse(rules_text).unwrap();
        store.validate_and_store(&self.books(), &path, &rules, &submission, &mut |_| {}).unwrap()
    }

    /// Replaces the ledger with that of a bank that stopped earlier, and keeps the stored files.
    fn restored_from(self, backup: Self) -> Self {
        Self { ledger: backup.ledger, directory: self.directory }
    }

    /// The file is all-or-nothing and pays 1.00 three times from the treasury.
    fn with_atomic_file(on: &str, linked_transfers_max: usize) -> Self {
        let item = |id: &str| {
            json!({"id": id, "act": "transfer", "debit_account": 1, "credit_account": 2, "amount": "1.00",
                "currency": "CNY", "on": on})
        };
        let lines = [json!({"message_id": "FILE", "all_or_nothing": true}), item("A"), item("B"), item("C")];
        Self::with_file(&lines.map(|line| line.to_string()).join("\n"), "", linked_transfers_max)
    }

    /// The file collects 110.00 on the loan, and its first run has found no funds.
    fn with_shortfall() -> Self {
        let text = "id,act,loan_id,debit_account,amount,currency\nC-1,repay,55,2,110.00,CNY\n";
        let bank = Self::with_file(text, "[collect]\npartly = true\nretry_days = 2\n", AS_CHAIN);
        assert_eq!(bank.run().state, BatchState::Waits);
        bank.close_day(TODAY);
        bank
    }

    /// The file lends 100.00 to the borrower under a product that is stopped.
    fn with_stopped_disbursement() -> Self {
        let text = "id,act,credit_account,loan_id,product_id,amount,currency,periods\nL-1,disburse,2,56,7,100.00,CNY,5\n";
        let bank = Self::with_file(text, "", AS_CHAIN);
        bank.put_product(true);
        bank
    }

    fn put_product(&self, is_stopped: bool) {
        self.create(&json!({"op": "put_product", "id": "7", "ledger": 156, "daily_rate": "0.05",
            "period": {"unit": "month", "every": 1}, "amortisation": "equal_principal", "interest": "declining",
            "interest_accrual": "daily", "day_count": "act/365", "rounding": {"mode": "half_up", "to": "1"},
            "stopped": is_stopped}));
    }

    /// Runs the file until its first loan command times out, and returns that command, which has not arrived.
    fn delay_loan_command(&self) -> Body {
        let delayed = Mutex::new(None);
        let result = self.run_with(&self.entry(), &|command| {
            let is_loan_command = matches!(command, Body::Loans(_));
            if is_loan_command {
                *delayed.lock().unwrap() = Some(command.clone());
            }
            !is_loan_command
        });
        result.unwrap_err();
        delayed.into_inner().unwrap().unwrap()
    }

    fn deliver(&self, command: &Body) {
        Connection::execute(&self.ledger, command.clone()).unwrap();
    }

    fn books(&self) -> ConnectedLedger<&dyn Connection> {
        ConnectedLedger(&self.ledger as &dyn Connection)
    }

    fn store(&self) -> FileStore {
        FileStore::new(self.directory.path().join("files"))
    }

    fn create(&self, command: &Value) {
        let reply = Connection::execute_line(&self.ledger, &command.to_string()).unwrap();
        assert!(reply.contains("\"created\""), "{reply}");
    }

    fn pay(&self, id: u32, (debit, credit): (u128, u128), amount: u32) {
        self.create(&json!({"op": "create_transfers", "events": [{"id": id.to_string(),
            "debit_account_id": debit.to_string(), "credit_account_id": credit.to_string(),
            "amount": amount.to_string(), "ledger": 156, "code": 1}]}));
    }

    fn apply(&self, transfers: Vec<Transfer>) {
        Connection::execute(&self.ledger, Body::Transfers(transfers)).unwrap();
    }

    fn close_day(&self, day: &str) {
        self.create(&json!({"op": "day_end", "through": day}));
    }

    fn account(&self, id: u128) -> Account {
        self.ledger.lookup_accounts(&[AccountId::new(id)]).unwrap().remove(0).unwrap()
    }

    fn reserved(&self) -> u128 {
        self.account(TREASURY).debits_pending.get()
    }

    fn entry(&self) -> BatchEntry {
        self.books().batches(None).unwrap().remove(0)
    }

    fn cancel(&self) -> BatchState {
        let command = BatchOperation::Cancel { key: self.entry().file.key, by: "bo".to_owned() };
        self.books().registry(&command).unwrap().entry.unwrap().state
    }

    fn run_with(
        &self,
        entry: &BatchEntry,
        hook: &(dyn Fn(&Body) -> bool + Sync),
    ) -> Result<RunResult, RunError> {
        let hooked = HookedLedger { ledger: &self.ledger, hook };
        let connection: &dyn Connection = &hooked;
        let stored = self.store().open_entry(entry).unwrap();
        stored.execute(&ConnectedLedger(connection), entry, Day::parse(TODAY).unwrap(), &mut |_| {})
    }

    fn run(&self) -> RunResult {
        self.run_with(&self.entry(), &|_| true).unwrap()
    }
}

/// Returns a command's transfers if the first one has the flag.
fn transfers_with(command: &Body, flag: TransferFlags) -> Option<Vec<Transfer>> {
    let Body::Transfers(transfers) = command else { return None };
    transfers[0].flags.contains(flag).then(|| transfers.clone())
}

#[test]
fn resent_chain_is_reported_as_paid() {
    let expected = Bank::with_atomic_file(TODAY, AS_CHAIN).run();
    let bank = Bank::with_atomic_file(TODAY, AS_CHAIN);
    let result = bank.run_with(&bank.entry(), &|command| {
        if let Some(chain) = transfers_with(command, TransferFlags::LINKED) {
            bank.apply(chain);
        }
        true
    });
    assert_eq!(result.unwrap(), expected);
    assert_eq!(expected.progress.taken, 3);
    assert_eq!(bank.account(TREASURY).debits_posted.get(), 300);
}

#[test]
fn file_that_is_not_due_is_cancelled_at_once() {
    let bank = Bank::with_atomic_file(TOMORROW, AS_RESERVATIONS);
    assert_eq!(bank.run().state, BatchState::Waits);
    // A further run sends nothing that could overwrite the state recorded by a run on the due date.
    assert_eq!(bank.run_with(&bank.entry(), &|_| false).unwrap().state, BatchState::Waits);
    assert_eq!(bank.cancel(), BatchState::Cancelled);
}

#[test]
fn cancelling_a_future_dated_file_while_it_reserves_releases_the_funds() {
    let bank = Bank::with_atomic_file(TOMORROW, AS_RESERVATIONS);
    bank.run();
    bank.close_day(TODAY);
    let result = bank.run_with(&bank.entry(), &|command| {
        if transfers_with(command, TransferFlags::PENDING).is_some() {
            bank.cancel();
        }
        true
    });
    assert_eq!(result.unwrap().state, BatchState::Cancelled);
    assert_eq!(bank.reserved(), 0);
    assert_eq!(bank.account(TREASURY).debits_posted.get(), 0);
}

#[test]
fn delayed_report_of_a_waiting_file_does_not_prevent_its_voids() {
    let bank = Bank::with_atomic_file(TOMORROW, AS_RESERVATIONS);
    bank.run();
    let BatchEntry { file, progress, next_on, .. } = bank.entry();
    let delayed = BatchOperation::Report { key: file.key, progress, next: BatchNextStep::WaitsFor(next_on) };
    bank.close_day(TODAY);
    let result = bank.run_with(&bank.entry(), &|command| {
        if transfers_with(command, TransferFlags::PENDING).is_some() {
            bank.books().registry(&delayed).unwrap();
            bank.cancel();
        }
        true
    });
    assert_eq!(result.unwrap().state, BatchState::Cancelled);
    assert_eq!(bank.reserved(), 0);
    assert_eq!(bank.account(TREASURY).debits_posted.get(), 0);
}

#[test]
fn run_that_read_the_entry_before_cancellation_reserves_nothing() {
    let bank = Bank::with_atomic_file(TOMORROW, AS_RESERVATIONS);
    bank.run();
    bank.close_day(TODAY);
    let stale = bank.entry();
    assert_eq!(bank.cancel(), BatchState::Cancelled);
    for entry in [stale, bank.entry()] {
        assert_eq!(bank.run_with(&entry, &|_| true).unwrap().state, BatchState::Cancelled);
        assert_eq!(bank.reserved(), 0);
    }
}

#[test]
fn void_is_not_sent_before_its_reservation_has_a_result() {
    let bank = Bank::with_atomic_file(TODAY, AS_RESERVATIONS);
    assert_eq!(bank.cancel(), BatchState::Voids);
    let result = bank.run_with(&bank.entry(), &|command| {
        assert!(transfers_with(command, TransferFlags::VOID_PENDING_TRANSFER).is_none());
        transfers_with(command, TransferFlags::PENDING).is_none()
    });
    result.unwrap_err();
    assert_eq!(bank.run().state, BatchState::Cancelled);
    assert_eq!(bank.reserved(), 0);
}

#[test]
fn rejected_void_fails_the_run() {
    let bank = Bank::with_atomic_file(TODAY, AS_RESERVATIONS);
    bank.cancel();
    // A void of an unknown reservation uses up its id.
    let result = bank.run_with(&bank.entry(), &|command| {
        if let Some(voids) = transfers_with(command, TransferFlags::VOID_PENDING_TRANSFER) {
            let pending_id = TransferId::new(999);
            bank.apply(voids.into_iter().map(|void| Transfer { pending_id, ..void }).collect());
        }
        true
    });
    let Err(RunError::VoidRejected { position, status }) = result else { panic!("{result:?}") };
    assert_eq!((position, status), (0, ItemStatus::Transfer(CreateTransferStatus::IdAlreadyFailed)));
    assert_eq!((bank.entry().state, bank.reserved()), (BatchState::Voids, 300));
}

#[test]
fn reservation_is_released_if_the_id_of_its_void_is_used_up() {
    let bank = Bank::with_atomic_file(TODAY, AS_RESERVATIONS);
    bank.cancel();
    let is_first = AtomicBool::new(true);
    let result = bank.run_with(&bank.entry(), &|command| {
        if let Some(voids) = transfers_with(command, TransferFlags::VOID_PENDING_TRANSFER)
            && is_first.swap(false, Ordering::Relaxed)
        {
            let pending_id = TransferId::new(999);
            bank.apply(voids.into_iter().map(|void| Transfer { pending_id, ..void }).collect());
        }
        true
    });
    assert_eq!(result.unwrap().state, BatchState::Cancelled);
    assert_eq!(bank.reserved(), 0);
}

#[test]
fn collection_that_stalls_across_day_end_is_not_repeated() {
    // With 70.00, the stalled run requests another amount than the next day's run.
    for funds in [20_000, 7_000] {
        let bank = Bank::with_shortfall();
        bank.pay(11, (TREASURY, BORROWER), funds);
        let is_first = AtomicBool::new(true);
        let stalled = bank.run_with(&bank.entry(), &|command| {
            if matches!(command, Body::Loans(_)) && is_first.swap(false, Ordering::Relaxed) {
                bank.close_day(TOMORROW);
                bank.pay(12, (TREASURY, BORROWER), 30_000);
                assert_eq!(bank.run().progress.taken_sum.get(), 11_000);
            }
            true
        });
        assert_eq!(bank.account(BORROWER).debits_posted.get(), 50_000 + 11_000, "{funds}");
        assert_eq!(stalled.unwrap().progress, bank.entry().progress, "{funds}");
    }
}

#[test]
fn rejected_disbursement_never_posts() {
    let bank = Bank::with_stopped_disbursement();
    let delayed = bank.delay_loan_command();
    assert_eq!(bank.run().progress.refused, 1);
    bank.put_product(false);
    bank.deliver(&delayed);
    assert_eq!(bank.account(BORROWER).credits_posted.get(), 50_000);
}

#[test]
fn disbursement_that_posts_before_its_rejection_is_final_is_reported_as_paid() {
    let bank = Bank::with_stopped_disbursement();
    let delayed = bank.delay_loan_command();
    let result = bank.run_with(&bank.entry(), &|command| {
        if transfers_with(command, TransferFlags::VOID_PENDING_TRANSFER).is_some() {
            bank.put_product(false);
            bank.deliver(&delayed);
        }
        true
    });
    let progress = result.unwrap().progress;
    assert_eq!((progress.taken, progress.refused, progress.taken_sum.get()), (1, 0, 10_000));
    assert_eq!(bank.account(BORROWER).credits_posted.get(), 60_000);
}

#[test]
fn rejected_repayment_never_posts() {
    let text = "id,act,loan_id,debit_account,amount,currency\nC-1,repay,56,2,110.00,CNY\n";
    let bank = Bank::with_file(text, "", AS_CHAIN);
    let delayed = bank.delay_loan_command();
    assert_eq!(bank.run().progress.refused, 1, "the loan does not exist");
    bank.create(&json!({"op": "disburse", "id": "2", "loan_id": "56", "product_id": "7", "account_id": "2",
        "amount": "50000", "effective_on": TODAY, "periods": 5}));
    let debits_before = bank.account(BORROWER).debits_posted;
    bank.deliver(&delayed);
    assert_eq!(bank.account(BORROWER).debits_posted, debits_before);
}

#[test]
fn collection_under_an_earlier_days_id_has_its_remittance_text() {
    let bank = Bank::with_shortfall();
    bank.pay(11, (TREASURY, BORROWER), 20_000);
    bank.run();
    let item = PaymentItem { end_to_end_id: "C-1".to_owned(), ..PaymentItem::default() };
    let item_id = FileIds::from_key(bank.entry().file.key).item_id(&item, 0);
    let event = FileIds::derive_id(item_id, &format!("{TODAY} 0"));
    let booked_on = bank.books().business_date().unwrap().unwrap();
    let line = StatementLine {
        number: fen_book::RecordNumber::new(1),
        transfer: bank.books().transfers(&[event]).unwrap().remove(0).unwrap(),
        booked_on,
        value_on: booked_on,
        balances: fen_book::Balances::default(),
    };
    let directory = tempfile::tempdir().unwrap();
    let customers = fen_customers::CustomerStore::new(directory.path(), 0);
    bank.store().store_texts(&bank.entry().file, &customers).unwrap();
    let texts =
        fen_payments::texts::RemittanceStore::new(Some(&customers)).remittance_for_statement_line(&line);
    assert_eq!(texts.unwrap().end_to_end_id, "C-1");
}

const TWO_TRANSFERS: &str = "id,act,debit_account,credit_account,amount,currency,on\n\
    A,transfer,1,2,1.00,CNY,2026-03-02\nB,transfer,1,2,2.00,CNY,2026-03-03\n";

#[test]
fn payment_that_a_restore_lost_is_made_again_on_its_date() {
    let [bank, backup] = [(); 2].map(|()| Bank::with_file(TWO_TRANSFERS, "", AS_CHAIN));
    bank.run();
    backup.run();
    bank.close_day(TODAY);
    assert_eq!(bank.run().state, BatchState::Done);
    let bank = bank.restored_from(backup);
    assert_eq!((bank.run().state, bank.account(TREASURY).debits_posted.get()), (BatchState::Waits, 100));
    bank.close_day(TODAY);
    assert_eq!((bank.run().progress.taken, bank.account(TREASURY).debits_posted.get()), (2, 300));
}

#[test]
fn atomic_file_is_paid_in_full_after_a_restore() {
    let no_posts = |command: &Body| transfers_with(command, TransferFlags::POST_PENDING_TRANSFER).is_none();
    for (limit, stops_when_reserved) in [(AS_CHAIN, false), (AS_RESERVATIONS, false), (AS_RESERVATIONS, true)]
    {
        let [bank, backup] = [(); 2].map(|()| Bank::with_atomic_file(TODAY, limit));
        let result = bank.run_with(&bank.entry(), &|command| !stops_when_reserved || no_posts(command));
        assert_eq!(result.is_err(), stops_when_reserved);
        let bank = bank.restored_from(backup);
        assert_eq!(bank.run().progress.taken, 3);
        assert_eq!((bank.account(TREASURY).debits_posted.get(), bank.reserved()), (300, 0));
    }
}

#[test]
fn voids_that_a_restore_lost_are_repeated() {
    let [bank, backup] = [(); 2].map(|()| Bank::with_atomic_file(TODAY, AS_RESERVATIONS));
    bank.cancel();
    bank.run();
    backup.cancel();
    let no_voids = |command: &Body| transfers_with(command, TransferFlags::VOID_PENDING_TRANSFER).is_none();
    backup.run_with(&backup.entry(), &no_voids).unwrap_err();
    let bank = bank.restored_from(backup);
    assert_eq!(bank.reserved(), 300);
    assert_eq!((bank.run().state, bank.reserved()), (BatchState::Cancelled, 0));
}

#[test]
fn only_the_collection_that_a_restore_lost_is_repeated() {
    let [bank, backup] = [(); 2].map(|()| {
        let bank = Bank::with_shortfall();
        bank.pay(11, (TREASURY, BORROWER), 7_000);
        bank.run();
        bank.close_day(TOMORROW);
        bank.pay(12, (TREASURY, BORROWER), 30_000);
        bank
    });
    let (entry, today) = (bank.entry(), Day::parse(TODAY).unwrap());
    let stored = bank.store().open_entry(&entry).unwrap();
    stored.confirm_outcomes(&bank.books(), &entry, today).unwrap();
    assert_eq!(stored.open_outcomes().unwrap().get(0).unwrap().transferred_amount, 7_000);
    bank.run();
    let bank = bank.restored_from(backup);
    assert_eq!(bank.run().progress.taken_sum.get(), 11_000);
    assert_eq!(bank.account(BORROWER).debits_posted.get(), 50_000 + 11_000);
}

#[test]
fn item_that_is_reported_as_cancelled_never_posts() {
    for text in [
        TWO_TRANSFERS,
        "id,act,credit_account,loan_id,product_id,amount,currency,periods\nL-1,disburse,2,56,7,100.00,CNY,5\n",
    ] {
        let bank = Bank::with_file(text, "", AS_CHAIN);
        let is_first = AtomicBool::new(true);
        let stalled = bank.run_with(&bank.entry(), &|_| {
            if is_first.swap(false, Ordering::Relaxed) {
                bank.cancel();
                assert_eq!(bank.run().progress.taken, 0);
            }
            true
        });
        assert_eq!(stalled.unwrap().progress.taken, 0);
        assert_eq!(bank.account(BORROWER).credits_posted.get(), 50_000);
    }
}

#[test]
fn finished_file_sends_nothing() {
    let partly_paid = Bank::with_file(TWO_TRANSFERS, "", AS_CHAIN);
    partly_paid.run();
    let banks = [(partly_paid, 1), (Bank::with_shortfall(), 0), (Bank::with_atomic_file(TODAY, AS_CHAIN), 0)];
    for (bank, paid) in banks {
        assert_eq!(bank.cancel(), BatchState::Cancelled);
        let first = bank.run();
        assert_eq!((first.progress.position, first.progress.taken, first.progress.refused), (paid, paid, 0));
        let again = bank.run_with(&bank.entry(), &|command| panic!("sent {command:?}"));
        assert_eq!(again.unwrap(), first);
    }
}

#[test]
fn collection_that_is_reported_as_unpaid_never_posts() {
    for is_cancelled in [false, true] {
        let bank = Bank::with_shortfall();
        bank.pay(11, (TREASURY, BORROWER), 20_000);
        let delayed = bank.delay_loan_command();
        bank.pay(12, (BORROWER, TREASURY), 20_000);
        if is_cancelled {
            bank.cancel();
        } else {
            bank.close_day(TOMORROW);
        }
        let result = bank.run();
        assert!(result.state.has_ended() && result.progress.taken == 0, "{result:?}");
        bank.pay(13, (TREASURY, BORROWER), 20_000);
        bank.deliver(&delayed);
        assert_eq!(bank.account(BORROWER).debits_posted.get(), 70_000);
    }
}

#[test]
fn collection_that_posts_before_its_rejection_is_final_is_reported_as_paid() {
    let bank = Bank::with_shortfall();
    bank.close_day(TOMORROW);
    bank.pay(11, (TREASURY, BORROWER), 20_000);
    let delayed = bank.delay_loan_command();
    bank.pay(12, (BORROWER, TREASURY), 20_000);
    let result = bank.run_with(&bank.entry(), &|command| {
        if transfers_with(command, TransferFlags::VOID_PENDING_TRANSFER).is_some() {
            bank.pay(13, (TREASURY, BORROWER), 20_000);
            bank.deliver(&delayed);
        }
        true
    });
    let progress = result.unwrap().progress;
    assert_eq!((progress.taken, progress.taken_sum.get()), (1, 11_000));
}

#[test]
fn repayment_that_had_nothing_due_never_posts() {
    let text = "id,act,loan_id,debit_account,amount,currency\nC-1,repay,55,2,due,CNY\n";
    let bank = Bank::with_file(text, "", AS_CHAIN);
    let delayed = bank.delay_loan_command();
    assert_eq!(bank.run().progress.taken_sum.get(), 0);
    bank.close_day("2026-04-02");
    bank.pay(11, (TREASURY, BORROWER), 20_000);
    bank.deliver(&delayed);
    assert_eq!(bank.account(BORROWER).debits_posted.get(), 50_000);
}

#[test]
fn duplicate_is_found_behind_many_files_from_another_machine() {
    let text = |id: u32| {
        format!("id,act,debit_account,credit_account,amount,currency\nP-{id},transfer,1,2,1.00,CNY\n")
    };
    let bank = Bank::with_file(&text(0), "", AS_CHAIN);
    bank.run();
    for id in 1..=70 {
        let file = bank.store_file(&bank.store(), (&format!("FILE-{id}"), &text(id)), "", AS_CHAIN);
        bank.books().registry(&BatchOperation::Enter(Box::new(file.registry_record))).unwrap();
    }
    let store = FileStore::new(bank.directory.path().join("elsewhere"));
    let corrected = bank.store_file(&store, ("CORRECTED", &text(0)), "", AS_CHAIN);
    let stored = store.open_stored(&corrected.registry_record).unwrap();
    let found = find_duplicate_payments(&bank.books(), &store, &corrected, &|| stored.open_items()).unwrap();
    assert_eq!((found.count, found.samples[0].earlier_message_id.as_str()), (1, "FILE"));
}
