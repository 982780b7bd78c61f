//! A backup of a cluster that was set up as in the tutorial restores names, texts, roles and the audit trail, reveals none
//! of them, and does not undo an erasure.

use crate::nodes::{Nodes, fen, wait_until};
use fen_cluster::local::{LocalClusterLayout, NodeIpAssignment};
use serde_json::Value;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Output, Stdio};

const CUSTOMERS: std::ops::RangeInclusive<u64> = 1001..=1012;
const ERASED: u64 = 1012;
/// Part of every name and text.
const MARKER: &str = "Quillon";
/// The principal of the planted audit lines.
const TELLER: &str = "quillon-teller";

/// A TLS cluster in a subdirectory, which is also its `--certificates`.
struct Site<'a> {
    work: &'a Nodes,
    name: &'static str,
    port: u16,
    configs: Vec<PathBuf>,
    processes: Vec<Child>,
}

impl<'a> Site<'a> {
    /// Writes the files that `fen dev` would. Those named in `inherited` are copied from the first cluster.
    fn prepare(work: &'a Nodes, name: &'static str, node_count: u16, inherited: &[&str]) -> Self {
        let directory = work.directory().join(name);
        fs::create_dir(&directory).unwrap();
        for file in inherited {
            fs::copy(work.directory().join("fen-dev").join(file), directory.join(file)).unwrap();
        }
        let port = LocalClusterLayout::reserve_base_port(node_count).unwrap();
        let ip_assignment = NodeIpAssignment::Loopback;
        let layout =
            LocalClusterLayout { node_count, first_client_port: port, is_plaintext: false, ip_assignment };
        Self {
            work,
            name,
            port,
            configs: layout.ensure_config_files(&directory).unwrap(),
            processes: Vec::new(),
        }
    }

    /// Starts a process, and returns its output up to the line that says that it is up.
    fn spawn(&mut self, line: &str) -> String {
        let mut command = fen();
        command.current_dir(self.work.directory()).args(line.split(' '));
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let (mut reader, mut output) = (BufReader::new(child.stdout.as_mut().unwrap()), String::new());
        while !output.contains("is up") && !output.contains("are up") {
            assert_ne!(reader.read_line(&mut output).unwrap(), 0, "{line}: {output}");
        }
        self.processes.push(child);
        output
    }

    async fn start(&mut self) {
        for config in self.configs.clone() {
            self.spawn(&format!("start --config {}", config.display()));
        }
        wait_until("the nodes should serve", async || self.run("trial-balance").status.success()).await;
    }

    fn restore(&self, options: &str) -> Output {
        let configs: Vec<&str> = self.configs.iter().map(|config| config.to_str().unwrap()).collect();
        run(self.work, &format!("cluster restore backup {} {options}", configs.join(" ")))
    }

    fn run_as(&self, certificates: &str, line: &str) -> Output {
        run(self.work, &format!("{line} --endpoint 127.0.0.1:{} --certificates {certificates}", self.port))
    }

    fn run(&self, line: &str) -> Output {
        self.run_as(self.name, line)
    }

    fn ok(&self, line: &str) -> String {
        stdout_of_success(self.run(line))
    }

    fn shows(&self, line: &str, text: &str) -> bool {
        String::from_utf8(self.run(line).stdout).unwrap().contains(text)
    }

    fn back_up(&self) -> String {
        let outcome: Value = serde_json::from_str(&self.ok("cluster backup backup --json")).unwrap();
        outcome["backup"].as_str().unwrap().to_owned()
    }

    /// Pays two customers by file, each with a text.
    fn submit_file(&self, name: &str, first_payee: u64) {
        let row = |payee| format!("transfer,{name}-{payee},1,{payee},1.00,CNY,{MARKER}-{name}-{payee}\n");
        let header = "act,id,debit_account,credit_account,amount,currency,remittance";
        let text = format!("{header}\n{}{}", row(first_payee), row(first_payee + 1));
        fs::write(self.work.directory().join(format!("{name}.csv")), text).unwrap();
        self.ok(&format!("batch submit {name}.csv --message-id {name} --by anna"));
    }

    /// Returns the customers whose statement has a text of a payment file.
    fn payees_with_text(&self) -> Vec<u64> {
        (1001..=1006).filter(|payee| self.shows(&format!("statement {payee}"), MARKER)).collect()
    }

    fn assert_has_all_but_the_erased_customer(&self) {
        self.ok("verify");
        for customer in CUSTOMERS {
            let has_name = self.shows(&format!("customer {customer}"), &format!("{MARKER}-{customer}"));
            assert_eq!(has_name, customer != ERASED, "{}: customer {customer}", self.name);
        }
        assert!(self.ok("access list").contains(TELLER));
        let lines = self.ok(&format!("audit --who {TELLER} --json"));
        assert_eq!(lines.matches("change_names").count(), 1, "{}: {lines}", self.name);
    }
}

impl Drop for Site<'_> {
    fn drop(&mut self) {
        for child in &mut self.processes {
            // The process may have exited already.
            let _killed = child.kill();
            let _status = child.wait();
        }
    }
}

fn run(work: &Nodes, line: &str) -> Output {
    work.run(&line.split_whitespace().collect::<Vec<_>>())
}

fn stdout_of_success(output: Output) -> String {
    let stdout = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.success(), "{stdout}{}", String::from_utf8_lossy(&output.stderr));
    stdout
}

#[track_caller]
fn assert_exits(output: &Output, code: i32, text: &str) {
    let printed = String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned();
    assert!(output.status.code() == Some(code) && printed.contains(text), "{}: {printed}", output.status);
}

fn files_below(path: &Path) -> Vec<PathBuf> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| files_below(&entry.unwrap().path())).collect(),
        Err(_) => vec![path.to_owned()],
    }
}

/// Checks that the backups and the archive reveal no text, principal or key.
fn assert_nothing_is_readable(root: &Path) {
    let ring = fs::read(root.join("fen-dev/node-1/customer-keys/keys")).unwrap();
    let keys = ring.chunks(64).map(|row| row[25..57].to_vec()).filter(|key| *key != [0; 32]);
    let mut secrets: Vec<Vec<u8>> = keys.collect();
    assert!(secrets.len() >= CUSTOMERS.count() - 1);
    secrets.extend([MARKER.into(), TELLER.into(), fs::read(root.join("fen-dev/backup.key")).unwrap()]);
    for file in ["backup", "archive"].iter().flat_map(|name| files_below(&root.join(name))) {
        // The archive's writers replace files meanwhile.
        let bytes = fs::read(&file).unwrap_or_default();
        let is_manifest = file.extension().is_some_and(|extension| extension == "json");
        assert!(is_manifest || bytes.is_empty() || bytes.starts_with(b"FENSEAL1"), "{}", file.display());
        for secret in &secrets {
            assert!(!bytes.windows(secret.len()).any(|window| window == secret), "{}", file.display());
        }
    }
}

/// Runs `fen dev` with three shards and a log archive, and plants the data.
fn start_bank(work: &Nodes) -> Site<'_> {
    let mut bank = Site::prepare(work, "fen-dev", 3, &[]);
    fs::create_dir(work.directory().join("archive")).unwrap();
    for config in &bank.configs {
        let text = fs::read_to_string(config).unwrap()
            + "[archive]\ndirectory = \"../archive\"\nevery_seconds = 1\n";
        fs::write(config, text).unwrap();
    }
    let output = bank.spawn(&format!("dev --data fen-dev --shards 3 --port {}", bank.port));
    assert!(output.contains("keep a copy of fen-dev/backup.key"), "{output}");
    bank.ok("account open 1 --currency CNY --bank");
    let mut customers = "Customer number,Name\n".to_owned();
    for customer in CUSTOMERS {
        bank.ok(&format!("account open {customer} --currency CNY"));
        customers = format!("{customers}{customer},{MARKER}-{customer}\n");
    }
    fs::write(work.directory().join("customers.csv"), customers).unwrap();
    bank.ok("customer import customers.csv");
    bank.submit_file("first", 1001);
    bank.submit_file("second", 1003);
    stdout_of_success(run(work, &format!("access issue {TELLER} --authority fen-dev --out teller")));
    bank.ok(&format!("access grant {TELLER} teller"));
    stdout_of_success(bank.run_as("teller", "customer 1003 --phone 12345"));
    bank
}

/// Returns a restorable time after now.
async fn await_archive(work: &Nodes) -> String {
    let (now, mut until) = (jiff::Timestamp::now() + jiff::SignedDuration::from_secs(2), String::new());
    wait_until("the logs should be archived", async || {
        let output = run(work, "cluster archive backup --archive archive --key fen-dev/backup.key --json");
        let span: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        span["moments"][0]["until"].as_str().unwrap_or_default().clone_into(&mut until);
        until.parse().is_ok_and(|until: jiff::Timestamp| until > now)
    })
    .await;
    until
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_restores_the_whole_bank_without_erased_data() {
    const SAME_BANK: [&str; 3] = ["authority.pem", "authority.key", "backup.key"];
    let work = Nodes::new();
    let bank = start_bank(&work);
    assert_exits(&bank.run_as("teller", "cluster backup backup"), 2, "--key");
    assert_exits(&bank.run("cluster backup ."), 2, "inside the backup directory");
    let first = bank.back_up();

    let mut standby = Site::prepare(&work, "standby", 1, &SAME_BANK[..2]);
    let site =
        "site = \"north\"\nbackup = \"backup\"\narchive = \"archive\"\nnodes = [\"standby/node-1.toml\"]\n";
    fs::write(work.directory().join("north.toml"), site).unwrap();
    await_archive(&work).await;
    assert_exits(
        &run(&work, "cluster follow north.toml --key fen-dev/backup.key"),
        1,
        "needs the primary site's",
    );
    fs::copy(work.directory().join("fen-dev/backup.key"), work.directory().join("standby/backup.key"))
        .unwrap();
    stdout_of_success(run(&work, "cluster follow north.toml"));
    standby.start().await;
    assert_eq!(standby.payees_with_text(), [1001, 1002, 1003, 1004]);

    bank.ok(&format!("customer erase {ERASED}"));
    bank.ok("batch erase first");
    bank.ok("batch erase second --item second-1003");
    bank.submit_file("third", 1005);
    let until = await_archive(&work).await;
    wait_until("the standby should follow", async || {
        standby.payees_with_text() == [1004, 1005, 1006]
            && !standby.shows(&format!("customer {ERASED}"), MARKER)
    })
    .await;
    standby.assert_has_all_but_the_erased_customer();
    drop(standby);

    // Only the archive knows of the erasures.
    let targets =
        [("earlier", String::new(), &[1004][..]), ("later", format!("--until {until}"), &[1004, 1005, 1006])];
    for (name, target, payees) in targets {
        let mut restored = Site::prepare(&work, name, 1, &SAME_BANK);
        stdout_of_success(restored.restore(&format!("--archive archive {target}")));
        restored.start().await;
        restored.assert_has_all_but_the_erased_customer();
        assert_eq!(restored.payees_with_text(), payees);
    }

    // Only a later backup knows of them. The new cluster has its own CA and key.
    bank.back_up();
    assert_nothing_is_readable(work.directory());
    drop(bank);
    let mut restored = Site::prepare(&work, "restored", 3, &[]);
    assert_exits(&restored.restore(""), 1, "different key");
    fs::remove_file(work.directory().join("restored/backup.key")).unwrap();
    assert_exits(&restored.restore(""), 1, "specify the backup key");
    assert!(!work.directory().join("restored/node-1").exists());
    stdout_of_success(restored.restore(&format!("--backup {first} --key fen-dev/backup.key")));
    restored.start().await;
    restored.assert_has_all_but_the_erased_customer();
    assert_eq!(restored.payees_with_text(), [1004]);

    // The restored cluster's backups hand on the audit trail, and its erasures apply to the first cluster's.
    restored.ok("customer erase 1011");
    restored.ok("cluster backup backup --key fen-dev/backup.key");
    drop(restored);
    for (name, options) in [("third", String::new()), ("fourth", format!("--backup {first}"))] {
        let mut again = Site::prepare(&work, name, 1, &SAME_BANK);
        stdout_of_success(again.restore(&options));
        again.start().await;
        again.ok("verify");
        assert!(again.shows("customer 1010", MARKER) && !again.shows("customer 1011", MARKER), "{name}");
        assert!(again.shows(&format!("audit --who {TELLER}"), "change_names"), "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn verify_and_backup_fail_if_records_cannot_be_read() {
    let mut nodes = Nodes::new();
    nodes.add(1);
    nodes.run_ok(&["cluster", "init", "node-1.toml"]);
    let cluster = format!("--endpoint {}", nodes.endpoints(&[1])[0]);
    for books in [cluster.as_str(), "--data books"] {
        let accounts =
            ["account open 1 --currency CNY --bank", "account open 1001 --currency CNY", "pay 1 1001 5.00"];
        for line in accounts.into_iter().chain(["customer 1001 --name Ada", "verify"]) {
            stdout_of_success(run(&nodes, &format!("{line} {books}")));
        }
        assert_exits(&run(&nodes, &format!("customer erase 1001 {books}")), 1, "not settled");
    }
    nodes.kill(1);
    fs::remove_file(nodes.directory().join("node-1/customer-keys/keys")).unwrap();
    nodes.start(1);
    wait_until("the node should serve", async || {
        run(&nodes, &format!("account 1001 {cluster}")).status.success()
    })
    .await;
    assert_exits(&run(&nodes, &format!("verify {cluster} --json")), 1, "records_unreadable");
    assert_exits(&run(&nodes, &format!("cluster backup backup {cluster}")), 1, "keys of customer records");
    for line in ["customer erase 1001", "customer 1001 --name Ada", "verify", "cluster backup backup"] {
        stdout_of_success(run(&nodes, &format!("{line} {cluster}")));
    }

    let [keys, records] =
        ["keys", "records"].map(|name| nodes.directory().join("books/customers").join(name));
    for (file, offset_from_end) in [(&keys, 40), (&records, 1)] {
        let intact = fs::read(file).unwrap();
        let mut corrupt = intact.clone();
        corrupt[intact.len() - offset_from_end] ^= 1;
        fs::write(file, corrupt).unwrap();
        assert_exits(&run(&nodes, "verify --data books"), 1, "customer records cannot be read");
        fs::write(file, intact).unwrap();
    }
    fs::remove_file(keys).unwrap();
    assert_exits(&run(&nodes, "verify --data books"), 1, "customer records cannot be read");
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_fails_without_the_audit_trail_of_a_node() {
    let mut nodes = Nodes::new();
    (1..=3).for_each(|node| nodes.add(node));
    nodes.run_ok(&["cluster", "init", "node-1.toml", "node-2.toml", "node-3.toml"]);
    let back_up = format!("cluster backup backup --endpoint {}", nodes.endpoints(&[1])[0]);
    nodes.kill(3);
    assert_exits(&run(&nodes, &back_up), 1, "the audit lines of a node");
    nodes.write_config(4, "feed");
    let restored = run(&nodes, "cluster restore backup node-4.toml");
    assert_exits(&restored, 0, "the backup lacks the audit lines");
}
