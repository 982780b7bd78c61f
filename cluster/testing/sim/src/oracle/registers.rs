//! A second judge of what was read, which knows nothing of stamps, shards and steps.
//!
//! Each account is a register of two sums. For small histories a published checker (`todc-utils`: the search of Wing and
//! Gong with Lowe's memory) looks for any order of the account's payments and readings that agrees with when each was
//! asked and answered. Large ones are left to the exact judge: a search may take exponential time.

use crate::clients::{History, status_of};
use crate::story::Story;
use fen_book::{AccountId, CreateTransferStatus as Status, TransferFlags};
use std::collections::BTreeMap;
use todc_utils::linearizability::WGLChecker;
use todc_utils::linearizability::history::{Action, History as Acts};
use todc_utils::specifications::Specification;

/// The most payments and readings of one account that are searched.
const ACTS_MAX: usize = 24;

/// Debits and credits posted.
type RegisterSums = (u128, u128);

/// What was done with a register.
#[derive(Clone, Copy, Debug)]
enum RegisterAct {
    Add(RegisterSums),
    Read(RegisterSums),
}

struct Register;

impl Specification for Register {
    type State = RegisterSums;
    type Operation = RegisterAct;

    fn init() -> RegisterSums {
        (0, 0)
    }

    fn apply(act: &RegisterAct, sums: &RegisterSums) -> (bool, RegisterSums) {
        match act {
            RegisterAct::Add(more) => (true, (sums.0 + more.0, sums.1 + more.1)),
            RegisterAct::Read(seen) => (seen == sums, *sums),
        }
    }
}

/// An act, and when it was asked and answered.
type Timed = (RegisterAct, u64, u64);

/// What was done with each account that was read.
fn registers(history: &History) -> BTreeMap<AccountId, Vec<Timed>> {
    let mut registers: BTreeMap<AccountId, Vec<Timed>> = BTreeMap::new();
    for reading in &history.readings {
        let act = (RegisterAct::Read(reading.posted), reading.asked_ms, reading.answered_ms);
        registers.entry(reading.account).or_default().push(act);
    }
    for order in &history.orders {
        let transfer = &order.transfer;
        let moves =
            !transfer.flags.intersects(TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER));
        let Some((answered_ms, result)) = order.answer.filter(|_| moves) else { continue };
        // A chain that an earlier attempt posted says so at one member, and leaves the others aside.
        let mut chain = history.orders[order.chain.clone()].iter().filter_map(|member| member.answer);
        let was_posted = chain.any(|(_, told)| status_of(told) == Some(Status::Exists));
        if status_of(result) != Some(Status::Created) && !was_posted {
            continue;
        }
        let amount = transfer.amount.get();
        for (account, more) in
            [(transfer.debit_account_id, (amount, 0)), (transfer.credit_account_id, (0, amount))]
        {
            if let Some(register) = registers.get_mut(&account) {
                register.push((RegisterAct::Add(more), order.asked_ms, answered_ms));
            }
        }
    }
    registers
}

/// Searches every small history for an order.
pub fn judge_registers(story: &Story, history: &History) {
    for (account, acts) in registers(history) {
        if acts.len() > ACTS_MAX {
            continue;
        }
        // Within one millisecond nobody knows which was first: questions count as early, answers as late.
        let calls =
            acts.iter().zip(0..).map(|((act, asked_ms, _), who)| (*asked_ms, 0, who, Action::Call(*act)));
        let answers =
            acts.iter().zip(0..).map(|((act, _, at_ms), who)| (*at_ms, 1, who, Action::Response(*act)));
        let mut all: Vec<(u64, u8, usize, Action<RegisterAct>)> = calls.chain(answers).collect();
        all.sort_by_key(|(at_ms, is_answer, who, _)| (*at_ms, *is_answer, *who));
        let all = all.into_iter().map(|(_, _, who, action)| (who, action)).collect();
        if WGLChecker::<Register>::is_linearizable(Acts::from_actions(all)) {
            story.mark("a small history was found in order");
        } else {
            // With when each was asked and answered, so that the story says what cannot be.
            story.fail(&format!("no order of what was done with account {account:?} explains it: {acts:?}"));
        }
    }
}
