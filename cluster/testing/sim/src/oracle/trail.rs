//! What was done, shard by shard: put together from the clients' answers, and for transfers between shards from the
//! records that their steps have left.
//!
//! **Invariants.** A payment that crosses has one record on each side, of one amount, or none and is refused on both. What only reserves, and
//! what set out before payments had one record, has one reservation, at most one leg, and at most one end of either; where
//! the leg moved money, both sides moved the same; where it was refused, or the reservation has lapsed, both sides
//! released theirs. Whatever contradicts this, or the client's answer, is a failure of the run.

use crate::clients::{AskedTransfer, ENDS, History, status_of};
use crate::oracle::shard_of_account;
use crate::sim_cluster::SimCluster;
use crate::story::Story;
use fen_book::clearing::{Step, clearing_account, step_id};
use fen_book::{
    AccountId, CreateTransferStatus as Status, Stamp, TimeoutSeconds, Transfer, TransferFlags, TransferId,
};
use fen_cluster::directory::Directory;
use fen_raft::GroupId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long a node may take to let somebody look into its machine.
const LOOKING: Duration = Duration::from_secs(10);

/// What one shard's book was asked, and what it must have said.
#[derive(Clone, Debug)]
pub struct TrailEvent {
    /// The stamp of the last of them. A refused leg leaves the stamp of the transfer before it.
    pub stamp: Stamp,
    /// A chain, or a transfer that stands alone, as the book was asked.
    pub transfers: Vec<Transfer>,
    /// The book's words.
    pub expected: Vec<Status>,
    /// When the client asked and was answered, in virtual milliseconds; nobody asks for what lapses.
    pub window: Option<(u64, u64)>,
    /// Whether it left a mark behind another record instead of a record.
    pub is_mark: bool,
}

/// A payment to another shard: reserved at a moment that no record tells, until its payee's shard had decided.
#[derive(Clone, Copy, Debug)]
pub struct SentPayment {
    /// Who paid.
    pub payer: AccountId,
    /// How much.
    pub amount: u128,
    /// When the client asked and was answered, in virtual milliseconds.
    pub window: (u64, u64),
    /// The stamp of its record; none where it was refused.
    pub posted: Option<Stamp>,
}

/// See the module.
#[derive(Default, Debug)]
pub struct Trail {
    /// By shard, in the order of its log.
    pub events: BTreeMap<u32, Vec<TrailEvent>>,
    /// By payer's shard, what had one record on each side.
    pub sent: BTreeMap<u32, Vec<SentPayment>>,
    /// For each order under which stamp it was posted, if it was.
    pub posted: Vec<Option<Stamp>>,
}

/// Where an order goes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum OrderRoute {
    On(u32),
    Across(u32, u32),
}

fn clearing(source: u32, target: u32, transfer: &Transfer) -> AccountId {
    clearing_account(source, target, transfer.ledger).unwrap_or(AccountId::ZERO)
}

struct Tracer<'a> {
    story: &'a Story,
    history: &'a History,
    directory: &'a Directory,
    records: BTreeMap<(u32, TransferId), Transfer>,
    /// By reservation, the order that posted or voided it.
    ended_by: BTreeMap<TransferId, usize>,
    trail: Trail,
}

/// Follows every order.
pub async fn follow(sim_cluster: &SimCluster, history: &History) -> Trail {
    let Some(place) = sim_cluster.places.iter().find_map(|place| place.running.as_ref()) else {
        return Trail::default();
    };
    let directory = place.0.office().router.directory();
    let mut tracer = Tracer {
        story: &sim_cluster.story,
        history,
        directory: &directory,
        records: BTreeMap::new(),
        ended_by: BTreeMap::new(),
        trail: Trail { posted: vec![None; history.orders.len()], ..Trail::default() },
    };
    if sim_cluster.has_grown {
        tracer.believe_answers();
        return tracer.trail;
    }
    let mut steps = BTreeSet::new();
    for order in &history.orders {
        if let Some(OrderRoute::Across(source, target)) = tracer.way(&order.transfer) {
            let id = order.transfer.id;
            steps.extend([(source, id), (source, step_id(id, Step::Settle)), (target, id)]);
            steps.extend([(target, step_id(id, Step::Leg)), (target, step_id(id, Step::LegEnd))]);
        }
    }
    tracer.records = records_of(sim_cluster, &steps).await;
    for (place, order) in history.orders.iter().enumerate() {
        let status = order.answer.and_then(|(_, result)| status_of(result));
        if order.transfer.flags.intersects(ENDS) && matches!(status, Some(Status::Created | Status::Exists)) {
            tracer.ended_by.insert(order.transfer.pending_id, place);
        }
    }
    for (place, order) in history.orders.iter().enumerate() {
        if order.chain.start == place {
            tracer.trace(&history.orders[order.chain.clone()], place);
        }
    }
    for events in tracer.trail.events.values_mut() {
        events.sort_by_key(|event| (event.stamp, event.is_mark));
    }
    tracer.trail
}

/// The records that steps have left, as one member of each shard has them.
async fn records_of(
    sim_cluster: &SimCluster,
    steps: &BTreeSet<(u32, TransferId)>,
) -> BTreeMap<(u32, TransferId), Transfer> {
    let mut records = BTreeMap::new();
    for shard in 1..=sim_cluster.shards {
        let ids: Vec<TransferId> = steps.iter().filter(|(of, _)| *of == shard).map(|(_, id)| *id).collect();
        let honest = sim_cluster.places.iter().filter(|place| !place.disk_lied);
        let mut proposers =
            honest.filter_map(|place| place.running.as_ref()?.0.office().router.proposer(GroupId(shard)));
        let Some(proposer) = proposers.next() else { continue };
        let looked = proposer.group().peek(move |machine| {
            let found = |id: TransferId| (id, machine.shard().find_record(id).ok().flatten());
            ids.into_iter().map(found).collect::<Vec<_>>()
        });
        match tokio::time::timeout(LOOKING, looked).await {
            Ok(Ok(found)) => {
                let there = found.into_iter().filter_map(|(id, record)| Some(((shard, id), record?)));
                records.extend(there);
            }
            Ok(Err(_)) | Err(_) => sim_cluster.story.fail(&format!("shard {shard} lets nobody look into it")),
        }
    }
    records
}

impl Tracer<'_> {
    fn way(&self, transfer: &Transfer) -> Option<OrderRoute> {
        let shard = |account| shard_of_account(self.directory, account);
        match (shard(transfer.debit_account_id), shard(transfer.credit_account_id)) {
            (Some(source), Some(target)) if source != target => Some(OrderRoute::Across(source, target)),
            (Some(shard), _) | (None, Some(shard)) => Some(OrderRoute::On(shard)),
            (None, None) => None,
        }
    }

    fn add(&mut self, shard: u32, event: TrailEvent) {
        self.trail.events.entry(shard).or_default().push(event);
    }

    fn fail(&self, transfer: &Transfer, words: &str) {
        self.story.fail(&format!("transfer {}: {words}", transfer.id.get()));
    }

    /// Where customers have moved to another shard, nobody can say by today's directory which shard was asked: only what was
    /// posted is known, not in which order.
    fn believe_answers(&mut self) {
        let history = self.history;
        for (first, order) in
            history.orders.iter().enumerate().filter(|(place, order)| order.chain.start == *place)
        {
            let orders = &history.orders[order.chain.clone()];
            let told = |order: &AskedTransfer| {
                order.answer.and_then(|(_, result)| Some((result.timestamp, status_of(result)?)))
            };
            let told: Vec<(Stamp, Status)> = orders.iter().filter_map(told).collect();
            if told.len() != orders.len() {
                self.fail(&order.transfer, "it was never answered, or with a status that is none");
            } else if told.iter().all(|(_, status)| *status != Status::LinkedEventsCrossShards) {
                self.trace_at_home(0, orders, first, &told, (0, u64::MAX));
            }
        }
        self.trail.events.clear();
    }

    /// A chain, or an order that stands alone.
    fn trace(&mut self, orders: &[AskedTransfer], first: usize) {
        let mut answers = Vec::with_capacity(orders.len());
        for order in orders {
            let answer = order.answer.and_then(|(at, result)| Some((at, result, status_of(result)?)));
            let Some(answer) = answer else {
                return self.fail(&order.transfer, "it was never answered, or with a status that is none");
            };
            answers.push(answer);
        }
        let ways: Vec<OrderRoute> = orders.iter().filter_map(|order| self.way(&order.transfer)).collect();
        if ways.len() != orders.len() {
            return self.fail(&orders[0].transfer, "it has no shard");
        }
        let (answered_ms, result, status) = answers[0];
        let window = (orders[0].asked_ms, answered_ms);
        let apart = ways.iter().any(|way| *way != ways[0] || matches!(way, OrderRoute::Across(..)));
        match ways[0] {
            _ if orders.len() > 1 && apart => {
                self.story.mark("a chain over several shards was refused");
                if answers.iter().any(|(_, _, status)| *status != Status::LinkedEventsCrossShards) {
                    self.fail(&orders[0].transfer, "a chain over several shards is not refused as such");
                }
            }
            OrderRoute::On(shard) => {
                let told: Vec<(Stamp, Status)> =
                    answers.iter().map(|(_, result, status)| (result.timestamp, *status)).collect();
                self.trace_at_home(shard, orders, first, &told, window);
            }
            OrderRoute::Across(source, target) if orders[0].transfer.flags.intersects(ENDS) => {
                // On the source the clearing account stands for the payee.
                let mut order = orders[0].clone();
                let clearing = clearing(source, target, &order.transfer);
                order.transfer.credit_account_id = clearing;
                self.trace_at_home(source, &[order], first, &[(result.timestamp, status)], window);
            }
            OrderRoute::Across(source, target) => {
                let order = &orders[0];
                self.trace_across((source, target), order, first, (result.timestamp, status), window);
            }
        }
    }

    fn trace_at_home(
        &mut self,
        shard: u32,
        orders: &[AskedTransfer],
        first: usize,
        told: &[(Stamp, Status)],
        window: (u64, u64),
    ) {
        // Refused by an earlier attempt, nobody knows when: it changed no balance.
        if told.iter().any(|(_, status)| *status == Status::IdAlreadyFailed) {
            return self.story.mark("a lost refusal was found again as `id_already_failed`");
        }
        // Posted by an earlier attempt, whose answer was lost. A chain says so once, and stops there.
        let known = told.iter().position(|(_, status)| *status == Status::Exists);
        let (last, expected) = match known {
            Some(place) => {
                self.story.mark("a lost answer was found again as `exists`");
                let behind = u64::try_from(orders.len() - 1 - place).unwrap_or(0);
                let last = Stamp::new(told[place].0.get() + behind);
                (last, vec![Status::Created; orders.len()])
            }
            None => (told[told.len() - 1].0, told.iter().map(|(_, status)| *status).collect()),
        };
        let posted = expected.iter().all(|status| *status == Status::Created);
        if orders.len() > 1 {
            self.story.mark(if posted { "a chain was posted" } else { "a chain was refused" });
        }
        for (member, order) in orders.iter().enumerate() {
            let behind = u64::try_from(orders.len() - 1 - member).unwrap_or(0);
            let stamp = Stamp::new(last.get() - behind);
            if expected[member] == Status::Created {
                self.trail.posted[first + member] = Some(stamp);
            }
            let reserves = order.transfer.flags.contains(TransferFlags::PENDING);
            self.story.mark(match (posted, reserves) {
                (true, true) => "money was reserved",
                (true, false) => "money moved",
                (false, _) => "a transfer was refused",
            });
        }
        let transfers = orders.iter().map(|order| order.transfer).collect();
        self.add(
            shard,
            TrailEvent { stamp: last, transfers, expected, window: Some(window), is_mark: false },
        );
    }

    /// A transfer from shard to shard, by the records of its steps.
    fn trace_across(
        &mut self,
        (source, target): (u32, u32),
        order: &AskedTransfer,
        place: usize,
        (told_at, told): (Stamp, Status),
        window: (u64, u64),
    ) {
        let asked = order.transfer;
        let hold = self.records.get(&(source, asked.id)).filter(|record| record.is_transfer());
        let is_reserved = hold.is_some_and(|hold| hold.flags.contains(TransferFlags::PENDING));
        if !asked.flags.contains(TransferFlags::PENDING) && !is_reserved {
            return self.trace_payment((source, target), order, place, (told_at, told), window);
        }
        let clearing = clearing(source, target, &asked);
        let hold = Transfer {
            credit_account_id: clearing,
            flags: asked.flags.with(TransferFlags::PENDING),
            ..asked
        };
        let record = |tracer: &Self, shard, id| tracer.records.get(&(shard, id)).copied();
        let leg_record = record(self, target, step_id(asked.id, Step::Leg));
        let alone = |stamp, transfer, status, window| TrailEvent {
            stamp,
            transfers: vec![transfer],
            expected: vec![status],
            window,
            is_mark: false,
        };
        let Some(held) = record(self, source, asked.id).filter(Transfer::is_transfer) else {
            if leg_record.is_some() || matches!(told, Status::Created | Status::Exists) {
                return self.fail(&asked, "it was posted, and nothing was reserved for it");
            }
            self.story.mark("a transfer between shards was refused by the payer's");
            if told != Status::IdAlreadyFailed {
                self.add(source, alone(told_at, hold, told, Some(window)));
            }
            return;
        };
        self.add(source, alone(held.timestamp, hold, Status::Created, Some(window)));
        let Some(leg_record) = leg_record else {
            return self.fail(&asked, "it was reserved, and never decided");
        };
        let leg = Transfer {
            id: step_id(asked.id, Step::Leg),
            debit_account_id: clearing,
            timeout: TimeoutSeconds::ZERO,
            ..asked
        };
        if leg_record.is_transfer() {
            self.add(target, alone(leg_record.timestamp, leg, Status::Created, Some(window)));
            if !matches!(told, Status::Created | Status::Exists) || told_at != held.timestamp {
                self.fail(&asked, &format!("it was posted, and its client heard {told}"));
            }
            self.trail.posted[place] = Some(held.timestamp);
        } else {
            let kept = u16::try_from(leg_record.user_data_32).ok().and_then(Status::from_number);
            let why = kept.unwrap_or(Status::IdAlreadyFailed);
            let refused = alone(leg_record.timestamp, leg, why, None);
            self.add(target, TrailEvent { is_mark: true, ..refused });
            if told != why && told != Status::IdAlreadyFailed {
                self.fail(&asked, &format!("its payee's shard said {why}, and its client heard {told}"));
            }
            self.story.mark("a transfer between shards was refused by the payee's");
        }
        self.trace_settling((source, target), &asked, leg_record.is_transfer(), window);
    }

    /// A payment from shard to shard that has one record on each side.
    fn trace_payment(
        &mut self,
        (source, target): (u32, u32),
        order: &AskedTransfer,
        place: usize,
        (told_at, told): (Stamp, Status),
        window: (u64, u64),
    ) {
        let asked = order.transfer;
        let clearing = clearing(source, target, &asked);
        let (outgoing, incoming) = (
            Transfer { credit_account_id: clearing, ..asked },
            Transfer { debit_account_id: clearing, ..asked },
        );
        let [paid, arrived] = [source, target].map(|shard| self.records.get(&(shard, asked.id)).copied());
        let alone = |stamp, transfer, status, window| TrailEvent {
            stamp,
            transfers: vec![transfer],
            expected: vec![status],
            window,
            is_mark: false,
        };
        let (payer, amount) = (asked.debit_account_id, asked.amount.get());
        let mut sent = SentPayment { payer, amount, window, posted: None };
        match (paid.filter(Transfer::is_transfer), arrived) {
            (Some(paid), Some(arrived)) if arrived.is_transfer() => {
                if [paid.amount, arrived.amount] != [asked.amount; 2] {
                    return self.fail(&asked, "the two sides did not settle alike");
                }
                if !matches!(told, Status::Created | Status::Exists) || told_at != paid.timestamp {
                    self.fail(&asked, &format!("it was posted, and its client heard {told}"));
                }
                sent.posted = Some(paid.timestamp);
                self.trail.posted[place] = sent.posted;
                self.add(source, alone(paid.timestamp, outgoing, Status::Created, Some(window)));
                self.add(target, alone(arrived.timestamp, incoming, Status::Created, Some(window)));
                self.story.mark("a transfer between shards was settled");
            }
            (Some(_), _) => return self.fail(&asked, "the payer has paid, and the payee does not have it"),
            (None, Some(arrived)) if arrived.is_transfer() => {
                return self.fail(&asked, "the payee has it, and the payer did not pay");
            }
            (None, Some(mark)) => {
                let kept = u16::try_from(mark.user_data_32).ok().and_then(Status::from_number);
                let why = kept.unwrap_or(Status::IdAlreadyFailed);
                let refused = alone(mark.timestamp, incoming, why, None);
                self.add(target, TrailEvent { is_mark: true, ..refused });
                if told != why && told != Status::IdAlreadyFailed {
                    let words = format!("its payee's shard said {why}, and its client heard {told}");
                    self.fail(&asked, &words);
                }
                if paid.is_none() {
                    self.fail(&asked, "it was refused, and is still reserved");
                }
                self.story.mark("a transfer between shards was refused by the payee's");
            }
            (None, None) => {
                if matches!(told, Status::Created | Status::Exists) {
                    return self.fail(&asked, "it was posted, and there is no record of it");
                }
                self.story.mark("a transfer between shards was refused by the payer's");
                if told != Status::IdAlreadyFailed {
                    self.add(source, alone(told_at, outgoing, told, Some(window)));
                }
                return;
            }
        }
        self.trail.sent.entry(source).or_default().push(sent);
    }

    /// How both sides of a transfer from shard to shard came to their end.
    fn trace_settling(
        &mut self,
        (source, target): (u32, u32),
        asked: &Transfer,
        moved: bool,
        window: (u64, u64),
    ) {
        let settle = self.records.get(&(source, step_id(asked.id, Step::Settle))).copied();
        let leg_end = self.records.get(&(target, step_id(asked.id, Step::LegEnd))).copied();
        let reserves = asked.flags.contains(TransferFlags::PENDING);
        let lapses = !asked.timeout.is_zero();
        let end = |posts: bool, step: Step, of: TransferId, amount| Transfer {
            id: step_id(asked.id, step),
            pending_id: of,
            amount,
            flags: if posts {
                TransferFlags::POST_PENDING_TRANSFER
            } else {
                TransferFlags::VOID_PENDING_TRANSFER
            },
            ..Transfer::default()
        };
        let posts = |record: &Transfer| record.flags.contains(TransferFlags::POST_PENDING_TRANSFER);
        let event = |record: &Transfer, transfer, window| TrailEvent {
            stamp: record.timestamp,
            transfers: vec![transfer],
            expected: vec![Status::Created],
            window,
            is_mark: false,
        };
        match settle {
            Some(record) => {
                if reserves && moved {
                    return self.fail(asked, "what only reserves was settled by the cluster");
                }
                if posts(&record) != moved || (moved && record.amount != asked.amount) {
                    return self.fail(asked, "the two sides did not settle alike");
                }
                let amount = if moved { record.amount } else { fen_book::Amount::ZERO };
                let settle = end(moved, Step::Settle, asked.id, amount);
                self.add(source, event(&record, settle, moved.then_some(window)));
                self.story.mark("a transfer between shards was settled");
            }
            None if moved && !reserves => {
                return self.fail(asked, "the payee has it, and the payer did not pay");
            }
            None if !moved && !lapses => return self.fail(asked, "it was refused, and is still reserved"),
            None => {}
        }
        match leg_end {
            None if moved && reserves => {
                self.fail(asked, "a reservation between shards never ended at the payee");
            }
            None => {}
            Some(_) if !moved || !reserves => {
                self.fail(asked, "a leg that reserved nothing has an end");
            }
            Some(record) => {
                let ended = self.ended_by.get(&asked.id).map(|place| &self.history.orders[*place]);
                let posted =
                    ended.filter(|order| order.transfer.flags.contains(TransferFlags::POST_PENDING_TRANSFER));
                let amount = posted.map(|order| order.transfer.amount);
                if posts(&record) != posted.is_some() || amount.is_some_and(|amount| amount != record.amount)
                {
                    self.fail(asked, "its reservation ended one way here and another way there");
                }
                let asked_ms = ended.map(|order| order.asked_ms);
                let window = ended.and_then(|order| Some((asked_ms?, order.answer?.0)));
                let of = step_id(asked.id, Step::Leg);
                let amount = amount.unwrap_or(fen_book::Amount::ZERO);
                self.add(target, event(&record, end(posted.is_some(), Step::LegEnd, of, amount), window));
                self.story.mark(if ended.is_some() {
                    "a reservation between shards was ended"
                } else {
                    "a reservation between shards lapsed"
                });
            }
        }
    }
}
