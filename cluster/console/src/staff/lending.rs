//! Disburses a loan from the borrower's page.

use super::forms::{
    Done, FormFieldKind, FormInput, PageResult, check_outcome, rejected_page, require_account, run_form,
};
use super::products::{self, ProductChoice};
use super::show::{self, parse_path_id};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout;
use crate::posted::PostedForm;
use crate::session::Session;
use axum::extract::Path;
use fen_book::{Account, LoanNumber, ProductNumber};
use fen_connection::Connection;
use fen_terms::shown::currency;
use fen_workflows::disbursement::{Disbursement, DisbursementLoanId};
use fen_workflows::first_day::{FirstDateProblem, check_first_date};
use fen_workflows::formatting::{format_balance, format_id};
use fen_workflows::{customer, input};
use maud::{Html, html};

/// The maximum number of products in a selection list. With more, the user enters the id.
const PRODUCT_CHOICES_MAX: usize = 50;

/// Returns the selectable accounts, labelled with their balances.
pub(super) fn account_choices(accounts: &[Account]) -> Vec<(String, String)> {
    let choice = |account: &Account| {
        let (name, currency) = (show::name(account.id.get()), currency(account.ledger.get()));
        (format_id(account.id.get()), format!("{name}, {} {currency}", format_balance(account)))
    };
    accounts.iter().map(choice).collect()
}

/// Renders the disbursement form.
pub(super) fn render_disbursement_form(
    session: &Session,
    action: &str,
    accounts: &[(String, String)],
    products: &[ProductChoice],
    input: FormInput<'_>,
) -> Html {
    let strings = &session.messages().staff_pages;
    let initial = products.first().filter(|_| products.len() == 1).map_or("", |product| product.id.as_str());
    let chosen = input.submitted_or_initial_value("product", initial);
    let is_listed = chosen.is_empty() || products.iter().any(|product| product.id == chosen);

    let fields = html! {
        (input.render_select(strings.to_account, "account", accounts, accounts.first().map_or("", |(id, _)| id)))
        label { span { (strings.product) }
            @if is_listed && (1..=PRODUCT_CHOICES_MAX).contains(&products.len()) {
                select name="product" required {
                    @if chosen.is_empty() { option value="" { (strings.choose) } }
                    @for product in products {
                        option value=(product.id) selected[product.id == chosen] { (show::product_name(&product.id)) ": " (product.terms_summary) }
                    }
                }
            } @else {
                input name="product" list="products" required autocomplete="off" value=(chosen);
                datalist id="products" {
                    @for product in products { option value=(product.id) { (show::product_name(&product.id)) ": " (product.terms_summary) } }
                }
            }
        }
        (input.render_required_field(strings.amount, "amount", FormFieldKind::Decimal, ""))
        (input.render_rate_fields("year", false))
        (input.render_optional_field(strings.periods, "periods", FormFieldKind::Integer, ""))
        (input.render_optional_field(strings.value_date, "on", FormFieldKind::Date, ""))
        button { (strings.disburse) }
    };
    html! {
        h2 { (strings.disburse_loan) }
        p.quiet { (strings.disburse_help) }
        (layout::render_post_form(session, action, &fields))
    }
}

/// Disburses the loan that the form describes.
fn disburse(books: &dyn Connection, form: &PostedForm) -> Result<Done, Error> {
    let (id, strings) = (form.id()?, &MessageCatalog::current().staff_pages);
    let periods = form.optional("periods", PostedForm::count)?;
    let value_date = form.optional("on", PostedForm::date)?;
    let (account, product) = (form.object_id("account")?, form.object_id("product")?);
    match check_first_date(books, value_date)? {
        Some(FirstDateProblem::Missing) => return Err(Error::for_field("on", strings.no_day_yet)),
        Some(FirstDateProblem::Implausible(_, reason)) => {
            return Err(input::field_error("on", reason).into());
        }
        None => {}
    }
    let ledger = require_account(books, account, "account")?.ledger.get();
    let amount = form.amount("amount", ledger)?.get();
    let rate = form.optional("rate", PostedForm::rate)?;
    let loan = DisbursementLoanId::generate(books, account, id)?;
    let mut disbursement = Disbursement {
        id,
        loan,
        product: ProductNumber(product),
        account,
        amount,
        rate,
        periods,
        value_date,
    };
    let outcome = check_outcome(disbursement.send(books)?)?;
    let loan = disbursement.loan.value;
    let price = books.loan(LoanNumber(loan))?.map_or_default(|loan| show::format_loan_price(&loan));
    let message =
        fill!(strings.disbursed, sum = show::money(ledger, amount), account = show::name(account), price);
    Done::of(outcome, format!("/console/loans/{}", format_id(loan)), &message)
}

pub(super) async fn disburse_loan(Path(customer_param): Path<String>, posted: PostedForm) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().staff_pages);
    let customer = customer::customer_number(parse_path_id(&customer_param)?);
    let back = format!("/console/customers/{customer}");
    let mut error = match run_form(&posted, &back, disburse).await {
        Ok(page) => return Ok(page),
        Err(error) => error.into_form_rejection()?,
    };
    if ["amount", "rate", "periods"].into_iter().any(|field| error.is_about(field))
        && let Ok(product) = products::load_product(session, posted.field_text("product")).await
    {
        let terms = products::build_product_choice(strings, &product.version_and_terms_json).terms_summary;
        error.message = format!("{} {}", error.message, fill!(strings.product_allows, terms));
    }
    let accounts = session.query_ledger(move |books| customer::customer_accounts(books, customer)).await?;
    let (accounts, products) = (account_choices(&accounts), products::cached_product_choices(session).await);
    rejected_page(&posted, strings.disburse_loan, &back, error, |input| {
        render_disbursement_form(session, &format!("{back}/loans"), &accounts, &products, input)
    })
}
