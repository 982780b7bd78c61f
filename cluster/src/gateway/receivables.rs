//! Receivables over shards: a claim and its parts are on the debtor's shard, the accounts of its holders may be anywhere.
//!
//! A payment between accounts that are not both on the debtor's shard is made here: the book has set the part aside, an ordinary
//! transfer pays under the id that the book chose, and the book hears what became of it.
//!
//! **Invariant.** Each step may be taken again, by any gateway: the transfer is made once, and the book settles a part once. What one
//! gateway leaves unfinished, the next sale or day-end takes up.

use super::{Call, Gateway, crossed, unreadable};
use crate::ask::ShardQuestion;
use crate::command_subjects;
use crate::directory::{Directory, batch_split};
use crate::fault::ServeFault;
use crate::shard::caller::Caller;
use crate::shard::kind;
use crate::shard::new_ids::confirmed_receivable;
use bytes::Bytes;
use fen_api::{records, wire};
use fen_book::agreement::command::{AgreementAct, AgreementCommand, AgreementOrder};
use fen_book::agreement::status::AgreementStatus;
use fen_book::home::{Home, home};
use fen_book::purpose::REST_CODE;
use fen_book::receivables::order::{ReceivableAct, ReceivableOrder};
use fen_book::receivables::status::ReceivableStatus;
use fen_book::receivables::{DUE_CODE, RECOURSE_CODE, SALE_CODE};
use fen_book::reversal::takes_back;
use fen_book::{
    AccountId, Behaviour, BusinessDate, CreateTransferStatus, Transfer, TransferFlags, TransferId,
};
use fen_json::receivables::{HandoverPaper, ReceivablePaper};
use fen_json::report::Report;
use fen_raft::GroupId;
use fen_terms::Day;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What became of payments.
pub(super) type Payments = BTreeMap<u128, CreateTransferStatus>;

pub(super) fn receivable_of(order: &AgreementOrder) -> Option<&ReceivableOrder> {
    match &order.act {
        AgreementAct::Receivable(order) => Some(order),
        AgreementAct::OpenDeposit { .. }
        | AgreementAct::CloseDeposit
        | AgreementAct::SetRule(_)
        | AgreementAct::EndRule
        | AgreementAct::Hold { .. }
        | AgreementAct::Release { .. }
        | AgreementAct::Decide(_)
        | AgreementAct::WithdrawConsent { .. }
        | AgreementAct::ValueTransfer { .. }
        | AgreementAct::SetCustomer(_)
        | AgreementAct::SetSweep(_)
        | AgreementAct::EndSweep
        | AgreementAct::Reactivate
        | AgreementAct::ClosePeriod { .. }
        | AgreementAct::ReopenPeriod { .. } => None,
    }
}

/// The accounts that an order about agreements names.
pub(super) fn accounts_of(order: &AgreementOrder) -> Vec<AccountId> {
    let passing = receivable_of(order).and_then(|order| order.act.passing());
    let holders = passing.into_iter().flat_map(|passing| [passing.from, passing.to]);
    std::iter::once(order.account_id).chain(holders).collect()
}

/// The account that is to hold a part.
pub(super) fn new_holder(order: &ReceivableOrder) -> Option<AccountId> {
    match &order.act {
        ReceivableAct::Confirm { supplier, .. } => Some(*supplier),
        ReceivableAct::Pass(passing) | ReceivableAct::Sell { passing, .. } => Some(passing.to),
        ReceivableAct::Settle { .. } => None,
    }
}

/// Whether an order sells a part, so that a payment may have to cross shards.
pub(super) fn is_sale(order: &AgreementOrder) -> bool {
    receivable_of(order).is_some_and(|order| order.act.sale().is_some())
}

fn is_paid(status: CreateTransferStatus) -> bool {
    #[cfg(feature = "planted")]
    if fen_raft::planted::is_here(fen_raft::planted::Bug::ClaimWithoutMoney) {
        return true;
    }
    matches!(status, CreateTransferStatus::Created | CreateTransferStatus::Exists)
}

/// Gives an order another answer.
fn say(result: &mut wire::Result, status: AgreementStatus) {
    result.status = u32::from(status.number());
    status.name().clone_into(&mut result.name);
}

/// Whether seller and buyer both have their accounts on the debtor's shard, which has then paid by itself.
fn is_within(directory: &Directory, group: GroupId, order: &AgreementOrder) -> bool {
    let is_here = |account| match home(account) {
        Home::Slot(slot) => directory.shard_of(slot) == Some(group),
        Home::Everywhere | Home::Inherited => true,
    };
    let passing = receivable_of(order).and_then(|order| order.act.passing());
    passing.is_none_or(|passing| is_here(passing.from) && is_here(passing.to))
}

/// Says whether the new holder's account was found on another shard.
fn mark(order: &mut ReceivableOrder, is_found: bool) {
    match &mut order.act {
        ReceivableAct::Confirm { is_elsewhere, .. } => *is_elsewhere = is_found,
        ReceivableAct::Pass(passing) | ReceivableAct::Sell { passing, .. } => passing.is_elsewhere = is_found,
        ReceivableAct::Settle { .. } => {}
    }
}

impl Gateway {
    /// Orders about receivables as the debtors' shards need them: each with its debtor, and marked where the new holder's account
    /// is on another shard and was found there.
    pub(super) async fn with_holders(
        &self,
        directory: &Directory,
        mut orders: Vec<AgreementOrder>,
        call: &Call,
    ) -> Result<Vec<AgreementOrder>, ServeFault> {
        let asked = || orders.iter().filter_map(|order| Some((order, receivable_of(order)?)));
        if asked().any(|(_, order)| matches!(order.act, ReceivableAct::Settle { .. })) {
            return Err(ServeFault::Refused(
                "only the cluster itself settles payments of receivables".to_owned(),
            ));
        }
        if asked().next().is_none() {
            return Ok(orders);
        }
        // On a single shard every account is there, whatever an order says, and the shard knows who owes a claim.
        if directory.shards.len() < 2 {
            for order in &mut orders {
                if let AgreementAct::Receivable(order) = &mut order.act {
                    mark(order, false);
                }
            }
            return Ok(orders);
        }
        let unknown =
            asked().filter(|(order, _)| order.account_id.is_zero()).map(|(_, order)| order.receivable_id);
        let unknown: BTreeSet<u128> = unknown.collect();
        let debtors = self.debtors(unknown.into_iter().collect(), call).await?;
        for order in &mut orders {
            if let Some(debtor) = receivable_of(order).and_then(|order| debtors.get(&order.receivable_id))
                && order.account_id.is_zero()
            {
                order.account_id = *debtor;
            }
        }
        let asked =
            orders.iter().filter_map(|order| Some((order.account_id, new_holder(receivable_of(order)?)?)));
        let accounts: BTreeSet<u128> =
            asked.flat_map(|(debtor, holder)| [debtor.get(), holder.get()]).collect();
        let ledgers = self.ledgers(accounts, call).await?;
        for order in &mut orders {
            let debtor = order.account_id;
            let AgreementAct::Receivable(order) = &mut order.act else { continue };
            let Some(holder) = new_holder(order) else { continue };
            let ledger = ledgers.get(&holder.get());
            mark(order, ledger.is_some() && ledger == ledgers.get(&debtor.get()));
        }
        Ok(orders)
    }

    /// Who owes the receivables whose ids some orders are to confirm, where there are any: an id is unique over all shards.
    pub(super) async fn confirmed_before(
        &self,
        directory: &Directory,
        orders: &[AgreementOrder],
        call: &Call,
    ) -> Result<BTreeMap<u128, AccountId>, ServeFault> {
        let ids: BTreeSet<u128> = orders.iter().filter_map(confirmed_receivable).collect();
        if directory.shards.len() < 2 {
            return Ok(BTreeMap::new());
        }
        self.debtors(ids.into_iter().collect(), &call.of_leaders()).await
    }

    /// Who owes some claims.
    async fn debtors(&self, ids: Vec<u128>, call: &Call) -> Result<BTreeMap<u128, AccountId>, ServeFault> {
        if ids.is_empty() {
            return Ok(BTreeMap::new());
        }
        let debtor = |json: String| {
            let told: ReceivablePaper = serde_json::from_str(&json).ok()?;
            Some((told.id.parse().ok()?, told.debtor_account_id.parse().ok()?))
        };
        let found = self.documents(&Report::Receivables(ids), call).await?;
        Ok(found.into_iter().flatten().flatten().filter_map(debtor).collect())
    }

    /// A claim, as its debtor's shard has it now.
    pub(super) async fn claim(&self, id: u128, call: &Call) -> Result<Option<ReceivablePaper>, ServeFault> {
        let found = self.documents(&Report::Receivables(vec![id]), &call.of_leaders()).await?;
        let claim = found.into_iter().flatten().flatten().next();
        claim.map(|json| serde_json::from_str(&json).map_err(|_| unreadable())).transpose()
    }

    /// The currencies of accounts, by their ids; an account that is not there has none.
    pub(super) async fn ledgers(
        &self,
        accounts: BTreeSet<u128>,
        call: &Call,
    ) -> Result<BTreeMap<u128, u32>, ServeFault> {
        let ids = accounts.iter().map(|id| records::halves(*id).unwrap_or_default()).collect();
        let ids = wire::Ids { ids };
        let found = Arc::new(Caller::cluster()).does(self.lookup_accounts(&ids, call)).await?.found;
        let ledgers = accounts.into_iter().zip(found);
        Ok(ledgers.filter_map(|(id, found)| Some((id, found.account?.ledger))).collect())
    }

    /// Pays for parts that were sold over shards, and answers each sale by what became of its payment.
    pub(super) async fn pay_for_sales(
        &self,
        sales: Vec<(usize, GroupId, AgreementOrder)>,
        results: &mut [wire::Result],
        call: &Call,
    ) -> Result<(), ServeFault> {
        let payments = self.pay_for_receivables(call).await?;
        let mut unheard = Vec::new();
        for (place, group, order) in sales {
            let Some(result) = results.get_mut(place) else { continue };
            let payment = receivable_of(&order).and_then(|order| payments.get(&order.act.sale()?));
            match payment {
                Some(status) if is_paid(*status) => {}
                Some(refused) => say(result, AgreementStatus::Payment(*refused)),
                None if matches!(result.name.as_str(), "created" | "exists") => {
                    unheard.push((place, (group, order)));
                }
                None => {}
            }
        }
        // Another gateway may have paid, and it alone has heard how that ended: asked again, the book says so.
        let directory = self.office.router.directory();
        unheard.retain(|(_, (group, order))| !is_within(&directory, *group, order));
        if unheard.is_empty() {
            return Ok(());
        }
        let (places, orders): (Vec<usize>, Vec<_>) = unheard.into_iter().unzip();
        let encode = |orders| AgreementCommand::Orders(orders).encode();
        let told = self.submit_orders(orders, kind::AGREEMENTS, encode, call).await?;
        let failed = AgreementStatus::Receivable(ReceivableStatus::IdAlreadyFailed);
        for (place, told) in places.into_iter().zip(told) {
            if let Some(result) = results.get_mut(place).filter(|_| told.name == failed.name()) {
                say(result, failed);
            }
        }
        Ok(())
    }

    /// The places of transfers that take back what was paid for a part of a claim, and not the part. The claim's shard refuses that where it
    /// posts something of it; here it is refused where it does not.
    pub(super) async fn prices_taken_back(
        &self,
        directory: &Directory,
        records: &[u8],
        call: &Call,
    ) -> Result<BTreeSet<usize>, ServeFault> {
        let mut places = BTreeSet::new();
        if directory.shards.len() < 2 {
            return Ok(places);
        }
        // What is done again from an export was whole when it was done first.
        let is_new = |(_, event): &(usize, Transfer)| !event.flags.contains(TransferFlags::IMPORTED);
        let events = command_subjects::records::<Transfer>(records).enumerate().filter(is_new);
        let backs: Vec<(usize, TransferId, TransferId)> =
            events.filter_map(|(place, event)| Some((place, event.id, takes_back(&event)?))).collect();
        if backs.is_empty() || !self.goes_by(Behaviour::FIFTH, call).await? {
            return Ok(places);
        }
        let ids: Vec<TransferId> = backs.iter().flat_map(|(_, back, paid)| [*back, *paid]).collect();
        let found = crossed::transfers(&self.office.router, &ids, call.deadline).await?;
        for ((place, back, _), found) in backs.into_iter().zip(found.chunks_exact(2)) {
            if let [None, Some(paid)] = found
                && paid.code.get() == SALE_CODE
                && self.goes_back_alone(back, paid, call).await?
            {
                places.insert(place);
            }
        }
        Ok(places)
    }

    /// Whether a payment is the price of a part that no order brings back under this id.
    async fn goes_back_alone(
        &self,
        back: TransferId,
        paid: &Transfer,
        call: &Call,
    ) -> Result<bool, ServeFault> {
        // What took a sale back names that sale's payment, and the first one names the claim.
        let mut first = *paid;
        while let Some(before) = takes_back(&first) {
            let found = crossed::transfers(&self.office.router, &[before], call.deadline).await?;
            let Some(sale) = found.into_iter().flatten().next() else { return Ok(false) };
            first = sale;
        }
        let Some(claim) = self.claim(first.user_data_128, call).await? else { return Ok(false) };
        let has = |id: TransferId| {
            let id = id.get().to_string();
            claim.handovers.iter().any(|handover| handover.id == id)
        };
        Ok(has(paid.id) && !has(back))
    }

    /// Makes the payments that books wait for, and tells them; says what became of each.
    pub(super) async fn pay_for_receivables(&self, call: &Call) -> Result<Payments, ServeFault> {
        let mut payments = Payments::new();
        if self.office.router.directory().shards.len() < 2 {
            return Ok(payments);
        }
        let of_leaders = call.of_leaders();
        loop {
            let mut count = 0_usize;
            for (group, due) in
                self.ask_all_for::<wire::Transfers>(&ShardQuestion::ReceivablePayments, &of_leaders).await?
            {
                let due = due.found.iter().filter_map(|found| found.transfer.as_ref()).map(records::transfer);
                let due: Vec<Transfer> = due.collect::<Result<_, _>>().map_err(|_| unreadable())?;
                if due.is_empty() {
                    continue;
                }
                count += due.len();
                let paying = self.pay_and_settle(group, &due, call);
                payments.extend(Arc::new(Caller::cluster()).does(paying).await?);
            }
            if count == 0 {
                return Ok(payments);
            }
        }
    }

    /// What is due counts from the day on whose end the debtor's shard asked for it, as it does within one shard: it is booked later, and by
    /// then further days may have been closed. Accounts that earn nothing need no such day, and a month that is closed keeps its interest.
    async fn count_from_their_days(&self, paid: Vec<&Transfer>, call: &Call) -> Result<(), ServeFault> {
        let claims: BTreeSet<u128> = paid.iter().map(|payment| payment.user_data_128).collect();
        if claims.is_empty() {
            return Ok(());
        }
        let claims = Report::Receivables(claims.into_iter().collect());
        let found = self.documents(&claims, &call.of_leaders()).await?;
        let read = |json: String| serde_json::from_str::<ReceivablePaper>(&json).ok();
        let handovers =
            found.into_iter().flatten().flatten().filter_map(read).flat_map(|told| told.handovers);
        let day = |told: HandoverPaper| Some((told.id.parse().ok()?, Day::parse(&told.on)?));
        let days: BTreeMap<u128, Day> = handovers.filter_map(day).collect();
        let directory = self.office.router.directory();
        let mut orders = Vec::new();
        for payment in paid {
            let Some(value_on) = days.get(&payment.id.get()).copied() else { continue };
            for account_id in [payment.debit_account_id, payment.credit_account_id] {
                let Home::Slot(slot) = home(account_id) else { continue };
                let Some(group) = directory.shard_of(slot) else { continue };
                let act = AgreementAct::ValueTransfer { transfer_id: payment.id, value_on, correction: None };
                let order = AgreementOrder { account_id, effective_on: BusinessDate::default(), act };
                orders.push((group, order));
            }
        }
        let encode = |orders| AgreementCommand::Orders(orders).encode();
        self.submit_orders(orders, kind::AGREEMENTS, encode, call).await.map(drop)
    }

    async fn pay_and_settle(
        &self,
        group: GroupId,
        due: &[Transfer],
        call: &Call,
    ) -> Result<Payments, ServeFault> {
        let parts = batch_split::orders(&self.office.router.directory(), due).map_err(ServeFault::Refused)?;
        let answers = self.submit_parts(kind::CREATE_TRANSFERS, parts, call).await?;
        let results =
            batch_split::join(due.len(), &answers).and_then(|answer| records::unpack_results(&answer));
        let mut payments = Payments::new();
        let mut orders = Vec::with_capacity(due.len());
        for (payment, result) in due.iter().zip(results.ok_or_else(unreadable)?) {
            let status = CreateTransferStatus::from_number(result.status).ok_or_else(unreadable)?;
            payments.insert(payment.id.get(), status);
            if payment.code.get() == REST_CODE {
                continue;
            }
            let act = ReceivableAct::Settle { id: payment.id.get(), is_paid: is_paid(status) };
            orders.push(AgreementOrder {
                account_id: AccountId::ZERO,
                effective_on: BusinessDate::default(),
                act: AgreementAct::Receivable(ReceivableOrder { receivable_id: payment.user_data_128, act }),
            });
        }
        if orders.is_empty() {
            return Ok(payments);
        }
        let is_due = |payment: &&Transfer| matches!(payment.code.get(), DUE_CODE | RECOURSE_CODE);
        let is_made = |payment: &&Transfer| payments.get(&payment.id.get()).copied().is_some_and(is_paid);
        self.count_from_their_days(due.iter().filter(is_due).filter(is_made).collect(), call).await?;
        let body = Bytes::from(AgreementCommand::Orders(orders).encode());
        self.submit_to(group, kind::AGREEMENTS, body, call).await?;
        Ok(payments)
    }
}
