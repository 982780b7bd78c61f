//! Parsed import rows: as they appear in the file, and as they are posted to the ledger.

use crate::key::KEY_SEPARATOR;
use crate::key::RowKey;
use crate::mapping::MinusMeaning;
use crate::row_error::AmbiguousMinusError;
use bincode::{Decode, Encode};

/// An indication of an amount's direction other than its own sign.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Encode, Decode)]
pub(crate) enum DirectionIndicator {
    /// There is none: the sign alone gives the direction.
    Signed,
    /// The amount is in the credit column, or marked by a credit indicator.
    Credit,
    /// The amount is in the debit column, or marked by a debit indicator.
    Debit,
}

/// A row as it appears in the file.
#[derive(Clone, PartialEq, Eq, Debug, Encode, Decode)]
pub(crate) struct ImportRow {
    /// The one-based row number across all files, excluding headers.
    pub(crate) number: u64,
    /// The one-based line on which the row starts in its file.
    pub(crate) line: u64,
    /// The export that the row belongs to. Two exports may overlap.
    pub(crate) export_index: u32,
    /// Days since 1970-01-01.
    pub(crate) day: u32,
    /// The customer's account: an index into [`super::accounts::ImportedAccounts`].
    pub(crate) account_index: u32,
    /// The amount in minor units, with its printed sign.
    pub(crate) amount: i128,
    /// The indication of the amount's direction.
    pub(crate) side: DirectionIndicator,
    /// The bank's fee for the row, in minor units.
    pub(crate) fee: i128,
    /// The balance that the source printed after the row.
    pub(crate) balance: Option<i128>,
    /// The contra account: an index into the mapping's contra rules.
    pub(crate) contra_rule_index: u32,
    /// The transfer's code.
    pub(crate) code: u16,
    /// The user data stored with the transfer.
    pub(crate) user_data: (u128, u64, u32),
    /// The row's permanent key.
    pub(crate) key: RowKey,
}

/// A row that is ready to be posted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ResolvedRow {
    /// The one-based row number, excluding the header.
    pub(crate) number: u64,
    /// The one-based line on which the row starts in the file.
    pub(crate) line: u64,
    /// The row's permanent key.
    pub(crate) key: RowKey,
    /// Whether this entry is the fee of its source row.
    pub(crate) is_fee: bool,
    /// The customer's account.
    pub(crate) account_index: u32,
    /// Days since 1970-01-01.
    pub(crate) day: u32,
    /// The amount in minor units. Credits to the account are positive.
    pub(crate) amount: i128,
    /// The balance that the source printed after the row.
    pub(crate) balance: Option<i128>,
    /// The contra account: an index into the mapping's contra rules.
    pub(crate) contra_rule_index: u32,
    /// The transfer's code.
    pub(crate) code: u16,
    /// The user data stored with the transfer.
    pub(crate) user_data: (u128, u64, u32),
}

impl ResolvedRow {
    /// Returns the key in human-readable form.
    pub(crate) fn display_key(&self) -> Box<str> {
        let key = self.key.raw_text().replace(KEY_SEPARATOR, " ");
        if self.is_fee { format!("{key} (fee)").into() } else { key.into() }
    }
}

/// Infers what a minus sign means on an amount whose direction is also given by an indicator or a column.
///
/// Such a minus either repeats the direction or reverses the row. The file as a whole decides; if it contains
/// both forms, the meaning is ambiguous and the file is rejected.
#[derive(Clone, Default, Debug)]
pub(crate) struct MinusSignInference {
    configured_meaning: Option<MinusMeaning>,
    /// The lines of the first debit with a minus and the first without.
    first_minus_line: Option<u64>,
    first_unsigned_line: Option<u64>,
}

impl MinusSignInference {
    /// Creates the state with the meaning that the mapping specifies, if any.
    pub(crate) fn new(configured_meaning: Option<MinusMeaning>) -> Self {
        Self { configured_meaning, ..Self::default() }
    }

    /// Records an amount that is marked as a debit. Credits need no rule: a credit with a minus debits the
    /// account under either meaning.
    pub(crate) fn record_debit_sign(&mut self, line: u64, amount: i128) {
        if amount != 0 {
            let seen = if amount < 0 { &mut self.first_minus_line } else { &mut self.first_unsigned_line };
            seen.get_or_insert(line);
        }
    }

    /// Returns the meaning of a minus in this file.
    pub(crate) fn minus_meaning(&self) -> Result<MinusMeaning, AmbiguousMinusError> {
        match (self.configured_meaning, self.first_minus_line, self.first_unsigned_line) {
            (Some(specified), _, _) => Ok(specified),
            (None, Some(minus_line), Some(unsigned_line)) => {
                Err(AmbiguousMinusError { minus_line, unsigned_line })
            }
            (None, _, _) => Ok(MinusMeaning::ConfirmsDirection),
        }
    }
}

/// Returns the effect of a debit on the account, which is negative unless the debit is a reversal.
fn signed_debit_amount(amount: i128, minus: MinusMeaning) -> i128 {
    match minus {
        MinusMeaning::ReversesDirection => -amount,
        MinusMeaning::ConfirmsDirection => -amount.abs(),
    }
}

/// The conventions of a file, known once it has been read completely.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct FileConventions {
    /// The meaning of a minus on an amount marked as a debit.
    pub(crate) debit_minus_meaning: MinusMeaning,
    /// The meaning of a minus in the fee column.
    pub(crate) fee_minus_meaning: MinusMeaning,
    /// The contra rule for fees. Defaults to the row's own rule.
    pub(crate) fee_contra_rule_index: Option<u32>,
    /// The code for fees. Defaults to the row's own code.
    pub(crate) fee_code: Option<u16>,
    /// Whether the newest row of a day comes first.
    pub(crate) is_newest_first: bool,
}

impl ImportRow {
    /// Returns the row's signed amount. Credits to the account are positive.
    fn signed_amount(&self, minus: MinusMeaning) -> i128 {
        match self.side {
            DirectionIndicator::Signed | DirectionIndicator::Credit => self.amount,
            DirectionIndicator::Debit => signed_debit_amount(self.amount, minus),
        }
    }

    /// Expands the row into its entries: the row itself and its fee, which the printed balance already
    /// includes.
    pub(crate) fn into_resolved_rows(
        self,
        convention: &FileConventions,
    ) -> impl Iterator<Item = ResolvedRow> {
        let amount = self.signed_amount(convention.debit_minus_meaning);
        let fee_amount = signed_debit_amount(self.fee, convention.fee_minus_meaning);
        let row = ResolvedRow {
            number: self.number,
            line: self.line,
            key: self.key,
            is_fee: false,
            account_index: self.account_index,
            day: self.day,
            amount,
            balance: self.balance.map(|balance| balance - fee_amount),
            contra_rule_index: self.contra_rule_index,
            code: self.code,
            user_data: self.user_data,
        };
        let fee = (fee_amount != 0).then(|| ResolvedRow {
            is_fee: true,
            amount: fee_amount,
            balance: self.balance,
            contra_rule_index: convention.fee_contra_rule_index.unwrap_or(self.contra_rule_index),
            code: convention.fee_code.unwrap_or(self.code),
            ..row.clone()
        });
        std::iter::once(row).chain(fee)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_row(line: u64, side: DirectionIndicator, amount: i128) -> ImportRow {
        ImportRow {
            number: line,
            line,
            export_index: 0,
            day: 1,
            account_index: 0,
            amount,
            side,
            fee: 0,
            balance: None,
            contra_rule_index: 0,
            code: 1,
            user_data: (0, 0, 0),
            key: "k".into(),
        }
    }

    fn signed_amounts(
        specified: Option<MinusMeaning>,
        entries: &[ImportRow],
    ) -> Result<Vec<i128>, AmbiguousMinusError> {
        let mut inference = MinusSignInference::new(specified);
        let debits = entries.iter().filter(|entry| entry.side == DirectionIndicator::Debit);
        debits.for_each(|entry| inference.record_debit_sign(entry.line, entry.amount));
        let minus = inference.minus_meaning()?;
        Ok(entries.iter().map(|entry| entry.signed_amount(minus)).collect())
    }

    #[test]
    fn minus_never_turns_withdrawals_into_deposits() {
        let credit = |amount| sample_row(2, DirectionIndicator::Credit, amount);
        let debit = |amount| sample_row(3, DirectionIndicator::Debit, amount);
        assert_eq!(signed_amounts(None, &[credit(900), debit(-400), debit(-35)]), Ok(vec![900, -400, -35]));
        assert_eq!(signed_amounts(None, &[credit(900), debit(400), debit(0)]), Ok(vec![900, -400, 0]));
        assert_eq!(signed_amounts(None, &[credit(-900), debit(400)]), Ok(vec![-900, -400]));
        let ambiguous = signed_amounts(None, &[debit(400), debit(-35)]).unwrap_err();
        assert!(ambiguous.to_string().contains("whether a minus reverses a debit"), "{ambiguous}");
        assert_eq!(
            signed_amounts(Some(MinusMeaning::ReversesDirection), &[debit(400), debit(-35)]),
            Ok(vec![-400, 35])
        );
        assert_eq!(
            signed_amounts(Some(MinusMeaning::ConfirmsDirection), &[debit(400), debit(-35)]),
            Ok(vec![-400, -35])
        );
        assert_eq!(signed_amounts(None, &[sample_row(1, DirectionIndicator::Signed, -5)]), Ok(vec![-5]));
    }

    #[test]
    fn fee_becomes_its_own_row_with_a_consistent_balance() {
        let entry =
            ImportRow { fee: 50, balance: Some(950), ..sample_row(2, DirectionIndicator::Signed, -1_000) };
        let convention = FileConventions {
            debit_minus_meaning: MinusMeaning::ConfirmsDirection,
            fee_minus_meaning: MinusMeaning::ConfirmsDirection,
            fee_contra_rule_index: Some(3),
            fee_code: Some(9),
            is_newest_first: false,
        };
        let rows: Vec<ResolvedRow> = entry.into_resolved_rows(&convention).collect();
        assert_eq!((rows[0].amount, rows[0].balance, rows[0].contra_rule_index), (-1_000, Some(1_000), 0));
        assert_eq!((rows[1].amount, rows[1].balance), (-50, Some(950)));
        assert_eq!((rows[1].contra_rule_index, rows[1].code, &*rows[1].display_key()), (3, 9, "k (fee)"));
    }
}
