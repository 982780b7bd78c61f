//! Compares interval-based interest with a day-by-day model in exact fractions, on random terms and
//! movements.

#![allow(clippy::wildcard_imports, reason = "the terms use most of the crate's types")]

use crate::common::{day, parse_rate};
use crate::model;
use fen_deposits::*;
use fen_terms::{Day, DayCount, Money, Percent, RoundingMode};
use proptest::prelude::*;

fn amount() -> impl Strategy<Value = i128> {
    prop_oneof![4 => 1_i128..10_000_000, 1 => 1_i128..1_000, 1 => Just(1_000_000)]
}

fn annual_rate() -> impl Strategy<Value = AnnualRate> {
    let rates = ["0", "0.35", "1", "2.5", "3.875", "12", "-0.5", "0.0001"];
    prop::sample::select(rates.to_vec()).prop_map(parse_rate)
}

fn tiers() -> impl Strategy<Value = Vec<Tier>> {
    let tier = (prop_oneof![Just(0), 1_u128..20_000_000], annual_rate());
    prop::collection::btree_map(tier.0, tier.1, 1..4).prop_map(|tiers| {
        tiers.into_iter().map(|(above, annual_rate)| Tier { above: Money::new(above), annual_rate }).collect()
    })
}

fn day_counts() -> impl Strategy<Value = DepositDayCount> {
    let counts = [
        DayCount::Actual365,
        DayCount::Actual360,
        DayCount::Actual364,
        DayCount::ActualActual,
        DayCount::Thirty360,
        DayCount::Thirty365,
    ];
    prop::sample::select(counts.to_vec()).prop_map(DepositDayCount::Days)
}

fn posting() -> impl Strategy<Value = InterestPostingSchedule> {
    (prop::sample::select(PostingEvery::ALL), prop::option::of(1_u8..32), prop::option::of(any::<bool>()))
        .prop_map(|(every, last_day, next_day)| {
            let booked = next_day.map(|next| if next { Booked::NextDay } else { Booked::LastDay });
            InterestPostingSchedule { every, last_day, booked }
        })
}

fn rounding() -> impl Strategy<Value = InterestRounding> {
    let units = prop::sample::select(vec!["0.01", "0.00001", "0.05", "1"]);
    (prop::sample::select(RoundingMode::ALL), units, prop::sample::select(RoundedEach::ALL))
        .prop_map(|(mode, to, each)| InterestRounding { mode, to: RoundingUnit::parse(to, 2).unwrap(), each })
}

fn terms() -> impl Strategy<Value = DepositTerms> {
    let rates = (
        tiers(),
        prop::sample::select(TierRule::ALL),
        prop::collection::btree_map(0_i64..500, tiers(), 0..3),
        prop::sample::select(ChangeRule::ALL),
    );
    let balances = (
        prop::sample::select(BalanceRule::ALL),
        prop::option::weighted(0.3, (0_u128..3_000_000, prop::sample::select(MinimumBy::ALL))),
        prop::option::weighted(0.3, prop::sample::select(vec![100_u128, 1_000, 7])),
        prop::option::weighted(0.5, (annual_rate(), 0_u128..200_000)),
    );
    let times = (day_counts(), prop::sample::select(Compounding::ALL), posting(), rounding());
    let tax = || prop::option::weighted(0.3, (0_u64..50_000, prop::sample::select(RoundingMode::ALL)));
    let later =
        (tax(), tax(), prop::sample::select(ChargedOverdraft::ALL), prop::option::weighted(0.2, 1_u8..=12));
    (rates, balances, times, later).prop_map(
        |(rates, balances, times, (tax, further, charged, year_ends_in))| {
            let withholding = |(above, mode)| Withholding {
                percent: Percent::new(above, 1_000).unwrap(),
                mode,
                to: RoundingUnit::MINOR,
            };
            let changes = rates.2.into_iter();
            let changes =
                changes.map(|(after, tiers)| RateChange { on: opened_on().plus_days(after).unwrap(), tiers });
            let mut terms = DepositTerms {
                tiers: rates.0,
                tier_rule: rates.1,
                changes: changes.collect(),
                change_rule: rates.3,
                balance: balances.0,
                minimum: balances.1.map(|(amount, by)| MinimumBalance { amount: Money::new(amount), by }),
                whole_units: balances.2.map(Money::new),
                overdraft: balances
                    .3
                    .map(|(annual_rate, free)| Overdraft { annual_rate, free: Money::new(free) }),
                day_count: times.0,
                compounding: times.1,
                posting: times.2,
                rounding: times.3,
                withholding: tax.map(withholding),
                further_taxes: further.map(withholding).into_iter().collect(),
                charged_overdraft: charged,
                year_ends_in,
                ..DepositTerms::simple(AnnualRate::ZERO)
            };
            if matches!(terms.balance, BalanceRule::LowestFrom10th | BalanceRule::HalfMonths) {
                terms.posting.last_day = None;
                if matches!(terms.posting.every, PostingEvery::Day | PostingEvery::Week) {
                    terms.posting.every = PostingEvery::Month;
                }
            }
            terms
        },
    )
}

fn opened_on() -> Day {
    day("2023-11-17")
}

fn deposit() -> impl Strategy<Value = Deposit> {
    let movements = prop::collection::vec((0_i64..500, amount(), prop::bool::weighted(0.7)), 0..8);
    (terms(), amount(), movements, 1_i64..500).prop_map(|(terms, first, movements, days)| {
        // With daily compounding, the model's fractions become very large.
        let days = if terms.compounding == Compounding::Daily { days.min(70) } else { days };
        let movement = |(after, amount, is_deposit): (i64, i128, bool)| Movement {
            on: opened_on().plus_days(after.min(days)).unwrap(),
            amount: if is_deposit { amount } else { -amount },
            booked_on: None,
        };
        let movements = core::iter::once((0, first, true)).chain(movements).map(movement).collect();
        let through = opened_on().plus_days(days).unwrap();
        Deposit { opened_on: opened_on(), through, closed_on: None, movements, terms }
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn intervals_match_the_daily_model(deposit in deposit()) {
        let earned = interest(&deposit).unwrap();
        let postings: Vec<_> = earned.postings.iter().map(|line| (line.on, line.what, line.amount)).collect();
        prop_assert_eq!(postings, model::postings(&deposit));
        let moved: i128 = deposit.movements.iter().map(|movement| movement.amount).sum();
        let posted: i128 = earned.postings.iter().map(InterestPosting::signed).sum();
        prop_assert_eq!(earned.balance, moved + posted);
        let reckoned = breakdown(&deposit, false).unwrap().unwrap();
        prop_assert_eq!(reckoned.iter().map(|entry| entry.interest).sum::<i128>(), earned.total_interest);
    }

    /// However late a movement is booked, the postings have the same total, and none is made before the
    /// movement is known.
    #[test]
    fn backdated_movements_are_corrected(deposit in deposit(), late in prop::collection::vec(0_i64..200, 8)) {
        let mut backdated = deposit;
        for (movement, late) in backdated.movements.iter_mut().zip(late) {
            movement.booked_on = movement.on.plus_days(late);
        }
        let rebooked = interest(&backdated).unwrap();
        backdated.terms.backdated = Backdated::CorrectNow;
        let corrected = interest(&backdated).unwrap();
        prop_assert_eq!(corrected.total_interest, rebooked.total_interest);
        prop_assert_eq!(corrected.balance, rebooked.balance);
        prop_assert!(corrected.postings.is_sorted_by_key(|line| line.on));
    }

    /// With a single rate and no compounding, each amount earns from its own value date to the end.
    #[test]
    fn whole_months_count_from_each_movement(mut deposit in deposit()) {
        deposit.terms = DepositTerms { day_count: DepositDayCount::Months, ..DepositTerms::simple(parse_rate("3.6")) };
        for movement in &mut deposit.movements {
            movement.amount = movement.amount.abs();
        }
        let parts = deposit.movements.iter().map(|movement| {
            let (months, odd_days, _) = fen_terms::day_count::whole_months(movement.on, deposit.through);
            movement.amount * i128::from(months * 30 + odd_days)
        });
        // One 360th of 3.6 % is 0.01 %.
        let expected = (parts.sum::<i128>() + 5_000) / 10_000;
        prop_assert_eq!(interest(&deposit).unwrap().total_interest, expected);
    }

    /// The withdrawn and remaining parts of a term deposit add up to the original deposit.
    #[test]
    fn parts_of_a_term_deposit_add_up(
        first in 1_000_i128..100_000_000,
        share in 0_i128..=100,
        (days, months) in (1_i64..360, 12_u16..60),
        (method, yearly) in (prop::sample::select(EarlyWay::ALL), any::<bool>()),
    ) {
        let part = first * share / 100;
        let early = EarlyWithdrawalTerms {
            way: method, annual_rate: Some(parse_rate("0.5")), less: AnnualRate::ZERO, days: 30, part: None
        };
        let every = if yearly { PostingEvery::Quarter } else { PostingEvery::End };
        let terms = DepositTerms {
            term: Some(Term::Months(months)),
            held_rates: vec![HoldingPeriodRate { months: 3, annual_rate: parse_rate("1") }],
            early: Some(early),
            posting: InterestPostingSchedule { every, last_day: None, booked: None },
            compounding: Compounding::None,
            ..DepositTerms::simple(parse_rate("4"))
        };
        let movement = |on, amount| Movement { on, amount, booked_on: None };
        let matures_on = opened_on().plus_months(i32::from(months)).unwrap();
        let withdrawn_on = opened_on().plus_days(days).unwrap();
        let calculate = |amount, through, part: Option<i128>| {
            let early = EarlyWithdrawalTerms { part: part.map(|part| Money::new(part.unsigned_abs())), ..early };
            interest(&Deposit {
                opened_on: opened_on(),
                through,
                closed_on: (part.is_some() || through == withdrawn_on).then_some(withdrawn_on),
                movements: vec![movement(opened_on(), amount)],
                terms: DepositTerms { early: Some(early), ..terms.clone() },
            }).unwrap()
        };
        let combined = calculate(first, matures_on, Some(part));
        let withdrawn = calculate(part, withdrawn_on, None);
        let remaining = calculate(first - part, matures_on, None);
        // Each posting is rounded separately.
        let difference = combined.balance - (withdrawn.balance - part + remaining.balance);
        prop_assert!(difference.abs() <= 2 + i128::from(days) / 45, "{combined:?} {withdrawn:?} {remaining:?}");
    }
}
