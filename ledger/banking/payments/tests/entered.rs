//! What is paid of a file is what the registry was told when it was entered.

#![allow(clippy::unwrap_used, reason = "a panic in a test is the report")]

use fen_book::batches::{BatchEntry, BatchFile, BatchOrder, BatchState};
use fen_book::{AccountId, Amount, EVENTS_MAX, LedgerCode, Stamp};
use fen_connection::Connection;
use fen_ledger::Ledger;
use fen_payments::books::{Connected, PaymentBooks as _};
use fen_payments::file_folder::{FileFolder, Filed, Submission};
use fen_payments::rules::Rules;
use fen_terms::Day;
use std::fs;

const WAGES: &str = r#"{"message_id": "WAGES"}
{"id": "a", "act": "transfer", "debit_account": 1, "credit_account": 2, "amount": "900.00", "currency": "CNY"}
{"id": "b", "act": "transfer", "debit_account": 1, "credit_account": 2, "amount": "600.00", "currency": "CNY"}
"#;

/// Books with two accounts, and the file in a folder.
struct Bank {
    books: Ledger,
    folder: tempfile::TempDir,
    today: Day,
}

impl Bank {
    fn new() -> Self {
        let books = Ledger::in_memory(Stamp::new(1_797_000_000_000_000_000));
        let accounts = r#"{"op":"create_accounts","events":[{"id":"1","ledger":156,"code":1},{"id":"2","ledger":156,"code":1}]}"#;
        let reply = Connection::execute_line(&books, accounts).unwrap();
        assert!(reply.contains("created"), "{reply}");
        Self { books, folder: tempfile::tempdir().unwrap(), today: Day::parse("2026-12-11").unwrap() }
    }

    fn connected(&self) -> Connected<&dyn Connection> {
        Connected(&self.books)
    }

    /// Lays the file down and enters it as somebody states it.
    fn enter(&self, state: impl Fn(&mut BatchFile)) -> (Filed, BatchEntry) {
        let path = self.folder.path().join("wages.ndjson");
        fs::write(&path, WAGES).unwrap();
        let submission = Submission {
            by: "anna",
            message_id: None,
            today: self.today,
            now: (self.today, 0),
            chain_max: EVENTS_MAX,
            only_new: false,
        };
        let (desk, rules) = (FileFolder::new(self.folder.path().join("files")), Rules::default());
        let looked = desk.lay_down(&self.connected(), &path, (&rules, ""), &submission, &mut |_| {});
        let mut file = looked.unwrap().file;
        state(&mut file);
        let entry = self.connected().registry(&BatchOrder::Enter(Box::new(file))).unwrap().entry.unwrap();
        (desk.find(&entry).unwrap(), *entry)
    }

    /// What was paid once the file was carried out, and how that ended.
    fn pay(&self, (filed, entry): &(Filed, BatchEntry)) -> (u128, Result<BatchState, String>) {
        let ended = filed.carry_out(&self.connected(), entry, self.today, &mut |_| {});
        let books: &dyn Connection = &self.books;
        let payee = books.accounts(vec![AccountId::new(2)]).unwrap()[0].unwrap();
        (payee.credits_posted.get(), ended.map(|ended| ended.state).map_err(|fault| fault.to_string()))
    }
}

#[test]
fn a_file_that_was_entered_with_other_figures_pays_nothing() {
    let false_statements: [fn(&mut BatchFile); 3] =
        [|file| file.sum = Amount::new(1), |file| file.items = 1, |file| file.ledger = LedgerCode::new(978)];
    for state in false_statements {
        let bank = Bank::new();
        let entered = bank.enter(state);
        let (paid, ended) = bank.pay(&entered);
        assert_eq!(paid, 0);
        assert!(ended.unwrap_err().contains("nothing is paid"));
    }
    let bank = Bank::new();
    let entered = bank.enter(|_| {});
    assert_eq!(bank.pay(&entered), (150_000, Ok(BatchState::Done)));
}

#[test]
fn a_file_that_an_earlier_release_laid_down_is_read_for_what_it_comes_to() {
    for (sum, paid) in [(1, 0), (150_000, 150_000)] {
        let bank = Bank::new();
        let entered = bank.enter(|file| file.sum = Amount::new(sum));
        for folder in fs::read_dir(bank.folder.path().join("files")).unwrap() {
            fs::remove_file(folder.unwrap().path().join("totals")).unwrap();
        }
        assert_eq!(bank.pay(&entered).0, paid);
    }
}
