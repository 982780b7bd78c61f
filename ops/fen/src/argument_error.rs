//! The error type of the command line's value parsers.

use crate::i18n::english_detail_or_summary;
use fen_access::Operation;
use fen_terms::Currency;

/// An invalid value of an argument. Those of staff commands display in the user's language.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ArgumentError {
    #[error("{}", english_detail_or_summary(source.to_string(), text!("cli-common-invalid-id")))]
    Id { source: fen_json::IntegerError },
    #[error("{}", translate!("cli-batch-must-be-1-to-35-characters"))]
    MessageId,
    #[error("{}", translate!("cli-common-is-not-date-like-2026-03-02", text))]
    Date { text: String },
    #[error("{}", translate!("cli-document-is-not-month-like-2026-11", text))]
    Month { text: String },
    #[error("{}", translate!("cli-gl-invalid-period-use-2026-2026-11-2026", text))]
    ReportPeriod { text: String },
    #[error("{}", translate!("cli-batch-expected-day-week-or-month-or-multiple"))]
    StandingOrderPeriod,
    #[error("{}", translate!("cli-account-is-not-iso-4217-code-such", code, listed_on = Currency::ISO_4217_LIST_DATE))]
    UnknownCurrency { code: String },
    #[error(
        "{}",
        translate!("cli-account-was-replaced-by", currency, successor, currency_to_use = successor)
    )]
    ReplacedCurrency { currency: Currency, successor: Currency },
    #[error("{}", translate!("cli-microfinance-invalid-percent", text))]
    Percent { text: String },
    #[error("{}", translate!("cli-receivable-is-not-rate-like-3-6", text))]
    Rate { text: String },
    #[error("{}", translate!("cli-gl-invalid-margin-use-percentage-like-0-5", text))]
    InvalidExchangeMargin { text: String },
    #[error("{}", translate!("cli-voucher-invalid-line", text))]
    VoucherLine { text: String },
    #[error("{}", translate!("cli-payment-leg-format"))]
    PaymentLeg,
    #[error("{}", translate!("cli-payment-metadata-format"))]
    Metadata,
    #[error("{}", translate!("cli-microfinance-invalid-kind", text))]
    CollateralKind { text: String },
    #[error("{}", translate!("cli-document-is-not-supported-document-language", text))]
    Language { text: String },
    #[error("{}", translate!("cli-customer-is-not-known-encoding", name))]
    UnknownTextEncoding { name: String },
    #[error("'{text}' is not an operation; valid operations are {}", operation_names())]
    UnknownOperation { text: String },
    #[error("must be a number from 1 to {max}")]
    BatchSize { max: usize },
}

fn operation_names() -> String {
    Operation::ALL.iter().map(|operation| operation.name()).collect::<Vec<_>>().join(", ")
}
