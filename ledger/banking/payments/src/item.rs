//! The format-independent content of a payment file: a header, followed by blocks and their items.

pub use crate::values::ControlSum;

use crate::reason::{FileError, ItemError};
use crate::suspense::suspense_account;
use fen_book::loan::product::SpecifiedTerms;
use fen_book::payment_files::BatchAcceptanceMode;
use fen_terms::{Currency, Day};

/// Supported file formats.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, derive_more::Display)]
#[display("{}", self.name())]
pub enum PaymentFileFormat {
    /// ISO 20022 customer credit transfer initiation, version 3, 9 or 11.
    CreditTransfer(u8),
    /// ISO 20022 customer direct debit initiation, version 2, 8 or 10.
    DirectDebit(u8),
    /// Comma-separated values.
    #[default]
    Csv,
    /// One JSON object per line.
    Ndjson,
}

impl PaymentFileFormat {
    /// Returns the ISO message name, or for other formats the name used in results.
    pub const fn name(self) -> &'static str {
        match self {
            Self::CreditTransfer(3) => "pain.001.001.03",
            Self::CreditTransfer(9) => "pain.001.001.09",
            Self::CreditTransfer(_) => "pain.001.001.11",
            Self::DirectDebit(2) => "pain.008.001.02",
            Self::DirectDebit(8) => "pain.008.001.08",
            Self::DirectDebit(_) => "pain.008.001.10",
            Self::Csv => "csv",
            Self::Ndjson => "ndjson",
        }
    }
}

/// A file's header.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct FileHeader {
    /// The id assigned by the sender. Empty if the format has none.
    pub message_id: String,
    /// The initiating party.
    pub initiator: String,
    /// Creation time, as written in the file.
    pub created_at: String,
    /// Declared number of items.
    pub declared_item_count: Option<u64>,
    /// Declared control sum.
    pub declared_control_sum: Option<ControlSum>,
    /// Whether items are accepted individually or all or nothing.
    pub acceptance_mode: BatchAcceptanceMode,
}

/// A group of items with a common account or date. A file without blocks has a single unnamed one.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct PaymentBlock {
    /// The block's id.
    pub id: String,
    /// Declared number of items.
    pub declared_item_count: Option<u64>,
    /// Declared control sum.
    pub declared_control_sum: Option<ControlSum>,
    /// The debtor of all items, or the creditor in a direct debit file.
    pub party: Party,
}

/// A debtor or creditor, as named in the file.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Party {
    /// The party's name.
    pub name: String,
    /// The account as given, if it is not just an internal id: an IBAN or a name.
    pub account: String,
}

/// The free text that the payer supplied with a payment. See [`crate::texts`].
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct PayerTexts {
    /// The debtor, if the block does not specify one.
    pub debtor: Party,
    /// The creditor.
    pub creditor: Party,
    /// Remittance information, line by line.
    pub remittance: Vec<String>,
    /// The creditor's reference.
    pub reference: String,
    /// The mandate and the ultimate parties.
    pub details: PaymentDetails,
}

/// The details of an ISO 20022 payment that statements must pass on. A field is empty if the file omits it.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct PaymentDetails {
    /// The mandate reference of a direct debit.
    pub mandate_id: String,
    /// The creditor identifier of a direct debit.
    pub creditor_id: String,
    /// The name of the party on whose behalf the debtor pays.
    pub ultimate_debtor: String,
    /// The name of the party on whose behalf the creditor is paid.
    pub ultimate_creditor: String,
}

fen_terms::named! {
    /// The operation that an item requests.
    #[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
    pub enum ItemOperation {
        /// A transfer between two accounts.
        #[default]
        Transfer = "transfer",
        /// Disbursement of a loan, or a draw on one, to the credit account.
        Disburse = "disburse",
        /// A repayment from the debit account.
        Repay = "repay",
    }
}

/// The sentinel amount for a repayment of whatever is currently due.
pub const AMOUNT_DUE_SENTINEL: u128 = fen_book::loan::order::ALL_AMOUNTS_DUE.get();

/// Legacy ids under which an item's accounts may exist in the ledger.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct LegacyIds {
    /// Candidates for the debit account.
    pub(crate) debit: Vec<u128>,
    /// Candidates for the credit account.
    pub(crate) credit: Vec<u128>,
}

/// One payment.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct PaymentItem {
    /// The end-to-end id assigned by the sender.
    pub end_to_end_id: String,
    /// The instruction id assigned by the sender. Usually empty.
    pub instruction_id: String,
    /// The requested operation.
    pub operation: ItemOperation,
    /// The debit account, or zero if unspecified.
    pub debit_account_id: u128,
    /// The credit account, or zero if unspecified.
    pub credit_account_id: u128,
    /// The loan, or zero if unspecified.
    pub loan_id: u128,
    /// The product of a new loan.
    pub product_id: u128,
    /// The amount in minor units, or [`AMOUNT_DUE_SENTINEL`].
    pub amount: u128,
    /// The declared amount, if it is invalid for the currency. It still counts towards control sums.
    pub declared_amount: ControlSum,
    /// The ISO 4217 numeric code of the currency.
    pub ledger: u32,
    /// The requested execution date. `None` means immediately.
    pub execution_date: Option<Day>,
    /// Whether this is an instant transfer, to which holidays and the cut-off time do not apply.
    pub is_instant: bool,
    /// The terms specified for a new loan.
    pub loan_terms: Option<Box<SpecifiedTerms>>,
    /// The validation error that prevents the item from being executed, if any.
    pub error: Option<Box<ItemError>>,
    /// Free text supplied by the payer.
    pub payer_texts: Option<Box<PayerTexts>>,
    /// Ids under which an earlier release may have opened the accounts. Kept until they are resolved against
    /// the ledger.
    pub legacy_account_ids: Option<Box<LegacyIds>>,
    /// The extra identifier that distinguishes this item from an earlier item in the file with the same id.
    pub disambiguator: Option<Box<str>>,
}

impl PaymentItem {
    /// Returns the item's identifier within its file: the end-to-end id, otherwise the instruction id,
    /// otherwise `None`.
    pub fn id_in_file(&self) -> Option<&str> {
        let has_end_to_end_id = !self.end_to_end_id.is_empty() && self.end_to_end_id != "NOTPROVIDED";
        if has_end_to_end_id {
            return Some(&self.end_to_end_id);
        }
        Some(self.instruction_id.as_str()).filter(|name| !name.is_empty())
    }

    /// Returns whether the item books received money to suspense.
    pub(crate) fn is_receipt(&self) -> bool {
        self.operation == ItemOperation::Transfer
            && self.credit_account_id == suspense_account(self.ledger).id.get()
    }

    /// Returns whether the item opens a loan without specifying its id.
    pub(crate) fn opens_loan_without_id(&self) -> bool {
        self.operation == ItemOperation::Disburse && self.loan_id == 0
    }

    /// Returns the item's contribution to the file total, or zero if the amount is only known at execution.
    pub fn specified_amount(&self) -> u128 {
        if self.amount == AMOUNT_DUE_SENTINEL { 0 } else { self.amount }
    }

    /// Returns the item's contribution to control sums, or zero if it cannot be calculated.
    pub fn control_sum(&self) -> ControlSum {
        if self.amount == 0 {
            self.declared_amount
        } else {
            ControlSum::from_minor_units(self.specified_amount(), self.ledger).unwrap_or_default()
        }
    }

    /// Parses and sets the amount in the given currency.
    pub(crate) fn parse_amount(&mut self, text: &str, currency: &Result<Currency, ItemError>) {
        match currency.clone().and_then(|currency| crate::values::parse_decimal_amount(text, currency)) {
            Ok(amount) => self.amount = amount,
            Err(error) => {
                self.declared_amount = ControlSum::parse(text).unwrap_or_default();
                self.record_error(error);
            }
        }
    }

    /// Parses and sets an amount written in a human-readable notation.
    pub(crate) fn parse_localized_amount(
        &mut self,
        text: &str,
        currency: &Result<Currency, ItemError>,
        separators: crate::values::AmountSeparators,
    ) {
        match currency.clone().and_then(|currency| separators.parse_formatted_amount(text, currency)) {
            Ok(amount) => self.amount = amount,
            Err(error) => {
                self.declared_amount = separators
                    .parse_control_sum(text)
                    .or_else(|| ControlSum::parse(text))
                    .unwrap_or_default();
                self.record_error(error);
            }
        }
    }

    /// Records an error unless one is already recorded. Only the first error is reported.
    pub(crate) fn record_error(&mut self, error: ItemError) {
        self.error.get_or_insert_with(|| Box::new(error));
    }
}

/// One parsed element of a file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FileElement {
    /// The header. Always first, exactly once.
    Header(Box<FileHeader>),
    /// The start of a block. Precedes any item.
    Block(Box<PaymentBlock>),
    /// An item of the current block.
    Item(PaymentItem),
}

/// A file that is read sequentially.
pub trait ItemSource {
    /// Returns the next element, or `None` at the end of the file.
    ///
    /// # Errors
    /// Returns an error if the file is malformed. Nothing more can be read afterwards.
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError>;

    /// Returns the file's format, which is known once the header has been read.
    fn format(&self) -> PaymentFileFormat;
}

impl<S: ItemSource + ?Sized> ItemSource for Box<S> {
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError> {
        (**self).next_element()
    }

    fn format(&self) -> PaymentFileFormat {
        (**self).format()
    }
}
