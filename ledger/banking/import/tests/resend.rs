//! Tests imports whose requests the client resends, as after a lost reply, and rows that are sent again after a
//! rejection.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use fen_book::{
    CreateTransferStatus, Reply, Timestamp, TimestampedStatus, Transfer, TransferFlags, TransferId,
};
use fen_connection::{Connection, ConnectionError, PendingReply, Query, QueryResponse, TransferIdState};
use fen_import::{CheckedImport, ImportProgress, ImportTarget, PostingCounts, PostingOptions};
use fen_ledger::{Body, Ledger};
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

const MAPPING_TOML: &str = r#"
namespace = "small-bank"
key = ["number"]
ledger = { number = 978 }
date = { column = "date", format = "%Y-%m-%d" }
amount = { column = "amount", decimals = 2 }
account = { column = "account", id = "derived", code = 7, flags = ["debits_must_not_exceed_credits"] }
contra = [{ name = "cash", number = 1, code = 8 }]
code = [{ number = 3 }]
"#;

const NOW: Timestamp = Timestamp::new(1_797_000_000_000_000_000);

/// A connection that sends each batch of transfers twice, and returns the second reply.
struct ResendingConnection {
    ledger: Arc<Ledger>,
    /// Whether another client posts first, so that rows are booked at the current time.
    is_overtaken: bool,
}

impl Connection for ResendingConnection {
    fn submit(&self, command: Body) -> Result<PendingReply, ConnectionError> {
        if let Body::Transfers(transfers) = &command {
            if self.is_overtaken && transfers[0].flags.contains(TransferFlags::IMPORTED) {
                let (id, flags, timestamp) = (TransferId::new(1), TransferFlags::NONE, Timestamp::ZERO);
                let other = Transfer { id, flags, timestamp, ..transfers[0] };
                Connection::execute(&*self.ledger, Body::Transfers(vec![other]))?;
            }
            Connection::execute(&*self.ledger, Body::Transfers(transfers.clone()))?;
        }
        Connection::submit(&*self.ledger, command)
    }

    fn read(&self, query: Query) -> Result<QueryResponse, ConnectionError> {
        Connection::read(&*self.ledger, query)
    }

    fn execute_line(&self, line: &str) -> Result<String, ConnectionError> {
        Connection::execute_line(&*self.ledger, line)
    }

    fn shard_count(&self) -> Option<usize> {
        None
    }
}

/// A connection that reports two shards, and counts the transfer ids that are looked up.
struct CountingConnection {
    ledger: Ledger,
    reports_consumed_ids: bool,
    lookup_count: AtomicUsize,
}

impl CountingConnection {
    fn new(reports_consumed_ids: bool) -> Self {
        let ledger = Ledger::in_memory(NOW);
        Self { ledger, reports_consumed_ids, lookup_count: AtomicUsize::new(0) }
    }
}

impl Connection for CountingConnection {
    fn submit(&self, command: Body) -> Result<PendingReply, ConnectionError> {
        Connection::submit(&self.ledger, command)
    }

    fn read(&self, query: Query) -> Result<QueryResponse, ConnectionError> {
        if let Query::Transfers { ids } = &query {
            self.lookup_count.fetch_add(ids.len(), Ordering::Relaxed);
        }
        Connection::read(&self.ledger, query)
    }

    fn transfer_id_states(&self, ids: &[TransferId]) -> Result<Vec<TransferIdState>, ConnectionError> {
        self.lookup_count.fetch_add(ids.len(), Ordering::Relaxed);
        let mut states = Connection::transfer_id_states(&self.ledger, ids)?;
        for state in &mut states {
            if !self.reports_consumed_ids && !matches!(state, TransferIdState::Found(_)) {
                *state = TransferIdState::NotFound;
            }
        }
        Ok(states)
    }

    fn execute_line(&self, line: &str) -> Result<String, ConnectionError> {
        Connection::execute_line(&self.ledger, line)
    }

    fn shard_count(&self) -> Option<usize> {
        Some(2)
    }
}

/// A connection that reports the ids of the first `consumed_id_count` transfers as consumed.
struct ConsumedIdsConnection {
    ledger: Ledger,
    consumed_id_count: usize,
    attempt_count: AtomicUsize,
}

impl Connection for ConsumedIdsConnection {
    fn submit(&self, command: Body) -> Result<PendingReply, ConnectionError> {
        Connection::submit(&self.ledger, command)
    }

    fn execute(&self, command: Body) -> Result<Reply, ConnectionError> {
        if let Body::Transfers(transfers) = &command
            && self.attempt_count.fetch_add(transfers.len(), Ordering::Relaxed) < self.consumed_id_count
        {
            let outcome = TimestampedStatus { timestamp: NOW, status: CreateTransferStatus::IdAlreadyFailed };
            return Ok(Reply::Transfers(vec![outcome; transfers.len()]));
        }
        Connection::execute(&self.ledger, command)
    }

    fn read(&self, query: Query) -> Result<QueryResponse, ConnectionError> {
        Connection::read(&self.ledger, query)
    }

    fn execute_line(&self, line: &str) -> Result<String, ConnectionError> {
        Connection::execute_line(&self.ledger, line)
    }

    fn shard_count(&self) -> Option<usize> {
        None
    }
}

fn import_row(target: &ImportTarget, row: &str) -> PostingCounts {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("bank.csv");
    std::fs::write(&file, format!("number,date,account,amount\n{row}\n")).unwrap();
    let progress: ImportProgress = Rc::new(|_| {});
    let checked =
        CheckedImport::check(&[file], Path::new("map.toml"), MAPPING_TOML, None, &progress).unwrap();
    let options = PostingOptions { data_directory: None, report_path: None, batch_size: 10 };
    checked.post(target, options, &progress).unwrap().posting_counts
}

#[test]
fn late_row_of_a_resent_request_counts_as_present() {
    for is_overtaken in [false, true] {
        let ledger = Arc::new(Ledger::in_memory(NOW));
        let direct = ImportTarget(Arc::<Ledger>::clone(&ledger));
        assert_eq!(import_row(&direct, "1,2024-01-05,A,1.00").created, 1);
        let resending = ImportTarget(Arc::new(ResendingConnection { ledger, is_overtaken }));
        let counts = import_row(&resending, "2,2024-01-02,A,2.00");
        assert_eq!(counts, PostingCounts { already_posted: 1, ..PostingCounts::default() }, "{is_overtaken}");
    }
}

#[test]
fn resaved_row_is_posted_once_after_many_rejections() {
    for reports_consumed_ids in [true, false] {
        let target = ImportTarget(Arc::new(CountingConnection::new(reports_consumed_ids)));
        for _ in 0..9 {
            assert_eq!(import_row(&target, "001,2024-01-05,A,-1.00").rejected, 1);
        }
        assert_eq!(import_row(&target, "001,2024-01-05,A,1.00").created, 1);
        for row in ["001,2024-01-05,A,1.00", "1,2024-01-05,A,1.00"] {
            let present = PostingCounts { already_posted: 1, ..PostingCounts::default() };
            assert_eq!(import_row(&target, row), present, "{row}, {reports_consumed_ids}");
        }
    }
}

#[test]
fn new_row_costs_ten_lookups() {
    for reports_consumed_ids in [true, false] {
        let connection = Arc::new(CountingConnection::new(reports_consumed_ids));
        let target = ImportTarget(Arc::<CountingConnection>::clone(&connection));
        assert_eq!(import_row(&target, "1,2024-01-05,A,1.00").created, 1);
        connection.lookup_count.store(0, Ordering::Relaxed);
        assert_eq!(import_row(&target, "2,2024-01-06,A,1.00").created, 1);
        assert_eq!(connection.lookup_count.load(Ordering::Relaxed), 10);
    }
}

#[test]
fn row_is_tried_under_at_most_ten_ids() {
    for (consumed_id_count, created, rejections) in [(9, 1, vec![]), (10, 0, vec!["id_already_failed"])] {
        let (ledger, attempt_count) = (Ledger::in_memory(NOW), AtomicUsize::new(0));
        let connection = Arc::new(ConsumedIdsConnection { ledger, consumed_id_count, attempt_count });
        let target = ImportTarget(Arc::<ConsumedIdsConnection>::clone(&connection));
        let counts = import_row(&target, "1,2024-01-05,A,1.00");
        assert_eq!(counts.created, created);
        assert_eq!(counts.unposted_samples.iter().map(|row| row.status).collect::<Vec<_>>(), rejections);
        assert_eq!(connection.attempt_count.load(Ordering::Relaxed), 10);
    }
}
