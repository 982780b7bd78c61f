//! A second, independent check of reads that has no knowledge of timestamps, shards or steps.
//!
//! Each account is modelled as a register of two sums. For small histories, a published checker
//! (`todc-utils`: the Wing and Gong search with Lowe's memoization) searches for an order of the account's
//! payments and reads that is consistent with their request and response times. The search can take exponential time.
//! Both sums only grow, so in a history of any size, each read must also lie between the operations that ended before it and
//! the payments that began before it ended. Unlike the exact oracle, these checks also apply after a split.

use crate::clients::{ClientHistory, decode_transfer_status};
use crate::trace::RunTrace;
use fen_book::{AccountId, CreateTransferStatus as Status, TransferFlags};
use std::collections::BTreeMap;
use todc_utils::linearizability::WGLChecker;
use todc_utils::linearizability::history::{Action, History as ActionHistory};
use todc_utils::specifications::Specification;

/// Maximum number of payments and reads in an account's history for it to be searched.
const OPERATIONS_MAX: usize = 24;

/// Posted debits and credits.
type PostedDebitsAndCredits = (u128, u128);

/// An operation on a register.
#[derive(Clone, Copy, Debug)]
enum RegisterOperation {
    AddToBalance(PostedDebitsAndCredits),
    ReadBalance(PostedDebitsAndCredits),
}

struct AccountLinearizabilitySpec;

impl Specification for AccountLinearizabilitySpec {
    type State = PostedDebitsAndCredits;
    type Operation = RegisterOperation;

    fn init() -> PostedDebitsAndCredits {
        (0, 0)
    }

    fn apply(operation: &RegisterOperation, sums: &PostedDebitsAndCredits) -> (bool, PostedDebitsAndCredits) {
        match operation {
            RegisterOperation::AddToBalance(delta) => (true, (sums.0 + delta.0, sums.1 + delta.1)),
            RegisterOperation::ReadBalance(seen) => (seen == sums, *sums),
        }
    }
}

/// An operation with its request and response times.
type TimedOperation = (RegisterOperation, u64, u64);

/// Returns the operations on each account that was read.
fn operations_by_account(history: &ClientHistory) -> BTreeMap<AccountId, Vec<TimedOperation>> {
    let mut registers: BTreeMap<AccountId, Vec<TimedOperation>> = BTreeMap::new();
    for read in &history.balance_reads {
        let operation = (
            RegisterOperation::ReadBalance(read.posted_debits_credits),
            read.requested_at_ms,
            read.responded_at_ms,
        );
        registers.entry(read.account).or_default().push(operation);
    }
    for request in &history.transfers {
        let transfer = &request.transfer;
        let moves_money =
            !transfer.flags.intersects(TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER));
        let Some((responded_ms, result)) = request.response.filter(|_| moves_money) else { continue };
        // A chain posted by an earlier attempt reports that on one member only, and the others are skipped.
        let mut chain = history.transfers[request.linked_chain_indices.clone()]
            .iter()
            .filter_map(|member| member.response);
        let was_posted =
            chain.any(|(_, member_result)| decode_transfer_status(member_result) == Some(Status::Exists));
        if decode_transfer_status(result) != Some(Status::Created) && !was_posted {
            continue;
        }
        let amount = transfer.amount.get();
        for (account, delta) in
            [(transfer.debit_account_id, (amount, 0)), (transfer.credit_account_id, (0, amount))]
        {
            if let Some(register) = registers.get_mut(&account) {
                register.push((
                    RegisterOperation::AddToBalance(delta),
                    request.requested_at_ms,
                    responded_ms,
                ));
            }
        }
    }
    registers
}

/// Returns the first read that lacks an earlier payment, shows less than an earlier read, or shows more than was requested.
fn first_read_out_of_bounds(operations: &[TimedOperation]) -> Option<&TimedOperation> {
    let add =
        |sums: PostedDebitsAndCredits, delta: &PostedDebitsAndCredits| (sums.0 + delta.0, sums.1 + delta.1);
    let is_within =
        |low: PostedDebitsAndCredits, high: PostedDebitsAndCredits| low.0 <= high.0 && low.1 <= high.1;
    operations.iter().find(|(read, requested_ms, responded_ms)| {
        let RegisterOperation::ReadBalance(seen) = *read else { return false };
        let (mut acknowledged, mut requested) = ((0, 0), (0, 0));
        for (operation, began_ms, ended_ms) in operations {
            match operation {
                RegisterOperation::ReadBalance(earlier)
                    if ended_ms < requested_ms && !is_within(*earlier, seen) =>
                {
                    return true;
                }
                RegisterOperation::AddToBalance(delta) if began_ms <= responded_ms => {
                    requested = add(requested, delta);
                    if ended_ms < requested_ms {
                        acknowledged = add(acknowledged, delta);
                    }
                }
                RegisterOperation::ReadBalance(_) | RegisterOperation::AddToBalance(_) => {}
            }
        }
        !is_within(acknowledged, seen) || !is_within(seen, requested)
    })
}

/// Checks the bounds of every read, and searches every small history for a valid linearization.
pub fn check_account_linearizability(trace: &RunTrace, history: &ClientHistory) {
    for (account, operations) in operations_by_account(history) {
        if let Some(read) = first_read_out_of_bounds(&operations) {
            trace.record_failure(&format!("a read of account {account:?} is not linearizable: {read:?}"));
        }
        if operations.len() > OPERATIONS_MAX {
            continue;
        }
        // Order within a millisecond is unknown, so requests sort first and responses last.
        let calls = operations.iter().zip(0..).map(|((operation, requested_ms, _), process)| {
            (*requested_ms, 0, process, Action::Call(*operation))
        });
        let responses = operations
            .iter()
            .zip(0..)
            .map(|((operation, _, at_ms), process)| (*at_ms, 1, process, Action::Response(*operation)));
        let mut actions: Vec<(u64, u8, usize, Action<RegisterOperation>)> = calls.chain(responses).collect();
        actions.sort_by_key(|(at_ms, is_response, process, _)| (*at_ms, *is_response, *process));
        let actions = actions.into_iter().map(|(_, _, process, action)| (process, action)).collect();
        if WGLChecker::<AccountLinearizabilitySpec>::is_linearizable(ActionHistory::from_actions(actions)) {
            trace.record_coverage("short history checked for linearizability");
        } else {
            // Include the request and response times, so that the trace shows the violation.
            trace.record_failure(&format!(
                "the history of account {account:?} is not linearizable: {operations:?}"
            ));
        }
    }
}
