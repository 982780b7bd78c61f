//! Extracts a request body, reporting failures in the API's standard error format.

use super::error;
use crate::config::REQUEST_MB_MAX;
use axum::body::Bytes;
use axum::extract::{FromRequest, Request};
use axum::http::StatusCode;
use axum::response::Response;
use tonic::{Code, Status};

/// A completely received request body.
pub(super) struct FullBody(pub(super) Bytes);

impl<S: Send + Sync> FromRequest<S> for FullBody {
    type Rejection = Response;

    async fn from_request(request: Request, state: &S) -> Result<Self, Response> {
        let rejection = match Bytes::from_request(request, state).await {
            Ok(bytes) => return Ok(Self(bytes)),
            Err(rejection) => rejection,
        };
        // Per-client limits are enforced at the listener, for both gRPC and REST, and arrive here as a gRPC
        // status.
        let mut cause: Option<&(dyn std::error::Error + 'static)> = Some(&rejection);
        while let Some(source) = cause {
            if let Some(status) = source.downcast_ref::<Status>() {
                let code = if status.code() == Code::DeadlineExceeded {
                    StatusCode::REQUEST_TIMEOUT
                } else {
                    StatusCode::TOO_MANY_REQUESTS
                };
                return Err(error(code, "", status.message()));
            }
            cause = source.source();
        }
        if rejection.status() == StatusCode::PAYLOAD_TOO_LARGE {
            let reason = format!("the body exceeds the limit of {REQUEST_MB_MAX} MiB: send several requests");
            return Err(error(StatusCode::PAYLOAD_TOO_LARGE, "", &reason));
        }
        Err(error(rejection.status(), "", &rejection.body_text()))
    }
}
