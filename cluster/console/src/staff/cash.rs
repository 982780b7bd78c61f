//! Cash deposits and withdrawals. These are payments to or from one of the bank's own accounts, which is
//! selected by its type.

use super::forms::{FormFieldKind, FormInput};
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
fn internal_accounts(connection: &dyn Connection) -> Result<Vec<Account>, ConnectionError> {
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

/// Returns the bank's own accounts in a currency as (id, label) pairs. Empty while the lookup is still
/// running.
pub(super) async fn internal_account_choices(session: &Session, ledger: u32) -> Vec<(String, String)> {
    let found = session
        .cached_aggregate(
            "the bank's own accounts",
            FreshnessPolicy::FixedDuration(CACHE_TTL),
            internal_accounts,
        )
        .await;
    let Some((found, _)) = found.ok().and_then(|found| found.value_with_age) else { return Vec::new() };
    let code = session.messages().staff_pages.account_code;
    let in_currency = found.iter().filter(|account| account.ledger.get() == ledger);
    let choice = |account: &Account| {
        let label = format!("{}, {code} {}", show::name(account.id.get()), account.code);
        (format_id(account.id.get()), label)
    };
    in_currency.map(choice).collect()
}

/// Renders a payment's counterparty. The bank's own accounts have no named holder.
pub(super) fn render_counterparty(
    session: &Session,
    party: AccountId,
    choices: &[(String, String)],
) -> Markup {
    let is_internal = choices.iter().any(|(number, _)| *number == format_id(party.get()));
    html! {
        (show::render_counterparty(party))
        @if is_internal { " " span.person { (session.messages().customer_pages.the_bank) } }
    }
}

/// Renders the form for a cash deposit or withdrawal. `direction` is `in` or `out`.
pub(super) fn render_cash_form(
    session: &Session,
    account: &str,
    ledger: u32,
    direction: &str,
    choices: &[(String, String)],
    input: FormInput<'_>,
) -> Markup {
    let (strings, staff) = (&session.messages().customer_pages, &session.messages().staff_pages);
    let fields = html! {
        input type="hidden" name="ledger" value=(ledger);
        input type="hidden" name="way" value=(direction);
        (input.render_required_field(staff.amount, "amount", FormFieldKind::Amount(ledger), ""))
        (input.render_select(strings.cash_account, "cash", choices, choices.first().map_or("", |(id, _)| id)))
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
