//! Statuses of loan commands, in the order they are checked. The numbers must never change.

use fen_primitives::status::CreateTransferStatus;
use fen_terms::{TermsStatus, named};

named! {
    /// The result of one loan event: the first status that applies, in this order.
    LoanStatus: u16 {
        /// Another member of the chain was rejected.
        LinkedEventFailed = 10, "linked_event_failed";
        /// Zero is not a valid id.
        IdMustNotBeZero = 20, "id_must_not_be_zero";
        /// The id is reserved for the bank's own postings.
        IdMustNotBeTheBanksOwn = 25, "id_must_not_be_the_banks_own";
        /// The largest id is reserved.
        IdMustNotBeIntMax = 30, "id_must_not_be_int_max";
        /// The id is already used by a different operation.
        ExistsWithDifferentOp = 31, "exists_with_different_op";
        /// The id is already used for a different loan.
        ExistsWithDifferentLoanId = 32, "exists_with_different_loan_id";
        /// The id is already used with a different product.
        ExistsWithDifferentProductId = 33, "exists_with_different_product_id";
        /// The id is already used with a different account.
        ExistsWithDifferentAccountId = 34, "exists_with_different_account_id";
        /// The id is already used with a different amount.
        ExistsWithDifferentAmount = 35, "exists_with_different_amount";
        /// The id is already used with a different effective date.
        ExistsWithDifferentEffectiveOn = 36, "exists_with_different_effective_on";
        /// The id is already used with different loan terms.
        ExistsWithDifferentTerms = 37, "exists_with_different_terms";
        /// The id is already used with a different decision, model, score, region, first-time flag or
        /// collateral.
        ExistsWithDifferentFacts = 38, "exists_with_different_facts";
        /// The id is already used by a transfer.
        ExistsWithDifferentFields = 40, "exists_with_different_fields";
        /// The id is already used with a different allocation of advance payments.
        ExistsWithDifferentInAdvance = 41, "exists_with_different_in_advance";
        /// The id is already used with a different kind of charge.
        ExistsWithDifferentKind = 42, "exists_with_different_kind";
        /// The id is already used with a different due date.
        ExistsWithDifferentDueOn = 43, "exists_with_different_due_on";
        /// The id is already used with a different target event.
        ExistsWithDifferentEventId = 44, "exists_with_different_event_id";
        /// The id is already used with a different date, rate or number of instalments.
        ExistsWithDifferentSchedule = 45, "exists_with_different_schedule";
        /// The id is already used with a different buyer.
        ExistsWithDifferentOwner = 46, "exists_with_different_owner";
        /// An identical event was already accepted.
        Exists = 50, "exists";
        /// The id was permanently rejected. The result stays the same even if the cause of the rejection
        /// changes.
        IdAlreadyFailed = 55, "id_already_failed";
        /// The amount is zero.
        AmountMustNotBeZero = 60, "amount_must_not_be_zero";
        /// The amount exceeds the maximum for a loan.
        AmountTooLarge = 70, "amount_too_large";
        /// The date is invalid or far out of range.
        DateOutOfRange = 80, "date_out_of_range";
        /// The effective date is in the future.
        EffectiveOnMustNotFollowBusinessDate = 90, "effective_on_must_not_follow_business_date";
        /// A payoff quote is for a date before the business date.
        QuoteMustNotPrecedeBusinessDate = 92, "quote_must_not_precede_business_date";
        /// The accounting month or quarter is closed.
        PeriodIsClosed = 95, "period_is_closed";
        /// The product does not exist.
        ProductNotFound = 100, "product_not_found";
        /// The product is not active here, because an account already exists with the id of one of its
        /// control accounts.
        ControlAccountExists = 105, "control_account_exists";
        /// The product's stop switch is on.
        ProductStopped = 110, "product_stopped";
        /// The loan does not exist.
        LoanNotFound = 120, "loan_not_found";
        /// The credit line is already open.
        LoanExists = 125, "loan_exists";
        /// A further draw must use the loan's product.
        LoanHasDifferentProduct = 130, "loan_has_different_product";
        /// A further draw must go to the loan's account.
        LoanHasDifferentAccount = 140, "loan_has_different_account";
        /// The account does not exist.
        AccountNotFound = 150, "account_not_found";
        /// The account is in a different currency.
        AccountHasDifferentLedger = 160, "account_has_different_ledger";
        /// A product's control accounts are posted to only by its loans and cannot be payer or payee.
        AccountIsAControlAccount = 165, "account_is_a_control_account";
        /// The migration account is a customer's account instead of one of the bank's own.
        MigrationAccountMustBeInternal = 167, "migration_account_must_be_internal";
        /// The account is closed and accepts no transfers.
        AccountAlreadyClosed = 170, "account_already_closed";
        /// The event is dated before the first draw.
        EventMustNotPrecedeDisbursement = 180, "event_must_not_precede_disbursement";
        /// The loan is fully repaid.
        LoanClosed = 190, "loan_closed";
        /// The loan was written off; further receipts are recoveries.
        LoanWrittenOff = 200, "loan_written_off";
        /// A recovery requires a prior write-off.
        LoanNotWrittenOff = 210, "loan_not_written_off";
        /// A loan can be charged off only once.
        LoanAlreadyChargedOff = 220, "loan_already_charged_off";
        /// The loan has been sold as of that day.
        LoanSold = 230, "loan_sold";
        /// The loan has funders, whose stakes cannot be sold with it.
        LoanHasFunders = 235, "loan_has_funders";
        /// A takings loan has a fixed fee and minimums, so it has no charges, rate or instalments for the event to change.
        NotForTakingsLoans = 237, "not_for_takings_loans";
        /// The event to reverse or waive does not exist.
        EventNotFound = 240, "event_not_found";
        /// The event belongs to another loan.
        EventHasDifferentLoan = 250, "event_has_different_loan";
        /// The event is itself a reversal, or reversing it would leave the loan unbalanced.
        EventNotReversible = 260, "event_not_reversible";
        /// The credit line has already been drawn on.
        LineDrawn = 265, "line_drawn";
        /// The event was already reversed.
        EventAlreadyReversed = 270, "event_already_reversed";
        /// Later events depend on this one, as a recovery depends on its write-off.
        LaterEventsRestOnIt = 275, "later_events_rest_on_it";
        /// The event to waive is not a charge.
        ChargeNotFound = 280, "charge_not_found";
        /// The charge is fully paid.
        ChargeAlreadyPaid = 290, "charge_already_paid";
        /// The amount exceeds what is owed for that component.
        ExceedsOwed = 295, "exceeds_owed";
        /// A waiver must leave some of the future principal. A negotiated settlement can waive all of it.
        WaiverMustLeavePrincipal = 296, "waiver_must_leave_principal";
        /// The amount exceeds the overpaid balance.
        ExceedsOverpaid = 300, "exceeds_overpaid";
        /// The amount exceeds the total repaid.
        ExceedsRepaid = 310, "exceeds_repaid";
        /// The amount exceeds the amount written off.
        ExceedsWrittenOff = 320, "exceeds_written_off";
        /// The product allows early repayment only in full.
        OnlyFullSettlement = 330, "only_full_settlement";
        /// No instalment is due on the date to be moved, it was due and paid, or it is an earlier draw's bullet.
        NoInstalmentDueThatDay = 340, "no_instalment_due_that_day";
        /// A migrated loan's balances contradict each other, the amount disbursed or the contract's due dates.
        BalancesDoNotFitSchedule = 345, "balances_do_not_fit_schedule";
        /// Due dates must be in ascending order.
        DueDatesMustRise = 350, "due_dates_must_rise";
        /// A due date cannot be moved into the past.
        DueDateMustNotBePast = 355, "due_date_must_not_be_past";
        /// The due date is outside the supported calendar.
        DueDateOutOfRange = 360, "due_date_out_of_range";
        /// A backdated change would raise instalments that have already fallen due. Date it on or after the last of them.
        RaisesBilledInstalments = 365, "raises_billed_instalments";
        /// A merchant's fee must be above zero and below the payout, and go to one of the bank's accounts that every shard has.
        InvalidMerchantFee = 367, "invalid_merchant_fee";
        /// The number of instalments does not exceed the number already past, or all instalments are past.
        PeriodsMustExceedPast = 370, "periods_must_exceed_past";
        /// An explicit list of due dates cannot be extended without a period.
        PeriodMustBeKnown = 380, "period_must_be_known";
        /// There is no debt left to reschedule.
        NothingOwed = 385, "nothing_owed";
        /// Instalments that would be removed were paid in advance.
        InstalmentsPaidInAdvance = 390, "instalments_paid_in_advance";
        /// A reschedule must specify exactly one of: a pair of dates, a rate, a count, or a first due date
        /// with a count.
        RescheduleMustNameOne = 400, "reschedule_must_name_one";
        /// The loan specifies a different value for a term that the product fixes.
        TermFixedByProduct = 410, "term_fixed_by_product";
        /// Neither the product nor the loan specifies a required term.
        TermMissing = 420, "term_missing";
        /// The amount is below the product's minimum.
        AmountBelowProductMinimum = 430, "amount_below_product_minimum";
        /// The amount is above the product's maximum.
        AmountAboveProductMaximum = 440, "amount_above_product_maximum";
        /// The number of periods is outside the product's range.
        PeriodsOutsideProduct = 450, "periods_outside_product";
        /// The rate is outside the product's range.
        RateOutsideProduct = 460, "rate_outside_product";
        /// The product does not serve the region.
        RegionNotServed = 470, "region_not_served";
        /// The product has ended.
        ProductEnded = 480, "product_ended";
        /// The product has reached its maximum number of borrowers.
        ExceedsBorrowers = 490, "exceeds_borrowers";
        /// The product's total exposure would exceed its limit.
        ExceedsExposure = 500, "exceeds_exposure";
        /// The borrower's total exposure would exceed its limit.
        ExceedsExposurePerBorrower = 510, "exceeds_exposure_per_borrower";
        /// The customer is blocked, deceased or closed.
        CustomerMayNotBorrow = 512, "customer_may_not_borrow";
        /// The customer still owes a loan that was written off or charged off, and nobody has allowed new loans.
        BorrowerHasAWriteOff = 513, "borrower_has_a_write_off";
        /// The customer's combined debt on accounts and loans would exceed their limit.
        ExceedsCustomerOwedMax = 514, "exceeds_customer_owed_max";
        /// The customer's loans on credit decisions would exceed the limit that this loan's decision approves.
        ExceedsApprovedLimit = 516, "exceeds_approved_limit";
        /// The amount exceeds the undrawn part of the credit line.
        ExceedsLine = 520, "exceeds_line";
        /// The loan has reached the product's maximum number of draws.
        ExceedsDraws = 525, "exceeds_draws";
        /// A loan in non-accrual accepts no further draw.
        LoanInNonAccrual = 527, "loan_in_non_accrual";
        /// The account would go below its limit.
        ExceedsCredits = 530, "exceeds_credits";
        /// The account would go above its limit.
        ExceedsDebits = 540, "exceeds_debits";
        /// A balance would overflow 128 bits.
        Overflows = 550, "overflows";
        /// The day is already closed.
        DayAlreadyClosed = 560, "day_already_closed";
        /// Days must be closed in sequence.
        DayMustFollowBusinessDate = 570, "day_must_follow_business_date";
        /// Standing instructions are due on one of the days, and have not been executed.
        StandingInstructionsDue = 580, "standing_instructions_due";
        /// The event was applied.
        Created = 0, "created";
    }
    others {
        /// A borrower's repayment of more than is due failed a payment check. Numbered from 20,000.
        Payment(CreateTransferStatus) = 20_000;
        /// The terms are invalid. Numbered from 10,000.
        Terms(TermsStatus) = 10_000;
    }
}
