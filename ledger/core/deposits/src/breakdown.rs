//! The interest breakdown: each posting with the balances, days and rates behind it, so that users can verify
//! the calculation.
//!
//! **Invariant.** A posting's lines sum to its amount except for rounding, because the code that calculates
//! the interest also produces the lines.

use crate::breakdown_line::{BREAKDOWN_SCALE, BreakdownLine};
use crate::interval::total_withholding_tax;
use crate::rate::AnnualRate;
use crate::settle::{EarlyWithdrawnAmount, visit_interest_periods};
use crate::status::DepositStatus;
use crate::terms::{Deposit, ReversedPayment};
use fen_terms::Day;
use std::borrow::Cow;

/// The breakdown of one interest posting.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct InterestBreakdown {
    /// The first day of its period.
    pub from: Day,
    /// The first day after the period.
    pub to: Day,
    /// The booking date.
    pub on: Day,
    /// The posting's interest in minor units. Negative if the holder owes it.
    pub interest: i128,
    /// Tax withheld from the interest.
    pub tax: i128,
    /// The posting's breakdown lines in date order.
    pub lines: Vec<BreakdownLine>,
}

/// Returns the breakdown of a deposit's interest by period, with one line per day if `each_day` is set.
/// Backdated entries count from their value dates. An early withdrawal is one posting: its interest under the
/// early withdrawal terms, less the interest already paid on it, which appears as a line with no days. Always
/// returns `Some`. The first release returned `None` for early withdrawals.
///
/// # Errors
/// Same as [`interest()`](crate::interest()).
pub fn breakdown(deposit: &Deposit, each_day: bool) -> Result<Option<Vec<InterestBreakdown>>, DepositStatus> {
    breakdown_with_reversals(deposit, &[], each_day).map(Some)
}

/// Returns the breakdown for a deposit whose movements include reversed payments, as in
/// [`interest_with_reversals()`](crate::interest_with_reversals()).
///
/// # Errors
/// Same as [`interest()`](crate::interest()).
pub fn breakdown_with_reversals(
    deposit: &Deposit,
    reversals: &[ReversedPayment],
    each_day: bool,
) -> Result<Vec<InterestBreakdown>, DepositStatus> {
    deposit.check()?;
    if let Cow::Owned(terms) = deposit.terms.with_dated_introductory_rates(deposit.opened_on) {
        return breakdown_with_reversals(&Deposit { terms, ..deposit.clone() }, reversals, each_day);
    }
    let mut result: Vec<InterestBreakdown> = Vec::new();
    let mut part_on = None;
    visit_interest_periods(deposit, reversals, &mut |part, period, posted| {
        let interest = posted.interest.credit_interest + posted.interest.overdraft_interest;
        let lines = period.breakdown_lines(each_day).ok_or(DepositStatus::AmountTooLarge)?;
        let previous_part_on = part_on;
        part_on = part.map(|part| part.withdrawn_on);
        let Some(part) = part else {
            let (on, tax) = (posted.posted_on, posted.tax);
            result.push(InterestBreakdown { from: period.from, to: period.to, on, interest, tax, lines });
            return Ok(());
        };
        if previous_part_on != part_on {
            let opened_on = deposit.opened_on;
            let lines = if part.interest_posted == 0 {
                Vec::new()
            } else {
                vec![already_paid_interest_line(opened_on, part)]
            };
            let interest = part.interest_posted.saturating_neg();
            result.push(InterestBreakdown {
                from: opened_on,
                to: part.withdrawn_on,
                on: part.withdrawn_on,
                interest,
                tax: 0,
                lines,
            });
        }
        if let Some(current) = result.last_mut() {
            current.interest += interest;
            current.lines.extend(lines);
            current.tax = total_withholding_tax(&deposit.terms, current.interest)
                .ok_or(DepositStatus::AmountTooLarge)?;
        }
        Ok(())
    })?;
    Ok(result)
}

/// Returns the line for interest already posted on an amount before it was withdrawn early.
fn already_paid_interest_line(opened_on: Day, part: &EarlyWithdrawnAmount) -> BreakdownLine {
    BreakdownLine {
        from: opened_on,
        to: part.withdrawn_on,
        days: 0,
        amount: part.amount.saturating_mul(BREAKDOWN_SCALE),
        annual_rate: AnnualRate::ZERO,
        interest: part.interest_posted.saturating_mul(-BREAKDOWN_SCALE),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        AnnualRate, BalanceRule, Compounding, DepositTerms, InterestPostingSchedule, Movement, Overdraft,
        PostingEvery, Tier, TierRule, interest,
    };
    use fen_terms::Money;

    fn parse_day(text: &str) -> Day {
        Day::parse(text).unwrap()
    }

    fn sample_tier(above: u128, annual_rate: &str) -> Tier {
        Tier { above: Money::new(above), annual_rate: AnnualRate::parse(annual_rate).unwrap() }
    }

    fn sample_deposit(terms: DepositTerms) -> Deposit {
        let movement = |on, amount| Movement { on: parse_day(on), amount, booked_on: None };
        let movements = vec![
            movement("2026-01-05", 1_000_000),
            movement("2026-02-20", -1_200_000),
            movement("2026-03-02", 700_000),
        ];
        let (opened_on, through) = (parse_day("2026-01-05"), parse_day("2026-07-01"));
        Deposit { opened_on, through, closed_on: None, movements, terms }
    }

    #[test]
    fn breakdown_lines_add_up_to_the_posted_interest() {
        let overdraft = Overdraft { annual_rate: AnnualRate::parse("12").unwrap(), free: Money::new(10_000) };
        let plain = DepositTerms {
            tiers: vec![sample_tier(0, "0.5"), sample_tier(400_000, "1.5")],
            overdraft: Some(overdraft),
            posting: InterestPostingSchedule { every: PostingEvery::Quarter, last_day: None, booked: None },
            ..DepositTerms::simple(AnnualRate::ZERO)
        };
        for terms in [
            DepositTerms { tier_rule: TierRule::ByParts, ..plain.clone() },
            DepositTerms { compounding: Compounding::Daily, ..plain.clone() },
            DepositTerms { compounding: Compounding::Monthly, ..plain.clone() },
            DepositTerms { balance: BalanceRule::Average, ..plain.clone() },
            plain,
        ] {
            let deposit = sample_deposit(terms);
            let posted = interest(&deposit).unwrap();
            for each_day in [false, true] {
                let result = breakdown(&deposit, each_day).unwrap().unwrap();
                assert_eq!(result.iter().map(|result| result.interest).sum::<i128>(), posted.total_interest);
                for result in &result {
                    let sum: i128 = result.lines.iter().map(|line| line.interest).sum();
                    // Credit interest and overdraft interest are rounded separately.
                    assert!(
                        (sum - result.interest * BREAKDOWN_SCALE).abs() <= BREAKDOWN_SCALE + 200,
                        "{result:?}"
                    );
                    assert_eq!(result.lines.iter().map(|line| line.from).min(), Some(result.from));
                    assert!(!each_day || result.lines.iter().all(|line| line.days == 1), "{result:?}");
                }
            }
        }
    }

    #[test]
    fn each_balance_tier_has_its_own_breakdown_line() {
        let terms = DepositTerms {
            tiers: vec![sample_tier(0, "0.5"), sample_tier(400_000, "1.5")],
            tier_rule: TierRule::ByParts,
            ..DepositTerms::simple(AnnualRate::ZERO)
        };
        let result = breakdown(&sample_deposit(terms), false).unwrap().unwrap();
        let lines: Vec<String> = result[0]
            .lines
            .iter()
            .map(|line| {
                format!(
                    "{} {} {} {} {}",
                    line.from,
                    line.days,
                    line.amount / BREAKDOWN_SCALE,
                    line.annual_rate,
                    line.interest
                )
            })
            .collect();
        // 4,000.00 x 0.5 % x 46 / 365 = 2.520548; 6,000.00 x 1.5 % x 46 / 365 = 11.342466.
        let expected = [
            "2026-01-05 46 400000 0.5 252054795",
            "2026-01-05 46 600000 1.5 1134246575",
            "2026-02-20 10 -200000 0 0",
            "2026-03-02 121 400000 0.5 663013699",
            "2026-03-02 121 100000 1.5 497260274",
        ];
        assert_eq!(lines, expected);
    }
}
