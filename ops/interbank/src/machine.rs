//! The life cycle of a payment, as a pure function. The diagram has the phases' stored names; see the `serde`
//! attributes of [`PaymentPhase`].
//!
//! ```text
//! outgoing   Reserving -> Screening -> Sent -> Posting -> Settled
//!                           |  ^        |   \-> Voiding -> Rejected
//!                           v  |        v
//!                           Held      InDoubt -> Covering -> Restoring -> Restored -> VoidingCover -> Rejected
//!                                                                            \-> PostingCover -> Collecting
//!            Releasing -> Booking -> Collecting <-> Owed; Collecting -> Settled     (settled without a reservation)
//!            Restoring -> VoidingUnneededCover -> Settled                           (settled after a restored snapshot)
//!
//! incoming   Announcing -> Accepted -> Crediting -> [Repaying ->] Credited
//!                |           |   \-> Withdrawing -> Withdrawn
//!                v           v
//!             Declined   Unconfirmed      Diverting -> Suspending -> Suspense <-> Assigning -> Credited
//! ```
//!
//! An outgoing payment that the journal has lost starts again at `Reserving`, and resumes at the last transfer that the
//! ledger has for it: `Covering`, `PostingCover` or `Booking`, or else `Settled` or `Rejected`. An incoming one
//! starts again at `Announcing`, goes to the account that the ledger has credited, and repeats its assignment, if any.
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
    #[serde(rename = "covering")]
    ReservingBankCover,
    /// The payer's reservation is being voided, because the scheme's deadline for releasing the funds has passed.
    #[serde(rename = "restoring")]
    ReleasingPayerFunds,
    /// Still in doubt, but the payer's funds were released, so the bank bears the risk.
    #[serde(rename = "restored")]
    InDoubtPayerReleased,
    /// Settled late; the bank's reservation is being posted.
    PostingCover,
    /// Rejected late; the bank's reservation is being voided.
    VoidingCover,
    /// The payer's reservation turns out to be posted, which the journal has lost; the bank's reservation is being voided.
    VoidingUnneededCover,
    /// Settled, but the payer's reservation cannot be posted and is being voided.
    #[serde(rename = "releasing")]
    VoidingUnpostableDebit,
    /// Settled without a reservation; the bank is paying from its account for payments in doubt.
    #[serde(rename = "booking")]
    PayingFromInDoubtAccount,
    /// The payer is being debited for what the bank paid.
    #[serde(rename = "collecting")]
    RecoveringFromPayer,
    /// The payer could not be debited yet.
    #[serde(rename = "owed")]
    OwedByPayer,
    /// Settled and debited.
    Settled,
    /// Not paid, and nothing is reserved.
    Rejected,
    /// The credit is being reserved, which checks the payee's account.
    #[serde(rename = "announcing")]
    ReservingIncomingCredit,
    /// Accepted, and waiting for the clearing house's confirmation.
    Accepted,
    /// The confirmation is overdue.
    Unconfirmed,
    /// Settled; the credit is being posted.
    Crediting,
    /// The clearing house rejected the payment; the credit is being voided.
    #[serde(rename = "withdrawing")]
    VoidingRejectedCredit,
    /// Rejected by the clearing house.
    #[serde(rename = "withdrawn")]
    IncomingRejectedByScheme,
    /// Rejected by this bank.
    #[serde(rename = "declined")]
    DeclinedByThisBank,
    /// Settled, but the credit cannot be posted and is being voided.
    #[serde(rename = "diverting")]
    VoidingUnpostableCredit,
    /// The suspense account is being credited.
    #[serde(rename = "suspending")]
    CreditingSuspense,
    /// The money is in the suspense account.
    Suspense,
    /// The money is moving from the suspense account to a customer.
    #[serde(rename = "assigning")]
    AssigningFromSuspense,
    /// The credited money is repaying a loan.
    #[serde(rename = "repaying")]
    RepayingLoan,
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
    #[serde(rename = "attempt")]
    pub rejected_attempts: u32,
    /// Whether the payment may have reached the clearing house.
    #[serde(rename = "is_known")]
    pub may_have_been_sent: bool,
    /// Whether an incoming payment was already settled when it arrived, as a return is in some schemes.
    pub is_presettled: bool,
    /// Where an incoming payment goes.
    #[serde(rename = "target")]
    pub credit_target: CreditTarget,
}

/// The result of an action, a message from the clearing house, a timer or a clerk's decision.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum PaymentEvent {
    /// The action succeeded, now or earlier. For screening: the payment is clear.
    ActionSucceeded,
    /// The ledger rejected the posting for good. For screening or a held payment: blocked or cancelled.
    ActionRejected,
    /// The reservation, or the credit to the suspense account, turns out to be posted already.
    AlreadyPosted,
    /// The reservation that was to be made turns out to be made and voided already.
    AlreadyVoided,
    /// The reservation that was to be made exists, and so does the bank's cover for it, without a result.
    AlreadyCovered,
    /// The reservation that was to be made exists, and the bank's cover for it is posted.
    CoverAlreadyPosted,
    /// The reservation that was to be made exists, and the bank has paid without a cover.
    AlreadyPaidByBank,
    /// An earlier collection, whose rejection the journal does not have, has consumed the transfer id.
    IdAlreadyConsumed,
    /// The payment must wait for an approval, a review or a list.
    HoldRequired,
    /// The clearing house reports settlement.
    Settled,
    /// The clearing house reports a final rejection.
    RejectedByClearingHouse,
    /// The result is overdue.
    Timeout,
    /// The scheme requires the payer's funds to be released.
    PayerFundsReleaseDue,
    /// A held payment is checked again, or a collection is attempted again.
    Retry,
    /// Money in suspense has been matched.
    AssignFromSuspense(CreditTarget),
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
    ReserveBankCover,
    /// Posts the bank's reservation from the in-doubt account, which replaced the payer's.
    PostBankCover,
    /// Voids the cover.
    VoidBankCover,
    /// Transfers from the in-doubt account to the settlement account. It shares its id with [`Self::PostBankCover`].
    PayFromInDoubtAccount,
    /// Transfers from the payer to the in-doubt account. The field is the attempt number.
    RecoverFromPayer(u32),
    /// Transfers from the settlement account to the suspense account.
    CreditSuspense,
    /// Transfers from the suspense account to the payee. The field is the attempt number.
    AssignFromSuspense(u32),
    /// Repays the loan from the payee's account.
    RepayLoan,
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
        let (phase, credit_target) = (PaymentPhase::Reserving, CreditTarget::Account);
        Self { phase, rejected_attempts: 0, may_have_been_sent: false, is_presettled: false, credit_target }
    }

    /// Returns the first state of an incoming payment or return.
    pub const fn initial_incoming(credit_target: CreditTarget, is_presettled: bool) -> Self {
        Self {
            phase: PaymentPhase::ReservingIncomingCredit,
            rejected_attempts: 0,
            may_have_been_sent: true,
            is_presettled,
            credit_target,
        }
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
            P::Reserving | P::ReservingIncomingCredit => PaymentPosting::Reserve,
            P::Posting | P::Crediting => PaymentPosting::Post,
            P::Voiding
            | P::ReleasingPayerFunds
            | P::VoidingUnpostableDebit
            | P::VoidingRejectedCredit
            | P::VoidingUnpostableCredit => PaymentPosting::Void,
            P::ReservingBankCover => PaymentPosting::ReserveBankCover,
            P::PostingCover => PaymentPosting::PostBankCover,
            P::VoidingCover | P::VoidingUnneededCover => PaymentPosting::VoidBankCover,
            P::PayingFromInDoubtAccount => PaymentPosting::PayFromInDoubtAccount,
            P::RecoveringFromPayer => PaymentPosting::RecoverFromPayer(self.rejected_attempts),
            P::CreditingSuspense => PaymentPosting::CreditSuspense,
            P::AssigningFromSuspense => PaymentPosting::AssignFromSuspense(self.rejected_attempts),
            P::RepayingLoan => PaymentPosting::RepayLoan,
            P::Held
            | P::Sent
            | P::InDoubt
            | P::InDoubtPayerReleased
            | P::OwedByPayer
            | P::Settled
            | P::Rejected
            | P::Accepted
            | P::Unconfirmed
            | P::IncomingRejectedByScheme
            | P::DeclinedByThisBank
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
        } else if matches!(self.phase, PaymentPhase::DeclinedByThisBank) {
            Some(MessageOnPhaseEntry::Rejection)
        } else {
            None
        }
    }

    /// Returns whether the result is overdue. Status requests are sent for as long as this holds.
    pub const fn is_in_doubt(self) -> bool {
        use PaymentPhase as P;
        matches!(
            self.phase,
            P::InDoubt
                | P::ReservingBankCover
                | P::ReleasingPayerFunds
                | P::InDoubtPayerReleased
                | P::Unconfirmed
        )
    }

    /// Returns whether the payment is posted on the settlement account.
    pub const fn is_posted_to_settlement(self) -> bool {
        use PaymentPhase as P;
        matches!(
            self.phase,
            P::RecoveringFromPayer
                | P::OwedByPayer
                | P::Settled
                | P::Suspense
                | P::AssigningFromSuspense
                | P::RepayingLoan
                | P::Credited
        )
    }

    /// Returns whether the payment ended without moving money.
    pub const fn is_rejected(self) -> bool {
        matches!(
            self.phase,
            PaymentPhase::Rejected
                | PaymentPhase::IncomingRejectedByScheme
                | PaymentPhase::DeclinedByThisBank
        )
    }

    /// Returns whether the payment needs neither work nor a message from the clearing house.
    pub const fn is_final(self) -> bool {
        use PaymentPhase as P;
        self.is_rejected() || matches!(self.phase, P::Settled | P::Credited | P::Suspense)
    }

    const fn phase_after_credit(self) -> PaymentPhase {
        match self.credit_target {
            CreditTarget::Account => PaymentPhase::Credited,
            CreditTarget::Loan => PaymentPhase::RepayingLoan,
            CreditTarget::Suspense => PaymentPhase::Suspense,
        }
    }
}

/// The clearing house's first rejection of an outgoing payment as a duplicate.
///
/// It is ambiguous. Messages are delivered at least once, so it may reject a second copy of a payment that has settled,
/// but the payee's bank can give the same reason for the payment itself. Only the answer to a later status request is
/// certainly about the payment.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct DuplicateRejection {
    /// When the clearing house created the rejection, by its own clock.
    pub created_ms: i64,
    /// When the bank sent the first status request after receiving it.
    pub requested_ms: Option<i64>,
}

impl DuplicateRejection {
    /// Returns whether another such rejection was created after that status request. The clearing house's clock must not
    /// be ahead of the bank's by more than the time from the last copy to the request.
    pub fn is_confirmed_by(self, created_ms: i64) -> bool {
        created_ms > self.created_ms
            && self.requested_ms.is_some_and(|requested_ms| created_ms >= requested_ms)
    }
}

/// Returns the next state, or `None` if the event changes nothing. If the result of an action changes nothing,
/// the action is repeated.
pub fn next_state(state: PaymentState, event: PaymentEvent) -> Option<PaymentState> {
    next_outgoing_state(state, event).or_else(|| next_incoming_state(state, event))
}

fn next_outgoing_state(state: PaymentState, event: PaymentEvent) -> Option<PaymentState> {
    use {PaymentEvent as E, PaymentPhase as P};
    let known = PaymentState { may_have_been_sent: true, ..state };
    Some(match (state.phase, event) {
        (P::Reserving, E::ActionSucceeded) | (P::Held, E::Retry) => state.with_phase(P::Screening),
        (P::Reserving, E::ActionRejected) | (P::Voiding | P::VoidingCover, E::ActionSucceeded) => {
            state.with_phase(P::Rejected)
        }
        // The ledger already has this payment's reservation, although the journal has no record of the payment.
        (P::Reserving, E::AlreadyVoided) => known.with_phase(P::Rejected),
        (P::Reserving, E::AlreadyCovered) => known.with_phase(P::ReservingBankCover),
        (P::Reserving, E::CoverAlreadyPosted) => known.with_phase(P::PostingCover),
        (P::Reserving, E::AlreadyPaidByBank) => known.with_phase(P::PayingFromInDoubtAccount),
        (P::Reserving | P::VoidingUnpostableDebit, E::AlreadyPosted)
        | (P::Posting | P::RecoveringFromPayer | P::VoidingUnneededCover, E::ActionSucceeded) => {
            known.with_phase(P::Settled)
        }
        (P::Screening, E::ActionSucceeded) => known.with_phase(P::Sent),
        (P::Screening, E::HoldRequired) => state.with_phase(P::Held),
        (P::Screening | P::Held, E::ActionRejected) | (P::Sent | P::InDoubt, E::RejectedByClearingHouse) => {
            state.with_phase(P::Voiding)
        }
        (P::Sent | P::InDoubt, E::Settled) => state.with_phase(P::Posting),
        (P::Sent, E::Timeout) => state.with_phase(P::InDoubt),
        (P::InDoubt, E::PayerFundsReleaseDue) => state.with_phase(P::ReservingBankCover),
        (P::ReservingBankCover, E::ActionSucceeded) => state.with_phase(P::ReleasingPayerFunds),
        (P::ReleasingPayerFunds, E::ActionSucceeded) => state.with_phase(P::InDoubtPayerReleased),
        (P::ReleasingPayerFunds, E::AlreadyPosted) => state.with_phase(P::VoidingUnneededCover),
        (P::InDoubtPayerReleased, E::Settled) => state.with_phase(P::PostingCover),
        (P::InDoubtPayerReleased, E::RejectedByClearingHouse) => state.with_phase(P::VoidingCover),
        (P::Posting, E::ActionRejected) => state.with_phase(P::VoidingUnpostableDebit),
        (P::VoidingUnpostableDebit, E::ActionSucceeded) | (P::PostingCover, E::ActionRejected) => {
            state.with_phase(P::PayingFromInDoubtAccount)
        }
        (P::Rejected, E::Settled) if state.may_have_been_sent => {
            state.with_phase(P::PayingFromInDoubtAccount)
        }
        (P::PostingCover | P::PayingFromInDoubtAccount, E::ActionSucceeded) | (P::OwedByPayer, E::Retry) => {
            state.with_phase(P::RecoveringFromPayer)
        }
        (P::RecoveringFromPayer, E::IdAlreadyConsumed) => {
            PaymentState { rejected_attempts: state.rejected_attempts.checked_add(1)?, ..state }
        }
        (P::RecoveringFromPayer, E::ActionRejected) => PaymentState {
            rejected_attempts: state.rejected_attempts.checked_add(1)?,
            ..state.with_phase(P::OwedByPayer)
        },
        _ => return None,
    })
}

fn next_incoming_state(state: PaymentState, event: PaymentEvent) -> Option<PaymentState> {
    use {PaymentEvent as E, PaymentPhase as P};
    Some(match (state.phase, event) {
        (P::ReservingIncomingCredit, E::ActionSucceeded) if state.is_presettled => {
            state.with_phase(P::Crediting)
        }
        (P::ReservingIncomingCredit, E::ActionRejected | E::AlreadyVoided) if state.is_presettled => {
            state.with_phase(P::CreditingSuspense)
        }
        (P::ReservingIncomingCredit, E::ActionSucceeded) => state.with_phase(P::Accepted),
        (P::ReservingIncomingCredit, E::ActionRejected | E::AlreadyVoided) => {
            state.with_phase(P::DeclinedByThisBank)
        }
        (P::ReservingIncomingCredit | P::VoidingUnpostableCredit, E::AlreadyPosted)
        | (P::Crediting | P::AssigningFromSuspense, E::ActionSucceeded) => {
            state.with_phase(state.phase_after_credit())
        }
        (P::Accepted, E::Timeout) => state.with_phase(P::Unconfirmed),
        (P::Accepted | P::Unconfirmed, E::Settled) => state.with_phase(P::Crediting),
        (P::Accepted | P::Unconfirmed, E::RejectedByClearingHouse) => {
            state.with_phase(P::VoidingRejectedCredit)
        }
        (P::VoidingRejectedCredit, E::ActionSucceeded) => state.with_phase(P::IncomingRejectedByScheme),
        (P::Crediting, E::ActionRejected) => state.with_phase(P::VoidingUnpostableCredit),
        (P::VoidingUnpostableCredit, E::ActionSucceeded)
        | (P::DeclinedByThisBank | P::IncomingRejectedByScheme, E::Settled) => {
            state.with_phase(P::CreditingSuspense)
        }
        (P::CreditingSuspense, E::ActionSucceeded | E::AlreadyPosted) => {
            PaymentState { credit_target: CreditTarget::Suspense, ..state.with_phase(P::Suspense) }
        }
        (P::Suspense, E::AssignFromSuspense(credit_target)) if credit_target != CreditTarget::Suspense => {
            PaymentState { credit_target, ..state.with_phase(P::AssigningFromSuspense) }
        }
        (P::AssigningFromSuspense, E::ActionRejected) => {
            let rejected_attempts = state.rejected_attempts.checked_add(1)?;
            PaymentState {
                rejected_attempts,
                credit_target: CreditTarget::Suspense,
                ..state.with_phase(P::Suspense)
            }
        }
        // If the loan rejects the repayment, the money stays in the borrower's account.
        (P::RepayingLoan, E::ActionSucceeded | E::ActionRejected) => state.with_phase(P::Credited),
        _ => return None,
    })
}
