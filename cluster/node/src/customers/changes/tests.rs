//! Delivers copies of calls and of their log commands in random order, and compares the shards with a map in which each call
//! takes effect once.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use super::ChangeCall;
use super::plan::{changed_record_ids, plan_change, recorded_outcome};
use crate::customers::key_ring::StoredKey;
use crate::customers::protocol::{ChangeOutcome, ChangePart};
use fen_api::request_id::RequestId;
use fen_book::home::Slot;
use fen_customers::{CustomerDetails, CustomerRequest, DetailField, SealedEntry};
use fen_shard::customer_records::{
    CustomerRecordId, CustomerRecords, CustomerRecordsCommand, RejectionReason, slot_of_customer,
};
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::sample::{Index, select};
use std::collections::{BTreeMap, BTreeSet};

const SECOND_NS: u64 = 1_000_000_000;
const START_SECONDS: u64 = 1_800_000_000;
const CUSTOMERS: u64 = 3;
const FIELDS: [DetailField; 2] = [DetailField::Name, DetailField::Phone];

/// The values that a call sets for [`FIELDS`]. There are few, so that many changes have no effect.
type Values = [Option<&'static str>; 2];

#[derive(Clone, Debug)]
enum Operation {
    Change(BTreeMap<u64, Values>),
    Erase(u64),
}

#[derive(Clone, Debug)]
enum Step {
    /// A client starts a call. Its first attempt may be delayed.
    Start {
        operation: Operation,
        is_delayed: bool,
    },
    /// A copy of a call reaches the leader of one shard, with the customers that the bits of `selection` choose.
    Deliver {
        call: Index,
        shard: Index,
        selection: u8,
        is_commit_delayed: bool,
    },
    /// A command that a leader has planned reaches the log, possibly again.
    Commit(Index),
    Wait {
        seconds: u64,
    },
    Split,
    /// The shards are restored from their checkpoints.
    Restore,
}

fn any_step() -> impl Strategy<Value = Step> {
    let value = || select(vec![None, Some("a"), Some("b")]);
    let operation = prop_oneof![
        3 => btree_map(1..=CUSTOMERS, [value(), value()], 1..=2).prop_map(Operation::Change),
        1 => (1..=CUSTOMERS).prop_map(Operation::Erase),
    ];
    let copy = (any::<Index>(), any::<Index>(), any::<u8>(), any::<bool>());
    prop_oneof![
        8 => (operation, any::<bool>()).prop_map(|(operation, is_delayed)| Step::Start { operation, is_delayed }),
        12 => copy.prop_map(|(call, shard, selection, is_commit_delayed)| Step::Deliver { call, shard, selection, is_commit_delayed }),
        4 => any::<Index>().prop_map(Step::Commit),
        3 => select(vec![1_u64, 3, 3, 2_000]).prop_map(|seconds| Step::Wait { seconds }),
        1 => Just(Step::Split),
        1 => Just(Step::Restore),
    ]
}

struct Call {
    operation: Operation,
    started_seconds: u64,
    /// The customers for whom the call has taken effect.
    applied: BTreeSet<u64>,
    /// The customers for whom the call was rejected.
    rejected: BTreeSet<u64>,
}

impl Call {
    fn customers(&self) -> Vec<u64> {
        match &self.operation {
            Operation::Change(changes) => changes.keys().copied().collect(),
            Operation::Erase(customer) => vec![*customer],
        }
    }

    fn request(&self, customers: &[u64]) -> CustomerRequest {
        let changes = match &self.operation {
            Operation::Change(changes) => changes,
            Operation::Erase(customer) => return CustomerRequest::Erase(*customer),
        };
        let details = |values: Values| {
            let given = FIELDS.into_iter().zip(values).filter_map(|(field, value)| Some((field, value?)));
            given.fold(CustomerDetails::default(), |details, (field, value)| details.with(field, value))
        };
        CustomerRequest::Change(
            customers.iter().map(|customer| (*customer, details(changes[customer]))).collect(),
        )
    }
}

/// The specification. It has no ids, versions or shards.
#[derive(Default)]
struct Model {
    calls: Vec<Call>,
    customers: BTreeMap<u64, Values>,
    erased_at_seconds: BTreeMap<u64, u64>,
}

impl Model {
    /// Returns why a call cannot take effect for a customer now.
    fn obstacle(&self, call: usize, customer: u64) -> Option<RejectionReason> {
        let (call, exists) = (&self.calls[call], self.customers.contains_key(&customer));
        if self
            .erased_at_seconds
            .get(&customer)
            .is_some_and(|erased_at| call.started_seconds + 2 < *erased_at)
        {
            return Some(RejectionReason::ErasedSince);
        }
        match &call.operation {
            Operation::Change(changes) => {
                (!exists && changes[&customer][0].is_none()).then_some(RejectionReason::MissingName)
            }
            Operation::Erase(_) => (!exists).then_some(RejectionReason::MissingRecord),
        }
    }

    fn apply_once(&mut self, call: usize, customer: u64, seconds: u64) {
        if !self.calls[call].applied.insert(customer) {
            return;
        }
        assert!(!self.calls[call].rejected.contains(&customer), "a rejection is final");
        assert_eq!(self.obstacle(call, customer), None);
        match &self.calls[call].operation {
            Operation::Change(changes) => {
                let ([name, phone], current) =
                    (changes[&customer], self.customers.entry(customer).or_default());
                *current = [name.or(current[0]), phone.or(current[1])];
            }
            Operation::Erase(_) => {
                self.customers.remove(&customer);
                self.erased_at_seconds.insert(customer, seconds);
            }
        }
    }

    /// Checks the response to a copy that needed no command.
    fn check_repeated_outcome(&self, call: usize, customers: &[u64], outcome: &ChangeOutcome, seconds: u64) {
        let call = &self.calls[call];
        match outcome {
            ChangeOutcome::Applied { .. } => {
                assert!(customers.iter().all(|customer| call.applied.contains(customer)));
            }
            ChangeOutcome::Rejected(_) => assert!(!call.rejected.is_empty()),
            ChangeOutcome::Expired => {
                assert!(seconds > call.started_seconds + 3_600, "an id is valid for an hour");
            }
            ChangeOutcome::TooLarge => unreachable!("sizes are not checked here"),
        }
    }
}

/// A command that a leader has planned.
#[derive(Clone)]
struct PlannedCommand {
    command: CustomerRecordsCommand,
    shard: usize,
    call: usize,
    customers: Vec<u64>,
    /// The customer who caused a rejection, and the reason.
    rejection: Option<(u64, RejectionReason)>,
    planned_at_seconds: u64,
}

struct Simulation {
    model: Model,
    shards: Vec<CustomerRecords>,
    keys: BTreeMap<u64, StoredKey>,
    commands: Vec<PlannedCommand>,
    seconds: u64,
}

impl Simulation {
    fn new() -> Self {
        Self {
            model: Model::default(),
            shards: vec![CustomerRecords::default()],
            keys: BTreeMap::new(),
            commands: Vec::new(),
            seconds: START_SECONDS,
        }
    }

    /// A split moves customer 2.
    fn shard_of(&self, slot: Slot) -> usize {
        usize::from(self.shards.len() > 1 && slot == slot_of_customer(2))
    }

    fn entry(&self, id: CustomerRecordId) -> Option<SealedEntry> {
        let record = self.shards[self.shard_of(id.slot())].read_live_records(&[id]).unwrap().remove(&id)?;
        let (subject, key) =
            (crate::customers::key_ring::entry_kind_and_number(id), self.keys[&record.key_id].key);
        Some(SealedEntry::from_parts(subject, record.version, key, record.ciphertext.into()))
    }

    fn part(&self, call: usize, customers: &[u64]) -> ChangePart {
        let (nonce, call) = (call as u64, &self.model.calls[call]);
        let id = RequestId { issued_at_ns: call.started_seconds * SECOND_NS, nonce };
        ChangeCall::new(id, &call.request(&call.customers()), None).part(call.request(customers))
    }

    fn deliver(&mut self, call: usize, shard: usize, selection: u8, is_commit_delayed: bool) {
        let mut customers = self.model.calls[call].customers();
        customers.retain(|customer| {
            self.shard_of(slot_of_customer(*customer)) == shard && (selection >> customer) & 1 == 1
        });
        if customers.is_empty() {
            return;
        }
        let (part, now_ns) = (self.part(call, &customers), self.seconds * SECOND_NS);
        if let Some(outcome) = recorded_outcome(&self.shards[shard], &part, now_ns) {
            self.model.check_repeated_outcome(call, &customers, &outcome, self.seconds);
            return;
        }
        let ids = changed_record_ids(&part.request);
        let entries = ids.into_iter().filter_map(|id| Some((id, self.entry(id)?))).collect();
        let plan = plan_change(&self.shards[shard], &part, entries, now_ns).unwrap();
        self.keys.extend(plan.keys_to_replicate.iter().map(|key| (key.id(), *key)));
        let rejection = if let ChangeOutcome::Rejected(rejection) = plan.outcome() {
            Some((self.model.calls[call].customers()[usize::from(rejection.item)], rejection.reason))
        } else {
            None
        };
        let command = CustomerRecordsCommand::decode(&plan.command.encode()).unwrap();
        let planned_at_seconds = self.seconds;
        let planned = PlannedCommand { command, shard, call, customers, rejection, planned_at_seconds };
        self.commands.push(planned.clone());
        if !is_commit_delayed {
            assert!(self.commit(planned), "a command that nothing has overtaken is applied");
        }
    }

    fn commit(&mut self, planned: PlannedCommand) -> bool {
        let PlannedCommand { command, shard, call, customers, rejection, planned_at_seconds } = planned;
        let is_served = command.expected_versions().all(|(id, _)| self.shard_of(id.slot()) == shard);
        if !is_served || !self.shards[shard].apply(command, self.seconds * SECOND_NS).unwrap() {
            return false;
        }
        if let Some((customer, reason)) = rejection {
            assert_eq!(self.model.obstacle(call, customer), Some(reason));
            self.model.calls[call].rejected.extend(customers);
        } else {
            for customer in customers {
                self.model.apply_once(call, customer, planned_at_seconds);
            }
        }
        true
    }

    fn run(&mut self, step: Step) {
        let calls = self.model.calls.len();
        match step {
            Step::Start { operation, is_delayed } => {
                let (applied, rejected) = (BTreeSet::new(), BTreeSet::new());
                self.model.calls.push(Call { operation, started_seconds: self.seconds, applied, rejected });
                if !is_delayed {
                    for shard in 0..self.shards.len() {
                        self.deliver(calls, shard, u8::MAX, false);
                    }
                }
            }
            Step::Deliver { call, shard, selection, is_commit_delayed } if calls > 0 => {
                self.deliver(call.index(calls), shard.index(self.shards.len()), selection, is_commit_delayed);
            }
            Step::Commit(command) if !self.commands.is_empty() => {
                self.commit(self.commands[command.index(self.commands.len())].clone());
            }
            Step::Wait { seconds } => self.seconds += seconds,
            Step::Split if self.shards.len() == 1 => {
                self.shards.push(self.shards[0].clone());
                self.shards[0].retain_slots(|slot| slot != slot_of_customer(2));
                self.shards[1].retain_slots(|slot| slot == slot_of_customer(2));
            }
            Step::Restore => {
                for records in &mut self.shards {
                    *records = CustomerRecords::decode(&records.encode()).unwrap();
                }
            }
            Step::Deliver { .. } | Step::Commit(_) | Step::Split => {}
        }
    }

    fn assert_shards_match_model(&self) {
        for customer in 1..=CUSTOMERS {
            let details = self
                .entry(CustomerRecordId::for_customer_details(customer))
                .map(|entry| entry.open().unwrap());
            let stored = details.as_ref().map(|details| FIELDS.map(|field| details.get(field)));
            let expected =
                self.model.customers.get(&customer).map(|values| values.map(Option::unwrap_or_default));
            assert_eq!(stored, expected, "customer {customer}");
        }
    }
}

proptest! {
    #[test]
    fn each_call_takes_effect_once_however_its_copies_are_delayed(steps in vec(any_step(), 1..80)) {
        let mut simulation = Simulation::new();
        for step in steps {
            simulation.run(step);
            simulation.assert_shards_match_model();
        }
    }
}

#[test]
fn id_that_is_reused_for_another_customer_or_an_erasure_names_another_call() {
    let id = RequestId { issued_at_ns: 1, nonce: 2 };
    let call_id = |request: CustomerRequest| ChangeCall::new(id, &request, None).part(request).id();
    let change = |customer| CustomerRequest::Change(vec![(customer, CustomerDetails::default())]);
    let ids = [change(1), change(2), CustomerRequest::Erase(1)].map(call_id);
    assert_eq!(BTreeSet::from(ids).len(), 3);
}

#[test]
fn erasure_that_a_wrong_clock_has_dated_does_not_block_new_calls() {
    let mut simulation = Simulation::new();
    let create = Operation::Change(BTreeMap::from([(1, [Some("a"), None])]));
    simulation.run(Step::Start { operation: create.clone(), is_delayed: false });
    simulation.seconds += 600;
    simulation.run(Step::Start { operation: Operation::Erase(1), is_delayed: false });
    simulation.seconds = START_SECONDS + 1;
    simulation.model.erased_at_seconds.clear();
    simulation.run(Step::Start { operation: create, is_delayed: false });
    assert!(simulation.entry(CustomerRecordId::for_customer_details(1)).is_some());
}
