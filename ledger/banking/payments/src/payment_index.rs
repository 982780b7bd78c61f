//! By what the payments of a file are known again, beside the file: a hash of party's id, payee and currency, with the amount, the place in
//! the file and the day that is stated. A later file is held against these 24 bytes an item, not against the file.
//!
//! Hashes stand in sorted runs of [`RUN`], so that memory grows neither with this file nor with the next one. The index is a shortcut: where
//! it is missing, as beside files of earlier releases, or does not hold, it is made again from the file.

use crate::encrypted::{self, PaymentFilePart};
use crate::format::{HEAD_BYTES, PAYMENTS};
use crate::item::{Act, FilePiece, Format, Item, ItemSource};
use crate::plain_name::plain_name;
use crate::reason::{FileFault, Reason};
use fen_terms::Day;
use std::io::{self, Read, Write};
use std::path::Path;
use uuid::Uuid;

/// The name of the index in a file's folder.
pub(crate) const NAME: &str = "payments.index";

/// Items of a run.
pub(crate) const RUN: usize = 1 << 18;

/// Bytes of an item.
const ITEM_BYTES: usize = 24;

const NAMESPACE: Uuid = Uuid::from_u128(0x51d2_6a0f_8f3e_5b7c_a1c4_0d9b_7e62_33f8);

/// A payment as it is known again.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct IndexedPayment {
    pub(crate) hash: u64,
    /// In minor units; the largest number stands for whatever is due.
    pub(crate) amount: u64,
    /// Its place in the file, from zero.
    pub(crate) position: u32,
    /// The day that it states, if it states one.
    pub(crate) on: Option<i32>,
    /// Whether it has an id of its own; not told of what is read from an index.
    pub(crate) has_name: bool,
}

impl IndexedPayment {
    /// A direct debit is known by whom it is collected from, a repayment by its loan, whatever account it comes from. What has no id of its
    /// own is another payment if its amount is another.
    pub(crate) fn of(item: &Item, position: u64, format: Format) -> Self {
        let payee = match item.act {
            Act::Repay => (item.loan_id, 0),
            Act::Transfer if matches!(format, Format::DirectDebit(_)) => (item.credit, item.debit),
            Act::Transfer | Act::Disburse => (item.credit, 0),
        };
        let name = item.name().map_or_else(|| format!("\0{}", item.amount), plain_name);
        let what = format!("{name}\0{}\0{payee:?}\0{}", item.act.name(), item.ledger);
        let (hash, _) = Uuid::new_v5(&NAMESPACE, what.as_bytes()).as_u64_pair();
        Self {
            hash,
            amount: u64::try_from(item.amount).unwrap_or(u64::MAX),
            position: u32::try_from(position).unwrap_or(u32::MAX),
            on: item.on.map(Day::number),
            has_name: item.name().is_some(),
        }
    }

    fn bytes(self) -> [u8; ITEM_BYTES] {
        let mut bytes = [0; ITEM_BYTES];
        bytes[..8].copy_from_slice(&self.hash.to_le_bytes());
        bytes[8..16].copy_from_slice(&self.amount.to_le_bytes());
        bytes[16..20].copy_from_slice(&self.position.to_le_bytes());
        bytes[20..].copy_from_slice(&self.on.unwrap_or(i32::MIN).to_le_bytes());
        bytes
    }

    fn read(bytes: &[u8]) -> Option<Self> {
        let (hash, rest) = bytes.split_first_chunk::<8>()?;
        let (amount, rest) = rest.split_first_chunk::<8>()?;
        let (position, rest) = rest.split_first_chunk::<4>()?;
        let (on, _) = rest.split_first_chunk::<4>()?;
        let on = Some(i32::from_le_bytes(*on)).filter(|on| *on != i32::MIN);
        let (hash, amount) = (u64::from_le_bytes(*hash), u64::from_le_bytes(*amount));
        Some(Self { hash, amount, position: u32::from_le_bytes(*position), on, has_name: false })
    }
}

/// A source that writes the index of what it reads on the way.
pub(crate) struct Indexing<S, W> {
    source: S,
    out: W,
    run: Vec<IndexedPayment>,
    position: u64,
}

impl<S: ItemSource, W: Write> Indexing<S, W> {
    pub(crate) fn new(source: S, mut out: W) -> io::Result<Self> {
        out.write_all(&PAYMENTS.head())?;
        Ok(Self { source, out, run: Vec::new(), position: 0 })
    }

    /// Writes the last run; gives the source back.
    pub(crate) fn finish(mut self) -> io::Result<S> {
        self.send()?;
        Ok(self.source)
    }

    fn send(&mut self) -> io::Result<()> {
        self.run.sort_unstable();
        let bytes: Vec<u8> = self.run.drain(..).flat_map(IndexedPayment::bytes).collect();
        self.out.write_all(&bytes)
    }
}

impl<S: ItemSource, W: Write> ItemSource for Indexing<S, W> {
    fn next_piece(&mut self) -> Result<Option<FilePiece>, FileFault> {
        let piece = self.source.next_piece()?;
        if let Some(FilePiece::Item(item)) = &piece {
            if item.fault.is_none() {
                self.run.push(IndexedPayment::of(item, self.position, self.source.format()));
            }
            self.position += 1;
            if self.run.len() == RUN {
                self.send().map_err(|error| FileFault::of(Reason::Narrative, "", error.to_string()))?;
            }
        }
        Ok(piece)
    }

    fn format(&self) -> Format {
        self.source.format()
    }
}

/// Reads the index of a file's folder, run by run; `None` where there is none that holds.
pub(crate) fn runs(folder: &Path) -> Option<IndexRuns<impl Read + use<>>> {
    let mut reader = encrypted::read(&folder.join(NAME)).ok()?;
    let mut head = [0; HEAD_BYTES];
    reader.read_exact(&mut head).ok()?;
    (head == PAYMENTS.head()).then_some(IndexRuns { reader, bytes: Vec::new(), is_over: false })
}

/// See [`runs`].
pub(crate) struct IndexRuns<R> {
    reader: R,
    bytes: Vec<u8>,
    is_over: bool,
}

/// Says of most hashes at once that they are none of some: each of these sets a bit.
pub(crate) struct HashFilter {
    bits: Vec<u64>,
    shift: u32,
}

impl HashFilter {
    /// Of these hashes.
    pub(crate) fn of(hashes: impl ExactSizeIterator<Item = u64>) -> Self {
        let bits = (hashes.len() * 64).next_power_of_two().max(1 << 12);
        let mut filter = Self { bits: vec![0; bits / 64], shift: 64 - bits.trailing_zeros() };
        for hash in hashes {
            let (word, bit) = filter.place(hash);
            filter.bits[word] |= bit;
        }
        filter
    }

    fn place(&self, hash: u64) -> (usize, u64) {
        let bit = hash >> self.shift;
        (usize::try_from(bit / 64).unwrap_or_default(), 1 << (bit % 64))
    }

    fn may_have(&self, hash: u64) -> bool {
        let (word, bit) = self.place(hash);
        self.bits[word] & bit != 0
    }
}

impl<R: Read> IndexRuns<R> {
    /// The payments of the next run whose hashes `wanted` may have, sorted; `None` at the end.
    pub(crate) fn next(&mut self, wanted: &HashFilter) -> io::Result<Option<Vec<IndexedPayment>>> {
        if self.is_over {
            return Ok(None);
        }
        self.bytes.clear();
        self.reader.by_ref().take((RUN * ITEM_BYTES) as u64).read_to_end(&mut self.bytes)?;
        self.is_over = self.bytes.len() < RUN * ITEM_BYTES;
        let items = self.bytes.chunks_exact(ITEM_BYTES);
        let found = items
            .filter(|item| item.first_chunk().is_some_and(|hash| wanted.may_have(u64::from_le_bytes(*hash))));
        Ok(Some(found.filter_map(IndexedPayment::read).collect()))
    }
}

/// Makes the index of a file that has none.
pub(crate) fn make(folder: &Path, source: impl ItemSource) -> Result<(), FileFault> {
    let unwritten = |error: io::Error| FileFault::of(Reason::Narrative, "", error.to_string());
    let draft = folder.join(format!("{NAME}.draft"));
    let part = PaymentFilePart::create(&draft).map_err(unwritten)?;
    let mut indexing = Indexing::new(source, part.clone()).map_err(unwritten)?;
    while indexing.next_piece()?.is_some() {}
    indexing.finish().and_then(|_source| part.finish()).map_err(unwritten)?;
    std::fs::rename(&draft, folder.join(NAME)).map_err(unwritten)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::open::open;
    use crate::rules::Rules;

    fn index(file: &str) -> Vec<IndexedPayment> {
        let folder = tempfile::tempdir().unwrap();
        let place = folder.path().join("file");
        std::fs::create_dir(&place).unwrap();
        let rules = Rules::default();
        make(&place, open(file.as_bytes(), &rules).unwrap()).unwrap();
        let mut all = Indexing::new(open(file.as_bytes(), &rules).unwrap(), Vec::new()).unwrap();
        while all.next_piece().unwrap().is_some() {}
        let wanted = HashFilter::of(all.run.iter().map(|payment| payment.hash));
        let mut runs = runs(&place).unwrap();
        let found = runs.next(&wanted).unwrap().unwrap();
        assert!(runs.next(&wanted).unwrap().is_none());
        found
    }

    #[test]
    fn a_payment_is_known_again_however_its_file_was_saved() {
        let clean = index(
            "id,act,debit_account,credit_account,amount,currency\n0017,transfer,1,2,5.00,EUR\nx,transfer,1,2,bad,EUR\n",
        );
        let saved = index(
            "id;act;debit_account;credit_account;amount;currency;on\r\n17;transfer;9;2;5,00;EUR;2026-03-02\r\n",
        );
        assert_eq!((clean.len(), clean[0].position, clean[0].on), (1, 0, None));
        assert_eq!((saved[0].hash, saved[0].on), (clean[0].hash, Some(20_514)));
        let other =
            index("id,act,debit_account,credit_account,amount,currency\n0017,transfer,1,2,5.01,EUR\n");
        assert_eq!(
            (other[0].hash, other[0].amount),
            (clean[0].hash, 501),
            "a corrected amount is seen beside the first"
        );
    }
}
