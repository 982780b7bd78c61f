//! What people are allowed to move on one day over all shards, where their grants name a sum for it.
//!
//! One shard keeps it for all. Before a command is done that counts, its gateway has its amounts allowed there, and says by which sums it has
//! judged the command: where others have been allowed something meanwhile, nothing is allowed, and it judges anew. So two calls on two nodes never
//! find the same room. What the books refuse is returned.
//!
//! **Invariants.** The same command is allowed once, however often it is sent, until some of it is returned. Only the latest day is kept. An
//! amount that nobody returns, as a node was lost, stays allowed: it takes room, and never gives any.
//!
//! Here sums only rise, so that any change shows. [`SumKind::Reserved`] is all that a person has reserved on the day, and [`SumKind::Posted`] what
//! was posted of as much: the difference is what the person can still post without moving more.

use crate::day_sums::{DaySum, SumKind};
use crate::principal::Principal;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Commands of a person that are remembered, the latest last.
const RECENT_COMMANDS_MAX: usize = 64;

/// What a person has moved by these sums; of reservations, what is still to be posted.
pub fn moved(sums: &[DaySum], ledger: u32, kind: SumKind) -> u128 {
    let total_of = |kind| sums.iter().find(|sum| sum.of() == (ledger, kind)).map_or(0, DaySum::amount);
    if kind == SumKind::Reserved { total_of(kind).saturating_sub(total_of(SumKind::Posted)) } else { total_of(kind) }
}

/// What a command adds to these sums, event by event. Each event moves amounts in some ledgers.
pub fn added(sums: &[DaySum], events: &[Vec<(u32, SumKind, u128)>]) -> Vec<Vec<DaySum>> {
    let mut sums = sums.to_vec();
    let mut add = |(ledger, kind, amount): (u32, SumKind, u128)| {
        let added = match kind {
            SumKind::Paid | SumKind::Lent => vec![(kind, amount)],
            SumKind::Reserved => vec![(SumKind::Paid, amount), (kind, amount)],
            SumKind::Posted => {
                let own_reservation = moved(&sums, ledger, SumKind::Reserved).min(amount);
                vec![(SumKind::Paid, amount - own_reservation), (kind, own_reservation)]
            }
        };
        let added = added.into_iter().filter(|(_, amount)| *amount > 0);
        let added: Vec<DaySum> = added.map(|(kind, amount)| DaySum::new(ledger, kind, amount)).collect();
        for sum in &added {
            sum.add_to(&mut sums);
        }
        added
    };
    events.iter().map(|event| event.iter().flat_map(|moved| add(*moved)).collect()).collect()
}

/// What is asked of it, as an entry of the shard's log has it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum SumCommand {
    /// Allows amounts.
    Allow {
        /// Who moves them.
        person: Principal,
        /// Of the command, by its content.
        command: String,
        /// The person's sums by which it was judged.
        known: Vec<DaySum>,
        /// What it moves.
        amounts: Vec<DaySum>,
    },
    /// Takes back what was allowed and not moved.
    Return {
        /// Who was to move them.
        person: Principal,
        /// Of the command.
        command: String,
        /// What was not moved of it.
        amounts: Vec<DaySum>,
    },
}

/// What became of an order.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SumOutcome {
    /// The amounts are allowed, or returned.
    Done,
    /// They were allowed before, for the same command.
    Before,
    /// The sums are others than those by which it was judged.
    Changed,
}

/// The answer: what became of it, and the person's sums by now.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SumReply {
    /// See [`SumOutcome`].
    pub outcome: SumOutcome,
    /// In the order of ledgers.
    pub sums: Vec<DaySum>,
}

/// What a command was allowed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct AllowedCommand {
    command: String,
    /// Whether some of it was returned: asked for again, it is another one.
    is_returned: bool,
}

/// One person's day.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct AllowedDay {
    sums: Vec<DaySum>,
    commands: Vec<AllowedCommand>,
}

/// See the module.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct AllowedSums {
    day: i32,
    of: BTreeMap<Principal, AllowedDay>,
}

impl AllowedSums {
    /// Whether nobody was allowed anything.
    pub fn is_empty(&self) -> bool {
        self.of.is_empty()
    }

    /// A person's sums on a day; `None` where nothing was asked for yet.
    pub fn of(&self, person: &Principal, day: i32) -> Option<&[DaySum]> {
        self.of.get(person).filter(|_| self.day == day).map(|person_day| person_day.sums.as_slice())
    }

    /// Carries an order out. A person's first one of the day begins with what this shard alone has counted: before there was another shard, that
    /// was all.
    pub fn apply(
        &mut self,
        day: i32,
        order: SumCommand,
        local_totals: impl FnOnce(&Principal) -> Vec<DaySum>,
    ) -> SumReply {
        if self.day != day {
            (self.day, self.of) = (day, BTreeMap::new());
        }
        let (SumCommand::Allow { person, .. } | SumCommand::Return { person, .. }) = &order;
        let person_day = self
            .of
            .entry(person.clone())
            .or_insert_with(|| AllowedDay { sums: local_totals(person), commands: Vec::new() });
        let outcome = match order {
            SumCommand::Allow { command, known, amounts, .. } => person_day.allow(command, &known, &amounts),
            SumCommand::Return { command, amounts, .. } => person_day.return_amounts(&command, &amounts),
        };
        SumReply { outcome, sums: person_day.sums.clone() }
    }
}

impl AllowedDay {
    fn allow(&mut self, command: String, known: &[DaySum], amounts: &[DaySum]) -> SumOutcome {
        if self.commands.iter().any(|allowed| allowed.command == command && !allowed.is_returned) {
            return SumOutcome::Before;
        }
        if self.sums != known {
            return SumOutcome::Changed;
        }
        for amount in amounts {
            DaySum::change(&mut self.sums, amount, u128::saturating_add);
        }
        self.commands.retain(|allowed| allowed.command != command);
        if self.commands.len() >= RECENT_COMMANDS_MAX {
            self.commands.remove(0);
        }
        self.commands.push(AllowedCommand { command, is_returned: false });
        SumOutcome::Done
    }

    fn return_amounts(&mut self, command: &str, amounts: &[DaySum]) -> SumOutcome {
        let is_open = |allowed: &&mut AllowedCommand| allowed.command == command && !allowed.is_returned;
        let Some(allowed) = self.commands.iter_mut().find(is_open) else { return SumOutcome::Before };
        allowed.is_returned = true;
        for amount in amounts {
            DaySum::change(&mut self.sums, amount, u128::saturating_sub);
        }
        SumOutcome::Done
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sum(amount: u128) -> Vec<DaySum> {
        if amount == 0 { Vec::new() } else { vec![DaySum::new(156, SumKind::Paid, amount)] }
    }

    fn allow(sums: &mut AllowedSums, command: &str, known: u128, amount: u128) -> (SumOutcome, Vec<DaySum>) {
        let (person, command) = ("li".parse().unwrap(), command.to_owned());
        let order = SumCommand::Allow { person, command, known: sum(known), amounts: sum(amount) };
        let reply = sums.apply(1, order, |_| Vec::new());
        (reply.outcome, reply.sums)
    }

    fn give_back(sums: &mut AllowedSums, command: &str, amount: u128) -> (SumOutcome, Vec<DaySum>) {
        let (person, command) = ("li".parse().unwrap(), command.to_owned());
        let reply = sums.apply(1, SumCommand::Return { person, command, amounts: sum(amount) }, |_| Vec::new());
        (reply.outcome, reply.sums)
    }

    #[test]
    fn concurrent_calls_cannot_use_the_same_headroom() {
        let mut sums = AllowedSums::default();
        assert_eq!(allow(&mut sums, "a", 0, 60), (SumOutcome::Done, sum(60)));
        assert_eq!(allow(&mut sums, "b", 0, 60), (SumOutcome::Changed, sum(60)), "judged by what is past");
        assert_eq!(allow(&mut sums, "a", 0, 60), (SumOutcome::Before, sum(60)), "sent again it counts once");
        assert_eq!(allow(&mut sums, "b", 60, 40), (SumOutcome::Done, sum(100)));
        let serialized = serde_json::to_string(&sums).unwrap();
        assert_eq!(serde_json::from_str::<AllowedSums>(&serialized).unwrap(), sums);
    }

    #[test]
    fn rejected_amount_is_returned_only_once() {
        let mut sums = AllowedSums::default();
        allow(&mut sums, "a", 0, 60);
        assert_eq!(give_back(&mut sums, "a", 60), (SumOutcome::Done, Vec::new()));
        assert_eq!(give_back(&mut sums, "a", 60), (SumOutcome::Before, Vec::new()));
        assert_eq!(allow(&mut sums, "a", 0, 60), (SumOutcome::Done, sum(60)), "asked again it counts again");
        assert_eq!(give_back(&mut sums, "b", 60), (SumOutcome::Before, sum(60)), "nobody allowed that");
    }

    #[test]
    fn own_reservation_and_post_count_as_one_payment() {
        let sum = |kind, amount| DaySum::new(156, kind, amount);
        let (paid, reserved, posted) = (SumKind::Paid, SumKind::Reserved, SumKind::Posted);
        let command = [(reserved, 30), (posted, 20), (posted, 25), (paid, 7), (posted, 0)];
        let command = command.map(|(kind, amount)| vec![(156, kind, amount)]);
        let events = added(&[], &command);
        assert_eq!(
            events,
            [
                vec![sum(paid, 30), sum(reserved, 30)],
                vec![sum(posted, 20)],
                // 10 of it are the person's own.
                vec![sum(paid, 15), sum(posted, 10)],
                vec![sum(paid, 7)],
                vec![],
            ]
        );
        let mut day = Vec::new();
        events.iter().flatten().for_each(|event| event.add_to(&mut day));
        assert_eq!([paid, reserved].map(|kind| moved(&day, 156, kind)), [52, 0]);
        assert_eq!(moved(&day, 840, paid), 0);
    }

    #[test]
    fn day_starts_from_zero_or_local_totals() {
        let mut sums = AllowedSums::default();
        let order = |known| SumCommand::Allow {
            person: "li".parse().unwrap(),
            command: "a".to_owned(),
            known: sum(known),
            amounts: sum(5),
        };
        assert_eq!(sums.apply(1, order(0), |_| sum(30)).outcome, SumOutcome::Changed);
        assert_eq!(sums.apply(1, order(30), |_| sum(99)).sums, sum(35));
        assert_eq!(sums.apply(2, order(0), |_| Vec::new()).sums, sum(5));
        assert_eq!(sums.of(&"li".parse().unwrap(), 1), None);
    }
}
