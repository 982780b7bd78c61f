//! Product features in a loan's lifecycle: fees, non-business days, third parties, restructuring and sale.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::world;

use fen_book::loan::allocation::InAdvance;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::contract::{DownPaymentFrom, InterestOn, Prepayment, SettlementDay};
use fen_book::loan::control::Role;
use fen_book::loan::event::ChargeKind;
use fen_book::loan::fees::{FeeRule, Fees, LateFee};
use fen_book::loan::holidays::{Holidays, Roll};
use fen_book::loan::money::Money;
use fen_book::loan::order::{LoanAction, LoanOperation, Opening, Reschedule};
use fen_book::loan::product::{Funder, LineKind, Product, SpecifiedTerms};
use fen_book::loan::row::RowKind;
use fen_book::loan::status::LoanStatus;
use fen_book::loan::subsidy::{Compensation, Subsidy};
use fen_book::loan::view::LoanState;
use fen_book::{AccountId, Amount, Behaviour, LoanNumber, ProductNumber};
use fen_terms::{Accrual, Amortisation, Day, Grace, InterestMethod, LaterDraws, Period, PeriodUnit, Weekday};
use std::sync::Arc;
use world::{ANNA, LoanFixture, date, microloan, opening, percent};

fn rule(amount: i128, share: &str) -> FeeRule {
    FeeRule { amount: Money::new(amount), percent: percent(share) }
}

fn due_dates(world: &LoanFixture) -> Vec<String> {
    world.view().rows.iter().map(|row| row.due_on.to_string()).collect()
}

fn settle(world: &mut LoanFixture, on: &str, amount: u128) -> LoanStatus {
    let amount = Amount::new(amount);
    world.apply_action(on, LoanAction::Prepay { account_id: AccountId::ZERO, amount })
}

fn restructure(first_due_on: &str, periods: u16) -> LoanAction {
    let first_due_on = Some(date(first_due_on));
    LoanAction::Reschedule(Reschedule { periods: Some(periods), first_due_on, ..Reschedule::default() })
}

#[test]
fn fees_are_withheld_billed_and_charged_once_when_late() {
    let fees = Fees {
        disbursement: Some(rule(0, "1")),
        instalment: Some(rule(300, "0")),
        late: Some(LateFee { rule: rule(1_000, "0"), after_days: 3 }),
    };
    let mut world = LoanFixture::new(&Product { fees, ..microloan() });
    world.lend("2018-09-11", 1_000_000);
    assert_eq!(world.debit_balance(ANNA), -990_000, "1 % is withheld");
    assert_eq!(
        (world.control_balance(Role::FeeIncome), world.control_balance(Role::FeeReceivable)),
        (-10_000, 0)
    );
    world.day_end("2018-10-10");
    assert_eq!(world.control_balance(Role::FeeReceivable), 300, "only the first instalment's fee");
    world.day_end("2018-10-12");
    assert_eq!(world.control_balance(Role::FeeIncome), -10_300);
    world.day_end("2018-10-13");
    assert_eq!(world.control_balance(Role::FeeIncome), -11_300, "three days late");
    world.day_end("2018-10-20");
    assert_eq!(world.control_balance(Role::FeeIncome), -11_300, "once per instalment");
    let forgive =
        |amount| LoanAction::Waive { event_id: 0, forgive: Some((ChargeKind::Fee, Amount::new(amount))) };
    assert_eq!(world.apply_action("2018-10-21", forgive(9_000)), LoanStatus::ExceedsOwed);
    assert_eq!(world.apply_action("2018-10-21", forgive(1_000)), LoanStatus::Created);
    assert_eq!(world.control_balance(Role::Waived), 1_000);
    let owed = world.view().payoff.get();
    world.fund_anna(100_000);
    assert_eq!(settle(&mut world, "2018-10-21", u128::try_from(owed).unwrap() - 1), LoanStatus::Created);
    assert_eq!(world.view().state, LoanState::Active);
    let reversed = LoanAction::Reverse { event_id: world.next_id };
    assert_eq!(world.apply_action("2018-10-21", reversed), LoanStatus::Created);
    assert_eq!(world.view().payoff.get(), owed);
}

#[test]
fn full_settlement_drops_future_instalment_fees() {
    let fees = Fees { instalment: Some(rule(300, "0")), ..Fees::default() };
    let mut world = LoanFixture::new(&Product { fees, ..microloan() });
    world.lend("2018-09-11", 1_000_000);
    let payoff = world.view().payoff.get();
    assert_eq!(payoff, 1_000_300, "the current instalment's fee is owed");
    world.fund_anna(300);
    assert_eq!(settle(&mut world, "2018-09-11", 1_000_300), LoanStatus::Created);
    assert_eq!(world.view().state, LoanState::Closed);
    assert_eq!(world.control_balance(Role::FeeIncome), -300);
}

#[test]
fn write_off_cannot_precede_the_last_draw() {
    let mut world = LoanFixture::new(&microloan());
    world.lend("2018-09-11", 1_000_000);
    world.day_end("2018-09-20");
    world.lend("2018-09-21", 500_000);
    for act in [LoanAction::ChargeOff, LoanAction::WriteOff, LoanAction::Sell { owner: 9 }] {
        assert_eq!(world.apply_action("2018-09-15", act), LoanStatus::EventMustNotPrecedeDisbursement);
    }
    assert_eq!(world.apply_action("2018-09-21", LoanAction::ChargeOff), LoanStatus::Created);
    assert_eq!(world.control_balance(Role::WrittenOff), 1_500_000);
}

#[test]
fn prepayment_above_principal_pays_other_debts() {
    let prepayment = Prepayment::ShortenTerm;
    let mut world = LoanFixture::new(&Product { prepayment, ..microloan() });
    world.lend("2018-09-11", 1_000_000);
    let charge =
        LoanAction::Charge { kind: ChargeKind::Fee, amount: Amount::new(5_000), due_on: date("2018-12-11") };
    assert_eq!(world.apply_action("2018-09-11", charge), LoanStatus::Created);
    world.fund_anna(10_000);
    assert_eq!(settle(&mut world, "2018-09-11", 1_002_000), LoanStatus::Created);
    let view = world.view();
    assert_eq!((view.outstanding.principal, view.outstanding.fees), (Money::ZERO, Money::new(3_000)));
    assert_eq!(settle(&mut world, "2018-09-11", 3_000), LoanStatus::Created);
    assert_eq!(world.view().state, LoanState::Closed);
}

#[test]
fn instalments_paid_in_advance_keep_their_principal_when_the_term_is_shortened() {
    let prepayment = Prepayment::ShortenTerm;
    let mut world =
        LoanFixture::new(&Product { prepayment, in_advance: InAdvance::LastInstalments, ..microloan() });
    world.lend("2018-09-11", 1_000_000);
    let last =
        LoanAction::Repay { account_id: AccountId::ZERO, amount: Amount::new(400_000), in_advance: None };
    assert_eq!(world.apply_action("2018-09-11", last), LoanStatus::Created);
    let paid: Vec<i128> = world.view().rows.iter().map(|row| row.paid.principal.get()).collect();
    assert_eq!(settle(&mut world, "2018-09-11", 500_000), LoanStatus::Created);
    let view = world.view();
    assert!(view.rows.iter().all(|row| row.outstanding().principal >= Money::ZERO), "{:?}", view.rows);
    assert_eq!(view.outstanding.principal.get(), 500_000 - paid.iter().sum::<i128>());
}

#[test]
fn credit_line_opening_is_reversible_while_undrawn() {
    let mut world = LoanFixture::new(&microloan());
    let line = LoanAction::OpenLine(Box::new(opening(1_000_000)));
    assert_eq!(world.apply_action("2018-09-11", line.clone()), LoanStatus::Created);
    let opened = world.next_id;
    assert_eq!(world.lend("2018-09-11", 100_000), LoanStatus::Created);
    let drawn = world.next_id;
    let reverse = |event_id| LoanAction::Reverse { event_id };
    assert_eq!(world.apply_action("2018-09-11", reverse(opened)), LoanStatus::LineDrawn);
    assert_eq!(world.apply_action("2018-09-11", reverse(drawn)), LoanStatus::Created);
    assert_eq!(world.view().state, LoanState::Approved);
    assert_eq!(world.apply_action("2018-09-11", reverse(opened)), LoanStatus::Created);
    assert_eq!(world.view().state, LoanState::Cancelled);
    assert_eq!(world.book.portfolio().products[0].approved, 0);
    assert_eq!(world.lend("2018-09-11", 100_000), LoanStatus::LoanClosed);
    assert_eq!(world.apply_action("2018-09-11", line), LoanStatus::LoanExists);
    assert_eq!(world.apply_action("2018-09-11", reverse(opened)), LoanStatus::EventAlreadyReversed);
}

#[test]
fn debt_is_reamortised_or_restructured_with_a_new_period() {
    let mut world = LoanFixture::new(&microloan());
    world.lend("2018-09-11", 1_000_000);
    world.day_end("2018-11-20");
    assert_eq!(world.view().standing.days_past_due, 41);
    let reamortise = Reschedule { is_reamortisation: true, ..Reschedule::default() };
    assert_eq!(world.apply_action("2018-11-21", LoanAction::Reschedule(reamortise)), LoanStatus::Created);
    let view = world.view();
    assert_eq!(view.standing.days_past_due, 0);
    let future_rows: Vec<_> = view.rows.iter().filter(|row| row.due.principal.is_positive()).collect();
    let actual: Vec<_> = future_rows
        .iter()
        .map(|row| (row.due_on.to_string(), row.due.principal.get(), row.due.interest.get()))
        .collect();
    // 20 days at 0.05 % on the full principal, then 31 days on two thirds and 31 days on one third.
    let expected =
        [("2018-12-11", 333_333, 10_000), ("2019-01-11", 333_333, 10_333), ("2019-02-11", 333_334, 5_167)];
    assert_eq!(actual, expected.map(|(due, principal, interest)| (due.to_owned(), principal, interest)));
    let arrears = view.rows.iter().find(|row| row.kind == RowKind::Arrears).unwrap();
    assert_eq!(arrears.due.interest.get(), 15_000 + 12_400 + 3_000, "two instalments and ten days");
    let weekly = Period { unit: PeriodUnit::Week, every: 2 };
    let by_weeks = Reschedule {
        first_due_on: Some(date("2018-12-03")),
        periods: Some(3),
        period: Some(weekly),
        ..Reschedule::default()
    };
    let without_first_due = Reschedule { first_due_on: None, ..by_weeks };
    assert_eq!(
        world.apply_action("2018-11-21", LoanAction::Reschedule(without_first_due)),
        LoanStatus::RescheduleMustNameOne
    );
    assert_eq!(world.apply_action("2018-11-21", LoanAction::Reschedule(by_weeks)), LoanStatus::Created);
    let instalments = world.view().rows.into_iter().filter(|row| row.due.principal.is_positive());
    let days: Vec<String> = instalments.map(|row| row.due_on.to_string()).collect();
    assert_eq!(days, ["2018-12-03", "2018-12-17", "2018-12-31"]);
}

#[test]
fn settlement_can_charge_interest_to_the_next_due_date() {
    let product = Product { settlement_day: SettlementDay::BearsToNextDueDay, ..microloan() };
    for interest_on in [InterestOn::Schedule, InterestOn::Balance] {
        let mut world = LoanFixture::new(&Product { interest_on, ..product.clone() });
        world.lend("2018-09-11", 1_000_000);
        assert_eq!(world.view().payoff.get(), 1_000_000, "no interest has accrued yet");
        world.day_end("2018-09-20");
        assert_eq!(world.view().payoff.get(), 1_015_000, "thirty days, not ten");
        world.fund_anna(15_000);
        assert_eq!(settle(&mut world, "2018-09-21", 1_015_000), LoanStatus::Created);
        assert_eq!(world.view().state, LoanState::Closed);
        world.day_end("2018-10-20");
        assert_eq!(world.control_balance(Role::InterestIncome), -15_000);
    }
}

#[test]
fn draw_after_maturity_gets_a_new_schedule() {
    let mut world = LoanFixture::new(&microloan());
    let line = LoanAction::OpenLine(Box::new(opening(1_000_000)));
    assert_eq!(world.apply_action("2018-09-11", line), LoanStatus::Created);
    world.lend("2018-09-11", 1_000_000);
    world.fund_anna(45_700);
    assert_eq!(world.repay("2018-09-11", 1_045_700), LoanStatus::Created);
    world.day_end("2019-02-27");
    assert_eq!(world.lend("2019-02-28", 500_000), LoanStatus::Created);
    let rows: Vec<_> = world.view().rows[5..]
        .iter()
        .map(|row| (row.due_on.to_string(), row.due.principal.get(), row.due.interest.get()))
        .collect();
    let expected = [
        ("2019-03-28", 100_000, 7_000),
        ("2019-04-28", 100_000, 6_200),
        ("2019-05-28", 100_000, 4_500),
        ("2019-06-28", 100_000, 3_100),
        ("2019-07-28", 100_000, 1_500),
    ];
    assert_eq!(rows, expected.map(|(due, principal, interest)| (due.to_owned(), principal, interest)));
    world.day_end("2019-03-09");
    assert_eq!(world.control_balance(Role::InterestAccrued), 10 * 250, "ten days of the new draw");
    assert_eq!(world.lend("2019-03-10", 400_000), LoanStatus::Created);
    let principal: Vec<i128> = world.view().rows[5..].iter().map(|row| row.due.principal.get()).collect();
    assert_eq!(principal, [180_000; 5]);
    assert_eq!(world.lend("2019-03-10", 100_001), LoanStatus::ExceedsLine);
}

#[test]
fn credit_line_restarts_after_maturity_for_any_terms() {
    let base_terms = || microloan().terms;
    let per_period = || SpecifiedTerms { accrual: Some(Accrual::PerPeriod), ..base_terms() };
    let grace = Grace { principal: 2, interest: 1, interest_free: 1 };
    let shapes = [
        SpecifiedTerms { interest: Some(InterestMethod::Flat), ..base_terms() },
        SpecifiedTerms { interest: Some(InterestMethod::Flat), ..per_period() },
        SpecifiedTerms { amortisation: Some(Amortisation::EqualInstalment), ..per_period() },
        SpecifiedTerms { amortisation: Some(Amortisation::Bullet), ..base_terms() },
        SpecifiedTerms { grace: Some(grace), ..base_terms() },
        SpecifiedTerms { later_draws: Some(LaterDraws::WholeTerm), ..base_terms() },
    ];
    let all = shapes.iter().flat_map(|terms| InterestOn::ALL.map(|interest_on| (terms, interest_on)));
    for (terms, interest_on) in all {
        let product = Product { terms: terms.clone(), interest_on, ..microloan() };
        let mut old = LoanFixture::new(&product);
        old.lend("2018-09-11", 1_000_000);
        old.day_end("2019-02-10");
        old.fund_anna(500_000);
        let payoff = u128::try_from(old.view().payoff.get()).unwrap();
        assert_eq!(settle(&mut old, "2019-02-11", payoff), LoanStatus::Created);
        old.day_end("2019-02-27");
        let first = old.view().rows.len();
        let mut new = LoanFixture::new(&product);
        let rows = |world: &LoanFixture, skipped: usize| -> Vec<_> {
            world.view().rows[skipped..].iter().map(|row| (row.due_on, row.due)).collect()
        };
        for (on, amount, until) in
            [("2019-02-28", 500_000, "2019-03-09"), ("2019-03-10", 400_000, "2019-05-01")]
        {
            for world in [&mut old, &mut new] {
                assert_eq!(world.lend(on, amount), LoanStatus::Created, "{terms:?}");
            }
            assert_eq!(rows(&old, first), rows(&new, 0), "same as a new loan disbursed that day: {terms:?}");
            assert_eq!((old.day_end(until), new.day_end(until)), (LoanStatus::Created, LoanStatus::Created));
            assert_eq!(rows(&old, first), rows(&new, 0), "{terms:?}");
        }
    }
}

#[test]
fn restructuring_preserves_advance_payments() {
    let mut world = LoanFixture::new(&Product { interest_on: InterestOn::Balance, ..microloan() });
    world.lend("2018-09-11", 1_000_000);
    assert_eq!(world.repay("2018-09-11", 250_000), LoanStatus::Created);
    assert_eq!(world.apply_action("2018-09-11", restructure("2018-10-20", 3)), LoanStatus::Created);
    let rows = world.view().rows;
    let (paid, owed): (Vec<_>, Vec<_>) = rows.iter().partition(|row| row.kind == RowKind::Prepayment);
    assert!(paid.iter().all(|row| row.is_settled()));
    assert_eq!(paid.iter().map(|row| row.paid.principal.get()).sum::<i128>(), 250_000);
    assert_eq!(owed.iter().map(|row| row.due.principal.get()).collect::<Vec<_>>(), [250_000; 3]);
}

#[test]
fn interest_on_balance_does_not_revive_restructured_debt() {
    let mut world = LoanFixture::new(&Product { interest_on: InterestOn::Balance, ..microloan() });
    world.lend("2018-09-11", 1_000_000);
    world.day_end("2018-12-20");
    let owed = world.view().payoff;
    assert_eq!(world.apply_action("2018-12-21", restructure("2019-01-21", 10)), LoanStatus::Created);
    assert_eq!(world.view().payoff, owed, "nothing is forgiven, and nothing is owed twice");
    world.day_end("2019-01-20");
    let view = world.view();
    assert_eq!(view.standing.days_past_due, 0);
    assert!(view.rows[..3].iter().all(|row| row.outstanding().total().is_zero()));
}

#[test]
fn extended_loan_continues_from_shifted_due_dates() {
    let mut world = LoanFixture::new(&microloan());
    world.lend("2018-09-11", 1_000_000);
    let shift = Some((date("2018-11-11"), date("2018-11-20")));
    let shifted = LoanAction::Reschedule(Reschedule { shift, ..Reschedule::default() });
    assert_eq!(world.apply_action("2018-09-11", shifted), LoanStatus::Created);
    let extended = LoanAction::Reschedule(Reschedule { periods: Some(7), ..Reschedule::default() });
    assert_eq!(world.apply_action("2018-09-11", extended), LoanStatus::Created);
    assert_eq!(due_dates(&world)[4..], ["2019-02-20", "2019-03-20", "2019-04-20"]);
}

#[test]
fn down_payment_can_be_withheld_from_the_draw() {
    let terms = SpecifiedTerms { down_payment: Some(percent("20")), ..microloan().terms };
    let fees = Fees { disbursement: Some(rule(1_000, "0")), ..Fees::default() };
    let mut world =
        LoanFixture::new(&Product { terms, fees, down_payment_from: DownPaymentFrom::Draw, ..microloan() });
    world.lend("2018-09-11", 1_000_000);
    assert_eq!(world.debit_balance(ANNA), -(1_000_000 - 200_000 - 1_000));
    let view = world.view();
    assert_eq!(view.outstanding.principal.get(), 800_000);
    let row = view.rows.iter().find(|row| row.kind == RowKind::DownPayment).unwrap();
    assert_eq!((row.paid.principal.get(), row.outstanding().total().get()), (200_000, 0));
    let reversed = LoanAction::Reverse { event_id: world.next_id };
    assert_eq!(world.apply_action("2018-09-11", reversed), LoanStatus::Created);
    assert_eq!(world.debit_balance(ANNA), 0);
}

#[test]
fn intraday_settlement_recognises_interest_income_once() {
    let funders = vec![Funder { id: 1, share: percent("50") }];
    let mut world = LoanFixture::new(&Product { funders, ..microloan() });
    world.lend("2018-09-11", 1_000_000);
    world.day_end("2018-09-20");
    assert_eq!(
        (world.control_balance(Role::InterestAccrued), world.control_balance(Role::InterestIncome)),
        (5_000, -5_000)
    );
    world.fund_anna(5_000);
    assert_eq!(settle(&mut world, "2018-09-21", 1_005_000), LoanStatus::Created);
    assert_eq!(
        (world.control_balance(Role::InterestAccrued), world.control_balance(Role::InterestIncome)),
        (0, -2_500)
    );
    let reversed = LoanAction::Reverse { event_id: world.next_id };
    assert_eq!(world.apply_action("2018-09-21", reversed), LoanStatus::Created);
    assert_eq!(
        (world.control_balance(Role::InterestAccrued), world.control_balance(Role::InterestIncome)),
        (5_000, -5_000)
    );
    assert_eq!(world.apply_action("2018-09-21", LoanAction::WriteOff), LoanStatus::Created);
    assert_eq!(
        (world.control_balance(Role::InterestAccrued), world.control_balance(Role::InterestIncome)),
        (0, 0)
    );
    assert_eq!(world.view().payoff, Money::ZERO, "a written-off loan has no payoff amount");
    let recover = LoanAction::Recover { account_id: AccountId::ZERO, amount: Amount::new(400_000) };
    assert_eq!(world.apply_action("2018-09-21", recover), LoanStatus::Created);
    let portfolio = world.book.portfolio();
    assert_eq!(portfolio.products[0].recovered.get(), 400_000, "includes the funder's half");
}

#[test]
fn due_dates_skip_non_business_days() {
    let holidays = Holidays {
        roll: Roll::Following,
        weekend: vec![Weekday::Saturday, Weekday::Sunday],
        days_off: vec![Day::parse("2018-12-11").unwrap()],
        working_days: vec![],
    };
    let mut world = LoanFixture::new(&Product { holidays: Some(Arc::new(holidays)), ..microloan() });
    world.lend("2018-09-11", 1_000_000);
    assert_eq!(due_dates(&world), ["2018-10-11", "2018-11-12", "2018-12-12", "2019-01-11", "2019-02-11"]);
    let interest: Vec<i128> = world.view().rows.iter().map(|row| row.due.interest.get()).collect();
    assert_eq!(
        interest,
        [15_000, 12_800, 9_000, 6_000, 3_100],
        "interest follows the adjusted period lengths"
    );
    let shift = Some((date("2018-11-12"), date("2018-11-17")));
    let act = LoanAction::Reschedule(Reschedule { shift, ..Reschedule::default() });
    assert_eq!(world.apply_action("2018-09-11", act), LoanStatus::Created);
    assert_eq!(due_dates(&world)[1..3], ["2018-11-19", "2018-12-17"], "a Saturday rolls forward");
}

#[test]
fn subsidy_reduces_interest_up_to_the_borrower_cap() {
    let subsidy = Subsidy {
        party: 9,
        points: percent("1"),
        share_max: percent("50"),
        borrower_max: Some(Money::new(2_000)),
    };
    let mut world = LoanFixture::new(&Product { subsidy: Some(subsidy), ..microloan() });
    world.lend("2018-09-11", 1_000_000);
    // 1 of 18.25 points per year: 15,000 / 18.25 = 821.9, and so on, for a total of 2,504. The cap is 2,000.
    let subsidised: Vec<i128> = world.view().rows.iter().map(|row| row.subsidised.get()).collect();
    assert_eq!(subsidised, [821, 679, 493, 7, 0]);
    world.day_end("2018-10-10");
    assert_eq!(world.control_balance(Role::SubsidyReceivable), 821);
    assert_eq!(world.control_balance(Role::InterestReceivable), 15_000 - 821);
    assert_eq!(world.control_balance(Role::InterestIncome), -15_000);
    assert_eq!(world.repay("2018-10-11", 214_179), LoanStatus::Created);
    assert_eq!(world.view().rows[0].outstanding().total().get(), 0);
    let second = |world: &mut LoanFixture| {
        world.next_id += 1;
        let act = LoanAction::Disburse(Box::new(opening(100_000)));
        world.submit(LoanOperation {
            id: world.next_id,
            loan_id: LoanNumber(2),
            effective_on: date("2018-10-11"),
            act,
        })
    };
    assert_eq!(second(&mut world), LoanStatus::Created);
    let second_loan = world.book.loans().view(LoanNumber(2), world.book.accounts()).unwrap();
    assert!(second_loan.rows.iter().all(|row| row.subsidised.is_zero()), "the per-borrower cap is exhausted");
}

#[test]
fn subsidy_is_capped_at_its_share_of_interest() {
    let subsidy = Subsidy { party: 9, points: percent("10"), share_max: percent("50"), borrower_max: None };
    let mut world = LoanFixture::new(&Product { subsidy: Some(subsidy), ..microloan() });
    world.lend("2018-09-11", 1_000_000);
    assert_eq!(world.view().rows[0].subsidised, Money::new(7_500), "half, not ten points of 18.25");
    world.day_end("2018-09-20");
    let payoff = world.view().payoff.get();
    assert_eq!(payoff, 1_000_000 + 2_500, "ten days accrue 5,000, of which the borrower pays half");
    world.fund_anna(2_500);
    assert_eq!(settle(&mut world, "2018-09-21", 1_002_500), LoanStatus::Created);
    assert_eq!(world.view().state, LoanState::Closed);
}

#[test]
fn losses_and_recoveries_are_compensated_and_shared() {
    let compensation = Compensation { party: 8, share: percent("80"), loan_max: Some(Money::new(700_000)) };
    let funders = vec![Funder { id: 1, share: percent("50") }];
    let mut world = LoanFixture::new(&Product { compensation: Some(compensation), funders, ..microloan() });
    world.lend("2018-09-11", 1_000_000);
    assert_eq!(world.apply_action("2018-09-11", LoanAction::WriteOff), LoanStatus::Created);
    assert_eq!(
        world.control_balance(Role::CompensationReceivable),
        700_000,
        "80 %, but no more than the cap"
    );
    assert_eq!(
        (world.control_balance(Role::WrittenOff), world.control_balance(Role::Funder0)),
        (150_000, 150_000)
    );
    let recover = LoanAction::Recover { account_id: AccountId::ZERO, amount: Amount::new(500_000) };
    assert_eq!(world.apply_action("2018-09-11", recover), LoanStatus::Created);
    assert_eq!(world.control_balance(Role::CompensationReceivable), 400_000, "80 % of the remaining loss");
    assert_eq!(world.control_balance(Role::WrittenOff) + world.control_balance(Role::Recovery), 50_000);
    assert_eq!(world.control_balance(Role::Funder0), 50_000);
    let recovery_reversal = LoanAction::Reverse { event_id: world.next_id };
    assert_eq!(world.apply_action("2018-09-11", recovery_reversal), LoanStatus::Created);
    assert_eq!(world.control_balance(Role::Funder0), 150_000, "a reversal also restores the funder's share");
}

#[test]
fn restructuring_respreads_overdue_amounts() {
    let mut world = LoanFixture::new(&microloan());
    world.lend("2018-09-11", 1_000_000);
    world.day_end("2018-12-20");
    let before = world.view();
    assert_eq!(before.standing.days_past_due, 71);
    let early = restructure("2018-12-21", 10);
    let must_follow = LoanStatus::Terms(fen_terms::TermsStatus::FirstDueMustFollowDisbursement);
    assert_eq!(world.apply_action("2018-12-21", early), must_follow);
    assert_eq!(world.apply_action("2018-12-21", restructure("2019-01-21", 10)), LoanStatus::Created);
    let after = world.view();
    assert_eq!(after.standing.days_past_due, 0);
    assert_eq!(after.outstanding.principal, before.outstanding.principal);
    assert_eq!(after.outstanding.penalties, before.outstanding.penalties, "nothing is forgiven");
    let arrears: Vec<_> = after.rows.iter().filter(|row| row.kind.name() == "arrears").collect();
    let was_past_due = before.overdue.interest + before.accrued;
    assert_eq!(arrears[0].due.interest, was_past_due, "past due, and accrued up to the day");
    let rows: Vec<_> = after.rows.iter().filter(|row| row.due.principal.is_positive()).collect();
    assert_eq!((rows.len(), rows[0].due_on.to_string().as_str()), (10, "2019-01-21"));
    assert_eq!(rows[0].due.interest, Money::new(15_500), "31 days on the full principal");
    world.day_end("2019-01-21");
    assert_eq!(world.view().standing.days_past_due, 1);
    let incomplete = LoanAction::Reschedule(Reschedule {
        first_due_on: Some(date("2019-03-01")),
        ..Reschedule::default()
    });
    assert_eq!(world.apply_action("2019-01-22", incomplete), LoanStatus::RescheduleMustNameOne);
}

#[test]
fn interest_after_a_sale_belongs_to_the_buyer() {
    let mut world = LoanFixture::new(&microloan());
    world.book.set_behaviour_version(Behaviour::V5);
    world.lend("2018-09-11", 1_000_000);
    world.day_end("2018-10-10");
    assert_eq!(world.apply_action("2018-10-11", LoanAction::Sell { owner: 0 }), LoanStatus::IdMustNotBeZero);
    assert_eq!(world.apply_action("2018-10-11", LoanAction::Sell { owner: 77 }), LoanStatus::Created);
    assert_eq!(world.control_balance(Role::InterestIncome), -15_000);
    assert_eq!(world.control_balance(Role::Sold), 1_015_000);
    world.day_end("2018-11-10");
    assert_eq!(world.control_balance(Role::InterestIncome), -15_000, "billed later, for the buyer");
    assert_eq!(world.repay("2018-11-11", 400_000), LoanStatus::Created);
    assert_eq!(world.control_balance(Role::Sold), 1_015_000 - 400_000);
    assert_eq!(world.apply_action("2018-11-11", LoanAction::Sell { owner: 78 }), LoanStatus::LoanSold);
}

#[test]
fn day_end_writes_off_by_the_products_rule() {
    let mut world = LoanFixture::new(&Product { write_off_days: Some(400), ..microloan() });
    world.lend("2018-09-11", 1_000_000);
    world.day_end("2019-11-13");
    assert_eq!(world.view().state, LoanState::Active);
    world.day_end("2019-11-14");
    assert_eq!(world.view().state, LoanState::WrittenOff, "400 days after 11 October");
    assert_eq!(world.control_balance(Role::Principal), 0);
}

#[test]
fn write_off_does_not_close_the_day_before_the_other_loans() {
    let mut world = LoanFixture::new(&Product { write_off_days: Some(400), ..microloan() });
    world.book.set_behaviour_version(Behaviour::V6);
    for id in [1, 2] {
        let act = LoanAction::Disburse(Box::new(opening(1_000_000)));
        let operation = LoanOperation { id, loan_id: LoanNumber(id), effective_on: date("2018-09-11"), act };
        assert_eq!(world.submit(operation), LoanStatus::Created);
    }
    world.day_end("2019-11-13");
    let reply = world.run(&LoanCommand::DayEnd { through: date("2019-11-14"), loans_max: 1 });
    let LoanReply::DayEnd(chunk) = reply else { panic!("expected a day-end reply, got {reply:?}") };
    assert!(!chunk.is_done);
    assert_eq!(chunk.business_date, date("2019-11-14"));
    world.day_end("2019-11-14");
    assert_eq!(world.control_balance(Role::Principal), 0);
}

#[test]
fn closed_end_line_limits_redraws_and_draw_count() {
    let mut world =
        LoanFixture::new(&Product { line: LineKind::ClosedEnd, draws_max: Some(2), ..microloan() });
    world.apply_action("2018-09-11", LoanAction::OpenLine(Box::new(opening(1_000_000))));
    let planned = world.view();
    assert_eq!((planned.state, planned.rows.len()), (LoanState::Approved, 5));
    assert_eq!(planned.rows[0].due.interest, Money::new(15_000), "the projected interest");
    assert_eq!(planned.outstanding.total(), Money::ZERO);
    assert_eq!(world.lend("2018-09-11", 600_000), LoanStatus::Created);
    assert_eq!(world.repay("2018-09-11", 500_000), LoanStatus::Created);
    assert_eq!(
        world.lend("2018-09-11", 500_000),
        LoanStatus::ExceedsLine,
        "repaid principal cannot be redrawn"
    );
    assert_eq!(world.lend("2018-09-11", 100_000), LoanStatus::Created);
    assert_eq!(world.lend("2018-09-11", 100_000), LoanStatus::ExceedsDraws);
}

#[test]
fn conflicting_retry_reports_the_first_difference() {
    let mut world = LoanFixture::new(&microloan());
    let opening = opening(1_000_000);
    let act = LoanAction::Disburse(Box::new(opening.clone()));
    let order = LoanOperation { id: 9, loan_id: LoanNumber(1), effective_on: date("2018-09-11"), act };
    assert_eq!(world.submit(order.clone()), LoanStatus::Created);
    let mut with = |act: LoanAction| world.submit(LoanOperation { act, ..order.clone() });
    let lend = |opening: Opening| LoanAction::Disburse(Box::new(opening));
    let mut other_terms = opening.clone();
    other_terms.terms.periods = Some(10);
    let mut other_facts = opening.clone();
    other_facts.facts.score = 700;
    assert_eq!(with(LoanAction::WriteOff), LoanStatus::ExistsWithDifferentOp);
    assert_eq!(
        with(lend(Opening { product_id: ProductNumber(8), ..opening.clone() })),
        LoanStatus::ExistsWithDifferentProductId
    );
    let other_account = Opening { account_id: AccountId::new(2), ..opening.clone() };
    assert_eq!(with(lend(other_account)), LoanStatus::ExistsWithDifferentAccountId);
    assert_eq!(
        with(lend(Opening { amount: Amount::new(1), ..opening.clone() })),
        LoanStatus::ExistsWithDifferentAmount
    );
    assert_eq!(with(lend(other_terms)), LoanStatus::ExistsWithDifferentTerms);
    assert_eq!(with(lend(other_facts)), LoanStatus::ExistsWithDifferentFacts);
    let later = LoanOperation { effective_on: date("2018-09-12"), ..order.clone() };
    assert_eq!(world.submit(later), LoanStatus::ExistsWithDifferentEffectiveOn);
    assert_eq!(world.submit(order), LoanStatus::Exists);
}

#[test]
fn draw_after_early_settlement_accrues_from_its_date() {
    let shapes = [Amortisation::EqualPrincipal, Amortisation::EqualInstalment, Amortisation::InterestOnly];
    let days = [SettlementDay::Free, SettlementDay::BearsToNextDueDay];
    for (amortisation, settlement_day) in shapes.into_iter().flat_map(|shape| days.map(|day| (shape, day))) {
        let terms = SpecifiedTerms { amortisation: Some(amortisation), ..microloan().terms };
        let product = Product { settlement_day, terms, ..microloan() };
        let mut world = LoanFixture::new(&product);
        world.fund_anna(1_000_000);
        let line = LoanAction::OpenLine(Box::new(opening(1_000_000)));
        assert_eq!(world.apply_action("2018-09-11", line), LoanStatus::Created);
        assert_eq!(world.lend("2018-09-11", 1_000_000), LoanStatus::Created);
        world.day_end("2018-09-20");
        let payoff = u128::try_from(world.view().payoff.get()).unwrap();
        assert_eq!(settle(&mut world, "2018-09-21", payoff), LoanStatus::Created);
        world.day_end("2018-09-25");
        assert_eq!(world.control_balance(Role::InterestAccrued), 0, "a settled loan accrues nothing");
        let income = world.control_balance(Role::InterestIncome);
        assert_eq!(world.lend("2018-09-26", 600_000), LoanStatus::Created);
        assert_eq!(
            world.control_balance(Role::InterestAccrued),
            0,
            "a new draw accrues nothing on its first day"
        );
        world.day_end("2018-10-05");
        assert_eq!(world.control_balance(Role::InterestAccrued), 3_000, "600,000 at 0.05 % for ten days");
        assert_eq!(world.control_balance(Role::InterestIncome), income - 3_000);
        world.day_end("2018-10-10");
        assert_eq!(world.control_balance(Role::InterestAccrued), 0, "billed");
        assert_eq!(
            world.control_balance(Role::InterestIncome),
            income - 4_500,
            "fifteen days to the due date"
        );
        assert_eq!(world.view().payoff.get(), 604_500, "the draw plus its billed interest");
    }
}
