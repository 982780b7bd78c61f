//! The parameters of work lists and portfolio reports.

use crate::read::{And, Object};
use crate::report_request::{ParameterType as Type, QueryParameter, ReportParameters, ReportRequest};
use crate::values::{Date, Label, Named, text_field};
use crate::{FieldError, parse_id, write_json_string};
use fen_book::collections::{GroupBy, ListCursor, LoanFilter, WorkListSortOrder};
use fen_book::{Book, ProductNumber};
use fen_terms::Day;
use schemars::JsonSchema;
use serde::Deserialize;

/// The maximum number of loans on a page.
pub const LOANS_PER_PAGE_MAX: u32 = 500;
/// The default number of loans on a page.
const LOANS_PER_PAGE_DEFAULT: u32 = 50;
/// The maximum number of days that a list of dues looks ahead.
pub const DUE_SOON_DAYS_MAX: u32 = 366;
/// The maximum number of earlier month-ends in a report.
pub const REPORT_MONTHS_MAX: u32 = 600;

const PRODUCTS_PARAMETER: QueryParameter =
    QueryParameter::new("product_ids", Type::Text, "Products, separated by commas");
const OFFICER_PARAMETER: QueryParameter =
    QueryParameter::new("officer", Type::Text, "A loan officer; empty for none");
const BRANCH_PARAMETER: QueryParameter =
    QueryParameter::new("branch", Type::Text, "A branch; empty for none");
const LIMIT_PARAMETER: QueryParameter =
    QueryParameter::new("limit", Type::Between(1, 500), "Loans per page; defaults to 50");
const CURSOR_PARAMETER: QueryParameter =
    QueryParameter::new("after", Type::Text, "The `next` cursor of the previous page");

/// A request for one page of the overdue loans.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct WorkListQuery {
    /// The loans to consider.
    pub filter: LoanFilter,
    /// The minimum days past due.
    pub days_past_due_min: u32,
    /// The maximum days past due.
    pub days_past_due_max: Option<u32>,
    /// The minimum outstanding principal, in minor units.
    pub principal_min: u64,
    /// Whether to list the written-off and charged-off loans that are still owed, instead of the open ones.
    pub is_written_off: bool,
    /// The order.
    pub sort: WorkListSortOrder,
    /// The number of loans per page, or 0 for the default.
    pub limit: u32,
    /// The cursor that the previous page returned, if any.
    pub after_cursor: Option<ListCursor>,
}

/// A request for one page of the loans with an instalment due soon.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct LoansDueSoonQuery {
    /// The loans to consider.
    pub filter: LoanFilter,
    /// The number of days after the business date to include.
    pub days_ahead: u32,
    /// The number of loans per page, or 0 for the default.
    pub limit: u32,
    /// The cursor that the previous page returned, if any.
    pub after_cursor: Option<ListCursor>,
}

/// A request for a portfolio report.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct PortfolioQuery {
    /// The loans to consider.
    pub filter: LoanFilter,
    /// The breakdown.
    pub group_by: GroupBy,
    /// A month-end, or `None` for the business date.
    pub as_of: Option<Day>,
    /// The number of earlier month-ends to include. Vintage curves always include all.
    pub earlier_month_count: u32,
}

/// Returns the size of a page.
pub(super) fn page_size_or_default(limit: u32) -> u32 {
    if limit == 0 { LOANS_PER_PAGE_DEFAULT } else { limit.min(LOANS_PER_PAGE_MAX) }
}

/// Returns a number up to `max`. An absent field is zero.
fn at_most(max: u32, name: &str, number: Option<u32>) -> Result<u32, FieldError> {
    let number = number.unwrap_or_default();
    if number <= max {
        Ok(number)
    } else {
        Err(FieldError::new(name, format!("exceeds the maximum of {max}")))
    }
}

/// One id, or a text with any number of them.
struct ProductIds(Vec<u128>);
text_field!(ProductIds, "text", "an integer", |ids| {
    ids.split(',').map(str::trim).filter(|id| !id.is_empty()).map(parse_id).collect::<Result<_, _>>()
});

struct Cursor(ListCursor);
text_field!(Cursor, "text", "a string", str::parse);

/// The fields of every query.
#[derive(Deserialize, JsonSchema)]
struct Selection {
    product_ids: Option<ProductIds>,
    officer: Option<Label>,
    branch: Option<Label>,
}

impl From<Selection> for LoanFilter {
    fn from(selection: Selection) -> Self {
        Self {
            product_ids: selection.product_ids.map(|ids| ids.0.into_iter().map(ProductNumber).collect()),
            officer: selection.officer.map(|label| label.0),
            branch: selection.branch.map(|label| label.0),
        }
    }
}

#[derive(Deserialize, JsonSchema)]
struct Overdue {
    days_min: Option<u32>,
    days_max: Option<u32>,
    amount_min: Option<u64>,
    written_off: Option<bool>,
    sort: Option<Named<WorkListSortOrder>>,
    limit: Option<u32>,
    after: Option<Cursor>,
}

#[derive(Deserialize, JsonSchema)]
struct DueSoon {
    days: Option<u32>,
    limit: Option<u32>,
    after: Option<Cursor>,
}

#[derive(Deserialize, JsonSchema)]
struct Breakdown {
    by: Option<Named<GroupBy>>,
    as_of: Option<Date>,
    months: Option<u32>,
}

/// Formats the loan filter and the other parameters of a query as JSON fields with string values. Omits unset ones.
fn format_filter_fields(filter: &LoanFilter, further: &[(&str, Option<String>)]) -> String {
    let joined = |ids: &Vec<ProductNumber>| ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    let selection = [
        ("product_ids", filter.product_ids.as_ref().map(joined)),
        ("officer", filter.officer.clone()),
        ("branch", filter.branch.clone()),
    ];
    let mut out = String::new();
    for (name, value) in selection.iter().chain(further) {
        if let Some(value) = value {
            out.push(',');
            write_json_string(&mut out, name);
            out.push(':');
            write_json_string(&mut out, value);
        }
    }
    out
}

impl WorkListQuery {
    /// Rejects a query that compares amounts if its products have several currencies. Every shard has all products.
    pub(crate) fn require_one_currency(&self, book: &Book) -> Result<(), FieldError> {
        let field = match (self.principal_min, self.sort) {
            (0, WorkListSortOrder::DaysPastDue) => return Ok(()),
            (0, WorkListSortOrder::Amount) => "sort",
            (_, _) => "amount_min",
        };
        let selected = self.filter.product_ids.as_ref();
        let products = book.loans().current_products();
        let mut ledgers = products
            .filter(|product| selected.is_none_or(|ids| ids.contains(&product.number())))
            .map(|product| product.ledger);
        let first = ledgers.next();
        if ledgers.all(|ledger| Some(ledger) == first) {
            return Ok(());
        }
        let reason = "amounts in different currencies cannot be compared: select products of one currency";
        Err(FieldError { field: field.to_owned(), reason: reason.to_owned() })
    }
}

impl ReportRequest for WorkListQuery {
    const PARAMETERS: ReportParameters = ReportParameters::Query(&[
        PRODUCTS_PARAMETER,
        OFFICER_PARAMETER,
        BRANCH_PARAMETER,
        QueryParameter::new("days_min", Type::U32, "The minimum days past due"),
        QueryParameter::new("days_max", Type::U32, "The maximum days past due"),
        QueryParameter::new("amount_min", Type::Money, "The minimum outstanding principal"),
        QueryParameter::new(
            "written_off",
            Type::Boolean,
            "Lists the written-off loans that are still owed instead",
        ),
        QueryParameter::new("sort", Type::Text, "days (the default) or amount; the largest comes first"),
        LIMIT_PARAMETER,
        CURSOR_PARAMETER,
    ]);

    fn read(line: Object) -> Result<Self, FieldError> {
        let And(selection, query) = line.read::<And<Selection, Overdue>>()?;
        Ok(Self {
            filter: selection.into(),
            days_past_due_min: query.days_min.unwrap_or_default(),
            days_past_due_max: query.days_max,
            principal_min: query.amount_min.unwrap_or_default(),
            is_written_off: query.written_off.unwrap_or_default(),
            sort: query.sort.unwrap_or_default().0,
            limit: at_most(LOANS_PER_PAGE_MAX, "limit", query.limit)?,
            after_cursor: query.after.map(|cursor| cursor.0),
        })
    }

    fn to_json_fields(&self) -> String {
        let further = [
            ("days_min", Some(self.days_past_due_min.to_string())),
            ("days_max", self.days_past_due_max.map(|days| days.to_string())),
            ("amount_min", Some(self.principal_min.to_string())),
            ("sort", Some(self.sort.name().to_owned())),
            ("limit", Some(self.limit.to_string())),
            ("after", self.after_cursor.map(|cursor| cursor.to_string())),
        ];
        format_filter_fields(&self.filter, &further)
            + if self.is_written_off { r#","written_off":true"# } else { "" }
    }
}

impl ReportRequest for LoansDueSoonQuery {
    const PARAMETERS: ReportParameters = ReportParameters::Query(&[
        PRODUCTS_PARAMETER,
        OFFICER_PARAMETER,
        BRANCH_PARAMETER,
        QueryParameter::new(
            "days",
            Type::Between(0, 366),
            "The number of days after the business date; defaults to 0",
        ),
        LIMIT_PARAMETER,
        CURSOR_PARAMETER,
    ]);

    fn read(line: Object) -> Result<Self, FieldError> {
        let And(selection, query) = line.read::<And<Selection, DueSoon>>()?;
        Ok(Self {
            filter: selection.into(),
            days_ahead: at_most(DUE_SOON_DAYS_MAX, "days", query.days)?,
            limit: at_most(LOANS_PER_PAGE_MAX, "limit", query.limit)?,
            after_cursor: query.after.map(|cursor| cursor.0),
        })
    }

    fn to_json_fields(&self) -> String {
        let further = [
            ("days", Some(self.days_ahead.to_string())),
            ("limit", Some(self.limit.to_string())),
            ("after", self.after_cursor.map(|cursor| cursor.to_string())),
        ];
        format_filter_fields(&self.filter, &further)
    }
}

impl ReportRequest for PortfolioQuery {
    const PARAMETERS: ReportParameters = ReportParameters::Query(&[
        PRODUCTS_PARAMETER,
        OFFICER_PARAMETER,
        BRANCH_PARAMETER,
        QueryParameter::new(
            "by",
            Type::Text,
            "The breakdown: total (the default), product, officer or branch",
        ),
        QueryParameter::new("as_of", Type::Date, "A closed month-end; defaults to now"),
        QueryParameter::new("months", Type::Between(0, 600), "The number of earlier month-ends to include"),
    ]);

    fn read(line: Object) -> Result<Self, FieldError> {
        let And(selection, query) = line.read::<And<Selection, Breakdown>>()?;
        if query.as_of.is_some_and(|day| !day.0.is_month_end()) {
            return Err(FieldError::new("as_of", "must be the last day of a month"));
        }
        Ok(Self {
            filter: selection.into(),
            group_by: query.by.unwrap_or_default().0,
            as_of: query.as_of.map(|day| day.0),
            earlier_month_count: at_most(REPORT_MONTHS_MAX, "months", query.months)?,
        })
    }

    fn to_json_fields(&self) -> String {
        let further = [
            ("by", Some(self.group_by.name().to_owned())),
            ("as_of", self.as_of.map(|day| day.to_string())),
            ("months", Some(self.earlier_month_count.to_string())),
        ];
        format_filter_fields(&self.filter, &further)
    }
}
