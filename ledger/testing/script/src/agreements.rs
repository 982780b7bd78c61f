//! Script commands for spending rules, holds and receivables, using the vocabulary of the CLI commands. Each
//! is converted to the JSON that a client would send and then parsed as such.
//!
//! ```text
//! rule set Funds:Mill payees=Mills:Steel codes=70 until=2026-12-31 payment_max=400.00 rest_to=Bank:Funds
//! rule end Funds:Mill
//! rule show Funds:Mill                             what it allows, what was spent, what is held
//! hold place Rents:Anna 6000.00 reference=deposit released_by=Anna,Landlord
//! hold release Rents:Anna reference=deposit by=Anna      or left=500.00: all but that
//! receivable confirm claim-1 Firms:Buyer -> Firms:Mill 1000.00 due=2026-06-30 [penalty_rate=18] [overdue_product=advance]
//! receivable pass claim-1 Firms:Mill -> Firms:Steel 400.00 id=steel  [recourse=yes]
//! receivable sell claim-1 Firms:Steel -> Bank:Desk 400.00 for=396.40 id=cash  [recourse=yes]
//! receivable show claim-1                          who holds it, and how it came there
//! standing rent Tenants:Anna -> Landlords:Zhou 3000.00 from=2026-02-05 every=month [until=2026-12-31]
//! ```

use crate::args::ScriptArgs;
use crate::money::ScriptCurrency;
use crate::output;
use crate::run::ScriptRunner;
use fen_book::agreement::command::{AgreementCommand, AgreementOperation};
use fen_book::receivables::view::ReceivableView;
use fen_book::restriction::register::{AccountHold, AccountRestrictions};
use fen_book::{AccountId, Amount, Command, LedgerCode, Reply, TransferId};
use fen_json::command::{ExecCommand, parse_command};
use serde_json::{Map, Value, json};

impl ScriptRunner<'_> {
    /// Executes an agreement command. Returns whether the line was one.
    pub(crate) fn execute_agreement_line(
        &mut self,
        verb: &str,
        args: &mut ScriptArgs<'_>,
    ) -> Result<bool, String> {
        match verb {
            "rule" => self.execute_spending_rule_line(args)?,
            "hold" => self.execute_hold_line(args)?,
            "receivable" => self.execute_receivable_line(args)?,
            "standing" => self.execute_standing_order_line(args)?,
            _ => return Ok(false),
        }
        Ok(true)
    }

    pub(crate) fn account_currency(&mut self, account: AccountId) -> ScriptCurrency {
        let found = self.ledger_under_test.lookup_accounts(&[account]).remove(0);
        ScriptCurrency::from_ledger(found.map_or(LedgerCode::new(156), |account| account.ledger))
    }

    fn account_ids_json(&mut self, names: &str) -> Value {
        names.split(',').map(|name| self.names.account_id(name).get().to_string()).collect()
    }

    /// Sends one operation and outputs its result under a label.
    pub(crate) fn send_agreement(&mut self, label: &str, fields: Map<String, Value>) -> Result<(), String> {
        let line = Value::Object(fields).to_string();
        let json = fen_json::parse(&line).map_err(|malformed| malformed.to_string())?;
        let ExecCommand::Agreements(_, operations) =
            parse_command(&json).map_err(|error| format!("{}: {}", error.field, error.reason))?
        else {
            return Err("not an agreement command".to_owned());
        };
        for status in self.apply_agreements(operations) {
            let text = if ["created", "exists"].contains(&status.as_str()) {
                status
            } else {
                format!("refused: {status}")
            };
            self.output.push(output::format_labelled_line(label, &text));
        }
        Ok(())
    }

    fn apply_agreements(&mut self, operations: Vec<AgreementOperation>) -> Vec<String> {
        let body = AgreementCommand::Orders(operations).encode();
        let Reply::Agreements(outcomes) = self.ledger_under_test.apply(&Command::Agreements(&body)) else {
            panic!("expected an agreements reply")
        };
        outcomes.iter().map(|outcome| outcome.status.name().to_owned()).collect()
    }

    fn execute_spending_rule_line(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let action =
            args.next_if_one_of(&["set", "end", "show"]).ok_or("expected set, end or show after rule")?;
        let name = args.next_required("the account")?;
        let account = self.names.account_id(name);
        if action == "show" {
            let agreements = self.ledger_under_test.spending_rules(account);
            let currency = self.account_currency(account);
            self.show_agreements(name, agreements.as_ref(), currency);
            return Ok(());
        }
        let mut fields = Map::new();
        fields.insert("op".to_owned(), json!(format!("{action}_rule")));
        fields.insert("account_id".to_owned(), json!(account.get().to_string()));
        for (key, value) in args.take_remaining_options() {
            let (key, value) = match key {
                "payees" => (key, self.account_ids_json(value)),
                "rest_to" => (key, json!(self.names.account_id(value).get().to_string())),
                "codes" => ("payee_codes", value.split(',').map(Value::from).collect()),
                "payment_max" | "day_max" | "total_max" => {
                    (key, json!(self.account_currency(account).parse_amount(value)?.get().to_string()))
                }
                other => (other, json!(value)),
            };
            fields.insert(key.to_owned(), value);
        }
        self.send_agreement(name, fields)
    }

    fn execute_hold_line(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let action =
            args.next_if_one_of(&["place", "release"]).ok_or("expected place or release after hold")?;
        let name = args.next_required("the account")?;
        let account = self.names.account_id(name);
        let reference = args.take_option("reference").ok_or("reference= is missing")?;
        let mut fields = Map::new();
        let mut put = |key: &str, value: Value| fields.insert(key.to_owned(), value);
        put("op", json!(if action == "place" { "hold" } else { "release" }));
        put("account_id", json!(account.get().to_string()));
        put("reference", json!(self.names.transfer_id(reference).get().to_string()));
        if let Some(amount) = args.next_optional() {
            put("amount", json!(self.account_currency(account).parse_amount(amount)?.get().to_string()));
        }
        if let Some(left) = args.take_option("left") {
            put("left", json!(self.account_currency(account).parse_amount(left)?.get().to_string()));
        }
        if let Some(names) = args.take_option("released_by") {
            put("released_by", self.account_ids_json(names));
        }
        if let Some(by) = args.take_option("by") {
            put("by", json!(self.names.account_id(by).get().to_string()));
        }
        self.send_agreement(reference, fields)
    }

    fn show_agreements(
        &mut self,
        name: &str,
        agreements: Option<&AccountRestrictions>,
        currency: ScriptCurrency,
    ) {
        let Some(agreements) = agreements else {
            self.output.push(output::format_labelled_line(name, "has no rule and no holds"));
            return;
        };
        let plural = if agreements.payments == 1 { "payment" } else { "payments" };
        let spent = currency.format_amount(Amount::new(agreements.spent));
        let text = match &agreements.rule {
            Some(_) => format!("spent {spent} in {} {plural} under its rule", agreements.payments),
            None => "has no rule".to_owned(),
        };
        self.output.push(output::format_labelled_line(name, &text));
        for (reference, held) in &agreements.holds {
            let reference = self.names.transfer_name(TransferId::new(*reference));
            let waits: Vec<String> =
                held.missing_approvers().map(|party| self.names.account_name(party)).collect();
            let waits =
                if waits.is_empty() { String::new() } else { format!(", waits for {}", waits.join(", ")) };
            self.output.push(output::format_list_line(
                &reference,
                &format!("holds {}{waits}", format_held_amount(held, currency)),
            ));
        }
    }

    fn execute_receivable_line(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let action = args.next_if_one_of(&["confirm", "pass", "sell", "show"]);
        let action = action.ok_or("expected confirm, pass, sell or show after receivable")?;
        let claim = args.next_required("the receivable's name")?;
        let claim_id = self.names.loan_id(claim);
        if action == "show" {
            let view = self
                .ledger_under_test
                .receivable(claim_id)
                .ok_or_else(|| format!("{claim} is not a receivable"))?;
            self.show_receivable(claim, &view);
            return Ok(());
        }
        let from = self.names.account_id(args.next_required("the source account")?);
        if !args.consume_next_if("->") {
            return Err("-> is missing".to_owned());
        }
        let to = self.names.account_id(args.next_required("the destination account")?);
        let currency = self.account_currency(from);
        let amount = currency.parse_amount(args.next_required("the amount")?)?;
        let mut fields = Map::new();
        let mut put = |key: &str, value: Value| fields.insert(key.to_owned(), value);
        put("op", json!(format!("{action}_receivable")));
        put("amount", json!(amount.get().to_string()));
        let (from, to) = (json!(from.get().to_string()), json!(to.get().to_string()));
        let label = if action == "confirm" {
            put("id", json!(claim_id.to_string()));
            put("debtor_account_id", from);
            put("supplier_account_id", to);
            put("due_on", json!(args.take_option("due").ok_or("due= is missing")?));
            if let Some(rate) = args.take_option("penalty_rate") {
                put("penalty_rate", json!(rate));
            }
            if let Some(product) = args.take_option("overdue_product") {
                put("overdue_product_id", json!(self.names.product_id(product).to_string()));
            }
            claim
        } else {
            let id = args.take_option("id").ok_or("id= is missing")?;
            put("id", json!(self.names.transfer_id(id).get().to_string()));
            put("receivable_id", json!(claim_id.to_string()));
            put("from_account_id", from);
            put("to_account_id", to);
            put("recourse", json!(args.take_flag_option("recourse")?));
            if action == "sell" {
                let price = args.take_option("for").ok_or("for= is missing")?;
                put("price", json!(currency.parse_amount(price)?.get().to_string()));
            }
            id
        };
        self.send_agreement(label, fields)
    }

    fn show_receivable(&mut self, claim: &str, view: &ReceivableView) {
        let currency = ScriptCurrency::from_ledger(view.ledger);
        let state = match (view.outstanding.is_zero(), view.days_past_due) {
            (true, _) => "paid".to_owned(),
            (false, 0) => format!("{} due on {}", currency.format_amount(view.outstanding), view.due_on),
            (false, days) => format!(
                "{} overdue for {days} {}, {}",
                currency.format_amount(view.outstanding),
                if days == 1 { "day" } else { "days" },
                view.class.name().replace('_', " ")
            ),
        };
        self.output.push(output::format_labelled_line(claim, &state));
        for holding in &view.holdings {
            let recourse: Vec<String> =
                holding.recourse_to.iter().map(|account| self.names.account_name(*account)).collect();
            let recourse = if recourse.is_empty() {
                String::new()
            } else {
                format!(", recourse to {}", recourse.join(", "))
            };
            let held = format!("holds {}{recourse}", currency.format_amount(holding.amount));
            self.output.push(output::format_list_line(&self.names.account_name(holding.account_id), &held));
        }
        for assignment in &view.handovers {
            let price = if assignment.price.is_zero() {
                String::new()
            } else {
                format!(" for {}", currency.format_amount(assignment.price))
            };
            let text = format!(
                "{} {} -> {} {}{price}",
                assignment.how,
                self.names.account_name(assignment.from),
                self.names.account_name(assignment.to),
                currency.format_amount(assignment.amount)
            );
            self.output.push(output::format_list_line(&assignment.on.to_string(), &text));
        }
    }
}

fn format_held_amount(held: &AccountHold, currency: ScriptCurrency) -> String {
    if held.amount.is_max() { "everything".to_owned() } else { currency.format_amount(held.amount) }
}
