//! The contract of one loan: the product's terms combined with the loan's own.

use crate::allocation::{Allocation, InAdvance};
use crate::conversion::{from_schedule_money, to_schedule_money};
use crate::fees::Fees;
use crate::holidays::Holidays;
use crate::money::{Money, Parts};
use crate::subsidy::Subsidy;
use fen_primitives::behaviour::Behaviour;
use fen_terms::{Percent, Terms, named};
use std::sync::Arc;

named! {
    /// The effect of an early repayment with `prepay` on the schedule.
    Prepayment [4] {
        /// The instalments are unchanged, and the payment is allocated to them in advance.
        KeepInstalments, "keep_instalments";
        /// The instalment amount is unchanged, and the last instalments are dropped.
        ShortenTerm, "shorten_term";
        /// The number of instalments is unchanged, and each becomes smaller.
        SmallerInstalments, "smaller_instalments";
        /// Only the entire loan may be repaid early.
        FullSettlementOnly, "full_settlement_only";
    }
}

named! {
    /// The basis of interest when payments deviate from the schedule.
    InterestOn [2] {
        /// Interest accrues on the scheduled principal: paying early or late does not change the interest billed.
        Schedule, "schedule";
        /// Interest accrues on the actual outstanding principal, day by day.
        Balance, "balance";
    }
}

/// The day up to which interest accrues on a loan that is repaid early.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Debug)]
pub enum SettlementDay {
    /// No interest accrues on the settlement day.
    #[default]
    Free,
    /// Interest accrues on the settlement day.
    BearsInterest,
    /// A full settlement is charged interest for the entire period, up to the next due date. A partial
    /// prepayment stops interest on that principal from its date.
    BearsToNextDueDay,
}

impl SettlementDay {
    /// All variants.
    pub const ALL: [Self; 3] = [Self::Free, Self::BearsInterest, Self::BearsToNextDueDay];
}

named! {
    /// How a draw's down payment is collected.
    DownPaymentFrom [2] {
        /// The borrower pays the down payment as a repayment.
        Repayment, "repayment";
        /// The down payment is withheld from the disbursement at the time of the draw.
        Draw, "draw";
    }
}

/// Everything that determines a loan's state, apart from its events.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Contract {
    /// The schedule's terms. `principal`, `disbursed_on` and `disbursements` are derived from the draws and
    /// are ignored here.
    pub terms: Terms,
    /// How repayments are allocated.
    pub allocation: Allocation,
    /// How advance repayments are allocated.
    pub in_advance: InAdvance,
    /// The effect of an early repayment on the loan's schedule.
    pub prepayment: Prepayment,
    /// The basis on which interest is calculated.
    pub interest_on: InterestOn,
    /// Whether interest accrues on the settlement day.
    pub settlement_day: SettlementDay,
    /// The penalty interest on overdue principal, as a multiple of the loan's rate (such as 1.5). `None`
    /// disables it.
    pub penalty_multiple: Option<Percent>,
    /// How a draw's down payment is collected.
    pub down_payment_from: DownPaymentFrom,
    /// The fees that are charged automatically.
    pub fees: Fees,
    /// The holiday calendar by which due dates are rolled, if any.
    pub holidays: Option<Arc<Holidays>>,
    /// The interest subsidy, if any.
    pub subsidy: Option<Subsidy>,
    /// The total subsidy that this loan may claim: the borrower's cap, less the amount reserved by earlier
    /// loans and draws.
    pub subsidy_room: Money,
    /// The behaviour version under which the loan was created. It never changes.
    pub behaviour: Behaviour,
}

impl Contract {
    /// Returns the amounts withheld from a draw: its fee, and its down payment if the contract withholds it.
    pub fn withheld_from_draw(&self, drawn: Money) -> Parts {
        let principal = match self.down_payment_from {
            DownPaymentFrom::Repayment => Money::ZERO,
            DownPaymentFrom::Draw => {
                self.terms.down_payment_of(to_schedule_money(drawn)).map_or(Money::ZERO, from_schedule_money)
            }
        };
        let fees = self.fees.fee_withheld_from_draw(drawn, &self.terms.rounding).min(drawn - principal);
        Parts { principal, fees, ..Parts::ZERO }
    }
}
