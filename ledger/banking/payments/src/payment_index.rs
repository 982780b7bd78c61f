//! An index, stored next to a file, for recognising its payments later. Each entry holds a hash of the
//! sender's id, payee and currency, plus the amount, the position in the file and the requested date. Later
//! files are compared against these 24 bytes per entry instead of the file itself. An item has one entry or two.
//!
//! Hashes are stored in sorted runs of [`ITEMS_PER_SORTED_RUN`], so memory use is independent of the size of either
//! file. The index is only a cache: if it is invalid or missing, as for files from earlier releases, it is
//! rebuilt from the file.

use crate::encrypted::{self, StorePartWriter};
use crate::format::{HEADER_BYTES, PAYMENT_INDEX_FORMAT};
use crate::item::{
    AMOUNT_DUE_SENTINEL, FileElement, ItemOperation, ItemSource, PaymentFileFormat, PaymentItem,
};
use crate::normalize_id::normalize_id;
use crate::reason::{FileError, Reason};
use fen_terms::Day;
use std::io::{self, Read, Write};
use std::path::Path;
use uuid::Uuid;

/// File name of the index in a payment file's directory.
pub(crate) const INDEX_FILE_NAME: &str = "payments.index";

/// Items per run.
pub(crate) const ITEMS_PER_SORTED_RUN: usize = 1 << 18;

/// Bytes per item.
const INDEX_ENTRY_BYTES: usize = 24;

const NAMESPACE: Uuid = Uuid::from_u128(0x51d2_6a0f_8f3e_5b7c_a1c4_0d9b_7e62_33f8);

/// A payment's index entry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct IndexedPayment {
    pub(crate) hash: u64,
    /// The amount in minor units. The maximum value means the amount due.
    pub(crate) amount: u64,
    /// Zero-based position in the file.
    pub(crate) position: u32,
    /// The requested execution date, if any.
    pub(crate) execution_date: Option<i32>,
    /// Whether the item has its own id. Not available for entries read from an index.
    pub(crate) has_explicit_id: bool,
    /// Whether the payment never recurs, so that a match of any age counts. Not available for entries read from an
    /// index.
    pub(crate) is_one_off: bool,
}

impl IndexedPayment {
    /// Builds an item's entries. A direct debit is identified by its debtor, and a repayment by its loan
    /// regardless of the paying account. Items without an id count as different payments if their amounts
    /// differ.
    ///
    /// A second entry identifies a disbursement or a receipt at any later time, or a repayment by its paying account
    /// regardless of the loan. It needs the same id and amount.
    pub(crate) fn entries(
        item: &PaymentItem,
        position: u64,
        format: PaymentFileFormat,
    ) -> impl Iterator<Item = Self> + use<> {
        let payee = match item.operation {
            ItemOperation::Repay => (item.loan_id, 0),
            ItemOperation::Transfer if matches!(format, PaymentFileFormat::DirectDebit(_)) => {
                (item.credit_account_id, item.debit_account_id)
            }
            ItemOperation::Transfer | ItemOperation::Disburse => (item.credit_account_id, 0),
        };
        let name = item.id_in_file().map_or_else(|| format!("\0{}", item.amount), normalize_id);
        let entry = |parties: &str, is_one_off| {
            let key = format!("{name}\0{}\0{parties}\0{}", item.operation.name(), item.ledger);
            Self {
                hash: Uuid::new_v5(&NAMESPACE, key.as_bytes()).as_u64_pair().0,
                amount: u64::try_from(item.amount).unwrap_or(u64::MAX),
                position: u32::try_from(position).unwrap_or(u32::MAX),
                execution_date: item.execution_date.map(Day::number),
                has_explicit_id: item.id_in_file().is_some(),
                is_one_off,
            }
        };
        let PaymentItem { debit_account_id: debit, credit_account_id: credit, loan_id, amount, .. } = *item;
        let second = match item.operation {
            _ if item.id_in_file().is_none() || amount == AMOUNT_DUE_SENTINEL => None,
            ItemOperation::Disburse => Some(entry(&format!("{credit} {loan_id} {amount}"), true)),
            ItemOperation::Repay | ItemOperation::Transfer => {
                let has_payer = debit != 0 && (item.operation == ItemOperation::Repay || item.is_receipt());
                has_payer.then(|| entry(&format!("{debit} {amount}"), item.is_receipt()))
            }
        };
        std::iter::once(entry(&format!("{payee:?}"), false)).chain(second)
    }

    fn to_bytes(self) -> [u8; INDEX_ENTRY_BYTES] {
        let mut bytes = [0; INDEX_ENTRY_BYTES];
        bytes[..8].copy_from_slice(&self.hash.to_le_bytes());
        bytes[8..16].copy_from_slice(&self.amount.to_le_bytes());
        bytes[16..20].copy_from_slice(&self.position.to_le_bytes());
        bytes[20..].copy_from_slice(&self.execution_date.unwrap_or(i32::MIN).to_le_bytes());
        bytes
    }

    fn read(bytes: &[u8; INDEX_ENTRY_BYTES]) -> Option<Self> {
        let (hash, rest) = bytes.split_first_chunk::<8>()?;
        let (amount, rest) = rest.split_first_chunk::<8>()?;
        let (position, rest) = rest.split_first_chunk::<4>()?;
        let (execution_date, _) = rest.split_first_chunk::<4>()?;
        let execution_date =
            Some(i32::from_le_bytes(*execution_date)).filter(|execution_date| *execution_date != i32::MIN);
        let (hash, amount) = (u64::from_le_bytes(*hash), u64::from_le_bytes(*amount));
        Some(Self {
            hash,
            amount,
            position: u32::from_le_bytes(*position),
            execution_date,
            has_explicit_id: false,
            is_one_off: false,
        })
    }
}

/// An item source that writes the index as it reads.
pub(crate) struct IndexWritingSource<S, W> {
    source: S,
    out: W,
    buffered_entries: Vec<IndexedPayment>,
    position: u64,
}

impl<S: ItemSource, W: Write> IndexWritingSource<S, W> {
    pub(crate) fn new(source: S, mut out: W) -> io::Result<Self> {
        out.write_all(&PAYMENT_INDEX_FORMAT.header())?;
        Ok(Self { source, out, buffered_entries: Vec::new(), position: 0 })
    }

    /// Writes the last run and returns the source.
    pub(crate) fn finish(mut self) -> io::Result<S> {
        self.flush_run()?;
        Ok(self.source)
    }

    fn flush_run(&mut self) -> io::Result<()> {
        self.buffered_entries.sort_unstable();
        let bytes: Vec<u8> = self.buffered_entries.drain(..).flat_map(IndexedPayment::to_bytes).collect();
        self.out.write_all(&bytes)
    }
}

impl<S: ItemSource, W: Write> ItemSource for IndexWritingSource<S, W> {
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError> {
        let element = self.source.next_element()?;
        if let Some(FileElement::Item(item)) = &element {
            let entries = IndexedPayment::entries(item, self.position, self.source.format());
            for entry in entries.filter(|_| item.error.is_none()) {
                self.buffered_entries.push(entry);
                if self.buffered_entries.len() == ITEMS_PER_SORTED_RUN {
                    self.flush_run()
                        .map_err(|error| FileError::with_reason(Reason::Narrative, "", error.to_string()))?;
                }
            }
            self.position += 1;
        }
        Ok(element)
    }

    fn format(&self) -> PaymentFileFormat {
        self.source.format()
    }
}

/// Opens the index in a file's directory for reading run by run. Returns `None` if there is no valid index.
pub(crate) fn open_index_runs(dir: &Path) -> Option<IndexRunReader<impl Read + use<>>> {
    let mut reader = encrypted::read(&dir.join(INDEX_FILE_NAME)).ok()?;
    let mut header = [0; HEADER_BYTES];
    reader.read_exact(&mut header).ok()?;
    (header == PAYMENT_INDEX_FORMAT.header()).then_some(IndexRunReader {
        reader,
        bytes: Vec::new(),
        is_exhausted: false,
    })
}

/// See [`open_index_runs`].
pub(crate) struct IndexRunReader<R> {
    reader: R,
    bytes: Vec<u8>,
    is_exhausted: bool,
}

/// A bitmap with one bit set per hash in a set, which quickly rules out most other hashes.
pub(crate) struct HashFilter {
    bits: Vec<u64>,
    shift: u32,
}

impl HashFilter {
    /// Builds a filter from the given hashes.
    pub(crate) fn from_hashes(hashes: impl ExactSizeIterator<Item = u64>) -> Self {
        let bits = (hashes.len() * 64).next_power_of_two().max(1 << 12);
        let mut filter = Self { bits: vec![0; bits / 64], shift: 64 - bits.trailing_zeros() };
        for hash in hashes {
            let (word, bit) = filter.word_and_mask(hash);
            filter.bits[word] |= bit;
        }
        filter
    }

    fn word_and_mask(&self, hash: u64) -> (usize, u64) {
        let bit = hash >> self.shift;
        (usize::try_from(bit / 64).unwrap_or_default(), 1 << (bit % 64))
    }

    fn may_contain(&self, hash: u64) -> bool {
        let (word, bit) = self.word_and_mask(hash);
        self.bits[word] & bit != 0
    }
}

impl<R: Read> IndexRunReader<R> {
    /// Returns the sorted payments of the next run whose hashes may be in `filter`, or `None` at the end.
    pub(crate) fn next(&mut self, filter: &HashFilter) -> io::Result<Option<Vec<IndexedPayment>>> {
        if self.is_exhausted {
            return Ok(None);
        }
        self.bytes.clear();
        self.reader
            .by_ref()
            .take((ITEMS_PER_SORTED_RUN * INDEX_ENTRY_BYTES) as u64)
            .read_to_end(&mut self.bytes)?;
        self.is_exhausted = self.bytes.len() < ITEMS_PER_SORTED_RUN * INDEX_ENTRY_BYTES;
        let items = self.bytes.as_chunks::<INDEX_ENTRY_BYTES>().0.iter();
        let found = items.filter(|item| {
            item.first_chunk().is_some_and(|hash| filter.may_contain(u64::from_le_bytes(*hash)))
        });
        Ok(Some(found.filter_map(IndexedPayment::read).collect()))
    }
}

/// Builds the index of a file that has none.
pub(crate) fn build(dir: &Path, source: impl ItemSource) -> Result<(), FileError> {
    let write_error = |error: io::Error| FileError::with_reason(Reason::Narrative, "", error.to_string());
    let temp_path = dir.join(format!("{INDEX_FILE_NAME}.draft"));
    let mut part = StorePartWriter::create(&temp_path).map_err(write_error)?;
    let mut indexing = IndexWritingSource::new(source, &mut part).map_err(write_error)?;
    while indexing.next_element()?.is_some() {}
    indexing.finish().map_err(write_error)?;
    part.finish().map_err(write_error)?;
    std::fs::rename(&temp_path, dir.join(INDEX_FILE_NAME)).map_err(write_error)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::open::open;
    use crate::rules::PaymentFileRules;

    fn build_test_index(file: &str) -> Vec<IndexedPayment> {
        let temp_dir = tempfile::tempdir().unwrap();
        let dir = temp_dir.path().join("file");
        std::fs::create_dir(&dir).unwrap();
        let rules = PaymentFileRules::default();
        build(&dir, open(file.as_bytes(), &rules).unwrap()).unwrap();
        let mut all = IndexWritingSource::new(open(file.as_bytes(), &rules).unwrap(), Vec::new()).unwrap();
        while all.next_element().unwrap().is_some() {}
        let filter = HashFilter::from_hashes(all.buffered_entries.iter().map(|payment| payment.hash));
        let mut runs = open_index_runs(&dir).unwrap();
        let found = runs.next(&filter).unwrap().unwrap();
        assert!(runs.next(&filter).unwrap().is_none());
        found
    }

    #[test]
    fn payment_is_recognized_after_file_is_resaved() {
        let clean = build_test_index(
            "id,act,debit_account,credit_account,amount,currency\n0017,transfer,1,2,5.00,EUR\nx,transfer,1,2,bad,EUR\n",
        );
        let saved = build_test_index(
            "id;act;debit_account;credit_account;amount;currency;on\r\n17;transfer;9;2;5,00;EUR;2026-03-02\r\n",
        );
        assert_eq!((clean.len(), clean[0].position, clean[0].execution_date), (1, 0, None));
        assert_eq!((saved[0].hash, saved[0].execution_date), (clean[0].hash, Some(20_514)));
        let other = build_test_index(
            "id,act,debit_account,credit_account,amount,currency\n0017,transfer,1,2,5.01,EUR\n",
        );
        assert_eq!(
            (other[0].hash, other[0].amount),
            (clean[0].hash, 501),
            "a corrected amount has the same hash as the original"
        );
    }
}
