//! Finds the account that a form's field names, by its number, its holder or its line in the chart of accounts.
//!
//! **Invariant.** An account is picked only if it is the sole match and the text names it in full. Otherwise the form
//! returns with the matches, and the user chooses.

use super::forms::require_account;
use super::show;
use crate::bank_settings::BankSettings;
use crate::error::Error;
use crate::i18n::fill;
use crate::posted::PostedForm;
use fen_book::{Account, AccountFlags, AccountId};
use fen_connection::{Connection, ConnectionError};
use fen_customers::DetailField;
use fen_terms::shown::currency;
use fen_workflows::customer;

/// The maximum number of customers with a matching name whose accounts are offered.
const NAME_MATCHES_MAX: usize = 20;

const LIST_SEPARATORS: [char; 3] = [',', '，', ';'];

/// An account that a text may mean.
struct Candidate {
    account: Account,
    /// Whether the text names it in full.
    is_exact: bool,
}

/// Returns the text that picks an account whatever else matches: a name, and the account's number in brackets.
pub(super) fn unambiguous_text(name: &str, account: AccountId) -> String {
    format!("{name} [{}]", show::name(account.get())).trim_start().to_owned()
}

/// Returns the account that a field names. `ledger` restricts a customer's accounts to one currency. `own` has the bank's
/// accounts that can be named by their code or their line in the chart.
pub(super) fn pick_account(
    books: &dyn Connection,
    form: &PostedForm,
    field: &str,
    ledger: Option<u32>,
    own: &[Account],
) -> Result<Account, Error> {
    pick_named(books, form, (field, form.field_text(field)), ledger, own)
}

/// Like [`pick_account`], for an optional field with a customer's account.
pub(super) fn pick_optional(
    books: &dyn Connection,
    form: &PostedForm,
    field: &str,
    ledger: u32,
) -> Result<Option<AccountId>, Error> {
    form.optional(field, |form, field| Ok(pick_account(books, form, field, Some(ledger), &[])?.id))
}

/// Like [`pick_account`], for a list that is separated by commas or semicolons. Each choice keeps the other items.
pub(super) fn pick_accounts(
    books: &dyn Connection,
    form: &PostedForm,
    field: &str,
    ledger: u32,
) -> Result<Vec<AccountId>, Error> {
    let split = form.field_text(field).split(LIST_SEPARATORS).map(str::trim);
    let are_numbers = |item: &str| item.split_whitespace().all(|word| show::read(word).is_some());
    let items: Vec<&str> = split
        .flat_map(|item| if are_numbers(item) { item.split_whitespace().collect() } else { vec![item] })
        .collect();
    let pick = |index: usize| {
        let picked = pick_named(books, form, (field, items[index]), Some(ledger), &[]);
        picked.map(|account| account.id).map_err(|mut error| {
            for (value, _) in error.field.iter_mut().flat_map(|field| &mut field.choices) {
                *value =
                    [&items[..index], &[value.replace(LIST_SEPARATORS, "").as_str()], &items[index + 1..]]
                        .concat()
                        .join(", ");
            }
            error
        })
    };
    (0..items.len()).map(pick).collect()
}

fn pick_named(
    books: &dyn Connection,
    form: &PostedForm,
    (field, text): (&str, &str),
    ledger: Option<u32>,
    own: &[Account],
) -> Result<Account, Error> {
    let messages = form.session.messages();
    let bracketed = text.strip_suffix(']').and_then(|text| show::read(text.rsplit_once('[')?.1));
    if let Some(number) = bracketed {
        return require_account(books, number, field);
    }
    let mut candidates = match_own_accounts(text, own);
    for candidate in match_customers(books, form, text, ledger, !own.is_empty())? {
        if candidates.iter().all(|known| known.account.id != candidate.account.id) {
            candidates.push(candidate);
        }
    }
    let message = match &candidates[..] {
        [Candidate { account, is_exact: true }] => return Ok(*account),
        [] if show::read(text).is_some() => fill!(messages.staff_pages.no_account, account = text),
        [] if form.session.customer_file.is_none() => messages.staff_pages.invalid_id.to_owned(),
        [] => fill!(messages.customer_pages.no_matching_account, text),
        _ => fill!(messages.customer_pages.choose_account, text),
    };
    Err(Error::with_choices(field, message, describe_candidates(form, &candidates, own)?))
}

fn match_own_accounts(text: &str, own: &[Account]) -> Vec<Candidate> {
    let matching = own.iter().filter_map(|account| {
        let title = show::account_title(account);
        let is_exact = account.code.to_string() == text || title.split(' ').next() == Some(text);
        let is_in_name = show::read(text).is_none() && title.to_lowercase().contains(&text.to_lowercase());
        (is_exact || is_in_name).then_some(Candidate { account: *account, is_exact })
    });
    matching.collect()
}

/// Matches an account's number, a customer's number or a name.
fn match_customers(
    books: &dyn Connection,
    form: &PostedForm,
    text: &str,
    ledger: Option<u32>,
    has_chart_lines: bool,
) -> Result<Vec<Candidate>, ConnectionError> {
    let mut customers = Vec::new();
    if let Some(number) = show::read(text) {
        let chart = BankSettings::current().chart_of_accounts.clone().filter(|_| has_chart_lines);
        let is_exact = chart.is_none_or(|chart| chart.accounts.iter().all(|line| line.number != text));
        if let Some(account) = books.account(AccountId::new(number))? {
            return Ok(vec![Candidate { account, is_exact }]);
        }
        customers.extend(u64::try_from(number).map(|customer| (customer, is_exact)));
    } else if let Some(file) = &form.session.customer_file {
        let found = file.find_by_name(text, NAME_MATCHES_MAX)?;
        for hit in &found {
            let is_full_name = |name| hit.details.get(name).to_lowercase() == text.to_lowercase();
            let is_exact = is_full_name(DetailField::Name) || is_full_name(DetailField::OtherName);
            customers.push((hit.customer, is_exact && found.len() < NAME_MATCHES_MAX));
        }
    }
    let is_usable = |account: &Account| {
        ledger.is_none_or(|ledger| account.ledger.get() == ledger)
            && !account.flags.contains(AccountFlags::CLOSED)
    };
    let mut candidates = Vec::new();
    for (number, is_exact) in customers {
        let accounts = customer::customer_accounts(books, number)?.into_iter().filter(is_usable);
        candidates.extend(accounts.map(|account| Candidate { account, is_exact }));
    }
    Ok(candidates)
}

/// Returns the text that picks each candidate, and its label.
fn describe_candidates(
    form: &PostedForm,
    candidates: &[Candidate],
    own: &[Account],
) -> Result<Vec<(String, String)>, ConnectionError> {
    let holder = |candidate: &Candidate| customer::customer_number(candidate.account.id.get());
    let holders: Vec<u64> = candidates.iter().map(holder).filter(|holder| *holder != u64::MAX).collect();
    let names = form.session.customer_file.as_ref().map(|file| file.lookup_available_names(&holders));
    let names = names.transpose()?.unwrap_or_default();
    let describe = |candidate: &Candidate| {
        let account = &candidate.account;
        let title = own.iter().any(|own| own.id == account.id).then(|| show::account_title(account));
        let name = title.or_else(|| names.get(&holder(candidate)).cloned()).unwrap_or_default();
        let text = unambiguous_text(&name, account.id);
        (text.clone(), format!("{text} {}", currency(account.ledger.get())))
    };
    Ok(candidates.iter().map(describe).collect())
}
