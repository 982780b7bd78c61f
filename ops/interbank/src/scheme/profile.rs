//! A scheme's rules, and the checks and decisions that follow from them.

use super::calendar::SchemeCalendar;
use super::timing::{CycleSchedule, RecallRules, SchemeTimeouts, SettlementCycle};
use crate::iso::{
    self, AccountNumber, Agent, CreditTransfer, IsoLimits, IsoMessage, IsoMessageBody, IsoMessageKind,
    MessageRejection, OriginalReference, Party, ReadError, Reason, StatusCode, TransactionStatus, WireFormat,
    WriteError, reason,
};
use jiff::Timestamp;
use jiff::civil::Date;
use serde::Deserialize;
use std::time::Duration;

/// The rules of a payment scheme. See [`SchemeProfile::load`].
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SchemeProfile {
    /// The scheme's name.
    pub name: String,
    /// The ISO 4217 code of the scheme's currency.
    pub currency: String,
    /// The largest payment, in minor units. The file gives it as a decimal.
    #[serde(skip)]
    pub amount_max: Option<u128>,
    /// The maximum number of characters in a party's name.
    pub name_length_max: usize,
    /// The characters that a message may have beside ASCII letters, digits and the space. Without them, it may have any.
    pub characters: Option<String>,
    /// The rule for the addresses that the bank sends.
    pub address: Option<AddressRule>,
    /// How banks are identified.
    #[serde(rename = "agents")]
    pub bank_id_format: AgentFormat,
    /// How accounts are identified.
    #[serde(rename = "accounts")]
    pub account_format: AccountFormat,
    /// The subject of sanctions screening.
    pub screening: Screening,
    /// The response to an unreadable message.
    #[serde(rename = "rejection")]
    pub rejection_format: RejectionFormat,
    /// The id that distinguishes one received payment or return from another.
    pub unique_key: UniqueKey,
    /// When a received return settles.
    #[serde(rename = "returns")]
    pub return_settlement: ReturnSettlement,
    /// Message versions and fixed codes.
    #[serde(rename = "messages")]
    pub wire_format: WireFormat,
    /// The meaning of status codes.
    #[serde(rename = "statuses")]
    pub status_codes: SchemeStatusCodes,
    /// Size limits for received messages.
    #[serde(rename = "limits")]
    pub message_limits: IsoLimits,
    /// Timeouts.
    #[serde(rename = "clock")]
    pub timeouts: SchemeTimeouts,
    /// The time zone and banking days.
    pub calendar: SchemeCalendar,
    /// Settlement cycles. An instant scheme has none.
    #[serde(rename = "cycles")]
    pub settlement_cycles: Option<CycleSchedule>,
    /// Deadlines for recalls.
    pub recall: RecallRules,
    /// The reason codes that the bank may send.
    #[serde(default)]
    pub reasons: SchemeReasons,
    /// The messages that the bank owes beside its answers.
    #[serde(default)]
    pub follow_ups: FollowUps,
}

/// What an address must have beside its country.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AddressRule {
    /// The required parts.
    pub required: Vec<iso::AddressPart>,
    /// The maximum number of unstructured lines.
    pub lines_max: usize,
}

/// The reason codes that a scheme allows. An empty list allows any.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SchemeReasons {
    /// For rejecting a payment. Any other reason is sent as MS03.
    pub rejection: Vec<String>,
    /// For a return.
    #[serde(rename = "return")]
    pub payment_return: Vec<String>,
    /// For a recall.
    pub recall: Vec<String>,
    /// For rejecting a recall.
    pub recall_rejection: Vec<String>,
}

/// Returns whether one of the lists of [`SchemeReasons`] allows a code.
pub(crate) fn is_allowed_reason(list: &[String], code: &str) -> bool {
    list.is_empty() || list.iter().any(|allowed| allowed == code)
}

/// The messages that a scheme expects beside the answer to a payment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FollowUps {
    /// Whether each recall, response to a recall and status request gets an admi.007.
    pub acknowledge_receipt: bool,
    /// Whether an accepted recall gets a camt.029 as well as the return.
    pub confirm_recall: bool,
}

/// How a scheme identifies banks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AgentFormat {
    /// By BIC.
    Bic,
    /// By the nine-digit routing number of the American Bankers Association.
    RoutingNumber,
}

/// How a scheme identifies accounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AccountFormat {
    /// By IBAN only.
    Iban,
    /// By IBAN or any other number.
    Any,
}

/// The subject of sanctions screening.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Screening {
    /// The bank's own customers, daily and whenever a list changes.
    Customers,
    /// The parties of each payment.
    Payments,
}

/// The message that rejects an unreadable one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum RejectionFormat {
    /// A pacs.002 with the group status `RJCT`.
    #[serde(rename = "pacs.002")]
    GroupStatus,
    /// An admi.002.
    #[serde(rename = "admi.002")]
    MessageReject,
}

/// The id that distinguishes one received payment or return from another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum UniqueKey {
    /// The transaction id. Another message with the same one is a duplicate.
    Transaction,
    /// The message id. Each attempt to make a payment has its own, and its own result.
    Message,
}

/// When a received return settles.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReturnSettlement {
    /// Before the clearing house delivers it.
    Settled,
    /// After the bank has accepted it, unless the clearing house rejects it.
    LikePayments,
}

/// The meaning of status codes in a scheme.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SchemeStatusCodes {
    /// The code with which the creditor's bank accepts a payment.
    pub acceptance: String,
    /// The codes with which the clearing house reports settlement.
    pub settled: Vec<String>,
}

/// The meaning of a status from the clearing house.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettlementOutcome {
    /// The money has moved between the banks.
    Settled,
    /// The money will not move.
    Rejected,
    /// The status is not final.
    Pending,
}

impl SchemeProfile {
    /// Reads a message in one of the scheme's versions.
    pub fn read(&self, bytes: &[u8]) -> Result<IsoMessage, ReadError> {
        iso::read(bytes, &self.wire_format, &self.message_limits)
    }

    /// Writes a message in the scheme's format.
    pub fn write(&self, message: &IsoMessage) -> Result<Vec<u8>, WriteError> {
        iso::write(message, &self.wire_format)
    }

    /// Returns the full name of a message type in this scheme, such as `pacs.004.001.09`.
    pub fn message_name(&self, kind: IsoMessageKind) -> &'static str {
        self.wire_format.message_name(kind)
    }

    /// Returns the bank with the given BIC or routing number. See [`SchemeProfile::is_valid_bank_id`] for its validity.
    pub fn agent_from_id(&self, id: &str) -> Agent {
        match self.bank_id_format {
            AgentFormat::Bic => Agent::Bic(id.to_owned()),
            AgentFormat::RoutingNumber => {
                Agent::ClearingSystemMember { system: Some("USABA".to_owned()), id: id.to_owned() }
            }
        }
    }

    /// Returns whether the text has the form of a bank identifier in this scheme.
    pub fn is_valid_bank_id(&self, id: &str) -> bool {
        match self.bank_id_format {
            AgentFormat::Bic => iso::is_bic(id),
            AgentFormat::RoutingNumber => id.len() == 9 && id.bytes().all(|byte| byte.is_ascii_digit()),
        }
    }

    /// Checks a transfer against the scheme's rules, and returns the reason for rejecting it.
    pub fn check_transfer(&self, transfer: &CreditTransfer) -> Result<(), Reason> {
        use reason as R;
        let CreditTransfer { amount, debtor, creditor, .. } = transfer;
        let is_allowed = self.amount_max.is_none_or(|limit| amount.minor <= limit)
            && iso::CurrencyAmount::parse(&amount.to_decimal_string(), &amount.currency).is_some();
        let has_bank = |party: &Party| self.is_valid_bank_id(party.agent.id());
        let has_uetr = transfer.uetr.as_deref().is_none_or(iso::is_uetr);
        let rules = [
            (amount.currency == self.currency, R::CURRENCY_NOT_ALLOWED, "the scheme has another currency"),
            (amount.minor > 0, R::ZERO_AMOUNT, "the amount is zero"),
            (is_allowed, R::AMOUNT_NOT_ALLOWED, "the amount exceeds the scheme's maximum"),
            (self.has_account(creditor), R::INCORRECT_ACCOUNT, "the creditor's account number is invalid"),
            (self.has_account(debtor), R::MISSING_DEBTOR_ACCOUNT, "the debtor's account number is invalid"),
            (has_bank(creditor), R::INCORRECT_BANK, "the creditor's bank is invalid"),
            (has_bank(debtor), R::INCORRECT_BANK, "the debtor's bank is invalid"),
            (self.has_name(debtor), R::MISSING_DEBTOR_NAME, "the debtor's name is missing or invalid"),
            (self.has_name(creditor), R::MISSING_CREDITOR_NAME, "the creditor's name is missing or invalid"),
            (has_uetr, R::INVALID_FORMAT, "the UETR is invalid"),
        ];
        let texts = [
            (Some(&transfer.transaction_id), 35, "the transaction id must be 1 to 35 characters"),
            (Some(&transfer.end_to_end_id), 35, "the end-to-end id must be 1 to 35 characters"),
            (transfer.instruction_id.as_ref(), 35, "the instruction id must be 1 to 35 characters"),
            (transfer.purpose.as_ref(), 35, "the purpose must be 1 to 35 characters"),
            (transfer.creditor_reference.as_ref(), 35, "the reference must be 1 to 35 characters"),
            (transfer.remittance.as_ref(), 140, "the remittance information must be 1 to 140 characters"),
        ];
        let texts = texts.map(|(text, length_max, problem)| {
            (text.is_none_or(|text| iso::is_valid_xml_text(text, length_max)), R::INVALID_FORMAT, problem)
        });
        let broken = rules.into_iter().chain(texts).find(|(holds, ..)| !holds);
        broken.map_or(Ok(()), |(_, code, problem)| Err(Reason::new(code).with_text(problem)))
    }

    /// Checks a transfer that the bank is to send. Its references must reach the payee unchanged.
    pub fn check_outgoing_transfer(&self, transfer: &CreditTransfer) -> Result<(), Reason> {
        self.check_transfer(transfer)?;
        let invalid = |problem: &str| Err(Reason::new(reason::INVALID_FORMAT).with_text(problem));
        let mut references = transfer.creditor_reference.iter().chain([&transfer.end_to_end_id]);
        if !references.all(|text| text.chars().all(|character| self.allows_character(character))) {
            return invalid(
                "the reference or the end-to-end id has a character that the scheme does not allow",
            );
        }
        let parties = [&transfer.debtor, &transfer.creditor];
        let mut parties =
            parties.into_iter().chain(parties.into_iter().filter_map(|party| party.ultimate.as_deref()));
        match &self.address {
            Some(AddressRule { required, lines_max }) if !parties.all(|party| self.allows_address(party)) => {
                let parts = serde_json::json!(required);
                invalid(&format!(
                    "an address needs a country, the parts {parts}, at most {lines_max} lines, and no overlong text"
                ))
            }
            Some(_) | None => Ok(()),
        }
    }

    fn allows_address(&self, party: &Party) -> bool {
        let is_complete = |rule: &AddressRule| {
            party.country.is_some()
                && party.address.len() <= rule.lines_max
                && rule.required.iter().all(|part| party.address_parts.contains_key(part))
        };
        !party.has_address()
            || (party.has_valid_address_texts() && self.address.as_ref().is_none_or(is_complete))
    }

    /// Returns what a later message may quote of a party. Another bank or an earlier release may have had other rules.
    pub fn quotable_party(&self, mut party: Party) -> Party {
        if !self.allows_address(&party) {
            party = Party { country: None, address: Vec::new(), address_parts: [].into(), ..party };
        }
        let name = party.name.map(|name| name.chars().take(self.name_length_max).collect());
        Party { name, ultimate: party.ultimate.map(|it| self.quotable_party(*it).into()), ..party }
    }

    fn allows_character(&self, character: char) -> bool {
        character.is_ascii_alphanumeric()
            || character == ' '
            || self.characters.as_ref().is_none_or(|allowed| allowed.contains(character))
    }

    /// Returns a name, an address or a remittance text in the scheme's characters. A sign that has no equivalent becomes a
    /// full stop.
    pub fn transliterate(&self, text: &str) -> String {
        let mut result = String::with_capacity(text.len());
        let mut buffer = [0; 4];
        for character in text.chars() {
            let ascii = match character {
                _ if self.allows_character(character) => &*character.encode_utf8(&mut buffer),
                _ if character.is_whitespace() => " ",
                '&' => "+",
                _ => any_ascii::any_ascii_char(character),
            };
            result.extend(ascii.chars().map(|it| if self.allows_character(it) { it } else { '.' }));
        }
        result
    }

    /// Returns the id of a message that a bank creates at a time. `unique` is 32 hexadecimal digits.
    pub fn message_id(&self, bank: &str, at: Timestamp, unique: &str) -> String {
        if !self.wire_format.is_fednow() {
            return unique.to_owned();
        }
        let date = self.calendar.local_date(at).strftime("%Y%m%d");
        format!("{date}{bank:.9}{}", &unique[unique.len().saturating_sub(18)..])
    }

    fn has_account(&self, party: &Party) -> bool {
        match &party.account {
            Some(AccountNumber::Iban(iban)) => iso::is_iban(iban),
            Some(AccountNumber::Other(id)) => {
                self.account_format == AccountFormat::Any && iso::is_valid_xml_text(id, 34)
            }
            None => false,
        }
    }

    fn has_name(&self, party: &Party) -> bool {
        party
            .name
            .as_ref()
            .is_some_and(|name| !name.trim().is_empty() && iso::is_valid_xml_text(name, self.name_length_max))
    }

    /// Returns the scheme's rejection of an unreadable message. It quotes up to 35 characters of
    /// `fallback_reference` if the message's id is unknown.
    pub fn build_rejection(&self, error: &ReadError, fallback_reference: &str) -> IsoMessageBody {
        let reference =
            error.message_id.clone().unwrap_or_else(|| fallback_reference.chars().take(35).collect());
        match self.rejection_format {
            RejectionFormat::MessageReject => {
                IsoMessageBody::Rejection(MessageRejection { reference, reason: error.rejection_reason() })
            }
            RejectionFormat::GroupStatus => IsoMessageBody::Statuses(vec![TransactionStatus {
                original: OriginalReference {
                    message_id: reference,
                    message_name: error.message_name.clone().unwrap_or_default(),
                    ..OriginalReference::default()
                },
                code: StatusCode::REJECTED,
                reason: Some(error.rejection_reason()),
                settlement_date: None,
            }]),
        }
    }

    /// Returns the status with which the bank accepts an incoming payment.
    pub fn acceptance_status(&self) -> StatusCode {
        StatusCode::new(&self.status_codes.acceptance)
    }

    /// Returns the meaning of a transaction status from the clearing house. Unknown codes are not final.
    pub fn settlement_outcome(&self, code: &StatusCode) -> SettlementOutcome {
        if *code == StatusCode::REJECTED {
            SettlementOutcome::Rejected
        } else if self.status_codes.settled.iter().any(|settled| settled == code.as_str()) {
            SettlementOutcome::Settled
        } else {
            SettlementOutcome::Pending
        }
    }

    /// Returns whether the scheme settles in cycles.
    pub fn is_batch_scheme(&self) -> bool {
        self.settlement_cycles.is_some()
    }

    /// Returns the first cycle whose cut-off is later than `after`, or `None` in an instant scheme.
    pub fn next_cycle(&self, after: Timestamp) -> Option<SettlementCycle> {
        self.settlement_cycles.as_ref()?.next(&self.calendar, after)
    }

    /// Returns the settlement date of a payment that is sent at the given time.
    pub fn settlement_date(&self, at: Timestamp) -> Date {
        self.next_cycle(at).map_or_else(|| self.calendar.local_date(at), |cycle| cycle.settlement_date)
    }

    /// Returns the last day on which a payment can be recalled for a reason, or `None` if there is no limit.
    pub fn recall_deadline(&self, settled: Date, reason: &str) -> Option<Date> {
        let period =
            self.recall.recall_period_by_reason.get(reason).copied().or(self.recall.recall_period)?;
        Some(period.last_day(&self.calendar, settled))
    }

    /// Returns the last day on which a received recall can be answered.
    pub fn recall_response_deadline(&self, received: Date) -> Date {
        self.recall.response_period.last_day(&self.calendar, received)
    }

    /// Returns the time at which an unanswered recall is sent again: after the last day for a response.
    pub fn recall_repetition_time(&self, sent: Timestamp) -> Option<Timestamp> {
        if let Some(interval) = self.timeouts.recall_every_ms {
            return sent.checked_add(Duration::from_millis(interval.get().into())).ok();
        }
        let day = self.recall_response_deadline(self.calendar.local_date(sent)).tomorrow().ok()?;
        self.calendar.time_zone.to_timestamp(day.into()).ok()
    }
}
