//! `fen backup` and `fen restore`, as the operator of an embedded ledger runs them.

use crate::fen::{self, Session, stderr_text, stdout_text};
use fen_customers::{CustomerFile as _, CustomerRequest, CustomerStore};
use serde_json::Value;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use tempfile::TempDir;

/// Part of every name and text.
const MARKER: &str = "Quillon";
const RESTORE: &str = "restore backups --key books/backup.key";

/// A working directory with the ledger `books`.
struct Work(TempDir);

impl Work {
    fn empty() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    /// Customers 1001 to 1004 were paid by two files. Customer 1005 has made a payment with a text, and has no money.
    fn with_bank() -> Self {
        let work = Self::empty();
        work.ok("account open 1 --currency CNY --bank --data books");
        for customer in 1001..=1005 {
            work.ok(&format!("account open {customer} --currency CNY --data books"));
            work.ok(&format!("customer {customer} --name {MARKER}-name-{customer} --data books"));
        }
        let header = "act,id,debit_account,credit_account,amount,currency,remittance";
        for (name, first) in [("first", 1001), ("second", 1003)] {
            let row = |payee| format!("transfer,E{payee},1,{payee},1.00,CNY,{MARKER}-file-{payee}\n");
            work.write("file.csv", format!("{header}\n{}{}", row(first), row(first + 1)));
            work.ok(&format!("batch submit file.csv --message-id {name} --by anna --data books"));
        }
        // As the console stores it.
        let text = format!("{MARKER}-purpose");
        work.customers("books")
            .execute(CustomerRequest::SetPaymentPurpose { payment: 9, payer: 1005, text })
            .unwrap();
        let row = format!("transfer,RENT,1,1001,3.00,CNY,{MARKER}-rent,2099-01-05");
        work.write("file.csv", format!("{header},on\n{row}\n"));
        work.ok("batch standing create file.csv --every month --by anna --data books");
        work
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn customers(&self, data: &str) -> CustomerStore {
        CustomerStore::new(self.path(data).join("customers"), 0)
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        fs::write(self.path(name), bytes).unwrap();
    }

    /// Returns standard output, followed by standard error.
    #[track_caller]
    fn exits(&self, code: i32, line: &str) -> String {
        let arguments: Vec<&str> = line.split(' ').collect();
        let output = fen::fen(&arguments).current_dir(self.0.path()).output().unwrap();
        let printed = stdout_text(&output) + &stderr_text(&output);
        assert_eq!(fen::code(&output), code, "{line}: {printed}");
        printed
    }

    #[track_caller]
    fn ok(&self, line: &str) -> String {
        self.exits(0, line)
    }

    #[track_caller]
    fn fails(&self, code: i32, line: &str, text: &str) {
        let printed = self.exits(code, line);
        assert!(printed.contains(text), "{line}: {printed}");
    }

    fn json(&self, line: &str) -> Value {
        serde_json::from_str(self.ok(&format!("{line} --json")).lines().next().unwrap()).unwrap()
    }

    fn back_up(&self) -> String {
        self.json("backup backups --data books")["backup"].as_str().unwrap().to_owned()
    }

    /// Returns the verified digest, and what the ledger shows of its customers and texts.
    fn contents(&self, data: &str) -> String {
        let queries = (1001..=1005).flat_map(|id| [format!("customer {id}"), format!("statement {id}")]);
        let queries = queries.chain(["batch standing list".to_owned(), "batch result first".to_owned()]);
        let shown: String = queries.map(|query| self.ok(&format!("{query} --data {data}"))).collect();
        let purposes = self.customers(data).query(&CustomerRequest::ReadPaymentPurposes(vec![9])).unwrap();
        format!("{shown}{purposes:?}")
            + self.json(&format!("verify --data {data}"))["digest"].as_str().unwrap()
    }
}

#[test]
fn backup_is_encrypted_and_restores_the_whole_bank() {
    let work = Work::with_bank();
    let printed = work.ok("backup backups --data books");
    assert!(printed.contains("keep a copy of books/backup.key"), "{printed}");
    let key = fs::read_to_string(work.path("books/backup.key")).unwrap();
    assert_eq!(fs::metadata(work.path("books/backup.key")).unwrap().permissions().mode() & 0o077, 0);
    work.ok("pay 1 1001 7.00 --data books");
    assert_eq!(work.json("backup backups --data books")["created_key"], Value::Null);

    let backups: Vec<_> = fs::read_dir(work.path("backups")).unwrap().map(Result::unwrap).collect();
    assert_eq!(backups.len(), 2);
    for backup in backups {
        let bytes = fs::read(backup.path()).unwrap();
        let text = String::from_utf8_lossy(&bytes);
        assert!(bytes.len() < 1 << 20, "the log's preallocated space is omitted");
        assert!([MARKER, "FEN CUSTOMERS", key.trim()].iter().all(|secret| !text.contains(secret)));
    }
    work.ok(&format!("{RESTORE} --data new"));
    let contents = work.contents("new");
    assert_eq!(contents, work.contents("books"));
    for text in ["name-1005", "file-1004", "purpose", "rent"] {
        assert!(contents.contains(&format!("{MARKER}-{text}")), "{text}: {contents}");
    }
    assert!(!work.path("new/backup.key").exists());
    work.fails(1, &format!("{RESTORE} --data new"), "is not empty");
    work.ok("pay 1 1001 8.00 --data new");
    work.fails(2, "backup backups --data new", "backup key that was not given");
    work.ok("backup backups --key books/backup.key --data new");
}

#[test]
fn restore_needs_the_key_and_an_intact_backup() {
    let work = Work::with_bank();
    let (older, name) = (work.back_up(), work.back_up());
    work.write("other.key", "7".repeat(64));
    for option in ["", " --key other.key"] {
        work.fails(2, &format!("restore backups --data new{option}"), "backup key that was not given");
    }
    assert!(!work.path("new").exists());

    let file = format!("backups/{name}");
    let intact = fs::read(work.path(&file)).unwrap();
    let mut flipped = intact.clone();
    flipped[intact.len() / 2] ^= 1;
    for damaged in [&intact[..intact.len() - 1], &intact[..30], &[][..], &flipped[..]] {
        work.write(&file, damaged);
        work.fails(1, &format!("{RESTORE} --data new"), "truncated or corrupt");
        work.exits(3, "verify --data new");
    }
    work.write(&file, &intact[..intact.len() - 1]);
    let printed = work.ok(&format!("{RESTORE} --backup {older} --data new"));
    assert!(printed.contains(&format!("erasures that only {name} records")), "{printed}");
    assert_eq!(work.contents("new"), work.contents("books"));
}

#[test]
fn restore_of_an_older_backup_repeats_later_erasures() {
    let work = Work::with_bank();
    let older = work.back_up();
    for erasure in [
        "customer erase 1005",
        "batch erase first",
        "batch erase second --item E1003",
        "batch standing erase RENT",
    ] {
        work.ok(&format!("{erasure} --data books"));
    }
    let erased = work.contents("books");
    // This replaces the tombstone.
    work.ok("customer 1005 --name Successor --data books");
    work.back_up();

    let outcome = work.json(&format!("{RESTORE} --backup {older} --data old"));
    assert_eq!([&outcome["erased_records"], &outcome["erased_texts"]], [2, 3]);
    assert_eq!(work.contents("old"), erased);
    for (text, is_kept) in [
        ("name-1005", false),
        ("purpose", false),
        ("file-1001", false),
        ("file-1003", false),
        ("rent", false),
        ("file-1004", true),
    ] {
        assert_eq!(erased.contains(&format!("{MARKER}-{text}")), is_kept, "{text}");
    }
    work.back_up();
    work.ok(&format!("{RESTORE} --data latest"));
    assert!(work.contents("latest").contains("Successor"));
}

#[test]
fn rotated_key_is_needed_for_the_erasures_of_later_backups() {
    let work = Work::with_bank();
    let older = work.back_up();
    let old_key = fs::read_to_string(work.path("books/backup.key")).unwrap();
    work.write("books/keys.txt", format!("{}\n{old_key}", "7".repeat(64)));
    work.ok("backup backups --key books/keys.txt --data books");
    work.fails(1, &format!("{RESTORE} --backup {older} --data new"), "erasures of the later backup");
    work.ok("restore backups --key books/keys.txt --data new");
    assert!(!work.path("new/keys.txt").exists(), "no backup contains its key");
}

#[test]
fn interrupted_commands_leave_nothing_that_looks_complete() {
    let work = Work::with_bank();
    fs::create_dir(work.path("backups")).unwrap();
    work.write("backups/backup.draft", vec![1; 2 << 20]);
    work.fails(1, "restore backups --data new", "has no backup");
    work.back_up();
    assert_eq!(fs::read_dir(work.path("backups")).unwrap().count(), 1);

    // The file size limit kills the restore while it writes the log.
    let script = format!("ulimit -c 0; ulimit -f 2048; exec \"$0\" {RESTORE} --data new");
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", &script, env!("CARGO_BIN_EXE_fen")]).current_dir(work.path(""));
    assert_eq!(shell.output().unwrap().status.code(), None);
    work.fails(3, "account open 2 --currency CNY --data new", "FORMAT");
    work.ok(&format!("{RESTORE} --data new"));
    assert_eq!(work.contents("new"), work.contents("books"));
}

#[test]
fn unsafe_backups_are_rejected() {
    let work = Work::with_bank();
    work.fails(2, "backup books/backups --data books", "part of the data directory");
    work.fails(2, "backup . --data books", "inside the backup directory");
    work.back_up();
    fs::copy(work.path("books/backup.key"), work.path("backups/copy.key")).unwrap();
    work.fails(2, "backup backups --key backups/copy.key --data books", "inside the backup directory");
    work.ok("account open 1 --currency CNY --bank --data other");
    work.fails(1, "backup backups --key books/backup.key --data other", "another ledger");
    let mut session = Session::start(&["--data", fen::text(&work.path("books"))]);
    session.send(r#"{"op": "lookup_accounts", "ids": [1]}"#);
    work.exits(3, "backup backups --data books");
    session.finish();
}

#[test]
fn backup_includes_history_on_another_disk() {
    let work = Work::empty();
    crate::export::create_ledger(&work.path("books"));
    fs::create_dir(work.path("cold")).unwrap();
    assert_eq!(work.json("archive --before 2199-01-01 --to cold --data books")["moved"], 1);
    let (name, digest) = (work.back_up(), work.json("verify --data books")["digest"].clone());

    // The mount point of a missing disk is an empty directory.
    fs::remove_dir_all(work.path("cold")).unwrap();
    fs::create_dir(work.path("cold")).unwrap();
    work.fails(1, "backup backups --data books", "fails verification");
    work.ok(&format!("{RESTORE} --backup {name} --data new"));
    assert_eq!(work.json("verify --data new")["digest"], digest);
}
