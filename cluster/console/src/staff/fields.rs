//! Reads the fields of a submitted form. An invalid value is an error that names its field.

use super::forms::FormError;
use super::show;
use crate::i18n::{MessageCatalog, fill};
use crate::posted::PostedForm;
use fen_book::Amount;
use fen_terms::shown::currency;
use fen_terms::{Currency, Day};
use fen_workflows::formatting::{example_amount, parse_grouped_amount, parse_reference};
use std::str::FromStr;

impl PostedForm {
    /// Reads a field with one of the other methods, or returns `None` if it is empty.
    pub(super) fn optional<T, E>(
        &self,
        field: &str,
        read: impl FnOnce(&Self, &str) -> Result<T, E>,
    ) -> Result<Option<T>, E> {
        (!self.field_text(field).is_empty()).then(|| read(self, field)).transpose()
    }

    /// Reads the id of an account, a loan or another object.
    pub(super) fn object_id(&self, field: &str) -> Result<u128, FormError> {
        parse_id(self.field_text(field), field)
    }

    /// Reads the reference of a payment or a hold.
    pub(super) fn reference(&self, field: &str) -> Result<u128, FormError> {
        parse_reference(self.field_text(field)).ok_or_else(|| {
            FormError::for_field(field, MessageCatalog::current().staff_pages.invalid_reference)
        })
    }

    /// Reads a date.
    pub(super) fn date(&self, field: &str) -> Result<Day, FormError> {
        Day::parse(self.field_text(field))
            .ok_or_else(|| FormError::for_field(field, MessageCatalog::current().staff_pages.invalid_date))
    }

    /// Reads the code of a currency that is in use.
    pub(super) fn currency(&self, field: &str) -> Result<Currency, FormError> {
        let found = Currency::from_code(&self.field_text(field).to_uppercase())
            .filter(|found| found.replaced_by().is_none());
        found.ok_or_else(|| {
            FormError::for_field(field, MessageCatalog::current().staff_pages.invalid_currency)
        })
    }

    /// Reads a whole number.
    pub(super) fn count<N: FromStr>(&self, field: &str) -> Result<N, FormError> {
        parse_count(self.field_text(field), field)
    }

    /// Reads an amount that may be zero.
    pub(super) fn amount_or_zero(&self, field: &str, ledger: u32) -> Result<Amount, FormError> {
        parse_grouped_amount(self.field_text(field), ledger).map(Amount::new).ok_or_else(|| {
            let strings = &MessageCatalog::current().staff_pages;
            FormError::for_field(
                field,
                fill!(strings.invalid_amount, currency = currency(ledger), example = example_amount(ledger)),
            )
        })
    }

    /// Reads a positive amount.
    pub(super) fn amount(&self, field: &str, ledger: u32) -> Result<Amount, FormError> {
        let amount = Some(self.amount_or_zero(field, ledger)?).filter(|amount| !amount.is_zero());
        amount.ok_or_else(|| FormError::for_field(field, MessageCatalog::current().staff_pages.zero_amount))
    }

    /// Reads a positive amount, or returns `None` if the field is empty.
    pub(super) fn optional_amount(&self, field: &str, ledger: u32) -> Result<Option<Amount>, FormError> {
        self.optional(field, |form, field| form.amount(field, ledger))
    }

    /// Reads the selected one of several choices.
    pub(super) fn choice<T: Copy>(
        &self,
        field: &str,
        choices: &[T],
        name: fn(T) -> &'static str,
    ) -> Result<T, FormError> {
        let chosen = choices.iter().copied().find(|choice| name(*choice) == self.field_text(field));
        chosen.ok_or_else(|| FormError::for_field(field, MessageCatalog::current().staff_pages.choose))
    }

    /// Reads a list that is separated by commas, semicolons or spaces, with [`parse_id`] or [`parse_count`].
    pub(super) fn list<T, U>(
        &self,
        field: &str,
        parse: fn(&str, &str) -> Result<T, FormError>,
        new: fn(T) -> U,
    ) -> Result<Vec<U>, FormError> {
        let items = self.field_text(field).split([',', '，', ';', ' ']).filter(|item| !item.is_empty());
        items.map(|item| parse(item, field).map(new)).collect()
    }

    /// Returns the currency that the page put in the hidden field `ledger`.
    pub(super) fn ledger(&self) -> u32 {
        self.field_text("ledger").parse().unwrap_or(0)
    }
}

pub(super) fn parse_id(text: &str, field: &str) -> Result<u128, FormError> {
    show::read(text)
        .ok_or_else(|| FormError::for_field(field, MessageCatalog::current().staff_pages.invalid_id))
}

pub(super) fn parse_count<N: FromStr>(text: &str, field: &str) -> Result<N, FormError> {
    text.parse().map_err(|_| FormError::for_field(field, MessageCatalog::current().staff_pages.invalid_count))
}
