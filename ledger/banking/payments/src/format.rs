//! What the stores beside a payment file begin with: which store it is, and the number of its format.
//!
//! The number rises with any change of a store's bytes (`compat/README.md`). Extracts of release 0.1.0 begin without: their number is 1.
//! Outcomes bear theirs in each record, as each stands in a place of its own ([`crate::spool`]).

/// A kind of store.
pub(crate) struct Format {
    magic: [u8; 8],
    /// What is written.
    pub(crate) number: u32,
}

/// The bytes before everything else.
pub(crate) const HEAD_BYTES: usize = 16;

pub(crate) const EXTRACT: Format = Format { magic: *b"FENEXTRA", number: 2 };
pub(crate) const TEXTS: Format = Format { magic: *b"FENTEXTS", number: 1 };
pub(crate) const PAYMENTS: Format = Format { magic: *b"FENPAYED", number: 2 };

impl Format {
    /// Magic, number, 4 zeros.
    pub(crate) fn head(&self) -> [u8; HEAD_BYTES] {
        let mut head = [0; HEAD_BYTES];
        head[..8].copy_from_slice(&self.magic);
        head[8..12].copy_from_slice(&self.number.to_le_bytes());
        head
    }

    /// Whether a store that begins so has a head.
    pub(crate) fn begins(&self, first: [u8; 8]) -> bool {
        first == self.magic
    }

    /// Whether the rest of a head is the one that this release writes.
    pub(crate) fn is_known(&self, rest: [u8; 8]) -> bool {
        rest == self.head()[8..]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::extract::Extracting;
    use crate::ids::FileIds;
    use crate::item::ItemSource as _;
    use crate::item_outcomes::Spool;
    use crate::open::open;
    use crate::outcome::{ItemStatus, Outcome};
    use crate::reason::Reason;
    use crate::rules::Rules;
    use crate::texts;
    use fen_book::{CreateTransferStatus, Stamp};

    const FILE: &str = "id,act,debit_account,credit_account,loan_id,amount,currency,on,periods,daily_rate,first_due_on\n\
                        a,transfer,1,2,,10.50,CNY,,,,\n\
                        b,disburse,,0xffffffffffffffffffffffffffffffff,7,1.00,JPY,2026-03-02,12,0.05,2026-04-01\n\
                        c,repay,3,,7,due,CNY,2026-12-31,,,\n\
                        d,transfer,1,2,,1.255,CNY,,,,\n";

    #[test]
    fn each_store_keeps_its_bytes_under_its_number() {
        let folder = tempfile::tempdir().unwrap();
        let [written, index] = texts::NAMES.map(|name| folder.path().join(name));
        let (mut extract, mut payers, rules) = (Vec::new(), Vec::new(), Rules::default());
        let mut source = Extracting::new(open(FILE.as_bytes(), &rules).unwrap(), &mut extract, &mut payers);
        while source.next_piece().unwrap().is_some() {}
        source.finish().unwrap();
        std::fs::write(&written, payers).unwrap();
        texts::index(folder.path(), FileIds::new("bank", "M-1")).unwrap();

        let outcomes = folder.path().join("outcomes");
        let mut spool = Spool::open(&outcomes).unwrap();
        let outcome = |status, moved| Outcome { status, stamp: Stamp::new(1_780_000_000_000_000_000), moved };
        let of_items = [
            (0, outcome(ItemStatus::Transfer(CreateTransferStatus::Created), 1_050)),
            (1, outcome(ItemStatus::Loan(0), 100)),
            (2, outcome(ItemStatus::Short, 5)),
            (3, Outcome::refused(Reason::AmountNotAllowed)),
        ];
        spool.put(&of_items).unwrap();
        spool.sync().unwrap();

        let read = |path| std::fs::read(path).unwrap();
        let hold = |store: &str, number: u32, parts: &[&[u8]]| {
            fen_kept::formats::hold(&format!("payment-{store} {number}"), parts);
        };
        hold("extract", EXTRACT.number, &[&extract]);
        // What the first release wrote has no head, and is the same otherwise.
        hold("extract", 1, &[&extract[HEAD_BYTES..]]);
        hold("texts", TEXTS.number, &[&read(&written), &read(&index)]);
        hold("outcomes", 0, &[&read(&outcomes)]);
    }
}
