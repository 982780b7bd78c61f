//! The access control state in the cluster directory: who was granted which role and by whom, whether grants
//! are enforced, and which proposals await maker-checker approval.
//!
//! **Invariants.** The state changes only through [`AccessChange`]. Each change carries its own time, so
//! every replica applies it identically. Grants are never deleted: a revoked grant is marked as such, so that
//! permissions can be looked up for any point in the past. Once grants are enforced, there is always an
//! administrator or at least two security officers. An administrator changes grants alone, and an officer only through a
//! [proposal](crate::proposal) that a second one approves.
//!
//! Shards authorise with the same grants. [`AccessControl::next_grants_update`] returns the changes that a shard's log is
//! missing, in order.
//!
//! Limits: [`GRANTS_MAX`] grants, including revoked ones; 65,000 principals; [`GRANT_SCOPE_ENTRIES_MAX`] ledgers and
//! products per grant.

use crate::change_error::{AccessChangeError, ProposalAuthorizationError};
use crate::check::{AccessDenial, ApprovalRole, EffectivePermissions, EventAttributes, PermissionTable};
pub use crate::grant::{AccessCommand, Grant, Scope};
use crate::operation::Operation;
use crate::principal::{Principal, PrincipalKind};
use crate::proposal::{Proposal, ProposalState, Proposals};
use crate::role::{Permission, Permissions, Role};
use crate::shard_grants::{GrantsUpdate, HeldRole, PrincipalRoles};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of grants in a cluster, including revoked ones.
pub const GRANTS_MAX: usize = 65_536;
/// Maximum number of ledgers and products in one grant, so that all of a principal's permissions fit in one
/// entry of a shard's log.
pub const GRANT_SCOPE_ENTRIES_MAX: usize = 256;
/// The approximate size of a shard log entry that carries several grants.
const GRANT_UPDATE_BYTES_TARGET: usize = 32 << 10;
/// Maximum total size of the certificate revocation lists, in bytes: roughly ten thousand certificates.
pub const REVOCATION_LISTS_BYTES_MAX: usize = 1 << 20;
/// Maximum number of principals.
const PRINCIPALS_MAX: usize = 65_000;
/// Minimum number of security officers of a cluster that enforces grants and has no administrator.
pub const SECURITY_OFFICERS_MIN: usize = 2;

/// The record of when, and by whom, grant enforcement was enabled.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct EnforcementStart {
    #[serde(rename = "at")]
    enabled_at_ms: u64,
    #[serde(rename = "by")]
    enabled_by: Principal,
}

/// The persisted state, from which the effective permissions are derived.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
struct AccessState {
    /// The number of access control changes applied.
    version: u32,
    /// Every principal that was ever granted a role, numbered from 1.
    principals: Vec<Principal>,
    /// Maps each alias to the person that it belongs to.
    #[serde(rename = "people")]
    person_by_alias: BTreeMap<Principal, Principal>,
    grants: Vec<Grant>,
    #[serde(rename = "closed")]
    enforcement_start: Option<EnforcementStart>,
    proposals: Proposals,
    /// Number of changes to permissions, which must be propagated to the shards.
    grants_version: u32,
    /// The grants version at which each principal's permissions last changed.
    #[serde(rename = "changed")]
    last_change_by_principal: BTreeMap<Principal, u32>,
    /// The certificate revocation lists (X.509 CRL, PEM) that every node uses.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[serde(rename = "revoked")]
    revocation_lists_pem: String,
}

/// The access control state. See the module documentation.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(from = "AccessState", into = "AccessState")]
pub struct AccessControl {
    persisted_state: AccessState,
    permission_table: PermissionTable,
}

impl From<AccessState> for AccessControl {
    fn from(state: AccessState) -> Self {
        let numbered_principals = (1..).zip(&state.principals);
        let mut permission_table: PermissionTable = numbered_principals
            .map(|(number, principal)| (principal.clone(), EffectivePermissions::new(number)))
            .collect();
        for grant in state.grants.iter().filter(|grant| grant.revoked_at.is_none()) {
            permission_table.entry_mut(&grant.principal).add_role(grant.role, &grant.scope);
        }
        Self { persisted_state: state, permission_table }
    }
}

impl From<AccessControl> for AccessState {
    fn from(access: AccessControl) -> Self {
        access.persisted_state
    }
}

/// A change to the access control state. Changes are idempotent.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum AccessChange {
    /// Grants or revokes a role.
    #[serde(rename = "order")]
    GrantOrRevokeRole {
        /// The grant or revocation.
        #[serde(rename = "order")]
        command: AccessCommand,
        /// The requesting principal.
        by: Option<Principal>,
        /// The time of the change, in milliseconds since the Unix epoch.
        at: u64,
        /// The approved proposal with the same content. Required once grants are enforced, except of an administrator.
        #[serde(default)]
        proposal: Option<u64>,
    },
    /// Appoints the first administrator of a cluster that does not enforce grants yet, and enforces them.
    AppointAdministrator {
        /// The administrator.
        principal: Principal,
        /// The node whose certificate made the request.
        by: Principal,
        /// The time of the change.
        at: u64,
    },
    /// Enforces grants from now on, and revokes the role of every administrator.
    #[serde(rename = "close")]
    EnforceGrants {
        /// The requesting security officer.
        by: Principal,
        /// The time of the change.
        at: u64,
    },
    /// Replaces the certificate revocation lists.
    RevokeCertificates {
        /// The certificate revocation lists in PEM. The gateway has verified that the CA signed them.
        lists: String,
        /// The requesting principal.
        by: Option<Principal>,
        /// The time of the change.
        at: u64,
    },
    /// Submits a proposal for maker-checker approval.
    Propose(Proposal),
    /// Adds the proposer's justification to a proposal. Supported from behaviour version 5.
    #[serde(rename = "reason")]
    SetProposalReason {
        /// The proposal's id.
        id: u64,
        /// The proposer.
        by: Principal,
        /// The justification, shown to the approver.
        reason: String,
    },
    /// Approves a proposal as the checker.
    #[serde(rename = "release")]
    ApproveProposal {
        /// The proposal's id.
        id: u64,
        /// The hash of the content that the approver reviewed.
        hash: String,
        /// The approver.
        by: Principal,
        /// The time of the approval.
        at: u64,
    },
    /// Marks an approved proposal as executed, so that it is not executed again.
    #[serde(rename = "finish")]
    MarkProposalExecuted {
        /// The proposal's id.
        id: u64,
        /// The reason why the ledger rejected the proposal, if it did. Supported from behaviour version 5.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        #[serde(rename = "refused")]
        rejection_reason: Option<String>,
    },
    /// Withdraws a proposal, on behalf of the proposer or an eligible approver.
    #[serde(rename = "withdraw")]
    WithdrawProposal {
        /// The proposal's id.
        id: u64,
        /// The withdrawing principal.
        by: Principal,
        /// The time of the withdrawal.
        at: u64,
    },
}

impl AccessControl {
    /// Applies a change. After an error, the state must be discarded.
    ///
    /// # Errors
    /// Returns the reason why the change is rejected.
    pub fn apply_change(&mut self, change: AccessChange) -> Result<(), AccessChangeError> {
        match change {
            AccessChange::GrantOrRevokeRole { command, by, at, proposal } => {
                self.apply_access_command(command, by, at, proposal)?;
            }
            AccessChange::AppointAdministrator { principal, by, at } => {
                self.appoint_administrator(principal, by, at)?;
            }
            AccessChange::EnforceGrants { by, at } => self.close(by, at)?,
            AccessChange::RevokeCertificates { lists, by: _, at: _ } => {
                if lists.len() > REVOCATION_LISTS_BYTES_MAX {
                    return Err(AccessChangeError::RevocationListsTooLarge {
                        bytes_max: REVOCATION_LISTS_BYTES_MAX,
                    });
                }
                self.persisted_state.revocation_lists_pem = lists;
            }
            AccessChange::Propose(proposal) => self.persisted_state.proposals.add(proposal)?,
            AccessChange::SetProposalReason { id, by, reason } => {
                self.persisted_state.proposals.set_reason(id, &by, reason)?;
            }
            AccessChange::ApproveProposal { id, .. } if self.persisted_state.proposals.is_done(id) => {}
            AccessChange::ApproveProposal { id, hash, by, at } => {
                let proposal = self.persisted_state.proposals.find_pending_proposal(id, at)?;
                if self.resolve_person_alias(&proposal.requester) == self.resolve_person_alias(&by) {
                    return Err(AccessChangeError::SelfApproval {
                        id,
                        requester: proposal.requester.clone(),
                    });
                }
                self.check_may_decide_proposal(proposal, &by)?;
                self.persisted_state.proposals.approve(id, &hash, by, at)?;
            }
            AccessChange::MarkProposalExecuted { id, rejection_reason: rejected } => {
                self.persisted_state.proposals.finish(id, rejected);
            }
            AccessChange::WithdrawProposal { id, by, at } => {
                let proposal = self.persisted_state.proposals.find_pending_proposal(id, at)?;
                if proposal.requester != by {
                    self.check_may_decide_proposal(proposal, &by)?;
                }
                self.persisted_state.proposals.withdraw(id, by, at)?;
            }
        }
        self.persisted_state.version = self.persisted_state.version.saturating_add(1);
        *self = Self::from(std::mem::take(&mut self.persisted_state));
        Ok(())
    }

    /// Checks that a principal is permitted to perform a proposal's operation, and therefore to decide on it.
    ///
    /// # Errors
    /// Returns an error if the operation is unknown or the principal lacks its permission.
    pub fn check_may_decide_proposal(
        &self,
        proposal: &Proposal,
        by: &Principal,
    ) -> Result<(), ProposalAuthorizationError> {
        let operation = Operation::from_name(&proposal.operation);
        let operation = operation
            .ok_or_else(|| ProposalAuthorizationError::UnknownOperation(proposal.operation.clone()))?;
        if self.are_grants_enforced() {
            self.authorize(Some(by), operation)?;
        }
        Ok(())
    }

    /// Grants or revokes a role. If grants are enforced, this requires an administrator or maker-checker approval.
    fn apply_access_command(
        &mut self,
        order: AccessCommand,
        by: Option<Principal>,
        at: u64,
        proposal: Option<u64>,
    ) -> Result<(), AccessChangeError> {
        let mut approved_by = None;
        if self.are_grants_enforced()
            && (proposal.is_some() || !self.permission_table.acts_alone(by.as_ref()))
        {
            let content = serde_json::to_string(&order).ok();
            let is_matching = |proposal: &&Proposal| {
                proposal.operation == Operation::Grant.name()
                    && Some(&proposal.encoded_request) == content.as_ref()
                    && Some(&proposal.requester) == by.as_ref()
            };
            let proposal = proposal.and_then(|id| self.persisted_state.proposals.get(id)).filter(is_matching);
            match proposal.map(|proposal| (proposal.id, &proposal.state)) {
                Some((_, ProposalState::Executed { .. })) => return Ok(()),
                Some((id, ProposalState::Approved { by, .. })) => {
                    approved_by = Some(by.clone());
                    self.persisted_state.proposals.finish(id, None);
                }
                Some((
                    _,
                    ProposalState::Pending
                    | ProposalState::RejectedByLedger { .. }
                    | ProposalState::Withdrawn { .. },
                ))
                | None => {
                    return Err(AccessChangeError::ApprovalRequired);
                }
            }
        }
        let (AccessCommand::Grant { principal: changed, .. }
        | AccessCommand::Revoke { principal: changed, .. }) = &order;
        self.mark_permissions_changed(changed.clone());
        match order {
            AccessCommand::Grant { principal, role, scope, person } => {
                if let Some(person) = person {
                    self.add_alias(&principal, &person)?;
                }
                let (granted_by, revoked_at, revoked_by) = (by, None, None);
                self.add_grant(Grant {
                    principal,
                    role,
                    scope,
                    granted_at: at,
                    granted_by,
                    approved_by,
                    revoked_at,
                    revoked_by,
                })?;
            }
            AccessCommand::Revoke { principal, role } => self.revoke(&principal, role, by.as_ref(), at),
        }
        let is_administered = self.holders(Role::Administrator).next().is_some();
        if self.are_grants_enforced()
            && !is_administered
            && self.security_officer_count() < SECURITY_OFFICERS_MIN
        {
            return Err(AccessChangeError::OfficersMustRemain { min: SECURITY_OFFICERS_MIN });
        }
        Ok(())
    }

    /// Marks a principal's permissions as changed, so that shards receive the update.
    fn mark_permissions_changed(&mut self, principal: Principal) {
        self.persisted_state.grants_version = self.persisted_state.grants_version.saturating_add(1);
        self.persisted_state.last_change_by_principal.insert(principal, self.persisted_state.grants_version);
    }

    /// Adds a grant, revoking any active grant of the same role with a different scope.
    fn add_grant(&mut self, new: Grant) -> Result<(), AccessChangeError> {
        if new.principal.kind() == PrincipalKind::Node {
            return Err(AccessChangeError::GrantToNode(new.principal));
        }
        if new.role == Role::Administrator && !new.scope.is_default() {
            return Err(AccessChangeError::ScopedAdministrator);
        }
        if new.role != Role::Teller && !new.scope.cash_codes.is_empty() {
            return Err(AccessChangeError::CashCodesWithoutTeller);
        }
        if new.scope.ledgers.len() + new.scope.products.len() + new.scope.cash_codes.len()
            > GRANT_SCOPE_ENTRIES_MAX
        {
            return Err(AccessChangeError::ScopeTooLarge { max: GRANT_SCOPE_ENTRIES_MAX });
        }
        // A non-numeric id would not restrict anything.
        if let Some(id) = new.scope.products.iter().find(|id| id.parse::<u128>().is_err()) {
            return Err(AccessChangeError::InvalidProductId(id.clone()));
        }
        self.register_principal(&new.principal)?;
        let is_same_role = |grant: &&mut Grant| {
            grant.revoked_at.is_none() && grant.principal == new.principal && grant.role == new.role
        };
        if let Some(grant) = self.persisted_state.grants.iter_mut().find(is_same_role) {
            if grant.scope == new.scope {
                return Ok(());
            }
            (grant.revoked_at, grant.revoked_by) = (Some(new.granted_at), new.granted_by.clone());
        }
        if self.persisted_state.grants.len() >= GRANTS_MAX {
            return Err(AccessChangeError::TooManyGrants { max: GRANTS_MAX });
        }
        self.persisted_state.grants.push(new);
        Ok(())
    }

    /// Registers a principal as an alias of a person.
    fn add_alias(&mut self, principal: &Principal, person: &Principal) -> Result<(), AccessChangeError> {
        let person = self.resolve_person_alias(person).clone();
        if person == *principal {
            return Err(AccessChangeError::SelfAlias(person));
        }
        if self.persisted_state.person_by_alias.values().any(|target| target == principal) {
            return Err(AccessChangeError::HasAliases(principal.clone()));
        }
        self.persisted_state.person_by_alias.insert(principal.clone(), person);
        Ok(())
    }

    fn register_principal(&mut self, principal: &Principal) -> Result<(), AccessChangeError> {
        if !self.persisted_state.principals.contains(principal) {
            if self.persisted_state.principals.len() >= PRINCIPALS_MAX {
                return Err(AccessChangeError::TooManyPrincipals { max: PRINCIPALS_MAX });
            }
            self.persisted_state.principals.push(principal.clone());
        }
        Ok(())
    }

    /// Makes a principal the first administrator and enforces grants, unless they are enforced already.
    fn appoint_administrator(
        &mut self,
        principal: Principal,
        by: Principal,
        at: u64,
    ) -> Result<(), AccessChangeError> {
        if self.are_grants_enforced() {
            return Ok(());
        }
        let grant = AccessCommand::Grant {
            principal,
            role: Role::Administrator,
            scope: Scope::default(),
            person: None,
        };
        self.apply_access_command(grant, Some(by.clone()), at, None)?;
        self.start_enforcement(by, at);
        Ok(())
    }

    /// Hands access control to the security officers: enforces grants, and revokes the role of every administrator.
    fn close(&mut self, by: Principal, at: u64) -> Result<(), AccessChangeError> {
        let administrators: Vec<Principal> = self.holders(Role::Administrator).cloned().collect();
        if self.are_grants_enforced() && administrators.is_empty() {
            return Ok(());
        }
        let is_officer = |powers: &EffectivePermissions| powers.has_permission(Permission::GrantAccess);
        if !self.permission_table.get(&by).is_some_and(is_officer) {
            return Err(AccessChangeError::NotAnOfficer(by));
        }
        let count = self.security_officer_count();
        if count < SECURITY_OFFICERS_MIN {
            return Err(AccessChangeError::TooFewOfficersToStartEnforcing {
                min: SECURITY_OFFICERS_MIN,
                count,
            });
        }
        for administrator in administrators {
            self.mark_permissions_changed(administrator.clone());
            self.revoke(&administrator, Some(Role::Administrator), Some(&by), at);
        }
        self.start_enforcement(by, at);
        Ok(())
    }

    fn start_enforcement(&mut self, enabled_by: Principal, enabled_at_ms: u64) {
        self.persisted_state.enforcement_start.get_or_insert(EnforcementStart { enabled_at_ms, enabled_by });
        self.persisted_state.grants_version = self.persisted_state.grants_version.saturating_add(1);
    }

    /// Revokes one role of a principal, or all of them.
    fn revoke(&mut self, principal: &Principal, role: Option<Role>, by: Option<&Principal>, at: u64) {
        let is_targeted = |grant: &&mut Grant| {
            grant.revoked_at.is_none()
                && grant.principal == *principal
                && role.is_none_or(|role| role == grant.role)
        };
        for grant in self.persisted_state.grants.iter_mut().filter(is_targeted) {
            (grant.revoked_at, grant.revoked_by) = (Some(at), by.cloned());
        }
    }

    /// Turns the role `teller` of each service into `payment_service`, which has the rights that a teller had before
    /// behaviour version 7.
    pub fn convert_teller_services(&mut self) {
        let mut converted = Vec::new();
        for grant in &mut self.persisted_state.grants {
            if grant.role == Role::Teller
                && grant.revoked_at.is_none()
                && grant.principal.kind() == PrincipalKind::Service
            {
                grant.role = Role::PaymentService;
                converted.push(grant.principal.clone());
            }
        }
        for principal in converted {
            self.mark_permissions_changed(principal);
        }
        *self = Self::from(std::mem::take(&mut self.persisted_state));
    }

    /// Iterates over the principals who hold a role.
    fn holders(&self, role: Role) -> impl Iterator<Item = &Principal> {
        let is_held = move |grant: &&Grant| grant.revoked_at.is_none() && grant.role == role;
        self.persisted_state.grants.iter().filter(is_held).map(|grant| &grant.principal)
    }

    /// Returns the number of distinct people who are security officers, counting aliases once.
    pub fn security_officer_count(&self) -> usize {
        let officers = self.holders(Role::SecurityOfficer);
        officers.map(|officer| self.resolve_person_alias(officer)).collect::<BTreeSet<_>>().len()
    }

    /// Returns the person that a principal belongs to: its alias target, or else the principal itself.
    pub fn resolve_person_alias<'a>(&'a self, principal: &'a Principal) -> &'a Principal {
        self.persisted_state.person_by_alias.get(principal).unwrap_or(principal)
    }

    /// Returns the name of the access mode: `open` if grants are not enforced, `administered` while someone may act
    /// alone, and `closed` otherwise.
    pub fn mode_name(&self) -> &'static str {
        match (self.are_grants_enforced(), self.holders(Role::Administrator).next()) {
            (false, _) => "open",
            (true, Some(_)) => "administered",
            (true, None) => "closed",
        }
    }

    /// Returns whether a request that the grants do not allow is rejected.
    pub fn are_grants_enforced(&self) -> bool {
        self.persisted_state.enforcement_start.is_some()
    }

    /// Returns whether a principal is a program other than an administrator. History alone records its payments, which
    /// would otherwise push everything else out of the audit log.
    pub fn is_program(&self, principal: &Principal) -> bool {
        principal.kind() != PrincipalKind::Person && !self.permission_table.acts_alone(Some(principal))
    }

    /// Returns whether nothing has ever been granted or proposed.
    pub fn is_empty(&self) -> bool {
        self.persisted_state == AccessState::default()
    }

    /// Returns the certificate revocation lists in PEM, or an empty string if none was configured.
    pub fn revocation_lists_pem(&self) -> &str {
        &self.persisted_state.revocation_lists_pem
    }

    /// Returns the number of changes applied. Records use it to identify the grants that were in force.
    pub fn version(&self) -> u32 {
        self.persisted_state.version
    }

    /// Returns the number of permission changes, which the shards' logs must catch up to.
    pub fn grants_version(&self) -> u32 {
        self.persisted_state.grants_version
    }

    /// Returns whether a principal's permissions have changed after a [grants version](Self::grants_version).
    pub fn have_permissions_changed_since(&self, principal: &Principal, grants_version: u32) -> bool {
        self.persisted_state
            .last_change_by_principal
            .get(principal)
            .is_some_and(|last| *last > grants_version)
    }

    /// Returns the next update for a shard that has applied `since` changes, or `None` if it is up to date.
    pub fn next_grants_update(&self, since: u32) -> Option<GrantsUpdate> {
        let state = &self.persisted_state;
        if since >= state.grants_version {
            return None;
        }
        let missing = state.last_change_by_principal.iter().filter(|(_, version)| **version > since);
        let mut missing: Vec<(u32, &Principal)> =
            missing.map(|(principal, version)| (*version, principal)).collect();
        missing.sort_unstable();
        let mut roles: BTreeMap<&Principal, Vec<HeldRole>> = BTreeMap::new();
        for grant in state.grants.iter().filter(|grant| grant.revoked_at.is_none()) {
            roles.entry(&grant.principal).or_default().push(HeldRole {
                role: grant.role,
                scope: grant.scope.clone(),
                granted_by: grant.granted_by.clone(),
                approved_by: grant.approved_by.clone(),
            });
        }
        let (mut changed_principals, mut bytes, mut version) = (Vec::new(), 0, since);
        let total = missing.len();
        for (changed_at, principal) in missing {
            let roles = roles.remove(principal).unwrap_or_default();
            let entitlement = PrincipalRoles {
                principal: principal.clone(),
                alias_of: state.person_by_alias.get(principal).cloned(),
                roles,
            };
            let length = serde_json::to_vec(&entitlement).map_or(0, |json| json.len());
            if !changed_principals.is_empty() && bytes + length > GRANT_UPDATE_BYTES_TARGET {
                break;
            }
            (bytes, version) = (bytes + length, changed_at);
            changed_principals.push(entitlement);
        }
        let includes_all_changes = changed_principals.len() == total;
        let version = if includes_all_changes { state.grants_version } else { version };
        Some(GrantsUpdate {
            version,
            includes_all_changes,
            are_grants_enforced: includes_all_changes && state.enforcement_start.is_some(),
            changed_principals,
        })
    }

    /// Returns the union of a principal's permissions over all roles, ignoring their scopes.
    pub fn permissions(&self, principal: &Principal) -> Permissions {
        let anyone = Permissions::from_slice(&[Permission::ViewStatus]);
        self.permission_table.get(principal).map_or(anyone, |powers| powers.permissions().union(anyone))
    }

    /// Returns the number that identifies a principal in the ledger's log; 0 if it is unknown.
    pub fn principal_number(&self, principal: &Principal) -> u16 {
        self.permission_table.get(principal).map_or(0, EffectivePermissions::number)
    }

    /// Returns the principal with this number.
    pub fn principal_by_number(&self, number: u16) -> Option<&Principal> {
        self.persisted_state.principals.get(usize::from(number).checked_sub(1)?)
    }

    /// Returns all grants ever made, in order.
    pub fn grants(&self) -> &[Grant] {
        &self.persisted_state.grants
    }

    /// Returns the past and pending maker-checker proposals.
    pub fn proposals(&self) -> &Proposals {
        &self.persisted_state.proposals
    }

    /// Returns what the roles of a caller permit, or `None` if the caller is anonymous or has no role.
    pub fn effective_permissions(&self, principal: Option<&Principal>) -> Option<&EffectivePermissions> {
        self.permission_table().get(principal?)
    }

    /// Returns the effective permissions of all principals.
    pub fn permission_table(&self) -> &PermissionTable {
        &self.permission_table
    }

    /// Authorises an operation; see [`PermissionTable::check_role`].
    ///
    /// # Errors
    /// Returns the rejection if the principal is not permitted.
    pub fn authorize(
        &self,
        principal: Option<&Principal>,
        operation: Operation,
    ) -> Result<&EffectivePermissions, AccessDenial> {
        self.permission_table.check_role(principal, operation)
    }

    /// Authorises an operation and its events; see [`PermissionTable::authorize`].
    ///
    /// # Errors
    /// Returns the rejection if the principal is not permitted.
    pub fn authorize_events(
        &self,
        principal: Option<&Principal>,
        approval_stage: ApprovalRole,
        operation: Operation,
        events: impl Iterator<Item = EventAttributes>,
    ) -> Result<(), AccessDenial> {
        self.permission_table.authorize(principal, approval_stage, operation, events)
    }
}
