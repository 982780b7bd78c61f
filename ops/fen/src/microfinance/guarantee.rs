//! `fen guarantee`: guarantors and joint-liability groups.

use super::common::{
    LoanArguments, change_loan_security, fetch_account_loan_security, guarantee_table, send,
    show_loan_security,
};
use crate::exit::{Exit, Failure, print_result};
use crate::ids::{parse_id_or_iban, parse_typed_id};
use crate::order::{AccountArguments, new_id, parse_amount, print_outcome_with_details};
use crate::print;
use clap::{Args, Subcommand};
use fen_book::microfinance::{GROUP_MEMBERS_MAX, MicrofinanceAction};
use fen_book::{AccountId, Amount};
use fen_json::microfinance::{AccountSecurityResponse, LoanSecurityResponse};
use serde_json::json;

/// Guarantors and joint-liability groups: add, call and release them.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen guarantee add 400 1002 2000.00 --data ./books
  fen guarantee call 400 1002 --data ./books
  fen guarantee set-group 1001 --members 1002,1003 --data ./books
  fen guarantee add-group 400 --data ./books
  fen guarantee show 400 --data ./books

See docs/loan-security.md.
Exit codes: 0 done, 1 rejected or not found, 3 the ledger cannot be opened.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: GuaranteeCommand,
}

#[derive(Subcommand, Debug)]
enum GuaranteeCommand {
    /// Add a guarantor. Their savings are held, and released as the loan is repaid.
    #[command(after_help = "Example:
  fen guarantee add 400 1002 2000.00 --data ./books")]
    Add {
        #[command(flatten)]
        target: GuarantorArguments,
        /// The amount guaranteed, such as 2000.00.
        amount: String,
    },
    /// Repay the overdue amount from a guarantor's held savings.
    #[command(after_help = "Example:
  fen guarantee call 400 1002 --data ./books")]
    Call {
        #[command(flatten)]
        target: GuarantorArguments,
        /// An idempotency key [default: a new one].
        #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
        id: Option<u128>,
    },
    /// End a guarantee and its hold.
    #[command(after_help = "Example:
  fen guarantee release 400 1002 --data ./books")]
    Release(GuarantorArguments),
    /// Set the members of the group that an account leads.
    #[command(after_help = "Example:
  fen guarantee set-group 1001 --members 1002,1003 --data ./books")]
    SetGroup {
        #[command(flatten)]
        leader: AccountArguments,
        /// The other members' accounts, separated by commas [default: none, which dissolves the group].
        #[arg(long, value_name = "ACCOUNTS", value_parser = parse_id_or_iban, value_delimiter = ',')]
        members: Vec<u128>,
    },
    /// Make the borrower's group liable for a loan.
    #[command(after_help = "Example:
  fen guarantee add-group 400 --data ./books")]
    AddGroup(LoanArguments),
    /// Repay the overdue amount from the other members' balances, in equal parts.
    #[command(after_help = "Example:
  fen guarantee call-group 400 --data ./books")]
    CallGroup {
        #[command(flatten)]
        target: LoanArguments,
        /// An idempotency key [default: a new one].
        #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
        id: Option<u128>,
    },
    /// Show the security of a loan.
    #[command(after_help = "Example:
  fen guarantee show 400 --data ./books")]
    Show(LoanArguments),
    /// List the guarantees that an account has given, and its group.
    #[command(after_help = "Example:
  fen guarantee list 1002 --data ./books")]
    List(AccountArguments),
}

#[derive(Args, Debug)]
struct GuarantorArguments {
    #[command(flatten)]
    secured: LoanArguments,
    /// The guarantor's account.
    #[arg(value_parser = parse_typed_id::<AccountId>)]
    guarantor: AccountId,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let change = |target: &LoanArguments, action: MicrofinanceAction| {
        change_loan_security(target, &|_| Ok(action.clone()), json)
    };
    match &arguments.action {
        GuaranteeCommand::Add { target: GuarantorArguments { secured, guarantor }, amount } => {
            let action = |loan: &LoanSecurityResponse| {
                let amount = Amount::new(parse_amount(amount, loan.ledger)?);
                Ok(MicrofinanceAction::AddGuarantee { loan_id: secured.loan, guarantor: *guarantor, amount })
            };
            change_loan_security(secured, &action, json)
        }
        GuaranteeCommand::Call { target, id } => {
            let (id, loan_id, guarantor) = (id.unwrap_or_else(new_id), target.secured.loan, target.guarantor);
            change(&target.secured, MicrofinanceAction::CallGuarantee { id, loan_id, guarantor })
        }
        GuaranteeCommand::Release(target) => {
            let (loan_id, guarantor) = (target.secured.loan, target.guarantor);
            change(&target.secured, MicrofinanceAction::ReleaseGuarantee { loan_id, guarantor })
        }
        GuaranteeCommand::SetGroup { leader, members } => set_guarantee_group(leader, members, json),
        GuaranteeCommand::AddGroup(target) => {
            change(target, MicrofinanceAction::SecureByGroup { loan_id: target.loan })
        }
        GuaranteeCommand::CallGroup { target, id } => change(
            target,
            MicrofinanceAction::CallGroup { id: id.unwrap_or_else(new_id), loan_id: target.loan },
        ),
        GuaranteeCommand::Show(target) => show_loan_security(target, json),
        GuaranteeCommand::List(target) => list_guarantees(target, json),
    }
}

fn set_guarantee_group(leader: &AccountArguments, members: &[u128], json: bool) -> Result<Exit, Failure> {
    if members.len() >= GROUP_MEMBERS_MAX {
        return Err(Failure::usage(translate!(
            "cli-microfinance-group-too-large",
            count = GROUP_MEMBERS_MAX
        )));
    }
    let connection = leader.books.open()?;
    let members = members.iter().copied().map(AccountId::new).collect();
    let outcome = send(connection.as_ref(), leader.account, MicrofinanceAction::SetGroup { members })?;
    let read_message = || {
        fetch_account_loan_security(connection.as_ref(), leader.account)
            .map(|after| describe_guarantee_group(&after))
    };
    print_outcome_with_details(&outcome, &[], read_message, json)
}

fn describe_guarantee_group(security: &AccountSecurityResponse) -> String {
    let account = print::format_id(security.account_id.0);
    if security.group_members.is_empty() {
        return translate!("cli-microfinance-no-group", account);
    }
    let members: Vec<String> =
        security.group_members.iter().map(|member| print::format_id(member.0)).collect();
    translate!("cli-microfinance-group-members", account, members = members.join(", "))
}

fn list_guarantees(target: &AccountArguments, json: bool) -> Result<Exit, Failure> {
    let security = fetch_account_loan_security(target.books.open()?.as_ref(), target.account)?;
    let output = json!({"guarantees": security.guarantees, "group_members": security.group_members});
    let table = guarantee_table(security.ledger, &security.guarantees);
    print_result(json, &output, &(describe_guarantee_group(&security) + "\n" + &table))
}
