//! Submits a form's change to customer records under a request id that its page obtained. A cluster then applies the change
//! once, whichever nodes receive the form, and rejects an edit whose page was loaded before the customer's erasure.
//!
//! That check tolerates clock offsets, so it misses an erasure shortly after the page was loaded. A form that could recreate an
//! erased customer's record therefore also has an [`ErasureGuard`], which the customer file checks without a clock.

use crate::error::Error;
use crate::i18n::MessageCatalog;
use crate::posted::PostedForm;
use crate::session::Session;
use crate::submitted_forms::FormState;
use fen_api::request_id::RequestId;
use fen_connection::{ConnectionError, ErrorCause};
use fen_customers::{CustomerFile, CustomerReply, CustomerRequest, ErasureGuard};
use maud::{Html, html};
use sha2::{Digest as _, Sha256};

const REQUEST_ID_FIELD: &str = "request_id";

/// Renders the hidden field of a form that changes customer records. An embedded ledger needs none.
pub(super) fn render_request_id_field(session: &Session) -> Html {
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

/// Returns whether an id is too old. This only explains a conflict.
fn has_expired(posted: &PostedForm, id: Option<RequestId>) -> bool {
    // A new id has the node's time.
    let new_id = posted.session.backend_host.issue_request_id();
    id.zip(new_id).is_some_and(|(id, new_id)| id.is_expired_at(new_id.issued_at_ns))
}

fn execute_with_id(
    file: &dyn CustomerFile,
    id: Option<RequestId>,
    request: CustomerRequest,
    guard: Option<ErasureGuard>,
) -> Result<CustomerReply, ConnectionError> {
    RequestId::run_in_blocking_scope(id, || match (request, guard) {
        (CustomerRequest::Change(changes), Some(guard)) => file.change_unless_erased(changes, guard),
        (request, _) => file.execute(request),
    })
}

/// Submits a change. Returns `None` if there is no customer file.
pub(super) async fn submit(
    posted: &PostedForm,
    request: CustomerRequest,
) -> Result<Option<CustomerReply>, Error> {
    submit_with_guard(posted, request, None).await
}

/// Like [`submit`], with a guard for a change of details.
pub(super) async fn submit_with_guard(
    posted: &PostedForm,
    request: CustomerRequest,
    guard: Option<ErasureGuard>,
) -> Result<Option<CustomerReply>, Error> {
    let id = posted_id(posted, &request);
    let is_expired = has_expired(posted, id);
    let change = move |file: &dyn CustomerFile| match execute_with_id(file, id, request, guard) {
        Err(error) if (id.is_some() || guard.is_some()) && is_conflict(&error) => Ok(Err(error)),
        result => result.map(Ok),
    };
    let reply = posted.session.query_customer_file(change).await?;
    reply.transpose().map_err(|conflict| conflict_error(&conflict, is_expired))
}

/// Returns the page for a conflict. It advises a reload, because the same form would be rejected again.
fn conflict_error(conflict: &ConnectionError, is_expired: bool) -> Error {
    if is_expired {
        Error::outdated_form(MessageCatalog::current().errors.expired_form)
    } else {
        Error::customer_conflict(&conflict.to_string())
    }
}

/// One submission of a form whose command the ledger has accepted.
#[derive(Clone, Copy)]
struct Submission {
    id: Option<RequestId>,
    is_expired: bool,
    /// Whether the ledger had already executed the command.
    is_duplicate: bool,
}

/// Submits the change to a customer's records that accompanies a form's new account or payment, and returns whether it is
/// stored. A conflict is not an error, because the user would enter the account or payment again.
pub(super) async fn submit_after_command(
    posted: &PostedForm,
    customer: u64,
    request: CustomerRequest,
    is_duplicate: bool,
) -> Result<bool, Error> {
    let id = posted_id(posted, &request);
    let is_embedded = posted.session.backend_host.issue_request_id().is_none();
    // Without an id, the customer file cannot detect that a copy would undo an erasure or an edit. The copy is still needed if
    // the first submission failed after its command, or was cancelled by a double click.
    if is_duplicate && id.is_none() {
        let state = if is_embedded { posted.state()? } else { FormState::Unknown };
        if state != FormState::NotYetProcessed {
            return Ok(state == FormState::AlreadyProcessed);
        }
    }
    let submission = Submission { id, is_expired: has_expired(posted, id), is_duplicate };
    let change = move |file: &dyn CustomerFile| store_unless_erased(file, submission, customer, request);
    let is_stored =
        posted.session.query_customer_file(change).await.map_err(Error::after_write)?.unwrap_or(true);
    if is_embedded {
        posted.mark_processed();
    }
    Ok(is_stored)
}

fn store_unless_erased(
    file: &dyn CustomerFile,
    Submission { id, is_expired, is_duplicate }: Submission,
    customer: u64,
    request: CustomerRequest,
) -> Result<bool, ConnectionError> {
    // Details accompany only the first account of a new customer.
    let guard = matches!(request, CustomerRequest::Change(_)).then_some(ErasureGuard::NewCustomer);
    let store =
        |id: Option<RequestId>, request: CustomerRequest| match execute_with_id(file, id, request, guard) {
            Err(error) if is_conflict(&error) => Ok(false),
            result => result.map(|_| true),
        };
    if store(id, request.clone())? {
        return Ok(true);
    }
    // A shard also rejects an id that it has evicted, which is the cause if the customer still has a record.
    let has_record = || file.lookup_details(customer).is_ok_and(|details| details.is_some());
    if id.is_none() || is_duplicate || !(is_expired || has_record()) {
        return Ok(false);
    }
    store(None, request)
}

fn is_conflict(error: &ConnectionError) -> bool {
    matches!(error, ConnectionError::Rejected(rejected)
        if rejected.cause.as_deref() == Some(&ErrorCause::Conflict) && !rejected.is_outcome_unknown)
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_connection::{ErrorCode, RejectedRequest};
    use fen_customers::CustomerDetails;

    fn conflict() -> ConnectionError {
        ConnectionError::Rejected(RejectedRequest {
            code: ErrorCode::InvalidRequest,
            cause: Some(Box::new(ErrorCause::Conflict)),
            message: "reason".to_owned(),
            is_outcome_unknown: false,
        })
    }

    /// Rejects the page's id, and accepts a change without one.
    struct RejectingFile {
        has_record: bool,
    }

    impl CustomerFile for RejectingFile {
        fn execute(&self, request: CustomerRequest) -> Result<CustomerReply, ConnectionError> {
            if matches!(request, CustomerRequest::Read(_)) {
                Ok(CustomerReply::Details(self.has_record.then(CustomerDetails::default)))
            } else if RequestId::current().is_some() {
                Err(conflict())
            } else {
                Ok(CustomerReply::Done { missing: Vec::new() })
            }
        }
    }

    #[test]
    fn change_rejected_after_an_erasure_is_not_sent_with_a_new_id() {
        for (is_duplicate, is_expired, has_record, expected) in [
            (false, false, false, false),
            (false, false, true, true),
            (false, true, false, true),
            (true, true, true, false),
        ] {
            let submission = Submission { id: Some(RequestId::default()), is_expired, is_duplicate };
            let request = CustomerRequest::Change(vec![(1, CustomerDetails::default())]);
            let is_stored =
                store_unless_erased(&RejectingFile { has_record }, submission, 1, request).unwrap();
            assert_eq!(is_stored, expected, "{is_duplicate} {is_expired} {has_record}");
        }
    }

    #[test]
    fn conflict_is_translated_and_advises_a_reload() {
        let texts = &MessageCatalog::current().errors;
        for (is_expired, message) in [(false, texts.customer_conflict), (true, texts.expired_form)] {
            let error = conflict_error(&conflict(), is_expired);
            assert_eq!((error.message.as_str(), (error.remedy)(texts)), (message, texts.hint_reload));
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
