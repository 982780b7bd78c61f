//! Forms submitted from console pages, and the flash message shown on the next page.

use crate::cookies::{FLASH_COOKIE, decode_hex, encode_hex, set_cookie};
use crate::error::Error;
use crate::i18n::MessageCatalog;
use crate::session::Session;
use crate::submitted_forms::FormState;
use axum::body::Bytes;
use axum::extract::{Form, FromRequest, Multipart, Request};
use axum::http::header;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Html, html};
use uuid::Uuid;

/// The field in which a form confirms a review.
pub(crate) const REVIEWED_FIELD: &str = "reviewed";

/// The start of the name of a hidden field that carries an uploaded file through a review.
const UPLOAD_FIELD_PREFIX: &str = "upload:";

/// The maximum length of a flash message. Browsers limit a cookie to 4 KiB.
const FLASH_BYTES_MAX: usize = 1_500;

/// A form's fields and the session that submitted it. Extraction verifies the token, so a handler that takes
/// this type needs no other CSRF check. Every POST handler takes it.
#[derive(Clone)]
pub(crate) struct PostedForm {
    pub(crate) session: Session,
    fields: Vec<(String, String)>,
    files: Vec<UploadedFile>,
}

/// A file uploaded with a form.
#[derive(Clone, Debug)]
pub(crate) struct UploadedFile {
    /// The name of the form field.
    form_field_name: String,
    /// The file name given by the client.
    pub(crate) name: String,
    pub(crate) bytes: Bytes,
}

impl PostedForm {
    /// Returns a field's trimmed value, or an empty string if the field is absent.
    pub(crate) fn field_text(&self, name: &str) -> &str {
        self.fields.iter().find(|(key, _)| key == name).map_or("", |(_, value)| value.trim())
    }

    /// Returns all fields as submitted.
    fn raw_fields(&self) -> impl Iterator<Item = (&str, &str)> {
        self.fields.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// Renders hidden fields that submit the same input again, without a confirmation.
    pub(crate) fn render_hidden_copy(&self) -> Html {
        html! {
            @for (name, value) in self.raw_fields().filter(|(name, _)| *name != REVIEWED_FIELD) {
                input type="hidden" name=(name) value=(value);
            }
            @for file in &self.files {
                input type="hidden" name={ (UPLOAD_FIELD_PREFIX) (file.form_field_name) } value={ (encode_hex(&file.bytes)) " " (file.name) };
            }
        }
    }

    /// Returns the id that the page assigned to this form. It is an idempotency key: a write with this id is
    /// applied once, however often the form is submitted.
    ///
    /// # Errors
    /// Returns an error if the form has no id.
    pub(crate) fn id(&self) -> Result<u128, Error> {
        let id: Option<Uuid> = self.field_text("id").parse().ok();
        id.map(|id| id.as_u128())
            .filter(|id| *id != 0)
            .ok_or_else(|| Error::bad_request(MessageCatalog::current().errors.no_id))
    }

    /// Returns the follow-up page if this form was already processed. Used for settings that the ledger does
    /// not deduplicate by id, and that another user may have changed since.
    ///
    /// # Errors
    /// Returns an error if the form has no id, was edited after it was processed, or is too old for its state to
    /// be known.
    pub(crate) fn response_if_already_processed(&self, return_path: &str) -> Result<Option<Response>, Error> {
        let messages = MessageCatalog::current();
        match self.state()? {
            FormState::NotYetProcessed => Ok(None),
            FormState::AlreadyProcessed => Ok(Some(redirect_with_flash(
                &self.session,
                return_path,
                messages.staff_pages.already_processed,
            ))),
            FormState::Edited => Err(Error::outdated_form(messages.errors.edited_form)),
            FormState::Unknown => Err(Error::outdated_form(messages.errors.stale_form)),
        }
    }

    /// Returns whether this process has marked the form as processed.
    ///
    /// # Errors
    /// Returns an error if the form has no id.
    pub(crate) fn state(&self) -> Result<FormState, Error> {
        Ok(self.session.memory.processed_forms.form_state(&self.session.principal, self.id()?, &self.input()))
    }

    /// Marks the form as processed: see [`PostedForm::response_if_already_processed`].
    pub(crate) fn mark_processed(&self) {
        if let Ok(form) = self.id() {
            self.session.memory.processed_forms.record_processed(
                &self.session.principal,
                form,
                &self.input(),
            );
        }
    }

    /// Returns the fields without the CSRF token and the confirmation, which can differ between copies of one submission.
    fn input(&self) -> Vec<(&str, &str)> {
        self.raw_fields().filter(|(name, _)| !matches!(*name, "form" | REVIEWED_FIELD)).collect()
    }

    /// Reads a whole number.
    ///
    /// # Errors
    /// Returns an error if the field is not a number.
    pub(crate) fn count<N: std::str::FromStr>(&self, name: &str) -> Result<N, Error> {
        parse_count(self.field_text(name), name)
    }

    /// Parses all fields with this name as numbers, as sent by checkboxes.
    ///
    /// # Errors
    /// Returns an error if any value is not a number.
    pub(crate) fn parse_numbers<N: std::str::FromStr>(&self, name: &str) -> Result<Vec<N>, Error> {
        self.raw_fields()
            .filter(|(key, _)| *key == name)
            .map(|(_, text)| parse_count(text.trim(), name))
            .collect()
    }

    /// Returns an uploaded file, if one was selected.
    pub(crate) fn uploaded_file(&self, name: &str) -> Option<&UploadedFile> {
        self.files.iter().find(|file| file.form_field_name == name && !file.name.is_empty())
    }

    /// Returns the upload in the field `file`.
    pub(crate) fn required_file(&self) -> Result<&UploadedFile, Error> {
        self.uploaded_file("file")
            .ok_or_else(|| Error::for_field("file", MessageCatalog::current().staff_pages.no_file))
    }

    /// Parses the fields of a URL-encoded form without checking the sender.
    pub(crate) async fn parse_unverified_fields(request: Request) -> Result<Vec<(String, String)>, Error> {
        let fields = Form::<Vec<(String, String)>>::from_request(request, &()).await;
        fields.map(|Form(fields)| fields).map_err(|error| Error::bad_request(error.to_string()))
    }

    /// Parses the form and verifies its token.
    pub(crate) async fn parse_and_verify(request: Request) -> Result<Self, Error> {
        let session = request.extensions().get::<Session>().cloned().ok_or_else(Error::invalid_form_token)?;
        let content_type =
            request.headers().get(header::CONTENT_TYPE).and_then(|content_type| content_type.to_str().ok());
        let (fields, files) =
            if content_type.is_some_and(|content_type| content_type.starts_with("multipart/form-data")) {
                read_multipart(request).await?
            } else {
                split_off_uploads(Self::parse_unverified_fields(request).await?)
            };
        let posted = Self { session, fields, files };
        if posted.field_text("form") != posted.session.csrf_token() {
            return Err(Error::invalid_form_token());
        }
        Ok(posted)
    }
}

/// Parses a whole number in the field `name`.
pub(crate) fn parse_count<N: std::str::FromStr>(text: &str, name: &str) -> Result<N, Error> {
    text.parse().map_err(|_| Error::for_field(name, MessageCatalog::current().staff_pages.invalid_count))
}

/// Separates the files of [`PostedForm::render_hidden_copy`] from the other fields.
fn split_off_uploads(fields: Vec<(String, String)>) -> (Vec<(String, String)>, Vec<UploadedFile>) {
    let (uploads, fields): (Vec<_>, Vec<_>) =
        fields.into_iter().partition(|(name, _)| name.starts_with(UPLOAD_FIELD_PREFIX));
    let files = uploads.iter().filter_map(|(field, value)| {
        let ((digits, name), form_field_name) =
            (value.split_once(' ')?, field.strip_prefix(UPLOAD_FIELD_PREFIX)?.to_owned());
        Some(UploadedFile { form_field_name, name: name.to_owned(), bytes: decode_hex(digits)?.into() })
    });
    (fields, files.collect())
}

async fn read_multipart(request: Request) -> Result<(Vec<(String, String)>, Vec<UploadedFile>), Error> {
    let bad_request = |error: &dyn std::fmt::Display| Error::bad_request(error.to_string());
    let mut form = Multipart::from_request(request, &()).await.map_err(|error| bad_request(&error))?;
    let (mut fields, mut files) = (Vec::new(), Vec::new());
    while let Some(part) = form.next_field().await.map_err(|error| bad_request(&error.body_text()))? {
        let form_field_name = part.name().unwrap_or_default().to_owned();
        let name = part.file_name().map(str::to_owned);
        let bytes = part.bytes().await.map_err(|error| bad_request(&error.body_text()))?;
        match name {
            Some(name) => files.push(UploadedFile { form_field_name, name, bytes }),
            None => fields.push((form_field_name, String::from_utf8_lossy(&bytes).into_owned())),
        }
    }
    Ok((fields, files))
}

impl<S: Sync> FromRequest<S> for PostedForm {
    type Rejection = Error;

    async fn from_request(request: Request, _state: &S) -> Result<Self, Error> {
        Self::parse_and_verify(request).await
    }
}

/// Redirects after a successful action to a page that shows a flash message at the top. Reloading that page
/// does not repeat the action.
pub(crate) fn redirect_with_flash(session: &Session, to: &str, flash: &str) -> Response {
    session.memory.totals.invalidate_for_user(&session.principal);
    let mut response = Redirect::to(to).into_response();
    let end = flash.floor_char_boundary(FLASH_BYTES_MAX);
    set_cookie(
        &mut response,
        FLASH_COOKIE,
        &encode_hex(&flash.as_bytes()[..end]),
        session.backend_host.is_secure(),
    );
    response
}
