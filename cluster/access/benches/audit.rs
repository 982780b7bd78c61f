//! Measures how long the audit trail takes to list who accessed one customer during a year.
//!
//! `FEN_AUDIT_LINES` sets the number of lines written, each needing 270 bytes of disk space. A hundred
//! million take a few minutes. The target is less than a second.

use criterion::{Criterion, criterion_group, criterion_main};
use fen_access::audit::{AuditEntry, AuditFileLimits, AuditLog, AuditQuery};
use std::hint::black_box;
use std::path::Path;

/// The default number of lines.
const DEFAULT_AUDIT_LINE_COUNT: u64 = 1_000_000;
/// The start of 1 January 2026, and the length of the year.
const START_MS: u64 = 1_767_225_600_000;
const YEAR_MS: u64 = 365 * 86_400_000;
/// Number of customers, accessed in rotation.
const CUSTOMER_COUNT: u64 = 250_000;
/// Number of lines between two waits for the disk, so that none is dropped because the queue overflows.
const FLUSH_INTERVAL_LINES: u64 = 10_000;

fn write_audit_log(dir: &Path, lines: u64) -> AuditLog {
    let limits = AuditFileLimits { retained_files_max: usize::MAX, ..AuditFileLimits::default() };
    let log = AuditLog::open(dir, limits).expect("a folder");
    let empty_query = AuditQuery {
        principal: "person/nobody".into(),
        earliest_time: "2999".into(),
        ..AuditQuery::default()
    };
    for line in 0..lines {
        let entry = AuditEntry {
            node: 1,
            principal: format!("person/clerk-{}", line % 900),
            authentication_method: "certificate".into(),
            source_address: "10.0.0.7".into(),
            operation: "read_accounts".into(),
            subject: format!("account {}", 1_000 + line % CUSTOMER_COUNT),
            api_call: "Ledger/LookupPositions".into(),
            outcome: "answered".into(),
            ..AuditEntry::default()
        };
        log.record(START_MS + line * (YEAR_MS / lines.max(1)), entry);
        if line.is_multiple_of(FLUSH_INTERVAL_LINES) {
            log.read(&empty_query).expect("files");
        }
    }
    log
}

fn bench_audit_log(criterion: &mut Criterion) {
    let lines = std::env::var("FEN_AUDIT_LINES")
        .ok()
        .and_then(|lines| lines.parse().ok())
        .unwrap_or(DEFAULT_AUDIT_LINE_COUNT);
    let dir = tempfile::tempdir().expect("a folder");
    let log = write_audit_log(dir.path(), lines);
    let query = AuditQuery {
        subject: "account 1001".into(),
        earliest_time: "2026-01-01".into(),
        ..AuditQuery::default()
    };
    let match_count = log.read(&query).expect("the audit query failed").len();
    assert_eq!(match_count as u64, lines.div_ceil(CUSTOMER_COUNT), "every access to the customer is found");
    let mut group = criterion.benchmark_group("audit");
    group.sample_size(10);
    group.bench_function(format!("one customer's year among {lines} lines"), |bencher| {
        bencher.iter(|| black_box(log.read(black_box(&query)).expect("the audit query failed").len()));
    });
    group.finish();
}

criterion_group!(benches, bench_audit_log);
criterion_main!(benches);
