//! Payments between accounts, and reservations: create, post, release and reverse.

use super::cash;
use super::documents;
use super::forms::{
    self, ActionError, FormError, FormInput, PageResult, check_outcome, confirmation_message,
    render_rejected_form_page, run_action,
};
use super::payee;
use super::payment_forms::render_post_and_void_forms;
use super::payment_forms::{render_payment_form, render_reserve_funds_form};
use super::show::format_timestamp;
use super::show::{self, parse_path_id};
use crate::error::Error;
use crate::i18n::{MessageCatalog, MessageTemplate, fill};
use crate::layout::{self, render_key_metrics};
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use axum::extract::Path;
use axum::response::IntoResponse;
use fen_access::role::Permission;
use fen_book::{AccountId, Transfer, TransferFlags, TransferId};
use fen_connection::Connection;
use fen_customers::payment_purpose_key;
use fen_workflows::formatting::format_id;
use fen_workflows::order::{self, CommandOutcome};
use fen_workflows::payment::{self, PaymentOrder};
use fen_workflows::reversal::{find_reversal, find_transfer_to_reverse};
use maud::{Markup, html};
use std::time::Instant;

/// The transfer code for payments that a teller enters manually.
const MANUAL_PAYMENT_CODE: u16 = 1;

/// A payment as entered in the form.
struct PaymentInput {
    id: u128,
    payer_account: u128,
    payee_account: u128,
    amount: String,
    reference: u128,
    /// For a reservation, the timeout in seconds; 0 means until it is posted or released.
    reservation_timeout_secs: Option<u64>,
}

impl PaymentInput {
    fn from_form(
        posted: &PostedForm,
        (payer_account, payee_account): (u128, u128),
        reservation_timeout_secs: Option<u64>,
    ) -> Result<Self, FormError> {
        let reference =
            if posted.field_text("reference").is_empty() { 0 } else { forms::id(posted, "reference")? };
        let id = posted.id().unwrap_or_default();
        Ok(Self {
            id,
            payer_account,
            payee_account,
            amount: posted.field_text("amount").to_owned(),
            reference,
            reservation_timeout_secs,
        })
    }

    fn send(&self, connection: &dyn Connection) -> Result<(PaymentOrder, CommandOutcome), ActionError> {
        let labels = &MessageCatalog::current().staff_pages;
        let account = |number: u128, field: &str| -> Result<fen_book::Account, ActionError> {
            let found = connection.account(AccountId::new(number))?;
            Ok(found.ok_or_else(|| {
                FormError::for_field(field, fill!(labels.no_account, account = format_id(number)))
            })?)
        };
        let ledger = account(self.payer_account, "from")?.ledger;
        if account(self.payee_account, "to")?.ledger != ledger {
            return Err(FormError::for_field("to", labels.other_currency).into());
        }
        let payment = PaymentOrder {
            id: self.id,
            debit_account_id: self.payer_account,
            credit_account_id: self.payee_account,
            amount: forms::parse_positive_amount(&self.amount, "amount", ledger.get())?,
            ledger: ledger.get(),
            code: MANUAL_PAYMENT_CODE,
            reference: self.reference,
        };
        let transfer = match self.reservation_timeout_secs {
            None => payment.to_transfer(),
            Some(seconds) => payment.to_pending_transfer(seconds)?,
        };
        Ok((payment, check_outcome(order::post_transfers(connection, &[transfer])?)?))
    }
}

/// Submits the payment from an account form. Returns its outcome, or the validation error that prevented
/// submission.
async fn send(
    posted: &PostedForm,
    payment_input: Result<PaymentInput, FormError>,
) -> Result<Result<(PaymentOrder, CommandOutcome), FormError>, Error> {
    posted.id()?;
    match payment_input {
        Ok(payment_input) => {
            run_action(&posted.session, move |connection| payment_input.send(connection)).await
        }
        Err(invalid) => Ok(Err(invalid)),
    }
}

pub(super) async fn handle_payment_form(Path(from): Path<String>, posted: PostedForm) -> PageResult {
    let (session, labels) = (&posted.session, &posted.session.messages().staff_pages);
    let payer = parse_path_id(&from)?;
    let payee_id = payee::resolve_payee_account(&posted).await?;
    let minor = forms::parse_positive_amount(
        posted.field_text("amount"),
        "amount",
        posted.parse_number("ledger").unwrap_or(0),
    );
    let needs_confirmation = session.has_permission(Permission::Pay) && !forms::is_confirmed(&posted);
    if let (Ok(to), Ok(minor), true) = (&payee_id, minor, needs_confirmation) {
        let warnings = payee::new_payee_warnings(session, payer, *to).await?;
        let pages = (format!("/console/accounts/{from}/pay"), format!("/console/accounts/{from}"));
        let formatted_amount = show::money(posted.parse_number("ledger").unwrap_or(0), minor);
        let summary = render_key_metrics(&[
            (labels.amount, html! { (formatted_amount) }),
            (labels.from, show::account_with_holder(AccountId::new(payer))),
            (labels.to, show::account_with_holder(AccountId::new(*to))),
        ]);
        if let Some(confirmation) =
            forms::confirmation_page_if_needed(&posted, (&pages.0, &pages.1), (&summary, &warnings))
        {
            return Ok(confirmation);
        }
    }
    let payment_input = payee_id.and_then(|to| PaymentInput::from_form(&posted, (payer, to), None));
    let payment_id = payment_input.as_ref().ok().map(|input| input.id);
    let result = send(&posted, payment_input).await;
    // A payment that awaits approval is later posted under the same id.
    let is_accepted = result.as_ref().map_or_else(|error| error.proposal().is_some(), Result::is_ok);
    let mut template = labels.paid;
    if let Some(payment_id) = payment_id.filter(|_| is_accepted) {
        let is_duplicate = matches!(&result, Ok(Ok((_, outcome))) if outcome.is_duplicate());
        if !payee::save_payment_purpose(&posted, payer, payment_id, is_duplicate).await? && !is_duplicate {
            template = labels.paid_without_purpose;
        }
    }
    let result = result?;
    respond_to_payment_form(&posted, &from, result, template, |input, ledger| {
        (labels.pay, render_payment_form(session, &from, ledger, input))
    })
    .await
}

/// Handles a cash deposit or withdrawal.
pub(super) async fn handle_cash_form(Path(account): Path<String>, posted: PostedForm) -> PageResult {
    let (session, labels) = (&posted.session, &posted.session.messages().staff_pages);
    let (account_id, direction) = (parse_path_id(&account)?, posted.field_text("way"));
    let parties = forms::id(&posted, "cash")
        .map(|bank| if direction == "in" { (bank, account_id) } else { (account_id, bank) });
    let payment_input = parties.and_then(|parties| PaymentInput::from_form(&posted, parties, None));
    let result = send(&posted, payment_input).await?;
    let choices = cash::internal_account_choices(session, posted.parse_number("ledger").unwrap_or(0)).await;
    respond_to_payment_form(&posted, &account, result, labels.paid, |input, ledger| {
        (
            cash::cash_form_title(session, direction),
            cash::render_cash_form(session, (&account, ledger, direction), &choices, input),
        )
    })
    .await
}

pub(super) async fn handle_reservation_form(Path(from): Path<String>, posted: PostedForm) -> PageResult {
    let (session, labels) = (&posted.session, &posted.session.messages().staff_pages);
    let hours = match posted.field_text("hours") {
        "" => Ok(0),
        hours => hours.parse::<u32>().map_err(|_| FormError::for_field("hours", labels.invalid_count)),
    };
    let from_id = parse_path_id(&from)?;
    let payee_id = payee::resolve_payee_account(&posted).await?;
    let payment_input = hours.and_then(|hours| {
        PaymentInput::from_form(&posted, (from_id, payee_id?), Some(u64::from(hours) * 3_600))
    });
    respond_to_payment_form(
        &posted,
        &from,
        send(&posted, payment_input).await?,
        labels.reserved_for,
        |input, ledger| (labels.reserve, render_reserve_funds_form(session, &from, ledger, input)),
    )
    .await
}

async fn respond_to_payment_form(
    posted: &PostedForm,
    from: &str,
    result: Result<(PaymentOrder, CommandOutcome), FormError>,
    template: MessageTemplate,
    form: impl for<'t> FnOnce(FormInput<'t>, u32) -> (&'static str, Markup),
) -> PageResult {
    match result {
        Ok((payment, outcome)) => {
            let formatted_amount = show::money(payment.ledger, payment.amount);
            let text = fill!(
                template,
                amount = formatted_amount,
                from = show::name(payment.debit_account_id),
                to = show::name(payment.credit_account_id)
            );
            let to = format!("/console/transfers/{}", format_id(payment.id));
            Ok(redirect_with_flash(&posted.session, &to, &confirmation_message(&outcome, &text)))
        }
        Err(invalid) => {
            let ledger = posted.parse_number("ledger").unwrap_or(0);
            let (title, form) = form(FormInput::from_rejected_form(posted, &invalid), ledger);
            let form = html! { (show::render_holder_and_balance(&posted.session, parse_path_id(from)?).await) (form) };
            Ok(render_rejected_form_page(
                &posted.session,
                title,
                &format!("/console/accounts/{from}"),
                &invalid,
                &form,
            ))
        }
    }
}

pub(super) async fn transfer_page(session: Session, Path(raw_id): Path<String>) -> PageResult {
    let started_at = Instant::now();
    let labels = &session.messages().staff_pages;
    let number = parse_path_id(&raw_id)?;
    let found = session.query_ledger(move |connection| {
        let Some(transfer) = connection.transfer(TransferId::new(number))? else { return Ok(None) };
        // Check whether the transfer was reversed, or whether a reservation is still open.
        let reversal = find_reversal(connection, &transfer)?;
        let is_reservation = transfer.flags.contains(TransferFlags::PENDING);
        let position =
            if is_reservation { connection.account_position(transfer.debit_account_id)? } else { None };
        let is_open = position
            .is_some_and(|position| position.pendings.iter().any(|pending| pending.id.get() == number));
        Ok(Some((transfer, reversal, is_open)))
    });
    let Some((transfer, reversal, is_open)) = found.await? else {
        return Err(Error::not_found(fill!(labels.no_payment, payment = raw_id)));
    };
    let purpose = session
        .query_customer_file(move |file| file.lookup_payment_purposes(&[payment_purpose_key(number)]))
        .await
        .ok()
        .flatten();
    let purpose = purpose.unwrap_or_default().pop().flatten();
    let (details, requester) = tokio::join!(
        render_transfer_details(&session, &transfer),
        render_requester(&session, number, started_at)
    );
    let body = html! {
        (details)
        @if let Some(purpose) = purpose { p { (purpose) } }
        (requester)
        @if let Some(reversal) = &reversal { p { (labels.reversed_by) " " (show::transfer_link(reversal)) } }
        @if !transfer.flags.contains(TransferFlags::PENDING) {
            (documents::render_document_links(&[(format!("/console/transfers/{raw_id}/receipt.pdf"), session.messages().customer_pages.receipt_pdf)]))
        }
        @if is_open { (render_post_and_void_forms(&session, &raw_id)) }
        @if reversal.is_none() { (render_payment_reversal_form(&session, &transfer)) }
    };
    let title =
        if transfer.flags.contains(TransferFlags::PENDING) { labels.reservation } else { labels.payment };
    Ok(layout::render_page(&session, title, &body).into_response())
}

/// Renders the user who requested a payment. The lookup may scan far back in history, so the page does not
/// wait for it.
async fn render_requester(session: &Session, number: u128, started_at: Instant) -> Markup {
    let lookup = session
        .cached_history_lookup((format!("requester of {number}"), started_at), move |connection| {
            Ok(connection.requested_by(vec![TransferId::new(number)])?.pop().flatten())
        });
    let Ok(lookup) = lookup.await else { return html! {} };
    html! {
        p #asker data-live=[lookup.is_refreshing.then_some("soon")] {
            (session.messages().staff_pages.requested_by) " "
            @match &lookup.value_with_age { Some((name, _)) => (show::requester_name(name.as_deref())), None => "…" }
        }
    }
}

async fn render_transfer_details(session: &Session, transfer: &Transfer) -> Markup {
    let labels = &session.messages().staff_pages;
    let cash = cash::internal_account_choices(session, transfer.ledger.get()).await;
    let rows = [
        (labels.amount, html! { (show::money(transfer.ledger.get(), transfer.amount.get())) }),
        (labels.from, cash::render_counterparty(session, transfer.debit_account_id, &cash)),
        (labels.to, cash::render_counterparty(session, transfer.credit_account_id, &cash)),
        (labels.what, show::describe_transfer(transfer)),
    ];
    let reference = transfer.user_data_128;
    html! {
        (render_key_metrics(&rows))
        p.quiet {
            (labels.id) " " (format_id(transfer.id.get())) ", " (format_timestamp(transfer.timestamp.get()))
            @if reference != 0 && fen_ledger::loan_posting(transfer).is_none() {
                ", " (labels.reference) " " (show::render_link(&format!("/console/search?q={}", format_id(reference)), &format_id(reference)))
            }
        }
    }
}

/// Renders the form that reverses a payment. Loan events are reversed on the loan's page instead.
fn render_payment_reversal_form(session: &Session, transfer: &Transfer) -> Markup {
    let labels = &session.messages().staff_pages;
    let is_plain = fen_ledger::loan_posting(transfer).is_none()
        && !transfer.flags.intersects(TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER));
    let is_general_ledger = fen_book::voucher::is_general_ledger_entry(transfer);
    let permission = if is_general_ledger { Permission::PostToGeneralLedger } else { Permission::Pay };
    if !is_plain || !session.has_permission(permission) {
        return html! {};
    }
    let action = format!("/console/transfers/{}/reverse", format_id(transfer.id.get()));
    let form =
        layout::render_post_form(session, &action, &html! { button.grave { (labels.reverse_confirm) } });
    layout::render_confirmable_action(labels.reverse, &form)
}

fn find_reservation(connection: &dyn Connection, number: u128) -> Result<Transfer, ActionError> {
    let found = connection.transfer(TransferId::new(number))?;
    let found = found.filter(|transfer| transfer.flags.contains(TransferFlags::PENDING));
    let labels = &MessageCatalog::current().staff_pages;
    Ok(found.ok_or_else(|| {
        FormError::for_field("", fill!(labels.no_reservation, reservation = format_id(number)))
    })?)
}

pub(super) async fn post_reservation(Path(raw_id): Path<String>, posted: PostedForm) -> PageResult {
    let labels = &posted.session.messages().staff_pages;
    let (number, amount) = (parse_path_id(&raw_id)?, posted.field_text("amount").to_owned());
    let result = run_action(&posted.session, move |connection| {
        let reserved = find_reservation(connection, number)?;
        let ledger = reserved.ledger.get();
        let minor = match amount.as_str() {
            "" => reserved.amount.get(),
            text => forms::parse_positive_amount(text, "amount", ledger)?,
        };
        let (paid, posting) = payment::build_post_transfer(number, minor);
        let outcome = check_outcome(order::post_transfers(connection, &[posting])?)?;
        let released = reserved.amount.get().saturating_sub(minor);
        let from = show::name(reserved.debit_account_id.get());
        let to = show::name(reserved.credit_account_id.get());
        let mut confirmation = fill!(labels.paid, amount = show::money(ledger, minor), from, to);
        if released > 0 {
            confirmation =
                confirmation + " " + &fill!(labels.rest_released, released = show::money(ledger, released));
        }
        Ok((paid, confirmation_message(&outcome, &confirmation)))
    });
    respond_with_result(&posted, &raw_id, result.await?)
}

pub(super) async fn void_reservation(Path(raw_id): Path<String>, posted: PostedForm) -> PageResult {
    let labels = &posted.session.messages().staff_pages;
    let number = parse_path_id(&raw_id)?;
    let result = run_action(&posted.session, move |connection| {
        let reserved = find_reservation(connection, number)?;
        let (_, release) = payment::build_void_transfer(number);
        let outcome = check_outcome(order::post_transfers(connection, &[release])?)?;
        let formatted_amount = show::money(reserved.ledger.get(), reserved.amount.get());
        let confirmation = fill!(
            labels.released_of,
            formatted_amount,
            debit_account_id = show::name(reserved.debit_account_id.get())
        );
        Ok((number, confirmation_message(&outcome, &confirmation)))
    });
    respond_with_result(&posted, &raw_id, result.await?)
}

pub(super) async fn reverse_transfer(Path(raw_id): Path<String>, posted: PostedForm) -> PageResult {
    let labels = &posted.session.messages().staff_pages;
    let number = parse_path_id(&raw_id)?;
    let result = run_action(&posted.session, move |connection| {
        let (paid, warnings) = find_transfer_to_reverse(connection, number, None)?;
        let paid = paid
            .ok_or_else(|| FormError::for_field("", fill!(labels.no_payment, payment = format_id(number))))?;
        let (reversal, outcome) = payment::reverse_whole_operation(connection, &paid)?;
        let outcome = check_outcome(outcome)?;
        let formatted_amount = show::money(paid.ledger.get(), paid.amount.get());
        let (from, to) = (show::name(paid.credit_account_id.get()), show::name(paid.debit_account_id.get()));
        let mut confirmation =
            confirmation_message(&outcome, &fill!(labels.payment_reversed, formatted_amount, from, to));
        if !warnings.is_empty() {
            let warning = warnings.join("; ");
            confirmation.push(' ');
            confirmation.push_str(&fill!(labels.payment_search_incomplete, warning));
        }
        Ok((reversal, confirmation))
    });
    respond_with_result(&posted, &raw_id, result.await?)
}

/// Redirects to the resulting transfer, or shows why the operation failed.
#[allow(clippy::unnecessary_wraps, reason = "matches the return type of all form handlers")]
fn respond_with_result(
    posted: &PostedForm,
    raw_id: &str,
    result: Result<(u128, String), FormError>,
) -> PageResult {
    let (session, labels) = (&posted.session, &posted.session.messages().staff_pages);
    match result {
        Ok((number, confirmation)) => Ok(redirect_with_flash(
            session,
            &format!("/console/transfers/{}", format_id(number)),
            &confirmation,
        )),
        Err(invalid) => {
            let back_url = format!("/console/transfers/{raw_id}");
            Ok(render_rejected_form_page(session, labels.not_done, &back_url, &invalid, &html! {}))
        }
    }
}
