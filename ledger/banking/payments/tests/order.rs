//! Tests where a file's commands end, and that an item is not sent before the results that it depends on.

use fen_book::payment_files::{BatchOperation, BatchProgress};
use fen_book::{Reply, Timestamp};
use fen_connection::{Connection, ConnectionError, PendingReply, Query, QueryResponse, RemoteReplyHandle};
use fen_ledger::{Body, Ledger};
use fen_payments::file_store::{FileStore, Submission};
use fen_payments::ledger::{ConnectedLedger, PaymentLedger as _};
use fen_payments::rules::PaymentFileRules;
use fen_terms::Day;
use serde_json::json;
use std::fmt::Write as _;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

/// One of the bank's own accounts.
const BANK: u128 = u128::MAX - 1;
/// A second account of customer 2.
const SAVINGS_OF_2: u128 = (2 << 64) + 1;

/// One book that reports a number of shards and records the size of each command of transfers.
struct RecordingLedger {
    ledger: Ledger,
    shards: Option<usize>,
    command_sizes: Mutex<Vec<usize>>,
    /// Whether the next command of transfers times out without being executed.
    loses_next_command: AtomicBool,
}

pub(crate) struct LostReply;

impl RemoteReplyHandle for LostReply {
    fn wait_until(&self, _deadline: Option<Instant>) -> Result<Option<Reply>, ConnectionError> {
        Err(ConnectionError::Unreachable("timed out".to_owned()))
    }
}

impl Connection for RecordingLedger {
    fn submit(&self, command: Body) -> Result<PendingReply, ConnectionError> {
        if let Body::Transfers(transfers) = &command {
            self.command_sizes.lock().unwrap().push(transfers.len());
            if self.loses_next_command.swap(false, Ordering::Relaxed) {
                return Ok(PendingReply::Remote(Box::new(LostReply)));
            }
        }
        Connection::submit(&self.ledger, command)
    }

    fn read(&self, query: Query) -> Result<QueryResponse, ConnectionError> {
        Connection::read(&self.ledger, query)
    }

    fn execute_line(&self, line: &str) -> Result<String, ConnectionError> {
        Connection::execute_line(&self.ledger, line)
    }

    fn shard_count(&self) -> Option<usize> {
        self.shards
    }
}

/// Executes a file of transfers of 1.00 and returns its progress and the sizes of its commands. Account 1 may be
/// overdrawn, and accounts 2 to 4 may not. If the first command is lost, the file is resumed.
fn execute(
    shards: Option<usize>,
    items: &[(u128, u128)],
    loses_command: bool,
) -> (BatchProgress, Vec<usize>) {
    let recorder = RecordingLedger {
        ledger: Ledger::in_memory(Timestamp::new(1_797_000_000_000_000_000)),
        shards,
        command_sizes: Mutex::default(),
        loses_next_command: AtomicBool::new(loses_command),
    };
    let connection: &dyn Connection = &recorder;
    let accounts = [1, 2, 3, 4].map(|id| {
        let flags: &[&str] = if id == 1 { &[] } else { &["debits_must_not_exceed_credits"] };
        json!({"id": id.to_string(), "ledger": 156, "code": 1, "flags": flags})
    });
    connection.execute_line(&json!({"op": "create_accounts", "events": accounts}).to_string()).unwrap();

    let mut text = "id,act,debit_account,credit_account,amount,currency\n".to_owned();
    for (number, (debit, credit)) in items.iter().enumerate() {
        writeln!(text, "T-{number},transfer,{debit},{credit},1.00,CNY").unwrap();
    }
    let (books, directory) = (ConnectedLedger(connection), tempfile::tempdir().unwrap());
    let (path, today) = (directory.path().join("file.csv"), Day::parse("2026-12-11").unwrap());
    std::fs::write(&path, text).unwrap();
    let submission = Submission {
        submitted_by: "anna",
        default_message_id: Some("ORDER"),
        today,
        local_time: (today, 0),
        linked_transfers_max: 0,
        skips_duplicates: false,
    };
    let (store, rules) = (FileStore::new(directory.path().join("files")), PaymentFileRules::default());
    let inspection = store.validate_and_store(&books, &path, &rules, &submission, &mut |_| {}).unwrap();
    books.registry(&BatchOperation::Enter(Box::new(inspection.registry_record))).unwrap();
    let run = || {
        let entry = books.batches(None).unwrap().remove(0);
        store.open_entry(&entry).unwrap().execute(&books, &entry, today, &mut |_| {})
    };
    if loses_command {
        run().unwrap_err();
    }
    let progress = run().unwrap().progress;
    let sizes = recorder.command_sizes.lock().unwrap().clone();
    (progress, sizes)
}

#[test]
fn only_dependent_items_on_several_shards_end_a_command() {
    let assert_sizes = |items: &[(u128, u128)], expected: &[usize]| {
        assert_eq!(execute(Some(2), items, false).1, expected, "{items:?}");
        for shards in [None, Some(1)] {
            assert_eq!(execute(shards, items, false).1, [items.len()], "{items:?} on {shards:?}");
        }
    };
    assert_sizes(&[(1, 2), (1, 3), (1, 4)], &[3]);
    assert_sizes(&[(2, 1), (3, 1), (4, 1)], &[3]);
    assert_sizes(&[(BANK, 2), (2, SAVINGS_OF_2), (SAVINGS_OF_2, 3)], &[3]);
    assert_sizes(&[(1, 2), (1, 3), (2, 4), (3, 4)], &[2, 2]);
    assert_sizes(&[(2, 3), (1, 2)], &[1, 1]);
    assert_sizes(&[(1, SAVINGS_OF_2), (2, 3)], &[1, 1]);
}

#[test]
fn debit_waits_for_an_earlier_one_that_may_leave_it_the_funds() {
    // Account 2 receives 1.00. Its payment to the missing account 77 must have failed before the next one is sent.
    let (progress, sizes) = execute(Some(2), &[(1, 2), (2, 77), (2, 3)], false);
    assert_eq!((progress.taken, sizes), (2, vec![1, 1, 1]));
    // Payments that an empty account cannot make anyway wait only once.
    assert_eq!(execute(Some(2), &[(2, 3); 5], false).1, [1, 4]);
}

#[test]
fn resumed_file_gives_the_one_book_result() {
    // The filler puts the two dependent items into separate full commands.
    let filler = vec![(1, 4); 5_000];
    let distant = [&[(1, 2)][..], &filler[..], &[(2, 3)][..]].concat();
    for items in [vec![(1, 2), (2, 3), (3, 4)], vec![(2, 3), (1, 2)], distant] {
        assert_eq!(execute(Some(2), &items, true).0, execute(None, &items, false).0, "{} items", items.len());
    }
}
