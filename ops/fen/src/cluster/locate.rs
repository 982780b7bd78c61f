//! `fen cluster locate`: shows which shard serves an account.

use crate::connect::{ClusterArgs, block_on, client_failure};
use crate::exit::{Failure, print_stdout};
use crate::print::{Column, render_table};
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
pub(super) fn run(options: &LocateArguments, json: bool) -> Result<(), Failure> {
    let reply = block_on(async {
        options.reach.create_client()?.locate_accounts(&options.accounts).await.map_err(client_failure)
    })?;
    if json {
        return print_stdout(&format!("{}\n", json!({"accounts": reply})));
    }
    let cell =
        |value: &Value, absent: &str| if value.is_null() { absent.to_owned() } else { value.to_string() };
    let rows = reply.as_array().into_iter().flatten().map(|location| {
        vec![
            location["account_id"].as_str().unwrap_or_default().to_owned(),
            cell(&location["slot"], "-"),
            cell(&location["shard"], "all"),
            cell(&location["nodes"], "-"),
        ]
    });
    let columns =
        [Column::Text("ACCOUNT"), Column::Number("SLOT"), Column::Number("SHARD"), Column::Text("NODES")];
    print_stdout(&render_table(&columns, rows))
}
