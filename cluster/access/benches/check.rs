//! Measures the cost of authorising a single payment and a full batch of 8,189. Each is authorised by the
//! gateway, and again by every replica when applying its log. The target is less than 1 % of a transfer's
//! total cost on all nodes (`docs/benchmarks.md`).

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use fen_access::access::AccessCommand;
use fen_access::check::{ApprovalRole, EventAttributes};
use fen_access::{AccessChange, AccessControl, Operation, Principal, Role, Scope};
use std::hint::black_box;

const EVENTS_PER_BATCH: usize = 8_189;

/// A transfer as laid out in a frame: its amount starts at byte 48 and its ledger at byte 112.
type EncodedTransfer = [u8; 128];

/// Creates a bank with a thousand tellers, the last of whom is returned and has this scope.
fn access_with_tellers(scope: &Scope) -> (AccessControl, Principal) {
    let mut access = AccessControl::default();
    let teller = |number: usize| -> Principal { format!("clerk-{number}").parse().expect("a name") };
    for number in 0..1_000 {
        let order = AccessCommand::Grant {
            principal: teller(number),
            role: Role::Teller,
            scope: scope.clone(),
            person: None,
        };
        access
            .apply_change(AccessChange::GrantOrRevokeRole { command: order, by: None, at: 1, proposal: None })
            .expect("a grant");
    }
    (access, teller(999))
}

fn event_attributes(record: &EncodedTransfer) -> EventAttributes {
    let (ledger, amount) = (record[112..116].try_into(), record[48..64].try_into());
    EventAttributes {
        ledger: u32::from_le_bytes(ledger.expect("four bytes")),
        product: 0,
        amount: u128::from_le_bytes(amount.expect("sixteen bytes")),
        daily_total: 0,
    }
}

fn authorize(access: &AccessControl, principal: &Principal, records: &[EncodedTransfer]) -> bool {
    access
        .authorize_events(
            Some(principal),
            ApprovalRole::Maker,
            Operation::CreateTransfers,
            records.iter().map(event_attributes),
        )
        .is_ok()
}

fn bench_authorization(criterion: &mut Criterion) {
    let scope = Scope { ledgers: [156].into(), amount_limit: Some(5_000_000), ..Scope::default() };
    let mut record = [0; 128];
    record[48] = 100;
    record[112] = 156;
    let records = vec![record; EVENTS_PER_BATCH];
    let mut group = criterion.benchmark_group("check");
    for (name, scope) in [("everywhere", Scope::default()), ("within a scope", scope)] {
        let (access, principal) = access_with_tellers(&scope);
        for records in [&records[..1], &records[..]] {
            group.throughput(Throughput::Elements(records.len() as u64));
            group.bench_function(format!("{} transfers, {name}", records.len()), |bencher| {
                bencher.iter(|| {
                    assert!(authorize(black_box(&access), black_box(&principal), black_box(records)));
                });
            });
        }
    }
    group.finish();
}

criterion_group!(benches, bench_authorization);
criterion_main!(benches);
