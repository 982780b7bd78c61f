//! Sends [`DEFAULT_REQUESTS`] random requests under random grants, or runs for `FEN_RIGHTS_SECONDS` if it is set.
//! `FEN_SEED` reproduces a run.
//!
//! Requests are sent in rounds. Each round covers every operation through every interface that supports it,
//! in random order and as random users. Roles are reassigned continually. A mismatch is printed immediately
//! and fails the test at the end. A run of [`FULL_COVERAGE_SECONDS_MIN`] also fails if any combination of operation, role,
//! interface and scope was not covered.

use super::requests::RequestTargets;
use super::{
    ExpectedOutcome, Interface, ObservedOutcome, ScopedRoleGrant, adjust_for_interface, cells,
    documented_outcome,
};
use crate::bank::{Bank, CNY, USD};

use fen_access::access::{AccessCommand, Scope};
use fen_access::request::{AccessControlRequest, AccessReply};
use fen_access::{Operation, Role};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// The length of a default run. It is a count, so that fast and slow machines send the same requests.
const DEFAULT_REQUESTS: u64 = 400;
/// The duration from which a run must achieve full coverage.
const FULL_COVERAGE_SECONDS_MIN: u64 = 1_800;
/// The number of users.
const USERS: u64 = 12;
/// The number of requests between role changes, and between withdrawals of all pending proposals, whose
/// number is limited.
const REQUESTS_PER_ROLE_CHANGE: u64 = 60;
const REQUESTS_PER_PROPOSAL_CLEANUP: u64 = 400;

/// A seeded random number generator (splitmix64).
struct Rng(u64);

impl Rng {
    fn below(&mut self, end: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ mixed >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ mixed >> 31) % end
    }

    fn index_below(&mut self, length: usize) -> usize {
        usize::try_from(self.below(length as u64)).unwrap()
    }

    fn choose<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.index_below(all.len())]
    }

    /// Generates one to three roles, each with its own scope.
    fn roles(&mut self) -> Vec<ScopedRoleGrant> {
        let mut roles: Vec<ScopedRoleGrant> = Vec::new();
        for _ in 0..=self.below(3) {
            let ledger = self.choose(&[None, None, Some(CNY), Some(USD)]);
            let product = self.choose(&[None, None, None, Some(102), Some(103)]);
            let amount_limit = ledger.and_then(|_| self.choose(&[None, Some(5_000), Some(20_000)]));
            let role = self.choose(&super::staff_roles());
            roles.retain(|held| held.role != role);
            roles.push(ScopedRoleGrant { role, ledger, product, amount_limit });
        }
        roles
    }

    /// Returns every combination of operation and interface, in random order.
    fn shuffled_combinations(&mut self) -> Vec<(Operation, Interface)> {
        let every = |operation: &Operation| Interface::ALL.map(|interface| (*operation, interface));
        let mut round: Vec<(Operation, Interface)> = Operation::ALL.iter().flat_map(every).collect();
        for last in (1..round.len()).rev() {
            let other = self.index_below(last + 1);
            round.swap(last, other);
        }
        round
    }
}

/// How a role's scope relates to a request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum ScopeKind {
    Everywhere,
    ThisCurrency,
    AnotherCurrency,
    OneProduct,
}

impl ScopeKind {
    const ALL: [Self; 4] = [Self::Everywhere, Self::ThisCurrency, Self::AnotherCurrency, Self::OneProduct];

    fn of(held: ScopedRoleGrant, subject: RequestTargets) -> Self {
        match (held.ledger, held.product) {
            (Some(ledger), _) if ledger != subject.ledger => Self::AnotherCurrency,
            (_, Some(_)) => Self::OneProduct,
            (Some(_), None) => Self::ThisCurrency,
            (None, None) => Self::Everywhere,
        }
    }
}

/// The combinations covered so far.
#[derive(Default)]
struct Coverage {
    operation_interface_pairs: BTreeSet<(Operation, Interface)>,
    covered_combinations: BTreeSet<(Operation, Interface, Role, ScopeKind)>,
}

impl Coverage {
    fn record(
        &mut self,
        (operation, interface): (Operation, Interface),
        roles: &[ScopedRoleGrant],
        subject: RequestTargets,
    ) {
        self.operation_interface_pairs.insert((operation, interface));
        let covered =
            roles.iter().map(|held| (operation, interface, held.role, ScopeKind::of(*held, subject)));
        self.covered_combinations.extend(covered);
    }

    fn uncovered_cases(&self) -> Vec<(Operation, Interface, Role, ScopeKind)> {
        let all = self.operation_interface_pairs.iter().flat_map(|(operation, interface)| {
            super::staff_roles()
                .into_iter()
                .flat_map(move |role| ScopeKind::ALL.map(|kind| (*operation, *interface, role, kind)))
        });
        all.filter(|combination| !self.covered_combinations.contains(combination)).collect()
    }
}

/// Returns whether a reply mentions a currency.
fn mentions_currency(text: &str, ledger: u32) -> bool {
    ["\"ledger\":", "LedgerCode(", "file-"].iter().any(|prefix| text.contains(&format!("{prefix}{ledger}")))
}

#[tokio::test(flavor = "multi_thread")]
async fn random_requests_under_random_grants_match_the_docs() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    // Only a run with an explicit duration draws a new seed.
    let default_seed = number("FEN_RIGHTS_SECONDS").map_or(1, |_| u64::from(std::process::id()));
    let seed = number("FEN_SEED").unwrap_or(default_seed);
    let (mut rng, seconds) = (Rng(seed), number("FEN_RIGHTS_SECONDS"));
    eprintln!("FEN_SEED={seed}");
    let mut bank = Bank::with_nodes(1, 2);
    bank.add_pending_files_and_helpers().await;
    for name in ["sun", "wu"] {
        bank.add_user(name, &[(Role::SecurityOfficer, Scope::default())]).await;
    }
    let mut users: Vec<(String, Vec<ScopedRoleGrant>)> = Vec::new();
    for number in 0..USERS {
        let (name, roles) = (format!("random-{number}"), rng.roles());
        let granted: Vec<(Role, Scope)> = roles.iter().map(|held| (held.role, held.scope())).collect();
        bank.add_user(&name, &granted).await;
        users.push((name, roles));
    }
    bank.enforce_grants("sun").await;
    for (name, _) in &users {
        bank.log_in(name).await;
    }
    let (deadline, mut requests) =
        (seconds.map(|seconds| Instant::now() + Duration::from_secs(seconds)), 0_u64);
    let (mut coverage, mut mismatches, mut round) = (Coverage::default(), 0_u32, Vec::new());
    while deadline.map_or(requests < DEFAULT_REQUESTS, |deadline| Instant::now() < deadline) {
        let Some(case) = round.pop() else {
            round = rng.shuffled_combinations();
            continue;
        };
        let (operation, interface) = case;
        bank.last_id += 10;
        let amount = rng.choose(&[1, 4_999, 5_000, 5_001, 9_000, 30_000]);
        let subject =
            RequestTargets { ledger: rng.choose(&[CNY, USD]), first_unused_id: bank.last_id, amount };
        let user_index = rng.index_below(users.len());
        let (name, roles) = users[user_index].clone();
        let Some((observed, response)) = bank.send_as(&name, (operation, subject), interface).await else {
            continue;
        };
        coverage.record(case, &roles, subject);
        requests += 1;
        let expected = adjust_for_interface(
            documented_outcome(&roles, operation, subject),
            operation,
            subject,
            interface,
        );
        let is_leaked = expected == ExpectedOutcome::Hidden
            && observed == ObservedOutcome::Allowed
            && mentions_currency(&response, subject.ledger);
        if !expected.accepts(observed) || is_leaked {
            mismatches += 1;
            let operation = operation.name();
            eprintln!(
                "request {requests}: {operation} via {interface:?}, {subject:?}, as {roles:?}: got \
                 {observed:?}, expected {expected:?}: {response}"
            );
        }
        if requests.is_multiple_of(REQUESTS_PER_PROPOSAL_CLEANUP) {
            bank.withdraw_all_proposals("sun").await;
        }
        if requests.is_multiple_of(REQUESTS_PER_ROLE_CHANGE) {
            let (name, roles) = &mut users[user_index];
            *roles = rng.roles();
            bank.regrant(name, roles).await;
        }
    }
    let missing = coverage.uncovered_cases();
    eprintln!(
        "{requests} requests, {} operation/interface pairs, {} combinations with role and scope, {} \
         not covered",
        coverage.operation_interface_pairs.len(),
        coverage.covered_combinations.len(),
        missing.len()
    );
    assert_eq!(mismatches, 0, "FEN_SEED={seed}: see the mismatches above");
    assert!(
        seconds.is_none_or(|seconds| seconds < FULL_COVERAGE_SECONDS_MIN) || missing.is_empty(),
        "not covered: {missing:?}"
    );
}

impl Bank {
    /// Withdraws all pending proposals, each as its proposer.
    pub(super) async fn withdraw_all_proposals(&self, reader: &str) {
        let Ok(AccessReply::Proposals(all)) =
            self.access_request(reader, &AccessControlRequest::ListProposals).await
        else {
            panic!("expected a list of proposals")
        };
        for view in all {
            let proposer = view.proposal.requester.short_name();
            // Ignore errors for proposals that have already ended.
            let _result = self
                .access_request(&proposer, &AccessControlRequest::WithdrawProposal { id: view.proposal.id })
                .await;
        }
    }

    /// Replaces a user's roles with these. One security officer requests the change and the other approves
    /// it.
    async fn regrant(&self, name: &str, roles: &[ScopedRoleGrant]) {
        let principal = || name.parse().unwrap();
        let grant = |held: &ScopedRoleGrant| AccessCommand::Grant {
            principal: principal(),
            role: held.role,
            scope: held.scope(),
            person: None,
        };
        let mut commands = vec![AccessCommand::Revoke { principal: principal(), role: None }];
        commands.extend(roles.iter().map(grant));
        for command in commands {
            let request = serde_json::to_string(&AccessControlRequest::GrantOrRevokeRole(command)).unwrap();
            let pending = self.client_for_user("sun").send_access_command(&request).await.unwrap_err();
            let id = pending.code().pending_proposal_id().unwrap_or_else(|| panic!("{pending}"));
            let Ok(AccessReply::Proposals(all)) =
                self.access_request("wu", &AccessControlRequest::ListProposals).await
            else {
                panic!("expected a list of proposals")
            };
            let hash = all.iter().find(|view| view.proposal.id == id).unwrap().proposal.approval_hash();
            self.access_request("wu", &AccessControlRequest::ApproveProposal { id, hash }).await.unwrap();
        }
    }
}

#[test]
fn round_covers_every_operation() {
    let round = Rng(1).shuffled_combinations();
    assert_eq!(round.len(), Operation::ALL.len() * Interface::ALL.len());
    for operation in Operation::ALL {
        assert_eq!(cells(*operation).0.len(), Role::ALL.len());
    }
}
