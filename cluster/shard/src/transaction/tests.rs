//! Runs the coordinator against three shards' ledgers, over a network that loses, repeats and delays commands, and
//! compares the results with those of one ledger that has all accounts.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use super::claims::Claims;
use super::{PlacedTransfer, Step, Transaction, Verdict, View};
use crate::books::ShardLedger;
use crate::books::split_command::SplitCommand;
use crate::coordinator::{Shards, post_chains, resolve_claims};
use crate::cross_shard_transfer::table::CrossShardTable;
use crate::kind;
use crate::shard_dir::ShardDir;
use crate::testing::{BANK_ACCOUNT, customer_account_id, sample_account};
use bytes::Bytes;
use fen_api::records;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::ServeError;
use fen_base::peer_request::CommandOutcome;
use fen_book::clearing::is_clearing;
use fen_book::home::{SLOTS, Slot, Slots};
use fen_book::{
    Account, AccountFlags, AccountId, Amount, Behaviour, Code, CreateTransferStatus as Status, LedgerCode,
    Transfer, TransferFlags, TransferId,
};
use fen_ledger::shard::Shard;
use fen_store::disk::MemoryDisk;
use futures_util::future::join_all;
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use zerocopy::IntoBytes;

const CUSTOMER_COUNT: u128 = 9;
/// The customers whose accounts are in another currency, on two shards.
const DOLLAR_CUSTOMERS: [u128; 2] = [8, 9];
const OPENING_BALANCE: u128 = 100;

fn shard_of(account: AccountId) -> Option<u32> {
    (account != BANK_ACCOUNT).then(|| u32::try_from((account.get() >> 64) % 3).unwrap() + 1)
}

/// Builds a payment between customers. Customer zero is the bank.
fn pay(id: u128, payer: u128, payee: u128, amount: u128) -> Transfer {
    let account = |number| if number == 0 { BANK_ACCOUNT } else { customer_account_id(number) };
    Transfer {
        id: TransferId::new(id),
        debit_account_id: account(payer),
        credit_account_id: account(payee),
        amount: Amount::new(amount),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        ..Transfer::default()
    }
}

fn link(mut chain: Vec<Transfer>) -> Vec<Transfer> {
    let last = chain.len() - 1;
    chain[..last].iter_mut().for_each(|event| event.flags = event.flags.with(TransferFlags::LINKED));
    chain
}

fn place(chain: &[Transfer]) -> Option<Transaction> {
    let placed = chain.iter().map(|event| {
        let (payer, payee) = (shard_of(event.debit_account_id), shard_of(event.credit_account_id));
        PlacedTransfer::new(*event, payer.or(payee).unwrap_or(1), payee.or(payer).unwrap_or(1))
    });
    Transaction::new(placed.collect(), |shard| Slot::from_number(u16::try_from(shard).ok()?))
}

fn apply(ledger: &mut ShardLedger, kind: u16, body: &[u8]) -> CommandOutcome {
    let mut words = vec![0_u128; body.len().div_ceil(16)];
    words.as_mut_bytes()[..body.len()].copy_from_slice(body);
    ledger.apply(1_000_000_000, kind, &words.as_bytes()[..body.len()]).unwrap()
}

fn create_transfers(ledger: &mut ShardLedger, events: &[Transfer]) -> Result<Vec<Status>, ServeError> {
    let results =
        records::unpack_results(&apply(ledger, kind::CREATE_TRANSFERS, events.as_bytes())?).unwrap();
    Ok(results.iter().map(|result| Status::from_number(result.status).unwrap()).collect())
}

/// Creates a shard with its funded customers, or for number zero a ledger with all of them.
fn funded_ledger(number: u32) -> ShardLedger {
    let directory = ShardDir::open(Arc::new(MemoryDisk::new()), "shard".into()).unwrap();
    let journal = Arc::new(directory.open_journal().unwrap());
    let storage = Shard::restore(&directory.open_checkpoint_store().unwrap(), journal).unwrap();
    let mut ledger = ShardLedger::new(number, storage, CrossShardTable::default(), None);
    apply(&mut ledger, kind::ACTIVATE_BEHAVIOUR, &Behaviour::NEWEST.get().to_le_bytes()).unwrap();
    apply(&mut ledger, kind::CREATE_ACCOUNTS, sample_account(BANK_ACCOUNT).as_bytes()).unwrap();
    for customer in 1..=CUSTOMER_COUNT {
        let id = customer_account_id(customer);
        if number == 0 || shard_of(id) == Some(number) {
            let currency = LedgerCode::new(if DOLLAR_CUSTOMERS.contains(&customer) { 840 } else { 156 });
            let flags = AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS;
            let account = Account { ledger: currency, flags, ..sample_account(id) };
            apply(&mut ledger, kind::CREATE_ACCOUNTS, account.as_bytes()).unwrap();
            create_transfers(&mut ledger, &[pay(1_000_000 + customer, 0, customer, OPENING_BALANCE)])
                .unwrap();
        }
    }
    ledger
}

/// What the network does to one command.
#[derive(Clone, Copy, Debug)]
enum Fault {
    None,
    /// It is applied twice.
    Repeated,
    /// It is applied, and its response is lost.
    ResponseLost,
    /// Its sender gets an error, and it is applied much later.
    Delayed,
    /// It is applied, and once more much later.
    RepeatedLate,
    Busy,
}

struct Network {
    ledgers: Vec<ShardLedger>,
    /// The faults of the next commands, last first.
    faults: Vec<Fault>,
    delayed: Vec<(u32, PackedCommand)>,
    nonce: u128,
    command_count: usize,
}

impl Network {
    fn deliver(&mut self, shard: u32, command: &PackedCommand) -> CommandOutcome {
        apply(&mut self.ledgers[shard as usize - 1], command.kind, &command.body)
    }
}

struct Cluster(Mutex<Network>);

impl Shards for Cluster {
    async fn submit(&self, shard: u32, command: PackedCommand) -> Result<Bytes, ServeError> {
        // Other coordinators run in between.
        for _turn in 0..=self.nonce().wrapping_mul(0x9e37_79b9) >> 7 & 3 {
            tokio::task::yield_now().await;
        }
        let mut network = self.lock();
        network.command_count += 1;
        let fault = network.faults.pop().unwrap_or(Fault::None);
        if matches!(fault, Fault::Repeated | Fault::ResponseLost) {
            drop(network.deliver(shard, &command));
        }
        if matches!(fault, Fault::Delayed | Fault::RepeatedLate) {
            network.delayed.push((shard, command.clone()));
        }
        match fault {
            Fault::None | Fault::Repeated | Fault::RepeatedLate => network.deliver(shard, &command),
            Fault::ResponseLost | Fault::Delayed => Err(ServeError::timed_out()),
            Fault::Busy => Err(ServeError::Busy),
        }
    }

    fn shard_of_slot(&self, slot: Slot) -> u32 {
        slot.number().into()
    }

    fn nonce(&self) -> u128 {
        let mut network = self.lock();
        network.nonce += 1;
        network.nonce
    }

    async fn pause(&self, earlier_pauses: u32) -> bool {
        tokio::task::yield_now().await;
        earlier_pauses < 8
    }
}

impl Cluster {
    fn new(faults: Vec<Fault>) -> Self {
        let ledgers = (1..=3).map(funded_ledger).collect();
        Self(Mutex::new(Network { ledgers, faults, delayed: Vec::new(), nonce: 0, command_count: 0 }))
    }

    fn lock(&self) -> MutexGuard<'_, Network> {
        self.0.lock().unwrap()
    }

    fn step(&self, shard: u32, step: Step, transaction: &Transaction) -> Verdict {
        let mut body = Vec::new();
        transaction.encode(step, &mut body);
        let command = PackedCommand { kind: kind::TRANSACTION_STEPS, body: body.into() };
        let response = self.lock().deliver(shard, &command).unwrap();
        serde_json::from_slice::<Vec<View>>(&response).unwrap().remove(0).verdict
    }

    async fn post(&self, chains: &[Vec<Transfer>]) -> Result<Vec<Status>, ServeError> {
        let transactions: Vec<Transaction> = chains.iter().map(|chain| place(chain).unwrap()).collect();
        Ok(post_chains(self, &transactions).await?.iter().map(|outcome| outcome.status).collect())
    }

    /// Does what the shards' leaders do with the claims that they find.
    async fn recover(&self) {
        for shard in 1..=3 {
            let claims = self.lock().ledgers[shard as usize - 1].claims().transactions().cloned().collect();
            resolve_claims(self, shard, claims).await;
        }
    }

    async fn post_with_retries(&self, chain: &[Transfer]) -> Vec<Status> {
        for _attempt in 0..200 {
            match self.post(&[chain.to_vec()]).await {
                Ok(statuses) => return statuses,
                Err(_unknown) => self.recover().await,
            }
        }
        panic!("the chain never got a result");
    }

    /// Delivers the delayed commands and resolves all claims. Returns the customers' balances after auditing the shards.
    async fn settle(&self) -> BTreeMap<AccountId, [Amount; 4]> {
        self.lock().faults.clear();
        let delayed = std::mem::take(&mut self.lock().delayed);
        for (shard, command) in delayed {
            drop(self.lock().deliver(shard, &command));
        }
        self.recover().await;
        let network = self.lock();
        assert!(network.ledgers.iter().all(|ledger| ledger.claims().is_empty()));
        balances(&network.ledgers)
    }
}

/// Audits ledgers, checks that no money is between them, and returns the sums of their accounts.
fn balances(ledgers: &[ShardLedger]) -> BTreeMap<AccountId, [Amount; 4]> {
    let mut sums: BTreeMap<AccountId, [Amount; 4]> = BTreeMap::new();
    for ledger in ledgers {
        assert_eq!(ledger.shard().audit().faults, Vec::<String>::new());
        for one in fen_ledger::reports::accounts(ledger.shard().book()) {
            let amounts = [one.debits_posted, one.credits_posted, one.debits_pending, one.credits_pending];
            for (sum, amount) in sums.entry(one.id).or_default().iter_mut().zip(amounts) {
                *sum = sum.saturating_add(amount);
            }
        }
    }
    sums.retain(|id, sum| {
        assert!(!is_clearing(*id) || (sum[0] == sum[1] && sum[2..] == [Amount::ZERO; 2]), "{id}: {sum:?}");
        !is_clearing(*id)
    });
    sums
}

fn run<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(work)
}

/// Generates chains that the cluster supports. Most are valid, and some reuse an id or name a missing customer.
fn random_chains(count: usize, reuses_ids: bool) -> impl Strategy<Value = Vec<Vec<Transfer>>> {
    let customer = || prop_oneof![30 => 0..8_u128, 1 => 8..11_u128];
    let flags = prop_oneof![
        40 => Just(TransferFlags::NONE),
        4 => Just(TransferFlags::BALANCING_DEBIT),
        1 => Just(TransferFlags::PENDING),
        1 => Just(TransferFlags::TO_OTHER_SHARD),
    ];
    let event = (customer(), customer(), 0..70_u128, flags, 0..20_u128);
    prop::collection::vec(prop::collection::vec(event, 1..5), 1..count).prop_map(move |chains| {
        let mut earlier: Vec<Transfer> = Vec::new();
        let mut build = |(payer, payee, amount, flags, dice): (u128, u128, u128, TransferFlags, u128)| {
            // The bank has only a part of its balance on each shard.
            let flags = if payer == 0 { flags.without(TransferFlags::BALANCING_DEBIT) } else { flags };
            let new = Transfer { flags, ..pay(earlier.len() as u128 + 1, payer, payee, amount) };
            // An id is reused only with the same accounts, because the gateway registers it for them.
            let old = earlier.get(usize::try_from(amount).unwrap() % earlier.len().max(1));
            let event = old
                .copied()
                .filter(|old| reuses_ids && dice == 0 && old.flags == TransferFlags::NONE)
                .unwrap_or(new);
            earlier.push(event);
            event
        };
        let chains = chains.into_iter().map(|chain| link(chain.into_iter().map(&mut build).collect()));
        chains.filter(|chain| place(chain).is_some()).collect()
    })
}

fn random_faults() -> impl Strategy<Value = Vec<Fault>> {
    let faults = [Fault::Repeated, Fault::ResponseLost, Fault::Delayed, Fault::RepeatedLate, Fault::Busy];
    prop::collection::vec(
        prop_oneof![3 => Just(Fault::None), 2 => prop::sample::select(faults.to_vec())],
        0..60,
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn batch_has_the_result_of_one_book(chains in random_chains(25, true)) {
        let (cluster, mut single) = (Cluster::new(Vec::new()), funded_ledger(0));
        // The second time, it is a retry.
        for _time in 0..2 {
            let expected = create_transfers(&mut single, &chains.concat()).unwrap();
            prop_assert_eq!(run(cluster.post(&chains)).unwrap(), expected);
        }
        prop_assert!(cluster.lock().ledgers.iter().all(|ledger| ledger.claims().is_empty()));
        prop_assert_eq!(run(cluster.settle()), balances(&[single]));
    }

    #[test]
    fn lost_and_repeated_steps_post_each_chain_once(chains in random_chains(12, false), faults in random_faults()) {
        let (cluster, mut single) = (Cluster::new(faults), funded_ledger(0));
        for chain in &chains {
            let expected = create_transfers(&mut single, chain).unwrap();
            let statuses = run(cluster.post_with_retries(chain));
            let is_posted = matches!(statuses[0], Status::Created | Status::Exists);
            prop_assert_eq!(is_posted, expected[0] == Status::Created);
            // A retry may find the work of an earlier attempt.
            if !statuses.iter().any(|status| matches!(status, Status::Exists | Status::IdAlreadyFailed)) {
                prop_assert_eq!(&statuses, &expected);
            }
        }
        // A rejection that consumes no id does not keep a late command from trying again, but it fails in the same way.
        prop_assert_eq!(run(cluster.settle()), balances(&[single]));
    }

    #[test]
    fn concurrent_chains_have_a_serial_order(chains in random_chains(7, false), faults in random_faults()) {
        let cluster = Cluster::new(faults);
        let statuses = run(join_all(chains.iter().map(|chain| cluster.post_with_retries(chain))));
        let is_posted = |statuses: &[Status]| matches!(statuses[0], Status::Created | Status::Exists);
        let posted: Vec<_> = chains.iter().zip(&statuses).filter(|(_, one)| is_posted(one)).map(|(chain, _)| &chain[..]).collect();
        let sums = run(cluster.settle());
        prop_assert!(has_serial_order(funded_ledger(0).shard().book(), &posted, &sums), "{statuses:?}");
    }
}

/// Returns whether one book can post all chains in some order, and end with these balances.
fn has_serial_order(
    book: &fen_book::Book,
    chains: &[&[Transfer]],
    sums: &BTreeMap<AccountId, [Amount; 4]>,
) -> bool {
    if chains.is_empty() {
        let amounts =
            |one: Account| [one.debits_posted, one.credits_posted, one.debits_pending, one.credits_pending];
        return sums.iter().all(|(id, sum)| book.account(*id).map(amounts) == Some(*sum));
    }
    (0..chains.len()).any(|next| {
        let (mut book, mut rest) = (book.clone(), chains.to_vec());
        let (command, time) = (fen_book::Command::CreateTransfers(rest.remove(next)), book.clock().plus(100));
        let reply = book.apply(&command, time, &fen_book::Prefetch::empty());
        matches!(reply, fen_book::Reply::Transfers(outcomes) if outcomes[0].status == Status::Created)
            && has_serial_order(&book, &rest, sums)
    })
}

/// Returns a payment with a fee from customer 3 on shard 1, which shard 2 decides.
fn payment_with_fee(attempt: u128) -> Transaction {
    let chain = link(vec![pay(1, 3, 1, 70), pay(2, 3, 0, 5)]);
    let transaction = Transaction { attempt: TransferId::new(attempt), ..place(&chain).unwrap() };
    assert_eq!((transaction.decider, transaction.participants()), (2, [1, 2].into()));
    transaction
}

#[test]
fn late_decision_cannot_credit_released_funds() {
    let (cluster, transaction) = (Cluster::new(Vec::new()), payment_with_fee(77));
    assert_eq!(cluster.step(1, Step::Claim, &transaction), Verdict::Passed);
    run(cluster.recover());
    assert_eq!(cluster.step(2, Step::Decide, &transaction), Verdict::Aborted);
    assert_eq!(run(cluster.settle()), balances(&[funded_ledger(0)]));
}

#[test]
fn ordinary_payment_waits_only_if_a_claim_decides_its_result() {
    let (cluster, transaction) = (Cluster::new(Vec::new()), payment_with_fee(77));
    assert_eq!(cluster.step(1, Step::Claim, &transaction), Verdict::Passed);
    let submit = |event: Transfer| create_transfers(&mut cluster.lock().ledgers[0], &[event]);
    let waits = Ok(vec![Status::LinkedEventFailed]);
    assert_eq!(submit(pay(10, 3, 6, 26)), waits);
    assert_eq!(submit(pay(1, 6, 0, 1)), Err(ServeError::Busy), "the id is claimed");
    assert_eq!(submit(Transfer { flags: TransferFlags::BALANCING_DEBIT, ..pay(11, 3, 6, 26) }), waits);
    assert_eq!(submit(pay(12, 3, 6, 101)), Ok(vec![Status::ExceedsCredits]));
    assert_eq!(submit(pay(13, 3, 6, 25)), Ok(vec![Status::Created]));
    run(cluster.recover());
    assert_eq!(submit(pay(10, 3, 6, 26)), Ok(vec![Status::Created]));
}

#[test]
fn split_waits_for_claims_and_keeps_new_ones_away() {
    let (cluster, transaction) = (Cluster::new(Vec::new()), payment_with_fee(77));
    let (mut kept, mut moved) = (Slots::NONE, Slots::NONE);
    (0..SLOTS).for_each(|slot| if slot < 9 { moved.add(slot) } else { kept.add(slot) });
    let release = || {
        let command = SplitCommand::new(4, kept, moved);
        apply(&mut cluster.lock().ledgers[0], kind::SPLIT_RELEASE_SLOTS, command.as_bytes())
    };
    assert_eq!(cluster.step(1, Step::Claim, &transaction), Verdict::Passed);
    assert_eq!(release(), Err(ServeError::Busy));
    let other = [link(vec![pay(5, 6, 1, 1), pay(6, 6, 0, 1)])];
    assert_eq!(run(cluster.post(&other)), Err(ServeError::Busy));
    assert!(matches!(cluster.step(2, Step::Decide, &transaction), Verdict::Committed(_)));
    run(cluster.recover());
    assert!(release().is_ok());
    assert_eq!(run(cluster.post(&other)), Err(ServeError::Busy), "the copy must have no claim");
}

#[test]
fn claims_survive_a_checkpoint() {
    let (cluster, transaction) = (Cluster::new(Vec::new()), payment_with_fee(77));
    cluster.step(1, Step::Claim, &transaction);
    let stored = cluster.lock().ledgers[0].claims().to_json_bytes();
    let restored = Claims::restore(1, serde_json::from_slice(&stored).unwrap()).unwrap();
    assert!(restored.transactions().eq([&transaction]));
    assert!(restored.concerns(customer_account_id(3)) && !restored.concerns(customer_account_id(6)));
}

#[test]
fn payroll_with_fees_takes_three_rounds() {
    let cluster = Cluster::new(Vec::new());
    let chains: Vec<_> = (1..=40)
        .map(|n| link(vec![pay(2 * n, 3, [1, 2, 6][n as usize % 3], 1), pay(2 * n + 1, 3, 0, 1)]))
        .collect();
    assert_eq!(run(cluster.post(&chains)).unwrap(), [Status::Created; 80]);
    assert_eq!(cluster.lock().command_count, 4, "one claim, two decisions, one commit");
}
