//! Form handling: a rejected form keeps its input, and the invalid field shows the reason.

use super::show;
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill, rejection_field_and_message};
use crate::layout::{self, MessageSeverity};
use crate::posted::PostedForm;
use crate::session::Session;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use fen_connection::{Connection, ConnectionError};
use fen_json::FieldError;
use fen_terms::Day;
use fen_terms::shown::currency;
use fen_workflows::formatting::{example_amount, parse_grouped_amount};
use fen_workflows::order::{CommandError, CommandOutcome};
use maud::{Markup, html};

/// The result of a page or form handler.
pub(super) type PageResult = Result<Response, Error>;

/// A validation error in a form.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct FormError {
    /// The field name. Empty if the error concerns the entire form.
    pub(super) field: String,
    pub(super) message: String,
}

impl FormError {
    pub(super) fn for_field(field: &str, message: impl Into<String>) -> Self {
        Self { field: field.to_owned(), message: message.into() }
    }
}

/// The reason why an action failed.
pub(super) enum ActionError {
    FormError(FormError),
    Ledger(ConnectionError),
}

impl From<FormError> for ActionError {
    fn from(error: FormError) -> Self {
        Self::FormError(error)
    }
}

impl From<ConnectionError> for ActionError {
    fn from(error: ConnectionError) -> Self {
        Self::Ledger(error)
    }
}

impl From<FieldError> for ActionError {
    fn from(error: FieldError) -> Self {
        CommandError::from(error).into()
    }
}

impl From<CommandError> for ActionError {
    fn from(error: CommandError) -> Self {
        match error {
            CommandError::InvalidField { field, reason } => {
                Self::FormError(FormError { field, message: reason })
            }
            CommandError::Ledger(error) => Self::Ledger(error),
            CommandError::InvalidResponse(message) => Self::Ledger(ConnectionError::Unreachable(message)),
        }
    }
}

/// Runs an action against the ledger on a blocking thread. Returns its result or a validation error.
pub(super) async fn run_action<T: Send + 'static>(
    session: &Session,
    work: impl FnOnce(&dyn Connection) -> Result<T, ActionError> + Send + 'static,
) -> Result<Result<T, FormError>, Error> {
    let result = session.query_ledger(move |connection| match work(connection) {
        Ok(result) => Ok(Ok(result)),
        Err(ActionError::FormError(error)) => Ok(Err(error)),
        Err(ActionError::Ledger(error)) => Err(error),
    });
    result.await
}

/// Accepts an outcome that succeeded now or earlier. Otherwise returns the field that the ledger rejected and
/// the reason.
pub(super) fn check_outcome(outcome: CommandOutcome) -> Result<CommandOutcome, FormError> {
    if outcome.is_success() {
        return Ok(outcome);
    }
    let (field, message) = rejection_field_and_message(&outcome.status);
    Err(FormError { field: field.to_owned(), message })
}

/// Builds the confirmation message. For a resubmitted form, it adds that nothing was executed again.
pub(super) fn confirmation_message(outcome: &CommandOutcome, message: &str) -> String {
    if outcome.is_duplicate() {
        format!("{} {message}", MessageCatalog::current().staff_pages.already_processed)
    } else {
        message.to_owned()
    }
}

/// Parses an id field, such as an account or a loan.
pub(super) fn id(posted: &PostedForm, field: &str) -> Result<u128, FormError> {
    show::read(posted.field_text(field))
        .ok_or_else(|| FormError::for_field(field, MessageCatalog::current().staff_pages.invalid_id))
}

/// Parses a positive amount as entered by a user into minor units.
pub(super) fn parse_positive_amount(text: &str, field: &str, ledger: u32) -> Result<u128, FormError> {
    let strings = &MessageCatalog::current().staff_pages;
    match parse_grouped_amount(text, ledger) {
        Some(0) => Err(FormError::for_field(field, strings.zero_amount)),
        Some(minor) => Ok(minor),
        None => {
            let message =
                fill!(strings.invalid_amount, currency = currency(ledger), example = example_amount(ledger));
            Err(FormError::for_field(field, message))
        }
    }
}

/// Parses a date. Returns `None` if the field is empty.
pub(super) fn parse_optional_date(text: &str, field: &str) -> Result<Option<Day>, FormError> {
    if text.is_empty() {
        return Ok(None);
    }
    Day::parse(text)
        .map(Some)
        .ok_or_else(|| FormError::for_field(field, MessageCatalog::current().staff_pages.invalid_date))
}

/// Parses a date that must be given.
pub(super) fn parse_required_date(text: &str, field: &str) -> Result<Day, FormError> {
    parse_optional_date(text, field)?
        .ok_or_else(|| FormError::for_field(field, MessageCatalog::current().staff_pages.invalid_date))
}

/// The input type of a field.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FormFieldKind {
    Text,
    /// An id.
    Id,
    /// An amount in a ledger's currency.
    Amount(u32),
    /// An amount whose currency is determined by another field.
    AmountInSelectedCurrency,
    /// A decimal number, such as a rate.
    Decimal,
    /// An integer.
    Integer,
    Date,
}

/// The contents of a form: either none yet, or the input of a rejected submission.
#[derive(Clone, Copy, Default)]
pub(super) struct FormInput<'a> {
    rejected_submission: Option<(&'a PostedForm, &'a FormError)>,
}

impl<'a> FormInput<'a> {
    pub(super) fn from_rejected_form(posted: &'a PostedForm, error: &'a FormError) -> Self {
        Self { rejected_submission: Some((posted, error)) }
    }

    /// Returns the submitted value of a field, or its initial value.
    pub(super) fn submitted_or_initial_value(&self, name: &str, initial: &'a str) -> &'a str {
        self.rejected_submission.map_or(initial, |(posted, _)| posted.field_text(name))
    }

    /// Returns the reason why a field was rejected.
    pub(super) fn error_for(&self, name: &str) -> Option<&'a str> {
        self.rejected_submission
            .filter(|(_, error)| error.field == name)
            .map(|(_, error)| error.message.as_str())
    }

    /// Renders a required field.
    pub(super) fn render_required_field(
        &self,
        label: &str,
        name: &str,
        kind: FormFieldKind,
        initial: &str,
    ) -> Markup {
        self.render_input((label, name), kind, initial, true)
    }

    /// Renders an optional field.
    pub(super) fn render_optional_field(
        &self,
        label: &str,
        name: &str,
        kind: FormFieldKind,
        initial: &str,
    ) -> Markup {
        self.render_input((label, name), kind, initial, false)
    }

    fn render_input(
        &self,
        (label, name): (&str, &str),
        kind: FormFieldKind,
        initial: &str,
        is_required: bool,
    ) -> Markup {
        let value = self.rejected_submission.map_or(initial, |(posted, _)| posted.field_text(name));
        let mode = match kind {
            FormFieldKind::Text | FormFieldKind::Id | FormFieldKind::Date => None,
            FormFieldKind::Amount(_) | FormFieldKind::AmountInSelectedCurrency | FormFieldKind::Decimal => {
                Some("decimal")
            }
            FormFieldKind::Integer => Some("numeric"),
        };
        // A date picker would discard invalid input, which a rejected form must show again.
        let is_picker = kind == FormFieldKind::Date && (value.is_empty() || Day::parse(value).is_some());
        let label = match kind {
            FormFieldKind::Amount(ledger) => format!("{label} ({})", currency(ledger)),
            FormFieldKind::Text
            | FormFieldKind::Id
            | FormFieldKind::AmountInSelectedCurrency
            | FormFieldKind::Decimal
            | FormFieldKind::Integer
            | FormFieldKind::Date => label.to_owned(),
        };
        let error = self.error_for(name);
        html! {
            label { span { (label) }
                input type=(if is_picker { "date" } else { "text" }) name=(name) value=(value) inputmode=[mode] autocomplete="off"
                    required[is_required] aria-invalid=[error.map(|_| "true")];
                @if let Some(error) = error { small.bad-word { (error) } }
            }
        }
    }

    /// Renders a selection from (value, label) pairs.
    pub(super) fn render_select(
        &self,
        label: &str,
        name: &str,
        choices: &[(String, String)],
        initial: &str,
    ) -> Markup {
        let chosen = self.rejected_submission.map_or(initial, |(posted, _)| posted.field_text(name));
        html! {
            (layout::render_select(label, name, choices, chosen))
            @if let Some(error) = self.error_for(name) { small.bad-word { (error) } }
        }
    }
}

/// Renders a confirmation page before an unusual action. Confirming resubmits all input. Returns `None` if
/// there are no warnings or the user has already confirmed. `summary` describes the action.
pub(super) fn confirmation_page_if_needed(
    posted: &PostedForm,
    (action, back): (&str, &str),
    (summary, warnings): (&Markup, &[Markup]),
) -> Option<Response> {
    if warnings.is_empty() || is_confirmed(posted) {
        return None;
    }
    let strings = &posted.session.messages().customer_pages;
    let body = html! {
        (summary)
        (layout::render_message(MessageSeverity::Warning, &html! { div role="alert" { @for warning in warnings { p { (warning) } } } }))
        form method="post" action=(action) {
            @for (name, value) in posted.raw_fields() { input type="hidden" name=(name) value=(value); }
            input type="hidden" name="sure" value="yes";
            button { (strings.confirm_yes) }
        }
        p { (show::render_link(back, strings.confirm_no)) }
    };
    Some(layout::render_page(&posted.session, strings.confirm_title, &body).into_response())
}

/// Returns whether the user has confirmed the warnings.
pub(super) fn is_confirmed(posted: &PostedForm) -> bool {
    posted.field_text("sure") == "yes"
}

/// Renders the page for a rejected form: the reason, and the form again with its input.
pub(super) fn render_rejected_form_page(
    session: &Session,
    title: &str,
    back: &str,
    error: &FormError,
    form: &Markup,
) -> Response {
    let strings = &session.messages().staff_pages;
    let body = html! {
        (layout::render_message(MessageSeverity::Error, &html! { p role="alert" { b { (strings.not_done) } " " (fen_json::abbreviate(&error.message)) } }))
        (form)
        p { (show::render_link(back, strings.back)) }
    };
    (StatusCode::UNPROCESSABLE_ENTITY, layout::render_page(session, title, &body)).into_response()
}
