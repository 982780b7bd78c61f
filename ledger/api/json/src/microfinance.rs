//! The responses to queries about takings loans and security.

use crate::responses::{Date, Id, MinorUnits, responses};
use fen_book::microfinance::ProvisionCoverPolicy;
use fen_book::microfinance::view::{
    AccountSecurityView, CollateralView, GuaranteeView, LoanSecurityView, PledgeView, TakingsLoanView,
};

responses! {
    /// A loan that is repaid from takings, as of the business date.
    struct TakingsLoanResponse of |loan: &TakingsLoanView| {
        id: Id = Id(loan.summary.id.get()),
        account_id: Id = Id(loan.summary.account_id.get()),
        product_id: Id = Id(loan.summary.product_id.get()),
        ledger: u32 = loan.summary.ledger.get(),
        state: String as LoanState = loan.summary.state.name().to_owned(),
        disbursed_on: Date = Date(loan.summary.disbursed_on),
        final_on: Date = Date(loan.terms.final_due_date),
        amount: MinorUnits = MinorUnits(loan.summary.amount.get()),
        fee: MinorUnits = MinorUnits(loan.terms.fee.get().cast_signed()),
        /// The share of each sale, in percent.
        share: String as decimal = loan.terms.share.to_string(),
        /// The minimum repayment per period.
        minimum: MinorUnits = MinorUnits(loan.terms.minimum.get().cast_signed()),
        period_days: u16 = loan.terms.period_days,
        repaid: MinorUnits = MinorUnits(loan.summary.repaid.get()),
        /// The amount plus the fee, less the totals repaid and waived. A write-off does not change it.
        owed: MinorUnits = MinorUnits(loan.summary.owed.get()),
        /// The amount owed less the unearned fee, or zero after a write-off or sale.
        principal: MinorUnits = MinorUnits(loan.summary.principal.get()),
        fee_earned: MinorUnits,
        overdue: MinorUnits = MinorUnits(loan.summary.overdue.get()),
        days_past_due: u32 = loan.summary.days_past_due,
        class: String as LoanClass = loan.summary.class.name().to_owned(),
        stage: u8 = loan.summary.stage,
        /// The provision before any relief from cover.
        provision: MinorUnits = MinorUnits(loan.summary.provision.get()),
        /// The amount that was owed at the write-off.
        written_off: MinorUnits,
        recovered: MinorUnits = MinorUnits(loan.summary.recovered.get()),
        next_due_on: Option<Date> = loan.summary.next_due.map(|(on, _)| Date(on)),
        /// The amount that must still be repaid by the next due date, without arrears.
        next_due: MinorUnits = MinorUnits(loan.summary.next_due.map_or(0, |(_, amount)| amount.get())),
        /// The expected daily payment.
        expected_payment: MinorUnits = MinorUnits(loan.expected_daily_payment.get()),
        expected_payments: u32 = loan.expected_payment_count,
        /// The effective daily interest rate, as a fraction.
        daily_rate: String as decimal = format!("{}.{:08}", loan.daily_rate / 100_000_000, loan.daily_rate % 100_000_000),
        /// The effective annual cost in percent, if the takings are as expected.
        expected_annual_cost: Option<String> as decimal = loan.expected_annual_cost.map(|cost| cost.to_string()),
        /// The effective annual cost in percent, at the actual pace of repayment.
        annual_cost: Option<String> as decimal = loan.annual_cost.map(|cost| cost.to_string()),
    }

    /// A guarantee for a loan.
    struct GuaranteeResponse of |guarantee: &GuaranteeView| {
        loan_id: Id,
        guarantor_account_id: Id,
        amount: MinorUnits,
        /// The amount currently on hold.
        held: MinorUnits,
        /// The amount that the guarantor has paid.
        called: MinorUnits = MinorUnits(guarantee.paid_by_guarantor.get()),
    }

    /// A pledge of collateral for a loan.
    struct PledgeResponse of |pledge: &PledgeView| {
        loan_id: Id,
        owner_account_id: Id,
        collateral_id: Id,
        amount: MinorUnits,
        /// The part that the item's value covers; zero once the loan is repaid.
        cover: MinorUnits = MinorUnits(pledge.covered_amount.get()),
    }

    /// The security of a loan.
    struct LoanSecurityResponse of |security: &LoanSecurityView| {
        loan_id: Id,
        product_id: Id,
        account_id: Id,
        ledger: u32,
        principal: MinorUnits,
        /// The amount for which security can be called.
        overdue: MinorUnits,
        /// The guarantors' held savings plus the cover from collateral.
        secured: MinorUnits = MinorUnits(security.secured_amount.get()),
        /// The secured amount in percent of the principal.
        coverage: Option<String> as decimal = security_coverage_percent(security),
        /// The part of the principal that the product exempts from provisioning.
        recognised: MinorUnits = MinorUnits(security.provision_exempt_principal.get()),
        /// The posted reduction of the provision.
        provision_relief: MinorUnits,
        guarantees: Vec<GuaranteeResponse>,
        pledges: Vec<PledgeResponse>,
        group_leader_account_id: Option<Id>,
        /// The amount that the group has paid.
        group_called: MinorUnits = MinorUnits(security.paid_by_group.get()),
    }

    /// The percentage of each kind of cover that a product deducts from the principal before provisioning.
    struct CoverPolicyResponse of |found: &(u128, ProvisionCoverPolicy)| {
        product_id: Id = Id(found.0),
        guarantee_weight: String as decimal = found.1.guarantee_weight.to_string(),
        collateral_weight: String as decimal = found.1.collateral.to_string(),
        group_weight: String as decimal = found.1.group.to_string(),
    }

    /// A valuation of collateral.
    struct ValuationResponse {
        on: Date,
        value: MinorUnits,
    }

    /// An item of collateral.
    struct CollateralResponse of |item: &CollateralView| {
        collateral_id: Id,
        kind: String as CollateralKind,
        value: MinorUnits,
        /// The amount pledged for loans that are still owed.
        pledged: MinorUnits,
        valuations: Vec<ValuationResponse> = valuation_responses(item),
        pledges: Vec<PledgeResponse>,
    }

    /// The security that an account provides.
    struct AccountSecurityResponse of |account: &AccountSecurityView| {
        account_id: Id,
        ledger: u32,
        guarantees: Vec<GuaranteeResponse>,
        collateral: Vec<CollateralResponse>,
        /// The members of the account's group, the leader first.
        group_members: Vec<Id>,
    }
}

fn security_coverage_percent(security: &LoanSecurityView) -> Option<String> {
    let hundredths =
        security.secured_amount.get().saturating_mul(10_000).checked_div(security.principal.get())?;
    Some(format!("{}.{:02}", hundredths / 100, hundredths % 100))
}

fn valuation_responses(item: &CollateralView) -> Vec<ValuationResponse> {
    let valuations = item.valuations.iter();
    valuations
        .map(|(on, value)| ValuationResponse { on: Date(*on), value: MinorUnits(value.get()) })
        .collect()
}
