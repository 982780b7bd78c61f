//! Payments between accounts, and reservations: create, post, release and reverse.

use super::forms::{
    Done, FormInput, PageResult, check_outcome, confirmation_message, rejected_page, require_account,
    run_form, run_reviewed_action,
};
use super::payment_forms::{render_payment_form, render_post_and_void_forms};
use super::picker::pick_account;
use super::show::{self, format_timestamp, parse_path_id, transfer_url};
use super::{agreements, cash, customer_changes, details};
use crate::components::render_toolbar;
use crate::error::Error;
use crate::i18n::{MessageCatalog, MessageTemplate, fill};
use crate::layout::{self, render_key_metrics};
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use axum::extract::Path;
use fen_access::role::Permission;
use fen_book::{Account, Transfer, TransferFlags, TransferId};
use fen_connection::Connection;
use fen_customers::{CustomerRequest, payment_purpose_key};
use fen_workflows::customer::customer_number;
use fen_workflows::description::displayed_descriptions;
use fen_workflows::files::{RemittanceStore, payment_narrative};
use fen_workflows::formatting::{format_id, format_reference};
use fen_workflows::order::{self, CommandOutcome};
use fen_workflows::payment::{self, PaymentOrder};
use fen_workflows::reversal::{find_reversal, find_transfer_to_reverse};
use fen_workflows::state::reservation_state;
use maud::{Html, html};
use std::time::Instant;

/// Returns the payer and the payee of a form on the page of an account.
type Parties = fn(&dyn Connection, &PostedForm, Account) -> Result<(Account, Account), Error>;

fn pick_payee(
    books: &dyn Connection,
    form: &PostedForm,
    payer: Account,
) -> Result<(Account, Account), Error> {
    Ok((payer, pick_account(books, form, "to", Some(payer.ledger.get()), &[])?))
}

fn cash_parties(
    books: &dyn Connection,
    form: &PostedForm,
    account: Account,
) -> Result<(Account, Account), Error> {
    let cash = require_account(books, form.object_id("cash")?, "cash")?;
    Ok(if form.field_text("way") == "in" { (cash, account) } else { (account, cash) })
}

/// Submits the payment that a form describes, or a reservation of it.
async fn send(
    posted: &PostedForm,
    account: &str,
    parties: Parties,
    is_reservation: bool,
) -> Result<(PaymentOrder, CommandOutcome), Error> {
    let (id, number) = (posted.id()?, parse_path_id(account)?);
    run_reviewed_action(posted, &format!("/console/accounts/{account}"), move |books, form| {
        let (debited, credited) = parties(books, form, require_account(books, number, "from")?)?;
        if debited.ledger != credited.ledger {
            return Err(Error::for_field("to", MessageCatalog::current().staff_pages.other_currency));
        }
        // The purpose is saved after the payment, when it would be too late to reject it.
        details::check_text_length(form, "purpose")?;
        let payment = PaymentOrder {
            id,
            debit_account_id: debited.id.get(),
            credit_account_id: credited.id.get(),
            amount: form.amount("amount", debited.ledger.get())?.get(),
            ledger: debited.ledger.get(),
            code: payment::DEFAULT_PAYMENT_CODE,
            reference: form.optional("reference", PostedForm::reference)?.unwrap_or(0),
        };
        let transfer = if is_reservation {
            let hours = form.optional("hours", PostedForm::count::<u32>)?.unwrap_or(0);
            payment.to_pending_transfer(u64::from(hours) * 3_600)?
        } else {
            payment.to_transfer()
        };
        Ok((payment, check_outcome(order::post_transfers(books, &[transfer])?)?))
    })
    .await
}

pub(super) async fn handle_payment_form(Path(from): Path<String>, posted: PostedForm) -> PageResult {
    let (session, labels) = (&posted.session, &posted.session.messages().staff_pages);
    let result = send(&posted, &from, pick_payee, false).await;
    // A payment that awaits approval is later posted under the same id.
    let is_accepted = result.as_ref().map_or_else(|error| error.proposal.is_some(), |_| true);
    let (mut template, text) = (labels.paid, posted.field_text("purpose").to_owned());
    if is_accepted && !text.is_empty() {
        let is_duplicate = matches!(&result, Ok((_, outcome)) if outcome.is_duplicate());
        let (payment, payer) = (payment_purpose_key(posted.id()?), customer_number(parse_path_id(&from)?));
        let request = CustomerRequest::SetPaymentPurpose { payment, payer, text };
        if !customer_changes::submit_after_command(&posted, payer, request, is_duplicate).await?
            && !is_duplicate
        {
            template = labels.paid_without_purpose;
        }
    }
    let form = |input: FormInput<'_>| render_payment_form(session, &from, posted.ledger(), false, input);
    respond_to_payment_form(&posted, &from, result, (template, labels.pay), form).await
}

/// Handles a cash deposit or withdrawal.
pub(super) async fn handle_cash_form(Path(account): Path<String>, posted: PostedForm) -> PageResult {
    let (session, labels) = (&posted.session, &posted.session.messages().staff_pages);
    let (result, direction) = (send(&posted, &account, cash_parties, false).await, posted.field_text("way"));
    let (choices, _) = cash::internal_account_choices(session, posted.ledger()).await;
    let title = cash::cash_form_title(session, direction);
    let form = |input: FormInput<'_>| {
        cash::render_cash_form(session, &account, posted.ledger(), direction, &choices, input)
    };
    respond_to_payment_form(&posted, &account, result, (labels.paid, title), form).await
}

pub(super) async fn handle_reservation_form(Path(from): Path<String>, posted: PostedForm) -> PageResult {
    let (session, labels) = (&posted.session, &posted.session.messages().staff_pages);
    let result = send(&posted, &from, pick_payee, true).await;
    let form = |input: FormInput<'_>| render_payment_form(session, &from, posted.ledger(), true, input);
    respond_to_payment_form(&posted, &from, result, (labels.reserved_for, labels.reserve), form).await
}

/// Confirms a payment with the `template`, or shows its form again.
async fn respond_to_payment_form(
    posted: &PostedForm,
    from: &str,
    result: Result<(PaymentOrder, CommandOutcome), Error>,
    (template, title): (MessageTemplate, &str),
    form: impl FnOnce(FormInput<'_>) -> Html,
) -> PageResult {
    let (payment, outcome) = match result {
        Ok(sent) => sent,
        Err(error) => {
            let error = error.into_form_rejection()?;
            let position = agreements::render_spending_position(&posted.session, parse_path_id(from)?).await;
            let back = format!("/console/accounts/{from}");
            return rejected_page(posted, title, &back, error, |input| html! { (position) (form(input)) });
        }
    };
    let [from, to] = [payment.debit_account_id, payment.credit_account_id].map(show::name);
    let text = fill!(template, amount = show::money(payment.ledger, payment.amount), from, to);
    Ok(redirect_with_flash(
        &posted.session,
        &transfer_url(payment.id),
        &confirmation_message(&outcome, &text),
    ))
}

pub(super) async fn transfer_page(session: Session, Path(raw_id): Path<String>) -> PageResult {
    let started_at = Instant::now();
    let labels = &session.messages().staff_pages;
    let number = parse_path_id(&raw_id)?;
    let found = session.query_ledger(move |connection| {
        let Some(transfer) = connection.transfer(TransferId::new(number))? else { return Ok(None) };
        let reversal = find_reversal(connection, &transfer)?;
        let is_reservation = transfer.flags.contains(TransferFlags::PENDING);
        let state = is_reservation.then(|| reservation_state(connection, &transfer)).transpose()?;
        Ok(Some((transfer, reversal, state)))
    });
    let Some((transfer, reversal, state)) = found.await? else {
        return Err(Error::not_found(fill!(labels.no_payment, payment = raw_id)));
    };
    if let Some(id) = fen_book::mark::payment_id_of(&transfer) {
        let requester = render_requester(&session, id.get(), started_at).await;
        return super::payment::payment_page(&session, id, requester).await;
    }
    let purpose = session.query_customer_file(move |file| {
        let of_file =
            || payment_narrative(RemittanceStore::new(Some(file)).remittance_for_payment(&transfer), false);
        Ok(displayed_descriptions(Some(file), &[transfer]).pop().flatten().or_else(of_file))
    });
    let purpose = purpose.await.ok().flatten().flatten();
    let (details, requester) = tokio::join!(
        render_transfer_details(&session, &transfer, state),
        render_requester(&session, number, started_at)
    );
    let body = html! {
        (details)
        @if let Some(purpose) = purpose { p { (purpose) } }
        (requester)
        @if let Some(reversal) = &reversal { p { (labels.reversed_by) " " (show::transfer_link(reversal)) } }
        @if !transfer.flags.contains(TransferFlags::PENDING) {
            (render_toolbar(&[(format!("/console/transfers/{raw_id}/receipt.pdf"), session.messages().customer_pages.receipt_pdf)]))
        }
        @if state == Some("reserved") { (render_post_and_void_forms(&session, &raw_id)) }
        @if reversal.is_none() { (render_payment_reversal_form(&session, &transfer)) }
    };
    let title =
        if transfer.flags.contains(TransferFlags::PENDING) { labels.reservation } else { labels.payment };
    Ok(layout::page(&session, title, &body))
}

/// Renders the user who requested a payment. The lookup may scan far back in history, so the page does not
/// wait for it.
async fn render_requester(session: &Session, number: u128, started_at: Instant) -> Html {
    let lookup =
        session.cached_history_lookup(format!("requester of {number}"), started_at, move |connection| {
            Ok(connection.requested_by(vec![TransferId::new(number)])?.pop().flatten())
        });
    let lookup = lookup.await;
    html! {
        p #asker data-live=[lookup.refresh()] {
            (session.messages().staff_pages.requested_by) " "
            (lookup.value().map_or("…".to_owned(), |name| show::requester_name(name.as_deref())))
        }
    }
}

/// Renders the parties and the amount, and the `state` of a reservation.
async fn render_transfer_details(session: &Session, transfer: &Transfer, state: Option<&str>) -> Html {
    let labels = &session.messages().staff_pages;
    let (cash, _) = cash::internal_account_choices(session, transfer.ledger.get()).await;
    let rows = [
        (labels.amount, html! { (show::money(transfer.ledger.get(), transfer.amount.get())) }),
        (labels.from, cash::render_counterparty(transfer.debit_account_id, &cash)),
        (labels.to, cash::render_counterparty(transfer.credit_account_id, &cash)),
        state.map_or_else(
            || (labels.what, show::describe_transfer(transfer, &cash)),
            |state| (labels.state, show::status_badge(state)),
        ),
    ];
    let reference = transfer.user_data_128;
    html! {
        (render_key_metrics(&rows))
        p.quiet {
            (labels.id) " " (format_id(transfer.id.get())) ", " (format_timestamp(transfer.timestamp.get()))
            @if reference != 0 && fen_ledger::loan_posting(transfer).is_none() {
                ", " (labels.reference) " " (show::render_link(&format!("/console/search?q={}", format_id(reference)), &format_reference(reference)))
            }
        }
    }
}

/// Renders the form that reverses a payment. Loan events are reversed on the loan's page instead.
fn render_payment_reversal_form(session: &Session, transfer: &Transfer) -> Html {
    let labels = &session.messages().staff_pages;
    let is_plain = fen_ledger::loan_posting(transfer).is_none()
        && !transfer.flags.intersects(TransferFlags::PENDING.with(TransferFlags::VOID_PENDING_TRANSFER));
    let is_general_ledger = fen_book::voucher::is_general_ledger_entry(transfer);
    let permission = if is_general_ledger { Permission::PostToGeneralLedger } else { Permission::Pay };
    if !is_plain || !session.has_permission(permission) {
        return html! {};
    }
    let action = format!("/console/transfers/{}/reverse", format_id(transfer.id.get()));
    layout::render_post_form(session, &action, &html! { button.plain { (labels.reverse) } })
}

fn find_reservation(connection: &dyn Connection, number: u128) -> Result<Transfer, Error> {
    let found = payment::find_reservation(connection, number)?;
    let labels = &MessageCatalog::current().staff_pages;
    found.ok_or_else(|| Error::for_field("", fill!(labels.no_reservation, reservation = format_id(number))))
}

pub(super) async fn post_reservation(Path(raw_id): Path<String>, posted: PostedForm) -> PageResult {
    let labels = &posted.session.messages().staff_pages;
    run_transfer_form(&posted, &raw_id, move |books, form, number| {
        let reserved = find_reservation(books, number)?;
        let ledger = reserved.ledger.get();
        let minor = form.optional_amount("amount", ledger)?.unwrap_or(reserved.amount).get();
        let (paid, posting) = payment::build_post_transfer(number, minor);
        let (from, to) =
            (show::name(reserved.debit_account_id.get()), show::name(reserved.credit_account_id.get()));
        let mut message = fill!(labels.paid, amount = show::money(ledger, minor), from, to);
        let released = reserved.amount.get().saturating_sub(minor);
        if released > 0 {
            message = message + " " + &fill!(labels.rest_released, released = show::money(ledger, released));
        }
        Done::of(order::post_transfers(books, &[posting])?, transfer_url(paid), &message)
    })
    .await
}

pub(super) async fn void_reservation(Path(raw_id): Path<String>, posted: PostedForm) -> PageResult {
    let labels = &posted.session.messages().staff_pages;
    run_transfer_form(&posted, &raw_id, move |books, _form, number| {
        let reserved = find_reservation(books, number)?;
        let (_, release) = payment::build_void_transfer(number);
        let formatted_amount = show::money(reserved.ledger.get(), reserved.amount.get());
        let debit_account_id = show::name(reserved.debit_account_id.get());
        let message = fill!(labels.released_of, formatted_amount, debit_account_id);
        Done::of(order::post_transfers(books, &[release])?, transfer_url(number), &message)
    })
    .await
}

pub(super) async fn reverse_transfer(Path(raw_id): Path<String>, posted: PostedForm) -> PageResult {
    let labels = &posted.session.messages().staff_pages;
    run_transfer_form(&posted, &raw_id, move |books, _form, number| {
        let (paid, warnings) = find_transfer_to_reverse(books, number, None)?;
        let paid =
            paid.ok_or_else(|| Error::for_field("", fill!(labels.no_payment, payment = format_id(number))))?;
        let (reversal, outcome) = payment::reverse_whole_operation(books, &paid)?;
        let formatted_amount = show::money(paid.ledger.get(), paid.amount.get());
        let (from, to) = (show::name(paid.credit_account_id.get()), show::name(paid.debit_account_id.get()));
        let mut message = fill!(labels.payment_reversed, formatted_amount, from, to);
        if fen_book::voucher::is_voucher(&paid) {
            MessageCatalog::current().reports.voucher_reversed.clone_into(&mut message);
        }
        if !warnings.is_empty() {
            message = message + " " + &fill!(labels.payment_search_incomplete, warning = warnings.join("; "));
        }
        Done::of(outcome, transfer_url(reversal), &message)
    })
    .await
}

/// Runs an action on the transfer with this id.
async fn run_transfer_form(
    posted: &PostedForm,
    raw_id: &str,
    action: impl FnOnce(&dyn Connection, &PostedForm, u128) -> Result<Done, Error> + Send + 'static,
) -> PageResult {
    let number = parse_path_id(raw_id)?;
    run_form(posted, &transfer_url(number), move |books, form| action(books, form, number)).await
}
