//! Two-site operation: the directory's state for the primary that it follows or the site that replaced it,
//! and the changes that are rejected in those states.
//!
//! A standby's directory has its own nodes and replicas. Products, grants, business dates, versions and
//! payment files come from the primary's log (`machine/followed.rs`). None of these can be changed locally
//! while the site is a standby, or ever again once another site has taken over.
//!
//! **One cut for all shards.** The requests of a deposed directory leader can reach a shard at any time, so the
//! directory's log orders replication rounds and the takeover. A round is recorded before any shard receives its
//! entries ([`SiteChange::StartRound`]), and the final cut before any shard stops following
//! ([`SiteChange::EndReplication`]). The cut is rejected while a round is incomplete, and every round is rejected
//! after the cut. Entries that are still in flight at that point are duplicates, which the shards skip.
//!
//! **Abandoning a round.** If the archive has lost the entries of an incomplete round and data loss is approved, the
//! cut may abandon that round. Its entries can still be in flight, so the shards' positions are compared again after
//! the cut. If a shard has advanced, [`SiteChange::ResumeReplication`] withdraws the cut, and the round must complete.
//! Entries that arrive between that comparison and a shard's end entry are not detected.
//!
//! **Maker-checker approval.** If grants are enforced, a standby is promoted when a second user requests it
//! within [`PROMOTION_REQUEST_TTL_MS`]. This is separate from proposals, because proposals are part of the
//! grants, which are replicated from the primary.
//!
//! **Planned switchover.** A promotion that either user requests as a switchover waits for the primary's confirmation
//! of the fence, however long the primary is silent. Turning it into a failover needs the approval of both users.

use super::Directory;
use super::error::ChangeError;
use fen_access::{Operation, Principal};
use fen_book::Behaviour;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// How long a promotion request waits for a second user.
const PROMOTION_REQUEST_TTL_MS: u64 = 3_600_000;

/// A standby site, which replicates a primary site.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[allow(clippy::struct_excessive_bools, reason = "each is a stored, independent fact")]
pub struct Standby {
    /// This site's name.
    #[serde(rename = "site")]
    pub site_name: String,
    /// The id of the primary cluster, in hex.
    #[serde(rename = "cluster")]
    pub primary_cluster_id: String,
    /// The path of the primary's log archive on this site's nodes.
    #[serde(rename = "archive")]
    pub primary_archive_path: PathBuf,
    /// For each group, the last entry of the primary's log at log time `reached`. The directory is group 0.
    #[serde(rename = "places")]
    pub(crate) primary_log_indexes: BTreeMap<u32, u64>,
    /// The log time up to which all shards and the directory match the primary.
    #[serde(rename = "reached")]
    pub(crate) replicated_log_time: u64,
    /// The latest log time up to which a round has been started. No shard has entries after it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    started_round_log_time: Option<u64>,
    /// Whether `primary_log_indexes` is the final cut, at which every shard stops following.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_replication_ended: bool,
    /// The user who requested promotion, and when, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "asked")]
    promotion_request: Option<(Option<Principal>, u64)>,
    /// When the promotion started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "promoted_at")]
    pub(crate) promotion_started_at: Option<u64>,
    /// Whether the request in `asked` accepts data loss.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[serde(rename = "asked_with_data_loss")]
    request_accepts_data_loss: bool,
    /// Whether the promotion may complete although data is known to be missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[serde(rename = "accepts_data_loss")]
    pub(crate) is_data_loss_approved: bool,
    /// Whether the request in `asked` is for a planned switchover.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_request_for_switchover: bool,
    /// Whether the promotion is a planned switchover, which needs the primary's confirmation of the fence.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_switchover: bool,
    /// Whether the primary kept writing long after the fence. Its silence then does not show that it is down.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_primary_missed_fence: bool,
}

impl Standby {
    /// Creates a standby restored from a backup that covers these log entries and this log time.
    pub(crate) fn from_backup(
        site_name: &str,
        primary_cluster_id: &str,
        primary_archive_path: PathBuf,
        primary_log_indexes: BTreeMap<u32, u64>,
        replicated_log_time: u64,
    ) -> Self {
        let (site_name, primary_cluster_id) = (site_name.to_owned(), primary_cluster_id.to_owned());
        Self {
            site_name,
            primary_cluster_id,
            primary_archive_path,
            primary_log_indexes,
            replicated_log_time,
            ..Self::default()
        }
    }

    /// Whether a promotion is approved; with `accept_data_loss`, one that may lose data. An approved failover covers
    /// a switchover, but not the reverse.
    pub fn is_promotion_approved(&self, accept_data_loss: bool, is_switchover: bool) -> bool {
        self.promotion_started_at.is_some()
            && (self.is_data_loss_approved || !accept_data_loss)
            && (is_switchover || !self.is_switchover)
    }

    /// Returns whether progress up to this log time belongs to a started round that no other round has overtaken.
    pub(super) fn expects_progress_to(&self, log_time: u64) -> bool {
        (self.replicated_log_time..=self.shard_log_time_max()).contains(&log_time)
    }

    /// Returns the log time at which the incomplete round ends, if there is one.
    pub(crate) fn incomplete_round_log_time(&self) -> Option<u64> {
        self.started_round_log_time.filter(|started| *started > self.replicated_log_time)
    }

    /// Returns the latest log time that any shard may have reached.
    fn shard_log_time_max(&self) -> u64 {
        self.started_round_log_time.unwrap_or(0).max(self.replicated_log_time)
    }
}

/// A fence, which records that another site has replaced this one.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct SiteFence {
    /// The replacing site, or empty if it was not specified.
    #[serde(default)]
    #[serde(rename = "site")]
    pub new_primary_site: String,
    /// The number of failovers, including this one.
    #[serde(default)]
    #[serde(rename = "term")]
    pub site_failover_count: u64,
}

/// A record of this site's takeover from another site.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Takeover {
    /// This site's name.
    #[serde(rename = "site")]
    pub new_primary_site: String,
    /// The former primary cluster.
    #[serde(rename = "cluster")]
    pub former_primary_cluster_id: String,
    /// The log time up to which it was replicated.
    #[serde(rename = "at")]
    pub replicated_log_time: u64,
    /// The position at which that cluster's feed continues.
    #[serde(rename = "feed")]
    pub change_feed_resume_cursor: String,
    /// Why that cluster may still accept writes; empty if it confirmed the fence.
    #[serde(default)]
    #[serde(rename = "fence_fault")]
    pub unconfirmed_fence_reason: String,
    /// The log time at which that cluster stopped, if it confirmed the fence before the takeover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "stopped_at")]
    pub primary_stopped_log_time: Option<u64>,
}

/// An entry of the primary's directory log.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct PrimarySiteEntry {
    /// The entry's timestamp.
    #[serde(rename = "stamp")]
    pub(crate) timestamp: u64,
    /// The entry's bytes, in hex.
    #[serde(rename = "body")]
    pub(crate) body_hex: String,
}

/// The origin of a shard that a split created.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct SplitCopyOrigin {
    /// The new shard.
    #[serde(rename = "group")]
    pub(crate) new_shard: u32,
    #[serde(rename = "parent")]
    pub(crate) parent_shard: u32,
    /// The last entry of the parent's log that the copy contains; 0 if an earlier release made the copy.
    #[serde(rename = "at")]
    pub(crate) copied_parent_log_index: u64,
}

/// A directory change for two-site operation.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(rename_all = "snake_case")]
pub enum SiteChange {
    /// The shards are about to receive the primary's entries up to a log time.
    StartRound {
        /// The log time.
        until_log_time: u64,
    },
    /// The primary's directory entries after a given entry. All shards have replicated up to the log time.
    #[serde(rename = "followed")]
    PrimaryEntriesReplicated {
        /// The entry that precedes them.
        #[serde(rename = "after")]
        after_log_index: u64,
        /// See [`Standby`].
        #[serde(rename = "places")]
        primary_log_indexes: BTreeMap<u32, u64>,
        /// The log time.
        #[serde(rename = "reached")]
        replicated_log_time: u64,
        /// The entries that may have changed the state.
        entries: Vec<PrimarySiteEntry>,
    },
    /// The standby starts a shard as a copy of its parent, as the primary did.
    CopyShard {
        /// The shard and its origin in the primary's logs.
        copy: SplitCopyOrigin,
        /// An entry of the parent's log on this site at which it has reached that origin.
        #[serde(rename = "own_index")]
        local_parent_log_index: u64,
    },
    /// A request to promote the standby.
    Promote {
        /// The requester, if identified.
        by: Option<Principal>,
        /// The request time, in milliseconds since the Unix epoch.
        at: u64,
        /// Whether to take over although data is known to be missing.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        accept_data_loss: bool,
        /// Whether the takeover needs the primary's confirmation of the fence.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_switchover: bool,
    },
    /// The primary kept writing long after the fence, without confirming it.
    PrimaryMissedFence,
    /// Fixes the cut at which all shards stop following.
    EndReplication {
        /// The cut, which must be the standby's current position. See [`Standby`].
        primary_log_indexes: BTreeMap<u32, u64>,
        /// The log time of an incomplete round that cannot be completed. Requires approved data loss.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        abandoned_round_log_time: Option<u64>,
    },
    /// Withdraws a cut because a shard has received the round that it abandoned.
    ResumeReplication {
        /// The cut.
        primary_log_indexes: BTreeMap<u32, u64>,
    },
    /// The failover is complete, and all shards are serving.
    TakenOver {
        /// See [`Takeover::change_feed_resume_cursor`].
        #[serde(rename = "feed")]
        change_feed_resume_cursor: String,
        /// See [`Takeover::unconfirmed_fence_reason`].
        #[serde(default)]
        #[serde(rename = "fence_fault")]
        unconfirmed_fence_reason: String,
        /// See [`Takeover::primary_stopped_log_time`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[serde(rename = "stopped_at")]
        primary_stopped_log_time: Option<u64>,
    },
    /// Fences this site.
    Fence(SiteFence),
}

impl Directory {
    /// Returns the reason why this site rejects changes to the ledger, or `None` if it accepts them.
    pub(crate) fn read_only_reason(&self) -> Option<String> {
        if let Some(fence) = &self.site_fence {
            return Some(fence.rejection_message());
        }
        let standby = self.standby.as_ref()?;
        Some(if standby.promotion_started_at.is_some() {
            format!("site {} is taking over: retry shortly", standby.site_name)
        } else {
            format!(
                "site {} is a standby: it serves reads and rejects changes until `fen cluster promote`",
                standby.site_name
            )
        })
    }

    /// Returns whether this standby is being promoted and will serve customers shortly.
    pub(crate) fn is_taking_over(&self) -> bool {
        self.site_fence.is_none()
            && self.standby.as_ref().is_some_and(|standby| standby.promotion_started_at.is_some())
    }

    /// Returns whether entries must follow the start of their round, and the takeover the final cut.
    pub(super) fn records_replication_cut(&self) -> bool {
        Behaviour::new(self.behaviour_version).records_replication_cut()
    }

    /// Applies a two-site change.
    pub(super) fn apply_site_change(&mut self, change: SiteChange) -> Result<(), ChangeError> {
        match change {
            SiteChange::PrimaryEntriesReplicated { .. } => Err(ChangeError::ReplicationOnPrimary),
            SiteChange::StartRound { until_log_time } => self.start_replication_round(until_log_time),
            SiteChange::EndReplication { primary_log_indexes, abandoned_round_log_time } => {
                self.end_replication(&primary_log_indexes, abandoned_round_log_time)
            }
            SiteChange::ResumeReplication { primary_log_indexes } => {
                self.resume_replication(&primary_log_indexes)
            }
            SiteChange::CopyShard { copy, local_parent_log_index } => {
                if self.standby.as_ref().is_some_and(|standby| standby.has_replication_ended) {
                    return Err(ChangeError::ReplicationEnded);
                }
                self.start_standby_shard_copy(copy, local_parent_log_index)
            }
            SiteChange::Promote { by, at, accept_data_loss, is_switchover } => {
                self.promote_standby(by, at, accept_data_loss, is_switchover)
            }
            SiteChange::PrimaryMissedFence => {
                self.standby.as_mut().ok_or(ChangeError::PromotionOfPrimary)?.has_primary_missed_fence = true;
                Ok(())
            }
            SiteChange::TakenOver {
                change_feed_resume_cursor,
                unconfirmed_fence_reason,
                primary_stopped_log_time,
            } => {
                if self.records_replication_cut()
                    && self.standby.as_ref().is_some_and(|standby| !standby.has_replication_ended)
                {
                    return Err(ChangeError::StaleReplicationState);
                }
                if let Some(standby) = self.standby.take() {
                    self.site_failover_count += 1;
                    self.site_takeover = Some(Takeover {
                        new_primary_site: standby.site_name,
                        former_primary_cluster_id: standby.primary_cluster_id,
                        replicated_log_time: standby.replicated_log_time,
                        change_feed_resume_cursor,
                        unconfirmed_fence_reason,
                        primary_stopped_log_time,
                    });
                }
                Ok(())
            }
            SiteChange::Fence(fence) => {
                if self.standby.is_some() {
                    return Err(ChangeError::FenceOnStandby);
                }
                let current = self.site_fence.get_or_insert_with(SiteFence::default);
                if current.new_primary_site.is_empty()
                    || fence.site_failover_count > current.site_failover_count
                {
                    *current = fence;
                }
                Ok(())
            }
        }
    }

    fn start_replication_round(&mut self, until_log_time: u64) -> Result<(), ChangeError> {
        let standby = self.standby.as_mut().ok_or(ChangeError::ReplicationOnPrimary)?;
        if standby.has_replication_ended {
            return Err(ChangeError::ReplicationEnded);
        }
        standby.started_round_log_time = standby.started_round_log_time.max(Some(until_log_time));
        Ok(())
    }

    fn end_replication(
        &mut self,
        cut: &BTreeMap<u32, u64>,
        abandoned_round_log_time: Option<u64>,
    ) -> Result<(), ChangeError> {
        let standby = self.standby.as_mut().ok_or(ChangeError::PromotionOfPrimary)?;
        if standby.primary_log_indexes != *cut {
            return Err(ChangeError::StaleReplicationState);
        }
        let abandoned = abandoned_round_log_time.filter(|_| standby.is_data_loss_approved);
        if standby.incomplete_round_log_time().is_some_and(|round| Some(round) != abandoned) {
            return Err(ChangeError::ReplicationRoundIncomplete);
        }
        standby.has_replication_ended = true;
        Ok(())
    }

    fn resume_replication(&mut self, cut: &BTreeMap<u32, u64>) -> Result<(), ChangeError> {
        let standby = self.standby.as_mut().ok_or(ChangeError::ReplicationOnPrimary)?;
        if standby.primary_log_indexes != *cut || standby.incomplete_round_log_time().is_none() {
            return Err(ChangeError::StaleReplicationState);
        }
        standby.has_replication_ended = false;
        Ok(())
    }

    fn promote_standby(
        &mut self,
        by: Option<Principal>,
        at: u64,
        accept_data_loss: bool,
        is_switchover: bool,
    ) -> Result<(), ChangeError> {
        let needs_approval = self.access_control.are_grants_enforced()
            && !self.access_control.permission_table().acts_alone(by.as_ref());
        let standby = self.standby.as_mut().ok_or(ChangeError::PromotionOfPrimary)?;
        if standby.is_promotion_approved(accept_data_loss, is_switchover) {
            return Ok(());
        }
        let mut is_loss_approved = accept_data_loss;
        let mut needs_confirmation = is_switchover;
        if needs_approval {
            let principal = by.as_ref().ok_or(ChangeError::AnonymousPromotion)?;
            self.access_control
                .authorize(Some(principal), Operation::SwitchSites)
                .map_err(ChangeError::PromotionDenied)?;
            let person = |principal| self.access_control.resolve_person_alias(principal);
            let pending = standby
                .promotion_request
                .as_ref()
                .filter(|(_, since)| at.saturating_sub(*since) < PROMOTION_REQUEST_TTL_MS);
            let is_second_user = pending.is_some_and(|(first, _)| {
                first.as_ref().is_some_and(|first| person(first) != person(principal))
            });
            // Data loss needs the approval of both operators, too.
            is_loss_approved &= is_second_user && standby.request_accepts_data_loss;
            needs_confirmation |= standby.is_request_for_switchover;
            if pending.is_none() || is_second_user {
                standby.promotion_request = Some((by, at));
            }
            standby.request_accepts_data_loss = accept_data_loss;
            standby.is_request_for_switchover = is_switchover;
            if !is_second_user {
                return Ok(());
            }
        }
        standby.promotion_started_at.get_or_insert(at);
        standby.is_data_loss_approved = is_loss_approved;
        standby.is_switchover = needs_confirmation;
        Ok(())
    }
}

impl SiteFence {
    /// Returns the message with which a fenced site rejects requests.
    pub fn rejection_message(&self) -> String {
        let successor = if self.new_primary_site.is_empty() {
            "another site".to_owned()
        } else {
            format!("site {}", self.new_primary_site)
        };
        format!("this site is fenced: {successor} takes its place, send requests there")
    }
}

#[cfg(test)]
mod tests;
