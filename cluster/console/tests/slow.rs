//! Tests that no page blocks while the totals of a large ledger are being calculated.

use crate::bank::small_bank;
use crate::browser::Browser;
use fen_connection::{Connection, ConnectionError, PendingReply, Query, QueryResponse};
use fen_ledger::{Body, Ledger};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex};

/// A connection that blocks portfolio queries until the test allows them.
struct SlowConnection {
    ledger: Arc<Ledger>,
    are_queries_unblocked: Mutex<bool>,
    unblocked_condvar: Condvar,
    should_fail: AtomicBool,
}

impl SlowConnection {
    fn set_totals_unblocked(&self, is_allowed: bool) {
        *self.are_queries_unblocked.lock().unwrap() = is_allowed;
        self.unblocked_condvar.notify_all();
    }
}

/// Unblocks the queries when the test ends. The runtime waits for them, so a failed assertion would otherwise hang.
struct UnblockOnDrop(Arc<SlowConnection>);

impl Drop for UnblockOnDrop {
    fn drop(&mut self) {
        self.0.set_totals_unblocked(true);
    }
}

impl Connection for SlowConnection {
    fn submit(&self, command: Body) -> Result<PendingReply, ConnectionError> {
        Connection::submit(&*self.ledger, command)
    }

    fn read(&self, query: Query) -> Result<QueryResponse, ConnectionError> {
        if matches!(query, Query::Portfolio {}) {
            drop(
                self.unblocked_condvar
                    .wait_while(self.are_queries_unblocked.lock().unwrap(), |is_allowed| !*is_allowed)
                    .unwrap(),
            );
            if self.should_fail.load(Ordering::Relaxed) {
                return Err(ConnectionError::Unreachable("nobody adds it up".to_owned()));
            }
        }
        Connection::read(&*self.ledger, query)
    }

    fn execute_line(&self, line: &str) -> Result<String, ConnectionError> {
        Connection::execute_line(&*self.ledger, line)
    }

    fn shard_count(&self) -> Option<usize> {
        None
    }
}

#[tokio::test]
async fn page_shows_progress_until_totals_are_ready() {
    let (are_queries_unblocked, unblocked_condvar, should_fail) =
        (Mutex::new(false), Condvar::new(), AtomicBool::new(false));
    let connection = Arc::new(SlowConnection {
        ledger: small_bank(),
        are_queries_unblocked,
        unblocked_condvar,
        should_fail,
    });
    let mut manager = Browser::for_ledger(connection.clone());
    let _unblock = UnblockOnDrop(connection.clone());
    let pending_page = manager.get("/console/portfolio").await;
    assert!(
        pending_page.visible_text().contains("The totals are being calculated and will appear here shortly."),
        "{}",
        pending_page.visible_text()
    );
    // Pages that need no totals load immediately, and no page waits for the product list.
    assert!(manager.open("/console/customers/1001").await.visible_text().contains("Disburse a loan"));
    connection.set_totals_unblocked(true);
    let ready_text = manager.open("/console/portfolio").await.visible_text();
    assert!(ready_text.contains("Open loans 40") && !ready_text.contains("being calculated"), "{ready_text}");

    // After a change, the user sees the previous totals until the new ones are ready.
    connection.set_totals_unblocked(false);
    let customer = manager.open("/console/customers/1001").await;
    let opened = manager.submit(&customer, "/console/accounts", &[("currency", "CNY")]).await;
    assert_eq!(opened.status, 303);
    let stale_text = manager.get("/console/portfolio").await.visible_text();
    assert!(
        stale_text.contains("Open loans 40") && stale_text.contains("Updated totals are being calculated"),
        "{stale_text}"
    );
    connection.should_fail.store(true, Ordering::Relaxed);
    connection.set_totals_unblocked(true);
    assert!(manager.open("/console/portfolio").await.visible_text().contains("nobody adds it up"));
}
