//! The rules of a card transaction. This module does no I/O.
//!
//! A transaction is the fold of its [`CardStep`]s. The amount to reserve is what was approved, less what was captured or
//! reversed, and nothing after a final message. This does not depend on the order of the messages.
//!
//! A `reverse` applies to a single-message purchase, to the authorisation of any other purchase, and to the refunds of a
//! transaction that is no purchase. It never applies to a separate capture, because a merchant may capture what it has
//! reversed, and the order of arrival cannot tell the two cases apart. That needs `reverse_capture`.
//!
//! What the reversals apply to can change with each message, so the service follows a message with
//! [steps of its own](CardTransaction::due_adjustment) that book the difference.

use super::config::CardTerms;
use super::message::{AMOUNT_MAX, CardMessage, CardMessageKind};
use fen_book::CreateTransferStatus as Status;
use std::cmp::Ordering;

fen_terms::named! {
    /// The reason for declining a request. The numbers are stored in the ledger.
    DeclineReason {
        InsufficientFunds = 1, "insufficient_funds";
        CardBlocked = 2, "card_blocked";
        CategoryNotAllowed = 3, "category_not_allowed";
        ExceedsLimit = 4, "exceeds_limit";
        AccountRestricted = 5, "account_restricted";
        TransactionClosed = 6, "transaction_closed";
        AlreadyAuthorised = 7, "already_authorised";
        /// The ledger rejected an earlier delivery, whose reason was lost before it was recorded.
        DoNotHonour = 8, "do_not_honour";
    }
}

impl DeclineReason {
    /// Classifies the ledger's rejection of a reservation.
    pub(super) fn from_transfer_status(status: Status) -> Self {
        const LIMIT_EXCEEDED_STATUSES: [Status; 7] = [
            Status::ExceedsPaymentMax,
            Status::ExceedsDayMax,
            Status::ExceedsTotalMax,
            Status::ExceedsPaymentsMax,
            Status::ExceedsCustomerDayMax,
            Status::ExceedsCustomerYearMax,
            Status::ExceedsCustomerOwedMax,
        ];
        if matches!(status, Status::ExceedsCredits | Status::ExceedsHolds) {
            Self::InsufficientFunds
        } else if LIMIT_EXCEEDED_STATUSES.contains(&status) {
            Self::ExceedsLimit
        } else if status == Status::IdAlreadyFailed {
            Self::DoNotHonour
        } else {
            Self::AccountRestricted
        }
    }
}

/// A message and its effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct CardStep {
    pub(super) message: CardMessage,
    pub(super) decline_reason: Option<DeclineReason>,
    /// The amount of the reservation afterwards.
    pub(super) reserved_amount_after: u128,
    /// The part of a capture, a refund or the reversal of either that goes to the suspense account instead of the cardholder's.
    pub(super) suspense_amount: u128,
}

/// One way to execute a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct CardPostingPlan {
    pub(super) step: CardStep,
    /// The amount that is posted from the reservation.
    pub(super) posted_from_reservation: u128,
    /// The amount that is debited without a reservation, or credited if the message is a credit.
    pub(super) posted_without_reservation: u128,
}

/// How much of a purchase a transaction has.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum PurchaseProgress {
    #[default]
    NoPurchase,
    /// It has a request, even a declined one, or a capture.
    Started,
    /// An `authorise` or `purchase` message was approved.
    Authorised,
}

/// The state of a transaction. Amounts are in minor units.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(super) struct CardTransaction {
    /// The sum of the bank's own approvals.
    own_approved_amount: u128,
    /// That sum, or the largest stand-in approval. A stand-in often repeats an approval that came too late.
    pub(super) approved_amount: u128,
    pub(super) reversed_amount: u128,
    pub(super) captured_amount: u128,
    /// The part of `captured_amount` that is from a single-message purchase.
    purchased_amount: u128,
    /// The sum of the `reverse_capture` messages, which may precede their captures.
    requested_capture_reversals: u128,
    pub(super) capture_reversed_amount: u128,
    pub(super) refunded_amount: u128,
    pub(super) refund_reversed_amount: u128,
    /// The part of `refund_reversed_amount` that `reverse` messages caused.
    refund_adjustment_amount: u128,
    /// Whether there was a `reverse` without an amount.
    is_fully_reversed: bool,
    pub(super) reserved_amount: u128,
    /// The part of the captures and refund reversals that the suspense account paid.
    pub(super) suspense_debits: u128,
    /// The refunded amount that the suspense account received.
    pub(super) suspense_credits: u128,
    pub(super) is_closed: bool,
    progress: PurchaseProgress,
    /// The category of the first approved request.
    pub(super) merchant_category: Option<u16>,
}

impl CardTransaction {
    pub(super) fn apply_card_step(mut self, step: &CardStep) -> Self {
        let CardMessage { kind, amount, merchant_category, is_final, .. } = step.message;
        if kind.is_spending() {
            self.progress = self.progress.max(PurchaseProgress::Started);
        }
        if step.decline_reason.is_some() {
            return self;
        }
        match kind {
            CardMessageKind::Authorise | CardMessageKind::IncrementalAuth | CardMessageKind::Purchase => {
                self.own_approved_amount += amount;
                self.approved_amount = self.approved_amount.max(self.own_approved_amount);
                if kind != CardMessageKind::IncrementalAuth {
                    self.progress = PurchaseProgress::Authorised;
                }
                if kind == CardMessageKind::Purchase {
                    self.purchased_amount += amount;
                    self.captured_amount += amount;
                }
                self.merchant_category = self.merchant_category.or(merchant_category);
            }
            CardMessageKind::StandIn => self.approved_amount = self.approved_amount.max(amount),
            CardMessageKind::ReverseCapture if step.message.is_adjustment() => {
                self.capture_reversed_amount += amount;
                self.suspense_credits += step.suspense_amount;
            }
            CardMessageKind::ReverseCapture => self.requested_capture_reversals += amount,
            CardMessageKind::Capture | CardMessageKind::CaptureWithoutAuth => {
                self.captured_amount += amount;
                self.suspense_debits += step.suspense_amount;
            }
            CardMessageKind::Refund => {
                if step.message.is_adjustment() {
                    self.refund_reversed_amount -= amount;
                    self.refund_adjustment_amount -= amount;
                } else {
                    self.refunded_amount += amount;
                }
                self.suspense_credits += step.suspense_amount;
            }
            CardMessageKind::ReverseRefund => {
                self.refund_reversed_amount += amount;
                if step.message.is_adjustment() {
                    self.refund_adjustment_amount += amount;
                }
                self.suspense_debits += step.suspense_amount;
            }
            CardMessageKind::Reverse | CardMessageKind::Expire => {
                self.reversed_amount += amount;
                self.is_fully_reversed |= kind == CardMessageKind::Reverse && is_final;
            }
        }
        Self { reserved_amount: step.reserved_amount_after, is_closed: self.is_closed || is_final, ..self }
    }

    /// Returns the approved amount that can still be captured.
    fn capturable_amount(&self) -> u128 {
        if self.is_closed {
            0
        } else {
            self.approved_amount.saturating_sub(self.reversed_amount + self.captured_amount)
        }
    }

    /// Returns the next step that brings the booked effect of the reversals to what it should be.
    pub(super) fn due_adjustment(&self) -> Option<CardMessage> {
        let reversed = if self.is_fully_reversed { u128::MAX } else { self.reversed_amount };
        let booked = self.refund_adjustment_amount;
        let reversible = (self.refunded_amount + booked).saturating_sub(self.refund_reversed_amount);
        let due = if self.progress == PurchaseProgress::NoPurchase { reversible.min(reversed) } else { 0 };
        let captures = self.requested_capture_reversals + reversed.min(self.purchased_amount);
        let captures_due = captures.min(self.captured_amount) - self.capture_reversed_amount;
        let (kind, amount) = match due.cmp(&booked) {
            Ordering::Greater => (CardMessageKind::ReverseRefund, due - booked),
            Ordering::Less => (CardMessageKind::Refund, booked - due),
            Ordering::Equal => (CardMessageKind::ReverseCapture, captures_due),
        };
        let amount = amount.min(AMOUNT_MAX);
        (amount > 0).then_some(CardMessage {
            message_id_hash: 0,
            kind,
            amount,
            merchant_category: None,
            is_final: false,
        })
    }

    /// Returns whether a message is a `reverse` of a captured or refunded purchase that has nothing to release. It may be
    /// meant for the capture or the refund, or be a late one for the authorisation.
    pub(super) fn is_ambiguous_reversal(&self, message: CardMessage) -> bool {
        // A partial capture without an approval has overtaken its authorisation.
        let is_captured = self.captured_amount > 0 && (self.is_closed || self.approved_amount > 0);
        message.kind == CardMessageKind::Reverse
            && self.progress != PurchaseProgress::NoPurchase
            && self.purchased_amount == 0
            && (is_captured || self.refunded_amount > self.refund_reversed_amount)
            && self.capturable_amount() == 0
            && (message.is_final
                || self.approved_amount < self.captured_amount + self.reversed_amount + message.amount)
    }

    /// Returns the plan that records a message and moves nothing.
    pub(super) fn plan_without_postings(
        &self,
        message: CardMessage,
        decline_reason: Option<DeclineReason>,
    ) -> CardPostingPlan {
        CardPostingPlan {
            step: CardStep {
                message,
                decline_reason,
                reserved_amount_after: self.reserved_amount,
                suspense_amount: 0,
            },
            posted_from_reservation: 0,
            posted_without_reservation: 0,
        }
    }

    /// Returns the reason for declining a request without asking the ledger.
    fn check_request(
        &self,
        message: CardMessage,
        terms: CardTerms,
        is_blocked: bool,
    ) -> Option<DeclineReason> {
        let limit = terms.transaction_amount_max.map_or(AMOUNT_MAX, |limit| AMOUNT_MAX.min(limit.into()));
        let is_purchase = message.kind == CardMessageKind::Purchase;
        // A reversal that has overtaken a single-message purchase is booked after it.
        let released = if is_purchase { 0 } else { self.reversed_amount };
        let is_repeated =
            self.progress == PurchaseProgress::Authorised && message.kind != CardMessageKind::IncrementalAuth;
        let checks = [
            (self.is_closed && !is_purchase, DeclineReason::TransactionClosed),
            (is_repeated, DeclineReason::AlreadyAuthorised),
            (is_blocked, DeclineReason::CardBlocked),
            (!terms.is_category_allowed, DeclineReason::CategoryNotAllowed),
            (
                (self.own_approved_amount + message.amount).saturating_sub(released) > limit,
                DeclineReason::ExceedsLimit,
            ),
        ];
        checks.into_iter().find(|(fails, _)| *fails).map(|(_, reason)| reason)
    }

    /// Returns the plans for executing a message, best first. Each is tried if the ledger rejects the previous one. A
    /// request has one plan, and is declined if the ledger rejects it.
    pub(super) fn candidate_posting_plans(
        &self,
        message: CardMessage,
        terms: CardTerms,
        is_blocked: bool,
    ) -> Vec<CardPostingPlan> {
        let (amount, is_usable) = (message.amount, terms.is_category_allowed && !is_blocked);
        let unchanged = self.plan_without_postings(message, None);
        let next = self.apply_card_step(&unchanged.step);
        let plan = |reserved_amount_after, posted, direct, suspense_amount| CardPostingPlan {
            step: CardStep { reserved_amount_after, suspense_amount, ..unchanged.step },
            posted_from_reservation: posted,
            posted_without_reservation: direct,
        };
        // Neither a merchant nor a stand-in may bypass the card's rules.
        let may_spend = self.own_approved_amount > 0 || is_usable;
        match message.kind {
            CardMessageKind::Authorise | CardMessageKind::IncrementalAuth | CardMessageKind::Purchase => {
                vec![match self.check_request(message, terms, is_blocked) {
                    Some(decline) => self.plan_without_postings(message, Some(decline)),
                    None => plan(next.capturable_amount(), 0, next.captured_amount - self.captured_amount, 0),
                }]
            }
            CardMessageKind::StandIn if may_spend => vec![plan(next.capturable_amount(), 0, 0, 0), unchanged],
            CardMessageKind::StandIn => vec![unchanged],
            CardMessageKind::ReverseCapture if !message.is_adjustment() => vec![unchanged],
            CardMessageKind::Capture | CardMessageKind::CaptureWithoutAuth => {
                let posted = amount.min(self.reserved_amount);
                let (excess, remainder) =
                    (amount - posted, next.capturable_amount().min(self.reserved_amount - posted));
                let preferred = (may_spend || excess == 0).then(|| plan(remainder, posted, excess, 0));
                preferred.into_iter().chain([plan(0, posted, 0, excess), plan(0, 0, 0, amount)]).collect()
            }
            // If the ledger rejects a smaller reservation, the larger one stays until the transaction ends.
            CardMessageKind::Reverse | CardMessageKind::Expire => {
                vec![plan(next.capturable_amount().min(self.reserved_amount), 0, 0, 0), unchanged]
            }
            CardMessageKind::Refund | CardMessageKind::ReverseCapture => {
                // The credit first repays what the suspense account paid, because the cardholder was never debited for
                // that.
                let unpaid = amount.min(self.suspense_debits.saturating_sub(self.suspense_credits));
                vec![
                    plan(self.reserved_amount, 0, amount - unpaid, unpaid),
                    plan(self.reserved_amount, 0, 0, amount),
                ]
            }
            CardMessageKind::ReverseRefund => {
                // The suspense account first gives back what it received, because the cardholder never got that.
                let held = amount.min(self.suspense_credits.saturating_sub(self.suspense_debits));
                // Without its refund, a reversal must not bypass the card's rules.
                let may_debit = next.refund_reversed_amount <= self.refunded_amount || is_usable;
                let preferred = may_debit.then(|| plan(self.reserved_amount, 0, amount - held, held));
                preferred.into_iter().chain([plan(self.reserved_amount, 0, 0, amount)]).collect()
            }
        }
    }
}
