//! Tests of the ledger's own postings to deposits. They follow from the terms, so they cannot be reversed or
//! given another value date, and an account that rejects them does not block day-end.

use super::{Bank, CASH, SAVINGS, day, terms};
use fen_book::agreement::command::AgreementAction;
use fen_book::agreement::status::AgreementStatus as Status;
use fen_book::deposit::product::{DepositRole, deposit_control_account};
use fen_book::deposit::{ACCRUED_CODE, CHARGES_CODE, INTEREST_CODE};
use fen_book::reversal::reversal_id;
use fen_book::{Amount, Behaviour, Transfer, TransferFlags, TransferId};
use fen_deposits::{Compounding, PostingEvery};

#[test]
fn bank_postings_cannot_be_reversed_or_revalued() {
    let mut bank = Bank::new();
    bank.charges.monthly = Amount::new(500);
    assert_eq!(bank.put_product(&terms(PostingEvery::Month, Compounding::None)), Status::Created);
    assert_eq!(bank.open(day("2026-01-01"), false), Status::Created);
    bank.deposit_or_withdraw(1_000_000);
    bank.advance_to(day("2026-03-03"));
    let payable = deposit_control_account(5, DepositRole::InterestPayable);
    let before = [SAVINGS, payable].map(|account| bank.balance(account));
    for code in [ACCRUED_CODE, INTEREST_CODE, CHARGES_CODE] {
        let records = &bank.book.journal_tail().open_chunk().records;
        let posted = *records.iter().rfind(|record| record.code.get() == code).unwrap();
        let reversal = Transfer {
            id: reversal_id(posted.id),
            debit_account_id: posted.credit_account_id,
            credit_account_id: posted.debit_account_id,
            amount: posted.amount,
            user_data_128: posted.id.get(),
            ..Transfer::default()
        };
        assert_eq!(bank.send(reversal), "takes_back_the_banks_own", "{code}");
        let value_on = day("2026-02-10");
        let action = AgreementAction::ValueTransfer { transfer_id: posted.id, value_on, correction: None };
        let is_on_the_account = code != ACCRUED_CODE;
        let expected =
            if is_on_the_account { Status::TransferIsTheBanksOwn } else { Status::TransferNotFound };
        assert_eq!(bank.apply_agreement(SAVINGS, action), expected, "{code}");
    }
    assert_eq!([SAVINGS, payable].map(|account| bank.balance(account)), before);
}

#[test]
fn closed_control_account_does_not_block_day_end() {
    for version in [Behaviour::V4, Behaviour::NEWEST] {
        let mut bank = Bank::with_behaviour(version);
        bank.put_product(&terms(PostingEvery::Month, Compounding::WhenPosted));
        bank.open(day("2026-01-01"), false);
        bank.deposit_or_withdraw(1_000_000);
        bank.advance_to(day("2026-01-03"));
        // 10,000.00 at 3.65 % earns 1.00 a day.
        let payable = deposit_control_account(5, DepositRole::InterestPayable);
        assert_eq!(bank.balance(payable), 200);
        let closing = Transfer {
            id: TransferId::new(900),
            debit_account_id: CASH,
            credit_account_id: payable,
            flags: TransferFlags::PENDING.with(TransferFlags::CLOSING_CREDIT),
            ..Transfer::default()
        };
        assert_eq!(bank.send(closing), "created");
        bank.advance_to(day("2026-01-06"));
        assert_eq!(bank.balance(payable), 200);
        let (pending_id, flags) = (closing.id, TransferFlags::VOID_PENDING_TRANSFER);
        let reopening = Transfer { id: TransferId::new(901), pending_id, flags, ..Transfer::default() };
        assert_eq!(bank.send(reopening), "created");
        bank.advance_to(day("2026-01-07"));
        assert_eq!(
            bank.balance(payable),
            600,
            "interest accrued in the meantime is posted with the next day"
        );
    }
}

/// 10,000.00 deposited on 1 February at 3.65 % earns 28.00 by the end of the month. Valued on the 15th, it
/// earns only 14.00.
#[test]
fn reversed_interest_is_not_income() {
    for (version, expense, income) in [(Behaviour::NEWEST, -1_400, 0), (Behaviour::V4, -2_800, 1_400)] {
        let mut bank = Bank::with_behaviour(version);
        bank.put_product(&terms(PostingEvery::Month, Compounding::None));
        bank.open(day("2026-02-01"), false);
        bank.deposit_or_withdraw(1_000_000);
        bank.advance_to(day("2026-03-01"));
        let (transfer_id, value_on) = (TransferId::new(bank.last_transfer_id), day("2026-02-15"));
        let action = AgreementAction::ValueTransfer { transfer_id, value_on, correction: None };
        assert_eq!(bank.apply_agreement(SAVINGS, action), Status::Created);
        let role = |role| bank.balance(deposit_control_account(5, role));
        assert_eq!(role(DepositRole::InterestExpense), expense, "{version}");
        assert_eq!(role(DepositRole::InterestIncome), income, "{version}");
    }
}
