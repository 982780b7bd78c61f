//! After a customer is erased, their details are in no file of the node, its log, its audit trail or its backups.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

#[path = "erasure/texts.rs"]
mod texts;

use crate::bank::exchange;
use crate::nodes::{Nodes, fen};

use fen_cluster::local::LocalClusterLayout;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Read as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

/// Every detail of the customer contains this text, so one search finds them all.
const PERSONAL_DATA_MARKER: &str = "xanthippe";
/// How much of a file is searched. The rest of a larger file is preallocated space.
const SEARCHED_BYTES_MAX: u64 = 256 << 10;

/// Returns the files under a path that contain the marker, in any case.
fn files_with_marker(path: &Path) -> Vec<PathBuf> {
    if let Ok(entries) = fs::read_dir(path) {
        return entries.flatten().flat_map(|entry| files_with_marker(&entry.path())).collect();
    }
    let mut bytes = Vec::new();
    // The node may have removed the file in the meantime.
    let _read = File::open(path).and_then(|file| file.take(SEARCHED_BYTES_MAX).read_to_end(&mut bytes));
    let text = String::from_utf8_lossy(&bytes);
    let is_found =
        text.contains(&PERSONAL_DATA_MARKER[1..]) || text.contains(&PERSONAL_DATA_MARKER[1..].to_uppercase());
    is_found.then(|| path.to_owned()).into_iter().collect()
}

/// Starts a node with TLS and a console, which logs to a file. It stops when the process handle is dropped.
fn start(nodes: &mut Nodes, console: &str) -> Child {
    nodes.write_config(1, "c0ffee");
    let files = "authority = \"authority.pem\"\ncertificate = \"node-1.pem\"\nkey = \"node-1.key\"";
    let config = fs::read_to_string(nodes.config(1)).unwrap().replace("plaintext = true", files);
    fs::write(nodes.config(1), format!("{config}[clients]\nconsole_address = \"{console}\"\n")).unwrap();
    nodes.run_ok(&["cluster", "issue", "--authority", "authority", "--client", "root", "node-1.toml"]);
    let mut node = fen()
        .args(["start", "--until-stdin-closes", "--log", "debug", "--config"])
        .arg(nodes.config(1))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(File::create(nodes.directory().join("node.log")).unwrap())
        .spawn()
        .unwrap();
    let mut line = String::new();
    BufReader::new(node.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
    assert!(line.contains("is up"), "{line}");
    nodes.run_ok(&["cluster", "init", "--administrator", "service/root", "--shards", "1", "node-1.toml"]);
    node
}

/// Logs in to the console with a link and returns the response headers of a search, which redirects to a single match.
fn search_in_console(console: &str, link: &str, text: &str) -> String {
    let get = |path: &str, headers: &str| {
        exchange(TcpStream::connect(console).unwrap(), console, ("GET", path), headers, "")
    };
    let path = link.split_once(console).unwrap().1.split_whitespace().next().unwrap();
    let (_, head, _) = get(path, "");
    let cookies = head.lines().filter_map(|line| line.strip_prefix("set-cookie: ")?.split(';').next());
    let cookies = format!("Cookie: {}\r\n", cookies.collect::<Vec<_>>().join("; "));
    get(&format!("/console/search?q={text}"), &cookies).1
}

#[test]
fn erased_details_are_in_no_file() {
    let mut nodes = Nodes::new();
    let console = format!("127.0.0.1:{}", LocalClusterLayout::reserve_base_port(1).unwrap());
    let mut node = start(&mut nodes, &console);
    let endpoint = nodes.endpoints(&[1]).remove(0);
    let line = |name: &str, command: &str| format!("{command} --endpoint {endpoint} --certificates {name}");
    let run = |name: &str, command: &str| nodes.run_ok(&line(name, command).split(' ').collect::<Vec<_>>());
    nodes.run_ok(&["access", "issue", "li", "--authority", "authority", "--out", "li"]);
    // Once a role is granted, the audit trail records reads.
    for role in ["loan-officer", "teller", "auditor"] {
        run("root", &format!("access grant li {role}"));
    }
    run("li", "customer 1002 --name Xanthippe --identity XANTHIPPE77 --email xanthippe@example.com");
    assert!(run("li", "customer find xanthippe").contains("1002"));
    assert!(search_in_console(&console, &run("li", "console"), "Xanthippe").contains("customers/1002"));
    run("li", "cluster backup names --key authority/backup.key");
    // These are rejected or find nothing, but their text is personal too.
    for command in ["customer 1002 --email xanthippe", "audit --about Xanthippe", "batch status Xanthippe"] {
        nodes.run(&line("li", command).split(' ').collect::<Vec<_>>());
    }
    run("li", "customer erase 1002");
    run("li", "audit");
    drop(node.stdin.take());
    node.wait().unwrap();

    let audit = fs::read_dir(nodes.directory().join("node-1/audit")).unwrap().flatten();
    let trail: String = audit.filter_map(|file| fs::read_to_string(file.path()).ok()).collect();
    assert!(trail.contains("customers by name"), "the searches are audited: {trail}");
    let log = fs::read_to_string(nodes.directory().join("node.log")).unwrap();
    assert!(!log.is_empty() && !log.to_lowercase().contains(PERSONAL_DATA_MARKER));
    let control = nodes.directory().join("names/control");
    fs::write(&control, "Xanthippe").unwrap();
    assert_eq!(files_with_marker(nodes.directory()), [control]);
}
