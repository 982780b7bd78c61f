//! Deposit products, and what is agreed on accounts: products go through the directory as loan products do, so that a shard that is
//! added later has them too; the rest goes to the shard of its account.

use super::receivables::is_sale;
use super::{Call, Gateway, not_founded};
use crate::ask::ShardQuestion;
use crate::directory::command_content::CommandContent;
use crate::directory::{Directory, ProductEntry};
use crate::fault::ServeFault;
use crate::shard::kind;
use crate::shard::new_ids::{confirmed_receivable, recorded_decision};
use data_encoding::HEXLOWER;
use fen_api::wire;
use fen_book::agreement::command::{AgreementAct, AgreementCommand, AgreementOrder};
use fen_book::agreement::lending::DecidedLoan;
use fen_book::agreement::status::AgreementStatus as Status;
use fen_book::deposit::product::{DepositProduct, DepositRole, deposit_control_account};
use fen_book::home::{Home, home};
use fen_book::loan::order::LoanOrder;
use fen_book::{AccountId, Behaviour, BusinessDate};
use fen_json::report::Report;
use fen_raft::GroupId;
use std::collections::BTreeMap;

/// How the directory calls a deposit product: no loan product has such an id.
fn name_of(id: u128) -> String {
    format!("deposit/{id}")
}

fn told(status: Status) -> wire::Result {
    wire::Result { timestamp: 0, status: u32::from(status.number()), name: status.name().to_owned() }
}

/// Orders that the gateway refuses itself, by their places.
type Refusals = BTreeMap<usize, Status>;

/// The orders that go to shards.
fn without<T>(refusals: &Refusals, orders: Vec<T>) -> Vec<T> {
    let others = orders.into_iter().enumerate().filter(|(place, _)| !refusals.contains_key(place));
    others.map(|(_, order)| order).collect()
}

/// Their results, with the refusals in their places.
fn with_refusals(refusals: Refusals, mut results: Vec<wire::Result>) -> Vec<wire::Result> {
    for (place, status) in refusals {
        results.insert(place, told(status));
    }
    results
}

impl Gateway {
    /// One command, as its packed bytes say.
    pub(super) async fn agreements(
        &self,
        command: &[u8],
        call: &Call,
    ) -> Result<Vec<wire::Result>, ServeFault> {
        match AgreementCommand::decode(command).map_err(ServeFault::Refused)? {
            AgreementCommand::PutProduct(product) => {
                Ok(vec![self.put_deposit_product(&product, call).await?])
            }
            AgreementCommand::Orders(orders) => self.agree(orders, call).await,
            AgreementCommand::Lend(loans) => self.lend(loans, call).await,
        }
    }

    /// Puts a deposit product on every shard's shelf, by way of the directory.
    pub(super) async fn put_deposit_product(
        &self,
        product: &DepositProduct,
        call: &Call,
    ) -> Result<wire::Result, ServeFault> {
        let needs = if product.terms.has_later_fields() { Behaviour::FIFTH } else { Behaviour::THIRD };
        let directory = self.directory_that_knows(needs, call).await?;
        if let Some(status) = product.first_contradiction() {
            return Ok(told(status));
        }
        let command = AgreementCommand::PutProduct(Box::new(product.clone())).encode();
        let (id, ledger) = (name_of(product.id), product.ledger.get());
        let entry = ProductEntry { id, ledger, command: HEXLOWER.encode(&command) };
        let accounts =
            DepositRole::ALL.map(|role| deposit_control_account(product.id, role).get()).into_iter();
        let known = directory.products.iter().rev().find(|known| known.id == entry.id);
        let is_known = known == Some(&entry);
        match known {
            Some(known) if known.ledger != entry.ledger => return Ok(told(Status::LedgerMustNotChange)),
            None if self.has_one_of(accounts, call).await? => {
                return Ok(told(Status::ControlAccountExists));
            }
            Some(_) | None => {}
        }
        self.shelve(&entry, (!is_known).then_some(CommandContent::DepositProduct(product)), call).await?;
        Ok(told(if is_known { Status::Exists } else { Status::Created }))
    }

    /// What is agreed on accounts, each at the shard of its account.
    pub(super) async fn agree(
        &self,
        orders: Vec<AgreementOrder>,
        call: &Call,
    ) -> Result<Vec<wire::Result>, ServeFault> {
        let directory = self.directory_that_knows(Behaviour::THIRD, call).await?;
        let orders = self.with_holders(&directory, orders, call).await?;
        let content = CommandContent::Agreements(&orders);
        self.do_admitted(content, call, || self.agree_admitted(&directory, orders.clone(), call)).await
    }

    async fn agree_admitted(
        &self,
        directory: &Directory,
        orders: Vec<AgreementOrder>,
        call: &Call,
    ) -> Result<Vec<wire::Result>, ServeFault> {
        if orders.iter().any(|order| order.act.is_the_banks()) {
            return self.agree_everywhere(directory, &orders, call).await;
        }
        let mut kept = self.kept_by_parties(directory, &orders, call).await?;
        let closing = self.closes_holders(directory, &orders, call).await?;
        kept.extend(closing.into_iter().map(|place| (place, Status::CustomerHasAReceivable)));
        kept.extend(self.decided_elsewhere(directory, &orders, call).await?);
        if !kept.is_empty() {
            let results = Box::pin(self.agree_admitted(directory, without(&kept, orders), call)).await?;
            return Ok(with_refusals(kept, results));
        }
        let opens = |order: &&AgreementOrder| matches!(order.act, AgreementAct::OpenDeposit { .. });
        let dates = orders.iter().filter(opens).map(|order| order.effective_on);
        self.open_first_day(directory, dates.into_iter().find(|on| *on != BusinessDate::default()), call)
            .await?;
        let confirmed = self.confirmed_before(directory, &orders, call).await?;
        let at_home = |order: AgreementOrder| {
            // The shard that has a receivable of this id says that it does, also where somebody else is to owe the new one.
            let known = confirmed_receivable(&order).and_then(|id| confirmed.get(&id).copied());
            Ok((shard_of(directory, known.unwrap_or(order.account_id))?, order))
        };
        let orders = orders.into_iter().map(at_home).collect::<Result<Vec<_>, ServeFault>>()?;
        let has_claims = orders.iter().any(|(_, order)| matches!(order.act, AgreementAct::Receivable(_)));
        let sales = orders.iter().enumerate().filter(|(_, (_, order))| is_sale(order));
        let sales: Vec<_> = sales.map(|(place, (group, order))| (place, *group, order.clone())).collect();
        let encode = |orders| AgreementCommand::Orders(orders).encode();
        let mut results = self.submit_orders(orders, kind::AGREEMENTS, encode, call).await?;
        // A customer who has moved to another shard meanwhile was not looked for there. Asked again, each order says whether it was done.
        if has_claims && self.office.router.directory().shards.len() != directory.shards.len() {
            return Err(ServeFault::Busy);
        }
        if !sales.is_empty() && directory.shards.len() > 1 {
            self.pay_for_sales(sales, &mut results, call).await?;
        }
        Ok(results)
    }

    /// Loans that are paid out on the decisions that come with them: one command of their shard does both.
    async fn lend(&self, loans: Vec<DecidedLoan>, call: &Call) -> Result<Vec<wire::Result>, ServeFault> {
        let directory = self.directory_that_knows(Behaviour::FOURTH, call).await?;
        let decisions: Vec<AgreementOrder> = loans.iter().map(DecidedLoan::recorded).collect();
        let orders: Vec<LoanOrder> = loans.iter().map(|loan| loan.order.clone()).collect();
        self.admit(CommandContent::Agreements(&decisions), call).await?;
        if let Err(refusal) = self.admit(CommandContent::Orders(&orders), call).await {
            // The decision stands, also where the caller may not pay out or a second person has to release the loan.
            self.agree(decisions, call).await?;
            return Err(refusal);
        }
        let kept = self.decided_elsewhere(&directory, &decisions, call).await?;
        let loans = self.shards_for(&orders, call).await?.into_iter().zip(loans).collect();
        let encode = |loans| AgreementCommand::Lend(loans).encode();
        let lent = self.submit_orders(without(&kept, loans), kind::AGREEMENTS, encode, call).await;
        let lent = lent.map(|results| with_refusals(kept, results));
        self.settle_day(&lent, call).await;
        lent
    }

    /// The places of decisions under an id that another shard than their customer's has: it is unique over all shards.
    async fn decided_elsewhere(
        &self,
        directory: &Directory,
        orders: &[AgreementOrder],
        call: &Call,
    ) -> Result<Refusals, ServeFault> {
        let decided =
            orders.iter().enumerate().filter_map(|(place, order)| Some((place, recorded_decision(order)?)));
        let (places, ids): (Vec<usize>, Vec<u128>) = decided.unzip();
        let mut refusals = Refusals::new();
        if ids.is_empty() || directory.shards.len() < 2 {
            return Ok(refusals);
        }
        let question = ShardQuestion::Report(wire::Command { json: Report::Decisions(ids).line() });
        let found = self.ask_all_for::<wire::LoanDocuments>(&question, &call.of_leaders()).await?;
        for (index, place) in places.into_iter().enumerate() {
            let has_it =
                |part: &wire::LoanDocuments| part.found.get(index).is_some_and(|one| one.json.is_some());
            let holders: Vec<GroupId> =
                found.iter().filter(|(_, part)| has_it(part)).map(|(group, _)| *group).collect();
            if !holders.is_empty() && !holders.contains(&shard_of(directory, orders[place].account_id)?) {
                refusals.insert(place, Status::ExistsWithDifferentDecision);
            }
        }
        Ok(refusals)
    }

    /// What the bank itself decides, on every shard; one that is added later is part of one of them until then.
    async fn agree_everywhere(
        &self,
        directory: &Directory,
        orders: &[AgreementOrder],
        call: &Call,
    ) -> Result<Vec<wire::Result>, ServeFault> {
        let encode = |orders| AgreementCommand::Orders(orders).encode();
        let mut results = Vec::with_capacity(orders.len());
        for order in orders {
            let everywhere = directory.shards.iter().map(|shard| (GroupId(shard.group), order.clone()));
            let told = self.submit_orders(everywhere.collect(), kind::AGREEMENTS, encode, call).await?;
            // A refusal goes before what is done, and what is done now before what was done before.
            let worst = told.into_iter().max_by_key(|told| match told.name.as_str() {
                "exists" => 0,
                "created" => 1,
                _refusal => 2,
            });
            results.push(worst.ok_or_else(not_founded)?);
        }
        Ok(results)
    }
}

fn shard_of(directory: &Directory, account: AccountId) -> Result<GroupId, ServeFault> {
    let first = directory.shards.first().map(|shard| GroupId(shard.group)).ok_or_else(not_founded)?;
    match home(account) {
        Home::Slot(slot) => directory.shard_of(slot).ok_or_else(not_founded),
        Home::Everywhere if directory.shards.len() > 1 => Err(ServeFault::Refused(format!(
            "account_id: {account} is one of the bank's own, with a part on every shard: agree on a customer's account"
        ))),
        Home::Everywhere | Home::Inherited => Ok(first),
    }
}
