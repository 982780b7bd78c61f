//! Proofs of who requested an operation and who approved it. See `fen_proof::excerpt`.

use super::fields::{decode_transfer, digest_json, transfer_json};
use super::stored::StoredDigest;
use crate::exit::Failure;
use crate::print::{self, Table};
use crate::statement::{format_requester, format_transfer_id};
use clap::Args;
use clap::builder::PossibleValuesParser;
use fen_book::callers::latest_recorded_caller;
use fen_book::loan::codes::EVENT_CODE;
use fen_book::non_money::{CALLER_RECORD_CODE, trailing_non_money_record};
use fen_json::loans::LOAN_OPS;
use fen_json::report::feed::non_monetary_record_fields;
use fen_ledger::{LoanNumber, Transfer, TransferFlags, TransferId, loan_posting};
use fen_proof::{Digest, Excerpt, RECORD_BYTES, TreeHash};
use serde_json::{Value, json};
use std::fmt::Write as _;
use zerocopy::IntoBytes as _;

/// The loan event to prove.
#[derive(Args, Debug)]
pub(super) struct LoanEventArguments {
    /// Prove an event of this loan instead of a transfer: what it posted, and who requested it.
    #[arg(long, value_name = "ID", value_parser = crate::ids::parse_typed_id::<LoanNumber>, requires = "event", conflicts_with_all = ["transfer", "from"])]
    loan: Option<LoanNumber>,
    /// With --loan: the kind of event. The latest one is proved.
    #[arg(long, requires = "loan", value_parser = PossibleValuesParser::new(LOAN_OPS))]
    event: Option<String>,
}

impl LoanEventArguments {
    /// Returns the loan, if one is specified.
    pub(super) fn loan(&self) -> Option<LoanNumber> {
        self.loan
    }

    /// Returns the event's latest posting. `postings` are the loan's postings, newest first.
    pub(super) fn transfer(&self, loan: LoanNumber, postings: &[Transfer]) -> Result<TransferId, Failure> {
        let event_name = self.event.as_deref().unwrap_or_default();
        let found = postings.iter().find(|posting| loan_event_name(posting) == Some(event_name));
        found.map(|posting| posting.id).ok_or_else(|| {
            Failure::rejected(format!("loan {loan} has no {event_name} event with postings"))
                .with_help(format!("fen statement --loan {loan} --who lists what its events posted"))
        })
    }
}

fn loan_event_name(posting: &Transfer) -> Option<&'static str> {
    let op_index = posting.code.get().checked_sub(EVENT_CODE)?.checked_sub(1)?;
    LOAN_OPS.get(usize::from(op_index)).copied()
}

/// Returns whether an excerpt has records besides the caller's name, its last operation and that operation's loan.
fn has_other_operations(records: &[Transfer]) -> bool {
    let is_non_money = |record: &Transfer| record.flags.contains(TransferFlags::NON_MONEY);
    // A non-money record's parts have no code, and belong to the header before them.
    let mut heads = records.iter().filter(|record| !is_non_money(record) || !record.code.is_zero());
    let Some(last) = heads.next_back() else { return false };
    let loan_of = |record: &Transfer| {
        let is_loan_event = is_non_money(record) && loan_event_name(record).is_some();
        (is_loan_event || loan_posting(record).is_some()).then_some(record.user_data_128)
    };
    heads.any(|record| {
        let is_caller = is_non_money(record) && record.code.get() == CALLER_RECORD_CODE;
        !is_caller && loan_of(last).is_none_or(|loan| loan_of(record) != Some(loan))
    })
}

/// Builds the proof file from the ledger's records.
pub(super) fn build_history_excerpt_proof(
    must_hide_other_records: bool,
    first: u64,
    records: &[Transfer],
    path: Vec<TreeHash>,
    stored: StoredDigest,
) -> Result<String, Failure> {
    if must_hide_other_records && has_other_operations(records) {
        return Err(Failure::rejected(
            "this proof would disclose other operations: the history names their caller once, before the first of them",
        )
        .with_help("for a customer, prove the transfer without --who; for an auditor, add --for-auditor"));
    }
    let record = |record: &Transfer| -> Result<[u8; RECORD_BYTES], Failure> {
        record.as_bytes().try_into().map_err(|_| Failure::rejected("a record must be 128 bytes"))
    };
    let records = records.iter().map(record).collect::<Result<_, _>>()?;
    Ok(Excerpt { first, records, path, note: stored.signed_note }.to_text())
}

/// Returns the error for a transfer with no caller recorded near it.
pub(super) fn no_caller_recorded_failure(name: &str) -> Failure {
    Failure::rejected(format!("the history records no caller for {name}")).with_help(
        "prove it without --who; callers are recorded since the second release, and only if they \
         have a name",
    )
}

/// The contents of an excerpt.
pub(super) struct HistoryExcerptReport {
    /// The caller as recorded in history, or `None` if the records contain no name.
    requested_by: Option<String>,
    /// The requested transfers: the last record, and the earlier postings of the same loan event.
    transfers: Vec<Transfer>,
    /// The operation instead, if it moved no money.
    non_monetary_operation: Option<Value>,
    /// The number of the last record.
    last_record_index: u64,
    digest: Digest,
}

impl HistoryExcerptReport {
    pub(super) fn from_excerpt(excerpt: &Excerpt, digest: Digest) -> Self {
        let records: Vec<Transfer> = excerpt.records.iter().map(decode_transfer).collect();
        let requested_by = latest_recorded_caller(records.iter().rev().copied());
        let last = records.last().copied().unwrap_or_default();
        let non_monetary_operation = trailing_non_money_record(&records)
            .filter(|_| !last.is_money_transfer())
            .map(|record| Value::Object(non_monetary_record_fields(&record)));
        // The postings of one event are linked, up to the last one.
        let is_linked =
            |record: &&Transfer| record.is_money_transfer() && record.flags.contains(TransferFlags::LINKED);
        let same_event =
            records.iter().rev().skip(1).take_while(is_linked).filter(|_| loan_posting(&last).is_some());
        let mut transfers: Vec<Transfer> = std::iter::once(&last).chain(same_event).copied().collect();
        transfers.reverse();
        let last_record_index =
            excerpt.first + u64::try_from(records.len()).unwrap_or(u64::MAX).saturating_sub(1);
        Self { requested_by, transfers, non_monetary_operation, last_record_index, digest }
    }

    fn last_transfer(&self) -> Transfer {
        self.transfers.last().copied().unwrap_or_default()
    }

    pub(super) fn to_json(&self) -> Value {
        if let Some(order) = &self.non_monetary_operation {
            return json!({
                "proves": "order", "asked_by": self.requested_by, "record": self.last_record_index, "order": order,
                "digest": digest_json(&self.digest),
            });
        }
        let last = self.last_transfer();
        let loan = loan_posting(&last).map(|_| last.user_data_128.to_string());
        json!({
            "proves": "caller", "asked_by": self.requested_by, "loan": loan, "event": loan_event_name(&last).filter(|_| loan.is_some()),
            "record": self.last_record_index, "transfers": self.transfers.iter().map(transfer_json).collect::<Vec<_>>(),
            "digest": digest_json(&self.digest),
        })
    }

    /// Formats an operation and its fields, under their names in `fen exec`.
    fn describe_operation(&self, order: &Value, history: &str) -> String {
        let requested_by = self
            .requested_by
            .as_deref()
            .map(|name| format!("requested by {}\n", format_requester(Some(name))));
        let mut description = format!(
            "{}\n{}\nThis is record {} of the signed history: the first {history}.\n\n",
            order["op"].as_str().unwrap_or("an order").replace('_', " "),
            requested_by.unwrap_or_default(),
            self.last_record_index
        );
        let ledger = order["ledger"].as_u64().and_then(|ledger| ledger.try_into().ok()).unwrap_or_default();
        let money =
            |minor: u128| format!("{} {}", print::unsigned_money(ledger, minor), print::currency(ledger));
        let fields = order.as_object().into_iter().flatten();
        for (name, value) in
            fields.filter(|(name, _)| !["op", "code", "ledger", "encoded"].contains(&name.as_str()))
        {
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            let minor = text.parse().ok().filter(|_| ["amount", "price"].contains(&name.as_str()));
            let value = minor.map_or(text, money);
            writeln!(description, "  {:20}  {value}", name.replace('_', " "))
                .expect("writing to a string cannot fail");
        }
        description
    }

    /// Formats the excerpt as text. `history` describes the signed history.
    pub(super) fn to_text(&self, history: &str) -> String {
        if let Some(order) = &self.non_monetary_operation {
            return self.describe_operation(order, history);
        }
        let last = self.last_transfer();
        let subject = match loan_posting(&last) {
            Some(event) => format!("loan {} {event}", last.user_data_128),
            None => format!("transfer {}", last.id),
        };
        let table = Table::of(&self.transfers)
            .text("transfer", |transfer| format_transfer_id(transfer.id))
            .text("debit", |transfer| print::account_name(transfer.debit_account_id).replace('_', " "))
            .text("credit", |transfer| print::account_name(transfer.credit_account_id).replace('_', " "))
            .number("amount", |transfer| print::unsigned_money(transfer.ledger.get(), transfer.amount.get()))
            .text("currency", |transfer| print::currency(transfer.ledger.get()));
        format!(
            "{subject}\nrequested by {}\n\nThis is record {} of the signed history: the first \
             {history}.\n\n{}",
            format_requester(self.requested_by.as_deref()),
            self.last_record_index,
            table.render(),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::Code;
    use fen_book::non_money::LIMIT_CODE;

    #[test]
    fn only_the_caller_and_the_same_loan_may_precede_the_proved_record() {
        let id = TransferId::new(u128::MAX << 64 | 1);
        let money =
            |code, about| Transfer { id, code: Code::new(code), user_data_128: about, ..Transfer::default() };
        let header = |code, about| Transfer { flags: TransferFlags::NON_MONEY, ..money(code, about) };
        let (part, event) = (header(0, 99), EVENT_CODE + 12);
        for (records, expected) in [
            (vec![money(1, 0)], false),
            (vec![header(LIMIT_CODE, 5), part], false),
            (vec![header(event, 17), part, money(event, 17), money(event, 17)], false),
            (vec![money(event, 18), money(event, 17)], true),
            (vec![money(1, 17), money(event, 17)], true),
            (vec![header(LIMIT_CODE, 5), part, money(1, 0)], true),
        ] {
            let excerpt = [vec![header(CALLER_RECORD_CODE, 0), part], records].concat();
            assert_eq!(has_other_operations(&excerpt), expected, "{excerpt:?}");
        }
    }
}
