//! Cash deposits and withdrawals. These are payments to or from one of the bank's own accounts, which is
//! selected by its type.

use super::forms::{FormFieldKind, FormInput};
use super::picker::unambiguous_text;
use super::show;
use crate::layout;
use crate::session::Session;
use crate::sum_cache::FreshnessPolicy;
use fen_book::clearing::is_clearing;
use fen_book::{Account, AccountFlags, AccountId};
use fen_connection::{Connection, ConnectionError};
use fen_ledger::{AccountSearch, Direction, Period};
use fen_workflows::formatting::format_id;
use maud::{Markup, html};
use std::time::Duration;

/// The maximum number of the bank's own accounts that are offered, oldest first.
const INTERNAL_ACCOUNT_CHOICES_MAX: u32 = 200;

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
    let found = session.cached_aggregate("the bank's own accounts", freshness, internal_accounts).await;
    let Ok(found) = found else { return (Vec::new(), false) };
    (found.value_with_age.map(|(accounts, _)| accounts.to_vec()).unwrap_or_default(), found.is_refreshing)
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
pub(super) fn render_counterparty(party: AccountId, own: &[Account]) -> Markup {
    own.iter()
        .find(|account| account.id == party)
        .map_or_else(|| show::render_counterparty(party), show::account_with_title)
}

/// Renders the form for a cash deposit or withdrawal. `direction` is `in` or `out`.
pub(super) fn render_cash_form(
    session: &Session,
    account: &str,
    ledger: u32,
    direction: &str,
    own: &[Account],
    input: FormInput<'_>,
) -> Markup {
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
    use fen_book::LedgerCode;
    use fen_book::clearing::clearing_account;

    #[test]
    fn clearing_accounts_are_not_offered_as_cash_accounts() {
        let is_offered = |id| accepts_manual_payments(&Account { id, ..Account::default() });
        assert!(is_offered(AccountId::new(1)));
        assert!(!is_offered(clearing_account(1, 2, LedgerCode::new(156)).unwrap()));
    }
}
