//! `fen cluster locate`: shows which shard serves an account.

use crate::connect::ClusterArgs;
use crate::exit::{Exit, Failure, print_json, print_text};
use crate::print::Table;
use clap::Args;
use serde_json::{Value, json};

/// Show the shard that serves each account, and the nodes of that shard.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster locate 1001 1002 --endpoint 127.0.0.1:7001 --certificates fen-dev

The shard follows from the account's id, so the account need not exist and the shard may be unavailable.")]
pub(super) struct LocateArguments {
    /// The account ids.
    #[arg(value_name = "ACCOUNT", required = true, value_parser = crate::ids::parse_id_or_iban)]
    accounts: Vec<u128>,
    #[command(flatten)]
    reach: ClusterArgs,
}

/// Runs the command.
pub(super) fn run(options: &LocateArguments, json: bool) -> Result<Exit, Failure> {
    let reply = options.reach.call(async |client| client.locate_accounts(&options.accounts).await)?;
    if json {
        return print_json(&json!({"accounts": reply}));
    }
    let cell =
        |value: &Value, absent: &str| if value.is_null() { absent.to_owned() } else { value.to_string() };
    let table = Table::of(reply.as_array().into_iter().flatten())
        .text("ACCOUNT", |location| location["account_id"].as_str().unwrap_or_default())
        .number("SLOT", |location| cell(&location["slot"], "-"))
        .number("SHARD", |location| cell(&location["shard"], "all"))
        .text("NODES", |location| cell(&location["nodes"], "-"));
    print_text(&table.render())
}
