//! The JSON form of exchange rates and quotes.

use crate::FieldError;
use crate::read::Object;
use crate::report_request::{ParameterType as Type, QueryParameter, ReportParameters, ReportRequest};
use crate::responses::{MinorUnits, responses};
use crate::values::{Date, ExactMoney, Id};
use fen_book::exchange::{ExchangeRate, Quote, QuoteRequest, QuoteStatus, RATE_DECIMALS};
use fen_book::{AccountId, Amount, Book};
use fen_terms::{Day, Money};
use schemars::JsonSchema;
use serde::Deserialize;

/// The number of decimal places of a margin in per cent, which make it parts per million.
pub(crate) const MARGIN_DECIMALS: u8 = 4;

/// Formats a number that has this many decimal places, without trailing zeros.
pub(crate) fn format_decimal(number: u128, decimals: u8) -> String {
    let (scale, width) = (10_u128.pow(decimals.into()), usize::from(decimals));
    format!("{}.{:0width$}", number / scale, number % scale)
        .trim_end_matches('0')
        .trim_end_matches('.')
        .to_owned()
}

/// Parses a margin in per cent, and returns it in parts per million.
pub fn parse_margin(text: &str) -> Option<u32> {
    let parts = u32::try_from(Money::parse(text, MARGIN_DECIMALS)?.get()).ok();
    parts.filter(|parts| *parts < fen_book::exchange::PARTS_PER_MILLION)
}

responses! {
    /// The price of a currency from a day on.
    struct ExchangeRateResponse of |dated: &(Day, ExchangeRate)| {
        ledger: u32 = dated.1.ledger.get(),
        base_ledger: u32 = dated.1.base_ledger.get(),
        from: Date = Date(dated.0),
        /// The price of `per` units in the base currency
        rate: String as decimal = format_decimal(dated.1.price, RATE_DECIMALS),
        per: String as decimal = dated.1.units.to_string(),
        /// In per cent
        margin: String as decimal = format_decimal(dated.1.margin_ppm.into(), MARGIN_DECIMALS),
    }

    /// What an exchange yields at today's rates. Give `received` to a leg of a payment.
    struct ExchangeQuoteResponse {
        /// `created`, or the reason why there is no quote. The other fields are then zero.
        status: String as QuoteStatus,
        account_id: Id,
        ledger: u32,
        amount: MinorUnits<u128>,
        to_ledger: u32,
        received: MinorUnits<u128>,
        base_ledger: u32,
        /// The value of `received` in the base currency
        value: MinorUnits<u128>,
        /// What the bank keeps, in the base currency
        margin: MinorUnits<u128>,
    }
}

impl ExchangeRateResponse {
    /// Returns the rate, or `None` if a number is malformed.
    pub fn to_rate(&self) -> Option<ExchangeRate> {
        Some(ExchangeRate {
            ledger: self.ledger.into(),
            base_ledger: self.base_ledger.into(),
            price: Money::parse(&self.rate, RATE_DECIMALS)?.get(),
            units: self.per.parse().ok()?,
            margin_ppm: parse_margin(&self.margin)?,
        })
    }
}

impl ExchangeQuoteResponse {
    /// Quotes an exchange, or returns `None` if the book does not have the payer's account.
    pub(crate) fn from_book(book: &Book, request: &QuoteRequest) -> Option<Self> {
        let result = book.quote_exchange(request)?;
        let quote = result.unwrap_or_default();
        Some(Self {
            status: result.err().unwrap_or(QuoteStatus::Created).name().to_owned(),
            account_id: Id(request.account_id.get()),
            ledger: quote.ledger.get(),
            amount: MinorUnits(quote.amount.get()),
            to_ledger: quote.to_ledger.get(),
            received: MinorUnits(quote.received.get()),
            base_ledger: quote.base_ledger.get(),
            value: MinorUnits(quote.value.get()),
            margin: MinorUnits(quote.margin.get()),
        })
    }

    /// Returns the result of [`Book::quote_exchange`], given the results of the report.
    pub fn to_quote(mut results: Vec<Option<Self>>) -> Option<Result<Quote, QuoteStatus>> {
        let quote = results.pop()??;
        let status = QuoteStatus::ALL.iter().copied().find(|status| status.name() == quote.status)?;
        let quote = Quote {
            ledger: quote.ledger.into(),
            amount: Amount::new(quote.amount.0),
            to_ledger: quote.to_ledger.into(),
            received: Amount::new(quote.received.0),
            base_ledger: quote.base_ledger.into(),
            value: Amount::new(quote.value.0),
            margin: Amount::new(quote.margin.0),
        };
        Some(if status == QuoteStatus::Created { Ok(quote) } else { Err(status) })
    }
}

#[derive(Deserialize, JsonSchema)]
struct QuoteFields {
    account_id: Id,
    amount: ExactMoney,
    to_ledger: u32,
}

impl ReportRequest for QuoteRequest {
    const PARAMETERS: ReportParameters = ReportParameters::Query(&[
        QueryParameter::new("account_id", Type::Id, "Required: the payer's account, whose currency is sold"),
        QueryParameter::new("amount", Type::Money, "Required: the amount that it pays"),
        QueryParameter::new("to_ledger", Type::U32, "Required: the currency that is bought"),
    ]);

    fn read(line: Object) -> Result<Self, FieldError> {
        let QuoteFields { account_id, amount, to_ledger } = line.read()?;
        Ok(Self { account_id: account_id.into(), amount: amount.0, to_ledger: to_ledger.into() })
    }

    fn to_json_fields(&self) -> String {
        let (account, amount, ledger) = (self.account_id, self.amount.get(), self.to_ledger.get());
        format!(r#","account_id":"{account}","amount":"{amount}","to_ledger":{ledger}"#)
    }

    fn requested_ids(&self) -> Vec<String> {
        vec![self.account_id.to_string()]
    }

    fn routing_account(&self) -> Option<AccountId> {
        Some(self.account_id)
    }
}
