//! Reason codes from the ISO 20022 external code sets.

/// The creditor's bank did not respond in time.
pub const CREDITOR_BANK_TIMEOUT: &str = "AB05";
/// The account number is invalid or unknown.
pub const INCORRECT_ACCOUNT: &str = "AC01";
/// The account is closed.
pub const CLOSED_ACCOUNT: &str = "AC04";
/// The account is blocked.
pub const BLOCKED_ACCOUNT: &str = "AC06";
/// The account does not allow this type of transaction.
pub const TRANSACTION_FORBIDDEN: &str = "AG01";
/// The payment that a status request asks about was never received.
pub const PAYMENT_NOT_RECEIVED: &str = "AG09";
/// The amount is zero.
pub const ZERO_AMOUNT: &str = "AM01";
/// The amount exceeds the allowed maximum.
pub const AMOUNT_NOT_ALLOWED: &str = "AM02";
/// The scheme or the account does not use this currency.
pub const CURRENCY_NOT_ALLOWED: &str = "AM03";
/// The account's funds do not cover the amount.
pub const INSUFFICIENT_FUNDS: &str = "AM04";
/// The transaction was already received.
pub const DUPLICATE_TRANSACTION: &str = "AM05";
/// The amount exceeds the settlement limit.
pub const SETTLEMENT_LIMIT_EXCEEDED: &str = "AM23";
/// The payment was already returned.
pub const ALREADY_RETURNED: &str = "ARDT";
/// The customer requested the recall, or declined it.
pub const CUSTOMER_DECISION: &str = "CUST";
/// The message is malformed.
pub const INVALID_FORMAT: &str = "FF01";
/// The return follows a recall.
pub const FOLLOWING_RECALL: &str = "FOCR";
/// The recall is rejected for legal reasons.
pub const LEGAL_DECISION: &str = "LEGL";
/// The bank gives no reason.
pub const REASON_NOT_SPECIFIED: &str = "MS03";
/// The original transaction was never received.
pub const ORIGINAL_NOT_RECEIVED: &str = "NOOR";
/// A bank identifier is invalid.
pub const INCORRECT_BANK: &str = "RC01";
/// The debtor's account is missing or invalid.
pub const MISSING_DEBTOR_ACCOUNT: &str = "RR01";
/// The debtor's name is missing.
pub const MISSING_DEBTOR_NAME: &str = "RR02";
/// The creditor's name is missing.
pub const MISSING_CREDITOR_NAME: &str = "RR03";
/// A regulation forbids the payment.
pub const REGULATORY_REASON: &str = "RR04";

/// The reason for a rejection, return or recall.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reason {
    /// An external code of up to 4 characters, or a proprietary one of up to 35.
    pub code: String,
    /// An explanation. The writer shortens it to fit the message.
    pub text: Option<String>,
}

impl Reason {
    /// Creates a reason without an explanation.
    pub fn new(code: impl Into<String>) -> Self {
        Self { code: code.into(), text: None }
    }

    /// Adds an explanation.
    pub fn with_text(self, text: impl Into<String>) -> Self {
        Self { text: Some(text.into()), ..self }
    }
}
