//! Oracle for receivables and spending rules: no part of a receivable is held twice, the parts add up to the
//! confirmed amount, money and receivable always move together, and no payment violates a spending rule.
//!
//! Each receivable's history is replayed independently, and every account's balance is recomputed from the
//! payments. Spending rules are checked against the payments in the shards' logs without using the production
//! code that enforces them.

use crate::clients::ClientHistory;
use crate::clients::trader::{SubmittedReceivableCommand, TradeFinanceHistory};
use crate::oracle::shadow_book::AppliedCommand;
use crate::oracle::{INSPECT_TIMEOUT, shard_of_account};
use crate::sim_cluster::SimCluster;
use crate::trace::RunTrace;
use fen_api::{records, wire};
use fen_book::agreement::command::{AgreementAction, AgreementCommand};
use fen_book::agreement::status::AgreementStatus;
use fen_book::receivables::order::ReceivableAction;
use fen_book::receivables::status::ReceivableStatus;
use fen_book::receivables::view::{AssignmentKind, ReceivableView};
use fen_book::restriction::rule::SpendingRule;
use fen_book::{Account, AccountFlags, AccountId, CreateTransferStatus as Status, Transfer, TransferId};
use fen_cluster::directory::Directory;
use fen_cluster::shard::cross_shard_transfer::steps;
use fen_cluster::shard::kind;
use fen_raft::GroupId;
use prost::Message;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

/// Posted debits and credits by account.
type PostedSums = BTreeMap<AccountId, (u128, u128)>;

/// The receivables and balances of all shards.
#[derive(Default)]
struct ReceivableState {
    receivables_by_id: BTreeMap<u128, ReceivableView>,
    balances: PostedSums,
    /// The bank's own accounts. They earn the discount on receivables that they buy, which is posted from
    /// them to income.
    bank_accounts: BTreeSet<AccountId>,
}

impl ReceivableState {
    /// Returns the minimum and maximum that a bank account can have earned from the receivables that passed
    /// through it. With several shards, a part earns nothing if its debtor is on another shard, and a shard
    /// split can cause that between any two of its assignments.
    fn account_gain_range(&self, account: AccountId, sim_cluster: &SimCluster) -> (i128, i128) {
        if !self.bank_accounts.contains(&account) {
            return (0, 0);
        }
        let has_one_shard = sim_cluster.highest_shard_number == 1;
        let gain_range =
            if sim_cluster.has_split_shards { losses_and_gains_of } else { receivable_gain_range };
        let gains = self.receivables_by_id.values().map(|claim| gain_range(claim, account));
        gains.fold((0, 0), |(min_gain, max_gain), (low, high)| {
            if has_one_shard {
                (min_gain + low, max_gain + high)
            } else {
                (min_gain + low.min(0), max_gain + high.max(0))
            }
        })
    }
}

/// Returns the range of proceeds from parts of a receivable in excess of their cost. Parts that are still
/// held have earned some of their discount.
fn receivable_gain_range(claim: &ReceivableView, holder: AccountId) -> (i128, i128) {
    let signed = |amount: fen_book::Amount| i128::try_from(amount.get()).unwrap_or(i128::MAX);
    let held = claim.holdings.iter().filter(|holding| holding.account_id == holder);
    let held: i128 = held.map(|holding| signed(holding.amount)).sum();
    let (mut gain, mut discounts) = (held, 0);
    for assignment in claim.handovers.iter().filter(|item| !item.has_failed) {
        let has_price =
            matches!(assignment.how, AssignmentKind::Sold | AssignmentKind::Paid | AssignmentKind::Returned);
        let value = signed(if has_price { assignment.price } else { assignment.amount });
        if assignment.from == holder && assignment.how != AssignmentKind::Confirmed {
            gain += value;
        }
        if assignment.to == holder && assignment.how != AssignmentKind::Paid {
            gain -= value;
            discounts += (signed(assignment.amount) - value).max(0);
        }
    }
    (if held > 0 { gain - discounts } else { gain }, gain)
}

/// Returns the total possible losses and the total possible gains over the individual assignments of a
/// receivable.
fn losses_and_gains_of(claim: &ReceivableView, holder: AccountId) -> (i128, i128) {
    let signed = |amount: fen_book::Amount| i128::try_from(amount.get()).unwrap_or(i128::MAX);
    let priced = claim.handovers.iter().filter(|item| {
        matches!(item.how, AssignmentKind::Sold | AssignmentKind::Paid | AssignmentKind::Returned)
    });
    priced.filter(|item| !item.has_failed).fold((0, 0), |(losses, gains), item| {
        let premium = signed(item.price) - signed(item.amount);
        let gain = premium * (i128::from(item.from == holder) - i128::from(item.to == holder));
        (losses + gain.min(0), gains + gain.max(0))
    })
}

/// Checks the recorded trades against the ledger, as read from one replica of each shard.
pub async fn check_receivables(sim_cluster: &SimCluster, history: &ClientHistory) {
    let (trace, trade) = (&sim_cluster.trace, &history.trade_finance);
    if trade.accounts.is_empty() {
        return;
    }
    let state = read_state(sim_cluster, trade).await;
    let mut balances = PostedSums::new();
    for payment in &trade.payments {
        match payment.status {
            Some(Status::Created | Status::Exists) => add_to_posted_sums(&mut balances, &payment.transfer),
            Some(rejected) if is_rule_violation(rejected) => {
                trace.record_coverage("payment rejected by a spending rule");
            }
            Some(_rejected) => {}
            None => {
                trace.record_failure(&format!("payment {} never received a response", payment.transfer.id));
            }
        }
    }
    for claim in state.receivables_by_id.values() {
        if let Err(message) = replay_receivable(claim, &mut balances, trace) {
            trace.record_failure(&format!("receivable {}: {message}: {claim:?}", claim.id));
        }
    }
    for account in &trade.accounts {
        let (paid, actual) = (balances.get(account), state.balances.get(account));
        let (expected_sum, actual_sum) =
            (paid.copied().unwrap_or_default(), actual.copied().unwrap_or_default());
        let excess =
            |actual_sum: u128, expected_sum: u128| i128::try_from(actual_sum.checked_sub(expected_sum)?).ok();
        // Income is debited from the buying account, and a loss is credited to it.
        let (min_gain, max_gain) = state.account_gain_range(*account, sim_cluster);
        let earned = excess(actual_sum.0, expected_sum.0)
            .zip(excess(actual_sum.1, expected_sum.1))
            .map(|(gain, loss)| gain - loss);
        if earned.is_none_or(|earned| earned < min_gain || earned > max_gain) {
            let assignments = state
                .receivables_by_id
                .values()
                .flat_map(|claim| claim.handovers.iter().map(|item| (claim.id, item)));
            for (claim, assignment) in assignments.filter(|(_, item)| [item.from, item.to].contains(account))
            {
                trace.log(&format!("receivable {claim}: {assignment:?}"));
            }
            trace.record_failure(&format!(
                "balances and receivables diverge: {account} should have {paid:?} and have earned \
                 {min_gain} to {max_gain}, but has {actual:?}"
            ));
        }
    }
    for request in &trade.receivable_commands {
        if let Err(message) = check_response(request, &state) {
            trace.record_failure(&format!("{message}: {request:?}"));
        }
    }
}

fn is_rule_violation(status: Status) -> bool {
    matches!(
        status,
        Status::PayeeNotAllowed
            | Status::ExceedsPaymentMax
            | Status::ExceedsTotalMax
            | Status::ExceedsPaymentsMax
    )
}

fn add_to_posted_sums(balances: &mut PostedSums, transfer: &Transfer) {
    balances.entry(transfer.debit_account_id).or_default().0 += transfer.amount.get();
    balances.entry(transfer.credit_account_id).or_default().1 += transfer.amount.get();
}

async fn read_state(sim_cluster: &SimCluster, trade: &TradeFinanceHistory) -> ReceivableState {
    let mut state = ReceivableState::default();
    for shard in 1..=sim_cluster.highest_shard_number {
        let intact_hosts = sim_cluster.hosts.iter().filter(|host| !host.is_disk_corrupted);
        let mut proposers = intact_hosts
            .filter_map(|host| host.running_node.as_ref()?.0.context().shard_router.proposer(GroupId(shard)));
        let Some(proposer) = proposers.next() else { continue };
        let ids = trade.accounts.clone();
        let inspection = proposer.group().read_local(move |machine| {
            let book = machine.shard().book();
            let account = |id: &AccountId| Some(book.accounts().get(book.accounts().slot_of(*id)?));
            let accounts: Vec<&Account> = ids.iter().filter_map(account).collect();
            let is_bank_account =
                |item: &&&Account| !item.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
            let bank_accounts: Vec<AccountId> =
                accounts.iter().filter(is_bank_account).map(|item| item.id).collect();
            let balances =
                accounts.iter().map(|item| (item.id, (item.debits_posted.get(), item.credits_posted.get())));
            let claims = ids.iter().flat_map(|id| book.receivables_of(*id));
            (
                balances.collect::<Vec<_>>(),
                bank_accounts,
                claims.map(|claim| (claim.id, claim)).collect::<BTreeMap<_, _>>(),
            )
        });
        let Ok(Ok((balances, bank_accounts, claims))) =
            tokio::time::timeout(INSPECT_TIMEOUT, inspection).await
        else {
            sim_cluster.trace.record_failure(&format!("cannot inspect shard {shard}"));
            continue;
        };
        state.balances.extend(balances);
        state.bank_accounts.extend(bank_accounts);
        for (id, claim) in claims {
            match state.receivables_by_id.entry(id) {
                Entry::Vacant(new) => {
                    new.insert(claim);
                }
                Entry::Occupied(_) => {
                    sim_cluster.trace.record_failure(&format!("receivable {id} is held on two shards"));
                }
            }
        }
    }
    state
}

/// Replays a receivable's assignments and their payments. Returns a description of any inconsistency.
fn replay_receivable(
    claim: &ReceivableView,
    balances: &mut PostedSums,
    trace: &RunTrace,
) -> Result<(), String> {
    let mut held: BTreeMap<AccountId, u128> = BTreeMap::new();
    let mut paid = 0;
    for assignment in &claim.handovers {
        if assignment.is_under_way {
            return Err("a payment never completed".to_owned());
        }
        if assignment.has_failed {
            trace.record_coverage("receivable assignment failed because its payment was rejected");
            continue;
        }
        let amount = assignment.amount.get();
        if assignment.how != AssignmentKind::Confirmed {
            let from = held.entry(assignment.from).or_default();
            *from = from.checked_sub(amount).ok_or("a holder assigned more than it held")?;
        }
        if assignment.how == AssignmentKind::Paid {
            paid += amount;
        } else {
            *held.entry(assignment.to).or_default() += amount;
        }
        trace.record_coverage(match assignment.how {
            AssignmentKind::Confirmed => "receivable confirmed",
            AssignmentKind::Passed => "receivable partly assigned",
            AssignmentKind::Sold => "receivable partly sold",
            AssignmentKind::Paid => "receivable paid at maturity",
            AssignmentKind::Returned => "recourse on a receivable paid",
        });
        if matches!(assignment.how, AssignmentKind::Sold | AssignmentKind::Paid | AssignmentKind::Returned) {
            let (debit_account_id, credit_account_id) = (assignment.to, assignment.from);
            add_to_posted_sums(
                balances,
                &Transfer {
                    debit_account_id,
                    credit_account_id,
                    amount: assignment.price,
                    ..Transfer::default()
                },
            );
        }
    }
    held.retain(|_, amount| *amount > 0);
    let mut holdings: BTreeMap<AccountId, u128> = BTreeMap::new();
    for holding in &claim.holdings {
        *holdings.entry(holding.account_id).or_default() += holding.amount.get();
    }
    let outstanding: u128 = held.values().sum();
    if held != holdings {
        return Err(format!("replaying its history gives {held:?}"));
    }
    if outstanding != claim.outstanding.get() || outstanding + paid != claim.amount.get() {
        return Err("its parts do not add up to the confirmed amount".to_owned());
    }
    Ok(())
}

/// Checks that an acknowledged command was applied and a rejected one was not.
fn check_response(request: &SubmittedReceivableCommand, state: &ReceivableState) -> Result<(), &'static str> {
    let response = request.status.ok_or("a command never received a response")?;
    let is_successful =
        matches!(response, AgreementStatus::Receivable(ReceivableStatus::Created | ReceivableStatus::Exists));
    let claim = state.receivables_by_id.get(&request.command.receivable_id);
    let is_applied = match &request.command.act {
        ReceivableAction::Confirm { amount, .. } => claim.is_some_and(|claim| claim.amount == *amount),
        ReceivableAction::Pass(passing) | ReceivableAction::Sell { passing, .. } => {
            let mut assignments = claim.into_iter().flat_map(|claim| &claim.handovers);
            assignments.any(|assignment| assignment.id == passing.id && !assignment.has_failed)
        }
        ReceivableAction::Settle { .. } => return Ok(()),
    };
    match (is_successful, is_applied) {
        (true, false) => Err("a command was acknowledged but not applied"),
        (false, true) => Err("a command was rejected but applied"),
        (true, true) | (false, false) => Ok(()),
    }
}

/// The amount that a company has spent under its spending rule.
struct SpendingRuleUsage {
    rule: SpendingRule,
    amount_spent: u128,
    payment_count: u32,
}

/// The spending rules in the part of one shard's log read so far.
struct SpendingRuleChecker<'a> {
    shard: u32,
    cluster_directory: &'a Directory,
    rule_usage_by_account: BTreeMap<AccountId, SpendingRuleUsage>,
    /// Cross-shard payments that may still be rejected.
    in_flight_payments: BTreeMap<TransferId, Transfer>,
}

/// Checks every payment in a shard's log against the payer's spending rule at that time.
pub fn check_spending_rules(
    trace: &RunTrace,
    cluster_directory: &Directory,
    shard: u32,
    commands: &[AppliedCommand],
) {
    let mut reader = SpendingRuleChecker {
        shard,
        cluster_directory,
        rule_usage_by_account: BTreeMap::new(),
        in_flight_payments: BTreeMap::new(),
    };
    for command in commands {
        if let Err(message) = reader.read(command) {
            trace.record_failure(&format!("shard {shard}: {message}"));
        }
    }
}

impl SpendingRuleChecker<'_> {
    fn read(&mut self, command: &AppliedCommand) -> Result<(), String> {
        match command.kind {
            kind::AGREEMENTS => self.read_agreements(command),
            kind::CREATE_TRANSFERS => {
                let transfers = steps::copy_unaligned_records::<Transfer>(&command.body).unwrap_or_default();
                let results = records::unpack_results(&command.response).unwrap_or_default();
                let done = transfers.iter().zip(results);
                let mut done = done.filter(|(_, result)| result.status == Status::Created.number());
                done.try_for_each(|(transfer, _)| self.record_and_check_payment(transfer))
            }
            kind::RESERVE_ON_SOURCE => {
                let transfers = steps::copy_unaligned_records::<Transfer>(&command.body).unwrap_or_default();
                let results = steps::decode_step_results(&command.response).unwrap_or_default();
                for (transfer, (result, state)) in transfers.iter().zip(results) {
                    let is_successful = result.status == Status::Created.number()
                        && matches!(
                            state,
                            steps::EventDisposition::Final | steps::EventDisposition::InFlight
                        );
                    if !is_successful {
                        continue;
                    }
                    if steps::unmark_cross_shard(transfer).is_some() {
                        self.in_flight_payments.insert(transfer.id, *transfer);
                    }
                    // Payment of a receivable that is due is an obligation, so the rule does not apply.
                    if !steps::pays_due_receivable(transfer) {
                        self.record_and_check_payment(transfer)?;
                    }
                }
                Ok(())
            }
            kind::DECIDE_ON_SOURCE => {
                for decision in
                    steps::copy_unaligned_records::<steps::LegDecision>(&command.body).unwrap_or_default()
                {
                    let in_flight = self
                        .in_flight_payments
                        .remove(&decision.transfer_id)
                        .filter(|in_flight| !steps::pays_due_receivable(in_flight));
                    let in_flight = in_flight.filter(|_| decision.status() != Some(Status::Created));
                    let Some(in_flight) = in_flight else { continue };
                    if let Some(spent) = self.rule_usage_by_account.get_mut(&in_flight.debit_account_id) {
                        spent.amount_spent = spent.amount_spent.saturating_sub(in_flight.amount.get());
                        spent.payment_count = spent.payment_count.saturating_sub(1);
                    }
                }
                Ok(())
            }
            _other => Ok(()),
        }
    }

    fn read_agreements(&mut self, command: &AppliedCommand) -> Result<(), String> {
        let Ok(AgreementCommand::Orders(orders)) = AgreementCommand::decode(&command.body) else {
            return Ok(());
        };
        let results =
            wire::LoanCommandReply::decode(&command.response[..]).map_err(|error| error.to_string())?.results;
        for (order, result) in orders.into_iter().zip(results) {
            if result.name != "created" {
                continue;
            }
            if order.act == AgreementAction::EndRule {
                self.rule_usage_by_account.remove(&order.account_id);
            } else if let AgreementAction::SetRule(rule) = order.act {
                self.rule_usage_by_account.insert(
                    order.account_id,
                    SpendingRuleUsage { rule: *rule, amount_spent: 0, payment_count: 0 },
                );
            } else if let AgreementAction::Receivable(order) = order.act
                && let ReceivableAction::Sell { passing, price } = order.act
            {
                let is_local =
                    |account| shard_of_account(self.cluster_directory, account) == Some(self.shard);
                // Across shards, the payment appears as a separate log entry.
                if is_local(passing.from) && is_local(passing.to) {
                    self.record_and_check_payment(&Transfer {
                        debit_account_id: passing.to,
                        credit_account_id: passing.from,
                        amount: price,
                        ..Transfer::default()
                    })?;
                }
            }
        }
        Ok(())
    }

    fn record_and_check_payment(&mut self, transfer: &Transfer) -> Result<(), String> {
        let Some(spent) = self.rule_usage_by_account.get_mut(&transfer.debit_account_id) else {
            return Ok(());
        };
        spent.amount_spent += transfer.amount.get();
        spent.payment_count += 1;
        let rule = &spent.rule;
        let exceeds =
            |limit: Option<fen_book::Amount>, sum: u128| limit.is_some_and(|limit| sum > limit.get());
        let violates_rule = (!rule.payees.is_empty() && !rule.payees.contains(&transfer.credit_account_id))
            || exceeds(rule.payment_max, transfer.amount.get())
            || exceeds(rule.total_max, spent.amount_spent)
            || rule.payments_max.is_some_and(|limit| spent.payment_count > limit);
        if violates_rule {
            return Err(format!("a payment violated its spending rule: {transfer:?} under {rule:?}"));
        }
        Ok(())
    }
}
