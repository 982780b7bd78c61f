//! Previews a command on a cluster. The same two messages travel from a client to a gateway, and from there to a shard.
//!
//! They are JSON, so that the `Execute` call can carry them. Binary parts are in base 64, and have the encoding of the
//! log or of a shard's reply.
//!
//! ```text
//! {"packed_preview":{"kind":2,"body":"…"}}
//! {"reply":"…","postings":"…","accounts":"…","loans":[{…}],"needs_approval":false}
//! ```

use crate::client::Client;
use crate::error::ClientError;
use crate::{records, replies, wire};
use data_encoding::{BASE64, HEXLOWER};
use fen_book::command::kind;
use fen_book::loan::command::LoanCommand;
use fen_book::{CreateAccountStatus, CreateTransferStatus, Reply};
use fen_ledger::Body;
use prost::Message as _;
use serde_json::{Value, json};
use zerocopy::{FromBytes, IntoBytes as _};

pub use fen_connection::{Preview, PreviewLine, format_payment_preview, take_preview_flag};

const REQUEST_PREFIX: &str = r#"{"packed_preview":"#;

impl Client {
    /// Returns what a command would do if it were executed now. Nothing is logged or changed.
    pub async fn preview(&self, command: &Body) -> Result<Preview, ClientError> {
        let response = self.execute(&encode_request(command)).await?;
        decode_response(command, &response).ok_or(ClientError::Garbled("malformed preview"))
    }
}

/// Encodes the request to preview a command.
pub fn encode_request(command: &Body) -> String {
    let (kind, body) = command.command().encode();
    json!({"packed_preview": {"kind": kind, "body": BASE64.encode(body)}}).to_string()
}

/// Decodes the result of [`encode_request`]. Returns `None` for any other text, and for a command that is internal.
pub fn decode_request(text: &str) -> Option<Body> {
    let request: Value = serde_json::from_str(text.strip_prefix(REQUEST_PREFIX)?.strip_suffix('}')?).ok()?;
    decode_command(request["kind"].as_u64()?, decode_bytes(&request["body"])?)
}

/// Decodes the content of a proposal. Returns `None` unless it is a command to the ledger.
pub fn decode_proposed_command(content: &str) -> Option<Body> {
    let content: Value = serde_json::from_str(content).ok()?;
    let from_hex = |digits: &Value| HEXLOWER.decode(digits.as_str()?.as_bytes()).ok();
    let records = &content["records"];
    (from_hex(&content["loans"]).map(Body::Loans))
        .or_else(|| from_hex(&content["agreements"]).map(Body::Agreements))
        .or_else(|| decode_command(records["kind"].as_u64()?, from_hex(&records["records"])?))
}

fn decode_command(kind_number: u64, body: Vec<u8>) -> Option<Body> {
    Some(match u16::try_from(kind_number).ok()? {
        kind::CREATE_ACCOUNTS => Body::Accounts(decode_records(&body)?),
        kind::CREATE_TRANSFERS => Body::Transfers(decode_records(&body)?),
        kind::CREATE_TRANSFERS_WITH_BALANCES => Body::TransfersWithBalances(decode_records(&body)?),
        kind::OPEN_ACCOUNTS => Body::Openings(decode_records(&body)?),
        kind::SET_LIMITS => Body::Limits(decode_records(&body)?),
        kind::END_CHAINS => Body::ChainEnds(decode_records(&body)?),
        kind::LOANS => Body::Loans(body),
        kind::AGREEMENTS => Body::Agreements(body),
        kind::PAYMENT_FILE_COMMAND => Body::Batch(body),
        _internal => return None,
    })
}

/// Encodes a preview.
pub fn encode_response(preview: &Preview) -> String {
    json!({
        "reply": BASE64.encode(&replies::encode_reply(&preview.reply)),
        "postings": BASE64.encode(preview.postings.as_bytes()),
        "accounts": BASE64.encode(preview.accounts.as_bytes()),
        "loans": preview.loans,
        "needs_approval": preview.needs_approval,
    })
    .to_string()
}

/// Decodes the preview of a command. Returns `None` if it is malformed or has a status that this release does not know.
pub fn decode_response(command: &Body, text: &str) -> Option<Preview> {
    let mut response: Value = serde_json::from_str(text).ok()?;
    Some(Preview {
        reply: decode_reply(command, &decode_bytes(&response["reply"])?)?,
        postings: decode_records(&decode_bytes(&response["postings"])?)?,
        accounts: decode_records(&decode_bytes(&response["accounts"])?)?,
        loans: serde_json::from_value(response.get_mut("loans")?.take()).ok()?,
        needs_approval: response["needs_approval"].as_bool()?,
    })
}

fn decode_bytes(text: &Value) -> Option<Vec<u8>> {
    BASE64.decode(text.as_str()?.as_bytes()).ok()
}

fn decode_records<T: FromBytes>(bytes: &[u8]) -> Option<Vec<T>> {
    bytes.chunks(size_of::<T>()).map(|record| T::read_from_bytes(record).ok()).collect()
}

/// The inverse of [`replies::encode_reply`].
fn decode_reply(command: &Body, bytes: &[u8]) -> Option<Reply> {
    fn each<M, T>(messages: &[M], decode: impl Fn(&M) -> Option<T>) -> Option<Vec<T>> {
        messages.iter().map(decode).collect()
    }

    Some(match command {
        Body::Accounts(_) => Reply::Accounts(records::decode_outcomes(
            &records::unpack_results(bytes)?,
            CreateAccountStatus::from_number,
        )?),
        Body::Transfers(_) => Reply::Transfers(records::decode_outcomes(
            &records::unpack_results(bytes)?,
            CreateTransferStatus::from_number,
        )?),
        Body::TransfersWithBalances(_) => Reply::Receipts(each(
            &wire::TransferReceipts::decode(bytes).ok()?.receipts,
            replies::decode_transfer_receipt,
        )?),
        Body::Openings(_) => Reply::Openings(each(
            &wire::AccountOpeningResults::decode(bytes).ok()?.openings,
            replies::decode_account_opening_result,
        )?),
        Body::Limits(_) => Reply::Limits(each(
            &wire::Results::decode(bytes).ok()?.results,
            replies::decode_limit_change_result,
        )?),
        Body::ChainEnds(_) => Reply::ChainEnds(each(
            &wire::PendingChainResults::decode(bytes).ok()?.results,
            replies::decode_chain_result,
        )?),
        Body::Loans(body) => Reply::Loans(replies::decode_loan_reply(
            &LoanCommand::decode(body).ok()?,
            &wire::LoanCommandReply::decode(bytes).ok()?,
        )?),
        Body::Agreements(_) => Reply::Agreements(each(
            &wire::Results::decode(bytes).ok()?.results,
            replies::decode_agreement_result,
        )?),
        Body::Pulse => Reply::Done,
        Body::Batch(_) | Body::Behave(_) | Body::Caller(_) => return None,
    })
}
