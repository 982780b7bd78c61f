//! Decides when a promoted standby takes over.
//!
//! | the primary | the standby | result |
//! |---|---|---|
//! | confirmed the fence | has applied everything up to the confirmation | takes over; nothing is lost |
//! | is silent | has applied the archive to its end | takes over; the unarchived tail is lost, and the fence is unconfirmed |
//! | is silent | was promoted by a planned switchover | blocked |
//! | keeps writing and does not confirm | | blocked |
//! | | cannot read the archive, or apply it to its end | blocked |
//! | | has started a round whose entries are missing from the archive | blocked |
//!
//! A blocked promotion completes when the cause goes away or the operators accept data loss.

use std::time::Duration;

/// The default of `every_seconds`, assumed for an archive that does not publish it.
const ARCHIVE_INTERVAL_DEFAULT: Duration = Duration::from_secs(10);
/// A running primary writes to its archive, and confirms a fence, within its archive interval plus this.
const PRIMARY_DOWN_TIMEOUT_MARGIN: Duration = Duration::from_secs(5);
/// How much longer the standby waits for a confirmation, or for the entries before it.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(15);

/// The standby's evidence of the primary's state. Log times are in nanoseconds since 1970.
#[derive(Clone, Copy, Default)]
pub(super) struct PrimaryStateEvidence<'a> {
    /// The log time up to which the standby has applied everything.
    pub(super) replicated_log_time: u64,
    /// The latest log time that the archive shows for any group.
    pub(super) newest_archived_log_time: u64,
    /// The log time at which the primary stopped, if it has confirmed the fence.
    pub(super) primary_stopped_log_time: Option<u64>,
    /// Why the archive cannot be applied to its end.
    pub(super) replication_blocked_reason: Option<&'a str>,
    /// Whether a started round is incomplete and the archive cannot supply its entries.
    pub(super) is_started_round_lost: bool,
    /// Whether the cluster directory records that the primary kept writing long after the fence.
    pub(super) is_missed_fence_recorded: bool,
    /// Whether the promotion is a planned switchover, in which a silent primary is not presumed down.
    pub(super) is_switchover: bool,
    /// The primary's `every_seconds`.
    pub(super) archive_interval: Option<Duration>,
    /// The time since the fence was written; zero if it was not.
    pub(super) time_since_fence: Duration,
    /// The time since `newest_archived_log_time` advanced.
    pub(super) time_since_primary_activity: Duration,
    /// The time since `replicated_log_time` advanced.
    pub(super) time_since_standby_progress: Duration,
}

/// The next step of a promotion.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum PromotionDecision {
    TakeOver,
    Wait,
    /// Taking over would lose data, for this reason.
    BlockedByDataLoss(String),
}

impl PrimaryStateEvidence<'_> {
    pub(super) fn decide_promotion(&self, accepts_data_loss: bool) -> PromotionDecision {
        let mut decision = self.decide_lossless_promotion();
        if decision == PromotionDecision::TakeOver && self.is_started_round_lost {
            let reason = "entries that the standby has started to apply are missing from the archive";
            decision = PromotionDecision::BlockedByDataLoss(reason.to_owned());
        }
        match decision {
            // Files that are in transit get time to arrive, and the primary gets time to confirm.
            PromotionDecision::BlockedByDataLoss(_)
                if accepts_data_loss && self.time_since_fence > self.primary_down_timeout() =>
            {
                PromotionDecision::TakeOver
            }
            PromotionDecision::BlockedByDataLoss(_) if accepts_data_loss => PromotionDecision::Wait,
            decision @ (PromotionDecision::TakeOver
            | PromotionDecision::Wait
            | PromotionDecision::BlockedByDataLoss(_)) => decision,
        }
    }

    /// Returns whether the standby should stop waiting for more entries to arrive in the archive.
    pub(super) fn should_stop_waiting_for_entries(&self, accepts_data_loss: bool) -> bool {
        let is_primary_down =
            !self.is_switchover && self.time_since_primary_activity > self.primary_down_timeout();
        self.time_since_fence > self.primary_down_timeout() && (accepts_data_loss || is_primary_down)
    }

    /// Returns whether the primary kept writing long after the fence and has not confirmed it.
    pub(super) fn has_primary_missed_fence(&self) -> bool {
        let active_after_fence = self.time_since_fence.saturating_sub(self.time_since_primary_activity);
        self.primary_stopped_log_time.is_none()
            && (self.is_missed_fence_recorded
                || active_after_fence > self.primary_down_timeout().saturating_add(CONFIRMATION_TIMEOUT))
    }

    /// After this long without a write to its archive, the primary is presumed down.
    fn primary_down_timeout(&self) -> Duration {
        self.archive_interval.unwrap_or(ARCHIVE_INTERVAL_DEFAULT).saturating_add(PRIMARY_DOWN_TIMEOUT_MARGIN)
    }

    fn decide_lossless_promotion(&self) -> PromotionDecision {
        if self.primary_stopped_log_time.is_some_and(|stopped_at| self.replicated_log_time >= stopped_at) {
            return PromotionDecision::TakeOver;
        }
        if let Some(blocker) = self.replication_blocked_reason {
            return PromotionDecision::BlockedByDataLoss(blocker.to_owned());
        }
        let (silence, timeout) =
            (self.primary_down_timeout(), self.primary_down_timeout().saturating_add(CONFIRMATION_TIMEOUT));
        let lag_behind = |time: u64| Duration::from_nanos(time.saturating_sub(self.replicated_log_time));
        if let Some(stopped_at) = self.primary_stopped_log_time {
            if self.time_since_fence.min(self.time_since_standby_progress) <= timeout {
                return PromotionDecision::Wait;
            }
            let seconds = lag_behind(stopped_at).as_secs() + 1;
            return PromotionDecision::BlockedByDataLoss(format!(
                "the last {seconds} s of the primary's log have not arrived in the archive"
            ));
        }
        // The primary kept writing long after the fence. This blocks the promotion even if the writes stop later;
        // otherwise a link failure would complete the promotion unattended.
        if self.has_primary_missed_fence() {
            let reason = "the primary is still running and has not confirmed the fence, so both sites would accept payments";
            return PromotionDecision::BlockedByDataLoss(reason.to_owned());
        }
        if self.time_since_fence.min(self.time_since_primary_activity).min(self.time_since_standby_progress)
            <= silence
        {
            return PromotionDecision::Wait;
        }
        if self.is_switchover {
            let reason = "the primary has not confirmed the fence, which a planned switchover requires";
            return PromotionDecision::BlockedByDataLoss(reason.to_owned());
        }
        let lag = lag_behind(self.newest_archived_log_time);
        if lag > timeout {
            let seconds = lag.as_secs();
            return PromotionDecision::BlockedByDataLoss(format!(
                "one group's archived log ends {seconds} s before the others"
            ));
        }
        PromotionDecision::TakeOver
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND_NS: u64 = 1_000_000_000;

    /// A primary that has been silent for so many seconds since the fence was written.
    fn silent_primary_evidence(seconds: u64) -> PrimaryStateEvidence<'static> {
        let elapsed = Duration::from_secs(seconds);
        PrimaryStateEvidence {
            replicated_log_time: 100 * SECOND_NS,
            newest_archived_log_time: 101 * SECOND_NS,
            archive_interval: Some(Duration::from_secs(1)),
            time_since_fence: elapsed,
            time_since_primary_activity: elapsed,
            time_since_standby_progress: elapsed,
            ..PrimaryStateEvidence::default()
        }
    }

    #[test]
    fn promotion_is_immediate_once_the_primary_stop_is_applied() {
        assert_eq!(
            PrimaryStateEvidence {
                primary_stopped_log_time: Some(100 * SECOND_NS),
                ..silent_primary_evidence(0)
            }
            .decide_promotion(false),
            PromotionDecision::TakeOver
        );
    }

    #[test]
    fn primary_down_timeout_depends_on_its_archive_interval() {
        assert_eq!(silent_primary_evidence(5).decide_promotion(false), PromotionDecision::Wait);
        assert_eq!(silent_primary_evidence(7).decide_promotion(false), PromotionDecision::TakeOver);
        assert_eq!(
            PrimaryStateEvidence { archive_interval: None, ..silent_primary_evidence(14) }
                .decide_promotion(false),
            PromotionDecision::Wait
        );
    }

    #[test]
    fn promotion_with_known_data_loss_needs_explicit_acceptance() {
        let long = silent_primary_evidence(3_600);
        for evidence in [
            PrimaryStateEvidence { replication_blocked_reason: Some("a gap"), ..long },
            PrimaryStateEvidence { primary_stopped_log_time: Some(102 * SECOND_NS), ..long },
            PrimaryStateEvidence { time_since_primary_activity: Duration::ZERO, ..long },
            PrimaryStateEvidence { time_since_primary_activity: Duration::from_mins(10), ..long },
            PrimaryStateEvidence { newest_archived_log_time: 200 * SECOND_NS, ..long },
            PrimaryStateEvidence { is_started_round_lost: true, ..long },
            PrimaryStateEvidence { is_missed_fence_recorded: true, ..long },
            PrimaryStateEvidence { is_switchover: true, ..long },
        ] {
            assert!(matches!(evidence.decide_promotion(false), PromotionDecision::BlockedByDataLoss(_)));
            assert_eq!(evidence.decide_promotion(true), PromotionDecision::TakeOver);
        }
    }
}
