//! The record of a payment, as the store keeps it and as the API and the pages show it.

use crate::ids::{ConsumedTransferIdCounts, PaymentId};
use crate::iso;
use crate::machine::{DuplicateRejection, PaymentPhase, PaymentPosting, PaymentState};
use fen_book::TransferId;
use jiff::Timestamp;
use jiff::civil::Date;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{SystemTime, UNIX_EPOCH};

/// The length at which a history starts to drop lines from its middle.
const HISTORY_LINES_MAX: usize = 100;

/// Returns the time in milliseconds since 1970.
pub(crate) fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

pub(crate) fn timestamp_from_ms(ms: i64) -> Timestamp {
    Timestamp::from_millisecond(ms).unwrap_or_default()
}

/// Converts an amount for sums that can be negative.
pub(crate) fn saturating_to_i128(minor: u128) -> i128 {
    i128::try_from(minor).unwrap_or(i128::MAX)
}

/// The direction and type of a payment.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum PaymentKind {
    Outgoing,
    Incoming,
    OutgoingReturn,
    IncomingReturn,
}

impl PaymentKind {
    pub(crate) const fn is_outgoing(self) -> bool {
        matches!(self, Self::Outgoing | Self::OutgoingReturn)
    }

    /// Returns the type of the message that carries such a payment.
    pub(crate) const fn message_kind(self) -> iso::IsoMessageKind {
        match self {
            Self::Outgoing | Self::Incoming => iso::IsoMessageKind::Transfer,
            Self::OutgoingReturn | Self::IncomingReturn => iso::IsoMessageKind::Return,
        }
    }
}

/// The debtor or creditor.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct PaymentParty {
    pub(crate) name: String,
    pub(crate) account: String,
    pub(crate) bank: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) country: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) address: Vec<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) address_parts: BTreeMap<iso::AddressPart, String>,
    /// The party on whose behalf this one pays or is paid. It has only a name and an address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) ultimate: Option<Box<PaymentParty>>,
}

impl From<&iso::Party> for PaymentParty {
    fn from(party: &iso::Party) -> Self {
        Self {
            name: party.name.clone().unwrap_or_default(),
            account: party.account.as_ref().map_or_default(|account| account.id().to_owned()),
            bank: party.agent.id().to_owned(),
            country: party.country.clone(),
            address: party.address.clone(),
            address_parts: party.address_parts.clone(),
            ultimate: party.ultimate.as_deref().map(|ultimate| Box::new(ultimate.into())),
        }
    }
}

/// An ISO 20022 reason code with an explanation for staff. The explanation is never sent to another bank.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct PaymentReason {
    pub(crate) code: String,
    pub(crate) text: String,
}

impl PaymentReason {
    pub(crate) fn new(code: &str, text: impl Into<String>) -> Self {
        Self { code: code.to_owned(), text: text.into() }
    }
}

impl From<&iso::Reason> for PaymentReason {
    fn from(reason: &iso::Reason) -> Self {
        Self::new(&reason.code, reason.text.clone().unwrap_or_default())
    }
}

/// The progress of a recall.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RecallStatus {
    Open,
    Accepted,
    Rejected,
}

/// The latest recall of a payment: ours for an outgoing payment, the other bank's for an incoming one.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct PaymentRecall {
    pub(crate) id: String,
    pub(crate) reason: String,
    pub(crate) status: RecallStatus,
    /// The reason code of a rejection.
    #[serde(rename = "answer")]
    pub(crate) rejection_reason_code: Option<String>,
    #[serde(rename = "answer_by")]
    pub(crate) response_deadline: String,
}

/// A clerk's proposed outcome for a payment in doubt, without a message from the clearing house. A second clerk must
/// confirm it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct ProposedInDoubtOutcome {
    pub(crate) is_settled: bool,
    #[serde(rename = "by")]
    pub(crate) proposed_by: String,
}

/// One line of a payment's history.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PaymentHistoryEntry {
    pub(crate) at_ms: i64,
    pub(crate) text: String,
    /// The hash of the message that was sent or received.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "message")]
    pub(crate) message_hash: Option<String>,
    /// The id of the ledger transfer, as a UUID.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) transfer: Option<String>,
}

/// The details from the payer's order or the other bank's message. They never change.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct PaymentTerms {
    pub(crate) amount: u128,
    pub(crate) currency: String,
    pub(crate) debtor: PaymentParty,
    pub(crate) creditor: PaymentParty,
    pub(crate) end_to_end_id: String,
    pub(crate) remittance: Option<String>,
    pub(crate) reference: Option<String>,
    /// The name of the party that ordered the payment for the debtor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) initiator: Option<String>,
}

impl PaymentTerms {
    /// Returns the name of each party. A debtor or creditor who also has a further role on their side is named once.
    pub(crate) fn party_names(&self) -> Vec<&str> {
        let mut names = Vec::new();
        for (party, initiator) in [(&self.debtor, self.initiator.as_ref()), (&self.creditor, None)] {
            let further = party.ultimate.iter().map(|ultimate| &ultimate.name).chain(initiator);
            names.push(party.name.as_str());
            names.extend(further.filter(|name| !name.is_empty() && **name != party.name).map(String::as_str));
        }
        names
    }

    /// Returns whether a repeated order or message has these stored terms. Release 0.4.0 stored neither further
    /// parties nor the structure of an address, so a repetition may add those to terms that have none.
    pub(crate) fn is_repeated_by(&self, repeated: &Self) -> bool {
        let has_details = |terms: &Self| {
            let parties = [&terms.debtor, &terms.creditor];
            terms.initiator.is_some()
                || parties.iter().any(|party| party.ultimate.is_some() || !party.address_parts.is_empty())
        };
        let without_details = |terms: &Self| {
            let [debtor, creditor] = [&terms.debtor, &terms.creditor].map(|party| PaymentParty {
                address: Vec::new(),
                address_parts: BTreeMap::new(),
                ultimate: None,
                ..party.clone()
            });
            Self { debtor, creditor, initiator: None, ..terms.clone() }
        };
        self == repeated
            || (!has_details(self)
                && has_details(repeated)
                && without_details(self) == without_details(repeated))
    }
}

/// The ids by which messages refer to a payment.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub(crate) struct MessageReferences {
    pub(crate) message_id: String,
    pub(crate) transaction_id: String,
    pub(crate) instruction_id: Option<String>,
    pub(crate) uetr: Option<String>,
    pub(crate) settlement_date: Option<String>,
    /// For a received payment or return: when the other bank accepted it, or else created its message.
    pub(crate) original_ms: Option<i64>,
}

/// A payment's events other than its settlement. Empty for most payments.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct PaymentFollowUp {
    pub(crate) approved_by: Option<String>,
    /// For a return: the payment that it returns, and the reason code.
    #[serde(rename = "original")]
    pub(crate) original_payment_id: Option<PaymentId>,
    pub(crate) return_reason: Option<String>,
    /// The latest return of this payment, unless that was rejected.
    #[serde(rename = "returned_by")]
    pub(crate) latest_return_id: Option<PaymentId>,
    /// The sum of the settled returns.
    #[serde(rename = "returned")]
    pub(crate) returned_amount: u128,
    pub(crate) returns_rejected: u32,
    /// For an incoming return: whether the `returned_amount` of its payment does not include it yet.
    pub(crate) is_uncounted: bool,
    /// For an outgoing payment: the clearing house's first rejection with AM05.
    pub(crate) duplicate_rejection: Option<DuplicateRejection>,
    pub(crate) recall: Option<PaymentRecall>,
    #[serde(rename = "proposal")]
    pub(crate) proposed_outcome: Option<ProposedInDoubtOutcome>,
    /// Whether money in suspense waits only for screening, and then goes to the payment's account.
    pub(crate) awaits_screening: bool,
    /// For a payment that was accepted without posting: the latest status that the other bank has been sent.
    pub(crate) reported_status: Option<String>,
    /// The names in a received message that the terms may lack, such as those of banks or of a return's chain.
    pub(crate) quoted_names: Vec<String>,
    /// The ids of messages that were rejected as duplicates. A status for such a message does not apply to this
    /// payment.
    #[serde(rename = "duplicates")]
    pub(crate) duplicate_message_ids: Vec<String>,
    /// The reason why the ledger rejected a transfer that the payment requires. Cleared when a retry succeeds.
    #[serde(rename = "stalled")]
    pub(crate) stall_reason: Option<String>,
    pub(crate) consumed_ids: ConsumedTransferIdCounts,
    /// Whether the ledger may have transfers of this payment or return that the journal does not know.
    /// Searching for them needs every shard, so other payments skip the search.
    pub(crate) may_predate_journal: bool,
    /// The time whose date is in the id of an outgoing message, if the ledger has a record of it. Otherwise it is the
    /// time of the reservation.
    pub(crate) message_time_ms: Option<i64>,
}

impl PaymentFollowUp {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// A payment or return in either direction.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PaymentRecord {
    pub(crate) id: PaymentId,
    pub(crate) kind: PaymentKind,
    pub(crate) state: PaymentState,
    pub(crate) terms: PaymentTerms,
    pub(crate) references: MessageReferences,
    /// The customer's account: the payer of an outgoing payment, or the payee of an incoming one.
    pub(crate) account: u128,
    /// The loan that is paid out or repaid.
    pub(crate) loan: Option<u128>,
    pub(crate) order_id: Option<String>,
    pub(crate) ordered_by: Option<String>,
    pub(crate) reason: Option<PaymentReason>,
    /// For an outgoing payment that has been reserved, the ledger's time of that, which outlasts the journal.
    pub(crate) created_ms: i64,
    /// When the payment was sent or answered. The scheme's clock starts here.
    pub(crate) sent_ms: i64,
    /// When the last status request or recall was sent.
    #[serde(rename = "asked_ms")]
    pub(crate) last_inquiry_at_ms: i64,
    /// When the phase last changed.
    #[serde(rename = "changed_ms")]
    pub(crate) phase_changed_at_ms: i64,
    /// The clearing house's statement that lists the payment.
    #[serde(rename = "statement")]
    pub(crate) settlement_statement_id: Option<String>,
    #[serde(default, skip_serializing_if = "PaymentFollowUp::is_empty")]
    pub(crate) follow_up: PaymentFollowUp,
    pub(crate) history: Vec<PaymentHistoryEntry>,
}

impl PaymentRecord {
    /// Creates a record whose messages use the payment's own id.
    pub(crate) fn new(id: PaymentId, kind: PaymentKind, state: PaymentState, terms: PaymentTerms) -> Self {
        let now = now_ms();
        let references = MessageReferences {
            message_id: id.to_string(),
            transaction_id: id.to_string(),
            uetr: Some(id.to_uetr()),
            ..MessageReferences::default()
        };
        Self {
            id,
            kind,
            state,
            terms,
            references,
            account: 0,
            loan: None,
            order_id: None,
            ordered_by: None,
            reason: None,
            created_ms: now,
            sent_ms: now,
            last_inquiry_at_ms: 0,
            phase_changed_at_ms: now,
            settlement_statement_id: None,
            follow_up: PaymentFollowUp::default(),
            history: Vec::new(),
        }
    }

    /// Adds a line to the history and returns it.
    pub(crate) fn add_history_line(&mut self, text: impl Into<String>) -> &mut PaymentHistoryEntry {
        if self.history.len() >= HISTORY_LINES_MAX {
            self.history.remove(HISTORY_LINES_MAX / 2);
        }
        let index = self.history.len();
        self.history.push(PaymentHistoryEntry {
            at_ms: now_ms(),
            text: text.into(),
            message_hash: None,
            transfer: None,
        });
        &mut self.history[index]
    }

    /// Adds a line about a message to the history.
    pub(crate) fn add_message_to_history(&mut self, text: impl Into<String>, hash: &str) {
        self.add_history_line(text).message_hash = Some(hash.to_owned());
    }

    /// Returns the current id of one of the payment's ledger transfers.
    pub(crate) fn transfer_id(&self, posting: PaymentPosting) -> TransferId {
        self.id.transfer_id(posting, self.follow_up.consumed_ids)
    }

    /// Returns the values that `user_data_128` can have in the payment's transfers: its id and, for a return, the id of
    /// the returned payment.
    pub(crate) fn ledger_links(&self) -> BTreeSet<u128> {
        self.follow_up.original_payment_id.into_iter().chain([self.id]).map(PaymentId::get).collect()
    }

    /// Returns the party at the other bank.
    pub(crate) const fn counterparty(&self) -> &PaymentParty {
        if self.kind.is_outgoing() { &self.terms.creditor } else { &self.terms.debtor }
    }

    /// Returns the names to screen.
    pub(crate) fn party_names(&self) -> Vec<&str> {
        let own = self.terms.party_names();
        let quoted =
            self.follow_up.quoted_names.iter().map(String::as_str).filter(|name| !own.contains(name));
        own.iter().copied().chain(quoted).collect()
    }

    pub(crate) fn currency_amount(&self) -> iso::CurrencyAmount {
        iso::CurrencyAmount { minor: self.terms.amount, currency: self.terms.currency.clone() }
    }

    /// Returns the payment's effect on the settlement position.
    pub(crate) fn settlement_position_change(&self) -> i128 {
        if self.kind.is_outgoing() {
            -saturating_to_i128(self.terms.amount)
        } else {
            saturating_to_i128(self.terms.amount)
        }
    }

    pub(crate) fn settlement_date(&self) -> Option<Date> {
        self.references.settlement_date.as_deref()?.parse().ok()
    }

    pub(crate) fn unresolved_recall(&self) -> Option<&PaymentRecall> {
        self.follow_up.recall.as_ref().filter(|recall| recall.status == RecallStatus::Open)
    }

    /// Returns this bank's return of the payment while its result is outstanding.
    pub(crate) fn pending_return(&self) -> Option<PaymentId> {
        let follow_up = &self.follow_up;
        follow_up
            .latest_return_id
            .filter(|_| self.kind == PaymentKind::Incoming && follow_up.returned_amount == 0)
    }

    /// Returns whether this is an incoming return that has settled and must be counted against its payment.
    pub(crate) const fn must_be_counted(&self) -> bool {
        self.follow_up.is_uncounted
            && (self.state.is_posted_to_settlement()
                || matches!(self.state.phase, PaymentPhase::Crediting | PaymentPhase::CreditingSuspense))
    }

    /// Returns whether the money is in the suspense account and has not been returned.
    pub(crate) fn is_in_suspense(&self) -> bool {
        self.state.phase == PaymentPhase::Suspense && self.follow_up.returned_amount == 0
    }

    /// Returns the status for staff and programs, which is coarser than the phase.
    pub(crate) const fn status_name(&self) -> &'static str {
        use PaymentPhase as P;
        match self.state.phase {
            _ if self.follow_up.stall_reason.is_some() => "stalled",
            P::Held => "held",
            P::Sent => "sent",
            P::Accepted => "accepted",
            P::InDoubt
            | P::ReservingBankCover
            | P::ReleasingPayerFunds
            | P::InDoubtPayerReleased
            | P::Unconfirmed => "in_doubt",
            P::OwedByPayer => "owed",
            P::Settled => "settled",
            P::Credited => "credited",
            P::Suspense => "suspense",
            P::Rejected | P::IncomingRejectedByScheme | P::DeclinedByThisBank => "rejected",
            P::Reserving
            | P::Screening
            | P::Posting
            | P::Voiding
            | P::PostingCover
            | P::VoidingCover
            | P::VoidingUnneededCover
            | P::VoidingUnpostableDebit
            | P::PayingFromInDoubtAccount
            | P::RecoveringFromPayer
            | P::ReservingIncomingCredit
            | P::Crediting
            | P::VoidingRejectedCredit
            | P::VoidingUnpostableCredit
            | P::CreditingSuspense
            | P::AssigningFromSuspense
            | P::RepayingLoan => "processing",
        }
    }

    /// Returns the fields that the response to a request with many orders has for each.
    pub(crate) fn summary_json(&self) -> Value {
        let name = |party: &PaymentParty| json!({"name": party.name});
        json!({
            "id": self.id, "kind": self.kind, "status": self.status_name(), "reason": self.reason,
            "order_id": self.order_id, "amount": self.currency_amount().to_decimal_string(), "currency": self.terms.currency,
            "debtor": name(&self.terms.debtor), "creditor": name(&self.terms.creditor),
        })
    }

    /// Returns the payment as the API shows it.
    pub(crate) fn to_json(&self) -> Value {
        let line = |line: &PaymentHistoryEntry| {
            let at = timestamp_from_ms(line.at_ms).to_string();
            json!({"at": at, "text": line.text, "message": line.message_hash, "transfer": line.transfer})
        };
        let (terms, follow_up) = (&self.terms, &self.follow_up);
        let recall = follow_up.recall.as_ref().map(|recall| {
            let PaymentRecall { id, reason, status, rejection_reason_code, response_deadline, .. } = recall;
            json!({"id": id, "reason": reason, "status": status, "answer": rejection_reason_code, "answer_by": response_deadline})
        });
        json!({
            "id": self.id, "kind": self.kind, "status": self.status_name(), "phase": self.state.phase,
            "order_id": self.order_id, "transaction_id": self.references.transaction_id,
            "message_id": self.references.message_id, "initiator": terms.initiator,
            "end_to_end_id": terms.end_to_end_id, "amount": self.currency_amount().to_decimal_string(), "currency": terms.currency,
            "debtor": terms.debtor, "creditor": terms.creditor,
            "remittance": terms.remittance, "reference": terms.reference,
            "account": self.account.to_string(), "loan": self.loan.map(|loan| loan.to_string()),
            "reason": self.reason, "original": follow_up.original_payment_id, "returned_by": follow_up.latest_return_id,
            "recall": recall, "statement": self.settlement_statement_id, "created": timestamp_from_ms(self.created_ms).to_string(),
            "in_doubt_seconds": self.state.is_in_doubt().then(|| (now_ms() - self.sent_ms) / 1_000),
            "history": self.history.iter().map(line).collect::<Vec<_>>(),
        })
    }
}
