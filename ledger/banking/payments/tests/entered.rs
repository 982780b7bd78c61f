//! Tests that a file is paid only if it matches what was declared to the registry when it was entered.

use fen_book::payment_files::{BatchEntry, BatchFile, BatchOperation, BatchState};
use fen_book::{AccountId, Amount, EVENTS_MAX, LedgerCode, Timestamp};
use fen_connection::Connection;
use fen_ledger::Ledger;
use fen_payments::file_store::{FileStore, StoredFile, Submission};
use fen_payments::ledger::{ConnectedLedger, PaymentLedger as _};
use fen_payments::rules::PaymentFileRules;
use fen_terms::Day;
use std::fs;

const WAGES: &str = r#"{"message_id": "WAGES"}
{"id": "a", "act": "transfer", "debit_account": 1, "credit_account": 2, "amount": "900.00", "currency": "CNY"}
{"id": "b", "act": "transfer", "debit_account": 1, "credit_account": 2, "amount": "600.00", "currency": "CNY"}
"#;

/// A ledger with two accounts, and a directory for the payment file.
struct Bank {
    ledger: Ledger,
    directory: tempfile::TempDir,
    today: Day,
}

impl Bank {
    fn new() -> Self {
        let ledger = Ledger::in_memory(Timestamp::new(1_797_000_000_000_000_000));
        let accounts = r#"{"op":"create_accounts","events":[{"id":"1","ledger":156,"code":1},{"id":"2","ledger":156,"code":1}]}"#;
        let reply = Connection::execute_line(&ledger, accounts).unwrap();
        assert!(reply.contains("created"), "{reply}");
        Self { ledger, directory: tempfile::tempdir().unwrap(), today: Day::parse("2026-12-11").unwrap() }
    }

    fn connected_ledger(&self) -> ConnectedLedger<&dyn Connection> {
        ConnectedLedger(&self.ledger)
    }

    /// Stores the file and enters it in the registry, with its declared totals modified by a closure.
    fn store_and_register(&self, declare: impl Fn(&mut BatchFile)) -> (StoredFile, BatchEntry) {
        let path = self.directory.path().join("wages.ndjson");
        fs::write(&path, WAGES).unwrap();
        let submission = Submission {
            submitted_by: "anna",
            default_message_id: None,
            today: self.today,
            local_time: (self.today, 0),
            linked_transfers_max: EVENTS_MAX,
            skips_duplicates: false,
        };
        let (file_store, rules) =
            (FileStore::new(self.directory.path().join("files")), PaymentFileRules::default());
        let inspection =
            file_store.validate_and_store(&self.connected_ledger(), &path, &rules, &submission, &mut |_| {});
        let mut file = inspection.unwrap().registry_record;
        declare(&mut file);
        let entry =
            self.connected_ledger().registry(&BatchOperation::Enter(Box::new(file))).unwrap().entry.unwrap();
        (file_store.open_entry(&entry).unwrap(), *entry)
    }

    /// Executes the file. Returns the amount paid and the result of the run.
    fn pay(&self, (stored, entry): &(StoredFile, BatchEntry)) -> (u128, Result<BatchState, String>) {
        let result = stored.execute(&self.connected_ledger(), entry, self.today, &mut |_| {});
        let connection: &dyn Connection = &self.ledger;
        let payee = connection.accounts(vec![AccountId::new(2)]).unwrap()[0].unwrap();
        (payee.credits_posted.get(), result.map(|result| result.state).map_err(|error| error.to_string()))
    }
}

#[test]
fn file_registered_with_wrong_totals_pays_nothing() {
    let false_declarations: [fn(&mut BatchFile); 3] =
        [|file| file.sum = Amount::new(1), |file| file.items = 1, |file| file.ledger = LedgerCode::new(978)];
    for declare in false_declarations {
        let bank = Bank::new();
        let entered = bank.store_and_register(declare);
        let (paid, result) = bank.pay(&entered);
        assert_eq!(paid, 0);
        assert!(result.unwrap_err().contains("no payments were made"));
    }
    let bank = Bank::new();
    let entered = bank.store_and_register(|_| {});
    assert_eq!(bank.pay(&entered), (150_000, Ok(BatchState::Done)));
}

#[test]
fn totals_are_recomputed_for_files_stored_by_older_releases() {
    for (sum, paid) in [(1, 0), (150_000, 150_000)] {
        let bank = Bank::new();
        let entered = bank.store_and_register(|file| file.sum = Amount::new(sum));
        for folder in fs::read_dir(bank.directory.path().join("files")).unwrap() {
            fs::remove_file(folder.unwrap().path().join("totals")).unwrap();
        }
        assert_eq!(bank.pay(&entered).0, paid);
    }
}
