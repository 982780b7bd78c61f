//! Loans, days and payment files: each event that was acknowledged is in one shard's log and was done there once, days
//! end in order, and a file came to exactly what its items came to.
//!
//! That loans agree with the control accounts, and each with its own events, is in the audit of every replica.

use crate::clients::History;
use crate::oracle::second_book::{AppliedCommand, Retold};
use crate::oracle::trail::Trail;
use crate::story::Story;
use fen_api::{answers, wire};
use fen_book::command::kind;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::event::EventId;
use fen_book::loan::status::LoanStatus;
use fen_book::{BusinessDate, Outcome};
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};

/// What the shards' books said to each event, however often it was asked.
type Outcomes = BTreeMap<EventId, Vec<Outcome<LoanStatus>>>;

/// Holds what the clients heard against what the second books of all shards said.
pub fn judge_loans(story: &Story, history: &History, shards: &BTreeMap<u32, Retold>) {
    let mut outcomes = Outcomes::new();
    for (shard, retold) in shards {
        read(story, *shard, &retold.commands, &mut outcomes);
    }
    let dates: BTreeSet<_> = shards.values().map(|retold| retold.date).collect();
    if dates.len() > 1 {
        story.fail(&format!("the shards have different business dates: {dates:?}"));
    }
    for ask in &history.loans {
        let fail = |words: &str| story.fail(&format!("loan event {}: {words}", ask.order.id));
        let Some(heard) = ask.answer else {
            fail("it was never answered");
            continue;
        };
        let said = outcomes.get(&ask.order.id).map_or(&[][..], Vec::as_slice);
        let created: Vec<_> = said.iter().filter(|outcome| outcome.status == LoanStatus::Created).collect();
        match (heard.status, &created[..]) {
            (LoanStatus::Created | LoanStatus::Exists, [once]) if once.timestamp == heard.timestamp => {
                story.mark("a loan event was done");
            }
            (LoanStatus::Created | LoanStatus::Exists, []) => fail("it was acknowledged and is lost"),
            (LoanStatus::Created | LoanStatus::Exists, [_]) => fail("it was done under another stamp"),
            (_, [_, _, ..]) => fail("it was done more than once"),
            (_, [_]) => fail("it was refused and is done"),
            (_, []) if said.contains(&heard) => story.mark("a loan event was refused"),
            (_, []) => fail(&format!("its client heard {:?}, which no book has said", heard.status)),
        }
    }
    judge_dates(story, history);
}

/// What one shard's book said.
fn read(story: &Story, shard: u32, told: &[AppliedCommand], outcomes: &mut Outcomes) {
    let mut date = BusinessDate::default();
    for told in told.iter().filter(|told| told.kind == kind::LOANS) {
        let command = LoanCommand::decode(&told.body).ok();
        let reply = wire::LoanReply::decode(&told.answer[..]).ok();
        let read = command.zip(reply);
        match read.as_ref().and_then(|(command, reply)| Some((command, answers::loan_reply(command, reply)?)))
        {
            Some((LoanCommand::Orders(orders), LoanReply::Orders(said))) => {
                for (order, outcome) in orders.iter().zip(said) {
                    outcomes.entry(order.id).or_default().push(outcome);
                }
            }
            Some((_, LoanReply::DayEnd(step))) => {
                let advances = step.business_date > date;
                if step.business_date < date
                    || (step.is_done && step.outcome.status == LoanStatus::Created && !advances)
                {
                    story.fail(&format!("shard {shard}: a day was closed twice, or after a later one"));
                }
                date = step.business_date;
            }
            Some(_) => {}
            None => story.fail(&format!("shard {shard}: an answer about loans cannot be read")),
        }
    }
}

/// The bank's day never goes back, on whichever node it is asked.
fn judge_dates(story: &Story, history: &History) {
    for (place, later) in history.dates.iter().enumerate() {
        let earlier = history.dates[..place].iter();
        if earlier.filter(|read| read.answered_ms < later.asked_ms).any(|read| read.date > later.date) {
            story.fail(&format!("the business date went back to {:?}", later.date));
        }
    }
}

/// Each file's sums against what became of its transfers.
pub fn judge_files(story: &Story, history: &History, trail: &Trail) {
    for file in &history.files {
        let orders = history.orders.iter().zip(&trail.posted);
        let done =
            orders.filter(|(order, posted)| order.transfer.user_data_128 == file.key && posted.is_some());
        let amounts: Vec<u128> = done.map(|(order, _)| order.transfer.amount.get()).collect();
        let progress = &file.progress;
        let counted = u64::try_from(amounts.len()).unwrap_or(u64::MAX);
        if progress.taken != counted
            || progress.taken_sum.get() != amounts.iter().sum::<u128>()
            || progress.taken + progress.refused != file.items
        {
            story.fail(&format!("a file of {} items came to {progress:?}; {counted} were done", file.items));
        }
    }
}
