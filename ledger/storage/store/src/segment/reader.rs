//! A segment reader for consecutive record lookups. It caches the last block, reusing its memory for the
//! next, and the account pages that it has read.

use super::accounts::page_and_row;
use super::{
    ACCOUNTS_PER_PAGE, AccountPage, FileSection, JournalError, RecordBlock, Segment, SegmentAccount,
    block_and_row, u32_to_usize,
};
use fen_book::{AccountId, Transfer, TransferId};
use std::sync::Arc;

/// A caching reader of one segment. At most, it holds the segment's entire account dictionary.
pub(crate) struct SegmentReader {
    segment: Arc<Segment>,
    cached_block: Option<(u32, RecordBlock)>,
    cached_account_pages: Vec<Option<AccountPage>>,
}

impl SegmentReader {
    pub(crate) fn new(segment: Arc<Segment>) -> Self {
        let pages = u32_to_usize(segment.account_count()).div_ceil(ACCOUNTS_PER_PAGE);
        Self {
            segment,
            cached_block: None,
            cached_account_pages: std::iter::repeat_with(|| None).take(pages).collect(),
        }
    }

    pub(crate) fn segment(&self) -> &Arc<Segment> {
        &self.segment
    }

    /// Returns the complete block with this number, reading it unless it is cached.
    pub(crate) fn load_block(&mut self, number: u32) -> Result<&RecordBlock, JournalError> {
        if self
            .cached_block
            .as_ref()
            .is_none_or(|(cached_number, block)| *cached_number != number || !block.is_complete())
        {
            let recycled = self.cached_block.take().map(|(_, block)| block);
            self.cached_block = Some((number, self.segment.read_block_reusing_buffer(number, recycled)?));
        }
        self.cached_block(number)
    }

    /// Returns the rows of an account in a block. Afterwards the cached block contains these rows, but
    /// possibly no others.
    pub(crate) fn load_account_rows(
        &mut self,
        number: u32,
        reference: u32,
    ) -> Result<Vec<usize>, JournalError> {
        if let Some((_, block)) = self
            .cached_block
            .as_ref()
            .filter(|(cached_number, block)| *cached_number == number && block.is_complete())
        {
            return Ok(block.account_rows(reference));
        }
        let recycled = self.cached_block.take().map(|(_, block)| block);
        let (block, rows) = self.segment.read_account_rows_reusing_buffer(number, reference, recycled)?;
        self.cached_block = Some((number, block));
        Ok(rows)
    }

    /// Returns the cached block with this number, as it was last read.
    pub(crate) fn cached_block(&self, number: u32) -> Result<&RecordBlock, JournalError> {
        match &self.cached_block {
            Some((cached_number, block)) if *cached_number == number => Ok(block),
            Some(_) | None => Err(self.segment.missing_part_error(FileSection::Block(number))),
        }
    }

    fn account_id(&mut self, reference: u32) -> Result<AccountId, JournalError> {
        if reference == self.segment.account_count() {
            return Ok(AccountId::ZERO);
        }
        self.segment.check_account_reference(reference)?;
        let (number, row) = page_and_row(reference);
        let cached_page = &mut self.cached_account_pages[u32_to_usize(number)];
        if let Some(page) = cached_page {
            return Ok(page.id(row));
        }
        let page = self.segment.account_page(number)?;
        let id = page.id(row);
        *cached_page = Some(page);
        Ok(id)
    }

    /// Returns the record in a row of the cached block, given one of its two accounts.
    pub(crate) fn read_account_entry(
        &mut self,
        number: u32,
        row: usize,
        account: &SegmentAccount,
    ) -> Result<Transfer, JournalError> {
        let references = self.cached_block(number)?.account_references(row);
        let mut ids = [account.id; 2];
        for (id, reference) in ids.iter_mut().zip(references) {
            if reference != account.dictionary_index {
                *id = self.account_id(reference)?;
            }
        }
        Ok(self.cached_block(number)?.build_record(row, ids[0], ids[1]))
    }

    /// Returns the record in a row of a block.
    pub(crate) fn read_record(&mut self, number: u32, row: usize) -> Result<Transfer, JournalError> {
        let [debit, credit] = self.load_block(number)?.account_references(row);
        let (debit, credit) = (self.account_id(debit)?, self.account_id(credit)?);
        Ok(self.load_block(number)?.build_record(row, debit, credit))
    }

    /// Returns the record at a position if it has the given id.
    pub(crate) fn record_with_id(
        &mut self,
        position: u32,
        id: TransferId,
    ) -> Result<Option<Transfer>, JournalError> {
        let (number, row) = block_and_row(position);
        if self.load_block(number)?.id(row) == id {
            self.read_record(number, row).map(Some)
        } else {
            Ok(None)
        }
    }

    /// Returns the record at a position if it resolved the given pending transfer.
    pub(crate) fn record_with_pending_id(
        &mut self,
        position: u32,
        pending_id: TransferId,
    ) -> Result<Option<Transfer>, JournalError> {
        let (number, row) = block_and_row(position);
        let matches = self.load_block(number)?.pending_id(row) == pending_id;
        if matches { self.read_record(number, row).map(Some) } else { Ok(None) }
    }
}
