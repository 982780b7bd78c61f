//! Holds what a person moves against the sum of their day, over all shards.
//!
//! The first shard keeps the sums: shards are never joined, so it stays the first one. What a command moves is allowed there before it is done, by
//! the sums that it was judged by ([`allowed_sums`](fen_access::allowed_sums)), and returned where the books refuse it. That is one more entry of a
//! log, for people whose grants name a sum of a day, on a cluster with several shards; nobody else's payments wait for it.
//!
//! **Invariant.** Two calls at the same moment, on whichever nodes, never find the same room.

use super::{Call, Gateway, malformed_response};
use crate::peer_request::{PeerRequest, ShardQuestion};
use crate::command_subjects::{self, MovedAmount, OrderDetails, ReservationDetails};
use crate::directory::Directory;
use crate::directory::command_content::{CommandContent, GatewayFacts};
use crate::entry_batch::PackedCommand;
use crate::error::ServeError;
use crate::shard::caller::{DailyAllowance, Caller};
use crate::shard::cross_shard_transfer::steps::kind;
use bytes::Bytes;
use fen_access::allowed_sums::{self, SumCommand, SumOutcome, SumReply};
use fen_access::check::{ApprovalRole, EffectivePermissions};
use fen_access::day_sums::{DaySum, SumKind};
use fen_access::{Principal, Rejection};
use fen_api::{records, wire};
use fen_book::command::kind as book;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanOrder;
use fen_book::{AccountId, Behaviour, CreateTransferStatus, LimitChange, Transfer};
use fen_net::NodeId;
use fen_raft::GroupId;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::time::timeout_at;

/// An answer that says of each event what became of it.
pub(super) trait EventOutcomes {
    /// Whether each event is done: just then, or at all.
    fn applied(&self, include_existing: bool) -> Vec<bool>;
}

fn applied_by_status_name<'a>(names: impl Iterator<Item = &'a String>, include_existing: bool) -> Vec<bool> {
    names.map(|name| name == "created" || (include_existing && name == "exists")).collect()
}

impl EventOutcomes for (Bytes, Option<NodeId>) {
    fn applied(&self, include_existing: bool) -> Vec<bool> {
        let exists = CreateTransferStatus::Exists.number();
        let results = records::unpack_results(&self.0).unwrap_or_default();
        results.iter().map(|result| result.status == 0 || (include_existing && result.status == exists)).collect()
    }
}

impl EventOutcomes for Vec<wire::Result> {
    fn applied(&self, include_existing: bool) -> Vec<bool> {
        applied_by_status_name(self.iter().map(|result| &result.name), include_existing)
    }
}

impl EventOutcomes for wire::Receipts {
    fn applied(&self, include_existing: bool) -> Vec<bool> {
        applied_by_status_name(self.receipts.iter().map(|receipt| &receipt.name), include_existing)
    }
}

impl EventOutcomes for wire::Openings {
    fn applied(&self, include_existing: bool) -> Vec<bool> {
        applied_by_status_name(self.openings.iter().map(|opening| &opening.name), include_existing)
    }
}

/// Limits move nothing.
impl EventOutcomes for wire::Results {
    fn applied(&self, _include_existing: bool) -> Vec<bool> {
        Vec::new()
    }
}

impl EventOutcomes for wire::ChainResults {
    fn applied(&self, include_existing: bool) -> Vec<bool> {
        applied_by_status_name(self.results.iter().map(|result| &result.name), include_existing)
    }
}

fn sum_events<'a>(events: impl Iterator<Item = &'a DaySum>) -> Vec<DaySum> {
    let mut sums = Vec::new();
    events.for_each(|event| event.add_to(&mut sums));
    sums
}

/// How much of what a repeated command posts was the person's own reservation, is not known any more: it stays allowed, whatever becomes of it.
fn keep_posted(events: &mut [Vec<DaySum>], moved: &[Vec<MovedAmount>]) {
    for (event, moved) in events.iter_mut().zip(moved) {
        if moved.iter().any(|(_, kind, _)| *kind == SumKind::Posted) {
            event.clear();
        }
    }
}

impl Gateway {
    /// Judges a command for somebody, by what they have moved today on all shards. Where it may be done, its amounts are allowed.
    pub(super) async fn authorise_daily_limit(
        &self,
        directory: &Directory,
        content: &CommandContent<'_>,
        (principal, approval): (&Principal, ApprovalRole),
        call: &Call,
    ) -> Result<(Result<(), Rejection>, Option<DailyAllowance>), ServeError> {
        let mut facts = GatewayFacts::of(directory);
        let has_daily_limits = directory.behaviour >= Behaviour::FIFTH.get();
        let has_limit = has_daily_limits && directory.access.holders().get(principal).is_some_and(EffectivePermissions::has_daily_limit);
        let first = directory.shards.first().map(|shard| GroupId(shard.group));
        // One shard knows by itself.
        let totals_shard = first.filter(|_| has_limit && directory.shards.len() > 1);
        // What a shard would refuse to who releases it ends a proposal, which somebody else might have released.
        let is_approval = has_daily_limits && approval == ApprovalRole::Checker;
        if totals_shard.is_some() || is_approval {
            self.look_up_details(content, &mut facts, call).await?;
        }
        if let Some(only) = first.filter(|_| is_approval && has_limit && totals_shard.is_none()) {
            facts.moved = self.allowed_today(only, directory.access.person_of(principal), call).await?;
        }
        let Some(totals_shard) = totals_shard else { return Ok((content.authorise(&facts.authoriser(Some(principal), approval)), None)) };
        let moved = content.moved(&facts);
        if moved.iter().flatten().all(|(_, _, amount)| *amount == 0) {
            return Ok((content.authorise(&facts.authoriser(Some(principal), approval)), None));
        }
        let (user, command) = (directory.access.person_of(principal).clone(), content.fingerprint());
        // Their calls on this node wait for each other, so that only those on other nodes are judged anew.
        let guard = timeout_at(call.deadline, self.context.access.lock_daily_totals(&user)).await;
        let mut cached_totals = guard.map_err(|_elapsed| ServeError::Busy)?;
        let mut is_fresh = false;
        loop {
            facts.moved.clone_from(&cached_totals);
            let decision = content.authorise(&facts.authoriser(Some(principal), approval));
            if let Err(rejection) = decision {
                if is_fresh {
                    let is_retry = self.was_already_applied(content, &facts, (principal, approval), call).await?;
                    return Ok((if is_retry { Ok(()) } else { Err(rejection) }, None));
                }
                // What this node knows may be of yesterday, or more than was done.
                *cached_totals = self.allowed_today(totals_shard, &user, call).await?;
                is_fresh = true;
                continue;
            }
            let mut events = allowed_sums::added(&cached_totals, &moved);
            let reserve_command = SumCommand::Allow {
                person: user.clone(),
                command: command.clone(),
                known: cached_totals.clone(),
                amounts: sum_events(events.iter().flatten()),
            };
            let SumReply { outcome, sums } = self.submit_sum_command(totals_shard, &reserve_command, call).await?;
            *cached_totals = sums;
            if outcome != SumOutcome::Changed {
                let is_repeated = outcome == SumOutcome::Before;
                if is_repeated {
                    keep_posted(&mut events, &moved);
                }
                return Ok((Ok(()), Some(DailyAllowance { person: user, command, events, is_retry: is_repeated })));
            }
            is_fresh = true;
        }
    }

    /// Returns what was allowed to the caller's command and not moved, once its answer is there. Where there is none, nobody knows: it may have been
    /// done.
    pub(super) async fn settle_allowance<T: EventOutcomes>(&self, result: &Result<T, ServeError>, call: &Call) {
        let Some(allowed) = Caller::current().and_then(|caller| caller.take_allowance()) else { return };
        let outcomes = match result {
            Ok(response) => response.applied(allowed.is_retry),
            Err(ServeError::Rejected(_) | ServeError::Forbidden(_) | ServeError::DiskFull(_)) => Vec::new(),
            Err(ServeError::Busy | ServeError::Unavailable(_) | ServeError::NotLeader(_)) => return,
        };
        self.release_unapplied(allowed, &outcomes, call).await;
    }

    /// Returns what was allowed for something that is not even tried.
    pub(super) async fn release_allowance(&self, allowed: Option<DailyAllowance>, call: &Call) {
        if let Some(allowed) = allowed.filter(|allowed| !allowed.is_retry) {
            self.release_unapplied(allowed, &[], call).await;
        }
    }

    async fn release_unapplied(&self, allowed: DailyAllowance, outcomes: &[bool], call: &Call) {
        let DailyAllowance { person: user, command, events, .. } = allowed;
        let unapplied = events.iter().enumerate().filter(|(index, _)| !outcomes.get(*index).unwrap_or(&false));
        let amounts = sum_events(unapplied.flat_map(|(_, event)| event));
        let totals_shard = self.context.router.directory().shards.first().map(|shard| GroupId(shard.group));
        if let Some(totals_shard) = totals_shard.filter(|_| !amounts.is_empty()) {
            let release_command = SumCommand::Return { person: user, command, amounts };
            if let Err(error) = self.submit_sum_command(totals_shard, &release_command, call).await {
                tracing::warn!(fault = %error, "what the books have refused takes room in somebody's sum of the day until tomorrow");
            }
        }
    }

    async fn submit_sum_command(&self, totals_shard: GroupId, command: &SumCommand, call: &Call) -> Result<SumReply, ServeError> {
        let body = Bytes::from(serde_json::to_vec(command).map_err(|_| malformed_response())?);
        let request = PeerRequest::Submit(PackedCommand { kind: kind::DAY_SUM, body });
        // The cluster itself keeps the sums, for whom nobody needs a role.
        let submission = self.context.router.request(totals_shard, &request, call.deadline);
        let response = Arc::new(Caller::cluster()).scope(submission).await?;
        serde_json::from_slice(&response.bytes).map_err(|_| malformed_response())
    }

    async fn allowed_today(
        &self,
        totals_shard: GroupId,
        user: &Principal,
        call: &Call,
    ) -> Result<Vec<DaySum>, ServeError> {
        let request = ShardQuestion::AllowedToday(wire::Command { json: user.to_string() });
        let response = self.read_shard(totals_shard, &request, &call.leaders_only()).await?;
        serde_json::from_slice(&response).map_err(|_| malformed_response())
    }

    /// Looks up what a command leaves to the books: whose loan it is, how much is due or reserved.
    async fn look_up_details(
        &self,
        content: &CommandContent<'_>,
        facts: &mut GatewayFacts<'_>,
        call: &Call,
    ) -> Result<(), ServeError> {
        match content {
            CommandContent::Orders(orders) => self.look_up_loan_events(orders, facts, call).await,
            CommandContent::Agreements(orders) => {
                let accounts = orders.iter().flat_map(super::receivables::accounts_of);
                let accounts: BTreeSet<u128> = accounts.map(AccountId::get).collect();
                facts.ledgers = self.ledgers(accounts, call).await?;
                Ok(())
            }
            CommandContent::Records(book::SET_LIMITS, bytes) => {
                let changes = command_subjects::records::<LimitChange>(bytes);
                facts.ledgers =
                    self.ledgers(changes.map(|change| change.account_id.get()).collect(), call).await?;
                Ok(())
            }
            CommandContent::Records(record_kind, bytes) => {
                self.look_up_reservations((*record_kind, bytes), facts, call).await
            }
            CommandContent::Product(_) | CommandContent::DepositProduct(_) | CommandContent::Change(_) => {
                Ok(())
            }
        }
    }

    /// What is to be posted, on whichever shard it is reserved. What is not found is made by the same command, or refused by the books.
    async fn look_up_reservations(
        &self,
        (record_kind, bytes): (u16, &[u8]),
        facts: &mut GatewayFacts<'_>,
        call: &Call,
    ) -> Result<(), ServeError> {
        let posted = command_subjects::posted_by_records(record_kind, bytes);
        if posted.is_empty() {
            return Ok(());
        }
        let ids = super::execute::ids(posted.iter().map(|pending| pending.get()));
        for (_group, response) in self.query_all(&ShardQuestion::Reservations(ids), &call.leaders_only()).await? {
            let part: Vec<Option<ReservationDetails>> =
                serde_json::from_slice(&response).map_err(|_| malformed_response())?;
            let open = posted.iter().zip(part).filter_map(|(pending, details)| Some((*pending, details?)));
            facts.reservations.extend(open);
        }
        Ok(())
    }

    async fn look_up_loan_events(
        &self,
        orders: &[LoanOrder],
        facts: &mut GatewayFacts<'_>,
        call: &Call,
    ) -> Result<(), ServeError> {
        let command = LoanCommand::Orders(orders.to_vec()).encode();
        let request = ShardQuestion::Details(wire::LoanBatch { command });
        for (_group, response) in self.query_all(&request, &call.leaders_only()).await? {
            let part: Vec<OrderDetails> = serde_json::from_slice(&response).map_err(|_| malformed_response())?;
            for (order, details) in orders.iter().zip(part).filter(|(_, details)| details.ledger != 0) {
                facts.loans.insert(order.id, details);
            }
        }
        Ok(())
    }

    /// Whether only the sum of the day keeps somebody from a command, all of which was done before: then it is answered as it was.
    async fn was_already_applied(
        &self,
        content: &CommandContent<'_>,
        facts: &GatewayFacts<'_>,
        (principal, approval): (&Principal, ApprovalRole),
        call: &Call,
    ) -> Result<bool, ServeError> {
        let without_totals = GatewayFacts { moved: Vec::new(), ..facts.clone() };
        if content.authorise(&without_totals.authoriser(Some(principal), approval)).is_err() {
            return Ok(false);
        }
        match content {
            CommandContent::Records(book::CREATE_TRANSFERS | book::CREATE_TRANSFERS_WITH_BALANCES, bytes) => {
                let ids = command_subjects::records::<Transfer>(bytes).map(|transfer| transfer.id.get());
                let lookup = self.lookup_transfers(super::execute::ids(ids), call);
                let found = Arc::new(Caller::cluster()).scope(lookup).await?.found;
                Ok(found.iter().all(|found| found.transfer.is_some()))
            }
            CommandContent::Orders(orders) => {
                let ids: BTreeSet<u128> = orders.iter().map(|order| order.id).collect();
                let request = ShardQuestion::LoansHere(super::execute::ids(ids.iter().copied()));
                let mut found = BTreeSet::new();
                for (_group, local_ids) in self.query_all_as::<wire::Ids>(&request, &call.leaders_only()).await? {
                    found.extend(local_ids.ids.into_iter().map(|id| records::wide(Some(id))));
                }
                Ok(found == ids)
            }
            CommandContent::Records(..)
            | CommandContent::Agreements(_)
            | CommandContent::Product(_)
            | CommandContent::DepositProduct(_)
            | CommandContent::Change(_) => Ok(false),
        }
    }
}
