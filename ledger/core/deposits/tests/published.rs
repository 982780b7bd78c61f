//! Worked examples published by regulators, banks, textbooks and online calculators. Only their numbers are
//! reproduced here.

#![allow(clippy::wildcard_imports, clippy::enum_glob_use, reason = "the terms use most of the crate's types")]

use crate::common::*;
use fen_deposits::*;
use fen_terms::{DayCount, RoundingMode};

#[test]
fn regulation_dd_tiers_on_the_whole_balance() {
    // 12 CFR 1030, Appendix A, part I, D: daily compounding and a 365-day year.
    let tiers = vec![tier("0", "5.25"), tier("2500", "5.50"), tier("15000", "5.75")];
    let terms = DepositTerms { tiers, compounding: Compounding::Daily, ..simple("0") };
    for (amount, interest, annual_yield) in
        [("1000", "53.90", "5.39"), ("8000", "452.29", "5.65"), ("20000", "1183.61", "5.92")]
    {
        let earned = calculate(&[("2025-01-01", amount)], "2026-01-01", &terms);
        assert_eq!(
            (money(earned.total_interest), formatted_yield(&earned)),
            (interest.into(), annual_yield.into())
        );
    }
}

#[test]
fn regulation_dd_tiers_on_each_part_of_the_balance() {
    // Same source, method B: the second tier yields 5.39 to 5.61 %, the third up to 5.87 %.
    let tiers = vec![tier("0", "5.25"), tier("2500", "5.50"), tier("15000", "5.75")];
    let terms =
        DepositTerms { tiers, tier_rule: TierRule::ByParts, compounding: Compounding::Daily, ..simple("0") };
    for (amount, interest, annual_yield) in
        [("2500", "134.75", "5.39"), ("15000", "841.45", "5.61"), ("100000", "5871.79", "5.87")]
    {
        let earned = calculate(&[("2025-01-01", amount)], "2026-01-01", &terms);
        assert_eq!(
            (money(earned.total_interest), formatted_yield(&earned)),
            (interest.into(), annual_yield.into())
        );
    }
}

#[test]
fn regulation_dd_certificates_and_stepped_rates() {
    // Appendix A, part I, A: 1,000 earns 30.37 in six months (182 days).
    let daily = |rate| DepositTerms { compounding: Compounding::Daily, ..simple(rate) };
    let half_year = calculate(&[("2025-01-01", "1000")], "2025-07-02", &daily("6"));
    assert_eq!(
        (money(half_year.total_interest), formatted_yield(&half_year)),
        ("30.37".into(), "6.18".into())
    );
    // Part I, B: two years, at 6 % and then 6.5 %. The published amount is truncated to the cent.
    let rounding = InterestRounding { mode: RoundingMode::Down, ..simple("0").rounding };
    let steps = DepositTerms { changes: vec![change("2026-01-01", "6.5")], rounding, ..daily("6") };
    let two_years = calculate(&[("2025-01-01", "1000")], "2027-01-01", &steps);
    assert_eq!(
        (money(two_years.total_interest), formatted_yield(&two_years)),
        ("133.13".into(), "6.45".into())
    );
    // Part I, E: a two-year certificate that pays out its 6 % annually yields 6 %.
    let paid_out = DepositTerms {
        compounding: Compounding::None,
        posting: every(PostingEvery::Year),
        term: Some(Term::Months(24)),
        ..simple("6")
    };
    assert_eq!(formatted_yield(&calculate(&[("2025-01-01", "1000")], "2027-01-01", &paid_out)), "6.00");
}

#[test]
fn regulation_dd_rates_that_change() {
    let daily = |rate| DepositTerms { compounding: Compounding::Daily, ..simple(rate) };
    // Appendix A, part I, B: 91 days at 5 %, 92 at 5.5 %.
    let steps = DepositTerms { changes: vec![change("2025-04-02", "5.5")], ..daily("5") };
    let half_year = calculate(&[("2025-01-01", "1000")], "2025-07-03", &steps);
    assert_eq!(
        (money(half_year.total_interest), formatted_yield(&half_year)),
        ("26.68".into(), "5.39".into())
    );
    // Part I, C: an introductory rate of 7 % for 91 days, then 5 %.
    let introductory = DepositTerms { changes: vec![change("2025-04-02", "5")], ..daily("7") };
    let year = calculate(&[("2025-01-01", "1000")], "2026-01-01", &introductory);
    assert_eq!((money(year.total_interest), formatted_yield(&year)), ("56.52".into(), "5.65".into()));
    // Part I, E: 5, 6 and 7 %, paid out each year.
    let paid_out = DepositTerms {
        changes: vec![change("2026-01-01", "6"), change("2027-01-01", "7")],
        compounding: Compounding::None,
        posting: every(PostingEvery::Year),
        term: Some(Term::Months(36)),
        ..simple("5")
    };
    assert_eq!(formatted_yield(&calculate(&[("2025-01-01", "1000")], "2028-01-01", &paid_out)), "6.00");
}

#[test]
fn regulation_dd_yield_earned_in_a_statement() {
    // Part II, A: 1,500 for 15 days and 500 for another 15 earn 5.25.
    let earned =
        calculate(&[("2025-06-01", "1500"), ("2025-06-16", "-1000")], "2025-07-01", &simple("6.3875"));
    assert_eq!((money(earned.total_interest), formatted_yield(&earned)), ("5.25".into(), "6.58".into()));
    // An average quarterly balance of 2,000 earns 21.
    let quarter =
        DepositTerms { balance: BalanceRule::Average, day_count: DepositDayCount::Months, ..simple("4.2") };
    let movements = [("2025-09-01", "1000"), ("2025-10-01", "1000"), ("2025-11-01", "1000")];
    let earned = calculate(&movements, "2025-12-01", &quarter);
    assert_eq!((money(earned.total_interest), formatted_yield(&earned)), ("21.00".into(), "4.28".into()));
    // Part II, B: a 30-day statement for an account that compounds annually, either explicitly or through its
    // posting frequency.
    let compounded = DepositTerms { compounding: Compounding::Yearly, ..simple("5") };
    let posted = DepositTerms { posting: every(PostingEvery::Year), ..simple("5") };
    for terms in [compounded, posted] {
        let earned = calculate(&[("2025-06-01", "1000")], "2025-07-01", &terms);
        assert_eq!((money(earned.total_interest), formatted_yield(&earned)), ("4.11".into(), "5.00".into()));
    }
}

#[test]
fn savings_book_with_months_of_thirty_days() {
    // geldmarie.at, "Zinsberechnung Sparbuch": 1,000 at 2 % from 8 October to the end of the year.
    let terms = DepositTerms { day_count: DepositDayCount::Days(DayCount::Thirty360), ..simple("2") };
    assert_eq!(total(&[("2025-10-08", "1000")], "2025-12-31", &terms), "4.56");
    // serlo.org, "Das Bankjahr": 100 at 3 % for 4 months and 18 days.
    let terms = DepositTerms { day_count: DepositDayCount::Days(DayCount::Thirty360), ..simple("3") };
    assert_eq!(total(&[("2025-01-01", "100")], "2025-05-19", &terms), "1.15");
}

#[test]
fn interest_on_the_lowest_balance_from_the_10th_of_the_month() {
    // byjus.com, a textbook passbook: January to June at 4 %.
    let terms = DepositTerms {
        balance: BalanceRule::LowestFrom10th,
        day_count: DepositDayCount::Months,
        posting: every(PostingEvery::HalfYear),
        ..simple("4")
    };
    let passbook = [
        ("2007-01-01", "14000"),
        ("2007-02-01", "11500"),
        ("2007-02-12", "-5000"),
        ("2007-04-05", "3750"),
        ("2007-04-15", "-4250"),
        ("2007-05-09", "1500"),
        ("2007-06-04", "1500"),
    ];
    assert_eq!(total(&passbook, "2007-07-01", &terms), "398.33");
    // banknetindia.com: an account opened on the 12th earns nothing that month; one opened on the 5th earns
    // for the full month.
    assert_eq!(total(&[("2007-01-12", "1200")], "2007-02-01", &terms), "0.00");
    assert_eq!(total(&[("2007-01-05", "1200")], "2007-02-01", &terms), "4.00");
}

#[test]
fn half_months_of_a_french_livret() {
    // cbanque.com, "Calcul des intérêts d'un livret": 6 %, with two deposits and a withdrawal, followed by a
    // full year.
    let terms = DepositTerms {
        balance: BalanceRule::HalfMonths,
        day_count: DepositDayCount::Days(DayCount::Thirty360),
        posting: every(PostingEvery::Year),
        ..simple("6")
    };
    let movements = [("2010-02-20", "1000"), ("2010-08-25", "100"), ("2010-11-29", "-100")];
    assert_eq!(
        lines(&calculate(&movements, "2012-01-01", &terms)),
        ["2010-12-31 interest 51.25", "2011-12-31 interest 63.08"]
    );
}

#[test]
fn passbook_of_a_closed_account() {
    // shaalaa.com, Mrs Kapoor's passbook of 2008, closed on 31 December: rounded to the rupee, and December
    // earns nothing.
    let terms = DepositTerms {
        balance: BalanceRule::LowestFrom10th,
        day_count: DepositDayCount::Months,
        rounding: InterestRounding { to: RoundingUnit::parse("1", 2).unwrap(), ..simple("0").rounding },
        ..simple("4")
    };
    let passbook = [
        ("2008-01-09", "10000"),
        ("2008-02-12", "15500"),
        ("2008-04-06", "-3500"),
        ("2008-04-30", "-2000"),
        ("2008-07-16", "6500"),
        ("2008-08-04", "-5500"),
        ("2008-08-20", "-1200"),
        ("2008-12-12", "1700"),
    ];
    assert_eq!(money(calculate_closed(&passbook, "2008-12-31", &terms).total_interest), "682.00");
}

#[test]
fn livret_by_half_months_with_withdrawals() {
    // banque-info.com, "Le calcul des intérêts sur les livrets": 2 % from August to December.
    let terms = DepositTerms {
        balance: BalanceRule::HalfMonths,
        day_count: DepositDayCount::Days(DayCount::Thirty360),
        posting: every(PostingEvery::Year),
        ..simple("2")
    };
    let movements =
        [("2010-08-20", "5000"), ("2010-09-25", "-1000"), ("2010-10-10", "2000"), ("2010-12-05", "-1200")];
    assert_eq!(total(&movements, "2011-01-01", &terms), "33.83");
}

#[test]
fn half_month_rule_sets_value_dates_of_deposits_and_withdrawals() {
    // cbanque.com, "Les dates de valeur": a deposit counts from the next half month, and a withdrawal from
    // the start of its own. Money that only passes through therefore costs half a month's interest on that
    // amount.
    let terms = DepositTerms {
        balance: BalanceRule::HalfMonths,
        day_count: DepositDayCount::Days(DayCount::Thirty360),
        ..simple("24")
    };
    let pass_through = [("2024-12-31", "1000"), ("2025-01-03", "500"), ("2025-01-10", "-500")];
    assert_eq!(total(&pass_through, "2025-02-01", &terms), "15.00");
    // A withdrawal in a later half month has no such cost.
    let pass_through = [("2024-12-31", "1000"), ("2025-01-03", "500"), ("2025-01-20", "-500")];
    assert_eq!(total(&pass_through, "2025-02-01", &terms), "20.00");
}

#[test]
fn daily_interest_in_whole_cents() {
    // help.gxbank.my, "How is daily interest calculated?": 50, the next day 2,050 at 3 %, posted each day.
    let rounding = InterestRounding { each: RoundedEach::Day, ..simple("0").rounding };
    let day_count = DepositDayCount::Days(DayCount::ActualActual);
    let terms = DepositTerms { day_count, compounding: Compounding::Daily, rounding, ..simple("3") };
    let movements = [("2023-12-29", "50"), ("2023-12-30", "2000"), ("2024-01-01", "-700")];
    assert_eq!(money(calculate(&movements[..2], "2024-01-01", &terms).balance), "2050.34");
    assert_eq!(money(calculate(&movements, "2024-01-02", &terms).balance), "1350.45");
}

#[test]
fn regular_savings_match_published_future_values() {
    let months = |from: i32, count: i32, amount: &'static str| {
        (from..from + count)
            .map(move |month| (format!("{}-{:02}-01", 2025 + month / 12, month % 12 + 1), amount))
    };
    let balance = |terms: &DepositTerms, through, saved: Vec<(String, &str)>| {
        let movements: Vec<(&str, &str)> = saved.iter().map(|(on, amount)| (on.as_str(), *amount)).collect();
        money(interest(&deposit(&movements, "2025-01-01", through, terms)).unwrap().balance)
    };
    // support.microsoft.com, "FV function": 500 plus 200 a month at 6 %, then 2,000 a month at 11 %.
    let monthly = |rate| DepositTerms {
        day_count: DepositDayCount::Months,
        compounding: Compounding::Monthly,
        ..simple(rate)
    };
    let saved = core::iter::once(("2025-01-01".to_owned(), "500")).chain(months(0, 10, "200")).collect();
    assert_eq!(balance(&monthly("6"), "2025-11-01", saved), "2581.40");
    assert_eq!(balance(&monthly("11"), "2027-12-01", months(0, 35, "2000").collect()), "82846.25");
    // tuition.in, "Recurring Deposit Accounts" of the ICSE: 2,000 a month for 3 years at 8 % simple interest.
    let simple_months = DepositTerms { day_count: DepositDayCount::Months, ..simple("8") };
    assert_eq!(balance(&simple_months, "2028-01-01", months(0, 36, "2000").collect()), "80880.00");
}

#[test]
fn effective_daily_rate() {
    // cajasipan.com.pe, "Caso 2": 0.90 % a year as 0.00002489 a day, with two withdrawals within the month.
    let terms = DepositTerms {
        day_count: DepositDayCount::Days(DayCount::Actual360),
        compounding: Compounding::Daily,
        ..simple("0.89604")
    };
    let movements = [("2026-04-01", "5000"), ("2026-04-11", "-2000"), ("2026-04-16", "-1000")];
    assert_eq!(total(&movements, "2026-05-01", &terms), "2.37");
}

#[test]
fn german_savings_book_with_a_free_withdrawal_allowance() {
    // n-heydorn.de, "Vorschusszinsen": 5,000 is withdrawn, of which 2,000 is free; the rest is charged a
    // quarter of 2 % for 90 days.
    let early = EarlyWithdrawalTerms {
        way: EarlyWay::LostDays,
        annual_rate: Some(parse_rate("0.5")),
        less: AnnualRate::ZERO,
        days: 90,
        part: Some(fen_terms::Money::new(300_000)),
    };
    let terms = DepositTerms {
        early: Some(early),
        posting: every(PostingEvery::Year),
        day_count: DepositDayCount::Days(DayCount::Thirty360),
        ..simple("2")
    };
    let earned = calculate(&[("2025-01-01", "10000"), ("2025-07-01", "-5000")], "2026-01-01", &terms);
    let penalties: Vec<&InterestPosting> =
        earned.postings.iter().filter(|line| line.what == PostingKind::Penalty).collect();
    assert_eq!(penalties.iter().map(|line| money(line.amount)).collect::<Vec<_>>(), ["3.75"]);
    assert_eq!((money(earned.total_interest), money(earned.balance)), ("150.00".into(), "5146.25".into()));
}

#[test]
fn recurring_deposit_compounded_by_quarters() {
    // blog.kbsbng.com: 5,000 each month for a year and a half at 7.5 %.
    let months = (0..18).map(|month| format!("{}-{:02}-01", 2011 + month / 12, month % 12 + 1));
    let days: Vec<String> = months.collect();
    let movements: Vec<(&str, &str)> = days.iter().map(|day| (day.as_str(), "5000")).collect();
    let terms = DepositTerms {
        day_count: DepositDayCount::Months,
        compounding: Compounding::Quarterly,
        term: Some(Term::Months(18)),
        ..simple("7.5")
    };
    assert_eq!(money(calculate(&movements, "2012-07-01", &terms).balance), "95504.78");
}

#[test]
fn fixed_deposit_compounded_by_quarters_from_a_31st() {
    // sscbankgk.in: 100,000 at 9.75 % on 31 May 2013; the source rounds the result to 10,112.
    let terms = DepositTerms {
        day_count: DepositDayCount::Months,
        compounding: Compounding::Quarterly,
        term: Some(Term::Months(12)),
        ..simple("9.75")
    };
    assert_eq!(total(&[("2013-05-31", "100000")], "2014-05-31", &terms), "10112.31");
}

#[test]
fn interest_paid_quarterly_or_monthly() {
    // amp.com.au: a term deposit from 1 June, paid on 1 September; a savings account in a 30-day month.
    let term =
        DepositTerms { posting: every(PostingEvery::Quarter), term: Some(Term::Months(12)), ..simple("2.5") };
    assert_eq!(
        lines(&calculate(&[("2015-06-01", "20000")], "2016-06-01", &term))[0],
        "2015-09-01 interest 126.03"
    );
    let savings = DepositTerms { posting: every(PostingEvery::Month), ..simple("3") };
    assert_eq!(total(&[("2015-06-01", "1000")], "2015-07-01", &savings), "2.47");
    // tagesgeld.info: 10,000 at 2 %, compounded yearly or daily.
    assert_eq!(total(&[("2025-01-01", "10000")], "2026-01-01", &simple("2")), "200.00");
    let daily = DepositTerms { compounding: Compounding::Daily, ..simple("2") };
    assert_eq!(total(&[("2025-01-01", "10000")], "2026-01-01", &daily), "202.01");
}

#[test]
fn negative_rate_above_a_free_amount() {
    // finanzen100.de: 50,000, of which 25,000 earns 0.09 % and the rest is charged 0.5 %.
    let tiers = vec![tier("0", "0.09"), tier("25000", "-0.5")];
    let terms = DepositTerms { tiers, tier_rule: TierRule::ByParts, ..simple("0") };
    let earned = calculate(&[("2021-01-01", "50000")], "2022-01-01", &terms);
    assert_eq!(money(earned.total_interest), "-102.50");
    // girokonto.io: 200,000, charged 0.5 % above an allowance of 100,000.
    let tiers = vec![tier("0", "0"), tier("100000", "-0.5")];
    let terms = DepositTerms { tiers, tier_rule: TierRule::ByParts, ..simple("0") };
    assert_eq!(total(&[("2021-01-01", "200000")], "2022-01-01", &terms), "-500.00");
}

#[test]
fn daily_overdraft_interest() {
    // fintoolspro.com: 500 overdrawn at 39.9 % for 15 days.
    let overdraft = Overdraft { annual_rate: parse_rate("39.9"), free: fen_terms::Money::ZERO };
    let terms = DepositTerms { overdraft: Some(overdraft), ..simple("0") };
    assert_eq!(total(&[("2026-03-01", "-500")], "2026-03-16", &terms), "-8.20");
}

#[test]
fn certificates_withdrawn_early() {
    // calculatorlib.com: 10,000 at 4.5 % with a penalty of 90 days' interest.
    let early = |method| EarlyWithdrawalTerms {
        way: method,
        annual_rate: None,
        less: AnnualRate::ZERO,
        days: 0,
        part: None,
    };
    let forfeit = EarlyWithdrawalTerms { days: 90, ..early(EarlyWay::LostDays) };
    let terms = DepositTerms { term: Some(Term::Months(12)), early: Some(forfeit), ..simple("4.5") };
    let earned = calculate_closed(&[("2025-01-01", "10000")], "2025-07-01", &terms);
    assert_eq!(lines(&earned), ["2025-07-01 interest 223.15", "2025-07-01 penalty 110.96"]);
    // support.australianmilitarybank.com.au: 50,000 at 5 % less 2 points, withdrawn after 8 of 12 months.
    let cut = EarlyWithdrawalTerms { less: parse_rate("2"), ..early(EarlyWay::RateCut) };
    let terms = DepositTerms {
        term: Some(Term::Months(12)),
        early: Some(cut),
        day_count: DepositDayCount::Months,
        ..simple("5")
    };
    assert_eq!(
        money(calculate_closed(&[("2025-04-15", "50000")], "2025-12-15", &terms).total_interest),
        "1000.00"
    );
    // alumniagri.in: a two-year deposit at 8 %, closed after one year, which pays 7 % less one point.
    let cut = EarlyWithdrawalTerms {
        annual_rate: Some(parse_rate("7")),
        less: parse_rate("1"),
        ..early(EarlyWay::RateCut)
    };
    let terms = DepositTerms { term: Some(Term::Months(24)), early: Some(cut), ..simple("8") };
    assert_eq!(
        money(calculate_closed(&[("2025-01-01", "10000")], "2026-01-01", &terms).total_interest),
        "600.00"
    );
}

#[test]
fn time_deposit_by_days_with_tax() {
    // phbanking.blogspot.com, "Basic Time Deposit Interest Computation": 100,000 at 3 % for 60 days leaves
    // 394.52 after 20 % tax.
    let percent = fen_terms::Percent::parse("20").unwrap();
    let terms = DepositTerms {
        term: Some(Term::MaturesOn(day("2018-03-02"))),
        withholding: Some(Withholding { percent, mode: RoundingMode::HalfUp, to: RoundingUnit::MINOR }),
        ..simple("3")
    };
    let earned = calculate(&[("2018-01-01", "100000")], "2018-03-02", &terms);
    assert_eq!((money(earned.total_interest), money(earned.balance)), ("493.15".into(), "100394.52".into()));
}

#[test]
fn fixed_deposit_closed_early_at_the_held_rate_less_one_point() {
    // calculatorlib.com, "FD Premature Withdrawal Penalty Calculator": 100,000 at 7 %; the one year held pays
    // 6 % less 1.
    let early = EarlyWithdrawalTerms {
        way: EarlyWay::RateCut,
        annual_rate: Some(parse_rate("6")),
        less: parse_rate("1"),
        days: 0,
        part: None,
    };
    let terms = DepositTerms {
        term: Some(Term::Months(24)),
        early: Some(early),
        day_count: DepositDayCount::Months,
        ..simple("7")
    };
    assert_eq!(
        money(calculate_closed(&[("2025-01-01", "100000")], "2026-01-01", &terms).total_interest),
        "5000.00"
    );
}

#[test]
fn withholding_tax_rounded_down() {
    // applifactory.com: 1,000,000 yen at 0.002 %, posted half-yearly, with 20.315 % tax, all rounded down.
    let percent = fen_terms::Percent::parse("20.315").unwrap();
    let terms = DepositTerms {
        posting: every(PostingEvery::HalfYear),
        day_count: DepositDayCount::Days(DayCount::Thirty360),
        rounding: InterestRounding { mode: RoundingMode::Down, ..simple("0").rounding },
        withholding: Some(Withholding { percent, mode: RoundingMode::Down, to: RoundingUnit::MINOR }),
        ..simple("0.002")
    };
    let deposit = Deposit {
        movements: vec![Movement { on: day("2022-01-01"), amount: 1_000_000, booked_on: None }],
        ..deposit(&[], "2022-01-01", "2023-01-01", &terms)
    };
    let earned = interest(&deposit).unwrap();
    let amounts: Vec<(PostingKind, i128)> =
        earned.postings.iter().map(|line| (line.what, line.amount)).collect();
    assert_eq!(
        amounts,
        [
            (PostingKind::Interest, 10),
            (PostingKind::Tax, 2),
            (PostingKind::Interest, 10),
            (PostingKind::Tax, 2)
        ]
    );
    assert_eq!(earned.balance, 1_000_016);
}

#[test]
fn demand_deposit_settled_on_the_20th() {
    // The 2005 rule of the People's Bank of China: interest is settled on the 20th of a quarter's last month
    // at that day's rate and posted on the 21st. An account closed in between gets the rate of its last day.
    let terms = DepositTerms {
        day_count: DepositDayCount::Days(DayCount::Actual360),
        posting: InterestPostingSchedule {
            every: PostingEvery::Quarter,
            last_day: Some(20),
            booked: Some(Booked::NextDay),
        },
        changes: vec![change("2007-12-21", "0.72")],
        change_rule: ChangeRule::RateOfPostingDay,
        ..simple("0.81")
    };
    let earned = calculate(&[("2007-09-21", "100000")], "2008-02-01", &terms);
    // 91 days at 0.81 %, then 42 days at 0.72 % on the balance including interest.
    assert_eq!(lines(&earned), ["2007-12-21 interest 204.75", "2008-02-01 interest 84.17"]);
}
