//! Grants as a shard's log has them: who may do what from a place of the log on.
//!
//! The directory's grants come into each shard's log as [`Update`]s, in the order of their changes, and every replica judges
//! what stands behind one by it. So a role that was taken away cannot be used any more once the shard has heard of it, whichever
//! node a caller asks.
//!
//! **Invariants.** It changes by [`ShardGrants::take`] alone, and an update that comes twice changes nothing. What was put in
//! force stays so. A copy of another shard's books judges nobody by that shard's grants: [`ShardGrants::is_of`].

use crate::allowed_sums::{AllowedSums, SumCommand, SumReply};
use crate::check::{ApprovalRole, PermissionTable, EffectivePermissions, Rejection};
use crate::day_sums::{DaySum, DaySums};
use crate::grant::Scope;
use crate::principal::Principal;
use crate::role::Role;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// A role that somebody has.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HeldRole {
    /// Which.
    pub role: Role,
    /// How far it reaches.
    #[serde(default, skip_serializing_if = "Scope::is_unrestricted")]
    pub scope: Scope,
    /// Who granted it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub granted_by: Option<Principal>,
    /// The second person, where one was needed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub released_by: Option<Principal>,
}

/// All that somebody may do from here on.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entitlement {
    /// Who.
    pub who: Principal,
    /// The person behind the name, where it is another name of somebody.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<Principal>,
    /// None, where all were taken.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub roles: Vec<HeldRole>,
}

/// An entry of a shard's log, in JSON.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Update {
    /// How many of the directory's changes it has with this one.
    pub version: u32,
    /// Whether these are all that there were when it was made.
    pub is_last: bool,
    /// Whether what is not granted is refused from here on; there is no way back.
    pub is_closed: bool,
    /// Whose roles are others than before.
    pub changed: Vec<Entitlement>,
}

/// Who asked for a command, and who let them, as history has it: `person/li, released by person/wu`.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Requesters {
    /// `None` where nobody was named.
    pub requester: Option<Principal>,
    /// The second person, where there was one.
    pub released_by: Option<Principal>,
}

/// Between the two.
const RELEASED_BY: &str = ", released by ";

impl fmt::Display for Requesters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.requester.as_ref().map_or(Ok(()), |requester| write!(f, "{requester}"))?;
        self.released_by.as_ref().map_or(Ok(()), |approver| write!(f, "{RELEASED_BY}{approver}"))
    }
}

impl Requesters {
    /// From history's words; what is no name is nobody.
    pub fn parse(text: &str) -> Self {
        let (requester, released_by) = text.split_once(RELEASED_BY).unwrap_or((text, ""));
        let parse_name = |name: &str| name.parse().ok().filter(|_| !name.is_empty());
        Self { requester: parse_name(requester), released_by: parse_name(released_by) }
    }
}

/// What is kept; powers follow from it.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct ShardGrantsState {
    /// Whose log has all of it.
    shard: u32,
    version: u32,
    is_closed: bool,
    entitled: BTreeMap<Principal, Entitlement>,
    /// What people have moved alone today, for those whose grants name a sum for a day.
    #[serde(default, skip_serializing_if = "DaySums::is_empty")]
    moved: DaySums,
    /// What they are allowed to move on all shards together: on the first one alone.
    #[serde(default, skip_serializing_if = "AllowedSums::is_empty")]
    allowed: AllowedSums,
    /// The customers whose limits are a teller's own, the latest last.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    limited_by_tellers: Vec<u128>,
}

/// Customers whose limits are remembered as a teller's own.
const TELLER_LIMITED_MAX: usize = 1_024;

/// See the module.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(from = "ShardGrantsState", into = "ShardGrantsState")]
pub struct ShardGrants {
    kept: ShardGrantsState,
    holders: PermissionTable,
}

impl From<ShardGrantsState> for ShardGrants {
    fn from(state: ShardGrantsState) -> Self {
        let holders =
            state.entitled.values().map(|entitled| (entitled.who.clone(), powers(entitled))).collect();
        Self { kept: state, holders }
    }
}

impl From<ShardGrants> for ShardGrantsState {
    fn from(grants: ShardGrants) -> Self {
        grants.kept
    }
}

fn powers(entitled: &Entitlement) -> EffectivePermissions {
    let mut powers = EffectivePermissions::default();
    entitled.roles.iter().for_each(|held| powers.add(held.role, &held.scope));
    powers
}

impl ShardGrants {
    /// Takes an update of this shard's log. Whether anything is otherwise than before.
    pub fn apply(&mut self, shard: u32, update: Update) -> bool {
        let mut has_changed = update.is_closed && !self.kept.is_closed;
        self.kept.is_closed |= update.is_closed;
        self.kept.version = update.version;
        if update.is_last && self.kept.shard != shard {
            // What came with the books of another shard was moved there.
            (self.kept.shard, self.kept.moved) = (shard, DaySums::default());
            self.kept.allowed = AllowedSums::default();
        }
        for entitled in update.changed {
            if self.kept.entitled.get(&entitled.who) == Some(&entitled) {
                continue;
            }
            if entitled.roles.is_empty() && entitled.person.is_none() {
                has_changed |= self.kept.entitled.remove(&entitled.who).is_some();
                self.holders.remove(&entitled.who);
            } else {
                has_changed = true;
                *self.holders.entry_mut(&entitled.who) = powers(&entitled);
                self.kept.entitled.insert(entitled.who.clone(), entitled);
            }
        }
        has_changed
    }

    /// Whether nothing has come yet.
    pub fn is_empty(&self) -> bool {
        self.kept == ShardGrantsState::default()
    }

    /// Whether what is not granted is refused.
    pub fn is_closed(&self) -> bool {
        self.kept.is_closed
    }

    /// Whether this shard's own log has told all of it; not where the books were copied from another shard's lately.
    pub fn is_current_for(&self, shard: u32) -> bool {
        self.kept.shard == shard
    }

    /// How many of the directory's changes are in it.
    pub fn version(&self) -> u32 {
        self.kept.version
    }

    /// The person who has this name, among others perhaps.
    pub fn person_behind<'a>(&'a self, principal: &'a Principal) -> &'a Principal {
        self.kept.entitled.get(principal).and_then(|entitled| entitled.person.as_ref()).unwrap_or(principal)
    }

    /// What everybody may do.
    pub fn holders(&self) -> &PermissionTable {
        &self.holders
    }

    /// On whose word something is done: the second person's, where there was one. `None` where nobody holds a day's sum against it.
    pub fn accountable_person<'a>(&'a self, requesters: &'a Requesters) -> Option<&'a Principal> {
        let principal = requesters.released_by.as_ref().or(requesters.requester.as_ref())?;
        let has_daily_limit = self.holders.get(principal).is_some_and(EffectivePermissions::has_daily_limit);
        has_daily_limit.then(|| self.person_behind(principal))
    }

    /// What people have moved alone.
    pub fn moved(&self) -> &DaySums {
        &self.kept.moved
    }

    /// The same, to count more.
    pub fn moved_mut(&mut self) -> &mut DaySums {
        &mut self.kept.moved
    }

    /// What a person was allowed to move on all shards.
    pub fn allowed(&self, person: &Principal, day: i32) -> &[DaySum] {
        self.kept.allowed.of(person, day).unwrap_or_else(|| self.kept.moved.totals_of(person, day))
    }

    /// Carries out an order about that.
    pub fn apply_sum_command(&mut self, day: i32, command: SumCommand) -> SumReply {
        let moved = &self.kept.moved;
        self.kept.allowed.apply(day, command, |person| moved.totals_of(person, day).to_vec())
    }

    /// Whether a teller has set a customer's limits, who had none before, so that a teller may lift them.
    pub fn is_limited_by_teller(&self, customer: u128) -> bool {
        self.kept.limited_by_tellers.contains(&customer)
    }

    /// A customer's limits were set; whether they are a teller's own from now on.
    pub fn record_limits(&mut self, customer: u128, by_teller: bool) {
        let customers = &mut self.kept.limited_by_tellers;
        customers.retain(|known| *known != customer);
        if by_teller {
            if customers.len() >= TELLER_LIMITED_MAX {
                customers.remove(0);
            }
            customers.push(customer);
        }
    }

    /// Whether something may be done that somebody asked for, and another person released, perhaps; see [`admit`].
    ///
    /// # Errors
    /// What is missing.
    pub fn authorize(
        &self,
        requesters: &Requesters,
        check: impl Fn(&PermissionTable, Option<&Principal>, ApprovalRole) -> Result<(), Rejection>,
    ) -> Result<(), Rejection> {
        authorize(&self.holders, |principal| self.person_behind(principal), requesters, check)
    }
}

/// Whether something may be done that somebody asked for, and another person released, perhaps. `judge` holds it against what one of
/// them may do, `person` says who is behind a name.
///
/// # Errors
/// What is missing.
pub fn authorize<'a>(
    holders: &PermissionTable,
    person: impl Fn(&'a Principal) -> &'a Principal,
    requesters: &'a Requesters,
    check: impl Fn(&PermissionTable, Option<&Principal>, ApprovalRole) -> Result<(), Rejection>,
) -> Result<(), Rejection> {
    let decision = check(holders, requesters.requester.as_ref(), ApprovalRole::Maker);
    match (decision, &requesters.requester, &requesters.released_by) {
        (Err(Rejection::NeedsApproval { .. }), Some(principal), Some(approver)) if person(principal) != person(approver) => {
            check(holders, Some(approver), ApprovalRole::Checker)
        }
        (decision, ..) => decision,
    }
}
