//! Resolves the intended payee of a payment, and detects unusual payments that need confirmation.

use super::customer_changes;
use super::forms::FormError;
use super::show;
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::posted::PostedForm;
use crate::session::Session;
use fen_book::{Account, AccountFlags, AccountId};
use fen_connection::{Connection, ConnectionError};
use fen_customers::{CustomerRequest, payment_purpose_key};
use fen_terms::shown::currency;
use fen_workflows::{customer, payment};
use maud::{Markup, html};

/// The maximum number of customers with a matching name whose accounts are considered.
const NAME_MATCHES_MAX: usize = 20;

/// Returns the customers' accounts that can receive a payment in a currency.
fn find_payee_accounts(
    connection: &dyn Connection,
    customers: &[u64],
    ledger: u32,
) -> Result<Vec<Account>, ConnectionError> {
    let mut found = Vec::new();
    for number in customers {
        let accounts = customer::customer_accounts(connection, *number)?.into_iter();
        found.extend(accounts.filter(|account| {
            account.ledger.get() == ledger && !account.flags.contains(AccountFlags::CLOSED)
        }));
    }
    Ok(found)
}

/// Resolves the form field `to` to an account, by account number, customer number or name.
pub(super) async fn resolve_payee_account(posted: &PostedForm) -> Result<Result<u128, FormError>, Error> {
    let (session, entered) = (&posted.session, posted.field_text("to"));
    let ledger = posted.ledger();
    let number = show::read(entered);
    let customers = if let Some(number) = number {
        let is_account = session
            .query_ledger(move |connection| connection.account(AccountId::new(number)))
            .await?
            .is_some();
        if is_account || number >> 64 != 0 {
            return Ok(Ok(number));
        }
        vec![customer::customer_number(number)]
    } else {
        let text = entered.to_owned();
        let found =
            session.query_customer_file(move |file| file.find_by_name(&text, NAME_MATCHES_MAX)).await?;
        found.unwrap_or_default().into_iter().map(|found| found.customer).collect()
    };
    let accounts =
        session.query_ledger(move |connection| find_payee_accounts(connection, &customers, ledger)).await?;
    let strings = session.messages();
    Ok(match (&accounts[..], number) {
        ([only], _) => Ok(only.id.get()),
        ([], Some(number)) => Ok(number),
        ([], None) if session.customer_file.is_none() => {
            Err(FormError::for_field("to", strings.staff_pages.invalid_id))
        }
        ([], None) => Err(FormError::for_field(
            "to",
            fill!(strings.customer_pages.no_matching_payee, currency = currency(ledger)),
        )),
        (several, _) => {
            let names: Vec<String> = several.iter().map(|account| show::name(account.id.get())).collect();
            Err(FormError::for_field(
                "to",
                fill!(strings.customer_pages.several_payees, names = names.join(", ")),
            ))
        }
    })
}

/// Returns a warning if this account has never paid the payee before. The bank's own accounts and the same
/// customer's accounts are exempt.
pub(super) async fn new_payee_warnings(
    session: &Session,
    from: u128,
    to: u128,
) -> Result<Vec<Markup>, Error> {
    let is_new = session.query_ledger(move |connection| payment::is_new_payee(connection, from, to));
    let strings = &MessageCatalog::current().customer_pages;
    let warning = html! { (strings.new_payee) " " (show::account_with_holder(AccountId::new(to))) };
    Ok(if is_new.await? { vec![warning] } else { Vec::new() })
}

/// Stores the purpose of a payment, if one was entered. Returns `false` if one was entered but is not stored.
pub(super) async fn save_payment_purpose(
    posted: &PostedForm,
    from: u128,
    payment: u128,
    is_duplicate: bool,
) -> Result<bool, Error> {
    let text = posted.field_text("purpose").to_owned();
    if text.is_empty() {
        return Ok(true);
    }
    let payer = customer::customer_number(from);
    let request = CustomerRequest::SetPaymentPurpose { payment: payment_purpose_key(payment), payer, text };
    customer_changes::submit_after_command(posted, payer, request, is_duplicate).await
}
