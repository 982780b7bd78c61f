//! Reads the fields of a submitted form. An invalid value is an error that names its field.

use super::show;
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::posted::PostedForm;
use fen_book::Amount;
use fen_terms::shown::currency;
use fen_terms::{Currency, Day, Percent, Rate};
use fen_workflows::formatting::{example_amount, parse_grouped_amount, parse_reference};
use fen_workflows::input::parse_percent_field;

impl PostedForm {
    /// Reads a field with one of the other methods, or returns `None` if it is empty.
    pub(super) fn optional<T>(
        &self,
        field: &str,
        read: impl FnOnce(&Self, &str) -> Result<T, Error>,
    ) -> Result<Option<T>, Error> {
        (!self.field_text(field).is_empty()).then(|| read(self, field)).transpose()
    }

    /// Reads the id of an account, a loan or another object.
    pub(super) fn object_id(&self, field: &str) -> Result<u128, Error> {
        parse_id(self.field_text(field), field)
    }

    /// Reads the reference of a payment or a hold.
    pub(super) fn reference(&self, field: &str) -> Result<u128, Error> {
        parse_reference(self.field_text(field))
            .ok_or_else(|| Error::for_field(field, MessageCatalog::current().staff_pages.invalid_reference))
    }

    /// Reads a date.
    pub(super) fn date(&self, field: &str) -> Result<Day, Error> {
        Day::parse(self.field_text(field))
            .ok_or_else(|| Error::for_field(field, MessageCatalog::current().staff_pages.invalid_date))
    }

    /// Reads the code of a currency that is in use.
    pub(super) fn currency(&self, field: &str) -> Result<Currency, Error> {
        let found = Currency::from_code(&self.field_text(field).to_uppercase())
            .filter(|found| found.replaced_by().is_none());
        found.ok_or_else(|| Error::for_field(field, MessageCatalog::current().staff_pages.invalid_currency))
    }

    /// Reads a percentage.
    pub(super) fn percent(&self, field: &str) -> Result<Percent, Error> {
        parse_percent(self.field_text(field), field)
    }

    /// Reads an interest rate, whose basis is in the field `rate_per`.
    pub(super) fn rate(&self, field: &str) -> Result<Rate, Error> {
        self.percent(field).map(if self.field_text("rate_per") == "day" { Rate::daily } else { Rate::annual })
    }

    /// Reads an amount that may be zero.
    pub(super) fn amount_or_zero(&self, field: &str, ledger: u32) -> Result<Amount, Error> {
        parse_grouped_amount(self.field_text(field), ledger).map(Amount::new).ok_or_else(|| {
            let strings = &MessageCatalog::current().staff_pages;
            Error::for_field(
                field,
                fill!(strings.invalid_amount, currency = currency(ledger), example = example_amount(ledger)),
            )
        })
    }

    /// Reads a positive amount.
    pub(super) fn amount(&self, field: &str, ledger: u32) -> Result<Amount, Error> {
        let amount = Some(self.amount_or_zero(field, ledger)?).filter(|amount| !amount.is_zero());
        amount.ok_or_else(|| Error::for_field(field, MessageCatalog::current().staff_pages.zero_amount))
    }

    /// Reads a positive amount, or returns `None` if the field is empty.
    pub(super) fn optional_amount(&self, field: &str, ledger: u32) -> Result<Option<Amount>, Error> {
        self.optional(field, |form, field| form.amount(field, ledger))
    }

    /// Reads the selected one of several choices.
    pub(super) fn choice<T: Copy>(
        &self,
        field: &str,
        choices: &[T],
        name: fn(T) -> &'static str,
    ) -> Result<T, Error> {
        let chosen = choices.iter().copied().find(|choice| name(*choice) == self.field_text(field));
        chosen.ok_or_else(|| Error::for_field(field, MessageCatalog::current().staff_pages.choose))
    }

    /// Reads a list that is separated by commas, semicolons or spaces, with [`parse_id`] or [`parse_count`](crate::posted::parse_count).
    pub(super) fn list<T, U>(
        &self,
        field: &str,
        parse: fn(&str, &str) -> Result<T, Error>,
        new: fn(T) -> U,
    ) -> Result<Vec<U>, Error> {
        let items = self.field_text(field).split([',', '，', ';', ' ']).filter(|item| !item.is_empty());
        items.map(|item| parse(item, field).map(new)).collect()
    }

    /// Returns the currency that the page put in the hidden field `ledger`.
    pub(super) fn ledger(&self) -> u32 {
        self.field_text("ledger").parse().unwrap_or(0)
    }
}

pub(super) fn parse_id(text: &str, field: &str) -> Result<u128, Error> {
    show::read(text).ok_or_else(|| Error::for_field(field, MessageCatalog::current().staff_pages.invalid_id))
}

pub(super) fn parse_percent(text: &str, field: &str) -> Result<Percent, Error> {
    parse_percent_field(field, text)
        .map_err(|_| Error::for_field(field, MessageCatalog::current().staff_pages.invalid_percent))
}
