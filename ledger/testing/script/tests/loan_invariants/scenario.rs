//! A scenario: one loan on a book of its own, and the steps that happen to it. Every step is recorded as a
//! line of a golden script.

use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::control::{Position, Role, control_account};
use fen_book::loan::loans::Loan;
use fen_book::loan::money::{Money, Parts};
use fen_book::loan::order::LoanAction;
use fen_book::loan::portfolio::ProductPortfolio;
use fen_book::loan::pricing::{FloatingRate, Repricing};
use fen_book::loan::product::Product;
use fen_book::loan::quote::LoanPricing;
use fen_book::loan::sale::sale_result_account;
use fen_book::loan::status::LoanStatus;
use fen_book::loan::view::LoanView;
use fen_book::{
    Account, AccountId, Behaviour, Book, BusinessDate, Code, Command, LedgerCode, LoanNumber, Prefetch,
    Reply, Timestamp,
};
use fen_json::command::{ExecCommand, parse_command};
use fen_json::loans::LoanEventRequest;
use fen_terms::{Day, Rate};
use serde_json::{Value, json};
use std::fmt::{self, Write};
use std::path::Path;

pub(crate) const LOAN_ID: u128 = 5;

/// Named values, as they are written in a script: `key=value`, with dots for nested keys.
pub(crate) type ScriptOptions = Vec<(&'static str, String)>;

/// The product and the loan of a scenario.
#[derive(Clone, Debug)]
pub(crate) struct LoanSetup {
    /// The example product, and the terms that replace its own.
    pub(crate) example_product: &'static str,
    pub(crate) product_overrides: ScriptOptions,
    /// The terms that the loan specifies.
    pub(crate) loan_terms: ScriptOptions,
    pub(crate) amount: i128,
    pub(crate) starts_on: Day,
}

/// A loan event.
#[derive(Clone, Debug)]
pub(crate) struct Operation {
    pub(crate) op: &'static str,
    pub(crate) amount: Option<i128>,
    pub(crate) effective_on: Day,
    pub(crate) options: ScriptOptions,
}

impl Operation {
    pub(crate) fn option(&self, key: &str) -> Option<&str> {
        self.options.iter().find(|(name, _)| *name == key).map(|(_, value)| value.as_str())
    }
}

/// Everything that the invariants may read: the public views and the control accounts.
pub(crate) struct ObservedLoanState {
    pub(crate) view: LoanView,
    pub(crate) control_balances: Position,
    /// The credit balance of the account for gains and losses on sales.
    pub(crate) sale_gain_or_loss: Money,
    pub(crate) portfolio: ProductPortfolio,
    pub(crate) pricing: LoanPricing,
    /// The contract and the accepted events.
    pub(crate) loan: Loan,
}

impl fmt::Display for ObservedLoanState {
    /// Writes the rows and the control accounts. Parts are principal, interest, fees and penalties.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts =
            |parts: Parts| [parts.principal, parts.interest, parts.fees, parts.penalties].map(Money::get);
        for row in &self.view.rows {
            let (due, paid) = (parts(row.due), parts(row.paid));
            let [subsidy, carried, settled] =
                [row.subsidised, row.interest_carried, row.interest_settled].map(Money::get);
            write!(f, "  {} {}..{} due {due:?} paid {paid:?}", row.kind.name(), row.from, row.due_on)?;
            writeln!(f, " subsidy {subsidy} carried {carried} settled {settled}")?;
        }
        let (payoff, overpaid) = (self.view.payoff.get(), self.view.overpaid.get());
        write!(f, "  payoff {payoff} overpaid {overpaid} owed {:?};", parts(self.view.owed_today))?;
        let mut posted = Role::ALL.iter().filter(|role| !self.control_balances[**role].is_zero());
        posted.try_for_each(|role| write!(f, " {role:?} {}", self.control_balances[*role].get()))
    }
}

/// A book with one product and one loan, and the golden script of the steps so far.
pub(crate) struct LoanHarness {
    pub(crate) book: Book,
    clock: u64,
    pub(crate) product: Product,
    pub(crate) today: Day,
    /// The number of events submitted, which is also the id of the last one.
    pub(crate) event_count: u32,
    pub(crate) script: String,
    /// The preview that preceded the last event, if that was a rescheduling.
    pub(crate) reschedule_preview: Option<Result<LoanView, LoanStatus>>,
    /// The references or fixed rates that were announced for the product, in date order.
    pub(crate) announced_repricings: Vec<Repricing>,
}

fn set_json_fields(object: &mut Value, options: &ScriptOptions) {
    for (path, text) in options {
        let (parents, key) = path.rsplit_once('.').unwrap_or(("", path));
        let parents = parents.split('.').filter(|name| !name.is_empty());
        let parent = parents.fold(&mut *object, |value, name| &mut value[name]);
        match text.as_str() {
            "none" => drop(parent.as_object_mut().and_then(|fields| fields.remove(key))),
            "yes" | "no" => parent[key] = json!(text == "yes"),
            list if list.contains(',') => parent[key] = json!(list.split(',').collect::<Vec<_>>()),
            _ => parent[key] = json!(text),
        }
    }
}

fn format_options(options: &ScriptOptions) -> String {
    options.iter().fold(String::new(), |text, (key, value)| match *key {
        "event_id" => format!("{text} event=e{value}"),
        "product_id" | "account_id" => text,
        _ => format!("{text} {key}={value}"),
    })
}

fn parse_json_command(line: &Value) -> ExecCommand {
    let text = line.to_string();
    let command = parse_command(&fen_json::parse(&text).unwrap());
    command.unwrap_or_else(|error| panic!("{text}: {}: {}", error.field, error.reason))
}

impl LoanHarness {
    /// Creates a book with the product, ready for the disbursement.
    pub(crate) fn new(setup: &LoanSetup, behaviour: Behaviour) -> Self {
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../ops/examples/products");
        let text =
            std::fs::read_to_string(directory.join(setup.example_product).with_extension("toml")).unwrap();
        let mut line = serde_json::to_value(text.parse::<toml::Table>().unwrap()).unwrap();
        line["op"] = json!("put_product");
        set_json_fields(&mut line, &setup.product_overrides);
        let ExecCommand::PutProducts(products) = parse_json_command(&line) else {
            panic!("expected a product")
        };
        let product = products.into_iter().next().unwrap();
        let (today, example, overrides) =
            (setup.starts_on, setup.example_product, format_options(&setup.product_overrides));
        let script =
            format!("day {today}\nopen Anna CNY overdraft=yes\nproduct p from={example}{overrides}\n");
        let mut scenario = Self {
            book: Book::new(),
            clock: 1_000,
            product,
            today,
            event_count: 0,
            script,
            reschedule_preview: None,
            announced_repricings: Vec::new(),
        };
        scenario.book.set_behaviour_version(behaviour);
        let (id, ledger) = (AccountId::new(1), LedgerCode::new(156));
        scenario.apply(&Command::CreateAccounts(&[Account {
            id,
            ledger,
            code: Code::new(1),
            ..Account::default()
        }]));
        let reply = scenario.run(&LoanCommand::PutProduct(Box::new(scenario.product.clone())));
        assert!(scenario.book.loans().product(scenario.product.number()).is_some(), "{reply:?}: {setup:?}");
        scenario
    }

    fn apply(&mut self, command: &Command<'_>) -> Reply {
        self.clock += u64::try_from(command.timestamp_count()).unwrap();
        self.book.apply(command, Timestamp::new(self.clock), &Prefetch::empty())
    }

    fn run(&mut self, command: &LoanCommand) -> LoanReply {
        let Reply::Loans(reply) = self.apply(&Command::Loans(&command.encode())) else {
            panic!("expected a loan reply")
        };
        reply
    }

    /// Submits an event and returns its status.
    pub(crate) fn submit(&mut self, operation: &Operation) -> LoanStatus {
        self.event_count += 1;
        let Operation { op, amount, effective_on, options } = operation;
        let mut line = json!({"op": op, "id": self.event_count, "loan_id": LOAN_ID.to_string(), "effective_on": effective_on.to_string()});
        set_json_fields(&mut line, options);
        let mut words = format!("{} loan", op.replace('_', "-"));
        if *op == "disburse" {
            (line["product_id"], line["account_id"]) = (json!(self.product.id.to_string()), json!(1));
            words.push_str(" of=p to=Anna");
        }
        if let Some(kind) = operation.option("kind") {
            write!(words, " {kind}").unwrap();
        }
        if let Some(amount) = amount {
            line["amount"] = json!(amount.to_string());
            write!(words, " {}.{:02}", amount / 100, amount % 100).unwrap();
        }
        let named: ScriptOptions = options.iter().filter(|(key, _)| *key != "kind").cloned().collect();
        let ExecCommand::LoanEvents(_, events) = parse_json_command(&line) else {
            panic!("expected a loan event")
        };
        let orders: Vec<_> = events.into_iter().map(LoanEventRequest::into_command).collect();
        self.reschedule_preview = None;
        if let LoanAction::Reschedule(change) = orders[0].act {
            self.reschedule_preview =
                Some(self.book.preview_reschedule(LoanNumber(LOAN_ID), change, Some(*effective_on)));
        }
        let orders = LoanCommand::Orders(orders);
        writeln!(self.script, "{words} id=e{} on={effective_on}{}", self.event_count, format_options(&named))
            .unwrap();
        let LoanReply::Orders(outcomes) = self.run(&orders) else { panic!("expected outcomes") };
        outcomes[0].status
    }

    /// Registers a product version with a new reference rate, or else a new fixed rate.
    pub(crate) fn announce_rate_change(&mut self, change: Repricing) {
        let mut product = self.product.clone();
        let Repricing { rate: Rate { basis, percent }, from } = change;
        let terms = if let Some(floating) = &mut product.pricing.floating_rate {
            *floating = FloatingRate { reference: percent.into(), from, ..*floating };
            format!("floating.reference={percent} floating.from={from}")
        } else {
            product.pricing.repricing = Some(change);
            format!("repricing.{}={percent} repricing.from={from}", basis.name())
        };
        let first = self.script.lines().find(|line| line.starts_with("product ")).unwrap().to_owned();
        writeln!(self.script, "{first} {terms}").unwrap();
        self.run(&LoanCommand::PutProduct(Box::new(product)));
        self.announced_repricings.retain(|earlier| earlier.from != from);
        self.announced_repricings.push(change);
        self.announced_repricings.sort_by_key(|change| change.from);
    }

    /// Closes a number of business days.
    pub(crate) fn wait(&mut self, days: i64) {
        let through = self.today.plus_days(days - 1).unwrap();
        writeln!(self.script, "day-end {through}").unwrap();
        let command = LoanCommand::DayEnd { through: BusinessDate::from(through), loans_max: 0 };
        while matches!(self.run(&command), LoanReply::DayEnd(reply) if !reply.is_done) {}
        self.today = through.plus_days(1).unwrap();
    }

    pub(crate) fn observe(&self) -> Option<ObservedLoanState> {
        let view = self.book.loans().view(LoanNumber(LOAN_ID), self.book.accounts())?;
        let mut control_balances = Position::default();
        let balance = |id| {
            let account = self.book.account(id)?;
            Some(
                Money::from_minor(account.debits_posted.get())
                    - Money::from_minor(account.credits_posted.get()),
            )
        };
        for role in Role::ALL {
            control_balances[*role] = balance(control_account(self.product.number(), *role)).unwrap();
        }
        let sale_gain_or_loss = -balance(sale_result_account(self.product.ledger)).unwrap_or_default();
        let (loans, accounts) = (self.book.loans(), self.book.accounts());
        let (pricing, loan) =
            (loans.pricing(LoanNumber(LOAN_ID), accounts)?, loans.loan(LoanNumber(LOAN_ID), accounts)?);
        Some(ObservedLoanState {
            view,
            control_balances,
            sale_gain_or_loss,
            portfolio: self.book.portfolio().products.remove(0),
            pricing,
            loan,
        })
    }
}
