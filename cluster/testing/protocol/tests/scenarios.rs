//! Checks each scenario exhaustively, and finds a counter-example for each shortcut.
//!
//! `--nocapture` prints the numbers of states and the counter-examples. `FEN_PROTOCOL_FAULTS` and
//! `FEN_PROTOCOL_ATTEMPTS` replace the bounds of the exhaustive checks, and `FEN_PROTOCOL_FIRST_SEED`
//! and `FEN_PROTOCOL_SEEDS` select the generated scenarios.

use fen_protocol::Guarantee::{Conserved, NoDeadlock, NoOverdraft, PaidOnce, SameDay, Serializable, Visible};
use fen_protocol::Kind::{Balancing, Disbursement, Payment, PaymentWithFee};
use fen_protocol::{Account, Check, Goal, Guarantee, Id, Kind, Operation, Request, Scenario, Shortcut};
use stateright::{Checker, HasDiscoveries, Model};
use std::fmt::Debug;
use std::str::FromStr;

const A: Account = 0;
const B: Account = 1;
const C: Account = 2;

/// Returns a transfer whose id is at home on its payer's slot.
fn transfer(number: u8, payer: Account, payee: Account, kind: Kind) -> Request {
    Request { id: Id { number, home: payer }, payer, payee, kind }
}

/// Returns a transfer with the one id of `home` that requests share.
fn shared_id(home: Account, payer: Account, payee: Account, kind: Kind) -> Request {
    Request { id: Id { number: 0, home }, payer, payee, kind }
}

/// Returns a scenario with one shard for each account, two attempts and one fault.
fn scenario(balances: [i8; 3], requests: &[Request]) -> Scenario {
    Scenario {
        placement: [0, 1, 2],
        balances,
        requests: requests.to_vec(),
        operations: Vec::new(),
        attempts_max: 2,
        faults_max: 1,
        shortcut: None,
    }
}

fn setting<T: FromStr<Err: Debug>>(variable: &str, default: T) -> T {
    std::env::var(variable).map_or(default, |text| text.parse().expect("a setting is a number"))
}

/// Asserts that every guarantee holds in every state, and that the goals are reached.
fn verify(scenario: &Scenario, goals: &[Goal]) {
    verify_guarantees(scenario, &Guarantee::ALL, goals);
}

fn verify_guarantees(scenario: &Scenario, guarantees: &[Guarantee], goals: &[Goal]) {
    let scenario = Scenario {
        faults_max: setting("FEN_PROTOCOL_FAULTS", scenario.faults_max),
        attempts_max: setting("FEN_PROTOCOL_ATTEMPTS", scenario.attempts_max),
        ..scenario.clone()
    };
    let check = Check { scenario, guarantees: guarantees.to_vec(), goals: goals.to_vec() };
    let checker = check.checker().finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    println!("{} states", checker.unique_state_count());
    checker.assert_properties();
}

/// Asserts that a shortcut breaks a guarantee.
fn refute(scenario: &Scenario, shortcut: Shortcut, guarantee: Guarantee) {
    let name = guarantee.property().name;
    let scenario = Scenario { shortcut: Some(shortcut), ..scenario.clone() };
    let check = Check { scenario, guarantees: vec![guarantee], goals: Vec::new() };
    let checker = check.checker().spawn_bfs().join();
    let path = checker.discovery(name).unwrap_or_else(|| panic!("{shortcut:?} does not break \"{name}\""));
    println!("{shortcut:?} breaks \"{name}\": {path}");
}

#[test]
fn a_payment_survives_repeated_faults() {
    let scenario = Scenario { faults_max: 3, ..scenario([2, 0, 0], &[transfer(1, A, B, Payment(1))]) };
    verify(&scenario, &[Goal::AllPaid, Goal::AbandonedCommit, Goal::DecideBelowFloor]);
    refute(&scenario, Shortcut::NoAbortRecord, Conserved);
    refute(&scenario, Shortcut::NoFloor, Conserved);
    refute(&scenario, Shortcut::ReleaseAlone, Conserved);
}

#[test]
fn a_transfer_that_the_payer_decides_survives_repeated_faults() {
    let scenario = Scenario { faults_max: 2, ..scenario([2, 0, 0], &[transfer(1, A, B, Disbursement(1))]) };
    verify(&scenario, &[Goal::AllPaid, Goal::AbandonedCommit, Goal::DecideBelowFloor]);
    refute(&scenario, Shortcut::OutcomePerId, PaidOnce);
    refute(&scenario, Shortcut::PayeeDoesNotPinId, Visible);
}

#[test]
fn remote_and_local_payments_compete_for_funds() {
    let requests =
        [transfer(1, A, C, Payment(1)), transfer(2, A, C, Payment(1)), transfer(3, A, B, Payment(1))];
    let scenario = Scenario { placement: [0, 0, 1], attempts_max: 1, ..scenario([2, 0, 0], &requests) };
    verify(&scenario, &[Goal::ConcurrentClaims, Goal::Waiting, Goal::Rejection]);
    refute(&scenario, Shortcut::RejectInsteadOfWaiting, Serializable);
}

#[test]
fn a_claimed_credit_is_not_spent() {
    let scenario = scenario([1, 0, 0], &[transfer(1, A, B, Disbursement(1)), transfer(2, B, C, Payment(1))]);
    verify(&scenario, &[Goal::AllPaid, Goal::Waiting, Goal::Rejection]);
    refute(&scenario, Shortcut::SpendClaimedCredit, NoOverdraft);
}

#[test]
fn a_balancing_transfer_includes_earlier_credits() {
    let requests =
        [transfer(1, A, B, Disbursement(1)), transfer(2, A, C, Payment(1)), transfer(3, B, C, Balancing)];
    let scenario = Scenario { faults_max: 0, ..scenario([1, 1, 0], &requests) };
    verify(&scenario, &[Goal::Waiting, Goal::Rejection, Goal::RetryWithoutFault]);
    refute(&scenario, Shortcut::BalanceUnderEscrow, Serializable);
}

#[test]
fn opposite_balancing_transfers_do_not_deadlock() {
    let scenario = scenario([1, 2, 0], &[transfer(1, A, B, Balancing), transfer(2, B, A, Balancing)]);
    verify(&scenario, &[Goal::AllPaid, Goal::Waiting, Goal::RetryWithoutFault]);
    refute(&scenario, Shortcut::NoWaitDie, NoDeadlock);
}

#[test]
fn a_ring_of_balancing_transfers_does_not_deadlock() {
    let requests = [transfer(1, A, B, Balancing), transfer(2, B, C, Balancing), transfer(3, C, A, Balancing)];
    let scenario = Scenario { faults_max: 0, ..scenario([1, 2, 4], &requests) };
    verify(&scenario, &[Goal::AllPaid, Goal::Waiting, Goal::RetryWithoutFault]);
    refute(&scenario, Shortcut::NoWaitDie, NoDeadlock);
}

#[test]
fn a_payment_with_a_fee_posts_on_three_shards_or_none() {
    let scenario = scenario([4, 0, 0], &[transfer(1, A, B, PaymentWithFee(2))]);
    verify(&scenario, &[Goal::AllPaid, Goal::AbandonedCommit, Goal::DecideBelowFloor]);
    refute(&scenario, Shortcut::ReplyFromPayersRecord, Visible);
    let scenario = Scenario { attempts_max: 1, faults_max: 2, ..scenario };
    verify(&scenario, &[Goal::AllPaid, Goal::AbandonedCommit, Goal::DecideBelowFloor]);
    refute(&scenario, Shortcut::OneOutcomeForAllClaims, Conserved);
}

#[test]
fn parallel_claims_do_not_deadlock() {
    let requests = [transfer(1, A, B, PaymentWithFee(2)), transfer(2, C, B, PaymentWithFee(2))];
    let scenario = Scenario { faults_max: 0, attempts_max: 1, ..scenario([1, 0, 1], &requests) };
    verify(&scenario, &[Goal::Waiting, Goal::Rejection, Goal::ConcurrentClaims]);
    refute(&scenario, Shortcut::ClaimAlwaysWaits, NoDeadlock);
    let one_is_funded = Scenario { balances: [2, 0, 1], ..scenario };
    verify(&one_is_funded, &[Goal::AllPaid, Goal::Rejection]);
}

#[test]
fn an_id_pays_for_one_payer() {
    let scenario = scenario([1, 1, 0], &[shared_id(A, A, C, Payment(1)), shared_id(A, B, C, Payment(1))]);
    verify(&scenario, &[Goal::ReservedId, Goal::Waiting]);
    refute(&scenario, Shortcut::NoRegistration, PaidOnce);
    refute(&scenario, Shortcut::RegisterIgnoresClaims, PaidOnce);
    refute(&scenario, Shortcut::MarkerMeansExists, Serializable);
}

#[test]
fn an_id_pays_for_one_payer_when_a_payer_decides() {
    let scenario =
        scenario([1, 1, 0], &[shared_id(A, A, B, Disbursement(1)), shared_id(A, B, A, Payment(1))]);
    verify(&scenario, &[Goal::ReservedId, Goal::Waiting]);
}

/// Returns a scenario in which C leaves the shard that it shares with B.
fn split(balances: [i8; 3], requests: &[Request]) -> Scenario {
    Scenario { placement: [0, 1, 1], operations: vec![Operation::Split(C)], ..scenario(balances, requests) }
}

#[test]
fn a_decider_splits() {
    let scenario = Scenario { faults_max: 2, ..split([2, 0, 0], &[transfer(1, A, C, Payment(1))]) };
    verify(&scenario, &[Goal::AllPaid, Goal::InheritedOutcome, Goal::DecideBelowFloor]);
    refute(&scenario, Shortcut::SplitDropsOutcomes, Conserved);
    refute(&scenario, Shortcut::SplitDropsFloors, Conserved);
    refute(&scenario, Shortcut::ParentAnswersAbort, Conserved);
    refute(&scenario, Shortcut::FloorByShard, Conserved);
}

#[test]
fn a_holder_and_home_splits() {
    let scenario = split([0, 1, 1], &[shared_id(C, C, A, Payment(1)), shared_id(C, B, C, Payment(1))]);
    verify(&scenario, &[Goal::ReservedId, Goal::Waiting]);
    refute(&scenario, Shortcut::SplitWithOpenClaims, Conserved);
}

/// Returns a scenario in which the shard of `account` is lost.
fn loss(account: Account, requests: &[Request]) -> Scenario {
    Scenario { operations: vec![Operation::LoseShard(account)], ..scenario([2, 2, 0], requests) }
}

#[test]
fn a_lost_holder_is_recovered() {
    let goals = [Goal::LostPosting, Goal::RetryAndRecovery, Goal::DecideBelowFloor];
    verify(&loss(B, &[transfer(1, A, B, Disbursement(1))]), &goals);
    let scenario = loss(A, &[transfer(1, A, B, Payment(1))]);
    verify(&scenario, &goals);
    refute(&scenario, Shortcut::NoClaimFence, Conserved);
    refute(&scenario, Shortcut::FenceByTimestamp, Conserved);
}

#[test]
fn a_lost_decider_is_recovered() {
    let goals = [Goal::LostPosting, Goal::RetryAndRecovery];
    verify(&loss(A, &[transfer(1, A, B, Disbursement(1))]), &goals);
    let scenario = loss(B, &[transfer(1, A, B, Payment(1))]);
    verify(&scenario, &goals);
    refute(&scenario, Shortcut::NoOutcomeFence, Conserved);
    refute(&scenario, Shortcut::RebuildCommitsOnly, Conserved);
}

#[test]
fn any_of_three_sides_is_recovered() {
    let requests = [transfer(1, A, B, PaymentWithFee(2))];
    let loss_of = |account| Scenario { attempts_max: 1, ..loss(account, &requests) };
    for account in [A, B, C] {
        verify(&loss_of(account), &[Goal::AllPaid, Goal::LostPosting, Goal::AbandonedCommit]);
    }
    refute(&loss_of(B), Shortcut::HolderLogsOwnClaimOnly, Conserved);
}

#[test]
fn a_lost_home_is_recovered() {
    let requests = [shared_id(C, A, B, Payment(1)), shared_id(C, B, A, Payment(1))];
    let scenario = Scenario { faults_max: 0, ..loss(C, &requests) };
    verify(&scenario, &[Goal::ReservedId, Goal::RetryAndRecovery]);
    refute(&scenario, Shortcut::NoRegistrationFence, PaidOnce);
    refute(&scenario, Shortcut::RebuildMarkersFromRecordsOnly, PaidOnce);
}

#[test]
fn both_sides_book_the_same_day() {
    let requests = [transfer(1, A, B, Payment(1)), transfer(2, B, A, Payment(1))];
    let operations = vec![Operation::DayEnd];
    let scenario =
        Scenario { placement: [0, 1, 1], operations, faults_max: 0, ..scenario([1, 1, 0], &requests) };
    verify(&scenario, &[Goal::AllPaid, Goal::BothDays, Goal::RetryWithoutFault, Goal::Waiting]);
    refute(&scenario, Shortcut::IgnoreDates, SameDay);
    refute(&scenario, Shortcut::CutWithOpenClaims, SameDay);
    refute(&scenario, Shortcut::StopDecidingBeforeCut, NoDeadlock);
    let one_payment = Scenario { requests: requests[..1].to_vec(), faults_max: 2, ..scenario };
    verify(&one_payment, &[Goal::AllPaid, Goal::AbandonedCommit]);
}

#[test]
fn parallel_claims_do_not_block_day_end() {
    let requests = [transfer(1, A, B, PaymentWithFee(2)), transfer(2, C, B, PaymentWithFee(2))];
    let operations = vec![Operation::DayEnd];
    let scenario = Scenario { operations, faults_max: 0, attempts_max: 1, ..scenario([2, 0, 2], &requests) };
    verify(&scenario, &[Goal::AllPaid, Goal::BothDays]);
    refute(&scenario, Shortcut::ClaimWaitsForCut, NoDeadlock);
}

#[test]
fn a_payment_in_flight_at_the_upgrade_pays_once() {
    let old = shared_id(B, A, B, Payment(1));
    let requests = [old, shared_id(B, C, A, Payment(1))];
    let scenario = Scenario { operations: vec![Operation::Upgrade(old)], ..scenario([2, 0, 1], &requests) };
    verify(&scenario, &[Goal::AllPaid, Goal::ReservedId, Goal::Waiting]);
    refute(&scenario, Shortcut::ActivateEarly, PaidOnce);
    refute(&scenario, Shortcut::MarkerBeforeRecord, Serializable);
}

#[test]
fn a_shard_is_recovered_after_the_upgrade() {
    let operations = vec![Operation::Upgrade(transfer(1, A, B, Payment(1))), Operation::LoseShard(B)];
    let scenario =
        Scenario { operations, faults_max: 0, ..scenario([2, 0, 0], &[transfer(2, A, B, Payment(1))]) };
    verify(&scenario, &[Goal::AllPaid, Goal::RetryAndRecovery]);
    refute(&scenario, Shortcut::RecoverAcrossUpgrade, Conserved);
}

/// What survives any loss of a shard. It also loses its local transfers, and credits that it had decided but not
/// reported, although later requests may have depended on them.
const AFTER_ANY_LOSS: [Guarantee; 4] = [Conserved, PaidOnce, SameDay, NoDeadlock];

#[test]
fn a_shard_is_recovered_during_day_end() {
    let operations = vec![Operation::DayEnd, Operation::LoseShard(0)];
    let requests = [transfer(1, A, B, Payment(1))];
    let scenario =
        Scenario { placement: [0, 1, 1], operations, faults_max: 0, ..scenario([2, 0, 0], &requests) };
    verify(&scenario, &[Goal::LostPosting, Goal::RetryAndRecovery]);
    refute(&scenario, Shortcut::RepeatOnBackupDay, SameDay);
}

#[test]
fn a_shard_is_recovered_before_or_after_a_split() {
    let mut scenario = split([2, 0, 0], &[transfer(1, A, C, Payment(1))]);
    scenario.operations.push(Operation::LoseShard(0));
    verify(&scenario, &[Goal::LostPosting, Goal::RetryAndRecovery, Goal::InheritedOutcome]);
    refute(&scenario, Shortcut::SplitDuringRecovery, Conserved);

    let mut scenario = split([0, 2, 0], &[transfer(1, B, C, Payment(1))]);
    scenario.operations.push(Operation::LoseShard(1));
    verify_guarantees(&scenario, &AFTER_ANY_LOSS, &[Goal::LostPosting, Goal::RetryAndRecovery]);
    refute(&scenario, Shortcut::RecoverAcrossSplit, Conserved);
}

/// A reproducible sequence of choices, from a linear congruential generator.
struct Choices(u64);

impl Choices {
    fn pick<T: Copy>(&mut self, options: &[T]) -> T {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        options[(self.0 >> 33) as usize % options.len()]
    }

    fn request(&mut self, number: u8, kinds: &[Kind], shared_home: Option<Account>) -> Request {
        let (payer, payee) = self.pick(&[(A, B), (A, C), (B, A), (B, C), (C, A), (C, B)]);
        let kind = self.pick(kinds);
        shared_home.map_or(transfer(number, payer, payee, kind), |home| shared_id(home, payer, payee, kind))
    }
}

/// Returns two requests of any kinds, during up to two operations.
fn generate(seed: u64) -> Scenario {
    let mut choices = Choices(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    let placement = choices.pick(&[[0, 1, 2], [0, 1, 1]]);
    let mut kinds = vec![Payment(1), Payment(2), Disbursement(1), Disbursement(2), Balancing];
    let old_payment = transfer(3, A, B, Payment(1));
    let mut possible = vec![None, Some(Operation::DayEnd), Some(Operation::Upgrade(old_payment))];
    possible.extend([Some(Operation::LoseShard(choices.pick(&placement))); 2]);
    if placement == [0, 1, 2] {
        kinds.extend([PaymentWithFee(2); 2]);
    } else {
        possible.extend([Some(Operation::Split(C)); 2]);
    }
    let mut operations: Vec<Operation> = (0..2).filter_map(|_| choices.pick(&possible)).collect();
    operations.dedup();

    let shared_home = choices.pick(&[None, None, None, Some(A), Some(B), Some(C)]);
    let (first, second) = (choices.request(1, &kinds, shared_home), choices.request(2, &kinds, shared_home));
    let is_retry = (first.id, first.payer) == (second.id, second.payer);
    let balances = [choices.pick(&[1, 2, 3]), choices.pick(&[0, 1, 2]), choices.pick(&[0, 1, 2])];
    let requests = [first, if is_retry { first } else { second }];
    Scenario { placement, operations, faults_max: 0, attempts_max: 1, ..scenario(balances, &requests) }
}

#[test]
fn generated_scenarios_keep_the_guarantees() {
    let first = setting("FEN_PROTOCOL_FIRST_SEED", 0);
    for seed in first..first + setting("FEN_PROTOCOL_SEEDS", 24) {
        let scenario = generate(seed);
        println!("seed {seed}: {scenario:?}");
        let has_loss =
            scenario.operations.iter().any(|operation| matches!(operation, Operation::LoseShard(_)));
        verify_guarantees(&scenario, if has_loss { &AFTER_ANY_LOSS } else { &Guarantee::ALL }, &[]);
    }
}
