//! Reasons for rejecting a receivable command, in validation order. The status numbers never change.

use fen_terms::named;

named! {
    /// The result of a receivable command: the first status in this order that applies.
    #[allow(missing_docs, reason = "each name describes its rule")]
    ReceivableStatus: u16 {
        ReceivableIdMustNotBeZero = 10, "receivable_id_must_not_be_zero";
        ReceivableIdMustNotBeIntMax = 20, "receivable_id_must_not_be_int_max";
        IdMustNotBeZero = 30, "id_must_not_be_zero";
        IdMustNotBeIntMax = 40, "id_must_not_be_int_max";
        ExistsWithDifferentReceivableId = 50, "exists_with_different_receivable_id";
        ExistsWithDifferentAccounts = 60, "exists_with_different_accounts";
        ExistsWithDifferentAmount = 70, "exists_with_different_amount";
        ExistsWithDifferentPrice = 80, "exists_with_different_price";
        ExistsWithDifferentDueOn = 90, "exists_with_different_due_on";
        ExistsWithDifferentRecourse = 100, "exists_with_different_recourse";
        ExistsWithDifferentLateTerms = 105, "exists_with_different_late_terms";
        Exists = 110, "exists";
        IdAlreadyFailed = 120, "id_already_failed";
        ReceivableNotFound = 130, "receivable_not_found";
        ReceivableOfAnotherDebtor = 140, "receivable_of_another_debtor";
        AccountsMustBeDifferent = 150, "accounts_must_be_different";
        DebtorAccountNotFound = 160, "debtor_account_not_found";
        HolderAccountNotFound = 170, "holder_account_not_found";
        AccountsMustHaveTheSameLedger = 180, "accounts_must_have_the_same_ledger";
        AmountMustNotBeZero = 190, "amount_must_not_be_zero";
        AmountIsTooLarge = 200, "amount_is_too_large";
        PenaltyRateOutOfRange = 202, "penalty_rate_out_of_range";
        ProductNotFound = 204, "product_not_found";
        PriceMustNotBeZero = 210, "price_must_not_be_zero";
        PriceExceedsAmount = 220, "price_exceeds_amount";
        DueOnMustNotPrecedeBusinessDate = 230, "due_on_must_not_precede_business_date";
        ReceivableIsOverdue = 240, "receivable_is_overdue";
        AccountHoldsNothing = 250, "account_holds_nothing";
        ExceedsHolding = 260, "exceeds_holding";
        TooManyParts = 270, "too_many_parts";
        NothingUnderWay = 280, "nothing_under_way";
        Created = 0, "created";
    }
}
