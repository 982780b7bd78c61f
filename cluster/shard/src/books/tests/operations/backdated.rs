//! Operations on other dates: backdated before the last event, dated in a closed month, and reversed days
//! later.

use super::requests::{request_for, reversal_request};
use super::*;

/// The expected status of a loan event that is backdated before the last event, which is dated today. Events
/// are validated against each other in date order.
const BACKDATED_CASES: &[(CustomerAction, &str, &str)] = &[
    (CustomerAction::Repay, "created", "the money may have arrived earlier"),
    (CustomerAction::Prepay, "created", "the money may have arrived earlier"),
    (CustomerAction::Charge, "created", "the loan existed"),
    (CustomerAction::Waive, "exceeds_owed", "nothing was charged by then"),
    (CustomerAction::Recover, "loan_not_written_off", "it was not written off by then"),
    (CustomerAction::ChargeBack, "exceeds_repaid", "nothing was repaid by then"),
    (CustomerAction::Refund, "exceeds_overpaid", "nothing was overpaid by then"),
    (CustomerAction::Reschedule, "created", "the loan existed"),
    (CustomerAction::ChargeOff, "created", "the loan existed"),
    (CustomerAction::WriteOff, "created", "the loan existed"),
    (CustomerAction::SellLoan, "created", "the loan existed"),
    (CustomerAction::WaiveDebt, "created", "the loan existed"),
    (CustomerAction::SettleLoan, "created", "the loan existed"),
];

fn backdated_request(operation: CustomerAction) -> String {
    request_for(operation).replacen('{', r#"{"effective_on":"2025-12-20","#, 1)
}

#[test]
fn backdated_events_are_validated_in_date_order() {
    for (operation, expected_status, reason) in BACKDATED_CASES {
        for layout in [ShardTopology::OneBook, ShardTopology::TwoShards] {
            let mut fixture = OperationFixture::new(layout, true);
            fixture.set_up_prerequisites(*operation);
            let (case, ledger) =
                (format!("{operation:?}, backdated, {layout:?}: {reason}"), fixture.net_balances());
            assert_eq!(fixture.send(&backdated_request(*operation)), *expected_status, "{case}");
            fixture.assert_consistent(&case);
            if *expected_status == "created" && fixture.reverse_operation(*operation, &case) {
                assert_eq!(fixture.net_balances(), ledger, "{case}, reversed");
            }
            // A closed month rejects every kind of event.
            fixture = OperationFixture::new(layout, true);
            fixture.set_up_prerequisites(*operation);
            assert!(fixture.establish_condition(MonthClosed, *operation));
            let ledger = fixture.net_balances();
            assert_eq!(fixture.send(&backdated_request(*operation)), "period_is_closed", "{case}");
            assert_eq!(fixture.net_balances(), ledger, "{case}");
        }
    }
}

/// After the reversal, every account matches a bank in which the operation never happened.
#[test]
fn late_reversal_restores_all_balances() {
    let operations = ACTIONS.iter().filter(|operation| {
        reversal_request(**operation).is_some() && operation.kind() != PostOrVoidReservation
    });
    for (operation, layout) in operations.flat_map(|operation| {
        [ShardTopology::OneBook, ShardTopology::TwoShards].map(|layout| (*operation, layout))
    }) {
        let case = format!("{operation:?}, {layout:?}");
        let [mut fixture, mut control] = [true, false].map(|is_executed| {
            let mut fixture = OperationFixture::new(layout, true);
            fixture.set_up_prerequisites(operation);
            if is_executed {
                assert_eq!(fixture.execute(operation), "created", "{case}");
            }
            fixture.run_day_end_through("2026-02-10");
            fixture
        });
        assert!(fixture.reverse_operation(operation, &case));
        assert_eq!(fixture.net_balances(), control.net_balances(), "{case}");
        for fixture in [&mut fixture, &mut control] {
            fixture.run_day_end_through("2026-03-31");
        }
        assert_eq!(fixture.net_balances(), control.net_balances(), "{case}, after further day-ends");
        fixture.assert_consistent(&case);
    }
}

/// A sale below face value: by the time it is reversed, the bank has earned part of the discount.
#[test]
fn reversing_a_sale_refunds_its_discount() {
    for layout in [ShardTopology::OneBook, ShardTopology::TwoShards] {
        let [mut fixture, mut control] = [true, false].map(|is_executed| {
            let mut fixture = OperationFixture::new(layout, true);
            fixture.set_up_prerequisites(CustomerAction::SellClaimPart);
            if is_executed {
                fixture.send_expecting_created(
                    &request_for(CustomerAction::SellClaimPart)
                        .replace(r#""price":"100""#, r#""price":"60""#),
                );
            }
            fixture.run_day_end_through("2026-06-30");
            fixture
        });
        let earned = fixture
            .net_balances()
            .into_iter()
            .filter(|(id, _)| fen_book::receivables::is_discount_income_account(*id));
        assert!(earned.map(|(_, net)| net).sum::<i128>() > 0, "some discount has been earned by now");
        let reversal = reversal_request(CustomerAction::SellClaimPart)
            .unwrap()
            .replace(r#""price":"100""#, r#""price":"60""#);
        fixture.send_expecting_created(&reversal);
        for fixture in [&mut fixture, &mut control] {
            fixture.run_day_end_through("2026-07-02");
        }
        assert_eq!(fixture.net_balances(), control.net_balances(), "{layout:?}");
    }
}
