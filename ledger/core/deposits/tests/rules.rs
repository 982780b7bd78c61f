//! Tests the manual's rules that no published example covers, one at a time.

#![allow(clippy::wildcard_imports, clippy::enum_glob_use, reason = "the terms use most of the crate's types")]

use crate::common::*;
use fen_deposits::*;
use fen_terms::{DayCount, Money};

fn early_withdrawal(method: EarlyWay) -> EarlyWithdrawalTerms {
    EarlyWithdrawalTerms { way: method, annual_rate: None, less: AnnualRate::ZERO, days: 0, part: None }
}

fn certificate_of_deposit_terms(months: u16, annual_rate: &str) -> DepositTerms {
    DepositTerms {
        term: Some(Term::Months(months)),
        day_count: DepositDayCount::Months,
        ..simple(annual_rate)
    }
}

#[test]
fn partial_early_withdrawal_leaves_the_rest_unchanged() {
    let withdrawal = EarlyWithdrawalTerms {
        annual_rate: Some(parse_rate("0.36")),
        part: Some(Money::new(400_000)),
        ..early_withdrawal(EarlyWay::OtherRate)
    };
    let terms = DepositTerms { early: Some(withdrawal), ..certificate_of_deposit_terms(12, "3") };
    let mut deposit = deposit(&[("2025-01-15", "10000")], "2025-01-15", "2026-01-15", &terms);
    deposit.closed_on = Some(day("2025-07-15"));
    let earned = interest(&deposit).unwrap();
    assert_eq!(lines(&earned), ["2025-07-15 interest 7.20", "2026-01-15 interest 180.00"]);
    assert_eq!(money(earned.balance), "6187.20");
    // The same withdrawal specified both ways, and then only as a movement.
    deposit.movements.push(Movement { on: day("2025-07-15"), amount: -400_000, booked_on: None });
    assert_eq!(interest(&deposit).unwrap(), earned);
    deposit.closed_on = None;
    deposit.terms.early = Some(EarlyWithdrawalTerms { part: None, ..withdrawal });
    assert_eq!(interest(&deposit).unwrap(), earned);
}

#[test]
fn early_withdrawal_claws_back_paid_interest() {
    let other =
        EarlyWithdrawalTerms { annual_rate: Some(parse_rate("1")), ..early_withdrawal(EarlyWay::OtherRate) };
    let terms = DepositTerms {
        early: Some(other),
        posting: every(PostingEvery::Year),
        compounding: Compounding::None,
        ..certificate_of_deposit_terms(36, "4")
    };
    let earned = calculate_closed(&[("2023-03-10", "10000")], "2025-09-10", &terms);
    assert_eq!(
        lines(&earned),
        ["2024-03-10 interest 400.00", "2025-03-10 interest 400.00", "2025-09-10 taken_back 550.00"]
    );
    assert_eq!((money(earned.total_interest), money(earned.balance)), ("250.00".into(), "10250.00".into()));
}

#[test]
fn balance_earns_after_maturity() {
    let after = |on| Some(AfterMaturity { annual_rate: parse_rate("0.36"), on });
    let terms =
        DepositTerms { after_maturity: after(MaturedOn::Deposit), ..certificate_of_deposit_terms(12, "3") };
    let postings = |terms: &DepositTerms| lines(&calculate(&[("2025-01-15", "10000")], "2026-03-20", terms));
    // 64 calendar days, as on a current account; counting by whole months would give 65.
    assert_eq!(postings(&terms), ["2026-01-15 interest 300.00", "2026-03-20 interest 6.40"]);
    let terms = DepositTerms { after_maturity: after(MaturedOn::DepositAndInterest), ..terms };
    assert_eq!(postings(&terms)[1], "2026-03-20 interest 6.59");
    let terms = DepositTerms { after_maturity: None, ..terms };
    assert_eq!(postings(&terms), ["2026-01-15 interest 300.00"]);
}

#[test]
fn backdated_movement_is_rebooked_or_corrected() {
    let terms = DepositTerms {
        posting: every(PostingEvery::Month),
        day_count: DepositDayCount::Days(DayCount::Thirty360),
        compounding: Compounding::None,
        ..simple("12")
    };
    let mut deposit =
        deposit(&[("2026-01-01", "1000"), ("2026-01-16", "1000")], "2026-01-01", "2026-04-01", &terms);
    deposit.movements[1].booked_on = Some(day("2026-03-10"));
    assert_eq!(
        lines(&interest(&deposit).unwrap()),
        ["2026-01-31 interest 15.00", "2026-02-28 interest 20.00", "2026-03-31 interest 20.00"]
    );
    deposit.terms.backdated = Backdated::CorrectNow;
    assert_eq!(
        lines(&interest(&deposit).unwrap()),
        [
            "2026-01-31 interest 10.00",
            "2026-02-28 interest 10.00",
            "2026-03-10 interest 15.00",
            "2026-03-31 interest 20.00"
        ]
    );
}

/// 10,000.00 at 12 % with 30-day months. 300.00, including 100.00 of January's interest, is withdrawn on 10
/// February and reversed on the 20th.
#[test]
fn reversal_restores_withdrawn_interest() {
    let terms = DepositTerms {
        posting: every(PostingEvery::Month),
        day_count: DepositDayCount::Days(DayCount::Thirty360),
        compounding: Compounding::None,
        ..simple("12")
    };
    let movements = [("2026-01-01", "10000"), ("2026-02-10", "-300"), ("2026-02-20", "300")];
    let mut deposit = deposit(&movements, "2026-01-01", "2026-05-01", &terms);
    let mut reversal =
        ReversedPayment { paid_on: day("2026-02-10"), back_on: day("2026-02-20"), amount: -30_000 };
    let earned = |deposit: &Deposit, reversal| {
        let earned = interest_with_reversals(deposit, &[reversal]).unwrap();
        let breakdown = breakdown_with_reversals(deposit, &[reversal], false).unwrap();
        assert_eq!(breakdown.iter().map(|breakdown| breakdown.interest).sum::<i128>(), earned.total_interest);
        lines(&earned)
    };
    // 9,800.00 earns for ten days and 10,000.00 on all others: 99.33.
    assert_eq!(
        earned(&deposit, reversal),
        [
            "2026-01-31 interest 100.00",
            "2026-02-28 interest 99.33",
            "2026-03-31 interest 100.00",
            "2026-04-30 interest 100.00"
        ]
    );
    // As an ordinary deposit, the entire amount would earn, including the interest that was withdrawn with
    // it.
    assert_eq!(lines(&interest(&deposit).unwrap())[2], "2026-03-31 interest 101.00");
    // Of the 249.33 withdrawn on 16 March, 199.33 is two months' interest.
    deposit.movements.push(Movement { on: day("2026-03-16"), amount: -24_933, booked_on: None });
    assert_eq!(earned(&deposit, reversal)[2..], ["2026-03-31 interest 99.75", "2026-04-30 interest 99.50"]);
    reversal.back_on = reversal.paid_on;
    deposit.movements[2].on = reversal.paid_on;
    assert_eq!(earned(&deposit, reversal)[1], "2026-02-28 interest 100.00", "with the payment's value date");
}

/// 10,000.00 at 12 % with 30-day months. January's 100.00 is booked on 1 February, and all 10,100.00 is
/// withdrawn that day. The empty account incurs no interest, and later deposits earn in full.
#[test]
fn withdrawing_interest_on_its_booking_day_causes_no_overdraft() {
    let overdraft = Overdraft { annual_rate: parse_rate("12"), free: Money::ZERO };
    for overdraft in [Some(overdraft), None] {
        let terms = DepositTerms {
            posting: InterestPostingSchedule { booked: Some(Booked::NextDay), ..every(PostingEvery::Month) },
            day_count: DepositDayCount::Days(DayCount::Thirty360),
            compounding: Compounding::None,
            overdraft,
            ..simple("12")
        };
        let movements = [("2026-01-01", "10000"), ("2026-02-01", "-10100"), ("2026-04-01", "1000")];
        let earned = calculate(&movements, "2026-05-02", &terms);
        assert_eq!(lines(&earned)[..2], ["2026-02-01 interest 100.00", "2026-05-01 interest 10.00"]);
    }
}

#[test]
fn minimum_balance_and_whole_unit_rules_limit_interest() {
    let movements = [("2026-01-01", "1000.99"), ("2026-01-16", "-600")];
    let total_with = |minimum, whole_units| {
        let terms = DepositTerms {
            minimum,
            whole_units,
            posting: every(PostingEvery::Month),
            day_count: DepositDayCount::Days(DayCount::Thirty360),
            ..simple("36")
        };
        total(&movements, "2026-02-01", &terms)
    };
    let minimum = |amount: u128, by| Some(MinimumBalance { amount: Money::new(amount * 100), by });
    assert_eq!(total_with(None, None), "21.03");
    assert_eq!(total_with(None, Some(Money::new(100))), "21.00");
    assert_eq!(total_with(minimum(500, MinimumBy::Day), None), "15.01");
    assert_eq!(total_with(minimum(690, MinimumBy::Average), None), "21.03");
    assert_eq!(total_with(minimum(700, MinimumBy::Average), None), "0.00");
}

#[test]
fn overdraft_has_an_interest_free_buffer_and_its_own_posting() {
    let overdraft = Overdraft { annual_rate: parse_rate("18.25"), free: Money::new(25_000) };
    let terms = DepositTerms { overdraft: Some(overdraft), ..simple("3.65") };
    let movements = [("2026-01-01", "1000"), ("2026-01-11", "-1500"), ("2026-01-21", "450")];
    assert_eq!(
        lines(&calculate(&movements, "2026-02-01", &terms)),
        ["2026-02-01 interest 1.00", "2026-02-01 interest -1.25"]
    );
}

#[test]
fn withdrawal_without_notice_forfeits_days_of_interest() {
    let forfeit = EarlyWithdrawalTerms { days: 90, ..early_withdrawal(EarlyWay::LostDays) };
    let terms = DepositTerms { early: Some(forfeit), posting: every(PostingEvery::Year), ..simple("3.65") };
    let movements = [("2025-01-01", "10000"), ("2025-07-20", "-1000")];
    assert_eq!(
        lines(&calculate(&movements, "2026-01-01", &terms)),
        ["2025-07-20 interest 20.00", "2025-07-20 penalty 9.00", "2025-12-31 interest 328.50"]
    );
}
