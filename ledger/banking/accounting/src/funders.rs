//! The bank's claim on a funder and its debt to it, the funder's monthly statement, and the servicing fee.
//!
//! One control account holds both. Each of its transfers belongs to one of them, so they are never netted:
//!
//! | transfer | debit | credit |
//! |---|---|---|
//! | a loan's event | raises the claim | raises the debt |
//! | a payment or a servicing fee | lowers the debt | lowers the claim |
//!
//! A reversal belongs to the same one as the transfer that it reverses.
//!
//! **Invariant.** The claim less the debt is the account's balance. **Limits.** Each query reads the account's history.

use crate::balances::for_each_posting;
use crate::days::ensure_day_closed;
use crate::error::AccountingError;
use crate::sum::DebitsAndCredits;
use crate::{internal, late};
use fen_book::loan::codes::EVENT_CODE;
use fen_book::loan::control::{Role, control_account};
use fen_book::loan::money::Money;
use fen_book::loan::order::LoanAction;
use fen_book::loan::share::share_of;
use fen_book::microfinance::TAKINGS_REFUND_CODE;
use fen_book::reversal::reversed_payment_id;
use fen_book::{AccountId, CreateTransferStatus, ProductNumber, Transfer};
use fen_connection::Connection;
use fen_ledger::TransferSearch;
use fen_ledger::loan_postings::loan_statement_entry;
use fen_messages::message;
use fen_terms::{Day, Percent};
use std::collections::BTreeMap;

/// The `user_data_64` of a servicing fee.
const SERVICING_FEE_MARKER: u64 = u64::from_be_bytes(*b"serv fee");

/// The entries of the claim on a funder, and those of the debt to it.
pub type ClaimAndDebt = [DebitsAndCredits; 2];

/// A line of a funder's statement. Lines sort in the order in which they are shown.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum FunderLine {
    /// The balances before the month.
    Opening,
    /// The events of one loan, or with the id zero what day-end posted for the whole product.
    Loan(u128),
    /// Payments from and to the funder.
    Payments,
    /// The month's servicing fee.
    ServicingFee,
    /// The balances at the end of the month.
    Closing,
}

/// A month of a funder's dealings in one product.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FunderStatement {
    /// The funder's control account, through which it pays and is paid.
    pub account: AccountId,
    /// The numeric code of the currency.
    pub ledger: u32,
    /// The month's first and last day.
    pub month: (Day, Day),
    /// The lines.
    pub lines: BTreeMap<FunderLine, ClaimAndDebt>,
}

/// Adds a transfer of a funder's account to the claim or to the debt.
fn add_posting([claim, debt]: &mut ClaimAndDebt, account: AccountId, transfer: &Transfer) {
    let raises = if loan_statement_entry(transfer).is_some() {
        let reversals = [EVENT_CODE + LoanAction::Reverse { event_id: 0 }.number(), TAKINGS_REFUND_CODE];
        !reversals.contains(&transfer.code.get())
    } else {
        reversed_payment_id(transfer).is_some()
    };
    let is_debit = transfer.debit_account_id == account;
    let sum = if is_debit == raises { claim } else { debt };
    let side = if is_debit { &mut sum.debits } else { &mut sum.credits };
    side.add(transfer.amount);
}

/// Visits the transfers of an account that take effect in a period.
fn for_each_effective_posting(
    books: &dyn Connection,
    account: AccountId,
    (first, last): (Day, Day),
    visit: &mut dyn FnMut(&Transfer),
) -> Result<(), AccountingError> {
    let mut visit = |transfer: &Transfer| {
        let is_own = [transfer.debit_account_id, transfer.credit_account_id].contains(&account);
        if is_own && late::effective_date(transfer).is_none_or(|day| day >= first) {
            visit(transfer);
        }
    };
    let search = TransferSearch { account_id: Some(account), ..TransferSearch::default() };
    for_each_posting(books, &search, (first, last), &mut visit)?;
    late::for_each_backdated_entry(books, last, &mut visit)
}

/// Returns the claim and the debt in a funder's account at the end of a day.
pub(crate) fn claim_and_debt(
    books: &dyn Connection,
    account: AccountId,
    day: Day,
) -> Result<ClaimAndDebt, AccountingError> {
    let mut sums = ClaimAndDebt::default();
    for_each_effective_posting(books, account, (Day::MIN, day), &mut |transfer| {
        add_posting(&mut sums, account, transfer);
    })?;
    Ok(sums)
}

impl FunderStatement {
    /// Reads the statement of a month, given by its first and last day.
    ///
    /// # Errors
    /// Returns an error if the product has no such funder, or the ledger cannot be read.
    pub fn read(
        books: &dyn Connection,
        product: ProductNumber,
        funder: u128,
        month: (Day, Day),
    ) -> Result<Self, AccountingError> {
        let terms = books.products(vec![product])?.into_iter().flatten().find_map(|stored| stored.product);
        let found = terms.and_then(|terms| {
            let role = Role::funder(terms.funders.iter().position(|listed| listed.id == funder)?)?;
            Some((control_account(product, role), terms.ledger.get()))
        });
        let (account, ledger) = found.ok_or_else(|| {
            AccountingError::rejected(
                message!(
                    "error-product-has-no-such-funder",
                    product = product.to_string(),
                    funder = funder.to_string()
                ),
                message!("error-fen-product-lists-its-funders"),
            )
        })?;
        let opening = claim_and_debt(books, account, month.0.plus_days(-1).unwrap_or(Day::MIN))?;
        let mut lines = BTreeMap::from([(FunderLine::Opening, opening), (FunderLine::Closing, opening)]);
        for_each_effective_posting(books, account, month, &mut |transfer| {
            let line = match loan_statement_entry(transfer) {
                Some(_) => FunderLine::Loan(transfer.user_data_128),
                None if transfer.user_data_64 == SERVICING_FEE_MARKER => FunderLine::ServicingFee,
                None => FunderLine::Payments,
            };
            for line in [line, FunderLine::Closing] {
                add_posting(lines.entry(line).or_default(), account, transfer);
            }
        })?;
        Ok(Self { account, ledger, month, lines })
    }

    /// Charges the funder a percentage of what the month's loan events have made due to it, rounded down. The fee lowers
    /// the debt to the funder, and is income of that month. A month has one fee, so a retry posts nothing.
    ///
    /// # Errors
    /// Returns an error if the month has not ended, is closed or has another fee, or if the ledger rejects the transfer.
    pub fn charge_servicing_fee(
        &self,
        books: &dyn Connection,
        rate: Percent,
        income: AccountId,
    ) -> Result<(), AccountingError> {
        let last = self.month.1;
        ensure_day_closed(books, last)?;
        let mut collected = DebitsAndCredits::default();
        for (_, [_, debt]) in self.lines.range(FunderLine::Loan(0)..FunderLine::Payments) {
            collected.add_totals(debt);
        }
        let collected = collected.netted().credits.get().and_then(|amount| i128::try_from(amount).ok());
        let fee = share_of(Money::new(collected.unwrap_or(0)), rate).to_amount().get();
        let rejection = |status: CreateTransferStatus| {
            let status = status.name().replace('_', " ");
            AccountingError::rejected(
                message!("error-servicing-fee-was-rejected", status),
                message!("error-month-has-one-servicing-fee"),
            )
        };
        if let Some([_, charged]) = self.lines.get(&FunderLine::ServicingFee) {
            let is_same = charged.debits.get() == Some(fee);
            return if is_same {
                Ok(())
            } else {
                Err(rejection(CreateTransferStatus::ExistsWithDifferentAmount))
            };
        }
        // A rejection, such as that of a closed month, uses up the id.
        for attempt in (0..u32::MAX).take_while(|_| fee > 0) {
            let subject =
                [self.account.get().to_le_bytes(), i128::from(last.number()).to_le_bytes()].concat();
            let id = internal::transfer_id(&[b"servicing fee", &subject, &attempt.to_le_bytes()]);
            let entry = late::build_backdated_entry(id, (self.account, income), (fee, self.ledger), last);
            let status = books
                .submit_transfers(&[Transfer { user_data_64: SERVICING_FEE_MARKER, ..entry }])?[0]
                .status;
            if matches!(status, CreateTransferStatus::Created | CreateTransferStatus::Exists) {
                break;
            }
            if status != CreateTransferStatus::IdAlreadyFailed {
                return Err(rejection(status));
            }
        }
        Ok(())
    }
}
