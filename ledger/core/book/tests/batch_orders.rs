//! Commands for the payment file registry round-trip through their encoding, and invalid bytes are rejected.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use fen_book::payment_files::{
    BatchAcceptanceMode, BatchFile, BatchNextStep, BatchOperation, BatchProgress, BatchReservationDecision,
    Instruction,
};
use fen_book::{AccountId, Amount, BusinessDate, LedgerCode, LoanNumber};
use fen_terms::{Period, PeriodUnit};

fn file(acceptance: BatchAcceptanceMode) -> BatchFile {
    BatchFile {
        key: 0x1234 << 90,
        message_id: "LOANS-2026-03".into(),
        initiator: "Fen Bank 分".into(),
        format: "pain.001.001.09".into(),
        content: std::array::from_fn(|index| u8::try_from(index * 7).unwrap()),
        acceptance,
        items: 1 << 40,
        sum: Amount::new(1 << 100),
        ledger: LedgerCode::new(156),
        first_on: BusinessDate::new(20_530),
        submitted_by: "anna".into(),
        needs_release: acceptance == BatchAcceptanceMode::Whole,
    }
}

fn instruction(last_on: Option<BusinessDate>, amount: Option<Amount>) -> Instruction {
    Instruction {
        name: "rent".into(),
        debit_account_id: AccountId::new(1),
        credit_account_id: AccountId::new(2 << 64),
        loan_id: LoanNumber(3),
        amount,
        ledger: LedgerCode::new(156),
        first_on: BusinessDate::new(20_530),
        every: Period { unit: PeriodUnit::Month, every: 2 },
        last_on,
        given_by: "anna".into(),
        cancelled_by: "bo".into(),
    }
}

/// Returns one command of every kind and of every variant within it.
fn commands() -> Vec<BatchOperation> {
    let progress = BatchProgress { position: 9, taken: 7, taken_sum: Amount::new(1 << 70), refused: 2 };
    let report = |next| BatchOperation::Report { key: 5, progress, next };
    let enter = |acceptance| BatchOperation::Enter(Box::new(file(acceptance)));
    vec![
        enter(BatchAcceptanceMode::Items),
        enter(BatchAcceptanceMode::Whole),
        enter(BatchAcceptanceMode::Held),
        BatchOperation::Release { key: 5, by: "bo".into() },
        BatchOperation::Cancel { key: 5, by: "bo".into() },
        report(BatchNextStep::GoesOn),
        report(BatchNextStep::WaitsFor(BusinessDate::new(20_531))),
        report(BatchNextStep::Done),
        BatchOperation::Decide { key: 5, decision: BatchReservationDecision::Post },
        BatchOperation::Decide { key: 5, decision: BatchReservationDecision::Void },
        BatchOperation::Instruct(Box::new(instruction(None, None))),
        BatchOperation::Instruct(Box::new(instruction(
            Some(BusinessDate::new(20_900)),
            Some(Amount::new(5)),
        ))),
        BatchOperation::Withdraw { name: "rent".into(), by: "bo".into() },
        BatchOperation::Begin { day: BusinessDate::new(20_530) },
    ]
}

#[test]
fn every_command_round_trips() {
    for command in commands() {
        assert_eq!(BatchOperation::decode(&command.encode()).as_ref(), Ok(&command));
    }
}

#[test]
fn truncated_or_overlong_commands_are_rejected() {
    for command in commands() {
        let bytes = command.encode();
        for end in 0..bytes.len() {
            let message = BatchOperation::decode(&bytes[..end]).unwrap_err().to_string();
            assert_eq!(
                message,
                format!("{end} bytes are not a registry command of this release"),
                "{command:?}"
            );
        }
        let longer: Vec<u8> = bytes.iter().copied().chain([0]).collect();
        assert!(BatchOperation::decode(&longer).is_err(), "{command:?}");
    }
}

#[test]
fn unknown_kinds_and_variants_are_rejected() {
    for command in commands() {
        let mut bytes = command.encode();
        bytes[0] = 200;
        assert!(BatchOperation::decode(&bytes).is_err(), "{command:?}");
    }
    // The next-step tag precedes the day, and a decision's tag is the last byte.
    let progress = BatchProgress::default();
    let mut bytes = BatchOperation::Report { key: 5, progress, next: BatchNextStep::Done }.encode();
    let index = bytes.len() - 5;
    bytes[index] = 3;
    assert!(BatchOperation::decode(&bytes).is_err());
    let mut bytes = BatchOperation::Decide { key: 5, decision: BatchReservationDecision::Post }.encode();
    *bytes.last_mut().unwrap() = 2;
    assert!(BatchOperation::decode(&bytes).is_err());
}
