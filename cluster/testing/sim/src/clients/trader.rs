//! Clients that trade receivables. Firms confirm their debts, assign and sell parts of receivables, and pay
//! each other under spending rules, while due dates pass and other clients keep running.
//!
//! Trading uses a separate currency, so that the naive payment model can ignore it. `oracle/receivables.rs` checks
//! it.

use super::lender::Lender;
use super::{GatewayCalls, SimClient, decode_transfer_status, lock_ignoring_poison};
use crate::sim_cluster::first_day;
use fen_api::{records, replies, wire};
use fen_book::agreement::command::{AgreementAction, AgreementCommand, AgreementOperation};
use fen_book::agreement::status::AgreementStatus;
use fen_book::home::home;
use fen_book::receivables::order::{
    LatePaymentTerms, ReceivableAction, ReceivableAssignment, ReceivableOperation,
};
use fen_book::receivables::status::ReceivableStatus;
use fen_book::restriction::rule::SpendingRule;
use fen_book::{
    Account, AccountFlags, AccountId, Amount, BusinessDate, Code, CreateTransferStatus, LedgerCode,
    ProductNumber, Transfer,
};
use fen_terms::Day;
use std::collections::BTreeMap;

/// The currency of all trading.
pub const EUR: LedgerCode = LedgerCode::new(978);
/// Number of firms per trader, not counting the bank's factoring desk, which buys every receivable offered.
const FIRMS_PER_TRADER: u64 = 6;
/// Maximum number of days until a receivable is due.
const RECEIVABLE_TERM_DAYS_MAX: u64 = 25;

/// A payment made by a firm.
#[derive(Clone, Debug)]
pub struct FirmPayment {
    /// The transfer as sent.
    pub transfer: Transfer,
    /// The status, once received.
    pub status: Option<CreateTransferStatus>,
}

/// A submitted receivable command.
#[derive(Clone, Debug)]
pub struct SubmittedReceivableCommand {
    /// The command as sent.
    pub command: ReceivableOperation,
    /// The status, once received.
    pub status: Option<AgreementStatus>,
}

/// Everything that the traders have observed.
#[derive(Default, Debug)]
pub struct TradeFinanceHistory {
    /// The accounts of firms and factoring desks.
    pub accounts: Vec<AccountId>,
    /// All payments, in request order.
    pub payments: Vec<FirmPayment>,
    /// All receivable commands, in request order.
    pub receivable_commands: Vec<SubmittedReceivableCommand>,
}

/// A trading client.
pub struct TradeFinanceClient {
    lending_client: Lender,
    debtor_by_receivable: BTreeMap<u128, AccountId>,
    /// Each holder's share of each receivable, according to the responses received.
    receivable_holdings: BTreeMap<(u128, AccountId), u64>,
}

impl TradeFinanceClient {
    /// Creates a trader with no receivables.
    pub fn new(client: SimClient) -> Self {
        Self {
            lending_client: Lender::new(client),
            debtor_by_receivable: BTreeMap::new(),
            receivable_holdings: BTreeMap::new(),
        }
    }

    /// Performs the given number of operations sequentially.
    pub async fn run(mut self, operations: u64) {
        self.open_accounts().await;
        self.lending_client.close_days(first_day().get() - 1).await;
        for firm in 1..=FIRMS_PER_TRADER {
            self.pay(self.account(0), self.account(firm)).await;
        }
        for _operation in 0..operations {
            let pause = self.lending_client.client.rng.random_duration(0, 400);
            tokio::time::sleep(pause).await;
            let (first_firm, other_firm) = (self.random_firm(), self.random_firm());
            match self.lending_client.client.rng.below(16) {
                0 => self.pay(self.account(0), first_firm).await,
                1 | 2 => self.change_spending_rule(first_firm).await,
                3..=5 => self.pay(first_firm, other_firm).await,
                6 | 7 => self.confirm(first_firm, other_firm).await,
                15 => {
                    let days = i32::try_from(self.lending_client.client.rng.between(0, 10)).unwrap_or(0);
                    self.lending_client.close_days(self.lending_client.business_date.get() + days).await;
                }
                _assignment => self.assign_or_sell_receivables().await,
            }
        }
    }

    /// Runs after all other clients: advances past every due date and resumes any work that a failed node
    /// left unfinished.
    pub async fn finish(client: SimClient) {
        let mut lender = Lender::new(client);
        lender.close_days(first_day().get() - 1).await;
        lender
            .close_days(lender.business_date.get() + i32::try_from(RECEIVABLE_TERM_DAYS_MAX).unwrap_or(0) + 1)
            .await;
        lender.close_days(lender.business_date.get()).await;
    }

    /// Returns a firm's account. Number 0 is the factoring desk, which is always on the shard of firm 1.
    fn account(&self, number: u64) -> AccountId {
        let of_customer = |customer: u64| AccountId::new(u128::from(customer) << 64 | 0b1011);
        let first = 1_000 * self.lending_client.client.client_number;
        if number > 0 {
            return of_customer(first + number);
        }
        let mut candidates = (first << 32..u64::MAX).map(of_customer);
        candidates
            .find(|id| home(*id) == home(of_customer(first + 1)))
            .expect("every slot has many customers")
    }

    fn random_firm(&mut self) -> AccountId {
        let number = self.lending_client.client.rng.between(1, FIRMS_PER_TRADER);
        self.account(number)
    }

    async fn open_accounts(&mut self) {
        let ids: Vec<AccountId> = (0..=FIRMS_PER_TRADER).map(|number| self.account(number)).collect();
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
        self.lending_client.client.open(&accounts).await;
        lock_ignoring_poison(&self.lending_client.client.context.history).trade_finance.accounts.extend(ids);
    }

    async fn pay(&mut self, payer: AccountId, payee: AccountId) {
        let client = &mut self.lending_client.client;
        let transfer = Transfer {
            id: client.next_id(),
            debit_account_id: payer,
            credit_account_id: payee,
            amount: Amount::new(u128::from(client.rng.between(1, 2_000))),
            ledger: EUR,
            code: Code::new(1),
            ..Transfer::default()
        };
        let index = {
            let mut history = lock_ignoring_poison(&client.context.history);
            history.trade_finance.payments.push(FirmPayment { transfer, status: None });
            history.trade_finance.payments.len() - 1
        };
        let records = records::pack_transfers(&[transfer]);
        let message = wire::PackedBatch { kind: wire::PackedRecordKind::Transfers.into(), records };
        let reply = client
            .call_with_retry(|endpoint| {
                let message = message.clone();
                async move { endpoint.gateway.submit_packed(message).await }
            })
            .await;
        let results = records::unpack_results(&reply.results).unwrap_or_default();
        let status = results.first().and_then(|result| decode_transfer_status(*result));
        lock_ignoring_poison(&client.context.history).trade_finance.payments[index].status = status;
    }

    /// Sets a random spending rule that limits a firm's payees, amounts and number of payments, or removes
    /// the rule.
    async fn change_spending_rule(&mut self, firm: AccountId) {
        let payees = (0..self.lending_client.client.rng.below(4)).map(|_| self.random_firm()).collect();
        let rng = &mut self.lending_client.client.rng;
        let mut random_limit =
            |probability_ppm: u64, to: u64| rng.chance(probability_ppm).then(|| rng.between(1, to));
        let amount = |random_limit: Option<u64>| {
            random_limit.map(|random_limit| Amount::new(u128::from(random_limit)))
        };
        let rule = SpendingRule {
            payees,
            payment_max: amount(random_limit(400_000, 2_000)),
            total_max: amount(random_limit(400_000, 4_000)),
            payments_max: random_limit(300_000, 4).and_then(|random_limit| u32::try_from(random_limit).ok()),
            ..SpendingRule::default()
        };
        let operation = if random_limit(200_000, 1).is_some() {
            AgreementAction::EndRule
        } else {
            AgreementAction::SetRule(Box::new(rule))
        };
        self.submit_agreements(vec![(firm, operation)]).await;
    }

    async fn submit_agreements(
        &mut self,
        operations: Vec<(AccountId, AgreementAction)>,
    ) -> Vec<AgreementStatus> {
        let order = |(account_id, operation)| AgreementOperation {
            account_id,
            effective_on: BusinessDate::default(),
            act: operation,
        };
        let command = AgreementCommand::Orders(operations.into_iter().map(order).collect()).encode();
        let message = wire::PackedLoanCommand { command };
        let reply = self
            .lending_client
            .client
            .call_with_retry(|endpoint| {
                let message = message.clone();
                async move { endpoint.gateway.submit_loans(message).await }
            })
            .await;
        let statuses =
            reply.results.iter().map(|result| Some(replies::decode_agreement_result(result)?.status));
        let statuses: Option<Vec<AgreementStatus>> = statuses.collect();
        if statuses.is_none() {
            self.lending_client
                .client
                .context
                .trace
                .record_failure(&format!("unexpected reply to an agreement command: {reply:?}"));
        }
        statuses.unwrap_or_default()
    }

    /// Sends receivable commands and updates the holdings from the results.
    async fn submit_receivable_commands(&mut self, commands: Vec<(AccountId, ReceivableOperation)>) {
        let first = {
            let mut history = lock_ignoring_poison(&self.lending_client.client.context.history);
            let first = history.trade_finance.receivable_commands.len();
            let submitted = commands
                .iter()
                .map(|(_, order)| SubmittedReceivableCommand { command: order.clone(), status: None });
            history.trade_finance.receivable_commands.extend(submitted);
            first
        };
        let operations =
            commands.iter().cloned().map(|(debtor, order)| (debtor, AgreementAction::Receivable(order)));
        let statuses = self.submit_agreements(operations.collect()).await;
        for (index, ((debtor, order), status)) in commands.into_iter().zip(statuses).enumerate() {
            lock_ignoring_poison(&self.lending_client.client.context.history)
                .trade_finance
                .receivable_commands[first + index]
                .status = Some(status);
            let is_applied = matches!(
                status,
                AgreementStatus::Receivable(ReceivableStatus::Created | ReceivableStatus::Exists)
            );
            if !is_applied {
                continue;
            }
            let claim = order.receivable_id;
            let (from, to, amount) = match order.act {
                ReceivableAction::Confirm { supplier, amount, .. } => {
                    self.debtor_by_receivable.insert(claim, debtor);
                    (debtor, supplier, amount)
                }
                ReceivableAction::Pass(assignment) | ReceivableAction::Sell { passing: assignment, .. } => {
                    (assignment.from, assignment.to, assignment.amount)
                }
                ReceivableAction::Settle { .. } => continue,
            };
            let amount = u64::try_from(amount.get()).unwrap_or(0);
            let holding = self.receivable_holdings.entry((claim, from)).or_default();
            *holding = holding.saturating_sub(amount);
            *self.receivable_holdings.entry((claim, to)).or_default() += amount;
        }
    }

    async fn confirm(&mut self, debtor: AccountId, supplier: AccountId) {
        let client = &mut self.lending_client.client;
        let days = i32::try_from(client.rng.below(RECEIVABLE_TERM_DAYS_MAX)).unwrap_or(0);
        let due_on = Day::from_number(self.lending_client.business_date.get() + days).unwrap_or(Day::MAX);
        let amount = Amount::new(u128::from(client.rng.between(1, 3_000)));
        let penalty_rate = if client.rng.chance(500_000) { 180_000 } else { 0 };
        let late_terms = LatePaymentTerms { penalty_rate, product_id: ProductNumber::ZERO };
        let is_elsewhere = client.rng.chance(500_000);
        let operation =
            ReceivableAction::Confirm { supplier, amount, due_on, is_elsewhere, late: late_terms };
        let order = ReceivableOperation { receivable_id: client.next_id().get(), act: operation };
        self.submit_receivable_commands(vec![(debtor, order)]).await;
    }

    /// Assigns or sells one or two parts of receivables. Most are valid; some exceed the holding or name the
    /// wrong holder.
    async fn assign_or_sell_receivables(&mut self) {
        let mut commands = Vec::new();
        for _command in 0..self.lending_client.client.rng.between(1, 2) {
            let holdings: Vec<((u128, AccountId), u64)> = self
                .receivable_holdings
                .iter()
                .filter(|(_, amount)| **amount > 0)
                .map(|(key, amount)| (*key, *amount))
                .collect();
            if holdings.is_empty() {
                return;
            }
            let ((claim, holder), amount) =
                holdings[self.lending_client.client.rng.random_index(holdings.len())];
            let (other_firm, to) = (self.random_firm(), self.random_firm());
            let factor = self.account(0);
            let client = &mut self.lending_client.client;
            let amount = client.rng.between(1, amount + amount / 8);
            let assignment = ReceivableAssignment {
                id: client.next_id().get(),
                from: if client.rng.chance(50_000) { other_firm } else { holder },
                to: if client.rng.chance(300_000) { factor } else { to },
                amount: Amount::new(u128::from(amount)),
                with_recourse: client.rng.chance(400_000),
                is_elsewhere: client.rng.chance(500_000),
            };
            let operation = if client.rng.chance(600_000) {
                // The desk can buy at a discount only on the debtor's shard.
                let is_near =
                    self.debtor_by_receivable.get(&claim).is_some_and(|debtor| home(*debtor) == home(factor));
                let price_min = if assignment.to == factor && !is_near { amount } else { amount.div_ceil(2) };
                let price = Amount::new(u128::from(client.rng.between(price_min, amount)));
                ReceivableAction::Sell { passing: assignment, price }
            } else {
                ReceivableAction::Pass(assignment)
            };
            let debtor =
                self.debtor_by_receivable.get(&claim).copied().filter(|_| client.rng.chance(500_000));
            let order = ReceivableOperation { receivable_id: claim, act: operation };
            commands.push((debtor.unwrap_or(AccountId::ZERO), order));
        }
        self.submit_receivable_commands(commands).await;
    }
}
