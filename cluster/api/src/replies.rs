//! Encodes and decodes the replies that a shard's ledger returns for the commands in its log.
//!
//! Account and transfer results are packed into 16 bytes each. All other replies use the protocol's messages, which the
//! gateway (the part of a node that serves clients) forwards unchanged.

use crate::mapping::MessageField as _;
use crate::records::{self, PackedResult, RESULT_BYTES};
use crate::wire;
use bytes::{BufMut as _, Bytes, BytesMut};
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::day_end::DayEndReply;
use fen_book::loan::product_status::ProductStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::{
    Balances, BusinessDate, ChainOutcome, CreateAccountStatus, CreateTransferStatus, OpeningStatus, Reply,
    SetLimitStatus, Timestamp, TimestampedStatus, TransferOutcomeWithBalances,
};
use prost::Message;

/// The protobuf tag before each result in a list: field 1, length-delimited.
const RESULTS_PROTOBUF_TAG: u8 = 1 << 3 | 2;
/// The typical encoded size of a result, including its tag and length.
const TYPICAL_ENCODED_RESULT_BYTES: usize = 24;

/// Encodes the ledger's reply to a command.
pub fn encode_reply(reply: &Reply) -> Bytes {
    match reply {
        Reply::Accounts(outcomes) => pack_outcomes(outcomes, CreateAccountStatus::number),
        Reply::Transfers(outcomes) => pack_outcomes(outcomes, CreateTransferStatus::number),
        Reply::Receipts(receipts) => encode_message(&wire::TransferReceipts {
            receipts: receipts.iter().map(encode_transfer_receipt).collect(),
        }),
        Reply::Openings(outcomes) => encode_message(&wire::AccountOpeningResults {
            openings: outcomes.iter().map(encode_account_opening_result).collect(),
        }),
        Reply::Limits(outcomes) => {
            encode_outcomes_as_protobuf(outcomes, |status: &SetLimitStatus| (status.number(), status.name()))
        }
        Reply::ChainEnds(outcomes) => encode_message(&wire::PendingChainResults {
            results: outcomes.iter().map(encode_chain_result).collect(),
        }),
        Reply::Loans(reply) => encode_loan_reply(reply),
        Reply::Agreements(outcomes) => {
            encode_outcomes_as_protobuf(outcomes, |status: &AgreementStatus| (status.number(), status.name()))
        }
        // Only an embedded ledger executes payment file registry commands, so no network request has this reply.
        Reply::Batch(_) | Reply::Done => Bytes::new(),
    }
}

fn encode_message(message: &impl Message) -> Bytes {
    Bytes::from(message.encode_to_vec())
}

fn pack_outcomes<S: Copy>(outcomes: &[TimestampedStatus<S>], number: impl Fn(S) -> u16) -> Bytes {
    let mut packed = BytesMut::with_capacity(outcomes.len() * RESULT_BYTES);
    for outcome in outcomes {
        let result = PackedResult { timestamp: outcome.timestamp, status: number(outcome.status) };
        records::pack_result(&mut packed, result);
    }
    packed.freeze()
}

/// Encodes outcomes as [`wire::Results`], which is also a valid [`wire::LoanCommandReply`] to loan commands. Each
/// result is encoded directly, because building a list with an allocated name per result would dominate the
/// cost.
fn encode_outcomes_as_protobuf<S>(
    outcomes: &[TimestampedStatus<S>],
    describe_status: impl Fn(&S) -> (u16, &'static str),
) -> Bytes {
    let mut bytes = BytesMut::with_capacity(outcomes.len() * TYPICAL_ENCODED_RESULT_BYTES);
    let mut entry = wire::Result::default();
    for TimestampedStatus { timestamp, status } in outcomes {
        let (number, name) = describe_status(status);
        (entry.timestamp, entry.status) = (timestamp.get(), u32::from(number));
        entry.name.clear();
        entry.name.push_str(name);
        bytes.put_u8(RESULTS_PROTOBUF_TAG);
        entry.encode_length_delimited(&mut bytes).expect("the buffer grows as needed");
    }
    bytes.freeze()
}

fn to_wire_result(timestamp: Timestamp, status: u16, name: &str) -> wire::Result {
    wire::Result { timestamp: timestamp.get(), status: u32::from(status), name: name.to_owned() }
}

fn encode_transfer_receipt(receipt: &TransferOutcomeWithBalances) -> wire::TransferReceipt {
    let TimestampedStatus { timestamp, status } = receipt.outcome;
    wire::TransferReceipt {
        timestamp: timestamp.get(),
        status: u32::from(status.number()),
        name: status.name().to_owned(),
        debit: receipt.debit.as_ref().map(encode_balances),
        credit: receipt.credit.as_ref().map(encode_balances),
    }
}

/// Converts balances to their wire message.
pub fn encode_balances(balances: &Balances) -> wire::Balances {
    balances.to_wire()
}

/// Converts a wire message to balances.
pub fn decode_balances(message: wire::Balances) -> Balances {
    Balances::from_wire(&message).unwrap_or_default()
}

fn encode_account_opening_result(outcome: &TimestampedStatus<OpeningStatus>) -> wire::AccountOpeningResult {
    let OpeningStatus { account, transfer } = outcome.status;
    wire::AccountOpeningResult {
        timestamp: outcome.timestamp.get(),
        status: u32::from(account.number()),
        name: account.name().to_owned(),
        transfer_status: transfer.map(|status| u32::from(status.number())),
        transfer_name: transfer.map_or_else(String::new, |status| status.name().to_owned()),
    }
}

fn encode_chain_result(chain_outcome: &ChainOutcome) -> wire::PendingChainResult {
    let TimestampedStatus { timestamp, status } = chain_outcome.outcome;
    wire::PendingChainResult {
        timestamp: timestamp.get(),
        status: u32::from(status.number()),
        name: status.name().to_owned(),
        members: chain_outcome.members,
    }
}

fn encode_loan_reply(reply: &LoanReply) -> Bytes {
    match reply {
        LoanReply::Product(outcome) => {
            encode_outcomes_as_protobuf(std::slice::from_ref(outcome), |status: &ProductStatus| {
                (status.number(), status.name())
            })
        }
        LoanReply::Orders(outcomes) => {
            encode_outcomes_as_protobuf(outcomes, |status: &LoanStatus| (status.number(), status.name()))
        }
        LoanReply::DayEnd(step) => {
            let TimestampedStatus { timestamp, status } = step.outcome;
            let day_end = wire::DayEndStepResult {
                result: Some(to_wire_result(timestamp, status.number(), status.name())),
                business_date: step.business_date.get(),
                loans: u64::from(step.loans),
                is_done: step.is_done,
            };
            encode_message(&wire::LoanCommandReply { results: Vec::new(), day_end: Some(day_end) })
        }
    }
}

fn decode_status_number<S>(number: u32, from_number: impl Fn(u16) -> Option<S>) -> Option<S> {
    u16::try_from(number).ok().and_then(from_number)
}

fn decode_outcome<S>(
    timestamp: u64,
    number: u32,
    from_number: impl Fn(u16) -> Option<S>,
) -> Option<TimestampedStatus<S>> {
    Some(TimestampedStatus {
        timestamp: Timestamp::new(timestamp),
        status: decode_status_number(number, from_number)?,
    })
}

/// Decodes a transfer's outcome with the resulting balances of both accounts. Returns `None` if this release does not
/// know the status.
pub fn decode_transfer_receipt(message: &wire::TransferReceipt) -> Option<TransferOutcomeWithBalances> {
    let outcome = decode_outcome(message.timestamp, message.status, CreateTransferStatus::from_number)?;
    Some(TransferOutcomeWithBalances {
        outcome,
        debit: message.debit.map(decode_balances),
        credit: message.credit.map(decode_balances),
    })
}

/// Decodes the result of an account opening. Returns `None` if this release does not know its statuses.
pub fn decode_account_opening_result(
    message: &wire::AccountOpeningResult,
) -> Option<TimestampedStatus<OpeningStatus>> {
    let account = decode_status_number(message.status, CreateAccountStatus::from_number)?;
    let transfer = match message.transfer_status {
        Some(number) => Some(decode_status_number(number, CreateTransferStatus::from_number)?),
        None => None,
    };
    let status = OpeningStatus { account, transfer };
    Some(TimestampedStatus { timestamp: Timestamp::new(message.timestamp), status })
}

/// Decodes the result of an overdraft limit change. Returns `None` if this release does not know its status.
pub fn decode_limit_change_result(message: &wire::Result) -> Option<TimestampedStatus<SetLimitStatus>> {
    decode_outcome(message.timestamp, message.status, SetLimitStatus::from_number)
}

/// Decodes the reply to a loan command. Returns `None` if it does not match the command or has a status that
/// this release does not know.
pub fn decode_loan_reply(command: &LoanCommand, reply: &wire::LoanCommandReply) -> Option<LoanReply> {
    match command {
        LoanCommand::PutProduct(_) => {
            reply.results.first().and_then(decode_loan_product_outcome).map(LoanReply::Product)
        }
        LoanCommand::Orders(orders) if orders.len() == reply.results.len() => {
            reply.results.iter().map(decode_loan_outcome).collect::<Option<_>>().map(LoanReply::Orders)
        }
        LoanCommand::Orders(_) => None,
        LoanCommand::DayEnd { .. } => {
            reply.day_end.as_ref().and_then(decode_day_end_reply).map(LoanReply::DayEnd)
        }
    }
}

/// Decodes the result of a loan event. Returns `None` if this release does not know its status.
pub fn decode_loan_outcome(message: &wire::Result) -> Option<TimestampedStatus<LoanStatus>> {
    decode_outcome(message.timestamp, message.status, LoanStatus::from_number)
}

/// Decodes the result of a loan product command, whose status is identified by name instead of by number.
pub fn decode_loan_product_outcome(message: &wire::Result) -> Option<TimestampedStatus<ProductStatus>> {
    let status = ProductStatus::from_name(&message.name)?;
    Some(TimestampedStatus { timestamp: Timestamp::new(message.timestamp), status })
}

/// Decodes the result of one step of day-end, the process that closes a business date.
pub fn decode_day_end_reply(message: &wire::DayEndStepResult) -> Option<DayEndReply> {
    Some(DayEndReply {
        outcome: decode_loan_outcome(message.result.as_ref()?)?,
        is_done: message.is_done,
        business_date: BusinessDate::new(message.business_date),
        loans: u32::try_from(message.loans).unwrap_or(u32::MAX),
    })
}

/// Decodes one result of an agreement command: a deposit product, an account operation (such as opening a deposit) or a
/// loan with its credit decision. Returns `None` if this release does not know its status.
pub fn decode_agreement_result(message: &wire::Result) -> Option<TimestampedStatus<AgreementStatus>> {
    decode_outcome(message.timestamp, message.status, AgreementStatus::from_number)
}

/// Decodes the result of posting or voiding a linked chain of pending transfers. Returns `None` if this release does
/// not know its status.
pub fn decode_chain_result(message: &wire::PendingChainResult) -> Option<ChainOutcome> {
    let outcome = decode_outcome(message.timestamp, message.status, CreateTransferStatus::from_number)?;
    Some(ChainOutcome { outcome, members: message.members })
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::Amount;

    #[test]
    fn replies_round_trip() {
        let outcome = |status| TimestampedStatus { timestamp: Timestamp::new(7), status };
        let with_debits = |posted| Balances { debits_posted: Amount::new(posted), ..Balances::default() };
        let receipts = vec![
            TransferOutcomeWithBalances {
                outcome: outcome(CreateTransferStatus::Created),
                debit: Some(with_debits(u128::MAX)),
                credit: Some(with_debits(0)),
            },
            TransferOutcomeWithBalances {
                outcome: outcome(CreateTransferStatus::ExceedsCredits),
                debit: None,
                credit: None,
            },
        ];
        let bytes = encode_reply(&Reply::Receipts(receipts.clone()));
        let decoded = wire::TransferReceipts::decode(bytes).unwrap();
        assert_eq!(
            decoded.receipts.iter().map(decode_transfer_receipt).collect::<Option<Vec<_>>>(),
            Some(receipts)
        );

        let rejected = OpeningStatus {
            account: CreateAccountStatus::OpeningBalanceRefused,
            transfer: Some(CreateTransferStatus::ExceedsCredits),
        };
        let openings = vec![TimestampedStatus { timestamp: Timestamp::new(9), status: rejected }];
        let decoded =
            wire::AccountOpeningResults::decode(encode_reply(&Reply::Openings(openings.clone()))).unwrap();
        assert_eq!(
            decoded.openings.iter().map(decode_account_opening_result).collect::<Option<Vec<_>>>(),
            Some(openings)
        );

        let loan_outcomes = [LoanStatus::Created, LoanStatus::ExceedsCredits];
        let loan_outcomes =
            loan_outcomes.map(|status| TimestampedStatus { timestamp: Timestamp::new(8), status }).to_vec();
        let decoded = wire::LoanCommandReply::decode(encode_reply(&Reply::Loans(LoanReply::Orders(
            loan_outcomes.clone(),
        ))))
        .unwrap();
        assert_eq!(
            decoded.results.iter().map(decode_loan_outcome).collect::<Option<Vec<_>>>(),
            Some(loan_outcomes)
        );
        assert!(
            decoded.results.iter().map(|result| &result.name).eq(["created", "exceeds_credits"]),
            "{decoded:?}"
        );

        let chain_outcomes =
            vec![ChainOutcome { outcome: outcome(CreateTransferStatus::Created), members: 3 }];
        let decoded =
            wire::PendingChainResults::decode(encode_reply(&Reply::ChainEnds(chain_outcomes.clone())))
                .unwrap();
        assert_eq!(
            decoded.results.iter().map(decode_chain_result).collect::<Option<Vec<_>>>(),
            Some(chain_outcomes)
        );
        assert_eq!(
            decode_transfer_receipt(&wire::TransferReceipt {
                status: 60_000,
                ..wire::TransferReceipt::default()
            }),
            None
        );
    }
}
