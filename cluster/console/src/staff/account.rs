//! The account page: balance, balance history, statement, pending transfers and payment forms.

use super::agreements::{self, AccountAgreements, AccountContext};
use super::forms::{FormInput, PageResult};
use super::payment_forms::render_payment_form;
use super::show::{self, format_timestamp, parse_path_id};
use super::{cash, deposit_products, proposals, review, standing};
use crate::charts::{self, Chart, Series};
use crate::components::{StatusColour, render_badge, render_toolbar};
use crate::error::Error;
use crate::i18n::{Staff, fill};
use crate::layout::{self, render_error, render_key_metrics};
use crate::session::Session;
use crate::table::{Cell, render_cursor_links, render_table};
use axum::extract::Path;
use fen_access::role::Permission;
use fen_book::{
    Account, AccountFlags, AccountId, AccountWithReservations, Balances, Transfer, TransferFlags, TransferId,
};
use fen_connection::{Connection, ConnectionError};
use fen_ledger::{BusinessDate, Direction, Statement, StatementLine, StatementQuery};
use fen_terms::shown::{currency, money, unsigned_money};
use fen_workflows::calendar::booking_period;
use fen_workflows::customer;
use fen_workflows::formatting::{format_balance, format_id, format_reference};
use fen_workflows::state::name_remote_payees;
use maud::{Html, html};
use std::time::{Duration, Instant};

/// The number of statement lines per page.
const STATEMENT_LINES_PER_PAGE: u32 = 50;

/// The number of recent entries from which the chart is drawn, and which are searched.
const BALANCE_CHART_ENTRIES_MAX: u32 = 2_000;

/// The number of entries whose requester is looked up per query, and the latency up to which such a query
/// counts as cheap.
const REQUESTER_LOOKUPS_PER_QUERY: usize = 5;
const REQUESTER_LOOKUP_TIME_BUDGET: Duration = Duration::from_millis(100);

/// How long the page waits for the parties of its reservations.
const RESERVATION_LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);

/// The maximum number of days in the chart.
const CHART_DAYS_MAX: usize = 120;

/// The data shown on the page.
struct AccountView {
    account_position: AccountWithReservations,
    statement: Statement,
    next_page_cursor: Option<String>,
    /// The most recent entries, newest first.
    latest_entries: Vec<StatementLine>,
    /// The pending transfers.
    reservations: Vec<Option<Transfer>>,
    agreements: AccountAgreements,
    business_date: Option<BusinessDate>,
}

/// The user who opened an account, and the requesters of its entries.
type OpenerAndRequesters = (Option<String>, Vec<Option<String>>);

/// Fetches reservations with their real parties. They are `None` if a shard is unavailable or takes too long, so that a
/// counterparty's shard does not block the page.
async fn load_reservations(session: &Session, ids: Vec<TransferId>) -> Result<Vec<Option<Transfer>>, Error> {
    let missing = vec![None; ids.len()];
    if ids.is_empty() {
        return Ok(Vec::new());
    }
    let lookup = session.query_ledger(move |connection| match connection.transfers(ids) {
        Err(error) if error.code().shard().is_some() => Ok(None),
        result => result.map(Some),
    });
    let found = tokio::time::timeout(RESERVATION_LOOKUP_TIMEOUT, lookup).await.unwrap_or(Ok(None))?;
    Ok(found.unwrap_or(missing))
}

/// Fetches all data for the page concurrently, because in a cluster each query is a round trip to another
/// node.
async fn load_account_view(session: &Session, account: AccountId) -> Result<Option<AccountView>, Error> {
    let cursor = session.optional_parameter("after");
    let request = StatementQuery {
        account_id: account,
        period: booking_period(session.date_parameter("from")?, session.date_parameter("to")?),
        direction: Direction::NewestFirst,
        after: None,
        limit: STATEMENT_LINES_PER_PAGE,
    };
    let (account_state, statement_page, latest_entries, agreements, business_date) = tokio::try_join!(
        session.query_ledger(move |connection| connection.account_position(account)),
        session.query_ledger(move |connection| connection.statement(request, cursor)),
        session.query_ledger(move |connection| connection
            .statement(StatementQuery { limit: BALANCE_CHART_ENTRIES_MAX, ..request }, None)),
        session.query_ledger(move |connection| AccountAgreements::load(connection, account)),
        session.query_ledger(move |connection| Ok(connection.day_end_status()?.business_date)),
    )?;
    let Some((mut account_position, (mut statement, mut next_page_cursor))) =
        account_state.zip(statement_page)
    else {
        return Ok(None);
    };
    // Reservations of nothing only close accounts, and the bank's side has one for each.
    account_position.pendings.retain(|pending| !pending.amount.is_zero());
    let reservations =
        load_reservations(session, account_position.pendings.iter().map(|pending| pending.id).collect())
            .await?;
    let latest_entries = latest_entries.map_or_default(|(statement, _)| statement.lines);
    if let Some(text) = session.optional_parameter("text") {
        statement.lines = find_entries(session, account, &latest_entries, &text).await?;
        (statement.opening, next_page_cursor) = (None, None);
    }
    let mut lines = statement.lines.clone();
    let named = session.query_ledger(move |connection| {
        name_remote_payees(connection, &mut lines);
        Ok(lines)
    });
    if let Ok(named) = tokio::time::timeout(RESERVATION_LOOKUP_TIMEOUT, named).await {
        statement.lines = named?;
    }
    Ok(Some(AccountView {
        account_position,
        statement,
        next_page_cursor,
        latest_entries,
        reservations,
        agreements,
        business_date,
    }))
}

/// Returns the entries whose description, reference or id contains every word of a text. Descriptions are encrypted by
/// customer, so no index has them, and only an account's entries can be searched at a bounded cost.
async fn find_entries(
    session: &Session,
    account: AccountId,
    entries: &[StatementLine],
    text: &str,
) -> Result<Vec<StatementLine>, Error> {
    let purposes = super::files::counterparties_and_purposes(session, entries, account).await?;
    let words = text.to_lowercase();
    let matching = entries.iter().zip(purposes).filter(|(StatementLine { transfer, .. }, purpose)| {
        let [reference, id] = [format_reference(transfer.user_data_128), format_id(transfer.id.get())];
        let all = format!("{} {reference} {id}", purpose.as_deref().unwrap_or_default()).to_lowercase();
        words.split_whitespace().all(|word| all.contains(word))
    });
    Ok(matching.map(|(line, _)| *line).collect())
}

/// Looks up who opened an account and who requested its entries, newest first, for as long as the lookups are
/// fast. If one caller made very many payments, each lookup has to read far back in history.
fn look_up_opener_and_requesters(
    connection: &dyn Connection,
    account: AccountId,
    entries: &[TransferId],
) -> Result<OpenerAndRequesters, ConnectionError> {
    let opened_by = connection.opened_by(vec![account])?.pop().flatten();
    let mut requesters = Vec::new();
    for batch in entries.chunks(REQUESTER_LOOKUPS_PER_QUERY) {
        let started = Instant::now();
        requesters.extend(connection.requested_by(batch.to_vec())?);
        if started.elapsed() > REQUESTER_LOOKUP_TIME_BUDGET {
            break;
        }
    }
    Ok((opened_by, requesters))
}

pub(super) async fn account_page(session: Session, Path(account_param): Path<String>) -> PageResult {
    let (strings, started) = (&session.messages().staff_pages, Instant::now());
    let account = AccountId::new(parse_path_id(&account_param)?);
    let found = load_account_view(&session, account).await?;
    let view = found.ok_or_else(|| Error::not_found(fill!(strings.no_account, account = account_param)))?;
    let lines: Vec<TransferId> = view.statement.lines.iter().map(|line| line.transfer.id).collect();
    let name = format!(
        "entry submitters: account={account_param} first_entry={:?} count={}",
        lines.first(),
        lines.len()
    );
    let ((cash, is_cash_missing), lookup) = tokio::join!(
        cash::internal_account_choices(&session, view.account_position.account.ledger.get()),
        session.cached_history_lookup(name, started, move |connection| look_up_opener_and_requesters(
            connection, account, &lines
        ))
    );
    let (callers, refresh) = (lookup.value(), lookup.refresh());
    let (entries, waiting, instructions) = tokio::join!(
        render_statement(&session, &view, &cash, callers),
        proposals::render_waiting(&session, |command| review::named_accounts(command).contains(&account)),
        standing::render_instructions(&session, account)
    );
    let entries = entries?;
    let holder = customer::customer_number(account.get());
    if holder != u64::MAX {
        session.memory.recent_customers.record_view(&session.principal, holder);
    }
    let products = deposit_products::cached_deposit_products(&session).await;
    let context = AccountContext {
        account: &account_param,
        ledger: view.account_position.account.ledger.get(),
        flags: view.account_position.account.flags,
        overdraft_limit: view.account_position.limit.get(),
        agreements: &view.agreements,
        deposit_products: &products,
    };
    let body = html! {
    (render_account_summary(strings, &view.account_position, &view.agreements))
    @if callers.is_some() || refresh.is_some() {
        p.quiet #opener data-live=[refresh] {
            (strings.opened_by) " "
            @match callers { Some((opened_by, _)) => (show::requester_name(opened_by.as_deref())), None => "…" }
        }
    }
    @if session.cluster_client.is_some() && session.has_permission(Permission::ReadGrantsAndAuditLog) {
        p { (show::render_link(&format!("/console/audit?about={}", format_id(account.get())), strings.audit_history)) }
    }
    div #actions data-live=[is_cash_missing.then_some("soon")] { (layout::render_action_row(&html! {
        @if !context.flags.contains(AccountFlags::CLOSED) { (render_payment_forms(&session, &view.account_position, &cash)) }
        (agreements::render_agreement_forms(&session, &context))
    })) }
    @if cash.is_empty() && !is_cash_missing && session.has_permission(Permission::Pay) {
            p.quiet { (session.messages().customer_pages.no_bank_account) }
        }
        (waiting)
    (balance_chart(strings, &view))
    (render_reservations(&session, &view))
    (instructions)
    (agreements::render(&session, &context))
    h2 { (strings.statement) }
    (show::render_period_form(&session, None, &layout::render_optional_field(strings.entry_search, "text", "search", session.parameter("text"))))
    @if !session.parameter("text").is_empty() && view.latest_entries.len() >= BALANCE_CHART_ENTRIES_MAX as usize {
        (layout::render_warning(fill!(strings.entry_search_cut, count = BALANCE_CHART_ENTRIES_MAX)))
    }
    @for error in &view.statement.faults { (render_error(error)) }
    div #entries data-live=[refresh] { (entries) }
    (render_cursor_links(&session, view.next_page_cursor.as_deref()))
    (render_toolbar(&statement_download_links(&session, &account_param)))
    };
    Ok(layout::page(&session, &format!("{} {}", strings.account, show::name(account.get())), &body))
}

fn render_account_summary(
    strings: &Staff,
    position: &AccountWithReservations,
    agreed: &AccountAgreements,
) -> Html {
    let account = &position.account;
    let ledger = account.ledger.get();
    let money = |minor: u128| html! { (unsigned_money(ledger, minor)) };
    let customer = customer::customer_number(account.id.get());
    let has = |flag| account.flags.contains(flag);
    let mut metrics = vec![
        (strings.balance, html! { (format_balance(account)) " " small { (currency(ledger)) } }),
        (strings.reserved, money(account.debits_pending.get())),
    ];
    if has(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS) {
        metrics.push((strings.available, money(agreed.spending_restrictions.available_amount(position))));
        metrics.push((strings.limit, money(position.limit.get())));
    }
    html! {
        p {
            @if customer == u64::MAX { (strings.internal_account) ": " (show::account_title(account)) }
            @else {
                (strings.customer) " " (show::customer_link(customer))
            }
            @if has(AccountFlags::CLOSED) { ", " b { (strings.closed) } }
            @if let Some(state) = &agreed.spending_restrictions.customer_state { " " (render_badge(StatusColour::Bad, &show::customer_state_name(state))) }
        }
        (render_key_metrics(&metrics))
    }
}

/// Returns credits minus debits, or the reverse for one of the bank's own asset accounts.
fn signed_balance(is_asset: bool, balances: &Balances) -> i128 {
    let signed = |amount: fen_book::Amount| i128::try_from(amount.get()).unwrap_or(i128::MAX);
    let net = signed(balances.credits_posted).saturating_sub(signed(balances.debits_posted));
    if is_asset { net.saturating_neg() } else { net }
}

/// Renders the end-of-day balances, as far back as the recent entries and the chart's range allow.
fn balance_chart(strings: &Staff, view: &AccountView) -> Html {
    let account = &view.account_position.account;
    let (ledger, is_asset) =
        (account.ledger.get(), account.flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS));
    let (labels, values) = daily_closing_balances(&view.latest_entries, view.business_date, |balances| {
        signed_balance(is_asset, balances)
    });
    if labels.len() < 2 {
        return html! {};
    }
    let series = [Series { name: strings.balance.to_owned(), values }];
    charts::render_line_chart(&Chart {
        title: strings.balance_over_time,
        x_axis_labels: &labels,
        series: &series,
        format_value: &|value| money(ledger, value),
        page_shows_values: false,
    })
}

/// Returns each day with the account's closing balance. `lines` are newest first.
fn daily_closing_balances(
    lines: &[StatementLine],
    today: Option<BusinessDate>,
    value: impl Fn(&Balances) -> i128,
) -> (Vec<String>, Vec<i128>) {
    let (mut labels, mut values) = (Vec::new(), Vec::new());
    let (Some(newest), Some(oldest)) = (lines.first(), lines.last()) else { return (labels, values) };
    let last = today.unwrap_or(newest.booked_on).max(newest.booked_on);
    let (mut index, mut day) = (0, last);
    while day >= oldest.booked_on && labels.len() < CHART_DAYS_MAX {
        while lines.get(index).is_some_and(|line| line.booked_on > day) {
            index += 1;
        }
        let Some(line) = lines.get(index) else { break };
        labels.push(show::format_business_date(day));
        values.push(value(&line.balances));
        day = BusinessDate::new(day.get() - 1);
    }
    labels.reverse();
    values.reverse();
    (labels, values)
}

fn render_payment_forms(session: &Session, position: &AccountWithReservations, cash: &[Account]) -> Html {
    let strings = &session.messages().staff_pages;
    let (account, ledger) = (format_id(position.account.id.get()), position.account.ledger.get());
    let is_internal = !position.account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
    html! {
        @if session.has_permission(Permission::Pay) {
            (layout::render_action(strings.pay, &render_payment_form(session, &account, ledger, false, FormInput::default())))
            @for direction in ["in", "out"] { @if !cash.is_empty() && !is_internal {
                (layout::render_action(cash::cash_form_title(session, direction), &cash::render_cash_form(session, &account, ledger, direction, cash, FormInput::default())))
            } }
            (layout::render_action(strings.reserve, &render_payment_form(session, &account, ledger, true, FormInput::default())))
        }
        @if standing::may_create_standing_instructions(session) {
            (layout::render_action(session.messages().customer_pages.standing_new, &standing::render_standing_order_form(session, &account, ledger, FormInput::default())))
        }
    }
}

fn render_reservations(session: &Session, view: &AccountView) -> Html {
    let strings = &session.messages().staff_pages;
    let pendings = &view.account_position.pendings;
    if pendings.is_empty() {
        return html! {};
    }
    let rows = pendings.iter().zip(&view.reservations).map(|(pending, transfer)| {
        let side = |of: fn(&Transfer) -> AccountId| {
            transfer.as_ref().map(|transfer| show::account_with_holder(of(transfer)))
        };
        let until = if pending.expires_at.is_zero() {
            String::new()
        } else {
            format_timestamp(pending.expires_at.get())
        };
        [
            Cell::text(
                strings.reservation,
                html! { @if let Some(transfer) = transfer { (show::transfer_link(transfer)) } },
            ),
            Cell::text(strings.from, side(|transfer| transfer.debit_account_id).unwrap_or_default()),
            Cell::text(strings.to, side(|transfer| transfer.credit_account_id).unwrap_or_default()),
            Cell::number(
                strings.amount,
                unsigned_money(view.account_position.account.ledger.get(), pending.amount.get()),
            ),
            Cell::text(strings.until, until),
            Cell::text(
                strings.action,
                super::payment_forms::render_post_and_void_forms(session, &format_id(pending.id.get())),
            ),
        ]
    });
    html! { h2 { (strings.reservations) } (render_table(rows)) }
}

/// Returns the download links for the displayed period.
fn statement_download_links(session: &Session, account: &str) -> [(String, &'static str); 2] {
    let (from, to) = (session.parameter("from"), session.parameter("to"));
    let strings = &session.messages().customer_pages;
    let file =
        |extension: &str| format!("/console/accounts/{account}/statement.{extension}?from={from}&to={to}");
    [(file("pdf"), strings.statement_pdf), (file("csv"), strings.statement_csv)]
}

async fn render_statement(
    session: &Session,
    view: &AccountView,
    cash: &[Account],
    callers: Option<&OpenerAndRequesters>,
) -> Result<Html, Error> {
    let (strings, statement) = (&session.messages().staff_pages, &view.statement);
    let account = statement.account;
    let ledger = account.ledger.get();
    let is_asset = account.flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS);
    let reasons = super::files::counterparties_and_purposes(session, &statement.lines, account.id).await?;
    let requesters = |index: usize| callers.and_then(|(_, names)| names.get(index));
    let rows = statement.lines.iter().zip(&reasons).enumerate().map(|(index, (line, reason))| {
        let transfer = &line.transfer;
        let moves_money =
            !transfer.flags.intersects(TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER));
        let sum = unsigned_money(ledger, transfer.amount.get());
        let sum = if moves_money { sum } else { format!("({sum})") };
        let is_debit = transfer.debit_account_id == account.id;
        let (debit, credit) = if is_debit { (sum, String::new()) } else { (String::new(), sum) };
        let counterparty = if is_debit { transfer.credit_account_id } else { transfer.debit_account_id };
        [
Cell::text(strings.booked, html! {
                (show::render_date_cell(show::format_business_date(line.booked_on)))
                @if line.value_on != line.booked_on {
                    br; span.quiet { (strings.value) " " (show::render_date_cell(show::format_business_date(line.value_on))) }
                }
            }),
Cell::text(strings.what, html! { (show::describe_transfer(transfer, cash)) @if let Some(reason) = reason { br; span.quiet { (reason) } } }),
Cell::text(strings.payment, show::transfer_link(transfer)),
Cell::text(strings.counterparty, cash::render_counterparty(counterparty, cash)),
Cell::amount(strings.debit, debit),
Cell::amount(strings.credit, credit),
Cell::number(strings.balance, money(ledger, signed_balance(is_asset, &line.balances))),
Cell::number(strings.requested_by, requesters(index).map_or("…".to_owned(), |name| show::requester_name(name.as_deref()))),
]
    });
    let opening = statement.opening.map(|balances| money(ledger, signed_balance(is_asset, &balances)));
    Ok(html! {
        (render_table(rows))
        // The period's opening balance precedes only its oldest lines.
        @if let Some(opening) = opening.filter(|_| view.next_page_cursor.is_none()) { p.quiet { (strings.opening) ": " (opening) } }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::{Amount, RecordNumber};

    fn sample_statement_line(day: i32, credits: u128) -> StatementLine {
        StatementLine {
            number: RecordNumber::default(),
            transfer: Transfer::default(),
            booked_on: BusinessDate::new(day),
            value_on: BusinessDate::new(day),
            balances: Balances { credits_posted: Amount::new(credits), ..Balances::default() },
        }
    }

    #[test]
    fn day_without_entries_carries_the_previous_balance() {
        let lines = [
            sample_statement_line(20_003, 70),
            sample_statement_line(20_003, 60),
            sample_statement_line(20_001, 50),
        ];
        let (labels, values) = daily_closing_balances(&lines, Some(BusinessDate::new(20_004)), |balances| {
            signed_balance(false, balances)
        });
        assert_eq!(values, [50, 50, 70, 70]);
        assert_eq!(labels.len(), 4);
        assert_eq!(
            daily_closing_balances(&[], None, |balances| signed_balance(false, balances)).1,
            Vec::<i128>::new()
        );
    }
}
