//! The arguments of `fen interbank screening`.

use clap::Subcommand;
use std::path::PathBuf;

/// Manage sanctions lists and screening cases.
#[derive(Subcommand, Debug)]
pub(crate) enum ScreeningAction {
    /// Register a list, or a new version of it, and rescreen all customers.
    #[command(after_help = "Example:
  fen interbank screening add-list ofac sdn.xml")]
    AddList {
        /// The name of the list.
        name: String,
        /// A sanctions list of the UN, of OFAC or of the bank.
        file: PathBuf,
    },
    /// Stop screening against a list.
    #[command(after_help = "Example:
  fen interbank screening remove-list watch")]
    RemoveList {
        /// The name of the list.
        name: String,
    },
    /// Show the lists in force and the last rescreening.
    #[command(after_help = "Example:
  fen interbank screening lists --history")]
    Lists {
        /// Show every change of the lists instead.
        #[arg(long)]
        history: bool,
    },
    /// Start a rescreening of all customers.
    #[command(after_help = "Example:
  fen interbank screening rescreen")]
    Rescreen,
    /// List the cases that wait for a decision.
    #[command(after_help = "Example:
  fen interbank screening cases --status proposed")]
    Cases {
        /// List the cases with this status instead.
        #[arg(long, value_parser = ["open", "proposed", "closed", "superseded", "all"])]
        status: Option<String>,
        /// Continue after this case.
        #[arg(long, value_name = "CASE")]
        after: Option<String>,
    },
    /// Show a case with its matches and decisions.
    #[command(after_help = "Example:
  fen interbank screening show 5f0c1e7a9b3d42c68e1f7a0b9c2d4e6f")]
    Show {
        /// The id of the case.
        case: String,
    },
    /// Propose a decision on a case.
    #[command(after_help = "Example:
  fen interbank screening propose 5f0c1e7a9b3d42c68e1f7a0b9c2d4e6f clear --reason \"Different date of birth\"")]
    Propose {
        /// The id of the case.
        case: String,
        /// The decision on the case.
        #[arg(value_parser = ["clear", "block"])]
        decision: String,
        /// The reason for the decision.
        #[arg(long, value_name = "TEXT")]
        reason: String,
    },
    /// Approve another user's proposal, which closes the case.
    #[command(after_help = "Example:
  fen interbank screening approve 5f0c1e7a9b3d42c68e1f7a0b9c2d4e6f clear")]
    Approve {
        /// The id of the case.
        case: String,
        /// The decision on the case.
        #[arg(value_parser = ["clear", "block"])]
        decision: String,
    },
    /// Compare a name with that of an account's holder.
    #[command(after_help = "Example:
  fen interbank screening verify-payee 1001 \"Anna Lindqvist\"")]
    VerifyPayee {
        /// The payee's IBAN or account number.
        account: String,
        /// The name that the payer entered.
        name: String,
    },
}
