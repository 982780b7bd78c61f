//! Everything around the shards: clients, leaders, the network, operators and faults.
//!
//! When a coordinator times out or loses its memory, or the network duplicates a command, the command becomes a
//! *stray*: it is applied at any later time or never, and no coordinator reads its response. That covers lost,
//! repeated and reordered messages. A late response is equivalent to a late next command, and a late floor to a
//! lower one, so neither is a separate step.
//!
//! A command that waits stays where it is, and may be applied in any later state. This includes every order in
//! which a leader's queue could propose it again.

use crate::coordinator::Coordinator;
use crate::scenario::{ACCOUNTS, Account, Operation, SHARDS, Scenario, ShardId, Status};
use crate::shard::{Attempt, ClaimName, Command, Context, Entry, Phase, Resolution, Response, Shard};
use crate::shortcut::Shortcut;
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[allow(clippy::large_enum_variant, reason = "most calls of most states are running")]
pub(crate) enum Progress {
    /// The next attempt, if any is left, has not started.
    Idle,
    Running(Coordinator),
    Replied(Status),
}

/// The course of one request.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Call {
    pub(crate) progress: Progress,
    pub(crate) attempts: u8,
    /// One bit for each request that had its reply before this one started.
    pub(crate) predecessors: u8,
}

impl Call {
    pub(crate) fn coordinator(&self) -> Option<&Coordinator> {
        if let Progress::Running(coordinator) = &self.progress { Some(coordinator) } else { None }
    }

    pub(crate) fn reply(&self) -> Option<Status> {
        if let Progress::Replied(status) = self.progress { Some(status) } else { None }
    }
}

/// A command whose response a coordinator awaits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Awaited {
    call: usize,
    position: usize,
    command: Command,
}

/// The stages of [`Operation::LoseShard`].
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Disaster {
    NotStarted,
    BackedUp(Arc<Shard>),
    Lost { shard: ShardId, unfenced: BTreeSet<ShardId> },
    Recovered,
}

/// A step that a healthy cluster eventually takes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Step {
    Attempt(usize),
    ApplyAwaited(Awaited),
    ApplyStray(Command, ShardId),
    /// A leader finds a claim that nobody is working on.
    RecoverClaim(ClaimName),
    Split(Account),
    Fence(ShardId),
    RecoverShard,
    CloseDay(ShardId),
    FinishOldPayment,
    Activate(ShardId),
}

/// An event that may never happen, so progress must not depend on it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Chance {
    LoseStray(Command),
    RaiseFloor { decider: ShardId, floor: ClaimName },
    BackUp(ShardId),
    LoseShard(ShardId),
}

/// An event that counts towards [`Scenario::faults_max`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Fault {
    Duplicate(Command),
    /// The command or its response is lost or late, or the queue of waiting commands is full.
    Timeout(usize),
    NewLeader(ShardId),
    /// A leader takes a claim for abandoned, although its attempt is still running.
    RecoverClaimEarly(ClaimName),
}

/// The state of the model. States share the shards that a step leaves unchanged.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Cluster {
    pub(crate) shards: [Arc<Shard>; SHARDS],
    pub(crate) directory: [ShardId; ACCOUNTS],
    pub(crate) calls: Vec<Call>,
    pub(crate) strays: BTreeSet<Command>,
    pub(crate) disaster: Disaster,
    pub(crate) faults: u8,
}

impl Cluster {
    pub(crate) fn new(scenario: &Scenario) -> Self {
        Self {
            shards: std::array::from_fn(|id| Arc::new(Shard::new(id, scenario))),
            directory: scenario.placement,
            calls: vec![
                Call { progress: Progress::Idle, attempts: 0, predecessors: 0 };
                scenario.requests.len()
            ],
            strays: BTreeSet::new(),
            disaster: Disaster::NotStarted,
            faults: 0,
        }
    }

    pub(crate) fn steps(&self, scenario: &Scenario) -> Vec<Step> {
        let mut steps: Vec<Step> = self.awaited().map(Step::ApplyAwaited).collect();
        for (index, call) in self.calls.iter().enumerate() {
            if call.progress == Progress::Idle && call.attempts < scenario.attempts_max {
                steps.push(Step::Attempt(index));
            }
        }
        for &command in &self.strays {
            steps.push(Step::ApplyStray(command, self.destination(command)));
            if let Command::Abort { request, .. } = command
                && scenario.takes(Shortcut::ParentAnswersAbort)
            {
                steps.push(Step::ApplyStray(command, scenario.placement[request.decider()]));
            }
        }
        steps.extend(
            self.unrecovered_claims().filter(|claim| !self.is_awaited(*claim)).map(Step::RecoverClaim),
        );
        for operation in &scenario.operations {
            self.add_operation_steps(*operation, scenario, &mut steps);
        }
        steps
    }

    fn add_operation_steps(&self, operation: Operation, scenario: &Scenario, steps: &mut Vec<Step>) {
        match operation {
            Operation::Split(slot) => {
                let may_split = !self.is_recovering() || scenario.takes(Shortcut::SplitDuringRecovery);
                steps
                    .extend((may_split && self.directory == scenario.placement).then_some(Step::Split(slot)));
            }
            Operation::LoseShard(_) => {
                if let Disaster::Lost { unfenced, .. } = &self.disaster {
                    steps.extend(unfenced.iter().copied().map(Step::Fence));
                    steps.extend(unfenced.is_empty().then_some(Step::RecoverShard));
                }
            }
            Operation::DayEnd => {
                steps.extend(self.live_shards().filter(|id| self.shards[*id].day == 0).map(Step::CloseDay));
            }
            Operation::Upgrade(_) => {
                let is_in_flight = self.has_old_payment();
                steps.extend(is_in_flight.then_some(Step::FinishOldPayment));
                if !is_in_flight || scenario.takes(Shortcut::ActivateEarly) {
                    steps.extend(self.upgrading_shards().map(Step::Activate));
                }
            }
        }
    }

    pub(crate) fn chances(&self, scenario: &Scenario) -> Vec<Chance> {
        let mut chances: Vec<Chance> = self.strays.iter().copied().map(Chance::LoseStray).collect();
        for decider in self.live_shards() {
            for holder in self.live_shards() {
                // Every resolved claim had an outcome, so a floor that passes no outcome changes nothing.
                let floor = self.shards[holder].floor_for(decider, self.context(scenario));
                if self.shards[decider]
                    .outcomes
                    .keys()
                    .any(|name| name.holder.shard == holder && *name < floor)
                {
                    chances.push(Chance::RaiseFloor { decider, floor });
                }
            }
        }
        let is_active = self.upgrading_shards().next().is_none();
        for shard in (0..SHARDS).filter(|id| scenario.operations.contains(&Operation::LoseShard(*id))) {
            match self.disaster {
                Disaster::NotStarted if is_active || scenario.takes(Shortcut::RecoverAcrossUpgrade) => {
                    chances.push(Chance::BackUp(shard));
                }
                Disaster::BackedUp(_) if is_active => chances.push(Chance::LoseShard(shard)),
                Disaster::NotStarted
                | Disaster::BackedUp(_)
                | Disaster::Lost { .. }
                | Disaster::Recovered => {}
            }
        }
        chances
    }

    pub(crate) fn possible_faults(&self, scenario: &Scenario) -> Vec<Fault> {
        let mut faults = Vec::new();
        if self.faults < scenario.faults_max {
            for Awaited { call, command, .. } in self.awaited() {
                let leader = self.directory[scenario.requests[call].payer];
                faults.extend([Fault::Duplicate(command), Fault::Timeout(call), Fault::NewLeader(leader)]);
            }
            let running = self.unrecovered_claims().filter(|claim| self.is_awaited(*claim));
            faults.extend(running.map(Fault::RecoverClaimEarly));
        }
        faults
    }

    /// Returns the next state, or `None` if the step must wait.
    pub(crate) fn after_step(&self, step: Step, scenario: &Scenario) -> Option<Self> {
        let mut next = self.clone();
        match step {
            Step::Attempt(index) => next.attempt(index, scenario),
            Step::ApplyAwaited(Awaited { call, position, command }) => {
                let response = next.apply(command, self.destination(command), scenario)?;
                if let Progress::Running(coordinator) = &mut next.calls[call].progress
                    && let Some(outcome) = coordinator.receive(position, response)
                {
                    next.end_attempt(call, outcome.reply());
                }
            }
            Step::ApplyStray(command, shard) => {
                next.strays.remove(&command);
                let response = next.apply(command, shard, scenario)?;
                if let (Command::Abort { .. }, Response::Decided(resolutions)) = (command, response) {
                    next.strays.extend(resolutions.into_iter().flatten().map(Command::Resolve));
                }
            }
            Step::RecoverClaim(claim) => next.recover_claim(claim, scenario),
            Step::Split(slot) => {
                let child = SHARDS - 1;
                next.shards[child] = Arc::new(self.shard_of(slot).split(slot, child, scenario)?);
                next.directory[slot] = child;
                if matches!(self.disaster, Disaster::BackedUp(_))
                    && scenario.operations.contains(&Operation::LoseShard(self.directory[slot]))
                    && !scenario.takes(Shortcut::RecoverAcrossSplit)
                {
                    next.disaster = Disaster::NotStarted;
                }
            }
            Step::Fence(id) => {
                let Disaster::Lost { shard, unfenced, .. } = &mut next.disaster else { return None };
                unfenced.remove(&id);
                Arc::make_mut(&mut next.shards[id]).fence(*shard, scenario);
            }
            Step::RecoverShard => {
                let Disaster::Lost { shard, .. } = self.disaster else { return None };
                let survivors: Vec<&Shard> = self.live_shards().map(|id| &*self.shards[id]).collect();
                next.shard_mut(shard).recover(&survivors, self.context(scenario));
                next.disaster = Disaster::Recovered;
            }
            Step::CloseDay(id) => next.shard_mut(id).close_day(scenario),
            Step::FinishOldPayment => {
                let payment = scenario.old_payment()?;
                let is_credited = self.shard_of(payment.payee).has_posted_old_payment(payment);
                let account = if is_credited { payment.payer } else { payment.payee };
                next.shard_mut(self.directory[account]).post_old_payment(payment, account);
            }
            Step::Activate(id) => next.shard_mut(id).phase = Phase::Serving,
        }
        (next != *self).then_some(next)
    }

    pub(crate) fn after_chance(&self, chance: Chance, scenario: &Scenario) -> Self {
        let mut next = self.clone();
        match chance {
            Chance::LoseStray(command) => {
                next.strays.remove(&command);
            }
            Chance::RaiseFloor { decider, floor } => next.shard_mut(decider).raise_floor(floor, scenario),
            Chance::BackUp(shard) => next.disaster = Disaster::BackedUp(Arc::clone(&self.shards[shard])),
            Chance::LoseShard(shard) => {
                if let Disaster::BackedUp(backup) = &self.disaster {
                    next.shards[shard] = Arc::clone(backup);
                    let unfenced = self.live_shards().filter(|id| *id != shard).collect();
                    next.disaster = Disaster::Lost { shard, unfenced };
                    next.replace_leader(shard, scenario);
                }
            }
        }
        next
    }

    pub(crate) fn after_fault(&self, fault: Fault, scenario: &Scenario) -> Self {
        let mut next = Self { faults: self.faults + 1, ..self.clone() };
        match fault {
            Fault::Duplicate(command) => next.strays.extend([command]),
            Fault::Timeout(index) => next.end_attempt(index, None),
            Fault::NewLeader(shard) => next.replace_leader(shard, scenario),
            Fault::RecoverClaimEarly(claim) => next.recover_claim(claim, scenario),
        }
        next
    }

    fn attempt(&mut self, index: usize, scenario: &Scenario) {
        if self.calls[index].attempts == 0 {
            let replied = self.calls.iter().enumerate().filter(|(_, call)| call.reply().is_some());
            self.calls[index].predecessors = replied.map(|(other, _)| 1_u8 << other).sum();
        }
        let attempt = Attempt { request: scenario.requests[index], age: index, registration: None };
        self.calls[index].attempts += 1;
        self.calls[index].progress = Progress::Running(Coordinator::start(attempt, scenario));
    }

    fn apply(&mut self, command: Command, shard: ShardId, scenario: &Scenario) -> Option<Response> {
        if self.is_lost(shard) {
            return None;
        }
        let context = self.context(scenario);
        self.shard_mut(shard).apply(command, context).ok()
    }

    fn end_attempt(&mut self, index: usize, reply: Option<Status>) {
        if let Progress::Running(coordinator) = self.calls[index].progress {
            self.strays.extend(coordinator.awaited.into_iter().flatten());
            self.calls[index].progress = reply.map_or(Progress::Idle, Progress::Replied);
        }
    }

    fn replace_leader(&mut self, shard: ShardId, scenario: &Scenario) {
        for (index, request) in scenario.requests.iter().enumerate() {
            if self.directory[request.payer] == shard {
                self.end_attempt(index, None);
            }
        }
    }

    fn recover_claim(&mut self, claim: ClaimName, scenario: &Scenario) {
        self.strays.insert(self.shards[claim.holder.shard].recover_claim(claim, scenario));
    }

    /// Returns the only shard that accepts a command. Any other redirects it.
    pub(crate) fn destination(&self, command: Command) -> ShardId {
        match command {
            Command::Register(attempt) => self.directory[attempt.request.id.home],
            Command::Claim(_, account) => self.directory[account],
            Command::Decide(Attempt { request, .. }, _) | Command::Abort { request, .. } => {
                self.directory[request.decider()]
            }
            Command::Resolve(Resolution { claim, .. }) => claim.holder.shard,
        }
    }

    pub(crate) fn open_claims(&self) -> impl Iterator<Item = ClaimName> {
        self.live_shards().flat_map(|id| self.shards[id].claims.keys().copied())
    }

    /// Returns the open claims for which neither an `Abort` nor its response is in flight.
    fn unrecovered_claims(&self) -> impl Iterator<Item = ClaimName> {
        self.open_claims().filter(|claim| {
            let mut in_flight = self.strays.iter().filter(|stray| stray.names(*claim));
            in_flight.all(|stray| matches!(stray, Command::Decide(..)))
        })
    }

    fn is_awaited(&self, claim: ClaimName) -> bool {
        let mut views = self.calls.iter().filter_map(Call::coordinator).flat_map(|each| each.views).flatten();
        views.any(|view| view.claim == claim) || self.awaited().any(|awaited| awaited.command.names(claim))
    }

    pub(crate) fn awaited(&self) -> impl Iterator<Item = Awaited> {
        self.calls.iter().enumerate().flat_map(|(call, each)| {
            let commands = each.coordinator().into_iter().flat_map(|coordinator| &coordinator.awaited);
            commands
                .enumerate()
                .filter_map(move |(position, command)| Some(Awaited { call, position, command: (*command)? }))
        })
    }

    /// Whether no request, claim, recovery or old payment is in progress.
    pub(crate) fn is_settled(&self) -> bool {
        self.calls.iter().all(|call| call.coordinator().is_none())
            && self.open_claims().next().is_none()
            && !self.is_recovering()
            && !self.has_old_payment()
    }

    pub(crate) fn balances(&self) -> [i8; ACCOUNTS] {
        std::array::from_fn(|account| self.shard_of(account).balances[account])
    }

    /// Returns each account's entries, from the shard that serves it.
    pub(crate) fn entries(&self) -> impl Iterator<Item = &Entry> {
        (0..ACCOUNTS).flat_map(|account| {
            self.shard_of(account).history.iter().filter(move |entry| entry.account == account)
        })
    }

    pub(crate) fn is_lost(&self, id: ShardId) -> bool {
        matches!(self.disaster, Disaster::Lost { shard, .. } if shard == id)
    }

    pub(crate) fn shard_of(&self, account: Account) -> &Shard {
        &self.shards[self.directory[account]]
    }

    fn shard_mut(&mut self, id: ShardId) -> &mut Shard {
        Arc::make_mut(&mut self.shards[id])
    }

    fn live_shards(&self) -> impl Iterator<Item = ShardId> {
        (0..SHARDS).filter(|id| self.directory.contains(id) && !self.is_lost(*id))
    }

    fn upgrading_shards(&self) -> impl Iterator<Item = ShardId> {
        self.live_shards().filter(|id| self.shards[*id].phase == Phase::Upgrading)
    }

    fn is_recovering(&self) -> bool {
        matches!(self.disaster, Disaster::Lost { .. })
    }

    fn has_old_payment(&self) -> bool {
        self.shards.iter().any(|shard| shard.old_reservation.is_some())
    }

    fn context<'a>(&self, scenario: &'a Scenario) -> Context<'a> {
        Context { scenario, directory: self.directory }
    }
}
