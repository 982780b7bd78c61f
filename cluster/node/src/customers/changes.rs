//! Changes and erases customer records on a shard's leader.
//!
//! The leader applies only the fields that a request names to the current record, and proposes the result on the
//! condition that the record has not changed since. Concurrent changes of different fields are therefore both
//! kept, and a change that races with an erasure cannot bring back the other fields.
//!
//! The same command records the request's result, which every later copy of the request receives; see
//! `shard/customer_records/requests.rs`.

mod call;
mod plan;
#[cfg(test)]
mod tests;

pub(super) use call::{ChangeCall, missing_key_error, missing_name_error};
pub(super) use plan::CustomerWritePlan;

use super::protocol::{self, ChangeOutcome, ChangePart};
use crate::NodeContext;
use fen_base::clock::ProposalClock as _;
use fen_base::entry_batch::{BODY_BYTES_MAX, PackedCommand};
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_customers::CustomerRequest;
use fen_raft::GroupId;
use fen_shard::customer_records::CustomerRecordId;
use fen_shard::kind;
use fen_shard::setting_order::OrderingToken;
use plan::{changed_record_ids, plan_change, recorded_outcome};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Timeout for committing a command.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the customers or the payment whose records a request overwrites; see `shard/setting_order.rs`.
fn change_subjects(ids: &[CustomerRecordId]) -> Vec<u128> {
    ids.iter().map(|id| u128::from(id.payment_id_low_bits.unwrap_or(id.customer_id))).collect()
}

impl NodeContext {
    /// Serves a `CustomerLeaderRequest::Change`.
    pub(super) async fn change_records(
        self: &Arc<Self>,
        group: GroupId,
        part: &ChangePart,
    ) -> Result<ChangeOutcome, ServeError> {
        let (outcome, version) = self.apply_change_once(group, part).await?;
        let (CustomerRequest::Erase(customer), ChangeOutcome::Applied { .. }) = (&part.request, &outcome)
        else {
            return Ok(outcome);
        };
        Ok(ChangeOutcome::Applied { missing: self.destroy_keys_on_replicas(group, *customer, version).await })
    }

    /// Commits the items of a part that have no result yet. For an applied erasure, it also returns the version up to which keys must
    /// be destroyed. This replica may not have that version afterwards, because it can be deposed or split.
    async fn apply_change_once(
        self: &Arc<Self>,
        group: GroupId,
        part: &ChangePart,
    ) -> Result<(ChangeOutcome, u64), ServeError> {
        let ids = changed_record_ids(&part.request);
        if ids.is_empty() || ids.len() != part.items.len() {
            return Err(protocol::malformed_message_error());
        }
        let state = self.customer_record_state.leader_state(group);
        let token = self.wait_for_change_turn(group).await?;
        let _changing = state.record_change_lock.lock().await;
        let view = self.read_records_as_leader(group).await?;
        if !ids.iter().all(|id| view.serves_slot(id.slot())) {
            return Err(ServeError::Busy);
        }
        let now_ns = self.shard_router.clocks().now();
        if let Some(outcome) = recorded_outcome(&view.records, part, now_ns) {
            return Ok((outcome, view.records.last_erasure_version(ids[0].customer_id)));
        }
        // The lock and the condition on the records' versions keep this order until the change is applied.
        let proposer = self.shard_router.proposer(group).ok_or(ServeError::NotLeader(None))?;
        proposer.admit_setting(token, &change_subjects(&ids))?;
        let entries = if matches!(part.request, CustomerRequest::Erase(_)) {
            BTreeMap::new()
        } else {
            self.encrypted_entries_with_keys(group, &view.records, &ids).await?
        };
        let plan = plan_change(&view.records, part, entries, now_ns).map_err(ServeError::storage_failure)?;
        if ids.len() > 1 && plan.command.encode().len() > BODY_BYTES_MAX {
            return Ok((ChangeOutcome::TooLarge, 0));
        }
        let outcome = plan.outcome();
        let erasure_version =
            plan.command.writes.first().map_or(0, |write| write.record.last_erasure_version);
        self.commit_records(group, plan).await?;
        Ok((outcome, erasure_version))
    }

    /// Waits for the turn of a change, and returns its token. The token is already released, because the record lock is fair and
    /// other settings must not wait for the changes that hold it.
    async fn wait_for_change_turn(&self, group: GroupId) -> Result<OrderingToken, ServeError> {
        let proposer = self.shard_router.proposer(group).ok_or(ServeError::NotLeader(None))?;
        // A change from this node is numbered before it waits, or it would supersede the forwarded ones that queue behind it.
        let token = OrderingToken::current(group).unwrap_or_else(|| proposer.issue_ordering_token());
        drop(proposer.setting_order().wait_for_turn(token).await);
        Ok(token)
    }

    /// Stores a plan's keys on a quorum, then commits its command. A conflict is reported as `Busy`, also if it is with an earlier
    /// attempt to commit the same command.
    pub(super) async fn commit_records(
        self: &Arc<Self>,
        group: GroupId,
        mut plan: CustomerWritePlan,
    ) -> Result<(), ServeError> {
        self.replicate_keys(group, &plan.keys_to_replicate).await?;
        if plan.command.is_empty() {
            return Ok(());
        }
        // The mark keeps a shard whose records have all moved away from looking unused.
        plan.command.completes_migration = true;
        let request = PeerRequest::SubmitCommand(PackedCommand {
            kind: kind::CUSTOMER_RECORDS,
            body: plan.command.encode(),
        });
        self.shard_router
            .request_from_leader(group, &request, Instant::now() + COMMIT_TIMEOUT)
            .await
            .map(drop)
    }
}
