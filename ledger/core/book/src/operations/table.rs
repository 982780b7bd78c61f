//! The rows of the table of write operations. The parent module explains the columns.

/// Passes the rows of the table to the macro `$callback`. It is used here, by access control and by `fen-json`.
#[doc(hidden)]
#[macro_export]
macro_rules! with_write_operations {
    ($callback:ident) => { $callback! {

// Loan events are in the order of `LoanAction::number`.
LoanAction {
    /// Opens a credit line.
    OpenLine "open_line" Lend AboveAmount {
        action: LoanAction::OpenLine(opening) => opening.amount.get(),
        area: Loans, routing: Account,
        example: r#""id":101,"loan_id":100,"product_id":1,"account_id":1,"amount":"100000""#,
    }
    /// Disburses a loan or a further draw.
    Disburse "disburse" Lend AboveAmount {
        action: LoanAction::Disburse(opening) => opening.amount.get(),
        area: Loans, routing: Account,
        example: r#""id":102,"loan_id":100,"product_id":1,"account_id":1,"amount":"50000""#,
        is_recorded_as_transfers: true,
    }
    /// Collects a repayment.
    Repay "repay" TakeRepayments AboveAmount {
        action: LoanAction::Repay { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":103,"loan_id":100,"amount":"1000""#,
        is_recorded_as_transfers: true,
        rejects_closed_customers: true,
    }
    /// Collects a prepayment.
    Prepay "prepay" TakeRepayments AboveAmount {
        action: LoanAction::Prepay { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":104,"loan_id":100,"amount":"1000""#,
        is_recorded_as_transfers: true,
        rejects_closed_customers: true,
    }
    /// Charges a fee or a penalty.
    Charge "charge" Lend AboveAmount {
        action: LoanAction::Charge { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":105,"loan_id":100,"kind":"fee","amount":"500","due_on":"2026-04-01""#,
        rejects_closed_customers: true,
    }
    /// Waives fees or penalties.
    Waive "waive" Lend AboveAmount {
        action: LoanAction::Waive { forgive, .. } => forgive.map_or(0, |(_, amount)| amount.get()),
        area: Loans, routing: Loan,
        example: r#""id":106,"loan_id":100,"event_id":105"#,
    }
    /// Reverses an event.
    Reverse "reverse" Lend AboveAmount {
        // The shard looks up the amount of the reversed event.
        action: LoanAction::Reverse { .. } => 0,
        area: Loans, routing: Loan,
        example: r#""id":107,"loan_id":100,"event_id":104"#,
    }
    /// Returns a repayment that the payer's bank has recalled.
    Chargeback "chargeback" Lend AboveAmount {
        action: LoanAction::Chargeback { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":108,"loan_id":100,"amount":"100""#,
        rejects_closed_customers: true,
    }
    /// Refunds an overpayment.
    Refund "refund" Lend AboveAmount {
        action: LoanAction::Refund { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":109,"loan_id":100,"amount":"100""#,
        rejects_closed_customers: true,
    }
    /// Changes a loan's schedule.
    Reschedule "reschedule" Lend AboveAmount {
        action: LoanAction::Reschedule(_) => 0,
        area: Loans, routing: Loan,
        example: r#""id":110,"loan_id":100,"periods":18"#,
    }
    /// Charges off a loan.
    ChargeOff "charge_off" Lend Always {
        action: LoanAction::ChargeOff => 0,
        area: Loans, routing: Loan,
        example: r#""id":111,"loan_id":100"#,
    }
    /// Writes off the outstanding balance.
    WriteOff "write_off" Lend Always {
        action: LoanAction::WriteOff => 0,
        area: Loans, routing: Loan,
        example: r#""id":112,"loan_id":100"#,
    }
    /// Collects a recovery after a write-off.
    Recover "recover" TakeRepayments AboveAmount {
        action: LoanAction::Recover { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":113,"loan_id":100,"amount":"100""#,
    }
    /// Sells a loan.
    SellLoan "sell" Lend Always {
        action: LoanAction::Sell { .. } | LoanAction::SellAt { .. } => 0,
        area: Loans, routing: Loan,
        example: r#""id":114,"loan_id":100,"owner":9"#,
    }
    /// Waives interest or principal.
    WaiveDebt "waive_debt" Lend Always {
        action: LoanAction::WaiveDebt { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":115,"loan_id":100,"kind":"principal","amount":"100""#,
    }
    /// Closes a loan for an agreed payment, and waives the rest.
    SettleLoan "settle" Lend Always {
        action: LoanAction::Settle { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        example: r#""id":116,"loan_id":100,"amount":"1000""#,
        rejects_closed_customers: true,
    }
}

AgreementAction {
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
    ClosePeriod "close_period" OperateCluster Never {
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
    /// Sets how cover lowers the provisions of a loan product.
    SetCoverPolicy "set_cover_policy" ManageProducts Always {
        action: microfinance!(SetCoverPolicy { .. }) => 0,
        area: Microfinance, routing: AllShards,
        example: r#""product_id":1,"guarantee_weight":"100","collateral_weight":"50""#,
    }
    /// Confirms that one account owes another an amount by a due date.
    ConfirmReceivable "confirm_receivable" Lend AboveAmount {
        action: receivable!(ReceivableAction::Confirm { amount, .. }) => amount.get(),
        area: Receivables, routing: Account,
        example: r#""id":200,"debtor_account_id":1,"supplier_account_id":2,"amount":"9000","due_on":"2026-06-30""#,
    }
    /// Assigns part of a receivable.
    PassReceivable "pass_receivable" Pay AboveAmount {
        action: receivable!(ReceivableAction::Pass(assignment)) => assignment.amount.get(),
        area: Receivables, routing: Receivable,
        example: r#""id":201,"receivable_id":200,"from_account_id":2,"to_account_id":3,"amount":"1000""#,
    }
    /// Sells a part of a receivable.
    SellReceivable "sell_receivable" Lend AboveAmount {
        // `Settle` is the second step of a sale across shards. Only the cluster itself submits it.
        action: receivable!(step @ (ReceivableAction::Sell { .. } | ReceivableAction::Settle { .. }))
            => step.assignment().map_or(0, |assignment| assignment.amount.get()),
        area: Receivables, routing: Receivable,
        example: r#""id":202,"receivable_id":200,"from_account_id":2,"to_account_id":3,"amount":"1000","price":"990""#,
    }
}

    } };
}
