//! The request for each operation, in the JSON of `fen exec`: its prerequisites, the operation itself, and
//! its reversal.
//!
//! [`actions_for_command`], [`actions_for_agreement`] and [`actions_for_loan_event`] map everything that the log
//! can carry to operations, so a new command or event does not compile until it is listed there.

use super::fixture::{EXCHANGE_DOLLAR_AMOUNT, OPERATION_AMOUNT, PREREQUISITE_ID, TESTED_OPERATION_ID};
use super::*;
use fen_book::agreement::command::AgreementAction;
use fen_book::loan::order::LoanAction;
use fen_book::receivables::order::ReceivableAction;
use fen_book::reversal::reversal_id;
use fen_terms::Day;

/// Returns the operations that exercise a command.
fn actions_for_command(command: &Command<'_>) -> &'static [CustomerAction] {
    match command {
        Command::CreateTransfers(_) | Command::CreateTransfersWithBalances(_) => &[
            CustomerAction::Pay,
            CustomerAction::MoveToOwnAccount,
            CustomerAction::Withdraw,
            CustomerAction::Exchange,
            CustomerAction::Reserve,
            CustomerAction::PaidByBank,
            CustomerAction::PaidByShop,
            CustomerAction::Post,
            CustomerAction::Void,
            CustomerAction::ReversePayment,
            CustomerAction::EnterLate,
        ],
        Command::EndChains(_) => &[CustomerAction::PostChain],
        Command::CreateAccounts(_) => &[CustomerAction::OpenAccount],
        Command::OpenAccounts(_) => &[CustomerAction::OpenWithBalance],
        Command::SetLimits(_) => &[CustomerAction::SetLimit],
        Command::Pulse => &[CustomerAction::ExpireReservation],
        // Agreement and loan commands each have their own operation, below. The others are not customer or
        // staff operations; payment files are executed through the operations above.
        Command::Agreements(_)
        | Command::Loans(_)
        | Command::Batch(_)
        | Command::Behave(_)
        | Command::Caller(_)
        | Command::Unreadable { .. } => &[],
    }
}

fn actions_for_agreement(operation: &AgreementAction) -> &'static [CustomerAction] {
    match operation {
        AgreementAction::OpenDeposit { .. } => &[CustomerAction::OpenDeposit],
        AgreementAction::CloseDeposit => &[CustomerAction::CloseDeposit],
        AgreementAction::Reactivate => &[CustomerAction::Reactivate],
        AgreementAction::ValueTransfer { .. } => &[CustomerAction::ValueTransfer],
        AgreementAction::SetSweep(_) => &[CustomerAction::SetSweep],
        AgreementAction::EndSweep => &[CustomerAction::EndSweep],
        // Collections move no money. The book's tests combine microfinance with payments, holds and reversals.
        AgreementAction::Collections(_) | AgreementAction::Microfinance(_) => &[],
        AgreementAction::SetRule(_) => &[CustomerAction::SetRule],
        AgreementAction::EndRule => &[CustomerAction::EndRule],
        AgreementAction::Hold { .. } => &[CustomerAction::Hold],
        AgreementAction::Release { .. } => &[CustomerAction::Release],
        AgreementAction::SetCustomer(_) => &[CustomerAction::SetCustomer],
        AgreementAction::Decide(_) => &[CustomerAction::RecordDecision],
        AgreementAction::WithdrawConsent { .. } => &[CustomerAction::WithdrawConsent],
        AgreementAction::ClosePeriod { .. } => &[CustomerAction::ClosePeriod],
        AgreementAction::ReopenPeriod { .. } => &[CustomerAction::ReopenPeriod],
        AgreementAction::SetExchangeRate { .. } => &[CustomerAction::SetExchangeRate],
        AgreementAction::Receivable(order) => match &order.act {
            ReceivableAction::Confirm { .. } => &[CustomerAction::ConfirmClaim],
            ReceivableAction::Pass(_) => &[CustomerAction::TransferClaimPart],
            ReceivableAction::Sell { .. } => &[
                CustomerAction::BuyClaimPart,
                CustomerAction::SellClaimPart,
                CustomerAction::ReversePurchase,
                CustomerAction::ReverseSale,
            ],
            // Internal: the cluster issues it for each of the above that crosses shards.
            ReceivableAction::Settle { .. } => &[],
        },
    }
}

fn actions_for_loan_event(operation: &LoanAction) -> &'static [CustomerAction] {
    match operation {
        LoanAction::OpenLine(_) => &[CustomerAction::OpenCreditLine],
        // A migration posts to no customer's account.
        LoanAction::Migrate(_) => &[],
        LoanAction::Disburse(_) => &[CustomerAction::Disburse, CustomerAction::DisburseBackdated],
        LoanAction::Repay { .. } => {
            &[CustomerAction::Repay, CustomerAction::RepayBackdated, CustomerAction::RepayAhead]
        }
        LoanAction::Prepay { .. } => &[CustomerAction::Prepay],
        LoanAction::Charge { .. } => &[CustomerAction::Charge],
        LoanAction::Waive { .. } => &[CustomerAction::Waive],
        LoanAction::Reverse { .. } => &[CustomerAction::ReverseRepayment],
        LoanAction::Chargeback { .. } => &[CustomerAction::ChargeBack],
        LoanAction::Refund { .. } => &[CustomerAction::Refund],
        LoanAction::Reschedule(_) => &[CustomerAction::Reschedule],
        LoanAction::ChargeOff => &[CustomerAction::ChargeOff],
        LoanAction::WriteOff => &[CustomerAction::WriteOff],
        LoanAction::Recover { .. } => &[CustomerAction::Recover],
        LoanAction::Sell { .. } | LoanAction::SellAt { .. } => &[CustomerAction::SellLoan],
        LoanAction::WaiveDebt { .. } => &[CustomerAction::WaiveDebt],
        LoanAction::Settle { .. } => &[CustomerAction::SettleLoan],
    }
}

/// Returns the requests that set up an operation's prerequisites, in execution order.
pub(super) fn prerequisite_requests(operation: CustomerAction) -> Vec<String> {
    let paid = || payment_request(PREREQUISITE_ID, "ANNA", "SHOP", "");
    let reserved = |seconds: u32| {
        payment_request(
            PREREQUISITE_ID,
            "ANNA",
            "SHOP",
            &format!(r#","flags":["pending"],"timeout":{seconds}"#),
        )
    };
    let annas_claim = || confirm_receivable_request(70, "MILL", "ANNA");
    let shops_claim = || confirm_receivable_request(71, "MILL", "SHOP");
    let open_second_deposit = || r#"{"op":"open_deposit","account_id":"SECOND","product_id":300}"#.to_owned();
    let repaid = || loan_event_request(PREREQUISITE_ID, "repay", r#""amount":"100""#);
    match operation {
        CustomerAction::Post | CustomerAction::PostChain | CustomerAction::Void => vec![reserved(0)],
        CustomerAction::ExpireReservation => vec![reserved(50)],
        CustomerAction::ReversePayment | CustomerAction::ValueTransfer => vec![paid()],
        CustomerAction::BuyClaimPart => vec![shops_claim()],
        CustomerAction::ReversePurchase => {
            vec![shops_claim(), receivable_sale_request(PREREQUISITE_ID, 71, "SHOP", "ANNA")]
        }
        CustomerAction::SellClaimPart | CustomerAction::TransferClaimPart => vec![annas_claim()],
        CustomerAction::ReverseSale => {
            vec![annas_claim(), receivable_sale_request(PREREQUISITE_ID, 70, "ANNA", "BANK")]
        }
        CustomerAction::Repay
        | CustomerAction::RepayBackdated
        | CustomerAction::Prepay
        | CustomerAction::Charge
        | CustomerAction::Reschedule
        | CustomerAction::ChargeOff
        | CustomerAction::WriteOff
        | CustomerAction::WaiveDebt
        | CustomerAction::SettleLoan
        | CustomerAction::SellLoan => vec![disbursement_request()],
        CustomerAction::RepayAhead => {
            vec![disbursement_request().replacen('{', r#"{"first_due_on":"2027-01-05","#, 1)]
        }
        CustomerAction::ReverseRepayment | CustomerAction::ChargeBack => {
            vec![disbursement_request(), repaid()]
        }
        CustomerAction::Refund => {
            vec![disbursement_request(), loan_event_request(PREREQUISITE_ID, "repay", r#""amount":"20000""#)]
        }
        CustomerAction::Recover => {
            vec![disbursement_request(), loan_event_request(PREREQUISITE_ID, "write_off", "")]
        }
        CustomerAction::Waive => vec![
            disbursement_request(),
            loan_event_request(PREREQUISITE_ID, "charge", r#""kind":"fee","amount":"5""#),
        ],
        CustomerAction::SetSweep => vec![open_second_deposit()],
        CustomerAction::EndSweep => vec![open_second_deposit(), request_for(CustomerAction::SetSweep)],
        CustomerAction::Pay
        | CustomerAction::MoveToOwnAccount
        | CustomerAction::Withdraw
        | CustomerAction::Exchange
        | CustomerAction::Reserve
        | CustomerAction::PaidByBank
        | CustomerAction::PaidByShop
        | CustomerAction::OpenWithBalance
        | CustomerAction::Disburse
        | CustomerAction::DisburseBackdated
        | CustomerAction::OpenCreditLine
        | CustomerAction::OpenAccount
        | CustomerAction::SetLimit
        | CustomerAction::OpenDeposit
        | CustomerAction::CloseDeposit
        | CustomerAction::Reactivate
        | CustomerAction::SetRule
        | CustomerAction::EndRule
        | CustomerAction::Hold
        | CustomerAction::Release
        | CustomerAction::SetCustomer
        | CustomerAction::RecordDecision
        | CustomerAction::WithdrawConsent
        | CustomerAction::ClosePeriod
        | CustomerAction::ReopenPeriod
        | CustomerAction::SetExchangeRate
        | CustomerAction::EnterLate
        | CustomerAction::ConfirmClaim => Vec::new(),
    }
}

/// Returns the request for an operation. Expiry happens by the passage of time instead.
#[allow(clippy::too_many_lines, reason = "one match arm per operation")]
pub(super) fn request_for(operation: CustomerAction) -> String {
    let hundred = r#""amount":"100""#;
    let backdated_day = Day::parse("2025-12-20").unwrap().number().cast_unsigned();
    let line = match operation {
        CustomerAction::Pay => return payment_request(TESTED_OPERATION_ID, "ANNA", "SHOP", ""),
        CustomerAction::MoveToOwnAccount => {
            return payment_request(TESTED_OPERATION_ID, "ANNA", "SECOND", "");
        }
        CustomerAction::Withdraw => return payment_request(TESTED_OPERATION_ID, "ANNA", "BANK", ""),
        CustomerAction::Exchange => {
            return currency_exchange_request(
                [TESTED_OPERATION_ID, TESTED_OPERATION_ID + 1],
                ["ANNA", "BANK", "DOLLAR_POSITION", "DOLLARS"],
                ["", ""],
            );
        }
        CustomerAction::Reserve => {
            return payment_request(TESTED_OPERATION_ID, "ANNA", "SHOP", r#","flags":["pending"]"#);
        }
        CustomerAction::BuyClaimPart => {
            return receivable_sale_request(TESTED_OPERATION_ID, 71, "SHOP", "ANNA");
        }
        CustomerAction::PaidByBank => return payment_request(TESTED_OPERATION_ID, "BANK", "ANNA", ""),
        CustomerAction::PaidByShop => return payment_request(TESTED_OPERATION_ID, "SHOP", "ANNA", ""),
        CustomerAction::SellClaimPart => {
            return receivable_sale_request(TESTED_OPERATION_ID, 70, "ANNA", "BANK");
        }
        CustomerAction::EnterLate => {
            return payment_request(
                TESTED_OPERATION_ID,
                "BANK",
                "POOL",
                &format!(r#","code":9903,"user_data_32":{backdated_day}"#),
            )
            .replace(r#""code":1,"#, "");
        }
        CustomerAction::ReversePayment => return payment_reversal_request(PREREQUISITE_ID, "ANNA", "SHOP"),
        CustomerAction::ReversePurchase => {
            return receivable_sale_request(reversal_id_of(PREREQUISITE_ID), 71, "ANNA", "SHOP");
        }
        CustomerAction::ReverseSale => {
            return receivable_sale_request(reversal_id_of(PREREQUISITE_ID), 70, "BANK", "ANNA");
        }
        CustomerAction::ReverseRepayment => {
            return loan_event_request(TESTED_OPERATION_ID, "reverse", r#""event_id":"1000""#);
        }
        CustomerAction::Repay | CustomerAction::RepayAhead => {
            return loan_event_request(TESTED_OPERATION_ID, "repay", hundred);
        }
        CustomerAction::RepayBackdated => {
            return loan_event_request(
                TESTED_OPERATION_ID,
                "repay",
                r#""amount":"100","effective_on":"2025-12-20""#,
            );
        }
        CustomerAction::Prepay => return loan_event_request(TESTED_OPERATION_ID, "prepay", hundred),
        CustomerAction::Recover => return loan_event_request(TESTED_OPERATION_ID, "recover", hundred),
        CustomerAction::ChargeBack => return loan_event_request(TESTED_OPERATION_ID, "chargeback", hundred),
        CustomerAction::Refund => return loan_event_request(TESTED_OPERATION_ID, "refund", hundred),
        CustomerAction::Charge => {
            return loan_event_request(TESTED_OPERATION_ID, "charge", r#""kind":"fee","amount":"5""#);
        }
        CustomerAction::Waive => {
            return loan_event_request(TESTED_OPERATION_ID, "waive", r#""kind":"fee","amount":"5""#);
        }
        CustomerAction::Reschedule => {
            return loan_event_request(TESTED_OPERATION_ID, "reschedule", r#""periods":8"#);
        }
        CustomerAction::ChargeOff => return loan_event_request(TESTED_OPERATION_ID, "charge_off", ""),
        CustomerAction::WriteOff => return loan_event_request(TESTED_OPERATION_ID, "write_off", ""),
        CustomerAction::WaiveDebt => {
            return loan_event_request(
                TESTED_OPERATION_ID,
                "waive_debt",
                r#""kind":"principal","amount":"5""#,
            );
        }
        CustomerAction::SettleLoan => return loan_event_request(TESTED_OPERATION_ID, "settle", hundred),
        CustomerAction::SellLoan => return loan_event_request(TESTED_OPERATION_ID, "sell", r#""owner":"4""#),
        CustomerAction::ConfirmClaim => return confirm_receivable_request(72, "ANNA", "SHOP"),
        CustomerAction::Disburse => {
            r#"{"op":"disburse","id":"2000","loan_id":"901","product_id":"8","account_id":"ANNA","amount":"100"}"#
        }
        CustomerAction::DisburseBackdated => {
            r#"{"op":"disburse","id":"2000","loan_id":"901","product_id":"8","account_id":"ANNA","amount":"100",
                "effective_on":"2025-12-20"}"#
        }
        CustomerAction::OpenCreditLine => {
            r#"{"op":"open_line","id":"2000","loan_id":"901","product_id":"8","account_id":"ANNA","amount":"100"}"#
        }
        CustomerAction::OpenWithBalance => {
            r#"{"op":"create_accounts","events":[{"id":"THIRD","ledger":156,"code":1,"opening_balance":
                {"side":"credit","amount":"100","contra_account_id":"BANK","transfer_id":"2000"}}]}"#
        }
        CustomerAction::OpenAccount => {
            r#"{"op":"create_accounts","events":[{"id":"THIRD","ledger":156,"code":1}]}"#
        }
        CustomerAction::SetLimit => r#"{"op":"set_limits","events":[{"account_id":"SECOND","limit":"100"}]}"#,
        CustomerAction::Post => {
            r#"{"op":"create_transfers","events":[{"id":"2000","pending_id":"1000","amount":"100","flags":["post_pending_transfer"]}]}"#
        }
        CustomerAction::Void | CustomerAction::ExpireReservation => {
            r#"{"op":"create_transfers","events":[{"id":"2000","pending_id":"1000","flags":["void_pending_transfer"]}]}"#
        }
        CustomerAction::PostChain => {
            r#"{"op":"post_pending_chains","events":[{"id":"2000","pending_id":"1000"}]}"#
        }
        CustomerAction::OpenDeposit => r#"{"op":"open_deposit","account_id":"SECOND","product_id":300}"#,
        CustomerAction::CloseDeposit => r#"{"op":"close_deposit","account_id":"ANNA"}"#,
        CustomerAction::Reactivate => r#"{"op":"reactivate_deposit","account_id":"ANNA"}"#,
        CustomerAction::ValueTransfer => {
            r#"{"op":"value_transfer","account_id":"ANNA","transfer_id":"1000","value_on":"2026-01-21"}"#
        }
        CustomerAction::SetSweep => {
            r#"{"op":"set_sweep","account_id":"ANNA","to":"SECOND","ceiling":"10000000"}"#
        }
        CustomerAction::EndSweep => r#"{"op":"end_sweep","account_id":"ANNA"}"#,
        CustomerAction::SetRule => r#"{"op":"set_rule","account_id":"SECOND","total_max":"5"}"#,
        CustomerAction::EndRule => r#"{"op":"end_rule","account_id":"ANNA"}"#,
        CustomerAction::Hold => r#"{"op":"hold","account_id":"SECOND","reference":6,"amount":"5"}"#,
        CustomerAction::Release => r#"{"op":"release","account_id":"ANNA","reference":5}"#,
        CustomerAction::SetCustomer => {
            r#"{"op":"set_customer","account_id":"ANNA","state":"active","ledger":156,"level":3}"#
        }
        CustomerAction::RecordDecision => {
            r#"{"op":"record_decision","id":"17","account_id":"ANNA","decision":"refuse","scale":"points","score":"440",
                "ledger":156,"model":"HASH","policy":"HASH","features":"HASH","hash":"HASH"}"#
        }
        CustomerAction::WithdrawConsent => r#"{"op":"withdraw_consent","account_id":"ANNA","consent":"9"}"#,
        CustomerAction::ClosePeriod => r#"{"op":"close_period","through":"2025-11-30"}"#,
        CustomerAction::SetExchangeRate => {
            r#"{"op":"set_exchange_rate","ledger":826,"base_ledger":156,"from":"2026-01-01","rate":"9.5"}"#
        }
        CustomerAction::ReopenPeriod => r#"{"op":"reopen_period","from":"2025-11-30"}"#,
        CustomerAction::TransferClaimPart => {
            r#"{"op":"pass_receivable","id":"2000","receivable_id":"70","debtor_account_id":"MILL","from_account_id":"ANNA",
                "to_account_id":"SHOP","amount":"100"}"#
        }
    };
    line.to_owned()
}

/// Returns the request that reverses an operation, if it is reversible.
#[allow(clippy::wildcard_enum_match_arm, reason = "the other operations have no reversal")]
pub(super) fn reversal_request(operation: CustomerAction) -> Option<String> {
    Some(match operation {
        CustomerAction::Pay | CustomerAction::Post | CustomerAction::PostChain => {
            payment_reversal_request(TESTED_OPERATION_ID, "ANNA", "SHOP")
        }
        CustomerAction::MoveToOwnAccount => payment_reversal_request(TESTED_OPERATION_ID, "ANNA", "SECOND"),
        CustomerAction::Withdraw => payment_reversal_request(TESTED_OPERATION_ID, "ANNA", "BANK"),
        CustomerAction::Exchange => {
            let references = [TESTED_OPERATION_ID, TESTED_OPERATION_ID + 1]
                .map(|paid| format!(r#","user_data_128":"{paid}""#));
            let parties = ["BANK", "ANNA", "DOLLARS", "DOLLAR_POSITION"];
            currency_exchange_request(
                [TESTED_OPERATION_ID, TESTED_OPERATION_ID + 1].map(reversal_id_of),
                parties,
                [&references[0], &references[1]],
            )
        }
        CustomerAction::PaidByBank => payment_reversal_request(TESTED_OPERATION_ID, "BANK", "ANNA"),
        CustomerAction::PaidByShop => payment_reversal_request(TESTED_OPERATION_ID, "SHOP", "ANNA"),
        CustomerAction::OpenWithBalance => payment_reversal_request(TESTED_OPERATION_ID, "BANK", "THIRD"),
        CustomerAction::BuyClaimPart => {
            receivable_sale_request(reversal_id_of(TESTED_OPERATION_ID), 71, "ANNA", "SHOP")
        }
        CustomerAction::SellClaimPart => {
            receivable_sale_request(reversal_id_of(TESTED_OPERATION_ID), 70, "BANK", "ANNA")
        }
        CustomerAction::Disburse | CustomerAction::DisburseBackdated => {
            loan_event_request(3_001, "reverse", r#""event_id":"2000""#).replace("\"900\"", "\"901\"")
        }
        CustomerAction::ChargeBack
        | CustomerAction::Refund
        | CustomerAction::Repay
        | CustomerAction::RepayBackdated
        | CustomerAction::RepayAhead
        | CustomerAction::Prepay
        | CustomerAction::SettleLoan
        | CustomerAction::Recover => loan_event_request(3_001, "reverse", r#""event_id":"2000""#),
        // A backdated entry is corrected by another entry, a reservation is released, a reversal is final,
        // and an operation that moves no money is undone by a new command.
        _ => return None,
    })
}

fn reversal_id_of(payment: u128) -> u128 {
    reversal_id(TransferId::new(payment)).get()
}

fn payment_request(id: u128, from: &str, to: &str, extra_fields: &str) -> String {
    format!(
        r#"{{"op":"create_transfers","events":[{{"id":"{id}","debit_account_id":"{from}","credit_account_id":"{to}",
            "amount":"{OPERATION_AMOUNT}","ledger":156,"code":1{extra_fields}}}]}}"#
    )
}

/// Builds an atomic exchange: yuan from the first account to the second, and dollars from the third to the
/// fourth.
fn currency_exchange_request(
    ids: [u128; 2],
    [payer, payee, from, to]: [&str; 4],
    extra_fields: [&str; 2],
) -> String {
    format!(
        r#"{{"op":"create_transfers","events":[
            {{"id":"{}","debit_account_id":"{payer}","credit_account_id":"{payee}","amount":"{OPERATION_AMOUNT}","ledger":156,"code":1,"flags":["linked"]{}}},
            {{"id":"{}","debit_account_id":"{from}","credit_account_id":"{to}","amount":"{EXCHANGE_DOLLAR_AMOUNT}","ledger":840,"code":1{}}}]}}"#,
        ids[0], extra_fields[0], ids[1], extra_fields[1]
    )
}

/// Builds a payment's reversal, as `fen reverse` does.
fn payment_reversal_request(payment: u128, from: &str, to: &str) -> String {
    payment_request(reversal_id_of(payment), to, from, &format!(r#","user_data_128":"{payment}""#))
}

fn confirm_receivable_request(id: u128, debtor: &str, supplier: &str) -> String {
    format!(
        r#"{{"op":"confirm_receivable","id":"{id}","debtor_account_id":"{debtor}","supplier_account_id":"{supplier}",
            "amount":"1000","due_on":"2026-12-31"}}"#
    )
}

/// Builds the sale of a part at face value, so that the bank earns no discount on it.
fn receivable_sale_request(id: u128, receivable: u128, from: &str, to: &str) -> String {
    format!(
        r#"{{"op":"sell_receivable","id":"{id}","receivable_id":"{receivable}","debtor_account_id":"MILL",
            "from_account_id":"{from}","to_account_id":"{to}","amount":"{OPERATION_AMOUNT}","price":"{OPERATION_AMOUNT}"}}"#
    )
}

fn disbursement_request() -> String {
    r#"{"op":"disburse","id":"3000","loan_id":"900","product_id":"8","account_id":"ANNA","amount":"10000",
        "effective_on":"2025-12-05"}"#
        .to_owned()
}

fn loan_event_request(id: u128, event: &str, fields: &str) -> String {
    let comma = if fields.is_empty() { "" } else { "," };
    format!(r#"{{"op":"{event}","id":"{id}","loan_id":"900"{comma}{fields}}}"#)
}

#[test]
#[allow(clippy::wildcard_enum_match_arm, reason = "every operation is one of these commands")]
fn every_request_maps_to_its_operation() {
    let fixture = OperationFixture::new(ShardTopology::OneBook, false);
    for operation in ACTIONS {
        let mapped: Vec<CustomerAction> = match fixture.parse(&request_for(*operation)) {
            _ if *operation == CustomerAction::ExpireReservation => {
                actions_for_command(&Command::Pulse).to_vec()
            }
            ExecCommand::CreateTransfers(events) => {
                actions_for_command(&Command::CreateTransfers(&events)).to_vec()
            }
            ExecCommand::CreateAccounts(events) => {
                actions_for_command(&Command::CreateAccounts(&events)).to_vec()
            }
            ExecCommand::CreateAccountsWithOpening(events) => {
                actions_for_command(&Command::OpenAccounts(&events)).to_vec()
            }
            ExecCommand::SetLimits(events) => actions_for_command(&Command::SetLimits(&events)).to_vec(),
            ExecCommand::PostPendingChains(events) => {
                actions_for_command(&Command::EndChains(&events)).to_vec()
            }
            ExecCommand::Agreements(_, commands) => actions_for_agreement(&commands[0].act).to_vec(),
            ExecCommand::LoanEvents(_, events) => {
                actions_for_loan_event(&events[0].clone().into_command().act).to_vec()
            }
            other => panic!("{operation:?}: {other:?}"),
        };
        assert!(mapped.contains(operation), "the request for {operation:?} maps to {mapped:?}");
    }
}
