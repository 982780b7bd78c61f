//! Loans that exist when behaviour version 6 takes effect: earlier events keep their results, new events
//! follow the corrected rules, and the differences are reported. `LoanFixture` restores a checkpoint and audits it
//! after every command.

use crate::world::{LoanFixture, date, microloan};
use fen_book::Behaviour;
use fen_book::loan::control::Role;
use fen_book::loan::findings::LoanFinding;
use fen_book::loan::order::{LoanAction, Reschedule};
use fen_book::loan::status::LoanStatus;

/// Returns 10,000.00 at 0.05 % a day, of whose five instalments none was paid, on 20 July. Its interest is
/// 155 + 112 + 93 + 60 + 31 = 451.00, and its penalties are 1.50 x (155 + 127 + 96 + 66 + 35) = 718.50.
fn fixture_with_non_accrual_loan() -> LoanFixture {
    let mut world = LoanFixture::new(&microloan());
    world.book.set_behaviour_version(Behaviour::V5);
    assert_eq!(world.lend("2026-01-15", 1_000_000), LoanStatus::Created);
    world.day_end("2026-07-19");
    assert_eq!(world.control_balance(Role::Suspense), -116_950);
    world
}

fn findings(world: &LoanFixture) -> Vec<LoanFinding> {
    world.book.loans().find_loans_needing_review(world.book.accounts(), 0, u32::MAX)
}

#[test]
fn pre_upgrade_write_off_is_unchanged_and_flagged_until_reposted() {
    let mut world = fixture_with_non_accrual_loan();
    assert_eq!(findings(&world), []);
    assert_eq!(world.apply_action("2026-07-20", LoanAction::WriteOff), LoanStatus::Created);
    let event_id = world.next_id;
    world.book.set_behaviour_version(Behaviour::V6);
    world.day_end("2026-07-21");
    assert_eq!(world.control_balance(Role::WrittenOff), 1_116_950);
    let found = findings(&world);
    let differences =
        found[0].differences.iter().map(|found| (found.name, (found.posted - found.correct).get()));
    assert_eq!(
        differences.collect::<Vec<_>>(),
        [("interest income", 45_100), ("penalty income", 71_850), ("write-off expense", 116_950)]
    );
    let note = found[0].to_string();
    assert!(note.contains(" needs review: interest income is "), "{note}");
    assert!(note.contains("(difference 451.00"), "{note}");

    assert_eq!(world.apply_action("2026-07-22", LoanAction::Reverse { event_id }), LoanStatus::Created);
    assert_eq!(world.apply_action("2026-07-20", LoanAction::WriteOff), LoanStatus::Created);
    assert_eq!(world.control_balance(Role::WrittenOff), 1_000_000);
    assert_eq!(world.control_balance(Role::InterestIncome), 0);
    assert_eq!(findings(&world), []);
}

#[test]
fn each_loan_event_uses_its_own_behaviour_version() {
    let first_due_on = Some(date("2026-08-20"));
    let restructure =
        LoanAction::Reschedule(Reschedule { first_due_on, periods: Some(5), ..Reschedule::default() });
    for (behaviour, suspense) in [(Behaviour::V5, 0), (Behaviour::V6, -116_950)] {
        let mut world = fixture_with_non_accrual_loan();
        world.book.set_behaviour_version(behaviour);
        assert_eq!(world.apply_action("2026-07-20", restructure.clone()), LoanStatus::Created);
        world.book.set_behaviour_version(Behaviour::V6);
        // This event recalculates the loan, including the restructuring.
        assert_eq!(world.repay("2026-07-20", 100), LoanStatus::Created);
        world.day_end("2026-07-21");
        assert_eq!(world.control_balance(Role::Suspense), suspense, "{behaviour}");
        assert_eq!(findings(&world).is_empty(), behaviour == Behaviour::V6);
    }
}
