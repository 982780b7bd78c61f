//! What a file holds, whatever its format: a head, blocks, and items, one after the other.

pub use crate::values::Sum;

use crate::reason::{FileError, ItemError};
use fen_book::batches::Acceptance;
use fen_book::loan::product::SpecifiedTerms;
use fen_terms::{Currency, Day};
use std::fmt;

/// The forms a file can have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    /// ISO 20022 customer credit transfer initiation, of version 3, 9 or 11.
    CreditTransfer(u8),
    /// ISO 20022 customer direct debit initiation, of version 2, 8 or 10.
    DirectDebit(u8),
    /// Rows with columns.
    Csv,
    /// One JSON object a line.
    Ndjson,
}

impl Format {
    /// The ISO message's name; for the others what their results call them.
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

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// What a file says of itself.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct FileHeader {
    /// Its name, given by its maker; empty where the format has none.
    pub message_id: String,
    /// Who made it.
    pub initiator: String,
    /// When, as it is written.
    pub created: String,
    /// How many items it says it has.
    pub items: Option<u64>,
    /// What it says they come to.
    pub sum: Option<Sum>,
    /// Whether it is to be taken item by item.
    pub acceptance: Acceptance,
}

/// A part of a file with a common account or day; files without blocks have one, without a name.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Block {
    /// Its name.
    pub id: String,
    /// How many items it says it has.
    pub items: Option<u64>,
    /// What it says they come to.
    pub sum: Option<Sum>,
    /// Who pays all of them, or in a file of direct debits who is paid.
    pub party: Party,
}

/// Somebody who pays or is paid, as a file names him.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Party {
    /// His name.
    pub name: String,
    /// His account as it came, where that is more than an id of the bank's own: an IBAN, or a name.
    pub account: String,
}

/// What a payer wrote about one payment. The books never have it; see [`crate::texts`].
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Texts {
    /// Who pays, where his block does not say it.
    pub debtor: Party,
    /// Who is paid.
    pub creditor: Party,
    /// What it is for, line by line.
    pub remittance: Vec<String>,
    /// The creditor's reference.
    pub reference: String,
}

/// What an item asks for.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub enum Operation {
    /// Money from one account to another.
    #[default]
    Transfer,
    /// A loan, or a draw of one, to the account that is credited.
    Disburse,
    /// A repayment from the account that is debited.
    Repay,
}

impl Operation {
    /// The name in CSV, NDJSON and results.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Transfer => "transfer",
            Self::Disburse => "disburse",
            Self::Repay => "repay",
        }
    }

    /// The act of a name.
    pub fn from_name(name: &str) -> Option<Self> {
        [Self::Transfer, Self::Disburse, Self::Repay].into_iter().find(|operation| operation.name() == name)
    }
}

/// The amount of a repayment that asks for whatever is due.
pub const DUE: u128 = fen_book::loan::order::DUE.get();

/// The ids under which the accounts of an item may be in the books.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct LegacyIds {
    /// Of the account that is debited.
    pub(crate) debit: Vec<u128>,
    /// Of the account that is credited.
    pub(crate) credit: Vec<u128>,
}

/// One payment.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Item {
    /// What its maker calls it, from end to end.
    pub end_to_end_id: String,
    /// What its maker calls the instruction; mostly empty.
    pub instruction_id: String,
    /// What it asks for.
    pub operation: Operation,
    /// The account that is debited; zero where none is named.
    pub debit: u128,
    /// The account that is credited; zero where none is named.
    pub credit: u128,
    /// The loan; zero where none is named.
    pub loan_id: u128,
    /// The product of a new loan.
    pub product_id: u128,
    /// How much, in minor units, or [`DUE`].
    pub amount: u128,
    /// What it says it comes to, where that is no amount of its currency: control sums count it all the same.
    pub declared_amount: Sum,
    /// Its currency's ISO 4217 number.
    pub ledger: u32,
    /// The day on which it is to be done; `None` is at once.
    pub on: Option<Day>,
    /// What a new loan states.
    pub terms: Option<Box<SpecifiedTerms>>,
    /// Why it can't be carried out as it is written.
    pub error: Option<Box<ItemError>>,
    /// What its payer wrote.
    pub texts: Option<Box<Texts>>,
    /// Ids under which an earlier release may have opened its accounts, until it is known which the books have.
    pub legacy_ids: Option<Box<LegacyIds>>,
    /// Where an earlier item of the file has the same id, what names this one beside it.
    pub disambiguator: Option<Box<str>>,
}

impl Item {
    /// What it is known by within its file: the end-to-end id, else the instruction's, else nothing.
    pub fn name(&self) -> Option<&str> {
        let has_end_to_end_id = !self.end_to_end_id.is_empty() && self.end_to_end_id != "NOTPROVIDED";
        if has_end_to_end_id {
            return Some(&self.end_to_end_id);
        }
        Some(self.instruction_id.as_str()).filter(|name| !name.is_empty())
    }

    /// Whether it opens a loan that it does not name.
    pub(crate) fn opens_unnamed_loan(&self) -> bool {
        self.operation == Operation::Disburse && self.loan_id == 0
    }

    /// How much it adds to what a file comes to: nothing where that is known only when it is done.
    pub fn specified_amount(&self) -> u128 {
        if self.amount == DUE { 0 } else { self.amount }
    }

    /// How much it adds to control sums; nothing where that can't be reckoned.
    pub fn control_sum(&self) -> Sum {
        if self.amount == 0 { self.declared_amount } else { Sum::of(self.specified_amount(), self.ledger).unwrap_or_default() }
    }

    /// Takes an amount as it is written, in a currency.
    pub(crate) fn parse_amount(&mut self, text: &str, currency: &Result<Currency, ItemError>) {
        match currency.clone().and_then(|currency| crate::values::amount(text, currency)) {
            Ok(amount) => self.amount = amount,
            Err(error) => {
                self.declared_amount = Sum::parse(text).unwrap_or_default();
                self.record_error(error);
            }
        }
    }

    /// The same as people write it.
    pub(crate) fn parse_localized_amount(
        &mut self,
        text: &str,
        currency: &Result<Currency, ItemError>,
        separators: crate::values::AmountSeparators,
    ) {
        match currency.clone().and_then(|currency| separators.amount(text, currency)) {
            Ok(amount) => self.amount = amount,
            Err(error) => {
                self.declared_amount = separators.sum(text).or_else(|| Sum::parse(text)).unwrap_or_default();
                self.record_error(error);
            }
        }
    }

    /// Notes a fault, if it has none yet: the first one found is told.
    pub(crate) fn record_error(&mut self, error: ItemError) {
        self.error.get_or_insert_with(|| Box::new(error));
    }
}

/// The next thing that a file holds.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FileElement {
    /// Comes once, first.
    Header(Box<FileHeader>),
    /// Begins a block; comes before any item.
    Block(Box<Block>),
    /// An item of the block.
    Item(Item),
}

/// A file that is read from its beginning to its end.
pub trait ItemSource {
    /// The next piece; `None` at the end.
    ///
    /// # Errors
    /// Where the file breaks its format; nothing can be read after that.
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError>;

    /// Its form; known once the head was read.
    fn format(&self) -> Format;

    /// Whether others need the processors too: then one thread reads what several could.
    fn set_shared(&mut self, _is_shared: bool) {}
}

impl<S: ItemSource + ?Sized> ItemSource for Box<S> {
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError> {
        (**self).next_element()
    }

    fn format(&self) -> Format {
        (**self).format()
    }

    fn set_shared(&mut self, is_shared: bool) {
        (**self).set_shared(is_shared);
    }
}
