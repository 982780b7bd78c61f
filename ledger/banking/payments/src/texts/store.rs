//! Lookups in the texts of one payment file, stored locally or on cluster nodes.

use super::node_part::RemoteRemittanceRange;
use super::{
    ENTRIES_PER_SORTED_RUN, ENTRY_BYTES, FILE_NAMES, ItemRecord, RemittanceInfo, RemittanceRecord,
    decode_record, decode_record_length, first_record_offset, loan_index_key, try_read_exact, upper_half,
};
use crate::encrypted;
use crate::ids::FileIds;
use crate::item::Party;
use crate::plan::leg_post_id;
use crate::run::is_collection_attempt;
use fen_encryption::FileContentReader;
use fen_terms::Day;
use std::io::{self, Read};
use std::path::Path;

/// A payment whose texts are to be erased.
#[derive(Clone, Copy, Debug)]
pub struct ErasedPayment {
    /// The payment's id in the ledger.
    id: u128,
    /// Whether to erase the party that the payment's block names too.
    includes_block: bool,
    /// Whether to erase the later payments with the same end-to-end id too.
    includes_shared_ids: bool,
}

impl ErasedPayment {
    /// Selects the texts of all payments with one end-to-end id, by the id of the first.
    pub fn item(id: u128) -> Self {
        Self { id, includes_block: false, includes_shared_ids: true }
    }

    /// Selects the texts of exactly one payment.
    pub fn exactly(id: u128, includes_block: bool) -> Self {
        Self { id, includes_block, includes_shared_ids: false }
    }
}

/// A random-access byte source: a local file, or data on the nodes of a cluster.
#[derive(Debug)]
pub(super) enum ByteSource {
    File(FileContentReader),
    ClusterNodes(RemoteRemittanceRange),
}

impl ByteSource {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        match self {
            Self::File(file) => file.read_at(buffer, offset),
            Self::ClusterNodes(part) => part.read_at(buffer, offset),
        }
    }

    fn size(&self) -> u64 {
        match self {
            Self::File(file) => file.size(),
            Self::ClusterNodes(part) => part.size(),
        }
    }
}

/// A sequential reader that starts at an offset.
pub(super) struct OffsetReader<'a>(pub(super) &'a ByteSource, pub(super) u64);

impl Read for OffsetReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let size = self.0.read_at(buffer, self.1)?;
        self.1 += u64::try_from(size).unwrap_or_default();
        Ok(size)
    }
}

/// One file's text store, opened for lookups.
#[derive(Debug)]
pub(crate) struct FileRemittanceStore {
    pub(super) texts: ByteSource,
    index: ByteSource,
    pub(super) file_ids: FileIds,
    /// The offset of the first record.
    pub(super) first_offset: u64,
    /// The offset after the last record read, which is the most likely next lookup.
    next_offset: u64,
    /// The offset and contents of the last block read.
    cached_block: Option<(u64, RemittanceInfo)>,
}

impl FileRemittanceStore {
    /// Opens the store of a local file.
    pub(crate) fn open(directory: &Path, file_ids: FileIds) -> io::Result<Self> {
        let [texts, index] = FILE_NAMES.map(|name| encrypted::open(&directory.join(name)));
        Self::new([ByteSource::File(texts?), ByteSource::File(index?)], file_ids)
    }

    pub(super) fn new([texts, index]: [ByteSource; 2], file_ids: FileIds) -> io::Result<Self> {
        let first_offset = first_record_offset(&mut OffsetReader(&texts, 0))?;
        Ok(Self { texts, index, file_ids, first_offset, next_offset: first_offset, cached_block: None })
    }

    /// Looks up a payment's texts. Returns `None` if the payment belongs to another file or was erased.
    pub(crate) fn find_texts(&mut self, payment_id: u128) -> io::Result<Option<RemittanceInfo>> {
        match self.find_item_record(payment_id)? {
            Some(item) => self.merge_block_texts(item).map(Some),
            None => Ok(None),
        }
    }

    /// Looks up a payment's texts by the id under which the payee's shard posted its reservation.
    pub(super) fn find_texts_for_leg_post(&mut self, post_id: u128) -> io::Result<Option<RemittanceInfo>> {
        for offset in self.record_offsets(upper_half(post_id))? {
            if let Some((RemittanceRecord::Item(item), _)) = self.read(offset)?
                && leg_post_id(item.id(self.file_ids)) == post_id
            {
                return self.merge_block_texts(item).map(Some);
            }
        }
        Ok(None)
    }

    /// Looks up the texts of a loan repayment that was collected in parts or after its requested date. The
    /// collecting event's id is derived from the item id and one of `days`.
    pub(super) fn find_texts_for_collection(
        &mut self,
        event: u128,
        loan: u128,
        days: &[Day],
    ) -> io::Result<Option<RemittanceInfo>> {
        for offset in self.record_offsets(upper_half(loan_index_key(self.file_ids, loan)))? {
            let Some((RemittanceRecord::Item(item), _)) = self.read(offset)? else { continue };
            let item_id = item.id(self.file_ids);
            if item.loan == loan && days.iter().any(|on| is_collection_attempt(event, item_id, *on)) {
                return self.merge_block_texts(item).map(Some);
            }
        }
        Ok(None)
    }

    /// Looks up a payment's record, first trying the one after the last record read.
    fn find_item_record(&mut self, payment_id: u128) -> io::Result<Option<ItemRecord>> {
        if let Some(found) = self.matching_item_at(self.next_offset, payment_id)? {
            return Ok(Some(found));
        }
        for offset in self.record_offsets(upper_half(payment_id))? {
            if let Some(found) = self.matching_item_at(offset, payment_id)? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    pub(super) fn merge_block_texts(&mut self, item: ItemRecord) -> io::Result<RemittanceInfo> {
        let ItemRecord { block_offset: block_at, mut remittance, .. } = item;
        if let Some(block) = self.read_block_at(block_at)? {
            remittance.block_id.clone_from(&block.block_id);
            remittance.is_direct_debit = block.is_direct_debit;
            for (item_party, block_party) in [
                (&mut remittance.payer_texts.debtor, &block.payer_texts.debtor),
                (&mut remittance.payer_texts.creditor, &block.payer_texts.creditor),
            ] {
                if *item_party == Party::default() {
                    item_party.clone_from(block_party);
                }
            }
        }
        Ok(remittance)
    }

    fn read_block_at(&mut self, offset: u64) -> io::Result<Option<&RemittanceInfo>> {
        if self.cached_block.as_ref().is_none_or(|(cached_offset, _)| *cached_offset != offset) {
            self.cached_block = match self.read(offset)? {
                Some((RemittanceRecord::Block(block), _)) => Some((offset, block)),
                Some((RemittanceRecord::Item(_), _)) | None => None,
            };
        }
        Ok(self.cached_block.as_ref().map(|(_, block)| block))
    }

    /// Returns the item record at an offset if it has the requested id. Skips a block record.
    fn matching_item_at(&mut self, offset: u64, payment_id: u128) -> io::Result<Option<ItemRecord>> {
        let mut read = self.read(offset)?;
        if let Some((RemittanceRecord::Block(_), end)) = read {
            read = self.read(end)?;
        }
        let Some((RemittanceRecord::Item(item), end)) = read else { return Ok(None) };
        if item.id(self.file_ids) != payment_id {
            return Ok(None);
        }
        self.next_offset = end;
        Ok(Some(item))
    }

    /// Reads the record at an offset and returns it with its end offset. Returns `None` if no record starts
    /// there or it was erased.
    fn read(&self, offset: u64) -> io::Result<Option<(RemittanceRecord, u64)>> {
        let mut header = [0; 8];
        if !try_read_exact(&mut OffsetReader(&self.texts, offset), &mut header)? {
            return Ok(None);
        }
        let Ok(length) = decode_record_length(header) else { return Ok(None) };
        let mut bytes = vec![0; length];
        let is_complete = try_read_exact(&mut OffsetReader(&self.texts, offset + 8), &mut bytes)?;
        if !is_complete || crc32c::crc32c(&bytes).to_le_bytes() != header[4..] {
            return Ok(None);
        }
        let end = offset + 8 + u64::try_from(length).unwrap_or_default();
        Ok(decode_record(&bytes).map(|record| (record, end)))
    }

    /// Returns the record offsets that the index lists for a key.
    fn record_offsets(&self, key: u64) -> io::Result<Vec<u64>> {
        let entries = self.index.size() / ENTRY_BYTES as u64;
        let mut offsets = Vec::new();
        let mut first_offset = 0;
        while first_offset < entries {
            let end = entries.min(first_offset + ENTRIES_PER_SORTED_RUN as u64);
            let (mut low, mut high) = (first_offset, end);
            while low < high {
                let middle = low.midpoint(high);
                if self.read_index_entry(middle)?.0 < key { low = middle + 1 } else { high = middle }
            }
            while low < end {
                let (entry_key, offset) = self.read_index_entry(low)?;
                if entry_key != key {
                    break;
                }
                offsets.push(offset);
                low += 1;
            }
            first_offset = end;
        }
        Ok(offsets)
    }

    fn read_index_entry(&self, number: u64) -> io::Result<(u64, u64)> {
        let mut bytes = [0; ENTRY_BYTES];
        OffsetReader(&self.index, number * ENTRY_BYTES as u64).read_exact(&mut bytes)?;
        let word = |from: usize| -> [u8; 8] { bytes[from..from + 8].try_into().unwrap_or_default() };
        Ok((u64::from_le_bytes(word(0)), u64::from_le_bytes(word(8))))
    }

    /// Returns the offset and length of the texts of a payment and of those that share its id. Erasure
    /// overwrites these spans. They can still be found afterwards, so that erasure can be repeated for a node
    /// that was down.
    pub(super) fn text_byte_ranges(&self, payment: ErasedPayment) -> io::Result<Vec<(u64, u64)>> {
        let mut offsets = Vec::new();
        for offset in self.record_offsets(upper_half(payment.id))? {
            match self.read(offset)? {
                Some((RemittanceRecord::Item(item), _)) => {
                    let id = item.id(self.file_ids);
                    let shares_id =
                        payment.includes_shared_ids && item.first_payment_id(self.file_ids) == payment.id;
                    if shares_id || [id, leg_post_id(id)].contains(&payment.id) {
                        // The block comes first, because only the item leads to it.
                        offsets
                            .extend(Some(item.block_offset).filter(|at| payment.includes_block && *at > 0));
                        offsets.push(offset);
                    }
                }
                Some((RemittanceRecord::Block(_), _)) => {}
                None => offsets.push(offset),
            }
        }
        let mut spans = Vec::new();
        for offset in offsets {
            let mut header = [0; 8];
            if try_read_exact(&mut OffsetReader(&self.texts, offset), &mut header)? {
                let length = u64::try_from(decode_record_length(header)?).map_err(io::Error::other)?;
                spans.push((offset + 8, length));
            }
        }
        Ok(spans)
    }
}

/// Overwrites a payment's texts. Returns whether the file contains the payment, even if it was already
/// erased.
pub(crate) fn erase_payment_texts(
    directory: &Path,
    file_ids: FileIds,
    payment: ErasedPayment,
) -> io::Result<bool> {
    let spans = FileRemittanceStore::open(directory, file_ids)?.text_byte_ranges(payment)?;
    for (offset, size) in &spans {
        encrypted::erase_range(&directory.join(FILE_NAMES[0]), *offset, *size)?;
    }
    Ok(!spans.is_empty())
}
