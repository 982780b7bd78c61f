//! The customer page: accounts, loans, and forms to open an account and disburse a loan.

use super::forms::{
    self, ActionError, FormError, FormInput, PageResult, check_outcome, confirmation_message,
    render_rejected_form_page, run_action,
};
use super::opening_form::render_account_opening_form;
use super::show::{self, parse_path_id};
use super::{agreements, customer_changes, deposit_products, details, lending, microfinance, products};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout::{self, TableColumn, render_responsive_table};
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use axum::extract::Path;
use axum::response::IntoResponse;
use fen_access::role::Permission;
use fen_book::{Account, AccountFlags, AccountId, Code, LedgerCode};
use fen_connection::{Connection, ConnectionError};
use fen_customers::{CustomerDetails, CustomerRequest, DetailField};
use fen_terms::Currency;
use fen_terms::shown::{currency, money, unsigned_money};
use fen_workflows::customer;
use fen_workflows::formatting::{format_balance, format_id};
use fen_workflows::loan::LoanResponse;
use fen_workflows::order::{CommandOutcome, open_account, short_number_from_id};
use maud::{Markup, html};

/// A customer's accounts, and their loans with each loan's ledger.
type AccountsAndLoans = (Vec<Account>, Vec<(u32, LoanResponse)>);

fn load_accounts_and_loans(
    connection: &dyn Connection,
    customer_id: u64,
) -> Result<AccountsAndLoans, ConnectionError> {
    let accounts = customer::customer_accounts(connection, customer_id)?;
    let mut loans = Vec::new();
    for account in &accounts {
        let account_loans = customer::account_loans(connection, account)?;
        loans.extend(account_loans.into_iter().map(|loan| (account.ledger.get(), loan)));
    }
    Ok((accounts, loans))
}

pub(super) async fn customer_page(session: Session, Path(customer_id): Path<String>) -> PageResult {
    let strings = &session.messages().staff_pages;
    let customer_id = customer::customer_number(parse_path_id(&customer_id)?);
    let (accounts, loans) =
        session.query_ledger(move |connection| load_accounts_and_loans(connection, customer_id)).await?;
    let details = session
        .query_customer_file(move |file| file.lookup_details(customer_id))
        .await
        .ok()
        .flatten()
        .flatten();
    if accounts.is_empty() && details.is_none() {
        return Err(Error::not_found(fill!(strings.no_customer, customer = customer_id)));
    }
    session.recent_customers.record_view(&session.principal, customer_id);
    let products = if session.has_permission(Permission::Lend) {
        products::cached_product_choices(&session).await
    } else {
        Vec::new()
    };
    let opening = render_account_opening_form(&session, Some(customer_id), FormInput::default()).await;
    let microfinance = microfinance::render_customer_takings_loans(&session, &accounts).await;
    let account_choices = lending::account_choices(&accounts);
    let body = html! {
        (details::render(&session, customer_id, details.as_ref()))
        h2 { (strings.accounts) }
        (account_table(strings, &accounts))
        h2 { (strings.loans) }
        (loan_table(strings, &loans))
        (microfinance)
        @if session.has_permission(Permission::Lend) && !accounts.is_empty() {
            (lending::render_disbursement_form(&session, &format!("/console/customers/{customer_id}/loans"), (&account_choices, &products), FormInput::default()))
        }
        (opening)
    };
    let number = format!("{} {customer_id}", strings.customer);
    let name = details.as_ref().map_or("", |details| details.get(DetailField::Name));
    let title = if name.is_empty() { number } else { format!("{name} · {number}") };
    Ok(layout::render_page(&session, &title, &body).into_response())
}

fn account_table(strings: &crate::i18n::Staff, accounts: &[Account]) -> Markup {
    let columns = [
        TableColumn::Text(strings.account),
        TableColumn::Text(strings.currency),
        TableColumn::Number(strings.balance),
        TableColumn::Number(strings.reserved),
    ];
    let row = |account: &Account| {
        let ledger = account.ledger.get();
        vec![
            show::account_link(account.id),
            html! { (currency(ledger)) },
            html! { (format_balance(account)) },
            html! { (unsigned_money(ledger, account.debits_pending.get())) },
        ]
    };
    render_responsive_table(&columns, &accounts.iter().map(row).collect::<Vec<_>>())
}

fn loan_table(strings: &crate::i18n::Staff, loans: &[(u32, LoanResponse)]) -> Markup {
    let columns = [
        TableColumn::Text(strings.loan),
        TableColumn::Text(strings.product),
        TableColumn::Text(strings.state),
        TableColumn::Text(strings.rate),
        TableColumn::Number(strings.drawn),
        TableColumn::Number(strings.principal_owed),
        TableColumn::Number(strings.past_due),
        TableColumn::Number(strings.next_due),
    ];
    let row = |(ledger, loan): &(u32, LoanResponse)| {
        let money = |minor: i128| html! { (money(*ledger, minor)) };
        let number = fen_workflows::formatting::parse_id(&loan.id).unwrap_or_default();
        // The total cost including fees is shown on the loan's own page.
        vec![
            show::loan_link(number),
            show::product_link(&loan.product_id),
            show::loan_status_badge(loan),
            show::render_date_cell(
                show::format_loan_price(loan).split([';', '；']).next().unwrap_or_default(),
            ),
            money(loan.drawn.0),
            money(loan.balances.principal.0),
            money(loan.overdue.total().0),
            html! { @if let Some((due_on, amount)) = super::loan_view::next_due_date_and_amount(loan) {
                (money(amount)) br; small.quiet { (fill!(strings.on_day, due_on)) }
            } },
        ]
    };
    render_responsive_table(&columns, &loans.iter().map(row).collect::<Vec<_>>())
}

/// The submitted fields for opening an account.
struct AccountOpeningForm {
    /// The form's id.
    form_id: u128,
    customer: Option<u64>,
    currency: String,
    overdraft_limit: String,
    /// The deposit product and its currency.
    deposit_product: Option<(String, u32)>,
}

impl AccountOpeningForm {
    /// Opens the account under the first id that is free or was already opened by this same form. A new
    /// customer's account gets its own number. Further accounts get the customer number with a suffix, such
    /// as `1003/2`.
    fn open(&self, connection: &dyn Connection) -> Result<(u128, CommandOutcome), ActionError> {
        let strings = &MessageCatalog::current().staff_pages;
        let currency = Currency::from_code(&self.currency.to_uppercase());
        let currency = currency.filter(|currency| currency.replaced_by().is_none());
        let ledger =
            currency.ok_or_else(|| FormError::for_field("currency", strings.invalid_currency))?.number();
        if let Some((_, product_ledger)) =
            self.deposit_product.as_ref().filter(|(_, product_ledger)| *product_ledger != ledger)
        {
            let message = fill!(
                MessageCatalog::current().customer_pages.product_currency_differs,
                currency = self::currency(*product_ledger)
            );
            return Err(FormError::for_field("product_id", message).into());
        }
        let limit = if self.overdraft_limit.is_empty() {
            0
        } else {
            forms::parse_positive_amount(&self.overdraft_limit, "limit", ledger)?
        };
        let mut number = match self.customer.map(u128::from) {
            None => short_number_from_id(self.form_id),
            Some(customer) => {
                let has_first = connection.account(AccountId::new(customer))?.is_some();
                customer << 64 | if has_first { 2 } else { 1 }
            }
        };
        loop {
            let account = Account {
                id: AccountId::new(number),
                ledger: LedgerCode::new(ledger),
                code: Code::new(1),
                flags: AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS,
                user_data_128: self.form_id,
                ..Account::default()
            };
            let outcome = open_account(connection, account, (limit > 0).then_some(limit))?;
            if !outcome.status.starts_with("exists_with_different") {
                let outcome = check_outcome(outcome)?;
                if let Some((product, _)) = &self.deposit_product {
                    agreements::open_deposit(connection, number, product)?;
                }
                return Ok((number, outcome));
            }
            // The next number would register the same person again, possibly after their erasure.
            if self.customer.is_none()
                && connection
                    .account(AccountId::new(number))?
                    .is_some_and(|existing| existing.user_data_128 == self.form_id)
            {
                return Err(FormError::for_field("", MessageCatalog::current().errors.edited_form).into());
            }
            number += 1;
        }
    }
}

/// Returns a warning for each customer who has the same identity number. `own_number` is the customer that this
/// form opens, who exists already if the form is submitted twice.
async fn duplicate_identity_warnings(
    session: &Session,
    details: &CustomerDetails,
    own_number: u64,
) -> Vec<Markup> {
    const DUPLICATE_IDENTITIES_MAX: usize = 10;
    let plain = |text: &str| {
        text.chars().filter(|character| character.is_alphanumeric()).collect::<String>().to_lowercase()
    };
    let identity = plain(details.get(DetailField::IdentityNumber));
    if identity.is_empty() {
        return Vec::new();
    }
    let query = identity.clone();
    let found = session
        .query_customer_file(move |file| file.find_by_name(&query, DUPLICATE_IDENTITIES_MAX))
        .await
        .ok()
        .flatten();
    let duplicates = found.into_iter().flatten().filter(|found| {
        let mut numbers = found.details.get(DetailField::IdentityNumber).split([',', ';']);
        found.customer != own_number && numbers.any(|number| plain(number) == identity)
    });
    let warnings = duplicates.map(|found| {
        let label = format!("{} · {}", found.details.get(DetailField::Name), found.customer);
        let link = show::render_link(&format!("/console/customers/{}", found.customer), &label);
        html! { (session.messages().customer_pages.identity_exists) " " (link) }
    });
    warnings.collect()
}

pub(super) async fn open(posted: PostedForm) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().staff_pages);
    let customer = posted.field_text("customer").parse().ok();
    let products = deposit_products::cached_deposit_products(session).await;
    let product = products.iter().find(|product| product.product_id == posted.field_text("product_id"));
    let opening = AccountOpeningForm {
        form_id: posted.id()?,
        customer,
        currency: posted.field_text("currency").to_owned(),
        overdraft_limit: posted.field_text("limit").to_owned(),
        deposit_product: product.map(|product| (product.product_id.clone(), product.ledger)),
    };
    // A user who may not open accounts gets that error first, whatever fields are missing.
    let may_open = session.has_permission(Permission::OpenAccounts);
    let needs_details = customer.is_none() && session.customer_file.is_some() && may_open;
    let customer_details = if needs_details { details::parse_details(&posted).map(Some) } else { Ok(None) };
    if let Ok(Some(details)) = &customer_details {
        let warnings = duplicate_identity_warnings(
            session,
            details,
            customer::customer_number(short_number_from_id(opening.form_id)),
        )
        .await;
        let summary =
            html! { p { (details.get(DetailField::Name)) ", " (details.get(DetailField::IdentityNumber)) } };
        let pages = ("/console/accounts", "/console/customers");
        if let Some(confirmation) = forms::confirmation_page_if_needed(&posted, pages, (&summary, &warnings))
        {
            return Ok(confirmation);
        }
    }
    let (customer_details, opened) = match customer_details {
        Ok(customer_details) => {
            (customer_details, run_action(session, move |connection| opening.open(connection)).await?)
        }
        Err(error) => (None, Err(error)),
    };
    match opened {
        Ok((number, outcome)) => {
            let mut flash =
                confirmation_message(&outcome, &fill!(strings.opened, account = show::name(number)));
            if let Some(details) = customer_details {
                // The account already exists. If saving the name fails, it can be entered again on the
                // customer page.
                let owner = customer::customer_number(number);
                let change = CustomerRequest::Change(vec![(owner, details)]);
                if !customer_changes::submit_after_command(&posted, owner, change, outcome.is_duplicate())
                    .await?
                {
                    flash = format!("{flash} {}", strings.details_not_saved);
                }
            }
            Ok(redirect_with_flash(session, &format!("/console/accounts/{}", format_id(number)), &flash))
        }
        Err(error) => {
            let form = render_account_opening_form(
                session,
                customer,
                FormInput::from_rejected_form(&posted, &error),
            )
            .await;
            let back = customer
                .map_or("/console/customers".to_owned(), |customer| format!("/console/customers/{customer}"));
            Ok(render_rejected_form_page(session, strings.open_account, &back, &error, &form))
        }
    }
}

/// Renders the customers page before any search.
pub(super) async fn customers_start_page(session: Session) -> Markup {
    let body = super::search::render_customers_start(&session).await;
    layout::render_page(&session, session.messages().staff_pages.customers, &body)
}
