//! Forms as people fill them in: what was typed stays when it is refused, and the field that is wrong says why.

use super::show;
use crate::error::Error;
use crate::layout::{self, Severity};
use crate::posted::PostedForm;
use crate::session::Session;
use crate::i18n::{MessageCatalog, fill, rejection};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use fen_connection::{ConnectionError, Connection};
use fen_terms::Day;
use fen_terms::shown::currency;
use fen_workflows::formatting::{example, grouped_amount};
use fen_workflows::order::{OrderError, CommandOutcome};
use maud::{Markup, html};

/// What a page or an action answers.
pub(super) type PageResult = Result<Response, Error>;

/// What of a form cannot be taken, and why.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct FormError {
    /// By the name of its field; empty for the form as a whole.
    pub(super) field: String,
    pub(super) message: String,
}

impl FormError {
    pub(super) fn of(field: &str, message: impl Into<String>) -> Self {
        Self { field: field.to_owned(), message: message.into() }
    }
}

/// Why something was not done.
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

impl From<OrderError> for ActionError {
    fn from(error: OrderError) -> Self {
        match error {
            OrderError::Field { field, reason } => {
                // A list of one event stands around some orders.
                let field = field.trim_start_matches("events[0].").to_owned();
                Self::FormError(FormError { field, message: reason })
            }
            OrderError::Books(error) => Self::Ledger(error),
            OrderError::InvalidResponse(message) => Self::Ledger(ConnectionError::Unreachable(message)),
        }
    }
}

/// Does something with the books, on a thread that may wait: done, or what of the form is wrong.
pub(super) async fn run_action<T: Send + 'static>(
    session: &Session,
    work: impl FnOnce(&dyn Connection) -> Result<T, ActionError> + Send + 'static,
) -> Result<Result<T, FormError>, Error> {
    let result = session.query(move |connection| match work(connection) {
        Ok(result) => Ok(Ok(result)),
        Err(ActionError::FormError(error)) => Ok(Err(error)),
        Err(ActionError::Ledger(error)) => Err(error),
    });
    result.await
}

/// An outcome that says it was done, now or before; else which field the books refuse, and why.
pub(super) fn check_outcome(outcome: CommandOutcome) -> Result<CommandOutcome, FormError> {
    if outcome.is_done() {
        return Ok(outcome);
    }
    let (field, message) = rejection(&outcome.status);
    Err(FormError { field: field.to_owned(), message })
}

/// Says what was done, and of a form that was sent before that nothing was done again.
pub(super) fn confirmation_message(outcome: &CommandOutcome, message: &str) -> String {
    if outcome.is_duplicate() {
        format!("{} {message}", MessageCatalog::current().staff.already_processed)
    } else {
        message.to_owned()
    }
}

/// An account, a loan or whatever is named by an id in a form.
pub(super) fn id(posted: &PostedForm, field: &str) -> Result<u128, FormError> {
    show::read(posted.text(field)).map_err(|_| FormError::of(field, MessageCatalog::current().staff.invalid_id))
}

/// An amount above nothing, as people write it, in minor units.
pub(super) fn amount(text: &str, field: &str, ledger: u32) -> Result<u128, FormError> {
    let strings = &MessageCatalog::current().staff;
    match grouped_amount(text, ledger) {
        Some(0) => Err(FormError::of(field, strings.zero_amount)),
        Some(minor) => Ok(minor),
        None => {
            let message = fill(strings.invalid_amount, &[&currency(ledger), &example(ledger)]);
            Err(FormError::of(field, message))
        }
    }
}

/// A day; none where the field is empty.
pub(super) fn day(text: &str, field: &str) -> Result<Option<Day>, FormError> {
    if text.is_empty() {
        return Ok(None);
    }
    Day::parse(text).map(Some).ok_or_else(|| FormError::of(field, MessageCatalog::current().staff.invalid_date))
}

/// How a field is typed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FieldKind {
    Text,
    /// An id.
    Id,
    /// An amount of a ledger's currency.
    Amount(u32),
    /// An amount whose currency follows from another field.
    Sum,
    /// A number with decimals, such as a rate.
    Decimal,
    /// A whole number.
    Count,
    Date,
}

/// What stands in a form: nothing yet, or what was typed and refused.
#[derive(Clone, Copy, Default)]
pub(super) struct FormInput<'a> {
    rejected: Option<(&'a PostedForm, &'a FormError)>,
}

impl<'a> FormInput<'a> {
    pub(super) fn resubmitted(posted: &'a PostedForm, error_for: &'a FormError) -> Self {
        Self { rejected: Some((posted, error_for)) }
    }

    /// What was typed into a field, or what stands there at first.
    pub(super) fn text(&self, name: &str, initial: &'a str) -> &'a str {
        self.rejected.map_or(initial, |(posted, _)| posted.text(name))
    }

    fn error_for(&self, name: &str) -> Option<&'a str> {
        self.rejected.filter(|(_, error_for)| error_for.field == name).map(|(_, error_for)| error_for.message.as_str())
    }

    /// A field that must be filled in.
    pub(super) fn field(&self, label: &str, name: &str, kind: FieldKind, initial: &str) -> Markup {
        self.input((label, name), kind, initial, true)
    }

    /// A field that may stay empty.
    pub(super) fn optional(&self, label: &str, name: &str, kind: FieldKind, initial: &str) -> Markup {
        self.input((label, name), kind, initial, false)
    }

    fn input(&self, (label, name): (&str, &str), kind: FieldKind, initial: &str, is_required: bool) -> Markup {
        let value = self.rejected.map_or(initial, |(posted, _)| posted.text(name));
        let (mode, example) = match kind {
            FieldKind::Text => (None, None),
            FieldKind::Id => (None, Some("1001".to_owned())),
            FieldKind::Amount(ledger) => (Some("decimal"), Some(example(ledger))),
            FieldKind::Sum => (Some("decimal"), Some("1234.50".to_owned())),
            FieldKind::Decimal => (Some("decimal"), Some("7.2".to_owned())),
            FieldKind::Count => (Some("numeric"), Some("12".to_owned())),
            FieldKind::Date => (None, Some("2026-03-02".to_owned())),
        };
        let label = match kind {
            FieldKind::Amount(ledger) => format!("{label} ({})", currency(ledger)),
            FieldKind::Text
            | FieldKind::Id
            | FieldKind::Sum
            | FieldKind::Decimal
            | FieldKind::Count
            | FieldKind::Date => label.to_owned(),
        };
        let error_for = self.error_for(name);
        html! {
            label { span { (label) }
                input type="text" name=(name) value=(value) inputmode=[mode] placeholder=[example] autocomplete="off"
                    required[is_required] aria-invalid=[error_for.map(|_| "true")];
                @if let Some(error_for) = error_for { small.bad-word { (error_for) } }
            }
        }
    }

    /// A choice among these, each a value and its words.
    pub(super) fn choice(
        &self,
        label: &str,
        name: &str,
        choices: &[(String, String)],
        initial: &str,
    ) -> Markup {
        let chosen = self.rejected.map_or(initial, |(posted, _)| posted.text(name));
        html! {
            (layout::choice(label, name, choices, chosen))
            @if let Some(error_for) = self.error_for(name) { small.bad-word { (error_for) } }
        }
    }
}

/// Asks before something unusual is done: all that was typed is sent again by who says yes. Nothing where there is no doubt, or it was
/// answered. `about` says what would be done.
pub(super) fn confirm_first(
    posted: &PostedForm,
    (action, back): (&str, &str),
    (summary, warnings): (&Markup, &[Markup]),
) -> Option<Response> {
    if warnings.is_empty() || is_confirmed(posted) {
        return None;
    }
    let strings = &posted.session.messages().people;
    let body = html! {
        (summary)
        (layout::message(Severity::Warning, &html! { div role="alert" { @for warning in warnings { p { (warning) } } } }))
        form method="post" action=(action) {
            @for (name, value) in posted.raw_fields() { input type="hidden" name=(name) value=(value); }
            input type="hidden" name="sure" value="yes";
            button { (strings.confirm_yes) }
        }
        p { (show::link(back, strings.confirm_no)) }
    };
    Some(layout::page(&posted.session, strings.confirm_title, &body).into_response())
}

/// Whether somebody has said yes to such a question.
pub(super) fn is_confirmed(posted: &PostedForm) -> bool {
    posted.text("sure") == "yes"
}

/// The page that a refused form gets: why, and the form again with what was typed.
pub(super) fn rejected(session: &Session, title: &str, back: &str, error: &FormError, form: &Markup) -> Response {
    let strings = &session.messages().staff;
    let body = html! {
        (layout::message(Severity::Error, &html! { p role="alert" { b { (strings.not_done) } " " (error.message) } }))
        (form)
        p { (show::link(back, strings.back)) }
    };
    (StatusCode::UNPROCESSABLE_ENTITY, layout::page(session, title, &body)).into_response()
}
