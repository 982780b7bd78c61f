//! Status codes, one list per command, in the order the rules are checked: the first that applies is
//! returned. The numbers must never change. They increase in steps of ten so that new rules can be inserted
//! in order.
//!
//! Names and order follow `TigerBeetle`'s public protocol (0.17), so that they are familiar to its users.

use fen_terms::named;

named! {
    /// The result of one event of `create_accounts`.
    CreateAccountStatus: u16 {
        /// Another event in the chain was rejected, so none of the chain was applied.
        LinkedEventFailed = 10, "linked_event_failed";
        /// The last event of a command has the `linked` flag, leaving the chain unterminated.
        LinkedEventChainOpen = 20, "linked_event_chain_open";
        /// The command's first event is imported, but this one is not.
        ImportedEventExpected = 30, "imported_event_expected";
        /// The command's first event is not imported, but this one is.
        ImportedEventNotExpected = 40, "imported_event_not_expected";
        /// The ledger assigns the timestamp unless the event is imported.
        TimestampMustBeZero = 50, "timestamp_must_be_zero";
        /// The timestamp of an imported event must be between 1 and 2^63 - 1.
        ImportedEventTimestampOutOfRange = 60, "imported_event_timestamp_out_of_range";
        /// The timestamp of an imported event must be in the past.
        ImportedEventTimestampMustNotAdvance = 70, "imported_event_timestamp_must_not_advance";
        /// A reserved field is not zero.
        ReservedField = 80, "reserved_field";
        /// A reserved flag is set.
        ReservedFlag = 90, "reserved_flag";
        /// Zero is not a valid id.
        IdMustNotBeZero = 100, "id_must_not_be_zero";
        /// The largest id is reserved.
        IdMustNotBeIntMax = 110, "id_must_not_be_int_max";
        /// The id exists with different flags.
        ExistsWithDifferentFlags = 120, "exists_with_different_flags";
        /// The id exists with a different `user_data_128`.
        ExistsWithDifferentUserData128 = 130, "exists_with_different_user_data_128";
        /// The id exists with a different `user_data_64`.
        ExistsWithDifferentUserData64 = 140, "exists_with_different_user_data_64";
        /// The id exists with a different `user_data_32`.
        ExistsWithDifferentUserData32 = 150, "exists_with_different_user_data_32";
        /// The id exists with a different currency.
        ExistsWithDifferentLedger = 160, "exists_with_different_ledger";
        /// The id exists with a different code.
        ExistsWithDifferentCode = 170, "exists_with_different_code";
        /// The id exists, and the account was opened with a different limit or none. Once the limit has been
        /// changed, the book no longer knows the original and returns `exists`. It also returns that if the
        /// request has no limit.
        ExistsWithDifferentLimit = 172, "exists_with_different_limit";
        /// The id exists, and the opening balance transfer was not posted or differs. If the request has no
        /// opening balance, the result is `exists` regardless of the account's opening balance.
        ExistsWithDifferentOpeningBalance = 174, "exists_with_different_opening_balance";
        /// An identical account already exists.
        Exists = 180, "exists";
        /// Two of the flags are mutually exclusive.
        FlagsAreMutuallyExclusive = 190, "flags_are_mutually_exclusive";
        /// A new account must have no pending debits.
        DebitsPendingMustBeZero = 200, "debits_pending_must_be_zero";
        /// A new account must have no posted debits; an opening balance is specified separately.
        DebitsPostedMustBeZero = 210, "debits_posted_must_be_zero";
        /// A new account must have no pending credits.
        CreditsPendingMustBeZero = 220, "credits_pending_must_be_zero";
        /// A new account must have no posted credits; an opening balance is specified separately.
        CreditsPostedMustBeZero = 230, "credits_posted_must_be_zero";
        /// Every account and transfer must specify a currency or asset.
        LedgerMustNotBeZero = 240, "ledger_must_not_be_zero";
        /// Every account and transfer must specify a code for its kind.
        CodeMustNotBeZero = 250, "code_must_not_be_zero";
        /// A limit requires one of the flags that restrict the account's balance.
        LimitNeedsALimitingFlag = 251, "limit_needs_a_limiting_flag";
        /// An opening balance must be either a debit or a credit, not both.
        OpeningBalanceHasTwoSides = 252, "opening_balance_has_two_sides";
        /// Imported events must be in timestamp order.
        ImportedEventTimestampMustNotRegress = 260, "imported_event_timestamp_must_not_regress";
        /// The opening balance transfer was rejected.
        OpeningBalanceRefused = 261, "opening_balance_refused";
        /// The account was created.
        Created = 0, "created";
    }
}

named! {
    /// The result of one event of `create_transfers`.
    CreateTransferStatus: u16 {
        /// Another event in the chain was rejected, so none of the chain was applied.
        LinkedEventFailed = 10, "linked_event_failed";
        /// The last event of a command has the `linked` flag, leaving the chain unterminated.
        LinkedEventChainOpen = 20, "linked_event_chain_open";
        /// The chain spans shards, and has an event that needs them to be one, such as a reservation between them.
        LinkedEventsCrossShards = 22, "linked_events_cross_shards";
        /// An imported event must have both accounts on the same shard.
        ImportedEventCrossesShards = 24, "imported_event_crosses_shards";
        /// The command's first event is imported, but this one is not.
        ImportedEventExpected = 30, "imported_event_expected";
        /// The command's first event is not imported, but this one is.
        ImportedEventNotExpected = 40, "imported_event_not_expected";
        /// The ledger assigns the timestamp unless the event is imported.
        TimestampMustBeZero = 50, "timestamp_must_be_zero";
        /// The timestamp of an imported event must be between 1 and 2^63 - 1.
        ImportedEventTimestampOutOfRange = 60, "imported_event_timestamp_out_of_range";
        /// The timestamp of an imported event must be in the past.
        ImportedEventTimestampMustNotAdvance = 70, "imported_event_timestamp_must_not_advance";
        /// A reserved flag is set.
        ReservedFlag = 80, "reserved_flag";
        /// Zero is not a valid id.
        IdMustNotBeZero = 90, "id_must_not_be_zero";
        /// The largest id is reserved.
        IdMustNotBeIntMax = 100, "id_must_not_be_int_max";
        /// The id is reserved for the bank's own postings.
        IdMustNotBeTheBanksOwn = 102, "id_must_not_be_the_banks_own";
        /// The id exists with different flags.
        ExistsWithDifferentFlags = 110, "exists_with_different_flags";
        /// The id exists with a different pending transfer.
        ExistsWithDifferentPendingId = 120, "exists_with_different_pending_id";
        /// The id exists with a different timeout.
        ExistsWithDifferentTimeout = 130, "exists_with_different_timeout";
        /// The id exists with a different debit account.
        ExistsWithDifferentDebitAccountId = 140, "exists_with_different_debit_account_id";
        /// The id exists with a different credit account.
        ExistsWithDifferentCreditAccountId = 150, "exists_with_different_credit_account_id";
        /// The id exists with a different amount.
        ExistsWithDifferentAmount = 160, "exists_with_different_amount";
        /// The id exists with a different `user_data_128`.
        ExistsWithDifferentUserData128 = 170, "exists_with_different_user_data_128";
        /// The id exists with a different `user_data_64`.
        ExistsWithDifferentUserData64 = 180, "exists_with_different_user_data_64";
        /// The id exists with a different `user_data_32`.
        ExistsWithDifferentUserData32 = 190, "exists_with_different_user_data_32";
        /// The id exists with a different currency.
        ExistsWithDifferentLedger = 200, "exists_with_different_ledger";
        /// The id exists with a different code.
        ExistsWithDifferentCode = 210, "exists_with_different_code";
        /// An identical transfer was already posted.
        Exists = 220, "exists";
        /// On a sharded cluster, the id was submitted for another payer, reservation, loan or receivable. That event may or
        /// may not have been applied.
        IdUsedByAnotherPayer = 225, "id_used_by_another_payer";
        /// A transfer with this id was permanently rejected; a new attempt needs a new id.
        IdAlreadyFailed = 230, "id_already_failed";
        /// Two of the flags are mutually exclusive.
        FlagsAreMutuallyExclusive = 240, "flags_are_mutually_exclusive";
        /// The debit account is not specified.
        DebitAccountIdMustNotBeZero = 250, "debit_account_id_must_not_be_zero";
        /// The largest id is reserved.
        DebitAccountIdMustNotBeIntMax = 260, "debit_account_id_must_not_be_int_max";
        /// The credit account is not specified.
        CreditAccountIdMustNotBeZero = 270, "credit_account_id_must_not_be_zero";
        /// The largest id is reserved.
        CreditAccountIdMustNotBeIntMax = 280, "credit_account_id_must_not_be_int_max";
        /// The debit and credit accounts are the same.
        AccountsMustBeDifferent = 290, "accounts_must_be_different";
        /// Only a post or a void may specify a pending transfer.
        PendingIdMustBeZero = 300, "pending_id_must_be_zero";
        /// A post or a void must specify its pending transfer.
        PendingIdMustNotBeZero = 310, "pending_id_must_not_be_zero";
        /// The largest id is reserved.
        PendingIdMustNotBeIntMax = 320, "pending_id_must_not_be_int_max";
        /// A transfer cannot post or void itself.
        PendingIdMustBeDifferent = 330, "pending_id_must_be_different";
        /// Only a pending transfer can have a timeout.
        TimeoutReservedForPendingTransfer = 340, "timeout_reserved_for_pending_transfer";
        /// A closing transfer must be pending, so that the account can be reopened.
        ClosingTransferMustBePending = 350, "closing_transfer_must_be_pending";
        /// Every account and transfer must specify a currency or asset.
        LedgerMustNotBeZero = 360, "ledger_must_not_be_zero";
        /// Every account and transfer must specify a code for its kind.
        CodeMustNotBeZero = 370, "code_must_not_be_zero";
        /// The debit account does not exist.
        DebitAccountNotFound = 380, "debit_account_not_found";
        /// The credit account does not exist.
        CreditAccountNotFound = 390, "credit_account_not_found";
        /// The two accounts are in different currencies.
        AccountsMustHaveTheSameLedger = 400, "accounts_must_have_the_same_ledger";
        /// The transfer's currency differs from that of its accounts.
        TransferMustHaveTheSameLedgerAsAccounts = 410, "transfer_must_have_the_same_ledger_as_accounts";
        /// Only the bank may debit the control accounts of its products.
        DebitAccountIsAControlAccount = 412, "debit_account_is_a_control_account";
        /// Only the bank may credit the control accounts of its products.
        CreditAccountIsAControlAccount = 414, "credit_account_is_a_control_account";
        /// The pending transfer does not exist.
        PendingTransferNotFound = 420, "pending_transfer_not_found";
        /// The referenced transfer is not a pending transfer.
        PendingTransferNotPending = 430, "pending_transfer_not_pending";
        /// The pending transfer has a different debit account.
        PendingTransferHasDifferentDebitAccountId = 440, "pending_transfer_has_different_debit_account_id";
        /// The pending transfer has a different credit account.
        PendingTransferHasDifferentCreditAccountId = 450, "pending_transfer_has_different_credit_account_id";
        /// The pending transfer has a different currency.
        PendingTransferHasDifferentLedger = 460, "pending_transfer_has_different_ledger";
        /// The pending transfer has a different code.
        PendingTransferHasDifferentCode = 470, "pending_transfer_has_different_code";
        /// The amount to post exceeds the reserved amount.
        ExceedsPendingTransferAmount = 480, "exceeds_pending_transfer_amount";
        /// A void must release the full reserved amount.
        PendingTransferHasDifferentAmount = 490, "pending_transfer_has_different_amount";
        /// The pending transfer was already posted.
        PendingTransferAlreadyPosted = 500, "pending_transfer_already_posted";
        /// The pending transfer was already voided.
        PendingTransferAlreadyVoided = 510, "pending_transfer_already_voided";
        /// The pending transfer has expired.
        PendingTransferExpired = 520, "pending_transfer_expired";
        /// Imported events must be in timestamp order.
        ImportedEventTimestampMustNotRegress = 530, "imported_event_timestamp_must_not_regress";
        /// The debit account was opened after the imported timestamp.
        ImportedEventTimestampMustPostdateDebitAccount = 540, "imported_event_timestamp_must_postdate_debit_account";
        /// The credit account was opened after the imported timestamp.
        ImportedEventTimestampMustPostdateCreditAccount = 550, "imported_event_timestamp_must_postdate_credit_account";
        /// An imported pending transfer cannot have a timeout.
        ImportedEventTimeoutMustBeZero = 560, "imported_event_timeout_must_be_zero";
        /// The debit account is closed.
        DebitAccountAlreadyClosed = 570, "debit_account_already_closed";
        /// The credit account is closed.
        CreditAccountAlreadyClosed = 580, "credit_account_already_closed";
        /// The pending debits would overflow 128 bits.
        OverflowsDebitsPending = 590, "overflows_debits_pending";
        /// The pending credits would overflow 128 bits.
        OverflowsCreditsPending = 600, "overflows_credits_pending";
        /// The posted debits would overflow 128 bits.
        OverflowsDebitsPosted = 610, "overflows_debits_posted";
        /// The posted credits would overflow 128 bits.
        OverflowsCreditsPosted = 620, "overflows_credits_posted";
        /// The total debits would overflow 128 bits.
        OverflowsDebits = 630, "overflows_debits";
        /// The total credits would overflow 128 bits.
        OverflowsCredits = 640, "overflows_credits";
        /// The expiry time would exceed the maximum timestamp.
        OverflowsTimeout = 650, "overflows_timeout";
        /// The debit account has insufficient funds.
        ExceedsCredits = 660, "exceeds_credits";
        /// The credit account's credits would exceed its debits.
        ExceedsDebits = 670, "exceeds_debits";
        /// The debit account is dormant until its customer makes contact.
        DebitAccountIsDormant = 671, "debit_account_is_dormant";
        /// The payer's customer record allows no payments.
        CustomerMayNotPay = 672, "customer_may_not_pay";
        /// The payer would exceed their daily limit.
        ExceedsCustomerDayMax = 673, "exceeds_customer_day_max";
        /// The payer would exceed their yearly limit.
        ExceedsCustomerYearMax = 674, "exceeds_customer_year_max";
        /// The payer would exceed their debt limit.
        ExceedsCustomerOwedMax = 675, "exceeds_customer_owed_max";
        /// The customer's record is closed.
        CustomerIsClosed = 676, "customer_is_closed";
        /// The payee would exceed their balance limit.
        ExceedsCustomerBalanceMax = 677, "exceeds_customer_balance_max";
        /// The funds are on hold by order of a court or the bank.
        ExceedsHolds = 680, "exceeds_holds";
        /// The account's spending rule does not allow this payee.
        PayeeNotAllowed = 690, "payee_not_allowed";
        /// The account's spending rule allows no payments on this day.
        OutsideDatesOfRule = 700, "outside_dates_of_rule";
        /// The amount exceeds the spending rule's limit per payment.
        ExceedsPaymentMax = 710, "exceeds_payment_max";
        /// The payment would exceed the spending rule's daily limit.
        ExceedsDayMax = 720, "exceeds_day_max";
        /// The payment would exceed the spending rule's total limit.
        ExceedsTotalMax = 730, "exceeds_total_max";
        /// The payment would exceed the spending rule's number of payments.
        ExceedsPaymentsMax = 740, "exceeds_payments_max";
        /// The accounting month or quarter of the value date is closed.
        PeriodIsClosed = 750, "period_is_closed";
        /// The transfer reverses only one transfer of a multi-transfer operation, which must be reversed
        /// atomically.
        TakesBackAPart = 760, "takes_back_a_part";
        /// The transfer reverses a payment that was never made: it does not exist, was rejected, or is a
        /// reservation. Also returned if an earlier attempt to reverse the payment was not rejected.
        TakesBackNothing = 765, "takes_back_nothing";
        /// The transfer reverses an automatic posting. Such postings follow from terms and are corrected
        /// through them.
        TakesBackTheBanksOwn = 770, "takes_back_the_banks_own";
        /// The account's balance or version is not as the payment's condition requires.
        ConditionNotMet = 780, "condition_not_met";
        /// The transfer was created.
        Created = 0, "created";
    }
}

named! {
    /// The result of one event of `set_limits`.
    SetLimitStatus: u16 {
        /// Zero is not a valid id.
        IdMustNotBeZero = 10, "id_must_not_be_zero";
        /// The largest id is reserved.
        IdMustNotBeIntMax = 20, "id_must_not_be_int_max";
        /// The account does not exist.
        AccountNotFound = 30, "account_not_found";
        /// A limit requires one of the flags that restrict the account's balance.
        LimitNeedsALimitingFlag = 40, "limit_needs_a_limiting_flag";
        /// The account's balance is already beyond the new limit.
        BalanceExceedsLimit = 50, "balance_exceeds_limit";
        /// The limit was set.
        Set = 0, "set";
    }
}

impl CreateTransferStatus {
    /// Rejections that occur only in a cluster with several shards. A single book never returns them.
    pub const MULTI_SHARD_REJECTIONS: &'static [Self] =
        &[Self::LinkedEventsCrossShards, Self::ImportedEventCrossesShards, Self::IdUsedByAnotherPayer];

    /// Rejections caused by a spending rule or hold on the debit account, by a customer record, or by the
    /// rules for reversals.
    pub const RESTRICTION_REJECTIONS: &'static [Self] = &[
        Self::DebitAccountIsDormant,
        Self::CustomerMayNotPay,
        Self::ExceedsCustomerDayMax,
        Self::ExceedsCustomerYearMax,
        Self::ExceedsCustomerOwedMax,
        Self::CustomerIsClosed,
        Self::ExceedsCustomerBalanceMax,
        Self::ExceedsHolds,
        Self::PayeeNotAllowed,
        Self::OutsideDatesOfRule,
        Self::ExceedsPaymentMax,
        Self::ExceedsDayMax,
        Self::ExceedsTotalMax,
        Self::ExceedsPaymentsMax,
        Self::PeriodIsClosed,
        Self::TakesBackAPart,
        Self::TakesBackNothing,
        Self::TakesBackTheBanksOwn,
        Self::ConditionNotMet,
    ];

    /// Returns whether this rejection is checked after the id checks, which implies that the id was unused
    /// until now.
    #[inline]
    pub const fn is_checked_after_id(self) -> bool {
        self.number() > Self::IdAlreadyFailed.number()
    }

    /// Returns whether the status means that the id is already used: by the same transfer, a different one,
    /// or a permanently rejected one.
    #[inline]
    pub fn means_id_is_used(self) -> bool {
        (Self::ExistsWithDifferentFlags..=Self::IdAlreadyFailed).contains(&self)
    }

    /// Returns whether the rejection depended on transient state. The id is then burned, so that a retry with
    /// the same id can never post a transfer that was reported as failed.
    #[inline]
    pub const fn burns_id(self) -> bool {
        match self {
            Self::DebitAccountNotFound
            | Self::CreditAccountNotFound
            | Self::PendingTransferNotFound
            | Self::ExceedsCredits
            | Self::ExceedsDebits
            | Self::DebitAccountIsDormant
            | Self::CustomerMayNotPay
            | Self::ExceedsCustomerDayMax
            | Self::ExceedsCustomerYearMax
            | Self::ExceedsCustomerOwedMax
            | Self::CustomerIsClosed
            | Self::ExceedsCustomerBalanceMax
            | Self::ExceedsHolds
            | Self::PayeeNotAllowed
            | Self::OutsideDatesOfRule
            | Self::ExceedsPaymentMax
            | Self::ExceedsDayMax
            | Self::ExceedsTotalMax
            | Self::ExceedsPaymentsMax
            | Self::PeriodIsClosed
            | Self::ConditionNotMet
            | Self::DebitAccountAlreadyClosed
            | Self::CreditAccountAlreadyClosed => true,
            Self::LinkedEventFailed
            | Self::LinkedEventChainOpen
            | Self::LinkedEventsCrossShards
            | Self::ImportedEventCrossesShards
            | Self::ImportedEventExpected
            | Self::ImportedEventNotExpected
            | Self::TimestampMustBeZero
            | Self::ImportedEventTimestampOutOfRange
            | Self::ImportedEventTimestampMustNotAdvance
            | Self::ReservedFlag
            | Self::IdMustNotBeZero
            | Self::IdMustNotBeIntMax
            | Self::IdMustNotBeTheBanksOwn
            | Self::IdUsedByAnotherPayer
            | Self::ExistsWithDifferentFlags
            | Self::ExistsWithDifferentPendingId
            | Self::ExistsWithDifferentTimeout
            | Self::ExistsWithDifferentDebitAccountId
            | Self::ExistsWithDifferentCreditAccountId
            | Self::ExistsWithDifferentAmount
            | Self::ExistsWithDifferentUserData128
            | Self::ExistsWithDifferentUserData64
            | Self::ExistsWithDifferentUserData32
            | Self::ExistsWithDifferentLedger
            | Self::ExistsWithDifferentCode
            | Self::Exists
            | Self::IdAlreadyFailed
            | Self::FlagsAreMutuallyExclusive
            | Self::DebitAccountIdMustNotBeZero
            | Self::DebitAccountIdMustNotBeIntMax
            | Self::CreditAccountIdMustNotBeZero
            | Self::CreditAccountIdMustNotBeIntMax
            | Self::AccountsMustBeDifferent
            | Self::PendingIdMustBeZero
            | Self::PendingIdMustNotBeZero
            | Self::PendingIdMustNotBeIntMax
            | Self::PendingIdMustBeDifferent
            | Self::TimeoutReservedForPendingTransfer
            | Self::ClosingTransferMustBePending
            | Self::LedgerMustNotBeZero
            | Self::CodeMustNotBeZero
            | Self::AccountsMustHaveTheSameLedger
            | Self::TransferMustHaveTheSameLedgerAsAccounts
            | Self::DebitAccountIsAControlAccount
            | Self::CreditAccountIsAControlAccount
            | Self::PendingTransferNotPending
            | Self::PendingTransferHasDifferentDebitAccountId
            | Self::PendingTransferHasDifferentCreditAccountId
            | Self::PendingTransferHasDifferentLedger
            | Self::PendingTransferHasDifferentCode
            | Self::ExceedsPendingTransferAmount
            | Self::PendingTransferHasDifferentAmount
            | Self::PendingTransferAlreadyPosted
            | Self::PendingTransferAlreadyVoided
            | Self::PendingTransferExpired
            | Self::ImportedEventTimestampMustNotRegress
            | Self::ImportedEventTimestampMustPostdateDebitAccount
            | Self::ImportedEventTimestampMustPostdateCreditAccount
            | Self::ImportedEventTimeoutMustBeZero
            | Self::OverflowsDebitsPending
            | Self::OverflowsCreditsPending
            | Self::OverflowsDebitsPosted
            | Self::OverflowsCreditsPosted
            | Self::OverflowsDebits
            | Self::OverflowsCredits
            | Self::OverflowsTimeout
            | Self::TakesBackAPart
            | Self::TakesBackNothing
            | Self::TakesBackTheBanksOwn
            | Self::Created => false,
        }
    }
}
