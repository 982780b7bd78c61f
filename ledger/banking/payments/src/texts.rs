//! Remittance texts: the names, original account identifiers and purposes supplied by payers. They appear on
//! statements but are never stored in the ledger.
//!
//! The texts are personal data, so they are kept in a separate store next to a file's outcomes, from which
//! one payment's texts or all of them can be erased. History identifies a payment by a hash of the file's key
//! and the payment's own id, so an erased text cannot be recovered from it.
//!
//! `texts` starts with its format version, followed by one record per block and item in file order, each
//! prefixed with its length and crc32c. `texts.index` consists of sorted runs of `ENTRIES_PER_SORTED_RUN` entries. An
//! entry holds the upper half of a payment's id (or of a key for the loan being repaid) and the record's
//! offset. Memory use is therefore independent of file size. A lookup takes a few short reads, or a single
//! read if a statement lists consecutive payments of one file.
//!
//! If a file is executed as reservations, a payee on another shard is credited under a derived id. The index has that
//! id too. Both entries refer to the same record, so one erasure covers both statements.
//!
//! On a cluster every node stores the same bytes, so a statement is identical wherever it is requested: see
//! `texts/nodes.rs`.

mod instructions;
mod lookup;
mod node_part;
mod nodes;
mod search;
mod store;

pub use fen_connection::{RemittanceNodes, RemittanceUploadChunk};
pub use instructions::RegistrationSummary;
pub(crate) use instructions::{InstructionTextWriter, is_instruction_key};
pub use lookup::RemittanceStore;
pub use nodes::erase_texts_on_nodes;
pub(crate) use nodes::replicate_texts;
pub use search::{SearchCursor, SearchTerms, TextSearchPage};
pub use store::ErasedPayment;
pub(crate) use store::erase_payment_texts;

use crate::encrypted::{self, StorePartWriter};
use crate::format;
use crate::frame::{FrameReader, FrameWriter};
use crate::ids::FileIds;
use crate::item::{
    FileElement, ItemOperation, Party, PayerTexts, PaymentDetails, PaymentFileFormat, PaymentItem,
};
use crate::plan::leg_post_id;
use fen_book::payment_files::BatchAcceptanceMode;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::path::Path;

/// The number of entries in one sorted run of the index.
const ENTRIES_PER_SORTED_RUN: usize = 1 << 16;

/// The size of an index entry, in bytes.
const ENTRY_BYTES: usize = 16;

/// The maximum record size. The longest texts of a payment have a few thousand characters.
const RECORD_BYTES_MAX: usize = 1 << 20;

const TAG_BLOCK: u8 = 1;
const TAG_ITEM: u8 = 2;

/// Takes the place of an absent qualifier when payment details follow. It is not valid UTF-8, so every release
/// decodes it as no qualifier and derives the same payment id. Releases up to 0.3.0 ignore the details.
const ABSENT_QUALIFIER_MARKER: [u8; 1] = [0xff];

/// The names of the store's two files in a payment file's directory.
pub(crate) const FILE_NAMES: [&str; 2] = ["texts", "texts.index"];

/// A marker file in the directory of a payment file that disburses or repays loans. Loan postings do not
/// identify the file that they came from.
pub(crate) const HAS_LOANS_MARKER_FILE: &str = "loans";

/// The remittance information of one payment.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct RemittanceInfo {
    /// The id of the message's block, as assigned by the party that created the file.
    pub block_id: String,
    /// The payment's end-to-end id.
    pub end_to_end_id: String,
    /// The instruction's id.
    pub instruction_id: String,
    /// The names, accounts and purpose.
    pub payer_texts: PayerTexts,
    /// Whether the payee created the file, which makes it a direct debit.
    pub is_direct_debit: bool,
}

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

/// A stored record.
enum RemittanceRecord {
    Block(RemittanceInfo),
    Item(ItemRecord),
}

/// The record of an item.
struct ItemRecord {
    /// The item's position in the file.
    position: u64,
    /// The offset of its block's record.
    block_offset: u64,
    /// The loan that the item repays, or zero for any other item.
    loan: u128,
    /// The qualifier that distinguishes the item from an earlier one with the same id.
    disambiguator: Option<String>,
    remittance: RemittanceInfo,
}

fn decode_record(bytes: &[u8]) -> Option<RemittanceRecord> {
    let mut rest = FrameReader(bytes);
    match rest.read_byte()? {
        TAG_BLOCK => {
            let is_direct_debit = rest.read_flag()?;
            let block_id = rest.read_text()?;
            let party = Party { name: rest.read_text()?, account: rest.read_text()? };
            let mut payer_texts = PayerTexts::default();
            *if is_direct_debit { &mut payer_texts.creditor } else { &mut payer_texts.debtor } = party;
            Some(RemittanceRecord::Block(RemittanceInfo {
                block_id,
                payer_texts,
                is_direct_debit,
                ..RemittanceInfo::default()
            }))
        }
        TAG_ITEM => {
            let (position, block_offset) =
                (rest.read_number()?.try_into().ok()?, rest.read_number()?.try_into().ok()?);
            let (end_to_end_id, instruction_id) = (rest.read_text()?, rest.read_text()?);
            let debtor = Party { name: rest.read_text()?, account: rest.read_text()? };
            let creditor = Party { name: rest.read_text()?, account: rest.read_text()? };
            let reference = rest.read_text()?;
            let remittance = (0..rest.read_size()?).map(|_| rest.read_text()).collect::<Option<_>>()?;
            let (loan, disambiguator) = (rest.read_number().unwrap_or_default(), rest.read_text());
            let [mandate_id, creditor_id, ultimate_debtor, ultimate_creditor] =
                std::array::from_fn(|_| rest.read_text().unwrap_or_default());
            let details = PaymentDetails { mandate_id, creditor_id, ultimate_debtor, ultimate_creditor };
            let payer_texts = PayerTexts { debtor, creditor, remittance, reference, details };
            let info =
                RemittanceInfo { end_to_end_id, instruction_id, payer_texts, ..RemittanceInfo::default() };
            Some(RemittanceRecord::Item(ItemRecord {
                position,
                block_offset,
                loan,
                disambiguator,
                remittance: info,
            }))
        }
        _ => None,
    }
}

impl ItemRecord {
    /// Returns the payment's id in the ledger.
    fn id(&self, file_ids: FileIds) -> u128 {
        self.id_with_qualifier(file_ids, self.disambiguator.as_deref())
    }

    /// Returns the id of the first payment in the file with this end-to-end id. That id refers to all
    /// payments that share it.
    fn first_payment_id(&self, file_ids: FileIds) -> u128 {
        self.id_with_qualifier(file_ids, None)
    }

    fn id_with_qualifier(&self, file_ids: FileIds, qualifier: Option<&str>) -> u128 {
        let item = PaymentItem {
            end_to_end_id: self.remittance.end_to_end_id.clone(),
            instruction_id: self.remittance.instruction_id.clone(),
            disambiguator: qualifier.map(Box::from),
            ..PaymentItem::default()
        };
        file_ids.item_id(&item, self.position)
    }
}

/// Returns the index key for a loan's repayments in a file. Partial and later collections have different ids
/// from their item.
fn loan_index_key(file_ids: FileIds, loan: u128) -> u128 {
    FileIds::derive_id(file_ids.key(), &format!("loan {loan}"))
}

fn upper_half(id: u128) -> u64 {
    u64::try_from(id >> 64).unwrap_or_default()
}

/// Builds the index of a completed store, once the file's key is known.
pub(crate) fn build_text_index(
    directory: &Path,
    file_ids: FileIds,
    acceptance: BatchAcceptanceMode,
) -> io::Result<()> {
    let [texts, index] = FILE_NAMES.map(|name| directory.join(name));
    let texts = encrypted::open(&texts)?;
    let mut out = BufWriter::with_capacity(256 << 10, StorePartWriter::create(&index)?);
    let mut run: Vec<(u64, u64)> = Vec::new();
    let (mut offset, mut bytes) = (first_record_offset(&mut texts.reader_at(0))?, Vec::new());
    let mut texts = BufReader::with_capacity(256 << 10, texts.reader_at(offset));
    loop {
        let mut header = [0; 8];
        let is_end = !try_read_exact(&mut texts, &mut header)?;
        while run.len() >= ENTRIES_PER_SORTED_RUN || (is_end && !run.is_empty()) {
            run.sort_unstable();
            // An item has at most four entries. Any excess starts the next run.
            let overflow = run.split_off(run.len().min(ENTRIES_PER_SORTED_RUN));
            for (key, offset) in std::mem::replace(&mut run, overflow) {
                out.write_all(&key.to_le_bytes())?;
                out.write_all(&offset.to_le_bytes())?;
            }
        }
        if is_end {
            break;
        }
        bytes.resize(decode_record_length(header)?, 0);
        texts.read_exact(&mut bytes)?;
        if let Some(RemittanceRecord::Item(item)) = decode_record(&bytes) {
            let id = item.id(file_ids);
            run.push((upper_half(id), offset));
            if acceptance == BatchAcceptanceMode::Held {
                run.push((upper_half(leg_post_id(id)), offset));
            }
            run.extend(
                item.disambiguator.is_some().then(|| (upper_half(item.first_payment_id(file_ids)), offset)),
            );
            run.extend((item.loan != 0).then(|| (upper_half(loan_index_key(file_ids, item.loan)), offset)));
        }
        offset += 8 + u64::try_from(bytes.len()).unwrap_or_default();
    }
    out.into_inner().map_err(io::IntoInnerError::into_error)?.finish()
}

/// Returns the offset of the first record.
fn first_record_offset(from: &mut impl Read) -> io::Result<u64> {
    let (mut first, mut rest) = ([0; 8], [0; 8]);
    if !try_read_exact(from, &mut first)? || !format::TEXT_STORE_FORMAT.has_header(first) {
        return Ok(0);
    }
    from.read_exact(&mut rest)?;
    if format::TEXT_STORE_FORMAT.is_current(rest) {
        return Ok(format::HEADER_BYTES as u64);
    }
    Err(io::Error::other("the remittance texts were written by a newer release: upgrade to it"))
}

/// Fills the buffer. Returns `false` if the file ends first.
fn try_read_exact(file: &mut impl Read, buffer: &mut [u8]) -> io::Result<bool> {
    match file.read_exact(buffer) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(false),
        Err(error) => Err(error),
    }
}

fn decode_record_length(header: [u8; 8]) -> io::Result<usize> {
    let [a, b, c, d, ..] = header;
    let length = usize::try_from(u32::from_le_bytes([a, b, c, d])).unwrap_or(usize::MAX);
    if length > RECORD_BYTES_MAX {
        Err(io::Error::other("a remittance text record is corrupt"))
    } else {
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use super::store::FileRemittanceStore;
    use super::*;
    use crate::item::PaymentBlock;
    use std::fs::File;

    #[test]
    fn texts_are_found_by_id_until_erased() {
        let (directory, file_ids) = (tempfile::tempdir().unwrap(), FileIds::new("party", "M"));
        let party = |name: &str| Party { name: name.to_owned(), account: format!("IBAN of {name}") };
        let mut writer = RecordWriter::new(File::create(directory.path().join(FILE_NAMES[0])).unwrap());
        let block = PaymentBlock { id: "B".to_owned(), party: party("Payer"), ..PaymentBlock::default() };
        writer.append(&FileElement::Block(Box::new(block)), PaymentFileFormat::CreditTransfer(9)).unwrap();
        let count = ENTRIES_PER_SORTED_RUN + 7;
        let item = |number: usize| {
            let remittance = vec![format!("rent {number}."), "more".to_owned()];
            let texts =
                PayerTexts { creditor: party(&number.to_string()), remittance, ..PayerTexts::default() };
            let end_to_end_id = format!("E{number}");
            PaymentItem { end_to_end_id, payer_texts: Some(Box::new(texts)), ..PaymentItem::default() }
        };
        for number in 0..count {
            writer.append(&FileElement::Item(item(number)), PaymentFileFormat::CreditTransfer(9)).unwrap();
        }
        let repayment = PaymentItem { operation: ItemOperation::Repay, loan_id: 77, ..item(count) };
        writer.append(&FileElement::Item(repayment.clone()), PaymentFileFormat::CreditTransfer(9)).unwrap();
        writer.finish().unwrap();
        build_text_index(directory.path(), file_ids, BatchAcceptanceMode::Items).unwrap();
        let mut store = FileRemittanceStore::open(directory.path(), file_ids).unwrap();
        for number in [0, 1, 2, 70, count - 1, 5] {
            let found = store.find_texts(file_ids.item_id(&item(number), 0)).unwrap().unwrap();
            assert_eq!(found.payer_texts.remittance[0], format!("rent {number}."));
            assert_eq!((found.block_id.as_str(), found.payer_texts.debtor), ("B", party("Payer")));
            assert_eq!(found.payer_texts.creditor, party(&number.to_string()));
        }
        assert_eq!(store.find_texts(7).unwrap(), None);
        let mut remittance_store =
            RemittanceStore::new([(file_ids.key(), directory.path().to_owned())].into());
        let mut search = |text: &str, from| {
            remittance_store.search(&SearchTerms::parse(text).unwrap(), &[file_ids.key()], from)
        };
        let found = search("RENT 70. payer", None);
        assert_eq!(found.payments[0].0, file_ids.item_id(&item(70), 0), "{found:?}");
        let first = search("rent", None);
        let second = search("rent", first.next);
        assert_eq!(first.payments.len(), second.payments.len());
        assert_eq!(
            second.payments[0].0,
            file_ids.item_id(&item(50), 0),
            "the second page resumes where the first ended"
        );
        // A part collected on a later day is matched to its item by loan and date.
        let part = FileIds::derive_id(file_ids.item_id(&repayment, 0), "2026-03-04 1");
        let day = |text| fen_terms::Day::parse(text).unwrap();
        let collected = |store: &mut FileRemittanceStore, loan, on| {
            store.find_texts_for_collection(part, loan, &[day(on)]).unwrap()
        };
        let found = collected(&mut store, 77, "2026-03-04").unwrap();
        assert_eq!(found.payer_texts.remittance[0], format!("rent {count}."));
        assert_eq!(collected(&mut store, 77, "2026-03-05"), None);
        assert_eq!(collected(&mut store, 78, "2026-03-04"), None);
        let erased_id = file_ids.item_id(&item(70), 0);
        assert!(erase_payment_texts(directory.path(), file_ids, ErasedPayment::item(erased_id)).unwrap());
        assert!(
            erase_payment_texts(directory.path(), file_ids, ErasedPayment::item(erased_id)).unwrap(),
            "erasure can be repeated for a node that was down"
        );
        assert!(!erase_payment_texts(directory.path(), file_ids, ErasedPayment::item(7)).unwrap());
        assert_eq!(store.find_texts(erased_id).unwrap(), None);
        assert!(
            store.find_texts(file_ids.item_id(&item(71), 0)).unwrap().is_some(),
            "the neighbouring record is intact"
        );
        let bytes = std::fs::read(directory.path().join(FILE_NAMES[0])).unwrap();
        assert!(!bytes.windows(8).any(|window| window == b"rent 70."), "no trace of the text remains");
    }

    #[test]
    fn payment_details_are_stored_without_changing_the_id() {
        let file_ids = FileIds::new("party", "M");
        let details = PaymentDetails { mandate_id: "M-17".to_owned(), ..PaymentDetails::default() };
        for disambiguator in [None, Some(Box::from("second"))] {
            let texts = PayerTexts { details: details.clone(), ..PayerTexts::default() };
            let end_to_end_id = "E".to_owned();
            let item = PaymentItem {
                end_to_end_id,
                disambiguator,
                payer_texts: Some(Box::new(texts)),
                ..PaymentItem::default()
            };
            let mut writer = RecordWriter::new(io::sink());
            writer.append(&FileElement::Item(item.clone()), PaymentFileFormat::DirectDebit(8)).unwrap();
            let Some(RemittanceRecord::Item(record)) = decode_record(&writer.buffer) else {
                panic!("not an item")
            };
            assert_eq!(record.id(file_ids), file_ids.item_id(&item, 0));
            assert_eq!(record.remittance.payer_texts.details, details);
        }
    }
}
