//! Claims and rules: nobody holds a part twice, parts add up to what was confirmed, money and claim never part, and no payment has
//! passed a rule that forbids it.
//!
//! Each claim's own history is followed once more, by hand, and everyone's money is added up from what was paid. Rules are held
//! against the payments of the shards' logs, without the shipped code that judges by them.

use crate::clients::History;
use crate::clients::trader::{ClaimAsk, Trade};
use crate::oracle::second_book::AppliedCommand;
use crate::oracle::{LOOKING, shard_of_account};
use crate::sim_cluster::SimCluster;
use crate::story::Story;
use fen_api::{records, wire};
use fen_book::agreement::command::{AgreementAct, AgreementCommand};
use fen_book::agreement::status::AgreementStatus;
use fen_book::command::kind;
use fen_book::purpose::rule::SpendingRule;
use fen_book::receivables::order::ReceivableAct;
use fen_book::receivables::status::ReceivableStatus;
use fen_book::receivables::view::{How, ReceivableView};
use fen_book::{Account, AccountFlags, AccountId, CreateTransferStatus as Status, Transfer, TransferId};
use fen_cluster::directory::Directory;
use fen_cluster::shard::crossing::orders;
use fen_raft::GroupId;
use prost::Message;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

/// Debits and credits posted.
type PostedSums = BTreeMap<AccountId, (u128, u128)>;

/// What the books of all shards have.
#[derive(Default)]
struct ClaimBooks {
    claims: BTreeMap<u128, ReceivableView>,
    money: PostedSums,
    /// Accounts of the bank's own, which earn the discount of what they buy: it is posted from there to income.
    banks: BTreeSet<AccountId>,
}

impl ClaimBooks {
    /// What an account of the bank can have earned by the claims that went through it, at least and at most. On several shards a
    /// part earns nothing where its debtor is elsewhere, and a shard's split can bring that about between any two of its handovers.
    fn gain_of(&self, account: AccountId, sim_cluster: &SimCluster) -> (i128, i128) {
        if !self.banks.contains(&account) {
            return (0, 0);
        }
        let has_one_shard = sim_cluster.shards == 1;
        let of_claim = if sim_cluster.has_grown { losses_and_gains_of } else { gain_of };
        let gains = self.claims.values().map(|claim| of_claim(claim, account));
        gains.fold((0, 0), |(least, most), (low, high)| {
            if has_one_shard { (least + low, most + high) } else { (least + low.min(0), most + high.max(0)) }
        })
    }
}

/// What was got for parts of a claim beyond what was paid for them. Parts that are still held have earned some of their discount.
fn gain_of(claim: &ReceivableView, holder: AccountId) -> (i128, i128) {
    let signed = |amount: fen_book::Amount| i128::try_from(amount.get()).unwrap_or(i128::MAX);
    let held = claim.holdings.iter().filter(|holding| holding.account_id == holder);
    let held: i128 = held.map(|holding| signed(holding.amount)).sum();
    let (mut gain, mut discounts) = (held, 0);
    for handover in claim.handovers.iter().filter(|one| !one.has_failed) {
        let is_for_money = matches!(handover.how, How::Sold | How::Paid | How::Returned);
        let worth = signed(if is_for_money { handover.price } else { handover.amount });
        if handover.from == holder && handover.how != How::Confirmed {
            gain += worth;
        }
        if handover.to == holder && handover.how != How::Paid {
            gain -= worth;
            discounts += (signed(handover.amount) - worth).max(0);
        }
    }
    (if held > 0 { gain - discounts } else { gain }, gain)
}

/// All that single handovers of a claim can have lost, and all that they can have gained.
fn losses_and_gains_of(claim: &ReceivableView, holder: AccountId) -> (i128, i128) {
    let signed = |amount: fen_book::Amount| i128::try_from(amount.get()).unwrap_or(i128::MAX);
    let for_money =
        claim.handovers.iter().filter(|one| matches!(one.how, How::Sold | How::Paid | How::Returned));
    for_money.filter(|one| !one.has_failed).fold((0, 0), |(losses, gains), one| {
        let more = signed(one.price) - signed(one.amount);
        let gain = more * (i128::from(one.from == holder) - i128::from(one.to == holder));
        (losses + gain.min(0), gains + gain.max(0))
    })
}

/// Holds what was traded against the books, as one member of each shard has them.
pub async fn judge_claims(sim_cluster: &SimCluster, history: &History) {
    let (story, trade) = (&sim_cluster.story, &history.trade);
    if trade.accounts.is_empty() {
        return;
    }
    let found = look(sim_cluster, trade).await;
    let mut money = PostedSums::new();
    for payment in &trade.payments {
        match payment.answer {
            Some(Status::Created | Status::Exists) => pay(&mut money, &payment.transfer),
            Some(refused) if is_of_rule(refused) => story.mark("a rule refused a payment"),
            Some(_refused) => {}
            None => story.fail(&format!("payment {} was never answered", payment.transfer.id)),
        }
    }
    for claim in found.claims.values() {
        if let Err(words) = follow(claim, &mut money, story) {
            story.fail(&format!("receivable {}: {words}: {claim:?}", claim.id));
        }
    }
    for account in &trade.accounts {
        let (paid, has) = (money.get(account), found.money.get(account));
        let (sum, stands) = (paid.copied().unwrap_or_default(), has.copied().unwrap_or_default());
        let beyond = |stands: u128, sum: u128| i128::try_from(stands.checked_sub(sum)?).ok();
        // Income goes from the account that bought, and a loss to it.
        let (least, most) = found.gain_of(*account, sim_cluster);
        let earned = beyond(stands.0, sum.0).zip(beyond(stands.1, sum.1)).map(|(gain, loss)| gain - loss);
        if earned.is_none_or(|earned| earned < least || earned > most) {
            let handovers =
                found.claims.values().flat_map(|claim| claim.handovers.iter().map(|one| (claim.id, one)));
            for (claim, handover) in handovers.filter(|(_, one)| [one.from, one.to].contains(account)) {
                story.line(&format!("receivable {claim}: {handover:?}"));
            }
            story.fail(&format!("money and claims part: {account} should have {paid:?} and have earned {least} to {most}, and has {has:?}"));
        }
    }
    for ask in &trade.claims {
        if let Err(words) = judge_answer(ask, &found) {
            story.fail(&format!("{words}: {ask:?}"));
        }
    }
}

fn is_of_rule(status: Status) -> bool {
    matches!(
        status,
        Status::PayeeNotAllowed
            | Status::ExceedsPaymentMax
            | Status::ExceedsTotalMax
            | Status::ExceedsPaymentsMax
    )
}

fn pay(money: &mut PostedSums, transfer: &Transfer) {
    money.entry(transfer.debit_account_id).or_default().0 += transfer.amount.get();
    money.entry(transfer.credit_account_id).or_default().1 += transfer.amount.get();
}

async fn look(sim_cluster: &SimCluster, trade: &Trade) -> ClaimBooks {
    let mut found = ClaimBooks::default();
    for shard in 1..=sim_cluster.shards {
        let honest = sim_cluster.places.iter().filter(|place| !place.disk_lied);
        let mut proposers =
            honest.filter_map(|place| place.running.as_ref()?.0.office().router.proposer(GroupId(shard)));
        let Some(proposer) = proposers.next() else { continue };
        let ids = trade.accounts.clone();
        let looked = proposer.group().peek(move |machine| {
            let book = machine.shard().book();
            let account = |id: &AccountId| Some(book.accounts().get(book.accounts().slot_of(*id)?));
            let own: Vec<&Account> = ids.iter().filter_map(account).collect();
            let is_the_banks =
                |one: &&&Account| !one.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
            let banks: Vec<AccountId> = own.iter().filter(is_the_banks).map(|one| one.id).collect();
            let money = own.iter().map(|one| (one.id, (one.debits_posted.get(), one.credits_posted.get())));
            let claims = ids.iter().flat_map(|id| book.receivables_of(*id));
            (
                money.collect::<Vec<_>>(),
                banks,
                claims.map(|claim| (claim.id, claim)).collect::<BTreeMap<_, _>>(),
            )
        });
        let Ok(Ok((money, banks, claims))) = tokio::time::timeout(LOOKING, looked).await else {
            sim_cluster.story.fail(&format!("shard {shard} lets nobody look into it"));
            continue;
        };
        found.money.extend(money);
        found.banks.extend(banks);
        for (id, claim) in claims {
            match found.claims.entry(id) {
                Entry::Vacant(new) => {
                    new.insert(claim);
                }
                Entry::Occupied(_) => {
                    sim_cluster.story.fail(&format!("receivable {id} is held on two shards"));
                }
            }
        }
    }
    found
}

/// Follows a claim from hand to hand, and what was paid for it; in words, what cannot be.
fn follow(claim: &ReceivableView, money: &mut PostedSums, story: &Story) -> Result<(), String> {
    let mut held: BTreeMap<AccountId, u128> = BTreeMap::new();
    let mut paid = 0;
    for handover in &claim.handovers {
        if handover.is_under_way {
            return Err("a payment never came to its end".to_owned());
        }
        if handover.has_failed {
            story.mark("a payment for a claim was refused");
            continue;
        }
        let amount = handover.amount.get();
        if handover.how != How::Confirmed {
            let from = held.entry(handover.from).or_default();
            *from = from.checked_sub(amount).ok_or("somebody holds a part twice")?;
        }
        if handover.how == How::Paid {
            paid += amount;
        } else {
            *held.entry(handover.to).or_default() += amount;
        }
        story.mark(match handover.how {
            How::Confirmed => "a claim was confirmed",
            How::Passed => "a part of a claim was passed on",
            How::Sold => "a part of a claim was sold",
            How::Paid => "a claim was paid when it was due",
            How::Returned => "who answered for a claim paid",
        });
        if matches!(handover.how, How::Sold | How::Paid | How::Returned) {
            let (debit_account_id, credit_account_id) = (handover.to, handover.from);
            pay(
                money,
                &Transfer {
                    debit_account_id,
                    credit_account_id,
                    amount: handover.price,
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
    let left: u128 = held.values().sum();
    if held != holdings {
        return Err(format!("its history leads to {held:?}"));
    }
    if left != claim.outstanding.get() || left + paid != claim.amount.get() {
        return Err("its parts do not add up to what was confirmed".to_owned());
    }
    Ok(())
}

/// What was acknowledged is there, and what was refused is not.
fn judge_answer(ask: &ClaimAsk, found: &ClaimBooks) -> Result<(), &'static str> {
    let answer = ask.answer.ok_or("an order was never answered")?;
    let is_done =
        matches!(answer, AgreementStatus::Receivable(ReceivableStatus::Created | ReceivableStatus::Exists));
    let claim = found.claims.get(&ask.order.receivable_id);
    let is_there = match &ask.order.act {
        ReceivableAct::Confirm { amount, .. } => claim.is_some_and(|claim| claim.amount == *amount),
        ReceivableAct::Pass(passing) | ReceivableAct::Sell { passing, .. } => {
            let mut handovers = claim.into_iter().flat_map(|claim| &claim.handovers);
            handovers.any(|handover| handover.id == passing.id && !handover.has_failed)
        }
        ReceivableAct::Settle { .. } => return Ok(()),
    };
    match (is_done, is_there) {
        (true, false) => Err("an order was acknowledged, and is not done"),
        (false, true) => Err("an order was refused, and is done"),
        (true, true) | (false, false) => Ok(()),
    }
}

/// What a firm has spent under its rule.
struct Spent {
    rule: SpendingRule,
    sum: u128,
    payments: u32,
}

/// The rules of one shard's log, as far as it has been read.
struct RuleReader<'a> {
    shard: u32,
    directory: &'a Directory,
    rules: BTreeMap<AccountId, Spent>,
    /// Payments to other shards, which may come back.
    open: BTreeMap<TransferId, Transfer>,
}

/// Holds every payment of a shard's log against the rule that its payer had then.
pub fn judge_rules(story: &Story, directory: &Directory, shard: u32, commands: &[AppliedCommand]) {
    let mut reader = RuleReader { shard, directory, rules: BTreeMap::new(), open: BTreeMap::new() };
    for told in commands {
        if let Err(words) = reader.read(told) {
            story.fail(&format!("shard {shard}: {words}"));
        }
    }
}

impl RuleReader<'_> {
    fn read(&mut self, told: &AppliedCommand) -> Result<(), String> {
        match told.kind {
            kind::AGREEMENTS => self.agree(told),
            kind::CREATE_TRANSFERS => {
                let transfers = orders::copy::<Transfer>(&told.body).unwrap_or_default();
                let results = records::unpack_results(&told.answer).unwrap_or_default();
                let done = transfers.iter().zip(results);
                let mut done = done.filter(|(_, result)| result.status == Status::Created.number());
                done.try_for_each(|(transfer, _)| self.spend(transfer))
            }
            orders::kind::OUT => {
                let transfers = orders::copy::<Transfer>(&told.body).unwrap_or_default();
                let results = orders::results(&told.answer).unwrap_or_default();
                for (transfer, (result, word)) in transfers.iter().zip(results) {
                    let is_done = result.status == Status::Created.number()
                        && matches!(word, orders::Word::Final | orders::Word::UnderWay);
                    if !is_done {
                        continue;
                    }
                    if orders::crossing_of(transfer).is_some() {
                        self.open.insert(transfer.id, *transfer);
                    }
                    // What is due of a claim is owed.
                    if !orders::is_due(transfer) {
                        self.spend(transfer)?;
                    }
                }
                Ok(())
            }
            orders::kind::DECIDE => {
                for verdict in orders::copy::<orders::Verdict>(&told.body).unwrap_or_default() {
                    let open = self.open.remove(&verdict.id).filter(|open| !orders::is_due(open));
                    let open = open.filter(|_| verdict.status() != Some(Status::Created));
                    let Some(open) = open else { continue };
                    if let Some(spent) = self.rules.get_mut(&open.debit_account_id) {
                        spent.sum = spent.sum.saturating_sub(open.amount.get());
                        spent.payments = spent.payments.saturating_sub(1);
                    }
                }
                Ok(())
            }
            _other => Ok(()),
        }
    }

    fn agree(&mut self, told: &AppliedCommand) -> Result<(), String> {
        let Ok(AgreementCommand::Orders(orders)) = AgreementCommand::decode(&told.body) else {
            return Ok(());
        };
        let results = wire::LoanReply::decode(&told.answer[..]).map_err(|error| error.to_string())?.results;
        for (order, result) in orders.into_iter().zip(results) {
            if result.name != "created" {
                continue;
            }
            if order.act == AgreementAct::EndRule {
                self.rules.remove(&order.account_id);
            } else if let AgreementAct::SetRule(rule) = order.act {
                self.rules.insert(order.account_id, Spent { rule: *rule, sum: 0, payments: 0 });
            } else if let AgreementAct::Receivable(order) = order.act
                && let ReceivableAct::Sell { passing, price } = order.act
            {
                let is_here = |account| shard_of_account(self.directory, account) == Some(self.shard);
                // Over shards the payment is in a log of its own.
                if is_here(passing.from) && is_here(passing.to) {
                    self.spend(&Transfer {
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

    fn spend(&mut self, transfer: &Transfer) -> Result<(), String> {
        let Some(spent) = self.rules.get_mut(&transfer.debit_account_id) else { return Ok(()) };
        spent.sum += transfer.amount.get();
        spent.payments += 1;
        let rule = &spent.rule;
        let exceeds = |most: Option<fen_book::Amount>, sum: u128| most.is_some_and(|most| sum > most.get());
        let forbids = (!rule.payees.is_empty() && !rule.payees.contains(&transfer.credit_account_id))
            || exceeds(rule.payment_max, transfer.amount.get())
            || exceeds(rule.total_max, spent.sum)
            || rule.payments_max.is_some_and(|most| spent.payments > most);
        if forbids {
            return Err(format!("a payment has passed a rule that forbids it: {transfer:?} under {rule:?}"));
        }
        Ok(())
    }
}
