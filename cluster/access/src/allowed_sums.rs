//! Enforces daily limits across all shards, for people whose grants specify one.
//!
//! One shard tracks the totals for all. Before executing a command that counts towards a limit, the gateway
//! reserves its amounts on that shard and sends the totals against which it authorised the command. If the
//! totals have changed in the meantime, nothing is reserved and the gateway authorises again. Two calls on
//! different nodes therefore never use the same headroom. Amounts that the ledger rejects are returned.
//!
//! **Invariants.** A command is counted once, however often it is sent, until part of it is returned. Only
//! the latest day is stored. An amount that is never returned because a node was lost stays counted: it can
//! reduce the headroom but never increase it.
//!
//! Several attempts of one command share a reservation, and an attempt cannot know what a later one executes. Each
//! attempt therefore gives the reservation a new *generation*, and only a return that names the current generation is
//! applied. Before behaviour version 6 there are no generations, and the first return is applied.
//!
//! These totals only increase, so that any change is detectable. [`DailyTotalKind::Reserved`] is everything that a
//! person reserved on the day, and [`DailyTotalKind::PostedReservations`] is the part of that which was posted. The difference
//! is what the person can still post without it counting again.

use crate::day_sums::{DailyTotal, DailyTotalKind};
use crate::principal::Principal;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Number of recent commands remembered per person, oldest first.
const RECENT_COMMANDS_PER_PERSON_MAX: usize = 64;

/// Returns the amount that a person has moved according to their daily totals `sums`. For reservations, returns the
/// amount not posted yet.
pub fn daily_limit_used(sums: &[DailyTotal], ledger: u32, kind: DailyTotalKind) -> u128 {
    let total_of =
        |kind| sums.iter().find(|sum| sum.ledger_and_kind() == (ledger, kind)).map_or(0, DailyTotal::amount);
    if kind == DailyTotalKind::Reserved {
        total_of(kind).saturating_sub(total_of(DailyTotalKind::PostedReservations))
    } else {
        total_of(kind)
    }
}

/// Returns the amounts that each event of a command adds to the daily totals `sums`. An event can move amounts in
/// several ledgers.
pub fn daily_increments_by_event(
    sums: &[DailyTotal],
    events: &[Vec<(u32, DailyTotalKind, u128)>],
) -> Vec<Vec<DailyTotal>> {
    let mut sums = sums.to_vec();
    let mut add = |(ledger, kind, amount): (u32, DailyTotalKind, u128)| {
        let added = match kind {
            DailyTotalKind::Paid | DailyTotalKind::Lent => vec![(kind, amount)],
            DailyTotalKind::Reserved => vec![(DailyTotalKind::Paid, amount), (kind, amount)],
            DailyTotalKind::PostedReservations => {
                let own_reservation = daily_limit_used(&sums, ledger, DailyTotalKind::Reserved).min(amount);
                vec![(DailyTotalKind::Paid, amount - own_reservation), (kind, own_reservation)]
            }
        };
        let added = added.into_iter().filter(|(_, amount)| *amount > 0);
        let added: Vec<DailyTotal> =
            added.map(|(kind, amount)| DailyTotal::new(ledger, kind, amount)).collect();
        for sum in &added {
            sum.add_to(&mut sums);
        }
        added
    };
    events.iter().map(|event| event.iter().flat_map(|moved| add(*moved)).collect()).collect()
}

/// Returns the amounts that the events of a command together add to the daily totals `sums`.
pub fn daily_increments(sums: &[DailyTotal], events: &[Vec<(u32, DailyTotalKind, u128)>]) -> Vec<DailyTotal> {
    let mut increments = Vec::new();
    for increment in daily_increments_by_event(sums, events).iter().flatten() {
        increment.add_to(&mut increments);
    }
    increments
}

/// Returns the part of the amounts reserved for `events` that the `applied` ones among them do not need. This is not
/// the sum of the other events' increments: without a rejected reservation, a later post counts as a payment.
pub fn unused_increments(
    sums: &[DailyTotal],
    events: &[Vec<(u32, DailyTotalKind, u128)>],
    applied: &[Vec<(u32, DailyTotalKind, u128)>],
) -> Vec<DailyTotal> {
    let mut unused = daily_increments(sums, events);
    for used in daily_increments(sums, applied) {
        DailyTotal::adjust_total(&mut unused, &used, u128::saturating_sub);
    }
    unused
}

/// A command on the daily totals, as stored in the shard's log.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum DailyLimitCommand {
    /// Reserves amounts against the daily limit.
    #[serde(rename = "allow")]
    ReserveAmounts {
        /// The person who moves the amounts.
        person: Principal,
        /// The command's identity, derived from its content.
        command: String,
        /// The person's totals against which the command was authorised.
        #[serde(rename = "known")]
        expected_totals: Vec<DailyTotal>,
        /// The amounts that the command moves.
        amounts: Vec<DailyTotal>,
    },
    /// Returns amounts that were reserved but not moved.
    #[serde(rename = "return")]
    ReturnUnusedAmounts {
        /// The person for whom the amounts were reserved.
        person: Principal,
        /// The command's identity.
        command: String,
        /// The amounts that were not moved.
        amounts: Vec<DailyTotal>,
        /// The [`DailyLimitResponse::generation`] that this attempt received.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        generation: Option<u64>,
    },
}

/// The outcome of a command on the daily totals.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DailyLimitOutcome {
    /// The amounts were reserved or returned.
    #[serde(rename = "done")]
    Applied,
    /// The same command was already applied, or a later attempt has taken over the reservation.
    #[serde(rename = "before")]
    AlreadyApplied,
    /// The totals differ from those against which the command was authorised.
    #[serde(rename = "changed")]
    TotalsChanged,
}

/// The response to a [`DailyLimitCommand`]: its outcome and the person's current daily totals.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct DailyLimitResponse {
    /// Whether the daily limit command was applied; see [`DailyLimitOutcome`].
    pub outcome: DailyLimitOutcome,
    /// The person's daily totals, sorted by ledger.
    #[serde(rename = "sums")]
    pub daily_totals: Vec<DailyTotal>,
    /// The generation of the reservation that the command made or took over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generation: Option<u64>,
    /// The generation that the reservation had before the command took it over.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced_generation: Option<u64>,
}

impl DailyLimitResponse {
    /// Returns whether another attempt may share the reservation that was taken over. `own_generation` is the one that
    /// this attempt received earlier.
    pub fn may_be_shared(&self, own_generation: Option<u64>) -> bool {
        self.replaced_generation != own_generation
    }
}

/// A command whose amounts were reserved against a person's daily limit.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct DailyLimitReservation {
    #[serde(rename = "command")]
    command_id: String,
    /// Whether part of the reserved amounts was returned. If so, a retry counts as a new command.
    #[serde(rename = "is_returned")]
    has_returned_amounts: bool,
    /// Identifies the latest attempt of the command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    generation: Option<u64>,
}

/// One person's totals and recent commands for the day.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct DailyLimitUsage {
    #[serde(rename = "sums")]
    daily_totals: Vec<DailyTotal>,
    #[serde(rename = "commands")]
    recent_reservations: Vec<DailyLimitReservation>,
}

/// The daily totals of all people. See the module documentation.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct DailyLimitUsageByPerson {
    day: i32,
    #[serde(rename = "of")]
    usage_by_person: BTreeMap<Principal, DailyLimitUsage>,
    /// Generations are consecutive across all people and days, so none is used twice.
    #[serde(skip_serializing_if = "Option::is_none")]
    last_generation: Option<u64>,
}

impl DailyLimitUsageByPerson {
    /// Returns whether nothing has been reserved for anyone.
    pub fn is_empty(&self) -> bool {
        self.usage_by_person.is_empty()
    }

    /// Returns a person's totals on a day, or `None` if nothing has been requested yet.
    pub fn totals_for(&self, person: &Principal, day: i32) -> Option<&[DailyTotal]> {
        self.usage_by_person
            .get(person)
            .filter(|_| self.day == day)
            .map(|person_day| person_day.daily_totals.as_slice())
    }

    /// Applies a command. A person's first command of the day starts from the totals that this shard counted
    /// locally, which were complete before there was a second shard.
    pub fn apply(
        &mut self,
        day: i32,
        order: DailyLimitCommand,
        assigns_generations: bool,
        local_totals: impl FnOnce(&Principal) -> Vec<DailyTotal>,
    ) -> DailyLimitResponse {
        if self.day != day {
            (self.day, self.usage_by_person) = (day, BTreeMap::new());
        }
        let (DailyLimitCommand::ReserveAmounts { person, .. }
        | DailyLimitCommand::ReturnUnusedAmounts { person, .. }) = &order;
        let person_day = self.usage_by_person.entry(person.clone()).or_insert_with(|| DailyLimitUsage {
            daily_totals: local_totals(person),
            recent_reservations: Vec::new(),
        });
        let (outcome, generation, replaced_generation) = match order {
            DailyLimitCommand::ReserveAmounts { command, expected_totals, amounts, .. } => {
                let next = assigns_generations.then_some(self.last_generation.unwrap_or(0) + 1);
                let replaced = person_day.open_reservation(&command).and_then(|open| open.generation);
                let outcome = person_day.reserve_amounts(command, next, &expected_totals, &amounts);
                (outcome, next.filter(|_| outcome != DailyLimitOutcome::TotalsChanged), replaced)
            }
            DailyLimitCommand::ReturnUnusedAmounts { command, amounts, generation, .. } => {
                (person_day.release_reserved_amounts(&command, generation, &amounts), None, None)
            }
        };
        self.last_generation = generation.or(self.last_generation);
        DailyLimitResponse {
            outcome,
            daily_totals: person_day.daily_totals.clone(),
            generation,
            replaced_generation,
        }
    }
}

impl DailyLimitUsage {
    fn open_reservation(&mut self, command_id: &str) -> Option<&mut DailyLimitReservation> {
        self.recent_reservations
            .iter_mut()
            .find(|allowed| allowed.command_id == command_id && !allowed.has_returned_amounts)
    }

    fn reserve_amounts(
        &mut self,
        command_id: String,
        generation: Option<u64>,
        known: &[DailyTotal],
        amounts: &[DailyTotal],
    ) -> DailyLimitOutcome {
        if let Some(open) = self.open_reservation(&command_id) {
            open.generation = generation;
            return DailyLimitOutcome::AlreadyApplied;
        }
        if self.daily_totals != known {
            return DailyLimitOutcome::TotalsChanged;
        }
        for amount in amounts {
            DailyTotal::adjust_total(&mut self.daily_totals, amount, u128::saturating_add);
        }
        self.recent_reservations.retain(|allowed| allowed.command_id != command_id);
        if self.recent_reservations.len() >= RECENT_COMMANDS_PER_PERSON_MAX {
            self.recent_reservations.remove(0);
        }
        self.recent_reservations.push(DailyLimitReservation {
            command_id,
            has_returned_amounts: false,
            generation,
        });
        DailyLimitOutcome::Applied
    }

    fn release_reserved_amounts(
        &mut self,
        command: &str,
        generation: Option<u64>,
        amounts: &[DailyTotal],
    ) -> DailyLimitOutcome {
        let Some(allowed) = self.open_reservation(command).filter(|open| open.generation == generation)
        else {
            return DailyLimitOutcome::AlreadyApplied;
        };
        allowed.has_returned_amounts = true;
        for amount in amounts {
            DailyTotal::adjust_total(&mut self.daily_totals, amount, u128::saturating_sub);
        }
        DailyLimitOutcome::Applied
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_paid_totals(amount: u128) -> Vec<DailyTotal> {
        if amount == 0 { Vec::new() } else { vec![DailyTotal::new(156, DailyTotalKind::Paid, amount)] }
    }

    fn apply_allow_command(
        sums: &mut DailyLimitUsageByPerson,
        command: &str,
        known: u128,
        amount: u128,
    ) -> (DailyLimitOutcome, Vec<DailyTotal>) {
        let (person, command) = ("li".parse().unwrap(), command.to_owned());
        let order = DailyLimitCommand::ReserveAmounts {
            person,
            command,
            expected_totals: sample_paid_totals(known),
            amounts: sample_paid_totals(amount),
        };
        let reply = sums.apply(1, order, false, |_| Vec::new());
        (reply.outcome, reply.daily_totals)
    }

    fn apply_return_command(
        sums: &mut DailyLimitUsageByPerson,
        command: &str,
        amount: u128,
    ) -> (DailyLimitOutcome, Vec<DailyTotal>) {
        let (person, command) = ("li".parse().unwrap(), command.to_owned());
        let reply = sums.apply(
            1,
            DailyLimitCommand::ReturnUnusedAmounts {
                person,
                command,
                amounts: sample_paid_totals(amount),
                generation: None,
            },
            false,
            |_| Vec::new(),
        );
        (reply.outcome, reply.daily_totals)
    }

    #[test]
    fn concurrent_calls_cannot_together_exceed_the_daily_limit() {
        let mut sums = DailyLimitUsageByPerson::default();
        assert_eq!(
            apply_allow_command(&mut sums, "a", 0, 60),
            (DailyLimitOutcome::Applied, sample_paid_totals(60))
        );
        assert_eq!(
            apply_allow_command(&mut sums, "b", 0, 60),
            (DailyLimitOutcome::TotalsChanged, sample_paid_totals(60)),
            "authorised against stale totals"
        );
        assert_eq!(
            apply_allow_command(&mut sums, "a", 0, 60),
            (DailyLimitOutcome::AlreadyApplied, sample_paid_totals(60)),
            "a retry counts only once"
        );
        assert_eq!(
            apply_allow_command(&mut sums, "b", 60, 40),
            (DailyLimitOutcome::Applied, sample_paid_totals(100))
        );
        let serialized = serde_json::to_string(&sums).unwrap();
        assert_eq!(serde_json::from_str::<DailyLimitUsageByPerson>(&serialized).unwrap(), sums);
    }

    #[test]
    fn rejected_amount_is_released_from_the_daily_limit_only_once() {
        let mut sums = DailyLimitUsageByPerson::default();
        apply_allow_command(&mut sums, "a", 0, 60);
        assert_eq!(apply_return_command(&mut sums, "a", 60), (DailyLimitOutcome::Applied, Vec::new()));
        assert_eq!(apply_return_command(&mut sums, "a", 60), (DailyLimitOutcome::AlreadyApplied, Vec::new()));
        assert_eq!(
            apply_allow_command(&mut sums, "a", 0, 60),
            (DailyLimitOutcome::Applied, sample_paid_totals(60)),
            "a retry after a return counts again"
        );
        assert_eq!(
            apply_return_command(&mut sums, "b", 60),
            (DailyLimitOutcome::AlreadyApplied, sample_paid_totals(60)),
            "that command was never reserved"
        );
    }

    /// Reserves 100 for an attempt of the only command, and returns the attempt's release.
    fn begin_attempt(
        sums: &mut DailyLimitUsageByPerson,
        day: i32,
        assigns_generations: bool,
    ) -> DailyLimitCommand {
        let (person, command): (Principal, _) = ("li".parse().unwrap(), "a".to_owned());
        let reserve = DailyLimitCommand::ReserveAmounts {
            person: person.clone(),
            command: command.clone(),
            expected_totals: Vec::new(),
            amounts: sample_paid_totals(100),
        };
        let DailyLimitResponse { daily_totals, generation, .. } =
            sums.apply(day, reserve, assigns_generations, |_| Vec::new());
        assert_eq!(daily_totals, sample_paid_totals(100));
        DailyLimitCommand::ReturnUnusedAmounts { person, command, amounts: daily_totals, generation }
    }

    fn totals_after(
        sums: &mut DailyLimitUsageByPerson,
        day: i32,
        release: DailyLimitCommand,
    ) -> Vec<DailyTotal> {
        sums.apply(day, release, true, |_| Vec::new()).daily_totals
    }

    #[test]
    fn only_the_latest_attempt_releases_a_reservation() {
        // The first attempt may precede the upgrade, and the retry may follow a day-end.
        for (first_has_generation, retry_day) in [(true, 1), (false, 1), (true, 2)] {
            let mut sums = DailyLimitUsageByPerson::default();
            let first = begin_attempt(&mut sums, 1, first_has_generation);
            let retry = begin_attempt(&mut sums, retry_day, true);
            let mut sums: DailyLimitUsageByPerson =
                serde_json::from_str(&serde_json::to_string(&sums).unwrap()).unwrap();
            assert_eq!(totals_after(&mut sums, retry_day, first), sample_paid_totals(100));
            assert_eq!(totals_after(&mut sums, retry_day, retry), []);
        }
    }

    fn reserve_for(
        sums: &mut DailyLimitUsageByPerson,
        person: &str,
        assigns_generations: bool,
    ) -> DailyLimitResponse {
        let reserve = DailyLimitCommand::ReserveAmounts {
            person: person.parse().unwrap(),
            command: "a".to_owned(),
            expected_totals: Vec::new(),
            amounts: sample_paid_totals(100),
        };
        sums.apply(1, reserve, assigns_generations, |_| Vec::new())
    }

    #[test]
    fn only_another_attempt_of_the_command_shares_its_reservation() {
        for (intervening_person, is_shared) in [("wang", false), ("li", true)] {
            let mut sums = DailyLimitUsageByPerson::default();
            let first = reserve_for(&mut sums, "li", true);
            reserve_for(&mut sums, intervening_person, true);
            let second = reserve_for(&mut sums, "li", true);
            assert_eq!(second.outcome, DailyLimitOutcome::AlreadyApplied);
            assert_eq!(second.may_be_shared(first.generation), is_shared, "{intervening_person}");
        }
    }

    #[test]
    fn duplicate_release_leaves_the_reservation_of_a_retry() {
        let mut sums = DailyLimitUsageByPerson::default();
        let first = begin_attempt(&mut sums, 1, true);
        assert_eq!(totals_after(&mut sums, 1, first.clone()), []);
        begin_attempt(&mut sums, 1, true);
        assert_eq!(totals_after(&mut sums, 1, first), sample_paid_totals(100));
    }

    #[test]
    fn earlier_behaviour_versions_encode_no_generation() {
        let mut sums = DailyLimitUsageByPerson::default();
        let release = begin_attempt(&mut sums, 1, false);
        let encoded = serde_json::to_string(&(sums, release)).unwrap();
        assert!(!encoded.contains("generation"), "{encoded}");
    }

    #[test]
    fn own_reservation_and_post_count_as_one_payment() {
        let sum = |kind, amount| DailyTotal::new(156, kind, amount);
        let (paid, reserved, posted) =
            (DailyTotalKind::Paid, DailyTotalKind::Reserved, DailyTotalKind::PostedReservations);
        let command = [(reserved, 30), (posted, 20), (posted, 25), (paid, 7), (posted, 0)];
        let command = command.map(|(kind, amount)| vec![(156, kind, amount)]);
        let events = daily_increments_by_event(&[], &command);
        assert_eq!(
            events,
            [
                vec![sum(paid, 30), sum(reserved, 30)],
                vec![sum(posted, 20)],
                // 10 of this amount comes from the person's own reservation.
                vec![sum(paid, 15), sum(posted, 10)],
                vec![sum(paid, 7)],
                vec![],
            ]
        );
        let mut day = Vec::new();
        events.iter().flatten().for_each(|event| event.add_to(&mut day));
        assert_eq!([paid, reserved].map(|kind| daily_limit_used(&day, 156, kind)), [52, 0]);
        assert_eq!(daily_limit_used(&day, 840, paid), 0);
    }

    #[test]
    fn post_stays_counted_when_the_reservation_that_offset_it_is_rejected() {
        let sum = |kind, amount| DailyTotal::new(156, kind, amount);
        let (paid, reserved, posted) =
            (DailyTotalKind::Paid, DailyTotalKind::Reserved, DailyTotalKind::PostedReservations);
        let events = [vec![(156, reserved, 90)], vec![(156, posted, 60)]];
        assert_eq!(unused_increments(&[], &events, &events), []);
        assert_eq!(
            unused_increments(&[], &events, &events[1..]),
            [sum(paid, 30), sum(reserved, 90), sum(posted, 60)]
        );
        // An earlier reservation covers the post.
        let earlier = [sum(paid, 60), sum(reserved, 60)];
        assert_eq!(unused_increments(&earlier, &events, &events[1..]), [sum(paid, 90), sum(reserved, 90)]);
    }

    #[test]
    fn daily_usage_starts_from_zero_or_the_shards_own_totals() {
        let mut sums = DailyLimitUsageByPerson::default();
        let order = |known| DailyLimitCommand::ReserveAmounts {
            person: "li".parse().unwrap(),
            command: "a".to_owned(),
            expected_totals: sample_paid_totals(known),
            amounts: sample_paid_totals(5),
        };
        assert_eq!(
            sums.apply(1, order(0), false, |_| sample_paid_totals(30)).outcome,
            DailyLimitOutcome::TotalsChanged
        );
        assert_eq!(
            sums.apply(1, order(30), false, |_| sample_paid_totals(99)).daily_totals,
            sample_paid_totals(35)
        );
        assert_eq!(sums.apply(2, order(0), false, |_| Vec::new()).daily_totals, sample_paid_totals(5));
        assert_eq!(sums.totals_for(&"li".parse().unwrap(), 1), None);
    }
}
