//! Binary encoding of payment file records, as used by the parse cache and the text store.

use crate::item::{
    ControlSum, FileElement, FileHeader, ItemOperation, Party, PaymentBlock, PaymentFileFormat, PaymentItem,
};
use crate::reason::{ItemError, Reason};
use fen_book::loan::product::SpecifiedTerms;
use fen_book::payment_files::BatchAcceptanceMode;
use fen_terms::{Day, Percent, Rate, RateBasis};

const TAG_HEADER: u8 = 1;
const TAG_BLOCK: u8 = 2;
const TAG_ITEM: u8 = 3;
const TAG_END: u8 = 4;

/// The index is the format's number in parse caches, so append new formats at the end.
const FORMATS_BY_CACHE_NUMBER: [PaymentFileFormat; 8] = [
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
    pub(crate) fn write_record(&mut self, record: Option<&FileElement>, format: PaymentFileFormat) {
        match record {
            None => self.0.push(TAG_END),
            Some(FileElement::Header(head)) => {
                self.0.push(TAG_HEADER);
                self.write_size(
                    FORMATS_BY_CACHE_NUMBER
                        .iter()
                        .position(|candidate| *candidate == format)
                        .unwrap_or_default(),
                );
                for text in [&head.message_id, &head.initiator, &head.created_at] {
                    self.write_text(text);
                }
                self.write_optional(head.declared_item_count.map(u128::from));
                self.write_optional(head.declared_control_sum.map(|sum| sum.0));
                self.0.push(u8::from(head.acceptance_mode != BatchAcceptanceMode::Items));
            }
            Some(FileElement::Block(block)) => {
                self.0.push(TAG_BLOCK);
                self.write_text(&block.id);
                self.write_optional(block.declared_item_count.map(u128::from));
                self.write_optional(block.declared_control_sum.map(|sum| sum.0));
            }
            Some(FileElement::Item(item)) => {
                self.0.push(TAG_ITEM);
                self.write_item(item);
            }
        }
    }

    fn write_item(&mut self, item: &PaymentItem) {
        self.write_text(&item.end_to_end_id);
        self.write_text(&item.instruction_id);
        let operation = (item.operation, item.is_instant);
        self.write_size(OPERATIONS.iter().position(|known| *known == operation).unwrap_or_default());
        for number in [
            item.debit_account_id,
            item.credit_account_id,
            item.loan_id,
            item.product_id,
            item.amount,
            u128::from(item.ledger),
        ] {
            self.write_number(number);
        }
        self.write_day(item.execution_date);
        self.0.push(u8::from(item.loan_terms.is_some()));
        if let Some(terms) = &item.loan_terms {
            self.write_optional(terms.periods.map(u128::from));
            self.write_day(terms.first_due_on);
            self.0.push(match terms.rate {
                None => 0,
                Some(Rate { basis: RateBasis::Annual, .. }) => 1,
                Some(Rate { basis: RateBasis::Daily, .. }) => 2,
            });
            if let Some(rate) = terms.rate {
                self.write_number(u128::from(rate.percent.numerator()));
                self.write_number(u128::from(rate.percent.denominator()));
            }
        }
        self.0.push(u8::from(item.error.is_some()));
        if let Some(error) = &item.error {
            self.write_number(u128::from(error.reason.number()));
            self.write_text(&error.message);
            self.write_number(item.declared_amount.0);
        }
    }

    pub(crate) fn write_number(&mut self, value: u128) {
        let bytes = value.to_le_bytes();
        let zeros = usize::try_from(value.leading_zeros() / 8).unwrap_or_default();
        let (used, _) = bytes.split_at(bytes.len() - zeros);
        self.0.push(u8::try_from(used.len()).unwrap_or_default());
        self.0.extend_from_slice(used);
    }

    pub(crate) fn write_size(&mut self, value: usize) {
        self.write_number(u128::try_from(value).unwrap_or_default());
    }

    /// Encodes `None` as the maximum value, which no optional number in a file can have.
    fn write_optional(&mut self, value: Option<u128>) {
        self.write_number(value.unwrap_or(u128::MAX));
    }

    fn write_day(&mut self, day: Option<Day>) {
        self.write_optional(day.map(|day| u128::from(day.number().cast_unsigned())));
    }

    pub(crate) fn write_text(&mut self, text: &str) {
        self.write_size(text.len());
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
    pub(crate) fn read_record(&mut self, format: &mut PaymentFileFormat) -> Option<Option<FileElement>> {
        Some(Some(match self.read_byte()? {
            TAG_HEADER => {
                *format = *FORMATS_BY_CACHE_NUMBER.get(self.read_size()?)?;
                FileElement::Header(Box::new(FileHeader {
                    message_id: self.read_text()?,
                    initiator: self.read_text()?,
                    created_at: self.read_text()?,
                    declared_item_count: self.read_optional()?,
                    declared_control_sum: self.read_optional()?.map(ControlSum),
                    acceptance_mode: if self.read_flag()? {
                        BatchAcceptanceMode::Whole
                    } else {
                        BatchAcceptanceMode::Items
                    },
                }))
            }
            TAG_BLOCK => FileElement::Block(Box::new(PaymentBlock {
                id: self.read_text()?,
                declared_item_count: self.read_optional()?,
                declared_control_sum: self.read_optional()?.map(ControlSum),
                party: Party::default(),
            })),
            TAG_ITEM => FileElement::Item(self.read_item()?),
            TAG_END => return Some(None),
            _ => return None,
        }))
    }

    fn read_item(&mut self) -> Option<PaymentItem> {
        let (end_to_end_id, instruction_id) = (self.read_text()?, self.read_text()?);
        let (operation, is_instant) = *OPERATIONS.get(self.read_size()?)?;
        let mut item = PaymentItem {
            end_to_end_id,
            instruction_id,
            operation,
            is_instant,
            debit_account_id: self.read_number()?,
            credit_account_id: self.read_number()?,
            loan_id: self.read_number()?,
            product_id: self.read_number()?,
            amount: self.read_number()?,
            ledger: self.read_number()?.try_into().ok()?,
            execution_date: self.read_day()?,
            loan_terms: if self.read_flag()? { Some(Box::new(self.read_loan_terms()?)) } else { None },
            ..PaymentItem::default()
        };
        if self.read_flag()? {
            item.error = Some(Box::new(self.read_item_error()?));
            item.declared_amount = ControlSum(self.read_number()?);
        }
        Some(item)
    }

    fn read_loan_terms(&mut self) -> Option<SpecifiedTerms> {
        let (periods, first_due_on) = (self.read_optional()?, self.read_day()?);
        let basis = match self.read_byte()? {
            0 => None,
            1 => Some(RateBasis::Annual),
            _ => Some(RateBasis::Daily),
        };
        let rate = match basis {
            None => None,
            Some(basis) => {
                let (numerator, denominator) =
                    (self.read_number()?.try_into().ok()?, self.read_number()?.try_into().ok()?);
                Some(Rate { basis, percent: Percent::new(numerator, denominator)? })
            }
        };
        Some(SpecifiedTerms { rate, periods, first_due_on, ..SpecifiedTerms::default() })
    }

    fn read_item_error(&mut self) -> Option<ItemError> {
        let reason = Reason::from_number(self.read_number()?.try_into().ok()?)?;
        Some(ItemError { reason, message: self.read_text()?.into() })
    }

    fn take_bytes(&mut self, count: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(count)?;
        self.0 = rest;
        Some(taken)
    }

    pub(crate) fn read_byte(&mut self) -> Option<u8> {
        self.take_bytes(1)?.first().copied()
    }

    pub(crate) fn read_flag(&mut self) -> Option<bool> {
        Some(self.read_byte()? != 0)
    }

    pub(crate) fn read_number(&mut self) -> Option<u128> {
        let count = usize::from(self.read_byte()?);
        let mut bytes = [0; 16];
        bytes.get_mut(..count)?.copy_from_slice(self.take_bytes(count)?);
        Some(u128::from_le_bytes(bytes))
    }

    pub(crate) fn read_size(&mut self) -> Option<usize> {
        self.read_number()?.try_into().ok()
    }

    fn read_optional<T: TryFrom<u128>>(&mut self) -> Option<Option<T>> {
        match self.read_number()? {
            u128::MAX => Some(None),
            value => Some(Some(value.try_into().ok()?)),
        }
    }

    fn read_day(&mut self) -> Option<Option<Day>> {
        let Some(number) = self.read_optional::<u32>()? else { return Some(None) };
        Some(Some(Day::from_number(number.cast_signed())?))
    }

    pub(crate) fn read_text(&mut self) -> Option<String> {
        let length = self.read_size()?;
        String::from_utf8(self.take_bytes(length)?.to_vec()).ok()
    }
}
