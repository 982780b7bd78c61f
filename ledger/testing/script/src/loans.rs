//! Script lines for loans. Each line is converted to the JSON that a client would send and parsed in the same
//! way, so options mean the same as everywhere else: `rate=`, `periods=`, `score=` and so on are the actual
//! field names.
//!
//! ```text
//! product microloan                             as ops/examples/products/microloan.toml has it
//! product microloan from=microloan id=7 limits.borrowers=1 auto_debit=no
//! open-line loan-1 of=microloan to=Customers:Anna 10000.00 id=line on=2018-09-11 daily_rate=0.05 periods=5
//! disburse  loan-1 of=microloan to=Customers:Anna 10000.00 id=draw on=2018-09-11 daily_rate=0.05 periods=5
//! repay loan-1 2150.00 id=first on=2018-10-11 [from=ACCOUNT]        prepay, recover: alike; refund, chargeback: to=
//! repay loan-1 payoff id=last on=2018-10-11                          what settles it on the business date
//! repay loan-1 due id=today on=2018-10-11                            what is due on that day, as far as the account goes
//! charge loan-1 fee 10.00 id=fee on=DATE due=DATE                    fee or penalty
//! waive loan-1 event=fee id=gift on=DATE                             or: waive loan-1 penalty 5.00 ...
//! reverse loan-1 event=first id=undo on=DATE
//! reschedule loan-1 rate=18 id=cut on=DATE                           or from=, to=; periods=; first_due_on= periods=
//! charge-off, write-off loan-1 id= on=; sell loan-1 owner=9 id= on=
//! waive-debt loan-1 interest 5.00 id= on=                            interest or principal
//! settle loan-1 6000.00 id= on=; sell loan-1 owner=9 9000.00 id= on=  an agreed payment; a sale for a price
//! day-end 2018-10-10
//! loan loan-1                                                        its state and what is owed
//! instalments loan-1                                                 row by row
//! price loan-1                                                       its rate, and what it costs a year as agreed
//! entries loan-1 event=last                                          what an event posted, debit and credit
//! control microloan                                                  what its control accounts hold
//! ```

use crate::args::ScriptArgs;
use crate::money::ScriptCurrency;
use crate::output;
use crate::run::ScriptRunner;
use fen_book::loan::command::{LoanCommand, LoanReply, TIMESTAMPS_PER_EVENT};
use fen_book::loan::control::{Role, control_account};
use fen_book::loan::money::{Money, Parts};
use fen_book::loan::order::ALL_AMOUNTS_DUE;
use fen_book::loan::sale::is_sale_result_account;
use fen_book::loan::status::LoanStatus;
use fen_book::loan::view::LoanView;
use fen_book::{
    AccountId, Amount, BusinessDate, Command, LedgerCode, ProductNumber, QueryFilter, Reply, Timestamp,
};
use fen_json::command::{ExecCommand, parse_command};
use fen_json::loans::LOAN_OPS;
use fen_json::products::rate_period_name;
use serde_json::{Map, Value};
use std::path::Path;

/// The default currency for an unknown loan.
const CNY_LEDGER: LedgerCode = LedgerCode::new(156);

impl ScriptRunner<'_> {
    /// Executes a loan line. Returns `false` if the verb is not a loan verb.
    pub(crate) fn execute_loan_line(
        &mut self,
        verb: &str,
        args: &mut ScriptArgs<'_>,
    ) -> Result<bool, String> {
        match verb {
            "product" => self.put_loan_product(args)?,
            "day-end" => self.run_day_end(args)?,
            "loan" => self.show_loan(args)?,
            "instalments" => self.show_instalments(args)?,
            "price" => self.show_loan_pricing(args)?,
            "quote" | "preview" => self.loan_query(verb, args)?,
            "entries" => self.show_loan_event_entries(args)?,
            "control" => self.show_control_accounts(args)?,
            event if LOAN_OPS.contains(&event.replace('-', "_").as_str()) => {
                self.send_loan_event(event, args)?;
            }
            _ => return Ok(false),
        }
        self.uses_loans = true;
        Ok(true)
    }

    fn put_loan_product(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let name = args.next_required("the product's name")?;
        let file = args.take_option("from").unwrap_or(name);
        let mut product = load_example_product("products", file)?;
        for (key, value) in args.take_all_options() {
            if key != "from" {
                set_field(&mut product, key, value)?;
            }
        }
        let id = product.get("id").and_then(Value::as_str).and_then(|id| id.parse().ok()).unwrap_or(0);
        self.names.bind_product_name(name, id);
        let ledger =
            product.get("ledger").and_then(Value::as_u64).and_then(|ledger| u32::try_from(ledger).ok());
        self.product_ledgers.insert(id, LedgerCode::new(ledger.unwrap_or(0)));
        product.insert("op".to_owned(), Value::from("put_product"));
        let ExecCommand::PutProducts(products) = command_from_fields(&product)? else {
            return Err("expected a product command".to_owned());
        };
        for product in products {
            let reply = self.apply_loan_command(&LoanCommand::PutProduct(Box::new(product)));
            let LoanReply::Product(outcome) = reply else {
                return Err("expected a product reply".to_owned());
            };
            self.results.product_statuses.insert(outcome.status);
            self.output.push(output::format_labelled_line(name, &status_text(outcome.status.name())));
        }
        Ok(())
    }

    fn send_loan_event(&mut self, verb: &str, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let loan = args.next_required("the loan's name")?;
        let loan_id = self.names.loan_id(loan);
        let mut fields = Map::new();
        let mut put = |key: &str, value: String| fields.insert(key.to_owned(), Value::from(value));
        put("op", verb.replace('-', "_"));
        put("loan_id", loan_id.to_string());
        let id = args.take_option("id").ok_or("id= is missing")?;
        put("id", self.names.transfer_id(id).get().to_string());
        if let Some(product) = args.take_option("of") {
            let product = self.names.product_id(product);
            if let Some(ledger) = self.product_ledgers.get(&product) {
                self.loan_ledgers.entry(loan_id).or_insert(*ledger);
            }
            put("product_id", product.to_string());
        }
        let side = if verb == "reschedule" {
            ""
        } else if matches!(verb, "repay" | "prepay" | "recover" | "settle") {
            "from"
        } else {
            "to"
        };
        if let Some(account) = args.take_option(side) {
            put("account_id", self.names.account_id(account).get().to_string());
        }
        if let Some(event) = args.take_option("event") {
            put("event_id", self.names.transfer_id(event).get().to_string());
        }
        if let Some(kind) = args.next_if_one_of(&["fee", "penalty", "interest", "principal"]) {
            put("kind", kind.to_owned());
        }
        if let Some(amount) = args.next_optional() {
            let ledger = self.loan_ledgers.get(&loan_id).copied().unwrap_or(CNY_LEDGER);
            let amount = match amount {
                "payoff" => self.lookup_loan_view(loan)?.payoff.to_amount(),
                "due" => ALL_AMOUNTS_DUE,
                text => ScriptCurrency::from_ledger(ledger).parse_amount(text)?,
            };
            put(if verb == "sell" { "price" } else { "amount" }, amount.get().to_string());
        }
        for (key, value) in args.take_remaining_options() {
            let key = match key {
                "on" => "effective_on",
                "due" => "due_on",
                other => other,
            };
            set_field(&mut fields, key, value)?;
        }
        let ExecCommand::LoanEvents(_, events) = command_from_fields(&fields)? else {
            return Err("expected a loan event".to_owned());
        };
        let commands = events.into_iter().map(fen_json::loans::LoanEventRequest::into_command).collect();
        let LoanReply::Orders(outcomes) = self.apply_loan_command(&LoanCommand::Orders(commands)) else {
            return Err("expected a reply to loan events".to_owned());
        };
        for outcome in outcomes {
            self.results.loan_statuses.insert(outcome.status.name());
            let text = if outcome.status == LoanStatus::Created {
                past_participle(verb).to_owned()
            } else {
                status_text(outcome.status.name())
            };
            self.output.push(output::format_labelled_line(id, &text));
        }
        Ok(())
    }

    fn run_day_end(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let day = args.next_required("the day")?;
        let mut fields = Map::new();
        fields.insert("op".to_owned(), Value::from("day_end"));
        fields.insert("through".to_owned(), Value::from(day));
        let ExecCommand::DayEnd(through) = command_from_fields(&fields)? else {
            return Err("expected a day-end command".to_owned());
        };
        let mut loans = 0_u64;
        loop {
            // Stop before a day on which a standing order is due, so that the day starts with that payment.
            let next = self.next_standing_order_date().map(|day| BusinessDate::new(day.get() - 1));
            let until = next.map_or(through, |day_before| day_before.min(through));
            let command = LoanCommand::DayEnd { through: until, loans_max: 0 };
            let LoanReply::DayEnd(chunk) = self.apply_loan_command(&command) else {
                return Err("expected a day-end reply".to_owned());
            };
            loans += u64::from(chunk.loans);
            if !chunk.is_done {
                self.ledger_under_test.between_lines();
                continue;
            }
            if until < through {
                self.pay_standing_orders(chunk.business_date)?;
                continue;
            }
            self.results.loan_statuses.insert(chunk.outcome.status.name());
            let status = chunk.outcome.status;
            let text = if status == LoanStatus::Created {
                format!("closed through {day}, {loans} loan updates")
            } else {
                status_text(status.name())
            };
            self.output.push(output::format_labelled_line("day-end", &text));
            return self.pay_standing_orders(chunk.business_date);
        }
    }

    fn apply_loan_command(&mut self, command: &LoanCommand) -> LoanReply {
        let body = command.encode();
        let Reply::Loans(reply) = self.ledger_under_test.apply(&Command::Loans(&body)) else {
            panic!("expected a loan reply")
        };
        reply
    }

    fn lookup_loan_view(&mut self, name: &str) -> Result<LoanView, String> {
        let id = self.names.loan_id(name);
        self.ledger_under_test.loan(id).ok_or_else(|| format!("{name} is not a loan"))
    }

    pub(crate) fn money_formatter(&mut self, name: &str) -> impl Fn(Money) -> String + use<> {
        let id = self.names.loan_id(name);
        let currency = ScriptCurrency::from_ledger(self.loan_ledgers.get(&id).copied().unwrap_or(CNY_LEDGER));
        move |money| format_money(currency, money)
    }

    /// `loan NAME`
    fn show_loan(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let name = args.next_required("the loan's name")?;
        let loan = self.lookup_loan_view(name)?;
        let money = self.money_formatter(name);
        let delinquency = &loan.standing;
        let class = delinquency.class.name().replace('_', " ");
        let late = match delinquency.days_past_due {
            0 => String::new(),
            days => format!(", {days} days past due, {class}, stage {}", delinquency.stage),
        };
        let accrual = if delinquency.is_non_accrual { ", non-accrual" } else { "" };
        let overpaid = if loan.overpaid.is_zero() {
            String::new()
        } else {
            format!(", overpaid {}", money(loan.overpaid))
        };
        let text = format!(
            "{}{late}{accrual}: owes {}{overpaid}, settles at {}",
            loan.state.name().replace('_', " "),
            format_loan_components(&loan.outstanding, &money),
            money(loan.payoff)
        );
        self.output.push(output::format_labelled_line(name, &text));
        Ok(())
    }

    /// `instalments NAME`
    fn show_instalments(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let name = args.next_required("the loan's name")?;
        let loan = self.lookup_loan_view(name)?;
        self.output.push(format!("instalments of {name}"));
        self.print_instalment_rows(name, &loan);
        Ok(())
    }

    pub(crate) fn print_instalment_rows(&mut self, name: &str, loan: &LoanView) {
        let money = self.money_formatter(name);
        for (row, n) in loan.rows.iter().zip(1_u32..) {
            let open = row.outstanding().total();
            let kind = if row.kind.name() == "instalment" { "" } else { row.kind.name() };
            let kind = if kind.is_empty() { String::new() } else { format!(" ({})", kind.replace('_', " ")) };
            let subsidised = if row.subsidised.is_zero() {
                String::new()
            } else {
                format!(", subsidy {}", money(row.subsidised))
            };
            let due = format_loan_components(&row.due, &money);
            let paid = money(row.paid.total());
            self.output.push(format!(
                "  {n} {}{kind}  {due}{subsidised}; paid {paid}, open {}",
                row.due_on,
                money(open)
            ));
        }
    }

    /// `price NAME`
    fn show_loan_pricing(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let name = args.next_required("the loan's name")?;
        let loan = self.lookup_loan_view(name)?;
        let cost = loan.annual_cost().map_or_else(|| "nothing".to_owned(), |cost| format!("{cost} % a year"));
        let (percent, per) = (loan.rate.percent, rate_period_name(loan.rate.basis));
        self.output.push(output::format_labelled_line(name, &format!("{percent} % a {per}, costs {cost}")));
        Ok(())
    }

    /// `entries NAME event=EVENT`
    fn show_loan_event_entries(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let name = args.next_required("the loan's name")?;
        let event = args.take_option("event").ok_or("event= is missing")?;
        let (loan, id) = (self.names.loan_id(name), self.names.transfer_id(event));
        let first =
            self.ledger_under_test.lookup_transfers(&[id]).remove(0).ok_or("the event posted nothing")?;
        let currency = ScriptCurrency::from_ledger(first.ledger);
        let found = self.ledger_under_test.query_transfers(&QueryFilter {
            user_data_128: loan,
            code: first.code.get(),
            timestamp_min: first.timestamp,
            timestamp_max: Timestamp::new(first.timestamp.get() + TIMESTAMPS_PER_EVENT - 1),
            limit: u32::MAX,
            ..QueryFilter::default()
        });
        self.output.push(format!("entries of {event}"));
        for transfer in found {
            let account = |id: AccountId| {
                let role = Role::ALL.iter().find(|role| {
                    id.get() >> 64 == u128::from(u64::MAX) && id.get() & 0xff == role.number().into()
                });
                let other = || {
                    if is_sale_result_account(id) {
                        "sale result".to_owned()
                    } else {
                        self.names.account_name(id)
                    }
                };
                role.map_or_else(other, |role| role.name().replace('_', " "))
            };
            let (debit, credit) = (account(transfer.debit_account_id), account(transfer.credit_account_id));
            self.output.push(format!(
                "  debit {debit:<18} credit {credit:<18} {}",
                currency.format_amount(transfer.amount)
            ));
        }
        Ok(())
    }

    /// `control PRODUCT`
    fn show_control_accounts(&mut self, args: &mut ScriptArgs<'_>) -> Result<(), String> {
        let name = args.next_required("the product's name")?;
        let product = self.names.product_id(name);
        let currency =
            ScriptCurrency::from_ledger(self.product_ledgers.get(&product).copied().unwrap_or(CNY_LEDGER));
        let ids: Vec<_> =
            Role::ALL.iter().map(|role| control_account(ProductNumber(product), *role)).collect();
        self.output.push(format!("control accounts of {name}"));
        let accounts = self.ledger_under_test.lookup_accounts(&ids);
        for (role, account) in Role::ALL.iter().zip(accounts) {
            let Some(account) = account else { continue };
            let (debits, credits) = (account.debits_posted, account.credits_posted);
            let (side, balance) = if debits >= credits {
                ("debit", debits.saturating_sub(credits))
            } else {
                ("credit", credits.saturating_sub(debits))
            };
            if balance > Amount::ZERO {
                self.output.push(format!(
                    "  {:<24} {side:<6} {}",
                    role.name().replace('_', " "),
                    currency.format_amount(balance)
                ));
            }
        }
        Ok(())
    }
}

/// Formats the non-zero components.
pub(crate) fn format_loan_components(components: &Parts, money: &impl Fn(Money) -> String) -> String {
    let named = [
        ("principal", components.principal),
        ("interest", components.interest),
        ("fees", components.fees),
        ("penalties", components.penalties),
    ];
    let formatted: Vec<String> = named
        .into_iter()
        .filter(|(_, amount)| !amount.is_zero())
        .map(|(name, amount)| format!("{name} {}", money(amount)))
        .collect();
    if formatted.is_empty() { "nothing".to_owned() } else { formatted.join(" ") }
}

fn format_money(currency: ScriptCurrency, money: Money) -> String {
    let sign = if money < Money::ZERO { "-" } else { "" };
    format!("{sign}{}", currency.format_amount(Amount::new(money.get().unsigned_abs())))
}

pub(crate) fn status_text(status: &str) -> String {
    match status {
        "created" => "in force".to_owned(),
        "exists" => "exists".to_owned(),
        other => format!("refused: {other}"),
    }
}

/// Returns the past participle of a verb, for the output.
fn past_participle(verb: &str) -> &'static str {
    match verb {
        "open-line" => "opened",
        "disburse" => "disbursed",
        "repay" | "prepay" => "repaid",
        "charge" => "charged",
        "waive" | "waive-debt" => "waived",
        "settle" => "settled",
        "reverse" => "reversed",
        "chargeback" => "charged back",
        "refund" => "refunded",
        "reschedule" => "rescheduled",
        "charge-off" => "charged off",
        "write-off" => "written off",
        "recover" => "recovered",
        _ => "sold",
    }
}

/// Loads a product from an examples directory as JSON.
pub(crate) fn load_example_product(directory: &str, name: &str) -> Result<Map<String, Value>, String> {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../ops/examples").join(directory);
    let path = directory.join(format!("{name}.toml"));
    let text = std::fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    let table: toml::Table = text.parse().map_err(|error| format!("{}: {error}", path.display()))?;
    match serde_json::to_value(table) {
        Ok(Value::Object(fields)) => Ok(fields),
        Ok(_) | Err(_) => Err(format!("{}: not a product", path.display())),
    }
}

/// Sets a field by its path, as in `limits.borrowers=1`. `yes` and `no` are booleans, and `none` removes the
/// field.
pub(crate) fn set_field(fields: &mut Map<String, Value>, path: &str, text: &str) -> Result<(), String> {
    if let Some((first, rest)) = path.split_once('.') {
        let inner = fields.entry(first).or_insert_with(|| Value::Object(Map::new()));
        let inner = inner.as_object_mut().ok_or_else(|| format!("{first} has no fields"))?;
        return set_field(inner, rest, text);
    }
    let value = match text {
        "none" => {
            fields.remove(path);
            return Ok(());
        }
        "yes" => Value::from(true),
        "no" => Value::from(false),
        list if list.contains(',') => Value::from(list.split(',').collect::<Vec<_>>()),
        text => Value::from(text),
    };
    fields.insert(path.to_owned(), value);
    Ok(())
}

/// Parses the fields into a command, as if they were a client's JSON.
pub(crate) fn command_from_fields(fields: &Map<String, Value>) -> Result<ExecCommand, String> {
    let text = Value::Object(fields.clone()).to_string();
    let json = fen_json::parse(&text).map_err(|malformed| malformed.to_string())?;
    parse_command(&json).map_err(|error| format!("{}: {}", error.field, error.reason))
}
