//! Who asks, and whether they may: the one check that gRPC and REST pass on their way in.
//!
//! A connection says who is at its other end by a certificate, a call by a bearer token; the token counts where there are
//! both. What a call may do follows from the grants in the directory, as this node has it: where the call alone says what it
//! is, it is judged here, by [`calls`]; where its content does, by the gateway, which knows it (`gateway/access.rs`).
//!
//! **Invariants.** Without grants everything is done as it was before there were any. While they are only watched, what they
//! would refuse is done and logged. A call that [`calls`] does not know is not served once grants are in force. A caller who
//! shows neither a certificate nor a token is let in on loopback without TLS only.
//!
//! What is done inside the node, without a caller, is not judged.

use super::access::may_merge;
use super::call_operations::{self, NamedCall};
use super::door::outcome;
use super::{Gateway, rest, sites};
use crate::node::NodeContext;
use crate::node::access::known_grants;
use crate::shard::caller::Caller;
use axum::extract::{MatchedPath, Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use fen_access::token::TokenFault;
use fen_access::{Mode, Principal};
use fen_api::report::EventKind;
use fen_api::{ACCEPTS_MERGED_KEY, MERGED_KEY, REASON_KEY, RETRIED_KEY};
use fen_net::CertificateId;
use std::net::IpAddr;
use std::sync::Arc;

/// What a connection shows of who is at its other end.
#[derive(Clone, Debug)]
pub(crate) struct Peer {
    /// From where.
    pub(crate) from: IpAddr,
    /// By what.
    pub(crate) shown: Shown,
}

/// See [`Peer`].
#[derive(Clone, Debug)]
pub(crate) enum Shown {
    /// Nothing: there is no TLS, on loopback.
    Plaintext,
    /// TLS without a certificate: a token has to say who it is.
    Nothing,
    /// A certificate of the cluster's authority, and whom it names, if anybody.
    Certificate(Option<Principal>, Option<CertificateId>),
    /// A login of the console by a link: for whom it was made, if for anybody, and by which certificate they asked for it.
    Link(Option<Principal>, Option<CertificateId>),
}

impl Shown {
    /// By a connection that has TLS.
    pub(crate) fn of(certificate: Option<&[u8]>) -> Self {
        let named = |der| {
            Principal::of_certificate(der).unwrap_or_else(|reason| {
                tracing::warn!(reason, "a client's certificate is taken for nobody's");
                None
            })
        };
        certificate.map_or(Self::Nothing, |der| Self::Certificate(named(der), CertificateId::of(der)))
    }
}

/// Why nobody is let in.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Stranger {
    pub(crate) reason: String,
    /// Whether the token's key may be one that the issuer has only just begun to use.
    pub(crate) key_is_unknown: bool,
}

impl From<&str> for Stranger {
    fn from(reason: &str) -> Self {
        Self { reason: reason.to_owned(), key_is_unknown: false }
    }
}

/// Who asks: by the token where there is one, else by the certificate. What a certificate has opened ends with it: logins, links, and
/// what the console does for its holder. The connection itself is cut off by the door.
pub(crate) fn identify(
    office: &NodeContext,
    peer: Option<&Peer>,
    headers: &HeaderMap,
) -> Result<Caller, Stranger> {
    let from = peer.map(|peer| peer.from);
    if let (Some(issuer), Some(shown)) = (office.access.issuer(), headers.get(header::AUTHORIZATION)) {
        let token = shown.to_str().ok().and_then(|text| text.split_once(' '));
        let token = token.filter(|(kind, _)| kind.eq_ignore_ascii_case("bearer"));
        let (_, token) = token.ok_or("authorization: a bearer token is expected")?;
        let who = issuer.principal(token.trim()).map_err(|fault| Stranger {
            reason: fault.to_string(),
            key_is_unknown: fault == TokenFault::UnknownKey,
        })?;
        return Ok(Caller::new(Some(who), "token", from));
    }
    let certified = |who: &Option<Principal>, certificate: &Option<CertificateId>, known_by| {
        let credentials = office.health.credentials();
        let is_revoked =
            |id: &CertificateId| credentials.is_some_and(|credentials| credentials.is_revoked(id));
        if certificate.as_ref().is_some_and(is_revoked) {
            return Err(Stranger::from("the certificate has been revoked: ask for a new one"));
        }
        Ok(Caller::new(who.clone(), known_by, from).certified(certificate.clone()))
    };
    match peer.map(|peer| &peer.shown) {
        None | Some(Shown::Plaintext) => Ok(Caller::new(None, "", from)),
        Some(Shown::Nothing) => Err("show a certificate of the cluster, or a bearer token".into()),
        Some(Shown::Certificate(who, certificate)) => certified(who, certificate, "certificate"),
        Some(Shown::Link(who, certificate)) => certified(who, certificate, "link"),
    }
}

/// Why something is asked for, where the call says so.
fn reason_in(headers: &HeaderMap) -> String {
    let reason = headers.get(REASON_KEY).and_then(|reason| std::str::from_utf8(reason.as_bytes()).ok());
    reason.unwrap_or_default().trim().to_owned()
}

/// What a refused caller is told of how to log in, in the words of HTTP.
const HOW_TO_LOG_IN: HeaderValue = HeaderValue::from_static("Bearer realm=\"fen\"");

/// In words of the protocol that the caller speaks.
fn refused(headers: &HeaderMap, status: StatusCode, reason: &str) -> Response {
    let kind = headers.get(header::CONTENT_TYPE);
    if kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/grpc")) {
        if status != StatusCode::UNAUTHORIZED {
            return tonic::Status::permission_denied(reason).into_http();
        }
        let mut response: Response = tonic::Status::unauthenticated(reason).into_http();
        response.headers_mut().insert(header::WWW_AUTHENTICATE, HOW_TO_LOG_IN);
        return response;
    }
    let mut response = rest::error(status, "", reason);
    if status == StatusCode::UNAUTHORIZED {
        response.headers_mut().insert(header::WWW_AUTHENTICATE, HOW_TO_LOG_IN);
    }
    response
}

/// Lets a call in, if its caller may ask for it at all.
pub(crate) async fn admit(State(gateway): State<Gateway>, request: Request, next: Next) -> Response {
    let office = gateway.office();
    let (control, directory) = (&office.access, office.router.directory());
    let mode = directory.access.mode();
    let headers = request.headers();
    let matched = request.extensions().get::<MatchedPath>().map(MatchedPath::as_str);
    let (asked, call) = call_operations::asked(request.method(), request.uri().path(), matched);
    let call = call.to_owned();
    let mut identified = identify(&office, request.extensions().get(), headers);
    if identified.as_ref().is_err_and(|stranger| stranger.key_is_unknown) {
        control.look_for_key().await;
        identified = identify(&office, request.extensions().get(), headers);
    }
    let caller = match identified {
        Ok(caller) => {
            let caller = caller.named_in_log(known_grants(&directory)).giving(reason_in(headers));
            Arc::new(caller.merged(headers.contains_key(MERGED_KEY)))
        }
        Err(Stranger { reason, .. }) => {
            let nobody = Caller::new(None, "", request.extensions().get::<Peer>().map(|peer| peer.from));
            nobody.note_refusal(reason.clone());
            control.remember(&nobody, mode, call, "refused");
            return refused(headers, StatusCode::UNAUTHORIZED, &reason);
        }
    };
    let judged = match asked {
        NamedCall::Operation(operation) => gateway.permits(&caller, operation),
        NamedCall::Unknown if mode == Mode::Closed => return rest::unknown(headers.clone()).await,
        NamedCall::Page | NamedCall::ByContent | NamedCall::Unknown => Ok(()),
    };
    let judged = judged.map_err(|fault| fault.to_string());
    let mut response = match judged.and_then(|()| sites::refusal(&office, &call).map_or(Ok(()), Err)) {
        Ok(()) => caller.clone().does(next.run(request)).await,
        Err(reason) => refused(headers, StatusCode::FORBIDDEN, &reason),
    };
    sites::note_age(&office, &mut response);
    if may_merge(&directory, &caller) {
        response.headers_mut().insert(ACCEPTS_MERGED_KEY, HeaderValue::from(directory.shards.len()));
    }
    if caller.was_retried() {
        response.headers_mut().insert(RETRIED_KEY, HeaderValue::from_static("true"));
    }
    control.remember(&caller, mode, call, outcome(&response));
    if let Some(refusal) = control.news_of(&caller) {
        office.router.recent().note(EventKind::Refusal, refusal);
    }
    response
}
