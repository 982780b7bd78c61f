//! Submits loan events whose account is on another shard than their loan. Each is a [transaction](fen_shard::transaction).
//!
//! The batch's other events run as transactions too, so that they keep their order without a round of their own. Those that
//! open loans run apart from the others, whose legs are calculated before any of them is posted.

use crate::placement::{shard_of_customer, stable_slot_by_shard};
use crate::shard_parts::{ShardPart, encode_by_shard};
use crate::{CallContext, Gateway, as_current_caller};
use fen_api::wire;
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_base::peer_request::local_responses::collect_json_responses;
use fen_book::AccountId;
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_coordination::transactions::post_loan_events;
use fen_node::access::record_rejection;
use fen_node::directory::Directory;
use fen_raft::GroupId;
use fen_shard::command_subjects::LoanEventDetails;
use fen_shard::kind;
use fen_shard::transaction::Transaction;
use fen_shard::transaction::loan_event::Party;
use futures_util::future::try_join_all;

/// Returns the account that an event names for its payment, unless it is the borrower's of a new loan.
fn named_account(operation: &LoanOperation) -> Option<AccountId> {
    let is_borrowers = operation.act.opening().is_some_and(|opening| opening.merchant.is_none());
    operation.act.payment_account().filter(|account| !account.is_zero() && !is_borrowers)
}

impl Gateway {
    /// Returns the party of each routed event that has one.
    pub(crate) async fn remote_parties(
        &self,
        directory: &Directory,
        routed: &[(GroupId, LoanOperation)],
        call: &CallContext,
    ) -> Result<Vec<Option<Party>>, ServeError> {
        if directory.shards.len() < 2 {
            return Ok(vec![None; routed.len()]);
        }
        let is_reversal =
            |(_, event): &&(GroupId, LoanOperation)| matches!(event.act, LoanAction::Reverse { .. });
        let reversals = routed.iter().filter(is_reversal).cloned().collect();
        let mut looked_up = Box::pin(self.accounts_of_reversals(reversals, call)).await?.into_iter();
        let party = |(index, (group, event)): (usize, &(GroupId, LoanOperation))| {
            let account = if let LoanAction::Reverse { event_id } = event.act {
                let in_batch = || routed[..index].iter().find(|(_, earlier)| earlier.id == event_id);
                looked_up.next().flatten().or_else(|| named_account(&in_batch()?.1))
            } else {
                named_account(event)
            }?;
            let shard = shard_of_customer(directory, account).filter(|shard| shard != group)?;
            Some(Party { account, shard: shard.0 })
        };
        Ok(routed.iter().enumerate().map(party).collect())
    }

    /// Returns the account of each reversed event that exists and has moved money.
    async fn accounts_of_reversals(
        &self,
        reversals: Vec<(GroupId, LoanOperation)>,
        call: &CallContext,
    ) -> Result<Vec<Option<AccountId>>, ServeError> {
        let (mut accounts, call) = (vec![None; reversals.len()], &call.with_leader_only_reads());
        let reads =
            encode_by_shard(reversals).into_iter().map(|ShardPart { group, positions, body }| async move {
                let query = ShardQuery::Details(wire::PackedLoanCommand { command: body });
                let details: Vec<Vec<LoanEventDetails>> =
                    collect_json_responses(self.query_shards(vec![group], &query, call)).await?;
                Ok::<_, ServeError>(positions.into_iter().zip(details.into_iter().flatten()))
            });
        for (position, details) in try_join_all(reads).await?.into_iter().flatten() {
            accounts[position] = details.account.and_then(|account| account.parse().ok());
        }
        Ok(accounts)
    }

    /// Submits routed events, and returns their results in order.
    pub(super) async fn submit_routed_loan_events(
        &self,
        directory: &Directory,
        routed: Vec<(GroupId, LoanOperation)>,
        call: &CallContext,
    ) -> Result<Vec<wire::Result>, ServeError> {
        let parties = self.remote_parties(directory, &routed, call).await?;
        if parties.iter().all(Option::is_none) {
            return self.submit_operations(routed, None, call).await;
        }
        self.authorise_operations(routed.clone(), call).await?;
        let (mut parties, mut results) = (&parties[..], Vec::with_capacity(routed.len()));
        let opens = |(_, event): &(GroupId, LoanOperation)| event.act.opening().is_some();
        for run in routed.chunk_by(|one, next| opens(one) == opens(next)) {
            let own;
            (own, parties) = parties.split_at(run.len());
            results.extend(if own.iter().all(Option::is_none) {
                self.submit_operations(run.to_vec(), None, call).await?
            } else {
                Box::pin(self.submit_loan_transactions(directory, run, own, call)).await?
            });
        }
        Ok(results)
    }

    async fn submit_loan_transactions(
        &self,
        directory: &Directory,
        routed: &[(GroupId, LoanOperation)],
        parties: &[Option<Party>],
        call: &CallContext,
    ) -> Result<Vec<wire::Result>, ServeError> {
        let parts = encode_by_shard(routed.to_vec());
        self.register_ids(kind::LOANS, parts.iter().map(|part| (part.group, &part.body[..])).collect(), call)
            .await?;
        let slots = stable_slot_by_shard(directory);
        let transaction = |((group, event), party): (&(GroupId, LoanOperation), &Option<Party>)| {
            let slot = *slots.get(&group.0).ok_or(ServeError::Busy)?;
            Ok(Transaction::of_loan_event(event.clone(), (group.0, slot), *party))
        };
        let events = routed.iter().zip(parties).map(transaction).collect::<Result<Vec<_>, ServeError>>()?;
        // In a task of its own, the coordinator resolves its claims even if the client has gone.
        let (router, deadline) = (self.router().clone(), call.deadline);
        let task =
            tokio::spawn(as_current_caller(
                async move { post_loan_events(&router, &events, deadline).await },
            ));
        let outcomes = task.await.map_err(ServeError::internal)?.inspect_err(record_rejection)?;
        let results = outcomes.into_iter().map(|outcome| wire::Result {
            timestamp: outcome.timestamp.get(),
            status: outcome.status.number().into(),
            name: outcome.status.name().to_owned(),
        });
        Ok(results.collect())
    }
}
