//! How claims and outcomes survive a split, the loss of a shard, a change of day and the upgrade.
//!
//! **A split** copies a shard at an instant when the moving slot has no claim. Outcomes, floors, records and
//! markers are copied, and from then on only the new shard answers for the slot.
//!
//! **A lost shard** returns from a backup as a new *incarnation*. What the old one sent may still be in flight: a
//! view, an outcome or a registration, of which the backup knows nothing. So every other shard first logs a
//! *fence*, after which it accepts none of the three. Their histories are then complete, and recovery repeats the
//! lost side of everything in them, on the same business day. No shard splits meanwhile, because its child would
//! miss the fence. The backup must follow the shard's last split, whose copy has one side of its local transfers.
//!
//! **The upgrade** finishes the old protocol's payments on all shards before it activates any, because their
//! reservations are not claims and do not pin their ids. Each step is derived from the logs, so it can be resumed.

use super::{ClaimName, Context, Decision, Entry, Incarnation, Outcome, Phase, Shard};
use crate::scenario::{Account, Request, Scenario, ShardId};
use crate::shortcut::Shortcut;

impl Shard {
    /// Returns the shard that takes over `slot`, or `None` while the slot has claims or the shard is upgrading.
    pub(crate) fn split(&self, slot: Account, child: ShardId, scenario: &Scenario) -> Option<Self> {
        let has_claims = self.claims.values().any(|claim| claim.account == slot);
        if self.phase == Phase::Upgrading || (has_claims && !scenario.takes(Shortcut::SplitWithOpenClaims)) {
            return None;
        }
        let empty = Self::new(child, scenario);
        let mut copy = Self { claims: empty.claims, next_claim: empty.next_claim, ..self.clone() };
        if scenario.takes(Shortcut::SplitDropsOutcomes) {
            copy.outcomes = empty.outcomes;
        }
        if scenario.takes(Shortcut::SplitDropsFloors) {
            copy.floors = empty.floors;
        }
        Some(copy)
    }

    /// Stops accepting anything that the current incarnation of `lost` has sent.
    pub(crate) fn fence(&mut self, lost: ShardId, scenario: &Scenario) {
        self.incarnations[lost].number += 1;
        let mut floor = ClaimName { holder: self.incarnations[lost], timestamp: 0 };
        if scenario.takes(Shortcut::FenceByTimestamp) {
            let seen = self.outcomes.keys().rfind(|name| name.holder.shard == lost);
            floor =
                seen.map_or(self.floors[lost], |name| ClaimName { timestamp: name.timestamp + 1, ..*name });
        }
        if !scenario.takes(Shortcut::NoClaimFence) {
            self.raise_floor(floor, scenario);
        }
    }

    /// Completes this backup from the other shards, all of which have logged the fence.
    pub(crate) fn recover(&mut self, survivors: &[&Self], context: Context<'_>) {
        let id = self.id();
        self.incarnations[id] = Incarnation { shard: id, number: self.incarnations[id].number + 1 };
        self.next_claim = ClaimName { holder: self.incarnations[id], timestamp: 0 };
        for survivor in survivors {
            self.repeat_transactions(survivor, context);
            self.rebuild_markers(survivor, context);
        }
    }

    fn repeat_transactions(&mut self, survivor: &Self, context: Context<'_>) {
        for &Entry { request, decision, day, .. } in &survivor.history {
            // An aborted claim needs its outcome too, because its `Decide` may still arrive.
            let is_skipped =
                decision.outcome == Outcome::Aborted && context.scenario.takes(Shortcut::RebuildCommitsOnly);
            let is_local = decision.claims == [None; 2];
            if is_skipped || is_local || self.history.iter().any(|own| own.decision == decision) {
                continue;
            }
            let Some(account) = request.accounts().find(|account| context.directory[*account] == self.id())
            else {
                continue;
            };
            let day = if context.scenario.takes(Shortcut::RepeatOnBackupDay) { self.day } else { day };
            self.append(Entry { request, account, decision, day });
            for claim in decision.claims.into_iter().flatten() {
                self.claims.remove(&claim);
                if account == request.decider() {
                    self.outcomes.insert(claim, decision);
                }
            }
        }
    }

    /// Reserves each id for the payer that has consumed it, or whose open claim still may.
    fn rebuild_markers(&mut self, survivor: &Self, context: Context<'_>) {
        let is_record =
            |entry: &&Entry| entry.account == entry.request.payer && entry.decision.outcome.consumes_id();
        let mut requests: Vec<Request> =
            survivor.history.iter().filter(is_record).map(|entry| entry.request).collect();
        if !context.scenario.takes(Shortcut::RebuildMarkersFromRecordsOnly) {
            let claims = survivor
                .claims
                .values()
                .filter(|claim| claim.payer_verdict.is_some_and(Outcome::consumes_id));
            requests.extend(claims.map(|claim| claim.request));
        }
        for Request { id, payer, .. } in requests {
            if context.directory[id.home] == self.id() {
                self.markers.entry(id).or_insert(payer);
            }
        }
    }

    /// Takes the next step towards the next day: stop granting claims, then change the day once none is open.
    pub(crate) fn close_day(&mut self, scenario: &Scenario) {
        if self.phase == Phase::Serving {
            self.phase = Phase::Closing;
        } else if self.phase == Phase::Closing
            && (self.claims.is_empty() || scenario.takes(Shortcut::CutWithOpenClaims))
        {
            self.phase = Phase::Serving;
            self.day += 1;
        }
    }

    pub(crate) fn has_posted_old_payment(&self, payment: Request) -> bool {
        self.history.iter().any(|entry| entry.request == payment && entry.decision.claims == [None; 2])
    }

    /// Posts one side of a payment of the old protocol, which credits the payee first.
    pub(crate) fn post_old_payment(&mut self, payment: Request, account: Account) {
        let outcome = Outcome::Committed(payment.amount(self.balances[account]));
        self.post(payment, account, Decision { outcome, claims: [None; 2] });
        self.old_reservation = None;
    }
}
