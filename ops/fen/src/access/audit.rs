//! `fen audit`: queries the audit streams of all nodes.

use super::{send_request, unexpected_reply};
use crate::argument_error::ArgumentError;
use crate::connect::{ClusterArgs, block_on};
use crate::exit::{Exit, Failure, print_stdout, to_json_line};
use crate::ids::{parse_day, parse_id_or_iban};
use crate::print::Table;
use clap::Args;
use fen_access::audit::{AuditEntry, AuditQuery};
use fen_access::request::{AccessControlRequest, AccessReply};
use fen_access::{Operation, Principal};
use fen_terms::Day;

/// Maximum number of lines in one node's response.
const AUDIT_LINES_PER_NODE_MAX: usize = 10_000;

/// Show the audit trail: who did what, and what was denied.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen audit --about 1001 --from 2026-01-01 --endpoint 127.0.0.1:7001 --certificates auditor
  fen audit --who clerk-1 --op write_off --from 2026-12-01 --json --endpoint 127.0.0.1:7001 --certificates auditor

Changes are listed first, then reads. Every node has its own audit log. Exits 1 if a node does not respond; its name is printed to standard error.")]
pub(crate) struct Arguments {
    /// Only what this person or program requested or approved.
    #[arg(long, value_name = "NAME")]
    who: Option<Principal>,
    /// Only this operation, such as `write_off`.
    #[arg(long, value_name = "OPERATION", value_parser = parse_operation)]
    op: Option<Operation>,
    /// Only entries about this customer, account, loan, transfer, file or certificate: the number, or "loan 17".
    #[arg(long, value_name = "WHAT", default_value = "", hide_default_value = true)]
    about: String,
    /// Only changes and denied changes, not reads.
    #[arg(long)]
    changes: bool,
    /// From this day, UTC.
    #[arg(long, value_name = "DAY", value_parser = parse_day)]
    from: Option<Day>,
    /// Up to and including this day, UTC.
    #[arg(long, value_name = "DAY", value_parser = parse_day)]
    to: Option<Day>,
    /// Show at most this many of the latest lines from each node.
    #[arg(long, default_value_t = 1_000)]
    limit: usize,
    #[command(flatten)]
    reach: ClusterArgs,
}

fn parse_operation(text: &str) -> Result<Operation, ArgumentError> {
    Operation::from_name(text).ok_or_else(|| ArgumentError::UnknownOperation { text: text.to_owned() })
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    // A response is limited in size. Zero requests the maximum.
    let limit = if arguments.limit == 0 { AUDIT_LINES_PER_NODE_MAX } else { arguments.limit }
        .min(AUDIT_LINES_PER_NODE_MAX - 1);
    let date = |day: Option<Day>| day.map_or_default(|day| day.to_string());
    let query = AuditQuery {
        principal: arguments.who.as_ref().map_or_default(Principal::to_string),
        operation: arguments.op.map_or("", Operation::name).to_owned(),
        earliest_time: date(arguments.from),
        latest_time: date(arguments.to),
        subject: parse_id_or_iban(&arguments.about)
            .map_or_else(|_| arguments.about.clone(), |number| number.to_string()),
        excludes_reads: arguments.changes,
        // Request one extra line to detect whether there are more.
        limit: limit + 1,
    };
    let AuditResults { mut entries, failed_nodes, has_more } =
        block_on(fetch_audit_lines(&arguments.reach, query, limit))?;
    entries.sort_by(|left, right| left.timestamp.cmp(&right.timestamp));
    let text = if json {
        entries.iter().map(to_json_line).collect::<Result<String, _>>()?
    } else {
        let (changes, reads): (Vec<&AuditEntry>, Vec<&AuditEntry>) =
            entries.iter().partition(|entry| entry.is_change());
        if reads.is_empty() {
            format_entries(&changes)
        } else if changes.is_empty() {
            format_entries(&reads)
        } else {
            format!("{}\nreads:\n{}", format_entries(&changes), format_entries(&reads))
        }
    };
    print_stdout(&text)?;
    if has_more {
        eprintln!(
            "fen: there are more lines, earlier ones: name --from, --to, --who or --about, or a higher --limit"
        );
    }
    for (node, reason) in &failed_nodes {
        eprintln!("fen: node {node} is missing from this list: {reason}");
    }
    Ok(if failed_nodes.is_empty() { Exit::Success } else { Exit::Rejected })
}

fn format_entries(entries: &[&AuditEntry]) -> String {
    Table::of(entries)
        .text("when (UTC)", |entry| entry.timestamp.get(..19).unwrap_or(&entry.timestamp).replace('T', " "))
        .text("who", |entry| if entry.principal.is_empty() { "anonymous" } else { &entry.principal })
        .text("released by", |entry| &entry.approved_by)
        .text("from", |entry| &entry.source_address)
        .text("operation", |entry| &entry.operation)
        .text("about", |entry| &entry.subject)
        .text("ended", |entry| &entry.outcome)
        .text("why", |entry| &entry.rejection_reason)
        .render()
}

/// The audit lines of all nodes.
#[derive(Default)]
struct AuditResults {
    entries: Vec<AuditEntry>,
    /// The nodes that did not return their lines, with the reasons.
    failed_nodes: Vec<(u64, String)>,
    /// Whether any node has more lines than are shown.
    has_more: bool,
}

async fn fetch_audit_lines(
    connection: &ClusterArgs,
    query: AuditQuery,
    limit: usize,
) -> Result<AuditResults, Failure> {
    let status = connection.create_client()?.status().await?;
    let mut results = AuditResults::default();
    let request = AccessControlRequest::QueryNodeAuditLog(query);
    for node in status.nodes {
        let reply = match connection.probe_client(&node.client_address) {
            Ok(client) => send_request(&client, &request).await,
            Err(error) => Err(Failure::from(error)),
        };
        match reply {
            Ok(AccessReply::NodeAuditEntries(mut reply)) => {
                results.has_more |= reply.len() > limit;
                results.entries.extend(reply.drain(reply.len().saturating_sub(limit)..));
            }
            Ok(_) => return Err(unexpected_reply()),
            // A request that one node rejects would be rejected by all.
            Err(rejected) if rejected.exit() == Exit::Rejected => return Err(rejected),
            Err(error) => results.failed_nodes.push((node.id, error.to_string())),
        }
    }
    Ok(results)
}
