//! Standing instructions of an account: recurring payments that run until they are cancelled.

use super::files::{self, acting_user, render_name_field_if_anonymous, with_payment_files};
use super::forms::{FormError, FormFieldKind, FormInput, PageResult, rejected_page, run_action};
use super::picker::pick_account;
use super::review;
use super::show::{self, parse_path_id};
use crate::error::Error;
use crate::i18n::{People, fill};
use crate::layout;
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use crate::table::{Cell, render_table};
use axum::extract::Path;
use fen_access::role::Permission;
use fen_book::AccountId;
use fen_book::payment_files::{Instruction, InstructionFilter};
use fen_payments::uploads::UploadDirectory;
use fen_terms::shown::currency;
use fen_terms::{Day, Period, PeriodUnit};
use fen_workflows::files::{PaymentFilesError, Recurrence};
use fen_workflows::formatting::{format_amount_for_input, format_id};
use fen_workflows::order::short_number_from_id;
use maud::{Html, html};
use serde_json::json;

/// Payment frequencies: the form value and the corresponding period.
const FREQUENCIES: [(&str, PeriodUnit, u16); 4] = [
    ("month", PeriodUnit::Month, 1),
    ("week", PeriodUnit::Week, 1),
    ("quarter", PeriodUnit::Month, 3),
    ("year", PeriodUnit::Month, 12),
];

fn frequency_label(labels: &People, name: &str) -> &'static str {
    match name {
        "week" => labels.every_week,
        "quarter" => labels.every_quarter,
        "year" => labels.every_year,
        _ => labels.every_month,
    }
}

/// Returns whether the user may create standing instructions in this console.
pub(super) fn may_create_standing_instructions(session: &Session) -> bool {
    session.has_permission(Permission::SubmitPaymentFiles) && session.backend_host.files_directory().is_some()
}

/// Returns the active standing instructions of an account, or none if they cannot be read.
pub(super) async fn active_instructions(session: &Session, account: AccountId) -> Vec<Instruction> {
    if !session.has_permission(Permission::ReadPaymentFiles) {
        return Vec::new();
    }
    let listing =
        session.query_ledger(|books| books.standing(InstructionFilter::All)).await.unwrap_or_default();
    let is_open = |instruction: &Instruction| {
        instruction.cancelled_by.is_empty() && instruction.next_after(listing.begun).is_some()
    };
    listing
        .found
        .iter()
        .filter(|instruction| instruction.debit_account_id == account && is_open(instruction))
        .cloned()
        .collect()
}

pub(super) fn instructions_table(session: &Session, instructions: &[Instruction]) -> Html {
    let (labels, staff) = (&session.messages().customer_pages, &session.messages().staff_pages);
    if instructions.is_empty() {
        return html! {};
    }
    let row = |instruction: &Instruction| {
        let amount = instruction.amount.map(|amount| show::money(instruction.ledger.get(), amount.get()));
        let period = FREQUENCIES
            .iter()
            .find(|(_, unit, every)| instruction.every == Period { unit: *unit, every: *every });
        let cancel = html! {
            input type="hidden" name="name" value=(instruction.name);
            (render_name_field_if_anonymous(session))
            button.plain { (labels.cancel) }
        };
        let action =
            format!("/console/accounts/{}/standing/cancel", format_id(instruction.debit_account_id.get()));
        [
            Cell::text(staff.to, show::render_counterparty(instruction.credit_account_id)),
            Cell::number(staff.amount, amount.unwrap_or_default()),
            Cell::text(labels.frequency, period.map_or("", |(name, ..)| frequency_label(labels, name))),
            Cell::text(
                staff.first_day,
                show::render_date_cell(show::format_business_date(instruction.first_on)),
            ),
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
    let choices = FREQUENCIES.map(|(name, ..)| (name.to_owned(), frequency_label(labels, name).to_owned()));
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
) -> Result<(String, Recurrence), FormError> {
    let ledger = posted.ledger();
    let amount = posted.amount("amount", ledger)?.get();
    let name = format!("SI-{}", short_number_from_id(posted.id().unwrap_or_default()));
    let header = json!({"message_id": name, "initiator": "console"});
    let item = json!({"id": name, "act": "transfer", "debit_account": from.to_string(), "credit_account": to.to_string(),
        "amount": format_amount_for_input(ledger, amount), "currency": currency(ledger), "remittance": posted.field_text("purpose")});
    let frequency =
        FREQUENCIES.iter().find(|(name, ..)| *name == posted.field_text("every")).unwrap_or(&FREQUENCIES[0]);
    let recurring = Recurrence {
        interval: Period { unit: frequency.1, every: frequency.2 },
        start_date: posted.optional("from", PostedForm::date)?,
        end_date: posted.optional("until", PostedForm::date)?,
        created_by: acting_user(posted),
    };
    Ok((format!("{header}\n{item}\n"), recurring))
}

pub(super) async fn create_standing_order(Path(account): Path<String>, posted: PostedForm) -> PageResult {
    let (session, labels) = (&posted.session, &posted.session.messages().customer_pages);
    let (from, name) = (parse_path_id(&account)?, posted.id()?);
    let back_url = format!("/console/accounts/{}", format_id(from));
    let back = back_url.clone();
    let parsed = run_action(&posted, move |books, form| {
        let to = pick_account(books, form, "to", Some(form.ledger()), &[])?.id;
        let (text, recurring) = build_standing_order_item(form, from, to.get())?;
        let (staff, amount) = (&form.session.messages().staff_pages, form.amount("amount", form.ledger())?);
        let facts = html! {
            p.request {
                b { (labels.standing_new) } " · " (show::money(form.ledger(), amount.get())) " " (frequency_label(labels, form.field_text("every")))
                " · " (staff.from) " " (show::account_with_holder(AccountId::new(from))) " · " (staff.to) " " (show::account_with_holder(to))
            }
            @for (label, day) in [(staff.first_day, recurring.start_date), (staff.last_day, recurring.end_date)] {
                @if let Some(day) = day { p { (label) " " (day) } }
            }
        };
        review::confirm(form, &back, &facts, Html::default)?;
        Ok((to.get(), (text, recurring)))
    })
    .await?;
    let reject = async |invalid: &FormError| {
        let payer = show::render_holder_and_balance(session, from).await;
        Ok(rejected_page(&posted, labels.standing_new, &back_url, invalid, |input| {
            html! { (payer) (render_standing_order_form(session, &account, posted.ledger(), input)) }
        }))
    };
    let (to, (text, recurring)) = match parsed {
        Ok(parsed) => parsed,
        Err(invalid) => return reject(&invalid).await,
    };
    let directory = files::files_directory(session)?;
    let import_rules = files::load_payment_file_rules(&directory, "")
        .map_err(|invalid| Error::bad_request(invalid.message))?;
    let uploads = UploadDirectory::in_dir(&directory);
    let from_day = recurring.start_date.map(|day: Day| day.to_string());
    let result = with_payment_files(session, directory, move |bank| {
        let path = uploads.store(name, text.as_bytes());
        let path = path.map_err(|error| {
            PaymentFilesError::Store(fen_payments::file_store::FileStoreError::Io(uploads.path(name), error))
        })?;
        let result = bank.create_standing_instructions(&path, &import_rules, &recurring);
        // If removal fails, the upload is cleaned up later.
        drop(uploads.remove(name));
        result
    });
    match result.await? {
        Ok(result) => match result.rejected.first() {
            None => {
                let confirmation = fill!(labels.standing_created, to = show::name(to));
                Ok(redirect_with_flash(
                    session,
                    &back_url,
                    &format!("{confirmation} {}", from_day.unwrap_or_default()),
                ))
            }
            Some((_, reason)) => reject(&FormError::for_field("", reason.clone())).await,
        },
        Err(error) => reject(&FormError::for_field("", error.to_string())).await,
    }
}

pub(super) async fn cancel_standing_order(Path(account): Path<String>, posted: PostedForm) -> PageResult {
    let (session, labels) = (&posted.session, &posted.session.messages().customer_pages);
    let (name, by, directory) =
        (posted.field_text("name").to_owned(), acting_user(&posted), files::files_directory(session)?);
    let cancelled =
        with_payment_files(session, directory, move |bank| bank.cancel_standing_instruction(&name, &by))
            .await?;
    let back_url = format!("/console/accounts/{}", format_id(parse_path_id(&account)?));
    match cancelled {
        Ok(_) => Ok(redirect_with_flash(session, &back_url, labels.standing_cancelled)),
        Err(error) => {
            let error = FormError::for_field("", error.to_string());
            Ok(rejected_page(&posted, labels.standing_instructions, &back_url, &error, |_| html! {}))
        }
    }
}
