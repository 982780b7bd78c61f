//! The loan portfolio for management and supervisory reporting, by class, stage, age and vintage.
//!
//! A portfolio is computed as of the business date from a brief read of each loan record, or from the full
//! loan state if a loan has no compact state. Nothing is stored except the borrower count. Sold and
//! written-off loans are counted separately, because they are no longer the bank's assets.

use super::loans::Loans;
use super::order::OriginationData;
use super::register::LoanSlot;
use crate::accounts::Accounts;
use crate::index::to_usize;
use crate::quantity::{BusinessDate, LedgerCode};
use crate::{LoanNumber, ProductNumber};
use fen_loans::classes::Class;
use fen_loans::compact::CompactLoanSummary;
use fen_loans::control::{Position, Role};
use fen_loans::lifecycle::LoanLifecycle;
use fen_loans::money::Money;
use fen_loans::position::{Classification, classify, compute_loan_position};
use fen_terms::Day;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The ageing buckets, each with its maximum days past due. The last is open-ended.
pub const AGEING_BUCKETS: [(&str, u32); 8] = [
    ("current", 0),
    ("1-30", 30),
    ("31-60", 60),
    ("61-90", 90),
    ("91-180", 180),
    ("181-270", 270),
    ("271-360", 360),
    ("over 360", u32::MAX),
];

/// The totals of a group of loans.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct LoanGroupTotals {
    /// The number of loans.
    pub loans: u64,
    /// The outstanding principal.
    pub principal: Money,
    /// The loss provision.
    pub provision: Money,
}

impl LoanGroupTotals {
    fn count_loan(&mut self, principal: Money, provision: Money) {
        self.loans = self.loans.saturating_add(1);
        self.principal += principal;
        self.provision += provision;
    }
}

/// The loans first drawn in one month.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Vintage {
    /// The number of loans.
    pub loans: u64,
    /// The total amount ever drawn.
    pub drawn: Money,
    /// The principal outstanding.
    pub principal: Money,
    /// The principal of loans that are at least 30 days past due.
    pub principal_past_due_30: Money,
    /// The principal of loans that are at least 90 days past due.
    pub principal_past_due_90: Money,
    /// The principal written off.
    pub written_off: Money,
}

/// The loans of one product.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct ProductPortfolio {
    /// The product's id.
    pub product_id: ProductNumber,
    /// The product's currency.
    pub ledger: LedgerCode,
    /// The number of undrawn credit lines and approvals.
    pub approved: u64,
    /// The loans with an outstanding balance owed to the bank.
    pub open: LoanGroupTotals,
    /// The number of borrowers with outstanding principal.
    pub borrowers: u64,
    /// The number of fully repaid loans.
    pub closed: u64,
    /// The loans that were written off or charged off, with the principal lost.
    pub given_up: LoanGroupTotals,
    /// The amount recovered on the loans that were written off or charged off.
    pub recovered: Money,
    /// Loans sold, with their principal.
    pub sold: LoanGroupTotals,
    /// The number of loans ever drawn.
    pub drawn_loans: u64,
    /// The total amount drawn on all loans.
    pub drawn: Money,
    /// The number of drawn loans that were the borrower's first loan with any bank.
    pub first_time_loans: u64,
    /// The total amount drawn on first-time loans.
    pub first_time_drawn: Money,
    /// The open loans by class, in the order of [`Class::ALL`].
    pub classes: [LoanGroupTotals; 5],
    /// The open loans by stage, one to three.
    pub stages: [LoanGroupTotals; 3],
    /// The open loans by days past due, as in [`AGEING_BUCKETS`].
    pub ageing: [LoanGroupTotals; 8],
    /// The open loans in non-accrual, whose interest is not income until paid.
    pub non_accrual: LoanGroupTotals,
    /// The vintages, by year and month of the first draw.
    pub vintages: BTreeMap<(i32, u32), Vintage>,
    /// Each funder's stake (positive) or the amount owed to it (negative), in the order of the product's
    /// list.
    pub funders: Vec<(u128, Money)>,
    /// The amount billed to the interest subsidy provider.
    pub subsidy_billed: Money,
    /// The amount billed to the loss compensation provider.
    pub compensation_billed: Money,
}

impl ProductPortfolio {
    /// Returns the principal of open loans in the non-performing classes.
    pub fn non_performing(&self) -> Money {
        let classes = Class::ALL.iter().zip(&self.classes);
        classes.filter(|(class, _)| class.is_non_performing()).map(|(_, totals)| totals.principal).sum()
    }

    /// Adds a loan's amounts for third parties: stakes, payables and billed amounts.
    fn add_third_party_amounts(&mut self, control_position: &Position) {
        self.subsidy_billed += control_position[Role::SubsidyReceivable];
        self.compensation_billed += control_position[Role::CompensationReceivable];
        for (index, (_, stake)) in self.funders.iter_mut().enumerate() {
            *stake += Role::funder(index).map_or(Money::ZERO, |role| control_position[role]);
        }
    }

    pub(crate) fn add_loan(&mut self, entry: &PortfolioLoan) {
        let Some(first_drawn_on) = entry.first_drawn_on else {
            self.approved = self
                .approved
                .saturating_add(u64::from(entry.category != LoanCategoryIgnoringWriteOff::Cancelled));
            return;
        };
        let PortfolioLoan { drawn, principal, classification, provision, .. } = *entry;
        if let Some(control_position) = &entry.control_position {
            self.add_third_party_amounts(control_position);
        }
        self.drawn_loans = self.drawn_loans.saturating_add(1);
        self.drawn += drawn;
        if entry.is_first_time_borrower {
            self.first_time_loans = self.first_time_loans.saturating_add(1);
            self.first_time_drawn += drawn;
        }
        let (year, month, _) = first_drawn_on.ymd();
        let vintage = self.vintages.entry((year, month)).or_default();
        vintage.loans = vintage.loans.saturating_add(1);
        vintage.drawn += drawn;
        vintage.written_off += entry.forgiven_principal;
        if let Some(lost) = entry.lost_principal {
            vintage.written_off += lost;
            self.given_up.count_loan(lost, Money::ZERO);
            self.recovered += entry.recovered;
        } else if entry.category == LoanCategoryIgnoringWriteOff::Sold {
            self.sold.count_loan(principal, Money::ZERO);
        } else if entry.category == LoanCategoryIgnoringWriteOff::Closed {
            self.closed = self.closed.saturating_add(1);
        } else {
            vintage.principal += principal;
            if classification.days_past_due >= 30 {
                vintage.principal_past_due_30 += principal;
            }
            if classification.days_past_due >= 90 {
                vintage.principal_past_due_90 += principal;
            }
            for totals in self.open_totals_mut(classification) {
                totals.count_loan(principal, provision);
            }
        }
    }

    /// Returns all totals that include an open loan with this classification.
    pub(crate) fn open_totals_mut(
        &mut self,
        loan: Classification,
    ) -> impl Iterator<Item = &mut LoanGroupTotals> {
        let class = Class::ALL.iter().position(|class| *class == loan.class);
        let age = AGEING_BUCKETS.iter().position(|(_, last)| loan.days_past_due <= *last);
        let totals = [
            Some(&mut self.open),
            class.and_then(|index| self.classes.get_mut(index)),
            self.stages.get_mut(usize::from(loan.stage.saturating_sub(1))),
            age.and_then(|index| self.ageing.get_mut(index)),
            loan.is_non_accrual.then_some(&mut self.non_accrual),
        ];
        totals.into_iter().flatten()
    }
}

/// The data that one loan contributes to a portfolio.
pub(crate) struct PortfolioLoan {
    pub(crate) is_first_time_borrower: bool,
    pub(crate) first_drawn_on: Option<Day>,
    pub(crate) drawn: Money,
    pub(crate) principal: Money,
    /// The loan's position in the control accounts, if third parties may have a share in it.
    pub(crate) control_position: Option<Position>,
    pub(crate) classification: Classification,
    pub(crate) provision: Money,
    /// The principal lost, if the loan was written off or charged off.
    pub(crate) lost_principal: Option<Money>,
    /// The principal waived before any charge-off.
    pub(crate) forgiven_principal: Money,
    /// The amount recovered since the write-off or charge-off, including the funders' shares.
    pub(crate) recovered: Money,
    pub(crate) category: LoanCategoryIgnoringWriteOff,
}

/// The category of a loan, regardless of whether it was written off or charged off.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LoanCategoryIgnoringWriteOff {
    Open,
    Closed,
    Sold,
    /// A credit line whose opening was reversed.
    Cancelled,
}

impl Loans {
    /// Summarises a loan for the portfolio, from its record or, if it has no compact state, from its full
    /// state.
    fn portfolio_entry(&self, slot: LoanSlot, accounts: &Accounts) -> PortfolioLoan {
        let is_first_time_borrower =
            OriginationData::from(*self.register.origination_records.get(to_usize(slot)))
                .is_first_time_borrower;
        if let Some((compact, CompactLoanSummary { classification, provision, is_closed })) =
            self.register.compact_summary(slot, self.today())
        {
            return PortfolioLoan {
                is_first_time_borrower,
                first_drawn_on: Some(compact.disbursed_on),
                drawn: compact.disbursed_principal,
                principal: compact.outstanding_principal,
                control_position: None,
                classification,
                provision,
                lost_principal: None,
                forgiven_principal: Money::ZERO,
                recovered: Money::ZERO,
                category: if is_closed {
                    LoanCategoryIgnoringWriteOff::Closed
                } else {
                    LoanCategoryIgnoringWriteOff::Open
                },
            };
        }
        let loan = self.loan_at(slot, accounts);
        let (state, product) = (self.lifecycle(&loan), self.product_of(&loan));
        let control_position = compute_loan_position(&state, product, &loan.provision_rates, self.today());
        let category = if loan.is_cancelled {
            LoanCategoryIgnoringWriteOff::Cancelled
        } else if state.sold.is_some() {
            LoanCategoryIgnoringWriteOff::Sold
        } else if !state.outstanding().total().is_positive() {
            // An overpayment is owed to the borrower and does not keep the loan open.
            LoanCategoryIgnoringWriteOff::Closed
        } else {
            LoanCategoryIgnoringWriteOff::Open
        };
        PortfolioLoan {
            is_first_time_borrower,
            first_drawn_on: state.draws.first().map(|draw| draw.on),
            drawn: state.drawn(),
            principal: state.outstanding().principal,
            control_position: Some(control_position),
            classification: classify(&state, product, self.today()),
            provision: -control_position[Role::Provision],
            lost_principal: lost_principal(&state),
            forgiven_principal: state.forgiven_principal(),
            recovered: recovered_amount(&state),
            category,
        }
    }
}

impl Loans {
    /// Iterates over the outcomes of all drawn loans.
    pub(crate) fn loan_credit_outcomes<'l>(
        &'l self,
        accounts: &'l Accounts,
    ) -> impl Iterator<Item = LoanCreditOutcome> + 'l {
        let served = self.register.served_slots();
        served.filter_map(|slot| {
            let portfolio_entry = self.portfolio_entry(slot, accounts);
            portfolio_entry.first_drawn_on?;
            let is_defaulted = portfolio_entry.category == LoanCategoryIgnoringWriteOff::Open
                && portfolio_entry.classification.class.is_non_performing();
            Some(LoanCreditOutcome {
                decision_id: OriginationData::from(*self.register.origination_records.get(to_usize(slot)))
                    .decision,
                is_first_time_borrower: portfolio_entry.is_first_time_borrower,
                drawn: portfolio_entry.drawn,
                defaulted_principal: portfolio_entry
                    .lost_principal
                    .or(is_defaulted.then_some(portfolio_entry.principal)),
            })
        })
    }
}

/// The outcome of a loan, for evaluating the credit decision behind it.
pub(crate) struct LoanCreditOutcome {
    pub(crate) decision_id: u128,
    pub(crate) is_first_time_borrower: bool,
    pub(crate) drawn: Money,
    /// The principal lost in a write-off or charge-off, or the outstanding principal of an open non-performing loan, if any.
    pub(crate) defaulted_principal: Option<Money>,
}

/// Returns the principal lost, if the loan was written off or charged off.
fn lost_principal(state: &LoanLifecycle<'_>) -> Option<Money> {
    let charged_off = state.charged_off.as_ref().map(|snapshot| snapshot.outstanding.principal);
    let written_off =
        state.written_off_on.map(|_| state.rows.iter().map(|row| row.written_off.principal).sum());
    charged_off.or(written_off)
}

/// Returns the amount recovered since the loan was written off or charged off.
fn recovered_amount(state: &LoanLifecycle<'_>) -> Money {
    let paid: Money = state.rows.iter().map(|row| row.paid.total()).sum();
    let since = state.charged_off.as_ref().map_or(Money::ZERO, |snapshot| paid - snapshot.paid.total());
    state.recovered + since
}

/// The portfolios of all products, as of the business date.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Portfolio {
    /// The business date as of which the portfolio was computed, or `None` before the first event.
    pub as_of: Option<BusinessDate>,
    /// The portfolio of each product, ordered by product id.
    pub products: Vec<ProductPortfolio>,
}

impl Loans {
    /// Computes the current portfolio. Reads every loan's record and folds the loans that have no compact
    /// state.
    pub(crate) fn compute_portfolio(&self, accounts: &Accounts) -> Portfolio {
        let mut products: BTreeMap<ProductNumber, ProductPortfolio> = BTreeMap::new();
        for (id, versions) in &self.products {
            let product = versions.current();
            let funders = product.funders.iter().map(|funder| (funder.id, Money::ZERO)).collect();
            let (ledger, borrowers) = (product.ledger, u64::from(versions.borrower_count));
            let empty =
                ProductPortfolio { product_id: *id, ledger, funders, borrowers, ..Default::default() };
            products.insert(*id, empty);
        }
        for slot in self.register.served_slots() {
            let product_id = self.register.agreement(slot).product_id;
            let product = products.get_mut(&product_id).expect("a loan's product is in the catalog");
            product.add_loan(&self.portfolio_entry(slot, accounts));
        }
        Portfolio { as_of: self.business_date(), products: products.into_values().collect() }
    }
    /// Returns the watch list up to the given length, most days past due first. It contains loans that are
    /// past due or are classified below normal for another reason, such as restructured loans under
    /// observation. It reads every loan that is not retired.
    pub fn watch_list(&self, accounts: &Accounts, limit: usize) -> Vec<LoanNumber> {
        let mut found = Vec::new();
        for slot in self.register.active_slots() {
            let PortfolioLoan { classification, lost_principal, category, .. } =
                self.portfolio_entry(slot, accounts);
            let is_open = category == LoanCategoryIgnoringWriteOff::Open && lost_principal.is_none();
            if is_open && (classification.days_past_due > 0 || classification.class != Class::Normal) {
                found.push((Reverse(classification.days_past_due), self.register.record(slot).id));
            }
        }
        found.sort_unstable();
        found.into_iter().take(limit).map(|(_, id)| id).collect()
    }
}
