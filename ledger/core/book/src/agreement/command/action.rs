//! Operations on an account's agreements. This file has all that the book declares about an action: its fields, its
//! row in the table of [`operations`](crate::operations) and its log encoding.

use crate::codec::{AtMost, Present};
use crate::collections::CollectionCaseOperation;
use crate::customer::CustomerRecord;
use crate::decision::CreditDecision;
use crate::deposit::sweep::Sweep;
use crate::deposit::value_date::Correction;
use crate::exchange::ExchangeRate;
use crate::layout;
use crate::microfinance::MicrofinanceAction;
use crate::quantity::{AccountId, Amount, BusinessDate, TransferId};
use crate::receivables::order::ReceivableOperation;
use crate::restriction::register::PARTIES_MAX;
use crate::restriction::rule::SpendingRule;
use crate::voucher::PositionValuation;
use fen_terms::Day;

/// An operation on one account.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AgreementOperation {
    /// The account that the operation applies to.
    pub account_id: AccountId,
    /// The operation's business date; zero means the current one.
    pub effective_on: BusinessDate,
    /// The action to perform.
    pub act: AgreementAction,
}

/// The action of an [`AgreementOperation`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AgreementAction {
    /// Opens a deposit: the account earns interest from today.
    OpenDeposit {
        /// The deposit product.
        product_id: u128,
        /// Whether a term deposit renews at maturity.
        renews: bool,
    },
    /// Closes the deposit: it earns no interest from today, and the interest due is posted.
    CloseDeposit,
    /// Sets a spending rule. It replaces any existing rule and resets the amounts spent to zero.
    SetRule(Box<SpendingRule>),
    /// Removes the spending rule, so that spending is unrestricted again.
    EndRule,
    /// Places a hold on some or all of the funds, by order of a court or the bank.
    Hold {
        /// The reference of the hold order.
        reference: u128,
        /// The amount to hold. [`Amount::MAX`] freezes the entire account.
        amount: Amount,
        /// The parties whose approval is needed to release any of the held funds. If empty, a single release operation
        /// suffices.
        released_by: Vec<AccountId>,
    },
    /// Releases held funds for spending.
    Release {
        /// The reference of the hold.
        reference: u128,
        /// The amount that remains held.
        left: Amount,
        /// The approving party, if the hold names any.
        by: Option<AccountId>,
    },
    /// An operation on a receivable owed by the account.
    Receivable(ReceivableOperation),
    /// An operation on a takings loan or on security.
    Microfinance(MicrofinanceAction),
    /// Records a credit decision about the account holder; see [`decision`](crate::decision).
    Decide(Box<CreditDecision>),
    /// Withdraws the holder's consent, so that no later decision can rely on it.
    WithdrawConsent {
        /// The consent id, as used in signed records.
        consent: u128,
    },
    /// Gives a transfer of the deposit a value date that differs from its booking date.
    ValueTransfer {
        /// The transfer whose value date changes.
        transfer_id: TransferId,
        /// The value date: the first day on which the transfer counts.
        value_on: Day,
        /// The resulting adjustment of posted interest, for cases in which the ledger cannot calculate it.
        correction: Option<Correction>,
    },
    /// Sets up a sweep. At each day-end, the balance above a ceiling moves to another deposit, and a
    /// shortfall below a floor is moved back.
    SetSweep(Sweep),
    /// Removes the sweep.
    EndSweep,
    /// Reactivates a dormant account after the customer has made contact, which allows payments again.
    Reactivate,
    /// An operation on the collection case of one of the account's loans.
    Collections(CollectionCaseOperation),
    /// Sets the customer record, which governs all of the customer's accounts.
    SetCustomer(Box<CustomerRecord>),
    /// Closes an accounting period bank-wide: value dates up to this day are no longer accepted.
    ClosePeriod {
        /// The last day of the period.
        through: Day,
        /// Whether the value of the currency positions on that day was checked.
        valuation: PositionValuation,
    },
    /// Reopens an accounting period bank-wide: value dates from this day on are accepted again.
    ReopenPeriod {
        /// The first day of the period.
        from: Day,
    },
    /// Adds or corrects an exchange rate bank-wide.
    SetExchangeRate {
        /// The first day on which it applies.
        from: Day,
        /// The rate.
        rate: ExchangeRate,
    },
}

/// The rows of operations on agreements.
#[doc(hidden)]
#[macro_export]
macro_rules! with_agreement_rows {
    ($callback:ident $($receivable_rows:tt)*) => { $crate::with_loan_rows! { $callback AgreementAction {

    /// Makes an account earn interest.
    OpenDeposit "open_deposit" OpenAccounts Never {
        action: AgreementAction::OpenDeposit { .. } => 0,
        area: Deposits, routing: Account,
        example: r#""account_id":1,"product_id":2"#,
    }
    /// Stops an account from earning interest.
    CloseDeposit "close_deposit" OpenAccounts Never {
        action: AgreementAction::CloseDeposit => 0,
        area: Deposits, routing: Account,
        example: r#""account_id":1"#,
    }
    /// Sets an account's spending rule.
    SetRule "set_rule" Lend Never {
        action: AgreementAction::SetRule(_) => 0,
        area: Restrictions, routing: Account,
        example: r#""account_id":1,"payment_max":"5000""#,
    }
    /// Removes an account's spending rule.
    EndRule "end_rule" Lend Always {
        action: AgreementAction::EndRule => 0,
        area: Restrictions, routing: Account,
        example: r#""account_id":1"#,
    }
    /// Places a hold on an account, for example under a court order.
    Hold "hold" Lend Never {
        action: AgreementAction::Hold { .. } => 0,
        area: Restrictions, routing: Account,
        example: r#""account_id":1,"reference":7,"amount":"100""#,
    }
    /// Releases a hold.
    Release "release" Lend Always {
        action: AgreementAction::Release { .. } => 0,
        area: Restrictions, routing: Account,
        example: r#""account_id":1,"reference":7"#,
    }
    /// Records a model's credit decision.
    RecordDecision "record_decision" Lend Never {
        action: AgreementAction::Decide(_) => 0,
        area: CreditDecisions, routing: Account,
        example: concat!(
            r#""account_id":1,"id":300,"decision":"approve","scale":"points","score":"440","ledger":156,"#,
            r#""amount":"50000","limit":"100000","#,
            r#""model":"1111111111111111111111111111111111111111111111111111111111111111","#,
            r#""policy":"2222222222222222222222222222222222222222222222222222222222222222","#,
            r#""features":"3333333333333333333333333333333333333333333333333333333333333333","#,
            r#""hash":"4444444444444444444444444444444444444444444444444444444444444444""#,
        ),
        has_id_field: true,
    }
    /// Withdraws a customer's consent to the use of shared data.
    WithdrawConsent "withdraw_consent" OpenAccounts Never {
        action: AgreementAction::WithdrawConsent { .. } => 0,
        area: CreditDecisions, routing: Account,
        example: r#""account_id":1,"consent":5"#,
    }
    /// Changes the value date of a transfer on a deposit, with the resulting interest correction.
    ValueTransfer "value_transfer" Lend AboveAmount {
        action: AgreementAction::ValueTransfer { correction, .. } => correction.map_or(0, Correction::gross_amount),
        area: Deposits, routing: Account,
        example: r#""account_id":1,"transfer_id":50,"value_on":"2026-03-02""#,
    }
    /// Sets up a day-end sweep of excess funds to another account of the same customer.
    SetSweep "set_sweep" OpenAccounts Never {
        action: AgreementAction::SetSweep(_) => 0,
        area: Deposits, routing: Account,
        example: r#""account_id":1,"to":2,"ceiling":"100000""#,
    }
    /// Ends a sweep.
    EndSweep "end_sweep" OpenAccounts Never {
        action: AgreementAction::EndSweep => 0,
        area: Deposits, routing: Account,
        example: r#""account_id":1"#,
    }
    /// Reactivates a dormant account.
    ReactivateDeposit "reactivate_deposit" OpenAccounts Always {
        action: AgreementAction::Reactivate => 0,
        area: Deposits, routing: Account,
        example: r#""account_id":1"#,
        state_change: Some(("dormant: outgoing payments blocked", "active")),
    }
    /// Sets the state and limits that apply to all of a customer's accounts.
    SetCustomer "set_customer" OpenAccounts Never {
        action: AgreementAction::SetCustomer(_) => 0,
        area: Restrictions, routing: Account,
        example: r#""account_id":1,"level":2"#,
    }
    /// Assigns a loan to an officer and a branch.
    AssignLoan "assign_loan" Lend Never {
        action: AgreementAction::Collections(CollectionCaseOperation { act: CollectionAction::Assign { .. }, .. }) => 0,
        area: Collections, routing: Account,
        example: r#""account_id":1,"loan_id":100,"officer":"anna","branch":"north""#,
    }
    /// Records a borrower's promise to pay.
    PromiseToPay "promise_to_pay" TakeRepayments Never {
        action: AgreementAction::Collections(CollectionCaseOperation { act: CollectionAction::Promise { .. }, .. }) => 0,
        area: Collections, routing: Account,
        example: r#""account_id":1,"loan_id":100,"id":600,"amount":"1000","due_on":"2026-04-01""#,
        has_id_field: true,
    }
    /// Records a reminder to a borrower, and publishes it in the change feed.
    Remind "remind" TakeRepayments Never {
        action: AgreementAction::Collections(CollectionCaseOperation { act: CollectionAction::Remind, .. }) => 0,
        area: Collections, routing: Account,
        example: r#""account_id":1,"loan_id":100"#,
    }
    /// Closes a month or quarter to further value dates.
    ClosePeriod "close_period" ClosePeriods Never {
        action: AgreementAction::ClosePeriod { .. } => 0,
        area: Periods, routing: AllShards,
        example: r#""through":"2026-01-31""#,
    }
    /// Reopens a closed period.
    ReopenPeriod "reopen_period" OperateCluster Always {
        action: AgreementAction::ReopenPeriod { .. } => 0,
        area: Periods, routing: AllShards,
        example: r#""from":"2026-01-01""#,
    }
    /// Disburses a loan that is repaid by a share of each sale.
    DisburseTakingsLoan "disburse_takings_loan" Lend AboveAmount {
        action: microfinance!(Disburse { terms, .. }) => terms.amount.get(),
        area: Microfinance, routing: Account,
        example: concat!(
            r#""account_id":1,"loan_id":400,"product_id":1,"amount":"50000","#,
            r#""fee":"7000","share":"13","final_on":"2027-09-01""#,
        ),
    }
    /// Repays a takings loan from the borrower's balance.
    RepayTakingsLoan "repay_takings_loan" TakeRepayments AboveAmount {
        action: microfinance!(Repay { amount, .. }) => amount.get(),
        area: Microfinance, routing: Account,
        example: r#""account_id":1,"loan_id":400,"id":401,"amount":"100""#,
        has_id_field: true,
    }
    /// Adds a guarantor to a loan and places a hold on their savings.
    AddGuarantee "add_guarantee" Lend Never {
        action: microfinance!(AddGuarantee { .. }) => 0,
        area: Microfinance, routing: Account,
        example: r#""account_id":1,"loan_id":400,"guarantor_account_id":2,"amount":"100""#,
    }
    /// Repays a loan's overdue amount from a guarantor's held savings.
    CallGuarantee "call_guarantee" Lend Always {
        action: AgreementAction::Microfinance(
            MicrofinanceAction::CallGuarantee { .. } | MicrofinanceAction::Message(_)
        ) => 0,
        area: Microfinance, routing: Account,
        example: r#""account_id":1,"loan_id":400,"id":402,"guarantor_account_id":2"#,
        has_id_field: true,
    }
    /// Ends a guarantee and its hold.
    ReleaseGuarantee "release_guarantee" Lend Always {
        action: microfinance!(ReleaseGuarantee { .. }) => 0,
        area: Microfinance, routing: Account,
        example: r#""account_id":1,"loan_id":400,"guarantor_account_id":2"#,
    }
    /// Registers an item of collateral under its owner's account, or records a new valuation.
    PutCollateral "put_collateral" Lend Never {
        action: microfinance!(PutCollateral { .. }) => 0,
        area: Microfinance, routing: Account,
        example: r#""account_id":1,"collateral_id":7,"kind":"vehicle","value":"80000""#,
    }
    /// Pledges a part of an item's value for a loan.
    PledgeCollateral "pledge_collateral" Lend Never {
        action: microfinance!(PledgeCollateral { .. }) => 0,
        area: Microfinance, routing: Account,
        example: r#""account_id":1,"loan_id":400,"collateral_id":7,"amount":"30000""#,
    }
    /// Ends a pledge of collateral.
    ReleaseCollateral "release_collateral" Lend Always {
        action: microfinance!(ReleaseCollateral { .. }) => 0,
        area: Microfinance, routing: Account,
        example: r#""account_id":1,"loan_id":400,"collateral_id":7"#,
    }
    /// Sets the members of the joint-liability group that an account leads.
    SetGroup "set_group" Lend Never {
        action: microfinance!(SetGroup { .. }) => 0,
        area: Microfinance, routing: Account,
        example: r#""account_id":1,"members":["2","3"]"#,
    }
    /// Makes the borrower's group liable for a loan.
    SecureByGroup "secure_by_group" Lend Never {
        action: microfinance!(SecureByGroup { .. }) => 0,
        area: Microfinance, routing: Account,
        example: r#""account_id":1,"loan_id":400"#,
    }
    /// Repays a loan's overdue amount from the other members of its group.
    CallGroup "call_group" Lend Always {
        action: microfinance!(CallGroup { .. }) => 0,
        area: Microfinance, routing: Account,
        example: r#""account_id":1,"loan_id":400,"id":403"#,
        has_id_field: true,
    }
    /// Writes off a takings loan.
    WriteOffTakingsLoan "write_off_takings_loan" Lend Always {
        action: microfinance!(WriteOff { .. }) => 0,
        area: Microfinance, routing: Account,
        example: r#""account_id":1,"loan_id":400"#,
    }
    /// Lets a borrower take new loans although this loan was written off or charged off and is still owed.
    AllowNewLoans "allow_new_loans" Lend Always {
        action: microfinance!(AllowNewLoans { .. }) => 0,
        area: Microfinance, routing: Account,
        example: r#""account_id":1,"loan_id":400"#,
    }
    /// Sets how cover lowers the provisions of a loan product.
    SetCoverPolicy "set_cover_policy" ManageProducts Always {
        action: microfinance!(SetCoverPolicy { .. }) => 0,
        area: Microfinance, routing: AllShards,
        example: r#""product_id":1,"guarantee_weight":"100","collateral_weight":"50""#,
    }
    /// Sets the price of a currency from a day on.
    SetExchangeRate "set_exchange_rate" ManageProducts Always {
        action: AgreementAction::SetExchangeRate { .. } => 0,
        area: Exchange, routing: AllShards,
        example: r#""ledger":840,"base_ledger":156,"from":"2026-03-02","rate":"7.1054""#,
    }

    $($receivable_rows)* } } };
}

impl AgreementAction {
    /// Returns the operation on a takings loan or on security, if the action is one.
    pub const fn as_microfinance(&self) -> Option<&MicrofinanceAction> {
        if let Self::Microfinance(action) = self { Some(action) } else { None }
    }

    /// Returns the operation on a receivable, if the action is one.
    pub const fn receivable(&self) -> Option<&ReceivableOperation> {
        if let Self::Receivable(order) = self { Some(order) } else { None }
    }

    /// Returns the payee, if the action sets up future automatic transfers of an unbounded amount.
    pub fn automatic_transfer_payee(&self) -> Option<AccountId> {
        match self {
            Self::SetSweep(sweep) => Some(sweep.to),
            Self::SetRule(rule) => rule.rest_to,
            Self::OpenDeposit { .. }
            | Self::CloseDeposit
            | Self::EndRule
            | Self::Hold { .. }
            | Self::Release { .. }
            | Self::ValueTransfer { .. }
            | Self::EndSweep
            | Self::Microfinance(_)
            | Self::Reactivate
            | Self::Collections(_)
            | Self::Decide(_)
            | Self::WithdrawConsent { .. }
            | Self::SetCustomer(_)
            | Self::ClosePeriod { .. }
            | Self::ReopenPeriod { .. }
            | Self::SetExchangeRate { .. }
            | Self::Receivable(_) => None,
        }
    }

    /// Returns the transfer whose value date the action changes, if any.
    pub(super) const fn value_dated_transfer_id(&self) -> Option<TransferId> {
        if let Self::ValueTransfer { transfer_id, .. } = self { Some(*transfer_id) } else { None }
    }
}

layout!(AgreementOperation { account_id, effective_on, act });
layout!(enum AgreementAction: u8 {
    1 => OpenDeposit { product_id, renews },
    2 => CloseDeposit,
    3 => SetRule(rule),
    4 => EndRule,
    5 => Hold { reference, amount, released_by as AtMost<PARTIES_MAX> },
    6 => Release { reference, left, by },
    7 => SetCustomer(record),
    8 => ClosePeriod { through; valuation: PositionValuation::Unchecked },
    9 => ReopenPeriod { from },
    10 => ValueTransfer { transfer_id, value_on; correction: None },
    11 => SetSweep(sweep),
    12 => EndSweep,
    13 => Reactivate,
    14 => ValueTransfer { transfer_id, value_on, correction as Present },
    15 => SetExchangeRate { from, rate },
    19 => ClosePeriod { through; valuation: PositionValuation::Checked },
    20 => Decide(decision),
    21 => WithdrawConsent { consent },
    30 => Receivable(operation),
    50 => Microfinance(action),
    60 => Collections(operation),
});
