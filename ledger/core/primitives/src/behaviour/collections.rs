//! Versioned rules for collections, portfolio reports and journal vouchers.

use super::Behaviour;

rules! {
    pub,

    /// Loans can be assigned to an officer and a branch, and have promises to pay and reminders. Day-end
    /// settles the promises and records the portfolio at each month-end.
    supports_collections since V6;
    /// A journal voucher needs maker-checker approval, whatever its amount.
    requires_voucher_approval since V6;
    /// A day is not closed before its standing instructions have been started. An instruction must have different
    /// accounts, and must not end before it starts.
    enforces_standing_instructions since V7;
    /// A loan of a closed-end product has one draw, unless it has a credit line or the product limits its draws.
    pays_out_closed_end_loan_once since V7;
    /// Waived principal is a loss in the totals of a month-end.
    reports_forgiven_principal since V7;
    /// A loan that was written off or charged off accepts and keeps promises to pay until all is recovered. No
    /// promise may exceed twice the debt.
    bases_promises_on_debt since V7;
}
