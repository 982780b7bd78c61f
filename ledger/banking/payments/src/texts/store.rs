//! Look-ups in the texts of one payment file, wherever its bytes are.

use super::nodes::NodeTextPart;
use super::{
    ENTRY, ItemRecord, NAMES, RUN, TextRecord, Written, first_record, length, of_loan, read_whole, record,
    upper,
};
use crate::encrypted;
use crate::ids::FileIds;
use crate::item::Party;
use crate::run::is_attempt;
use fen_encryption::FileContent;
use fen_terms::Day;
use std::io::{self, Read};
use std::path::Path;

/// Bytes that are read at places: of a file here, or of what the nodes of a cluster keep.
#[derive(Debug)]
pub(super) enum Bytes {
    File(FileContent),
    Nodes(NodeTextPart),
}

impl Bytes {
    fn read_at(&self, buffer: &mut [u8], at: u64) -> io::Result<usize> {
        match self {
            Self::File(file) => file.read_at(buffer, at),
            Self::Nodes(part) => part.read_at(buffer, at),
        }
    }

    fn size(&self) -> u64 {
        match self {
            Self::File(file) => file.size(),
            Self::Nodes(part) => part.size(),
        }
    }
}

/// Reads from a place on.
pub(super) struct BytesFrom<'a>(pub(super) &'a Bytes, pub(super) u64);

impl Read for BytesFrom<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let size = self.0.read_at(buffer, self.1)?;
        self.1 += u64::try_from(size).unwrap_or_default();
        Ok(size)
    }
}

/// The store of one file, open for look-ups.
#[derive(Debug)]
pub(crate) struct Store {
    pub(super) texts: Bytes,
    index: Bytes,
    pub(super) names: FileIds,
    /// Where the first record begins.
    pub(super) first: u64,
    /// Behind the record that was read last: most likely the next one that is asked for.
    next: u64,
    /// The block that was read last, and where it is.
    block: Option<(u64, Written)>,
}

impl Store {
    /// Of a file that lies here.
    pub(crate) fn open(folder: &Path, names: FileIds) -> io::Result<Self> {
        let [texts, index] = NAMES.map(|name| encrypted::open(&folder.join(name)));
        Self::new([Bytes::File(texts?), Bytes::File(index?)], names)
    }

    pub(super) fn new([texts, index]: [Bytes; 2], names: FileIds) -> io::Result<Self> {
        let first = first_record(&mut BytesFrom(&texts, 0))?;
        Ok(Self { texts, index, names, first, next: first, block: None })
    }

    /// What was written about a payment; nothing where it is another file's, or was erased.
    pub(crate) fn find(&mut self, wanted: u128) -> io::Result<Option<Written>> {
        match self.item(wanted)? {
            Some(item) => self.with_block(item).map(Some),
            None => Ok(None),
        }
    }

    /// What was written about a repayment of a loan that was taken in parts, or on a later day than its file asked for it. What
    /// took the money has an id that follows from the item's and the day.
    pub(super) fn find_collected(&mut self, event: u128, loan: u128, on: Day) -> io::Result<Option<Written>> {
        for at in self.places(upper(of_loan(self.names, loan)))? {
            if let Some((TextRecord::Item(item), _)) = self.read(at)?
                && item.loan == loan
                && is_attempt(event, item.id(self.names), on)
            {
                return self.with_block(item).map(Some);
            }
        }
        Ok(None)
    }

    /// The record of a payment. Most likely it is the one behind the last.
    fn item(&mut self, wanted: u128) -> io::Result<Option<ItemRecord>> {
        if let Some(found) = self.item_at(self.next, wanted)? {
            return Ok(Some(found));
        }
        for at in self.places(upper(wanted))? {
            if let Some(found) = self.item_at(at, wanted)? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    pub(super) fn with_block(&mut self, item: ItemRecord) -> io::Result<Written> {
        let ItemRecord { block_at, mut written, .. } = item;
        if let Some(block) = self.block_of(block_at)? {
            written.block_id.clone_from(&block.block_id);
            written.is_collection = block.is_collection;
            for (own, of_block) in [
                (&mut written.texts.debtor, &block.texts.debtor),
                (&mut written.texts.creditor, &block.texts.creditor),
            ] {
                if *own == Party::default() {
                    own.clone_from(of_block);
                }
            }
        }
        Ok(written)
    }

    fn block_of(&mut self, at: u64) -> io::Result<Option<&Written>> {
        if self.block.as_ref().is_none_or(|(known, _)| *known != at) {
            self.block = match self.read(at)? {
                Some((TextRecord::Block(block), _)) => Some((at, block)),
                Some((TextRecord::Item(_), _)) | None => None,
            };
        }
        Ok(self.block.as_ref().map(|(_, block)| block))
    }

    /// The item's record at a place, if it is the one that is wanted; a block's record is passed by.
    fn item_at(&mut self, at: u64, wanted: u128) -> io::Result<Option<ItemRecord>> {
        let mut read = self.read(at)?;
        if let Some((TextRecord::Block(_), end)) = read {
            read = self.read(end)?;
        }
        let Some((TextRecord::Item(item), end)) = read else { return Ok(None) };
        if item.id(self.names) != wanted {
            return Ok(None);
        }
        self.next = end;
        Ok(Some(item))
    }

    /// The record at a place, and where it ends; nothing where none begins there, or it was erased.
    fn read(&self, at: u64) -> io::Result<Option<(TextRecord, u64)>> {
        let mut head = [0; 8];
        if !read_whole(&mut BytesFrom(&self.texts, at), &mut head)? {
            return Ok(None);
        }
        let Ok(length) = length(head) else { return Ok(None) };
        let mut bytes = vec![0; length];
        let is_whole = read_whole(&mut BytesFrom(&self.texts, at + 8), &mut bytes)?;
        if !is_whole || crc32c::crc32c(&bytes).to_le_bytes() != head[4..] {
            return Ok(None);
        }
        let end = at + 8 + u64::try_from(length).unwrap_or_default();
        Ok(record(&bytes).map(|record| (record, end)))
    }

    /// Where the index says that records of this name lie.
    fn places(&self, wanted: u64) -> io::Result<Vec<u64>> {
        let entries = self.index.size() / ENTRY as u64;
        let mut places = Vec::new();
        let mut first = 0;
        while first < entries {
            let end = entries.min(first + RUN as u64);
            let (mut low, mut high) = (first, end);
            while low < high {
                let middle = low.midpoint(high);
                if self.entry(middle)?.0 < wanted { low = middle + 1 } else { high = middle }
            }
            while low < end {
                let (found, at) = self.entry(low)?;
                if found != wanted {
                    break;
                }
                places.push(at);
                low += 1;
            }
            first = end;
        }
        Ok(places)
    }

    fn entry(&self, number: u64) -> io::Result<(u64, u64)> {
        let mut bytes = [0; ENTRY];
        BytesFrom(&self.index, number * ENTRY as u64).read_exact(&mut bytes)?;
        let word = |from: usize| -> [u8; 8] { bytes[from..from + 8].try_into().unwrap_or_default() };
        Ok((u64::from_le_bytes(word(0)), u64::from_le_bytes(word(8))))
    }

    /// Where the texts of a payment lie, and of those that share its id, and how many bytes they have: what is overwritten to erase them.
    /// They are found again when that was done, for a node that was away then.
    pub(super) fn spans(&self, wanted: u128) -> io::Result<Vec<(u64, u64)>> {
        let mut spans = Vec::new();
        for at in self.places(upper(wanted))? {
            let is_it = match self.read(at)? {
                Some((TextRecord::Item(item), _)) => {
                    [item.id(self.names), item.first_id(self.names)].contains(&wanted)
                }
                Some((TextRecord::Block(_), _)) => false,
                None => true,
            };
            let mut head = [0; 8];
            if is_it && read_whole(&mut BytesFrom(&self.texts, at), &mut head)? {
                let length = u64::try_from(length(head)?).map_err(io::Error::other)?;
                spans.push((at + 8, length));
            }
        }
        Ok(spans)
    }
}

/// Overwrites what was written about a payment; says whether the file has it, erased before or not.
pub(crate) fn erase(folder: &Path, names: FileIds, wanted: u128) -> io::Result<bool> {
    let spans = Store::open(folder, names)?.spans(wanted)?;
    for (at, size) in &spans {
        encrypted::overwrite(&folder.join(NAMES[0]), *at, *size)?;
    }
    Ok(!spans.is_empty())
}
