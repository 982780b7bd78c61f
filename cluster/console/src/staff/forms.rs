//! Form handling. A handler passes its action to [`run_form`], which has it reviewed, runs it and redirects to the next
//! page. A rejected form keeps its input, and the invalid field shows the reason.

use super::proposals::attach_reason_to_proposal;
use super::{review, show};
use crate::error::Error;
use crate::i18n::{MessageCatalog, fill, rejection_field_and_message};
use crate::layout::{self, MessageSeverity};
use crate::posted::{PostedForm, redirect_with_flash};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use fen_accounting::AccountingError;
use fen_book::{Account, AccountId};
use fen_connection::{Connection, ConnectionError};
use fen_json::FieldError;
use fen_terms::Day;
use fen_terms::shown::currency;
use fen_workflows::formatting::format_id;
use fen_workflows::order::{CommandError, CommandOutcome};
use maud::{Html, html};

/// The result of a page or form handler.
pub(super) type PageResult = Result<Response, Error>;

/// A validation error in a form.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct FormError {
    /// The field name. Empty if the error concerns the entire form.
    pub(super) field: String,
    pub(super) message: String,
    /// The (value, label) pairs that the field offers instead of its ambiguous input.
    pub(super) choices: Vec<(String, String)>,
}

impl FormError {
    pub(super) fn for_field(field: &str, message: impl Into<String>) -> Self {
        Self { field: field.to_owned(), message: message.into(), choices: Vec::new() }
    }

    /// Explains a status with which the ledger rejected a command.
    pub(super) fn for_status(status: &str) -> Self {
        let (field, message) = rejection_field_and_message(status);
        Self::for_field(field, message)
    }
}

/// The reason why an action failed.
pub(super) enum ActionError {
    FormError(FormError),
    Page(Error),
}

impl From<FormError> for ActionError {
    fn from(error: FormError) -> Self {
        Self::FormError(error)
    }
}

impl From<ConnectionError> for ActionError {
    fn from(error: ConnectionError) -> Self {
        Self::Page(error.into())
    }
}

impl From<Error> for ActionError {
    fn from(error: Error) -> Self {
        Self::Page(error)
    }
}

impl From<FieldError> for ActionError {
    fn from(error: FieldError) -> Self {
        CommandError::from(error).into()
    }
}

impl From<AccountingError> for ActionError {
    fn from(error: AccountingError) -> Self {
        match error {
            AccountingError::Ledger(error) => error.into(),
            AccountingError::Rejected { message, .. } => {
                FormError::for_field("", message.render(MessageCatalog::current().language, str::to_owned))
                    .into()
            }
            AccountingError::Corrupt(_) => FormError::for_field("", error.to_string()).into(),
        }
    }
}

impl From<CommandError> for ActionError {
    fn from(error: CommandError) -> Self {
        match error {
            CommandError::InvalidField { field, reason } => FormError::for_field(&field, reason).into(),
            CommandError::Ledger(error) => error.into(),
            CommandError::InvalidResponse(message) => ConnectionError::Unreachable(message).into(),
        }
    }
}

/// Runs an action with a form's input on a blocking thread. Returns its result or a validation error.
pub(super) async fn run_action<T: Send + 'static>(
    posted: &PostedForm,
    action: impl FnOnce(&dyn Connection, &PostedForm) -> Result<T, ActionError> + Send + 'static,
) -> Result<Result<T, FormError>, Error> {
    let form = posted.clone();
    match posted.session.query_ledger(move |books| Ok(action(books, &form))).await? {
        Ok(result) => Ok(Ok(result)),
        Err(ActionError::FormError(error)) => Ok(Err(error)),
        Err(ActionError::Page(error)) => Err(error),
    }
}

/// Like [`run_action`], for an action that the user reviews first. `back` is where they go instead of confirming.
pub(super) async fn run_reviewed_action<T: Send + 'static>(
    posted: &PostedForm,
    back: &str,
    action: impl FnOnce(&dyn Connection, &PostedForm) -> Result<T, ActionError> + Send + 'static,
) -> Result<Result<T, FormError>, Error> {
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
    pub(super) fn of(
        outcome: CommandOutcome,
        page: impl Into<String>,
        message: &str,
    ) -> Result<Self, ActionError> {
        Ok(Self { page: page.into(), message: confirmation_message(&check_outcome(outcome)?, message) })
    }
}

/// Runs a form's reviewed action. Returns a redirect to the next page, or to the proposal if the action awaits approval and the form
/// has a reason for it.
pub(super) async fn run_form(
    posted: &PostedForm,
    back: &str,
    action: impl FnOnce(&dyn Connection, &PostedForm) -> Result<Done, ActionError> + Send + 'static,
) -> Result<Result<Response, FormError>, Error> {
    let session = &posted.session;
    match run_reviewed_action(posted, back, action).await {
        Ok(result) => Ok(result.map(|done| redirect_with_flash(session, &done.page, &done.message))),
        Err(error) => {
            // A voucher's narrative is also its reason.
            let reason = Some(posted.field_text("reason")).filter(|reason| !reason.is_empty());
            let reason = reason.unwrap_or(posted.field_text("narrative"));
            attach_reason_to_proposal(session, &error, reason).await.map(Ok).ok_or(error)
        }
    }
}

/// Like [`run_form`], for a setting. The ledger has no id for it, so an old form would undo a later change.
pub(super) async fn run_setting_form(
    posted: &PostedForm,
    back: &str,
    action: impl FnOnce(&dyn Connection, &PostedForm) -> Result<Done, ActionError> + Send + 'static,
) -> Result<Result<Response, FormError>, Error> {
    if let Some(page) = posted.response_if_already_processed(back)? {
        return Ok(Ok(page));
    }
    run_form(posted, back, |books, form| action(books, form).inspect(|_| form.mark_processed())).await
}

/// Looks up an account that a form names in `field`.
pub(super) fn require_account(
    books: &dyn Connection,
    number: u128,
    field: &str,
) -> Result<Account, ActionError> {
    let strings = &MessageCatalog::current().staff_pages;
    let missing = || FormError::for_field(field, fill!(strings.no_account, account = format_id(number)));
    Ok(books.account(AccountId::new(number))?.ok_or_else(missing)?)
}

/// Accepts an outcome that succeeded now or earlier. Otherwise returns the field that the ledger rejected and
/// the reason.
pub(super) fn check_outcome(outcome: CommandOutcome) -> Result<CommandOutcome, FormError> {
    if outcome.is_success() { Ok(outcome) } else { Err(FormError::for_status(&outcome.status)) }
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
    pub(super) fn rejected(posted: &'a PostedForm, error: &'a FormError) -> Self {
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

    /// Renders the matches of an ambiguous field, if it has any. None is preselected.
    pub(super) fn render_choices(&self, name: &str, label: &str) -> Option<Html> {
        let (_, error) =
            self.rejected_submission.filter(|(_, error)| error.field == name && !error.choices.is_empty())?;
        Some(html! { select name=(name) aria-label=(label) required aria-invalid="true" {
            option value="" { (MessageCatalog::current().staff_pages.choose) }
            @for (value, text) in &error.choices { option value=(value) { (text) } }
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

    /// Renders a selection from (value, label) pairs.
    pub(super) fn render_select(
        &self,
        label: &str,
        name: &str,
        choices: &[(String, String)],
        initial: &str,
    ) -> Html {
        let chosen = self.rejected_submission.map_or(initial, |(posted, _)| posted.field_text(name));
        html! {
            (layout::render_select(label, name, choices, chosen))
            @if let Some(error) = self.error_for(name) { small.bad-word { (error) } }
        }
    }
}

/// Renders the page for a rejected form: the reason, and the form again with its input.
pub(super) fn rejected_page(
    posted: &PostedForm,
    title: &str,
    back: &str,
    error: &FormError,
    form: impl FnOnce(FormInput<'_>) -> Html,
) -> Response {
    let (session, form) = (&posted.session, form(FormInput::rejected(posted, error)));
    let strings = &session.messages().staff_pages;
    let body = html! {
        (layout::render_message(MessageSeverity::Error, &html! { p role="alert" { b { (strings.not_done) } " " (fen_json::abbreviate(&error.message)) } }))
        (form)
        p { (show::render_link(back, strings.back)) }
    };
    (StatusCode::UNPROCESSABLE_ENTITY, layout::render_page(session, title, &body)).into_response()
}
