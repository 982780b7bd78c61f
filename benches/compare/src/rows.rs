//! The rows of the comparison.

use crate::tigerbeetle::Transfers;
use fen_loadgen::scale::online::OnlineWorkload::{self, Described, Microloans, Payments, Smallbank};
use fen_loadgen::scale::online::OperationKind;

/// A workload, which is measured with each of these numbers of connections. Each has one request in flight.
pub(crate) struct Row {
    pub(crate) name: &'static str,
    pub(crate) work: Work,
    pub(crate) connections: &'static [u32],
}

#[derive(Clone, Copy)]
pub(crate) enum Work {
    /// Requests that this program sends to Fen and to PostgreSQL.
    Requests(Requests),
    /// The close of a day on which a thirtieth of the loans fall due, against PostgreSQL.
    DayEnd,
    /// Transfers from each system's own benchmark command.
    TigerBeetle(Transfers),
}

#[derive(Clone, Copy)]
pub(crate) struct Requests {
    /// Determines the set-up, and the mix of single requests.
    pub(crate) workload: OnlineWorkload,
    /// If set, each request is instead a batch of this kind.
    pub(crate) batches: Option<OperationKind>,
    /// The number of shards, each with three replicas.
    pub(crate) shards: u32,
    /// Whether Fen uses TLS, enforces roles and keeps an audit log. PostgreSQL never does.
    pub(crate) is_secured: bool,
}

const SINGLES: Requests = Requests { workload: Payments, batches: None, shards: 1, is_secured: false };
const BATCHES: Transfers = Transfers { replicas: 3, accounts: 10_000, batch_size: 8_189 };

const fn requests(name: &'static str, requests: Requests, connections: &'static [u32]) -> Row {
    Row { name, work: Work::Requests(requests), connections }
}

const fn batches(name: &'static str, workload: OnlineWorkload, kind: OperationKind) -> Row {
    requests(name, Requests { workload, batches: Some(kind), ..SINGLES }, &[2])
}

pub(crate) const ROWS: [Row; 12] = [
    requests("payments", SINGLES, &[1, 8, 32, 128]),
    requests("secured-payments", Requests { workload: Described, is_secured: true, ..SINGLES }, &[32]),
    requests("sharded-payments", Requests { shards: 3, ..SINGLES }, &[32]),
    requests("smallbank", Requests { workload: Smallbank, ..SINGLES }, &[32]),
    requests("microloans", Requests { workload: Microloans, ..SINGLES }, &[32]),
    batches("payment-batches", Payments, OperationKind::Payment),
    batches("disbursement-batches", Microloans, OperationKind::Disbursement),
    batches("repayment-batches", Microloans, OperationKind::Repayment),
    Row { name: "day-end", work: Work::DayEnd, connections: &[1] },
    Row { name: "transfer-batches", work: Work::TigerBeetle(BATCHES), connections: &[2] },
    Row {
        name: "one-replica-batches",
        work: Work::TigerBeetle(Transfers { replicas: 1, accounts: 1_000_000, ..BATCHES }),
        connections: &[4],
    },
    Row {
        name: "transfers",
        work: Work::TigerBeetle(Transfers { batch_size: 1, ..BATCHES }),
        connections: &[32],
    },
];
