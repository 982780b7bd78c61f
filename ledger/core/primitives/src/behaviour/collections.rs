//! Versioned rules for collections, portfolio reports and journal vouchers.

use super::Behaviour;

rules! {
    pub,

    /// Loans can be assigned to an officer and a branch, and have promises to pay and reminders. Day-end
    /// settles the promises and records the portfolio at each month-end.
    supports_collections since V6;
    /// A journal voucher needs maker-checker approval, whatever its amount.
    requires_voucher_approval since V6;
}
