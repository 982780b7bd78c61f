//! Tests grant changes, proposals, and maker-checker approval by two distinct people.

use fen_access::access::AccessCommand;
use fen_access::check::{ApprovalRole, EventAttributes, ScopeCheckResult};
use fen_access::proposal::{PENDING_PROPOSALS_MAX, PROPOSAL_CONTENT_BYTES_MAX, PROPOSAL_LIFETIME_MS};
use fen_access::role::Permission;
use fen_access::{
    AccessChange, AccessChangeError, AccessControl, AccessDenial, Operation, Principal, Proposal,
    ProposalError, Role, Scope,
};

fn principal(name: &str) -> Principal {
    name.parse().unwrap()
}

fn grant(name: &str, role: Role, scope: Scope) -> AccessCommand {
    AccessCommand::Grant { principal: principal(name), role, scope, person: None }
}

fn order(order: AccessCommand, by: &str, at: u64, proposal: Option<u64>) -> AccessChange {
    AccessChange::GrantOrRevokeRole { command: order, by: Some(principal(by)), at, proposal }
}

/// Applies a change to a copy first, as the cluster directory does, so that a rejection changes nothing.
fn change(access: &mut AccessControl, change: AccessChange) -> Result<(), AccessChangeError> {
    let mut changed = access.clone();
    changed.apply_change(change)?;
    *access = changed;
    Ok(())
}

/// Returns a cluster with enforced grants for two security officers, a teller and two loan officers.
fn with_enforced_grants() -> AccessControl {
    let mut access = AccessControl::default();
    assert_eq!(access.mode_name(), "open");
    let roles = [
        ("sun", Role::SecurityOfficer),
        ("wu", Role::SecurityOfficer),
        ("clerk-1", Role::Teller),
        ("li", Role::LoanOfficer),
        ("he", Role::LoanOfficer),
    ];
    for (name, role) in roles {
        change(&mut access, order(grant(name, role, Scope::default()), "sun", 1, None)).unwrap();
    }
    assert_eq!(access.mode_name(), "open");
    change(&mut access, AccessChange::EnforceGrants { by: principal("sun"), at: 2 }).unwrap();
    assert_eq!(access.mode_name(), "closed");
    access
}

fn propose(access: &mut AccessControl, operation: Operation, content: &str, by: &str, at: u64) -> Proposal {
    let proposal = Proposal::new(operation, "text".into(), content.into(), principal(by), at);
    change(access, AccessChange::Propose(proposal.clone())).unwrap();
    access.proposals().find_pending_duplicate(&proposal).unwrap().clone()
}

fn approve(
    access: &mut AccessControl,
    proposal: &Proposal,
    by: &str,
    at: u64,
) -> Result<(), AccessChangeError> {
    let (id, hash) = (proposal.id, proposal.approval_hash());
    change(access, AccessChange::ApproveProposal { id, hash, by: principal(by), at })
}

#[test]
fn enforcement_requires_two_security_officers() {
    let mut access = AccessControl::default();
    let officer = |name: &str| grant(name, Role::SecurityOfficer, Scope::default());
    let close = |by: &str| AccessChange::EnforceGrants { by: principal(by), at: 9 };
    assert_eq!(change(&mut access, close("sun")), Err(AccessChangeError::NotAnOfficer(principal("sun"))));
    change(&mut access, order(officer("sun"), "sun", 1, None)).unwrap();
    assert_eq!(
        change(&mut access, close("sun")),
        Err(AccessChangeError::TooFewOfficersToStartEnforcing { min: 2, count: 1 })
    );
    // An alias of the same person does not count as a second officer.
    let alias = AccessCommand::Grant {
        principal: principal("sun-admin"),
        role: Role::SecurityOfficer,
        scope: Scope::default(),
        person: Some(principal("sun")),
    };
    change(&mut access, order(alias, "sun", 2, None)).unwrap();
    assert_eq!(
        change(&mut access, close("sun")),
        Err(AccessChangeError::TooFewOfficersToStartEnforcing { min: 2, count: 1 })
    );
    change(&mut access, order(officer("wu"), "sun", 3, None)).unwrap();
    change(&mut access, close("wu")).unwrap();
    assert!(change(&mut access, order(officer("node/1"), "sun", 4, None)).is_err());
}

#[test]
fn role_changes_need_approval_and_two_security_officers_must_remain() {
    let mut access = with_enforced_grants();
    let request = grant("clerk-2", Role::Teller, Scope::default());
    let unapproved = change(&mut access, order(request.clone(), "sun", 3, None));
    assert_eq!(unapproved, Err(AccessChangeError::ApprovalRequired));

    let content = serde_json::to_string(&request).unwrap();
    let proposal = propose(&mut access, Operation::Grant, &content, "sun", 3);
    let early = change(&mut access, order(request.clone(), "sun", 3, Some(proposal.id)));
    assert!(early.is_err(), "not approved yet");
    assert_eq!(
        approve(&mut access, &proposal, "sun", 4),
        Err(AccessChangeError::SelfApproval { id: proposal.id, requester: principal("sun") })
    );
    assert_eq!(
        approve(&mut access, &proposal, "clerk-1", 4).unwrap_err().to_string(),
        "grant: person/clerk-1 lacks the role security_officer"
    );
    approve(&mut access, &proposal, "wu", 4).unwrap();
    let other = grant("clerk-2", Role::PaymentFileApprover, Scope::default());
    assert!(
        change(&mut access, order(other, "sun", 5, Some(proposal.id))).is_err(),
        "an approval is bound to its content"
    );
    for _twice in 0..2 {
        change(&mut access, order(request.clone(), "sun", 5, Some(proposal.id))).unwrap();
    }
    let granted = access.grants().last().unwrap();
    assert_eq!(
        (&granted.granted_by, &granted.approved_by),
        (&Some(principal("sun")), &Some(principal("wu")))
    );
    assert_eq!(access.grants().len(), 6, "a repeated request is applied once");

    // Replaying an approved grant does not restore a revoked role.
    let revoke = AccessCommand::Revoke { principal: principal("clerk-2"), role: None };
    let revocation =
        propose(&mut access, Operation::Grant, &serde_json::to_string(&revoke).unwrap(), "wu", 5);
    approve(&mut access, &revocation, "sun", 5).unwrap();
    change(&mut access, order(revoke, "wu", 5, Some(revocation.id))).unwrap();
    approve(&mut access, &proposal, "wu", 6).unwrap();
    change(&mut access, order(request, "sun", 6, Some(proposal.id))).unwrap();
    assert!(access.authorize(Some(&principal("clerk-2")), Operation::CreateTransfers).is_err());

    let revoke = AccessCommand::Revoke { principal: principal("wu"), role: None };
    let content = serde_json::to_string(&revoke).unwrap();
    let proposal = propose(&mut access, Operation::Grant, &content, "sun", 6);
    approve(&mut access, &proposal, "wu", 6).unwrap();
    let last = change(&mut access, order(revoke, "sun", 7, Some(proposal.id)));
    assert_eq!(last, Err(AccessChangeError::OfficersMustRemain { min: 2 }));
}

#[test]
fn alias_cannot_approve_own_proposal() {
    let mut access = AccessControl::default();
    change(&mut access, order(grant("li", Role::LoanOfficer, Scope::default()), "sun", 1, None)).unwrap();
    let second = AccessCommand::Grant {
        principal: principal("service/li-desk"),
        role: Role::LoanOfficer,
        scope: Scope::default(),
        person: Some(principal("li")),
    };
    change(&mut access, order(second, "sun", 1, None)).unwrap();
    let proposal = propose(&mut access, Operation::WriteOff, "loan 17", "li", 2);
    for name in ["li", "LI", "person/li", "service/li-desk"] {
        assert_eq!(
            approve(&mut access, &proposal, name, 3),
            Err(AccessChangeError::SelfApproval { id: proposal.id, requester: principal("li") }),
            "{name}"
        );
    }
    approve(&mut access, &proposal, "he", 3).unwrap();
    // A principal that has aliases cannot become an alias itself, which would create cycles.
    let cycle = AccessCommand::Grant {
        principal: principal("li"),
        role: Role::Reader,
        scope: Scope::default(),
        person: Some(principal("service/li-desk")),
    };
    assert!(change(&mut access, order(cycle, "sun", 4, None)).is_err());
}

#[test]
fn proposal_is_bound_to_content_expires_and_can_be_withdrawn() {
    let mut access = with_enforced_grants();
    let proposal = propose(&mut access, Operation::WriteOff, "loan 17", "li", 10);
    let repeated = propose(&mut access, Operation::WriteOff, "loan 17", "li", 11);
    assert_eq!(
        (repeated.id, access.proposals().iter().count()),
        (proposal.id, 1),
        "a repeated request returns the same proposal"
    );

    let other = Proposal { encoded_request: "loan 18".into(), ..proposal.clone() };
    assert_ne!(other.approval_hash(), proposal.approval_hash());
    assert_eq!(approve(&mut access, &other, "he", 12), Err(ProposalError::HashMismatch(other.id).into()));
    assert!(approve(&mut access, &proposal, "clerk-1", 12).unwrap_err().to_string().contains("loan_officer"));
    let late = approve(&mut access, &proposal, "he", 10 + PROPOSAL_LIFETIME_MS);
    assert_eq!(late, Err(ProposalError::NoLongerPending { id: proposal.id, status: "expired" }.into()));
    let withdraw = |id, by: &str| AccessChange::WithdrawProposal { id, by: principal(by), at: 13 };
    assert!(change(&mut access, withdraw(proposal.id, "clerk-1")).is_err());
    change(&mut access, withdraw(proposal.id, "li")).unwrap();
    assert_eq!(
        approve(&mut access, &proposal, "he", 14),
        Err(ProposalError::NoLongerPending { id: proposal.id, status: "withdrawn" }.into())
    );
    assert_eq!(
        approve(&mut access, &Proposal { id: 99, ..proposal }, "he", 14),
        Err(ProposalError::NotFound(99).into())
    );

    let long = Proposal::new(
        Operation::WriteOff,
        String::new(),
        "x".repeat(PROPOSAL_CONTENT_BYTES_MAX + 1),
        principal("li"),
        15,
    );
    assert_eq!(
        change(&mut access, AccessChange::Propose(long)),
        Err(ProposalError::ContentTooLarge { bytes: PROPOSAL_CONTENT_BYTES_MAX + 1 }.into())
    );
    for loan in 0..PENDING_PROPOSALS_MAX {
        propose(&mut access, Operation::WriteOff, &format!("loan {loan}"), "li", 16);
    }
    let more = Proposal::new(Operation::WriteOff, String::new(), "one more".into(), principal("li"), 16);
    assert_eq!(change(&mut access, AccessChange::Propose(more)), Err(ProposalError::TooManyPending.into()));
}

#[test]
fn access_commands_have_readable_descriptions() {
    let scope = Scope { ledgers: [156].into(), amount_limit: Some(5_000_000), ..Scope::default() };
    let description = grant("clerk-1", Role::Teller, scope).to_string();
    assert_eq!(description, "person/clerk-1 becomes teller, in CNY, amount limit 50,000.00 CNY");
    let revoke = |role| AccessCommand::Revoke { principal: principal("wu"), role }.to_string();
    assert_eq!(revoke(None), "person/wu has no role any more");
    assert_eq!(revoke(Some(Role::Teller)), "person/wu is no teller any more");
}

#[test]
fn grant_is_limited_to_its_scope() {
    let mut access = AccessControl::default();
    let yuan = Scope { ledgers: [156].into(), amount_limit: Some(5_000_000), ..Scope::default() };
    change(&mut access, order(grant("clerk-1", Role::Teller, yuan.clone()), "sun", 1, None)).unwrap();
    let covers = |access: &AccessControl, ledger, amount| {
        let powers = access.authorize(Some(&principal("clerk-1")), Operation::CreateTransfers).unwrap();
        powers.covers(Permission::Pay, &EventAttributes { ledger, amount, ..EventAttributes::default() })
    };
    assert_eq!(covers(&access, 156, 5_000_000), ScopeCheckResult::WithinScope);
    assert_eq!(covers(&access, 156, 5_000_001), ScopeCheckResult::AboveLimit(5_000_000));
    assert_eq!(covers(&access, 840, 1), ScopeCheckResult::LedgerOutOfScope);
    let events = [(156, 9_000_000), (840, 1)].map(|(ledger, amount)| EventAttributes {
        ledger,
        amount,
        ..EventAttributes::default()
    });
    let admit = |events: &[EventAttributes]| {
        let events = events.iter().copied();
        access
            .authorize_events(
                Some(&principal("clerk-1")),
                ApprovalRole::Maker,
                Operation::CreateTransfers,
                events,
            )
            .unwrap_err()
    };
    assert!(matches!(admit(&events[..1]), AccessDenial::NeedsApproval { .. }));
    assert!(
        matches!(admit(&events), AccessDenial::OutOfScope { .. }),
        "no approval is requested for an out-of-scope event"
    );
    // A second role adds to the first. Granting the same role again replaces it.
    let dollars = Scope { ledgers: [840].into(), ..Scope::default() };
    change(&mut access, order(grant("clerk-1", Role::PaymentFileApprover, dollars), "sun", 2, None)).unwrap();
    assert_eq!(covers(&access, 840, u128::MAX), ScopeCheckResult::WithinScope);
    let more = Scope { amount_limit: Some(9_000_000), ..yuan };
    change(&mut access, order(grant("clerk-1", Role::Teller, more), "sun", 3, None)).unwrap();
    assert_eq!(covers(&access, 156, 9_000_000), ScopeCheckResult::WithinScope);
    // Each event in a batch is authorised independently of earlier events.
    let batch = [(156, 9_000_000), (840, u128::MAX), (156, 1), (840, 1), (156, 9_000_001), (0, 1)];
    let batch =
        batch.map(|(ledger, amount)| EventAttributes { ledger, amount, ..EventAttributes::default() });
    let authorize = |events: &[EventAttributes]| {
        let events = events.iter().copied();
        access.authorize_events(
            Some(&principal("clerk-1")),
            ApprovalRole::Maker,
            Operation::CreateTransfers,
            events,
        )
    };
    assert_eq!(authorize(&batch[..4]), Ok(()));
    assert!(matches!(authorize(&batch), Err(AccessDenial::NeedsApproval { .. })));
    assert_eq!(access.grants().iter().filter(|grant| grant.was_active_at(2)).count(), 2);
    assert_eq!(access.grants()[0].revoked_at, Some(3));

    change(
        &mut access,
        order(AccessCommand::Revoke { principal: principal("clerk-1"), role: None }, "sun", 4, None),
    )
    .unwrap();
    assert!(access.authorize(Some(&principal("clerk-1")), Operation::CreateTransfers).is_err());
    assert_eq!(access.principal_number(&principal("clerk-1")), 1, "the log can still identify the principal");
    assert_eq!(access.principal_by_number(1), Some(&principal("clerk-1")));
    assert_eq!((access.principal_by_number(0), access.principal_number(&principal("nobody"))), (None, 0));

    let json = serde_json::to_string(&access).unwrap();
    assert_eq!(serde_json::from_str::<AccessControl>(&json).unwrap(), access);
}

fn grant_alone(
    access: &mut AccessControl,
    by: &str,
    name: &str,
    role: Role,
) -> Result<(), AccessChangeError> {
    let command =
        AccessCommand::Grant { principal: principal(name), role, scope: Scope::default(), person: None };
    let mut changed = access.clone();
    changed.apply_change(AccessChange::GrantOrRevokeRole {
        command,
        by: Some(principal(by)),
        at: 2,
        proposal: None,
    })?;
    *access = changed;
    Ok(())
}

#[test]
fn administrator_acts_alone_until_two_officers_take_over() {
    let mut access = AccessControl::default();
    let appoint = |name| AccessChange::AppointAdministrator {
        principal: principal(name),
        by: principal("node/1"),
        at: 1,
    };
    access.apply_change(appoint("root")).unwrap();
    access.apply_change(appoint("thief")).unwrap();
    assert_eq!(access.mode_name(), "administered");
    assert!(!access.permission_table().has_role(&principal("thief")), "only the first appointment counts");

    let command = AccessCommand::Revoke { principal: principal("root"), role: None };
    let resign =
        AccessChange::GrantOrRevokeRole { command, by: Some(principal("root")), at: 2, proposal: None };
    assert!(matches!(access.clone().apply_change(resign), Err(AccessChangeError::OfficersMustRemain { .. })));

    let close = AccessChange::EnforceGrants { by: principal("root"), at: 3 };
    grant_alone(&mut access, "root", "sun", Role::SecurityOfficer).unwrap();
    assert!(access.clone().apply_change(close.clone()).is_err(), "an administrator is not a second officer");
    assert!(grant_alone(&mut access, "sun", "sun", Role::Teller).is_err(), "an officer never grants alone");
    grant_alone(&mut access, "root", "wu", Role::SecurityOfficer).unwrap();
    access.apply_change(close).unwrap();
    assert_eq!(access.mode_name(), "closed");
    assert!(grant_alone(&mut access, "root", "root", Role::Teller).is_err());
    access.apply_change(appoint("root")).unwrap();
    assert!(!access.permission_table().has_role(&principal("root")), "initialising again appoints nobody");
}

#[test]
fn upgrade_leaves_services_their_rights_and_limits_human_tellers() {
    let mut access = AccessControl::default();
    for name in ["anna", "service/cards"] {
        grant_alone(&mut access, "sun", name, Role::Teller).unwrap();
    }
    let version = access.grants_version();
    access.convert_teller_services();
    let is_limited =
        |name| access.permission_table().get(&principal(name)).unwrap().is_limited_to_cash(Permission::Pay);
    assert_eq!((is_limited("anna"), is_limited("service/cards")), (true, false));
    assert_eq!(
        access.next_grants_update(version).unwrap().changed_principals[0].roles[0].role,
        Role::PaymentService
    );
}
