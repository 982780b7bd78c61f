//! The life cycle of a payment, as a pure function.
//!
//! ```text
//! outgoing   Reserving -> Screening -> Sent -> Posting -> Settled
//!                           |  ^        |   \-> Voiding -> Rejected
//!                           v  |        v
//!                           Held      InDoubt -> Covering -> Restoring -> Restored -> VoidingCover -> Rejected
//!                                                                            \-> PostingCover -> Collecting
//!            Releasing -> Booking -> Collecting <-> Owed; Collecting -> Settled     (settled without a reservation)
//!
//! incoming   Announcing -> Accepted -> Crediting -> [Repaying ->] Credited
//!                |           |   \-> Withdrawing -> Withdrawn
//!                v           v
//!             Declined   Unconfirmed      Diverting -> Suspending -> Suspense <-> Assigning -> Credited
//! ```
//!
//! **Contract with the engine.**
//! - A state is durable before its [`pending_action`](PaymentState::pending_action) runs. Actions are idempotent and run again
//!   after a restart; the result is the next event.
//! - The [message](PaymentState::message_to_send) of a phase is stored atomically with the state, and
//!   delivered at least once.
//! - Other events are applied only to a state without an action.
//!
//! **Invariants.** A timeout never resolves a payment in doubt; only the clearing house does. A settlement that it
//! reports is booked in every case, even after it reported a rejection. The payer is debited either by posting the
//! reservation or by a collection, and a collection starts only after the reservation has been voided.

use serde::{Deserialize, Serialize};

/// A step in the life of a payment.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PaymentPhase {
    /// The payer's funds are being reserved.
    Reserving,
    /// Approval and sanctions lists are being checked.
    Screening,
    /// Waiting for an approval, a review or a valid sanctions list.
    Held,
    /// Sent, and waiting for the result.
    Sent,
    /// The result is overdue.
    InDoubt,
    /// Settled; the reservation is being posted.
    Posting,
    /// Rejected; the reservation is being voided.
    Voiding,
    /// The bank's account for payments in doubt is reserving the amount.
    Covering,
    /// The payer's reservation is being voided, because the scheme's deadline for releasing the funds has passed.
    Restoring,
    /// Still in doubt, but the payer's funds were released, so the bank bears the risk.
    Restored,
    /// Settled late; the bank's reservation is being posted.
    PostingCover,
    /// Rejected late; the bank's reservation is being voided.
    VoidingCover,
    /// Settled, but the payer's reservation cannot be posted and is being voided.
    Releasing,
    /// Settled without a reservation; the bank is paying from its account for payments in doubt.
    Booking,
    /// The payer is being debited for what the bank paid.
    Collecting,
    /// The payer could not be debited yet.
    Owed,
    /// Settled and debited.
    Settled,
    /// Not paid, and nothing is reserved.
    Rejected,
    /// The credit is being reserved, which checks the payee's account.
    Announcing,
    /// Accepted, and waiting for the clearing house's confirmation.
    Accepted,
    /// The confirmation is overdue.
    Unconfirmed,
    /// Settled; the credit is being posted.
    Crediting,
    /// The clearing house rejected the payment; the credit is being voided.
    Withdrawing,
    /// Rejected by the clearing house.
    Withdrawn,
    /// Rejected by this bank.
    Declined,
    /// Settled, but the credit cannot be posted and is being voided.
    Diverting,
    /// The suspense account is being credited.
    Suspending,
    /// The money is in the suspense account.
    Suspense,
    /// The money is moving from the suspense account to a customer.
    Assigning,
    /// The credited money is repaying a loan.
    Repaying,
    /// Credited to a customer.
    Credited,
}

/// Where the money of an incoming payment goes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CreditTarget {
    /// A customer's account.
    Account,
    /// A borrower's account, and from there to the loan.
    Loan,
    /// The suspense account.
    Suspense,
}

/// The durable state of a payment.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct PaymentState {
    /// The current step.
    pub phase: PaymentPhase,
    /// The number of rejected collections or assignments. The ledger consumes a rejected id, so each attempt
    /// has its own.
    pub attempt: u32,
    /// Whether the payment may have reached the clearing house.
    pub is_known: bool,
    /// Whether an incoming payment was already settled when it arrived, as a return is.
    pub is_presettled: bool,
    /// Where an incoming payment goes.
    pub target: CreditTarget,
}

/// The result of an action, a message from the clearing house, a timer or a clerk's decision.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum PaymentEvent {
    /// The action succeeded, now or earlier. For screening: the payment is clear.
    Done,
    /// The ledger rejected the posting for good. For screening or a held payment: blocked or cancelled.
    Refused,
    /// The reservation turns out to be posted already.
    AlreadyPosted,
    /// The reservation that was to be made turns out to be made and voided already.
    AlreadyVoided,
    /// The payment must wait for an approval, a review or a list.
    Hold,
    /// The clearing house reports settlement.
    Settled,
    /// The clearing house reports a final rejection.
    Rejected,
    /// The result is overdue.
    Timeout,
    /// The scheme requires the payer's funds to be released.
    RestoreDue,
    /// A held payment is checked again, or a collection is attempted again.
    Retry,
    /// Money in suspense has been matched.
    Assign(CreditTarget),
}

/// A ledger transfer of a payment. Together with the payment's id it determines the transfer's id.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum PaymentPosting {
    /// Reserves a transfer from the payer to the settlement account, or from the settlement account to the payee.
    Reserve,
    /// Posts that reservation.
    Post,
    /// Voids that reservation.
    Void,
    /// Reserves the cover: a transfer from the in-doubt account to the settlement account, which replaces the payer's
    /// reservation.
    Cover,
    /// Posts the cover.
    PostCover,
    /// Voids the cover.
    VoidCover,
    /// Transfers from the in-doubt account to the settlement account. It shares its id with [`Self::PostCover`].
    Book,
    /// Transfers from the payer to the in-doubt account. The field is the attempt number.
    Collect(u32),
    /// Transfers from the settlement account to the suspense account.
    Suspend,
    /// Transfers from the suspense account to the payee. The field is the attempt number.
    Assign(u32),
    /// Repays the loan from the payee's account.
    Repay,
}

/// The work that a state requires.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum PaymentAction {
    /// Send a transfer to the ledger.
    Post(PaymentPosting),
    /// Check approval and sanctions lists.
    Screen,
}

/// A message that is sent on entering a phase.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum MessageOnPhaseEntry {
    /// The credit transfer or return itself.
    Payment,
    /// The acceptance of an incoming payment.
    Acceptance,
    /// The rejection of an incoming payment.
    Rejection,
}

impl PaymentState {
    /// Returns the first state of an outgoing payment or return.
    pub const fn initial_outgoing() -> Self {
        let (phase, target) = (PaymentPhase::Reserving, CreditTarget::Account);
        Self { phase, attempt: 0, is_known: false, is_presettled: false, target }
    }

    /// Returns the first state of an incoming payment or return.
    pub const fn initial_incoming(target: CreditTarget, is_presettled: bool) -> Self {
        Self { phase: PaymentPhase::Announcing, attempt: 0, is_known: true, is_presettled, target }
    }

    /// Returns the state in another phase.
    pub const fn with_phase(self, phase: PaymentPhase) -> Self {
        Self { phase, ..self }
    }

    /// Returns the work that must succeed before the payment can wait or end.
    pub const fn pending_action(self) -> Option<PaymentAction> {
        use PaymentPhase as P;
        Some(PaymentAction::Post(match self.phase {
            P::Screening => return Some(PaymentAction::Screen),
            P::Reserving | P::Announcing => PaymentPosting::Reserve,
            P::Posting | P::Crediting => PaymentPosting::Post,
            P::Voiding | P::Restoring | P::Releasing | P::Withdrawing | P::Diverting => PaymentPosting::Void,
            P::Covering => PaymentPosting::Cover,
            P::PostingCover => PaymentPosting::PostCover,
            P::VoidingCover => PaymentPosting::VoidCover,
            P::Booking => PaymentPosting::Book,
            P::Collecting => PaymentPosting::Collect(self.attempt),
            P::Suspending => PaymentPosting::Suspend,
            P::Assigning => PaymentPosting::Assign(self.attempt),
            P::Repaying => PaymentPosting::Repay,
            P::Held
            | P::Sent
            | P::InDoubt
            | P::Restored
            | P::Owed
            | P::Settled
            | P::Rejected
            | P::Accepted
            | P::Unconfirmed
            | P::Withdrawn
            | P::Declined
            | P::Suspense
            | P::Credited => return None,
        }))
    }

    /// Returns the message that is sent on entering this state's phase.
    pub const fn message_to_send(self) -> Option<MessageOnPhaseEntry> {
        if matches!(self.phase, PaymentPhase::Sent) {
            Some(MessageOnPhaseEntry::Payment)
        } else if matches!(self.phase, PaymentPhase::Accepted) {
            Some(MessageOnPhaseEntry::Acceptance)
        } else if matches!(self.phase, PaymentPhase::Declined) {
            Some(MessageOnPhaseEntry::Rejection)
        } else {
            None
        }
    }

    /// Returns whether the result is overdue. Status requests are sent for as long as this holds.
    pub const fn is_in_doubt(self) -> bool {
        use PaymentPhase as P;
        matches!(self.phase, P::InDoubt | P::Covering | P::Restoring | P::Restored | P::Unconfirmed)
    }

    /// Returns whether the payment is posted on the settlement account.
    pub const fn is_posted_to_settlement(self) -> bool {
        use PaymentPhase as P;
        matches!(
            self.phase,
            P::Collecting | P::Owed | P::Settled | P::Suspense | P::Assigning | P::Repaying | P::Credited
        )
    }

    /// Returns whether the payment ended without moving money.
    pub const fn is_rejected(self) -> bool {
        matches!(self.phase, PaymentPhase::Rejected | PaymentPhase::Withdrawn | PaymentPhase::Declined)
    }

    /// Returns whether the payment needs neither work nor a message from the clearing house.
    pub const fn is_final(self) -> bool {
        use PaymentPhase as P;
        self.is_rejected() || matches!(self.phase, P::Settled | P::Credited | P::Suspense)
    }

    const fn phase_after_credit(self) -> PaymentPhase {
        match self.target {
            CreditTarget::Account => PaymentPhase::Credited,
            CreditTarget::Loan => PaymentPhase::Repaying,
            CreditTarget::Suspense => PaymentPhase::Suspense,
        }
    }
}

/// Returns the next state, or `None` if the event changes nothing. If the result of an action changes nothing,
/// the action is repeated.
pub fn next_state(state: PaymentState, event: PaymentEvent) -> Option<PaymentState> {
    next_outgoing_state(state, event).or_else(|| next_incoming_state(state, event))
}

fn next_outgoing_state(state: PaymentState, event: PaymentEvent) -> Option<PaymentState> {
    use {PaymentEvent as E, PaymentPhase as P};
    let known = PaymentState { is_known: true, ..state };
    Some(match (state.phase, event) {
        (P::Reserving, E::Done) | (P::Held, E::Retry) => state.with_phase(P::Screening),
        (P::Reserving, E::Refused) | (P::Voiding | P::VoidingCover, E::Done) => state.with_phase(P::Rejected),
        // The ledger already has this payment's reservation, although the journal has no record of the payment.
        (P::Reserving, E::AlreadyVoided) => known.with_phase(P::Rejected),
        (P::Reserving | P::Releasing, E::AlreadyPosted) | (P::Posting | P::Collecting, E::Done) => {
            known.with_phase(P::Settled)
        }
        (P::Screening, E::Done) => known.with_phase(P::Sent),
        (P::Screening, E::Hold) => state.with_phase(P::Held),
        (P::Screening | P::Held, E::Refused) | (P::Sent | P::InDoubt, E::Rejected) => {
            state.with_phase(P::Voiding)
        }
        (P::Sent | P::InDoubt, E::Settled) => state.with_phase(P::Posting),
        (P::Sent, E::Timeout) => state.with_phase(P::InDoubt),
        (P::InDoubt, E::RestoreDue) => state.with_phase(P::Covering),
        (P::Covering, E::Done) => state.with_phase(P::Restoring),
        (P::Restoring, E::Done) => state.with_phase(P::Restored),
        (P::Restored, E::Settled) => state.with_phase(P::PostingCover),
        (P::Restored, E::Rejected) => state.with_phase(P::VoidingCover),
        (P::Posting, E::Refused) => state.with_phase(P::Releasing),
        (P::Releasing, E::Done) | (P::PostingCover, E::Refused) => state.with_phase(P::Booking),
        (P::Rejected, E::Settled) if state.is_known => state.with_phase(P::Booking),
        (P::PostingCover | P::Booking, E::Done) | (P::Owed, E::Retry) => state.with_phase(P::Collecting),
        (P::Collecting, E::Refused) => {
            PaymentState { attempt: state.attempt.checked_add(1)?, ..state.with_phase(P::Owed) }
        }
        _ => return None,
    })
}

fn next_incoming_state(state: PaymentState, event: PaymentEvent) -> Option<PaymentState> {
    use {PaymentEvent as E, PaymentPhase as P};
    Some(match (state.phase, event) {
        (P::Announcing, E::Done) if state.is_presettled => state.with_phase(P::Crediting),
        (P::Announcing, E::Refused | E::AlreadyVoided) if state.is_presettled => {
            state.with_phase(P::Suspending)
        }
        (P::Announcing, E::Done) => state.with_phase(P::Accepted),
        (P::Announcing, E::Refused | E::AlreadyVoided) => state.with_phase(P::Declined),
        (P::Announcing | P::Diverting, E::AlreadyPosted) | (P::Crediting | P::Assigning, E::Done) => {
            state.with_phase(state.phase_after_credit())
        }
        (P::Accepted, E::Timeout) => state.with_phase(P::Unconfirmed),
        (P::Accepted | P::Unconfirmed, E::Settled) => state.with_phase(P::Crediting),
        (P::Accepted | P::Unconfirmed, E::Rejected) => state.with_phase(P::Withdrawing),
        (P::Withdrawing, E::Done) => state.with_phase(P::Withdrawn),
        (P::Crediting, E::Refused) => state.with_phase(P::Diverting),
        (P::Diverting, E::Done) | (P::Declined | P::Withdrawn, E::Settled) => state.with_phase(P::Suspending),
        (P::Suspending, E::Done) => {
            PaymentState { target: CreditTarget::Suspense, ..state.with_phase(P::Suspense) }
        }
        (P::Suspense, E::Assign(target)) if target != CreditTarget::Suspense => {
            PaymentState { target, ..state.with_phase(P::Assigning) }
        }
        (P::Assigning, E::Refused) => {
            let attempt = state.attempt.checked_add(1)?;
            PaymentState { attempt, target: CreditTarget::Suspense, ..state.with_phase(P::Suspense) }
        }
        // If the loan rejects the repayment, the money stays in the borrower's account.
        (P::Repaying, E::Done | E::Refused) => state.with_phase(P::Credited),
        _ => return None,
    })
}
