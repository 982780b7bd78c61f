//! Compares documents with the ledger: statements and receipts with the journal, and letters with the loan.

use super::bank::{AMPLE_BALANCE, BORROWER_ACCOUNT, BalanceMovement, LOAN_ID, TestBank};
use super::cost::check_annual_cost;
use super::rates::parse_rate;
use super::steps::Rng;
use super::words::{parse_chinese_amount, parse_english_amount};
use crate::{CustomerDocument, DocumentError, DocumentSettings, DocumentSource, Language};
use fen_book::loan::control::Role;
use fen_book::loan::money::{Money, Parts};
use fen_book::loan::row::ScheduleRow;
use fen_book::loan::view::{LoanState, LoanView};
use fen_terms::{Day, Percent};
use fen_workflows::language::format_day;
use std::collections::BTreeMap;

/// Checks documents, and counts them by kind.
#[derive(Default)]
pub(super) struct DocumentChecker {
    settings: DocumentSettings,
    pub(super) counts_by_kind: BTreeMap<&'static str, u64>,
}

/// Parses the amount at the start of a text, in minor units. An empty cell is zero.
pub(super) fn parse_minor_units(text: &str) -> i128 {
    let digits = text.split(' ').next().unwrap().replace([',', '.'], "");
    if digits.is_empty() { 0 } else { digits.parse().unwrap() }
}

/// Returns the value of the summary field whose label starts with `label`, if there is one.
pub(super) fn find_summary_field<'a>(document: &'a CustomerDocument, label: &str) -> Option<&'a str> {
    document.summary_fields.iter().find(|(name, _)| name.starts_with(label)).map(|(_, value)| value.as_str())
}

pub(super) fn expect_summary_field<'a>(document: &'a CustomerDocument, label: &str) -> &'a str {
    find_summary_field(document, label).unwrap_or_else(|| panic!("no {label} in {document:?}"))
}

/// Returns the amounts in a column. A column that is left out has only zeros.
fn column_amounts(document: &CustomerDocument, header: &str) -> Vec<i128> {
    let table = document.table.as_ref().unwrap();
    let index = table.columns.iter().position(|column| column.name == header);
    table.rows.iter().map(|row| index.map_or(0, |index| parse_minor_units(&row[index]))).collect()
}

/// Checks that a document's table has exactly these instalments, and their totals.
pub(super) fn check_instalments(document: &CustomerDocument, rows: &[&ScheduleRow], log: &[String]) {
    let amounts = |row: &ScheduleRow| {
        [
            row.due.principal,
            row.due.interest,
            row.due.fees,
            row.due.penalties,
            row.due.total(),
            row.paid.total(),
            row.waived.total() + row.written_off.total() + row.subsidised,
            row.outstanding().total(),
        ]
    };
    let headers =
        ["Principal", "Interest", "Fees", "Penalties", "Total", "Paid", "Borne by others", "Still to pay"];
    for (index, header) in headers.into_iter().enumerate() {
        let mut expected: Vec<i128> = rows.iter().map(|row| amounts(row)[index].get()).collect();
        expected.push(expected.iter().sum());
        assert_eq!(column_amounts(document, header), expected, "{header} in {}: {log:#?}", document.title);
    }
    for (cells, row) in document.table.as_ref().unwrap().rows.iter().zip(rows) {
        assert_eq!(cells[1], row.due_on.to_string(), "{log:#?}");
    }
}

/// Checks the schedule's principal and penalties, less the parts that are settled, against the control accounts.
fn check_control_accounts(schedule: &CustomerDocument, bank: &TestBank, view: &LoanView) {
    let settled: Parts = view.rows.iter().map(|row| row.paid + row.waived + row.written_off).sum();
    let open = |header, settled: Money| column_amounts(schedule, header).pop().unwrap() - settled.get();
    let (principal, penalties) = (open("Principal", settled.principal), open("Penalties", settled.penalties));
    let funded =
        |share: Percent| principal * i128::from(share.numerator()) / (i128::from(share.denominator()) * 100);
    let own = principal - bank.product().funders.iter().map(|funder| funded(funder.share)).sum::<i128>();
    // A loan that was sold or charged off is still owed, but is no longer an asset.
    let is_asset = view.owner.is_none() && view.given_up.is_none();
    let booked = [Role::Principal, Role::PenaltyReceivable].map(|role| bank.control_balance(role));
    assert_eq!(
        booked,
        if is_asset { [own, penalties] } else { [0, 0] },
        "control accounts: {:#?}",
        bank.command_log
    );
}

/// A business date, and the number of movements that were booked before it.
type DayStart = (Day, usize);

impl DocumentChecker {
    pub(super) fn document_source<'a>(&'a self, bank: &'a TestBank) -> DocumentSource<'a> {
        let (connection, settings) = (bank.connection(), &self.settings);
        DocumentSource {
            connection,
            customers: None,
            payment_files_dir: None,
            settings,
            language: Language::English,
        }
    }

    pub(super) fn increment_checked_count(&mut self, kind: &'static str) {
        *self.counts_by_kind.entry(kind).or_default() += 1;
    }

    /// Checks the statement, the letters, and the receipts that the last step may have created or changed.
    pub(super) fn check_amounts(&mut self, bank: &TestBank, rng: &mut Rng) {
        self.check_statement(bank, (None, None));
        let mut days = [(); 2].map(|()| rng.choose(&bank.business_dates));
        days.sort_unstable();
        let [first, end] = days.map(Some);
        let periods = [(first, None), (None, end), (first, end.filter(|_| first != end))];
        self.check_statement(bank, rng.choose(&periods));
        let recent = bank.movements.len().saturating_sub(3);
        for (index, movement) in bank.movements.iter().enumerate() {
            if index >= recent || bank.reversed_event_ids.contains(&movement.id.get()) {
                self.check_receipt(bank, movement);
            }
        }
        let (view, source) = (bank.loan_view(), self.document_source(bank));
        let letters = [source.build_schedule(LOAN_ID), source.build_reminder(LOAN_ID)];
        let is_open = view.state != LoanState::WrittenOff;
        let expected = [true, is_open && view.overdue.total().is_positive()];
        for (letter, is_expected) in letters.iter().zip(expected) {
            let is_withheld = matches!(letter, Err(DocumentError::NothingToReport(_)));
            assert!(
                if is_expected { letter.is_ok() } else { is_withheld },
                "{letter:?}: {:#?}",
                bank.command_log
            );
        }
        if is_open && let Ok(schedule) = &letters[0] {
            self.check_schedule(bank, &view, schedule);
        }
        if let Ok(reminder) = &letters[1] {
            self.check_reminder(bank, &view, reminder);
        }
        self.check_rate_letters(bank, &view, rng);
    }

    /// Checks the statement from the start of one day to the start of another. A missing bound is open.
    fn check_statement(&mut self, bank: &TestBank, (first, end): (Option<DayStart>, Option<DayStart>)) {
        let days = (first.map(|(day, _)| day), end.and_then(|(day, _)| day.plus_days(-1)));
        let (statement, log) =
            (self.document_source(bank).build_statement(BORROWER_ACCOUNT, days).unwrap(), &bank.command_log);
        let until_end = &bank.movements[..end.map_or(bank.movements.len(), |(_, count)| count)];
        let (earlier, movements) = until_end.split_at(first.map_or(0, |(_, count)| count));
        let total =
            |movements: &[BalanceMovement]| movements.iter().map(|movement| movement.amount).sum::<i128>();
        let (opening, closing) =
            (total(earlier), if end.is_some() { total(until_end) } else { bank.borrower_balance() });
        let (mut paid_in, mut paid_out, mut balances) = (vec![0], vec![0], vec![opening]);
        for movement in movements {
            paid_in.push(movement.amount.max(0));
            paid_out.push((-movement.amount).max(0));
            balances.push(balances[balances.len() - 1] + movement.amount);
        }
        paid_in.push(0);
        paid_out.push(0);
        balances.push(closing);
        let summary = ["Opening", "Paid in", "Paid out", "Closing"]
            .map(|label| parse_minor_units(expect_summary_field(&statement, label)));
        assert_eq!(
            summary,
            [opening, paid_in.iter().sum(), paid_out.iter().sum(), closing],
            "{days:?}: {log:#?}"
        );
        assert_eq!(statement.table.is_none(), movements.is_empty(), "{days:?}: {log:#?}");
        if !movements.is_empty() {
            for (header, amounts) in [("Paid in", paid_in), ("Paid out", paid_out), ("Balance", balances)] {
                assert_eq!(column_amounts(&statement, header), amounts, "{header}, {days:?}: {log:#?}");
            }
        }
        self.increment_checked_count(if opening == 0 {
            "statement"
        } else {
            "statement with an opening balance"
        });
    }

    fn check_receipt(&mut self, bank: &TestBank, movement: &BalanceMovement) {
        let (id, log) = (movement.id.get(), &bank.command_log);
        let receipt = self
            .document_source(bank)
            .build_receipt(movement.id)
            .unwrap_or_else(|error| panic!("{error}: {log:#?}"));
        assert_eq!(
            parse_minor_units(expect_summary_field(&receipt, "Amount")),
            movement.amount.abs(),
            "receipt {id}: {log:#?}"
        );
        assert_eq!(
            parse_english_amount(expect_summary_field(&receipt, "In words")),
            movement.amount.abs(),
            "{receipt:?}"
        );
        let is_reversed = bank.reversed_event_ids.contains(&id);
        assert_eq!(receipt.title.contains("reversed"), is_reversed, "receipt {id}: {log:#?}");
        if let Some(on) = movement.business_date {
            assert_eq!(
                expect_summary_field(&receipt, "Date"),
                format_day(Language::English, on),
                "receipt {id}: {log:#?}"
            );
        }
        self.increment_checked_count(if movement.posting_count > 1 {
            "receipt of several postings"
        } else {
            "receipt"
        });
        if is_reversed {
            self.increment_checked_count("reversed receipt");
        }
    }

    fn check_schedule(&mut self, bank: &TestBank, view: &LoanView, schedule: &CustomerDocument) {
        let (log, lent) = (&bank.command_log, bank.disbursements.values().sum::<i128>());
        assert_eq!(parse_minor_units(expect_summary_field(schedule, "Amount lent")), lent, "{log:#?}");
        assert_eq!(
            parse_minor_units(expect_summary_field(schedule, "To settle")),
            view.payoff.get(),
            "{log:#?}"
        );
        assert_eq!(parse_rate(expect_summary_field(schedule, "Interest rate")), view.rate, "{log:#?}");
        check_instalments(schedule, &view.rows.iter().collect::<Vec<_>>(), log);
        check_control_accounts(schedule, bank, view);
        let flows: Vec<_> = view.payments_agreed.iter().map(|(on, amount)| (*on, amount.get())).collect();
        check_annual_cost(schedule, &flows, log);
        self.increment_checked_count("schedule");
    }

    fn check_reminder(&mut self, bank: &TestBank, view: &LoanView, reminder: &CustomerDocument) {
        let (text, log) = (&reminder.opening_paragraphs[1], &bank.command_log);
        let overdue: Vec<&ScheduleRow> = view
            .rows
            .iter()
            .filter(|row| row.due_on < view.as_of && row.outstanding().total().is_positive())
            .collect();
        check_instalments(reminder, &overdue, log);
        assert_eq!(parse_minor_units(text), view.overdue.total().get(), "{log:#?}");
        assert_eq!(
            column_amounts(reminder, "Still to pay").last(),
            Some(&parse_minor_units(text)),
            "{log:#?}"
        );
        assert!(text.contains(&format!(" {} days", view.standing.days_past_due)), "{text}: {log:#?}");
        self.increment_checked_count("reminder");
    }

    /// Follows the documents as a borrower would: day-end must collect if and only if the reminder says so, and the
    /// schedule's settlement amount must settle the loan. Then checks all receipts.
    pub(super) fn check_collection_and_settlement(&mut self, bank: &mut TestBank, rng: &mut Rng) {
        let reminder = self.document_source(bank).build_reminder(LOAN_ID);
        bank.set_balance(AMPLE_BALANCE);
        if let Ok(reminder) = reminder {
            bank.wait(1);
            let (collected, text) =
                (AMPLE_BALANCE - bank.borrower_balance(), &reminder.opening_paragraphs[1]);
            let is_promised = text.contains("we collect");
            assert!(
                if is_promised { collected >= parse_minor_units(text) } else { collected == 0 },
                "{collected}, {text}: {:#?}",
                bank.command_log
            );
            self.increment_checked_count(if is_promised { "collection" } else { "no collection" });
        }
        let before = bank.loan_view();
        if before.state == LoanState::Active && before.payoff.is_positive() {
            let payoff = parse_minor_units(expect_summary_field(
                &self.document_source(bank).build_schedule(LOAN_ID).unwrap(),
                "To settle",
            ));
            assert!(bank.prepay(payoff), "{:#?}", bank.command_log);
            assert_eq!(bank.loan_view().state, LoanState::Closed, "{:#?}", bank.command_log);
            self.increment_checked_count("payoff");
        }
        if before.state == LoanState::WrittenOff {
            let schedule = self.document_source(bank).build_schedule(LOAN_ID).unwrap();
            let owed = expect_summary_field(&schedule, "To settle");
            assert!(
                schedule.table.is_none() && schedule.opening_paragraphs[0].contains(owed),
                "{schedule:?}"
            );
            let accepted = [parse_minor_units(owed) + 1, parse_minor_units(owed)]
                .map(|amount| bank.repay_written_off_loan(amount));
            assert_eq!(accepted, [false, parse_minor_units(owed) > 0], "{owed}: {:#?}", bank.command_log);
            assert_eq!(
                parse_minor_units(expect_summary_field(
                    &self.document_source(bank).build_schedule(LOAN_ID).unwrap(),
                    "To settle"
                )),
                0
            );
            self.increment_checked_count("written-off schedule");
        }
        self.check_amounts(bank, rng);
        let bank = &*bank;
        for movement in &bank.movements {
            self.check_receipt(bank, movement);
            if !movement.is_cash {
                let source = DocumentSource { language: Language::Chinese, ..self.document_source(bank) };
                let receipt = source.build_receipt(movement.id).unwrap();
                assert_eq!(
                    parse_chinese_amount(expect_summary_field(&receipt, "金额大写")),
                    movement.amount.abs(),
                    "{receipt:?}"
                );
            }
        }
    }
}
