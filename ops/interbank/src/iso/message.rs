//! The content of each message type. Identifiers have 1 to 35 characters unless stated otherwise.

use super::reason::Reason;
use super::values::{Agent, CurrencyAmount, Party};
use jiff::Timestamp;
use jiff::civil::Date;
use std::borrow::Cow;

/// A message of any supported type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsoMessage {
    /// The sender's id for the message.
    pub id: String,
    /// The creation time. It is written in milliseconds.
    pub created_at: Timestamp,
    /// The instructing agent.
    pub from: Agent,
    /// The instructed agent.
    pub to: Agent,
    /// The receiver in the business application header: the next stop on the way to `to`.
    pub via: Agent,
    /// The content.
    pub body: IsoMessageBody,
}

/// The content of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IsoMessageBody {
    /// pacs.008.
    Transfers(Vec<CreditTransfer>),
    /// pacs.002.
    Statuses(Vec<TransactionStatus>),
    /// pacs.004.
    Returns(Vec<PaymentReturn>),
    /// pacs.028.
    StatusRequests(Vec<StatusRequest>),
    /// camt.056.
    Recalls(Vec<RecallRequest>),
    /// camt.029.
    RecallResolutions(Vec<RecallResolution>),
    /// camt.053, or the reports with entries in the Federal Reserve's camt.052.
    Statements(Vec<SettlementStatement>),
    /// camt.054, which has no balances, or any other camt.052.
    Notifications(Vec<SettlementStatement>),
    /// admi.002.
    Rejection(MessageRejection),
    /// admi.004: the code and the parameters of an event.
    Broadcast(String),
    /// admi.007.
    Receipt(Receipt),
}

impl IsoMessageBody {
    /// Returns the message type.
    pub fn kind(&self) -> IsoMessageKind {
        match self {
            Self::Transfers(_) => IsoMessageKind::Transfer,
            Self::Statuses(_) => IsoMessageKind::Status,
            Self::Returns(_) => IsoMessageKind::Return,
            Self::StatusRequests(_) => IsoMessageKind::StatusRequest,
            Self::Recalls(_) => IsoMessageKind::Recall,
            Self::RecallResolutions(_) => IsoMessageKind::RecallResolution,
            Self::Statements(_) => IsoMessageKind::Statement,
            Self::Notifications(_) => IsoMessageKind::DebitCreditNotification,
            Self::Rejection(_) => IsoMessageKind::Rejection,
            Self::Broadcast(_) => IsoMessageKind::Broadcast,
            Self::Receipt(_) => IsoMessageKind::Receipt,
        }
    }
}

/// A message type, without its version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum IsoMessageKind {
    /// pacs.008.
    Transfer,
    /// pacs.002.
    Status,
    /// pacs.004.
    Return,
    /// pacs.028.
    StatusRequest,
    /// camt.056.
    Recall,
    /// camt.029.
    RecallResolution,
    /// camt.053.
    Statement,
    /// camt.054.
    DebitCreditNotification,
    /// admi.002.
    Rejection,
    /// camt.052.
    Report,
    /// admi.004.
    Broadcast,
    /// admi.007.
    Receipt,
}

impl IsoMessageKind {
    /// Each type with the element inside `Document` and its supported versions, in the order of the variants.
    const ALL: [(Self, &'static str, &'static [&'static str]); 12] = [
        (Self::Transfer, "FIToFICstmrCdtTrf", &["pacs.008.001.08"]),
        (Self::Status, "FIToFIPmtStsRpt", &["pacs.002.001.10"]),
        (Self::Return, "PmtRtr", &["pacs.004.001.09", "pacs.004.001.10"]),
        (Self::StatusRequest, "FIToFIPmtStsReq", &["pacs.028.001.03"]),
        (Self::Recall, "FIToFIPmtCxlReq", &["camt.056.001.08"]),
        (Self::RecallResolution, "RsltnOfInvstgtn", &["camt.029.001.09"]),
        (Self::Statement, "BkToCstmrStmt", &["camt.053.001.08"]),
        (Self::DebitCreditNotification, "BkToCstmrDbtCdtNtfctn", &["camt.054.001.08"]),
        (Self::Rejection, "admi.002.001.01", &["admi.002.001.01"]),
        (Self::Report, "BkToCstmrAcctRpt", &["camt.052.001.08"]),
        (Self::Broadcast, "SysEvtNtfctn", &["admi.004.001.02"]),
        (Self::Receipt, "RctAck", &["admi.007.001.01"]),
    ];

    /// Returns the type of a message name in any version, such as `pacs.008.001.08` or `pacs.008`.
    pub fn from_message_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().map(|(kind, ..)| kind).find(|kind| name.starts_with(kind.name()))
    }

    pub(super) fn from_root_element_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|(_, root, _)| *root == name).map(|(kind, ..)| kind)
    }

    /// Returns the name without a version, such as `pacs.008`.
    pub fn name(self) -> &'static str {
        &self.supported_versions()[0][.."pacs.008".len()]
    }

    /// Returns the full names of the supported versions, oldest first.
    pub fn supported_versions(self) -> &'static [&'static str] {
        Self::ALL[self as usize].2
    }

    pub(super) fn root_element_name(self) -> &'static str {
        Self::ALL[self as usize].1
    }
}

/// A credit transfer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CreditTransfer {
    /// The id that only the sender and the receiver of this message use for the transfer.
    pub instruction_id: Option<String>,
    /// The debtor's id for the payment.
    pub end_to_end_id: String,
    /// The id that is unique at the debtor's bank. If a received transfer has no `TxId`, this is its UETR
    /// without hyphens, its instruction id or its end-to-end id, in that order.
    pub transaction_id: String,
    /// The unique end-to-end transaction reference, a version 4 UUID.
    pub uetr: Option<String>,
    /// The amount settled between the banks.
    pub amount: CurrencyAmount,
    /// The settlement date.
    pub settlement_date: Option<Date>,
    /// The time at which the debtor's bank accepted the order. An instant scheme's timeouts start here.
    pub accepted_at: Option<Timestamp>,
    /// The payer.
    pub debtor: Party,
    /// The payee.
    pub creditor: Party,
    /// The name of the party that ordered the payment for the payer.
    pub initiator: Option<String>,
    /// Every name in a received transfer, including those of other banks and of the parties to an invoice.
    pub party_names: Vec<String>,
    /// The purpose code, such as `LOAN`.
    pub purpose: Option<String>,
    /// Unstructured remittance information, up to 140 characters. The reader joins several lines.
    pub remittance: Option<String>,
    /// The creditor's structured reference.
    pub creditor_reference: Option<String>,
}

/// A reference to an earlier transaction or message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OriginalReference {
    /// The id of the earlier message. Empty if the sender omitted it.
    pub message_id: String,
    /// The name of the earlier message, such as `pacs.008.001.08`. Empty if the sender omitted it.
    pub message_name: String,
    /// See [`CreditTransfer::instruction_id`].
    pub instruction_id: Option<String>,
    /// See [`CreditTransfer::end_to_end_id`].
    pub end_to_end_id: Option<String>,
    /// A [`CreditTransfer::transaction_id`] or [`PaymentReturn::id`]. `None` refers to the whole message.
    pub transaction_id: Option<String>,
    /// See [`CreditTransfer::uetr`].
    pub uetr: Option<String>,
    /// The original amount.
    pub amount: Option<CurrencyAmount>,
    /// The original settlement date.
    pub settlement_date: Option<Date>,
    /// The time at which the original was accepted, or else created.
    pub sent_at: Option<Timestamp>,
    /// The payer, whose bank assigned the transaction id. The reader returns only the bank.
    pub debtor: Party,
    /// The payee. The reader does not return it.
    pub creditor: Party,
}

/// A transaction or group status of up to 4 characters. The scheme defines which ones mean that a payment has settled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatusCode(Cow<'static, str>);

impl StatusCode {
    /// Credited to the creditor.
    pub const CREDITED: Self = Self(Cow::Borrowed("ACCC"));
    /// Settled, but not yet credited to the creditor.
    pub const ACCEPTED_WITHOUT_POSTING: Self = Self(Cow::Borrowed("ACWP"));
    /// The creditor's bank has blocked the money.
    pub const BLOCKED: Self = Self(Cow::Borrowed("BLCK"));
    /// Not decided yet.
    pub const PENDING: Self = Self(Cow::Borrowed("PDNG"));
    /// Rejected.
    pub const REJECTED: Self = Self(Cow::Borrowed("RJCT"));

    /// Returns the status with the given code.
    pub fn new(code: &str) -> Self {
        Self(code.to_owned().into())
    }

    /// Returns the code.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// The status of a transfer, a return or a whole message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionStatus {
    /// The subject of the status.
    pub original: OriginalReference,
    /// The status.
    pub code: StatusCode,
    /// The reason for a rejection.
    pub reason: Option<Reason>,
    /// The date on which the transaction actually settled.
    pub settlement_date: Option<Date>,
}

/// The return of a settled transfer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PaymentReturn {
    /// The id that is unique at the returning bank.
    pub id: String,
    /// The returned transfer.
    pub original: OriginalReference,
    /// The returned amount, which may be less than the original one.
    pub amount: CurrencyAmount,
    /// The settlement date of the return.
    pub settlement_date: Option<Date>,
    /// The reason.
    pub reason: Reason,
    /// Every name in a received return, including those in its chain and in its copy of the transfer.
    pub party_names: Vec<String>,
}

/// A request for the status of a transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatusRequest {
    /// The request's id.
    pub id: String,
    /// The transaction.
    pub original: OriginalReference,
}

/// A request to return a settled transfer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecallRequest {
    /// The recall's id.
    pub id: String,
    /// The recalled transfer.
    pub original: OriginalReference,
    /// The reason, such as `DUPL`, `TECH`, `FRAD` or `CUST`.
    pub reason: Reason,
}

/// The response to a recall. It moves no money: an accepted recall is followed by a [`PaymentReturn`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecallResolution {
    /// The response's id.
    pub id: String,
    /// The [`RecallRequest::id`].
    pub recall_id: Option<String>,
    /// The recalled transfer.
    pub original: OriginalReference,
    /// The decision.
    pub outcome: RecallOutcome,
    /// The reason for a rejection.
    pub reason: Option<Reason>,
}

/// The decision on a recall.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecallOutcome {
    /// The payment will be returned.
    Accepted,
    /// No decision has been made.
    Pending,
    /// The payment will not be returned.
    Rejected,
}

/// A statement or notification for the bank's settlement account.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SettlementStatement {
    /// The statement's id.
    pub id: String,
    /// The day that the entries are for, or that of the closing balance.
    pub date: Option<Date>,
    /// The booked balance after the entries.
    pub closing_balance: Option<StatementBalance>,
    /// One entry for each transaction.
    pub entries: Vec<SettlementEntry>,
}

/// A balance in a statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StatementBalance {
    /// The absolute amount.
    pub amount: CurrencyAmount,
    /// Whether the balance is in the bank's favour.
    pub is_credit: bool,
}

/// One transaction in a statement. The reader splits a batch entry if its details add up to its amount.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SettlementEntry {
    /// The absolute amount.
    pub amount: CurrencyAmount,
    /// Whether the entry increases the bank's position.
    pub is_credit: bool,
    /// Whether the entry is booked, as opposed to pending or informational.
    pub is_booked: bool,
    /// The id of the message that carried the transaction.
    pub message_id: Option<String>,
    /// The name of that message.
    pub message_name: Option<String>,
    /// A [`CreditTransfer::transaction_id`] or [`PaymentReturn::id`].
    pub transaction_id: Option<String>,
}

/// The rejection of a message that could not be read. It does not tell the outcome of any payment, because
/// another copy of the message may have arrived intact.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MessageRejection {
    /// The id of the rejected message, or another reference if the id was unreadable.
    pub reference: String,
    /// The reason.
    pub reason: Reason,
}

/// The acknowledgement that a message which moves no money has arrived.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receipt {
    /// The id of that message.
    pub message_id: String,
    /// Its name.
    pub message_name: Option<String>,
    /// `TS01` if the clearing house has it, or `TS02` if the other bank has.
    pub code: String,
}
