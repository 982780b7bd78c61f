//! Adds two items to the portfolio report: loans that are repaid from a share of sales, and the reduction in loss
//! provisions for secured loans. Reconciles both with the control accounts.

use crate::loan::portfolio::{LoanCategoryIgnoringWriteOff, Portfolio, PortfolioLoan, ProductPortfolio};
use crate::loan::view::LoanState;
use crate::microfinance::view::TakingsLoanSummary;
use crate::{Book, ProductNumber};
use fen_loans::classes::Class;
use fen_loans::control::{Position, Role};
use fen_loans::money::Money;
use fen_loans::position::Classification;
use std::collections::BTreeMap;

/// The control accounts that takings loans and provision relief post to.
const MICROFINANCE_CONTROL_ROLES: [Role; 7] = [
    Role::Principal,
    Role::InterestIncome,
    Role::Waived,
    Role::WrittenOff,
    Role::Recovery,
    Role::ProvisionExpense,
    Role::Provision,
];

fn portfolio_entry(loan: &TakingsLoanSummary, principal: Money, position: &Position) -> PortfolioLoan {
    PortfolioLoan {
        is_first_time_borrower: false,
        first_drawn_on: Some(loan.disbursed_on),
        drawn: loan.amount,
        principal,
        control_position: Some(*position),
        classification: loan.classification(),
        provision: loan.provision,
        lost_principal: loan.lost_principal,
        forgiven_principal: loan.waived.principal,
        recovered: loan.recovered,
        category: if loan.state == LoanState::Sold {
            LoanCategoryIgnoringWriteOff::Sold
        } else if loan.owed.is_zero() {
            LoanCategoryIgnoringWriteOff::Closed
        } else {
            LoanCategoryIgnoringWriteOff::Open
        },
    }
}

fn product_portfolio_mut(portfolio: &mut Portfolio, id: ProductNumber) -> &mut ProductPortfolio {
    let index = portfolio.products.binary_search_by_key(&id, |product| product.product_id);
    &mut portfolio.products[index.expect("a loan's product is in the portfolio")]
}

impl Book {
    /// Adds the takings loans and the provision relief to the portfolio of the ordinary loans.
    pub(crate) fn add_microfinance_totals(&self, mut portfolio: Portfolio) -> Portfolio {
        for key in self.microfinance.takings_loans_by_id.values() {
            let summary = self.takings_loan_summary(*key).filter(|loan| loan.state != LoanState::Cancelled);
            let (Some(summary), loan) = (summary, self.microfinance.loan(*key)) else { continue };
            let position = loan.ledger_position(self.loans.own_and_current_product(loan).0);
            let entry = portfolio_entry(&summary, loan.outstanding().principal, &position);
            product_portfolio_mut(&mut portfolio, loan.product_id).add_loan(&entry);
        }
        for product in &mut portfolio.products {
            product.borrowers =
                product.borrowers.saturating_add(self.takings_usage(product.product_id).1.into());
        }
        for (id, security) in &self.microfinance.security_by_loan {
            if security.provision_relief.is_zero() || !self.accounts.serves(security.borrower) {
                continue;
            }
            let classification = self.secured_loan_summary(*id).map_or(
                Classification { days_past_due: 0, class: Class::Normal, stage: 1, is_non_accrual: false },
                |loan| loan.classification,
            );
            for totals in
                product_portfolio_mut(&mut portfolio, security.product_id).open_totals_mut(classification)
            {
                totals.provision -= security.provision_relief;
            }
        }
        portfolio
    }

    /// Returns a message for each takings loan, guarantee or total that does not reconcile. The audit of the
    /// loan register compares the same totals with the control accounts.
    pub fn audit_microfinance(&self) -> Vec<String> {
        let mut errors = Vec::new();
        let mut sums: BTreeMap<ProductNumber, Position> = BTreeMap::new();
        for loan in self.microfinance.takings_accounts.values().flat_map(|account| &account.loans) {
            let own = self.loans.product_at_version(loan.product_id, loan.product_version);
            sums.entry(loan.product_id).or_default().add(&loan.ledger_position(own));
            // A loan has the provision rates of the version that was current at its last change or day-end.
            let mut versions =
                self.loans.products.get(&loan.product_id).into_iter().flat_map(|one| &one.versions);
            let is_as_posted = versions.any(|version| {
                let mut expected = loan.clone();
                expected.update_fee_and_provision(loan.as_of, own, version);
                expected.ledger_position(own) == loan.ledger_position(own)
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
