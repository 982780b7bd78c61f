//! `fen customer`: shows and updates a customer's identity, holdings, status and limits.
//!
//! Tested by `ops/fen/tests/teller.rs`.

mod file;

pub(crate) use file::{CUSTOMER_FILE_DIR, open_customer_file};

use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_text};
use crate::i18n;
use crate::ids::{parse_currency, parse_id_or_iban};
use crate::order::{invalid_amount_failure, rejection_failure};
use crate::print::{self, Table};
use clap::{Args, Subcommand};
use fen_book::customer::CustomerState;
use fen_connection::report_query;
use fen_customers::{CustomerDetails, DetailField};
use fen_json::agreement_reply::{AgreementsResponse, DepositResponse, HoldResponse};
use fen_json::reply::JsonResponse as _;
use fen_json::responses::MinorUnits;
use fen_ledger::Account;
use fen_terms::Currency;
use fen_workflows::customer::{self, RecordChange, RecordChangeError};
use fen_workflows::loan::{LoanResponse, next_due_date_and_amount};
use serde_json::{Value, json};

/// Show a customer's name, accounts, deposits, loans and limits. Options change name, contacts, status and limits first.
#[derive(Args, Debug)]
#[command(subcommand_negates_reqs = true)]
#[command(after_help = "Examples:
  fen customer 1001 --data ./books
  fen customer 1001 --name 'Wang Wei' --phone '138 0013 8000' --data ./books
  fen customer import customers.csv --data ./books
  fen customer find wang --data ./books
  fen customer 1001 --level 2 --day-max 10000.00 --data ./books
  fen customer 1001 --state deceased --data ./books

Limits apply to all of a customer's accounts in one currency together; transfers between them are not limited. Names and contacts
are stored in the customer file, outside the ledger: docs/customers.md. --reference links to the bank's other systems. --day-max none removes that limit; the other limits work the same way. A customer who still has funds or debts
cannot be closed.

The customer's number is the upper half of the account ids; an account with a short id is a customer of its own. On a cluster, lines of credit
are shown once drawn.
Exit codes: 0 the customer has an account or a name, 1 neither.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    act: Option<CustomerCommand>,
    /// The customer's number, or one of the customer's accounts.
    #[arg(value_name = "CUSTOMER", required = true, value_parser = parse_id_or_iban)]
    customer: Option<u128>,
    #[command(flatten)]
    details: file::CustomerDetailOptions,
    #[command(flatten)]
    changes: CustomerChangeArguments,
    #[command(flatten)]
    books: LedgerArguments,
}

#[derive(Subcommand, Debug)]
enum CustomerCommand {
    Erase(file::EraseCustomerArguments),
    Find(file::FindCustomerArguments),
    Import(file::ImportCustomersArguments),
    Restore(file::CustomerRestoreArguments),
}

/// Changes to a customer's record; `none` removes a limit.
#[derive(Args, Debug)]
struct CustomerChangeArguments {
    /// The status: active; blocked or deceased (can be paid but not pay); closed (neither).
    #[arg(long, value_name = "STATE", value_parser = ["active", "blocked", "deceased", "closed"])]
    state: Option<String>,
    /// The identification level, in the bank's own numbers.
    #[arg(long, value_name = "LEVEL")]
    level: Option<u8>,
    /// The currency of the limits [default: that of the accounts, if they have only one].
    #[arg(long, value_name = "CODE", value_parser = parse_currency)]
    currency: Option<Currency>,
    /// The most that may be paid to others per day, such as 10000.00; `none` removes the limit.
    #[arg(long, value_name = "AMOUNT")]
    day_max: Option<String>,
    /// The most that may be paid to others per calendar year.
    #[arg(long, value_name = "AMOUNT")]
    year_max: Option<String>,
    /// The most that all accounts may hold together.
    #[arg(long, value_name = "AMOUNT")]
    balance_max: Option<String>,
    /// The most that may be owed on accounts and loans together.
    #[arg(long, value_name = "AMOUNT")]
    owed_max: Option<String>,
    /// Whether the customer agreed to data sharing.
    #[arg(long, value_name = "true|false")]
    shares_facts: Option<bool>,
    /// The customer's number in the bank's other systems.
    #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
    reference: Option<u128>,
}

impl CustomerChangeArguments {
    fn to_record_change(&self) -> RecordChange<'_> {
        RecordChange {
            state: self.state.as_deref().and_then(CustomerState::from_name),
            level: self.level,
            currency: self.currency,
            day_max: self.day_max.as_deref(),
            year_max: self.year_max.as_deref(),
            balance_max: self.balance_max.as_deref(),
            owed_max: self.owed_max.as_deref(),
            shares_facts: self.shares_facts,
            reference: self.reference,
        }
    }
}

impl From<RecordChangeError> for Failure {
    fn from(error: RecordChangeError) -> Self {
        match error {
            RecordChangeError::NoAccount => Self::not_found(text!("cli-customer-status-needs-account")),
            RecordChangeError::SeveralCurrencies => {
                Self::usage(text!("cli-customer-customer-accounts-are-in-several-currencies"))
                    .with_help(text!("cli-customer-specify-currency-of-limits-with-currency"))
            }
            RecordChangeError::InvalidAmount { text, ledger } => invalid_amount_failure(&text, ledger),
            RecordChangeError::Unsettled(obligation) => file::unsettled_obligation_failure(&obligation)
                .with_help(text!("cli-customer-settle-balance-first")),
            RecordChangeError::Rejected(outcome) => rejection_failure(&outcome.status),
            RecordChangeError::Read(error) => error.into(),
            RecordChangeError::Command(error) => Self::from(error).after_sending(None),
        }
    }
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.act {
        Some(CustomerCommand::Erase(options)) => return file::run_erase_customer(options, json),
        Some(CustomerCommand::Find(options)) => return file::find_customers(options, json),
        Some(CustomerCommand::Import(options)) => return file::import_customers(options, json),
        Some(CustomerCommand::Restore(options)) => return file::restore(options, json),
        None => {}
    }
    let connection = arguments.books.open()?;
    let customer = customer::customer_number(arguments.customer.unwrap_or_default());
    let accounts = customer::customer_accounts(connection.as_ref(), customer)?;
    arguments.changes.to_record_change().apply(connection.as_ref(), &accounts)?;
    let customer_file = file::open_customer_file(&arguments.books)?;
    if let Some(specified) = arguments.details.specified_details() {
        file::report_lagging_nodes(&customer_file.upsert_customers(vec![(customer, specified)])?);
    }
    // The accounts are shown even if the customer's record cannot be read.
    let details = customer_file.lookup_details(customer).unwrap_or_default();
    if accounts.is_empty() && details.is_none() {
        return Err(Failure::not_found(translate!("cli-customer-customer-does-not-exist", customer))
            .with_help(text!("cli-customer-fen-search-accounts-lists-accounts")));
    }
    let account_agreements = customer::account_agreements(connection.as_ref(), &accounts)?;
    let deposits =
        connection.run_report(report_query::Deposits(accounts.iter().map(|account| account.id).collect()))?;
    let deposits = deposits.into_iter().flatten().collect();
    let loans = customer::loans_with_ledgers(connection.as_ref(), &accounts)?;
    let details = details.unwrap_or_default();
    let report = CustomerReport { customer, details, accounts, account_agreements, deposits, loans };
    print_text(&if json { report.to_json()? } else { report.to_text() })
}

fn parse_json(text: &str) -> Result<Value, Failure> {
    serde_json::from_str(text)
        .map_err(|error| Failure::unreachable(translate!("cli-customer-cannot-parse-response", error)))
}

/// A customer's details, accounts, deposits and loans.
struct CustomerReport {
    customer: u64,
    /// The details from the customer file.
    details: CustomerDetails,
    accounts: Vec<Account>,
    /// The agreements on each account.
    account_agreements: Vec<Option<AgreementsResponse>>,
    deposits: Vec<DepositResponse>,
    /// The loans, each with its ledger code.
    loans: Vec<(u32, LoanResponse)>,
}

impl CustomerReport {
    fn to_json(&self) -> Result<String, Failure> {
        let accounts = self.accounts.iter().zip(&self.account_agreements).map(|(account, rules)| {
            let mut text = String::new();
            account.append_json(&mut text);
            let mut output = parse_json(&text)?;
            if let Some(agreed) = rules.as_ref().filter(|agreed| !agreed.holds.is_empty()) {
                output["holds"] = json!(agreed.holds);
            }
            Ok(output)
        });
        let accounts = accounts.collect::<Result<Vec<Value>, Failure>>()?;
        let all = self.loans.iter().map(|(_, loan)| loan);
        let takings: Vec<_> = all.clone().filter_map(|loan| loan.takings.as_ref()).collect();
        let loans: Vec<&LoanResponse> = all.filter(|loan| loan.takings.is_none()).collect();
        let mut output = json!({"customer": self.customer.to_string(), "accounts": accounts, "loans": loans,
            "deposits": self.deposits});
        if let Some(record) = customer::find_record(&self.account_agreements) {
            output["record"] = json!(record);
        }
        if !takings.is_empty() {
            output["takings_loans"] = json!(takings);
        }
        if !self.details.is_empty() {
            output["details"] = json!(self.details);
        }
        Ok(output.to_string() + "\n")
    }

    /// Formats the customer's contact details. Empty if there are none.
    fn format_contacts(&self) -> String {
        let fields = DetailField::ALL.into_iter().skip(1);
        let present =
            fields.map(|field| (field, self.details.get(field))).filter(|(_, text)| !text.is_empty());
        let rows: Vec<_> = present
            .map(|(field, text)| (i18n::display_name(field.name()), text.replace('\n', ", ")))
            .collect();
        if rows.is_empty() { String::new() } else { print::labelled_texts(rows) + "\n" }
    }

    /// Formats the customer's status and limits. Empty if there is no record.
    fn format_status_and_limits(&self) -> String {
        let Some(record) = customer::find_record(&self.account_agreements) else { return String::new() };
        let ledger = record.ledger;
        let money = |minor: Option<MinorUnits<u128>>| {
            Some(format!("{} {}", print::unsigned_money(ledger, minor?.0), print::currency(ledger)))
        };
        let fields = [
            (text!("cli-common-state"), Some(i18n::translate_customer_state(&record.state).to_owned())),
            (text!("cli-customer-identification-level"), Some(record.level.to_string())),
            (text!("cli-customer-daily-payment-limit"), money(record.day_max)),
            (text!("cli-customer-paid-today"), money(record.day_max.and(Some(record.paid_today)))),
            (text!("cli-customer-yearly-payment-limit"), money(record.year_max)),
            (text!("cli-customer-paid-this-year"), money(record.year_max.and(Some(record.paid_this_year)))),
            (text!("cli-customer-maximum-balance"), money(record.balance_max)),
            (text!("cli-customer-maximum-debt"), money(record.owed_max)),
            (
                text!("cli-customer-data-sharing-allowed"),
                record.shares_facts.then(|| translate!("cli-customer-yes")),
            ),
            (
                text!("cli-common-reference"),
                Some(record.reference.clone()).filter(|reference| reference != "0"),
            ),
        ];
        print::labelled_numbers(fields) + "\n"
    }

    fn render_deposits_table(&self) -> String {
        if self.deposits.is_empty() {
            return String::new();
        }
        let money = |deposit: &DepositResponse, minor: MinorUnits| {
            let account = self.accounts.iter().find(|account| account.id.to_string() == deposit.account_id);
            print::money(account.map_or(0, |account| account.ledger.get()), minor.0)
        };
        let table = Table::of(&self.deposits)
            .text(text!("cli-customer-deposit"), |deposit| print::display_id(&deposit.account_id))
            .text(text!("cli-common-product"), |deposit| &deposit.product_id)
            .text(text!("cli-common-matures-on"), |deposit| deposit.matures_on.as_deref().unwrap_or_default())
            .number(text!("cli-common-interest-bearing-balance"), |deposit| money(deposit, deposit.earning))
            .number(text!("cli-common-interest-posted"), |deposit| money(deposit, deposit.interest))
            .number(text!("cli-common-accrued-interest"), |deposit| money(deposit, deposit.accrued));
        String::from("\n") + &table.render()
    }

    fn to_text(&self) -> String {
        let Self { customer, accounts, loans, .. } = self;
        let accounts = Table::of(accounts.iter().zip(&self.account_agreements))
            .text(text!("cli-common-account"), |(account, _)| print::format_id(account.id.get()))
            .text(text!("cli-common-currency"), |(account, _)| print::currency(account.ledger.get()))
            .number(text!("cli-common-balance"), |(account, _)| print::format_balance(account))
            .number(text!("cli-common-reserved"), |(account, _)| {
                print::unsigned_money(account.ledger.get(), account.debits_pending.get())
            })
            .number(text!("cli-customer-held"), |(account, rules)| {
                rules.as_ref().map_or_else(String::new, |agreed| format_holds(agreed, account.ledger.get()))
            });
        let name = self.details.get(DetailField::Name);
        let name = if name.is_empty() {
            String::new()
        } else {
            format!("{}{name}", text!("cli-common-list-separator"))
        };
        let out = translate_line!("cli-customer-customer-customer-name", customer, name)
            + "\n"
            + &self.format_contacts()
            + &self.format_status_and_limits()
            + &accounts.render()
            + &self.render_deposits_table();
        if loans.is_empty() {
            return out + &translate_paragraph!("cli-customer-no-loans");
        }
        let loans = Table::of(loans)
            .text(text!("cli-common-loan"), |(_, loan)| print::display_id(&loan.id))
            .text(text!("cli-common-product"), |(_, loan)| &loan.product_id)
            .text(text!("cli-common-state"), |(_, loan)| i18n::display_name(&loan.state))
            .text(text!("cli-customer-rate"), |(_, loan)| {
                print::format_rate_and_annual_cost(loan).unwrap_or_default()
            })
            .number(text!("cli-common-drawn"), |(ledger, loan)| print::money(*ledger, loan.drawn.0))
            .number(text!("cli-common-principal-owed"), |(ledger, loan)| {
                print::money(*ledger, loan.balances.principal.0)
            })
            .number(text!("cli-common-past-due"), |(ledger, loan)| {
                print::money(*ledger, loan.overdue.total().0)
            })
            .text(text!("cli-common-next-due"), |(_, loan)| {
                next_due_date_and_amount(loan).map_or("", |(day, _)| day)
            })
            .number(text!("cli-common-amount"), |(ledger, loan)| {
                next_due_date_and_amount(loan).map_or_else(String::new, |(_, due)| print::money(*ledger, due))
            });
        out + "\n" + &loans.render()
    }
}

/// Formats the amount that a court or the bank holds on an account. Empty if there is no hold.
fn format_holds(agreed: &AgreementsResponse, ledger: u32) -> String {
    match agreed.holds.iter().map(HoldResponse::held_minor_units).sum::<Option<u128>>() {
        Some(0) => String::new(),
        Some(sum) => print::unsigned_money(ledger, sum),
        None => translate!("cli-common-all"),
    }
}
