//! Disburses a loan from the borrower's page.

use super::forms::{
    self, ActionError, FormError, FormFieldKind, FormInput, PageResult, check_outcome, confirmation_message,
    render_rejected_form_page, run_action,
};
use super::products::{self, ProductChoice};
use super::show::{self, parse_path_id};
use crate::i18n::{MessageCatalog, fill};
use crate::layout;
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use axum::extract::Path;
use fen_book::{Account, AccountId};
use fen_connection::Connection;
use fen_payments::rules::PaymentFileRules;
use fen_terms::Day;
use fen_terms::shown::currency;
use fen_workflows::formatting::{format_balance, format_id, parse_id};
use fen_workflows::loan::LoanResponse;
use fen_workflows::order::{candidate_numbers_in_slot, loan_number_in_slot, submit_loan_event};
use fen_workflows::{customer, files, first_day, input};
use maud::{Markup, html};

/// The borrower's accounts as (id, label) pairs, and the products.
type DisbursementChoices<'a> = (&'a [(String, String)], &'a [ProductChoice]);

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
    (accounts, products): DisbursementChoices<'_>,
    input: FormInput<'_>,
) -> Markup {
    let strings = &session.messages().staff_pages;
    let initial = products.first().filter(|_| products.len() == 1).map_or("", |product| product.id.as_str());
    let chosen = input.submitted_or_initial_value("product", initial);
    let is_listed = chosen.is_empty() || products.iter().any(|product| product.id == chosen);
    let rate_bases =
        [("year".to_owned(), strings.a_year.to_owned()), ("day".to_owned(), strings.a_day.to_owned())];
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
        (input.render_required_field(strings.amount, "amount", FormFieldKind::AmountInSelectedCurrency, ""))
        (input.render_optional_field(strings.rate_percent, "rate", FormFieldKind::Decimal, ""))
        (input.render_select(strings.rate_per, "rate_per", &rate_bases, "year"))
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

/// A submitted disbursement form.
struct DisbursementRequest {
    event_id: u128,
    account: u128,
    product: u128,
    amount: String,
    annual_rate: Option<String>,
    daily_rate: Option<String>,
    instalment_count: Option<u16>,
    value_date: Option<Day>,
}

impl DisbursementRequest {
    fn parse(posted: &PostedForm) -> Result<Self, FormError> {
        let strings = &MessageCatalog::current().staff_pages;
        let optional =
            |field: &str| Some(posted.field_text(field).to_owned()).filter(|text| !text.is_empty());
        let periods = optional("periods").map(|periods| periods.parse::<u16>()).transpose();
        let periods = periods.map_err(|_| FormError::for_field("periods", strings.invalid_count))?;
        let value_date = forms::parse_optional_date(posted.field_text("on"), "on")?;
        let is_daily = posted.field_text("rate_per") == "day";
        Ok(Self {
            event_id: posted.id().unwrap_or_default(),
            account: forms::id(posted, "account")?,
            product: forms::id(posted, "product")?,
            amount: posted.field_text("amount").to_owned(),
            value_date,
            annual_rate: optional("rate").filter(|_| !is_daily),
            daily_rate: optional("rate").filter(|_| is_daily),
            instalment_count: periods,
        })
    }

    /// Disburses the loan. Returns its id and a confirmation message.
    fn send(&self, connection: &dyn Connection) -> Result<(u128, String), ActionError> {
        let strings = &MessageCatalog::current().staff_pages;
        if connection.day_end_status()?.business_date.is_none() {
            let first_date = self.value_date.ok_or_else(|| FormError::for_field("on", strings.no_day_yet))?;
            // The date of the first loan permanently sets the initial business date.
            if let Some(warning) = first_day::implausible_first_date_reason(
                first_date,
                files::current_local_day_and_minute(&PaymentFileRules::default()).0,
            ) {
                return Err(FormError::for_field("on", String::from(warning)).into());
            }
        }
        let account = connection.account(AccountId::new(self.account))?;
        let account = account.ok_or_else(|| {
            FormError::for_field("account", fill!(strings.no_account, account = format_id(self.account)))
        })?;
        let ledger = account.ledger.get();
        let minor = forms::parse_positive_amount(&self.amount, "amount", ledger)?;
        let rate = input::parse_interest_rate(self.annual_rate.as_deref(), self.daily_rate.as_deref())?;
        let action =
            input::disbursement_action(self.product, self.account, minor, rate, self.instalment_count);
        let free_id = loan_number_in_slot(connection, account.id, self.event_id)?;
        let disburse =
            |loan: u128| submit_loan_event(connection, self.event_id, loan, self.value_date, action.clone());
        let (mut loan, mut outcome) = (free_id, disburse(free_id)?);
        // If the form was submitted before, its loan already exists under one of the ids that were skipped.
        let mut skipped_ids =
            candidate_numbers_in_slot(account.id, self.event_id).take_while(|number| *number < free_id);
        while outcome.status == "exists_with_different_loan_id"
            && let Some(other) = skipped_ids.next()
        {
            (loan, outcome) = (other, disburse(other)?);
        }
        let outcome = check_outcome(outcome)?;
        let price = connection.loan(loan)?.map(|loan| show::format_loan_price(&loan));
        let sum = show::money(ledger, minor);
        let message = fill!(
            strings.disbursed,
            sum,
            account = show::name(self.account),
            price = price.unwrap_or_default()
        );
        Ok((loan, confirmation_message(&outcome, &message)))
    }
}

pub(super) async fn disburse_loan(Path(customer_param): Path<String>, posted: PostedForm) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().staff_pages);
    posted.id()?;
    let customer = customer::customer_number(parse_path_id(&customer_param)?);
    let result = match DisbursementRequest::parse(&posted) {
        Ok(request) => run_action(session, move |connection| request.send(connection)).await?,
        Err(error) => Err(error),
    };
    match result {
        Ok((loan, message)) => {
            Ok(redirect_with_flash(session, &format!("/console/loans/{}", format_id(loan)), &message))
        }
        Err(mut error) => {
            // The form has a single field for both kinds of rate.
            if ["annual_rate", "daily_rate"].contains(&error.field.as_str()) {
                "rate".clone_into(&mut error.field);
            }
            let accounts = session
                .query_ledger(move |connection| customer::customer_accounts(connection, customer))
                .await?;
            let accounts = account_choices(&accounts);
            let products = products::cached_product_choices(session).await;
            let action = format!("/console/customers/{customer}/loans");
            let input = FormInput::from_rejected_form(&posted, &error);
            let form = render_disbursement_form(session, &action, (&accounts, &products), input);
            Ok(render_rejected_form_page(
                session,
                strings.disburse_loan,
                &format!("/console/customers/{customer}"),
                &error,
                &form,
            ))
        }
    }
}

/// Returns the id in a loan's document.
pub(super) fn loan_id(loan: &LoanResponse) -> u128 {
    parse_id(&loan.id).unwrap_or_default()
}
