//! Runs [transactions](fen_shard::transaction) on a cluster, and resolves the claims that their coordinators have left.
//!
//! **Invariant.** A request sends no step after a recovery has fenced its node's peers. A claim that it holds may be lost, and
//! the recovery repeats only what was decided before it read the logs.

use bytes::Bytes;
use fen_api::ErrorCause;
use fen_base::clock::ProposalClock as _;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::PeerRequest;
use fen_book::home::Slot;
use fen_book::loan::status::LoanStatus;
use fen_book::{CreateTransferStatus, TimestampedStatus, TransferId};
use fen_node::router::ShardRouter;
use fen_raft::GroupId;
use fen_shard::coordinator::{self, Shards};
use fen_shard::transaction::{PlacedTransfer, Transaction};
use futures_util::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// How often a leader looks at its shard's claims. It resolves those that it sees twice.
const CLAIM_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout for one attempt to resolve them.
const RESOLUTION_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for one step, during which the other sides stay claimed.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// The longest pause before a retry.
const PAUSE_MAX: Duration = Duration::from_millis(100);

struct RoutedShards<'a> {
    router: &'a ShardRouter,
    deadline: Instant,
    recovery_fence: watch::Receiver<BTreeSet<u64>>,
}

impl<'a> RoutedShards<'a> {
    fn new(router: &'a ShardRouter, deadline: Instant) -> Self {
        Self { router, deadline, recovery_fence: router.handshake_context().watch_given_up_nodes() }
    }

    /// Fails if a shard is known to be lost. Funds that are claimed for a lost decider stay in doubt until it returns.
    async fn for_transactions(
        router: &'a ShardRouter,
        transactions: &[Transaction],
        deadline: Instant,
    ) -> Result<Self, ServeError> {
        let shards = transactions
            .iter()
            .flat_map(|one| one.party().map(|party| party.shard).into_iter().chain([one.decider]));
        Self::for_shards(router, shards.collect(), deadline).await
    }

    async fn for_shards(
        router: &'a ShardRouter,
        shards: BTreeSet<u32>,
        deadline: Instant,
    ) -> Result<Self, ServeError> {
        let lost: BTreeSet<GroupId> = shards
            .into_iter()
            .map(GroupId)
            .filter(|group| router.fail_fast_limiter().has_outage(*group))
            .collect();
        router.require_available_shards(lost, deadline).await?;
        Ok(Self::new(router, deadline))
    }
}

impl Shards for RoutedShards<'_> {
    async fn submit(&self, shard: u32, command: PackedCommand) -> Result<Bytes, ServeError> {
        let request = PeerRequest::SubmitCommand(command);
        let deadline = self.deadline.min(Instant::now() + STEP_TIMEOUT);
        let mut fence = self.recovery_fence.clone();
        tokio::select! {
            biased;
            _fenced = fence.changed() => Err(ServeError::unavailable(ErrorCause::NoQuorum, "the cluster is being recovered: retry")),
            response = self.router.request_from_leader(GroupId(shard), &request, deadline) => Ok(response?.bytes),
        }
    }

    fn shard_of_slot(&self, slot: Slot) -> u32 {
        self.router.directory().shard_of_slot(slot).expect("a cluster with shards serves every slot").0
    }

    fn nonce(&self) -> u128 {
        u128::from(self.router.node().0) << 64 | u128::from(self.router.clocks().next_log_time())
    }

    async fn pause(&self, earlier_pauses: u32) -> bool {
        // The pause is random, so that two transactions that have waited for each other do not meet again.
        let share = self.router.clocks().next_log_time().wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes()[0];
        let longest = Duration::from_millis((1 << earlier_pauses.min(10)) - 1).min(PAUSE_MAX);
        let pause = longest * u32::from(share) / 256;
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
        Instant::now() + longest < self.deadline
    }
}

/// Posts chains as if one after the other, and returns the outcome of every event.
pub async fn post_chains(
    router: &ShardRouter,
    chains: &[Transaction],
    deadline: Instant,
) -> Result<Vec<TimestampedStatus<CreateTransferStatus>>, ServeError> {
    coordinator::post_chains(&RoutedShards::for_transactions(router, chains, deadline).await?, chains).await
}

/// Like [`post_chains`], for loan events.
pub async fn post_loan_events(
    router: &ShardRouter,
    events: &[Transaction],
    deadline: Instant,
) -> Result<Vec<TimestampedStatus<LoanStatus>>, ServeError> {
    coordinator::post_loan_events(&RoutedShards::for_transactions(router, events, deadline).await?, events)
        .await
}

/// See [`coordinator::confirm_rejections`].
pub async fn confirm_rejections(
    router: &ShardRouter,
    rejected: &[(PlacedTransfer, TimestampedStatus<CreateTransferStatus>)],
    deadline: Instant,
) -> Result<Vec<Option<TimestampedStatus<CreateTransferStatus>>>, ServeError> {
    let payee_shards = rejected.iter().map(|(event, _)| event.payee_shard).collect();
    coordinator::confirm_rejections(
        &RoutedShards::for_shards(router, payee_shards, deadline).await?,
        rejected,
    )
    .await
}

/// See [`Shards::pause`].
pub async fn pause(router: &ShardRouter, earlier_pauses: u32, deadline: Instant) -> bool {
    RoutedShards::new(router, deadline).pause(earlier_pauses).await
}

/// Runs until the node stops.
pub async fn run_claim_recovery(router: ShardRouter) {
    let mut seen: BTreeSet<(u32, TransferId)> = BTreeSet::new();
    loop {
        router.clocks().poll_tick().sleep_at_most(CLAIM_POLL_INTERVAL).await;
        let earlier = std::mem::take(&mut seen);
        // By shard and decider, so that a lost decider delays no other claim.
        let mut old: BTreeMap<(u32, u32), Vec<Transaction>> = BTreeMap::new();
        for proposer in router.proposers() {
            let group = proposer.group();
            if !proposer.has_claims() || !group.status().is_leader || router.read_only_reason().is_some() {
                continue;
            }
            // Resolving a claim twice has no effect, so the read needs no quorum.
            let claims = group
                .read_local(|machine| machine.books().claims().transactions().cloned().collect::<Vec<_>>());
            for claim in claims.await.unwrap_or_default() {
                seen.insert((group.id().0, claim.attempt));
                if earlier.contains(&(group.id().0, claim.attempt)) {
                    old.entry((group.id().0, claim.decider)).or_default().push(claim);
                }
            }
        }
        let shards = &RoutedShards::new(&router, Instant::now() + RESOLUTION_TIMEOUT);
        let resolutions = old.into_iter().map(|((shard, decider), claims)| {
            tracing::debug!(
                shard,
                decider,
                count = claims.len(),
                "resolving claims without their coordinator"
            );
            coordinator::resolve_claims(shards, shard, claims)
        });
        join_all(resolutions).await;
    }
}
