//! The request for each operation, in the JSON of `fen exec`: its prerequisites, the operation itself, and
//! its reversal.
//!
//! [`of_command`], [`of_agreement`] and [`of_loan_event`] map everything that the log can carry to
//! operations, so a new command or event does not compile until it is listed there.

use super::fixture::{BEFORE, DOLLARS, NOW, SUM};
use super::*;
use fen_book::agreement::command::AgreementAction;
use fen_book::loan::order::LoanAction;
use fen_book::receivables::order::ReceivableAction;
use fen_book::reversal::reversal_id;
use fen_terms::Day;

/// Returns the operations that exercise a command.
fn of_command(command: &Command<'_>) -> &'static [Act] {
    match command {
        Command::CreateTransfers(_) | Command::CreateTransfersWithBalances(_) => &[
            Act::Pay,
            Act::MoveOwn,
            Act::Withdraw,
            Act::Exchange,
            Act::Reserve,
            Act::PaidByBank,
            Act::PaidByShop,
            Act::Post,
            Act::Void,
            Act::TakeBackPayment,
            Act::EnterLate,
        ],
        Command::EndChains(_) => &[Act::PostChain],
        Command::CreateAccounts(_) => &[Act::OpenAccount],
        Command::OpenAccounts(_) => &[Act::OpenWithBalance],
        Command::SetLimits(_) => &[Act::SetLimit],
        Command::Pulse => &[Act::Lapse],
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

fn of_agreement(operation: &AgreementAction) -> &'static [Act] {
    match operation {
        AgreementAction::OpenDeposit { .. } => &[Act::OpenDeposit],
        AgreementAction::CloseDeposit => &[Act::CloseDeposit],
        AgreementAction::Reactivate => &[Act::Reactivate],
        AgreementAction::ValueTransfer { .. } => &[Act::ValueTransfer],
        AgreementAction::SetSweep(_) => &[Act::SetSweep],
        AgreementAction::EndSweep => &[Act::EndSweep],
        // Collections move no money. The book's tests combine microfinance with payments, holds and reversals.
        AgreementAction::Collections(_) | AgreementAction::Microfinance(_) => &[],
        AgreementAction::SetRule(_) => &[Act::SetRule],
        AgreementAction::EndRule => &[Act::EndRule],
        AgreementAction::Hold { .. } => &[Act::Hold],
        AgreementAction::Release { .. } => &[Act::Release],
        AgreementAction::SetCustomer(_) => &[Act::SetCustomer],
        AgreementAction::Decide(_) => &[Act::RecordDecision],
        AgreementAction::WithdrawConsent { .. } => &[Act::WithdrawConsent],
        AgreementAction::ClosePeriod { .. } => &[Act::ClosePeriod],
        AgreementAction::ReopenPeriod { .. } => &[Act::ReopenPeriod],
        AgreementAction::Receivable(order) => match &order.act {
            ReceivableAction::Confirm { .. } => &[Act::ConfirmClaim],
            ReceivableAction::Pass(_) => &[Act::PassPart],
            ReceivableAction::Sell { .. } => {
                &[Act::BuyPart, Act::SellPart, Act::TakeBackPurchase, Act::TakeBackSale]
            }
            // Internal: the cluster issues it for each of the above that crosses shards.
            ReceivableAction::Settle { .. } => &[],
        },
    }
}

fn of_loan_event(operation: &LoanAction) -> &'static [Act] {
    match operation {
        LoanAction::OpenLine(_) => &[Act::OpenLine],
        LoanAction::Disburse(_) => &[Act::Lend, Act::LendLate],
        LoanAction::Repay { .. } => &[Act::Repay, Act::RepayLate, Act::RepayAhead],
        LoanAction::Prepay { .. } => &[Act::Prepay],
        LoanAction::Charge { .. } => &[Act::Charge],
        LoanAction::Waive { .. } => &[Act::Waive],
        LoanAction::Reverse { .. } => &[Act::TakeBackRepayment],
        LoanAction::Chargeback { .. } => &[Act::ChargeBack],
        LoanAction::Refund { .. } => &[Act::Refund],
        LoanAction::Reschedule(_) => &[Act::Reschedule],
        LoanAction::ChargeOff => &[Act::ChargeOff],
        LoanAction::WriteOff => &[Act::WriteOff],
        LoanAction::Recover { .. } => &[Act::Recover],
        LoanAction::Sell { .. } | LoanAction::SellAt { .. } => &[Act::SellLoan],
        LoanAction::WaiveDebt { .. } => &[Act::WaiveDebt],
        LoanAction::Settle { .. } => &[Act::SettleLoan],
    }
}

/// Returns the requests that set up an operation's prerequisites, in execution order.
pub(super) fn prerequisites(operation: Act) -> Vec<String> {
    let paid = || pay(BEFORE, "ANNA", "SHOP", "");
    let reserved =
        |seconds: u32| pay(BEFORE, "ANNA", "SHOP", &format!(r#","flags":["pending"],"timeout":{seconds}"#));
    let annas_claim = || claim(70, "MILL", "ANNA");
    let shops_claim = || claim(71, "MILL", "SHOP");
    let open_second_deposit = || r#"{"op":"open_deposit","account_id":"SECOND","product_id":300}"#.to_owned();
    let repaid = || loan(BEFORE, "repay", r#""amount":"100""#);
    match operation {
        Act::Post | Act::PostChain | Act::Void => vec![reserved(0)],
        Act::Lapse => vec![reserved(50)],
        Act::TakeBackPayment | Act::ValueTransfer => vec![paid()],
        Act::BuyPart => vec![shops_claim()],
        Act::TakeBackPurchase => vec![shops_claim(), sale(BEFORE, 71, "SHOP", "ANNA")],
        Act::SellPart | Act::PassPart => vec![annas_claim()],
        Act::TakeBackSale => vec![annas_claim(), sale(BEFORE, 70, "ANNA", "BANK")],
        Act::Repay
        | Act::RepayLate
        | Act::Prepay
        | Act::Charge
        | Act::Reschedule
        | Act::ChargeOff
        | Act::WriteOff
        | Act::WaiveDebt
        | Act::SettleLoan
        | Act::SellLoan => vec![disbursement()],
        Act::RepayAhead => vec![disbursement().replacen('{', r#"{"first_due_on":"2027-01-05","#, 1)],
        Act::TakeBackRepayment | Act::ChargeBack => vec![disbursement(), repaid()],
        Act::Refund => vec![disbursement(), loan(BEFORE, "repay", r#""amount":"20000""#)],
        Act::Recover => vec![disbursement(), loan(BEFORE, "write_off", "")],
        Act::Waive => vec![disbursement(), loan(BEFORE, "charge", r#""kind":"fee","amount":"5""#)],
        Act::SetSweep => vec![open_second_deposit()],
        Act::EndSweep => vec![open_second_deposit(), request_for(Act::SetSweep)],
        Act::Pay
        | Act::MoveOwn
        | Act::Withdraw
        | Act::Exchange
        | Act::Reserve
        | Act::PaidByBank
        | Act::PaidByShop
        | Act::OpenWithBalance
        | Act::Lend
        | Act::LendLate
        | Act::OpenLine
        | Act::OpenAccount
        | Act::SetLimit
        | Act::OpenDeposit
        | Act::CloseDeposit
        | Act::Reactivate
        | Act::SetRule
        | Act::EndRule
        | Act::Hold
        | Act::Release
        | Act::SetCustomer
        | Act::RecordDecision
        | Act::WithdrawConsent
        | Act::ClosePeriod
        | Act::ReopenPeriod
        | Act::EnterLate
        | Act::ConfirmClaim => Vec::new(),
    }
}

/// Returns the request for an operation. Expiry happens by the passage of time instead.
#[allow(clippy::too_many_lines, reason = "one match arm per operation")]
pub(super) fn request_for(operation: Act) -> String {
    let hundred = r#""amount":"100""#;
    let backdated_day = Day::parse("2025-12-20").unwrap().number().cast_unsigned();
    let line = match operation {
        Act::Pay => return pay(NOW, "ANNA", "SHOP", ""),
        Act::MoveOwn => return pay(NOW, "ANNA", "SECOND", ""),
        Act::Withdraw => return pay(NOW, "ANNA", "BANK", ""),
        Act::Exchange => {
            return exchange([NOW, NOW + 1], ["ANNA", "BANK", "DOLLAR_POSITION", "DOLLARS"], ["", ""]);
        }
        Act::Reserve => return pay(NOW, "ANNA", "SHOP", r#","flags":["pending"]"#),
        Act::BuyPart => return sale(NOW, 71, "SHOP", "ANNA"),
        Act::PaidByBank => return pay(NOW, "BANK", "ANNA", ""),
        Act::PaidByShop => return pay(NOW, "SHOP", "ANNA", ""),
        Act::SellPart => return sale(NOW, 70, "ANNA", "BANK"),
        Act::EnterLate => {
            return pay(NOW, "BANK", "POOL", &format!(r#","code":9903,"user_data_32":{backdated_day}"#))
                .replace(r#""code":1,"#, "");
        }
        Act::TakeBackPayment => return reverse_payment(BEFORE, "ANNA", "SHOP"),
        Act::TakeBackPurchase => return sale(reversal(BEFORE), 71, "ANNA", "SHOP"),
        Act::TakeBackSale => return sale(reversal(BEFORE), 70, "BANK", "ANNA"),
        Act::TakeBackRepayment => return loan(NOW, "reverse", r#""event_id":"1000""#),
        Act::Repay | Act::RepayAhead => return loan(NOW, "repay", hundred),
        Act::RepayLate => return loan(NOW, "repay", r#""amount":"100","effective_on":"2025-12-20""#),
        Act::Prepay => return loan(NOW, "prepay", hundred),
        Act::Recover => return loan(NOW, "recover", hundred),
        Act::ChargeBack => return loan(NOW, "chargeback", hundred),
        Act::Refund => return loan(NOW, "refund", hundred),
        Act::Charge => return loan(NOW, "charge", r#""kind":"fee","amount":"5""#),
        Act::Waive => return loan(NOW, "waive", r#""kind":"fee","amount":"5""#),
        Act::Reschedule => return loan(NOW, "reschedule", r#""periods":8"#),
        Act::ChargeOff => return loan(NOW, "charge_off", ""),
        Act::WriteOff => return loan(NOW, "write_off", ""),
        Act::WaiveDebt => return loan(NOW, "waive_debt", r#""kind":"principal","amount":"5""#),
        Act::SettleLoan => return loan(NOW, "settle", hundred),
        Act::SellLoan => return loan(NOW, "sell", r#""owner":"4""#),
        Act::ConfirmClaim => return claim(72, "ANNA", "SHOP"),
        Act::Lend => {
            r#"{"op":"disburse","id":"2000","loan_id":"901","product_id":"8","account_id":"ANNA","amount":"100"}"#
        }
        Act::LendLate => {
            r#"{"op":"disburse","id":"2000","loan_id":"901","product_id":"8","account_id":"ANNA","amount":"100",
                "effective_on":"2025-12-20"}"#
        }
        Act::OpenLine => {
            r#"{"op":"open_line","id":"2000","loan_id":"901","product_id":"8","account_id":"ANNA","amount":"100"}"#
        }
        Act::OpenWithBalance => {
            r#"{"op":"create_accounts","events":[{"id":"THIRD","ledger":156,"code":1,"opening_balance":
                {"side":"credit","amount":"100","contra_account_id":"BANK","transfer_id":"2000"}}]}"#
        }
        Act::OpenAccount => r#"{"op":"create_accounts","events":[{"id":"THIRD","ledger":156,"code":1}]}"#,
        Act::SetLimit => r#"{"op":"set_limits","events":[{"account_id":"SECOND","limit":"100"}]}"#,
        Act::Post => {
            r#"{"op":"create_transfers","events":[{"id":"2000","pending_id":"1000","amount":"100","flags":["post_pending_transfer"]}]}"#
        }
        Act::Void | Act::Lapse => {
            r#"{"op":"create_transfers","events":[{"id":"2000","pending_id":"1000","flags":["void_pending_transfer"]}]}"#
        }
        Act::PostChain => r#"{"op":"post_pending_chains","events":[{"id":"2000","pending_id":"1000"}]}"#,
        Act::OpenDeposit => r#"{"op":"open_deposit","account_id":"SECOND","product_id":300}"#,
        Act::CloseDeposit => r#"{"op":"close_deposit","account_id":"ANNA"}"#,
        Act::Reactivate => r#"{"op":"reactivate_deposit","account_id":"ANNA"}"#,
        Act::ValueTransfer => {
            r#"{"op":"value_transfer","account_id":"ANNA","transfer_id":"1000","value_on":"2026-01-21"}"#
        }
        Act::SetSweep => r#"{"op":"set_sweep","account_id":"ANNA","to":"SECOND","ceiling":"10000000"}"#,
        Act::EndSweep => r#"{"op":"end_sweep","account_id":"ANNA"}"#,
        Act::SetRule => r#"{"op":"set_rule","account_id":"SECOND","total_max":"5"}"#,
        Act::EndRule => r#"{"op":"end_rule","account_id":"ANNA"}"#,
        Act::Hold => r#"{"op":"hold","account_id":"SECOND","reference":6,"amount":"5"}"#,
        Act::Release => r#"{"op":"release","account_id":"ANNA","reference":5}"#,
        Act::SetCustomer => {
            r#"{"op":"set_customer","account_id":"ANNA","state":"active","ledger":156,"level":3}"#
        }
        Act::RecordDecision => {
            r#"{"op":"record_decision","id":"17","account_id":"ANNA","decision":"refuse","scale":"points","score":"440",
                "ledger":156,"model":"HASH","policy":"HASH","features":"HASH","hash":"HASH"}"#
        }
        Act::WithdrawConsent => r#"{"op":"withdraw_consent","account_id":"ANNA","consent":"9"}"#,
        Act::ClosePeriod => r#"{"op":"close_period","through":"2025-11-30"}"#,
        Act::ReopenPeriod => r#"{"op":"reopen_period","from":"2025-11-30"}"#,
        Act::PassPart => {
            r#"{"op":"pass_receivable","id":"2000","receivable_id":"70","debtor_account_id":"MILL","from_account_id":"ANNA",
                "to_account_id":"SHOP","amount":"100"}"#
        }
    };
    line.to_owned()
}

/// Returns the request that reverses an operation, if it is reversible.
#[allow(clippy::wildcard_enum_match_arm, reason = "the other operations have no reversal")]
pub(super) fn reversal_request(operation: Act) -> Option<String> {
    Some(match operation {
        Act::Pay | Act::Post | Act::PostChain => reverse_payment(NOW, "ANNA", "SHOP"),
        Act::MoveOwn => reverse_payment(NOW, "ANNA", "SECOND"),
        Act::Withdraw => reverse_payment(NOW, "ANNA", "BANK"),
        Act::Exchange => {
            let references = [NOW, NOW + 1].map(|paid| format!(r#","user_data_128":"{paid}""#));
            let parties = ["BANK", "ANNA", "DOLLARS", "DOLLAR_POSITION"];
            exchange([NOW, NOW + 1].map(reversal), parties, [&references[0], &references[1]])
        }
        Act::PaidByBank => reverse_payment(NOW, "BANK", "ANNA"),
        Act::PaidByShop => reverse_payment(NOW, "SHOP", "ANNA"),
        Act::OpenWithBalance => reverse_payment(NOW, "BANK", "THIRD"),
        Act::BuyPart => sale(reversal(NOW), 71, "ANNA", "SHOP"),
        Act::SellPart => sale(reversal(NOW), 70, "BANK", "ANNA"),
        Act::Lend | Act::LendLate => {
            loan(3_001, "reverse", r#""event_id":"2000""#).replace("\"900\"", "\"901\"")
        }
        Act::ChargeBack
        | Act::Refund
        | Act::Repay
        | Act::RepayLate
        | Act::RepayAhead
        | Act::Prepay
        | Act::SettleLoan
        | Act::Recover => loan(3_001, "reverse", r#""event_id":"2000""#),
        // A backdated entry is corrected by another entry, a reservation is released, a reversal is final,
        // and an operation that moves no money is undone by a new command.
        _ => return None,
    })
}

fn reversal(payment: u128) -> u128 {
    reversal_id(TransferId::new(payment)).get()
}

fn pay(id: u128, from: &str, to: &str, extra_fields: &str) -> String {
    format!(
        r#"{{"op":"create_transfers","events":[{{"id":"{id}","debit_account_id":"{from}","credit_account_id":"{to}",
            "amount":"{SUM}","ledger":156,"code":1{extra_fields}}}]}}"#
    )
}

/// Builds an atomic exchange: yuan from the first account to the second, and dollars from the third to the
/// fourth.
fn exchange(ids: [u128; 2], [payer, payee, from, to]: [&str; 4], extra_fields: [&str; 2]) -> String {
    format!(
        r#"{{"op":"create_transfers","events":[
            {{"id":"{}","debit_account_id":"{payer}","credit_account_id":"{payee}","amount":"{SUM}","ledger":156,"code":1,"flags":["linked"]{}}},
            {{"id":"{}","debit_account_id":"{from}","credit_account_id":"{to}","amount":"{DOLLARS}","ledger":840,"code":1{}}}]}}"#,
        ids[0], extra_fields[0], ids[1], extra_fields[1]
    )
}

/// Builds a payment's reversal, as `fen reverse` does.
fn reverse_payment(payment: u128, from: &str, to: &str) -> String {
    pay(reversal(payment), to, from, &format!(r#","user_data_128":"{payment}""#))
}

fn claim(id: u128, debtor: &str, supplier: &str) -> String {
    format!(
        r#"{{"op":"confirm_receivable","id":"{id}","debtor_account_id":"{debtor}","supplier_account_id":"{supplier}",
            "amount":"1000","due_on":"2026-12-31"}}"#
    )
}

/// Builds the sale of a part at face value, so that the bank earns no discount on it.
fn sale(id: u128, receivable: u128, from: &str, to: &str) -> String {
    format!(
        r#"{{"op":"sell_receivable","id":"{id}","receivable_id":"{receivable}","debtor_account_id":"MILL",
            "from_account_id":"{from}","to_account_id":"{to}","amount":"{SUM}","price":"{SUM}"}}"#
    )
}

fn disbursement() -> String {
    r#"{"op":"disburse","id":"3000","loan_id":"900","product_id":"8","account_id":"ANNA","amount":"10000",
        "effective_on":"2025-12-05"}"#
        .to_owned()
}

fn loan(id: u128, event: &str, fields: &str) -> String {
    let comma = if fields.is_empty() { "" } else { "," };
    format!(r#"{{"op":"{event}","id":"{id}","loan_id":"900"{comma}{fields}}}"#)
}

#[test]
#[allow(clippy::wildcard_enum_match_arm, reason = "every operation is one of these commands")]
fn every_request_maps_to_its_operation() {
    let fixture = Fixture::new(Topology::OneBook, false);
    for operation in ACTS {
        let mapped: Vec<Act> = match fixture.parse(&request_for(*operation)) {
            _ if *operation == Act::Lapse => of_command(&Command::Pulse).to_vec(),
            ExecCommand::CreateTransfers(events) => of_command(&Command::CreateTransfers(&events)).to_vec(),
            ExecCommand::CreateAccounts(events) => of_command(&Command::CreateAccounts(&events)).to_vec(),
            ExecCommand::OpenAccounts(events) => of_command(&Command::OpenAccounts(&events)).to_vec(),
            ExecCommand::SetLimits(events) => of_command(&Command::SetLimits(&events)).to_vec(),
            ExecCommand::PostPendingChains(events) => of_command(&Command::EndChains(&events)).to_vec(),
            ExecCommand::Agreements(_, commands) => of_agreement(&commands[0].act).to_vec(),
            ExecCommand::Loans(_, events) => of_loan_event(&events[0].clone().into_command().act).to_vec(),
            other => panic!("{operation:?}: {other:?}"),
        };
        assert!(mapped.contains(operation), "the request for {operation:?} maps to {mapped:?}");
    }
}
