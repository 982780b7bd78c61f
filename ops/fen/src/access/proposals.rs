//! `fen proposals` and `fen approve`: requests awaiting maker-checker approval.

use super::{execute_and_print, unexpected_reply};
use crate::connect::ClusterArgs;
use crate::exit::{Exit, Failure, print_stdout};
use crate::i18n;
use crate::print::{Column, render_table};
use clap::Args;
use fen_access::audit::format_timestamp;
use fen_access::request::{AccessControlRequest, AccessReply, ProposalEffect, ProposalView};
use std::time::{SystemTime, UNIX_EPOCH};

/// List proposals: requests that await maker-checker approval or are unfinished.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen proposals --endpoint 127.0.0.1:7001 --certificates li

Requests above a person's largest amount wait here, and those that always need two people: write-offs, limits, products, nodes, roles.
A proposal expires after three days.")]
pub(crate) struct Arguments {
    /// Include those that were decided or have expired.
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    reach: ClusterArgs,
}

/// Approve another person's proposal, which executes it; or withdraw a proposal.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen proposals --endpoint 127.0.0.1:7001 --certificates li
  fen approve 17 --endpoint 127.0.0.1:7001 --certificates li

You need a role that allows the operation yourself, and must not be the person who requested it.")]
pub(crate) struct ApproveProposalArguments {
    /// The proposal's number, as `fen proposals` lists it.
    id: u64,
    /// Withdraw the proposal instead of approving it.
    #[arg(long)]
    withdraw: bool,
    #[command(flatten)]
    reach: ClusterArgs,
}

fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

fn fetch_proposals(connection: &ClusterArgs) -> Result<Vec<ProposalView>, Failure> {
    let reply = super::request(connection, &AccessControlRequest::ListProposals)?;
    let AccessReply::Proposals(proposals) = reply else { return Err(unexpected_reply()) };
    Ok(proposals)
}

/// Runs `fen proposals`.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let now = now_ms();
    let mut proposals = fetch_proposals(&arguments.reach)?;
    proposals.retain(|view| arguments.all || view.proposal.is_open_at(now));
    if json {
        let output: Vec<serde_json::Value> = proposals
            .iter()
            .map(|view| {
                let proposal = &view.proposal;
                serde_json::json!({
                    "id": proposal.id, "operation": proposal.operation, "text": proposal.description, "by": proposal.requester,
                    "made_at": format_timestamp(proposal.created_at_ms), "expires_at": format_timestamp(proposal.expires_at_ms),
                    "state": proposal.status_at(now), "hash": proposal.approval_hash(),
                    "decided_by": proposal.decided_by(), "refusal": proposal.rejection_reason(), "effects": view.effects,
                    "reason": proposal.justification, "may_release": view.may_approve, "may_withdraw": view.may_withdraw,
                })
            })
            .collect();
        print_stdout(&format!("{}\n", serde_json::Value::from(output)))?;
        return Ok(Exit::Success);
    }
    if proposals.is_empty() {
        print_stdout(&translate_line!("cli-proposals-no-proposals-are-awaiting-approval"))?;
        return Ok(Exit::Success);
    }
    let columns = [
        Column::Number(text!("cli-proposals-id")),
        Column::Text(text!("cli-common-state")),
        Column::Text(text!("cli-proposals-proposed-by")),
        Column::Text(text!("cli-proposals-until-it-expires")),
        Column::Text(text!("cli-proposals-operation")),
        Column::Text(text!("cli-common-what")),
    ];
    let row = |view: &ProposalView| {
        let proposal = &view.proposal;
        let rejection = proposal.rejection_reason().filter(|rejection| !rejection.is_empty());
        vec![
            proposal.id.to_string(),
            rejection.map_or_else(
                || i18n::translate_name(proposal.status_at(now)).to_owned(),
                |rejection| translate!("cli-common-rejected-rejection", rejection),
            ),
            proposal.requester.to_string(),
            format_timestamp(proposal.expires_at_ms).get(..16).unwrap_or_default().replace('T', " "),
            proposal.operation.clone(),
            proposal.description.clone(),
        ]
    };
    let mut output = render_table(&columns, proposals.iter().map(row));
    for view in &proposals {
        let (id, reason) = (view.proposal.id, &view.proposal.justification);
        if view.proposal.status_at(now) == "released" {
            output.extend([translate_paragraph!("cli-proposals-proposal-is-unfinished", proposal = id)]);
        }
        if !reason.is_empty() {
            output.extend([translate_paragraph!("cli-proposals-reason-for-proposal", proposal = id, reason)]);
        }
        if !view.effects.is_empty() {
            output = output
                + &translate_paragraph!("cli-proposals-proposal-would-change", proposal = id)
                + &format_effects(&view.effects);
        }
    }
    print_stdout(&output)?;
    Ok(Exit::Success)
}

/// Formats a proposal's effects, one per line.
fn format_effects(effects: &[ProposalEffect]) -> String {
    let line = |effect: &ProposalEffect| {
        format!("  {}: {} -> {}\n", effect.subject, effect.value_before, effect.value_after)
    };
    effects.iter().map(line).collect()
}

/// Runs `fen approve`.
pub(crate) fn run_approve(arguments: &ApproveProposalArguments, json: bool) -> Result<Exit, Failure> {
    let ApproveProposalArguments { id, withdraw, reach: connection } = arguments;
    if *withdraw {
        return execute_and_print(
            connection,
            &AccessControlRequest::WithdrawProposal { id: *id },
            &translate!("cli-proposals-proposal-proposal-withdrawn", proposal = id),
            json,
        );
    }
    let view = fetch_proposals(connection)?.into_iter().find(|view| view.proposal.id == *id);
    let ProposalView { proposal, effects: changes, .. } = view.ok_or_else(|| {
        Failure::not_found(translate!("cli-proposals-proposal-does-not-exist", proposal = id))
            .with_help(text!("cli-proposals-fen-proposals-lists-pending-proposals"))
    })?;
    // The hash ensures that the approved proposal is the one shown here, even if something changes in
    // between.
    let request = AccessControlRequest::ApproveProposal { id: *id, hash: proposal.approval_hash() };
    let reply = super::request(connection, &request)?;
    let AccessReply::Done { text } = reply else { return Err(unexpected_reply()) };
    print_stdout(&if json {
        format!("{}\n", serde_json::json!({"id": id, "operation": proposal.operation, "done": text}))
    } else {
        translate_line!(
            "cli-proposals-text-operation-requested-by-by-proposal",
            text,
            operation = proposal.operation,
            by = proposal.requester,
            proposal = proposal.description
        ) + &format_effects(&changes)
    })?;
    Ok(Exit::Success)
}
