//! Why a deposit product or an agreement was refused, in checking order; the numbers are for ever.

use crate::deposit::product::{DepositProduct, TIERS_MAX};
use crate::loan::status::LoanStatus;
use crate::receivables::status::ReceivableStatus;
use crate::status::CreateTransferStatus;
use fen_deposits::DepositStatus;
use fen_terms::named;

named! {
    /// The answer to a deposit product, or to an agreement on an account. The first that applies, in this order, is the answer.
    AgreementStatus: u16 {
        /// Zero names nothing.
        IdMustNotBeZero = 10, "id_must_not_be_zero";
        /// The largest id is reserved.
        IdMustNotBeIntMax = 20, "id_must_not_be_int_max";
        /// A product is of a currency.
        LedgerMustNotBeZero = 30, "ledger_must_not_be_zero";
        /// A further version is of the same currency.
        LedgerMustNotChange = 40, "ledger_must_not_change";
        /// An account is open under the id of one of the product's control accounts.
        ControlAccountExists = 50, "control_account_exists";
        /// There are as many versions of products as a book keeps.
        TooManyProducts = 60, "too_many_products";
        /// No product has this id.
        ProductNotFound = 100, "product_not_found";
        /// No account has this id.
        AccountNotFound = 110, "account_not_found";
        /// Account and product are of two currencies.
        AccountMustHaveTheProductsLedger = 120, "account_must_have_the_products_ledger";
        /// A closed account takes no interest.
        AccountAlreadyClosed = 130, "account_already_closed";
        /// The account is a deposit of another product, or since another day.
        AccountIsADeposit = 140, "account_is_a_deposit";
        /// Not a day of the bank's calendar.
        DateOutOfRange = 150, "date_out_of_range";
        /// The accounts of that month or quarter are closed.
        PeriodIsClosed = 151, "period_is_closed";
        /// A period is closed once its last day is.
        PeriodIsNotOver = 152, "period_is_not_over";
        /// The period takes value dates as it is.
        PeriodIsNotClosed = 154, "period_is_not_closed";
        /// A deposit is opened and closed on the bank's day.
        EffectiveOnMustBeTheBusinessDate = 160, "effective_on_must_be_the_business_date";
        /// The account is no deposit.
        DepositNotFound = 170, "deposit_not_found";
        /// No transfer with this id was posted to the account.
        TransferNotFound = 172, "transfer_not_found";
        /// The books posted the transfer by themselves: it counts as terms say.
        TransferIsTheBanksOwn = 173, "transfer_is_the_banks_own";
        /// Interest was posted for that day, by terms of which the difference cannot be told from one sum.
        InterestIsPosted = 174, "interest_is_posted";
        /// A ceiling is below its floor, or neither is stated.
        SweepContradictsItself = 176, "sweep_contradicts_itself";
        /// Money is swept between two deposits in one currency, of which neither has a term or gives to a third.
        SweepAccountNotAllowed = 177, "sweep_account_not_allowed";
        /// Nothing is agreed on sweeping this account.
        SweepNotFound = 178, "sweep_not_found";
        /// Nobody closes a dormant account before its customer has shown up.
        DepositIsDormant = 179, "deposit_is_dormant";
        /// The account does not take what is due: it is closed, or may not go so far.
        InterestRefused = 180, "interest_refused";
        /// A rule allows nothing, or names too many payees.
        RuleContradictsItself = 190, "rule_contradicts_itself";
        /// The rest cannot go to an account that these books do not have, or in another currency.
        RestAccountNotFound = 192, "rest_account_not_found";
        /// The account has no rule.
        RuleNotFound = 194, "rule_not_found";
        /// Nothing is held under this reference.
        HoldNotFound = 196, "hold_not_found";
        /// Another amount is held under this reference.
        ExistsWithDifferentAmount = 198, "exists_with_different_amount";
        /// There are as many holds on the account as one can have.
        TooManyHolds = 199, "too_many_holds";
        /// More was asked for than the decision lets through, or it names no limit.
        ApprovalExceedsItsLimit = 300, "approval_exceeds_its_limit";
        /// The case was decided before, in another way.
        ExistsWithDifferentDecision = 302, "exists_with_different_decision";
        /// The decision stands on a consent that the customer withdrew.
        ConsentWithdrawn = 304, "consent_withdrawn";
        /// The customer's record says that he shares no facts, and the decision stands on some.
        CustomerSharesNoFacts = 305, "customer_shares_no_facts";
        /// There are as many models or policies as a book knows.
        TooManyModels = 306, "too_many_models";
        /// The model is being tried out, and would approve more than it may.
        ExceedsSandbox = 308, "exceeds_sandbox";
        /// The loan is to be paid out on a decision that does not grant it, or grants another amount.
        LoanIsNotAsDecided = 310, "loan_is_not_as_decided";
        /// What is held under this reference takes the word of others.
        ExistsWithDifferentParties = 201, "exists_with_different_parties";
        /// More is to stay held than is.
        ExceedsHold = 202, "exceeds_hold";
        /// The hold takes the word of others.
        NotForThisPartyToRelease = 203, "not_for_this_party_to_release";
        /// The hold says whose word it takes.
        ReleaseNeedsAName = 204, "release_needs_a_name";
        /// Who is to be closed has money, or owes some.
        CustomerHasABalance = 210, "customer_has_a_balance";
        /// Something is reserved for him, or by him.
        CustomerHasAReservation = 211, "customer_has_a_reservation";
        /// An account of his earns, and is charged.
        CustomerHasADeposit = 212, "customer_has_a_deposit";
        /// He owes a loan.
        CustomerHasALoan = 213, "customer_has_a_loan";
        /// He owes a receivable, or holds a part of one.
        CustomerHasAReceivable = 214, "customer_has_a_receivable";
        /// Done before, in the same way.
        Exists = 200, "exists";
        /// Done.
        Created = 0, "created";
    }
    others {
        /// To a loan that is paid out on a decision, once that is recorded; numbered from 40,000 on.
        Loan(LoanStatus) = 40_000;
        /// A part of a receivable was not sold, as its payment was refused; numbered from 30,000 on.
        Payment(CreateTransferStatus) = 30_000;
        /// To an order about a receivable; numbered from 20,000 on.
        Receivable(ReceivableStatus) = 20_000;
        /// Interest cannot be reckoned by the terms; numbered from 10,000 on.
        Terms(DepositStatus) = 10_000;
    }
}

impl DepositProduct {
    /// The first rule that the product breaks by itself.
    pub fn first_contradiction(&self) -> Option<AgreementStatus> {
        use AgreementStatus as Status;
        if self.id == 0 {
            return Some(Status::IdMustNotBeZero);
        }
        if self.id == u128::MAX {
            return Some(Status::IdMustNotBeIntMax);
        }
        if self.ledger.is_zero() {
            return Some(Status::LedgerMustNotBeZero);
        }
        let change_tier_counts = self.terms.changes.iter().map(|change| change.tiers.len());
        let introductory_tier_counts = self.terms.introductory.iter().map(|introductory| introductory.tiers.len());
        let held_rate_count = self.terms.held_rates.len();
        let tiers = change_tier_counts
            .chain(introductory_tier_counts)
            .chain([held_rate_count])
            .fold(self.terms.tiers.len(), usize::saturating_add);
        if tiers > TIERS_MAX || self.terms.changes.len() > TIERS_MAX {
            return Some(Status::Terms(DepositStatus::TooManyTiers));
        }
        self.terms.check().err().map(Status::Terms)
    }
}
