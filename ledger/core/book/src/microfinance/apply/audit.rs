//! Adds two items to the portfolio report: loans that are repaid from a share of sales, and the reduction in loss
//! provisions for secured loans. Reconciles both with the control accounts.

use crate::loan::portfolio::{AGEING_BUCKETS, LoanGroupTotals, Portfolio, ProductPortfolio};
use crate::microfinance::view::TakingsLoanSummary;
use crate::{Book, ProductNumber};
use fen_loans::classes::{Class, Classes};
use fen_loans::control::{Position, Role};
use fen_loans::money::Money;
use std::collections::BTreeMap;

/// The control accounts that takings loans and provision relief post to.
const MICROFINANCE_CONTROL_ROLES: [Role; 6] = [
    Role::Principal,
    Role::InterestIncome,
    Role::WrittenOff,
    Role::Recovery,
    Role::ProvisionExpense,
    Role::Provision,
];

/// Adds an amount to every slice that an open loan with this classification belongs to.
fn add_to_portfolio_slices(
    product: &mut ProductPortfolio,
    classification: (u32, Class, u8, bool),
    added: LoanGroupTotals,
) {
    let (days_past_due, class, stage, is_non_accrual) = classification;
    let class = Class::ALL.iter().position(|candidate| *candidate == class);
    let age = AGEING_BUCKETS.iter().position(|(_, last)| days_past_due <= *last);
    let slices = [
        Some(&mut product.open),
        class.and_then(|index| product.classes.get_mut(index)),
        product.stages.get_mut(usize::from(stage.saturating_sub(1))),
        age.and_then(|index| product.ageing.get_mut(index)),
        is_non_accrual.then_some(&mut product.non_accrual),
    ];
    for slice in slices.into_iter().flatten() {
        slice.loans = slice.loans.saturating_add(added.loans);
        slice.principal += added.principal;
        slice.provision += added.provision;
    }
}

fn add_takings_loan(product: &mut ProductPortfolio, loan: &TakingsLoanSummary) {
    product.drawn_loans = product.drawn_loans.saturating_add(1);
    product.drawn += loan.amount;
    let (year, month, _) = loan.disbursed_on.ymd();
    let vintage = product.vintages.entry((year, month)).or_default();
    vintage.loans = vintage.loans.saturating_add(1);
    vintage.drawn += loan.amount;
    if let Some(lost) = loan.lost_principal {
        vintage.written_off += lost;
        product.given_up.loans = product.given_up.loans.saturating_add(1);
        product.given_up.principal += lost;
        product.recovered += loan.recovered;
    } else if loan.owed.is_zero() {
        product.closed = product.closed.saturating_add(1);
    } else {
        let past_due = |days| if loan.days_past_due >= days { loan.principal } else { Money::ZERO };
        vintage.principal += loan.principal;
        vintage.principal_past_due_30 += past_due(30);
        vintage.principal_past_due_90 += past_due(90);
        let added = LoanGroupTotals { loans: 1, principal: loan.principal, provision: loan.provision };
        add_to_portfolio_slices(
            product,
            (loan.days_past_due, loan.class, loan.stage, loan.is_non_accrual),
            added,
        );
    }
}

fn product_portfolio_mut(portfolio: &mut Portfolio, id: ProductNumber) -> &mut ProductPortfolio {
    let index = portfolio.products.binary_search_by_key(&id, |product| product.product_id);
    &mut portfolio.products[index.expect("a loan's product is in the portfolio")]
}

impl Book {
    /// Adds the takings loans and the provision relief to the portfolio of the ordinary loans.
    pub(crate) fn add_microfinance_totals(&self, mut portfolio: Portfolio) -> Portfolio {
        for loan in self.takings_loans() {
            add_takings_loan(product_portfolio_mut(&mut portfolio, loan.product_id), &loan);
        }
        for product in &mut portfolio.products {
            product.borrowers =
                product.borrowers.saturating_add(self.takings_usage(product.product_id).1.into());
        }
        for (id, security) in &self.microfinance.security_by_loan {
            if security.provision_relief.is_zero() || !self.accounts.serves(security.borrower) {
                continue;
            }
            let classification = self
                .secured_loan_summary(*id)
                .map_or((0, Class::Normal, 1, false), |loan| loan.classification);
            let relief =
                LoanGroupTotals { provision: -security.provision_relief, ..LoanGroupTotals::default() };
            add_to_portfolio_slices(
                product_portfolio_mut(&mut portfolio, security.product_id),
                classification,
                relief,
            );
        }
        portfolio
    }

    /// Returns a message for each takings loan, guarantee or total that does not reconcile. The audit of the
    /// loan register compares the same totals with the control accounts.
    pub fn audit_microfinance(&self) -> Vec<String> {
        let mut errors = Vec::new();
        let mut sums: BTreeMap<ProductNumber, Position> = BTreeMap::new();
        for loan in self.microfinance.takings_accounts.values().flat_map(|account| &account.loans) {
            sums.entry(loan.product_id).or_default().add(&loan.ledger_position());
            // A loan has the provision rates of the version that was current at its last change or day-end.
            let own = self.loans.product_at_version(loan.product_id, loan.product_version).classes;
            let mut versions =
                self.loans.products.get(&loan.product_id).into_iter().flat_map(|one| &one.versions);
            let is_as_posted = versions.any(|version| {
                let mut expected = loan.clone();
                expected.update_fee_and_provision(
                    loan.as_of,
                    &Classes { provision: version.classes.provision, ..own },
                );
                expected.ledger_position() == loan.ledger_position()
            });
            let paid: Money = loan.repayments_by_period.iter().map(|paid| paid.amount).sum();
            if paid != loan.repaid || loan.amount_owed() < Money::ZERO || !is_as_posted {
                errors
                    .push(format!("takings loan {}: posted position does not match its repayments", loan.id));
            }
        }
        for (id, security) in &self.microfinance.security_by_loan {
            let sum = sums.entry(security.product_id).or_default();
            sum[Role::Provision] += security.provision_relief;
            sum[Role::ProvisionExpense] -= security.provision_relief;
            let is_excessive = |amount: Money, held: Money, called: Money| held + called > amount;
            if security
                .guarantees
                .values()
                .any(|one| is_excessive(one.amount, one.amount_on_hold, one.paid_by_guarantor))
            {
                errors.push(format!("loan {id}: a guarantor is liable for more than they guaranteed"));
            }
        }
        for (id, versions) in &self.loans.products {
            let sum = sums.remove(id).unwrap_or_default();
            for role in MICROFINANCE_CONTROL_ROLES
                .into_iter()
                .filter(|role| sum[*role] != versions.third_party_settlements[*role])
            {
                errors.push(format!(
                    "product {id}: takings loans and cover total {:?} in {role}, but {:?} was posted",
                    sum[role], versions.third_party_settlements[role]
                ));
            }
        }
        errors
    }
}
