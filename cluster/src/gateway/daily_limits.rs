//! Enforces a user's daily limits across all shards.
//!
//! The first shard stores the daily totals; shards are never merged, so it always stays the first. A
//! command's amounts are reserved there before it is executed, conditional on the totals it was authorised
//! against ([`allowed_sums`](fen_access::allowed_sums)), and released if the ledger rejects it. This costs
//! one extra log entry, but only for users whose grants have a daily limit and only on a cluster with several
//! shards. No other payments wait for it.
//!
//! **Invariant.** Two concurrent calls, on any nodes, never consume the same remaining allowance.

use super::event_outcomes::{EventOutcome, EventOutcomes};
use super::{CallContext, Gateway, malformed_response};
use crate::command_subjects::{self, LoanEventDetails, MovedAmount, ReservationDetails};
use crate::directory::command_content::{CommandContent, GatewayAuthorisationFacts};
use crate::directory::{Directory, batch_split};
use crate::entry_batch::PackedCommand;
use crate::error::ServeError;
use crate::peer_request::local_responses::collect_json_responses;
use crate::peer_request::{PeerRequest, ShardQuery};
use crate::shard::caller::{Caller, CommandDailyLimitShare};
use crate::shard::cross_shard_transfer::steps::kind;
use bytes::Bytes;
use fen_access::allowed_sums::{self, DailyLimitCommand, DailyLimitOutcome, DailyLimitResponse};
use fen_access::check::{ApprovalRole, EffectivePermissions};
use fen_access::day_sums::{DailyTotal, DailyTotalKind};
use fen_access::{AccessDenial, Principal};
use fen_api::{records, wire};
use fen_book::command::kind as book;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanOperation;
use fen_book::{AccountId, Behaviour, LimitChange, Transfer};
use fen_raft::GroupId;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::time::timeout_at;

fn sum_daily_totals<'a>(events: impl Iterator<Item = &'a DailyTotal>) -> Vec<DailyTotal> {
    let mut sums = Vec::new();
    events.for_each(|event| event.add_to(&mut sums));
    sums
}

/// For a retried command: keeps the allowance for its posts of reservations consumed, whatever the outcome,
/// because it is no longer known how much of the posted amounts came from the user's own reservations.
fn keep_allowance_for_retried_posts(events: &mut [Vec<DailyTotal>], moved: &[Vec<MovedAmount>]) {
    for (event, moved) in events.iter_mut().zip(moved) {
        if moved.iter().any(|(_, kind, _)| *kind == DailyTotalKind::PostedReservations) {
            event.clear();
        }
    }
}

impl Gateway {
    /// Authorises a command against the user's daily totals on all shards. If it is permitted, its amounts
    /// are reserved.
    pub(super) async fn authorise_daily_limit(
        &self,
        directory: &Directory,
        content: &CommandContent<'_>,
        (principal, approval): (&Principal, ApprovalRole),
        call: &CallContext,
    ) -> Result<(Result<(), AccessDenial>, Option<CommandDailyLimitShare>), ServeError> {
        let mut facts = GatewayAuthorisationFacts::from_directory(directory);
        let has_daily_limits = Behaviour::new(directory.behaviour_version).enforces_daily_limits();
        let has_limit = has_daily_limits
            && directory
                .access_control
                .permission_table()
                .get(principal)
                .is_some_and(EffectivePermissions::has_daily_limit);
        let first = directory.shards.first().map(|shard| GroupId(shard.group));
        // A single shard enforces the limit by itself.
        let totals_shard = first.filter(|_| has_limit && directory.shards.len() > 1);
        // Check an approver here first. A rejection by the shard would end the proposal, although another user
        // could have approved it.
        let is_approval = has_daily_limits && approval == ApprovalRole::Checker;
        if totals_shard.is_some() || is_approval {
            self.look_up_authorisation_facts(content, &mut facts, call).await?;
        }
        if let Some(only) = first.filter(|_| is_approval && has_limit && totals_shard.is_none()) {
            facts.daily_totals = self
                .fetch_daily_limit_usage(only, directory.access_control.resolve_person_alias(principal), call)
                .await?;
        }
        let Some(totals_shard) = totals_shard else {
            return Ok((content.authorise(&facts.authoriser_for(Some(principal), approval)), None));
        };
        let moved = content.moved_amounts(&facts);
        if moved.iter().flatten().all(|(_, _, amount)| *amount == 0) {
            return Ok((content.authorise(&facts.authoriser_for(Some(principal), approval)), None));
        }
        let (user, command_id) =
            (directory.access_control.resolve_person_alias(principal).clone(), content.fingerprint());
        // Serialise the user's calls on this node, so that only calls on other nodes force a recheck.
        let guard =
            timeout_at(call.deadline, self.node_context.access_control.lock_daily_totals(&user)).await;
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
                        self.was_already_applied(content, &facts, (principal, approval), call).await?;
                    return Ok((if is_retry { Ok(()) } else { Err(rejection) }, None));
                }
                // This node's cached totals may be from yesterday, or include amounts that were never
                // applied.
                *cached_totals = self.fetch_daily_limit_usage(totals_shard, &user, call).await?;
                is_fresh = true;
                continue;
            }
            let mut amounts_by_event = allowed_sums::daily_increments_by_event(&cached_totals, &moved);
            let reserve_command = DailyLimitCommand::ReserveAmounts {
                person: user.clone(),
                command: command_id.clone(),
                expected_totals: cached_totals.clone(),
                amounts: sum_daily_totals(amounts_by_event.iter().flatten()),
            };
            let DailyLimitResponse { outcome, daily_totals } =
                self.submit_daily_limit_command(totals_shard, &reserve_command, call).await?;
            *cached_totals = daily_totals;
            if outcome != DailyLimitOutcome::TotalsChanged {
                let is_repeated = outcome == DailyLimitOutcome::AlreadyApplied;
                if is_repeated {
                    keep_allowance_for_retried_posts(&mut amounts_by_event, &moved);
                }
                return Ok((
                    Ok(()),
                    Some(CommandDailyLimitShare {
                        user,
                        command_id,
                        amounts_by_event,
                        is_retry: is_repeated,
                        may_have_executed: false,
                    }),
                ));
            }
            is_fresh = true;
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
                // After a retry, an existing event may be the work of an earlier attempt.
                let counts_existing = allowed.is_retry || caller.was_retried();
                self.adjust_daily_allowance(allowed, &response.outcomes(), counts_existing, call).await;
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

    async fn adjust_daily_allowance(
        &self,
        allowed: CommandDailyLimitShare,
        outcomes: &[EventOutcome],
        counts_existing: bool,
        call: &CallContext,
    ) {
        let CommandDailyLimitShare { user, command_id, amounts_by_event, is_retry, .. } = allowed;
        let (mut unused, mut created) = (Vec::new(), Vec::new());
        for (index, event) in amounts_by_event.iter().enumerate() {
            let sums = match outcomes.get(index) {
                Some(EventOutcome::Created) if is_retry => &mut created,
                Some(EventOutcome::Created) => continue,
                Some(EventOutcome::Exists) if counts_existing => continue,
                Some(EventOutcome::Exists | EventOutcome::Rejected) | None => &mut unused,
            };
            for amount in event {
                amount.add_to(sums);
            }
        }
        if unused.is_empty() && created.is_empty() {
            return;
        }
        if let Err(error) = self.release_unused_amounts((user, command_id), unused, created, call).await {
            tracing::warn!(fault = %error, "failed to adjust a daily allowance; the reserved amount counts until tomorrow");
        }
    }

    /// Releases a command's unused amounts. Only the first attempt to finish can release them. `created` holds
    /// the amounts that this retry has moved: if a concurrent attempt finished first, it released those too, so
    /// they are charged again.
    async fn release_unused_amounts(
        &self,
        (person, command): (Principal, String),
        unused: Vec<DailyTotal>,
        created: Vec<DailyTotal>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let first =
            self.node_context.shard_router.directory().shards.first().map(|shard| GroupId(shard.group));
        let Some(totals_shard) = first else { return Ok(()) };
        let release = DailyLimitCommand::ReturnUnusedAmounts {
            person: person.clone(),
            command: command.clone(),
            amounts: unused,
        };
        let mut reply = self.submit_daily_limit_command(totals_shard, &release, call).await?;
        let mut must_charge = reply.outcome == DailyLimitOutcome::AlreadyApplied && !created.is_empty();
        while must_charge {
            let charge = DailyLimitCommand::ReserveAmounts {
                person: person.clone(),
                command: format!("{command}/retry"),
                expected_totals: reply.daily_totals,
                amounts: created.clone(),
            };
            reply = self.submit_daily_limit_command(totals_shard, &charge, call).await?;
            must_charge = reply.outcome == DailyLimitOutcome::TotalsChanged;
        }
        Ok(())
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
        let submission =
            self.node_context.shard_router.request_from_leader(totals_shard, &request, call.deadline);
        let response = Arc::new(Caller::cluster_internal()).run_in_scope(submission).await?;
        serde_json::from_slice(&response.bytes).map_err(|_| malformed_response())
    }

    async fn fetch_daily_limit_usage(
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
                self.look_up_reservations((*record_kind, bytes), facts, call).await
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
        (record_kind, bytes): (u16, &[u8]),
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
            let query =
                ShardQuery::Reservations(super::execute::to_wire_ids(posted.iter().map(|id| id.get())));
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
        let shards = self.shards_for_loan_events(orders, call).await?;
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

    /// Returns whether the command was already fully applied and only the daily limit blocks it. Such a retry
    /// gets its original result.
    async fn was_already_applied(
        &self,
        content: &CommandContent<'_>,
        facts: &GatewayAuthorisationFacts<'_>,
        (principal, approval): (&Principal, ApprovalRole),
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        let without_totals = GatewayAuthorisationFacts { daily_totals: Vec::new(), ..facts.clone() };
        if content.authorise(&without_totals.authoriser_for(Some(principal), approval)).is_err() {
            return Ok(false);
        }
        match content {
            CommandContent::PackedRecords(
                book::CREATE_TRANSFERS | book::CREATE_TRANSFERS_WITH_BALANCES,
                bytes,
            ) => {
                let ids = command_subjects::iter_packed_records::<Transfer>(bytes)
                    .map(|transfer| transfer.id.get());
                let lookup = self.lookup_transfers(super::execute::to_wire_ids(ids), call);
                let found = Arc::new(Caller::cluster_internal()).run_in_scope(lookup).await?.found;
                Ok(found.iter().all(|found| found.transfer.is_some()))
            }
            CommandContent::LoanEvents(orders) => {
                let ids: BTreeSet<u128> = orders.iter().map(|order| order.id).collect();
                let request = ShardQuery::LoansHere(super::execute::to_wire_ids(ids.iter().copied()));
                let mut found = BTreeSet::new();
                for (_group, local_ids) in self
                    .query_all_shards_and_decode::<wire::Ids>(&request, &call.with_leader_only_reads())
                    .await?
                {
                    found.extend(local_ids.ids.into_iter().map(|id| records::u128_from_wire(Some(id))));
                }
                Ok(found == ids)
            }
            CommandContent::PackedRecords(..)
            | CommandContent::AgreementOperations(_)
            | CommandContent::LoanProduct(_)
            | CommandContent::DepositProduct(_)
            | CommandContent::DirectoryChange(_) => Ok(false),
        }
    }
}
