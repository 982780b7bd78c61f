//! Payments between accounts, and reservations with their posting and voiding.
//!
//! **Invariant.** Every follow-up to a payment or reservation has an id derived from the original's id, so it
//! executes once regardless of how often or by which client it is requested.

use crate::agreement::latest_deposit;
use crate::customer::{UnsettledObligation, customer_number, first_unsettled_obligation};
use crate::order::{
    CommandError, CommandOutcome, execute_agreement_command, post_transfers, post_unless_rejected,
};
use fen_accounting::{AccountingError, exchange};
use fen_book::agreement::command::{AgreementAction, AgreementOperation};
use fen_book::deposit::{ACCRUED_CODE, INTEREST_CODE, PENALTY_CODE, TAX_CODE};
use fen_book::loan::order::{LoanAction, LoanOperation};
use fen_book::receivables::order::{ReceivableAction, ReceivableAssignment, ReceivableOperation};
use fen_book::receivables::{CLAIM_DUE_PAYMENT_CODE, DISCOUNT_CODE, RECOURSE_CODE, SALE_CODE};
use fen_book::restriction::BACKDATED_ENTRY_CODE;
use fen_book::reversal::{
    REVERSAL_ATTEMPTS_MAX, reversal_id, reversal_id_after_rejections, reversed_payment_id,
};
use fen_book::{
    Account, AccountFlags, AccountId, Amount, BusinessDate, Code, LedgerCode, TimeoutSeconds, Transfer,
    TransferFlags, TransferId,
};
use fen_connection::{Connection, ConnectionError, report_query};
use fen_ledger::{LoanNumber, Period, TransferSearch};
use fen_payments::ids::{FileIds, derive_reversal_id};
use fen_payments::suspense::suspense_account;

/// The transfer code of an ordinary payment.
pub const DEFAULT_PAYMENT_CODE: u16 = 1;

/// A payment order.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PaymentOrder {
    /// The idempotency key.
    pub id: u128,
    /// The account to debit.
    pub debit_account_id: u128,
    /// The account to credit.
    pub credit_account_id: u128,
    /// The amount in minor units.
    pub amount: u128,
    /// The accounts' currency.
    pub ledger: u32,
    /// The bank's code for this kind of payment.
    pub code: u16,
    /// The bank's reference, or 0 for none.
    pub reference: u128,
}

impl PaymentOrder {
    /// Builds the transfer for an immediate payment.
    pub fn to_transfer(&self) -> Transfer {
        Transfer {
            id: TransferId::new(self.id),
            debit_account_id: AccountId::new(self.debit_account_id),
            credit_account_id: AccountId::new(self.credit_account_id),
            amount: Amount::new(self.amount),
            ledger: LedgerCode::new(self.ledger),
            code: Code::new(self.code),
            user_data_128: self.reference,
            ..Transfer::default()
        }
    }

    /// Builds a reservation that expires after `seconds`. With 0, it lasts until it is posted or voided.
    ///
    /// # Errors
    /// Returns an error if `seconds` exceeds the maximum timeout.
    pub fn to_pending_transfer(&self, seconds: u64) -> Result<Transfer, CommandError> {
        let timeout = u32::try_from(seconds).map_err(|_| CommandError::InvalidField {
            field: "timeout".to_owned(),
            reason: format!("exceeds the maximum of {}", u32::MAX),
        })?;
        Ok(Transfer {
            flags: TransferFlags::PENDING,
            timeout: TimeoutSeconds::new(timeout),
            ..self.to_transfer()
        })
    }
}

/// Returns whether a payment goes to another customer's account that the payer's account has never paid. Such a
/// payment is worth confirming.
///
/// # Errors
/// Same as [`Connection::read`].
pub fn is_new_payee(books: &dyn Connection, from: u128, to: u128) -> Result<bool, ConnectionError> {
    let Some(payee) = books.account(AccountId::new(to))? else { return Ok(false) };
    let is_customer_account = payee.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
    if customer_number(from) == customer_number(to) || !is_customer_account {
        return Ok(false);
    }
    let search = TransferSearch {
        debit_account_id: Some(AccountId::new(from)),
        credit_account_id: Some(AccountId::new(to)),
        limit: 1,
        ..TransferSearch::default()
    };
    Ok(books.find_transfers(search, Period::All, None)?.0.transfers.is_empty())
}

/// Looks up a reservation, whether or not it is still open.
///
/// # Errors
/// Same as [`Connection::read`].
pub fn find_reservation(books: &dyn Connection, id: u128) -> Result<Option<Transfer>, ConnectionError> {
    Ok(books
        .transfer(TransferId::new(id))?
        .filter(|transfer| transfer.flags.contains(TransferFlags::PENDING)))
}

/// Builds the transfer that resolves a reservation, and returns it with its id.
fn build_post_or_void_transfer(
    reservation: u128,
    label: &str,
    flags: TransferFlags,
    minor: u128,
) -> (u128, Transfer) {
    let id = FileIds::derive_id(reservation, label);
    let (pending_id, amount) = (TransferId::new(reservation), Amount::new(minor));
    (id, Transfer { id: TransferId::new(id), pending_id, amount, flags, ..Transfer::default() })
}

/// Builds the transfer, with its id, that posts `minor` units of a reservation and releases the rest.
pub fn build_post_transfer(reservation: u128, minor: u128) -> (u128, Transfer) {
    build_post_or_void_transfer(reservation, "post", TransferFlags::POST_PENDING_TRANSFER, minor)
}

/// Builds the transfer, with its id, that voids a reservation.
pub fn build_void_transfer(reservation: u128) -> (u128, Transfer) {
    build_post_or_void_transfer(reservation, "void", TransferFlags::VOID_PENDING_TRANSFER, 0)
}

/// Closes an account that has no balance, reservation, loan or deposit. The closure is a reservation of nothing for one
/// of the bank's accounts, so releasing it reopens the account.
///
/// # Errors
/// Same as [`post_transfers`].
pub fn close_account(
    books: &dyn Connection,
    id: u128,
    account: &Account,
    bank_account: AccountId,
) -> Result<Result<CommandOutcome, UnsettledObligation>, CommandError> {
    let has_deposit = latest_deposit(books, account.id)?.is_some_and(|deposit| deposit.closed_on.is_none());
    let deposit = has_deposit.then_some(UnsettledObligation::Account(account.id));
    if let Some(obligation) = first_unsettled_obligation(books, &[*account])?.or(deposit) {
        return Ok(Err(obligation));
    }
    let payment =
        Transfer::payment(TransferId::new(id), account.id, bank_account, Amount::ZERO, account.ledger);
    let flags = TransferFlags::PENDING.with(TransferFlags::CLOSING_DEBIT);
    post_transfers(books, &[Transfer { flags, ..payment }]).map(Ok)
}

/// Idempotently reverses the operation that a payment belongs to: all legs of an exchange or a voucher, both the share and
/// the price of a receivable sale, or otherwise the payment itself. Returns the id of the first reversing
/// transfer and its outcome.
///
/// # Errors
/// Same as [`post_transfers`].
pub fn reverse_whole_operation(
    books: &dyn Connection,
    payment: &Transfer,
) -> Result<(u128, CommandOutcome), CommandError> {
    if fen_book::voucher::is_voucher(payment) {
        if reversed_payment_id(payment).is_some() {
            return Err(ConnectionError::invalid_request(
                "this transfer reversed a voucher: post a new voucher",
            )
            .into());
        }
        return crate::voucher::reverse_voucher_of_leg(books, payment);
    }
    let mut rejected_attempts = 0;
    loop {
        let (id, outcome) = try_reverse_payment(books, payment, rejected_attempts)?;
        rejected_attempts += 1;
        if outcome.status != "id_already_failed" || rejected_attempts == REVERSAL_ATTEMPTS_MAX {
            return Ok((id, outcome));
        }
    }
}

/// Makes one attempt to reverse a payment and everything that belongs to it. `rejected_attempts` is the
/// number of previously rejected attempts.
fn try_reverse_payment(
    books: &dyn Connection,
    payment: &Transfer,
    rejected_attempts: u64,
) -> Result<(u128, CommandOutcome), CommandError> {
    if let Some(reason) = irreversible_reason(payment) {
        return Err(ConnectionError::invalid_request(reason).into());
    }
    let is_receipt = payment.credit_account_id == suspense_account(payment.ledger.get()).id;
    if is_receipt
        && books.transfer(reversal_id(payment.id))?.is_some_and(|other| reversed_payment_id(&other).is_none())
    {
        return Err(ConnectionError::invalid_request(
            "this receipt was already assigned or returned: reverse its repayment, which puts the money back on the \
             list of `fen suspense`, and return it from there",
        )
        .into());
    }
    if let Some(legs) =
        exchange::reversal_chain(books, payment, rejected_attempts).map_err(to_connection_error)?
    {
        return Ok((legs.first().map_or(0, |leg| leg.id.get()), post_transfers(books, &legs)?));
    }
    let id = reversal_id_after_rejections(payment.id, rejected_attempts);
    if let Some((receivable_id, amount)) = find_receivable_purchase(books, payment)? {
        let (from, to) = (payment.debit_account_id, payment.credit_account_id);
        let passing = ReceivableAssignment {
            id: id.get(),
            from,
            to,
            amount,
            with_recourse: false,
            is_elsewhere: false,
        };
        let act = ReceivableAction::Sell { passing, price: payment.amount };
        let sale = AgreementAction::Receivable(ReceivableOperation { receivable_id, act });
        let order = AgreementOperation {
            account_id: AccountId::ZERO,
            effective_on: BusinessDate::default(),
            act: sale,
        };
        return Ok((id.get(), execute_agreement_command(books, order)?));
    }
    // The reversal of a backdated entry is not itself backdated: it takes effect on its booking date.
    let code = if payment.code.get() == BACKDATED_ENTRY_CODE {
        Code::new(DEFAULT_PAYMENT_CODE)
    } else {
        payment.code
    };
    let reversal = Transfer {
        id,
        debit_account_id: payment.credit_account_id,
        credit_account_id: payment.debit_account_id,
        amount: payment.amount,
        user_data_128: payment.id.get(),
        user_data_64: rejected_attempts,
        ledger: payment.ledger,
        code,
        ..Transfer::default()
    };
    // A receipt's assignment needs the same id.
    let outcome =
        if is_receipt { post_unless_rejected(books, reversal)? } else { post_transfers(books, &[reversal])? };
    Ok((id.get(), outcome))
}

/// Returns the reason why a transfer cannot be reversed: it moved no money, or the ledger generated it. A
/// generated transfer results from terms or from a day-end, and the next day-end builds on it. The upper half
/// of its id is all ones.
fn irreversible_reason(payment: &Transfer) -> Option<&'static str> {
    if fen_book::mark::Mark::of(payment).is_some() {
        return Some(
            "this transfer belongs to a payment with legs: use `fen payment refund` or `fen payment void`",
        );
    }
    if payment.flags.intersects(TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER)) {
        return Some("this transfer only reserved or released funds: there is no payment to reverse");
    }
    let is_system_generated = payment.id.get() >> 64 == u128::from(u64::MAX);
    is_system_generated.then(|| match payment.code.get() {
        CLAIM_DUE_PAYMENT_CODE | RECOURSE_CODE => {
            "this transfer paid the amount due on a receivable, which is now settled: refund it with \
             a separate payment"
        }
        INTEREST_CODE | TAX_CODE | PENALTY_CODE => {
            "interest and its tax are calculated together from the deposit's terms: correct them \
             with `fen deposit value`, or refund an amount with a separate payment"
        }
        ACCRUED_CODE | DISCOUNT_CODE => {
            "this is a day-end accrual: it is calculated from the terms, and each day-end updates it"
        }
        _ => {
            "the ledger posted this automatically, as the terms require: refund an amount with a \
             separate payment"
        }
    })
}

fn to_connection_error(error: AccountingError) -> ConnectionError {
    match error {
        AccountingError::Ledger(error) => error,
        AccountingError::Rejected { .. } | AccountingError::Corrupt(_) => {
            ConnectionError::invalid_request(error.to_string())
        }
    }
}

/// Returns the receivable and the amount that a payment bought, if it was a sale. A reversal of a sale refers
/// to that sale's payment instead of the receivable.
fn find_receivable_purchase(
    books: &dyn Connection,
    payment: &Transfer,
) -> Result<Option<(u128, Amount)>, ConnectionError> {
    if payment.code.get() != SALE_CODE || payment.user_data_128 == 0 {
        return Ok(None);
    }
    let mut first = *payment;
    while let Some(reversed_id) = reversed_payment_id(&first) {
        let Some(sale) = books.transfer(reversed_id)? else { return Ok(None) };
        first = sale;
    }
    let receivable = first.user_data_128;
    let claim = books.run_report(report_query::Receivables(vec![receivable]))?.pop().flatten();
    let id = payment.id.get().to_string();
    let sale = claim.and_then(|claim| claim.handovers.into_iter().find(|handover| handover.id == id));
    Ok(sale.map(|sale| (receivable, Amount::new(sale.amount.0))))
}

/// Builds the reversal of a loan event, effective on the event's own date. Returns it with its id.
pub fn build_loan_event_reversal(event: u128) -> (u128, LoanOperation) {
    let id = derive_reversal_id(event);
    let act = LoanAction::Reverse { event_id: event };
    (id, LoanOperation { id, loan_id: LoanNumber::ZERO, effective_on: BusinessDate::default(), act })
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_accounting::late;
    use fen_book::deposit::{CHARGES_CODE, SWEEP_CODE};
    use fen_book::loan::codes::DAY_END_CODE;
    use fen_book::restriction::RULE_REMAINDER_TRANSFER_CODE;
    use fen_ledger::{Ledger, Timestamp};
    use fen_terms::Day;
    use serde_json::{Value, json};

    #[test]
    fn system_generated_transfers_are_irreversible() {
        let deposit_codes = [INTEREST_CODE, TAX_CODE, PENALTY_CODE, ACCRUED_CODE, CHARGES_CODE, SWEEP_CODE];
        let others = [
            RULE_REMAINDER_TRANSFER_CODE,
            CLAIM_DUE_PAYMENT_CODE,
            RECOURSE_CODE,
            DISCOUNT_CODE,
            DAY_END_CODE,
        ];
        for code in deposit_codes.into_iter().chain(others) {
            let payment = Transfer { id: TransferId::new(7), code: Code::new(code), ..Transfer::default() };
            let generated = Transfer { id: TransferId::new(u128::MAX << 64 | 7), ..payment };
            assert!(irreversible_reason(&generated).is_some(), "{code}");
            assert_eq!(
                irreversible_reason(&payment),
                None,
                "{code}: a client's payment is reversible regardless of its code"
            );
        }
        for flags in [TransferFlags::PENDING, TransferFlags::VOID_PENDING_TRANSFER] {
            assert!(irreversible_reason(&Transfer { flags, ..Transfer::default() }).is_some(), "{flags:?}");
        }
    }

    #[test]
    fn backdated_entry_is_reversible_after_period_close() {
        let ledger = Ledger::in_memory(Timestamp::new(1_000));
        let books: &dyn Connection = &ledger;
        let run = |order: Value| {
            let reply = books.execute_line(&order.to_string()).unwrap();
            assert!(reply.contains(r#""status":"created""#), "{order}: {reply}");
        };
        let account = |id| json!({"id": id, "ledger": 156, "code": 1});
        run(json!({"op": "create_accounts", "events": [account(1)]}));
        run(json!({"op": "create_accounts", "events": [account(2)]}));
        run(json!({"op": "day_end", "through": "2027-01-31"}));
        run(json!({"op": "close_period", "through": "2026-12-31"}));
        let accounts = (AccountId::new(1), AccountId::new(2));
        let entry = late::build_backdated_entry(
            TransferId::new(9),
            accounts,
            (50_000, 156),
            Day::parse("2027-01-15").unwrap(),
        );
        assert_eq!(post_transfers(books, &[entry]).unwrap().status, "created");
        // The entry's effective date is now in a closed period too.
        run(json!({"op": "close_period", "through": "2027-01-31"}));
        for status in ["created", "exists"] {
            let (reversal, outcome) = reverse_whole_operation(books, &entry).unwrap();
            assert_eq!(outcome.status, status);
            let reversal = books.transfer(TransferId::new(reversal)).unwrap().unwrap();
            assert_eq!(
                (reversed_payment_id(&reversal), late::effective_date(&reversal)),
                (Some(entry.id), None)
            );
        }
    }
}
