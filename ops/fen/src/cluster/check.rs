//! `fen cluster check`: lists what a cluster lacks for production.

use super::status::{fetch_cluster_status, format_problems};
use crate::connect::{ClusterArgs, block_on};
use crate::exit::{Exit, Failure, print_result};
use clap::Args;
use serde_json::{Value, json};

/// Check whether a cluster is fit for production, and list what is missing, each with its remedy.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster check --endpoint 127.0.0.1:7001 --certificates fen-dev

It checks zones, certificates, roles, the log archive, the backups and their key, the last trial restore, and all that `fen cluster status` checks,
such as clocks and disk space. Exit codes: 0 fit for production, 1 something is missing.")]
pub(super) struct CheckClusterArguments {
    #[command(flatten)]
    reach: ClusterArgs,
}

pub(super) fn run(options: &CheckClusterArguments, json: bool) -> Result<Exit, Failure> {
    let findings = block_on(async {
        let status = Box::pin(fetch_cluster_status(&options.reach)).await?;
        if status.reply.nodes.is_empty() {
            return Err(
                Failure::rejected("this node belongs to no cluster").with_help("see fen cluster status")
            );
        }
        Ok(status.production_findings())
    })?;
    let list = findings
        .iter()
        .map(|found| json!({"code": found.code, "reason": found.problem.what, "help": found.problem.help}));
    let (exit, verdict) =
        if findings.is_empty() { (Exit::Success, "is") } else { (Exit::Rejected, "is not") };
    let text = format!("the cluster {verdict} fit for production\n{}", format_problems(&findings));
    print_result(json, &json!({"ready": findings.is_empty(), "findings": list.collect::<Value>()}), &text)?;
    Ok(exit)
}
