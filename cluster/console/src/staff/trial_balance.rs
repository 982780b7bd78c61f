//! The trial balance as of any day. Each amount links to its accounts, and each account to its entries.

use super::forms::{FormFieldKind, FormInput, PageResult};
use super::show::{self, PageQuery, query_param};
use crate::error::Error;
use crate::i18n::{Staff, fill};
use crate::layout::{self, Cell, MessageSeverity, render_scrolling_table};
use crate::session::Session;
use crate::sum_cache::FreshnessPolicy;
use axum::extract::Path;
use axum::response::IntoResponse;
use fen_book::clearing::is_clearing;
use fen_book::deposit::product::DepositRole;
use fen_book::{Account, Balances, Code, LedgerCode};
use fen_connection::{Connection, ConnectionError};
use fen_json::loans::business_date;
use fen_json::report::totals_by_ledger;
use fen_ledger::reports::TrialBalanceLine;
use fen_ledger::search::Bounds;
use fen_ledger::{AccountSearch, BusinessDate, Direction, Period, StatementQuery, Total};
use fen_terms::Day;
use fen_terms::shown::{count, currency, unsigned_money};
use fen_workflows::formatting::{format_id, format_total};
use maud::{Markup, html};

/// Accounts per page. Each one requires a balance lookup.
const ACCOUNTS_PER_PAGE: u32 = 50;

/// The number of historical balances that are fetched concurrently.
const CONCURRENT_LOOKUPS: usize = 10;

/// Returns the requested date, or `None` for current balances.
fn parse_as_of_date(requested: &PageQuery) -> Result<Option<BusinessDate>, Error> {
    Ok(show::parse_date_query_param(requested, "as_of")?.map(business_date))
}

pub(super) async fn trial_balance_page(session: Session, requested: PageQuery) -> PageResult {
    let labels = &session.messages().staff_pages;
    let as_of = parse_as_of_date(&requested)?;
    let date = session.query_ledger(|connection| Ok(connection.day_end_status()?.business_date)).await?;
    let today = date.map(show::format_business_date).unwrap_or_default();
    if as_of.zip(date).is_some_and(|(requested, today)| requested > today) {
        return Err(Error::bad_request(fill!(labels.future_date, today)));
    }
    let name = format!("trial balance {as_of:?}");
    let sum = session
        .cached_totals(name, FreshnessPolicy::UntilChanged, move |connection| connection.trial_balance(as_of))
        .await?;
    let body = html! {
        form method="get" action="/console/trial-balance" {
            (FormInput::default().render_optional_field(labels.as_of, "as_of", FormFieldKind::Date, query_param(&requested, "as_of")))
            button.plain { (labels.show) }
        }
        p.quiet {
            @match as_of { Some(day) => { (labels.at_end_of) " " (show::format_business_date(day)) }, None => { (labels.current_balances) " " (today) } }
        }
        (show::render_cached_aggregate("sums", &sum, |lines| render_trial_balance(labels, lines, query_param(&requested, "as_of"))))
    };
    Ok(layout::render_page(&session, labels.trial_balance, &body).into_response())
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

fn render_trial_balance(labels: &Staff, lines: &[TrialBalanceLine], as_of: &str) -> Markup {
    let sums = totals_by_ledger(lines);
    let is_balanced = sums.iter().all(|(_, debits, credits)| debits == credits);
    let (tone, summary) = if is_balanced {
        (MessageSeverity::Success, labels.balanced)
    } else {
        (MessageSeverity::Error, labels.not_balanced)
    };
    let cells =
        |name: Markup, count: String, [debits, credits, debit_balances, credit_balances]: [Markup; 4]| {
            [
                Cell::text(labels.accounts, name),
                Cell::number(labels.count, count),
                Cell::number(labels.debits, debits),
                Cell::number(labels.credits, credits),
                Cell::number(labels.debit_balances, debit_balances),
                Cell::number(labels.credit_balances, credit_balances),
            ]
        };
    let row = |line: &TrialBalanceLine| {
        let to = format!("/console/trial-balance/{}/{}?as_of={as_of}", line.ledger, line.code);
        let name = match (line.role, deposit_role(line)) {
            (Some(role), _) => format!("{}: {}", labels.loans, show::localized_ledger_term(role)),
            (None, Some(role)) => show::localized_ledger_term(role.name()),
            (None, None) => account_code_label(labels, line.code),
        };
        let sum = |sum: Total| show::render_link(&to, &format_total(line.ledger, sum));
        let sums = [line.debits, line.credits, line.debit_balances, line.credit_balances];
        cells(show::render_link(&to, &name), count(line.accounts), sums.map(sum))
    };
    let is_visible = |line: &&TrialBalanceLine| {
        let is_unused = line.debits == Total::default() && line.credits == Total::default();
        !(is_unused && (line.role.is_some() || deposit_role(line).is_some()))
    };
    html! {
        (layout::render_message(tone, &html! { p { (summary) } }))
        @for (ledger, debits, credits) in &sums {
            h2 { (currency(*ledger)) }
            @let ledger_rows = lines.iter().filter(|line| line.ledger == *ledger).filter(is_visible).map(row);
            @let column_total = |column: fn(&TrialBalanceLine) -> Total| {
                let mut sum = Total::default();
                lines.iter().filter(|line| line.ledger == *ledger).for_each(|line| sum.include(column(line)));
                sum
            };
            @let sums = [*debits, *credits, column_total(|line| line.debit_balances), column_total(|line| line.credit_balances)];
            @let total = cells(html! { b { (labels.total) } }, String::new(), sums.map(|sum| html! { b { (format_total(*ledger, sum)) } }));
            (render_scrolling_table(ledger_rows.chain([total])))
        }
    }
}

/// Accounts of one kind, with the balances of each on the requested date.
type AccountsWithBalances = (Vec<(Account, Option<Balances>)>, Option<String>);

fn fetch_trial_balance_accounts(
    connection: &dyn Connection,
    ledger: u32,
    code: u16,
    as_of: Option<BusinessDate>,
    after: Option<String>,
) -> Result<AccountsWithBalances, ConnectionError> {
    let search = AccountSearch {
        ledger: Bounds::only(LedgerCode::new(ledger)),
        code: Bounds::only(Code::new(code)),
        limit: ACCOUNTS_PER_PAGE,
        direction: Direction::OldestFirst,
        ..AccountSearch::default()
    };
    let (mut found, next) = connection.find_accounts(search, Period::All, after)?;
    // Clearing accounts have a code, but the trial balance does not count their balances.
    found.retain(|account| !is_clearing(account.id));
    let Some(last) = as_of else {
        return Ok((found.iter().map(|account| (*account, Some(account.balances()))).collect(), next));
    };
    let historical_balances = |account: &Account| {
        let period = Period::Booked { first: BusinessDate::new(Day::MIN.number()), last };
        let request = StatementQuery {
            account_id: account.id,
            period,
            direction: Direction::NewestFirst,
            after: None,
            limit: 1,
        };
        Ok((*account, connection.statement(request, None)?.and_then(|(statement, _)| statement.closing)))
    };
    Ok((map_concurrently(&found, &historical_balances)?, next))
}

/// Runs a query for each item, several concurrently, because each is a round trip to a shard.
fn map_concurrently<T: Sync, A: Send>(
    items: &[T],
    query: &(dyn Fn(&T) -> Result<A, ConnectionError> + Sync),
) -> Result<Vec<A>, ConnectionError> {
    let chunk_size = items.len().div_ceil(CONCURRENT_LOOKUPS).max(1);
    std::thread::scope(|scope| {
        let query_chunk = |items: &[T]| items.iter().map(query).collect::<Result<Vec<A>, ConnectionError>>();
        let worker: Vec<_> =
            items.chunks(chunk_size).map(|items| scope.spawn(move || query_chunk(items))).collect();
        let results = worker.into_iter().map(|worker| worker.join().expect("query thread does not panic"));
        Ok(results.collect::<Result<Vec<_>, _>>()?.into_iter().flatten().collect())
    })
}

/// Renders the accounts that make up one line.
pub(super) async fn trial_balance_accounts_page(
    session: Session,
    Path((ledger, code)): Path<(u32, u16)>,
    requested: PageQuery,
) -> PageResult {
    let labels = &session.messages().staff_pages;
    let as_of = parse_as_of_date(&requested)?;
    let after = Some(query_param(&requested, "after").to_owned()).filter(|after| !after.is_empty());
    let (found, next) = session
        .query_ledger(move |connection| fetch_trial_balance_accounts(connection, ledger, code, as_of, after))
        .await?;
    let day = query_param(&requested, "as_of");
    let row = |(account, balances): &(Account, Option<Balances>)| {
        let name = format_id(account.id.get());
        let account_name = || show::name(account.id.get());
        let label =
            fen_ledger::control_role(account.id).map_or_else(account_name, show::localized_ledger_term);
        let link = show::render_link(&format!("/console/accounts/{name}?to={day}"), &label);
        let sums = balances.map(|balances| {
            let (debits, credits) = (balances.debits_posted.get(), balances.credits_posted.get());
            let side = if credits >= debits { labels.credit_short } else { labels.debit_short };
            let balance = format!("{} {side}", unsigned_money(ledger, debits.abs_diff(credits)));
            [unsigned_money(ledger, debits), unsigned_money(ledger, credits), balance]
        });
        let [debits, credits, balance] = sums.unwrap_or_else(|| ["-"; 3].map(str::to_owned));
        [
            Cell::text(labels.account, link),
            Cell::number(labels.debits, debits),
            Cell::number(labels.credits, credits),
            Cell::number(labels.balance, balance),
        ]
    };
    let body = html! {
        p { (show::render_link(&format!("/console/trial-balance?as_of={day}"), labels.trial_balance)) }
        (render_scrolling_table(found.iter().map(row)))
        @if let Some(next) = next {
            p { (show::render_link(&format!("/console/trial-balance/{ledger}/{code}?as_of={day}&after={next}"), session.messages().page_layout.next)) }
        }
    };
    let title = format!("{}, {}", account_code_label(labels, code), currency(ledger));
    Ok(layout::render_page(&session, &title, &body).into_response())
}
