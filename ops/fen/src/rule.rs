//! `fen rule` and `fen hold`: spending rules that restrict an account's payments, and holds that block its
//! funds.

use crate::exit::{Exit, Failure, print_json, print_text};
use crate::ids::{parse_day, parse_id_or_iban};
use crate::order::{
    AccountArguments, format_money, next_step, parse_amount, require_account, run_account_action, view_hint,
};
use crate::print;
use clap::{ArgGroup, Args, Subcommand};
use fen_book::agreement::command::AgreementAction;
use fen_book::restriction::rule::SpendingRule;
use fen_book::{AccountId, Amount, Code};
use fen_connection::{Connection, report_query};
use fen_json::agreement_reply::AgreementsResponse;
use fen_terms::Day;
use serde_json::json;

/// Spending rules: limit whom an account may pay, when and how much.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen rule set 5001 --payee-code 70 --payee 3001 --until 2026-12-31 --rest-to 1 --data ./books
  fen rule set 6001 --payments-max 10 --payment-max 100.00 --data ./books
  fen rule show 5001 --data ./books
  fen rule end 5001 --data ./books

A payment that violates the rule is rejected, naming the violated condition; see docs/accounts.md.
Exit codes: 0 done, 1 rejected, 3 the ledger cannot be opened.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    act: RuleCommand,
}

#[derive(Subcommand, Debug)]
enum RuleCommand {
    #[command(after_help = "Example:
  fen rule set 6001 --payments-max 10 --payment-max 100.00 --data ./books")]
    Set(Box<SetSpendingRuleArguments>),
    /// Remove an account's spending rule.
    #[command(after_help = "Example:
  fen rule end 5001 --data ./books")]
    End(AccountArguments),
    /// Show an account's spending rule and holds, and what was spent.
    #[command(after_help = "Example:
  fen rule show 5001 --data ./books")]
    Show(AccountArguments),
}

/// Set an account's spending rule. It replaces the present one, and counts spending from zero.
#[derive(Args, Debug)]
#[command(group = ArgGroup::new("conditions").required(true).multiple(true)
    .args(["payees", "payee_codes", "from", "until", "payment_max", "day_max", "total_max", "payments_max"]))]
struct SetSpendingRuleArguments {
    #[command(flatten)]
    one: AccountArguments,
    /// Allow payments to this account. Can be repeated.
    #[arg(long = "payee", value_name = "ACCOUNT", value_parser = parse_id_or_iban)]
    payees: Vec<u128>,
    /// Allow payments to accounts with this code. Can be repeated.
    #[arg(long = "payee-code", value_name = "CODE")]
    payee_codes: Vec<u16>,
    /// Allow payments from this business date.
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    from: Option<Day>,
    /// Allow payments up to and including this business date.
    #[arg(long, value_name = "DATE", value_parser = parse_day)]
    until: Option<Day>,
    /// The most per payment.
    #[arg(long, value_name = "AMOUNT")]
    payment_max: Option<String>,
    /// The most per business date.
    #[arg(long, value_name = "AMOUNT")]
    day_max: Option<String>,
    /// The most in total.
    #[arg(long, value_name = "AMOUNT")]
    total_max: Option<String>,
    /// The most payments.
    #[arg(long, value_name = "COUNT")]
    payments_max: Option<u32>,
    /// With --until: the account that gets the remaining money after that date.
    #[arg(long, value_name = "ACCOUNT", value_parser = parse_id_or_iban, requires = "until")]
    rest_to: Option<u128>,
}

/// Hold money on an account, by court order or until all parties agree to release it.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen hold place 7001 --reference 5 6000.00 --released-by 1001 --released-by 1002 --data ./books
  fen hold release 7001 --reference 5 --by 1001 --data ./books
  fen hold place 1001 --reference 20260817 --data ./books

`fen rule show` lists an account's holds.
Exit codes: 0 done, 1 rejected, 3 the ledger cannot be opened.")]
pub(crate) struct HoldArguments {
    #[command(subcommand)]
    act: HoldCommand,
}

#[derive(Subcommand, Debug)]
enum HoldCommand {
    /// Hold an amount, or the whole balance.
    #[command(after_help = "Example:
  fen hold place 7001 --reference 5 6000.00 --released-by 1001 --data ./books")]
    Place {
        #[command(flatten)]
        one: AccountArguments,
        /// The amount, such as 6000.00 [default: the whole balance].
        amount: Option<String>,
        /// A number for this hold, such as the court order's.
        #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
        reference: u128,
        /// An account whose holder must agree before the hold is released. Can be repeated.
        #[arg(long = "released-by", value_name = "ID", value_parser = parse_id_or_iban)]
        released_by: Vec<u128>,
    },
    /// Release a hold, or record one party's agreement.
    #[command(after_help = "Example:
  fen hold release 7001 --reference 5 --by 1001 --data ./books")]
    Release {
        #[command(flatten)]
        one: AccountArguments,
        /// Keep this amount held, such as 500.00 [default: nothing].
        #[arg(long, value_name = "AMOUNT")]
        left: Option<String>,
        /// The hold's number.
        #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
        reference: u128,
        /// The account whose holder agrees, if the hold needs agreement.
        #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
        by: Option<u128>,
    },
}

/// Runs `fen rule`.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.act {
        RuleCommand::Set(request) => set_spending_rule(request, json),
        RuleCommand::End(AccountArguments { account, books }) => {
            let message =
                translate!("cli-rule-removed-spending-rule-of-account", account = print::format_id(*account));
            run_account_action(&*books.open()?, *account, AgreementAction::EndRule, &message, json)
        }
        RuleCommand::Show(AccountArguments { account, books }) => {
            show_account_rules(*account, books.open()?.as_ref(), json)
        }
    }
}

fn account_ids(ids: &[u128]) -> Vec<AccountId> {
    ids.iter().copied().map(AccountId::new).collect()
}

fn set_spending_rule(request: &SetSpendingRuleArguments, json: bool) -> Result<Exit, Failure> {
    let AccountArguments { account: id, books } = &request.one;
    let connection = books.open()?;
    let ledger = require_account(connection.as_ref(), *id)?.ledger.get();
    let parse_limit = |text: &Option<String>| {
        text.as_ref().map(|text| parse_amount(text, ledger).map(Amount::new)).transpose()
    };
    let rule = SpendingRule {
        payees: account_ids(&request.payees),
        payee_codes: request.payee_codes.iter().copied().map(Code::new).collect(),
        from: request.from,
        until: request.until,
        payment_max: parse_limit(&request.payment_max)?,
        day_max: parse_limit(&request.day_max)?,
        total_max: parse_limit(&request.total_max)?,
        payments_max: request.payments_max,
        rest_to: request.rest_to.map(AccountId::new),
    };
    let name = print::format_id(*id);
    let next = view_hint(&format!("rule show {name}"), books);
    let message = translate!("cli-rule-spending-rule-now-applies-to-account", account = name, next);
    run_account_action(&*connection, *id, AgreementAction::SetRule(Box::new(rule)), &message, json)
}

/// Runs `fen hold`.
pub(crate) fn place_or_release_hold(arguments: &HoldArguments, json: bool) -> Result<Exit, Failure> {
    let (target, text, reference) = match &arguments.act {
        HoldCommand::Place { one: target, amount, reference, .. } => (target, amount, *reference),
        HoldCommand::Release { one: target, left, reference, .. } => (target, left, *reference),
    };
    let connection = target.books.open()?;
    let ledger = require_account(connection.as_ref(), target.account)?.ledger.get();
    let minor = text.as_ref().map(|text| parse_amount(text, ledger)).transpose()?;
    let (name, formatted_amount) =
        (print::format_id(target.account), minor.map(|minor| format_money(ledger, minor)));
    let amount = minor.map(Amount::new);
    let (action, message) = match &arguments.act {
        HoldCommand::Place { released_by, .. } => (
            AgreementAction::Hold {
                reference,
                amount: amount.unwrap_or(Amount::MAX),
                released_by: account_ids(released_by),
            },
            translate!(
                "cli-rule-in-account-is-on-hold",
                formatted_amount =
                    formatted_amount.unwrap_or_else(|| translate!("cli-rule-everything-label")),
                account = name
            ),
        ),
        HoldCommand::Release { by, .. } => {
            let exception = formatted_amount.map_or_default(|left| translate!("cli-rule-except-left", left));
            let held = translate!(
                "cli-rule-hold-of-account",
                reference = print::format_id(reference),
                account = name
            );
            let message = match by {
                Some(by) => translate!(
                    "cli-rule-agrees-to-release-all-funds-they-become",
                    held,
                    agrees = print::format_id(*by),
                    exception
                ),
                None => translate!("cli-rule-released-all-funds", held, exception),
            };
            let left = amount.unwrap_or(Amount::ZERO);
            (AgreementAction::Release { reference, left, by: by.map(AccountId::new) }, message)
        }
    };
    let next = next_step(text!("cli-rule-to-list-holds"), &format!("rule show {name}"), &target.books);
    run_account_action(&*connection, target.account, action, &format!("{message}\n{next}"), json)
}

fn show_account_rules(id: u128, connection: &dyn Connection, json: bool) -> Result<Exit, Failure> {
    let ledger = require_account(connection, id)?.ledger.get();
    let agreements = connection.run_report(report_query::Rules(vec![AccountId::new(id)]))?.pop().flatten();
    if json {
        return print_json(&json!(agreements));
    }
    let name = print::format_id(id);
    let Some(AgreementsResponse { rule, holds, .. }) = agreements else {
        return print_text(&translate_line!("cli-rule-account-has-no-spending-rule-and-no", account = name));
    };
    let money = |minor: u128| print::unsigned_money(ledger, minor);
    let format_id = |id: &String| print::display_id(id);
    let join_list = |id_strings: Vec<String>| (!id_strings.is_empty()).then(|| id_strings.join(", "));
    let rows = rule.map(|rule| {
        let codes = rule.payee_codes.iter().map(ToString::to_string).collect();
        [
            (text!("cli-rule-allowed-payees"), join_list(rule.payees.iter().map(format_id).collect())),
            (text!("cli-rule-allowed-payee-codes"), join_list(codes)),
            (text!("cli-rule-from-date"), rule.from),
            (text!("cli-rule-until"), rule.until),
            (text!("cli-rule-limit-per-payment"), rule.payment_max.map(|limit| money(limit.0))),
            (text!("cli-rule-limit-per-day"), rule.day_max.map(|limit| money(limit.0))),
            (text!("cli-rule-total-limit"), rule.total_max.map(|limit| money(limit.0))),
            (text!("cli-rule-maximum-payments"), rule.payments_max.map(|limit| limit.to_string())),
            (text!("cli-rule-remainder-goes-to"), rule.rest_to.as_ref().map(format_id)),
            (text!("cli-rule-spent"), Some(money(rule.spent.0))),
            (text!("cli-rule-payments"), Some(rule.payments.to_string())),
        ]
    });
    let rule = rows.into_iter().flatten().map(|(name, value)| (name.to_owned(), value));
    let holds = holds.iter().map(|held| {
        let amount = held.held_minor_units().map_or_else(|| translate!("cli-rule-everything"), money);
        let awaiting = join_list(held.waits_for.iter().map(format_id).collect());
        let awaiting = awaiting.map_or_default(|names| translate!("cli-rule-awaiting-agreement-of", names));
        (
            translate!("cli-rule-hold-reference", reference = format_id(&held.reference)),
            Some(amount + &awaiting),
        )
    });
    let title = translate_line!(
        "cli-rule-account-account-in-currency",
        account = name,
        currency = print::currency(ledger)
    ) + "\n";
    print_text(&(title + &print::labelled_texts(rule.chain(holds))))
}
