//! The payoff quote, the preview of a rescheduling and a loan's events: requests and responses.

use crate::FieldError;
use crate::command_fields::CommandFields;
use crate::loan_reply::{ComponentAmounts, LoanResponse};
use crate::read::{And, Object};
use crate::report_request::{ParameterType as Type, QueryParameter, ReportParameters, ReportRequest};
use crate::requests;
use crate::responses::{MinorUnits, ToResponse as _, responses};
use crate::values::{Date, Id};
use fen_book::loan::order::{ALL_AMOUNTS_DUE, LoanAction, Reschedule};
use fen_book::loan::status::LoanStatus;
use fen_book::loan::view::AppliedLoanEvent;
use fen_book::{Book, BusinessDate, LoanNumber};
use fen_terms::Day;
use schemars::JsonSchema;
use serde::Deserialize;

responses! {
    /// An event of a loan. It may have no postings.
    struct LoanEventResponse of |event: &AppliedLoanEvent| {
        id: Id = Id(event.operation.id),
        /// The operation. A repricing by day-end is a `reschedule`.
        op: String = event.operation.act.operation().name().to_owned(),
        effective_on: Date = event.operation.effective_on.into(),
        timestamp: u64,
        reversed: bool = event.is_reversed,
        amount: Option<MinorUnits<u128>> = event.operation.act.amount().filter(|amount| *amount != ALL_AMOUNTS_DUE).to_response(),
        /// The new rate, in percent and in the unit of the loan's rate.
        rate: Option<String> as decimal = new_terms(event).rate.map(|rate| rate.to_string()),
        /// The new number of instalments.
        periods: Option<u16> = new_terms(event).periods,
        first_due_on: Option<Date> = new_terms(event).first_due_on.map(Date::from),
        /// The due date that was moved.
        moved_from: Option<Date> = new_terms(event).shift.map(|(from, _)| from.into()),
        moved_to: Option<Date> = new_terms(event).shift.map(|(_, to)| to.into()),
    }

    /// The events of a loan, in the order in which they were applied.
    struct LoanEventsResponse {
        loan_id: Id,
        product_id: Id,
        events: Vec<LoanEventResponse>,
    }
}

fn new_terms(event: &AppliedLoanEvent) -> Reschedule {
    if let LoanAction::Reschedule(change) = event.operation.act { change } else { Reschedule::default() }
}

impl LoanEventsResponse {
    pub(crate) fn from_book(book: &Book, loan: LoanNumber) -> Option<Self> {
        let (product, events) = book.loan_events(loan)?;
        let events = events.iter().map(LoanEventResponse::from).collect();
        Some(Self { loan_id: Id(loan.get()), product_id: Id(product.get()), events })
    }
}

/// A request for the amount that settles a loan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PayoffQuoteRequest {
    /// The loan.
    pub loan_id: LoanNumber,
    /// The settlement date. Defaults to the business date.
    pub settlement_date: Option<Day>,
}

/// A request for a loan as a rescheduling would leave it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReschedulePreviewRequest {
    /// The loan.
    pub loan_id: LoanNumber,
    /// The effective date of the rescheduling. Defaults to the business date.
    pub effective_on: Option<Day>,
    /// The rescheduling.
    pub change: Reschedule,
}

responses! {
    /// The amount that settles a loan on a date, if nothing is paid or charged before then.
    struct LoanQuoteResponse {
        id: String as id,
        product_id: String as id,
        account_id: String as id,
        on: String as date,
        /// `created`, or the reason why there is no quote. The amounts are then zero.
        status: String as LoanStatus,
        /// The amount to pay: the total owed, less interest paid in advance and any overpayment.
        payoff: MinorUnits,
        /// The amounts owed on that date.
        owed: ComponentAmounts,
        /// The interest that was paid for later days, which the settlement refunds.
        interest_paid_in_advance: MinorUnits,
        overpaid: MinorUnits,
    }

    /// The result that a rescheduling would have.
    struct LoanPreviewResponse {
        id: String as id,
        product_id: String as id,
        account_id: String as id,
        /// `created`, or the status with which the rescheduling would be rejected.
        status: String as LoanStatus,
        /// The loan after the rescheduling.
        loan: Option<LoanResponse>,
    }
}

/// Returns the ids of a loan, its product and its account, by which a caller's grants are checked.
fn loan_authorization_ids(book: &Book, loan_id: LoanNumber) -> Option<[String; 3]> {
    let loan = book.loan_view(loan_id)?;
    Some([loan.id.to_string(), loan.product_id.to_string(), loan.account_id.to_string()])
}

fn status_name_of_result<T>(result: &Result<T, LoanStatus>) -> String {
    result.as_ref().err().copied().unwrap_or(LoanStatus::Created).name().to_owned()
}

fn format_optional_date_field(name: &str, date: Option<Day>) -> String {
    date.map_or_default(|date| format!(",\"{name}\":\"{date}\""))
}

#[derive(Deserialize, JsonSchema)]
struct Quote {
    loan_id: Id,
    on: Option<Date>,
}

impl ReportRequest for PayoffQuoteRequest {
    const PARAMETERS: ReportParameters = ReportParameters::Query(&[QueryParameter::new(
        "on",
        Type::Date,
        "The settlement date; defaults to the business date",
    )]);

    fn read(line: Object) -> Result<Self, FieldError> {
        let Quote { loan_id, on } = line.read()?;
        Ok(Self { loan_id: LoanNumber(loan_id.0), settlement_date: on.map(|day| day.0) })
    }

    fn to_json_fields(&self) -> String {
        format!(",\"loan_id\":\"{}\"{}", self.loan_id, format_optional_date_field("on", self.settlement_date))
    }

    fn requested_ids(&self) -> Vec<String> {
        vec![self.loan_id.to_string()]
    }
}

impl PayoffQuoteRequest {
    /// Computes the quote. Returns `None` if the book does not hold the loan.
    pub fn compute_quote(&self, book: &Book) -> Option<LoanQuoteResponse> {
        let [id, product_id, account_id] = loan_authorization_ids(book, self.loan_id)?;
        let today = book.loans().business_date().and_then(BusinessDate::day);
        let result = book.quote_payoff(self.loan_id, self.settlement_date);
        let quote = result.ok();
        Some(LoanQuoteResponse {
            id,
            product_id,
            account_id,
            on: self.settlement_date.or(today)?.to_string(),
            status: status_name_of_result(&result),
            payoff: MinorUnits(quote.map_or(0, |quote| quote.payoff.get())),
            owed: quote.map_or_default(|quote| quote.owed).to_response(),
            interest_paid_in_advance: MinorUnits(
                quote.map_or(0, |quote| quote.interest_paid_in_advance.get()),
            ),
            overpaid: MinorUnits(quote.map_or(0, |quote| quote.overpaid.get())),
        })
    }
}

#[derive(Deserialize, JsonSchema)]
struct Preview {
    loan_id: Id,
    effective_on: Option<Date>,
}

impl ReportRequest for ReschedulePreviewRequest {
    const PARAMETERS: ReportParameters = ReportParameters::Query(&[
        QueryParameter::new("effective_on", Type::Date, "The effective date; defaults to the business date"),
        QueryParameter::new("from", Type::Date, "The due date to move; requires `to`"),
        QueryParameter::new("to", Type::Date, "Its new date"),
        QueryParameter::new("rate", Type::Decimal, "The new rate, in percent"),
        QueryParameter::new("periods", Type::U16, "The new number of instalments"),
        QueryParameter::new(
            "first_due_on",
            Type::Date,
            "With `periods`, restructures the debt from this due date",
        ),
        QueryParameter::new(
            "reamortise",
            Type::Boolean,
            "Spreads the arrears over the remaining instalments",
        ),
    ]);

    fn read(line: Object) -> Result<Self, FieldError> {
        let And(Preview { loan_id, effective_on }, change) = line.read()?;
        let change = requests::loans::Reschedule::into_change(change)?;
        Ok(Self { loan_id: LoanNumber(loan_id.0), effective_on: effective_on.map(|day| day.0), change })
    }

    fn to_json_fields(&self) -> String {
        let mut fields = format!(
            ",\"loan_id\":\"{}\"{}",
            self.loan_id,
            format_optional_date_field("effective_on", self.effective_on)
        );
        let mut change = CommandFields::default();
        requests::loans::write_reschedule(&mut change, &self.change);
        change.write_fields(&mut fields, ",");
        fields
    }

    fn requested_ids(&self) -> Vec<String> {
        vec![self.loan_id.to_string()]
    }
}

impl ReschedulePreviewRequest {
    /// Computes the preview. Returns `None` if the book does not hold the loan.
    pub fn compute_preview(&self, book: &Book) -> Option<LoanPreviewResponse> {
        let [id, product_id, account_id] = loan_authorization_ids(book, self.loan_id)?;
        let result = book.preview_reschedule(self.loan_id, self.change, self.effective_on);
        let loan = result.as_ref().ok().map(LoanResponse::from);
        Some(LoanPreviewResponse { id, product_id, account_id, status: status_name_of_result(&result), loan })
    }
}
