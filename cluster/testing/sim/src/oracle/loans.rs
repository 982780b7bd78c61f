//! Oracle for loans, end of day and payment files: each acknowledged event is in one shard's log and was
//! applied exactly once, days close in order, and each file's totals match its items exactly.
//!
//! The audit of every replica checks that loans agree with the control accounts and with their own events.

use crate::clients::{CNY_LEDGER, ClientHistory};
use crate::oracle::shadow_book::{AppliedCommand, ReplayedLog};
use crate::oracle::shard_of_account;
use crate::oracle::trail::ReconstructedHistory;
use crate::trace::RunTrace;
use fen_api::{replies, wire};
use fen_book::clearing::clearing_account;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::event::EventId;
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_book::loan::status::LoanStatus;
use fen_book::{AccountId, BusinessDate, Timestamp, TimestampedStatus};
use fen_cluster::directory::Directory;
use fen_cluster::shard::kind;
use fen_cluster::shard::transaction::{Step, Verdict, View, decode_steps};
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};

/// The outcomes that the shards' ledgers returned for each event, including retries.
type LoanOutcomesByEvent = BTreeMap<EventId, Vec<TimestampedStatus<LoanStatus>>>;

/// Compares the clients' responses with the outcomes from the shadow books of all shards.
pub fn check_loans(trace: &RunTrace, history: &ClientHistory, shards: &BTreeMap<u32, ReplayedLog>) {
    let mut outcomes = LoanOutcomesByEvent::new();
    for (shard, replay) in shards {
        collect_outcomes(trace, *shard, &replay.commands, &mut outcomes);
        collect_decisions(trace, &replay.commands, &mut outcomes);
    }
    let dates: BTreeSet<_> = shards.values().map(|replay| replay.final_business_date).collect();
    if dates.len() > 1 {
        trace.record_failure(&format!("the shards have different business dates: {dates:?}"));
    }
    for request in &history.loan_events {
        let fail = |message: &str| {
            trace.record_failure(&format!("loan event {}: {message}", request.loan_command.id));
        };
        let Some(response) = request.outcome else {
            fail("never received a response");
            continue;
        };
        let recorded = outcomes.get(&request.loan_command.id).map_or(&[][..], Vec::as_slice);
        let created: Vec<_> =
            recorded.iter().filter(|outcome| outcome.status == LoanStatus::Created).collect();
        match (response.status, &created[..]) {
            (LoanStatus::Created | LoanStatus::Exists, [once]) if once.timestamp == response.timestamp => {
                trace.record_coverage("loan event applied");
            }
            (LoanStatus::Created | LoanStatus::Exists, []) => fail("acknowledged but lost"),
            (LoanStatus::Created | LoanStatus::Exists, [_]) => fail("applied with a different timestamp"),
            (_, [_, _, ..]) => fail("applied more than once"),
            (_, [_]) => fail("rejected but applied"),
            (_, []) if recorded.contains(&response) => trace.record_coverage("loan event rejected"),
            (_, []) => fail(&format!("the client received {:?}, which no ledger returned", response.status)),
        }
    }
    check_business_date_monotonic(trace, history);
}

/// The debits and credits of accounts, by shard.
pub type Turnover = BTreeMap<(u32, AccountId), (u128, u128)>;

/// Returns what the acknowledged loan payments between shards, and their reversals, must have posted to the clearing accounts.
pub fn clearing_turnover(history: &ClientHistory, directory: &Directory) -> Turnover {
    let is_posted = |outcome: TimestampedStatus<LoanStatus>| {
        matches!(outcome.status, LoanStatus::Created | LoanStatus::Exists)
    };
    let posted = history.loan_events.iter().filter(|request| request.outcome.is_some_and(is_posted));
    let posted: BTreeMap<EventId, _> = posted.map(|one| (one.loan_command.id, &one.loan_command)).collect();
    let opened = posted.values().filter_map(|event| Some((event.loan_id, event.act.opening()?.account_id)));
    let borrowers: BTreeMap<_, _> = opened.collect();
    let payment = |event: &LoanOperation| {
        let reversed =
            if let LoanAction::Reverse { event_id } = event.act { posted.get(&event_id) } else { None };
        let paid = reversed.map_or(event, |reversed| reversed);
        let (LoanAction::Repay { account_id, amount, .. } | LoanAction::Prepay { account_id, amount }) =
            paid.act
        else {
            return None;
        };
        let payer = shard_of_account(directory, account_id)?;
        let lender = shard_of_account(directory, *borrowers.get(&paid.loan_id)?)?;
        let (source, target) = if reversed.is_some() { (lender, payer) } else { (payer, lender) };
        (source != target).then_some((
            source,
            target,
            clearing_account(source, target, CNY_LEDGER)?,
            amount.get(),
        ))
    };
    let mut turnover = Turnover::new();
    for (source, target, clearing, amount) in posted.values().copied().filter_map(payment) {
        turnover.entry((source, clearing)).or_default().1 += amount;
        turnover.entry((target, clearing)).or_default().0 += amount;
    }
    turnover
}

/// Collects the outcomes that one shard's ledger returned.
fn collect_outcomes(
    trace: &RunTrace,
    shard: u32,
    applied: &[AppliedCommand],
    outcomes: &mut LoanOutcomesByEvent,
) {
    let mut date = BusinessDate::default();
    for applied in applied.iter().filter(|applied| applied.kind == kind::LOANS) {
        let command = LoanCommand::decode(&applied.body).ok();
        let reply = wire::LoanCommandReply::decode(&applied.response[..]).ok();
        let decoded = command.zip(reply);
        match decoded
            .as_ref()
            .and_then(|(command, reply)| Some((command, replies::decode_loan_reply(command, reply)?)))
        {
            Some((LoanCommand::Orders(orders), LoanReply::Orders(results))) => {
                for (order, outcome) in orders.iter().zip(results) {
                    outcomes.entry(order.id).or_default().push(outcome);
                }
            }
            Some((_, LoanReply::DayEnd(step))) => {
                let advances = step.business_date > date;
                if step.business_date < date
                    || (step.is_done && step.outcome.status == LoanStatus::Created && !advances)
                {
                    trace.record_failure(&format!("shard {shard}: a day was closed twice or out of order"));
                }
                date = step.business_date;
            }
            Some(_) => {}
            None => trace.record_failure(&format!("shard {shard}: cannot decode a loan response")),
        }
    }
}

/// Collects the outcomes of the events that one shard decided as transactions.
fn collect_decisions(trace: &RunTrace, applied: &[AppliedCommand], outcomes: &mut LoanOutcomesByEvent) {
    let mut committed = BTreeSet::new();
    for applied in
        applied.iter().filter(|one| [kind::START_TRANSACTIONS, kind::TRANSACTION_STEPS].contains(&one.kind))
    {
        let views: Vec<View> = serde_json::from_slice(&applied.response).unwrap_or_default();
        for ((step, transaction), view) in
            decode_steps(&applied.body).unwrap_or_default().into_iter().zip(views)
        {
            let Some(loan) = transaction.loan.filter(|_| step == Step::Decide) else { continue };
            let (timestamp, status) = match view.verdict {
                // A repeated step reports its attempt's outcome again.
                Verdict::Committed(own) if committed.insert(transaction.attempt) => {
                    (own.first().map_or(0, |(_, timestamp)| *timestamp), Some(LoanStatus::Created))
                }
                Verdict::Rejected(rejection) => {
                    (rejection.timestamp, LoanStatus::from_number(rejection.status))
                }
                Verdict::Committed(_)
                | Verdict::Passed
                | Verdict::Waits
                | Verdict::OtherAmounts(_)
                | Verdict::Legs(_)
                | Verdict::Aborted => continue,
            };
            if loan.party.is_some() && status == Some(LoanStatus::Created) {
                trace.record_coverage("loan event posted across shards");
            }
            let outcome =
                status.map(|status| TimestampedStatus { timestamp: Timestamp::new(timestamp), status });
            outcomes.entry(loan.operation.id).or_default().extend(outcome);
        }
    }
}

/// Checks that the business date never goes backwards, whichever node is queried.
fn check_business_date_monotonic(trace: &RunTrace, history: &ClientHistory) {
    for (index, later) in history.observed_business_dates.iter().enumerate() {
        let earlier = history.observed_business_dates[..index].iter();
        if earlier
            .filter(|read| read.responded_at_ms < later.requested_at_ms)
            .any(|read| read.date > later.date)
        {
            trace.record_failure(&format!("the business date went back to {:?}", later.date));
        }
    }
}

/// Checks each file's totals against the outcomes of its transfers.
pub fn check_payment_file_totals(trace: &RunTrace, history: &ClientHistory, trail: &ReconstructedHistory) {
    for file in &history.completed_payment_files {
        let requests = history.transfers.iter().zip(&trail.posted_at_by_request);
        let posted_requests = requests
            .filter(|(request, posted)| request.transfer.user_data_128 == file.file_key && posted.is_some());
        let amounts: Vec<u128> = posted_requests.map(|(request, _)| request.transfer.amount.get()).collect();
        let progress = &file.progress;
        let posted_count = u64::try_from(amounts.len()).unwrap_or(u64::MAX);
        if progress.taken != posted_count
            || progress.taken_sum.get() != amounts.iter().sum::<u128>()
            || progress.taken + progress.refused != file.item_count
        {
            trace.record_failure(&format!(
                "a file of {} items reports {progress:?}, but {posted_count} transfers were posted",
                file.item_count
            ));
        }
    }
}
