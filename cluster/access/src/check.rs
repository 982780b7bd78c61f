//! Authorises one request: checks that a role allows it and that it is within the grant's scope.
//!
//! This check is on the hot path of every payment. Effective permissions are therefore computed when grants
//! change, and a request costs one bit test. A batch under a scoped grant costs one or two comparisons per
//! event.

use crate::grant::{DEFAULT_CASH_CODE, Scope, format_amount};
use crate::operation::{ApprovalPolicy, Operation};
use crate::principal::{Principal, PrincipalKind};
use crate::role::{Permission, Permissions, Role};
use std::collections::{BTreeSet, HashMap};
use std::hash::{BuildHasherDefault, DefaultHasher};
use thiserror::Error;

/// The product of an event that can affect loans of any product. Only a grant without a product scope covers it.
pub const ANY_PRODUCT: u128 = u128::MAX;

/// The ledger of an event that can affect any currency. Only a grant without a ledger scope covers it.
pub const ANY_LEDGER: u32 = u32::MAX;

/// The attributes of one event that scopes apply to. Zero means none or unknown.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct EventAttributes {
    /// The event's currency.
    pub ledger: u32,
    /// The product of a loan.
    pub product: u128,
    /// The amount in minor units. For a linked chain, this is the running total.
    pub amount: u128,
    /// The total that the user has moved without approval that day, including this event.
    pub daily_total: u128,
}

/// The caller's role in maker-checker approval.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ApprovalRole {
    /// The maker, who requests the operation.
    Maker,
    /// The checker, who approves another user's request.
    Checker,
}

/// The result of checking an event against a scope, ordered from least to most permissive.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ScopeCheckResult {
    /// The ledger is out of scope.
    LedgerOutOfScope,
    /// The product is out of scope.
    ProductOutOfScope,
    /// The amount exceeds this limit and needs maker-checker approval.
    AboveLimit(u128),
    /// The day's total exceeds this limit and needs maker-checker approval.
    AboveDailyLimit(u128),
    /// The event is within scope.
    WithinScope,
}

/// A grant's scope and permissions, in a form optimised for checking events.
#[derive(Clone, PartialEq, Eq, Debug)]
struct CompiledScope {
    permissions: Permissions,
    ledgers: Vec<u32>,
    products: Vec<u128>,
    amount_limit: Option<u128>,
    daily_limit: Option<u128>,
}

impl CompiledScope {
    /// Returns whether an event is within the scope, as nearly all are.
    fn allows(&self, event: &EventAttributes) -> bool {
        let is_allowed = |all: &[u128], one: u128| one == 0 || all.is_empty() || all.contains(&one);
        (event.ledger == 0 || self.ledgers.is_empty() || self.ledgers.contains(&event.ledger))
            && is_allowed(&self.products, event.product)
            && self.amount_limit.is_none_or(|up_to| event.amount <= up_to)
            && self.daily_limit.is_none_or(|per_day| event.daily_total <= per_day)
    }

    fn check_event(&self, event: &EventAttributes) -> ScopeCheckResult {
        if event.ledger != 0 && !self.ledgers.is_empty() && !self.ledgers.contains(&event.ledger) {
            return ScopeCheckResult::LedgerOutOfScope;
        }
        if event.product != 0 && !self.products.is_empty() && !self.products.contains(&event.product) {
            return ScopeCheckResult::ProductOutOfScope;
        }
        match (self.amount_limit, self.daily_limit) {
            (Some(up_to), _) if event.amount > up_to => ScopeCheckResult::AboveLimit(up_to),
            (_, Some(per_day)) if event.daily_total > per_day => ScopeCheckResult::AboveDailyLimit(per_day),
            (Some(_) | None, Some(_) | None) => ScopeCheckResult::WithinScope,
        }
    }
}

/// These close the whole bank's books, after work that a role for some currencies or products could do only in part.
const CLOSING: Permissions = Permissions::from_slice(&[Permission::CloseDays, Permission::ClosePeriods]);

/// A principal's effective permissions from all of their roles.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct EffectivePermissions {
    principal_number: u16,
    all_permissions: Permissions,
    /// The [`CLOSING`] permissions of roles whose scope excludes them.
    withheld_permissions: Permissions,
    /// The permissions that have no scope restriction.
    unscoped_permissions: Permissions,
    scopes: Vec<CompiledScope>,
    /// The permissions that also apply to all of the bank's own accounts: those of every role except `teller`.
    bank_account_permissions: Permissions,
    /// The codes of the bank's accounts to which a teller's permissions apply.
    cash_codes: Vec<u16>,
}

/// The effective permissions of a caller who has no role.
pub(crate) static NO_PERMISSIONS: EffectivePermissions = EffectivePermissions {
    principal_number: 0,
    all_permissions: Permissions::NONE,
    withheld_permissions: Permissions::NONE,
    unscoped_permissions: Permissions::NONE,
    scopes: Vec::new(),
    bank_account_permissions: Permissions::NONE,
    cash_codes: Vec::new(),
};

impl EffectivePermissions {
    /// Creates an empty set of permissions for the principal with this number in the ledger's log.
    pub(crate) fn new(principal_number: u16) -> Self {
        Self { principal_number, ..Self::default() }
    }

    /// Returns the principal's number in the ledger's log.
    pub fn number(&self) -> u16 {
        self.principal_number
    }

    pub(crate) fn add_role(&mut self, role: Role, scope: &Scope) {
        let is_partial = role != Role::Operator && !(scope.ledgers.is_empty() && scope.products.is_empty());
        let permissions = if is_partial { role.permissions().without(CLOSING) } else { role.permissions() };
        self.withheld_permissions = self.withheld_permissions.union(role.permissions().without(permissions));
        self.all_permissions = self.all_permissions.union(permissions);
        if role != Role::Teller {
            self.bank_account_permissions = self.bank_account_permissions.union(permissions);
        } else if scope.cash_codes.is_empty() {
            self.cash_codes.push(DEFAULT_CASH_CODE);
        } else {
            self.cash_codes.extend(&scope.cash_codes);
        }
        if scope.is_unrestricted() {
            self.unscoped_permissions = self.unscoped_permissions.union(permissions);
            return;
        }
        let numbers =
            |products: &BTreeSet<String>| products.iter().filter_map(|id| id.parse().ok()).collect();
        self.scopes.push(CompiledScope {
            permissions,
            ledgers: scope.ledgers.iter().copied().collect(),
            products: numbers(&scope.products),
            amount_limit: scope.amount_limit,
            daily_limit: scope.daily_limit,
        });
    }

    /// Returns the permissions of all roles.
    pub(crate) fn permissions(&self) -> Permissions {
        self.all_permissions
    }

    /// Returns whether any of the roles has a permission.
    pub fn has_permission(&self, permission: Permission) -> bool {
        self.all_permissions.has(permission)
    }

    /// Returns whether a permission is unrestricted, so that individual events need no check.
    pub fn is_unrestricted(&self, permission: Permission) -> bool {
        self.unscoped_permissions.has(permission)
    }

    /// Returns whether a permission applies only to customers' accounts and cash.
    pub fn is_limited_to_cash(&self, permission: Permission) -> bool {
        self.has_permission(permission) && !self.bank_account_permissions.has(permission)
    }

    /// Returns the codes of the bank's accounts that count as cash, which only a teller has.
    pub fn cash_codes(&self) -> &[u16] {
        &self.cash_codes
    }

    /// Returns whether the principal has a daily limit.
    pub fn has_daily_limit(&self) -> bool {
        self.scopes.iter().any(|scopes| scopes.daily_limit.is_some())
    }

    /// Iterates over the scopes in which a permission applies.
    fn scopes_for(&self, permission: Permission) -> impl Iterator<Item = &CompiledScope> {
        self.scopes.iter().filter(move |scopes| scopes.permissions.has(permission))
    }

    /// Returns the ledgers to which a permission is restricted, in ascending order, or `None` if it is not
    /// restricted by ledger.
    pub fn permitted_ledgers(&self, permission: Permission) -> Option<Vec<u32>> {
        let scopes = || self.scopes_for(permission);
        if self.unscoped_permissions.has(permission) || scopes().any(|scopes| scopes.ledgers.is_empty()) {
            return None;
        }
        let ledgers: BTreeSet<u32> = scopes().flat_map(|scopes| scopes.ledgers.iter().copied()).collect();
        Some(ledgers.into_iter().collect())
    }

    /// Checks one event against a permission, using the most permissive grant.
    pub fn covers(&self, permission: Permission, event: &EventAttributes) -> ScopeCheckResult {
        if self.unscoped_permissions.has(permission) {
            return ScopeCheckResult::WithinScope;
        }
        let coverages = self.scopes_for(permission).map(|scopes| scopes.check_event(event));
        coverages.max().unwrap_or(ScopeCheckResult::LedgerOutOfScope)
    }
}

impl EffectivePermissions {
    /// Returns the reason why an event is outside the grants, if it is.
    pub(crate) fn out_of_scope_denial(
        &self,
        principal: &Principal,
        approval_role: ApprovalRole,
        operation: Operation,
        event: &EventAttributes,
    ) -> Option<AccessDenial> {
        let out_of_scope = |subject: String| {
            Some(AccessDenial::OutOfScope { principal: principal.clone(), operation, subject })
        };
        let coverage = self.covers(operation.permission(), event);
        // If only the ledger knows the event's currency, use that of the grants, provided that there is
        // exactly one.
        let ledger = match self.permitted_ledgers(operation.permission()).as_deref() {
            Some([only]) if event.ledger == 0 => *only,
            Some(_) | None => event.ledger,
        };
        let limit = match coverage {
            ScopeCheckResult::WithinScope => return None,
            ScopeCheckResult::LedgerOutOfScope if ledger == ANY_LEDGER => {
                return out_of_scope("consents, which apply to all currencies".to_owned());
            }
            ScopeCheckResult::LedgerOutOfScope => return out_of_scope(format!("ledger {ledger}")),
            ScopeCheckResult::ProductOutOfScope if event.product == ANY_PRODUCT => {
                return out_of_scope(
                    "holds and collateral, which can secure loans of any product".to_owned(),
                );
            }
            ScopeCheckResult::ProductOutOfScope => return out_of_scope(format!("product {}", event.product)),
            ScopeCheckResult::AboveLimit(up_to) => format_amount(ledger, up_to),
            ScopeCheckResult::AboveDailyLimit(per_day) => format!("{} a day", format_amount(ledger, per_day)),
        };
        match (operation.approval_policy(), approval_role) {
            (ApprovalPolicy::Never, _) | (ApprovalPolicy::Always, ApprovalRole::Maker) => None,
            // The user who approves a file is already its checker.
            (ApprovalPolicy::AboveAmount, ApprovalRole::Maker) if operation != Operation::ReleaseFile => {
                Some(AccessDenial::NeedsApproval {
                    operation,
                    reason: format!(
                        "the amount exceeds the limit of {limit} that {principal} may move without approval"
                    ),
                })
            }
            (ApprovalPolicy::AboveAmount, ApprovalRole::Maker)
            | (ApprovalPolicy::AboveAmount | ApprovalPolicy::Always, ApprovalRole::Checker) => {
                out_of_scope(format!("this amount; the limit is {limit}"))
            }
        }
    }
}

/// The effective permissions of all principals, computed from the active grants: either the cluster
/// directory's, or those at a position in a shard's log.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct PermissionTable(HashMap<Principal, EffectivePermissions, BuildHasherDefault<DefaultHasher>>);

impl FromIterator<(Principal, EffectivePermissions)> for PermissionTable {
    fn from_iter<T: IntoIterator<Item = (Principal, EffectivePermissions)>>(holders: T) -> Self {
        Self(holders.into_iter().collect())
    }
}

impl PermissionTable {
    /// Returns a principal's effective permissions, if they were ever granted a role.
    pub fn get(&self, principal: &Principal) -> Option<&EffectivePermissions> {
        self.0.get(principal)
    }

    /// Returns whether a principal holds any role.
    pub fn has_role(&self, principal: &Principal) -> bool {
        self.get(principal).is_some_and(|held| held.all_permissions != Permissions::NONE)
    }

    /// Returns whether a principal needs no approval, as an administrator does.
    pub fn acts_alone(&self, principal: Option<&Principal>) -> bool {
        principal
            .and_then(|principal| self.get(principal))
            .is_some_and(|held| held.has_permission(Permission::ActAlone))
    }

    pub(crate) fn entry_mut(&mut self, principal: &Principal) -> &mut EffectivePermissions {
        self.0.entry(principal.clone()).or_default()
    }

    pub(crate) fn remove(&mut self, principal: &Principal) {
        self.0.remove(principal);
    }

    /// Returns a principal's effective permissions if they allow the operation.
    /// [`EffectivePermissions::covers`] checks the scope.
    ///
    /// # Errors
    /// Returns an error that names the roles with the missing permission.
    pub fn check_role(
        &self,
        principal: Option<&Principal>,
        operation: Operation,
    ) -> Result<&EffectivePermissions, AccessDenial> {
        if operation.permission() == Permission::ViewStatus {
            return Ok(principal.and_then(|principal| self.0.get(principal)).unwrap_or(&NO_PERMISSIONS));
        }
        let Some(principal) = principal else { return Err(AccessDenial::Unauthenticated { operation }) };
        if principal.kind() == PrincipalKind::Node {
            return Err(AccessDenial::NodeCertificateUsed { principal: principal.clone(), operation });
        }
        match self.0.get(principal) {
            Some(effective) if effective.has_permission(operation.permission()) => Ok(effective),
            Some(effective) if effective.withheld_permissions.has(operation.permission()) => {
                let subject = "the whole bank, whose books this closes".to_owned();
                Err(AccessDenial::OutOfScope { principal: principal.clone(), operation, subject })
            }
            Some(_) | None => Err(AccessDenial::MissingRole { principal: principal.clone(), operation }),
        }
    }

    /// Authorises an operation completely: the role, the scope of each event, and the need for maker-checker
    /// approval.
    ///
    /// # Errors
    /// Returns a rejection that describes what is missing.
    pub fn authorize(
        &self,
        principal: Option<&Principal>,
        approval_role: ApprovalRole,
        operation: Operation,
        events: impl Iterator<Item = EventAttributes>,
    ) -> Result<(), AccessDenial> {
        let effective = self.check_role(principal, operation)?;
        let permission = operation.permission();
        if !effective.is_unrestricted(permission)
            && let Some(principal) = principal
        {
            // Most events in a batch share a currency, so cache the limit for it.
            let (mut ledger, mut up_to) = (0, None);
            let uncovered = events.filter(|event| {
                let is_plain = event.product == 0;
                if is_plain && event.ledger == ledger && up_to.is_some_and(|up_to| event.amount <= up_to) {
                    return false;
                }
                let scoped = effective.scopes_for(permission).find(|scoped| scoped.allows(event));
                if let Some(scoped) = scoped.filter(|scoped| is_plain && scoped.daily_limit.is_none()) {
                    (ledger, up_to) = (event.ledger, Some(scoped.amount_limit.unwrap_or(u128::MAX)));
                }
                scoped.is_none()
            });
            let results = uncovered
                .map(|event| effective.out_of_scope_denial(principal, approval_role, operation, &event));
            combine_authorization_results(results.map(|rejection| rejection.map_or(Ok(()), Err)))?;
        }
        if approval_role == ApprovalRole::Maker
            && operation.approval_policy() == ApprovalPolicy::Always
            && !effective.has_permission(Permission::ActAlone)
        {
            return Err(AccessDenial::NeedsApproval {
                operation,
                reason: "it always needs maker-checker approval".to_owned(),
            });
        }
        Ok(())
    }
}

/// The reason why a request is denied, and what would allow it.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum AccessDenial {
    /// The caller presented no credentials.
    #[error(
        "{}: the caller is not authenticated: use a certificate from `fen access issue`, or a token \
         from the bank's issuer",
        .operation.name()
    )]
    Unauthenticated {
        /// The requested operation.
        operation: Operation,
    },
    /// The caller used a node certificate, which is valid only between peers.
    #[error("{}: {principal} is a node, not a client: use a certificate from `fen access issue`", .operation.name())]
    NodeCertificateUsed {
        /// The node's principal.
        principal: Principal,
        /// The requested operation.
        operation: Operation,
    },
    /// None of the caller's roles allows the operation.
    #[error("{}: {principal} lacks the role {}", .operation.name(), Role::role_names_with_permission(.operation.permission()))]
    MissingRole {
        /// The caller.
        principal: Principal,
        /// The requested operation.
        operation: Operation,
    },
    /// The request is outside the scope of the caller's role.
    #[error("{}: the role of {principal} does not reach {subject}", .operation.name())]
    OutOfScope {
        /// The caller.
        principal: Principal,
        /// The requested operation.
        operation: Operation,
        /// The ledger, product or amount that is out of scope.
        subject: String,
    },
    /// The operation needs maker-checker approval.
    #[error("{}: {reason}: a second person has to release it", .operation.name())]
    NeedsApproval {
        /// The requested operation.
        operation: Operation,
        /// The reason why approval is needed.
        reason: String,
    },
}

impl AccessDenial {
    /// Returns a short label for metrics and the audit log.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Unauthenticated { .. } => "nobody_named",
            Self::NodeCertificateUsed { .. } => "node_is_no_client",
            Self::MissingRole { .. } => "role_missing",
            Self::OutOfScope { .. } => "out_of_scope",
            Self::NeedsApproval { .. } => "second_person_needed",
        }
    }
}

/// Combines several authorisation results. An outright denial takes precedence over the need for approval.
///
/// # Errors
/// Returns the first outright denial, or else the first request for approval.
pub fn combine_authorization_results(
    results: impl Iterator<Item = Result<(), AccessDenial>>,
) -> Result<(), AccessDenial> {
    let mut approval_needed = Ok(());
    for rejection in results.filter_map(Result::err) {
        match rejection {
            AccessDenial::NeedsApproval { .. } if approval_needed.is_ok() => approval_needed = Err(rejection),
            AccessDenial::NeedsApproval { .. } => {}
            AccessDenial::Unauthenticated { .. }
            | AccessDenial::NodeCertificateUsed { .. }
            | AccessDenial::MissingRole { .. }
            | AccessDenial::OutOfScope { .. } => return Err(rejection),
        }
    }
    approval_needed
}
