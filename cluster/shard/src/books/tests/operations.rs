//! **A table-driven test of every operation under every condition**, on one book, on two shards, and across a
//! shard split.
//!
//! [`ACTIONS`] lists the operations that the bank supports. [`EXPECTED_STATUS_RULES`] lists the conditions that
//! block them, with the relevant rule from the manual (`docs/accounts.md`, `receivables.md`, `loans.md`,
//! `deposits.md`). An operation that matches no row succeeds. [`expected_changes`] gives the expected effect on all
//! parties. None of this is recorded from a run.
//!
//! After each cell, the operation is sent again, which must have no effect. If it is reversible, it is
//! reversed, which must restore the earlier state. All views of history must then agree (`history_views`). A
//! new command or operation of the book does not compile until it has an entry here or a reason for having
//! none (`requests`).

use super::*;
use CustomerCondition::{
    AccountClosed, AtBalanceMax, AtDayMax, AtOwedMax, AtTotalMax, Blocked, CustomerClosed, Deceased, Dormant,
    Empty, Held, MonthClosed,
};
use OperationKind::{
    IncomingPayment, LoanDisbursement, LoanRepayment, OutgoingPayment, PostOrVoidReservation,
};
use fixture::{EXCHANGE_DOLLAR_AMOUNT, OPERATION_AMOUNT, ObservedState, OperationFixture};

mod backdated;
mod bank_initiated;
mod fixture;
mod history_views;
mod requests;
mod sequences;

macro_rules! acts {
    ($($(#[$doc:meta])* $act:ident: $kind:ident,)*) => {
        /// An operation requested from the bank.
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        enum CustomerAction {
            $($(#[$doc])* $act,)*
        }

        const ACTIONS: &[CustomerAction] = &[$(CustomerAction::$act,)*];

        impl CustomerAction {
            fn kind(self) -> OperationKind {
                match self {
                    $(Self::$act => OperationKind::$kind,)*
                }
            }
        }
    };
}

/// The category of an operation. Operations of one kind follow the same rules.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum OperationKind {
    /// Anna initiates an outgoing payment now, so her state and limits are checked.
    OutgoingPayment,
    /// She receives money from another party.
    IncomingPayment,
    /// A previously authorised reservation is posted or released.
    PostOrVoidReservation,
    /// The bank reverses an earlier operation on its own authority.
    Reversal,
    /// She receives loan funds.
    LoanDisbursement,
    /// She repays a loan, which is an existing obligation.
    LoanRepayment,
    /// No money moves.
    NonMonetary,
}

acts! {
    /// Anna pays the shop.
    Pay: OutgoingPayment,
    /// She moves money to her other account.
    MoveToOwnAccount: OutgoingPayment,
    /// She withdraws cash from the bank's own account.
    Withdraw: OutgoingPayment,
    /// She buys dollars from the bank: two transfers that form one operation.
    Exchange: OutgoingPayment,
    /// She reserves money for the shop.
    Reserve: OutgoingPayment,
    /// She buys part of the receivable that the mill owes the shop.
    BuyClaimPart: OutgoingPayment,
    /// She repays loan instalments that are due next year.
    RepayAhead: OutgoingPayment,
    /// The bank pays her.
    PaidByBank: IncomingPayment,
    /// The shop pays her.
    PaidByShop: IncomingPayment,
    /// The bank buys part of the receivable that the mill owes her.
    SellClaimPart: IncomingPayment,
    /// The bank opens a third account for her, with a balance.
    OpenWithBalance: IncomingPayment,
    /// Her reservation is posted.
    Post: PostOrVoidReservation,
    /// Her reservation is posted together with its entire chain.
    PostChain: PostOrVoidReservation,
    /// Her reservation is voided.
    Void: PostOrVoidReservation,
    /// Her reservation expires.
    ExpireReservation: PostOrVoidReservation,
    /// Her payment to the shop is reversed.
    ReversePayment: Reversal,
    /// Her purchase of part of a receivable is reversed, and the part returns to the shop.
    ReversePurchase: Reversal,
    /// Her sale of part of a receivable is reversed, and the part returns to her.
    ReverseSale: Reversal,
    /// A repayment is reversed.
    ReverseRepayment: Reversal,
    Disburse: LoanDisbursement,
    /// A loan backdated to last December.
    DisburseBackdated: LoanDisbursement,
    /// Her bank charges a repayment back.
    ChargeBack: LoanDisbursement,
    /// Her overpayment is refunded.
    Refund: LoanDisbursement,
    Repay: LoanRepayment,
    /// A repayment backdated to last December, before the latest event.
    RepayBackdated: LoanRepayment,
    Prepay: LoanRepayment,
    /// A recovery on a loan that was written off.
    Recover: LoanRepayment,
    /// A negotiated settlement, of which she pays the agreed part.
    SettleLoan: LoanRepayment,
    OpenCreditLine: NonMonetary,
    Charge: NonMonetary,
    Waive: NonMonetary,
    Reschedule: NonMonetary,
    ChargeOff: NonMonetary,
    WriteOff: NonMonetary,
    SellLoan: NonMonetary,
    WaiveDebt: NonMonetary,
    OpenAccount: NonMonetary,
    SetLimit: NonMonetary,
    OpenDeposit: NonMonetary,
    CloseDeposit: NonMonetary,
    Reactivate: NonMonetary,
    ValueTransfer: NonMonetary,
    SetSweep: NonMonetary,
    EndSweep: NonMonetary,
    SetRule: NonMonetary,
    EndRule: NonMonetary,
    Hold: NonMonetary,
    Release: NonMonetary,
    SetCustomer: NonMonetary,
    RecordDecision: NonMonetary,
    WithdrawConsent: NonMonetary,
    /// Last November is closed to value dating.
    ClosePeriod: NonMonetary,
    /// Last November is reopened.
    ReopenPeriod: NonMonetary,
    SetExchangeRate: NonMonetary,
    /// The bank posts an entry with a value date in last December.
    EnterLate: NonMonetary,
    /// Anna confirms a receivable that she owes the shop.
    ConfirmClaim: NonMonetary,
    /// She assigns part of the receivable that the mill owes her.
    TransferClaimPart: NonMonetary,
}

/// Anna's state at the time of the operation. Her earlier reservations and payments were allowed when they
/// were made.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum CustomerCondition {
    /// No restrictions apply.
    Unrestricted,
    /// Several days have been closed by one command.
    DaysClosedAtOnce,
    /// Last December no longer accepts value dates.
    MonthClosed,
    /// A reservation has closed her account.
    AccountClosed,
    /// She is no longer a customer.
    CustomerClosed,
    /// Her account has been inactive for longer than its product allows.
    Dormant,
    Blocked,
    Deceased,
    /// A court order holds her entire balance.
    Held,
    /// She has spent her entire balance.
    Empty,
    /// She is overdrawn within her overdraft limit.
    Overdrawn,
    /// Her overdraft would allow more debt, but her customer limits do not.
    AtOwedMax,
    /// Her limits are in dollars and are used up.
    LimitsInDollars,
    /// She has reached her daily payment limit.
    AtDayMax,
    /// She has reached her maximum balance.
    AtBalanceMax,
    /// She has reached the total allowed by her account's spending rule.
    AtTotalMax,
}

const CUSTOMER_CONDITIONS: [CustomerCondition; 16] = [
    CustomerCondition::Unrestricted,
    CustomerCondition::DaysClosedAtOnce,
    MonthClosed,
    AccountClosed,
    CustomerClosed,
    Dormant,
    Blocked,
    Deceased,
    Held,
    Empty,
    CustomerCondition::Overdrawn,
    AtOwedMax,
    CustomerCondition::LimitsInDollars,
    AtDayMax,
    AtBalanceMax,
    AtTotalMax,
];

/// The distribution of Anna, the shop and the mill over shards.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ShardTopology {
    OneBook,
    TwoShards,
    /// A split separates them between the setup and the operation.
    SplitMidway,
}

/// A row of the table: the expected status and its reason.
#[derive(Debug)]
struct ExpectedStatusRule {
    /// The conditions to which the row applies. Empty means all.
    customer_conditions: &'static [CustomerCondition],
    operation_kinds: &'static [OperationKind],
    operations: &'static [CustomerAction],
    status: &'static str,
    /// The expected status if the shop and Anna are on different shards.
    cross_shard_status: &'static str,
    reason: &'static str,
}

type CustomerConditions = &'static [CustomerCondition];

/// Creates a row for all operations of the given kinds.
const fn rule_for_kinds(
    customer_conditions: CustomerConditions,
    operation_kinds: &'static [OperationKind],
    status: &'static str,
    reason: &'static str,
) -> ExpectedStatusRule {
    ExpectedStatusRule {
        customer_conditions,
        operation_kinds,
        operations: &[],
        status,
        cross_shard_status: status,
        reason,
    }
}

/// Creates a row for specific operations. Such exceptions must precede the row for their kind.
const fn rule_for_actions(
    customer_conditions: CustomerConditions,
    operations: &'static [CustomerAction],
    status: &'static str,
    reason: &'static str,
) -> ExpectedStatusRule {
    ExpectedStatusRule {
        customer_conditions,
        operation_kinds: &[],
        operations,
        status,
        cross_shard_status: status,
        reason,
    }
}

impl ExpectedStatusRule {
    const fn with_cross_shard_status(self, status: &'static str) -> Self {
        Self { cross_shard_status: status, ..self }
    }
}

/// The table. The first matching row applies, and an operation that matches none succeeds.
const EXPECTED_STATUS_RULES: &[ExpectedStatusRule] = &[
    // Payments.
    rule_for_actions(
        &[AccountClosed],
        &[CustomerAction::RepayAhead],
        "account_already_closed",
        "a closed account accepts only the void of its closing transfer",
    ),
    rule_for_actions(
        &[AtOwedMax],
        &[CustomerAction::RepayAhead],
        "created",
        "her total debt does not change",
    ),
    rule_for_actions(
        &[AtDayMax, AtOwedMax],
        &[CustomerAction::MoveToOwnAccount],
        "created",
        "transfers between her own accounts are exempt",
    ),
    rule_for_actions(
        &[CustomerClosed],
        &[CustomerAction::BuyClaimPart],
        "customer_is_closed",
        "a closed customer cannot start anything new",
    )
    .with_cross_shard_status("exceeds_credits"),
    rule_for_kinds(&[CustomerClosed, Empty], &[OutgoingPayment], "exceeds_credits", "she has no funds"),
    rule_for_kinds(
        &[AccountClosed],
        &[OutgoingPayment],
        "debit_account_already_closed",
        "a closed account accepts only the void of its closing transfer",
    ),
    rule_for_kinds(
        &[Dormant],
        &[OutgoingPayment],
        "debit_account_is_dormant",
        "a dormant account can receive but not pay",
    ),
    rule_for_kinds(
        &[Blocked, Deceased],
        &[OutgoingPayment],
        "customer_may_not_pay",
        "a blocked or deceased customer can receive but not pay",
    ),
    rule_for_kinds(&[Held], &[OutgoingPayment], "exceeds_holds", "held funds cannot be moved"),
    rule_for_kinds(
        &[AtDayMax],
        &[OutgoingPayment],
        "exceeds_customer_day_max",
        "limits count her payments to others",
    ),
    rule_for_kinds(
        &[AtOwedMax],
        &[OutgoingPayment],
        "exceeds_customer_owed_max",
        "limits count her debt on all accounts and loans",
    ),
    rule_for_kinds(
        &[AtTotalMax],
        &[OutgoingPayment],
        "exceeds_total_max",
        "a spending rule covers all payments from the account",
    ),
    rule_for_actions(
        &[AccountClosed],
        &[CustomerAction::OpenWithBalance],
        "created",
        "it is a different account",
    ),
    rule_for_kinds(
        &[AccountClosed],
        &[IncomingPayment],
        "credit_account_already_closed",
        "a closed account accepts only the void of its closing transfer",
    ),
    rule_for_kinds(
        &[CustomerClosed],
        &[IncomingPayment],
        "customer_is_closed",
        "a closed customer cannot receive payments either",
    ),
    rule_for_kinds(
        &[AtBalanceMax],
        &[IncomingPayment],
        "exceeds_customer_balance_max",
        "her combined balance is capped",
    ),
    // Parts of receivables are a means of payment. Their holder is checked on the shard of the holder's
    // account.
    rule_for_actions(
        &[Dormant],
        &[CustomerAction::SellClaimPart, CustomerAction::TransferClaimPart],
        "debit_account_is_dormant",
        "a dormant account can receive but not pay",
    )
    .with_cross_shard_status("created"),
    rule_for_actions(
        &[Blocked, Deceased],
        &[CustomerAction::SellClaimPart, CustomerAction::TransferClaimPart],
        "customer_may_not_pay",
        "a customer who may not pay may not assign a receivable",
    )
    .with_cross_shard_status("created"),
    rule_for_actions(
        &[Held],
        &[CustomerAction::SellClaimPart, CustomerAction::TransferClaimPart],
        "exceeds_holds",
        "all of her assets are held",
    )
    .with_cross_shard_status("created"),
    // Reservations.
    rule_for_actions(
        &[AccountClosed],
        &[CustomerAction::Post, CustomerAction::PostChain],
        "debit_account_already_closed",
        "a closed account accepts only the void of its closing transfer",
    ),
    // Reversals are not blocked by limits, rules, holds or customer states.
    rule_for_actions(
        &[AccountClosed],
        &[CustomerAction::ReversePayment, CustomerAction::ReversePurchase],
        "credit_account_already_closed",
        "only a closed account or insufficient funds block a reversal",
    ),
    rule_for_actions(
        &[AccountClosed],
        &[CustomerAction::ReverseSale],
        "debit_account_already_closed",
        "only a closed account or insufficient funds block a reversal",
    ),
    rule_for_actions(
        &[Empty],
        &[CustomerAction::ReverseSale],
        "exceeds_credits",
        "only a closed account or insufficient funds block a reversal",
    ),
    rule_for_actions(
        &[CustomerClosed],
        &[CustomerAction::ReversePayment],
        "customer_is_closed",
        "a closed customer cannot receive payments either",
    ),
    // Loans.
    rule_for_actions(
        &[MonthClosed],
        &[CustomerAction::DisburseBackdated, CustomerAction::RepayBackdated, CustomerAction::EnterLate],
        "period_is_closed",
        "nothing can be backdated into a closed month",
    ),
    rule_for_actions(
        &[AccountClosed],
        &[CustomerAction::OpenCreditLine, CustomerAction::ReverseRepayment],
        "account_already_closed",
        "a closed account accepts only the void of its closing transfer",
    ),
    rule_for_kinds(
        &[AccountClosed],
        &[LoanDisbursement, LoanRepayment],
        "account_already_closed",
        "a closed account accepts only the void of its closing transfer",
    ),
    rule_for_kinds(&[CustomerClosed, Empty], &[LoanRepayment], "exceeds_credits", "she has no funds"),
    rule_for_actions(
        &[CustomerClosed, Blocked, Deceased],
        &[CustomerAction::Disburse, CustomerAction::DisburseBackdated, CustomerAction::OpenCreditLine],
        "customer_may_not_borrow",
        "a blocked, deceased or closed customer cannot borrow",
    ),
    rule_for_actions(
        &[AtOwedMax],
        &[CustomerAction::Disburse, CustomerAction::DisburseBackdated],
        "exceeds_customer_owed_max",
        "limits count her debt on all accounts and loans",
    ),
    // Agreements.
    rule_for_actions(
        &[CustomerClosed],
        &[CustomerAction::OpenDeposit, CustomerAction::ConfirmClaim],
        "customer_is_closed",
        "a closed customer cannot start anything new",
    ),
    rule_for_actions(
        &[Blocked, Deceased],
        &[CustomerAction::ConfirmClaim],
        "customer_may_not_pay",
        "a customer who may not pay may not commit to a payment",
    ),
    rule_for_actions(
        &[Dormant],
        &[CustomerAction::ConfirmClaim],
        "debit_account_is_dormant",
        "a commitment is checked like a payment",
    ),
    rule_for_actions(
        &[Held],
        &[CustomerAction::ConfirmClaim],
        "exceeds_holds",
        "a commitment is checked like a payment",
    ),
    rule_for_actions(
        &[AtDayMax],
        &[CustomerAction::ConfirmClaim],
        "exceeds_customer_day_max",
        "a commitment is checked like a payment",
    ),
    rule_for_actions(
        &[AtOwedMax],
        &[CustomerAction::ConfirmClaim],
        "exceeds_customer_owed_max",
        "a commitment is checked like a payment",
    ),
    rule_for_actions(
        &[AtTotalMax],
        &[CustomerAction::ConfirmClaim],
        "exceeds_total_max",
        "a commitment is checked like a payment",
    ),
    rule_for_actions(
        &[CustomerClosed],
        &[CustomerAction::CloseDeposit],
        "exists",
        "closing the customer closed her deposit",
    ),
    rule_for_actions(
        &[CustomerClosed],
        &[CustomerAction::Reactivate, CustomerAction::ValueTransfer],
        "deposit_not_found",
        "closing the customer closed her deposit",
    ),
    rule_for_actions(
        &[Dormant],
        &[CustomerAction::CloseDeposit],
        "deposit_is_dormant",
        "the customer must reactivate the account first",
    ),
    rule_for_actions(&[Dormant], &[CustomerAction::Reactivate], "created", "this is the operation's purpose"),
    rule_for_actions(&[], &[CustomerAction::Reactivate], "exists", "she is not dormant"),
    rule_for_actions(&[], &[CustomerAction::ValueTransfer], "exists", "it already has that value date"),
    rule_for_actions(&[Held], &[CustomerAction::Release], "created", "this is the operation's purpose"),
    rule_for_actions(&[], &[CustomerAction::Release], "hold_not_found", "there is no hold"),
    rule_for_actions(
        &[MonthClosed],
        &[CustomerAction::ClosePeriod],
        "exists",
        "closing December also closed November",
    ),
    rule_for_actions(
        &[MonthClosed],
        &[CustomerAction::ReopenPeriod],
        "created",
        "this is the operation's purpose",
    ),
    rule_for_actions(&[], &[CustomerAction::ReopenPeriod], "period_is_not_closed", "no month is closed"),
];

/// Returns the expected status and the rule behind it.
fn expected_status_and_rule(
    operation: CustomerAction,
    condition: CustomerCondition,
    topology: ShardTopology,
) -> (&'static str, &'static str) {
    // The only operation that is not supported across shards: see docs/limits.md.
    if operation == CustomerAction::PostChain && topology != ShardTopology::OneBook {
        return ("pending_transfer_not_found", "chains cannot span shards");
    }
    let applies = |rule: &&ExpectedStatusRule| {
        let condition_matches =
            rule.customer_conditions.is_empty() || rule.customer_conditions.contains(&condition);
        condition_matches
            && (rule.operation_kinds.contains(&operation.kind()) || rule.operations.contains(&operation))
    };
    let rule = EXPECTED_STATUS_RULES.iter().find(applies);
    rule.map_or(("created", "no rule blocks it"), |rule| {
        (if topology == ShardTopology::OneBook { rule.status } else { rule.cross_shard_status }, rule.reason)
    })
}

/// Returns the effects of a successful operation. Anna's payments always count towards her account's spending
/// rule, and payments to others also count towards her limits. Released or reversed amounts no longer count
/// as spent. A rule that was set after a payment does not include it.
fn expected_changes(operation: CustomerAction, condition: CustomerCondition) -> ObservedState {
    const SIGNED_AMOUNT: i128 = OPERATION_AMOUNT.cast_signed();
    const RECEIVABLE_AMOUNT: i128 = 1_000;
    const USD: i128 = EXCHANGE_DOLLAR_AMOUNT.cast_signed();
    let none = ObservedState::default();
    let payment = ObservedState {
        customer_balance: -SIGNED_AMOUNT,
        payments_this_year: SIGNED_AMOUNT,
        spending_rule_usage: (SIGNED_AMOUNT, 1),
        ..none
    };
    let spent_reversal = if condition == AtTotalMax { (0, 0) } else { (-SIGNED_AMOUNT, -1) };
    let unspent =
        ObservedState { payments_this_year: -SIGNED_AMOUNT, spending_rule_usage: spent_reversal, ..none };
    let reversal = ObservedState { customer_balance: SIGNED_AMOUNT, shop_balance: -SIGNED_AMOUNT, ..unspent };
    match operation {
        CustomerAction::Pay => ObservedState { shop_balance: SIGNED_AMOUNT, ..payment },
        CustomerAction::MoveToOwnAccount => ObservedState {
            customer_balance: -SIGNED_AMOUNT,
            second_account_balance: SIGNED_AMOUNT,
            spending_rule_usage: (SIGNED_AMOUNT, 1),
            ..none
        },
        CustomerAction::Withdraw => ObservedState { bank_balance: SIGNED_AMOUNT, ..payment },
        CustomerAction::Exchange => {
            ObservedState { bank_balance: SIGNED_AMOUNT, usd_balance: USD, ..payment }
        }
        CustomerAction::Reserve => {
            ObservedState { customer_balance: 0, reserved_amount: SIGNED_AMOUNT, ..payment }
        }
        CustomerAction::BuyClaimPart => {
            ObservedState { shop_balance: SIGNED_AMOUNT, receivable_parts_total: SIGNED_AMOUNT, ..payment }
        }
        CustomerAction::RepayAhead => payment,
        // A commitment counts when it is made, not when it falls due.
        CustomerAction::ConfirmClaim => ObservedState {
            payments_this_year: RECEIVABLE_AMOUNT,
            spending_rule_usage: (RECEIVABLE_AMOUNT, 1),
            ..none
        },
        CustomerAction::PaidByBank => {
            ObservedState { customer_balance: SIGNED_AMOUNT, bank_balance: -SIGNED_AMOUNT, ..none }
        }
        CustomerAction::PaidByShop => {
            ObservedState { customer_balance: SIGNED_AMOUNT, shop_balance: -SIGNED_AMOUNT, ..none }
        }
        CustomerAction::SellClaimPart => ObservedState {
            customer_balance: SIGNED_AMOUNT,
            bank_balance: -SIGNED_AMOUNT,
            receivable_parts_total: -SIGNED_AMOUNT,
            ..none
        },
        CustomerAction::OpenWithBalance | CustomerAction::EnterLate => {
            ObservedState { bank_balance: -SIGNED_AMOUNT, ..none }
        }
        CustomerAction::Post | CustomerAction::PostChain => ObservedState {
            customer_balance: -SIGNED_AMOUNT,
            shop_balance: SIGNED_AMOUNT,
            reserved_amount: -SIGNED_AMOUNT,
            ..none
        },
        CustomerAction::Void | CustomerAction::ExpireReservation => {
            ObservedState { reserved_amount: -SIGNED_AMOUNT, ..unspent }
        }
        CustomerAction::ReversePayment => reversal,
        CustomerAction::ReversePurchase => {
            ObservedState { receivable_parts_total: -SIGNED_AMOUNT, ..reversal }
        }
        CustomerAction::ReverseSale => ObservedState {
            customer_balance: -SIGNED_AMOUNT,
            bank_balance: SIGNED_AMOUNT,
            receivable_parts_total: SIGNED_AMOUNT,
            ..none
        },
        // Disbursements and repayments that are due do not count towards limits.
        CustomerAction::Disburse
        | CustomerAction::DisburseBackdated
        | CustomerAction::ChargeBack
        | CustomerAction::Refund
        | CustomerAction::ReverseRepayment => ObservedState { customer_balance: SIGNED_AMOUNT, ..none },
        CustomerAction::Repay
        | CustomerAction::RepayBackdated
        | CustomerAction::Prepay
        | CustomerAction::Recover
        | CustomerAction::SettleLoan => ObservedState { customer_balance: -SIGNED_AMOUNT, ..none },
        CustomerAction::TransferClaimPart => ObservedState { receivable_parts_total: -SIGNED_AMOUNT, ..none },
        CustomerAction::OpenCreditLine
        | CustomerAction::Charge
        | CustomerAction::Waive
        | CustomerAction::Reschedule
        | CustomerAction::ChargeOff
        | CustomerAction::WriteOff
        | CustomerAction::SellLoan
        | CustomerAction::WaiveDebt
        | CustomerAction::OpenAccount
        | CustomerAction::SetLimit
        | CustomerAction::OpenDeposit
        | CustomerAction::CloseDeposit
        | CustomerAction::Reactivate
        | CustomerAction::ValueTransfer
        | CustomerAction::SetSweep
        | CustomerAction::EndSweep
        | CustomerAction::SetRule
        | CustomerAction::EndRule
        | CustomerAction::Hold
        | CustomerAction::Release
        | CustomerAction::SetCustomer
        | CustomerAction::RecordDecision
        | CustomerAction::WithdrawConsent
        | CustomerAction::ClosePeriod
        | CustomerAction::SetExchangeRate
        | CustomerAction::ReopenPeriod => none,
    }
}

fn check_expected_status_table(topology: ShardTopology, anna_moves: bool) {
    for condition in CUSTOMER_CONDITIONS {
        for operation in ACTIONS.iter().copied() {
            let mut cluster = OperationFixture::new(topology, anna_moves);
            cluster.set_up_prerequisites(operation);
            if !cluster.establish_condition(condition, operation) {
                continue;
            }
            if topology == ShardTopology::SplitMidway {
                cluster.bank.split_shard(|_| ());
            }
            let (status, reason) = expected_status_and_rule(operation, condition, topology);
            let cell =
                format!("{operation:?}, {condition:?}, {topology:?}, Anna moves: {anna_moves}; {reason}");
            let (before, ledger) = (cluster.observe_in_yuan(condition), cluster.net_balances());
            assert_eq!(cluster.execute(operation), status, "{cell}");
            let succeeded = status == "created";
            let after = if succeeded { before + expected_changes(operation, condition) } else { before };
            // These operations change how her usage is reported, not her past payments.
            let resets = matches!(
                operation,
                CustomerAction::SetRule | CustomerAction::EndRule | CustomerAction::SetCustomer
            ) && succeeded;
            if !resets {
                assert_eq!(cluster.observe_in_yuan(condition), after, "{cell}");
            }
            let after = if resets { cluster.observe_in_yuan(condition) } else { after };

            let retry_status = cluster.execute(operation);
            // Setting a limit is declarative and always succeeds. In the dollar case, other limits were set
            // in between to read her state.
            let is_repeatable =
                matches!(operation, CustomerAction::ExpireReservation | CustomerAction::SetLimit)
                    || operation == CustomerAction::SetCustomer
                        && condition == CustomerCondition::LimitsInDollars;
            assert!(retry_status != "created" || is_repeatable, "{cell}, again");
            assert_eq!(cluster.observe_in_yuan(condition), after, "{cell}, retry: {retry_status}");

            if succeeded && condition != AccountClosed && cluster.reverse_operation(operation, &cell) {
                let residual = if operation.kind() == PostOrVoidReservation {
                    expected_changes(CustomerAction::Void, condition)
                } else {
                    ObservedState::default()
                };
                assert_eq!(cluster.observe_in_yuan(condition), before + residual, "{cell}, reversed");
                assert_eq!(cluster.net_balances(), ledger, "{cell}, reversed for all parties");
            }
            cluster.assert_consistent(&cell);
        }
    }
}

#[test]
fn operation_status_matrix_holds_on_one_shard() {
    check_expected_status_table(ShardTopology::OneBook, false);
}

#[test]
fn operation_status_matrix_holds_on_two_shards() {
    check_expected_status_table(ShardTopology::TwoShards, false);
    check_expected_status_table(ShardTopology::TwoShards, true);
}

#[test]
fn operation_status_matrix_holds_across_a_split() {
    check_expected_status_table(ShardTopology::SplitMidway, false);
    check_expected_status_table(ShardTopology::SplitMidway, true);
}
