//! Calls that have no id of their own, and therefore obtain a [`RequestId`] from a node and send it with every attempt.

use crate::REQUEST_ID_METADATA_KEY;
use crate::client::{Client, ClientFuture};
use crate::request_id::{NEW_REQUEST_ID, RequestId};
use crate::token::AuthChannel;
use fen_book::agreement::command::AgreementCommand;
use fen_book::operations::WriteOperation;
use std::sync::{Arc, OnceLock};
use tonic::metadata::AsciiMetadataValue;
use tonic::{Request, Response, Status};

/// Returns whether a command has an operation without an id of its own.
pub(crate) fn agreement_command_needs_id(command: &AgreementCommand) -> bool {
    matches!(command, AgreementCommand::Orders(operations)
        if operations.iter().any(|operation| !operation.act.operation().has_id()))
}

/// Like [`agreement_command_needs_id`], for a line of `fen exec`. It reads only up to the operation's name, because the line can
/// hold thousands of transfers.
pub(crate) fn line_needs_id(line: &str) -> bool {
    let name = line.match_indices("\"op\"").find_map(|(start, key)| {
        let rest = line.get(start + key.len()..)?;
        rest.trim_start().strip_prefix(':')?.trim_start().strip_prefix('"')?.split('"').next()
    });
    name.is_some_and(|name| {
        name == "set_limits" || WriteOperation::from_name(name).is_some_and(|operation| !operation.has_id())
    })
}

/// Makes one attempt. If the call has no id yet, it obtains one and sends the message again.
async fn attempt_with_id<M, T, F, A>(
    channel: AuthChannel,
    message: M,
    call_id: Arc<OnceLock<RequestId>>,
    send: F,
) -> Result<Response<T>, Status>
where
    M: Clone,
    F: Fn(AuthChannel, Request<M>) -> A,
    A: Future<Output = Result<Response<T>, Status>>,
{
    loop {
        let id = call_id.get().copied();
        let value = id.map_or(AsciiMetadataValue::from_static(NEW_REQUEST_ID), |id| {
            id.to_string().parse().expect("digits are a valid metadata value")
        });
        let mut request = Request::new(message.clone());
        request.metadata_mut().insert(REQUEST_ID_METADATA_KEY, value);
        let result = send(channel.clone(), request).await;
        match result.as_ref().err().and_then(issued_request_id) {
            Some(issued) if id.is_none() => {
                let _already_set = call_id.set(issued);
            }
            Some(_) | None => return result,
        }
    }
}

fn issued_request_id(status: &Status) -> Option<RequestId> {
    RequestId::parse(status.metadata().get(REQUEST_ID_METADATA_KEY)?.to_str().ok()?)
}

impl Client {
    /// Like [`Client::submit_with_retry`], but all attempts have the same id: this one, or one from a node.
    pub(crate) fn submit_with_request_id<M, T, F, A>(
        &self,
        message: M,
        id: Option<RequestId>,
        send: F,
    ) -> ClientFuture<'_, T>
    where
        M: Clone + Send + Sync + 'static,
        T: Send + 'static,
        F: Fn(AuthChannel, Request<M>) -> A + Copy + Send + Sync + 'static,
        A: Future<Output = Result<Response<T>, Status>> + Send + 'static,
    {
        let call_id = Arc::new(id.map_or_else(OnceLock::new, OnceLock::from));
        let call =
            move |channel: AuthChannel| attempt_with_id(channel, message.clone(), Arc::clone(&call_id), send);
        Box::pin(self.submit_with_retry(call))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lines_without_an_id_of_their_own_need_one() {
        for op in ["set_limits", "hold", "release", "end_rule", "close_period", "assign_loan"] {
            assert!(line_needs_id(&format!(r#"{{"reason":"op", "op" : "{op}"}}"#)), "{op}");
        }
        for op in ["create_transfers", "repay", "record_decision", "sell_receivable", "lookup_accounts", ""] {
            assert!(!line_needs_id(&format!(r#"{{"op":"{op}"}}"#)), "{op}");
        }
    }
}
