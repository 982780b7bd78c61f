//! A row as numbers: as it stands in the file, and as it goes into the books.

use super::key::Key;
use super::mapping::MinusMeaning;

/// What tells the direction of an amount beside its own sign.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Side {
    /// Nothing does.
    Signed,
    /// The column of credits, or a word for them.
    Credit,
    /// The column of debits, or a word for them.
    Debit,
}

/// A row as it stands in the file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ImportRow {
    /// Counted from 1 over all files, headers not counted.
    pub(crate) number: u64,
    /// Where it begins in its file, counted from 1.
    pub(crate) line: u64,
    /// Which export it stands in: two of them may overlap.
    pub(crate) section: u32,
    /// Days since 1970-01-01.
    pub(crate) day: u32,
    /// The customer's account: an index into [`super::accounts::ImportedAccounts`].
    pub(crate) account: u32,
    /// Minor units with the sign that is printed.
    pub(crate) amount: i128,
    /// What says which way they go.
    pub(crate) side: Side,
    /// What the bank took for it, in minor units.
    pub(crate) fee: i128,
    /// The balance that the source printed after the row.
    pub(crate) balance: Option<i128>,
    /// The other side: an index into the mapping's contra rules.
    pub(crate) contra: u32,
    /// The transfer's code.
    pub(crate) code: u16,
    /// Kept beside the transfer.
    pub(crate) user_data: (u128, u64, u32),
    /// What names it for ever.
    pub(crate) key: Key,
}

/// Between the cells of a key, so that `1, 23` and `12, 3` are two keys; no bank prints it.
pub(crate) const KEY_SEPARATOR: char = '\u{1f}';

/// A row on its way into the books.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Row {
    /// Counted from 1, the header not counted.
    pub(crate) number: u64,
    /// Where it begins in the file, counted from 1.
    pub(crate) line: u64,
    /// What names it for ever.
    pub(crate) key: Key,
    /// Whether it is the fee of its row.
    pub(crate) is_fee: bool,
    /// The customer's account.
    pub(crate) account: u32,
    /// Days since 1970-01-01.
    pub(crate) day: u32,
    /// Minor units; what credits the account is positive.
    pub(crate) amount: i128,
    /// The balance that the source printed after the row.
    pub(crate) balance: Option<i128>,
    /// The other side: an index into the mapping's contra rules.
    pub(crate) contra: u32,
    /// The transfer's code.
    pub(crate) code: u16,
    /// Kept beside the transfer.
    pub(crate) user_data: (u128, u64, u32),
}

impl Row {
    /// The key for people.
    pub(crate) fn display_key(&self) -> Box<str> {
        let key = self.key.raw_text().replace(KEY_SEPARATOR, " ");
        if self.is_fee { format!("{key} (fee)").into() } else { key.into() }
    }
}

/// How a file writes amounts beside a word or a column that tells the direction.
///
/// A minus there either says the same again, or takes the row back. What all rows together show decides; where they
/// show both, nobody can tell, and the file is refused.
#[derive(Clone, Default, Debug)]
pub(crate) struct MinusInference {
    specified: Option<MinusMeaning>,
    /// Lines of the first debit with and without a minus.
    minus: Option<u64>,
    unsigned_line: Option<u64>,
}

impl MinusInference {
    /// With what the mapping states.
    pub(crate) fn new(specified: Option<MinusMeaning>) -> Self {
        Self { specified, ..Self::default() }
    }

    /// Takes an amount in that is said to be a debit. One that is said to be a credit needs no rule: with a minus it
    /// debits the account, whatever the minus means.
    pub(crate) fn observe(&mut self, line: u64, amount: i128) {
        if amount != 0 {
            let seen = if amount < 0 { &mut self.minus } else { &mut self.unsigned_line };
            seen.get_or_insert(line);
        }
    }

    /// What a minus means in this file.
    pub(crate) fn minus(&self) -> Result<MinusMeaning, String> {
        match (self.specified, self.minus, self.unsigned_line) {
            (Some(specified), _, _) => Ok(specified),
            (None, Some(minus), Some(unsigned_line)) => Err(format!(
                "the debit on line {minus} has a minus and the one on line {unsigned_line} has none: whether a minus takes a debit back is not stated"
            )),
            (None, _, _) => Ok(MinusMeaning::Repeats),
        }
    }
}

/// What a debit takes from the account, as a negative amount unless it gives money back.
fn debit_effect(amount: i128, minus: MinusMeaning) -> i128 {
    match minus {
        MinusMeaning::Reverses => -amount,
        MinusMeaning::Repeats => -amount.abs(),
    }
}

/// What is known of a file once it was read through.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Convention {
    /// What a minus means beside a word or a column for debits.
    pub(crate) minus: MinusMeaning,
    /// What it means in the column of fees.
    pub(crate) fee_minus: MinusMeaning,
    /// Where fees go; the row's own rule where none is stated.
    pub(crate) fee_contra: Option<u32>,
    /// Their code; the row's own where none is stated.
    pub(crate) fee_code: Option<u16>,
    /// Whether the newest row of a day stands first.
    pub(crate) is_newest_first: bool,
}

impl ImportRow {
    /// What the row moves; credits to the account are positive.
    fn signed_amount(&self, minus: MinusMeaning) -> i128 {
        match self.side {
            Side::Signed | Side::Credit => self.amount,
            Side::Debit => debit_effect(self.amount, minus),
        }
    }

    /// The rows that it becomes: itself, and its fee, which the printed balance has in it.
    pub(crate) fn rows(self, convention: &Convention) -> impl Iterator<Item = Row> {
        let amount = self.signed_amount(convention.minus);
        let fee_amount = debit_effect(self.fee, convention.fee_minus);
        let row = Row {
            number: self.number,
            line: self.line,
            key: self.key,
            is_fee: false,
            account: self.account,
            day: self.day,
            amount,
            balance: self.balance.map(|balance| balance - fee_amount),
            contra: self.contra,
            code: self.code,
            user_data: self.user_data,
        };
        let fee = (fee_amount != 0).then(|| Row {
            is_fee: true,
            amount: fee_amount,
            balance: self.balance,
            contra: convention.fee_contra.unwrap_or(self.contra),
            code: convention.fee_code.unwrap_or(self.code),
            ..row.clone()
        });
        std::iter::once(row).chain(fee)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(line: u64, side: Side, amount: i128) -> ImportRow {
        ImportRow {
            number: line,
            line,
            section: 0,
            day: 1,
            account: 0,
            amount,
            side,
            fee: 0,
            balance: None,
            contra: 0,
            code: 1,
            user_data: (0, 0, 0),
            key: "k".into(),
        }
    }

    fn signed_amounts(specified: Option<MinusMeaning>, entries: &[ImportRow]) -> Result<Vec<i128>, String> {
        let mut inference = MinusInference::new(specified);
        let debits = entries.iter().filter(|entry| entry.side == Side::Debit);
        debits.for_each(|entry| inference.observe(entry.line, entry.amount));
        let minus = inference.minus()?;
        Ok(entries.iter().map(|entry| entry.signed_amount(minus)).collect())
    }

    #[test]
    fn minus_never_turns_withdrawals_into_deposits() {
        let credit = |amount| entry(2, Side::Credit, amount);
        let debit = |amount| entry(3, Side::Debit, amount);
        assert_eq!(signed_amounts(None, &[credit(900), debit(-400), debit(-35)]), Ok(vec![900, -400, -35]));
        assert_eq!(signed_amounts(None, &[credit(900), debit(400), debit(0)]), Ok(vec![900, -400, 0]));
        assert_eq!(signed_amounts(None, &[credit(-900), debit(400)]), Ok(vec![-900, -400]));
        let ambiguous = signed_amounts(None, &[debit(400), debit(-35)]).unwrap_err();
        assert!(ambiguous.contains("whether a minus takes a debit back"), "{ambiguous}");
        assert_eq!(signed_amounts(Some(MinusMeaning::Reverses), &[debit(400), debit(-35)]), Ok(vec![-400, 35]));
        assert_eq!(signed_amounts(Some(MinusMeaning::Repeats), &[debit(400), debit(-35)]), Ok(vec![-400, -35]));
        assert_eq!(signed_amounts(None, &[entry(1, Side::Signed, -5)]), Ok(vec![-5]));
    }

    #[test]
    fn fee_becomes_its_own_row_with_a_consistent_balance() {
        let entry = ImportRow { fee: 50, balance: Some(950), ..entry(2, Side::Signed, -1_000) };
        let convention = Convention {
            minus: MinusMeaning::Repeats,
            fee_minus: MinusMeaning::Repeats,
            fee_contra: Some(3),
            fee_code: Some(9),
            is_newest_first: false,
        };
        let rows: Vec<Row> = entry.rows(&convention).collect();
        assert_eq!((rows[0].amount, rows[0].balance, rows[0].contra), (-1_000, Some(1_000), 0));
        assert_eq!((rows[1].amount, rows[1].balance), (-50, Some(950)));
        assert_eq!((rows[1].contra, rows[1].code, &*rows[1].display_key()), (3, 9, "k (fee)"));
    }
}
