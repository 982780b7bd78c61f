//! The coded answers, one list per command, in the order in which the rules are checked: the first that applies
//! is the answer. The numbers are for ever; they step by ten so that a later rule can stand in its place.
//!
//! Names and order are those of `TigerBeetle`'s public protocol (0.17), so that its users feel at home.

use fen_terms::named;

named! {
    /// The answer to one event of `create_accounts`.
    CreateAccountStatus: u16 {
        /// Another event of its chain was refused, so nothing of the chain was done.
        LinkedEventFailed = 10, "linked_event_failed";
        /// The last event of a command has the flag `linked`, and no next one follows.
        LinkedEventChainOpen = 20, "linked_event_chain_open";
        /// The first event of the command is imported, and this one is not.
        ImportedEventExpected = 30, "imported_event_expected";
        /// The first event of the command is not imported, and this one is.
        ImportedEventNotExpected = 40, "imported_event_not_expected";
        /// The ledger gives the stamp, unless the event is imported.
        TimestampMustBeZero = 50, "timestamp_must_be_zero";
        /// An imported event bears a stamp from 1 to 2^63 - 1.
        ImportedEventTimestampOutOfRange = 60, "imported_event_timestamp_out_of_range";
        /// An imported event lies in the past.
        ImportedEventTimestampMustNotAdvance = 70, "imported_event_timestamp_must_not_advance";
        /// A field that has no meaning yet is not zero.
        ReservedField = 80, "reserved_field";
        /// A flag that has no meaning yet is set.
        ReservedFlag = 90, "reserved_flag";
        /// Zero names nothing.
        IdMustNotBeZero = 100, "id_must_not_be_zero";
        /// The largest id is reserved.
        IdMustNotBeIntMax = 110, "id_must_not_be_int_max";
        /// The id is taken, with other flags.
        ExistsWithDifferentFlags = 120, "exists_with_different_flags";
        /// The id is taken, with another `user_data_128`.
        ExistsWithDifferentUserData128 = 130, "exists_with_different_user_data_128";
        /// The id is taken, with another `user_data_64`.
        ExistsWithDifferentUserData64 = 140, "exists_with_different_user_data_64";
        /// The id is taken, with another `user_data_32`.
        ExistsWithDifferentUserData32 = 150, "exists_with_different_user_data_32";
        /// The id is taken, in another currency.
        ExistsWithDifferentLedger = 160, "exists_with_different_ledger";
        /// The id is taken, with another code.
        ExistsWithDifferentCode = 170, "exists_with_different_code";
        /// The id is taken, and the account was opened with another limit, or without one. Once somebody has changed its limit, the book does
        /// not know any more what it was, and the answer is `exists`; and so it is where no limit is asked for.
        ExistsWithDifferentLimit = 172, "exists_with_different_limit";
        /// The id is taken, and the transfer of the opening balance was not posted, or posted something else. Where no balance is asked for, the
        /// answer is `exists`, whatever the account was opened with.
        ExistsWithDifferentOpeningBalance = 174, "exists_with_different_opening_balance";
        /// The very same account was opened before.
        Exists = 180, "exists";
        /// Two of the flags contradict each other.
        FlagsAreMutuallyExclusive = 190, "flags_are_mutually_exclusive";
        /// An account begins with nothing reserved.
        DebitsPendingMustBeZero = 200, "debits_pending_must_be_zero";
        /// An account begins with nothing on it; an opening balance is stated apart.
        DebitsPostedMustBeZero = 210, "debits_posted_must_be_zero";
        /// An account begins with nothing reserved.
        CreditsPendingMustBeZero = 220, "credits_pending_must_be_zero";
        /// An account begins with nothing on it; an opening balance is stated apart.
        CreditsPostedMustBeZero = 230, "credits_posted_must_be_zero";
        /// Every account and transfer is of a currency or asset.
        LedgerMustNotBeZero = 240, "ledger_must_not_be_zero";
        /// Every account and transfer says of which kind it is.
        CodeMustNotBeZero = 250, "code_must_not_be_zero";
        /// Only an account that one of its flags limits has a limit.
        LimitNeedsALimitingFlag = 251, "limit_needs_a_limiting_flag";
        /// An opening balance is a debit or a credit.
        OpeningBalanceHasTwoSides = 252, "opening_balance_has_two_sides";
        /// Imported events come in the order of their stamps.
        ImportedEventTimestampMustNotRegress = 260, "imported_event_timestamp_must_not_regress";
        /// The transfer that brings the opening balance was refused.
        OpeningBalanceRefused = 261, "opening_balance_refused";
        /// Done.
        Created = 0, "created";
    }
}

named! {
    /// The answer to one event of `create_transfers`.
    CreateTransferStatus: u16 {
        /// Another event of its chain was refused, so nothing of the chain was done.
        LinkedEventFailed = 10, "linked_event_failed";
        /// The last event of a command has the flag `linked`, and no next one follows.
        LinkedEventChainOpen = 20, "linked_event_chain_open";
        /// A chain that ends at once has all its accounts on one shard.
        LinkedEventsCrossShards = 22, "linked_events_cross_shards";
        /// Events with stamps of their own are taken where both accounts are on one shard.
        ImportedEventCrossesShards = 24, "imported_event_crosses_shards";
        /// The first event of the command is imported, and this one is not.
        ImportedEventExpected = 30, "imported_event_expected";
        /// The first event of the command is not imported, and this one is.
        ImportedEventNotExpected = 40, "imported_event_not_expected";
        /// The ledger gives the stamp, unless the event is imported.
        TimestampMustBeZero = 50, "timestamp_must_be_zero";
        /// An imported event bears a stamp from 1 to 2^63 - 1.
        ImportedEventTimestampOutOfRange = 60, "imported_event_timestamp_out_of_range";
        /// An imported event lies in the past.
        ImportedEventTimestampMustNotAdvance = 70, "imported_event_timestamp_must_not_advance";
        /// A flag that has no meaning yet is set.
        ReservedFlag = 80, "reserved_flag";
        /// Zero names nothing.
        IdMustNotBeZero = 90, "id_must_not_be_zero";
        /// The largest id is reserved.
        IdMustNotBeIntMax = 100, "id_must_not_be_int_max";
        /// What the bank itself posts has these ids.
        IdMustNotBeTheBanksOwn = 102, "id_must_not_be_the_banks_own";
        /// The id is taken, with other flags.
        ExistsWithDifferentFlags = 110, "exists_with_different_flags";
        /// The id is taken, for another reservation.
        ExistsWithDifferentPendingId = 120, "exists_with_different_pending_id";
        /// The id is taken, with another timeout.
        ExistsWithDifferentTimeout = 130, "exists_with_different_timeout";
        /// The id is taken, by a transfer from another account.
        ExistsWithDifferentDebitAccountId = 140, "exists_with_different_debit_account_id";
        /// The id is taken, by a transfer to another account.
        ExistsWithDifferentCreditAccountId = 150, "exists_with_different_credit_account_id";
        /// The id is taken, over another amount.
        ExistsWithDifferentAmount = 160, "exists_with_different_amount";
        /// The id is taken, with another `user_data_128`.
        ExistsWithDifferentUserData128 = 170, "exists_with_different_user_data_128";
        /// The id is taken, with another `user_data_64`.
        ExistsWithDifferentUserData64 = 180, "exists_with_different_user_data_64";
        /// The id is taken, with another `user_data_32`.
        ExistsWithDifferentUserData32 = 190, "exists_with_different_user_data_32";
        /// The id is taken, in another currency.
        ExistsWithDifferentLedger = 200, "exists_with_different_ledger";
        /// The id is taken, with another code.
        ExistsWithDifferentCode = 210, "exists_with_different_code";
        /// The very same transfer was posted before.
        Exists = 220, "exists";
        /// A transfer with this id was refused for good; the next try takes a new id.
        IdAlreadyFailed = 230, "id_already_failed";
        /// Two of the flags contradict each other.
        FlagsAreMutuallyExclusive = 240, "flags_are_mutually_exclusive";
        /// The account that pays is not named.
        DebitAccountIdMustNotBeZero = 250, "debit_account_id_must_not_be_zero";
        /// The largest id is reserved.
        DebitAccountIdMustNotBeIntMax = 260, "debit_account_id_must_not_be_int_max";
        /// The account that is paid is not named.
        CreditAccountIdMustNotBeZero = 270, "credit_account_id_must_not_be_zero";
        /// The largest id is reserved.
        CreditAccountIdMustNotBeIntMax = 280, "credit_account_id_must_not_be_int_max";
        /// Nobody pays himself.
        AccountsMustBeDifferent = 290, "accounts_must_be_different";
        /// Only a post or a void names a reservation.
        PendingIdMustBeZero = 300, "pending_id_must_be_zero";
        /// A post or a void names its reservation.
        PendingIdMustNotBeZero = 310, "pending_id_must_not_be_zero";
        /// The largest id is reserved.
        PendingIdMustNotBeIntMax = 320, "pending_id_must_not_be_int_max";
        /// A transfer cannot end itself.
        PendingIdMustBeDifferent = 330, "pending_id_must_be_different";
        /// Only a reservation lapses.
        TimeoutReservedForPendingTransfer = 340, "timeout_reserved_for_pending_transfer";
        /// An account is closed by a reservation, so that it can be opened again.
        ClosingTransferMustBePending = 350, "closing_transfer_must_be_pending";
        /// Every account and transfer is of a currency or asset.
        LedgerMustNotBeZero = 360, "ledger_must_not_be_zero";
        /// Every account and transfer says of which kind it is.
        CodeMustNotBeZero = 370, "code_must_not_be_zero";
        /// The account that pays is not there.
        DebitAccountNotFound = 380, "debit_account_not_found";
        /// The account that is paid is not there.
        CreditAccountNotFound = 390, "credit_account_not_found";
        /// The two accounts are in two currencies.
        AccountsMustHaveTheSameLedger = 400, "accounts_must_have_the_same_ledger";
        /// The transfer is in another currency than its accounts.
        TransferMustHaveTheSameLedgerAsAccounts = 410, "transfer_must_have_the_same_ledger_as_accounts";
        /// The bank alone posts from the control accounts of its products.
        DebitAccountIsAControlAccount = 412, "debit_account_is_a_control_account";
        /// The bank alone posts to the control accounts of its products.
        CreditAccountIsAControlAccount = 414, "credit_account_is_a_control_account";
        /// No reservation has this id.
        PendingTransferNotFound = 420, "pending_transfer_not_found";
        /// The transfer with this id was no reservation.
        PendingTransferNotPending = 430, "pending_transfer_not_pending";
        /// The reservation is from another account.
        PendingTransferHasDifferentDebitAccountId = 440, "pending_transfer_has_different_debit_account_id";
        /// The reservation is for another account.
        PendingTransferHasDifferentCreditAccountId = 450, "pending_transfer_has_different_credit_account_id";
        /// The reservation is in another currency.
        PendingTransferHasDifferentLedger = 460, "pending_transfer_has_different_ledger";
        /// The reservation has another code.
        PendingTransferHasDifferentCode = 470, "pending_transfer_has_different_code";
        /// More is to be posted than was reserved.
        ExceedsPendingTransferAmount = 480, "exceeds_pending_transfer_amount";
        /// A reservation is released as a whole.
        PendingTransferHasDifferentAmount = 490, "pending_transfer_has_different_amount";
        /// The reservation was posted before.
        PendingTransferAlreadyPosted = 500, "pending_transfer_already_posted";
        /// The reservation was released before.
        PendingTransferAlreadyVoided = 510, "pending_transfer_already_voided";
        /// The reservation has lapsed.
        PendingTransferExpired = 520, "pending_transfer_expired";
        /// Imported events come in the order of their stamps.
        ImportedEventTimestampMustNotRegress = 530, "imported_event_timestamp_must_not_regress";
        /// The account that pays was opened later.
        ImportedEventTimestampMustPostdateDebitAccount = 540, "imported_event_timestamp_must_postdate_debit_account";
        /// The account that is paid was opened later.
        ImportedEventTimestampMustPostdateCreditAccount = 550, "imported_event_timestamp_must_postdate_credit_account";
        /// An imported reservation does not lapse.
        ImportedEventTimeoutMustBeZero = 560, "imported_event_timeout_must_be_zero";
        /// The account that pays is closed.
        DebitAccountAlreadyClosed = 570, "debit_account_already_closed";
        /// The account that is paid is closed.
        CreditAccountAlreadyClosed = 580, "credit_account_already_closed";
        /// The sum of reserved debits would pass 128 bits.
        OverflowsDebitsPending = 590, "overflows_debits_pending";
        /// The sum of reserved credits would pass 128 bits.
        OverflowsCreditsPending = 600, "overflows_credits_pending";
        /// The sum of posted debits would pass 128 bits.
        OverflowsDebitsPosted = 610, "overflows_debits_posted";
        /// The sum of posted credits would pass 128 bits.
        OverflowsCreditsPosted = 620, "overflows_credits_posted";
        /// The sum of all debits would pass 128 bits.
        OverflowsDebits = 630, "overflows_debits";
        /// The sum of all credits would pass 128 bits.
        OverflowsCredits = 640, "overflows_credits";
        /// The reservation would lapse after the last stamp.
        OverflowsTimeout = 650, "overflows_timeout";
        /// The account that pays has too little.
        ExceedsCredits = 660, "exceeds_credits";
        /// The account that is paid would have more than it owed.
        ExceedsDebits = 670, "exceeds_debits";
        /// The account that pays is dormant, until its customer shows up.
        DebitAccountIsDormant = 671, "debit_account_is_dormant";
        /// The record of the customer who pays allows no payments.
        CustomerMayNotPay = 672, "customer_may_not_pay";
        /// The customer would pay more than he may in a day.
        ExceedsCustomerDayMax = 673, "exceeds_customer_day_max";
        /// The customer would pay more than he may in a year.
        ExceedsCustomerYearMax = 674, "exceeds_customer_year_max";
        /// The customer would owe more than he may.
        ExceedsCustomerOwedMax = 675, "exceeds_customer_owed_max";
        /// The customer's record is closed.
        CustomerIsClosed = 676, "customer_is_closed";
        /// The customer who is paid would have more than he may.
        ExceedsCustomerBalanceMax = 677, "exceeds_customer_balance_max";
        /// The money is held, as a court or the bank ordered.
        ExceedsHolds = 680, "exceeds_holds";
        /// The account's rule does not allow this payee.
        PayeeNotAllowed = 690, "payee_not_allowed";
        /// The account's rule allows no payment on this day.
        OutsideDatesOfRule = 700, "outside_dates_of_rule";
        /// The account's rule allows no single payment so large.
        ExceedsPaymentMax = 710, "exceeds_payment_max";
        /// The account's rule allows less in a day.
        ExceedsDayMax = 720, "exceeds_day_max";
        /// The account's rule allows less in all.
        ExceedsTotalMax = 730, "exceeds_total_max";
        /// The account's rule allows fewer payments.
        ExceedsPaymentsMax = 740, "exceeds_payments_max";
        /// The accounts of the month or quarter of its value date are closed.
        PeriodIsClosed = 750, "period_is_closed";
        /// It takes back one transfer of an act that has several: all of them go back together, or none.
        TakesBackAPart = 760, "takes_back_a_part";
        /// It takes back what was never paid: no payment has that id, it was refused, or it is a reservation.
        TakesBackNothing = 765, "takes_back_nothing";
        /// It takes back what the books posted by themselves: that follows from terms, and is corrected by them.
        TakesBackTheBanksOwn = 770, "takes_back_the_banks_own";
        /// Done.
        Created = 0, "created";
    }
}

named! {
    /// The answer to one event of `set_limits`.
    SetLimitStatus: u16 {
        /// Zero names nothing.
        IdMustNotBeZero = 10, "id_must_not_be_zero";
        /// The largest id is reserved.
        IdMustNotBeIntMax = 20, "id_must_not_be_int_max";
        /// No account has this id.
        AccountNotFound = 30, "account_not_found";
        /// Only an account that one of its flags limits has a limit.
        LimitNeedsALimitingFlag = 40, "limit_needs_a_limiting_flag";
        /// The account is further from zero than the new limit allows.
        BalanceExceedsLimit = 50, "balance_exceeds_limit";
        /// Done.
        Set = 0, "set";
    }
}

impl CreateTransferStatus {
    /// Refusals that only a cluster of several shards can have: no book alone gives them.
    pub const OF_SEVERAL_SHARDS: &'static [Self] =
        &[Self::LinkedEventsCrossShards, Self::ImportedEventCrossesShards];

    /// Refusals by a spending rule or a hold of the account that pays, by a customer's record, or for what it takes back.
    pub const OF_RULES: &'static [Self] = &[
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
    ];

    /// Whether this refusal stands behind those that tell of the id itself: then the id was free until now.
    pub const fn comes_after_the_id(self) -> bool {
        self.number() > Self::IdAlreadyFailed.number()
    }

    /// Whether the refusal says that the id is taken: by the same transfer, by another one, or by one that was refused for good.
    pub fn tells_of_the_id(self) -> bool {
        (Self::ExistsWithDifferentFlags..=Self::IdAlreadyFailed).contains(&self)
    }

    /// Whether the refusal depended on the moment: then the id is burned, so that a retry under the same id can
    /// never post what its sender was told had failed.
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
