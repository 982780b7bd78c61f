//! Form handling. A handler passes its action to [`run_form`], which has it reviewed, runs it and redirects to the next
//! page. A rejected form keeps its input, and the invalid field shows the reason.

use super::proposals::attach_reason_to_proposal;
use super::{review, show};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill};
use crate::layout::{self, render_error};
use crate::posted::{PostedForm, redirect_with_flash};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use fen_book::{Account, AccountId};
use fen_connection::Connection;
use fen_terms::Day;
use fen_terms::shown::currency;
use fen_workflows::formatting::format_id;
use fen_workflows::order::CommandOutcome;
use maud::{Html, html};

/// The result of a page or form handler.
pub(super) type PageResult = Result<Response, Error>;

/// Runs an action with a form's input on a blocking thread.
pub(super) async fn run_action<T: Send + 'static>(
    posted: &PostedForm,
    action: impl FnOnce(&dyn Connection, &PostedForm) -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let form = posted.clone();
    posted.session.query_ledger(move |books| Ok(action(books, &form))).await?
}

/// Like [`run_action`], for an action that the user reviews first. `back` is where they go instead of confirming.
pub(super) async fn run_reviewed_action<T: Send + 'static>(
    posted: &PostedForm,
    back: &str,
    action: impl FnOnce(&dyn Connection, &PostedForm) -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let back = back.to_owned();
    run_action(posted, move |books, form| {
        review::run_reviewed(books, form, &back, |books| action(books, form))?
    })
    .await
}

/// The result of a successful form.
pub(super) struct Done {
    /// The page to show next.
    pub(super) page: String,
    /// The confirmation at its top.
    pub(super) message: String,
}

impl Done {
    /// Confirms an outcome that succeeded now or earlier. Otherwise returns the ledger's reason.
    pub(super) fn of(outcome: CommandOutcome, page: impl Into<String>, message: &str) -> Result<Self, Error> {
        Ok(Self { page: page.into(), message: confirmation_message(&check_outcome(outcome)?, message) })
    }
}

/// Runs a form's reviewed action. Returns a redirect to the next page, or to the proposal if the action awaits approval and the form
/// has a reason for it.
pub(super) async fn run_form(
    posted: &PostedForm,
    back: &str,
    action: impl FnOnce(&dyn Connection, &PostedForm) -> Result<Done, Error> + Send + 'static,
) -> PageResult {
    let session = &posted.session;
    match run_reviewed_action(posted, back, action).await {
        Ok(done) => Ok(redirect_with_flash(session, &done.page, &done.message)),
        Err(error) => {
            // A voucher's narrative is also its reason.
            let reason = Some(posted.field_text("reason")).filter(|reason| !reason.is_empty());
            let reason = reason.unwrap_or(posted.field_text("narrative"));
            attach_reason_to_proposal(session, &error, reason).await.ok_or(error)
        }
    }
}

/// Like [`run_form`], for a setting. The ledger has no id for it, so an old form would undo a later change.
pub(super) async fn run_setting_form(
    posted: &PostedForm,
    back: &str,
    action: impl FnOnce(&dyn Connection, &PostedForm) -> Result<Done, Error> + Send + 'static,
) -> PageResult {
    if let Some(page) = posted.response_if_already_processed(back)? {
        return Ok(page);
    }
    run_form(posted, back, |books, form| action(books, form).inspect(|_| form.mark_processed())).await
}

/// Looks up an account that a form names in `field`.
pub(super) fn require_account(books: &dyn Connection, number: u128, field: &str) -> Result<Account, Error> {
    let strings = &MessageCatalog::current().staff_pages;
    let missing = || Error::for_field(field, fill!(strings.no_account, account = format_id(number)));
    books.account(AccountId::new(number))?.ok_or_else(missing)
}

/// Accepts an outcome that succeeded now or earlier. Otherwise returns the field that the ledger rejected and
/// the reason.
pub(super) fn check_outcome(outcome: CommandOutcome) -> Result<CommandOutcome, Error> {
    if outcome.is_success() { Ok(outcome) } else { Err(Error::for_status(&outcome.status)) }
}

/// Builds the confirmation message. For a resubmitted form, it adds that nothing was executed again.
pub(super) fn confirmation_message(outcome: &CommandOutcome, message: &str) -> String {
    if outcome.is_duplicate() {
        format!("{} {message}", MessageCatalog::current().staff_pages.already_processed)
    } else {
        message.to_owned()
    }
}

/// The input type of a field.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FormFieldKind {
    Text,
    /// An amount in a ledger's currency.
    Amount(u32),

    /// A decimal number, such as a rate, or an amount whose currency is in another field.
    Decimal,
    /// An integer.
    Integer,
    Date,
}

/// The contents of a form: either none yet, or the input of a rejected submission.
#[derive(Clone, Copy, Default)]
pub(super) struct FormInput<'a> {
    rejected_submission: Option<(&'a PostedForm, &'a Error)>,
}

impl<'a> FormInput<'a> {
    pub(super) fn rejected(posted: &'a PostedForm, error: &'a Error) -> Self {
        Self { rejected_submission: Some((posted, error)) }
    }

    /// Returns the submitted value of a field, or its initial value.
    pub(super) fn submitted_or_initial_value<'t>(&'t self, name: &str, initial: &'t str) -> &'t str {
        self.rejected_submission.map_or(initial, |(posted, _)| posted.field_text(name))
    }

    /// Returns the reason why a field was rejected.
    pub(super) fn error_for(&self, name: &str) -> Option<&'a str> {
        self.rejected_submission
            .filter(|(_, error)| error.is_about(name))
            .map(|(_, error)| error.message.as_str())
    }

    /// Renders the matches of an ambiguous field, if it has any. None is preselected.
    pub(super) fn render_choices(&self, name: &str, label: &str) -> Option<Html> {
        let field = self
            .rejected_submission?
            .1
            .field
            .as_ref()
            .filter(|field| field.name == name && !field.choices.is_empty())?;
        Some(html! { select name=(name) aria-label=(label) required aria-invalid="true" {
            option value="" { (MessageCatalog::current().staff_pages.choose) }
            @for (value, text) in &field.choices { option value=(value) { (text) } }
        } })
    }

    /// Renders a required field.
    pub(super) fn render_required_field(
        &self,
        label: &str,
        name: &str,
        kind: FormFieldKind,
        initial: &str,
    ) -> Html {
        self.render_input(label, name, kind, initial, true)
    }

    /// Renders an optional field.
    pub(super) fn render_optional_field(
        &self,
        label: &str,
        name: &str,
        kind: FormFieldKind,
        initial: &str,
    ) -> Html {
        self.render_input(label, name, kind, initial, false)
    }

    fn render_input(
        &self,
        label: &str,
        name: &str,
        kind: FormFieldKind,
        initial: &str,
        is_required: bool,
    ) -> Html {
        let value = self.submitted_or_initial_value(name, initial);
        let mode = match kind {
            FormFieldKind::Text | FormFieldKind::Date => None,
            FormFieldKind::Amount(_) | FormFieldKind::Decimal => Some("decimal"),
            FormFieldKind::Integer => Some("numeric"),
        };
        // A date picker would discard invalid input, which a rejected form must show again.
        let is_picker = kind == FormFieldKind::Date && (value.is_empty() || Day::parse(value).is_some());
        let label = if let FormFieldKind::Amount(ledger) = kind {
            format!("{label} ({})", currency(ledger))
        } else {
            label.to_owned()
        };
        let error = self.error_for(name);
        html! {
            label { span { (label) }
                @if let Some(choices) = self.render_choices(name, &label) { (choices) } @else {
                    input type=(if is_picker { "date" } else { "text" }) name=(name) value=(value) inputmode=[mode] autocomplete="off"
                        required[is_required] aria-invalid=[error.map(|_| "true")];
                }
                @if let Some(error) = error { small.bad-word { (error) } }
            }
        }
    }

    /// Renders the fields that [`PostedForm::rate`] reads. `basis` is `year` or `day`.
    pub(super) fn render_rate_fields(&self, basis: &str, is_required: bool) -> Html {
        let strings = &MessageCatalog::current().staff_pages;
        let bases = choices([("year", strings.a_year), ("day", strings.a_day)]);
        html! {
            (self.render_input(strings.rate_percent, "rate", FormFieldKind::Decimal, "", is_required))
            (self.render_select(strings.rate_per, "rate_per", &bases, basis))
        }
    }

    /// Renders a selection from (value, label) pairs.
    pub(super) fn render_select(
        &self,
        label: &str,
        name: &str,
        choices: &[(String, String)],
        initial: &str,
    ) -> Html {
        let chosen = self.submitted_or_initial_value(name, initial);
        html! {
            (layout::render_select(label, name, choices, chosen))
            @if let Some(error) = self.error_for(name) { small.bad-word { (error) } }
        }
    }
}

/// Returns the (value, label) pairs of a selection.
pub(super) fn choices<const N: usize>(pairs: [(&str, &str); N]) -> [(String, String); N] {
    pairs.map(|(value, label)| (value.to_owned(), label.to_owned()))
}

/// Responds to a rejected form with the reason, and the form again with its input. Any other error is passed on.
pub(super) fn rejected_page(
    posted: &PostedForm,
    title: &str,
    back: &str,
    error: Error,
    form: impl FnOnce(FormInput<'_>) -> Html,
) -> PageResult {
    let (session, error) = (&posted.session, error.into_form_rejection()?);
    let strings = &session.messages().staff_pages;
    let body = html! {
        (render_error(html! { b { (strings.not_done) } " " (error.message) }))
        (layout::render_detail(&error.detail))
        (form(FormInput::rejected(posted, &error)))
        p { (show::render_link(back, strings.back)) }
    };
    Ok((StatusCode::UNPROCESSABLE_ENTITY, layout::render_page(session, title, &body)).into_response())
}
