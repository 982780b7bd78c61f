//! `fen proposals` and `fen approve`: requests awaiting maker-checker approval.

use super::{execute_and_print, unexpected_reply};
use crate::connect::ClusterArgs;
use crate::exit::{Exit, Failure, print_json, print_result, print_text};
use crate::i18n;
use crate::print::Table;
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
        return print_json(&output);
    }
    let mut output = Table::of(proposals.iter().map(|view| &view.proposal))
        .number(text!("cli-proposals-id"), |proposal| proposal.id)
        .text(text!("cli-common-state"), |proposal| {
            match proposal.rejection_reason().filter(|rejection| !rejection.is_empty()) {
                Some(rejection) => translate!("cli-common-rejected-rejection", rejection),
                None => i18n::translate_name(proposal.status_at(now)).to_owned(),
            }
        })
        .text(text!("cli-proposals-proposed-by"), |proposal| &proposal.requester)
        .text(text!("cli-proposals-until-it-expires"), |proposal| {
            format_timestamp(proposal.expires_at_ms).get(..16).unwrap_or_default().replace('T', " ")
        })
        .text(text!("cli-proposals-operation"), |proposal| &proposal.operation)
        .text(text!("cli-common-what"), |proposal| &proposal.description)
        .render_or(&translate_line!("cli-proposals-no-proposals-are-awaiting-approval"));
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
    print_text(&output)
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
    let output = serde_json::json!({"id": id, "operation": proposal.operation, "done": text});
    let text = translate_line!(
        "cli-proposals-text-operation-requested-by-by-proposal",
        text,
        operation = proposal.operation,
        by = proposal.requester,
        proposal = proposal.description
    ) + &format_effects(&changes);
    print_result(json, &output, &text)
}
