//! The listener for staff and programs: the JSON API under `/v1`, the pages, `/metrics` and `/ready`.
//!
//! Only `/metrics` and `/ready` work without credentials. A caller is authenticated before the body is read.

mod auth;
mod metrics;
mod pages;
mod payments;

use crate::cards::CardService;
use crate::config::{ApiRole, ApiUser};
use crate::engine::PaymentEngine;
use crate::error::{InterbankError, Unavailable};
use crate::request::ApiRequest;
use auth::ApiCaller;
use axum::Router;
use axum::body::Body;
use axum::extract::{Query, Request};
use axum::http::request::Parts;
use axum::http::{HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

const BODY_BYTES_MAX: usize = 16 << 20;
/// The limit for payment files and sanctions lists.
const UPLOADED_FILE_BYTES_MAX: usize = 256 << 20;
const SECURITY_HEADERS: [(header::HeaderName, &str); 3] = [
    (header::CACHE_CONTROL, "no-store"),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (
        header::CONTENT_SECURITY_POLICY,
        "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; frame-ancestors 'none'",
    ),
];

/// The services behind the listener once this instance is active.
pub(crate) struct ActiveServices {
    pub(crate) engine: Arc<PaymentEngine>,
    pub(crate) cards: Option<CardService>,
}

/// The state of the listener.
pub(crate) struct InterbankApi {
    pub(crate) users: Vec<ApiUser>,
    pub(crate) active_services: OnceLock<Arc<ActiveServices>>,
}

/// The fields of a query string or a form.
type FormFields = BTreeMap<String, String>;

/// Decodes a query string or a form, without its empty fields.
fn parse_form_fields(encoded: &str) -> Result<FormFields, InterbankError> {
    let uri: Uri = format!("/?{encoded}").parse().map_err(|error| InterbankError::invalid("form", error))?;
    let Query(mut fields) =
        Query::<FormFields>::try_from_uri(&uri).map_err(|error| InterbankError::invalid("form", error))?;
    fields.retain(|_, value| !value.is_empty());
    Ok(fields)
}

/// Decodes a segment of a path.
fn decode_path_segment(segment: &str) -> Result<String, InterbankError> {
    let field = format!("id={}", segment.replace('+', "%2B").replace('&', "%26"));
    Ok(parse_form_fields(&field)?.remove("id").unwrap_or_default())
}

async fn read_body(body: Body, bytes_max: usize) -> Result<Bytes, InterbankError> {
    axum::body::to_bytes(body, bytes_max).await.map_err(|error| InterbankError::invalid("body", error))
}

fn build_response(status: u16, content_type: &'static str, body: impl Into<Body>) -> Response {
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    (status, [(header::CONTENT_TYPE, content_type)], body.into()).into_response()
}

fn json_response(status: u16, value: &Value) -> Response {
    build_response(status, "application/json", serde_json::to_vec(value).unwrap_or_default())
}

fn authorization_header(parts: &Parts) -> &str {
    parts.headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

impl InterbankApi {
    pub(crate) fn into_router(self: Arc<Self>) -> Router {
        Router::new().fallback(move |request: Request| async move {
            // A request runs to its end even if the client disconnects.
            let task = tokio::spawn(async move { self.handle_request(request).await });
            task.await.unwrap_or_else(|_| StatusCode::INTERNAL_SERVER_ERROR.into_response())
        })
    }

    pub(crate) async fn handle_request(&self, request: Request) -> Response {
        let (parts, body) = request.into_parts();
        let result = match parts.uri.path() {
            "/ready" => self.active_services().map(|_| build_response(200, "text/plain", "ready\n")),
            "/metrics" => self.metrics_response(&parts),
            path if path.starts_with("/v1/") => Box::pin(self.handle_api_call(&parts, body)).await,
            _ => Ok(Box::pin(pages::handle_page_request(self, &parts, body)).await),
        };
        let mut response =
            result.unwrap_or_else(|error| json_response(error.http_status_and_code().0, &error.to_json()));
        for (name, value) in SECURITY_HEADERS {
            response.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        response
    }

    fn active_services(&self) -> Result<&Arc<ActiveServices>, InterbankError> {
        self.active_services.get().ok_or_else(|| Unavailable::Standby.into())
    }

    fn status_json(&self) -> Result<Value, InterbankError> {
        self.active_services
            .get()
            .map_or_else(|| Ok(json!({"active": false})), |services| services.engine.status_json())
    }

    /// Returns the metrics. Only a caller who may read the status gets the bank's position.
    fn metrics_response(&self, parts: &Parts) -> Result<Response, InterbankError> {
        let mut status = self.status_json()?;
        let caller = ApiCaller::authenticate_bearer(&self.users, authorization_header(parts));
        if !caller.is_ok_and(|caller| caller.has_role(ApiRole::Viewer)) {
            (status["position"], status["available"]) = (Value::Null, Value::Null);
        }
        Ok(build_response(200, "text/plain; version=0.0.4", metrics::render(&status)))
    }

    async fn handle_api_call(&self, parts: &Parts, body: Body) -> Result<Response, InterbankError> {
        let caller = ApiCaller::authenticate_bearer(&self.users, authorization_header(parts))?;
        let segments: Vec<&str> = parts.uri.path().split('/').skip(2).collect();
        let (role, is_delegated) = match (parts.method.as_str(), &segments[..]) {
            (_, ["screening", ..]) => (ApiRole::Compliance, true),
            ("GET", ["cards", ..]) | (_, ["cards", "messages"] | ["cards", _, "block"]) => {
                (ApiRole::Cards, true)
            }
            // Other card routes, such as registration, need the payments role: a card processor must not choose the
            // accounts that it can debit.
            (_, ["cards", ..] | ["payee-verifications"]) => (ApiRole::Payments, true),
            ("GET", _) => (ApiRole::Viewer, false),
            _ => (ApiRole::Payments, false),
        };
        caller.require_role(role)?;
        if segments == ["status"] {
            return Ok(json_response(200, &self.status_json()?));
        }
        let services = self.active_services()?;
        let is_file = matches!(segments[..], ["files"] | ["screening", "lists", ..]);
        let body = read_body(body, if is_file { UPLOADED_FILE_BYTES_MAX } else { BODY_BYTES_MAX }).await?;
        if !is_delegated {
            return payments::handle_payments_request(
                &services.engine,
                parts,
                &segments,
                body,
                caller.name(),
            )
            .await;
        }
        let (services, method, uri) = (services.clone(), parts.method.clone(), parts.uri.clone());
        let caller = caller.name().to_owned();
        let task = tokio::task::spawn_blocking(move || {
            let path = uri.path_and_query().map_or("", axum::http::uri::PathAndQuery::as_str);
            let request = ApiRequest { method: method.as_str(), path, body: &body, caller: &caller };
            if path.starts_with("/v1/cards") {
                let cards = services
                    .cards
                    .as_ref()
                    .ok_or(InterbankError::NotFound("route without the table [cards]"));
                return cards.map(|cards| cards.handle_request(&request));
            }
            let screening =
                services.engine.screening.as_ref().map(|screening| screening.handle_request(&request));
            screening.ok_or(InterbankError::NotFound("route without the table [screening]"))
        });
        let (status, value) = task.await.map_err(|error| InterbankError::unavailable("request", error))??;
        Ok(json_response(status, &value))
    }
}
