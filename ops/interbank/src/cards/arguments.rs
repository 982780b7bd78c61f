//! The arguments of `fen interbank card`.

use clap::Subcommand;

/// Register, block and inspect cards.
#[derive(Subcommand, Debug)]
pub(crate) enum CardCommand {
    /// Register a card for a customer's account.
    #[command(after_help = "Example:
  fen interbank card issue tok_8Zq1 1001 --programme meals")]
    Issue {
        /// The processor's token for the card, never its number.
        card: String,
        /// The account that the card pays from.
        account: String,
        /// The programme whose spending rules apply.
        #[arg(long, value_name = "NAME")]
        programme: Option<String>,
    },
    /// Decline a card's authorisations from now on.
    #[command(after_help = "Example:
  fen interbank card block tok_8Zq1")]
    Block {
        /// The processor's token for the card, never its number.
        card: String,
    },
    /// Allow a blocked card's authorisations again.
    #[command(after_help = "Example:
  fen interbank card unblock tok_8Zq1")]
    Unblock {
        /// The processor's token for the card, never its number.
        card: String,
    },
    /// Show a card, or one of its transactions.
    #[command(after_help = "Example:
  fen interbank card show tok_8Zq1 --transaction T-1")]
    Show {
        /// The processor's token for the card, never its number.
        card: String,
        /// The processor's id of the transaction.
        #[arg(long, value_name = "ID")]
        transaction: Option<String>,
    },
}
