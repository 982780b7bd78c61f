//! Receivables across shards. A claim and its parts are stored on the debtor's shard, while its holders'
//! accounts may be on any shard.
//!
//! The gateway makes payments between accounts that are not both on the debtor's shard: the book reserves the
//! part, an ordinary transfer pays under the id that the book chose, and the outcome is reported back to the
//! book.
//!
//! **Invariant.** Every step is idempotent and may be retried by any gateway: the transfer is created once,
//! and the book settles a part once. An unfinished sale is resumed by the next sale on the same shard, or after the
//! next day-end chunk. Payments that day-end ordered are resumed before a later round of chunks (`receivables/lockstep.rs`)
//! or, after the last one, by the cluster directory's leader (`receivables/resumption.rs`).

pub(super) mod lockstep;
mod outage;
mod resumption;

use super::placement::shard_of_customer;
use super::{CallContext, Gateway, as_cluster, cross_shard_transfers, malformed_response};
use bytes::Bytes;
use fen_api::{ErrorCause, records, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::{self, ShardQuery};
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::agreement::status::AgreementStatus;
use fen_book::home::{Home, home};
use fen_book::loan::bank_days::explicit_value_date;
use fen_book::receivables::order::{ReceivableAction, ReceivableOperation};
use fen_book::receivables::status::ReceivableStatus;
use fen_book::receivables::{CLAIM_DUE_PAYMENT_CODE, RECOURSE_CODE, SALE_CODE};
use fen_book::reversal::{rejected_attempts_before, reversed_payment_id};
use fen_book::{
    AccountFlags, AccountId, BusinessDate, CreateTransferStatus, Transfer, TransferFlags, TransferId,
};
use fen_json::receivables::{AssignmentResponse, ReceivableResponse};
use fen_json::report::report_query;
use fen_node::directory::{Directory, batch_split};
use fen_raft::GroupId;
use fen_shard::command_subjects;
use fen_shard::kind;
use fen_shard::new_ids::confirmed_receivable_id;
use fen_shard::reads::{RECEIVABLE_PAYMENTS_MAX, is_day_end_payment};
use fen_terms::Day;
use outage::{is_remainder, remainder_payee_shards};
use std::collections::{BTreeMap, BTreeSet};

/// The status of each payment, by transfer id.
pub(super) type PaymentStatusesById = BTreeMap<u128, CreateTransferStatus>;

/// Returns the accounts that an agreement command refers to.
pub(super) fn referenced_accounts(order: &AgreementOperation) -> Vec<AccountId> {
    let assignment = order.act.receivable().and_then(|order| order.act.assignment());
    let holders = assignment.into_iter().flat_map(|assignment| [assignment.from, assignment.to]);
    std::iter::once(order.account_id).chain(holders).collect()
}

/// Returns whether a command sells a part, which may require a cross-shard payment.
pub(super) fn is_sale(order: &AgreementOperation) -> bool {
    order.act.receivable().is_some_and(|order| order.act.sale_id().is_some())
}

/// Returns whether the id that a command on this claim would create is already in use for the claim.
fn has_id_of_command(claim: &ReceivableResponse, debtor: AccountId, command: &ReceivableOperation) -> bool {
    let Some(assignment) = command.act.assignment() else { return true };
    let id = assignment.id.to_string();
    let is_same = |one: &AssignmentResponse| one.id == id && matches!(one.how.as_str(), "passed" | "sold");
    claim.debtor_account_id == debtor.to_string() && claim.handovers.iter().any(is_same)
}

fn is_paid(status: CreateTransferStatus) -> bool {
    #[cfg(feature = "mutations")]
    if fen_raft::mutations::is_injected(fen_raft::mutations::InjectableBug::ClaimWithoutMoney) {
        return true;
    }
    matches!(status, CreateTransferStatus::Created | CreateTransferStatus::Exists)
}

/// Decodes the response to a [`ShardQuery::ReceivablePayments`].
fn decode_payments(response: Bytes) -> Result<Vec<Transfer>, ServeError> {
    let due = records::decode_found_transfers(&peer_request::decode_message(response)?);
    Ok(due.map_err(|_| malformed_response())?.into_iter().flatten().collect())
}

/// Removes the payments that were ordered at the end of a day after `through`.
fn retain_ordered_through(due: &mut Vec<Transfer>, through: i32) {
    due.retain(|payment| explicit_value_date(payment).is_none_or(|day| day.number() <= through));
}

/// Removes the payments that day-end ordered, which may be waiting for a lost shard that a sale does not need. A full
/// list of payments for receivables is kept, because sales may be queued behind it.
fn retain_sale_payments(due: &mut Vec<Transfer>) {
    due.retain(|payment| !is_remainder(payment));
    if due.len() < RECEIVABLE_PAYMENTS_MAX {
        due.retain(|payment| !is_day_end_payment(payment));
    }
}

/// Removes the payments for sales, which a day-end chunk does not depend on. A full list is kept as it is, because
/// payments that day-end ordered may be queued behind it.
fn retain_day_end_payments(due: &mut Vec<Transfer>) {
    if due.len() < RECEIVABLE_PAYMENTS_MAX {
        due.retain(is_day_end_payment);
    }
}

/// Overwrites a command's result status.
fn set_status(result: &mut wire::Result, status: AgreementStatus) {
    result.status = u32::from(status.number());
    status.name().clone_into(&mut result.name);
}

/// Returns whether both the seller's and the buyer's account are on the debtor's shard, which then made the
/// payment itself.
fn is_shard_local(directory: &Directory, group: GroupId, order: &AgreementOperation) -> bool {
    let is_local = |account| match home(account) {
        Home::Slot(slot) => directory.shard_of_slot(slot) == Some(group),
        Home::Everywhere | Home::Inherited => true,
    };
    let assignment = order.act.receivable().and_then(|order| order.act.assignment());
    assignment.is_none_or(|assignment| is_local(assignment.from) && is_local(assignment.to))
}

impl Gateway {
    /// Prepares receivable commands for the debtors' shards: fills in each debtor, and marks the commands
    /// whose new holder's account was found on another shard.
    pub(super) async fn resolve_debtors_and_holders(
        &self,
        directory: &Directory,
        mut orders: Vec<AgreementOperation>,
        call: &CallContext,
    ) -> Result<Vec<AgreementOperation>, ServeError> {
        let receivables = || orders.iter().filter_map(|order| Some((order, order.act.receivable()?)));
        if receivables().any(|(_, order)| matches!(order.act, ReceivableAction::Settle { .. })) {
            return Err(ServeError::invalid_input(
                "receivable payments can only be settled by the cluster itself",
            ));
        }
        if receivables().next().is_none() {
            return Ok(orders);
        }
        // With a single shard, every account is local whatever the command claims, and the shard knows each
        // claim's debtor.
        if directory.shards.len() < 2 {
            for order in &mut orders {
                if let AgreementAction::Receivable(order) = &mut order.act {
                    order.act.mark_remote_holder(false);
                }
            }
            return Ok(orders);
        }
        let unknown = receivables()
            .filter(|(order, _)| order.account_id.is_zero())
            .map(|(_, order)| order.receivable_id);
        let unknown: BTreeSet<u128> = unknown.collect();
        let debtors = self.look_up_debtors(unknown.into_iter().collect(), call).await?;
        for order in &mut orders {
            if let Some(debtor) = order.act.receivable().and_then(|order| debtors.get(&order.receivable_id))
                && order.account_id.is_zero()
            {
                order.account_id = *debtor;
            }
        }
        let receivables = orders
            .iter()
            .filter_map(|order| Some((order.account_id, order.act.receivable()?.act.new_holder()?)));
        let accounts: BTreeSet<u128> =
            receivables.flat_map(|(debtor, holder)| [debtor.get(), holder.get()]).collect();
        let accounts = self.fetch_accounts(accounts, call).await?;
        let ledger_of = |id: AccountId| accounts.get(&id.get()).map(|account| account.ledger);
        for order in &orders {
            self.check_discount_can_be_earned(directory, order, &accounts, call).await?;
        }
        for order in &mut orders {
            let debtor = order.account_id;
            let AgreementAction::Receivable(order) = &mut order.act else { continue };
            let Some(holder) = order.act.new_holder() else { continue };
            let ledger = ledger_of(holder);
            order.act.mark_remote_holder(ledger.is_some() && ledger == ledger_of(debtor));
        }
        Ok(orders)
    }

    /// Rejects a new sale at a discount to an account of the bank on another shard than the debtor's. Only the debtor's
    /// shard accrues the discount, and it cannot post to that account.
    async fn check_discount_can_be_earned(
        &self,
        directory: &Directory,
        order: &AgreementOperation,
        accounts: &BTreeMap<u128, wire::Account>,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let Some(command) = order.act.receivable() else { return Ok(()) };
        let ReceivableAction::Sell { passing: sale, price } = &command.act else { return Ok(()) };
        let buyer = accounts.get(&sale.to.get()).and_then(|buyer| records::decode_account(buyer).ok());
        let is_bank =
            buyer.is_some_and(|buyer| !buyer.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS));
        let shards =
            shard_of_customer(directory, sale.to).zip(shard_of_customer(directory, order.account_id));
        if !is_bank || *price >= sale.amount || shards.is_none_or(|(buyer, debtor)| buyer == debtor) {
            return Ok(());
        }
        let is_retry_or_reversal = |earlier: &AssignmentResponse| {
            let is_reversed =
                |id| rejected_attempts_before(TransferId::new(sale.id), TransferId::new(id)).is_some();
            earlier.id.parse().is_ok_and(|id: u128| sale.id == id || is_reversed(id))
        };
        let claim = self.fetch_receivable(command.receivable_id, call).await?;
        if claim.is_some_and(|claim| claim.handovers.iter().any(is_retry_or_reversal)) {
            return Ok(());
        }
        Err(ServeError::invalid(
            ErrorCause::SpansShards,
            format!(
                "account {} is on another shard than the debtor, so it cannot earn the discount: buy through one of \
                 the bank's own accounts, whose ids start with ffffffff-ffff-ffff",
                sale.to
            ),
        ))
    }

    /// Returns the debtors of existing receivables whose ids these commands would confirm. An id is unique
    /// across all shards.
    pub(super) async fn debtors_of_existing_receivables(
        &self,
        directory: &Directory,
        orders: &[AgreementOperation],
        call: &CallContext,
    ) -> Result<BTreeMap<u128, AccountId>, ServeError> {
        let ids: BTreeSet<u128> = orders.iter().filter_map(confirmed_receivable_id).collect();
        if directory.shards.len() < 2 {
            return Ok(BTreeMap::new());
        }
        self.look_up_debtors(ids.into_iter().collect(), &call.with_leader_only_reads()).await
    }

    /// Returns the bank account of the first command that has such an account as its debtor and a new id. With several
    /// shards, these commands are accepted only as retries, for which the claim's shard reports the duplicate.
    pub(super) async fn bank_debtor_of_new_command(
        &self,
        orders: &[AgreementOperation],
        call: &CallContext,
    ) -> Result<Option<AccountId>, ServeError> {
        let commands: Vec<(AccountId, &ReceivableOperation)> = orders
            .iter()
            .filter_map(|order| Some((order.account_id, order.act.receivable()?)))
            .filter(|(debtor, _)| home(*debtor) == Home::Everywhere)
            .collect();
        if commands.is_empty() {
            return Ok(None);
        }
        let ids: BTreeSet<u128> = commands.iter().map(|(_, command)| command.receivable_id).collect();
        let query = report_query::Receivables(ids.into_iter().collect());
        let found = self.run_unfiltered_report(query, &call.with_leader_only_reads()).await?;
        let claims: BTreeMap<String, ReceivableResponse> =
            found.into_iter().flatten().map(|claim| (claim.id.clone(), claim)).collect();
        for (debtor, command) in commands {
            let claim = claims.get(&command.receivable_id.to_string());
            if !claim.is_some_and(|claim| has_id_of_command(claim, debtor, command)) {
                return Ok(Some(debtor));
            }
        }
        Ok(None)
    }

    /// Returns the debtor of each claim.
    async fn look_up_debtors(
        &self,
        ids: Vec<u128>,
        call: &CallContext,
    ) -> Result<BTreeMap<u128, AccountId>, ServeError> {
        if ids.is_empty() {
            return Ok(BTreeMap::new());
        }
        let debtor =
            |claim: ReceivableResponse| Some((claim.id.parse().ok()?, claim.debtor_account_id.parse().ok()?));
        let found = self.run_unfiltered_report(report_query::Receivables(ids), call).await?;
        Ok(found.into_iter().flatten().filter_map(debtor).collect())
    }

    /// Returns a claim's current state from its debtor's shard.
    pub(super) async fn fetch_receivable(
        &self,
        id: u128,
        call: &CallContext,
    ) -> Result<Option<ReceivableResponse>, ServeError> {
        let call = call.with_leader_only_reads();
        Ok(self.run_unfiltered_report(report_query::Receivables(vec![id]), &call).await?.pop().flatten())
    }

    /// Returns the currency of each account by id, omitting accounts that do not exist. For one of the bank's own
    /// accounts, any shard that has a part of it is enough.
    pub(super) async fn fetch_account_currencies(
        &self,
        accounts: BTreeSet<u128>,
        call: &CallContext,
    ) -> Result<BTreeMap<u128, u32>, ServeError> {
        let accounts = self.fetch_accounts(accounts, call).await?;
        Ok(accounts.into_iter().map(|(id, account)| (id, account.ledger)).collect())
    }

    /// Looks up accounts as the cluster itself, for the fields that never change. Any available shard reports one of the
    /// bank's partitioned accounts.
    pub(super) async fn fetch_accounts(
        &self,
        mut ids: BTreeSet<u128>,
        call: &CallContext,
    ) -> Result<BTreeMap<u128, wire::Account>, ServeError> {
        let by_id = |ids: BTreeSet<u128>, found: Vec<wire::FoundAccount>| {
            ids.into_iter().zip(found).filter_map(|(id, found)| Some((id, found.account?)))
        };
        let wire_ids = wire::Ids::new(ids.iter().copied());
        let bank_accounts = Box::pin(self.lookup_available_bank_accounts(&wire_ids, call));
        let bank_accounts = as_cluster(bank_accounts).await?;
        let mut accounts: BTreeMap<u128, wire::Account> = by_id(ids.clone(), bank_accounts).collect();
        ids.retain(|id| !accounts.contains_key(id));
        if !ids.is_empty() {
            let wire_ids = wire::Ids::new(ids.iter().copied());
            accounts.extend(by_id(ids, as_cluster(self.lookup_accounts(&wire_ids, call)).await?.found));
        }
        Ok(accounts)
    }

    /// Pays for parts sold across shards, and sets each sale's result from the outcome of its payment.
    pub(super) async fn pay_for_receivable_sales(
        &self,
        sales: Vec<(usize, GroupId, AgreementOperation)>,
        results: &mut [wire::Result],
        call: &CallContext,
    ) -> Result<(), ServeError> {
        let shards: BTreeSet<GroupId> = sales.iter().map(|(_, group, _)| *group).collect();
        let shards = Some(shards.into_iter().collect());
        let payments = self.pay_for_receivables_on_shards(shards, &retain_sale_payments, call).await?;
        let mut unresolved = Vec::new();
        for (index, group, order) in sales {
            let Some(result) = results.get_mut(index) else { continue };
            let payment = order.act.receivable().and_then(|order| payments.get(&order.act.sale_id()?));
            match payment {
                Some(status) if is_paid(*status) => {}
                Some(rejected) => set_status(result, AgreementStatus::Payment(*rejected)),
                None if matches!(result.name.as_str(), "created" | "exists") => {
                    unresolved.push((index, (group, order)));
                }
                None => {}
            }
        }
        // Another gateway may have made the payment and received its outcome. Resubmitting the command gets
        // the outcome from the book.
        let directory = self.directory();
        unresolved.retain(|(_, (group, order))| !is_shard_local(&directory, *group, order));
        if unresolved.is_empty() {
            return Ok(());
        }
        let (indexes, orders): (Vec<usize>, Vec<_>) = unresolved.into_iter().unzip();
        let retried = self.submit_operations(orders, None, call).await?;
        let failed = AgreementStatus::Receivable(ReceivableStatus::IdAlreadyFailed);
        for (index, retried) in indexes.into_iter().zip(retried) {
            if let Some(result) = results.get_mut(index).filter(|_| retried.name == failed.name()) {
                set_status(result, failed);
            }
        }
        Ok(())
    }

    /// Returns the indexes of transfers that reverse the payment for a part of a claim without returning the
    /// part. The claim's shard rejects these if it posts one of the legs; this check covers the other cases.
    pub(super) async fn invalid_sale_payment_reversals(
        &self,
        directory: &Directory,
        records: &[u8],
        call: &CallContext,
    ) -> Result<BTreeSet<usize>, ServeError> {
        let mut indexes = BTreeSet::new();
        if directory.shards.len() < 2 {
            return Ok(indexes);
        }
        // Transfers imported from an export were complete when they were first posted.
        let is_new = |(_, event): &(usize, Transfer)| !event.flags.contains(TransferFlags::IMPORTED);
        let events = command_subjects::iter_packed_records::<Transfer>(records).enumerate().filter(is_new);
        let reversals: Vec<(usize, TransferId, TransferId)> = events
            .filter_map(|(index, event)| Some((index, event.id, reversed_payment_id(&event)?)))
            .collect();
        if reversals.is_empty() {
            return Ok(indexes);
        }
        let router = self.router();
        let paid_ids: Vec<TransferId> = reversals.iter().map(|(_, _, paid)| *paid).collect();
        let payments = cross_shard_transfers::lookup_transfers(router, &paid_ids, call.deadline).await?;
        for ((index, reversal_id, _), paid) in reversals.into_iter().zip(payments) {
            // The reversal is looked up last, because only all shards together can show that an id is unused.
            if let Some(paid) = paid
                && paid.code.get() == SALE_CODE
                && self.reversal_keeps_receivable_share(reversal_id, &paid, call).await?
                && cross_shard_transfers::lookup_transfers(router, &[reversal_id], call.deadline).await?
                    == [None]
            {
                indexes.insert(index);
            }
        }
        Ok(indexes)
    }

    /// Returns whether `paid` paid for a part of a claim, and no assignment with the id `reversal_id` has
    /// returned that part.
    async fn reversal_keeps_receivable_share(
        &self,
        reversal_id: TransferId,
        paid: &Transfer,
        call: &CallContext,
    ) -> Result<bool, ServeError> {
        // The reversal of a sale refers to that sale's payment, and the first payment refers to the claim.
        let mut first = *paid;
        while let Some(before) = reversed_payment_id(&first) {
            let found =
                cross_shard_transfers::lookup_transfers(self.router(), &[before], call.deadline).await?;
            let Some(sale) = found.into_iter().flatten().next() else { return Ok(false) };
            first = sale;
        }
        let Some(claim) = self.fetch_receivable(first.user_data_128, call).await? else { return Ok(false) };
        let has_assignment = |id: TransferId| {
            let id = id.get().to_string();
            claim.handovers.iter().any(|assignment| assignment.id == id)
        };
        Ok(has_assignment(paid.id) && !has_assignment(reversal_id))
    }

    /// Makes the payments that the shards are waiting for and reports the outcomes to them. Returns the
    /// status of each.
    pub(super) async fn pay_for_receivables(
        &self,
        call: &CallContext,
    ) -> Result<PaymentStatusesById, ServeError> {
        self.pay_for_receivables_on_shards(None, &|_| {}, call).await
    }

    /// Makes the payments that one shard's day-end has ordered. This must precede each chunk of a shard that is not in
    /// lockstep: the sender of the previous chunk may have failed before making them, and a later day could take their
    /// funds. The shard defers a chunk while the payment for a receivable is outstanding.
    pub(super) async fn pay_for_receivables_of_shard(
        &self,
        group: GroupId,
        call: &CallContext,
    ) -> Result<(), ServeError> {
        Box::pin(self.pay_for_receivables_on_shards(Some(vec![group]), &retain_day_end_payments, call))
            .await
            .map(drop)
    }

    /// Makes the payments that the given shards, or all of them, are waiting for and that `select` leaves in the list.
    async fn pay_for_receivables_on_shards(
        &self,
        only: Option<Vec<GroupId>>,
        select: &(dyn Fn(&mut Vec<Transfer>) + Sync),
        call: &CallContext,
    ) -> Result<PaymentStatusesById, ServeError> {
        let mut payments = PaymentStatusesById::new();
        if self.directory().shards.len() < 2 {
            return Ok(payments);
        }
        let leader_call = call.with_leader_only_reads();
        loop {
            let mut count = 0_usize;
            let shards = only.clone().map_or_else(|| self.all_shards(), Ok)?;
            for (group, due) in
                self.query_shards(shards, &ShardQuery::ReceivablePayments, &leader_call).await?
            {
                let mut due = decode_payments(due)?;
                select(&mut due);
                if due.is_empty() {
                    continue;
                }
                count += due.len();
                // A separate task, because a paid remainder leaves the shard's list. If the call were cancelled
                // then, nothing would set its value date.
                let (gateway, task_call) = (self.clone(), call.with_leader_only_reads());
                let settlement = tokio::spawn(async move {
                    let work = gateway.pay_available_shards_first(group, due, &task_call);
                    as_cluster(work).await
                });
                payments.extend(settlement.await.map_err(ServeError::internal)??);
            }
            if count == 0 {
                return Ok(payments);
            }
        }
    }

    /// Returns the value dates of the receivable payments that do not carry one, by transfer id. Such payments
    /// were requested by an earlier release, and were still outstanding at the upgrade.
    async fn look_up_missing_value_dates(
        &self,
        paid: &[&Transfer],
        call: &CallContext,
    ) -> Result<BTreeMap<u128, Day>, ServeError> {
        let claims: BTreeSet<u128> = paid
            .iter()
            .filter(|payment| matches!(payment.code.get(), CLAIM_DUE_PAYMENT_CODE | RECOURSE_CODE))
            .filter(|payment| explicit_value_date(payment).is_none())
            .map(|payment| payment.user_data_128)
            .collect();
        if claims.is_empty() {
            return Ok(BTreeMap::new());
        }
        let claims = report_query::Receivables(claims.into_iter().collect());
        let found = self.run_unfiltered_report(claims, &call.with_leader_only_reads()).await?;
        let assignments = found.into_iter().flatten().flat_map(|claim| claim.handovers);
        let day = |document: AssignmentResponse| Some((document.id.parse().ok()?, Day::parse(&document.on)?));
        Ok(assignments.filter_map(day).collect())
    }

    /// Value-dates each amount due and each remainder to the day at whose end a shard requested it, as within a
    /// single shard. It is posted later, by which time more days may have been closed. Accounts that earn no
    /// interest need no value date, and the interest of a closed month does not change.
    async fn set_value_dates(&self, paid: Vec<&Transfer>, call: &CallContext) -> Result<(), ServeError> {
        let days = self.look_up_missing_value_dates(&paid, call).await?;
        let directory = self.directory();
        let mut orders = Vec::new();
        for payment in paid {
            let value_on = explicit_value_date(payment).or_else(|| days.get(&payment.id.get()).copied());
            let Some(value_on) = value_on else { continue };
            for account_id in [payment.debit_account_id, payment.credit_account_id] {
                let Some(group) = shard_of_customer(&directory, account_id) else { continue };
                let action =
                    AgreementAction::ValueTransfer { transfer_id: payment.id, value_on, correction: None };
                let order =
                    AgreementOperation { account_id, effective_on: BusinessDate::default(), act: action };
                orders.push((group, order));
            }
        }
        if orders.is_empty() {
            return Ok(());
        }
        self.submit_operations(orders, None, call).await.map(drop)
    }

    async fn pay_and_settle_due_receivables(
        &self,
        group: GroupId,
        due: &[Transfer],
        call: &CallContext,
    ) -> Result<PaymentStatusesById, ServeError> {
        let router = self.router();
        let directory = router.directory();
        // A remainder that timed out in flight would arrive later without its value date, so it waits for a lost shard.
        router.require_available_shards(remainder_payee_shards(&directory, due), call.deadline).await?;
        let parts = batch_split::group_payments_by_payer_shard(&directory, group, due)?;
        let responses = self.submit_sub_batches(kind::CREATE_TRANSFERS, parts, call).await?;
        let results = batch_split::merge_results(due.len(), &responses)
            .and_then(|response| records::unpack_results(&response));
        let mut payments = PaymentStatusesById::new();
        let mut orders = Vec::with_capacity(due.len());
        for (payment, result) in due.iter().zip(results.ok_or_else(malformed_response)?) {
            let status = CreateTransferStatus::from_number(result.status).ok_or_else(malformed_response)?;
            payments.insert(payment.id.get(), status);
            if is_remainder(payment) {
                continue;
            }
            let action = ReceivableAction::Settle { id: payment.id.get(), is_paid: is_paid(status) };
            orders.push(AgreementOperation {
                account_id: AccountId::ZERO,
                effective_on: BusinessDate::default(),
                act: AgreementAction::Receivable(ReceivableOperation {
                    receivable_id: payment.user_data_128,
                    act: action,
                }),
            });
        }
        let is_posted = |payment: &&Transfer| payments.get(&payment.id.get()).copied().is_some_and(is_paid);
        self.set_value_dates(due.iter().filter(is_posted).collect(), call).await?;
        if orders.is_empty() {
            return Ok(payments);
        }
        let body = Bytes::from(AgreementCommand::Orders(orders).encode());
        self.submit_to_shard(group, kind::AGREEMENTS, body, call).await?;
        Ok(payments)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::Code;
    use fen_book::restriction::RULE_REMAINDER_TRANSFER_CODE;

    #[test]
    fn day_end_chunk_waits_for_sales_only_if_they_may_hide_its_own_payments() {
        let payment = |code| Transfer { code: Code::new(code), ..Transfer::default() };
        let ordered = [CLAIM_DUE_PAYMENT_CODE, RECOURSE_CODE, RULE_REMAINDER_TRANSFER_CODE].map(payment);
        let mut due = vec![payment(SALE_CODE)];
        due.extend(ordered);
        retain_day_end_payments(&mut due);
        assert_eq!(due, ordered);
        let mut full = vec![payment(SALE_CODE); RECEIVABLE_PAYMENTS_MAX];
        retain_day_end_payments(&mut full);
        assert_eq!(full.len(), RECEIVABLE_PAYMENTS_MAX);
    }

    #[test]
    fn sale_waits_for_day_end_payments_only_if_they_may_hide_it() {
        let payment = |code| Transfer { code: Code::new(code), ..Transfer::default() };
        let mut due = vec![payment(RULE_REMAINDER_TRANSFER_CODE); RECEIVABLE_PAYMENTS_MAX];
        due.extend([CLAIM_DUE_PAYMENT_CODE, SALE_CODE, RECOURSE_CODE].map(payment));
        retain_sale_payments(&mut due);
        assert_eq!(due, [payment(SALE_CODE)]);
        let mut full = vec![payment(CLAIM_DUE_PAYMENT_CODE); RECEIVABLE_PAYMENTS_MAX];
        retain_sale_payments(&mut full);
        assert_eq!(full.len(), RECEIVABLE_PAYMENTS_MAX);
    }
}
