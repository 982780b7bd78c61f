//! `fen cluster rebalance`: runs, pauses or resumes the balancer, or shows its plan.

use super::ClusterChangeArguments;
use crate::exit::{Exit, Failure, print_result, print_text};
use clap::Args;
use fen_api::wire::{self, RebalanceAction};
use serde_json::json;

/// Spread replicas and leaders evenly over the nodes and zones, one move at a time.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster rebalance --dry-run --endpoint 127.0.0.1:7001
  fen cluster rebalance --endpoint 127.0.0.1:7001

Without options, the balancer runs once, immediately, even if it is paused, and may undo earlier manual moves.
A new cluster also balances itself. A cluster that was upgraded from an earlier release does so after --resume.")]
pub(super) struct RebalanceArguments {
    /// Show the placement and the planned moves, and change nothing.
    #[arg(long, conflicts_with_all = ["pause", "resume", "detach"])]
    dry_run: bool,
    /// Stop balancing after the move in progress.
    #[arg(long, conflicts_with = "resume")]
    pause: bool,
    /// Balance automatically from now on.
    #[arg(long)]
    resume: bool,
    #[command(flatten)]
    watch: ClusterChangeArguments,
}

pub(super) fn run(options: &RebalanceArguments, json: bool) -> Result<Exit, Failure> {
    let reach = &options.watch.reach;
    if options.dry_run {
        let plan = reach.call(async |client| client.rebalance_plan().await)?;
        return print_text(&if json { plan_json(&plan) } else { plan_text(&plan) });
    }
    let (action, message) = match (options.pause, options.resume) {
        (true, _) => (RebalanceAction::Pause, "the balancer is paused; a move in progress is completed\n"),
        (_, true) => (RebalanceAction::Resume, "the balancer runs automatically\n"),
        _ => {
            let change = async |client: &fen_api::Client| client.rebalance(RebalanceAction::Run).await;
            return options.watch.apply(json, "the balancer's run has ended", change);
        }
    };
    reach.call(async |client| client.rebalance(action).await)?;
    let result = json!({"kept": true, "done": true, "automatic": options.resume});
    print_result(json, &result, message)
}

fn plan_text(plan: &wire::RebalancePlan) -> String {
    let mode = if plan.is_automatic { "automatic" } else { "paused" };
    let mut lines = vec![format!("balancer: {mode}")];
    lines.extend(plan.nodes.iter().map(|node| {
        let zone = if node.zone.is_empty() { String::new() } else { format!(", zone {}", node.zone) };
        format!(
            "  node {}: {}{zone}, replicas {}, leaders {}",
            node.node, node.state, node.replicas, node.leaders
        )
    }));
    lines.push(if plan.moves.is_empty() { "no moves are planned" } else { "planned moves:" }.to_owned());
    lines.extend(plan.moves.iter().map(|planned| format!("  {}", planned.description)));
    if plan.has_more_moves {
        lines.push("  and more".to_owned());
    }
    lines.extend(plan.notes.iter().map(|note| format!("note: {note}")));
    lines.join("\n") + "\n"
}

fn plan_json(plan: &wire::RebalancePlan) -> String {
    let nodes = plan.nodes.iter().map(|node| {
        let zone = Some(&node.zone).filter(|zone| !zone.is_empty());
        json!({"node": node.node, "zone": zone, "state": node.state, "replicas": node.replicas, "leaders": node.leaders})
    });
    let shards = plan
        .shards
        .iter()
        .map(|shard| json!({"shard": shard.shard, "replicas": shard.replicas, "leader": shard.leader}));
    let moves = plan.moves.iter().map(|planned| {
        let kind = if planned.is_leadership { "leader" } else { "replica" };
        json!({"kind": kind, "shard": planned.shard, "from": planned.from, "to": planned.to, "reason": planned.reason})
    });
    let plan = json!({
        "automatic": plan.is_automatic, "nodes": nodes.collect::<Vec<_>>(), "shards": shards.collect::<Vec<_>>(),
        "moves": moves.collect::<Vec<_>>(), "more_moves": plan.has_more_moves, "notes": plan.notes,
    });
    format!("{plan}\n")
}
