//! The two steps that every gRPC method shares. The methods themselves only convert messages.

use super::{CallContext, Gateway, to_grpc_status};
use fen_api::{LEADER_ADDRESS_METADATA_KEY, RESPONSE_AGE_METADATA_KEY};
use fen_base::error::ServeError;
use tonic::{Request, Response, Status};

pub(super) type RpcReply<T> = Result<Response<T>, Status>;

/// Splits a request into its message and the call that its metadata describes.
pub(super) fn accept<M>(request: Request<M>) -> (M, CallContext) {
    let call = CallContext::from_headers(request.metadata().as_ref());
    (request.into_inner(), call)
}

impl CallContext {
    /// Converts the call's result to its response, with the staleness if a replica may have served it.
    pub(super) fn respond<T>(&self, result: Result<T, ServeError>) -> RpcReply<T> {
        let mut response = Response::new(result.map_err(to_grpc_status)?);
        if let Some(age) = self.staleness_ms() {
            response.metadata_mut().insert(RESPONSE_AGE_METADATA_KEY, age.into());
        }
        Ok(response)
    }
}

impl Gateway {
    /// Like [`CallContext::respond`], for a write. The response has the [leader hint](Self::leader_hint).
    pub(super) fn respond_to_write<T>(
        &self,
        result: Result<T, ServeError>,
        call: &CallContext,
    ) -> RpcReply<T> {
        let mut response = call.respond(result)?;
        if let Some(address) = self.leader_hint(call).and_then(|address| address.parse().ok()) {
            response.metadata_mut().insert(LEADER_ADDRESS_METADATA_KEY, address);
        }
        Ok(response)
    }
}
