//! Checks loan rate letters against the rates that were agreed, and against the rate that day-end later applies.

use super::bank::{LOAN_ID, TestBank};
use super::checks::{DocumentChecker, check_instalments, expect_summary_field};
use super::steps::Rng;
use crate::{CustomerDocument, DocumentError, Language};
use fen_book::loan::view::{LoanState, LoanView};
use fen_terms::{Day, Percent, Rate, RateBasis};
use fen_workflows::language::format_day;

/// Parses the rate at the start of a text, such as `12 % a year`.
pub(super) fn parse_rate(text: &str) -> Rate {
    let (percent, rest) = text.split_once(" % a ").expect(text);
    let basis = match rest.split('.').next() {
        Some("year") => RateBasis::Annual,
        Some("day") => RateBasis::Daily,
        _ => panic!("no period in {text}"),
    };
    Rate { basis, percent: Percent::parse(percent).expect(text) }
}

/// Returns the rate that a letter states from a day, after checking that its heading and its body agree.
fn stated_rate(letter: &CustomerDocument, from: Day) -> Rate {
    let start =
        format!("From {}, the interest rate of your loan {LOAN_ID} is ", format_day(Language::English, from));
    let rate =
        parse_rate(letter.opening_paragraphs[1].strip_prefix(&start).expect(&letter.opening_paragraphs[1]));
    assert_eq!(parse_rate(expect_summary_field(letter, "Interest rate")), rate, "{letter:?}");
    rate
}

impl DocumentChecker {
    /// Checks the letter for today or for another date, which is often next to the last change of the rate.
    pub(super) fn check_rate_letters(&mut self, bank: &TestBank, view: &LoanView, rng: &mut Rng) {
        let changed_on = bank.rate_changed_on().unwrap_or(view.as_of);
        let dates = [(changed_on, -1), (changed_on, 0), (view.as_of, rng.between(-60, 60))];
        let (day, offset) = rng.choose(&dates);
        for from in [None, day.plus_days(offset)] {
            self.check_rate_letter(bank, view, from);
        }
    }

    fn check_rate_letter(&mut self, bank: &TestBank, view: &LoanView, date: Option<Day>) {
        let (from, log) = (date.unwrap_or(view.as_of), &bank.command_log);
        let is_superseded = bank.rate_changed_on().is_some_and(|on| from < on);
        let is_written_off = view.state == LoanState::WrittenOff;
        match self.document_source(bank).build_loan_rate_notice(LOAN_ID, date) {
            Ok(letter) => {
                assert!(!is_written_off, "a rate letter for a written-off loan: {log:#?}");
                let rate = stated_rate(&letter, from);
                assert_eq!(rate, view.rate, "from {from}: {log:#?}");
                assert_eq!(rate.percent, bank.rate_on(from), "from {from}: {log:#?}");
                let rows: Vec<_> = view.rows.iter().filter(|row| row.due_on >= from).collect();
                check_instalments(&letter, &rows, log);
                self.increment_checked_count(if date.is_some() {
                    "rate change notice with a start date"
                } else {
                    "rate"
                });
            }
            Err(DocumentError::NothingToReport(reason)) => {
                let is_pending = view.state == LoanState::Active
                    && bank.pending_repricing_date().is_some_and(|on| on <= from);
                assert!(is_written_off || is_superseded || is_pending, "from {from}: {reason:?}: {log:#?}");
                self.increment_checked_count("rate letter withheld");
            }
            Err(error) => panic!("{error}: {log:#?}"),
        }
    }

    /// Closes a number of days, and checks that the rate on the last day is the one that a letter stated in advance.
    pub(super) fn close_days_and_check_rate(&mut self, bank: &mut TestBank, days: i64) {
        let last = bank.today().plus_days(days - 1).unwrap();
        let letter = self.document_source(bank).build_loan_rate_notice(LOAN_ID, Some(last));
        bank.wait(days);
        if let Ok(letter) = letter {
            assert_eq!(
                stated_rate(&letter, last).percent,
                bank.rate_on(last),
                "from {last}: {:#?}",
                bank.command_log
            );
            self.increment_checked_count("advance notice of a rate");
        }
    }
}
