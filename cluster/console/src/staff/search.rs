//! A single search box for customers, accounts, loans, transfers, references and payment files. It also finds
//! payments by their remittance text.

use super::forms::{FormInput, PageResult};
use super::opening_form::render_account_opening_form;
use super::{details, show};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout;
use crate::session::Session;
use crate::table::{Cell, render_cut_notice, render_table};
use axum::response::{IntoResponse, Redirect};
use fen_access::role::Permission;
use fen_book::payment_files::BatchEntry;
use fen_book::{Account, AccountId, Transfer, TransferId};
use fen_connection::{Connection, ConnectionError};
use fen_customers::{CustomerMatches, CustomerSearchHit, DetailField};
use fen_ledger::search::Bounds;
use fen_ledger::{Direction, LoanNumber, Period, TransferSearch};
use fen_payments::texts::{RemittanceInfo, RemittanceStore, SearchCursor, SearchTerms};
use fen_workflows::customer;
use fen_workflows::files::to_single_line;
use fen_workflows::formatting::{format_id, parse_reference};
use maud::{Html, html};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

/// The maximum number of customers displayed.
const CUSTOMER_RESULTS_MAX: usize = 50;

/// The maximum number of references displayed.
const REFERENCE_RESULTS_MAX: u32 = 50;

/// The timeout for a lookup while a shard is known to be down. It ends the lookups that need that shard.
const OUTAGE_LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);

/// The results of a search.
#[derive(Default)]
struct SearchResults {
    accounts: Vec<Account>,
    loan: Option<LoanNumber>,
    transfer: Option<Transfer>,
    /// The transfers whose reference matches the query.
    transfers_by_reference: Vec<Transfer>,
    payment_files: Vec<BatchEntry>,
}

/// Runs one of a search's lookups. It has no result if it needs a shard that is down, and then returns that shard
/// unless the outage is already known.
async fn lookup_unless_shard_down<T: Default + Send + 'static>(
    session: &Session,
    is_outage_known: bool,
    lookup: impl FnOnce(&dyn Connection) -> Result<T, ConnectionError> + Send + 'static,
) -> Result<(T, Option<u32>), Error> {
    let result = session.query_ledger(move |connection| match lookup(connection) {
        Ok(found) => Ok((found, None)),
        Err(error) => error.code().shard().map(|shard| (T::default(), Some(shard))).ok_or(error),
    });
    if !is_outage_known {
        return result.await;
    }
    tokio::time::timeout(OUTAGE_LOOKUP_TIMEOUT, result)
        .await
        .unwrap_or_else(|_elapsed| Ok((T::default(), None)))
}

/// Returns the accounts of the customer with this number, or else the account with this id.
fn find_accounts(connection: &dyn Connection, number: u128) -> Result<Vec<Account>, ConnectionError> {
    let accounts = customer::customer_accounts(connection, customer::customer_number(number))?;
    if !accounts.is_empty() {
        return Ok(accounts);
    }
    Ok(connection.account(AccountId::new(number))?.into_iter().collect())
}

fn find_by_reference(connection: &dyn Connection, reference: u128) -> Result<Vec<Transfer>, ConnectionError> {
    let search = TransferSearch {
        user_data_128: Bounds::only(reference),
        limit: REFERENCE_RESULTS_MAX,
        direction: Direction::NewestFirst,
        ..TransferSearch::default()
    };
    let mut transfers = connection.find_transfers(search, Period::All, None)?.0.transfers;
    // A loan's own postings are shown on the loan page.
    transfers.retain(|transfer| fen_ledger::loan_posting(transfer).is_none());
    Ok(transfers)
}

/// Looks up transfers. Shards are omitted only during a known outage, which the page reports.
fn lookup_transfers(
    connection: &dyn Connection,
    ids: Vec<TransferId>,
    is_outage_known: bool,
) -> Result<Vec<Option<Transfer>>, ConnectionError> {
    if is_outage_known { connection.available_transfers(&ids, None) } else { connection.transfers(ids) }
}

/// Finds everything that has the text as its id or reference. `missing_shards` has the shards that are known to be
/// down, and receives any others that a lookup needs.
async fn search_by_id(
    session: &Session,
    text: &str,
    missing_shards: &mut BTreeSet<u32>,
) -> Result<SearchResults, Error> {
    let mut found = SearchResults::default();
    if session.has_permission(Permission::ReadPaymentFiles) {
        let message_id = text.to_owned();
        found.payment_files =
            session.query_ledger(move |connection| connection.batches(Some(message_id))).await?;
    }
    // A text without a digit is taken for a name, which saves a search of every shard.
    let reference = || parse_reference(text).filter(|_| text.contains(|next: char| next.is_ascii_digit()));
    let Some(number) = show::read(text).or_else(reference).filter(|number| *number != 0) else {
        return Ok(found);
    };
    let is_outage = !missing_shards.is_empty();
    let (accounts, loan, transfer, references) = tokio::try_join!(
        lookup_unless_shard_down(session, is_outage, move |connection| find_accounts(connection, number)),
        lookup_unless_shard_down(session, is_outage, move |connection| Ok(connection
            .loan(LoanNumber(number))?
            .is_some())),
        lookup_unless_shard_down(session, is_outage, move |connection| {
            Ok(lookup_transfers(connection, vec![TransferId::new(number)], is_outage)?.pop().flatten())
        }),
        // A search by reference needs every shard.
        lookup_unless_shard_down(session, is_outage, move |connection| {
            if is_outage { Ok(Vec::new()) } else { find_by_reference(connection, number) }
        }),
    )?;
    missing_shards.extend([accounts.1, loan.1, transfer.1, references.1].into_iter().flatten());
    Ok(SearchResults {
        accounts: accounts.0,
        loan: loan.0.then_some(LoanNumber(number)),
        transfer: transfer.0,
        transfers_by_reference: references.0,
        ..found
    })
}

impl SearchResults {
    /// Returns the URL of the result if there is exactly one.
    fn single_result_url(&self) -> Option<String> {
        let customer = self.accounts.first().map(|account| customer::customer_number(account.id.get()));
        let urls = [
            customer.map(|customer| format!("/console/customers/{customer}")),
            self.loan.map(|loan| format!("/console/loans/{}", format_id(loan.get()))),
            self.transfer.map(|transfer| format!("/console/transfers/{}", format_id(transfer.id.get()))),
        ];
        let mut urls = urls.into_iter().flatten();
        let first = urls.next()?;
        let is_single =
            urls.next().is_none() && self.transfers_by_reference.is_empty() && self.payment_files.is_empty();
        is_single.then_some(first)
    }

    fn is_empty(&self) -> bool {
        self.accounts.is_empty()
            && self.loan.is_none()
            && self.transfer.is_none()
            && self.transfers_by_reference.is_empty()
            && self.payment_files.is_empty()
    }
}

pub(super) async fn search_page(session: Session) -> PageResult {
    let strings = &session.messages().staff_pages;
    let text = session.parameter("q").to_owned();
    if text.is_empty() {
        return Ok(layout::page(&session, strings.customers, &render_customers_start(&session).await));
    }
    let may_see_files = session.has_permission(Permission::ReadPaymentFiles);
    let cursor = session.parameter("from").split_once('-').and_then(|(file_key, at)| {
        Some(SearchCursor { file_key: u128::from_str_radix(file_key, 16).ok()?, offset: at.parse().ok()? })
    });
    let (mut customers, mut found, mut missing_shards) =
        (Vec::new(), SearchResults::default(), BTreeSet::new());
    if cursor.is_none() {
        let matches = search_customers(&session, &text).await;
        (customers, missing_shards) = (matches.found, matches.missing_shards.into_iter().collect());
        found = search_by_id(&session, &text, &mut missing_shards).await?;
    }
    let shards = missing_shards.iter().map(u32::to_string).collect::<Vec<_>>().join(", ");
    if let ([only], true) = (&customers[..], found.is_empty() && shards.is_empty()) {
        return Ok(Redirect::to(&format!("/console/customers/{}", only.customer)).into_response());
    }
    // A customer number of four digits also finds its own customer by its last digits.
    let by_number = found.accounts.first().map(|account| customer::customer_number(account.id.get()));
    let has_others = customers.iter().any(|other| Some(other.customer) != by_number);
    if let Some(only) = found.single_result_url().filter(|_| !has_others && shards.is_empty()) {
        return Ok(Redirect::to(&only).into_response());
    }
    // Remittance texts are searched in their payment files.
    let text_matches = if found.is_empty() && customers.is_empty() && may_see_files {
        search_payment_texts(&session, &text, cursor, !shards.is_empty()).await?
    } else {
        RemittanceMatches::default()
    };
    let is_empty = found.is_empty() && customers.is_empty() && text_matches.payments.is_empty();
    let body = html! {
        @if !shards.is_empty() { p { (fill!(strings.search_is_incomplete, shards)) } }
        @if is_empty { p { (strings.no_results) } }
        @if !customers.is_empty() { h2 { (session.messages().customer_pages.found) } (customers_table(&session, &customers)) }
        (render_search_results(&session, &found))
        (render_cut_notice(customers.len() >= CUSTOMER_RESULTS_MAX || found.transfers_by_reference.len() >= REFERENCE_RESULTS_MAX as usize))
        @if !text_matches.payments.is_empty() { h2 { (strings.remittance) } (render_payments(text_matches.payments.iter().map(|(transfer, text)| (transfer, text.as_str())))) }
        @if let Some(SearchCursor { file_key, offset: at }) = text_matches.next_page_cursor {
            p { (show::render_link(&session.address(&[("from", &format!("{file_key:x}-{at}"))]), strings.search_earlier_files)) }
        }
        @if is_empty { p.quiet { (strings.search_help) } }
    };
    Ok(layout::page(&session, &fill!(strings.results_for, text), &body))
}

/// Finds customers by words in their name or by number. Returns none if the customer file does not respond.
async fn search_customers(session: &Session, text: &str) -> CustomerMatches {
    let text = text.to_owned();
    let found = session.query_customer_file(move |file| file.search(&text, CUSTOMER_RESULTS_MAX)).await;
    found.ok().flatten().unwrap_or_default()
}

fn customers_table(session: &Session, customers: &[CustomerSearchHit]) -> Html {
    let strings = &session.messages().customer_pages;
    let fields =
        [DetailField::OtherName, DetailField::IdentityNumber, DetailField::Phone, DetailField::Address];
    let row = |found: &CustomerSearchHit| {
        let page = format!("/console/customers/{}", found.customer);
        let name = show::render_link(&page, found.details.get(DetailField::Name));
        let mut row = vec![Cell::text(strings.name, name), Cell::text(strings.number, found.customer)];
        row.extend(
            fields.map(|field| Cell::text(details::field_label(strings, field), found.details.get(field))),
        );
        row
    };
    render_table(customers.iter().map(row))
}

/// Matching payments with their remittance texts.
#[derive(Default)]
struct RemittanceMatches {
    payments: Vec<(Transfer, String)>,
    next_page_cursor: Option<SearchCursor>,
}

/// Finds file payments whose texts contain all the given words, newest file first.
async fn search_payment_texts(
    session: &Session,
    text: &str,
    from: Option<SearchCursor>,
    is_outage_known: bool,
) -> Result<RemittanceMatches, Error> {
    let (Some(terms), Some(customers)) = (SearchTerms::parse(text), session.customer_file.clone()) else {
        return Ok(RemittanceMatches::default());
    };
    let found = session.query_ledger(move |connection| {
        let mut files = connection.batches(None)?;
        files.sort_by_key(|entry| Reverse(entry.submitted_at));
        let keys: Vec<u128> = files.iter().map(|entry| entry.file.key).collect();
        let found = RemittanceStore::new(Some(&*customers)).search(&terms, &keys, from);
        let ids = found.payments.iter().map(|(id, _)| TransferId::new(*id)).collect();
        // Rejected items are not in the ledger.
        let posted = lookup_transfers(connection, ids, is_outage_known)?.into_iter().zip(&found.payments);
        let payments =
            posted.filter_map(|(transfer, (_, remittance))| Some((transfer?, remittance_line(remittance))));
        Ok(RemittanceMatches { payments: payments.collect(), next_page_cursor: found.next })
    });
    found.await
}

fn remittance_line(remittance: &RemittanceInfo) -> String {
    let texts = &remittance.payer_texts;
    let names = [&texts.debtor.name, &texts.creditor.name].into_iter();
    let all = names.chain(&texts.remittance).chain([&texts.reference, &remittance.end_to_end_id]);
    to_single_line(&all.filter(|text| !text.is_empty()).map(String::as_str).collect::<Vec<_>>().join(", "))
}

/// Renders the start of work at the counter: the search, the recent customers and the form for a new one.
pub(super) async fn render_customers_start(session: &Session) -> Html {
    let strings = &session.messages().staff_pages;
    let opening = render_account_opening_form(session, None, FormInput::default()).await;
    let (people, recent) =
        (&session.messages().customer_pages, session.memory.recent_customers.for_user(&session.principal));
    html! {
        form.first role="search" aria-label=(people.find_customer) method="get" action="/console/search" {
            (layout::render_required_field(people.find_customer, "q", "search", ""))
            button.plain { (session.messages().page_layout.search) }
        }
        p.quiet { (strings.search_help) }
        @if !recent.is_empty() {
            h2 { (people.recently_viewed) }
            ul.people { @for customer in recent { li { (show::customer_link(customer)) } } }
        }
        (opening)
    }
}

fn render_search_results(session: &Session, found: &SearchResults) -> Html {
    let strings = &session.messages().staff_pages;
    html! {
        @if !found.accounts.is_empty() {
            h2 { (strings.accounts) }
            p { (strings.customer) " " (show::customer_link(customer::customer_number(found.accounts[0].id.get()))) }
            (show::render_accounts(&found.accounts))
        }
        @if let Some(loan) = found.loan { h2 { (strings.loan) } p { (show::loan_link(loan)) } }
        @if let Some(transfer) = &found.transfer { h2 { (strings.payment) } (render_payments(std::iter::once((transfer, "")))) }
        @if !found.transfers_by_reference.is_empty() { h2 { (strings.references) } (render_payments(found.transfers_by_reference.iter().map(|transfer| (transfer, "")))) }
        @if !found.payment_files.is_empty() { h2 { (strings.files) } (super::files::render_files_table(session, &found.payment_files)) }
    }
}

/// Renders payments, each with its remittance text if it was found by that.
fn render_payments<'a>(payments: impl Iterator<Item = (&'a Transfer, &'a str)>) -> Html {
    let strings = &MessageCatalog::current().staff_pages;
    let row = |(transfer, text): (&Transfer, &str)| {
        [
            Cell::text(strings.payment, show::transfer_link(transfer)),
            Cell::text(strings.what, show::describe_transfer(transfer, &[])),
            Cell::text(strings.remittance, text).optional(!text.is_empty()),
            Cell::text(strings.from, show::account_with_holder(transfer.debit_account_id)),
            Cell::text(strings.to, show::account_with_holder(transfer.credit_account_id)),
            Cell::amount(strings.amount, show::money(transfer.ledger.get(), transfer.amount.get())),
        ]
    };
    render_table(payments.map(row))
}
