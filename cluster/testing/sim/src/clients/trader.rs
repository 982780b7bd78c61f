//! Clients who trade in claims: firms confirm what they owe, pass parts on and sell them, pay each other under rules, and due days
//! come while everybody else goes on.
//!
//! All of it is in a currency of its own, so that the naive model of payments need not know it; `oracle/claims.rs` judges it.

use super::lender::Lender;
use super::{Calls, SimClient, lock, status_of};
use crate::sim_cluster::first_day;
use fen_api::{answers, records, wire};
use fen_book::agreement::command::{AgreementAct, AgreementCommand, AgreementOrder};
use fen_book::agreement::status::AgreementStatus;
use fen_book::purpose::rule::SpendingRule;
use fen_book::receivables::order::{LateTerms, Passing, ReceivableAct, ReceivableOrder};
use fen_book::receivables::status::ReceivableStatus;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, BusinessDate, Code, CreateTransferStatus, LedgerCode, Transfer,
};
use fen_terms::Day;
use std::collections::BTreeMap;

/// The currency of all that is traded.
pub const EUR: LedgerCode = LedgerCode::new(978);
/// Firms of one trader, beside the bank's desk, which buys whatever it is offered.
const FIRMS: u64 = 6;
/// Every claim is due within so many days.
const DUE_WITHIN_DAYS: u64 = 25;

/// A payment of a firm.
#[derive(Clone, Debug)]
pub struct FirmPayment {
    /// As it was sent.
    pub transfer: Transfer,
    /// Its answer.
    pub answer: Option<CreateTransferStatus>,
}

/// An order about a claim.
#[derive(Clone, Debug)]
pub struct ClaimAsk {
    /// As it was sent.
    pub order: ReceivableOrder,
    /// Its answer.
    pub answer: Option<AgreementStatus>,
}

/// All that traders know.
#[derive(Default, Debug)]
pub struct Trade {
    /// Firms and desks.
    pub accounts: Vec<AccountId>,
    /// Payments, in the order of asking.
    pub payments: Vec<FirmPayment>,
    /// Orders about claims, in the order of asking.
    pub claims: Vec<ClaimAsk>,
}

/// One trader.
pub struct Trader {
    desk: Lender,
    debtors: BTreeMap<u128, AccountId>,
    /// Who holds how much of which claim, as far as answers say.
    held: BTreeMap<(u128, AccountId), u64>,
}

impl Trader {
    /// A trader who has done nothing yet.
    pub fn new(client: SimClient) -> Self {
        Self { desk: Lender::new(client), debtors: BTreeMap::new(), held: BTreeMap::new() }
    }

    /// So many things, one after another.
    pub async fn live(mut self, things: u64) {
        self.open_accounts().await;
        self.desk.close(first_day().get() - 1).await;
        for firm in 1..=FIRMS {
            self.pay(self.account(0), self.account(firm)).await;
        }
        for _thing in 0..things {
            let pause = self.desk.client.dice.pause(0, 400);
            tokio::time::sleep(pause).await;
            let (one, other) = (self.firm(), self.firm());
            match self.desk.client.dice.below(16) {
                0 => self.pay(self.account(0), one).await,
                1 | 2 => self.rule(one).await,
                3..=5 => self.pay(one, other).await,
                6 | 7 => self.confirm(one, other).await,
                15 => {
                    let days = i32::try_from(self.desk.client.dice.within(0, 10)).unwrap_or(0);
                    self.desk.close(self.desk.today.get() + days).await;
                }
                _hands_on => self.hand_on().await,
            }
        }
    }

    /// After everybody else: all claims come to their due day, and what a node that failed has left is taken up.
    pub async fn finish(client: SimClient) {
        let mut desk = Lender::new(client);
        desk.close(first_day().get() - 1).await;
        desk.close(desk.today.get() + i32::try_from(DUE_WITHIN_DAYS).unwrap_or(0) + 1).await;
        desk.close(desk.today.get()).await;
    }

    /// The desk is number 0.
    fn account(&self, number: u64) -> AccountId {
        AccountId::new(u128::from(1_000 * self.desk.client.number + number) << 64 | 0b1011)
    }

    fn firm(&mut self) -> AccountId {
        let number = self.desk.client.dice.within(1, FIRMS);
        self.account(number)
    }

    async fn open_accounts(&mut self) {
        let ids: Vec<AccountId> = (0..=FIRMS).map(|number| self.account(number)).collect();
        let account = |(number, id): (usize, &AccountId)| Account {
            id: *id,
            ledger: EUR,
            code: Code::new(1),
            flags: if number == 0 {
                AccountFlags::NONE
            } else {
                AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS
            },
            ..Account::default()
        };
        let accounts: Vec<Account> = ids.iter().enumerate().map(account).collect();
        self.desk.client.open(&accounts).await;
        lock(&self.desk.client.street.history).trade.accounts.extend(ids);
    }

    async fn pay(&mut self, payer: AccountId, payee: AccountId) {
        let client = &mut self.desk.client;
        let transfer = Transfer {
            id: client.id(),
            debit_account_id: payer,
            credit_account_id: payee,
            amount: Amount::new(u128::from(client.dice.within(1, 2_000))),
            ledger: EUR,
            code: Code::new(1),
            ..Transfer::default()
        };
        let place = {
            let mut history = lock(&client.street.history);
            history.trade.payments.push(FirmPayment { transfer, answer: None });
            history.trade.payments.len() - 1
        };
        let records = records::pack_transfers(&[transfer]);
        let message = wire::PackedBatch { kind: wire::RecordKind::Transfers.into(), records };
        let reply = client
            .ask(|counter| {
                let message = message.clone();
                async move { counter.gateway.submit_packed(message).await }
            })
            .await;
        let results = records::unpack_results(&reply.results).unwrap_or_default();
        let answer = results.first().and_then(|result| status_of(*result));
        lock(&client.street.history).trade.payments[place].answer = answer;
    }

    /// A firm may pay a few others only, so much and so often; or anybody again.
    async fn rule(&mut self, firm: AccountId) {
        let payees = (0..self.desk.client.dice.below(4)).map(|_| self.firm()).collect();
        let dice = &mut self.desk.client.dice;
        let mut most = |likely: u64, to: u64| dice.happens(likely).then(|| dice.within(1, to));
        let amount = |most: Option<u64>| most.map(|most| Amount::new(u128::from(most)));
        let rule = SpendingRule {
            payees,
            payment_max: amount(most(400_000, 2_000)),
            total_max: amount(most(400_000, 4_000)),
            payments_max: most(300_000, 4).and_then(|most| u32::try_from(most).ok()),
            ..SpendingRule::default()
        };
        let act = if most(200_000, 1).is_some() {
            AgreementAct::EndRule
        } else {
            AgreementAct::SetRule(Box::new(rule))
        };
        self.agree(vec![(firm, act)]).await;
    }

    async fn agree(&mut self, acts: Vec<(AccountId, AgreementAct)>) -> Vec<AgreementStatus> {
        let order =
            |(account_id, act)| AgreementOrder { account_id, effective_on: BusinessDate::default(), act };
        let command = AgreementCommand::Orders(acts.into_iter().map(order).collect()).encode();
        let message = wire::LoanBatch { command };
        let reply = self
            .desk
            .client
            .ask(|counter| {
                let message = message.clone();
                async move { counter.gateway.lend(message).await }
            })
            .await;
        let statuses = reply.results.iter().map(|result| Some(answers::deposit(result)?.status));
        let statuses: Option<Vec<AgreementStatus>> = statuses.collect();
        if statuses.is_none() {
            self.desk.client.street.story.fail(&format!("an agreement is answered oddly: {reply:?}"));
        }
        statuses.unwrap_or_default()
    }

    /// Sends orders about claims, and notes who holds what by their answers.
    async fn order(&mut self, orders: Vec<(AccountId, ReceivableOrder)>) {
        let first = {
            let mut history = lock(&self.desk.client.street.history);
            let first = history.trade.claims.len();
            let asks = orders.iter().map(|(_, order)| ClaimAsk { order: order.clone(), answer: None });
            history.trade.claims.extend(asks);
            first
        };
        let acts = orders.iter().cloned().map(|(debtor, order)| (debtor, AgreementAct::Receivable(order)));
        let statuses = self.agree(acts.collect()).await;
        for (place, ((debtor, order), status)) in orders.into_iter().zip(statuses).enumerate() {
            lock(&self.desk.client.street.history).trade.claims[first + place].answer = Some(status);
            let is_done = matches!(
                status,
                AgreementStatus::Receivable(ReceivableStatus::Created | ReceivableStatus::Exists)
            );
            if !is_done {
                continue;
            }
            let claim = order.receivable_id;
            let (from, to, amount) = match order.act {
                ReceivableAct::Confirm { supplier, amount, .. } => {
                    self.debtors.insert(claim, debtor);
                    (debtor, supplier, amount)
                }
                ReceivableAct::Pass(passing) | ReceivableAct::Sell { passing, .. } => {
                    (passing.from, passing.to, passing.amount)
                }
                ReceivableAct::Settle { .. } => continue,
            };
            let amount = u64::try_from(amount.get()).unwrap_or(0);
            let held = self.held.entry((claim, from)).or_default();
            *held = held.saturating_sub(amount);
            *self.held.entry((claim, to)).or_default() += amount;
        }
    }

    async fn confirm(&mut self, debtor: AccountId, supplier: AccountId) {
        let client = &mut self.desk.client;
        let days = i32::try_from(client.dice.below(DUE_WITHIN_DAYS)).unwrap_or(0);
        let due_on = Day::from_number(self.desk.today.get() + days).unwrap_or(Day::MAX);
        let amount = Amount::new(u128::from(client.dice.within(1, 3_000)));
        let penalty_rate = if client.dice.happens(500_000) { 180_000 } else { 0 };
        let late = LateTerms { penalty_rate, product_id: 0 };
        let is_elsewhere = client.dice.happens(500_000);
        let act = ReceivableAct::Confirm { supplier, amount, due_on, is_elsewhere, late };
        let order = ReceivableOrder { receivable_id: client.id().get(), act };
        self.order(vec![(debtor, order)]).await;
    }

    /// One or two parts are passed on or sold: mostly what somebody has, now and then more, or another one's.
    async fn hand_on(&mut self) {
        let mut orders = Vec::new();
        for _order in 0..self.desk.client.dice.within(1, 2) {
            let held: Vec<((u128, AccountId), u64)> = self
                .held
                .iter()
                .filter(|(_, amount)| **amount > 0)
                .map(|(of, amount)| (*of, *amount))
                .collect();
            if held.is_empty() {
                return;
            }
            let ((claim, holder), amount) = held[self.desk.client.dice.index(held.len())];
            let (other, to) = (self.firm(), self.firm());
            let desk = self.account(0);
            let client = &mut self.desk.client;
            let amount = client.dice.within(1, amount + amount / 8);
            let passing = Passing {
                id: client.id().get(),
                from: if client.dice.happens(50_000) { other } else { holder },
                to: if client.dice.happens(300_000) { desk } else { to },
                amount: Amount::new(u128::from(amount)),
                with_recourse: client.dice.happens(400_000),
                is_elsewhere: client.dice.happens(500_000),
            };
            let act = if client.dice.happens(600_000) {
                let price = Amount::new(u128::from(client.dice.within(amount.div_ceil(2), amount)));
                ReceivableAct::Sell { passing, price }
            } else {
                ReceivableAct::Pass(passing)
            };
            let debtor = self.debtors.get(&claim).copied().filter(|_| client.dice.happens(500_000));
            let order = ReceivableOrder { receivable_id: claim, act };
            orders.push((debtor.unwrap_or(AccountId::ZERO), order));
        }
        self.order(orders).await;
    }
}
