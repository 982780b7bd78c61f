//! Authorises a request that spans shards as a whole, before any shard executes its part.
//!
//! Some facts are known only to a shard, such as the amount of a reservation or the product of a loan. If a
//! decision can depend on them, every shard of the request first reports whether it would accept its part.
//! Other requests, including all plain payments, need no such round. It also precedes a request that the gateway executes
//! in several steps, or that sets the first business date.
//!
//! **Limit.** Each shard authorises its part again in log order. If the grants or the facts change in between,
//! one shard can reject its part after another has executed its own.

use super::shard_parts::{RoutedOperation, encode_by_shard};
use super::{CallContext, Gateway};
use fen_access::Permission;
use fen_access::check::EffectivePermissions;
use fen_api::wire;
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanAction;
use fen_book::reversal::reversed_payment_id;
use fen_book::{Transfer, TransferFlags};
use fen_node::access::record_rejection;
use fen_raft::GroupId;
use fen_shard::books::grants::preview::encode_access_preview_query;
use fen_shard::caller::Caller;
use fen_shard::command_subjects;
use fen_shard::kind;
use futures_util::future::join_all;

/// Returns whether a loan command contains a reversal, which may take held funds.
fn reverses_loan_event(body: &[u8]) -> bool {
    let Ok(LoanCommand::Orders(orders)) = LoanCommand::decode(body) else { return false };
    orders.iter().any(|order| matches!(order.act, LoanAction::Reverse { .. }))
}

/// Returns whether a shard can reject a part that the gateway has authorised against the same grants.
fn needs_shard_authorization(permissions: &EffectivePermissions, kind_number: u16, body: &[u8]) -> bool {
    let is_scoped =
        |permission| permissions.has_permission(permission) && !permissions.is_unrestricted(permission);
    let depends_on_reservation =
        is_scoped(Permission::Pay) || permissions.is_limited_to_cash(Permission::Pay);
    let resolves = TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);
    match kind_number {
        kind::CREATE_ACCOUNTS | kind::OPEN_ACCOUNTS => false,
        kind::CREATE_TRANSFERS | kind::CREATE_TRANSFERS_WITH_BALANCES => {
            command_subjects::iter_packed_records::<Transfer>(body).any(|event| {
                (depends_on_reservation && event.flags.intersects(resolves))
                    || reversed_payment_id(&event).is_some()
            })
        }
        kind::END_CHAINS => depends_on_reservation,
        kind::LOANS => {
            [Permission::Pay, Permission::TakeRepayments, Permission::Lend].into_iter().any(is_scoped)
                || reverses_loan_event(body)
        }
        // The operation that an agreement is authorised as can depend on the state of a customer or a spending rule.
        _agreements_or_limits => true,
    }
}

impl Gateway {
    /// Authorises operations, each on the shard given with it, before the gateway executes them in several steps or
    /// prepares them.
    pub(super) async fn authorise_operations<T: RoutedOperation>(
        &self,
        operations: Vec<(GroupId, T)>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let parts = encode_by_shard(operations);
        let parts = parts.iter().map(|part| (part.group, &part.body[..])).collect();
        Box::pin(self.authorise_on_shards(T::KIND, parts, call)).await
    }

    /// Authorises a request that is about to be submitted in these parts. A single part is left to its shard.
    pub(super) async fn authorise_sub_batches(
        &self,
        kind_number: u16,
        parts: Vec<(GroupId, &[u8])>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        if parts.len() < 2 {
            return Ok(());
        }
        self.authorise_on_shards(kind_number, parts, call).await
    }

    /// Returns an error if any shard would deny the caller permission for its part of a request.
    pub(super) async fn authorise_on_shards(
        &self,
        kind_number: u16,
        parts: Vec<(GroupId, &[u8])>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let directory = self.directory();
        let Some(caller) = Caller::current().filter(|_| directory.access_control.are_grants_enforced())
        else {
            return Ok(());
        };
        let Some(identity) = caller.logged_identity() else { return Ok(()) };
        let permissions = directory.access_control.effective_permissions(caller.principal.as_ref());
        let is_decided = permissions.is_some_and(|permissions| {
            !parts.iter().any(|(_, body)| needs_shard_authorization(permissions, kind_number, body))
        });
        if is_decided && !caller.has_second_user_approval {
            return Ok(());
        }
        let (identity, call) = (identity.encode(), &call.with_leader_only_reads());
        let mut previews = Vec::new();
        for (group, body) in parts {
            let command = encode_access_preview_query(&identity, kind_number, body);
            let query = ShardQuery::Authorisation(wire::PackedLoanCommand { command });
            previews.push(async move { self.read_shard(group, &query, call).await });
        }
        let errors = join_all(previews).await.into_iter().filter_map(Result::err);
        // Without every shard's decision there is none. As on one shard, a denial takes precedence over the need for
        // approval.
        let rejection = errors.min_by_key(|error| {
            (matches!(error, ServeError::NeedsApproval(_)), matches!(error, ServeError::Forbidden(_)))
        });
        rejection.inspect(record_rejection).map_or(Ok(()), Err)
    }
}
