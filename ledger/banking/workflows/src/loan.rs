//! Loan details as shown by commands and pages.

pub use fen_json::loan_reply::{ComponentAmounts, InstalmentView, LoanResponse};
pub use fen_json::responses::MinorUnits;

use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::order::{LoanAction, LoanOperation, Opening};
use fen_book::loan::product::{LendingLimits, Product, SpecifiedTerms};
use fen_book::{
    Account, AccountId, Amount, Behaviour, Book, BusinessDate, Code, Command, LoanNumber, Prefetch, Reply,
    Timestamp,
};
use fen_terms::{AnnualCost, Day, Draw, Money, Schedule, Terms, TermsStatus, schedule};

/// The schedule and the cost of a loan that is not disbursed.
#[derive(Clone, Debug)]
pub struct LoanEstimate {
    /// The schedule.
    pub schedule: Schedule,
    /// The borrower's annual cost, from all disbursements and each schedule row on its due date. It is `None` if less
    /// is repaid than was lent.
    pub annual_cost: Option<AnnualCost>,
}

/// Calculates a loan on these terms, without a product.
///
/// # Errors
/// Returns the reason why the terms have no schedule.
pub fn estimate_loan(terms: &Terms) -> Result<LoanEstimate, TermsStatus> {
    let signed = |money: Money| i128::try_from(money.get()).unwrap_or(i128::MAX);
    let schedule = schedule(terms)?;
    let lent = terms.draws().into_iter().map(|Draw { on, amount }| (on, -signed(amount)));
    let paid = schedule.instalments.iter().map(|row| (row.due, signed(row.total)));
    let annual_cost = AnnualCost::of(&lent.chain(paid).collect::<Vec<_>>());
    Ok(LoanEstimate { schedule, annual_cost })
}

/// The rejection of a simulated loan's product or disbursement.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("rejected: {status}")]
pub struct RejectedSimulation {
    /// The name of the status.
    pub status: &'static str,
}

/// Returns the loan that a new borrower would get under a product, by disbursing it in an empty book.
///
/// # Errors
/// Returns an error if the book rejects the product or the disbursement.
pub fn simulate_loan(
    product: Product,
    terms: SpecifiedTerms,
    amount: u128,
    on: Day,
) -> Result<LoanResponse, RejectedSimulation> {
    let borrower =
        Account { id: AccountId::new(1), ledger: product.ledger, code: Code::new(1), ..Account::default() };
    let opening = Opening {
        product_id: product.number(),
        account_id: borrower.id,
        amount: Amount::new(amount),
        terms,
        ..Opening::default()
    };
    let (loan_id, act) = (LoanNumber(1), LoanAction::Disburse(Box::new(opening)));
    // These restrictions depend on the borrower and on the bank's other loans.
    let product = Product { limits: LendingLimits::default(), is_stopped: false, ..product };
    let put_product = LoanCommand::PutProduct(Box::new(product));
    put_product
        .unencodable_product_status()
        .map_or(Ok(()), |status| Err(RejectedSimulation { status: status.name() }))?;
    let disburse = LoanCommand::Orders(vec![LoanOperation {
        id: 1,
        loan_id,
        effective_on: BusinessDate::from(on),
        act,
    }]);
    let (accounts, put_product, disburse) = ([borrower], put_product.encode(), disburse.encode());
    let mut book = Book::new();
    book.set_behaviour_version(Behaviour::NEWEST);
    let mut status = "created";
    let commands =
        [Command::CreateAccounts(&accounts), Command::Loans(&put_product), Command::Loans(&disburse)];
    for (command, step) in commands.iter().zip(1_u64..) {
        let reply = book.apply(command, Timestamp::new(step << 32), &Prefetch::empty());
        if let Reply::Loans(LoanReply::Product(outcome)) = &reply {
            status = outcome.status.name();
        } else if let (Reply::Loans(LoanReply::Orders(outcomes)), "created") = (&reply, status) {
            status = outcomes[0].status.name();
        }
    }
    LoanResponse::from_book(&book, loan_id).ok_or(RejectedSimulation { status })
}

/// A part of what is paid on a loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LoanComponent {
    /// The amount lent.
    Principal,
    /// Billed or accrued interest.
    Interest,
    /// Charges for services.
    Fees,
    /// Charges for being late.
    Penalties,
    /// A payment beyond what is owed.
    Overpayment,
    /// A payment after a write-off.
    Recovery,
}

impl LoanComponent {
    /// Returns the component that a control account represents.
    pub fn of_account(account: AccountId) -> Option<Self> {
        Some(match fen_ledger::control_role(account)? {
            "principal" => Self::Principal,
            "interest_receivable" | "interest_income" | "interest_accrued" | "suspense" => Self::Interest,
            "fee_receivable" | "fee_income" => Self::Fees,
            "penalty_receivable" | "penalty_income" => Self::Penalties,
            "overpaid" => Self::Overpayment,
            "recovery" => Self::Recovery,
            _ => return None,
        })
    }
}

/// Returns how a repayment was allocated, from the loan before and after it. Components that got nothing are omitted.
pub fn repayment_allocation(before: &LoanResponse, after: &LoanResponse) -> Vec<(LoanComponent, i128)> {
    let parts = [
        (LoanComponent::Principal, after.paid.principal.0 - before.paid.principal.0),
        (LoanComponent::Interest, after.paid.interest.0 - before.paid.interest.0),
        (LoanComponent::Fees, after.paid.fees.0 - before.paid.fees.0),
        (LoanComponent::Penalties, after.paid.penalties.0 - before.paid.penalties.0),
        (LoanComponent::Overpayment, after.overpaid.0 - before.overpaid.0),
    ];
    parts.into_iter().filter(|(_, amount)| *amount != 0).collect()
}

/// Returns the next due date from today on, and everything that falls due on it.
pub fn next_due_date_and_amount(loan: &LoanResponse) -> Option<(&str, i128)> {
    let open =
        || loan.instalments.iter().filter(|row| row.due_on >= loan.as_of && row.outstanding.total().0 > 0);
    let due_on = open().map(|row| row.due_on.as_str()).min()?;
    Some((due_on, open().filter(|row| row.due_on == due_on).map(|row| row.outstanding.total().0).sum()))
}
