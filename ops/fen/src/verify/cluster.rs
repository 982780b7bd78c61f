//! `fen verify --endpoint`: what all members of a cluster found, as one finding.

use super::{Finding, PassedOverCommand};
use crate::exit::{Exit, Failure, say};
use crate::print;
use crate::proof::faults_of_shards;
use crate::reach::{Reach, failure, wait};
use data_encoding::HEXLOWER;
use fen_api::{Client, wire};
use fen_ledger::{Audit, LedgerTotals, Total};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

/// How long a cluster may take to add its books up.
const PATIENCE: Duration = Duration::from_mins(2);

/// What to do where something was found.
const ADVICE: &str = "NOT ALL OF IT WAS FOUND RIGHT. Where a member did not answer or payments kept coming in, verify again. \
                      Where a member has stopped, fen cluster status says why: it may alone have payments that were \
                      answered, so follow the runbook FenMemberStopped. Where one that runs differs from the others, \
                      keep its disk and put another node in its place: fen cluster replace-node.";

/// The same where money between shards is only on one side.
const ONE_SIDED: &str = "MONEY BETWEEN SHARDS IS ONLY ON ONE SIDE. If this cluster was restored from a backup, the backup was not of one \
                         moment: take no payments here, and restore an earlier or a later one (fen cluster restore --backup NAME), \
                         of which verify finds nothing wrong. Where there is none, have the payments of the times named above sent \
                         again under their own ids: what is there is answered `exists`, and the side that is missing is added. \
                         If it was not restored, keep all nodes' disks as they are and report it.";

fn advice(faults: &[String]) -> &'static str {
    if faults.iter().any(|fault| fault.starts_with("clearing account ")) { ONE_SIDED } else { ADVICE }
}

/// Runs the command.
pub(super) fn run(
    reach: &Reach,
    digests: Option<&Path>,
    begun: Instant,
    json: bool,
) -> Result<Exit, Failure> {
    // A folder without digests is named before the members begin.
    let history = digests.map_or(Ok(Vec::new()), |digests| faults_of_shards(reach, digests))?;
    let bar = crate::progress::items("loans", 0);
    let looked_at = |loans| bar.inc(loans);
    let reply = wait(async { reach.patient_client(PATIENCE)?.verify(&looked_at).await.map_err(failure) });
    bar.finish_and_clear();
    let reply = reply?;
    let (mut audit, digest) = joined(&reply)?;
    audit.faults.extend(history);
    let passed_over: Vec<PassedOverCommand> = reply.passed_over.iter().map(passed_over).collect();
    let finding = Finding {
        audit: &audit,
        notes: &[],
        passed_over: &passed_over,
        digest: &digest,
        seconds: begun.elapsed().as_secs_f64(),
    };
    say(&if json { finding.json()? } else { finding.words("the cluster", advice(&audit.faults)) })?;
    if !json && finding.is_right() && reply.crossed > 0 {
        say(&format!("{} transfers between shards, each settled once\n", print::count(reply.crossed)))?;
    }
    Ok(if finding.is_right() { Exit::Done } else { Exit::Refused })
}

fn passed_over(listed: &wire::PassedOver) -> PassedOverCommand {
    PassedOverCommand {
        shard: Some(listed.group),
        entry: listed.entry,
        op: listed.op.clone(),
        reason: listed.reason.clone(),
        set_aside: Some(listed.set_aside.clone()).filter(|left| !left.is_empty()),
    }
}

/// What a cluster's members found, as one finding, and the digests of its shards.
pub(crate) async fn found(client: &Client) -> Result<(Audit, String), Failure> {
    joined(&client.verify(&|_loans| ()).await.map_err(failure)?)
}

/// One member's figures for each shard, all members' faults.
fn joined(reply: &wire::VerifyReply) -> Result<(Audit, String), Failure> {
    let garbled = || Failure::unreachable("the cluster's answer cannot be read");
    let mut audit = Audit { faults: reply.faults.clone(), ..Audit::default() };
    let mut digests = Vec::new();
    let mut counted = BTreeSet::new();
    for member in &reply.members {
        let words = |fault: &String| format!("shard {}, node {}: {fault}", member.group, member.node);
        audit.faults.extend(member.faults.iter().map(words));
        if !counted.insert(member.group) {
            continue;
        }
        digests.push(HEXLOWER.encode(&member.digest));
        audit.accounts += member.accounts;
        audit.transfers += member.transfers;
        audit.burned_ids += member.burned_ids;
        audit.expiries += member.expiries;
        audit.open_pendings += member.open_pendings;
        for totals in &member.ledgers {
            let of_ledger = audit.ledgers.entry(totals.ledger).or_default();
            add(of_ledger, totals).ok_or_else(garbled)?;
        }
    }
    if counted.is_empty() {
        let why = reply.faults.join("; ");
        return Err(Failure::unreachable(format!("no member of any shard has answered: {why}")).help(
            "a node that was started just now needs some seconds; fen cluster status tells how it stands",
        ));
    }
    Ok((audit, digests.join(" ")))
}

fn add(sum: &mut LedgerTotals, part: &wire::LedgerTotals) -> Option<()> {
    let total = |text: &str| text.parse::<Total>().ok();
    sum.accounts += part.accounts;
    sum.debits_posted.include(total(&part.debits_posted)?);
    sum.credits_posted.include(total(&part.credits_posted)?);
    sum.debits_pending.include(total(&part.debits_pending)?);
    sum.credits_pending.include(total(&part.credits_pending)?);
    Some(())
}
