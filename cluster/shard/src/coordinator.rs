//! Takes [transactions](crate::transaction) through their steps. All transactions of a round share one command for each shard.

use crate::books::CROSS_SHARD_AMOUNT_MAX;
use crate::caller::Caller;
use crate::kind;
use crate::transaction::order::independent_prefix;
use crate::transaction::{
    PlacedTransfer, Rejection, Step, TRANSACTION_EVENTS_MAX, Transaction, Verdict, View,
};
use bytes::Bytes;
use fen_base::entry_batch::PackedCommand;
use fen_base::error::{ServeError, malformed_response};
use fen_book::clearing::{self, step_id};
use fen_book::home::{Slot, home};
use fen_book::loan::status::LoanStatus;
use fen_book::{
    Amount, CreateTransferStatus as Status, Timestamp, TimestampedStatus, Transfer, TransferFlags,
    TransferId, first_difference,
};
use futures_util::future::join_all;
use std::collections::BTreeMap;

/// The number of attempts that may get `Busy` before the client does. It outlasts a backup's pause, and lets the gateway
/// route the request again after a split.
const BUSY_ATTEMPTS_MAX: u32 = 3;

type Outcomes<S = Status> = Vec<TimestampedStatus<S>>;
/// Returns the outcomes of an attempt after its last round, or `None` if it needs another one.
type OutcomesOf<S> = fn(&Attempt) -> Result<Option<Outcomes<S>>, ServeError>;

/// The coordinator's access to a cluster, for one request.
pub trait Shards: Sync {
    /// Appends a command to a shard's log. It may be applied several times, and also after an error.
    fn submit(
        &self,
        shard: u32,
        command: PackedCommand,
    ) -> impl Future<Output = Result<Bytes, ServeError>> + Send;
    /// Returns the shard that serves a slot now.
    fn shard_of_slot(&self, slot: Slot) -> u32;
    /// Returns a number that no other call in the cluster returns.
    fn nonce(&self) -> u128;
    /// Waits before a retry, longer after more pauses. Returns `false` if the request has no time left.
    fn pause(&self, earlier_pauses: u32) -> impl Future<Output = bool> + Send;
}

/// Posts chains as if one after the other, and returns the outcome of every event.
pub async fn post_chains(shards: &impl Shards, chains: &[Transaction]) -> Result<Outcomes, ServeError> {
    post_in_order(shards, chains, Attempt::chain_outcomes).await
}

/// Like [`post_chains`], for loan events.
pub async fn post_loan_events(
    shards: &impl Shards,
    events: &[Transaction],
) -> Result<Outcomes<LoanStatus>, ServeError> {
    post_in_order(shards, events, Attempt::loan_event_outcomes).await
}

async fn post_in_order<S>(
    shards: &impl Shards,
    mut transactions: &[Transaction],
    outcomes_of: OutcomesOf<S>,
) -> Result<Outcomes<S>, ServeError> {
    let mut outcomes = Vec::new();
    while !transactions.is_empty() {
        let together;
        (together, transactions) = transactions.split_at(independent_prefix(transactions));
        outcomes.extend(post_together(shards, together, outcomes_of).await?.into_values().flatten());
    }
    Ok(outcomes)
}

/// Returns the outcomes by the index of their transaction.
async fn post_together<S>(
    shards: &impl Shards,
    transactions: &[Transaction],
    outcomes_of: OutcomesOf<S>,
) -> Result<BTreeMap<usize, Outcomes<S>>, ServeError> {
    let mut open: Vec<(usize, Transaction)> = transactions.iter().cloned().enumerate().collect();
    let (mut results, mut pauses, mut busy_attempts) = (BTreeMap::new(), 0, 0);
    loop {
        let (indexes, mut attempts): (Vec<usize>, Vec<Attempt>) =
            open.drain(..).map(|(index, transaction)| (index, Attempt::new(transaction))).unzip();
        attempts.iter_mut().for_each(Attempt::ask_for_legs);
        run_steps(shards, kind::START_TRANSACTIONS, &mut attempts).await;
        // No attempt may overtake one whose legs are unknown.
        let (nonce, error) =
            (shards.nonce(), attempts.iter().find_map(|attempt| attempt.first_error.clone()));
        for attempt in &mut attempts {
            attempt.start(nonce, error.clone());
        }
        run_steps(shards, kind::START_TRANSACTIONS, &mut attempts).await;
        attempts.iter_mut().for_each(Attempt::ask_decider);
        finish(shards, &mut attempts).await;
        let mut is_busy = false;
        for (index, attempt) in indexes.iter().copied().zip(attempts) {
            match outcomes_of(&attempt) {
                Ok(Some(outcomes)) => drop(results.insert(index, outcomes)),
                Ok(None) => open.push((index, attempt.transaction)),
                Err(ServeError::Busy) if busy_attempts < BUSY_ATTEMPTS_MAX => {
                    is_busy = true;
                    open.push((index, attempt.transaction));
                }
                Err(error) => return Err(error),
            }
        }
        if open.is_empty() {
            return Ok(results);
        }
        busy_attempts += u32::from(is_busy);
        if open.len() == indexes.len() {
            if !shards.pause(pauses).await {
                return Err(ServeError::Busy);
            }
            pauses += 1;
        }
    }
}

/// Completes transfers that their payers' shards have [rejected tentatively](crate::batch_order): finds the status of one book,
/// and consumes the id. Returns `None` for a transfer that must be submitted again.
pub async fn confirm_rejections(
    shards: &impl Shards,
    rejected: &[(PlacedTransfer, TimestampedStatus<Status>)],
) -> Result<Vec<Option<TimestampedStatus<Status>>>, ServeError> {
    let mut outcomes = Vec::with_capacity(rejected.len());
    for chunk in rejected.chunks(TRANSACTION_EVENTS_MAX) {
        let nonce = shards.nonce();
        let mut attempts: Vec<_> =
            chunk.iter().map(|(event, outcome)| Attempt::rejected(*event, *outcome, nonce)).collect();
        finish(shards, &mut attempts).await;
        for attempt in &attempts {
            outcomes.push(match attempt.chain_outcomes() {
                Err(ServeError::Busy) => None,
                result => result?.and_then(|mut outcomes| outcomes.pop()),
            });
        }
    }
    Ok(outcomes)
}

/// Resolves claims that a coordinator may have left on a shard. Those whose decider does not respond stay open.
pub async fn resolve_claims(shards: &impl Shards, shard: u32, claims: Vec<Transaction>) {
    let mut claims = claims.into_iter().peekable();
    while claims.peek().is_some() {
        let (mut attempts, mut event_count) = (Vec::new(), 0);
        while let Some(claim) = claims.next_if(|claim| event_count + claim.weight() <= TRANSACTION_EVENTS_MAX)
        {
            event_count += claim.weight();
            let mut attempt = Attempt::new(claim);
            attempt.verdicts.insert(shard, Ok(Verdict::Passed));
            attempt.next_steps.insert(attempt.transaction.decider, Step::Abort);
            attempts.push(attempt);
        }
        finish(shards, &mut attempts).await;
    }
}

/// Sends the deciders their steps, and then resolves the claims.
async fn finish(shards: &impl Shards, attempts: &mut [Attempt]) {
    run_steps(shards, kind::TRANSACTION_STEPS, attempts).await;
    attempts.iter_mut().for_each(Attempt::resolve);
    run_steps(shards, kind::TRANSACTION_STEPS, attempts).await;
}

/// Sends the next steps until none is left, or no time.
async fn run_steps(shards: &impl Shards, kind: u16, attempts: &mut [Attempt]) {
    for pauses in 0.. {
        // For each recipient, the command's body, and each step with its attempt and its participant.
        let mut commands = BTreeMap::<u32, (Vec<u8>, Vec<_>)>::new();
        for (index, attempt) in attempts.iter_mut().enumerate() {
            for (shard, step) in std::mem::take(&mut attempt.next_steps) {
                let slot = attempt.transaction.decider_slot;
                let recipient = if step == Step::Abort { shards.shard_of_slot(slot) } else { shard };
                let (body, steps) = commands.entry(recipient).or_default();
                attempt.transaction.encode(step, body);
                steps.push((index, shard, step));
            }
        }
        let responses = commands.into_iter().map(|(recipient, (body, steps))| async move {
            let response = shards.submit(recipient, PackedCommand { kind, body: body.into() }).await;
            let views = response.and_then(|response| {
                let views = serde_json::from_slice::<Vec<View>>(&response).ok();
                views.filter(|views| views.len() == steps.len()).ok_or_else(malformed_response)
            });
            (steps, views)
        });
        for (steps, views) in join_all(responses).await {
            for (position, (index, shard, step)) in steps.into_iter().enumerate() {
                let view = views.as_ref().map(|views| views[position].clone()).map_err(Clone::clone);
                attempts[index].receive(shard, step, view);
            }
        }
        if attempts.iter().all(|attempt| attempt.next_steps.is_empty()) || !shards.pause(pauses).await {
            return;
        }
    }
}

/// What an attempt has found, once its decider has responded or will not.
#[derive(Clone)]
enum Conclusion {
    Committed,
    Rejected(Rejection, Status),
    /// The loan's shard has rejected a loan event, with the standing of its party.
    LoanEventRejected(Rejection),
    Retry,
    Failed(ServeError),
}

/// One attempt to post a chain or a loan event.
struct Attempt {
    transaction: Transaction,
    next_steps: BTreeMap<u32, Step>,
    /// Each participant's latest response.
    verdicts: BTreeMap<u32, Result<Verdict, ServeError>>,
    first_error: Option<ServeError>,
    /// Whether the decider may have committed without saying so.
    is_in_doubt: bool,
    conclusion: Conclusion,
}

impl Attempt {
    fn new(transaction: Transaction) -> Self {
        let (next_steps, verdicts) = (BTreeMap::new(), BTreeMap::new());
        let conclusion = Conclusion::Retry;
        Self { transaction, next_steps, verdicts, first_error: None, is_in_doubt: false, conclusion }
    }

    /// Creates the attempt whose first round was the rejection of a customer's transfer by its payer's shard.
    fn rejected(mut event: PlacedTransfer, outcome: TimestampedStatus<Status>, nonce: u128) -> Self {
        let Transfer { debit_account_id, credit_account_id, flags, .. } = event.transfer;
        let decider_slot = home(credit_account_id)
            .slot()
            .or(home(debit_account_id).slot())
            .expect("the transfer has a customer");
        event.transfer.flags = flags.without(TransferFlags::LINKED);
        // No check that is still to be made depends on the code.
        event.set_payee_code(0);
        let (decider, events) = (event.payee_shard, vec![event]);
        let mut attempt =
            Self::new(Transaction { attempt: TransferId::ZERO, decider, decider_slot, events, loan: None });
        attempt.name(nonce);
        let (status, timestamp) = (outcome.status.number(), outcome.timestamp.get());
        attempt.verdicts.insert(
            event.payer_shard,
            Ok(Verdict::Rejected(Rejection { event: 0, status, timestamp, account_ledger: 0 })),
        );
        if event.is_cross_shard() {
            attempt.next_steps.insert(decider, Step::Check);
            if outcome.status == Status::AccountsMustHaveTheSameLedger {
                // Only a check reports the payer's ledger.
                attempt.next_steps.insert(event.payer_shard, Step::Check);
            }
        }
        attempt
    }

    fn name(&mut self, nonce: u128) {
        let outcome_id = |id| step_id(id, clearing::Step::Outcome);
        self.transaction.attempt =
            outcome_id(TransferId::new(outcome_id(self.transaction.first_id()).get() ^ nonce));
    }

    /// Prepares the round that precedes the first if a loan event has a party, whose shard must know what to claim.
    fn ask_for_legs(&mut self) {
        if self.transaction.party().is_some() {
            self.transaction.events.clear();
            self.next_steps.insert(self.transaction.decider, Step::Check);
        }
    }

    /// Names the attempt, and prepares its first round unless there is an error. A transaction on one shard needs no other.
    fn start(&mut self, nonce: u128, error: Option<ServeError>) {
        self.name(nonce);
        let transaction = &self.transaction;
        let mut participants = transaction.participants();
        let step = if participants.len() == 1 { Step::Decide } else { Step::Claim };
        participants
            .retain(|shard| error.is_none() && (step == Step::Decide || *shard != transaction.decider));
        let step =
            if transaction.loan.is_none() && first_flaw(transaction).is_some() { Step::Check } else { step };
        self.next_steps = participants.into_iter().map(|shard| (shard, step)).collect();
        (self.verdicts, self.first_error) = (BTreeMap::new(), error);
    }

    /// Prepares the second round. If a side is rejected, the decider's may fail earlier, or have a code that another needs.
    fn ask_decider(&mut self) {
        if self.transaction.loan.is_some() {
            let party = self.transaction.party().and_then(|party| self.verdicts.get(&party.shard));
            if matches!(party, Some(Ok(Verdict::Passed | Verdict::Aborted))) {
                self.next_steps.insert(self.transaction.decider, Step::Decide);
            }
            return;
        }
        let is_retry = |verdict: &Verdict| matches!(verdict, Verdict::Rejected(Rejection { event: 0, status, .. }) if *status == Status::Exists.number());
        let first_payer = self.verdicts.get(&self.transaction.events[0].payer_shard);
        let is_known = first_payer.is_some_and(|verdict| verdict.as_ref().is_ok_and(is_retry))
            && !self.verdicts.values().any(|verdict| *verdict == Ok(Verdict::Waits));
        if self.transaction.has_claims() && self.first_error.is_none() && !is_known {
            let is_claimed = first_flaw(&self.transaction).is_none()
                && self.verdicts.values().all(|verdict| *verdict == Ok(Verdict::Passed));
            self.next_steps
                .insert(self.transaction.decider, if is_claimed { Step::Decide } else { Step::Check });
        }
    }

    fn receive(&mut self, shard: u32, step: Step, view: Result<View, ServeError>) {
        let has_effect = matches!(step, Step::Decide | Step::Release { consumed: Some(_) });
        if has_effect && view.as_ref().err().is_none_or(ServeError::is_outcome_unknown) {
            Caller::record_current_execution();
        }
        if matches!(step, Step::Decide | Step::Abort) {
            self.is_in_doubt = view.is_err() && self.transaction.has_claims();
        }
        match (&view, step) {
            (Ok(view), _) => self.learn(view, step),
            (Err(_), Step::Decide) if self.is_in_doubt => drop(self.next_steps.insert(shard, Step::Abort)),
            (Err(ServeError::Busy), Step::Abort | Step::Commit | Step::Release { .. }) => {
                self.next_steps.insert(shard, step);
            }
            (Err(_), _) => {}
        }
        if let Err(error) = &view {
            self.first_error.get_or_insert_with(|| error.clone());
        }
        self.verdicts.insert(shard, view.map(|view| view.verdict));
    }

    /// Keeps what a later step or attempt needs.
    fn learn(&mut self, view: &View, step: Step) {
        let events = &mut self.transaction.events;
        for (index, code) in &view.payee_codes {
            events[*index].set_payee_code(*code);
        }
        if let Verdict::OtherAmounts(amounts) = &view.verdict {
            for (index, amount) in amounts {
                events[*index].amount = Amount::new(*amount);
            }
        }
        if let (Verdict::Legs(legs), Step::Check) = (&view.verdict, step) {
            self.transaction.set_legs(legs.iter().map(|leg| -> Transfer { zerocopy::transmute!(*leg) }));
        }
        if let Some((loan, standing)) = self.transaction.loan.as_mut().zip(view.standing) {
            loan.standing = Some(zerocopy::transmute!(standing));
        }
    }

    /// Concludes the attempt, and prepares its last round.
    fn resolve(&mut self) {
        self.next_steps.clear();
        self.conclusion = self.conclude();
        if self.is_in_doubt {
            return;
        }
        let is_committed = matches!(self.conclusion, Conclusion::Committed);
        for (shard, verdict) in &self.verdicts {
            if *shard != self.transaction.decider && matches!(verdict, Ok(Verdict::Passed) | Err(_)) {
                let step = if is_committed { Step::Commit } else { Step::Release { consumed: None } };
                self.next_steps.insert(*shard, step);
            }
        }
        if let Conclusion::Rejected(Rejection { event, .. }, status) = self.conclusion
            && status.burns_id()
        {
            self.next_steps
                .insert(self.transaction.events[event].payer_shard, Step::Release { consumed: Some(event) });
        }
    }

    fn conclude(&self) -> Conclusion {
        if let Some(Ok(Verdict::Committed(_))) = self.verdicts.get(&self.transaction.decider) {
            return Conclusion::Committed;
        }
        if let Some(error) = &self.first_error {
            return Conclusion::Failed(error.clone());
        }
        if self.transaction.loan.is_some() {
            let Some(Ok(Verdict::Rejected(rejection))) = self.verdicts.get(&self.transaction.decider) else {
                return Conclusion::Retry;
            };
            return Conclusion::LoanEventRejected(*rejection);
        }
        // Each rejection, and whether it is the payer's.
        let mut rejections: Vec<_> =
            first_flaw(&self.transaction).map(|flaw| (flaw, true)).into_iter().collect();
        for (shard, verdict) in &self.verdicts {
            match verdict {
                Ok(Verdict::Passed) => {}
                Ok(Verdict::Rejected(found)) => {
                    rejections.push((*found, self.transaction.events[found.event].payer_shard == *shard));
                }
                Ok(_) | Err(_) => return Conclusion::Retry,
            }
        }
        rejections
            .sort_by_key(|(found, is_payers)| (found.event, rank(found.status, *is_payers), !is_payers));
        let Some((first, is_payers)) = rejections.first().copied() else { return Conclusion::Retry };
        let is_repeated = rejections.get(1).is_some_and(|(second, _)| {
            (second.event, second.status, second.account_ledger)
                == (first.event, first.status, first.account_ledger)
        });
        match Status::from_number(first.status) {
            // Another attempt has committed since the payer's shard responded.
            Some(Status::Exists) if !is_payers => Conclusion::Retry,
            // Each shard has compared its account with the transfer.
            Some(Status::AccountsMustHaveTheSameLedger) if is_repeated => {
                Conclusion::Rejected(first, Status::TransferMustHaveTheSameLedgerAsAccounts)
            }
            Some(status) => Conclusion::Rejected(first, status),
            None => Conclusion::Failed(malformed_response()),
        }
    }

    fn loan_event_outcomes(&self) -> Result<Option<Outcomes<LoanStatus>>, ServeError> {
        let (timestamp, status) = match self.conclusion.clone() {
            Conclusion::Retry => return Ok(None),
            Conclusion::Failed(error) => return Err(error),
            Conclusion::LoanEventRejected(rejection) => {
                (Some(rejection.timestamp), LoanStatus::from_number(rejection.status))
            }
            Conclusion::Committed => (self.commit_timestamps()?.pop(), Some(LoanStatus::Created)),
            Conclusion::Rejected(..) => (None, None),
        };
        let (timestamp, status) = timestamp.zip(status).ok_or_else(malformed_response)?;
        Ok(Some(vec![TimestampedStatus { timestamp: Timestamp::new(timestamp), status }]))
    }

    /// Returns the timestamps of the events in order, or an error if a side may not be posted yet.
    fn commit_timestamps(&self) -> Result<Vec<u64>, ServeError> {
        let mut timestamps = BTreeMap::new();
        for verdict in self.verdicts.values() {
            if let Verdict::Committed(own) = verdict.clone()? {
                timestamps.extend(own);
            }
        }
        Ok(timestamps.into_values().collect())
    }

    fn chain_outcomes(&self) -> Result<Option<Outcomes>, ServeError> {
        let events = &self.transaction.events;
        match self.conclusion.clone() {
            Conclusion::Retry => Ok(None),
            Conclusion::Failed(error) => Err(error),
            Conclusion::LoanEventRejected(_) => Err(malformed_response()),
            Conclusion::Committed => {
                let created =
                    |time| TimestampedStatus { timestamp: Timestamp::new(time), status: Status::Created };
                let outcomes: Outcomes = self.commit_timestamps()?.into_iter().map(created).collect();
                if outcomes.len() == events.len() { Ok(Some(outcomes)) } else { Err(malformed_response()) }
            }
            Conclusion::Rejected(Rejection { event, timestamp, .. }, status) => {
                if status.burns_id() && self.verdicts[&events[event].payer_shard].clone()? != Verdict::Aborted
                {
                    return Ok(None);
                }
                let outcome = |index: usize| TimestampedStatus {
                    timestamp: Timestamp::new((timestamp + index as u64).saturating_sub(event as u64)),
                    status: if index == event || status == Status::LinkedEventsCrossShards {
                        status
                    } else if index + 1 == events.len() && is_unterminated(&self.transaction) {
                        Status::LinkedEventChainOpen
                    } else {
                        Status::LinkedEventFailed
                    },
                };
                Ok(Some((0..events.len()).map(outcome).collect()))
            }
        }
    }
}

fn is_unterminated(transaction: &Transaction) -> bool {
    transaction.events.last().is_some_and(|last| last.transfer.flags.contains(TransferFlags::LINKED))
}

/// Returns the first rejection that needs no book, and that no single side may be able to see.
fn first_flaw(transaction: &Transaction) -> Option<Rejection> {
    let mut earlier = BTreeMap::new();
    transaction.events.iter().enumerate().find_map(|(event, placed)| {
        let status = if event + 1 == transaction.events.len() && is_unterminated(transaction) {
            Status::LinkedEventChainOpen
        } else if let Some(first) = earlier.insert(placed.transfer.id, placed.transfer) {
            first_difference(&placed.transfer, &first).unwrap_or(Status::Exists)
        } else if placed.is_cross_shard() && placed.amount > CROSS_SHARD_AMOUNT_MAX {
            Status::OverflowsCreditsPosted
        } else {
            return None;
        };
        Some(Rejection { event, status: status.number(), timestamp: 0, account_ledger: 0 })
    })
}

/// Returns the position of a status in the order in which one book checks. That is mostly the order of their numbers.
fn rank(status: u16, is_payers: bool) -> (u16, u16) {
    let position = match Status::from_number(status) {
        // The payer's shard owns the id.
        Some(status) if !is_payers && !status.is_checked_after_id() => {
            return (Status::IdAlreadyFailed.number(), 1);
        }
        Some(Status::PeriodIsClosed) => 1,
        Some(Status::CustomerIsClosed | Status::ExceedsCustomerBalanceMax) => 2,
        Some(_) | None => return (status, 0),
    };
    (Status::ExceedsDebits.number(), position)
}
