//! Promotion and fencing in the cluster directory.

use super::*;
use crate::directory::DirectoryChange;
use crate::directory::NodeEntry;
use fen_access::access::AccessCommand;
use fen_access::{AccessChange, Role, Scope};

fn sample_standby_directory() -> Directory {
    let entry = NodeEntry { peer_address: "h:1".into(), client_address: "h:2".into() };
    let mut directory = Directory::default();
    directory
        .apply_change(DirectoryChange::Found { nodes: [(1, entry)].into(), shards: 1, replicas: 0 })
        .unwrap();
    directory.standby = Some(Standby::from_backup("north", "c0ffee", "archive".into(), [(0, 7)].into(), 70));
    directory
}

#[test]
fn promotion_needs_two_users_only_when_grants_are_enforced() {
    let mut open = sample_standby_directory();
    assert!(open.read_only_reason().unwrap().contains("is a standby"));
    open.apply_site_change(SiteChange::Promote {
        by: None,
        at: 5,
        accept_data_loss: false,
        is_switchover: false,
    })
    .unwrap();
    assert!(open.read_only_reason().unwrap().contains("taking over"));
    open.apply_site_change(SiteChange::TakenOver {
        change_feed_resume_cursor: "1:1.1.1".into(),
        unconfirmed_fence_reason: String::new(),
        primary_stopped_log_time: None,
    })
    .unwrap();
    assert_eq!((open.read_only_reason(), open.site_failover_count), (None, 1));
    assert_eq!(open.site_takeover.as_ref().map(|takeover| takeover.replicated_log_time), Some(70));

    let mut closed = sample_standby_directory();
    let principal = |name: &str| -> Principal { name.parse().unwrap() };
    let grant = |name: &str, role| AccessChange::GrantOrRevokeRole {
        command: AccessCommand::Grant {
            principal: principal(name),
            role,
            scope: Scope::default(),
            person: None,
        },
        by: None,
        at: 1,
        proposal: None,
    };
    for (name, role) in [
        ("li", Role::Operator),
        ("wang", Role::Operator),
        ("chen", Role::SecurityOfficer),
        ("zhou", Role::SecurityOfficer),
    ] {
        closed.access_control.apply_change(grant(name, role)).unwrap();
    }
    closed.access_control.apply_change(AccessChange::EnforceGrants { by: principal("chen"), at: 2 }).unwrap();
    let request_promotion = |directory: &mut Directory, name: &str, at| {
        directory.apply_site_change(SiteChange::Promote {
            by: Some(principal(name)),
            at,
            accept_data_loss: false,
            is_switchover: false,
        })
    };

    // Each step is a user, whether the user requests a switchover, and whether the promotion is then a switchover.
    for steps in [
        [
            ("li", true, false),
            ("wang", true, true),
            ("li", false, true),
            ("li", false, true),
            ("wang", false, false),
        ],
        [
            ("li", false, false),
            ("wang", true, true),
            ("wang", false, true),
            ("li", false, false),
            ("wang", true, false),
        ],
    ] {
        let mut directory = closed.clone();
        for (name, is_switchover, expected) in steps {
            let by = Some(principal(name));
            let change = SiteChange::Promote { by, at: 5, accept_data_loss: false, is_switchover };
            directory.apply_site_change(change).unwrap();
            assert_eq!(directory.standby.as_ref().unwrap().is_switchover, expected, "{name} in {steps:?}");
        }
    }

    assert!(request_promotion(&mut closed, "chen", 5).is_err(), "a security officer is not an operator");
    for at in [6, 7, 8 + PROMOTION_REQUEST_TTL_MS] {
        request_promotion(&mut closed, "li", at).unwrap();
        assert_eq!(
            closed.standby.as_ref().unwrap().promotion_started_at,
            None,
            "the same user, or the request expired"
        );
    }
    request_promotion(&mut closed, "wang", 9 + PROMOTION_REQUEST_TTL_MS).unwrap();
    assert!(closed.standby.as_ref().unwrap().promotion_started_at.is_some());

    for (name, is_approved) in [("li", false), ("li", false), ("wang", true)] {
        let (by, at) = (Some(principal(name)), 10 + PROMOTION_REQUEST_TTL_MS);
        closed
            .apply_site_change(SiteChange::Promote { by, at, accept_data_loss: true, is_switchover: false })
            .unwrap();
        assert_eq!(closed.standby.as_ref().unwrap().is_data_loss_approved, is_approved, "after {name}");
    }
}

#[test]
fn fence_is_permanent_and_the_highest_term_wins() {
    let mut directory = sample_standby_directory();
    let fence = |site: &str, site_failover_count| {
        SiteChange::Fence(SiteFence { new_primary_site: site.into(), site_failover_count })
    };
    assert!(matches!(directory.apply_site_change(fence("south", 1)), Err(ChangeError::FenceOnStandby)));
    directory.standby = None;
    for (site, site_failover_count) in [("", 0), ("south", 2), ("east", 1)] {
        directory.apply_site_change(fence(site, site_failover_count)).unwrap();
    }
    assert!(directory.read_only_reason().unwrap().contains("site south takes its place"));
}
