//! The reasons for rejecting a deposit product or an agreement, in the order in which they are checked. The
//! numeric codes never change.

use crate::microfinance::MicrofinanceStatus;
use crate::status::CreateTransferStatus;
use crate::status::receivable::ReceivableStatus;
use fen_deposits::DepositStatus;
use fen_loans::status::LoanStatus;
use fen_terms::named;

named! {
    /// The result of registering a deposit product or of an agreement operation. The first status that
    /// applies, in this order, is returned.
    AgreementStatus: u16 {
        /// Zero is not a valid id.
        IdMustNotBeZero = 10, "id_must_not_be_zero";
        /// The largest id is reserved.
        IdMustNotBeIntMax = 20, "id_must_not_be_int_max";
        /// A product must have a currency.
        LedgerMustNotBeZero = 30, "ledger_must_not_be_zero";
        /// A new version must keep the product's currency, and a new exchange rate the bank's base currency.
        LedgerMustNotChange = 40, "ledger_must_not_change";
        /// An account already exists with the id of one of the product's control accounts.
        ControlAccountExists = 50, "control_account_exists";
        /// The book has reached its maximum number of product versions.
        TooManyProducts = 60, "too_many_products";
        /// No product has this id.
        ProductNotFound = 100, "product_not_found";
        /// No account has this id.
        AccountNotFound = 110, "account_not_found";
        /// The account and the product have different currencies.
        AccountMustHaveTheProductsLedger = 120, "account_must_have_the_products_ledger";
        /// A closed account cannot earn interest.
        AccountAlreadyClosed = 130, "account_already_closed";
        /// The account is already a deposit with a different product or opening date.
        AccountIsADeposit = 140, "account_is_a_deposit";
        /// The date is outside the bank's calendar.
        DateOutOfRange = 150, "date_out_of_range";
        /// The accounting period (month or quarter) is closed.
        PeriodIsClosed = 151, "period_is_closed";
        /// A period can be closed only after its last day is closed.
        PeriodIsNotOver = 152, "period_is_not_over";
        /// The period is already open for value dates.
        PeriodIsNotClosed = 154, "period_is_not_closed";
        /// The bank has currency positions, and their value at the end of the period was not checked.
        PositionsNeedValuation = 155, "positions_need_valuation";
        /// A deposit can be opened or closed only on the current business date.
        EffectiveOnMustBeTheBusinessDate = 160, "effective_on_must_be_the_business_date";
        /// The account is not a deposit.
        DepositNotFound = 170, "deposit_not_found";
        /// No transfer with this id was posted to the account.
        TransferNotFound = 172, "transfer_not_found";
        /// The ledger posted the transfer automatically, so the terms determine its value date.
        TransferIsTheBanksOwn = 173, "transfer_is_the_banks_own";
        /// Interest is already posted for that day, under terms for which the adjustment cannot be calculated
        /// from a single amount.
        InterestIsPosted = 174, "interest_is_posted";
        /// The ceiling is below the floor, or neither is specified.
        SweepContradictsItself = 176, "sweep_contradicts_itself";
        /// A sweep requires two deposits in the same currency, neither of which is a term deposit or sweeps
        /// to a third account.
        SweepAccountNotAllowed = 177, "sweep_account_not_allowed";
        /// The account has no sweep.
        SweepNotFound = 178, "sweep_not_found";
        /// A dormant account must be reactivated before it can be closed.
        DepositIsDormant = 179, "deposit_is_dormant";
        /// The amount due cannot be posted: the account is closed or would exceed its limits.
        InterestRefused = 180, "interest_refused";
        /// The rule allows no payment or lists too many payees.
        RuleContradictsItself = 190, "rule_contradicts_itself";
        /// The account for the remainder is not in this book or has a different currency.
        RestAccountNotFound = 192, "rest_account_not_found";
        /// The account has no spending rule.
        RuleNotFound = 194, "rule_not_found";
        /// No hold has this reference.
        HoldNotFound = 196, "hold_not_found";
        /// The account's hold with this reference was released. A new hold needs a new reference.
        HoldAlreadyReleased = 197, "hold_already_released";
        /// A hold with this reference exists with a different amount.
        ExistsWithDifferentAmount = 198, "exists_with_different_amount";
        /// The account has reached its maximum number of holds.
        TooManyHolds = 199, "too_many_holds";
        /// The requested amount exceeds the decision's limit, or the decision has no limit.
        ApprovalExceedsItsLimit = 300, "approval_exceeds_its_limit";
        /// A different decision with this id already exists.
        ExistsWithDifferentDecision = 302, "exists_with_different_decision";
        /// The decision relies on a consent that the customer has withdrawn.
        ConsentWithdrawn = 304, "consent_withdrawn";
        /// The decision relies on shared data, but the customer record disallows data sharing.
        CustomerSharesNoFacts = 305, "customer_shares_no_facts";
        /// The book has reached its maximum number of models or policies.
        TooManyModels = 306, "too_many_models";
        /// The model is in a sandbox trial, and the approval would exceed its limits.
        ExceedsSandbox = 308, "exceeds_sandbox";
        /// The decision does not approve the loan to be disbursed, or approves a different amount.
        LoanIsNotAsDecided = 310, "loan_is_not_as_decided";
        /// A hold with this reference exists with different releasing parties.
        ExistsWithDifferentParties = 201, "exists_with_different_parties";
        /// The amount that is to remain held exceeds the current hold.
        ExceedsHold = 202, "exceeds_hold";
        /// This party is not authorised to release the hold.
        NotForThisPartyToRelease = 203, "not_for_this_party_to_release";
        /// The hold names its releasing parties, so the release must specify one.
        ReleaseNeedsAName = 204, "release_needs_a_name";
        /// The hold secures a loan, and ends only with the loan's repayment or the release of the guarantee.
        HoldIsAGuarantee = 205, "hold_is_a_guarantee";
        /// The customer to be closed has a credit or debit balance.
        CustomerHasABalance = 210, "customer_has_a_balance";
        /// The customer has a pending credit or debit.
        CustomerHasAReservation = 211, "customer_has_a_reservation";
        /// The customer has an open deposit, which earns interest and incurs charges.
        CustomerHasADeposit = 212, "customer_has_a_deposit";
        /// The customer has an outstanding loan.
        CustomerHasALoan = 213, "customer_has_a_loan";
        /// The customer owes a receivable or holds a part of one.
        CustomerHasAReceivable = 214, "customer_has_a_receivable";
        /// The collection case operation is rejected because collections need behaviour version 6.
        CollectionsNeedAnUpgrade = 600, "collections_need_an_upgrade";
        /// The loan does not exist, or belongs to another account.
        AccountHasNoSuchLoan = 601, "account_has_no_such_loan";
        /// The name of an officer or a branch is too long, or has control characters or surrounding spaces.
        OfficerOrBranchIsInvalid = 602, "officer_or_branch_is_invalid";
        /// The book has reached its maximum of 65,535 combinations of officer and branch.
        TooManyOfficers = 603, "too_many_officers";
        /// The promised amount is zero, or larger than any loan.
        PromisedAmountOutOfRange = 604, "promised_amount_out_of_range";
        /// The loan has a promise with this id and a different amount or date.
        ExistsWithDifferentPromise = 605, "exists_with_different_promise";
        /// The promised date is before the business date, or more than 366 days after it.
        PromisedDateOutOfRange = 606, "promised_date_out_of_range";
        /// The loan is undrawn, repaid, sold, charged off or written off.
        LoanHasNothingToCollect = 607, "loan_has_nothing_to_collect";
        /// A rate needs two different ISO 4217 currencies, a price, a number of units and a margin below 100 %.
        ExchangeRateIsInvalid = 700, "exchange_rate_is_invalid";
        /// An identical operation was already applied.
        Exists = 200, "exists";
        /// The operation succeeded.
        Created = 0, "created";
    }
    others {
        /// The status of a loan disbursed on a decision, after the decision was recorded. Codes start at
        /// 40,000.
        Loan(LoanStatus) = 40_000;
        /// A part of a receivable was not sold because its payment was rejected. Codes start at 30,000.
        Payment(CreateTransferStatus) = 30_000;
        /// The status of an operation on a receivable. Codes start at 20,000.
        Receivable(ReceivableStatus) = 20_000;
        /// Interest cannot be calculated from the terms. Codes start at 10,000.
        Terms(DepositStatus) = 10_000;
        /// The status of an operation on a takings loan or on security. Codes start at 5,000.
        Microfinance(MicrofinanceStatus) = 5_000;
    }
}
