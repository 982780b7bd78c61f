//! The request for a recovery, and its report. They travel as JSON.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::PathBuf;

/// A request to plan or carry out a recovery.
#[derive(Clone, Default, Serialize, Deserialize, Debug)]
pub struct RecoveryRequest {
    /// A random number. Repeating the request with it returns its state.
    pub id: u64,
    /// The nodes that are lost for good, besides those that have already been replaced. A plan without any assumes that
    /// all nodes which do not respond are.
    pub lost_nodes: BTreeSet<u64>,
    /// Whether to carry out the plan.
    pub is_confirmed: bool,
    /// The backups, if not those that the node knows of.
    pub backups: Option<PathBuf>,
    /// Suspense accounts to use in place of those that the recovery opens.
    pub suspense_accounts: Vec<u128>,
}

/// How far a request is.
#[derive(Clone, Serialize, Deserialize, Debug)]
pub enum RecoveryState {
    /// The current step, of this request or of one that it waits for.
    Running(String),
    /// The plan, or what was done.
    Finished(RecoveryReport),
    /// Why nothing was changed, and what to do.
    Failed(String),
}

/// What a recovery keeps and loses.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct RecoveryReport {
    /// The node that does the work.
    pub node: u64,
    /// The nodes that are given up.
    pub lost_nodes: BTreeSet<u64>,
    /// Whether this is more than a plan.
    pub is_carried_out: bool,
    /// The groups without a quorum.
    pub groups: Vec<RecoveredGroup>,
    /// The cross-shard transfers whose side on a recovered shard is repeated. `None` if the caller may not read them.
    pub transfers: Option<Vec<RecoveredTransfer>>,
}

impl RecoveryReport {
    pub(super) fn new(node: u64, lost_nodes: BTreeSet<u64>) -> Self {
        Self { node, lost_nodes, is_carried_out: false, groups: Vec::new(), transfers: Some(Vec::new()) }
    }
}

/// One group without a quorum.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct RecoveredGroup {
    /// Zero for the cluster directory.
    pub group: u32,
    /// The log time up to which nothing is lost.
    pub complete_until: u64,
    /// The node whose replica reaches that time. Otherwise only the log archive or a backup does.
    pub replica: Option<u64>,
    /// The number of later cross-shard transfers that are repeated.
    pub repeated_count: usize,
    /// How many of them have a suspense account in the customer's place.
    pub suspended_count: usize,
}

/// A cross-shard transfer whose side on a recovered shard is repeated.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct RecoveredTransfer {
    /// The recovered shard.
    pub shard: u32,
    /// The transfer's id.
    pub id: u128,
    /// `payment`, `reservation`, `post` or `void`.
    pub kind: String,
    /// Whether the payer is on the recovered shard.
    pub is_outgoing: bool,
    /// The real payer.
    pub debit_account_id: u128,
    /// The real payee.
    pub credit_account_id: u128,
    /// The amount in minor units.
    pub amount: u128,
    /// The currency.
    pub ledger: u32,
    /// The transfer's code.
    pub code: u16,
    /// The reservation that a post or void ends.
    pub pending_id: u128,
    /// The account that takes the customer's place, and the status with which the customer's own was rejected.
    pub suspense: Option<(u128, String)>,
}
