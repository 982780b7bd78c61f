//! Findings: the problems that health and verification replies list, with stable codes and fields.
//!
//! The replies describe each problem in text. A node sends the codes in the response metadata, as it does for errors:
//! one item for each problem, in the same order, such as `replica_stopped;node=3;shard=1`.

use crate::wire;
use tonic::metadata::MetadataMap;
use tonic::{Response, Status};

/// The metadata key under which a node lists the codes of the problems in a health or verification reply.
pub const FINDINGS_METADATA_KEY: &str = "fen-findings";

/// Maximum number of problem codes in the response metadata, which must stay well below the header limit of 16 KiB.
const METADATA_FINDINGS_MAX: usize = 100;

fen_terms::named! {
    /// The kind of problem that a health check or a verification found. `docs/reference/error-codes.md` lists the codes.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    pub enum FindingCode {
        /// The peer named by [`Finding::node`] rejects the reporting node.
        RejectedByPeer = "rejected_by_peer",
        /// The reporting node rejects the peer named by [`Finding::node`].
        PeerRejectedByThisNode = "peer_rejected",
        /// A replica has stopped.
        ReplicaStopped = "replica_stopped",
        /// A replica did not respond.
        ReplicaUnresponsive = "replica_unresponsive",
        /// Two replicas have applied the same commands but have different ledgers.
        ReplicasDiverged = "replicas_diverged",
        /// Verification could not complete one of its comparisons. Run the verification again.
        ComparisonIncomplete = "not_compared",
        /// A replica found an inconsistency in its own ledger.
        LedgerInconsistent = "ledger_inconsistent",
        /// The registry of payment files and standing instructions is inconsistent.
        FileRegistryInconsistent = "registry_inconsistent",
        /// Cross-shard transfers are booked on only one side.
        ClearingUnbalanced = "clearing_unbalanced",
        /// A membership change was rejected because a node that it involves did not respond.
        NodeUnresponsive = "node_unresponsive",
        /// The node's disk has not completed a log write for several seconds.
        DiskStalled = "disk_stalled",
        /// A replica cannot start, is waiting for archived history or has an unreadable page. Its node keeps retrying.
        ReplicaBlocked = "replica_blocked",
        /// Another shard lacks the forwarding record of one of this shard's ids, or the security of one of its loans.
        ReferenceBroken = "reference_broken",
        /// No node has the keys of some customer records.
        RecordsUnreadable = "records_unreadable",
        /// The node sent no code, or one that this release does not know.
        Other = "other",
    }
}

/// A problem that a health check or a verification has found.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Finding {
    /// The kind of problem.
    pub code: FindingCode,
    /// The id of the affected node, if any.
    pub node: Option<u64>,
    /// The affected shard, if any; 0 is the cluster directory, which stores the cluster's metadata.
    pub shard: Option<u32>,
    /// A human-readable description of the problem.
    pub message: String,
}

impl Finding {
    /// Creates a record of a problem, with no affected node or shard.
    pub fn new(code: FindingCode, message: String) -> Self {
        Self { code, node: None, shard: None, message }
    }

    /// Sets the node that the problem affects.
    pub fn on_node(self, node: u64) -> Self {
        Self { node: Some(node), ..self }
    }

    /// Sets the shard that the problem affects.
    pub fn in_shard(self, shard: u32) -> Self {
        Self { shard: Some(shard), ..self }
    }

    /// Returns a JSON object with the keys `code`, `node`, `shard` and `reason` (the message).
    pub fn to_json(&self) -> serde_json::Value {
        serde_json::json!({
            "code": self.code.name(), "node": self.node, "shard": self.shard, "reason": self.message,
        })
    }

    fn to_metadata_item(&self) -> String {
        let node = self.node.map_or_default(|node| format!(";node={node}"));
        let shard = self.shard.map_or_default(|shard| format!(";shard={shard}"));
        format!("{}{node}{shard}", self.code.name())
    }

    fn from_metadata_item(item: &str, message: &str) -> Self {
        let field = |prefix: &str| item.split(';').find_map(|part| part.strip_prefix(prefix));
        Self {
            code: FindingCode::from_name(item.split(';').next().unwrap_or_default())
                .unwrap_or(FindingCode::Other),
            node: field("node=").and_then(|node| node.parse().ok()),
            shard: field("shard=").and_then(|shard| shard.parse().ok()),
            message: message.to_owned(),
        }
    }
}

fn write_findings_metadata(metadata: &mut MetadataMap, findings: &[Finding]) {
    let items: Vec<String> =
        findings.iter().take(METADATA_FINDINGS_MAX).map(Finding::to_metadata_item).collect();
    if !items.is_empty()
        && let Ok(value) = items.join(",").parse()
    {
        metadata.insert(FINDINGS_METADATA_KEY, value);
    }
}

fn read_findings_metadata(metadata: &MetadataMap) -> Option<&str> {
    metadata.get(FINDINGS_METADATA_KEY).and_then(|value| value.to_str().ok())
}

/// Wraps a reply in a gRPC response whose metadata has the codes of `findings`. The reply must list the messages of
/// `findings` in the same order.
pub fn response_with_findings<T>(reply: T, findings: &[Finding]) -> Response<T> {
    let mut response = Response::new(reply);
    write_findings_metadata(response.metadata_mut(), findings);
    response
}

/// Adds the code, node and shard of the problem that caused a gRPC error to the error's metadata.
pub fn status_with_finding(mut status: Status, cause: &Finding) -> Status {
    write_findings_metadata(status.metadata_mut(), std::slice::from_ref(cause));
    status
}

/// Returns the problem that caused a gRPC error, if the node described one in the error's metadata.
pub fn finding_from_status(status: &Status) -> Option<Finding> {
    read_findings_metadata(status.metadata()).map(|item| Finding::from_metadata_item(item, status.message()))
}

/// Returns the problems that a verification response reports, with their codes.
pub fn findings_from_verify_response(response: &Response<wire::VerifyLedgerReply>) -> Vec<Finding> {
    findings_from_verify_reply(
        response.get_ref(),
        read_findings_metadata(response.metadata()).unwrap_or_default(),
    )
}

/// Pairs a reply with the unparsed problem codes from its response metadata, which the retry loop would discard.
pub(crate) fn pair_reply_with_finding_codes<T>(response: Response<T>) -> Response<(T, String)> {
    let items = read_findings_metadata(response.metadata()).unwrap_or_default().to_owned();
    response.map(|reply| (reply, items))
}

/// Pairs each message with its item. A message beyond [`METADATA_FINDINGS_MAX`] has none.
fn findings_from_items<'a>(messages: impl Iterator<Item = &'a String>, items: &str) -> Vec<Finding> {
    let items = items.split(',').chain(std::iter::repeat(""));
    messages.zip(items).map(|(message, item)| Finding::from_metadata_item(item, message)).collect()
}

/// Returns the problems in a health reply: those in its `refusals` field, followed by those in `refused`.
pub(crate) fn findings_from_health_reply(reply: &wire::HealthReply, items: &str) -> Vec<Finding> {
    findings_from_items(reply.refusals.iter().chain(&reply.refused), items)
}

/// Returns the problems in a verification reply: those in its `faults` field, followed by those of each replica.
pub(crate) fn findings_from_verify_reply(reply: &wire::VerifyLedgerReply, items: &str) -> Vec<Finding> {
    let mut findings = findings_from_items(reply.faults.iter(), items);
    for replica in &reply.members {
        findings.extend(replica.faults.iter().map(|entry| {
            let finding = Finding::new(FindingCode::LedgerInconsistent, entry.clone());
            finding.on_node(replica.node).in_shard(replica.group)
        }));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cause_of_an_error_does_not_depend_on_the_message() {
        let cause = Finding::new(FindingCode::NodeUnresponsive, "any wording".to_owned()).on_node(4);
        let status = Status::invalid_argument("any wording");
        assert_eq!(finding_from_status(&status), None);
        assert_eq!(finding_from_status(&status_with_finding(status, &cause)), Some(cause));
    }

    #[test]
    fn finding_code_node_and_shard_do_not_depend_on_the_message() {
        for message in ["", "clearing account 7", "node 9, shard 9; any wording"] {
            let finding = |code| Finding::new(code, message.to_owned());
            let mut sent: Vec<Finding> = FindingCode::ALL.map(finding).into();
            sent[2] = sent[2].clone().on_node(3).in_shard(0);
            let reply = wire::VerifyLedgerReply {
                faults: vec![message.to_owned(); sent.len()],
                ..Default::default()
            };
            let (reply, items) =
                pair_reply_with_finding_codes(response_with_findings(reply, &sent)).into_inner();
            assert_eq!(findings_from_verify_reply(&reply, &items), sent);
        }
    }

    #[test]
    fn problem_with_an_unknown_code_or_none_is_kept() {
        let reply = wire::HealthReply {
            refusals: vec!["first".to_owned()],
            refused: vec!["second".to_owned()],
            ..Default::default()
        };
        let findings = findings_from_health_reply(&reply, "of_a_later_release;node=x;zone=a");
        assert_eq!(
            findings,
            ["first", "second"].map(|message| Finding::new(FindingCode::Other, message.to_owned()))
        );
    }
}
