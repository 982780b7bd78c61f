//! The rows of the table of write operations. The parent module explains the columns.

/// Passes the rows of the table to the macro `$callback`. It is used here and by the access control crate.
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
        fields: LOAN_OPENING_FIELDS,
        example: r#""id":101,"loan_id":100,"product_id":1,"account_id":1,"amount":"100000""#,
        note: "also the terms that the product leaves open",
        required: &["id", "loan_id", "product_id", "account_id", "amount"],
        field_types: &["amount money The credit limit"],
    }
    /// Disburses a loan or a further draw.
    Disburse "disburse" Lend AboveAmount {
        action: LoanAction::Disburse(opening) => opening.amount.get(),
        area: Loans, routing: Account,
        fields: LOAN_OPENING_FIELDS,
        example: r#""id":102,"loan_id":100,"product_id":1,"account_id":1,"amount":"50000""#,
        note: "also the terms that the product leaves open",
        payment: Some(LoanPaymentDirection::PaidOut),
        is_recorded_as_transfers: true,
        required: &["id", "loan_id", "amount"],
        field_types: &[
            "product_id id The product; required for a new loan",
            "account_id id The borrower's account; required for a new loan",
        ],
    }
    /// Collects a repayment.
    Repay "repay" TakeRepayments AboveAmount {
        action: LoanAction::Repay { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        fields: &["account_id", "amount", "in_advance"],
        example: r#""id":103,"loan_id":100,"amount":"1000""#,
        note: r#"the amount "due" collects what is due that day, up to the available balance"#,
        payment: Some(LoanPaymentDirection::Collected),
        is_recorded_as_transfers: true,
        rejects_closed_customers: true,
        required: &["id", "loan_id", "amount"],
        field_types: &[
            "account_id id The paying account; defaults to the borrower's",
            "amount money_or_due `due` collects what is due that day, up to the available balance",
            "in_advance InAdvance How to allocate an amount that is not due yet; defaults to the product's rule",
        ],
    }
    /// Collects a prepayment.
    Prepay "prepay" TakeRepayments AboveAmount {
        action: LoanAction::Prepay { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        fields: &["account_id", "amount"],
        example: r#""id":104,"loan_id":100,"amount":"1000""#,
        payment: Some(LoanPaymentDirection::Collected),
        is_recorded_as_transfers: true,
        rejects_closed_customers: true,
        required: &["id", "loan_id", "amount"],
    }
    /// Charges a fee or a penalty.
    Charge "charge" Lend AboveAmount {
        action: LoanAction::Charge { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        fields: &["kind", "amount", "due_on"],
        example: r#""id":105,"loan_id":100,"kind":"fee","amount":"500","due_on":"2026-04-01""#,
        rejects_closed_customers: true,
        required: &["id", "loan_id", "kind", "amount"],
    }
    /// Waives fees or penalties.
    Waive "waive" Lend AboveAmount {
        action: LoanAction::Waive { forgive, .. } => forgive.map_or(0, |(_, amount)| amount.get()),
        area: Loans, routing: Loan,
        fields: &["event_id", "kind", "amount"],
        example: r#""id":106,"loan_id":100,"event_id":105"#,
        note: "either event_id, or kind and amount",
        field_types: &[
            "id id The idempotency key; derived from `event_id` if omitted, and required with `kind`",
            "event_id id The charge to waive; alternatively specify `loan_id`, `kind` and `amount`",
        ],
    }
    /// Reverses an event.
    Reverse "reverse" Lend AboveAmount {
        // The shard looks up the amount of the reversed event.
        action: LoanAction::Reverse { .. } => 0,
        area: Loans, routing: Loan,
        fields: &["event_id"],
        example: r#""id":107,"loan_id":100,"event_id":104"#,
        required: &["event_id"],
        field_types: &["id id The idempotency key; derived from `event_id` if omitted"],
    }
    /// Returns a repayment that the payer's bank has recalled.
    Chargeback "chargeback" Lend AboveAmount {
        action: LoanAction::Chargeback { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        fields: &["account_id", "amount"],
        example: r#""id":108,"loan_id":100,"amount":"100""#,
        payment: Some(LoanPaymentDirection::PaidOut),
        rejects_closed_customers: true,
        required: &["id", "loan_id", "amount"],
    }
    /// Refunds an overpayment.
    Refund "refund" Lend AboveAmount {
        action: LoanAction::Refund { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        fields: &["account_id", "amount"],
        example: r#""id":109,"loan_id":100,"amount":"100""#,
        payment: Some(LoanPaymentDirection::PaidOut),
        rejects_closed_customers: true,
        required: &["id", "loan_id", "amount"],
    }
    /// Changes a loan's schedule.
    Reschedule "reschedule" Lend AboveAmount {
        action: LoanAction::Reschedule(_) => 0,
        area: Loans, routing: Loan,
        fields: &["from", "to", "rate", "periods", "first_due_on", "period", "reamortise"],
        example: r#""id":110,"loan_id":100,"periods":18"#,
        note: "from and to; or rate; or periods; or first_due_on and periods, which restructures the debt",
        required: &["id", "loan_id"],
        field_types: &[
            "from date The due date to move; requires `to`",
            "to date Its new date",
            "rate decimal The new rate, in percent",
            "periods u16 The new number of instalments",
            "first_due_on date With `periods`, restructures the debt from this due date",
            "period Period",
            "reamortise bool Spreads the arrears over the remaining instalments",
        ],
    }
    /// Charges off a loan.
    ChargeOff "charge_off" Lend Always {
        action: LoanAction::ChargeOff => 0,
        area: Loans, routing: Loan,
        fields: &[],
        example: r#""id":111,"loan_id":100"#,
        required: &["id", "loan_id"],
    }
    /// Writes off the outstanding balance.
    WriteOff "write_off" Lend Always {
        action: LoanAction::WriteOff => 0,
        area: Loans, routing: Loan,
        fields: &[],
        example: r#""id":112,"loan_id":100"#,
        required: &["id", "loan_id"],
    }
    /// Collects a recovery after a write-off.
    Recover "recover" TakeRepayments AboveAmount {
        action: LoanAction::Recover { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        fields: &["account_id", "amount"],
        example: r#""id":113,"loan_id":100,"amount":"100""#,
        payment: Some(LoanPaymentDirection::Collected),
        required: &["id", "loan_id", "amount"],
    }
    /// Sells a loan.
    SellLoan "sell" Lend Always {
        action: LoanAction::Sell { .. } | LoanAction::SellAt { .. } => 0,
        area: Loans, routing: Loan,
        fields: &["owner", "price"],
        example: r#""id":114,"loan_id":100,"owner":9"#,
        note: "without a price, the loan is sold at its carrying amount",
        required: &["id", "loan_id", "owner"],
        field_types: &[
            "owner id The buyer",
            "price money The price; defaults to the loan's carrying amount",
        ],
    }
    /// Waives interest or principal.
    WaiveDebt "waive_debt" Lend Always {
        action: LoanAction::WaiveDebt { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        fields: &["kind", "amount"],
        example: r#""id":115,"loan_id":100,"kind":"principal","amount":"100""#,
        note: "kind is interest or principal",
        required: &["id", "loan_id", "kind", "amount"],
        field_types: &["kind DebtKind Billed interest, or principal"],
    }
    /// Closes a loan for an agreed payment, and waives the rest.
    SettleLoan "settle" Lend Always {
        action: LoanAction::Settle { amount, .. } => amount.get(),
        area: Loans, routing: Loan,
        fields: &["account_id", "amount"],
        example: r#""id":116,"loan_id":100,"amount":"1000""#,
        payment: Some(LoanPaymentDirection::Collected),
        rejects_closed_customers: true,
        required: &["id", "loan_id", "amount"],
        field_types: &[
            "account_id id The paying account; defaults to the borrower's",
            "amount money The agreed payment, which may be zero; the rest of the payoff amount is waived",
        ],
    }
}

AgreementAction {
    /// Makes an account earn interest.
    OpenDeposit "open_deposit" OpenAccounts Never {
        action: AgreementAction::OpenDeposit { .. } => 0,
        area: Deposits, routing: Account,
        fields: &["product_id", "renews"],
        example: r#""account_id":1,"product_id":2"#,
        note: "effective_on is the business date, or sets the first one if the bank has none yet",
        required: &["account_id", "product_id"],
        field_types: &["renews bool Whether a term deposit renews at maturity"],
    }
    /// Stops an account from earning interest.
    CloseDeposit "close_deposit" OpenAccounts Never {
        action: AgreementAction::CloseDeposit => 0,
        area: Deposits, routing: Account,
        fields: &[],
        example: r#""account_id":1"#,
        required: &["account_id"],
    }
    /// Sets an account's spending rule.
    SetRule "set_rule" Lend Never {
        action: AgreementAction::SetRule(_) => 0,
        area: Restrictions, routing: Account,
        fields: &[
            "payees", "payee_codes", "from", "until", "payment_max", "day_max", "total_max", "payments_max",
            "rest_to",
        ],
        example: r#""account_id":1,"payment_max":"5000""#,
        required: &["account_id"],
        field_types: &[
            "payees [id]..1000 The permitted payees",
            "payee_codes [u16]..1000 The account codes of permitted payees",
            "from date The first day on which payments are allowed",
            "until date The last such day",
            "payment_max money The maximum amount of one payment",
            "total_max money The maximum total",
            "payments_max u32 The maximum number of payments",
            "rest_to id The account that receives the remainder after `until`",
        ],
    }
    /// Removes an account's spending rule.
    EndRule "end_rule" Lend Always {
        action: AgreementAction::EndRule => 0,
        area: Restrictions, routing: Account,
        fields: &[],
        example: r#""account_id":1"#,
        required: &["account_id"],
    }
    /// Places a hold on an account, for example under a court order.
    Hold "hold" Lend Never {
        action: AgreementAction::Hold { .. } => 0,
        area: Restrictions, routing: Account,
        fields: &["reference", "amount", "released_by"],
        example: r#""account_id":1,"reference":7,"amount":"100""#,
        note: "without an amount, the entire balance is held",
        required: &["account_id", "reference"],
        field_types: &[
            "amount money Must be greater than 0; omit it to hold the entire balance",
            "released_by [id]..16 The parties that must all agree to the release",
        ],
    }
    /// Releases a hold.
    Release "release" Lend Always {
        action: AgreementAction::Release { .. } => 0,
        area: Restrictions, routing: Account,
        fields: &["reference", "left", "by"],
        example: r#""account_id":1,"reference":7"#,
        required: &["account_id", "reference"],
        field_types: &[
            "left money The amount that stays held; defaults to 0",
            "by id The party that agrees to the release",
        ],
    }
    /// Records a model's credit decision.
    RecordDecision "record_decision" Lend Never {
        action: AgreementAction::Decide(_) => 0,
        area: CreditDecisions, routing: Account,
        fields: &[
            "id", "decision", "cause", "score", "scale", "ledger", "amount", "limit", "annual_rate",
            "periods", "model", "policy", "features", "hash", "shared", "sandbox",
        ],
        example: concat!(
            r#""account_id":1,"id":300,"decision":"approve","scale":"points","score":"440","ledger":156,"#,
            r#""amount":"50000","limit":"100000","#,
            r#""model":"1111111111111111111111111111111111111111111111111111111111111111","#,
            r#""policy":"2222222222222222222222222222222222222222222222222222222222222222","#,
            r#""features":"3333333333333333333333333333333333333333333333333333333333333333","#,
            r#""hash":"4444444444444444444444444444444444444444444444444444444444444444""#,
        ),
        note: "account_id is optional; model, policy, features and hash have 64 hexadecimal digits; \
            shared [{consent, record}]; sandbox {approvals, amount, last_day}",
        required: &["id", "decision", "score", "scale", "ledger", "model", "policy", "features", "hash"],
        field_types: &[
            "id id The decision's id",
            "account_id id The applicant's account, if there is one",
            "decision DecisionOutcome",
            "cause DecisionCause",
            "score decimal",
            "scale ScoreScale",
            "amount money The amount applied for",
            "limit money The credit limit",
            "annual_rate decimal In percent",
            "periods u32",
            "model hash The SHA-256 hash of the model",
            "policy hash The SHA-256 hash of the policy",
            "features hash The SHA-256 hash of the inputs",
            "hash hash The SHA-256 hash of the decision",
            "shared [SharedRecord]..32 The shared data that the decision used",
            "sandbox Sandbox",
        ],
    }
    /// Withdraws a customer's consent to the use of shared data.
    WithdrawConsent "withdraw_consent" OpenAccounts Never {
        action: AgreementAction::WithdrawConsent { .. } => 0,
        area: CreditDecisions, routing: Account,
        fields: &["consent"],
        example: r#""account_id":1,"consent":5"#,
        required: &["account_id", "consent"],
        field_types: &["consent id"],
    }
    /// Changes the value date of a transfer on a deposit, with the resulting interest correction.
    ValueTransfer "value_transfer" Lend AboveAmount {
        action: AgreementAction::ValueTransfer { correction, .. } => correction.map_or(0, Correction::gross_amount),
        area: Deposits, routing: Account,
        fields: &["transfer_id", "value_on", "interest", "tax"],
        example: r#""account_id":1,"transfer_id":50,"value_on":"2026-03-02""#,
        note: "value_on is the new value date; see docs/deposits.md for interest and tax",
        required: &["account_id", "transfer_id", "value_on"],
        field_types: &[
            "transfer_id id",
            "value_on date The new value date",
            "interest signed_money The correction to posted interest",
            "tax signed_money The correction to withheld tax",
        ],
    }
    /// Sets up a day-end sweep of excess funds to another account of the same customer.
    SetSweep "set_sweep" OpenAccounts Never {
        action: AgreementAction::SetSweep(_) => 0,
        area: Deposits, routing: Account,
        fields: &["to", "ceiling", "floor"],
        example: r#""account_id":1,"to":2,"ceiling":"100000""#,
        required: &["account_id", "to"],
        field_types: &[
            "to id Another account of the same customer",
            "ceiling money Funds above this balance are swept",
            "floor money The balance is topped up to this amount",
        ],
    }
    /// Ends a sweep.
    EndSweep "end_sweep" OpenAccounts Never {
        action: AgreementAction::EndSweep => 0,
        area: Deposits, routing: Account,
        fields: &[],
        example: r#""account_id":1"#,
        required: &["account_id"],
    }
    /// Reactivates a dormant account.
    ReactivateDeposit "reactivate_deposit" OpenAccounts Always {
        action: AgreementAction::Reactivate => 0,
        area: Deposits, routing: Account,
        fields: &[],
        example: r#""account_id":1"#,
        state_change: Some(("dormant: outgoing payments blocked", "active")),
        required: &["account_id"],
    }
    /// Sets the state and limits that apply to all of a customer's accounts.
    SetCustomer "set_customer" OpenAccounts Never {
        action: AgreementAction::SetCustomer(_) => 0,
        area: Restrictions, routing: Account,
        fields: &[
            "state", "level", "ledger", "day_max", "year_max", "balance_max", "owed_max", "shares_facts",
            "reference",
        ],
        example: r#""account_id":1,"level":2"#,
        note: "once for each account of the customer",
        required: &["account_id"],
        field_types: &[
            "state CustomerState",
            "level u8 The level of identity verification",
            "year_max money The maximum payments per year",
            "balance_max money The maximum total balance",
            "owed_max money The maximum total debt",
            "shares_facts bool Whether the customer consents to data sharing",
        ],
    }
    /// Assigns a loan to an officer and a branch.
    AssignLoan "assign_loan" Lend Never {
        action: AgreementAction::Collections(CollectionCaseOperation { act: CollectionAction::Assign { .. }, .. }) => 0,
        area: Collections, routing: Account,
        fields: &["loan_id", "officer", "branch"],
        example: r#""account_id":1,"loan_id":100,"officer":"anna","branch":"north""#,
        note: "an omitted field keeps its value, and an empty one removes it",
        required: &["account_id", "loan_id"],
        field_types: &[
            "officer text The loan officer, at most 64 bytes; empty for none",
            "branch text The branch, at most 64 bytes; empty for none",
        ],
    }
    /// Records a borrower's promise to pay.
    PromiseToPay "promise_to_pay" TakeRepayments Never {
        action: AgreementAction::Collections(CollectionCaseOperation { act: CollectionAction::Promise { .. }, .. }) => 0,
        area: Collections, routing: Account,
        fields: &["loan_id", "id", "amount", "due_on"],
        example: r#""account_id":1,"loan_id":100,"id":600,"amount":"1000","due_on":"2026-04-01""#,
        required: &["account_id", "loan_id", "id", "amount", "due_on"],
        field_types: &["due_on date The last day for the payment"],
    }
    /// Records a reminder to a borrower, and publishes it in the change feed.
    Remind "remind" TakeRepayments Never {
        action: AgreementAction::Collections(CollectionCaseOperation { act: CollectionAction::Remind, .. }) => 0,
        area: Collections, routing: Account,
        fields: &["loan_id"],
        example: r#""account_id":1,"loan_id":100"#,
        note: "at most once per loan and business day",
        required: &["account_id", "loan_id"],
    }
    /// Closes a month or quarter to further value dates.
    ClosePeriod "close_period" OperateCluster Never {
        action: AgreementAction::ClosePeriod { .. } => 0,
        area: Periods, routing: AllShards,
        fields: &["through"],
        example: r#""through":"2026-01-31""#,
        required: &["through"],
        field_types: &["through date The last day of the period"],
    }
    /// Reopens a closed period.
    ReopenPeriod "reopen_period" OperateCluster Always {
        action: AgreementAction::ReopenPeriod { .. } => 0,
        area: Periods, routing: AllShards,
        fields: &["from"],
        example: r#""from":"2026-01-01""#,
        required: &["from"],
        field_types: &["from date The first day to reopen"],
    }
    /// Disburses a loan that is repaid by a share of each sale.
    DisburseTakingsLoan "disburse_takings_loan" Lend AboveAmount {
        action: microfinance!(Disburse { terms, .. }) => terms.amount.get(),
        area: Microfinance, routing: Account,
        fields: &[
            "loan_id", "product_id", "amount", "fee", "share", "final_on", "minimum",
            "minimum_divisor", "period_days", "yearly_takings", "year_days", "sale_code",
        ],
        example: concat!(
            r#""account_id":1,"loan_id":400,"product_id":1,"amount":"50000","#,
            r#""fee":"7000","share":"13","final_on":"2027-09-01""#,
        ),
        required: &["account_id", "loan_id", "product_id", "amount", "fee", "share", "final_on"],
        field_types: &[
            "fee money The fixed fee",
            "share decimal The share of each sale, in percent",
            "final_on date The day on which the rest falls due",
            "minimum money The minimum repayment per period",
            "minimum_divisor u16 Sets the minimum to the total owed divided by this number",
            "period_days u16:7..366 The length of a period; defaults to 30",
            "yearly_takings money The expected takings per year",
            "year_days u16:360..365 The days over which they are spread: 360, or by default 365",
            "sale_code u16 The transfer code of sales; by default every credit from another customer",
        ],
    }
    /// Repays a takings loan from the borrower's balance.
    RepayTakingsLoan "repay_takings_loan" TakeRepayments AboveAmount {
        action: microfinance!(Repay { amount, .. }) => amount.get(),
        area: Microfinance, routing: Account,
        fields: &["id", "loan_id", "amount"],
        example: r#""account_id":1,"loan_id":400,"id":401,"amount":"100""#,
        required: &["account_id", "id", "loan_id", "amount"],
    }
    /// Adds a guarantor to a loan and places a hold on their savings.
    AddGuarantee "add_guarantee" Lend Never {
        action: microfinance!(AddGuarantee { .. }) => 0,
        area: Microfinance, routing: Account,
        fields: &["loan_id", "guarantor_account_id", "amount"],
        example: r#""account_id":1,"loan_id":400,"guarantor_account_id":2,"amount":"100""#,
        required: &["account_id", "loan_id", "guarantor_account_id", "amount"],
        field_types: &["guarantor_account_id id The guarantor's account"],
    }
    /// Repays a loan's overdue amount from a guarantor's held savings.
    CallGuarantee "call_guarantee" Lend Always {
        action: AgreementAction::Microfinance(
            MicrofinanceAction::CallGuarantee { .. } | MicrofinanceAction::Message(_)
        ) => 0,
        area: Microfinance, routing: Account,
        fields: &["id", "loan_id", "guarantor_account_id"],
        example: r#""account_id":1,"loan_id":400,"id":402,"guarantor_account_id":2"#,
        required: &["account_id", "id", "loan_id", "guarantor_account_id"],
        field_types: &["guarantor_account_id id The guarantor's account"],
    }
    /// Ends a guarantee and its hold.
    ReleaseGuarantee "release_guarantee" Lend Always {
        action: microfinance!(ReleaseGuarantee { .. }) => 0,
        area: Microfinance, routing: Account,
        fields: &["loan_id", "guarantor_account_id"],
        example: r#""account_id":1,"loan_id":400,"guarantor_account_id":2"#,
        required: &["account_id", "loan_id", "guarantor_account_id"],
        field_types: &["guarantor_account_id id The guarantor's account"],
    }
    /// Registers an item of collateral under its owner's account, or records a new valuation.
    PutCollateral "put_collateral" Lend Never {
        action: microfinance!(PutCollateral { .. }) => 0,
        area: Microfinance, routing: Account,
        fields: &["collateral_id", "kind", "value"],
        example: r#""account_id":1,"collateral_id":7,"kind":"vehicle","value":"80000""#,
        required: &["account_id", "collateral_id", "kind", "value"],
        field_types: &[
            "collateral_id id The item, which is unique per owner's account",
            "kind CollateralKind",
            "value money The value on the business date",
        ],
    }
    /// Pledges a part of an item's value for a loan.
    PledgeCollateral "pledge_collateral" Lend Never {
        action: microfinance!(PledgeCollateral { .. }) => 0,
        area: Microfinance, routing: Account,
        fields: &["loan_id", "collateral_id", "owner_account_id", "amount"],
        example: r#""account_id":1,"loan_id":400,"collateral_id":7,"amount":"30000""#,
        required: &["account_id", "loan_id", "collateral_id", "amount"],
        field_types: &[
            "collateral_id id The item, which is unique per owner's account",
            "owner_account_id id The item's owner; defaults to the borrower's account",
        ],
    }
    /// Ends a pledge of collateral.
    ReleaseCollateral "release_collateral" Lend Always {
        action: microfinance!(ReleaseCollateral { .. }) => 0,
        area: Microfinance, routing: Account,
        fields: &["loan_id", "collateral_id", "owner_account_id"],
        example: r#""account_id":1,"loan_id":400,"collateral_id":7"#,
        required: &["account_id", "loan_id", "collateral_id"],
        field_types: &[
            "collateral_id id The item, which is unique per owner's account",
            "owner_account_id id The item's owner; defaults to the borrower's account",
        ],
    }
    /// Sets the members of the joint-liability group that an account leads.
    SetGroup "set_group" Lend Never {
        action: microfinance!(SetGroup { .. }) => 0,
        area: Microfinance, routing: Account,
        fields: &["members"],
        example: r#""account_id":1,"members":["2","3"]"#,
        required: &["account_id", "members"],
        field_types: &["members [id]..29 The other members' accounts; none dissolves the group"],
    }
    /// Makes the borrower's group liable for a loan.
    SecureByGroup "secure_by_group" Lend Never {
        action: microfinance!(SecureByGroup { .. }) => 0,
        area: Microfinance, routing: Account,
        fields: &["loan_id"],
        example: r#""account_id":1,"loan_id":400"#,
        required: &["account_id", "loan_id"],
    }
    /// Repays a loan's overdue amount from the other members of its group.
    CallGroup "call_group" Lend Always {
        action: microfinance!(CallGroup { .. }) => 0,
        area: Microfinance, routing: Account,
        fields: &["id", "loan_id"],
        example: r#""account_id":1,"loan_id":400,"id":403"#,
        required: &["account_id", "id", "loan_id"],
    }
    /// Writes off a takings loan.
    WriteOffTakingsLoan "write_off_takings_loan" Lend Always {
        action: microfinance!(WriteOff { .. }) => 0,
        area: Microfinance, routing: Account,
        fields: &["loan_id"],
        example: r#""account_id":1,"loan_id":400"#,
        required: &["account_id", "loan_id"],
    }
    /// Sets how cover lowers the provisions of a loan product.
    SetCoverPolicy "set_cover_policy" ManageProducts Always {
        action: microfinance!(SetCoverPolicy { .. }) => 0,
        area: Microfinance, routing: AllShards,
        fields: &["product_id", "guarantee_weight", "collateral_weight", "group_weight"],
        example: r#""product_id":1,"guarantee_weight":"100","collateral_weight":"50""#,
        required: &["product_id"],
        field_types: &[
            "guarantee_weight decimal The percentage of guarantors' held savings that counts",
            "collateral_weight decimal The percentage of pledged collateral that counts",
            "group_weight decimal The percentage of the principal that a liable group covers",
        ],
    }
    /// Confirms that one account owes another an amount by a due date.
    ConfirmReceivable "confirm_receivable" Lend AboveAmount {
        action: receivable!(ReceivableAction::Confirm { amount, .. }) => amount.get(),
        area: Receivables, routing: Account,
        fields: &[
            "debtor_account_id", "supplier_account_id", "amount", "due_on", "penalty_rate",
            "overdue_product_id",
        ],
        example: r#""id":200,"debtor_account_id":1,"supplier_account_id":2,"amount":"9000","due_on":"2026-06-30""#,
        required: &["id", "debtor_account_id", "supplier_account_id", "amount", "due_on"],
        field_types: &[
            "id id The receivable's id, which is also the idempotency key",
            "supplier_account_id id The first holder",
            "penalty_rate decimal The rate on overdue amounts, in percent per year",
            "overdue_product_id id The loan product that takes over overdue amounts",
        ],
    }
    /// Assigns part of a receivable.
    PassReceivable "pass_receivable" Pay AboveAmount {
        action: receivable!(ReceivableAction::Pass(assignment)) => assignment.amount.get(),
        area: Receivables, routing: Receivable,
        fields: &["receivable_id", "debtor_account_id", "from_account_id", "to_account_id", "amount", "recourse"],
        example: r#""id":201,"receivable_id":200,"from_account_id":2,"to_account_id":3,"amount":"1000""#,
        note: "debtor_account_id is optional",
        required: &["id", "receivable_id", "from_account_id", "to_account_id", "amount"],
    }
    /// Sells a part of a receivable.
    SellReceivable "sell_receivable" Lend AboveAmount {
        // `Settle` is the second step of a sale across shards. Only the cluster itself submits it.
        action: receivable!(step @ (ReceivableAction::Sell { .. } | ReceivableAction::Settle { .. }))
            => step.assignment().map_or(0, |assignment| assignment.amount.get()),
        area: Receivables, routing: Receivable,
        fields: &[
            "receivable_id", "debtor_account_id", "from_account_id", "to_account_id", "amount", "price",
            "recourse",
        ],
        example: r#""id":202,"receivable_id":200,"from_account_id":2,"to_account_id":3,"amount":"1000","price":"990""#,
        note: "debtor_account_id is optional",
        required: &["id", "receivable_id", "from_account_id", "to_account_id", "amount", "price"],
        field_types: &["price money The amount that the buyer pays"],
    }
}

    } };
}
