//! Card and wallet authorisations: a JSON API for a card processor, on the ledger's reservations.
//!
//! ```text
//! JSON -> message.rs      a valid message
//!      -> registry.rs     the card: its account, programme and status
//!      -> transaction.rs  plans for the message, given the steps so far and the rules of config.rs
//!      -> history.rs      one linked chain: the record of the step, and the transfers of its plan
//! ```
//!
//! **Invariants.** All state is in the ledger. A message has at most one step, which is posted atomically with its
//! transfers, so it takes effect once, whichever instances receive it and wherever they stop. The settlement account is
//! credited with every capture and debited with every refund, in full, and a reversal of either undoes that.
//!
//! **Not implemented.** ISO 8583, currency conversion, partial approvals, fees and chargebacks.

pub(crate) mod arguments;
mod config;
mod history;
mod message;
#[cfg(test)]
mod model_tests;
mod registry;
#[cfg(test)]
mod test_bank;
#[cfg(test)]
mod tests;
mod token;
mod transaction;

pub(crate) use config::CardsConfig;

use crate::error::{InterbankError, Invalid};
use crate::record_log::RecordLogLedger;
use crate::request::{ApiRequest, check_identifier, to_response};
use arguments::CardCommand;
use config::ProgrammeId;
use fen_book::AccountId;
use fen_connection::Connection;
use fen_payments::values::format_decimal;
use fen_terms::Currency;
use history::CardTransactionHistory;
use message::CardMessageRequest;
use registry::{BankCardAccounts, CardRegistry, CardState};
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;
use token::{CardToken, looks_like_card_number};
use transaction::{CardStep, CardTransaction, DeclineReason};

/// The card API. Any number of instances can serve the same cards.
pub(crate) struct CardService {
    config: CardsConfig,
    registry: CardRegistry,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct IssueCardRequest {
    card: String,
    account: String,
    programme: Option<String>,
}

/// Parses a body. A parser's error quotes the offending value, so it is withheld if that may be a card number.
fn parse_body<T: serde::de::DeserializeOwned>(request: &ApiRequest<'_>) -> Result<T, InterbankError> {
    request.parse_json_body().map_err(|error| {
        // The second test does not depend on how the parser quotes a value.
        let message = error.to_string();
        if message.split(['`', '"']).any(looks_like_card_number) || looks_like_card_number(&message) {
            Invalid::CardNumber.into()
        } else {
            error
        }
    })
}

fn transaction_totals_json(state: &CardTransaction, currency: Currency) -> Value {
    let amount = |amount| format_decimal(amount, currency.decimals());
    json!({
        "closed": state.is_closed,
        "currency": currency.code(),
        "approved": amount(state.approved_amount),
        "reserved": amount(state.reserved_amount),
        "captured": amount(state.captured_amount),
        "capture_reversed": amount(state.capture_reversed_amount),
        "refunded": amount(state.refunded_amount),
        "refund_reversed": amount(state.refund_reversed_amount),
        "suspense_debits": amount(state.suspense_debits),
        "suspense_credits": amount(state.suspense_credits),
    })
}

fn card_step_json(step: &CardStep, currency: Currency) -> Value {
    let result = match step.decline_reason {
        Some(_) => "declined",
        None if step.message.kind.is_declinable() => "approved",
        None => "accepted",
    };
    let amount = format_decimal(step.message.amount, currency.decimals());
    json!({"type": step.message.kind, "amount": amount, "result": result, "reason": step.decline_reason.map(DeclineReason::name)})
}

impl CardService {
    /// Creates the API. This does not contact the ledger.
    pub(crate) fn new(config: &CardsConfig, ledger: Arc<dyn RecordLogLedger>) -> Self {
        Self { config: config.clone(), registry: CardRegistry::new(ledger) }
    }

    /// Serves a request for a path under `/v1/cards`, and returns the HTTP status and body.
    pub(crate) fn handle_request(&self, request: &ApiRequest<'_>) -> (u16, Value) {
        to_response(self.route_request(request))
    }

    fn route_request(&self, request: &ApiRequest<'_>) -> Result<Value, InterbankError> {
        let segments = request.path_segments();
        let route = segments.strip_prefix(&["v1", "cards"]).ok_or(InterbankError::NotFound("route"))?;
        let card = match (request.method, route) {
            ("POST", ["messages"]) => return self.execute(&parse_body(request)?),
            ("GET", [card, "transactions", id]) => {
                return self.card_transaction_json(CardToken::parse(card)?, id);
            }
            ("POST", []) => self.issue_card(&parse_body(request)?)?,
            ("GET", [card]) => self.registry.load(CardToken::parse(card)?)?,
            ("POST", [card, "block"]) => self.registry.set_blocked(CardToken::parse(card)?, true)?,
            ("POST", [card, "unblock"]) => self.registry.set_blocked(CardToken::parse(card)?, false)?,
            _ => return Err(InterbankError::NotFound("route")),
        };
        let accounts = BankCardAccounts::for_currency(card.currency);
        let programme = (card.programme != ProgrammeId::default())
            .then(|| self.config.programme_name(card.programme).unwrap_or("(not configured)"));
        Ok(json!({
            "status": if card.is_blocked { "blocked" } else { "active" },
            "account": card.account.to_string(),
            "currency": card.currency.code(),
            "programme": programme,
            "settlement_account": format!("{:#x}", accounts.settlement.get()),
            "suspense_account": format!("{:#x}", accounts.suspense.get()),
        }))
    }

    fn issue_card(&self, request: &IssueCardRequest) -> Result<CardState, InterbankError> {
        let token = CardToken::parse(&request.card)?;
        let account: AccountId =
            request.account.parse().map_err(|_| InterbankError::field("account", "must be an account id"))?;
        let programme = request.programme.as_deref().map(ProgrammeId::from_name);
        if programme.is_some_and(|programme| self.config.programme_name(programme).is_none()) {
            return Err(InterbankError::field("programme", "is not configured"));
        }
        self.registry.register_card(token, account, programme.unwrap_or_default())
    }

    fn execute(&self, request: &CardMessageRequest) -> Result<Value, InterbankError> {
        let card = self.registry.load(CardToken::parse(&request.card)?)?;
        let message = request.validate(card.currency)?;
        let mut history = CardTransactionHistory::load(&*self.registry.ledger, card, &request.transaction)?;
        let ((step, state), is_duplicate) = history.execute(message, &self.config)?;
        let mut response = card_step_json(&step, card.currency);
        response["duplicate"] = is_duplicate.into();
        response["transaction"] = transaction_totals_json(&state, card.currency);
        Ok(response)
    }

    fn card_transaction_json(&self, token: CardToken, id: &str) -> Result<Value, InterbankError> {
        let card = self.registry.load(token)?;
        let history = CardTransactionHistory::load(&*self.registry.ledger, card, id)?;
        if history.entries.is_empty() {
            return Err(InterbankError::NotFound("transaction"));
        }
        let mut state = history.current_state();
        if state.reserved_amount > 0 {
            // An expiry is recorded as a step only when the next message arrives, so check whether the reservation
            // still exists.
            let ledger: &dyn Connection = &*self.registry.ledger;
            let pendings = ledger.account_position(card.account)?.map(|position| position.pendings);
            if !pendings.iter().flatten().any(|pending| pending.id == history.latest_reservation_id) {
                (state.reserved_amount, state.is_closed) = (0, true);
            }
        }
        let mut response = transaction_totals_json(&state, card.currency);
        response["reference"] = history.transaction_hash.to_string().into();
        response["steps"] =
            history.entries.iter().map(|(step, _)| card_step_json(step, card.currency)).collect();
        Ok(response)
    }
}

/// Returns the method, path and body of the request for a command. A card number is rejected before it is sent.
pub(crate) fn http_request_for_card_command(
    command: &CardCommand,
) -> Result<(&'static str, String, Vec<u8>), InterbankError> {
    let (CardCommand::Issue { card, .. }
    | CardCommand::Block { card }
    | CardCommand::Unblock { card }
    | CardCommand::Show { card, .. }) = command;
    CardToken::parse(card)?;
    Ok(match command {
        CardCommand::Issue { account, programme, .. } => {
            let body = json!({"card": card, "account": account, "programme": programme});
            ("POST", "/v1/cards".to_owned(), body.to_string().into_bytes())
        }
        CardCommand::Block { .. } => ("POST", format!("/v1/cards/{card}/block"), Vec::new()),
        CardCommand::Unblock { .. } => ("POST", format!("/v1/cards/{card}/unblock"), Vec::new()),
        CardCommand::Show { transaction: None, .. } => ("GET", format!("/v1/cards/{card}"), Vec::new()),
        CardCommand::Show { transaction: Some(id), .. } => {
            check_identifier("transaction", id)?;
            ("GET", format!("/v1/cards/{card}/transactions/{id}"), Vec::new())
        }
    })
}
