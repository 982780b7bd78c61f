//! Submits a form's change to customer records under a request id that its page obtained. A cluster then applies the change
//! once, whichever nodes receive the form, and rejects an edit whose page was loaded before the customer's erasure.

use crate::error::Error;
use crate::posted::PostedForm;
use crate::session::Session;
use fen_api::request_id::RequestId;
use fen_connection::{ConnectionError, ErrorCause};
use fen_customers::{CustomerFile, CustomerReply, CustomerRequest};
use maud::{Markup, html};
use sha2::{Digest as _, Sha256};

const REQUEST_ID_FIELD: &str = "request_id";

/// Renders the hidden field of a form that changes customer records. An embedded ledger needs none.
pub(super) fn render_request_id_field(session: &Session) -> Markup {
    html! {
        @if let Some(id) = session.backend_host.issue_request_id() {
            input type="hidden" name=(REQUEST_ID_FIELD) value=(id.to_string());
        }
    }
}

/// Derives the id of one submission, so that a form that is corrected and sent again counts as a new change. The page's
/// random nonce is stored nowhere, so the result does not reveal the details.
fn submission_id(page_id: RequestId, request: &CustomerRequest) -> RequestId {
    let mut bytes = page_id.nonce.to_le_bytes().to_vec();
    serde_json::to_writer(&mut bytes, request).expect("plain data always serialises");
    let nonce = Sha256::digest(bytes).first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
    RequestId { nonce, ..page_id }
}

fn posted_id(posted: &PostedForm, request: &CustomerRequest) -> Option<RequestId> {
    RequestId::parse(posted.field_text(REQUEST_ID_FIELD)).map(|page_id| submission_id(page_id, request))
}

fn execute_with_id(
    file: &dyn CustomerFile,
    id: Option<RequestId>,
    request: CustomerRequest,
) -> Result<CustomerReply, ConnectionError> {
    RequestId::run_in_blocking_scope(id, || file.execute(request))
}

/// Submits a change. Returns `None` if there is no customer file.
pub(super) async fn submit(
    posted: &PostedForm,
    request: CustomerRequest,
) -> Result<Option<CustomerReply>, Error> {
    let id = posted_id(posted, &request);
    // A new id has the node's time. The cluster decides, because ids do not expire before behaviour version 6.
    let new_id = posted.session.backend_host.issue_request_id();
    let is_expired = id.zip(new_id).is_some_and(|(id, new_id)| id.is_expired_at(new_id.issued_at_ns));
    let change = move |file: &dyn CustomerFile| match execute_with_id(file, id, request) {
        Err(error) if id.is_some() && is_conflict(&error) => Ok(Err(error)),
        result => result.map(Ok),
    };
    let reply = posted.session.query_customer_file(change).await?;
    reply.transpose().map_err(|conflict| conflict_error(&conflict, is_expired))
}

/// Returns the page for a conflict. It advises a reload, because the same form would be rejected again.
fn conflict_error(conflict: &ConnectionError, is_expired: bool) -> Error {
    if is_expired { Error::expired_form() } else { Error::customer_conflict(conflict.to_string()) }
}

/// Submits the change that accompanies a form's new account or payment. The ledger knows whether the form `is_duplicate`, so
/// a page whose id has expired does not fail: its first submission uses a new id, and later ones change nothing.
pub(super) async fn submit_after_command(
    posted: &PostedForm,
    request: CustomerRequest,
    is_duplicate: bool,
) -> Result<(), Error> {
    let id = posted_id(posted, &request);
    let change = move |file: &dyn CustomerFile| match execute_with_id(file, id, request.clone()) {
        Err(error) if id.is_some() && is_conflict(&error) => {
            if is_duplicate {
                Ok(())
            } else {
                execute_with_id(file, None, request).map(drop)
            }
        }
        result => result.map(drop),
    };
    posted.session.query_customer_file(change).await.map(drop)
}

fn is_conflict(error: &ConnectionError) -> bool {
    matches!(error, ConnectionError::Rejected(rejected)
        if rejected.cause.as_deref() == Some(&ErrorCause::Conflict) && !rejected.is_outcome_unknown)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::i18n::MessageCatalog;
    use fen_connection::{ErrorCode, RejectedRequest};

    #[test]
    fn conflict_is_translated_and_advises_a_reload() {
        let conflict = ConnectionError::Rejected(RejectedRequest {
            code: ErrorCode::InvalidRequest,
            cause: Some(Box::new(ErrorCause::Conflict)),
            message: "reason".to_owned(),
            is_outcome_unknown: false,
        });
        let texts = &MessageCatalog::current().errors;
        for (is_expired, message) in [(false, texts.customer_conflict), (true, texts.expired_form)] {
            let error = conflict_error(&conflict, is_expired);
            assert_eq!((error.message(), error.remedy_text(texts)), (message, texts.hint_reload));
        }
    }

    #[test]
    fn only_an_unchanged_form_has_the_same_id() {
        let page_id = RequestId { issued_at_ns: 7, nonce: 8 };
        let id = |text: &str| {
            let request = CustomerRequest::SetPaymentPurpose { payment: 1, payer: 2, text: text.to_owned() };
            submission_id(page_id, &request)
        };
        assert_eq!(id("Rent"), id("Rent"));
        assert_ne!(id("Rent"), id("Loan"));
        assert_eq!(id("Rent").issued_at_ns, page_id.issued_at_ns);
    }
}
