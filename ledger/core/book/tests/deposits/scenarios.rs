//! Property tests with random terms and scenarios. A book must post what the whole-lifetime calculation
//! gives, whether days are closed one at a time or many at once. `interest()` is the reference; its own tests
//! check it against daily calculations and published cases.

use super::{Bank, SAVINGS, day};
use fen_book::TransferId;
use fen_book::agreement::command::{AgreementAction, Correction};
use fen_book::agreement::status::AgreementStatus as Status;
use fen_book::reversal::reversal_id;
use fen_deposits::{
    AnnualRate, BalanceRule, Booked, ChangeRule, ChargedOverdraft, Compounding, Deposit, DepositDayCount,
    DepositTerms, EarlyWay, EarlyWithdrawalTerms, HoldingPeriodRate, InterestPostingSchedule,
    IntroductoryRates, MinimumBalance, MinimumBy, Movement, Overdraft, PostingEvery, RateChange,
    ReversedPayment, RoundingUnit, RunningDeposit, Term, Tier, TierRule, Withholding,
    interest_with_reversals,
};
use fen_terms::{Day, DayCount, Money, Percent, RoundingMode};
use proptest::prelude::*;

fn opened_on() -> Day {
    day("2026-01-15")
}

fn rate() -> impl Strategy<Value = AnnualRate> {
    prop::sample::select(vec!["0", "0.35", "3.65", "12", "-0.5"])
        .prop_map(|text| AnnualRate::parse(text).unwrap())
}

fn tiers() -> impl Strategy<Value = Vec<Tier>> {
    prop::collection::btree_map(prop_oneof![Just(0_u128), 1..2_000_000_u128], rate(), 1..3).prop_map(
        |tiers| {
            tiers
                .into_iter()
                .map(|(above, annual_rate)| Tier { above: Money::new(above), annual_rate })
                .collect()
        },
    )
}

fn tax() -> impl Strategy<Value = Option<Withholding>> {
    let tax = (0_u64..50_000).prop_map(|percent| Withholding {
        percent: Percent::new(percent, 1_000).unwrap(),
        mode: RoundingMode::Down,
        to: RoundingUnit::MINOR,
    });
    prop::option::weighted(0.3, tax)
}

/// Generates savings terms of every kind that a product can specify.
fn savings() -> impl Strategy<Value = DepositTerms> {
    let rates = (
        tiers(),
        prop::sample::select(TierRule::ALL),
        prop::option::of((20_i64..300, tiers())),
        prop::sample::select(ChangeRule::ALL),
        prop::option::weighted(0.2, (1_u16..8, tiers())),
    );
    let balances = (
        prop::sample::select(BalanceRule::ALL),
        prop::option::weighted(0.2, (0_u128..600_000, prop::sample::select(MinimumBy::ALL))),
        prop::option::weighted(0.5, (rate(), 0_u128..100_000, prop::sample::select(ChargedOverdraft::ALL))),
    );
    let times = (
        prop::sample::select(vec![DayCount::Actual365, DayCount::Actual360, DayCount::Thirty360]),
        prop::sample::select(Compounding::ALL),
        prop::sample::select(PostingEvery::ALL),
        prop::option::of(prop::sample::select(Booked::ALL)),
        prop::option::weighted(0.3, 1_u8..32),
        prop::option::weighted(0.2, 1_u8..13),
    );
    (rates, balances, times, tax(), tax()).prop_map(|(rates, balances, times, tax, further)| {
        let (balance, minimum, overdraft) = balances;
        let (count, compounding, every, booked, last_day, year_ends_in) = times;
        let follows_months = matches!(balance, BalanceRule::LowestFrom10th | BalanceRule::HalfMonths);
        let is_short = matches!(every, PostingEvery::Day | PostingEvery::Week);
        let change = |(after, tiers)| RateChange { on: opened_on().plus_days(after).unwrap(), tiers };
        DepositTerms {
            tiers: rates.0,
            tier_rule: rates.1,
            changes: rates.2.map(change).into_iter().collect(),
            change_rule: rates.3,
            introductory: rates.4.map(|(months, tiers)| IntroductoryRates { months, tiers }),
            balance,
            minimum: minimum.map(|(amount, by)| MinimumBalance { amount: Money::new(amount), by }),
            overdraft: overdraft
                .map(|(annual_rate, free, _)| Overdraft { annual_rate, free: Money::new(free) }),
            charged_overdraft: overdraft.map_or(ChargedOverdraft::BeyondFree, |(.., charged)| charged),
            day_count: DepositDayCount::Days(count),
            compounding,
            posting: InterestPostingSchedule {
                every: if follows_months && is_short { PostingEvery::Month } else { every },
                last_day: last_day.filter(|_| !follows_months),
                booked,
            },
            year_ends_in,
            withholding: tax,
            further_taxes: further.into_iter().collect(),
            ..DepositTerms::simple(AnnualRate::ZERO)
        }
    })
}

/// Generates deposits and withdrawals, each with the number of days since the previous one.
fn moves() -> impl Strategy<Value = Vec<(i64, i128)>> {
    prop::collection::vec((1_i64..70, prop_oneof![3 => 1_i128..900_000, 2 => -300_000_i128..-1]), 1..10)
}

/// Returns the final balance of an account that is closed on a date, by the whole-lifetime calculation.
fn lifetime_balance(terms: &DepositTerms, movements: &[(Day, i128)], closed_on: Day) -> i128 {
    lifetime_balance_with_reversals(terms, (movements, &[]), closed_on)
}

/// Returns the final balance by the whole-lifetime calculation, with some payments reversed.
fn lifetime_balance_with_reversals(
    terms: &DepositTerms,
    (movements, reversals): (&[(Day, i128)], &[ReversedPayment]),
    closed_on: Day,
) -> i128 {
    let movement = |(on, amount): &(Day, i128)| Movement { on: *on, amount: *amount, booked_on: None };
    let movements = movements.iter().map(movement).collect();
    let deposit = Deposit {
        opened_on: opened_on(),
        through: closed_on,
        closed_on: Some(closed_on),
        movements,
        terms: terms.clone(),
    };
    interest_with_reversals(&deposit, reversals).unwrap().balance
}

/// Runs a scenario on a book, closing at most `days_at_once` days per step, and then closes the account.
fn run_scenario(terms: &DepositTerms, movements: &[(Day, i128)], closed_on: Day, days_at_once: i64) -> i128 {
    let mut bank = Bank::new();
    assert_eq!(bank.put_product(terms), Status::Created);
    assert_eq!(bank.open(opened_on(), false), Status::Created);
    let mut today = opened_on();
    for (on, amount) in movements.iter().copied().chain([(closed_on, 0)]) {
        while today < on {
            today = today.plus_days(days_at_once).unwrap().min(on);
            bank.advance_to(today);
        }
        if amount != 0 {
            bank.deposit_or_withdraw(amount);
        }
    }
    assert_eq!(bank.close(), Status::Created);
    bank.balance(SAVINGS)
}

/// An action on a given day: a payment, a reversal, or a change of value date.
#[derive(Clone, Copy, Debug)]
enum MovementAction {
    Pay(i128),
    Reverse(usize),
    ChangeValueDate { payment: usize, on: Day },
}

/// The movements by value date, and the pairs of payment and reversal among them.
#[derive(Clone, Default)]
struct MovementLog {
    movements: Vec<(Day, i128)>,
    ids: Vec<TransferId>,
    reversals: Vec<(usize, usize)>,
}

impl MovementLog {
    fn add(&mut self, id: TransferId, on: Day, amount: i128) {
        self.movements.push((on, amount));
        self.ids.push(id);
    }

    fn is_in_reversal_pair(&self, index: usize) -> bool {
        self.reversals.iter().any(|(paid, reversal)| [*paid, *reversal].contains(&index))
    }

    fn reversals(&self) -> Vec<ReversedPayment> {
        let pairs = self.reversals.iter().map(|(paid, reversal)| {
            let ((paid_on, amount), (back_on, _)) = (self.movements[*paid], self.movements[*reversal]);
            ReversedPayment { paid_on, back_on, amount }
        });
        pairs.collect()
    }
}

/// Returns the total interest for the days before a date, by the whole-lifetime calculation.
fn posted_before(terms: &DepositTerms, log: &MovementLog, through: Day) -> i128 {
    let earlier = log.movements.iter().filter(|(on, _)| *on < through);
    let movements = earlier.map(|(on, amount)| Movement { on: *on, amount: *amount, booked_on: None });
    let movements = movements.collect();
    let deposit =
        Deposit { opened_on: opened_on(), through, closed_on: None, movements, terms: terms.clone() };
    interest_with_reversals(&deposit, &log.reversals()).unwrap().total_interest
}

/// Runs a scenario with value date changes and then closes the account. Each correction is either specified,
/// as `fen deposit value` does, or left to the book. Returns the actual and expected balances.
fn run_value_date_scenario(
    terms: &DepositTerms,
    actions: &[(Day, MovementAction)],
    closed_on: Day,
    is_specified: bool,
) -> (i128, i128) {
    let mut bank = Bank::new();
    assert_eq!(bank.put_product(terms), Status::Created);
    assert_eq!(bank.open(opened_on(), false), Status::Created);
    let mut log = MovementLog::default();
    for (today, action) in actions {
        bank.advance_to(*today);
        // Never select the first payment, so that the account is never overdrawn.
        let pick = |payment: usize| 1 + payment % (log.ids.len() - 1);
        match action {
            MovementAction::Pay(amount) => {
                bank.deposit_or_withdraw(*amount);
                log.add(TransferId::new(bank.last_transfer_id), *today, *amount);
            }
            MovementAction::Reverse(payment) => {
                let paid = pick(*payment);
                let (value_date, amount) = log.movements[paid];
                // A future-dated payment and its reversal count as two separate payments.
                if log.is_in_reversal_pair(paid) || value_date > *today {
                    continue;
                }
                bank.reverse(log.ids[paid].get(), amount);
                log.reversals.push((paid, log.ids.len()));
                log.add(reversal_id(log.ids[paid]), *today, -amount);
            }
            MovementAction::ChangeValueDate { payment, on } => {
                let payment = pick(*payment);
                let on = if log.is_in_reversal_pair(payment) { on.min(today) } else { on };
                let mut valued = log.clone();
                valued.movements[payment].0 = *on;
                let running = RunningDeposit { terms, opened_on: opened_on(), has_lowest_half_months: false };
                let mut through = opened_on();
                while let Some(end) = running.end_after(through).filter(|end| end.booked_on < *today) {
                    through = end.to;
                }
                let interest = if through > opened_on() {
                    posted_before(terms, &valued, through) - posted_before(terms, &log, through)
                } else {
                    0
                };
                let transfer_id = log.ids[payment];
                let correction = is_specified.then_some(Correction { interest, tax: 0 });
                let action = AgreementAction::ValueTransfer { transfer_id, value_on: *on, correction };
                let is_new = log.movements[payment].0 != *on;
                let expected = if is_new { Status::Created } else { Status::Exists };
                assert_eq!(bank.apply_agreement(SAVINGS, action), expected);
                log = valued;
                bank = bank.restored();
            }
        }
    }
    bank.advance_to(closed_on);
    assert_eq!(bank.close(), Status::Created);
    (
        bank.balance(SAVINGS),
        lifetime_balance_with_reversals(terms, (&log.movements, &log.reversals()), closed_on),
    )
}

fn dated_movements(first: i128, moves: &[(i64, i128)]) -> Vec<(Day, i128)> {
    let mut on = opened_on();
    let later = moves.iter().map(|(after, amount)| {
        on = on.plus_days(*after).unwrap();
        (on, *amount)
    });
    core::iter::once((opened_on(), first)).chain(later).collect()
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, ..ProptestConfig::default() })]

    #[test]
    fn savings_match_lifetime_calculation(
        terms in savings(),
        first in 1_i128..2_000_000,
        moves in moves(),
        days_to_close in 1_i64..200,
    ) {
        let movements = dated_movements(first, &moves);
        let closed_on = movements.last().unwrap().0.plus_days(days_to_close).unwrap();
        let expected = lifetime_balance(&terms, &movements, closed_on);
        prop_assert_eq!(run_scenario(&terms, &movements, closed_on, 1), expected, "day by day");
        prop_assert_eq!(run_scenario(&terms, &movements, closed_on, 400), expected, "many days at once");
    }

    /// For savings without compounding, changing value dates, however late, gives the same result as booking
    /// each payment on its value date. From the day of its reversal, a payment is treated as never made.
    #[test]
    fn revalued_payments_match_lifetime_calculation(
        count in prop::sample::select(vec![DayCount::Actual365, DayCount::Thirty360]),
        every in prop::sample::select(vec![PostingEvery::Month, PostingEvery::Quarter]),
        booked in prop::option::of(prop::sample::select(Booked::ALL)),
        moves in prop::collection::vec((0_i64..30, prop_oneof![2 => 1_i128..90_000, 3 => -90_000_i128..-1]), 1..10),
        values in prop::collection::vec((0_usize..10, 0_i64..300, 0_i64..300), 1..5),
        reversals in prop::collection::vec((0_usize..10, 0_i64..300), 0..4),
        is_specified in any::<bool>(),
    ) {
        let terms = DepositTerms {
            day_count: DepositDayCount::Days(count),
            compounding: Compounding::None,
            posting: InterestPostingSchedule { every, last_day: None, booked },
            ..DepositTerms::simple(AnnualRate::parse("12").unwrap())
        };
        let after = |days| opened_on().plus_days(days).unwrap();
        let mut actions = vec![(opened_on(), MovementAction::Pay(2_000_000))];
        actions.extend(dated_movements(1, &moves).into_iter().map(|(on, amount)| (on, MovementAction::Pay(amount))));
        // Some value dates are in the future.
        actions.extend(values.iter().map(|(payment, on, requested_after)| {
            (after(*requested_after), MovementAction::ChangeValueDate { payment: *payment, on: after(*on.min(&(requested_after + 20))) })
        }));
        actions.extend(reversals.iter().map(|(payment, requested_after)| (after(*requested_after), MovementAction::Reverse(*payment))));
        actions.sort_by_key(|(on, _)| *on);
        let closed_on = after(400);
        let (actual, expected) = run_value_date_scenario(&terms, &actions, closed_on, is_specified);
        prop_assert_eq!(actual, expected, "{:?}", actions);
    }

    /// Certificates with partial withdrawals, either closed early or held to maturity.
    #[test]
    fn certificates_match_lifetime_calculation(
        annual_rate in rate(),
        every in prop::sample::select(vec![PostingEvery::Month, PostingEvery::Quarter, PostingEvery::End]),
        compounding in prop::sample::select(vec![Compounding::None, Compounding::WhenPosted]),
        (way, tax) in (prop::sample::select(EarlyWay::ALL), tax()),
        parts in prop::collection::vec((1_i64..90, 1_i128..100_000), 0..4),
        days_to_close in 1_i64..300,
    ) {
        let rate = |text| AnnualRate::parse(text).unwrap();
        let early = EarlyWithdrawalTerms {
            way, annual_rate: Some(rate("0.5")), less: rate("0.1"), days: 30, part: None
        };
        let terms = DepositTerms {
            term: Some(Term::Months(12)),
            early: Some(early),
            held_rates: vec![HoldingPeriodRate { months: 3, annual_rate: rate("1") }],
            posting: InterestPostingSchedule { every, last_day: None, booked: None },
            compounding,
            withholding: tax,
            ..DepositTerms::simple(annual_rate)
        };
        let parts: Vec<(i64, i128)> = parts.into_iter().map(|(after, amount)| (after, -amount)).collect();
        let movements = dated_movements(1_000_000, &parts);
        let matures_on = opened_on().plus_months(12).unwrap();
        let closed_on = movements.last().unwrap().0.plus_days(days_to_close).unwrap().min(matures_on);
        prop_assume!(movements.iter().all(|(on, _)| *on < closed_on));
        let expected = lifetime_balance(&terms, &movements, closed_on);
        prop_assert_eq!(run_scenario(&terms, &movements, closed_on, 1), expected, "day by day");
        prop_assert_eq!(run_scenario(&terms, &movements, closed_on, 400), expected, "many days at once");
    }
}
