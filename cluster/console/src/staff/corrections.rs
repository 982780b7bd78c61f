//! Corrects an error of the bank on many loans. The review and the result list the effect on each loan.

use super::forms::{FormFieldKind, FormInput, PageResult, rejected_page, run_action};
use super::{fields, review, show};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill, status_message};
use crate::layout;
use crate::named::Named;
use crate::posted::PostedForm;
use crate::session::Session;
use crate::table::{Cell, render_table};
use axum::extract::Path;
use fen_access::role::Permission;
use fen_book::{LoanNumber, ProductNumber};
use fen_connection::Connection;
use fen_terms::shown::{currency, money};
use fen_workflows::correction::{self, CorrectedLoan, Correction, Mistake, Outcome, Selection};
use fen_workflows::order::short_number_from_id;
use maud::{Html, html};
use std::num::NonZeroU64;

const CORRECTIONS_PATH: &str = "/console/corrections";

#[derive(Clone, Copy, PartialEq, Eq)]
enum CorrectionForm {
    Rate,
    Fee,
    Payment,
    Undo,
}

impl Named for CorrectionForm {
    fn entries() -> Vec<(Self, &'static str, &'static str)> {
        let strings = &MessageCatalog::current().loan_servicing;
        vec![
            (Self::Rate, "rate", strings.wrong_rate),
            (Self::Fee, "fee", strings.wrong_fee),
            (Self::Payment, "payment", strings.wrong_payment),
            (Self::Undo, "undo", strings.wrong_correction),
        ]
    }
}

pub(super) async fn corrections_page(session: Session) -> Html {
    let strings = &session.messages().loan_servicing;
    let action = |kind: CorrectionForm| {
        layout::render_action(kind.title(), &render_form(&session, kind, FormInput::default()))
    };
    let actions = layout::render_action_row(&html! { @for kind in CorrectionForm::all() { (action(kind)) } });
    layout::render_page(
        &session,
        strings.corrections,
        &html! { p.quiet { (strings.corrections_help) } (actions) },
    )
}

fn render_form(session: &Session, kind: CorrectionForm, input: FormInput<'_>) -> Html {
    use FormFieldKind::{Date, Decimal, Integer, Text};
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().loan_servicing);
    let required = |label, name, kind| input.render_required_field(label, name, kind, "");
    let optional = |label, name, kind| input.render_optional_field(label, name, kind, "");

    let fields = html! {
        @match kind {
            CorrectionForm::Rate => {
                (input.render_rate_fields("year", true))
                (required(staff.from_day, "on", Date))
            },
            CorrectionForm::Fee => { (required(staff.amount, "amount", Decimal)) (required(staff.day, "on", Date)) },
            CorrectionForm::Payment => {
                (required(strings.repayment_id, "event", Text))
                (optional(strings.right_loan, "loan", Text))
                (optional(strings.right_date, "on", Date))
            },
            CorrectionForm::Undo => (required(strings.correction_number, "number", Integer)),
        }
        @if kind != CorrectionForm::Payment { fieldset {
            legend { (strings.affected_loans) }
            (optional(staff.loans, "loans", Text))
            (optional(staff.product, "product", Text))
            (optional(session.messages().debt_collection.branch, "branch", Text))
            (optional(strings.disbursed_from, "from", Date))
            (optional(strings.disbursed_to, "to", Date))
        } }
        button { (strings.preview_correction) }
    };
    layout::render_post_form(session, &format!("{CORRECTIONS_PATH}/{}", kind.name()), &fields)
}

fn parse_correction(form: &PostedForm, kind: CorrectionForm) -> Result<Correction, Error> {
    let mistake = match kind {
        CorrectionForm::Rate => Mistake::Rate { rate: form.rate("rate")?, from: form.date("on")? },
        CorrectionForm::Fee => {
            Mistake::Fee { amount: form.field_text("amount").to_owned(), on: form.date("on")? }
        }
        CorrectionForm::Payment => Mistake::Payment {
            event: form.object_id("event")?,
            loan: form.optional("loan", PostedForm::object_id)?.map(LoanNumber),
            on: form.optional("on", PostedForm::date)?,
        },
        CorrectionForm::Undo => Mistake::Correction(form.count("number")?),
    };
    let loans = Selection {
        loans: form.list("loans", fields::parse_id, LoanNumber)?,
        product: form.optional("product", PostedForm::object_id)?.map(ProductNumber),
        branch: Some(form.field_text("branch").to_owned()).filter(|branch| !branch.is_empty()),
        disbursed_from: form.optional("from", PostedForm::date)?,
        disbursed_to: form.optional("to", PostedForm::date)?,
    };
    Ok(Correction { loans, mistake })
}

fn render_effects(loans: &[CorrectedLoan]) -> Html {
    let (staff, strings) =
        (&MessageCatalog::current().staff_pages, &MessageCatalog::current().loan_servicing);
    render_table(loans.iter().map(|loan| {
        let amount = |column, minor| {
            Cell::amount(column, format!("{} {}", money(loan.ledger, minor), currency(loan.ledger)))
        };
        let outcome = match &loan.outcome {
            Outcome::Ready => strings.will_be_corrected.to_owned(),
            Outcome::Posted | Outcome::AlreadyPosted => staff.done.to_owned(),
            Outcome::Proposed(_) => staff.awaits_approval.to_owned(),
            Outcome::Rejected(status) => {
                format!("{} {}", staff.not_done, status_message(status))
            }
        };
        [
            Cell::text(staff.loan, show::loan_link(loan.loan)),
            Cell::text(staff.account, show::account_with_holder(loan.account)),
            amount(strings.interest_change, loan.interest),
            amount(strings.charges_change, loan.charges),
            amount(strings.refund, loan.refund),
            Cell::text(staff.outcome, outcome),
        ]
    }))
}

/// Has the preview reviewed, posts the correction, and renders its result.
fn correct(books: &dyn Connection, form: &PostedForm, kind: CorrectionForm) -> Result<Html, Error> {
    let (strings, correction) = (&MessageCatalog::current().loan_servicing, parse_correction(form, kind)?);
    let preview = correction::preview(books, &correction)?;
    if preview.is_empty() {
        return Err(Error::for_field("", MessageCatalog::current().debt_collection.none_match));
    }
    let facts = html! { p.request { b { (kind.title()) } } (render_effects(&preview)) };
    let needs_approval =
        !form.session.has_permission(Permission::ActAlone) && form.session.cluster_client.is_some();
    let notice = strings.correction_needs_approval;
    review::confirm(
        form,
        CORRECTIONS_PATH,
        &facts,
        || html! { @if needs_approval { (review::render_warning(notice)) } },
    )?;
    // The form's id gives the number, so a resubmission completes the same correction.
    let number = u64::try_from(short_number_from_id(form.id()?))
        .ok()
        .and_then(NonZeroU64::new)
        .unwrap_or(NonZeroU64::MAX);
    let results = correction::post(books, &correction, number)?;
    form.mark_processed();
    form.session.memory.totals.invalidate_for_user(&form.session.principal);
    Ok(
        html! { p.message role="status" { (fill!(strings.correction_result, number)) } (render_effects(&results)) },
    )
}

pub(super) async fn submit(Path(name): Path<String>, posted: PostedForm) -> PageResult {
    let (session, kind) = (&posted.session, CorrectionForm::from_name(&name)?);
    if let Some(page) = posted.response_if_already_processed(CORRECTIONS_PATH)? {
        return Ok(page);
    }
    let result = run_action(&posted, move |books, form| correct(books, form, kind)).await;
    result.map(|body| layout::page(session, kind.title(), &body)).or_else(|error| {
        rejected_page(&posted, kind.title(), CORRECTIONS_PATH, error, |input| {
            render_form(session, kind, input)
        })
    })
}
