//! The takings loans of one account, and which of them each sale repaid.
//!
//! Sales repay the oldest loan that is not fully repaid. Nothing is stored per sale: the account records the
//! intervals during which each loan received its share, and a sale's timestamp and amount then determine its
//! repayment. Only the last sale of an interval can have repaid less than the share.

use super::takings::TakingsLoan;
use super::terms::{LEDGER_POSTING_CODES, share_of_sale};
use crate::ProductNumber;
use crate::home::customer_id_of;
use crate::payment::mark::{Mark, Role};
use crate::payment::reversal::is_reversal;
use crate::quantity::{Timestamp, TransferId};
use crate::transfer::{Transfer, TransferFlags};
use fen_loans::money::Money;
use fen_terms::Day;
use std::collections::BTreeMap;

/// A time during which sales repaid one loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RepaymentInterval {
    /// The loan's index in the account.
    pub(crate) loan_index: usize,
    /// The last timestamp before the interval.
    pub(crate) starts_after: Timestamp,
    /// The last timestamp of the interval and the amount repaid at that time, once it has ended.
    pub(crate) end: Option<(Timestamp, Money)>,
}

/// The repayment that the reversal of a sale returns to the borrower.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SaleReversalRefund {
    /// The loan's index in the account.
    pub(crate) loan_index: usize,
    pub(crate) amount: Money,
    /// The day of the sale, or `None` if only another shard can identify it.
    pub(crate) sale_date: Option<Day>,
}

/// The takings loans of one account, and which of them each sale repaid. See the module documentation.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct TakingsAccount {
    /// The account's takings loans, oldest first.
    pub(crate) loans: Vec<TakingsLoan>,
    pub(crate) repayment_intervals: Vec<RepaymentInterval>,
    /// The refunds for reversals that another shard has not yet accepted or rejected.
    pub(crate) refunds_in_flight: BTreeMap<TransferId, SaleReversalRefund>,
}

/// Returns whether a posted credit is a sale for a loan. Cross-shard credits come from a clearing account. A cash
/// deposit is a sale only if it has the code that the loan names.
fn is_sale(record: &Transfer, is_cash: bool, loan: &TakingsLoan) -> bool {
    let (code, sale_code) = (record.code.get(), loan.terms.sale_transfer_code);
    (if sale_code == 0 { !is_cash } else { code == sale_code })
        && !LEDGER_POSTING_CODES.contains(&code)
        && !record.flags.contains(TransferFlags::IMPORTED)
        && customer_id_of(record.debit_account_id) != customer_id_of(record.credit_account_id)
        && !is_reversal(record)
        && Mark::of(record).is_none_or(|mark| mark.role != Role::Refund)
}

impl TakingsLoan {
    /// Returns the loan's share of a credit, regardless of the amount owed.
    pub(crate) fn loan_share_of_incoming_transfer(&self, record: &Transfer, is_cash: bool) -> Money {
        if is_sale(record, is_cash, self) {
            share_of_sale(record.amount, self.terms.share_millionths())
        } else {
            Money::ZERO
        }
    }
}

impl TakingsAccount {
    /// Returns the index of the loan that sales currently repay.
    pub(crate) fn active_loan_index(&self) -> Option<usize> {
        self.loans.iter().position(|loan| loan.amount_owed().is_positive())
    }

    pub(crate) fn total_owed(&self) -> Money {
        self.loans.iter().map(TakingsLoan::amount_owed).sum()
    }

    /// Returns the principal that the account owes on a product.
    pub(crate) fn principal_on(&self, product_id: ProductNumber) -> Money {
        self.loans
            .iter()
            .filter(|loan| loan.product_id == product_id)
            .map(TakingsLoan::carrying_principal)
            .sum()
    }

    /// Starts a new interval if a change at timestamp `at` has changed which loan sales repay. `repaid` is the
    /// amount that the change repaid.
    pub(crate) fn update_repayment_intervals(&mut self, at: Timestamp, repaid: Money) {
        let active = self.active_loan_index();
        let open = self.repayment_intervals.last_mut().filter(|interval| interval.end.is_none());
        if open.as_ref().map(|interval| interval.loan_index) == active {
            return;
        }
        if let Some(interval) = open {
            interval.end = Some((at, repaid));
        }
        self.repayment_intervals.extend(active.map(|loan_index| RepaymentInterval {
            loan_index,
            starts_after: at,
            end: None,
        }));
    }

    /// Returns the refund for a credit that was posted on a day.
    pub(crate) fn refund_for_sale(
        &self,
        sale: &Transfer,
        is_cash: bool,
        paid_on: Day,
    ) -> Option<SaleReversalRefund> {
        let interval =
            self.repayment_intervals.iter().rfind(|interval| interval.starts_after < sale.timestamp)?;
        let loan = self.loans.get(interval.loan_index)?;
        let share = loan.loan_share_of_incoming_transfer(sale, is_cash);
        let amount = match interval.end {
            Some((end, _)) if end < sale.timestamp => return None,
            Some((end, repaid)) if end == sale.timestamp => repaid.min(share),
            Some(_) | None => share,
        };
        Some(SaleReversalRefund {
            loan_index: interval.loan_index,
            amount: amount.min(loan.repaid),
            sale_date: Some(paid_on),
        })
    }

    /// Returns the refund for the reversal of a sale that was reserved on another shard and posted later.
    pub(crate) fn refund_for_unidentified_sale(&self, reversal: &Transfer) -> Option<SaleReversalRefund> {
        let index = self.loans.iter().rposition(|loan| loan.repaid_via_other_shards.is_positive())?;
        let loan = self.loans.get(index)?;
        let share = share_of_sale(reversal.amount, loan.terms.share_millionths());
        Some(SaleReversalRefund {
            loan_index: index,
            amount: share.min(loan.repaid_via_other_shards),
            sale_date: None,
        })
    }
}
