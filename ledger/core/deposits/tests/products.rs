//! Product features as banks publish them: withdrawals, taxes, overdrafts, posting years, early withdrawal
//! and introductory rates. Each expected amount is derived in a comment in its test.

#![allow(clippy::wildcard_imports, clippy::enum_glob_use, reason = "the terms use most of the crate's types")]

use crate::common::*;
use fen_deposits::*;
use fen_terms::{DayCount, Money, Percent, RoundingMode};

fn early_withdrawal(method: EarlyWay) -> EarlyWithdrawalTerms {
    EarlyWithdrawalTerms { way: method, annual_rate: None, less: AnnualRate::ZERO, days: 0, part: None }
}

#[test]
fn withdrawing_interest_leaves_the_principal_unchanged() {
    let terms = DepositTerms {
        posting: every(PostingEvery::Month),
        day_count: DepositDayCount::Days(DayCount::Thirty360),
        compounding: Compounding::None,
        ..simple("12")
    };
    // 1,000.00 earns 10.00 a month, and 990.00 earns 9.90.
    let after_withdrawing = |withdrawal| {
        lines(&calculate(&[("2026-01-01", "1000"), ("2026-02-01", withdrawal)], "2026-03-01", &terms))
    };
    assert_eq!(after_withdrawing("-10"), ["2026-01-31 interest 10.00", "2026-02-28 interest 10.00"]);
    assert_eq!(after_withdrawing("-20"), ["2026-01-31 interest 10.00", "2026-02-28 interest 9.90"]);
    // Interest is not yet available on its booking date.
    let early = calculate(&[("2026-01-01", "1000"), ("2026-01-31", "-10")], "2026-03-01", &terms);
    assert_eq!(lines(&early), ["2026-01-31 interest 10.00", "2026-02-28 interest 9.90"]);
    // Compounding interest is part of the deposit.
    let compounds = DepositTerms { compounding: Compounding::WhenPosted, ..terms };
    let earned = calculate(&[("2026-01-01", "1000"), ("2026-02-01", "-20")], "2026-03-01", &compounds);
    assert_eq!(lines(&earned), ["2026-01-31 interest 10.00", "2026-02-28 interest 9.90"]);
}

#[test]
fn withdrawing_term_deposit_interest_is_not_an_early_withdrawal() {
    let other = EarlyWithdrawalTerms {
        annual_rate: Some(parse_rate("0.05")),
        ..early_withdrawal(EarlyWay::OtherRate)
    };
    let terms = DepositTerms {
        term: Some(Term::Months(12)),
        early: Some(other),
        posting: every(PostingEvery::Month),
        day_count: DepositDayCount::Months,
        compounding: Compounding::None,
        ..simple("1.75")
    };
    let movements = [("2026-01-05", "120000"), ("2026-03-06", "-350"), ("2026-04-06", "-20175")];
    let deposit = deposit(&movements, "2026-01-05", "2026-06-01", &terms);
    // 120,000.00 earns 175.00 a month. The first 175.00 of the 20,175.00 is interest. The other 20,000.00 had
    // earned 87.51 by then (three times 175.00 less three times 145.83) and instead gets 0.05 % for three
    // months and a day: 2.53 less half a cent.
    assert_eq!(
        lines(&interest(&deposit).unwrap()),
        [
            "2026-02-05 interest 175.00",
            "2026-03-05 interest 175.00",
            "2026-04-05 interest 175.00",
            "2026-04-06 taken_back 84.99",
            "2026-05-05 interest 145.83",
        ]
    );
}

#[test]
fn posted_interest_earns_nothing_in_an_incomplete_month() {
    for (balance, earned) in
        [(BalanceRule::LowestFrom10th, "12000.00"), (BalanceRule::HalfMonths, "11500.00")]
    {
        let terms = DepositTerms {
            balance,
            posting: every(PostingEvery::Year),
            day_count: DepositDayCount::Days(DayCount::Thirty360),
            ..simple("12")
        };
        // A half month uses the balance of the preceding day, so the very first one earns nothing.
        let until = |day| lines(&calculate_closed(&[("2026-01-01", "100000")], day, &terms));
        let year = format!("2026-12-31 interest {earned}");
        assert_eq!(until("2027-01-14"), std::slice::from_ref(&year));
        assert_eq!(until("2027-01-31"), {
            let half = BalanceRule::HalfMonths == balance;
            // 111,500.00 for half of January.
            if half { vec![year, "2027-01-31 interest 557.50".to_owned()] } else { vec![year] }
        });
    }
}

#[test]
fn each_tax_is_rounded_separately() {
    let tax = |percent: u64| Withholding {
        percent: Percent::new(percent, 1_000).unwrap(),
        mode: RoundingMode::Down,
        to: RoundingUnit::MINOR,
    };
    let movements = [("2026-01-01", "999")];
    let postings_with = |withholding, further_taxes| {
        let terms = DepositTerms { withholding: Some(withholding), further_taxes, ..simple("1") };
        lines(&calculate(&movements, "2027-01-01", &terms))
    };
    // Japan: on 9.99, the national tax of 15.315 % is 1.52 and the prefectural tax of 5 % is 0.49. A single
    // tax of 20.315 % would be 2.02.
    assert_eq!(
        postings_with(tax(15_315), vec![tax(5_000)]),
        ["2027-01-01 interest 9.99", "2027-01-01 tax 2.01"]
    );
    assert_eq!(postings_with(tax(20_315), Vec::new()), ["2027-01-01 interest 9.99", "2027-01-01 tax 2.02"]);
}

#[test]
fn overdraft_beyond_the_interest_free_buffer_is_charged_in_full() {
    let overdraft = Overdraft { annual_rate: parse_rate("12"), free: Money::new(20_000) };
    let terms = DepositTerms {
        overdraft: Some(overdraft),
        charged_overdraft: ChargedOverdraft::AllBeyondFree,
        ..simple("0")
    };
    let january = |overdrawn| total(&[("2026-01-01", overdrawn)], "2026-02-01", &terms);
    // 500.00 x 12 % x 31 / 365, although up to 200.00 would be free.
    assert_eq!(january("-500"), "-5.10");
    assert_eq!(january("-200"), "0.00");
}

#[test]
fn interest_that_covers_an_overdraft_is_consumed() {
    let terms = DepositTerms {
        compounding: Compounding::None,
        day_count: DepositDayCount::from_name("30/360").unwrap(),
        posting: every(PostingEvery::Month),
        ..simple("12")
    };
    // The account is overdrawn by 50.00 when January's interest is posted, which covers the overdraft. All of
    // February's 1,000.00 therefore earns interest.
    let movements = [("2026-01-01", "10000"), ("2026-01-31", "-10050"), ("2026-02-01", "1000")];
    let earned = calculate(&movements, "2026-03-01", &terms);
    assert_eq!(lines(&earned), ["2026-01-31 interest 96.67", "2026-02-28 interest 10.00"]);
}

#[test]
fn yield_excludes_overdraft_interest() {
    let overdraft = Overdraft { annual_rate: parse_rate("12"), free: Money::ZERO };
    let terms = DepositTerms { overdraft: Some(overdraft), ..simple("3.65") };
    // 1,000.00 earns 0.10 a day for 181 days; then the account is overdrawn by 500.00.
    let earned = calculate(&[("2026-01-01", "1000"), ("2026-07-01", "-1500")], "2027-01-01", &terms);
    assert_eq!(lines(&earned), ["2027-01-01 interest 18.10", "2027-01-01 interest -30.25"]);
    assert_eq!(formatted_yield(&earned), "3.65");
}

#[test]
fn daily_weekly_and_march_year_end_posting() {
    let postings_with = |posting, year_ends_in, through| {
        let terms = DepositTerms { posting: every(posting), year_ends_in, ..simple("3.65") };
        lines(&calculate(&[("2026-01-01", "100000")], through, &terms))
    };
    // 10.00 a day; 1 January 2026 is a Thursday.
    assert_eq!(
        postings_with(PostingEvery::Day, None, "2026-01-03"),
        ["2026-01-01 interest 10.00", "2026-01-02 interest 10.00"]
    );
    // 100,040.00 earns 70.03 in the second week.
    assert_eq!(
        postings_with(PostingEvery::Week, None, "2026-01-12"),
        ["2026-01-04 interest 40.00", "2026-01-11 interest 70.03"]
    );
    // 90 days, then a year on 100,900.00.
    assert_eq!(
        postings_with(PostingEvery::Year, Some(3), "2027-04-01"),
        ["2026-03-31 interest 900.00", "2027-03-31 interest 3682.85"]
    );
}

#[test]
fn early_withdrawal_pays_the_rate_for_the_time_held() {
    let held = |months, annual_rate| HoldingPeriodRate { months, annual_rate: parse_rate(annual_rate) };
    let terms = DepositTerms {
        term: Some(Term::Months(12)),
        day_count: DepositDayCount::Months,
        early: Some(early_withdrawal(EarlyWay::RateOfTimeHeld)),
        held_rates: vec![held(3, "1.2"), held(6, "2.4")],
        ..simple("3.6")
    };
    let on = |day| lines(&calculate_closed(&[("2026-01-15", "10000")], day, &terms));
    // 2.4 % for seven months, 1.2 % for three months and fifteen days, and nothing for two months.
    assert_eq!(on("2026-08-15"), ["2026-08-15 interest 140.00"]);
    assert_eq!(on("2026-04-30"), ["2026-04-30 interest 35.00"]);
    assert_eq!(on("2026-03-15"), Vec::<String>::new());
    assert_eq!(on("2027-01-15"), ["2027-01-15 interest 360.00"]);
    let without_rates = DepositTerms { held_rates: Vec::new(), ..terms };
    let deposit = deposit(&[("2026-01-15", "10000")], "2026-01-15", "2026-08-15", &without_rates);
    assert_eq!(interest(&deposit), Err(DepositStatus::EarlyRateMissing));
}

#[test]
fn introductory_rate_applies_in_the_first_months() {
    let first = IntroductoryRates { months: 1, tiers: vec![tier("0", "7.3")] };
    let terms = DepositTerms {
        introductory: Some(first),
        changes: vec![change("2026-02-01", "3.65"), change("2026-03-01", "1.825")],
        ..simple("0")
    };
    // 0.20 a day for 31 days, 0.10 for the 14 days to the end of February, and 0.05 for 14 more.
    assert_eq!(total(&[("2026-01-15", "1000")], "2026-03-15", &terms), "8.30");
}

#[test]
fn partial_early_withdrawal_is_calculated_separately() {
    let other =
        EarlyWithdrawalTerms { annual_rate: Some(parse_rate("1")), ..early_withdrawal(EarlyWay::OtherRate) };
    let terms = DepositTerms {
        term: Some(Term::Months(36)),
        day_count: DepositDayCount::Months,
        early: Some(other),
        posting: every(PostingEvery::Year),
        compounding: Compounding::None,
        ..simple("4")
    };
    let movements = [("2023-03-10", "10000"), ("2025-09-10", "-4800")];
    let deposit = deposit(&movements, "2023-03-10", "2026-03-10", &terms);
    // 800.00 of the withdrawal was interest. The other 4,000.00 had earned 320.00 and instead gets 1 % for
    // two and a half years, or 100.00. The remainder earns 240.00.
    let breakdown = breakdown(&deposit, false).unwrap().unwrap();
    let formatted: Vec<String> =
        breakdown.iter().map(|breakdown| format!("{} {}", breakdown.on, money(breakdown.interest))).collect();
    assert_eq!(
        formatted,
        ["2024-03-10 400.00", "2025-03-10 400.00", "2025-09-10 -220.00", "2026-03-10 240.00"]
    );
    let lines: Vec<String> = breakdown[2]
        .lines
        .iter()
        .map(|line| format!("{} {}", line.annual_rate, money(line.interest / BREAKDOWN_SCALE)))
        .collect();
    assert_eq!(lines[0], "0 -320.00");
    assert_eq!(
        breakdown.iter().map(|breakdown| breakdown.interest).sum::<i128>(),
        interest(&deposit).unwrap().total_interest
    );
}
