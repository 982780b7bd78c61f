//! Looks up the cross-shard steps that are in flight in the cuts of several shards: in a backup's snapshots, or in the
//! live ledger while cross-shard steps are paused. `fen_shard::snapshot::balance` compares the cuts.

use super::transfer_search::read_records;
use super::{CallContext, Gateway};
use fen_api::wire;
use fen_base::error::ServeError;
use fen_book::EVENTS_MAX;
use fen_raft::GroupId;
use fen_shard::snapshot::balance::{AppliedCrossShardSteps, match_steps_to_records};

impl Gateway {
    /// Returns the steps that were applied but not yet acknowledged to the requesting side.
    pub(super) async fn fetch_unacknowledged_steps(
        &self,
        cuts: Vec<(GroupId, &mut wire::ClearingSnapshot)>,
        call: &CallContext,
    ) -> Result<AppliedCrossShardSteps, ServeError> {
        let steps = cuts.iter().flat_map(|(_, cut)| &cut.steps);
        let record_ids: Vec<wire::Uint128> = steps.filter_map(|step| step.record).collect();
        let mut records = Vec::new();
        for (group, cut) in &cuts {
            for ids in record_ids.chunks(EVENTS_MAX) {
                let found =
                    read_records(self.router(), *group, wire::Ids { ids: ids.to_vec() }, call.deadline)
                        .await?;
                records
                    .extend(found.into_iter().flatten().filter(|record| record.timestamp.get() <= cut.clock));
            }
        }
        Ok(match_steps_to_records(cuts.into_iter().map(|(_, cut)| cut), &records))
    }
}
