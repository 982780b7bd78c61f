//! Determines what each event of a client command affects: the operation, currency, product and amount. A
//! gateway uses this to authorise incoming commands, and every replica to authorise those in its shard's log.
//!
//! **Invariant.** The matches have no wildcard, so a new kind of event does not compile until it is mapped to
//! an operation.
//!
//! Some details are determined by the ledger, such as the currency of a loan or the amount of a reversed
//! event, and only a shard can look them up ([`AuthorisationFacts`]). The gateway lets such a command through, and
//! the decision is made when the shard applies its log.
//!
//! | Module | Job |
//! |---|---|
//! | this file, `agreements` | maps an event to its operation |
//! | `facts` | declares the details that only the ledger knows |
//! | `named_accounts` | lists the accounts that an event uses |
//! | `moved`, `moved_sums` | calculates the amounts that count towards limits |
//! | `authoriser`, `held_funds` | checks a command against a principal's rights |

mod agreements;
mod authoriser;
mod facts;
mod held_funds;
mod moved;
mod moved_sums;
pub mod named_accounts;

pub use agreements::{agreement_operation, existing_loan_of_agreement, is_consent_copy, owning_customer_id};
pub use authoriser::CommandAuthoriser;
pub use facts::{AuthorisationFacts, BankAccount, LedgerAndProduct, LoanEventDetails, ReservationDetails};
pub use moved::{
    MovedAmount, amount_of_loan_event, amounts_moved_by_agreements, amounts_moved_by_chain_ends,
    amounts_moved_by_loan_events, amounts_moved_by_records, posted_reservation_ids,
};

use fen_access::check::{EffectivePermissions, EventAttributes, ScopeCheckResult};
use fen_access::{Operation, Permission};
use fen_book::command::kind;
use fen_book::loan::order::LoanAction;
use fen_book::payment_files::{BatchFile, BatchOperation};
use fen_book::transfer::BACKDATED_ENTRY_CODE;
use fen_book::voucher::{is_general_ledger_account, is_general_ledger_entry};
use fen_book::{Account, Amount, LedgerCode, ProductNumber, Transfer};
use zerocopy::{FromBytes, Immutable, KnownLayout};

/// Iterates over packed records of any alignment. A truncated record is ignored here and rejected by other
/// validation.
pub fn iter_packed_records<R: FromBytes + KnownLayout + Immutable>(bytes: &[u8]) -> impl Iterator<Item = R> {
    bytes.chunks_exact(size_of::<R>()).filter_map(|bytes| R::read_from_bytes(bytes).ok())
}

/// Returns the operation of a loan event, and the product and amount that it specifies.
pub fn classify_loan_event(event: &LoanAction) -> (Operation, ProductNumber, Amount) {
    (
        event.operation().into(),
        event.product().unwrap_or(ProductNumber::ZERO),
        Amount::new(event.amount_towards_limits()),
    )
}

/// Returns the operation for a kind of packed records.
fn operation_for_record_kind(record_kind: u16) -> Operation {
    match record_kind {
        kind::CREATE_ACCOUNTS | kind::OPEN_ACCOUNTS => Operation::CreateAccounts,
        kind::SET_LIMITS => Operation::SetLimits,
        kind::END_CHAINS => Operation::EndReservations,
        _transfers => Operation::CreateTransfers,
    }
}

/// Returns the operation for packed records. A command with any of the general ledger's own entries or accounts is a voucher.
pub fn operation_for_records(record_kind: u16, bytes: &[u8]) -> Operation {
    let is_voucher = match record_kind {
        kind::CREATE_ACCOUNTS => {
            iter_packed_records(bytes).any(|account: Account| is_general_ledger_account(account.id))
        }
        kind::OPEN_ACCOUNTS | kind::SET_LIMITS | kind::END_CHAINS => false,
        _transfers => iter_packed_records(bytes).any(|transfer: Transfer| {
            // The revaluation of a closed day is a backdated entry between the general ledger's own accounts.
            let is_late_revaluation = transfer.code.get() == BACKDATED_ENTRY_CODE
                && is_general_ledger_account(transfer.debit_account_id)
                && is_general_ledger_account(transfer.credit_account_id);
            is_late_revaluation || is_general_ledger_entry(&transfer)
        }),
    };
    if is_voucher { Operation::PostVoucher } else { operation_for_record_kind(record_kind) }
}

/// The initiator and submitter of standing instruction files.
const STANDING_INSTRUCTION_INITIATOR: &str = "standing instructions";

/// Returns whether a file holds one day's standing instructions.
pub fn is_standing_instruction_file(file: &BatchFile) -> bool {
    file.initiator == STANDING_INSTRUCTION_INITIATOR && file.submitted_by == STANDING_INSTRUCTION_INITIATOR
}

/// Returns whether submitting the amount requires maker-checker approval, on its own or together with the
/// day's total.
pub fn needs_approval(
    powers: &EffectivePermissions,
    ledger: LedgerCode,
    amount: u128,
    day_total: u128,
) -> bool {
    let touched = EventAttributes {
        ledger: ledger.get(),
        amount,
        daily_total: day_total,
        ..EventAttributes::default()
    };
    matches!(
        powers.covers(Permission::SubmitPaymentFiles, &touched),
        ScopeCheckResult::AboveLimit(_) | ScopeCheckResult::AboveDailyLimit(_)
    )
}

/// Returns the operation for a command to the payment file registry.
pub fn payment_file_operation(order: &BatchOperation) -> Operation {
    match order {
        BatchOperation::Enter(file) if is_standing_instruction_file(file) => Operation::EnterStanding,
        BatchOperation::Enter(_) => Operation::SubmitFile,
        BatchOperation::Release { .. } => Operation::ReleaseFile,
        BatchOperation::Cancel { .. } => Operation::CancelFile,
        BatchOperation::Report { .. } | BatchOperation::Decide { .. } => Operation::ReportFile,
        // The program that begins a day also registers that day's standing instruction file.
        BatchOperation::Begin { .. } => Operation::EnterStanding,
        BatchOperation::Instruct(_) => Operation::Instruct,
        BatchOperation::Withdraw { .. } => Operation::CancelInstruction,
    }
}
