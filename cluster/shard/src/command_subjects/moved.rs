//! Calculates the amount that each event of a command moves.
//!
//! All customer or bank money that a user moves counts towards limits: payments, reservations, posts of
//! reservations made by any user, opening balances, repayments, loans and reversals. A rescheduled loan counts
//! with the amount owed. Without [`fen_book::Behaviour::authorises_all_money_movements`], a shard's log applies
//! fewer rules.

use super::agreements::{agreement_operation, ledger_of_agreement};
use super::facts::AuthorisationFacts;
use super::{classify_loan_event, iter_packed_records};
use fen_access::day_sums::DailyTotalKind;
use fen_book::agreement::command::AgreementOperation;
use fen_book::command::kind;
use fen_book::loan::order::{ALL_AMOUNTS_DUE, LoanAction, LoanOperation};
use fen_book::{AccountOpening, Amount, ChainEnd, LedgerCode, Transfer, TransferFlags, TransferId};
use std::collections::{BTreeMap, BTreeSet};

/// The flags that post or void a reservation.
pub(super) const POST_OR_VOID: TransferFlags =
    TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);

/// The amount that one event moves: its currency, the daily total that it counts towards, and the amount.
pub type MovedAmount = (u32, DailyTotalKind, u128);

/// The amount that a transfer moves.
pub(super) struct TransferMovedAmount {
    pub(super) ledger: LedgerCode,
    pub(super) amount: u128,
    pub(super) daily_total_kind: DailyTotalKind,
    /// Whether the amount counts towards the daily total in this check. It does not if the transfer posts a
    /// reservation that is unknown here: the shard that holds the reservation counts it.
    pub(super) counts_toward_daily_total: bool,
    /// Whether the transfer posts a reservation of the same command, which was already authorised as the same
    /// payment.
    pub(super) is_already_authorised: bool,
}

/// Reservations created by earlier events of the same command, which are not yet in any book.
#[derive(Default)]
pub(super) struct SameCommandReservations(BTreeMap<TransferId, (LedgerCode, Amount)>);

impl SameCommandReservations {
    /// Returns the amount that the next transfer moves. A post moves its specified amount or the entire
    /// reservation; a void moves nothing.
    pub(super) fn track_moved_amount(
        &mut self,
        transfer: &Transfer,
        facts: &dyn AuthorisationFacts,
    ) -> TransferMovedAmount {
        if !transfer.flags.intersects(POST_OR_VOID) {
            let reserves = transfer.flags.contains(TransferFlags::PENDING);
            if reserves {
                self.0.insert(transfer.id, (transfer.ledger, transfer.amount));
            }
            return TransferMovedAmount {
                ledger: transfer.ledger,
                amount: transfer.amount.get(),
                daily_total_kind: if reserves { DailyTotalKind::Reserved } else { DailyTotalKind::Paid },
                counts_toward_daily_total: true,
                is_already_authorised: false,
            };
        }
        let stored = facts.reservation(transfer.pending_id);
        let earlier = self.0.get(&transfer.pending_id).filter(|_| stored.0 == LedgerCode::default());
        let (reserved_ledger, reserved) = earlier.copied().unwrap_or(stored);
        let posts = transfer.flags.contains(TransferFlags::POST_PENDING_TRANSFER);
        let amount = if transfer.amount.is_max() { reserved } else { transfer.amount };
        TransferMovedAmount {
            ledger: if transfer.ledger == LedgerCode::default() { reserved_ledger } else { transfer.ledger },
            amount: if posts { amount.get() } else { 0 },
            daily_total_kind: DailyTotalKind::PostedReservations,
            counts_toward_daily_total: reserved_ledger != LedgerCode::default(),
            is_already_authorised: earlier.is_some(),
        }
    }
}

/// Returns the ids of the reservations that packed records post.
pub fn posted_reservation_ids(record_kind: u16, bytes: &[u8]) -> BTreeSet<TransferId> {
    let posts = |flags: TransferFlags| flags.contains(TransferFlags::POST_PENDING_TRANSFER);
    match record_kind {
        kind::END_CHAINS => {
            let ends = iter_packed_records::<ChainEnd>(bytes).filter(|end| posts(end.flags));
            ends.map(|end| end.pending_id).collect()
        }
        kind::CREATE_TRANSFERS | kind::CREATE_TRANSFERS_WITH_BALANCES => {
            let ends = iter_packed_records::<Transfer>(bytes).filter(|transfer| posts(transfer.flags));
            ends.map(|end| end.pending_id).collect()
        }
        _posts_none => BTreeSet::new(),
    }
}

/// Returns the amounts moved by posting or voiding a chain of reservations, one per currency.
pub(super) fn amounts_moved_by_chain_end(
    end: &ChainEnd,
    facts: &dyn AuthorisationFacts,
) -> Vec<TransferMovedAmount> {
    let posts = end.flags.contains(TransferFlags::POST_PENDING_TRANSFER);
    let moved = |(ledger, amount): (LedgerCode, Amount)| {
        let amount = if posts { amount.get() } else { 0 };
        TransferMovedAmount {
            ledger,
            amount,
            daily_total_kind: DailyTotalKind::PostedReservations,
            counts_toward_daily_total: true,
            is_already_authorised: false,
        }
    };
    facts.linked_reservation_totals(end.pending_id).into_iter().map(moved).collect()
}

pub(super) fn opening_balance(opening: &AccountOpening) -> u128 {
    opening.opening_debit.get().max(opening.opening_credit.get())
}

/// Returns the amount of a loan event: the one that it specifies, or else the one that the ledger determines.
pub fn amount_of_loan_event(order: &LoanOperation, facts: &dyn AuthorisationFacts) -> Amount {
    match order.act.amount() {
        Some(amount) if amount != ALL_AMOUNTS_DUE => amount,
        Some(_) | None if order.act.referenced_event_id().is_some() || order.act.amount().is_some() => {
            facts.amount_moved_by(order)
        }
        None if matches!(order.act, LoanAction::Reschedule(_)) => facts.amount_moved_by(order),
        Some(_) | None => Amount::ZERO,
    }
}

/// Returns the amount that each packed record moves, in order. For chain posts and voids, see
/// [`amounts_moved_by_chain_ends`].
pub fn amounts_moved_by_records(
    record_kind: u16,
    bytes: &[u8],
    facts: &dyn AuthorisationFacts,
) -> Vec<MovedAmount> {
    match record_kind {
        kind::OPEN_ACCOUNTS => {
            let openings = iter_packed_records::<AccountOpening>(bytes);
            openings
                .map(|opening| {
                    (opening.account.ledger.get(), DailyTotalKind::Paid, opening_balance(&opening))
                })
                .collect()
        }
        kind::CREATE_ACCOUNTS | kind::SET_LIMITS | kind::END_CHAINS => Vec::new(),
        _transfers => {
            let mut earlier = SameCommandReservations::default();
            let moved = |event: Transfer| {
                let TransferMovedAmount {
                    ledger, amount, daily_total_kind, counts_toward_daily_total, ..
                } = earlier.track_moved_amount(&event, facts);
                (ledger.get(), daily_total_kind, if counts_toward_daily_total { amount } else { 0 })
            };
            iter_packed_records::<Transfer>(bytes).map(moved).collect()
        }
    }
}

/// Returns the amounts that chain posts and voids move, each with its record index, because a chain can span
/// several currencies.
pub fn amounts_moved_by_chain_ends(
    bytes: &[u8],
    facts: &dyn AuthorisationFacts,
) -> Vec<(usize, MovedAmount)> {
    let ends = iter_packed_records::<ChainEnd>(bytes).enumerate();
    let moved = ends.flat_map(|(index, end)| {
        let members = amounts_moved_by_chain_end(&end, facts).into_iter();
        members.map(move |moved| (index, (moved.ledger.get(), moved.daily_total_kind, moved.amount)))
    });
    moved.collect()
}

/// Returns the amount that each loan event moves.
pub fn amounts_moved_by_loan_events(
    orders: &[LoanOperation],
    facts: &dyn AuthorisationFacts,
) -> Vec<MovedAmount> {
    let moved = |order: &LoanOperation| {
        let (operation, product_id, _) = classify_loan_event(&order.act);
        let (ledger, _) = facts.loan_ledger_and_product(order, product_id);
        (ledger, DailyTotalKind::for_operation(operation), amount_of_loan_event(order, facts).get())
    };
    orders.iter().map(moved).collect()
}

/// Returns the amount that each account agreement moves.
pub fn amounts_moved_by_agreements(
    orders: &[AgreementOperation],
    facts: &dyn AuthorisationFacts,
) -> Vec<MovedAmount> {
    let moved = |order: &AgreementOperation| {
        let kind = DailyTotalKind::for_operation(agreement_operation(&order.act));
        (ledger_of_agreement(order, facts), kind, order.act.amount_towards_limits())
    };
    orders.iter().map(moved).collect()
}
