//! Measures schedules calculated per second on one core.
//!
//! Workload: loans with varying principal and disbursement date, under three products: a microloan (0.05 % a
//! day, five months, equal principal), an instalment loan (7.2 % a year accrued daily, twelve months, level)
//! and a renovation loan (3.7 % a year per period, 96 months, level). Each is calculated by the plain fast
//! path into a buffer, by `schedule`, and by the exact method.

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use fen_terms::{
    Accrual, Amortisation, Day, DayCount, FlatBase, Grace, Instalment, InterestMethod, LaterDraws, Money,
    Percent, Period, PeriodUnit, Plain, Rate, Rounding, Terms, Timing, exact_schedule, schedule,
};
use std::hint::black_box;

fn sample_loan_terms(amortisation: Amortisation, rate: Rate, accrual: Accrual, periods: u16) -> Terms {
    Terms {
        principal: Money::new(1_000_000),
        rate,
        timing: Timing::Regular {
            periods,
            period: Period { unit: PeriodUnit::Month, every: 1 },
            first_due_on: None,
        },
        amortisation,
        interest: InterestMethod::Declining,
        accrual,
        day_count: DayCount::Actual365,
        disbursed_on: Day::from_ymd(2026, 1, 1).expect("a day"),
        rounding: Rounding::BANKERS,
        down_payment: None,
        flat_base: FlatBase::Financed,
        grace: Grace::default(),
        disbursements: Vec::new(),
        later_draws: LaterDraws::RemainingTerm,
        fees: Vec::new(),
    }
}

/// Returns the k-th loan's principal (500 to 300,000 yuan) and disbursement date (within four years).
fn nth_principal_and_date(k: u32) -> (Money, Day) {
    let principal = 50_000 + u128::from(k) * 7_919 % 29_950_000;
    let day = 20_454 + i32::try_from(k * 31 % 1_461).expect("the day offset fits in i32");
    (Money::new(principal), Day::from_number(day).expect("a day"))
}

/// Returns a closure that calculates the next loan on each iteration.
fn over_successive_loans(mut calculate: impl FnMut(u32)) -> impl FnMut() {
    let mut k = 0;
    move || {
        k = (k + 1) % 100_000;
        calculate(k);
    }
}

fn bench_repayment_schedules(criterion: &mut Criterion) {
    let percent = |text| Percent::parse(text).expect("a percentage");
    let yearly = |text| Rate::annual(percent(text));
    let daily = Rate::daily(percent("0.05"));
    let products = [
        ("5 equal parts", sample_loan_terms(Amortisation::EqualPrincipal, daily, Accrual::Daily, 5)),
        ("12 level", sample_loan_terms(Amortisation::EqualInstalment, yearly("7.2"), Accrual::Daily, 12)),
        ("96 level", sample_loan_terms(Amortisation::EqualInstalment, yearly("3.7"), Accrual::PerPeriod, 96)),
    ];
    let mut group = criterion.benchmark_group("schedule");
    group.throughput(Throughput::Elements(1)).sample_size(20);
    for (name, terms) in products {
        let terms_of_loan = |k| {
            let (principal, disbursed_on) = nth_principal_and_date(k);
            Terms { principal, disbursed_on, ..terms.clone() }
        };
        let plain = Plain::of(&terms).expect("these terms qualify for the plain fast path");
        let mut rows = [Instalment::EMPTY; 96];
        group.bench_function(BenchmarkId::new("plain", name), |bencher| {
            bencher.iter(over_successive_loans(|k| {
                let (principal, day) = nth_principal_and_date(k);
                black_box(plain.rows(principal, day, &mut rows)).expect("a schedule");
            }));
        });
        group.bench_function(BenchmarkId::new("either", name), |bencher| {
            bencher.iter(over_successive_loans(|k| {
                drop(black_box(schedule(&terms_of_loan(k)).expect("a schedule")));
            }));
        });
        group.bench_function(BenchmarkId::new("exact", name), |bencher| {
            bencher.iter(over_successive_loans(|k| {
                drop(black_box(exact_schedule(&terms_of_loan(k)).expect("a schedule")));
            }));
        });
    }
    group.finish();
}

criterion_group!(benches, bench_repayment_schedules);
criterion_main!(benches);
