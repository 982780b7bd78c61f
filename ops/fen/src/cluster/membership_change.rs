//! Requests a membership change and monitors its progress.

use crate::connect::{ClusterArgs, block_on};
use crate::exit::{Exit, Failure, print_result};
use clap::Args;
use fen_api::{Client, ClientError};
use serde_json::json;
use std::io::IsTerminal as _;
use std::time::Duration;

/// The interval between two progress checks.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The number of checks without progress after which the remaining steps are printed even without a terminal.
const STALLED_POLL_COUNT: u64 = 25;

/// The cluster, and whether to wait for the change.
#[derive(Args, Debug)]
pub(super) struct ClusterChangeArguments {
    #[command(flatten)]
    pub(super) reach: ClusterArgs,
    /// Return once the change is stored, without waiting until it is complete.
    #[arg(long)]
    pub(super) detach: bool,
}

impl ClusterChangeArguments {
    /// Requests a change, prints the remaining steps whenever they change, and returns when none are left.
    pub(super) fn apply(
        &self,
        json: bool,
        done_message: &str,
        change: impl AsyncFnOnce(&Client) -> Result<(), ClientError>,
    ) -> Result<Exit, Failure> {
        block_on(async {
            let client = self.reach.create_client()?;
            change(&client).await?;
            if self.detach {
                return print_change_in_progress(json);
            }
            wait_for_pending_changes(&client, json).await?;
            print_change_completed(json, done_message)
        })
    }
}

/// Reports a change that the cluster is still carrying out.
pub(super) fn print_change_in_progress(json: bool) -> Result<Exit, Failure> {
    print_result(
        json,
        &json!({"kept": true, "done": false}),
        "the change is stored and the cluster is carrying it out: see fen cluster status\n",
    )
}

/// Reports a completed change.
pub(super) fn print_change_completed(json: bool, message: &str) -> Result<Exit, Failure> {
    print_result(json, &json!({"kept": true, "done": true}), &format!("{message}\n"))
}

/// Waits until the cluster has no steps left.
pub(super) async fn wait_for_pending_changes(client: &Client, json: bool) -> Result<(), Failure> {
    let quiet_poll_count = if std::io::stderr().is_terminal() { 0 } else { STALLED_POLL_COUNT };
    let mut last_steps: Vec<String> = Vec::new();
    let mut unchanged_poll_count = 0;
    loop {
        let steps = client.pending_cluster_changes().await?;
        if steps.is_empty() {
            return Ok(());
        }
        unchanged_poll_count = if steps == last_steps { unchanged_poll_count + 1 } else { 0 };
        if !json && unchanged_poll_count == quiet_poll_count {
            for step in &steps {
                eprintln!("  {step}");
            }
        }
        last_steps = steps;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
