//! Detects summary rows: balances or totals that have a date and an amount like a payment but move no money.
//!
//! Many banks end an export with the opening and closing balances, and other systems end a list of accounts
//! with their sum. However, a user migrating to Fen may post opening balances on purpose, and a shop may be
//! called Total. A row is therefore skipped only with evidence beyond its label: the file also has a closing
//! balance, or the amount equals the sum of the other rows. Without that evidence it rejects the file, unless the
//! mapping lists the label's column under `unchecked`.

use crate::report::SkippedLine;
use crate::row::{DirectionIndicator, ImportRow};
use crate::row_error::BadRow;
use fen_tabular::is_total_label;

/// Maximum number of candidate rows held back until the whole file is read. Any further ones are treated as
/// lacking evidence.
const DEFERRED_SUMMARY_ROWS_MAX: usize = 10_000;

/// Maximum length of a total's label.
const TOTAL_LABEL_BYTES_MAX: usize = 12;

/// The kind of a summary row.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SummaryRowKind {
    /// The account's balance before the rows.
    OpeningBalance,
    /// The account's balance after the rows.
    ClosingBalance,
    /// The sum of the rows.
    Total,
}

/// Labels of opening balances.
const OPENING_LABELS: [&str; 38] = [
    "opening balance",
    "starting balance",
    "beginning balance",
    "previous balance",
    "balance brought forward",
    "brought forward",
    "balance b/f",
    "anfangssaldo",
    "anfangsbestand",
    "eröffnungssaldo",
    "startsaldo",
    "saldovortrag",
    "alter saldo",
    "alter kontostand",
    "solde initial",
    "solde d'ouverture",
    "solde précédent",
    "ancien solde",
    "saldo inicial",
    "saldo anterior",
    "saldo iniziale",
    "saldo precedente",
    "beginsaldo",
    "vorig saldo",
    "saldo początkowe",
    "počáteční zůstatek",
    "nyitó egyenleg",
    "ingående saldo",
    "входящий остаток",
    "Входящий остаток",
    "açılış bakiyesi",
    "期初余额",
    "上期余额",
    "承前页",
    "上页余额",
    "期首残高",
    "前期繰越",
    "繰越残高",
];

/// Labels of closing balances.
const CLOSING_LABELS: [&str; 35] = [
    "closing balance",
    "ending balance",
    "final balance",
    "new balance",
    "balance carried forward",
    "carried forward",
    "balance c/f",
    "endsaldo",
    "endbestand",
    "schlusssaldo",
    "abschlusssaldo",
    "neuer saldo",
    "neuer kontostand",
    "solde final",
    "solde de clôture",
    "nouveau solde",
    "saldo final",
    "saldo finale",
    "eindsaldo",
    "nieuw saldo",
    "saldo końcowe",
    "konečný zůstatek",
    "záró egyenleg",
    "utgående saldo",
    "исходящий остаток",
    "Исходящий остаток",
    "kapanış bakiyesi",
    "期末余额",
    "本期余额",
    "过次页",
    "转下页",
    "期末残高",
    "次期繰越",
    "次月繰越",
    "翌月繰越",
];

/// Returns the summary kind that a cell's label indicates, if any.
pub(crate) fn summary_kind(cell: &str) -> Option<SummaryRowKind> {
    let cell = cell.trim_end_matches([':', '：', ' ']);
    // Fast path: this runs for every cell, and most return here.
    if !(3..=40).contains(&cell.len()) || !cell.starts_with(char::is_alphabetic) {
        return None;
    }
    let is_in = |names: &[&str]| names.iter().any(|name| name.eq_ignore_ascii_case(cell));
    if is_in(&OPENING_LABELS) {
        return Some(SummaryRowKind::OpeningBalance);
    }
    if is_in(&CLOSING_LABELS) {
        return Some(SummaryRowKind::ClosingBalance);
    }
    (cell.len() <= TOTAL_LABEL_BYTES_MAX && is_total_label(cell)).then_some(SummaryRowKind::Total)
}

/// The label of a row that may be a summary.
pub(crate) struct SummaryLabel {
    pub(crate) kind: SummaryRowKind,
    /// The row's full text.
    pub(crate) text: String,
    /// The error if there is no further evidence, or `None` if the row is then a payment.
    pub(crate) rejection: Option<BadRow>,
}

/// The candidates of a file, classified.
#[derive(Default)]
pub(crate) struct ClassifiedRows {
    pub(crate) payments: Vec<ImportRow>,
    /// The summary rows, with their accounts.
    pub(crate) skipped: Vec<(u32, SkippedLine)>,
    pub(crate) ambiguous: Vec<BadRow>,
}

/// The totals of a file's rows, and the candidate summary rows.
#[derive(Default)]
pub(crate) struct SummaryRowDetector {
    candidate_rows: Vec<(SummaryLabel, ImportRow)>,
    row_count: u64,
    credits: i128,
    debits: i128,
}

impl SummaryRowDetector {
    /// Adds an ordinary row to the totals.
    pub(crate) fn add_to_totals(&mut self, entry: &ImportRow) {
        self.row_count += 1;
        let is_debit = entry.side == DirectionIndicator::Debit || entry.amount < 0;
        let sum = if is_debit { &mut self.debits } else { &mut self.credits };
        *sum = sum.saturating_add(entry.amount.saturating_abs());
    }

    /// Holds back a candidate row. If there are too many, returns the row or its rejection.
    pub(crate) fn defer_possible_summary_row(
        &mut self,
        label: SummaryLabel,
        entry: ImportRow,
    ) -> Result<Option<ImportRow>, BadRow> {
        if self.candidate_rows.len() >= DEFERRED_SUMMARY_ROWS_MAX {
            return label.rejection.map_or(Ok(Some(entry)), Err);
        }
        self.candidate_rows.push((label, entry));
        Ok(None)
    }

    /// Classifies the candidates at the end of the file.
    pub(crate) fn finish(self) -> ClassifiedRows {
        let has_closing =
            self.candidate_rows.iter().any(|(label, _)| label.kind == SummaryRowKind::ClosingBalance);
        let sums = [self.credits, self.debits, (self.credits - self.debits).abs()];
        let is_summary = |kind: SummaryRowKind, entry: &ImportRow| match kind {
            SummaryRowKind::OpeningBalance | SummaryRowKind::ClosingBalance => {
                has_closing && self.row_count > 0
            }
            // A single payment trivially equals the sum.
            SummaryRowKind::Total => {
                self.row_count > 1 && entry.amount != 0 && sums.contains(&entry.amount.saturating_abs())
            }
        };
        let mut rows = ClassifiedRows::default();
        for (SummaryLabel { kind, text, rejection }, entry) in self.candidate_rows {
            if is_summary(kind, &entry) {
                rows.skipped.push((entry.account_index, SkippedLine { line: entry.line, text }));
            } else if let Some(rejection) = rejection {
                rows.ambiguous.push(rejection);
            } else {
                rows.payments.push(entry);
            }
        }
        rows
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_row(line: u64, amount: i128) -> ImportRow {
        ImportRow {
            number: line,
            line,
            export_index: 0,
            day: 1,
            account_index: 0,
            amount,
            side: DirectionIndicator::Signed,
            fee: 0,
            balance: None,
            contra_rule_index: 0,
            code: 1,
            user_data: (0, 0, 0),
            key: "k".into(),
        }
    }

    /// Returns the lines that are skipped among rows given as label and amount.
    fn skipped_lines(rows: &[(&str, i128)]) -> Vec<u64> {
        let mut sums = SummaryRowDetector::default();
        for ((name, amount), line) in rows.iter().zip(1..) {
            match summary_kind(name) {
                Some(kind) => {
                    let label = SummaryLabel { kind, text: String::new(), rejection: None };
                    assert_eq!(sums.defer_possible_summary_row(label, sample_row(line, *amount)), Ok(None));
                }
                None => sums.add_to_totals(&sample_row(line, *amount)),
            }
        }
        sums.finish().skipped.iter().map(|(_, row)| row.line).collect()
    }

    #[test]
    fn balance_and_total_rows_are_skipped() {
        assert_eq!(
            skipped_lines(&[("pay", 150), ("gas", -50), ("Anfangssaldo", 100), ("ENDSALDO:", 200)]),
            [3, 4]
        );
        assert_eq!(skipped_lines(&[("期初余额", 100), ("工资", 50), ("期末余额", 150)]), [1, 3]);
        assert_eq!(skipped_lines(&[("a", 150), ("b", 50), ("Summe", 200)]), [3]);
    }

    #[test]
    fn rows_with_only_a_summary_label_are_not_skipped() {
        assert_eq!(
            skipped_lines(&[("opening balance", 100), ("pay", 50)]),
            [0; 0],
            "an opening balance alone"
        );
        assert_eq!(
            skipped_lines(&[("closing balance", 100), ("closing balance", 50)]),
            [0; 0],
            "a list of balances"
        );
        assert_eq!(skipped_lines(&[("Total", -60), ("pay", 150), ("gas", -50)]), [0; 0], "a shop");
        assert_eq!(summary_kind("Total Station 5"), None);
    }
}
