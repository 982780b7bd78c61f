//! Standing instructions of an account: recurring payments that run until they are cancelled.

use super::files::{self, acting_user, render_name_field_if_anonymous, with_payment_files};
use super::forms::{FormFieldKind, FormInput, PageResult, rejected_page, run_action};
use super::picker::pick_account;
use super::review;
use super::show::{self, parse_path_id};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout::{self, render_error};
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use crate::table::{Cell, render_table};
use axum::extract::Path;
use fen_access::role::Permission;
use fen_book::AccountId;
use fen_book::payment_files::{Instruction, InstructionFilter};
use fen_connection::Connection;
use fen_terms::shown::currency;
use fen_terms::{Period, PeriodUnit};
use fen_workflows::files::{PaymentFiles, Recurrence};
use fen_workflows::formatting::{format_amount_for_input, format_id};
use fen_workflows::order::short_number_from_id;
use fen_workflows::state::missed_standing_payments;
use maud::{Html, html};
use serde_json::json;

/// Returns the payment frequencies: the form's value, the label and the period. The first is the default.
fn frequencies() -> [(&'static str, &'static str, Period); 4] {
    let labels = &MessageCatalog::current().customer_pages;
    [
        ("month", labels.every_month, Period { unit: PeriodUnit::Month, every: 1 }),
        ("week", labels.every_week, Period { unit: PeriodUnit::Week, every: 1 }),
        ("quarter", labels.every_quarter, Period { unit: PeriodUnit::Month, every: 3 }),
        ("year", labels.every_year, Period { unit: PeriodUnit::Month, every: 12 }),
    ]
}

fn frequency_label(period: Period) -> &'static str {
    frequencies().into_iter().find(|known| known.2 == period).map_or("", |known| known.1)
}

/// Returns whether the user may create standing instructions in this console.
pub(super) fn may_create_standing_instructions(session: &Session) -> bool {
    session.has_permission(Permission::SubmitPaymentFiles) && session.backend_host.files_directory().is_some()
}

/// Renders an account's active standing instructions, and the payments that its instructions failed to make.
pub(super) async fn render_instructions(session: &Session, account: AccountId) -> Html {
    if !session.has_permission(Permission::ReadPaymentFiles) {
        return html! {};
    }
    let found = session.query_ledger(move |books| {
        let mut listing = books.standing(InstructionFilter::OfPayer(account))?;
        listing.found.retain(|instruction| instruction.cancelled_by.is_empty());
        let missed = missed_standing_payments(books, &listing.found, listing.begun)?;
        listing.found.retain(|instruction| instruction.next_after(listing.begun).is_some());
        Ok((listing.found, missed))
    });
    let (active, missed) = match found.await {
        Ok(found) => found,
        Err(error) => return show::unavailable_section(&error),
    };
    html! {
        @for (instruction, day) in &missed {
            @let amount = show::money(instruction.ledger.get(), instruction.amount.unwrap_or_default().get());
            @let to = show::name(instruction.credit_account_id.get());
            (render_error(fill!(session.messages().customer_pages.standing_missed, day, amount, to)))
        }
        (instructions_table(session, &active))
    }
}

fn instructions_table(session: &Session, instructions: &[Instruction]) -> Html {
    let (labels, staff) = (&session.messages().customer_pages, &session.messages().staff_pages);
    if instructions.is_empty() {
        return html! {};
    }
    let row = |instruction: &Instruction| {
        let amount = instruction.amount.map(|amount| show::money(instruction.ledger.get(), amount.get()));

        let cancel = html! {
            input type="hidden" name="name" value=(instruction.name);
            (render_name_field_if_anonymous(session))
            button.plain { (labels.cancel) }
        };
        let action =
            format!("/console/accounts/{}/standing/cancel", format_id(instruction.debit_account_id.get()));
        [
            Cell::text(staff.id, &instruction.name),
            Cell::text(staff.to, show::render_counterparty(instruction.credit_account_id)),
            Cell::number(staff.amount, amount.unwrap_or_default()),
            Cell::text(labels.frequency, frequency_label(instruction.every)),
            Cell::date(staff.first_day, show::format_business_date(instruction.first_on)),
            Cell::text(
                staff.action,
                html! { @if may_create_standing_instructions(session) { (layout::render_post_form(session, &action, &cancel)) } },
            ),
        ]
    };
    html! { h2 { (labels.standing_instructions) } (render_table(instructions.iter().map(row))) }
}

pub(super) fn render_standing_order_form(
    session: &Session,
    account: &str,
    ledger: u32,
    input: FormInput<'_>,
) -> Html {
    let (labels, staff) = (&session.messages().customer_pages, &session.messages().staff_pages);
    let choices = frequencies().map(|(name, label, _)| (name.to_owned(), label.to_owned()));
    let fields = html! {
        input type="hidden" name="ledger" value=(ledger);
        (input.render_required_field(labels.payee, "to", FormFieldKind::Text, ""))
        (input.render_required_field(staff.amount, "amount", FormFieldKind::Amount(ledger), ""))
        (input.render_optional_field(labels.purpose, "purpose", FormFieldKind::Text, ""))
        (input.render_select(labels.frequency, "every", &choices, "month"))
        (input.render_optional_field(labels.first_payment, "from", FormFieldKind::Date, ""))
        (input.render_optional_field(labels.last_payment, "until", FormFieldKind::Date, ""))
        (render_name_field_if_anonymous(session))
        button { (labels.standing_create) }
    };
    layout::render_post_form(session, &format!("/console/accounts/{account}/standing"), &fields)
}

/// Builds the instruction as a payment file item, together with its recurrence.
fn build_standing_order_item(
    posted: &PostedForm,
    from: u128,
    to: u128,
) -> Result<(String, Recurrence), Error> {
    let ledger = posted.ledger();
    let amount = posted.amount("amount", ledger)?.get();
    let name = format!("SI-{}", short_number_from_id(posted.id().unwrap_or_default()));
    let header = json!({"message_id": name, "initiator": "console"});
    let item = json!({"id": name, "act": "transfer", "debit_account": from.to_string(), "credit_account": to.to_string(),
        "amount": format_amount_for_input(ledger, amount), "currency": currency(ledger), "remittance": posted.field_text("purpose")});

    let recurring = Recurrence {
        interval: posted.choice("every", &frequencies(), |known| known.0).unwrap_or(frequencies()[0]).2,
        start_date: posted.optional("from", PostedForm::date)?,
        end_date: posted.optional("until", PostedForm::date)?,
        created_by: acting_user(posted),
    };
    Ok((format!("{header}\n{item}\n"), recurring))
}

/// Has the instruction reviewed, and creates it.
fn create(books: &dyn Connection, form: &PostedForm, from: u128, back: &str) -> PageResult {
    let (labels, staff) = (&form.session.messages().customer_pages, &form.session.messages().staff_pages);
    let to = pick_account(books, form, "to", Some(form.ledger()), &[])?.id;
    let (text, recurring) = build_standing_order_item(form, from, to.get())?;
    let facts = html! {
        p.request {
            b { (labels.standing_new) } " · " (show::money(form.ledger(), form.amount("amount", form.ledger())?.get()))
            " " (frequency_label(recurring.interval))
            " · " (staff.from) " " (show::account_with_holder(AccountId::new(from)))
            " · " (staff.to) " " (show::account_with_holder(to))
        }
        @for (label, day) in [(staff.first_day, recurring.start_date), (staff.last_day, recurring.end_date)] {
            @if let Some(day) = day { p { (label) " " (day) } }
        }
    };
    review::confirm(form, back, &facts, Html::default)?;
    let directory = files::files_directory(&form.session)?;
    let rules = files::load_payment_file_rules(&directory, "")?;
    let mut summary = files::with_upload(&directory, (form.id()?, text.as_bytes()), false, |path| {
        PaymentFiles::new(books, directory.clone(), form.session.customer_file.clone())
            .create_standing_instructions(path, &rules, &recurring)
    })?;
    if let Some((_, detail)) = summary.rejected.pop() {
        return Err(Error::for_field("", labels.standing_rejected).with_detail(&detail));
    }
    Ok(redirect_with_flash(&form.session, back, &fill!(labels.standing_created, to = show::name(to.get()))))
}

pub(super) async fn create_standing_order(Path(account): Path<String>, posted: PostedForm) -> PageResult {
    let (session, from) = (&posted.session, parse_path_id(&account)?);
    let back = format!("/console/accounts/{}", format_id(from));
    let (page, title) = (back.clone(), session.messages().customer_pages.standing_new);
    let result = run_action(&posted, move |books, form| create(books, form, from, &page)).await;
    result.or_else(|error| {
        rejected_page(&posted, title, &back, error, |input| {
            render_standing_order_form(session, &account, posted.ledger(), input)
        })
    })
}

pub(super) async fn cancel_standing_order(Path(account): Path<String>, posted: PostedForm) -> PageResult {
    let (session, labels) = (&posted.session, &posted.session.messages().customer_pages);
    let (name, by, directory) =
        (posted.field_text("name").to_owned(), acting_user(&posted), files::files_directory(session)?);
    let back = format!("/console/accounts/{}", format_id(parse_path_id(&account)?));
    let facts = html! { p.request { b { (labels.cancel) } " · " (labels.standing_instructions) " " (name) } };
    review::confirm(&posted, &back, &facts, Html::default)?;
    with_payment_files(session, directory, move |bank| bank.cancel_standing_instruction(&name, &by)).await?;
    Ok(redirect_with_flash(session, &back, labels.standing_cancelled))
}
