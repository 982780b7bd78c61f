//! The fast path agrees with the exact path whenever it returns a result.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::common;

use common::random::{any_terms, plain_terms};
use common::{loan, money};
use fen_terms::{
    Amortisation, Instalment, Plain, RoundingMode, Terms, Timing, exact_schedule, schedule, spans,
};
use proptest::prelude::*;
use proptest::strategy::ValueTree;

fn fast_path_rows(terms: &Terms) -> Option<Vec<Instalment>> {
    let plain = Plain::of(terms)?;
    let mut rows = vec![Instalment::EMPTY; plain.row_count()];
    let count = plain.rows(terms.principal, terms.disbursed_on, &mut rows)?;
    assert_eq!(count, rows.len());
    Some(rows)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn fast_and_exact_paths_agree_on_plain_terms(terms in plain_terms()) {
        if let Some(rows) = fast_path_rows(&terms) {
            prop_assert_eq!(rows, exact_schedule(&terms).unwrap().instalments);
        }
        prop_assert_eq!(schedule(&terms), exact_schedule(&terms));
    }

    #[test]
    fn fast_and_exact_paths_agree_on_listed_due_dates(terms in plain_terms(), is_shifted: bool) {
        let Timing::Regular { period, .. } = terms.timing else { unreachable!() };
        let mut due_dates: Vec<_> = spans(&terms).unwrap().iter().map(|span| span.due).collect();
        let last = due_dates.last_mut().unwrap();
        *last = last.plus_days(is_shifted.into()).unwrap();
        let terms = Terms { timing: Timing::Dates { due_dates, period: Some(period) }, ..terms };
        prop_assert_eq!(schedule(&terms), exact_schedule(&terms));
    }

    #[test]
    fn fast_path_declines_or_agrees_on_any_terms(terms in any_terms()) {
        if let Some(rows) = fast_path_rows(&terms) {
            prop_assert_eq!(rows, exact_schedule(&terms).unwrap().instalments);
        }
    }
}

/// Measures how many of `cases` random plain terms the fast path handles.
#[test]
fn fast_path_handles_most_plain_terms() {
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    let (mut handled, cases) = (0, 2_000);
    for _ in 0..cases {
        let terms = plain_terms().new_tree(&mut runner).unwrap().current();
        handled += usize::from(fast_path_rows(&terms).is_some());
    }
    assert!(handled * 100 > cases * 90, "{handled} of {cases}");
}

#[test]
fn rounding_tie_falls_back_to_the_exact_path() {
    // 0.03 in two interest-free parts: 0.015 is a rounding tie, which no error bound can resolve.
    let tie = loan("0.03", "0", 2, "2024-01-01");
    assert_eq!(tie.rounding.mode, RoundingMode::HalfEven);
    assert_eq!(fast_path_rows(&tie), None);
    assert_eq!(schedule(&tie).unwrap().instalments[0].principal, money("0.02"));
}

#[test]
fn fast_path_declines_a_buffer_that_is_too_small() {
    let terms = Terms { amortisation: Amortisation::EqualPrincipal, ..loan("100.00", "12", 5, "2024-01-01") };
    let plain = Plain::of(&terms).unwrap();
    let mut rows = [Instalment::EMPTY; 4];
    assert_eq!(plain.rows(terms.principal, terms.disbursed_on, &mut rows), None);
}
