//! Remittance texts: the names, original account identifiers and purposes that payers supply in payment files and standing
//! instructions. They are personal data, so they are stored in the customer file, which encrypts and erases them.
//!
//! ```text
//! part 0          the number of lines; written last, so a file that has it is complete
//! lines           one for each item in file order, 64 to a part: its id in the ledger and its texts; empty once erased
//! index           the upper half of an id and the line's number, in one bucket for every 512 lines
//! ```
//! Besides an item's id, the index has the id under which another shard posts its reservation, that of the first item with
//! the same end-to-end id, and a key for the loan that it repays. A standing instruction has only part 0, with its line.
//!
//! **Invariants.** The parts depend only on the file, so several machines may store them at once. Ids are hashes, so
//! neither history nor the index reveals an erased text.

mod lookup;
mod search;
mod staged;
mod store;

pub use lookup::RemittanceStore;
pub use search::{SearchCursor, SearchTerms, TextSearchPage};
pub(crate) use staged::RecordWriter;
pub use store::StagedTexts;
pub(crate) use store::{is_instruction_key, store_instruction_texts};

use crate::ids::{FileIds, INITIATING_PARTY};
use crate::item::{Party, PayerTexts, PaymentDetails};
use fen_customers::{LINES_PER_PART, TextFile};
use std::fmt::Write as _;

/// The name of the [staged] texts in a payment file's directory.
pub(crate) const STAGED_FILE: &str = "texts";

/// A marker file in the directory of a payment file that disburses or repays loans. Loan postings do not
/// identify the file that they came from.
pub(crate) const HAS_LOANS_MARKER_FILE: &str = "loans";

const LINES_PER_BUCKET: u64 = 512;

/// The separators of fields and of lines, and the characters that stand for them within a text.
const SEPARATORS: [(char, &str); 2] = [('\t', "\u{1}"), ('\n', "\u{2}")];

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

/// The content of a line.
struct ItemTexts {
    /// The item's id in the ledger.
    id: u128,
    info: RemittanceInfo,
}

impl ItemTexts {
    /// Appends the line, without its line break.
    fn encode(&self, out: &mut String) {
        let RemittanceInfo { block_id, end_to_end_id, instruction_id, payer_texts, is_direct_debit } =
            &self.info;
        let PayerTexts { debtor, creditor, remittance, reference, details } = payer_texts;
        let PaymentDetails { mandate_id, creditor_id, ultimate_debtor, ultimate_creditor } = details;
        let kind = if *is_direct_debit { 'D' } else { 'C' };
        write!(out, "{kind}{:x}", self.id).expect("writing to a string cannot fail");
        let ids = [end_to_end_id, instruction_id, block_id, reference, mandate_id, creditor_id];
        let parties = [
            &debtor.name,
            &debtor.account,
            &creditor.name,
            &creditor.account,
            ultimate_debtor,
            ultimate_creditor,
        ];
        for text in ids.into_iter().chain(parties).chain(remittance) {
            out.push('\t');
            if text.contains(['\t', '\n']) {
                *out += &SEPARATORS.iter().fold(text.clone(), |text, (from, to)| text.replace(*from, to));
            } else {
                *out += text;
            }
        }
        if remittance.is_empty() {
            out.truncate(out.trim_end_matches('\t').len());
        }
    }

    /// Returns `None` for an erased line.
    fn decode(line: &str) -> Option<Self> {
        let mut fields = line.split('\t').map(|text| {
            SEPARATORS.iter().fold(text.to_owned(), |text, (to, from)| text.replace(from, &to.to_string()))
        });
        let first = fields.next()?;
        let (kind, id) = first.split_at_checked(1)?;
        let mut next = || fields.next().unwrap_or_default();
        let [end_to_end_id, instruction_id, block_id, reference, mandate_id, creditor_id] =
            std::array::from_fn(|_| next());
        let [debtor, creditor] = std::array::from_fn(|_| Party { name: next(), account: next() });
        let details =
            PaymentDetails { mandate_id, creditor_id, ultimate_debtor: next(), ultimate_creditor: next() };
        let payer_texts = PayerTexts { debtor, creditor, remittance: fields.collect(), reference, details };
        let is_direct_debit = kind == "D";
        let info = RemittanceInfo { block_id, end_to_end_id, instruction_id, payer_texts, is_direct_debit };
        Some(Self { id: u128::from_str_radix(id, 16).ok()?, info })
    }
}

/// Returns the name under which a standing instruction's texts are stored.
pub fn instruction_file(name: &str) -> TextFile {
    TextFile::new(FileIds::derive_id(FileIds::new(INITIATING_PARTY, "texts").key(), name))
}

/// Returns the index key for a loan's repayments in a file. Partial and later collections have different ids
/// from their item.
fn loan_index_key(file: u128, loan: u128) -> u128 {
    FileIds::derive_id(file, &format!("loan {loan}"))
}

/// Returns the number of the part whose index entries have this key.
fn index_part(key: u64, line_count: u64) -> u64 {
    1 + line_count.div_ceil(LINES_PER_PART) + key % line_count.div_ceil(LINES_PER_BUCKET).max(1)
}

fn upper_half(id: u128) -> u64 {
    u64::try_from(id >> 64).unwrap_or_default()
}

#[cfg(test)]
mod tests;
