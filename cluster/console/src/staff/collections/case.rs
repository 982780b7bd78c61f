//! The collection case of one loan: contact details, contact notes, promises to pay and the responsible officer.

use super::promise_state_badge;
use crate::components::{render_labelled_values, render_toolbar};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout::{self, render_key_metrics};
use crate::named::Named;
use crate::posted::{PostedForm, redirect_with_flash};
use crate::session::Session;
use crate::staff::customer_changes::{self, render_request_id_field};
use crate::staff::forms::{
    Done, FormFieldKind, FormInput, PageResult, check_outcome, rejected_page, run_action, run_form,
    run_setting_form,
};
use crate::staff::show::{self, parse_path_id};
use crate::table::{Cell, render_table};
use axum::extract::Path;
use fen_access::Operation;
use fen_access::role::Permission;
use fen_customers::{ContactNote, CustomerDetails, CustomerRequest, DetailField};
use fen_json::collections::{CollectionCase, PaymentPromise};
use fen_ledger::LoanNumber;
use fen_terms::shown::money;
use fen_workflows::collections;
use fen_workflows::formatting::{format_amount_for_input, format_id};
use maud::{Html, html};

/// The actions on a case.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum CollectionCaseForm {
    AddContactNote,
    RecordPromiseToPay,
    AssignCollector,
}

impl Named for CollectionCaseForm {
    fn entries() -> Vec<(Self, &'static str, &'static str)> {
        let strings = &MessageCatalog::current().debt_collection;
        vec![
            (Self::AddContactNote, "note", strings.add_note),
            (Self::RecordPromiseToPay, "promise", strings.record_promise),
            (Self::AssignCollector, "assign", strings.assign),
        ]
    }
}

impl CollectionCaseForm {
    fn is_offered(self, session: &Session) -> bool {
        match self {
            Self::AddContactNote => {
                session.customer_file.is_some() && session.has_permission(Permission::OpenAccounts)
            }
            Self::RecordPromiseToPay => session.has_permission(Operation::PromiseToPay.permission()),
            Self::AssignCollector => session.has_permission(Operation::AssignLoan.permission()),
        }
    }
}

async fn load(session: &Session, loan_param: &str) -> Result<CollectionCase, Error> {
    let loan = parse_path_id(loan_param)?;
    let found =
        session.query_ledger(move |books| collections::find_collection_case(books, LoanNumber(loan))).await?;
    found.ok_or_else(|| Error::not_found(fill!(session.messages().staff_pages.no_loan, loan = loan_param)))
}

pub(super) async fn case_page(session: Session, Path(loan_param): Path<String>) -> PageResult {
    let (staff, people, strings) = (
        &session.messages().staff_pages,
        &session.messages().customer_pages,
        &session.messages().debt_collection,
    );
    let case = load(&session, &loan_param).await?;
    let (customer, loan) = (collections::borrower_customer_number(&case), format_id(case.loan_id.0));
    let found = session.customer_details(customer).await;
    let missing = found.as_ref().err().map(show::unavailable_section);
    let details = found.ok().flatten().unwrap_or_default();
    let number = LoanNumber(parse_path_id(&loan_param)?);
    let found_loan = session.query_ledger(move |books| books.loan(number)).await?;
    let mut metrics = vec![
        (staff.past_due, show::render_amount(case.ledger, case.overdue.0)),
        (staff.principal_owed, html! { (money(case.ledger, case.principal.0)) }),
    ];
    if let Some(day) = &case.next_due_on {
        let next = html! { (money(case.ledger, case.next_due.0)) " " small.day { (fill!(staff.on_day, due_on = day.0)) } };
        metrics.push((staff.next_due, next));
    }
    let contact = [
        (strings.borrower, show::customer_link(customer)),
        (people.phone, html! { (details.get(DetailField::Phone)) }),
        (people.address, html! { (details.get(DetailField::Address)) }),
        (staff.product, show::product_link(&case.product_id.0.to_string())),
        (strings.officer, html! { (case.officer) }),
        (strings.branch, html! { (case.branch) }),
        (strings.last_reminder, html! { @if let Some(day) = &case.reminded_on { (day.0) } }),
    ];
    let mut links = vec![(format!("/console/loans/{loan}"), strings.open_loan)];
    if case.overdue.0 > 0 {
        links.push((format!("/console/loans/{loan}/reminder.pdf"), people.reminder_pdf));
    }
    let offered = CollectionCaseForm::all().filter(|kind| kind.is_offered(&session));
    let body = html! {
        p.badges { (found_loan.as_ref().map_or_else(|| show::arrears_badge(case.days_past_due), show::loan_status_badge)) }
        @if let Some(missing) = missing { (missing) }
        (render_key_metrics(&metrics))
        (render_labelled_values(&contact))
        (render_toolbar(&links))
        (layout::render_action_row(&html! { @for (index, kind) in offered.enumerate() {
            details name="act" open[index == 0] { summary { (kind.title()) } (render_case_form(&session, &case, kind, FormInput::default())) }
        } }))
        h2 { (strings.promises) }
        (render_promises(&case))
        h2 { (strings.notes) }
        (render_contact_notes(&details))
    };
    Ok(layout::page(&session, &fill!(strings.case_of, loan), &body))
}

fn render_promises(case: &CollectionCase) -> Html {
    let (staff, strings) =
        (&MessageCatalog::current().staff_pages, &MessageCatalog::current().debt_collection);
    let row = |promise: &PaymentPromise| {
        [
            Cell::date(strings.promised_on, promise.made_on.0),
            Cell::date(strings.pay_by, promise.due_on.0),
            Cell::text(staff.state, promise_state_badge(promise)),
            Cell::number(staff.amount, money(case.ledger, promise.amount.0)),
            Cell::number(staff.paid_in_all, money(case.ledger, promise.paid.0)),
        ]
    };
    render_table(case.promises.iter().rev().map(row))
}

/// Renders the borrower's contact notes, including those on their other loans.
fn render_contact_notes(details: &CustomerDetails) -> Html {
    let (staff, strings) =
        (&MessageCatalog::current().staff_pages, &MessageCatalog::current().debt_collection);
    let row = |note: &ContactNote| {
        [
            Cell::date(staff.day, &note.contacted_on),
            Cell::text(strings.note, &note.text),
            Cell::text(staff.loan, show::loan_link(LoanNumber(note.loan_id))),
            Cell::text(staff.user, &note.author),
        ]
    };
    render_table(details.contact_notes().iter().map(row))
}

fn render_case_form(
    session: &Session,
    case: &CollectionCase,
    kind: CollectionCaseForm,
    input: FormInput<'_>,
) -> Html {
    let (staff, strings) = (&session.messages().staff_pages, &session.messages().debt_collection);
    let fields = match kind {
        CollectionCaseForm::AddContactNote => html! {
            (render_request_id_field(session))
            p.quiet { (strings.note_help) }
            div.full { (input.render_required_field(strings.note, "text", FormFieldKind::Text, "")) }
        },
        CollectionCaseForm::RecordPromiseToPay => html! {
            p.quiet { (strings.promise_help) }
            (input.render_required_field(staff.amount, "amount", FormFieldKind::Amount(case.ledger), &format_amount_for_input(case.ledger, case.overdue.0.unsigned_abs())))
            (input.render_required_field(strings.pay_by, "due_on", FormFieldKind::Date, ""))
        },
        CollectionCaseForm::AssignCollector => html! {
            (input.render_optional_field(strings.officer, "officer", FormFieldKind::Text, &case.officer))
            (input.render_optional_field(strings.branch, "branch", FormFieldKind::Text, &case.branch))
        },
    };
    let action = format!("/console/collections/{}/{}", format_id(case.loan_id.0), kind.name());
    layout::render_post_form(session, &action, &html! { (fields) button { (kind.title()) } })
}

pub(super) async fn submit(
    Path((loan_param, name)): Path<(String, String)>,
    posted: PostedForm,
) -> PageResult {
    let (session, strings) = (&posted.session, &posted.session.messages().debt_collection);
    let kind = CollectionCaseForm::from_name(&name)?;
    let case = load(session, &loan_param).await?;
    let back = format!("/console/collections/{}", format_id(case.loan_id.0));
    let (subject, page) = (case.clone(), back.clone());
    let result = match kind {
        CollectionCaseForm::AddContactNote => add_note(&posted, subject, &back).await,
        CollectionCaseForm::RecordPromiseToPay => {
            run_form(&posted, &back, move |books, form| {
                let (id, minor, day) =
                    (form.id()?, form.amount("amount", subject.ledger)?.get(), form.date("due_on")?);
                let outcome = collections::record_payment_promise(books, &subject, id, minor, day)?;
                Done::of(
                    outcome,
                    page,
                    &fill!(strings.promise_recorded, amount = show::money(subject.ledger, minor), day),
                )
            })
            .await
        }
        CollectionCaseForm::AssignCollector => {
            run_setting_form(&posted, &back, move |books, form| {
                let (officer, branch) = (form.field_text("officer"), form.field_text("branch"));
                check_outcome(collections::assign_loan_officer(
                    books,
                    &subject,
                    Some(officer),
                    Some(branch),
                )?)?;
                Ok(Done { page, message: strings.assigned.to_owned() })
            })
            .await
        }
    };
    result.or_else(|error| {
        rejected_page(&posted, kind.title(), &back, error, |input| {
            render_case_form(session, &case, kind, input)
        })
    })
}

async fn add_note(posted: &PostedForm, case: CollectionCase, back: &str) -> PageResult {
    let strings = &posted.session.messages().debt_collection;

    let change = run_action(posted, move |books, form| {
        let (author, text) = (&form.session.principal, form.field_text("text"));
        let change =
            collections::contact_note_change(books, &case, form.id()?, author, text).map_err(Error::from);
        change.map_err(|error| {
            if error.is_about("text") { Error::for_field("text", strings.note_missing) } else { error }
        })
    });
    let request = CustomerRequest::Change(vec![change.await?]);
    customer_changes::submit(posted, request).await?.ok_or_else(Error::page_not_found)?;
    Ok(redirect_with_flash(&posted.session, back, strings.note_added))
}
