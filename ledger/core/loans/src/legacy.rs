//! Posting rules that only the replay of an old log uses.
//!
//! The rules of a loan's schedule are not here, however old: a loan keeps them as part of its contract.

use crate::control::{
    CONTRA_ROLE_PAIRS, ControlAccountSlots, Position, Role, TransferLeg, match_legs_in_role_order,
    write_legs_with_role_pairs,
};
use crate::lifecycle::LoanLifecycle;
use crate::money::Money;
use crate::product::Product;
use crate::share::split_among_funders;
use fen_primitives::behaviour::Behaviour;
use fen_primitives::quantity::AccountSlot;

/// Writes the transfers that effect a change under behaviour versions 1 to 4. Version 1 pairs no roles.
pub fn write_legs_before_v5(
    behaviour: Behaviour,
    slots: &ControlAccountSlots,
    change: &Position,
    external: Option<(AccountSlot, Money)>,
    legs: &mut Vec<TransferLeg>,
) {
    if behaviour == Behaviour::V1 {
        match_legs_in_role_order(slots, change, external, legs);
    } else {
        write_legs_with_role_pairs(CONTRA_ROLE_PAIRS, slots, change, external, legs);
    }
}

/// Allocates to funders as before behaviour version 5: each funder takes its share of everything written off,
/// including unpaid interest.
pub(crate) fn share_with_funders_before_v5(
    position: &mut Position,
    state: &LoanLifecycle<'_>,
    product: &Product,
) {
    let paid: Money = state.rows.iter().map(|row| row.paid.interest).sum();
    let until = state.charged_off.as_ref().map(|snapshot| snapshot.on);
    let paid = match until {
        Some(_) => -position[Role::InterestIncome],
        None => paid + position[Role::SubsidyReceivable],
    };
    let stakes = split_among_funders(position[Role::Principal], &product.funders);
    let losses = split_among_funders(position[Role::WrittenOff].clamp_to_non_negative(), &product.funders);
    let recovered =
        split_among_funders((-position[Role::Recovery]).clamp_to_non_negative(), &product.funders);
    let interest = split_among_funders(paid, &product.funders);
    for (index, stake) in stakes.into_iter().enumerate() {
        let Some(role) = Role::funder(index) else { continue };
        let part = |parts: &[Money]| parts.get(index).copied().unwrap_or_default();
        position[role] = stake + part(&losses) - part(&interest) - part(&recovered);
        position[Role::Principal] -= stake;
        position[Role::WrittenOff] -= part(&losses);
        position[Role::InterestIncome] += part(&interest);
        position[Role::Recovery] += part(&recovered);
    }
}
