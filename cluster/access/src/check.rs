//! Judges one request: whether a role allows it, and whether the grant reaches so far.
//!
//! It stands in the way of every payment. So what somebody may do is worked out when grants change, and a request costs a bit
//! test; a batch under a grant with a scope costs a comparison or two for each event.

use crate::grant::{Scope, format_amount};
use crate::operation::{Operation, ApprovalPolicy};
use crate::principal::{Principal, PrincipalKind};
use crate::role::{Permission, Permissions, Role};
use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasherDefault, DefaultHasher};
use thiserror::Error;

/// What one event touches. Zero is none, or unknown.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct EventAttributes {
    /// Its currency.
    pub ledger: u32,
    /// The product of a loan.
    pub product: u128,
    /// How much it moves, in minor units; of a linked chain all so far.
    pub amount: u128,
    /// How much the person has moved alone that day with it.
    pub daily_total: u128,
}

/// Who looks at it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ApprovalRole {
    /// The one who asks for it.
    Maker,
    /// The one who releases what another one asked for.
    Checker,
}

/// How far the grants reach, the farthest last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Coverage {
    /// Not to this ledger.
    LedgerOutOfScope,
    /// Not to this product.
    ProductOutOfScope,
    /// Up to this amount; a second person may release the rest.
    AboveLimit(u128),
    /// Up to so much a day; a second person may release the rest.
    AboveDailyLimit(u128),
    /// So far.
    Covered,
}

/// A scope as it is compared.
#[derive(Clone, PartialEq, Eq, Debug)]
struct CompiledScope {
    permissions: Permissions,
    ledgers: Vec<u32>,
    products: Vec<u128>,
    up_to: Option<u128>,
    per_day: Option<u128>,
}

impl CompiledScope {
    /// Whether one event is within it: what nearly all are.
    fn allows(&self, event: &EventAttributes) -> bool {
        let is_allowed = |all: &[u128], one: u128| one == 0 || all.is_empty() || all.contains(&one);
        (event.ledger == 0 || self.ledgers.is_empty() || self.ledgers.contains(&event.ledger))
            && is_allowed(&self.products, event.product)
            && self.up_to.is_none_or(|up_to| event.amount <= up_to)
            && self.per_day.is_none_or(|per_day| event.daily_total <= per_day)
    }

    fn covers(&self, event: &EventAttributes) -> Coverage {
        if event.ledger != 0 && !self.ledgers.is_empty() && !self.ledgers.contains(&event.ledger) {
            return Coverage::LedgerOutOfScope;
        }
        if event.product != 0 && !self.products.is_empty() && !self.products.contains(&event.product) {
            return Coverage::ProductOutOfScope;
        }
        match (self.up_to, self.per_day) {
            (Some(up_to), _) if event.amount > up_to => Coverage::AboveLimit(up_to),
            (_, Some(per_day)) if event.daily_total > per_day => Coverage::AboveDailyLimit(per_day),
            (Some(_) | None, Some(_) | None) => Coverage::Covered,
        }
    }
}

/// What somebody may do, by all roles together.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct EffectivePermissions {
    number: u16,
    all: Permissions,
    /// Those that reach everywhere.
    unrestricted: Permissions,
    scopes: Vec<CompiledScope>,
}

/// Nothing at all.
pub(crate) static NO_PERMISSIONS: EffectivePermissions =
    EffectivePermissions { number: 0, all: Permissions::NONE, unrestricted: Permissions::NONE, scopes: Vec::new() };

impl EffectivePermissions {
    /// Nothing yet, for whom the books' log knows by this number.
    pub(crate) fn new(number: u16) -> Self {
        Self { number, ..Self::default() }
    }

    /// By which number the books' log knows them.
    pub fn number(&self) -> u16 {
        self.number
    }

    pub(crate) fn add(&mut self, role: Role, scope: &Scope) {
        let permissions = role.permissions();
        self.all = self.all.with(permissions);
        if scope.is_unrestricted() {
            self.unrestricted = self.unrestricted.with(permissions);
            return;
        }
        let numbers =
            |products: &BTreeSet<String>| products.iter().filter_map(|id| id.parse().ok()).collect();
        self.scopes.push(CompiledScope {
            permissions,
            ledgers: scope.ledgers.iter().copied().collect(),
            products: numbers(&scope.products),
            up_to: scope.up_to,
            per_day: scope.per_day,
        });
    }

    /// The permissions of all roles.
    pub(crate) fn permissions(&self) -> Permissions {
        self.all
    }

    /// Whether any of the roles has a permission.
    pub fn has_permission(&self, permission: Permission) -> bool {
        self.all.has(permission)
    }

    /// Whether a permission reaches everywhere: then no event needs to be looked at.
    pub fn is_unrestricted(&self, permission: Permission) -> bool {
        self.unrestricted.has(permission)
    }

    /// Whether what they move in a day is held against a sum.
    pub fn has_daily_limit(&self) -> bool {
        self.scopes.iter().any(|scopes| scopes.per_day.is_some())
    }

    /// The scopes in which a permission holds.
    fn scopes_for(&self, permission: Permission) -> impl Iterator<Item = &CompiledScope> {
        self.scopes.iter().filter(move |scopes| scopes.permissions.has(permission))
    }

    /// The ledgers to which a permission reaches, rising; `None` where no grant names any.
    pub fn ledgers(&self, permission: Permission) -> Option<Vec<u32>> {
        let scopes = || self.scopes_for(permission);
        if self.unrestricted.has(permission) || scopes().any(|scopes| scopes.ledgers.is_empty()) {
            return None;
        }
        let ledgers: BTreeSet<u32> = scopes().flat_map(|scopes| scopes.ledgers.iter().copied()).collect();
        Some(ledgers.into_iter().collect())
    }

    /// How far a permission reaches for one event: as far as the grant that reaches farthest.
    pub fn covers(&self, permission: Permission, event: &EventAttributes) -> Coverage {
        if self.unrestricted.has(permission) {
            return Coverage::Covered;
        }
        let coverages = self.scopes_for(permission).map(|scopes| scopes.covers(event));
        coverages.max().unwrap_or(Coverage::LedgerOutOfScope)
    }
}

impl EffectivePermissions {
    /// Why an event is not within the grants, if it is not.
    pub(crate) fn rejection(
        &self,
        principal: &Principal,
        approval_role: ApprovalRole,
        operation: Operation,
        event: &EventAttributes,
    ) -> Option<Rejection> {
        let out_of_scope = |subject: String| Some(Rejection::OutOfScope { principal: principal.clone(), operation, subject });
        let coverage = self.covers(operation.permission(), event);
        // Where only the books know the currency, that of the grants, if there is one.
        let ledger = match self.ledgers(operation.permission()).as_deref() {
            Some([only]) if event.ledger == 0 => *only,
            Some(_) | None => event.ledger,
        };
        let limit = match coverage {
            Coverage::Covered => return None,
            Coverage::LedgerOutOfScope => return out_of_scope(format!("ledger {ledger}")),
            Coverage::ProductOutOfScope => return out_of_scope(format!("product {}", event.product)),
            Coverage::AboveLimit(up_to) => format_amount(ledger, up_to),
            Coverage::AboveDailyLimit(per_day) => format!("{} a day", format_amount(ledger, per_day)),
        };
        match (operation.second(), approval_role) {
            (ApprovalPolicy::Never, _) | (ApprovalPolicy::Always, ApprovalRole::Maker) => None,
            // Who releases a file is its second person.
            (ApprovalPolicy::AboveAmount, ApprovalRole::Maker) if operation != Operation::ReleaseFile => {
                Some(Rejection::NeedsApproval {
                    operation,
                    reason: format!("it is more than {principal} may move alone, {limit}"),
                })
            }
            (ApprovalPolicy::AboveAmount, ApprovalRole::Maker) | (ApprovalPolicy::AboveAmount | ApprovalPolicy::Always, ApprovalRole::Checker) => {
                out_of_scope(format!("so far, only {limit}"))
            }
        }
    }
}

/// What everybody may do, worked out from the grants that hold: the directory's, or those at a place of a shard's log.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct PermissionTable(HashMap<Principal, EffectivePermissions, BuildHasherDefault<DefaultHasher>>);

impl FromIterator<(Principal, EffectivePermissions)> for PermissionTable {
    fn from_iter<T: IntoIterator<Item = (Principal, EffectivePermissions)>>(holders: T) -> Self {
        Self(holders.into_iter().collect())
    }
}

impl PermissionTable {
    /// What somebody may do, if they were ever granted anything.
    pub fn get(&self, principal: &Principal) -> Option<&EffectivePermissions> {
        self.0.get(principal)
    }

    pub(crate) fn entry_mut(&mut self, principal: &Principal) -> &mut EffectivePermissions {
        self.0.entry(principal.clone()).or_default()
    }

    pub(crate) fn remove(&mut self, principal: &Principal) {
        self.0.remove(principal);
    }

    /// What somebody may do, if what is asked for is among it. How far it reaches, [`Powers::covers`] says.
    ///
    /// # Errors
    /// The permission that is missing, by the roles that have it.
    pub fn check_role(&self, principal: Option<&Principal>, operation: Operation) -> Result<&EffectivePermissions, Rejection> {
        if operation.permission() == Permission::Anyone {
            return Ok(principal.and_then(|principal| self.0.get(principal)).unwrap_or(&NO_PERMISSIONS));
        }
        let Some(principal) = principal else { return Err(Rejection::Unauthenticated { operation }) };
        if principal.kind() == PrincipalKind::Node {
            return Err(Rejection::Node { principal: principal.clone(), operation });
        }
        match self.0.get(principal) {
            Some(effective) if effective.has_permission(operation.permission()) => Ok(effective),
            Some(_) | None => Err(Rejection::MissingRole { principal: principal.clone(), operation }),
        }
    }

    /// Whether somebody may do all of this: the role, how far it reaches for each event, and whether a second person is needed.
    ///
    /// # Errors
    /// What is missing.
    pub fn authorize(
        &self,
        principal: Option<&Principal>,
        approval_role: ApprovalRole,
        operation: Operation,
        events: impl Iterator<Item = EventAttributes>,
    ) -> Result<(), Rejection> {
        let effective = self.check_role(principal, operation)?;
        let permission = operation.permission();
        if !effective.is_unrestricted(permission)
            && let Some(principal) = principal
        {
            // Most events of a batch are of one currency: how much may be moved there is looked up once.
            let (mut ledger, mut up_to) = (0, None);
            let uncovered = events.filter(|event| {
                let is_plain = event.product == 0;
                if is_plain && event.ledger == ledger && up_to.is_some_and(|up_to| event.amount <= up_to) {
                    return false;
                }
                let scoped = effective.scopes_for(permission).find(|scoped| scoped.allows(event));
                if let Some(scoped) = scoped.filter(|scoped| is_plain && scoped.per_day.is_none()) {
                    (ledger, up_to) = (event.ledger, Some(scoped.up_to.unwrap_or(u128::MAX)));
                }
                scoped.is_none()
            });
            let results = uncovered.map(|event| effective.rejection(principal, approval_role, operation, &event));
            combine_results(results.map(|rejection| rejection.map_or(Ok(()), Err)))?;
        }
        if approval_role == ApprovalRole::Maker && operation.second() == ApprovalPolicy::Always {
            return Err(Rejection::NeedsApproval { operation, reason: "it always needs two".to_owned() });
        }
        Ok(())
    }
}

/// How a refusal ends that a second person can lift.
const NEEDS_APPROVAL_SUFFIX: &str = ": a second person has to release it";

/// Whether a refusal in words, as a shard answers it, is one that a second person can lift.
pub fn needs_approval(rejection: &str) -> bool {
    rejection.ends_with(NEEDS_APPROVAL_SUFFIX)
}

/// Why something is refused, and what would allow it.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum Rejection {
    /// The caller showed nothing that says who asks.
    #[error(
        "{}: nobody is named: use a certificate from `fen access issue`, or a token of the bank's issuer",
        .operation.name()
    )]
    Unauthenticated {
        /// What was asked for.
        operation: Operation,
    },
    /// A node's certificate is for its peers.
    #[error("{}: {principal} is a node, and no client: use a certificate from `fen access issue`", .operation.name())]
    Node {
        /// Which.
        principal: Principal,
        /// What was asked for.
        operation: Operation,
    },
    /// No role allows it.
    #[error("{}: {principal} lacks the role {}", .operation.name(), Role::names_with(.operation.permission()))]
    MissingRole {
        /// Who.
        principal: Principal,
        /// What was asked for.
        operation: Operation,
    },
    /// The role does not reach so far.
    #[error("{}: the role of {principal} does not reach {subject}", .operation.name())]
    OutOfScope {
        /// Who.
        principal: Principal,
        /// What was asked for.
        operation: Operation,
        /// Which ledger or product.
        subject: String,
    },
    /// Somebody else has to agree.
    #[error("{}: {reason}{NEEDS_APPROVAL_SUFFIX}", .operation.name())]
    NeedsApproval {
        /// What was asked for.
        operation: Operation,
        /// Why.
        reason: String,
    },
}

impl Rejection {
    /// In one word, for figures and the audit stream.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Unauthenticated { .. } => "nobody_named",
            Self::Node { .. } => "node_is_no_client",
            Self::MissingRole { .. } => "role_missing",
            Self::OutOfScope { .. } => "out_of_scope",
            Self::NeedsApproval { .. } => "second_person_needed",
        }
    }
}

/// Whether all of it may be done. What somebody may not do at all is no matter for a second person, whatever else is.
///
/// # Errors
/// The first refusal of that kind, or else the first one.
pub fn combine_results(results: impl Iterator<Item = Result<(), Rejection>>) -> Result<(), Rejection> {
    let mut approval_needed = Ok(());
    for rejection in results.filter_map(Result::err) {
        match rejection {
            Rejection::NeedsApproval { .. } if approval_needed.is_ok() => approval_needed = Err(rejection),
            Rejection::NeedsApproval { .. } => {}
            Rejection::Unauthenticated { .. }
            | Rejection::Node { .. }
            | Rejection::MissingRole { .. }
            | Rejection::OutOfScope { .. } => return Err(rejection),
        }
    }
    approval_needed
}
