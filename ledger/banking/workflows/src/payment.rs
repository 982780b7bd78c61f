//! Payments between accounts, reservations and what ends them.
//!
//! **Invariant.** What follows from a payment or a reservation has an id that follows from its id: however often, and by whomever, it
//! is asked for, it is done once.

use crate::order::{OrderFault, OrderOutcome, agree, pay};
use fen_accounting::{AccountingFault, exchange};
use fen_book::agreement::command::{AgreementAct, AgreementOrder};
use fen_book::deposit::{ACCRUED_CODE, INTEREST_CODE, PENALTY_CODE, TAX_CODE};
use fen_book::loan::order::{LoanAct, LoanOrder};
use fen_book::purpose::LATE_ENTRY_CODE;
use fen_book::receivables::order::{Passing, ReceivableAct, ReceivableOrder};
use fen_book::receivables::{DISCOUNT_CODE, DUE_CODE, RECOURSE_CODE, SALE_CODE};
use fen_book::reversal::{TRIES_MAX, further_reversal_id, takes_back};
use fen_book::{
    AccountId, Amount, BusinessDate, Code, LedgerCode, TimeoutSeconds, Transfer, TransferFlags, TransferId,
};
use fen_connection::{BooksFault, Connection, question};
use fen_payments::ids::{FileIds, reversal};

/// The code of a payment that has none of its own.
const PLAIN_CODE: u16 = 1;

/// A payment, or one to be.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PaymentOrder {
    /// Names it, so that it is made once.
    pub id: u128,
    /// The account that pays.
    pub from: u128,
    /// The account that is paid.
    pub to: u128,
    /// In minor units.
    pub amount: u128,
    /// The accounts' currency.
    pub ledger: u32,
    /// The bank's own number for this kind of payment.
    pub code: u16,
    /// The bank's own reference; 0 for none.
    pub reference: u128,
}

impl PaymentOrder {
    /// Pays.
    pub fn pay(&self) -> Transfer {
        Transfer {
            id: TransferId::new(self.id),
            debit_account_id: AccountId::new(self.from),
            credit_account_id: AccountId::new(self.to),
            amount: Amount::new(self.amount),
            ledger: LedgerCode::new(self.ledger),
            code: Code::new(self.code),
            user_data_128: self.reference,
            ..Transfer::default()
        }
    }

    /// Reserves: for so many seconds, or with 0 until it is paid or released.
    ///
    /// # Errors
    /// Where that is longer than a reservation can last.
    pub fn reserve(&self, seconds: u64) -> Result<Transfer, OrderFault> {
        let timeout = u32::try_from(seconds).map_err(|_| OrderFault::Field {
            field: "timeout".to_owned(),
            reason: format!("is beyond the largest, {}", u32::MAX),
        })?;
        Ok(Transfer { flags: TransferFlags::PENDING, timeout: TimeoutSeconds::new(timeout), ..self.pay() })
    }
}

/// What ends a reservation, with its id.
fn end(reservation: u128, how: &str, flags: TransferFlags, minor: u128) -> (u128, Transfer) {
    let id = FileIds::further(reservation, how);
    let (pending_id, amount) = (TransferId::new(reservation), Amount::new(minor));
    (id, Transfer { id: TransferId::new(id), pending_id, amount, flags, ..Transfer::default() })
}

/// Pays so much of what was reserved, and releases the rest; with the payment's id.
pub fn post(reservation: u128, minor: u128) -> (u128, Transfer) {
    end(reservation, "post", TransferFlags::POST_PENDING_TRANSFER, minor)
}

/// The payment that [`post`] made of a reservation, if it did.
///
/// # Errors
/// As [`Connection::read`].
pub fn posted(books: &dyn Connection, reservation: u128) -> Result<Option<Transfer>, BooksFault> {
    books.transfer(TransferId::new(FileIds::further(reservation, "post")))
}

/// Releases what was reserved; with the release's id.
pub fn release(reservation: u128) -> (u128, Transfer) {
    end(reservation, "void", TransferFlags::VOID_PENDING_TRANSFER, 0)
}

/// Takes back what a payment is part of, once: all legs of an exchange; of a sale of a receivable the part as well as its price; else the
/// payment itself. With the id of the first transfer that does, and what became of it.
///
/// # Errors
/// As [`pay`].
pub fn take_back(books: &dyn Connection, paid: &Transfer) -> Result<(u128, OrderOutcome), OrderFault> {
    let mut refused = 0;
    loop {
        let (id, outcome) = take_back_once(books, paid, refused)?;
        refused += 1;
        if outcome.status != "id_already_failed" || refused == TRIES_MAX {
            return Ok((id, outcome));
        }
    }
}

/// The ids of what may have taken a payment back, as far as one looks.
pub fn reversals(payment: u128) -> Vec<TransferId> {
    (0..8).map(|refused| further_reversal_id(TransferId::new(payment), refused)).collect()
}

/// Takes a payment back with all that belongs to it, after so many tries that were refused.
fn take_back_once(
    books: &dyn Connection,
    paid: &Transfer,
    refused: u64,
) -> Result<(u128, OrderOutcome), OrderFault> {
    if let Some(reason) = why_it_stays(paid) {
        return Err(BooksFault::Refused(reason.to_owned()).into());
    }
    if let Some(legs) = exchange::taken_back(books, paid, refused).map_err(books_fault)? {
        return Ok((legs.first().map_or(0, |leg| leg.id.get()), pay(books, &legs)?));
    }
    let id = further_reversal_id(paid.id, refused);
    if let Some((receivable_id, amount)) = part_sold(books, paid)? {
        let (from, to) = (paid.debit_account_id, paid.credit_account_id);
        let passing = Passing { id: id.get(), from, to, amount, with_recourse: false, is_elsewhere: false };
        let act = ReceivableAct::Sell { passing, price: paid.amount };
        let sale = AgreementAct::Receivable(ReceivableOrder { receivable_id, act });
        let order =
            AgreementOrder { account_id: AccountId::ZERO, effective_on: BusinessDate::default(), act: sale };
        return Ok((id.get(), agree(books, order)?));
    }
    // What takes a late entry back is none: it counts on the day on which it is booked.
    let code = if paid.code.get() == LATE_ENTRY_CODE { Code::new(PLAIN_CODE) } else { paid.code };
    let back = Transfer {
        id,
        debit_account_id: paid.credit_account_id,
        credit_account_id: paid.debit_account_id,
        amount: paid.amount,
        user_data_128: paid.id.get(),
        user_data_64: refused,
        ledger: paid.ledger,
        code,
        ..Transfer::default()
    };
    Ok((id.get(), pay(books, &[back])?))
}

/// Why a transfer is not taken back: it paid nothing, or the books made it by themselves. Then it follows from terms or from the end of a day, and the next day-end
/// goes on from there. Its id has an upper half of all ones.
fn why_it_stays(paid: &Transfer) -> Option<&'static str> {
    if paid.flags.intersects(TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER)) {
        return Some("this reserved money or released it: nothing was paid that could go back");
    }
    let is_the_banks_own = paid.id.get() >> 64 == u128::from(u64::MAX);
    is_the_banks_own.then(|| match paid.code.get() {
        DUE_CODE | RECOURSE_CODE => {
            "this paid what was due of a receivable, which is settled: pay the sum back by a payment of its own"
        }
        INTEREST_CODE | TAX_CODE | PENALTY_CODE => {
            "interest and its tax follow from a deposit's terms and go together: `fen deposit value` corrects them, and a payment of its own gives a sum back"
        }
        ACCRUED_CODE | DISCOUNT_CODE => {
            "this is what was earned by the end of a day: it follows from terms, and each day-end brings it up to date"
        }
        _ => "the books posted this by themselves, as terms ask for it: a payment of its own gives a sum back",
    })
}

fn books_fault(fault: AccountingFault) -> BooksFault {
    match fault {
        AccountingFault::Books(fault) => fault,
        AccountingFault::Refused { .. } | AccountingFault::Damaged(_) => {
            BooksFault::Refused(fault.to_string())
        }
    }
}

/// Of which receivable a payment bought how much, if it did. One that took a sale back names that sale's payment instead.
fn part_sold(books: &dyn Connection, paid: &Transfer) -> Result<Option<(u128, Amount)>, BooksFault> {
    if paid.code.get() != SALE_CODE || paid.user_data_128 == 0 {
        return Ok(None);
    }
    let mut first = *paid;
    while let Some(before) = takes_back(&first) {
        let Some(sale) = books.transfer(before)? else { return Ok(None) };
        first = sale;
    }
    let receivable = first.user_data_128;
    let claim = books.ask(question::Receivables(vec![receivable]))?.pop().flatten();
    let id = paid.id.get().to_string();
    let sale = claim.and_then(|claim| claim.handovers.into_iter().find(|handover| handover.id == id));
    Ok(sale.map(|sale| (receivable, Amount::new(sale.amount.0))))
}

/// Takes a loan's event back, as of its own day; with the reversal's id.
pub fn reverse_event(event: u128) -> (u128, LoanOrder) {
    let id = reversal(event);
    let act = LoanAct::Reverse { event_id: event };
    (id, LoanOrder { id, loan_id: 0, effective_on: BusinessDate::default(), act })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::order::ask;
    use fen_accounting::late;
    use fen_book::deposit::{CHARGES_CODE, SWEEP_CODE};
    use fen_book::loan::codes::DAY_END_CODE;
    use fen_book::purpose::REST_CODE;
    use fen_ledger::{Ledger, Stamp};
    use fen_terms::Day;
    use serde_json::{Value, json};

    #[test]
    fn what_the_books_post_by_themselves_is_not_taken_back() {
        let of_deposits = [INTEREST_CODE, TAX_CODE, PENALTY_CODE, ACCRUED_CODE, CHARGES_CODE, SWEEP_CODE];
        let others = [REST_CODE, DUE_CODE, RECOURSE_CODE, DISCOUNT_CODE, DAY_END_CODE];
        for code in of_deposits.into_iter().chain(others) {
            let paid = Transfer { id: TransferId::new(7), code: Code::new(code), ..Transfer::default() };
            let own = Transfer { id: TransferId::new(u128::MAX << 64 | 7), ..paid };
            assert!(why_it_stays(&own).is_some(), "{code}");
            assert_eq!(why_it_stays(&paid), None, "{code}: a client's payment goes back whatever its code");
        }
        for flags in [TransferFlags::PENDING, TransferFlags::VOID_PENDING_TRANSFER] {
            assert!(why_it_stays(&Transfer { flags, ..Transfer::default() }).is_some(), "{flags:?}");
        }
    }

    #[test]
    fn a_late_entry_is_taken_back_whatever_is_closed() {
        let ledger = Ledger::in_memory(Stamp::new(1_000));
        let books: &dyn Connection = &ledger;
        let must = |order: Value| assert!(ask(books, &order).unwrap().is_done(), "{order}");
        let account = |id| json!({"id": id, "ledger": 156, "code": 1});
        must(json!({"op": "create_accounts", "events": [account(1)]}));
        must(json!({"op": "create_accounts", "events": [account(2)]}));
        must(json!({"op": "day_end", "through": "2027-01-31"}));
        must(json!({"op": "close_period", "through": "2026-12-31"}));
        let accounts = (AccountId::new(1), AccountId::new(2));
        let entry =
            late::entry(TransferId::new(9), accounts, (50_000, 156), Day::parse("2027-01-15").unwrap());
        assert_eq!(pay(books, &[entry]).unwrap().status, "created");
        // What it counts on is closed by now, too.
        must(json!({"op": "close_period", "through": "2027-01-31"}));
        for status in ["created", "exists"] {
            let (back, outcome) = take_back(books, &entry).unwrap();
            assert_eq!(outcome.status, status);
            let back = books.transfer(TransferId::new(back)).unwrap().unwrap();
            assert_eq!((takes_back(&back), late::counts_on(&back)), (Some(entry.id), None));
        }
    }
}
