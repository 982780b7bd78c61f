//! The messages of a card processor, and their validation.

use super::config::parse_merchant_category;
use crate::error::{InterbankError, Invalid};
use crate::record_log::{hash_fields, split_high_low};
use crate::request::check_identifier;
use fen_terms::Currency;
use serde::{Deserialize, Serialize};

/// The largest amount of a message or a reservation, in minor units.
pub(super) const AMOUNT_MAX: u128 = 1_000_000_000_000_000;

/// The type of a message. The numbers are stored in the ledger.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Deserialize, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum CardMessageKind {
    #[serde(alias = "authorize")]
    Authorise = 1,
    #[serde(rename = "increment")]
    IncrementalAuth = 2,
    Capture = 3,
    Reverse = 4,
    Expire = 5,
    Refund = 6,
    /// A final capture without an authorisation.
    #[serde(rename = "present")]
    CaptureWithoutAuth = 7,
    ReverseRefund = 8,
    /// A request that is captured as soon as it is approved, such as a cash withdrawal.
    Purchase = 9,
    ReverseCapture = 10,
    /// An approval that the scheme or the processor gave in the bank's place.
    StandIn = 11,
}

impl CardMessageKind {
    pub(super) const ALL: [Self; 11] = [
        Self::Authorise,
        Self::IncrementalAuth,
        Self::Capture,
        Self::Reverse,
        Self::Expire,
        Self::Refund,
        Self::CaptureWithoutAuth,
        Self::ReverseRefund,
        Self::Purchase,
        Self::ReverseCapture,
        Self::StandIn,
    ];

    /// Returns whether the bank may decline the message. The other types report what has already happened.
    pub(super) fn is_declinable(self) -> bool {
        matches!(self, Self::Authorise | Self::IncrementalAuth | Self::Purchase)
    }

    /// Returns whether the message approves or captures money, which the rules for its merchant category govern.
    pub(super) fn is_spending(self) -> bool {
        self.is_declinable() || matches!(self, Self::StandIn | Self::Capture | Self::CaptureWithoutAuth)
    }

    /// Returns whether the money of a message goes to the cardholder.
    pub(super) fn is_credit(self) -> bool {
        matches!(self, Self::Refund | Self::ReverseCapture)
    }
}

/// A valid message, without its card and transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct CardMessage {
    /// The hash of the message's id, or zero for a step that the service added itself.
    pub(super) message_id_hash: u64,
    pub(super) kind: CardMessageKind,
    pub(super) amount: u128,
    pub(super) merchant_category: Option<u16>,
    /// Whether the message releases the reservation for good.
    pub(super) is_final: bool,
}

impl CardMessage {
    /// Records that the reservation timed out in the ledger, or that another client resolved it.
    pub(super) const RESERVATION_TIMED_OUT: Self = Self {
        message_id_hash: 0,
        kind: CardMessageKind::Expire,
        amount: 0,
        merchant_category: None,
        is_final: true,
    };

    /// Returns whether the service added this step to book a reversal, or to undo that.
    pub(super) fn is_adjustment(self) -> bool {
        self.message_id_hash == 0 && self.kind != CardMessageKind::Expire
    }
}

/// The body of `POST /v1/cards/messages`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct CardMessageRequest {
    id: String,
    #[serde(rename = "type")]
    kind: CardMessageKind,
    pub(super) card: String,
    pub(super) transaction: String,
    amount: Option<String>,
    currency: Option<String>,
    mcc: Option<String>,
    #[serde(rename = "final")]
    is_final: Option<bool>,
}

/// Parses an amount in major units, such as `12.50`.
fn parse_amount(text: &str, currency: Currency) -> Option<u128> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let decimals = usize::from(currency.decimals());
    let is_number = !whole.is_empty()
        && !text.ends_with('.')
        && fraction.len() <= decimals
        && whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit());
    format!("{whole}{fraction:0<decimals$}").parse().ok().filter(|amount| is_number && *amount <= AMOUNT_MAX)
}

impl CardMessageRequest {
    /// Validates the message for a card in `currency`.
    pub(super) fn validate(&self, currency: Currency) -> Result<CardMessage, InterbankError> {
        let invalid = InterbankError::field;
        check_identifier("id", &self.id)?;
        let kind = self.kind;
        if self.currency.as_deref().map_or(self.amount.is_some(), |code| code != currency.code()) {
            return Err(Invalid::Currency(currency).into());
        }
        let amount = match (&self.amount, kind) {
            (None, CardMessageKind::Reverse | CardMessageKind::Expire) => 0,
            (None, _) => return Err(invalid("amount", "is missing")),
            (Some(_), CardMessageKind::Expire) => {
                return Err(invalid("amount", "is not allowed in an expiry"));
            }
            (Some(text), _) => parse_amount(text, currency)
                .filter(|amount| *amount > 0 || kind == CardMessageKind::Authorise)
                .ok_or(Invalid::Amount(currency))?,
        };
        let merchant_category = match &self.mcc {
            Some(text) => {
                Some(parse_merchant_category(text).ok_or_else(|| invalid("mcc", "must be four digits"))?)
            }
            None if kind.is_spending() => return Err(invalid("mcc", "is missing")),
            None => None,
        };
        let is_final = match (kind, self.is_final) {
            (CardMessageKind::Capture, is_final) => is_final == Some(true),
            (_, Some(_)) => return Err(invalid("final", "is allowed only in a capture")),
            (CardMessageKind::CaptureWithoutAuth | CardMessageKind::Purchase, None) => true,
            (_, None) => self.amount.is_none(),
        };
        let message_id_hash = split_high_low(hash_fields(&[b"message", self.id.as_bytes()])).0.max(1);
        Ok(CardMessage { message_id_hash, kind, amount, merchant_category, is_final })
    }
}
