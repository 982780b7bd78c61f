//! A standby's takeover from the primary.
//!
//! The standby writes a fence into the primary's archive, unless it already knows that data would
//! be lost. It keeps applying the archive until `promotion.rs` allows the takeover. Then the directory records the
//! final cut, the shards accept writes, and last the directory records the takeover.

use super::StandbyReplicator;
use crate::directory::{Directory, SiteChange, SiteFence, Standby};
use crate::log_archive;
use crate::standby::error::StandbyError;
use crate::standby::fence::{self, FenceFile};
use crate::standby::promotion::{PrimaryStateEvidence, PromotionDecision};
use fen_raft::GroupId;
use fen_shard::proposer::followed::PrimarySiteEntries;
use fen_store::disk::Disk;
use futures_util::future::try_join_all;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

fn foreign_fence_error(existing: FenceFile) -> StandbyError {
    let site = existing.fence.new_primary_site;
    if site.is_empty() { StandbyError::IncompleteFence } else { StandbyError::AlreadyTakenOver { site } }
}

impl StandbyReplicator {
    /// Takes over if the promotion allows it. `entered` says whether this round has applied entries.
    pub(super) async fn take_over_if_allowed(
        &mut self,
        disk: Arc<dyn Disk>,
        cluster: u128,
        standby: &Standby,
        directory: &Directory,
        entered: bool,
    ) -> Result<(), StandbyError> {
        let stopped_at = self.read_primary_stop_time(&disk, cluster).await;
        let interval = self
            .run_blocking(move || log_archive::read_archive_interval(&*disk, cluster))
            .await
            .ok()
            .flatten();
        let evidence = PrimaryStateEvidence {
            replicated_log_time: standby.replicated_log_time,
            newest_archived_log_time: self.newest_archived_log_time.0,
            primary_stopped_log_time: stopped_at,
            replication_blocked_reason: self.replication_blocked_reason.as_deref(),
            is_started_round_lost: !entered && standby.incomplete_round_log_time().is_some(),
            is_missed_fence_recorded: standby.has_primary_missed_fence,
            is_switchover: standby.is_switchover,
            archive_interval: interval,
            time_since_fence: self.fence_attempted_at.map_or(Duration::ZERO, |at| at.elapsed()),
            time_since_primary_activity: self.newest_archived_log_time.1.elapsed(),
            time_since_standby_progress: self.last_progress_at.elapsed(),
        };
        // The timers restart on the next directory leader, which would take a failed link for a primary that is down.
        if evidence.has_primary_missed_fence() && !standby.has_primary_missed_fence {
            self.submit_site_change(SiteChange::PrimaryMissedFence).await?;
        }
        let decision = evidence.decide_promotion(standby.is_data_loss_approved);
        let is_primary_gone = evidence.should_stop_waiting_for_entries(standby.is_data_loss_approved);
        self.promotion_blocked_reason = None;
        if let Some((group, complete_until)) = self.awaited_split
            && (is_primary_gone || stopped_at.is_some_and(|stopped_at| stopped_at < complete_until))
        {
            tracing::warn!(shard = group, "the other site has stopped during a split: abandoning it");
            self.abandoned_split_shard = Some(group);
            return Ok(());
        }
        match decision {
            _ if standby.promotion_started_at.is_none() => {}
            // After new entries `standby` is out of date; the next round decides again.
            PromotionDecision::TakeOver if !entered && self.awaited_split.is_none() => {
                let (disk, _) = self.open_source_archive(standby).await?;
                self.fence_other_site(&disk, cluster, standby, directory.site_failover_count + 1).await?;
                return self.take_over(standby, directory, stopped_at).await;
            }
            PromotionDecision::BlockedByDataLoss(reason) => self.promotion_blocked_reason = Some(reason),
            PromotionDecision::TakeOver | PromotionDecision::Wait => {}
        }
        Ok(())
    }

    /// Returns the log time at which the primary stopped, if its confirmation of the fence has arrived.
    pub(super) async fn read_primary_stop_time(&self, disk: &Arc<dyn Disk>, cluster: u128) -> Option<u64> {
        let disk = disk.clone();
        self.run_blocking(move || fence::read_stop_time(&*disk, cluster)).await.ok().flatten()
    }

    /// Fences the other site by writing to its archive, which makes its nodes stop serving. A failed write is retried.
    /// Fails if the archive holds another standby's fence.
    pub(super) async fn fence_other_site(
        &mut self,
        disk: &Arc<dyn Disk>,
        cluster: u128,
        standby: &Standby,
        site_failover_count: u64,
    ) -> Result<(), StandbyError> {
        let new_fence = FenceFile {
            fence: SiteFence { new_primary_site: standby.site_name.clone(), site_failover_count },
            promoted_at: standby.promotion_started_at,
        };
        let disk = disk.clone();
        if self.fence_attempted_at.is_some() && self.fence_error.is_empty() {
            // An operator may have deleted this fence, and another standby may have written its own.
            let disk = disk.clone();
            match self.run_blocking(move || fence::read_site_fence(&*disk, cluster)).await {
                Ok(Some(existing)) if existing.is_from_another_standby(&new_fence) => {
                    self.fence_attempted_at = None;
                    return Err(foreign_fence_error(existing));
                }
                Ok(Some(_)) | Err(_) => return Ok(()),
                // A deleted fence is written again.
                Ok(None) => {}
            }
        }
        let fence = new_fence.clone();
        match self.run_blocking(move || fence::write_site_fence(&*disk, cluster, &fence)).await {
            Ok(existing) if existing.is_from_another_standby(&new_fence) => {
                return Err(foreign_fence_error(existing));
            }
            Ok(_fence) => self.fence_error.clear(),
            Err(error) => {
                if self.fence_attempted_at.is_none() {
                    tracing::error!(fault = %error, "cannot fence the other site through its archive: run fen cluster fence on that site");
                }
                self.fence_error = error.to_string();
            }
        }
        self.fence_attempted_at.get_or_insert_with(Instant::now);
        Ok(())
    }

    /// Returns each shard's position in the replicated log, and the end position of its change feed.
    pub(super) async fn fetch_shard_positions(
        &self,
        directory: &Directory,
    ) -> Result<BTreeMap<u32, (u64, String)>, StandbyError> {
        let requests = directory.all_shard_entries().map(async |shard| {
            Ok::<_, StandbyError>((
                shard.group,
                self.append(shard.group, PrimarySiteEntries::default()).await?,
            ))
        });
        Ok(try_join_all(requests).await?.into_iter().collect())
    }

    /// Like [`Self::fetch_shard_positions`], but fails if a shard that still follows is past the standby's position.
    /// A cut that has abandoned a round is then withdrawn, so that the round can complete if the archive returns.
    async fn fetch_shard_positions_at_cut(
        &self,
        standby: &Standby,
        directory: &Directory,
    ) -> Result<BTreeMap<u32, (u64, String)>, StandbyError> {
        let shard_positions = self.fetch_shard_positions(directory).await?;
        let are_all_following = shard_positions.values().all(|(position, _)| *position != 0);
        for (group, (position, _)) in &shard_positions {
            if *position != 0 && standby.primary_log_indexes.get(group) != Some(position) {
                if are_all_following
                    && standby.has_replication_ended
                    && standby.incomplete_round_log_time().is_some()
                {
                    let primary_log_indexes = standby.primary_log_indexes.clone();
                    self.submit_site_change(SiteChange::ResumeReplication { primary_log_indexes }).await?;
                }
                return Err(StandbyError::ShardAheadOfOthers { group: *group });
            }
        }
        Ok(shard_positions)
    }

    /// Fixes the final cut, makes all shards start serving, then records the failover in the cluster directory.
    ///
    /// The cut abandons an incomplete round if data loss is approved. So the caller must have found that no round can
    /// be applied: the archive has no further entries, or an earlier attempt has already ended replication.
    pub(super) async fn take_over(
        &self,
        standby: &Standby,
        directory: &Directory,
        stopped_at: Option<u64>,
    ) -> Result<(), StandbyError> {
        self.fetch_shard_positions_at_cut(standby, directory).await?;
        self.submit_site_change(SiteChange::EndReplication {
            primary_log_indexes: standby.primary_log_indexes.clone(),
            abandoned_round_log_time: standby.incomplete_round_log_time(),
        })
        .await?;
        // Entries of an abandoned round may have arrived since the first comparison.
        let shard_positions = self.fetch_shard_positions_at_cut(standby, directory).await?;
        let end = || PrimarySiteEntries { entries: Vec::new(), is_end_of_log: true };
        try_join_all(directory.all_shard_entries().map(|shard| self.append(shard.group, end()))).await?;
        // Omit a shard that a split is still creating, because the primary's change feed may not include it.
        let open = shard_positions.iter().filter(|(group, _)| directory.slot_count(GroupId(**group)) > 0);
        let feeds = open.map(|(group, (_, feed))| format!("{group}:{feed}"));
        let feed = feeds.collect::<Vec<_>>().join(",");
        let fence_error = match stopped_at {
            Some(_) => String::new(),
            None if self.fence_error.is_empty() => "it has not confirmed the fence".to_owned(),
            None => format!("the fence could not be written to its log archive: {}", self.fence_error),
        };
        self.submit_site_change(SiteChange::TakenOver {
            change_feed_resume_cursor: feed,
            unconfirmed_fence_reason: fence_error,
            primary_stopped_log_time: stopped_at,
        })
        .await?;
        tracing::warn!(site = standby.site_name, "failover complete: this site has taken over");
        Ok(())
    }
}
