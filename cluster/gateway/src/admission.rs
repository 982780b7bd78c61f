//! Authentication and authorisation: the single check that every gRPC and REST request passes.
//!
//! A connection is authenticated by a certificate and a call by a bearer token; the token takes precedence.
//! Permissions come from the grants in this node's copy of the cluster directory. If the call's name
//! determines the operation, it is authorised here using [`call_operations`]. If its content does, the gateway
//! authorises it (`gateway/access.rs`).
//!
//! **Invariants.** A node with certificates serves only callers who have a role, and a node's certificate only for
//! initialising the cluster and reading its status. A cluster is open only without TLS, which is limited to loopback, or
//! before its data is upgraded from a release that started open. Once grants are enforced, a call unknown to
//! [`call_operations`] is not served. Only the calls that operate the cluster are served before it follows the rules of
//! this release, so no other code in the gateway checks a behaviour version.
//!
//! Internal operations, which have no caller, are not authorised.

use super::access::may_merge_calls;
use super::call_operations::{self, CallAccess};
use super::outcome::call_outcome_label;
use super::{CallContext, Gateway, is_grpc, rest, sites};
use axum::extract::{MatchedPath, Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use fen_access::principal::PrincipalKind;
use fen_access::token::TokenError;
use fen_access::{AccessDenial, Operation, Principal};
use fen_api::node_reports::EventKind;
use fen_api::{
    ACCEPTS_MERGED_BATCHES_METADATA_KEY, APPROVAL_REASON_METADATA_KEY, ErrorCause, FAIL_FAST_METADATA_KEY,
    MERGED_BATCH_METADATA_KEY, RETRIED_METADATA_KEY,
};
use fen_base::error::ServeError;
use fen_book::Behaviour;
use fen_net::CertificateId;
use fen_node::NodeContext;
use fen_node::access::known_grants_version;
use fen_node::directory::Directory;
use fen_shard::caller::Caller;
use std::net::IpAddr;
use std::sync::Arc;
use thiserror::Error;

/// The remote end of a connection.
#[derive(Clone, Debug)]
pub(crate) struct ClientPeer {
    /// The remote address.
    pub(crate) remote_ip: IpAddr,
    /// The credential that it presented.
    pub(crate) credential: PresentedCredential,
}

/// The credential that a [`ClientPeer`] presented.
#[derive(Clone, Debug)]
pub(crate) enum PresentedCredential {
    /// No credential: a loopback connection without TLS.
    Plaintext,
    /// TLS without a client certificate, so a token is required.
    NoCertificate,
    /// A certificate from the cluster's CA, and the principal that it names, if any.
    Certificate(Option<Principal>, Option<CertificateId>),
    /// A console login by link: the principal that it was created for, if any, and the certificate that
    /// requested it.
    ConsoleLoginLink(Option<Principal>, Option<CertificateId>),
}

impl PresentedCredential {
    /// Returns the credential of a TLS connection.
    pub(crate) fn from_tls(certificate: Option<&[u8]>) -> Self {
        let principal_of = |der| {
            Principal::from_certificate(der).unwrap_or_else(|reason| {
                tracing::warn!(
                    %reason,
                    "client certificate names no valid principal; treating it as anonymous"
                );
                None
            })
        };
        certificate.map_or(Self::NoCertificate, |der| {
            Self::Certificate(principal_of(der), CertificateId::from_der(der))
        })
    }
}

/// An authentication failure.
#[derive(PartialEq, Eq, Debug, Error)]
pub(crate) enum AuthError {
    #[error("authorization: expected a bearer token")]
    NotBearerToken,
    #[error(transparent)]
    Token(#[from] TokenError),
    #[error("the certificate has been revoked: request a new one")]
    RevokedCertificate,
    #[error("present a client certificate of this cluster or a bearer token")]
    MissingCredential,
}

/// Authenticates the caller by token if there is one, otherwise by certificate. Revoking a certificate ends
/// everything derived from it: logins, links and console requests on its holder's behalf. The listener closes
/// the connection itself.
pub(crate) fn authenticate_caller(
    context: &NodeContext,
    peer: Option<&ClientPeer>,
    headers: &HeaderMap,
) -> Result<Caller, AuthError> {
    let from = peer.map(|peer| peer.remote_ip);
    if let (Some(issuer), Some(authorization)) =
        (context.access_control.token_validator(), headers.get(header::AUTHORIZATION))
    {
        let token = authorization.to_str().ok().and_then(|text| text.split_once(' '));
        let token = token.filter(|(kind, _)| kind.eq_ignore_ascii_case("bearer"));
        let (_, token) = token.ok_or(AuthError::NotBearerToken)?;
        let principal = issuer.authenticate(token.trim())?;
        return Ok(Caller::new(Some(principal), "token", from));
    }
    let from_certificate =
        |principal: &Option<Principal>, certificate: &Option<CertificateId>, auth_method| {
            let credentials = context.health_probe.tls_credentials();
            let is_revoked =
                |id: &CertificateId| credentials.is_some_and(|credentials| credentials.is_revoked(id));
            if certificate.as_ref().is_some_and(is_revoked) {
                return Err(AuthError::RevokedCertificate);
            }
            Ok(Caller::new(principal.clone(), auth_method, from).with_certificate(certificate.clone()))
        };
    match peer.map(|peer| &peer.credential) {
        None | Some(PresentedCredential::Plaintext) => Ok(Caller::new(None, "", from)),
        Some(PresentedCredential::NoCertificate) => Err(AuthError::MissingCredential),
        Some(PresentedCredential::Certificate(principal, certificate)) => {
            from_certificate(principal, certificate, "certificate")
        }
        Some(PresentedCredential::ConsoleLoginLink(principal, certificate)) => {
            from_certificate(principal, certificate, "link")
        }
    }
}

/// Returns the reason that the caller gave for the request, if any. Some HTTP libraries send only ASCII, so
/// it may be percent-encoded as in RFC 8187.
fn parse_reason_header(headers: &HeaderMap) -> String {
    let reason = headers
        .get(APPROVAL_REASON_METADATA_KEY)
        .and_then(|reason| std::str::from_utf8(reason.as_bytes()).ok());
    let reason = reason.unwrap_or_default().trim();
    match reason.strip_prefix("UTF-8''") {
        Some(encoded) => {
            let decoded = percent_encoding::percent_decode_str(encoded).decode_utf8_lossy();
            decoded.replace(char::is_control, " ").trim().to_owned()
        }
        None => reason.to_owned(),
    }
}

/// The HTTP authentication challenge sent to an unauthenticated caller.
const AUTH_CHALLENGE: HeaderValue = HeaderValue::from_static("Bearer realm=\"fen\"");

/// Builds the response to a caller whose credentials are invalid, in the caller's protocol.
fn unauthenticated_response(headers: &HeaderMap, reason: &str) -> Response {
    let mut response = if is_grpc(headers) {
        tonic::Status::unauthenticated(reason).into_http()
    } else {
        rest::error_response_for_status(StatusCode::UNAUTHORIZED, "", reason)
    };
    response.headers_mut().insert(header::WWW_AUTHENTICATE, AUTH_CHALLENGE);
    response
}

/// Decides whether a node with certificates serves a caller at all.
fn admit(directory: &Directory, caller: &Caller, access: CallAccess, call: &str) -> Result<(), ServeError> {
    let principal = caller.principal.as_ref();
    let is_probe = call.starts_with("/grpc.health.") || ["/healthz", "/readyz"].contains(&call);
    let operation = match access {
        CallAccess::RequiresPermission(operation) => Some(operation),
        CallAccess::Unrestricted => Some(Operation::ReadStatus),
        CallAccess::DependsOnRequestBody | CallAccess::UnknownCall => None,
    };
    let reject = |cause: ErrorCause, reason: String| {
        caller.set_subject(call.to_owned());
        caller.record_rejection(reason.clone());
        Err(ServeError::forbidden(cause, reason))
    };
    if let Some(node) = principal.filter(|principal| principal.kind() == PrincipalKind::Node) {
        if matches!(operation, Some(Operation::Found | Operation::ReadStatus)) {
            return Ok(());
        }
        let reason = format!("{node} is a node, not a client: use a certificate from `fen access issue`");
        return reject(ErrorCause::ClientCertificateRequired, reason);
    }
    if operation == Some(Operation::Found) {
        let reason = "only a node's certificate can initialise a cluster: run `fen cluster init`".to_owned();
        return reject(ErrorCause::AccessRule, reason);
    }
    // An open standby with the data of an earlier release is upgraded only after its promotion, which it must accept.
    if is_probe || !Behaviour::new(directory.behaviour_version).requires_roles() {
        return Ok(());
    }
    let access = &directory.access_control;
    if !access.are_grants_enforced() {
        return Err(ServeError::not_ready("the cluster has no administrator yet: run fen cluster init"));
    }
    match principal {
        Some(principal) if access.permission_table().has_role(principal) => Ok(()),
        Some(principal) => {
            let cause =
                ErrorCause::MissingRole { principal: principal.to_string(), operation: call.to_owned() };
            reject(
                cause,
                format!("{principal} has no role: ask the administrator or a security officer for one"),
            )
        }
        None => {
            let denial = AccessDenial::Unauthenticated { operation: operation.unwrap_or(Operation::LogIn) };
            caller.record_rejection(denial.to_string());
            Err(ServeError::denied(denial))
        }
    }
}

/// Waits until the cluster follows the rules of this release, unless the call does not use its data.
async fn wait_for_upgrade(
    context: &NodeContext,
    access: CallAccess,
    call: &str,
    headers: &HeaderMap,
) -> Result<(), ServeError> {
    if matches!(access, CallAccess::Unrestricted | CallAccess::UnknownCall)
        || call_operations::operates_cluster(call)
    {
        return Ok(());
    }
    context.wait_until_upgraded(CallContext::from_headers(headers).deadline).await
}

/// Authenticates a call and forwards it if the caller is authorised to make it.
pub(crate) async fn authorise_and_forward_call(
    State(gateway): State<Gateway>,
    request: Request,
    next: Next,
) -> Response {
    let (context, delayed_until) = (gateway.context(), gateway.pause_detector.delay_end());
    let headers = request.headers();
    let (uri, route) = (request.uri().clone(), request.extensions().get::<MatchedPath>().cloned());
    let (named_call, call) =
        call_operations::classify_call(request.method(), uri.path(), route.as_ref().map(MatchedPath::as_str));
    let upgraded = wait_for_upgrade(&context, named_call, call, headers).await;
    // The directory is read after the wait, because the grants may have changed during it.
    let (control, directory) = (&context.access_control, context.shard_router.directory());
    let is_enforced = directory.access_control.are_grants_enforced();
    let mut authenticated = authenticate_caller(&context, request.extensions().get(), headers);
    if matches!(authenticated, Err(AuthError::Token(TokenError::UnknownKey))) {
        // The token's issuer may have just started to use a new signing key.
        control.refresh_keys().await;
        authenticated = authenticate_caller(&context, request.extensions().get(), headers);
    }
    let caller = match authenticated {
        Ok(caller) => {
            let caller = caller
                .with_logged_identity(known_grants_version(&directory))
                .with_reason(parse_reason_header(headers))
                .with_settings_delayed_until(delayed_until)
                .with_fail_fast(headers.get(FAIL_FAST_METADATA_KEY).is_some_and(|value| value == "true"));
            Arc::new(caller.with_merged_batch(headers.contains_key(MERGED_BATCH_METADATA_KEY)))
        }
        Err(error) => {
            let reason = error.to_string();
            let anonymous =
                Caller::new(None, "", request.extensions().get::<ClientPeer>().map(|peer| peer.remote_ip));
            anonymous.record_rejection(reason.clone());
            control.audit_call(&anonymous, is_enforced, call, "refused");
            return unauthenticated_response(headers, &reason);
        }
    };
    let decision = match named_call {
        CallAccess::RequiresPermission(operation) => gateway.authorize_operation(&caller, operation),
        CallAccess::UnknownCall if is_enforced => {
            return rest::handle_unknown_path(headers.clone()).await;
        }
        CallAccess::Unrestricted | CallAccess::DependsOnRequestBody | CallAccess::UnknownCall => Ok(()),
    };
    let has_certificates = context.health_probe.tls_credentials().is_some();
    let decision = decision
        .and_then(|()| if has_certificates { admit(&directory, &caller, named_call, call) } else { Ok(()) })
        .and_then(|()| sites::check_call_is_served(&context, call))
        .and(upgraded);
    let audit = control.audit_on_drop(&caller, is_enforced, call);
    let mut response = match decision {
        Ok(()) => caller.clone().run_in_scope(next.run(request)).await,
        Err(error) => rest::rejection_response(headers, error),
    };
    sites::add_standby_lag_to_staleness(&context, &mut response);
    if may_merge_calls(&directory, &caller) {
        response
            .headers_mut()
            .insert(ACCEPTS_MERGED_BATCHES_METADATA_KEY, HeaderValue::from(directory.shards.len()));
    }
    if caller.was_retried() {
        response.headers_mut().insert(RETRIED_METADATA_KEY, HeaderValue::from_static("true"));
    }
    audit.finish(call_outcome_label(&response));
    if let Some(rejection) = control.rejection_event(&caller) {
        context.shard_router.recent_activity().record_event(EventKind::Refusal, rejection);
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_is_plain_or_percent_encoded() {
        for (header, reason) in [("100%25 paid", "100%25 paid"), ("UTF-8''%E5%88%86%0A100%25", "分 100%")] {
            let mut headers = HeaderMap::new();
            headers.insert(APPROVAL_REASON_METADATA_KEY, HeaderValue::from_static(header));
            assert_eq!(parse_reason_header(&headers), reason);
        }
    }
}
