//! Tests imports whose requests the client resends, as after a lost reply.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use fen_book::{Timestamp, Transfer, TransferFlags, TransferId};
use fen_connection::{Connection, ConnectionError, PendingReply, Query, QueryResponse};
use fen_import::{CheckedImport, ImportProgress, ImportTarget, PostingCounts, PostingOptions};
use fen_ledger::{Body, Ledger};
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

const MAPPING_TOML: &str = r#"
namespace = "small-bank"
key = ["number"]
ledger = { number = 978 }
date = { column = "date", format = "%Y-%m-%d" }
amount = { column = "amount", decimals = 2 }
account = { column = "account", id = "derived", code = 7 }
contra = [{ name = "cash", number = 1, code = 8 }]
code = [{ number = 3 }]
"#;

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
        let ledger = Arc::new(Ledger::in_memory(Timestamp::new(1_797_000_000_000_000_000)));
        let direct = ImportTarget(Arc::<Ledger>::clone(&ledger));
        assert_eq!(import_row(&direct, "1,2024-01-05,A,1.00").created, 1);
        let resending = ImportTarget(Arc::new(ResendingConnection { ledger, is_overtaken }));
        let counts = import_row(&resending, "2,2024-01-02,A,2.00");
        assert_eq!(counts, PostingCounts { already_posted: 1, ..PostingCounts::default() }, "{is_overtaken}");
    }
}
