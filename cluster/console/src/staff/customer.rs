//! The customer page: accounts, loans, and forms to open an account and disburse a loan.

use super::forms::{FormInput, PageResult, check_outcome, confirmation_message, rejected_page, run_action};
use super::opening_form::render_account_opening_form;
use super::show::{self, parse_path_id};
use super::{customer_changes, deposit_products, details, lending, microfinance, products};
use crate::components::{StatusColour, render_badge};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout;
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use crate::table::{Cell, render_table};
use axum::extract::Path;
use fen_access::role::Permission;
use fen_book::{Amount, LoanNumber};
use fen_connection::Connection;
use fen_customers::{CustomerRequest, DetailField};
use fen_json::agreement_reply::DepositProductResponse;
use fen_terms::shown::{currency, money};
use fen_workflows::formatting::format_id;
use fen_workflows::loan::{LoanResponse, next_due_date_and_amount};
use fen_workflows::order::{CommandOutcome, set_overdraft_limit, short_number_from_id};
use fen_workflows::{agreement, customer};
use maud::{Html, html};

pub(super) async fn customer_page(session: Session, Path(customer_id): Path<String>) -> PageResult {
    let strings = &session.messages().staff_pages;
    let customer_id = customer::customer_number(parse_path_id(&customer_id)?);
    let (loans, agreements, accounts) = session
        .query_ledger(move |books| {
            let accounts = customer::customer_accounts(books, customer_id)?;
            Ok((
                customer::loans_with_ledgers(books, &accounts)?,
                customer::account_agreements(books, &accounts)?,
                accounts,
            ))
        })
        .await?;
    let details = session.customer_details(customer_id).await.ok().flatten();
    if accounts.is_empty() && details.is_none() {
        return Err(Error::not_found(fill!(strings.no_customer, customer = customer_id)));
    }
    session.memory.recent_customers.record_view(&session.principal, customer_id);
    let products = if session.has_permission(Permission::Lend) {
        products::cached_product_choices(&session).await
    } else {
        Vec::new()
    };
    let opening = render_account_opening_form(&session, Some(customer_id), FormInput::default()).await;
    let microfinance = microfinance::render_account_actions(&session, &accounts).await;
    let account_choices = lending::account_choices(&accounts);
    let body = html! {
        @if let Some(record) = customer::find_record(&agreements).filter(|record| record.state != "active") {
            p.badges { (render_badge(StatusColour::Bad, &show::customer_state_name(&record.state))) }
        }
        (details::render(&session, customer_id, details.as_ref()))
        h2 { (strings.accounts) }
        (show::render_accounts(&accounts))
        h2 { (strings.loans) }
        (loan_table(strings, &loans))
        (microfinance)
        @if session.has_permission(Permission::Lend) && !accounts.is_empty() {
            (lending::render_disbursement_form(&session, &format!("/console/customers/{customer_id}/loans"), &account_choices, &products, FormInput::default()))
        }
        (opening)
    };
    let number = format!("{} {customer_id}", strings.customer);
    let name = details.as_ref().map_or("", |details| details.get(DetailField::Name));
    let title = if name.is_empty() { number } else { format!("{name} · {number}") };
    Ok(layout::page(&session, &title, &body))
}

fn loan_table(strings: &crate::i18n::Staff, loans: &[(u32, LoanResponse)]) -> Html {
    let row = |(ledger, loan): &(u32, LoanResponse)| {
        let money = |minor: i128| html! { (money(*ledger, minor)) };
        let number = fen_workflows::formatting::parse_id(&loan.id).unwrap_or_default();
        // The total cost including fees is shown on the loan's own page.
        [
            Cell::text(strings.loan, show::loan_link(LoanNumber(number))),
            Cell::text(strings.product, show::product_link(&loan.product_id)),
            Cell::text(strings.state, show::loan_status_badge(loan)),
            Cell::date(
                strings.rate,
                show::format_loan_price(loan).split([';', '；']).next().unwrap_or_default(),
            ),
            Cell::number(strings.drawn, money(loan.drawn.0)),
            Cell::number(strings.principal_owed, money(loan.balances.principal.0)),
            Cell::number(strings.past_due, money(loan.overdue.total().0)),
            Cell::number(
                strings.next_due,
                html! { @if let Some((due_on, amount)) = next_due_date_and_amount(loan) {
                    (money(amount)) br; small.quiet { (fill!(strings.on_day, due_on)) }
                } },
            ),
        ]
    };
    render_table(loans.iter().map(row))
}

/// An account that a form has opened.
struct OpenedAccount {
    number: u128,
    outcome: CommandOutcome,
    /// Why the account does not have its overdraft limit, which may be awaiting approval.
    limit_error: Option<Error>,
}

/// Opens the account that the form describes, with a deposit if a product is selected. The overdraft limit is a separate
/// command, so that the customer and the account do not wait for its approval.
fn open_account(
    books: &dyn Connection,
    form: &PostedForm,
    product: Option<&DepositProductResponse>,
) -> Result<OpenedAccount, Error> {
    let (messages, ledger) = (MessageCatalog::current(), form.currency("currency")?.number());
    if let Some(product) = product.filter(|product| product.ledger != ledger) {
        let message =
            fill!(messages.customer_pages.product_currency_differs, currency = currency(product.ledger));
        return Err(Error::for_field("product_id", message));
    }
    let limit = form.optional_amount("limit", ledger)?;
    let opened = customer::open_next_account(
        books,
        form.id()?,
        form.field_text("customer").parse().ok(),
        ledger,
        None,
    )?;
    let (number, outcome) = opened.ok_or_else(|| Error::for_field("", messages.errors.edited_form))?;
    let outcome = check_outcome(outcome)?;
    // A resubmitted form must not undo a later change of the limit.
    let limit = limit.filter(|_| !outcome.is_duplicate());
    let set_limit = |limit: Amount| check_outcome(set_overdraft_limit(books, number, limit.get())?);
    let limit_error = limit.map(set_limit).and_then(Result::err);
    if product.is_some() {
        check_outcome(agreement::open_deposit(books, number, form.object_id("product_id")?, false, None)?)?;
    }
    Ok(OpenedAccount { number, outcome, limit_error })
}

/// Opens the account, and saves the details of a new customer.
async fn register(posted: &PostedForm, is_new_customer: bool) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().staff_pages);
    let products = deposit_products::cached_deposit_products(session).await;
    let product = products.into_iter().find(|product| product.product_id == posted.field_text("product_id"));
    // A user who may not open accounts gets that error first, whatever fields are missing.
    let may_open = session.has_permission(Permission::OpenAccounts);
    let needs_details = is_new_customer && session.customer_file.is_some() && may_open;
    let customer_details = needs_details.then(|| details::parse_details(posted)).transpose()?;
    if let Some(details) = &customer_details {
        let own_number = customer::customer_number(short_number_from_id(posted.id()?));
        details::confirm_duplicate_identity(posted, "/console/customers", details, own_number).await?;
    }
    let OpenedAccount { number, outcome, limit_error } =
        run_action(posted, move |books, form| open_account(books, form, product.as_ref())).await?;
    let mut flash = confirmation_message(&outcome, &fill!(strings.opened, account = show::name(number)));
    if let Some(details) = customer_details {
        // The account already exists. If saving the name fails, it can be entered again on the customer page.
        let owner = customer::customer_number(number);
        let change = CustomerRequest::Change(vec![(owner, details)]);
        if !customer_changes::submit_after_command(posted, owner, change, outcome.is_duplicate()).await? {
            flash = format!("{flash} {}", strings.details_not_saved);
        }
    }
    if let Some(error) = limit_error {
        let notice =
            if error.proposal.is_some() { strings.limit_awaits_approval } else { strings.limit_not_set };
        flash = format!("{flash} {notice}");
    }
    Ok(redirect_with_flash(session, &format!("/console/accounts/{}", format_id(number)), &flash))
}

pub(super) async fn open(posted: PostedForm) -> PageResult {
    let (session, customer) = (&posted.session, posted.field_text("customer").parse().ok());
    let error = match register(&posted, customer.is_none()).await {
        Ok(page) => return Ok(page),
        Err(error) => error.into_form_rejection()?,
    };
    let form = render_account_opening_form(session, customer, FormInput::rejected(&posted, &error)).await;
    let back =
        customer.map_or("/console/customers".to_owned(), |customer| format!("/console/customers/{customer}"));
    rejected_page(&posted, session.messages().staff_pages.open_account, &back, error, |_| form)
}
