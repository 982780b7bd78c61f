//! Checks the life cycle of one payment exhaustively, with the engine's own [`next_state`] function.
//!
//! The environment is written independently of the engine:
//! - The **ledger** executes each transfer id once and remembers a rejection. It may reject any posting on a
//!   customer's account, and an operator may void a customer's reservation.
//! - The **program** may crash between a posting and the journal entry of its result. The journal is durable.
//! - The **network** keeps every message, so each can arrive late, repeatedly, in any order or never.
//! - The **clearing house** settles or rejects. A faulty one also settles after it has rejected.
//!
//! Termination is checked as a safety property: from every reachable state, a run without further faults ends
//! with books that agree with the clearing house. Not modelled: amounts, several payments, and the loss of the
//! journal. An incoming return is an incoming payment that is or is not settled on arrival.
//!
//! A second model checks when a rejection as a duplicate ends an outgoing payment.

use fen_interbank::machine::{
    CreditTarget, DuplicateRejection, MessageOnPhaseEntry, PaymentAction, PaymentEvent, PaymentPhase,
    PaymentPosting, PaymentState, next_state,
};
use stateright::{Checker, Model, Property};

/// The number of collections or assignments that the ledger may reject.
const REJECTIONS_MAX: u32 = 2;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
enum Reservation {
    #[default]
    Absent,
    Open,
    Posted,
    Voided,
}

/// Balances are in units of the payment's amount.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct PaymentModelLedger {
    /// Whether the reservation credits the suspense account instead of the customer's.
    reserves_for_suspense: bool,
    reservation: Reservation,
    bank_cover_reservation: Reservation,
    /// The result of each transfer id that was used.
    results: Vec<(PaymentPosting, PaymentEvent)>,
    customer_balance: i8,
    settlement_balance: i8,
    in_doubt_balance: i8,
    suspense_balance: i8,
    loan_balance: i8,
}

impl PaymentModelLedger {
    /// Executes a posting. `direction` is 1 for an incoming payment and -1 for an outgoing one.
    fn execute(&mut self, posting: PaymentPosting, direction: i8, is_rejected: bool) -> PaymentEvent {
        let id = if posting == PaymentPosting::PayFromInDoubtAccount {
            PaymentPosting::PostBankCover
        } else {
            posting
        };
        if let Some((_, result)) = self.results.iter().find(|(used, _)| *used == id) {
            return *result;
        }
        let result = if is_rejected { PaymentEvent::ActionRejected } else { self.post(posting, direction) };
        self.results.push((id, result));
        result
    }

    fn post(&mut self, posting: PaymentPosting, direction: i8) -> PaymentEvent {
        match posting {
            PaymentPosting::Reserve => self.reservation = Reservation::Open,
            PaymentPosting::ReserveBankCover => self.bank_cover_reservation = Reservation::Open,
            PaymentPosting::Post if self.reservation == Reservation::Open => {
                self.reservation = Reservation::Posted;
                if self.reserves_for_suspense {
                    self.suspense_balance += direction;
                } else {
                    self.customer_balance += direction;
                }
                self.settlement_balance -= direction;
            }
            PaymentPosting::PostBankCover if self.bank_cover_reservation == Reservation::Open => {
                self.bank_cover_reservation = Reservation::Posted;
                self.in_doubt_balance -= 1;
                self.settlement_balance += 1;
            }
            PaymentPosting::Post | PaymentPosting::PostBankCover => return PaymentEvent::ActionRejected,
            PaymentPosting::Void => return void(&mut self.reservation),
            PaymentPosting::VoidBankCover => return void(&mut self.bank_cover_reservation),
            PaymentPosting::PayFromInDoubtAccount => {
                move_one_unit(&mut self.in_doubt_balance, &mut self.settlement_balance);
            }
            PaymentPosting::RecoverFromPayer(_) => {
                move_one_unit(&mut self.customer_balance, &mut self.in_doubt_balance);
            }
            PaymentPosting::CreditSuspense => {
                move_one_unit(&mut self.settlement_balance, &mut self.suspense_balance);
            }
            PaymentPosting::AssignFromSuspense(_) => {
                move_one_unit(&mut self.suspense_balance, &mut self.customer_balance);
            }
            PaymentPosting::RepayLoan => move_one_unit(&mut self.customer_balance, &mut self.loan_balance),
        }
        PaymentEvent::ActionSucceeded
    }
}

fn move_one_unit(from: &mut i8, to: &mut i8) {
    *from -= 1;
    *to += 1;
}

fn void(reservation: &mut Reservation) -> PaymentEvent {
    if *reservation == Reservation::Posted {
        return PaymentEvent::AlreadyPosted;
    }
    *reservation = Reservation::Voided;
    PaymentEvent::ActionSucceeded
}

fn can_be_rejected(posting: PaymentPosting) -> bool {
    matches!(posting, PaymentPosting::Reserve | PaymentPosting::Post | PaymentPosting::RepayLoan)
        || matches!(posting, PaymentPosting::RecoverFromPayer(n) | PaymentPosting::AssignFromSuspense(n) if n < REJECTIONS_MAX)
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct ModelState {
    payment: PaymentState,
    ledger: PaymentModelLedger,
    /// The last message that the bank sent.
    last_sent_message: Option<MessageOnPhaseEntry>,
    has_settled: bool,
    has_rejected: bool,
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum ModelAction {
    Post { is_rejected: bool, crashes: bool },
    Apply(PaymentEvent),
    Settle,
    Reject,
    OperatorVoids,
}

type Transition = fn(PaymentState, PaymentEvent) -> Option<PaymentState>;

#[derive(Clone, Copy)]
struct PaymentLifeCycleModel {
    initial_state: PaymentState,
    is_clearing_house_faulty: bool,
    transition_function: Transition,
}

impl PaymentLifeCycleModel {
    fn direction(&self) -> i8 {
        if self.initial_state == PaymentState::initial_outgoing() { -1 } else { 1 }
    }

    fn clearing_house_knows_payment(&self, world: &ModelState) -> bool {
        self.direction() > 0 || world.last_sent_message.is_some()
    }

    fn apply(&self, world: &mut ModelState, event: PaymentEvent) {
        if let Some(next) = (self.transition_function)(world.payment, event) {
            world.payment = next;
            world.last_sent_message = next.message_to_send().or(world.last_sent_message);
        }
    }

    fn apply_action(&self, world: &mut ModelState, action: ModelAction) {
        match action {
            ModelAction::Post { is_rejected, crashes } => {
                let Some(PaymentAction::Post(posting)) = world.payment.pending_action() else { return };
                let result = world.ledger.execute(posting, self.direction(), is_rejected);
                if !crashes {
                    self.apply(world, result);
                }
            }
            ModelAction::Apply(event) => self.apply(world, event),
            ModelAction::Settle => world.has_settled = true,
            ModelAction::Reject => world.has_rejected = true,
            ModelAction::OperatorVoids => world.ledger.reservation = Reservation::Voided,
        }
    }

    /// Continues without faults. The clearing house rejects what it has not decided, and repeats its result.
    fn converges_with_clearing_house(&self, mut world: ModelState) -> bool {
        for _ in 0..30 {
            let action = match world.payment.pending_action() {
                Some(PaymentAction::Post(_)) => ModelAction::Post { is_rejected: false, crashes: false },
                Some(PaymentAction::Screen) => ModelAction::Apply(PaymentEvent::ActionSucceeded),
                None if matches!(world.payment.phase, PaymentPhase::Held | PaymentPhase::OwedByPayer) => {
                    ModelAction::Apply(PaymentEvent::Retry)
                }
                None if world.has_settled => ModelAction::Apply(PaymentEvent::Settled),
                None if self.clearing_house_knows_payment(&world) => {
                    ModelAction::Apply(PaymentEvent::RejectedByClearingHouse)
                }
                None => break,
            };
            self.apply_action(&mut world, action);
        }
        let (books, moved) = (&world.ledger, if world.has_settled { self.direction() } else { 0 });
        world.payment.is_final()
            && world.payment.is_rejected() != world.has_settled
            && books.settlement_balance == -moved
            && books.customer_balance + books.suspense_balance + books.loan_balance == moved
            && books.in_doubt_balance == 0
            && books.reservation != Reservation::Open
            && books.bank_cover_reservation != Reservation::Open
    }
}

impl Model for PaymentLifeCycleModel {
    type State = ModelState;
    type Action = ModelAction;

    fn init_states(&self) -> Vec<ModelState> {
        let payment = self.initial_state;
        let reserves_for_suspense = payment.credit_target == CreditTarget::Suspense;
        let ledger = PaymentModelLedger { reserves_for_suspense, ..PaymentModelLedger::default() };
        vec![ModelState {
            payment,
            ledger,
            last_sent_message: None,
            has_settled: payment.is_presettled,
            has_rejected: false,
        }]
    }

    fn actions(&self, world: &ModelState, actions: &mut Vec<ModelAction>) {
        use PaymentEvent as E;
        match world.payment.pending_action() {
            Some(PaymentAction::Post(posting)) => {
                // A return that exceeds its payment is diverted without an attempt to post it.
                let is_crediting = world.payment.phase == PaymentPhase::Crediting;
                actions.extend(is_crediting.then_some(ModelAction::Apply(E::ActionRejected)));
                for crashes in [false, true] {
                    actions.push(ModelAction::Post { is_rejected: false, crashes });
                    actions.extend(
                        can_be_rejected(posting).then_some(ModelAction::Post { is_rejected: true, crashes }),
                    );
                }
            }
            Some(PaymentAction::Screen) => {
                actions
                    .extend([E::ActionSucceeded, E::HoldRequired, E::ActionRejected].map(ModelAction::Apply));
            }
            None => {
                let assignments =
                    [E::AssignFromSuspense(CreditTarget::Account), E::AssignFromSuspense(CreditTarget::Loan)];
                actions.extend(
                    [E::Timeout, E::PayerFundsReleaseDue, E::Retry, E::ActionRejected]
                        .map(ModelAction::Apply),
                );
                actions.extend(assignments.map(ModelAction::Apply));
                actions.extend(world.has_settled.then_some(ModelAction::Apply(E::Settled)));
                // After a faulty clearing house has settled, its earlier rejection can still arrive.
                actions.extend(world.has_rejected.then_some(ModelAction::Apply(E::RejectedByClearingHouse)));
            }
        }
        if self.clearing_house_knows_payment(world) && !world.has_settled {
            let is_agreed = matches!(
                world.last_sent_message,
                Some(MessageOnPhaseEntry::Payment | MessageOnPhaseEntry::Acceptance)
            );
            actions.extend(
                (self.is_clearing_house_faulty || (is_agreed && !world.has_rejected))
                    .then_some(ModelAction::Settle),
            );
            actions.push(ModelAction::Reject);
        }
        actions.extend((world.ledger.reservation == Reservation::Open).then_some(ModelAction::OperatorVoids));
    }

    fn next_state(&self, world: &ModelState, action: ModelAction) -> Option<ModelState> {
        let mut next = world.clone();
        self.apply_action(&mut next, action);
        (next != *world).then_some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("at most once", |_, ModelState { ledger, .. }: &ModelState| {
                let balances = [
                    ledger.customer_balance,
                    ledger.settlement_balance,
                    ledger.in_doubt_balance,
                    ledger.suspense_balance,
                    ledger.loan_balance,
                ];
                balances.iter().all(|balance| balance.abs() <= 1) && ledger.suspense_balance >= 0
            }),
            Property::always("money moves only after settlement", |_, world: &ModelState| {
                world.has_settled
                    || (world.ledger.settlement_balance == 0 && world.ledger.customer_balance == 0)
            }),
            Property::always("only the clearing house ends doubt", |_, world: &ModelState| {
                let is_promised = matches!(
                    world.last_sent_message,
                    Some(MessageOnPhaseEntry::Payment | MessageOnPhaseEntry::Acceptance)
                );
                !(is_promised && world.payment.is_rejected()) || world.has_rejected
            }),
            Property::always("the payer is not charged while reserved", |_, world: &ModelState| {
                world.ledger.customer_balance == 0 || world.ledger.reservation != Reservation::Open
            }),
            Property::always("a restored payer has their money", |_, world: &ModelState| {
                world.payment.phase != PaymentPhase::InDoubtPayerReleased
                    || (world.ledger.reservation == Reservation::Voided
                        && world.ledger.bank_cover_reservation == Reservation::Open)
            }),
            Property::always("ends in agreement", |model: &Self, world: &ModelState| {
                model.converges_with_clearing_house(world.clone())
            }),
            Property::sometimes("settles", |_, world: &ModelState| world.payment.is_posted_to_settlement()),
        ]
    }
}

#[test]
fn every_payment_ends_in_agreement_with_the_clearing_house() {
    let mut firsts = vec![PaymentState::initial_outgoing()];
    for target in [CreditTarget::Account, CreditTarget::Loan, CreditTarget::Suspense] {
        firsts
            .extend([false, true].map(|is_presettled| PaymentState::initial_incoming(target, is_presettled)));
    }
    for initial_state in firsts {
        for is_clearing_house_faulty in [false, true] {
            let checker = PaymentLifeCycleModel {
                initial_state,
                is_clearing_house_faulty,
                transition_function: next_state,
            }
            .checker()
            .spawn_bfs()
            .join();
            println!(
                "{initial_state:?}, faulty house: {is_clearing_house_faulty}, states: {}",
                checker.unique_state_count()
            );
            checker.assert_properties();
        }
    }
}

#[test]
fn checker_finds_each_mutation() {
    use {PaymentEvent as E, PaymentPhase as P};
    fn next_state_with_mutation(state: PaymentState, event: E, rule: (P, E, P)) -> Option<PaymentState> {
        if (state.phase, event) == (rule.0, rule.1) {
            Some(state.with_phase(rule.2))
        } else {
            next_state(state, event)
        }
    }
    let (outgoing, incoming) =
        (PaymentState::initial_outgoing(), PaymentState::initial_incoming(CreditTarget::Account, false));
    let mutations: [(PaymentState, Transition, &str); 5] = [
        (
            outgoing,
            |s, e| next_state_with_mutation(s, e, (P::InDoubt, E::PayerFundsReleaseDue, P::Voiding)),
            "only the clearing house ends doubt",
        ),
        (
            outgoing,
            |s, e| next_state_with_mutation(s, e, (P::PostingCover, E::ActionSucceeded, P::Settled)),
            "ends in agreement",
        ),
        (
            outgoing,
            |s, e| next_state_with_mutation(s, e, (P::Settled, E::Settled, P::PayingFromInDoubtAccount)),
            "at most once",
        ),
        (
            incoming,
            |s, e| next_state_with_mutation(s, e, (P::Accepted, E::Timeout, P::Crediting)),
            "money moves only after settlement",
        ),
        (
            incoming,
            |s, e| next_state_with_mutation(s, e, (P::Credited, E::Settled, P::CreditingSuspense)),
            "at most once",
        ),
    ];
    for (index, (initial_state, transition_function, violated)) in mutations.into_iter().enumerate() {
        let checker =
            PaymentLifeCycleModel { initial_state, is_clearing_house_faulty: false, transition_function }
                .checker()
                .spawn_bfs()
                .join();
        assert!(checker.discovery(violated).is_some(), "mutation {index} must violate '{violated}'");
    }
}

/// The last tick of the bank's clock in [`DuplicateModel`].
const LAST_TICK: i64 = 6;

/// An outgoing payment whose only statuses to arrive are rejections as a duplicate. If it has settled, the clearing house
/// rejects further copies, which precede the bank's next status request. If not, it also rejects in answer to a request.
/// Each rejection can arrive late, repeatedly or never.
struct DuplicateModel {
    has_settled: bool,
    /// How far the clearing house's clock is ahead of the bank's.
    skew: i64,
    is_confirmed: fn(DuplicateRejection, i64) -> bool,
}

#[derive(Clone, Default, PartialEq, Eq, Hash, Debug)]
struct DuplicateState {
    now: i64,
    /// The creation times of the rejections, by the clearing house's clock.
    rejections: std::collections::BTreeSet<i64>,
    first: Option<DuplicateRejection>,
    is_rejected: bool,
}

#[derive(Clone, Copy, PartialEq, Debug)]
enum DuplicateAction {
    Wait,
    Reject,
    Request,
    Receive(i64),
}

impl Model for DuplicateModel {
    type State = DuplicateState;
    type Action = DuplicateAction;

    fn init_states(&self) -> Vec<DuplicateState> {
        vec![DuplicateState::default()]
    }

    fn actions(&self, world: &DuplicateState, actions: &mut Vec<DuplicateAction>) {
        if world.now < LAST_TICK {
            actions.extend([DuplicateAction::Wait, DuplicateAction::Request]);
            // All copies were sent before the first rejection arrived, and the clearing house has them before a request
            // that is sent after that.
            let has_all_copies = world.first.is_some_and(|first| first.requested_ms.is_some());
            actions.extend((!self.has_settled || !has_all_copies).then_some(DuplicateAction::Reject));
            actions.extend(world.rejections.iter().copied().map(DuplicateAction::Receive));
        }
    }

    fn next_state(&self, world: &DuplicateState, action: DuplicateAction) -> Option<DuplicateState> {
        let mut next = DuplicateState { now: world.now + 1, ..world.clone() };
        match action {
            DuplicateAction::Wait => {}
            DuplicateAction::Reject => drop(next.rejections.insert(next.now + self.skew)),
            DuplicateAction::Request => {
                if let Some(first) = &mut next.first {
                    first.requested_ms.get_or_insert(next.now);
                }
            }
            DuplicateAction::Receive(created_ms) => {
                let first = *next.first.get_or_insert(DuplicateRejection { created_ms, requested_ms: None });
                next.is_rejected |= (self.is_confirmed)(first, created_ms);
            }
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![if self.has_settled {
            Property::always("a settled payment is not rejected", |_, world: &DuplicateState| {
                !world.is_rejected
            })
        } else {
            Property::sometimes("a rejected payment ends", |_, world: &DuplicateState| world.is_rejected)
        }]
    }
}

#[test]
fn rejection_as_a_duplicate_ends_only_a_payment_that_has_not_settled() {
    for skew in [-1, 0] {
        for has_settled in [false, true] {
            let model =
                DuplicateModel { has_settled, skew, is_confirmed: DuplicateRejection::is_confirmed_by };
            model.checker().spawn_bfs().join().assert_properties();
        }
    }
    let is_confirmed = |first: DuplicateRejection, _| first.requested_ms.is_some();
    let naive = DuplicateModel { has_settled: true, skew: 0, is_confirmed }.checker().spawn_bfs().join();
    assert!(naive.discovery("a settled payment is not rejected").is_some());
}
