//! The help of `fen exec`. The lines for write operations come from the schemas of their requests.

use fen_book::operations::{OperationArea, WriteOperation};
use fen_json::command::{request_schema_name, request_schemas};
use fen_json::schema::Schemas;
use serde_json::Value;
use std::sync::LazyLock;

pub(super) static SCHEMAS: LazyLock<Schemas> = LazyLock::new(request_schemas);

pub(super) fn request_schema(operation: WriteOperation) -> &'static Value {
    &SCHEMAS[&request_schema_name(operation)]
}

/// The placeholders in [`HELP_TEMPLATE`], each with the area whose operations replace it.
const SECTION_PLACEHOLDERS: [(&str, OperationArea); 9] = [
    ("<loans>", OperationArea::Loans),
    ("<microfinance>", OperationArea::Microfinance),
    ("<deposits>", OperationArea::Deposits),
    ("<restrictions>", OperationArea::Restrictions),
    ("<periods>", OperationArea::Periods),
    ("<exchange>", OperationArea::Exchange),
    ("<collections>", OperationArea::Collections),
    ("<decisions>", OperationArea::CreditDecisions),
    ("<receivables>", OperationArea::Receivables),
];

/// The width at which an operation's line is wrapped.
const LINE_WIDTH_MAX: usize = 150;

/// Adds the help only if `fen exec` is the command that runs, because the schemas take longer than most commands.
pub(super) trait ExecHelp {
    fn with_exec_help(self) -> Self;
}

impl ExecHelp for clap::Command {
    fn with_exec_help(self) -> Self {
        self.defer(|command| command.after_help(render_help_text()))
    }
}

/// Returns the text that follows the options.
fn render_help_text() -> String {
    SECTION_PLACEHOLDERS.into_iter().fold(HELP_TEMPLATE.to_owned(), |text, (placeholder, area)| {
        let operations = WriteOperation::ALL.iter().filter(|operation| operation.spec().area == area);
        let lines: Vec<String> = operations
            .map(|&operation| format_operation(operation.name(), request_schema(operation)))
            .collect();
        text.replace(placeholder, &lines.join("\n"))
    })
}

/// Formats an operation's name, its required fields, its optional fields in parentheses, and its description.
fn format_operation(name: &str, schema: &Value) -> String {
    let required: Vec<&str> =
        schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    let fields = schema["properties"].as_object().into_iter().flatten().map(|(field, _)| field.as_str());
    let optional: Vec<&str> = fields.filter(|field| !required.contains(field)).collect();
    let optional = if optional.is_empty() { String::new() } else { format!(" ({})", optional.join(", ")) };
    let description = schema["description"].as_str().map(|text| format!(". {}", text.replace('`', "")));
    let mut lines = vec![format!("  {name}:")];
    for word in (required.join(", ") + &optional + &description.unwrap_or_default()).split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.len() + word.len() < LINE_WIDTH_MAX => *line = format!("{line} {word}"),
            Some(_) | None => lines.push(format!("    {word}")),
        }
    }
    lines.join("\n")
}

const HELP_TEMPLATE: &str = r#"Example:
  fen exec <<'END'
  {"op": "create_accounts", "events": [{"id": 1, "ledger": 156, "code": 1}, {"id": 2, "ledger": 156, "code": 1}]}
  {"op": "create_transfers", "events": [{"id": 9, "debit_account_id": 1, "credit_account_id": 2, "amount": "100", "ledger": 156, "code": 1}]}
  {"op": "lookup_accounts", "ids": ["1", "2"]}
  END
  fen exec --data ./books repay --id 103 --loan-id 100 --amount 1000

Ids, amounts, balances and user_data_128 are printed as strings, other integers as numbers; both forms are accepted everywhere. With --numbers text
stamps and user_data_64 are strings, too, for languages whose numbers are doubles. Ids can also be 0x hexadecimal or UUIDs. Amounts are in minor units; "max" is 2^128 - 1. Dates are like 2026-03-02.
A post without an amount pays in full, and a void needs none. Any other amount is required.

Accounts and transfers:
  create_customer: id, ledger, code. A new customer with a first account, which cannot be overdrawn. Returns account_id and customer_id
  add_account: id, customer_id, ledger, code. A further account of a customer. In both, id is an idempotency key and code defaults to 1
  create_accounts, create_transfers: events. An account from create_accounts has only the flags that you give it
  lookup_accounts, lookup_transfers: ids
  get_account_transfers, get_account_balances, query_accounts, query_transfers: filter. What it leaves out does not narrow it
  create_accounts, more fields of an event: limit (how far the balance may exceed what the account's flag allows), opening_balance {side: debit|credit,
    amount, contra_account_id, transfer_id}. At most 4,094 events then. If the opening balance is rejected, the account is not opened, and the result
    has the transfer's status as "opening_balance".
  create_transfers with "balances": true: results also have debit_balances and credit_balances, null if rejected
  set_limits: events [{account_id, limit}]
  post_pending_chains, void_pending_chains: events [{id, pending_id}], at most 64. Post or void all open pending transfers of the linked chain that
    pending_id belongs to, or none, by transfers with the ids id, id + 1, ...
  lookup_positions: ids. Account, limit and open pending transfers, all at one point in time
  tick: nanoseconds. Advances the clock; only in memory

Payments with legs:
  create_payment: id, legs [{debit_account_id, credit_account_id, amount or share}], amount (the total, for shares), capture (false only reserves),
    timeout, reference, description, metadata, ledger, code
  capture_payment, refund_payment: id, payment_id, amount or leg_amounts. Without either, all that is left
  void_payment: id, payment_id
  lookup_payments: ids, at most 100
  put_label: id, one of customer_id, account_id and loan_id, reference, metadata
  lookup_label: one of customer_id, account_id and loan_id

Loans (fields in the line, or several events in "events"; optional fields are in parentheses):
  put_product: id, ledger, terms as in `fen schedule`, allocation {order, direction}, in_advance, prepayment,
    interest_on, settlement_day_bears_interest, penalty_multiple, amount_min, amount_max, periods_min, periods_max,
    rate_min, rate_max, rate_per year|day, auto_debit, partial_collection, classification {special_mention, substandard, doubtful,
    loss, non_accrual} (more days past due than), stages {stage_2, stage_3} (days), provisioning {normal, ...} (per cent),
    limits {borrowers, exposure, exposure_per_borrower, regions, ends_on}, funders [{id, share}], stopped,
    fees {disbursement {amount, percent}, instalment {amount, percent}, late {amount, percent, after_days}},
    holidays {roll following|modified_following|preceding, weekend [DAY], days [DATE], working_days [DATE]},
    line revolving|closed_end, draws_max, write_off_after_days, subsidy {party, points, share_max, per_borrower},
    floating {reference, from, margin}, repricing {annual_rate or daily_rate, from}, amortise_disbursement_fee,
    compensation {party, share, per_loan}, watch {months, class, stage}. Default of penalty_multiple: 1.5; "0" charges no penalty interest
<loans>
  lookup_loans, lookup_products: ids
  lookup_loans_to_watch: those that are past due, or restructured and watched
  get_account_loans: account_id
  quote_loan: loan_id, on
  lookup_loan_history: ids of loans
  preview_reschedule: loan_id, effective_on, and the fields of reschedule
  day_end: through, which must not be after today

Takings loans, guarantees, collateral and groups:
<microfinance>
  lookup_takings_loans, lookup_loan_security: ids of loans
  get_account_takings_loans, get_account_security: account_id
  lookup_cover_policy: ids of products

Deposits:
  put_deposit_product: id, ledger, terms as in `fen interest`, dormant_after_months, charges {opening, monthly, payment, free_payments, overdraft_day,
    overdraft_month_max, may_overdraw}
<deposits>
  lookup_deposits: ids of accounts
  lookup_deposit_products: all of them, with their current terms

Spending rules, holds, customers:
<restrictions>
  lookup_rules: ids of accounts. Rule, holds and customer record

Accounting periods:
<periods>

Currency exchange:
<exchange>
  get_exchange_rates: all of them
  quote_exchange: account_id, amount, to_ledger

Collections and portfolio reports (every query also takes product_ids, officer and branch, except the lookup):
<collections>
  lookup_collection_cases: ids of loans
  get_work_list: days_min, days_max, amount_min, sort days|amount, limit, after
  get_dues: days, limit, after
  get_portfolio_quality, get_roll_rates, get_vintage_curves: by total|product|officer|branch, as_of (a month-end), months

Credit decisions:
  decide: policy (a file), id, features, account, amount, customer, shared, first_time_borrower, disburse (a product: pays out at once if approved)
<decisions>
  lookup_decisions: ids
  lookup_models: how each scoring model performs
  lookup_referred: applications that wait for a person

Receivables:
<receivables>
  lookup_receivables: ids
  get_account_receivables: account_id

A line that is not a valid command, or that fails on a full disk, returns {"error": {"line", "field", "reason", "code"}} and changes nothing.
Without --data or --endpoint the ledger is in memory. Its clock starts at 2020-01-01T00:00Z, and advances by one nanosecond per event and by tick.
Exit codes: 0 every line was executed or rejected with a status, 1 a line had an error, 3 the ledger cannot be opened, or stopped."#;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_lists_every_write_operation() {
        let text = render_help_text();
        for operation in WriteOperation::ALL {
            assert!(text.contains(&format!("\n  {}: ", operation.name())), "{}", operation.name());
        }
        assert!(text.contains("\n  set_sweep: account_id, to (ceiling, effective_on, floor)\n"));
        assert!(text.contains("\n  remind: account_id, loan_id. At most once per loan and business day.\n"));
    }
}
