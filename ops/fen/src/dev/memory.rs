//! `fen dev --memory`: a throwaway node for an application's tests, with a clock that they advance and a reset.
//!
//! **Invariant.** The controls belong to this process and its own loopback port. A node has no route for them, so a real
//! cluster cannot be made to offer them. Tested in `cluster/clients/python/tests/memory.py`.

use crate::connect::{block_on, run_until_stop_signal};
use crate::exit::{Exit, Failure, print_result};
use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::post;
use fen_api::{Client, ClientOptions, wire};
use fen_cluster::clock::{ProposalClock, SystemClock};
use fen_cluster::{Config, Node, NodeEnvironment};
use fen_store::disk::MemoryDisk;
use serde_json::json;
use std::fmt::Display;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::sync::Mutex;

const SECONDS_PER_DAY: u64 = 86_400;
/// The most that the clock can be ahead of the system's: 100 years.
const SECONDS_AHEAD_MAX: u64 = 36_525 * SECONDS_PER_DAY;

/// The system clock, plus the seconds by which tests have advanced it.
#[derive(Default)]
struct TestClock(AtomicU64);

impl ProposalClock for TestClock {
    fn now(&self) -> u64 {
        SystemClock.now() + self.0.load(Ordering::Relaxed) * 1_000_000_000
    }

    fn may_jump(&self) -> bool {
        true
    }
}

/// A node with empty books.
struct TestNode {
    node: Node,
    client: Client,
    clock: Arc<TestClock>,
    /// Holds the audit trail and payment files, which do not use the node's disk.
    _directory: TempDir,
}

struct TestServer {
    address: SocketAddr,
    shards: u32,
    /// `None` only after a reset has failed.
    node: Mutex<Option<TestNode>>,
}

fn cannot_start(error: impl Display) -> Failure {
    Failure::unreachable(format!("cannot start the test server: {error}"))
}

async fn bind_free_port() -> Result<(TcpListener, SocketAddr), Failure> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.map_err(cannot_start)?;
    let address = listener.local_addr().map_err(cannot_start)?;
    Ok((listener, address))
}

impl TestServer {
    /// Replaces the node with a new one at the same address.
    async fn reset(&self) -> Result<(), Failure> {
        let mut current = self.node.lock().await;
        if let Some(previous) = current.take() {
            drop(previous.client);
            previous.node.stop().await;
        }
        let directory = tempfile::tempdir().map_err(cannot_start)?;
        let (peer_address, client_address) =
            (bind_free_port().await?.1.to_string(), self.address.to_string());
        let config = json!({
            "cluster": uuid::Uuid::now_v7().simple().to_string(), "node": 1, "data": directory.path(),
            "peer_address": peer_address, "client_address": client_address, "security": {"plaintext": true},
        });
        let config: Config = serde_json::from_value(config).map_err(cannot_start)?;
        let clock = Arc::new(TestClock::default());
        let environment = NodeEnvironment {
            disk: Arc::new(MemoryDisk::new()),
            clock: clock.clone(),
            secondary_index_dir: None,
            ..NodeEnvironment::from_host_machine(&config).map_err(cannot_start)?
        };
        let node = Node::start_in_environment(environment, config).await.map_err(cannot_start)?;
        let client = Client::new(std::slice::from_ref(&client_address), ClientOptions::default())?;
        client.init(vec![wire::Node { id: 1, peer_address, client_address }], self.shards).await?;
        // This read waits until every shard serves.
        client.day_end_status().await?;
        *current = Some(TestNode { node, client, clock, _directory: directory });
        Ok(())
    }

    /// Moves the clock forward, which expires reservations, and closes a business day for every 24 hours.
    async fn advance(&self, seconds: u64) -> Result<(), Failure> {
        let current = self.node.lock().await;
        let TestNode { client, clock, .. } =
            current.as_ref().ok_or_else(|| cannot_start("the last reset failed"))?;
        let before = clock.0.load(Ordering::Relaxed);
        let after = before.checked_add(seconds).filter(|after| *after <= SECONDS_AHEAD_MAX);
        let after = after.ok_or_else(|| Failure::usage("the clock can be at most 100 years ahead"))?;
        let days = after / SECONDS_PER_DAY - before / SECONDS_PER_DAY;
        let mut today = client.day_end_status().await?.business_date.and_then(fen_book::BusinessDate::day);
        for _day in 0..days {
            let Some(day) = today else { break };
            clock
                .0
                .fetch_add(SECONDS_PER_DAY.min(after - clock.0.load(Ordering::Relaxed)), Ordering::Relaxed);
            today = Some(client.close_day(day).await.map_err(Failure::rejected)?);
        }
        clock.0.store(after, Ordering::Relaxed);
        // A read releases the reservations that have expired.
        client.trial_balance().await?;
        Ok(())
    }
}

fn respond(result: Result<(), Failure>) -> (StatusCode, String) {
    result.map_or_else(
        |failure| (StatusCode::CONFLICT, format!("{failure}\n")),
        |()| (StatusCode::OK, String::new()),
    )
}

/// Serves until a stop signal arrives.
pub(super) fn run(port: u16, shards: u32, json: bool) -> Result<Exit, Failure> {
    fen_ledger::allow_future_days();
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let server = Arc::new(TestServer { address, shards, node: Mutex::new(None) });
    let reset = async |State(server): State<Arc<TestServer>>| respond(Box::pin(server.reset()).await);
    let advance = async |State(server): State<Arc<TestServer>>, Path(seconds): Path<u64>| {
        respond(Box::pin(server.advance(seconds)).await)
    };
    let routes = Router::new().route("/reset", post(reset)).route("/advance/{seconds}", post(advance));
    block_on(async {
        let serve = run_until_stop_signal(async {
            Box::pin(server.reset()).await?;
            let (listener, control) = bind_free_port().await?;
            let text = format!("{address}\ncontrol: http://{control}\n");
            print_result(json, &json!({"address": address, "control": format!("http://{control}")}), &text)?;
            axum::serve(listener, routes.with_state(server.clone())).await.map_err(cannot_start)
        });
        let result = serve.await;
        if let Some(last) = server.node.lock().await.take() {
            last.node.stop().await;
        }
        result
    })?;
    Ok(Exit::Success)
}
