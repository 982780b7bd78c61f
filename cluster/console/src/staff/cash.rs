//! The bank's own accounts, and cash deposits and withdrawals, which are payments to or from one of them.

use super::forms::{Done, FormFieldKind, FormInput, PageResult, rejected_page, run_action};
use super::picker::unambiguous_text;
use super::show;
use crate::bank_settings::BankSettings;
use crate::i18n::fill;
use crate::layout;
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use crate::sum_cache::FreshnessPolicy;
use crate::table::{Cell, render_cut_notice, render_table};
use fen_access::role::Permission;
use fen_book::clearing::is_clearing;
use fen_book::{Account, AccountFlags, AccountId, Code, LedgerCode};
use fen_connection::{Connection, ConnectionError};
use fen_ledger::{AccountSearch, Direction, Period};
use fen_terms::shown::currency;
use fen_workflows::formatting::format_id;
use fen_workflows::order::open_account;
use maud::{Html, html};
use std::time::Duration;

/// The maximum number of the bank's own accounts that are offered, oldest first.
const INTERNAL_ACCOUNT_CHOICES_MAX: u32 = 200;

const BANK_ACCOUNTS_PATH: &str = "/console/bank-accounts";

/// The name of the list in the cache. Finding these accounts takes a scan of all.
const CACHE_NAME: &str = "the bank's own accounts";

/// How long the list is cached.
const CACHE_TTL: Duration = Duration::from_mins(5);

/// Returns the accounts that have no limit and belong to no product: cash and the bank's other internal
/// accounts.
pub(super) fn internal_accounts(connection: &dyn Connection) -> Result<Vec<Account>, ConnectionError> {
    let search = AccountSearch {
        flags_without: AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
        limit: INTERNAL_ACCOUNT_CHOICES_MAX,
        direction: Direction::OldestFirst,
        ..AccountSearch::default()
    };
    let mut found = connection.find_accounts(search, Period::All, None)?.0;
    found.retain(accepts_manual_payments);
    Ok(found)
}

/// Returns whether an account is open, and is not one that the ledger maintains itself.
fn accepts_manual_payments(account: &Account) -> bool {
    fen_ledger::control_role(account.id).or(fen_ledger::deposit_role(account.id)).is_none()
        && !is_clearing(account.id)
        && !account.flags.contains(AccountFlags::CLOSED)
}

/// Returns the bank's own accounts, and whether they are still being looked up.
pub(super) async fn cached_internal_accounts(
    session: &Session,
    freshness: FreshnessPolicy,
) -> (Vec<Account>, bool) {
    let found = session.cached_aggregate(CACHE_NAME, freshness, internal_accounts).await;
    let Ok(found) = found else { return (Vec::new(), false) };
    (found.value_with_age.map_or_default(|(accounts, _)| accounts.to_vec()), found.is_refreshing)
}

/// Returns the bank's own accounts in a currency, and whether the first lookup is still running.
pub(super) async fn internal_account_choices(session: &Session, ledger: u32) -> (Vec<Account>, bool) {
    let (mut accounts, is_loading) =
        cached_internal_accounts(session, FreshnessPolicy::FixedDuration(CACHE_TTL)).await;
    let is_missing = is_loading && accounts.is_empty();
    accounts.retain(|account| account.ledger.get() == ledger);
    (accounts, is_missing)
}

/// Renders a payment's counterparty, with its title if it is one of the bank's `own` accounts.
pub(super) fn render_counterparty(party: AccountId, own: &[Account]) -> Html {
    own.iter()
        .find(|account| account.id == party)
        .map_or_else(|| show::render_counterparty(party), show::account_with_title)
}

pub(super) async fn bank_accounts_page(session: Session) -> PageResult {
    let (strings, staff) = (&session.messages().customer_pages, &session.messages().staff_pages);
    let found =
        session.cached_aggregate(CACHE_NAME, FreshnessPolicy::UntilChanged, internal_accounts).await?;
    let row = |account: &Account| {
        [
            Cell::text(staff.account, show::account_link(account.id)),
            Cell::text(strings.chart_line, show::account_title(account)),
            Cell::text(staff.currency, currency(account.ledger.get())),
        ]
    };
    let body = show::render_cached_aggregate("accounts", &found, |accounts| {
        let is_used = |name: &String| accounts.iter().any(|account| show::name(account.id.get()) == *name);
        let unused =
            (1..=accounts.len() + 1).map(|number| format!("bank/{number}")).find(|name| !is_used(name));
        html! {
            (render_table(accounts.iter().map(row)))
            (render_cut_notice(accounts.len() >= INTERNAL_ACCOUNT_CHOICES_MAX as usize))
            @if session.has_permission(Permission::OpenAccounts) {
                h2 { (staff.open_account) }
                (render_opening_form(&session, &unused.unwrap_or_default(), FormInput::default()))
            }
        }
    });
    Ok(layout::page(&session, strings.bank_accounts, &body))
}

fn render_opening_form(session: &Session, number: &str, input: FormInput<'_>) -> Html {
    let (strings, staff) = (&session.messages().customer_pages, &session.messages().staff_pages);
    let chart = BankSettings::current().chart_of_accounts.clone();
    let mut codes = vec![(String::new(), staff.choose.to_owned())];
    for line in chart.iter().flat_map(|chart| &chart.accounts) {
        let choice = |code: &u16| (code.to_string(), format!("{} ({} {code})", line.title(), staff.code));
        codes.extend(line.ledger_account_codes.iter().map(choice));
    }
    let currency = chart.as_ref().map(|chart| chart.currency.to_string());
    let fields = html! {
        (input.render_required_field(staff.account, "account", FormFieldKind::Text, number))
        @if chart.is_some() { (input.render_select(strings.chart_line, "code", &codes, "")) }
        @else { (input.render_required_field(staff.account_code, "code", FormFieldKind::Integer, "")) }
        (input.render_required_field(staff.currency, "currency", FormFieldKind::Text, &currency.unwrap_or_default()))
        button { (staff.open_account) }
    };
    layout::render_post_form(session, BANK_ACCOUNTS_PATH, &fields)
}

pub(super) async fn open_bank_account(posted: PostedForm) -> PageResult {
    let (session, staff) = (&posted.session, &posted.session.messages().staff_pages);
    let result = run_action(&posted, move |books, form| {
        let (id, code) = (AccountId::new(form.object_id("account")?), Code::new(form.count("code")?));
        let ledger = LedgerCode::new(form.currency("currency")?.number());
        let outcome = open_account(books, Account { id, ledger, code, ..Account::default() }, None)?;
        form.session.memory.totals.clear();
        let done =
            Done::of(outcome, BANK_ACCOUNTS_PATH, &fill!(staff.opened, account = show::name(id.get())))?;
        Ok(redirect_with_flash(&form.session, &done.page, &done.message))
    });
    result.await.or_else(|error| {
        rejected_page(&posted, staff.open_account, BANK_ACCOUNTS_PATH, error, |input| {
            render_opening_form(session, "", input)
        })
    })
}

/// Renders the form for a cash deposit or withdrawal. `direction` is `in` or `out`.
pub(super) fn render_cash_form(
    session: &Session,
    account: &str,
    ledger: u32,
    direction: &str,
    own: &[Account],
    input: FormInput<'_>,
) -> Html {
    let (strings, staff) = (&session.messages().customer_pages, &session.messages().staff_pages);
    let label = |account: &Account| unambiguous_text(&show::account_title(account), account.id);
    let choices: Vec<_> = own.iter().map(|account| (format_id(account.id.get()), label(account))).collect();
    let fields = html! {
        input type="hidden" name="ledger" value=(ledger);
        input type="hidden" name="way" value=(direction);
        (input.render_required_field(staff.amount, "amount", FormFieldKind::Amount(ledger), ""))
        (input.render_select(strings.cash_account, "cash", &choices, choices.first().map_or("", |(id, _)| id)))
        button { (cash_form_title(session, direction)) }
    };
    layout::render_post_form(session, &format!("/console/accounts/{account}/cash"), &fields)
}

pub(super) fn cash_form_title(session: &Session, direction: &str) -> &'static str {
    let strings = &session.messages().customer_pages;
    if direction == "in" { strings.cash_in } else { strings.cash_out }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::clearing::clearing_account;

    #[test]
    fn clearing_accounts_are_not_offered_as_cash_accounts() {
        let is_offered = |id| accepts_manual_payments(&Account { id, ..Account::default() });
        assert!(is_offered(AccountId::new(1)));
        assert!(!is_offered(clearing_account(1, 2, LedgerCode::new(156)).unwrap()));
    }
}
