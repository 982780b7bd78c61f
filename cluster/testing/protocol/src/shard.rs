//! The replicated state of a shard, and the commands that change it.
//!
//! A command either takes effect and responds, or returns [`Wait`] and changes nothing. Any command may be
//! applied late or more than once. A branch on a [`Shortcut`] is not part of the protocol.

mod lifecycle;

use crate::scenario::{ACCOUNTS, Account, Id, Kind, PerHolder, Request, SHARDS, Scenario, ShardId, Status};
use crate::shortcut::Shortcut;
use std::collections::BTreeMap;

/// A shard, and the number of times that it has been recovered.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct Incarnation {
    pub(crate) shard: ShardId,
    number: u8,
}

/// Names a claim for ever. The names of one shard ascend.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct ClaimName {
    pub(crate) holder: Incarnation,
    timestamp: u8,
}

/// What a claim guarantees about its account.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum Pin {
    /// The balance may change by this amount. Such claims commute.
    Escrow(i8),
    /// Nothing else may use the account.
    Exclusive,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Claim {
    pub(crate) request: Request,
    pub(crate) account: Account,
    age: Age,
    pin: Pin,
    payer_verdict: Option<Outcome>,
    /// Only [`Shortcut::FloorByShard`] reads this.
    first_decider: ShardId,
}

/// The order in which requests first arrived. Lower is older, and a retry keeps its age.
pub(crate) type Age = usize;

/// The response of an id's home.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct Registration {
    home: Incarnation,
    is_granted: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct Attempt {
    pub(crate) request: Request,
    pub(crate) age: Age,
    pub(crate) registration: Option<Registration>,
}

/// What a holder tells the decider.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct View {
    pub(crate) claim: ClaimName,
    pub(crate) day: u8,
    /// The result of the payer's checks, if this is the payer's claim.
    payer_verdict: Option<Outcome>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) enum Outcome {
    /// The payer pays this amount.
    Committed(i8),
    /// The payer lacks the funds, and records that under the id.
    Rejected,
    /// The id determines the reply, and nothing changes.
    Answered(Status),
    /// This attempt changes nothing. Another may have committed, so this is never a reply.
    Aborted,
}

impl Outcome {
    /// Returns the client's reply, or `None` if the request must be attempted again.
    pub(crate) fn reply(self) -> Option<Status> {
        match self {
            Self::Committed(amount) => Some(Status::Paid(amount)),
            Self::Rejected => Some(Status::ExceedsCredits),
            Self::Answered(status) => Some(status),
            Self::Aborted => None,
        }
    }

    pub(crate) fn consumes_id(self) -> bool {
        matches!(self, Self::Committed(_) | Self::Rejected)
    }
}

/// An outcome, and all claims that share it. If the decider is lost, any holder's log can restore them all.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct Decision {
    pub(crate) outcome: Outcome,
    claims: PerHolder<ClaimName>,
}

impl Decision {
    fn aborted(claim: ClaimName) -> Self {
        Self { outcome: Outcome::Aborted, claims: [Some(claim), None] }
    }
}

/// What the decider tells a holder.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct Resolution {
    pub(crate) claim: ClaimName,
    pub(crate) decision: Decision,
    decider: Incarnation,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) enum Command {
    Register(Attempt),
    /// Executes the whole transfer if its accounts are on one shard.
    Claim(Attempt, Account),
    Decide(Attempt, PerHolder<View>),
    Resolve(Resolution),
    Abort {
        claim: ClaimName,
        request: Request,
    },
}

impl Command {
    pub(crate) fn names(&self, name: ClaimName) -> bool {
        match self {
            Self::Register(_) | Self::Claim(..) => false,
            Self::Decide(_, views) => views.iter().flatten().any(|view| view.claim == name),
            Self::Resolve(Resolution { claim, .. }) | Self::Abort { claim, .. } => *claim == name,
        }
    }
}

#[derive(Clone, Copy)]
pub(crate) enum Response {
    Registered(Registration),
    Claimed(View),
    Decided(PerHolder<Resolution>),
    /// The shard has no further part in the attempt.
    Finished(Outcome),
}

/// The command had no effect. The leader proposes it again later.
pub(crate) enum Wait {
    ForClaims {
        oldest: Age,
    },
    /// The shard is changing its day or its version.
    ForShard,
}

impl Wait {
    /// Wait-die: an attempt that may hold claims waits only for younger ones, so waiting forms no cycle.
    fn aborts(&self, attempt: Attempt) -> bool {
        matches!(self, Self::ForClaims { oldest } if *oldest <= attempt.age)
    }
}

/// One side of a finished attempt, in the shard's permanent history.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct Entry {
    pub(crate) request: Request,
    pub(crate) account: Account,
    pub(crate) decision: Decision,
    pub(crate) day: u8,
}

/// What a command can see besides its shard.
#[derive(Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(crate) scenario: &'a Scenario,
    /// The shard that serves each slot.
    pub(crate) directory: [ShardId; ACCOUNTS],
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Phase {
    /// The new version is not active yet.
    Upgrading,
    Serving,
    /// The shard grants no claims until it has changed its day.
    Closing,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Shard {
    pub(crate) balances: [i8; ACCOUNTS],
    /// Sorted, so that the order of independent commands does not distinguish states.
    pub(crate) history: Vec<Entry>,
    pub(crate) day: u8,
    pub(crate) phase: Phase,
    /// As a holder: the open claims, and the name of the next one.
    pub(crate) claims: BTreeMap<ClaimName, Claim>,
    next_claim: ClaimName,
    /// As a decider: the outcomes at or above each holder's floor.
    pub(crate) outcomes: BTreeMap<ClaimName, Decision>,
    floors: [ClaimName; SHARDS],
    /// As a home: the payer for which each foreign id is reserved.
    markers: BTreeMap<Id, Account>,
    /// The oldest incarnation of each shard whose responses are still valid.
    incarnations: [Incarnation; SHARDS],
    /// A payment of the old protocol that is reserved here.
    pub(crate) old_reservation: Option<Request>,
}

impl Shard {
    pub(crate) fn new(id: ShardId, scenario: &Scenario) -> Self {
        let incarnations = std::array::from_fn(|shard| Incarnation { shard, number: 0 });
        let floors = incarnations.map(|holder| ClaimName { holder, timestamp: 0 });
        let old_payment = scenario.old_payment();
        Self {
            balances: scenario.balances,
            history: Vec::new(),
            day: 0,
            phase: if old_payment.is_some() { Phase::Upgrading } else { Phase::Serving },
            claims: BTreeMap::new(),
            next_claim: floors[id],
            outcomes: BTreeMap::new(),
            floors,
            markers: BTreeMap::new(),
            incarnations,
            old_reservation: old_payment.filter(|payment| scenario.placement[payment.payer] == id),
        }
    }

    pub(crate) fn apply(&mut self, command: Command, context: Context<'_>) -> Result<Response, Wait> {
        if self.phase == Phase::Upgrading {
            return Err(Wait::ForShard);
        }
        let scenario = context.scenario;
        Ok(match command {
            Command::Register(attempt) => Response::Registered(self.register(attempt.request, scenario)?),
            Command::Claim(attempt, _) if context.directory[attempt.request.decider()] == self.id() => {
                Response::Finished(self.transfer_locally(attempt, scenario)?)
            }
            Command::Claim(attempt, account) => self.claim(attempt, account, context)?,
            Command::Decide(attempt, views) => Response::Decided(self.decide(attempt, views, scenario)?),
            Command::Resolve(resolution) => Response::Finished(self.resolve(resolution, scenario)),
            Command::Abort { claim, request } => {
                Response::Decided([Some(self.abort(claim, request, scenario)), None])
            }
        })
    }

    /// Reserves an id for the first payer that asks.
    fn register(&mut self, request: Request, scenario: &Scenario) -> Result<Registration, Wait> {
        let Request { id, payer, .. } = request;
        // A payer in the home slot leaves no marker, only a claim and then a record.
        if !scenario.takes(Shortcut::RegisterIgnoresClaims) {
            self.wait_for(|claim| claim.request.id == id)?;
        }
        let owner = match self.record(id) {
            Some((owner, _)) => owner,
            None => *self.markers.entry(id).or_insert(payer),
        };
        Ok(Registration { home: self.next_claim.holder, is_granted: owner == payer })
    }

    fn transfer_locally(&mut self, attempt: Attempt, scenario: &Scenario) -> Result<Outcome, Wait> {
        let request = attempt.request;
        let outcome = self.check_payer(attempt, scenario)?;
        self.check_payee(request.payee)?;
        if outcome.consumes_id() {
            for account in request.accounts() {
                self.post(request, account, Decision { outcome, claims: [None; 2] });
            }
        }
        Ok(outcome)
    }

    /// Runs a holder's checks, and pins what they read.
    fn claim(&mut self, attempt: Attempt, account: Account, context: Context<'_>) -> Result<Response, Wait> {
        let (request, scenario) = (attempt.request, context.scenario);
        let has_other_holders = request.holders().iter().flatten().count() > 1;
        if self.phase == Phase::Closing {
            // The attempt's other claims may keep their shards from closing, for which other attempts wait.
            let must_abort = has_other_holders && !scenario.takes(Shortcut::ClaimWaitsForCut);
            return if must_abort { Ok(Response::Finished(Outcome::Aborted)) } else { Err(Wait::ForShard) };
        }
        let (pin, payer_verdict) = match self.check_holder(attempt, account, scenario) {
            Err(wait)
                if has_other_holders
                    && wait.aborts(attempt)
                    && !scenario.takes(Shortcut::ClaimAlwaysWaits) =>
            {
                return Ok(Response::Finished(Outcome::Aborted));
            }
            checked => checked?,
        };
        // Another holder may not have posted the transfer that a retry finds here. Its claim waits for that.
        let may_reply = !has_other_holders || scenario.takes(Shortcut::ReplyFromPayersRecord);
        if let Some(verdict) = payer_verdict
            && (verdict == Outcome::Aborted || (may_reply && !verdict.consumes_id()))
        {
            return Ok(Response::Finished(verdict));
        }
        let name = self.next_claim;
        self.next_claim.timestamp += 1;
        let first_decider = context.directory[request.decider()];
        self.claims
            .insert(name, Claim { request, account, age: attempt.age, pin, payer_verdict, first_decider });
        Ok(Response::Claimed(View { claim: name, day: self.day, payer_verdict }))
    }

    /// Combines the views with the decider's own checks. This is the commit point.
    fn decide(
        &mut self,
        attempt: Attempt,
        views: PerHolder<View>,
        scenario: &Scenario,
    ) -> Result<PerHolder<Resolution>, Wait> {
        let request = attempt.request;
        let claims = views.map(|view| view.map(|view| view.claim));
        let known = claims.iter().flatten().find_map(|claim| self.decision(*claim, request, scenario));
        let decision = match known {
            Some(decision) if scenario.takes(Shortcut::OneOutcomeForAllClaims) => decision,
            // One claim may be below its floor while another is committed and open, so each has its own response.
            Some(_) => return Ok(claims.map(|claim| claim.map(|claim| self.abort(claim, request, scenario)))),
            None => {
                let decision = Decision { outcome: self.check_decider(attempt, views, scenario)?, claims };
                self.outcomes.extend(claims.into_iter().flatten().map(|claim| (claim, decision)));
                self.post(request, request.decider(), decision);
                decision
            }
        };
        let decider = self.next_claim.holder;
        Ok(claims.map(|claim| claim.map(|claim| Resolution { claim, decision, decider })))
    }

    /// Returns a claim's outcome, first recording "aborted" if there is none.
    fn abort(&mut self, claim: ClaimName, request: Request, scenario: &Scenario) -> Resolution {
        let known = self.decision(claim, request, scenario);
        if known.is_none() && !scenario.takes(Shortcut::NoAbortRecord) {
            self.outcomes.insert(claim, Decision::aborted(claim));
        }
        Resolution {
            claim,
            decision: known.unwrap_or(Decision::aborted(claim)),
            decider: self.next_claim.holder,
        }
    }

    /// Posts a holder's side or releases its claim. It checks no business rule, so it cannot fail.
    fn resolve(&mut self, resolution: Resolution, scenario: &Scenario) -> Outcome {
        let Resolution { claim, mut decision, decider } = resolution;
        if self.is_fenced(decider) && !scenario.takes(Shortcut::NoOutcomeFence) {
            return Outcome::Aborted;
        }
        if scenario.takes(Shortcut::HolderLogsOwnClaimOnly) {
            decision.claims = [Some(claim), None];
        }
        if let Some(Claim { request, account, .. }) = self.claims.remove(&claim) {
            self.post(request, account, decision);
        }
        decision.outcome
    }

    /// Returns the command with which a leader ends an old or inherited claim.
    pub(crate) fn recover_claim(&self, claim: ClaimName, scenario: &Scenario) -> Command {
        if scenario.takes(Shortcut::ReleaseAlone) {
            return Command::Resolve(Resolution {
                claim,
                decision: Decision::aborted(claim),
                decider: claim.holder,
            });
        }
        Command::Abort { claim, request: self.claims[&claim].request }
    }

    /// Returns the oldest open claim on a slot that `decider` serves now, or else the next claim's name.
    pub(crate) fn floor_for(&self, decider: ShardId, context: Context<'_>) -> ClaimName {
        let is_decided_there = |claim: &Claim| {
            if context.scenario.takes(Shortcut::FloorByShard) {
                return claim.first_decider == decider;
            }
            context.directory[claim.request.decider()] == decider
        };
        self.claims
            .iter()
            .find(|(_, claim)| is_decided_there(claim))
            .map_or(self.next_claim, |(name, _)| *name)
    }

    pub(crate) fn raise_floor(&mut self, floor: ClaimName, scenario: &Scenario) {
        let holder = floor.holder.shard;
        self.outcomes.retain(|name, _| name.holder.shard != holder || *name >= floor);
        if !scenario.takes(Shortcut::NoFloor) {
            self.floors[holder] = self.floors[holder].max(floor);
        }
    }

    pub(crate) fn is_below_floor(&self, claim: ClaimName) -> bool {
        claim < self.floors[claim.holder.shard]
    }

    fn decision(&self, claim: ClaimName, request: Request, scenario: &Scenario) -> Option<Decision> {
        if scenario.takes(Shortcut::OutcomePerId)
            && let Some(entry) = self.history.iter().find(|entry| entry.request.id == request.id)
        {
            return Some(entry.decision);
        }
        // A claim below the floor may have committed, but it is no longer open, so "aborted" releases nothing.
        self.outcomes.get(&claim).copied().or(self.is_below_floor(claim).then_some(Decision::aborted(claim)))
    }

    /// Returns what a holder must pin, and the payer's verdict if the holder is the payer.
    fn check_holder(
        &self,
        attempt: Attempt,
        account: Account,
        scenario: &Scenario,
    ) -> Result<(Pin, Option<Outcome>), Wait> {
        let request = attempt.request;
        if account == request.payer {
            // A check of another side may outrank a rejection, so that attempt goes on, and pins only its id.
            let verdict = self.check_payer(attempt, scenario)?;
            let fall = if let Outcome::Committed(amount) = verdict { amount } else { 0 };
            return Ok((Pin::Escrow(-fall), Some(verdict)));
        }
        // The payer can have its record before this side has posted. This holds a retry back until then.
        if !scenario.takes(Shortcut::PayeeDoesNotPinId) {
            self.wait_for(|claim| claim.request.id == request.id)?;
        }
        match request.kind {
            Kind::Payment(amount) | Kind::PaymentWithFee(amount) | Kind::Disbursement(amount) => {
                self.check_payee(account)?;
                Ok((Pin::Escrow(request.change(account, amount)), None))
            }
            Kind::Balancing => {
                self.wait_for(|claim| claim.account == account).map(|()| (Pin::Exclusive, None))
            }
        }
    }

    fn check_decider(
        &self,
        attempt: Attempt,
        views: PerHolder<View>,
        scenario: &Scenario,
    ) -> Result<Outcome, Wait> {
        if self.phase == Phase::Closing && scenario.takes(Shortcut::StopDecidingBeforeCut) {
            return Err(Wait::ForShard);
        }
        if views.iter().flatten().any(|view| view.day != self.day) && !scenario.takes(Shortcut::IgnoreDates) {
            return Ok(Outcome::Aborted);
        }
        let checked = match views.iter().flatten().find_map(|view| view.payer_verdict) {
            Some(verdict) => self.check_payee(attempt.request.payee).map(|()| verdict),
            None => self.check_payer(attempt, scenario),
        };
        match checked {
            Err(wait) if wait.aborts(attempt) && !scenario.takes(Shortcut::NoWaitDie) => Ok(Outcome::Aborted),
            checked => checked,
        }
    }

    fn check_payer(&self, attempt: Attempt, scenario: &Scenario) -> Result<Outcome, Wait> {
        match self.check_id(attempt, scenario)? {
            Some(outcome) => Ok(outcome),
            None => self.check_funds(attempt.request, scenario),
        }
    }

    /// Returns `None` if the payer may use the id.
    fn check_id(&self, attempt: Attempt, scenario: &Scenario) -> Result<Option<Outcome>, Wait> {
        let Request { id, payer, .. } = attempt.request;
        self.wait_for(|claim| claim.request.id == id)?;
        let is_reserved = match attempt.registration {
            Some(Registration { home, .. })
                if self.is_fenced(home) && !scenario.takes(Shortcut::NoRegistrationFence) =>
            {
                return Ok(Some(Outcome::Aborted));
            }
            Some(registration) => !registration.is_granted,
            None => self.markers.get(&id).is_some_and(|owner| *owner != payer),
        };
        // An id from before the upgrade has no marker, so another payer can register it after it has paid.
        let record =
            self.record(id).filter(|_| !(is_reserved && scenario.takes(Shortcut::MarkerBeforeRecord)));
        let status = match record {
            Some((owner, status)) if owner == payer => status,
            Some(_) => Status::IdExists,
            None if !is_reserved => return Ok(None),
            None if scenario.takes(Shortcut::MarkerMeansExists) => Status::IdExists,
            None => Status::IdReserved,
        };
        Ok(Some(Outcome::Answered(status)))
    }

    /// Returns the result that both bounds of the payer's balance give, or waits.
    fn check_funds(&self, request: Request, scenario: &Scenario) -> Result<Outcome, Wait> {
        let is_on_payer = |claim: &Claim| claim.account == request.payer;
        self.wait_for(|claim| is_on_payer(claim) && claim.pin == Pin::Exclusive)?;
        let (mut low, mut high) = (self.balances[request.payer], self.balances[request.payer]);
        for claim in self.claims.values().filter(|claim| is_on_payer(claim)) {
            if let Pin::Escrow(change) = claim.pin {
                low += if scenario.takes(Shortcut::SpendClaimedCredit) { change } else { change.min(0) };
                high += change.max(0);
            }
        }
        let verdict = |balance| match request.amount(balance) {
            amount if amount <= balance => Outcome::Committed(amount),
            _ => Outcome::Rejected,
        };
        let uses_lower_bound = scenario.takes(match request.kind {
            Kind::Payment(_) | Kind::PaymentWithFee(_) | Kind::Disbursement(_) => {
                Shortcut::RejectInsteadOfWaiting
            }
            Kind::Balancing => Shortcut::BalanceUnderEscrow,
        });
        if verdict(low) != verdict(high) && !uses_lower_bound {
            self.wait_for(|claim| is_on_payer(claim) && claim.pin != Pin::Escrow(0))?;
        }
        Ok(verdict(low))
    }

    /// A credit keeps every escrow claim's check true, so only an exclusive claim delays it.
    fn check_payee(&self, account: Account) -> Result<(), Wait> {
        self.wait_for(|claim| claim.account == account && claim.pin == Pin::Exclusive)
    }

    fn wait_for(&self, conflicts: impl Fn(&Claim) -> bool) -> Result<(), Wait> {
        let oldest = self.claims.values().filter(|claim| conflicts(claim)).map(|claim| claim.age).min();
        oldest.map_or(Ok(()), |oldest| Err(Wait::ForClaims { oldest }))
    }

    /// Returns the payer that has consumed an id on this shard, and its reply.
    fn record(&self, id: Id) -> Option<(Account, Status)> {
        let is_payers = |entry: &&Entry| entry.request.id == id && entry.account == entry.request.payer;
        let entry =
            self.history.iter().filter(is_payers).find(|entry| entry.decision.outcome.consumes_id())?;
        Some((entry.account, entry.decision.outcome.reply()?))
    }

    fn post(&mut self, request: Request, account: Account, decision: Decision) {
        self.append(Entry { request, account, decision, day: self.day });
    }

    fn append(&mut self, entry: Entry) {
        if let Outcome::Committed(amount) = entry.decision.outcome {
            self.balances[entry.account] += entry.request.change(entry.account, amount);
        }
        self.history.push(entry);
        self.history.sort_unstable();
    }

    fn is_fenced(&self, incarnation: Incarnation) -> bool {
        incarnation < self.incarnations[incarnation.shard]
    }

    fn id(&self) -> ShardId {
        self.next_claim.holder.shard
    }
}
