//! Tests the on-disk audit log.

use fen_access::audit::{AuditEntry, AuditFileLimits, AuditLog, AuditQuery, format_timestamp, read};
use std::io::Write as _;

const DAY_MS: u64 = 86_400_000;

fn at(second: u64) -> u64 {
    20_000 * DAY_MS + second * 1_000
}

fn entry(second: u64, principal: &str, op: &str) -> AuditEntry {
    let at = format_timestamp(at(second));
    AuditEntry {
        timestamp: at,
        node: 1,
        principal: principal.into(),
        operation: op.into(),
        outcome: "answered".into(),
        ..AuditEntry::default()
    }
}

#[test]
fn entries_are_found_by_principal_operation_and_time() {
    let dir = tempfile::tempdir().unwrap();
    let log = AuditLog::open(dir.path(), AuditFileLimits::default()).unwrap();
    assert_eq!(entry(1, "", "").timestamp, "2024-10-04T00:00:01.000Z");
    for second in 0..6 {
        log.record(
            at(second),
            entry(second, if second % 2 == 0 { "person/li" } else { "person/he" }, "write_off"),
        );
    }
    log.record(at(86_400), entry(86_400, "person/li", "repay"));
    let count = |query: AuditQuery| log.read(&query).unwrap().len();
    assert_eq!(count(AuditQuery::default()), 7);
    assert_eq!(count(AuditQuery { principal: "person/li".into(), ..AuditQuery::default() }), 4);
    assert_eq!(
        count(AuditQuery {
            principal: "person/li".into(),
            operation: "write_off".into(),
            ..AuditQuery::default()
        }),
        3
    );
    assert_eq!(
        count(AuditQuery { latest_time: "2024-10-04".into(), ..AuditQuery::default() }),
        6,
        "includes the whole day"
    );
    assert_eq!(count(AuditQuery { earliest_time: "2024-10-05".into(), ..AuditQuery::default() }), 1);
    let latest = log.read(&AuditQuery { limit: 2, ..AuditQuery::default() }).unwrap();
    assert_eq!(latest, [entry(5, "person/he", "write_off"), entry(86_400, "person/li", "repay")]);
}

#[test]
fn audit_search_by_customer_covers_rotated_and_active_files() {
    let dir = tempfile::tempdir().unwrap();
    let limits = AuditFileLimits { file_bytes_max: 2_000, retained_files_max: 100 };
    let log = AuditLog::open(dir.path(), limits).unwrap();
    let account = (1_003_u128 << 64 | 1).to_string();
    for second in 0..200 {
        let about = match second % 50 {
            7 => format!("account {account}"),
            8 => "write off of 1,003.00 CNY, loan 17, account 1001".to_owned(),
            9 => "customer 1003".to_owned(),
            10 => "person/bo becomes loan officer".to_owned(),
            _ => format!("account {}", 5_000 + second),
        };
        let op = if second % 50 == 8 { "write_off" } else { "read_accounts" };
        log.record(at(second), AuditEntry { subject: about, ..entry(second, "person/li", op) });
    }
    let seconds = |query: AuditQuery| -> Vec<u64> {
        let found = log.read(&query).unwrap();
        found
            .iter()
            .map(|line| (0..200).find(|second| line.timestamp == format_timestamp(at(*second))).unwrap())
            .collect()
    };
    let about = |text: &str| AuditQuery { subject: text.into(), ..AuditQuery::default() };
    // A customer is found by their number and by their account's. An amount is not mistaken for a customer.
    let customer_seconds = [7, 9, 57, 59, 107, 109, 157, 159];
    assert_eq!(seconds(about("1003")), customer_seconds);
    assert_eq!(seconds(about(&account)), [7, 57, 107, 157]);
    assert_eq!(seconds(AuditQuery { limit: 3, ..about("1003") }), customer_seconds[5..]);
    assert_eq!(
        seconds(AuditQuery { earliest_time: format_timestamp(at(100)), ..about("1003") }),
        customer_seconds[4..]
    );
    assert_eq!(seconds(about("loan 17")), [8, 58, 108, 158]);
    assert!(seconds(about("account 17")).is_empty());
    // Staff are found by name, with or without the kind prefix.
    for name in ["bo", "person/bo"] {
        assert_eq!(seconds(about(name)), [10, 60, 110, 160], "{name}");
    }
    assert!(seconds(about("officer")).is_empty());
    assert_eq!(seconds(AuditQuery { excludes_reads: true, ..AuditQuery::default() }), [8, 58, 108, 158]);
    assert_eq!(
        seconds(AuditQuery { principal: "person/li".into(), limit: 2, ..AuditQuery::default() }),
        [198, 199]
    );
    // A missing index, as with logs from an earlier release, does not change the results.
    let indexes = std::fs::read_dir(&dir).unwrap().map(|file| file.unwrap().path());
    let indexes: Vec<_> = indexes.filter(|path| path.extension().is_some_and(|kind| kind == "idx")).collect();
    assert!(indexes.len() > 5, "{indexes:?}");
    for index in &indexes {
        std::fs::remove_file(index).unwrap();
    }
    assert_eq!(seconds(about("1003")), customer_seconds);
}

#[test]
fn log_continues_after_a_torn_line_and_rotates_files() {
    let dir = tempfile::tempdir().unwrap();
    let files = || {
        let all = std::fs::read_dir(&dir).unwrap().map(|file| file.unwrap().path());
        let mut files: Vec<_> =
            all.filter(|path| path.extension().is_some_and(|kind| kind == "jsonl")).collect();
        files.sort();
        files
    };
    let log = AuditLog::open(dir.path(), AuditFileLimits::default()).unwrap();
    log.record(at(0), entry(0, "person/li", "repay"));
    drop(log);
    let first = files();
    assert_eq!(first.len(), 1);
    std::fs::OpenOptions::new().append(true).open(&first[0]).unwrap().write_all(b"{\"at\":\"2024-").unwrap();
    let limits = AuditFileLimits { file_bytes_max: 300, retained_files_max: 3 };
    let log = AuditLog::open(dir.path(), limits).unwrap();
    log.record(at(1), entry(1, "person/li", "repay"));
    assert_eq!(
        log.read(&AuditQuery::default()).unwrap(),
        [0, 1].map(|second| entry(second, "person/li", "repay"))
    );
    for second in 2..20 {
        log.record(at(second), entry(second, "person/li", "repay"));
    }
    let record = |log: &AuditLog, seconds: std::ops::Range<u64>| {
        seconds.for_each(|second| log.record(at(second), entry(second, "person/li", "repay")));
        log.read(&AuditQuery::default()).unwrap()
    };
    log.begin_backup().unwrap();
    assert_eq!(record(&log, 20..40).len(), 40, "no backup has completed");
    log.complete_backup();
    drop(log);
    let log = AuditLog::open(dir.path(), limits).unwrap();
    let found = record(&log, 40..45);
    assert!(found.len() < 30 && found.contains(&entry(19, "person/li", "repay")), "{found:?}");
    log.begin_backup().unwrap();
    log.complete_backup();
    let found = record(&log, 45..50);
    assert_eq!(files().len(), 3);
    assert!(found.len() < 18 && found.last() == Some(&entry(49, "person/li", "repay")), "{found:?}");
    let seconds: Vec<&str> = found.iter().map(|entry| entry.timestamp.as_str()).collect();
    assert!(seconds.is_sorted());
    drop(log);
    assert_eq!(read(dir.path(), &AuditQuery::default()).unwrap(), found);
}
