//! One shard's side of a linked chain that spans shards.
//!
//! A side has the chain's events that concern this shard. In an event between two shards, a clearing account takes the
//! place of the remote account, as in any [payment between shards](crate::clearing). The ordinary rules plan the side as
//! one chain. The deciding shard then posts it, and any other shard *claims* it first.
//!
//! A claimed event is a reservation without a record: its id is in use, and its amount is pending on both accounts and
//! counts as spent. Posting it later needs no check, so it cannot fail.

use crate::Book;
use crate::bank_ids::Originator;
use crate::context::{CommandContext, CrossShardFacts};
use crate::outcome::TimestampedStatus;
use crate::payment::batch::{BatchProcessor, EventPosition, TransferBatch, plan_until_rejection};
use crate::payment::plan::{
    BalanceEffect, PlannedChainChanges, PlanningView, SpendingKind, TransferPlan, TransferRequest,
};
use crate::prefetch::Prefetch;
use crate::quantity::{Amount, Timestamp, TransferId};
use crate::status::CreateTransferStatus as Status;
use crate::transfer::{Transfer, TransferFlags};

/// What to do with a side.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SideAction {
    /// Only plans it.
    Check,
    /// Claims it, unless it is rejected. It must only have immediate transfers.
    Claim,
    /// Posts it, unless it is rejected.
    Post,
    /// Posts a side that is claimed.
    PostClaimed,
    /// Releases a side that is claimed.
    Release,
}

/// The result of a [`SideAction`]. Only `Done` has had an effect; a rejection does not even consume its id.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SideResult {
    /// The action is done.
    Done,
    /// The event with this index in the side is rejected.
    Rejected(usize, TimestampedStatus<Status>),
    /// The events with these indexes would move these amounts, and not those in [`CrossShardFacts::chain_amounts`].
    OtherAmounts(Vec<(usize, Amount)>),
}

impl Book {
    /// Applies a log entry with a side of a chain. It uses the timestamps of `create_transfers`, and `facts` must have
    /// [`CrossShardFacts::chain_amounts`].
    ///
    /// # Panics
    /// Panics like [`Book::apply`], and if a side that must be claimed is not.
    pub fn apply_side(
        &mut self,
        (action, events): (SideAction, &[Transfer]),
        last: Timestamp,
        prefetch: &Prefetch,
        facts: &CrossShardFacts,
    ) -> SideResult {
        let context = &CommandContext { prefetch, cross_shard: facts };
        let per_event = usize::try_from(self.timestamps_per_transfer()).unwrap_or(usize::MAX);
        let now = self.begin_command(events.len().saturating_mul(per_event), last);
        self.expire_pending_transfers(now);
        if matches!(action, SideAction::Post | SideAction::PostClaimed) {
            self.record_caller();
        }
        let result = match action {
            SideAction::Check | SideAction::Claim | SideAction::Post => {
                self.run_client_side::<TransferBatch>(events, action, last, context)
            }
            SideAction::PostClaimed => {
                self.release_claims(events, now);
                self.run_client_side::<ClaimedBatch>(events, action, last, context)
            }
            SideAction::Release => {
                self.release_claims(events, now);
                SideResult::Done
            }
        };
        self.end_command(last);
        result
    }

    pub(crate) fn release_claims(&mut self, events: &[Transfer], timestamp: Timestamp) {
        for event in events {
            let claim = *self.pendings.find_in_flight_payment(event.id).expect("the side is claimed");
            self.release_outgoing_payment(&TransferPlan {
                record: Transfer { timestamp, ..claim.transfer },
                debit: claim.debit,
                credit: claim.credit,
                chain_start_timestamp: timestamp,
                effect: BalanceEffect::Release {
                    reserved: claim.transfer.amount,
                    flags: TransferFlags::NONE,
                },
                spending_kind: SpendingKind::CountedPayment,
            });
        }
    }

    pub(crate) fn claim(&mut self, plan: &TransferPlan) {
        assert!(matches!(plan.effect, BalanceEffect::Post), "only immediate transfers are claimed");
        let record = Transfer { flags: TransferFlags::CLAIMED, pending_id: TransferId::ZERO, ..plan.record };
        let effect = BalanceEffect::Reserve(TransferFlags::NONE);
        self.reserve_outgoing_payment(&TransferPlan { record, effect, ..*plan });
    }
}

/// Plans a side as one chain, and then takes the action.
pub(crate) fn run_side<B: BatchProcessor<Event = Transfer, Status = Status, Plan: AsRef<TransferPlan>>>(
    book: &mut Book,
    events: &[Transfer],
    action: SideAction,
    last: Timestamp,
    context: &CommandContext<'_>,
) -> SideResult {
    let (plans, rejection) = plan_until_rejection::<B>(book, events, last, context);
    let assumed = |index: usize| context.cross_shard.assumed_amount(events[index].id);
    let planned = plans.iter().map(|plan| plan.as_ref().record.amount).enumerate();
    let other_amounts: Vec<_> =
        planned.filter(|(index, amount)| assumed(*index).is_some_and(|other| other != *amount)).collect();
    if !other_amounts.is_empty() {
        return SideResult::OtherAmounts(other_amounts);
    }
    if let Some(rejection) = rejection {
        return SideResult::Rejected(plans.len(), rejection);
    }
    for plan in &plans {
        match action {
            SideAction::Claim => book.claim(plan.as_ref()),
            SideAction::Post | SideAction::PostClaimed => drop(B::post(book, plan)),
            SideAction::Check | SideAction::Release => {}
        }
    }
    SideResult::Done
}

/// Like [`TransferBatch`], for events that passed their checks when they were claimed.
struct ClaimedBatch;

impl BatchProcessor for ClaimedBatch {
    type Event = Transfer;
    type Plan = TransferPlan;
    type Status = Status;
    type Output = TimestampedStatus<Status>;

    const LINKED_EVENT_FAILED: Status = Status::LinkedEventFailed;
    const LINKED_EVENT_CHAIN_OPEN: Status = Status::LinkedEventChainOpen;

    fn is_linked(event: &Transfer) -> bool {
        TransferBatch::is_linked(event)
    }

    fn plan(
        view: PlanningView<'_>,
        events: &[Transfer],
        position: EventPosition,
    ) -> Result<TransferPlan, TimestampedStatus<Status>> {
        let (transfer, timestamp) = (&events[position.index], position.timestamp());
        let amount = view.context.cross_shard.assumed_amount(transfer.id).unwrap_or(transfer.amount);
        let slot_of = |account| view.slot_of(account).expect("a claim's accounts stay on their shard");
        let initiator = Originator::Client;
        let request = TransferRequest { transfer, timestamp, chain_start_timestamp: timestamp, initiator };
        Ok(TransferPlan {
            record: Transfer { amount, timestamp, ..*transfer },
            debit: slot_of(transfer.debit_account_id),
            credit: slot_of(transfer.credit_account_id),
            chain_start_timestamp: timestamp,
            effect: BalanceEffect::Post,
            spending_kind: view.classify_spending(request).unwrap_or(SpendingKind::CountedPayment),
        })
    }

    fn preview(overlay: &mut PlannedChainChanges, book: &Book, plan: &TransferPlan) {
        TransferBatch::preview(overlay, book, plan);
    }

    fn timestamp(plan: &TransferPlan) -> Timestamp {
        TransferBatch::timestamp(plan)
    }

    fn post(book: &mut Book, plan: &TransferPlan) -> TimestampedStatus<Status> {
        TransferBatch::post(book, plan)
    }

    fn record_rejection(_book: &mut Book, _event: &Transfer, status: Status) {
        unreachable!("a claimed event was rejected: {status}");
    }

    fn rejected(outcome: TimestampedStatus<Status>) -> TimestampedStatus<Status> {
        outcome
    }
}
