//! The arguments of `fen interbank`. This file is compiled into both `fen-interbank` and `fen`, which uses it for
//! its help and manual.

use super::cards::arguments::CardCommand;
use super::screening::arguments::ScreeningAction;
use clap::{Args, Subcommand};
use std::path::PathBuf;

/// Exchange payments with other banks.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen interbank --config interbank.toml                                process payments until stopped
  fen interbank status --config interbank.toml --token ann.token       show the position and what is in doubt

The commands call the running service. They take a user's token from --token or from the variable FEN_INTERBANK_TOKEN.
docs/interbank.md describes the configuration; ops/examples/interbank.toml is an example.
Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 the service or the ledger is unavailable.")]
pub(crate) struct InterbankArguments {
    #[command(subcommand)]
    pub(crate) task: Option<InterbankSubcommand>,
    /// The configuration. The default is the variable `FEN_INTERBANK_CONFIG`, or else /etc/fen/interbank.toml.
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
}

#[derive(Subcommand, Debug)]
pub(crate) enum InterbankSubcommand {
    /// Show the settlement position, the work lists and the age of payments in doubt.
    #[command(after_help = "Example:\n  fen interbank status")]
    Status,
    Pay(Box<PaymentOrderArguments>),
    /// Pay the items of a credit transfer file (pain.001).
    #[command(
        after_help = "Example:\n  fen interbank pay-file salaries.xml\n\nSafe to repeat: each item is paid once."
    )]
    PayFile {
        /// The file.
        file: PathBuf,
    },
    /// Show a payment and its history.
    #[command(after_help = "Example:\n  fen interbank show invoice-4711")]
    Show {
        /// The payment's id, its order's id or its transaction id.
        payment: String,
    },
    /// List payments.
    #[command(after_help = "Example:\n  fen interbank list in_doubt")]
    List {
        /// Which payments to list.
        #[arg(default_value = "open", value_parser = ["open", "stalled", "in_doubt", "held", "suspense", "recalls", "owed", "all"])]
        list: String,
        /// The maximum number of payments, up to 10,000.
        #[arg(long, default_value_t = 100)]
        limit: u32,
        /// Continue after the payment with this id.
        #[arg(long, value_name = "PAYMENT")]
        after: Option<String>,
    },
    /// Approve another user's order that exceeds `approve_above`.
    #[command(after_help = "Example:\n  fen interbank approve invoice-4711")]
    Approve {
        /// The payment.
        payment: String,
    },
    /// Cancel a held payment and release its funds.
    #[command(after_help = "Example:\n  fen interbank cancel invoice-4711")]
    Cancel {
        /// The payment.
        payment: String,
    },
    /// Send an incoming payment back.
    #[command(after_help = "Example:\n  fen interbank return TX-20417 --code AC01")]
    Return {
        /// The payment.
        payment: String,
        /// The ISO 20022 reason code.
        #[arg(long, default_value = "MS02")]
        code: String,
    },
    /// Ask the other bank to return an outgoing payment.
    #[command(after_help = "Example:\n  fen interbank recall invoice-4711 --code DUPL")]
    Recall {
        /// The payment.
        payment: String,
        /// The ISO 20022 reason code, such as DUPL, TECH, FRAD or CUST.
        #[arg(long)]
        code: String,
    },
    /// Accept another bank's recall and return the money.
    #[command(after_help = "Example:\n  fen interbank accept-recall TX-20417")]
    AcceptRecall {
        /// The payment.
        payment: String,
    },
    /// Reject another bank's recall.
    #[command(after_help = "Example:\n  fen interbank reject-recall TX-20417 --code CUST")]
    RejectRecall {
        /// The payment.
        payment: String,
        /// The ISO 20022 reason code.
        #[arg(long, default_value = "CUST")]
        code: String,
    },
    /// Move a payment from the suspense account to an account or a loan.
    #[command(after_help = "Example:\n  fen interbank assign TX-20417 --loan 5")]
    Assign {
        /// The payment.
        payment: String,
        /// The account to credit.
        #[arg(long, required_unless_present = "loan", conflicts_with = "loan")]
        account: Option<String>,
        /// The loan to repay.
        #[arg(long)]
        loan: Option<String>,
    },
    /// Record the outcome of a payment in doubt that the clearing house gave by other means.
    #[command(after_help = "Example:
  fen interbank resolve invoice-4711 settled --evidence \"ticket 8841\"

It takes effect when a second user gives the same outcome.")]
    Resolve {
        /// The payment.
        payment: String,
        /// The outcome.
        #[arg(value_parser = ["settled", "rejected"])]
        outcome: String,
        /// How the clearing house confirmed the outcome.
        #[arg(long, value_name = "TEXT")]
        evidence: String,
    },
    /// Show how the clearing house's latest statements compare with the ledger.
    #[command(after_help = "Example:\n  fen interbank reconciliations")]
    Reconciliations,
    /// Print a stored message, or list the latest messages that were rejected or matched nothing.
    #[command(after_help = "Example:\n  fen interbank message")]
    Message {
        /// The message's SHA-256 hash.
        hash: Option<String>,
    },
    /// Create a token for a user, and print the lines that the configuration needs.
    #[command(
        after_help = "Example:\n  fen interbank user ann --role payments --out ann.token >> interbank.toml"
    )]
    User {
        /// The user's name.
        name: String,
        /// A role. Repeat the option for several.
        #[arg(long, required = true, value_parser = ["viewer", "payments", "compliance", "cards"])]
        role: Vec<String>,
        /// The new file for the token.
        #[arg(long, value_name = "FILE")]
        out: PathBuf,
    },
    /// Copy the state directory, also while the service runs, and verify the copy.
    #[command(after_help = "Example:\n  fen interbank backup /backup/interbank/2027-01-08")]
    Backup {
        /// The new directory.
        directory: PathBuf,
    },
    /// Manage sanctions lists and screening cases.
    #[command(subcommand)]
    Screening(ScreeningAction),
    /// Register, block and inspect cards.
    #[command(subcommand)]
    Card(CardCommand),
}

/// Pay to an account at another bank, or pay out a loan.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen interbank pay DE89370400440532013000 FR1420041010050500013M02606 250.00 --id invoice-4711 --to-name \"Luc Martin\" --to-bank PSSTFRPP
  fen interbank pay DE89370400440532013000 FR1420041010050500013M02606 --loan 5 --to-name \"Auto SA\" --to-bank PSSTFRPP

Safe to repeat with the same --id or --loan. Exit codes: 0 accepted, which is not yet settled; 1 rejected.")]
pub(crate) struct PaymentOrderArguments {
    /// The payer's account number. It must be a customer's, whose record has the name to send.
    pub(crate) from: String,
    /// The payee's account number.
    pub(crate) to: String,
    /// The amount, such as 250.00. With --loan, the default is the amount disbursed.
    #[arg(required_unless_present = "loan")]
    pub(crate) amount: Option<String>,
    /// The order's id, an idempotency key.
    #[arg(long, required_unless_present = "loan")]
    pub(crate) id: Option<String>,
    /// Has no effect: the payer's name comes from the customer record.
    #[arg(long = "from-name", value_name = "NAME", hide = true)]
    _from_name: Option<String>,
    /// The payee's name.
    #[arg(long, value_name = "NAME")]
    pub(crate) to_name: String,
    /// The BIC or routing number of the payee's bank.
    #[arg(long, value_name = "BANK")]
    pub(crate) to_bank: String,
    /// A message to the payee, up to 140 characters.
    #[arg(long, value_name = "TEXT")]
    pub(crate) remittance: Option<String>,
    /// The payee's structured reference.
    #[arg(long)]
    pub(crate) reference: Option<String>,
    /// The loan that was disbursed to the payer's account and that this payment pays out.
    #[arg(long)]
    pub(crate) loan: Option<String>,
}
