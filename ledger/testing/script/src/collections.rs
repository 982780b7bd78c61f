//! Script commands for collections and portfolio reports.
//!
//! ```text
//! assign-loan Customers:Anna loan=anna-1 officer=li branch=north
//! promise-to-pay Customers:Anna loan=anna-1 id=friday amount=300.00 due_on=2026-04-10
//! remind Customers:Anna loan=anna-1
//! case anna-1                                      arrears, officer, reminders and promises
//! work-list [officer=li] [sort=amount]             the fields of the query in `fen exec`
//! dues days=7
//! quality [by=officer] [as_of=2026-03-31] [months=2]
//! roll-rates [as_of=2026-03-31]
//! vintages
//! ```

use crate::args::ScriptArgs;
use crate::money::ScriptCurrency;
use crate::output;
use crate::run::ScriptRunner;
use fen_book::{Amount, LedgerCode};
use fen_json::report::Report;
use serde_json::{Map, Value, json};

/// The verb of each query, its operation, the field that holds its rows, and the fields to print.
const REPORT_QUERY_DEFINITIONS: [[&str; 4]; 5] = [
    ["work-list", "get_work_list", "loans", "days_past_due overdue principal officer"],
    ["dues", "get_dues", "loans", "next_due_on next_due"],
    [
        "quality",
        "get_portfolio_quality",
        "rows",
        "group month_end loans principal par_30_percent par_90_percent due collected collection_percent",
    ],
    ["roll-rates", "get_roll_rates", "rows", "group month_end from to loans principal percent"],
    [
        "vintages",
        "get_vintage_curves",
        "rows",
        "group vintage months_on_book disbursed principal written_off bad_30_percent",
    ],
];

const AMOUNT_FIELDS: [&str; 9] =
    ["overdue", "principal", "next_due", "due", "collected", "disbursed", "written_off", "amount", "paid"];

/// Formats those of an object's fields that have a value.
fn format_fields(object: &Value, names: &str, currency: ScriptCurrency) -> String {
    let field = |name: &str| {
        let text = object[name].as_str().map_or_else(|| object[name].to_string(), str::to_owned);
        let text = match text.parse::<i128>().ok().filter(|_| AMOUNT_FIELDS.contains(&name)) {
            Some(minor) => {
                format!(
                    "{}{}",
                    if minor < 0 { "-" } else { "" },
                    currency.format_amount(Amount::new(minor.unsigned_abs()))
                )
            }
            None => text,
        };
        (!text.is_empty() && !object[name].is_null()).then(|| format!("{} {text}", name.replace('_', " ")))
    };
    names.split(' ').filter_map(field).collect::<Vec<_>>().join(", ")
}

fn currency_of_json_object(object: &Value) -> ScriptCurrency {
    let ledger = object["ledger"].as_u64().and_then(|ledger| u32::try_from(ledger).ok());
    ScriptCurrency::from_ledger(LedgerCode::new(ledger.unwrap_or_default()))
}

impl ScriptRunner<'_> {
    /// Executes a command for collections. Returns whether the line was one.
    pub(crate) fn execute_collections_line(
        &mut self,
        verb: &str,
        args: &mut ScriptArgs<'_>,
    ) -> Result<bool, String> {
        if let Some(query) = REPORT_QUERY_DEFINITIONS.iter().find(|query| query[0] == verb) {
            self.show_report_rows(query, args)?;
        } else if verb == "case" {
            self.show_collection_case(args.next_required("the loan's name")?)?;
        } else if ["assign-loan", "promise-to-pay", "remind"].contains(&verb) {
            self.send_collections_command(verb, args)?;
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    fn send_collections_command(&mut self, verb: &str, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let account = self.names.account_id(args.next_required("the account")?);
        let mut fields = Map::new();
        fields.insert("op".to_owned(), json!(verb.replace('-', "_")));
        fields.insert("account_id".to_owned(), json!(account.get().to_string()));
        for (key, value) in args.take_remaining_options() {
            let (key, value) = match key {
                "loan" => ("loan_id", self.names.loan_id(value).to_string()),
                "id" => (key, self.names.transfer_id(value).get().to_string()),
                "amount" => (key, self.account_currency(account).parse_amount(value)?.get().to_string()),
                _ => (key, value.to_owned()),
            };
            fields.insert(key.to_owned(), json!(value));
        }
        self.send_agreement(verb, fields)
    }

    fn run_report(&mut self, request: &Value) -> Result<Value, String> {
        let report = Report::from_line(&request.to_string());
        let report = report.map_err(|error| format!("{}: {}", error.field, error.reason))?;
        let document = self
            .ledger_under_test
            .report(report)
            .into_documents()
            .pop()
            .flatten()
            .ok_or("there is no result")?;
        serde_json::from_str(&document.into_json()).map_err(|error| error.to_string())
    }

    fn show_report_rows(
        &mut self,
        [verb, op, rows, names]: &[&str; 4],
        args: &mut ScriptArgs<'_>,
    ) -> Result<(), String> {
        let mut request = json!({ "op": op });
        for (key, value) in args.take_remaining_options() {
            request[key] = json!(value);
        }
        let result = self.run_report(&request)?;
        self.output.push((*verb).to_owned());
        for row in result[*rows].as_array().into_iter().flatten() {
            let text = format_fields(row, names, currency_of_json_object(row));
            let account = row["account_id"].as_str().and_then(|id| id.parse().ok());
            self.output.push(match account {
                Some(id) => {
                    output::format_list_line(&self.names.account_name(fen_book::AccountId::new(id)), &text)
                }
                None => format!("  {text}"),
            });
        }
        Ok(())
    }

    fn show_collection_case(&mut self, name: &str) -> Result<(), String> {
        let id = self.names.loan_id(name).to_string();
        let case = self.run_report(&json!({"op": "lookup_collection_cases", "ids": [id]}))?;
        let (names, currency) =
            ("days_past_due overdue officer branch reminders reminded_on", currency_of_json_object(&case));
        self.output.push(output::format_labelled_line(name, &format_fields(&case, names, currency)));
        for promise in case["promises"].as_array().into_iter().flatten() {
            self.output.push(output::format_list_line(
                "promise",
                &format_fields(promise, "amount due_on paid state", currency),
            ));
        }
        Ok(())
    }
}
