//! What the directory keeps: who was given which role and by whom, whether grants are in force, and what waits for a second
//! person.
//!
//! **Invariants.** It changes by [`AccessChange`] alone; time is part of a change, so every member makes the same of it.
//! Nothing is deleted from the list of grants: one that was revoked says so, and who did what may be looked up for any past
//! moment. Once grants are in force there are two security officers at any time, and grants change by
//! [proposals](crate::proposal) that another one has released.
//!
//! Shards judge by the same grants: [`Access::update`] tells what a shard's log lacks of them, in the order of the changes.
//!
//! Limits: [`GRANTS_MAX`] grants, revoked ones counted; 65,000 principals, [`SCOPE_MAX`] ledgers and products for a grant.

use crate::check::{ApprovalRole, PermissionTable, EffectivePermissions, Rejection, EventAttributes};
pub use crate::grant::{AccessCommand, Grant, Scope};
use crate::operation::Operation;
use crate::principal::{Principal, PrincipalKind};
use crate::proposal::{Proposal, ProposalState, Proposals};
use crate::role::{Permission, Permissions};
use crate::shard_grants::{Entitlement, HeldRole, Update};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Grants that a cluster keeps, revoked ones counted, at most.
pub const GRANTS_MAX: usize = 65_536;
/// Ledgers and products that one grant names, at most: all that somebody may do fits one entry of a shard's log.
pub const SCOPE_MAX: usize = 256;
/// How long the entry of a shard's log is that tells several grants, about.
const UPDATE_BYTES: usize = 32 << 10;
/// Bytes of all lists of revoked certificates, at most: some ten thousand certificates.
pub const REVOCATION_LISTS_BYTES_MAX: usize = 1 << 20;
/// Principals, at most.
const PRINCIPALS_MAX: usize = 65_000;
/// Security officers that there must be before grants come into force, and ever after.
pub const OFFICERS_MIN: usize = 2;

/// How strictly grants are taken.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mode {
    /// There are none: every caller who is let in may do everything.
    Open,
    /// There are some; what they would refuse is logged, and done.
    Watched,
    /// What is not granted is refused.
    Closed,
}

impl Mode {
    /// In one word.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Watched => "watched",
            Self::Closed => "closed",
        }
    }
}

/// Grants came into force.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Closed {
    at: u64,
    by: Principal,
}

/// What is kept; powers follow from it.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
struct AccessState {
    /// How many changes there were.
    version: u32,
    /// Everybody who was ever granted anything, by number, from 1.
    principals: Vec<Principal>,
    /// Other names of a person.
    people: BTreeMap<Principal, Principal>,
    grants: Vec<Grant>,
    closed: Option<Closed>,
    proposals: Proposals,
    /// How many changes there were of who may do what: what shards have to hear of.
    grants_version: u32,
    /// At which of them it changed last what somebody may do.
    changed: BTreeMap<Principal, u32>,
    /// Lists of revoked certificates (X.509 CRL, PEM), which every node goes by.
    #[serde(skip_serializing_if = "String::is_empty")]
    revoked: String,
}

/// See the module.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(from = "AccessState", into = "AccessState")]
pub struct Access {
    kept: AccessState,
    powers: PermissionTable,
}

impl From<AccessState> for Access {
    fn from(state: AccessState) -> Self {
        let principal_by_number = (1..).zip(&state.principals);
        let mut powers: PermissionTable =
            principal_by_number.map(|(number, principal)| (principal.clone(), EffectivePermissions::new(number))).collect();
        for grant in state.grants.iter().filter(|grant| grant.revoked_at.is_none()) {
            powers.entry_mut(&grant.principal).add(grant.role, &grant.scope);
        }
        Self { kept: state, powers }
    }
}

impl From<Access> for AccessState {
    fn from(access: Access) -> Self {
        access.kept
    }
}

/// A change of it. Asked for twice, it is done once.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum AccessChange {
    /// Who may do what.
    Order {
        /// What is to be.
        order: AccessCommand,
        /// Who asks for it.
        by: Option<Principal>,
        /// When, in milliseconds since 1970.
        at: u64,
        /// The released proposal that says the same; needed once grants are in force.
        #[serde(default)]
        proposal: Option<u64>,
    },
    /// Grants are in force from now on.
    Close {
        /// Who says so: a security officer.
        by: Principal,
        /// When.
        at: u64,
    },
    /// These certificates are revoked: lists in PEM, in the place of those before.
    RevokeCertificates {
        /// Signed by the authority, as the gateway has seen.
        lists: String,
        /// Who says so.
        by: Option<Principal>,
        /// When.
        at: u64,
    },
    /// Something waits for a second person.
    Propose(Proposal),
    /// Who made a proposal says why. Known from behaviour 5 on.
    Reason {
        /// Which.
        id: u64,
        /// Who made it.
        by: Principal,
        /// For who is to release it.
        reason: String,
    },
    /// A second person lets it go on.
    Release {
        /// Which.
        id: u64,
        /// Of what was looked at.
        hash: String,
        /// Who.
        by: Principal,
        /// When.
        at: u64,
    },
    /// What was released is done, and is not done again.
    Finish {
        /// Which.
        id: u64,
        /// Why the books refused it, if they did. Known from behaviour 5 on.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        refused: Option<String>,
    },
    /// The one who made it, or who might release it, takes it back.
    Withdraw {
        /// Which.
        id: u64,
        /// Who.
        by: Principal,
        /// When.
        at: u64,
    },
}

impl Access {
    /// Makes a change, or says why not; after a refusal it must not be used.
    ///
    /// # Errors
    /// In words, for the caller.
    pub fn change(&mut self, change: AccessChange) -> Result<(), String> {
        match change {
            AccessChange::Order { order, by, at, proposal } => self.apply_order(order, by, at, proposal)?,
            AccessChange::Close { by, at } => self.enforce(by, at)?,
            AccessChange::RevokeCertificates { lists, by: _, at: _ } => {
                if lists.len() > REVOCATION_LISTS_BYTES_MAX {
                    return Err(format!("lists of revoked certificates have {REVOCATION_LISTS_BYTES_MAX} bytes at most"));
                }
                self.kept.revoked = lists;
            }
            AccessChange::Propose(proposal) => self.kept.proposals.add(proposal)?,
            AccessChange::Reason { id, by, reason } => self.kept.proposals.set_reason(id, &by, reason)?,
            AccessChange::Release { id, .. } if self.kept.proposals.is_done(id) => {}
            AccessChange::Release { id, hash, by, at } => {
                let proposal = self.kept.proposals.decidable(id, at)?;
                if self.person_of(&proposal.by) == self.person_of(&by) {
                    return Err(format!(
                        "proposal {id} was made by {}: another person has to release it",
                        proposal.by
                    ));
                }
                self.may_decide(proposal, &by)?;
                self.kept.proposals.approve(id, &hash, by, at)?;
            }
            AccessChange::Finish { id, refused: rejected } => self.kept.proposals.finish(id, rejected),
            AccessChange::Withdraw { id, by, at } => {
                let proposal = self.kept.proposals.decidable(id, at)?;
                if proposal.by != by {
                    self.may_decide(proposal, &by)?;
                }
                self.kept.proposals.withdraw(id, by, at)?;
            }
        }
        self.kept.version = self.kept.version.saturating_add(1);
        *self = Self::from(std::mem::take(&mut self.kept));
        Ok(())
    }

    /// Whether somebody might do what a proposal asks for, and so decide about it.
    ///
    /// # Errors
    /// What is missing.
    pub fn may_decide(&self, proposal: &Proposal, by: &Principal) -> Result<(), String> {
        let operation = Operation::from_name(&proposal.operation);
        let operation = operation.ok_or_else(|| format!("'{}' is not an operation", proposal.operation))?;
        if self.mode() == Mode::Closed {
            self.authorize(Some(by), operation).map_err(|rejection| rejection.to_string())?;
        }
        Ok(())
    }

    /// Gives or takes a role, if two people want it where grants are in force.
    fn apply_order(
        &mut self,
        order: AccessCommand,
        by: Option<Principal>,
        at: u64,
        proposal: Option<u64>,
    ) -> Result<(), String> {
        let mut approved_by = None;
        if self.mode() == Mode::Closed {
            let content = serde_json::to_string(&order).map_err(|error| error.to_string())?;
            let is_matching = |proposal: &&Proposal| {
                proposal.operation == Operation::Grant.name()
                    && proposal.content == content
                    && Some(&proposal.by) == by.as_ref()
            };
            let proposal = proposal.and_then(|id| self.kept.proposals.get(id)).filter(is_matching);
            match proposal.map(|proposal| (proposal.id, &proposal.state)) {
                Some((_, ProposalState::Done { .. })) => return Ok(()),
                Some((id, ProposalState::Released { by, .. })) => {
                    approved_by = Some(by.clone());
                    self.kept.proposals.finish(id, None);
                }
                Some((
                    _,
                    ProposalState::Waiting | ProposalState::Refused { .. } | ProposalState::Withdrawn { .. },
                ))
                | None => {
                    return Err(
                        "grants are in force: a second security officer has to release this".to_owned()
                    );
                }
            }
        }
        let (AccessCommand::Grant { principal: changed, .. } | AccessCommand::Revoke { principal: changed, .. }) =
            &order;
        self.mark_changed(changed.clone());
        match order {
            AccessCommand::Grant { principal, role, scope, person } => {
                if let Some(person) = person {
                    self.add_alias(&principal, &person)?;
                }
                let (granted_by, revoked_at, revoked_by) = (by, None, None);
                self.grant(Grant {
                    principal,
                    role,
                    scope,
                    granted_at: at,
                    granted_by,
                    released_by: approved_by,
                    revoked_at,
                    revoked_by,
                })?;
            }
            AccessCommand::Revoke { principal, role } => {
                let is_targeted = |grant: &&mut Grant| {
                    grant.revoked_at.is_none()
                        && grant.principal == principal
                        && role.is_none_or(|role| role == grant.role)
                };
                for grant in self.kept.grants.iter_mut().filter(is_targeted) {
                    (grant.revoked_at, grant.revoked_by) = (Some(at), by.clone());
                }
            }
        }
        if self.mode() == Mode::Closed && self.officers() < OFFICERS_MIN {
            return Err(format!(
                "{OFFICERS_MIN} security officers have to remain: grant somebody else the role first"
            ));
        }
        Ok(())
    }

    /// Shards have to hear of it.
    fn mark_changed(&mut self, principal: Principal) {
        self.kept.grants_version = self.kept.grants_version.saturating_add(1);
        self.kept.changed.insert(principal, self.kept.grants_version);
    }

    /// The same role with another scope ends with it.
    fn grant(&mut self, new: Grant) -> Result<(), String> {
        if new.principal.kind() == PrincipalKind::Node {
            return Err(format!(
                "{}: a node's certificate is not a client's: nodes get no roles",
                new.principal
            ));
        }
        if new.scope.ledgers.len() + new.scope.products.len() > SCOPE_MAX {
            return Err(format!("a grant names {SCOPE_MAX} ledgers and products at most"));
        }
        // What is no number would be no limit.
        if let Some(id) = new.scope.products.iter().find(|id| id.parse::<u128>().is_err()) {
            return Err(format!("'{id}' is no product: its id is a number"));
        }
        self.register_principal(&new.principal)?;
        let is_same_role = |grant: &&mut Grant| {
            grant.revoked_at.is_none() && grant.principal == new.principal && grant.role == new.role
        };
        if let Some(grant) = self.kept.grants.iter_mut().find(is_same_role) {
            if grant.scope == new.scope {
                return Ok(());
            }
            (grant.revoked_at, grant.revoked_by) = (Some(new.granted_at), new.granted_by.clone());
        }
        if self.kept.grants.len() >= GRANTS_MAX {
            return Err(format!("a cluster keeps {GRANTS_MAX} grants, revoked ones counted, at most"));
        }
        self.kept.grants.push(new);
        Ok(())
    }

    /// Another name of a person.
    fn add_alias(&mut self, principal: &Principal, person: &Principal) -> Result<(), String> {
        let person = self.person_of(person).clone();
        if person == *principal {
            return Err(format!("{principal}: a name stands for another one, not for itself"));
        }
        if self.kept.people.values().any(|target| target == principal) {
            return Err(format!("{principal}: other names stand for it already"));
        }
        self.kept.people.insert(principal.clone(), person);
        Ok(())
    }

    fn register_principal(&mut self, principal: &Principal) -> Result<(), String> {
        if !self.kept.principals.contains(principal) {
            if self.kept.principals.len() >= PRINCIPALS_MAX {
                return Err(format!("a cluster knows {PRINCIPALS_MAX} principals at most"));
            }
            self.kept.principals.push(principal.clone());
        }
        Ok(())
    }

    fn enforce(&mut self, by: Principal, at: u64) -> Result<(), String> {
        if self.kept.closed.is_some() {
            return Ok(());
        }
        let is_officer = |powers: &EffectivePermissions| powers.has_permission(Permission::GrantAccess);
        if !self.powers.get(&by).is_some_and(is_officer) {
            return Err(format!("{by} is not a security officer: one of them puts grants in force"));
        }
        let officers = self.officers();
        if officers < OFFICERS_MIN {
            return Err(format!(
                "{OFFICERS_MIN} security officers are needed, as one releases what another grants; so far: {officers}"
            ));
        }
        self.kept.closed = Some(Closed { at, by });
        self.kept.grants_version = self.kept.grants_version.saturating_add(1);
        Ok(())
    }

    /// How many people are security officers, whatever names they have.
    pub fn officers(&self) -> usize {
        let officers = self.kept.grants.iter().filter(|grant| {
            grant.revoked_at.is_none() && grant.role.permissions().has(Permission::GrantAccess)
        });
        officers.map(|grant| self.person_of(&grant.principal)).collect::<BTreeSet<_>>().len()
    }

    /// The person who has this name, among others perhaps.
    pub fn person_of<'a>(&'a self, principal: &'a Principal) -> &'a Principal {
        self.kept.people.get(principal).unwrap_or(principal)
    }

    /// How strictly grants are taken.
    pub fn mode(&self) -> Mode {
        match (&self.kept.closed, self.kept.grants.is_empty()) {
            (Some(_), _) => Mode::Closed,
            (None, true) => Mode::Open,
            (None, false) => Mode::Watched,
        }
    }

    /// Whether nothing was ever granted or proposed.
    pub fn is_empty(&self) -> bool {
        self.kept == AccessState::default()
    }

    /// Lists of revoked certificates, in PEM; empty where the cluster was told of none.
    pub fn revoked(&self) -> &str {
        &self.kept.revoked
    }

    /// How many changes there were: by it a record says which grants were in force.
    pub fn version(&self) -> u32 {
        self.kept.version
    }

    /// How many of the changes were of who may do what: shards' logs have to come so far.
    pub fn grants_version(&self) -> u32 {
        self.kept.grants_version
    }

    /// What comes next into the log of a shard that has heard of so many changes; `None` where it has all.
    pub fn update(&self, since: u32) -> Option<Update> {
        let state = &self.kept;
        if since >= state.grants_version {
            return None;
        }
        let missing = state.changed.iter().filter(|(_, version)| **version > since);
        let mut missing: Vec<(u32, &Principal)> = missing.map(|(principal, version)| (*version, principal)).collect();
        missing.sort_unstable();
        let mut roles: BTreeMap<&Principal, Vec<HeldRole>> = BTreeMap::new();
        for grant in state.grants.iter().filter(|grant| grant.revoked_at.is_none()) {
            roles.entry(&grant.principal).or_default().push(HeldRole {
                role: grant.role,
                scope: grant.scope.clone(),
                granted_by: grant.granted_by.clone(),
                released_by: grant.released_by.clone(),
            });
        }
        let (mut changed, mut bytes, mut version) = (Vec::new(), 0, since);
        let total = missing.len();
        for (changed_at, principal) in missing {
            let roles = roles.remove(principal).unwrap_or_default();
            let entitlement = Entitlement { who: principal.clone(), person: state.people.get(principal).cloned(), roles };
            let length = serde_json::to_vec(&entitlement).map_or(0, |json| json.len());
            if !changed.is_empty() && bytes + length > UPDATE_BYTES {
                break;
            }
            (bytes, version) = (bytes + length, changed_at);
            changed.push(entitlement);
        }
        let is_last = changed.len() == total;
        let version = if is_last { state.grants_version } else { version };
        Some(Update { version, is_last, is_closed: is_last && state.closed.is_some(), changed })
    }

    /// All that somebody may do, by all roles together; how far each reaches is another matter.
    pub fn permissions(&self, principal: &Principal) -> Permissions {
        let anyone = Permissions::of(&[Permission::Anyone]);
        self.powers.get(principal).map_or(anyone, |powers| powers.permissions().with(anyone))
    }

    /// By which number the books' log knows somebody; 0 is nobody known.
    pub fn number(&self, principal: &Principal) -> u16 {
        self.powers.get(principal).map_or(0, EffectivePermissions::number)
    }

    /// Who has a number.
    pub fn principal_by_number(&self, number: u16) -> Option<&Principal> {
        self.kept.principals.get(usize::from(number).checked_sub(1)?)
    }

    /// All grants there ever were, in the order in which they were given.
    pub fn grants(&self) -> &[Grant] {
        &self.kept.grants
    }

    /// What waited or waits for a second person.
    pub fn proposals(&self) -> &Proposals {
        &self.kept.proposals
    }

    /// What everybody may do.
    pub fn holders(&self) -> &PermissionTable {
        &self.powers
    }

    /// As [`Holders::judge`].
    ///
    /// # Errors
    /// As there.
    pub fn authorize(&self, principal: Option<&Principal>, operation: Operation) -> Result<&EffectivePermissions, Rejection> {
        self.powers.check_role(principal, operation)
    }

    /// As [`Holders::admit`].
    ///
    /// # Errors
    /// As there.
    pub fn admit(
        &self,
        principal: Option<&Principal>,
        approval_stage: ApprovalRole,
        operation: Operation,
        events: impl Iterator<Item = EventAttributes>,
    ) -> Result<(), Rejection> {
        self.powers.authorize(principal, approval_stage, operation, events)
    }
}
