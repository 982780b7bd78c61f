//! Binary encoding of payment file records, as used by the extract and the text store.

use crate::item::{
    ControlSum, FileElement, FileHeader, Item, ItemOperation, Party, PaymentBlock, PaymentFileFormat,
};
use crate::reason::{ItemError, Reason};
use fen_book::loan::product::SpecifiedTerms;
use fen_book::payment_files::Acceptance;
use fen_terms::{Day, Percent, Rate, RateBasis};

const TAG_HEADER: u8 = 1;
const TAG_BLOCK: u8 = 2;
const TAG_ITEM: u8 = 3;
const TAG_END: u8 = 4;

/// The index is the format's number in extracts, so append new formats at the end.
const FORMATS: [PaymentFileFormat; 8] = [
    PaymentFileFormat::CreditTransfer(9),
    PaymentFileFormat::CreditTransfer(11),
    PaymentFileFormat::DirectDebit(8),
    PaymentFileFormat::DirectDebit(10),
    PaymentFileFormat::Csv,
    PaymentFileFormat::Ndjson,
    PaymentFileFormat::CreditTransfer(3),
    PaymentFileFormat::DirectDebit(2),
];

/// The operations, and whether they are instant. A release that does not know an index reads the original file.
const OPERATIONS: [(ItemOperation, bool); 4] = [
    (ItemOperation::Transfer, false),
    (ItemOperation::Disburse, false),
    (ItemOperation::Repay, false),
    (ItemOperation::Transfer, true),
];

/// Encodes records. Numbers are prefixed with their byte count and strings with their length.
pub(crate) struct FrameWriter<'a>(pub(crate) &'a mut Vec<u8>);

impl FrameWriter<'_> {
    pub(crate) fn record(&mut self, record: Option<&FileElement>, format: PaymentFileFormat) {
        match record {
            None => self.0.push(TAG_END),
            Some(FileElement::Header(head)) => {
                self.0.push(TAG_HEADER);
                self.size(FORMATS.iter().position(|candidate| *candidate == format).unwrap_or_default());
                for text in [&head.message_id, &head.initiator, &head.created] {
                    self.text(text);
                }
                self.optional(head.items.map(u128::from));
                self.optional(head.sum.map(|sum| sum.0));
                self.0.push(u8::from(head.acceptance != Acceptance::Items));
            }
            Some(FileElement::Block(block)) => {
                self.0.push(TAG_BLOCK);
                self.text(&block.id);
                self.optional(block.items.map(u128::from));
                self.optional(block.sum.map(|sum| sum.0));
            }
            Some(FileElement::Item(item)) => {
                self.0.push(TAG_ITEM);
                self.item(item);
            }
        }
    }

    fn item(&mut self, item: &Item) {
        self.text(&item.end_to_end_id);
        self.text(&item.instruction_id);
        let operation = (item.operation, item.is_instant);
        self.size(OPERATIONS.iter().position(|known| *known == operation).unwrap_or_default());
        for number in
            [item.debit, item.credit, item.loan_id, item.product_id, item.amount, u128::from(item.ledger)]
        {
            self.number(number);
        }
        self.day(item.on);
        self.0.push(u8::from(item.terms.is_some()));
        if let Some(terms) = &item.terms {
            self.optional(terms.periods.map(u128::from));
            self.day(terms.first_due_on);
            self.0.push(match terms.rate {
                None => 0,
                Some(Rate { basis: RateBasis::Annual, .. }) => 1,
                Some(Rate { basis: RateBasis::Daily, .. }) => 2,
            });
            if let Some(rate) = terms.rate {
                self.number(u128::from(rate.percent.numerator()));
                self.number(u128::from(rate.percent.denominator()));
            }
        }
        self.0.push(u8::from(item.error.is_some()));
        if let Some(error) = &item.error {
            self.number(u128::from(error.reason.number()));
            self.text(&error.message);
            self.number(item.declared_amount.0);
        }
    }

    pub(crate) fn number(&mut self, value: u128) {
        let bytes = value.to_le_bytes();
        let zeros = usize::try_from(value.leading_zeros() / 8).unwrap_or_default();
        let (used, _) = bytes.split_at(bytes.len() - zeros);
        self.0.push(u8::try_from(used.len()).unwrap_or_default());
        self.0.extend_from_slice(used);
    }

    pub(crate) fn size(&mut self, value: usize) {
        self.number(u128::try_from(value).unwrap_or_default());
    }

    /// Encodes `None` as the maximum value, which no optional number in a file can have.
    fn optional(&mut self, value: Option<u128>) {
        self.number(value.unwrap_or(u128::MAX));
    }

    fn day(&mut self, day: Option<Day>) {
        self.optional(day.map(|day| u128::from(day.number().cast_unsigned())));
    }

    pub(crate) fn text(&mut self, text: &str) {
        self.size(text.len());
        self.0.extend_from_slice(text.as_bytes());
    }
}

/// The unread bytes of a frame.
pub(crate) struct FrameReader<'a>(pub(crate) &'a [u8]);

#[allow(
    clippy::option_option,
    reason = "the outer `None` means malformed input; the inner option is the decoded value"
)]
impl<'a> FrameReader<'a> {
    pub(crate) fn record(&mut self, format: &mut PaymentFileFormat) -> Option<Option<FileElement>> {
        Some(Some(match self.byte()? {
            TAG_HEADER => {
                *format = *FORMATS.get(self.size()?)?;
                FileElement::Header(Box::new(FileHeader {
                    message_id: self.text()?,
                    initiator: self.text()?,
                    created: self.text()?,
                    items: self.optional()?,
                    sum: self.optional()?.map(ControlSum),
                    acceptance: if self.flag()? { Acceptance::Whole } else { Acceptance::Items },
                }))
            }
            TAG_BLOCK => FileElement::Block(Box::new(PaymentBlock {
                id: self.text()?,
                items: self.optional()?,
                sum: self.optional()?.map(ControlSum),
                party: Party::default(),
            })),
            TAG_ITEM => FileElement::Item(self.item()?),
            TAG_END => return Some(None),
            _ => return None,
        }))
    }

    fn item(&mut self) -> Option<Item> {
        let (end_to_end_id, instruction_id) = (self.text()?, self.text()?);
        let (operation, is_instant) = *OPERATIONS.get(self.size()?)?;
        let mut item = Item {
            end_to_end_id,
            instruction_id,
            operation,
            is_instant,
            debit: self.number()?,
            credit: self.number()?,
            loan_id: self.number()?,
            product_id: self.number()?,
            amount: self.number()?,
            ledger: self.number()?.try_into().ok()?,
            on: self.day()?,
            terms: if self.flag()? { Some(Box::new(self.terms()?)) } else { None },
            ..Item::default()
        };
        if self.flag()? {
            item.error = Some(Box::new(self.error()?));
            item.declared_amount = ControlSum(self.number()?);
        }
        Some(item)
    }

    fn terms(&mut self) -> Option<SpecifiedTerms> {
        let (periods, first_due_on) = (self.optional()?, self.day()?);
        let basis = match self.byte()? {
            0 => None,
            1 => Some(RateBasis::Annual),
            _ => Some(RateBasis::Daily),
        };
        let rate = match basis {
            None => None,
            Some(basis) => {
                let (numerator, denominator) =
                    (self.number()?.try_into().ok()?, self.number()?.try_into().ok()?);
                Some(Rate { basis, percent: Percent::new(numerator, denominator)? })
            }
        };
        Some(SpecifiedTerms { rate, periods, first_due_on, ..SpecifiedTerms::default() })
    }

    fn error(&mut self) -> Option<ItemError> {
        let reason = Reason::from_number(self.number()?.try_into().ok()?)?;
        Some(ItemError { reason, message: self.text()?.into() })
    }

    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(count)?;
        self.0 = rest;
        Some(taken)
    }

    pub(crate) fn byte(&mut self) -> Option<u8> {
        self.take(1)?.first().copied()
    }

    pub(crate) fn flag(&mut self) -> Option<bool> {
        Some(self.byte()? != 0)
    }

    pub(crate) fn number(&mut self) -> Option<u128> {
        let count = usize::from(self.byte()?);
        let mut bytes = [0; 16];
        bytes.get_mut(..count)?.copy_from_slice(self.take(count)?);
        Some(u128::from_le_bytes(bytes))
    }

    pub(crate) fn size(&mut self) -> Option<usize> {
        self.number()?.try_into().ok()
    }

    fn optional<T: TryFrom<u128>>(&mut self) -> Option<Option<T>> {
        match self.number()? {
            u128::MAX => Some(None),
            value => Some(Some(value.try_into().ok()?)),
        }
    }

    fn day(&mut self) -> Option<Option<Day>> {
        let Some(number) = self.optional::<u32>()? else { return Some(None) };
        Some(Some(Day::from_number(number.cast_signed())?))
    }

    pub(crate) fn text(&mut self) -> Option<String> {
        let length = self.size()?;
        String::from_utf8(self.take(length)?.to_vec()).ok()
    }
}
