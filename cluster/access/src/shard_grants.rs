//! Grants as recorded in a shard's log: the permissions that apply from a given log position.
//!
//! The cluster directory's grants are appended to each shard's log as [`GrantsUpdate`]s, in the order of their
//! changes, and every replica uses an update to authorise the entries that follow it. A revoked role is
//! therefore unusable as soon as the shard has applied the update, whichever node the caller contacts.
//!
//! **Invariants.** The grants change only through [`ShardGrants::apply`], and applying an update twice has no
//! effect. Once enforcement is on, it stays on. A ledger copied from another shard never authorises with that
//! shard's grants; see [`ShardGrants::has_complete_grants_for_shard`].

use crate::allowed_sums::{DailyLimitCommand, DailyLimitResponse, DailyLimitUsageByPerson};
use crate::check::{AccessDenial, ApprovalRole, EffectivePermissions, PermissionTable};
use crate::day_sums::{DailyTotal, DailyTotals};
use crate::grant::Scope;
use crate::principal::Principal;
use crate::role::Role;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// A role held by a principal.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HeldRole {
    /// The role.
    pub role: Role,
    /// The role's scope.
    #[serde(default, skip_serializing_if = "Scope::is_default")]
    pub scope: Scope,
    /// The principal that granted the role.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub granted_by: Option<Principal>,
    /// The approver, if maker-checker approval was required.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "released_by")]
    pub approved_by: Option<Principal>,
}

/// A principal's complete set of roles from a position in a shard's log onwards.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PrincipalRoles {
    /// The principal.
    #[serde(rename = "who")]
    pub principal: Principal,
    /// The person behind the principal, if it is an alias.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "person")]
    pub alias_of: Option<Principal>,
    /// The roles. Empty if all were revoked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub roles: Vec<HeldRole>,
}

/// A grants update in a shard's log, encoded as JSON.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GrantsUpdate {
    /// The number of cluster directory changes included up to this update.
    pub version: u32,
    /// Whether this update included all changes that existed when it was created.
    #[serde(rename = "is_last")]
    pub includes_all_changes: bool,
    /// Whether anything not granted is denied from now on. This cannot be undone.
    #[serde(rename = "is_closed")]
    pub are_grants_enforced: bool,
    /// The principals whose roles changed.
    #[serde(rename = "changed")]
    pub changed_principals: Vec<PrincipalRoles>,
}

/// The requester and approver of a command, as recorded in history: `person/li, released by person/wu`.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct RequesterAndApprover {
    /// The requester, or `None` if anonymous.
    pub requester: Option<Principal>,
    /// The approver, if there was one.
    pub approver: Option<Principal>,
}

/// The separator between requester and approver.
const APPROVER_SEPARATOR: &str = ", released by ";

impl fmt::Display for RequesterAndApprover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.requester.as_ref().map_or(Ok(()), |requester| write!(f, "{requester}"))?;
        self.approver.as_ref().map_or(Ok(()), |approver| write!(f, "{APPROVER_SEPARATOR}{approver}"))
    }
}

impl RequesterAndApprover {
    /// Parses the text recorded in history. An invalid name becomes `None`.
    pub fn parse(text: &str) -> Self {
        let (requester, released_by) = text.split_once(APPROVER_SEPARATOR).unwrap_or((text, ""));
        let parse_name = |name: &str| name.parse().ok().filter(|_| !name.is_empty());
        Self { requester: parse_name(requester), approver: parse_name(released_by) }
    }
}

/// The persisted state, from which permissions are derived.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct ShardGrantsState {
    /// The shard whose log contains the complete grants.
    shard: u32,
    version: u32,
    #[serde(rename = "is_closed")]
    are_grants_enforced: bool,
    #[serde(rename = "entitled")]
    roles_by_principal: BTreeMap<Principal, PrincipalRoles>,
    /// The amounts moved today without approval, for people whose grants have a daily limit.
    #[serde(default, skip_serializing_if = "DailyTotals::is_empty")]
    #[serde(rename = "moved")]
    unapproved_daily_totals: DailyTotals,
    /// The amounts that people with a daily limit have been allowed to move across all shards. Stored only on the
    /// first shard.
    #[serde(default, skip_serializing_if = "DailyLimitUsageByPerson::is_empty")]
    #[serde(rename = "allowed")]
    daily_limit_usage: DailyLimitUsageByPerson,
    /// The customers whose limits were set by a teller, most recent last.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(rename = "limited_by_tellers")]
    teller_limited_customers: Vec<u128>,
}

/// Maximum number of customers remembered as having teller-set limits.
const TELLER_LIMITED_CUSTOMERS_MAX: usize = 1_024;

/// A shard's grants. See the module documentation.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(from = "ShardGrantsState", into = "ShardGrantsState")]
pub struct ShardGrants {
    persisted_state: ShardGrantsState,
    permission_table: PermissionTable,
}

impl From<ShardGrantsState> for ShardGrants {
    fn from(state: ShardGrantsState) -> Self {
        let permission_table = state
            .roles_by_principal
            .values()
            .map(|entitled| (entitled.principal.clone(), effective_permissions(entitled)))
            .collect();
        Self { persisted_state: state, permission_table }
    }
}

impl From<ShardGrants> for ShardGrantsState {
    fn from(grants: ShardGrants) -> Self {
        grants.persisted_state
    }
}

fn effective_permissions(entitled: &PrincipalRoles) -> EffectivePermissions {
    let mut powers = EffectivePermissions::default();
    entitled.roles.iter().for_each(|held| powers.add_role(held.role, &held.scope));
    powers
}

impl ShardGrants {
    /// Applies an update from this shard's log. Returns whether anything changed. An update with a version below
    /// [`ShardGrants::version`] reverts later changes, so the caller must check the version first.
    pub fn apply(&mut self, shard: u32, update: GrantsUpdate) -> bool {
        let mut has_changed = update.are_grants_enforced && !self.persisted_state.are_grants_enforced;
        self.persisted_state.are_grants_enforced |= update.are_grants_enforced;
        self.persisted_state.version = update.version;
        if update.includes_all_changes && self.persisted_state.shard != shard {
            // This state was copied from another shard. Its daily totals belong to that shard, so reset them.
            (self.persisted_state.shard, self.persisted_state.unapproved_daily_totals) =
                (shard, DailyTotals::default());
            self.persisted_state.daily_limit_usage = DailyLimitUsageByPerson::default();
        }
        for entitled in update.changed_principals {
            if self.persisted_state.roles_by_principal.get(&entitled.principal) == Some(&entitled) {
                continue;
            }
            if entitled.roles.is_empty() && entitled.alias_of.is_none() {
                has_changed |= self.persisted_state.roles_by_principal.remove(&entitled.principal).is_some();
                self.permission_table.remove(&entitled.principal);
            } else {
                has_changed = true;
                *self.permission_table.entry_mut(&entitled.principal) = effective_permissions(&entitled);
                self.persisted_state.roles_by_principal.insert(entitled.principal.clone(), entitled);
            }
        }
        has_changed
    }

    /// Returns whether no update has been applied yet.
    pub fn is_empty(&self) -> bool {
        self.persisted_state == ShardGrantsState::default()
    }

    /// Returns whether anything not granted is denied.
    pub fn is_enforced(&self) -> bool {
        self.persisted_state.are_grants_enforced
    }

    /// Returns whether this shard's own log has supplied the complete grants. False shortly after the ledger
    /// was copied from another shard.
    pub fn has_complete_grants_for_shard(&self, shard: u32) -> bool {
        self.persisted_state.shard == shard
    }

    /// Returns the number of cluster directory changes applied.
    pub fn version(&self) -> u32 {
        self.persisted_state.version
    }

    /// Returns the person behind a principal, who may also have other names.
    pub fn resolve_person_alias<'a>(&'a self, principal: &'a Principal) -> &'a Principal {
        self.persisted_state
            .roles_by_principal
            .get(principal)
            .and_then(|entitled| entitled.alias_of.as_ref())
            .unwrap_or(principal)
    }

    /// Returns the permissions of all principals.
    pub fn permission_table(&self) -> &PermissionTable {
        &self.permission_table
    }

    /// Returns the person accountable for an operation: the approver if there was one, otherwise the
    /// requester. Returns `None` if that person has no daily limit.
    pub fn accountable_person<'a>(&'a self, requesters: &'a RequesterAndApprover) -> Option<&'a Principal> {
        let principal = requesters.approver.as_ref().or(requesters.requester.as_ref())?;
        let has_daily_limit =
            self.permission_table.get(principal).is_some_and(EffectivePermissions::has_daily_limit);
        has_daily_limit.then(|| self.resolve_person_alias(principal))
    }

    /// Returns the amounts that people have moved without approval.
    pub fn unapproved_daily_totals(&self) -> &DailyTotals {
        &self.persisted_state.unapproved_daily_totals
    }

    /// Returns the amounts that people have moved without approval, for updating.
    pub fn unapproved_daily_totals_mut(&mut self) -> &mut DailyTotals {
        &mut self.persisted_state.unapproved_daily_totals
    }

    /// Returns the amounts that a person has been allowed to move across all shards.
    pub fn cluster_daily_totals(&self, person: &Principal, day: i32) -> &[DailyTotal] {
        self.persisted_state
            .daily_limit_usage
            .totals_for(person, day)
            .unwrap_or_else(|| self.persisted_state.unapproved_daily_totals.totals_of(person, day))
    }

    /// Applies a command that reserves or returns amounts against a person's daily limit across all shards.
    pub fn apply_daily_limit_command(
        &mut self,
        day: i32,
        command: DailyLimitCommand,
        assigns_generations: bool,
    ) -> DailyLimitResponse {
        let moved = &self.persisted_state.unapproved_daily_totals;
        self.persisted_state
            .daily_limit_usage
            .apply(day, command, assigns_generations, |person| moved.totals_of(person, day).to_vec())
    }

    /// Returns whether a teller set the limits of a customer who previously had none, in which case a teller
    /// may lift them.
    pub fn has_teller_set_limits(&self, customer: u128) -> bool {
        self.persisted_state.teller_limited_customers.contains(&customer)
    }

    /// Records that a customer's limits were set, and whether they now count as teller-set.
    pub fn record_limit_setter(&mut self, customer: u128, by_teller: bool) {
        let customers = &mut self.persisted_state.teller_limited_customers;
        customers.retain(|known| *known != customer);
        if by_teller {
            if customers.len() >= TELLER_LIMITED_CUSTOMERS_MAX {
                customers.remove(0);
            }
            customers.push(customer);
        }
    }

    /// Authorises an operation for its requester and optional approver. See [`authorize_requesters`].
    ///
    /// # Errors
    /// Returns the missing permission or approval.
    pub fn authorize(
        &self,
        requesters: &RequesterAndApprover,
        check: impl Fn(&PermissionTable, Option<&Principal>, ApprovalRole) -> Result<(), AccessDenial>,
    ) -> Result<(), AccessDenial> {
        authorize_requesters(
            &self.permission_table,
            |principal| self.resolve_person_alias(principal),
            requesters,
            check,
        )
    }
}

/// Authorises an operation for its requester and optional approver. `check` checks the operation against one
/// principal's permissions, and `person` resolves a principal to the person behind it.
///
/// # Errors
/// Returns the missing permission or approval.
pub fn authorize_requesters<'a>(
    holders: &PermissionTable,
    person: impl Fn(&'a Principal) -> &'a Principal,
    requesters: &'a RequesterAndApprover,
    check: impl Fn(&PermissionTable, Option<&Principal>, ApprovalRole) -> Result<(), AccessDenial>,
) -> Result<(), AccessDenial> {
    let decision = check(holders, requesters.requester.as_ref(), ApprovalRole::Maker);
    match (decision, &requesters.requester, &requesters.approver) {
        (Err(AccessDenial::NeedsApproval { .. }), Some(principal), Some(approver))
            if person(principal) != person(approver) =>
        {
            check(holders, Some(approver), ApprovalRole::Checker)
        }
        (decision, ..) => decision,
    }
}
