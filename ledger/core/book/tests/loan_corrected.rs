//! Rules that were corrected after the first release. Newer loans use the corrected rule, and older loans
//! keep the original.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::world;

use fen_book::Behaviour;
use fen_book::loan::classes::{Class, ProbationPolicy};
use fen_book::loan::contract::{InterestOn, Prepayment, SettlementDay};
use fen_book::loan::control::Role;
use fen_book::loan::fees::{FeeRule, Fees, LateFee};
use fen_book::loan::money::Money;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening, Reschedule};
use fen_book::loan::product::{Product, SpecifiedTerms};
use fen_book::loan::status::LoanStatus;
use fen_book::loan::subsidy::Subsidy;
use fen_book::loan::view::LoanState;
use fen_book::{AccountId, Amount, BusinessDate, LoanNumber};
use fen_terms::{Accrual, Amortisation, Day, InterestMethod, LaterDraws, Percent, Period, PeriodUnit, Rate};
use proptest::prelude::*;
use world::{ANNA, LoanFixture, date, microloan, opening, percent};

fn world(product: &Product, behaviour: Behaviour) -> LoanFixture {
    let mut world = LoanFixture::new(product);
    world.book.set_behaviour_version(behaviour);
    world
}

/// A draw on a three-month loan whose draws are all spread over the whole term.
fn whole_term_draw(amount: u128, rate: Rate) -> LoanAction {
    let terms = SpecifiedTerms {
        rate: Some(rate),
        periods: Some(3),
        later_draws: Some(LaterDraws::WholeTerm),
        ..SpecifiedTerms::default()
    };
    LoanAction::Disburse(Box::new(Opening { terms, ..opening(amount) }))
}

fn principal(world: &LoanFixture) -> Vec<i128> {
    world.view().rows.iter().map(|row| row.due.principal.get()).collect()
}

#[test]
fn later_draw_keeps_past_instalments_unchanged() {
    for (behaviour, expected, late) in
        [(Behaviour::V2, [30_000, 60_000, 90_000], 0), (Behaviour::V1, [60_000, 60_000, 60_000], 14)]
    {
        let mut world = world(&microloan(), behaviour);
        let free = Rate::annual(Percent::ZERO);
        assert_eq!(world.apply_action("2026-01-01", whole_term_draw(90_000, free)), LoanStatus::Created);
        assert_eq!(world.day_end("2026-01-31"), LoanStatus::Created);
        assert_eq!(world.repay("2026-02-01", 30_000), LoanStatus::Created);
        assert_eq!(world.day_end("2026-02-14"), LoanStatus::Created);
        assert_eq!(world.apply_action("2026-02-15", whole_term_draw(90_000, free)), LoanStatus::Created);
        assert_eq!(principal(&world), expected, "{behaviour}");
        assert_eq!(world.view().standing.days_past_due, late, "{behaviour}");
    }
}

#[test]
fn first_loan_without_a_date_is_dated_by_the_clock() {
    for (behaviour, expected) in [(Behaviour::V6, "2026-03-02"), (Behaviour::V5, "1970-01-01")] {
        let mut world = world(&microloan(), behaviour);
        // Noon on 2026-03-02.
        world.clock = 1_772_452_800_000_000_000;
        let act = LoanAction::Disburse(Box::new(opening(90_000)));
        let order =
            LoanOperation { id: 7, loan_id: LoanNumber(1), effective_on: BusinessDate::default(), act };
        assert_eq!(world.submit(order.clone()), LoanStatus::Created);
        assert_eq!(world.view().as_of.to_string(), expected, "{behaviour}");
        world.clock += 86_400_000_000_000;
        assert_eq!(world.submit(order), LoanStatus::Exists, "{behaviour}");
    }
}

proptest! {
    /// For any terms, a draw changes nothing that was due by its date, and all principal is scheduled for
    /// repayment.
    #[test]
    fn later_draw_changes_only_future_instalments(
        first in 50_000_u128..10_000_000,
        second in 1_u128..10_000_000,
        day in 1_i64..90,
        rate in 0_u64..30,
        amortisation in proptest::sample::select(vec![Amortisation::EqualInstalment, Amortisation::EqualPrincipal]),
        interest in proptest::sample::select(vec![InterestMethod::Declining, InterestMethod::Flat]),
        interest_on in proptest::sample::select(vec![InterestOn::Schedule, InterestOn::Balance]),
    ) {
        let terms = SpecifiedTerms { amortisation: Some(amortisation), interest: Some(interest), ..microloan().terms };
        let mut world = world(&Product { terms, interest_on, ..microloan() }, Behaviour::V2);
        let rate = Rate::annual(Percent::new(rate, 1).unwrap());
        let start = Day::parse("2026-01-01").unwrap();
        let on = start.plus_days(day).unwrap();
        prop_assert_eq!(world.apply_action("2026-01-01", whole_term_draw(first, rate)), LoanStatus::Created);
        // Pay each instalment on its due date.
        for due in ["2026-02-01", "2026-03-01", "2026-04-01"] {
            if Day::parse(due).unwrap() <= on {
                world.day_end(&Day::parse(due).unwrap().plus_days(-1).unwrap().to_string());
                world.fund_anna(20_000_000);
                let owed = world.view().rows.iter().filter(|row| row.due_on.to_string() == due).map(|row| row.outstanding().total().get()).sum::<i128>();
                if owed > 0 {
                    prop_assert_eq!(world.repay(due, owed.unsigned_abs()), LoanStatus::Created);
                }
            }
        }
        world.day_end(&on.plus_days(-1).unwrap().to_string());
        let due = |world: &LoanFixture| -> Vec<_> {
            world.view().rows.iter().filter(|row| row.due_on <= on).map(|row| (row.due_on, row.due)).collect()
        };
        let before = due(&world);
        prop_assert_eq!(world.apply_action(&on.to_string(), whole_term_draw(second, rate)), LoanStatus::Created);
        prop_assert_eq!(due(&world), before);
        prop_assert_eq!(world.view().overdue.total().get(), 0, "a punctual borrower is not past due");
        let all = principal(&world).iter().sum::<i128>();
        prop_assert_eq!(all, i128::try_from(first + second).unwrap());
    }
}

/// A loan disbursed in January, overdue since February and restructured in June.
fn fixture_with_restructured_loan(product: &Product, behaviour: Behaviour) -> LoanFixture {
    let mut world = world(product, behaviour);
    assert_eq!(world.lend("2026-01-01", 1_000_000), LoanStatus::Created);
    world.day_end("2026-05-31");
    assert_eq!(world.view().standing.class, Class::Substandard);
    let change =
        Reschedule { first_due_on: Some(date("2026-07-01")), periods: Some(24), ..Reschedule::default() };
    assert_eq!(world.apply_action("2026-06-01", LoanAction::Reschedule(change)), LoanStatus::Created);
    world.fund_anna(10_000_000);
    world
}

/// Pays the amount due on the first of each month through `last`, closing the previous day each time.
fn pay_until(world: &mut LoanFixture, last: &str) {
    let mut due = Day::parse("2026-07-01").unwrap();
    while due.to_string().as_str() <= last {
        world.day_end(&due.plus_days(-1).unwrap().to_string());
        let owed = world
            .view()
            .rows
            .iter()
            .filter(|row| row.due_on <= due)
            .map(|row| row.outstanding().total().get())
            .sum::<i128>();
        assert_eq!(world.repay(&due.to_string(), owed.unsigned_abs()), LoanStatus::Created);
        due = due.plus_months(1).unwrap();
    }
}

#[test]
fn draw_on_a_due_date_is_included_in_that_instalment() {
    let free = Rate::annual(Percent::ZERO);
    let principal_after_draw = |behaviour, on| {
        let mut world = world(&microloan(), behaviour);
        assert_eq!(world.apply_action("2026-01-01", whole_term_draw(90_000, free)), LoanStatus::Created);
        world.day_end(&Day::parse(on).unwrap().plus_days(-1).unwrap().to_string());
        assert_eq!(world.apply_action(on, whole_term_draw(90_000, free)), LoanStatus::Created);
        principal(&world)
    };
    assert_eq!(principal_after_draw(Behaviour::V5, "2026-02-01"), [60_000, 60_000, 60_000]);
    assert_eq!(principal_after_draw(Behaviour::V4, "2026-02-01"), [30_000, 60_000, 90_000]);
    assert_eq!(principal_after_draw(Behaviour::V1, "2026-02-01"), [60_000, 60_000, 60_000]);
    assert_eq!(
        principal_after_draw(Behaviour::V5, "2026-03-01"),
        [30_000, 60_000, 90_000],
        "earlier instalments are unchanged"
    );
}

#[test]
fn restructured_loan_is_under_observation_for_a_year() {
    let provision = [percent("1"), percent("2"), percent("25"), percent("50"), percent("100")];
    let product = Product {
        classes: fen_book::loan::classes::Classes { provision, ..microloan().classes },
        ..microloan()
    };
    let mut world = fixture_with_restructured_loan(&product, Behaviour::V2);
    let standing = world.view().standing;
    assert_eq!(
        (standing.days_past_due, standing.class, standing.stage),
        (0, Class::Substandard, 3),
        "the class does not improve"
    );
    assert_eq!(world.control_balance(Role::Provision), -250_000, "a quarter of 10,000.00");
    pay_until(&mut world, "2027-05-01");
    world.day_end("2027-05-31");
    assert_eq!(world.view().standing.class, Class::Normal, "a year of on-time payments");
    assert_eq!(world.view().watched_until, None);

    let old = fixture_with_restructured_loan(&product, Behaviour::V1);
    assert_eq!(
        old.view().standing.class,
        Class::Normal,
        "loans under the first behaviour version have no observation period"
    );
}

#[test]
fn arrears_restart_observation_and_product_can_override_it() {
    let mut world = fixture_with_restructured_loan(&microloan(), Behaviour::V2);
    assert_eq!(world.view().watched_until, Day::parse("2027-06-01"));
    world.day_end("2026-07-10");
    let late = world.view().overdue.total().get().unsigned_abs();
    assert_eq!(world.repay("2026-07-11", late), LoanStatus::Created);
    assert_eq!(world.view().overdue.total().get(), 0);
    assert_eq!(world.view().watched_until, Day::parse("2027-07-11"), "a year from the last overdue day");

    // Since behaviour version 5, observation starts on the next repayment date and lasts at least through the
    // second one.
    let mut world = fixture_with_restructured_loan(&microloan(), Behaviour::V5);
    assert_eq!(world.view().watched_until, Day::parse("2027-07-01"));
    world.day_end("2026-07-10");
    assert_eq!(world.repay("2026-07-11", late), LoanStatus::Created);
    assert_eq!(world.view().watched_until, Day::parse("2027-08-01"));
    let yearly = Reschedule {
        first_due_on: Some(date("2026-12-01")),
        periods: Some(3),
        period: Some(Period { unit: PeriodUnit::Month, every: 12 }),
        ..Reschedule::default()
    };
    assert_eq!(world.apply_action("2026-07-11", LoanAction::Reschedule(yearly)), LoanStatus::Created);
    assert_eq!(world.view().watched_until, Day::parse("2027-12-02"));

    let watch = Some(ProbationPolicy { months: 0, ..ProbationPolicy::default() });
    let world = fixture_with_restructured_loan(&Product { watch, ..microloan() }, Behaviour::V2);
    assert_eq!(world.view().standing.class, Class::Normal);
}

#[test]
fn payment_after_closure_is_a_refundable_overpayment() {
    let mut world = world(&microloan(), Behaviour::V2);
    world.fund_anna(1_000_000);
    assert_eq!(world.lend("2026-01-01", 100_000), LoanStatus::Created);
    let settle = LoanAction::Prepay { account_id: AccountId::ZERO, amount: Amount::new(100_000) };
    assert_eq!(world.apply_action("2026-01-01", settle), LoanStatus::Created);
    assert_eq!(world.view().state, LoanState::Closed);
    assert_eq!(world.repay("2026-01-01", 5_000), LoanStatus::Created);
    let view = world.view();
    assert_eq!((view.state, view.overpaid.get(), view.payoff.get()), (LoanState::Overpaid, 5_000, 0));
    assert_eq!(world.control_balance(Role::Overpaid), -5_000, "the bank owes it");
    let product = &world.book.portfolio().products[0];
    assert_eq!((product.open.loans, product.closed), (0, 1), "no loans are outstanding");
    let refund = LoanAction::Refund { account_id: AccountId::ZERO, amount: Amount::new(5_000) };
    assert_eq!(world.apply_action("2026-01-01", refund), LoanStatus::Created);
    assert_eq!(world.view().state, LoanState::Closed);

    let mut old = self::world(&microloan(), Behaviour::V1);
    old.fund_anna(1_000_000);
    old.lend("2026-01-01", 100_000);
    old.apply_action(
        "2026-01-01",
        LoanAction::Prepay { account_id: AccountId::ZERO, amount: Amount::new(100_000) },
    );
    assert_eq!(old.repay("2026-01-01", 5_000), LoanStatus::LoanClosed);
}

/// 10,000.00 at 0.05 % per day over five months, of which 4,000.00 is repaid on the same day towards future
/// instalments.
#[test]
fn early_settlement_refunds_prepaid_interest() {
    for (behaviour, is_refunded) in [(Behaviour::V5, true), (Behaviour::V4, false)] {
        let mut world = world(&microloan(), behaviour);
        world.lend("2026-01-01", 1_000_000);
        world.fund_anna(100_000);
        assert_eq!(world.repay("2026-01-01", 400_000), LoanStatus::Created);
        let (payoff, interest_paid) = (world.view().payoff, world.view().paid.interest);
        assert!(interest_paid.is_positive(), "the paid instalments include their interest");
        assert_eq!(payoff == Money::new(600_000), is_refunded);
        let amount = payoff.to_amount();
        let settlement = LoanAction::Prepay { account_id: AccountId::ZERO, amount };
        assert_eq!(world.apply_action("2026-01-01", settlement), LoanStatus::Created);
        assert_eq!(world.view().state, LoanState::Closed);
        assert_eq!(world.control_balance(Role::InterestIncome) == 0, is_refunded);
        assert_eq!(world.view().paid.principal, Money::new(1_000_000));
    }
}

/// 0.05 % per day on 10,000.00 is 5.00. There are 40 days from 1 January to 10 February.
#[test]
fn restructuring_day_accrues_interest_once() {
    for (behaviour, days) in [(Behaviour::V5, 40), (Behaviour::V4, 41)] {
        let product = Product { settlement_day: SettlementDay::BearsInterest, ..microloan() };
        let mut world = world(&product, behaviour);
        world.lend("2026-01-01", 1_000_000);
        world.day_end("2026-01-09");
        let before = world.view().payoff;
        let first_due_on = Some(date("2026-02-10"));
        let restructure = Reschedule { first_due_on, periods: Some(5), ..Reschedule::default() };
        assert_eq!(
            world.apply_action("2026-01-10", LoanAction::Reschedule(restructure)),
            LoanStatus::Created
        );
        assert_eq!(world.view().payoff == before, behaviour == Behaviour::V5, "{behaviour}");
        let due = Day::parse("2026-02-10").unwrap();
        let rows = world.view().rows;
        let interest = rows.iter().filter(|row| row.due_on <= due).map(|row| row.due.interest);
        assert_eq!(interest.sum::<Money>(), Money::new(days * 500), "{behaviour}");
    }
}

#[test]
fn subsidy_covers_an_extended_term() {
    let subsidy = Subsidy {
        party: 9,
        points: percent("1"),
        share_max: percent("50"),
        borrower_max: Some(Money::new(300_000)),
    };
    let product = Product { subsidy: Some(subsidy), ..microloan() };
    let subsidised = |periods: u16, longer: Option<u16>| {
        let mut world = world(&product, Behaviour::V5);
        let terms = SpecifiedTerms { periods: Some(periods), ..opening(1).terms };
        let opening = Opening { terms, ..opening(1_000_000) };
        assert_eq!(
            world.apply_action("2026-01-01", LoanAction::Disburse(Box::new(opening))),
            LoanStatus::Created
        );
        if longer.is_some() {
            let change = Reschedule { periods: longer, ..Reschedule::default() };
            assert_eq!(world.apply_action("2026-01-01", LoanAction::Reschedule(change)), LoanStatus::Created);
        }
        world.view().rows.iter().map(|row| row.subsidised).collect::<Vec<Money>>()
    };
    assert_eq!(subsidised(3, Some(12)), subsidised(12, None));
}

#[test]
fn nothing_is_billed_on_a_loan_that_was_written_off() {
    let rule = FeeRule { amount: Money::new(500), percent: Percent::ZERO };
    let fees = Fees { late: Some(LateFee { rule, after_days: 3 }), ..Fees::default() };
    let mut world = world(&Product { fees, interest_on: InterestOn::Balance, ..microloan() }, Behaviour::V5);
    world.lend("2026-01-31", 9_000_000);
    world.fund_anna(1_000_000);
    world.day_end("2026-02-21");
    assert_eq!(world.apply_action("2026-02-22", LoanAction::WriteOff), LoanStatus::Created);
    let write_off = world.next_id;
    let recover = |amount| LoanAction::Recover { account_id: AccountId::ZERO, amount: Amount::new(amount) };
    for (through, on, amount) in [("2026-04-05", "2026-04-06", 90_000), ("2026-05-26", "2026-05-27", 50_000)]
    {
        world.day_end(through);
        assert_eq!(world.apply_action(on, recover(amount)), LoanStatus::Created);
    }
    let second = world.next_id;
    world.day_end("2026-06-20");
    assert_eq!(
        world.apply_action("2026-06-21", LoanAction::Reverse { event_id: second }),
        LoanStatus::Created
    );
    world.day_end("2026-06-30");
    assert_eq!([Role::FeeReceivable, Role::FeeIncome].map(|role| world.control_balance(role)), [0, 0]);
    assert_eq!(world.view().outstanding.total(), Money::ZERO);
    // The first recovery depends on the write-off.
    let reversal = LoanAction::Reverse { event_id: write_off };
    assert_eq!(world.apply_action("2026-07-01", reversal), LoanStatus::LaterEventsRestOnIt);
}

fn prepay(amount: Money) -> LoanAction {
    LoanAction::Prepay { account_id: AccountId::ZERO, amount: amount.to_amount() }
}

/// Returns Anna's net worth: her account balance plus any overpayment on the loan, minus the payoff amount.
fn net_worth(world: &LoanFixture) -> i128 {
    let view = world.view();
    view.overpaid.get() - view.payoff.get() - world.debit_balance(ANNA)
}

/// 10,000.00 at 0.05 % per day accrues 5.00 per day, or 85.00 for the 17 days until repayment.
#[test]
fn settled_bullet_stops_accruing() {
    let terms = SpecifiedTerms { amortisation: Some(Amortisation::Bullet), ..microloan().terms };
    let product = Product { terms, interest_on: InterestOn::Balance, ..microloan() };
    for (excess, state) in [(0, LoanState::Closed), (7_000, LoanState::Overpaid)] {
        let mut world = world(&product, Behaviour::V5);
        world.lend("2026-01-01", 1_000_000);
        world.fund_anna(100_000);
        world.day_end("2026-01-17");
        assert_eq!(world.view().payoff, Money::new(1_008_500));
        assert_eq!(world.repay("2026-01-18", 1_008_500 + excess), LoanStatus::Created);
        for through in ["2026-01-18", "2026-07-31"] {
            world.day_end(through);
            let view = world.view();
            assert_eq!((view.state, view.overpaid.to_amount().get()), (state, excess));
            assert_eq!(view.outstanding.total(), Money::ZERO);
            assert_eq!(world.control_balance(Role::InterestIncome), -8_500);
        }
    }
}

/// Ten days after disbursement, the borrower owes 10,000.00 plus 50.00 of interest.
#[test]
fn overpayment_is_not_charged_future_interest() {
    for (behaviour, is_settled) in [(Behaviour::V5, true), (Behaviour::V4, false)] {
        for excess in [0, 100_000] {
            let mut world = world(&microloan(), behaviour);
            world.lend("2026-01-01", 1_000_000);
            world.fund_anna(200_000);
            world.day_end("2026-01-10");
            assert_eq!(world.repay("2026-01-11", 1_005_000 + excess), LoanStatus::Created);
            let view = world.view();
            let is_exact = view.overpaid.to_amount().get() == excess
                && view.outstanding.total().is_zero()
                && world.control_balance(Role::InterestIncome) == -5_000;
            assert_eq!(is_exact, is_settled, "{behaviour}, {excess}");
        }
    }
}

#[test]
fn draw_on_an_overpaid_loan_charges_no_interest_on_the_draw_date() {
    for drawn in [60_000, 100_000, 250_000] {
        let mut world = world(&microloan(), Behaviour::V5);
        world.lend("2026-01-01", 1_000_000);
        world.fund_anna(500_000);
        assert_eq!(world.repay("2026-01-01", 1_100_000), LoanStatus::Created);
        let before = net_worth(&world);
        assert_eq!(world.lend("2026-01-01", drawn), LoanStatus::Created);
        assert_eq!(net_worth(&world), before, "{drawn}");
    }
}

/// On 1 February, an instalment of 2,000.00 is due with 31 days' interest on 10,000.00. Once it is paid, that
/// day accrues 4.00.
#[test]
fn due_principal_accrues_nothing_on_settlement_day() {
    let product = Product {
        interest_on: InterestOn::Balance,
        settlement_day: SettlementDay::BearsInterest,
        ..microloan()
    };
    for (behaviour, owed) in [(Behaviour::V5, 1_015_900), (Behaviour::V4, 1_016_000)] {
        let mut world = world(&product, behaviour);
        world.lend("2026-01-01", 1_000_000);
        world.fund_anna(100_000);
        world.day_end("2026-01-31");
        assert_eq!(world.view().payoff, Money::new(owed), "{behaviour}");
    }
    for through in ["2026-01-20", "2026-01-31", "2026-02-10", "2026-03-15"] {
        let mut world = world(&product, Behaviour::V5);
        world.lend("2026-01-01", 1_000_000);
        world.fund_anna(200_000);
        world.day_end(through);
        let on = Day::parse(through).unwrap().plus_days(1).unwrap().to_string();
        assert_eq!(world.apply_action(&on, prepay(world.view().payoff)), LoanStatus::Created);
        assert_eq!(world.view().state, LoanState::Closed, "{on}");
    }
}

#[test]
fn bullet_term_change_matches_loan_opened_with_that_term() {
    let dues = |accrual, periods: u16, other: Option<u16>| {
        let terms = SpecifiedTerms {
            amortisation: Some(Amortisation::Bullet),
            accrual: Some(accrual),
            ..microloan().terms
        };
        let mut world = world(&Product { terms, ..microloan() }, Behaviour::V5);
        let terms = SpecifiedTerms {
            rate: Some(Rate::annual(percent("12"))),
            periods: Some(periods),
            ..SpecifiedTerms::default()
        };
        let opening = Opening { terms, ..opening(1_000_000) };
        assert_eq!(
            world.apply_action("2026-01-31", LoanAction::Disburse(Box::new(opening))),
            LoanStatus::Created
        );
        world.day_end("2026-04-09");
        if other.is_some() {
            let change = LoanAction::Reschedule(Reschedule { periods: other, ..Reschedule::default() });
            assert_eq!(world.apply_action("2026-04-10", change), LoanStatus::Created);
        }
        world.view().rows.iter().map(|row| (row.due_on, row.due)).collect::<Vec<_>>()
    };
    for accrual in [Accrual::Daily, Accrual::PerPeriod] {
        assert_eq!(dues(accrual, 12, Some(8)), dues(accrual, 8, None));
        assert_eq!(dues(accrual, 8, Some(12)), dues(accrual, 12, None));
    }
    let by_month = dues(Accrual::PerPeriod, 12, Some(8));
    assert_eq!(by_month.iter().map(|row| row.1.interest).collect::<Vec<_>>(), [Money::new(80_000)]);
}

/// Half of 10,000.00 is repaid after 90 days, with 450.00 of interest. The other half accrues 2.50 per day
/// for the 153 days until 1 September.
#[test]
fn prepaid_bullet_with_new_term_accrues_on_the_remainder() {
    let terms = SpecifiedTerms { amortisation: Some(Amortisation::Bullet), ..microloan().terms };
    let product = Product { terms, prepayment: Prepayment::ShortenTerm, ..microloan() };
    let mut world = world(&product, Behaviour::V5);
    let terms = SpecifiedTerms { periods: Some(12), ..opening(1).terms };
    let opening = Opening { terms, ..opening(1_000_000) };
    assert_eq!(
        world.apply_action("2026-01-01", LoanAction::Disburse(Box::new(opening))),
        LoanStatus::Created
    );
    world.day_end("2026-03-31");
    assert_eq!(world.apply_action("2026-04-01", prepay(Money::new(545_000))), LoanStatus::Created);
    let term =
        |periods| LoanAction::Reschedule(Reschedule { periods: Some(periods), ..Reschedule::default() });
    assert_eq!(world.apply_action("2026-04-01", term(2)), LoanStatus::PeriodsMustExceedPast);
    assert_eq!(world.apply_action("2026-04-01", term(8)), LoanStatus::Created);
    let rows = world.view().rows;
    let last = rows.last().unwrap();
    assert_eq!((last.due_on.to_string().as_str(), rows.len()), ("2026-09-01", 2));
    assert_eq!((last.due.principal, last.due.interest), (Money::new(500_000), Money::new(38_250)));
}

/// The subsidy covers 25.01 of the interest on 10,000.00 over five months, capped at 30.00 per borrower.
#[test]
fn loan_reserves_only_the_subsidy_it_uses() {
    let subsidy = Subsidy {
        party: 9,
        points: percent("1"),
        share_max: percent("50"),
        borrower_max: Some(Money::new(3_000)),
    };
    let mut world = world(&Product { subsidy: Some(subsidy), ..microloan() }, Behaviour::V5);
    let mut act = |loan_id, act| {
        world.next_id += 1;
        let order = LoanOperation { id: world.next_id, loan_id, effective_on: date("2018-09-11"), act };
        assert_eq!(world.submit(order), LoanStatus::Created);
        let subsidised = |loan| -> i128 {
            let view = world.book.loans().view(loan, world.book.accounts());
            view.map_or(0, |view| view.rows.iter().map(|row| row.subsidised.get()).sum())
        };
        (world.next_id, [1, 2, 3].map(LoanNumber).map(subsidised))
    };
    let lend = || LoanAction::Disburse(Box::new(opening(1_000_000)));
    let (mistake, subsidised) = act(LoanNumber(1), lend());
    assert_eq!(subsidised, [2_501, 0, 0]);
    act(LoanNumber(1), LoanAction::Reverse { event_id: mistake });
    assert_eq!(act(LoanNumber(2), lend()).1, [0, 2_501, 0], "a reversed loan uses no subsidy");
    let (settled, _) = act(LoanNumber(2), prepay(Money::new(1_000_000)));
    assert_eq!(act(LoanNumber(3), lend()).1, [0, 0, 2_501], "neither does a loan settled on its first day");
    let (_, subsidised) = act(LoanNumber(2), LoanAction::Reverse { event_id: settled });
    assert_eq!(subsidised, [0, 499, 2_501], "a reinstated loan gets what the other loan leaves");
}
