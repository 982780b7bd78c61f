//! The file `texts` in a payment file's directory. It holds the texts from the time when the file is read until they are
//! in the customer file. Releases up to 0.4.0 kept them there and on the nodes for good, in the same format, so moving
//! their texts is the same step as storing new ones.
//!
//! The format version is followed by one record per block and item in file order, each prefixed with its length and
//! crc32c. Those releases erased a record by overwriting it with zeros.

use super::{ItemTexts, RemittanceInfo};
use crate::format;
use crate::frame::{FrameReader, FrameWriter};
use crate::ids::FileIds;
use crate::item::{
    FileElement, ItemOperation, Party, PayerTexts, PaymentDetails, PaymentFileFormat, PaymentItem,
};
use std::io::{self, BufReader, BufWriter, Read, Write};

/// The maximum record size. The longest texts of a payment have a few thousand characters.
const RECORD_BYTES_MAX: usize = 1 << 20;

const TAG_BLOCK: u8 = 1;
const TAG_ITEM: u8 = 2;

/// Takes the place of an absent qualifier when payment details follow. It is not valid UTF-8, so it decodes as
/// no qualifier.
const ABSENT_QUALIFIER_MARKER: [u8; 1] = [0xff];

/// Writes text records while a payment file is being read.
pub(crate) struct RecordWriter<W: Write> {
    out: BufWriter<W>,
    offset: u64,
    block_offset: u64,
    item_position: u64,
    buffer: Vec<u8>,
}

impl<W: Write> RecordWriter<W> {
    pub(crate) fn new(out: W) -> Self {
        let out = BufWriter::with_capacity(64 << 10, out);
        Self { out, offset: 0, block_offset: 0, item_position: 0, buffer: Vec::new() }
    }

    pub(crate) fn append(&mut self, append: &FileElement, format: PaymentFileFormat) -> io::Result<()> {
        self.buffer.clear();
        if self.offset == 0 {
            self.out.write_all(&format::TEXT_STORE_FORMAT.header())?;
            self.offset = format::HEADER_BYTES as u64;
        }
        let mut frame = FrameWriter(&mut self.buffer);
        match append {
            FileElement::Header(_) => return Ok(()),
            FileElement::Block(block) => {
                frame.0.push(TAG_BLOCK);
                frame.0.push(u8::from(matches!(format, PaymentFileFormat::DirectDebit(_))));
                for text in [&block.id, &block.party.name, &block.party.account] {
                    frame.write_text(text);
                }
                self.block_offset = self.offset;
            }
            FileElement::Item(item) => {
                frame.0.push(TAG_ITEM);
                frame.write_number(self.item_position.into());
                frame.write_number(self.block_offset.into());
                frame.write_text(&item.end_to_end_id);
                frame.write_text(&item.instruction_id);
                let empty = PayerTexts::default();
                let texts = item.payer_texts.as_deref().unwrap_or(&empty);
                let PayerTexts { debtor, creditor, remittance, reference, details } = texts;
                for text in [&debtor.name, &debtor.account, &creditor.name, &creditor.account, reference] {
                    frame.write_text(text);
                }
                frame.write_size(remittance.len());
                for line in remittance {
                    frame.write_text(line);
                }
                frame.write_number(if item.operation == ItemOperation::Repay { item.loan_id } else { 0 });
                let has_details = *details != PaymentDetails::default();
                if let Some(qualifier) = &item.disambiguator {
                    frame.write_text(qualifier);
                } else if has_details {
                    frame.write_size(ABSENT_QUALIFIER_MARKER.len());
                    frame.0.extend_from_slice(&ABSENT_QUALIFIER_MARKER);
                }
                if has_details {
                    let PaymentDetails { mandate_id, creditor_id, ultimate_debtor, ultimate_creditor } =
                        details;
                    for text in [mandate_id, creditor_id, ultimate_debtor, ultimate_creditor] {
                        frame.write_text(text);
                    }
                }
                self.item_position += 1;
            }
        }
        let length = u32::try_from(self.buffer.len()).map_err(io::Error::other)?;
        self.out.write_all(&length.to_le_bytes())?;
        self.out.write_all(&crc32c::crc32c(&self.buffer).to_le_bytes())?;
        self.out.write_all(&self.buffer)?;
        self.offset += 8 + u64::from(length);
        Ok(())
    }

    /// Writes the buffered records, and returns the output.
    pub(crate) fn finish(self) -> io::Result<W> {
        self.out.into_inner().map_err(io::IntoInnerError::into_error)
    }
}

/// An item's record, together with its block's.
pub(super) struct StagedItem {
    pub(super) position: u64,
    /// The loan that the item repays, or zero for any other item.
    pub(super) loan: u128,
    /// The ledger id of the file's first item with the same end-to-end id.
    pub(super) first_id: u128,
    pub(super) texts: ItemTexts,
}

/// Reads the items that were not erased, in file order.
pub(super) struct RecordReader<R> {
    input: BufReader<R>,
    file_ids: FileIds,
    offset: u64,
    /// The last block, and its offset.
    block: (u64, RemittanceInfo),
}

fn corrupt(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the remittance texts {reason}"))
}

impl<R: Read> RecordReader<R> {
    pub(super) fn new(input: R, file_ids: FileIds) -> Self {
        Self {
            input: BufReader::with_capacity(256 << 10, input),
            file_ids,
            offset: 0,
            block: Default::default(),
        }
    }

    pub(super) fn next_item(&mut self) -> io::Result<Option<StagedItem>> {
        let (mut header, mut bytes) = ([0; 8], Vec::new());
        loop {
            match self.input.read_exact(&mut header) {
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
                read => read?,
            }
            if self.offset == 0 && format::TEXT_STORE_FORMAT.has_header(header) {
                self.input.read_exact(&mut header)?;
                if !format::TEXT_STORE_FORMAT.is_current(header) {
                    return Err(corrupt("were written by a newer release: upgrade to it"));
                }
                self.offset = format::HEADER_BYTES as u64;
                continue;
            }
            let [a, b, c, d, checksum @ ..] = header;
            let length = usize::try_from(u32::from_le_bytes([a, b, c, d])).unwrap_or(usize::MAX);
            if length > RECORD_BYTES_MAX {
                return Err(corrupt("have a record that is too long"));
            }
            bytes.resize(length, 0);
            self.input.read_exact(&mut bytes).map_err(|_| corrupt("end within a record"))?;
            let is_intact = crc32c::crc32c(&bytes).to_le_bytes() == checksum;
            let item = is_intact.then(|| self.decode_record(FrameReader(&bytes))).flatten();
            self.offset += 8 + length as u64;
            if item.is_some() {
                return Ok(item);
            }
        }
    }

    /// Decodes an item, or remembers a block.
    fn decode_record(&mut self, mut rest: FrameReader<'_>) -> Option<StagedItem> {
        let read_party =
            |rest: &mut FrameReader<'_>| Some(Party { name: rest.read_text()?, account: rest.read_text()? });
        if rest.read_byte()? == TAG_BLOCK {
            let (is_direct_debit, block_id) = (rest.read_flag()?, rest.read_text()?);
            let mut block = RemittanceInfo { block_id, is_direct_debit, ..RemittanceInfo::default() };
            let PayerTexts { debtor, creditor, .. } = &mut block.payer_texts;
            *if is_direct_debit { creditor } else { debtor } = read_party(&mut rest)?;
            self.block = (self.offset, block);
            return None;
        }
        let (position, block_offset) = (rest.read_number()?.try_into().ok()?, rest.read_number()?);
        let mut info = if block_offset == self.block.0.into() {
            self.block.1.clone()
        } else {
            RemittanceInfo::default()
        };
        let (end_to_end_id, instruction_id) = (rest.read_text()?, rest.read_text()?);
        let texts = &mut info.payer_texts;
        for party in [&mut texts.debtor, &mut texts.creditor] {
            let own = read_party(&mut rest)?;
            if own != Party::default() {
                *party = own;
            }
        }
        texts.reference = rest.read_text()?;
        texts.remittance = (0..rest.read_size()?).map(|_| rest.read_text()).collect::<Option<_>>()?;
        let (loan, qualifier) = (rest.read_number().unwrap_or_default(), rest.read_text());
        let [mandate_id, creditor_id, ultimate_debtor, ultimate_creditor] =
            std::array::from_fn(|_| rest.read_text().unwrap_or_default());
        texts.details = PaymentDetails { mandate_id, creditor_id, ultimate_debtor, ultimate_creditor };
        let mut item = PaymentItem { end_to_end_id, instruction_id, ..PaymentItem::default() };
        let first_id = self.file_ids.item_id(&item, position);
        item.disambiguator = qualifier.map(Box::from);
        let id = if item.disambiguator.is_some() { self.file_ids.item_id(&item, position) } else { first_id };
        (info.end_to_end_id, info.instruction_id) = (item.end_to_end_id, item.instruction_id);
        Some(StagedItem { position, loan, first_id, texts: ItemTexts { id, info } })
    }
}
