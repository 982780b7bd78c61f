//! The trial balance as of any day. Each amount links to its accounts, and each account to its entries.

use super::forms::{FormFieldKind, FormInput, PageResult};
use super::show;
use crate::bank_settings::BankSettings;
use crate::error::Error;
use crate::i18n::{Staff, fill};
use crate::layout::{self, render_error, render_success};
use crate::session::Session;
use crate::table::{Cell, render_cursor_links, render_table};
use axum::extract::Path;
use fen_accounting::ChartAccount;
use fen_book::clearing::is_clearing;
use fen_book::deposit::product::DepositRole;
use fen_book::{Account, Balances, Code, LedgerCode};
use fen_json::report::totals_by_ledger;
use fen_ledger::reports::TrialBalanceLine;
use fen_ledger::search::Bounds;
use fen_ledger::{AccountSearch, BusinessDate, Direction, Period, StatementQuery, Total};
use fen_terms::Day;
use fen_terms::shown::{count, currency, unsigned_money};
use fen_workflows::formatting::{format_id, format_total};
use futures_util::future::try_join_all;
use maud::{Html, html};

/// Accounts per page. Each one requires a balance lookup.
const ACCOUNTS_PER_PAGE: u32 = 50;

pub(super) async fn trial_balance_page(session: Session) -> PageResult {
    let labels = &session.messages().staff_pages;
    let as_of = session.date_parameter("as_of")?.map(BusinessDate::from);
    let date = session.query_ledger(|connection| Ok(connection.day_end_status()?.business_date)).await?;
    let today = date.map_or_default(show::format_business_date);
    if as_of.zip(date).is_some_and(|(requested, today)| requested > today) {
        return Err(Error::bad_request(fill!(labels.future_date, today)));
    }
    let name = format!("trial balance {as_of:?}");
    let sum = session.cached_totals(name, move |connection| connection.trial_balance(as_of)).await?;
    let body = html! {
        form method="get" action="/console/trial-balance" {
            (FormInput::default().render_optional_field(labels.as_of, "as_of", FormFieldKind::Date, session.parameter("as_of")))
            button.plain { (labels.show) }
        }
        p.quiet {
            @match as_of { Some(day) => { (labels.at_end_of) " " (show::format_business_date(day)) }, None => { (labels.current_balances) " " (today) } }
        }
        (show::render_cached_aggregate("sums", &sum, |lines| render_trial_balance(&session, lines)))
    };
    Ok(layout::page(&session, labels.trial_balance, &body))
}

/// Returns the role of a deposit product's internal accounts, if the line has one.
fn deposit_role(line: &TrialBalanceLine) -> Option<DepositRole> {
    DepositRole::ALL.into_iter().find(|role| role.code() == line.code)
}

/// Returns the name of an account code, with the chart's account if the code is mapped to one.
fn account_code_label(labels: &Staff, code: u16) -> String {
    let titled = show::chart_line_title(code).map(|title| format!("{title} ({} {code})", labels.code));
    titled.unwrap_or_else(|| format!("{} {code}", labels.account_code))
}

/// Returns whether a line has accounts that count towards the account of the chart with this number.
fn is_part_of(line: &TrialBalanceLine, number: &str) -> bool {
    let is_mapped = |account: &ChartAccount| {
        account.ledger_account_codes.contains(&line.code)
            || account.control_account_roles.iter().any(|role| Some(role.name()) == line.role)
    };
    let is_named = |account: &&ChartAccount| {
        account.number == number || account.overdraft_account_number.as_deref() == Some(number)
    };
    let chart = BankSettings::current().chart_of_accounts.clone();
    chart.is_some_and(|chart| chart.accounts.iter().filter(is_named).any(is_mapped))
}

/// Renders all lines, or those behind the account of the chart in the parameter `line`.
fn render_trial_balance(session: &Session, lines: &[TrialBalanceLine]) -> Html {
    let (labels, as_of, number) =
        (&session.messages().staff_pages, session.parameter("as_of"), session.parameter("line"));
    let sums = totals_by_ledger(lines);

    let row = |line: &TrialBalanceLine| {
        let to = format!("/console/trial-balance/{}/{}?as_of={as_of}", line.ledger, line.code);
        let name = match (line.role, deposit_role(line)) {
            (Some(role), _) => format!("{}: {}", labels.loans, show::localized_ledger_term(role)),
            (None, Some(role)) => show::localized_ledger_term(role.name()),
            (None, None) => account_code_label(labels, line.code),
        };
        let sum = |column, sum| Cell::amount(column, format_total(line.ledger, sum)).link(&to);
        [
            Cell::text(labels.accounts, name).link(&to),
            Cell::number(labels.count, count(line.accounts)),
            sum(labels.debits, line.debits),
            sum(labels.credits, line.credits),
            sum(labels.debit_balances, line.debit_balances),
            sum(labels.credit_balances, line.credit_balances),
        ]
    };
    let is_visible = |line: &&TrialBalanceLine| {
        let is_unused = line.debits == Total::default() && line.credits == Total::default();
        let is_idle = is_unused && (line.role.is_some() || deposit_role(line).is_some());
        !is_idle && (number.is_empty() || is_part_of(line, number))
    };
    html! {
        (render_verdict(labels, lines))
        @for (ledger, ..) in &sums {
            h2 { (currency(*ledger)) }
            (render_table(lines.iter().filter(|line| line.ledger == *ledger).filter(is_visible).map(row)))
        }
    }
}

/// Returns an account's balances at the end of a day, or now.
async fn balances_on(
    session: &Session,
    account: Account,
    day: Option<BusinessDate>,
) -> Result<Option<Balances>, Error> {
    let Some(last) = day else { return Ok(Some(account.balances())) };
    let period = Period::Booked { first: BusinessDate::new(Day::MIN.number()), last };
    let request = StatementQuery {
        account_id: account.id,
        period,
        direction: Direction::NewestFirst,
        after: None,
        limit: 1,
    };
    let found = session.query_ledger(move |books| books.statement(request, None)).await?;
    Ok(found.and_then(|(statement, _)| statement.closing))
}

/// Renders the accounts that make up one line.
pub(super) async fn trial_balance_accounts_page(
    session: Session,
    Path((ledger, code)): Path<(u32, u16)>,
) -> PageResult {
    let labels = &session.messages().staff_pages;
    let as_of = session.date_parameter("as_of")?.map(BusinessDate::from);
    let after = session.optional_parameter("after");
    let search = AccountSearch {
        ledger: Bounds::only(LedgerCode::new(ledger)),
        code: Bounds::only(Code::new(code)),
        limit: ACCOUNTS_PER_PAGE,
        direction: Direction::OldestFirst,
        ..AccountSearch::default()
    };
    let (mut found, next) =
        session.query_ledger(move |books| books.find_accounts(search, Period::All, after)).await?;
    // Clearing accounts have a code, but the trial balance does not count their balances.
    found.retain(|account| !is_clearing(account.id));
    let balances = try_join_all(found.iter().map(|account| balances_on(&session, *account, as_of))).await?;
    let day = session.parameter("as_of");
    let row = |(account, balances): (&Account, Option<Balances>)| {
        let name = format_id(account.id.get());
        let account_name = || show::name(account.id.get());
        let label =
            fen_ledger::control_role(account.id).map_or_else(account_name, show::localized_ledger_term);
        let to = format!("/console/accounts/{name}?to={day}");
        let sums = balances.map(|balances| {
            let (debits, credits) = (balances.debits_posted.get(), balances.credits_posted.get());
            let side = if credits >= debits { labels.credit_short } else { labels.debit_short };
            let balance = format!("{} {side}", unsigned_money(ledger, debits.abs_diff(credits)));
            [unsigned_money(ledger, debits), unsigned_money(ledger, credits), balance]
        });
        let [debits, credits, balance] = sums.unwrap_or_else(|| ["-"; 3].map(str::to_owned));
        [
            Cell::text(labels.account, label).link(&to),
            Cell::amount(labels.debits, debits).link(&to),
            Cell::amount(labels.credits, credits).link(&to),
            Cell::number(labels.balance, balance).link(&to),
        ]
    };
    let body = html! {
        p { (show::render_link(&format!("/console/trial-balance?as_of={day}"), labels.trial_balance)) }
        (render_table(found.iter().zip(balances).map(row)))
        (render_cursor_links(&session, next.as_deref()))
    };
    let title = format!("{}, {}", account_code_label(labels, code), currency(ledger));
    Ok(layout::page(&session, &title, &body))
}

/// Renders whether debits equal credits.
pub(super) fn render_verdict(labels: &Staff, lines: &[TrialBalanceLine]) -> Html {
    let is_balanced = totals_by_ledger(lines).iter().all(|(_, debits, credits)| debits == credits);
    if is_balanced { render_success(labels.balanced) } else { render_error(labels.not_balanced) }
}
