//! Checks every operation under every role against a table that a security officer can read.

use fen_access::access::AccessCommand;
use fen_access::check::ApprovalRole;
use fen_access::role::Permission;
use fen_access::{AccessChange, AccessControl, AccessDenial, Operation, Principal, Role, Scope};

/// The permission table. The test of all of a cluster's entry points also uses it
/// (`ops/fen/tests/rights.rs`).
const PERMISSION_TABLE: &str = include_str!("rights.txt");

fn access_with_role(role: Role) -> (AccessControl, Principal) {
    let (mut access, principal): (_, Principal) = (AccessControl::default(), "clerk-1".parse().unwrap());
    let order =
        AccessCommand::Grant { principal: principal.clone(), role, scope: Scope::default(), person: None };
    access
        .apply_change(AccessChange::GrantOrRevokeRole { command: order, by: None, at: 1, proposal: None })
        .unwrap();
    (access, principal)
}

#[test]
fn each_role_is_authorized_as_in_the_permission_table() {
    let lines = PERMISSION_TABLE.split_once("V M D\n").unwrap().1.lines();
    let lines: Vec<Vec<&str>> = lines.map(|line| line.split_whitespace().collect()).collect();
    assert_eq!(lines.len(), Operation::ALL.len(), "each operation has one line");
    for operation in Operation::ALL {
        let line = lines.iter().find(|line| line[0] == operation.name());
        let line = line.unwrap_or_else(|| panic!("{} has no line", operation.name()));
        assert_eq!(Operation::from_name(line[0]), Some(*operation));
        for (cell, role) in line[1..].iter().zip(Role::ALL) {
            let (access, principal) = access_with_role(role);
            let decision = access.authorize(Some(&principal), *operation);
            assert_eq!(decision.is_ok(), *cell != ".", "{} as {role}", operation.name());
            let alone = access.authorize_events(
                Some(&principal),
                ApprovalRole::Maker,
                *operation,
                std::iter::empty(),
            );
            let needs_approval = matches!(alone, Err(AccessDenial::NeedsApproval { .. }));
            assert_eq!(needs_approval, *cell == "2", "{} as {role}", operation.name());
            if let Err(rejection) = decision {
                assert!(matches!(rejection, AccessDenial::MissingRole { .. }), "{rejection}");
                assert!(rejection.to_string().starts_with(operation.name()), "{rejection}");
            }
        }
    }
}

#[test]
fn anonymous_callers_and_nodes_get_only_cluster_status_and_helpful_errors() {
    let (access, _) = access_with_role(Role::Teller);
    let node: Principal = "node/3".parse().unwrap();
    for operation in Operation::ALL {
        if operation.permission() == Permission::ViewStatus {
            assert!(
                access.authorize(None, *operation).is_ok()
                    && access.authorize(Some(&node), *operation).is_ok()
            );
            continue;
        }
        let anonymous_rejection = access.authorize(None, *operation).unwrap_err();
        assert!(anonymous_rejection.to_string().contains("fen access issue"), "{anonymous_rejection}");
        let node_rejection = access.authorize(Some(&node), *operation).unwrap_err();
        assert!(node_rejection.to_string().contains("node/3 is a node"), "{node_rejection}");
    }
    let ungranted: Principal = "clerk-2".parse().unwrap();
    let rejection = access.authorize(Some(&ungranted), Operation::WriteOff).unwrap_err();
    assert_eq!(rejection.to_string(), "write_off: person/clerk-2 lacks the role loan_officer");
}

#[test]
fn role_parsing_ignores_case_and_separators() {
    assert_eq!("Loan-Officer".parse(), Ok(Role::LoanOfficer));
    assert_eq!("security officer".parse(), Ok(Role::SecurityOfficer));
    assert!("boss".parse::<Role>().unwrap_err().to_string().contains("teller"));
}
