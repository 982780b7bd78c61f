//! Random products and scenarios. After every command, each loan must match what the naive model calculates
//! from its events, loans must reconcile with control accounts, and a checkpoint must capture the complete
//! state.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::world;

mod model;

use fen_book::loan::allocation::{Age, Allocation, AllocationTarget, Direction, InAdvance};
use fen_book::loan::control::Role;
use fen_book::loan::event::ChargeKind;
use fen_book::loan::money::Component;
use fen_book::loan::order::{LoanAction, Opening};
use fen_book::loan::product::{Funder, Product, SpecifiedTerms};
use fen_book::loan::row::RowKind;
use fen_book::loan::status::LoanStatus;
use fen_book::{AccountId, Amount, BusinessDate, ProductNumber};
use fen_terms::{Amortisation, Day, DayCount, Percent, Period, PeriodUnit, Rate, Rounding, RoundingMode};
use model::{ModelEvent, ModelEventKind, ModelTerms, RepaymentMethod};
use proptest::prelude::*;
use world::{ANNA, CNY, LoanFixture, MICROLOAN};

/// Returns the number of cases to run: `PROPTEST_CASES`, or a small default.
fn proptest_case_count() -> u32 {
    std::env::var("PROPTEST_CASES").ok().and_then(|text| text.parse().ok()).unwrap_or(48)
}

/// One step of a scenario.
#[derive(Clone, Debug)]
enum Step {
    AdvanceDays(u16),
    Repay { days_back: u16, share: u16 },
    Charge { is_fee: bool, amount: u32, due_in: i16 },
    Waive(usize),
    Reverse(usize),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        3 => (1..50_u16).prop_map(Step::AdvanceDays),
        4 => (0..60_u16, 1..1_300_u16).prop_map(|(days_back, share)| Step::Repay { days_back, share }),
        2 => (any::<bool>(), 1..100_000_u32, -40..120_i16)
            .prop_map(|(is_fee, amount, due_in)| Step::Charge { is_fee, amount, due_in }),
        1 => (0..8_usize).prop_map(Step::Waive),
        1 => (0..8_usize).prop_map(Step::Reverse),
    ]
}

fn model_terms() -> impl Strategy<Value = ModelTerms> {
    let repayment_method = prop_oneof![
        Just(RepaymentMethod::EqualPrincipal),
        Just(RepaymentMethod::EqualInstalment),
        Just(RepaymentMethod::InterestOnly),
        Just(RepaymentMethod::Bullet)
    ];
    let numbers = (50_000..30_000_000_i128, 0..3_000_i32, 1..13_u16, 0..1_000_u32, 0..31_u32);
    let order = Just(AllocationTarget::all().collect::<Vec<_>>()).prop_shuffle();
    (numbers, repayment_method, any::<[bool; 3]>(), order).prop_map(
        |(numbers, repayment_method, flags, order)| {
            let (principal, day, periods, daily_rate_millionths, late_rate_tenths) = numbers;
            let number = |age| match age {
                Age::PastDue => 0,
                Age::Due => 1,
                Age::InAdvance => 2,
            };
            ModelTerms {
                principal,
                drawn_on: Day::from_number(17_000 + day).unwrap(),
                periods,
                repayment_method,
                daily_rate_millionths,
                rounds_half_even: flags[0],
                late_rate_tenths,
                allocates_by_component: flags[1],
                prepays_last_first: flags[2],
                allocation_order: order.iter().map(|target| (number(target.age), target.component)).collect(),
            }
        },
    )
}

fn product(model_terms: &ModelTerms, funders: Vec<Funder>) -> Product {
    let order: Vec<AllocationTarget> = model_terms
        .allocation_order
        .iter()
        .map(|(age, component)| AllocationTarget { age: Age::ALL[usize::from(*age)], component: *component })
        .collect();
    let direction =
        if model_terms.allocates_by_component { Direction::Vertical } else { Direction::Horizontal };
    Product {
        id: MICROLOAN,
        ledger: CNY,
        terms: SpecifiedTerms {
            rate: Some(Rate::daily(
                Percent::new(u64::from(model_terms.daily_rate_millionths), 10_000).unwrap(),
            )),
            periods: Some(model_terms.periods),
            period: Some(Period { unit: PeriodUnit::Month, every: 1 }),
            amortisation: Some(match model_terms.repayment_method {
                RepaymentMethod::EqualPrincipal => Amortisation::EqualPrincipal,
                RepaymentMethod::EqualInstalment => Amortisation::EqualInstalment,
                RepaymentMethod::InterestOnly => Amortisation::InterestOnly,
                RepaymentMethod::Bullet => Amortisation::Bullet,
            }),
            day_count: Some(DayCount::Actual365),
            rounding: Some(Rounding {
                mode: if model_terms.rounds_half_even {
                    RoundingMode::HalfEven
                } else {
                    RoundingMode::HalfUp
                },
                to: fen_terms::Money::new(1),
                instalment_to: None,
            }),
            ..SpecifiedTerms::default()
        },
        allocation: Allocation::new(&order, direction).unwrap(),
        in_advance: if model_terms.prepays_last_first {
            InAdvance::LastInstalments
        } else {
            InAdvance::NextInstalments
        },
        penalty_multiple: Percent::new(u64::from(model_terms.late_rate_tenths), 10),
        funders,
        ..Product::default()
    }
}

/// A test world with its loan and the loan's event history.
struct Scenario {
    fixture: LoanFixture,
    model_terms: ModelTerms,
    events: Vec<ModelEvent>,
    /// Ids of the accepted events, in order.
    accepted_event_ids: Vec<u128>,
    today: Day,
}

impl Scenario {
    fn new(model_terms: ModelTerms, funders: Vec<Funder>) -> Self {
        let mut fixture = LoanFixture::new(&product(&model_terms, funders));
        fixture.fund_anna(1_000_000_000_000);
        let opening = Opening {
            product_id: ProductNumber(MICROLOAN),
            account_id: ANNA,
            amount: Amount::new(u128::try_from(model_terms.principal).unwrap()),
            ..Opening::default()
        };
        let today = model_terms.drawn_on;
        assert_eq!(
            fixture.apply_action(&today.to_string(), LoanAction::Disburse(Box::new(opening))),
            LoanStatus::Created
        );
        Self { fixture, model_terms, events: Vec::new(), accepted_event_ids: Vec::new(), today }
    }

    fn apply_and_record_action(
        &mut self,
        effective_on: Day,
        act: LoanAction,
        event_kind: Option<ModelEventKind>,
    ) {
        if self.fixture.apply_action(&effective_on.to_string(), act) == LoanStatus::Created {
            let id = self.fixture.next_id;
            self.accepted_event_ids.push(id);
            self.events.extend(event_kind.map(|event_kind| ModelEvent {
                id,
                effective_on,
                kind: event_kind,
            }));
        }
    }

    fn step(&mut self, step: &Step) {
        match step {
            Step::AdvanceDays(days) => {
                let through = self.today.plus_days(i64::from(*days) - 1).unwrap();
                assert_eq!(self.fixture.day_end(&through.to_string()), LoanStatus::Created);
                self.today = through.plus_days(1).unwrap();
            }
            Step::Repay { days_back, share } => {
                let on = self.today.plus_days(-i64::from(*days_back)).unwrap().max(self.model_terms.drawn_on);
                let amount = (self.model_terms.principal * i128::from(*share) / 1_000).max(1);
                let requested = Amount::new(u128::try_from(amount).unwrap());
                let act =
                    LoanAction::Repay { account_id: AccountId::ZERO, amount: requested, in_advance: None };
                self.apply_and_record_action(on, act, Some(ModelEventKind::Repay { amount }));
            }
            Step::Charge { is_fee, amount, due_in } => {
                let due_on = self.today.plus_days(i64::from(*due_in)).unwrap().max(self.model_terms.drawn_on);
                let kind = if *is_fee { ChargeKind::Fee } else { ChargeKind::Penalty };
                let component = if *is_fee { Component::Fee } else { Component::Penalty };
                let act = LoanAction::Charge {
                    kind,
                    amount: Amount::new(u128::from(*amount)),
                    due_on: BusinessDate::from(due_on),
                };
                let event_kind = ModelEventKind::Charge { component, amount: i128::from(*amount), due_on };
                self.apply_and_record_action(self.today, act, Some(event_kind));
            }
            Step::Waive(index) => {
                let Some(charge) = self.accepted_event_ids.get(*index).copied() else { return };
                let act = LoanAction::Waive { event_id: charge, forgive: None };
                self.apply_and_record_action(self.today, act, Some(ModelEventKind::Waive { charge }));
            }
            Step::Reverse(index) => {
                let Some(event_id) = self.accepted_event_ids.get(*index).copied() else { return };
                let act = LoanAction::Reverse { event_id };
                let before = self.accepted_event_ids.len();
                self.apply_and_record_action(self.today, act, None);
                if self.accepted_event_ids.len() > before {
                    self.events.retain(|event| event.id != event_id);
                }
            }
        }
    }

    /// Asserts that the loan matches the model. Skips the comparison if the model does not support the
    /// scenario.
    fn compare(&self) {
        let Some((rows, overpaid)) = self.model_terms.simulate(&self.events, self.today) else { return };
        let earned = self.model_terms.unbilled(&rows, self.today);
        assert_eq!(
            self.fixture.control_balance(Role::InterestAccrued),
            earned,
            "interest accrued as of {}",
            self.today
        );
        let view = self.fixture.view();
        let book_rows: Vec<_> = (view.rows.iter())
            .map(|row| (row.due_on, row.due, row.paid, row.paid_early, row.paid_late, row.waived))
            .collect();
        let model_rows: Vec<_> = rows
            .iter()
            .map(|row| (row.due_on, row.due, row.paid, row.paid_early, row.paid_late, row.waived))
            .collect();
        assert_eq!(book_rows, model_rows, "as of {}", self.today);
        assert_eq!(view.overpaid.get(), overpaid);
        let lent: i128 = (view.rows.iter())
            .filter(|row| row.kind == RowKind::Instalment)
            .map(|row| row.due.principal.get())
            .sum();
        assert_eq!(
            lent, self.model_terms.principal,
            "the principal of all instalments sums to the loan amount"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: proptest_case_count(), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn loan_matches_the_reference_model(
        agreed in model_terms(),
        shares in prop::collection::vec(1..30_u64, 0..3),
        steps in prop::collection::vec(step(), 1..14),
    ) {
        let funders = (1_u128..).zip(&shares).map(|(id, share)| Funder { id, share: Percent::new(*share, 1).unwrap() });
        let mut scenario = Scenario::new(agreed, funders.collect());
        for step in &steps {
            scenario.step(step);
            scenario.compare();
        }
    }
}
