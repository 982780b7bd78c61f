//! Enforces a user's daily limits across all shards.
//!
//! The first shard stores the daily totals; shards are never merged, so it always stays the first. A
//! command's amounts are reserved there before it is executed, conditional on the totals it was authorised
//! against ([`allowed_sums`](fen_access::allowed_sums)), and released if the ledger rejects it. This costs
//! one extra log entry, but only for users whose grants have a daily limit and only on a cluster with several
//! shards. No other payments wait for it. With one shard, such a user's command costs one read instead, which
//! confirms that the shard has not been split.
//!
//! **Invariant.** Two concurrent calls, on any nodes, never consume the same remaining allowance.

use super::event_outcomes::{EventOutcome, EventOutcomes};
use super::placement::first_shard;
use super::shard_parts::encode_by_shard;
use super::{CallContext, Gateway, as_cluster, cross_shard_transfers, malformed_response};
use bytes::Bytes;
use fen_access::allowed_sums::{self, DailyLimitCommand, DailyLimitOutcome, DailyLimitResponse};
use fen_access::check::{ApprovalRole, EffectivePermissions};
use fen_access::day_sums::{DailyTotal, DailyTotalKind};
use fen_access::{AccessDenial, Principal};
use fen_api::wire;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::local_responses::collect_json_responses;
use fen_base::peer_request::{PeerRequest, ShardQuery};
use fen_book::command::kind as book;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanOperation;
use fen_book::{AccountId, LimitChange, TransferId};
use fen_node::directory::command_content::{CommandContent, GatewayAuthorisationFacts};
use fen_node::directory::{Directory, batch_split};
use fen_raft::GroupId;
use fen_shard::books::grants::preview::encode_access_preview_query;
use fen_shard::caller::{Caller, CommandDailyLimitShare};
use fen_shard::command_subjects::{self, LoanEventDetails, ReservationDetails};
use fen_shard::kind;
use futures_util::future::join_all;
use std::collections::BTreeSet;
use tokio::time::timeout_at;

/// Builds the command that reserves an allowance, provided that the user's totals are still the expected ones.
fn reserve_command(allowed: &CommandDailyLimitShare, expected_totals: &[DailyTotal]) -> DailyLimitCommand {
    DailyLimitCommand::ReserveAmounts {
        person: allowed.user.clone(),
        command: allowed.command_id.clone(),
        expected_totals: expected_totals.to_vec(),
        amounts: allowed_sums::daily_increments(expected_totals, &allowed.moved_by_event),
    }
}

/// Returns the amounts of an allowance that the applied events do not need. `was_resent` is whether this attempt reached a
/// shard more than once.
fn unused_amounts(
    allowed: &CommandDailyLimitShare,
    outcomes: &[EventOutcome],
    was_resent: bool,
) -> Vec<DailyTotal> {
    let (mut events, mut applied) = (Vec::new(), Vec::new());
    for (index, moved) in allowed.moved_by_event.iter().enumerate() {
        let is_applied = match outcomes.get(index) {
            Some(EventOutcome::Created) => true,
            // An existing event may be the work of an earlier copy or attempt.
            Some(EventOutcome::Exists) => was_resent || allowed.is_retry,
            Some(EventOutcome::Rejected) | None => false,
        };
        // A retry does not know how much of a post came from the user's own reservations. It neither releases a
        // rejected post nor charges an applied one again.
        let is_retried_post =
            allowed.is_retry && moved.iter().any(|(_, kind, _)| *kind == DailyTotalKind::PostedReservations);
        if is_applied || !is_retried_post {
            events.push(moved.clone());
        }
        if is_applied {
            applied.push(moved.clone());
        }
    }
    // Assuming no earlier reservations gives the smallest amount to release.
    let before: &[DailyTotal] = if allowed.is_retry { &[] } else { &allowed.totals_before };
    allowed_sums::unused_increments(before, &events, &applied)
}

impl Gateway {
    /// Authorises a command against the user's daily totals on all shards. If it is permitted, its amounts
    /// are reserved.
    pub(super) async fn authorise_daily_limit(
        &self,
        directory: &Directory,
        content: &CommandContent<'_>,
        principal: &Principal,
        approval: ApprovalRole,
        call: &CallContext,
    ) -> Result<(Result<(), AccessDenial>, Option<CommandDailyLimitShare>), ServeError> {
        let mut facts = GatewayAuthorisationFacts::from_directory(directory);
        self.look_up_bank_accounts(content, principal, &mut facts, call).await?;
        let has_limit = directory
            .access_control
            .permission_table()
            .get(principal)
            .is_some_and(EffectivePermissions::has_daily_limit);
        let first = first_shard(directory);
        // A single shard enforces the limit by itself.
        let totals_shard = first.filter(|_| has_limit && directory.shards.len() > 1);
        if has_limit {
            self.confirm_if_single_shard(directory, call).await?;
        }
        if let Some(caller) = Caller::current() {
            caller.set_relies_on_single_shard(has_limit && totals_shard.is_none());
        }
        // Check an approver here first. A rejection by the shard would end the proposal, although another user
        // could have approved it.
        let is_approval = approval == ApprovalRole::Checker;
        if totals_shard.is_some() || is_approval {
            self.look_up_authorisation_facts(content, &mut facts, call).await?;
        }
        if let Some(only) = first.filter(|_| is_approval && has_limit && totals_shard.is_none()) {
            facts.daily_totals = self
                .fetch_daily_limit_usage(only, directory.access_control.resolve_person_alias(principal), call)
                .await?;
            let decision = content.authorise(&facts.authoriser_for(Some(principal), approval));
            let is_retry = decision.is_err()
                && self.was_already_applied(content, &facts, principal, approval, call).await?;
            return Ok((if is_retry { Ok(()) } else { decision }, None));
        }
        let Some(totals_shard) = totals_shard else {
            return Ok((content.authorise(&facts.authoriser_for(Some(principal), approval)), None));
        };
        let moved = content.moved_amounts(&facts);
        if moved.iter().flatten().all(|(_, _, amount)| *amount == 0) {
            return Ok((content.authorise(&facts.authoriser_for(Some(principal), approval)), None));
        }
        let user = directory.access_control.resolve_person_alias(principal);
        let mut allowed = CommandDailyLimitShare {
            user: user.clone(),
            command_id: content.fingerprint(),
            generation: None,
            moved_by_event: moved,
            totals_before: Vec::new(),
            precedes_first_business_date: directory.last_closed_day.is_none(),
            is_retry: false,
            may_have_executed: false,
        };
        // Serialise the user's calls on this node, so that only calls on other nodes force a recheck.
        let guard = timeout_at(call.deadline, self.node_context.access_control.lock_daily_totals(user)).await;
        let mut cached_totals = guard.map_err(|_elapsed| ServeError::Busy)?;
        let mut is_fresh = false;
        loop {
            facts.daily_totals.clone_from(&cached_totals);
            let decision = content.authorise(&facts.authoriser_for(Some(principal), approval));
            if let Err(rejection) = decision {
                if is_fresh {
                    // The search may wait for an unavailable shard, which must not delay the user's other calls.
                    drop(cached_totals);
                    let is_retry =
                        self.was_already_applied(content, &facts, principal, approval, call).await?;
                    return Ok((if is_retry { Ok(()) } else { Err(rejection) }, None));
                }
                // This node's cached totals may be from yesterday, or include amounts that were never
                // applied.
                *cached_totals = self.fetch_daily_limit_usage(totals_shard, user, call).await?;
                is_fresh = true;
                continue;
            }
            let reserve = reserve_command(&allowed, &cached_totals);
            let DailyLimitResponse { outcome, daily_totals, generation, .. } =
                self.submit_daily_limit_command(totals_shard, &reserve, call).await?;
            allowed.totals_before = std::mem::replace(&mut *cached_totals, daily_totals);
            if outcome != DailyLimitOutcome::TotalsChanged {
                allowed.is_retry = outcome == DailyLimitOutcome::AlreadyApplied;
                allowed.generation = generation;
                return Ok((Ok(()), Some(allowed)));
            }
            is_fresh = true;
        }
    }

    /// Reserves the caller's allowance again if the first business date was set after it was reserved, because that
    /// date starts new totals. As on one shard, the command is authorised against the earlier totals and counts towards
    /// the new ones.
    pub(super) async fn move_allowance_to_first_business_date(
        &self,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let Some(caller) = Caller::current() else { return Ok(()) };
        let Some(mut allowed) = caller.take_allowance() else { return Ok(()) };
        let has_date = self.directory().last_closed_day.is_some();
        let mut result = Ok(());
        if allowed.precedes_first_business_date && has_date {
            allowed.precedes_first_business_date = false;
            result = Box::pin(self.reserve_allowance_again(&mut allowed, call)).await;
        }
        caller.set_allowance(Some(allowed));
        result
    }

    /// Reserves an allowance regardless of the limit, unless today's totals include it.
    async fn reserve_allowance_again(
        &self,
        allowed: &mut CommandDailyLimitShare,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let Some(totals_shard) = first_shard(&self.directory()) else { return Ok(()) };
        let mut totals = Vec::new();
        loop {
            let reserve = reserve_command(allowed, &totals);
            let reply = self.submit_daily_limit_command(totals_shard, &reserve, call).await?;
            match reply.outcome {
                DailyLimitOutcome::TotalsChanged => totals = reply.daily_totals,
                DailyLimitOutcome::AlreadyApplied => {
                    allowed.is_retry |= reply.may_be_shared(allowed.generation);
                    allowed.generation = reply.generation;
                    return Ok(());
                }
                DailyLimitOutcome::Applied => {
                    (allowed.totals_before, allowed.is_retry) = (totals, false);
                    allowed.generation = reply.generation;
                    return Ok(());
                }
            }
        }
    }

    /// Releases the amounts that were reserved for the caller's command but not moved, once its response
    /// arrives. Without a response the outcome is unknown, so they stay reserved.
    pub(super) async fn settle_daily_allowance<T: EventOutcomes>(
        &self,
        result: &Result<T, ServeError>,
        call: &CallContext,
    ) {
        let Some(caller) = Caller::current() else { return };
        let Some(allowed) = caller.take_allowance() else { return };
        match result {
            Ok(response) => {
                self.adjust_daily_allowance(allowed, &response.outcomes(), caller.was_retried(), call).await;
            }
            Err(
                ServeError::InvalidRequest(_)
                | ServeError::Forbidden(_)
                | ServeError::NeedsApproval(_)
                | ServeError::AwaitingApproval { .. }
                | ServeError::DiskFull(_),
            ) if !caller.was_retried() => self.release_daily_allowance(Some(allowed), call).await,
            Err(_) => {}
        }
    }

    /// Releases the amounts reserved for a command that failed as a whole, unless a shard or an earlier
    /// attempt may have executed a part of it.
    pub(super) async fn release_daily_allowance(
        &self,
        allowed: Option<CommandDailyLimitShare>,
        call: &CallContext,
    ) {
        if let Some(allowed) = allowed.filter(|allowed| !allowed.is_retry && !allowed.may_have_executed) {
            self.adjust_daily_allowance(allowed, &[], false, call).await;
        }
    }

    /// Releases a command's unused amounts. The shard applies the release only if this is the command's latest attempt.
    async fn adjust_daily_allowance(
        &self,
        allowed: CommandDailyLimitShare,
        outcomes: &[EventOutcome],
        was_resent: bool,
        call: &CallContext,
    ) {
        let amounts = unused_amounts(&allowed, outcomes, was_resent);
        let Some(totals_shard) = first_shard(&self.directory()).filter(|_| !amounts.is_empty()) else {
            return;
        };
        let CommandDailyLimitShare { user: person, command_id: command, generation, .. } = allowed;
        let release = DailyLimitCommand::ReturnUnusedAmounts { person, command, amounts, generation };
        if let Err(error) = self.submit_daily_limit_command(totals_shard, &release, call).await {
            tracing::warn!(fault = %error, "failed to adjust a daily allowance; the reserved amount counts until tomorrow");
        }
    }

    async fn submit_daily_limit_command(
        &self,
        totals_shard: GroupId,
        command: &DailyLimitCommand,
        call: &CallContext,
    ) -> Result<DailyLimitResponse, ServeError> {
        let body = Bytes::from(serde_json::to_vec(command).map_err(|_| malformed_response())?);
        let request = PeerRequest::SubmitCommand(PackedCommand { kind: kind::DAILY_ALLOWANCE, body });
        // The totals are updated as the cluster itself, which needs no role.
        let submission = self.router().request_from_leader(totals_shard, &request, call.deadline);
        let response = as_cluster(submission).await?;
        serde_json::from_slice(&response.bytes).map_err(|_| malformed_response())
    }

    pub(super) async fn fetch_daily_limit_usage(
        &self,
        totals_shard: GroupId,
        user: &Principal,
        call: &CallContext,
    ) -> Result<Vec<DailyTotal>, ServeError> {
        let request = ShardQuery::AllowedToday(wire::JsonCommandRequest { json: user.to_string() });
        let call = call.with_leader_only_reads();
        collect_json_responses(self.query_shards(vec![totals_shard], &request, &call))
            .await?
            .pop()
            .ok_or_else(malformed_response)
    }

    /// Looks up the details that a command leaves to the ledger: the owner of a loan, and the amount due or
    /// reserved.
    pub(super) async fn look_up_authorisation_facts(
        &self,
        content: &CommandContent<'_>,
        facts: &mut GatewayAuthorisationFacts<'_>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        match content {
            CommandContent::LoanEvents(orders) => self.look_up_loan_events(orders, facts, call).await,
            CommandContent::AgreementOperations(orders) => {
                let accounts = orders.iter().flat_map(super::receivables::referenced_accounts);
                let accounts: BTreeSet<u128> = accounts.map(AccountId::get).collect();
                facts.ledgers_by_account = self.fetch_account_currencies(accounts, call).await?;
                facts.products_by_loan = self.look_up_products_of_loans(orders, call).await?;
                Ok(())
            }
            CommandContent::PackedRecords(book::SET_LIMITS, bytes) => {
                let changes = command_subjects::iter_packed_records::<LimitChange>(bytes);
                facts.ledgers_by_account = self
                    .fetch_account_currencies(changes.map(|change| change.account_id.get()).collect(), call)
                    .await?;
                Ok(())
            }
            CommandContent::PackedRecords(record_kind, bytes) => {
                self.look_up_reservations(*record_kind, bytes, facts, call).await
            }
            CommandContent::LoanProduct(_)
            | CommandContent::DepositProduct(_)
            | CommandContent::DirectoryChange(_) => Ok(()),
        }
    }

    /// Looks up the reservations to be posted, each on the shard that will receive its post. One that is not
    /// found is either created by the same command or rejected by the ledger.
    async fn look_up_reservations(
        &self,
        record_kind: u16,
        bytes: &[u8],
        facts: &mut GatewayAuthorisationFacts<'_>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        if command_subjects::posted_reservation_ids(record_kind, bytes).is_empty() {
            return Ok(());
        }
        let (directory, call) = (facts.cluster_directory, &call.with_leader_only_reads());
        let parts = if record_kind == book::END_CHAINS {
            let routes = self.route_chain_ends(directory, bytes, call).await?;
            batch_split::split_chain_ends_by_shard(directory, bytes, &routes.shard_by_pending_id)?.1
        } else {
            let routes = self.route_posts_and_voids(directory, bytes, call).await?;
            routes.split_by_shard(directory, bytes, &BTreeSet::new())?.sub_batches_by_shard
        };
        for (group, part) in parts {
            let posted = command_subjects::posted_reservation_ids(record_kind, &part.records);
            if posted.is_empty() {
                continue;
            }
            let query = ShardQuery::Reservations(wire::Ids::new(posted.iter().map(|id| id.get())));
            let found: Vec<Vec<Option<ReservationDetails>>> =
                collect_json_responses(self.query_shards(vec![group], &query, call)).await?;
            for (pending, details) in posted.into_iter().zip(found.into_iter().flatten()) {
                let Some(details) = details else { continue };
                // If a command posts two reservations with one id, the larger one counts for both.
                if facts
                    .reservations
                    .get(&pending)
                    .is_none_or(|other| other.own_reserved_amount().1 < details.own_reserved_amount().1)
                {
                    facts.reservations.insert(pending, details);
                }
            }
        }
        Ok(())
    }

    async fn look_up_loan_events(
        &self,
        orders: &[LoanOperation],
        facts: &mut GatewayAuthorisationFacts<'_>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let command = LoanCommand::Orders(orders.to_vec()).encode();
        let request = ShardQuery::Details(wire::PackedLoanCommand { command });
        let shards: BTreeSet<GroupId> =
            self.route_loan_events(facts.cluster_directory, orders, call).await?.into_iter().collect();
        let shards = shards.into_iter().collect();
        let parts: Vec<Vec<LoanEventDetails>> =
            collect_json_responses(self.query_shards(shards, &request, &call.with_leader_only_reads()))
                .await?;
        for part in parts {
            for (order, details) in orders.iter().zip(part).filter(|(_, details)| details.ledger != 0) {
                facts.loan_event_details.insert(order.id, details);
            }
        }
        Ok(())
    }

    /// Returns whether only the daily limit blocks the command, and its shards would apply none of its events because
    /// they have used the ids. Such a retry gets its original result.
    pub(super) async fn was_already_applied(
        &self,
        content: &CommandContent<'_>,
        facts: &GatewayAuthorisationFacts<'_>,
        principal: &Principal,
        approval: ApprovalRole,
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        let without_totals = GatewayAuthorisationFacts { daily_totals: Vec::new(), ..facts.clone() };
        if content.authorise(&without_totals.authoriser_for(Some(principal), approval)).is_err() {
            return Ok(false);
        }
        let (directory, call) = (facts.cluster_directory, &call.with_leader_only_reads());
        Box::pin(self.is_duplicate_on_executing_shards(directory, content, call)).await
    }

    /// Asks the shard that would execute each part of a command whether that part is a duplicate.
    async fn is_duplicate_on_executing_shards(
        &self,
        directory: &Directory,
        content: &CommandContent<'_>,
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        let (kind_number, parts): (u16, Vec<(GroupId, Vec<u8>)>) = match content {
            CommandContent::PackedRecords(
                number @ (book::CREATE_TRANSFERS | book::CREATE_TRANSFERS_WITH_BALANCES),
                bytes,
            ) => {
                let routes = self.route_posts_and_voids(directory, bytes, call).await?;
                let split = routes.split_by_shard(directory, bytes, &BTreeSet::new())?;
                if !self.were_applied_before_split(&split.unrouted_transfers, call).await? {
                    return Ok(false);
                }
                let parts = split.sub_batches_by_shard.into_iter();
                (*number, parts.map(|(group, part)| (group, part.records.to_vec())).collect())
            }
            CommandContent::LoanEvents(orders) => {
                let shards = self.route_loan_events(directory, orders, call).await?;
                let routed: Vec<(GroupId, LoanOperation)> =
                    shards.into_iter().zip(orders.iter().cloned()).collect();
                let parts = encode_by_shard(routed);
                (book::LOANS, parts.into_iter().map(|part| (part.group, part.body)).collect())
            }
            CommandContent::PackedRecords(..)
            | CommandContent::AgreementOperations(_)
            | CommandContent::LoanProduct(_)
            | CommandContent::DepositProduct(_)
            | CommandContent::DirectoryChange(_) => return Ok(false),
        };
        let mut queries = Vec::new();
        for (group, body) in parts {
            let command = encode_access_preview_query(&[], kind_number, &body);
            let query = ShardQuery::IsDuplicate(wire::PackedLoanCommand { command });
            queries.push(async move { self.read_message::<bool>(group, &query, call).await });
        }
        for is_duplicate in join_all(queries).await {
            if !is_duplicate? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns whether the transfers that no shard can execute all exist, as a chain that a split has separated does.
    /// An ambiguous post does not count, because a later search may route it.
    async fn were_applied_before_split(
        &self,
        unrouted: &[batch_split::UnroutedTransfers],
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        if unrouted.iter().any(|transfers| transfers.failing_event_index.is_some()) {
            return Ok(false);
        }
        let ids: Vec<TransferId> = unrouted.iter().map(|transfers| transfers.first_transfer.id).collect();
        let router = self.router();
        let found = cross_shard_transfers::lookup_transfers(router, &ids, call.deadline).await?;
        Ok(found.iter().all(Option::is_some))
    }
}
