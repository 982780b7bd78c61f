//! Script commands for interest-bearing accounts. Each is converted to the JSON that a client would send and
//! then parsed as such.
//!
//! ```text
//! deposit product demand                           as ops/examples/deposits/demand.toml has it
//! deposit product giro from=current id=7 charges.monthly=5.00 changes=[{"on":"2026-07-01","annual_rate":"1"}]
//! deposit open Savings:Anna of=demand on=2026-01-05 [renews=yes]
//! deposit close Savings:Anna
//! deposit value Savings:Anna transfer=late on=2026-01-05       it counts from that day
//! deposit sweep Current:Anna to=Savings:Anna ceiling=5000.00 floor=1000.00     or: deposit keep Current:Anna
//! deposit reactivate Savings:Anna
//! deposit postings Savings:Anna                    all interest, tax, charges and sweeps so far
//! deposit show Savings:Anna                        what it earns on, and has earned since
//! ```

use crate::args::ScriptArgs;
use crate::loans::{load_example_product, set_field};
use crate::output;
use crate::run::ScriptRunner;
use fen_book::agreement::command::AgreementCommand;
use fen_book::deposit::{CHARGES_CODE, INTEREST_CODE, PENALTY_CODE, SWEEP_CODE, TAX_CODE};
use fen_book::{AccountFilter, Amount, Command, EVENTS_MAX, Reply};
use fen_json::command::{ExecCommand, parse_command};
use serde_json::{Map, Value, json};

/// The labels of the bank's postings to a deposit, by transfer code.
const POSTING_LABELS: [(u16, &str); 5] = [
    (INTEREST_CODE, "interest"),
    (TAX_CODE, "tax"),
    (PENALTY_CODE, "penalty"),
    (CHARGES_CODE, "charges"),
    (SWEEP_CODE, "swept"),
];

impl ScriptRunner<'_> {
    /// Executes a deposit command. Returns whether the line was one.
    pub(crate) fn execute_deposit_line(
        &mut self,
        verb: &str,
        args: &mut ScriptArgs<'_>,
    ) -> Result<bool, String> {
        if verb != "deposit" {
            return Ok(false);
        }
        let action = args.next_required("the deposit action")?;
        let name = args.next_required("the name")?;
        match action {
            "product" => self.put_deposit_product(name, args)?,
            "postings" => self.show_deposit_postings(name),
            "show" => self.show_deposit(name)?,
            action => self.execute_deposit_action(action, name, args)?,
        }
        Ok(true)
    }

    fn put_deposit_product(&mut self, name: &str, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let mut product = load_example_product("deposits", args.take_option("from").unwrap_or(name))?;
        for (key, value) in args.take_remaining_options() {
            if value.starts_with('[') {
                let list = serde_json::from_str(value).map_err(|error| format!("{key}: {error}"))?;
                product.insert(key.to_owned(), list);
            } else {
                set_field(&mut product, key, value)?;
            }
        }
        let id = product.get("id").and_then(Value::as_str).and_then(|id| id.parse().ok()).unwrap_or(0);
        self.names.bind_product_name(name, id);
        product.insert("op".to_owned(), json!("put_deposit_product"));
        self.send_deposit_operation(name, product, "in force")
    }

    fn execute_deposit_action(
        &mut self,
        action: &str,
        name: &str,
        args: &mut ScriptArgs<'_>,
    ) -> Result<(), String> {
        let account = self.names.account_id(name);
        let (op, success_text) = match action {
            "open" => ("open_deposit", "opened"),
            "close" => ("close_deposit", "closed"),
            "value" => ("value_transfer", "value date set"),
            "sweep" => ("set_sweep", "sweep set"),
            "keep" => ("end_sweep", "sweep ended"),
            "reactivate" => ("reactivate_deposit", "reactivated"),
            other => return Err(format!("`{other}` is not a deposit action")),
        };
        let mut fields = Map::new();
        fields.insert("op".to_owned(), json!(op));
        fields.insert("account_id".to_owned(), json!(account.get().to_string()));
        for (key, value) in args.take_remaining_options() {
            let (key, value) = match key {
                "of" => ("product_id", json!(self.names.product_id(value).to_string())),
                "to" => (key, json!(self.names.account_id(value).get().to_string())),
                "transfer" => ("transfer_id", json!(self.names.transfer_id(value).get().to_string())),
                "on" if action == "value" => ("value_on", json!(value)),
                "on" => ("effective_on", json!(value)),
                "renews" => (key, json!(value == "yes")),
                "ceiling" | "floor" => {
                    (key, json!(self.account_currency(account).parse_amount(value)?.get().to_string()))
                }
                other => (other, json!(value)),
            };
            fields.insert(key.to_owned(), value);
        }
        self.send_deposit_operation(name, fields, success_text)
    }

    /// Sends one operation and outputs its result under a label.
    fn send_deposit_operation(
        &mut self,
        label: &str,
        fields: Map<String, Value>,
        success_text: &str,
    ) -> Result<(), String> {
        let line = Value::Object(fields).to_string();
        let json = fen_json::parse(&line).map_err(|malformed| malformed.to_string())?;
        let parsed = parse_command(&json).map_err(|error| format!("{}: {}", error.field, error.reason))?;
        let commands: Vec<AgreementCommand> = if let ExecCommand::PutDepositProducts(products) = parsed {
            products.into_iter().map(|product| AgreementCommand::PutProduct(Box::new(product))).collect()
        } else if let ExecCommand::Agreements(_, operations) = parsed {
            vec![AgreementCommand::Orders(operations)]
        } else {
            return Err("not a deposit command".to_owned());
        };
        for command in commands {
            let Reply::Agreements(outcomes) =
                self.ledger_under_test.apply(&Command::Agreements(&command.encode()))
            else {
                panic!("expected an agreements reply")
            };
            for outcome in outcomes {
                let text = match outcome.status.name() {
                    "created" => success_text.to_owned(),
                    "exists" => "exists".to_owned(),
                    rejection => format!("refused: {rejection}"),
                };
                self.output.push(output::format_labelled_line(label, &text));
            }
        }
        Ok(())
    }

    fn show_deposit_postings(&mut self, name: &str) {
        let account_id = self.names.account_id(name);
        let currency = self.account_currency(account_id);
        let limit = u32::try_from(EVENTS_MAX).unwrap_or(u32::MAX);
        let filter =
            AccountFilter { account_id, limit, debits: true, credits: true, ..AccountFilter::default() };
        let found = self.ledger_under_test.account_transfers(&filter);
        self.output.push(format!("posted to {name}"));
        for transfer in found {
            let label = POSTING_LABELS.iter().find(|(code, _)| *code == transfer.code.get());
            let Some((_, label)) = label.filter(|_| !transfer.amount.is_zero()) else { continue };
            let sign = if transfer.debit_account_id == account_id { "-" } else { "" };
            self.output.push(format!("  {label:<9} {sign}{}", currency.format_amount(transfer.amount)));
        }
    }

    fn show_deposit(&mut self, name: &str) -> Result<(), String> {
        let account_id = self.names.account_id(name);
        let currency = self.account_currency(account_id);
        let view =
            self.ledger_under_test.deposit(account_id).ok_or_else(|| format!("{name} is not a deposit"))?;
        let money = |minor: i128| {
            let sign = if minor < 0 { "-" } else { "" };
            format!("{sign}{}", currency.format_amount(Amount::new(minor.unsigned_abs())))
        };
        let next = view.next_posting_on.map_or_else(String::new, |on| format!(", next posting on {on}"));
        let text = match (view.closed_on, view.dormant_since) {
            (Some(on), _) => format!("closed on {on}, interest paid {}", money(view.interest)),
            (None, since) => {
                let dormant = since.map_or_else(String::new, |on| format!(", dormant since {on}"));
                format!(
                    "interest-bearing balance {}, accrued interest {}{next}{dormant}",
                    money(view.earning),
                    money(view.accrued)
                )
            }
        };
        self.output.push(output::format_labelled_line(name, &text));
        Ok(())
    }
}
