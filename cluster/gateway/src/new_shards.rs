//! Detects that a split added a shard that a request for all shards was not sent to.
//!
//! **Reads.** A gateway takes the list of shards from its copy of the cluster directory. The copy may predate a split, and
//! a parent stops reporting its departing customers before the directory lists their new shard. Each part of a bank-wide
//! read therefore carries the number of slots that the same copy assigns to the shard, and a shard that serves a different
//! number returns `Busy`. The gateway then waits briefly for a newer directory and repeats the whole read. A read that
//! meets no split does not need the directory's quorum.
//!
//! **Writes.** A shard that is being split rejects bank-wide agreements, consent copies and new bank accounts. Such a change therefore
//! arrives either before the split, and the new shard inherits it, or afterwards. In the second case the gateway may have
//! routed it without the new shard, so the request fails with a retryable error, and the retry completes the change.
//!
//! Products, grants and day-end need no such check. The cluster directory records them, and their requests wait for every
//! shard that it lists.
//!
//! A command that was authorised on one shard has no daily allowance, and no shard counts a cross-shard transfer. If the
//! first split completes before such a command is routed, it fails with a retryable error before it is submitted.
//!
//! **Skipped checks.** A gateway skips its cross-shard checks for accounts that share a shard in its copy of the directory.
//! If a command's result depends on that, the gateway first confirms the shard's slot count, at the cost of one read. It
//! does the same before it reports that the only shard lacks a reservation or a loan. Plain transfers need neither,
//! unless the user has a daily limit. The request's remaining commands carry the confirmed count, and the shard compares it
//! again in log order (`shard/slot_check.rs`). That detects a split between the read and a command.

use super::placement::shards_of_home;
use super::{CallContext, Gateway, as_cluster};
use bytes::Bytes;
use fen_api::{ErrorCause, records, search, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{ShardQuery, SlotCheckedQuery, decode_message};
use fen_book::AccountFlags;
use fen_book::home::Home;
use fen_ledger::{AccountSearch, Period};
use fen_node::directory::{Directory, ShardSplit};
use fen_node::router::gather::{ShardResponses, require_all_shard_results};
use fen_raft::GroupId;
use fen_shard::caller::Caller;
use futures_util::future::{BoxFuture, join_all};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a request waits for the directory to list a new shard.
const NEW_SHARD_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a request waits for the directory's quorum if it can continue without it.
const DIRECTORY_REFRESH_TIMEOUT: Duration = Duration::from_millis(200);

impl Gateway {
    /// Returns a retryable error if this node knows a shard that `routed_with` lacks. Call it after the shards have responded.
    pub(super) fn check_no_shard_added(&self, routed_with: &Directory) -> Result<(), ServeError> {
        check_same_shards(routed_with, &self.directory())
    }

    /// Like [`Gateway::check_no_shard_added`], but also detects a split that this node has missed. It needs every shard, so
    /// it suits only commands that were sent to all of them.
    pub(super) fn confirm_no_shard_added<'a>(
        &'a self,
        routed_with: &'a Directory,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<(), ServeError>> {
        Box::pin(async move {
            let call = call.with_leader_only_reads();
            self.read_parts(routed_with, Home::Everywhere, &|_| ShardQuery::BusinessDate, &call).await?;
            self.check_no_shard_added(routed_with)
        })
    }

    /// Returns a retryable error if a shard has given away slots that `routed_with` assigns to it. The current
    /// request's later commands fail in the same way if the shard does so before it applies them.
    pub(super) fn confirm_slots_of_shard<'a>(
        &'a self,
        routed_with: &'a Directory,
        group: GroupId,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<(), ServeError>> {
        Box::pin(async move {
            if let Some(caller) = Caller::current() {
                caller.assume_slot_count(group, routed_with.slot_count(group));
            }
            let call = call.with_leader_only_reads();
            let result = self.read_part(routed_with, group, ShardQuery::BusinessDate, &call).await;
            self.unless_shard_added(routed_with, result, &call).await?.map(drop).ok_or(ServeError::Busy)
        })
    }

    /// Returns a retryable error if `routed_with` has a single shard, and that shard has been split.
    pub(super) async fn confirm_if_single_shard(
        &self,
        routed_with: &Directory,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let [only] = &routed_with.shards[..] else { return Ok(()) };
        self.confirm_slots_of_shard(routed_with, GroupId(only.group), call).await
    }

    /// Reads one shard's part of a result. Returns `Busy` if the shard's slots are not those in `directory`.
    pub(super) fn read_part<'a>(
        &'a self,
        directory: &Directory,
        group: GroupId,
        query: ShardQuery,
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<Bytes, ServeError>> {
        let query = with_slot_check(directory, group, query);
        Box::pin(async move { self.read_shard(group, &query, call).await })
    }

    /// Reads the part of each shard that `directory` lists for `home`. `query` receives the shard's number.
    pub(super) async fn read_parts(
        &self,
        directory: &Directory,
        home: Home,
        query: &(dyn Fn(u32) -> ShardQuery + Sync),
        call: &CallContext,
    ) -> Result<ShardResponses, ServeError> {
        let shards = shards_of_home(directory, home)?;
        let reads =
            shards.iter().map(|group| (*group, self.read_part(directory, *group, query(group.0), call)));
        gather(reads.collect()).await
    }

    /// Like [`Gateway::read_parts`], but repeats the read if a split has added a shard.
    pub(super) fn query_shards_of_home<'a>(
        &'a self,
        home: Home,
        query: &'a (dyn Fn(u32) -> ShardQuery + Sync),
        call: &'a CallContext,
    ) -> BoxFuture<'a, Result<ShardResponses, ServeError>> {
        self.repeat_if_shard_added(call, move |directory| async move {
            self.read_parts(&directory, home, query, call).await
        })
    }

    /// Runs a read with this node's copy of the directory, and repeats it with a newer copy if a split has added a shard.
    pub(super) fn repeat_if_shard_added<'a, T, F>(
        &'a self,
        call: &'a CallContext,
        read: impl Fn(Arc<Directory>) -> F + Send + Sync + 'a,
    ) -> BoxFuture<'a, Result<T, ServeError>>
    where
        T: Send + 'a,
        F: Future<Output = Result<T, ServeError>> + Send + 'a,
    {
        Box::pin(async move {
            loop {
                let directory = self.directory();
                let result = read(Arc::clone(&directory)).await;
                if let Some(value) = self.unless_shard_added(&directory, result, call).await? {
                    return Ok(value);
                }
            }
        })
    }

    /// Returns the result of a read that was routed with `routed_with`, or `None` if the cluster has gained a shard and
    /// the caller must repeat the read.
    async fn unless_shard_added<T>(
        &self,
        routed_with: &Directory,
        result: Result<T, ServeError>,
        call: &CallContext,
    ) -> Result<Option<T>, ServeError> {
        match result {
            Ok(value) => Ok(Some(value)),
            Err(ServeError::Busy) => Box::pin(self.await_new_shard(routed_with, call)).await.map(|()| None),
            Err(error) => Err(error),
        }
    }

    /// Waits briefly for a shard that `routed_with` lacks. Returns `Busy` if there is none and no split is about to add one.
    async fn await_new_shard(&self, routed_with: &Directory, call: &CallContext) -> Result<(), ServeError> {
        let (router, deadline) = (self.router(), new_shard_deadline(call));
        if self.check_no_shard_added(routed_with).is_ok() {
            self.try_refresh_directory(call).await;
        }
        let known_count = routed_with.shards.len();
        let is_decided = move |directory: &Directory| {
            directory.shards.len() > known_count || split_in_handover(directory).is_none()
        };
        router.wait_for_directory(is_decided, deadline).await;
        let current: Arc<Directory> = router.directory();
        if current.shards.len() > known_count {
            return Ok(());
        }
        Err(split_in_handover(&current).map_or(ServeError::Busy, |split| {
            ServeError::not_ready(format!(
                "the split of shard {} is in progress, and new shard {} is not serving its customers yet",
                split.parent_shard, split.new_shard.group
            ))
        }))
    }

    /// Rejects the split of a shard, or of any for zero, if it would stop payments from one of the bank's own accounts.
    /// Each shard enforces such an account's balance limit on its own part, and the new shard's part starts empty.
    pub(super) async fn check_split_strands_no_funds(
        &self,
        parent: u32,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        for flags in
            [AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS, AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS]
        {
            let limited = AccountSearch {
                flags,
                flags_without: AccountFlags::CLOSED,
                limit: 1,
                ..AccountSearch::default()
            };
            let query = ShardQuery::SearchAccounts(search::encode_account_search(&limited, &Period::All, ""));
            for (group, response) in as_cluster(self.query_reachable_shards(&query, call)).await? {
                let parts = decode_message::<wire::ShardAccountSearchResult>(response)?.own;
                let funded = parts
                    .iter()
                    .filter_map(|part| part.account)
                    .find(|part| part.debits_posted != part.credits_posted);
                if let Some(account) = funded.filter(|_| parent == 0 || parent == group.0) {
                    let id = records::u128_from_wire(account.id);
                    return Err(ServeError::invalid(
                        ErrorCause::SpansShards,
                        format!(
                            "the bank's account {id} has a balance limit, and its funds would stay on shard {}: \
                             move them to an account with an ordinary id before the split",
                            group.0
                        ),
                    ));
                }
            }
        }
        Ok(())
    }

    /// Updates this node's copy of the directory, unless the directory has no quorum.
    pub(super) async fn try_refresh_directory(&self, call: &CallContext) {
        let deadline = new_shard_deadline(call).min(Instant::now() + DIRECTORY_REFRESH_TIMEOUT);
        drop(self.router().read_latest_directory(deadline).await);
    }
}

/// Runs one read for each shard concurrently. An error names every shard that is unavailable.
pub(super) async fn gather<T>(
    reads: Vec<(GroupId, impl Future<Output = Result<T, ServeError>>)>,
) -> Result<Vec<(GroupId, T)>, ServeError> {
    let (shards, reads): (Vec<GroupId>, Vec<_>) = reads.into_iter().unzip();
    let results = require_all_shard_results(join_all(reads).await)?;
    Ok(shards.into_iter().zip(results).collect())
}

/// Returns the split in progress, if its parent may have stopped serving the departing customers.
fn split_in_handover(directory: &Directory) -> Option<&ShardSplit> {
    directory.active_split().filter(|split| split.is_fully_replicated)
}

/// Returns when to stop waiting for the directory. Half of the call's remaining time is left for the rest of the request.
fn new_shard_deadline(call: &CallContext) -> Instant {
    let now = Instant::now();
    now + NEW_SHARD_TIMEOUT.min(call.deadline.saturating_duration_since(now) / 2)
}

/// Adds the shard's slot count in `directory` to a query.
pub(super) fn with_slot_check(directory: &Directory, group: GroupId, query: ShardQuery) -> ShardQuery {
    ShardQuery::SlotChecked(SlotCheckedQuery {
        slot_count: directory.slot_count(group),
        query: Box::new(query),
    })
}

/// Returns a retryable error if the caller's daily limit was left to a single shard, but `routed_with` has several.
pub(super) fn check_daily_limit_covers_shards(routed_with: &Directory) -> Result<(), ServeError> {
    let relies_on_single_shard = Caller::take_current_reliance_on_single_shard();
    if relies_on_single_shard && routed_with.shards.len() > 1 { Err(ServeError::Busy) } else { Ok(()) }
}

/// Shards are never removed, so it is enough to count them.
fn check_same_shards(routed_with: &Directory, current: &Directory) -> Result<(), ServeError> {
    if current.shards.len() == routed_with.shards.len() { Ok(()) } else { Err(ServeError::Busy) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_node::directory::{DirectoryChange, NodeEntry};

    fn after_change(directory: &Directory, change: DirectoryChange) -> Directory {
        let mut changed = directory.clone();
        changed.apply_change(change).unwrap();
        changed
    }

    #[tokio::test]
    async fn command_authorised_on_one_shard_is_not_routed_to_several() {
        for (shards, relies, expected) in
            [(1, true, Ok(())), (2, true, Err(ServeError::Busy)), (2, false, Ok(()))]
        {
            let entry = NodeEntry { peer_address: "p:1".to_owned(), client_address: "c:1".to_owned() };
            let found = DirectoryChange::Found { nodes: [(1, entry)].into(), shards, replicas: 0 };
            let directory = after_change(&Directory::default(), found);
            let caller = Arc::new(Caller::new(None, "", None));
            caller.set_relies_on_single_shard(relies);
            let checks = async {
                assert_eq!(check_daily_limit_covers_shards(&directory), expected);
                assert_eq!(
                    check_daily_limit_covers_shards(&directory),
                    Ok(()),
                    "a later command is unaffected"
                );
            };
            caller.run_in_scope(checks).await;
        }
    }

    #[tokio::test]
    async fn commands_carry_the_oldest_assumed_slot_count() {
        for (assumed, expected) in [
            (&[][..], [None, None]),
            (&[1_024, 2_048, 512][..], [Some(2_048), None]),
            (&[4_096, 2_048][..], [Some(4_096), Some(4_096)]),
        ] {
            let approver = Arc::new(Caller::new(None, "", None));
            for slot_count in assumed {
                approver.assume_slot_count(GroupId(1), *slot_count);
            }
            let maker = Arc::new(Caller::new(None, "", None));
            approver.run_in_scope(async { maker.inherit_assumed_slot_counts() }).await;
            let counts = async { [GroupId(1), GroupId(2)].map(Caller::current_assumed_slot_count) };
            assert_eq!(maker.run_in_scope(counts).await, expected, "{assumed:?}");
        }
    }

    #[test]
    fn request_is_retried_only_if_a_new_shard_opened_since_it_was_routed() {
        for shards in [1, 2] {
            let entry = NodeEntry { peer_address: "p:1".to_owned(), client_address: "c:1".to_owned() };
            let (nodes, group) = ([(1, entry)].into(), shards + 1);
            let before =
                after_change(&Directory::default(), DirectoryChange::Found { nodes, shards, replicas: 0 });
            let splitting =
                after_change(&before, DirectoryChange::AddShard { group, nodes: vec![1], from: 1 });
            let opened = after_change(&splitting, DirectoryChange::OpenNewShard { group });
            let done = after_change(&opened, DirectoryChange::SplitDone { group });
            for routed_with in [&before, &splitting] {
                assert_eq!(check_same_shards(routed_with, &splitting), Ok(()));
                assert_eq!(check_same_shards(routed_with, &opened), Err(ServeError::Busy));
                assert_eq!(check_same_shards(routed_with, &done), Err(ServeError::Busy));
            }
            assert_eq!(check_same_shards(&opened, &done), Ok(()));
        }
    }
}
