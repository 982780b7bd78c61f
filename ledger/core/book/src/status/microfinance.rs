//! The reasons for rejecting a microfinance operation. The numeric codes never change.

use fen_terms::named;

named! {
    /// The reason for rejecting an operation on a takings loan or on security, with the field that caused it.
    MicrofinanceStatus: u16, field, reason {
        /// The amount is zero or too large.
        AmountOutOfRange = 1, "amount_not_in_range", "amount", "must be from 1 to 10^18 minor units";
        /// The fee exceeds the amount.
        FeeExceedsAmount = 2, "fee_exceeds_amount", "fee", "must not exceed the amount";
        /// The share is not a valid percentage.
        ShareOutOfRange = 3, "share_not_in_range", "share", "must be above 0 and at most 100, with at most four decimal places";
        /// The minimum exceeds the total owed.
        MinimumExceedsTotal = 4, "minimum_exceeds_total", "minimum", "must not exceed the amount plus the fee";
        /// The period is too short or too long.
        PeriodDaysOutOfRange = 5, "period_days_not_in_range", "period_days", "must be from 7 to 366";
        /// The year has an unsupported length.
        YearDaysOutOfRange = 6, "year_days_not_in_range", "year_days", "must be 360 or 365";
        /// The expected takings would not repay the loan in a reasonable time.
        YearlyTakingsOutOfRange = 7, "yearly_takings_not_in_range", "yearly_takings", "must be at most 10^18 minor units and repay the loan within 30,000 days";
        /// The code is reserved for the ledger's own postings.
        SaleCodeIsReserved = 8, "sale_code_is_reserved", "sale_code", "must not be from 9000 to 9999";
        /// The final date is not in the next ten years.
        FinalOnOutOfRange = 9, "final_on_not_in_range", "final_on", "must be 1 to 3,660 days after the business date";
        /// The ledger has no business date yet.
        NoBusinessDate = 10, "no_business_date", "effective_on", "the ledger has no business date; close a day first";
        /// The product has terms that a takings loan cannot follow.
        ProductNotForTakings = 11, "product_not_for_takings", "product_id", "the product has a subsidy or regions";
        /// The account cannot be a party.
        AccountNotEligible = 12, "account_not_eligible", "account_id", "must be a customer account that can hold a credit balance";
        /// The account's sales already repay another loan.
        AccountHasATakingsLoan = 13, "account_has_a_takings_loan", "account_id", "its sales already repay another loan";
        /// A takings loan cannot be repaid by more than is owed.
        ExceedsOwed = 14, "exceeds_amount_owed", "amount", "exceeds the amount owed";
        /// The account's balance, less reservations and holds, is too low.
        ExceedsFreeFunds = 15, "exceeds_free_funds", "amount", "exceeds the balance that is neither reserved nor held";
        /// The loan has no outstanding balance.
        NothingOwed = 16, "nothing_owed", "loan_id", "nothing is owed on the loan";
        /// The guarantor's account does not exist.
        GuarantorNotFound = 20, "guarantor_not_found", "guarantor_account_id", "no open account in the loan's currency has this id";
        /// A borrower cannot guarantee their own loan.
        GuarantorIsTheBorrower = 21, "guarantor_is_the_borrower", "guarantor_account_id", "belongs to the borrower";
        /// The guarantor's account cannot take the hold.
        GuarantorCannotBeHeld = 22, "guarantor_cannot_be_held", "guarantor_account_id", "has too many holds, or one with the loan's id as its reference";
        /// The account does not guarantee this loan.
        GuaranteeNotFound = 23, "guarantee_not_found", "guarantor_account_id", "does not guarantee this loan";
        /// The guarantee or pledge exists with another amount, or the guarantee is no longer held in full.
        SecurityHasDifferentAmount = 24, "security_has_different_amount", "amount", "differs from what the existing security covers; release it first";
        /// The loan has the maximum number of guarantees or pledges.
        TooMuchSecurity = 25, "too_many_securities", "loan_id", "a loan has at most 30 guarantors and 30 pledges";
        /// Security can be called only for overdue amounts.
        NothingOverdue = 26, "nothing_overdue", "loan_id", "nothing is overdue on the loan";
        /// The guarantor or the group has no funds to collect.
        NothingToCall = 27, "nothing_to_call", "loan_id", "its guarantor or group has no funds to collect";
        /// The owner has no such item.
        CollateralNotFound = 30, "collateral_not_found", "collateral_id", "the owner has no such item in the loan's currency";
        /// The item's value is already pledged.
        CollateralOverPledged = 31, "collateral_over_pledged", "amount", "exceeds the item's value less its other pledges";
        /// A valuation cannot change the item's kind.
        CollateralHasDifferentKind = 32, "collateral_has_different_kind", "kind", "differs from that of the registered item";
        /// The item is not pledged for this loan.
        PledgeNotFound = 33, "pledge_not_found", "collateral_id", "is not pledged for this loan";
        /// The value is too large.
        ValueOutOfRange = 34, "value_not_in_range", "value", "must be at most 10^18 minor units";
        /// A member's account does not exist.
        MemberNotFound = 40, "member_not_found", "members", "each must be an open account in the leader's currency";
        /// An account is in at most one group, and a customer is in a group once.
        MemberIsInAGroup = 41, "member_is_in_a_group", "members", "an account is already in another group, or a customer is listed twice";
        /// A member cannot leave while the group is liable.
        GroupHasLoans = 42, "group_has_loans", "members", "no member can leave while the group secures an unpaid loan";
        /// The borrower is not in a group, or the loan is not secured by it.
        GroupNotFound = 43, "group_not_found", "account_id", "is in no group, or its group does not secure this loan";
        /// A group with arrears secures no further loan.
        GroupInArrears = 44, "group_in_arrears", "account_id", "a loan of the group is overdue";
        /// A weight of the cover policy exceeds 100 percent.
        WeightAboveHundred = 50, "cover_weight_above_hundred", "guarantee", "each weight must be at most 100";
    }
}
