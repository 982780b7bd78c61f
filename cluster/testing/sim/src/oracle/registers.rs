//! A second judge of what was read, which knows nothing of stamps, shards and steps.
//!
//! Each account is a register of two sums. For small histories a published checker (`todc-utils`: the search of Wing and
//! Gong with Lowe's memory) looks for any order of the account's payments and readings that agrees with when each was
//! asked and answered. Large ones are left to the exact judge: a search may take exponential time.

use crate::clients::{History, status_of};
use crate::trace::Trace;
use fen_book::{AccountId, CreateTransferStatus as Status, TransferFlags};
use std::collections::BTreeMap;
use todc_utils::linearizability::WGLChecker;
use todc_utils::linearizability::history::{Action, History as Acts};
use todc_utils::specifications::Specification;

/// The most payments and readings of one account that are searched.
const OPERATIONS_MAX: usize = 24;

/// Debits and credits posted.
type RegisterSums = (u128, u128);

/// What was done with a register.
#[derive(Clone, Copy, Debug)]
enum RegisterOperation {
    Add(RegisterSums),
    Read(RegisterSums),
}

struct Register;

impl Specification for Register {
    type State = RegisterSums;
    type Operation = RegisterOperation;

    fn init() -> RegisterSums {
        (0, 0)
    }

    fn apply(operation: &RegisterOperation, sums: &RegisterSums) -> (bool, RegisterSums) {
        match operation {
            RegisterOperation::Add(delta) => (true, (sums.0 + delta.0, sums.1 + delta.1)),
            RegisterOperation::Read(seen) => (seen == sums, *sums),
        }
    }
}

/// An act, and when it was asked and answered.
type TimedOperation = (RegisterOperation, u64, u64);

/// What was done with each account that was read.
fn registers(history: &History) -> BTreeMap<AccountId, Vec<TimedOperation>> {
    let mut registers: BTreeMap<AccountId, Vec<TimedOperation>> = BTreeMap::new();
    for read in &history.readings {
        let operation = (RegisterOperation::Read(read.posted), read.requested_ms, read.responded_ms);
        registers.entry(read.account).or_default().push(operation);
    }
    for request in &history.transfers {
        let transfer = &request.transfer;
        let moves_money =
            !transfer.flags.intersects(TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER));
        let Some((responded_ms, result)) = request.response.filter(|_| moves_money) else { continue };
        // A chain that an earlier attempt posted says so at one member, and leaves the others aside.
        let mut chain = history.transfers[request.chain.clone()].iter().filter_map(|member| member.response);
        let was_posted = chain.any(|(_, member_result)| status_of(member_result) == Some(Status::Exists));
        if status_of(result) != Some(Status::Created) && !was_posted {
            continue;
        }
        let amount = transfer.amount.get();
        for (account, delta) in
            [(transfer.debit_account_id, (amount, 0)), (transfer.credit_account_id, (0, amount))]
        {
            if let Some(register) = registers.get_mut(&account) {
                register.push((RegisterOperation::Add(delta), request.requested_ms, responded_ms));
            }
        }
    }
    registers
}

/// Searches every small history for an order.
pub fn check_registers(trace: &Trace, history: &History) {
    for (account, operations) in registers(history) {
        if operations.len() > OPERATIONS_MAX {
            continue;
        }
        // Within one millisecond nobody knows which was first: questions count as early, answers as late.
        let calls =
            operations.iter().zip(0..).map(|((operation, requested_ms, _), process)| (*requested_ms, 0, process, Action::Call(*operation)));
        let responses =
            operations.iter().zip(0..).map(|((operation, _, at_ms), process)| (*at_ms, 1, process, Action::Response(*operation)));
        let mut actions: Vec<(u64, u8, usize, Action<RegisterOperation>)> = calls.chain(responses).collect();
        actions.sort_by_key(|(at_ms, is_response, process, _)| (*at_ms, *is_response, *process));
        let actions = actions.into_iter().map(|(_, _, process, action)| (process, action)).collect();
        if WGLChecker::<Register>::is_linearizable(Acts::from_actions(actions)) {
            trace.cover("a small history was found in order");
        } else {
            // With when each was asked and answered, so that the story says what cannot be.
            trace.fail(&format!("no order of what was done with account {account:?} explains it: {operations:?}"));
        }
    }
}
