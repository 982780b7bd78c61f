//! The balance sheet, the income statement and the daily journal.

use super::require_business_date;
use crate::bank_settings::BankSettings;
use crate::error::Error;
use crate::i18n::MessageCatalog;
use crate::layout::{self, render_error, render_key_metrics, render_warning};
use crate::parameters::percent_encode;
use crate::session::Session;
use crate::staff::forms::{FormFieldKind, FormInput, PageResult};
use crate::staff::show;
use crate::table::{Cell, render_table};
use fen_accounting::business_year::BusinessYear;
use fen_accounting::journal::{DayJournal, JournalLine, build_day_journal, build_provisional_journal};
use fen_accounting::named::{self, FinancialStatement, FinancialStatementLine};
use fen_accounting::{AccountKind, AccountingError, Chart};
use fen_connection::Connection;
use fen_ledger::Total;
use fen_terms::Day;
use fen_terms::shown::{count, currency, money};
use fen_workflows::formatting::format_total;
use maud::{Html, html};

/// A date field of a report: its label, its parameter and its value.
type DateField = (&'static str, &'static str, Day);

/// Renders a report's page: its dates, and the report once it is calculated.
async fn report_page<T: Send + Sync + 'static>(
    session: &Session,
    title: &str,
    dates: &[DateField],
    load: impl Fn(&dyn Connection, &Chart) -> Result<T, AccountingError> + Send + Sync + 'static,
    render: impl Fn(&Chart, &T) -> Html,
) -> PageResult {
    let Some(chart) = BankSettings::current().chart_of_accounts.clone() else {
        let notice = render_warning(session.messages().reports.no_chart);
        return Ok(layout::page(session, title, &html! { (notice) (show::render_settings_errors()) }));
    };
    // The result is cached with the chart that it refers to, because the file may change in the meantime.
    let key = format!("{} {dates:?}", session.request_path);
    let found = session.cached_totals(key, move |books| {
        match load(books, &chart) {
            Err(AccountingError::Ledger(error)) => Err(error),
            // The page shows why the report cannot be produced.
            report => Ok((chart.clone(), report.map_err(Error::from))),
        }
    });
    let found = found.await?;
    let body = html! {
        form method="get" action=(session.request_path) {
            @for (label, name, day) in dates { (FormInput::default().render_required_field(label, name, FormFieldKind::Date, &day.to_string())) }
            button { (session.messages().staff_pages.show) }
        }
        (show::render_cached_aggregate("report", &found, |(chart, report)| report.as_ref().map_or_else(|error| render_error(&error.message), |report| render(chart, report))))
    };
    Ok(layout::page(session, title, &body))
}

pub(super) async fn balance_sheet_page(session: Session) -> PageResult {
    let (staff, title) = (&session.messages().staff_pages, session.messages().reports.balance_sheet);
    let today = require_business_date(&session, title).await?;
    let as_of = session.date_parameter("as_of")?.unwrap_or(today);
    let load = move |books: &dyn Connection, chart: &Chart| named::balance_sheet(books, chart, as_of);
    report_page(&session, title, &[(staff.as_of, "as_of", as_of)], load, |_, sheets| {
        render_statements(sheets, as_of, render_balance_sheet)
    })
    .await
}

pub(super) async fn income_statement_page(session: Session) -> PageResult {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().reports);
    let title = strings.income_statement;
    let today = require_business_date(&session, title).await?;
    let last = session.date_parameter("to")?.unwrap_or(today);
    let year_begins =
        BankSettings::current().chart_of_accounts.as_ref().map_or(1, |chart| chart.fiscal_year_start_month);
    let year_start = BusinessYear::containing(last, year_begins).first_day;
    let first = session.date_parameter("from")?.unwrap_or(year_start);
    if first > last {
        return Err(Error::bad_request(strings.dates_reversed));
    }
    let load =
        move |books: &dyn Connection, chart: &Chart| named::income_statement(books, chart, first, last);
    let dates = [(staff.from_day, "from", first), (staff.to_day, "to", last)];
    report_page(&session, title, &dates, load, |_, statements| {
        render_statements(statements, last, render_income_statement)
    })
    .await
}

pub(super) async fn journal_page(session: Session) -> PageResult {
    let (staff, title) = (&session.messages().staff_pages, session.messages().reports.journal);
    let today = require_business_date(&session, title).await?;
    let day = session.date_parameter("day")?.unwrap_or(today);
    let build = if day == today { build_provisional_journal } else { build_day_journal };
    let load = move |books: &dyn Connection, chart: &Chart| build(books, chart, day);
    let render = |chart: &Chart, journal: &DayJournal| {
        html! { @if day == today { p.quiet { (session.messages().reports.day_is_open) } } (render_journal(chart, journal)) }
    };
    report_page(&session, title, &[(staff.day, "day", day)], load, render).await
}

fn render_statements(
    statements: &[FinancialStatement],
    day: Day,
    render: fn(&FinancialStatement, Day) -> Html,
) -> Html {
    html! {
        @if statements.is_empty() { p.quiet { (MessageCatalog::current().reports.no_data) } }
        @for statement in statements { h2 { (currency(statement.ledger)) } (render(statement, day)) }
    }
}

fn section_total(statement: &FinancialStatement, kind: AccountKind) -> i128 {
    statement.sections.iter().filter(|section| section.kind == kind).map(|section| section.total).sum()
}

/// Renders the accounts of one kind with their total. Equity includes the result that is not yet closed.
fn render_account_kind_section(statement: &FinancialStatement, day: Day, kind: AccountKind) -> Html {
    let (staff, strings) = (&MessageCatalog::current().staff_pages, &MessageCatalog::current().reports);
    let title = match kind {
        AccountKind::Asset => strings.assets,
        AccountKind::Liability => strings.liabilities,
        AccountKind::Equity => strings.equity,
        AccountKind::Income => strings.income,
        AccountKind::Expense => strings.expenses,
    };
    let amount = |minor: i128, to: &str| Cell::amount(staff.amount, money(statement.ledger, minor)).link(to);
    let lines =
        statement.sections.iter().filter(|section| section.kind == kind).flat_map(|section| &section.lines);
    let row = |line: &FinancialStatementLine| {
        let name = html! { span.quiet { (line.account_number) } " " (line.account_name) };
        [Cell::text(title, name), amount(line.amount, &accounts_address(&line.account_number, day))]
    };
    let result = (kind == AccountKind::Equity).then(|| {
        [
            Cell::text(title, strings.unclosed_result),
            amount(statement.profit_or_loss, &format!("/console/income-statement?to={day}")),
        ]
    });
    render_table(lines.map(row).chain(result))
}

/// Returns the address of the ledger's accounts behind an account of the chart, which lead to their entries.
fn accounts_address(number: &str, day: Day) -> String {
    format!("/console/trial-balance?as_of={day}&line={}", percent_encode(number))
}

fn render_balance_sheet(sheet: &FinancialStatement, day: Day) -> Html {
    let (staff, strings) = (&MessageCatalog::current().staff_pages, &MessageCatalog::current().reports);
    let (assets, liabilities) =
        (section_total(sheet, AccountKind::Asset), section_total(sheet, AccountKind::Liability));
    let equity = section_total(sheet, AccountKind::Equity) + sheet.profit_or_loss;
    let amount = |minor: i128| html! { (money(sheet.ledger, minor)) };
    html! {
        @if assets != liabilities + equity { (render_error(staff.not_balanced)) }
        (render_key_metrics(&[(strings.assets, amount(assets)), (strings.liabilities, amount(liabilities)), (strings.equity, amount(equity))]))
        div.pair {
            div { (render_account_kind_section(sheet, day, AccountKind::Asset)) }
            div { (render_account_kind_section(sheet, day, AccountKind::Liability)) (render_account_kind_section(sheet, day, AccountKind::Equity)) }
        }
    }
}

fn render_income_statement(statement: &FinancialStatement, day: Day) -> Html {
    let strings = &MessageCatalog::current().reports;
    let amount = |minor: i128| html! { (money(statement.ledger, minor)) };
    html! {
        (render_key_metrics(&[
            (strings.profit, amount(statement.profit_or_loss)),
            (strings.income, amount(section_total(statement, AccountKind::Income))),
            (strings.expenses, amount(section_total(statement, AccountKind::Expense))),
        ]))
        div.pair { div { (render_account_kind_section(statement, day, AccountKind::Income)) } div { (render_account_kind_section(statement, day, AccountKind::Expense)) } }
    }
}

fn render_journal(chart: &Chart, journal: &DayJournal) -> Html {
    let (staff, strings) = (&MessageCatalog::current().staff_pages, &MessageCatalog::current().reports);
    let row = |line: &JournalLine<'_>| {
        let to = accounts_address(line.account_number, journal.day);
        let side = |sum: Total| html! { @if sum != Total::default() { (format_total(line.ledger, sum)) } };
        [
            Cell::text(strings.entry, line.entry_number),
            Cell::text(
                staff.account,
                html! { span.quiet { (line.account_number) } " " (line.account_name) @if !line.branch.is_empty() { " (" (line.branch) ")" } },
            ),
            Cell::number(staff.value, show::render_date_cell(line.effective_date)),
            Cell::number(strings.posting_count, count(line.transfer_count)),
            Cell::number(staff.currency, currency(line.ledger)),
            Cell::number(staff.debit, side(line.debit)).link(&to),
            Cell::number(staff.credit, side(line.credit)).link(&to),
        ]
    };
    render_table(journal.lines(chart).iter().map(row))
}
