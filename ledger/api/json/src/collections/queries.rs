//! The parameters of work lists and portfolio reports.

use super::operations::parse_officer_or_branch;
use crate::line::{JsonField, field_values};
use crate::report_request::{QueryParameter, ReportParameters, ReportRequest};
use crate::terms::parse_date;
use crate::{FieldError, FieldPath, Json, id, parse_id, parse_integer, parse_string, write_json_string};
use fen_book::Book;
use fen_book::collections::{GroupBy, ListCursor, LoanFilter, WorkListSortOrder};
use fen_terms::Day;

/// The maximum number of loans on a page.
pub const LOANS_PER_PAGE_MAX: u32 = 500;
/// The default number of loans on a page.
const LOANS_PER_PAGE_DEFAULT: u32 = 50;
/// The maximum number of days that a list of dues looks ahead.
pub const DUE_SOON_DAYS_MAX: u32 = 366;
/// The maximum number of earlier month-ends in a report.
pub const REPORT_MONTHS_MAX: u32 = 600;

const PRODUCTS_PARAMETER: QueryParameter =
    QueryParameter::new("product_ids", "text", "Products, separated by commas");
const OFFICER_PARAMETER: QueryParameter =
    QueryParameter::new("officer", "text", "A loan officer; empty for none");
const BRANCH_PARAMETER: QueryParameter = QueryParameter::new("branch", "text", "A branch; empty for none");
const LIMIT_PARAMETER: QueryParameter =
    QueryParameter::new("limit", "u16:1..500", "Loans per page; defaults to 50");
const CURSOR_PARAMETER: QueryParameter =
    QueryParameter::new("after", "text", "The `next` cursor of the previous page");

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

/// Parses a field that may be absent or null.
fn parse_optional_field<T>(
    json: Option<&Json>,
    name: &str,
    read: impl FnOnce(&Json, &FieldPath) -> Result<T, FieldError>,
) -> Result<Option<T>, FieldError> {
    json.filter(|json| **json != Json::Null).map(|json| read(json, &FieldPath::Root.field(name))).transpose()
}

/// Parses a number up to `max`. An absent field is zero.
fn parse_bounded_integer(json: Option<&Json>, name: &str, max: u32) -> Result<u32, FieldError> {
    let number = parse_optional_field(json, name, parse_integer::<u32>)?.unwrap_or_default();
    if number <= max {
        Ok(number)
    } else {
        Err(FieldPath::Root.field(name).field_error(format!("exceeds the maximum of {max}")))
    }
}

/// Parses one id, or a text with any number of them.
fn parse_product_ids(json: &Json, path: &FieldPath) -> Result<Vec<u128>, FieldError> {
    let Json::Text(ids) = json else { return Ok(vec![id(json, path)?]) };
    let ids = ids.split(',').map(str::trim).filter(|id| !id.is_empty());
    ids.map(|id| parse_id(id).map_err(|error| path.field_error(error.to_string()))).collect()
}

fn parse_loan_filter([products, officer, branch]: [Option<&Json>; 3]) -> Result<LoanFilter, FieldError> {
    Ok(LoanFilter {
        product_ids: parse_optional_field(products, "product_ids", parse_product_ids)?,
        officer: parse_optional_field(officer, "officer", parse_officer_or_branch)?,
        branch: parse_optional_field(branch, "branch", parse_officer_or_branch)?,
    })
}

fn parse_cursor(json: &Json, path: &FieldPath) -> Result<ListCursor, FieldError> {
    parse_string(json, path)?.parse::<ListCursor>().map_err(|error| path.field_error(error.to_string()))
}

fn parse_sort_order(json: &Json, path: &FieldPath) -> Result<WorkListSortOrder, FieldError> {
    let name = parse_string(json, path)?;
    WorkListSortOrder::ALL
        .into_iter()
        .find(|sort| sort.name() == name)
        .ok_or_else(|| path.field_error("must be days or amount"))
}

fn parse_group_by(json: &Json, path: &FieldPath) -> Result<GroupBy, FieldError> {
    let name = parse_string(json, path)?;
    let found = GroupBy::ALL.into_iter().find(|by| by.name() == name);
    found.ok_or_else(|| path.field_error("must be total, product, officer or branch"))
}

fn parse_month_end(json: &Json, path: &FieldPath) -> Result<Day, FieldError> {
    Some(parse_date(json, path)?)
        .filter(|day| day.is_month_end())
        .ok_or_else(|| path.field_error("must be the last day of a month"))
}

/// Formats the loan filter and the other parameters of a query as JSON fields with string values. Omits unset ones.
fn format_filter_fields(filter: &LoanFilter, further: &[(&str, Option<String>)]) -> String {
    let joined = |ids: &Vec<u128>| ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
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
            .filter(|product| selected.is_none_or(|ids| ids.contains(&product.id)))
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
        QueryParameter::new("days_min", "u32", "The minimum days past due"),
        QueryParameter::new("days_max", "u32", "The maximum days past due"),
        QueryParameter::new("amount_min", "money", "The minimum outstanding principal"),
        QueryParameter::new("sort", "text", "days (the default) or amount; the largest comes first"),
        LIMIT_PARAMETER,
        CURSOR_PARAMETER,
    ]);

    fn parse_request_fields(fields: &[JsonField]) -> Result<Self, FieldError> {
        let names = [
            "product_ids",
            "officer",
            "branch",
            "days_min",
            "days_max",
            "amount_min",
            "sort",
            "limit",
            "after",
        ];
        let [products, officer, branch, days_min, days_max, amount_min, sort, limit, after] =
            field_values(fields, names)?;
        Ok(Self {
            filter: parse_loan_filter([products, officer, branch])?,
            days_past_due_min: parse_bounded_integer(days_min, "days_min", u32::MAX)?,
            days_past_due_max: parse_optional_field(days_max, "days_max", parse_integer::<u32>)?,
            principal_min: parse_optional_field(amount_min, "amount_min", parse_integer::<u64>)?
                .unwrap_or_default(),
            sort: parse_optional_field(sort, "sort", parse_sort_order)?.unwrap_or_default(),
            limit: parse_bounded_integer(limit, "limit", LOANS_PER_PAGE_MAX)?,
            after_cursor: parse_optional_field(after, "after", parse_cursor)?,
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
    }
}

impl ReportRequest for LoansDueSoonQuery {
    const PARAMETERS: ReportParameters = ReportParameters::Query(&[
        PRODUCTS_PARAMETER,
        OFFICER_PARAMETER,
        BRANCH_PARAMETER,
        QueryParameter::new(
            "days",
            "u16:0..366",
            "The number of days after the business date; defaults to 0",
        ),
        LIMIT_PARAMETER,
        CURSOR_PARAMETER,
    ]);

    fn parse_request_fields(fields: &[JsonField]) -> Result<Self, FieldError> {
        let [products, officer, branch, days, limit, after] =
            field_values(fields, ["product_ids", "officer", "branch", "days", "limit", "after"])?;
        Ok(Self {
            filter: parse_loan_filter([products, officer, branch])?,
            days_ahead: parse_bounded_integer(days, "days", DUE_SOON_DAYS_MAX)?,
            limit: parse_bounded_integer(limit, "limit", LOANS_PER_PAGE_MAX)?,
            after_cursor: parse_optional_field(after, "after", parse_cursor)?,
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
        QueryParameter::new("by", "text", "The breakdown: total (the default), product, officer or branch"),
        QueryParameter::new("as_of", "date", "A closed month-end; defaults to now"),
        QueryParameter::new("months", "u16:0..600", "The number of earlier month-ends to include"),
    ]);

    fn parse_request_fields(fields: &[JsonField]) -> Result<Self, FieldError> {
        let [products, officer, branch, by, as_of, months] =
            field_values(fields, ["product_ids", "officer", "branch", "by", "as_of", "months"])?;
        Ok(Self {
            filter: parse_loan_filter([products, officer, branch])?,
            group_by: parse_optional_field(by, "by", parse_group_by)?.unwrap_or_default(),
            as_of: parse_optional_field(as_of, "as_of", parse_month_end)?,
            earlier_month_count: parse_bounded_integer(months, "months", REPORT_MONTHS_MAX)?,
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
