//! Checks that a loan's rows stay consistent under any events: no outstanding amount is negative, the
//! principal due equals the amount lent plus the amount credited back, and every payment is in the rows or in
//! the overpaid balance.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use fen_book::Behaviour;
use fen_book::loan::allocation::{Allocation, AllocationTarget, Direction, InAdvance};
use fen_book::loan::contract::{Contract, DownPaymentFrom, InterestOn, Prepayment, SettlementDay};
use fen_book::loan::event::{Event, EventKind};
use fen_book::loan::fees::Fees;
use fen_book::loan::lifecycle::LoanLifecycle;
use fen_book::loan::money::{Component, Money};
use fen_terms::{
    Accrual, Amortisation, Day, DayCount, FlatBase, Grace, InterestMethod, LaterDraws, Percent, Period,
    PeriodUnit, Rate, Rounding, Terms, Timing,
};
use proptest::prelude::*;

const MONTH: Period = Period { unit: PeriodUnit::Month, every: 1 };

fn day(after: i64) -> Day {
    Day::parse("2024-01-01").unwrap().plus_days(after).unwrap()
}

fn contract() -> impl Strategy<Value = Contract> {
    let shape = (
        prop::sample::select(vec![
            Amortisation::EqualInstalment,
            Amortisation::EqualInstalment,
            Amortisation::EqualPrincipal,
            Amortisation::InterestOnly,
            Amortisation::Bullet,
        ]),
        prop::sample::select(vec![
            InterestMethod::Declining,
            InterestMethod::Declining,
            InterestMethod::Flat,
        ]),
        prop::sample::select(vec![Accrual::Daily, Accrual::PerPeriod]),
        prop::sample::select(vec!["0", "7", "36", "300"]),
        1_u16..8,
        0_u16..3,
    );
    let rules = (
        prop::sample::select(InterestOn::ALL.to_vec()),
        prop::sample::select(Prepayment::ALL.to_vec()),
        prop::sample::select(InAdvance::ALL.to_vec()),
        prop::sample::select(SettlementDay::ALL.to_vec()),
        any::<bool>(),
    );
    (shape, rules).prop_map(|(shape, rules)| {
        let (amortisation, interest, accrual, rate, periods, grace) = shape;
        let (interest_on, prepayment, in_advance, settlement_day, principal_first) = rules;
        let mut order: Vec<AllocationTarget> = AllocationTarget::all().collect();
        if principal_first {
            order.sort_by_key(|target| (target.age, target.component != Component::Principal));
        }
        let terms = Terms {
            principal: fen_terms::Money::ZERO,
            rate: Rate::annual(Percent::parse(rate).unwrap()),
            timing: Timing::Regular { periods, period: MONTH, first_due_on: None },
            amortisation,
            interest,
            accrual,
            day_count: DayCount::Actual365,
            disbursed_on: Day::MIN,
            rounding: Rounding::BANKERS,
            down_payment: None,
            flat_base: FlatBase::Financed,
            grace: Grace { principal: grace.min(periods - 1), ..Grace::default() },
            disbursements: Vec::new(),
            later_draws: LaterDraws::RemainingTerm,
            fees: Vec::new(),
        };
        Contract {
            terms,
            allocation: Allocation::new(&order, Direction::Horizontal).unwrap(),
            in_advance,
            prepayment,
            interest_on,
            settlement_day,
            down_payment_from: DownPaymentFrom::Repayment,
            penalty_multiple: None,
            fees: Fees::default(),
            holidays: None,
            subsidy: None,
            subsidy_room: Money::ZERO,
            behaviour: Behaviour::NEWEST,
        }
    })
}

fn event() -> impl Strategy<Value = (i64, EventKind)> {
    let amount = || (1_i128..60_000).prop_map(Money::new);
    let in_advance_rule = prop::option::of(prop::sample::select(InAdvance::ALL.to_vec()));
    let rate = prop::sample::select(vec!["0", "4", "120"]);
    let kind = prop_oneof![
        2 => amount().prop_map(|amount| EventKind::Disburse { amount }),
        6 => (amount(), in_advance_rule).prop_map(|(amount, in_advance)| EventKind::Repay { amount, in_advance }),
        2 => amount().prop_map(|amount| EventKind::Prepay { amount }),
        2 => amount().prop_map(|amount| EventKind::Chargeback { amount }),
        1 => rate.prop_map(|rate| EventKind::ChangeRate { rate: Percent::parse(rate).unwrap() }),
        1 => (1_u16..9).prop_map(|periods| EventKind::ChangePeriods { periods }),
        1 => Just(EventKind::Reamortise),
        1 => Just(EventKind::ChargeOff),
        1 => (0_i64..400, 1_u16..5).prop_map(|(after, periods)| EventKind::Restructure {
            first_due_on: day(after),
            periods,
            rate: None,
            period: None,
        }),
    ];
    (0_i64..300, kind)
}

fn assert_loan_invariants(state: &LoanLifecycle<'_>, paid_in: Money) {
    for row in &state.rows {
        for component in Component::ALL {
            assert!(
                row.outstanding()[component] >= Money::ZERO,
                "a row has a negative outstanding amount: {row:?}"
            );
        }
    }
    let sum =
        |part: fn(&fen_book::loan::row::ScheduleRow) -> Money| state.rows.iter().map(part).sum::<Money>();
    let credited = sum(|row| row.credited);
    let due = sum(|row| row.due.principal);
    assert_eq!(
        due,
        state.drawn() + credited,
        "the principal due equals the amount lent plus the amount credited back"
    );
    let accounted = sum(|row| row.paid.total()) + state.overpaid;
    assert_eq!(accounted, paid_in + credited, "every net payment is accounted for");
}

/// Returns the number of cases to run: `PROPTEST_CASES` if set, otherwise a small default.
fn proptest_case_count() -> u32 {
    std::env::var("PROPTEST_CASES").ok().and_then(|cases| cases.parse().ok()).unwrap_or(40)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: proptest_case_count(), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn schedule_rows_stay_consistent_under_random_events(contract in contract(), generated in prop::collection::vec(event(), 1..9)) {
        let disbursement = EventKind::Disburse { amount: Money::new(100_000) };
        let mut events = vec![Event { id: 1, effective_on: day(0), sequence: 0, kind: disbursement }];
        for (after, kind) in generated {
            let sequence = u64::try_from(events.len()).unwrap();
            let event = Event { id: u128::from(sequence) + 1, effective_on: day(after), sequence, kind };
            events.push(event);
            // Drop an invalid event, as the book would reject it.
            if LoanLifecycle::fold(&contract, &events, day(300)).is_err() {
                events.pop();
                continue;
            }
            let paid_in = events.iter().map(|event| {
                if let EventKind::Repay { amount, .. } | EventKind::Prepay { amount } = event.kind {
                    amount
                } else if let EventKind::Chargeback { amount } = event.kind {
                    -amount
                } else {
                    Money::ZERO
                }
            });
            let paid_in = paid_in.sum();
            for as_of in [300, 330, 500] {
                assert_loan_invariants(&LoanLifecycle::fold(&contract, &events, day(as_of)).unwrap(), paid_in);
            }
        }
    }
}
