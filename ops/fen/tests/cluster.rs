//! A cluster of real processes on loopback. Its leader is killed, then a leader is suspended, then all nodes
//! are killed. Every acknowledged transfer must exist exactly once.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use fen_api::{Client, ClientOptions};
use fen_book::{Account, AccountId, Amount, Code, CreateTransferStatus, LedgerCode, Transfer, TransferId};
use fen_cluster::local::LocalClusterLayout;
use std::collections::HashMap;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::time::{Duration, Instant};

const BANK_ACCOUNT: AccountId = AccountId::new(1);
const ANNA_ACCOUNT: AccountId = AccountId::new(2);
const CNY: LedgerCode = LedgerCode::new(156);
const TIMEOUT: Duration = Duration::from_mins(2);

/// A running `fen dev`, shut down gracefully when the test ends.
struct DevClusterProcess {
    process: Child,
    endpoints: Vec<String>,
    pids_by_node: Arc<Mutex<HashMap<u64, u32>>>,
}

impl DevClusterProcess {
    fn start(directory: &std::path::Path) -> Self {
        let port = LocalClusterLayout::reserve_base_port(3).unwrap();
        let mut process = crate::nodes::fen()
            .args(["dev", "--shards", "1", "--plaintext", "--port", &port.to_string(), "--data"])
            .arg(directory)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let pids_by_node: Arc<Mutex<HashMap<u64, u32>>> = Arc::default();
        let (up, is_up) = mpsc::channel();
        let pids = pids_by_node.clone();
        std::thread::spawn(move || {
            for line in lines.map_while(Result::ok) {
                let words: Vec<&str> = line.split([' ', ':', ',']).filter(|word| !word.is_empty()).collect();
                if let ["node", node, "process", process, ..] = words[..] {
                    pids.lock().unwrap().insert(node.parse().unwrap(), process.parse().unwrap());
                } else if let [file, "is", "process", process] = words[..] {
                    let node = file.rsplit_once("node-").unwrap().1.trim_end_matches(".toml");
                    pids.lock().unwrap().insert(node.parse().unwrap(), process.parse().unwrap());
                } else if line.contains("nodes are up") {
                    up.send(()).unwrap();
                }
            }
        });
        is_up.recv_timeout(TIMEOUT).expect("the cluster starts");
        let endpoints = (0..3).map(|node| format!("127.0.0.1:{}", port + node)).collect();
        Self { process, endpoints, pids_by_node }
    }

    fn client(&self) -> Client {
        Client::new(&self.endpoints, ClientOptions::default().with_timeout(TIMEOUT)).unwrap()
    }

    fn signal(&self, node: u64, name: &str) {
        let process = self.pids_by_node.lock().unwrap()[&node];
        assert!(Command::new("kill").args([name, &process.to_string()]).status().unwrap().success());
    }
}

impl Drop for DevClusterProcess {
    fn drop(&mut self) {
        let process = self.process.id().to_string();
        let kill_status = Command::new("kill").args(["-TERM", &process]).status();
        if kill_status.is_ok_and(|status| status.success()) {
            let _status = self.process.wait();
        }
    }
}

fn pay(id: u64) -> Transfer {
    Transfer {
        id: TransferId::new(u128::from(id)),
        debit_account_id: BANK_ACCOUNT,
        credit_account_id: ANNA_ACCOUNT,
        amount: Amount::new(1),
        ledger: CNY,
        code: Code::new(1),
        ..Transfer::default()
    }
}

async fn open(client: &Client) {
    let account = |id| Account { id, ledger: CNY, code: Code::new(1), ..Account::default() };
    client.create_accounts(&[account(BANK_ACCOUNT), account(ANNA_ACCOUNT)]).await.unwrap();
}

async fn leader(client: &Client) -> u64 {
    loop {
        let status = client.status().await.unwrap();
        let leader = status.groups.iter().find(|group| group.group == 1).map_or(0, |group| group.leader);
        if leader != 0 {
            return leader;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Progress counters shared by the payers.
#[derive(Default)]
struct PaymentProgress {
    acknowledged: AtomicU64,
    longest_gap_ms: AtomicU64,
    last_response_at: Mutex<Option<Instant>>,
    should_stop: AtomicBool,
}

async fn pay_until_stopped(client: Client, progress: Arc<PaymentProgress>, payer: u64) -> Vec<u64> {
    let mut done = Vec::new();
    let mut id = payer << 32;
    while !progress.should_stop.load(Ordering::Relaxed) {
        id += 1;
        let status = client.create_transfers(&[pay(id)]).await.unwrap()[0].status;
        assert!(matches!(status, CreateTransferStatus::Created | CreateTransferStatus::Exists), "{status}");
        done.push(id);
        progress.acknowledged.fetch_add(1, Ordering::Relaxed);
        let gap =
            progress.last_response_at.lock().unwrap().replace(Instant::now()).map(|last| last.elapsed());
        let gap = gap.map_or(0, |gap| u64::try_from(gap.as_millis()).unwrap());
        progress.longest_gap_ms.fetch_max(gap, Ordering::Relaxed);
    }
    done
}

async fn wait_for_responses(progress: &PaymentProgress, more: u64) {
    let goal = progress.acknowledged.load(Ordering::Relaxed) + more;
    let waiting = async {
        while progress.acknowledged.load(Ordering::Relaxed) < goal {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, waiting).await.expect("the cluster keeps responding");
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_transfers_survive_kills_exactly_once() {
    let directory = tempfile::tempdir().unwrap();
    let dev = DevClusterProcess::start(directory.path());
    let client = dev.client();
    open(&client).await;
    let progress = Arc::new(PaymentProgress::default());
    let payers: Vec<_> = (1..=8)
        .map(|payer| {
            let client = dev.client();
            tokio::spawn(pay_until_stopped(client, progress.clone(), payer))
        })
        .collect();
    wait_for_responses(&progress, 200).await;

    dev.signal(leader(&client).await, "-KILL");
    wait_for_responses(&progress, 200).await;
    eprintln!("gap after kill -9 of the leader: {} ms", progress.longest_gap_ms.swap(0, Ordering::Relaxed));

    // Wait for the killed node to catch up, because losing a second one would break the quorum.
    let stopped = leader(&client).await;
    let all_back = async {
        while client
            .status()
            .await
            .unwrap()
            .groups
            .iter()
            .any(|group| group.lags.iter().any(|lag| lag.entries > 100))
        {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, all_back).await.unwrap();
    dev.signal(stopped, "-STOP");
    wait_for_responses(&progress, 200).await;
    dev.signal(stopped, "-CONT");
    eprintln!("gap after suspending the leader: {} ms", progress.longest_gap_ms.swap(0, Ordering::Relaxed));

    for node in 1..=3 {
        dev.signal(node, "-KILL");
    }
    wait_for_responses(&progress, 200).await;
    eprintln!(
        "gap after killing all nodes, including a two-second pause: {} ms",
        progress.longest_gap_ms.load(Ordering::Relaxed)
    );

    progress.should_stop.store(true, Ordering::Relaxed);
    let mut ids = Vec::new();
    for payer in payers {
        ids.extend(payer.await.unwrap());
    }
    let expected: Vec<TransferId> = ids.iter().map(|id| TransferId::new(u128::from(*id))).collect();
    for chunk in expected.chunks(4_000) {
        assert!(
            client.lookup_transfers(chunk).await.unwrap().iter().all(Option::is_some),
            "every acknowledged transfer exists"
        );
    }
    let accounts = client.lookup_accounts(&[BANK_ACCOUNT, ANNA_ACCOUNT]).await.unwrap();
    let (bank, anna) = (accounts[0].unwrap(), accounts[1].unwrap());
    assert_eq!(anna.credits_posted.get(), ids.len() as u128, "every transfer is posted once");
    assert_eq!(bank.debits_posted, anna.credits_posted);
}
