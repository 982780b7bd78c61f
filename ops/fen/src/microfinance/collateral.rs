//! `fen collateral`: the register of collateral, its pledges, and how cover lowers provisions.

use super::common::{
    LoanArguments, change_loan_security, fetch_account_loan_security, format_amount, parse_percent,
    pledge_table, send, show_loan_security,
};
use crate::argument_error::ArgumentError;
use crate::books::LedgerArguments;
use crate::exit::{Exit, Failure, print_result};
use crate::i18n;
use crate::ids::{parse_id_or_iban, parse_typed_id};
use crate::order::{
    AccountArguments, parse_amount, print_outcome, print_outcome_with_details, require_account,
};
use crate::print;
use clap::{Args, Subcommand};
use fen_book::microfinance::{CollateralKind, MicrofinanceAction, ProvisionCoverPolicy};
use fen_book::{AccountId, Amount, ProductNumber};
use fen_json::microfinance::{CollateralResponse, LoanSecurityResponse};
use fen_terms::Percent;

/// Collateral: value an item, pledge it for loans, and release it.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen collateral value 1001 7 8000.00 --kind vehicle --data ./books
  fen collateral pledge 400 7 5000.00 --data ./books
  fen collateral policy 120 --guarantee 100 --collateral 50 --data ./books
  fen collateral list 1001 --data ./books

See docs/loan-security.md.
Exit codes: 0 done, 1 rejected or not found, 3 the ledger cannot be opened.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: CollateralCommand,
}

#[derive(Subcommand, Debug)]
enum CollateralCommand {
    /// Register an item under its owner's account, or record a new valuation.
    #[command(after_help = "Example:
  fen collateral value 1001 7 8000.00 --kind vehicle --data ./books")]
    Value(CollateralValuationArguments),
    /// Pledge a part of an item's value for a loan.
    #[command(after_help = "Example:
  fen collateral pledge 400 7 5000.00 --data ./books")]
    Pledge {
        #[command(flatten)]
        target: CollateralItemArguments,
        /// The amount pledged, such as 5000.00.
        amount: String,
    },
    /// End a pledge.
    #[command(after_help = "Example:
  fen collateral release 400 7 --data ./books")]
    Release(CollateralItemArguments),
    /// Set the percentage of each kind of cover that a product deducts before provisioning.
    #[command(after_help = "Example:
  fen collateral policy 120 --guarantee 100 --collateral 50 --data ./books")]
    Policy(CollateralCoverPolicyArguments),
    /// Show the security of a loan.
    #[command(after_help = "Example:
  fen collateral show 400 --data ./books")]
    Show(LoanArguments),
    /// List an account's items with their valuations and pledges.
    #[command(after_help = "Example:
  fen collateral list 1001 --data ./books")]
    List(AccountArguments),
}

#[derive(Args, Debug)]
struct CollateralValuationArguments {
    #[command(flatten)]
    owner: AccountArguments,
    /// The item's id, which is unique per account.
    #[arg(value_name = "ITEM", value_parser = parse_id_or_iban)]
    item: u128,
    /// The value on the business date, such as 8000.00.
    amount: String,
    /// The kind of item: property, vehicle, equipment, inventory or other.
    #[arg(long, value_name = "KIND", value_parser = parse_collateral_kind)]
    kind: CollateralKind,
}

#[derive(Args, Debug)]
struct CollateralItemArguments {
    #[command(flatten)]
    secured: LoanArguments,
    /// The item's id.
    #[arg(value_name = "ITEM", value_parser = parse_id_or_iban)]
    item: u128,
    /// The account of the item's owner [default: the borrower's].
    #[arg(long, value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
    owner: Option<u128>,
}

impl CollateralItemArguments {
    /// Returns the item's owner, who is the borrower unless `--owner` names another account.
    fn owner(&self, loan: &LoanSecurityResponse) -> AccountId {
        AccountId::new(self.owner.unwrap_or(loan.account_id.0))
    }
}

#[derive(Args, Debug)]
struct CollateralCoverPolicyArguments {
    /// The loan product.
    #[arg(value_name = "PRODUCT", value_parser = parse_typed_id::<ProductNumber>)]
    product: ProductNumber,
    /// The weight of guarantors' held savings.
    #[arg(long, value_name = "PERCENT", value_parser = parse_percent, default_value = "0")]
    guarantee: Percent,
    /// The weight of pledged collateral.
    #[arg(long, value_name = "PERCENT", value_parser = parse_percent, default_value = "0")]
    collateral: Percent,
    /// The weight of the principal for which a group is liable.
    #[arg(long, value_name = "PERCENT", value_parser = parse_percent, default_value = "0")]
    group: Percent,
    #[command(flatten)]
    books: LedgerArguments,
}

fn parse_collateral_kind(text: &str) -> Result<CollateralKind, ArgumentError> {
    CollateralKind::from_name(text).ok_or_else(|| ArgumentError::CollateralKind { text: text.to_owned() })
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.action {
        CollateralCommand::Value(options) => set_collateral_value(options, json),
        CollateralCommand::Pledge { target, amount: text } => {
            let action = |loan: &LoanSecurityResponse| {
                let (loan_id, owner, collateral_id) = (target.secured.loan, target.owner(loan), target.item);
                let amount = Amount::new(parse_amount(text, loan.ledger)?);
                Ok(MicrofinanceAction::PledgeCollateral { loan_id, owner, collateral_id, amount })
            };
            change_loan_security(&target.secured, &action, json)
        }
        CollateralCommand::Release(target) => {
            let action = |loan: &LoanSecurityResponse| {
                let (loan_id, owner, collateral_id) = (target.secured.loan, target.owner(loan), target.item);
                Ok(MicrofinanceAction::ReleaseCollateral { loan_id, owner, collateral_id })
            };
            change_loan_security(&target.secured, &action, json)
        }
        CollateralCommand::Policy(options) => {
            let CollateralCoverPolicyArguments { product, guarantee, collateral, group, .. } = *options;
            let policy = ProvisionCoverPolicy { guarantee_weight: guarantee, collateral, group };
            let action = MicrofinanceAction::SetCoverPolicy { product_id: product, policy };
            let outcome = send(options.books.open()?.as_ref(), 0, action)?;
            print_outcome(
                &outcome,
                &[],
                &translate!("cli-microfinance-policy", product = print::format_id(product.get())),
                json,
            )
        }
        CollateralCommand::Show(target) => show_loan_security(target, json),
        CollateralCommand::List(target) => list_collateral(target, json),
    }
}

fn set_collateral_value(options: &CollateralValuationArguments, json: bool) -> Result<Exit, Failure> {
    let (connection, owner) = (options.owner.books.open()?, options.owner.account);
    let ledger = require_account(connection.as_ref(), owner)?.ledger.get();
    let value = Amount::new(parse_amount(&options.amount, ledger)?);
    let action = MicrofinanceAction::PutCollateral { collateral_id: options.item, kind: options.kind, value };
    let outcome = send(connection.as_ref(), owner, action)?;
    let read_message = || -> Result<String, Failure> {
        let items = fetch_account_loan_security(connection.as_ref(), owner)?.collateral;
        let item = items.iter().find(|item| item.collateral_id.0 == options.item);
        Ok(item.map_or_default(|item| format_collateral(ledger, item)).trim_end().to_owned())
    };
    print_outcome_with_details(&outcome, &[], read_message, json)
}

fn list_collateral(target: &AccountArguments, json: bool) -> Result<Exit, Failure> {
    let security = fetch_account_loan_security(target.books.open()?.as_ref(), target.account)?;
    let items: Vec<String> =
        security.collateral.iter().map(|item| format_collateral(security.ledger, item)).collect();
    let none = translate_line!("cli-microfinance-no-collateral", account = print::format_id(target.account));
    print_result(json, &security.collateral, &if items.is_empty() { none } else { items.join("\n") })
}

fn format_collateral(ledger: u32, item: &CollateralResponse) -> String {
    let mut text = translate_line!(
        "cli-microfinance-collateral",
        item = print::format_id(item.collateral_id.0),
        kind = i18n::display_name(&item.kind),
        value = format_amount(ledger, item.value),
        currency = print::currency(ledger),
        pledged = format_amount(ledger, item.pledged)
    );
    for valuation in &item.valuations {
        let (on, value) = (valuation.on.0, format_amount(ledger, valuation.value));
        text += &translate_line!("cli-microfinance-valuation", on, value);
    }
    text + &pledge_table(ledger, &item.pledges)
}
