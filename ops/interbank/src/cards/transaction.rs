//! The rules of a card transaction. This module does no I/O.
//!
//! A transaction is the fold of its [`CardStep`]s. The amount to reserve is what was approved, less what was captured or
//! reversed, and nothing after a final message. This does not depend on the order of the messages.

use super::config::CardTerms;
use super::message::{AMOUNT_MAX, CardMessage, CardMessageKind};
use fen_book::CreateTransferStatus as Status;
use serde::Serialize;

/// The reason for declining a request. The numbers are stored in the ledger.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum DeclineReason {
    InsufficientFunds = 1,
    CardBlocked = 2,
    CategoryNotAllowed = 3,
    ExceedsLimit = 4,
    AccountRestricted = 5,
    TransactionClosed = 6,
    AlreadyAuthorised = 7,
    /// The ledger rejected an earlier delivery, whose reason was lost before it was recorded.
    DoNotHonour = 8,
}

impl DeclineReason {
    pub(super) const ALL: [Self; 8] = [
        Self::InsufficientFunds,
        Self::CardBlocked,
        Self::CategoryNotAllowed,
        Self::ExceedsLimit,
        Self::AccountRestricted,
        Self::TransactionClosed,
        Self::AlreadyAuthorised,
        Self::DoNotHonour,
    ];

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
    /// The part of a capture or refund that goes to the suspense account instead of the cardholder's.
    pub(super) suspense_amount: u128,
}

/// One way to execute a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct CardPostingPlan {
    pub(super) step: CardStep,
    /// The amount that is posted from the reservation.
    pub(super) posted_from_reservation: u128,
    /// The amount that is debited without a reservation, or credited if the message is a refund.
    pub(super) posted_without_reservation: u128,
}

/// The state of a transaction. Amounts are in minor units.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(super) struct CardTransaction {
    pub(super) approved_amount: u128,
    pub(super) reversed_amount: u128,
    pub(super) captured_amount: u128,
    pub(super) refunded_amount: u128,
    pub(super) reserved_amount: u128,
    /// The captured amount that the suspense account paid.
    pub(super) suspense_debits: u128,
    /// The refunded amount that the suspense account received.
    pub(super) suspense_credits: u128,
    pub(super) is_closed: bool,
    is_authorised: bool,
    /// The category of the first approved request.
    pub(super) merchant_category: Option<u16>,
}

impl CardTransaction {
    pub(super) fn apply_card_step(mut self, step: &CardStep) -> Self {
        let CardMessage { kind, amount, merchant_category, is_final, .. } = step.message;
        if step.decline_reason.is_some() {
            return self;
        }
        match kind {
            CardMessageKind::Authorise | CardMessageKind::IncrementalAuth => {
                self.approved_amount += amount;
                self.is_authorised |= kind == CardMessageKind::Authorise;
                self.merchant_category = self.merchant_category.or(merchant_category);
            }
            CardMessageKind::Capture | CardMessageKind::CaptureWithoutAuth => {
                self.captured_amount += amount;
                self.suspense_debits += step.suspense_amount;
            }
            CardMessageKind::Refund => {
                self.refunded_amount += amount;
                self.suspense_credits += step.suspense_amount;
            }
            CardMessageKind::Reverse | CardMessageKind::Expire => self.reversed_amount += amount,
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

    /// Returns the plans for executing a message, best first. Each is tried if the ledger rejects the previous one. An
    /// authorisation or increment has one plan, and is declined if the ledger rejects it.
    pub(super) fn candidate_posting_plans(
        &self,
        message: CardMessage,
        terms: CardTerms,
        is_blocked: bool,
    ) -> Vec<CardPostingPlan> {
        let amount = message.amount;
        let unchanged = self.plan_without_postings(message, None);
        let next = self.apply_card_step(&unchanged.step);
        let plan = |reserved_amount_after, posted, direct, suspense_amount| CardPostingPlan {
            step: CardStep { reserved_amount_after, suspense_amount, ..unchanged.step },
            posted_from_reservation: posted,
            posted_without_reservation: direct,
        };
        match message.kind {
            CardMessageKind::Authorise | CardMessageKind::IncrementalAuth => {
                let limit =
                    terms.transaction_amount_max.map_or(AMOUNT_MAX, |limit| AMOUNT_MAX.min(limit.into()));
                let checks = [
                    (self.is_closed, DeclineReason::TransactionClosed),
                    (
                        self.is_authorised && message.kind == CardMessageKind::Authorise,
                        DeclineReason::AlreadyAuthorised,
                    ),
                    (is_blocked, DeclineReason::CardBlocked),
                    (!terms.is_category_allowed, DeclineReason::CategoryNotAllowed),
                    (
                        next.approved_amount.saturating_sub(next.reversed_amount) > limit,
                        DeclineReason::ExceedsLimit,
                    ),
                ];
                vec![match checks.into_iter().find(|(fails, _)| *fails) {
                    Some((_, decline)) => self.plan_without_postings(message, Some(decline)),
                    None => plan(next.capturable_amount(), 0, 0, 0),
                }]
            }
            CardMessageKind::Capture | CardMessageKind::CaptureWithoutAuth => {
                let posted = amount.min(self.reserved_amount);
                let (excess, remainder) =
                    (amount - posted, next.capturable_amount().min(self.reserved_amount - posted));
                // A merchant must not bypass the card's rules by presenting without an approval.
                let may_debit = self.approved_amount > 0 || (terms.is_category_allowed && !is_blocked);
                let preferred = (may_debit || excess == 0).then(|| plan(remainder, posted, excess, 0));
                preferred.into_iter().chain([plan(0, posted, 0, excess), plan(0, 0, 0, amount)]).collect()
            }
            // If the ledger rejects a smaller reservation, the larger one stays until the transaction ends.
            CardMessageKind::Reverse | CardMessageKind::Expire => {
                vec![plan(next.capturable_amount().min(self.reserved_amount), 0, 0, 0), unchanged]
            }
            CardMessageKind::Refund => {
                // The refund first repays what the suspense account paid, because the cardholder was never debited for
                // that.
                let unpaid = amount.min(self.suspense_debits.saturating_sub(self.suspense_credits));
                vec![
                    plan(self.reserved_amount, 0, amount - unpaid, unpaid),
                    plan(self.reserved_amount, 0, 0, amount),
                ]
            }
        }
    }
}
