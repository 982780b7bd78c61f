//! Headers of the stores that accompany a payment file. A header identifies the store and its format version.
//!
//! The version is incremented on any change to a store's encoding (`compat/README.md`). Parse caches written by
//! release 0.1.0 have no header and are version 1. Outcomes carry their version in every record, because each
//! record is stored at its own offset ([`crate::spool`]).

/// The format of one kind of store.
pub(crate) struct StoreFormat {
    magic: [u8; 8],
    /// The version that this release writes.
    pub(crate) version: u32,
}

/// The size of the header in bytes.
pub(crate) const HEADER_BYTES: usize = 16;

pub(crate) const PARSE_CACHE_FORMAT: StoreFormat = StoreFormat { magic: *b"FENEXTRA", version: 2 };
pub(crate) const TEXT_STORE_FORMAT: StoreFormat = StoreFormat { magic: *b"FENTEXTS", version: 1 };
pub(crate) const PAYMENT_INDEX_FORMAT: StoreFormat = StoreFormat { magic: *b"FENPAYED", version: 3 };

impl StoreFormat {
    /// Returns the header: magic, version and 4 zero bytes.
    pub(crate) fn header(&self) -> [u8; HEADER_BYTES] {
        let mut header = [0; HEADER_BYTES];
        header[..8].copy_from_slice(&self.magic);
        header[8..12].copy_from_slice(&self.version.to_le_bytes());
        header
    }

    /// Returns whether a store that starts with these bytes has a header.
    pub(crate) fn has_header(&self, first: [u8; 8]) -> bool {
        first == self.magic
    }

    /// Returns whether the rest of a header matches the one that this release writes.
    pub(crate) fn is_current(&self, rest: [u8; 8]) -> bool {
        rest == self.header()[8..]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::extract::ParseCacheWriter;
    use crate::item::ItemSource as _;
    use crate::item_outcomes::OutcomeFile;
    use crate::open::open;
    use crate::outcome::{ItemOutcome, ItemStatus};
    use crate::reason::Reason;
    use crate::rules::PaymentFileRules;
    use fen_book::{CreateTransferStatus, Timestamp};

    const SAMPLE_CSV: &str = "id,act,debit_account,credit_account,loan_id,amount,currency,on,periods,daily_rate,first_due_on\n\
                        a,transfer,1,2,,10.50,CNY,,,,\n\
                        b,disburse,,0xffffffffffffffffffffffffffffffff,7,1.00,JPY,2026-03-02,12,0.05,2026-04-01\n\
                        c,repay,3,,7,due,CNY,2026-12-31,,,\n\
                        d,transfer,1,2,,1.255,CNY,,,,\n";

    #[test]
    fn store_encodings_are_stable_per_version() {
        let dir = tempfile::tempdir().unwrap();
        let (mut extract, mut payer_texts, rules) = (Vec::new(), Vec::new(), PaymentFileRules::default());
        let mut source = ParseCacheWriter::new(
            open(SAMPLE_CSV.as_bytes(), &rules).unwrap(),
            &mut extract,
            &mut payer_texts,
        );
        while source.next_element().unwrap().is_some() {}
        source.finish().unwrap();

        let outcomes = dir.path().join("outcomes");
        let mut spool = OutcomeFile::open(&outcomes).unwrap();
        let outcome = |status, transferred_amount| ItemOutcome {
            status,
            timestamp: Timestamp::new(1_780_000_000_000_000_000),
            transferred_amount,
        };
        let item_outcomes = [
            (0, outcome(ItemStatus::Transfer(CreateTransferStatus::Created), 1_050)),
            (1, outcome(ItemStatus::Loan(0), 100)),
            (2, outcome(ItemStatus::ShortfallToRetry, 5)),
            (3, ItemOutcome::rejected(Reason::AmountNotAllowed)),
        ];
        spool.write_outcomes(&item_outcomes).unwrap();
        spool.sync().unwrap();

        let read = |path| std::fs::read(path).unwrap();
        let check_format = |store: &str, version: u32, parts: &[&[u8]]| {
            fen_kept::formats::assert_unchanged(&format!("payment-{store} {version}"), parts);
        };
        check_format("extract", PARSE_CACHE_FORMAT.version, &[&extract]);
        // The first release wrote the same encoding without a header.
        check_format("extract", 1, &[&extract[HEADER_BYTES..]]);
        check_format("staged-texts", TEXT_STORE_FORMAT.version, &[&payer_texts]);
        check_format("outcomes", 0, &[&read(&outcomes)]);
    }
}
