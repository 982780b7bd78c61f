//! Converts ledger changes to `CloudEvents` 1.0 in JSON, as described by `ops/relay/events.schema.json`.
//!
//! **Invariants.** An event depends only on its change and on that change's position in its shard's history, so a
//! redelivery has the same id and body no matter which relay sends it. Personal text and the names of callers are included only if the
//! target opts in.

use crate::config::EventFilter;
use crate::thresholds::CrossedThreshold;
use fen_api::wire;
use fen_json::reply::JsonResponse as _;
use fen_json::{parse_id, report};
use fen_ledger::lookup::customer_of;
use fen_ledger::{Account, AccountId, BusinessEvent, Change, Transfer, TransferFlags};
use serde_json::{Value, json};
use std::borrow::Cow;

/// Command fields that contain user-written text or personal names. `encoded` holds the raw command, and
/// therefore all of them.
const PERSONAL_DATA_FIELDS: [&str; 6] = ["by", "encoded", "initiator", "message_id", "name", "who"];
/// Commands that contain nothing but personal data.
const PERSONAL_DATA_COMMANDS: [&str; 2] = ["caller", "grants"];
/// The type of a rejected transfer's event.
const TRANSFER_REJECTED_EVENT_TYPE: &str = "fen.transfer.refused";

/// An event that is ready to be sent.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct RelayEvent {
    pub(crate) id: String,
    pub(crate) shard: u32,
    /// The customer that the event concerns, with the payer taking precedence. Zero for none.
    pub(crate) customer: u128,
    /// The event time in nanoseconds since the Unix epoch, or zero if it has none.
    pub(crate) timestamp_ns: u64,
    pub(crate) body: String,
}

/// The event fields extracted from a change.
struct EventFields {
    kind: Cow<'static, str>,
    subject: String,
    /// The event time in nanoseconds since the Unix epoch.
    timestamp_ns: u64,
    accounts: Vec<u128>,
    data: String,
}

/// The shard that made a change, and its position. In a position that covers all shards, `1:5.2.77` is the
/// part for shard 1.
struct EventPosition<'a> {
    shard: u32,
    /// The shard's own position, such as `5.2.77`: record count, account count, timestamp.
    shard_position: &'a str,
}

impl<'a> EventPosition<'a> {
    fn for_shard(shard: u32, all_shards_position: &'a str) -> Self {
        let shard_parts = all_shards_position.split(',').filter_map(|part| part.split_once(':'));
        let shard_position = shard_parts
            .into_iter()
            .find(|(group, _)| group.parse() == Ok(shard))
            .map_or("0.0.0", |(_, shard_position)| shard_position);
        Self { shard, shard_position }
    }

    fn id(&self) -> String {
        format!("{}-{}", self.shard, self.shard_position.replace('.', "-"))
    }

    /// Returns a sequence number that increases with each change of the shard.
    fn sequence_number(&self) -> u64 {
        self.shard_position.split('.').take(2).filter_map(|part| part.parse::<u64>().ok()).sum()
    }
}

/// Returns one shard's part of a position that covers all shards.
pub(crate) fn shard_position(shard: u32, position: &str) -> &str {
    EventPosition::for_shard(shard, position).shard_position
}

/// Returns the number of a shard's last record before a position that covers all shards.
pub(crate) fn record_number_before(shard: u32, position: &str) -> u64 {
    let position = shard_position(shard, position).parse::<fen_ledger::FeedPosition>();
    position.map_or(0, |position| position.records_read().saturating_sub(1))
}

/// Builds the events for one target.
#[derive(Clone)]
pub(crate) struct RelayEventBuilder {
    /// The `source` attribute of the cluster's events.
    event_source: String,
    /// Whether each shard is a source of its own, so that `sequence` orders all events of a source.
    has_source_per_shard: bool,
    event_filter: EventFilter,
    selected_accounts: Vec<u128>,
}

/// Returns the customer that owns an account, or zero for the bank's internal accounts.
fn customer_number_or_zero(account: u128) -> u128 {
    customer_of(AccountId::new(account)).map_or(0, u128::from)
}

fn transfer_event_type(record: &Transfer) -> &'static str {
    if record.flags.contains(TransferFlags::PENDING) {
        "fen.transfer.reserved"
    } else if record.flags.contains(TransferFlags::VOID_PENDING_TRANSFER) {
        "fen.transfer.voided"
    } else {
        "fen.transfer.posted"
    }
}

fn account_event_fields(account: &Account) -> EventFields {
    let mut data = String::new();
    account.append_json(&mut data);
    EventFields {
        kind: "fen.account.opened".into(),
        subject: format!("accounts/{}", account.id),
        timestamp_ns: account.timestamp.get(),
        accounts: vec![account.id.get()],
        data,
    }
}

fn transfer_event_fields(kind: &'static str, record: &Transfer) -> EventFields {
    let mut data = String::new();
    record.append_json(&mut data);
    EventFields {
        kind: kind.into(),
        // An expiry has no id of its own.
        subject: format!("transfers/{}", if record.id.is_zero() { record.pending_id } else { record.id }),
        timestamp_ns: record.timestamp.get(),
        accounts: vec![record.debit_account_id.get(), record.credit_account_id.get()],
        data,
    }
}

/// Returns the fields of a business event, such as `fen.loan.overdue`. A payment's event also concerns its payee.
fn business_event_fields(event: &BusinessEvent, change: &Change) -> EventFields {
    let mut accounts = vec![event.account_id.get()];
    if let Change::Transfer(record) | Change::Expired(record) = change {
        accounts.extend([record.debit_account_id.get(), record.credit_account_id.get()]);
    }
    let payment = || format!("transfers/{}", event.payment_id.unwrap_or_default());
    EventFields {
        kind: format!("fen.{}", event.kind.name().replacen('_', ".", 1)).into(),
        subject: event.loan_id.map_or_else(payment, |loan| format!("loans/{}", loan.get())),
        timestamp_ns: event.timestamp.get(),
        accounts,
        data: json!(report::feed::BusinessEventResponse::from(event)).to_string(),
    }
}

impl RelayEventBuilder {
    /// Creates an encoder that converts changes into the events that match a target's filter.
    pub(crate) fn new(source: &str, event_filter: EventFilter) -> Self {
        let selected_accounts =
            event_filter.accounts.iter().filter_map(|account| parse_id(account).ok()).collect();
        Self { event_source: source.to_owned(), has_source_per_shard: false, event_filter, selected_accounts }
    }

    /// Sets whether each shard is a source of its own.
    pub(crate) fn with_source_per_shard(self, has_source_per_shard: bool) -> Self {
        Self { has_source_per_shard, ..self }
    }

    /// Returns the `source` attribute of a shard's events, encoded as a JSON string.
    fn source_attribute_json(&self, shard: u32) -> String {
        let of_shard = || format!("{}/shards/{shard}", self.event_source.trim_end_matches('/'));
        Value::from(if self.has_source_per_shard { of_shard() } else { self.event_source.clone() })
            .to_string()
    }

    /// Builds the events of a change that the target's filter selects: the change itself, and its business event.
    pub(crate) fn build_events(&self, shard: u32, position: &str, change: &Change) -> Vec<RelayEvent> {
        let plain = match change {
            Change::Opened(account) => Some(account_event_fields(account)),
            Change::Transfer(record) => Some(transfer_event_fields(transfer_event_type(record), record)),
            Change::Expired(record) => Some(transfer_event_fields("fen.transfer.expired", record)),
            Change::Burned(record) => Some(transfer_event_fields(TRANSFER_REJECTED_EVENT_TYPE, record)),
            Change::Applied(record) if record.loan_notice().is_some() => None,
            Change::Applied(record) => self
                .command_event_fields(record.stamp.get(), report::feed::non_monetary_record_fields(record)),
        };
        let business = BusinessEvent::of(change).map(|event| business_event_fields(&event, change));
        let position = EventPosition::for_shard(shard, position);
        let build = |(parts, id_suffix): (Option<EventFields>, &str)| {
            let parts = parts.filter(|parts| self.is_selected(parts))?;
            Some(self.finish(position.id() + id_suffix, &position, &parts))
        };
        [(plain, ""), (business, "-event")].into_iter().filter_map(build).collect()
    }

    fn is_selected(&self, parts: &EventFields) -> bool {
        // The ledger stores only the id of a rejected transfer, so a target that names this type gets all of them.
        let is_requested_rejection = parts.kind == TRANSFER_REJECTED_EVENT_TYPE
            && self.event_filter.types.iter().any(|kind| kind == TRANSFER_REJECTED_EVENT_TYPE);
        let is_match = self.selected_accounts.is_empty()
            || is_requested_rejection
            || parts.accounts.iter().any(|account| self.selected_accounts.contains(account));
        is_match && self.event_filter.matches_type(&parts.kind)
    }

    /// Extracts the event fields of a command, omitting personal text unless the target opted in.
    fn command_event_fields(
        &self,
        timestamp_ns: u64,
        mut fields: serde_json::Map<String, Value>,
    ) -> Option<EventFields> {
        let op = fields.get("op").and_then(|op| op.as_str()).unwrap_or("other").to_owned();
        if !self.event_filter.includes_personal_data {
            if PERSONAL_DATA_COMMANDS.contains(&op.as_str()) {
                return None;
            }
            fields.retain(|name, _| !PERSONAL_DATA_FIELDS.contains(&name.as_str()));
        }
        let string_field = |name: &str| fields.get(name).and_then(|id| id.as_str()).map(str::to_owned);
        let subject =
            [("loan_id", "loans"), ("account_id", "accounts"), ("file", "files"), ("id", "products")];
        let subject = subject
            .into_iter()
            .find_map(|(name, collection)| Some(format!("{collection}/{}", string_field(name)?)));
        let accounts = fields.iter().filter(|(name, _)| name.ends_with("account_id"));
        Some(EventFields {
            accounts: accounts.filter_map(|(_, id)| id.as_str()?.parse().ok()).collect(),
            kind: format!("fen.command.{op}").into(),
            subject: subject.unwrap_or_else(|| "books".to_owned()),
            timestamp_ns,
            data: Value::Object(fields).to_string(),
        })
    }

    /// Builds the event for a transfer that moved a balance across a threshold.
    pub(crate) fn threshold_event(
        &self,
        change: &wire::FeedChange,
        record: &Transfer,
        crossed: &CrossedThreshold,
    ) -> Option<RelayEvent> {
        const BALANCE_CROSSED_EVENT_TYPE: &str = "fen.balance.crossed";
        let CrossedThreshold { name, threshold: level, balance } = crossed;
        if !self.event_filter.matches_type(BALANCE_CROSSED_EVENT_TYPE) {
            return None;
        }
        let event_position = EventPosition::for_shard(change.shard, &change.position);
        let parts = EventFields {
            kind: BALANCE_CROSSED_EVENT_TYPE.into(),
            subject: format!("accounts/{}", level.account),
            timestamp_ns: record.timestamp.get(),
            accounts: vec![level.account],
            data: format!(
                "{{\"mark\":\"{name}\",\"account_id\":\"{}\",\"ledger\":{},\"direction\":\"{}\",\"level\":\"{}\",\
                 \"balance\":\"{balance}\",\"transfer_id\":\"{}\"}}",
                level.account,
                level.ledger,
                if level.triggers_when_above { "above" } else { "below" },
                level.level_minor_units,
                record.id
            ),
        };
        Some(self.finish(format!("{}-{name}", event_position.id()), &event_position, &parts))
    }

    /// Builds the event for an unreadable range of history.
    pub(crate) fn gap_event(&self, gap_event: &wire::HistoryGap, position: &str) -> RelayEvent {
        let event_position = EventPosition::for_shard(gap_event.shard, position);
        let wire::HistoryGap { shard, first_record, last_record, reason } = gap_event;
        let data =
            json!({"first_record": first_record, "last_record": last_record, "reason": reason}).to_string();
        let parts = EventFields {
            kind: "fen.history.gap".into(),
            subject: format!("shards/{shard}"),
            timestamp_ns: 0,
            accounts: Vec::new(),
            data,
        };
        self.finish(format!("{shard}-gap-{first_record}-{last_record}"), &event_position, &parts)
    }

    fn finish(&self, id: String, event_position: &EventPosition<'_>, parts: &EventFields) -> RelayEvent {
        let EventFields { kind, subject, timestamp_ns, accounts, data } = parts;
        let EventPosition { shard, shard_position } = *event_position;
        let time_field = (*timestamp_ns > 0)
            .then(|| jiff::Timestamp::from_nanosecond(i128::from(*timestamp_ns)).ok())
            .flatten();
        let time_field =
            time_field.map_or_else(String::new, |timestamp_ns| format!("\"time\":\"{timestamp_ns}\","));
        let body = format!(
            "{{\"specversion\":\"1.0\",\"id\":\"{id}\",\"source\":{},\"type\":\"{kind}\",\"subject\":\"{subject}\",{time_field}\
             \"datacontenttype\":\"application/json\",\"dataschema\":\"urn:fen:events:1\",\"shard\":{shard},\
             \"sequence\":\"{:020}\",\"position\":\"{shard}:{shard_position}\",\"data\":{data}}}",
            self.source_attribute_json(shard),
            event_position.sequence_number(),
        );
        let customer =
            accounts.iter().map(|account| customer_number_or_zero(*account)).find(|customer| *customer != 0);
        RelayEvent { id, shard, customer: customer.unwrap_or(0), timestamp_ns: *timestamp_ns, body }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_ledger::{AccountId, Amount, Timestamp, TransferId};

    const SAMPLE_FEED_POSITION: &str = "1:5.2.1774951200000000001,2:9.9.9";

    fn test_event_builder(event_filter: &str) -> RelayEventBuilder {
        RelayEventBuilder::new("/bank", toml::from_str(event_filter).unwrap())
    }

    fn sample_transfer() -> Transfer {
        Transfer {
            id: TransferId::new(9),
            debit_account_id: AccountId::new(7 << 64 | 1),
            credit_account_id: AccountId::new(1002),
            amount: Amount::new(u128::MAX),
            timestamp: Timestamp::new(1_774_951_200_000_000_001),
            ..Transfer::default()
        }
    }

    #[test]
    fn payment_is_a_valid_cloudevent() {
        let event = test_event_builder("")
            .build_events(1, SAMPLE_FEED_POSITION, &Change::Transfer(sample_transfer()))
            .pop()
            .unwrap();
        let body: Value = serde_json::from_str(&event.body).unwrap();
        assert_eq!((event.id.as_str(), event.customer), ("1-5-2-1774951200000000001", 7));
        for (name, value) in [
            ("specversion", "1.0"),
            ("id", "1-5-2-1774951200000000001"),
            ("source", "/bank"),
            ("type", "fen.transfer.posted"),
            ("time", "2026-03-31T10:00:00.000000001Z"),
            ("sequence", "00000000000000000007"),
            ("position", "1:5.2.1774951200000000001"),
        ] {
            assert_eq!(body[name], value, "{name}");
        }
        assert_eq!(body["data"]["amount"], u128::MAX.to_string());
    }

    #[test]
    fn expiry_has_a_business_event_whose_body_ignores_other_shards() {
        let (id, pending_id) = (TransferId::ZERO, TransferId::new(9));
        let record =
            Transfer { id, pending_id, user_data_128: 78, flags: TransferFlags::EXPIRY, ..sample_transfer() };
        let build = |position| {
            test_event_builder("accounts = ['1002']").build_events(1, position, &Change::Expired(record))
        };
        let events = build("1:5.2.77,2:9.9.9");
        assert_eq!(events, build("1:5.2.77,2:12.9.10"));
        let [plain, business] =
            [0, 1].map(|index| serde_json::from_str::<Value>(&events[index].body).unwrap());
        assert_eq!([&plain["type"], &plain["subject"]], ["fen.transfer.expired", "transfers/9"]);
        assert_eq!([&business["type"], &business["id"]], ["fen.payment.expired", "1-5-2-77-event"]);
        assert_eq!([&business["data"]["payment_id"], &business["data"]["reference"]], ["9", "78"]);
    }

    #[test]
    fn filter_selects_events() {
        let payment = Change::Transfer(sample_transfer());
        let is_delivered = |event_filter: &str| {
            test_event_builder(event_filter).build_events(1, SAMPLE_FEED_POSITION, &payment).pop().is_some()
        };
        assert!(
            is_delivered("accounts = ['1002']")
                && is_delivered("types = ['fen.transfer.*']")
                && is_delivered("types = ['*']")
        );
        assert!(!is_delivered("accounts = ['1003']") && !is_delivered("types = ['fen.transfer.reserved']"));
    }

    #[test]
    fn account_filter_includes_rejected_transfers_only_if_requested() {
        let rejection = Change::Burned(Transfer { id: TransferId::new(9), ..Transfer::default() });
        let is_delivered = |types: &str| {
            test_event_builder(&format!("accounts = ['1002']\ntypes = [{types}]"))
                .build_events(1, SAMPLE_FEED_POSITION, &rejection)
                .pop()
                .is_some()
        };
        assert!(is_delivered("'fen.transfer.*', 'fen.transfer.refused'"));
        assert!(!is_delivered("'fen.transfer.*'"));
    }

    #[test]
    fn source_attribute_can_include_the_shard() {
        let event = test_event_builder("")
            .with_source_per_shard(true)
            .build_events(2, SAMPLE_FEED_POSITION, &Change::Transfer(sample_transfer()))
            .pop()
            .unwrap();
        assert_eq!(serde_json::from_str::<Value>(&event.body).unwrap()["source"], "/bank/shards/2");
    }

    #[test]
    fn personal_text_is_omitted_unless_enabled() {
        let command = "{\"op\":\"batch\",\"file\":\"00ff\",\"by\":\"li\",\"name\":\"Li\",\"encoded\":\"00\",\"items\":3}";
        let redacted =
            test_event_builder("").command_event_fields(1, serde_json::from_str(command).unwrap()).unwrap();
        assert_eq!(redacted.data, "{\"file\":\"00ff\",\"items\":3,\"op\":\"batch\"}");
        assert!(
            test_event_builder("personal_texts = true")
                .command_event_fields(1, serde_json::from_str(command).unwrap())
                .unwrap()
                .data
                .contains("\"name\":\"Li\"")
        );
        assert!(
            test_event_builder("")
                .command_event_fields(
                    1,
                    serde_json::from_str(r#"{"op":"caller","who":"person/li"}"#).unwrap()
                )
                .is_none()
        );
    }
}
