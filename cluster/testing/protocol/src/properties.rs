//! The properties, and the adapter that lets stateright check them.

use crate::cluster::{Call, Chance, Cluster, Disaster, Fault, Step};
use crate::oracle::{self, Observation};
use crate::scenario::{SHARDS, Scenario, Status};
use crate::shard::{Command, Entry, Outcome};
use stateright::{Model, Property};

/// What must hold in every state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Guarantee {
    /// Whenever nothing is in progress, a single book explains the replies, including rejections, and the balances.
    Serializable,
    /// Whenever nothing is in progress, the balances have their opening total.
    Conserved,
    /// No balance is negative.
    NoOverdraft,
    /// An id posts each side of a transfer at most once.
    PaidOnce,
    /// An acknowledged transfer is posted on all sides, so any later read includes it.
    Visible,
    /// All sides of a transfer have the same business day.
    SameDay,
    /// While anything is in progress, a step is possible that is neither a fault nor a timeout. Such steps form
    /// no cycle, because attempts are bounded, so every claim is resolved.
    NoDeadlock,
}

impl Guarantee {
    /// Every guarantee.
    pub const ALL: [Self; 7] = [
        Self::Serializable,
        Self::Conserved,
        Self::NoOverdraft,
        Self::PaidOnce,
        Self::Visible,
        Self::SameDay,
        Self::NoDeadlock,
    ];

    /// Returns the property that stateright checks.
    pub fn property(self) -> Property<Check> {
        match self {
            Self::Serializable => Property::always("strictly serializable", is_serializable),
            Self::Conserved => Property::always("money is conserved", is_conserved),
            Self::NoOverdraft => Property::always("no overdraft", has_no_overdraft),
            Self::PaidOnce => Property::always("an id pays at most once", pays_once),
            Self::Visible => Property::always("acknowledged transfers are posted", has_posted_acknowledged),
            Self::SameDay => Property::always("all sides book the same day", books_same_day),
            Self::NoDeadlock => Property::always("no deadlock", can_progress),
        }
    }
}

fn is_serializable(check: &Check, cluster: &Cluster) -> bool {
    if !cluster.is_settled() {
        return true;
    }
    let calls = cluster.calls.iter().zip(&check.scenario.requests);
    let seen: Vec<Observation> = calls
        .map(|(call, &request)| Observation {
            request,
            has_started: call.attempts > 0,
            reply: call.reply(),
            predecessors: call.predecessors,
        })
        .collect();
    oracle::is_serializable(&check.scenario, &seen, cluster.balances())
}

fn is_conserved(check: &Check, cluster: &Cluster) -> bool {
    !cluster.is_settled()
        || cluster.balances().iter().sum::<i8>() == check.scenario.balances.iter().sum::<i8>()
}

fn has_no_overdraft(_: &Check, cluster: &Cluster) -> bool {
    cluster.balances().iter().all(|balance| *balance >= 0)
}

fn postings(cluster: &Cluster) -> impl Iterator<Item = &Entry> {
    cluster.entries().filter(|entry| matches!(entry.decision.outcome, Outcome::Committed(_)))
}

fn pays_once(check: &Check, cluster: &Cluster) -> bool {
    // An id from before the upgrade is unique only for its payer.
    let old_payment = check.scenario.old_payment();
    let key = |entry: &Entry| {
        let side = entry.request.accounts().position(|account| account == entry.account);
        (entry.request.id, side, Some(entry.request) == old_payment)
    };
    postings(cluster).all(|entry| postings(cluster).filter(|other| key(other) == key(entry)).count() == 1)
}

fn has_posted_acknowledged(check: &Check, cluster: &Cluster) -> bool {
    let calls = cluster.calls.iter().zip(&check.scenario.requests);
    calls.filter(|(call, _)| is_paid(call)).all(|(_, request)| {
        request.accounts().all(|account| {
            cluster.is_lost(cluster.directory[account])
                || postings(cluster).any(|entry| entry.request == *request && entry.account == account)
        })
    })
}

fn books_same_day(_: &Check, cluster: &Cluster) -> bool {
    postings(cluster)
        .all(|one| postings(cluster).all(|other| one.request != other.request || one.day == other.day))
}

fn can_progress(check: &Check, cluster: &Cluster) -> bool {
    let is_possible = |step| cluster.after_step(step, &check.scenario).is_some();
    cluster.is_settled() || cluster.steps(&check.scenario).into_iter().any(is_possible)
}

/// A state that a scenario must reach, so that its check is not vacuous.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Goal {
    /// Every request is answered as paid.
    AllPaid,
    /// A request is rejected for lack of funds.
    Rejection,
    /// A command waits.
    Waiting,
    /// One shard holds two claims.
    ConcurrentClaims,
    /// Wait-die or mixed dates abort an attempt, and its retry pays.
    RetryWithoutFault,
    /// A claim whose attempt has ended turns out to be committed.
    AbandonedCommit,
    /// A `Decide` is in flight for a claim below the floor.
    DecideBelowFloor,
    /// A request is rejected because of another payer's marker.
    ReservedId,
    /// The new shard of a split has the outcome of a claim that another shard decided.
    InheritedOutcome,
    /// A lost shard's backup lacks the first request, which was acknowledged.
    LostPosting,
    /// A lost shard has been recovered, and a request was paid on its second attempt.
    RetryAndRecovery,
    /// Transfers are posted on two business days.
    BothDays,
}

impl Goal {
    fn property(self) -> Property<Check> {
        let (name, condition): (_, fn(&Check, &Cluster) -> bool) = match self {
            Self::AllPaid => ("all paid", |_, cluster| cluster.calls.iter().all(is_paid)),
            Self::Rejection => ("rejection", |_, cluster| has_reply(cluster, Status::ExceedsCredits)),
            Self::Waiting => ("waiting", has_waiting_command),
            Self::ConcurrentClaims => {
                ("concurrent claims", |_, cluster| cluster.shards.iter().any(|shard| shard.claims.len() > 1))
            }
            Self::RetryWithoutFault => {
                ("retry without a fault", |_, cluster| cluster.faults == 0 && has_paid_retry(cluster))
            }
            Self::AbandonedCommit => ("abandoned commit", |_, cluster| {
                let is_commit = |stray: &Command| matches!(stray, Command::Resolve(each) if matches!(each.decision.outcome, Outcome::Committed(_)));
                cluster.calls.iter().all(|call| call.coordinator().is_none() && call.reply().is_none())
                    && cluster.strays.iter().any(is_commit)
            }),
            Self::DecideBelowFloor => ("decide below the floor", |_, cluster| {
                cluster.strays.iter().any(|stray| {
                    let decider = &cluster.shards[cluster.destination(*stray)];
                    matches!(stray, Command::Decide(_, [Some(view), _]) if decider.is_below_floor(view.claim))
                })
            }),
            Self::ReservedId => ("reserved id", |_, cluster| has_reply(cluster, Status::IdReserved)),
            Self::InheritedOutcome => ("inherited outcome", |check, cluster| {
                let has_outcome = |id: usize, claim| cluster.shards[id].outcomes.contains_key(&claim);
                cluster.directory != check.scenario.placement
                    && cluster
                        .open_claims()
                        .any(|claim| (0..SHARDS).filter(|id| has_outcome(*id, claim)).count() > 1)
            }),
            Self::LostPosting => ("lost posting", |check, cluster| {
                is_paid(&cluster.calls[0])
                    && postings(cluster).count() < check.scenario.requests[0].accounts().count()
            }),
            Self::RetryAndRecovery => ("retry and recovery", |_, cluster| {
                cluster.disaster == Disaster::Recovered && has_paid_retry(cluster)
            }),
            Self::BothDays => {
                ("both days", |_, cluster| (0..2).all(|day| postings(cluster).any(|entry| entry.day == day)))
            }
        };
        Property::sometimes(name, condition)
    }
}

fn is_paid(call: &Call) -> bool {
    matches!(call.reply(), Some(Status::Paid(_)))
}

fn has_reply(cluster: &Cluster, status: Status) -> bool {
    cluster.calls.iter().any(|call| call.reply() == Some(status))
}

fn has_paid_retry(cluster: &Cluster) -> bool {
    cluster.calls.iter().any(|call| call.attempts > 1 && is_paid(call))
}

fn has_waiting_command(check: &Check, cluster: &Cluster) -> bool {
    cluster
        .awaited()
        .any(|awaited| cluster.after_step(Step::ApplyAwaited(awaited), &check.scenario).is_none())
}

/// A scenario as a stateright model.
pub struct Check {
    /// The initial state and the bounds.
    pub scenario: Scenario,
    /// What must hold in every state.
    pub guarantees: Vec<Guarantee>,
    /// The states that must be reachable.
    pub goals: Vec<Goal>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Event {
    Step(Step),
    Chance(Chance),
    Fault(Fault),
}

/// One line of a counter-example.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Action(Event);

impl Model for Check {
    type State = Cluster;
    type Action = Action;

    fn init_states(&self) -> Vec<Cluster> {
        vec![Cluster::new(&self.scenario)]
    }

    fn actions(&self, cluster: &Cluster, actions: &mut Vec<Action>) {
        let steps = cluster.steps(&self.scenario).into_iter().map(Event::Step);
        let chances = cluster.chances(&self.scenario).into_iter().map(Event::Chance);
        let faults = cluster.possible_faults(&self.scenario).into_iter().map(Event::Fault);
        actions.extend(steps.chain(chances).chain(faults).map(Action));
    }

    fn next_state(&self, cluster: &Cluster, Action(event): Action) -> Option<Cluster> {
        match event {
            Event::Step(step) => cluster.after_step(step, &self.scenario),
            Event::Chance(chance) => Some(cluster.after_chance(chance, &self.scenario)),
            Event::Fault(fault) => Some(cluster.after_fault(fault, &self.scenario)),
        }
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let goals = self.goals.iter().map(|goal| goal.property());
        self.guarantees.iter().map(|guarantee| guarantee.property()).chain(goals).collect()
    }
}
