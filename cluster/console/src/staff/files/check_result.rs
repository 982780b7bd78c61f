//! The result page of a file check: the findings of `fen batch check`, and the form that submits the file.

use crate::components::is_blank;
use crate::i18n::{MessageTemplate, Staff, file_problem, fill};
use crate::layout::{self, render_key_metrics, render_success, render_warning};
use crate::posted::PostedForm;
use crate::staff::show;
use crate::table::{Cell, render_table};
use fen_payments::reason::ItemError;
use fen_payments::repeats::{DuplicateItem, NonDuplicatePayment};
use fen_payments::values::{currency_code, format_money};
use fen_terms::shown::{count, decimal};
use fen_workflows::files::FileCheckResult;
use maud::{Html, html};

pub(super) fn render_payment_file_check_page(
    posted: &PostedForm,
    check: &FileCheckResult,
    upload: u128,
    payee_check: &Html,
) -> Html {
    let strings = &posted.session.messages().staff_pages;
    let (checked, file) = (&check.inspection.validation_summary, &check.inspection.registry_record);
    let [transfers, disbursements, repayments] = checked.action_counts;
    let metrics = [
        (strings.message_id, html! { (file.message_id) }),
        (strings.items, html! { (count(checked.item_count)) }),
        (
            strings.sum,
            html! { @for (index, (sum, currency)) in checked.formatted_totals().enumerate() {
                @if index > 0 { br; }
                (decimal(&sum)) " " small { (currency) }
            } },
        ),
    ];
    let kinds = [
        (strings.payments, transfers),
        (strings.disbursements, disbursements),
        (strings.repayments, repayments),
    ];
    let kinds = kinds.into_iter().filter(|(_, items)| *items > 0);
    let metrics: Vec<(&str, Html)> =
        metrics.into_iter().chain(kinds.map(|(name, items)| (name, html! { (count(items)) }))).collect();
    html! {
        p.quiet { (file.format) }
        (render_key_metrics(&metrics))
        @if !check.needs_review() && is_blank(payee_check) { (render_success(strings.no_errors)) }
        (render_warnings(strings, check))
        (payee_check)
        (render_item_errors(strings, checked.invalid_item_count, strings.rejected_as_invalid, &checked.error_samples))
        (render_item_errors(strings, check.rejections.count, strings.rejected_by_ledger, &check.rejections.examples))
        (render_duplicate_items(strings, check))
        (render_submit_form(posted, check, upload))
    }
}

/// Renders warnings about behaviour that the user may not expect.
fn render_warnings(strings: &Staff, check: &FileCheckResult) -> Html {
    let (inspection, file) = (&check.inspection, &check.inspection.registry_record);
    let mut notes: Vec<String> = Vec::new();
    if let Some(state) = check.existing_state {
        notes.push(fill!(strings.was_submitted, state = show::localized_ledger_term(state.name())));
    }
    if file.needs_release {
        notes.push(strings.needs_approval.to_owned());
    }
    let first_on = file.first_on.day().filter(|day| *day > check.today);
    notes.extend(first_on.map(|day| fill!(strings.earliest_date, day)));
    notes.extend(inspection.initial_business_date.map(|day| fill!(strings.ledger_starts_on, day)));
    notes.extend(check.rescheduled_items.iter().map(|moved| match moved.booked_on {
        Some(day) => fill!(
            strings.booked_instead,
            items = count(moved.item_count),
            requested_on = moved.requested_on,
            day,
            reason = show::localized_ledger_term(moved.reason.description())
        ),
        None => fill!(
            strings.rejected_for_day,
            items = count(moved.item_count),
            requested_on = moved.requested_on,
            reason = show::localized_ledger_term(moved.reason.description())
        ),
    }));
    if !inspection.validation_summary.duplicate_hashes.is_empty() {
        notes.push(fill!(
            strings.duplicate_ids,
            duplicates = inspection.validation_summary.duplicate_hashes.len()
        ));
    }
    html! {
        @if !notes.is_empty() { (render_warning(html! { @for note in &notes { p { (note) } } })) }
    }
}

fn render_item_errors(
    strings: &Staff,
    total: u64,
    title: MessageTemplate,
    listed: &[(u64, String, ItemError)],
) -> Html {
    if total == 0 {
        return html! {};
    }
    let row = |(position, id, error): &(u64, String, ItemError)| {
        [
            Cell::number(strings.item, position),
            Cell::text(strings.id, id),
            Cell::text(strings.audit_reason, file_problem(&error.message, error.reason)),
        ]
    };
    html! {
        h2 { (fill!(title, count = count(total))) }
        (render_table(listed.iter().map(row)))
    }
}

fn render_duplicate_items(strings: &Staff, check: &FileCheckResult) -> Html {
    if check.duplicates.count == 0 {
        return html! {};
    }
    let item = |position: u64, id: &str, amount: u128, ledger: u32| {
        vec![
            Cell::number(strings.item, position),
            Cell::text(strings.id, id),
            Cell::number(
                strings.amount,
                format!("{} {}", format_money(amount, ledger), currency_code(ledger)),
            ),
        ]
    };
    let row = |repeat: &DuplicateItem| {
        let mut row = item(repeat.position, &repeat.id, repeat.amount, repeat.ledger);
        row.push(Cell::text(strings.earlier_file, &repeat.earlier_message_id));
        row
    };
    let new = |new: &NonDuplicatePayment| item(new.position, &new.id, new.amount, new.ledger);
    html! {
        h2 { (fill!(strings.paid_before, repeats = count(check.duplicates.count))) }
        (render_table(check.duplicates.samples.iter().map(row)))
        @if check.duplicates.new_count > 0 {
            h2 { (fill!(strings.new_items, new_count = count(check.duplicates.new_count))) }
            (render_table(check.duplicates.new_samples.iter().map(new)))
        }
    }
}

fn render_submit_form(posted: &PostedForm, check: &FileCheckResult, upload: u128) -> Html {
    let strings = &posted.session.messages().staff_pages;
    let fields = html! {
        input type="hidden" name="upload" value=(format!("{upload:x}"));
        @for name in ["rules", "message_id"] { input type="hidden" name=(name) value=(posted.field_text(name)); }
        (super::render_name_field_if_anonymous(&posted.session))
        @if check.duplicates.count > 0 {
            @if check.duplicates.new_count > 0 {
                label.line {
                    input type="radio" name="repeats" value="new" required;
                    span { (fill!(strings.pay_only_new, new_count = count(check.duplicates.new_count))) }
                }
            }
            label.line { input type="radio" name="repeats" value="pay" required; span { (strings.pay_again) } }
        }
        button { (strings.submit_file) }
    };
    layout::render_post_form(&posted.session, "/console/files/submit", &fields)
}
