//! Loan responses of `exec`: loans with their instalments.

use crate::microfinance::TakingsLoanResponse;
use crate::products::rate_period_name;
use crate::responses::{MinorUnits, ToResponse as _, responses};
use fen_book::loan::event::EventKind;
use fen_book::loan::money::{Money, Parts};
use fen_book::loan::row::ScheduleRow;
use fen_book::loan::view::LoanView;
use fen_book::{Book, LoanNumber};

responses! {
    /// An amount broken down by component.
    struct ComponentAmounts: Copy, Default of |parts: &Parts| {
        principal: MinorUnits,
        interest: MinorUnits,
        fees: MinorUnits,
        penalties: MinorUnits,
    }

    /// An instalment, a down payment or a later charge.
    struct InstalmentView of |row: &ScheduleRow| {
        n: u32 = 0,
        kind: String as InstalmentKind = row.kind.name().to_owned(),
        due_on: String as date,
        due: ComponentAmounts,
        paid: ComponentAmounts,
        /// The part paid before the due date.
        paid_early: ComponentAmounts,
        /// The part paid after the due date.
        paid_late: ComponentAmounts,
        waived: ComponentAmounts,
        written_off: ComponentAmounts,
        /// The part of the interest paid by a third party.
        subsidised: MinorUnits,
        outstanding: ComponentAmounts = row.outstanding().to_response(),
    }

    /// A loan as of the business date.
    struct LoanResponse of |loan: &LoanView| {
        id: String as id,
        product_id: String as id,
        product_version: u32,
        account_id: String as id,
        as_of: String as date,
        state: String as LoanState = loan.state.name().to_owned(),
        /// The amount disbursed.
        drawn: MinorUnits,
        overpaid: MinorUnits,
        /// The amount that settles the loan today.
        payoff: MinorUnits,
        /// Interest accrued up to today but not yet billed.
        accrued: MinorUnits,
        /// The credit limit, if the loan is a credit line.
        line: Option<MinorUnits>,
        /// The buyer, if the loan was sold.
        owner: Option<String> as id,
        /// The outstanding amounts, including future interest.
        balances: ComponentAmounts = loan.outstanding.to_response(),
        overdue: ComponentAmounts,
        paid: ComponentAmounts,
        days_past_due: u32 = loan.standing.days_past_due,
        class: String as LoanClass = loan.standing.class.name().to_owned(),
        stage: u8 = loan.standing.stage,
        non_accrual: bool = loan.standing.is_non_accrual,
        decision: String as id = loan.facts.decision.to_string(),
        model_version: u32 = loan.facts.model_version,
        score: u32 = loan.facts.score,
        region: u32 = loan.facts.region,
        first_time_borrower: bool = loan.facts.is_first_time_borrower,
        collateral: String as id = loan.facts.collateral.to_string(),
        instalments: Vec<InstalmentView> = instalment_views(&loan.rows),
        // A cluster running the first release returns none of the following fields.
        rate: Option<String> as decimal [skip_serializing_if = "Option::is_none"] = Some(loan.rate.percent.to_string()),
        rate_per: Option<String> as RatePer [skip_serializing_if = "Option::is_none"] = Some(rate_period_name(loan.rate.basis).to_owned()),
        /// The date of the last change of the rate.
        rate_since: Option<String> as date [skip_serializing_if = "Option::is_none"],
        /// The annualised cost, including all fees.
        annual_cost: Option<String> as decimal = loan.annual_cost().to_response(),
        /// The part of `balances` that is owed today.
        owed_today: Option<ComponentAmounts> [skip_serializing_if = "Option::is_none"] = Some(loan.owed_today.to_response()),
        watched_until: Option<String> as date [skip_serializing_if = "Option::is_none"],
        given_up_on: Option<String> as date [skip_serializing_if = "Option::is_none"]
            = loan.given_up.as_ref().map(|given_up| given_up.on.to_string()),
        given_up: Option<ComponentAmounts> [skip_serializing_if = "Option::is_none"]
            = loan.given_up.as_ref().map(|given_up| given_up.parts.to_response()),
        recovered: Option<MinorUnits> [skip_serializing_if = "Option::is_none"]
            = loan.given_up.as_ref().map(|given_up| given_up.recovered.to_response()),
        /// The amount that the borrower of a written-off loan still owes.
        recoverable: Option<MinorUnits> [skip_serializing_if = "Option::is_none"],
        /// The reference of a floating rate, in percent a year.
        reference_rate: Option<String> as decimal [skip_serializing_if = "Option::is_none"] = None,
        /// The margin over the reference rate, in percentage points. It may be negative.
        margin: Option<String> as decimal [skip_serializing_if = "Option::is_none"] = None,
        /// The amortised disbursement fees that are not income yet.
        unearned_fee: Option<MinorUnits> [skip_serializing_if = "Option::is_none"] = None,
        /// The price for which the loan was sold.
        sale_price: Option<MinorUnits> [skip_serializing_if = "Option::is_none"] = None,
        /// The price less the carrying amount before provisions. A loss is negative.
        sale_gain: Option<MinorUnits> [skip_serializing_if = "Option::is_none"] = None,
        /// Whether day-end collects amounts due from the borrower's account.
        auto_debit: Option<bool> [skip_serializing_if = "Option::is_none"] = None,
        /// The terms and the cost of a loan that is repaid from takings. Elsewhere its fee is shown as interest.
        takings: Option<Box<TakingsLoanResponse>> [skip_serializing_if = "Option::is_none"] = None,
        /// The date on which the old system disbursed a migrated loan.
        migrated_draw_on: Option<String> as date [skip_serializing_if = "Option::is_none"] = None,
    }

    /// A summary of a loan in a borrower's loan list. `lookup_loans` returns the details.
    struct LoanSummary of |loan: &LoanView| {
        id: String as id,
        product_id: String as id,
        account_id: String as id,
        as_of: String as date,
        state: String as LoanState = loan.state.name().to_owned(),
        /// The amount disbursed.
        drawn: MinorUnits,
        /// The outstanding amounts, including future interest.
        balances: ComponentAmounts = loan.outstanding.to_response(),
        /// The part that is past due.
        overdue: MinorUnits = loan.overdue.total().to_response(),
        days_past_due: u32 = loan.standing.days_past_due,
        class: String as LoanClass = loan.standing.class.name().to_owned(),
        /// The due date of the first unpaid instalment due today or later.
        next_due_on: Option<String> as date = next_unpaid_instalment(loan).map(|row| row.due_on.to_string()),
        next_due: Option<MinorUnits> = next_unpaid_instalment(loan).map(|row| row.outstanding().total().to_response()),
    }
}

/// Returns the first unpaid instalment due today or later.
fn next_unpaid_instalment(loan: &LoanView) -> Option<&ScheduleRow> {
    loan.rows.iter().find(|row| row.due_on >= loan.as_of && row.outstanding().total() > Money::ZERO)
}

fn instalment_views(rows: &[ScheduleRow]) -> Vec<InstalmentView> {
    rows.iter().zip(1..).map(|(row, n)| InstalmentView { n, ..row.to_response() }).collect()
}

impl ComponentAmounts {
    /// Returns the sum of all components.
    pub fn total(&self) -> MinorUnits {
        MinorUnits(self.principal.0 + self.interest.0 + self.fees.0 + self.penalties.0)
    }
}

impl LoanResponse {
    /// Returns a loan of a book with all its details, if it exists.
    pub fn from_book(book: &Book, id: LoanNumber) -> Option<Self> {
        if let Some(loan) = book.takings_loan(id) {
            return Some(Self {
                rate: None,
                rate_per: None,
                given_up_on: loan.written_off_on.map(|day| day.to_string()),
                unearned_fee: loan.pricing.unearned_fee.to_response(),
                sale_price: loan.pricing.sale_price.to_response(),
                sale_gain: loan.pricing.sale_gain.to_response(),
                auto_debit: Some(true),
                takings: Some(Box::new(TakingsLoanResponse::from(&loan))),
                ..Self::from(&book.loan_view(id)?)
            });
        }
        let loans = book.loans();
        let loan = loans.loan(id, book.accounts())?;
        let (view, pricing) = (loans.view_of(&loan), loans.pricing_of(&loan));
        let migrated = loan.events.first().and_then(|event| {
            if let EventKind::Migrate { balances, .. } = &event.kind { Some(balances) } else { None }
        });
        Some(Self {
            reference_rate: pricing.reference.map(|rate| rate.to_string()),
            margin: pricing.margin.map(|margin| margin.to_string()),
            unearned_fee: pricing.unearned_fee.to_response(),
            sale_price: pricing.sale_price.to_response(),
            sale_gain: pricing.sale_gain.to_response(),
            auto_debit: Some(loans.product_of(&loan).collects),
            migrated_draw_on: migrated.map(|balances| balances.disbursed_on.to_string()),
            ..Self::from(&view)
        })
    }

    /// Returns the interest that was paid for future days, which an early settlement refunds.
    pub fn interest_paid_in_advance(&self) -> MinorUnits {
        let owed = self.owed_today.map_or(0, |owed| owed.total().0);
        MinorUnits((owed - self.overpaid.0 - self.payoff.0).max(0))
    }

    /// Returns the future interest and fees in the schedule, beyond what is owed today.
    pub fn future_interest_and_fees(&self) -> Option<MinorUnits> {
        let owed_today = self.owed_today?;
        let interest_and_fees = |parts: &ComponentAmounts| parts.interest.0 + parts.fees.0;
        Some(MinorUnits(interest_and_fees(&self.balances) - interest_and_fees(&owed_today)))
    }
}
