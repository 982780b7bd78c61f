//! Loans across all shards. Loan commands are routed to the loan's shard. Day-end is in `loans/day_end.rs`.

mod day_end;
pub(super) mod first_date;
mod remote_accounts;

use super::locate::{IdWithShardHint, split_at_id_conflicts};
use super::placement::shard_of_customer;
use super::{CallContext, Gateway};
use fen_access::Operation;
use fen_api::wire;
use fen_base::error::ServeError;
use fen_base::peer_request::BATCH_JOB_OPERATIONS_MIN;
use fen_book::agreement::command::AgreementCommand;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::order::LoanOperation;
use fen_book::loan::status::LoanStatus;
use fen_ledger::LoanNumber;
use fen_node::directory::Directory;
use fen_node::directory::command_content::CommandContent;
use fen_raft::GroupId;
use fen_shard::new_ids::{IdKind, OwningCustomer, id_created_by_loan_event, opened_loan_id};
use first_date::lacks_business_date;
use std::collections::{BTreeMap, BTreeSet};

impl Gateway {
    /// Executes one encoded loan command.
    pub(super) async fn execute_loan_command(
        &self,
        command: &[u8],
        call: &CallContext,
    ) -> Result<wire::LoanCommandReply, ServeError> {
        if AgreementCommand::is_agreement_command(command) {
            let results = self.execute_agreement_command(command, call).await?;
            return Ok(wire::LoanCommandReply { results, day_end: None });
        }
        match LoanCommand::decode(command).map_err(ServeError::invalid_input)? {
            LoanCommand::PutProduct(product) => {
                let result = self.put_product(&product, call).await?;
                Ok(wire::LoanCommandReply { results: vec![result], day_end: None })
            }
            LoanCommand::Orders(orders) => {
                let results = self.submit_loan_commands(orders, call).await?;
                Ok(wire::LoanCommandReply { results, day_end: None })
            }
            LoanCommand::DayEnd { through, loans_max } => {
                self.authorize_current_caller(Operation::CloseDay)?;
                call.check_day_to_close(through)?;
                let day_end = self.day_end_step(through, loans_max, call).await?;
                Ok(wire::LoanCommandReply { results: Vec::new(), day_end: Some(day_end) })
            }
        }
    }

    /// Routes each loan event to the shard that holds, or will hold, the loan.
    pub(super) async fn submit_loan_commands(
        &self,
        orders: Vec<LoanOperation>,
        call: &CallContext,
    ) -> Result<Vec<wire::Result>, ServeError> {
        let content = CommandContent::LoanEvents(&orders);
        self.authorize_and_run(content, call, || self.submit_authorized_loan_events(&orders, call))
            .await
            .inspect(|results| {
                self.audit_first_rejection(|| results.iter().map(|one| one.name.as_str()).collect());
            })
    }

    async fn submit_authorized_loan_events(
        &self,
        orders: &[LoanOperation],
        call: &CallContext,
    ) -> Result<Vec<wire::Result>, ServeError> {
        let directory = self.directory();
        self.check_first_date(&directory, orders.iter().map(|order| order.effective_on).collect(), call)
            .await?;
        let is_sharded = directory.shards.len() > 1;
        let runs =
            if is_sharded { split_at_id_conflicts(orders, id_created_by_loan_event) } else { vec![orders] };
        if (runs.len() > 1 || lacks_business_date(&directory))
            && directory.access_control.are_grants_enforced()
        {
            let shards = Box::pin(self.route_loan_events(&directory, orders, call)).await?;
            let routed = shards.into_iter().zip(orders.iter().cloned()).collect();
            self.authorise_operations(routed, call).await?;
        }
        let mut results = Vec::with_capacity(orders.len());
        for run in runs {
            let routed = self
                .check_and_route_loan_events(run, call)
                .await?
                .into_iter()
                .zip(run.iter().cloned())
                .collect();
            results.extend(self.submit_routed_loan_events(&directory, routed, call).await?);
        }
        if lacks_business_date(&directory) && orders.iter().any(|order| order.act.opening().is_some()) {
            self.share_unexpected_first_date(&directory, &results, call).await;
        }
        if is_sharded {
            self.cache_opened_loans(orders, &results);
        } else if results.iter().any(may_be_found_on_another_shard) {
            self.confirm_if_single_shard(&directory, call).await?;
        }
        Ok(results)
    }

    /// Caches the borrowers of new loans, which saves their first repayment a query.
    fn cache_opened_loans(&self, orders: &[LoanOperation], results: &[wire::Result]) {
        let mut cache = self.id_location_cache.lock_generations();
        for (order, result) in orders.iter().zip(results) {
            // A further draw need not name the borrower.
            if let Some(loan) =
                id_created_by_loan_event(order).filter(|loan| loan.owner != OwningCustomer::BANK)
                && result.name == LoanStatus::Created.name()
            {
                cache.insert(loan);
            }
        }
    }

    /// Returns the shard of each loan event, after ensuring that the cluster has a business date.
    pub(super) async fn check_and_route_loan_events(
        &self,
        orders: &[LoanOperation],
        call: &CallContext,
    ) -> Result<Vec<GroupId>, ServeError> {
        let directory = self.directory();
        let shards = self.route_loan_events(&directory, orders, call).await?;
        self.set_first_date_from_loans(&directory, orders, &shards, call).await?;
        if directory.shards.len() > 1 {
            let opening_shards: BTreeSet<GroupId> = shards
                .iter()
                .zip(orders)
                .filter(|(_, order)| order.act.opening().is_some())
                .map(|(group, _)| *group)
                .collect();
            self.ensure_business_date(opening_shards, call).await?;
        }
        Ok(shards)
    }

    /// Routes each command to its loan's shard if the loan exists; otherwise to the borrower's shard, to the
    /// shard on which an earlier command opens the loan, to its account's or to the id's home shard. A waiver or reversal
    /// without a loan id goes to the shard of the event that it refers to.
    pub(super) async fn route_loan_events(
        &self,
        directory: &Directory,
        orders: &[LoanOperation],
        call: &CallContext,
    ) -> Result<Vec<GroupId>, ServeError> {
        match &directory.shards[..] {
            [] => return Err(ServeError::not_bootstrapped()),
            [only] => return Ok(vec![GroupId(only.group); orders.len()]),
            _several => {}
        }
        let call = &call.with_leader_only_reads();
        let account_shard = |order: &LoanOperation| shard_of_customer(directory, order.act.account()?);
        let with_loan = orders.iter().filter(|order| order.loan_id != LoanNumber::ZERO);
        // A new loan is on no shard yet, so give no hint: only the id's home shard can confirm that it is unused.
        let wanted = |order: &LoanOperation| {
            (order.loan_id.get(), account_shard(order).filter(|_| opened_loan_id(order).is_none()))
        };
        let owners = if orders.len() >= BATCH_JOB_OPERATIONS_MIN {
            let if_existing = |order| opened_loan_id(order).is_none().then(|| wanted(order));
            let existing: Vec<Option<IdWithShardHint>> = with_loan.clone().map(if_existing).collect();
            self.find_owners_on_local_replicas(directory, IdKind::Loan, &existing).await
        } else {
            vec![None; with_loan.clone().count()]
        };
        let wanted: Vec<IdWithShardHint> = with_loan.map(wanted).collect();
        let mut loan_shards = self
            .locate_owning_shards_in_order(directory, IdKind::Loan, &wanted, owners, call)
            .await?
            .into_iter();
        let bare_event =
            |order: &LoanOperation| order.act.referenced_event_id().filter(|_| order.loan_id.is_zero());
        let events: BTreeSet<u128> = orders.iter().filter_map(bare_event).collect();
        let events = Box::pin(self.locate_loan_events(&events, call)).await?;
        let mut opened: BTreeMap<u128, GroupId> = BTreeMap::new();
        let route = |order: &LoanOperation| {
            let existing = if order.loan_id.is_zero() {
                bare_event(order).and_then(|event| events.get(&event).copied())
            } else {
                loan_shards.next().flatten()
            };
            let opening_shard = || opened.get(&order.loan_id.get()).copied();
            let fallback = || match opened_loan_id(order) {
                Some(_) => directory.shard_of_owner(OwningCustomer::BANK),
                None => directory.home_shard_of(order.loan_id.get()),
            };
            let borrower_shard = || account_shard(order).filter(|_| order.act.opening().is_some());
            let likely = || borrower_shard().or_else(opening_shard).or_else(|| account_shard(order));
            let group = existing.or_else(likely).unwrap_or_else(fallback);
            if let Some(id) = opened_loan_id(order) {
                opened.entry(id).or_insert(group);
            }
            group
        };
        Ok(orders.iter().map(route).collect())
    }
}

/// Returns whether a shard rejected a loan event because it lacks the loan or the event that it refers to, possibly
/// in an earlier attempt.
fn may_be_found_on_another_shard(result: &wire::Result) -> bool {
    [
        LoanStatus::LoanNotFound,
        LoanStatus::EventNotFound,
        LoanStatus::ChargeNotFound,
        LoanStatus::IdAlreadyFailed,
    ]
    .iter()
    .any(|status| status.name() == result.name)
}
