//! Authentication middleware for every page. Identifies the caller by a console login, a token stored in the
//! browser, or the connection.
//!
//! [`auth_middleware`] authenticates the request and redirects unauthenticated users to the login page. Every
//! handler then receives a [`Session`].
//!
//! **CSRF protection.** Cookies are `SameSite=Strict`, requests that the browser marks as cross-site are
//! rejected, and a form is accepted only with a token derived from a cookie's secret and the logged-in user.

use crate::cookies::{
    FLASH_COOKIE, append_cookie_name_suffix, cookie_port_suffix, decode_hex, encode_hex, read_request_cookie,
    set_cookie,
};
use crate::error::Error;
use crate::host::{AuthenticationError, Credential, User};
use crate::i18n::{MessageCatalog, fill, with_language};
use crate::logins::{Login, LoginHolder, LoginState, LoginStore};
use crate::posted::PostedForm;
use crate::session::{ConsoleState, Session};
use crate::staff::proposal_reason_form;
use crate::table::complete_tables;
use crate::{layout, names};
use axum::Router;
use axum::body::to_bytes;
use axum::extract::{DefaultBodyLimit, Path, Query, Request, State};
use axum::http::header::{self, HeaderMap, HeaderValue};
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use maud::{DOCTYPE, Html, html};
use sha2::{Digest, Sha256};
use std::ops::ControlFlow;
use std::sync::Arc;
use uuid::Uuid;

/// The cookie with the secret from which form tokens are derived.
const FORM_TOKEN_SEED_COOKIE: &str = "fen_seed";
/// The login cookie: `link.` followed by a value that [`LoginStore`] knows, or `token.` followed by a bearer
/// token.
const LOGIN_COOKIE: &str = "fen_login";
/// The cookie for a manually selected language.
const LANGUAGE_COOKIE: &str = "fen_language";
/// Maximum length of a token stored in the browser. A cookie is limited to 4,096 bytes, including its name
/// and attributes.
const TOKEN_BYTES_MAX: usize = 3_900;
/// Maximum number of logins checked per browser.
const LOGINS_PER_BROWSER_MAX: usize = 4;
/// Maximum size of a form that is preserved while the user logs in again. Too small for payment files.
const PRESERVED_FORM_BYTES_MAX: usize = 64 << 10;
/// The Content Security Policy: no external resources and no inline scripts.
const CONTENT_SECURITY_POLICY_VALUE: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; \
                      form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// Returns the link logins that a browser presents: first this address's, then those for other ports on the
/// same machine, as when tunnels lead to several nodes.
fn login_cookie_secrets(headers: &HeaderMap) -> Vec<&str> {
    let sent = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    let pairs = sent.flat_map(|value| value.split(';')).filter_map(|pair| pair.trim().split_once('='));
    let others = pairs.filter(|(name, _)| name.starts_with(LOGIN_COOKIE)).map(|(_, value)| value);
    let links = read_request_cookie(headers, LOGIN_COOKIE).into_iter().chain(others);
    links.filter_map(|login| login.strip_prefix("link.")).take(LOGINS_PER_BROWSER_MAX).collect()
}

/// Returns the bearer token forwarded by the bank's single sign-on proxy.
fn bearer_token(headers: &HeaderMap) -> Option<&str> {
    let (kind, token) = headers.get(header::AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    kind.eq_ignore_ascii_case("bearer").then(|| token.trim())
}

/// Returns the token stored in the browser's login cookie.
fn cookie_token(headers: &HeaderMap) -> Option<&str> {
    read_request_cookie(headers, LOGIN_COOKIE)?.strip_prefix("token.")
}

impl LoginHolder {
    fn credential(&self) -> Credential<'_> {
        Credential::LoginLink { principal: &self.principal, certificate: self.certificate.as_deref() }
    }
}

impl ConsoleState {
    /// Authenticates the caller by a forwarded token, then the browser's cookies, then the connection.
    fn authenticate(&self, request: &Request) -> Result<User, AuthenticationError> {
        let (headers, connection) = (request.headers(), request.extensions());
        if let Some(token) = bearer_token(headers).filter(|_| self.backend_host.accepts_tokens()) {
            return self.backend_host.authenticate(connection, Credential::Token(token));
        }
        if let Some(token) = cookie_token(headers) {
            return self.backend_host.authenticate(connection, Credential::Token(token));
        }
        for link in login_cookie_secrets(headers) {
            if let LoginState::Active(holder) = self.logins.login_state(link) {
                return self.backend_host.authenticate(connection, holder.credential());
            }
        }
        self.backend_host.authenticate(connection, Credential::ClientCertificateOrNone)
    }

    /// Queries the other nodes for a login that this node does not know, because it may have restarted since.
    async fn fetch_login_from_peers(&self, headers: &HeaderMap) {
        let links = login_cookie_secrets(headers);
        if links.iter().any(|link| matches!(self.logins.login_state(link), LoginState::Active(_))) {
            return;
        }
        for link in links.into_iter().filter(|link| self.logins.login_state(link) == LoginState::Unknown) {
            match self.backend_host.find_login(LoginStore::session_hash(link)).await {
                Some(login) => self.logins.apply_replicated_login(&login),
                None => self.logins.cache_as_unknown_login(link),
            }
        }
    }

    /// Replicates a login to the other nodes in the background.
    fn broadcast_login(&self, login: Login) {
        let host = self.backend_host.clone();
        tokio::spawn(async move { host.broadcast_login(login).await });
    }
}

/// Returns whether the browser marks a state-changing request as cross-site.
fn is_cross_site(request: &Request) -> bool {
    let from = request.headers().get("sec-fetch-site").and_then(|from| from.to_str().ok());
    *request.method() != Method::GET && from.is_some_and(|from| !matches!(from, "same-origin" | "none"))
}

/// Middleware that determines the language and the caller before each page, and sets the security headers
/// afterwards.
pub(crate) async fn auth_middleware(site: State<ConsoleState>, request: Request, next: Next) -> Response {
    let headers = request.headers();
    let accepted = headers.get(header::ACCEPT_LANGUAGE).and_then(|value| value.to_str().ok());
    let words = MessageCatalog::for_accept_language(
        read_request_cookie(headers, LANGUAGE_COOKIE).or(accepted).unwrap_or_default(),
    );
    with_language(words, authenticate_and_run(site, request, next)).await
}

async fn authenticate_and_run(
    State(site): State<ConsoleState>,
    mut request: Request,
    next: Next,
) -> Response {
    let (is_secure, cookie_suffix) = (site.backend_host.is_secure(), cookie_port_suffix(request.headers()));
    let (seed, is_new): (Arc<str>, bool) =
        match read_request_cookie(request.headers(), FORM_TOKEN_SEED_COOKIE) {
            Some(seed) => (Arc::from(seed), false),
            None => (Arc::from(Uuid::new_v4().simple().to_string()), true),
        };
    let flash = read_request_cookie(request.headers(), FLASH_COOKIE)
        .and_then(|digits| String::from_utf8(decode_hex(digits)?).ok());
    let request_path = request.uri().path().to_owned();
    let is_login = request_path.starts_with("/console/login");
    site.fetch_login_from_peers(request.headers()).await;
    if let Some(token) = bearer_token(request.headers()).or_else(|| cookie_token(request.headers())) {
        site.backend_host.refresh_keys(token).await;
    }
    let auth_result = site.authenticate(&request);
    let mut response = match auth_result {
        _any if is_cross_site(&request) => Error::invalid_form_token().into_response(),
        Err(error) if !is_login => {
            require_login(&site, request, &FormTokenSeed(seed.clone()), &error.to_string()).await
        }
        Err(_) => {
            request.extensions_mut().insert(FormTokenSeed(seed.clone()));
            next.run(request).await
        }
        Ok(User { principal: who, permissions: may, ledger_connection, customer_file, cluster_client }) => {
            let session = Session {
                principal: who,
                ledger_connection,
                customer_file,
                cluster_client,
                backend_host: site.backend_host.clone(),
                memory: site.memory.clone(),
                permissions: may,
                csrf_secret: seed.clone(),
                flash_message: flash.clone(),
                request_path,
                parameters: Query::try_from_uri(request.uri()).map_or_default(|Query(all)| all),
                is_form_response: *request.method() == Method::POST,
                message_catalog: MessageCatalog::current(),
            };
            request.extensions_mut().insert(FormTokenSeed(seed.clone()));
            request.extensions_mut().insert(session.clone());
            run_page(&site, &session, request, next).await
        }
    };
    if is_new {
        set_cookie(&mut response, FORM_TOKEN_SEED_COOKIE, &seed, is_secure);
    }
    let sets_new_flash = response.headers().get_all(header::SET_COOKIE).iter();
    let sets_new_flash = sets_new_flash
        .filter_map(|cookie| cookie.to_str().ok())
        .any(|cookie| cookie.starts_with(FLASH_COOKIE));
    if flash.is_some() && !sets_new_flash {
        set_cookie(&mut response, FLASH_COOKIE, "", is_secure);
    }
    append_cookie_name_suffix(&mut response, &cookie_suffix);
    set_security_headers(response.headers_mut());
    response
}

/// Runs a page's handler, and completes its response with an error's page, customer names and tables.
async fn run_page(site: &ConsoleState, session: &Session, request: Request, next: Next) -> Response {
    let settings = site.memory.settings.get_or_load(site.backend_host.files_directory()).await;
    let response = wrap_error_page(session, settings.run_as_current(next.run(request)).await);
    let content_type = response.headers().get(header::CONTENT_TYPE);
    if !content_type.is_some_and(|content_type| content_type.as_bytes().starts_with(b"text/html")) {
        return response;
    }
    let (mut head, body) = response.into_parts();
    let bytes = to_bytes(body, usize::MAX).await.unwrap_or_default();
    let page = names::insert_customer_names(session, &String::from_utf8_lossy(&bytes)).await;
    head.headers.remove(header::CONTENT_LENGTH);
    match complete_tables(session, &page) {
        ControlFlow::Continue(page) => Response::from_parts(head, page.into()),
        ControlFlow::Break(download) => download,
    }
}

/// A browser's secret for form tokens. Logging in or out does not change it.
#[derive(Clone)]
pub(crate) struct FormTokenSeed(Arc<str>);

impl FormTokenSeed {
    /// Returns the token for the login form, which is the only form sent before login.
    fn login_form_token(&self) -> String {
        encode_hex(&Sha256::digest(&*self.0)[..16])
    }
}

fn set_security_headers(headers: &mut HeaderMap) {
    let mut set = |name, value| drop(headers.insert(name, HeaderValue::from_static(value)));
    set(header::CONTENT_SECURITY_POLICY, CONTENT_SECURITY_POLICY_VALUE);
    set(header::X_CONTENT_TYPE_OPTIONS, "nosniff");
    // Not `no-referrer`, because browsers would then hide a form's origin.
    set(header::REFERRER_POLICY, "same-origin");
    set(header::CACHE_CONTROL, "no-store");
}

/// Wraps an error response in a full page.
fn wrap_error_page(session: &Session, response: Response) -> Response {
    match response.extensions().get::<Error>() {
        Some(error) => (response.status(), error_page(session, error)).into_response(),
        None => response,
    }
}

/// Renders an error with its remedy, or a notice that the request awaits maker-checker approval.
fn error_page(session: &Session, error: &Error) -> Html {
    let words = session.messages();
    if let Some(id) = error.proposal {
        let body = html! {
            p { (words.errors.awaiting_approval) " " a href=(format!("/console/proposals#{id}")) { (words.errors.proposal) " " (id) } }
            (proposal_reason_form(session, id))
        };
        return layout::render_page(session, words.errors.awaiting_approval_title, &body);
    }
    let body = html! {
        p.message.bad role="alert" { (error.message) }
        p { ((error.remedy)(&words.errors)) }
        (layout::render_detail(&error.detail))
        p { a href="/console/" { (words.page_layout.home) } }
    };
    let title = if error.is_outcome_unknown && session.is_form_response {
        words.errors.outcome_unknown
    } else if error.is_not_found() {
        words.errors.not_found
    } else {
        words.errors.title
    };
    layout::render_page(session, title, &body)
}

/// Sends an unauthenticated user to log in. A form that they just submitted, for example after their login
/// expired, can be resent afterwards.
async fn require_login(
    site: &ConsoleState,
    mut request: Request,
    seed: &FormTokenSeed,
    reason: &str,
) -> Response {
    if *request.method() == Method::GET {
        return Redirect::to("/console/login").into_response();
    }
    let action = request.uri().path().to_owned();
    // Limit how much an unauthenticated client can make the node read.
    DefaultBodyLimit::max(PRESERVED_FORM_BYTES_MAX).apply(&mut request);
    let fields = PostedForm::parse_unverified_fields(request).await.unwrap_or_default();
    let page = if fields.is_empty() || action == "/console/logout" {
        login_page(site, &seed.login_form_token(), Some(reason))
    } else {
        form_resubmission_page(&action, &fields)
    };
    (StatusCode::UNAUTHORIZED, page).into_response()
}

/// Renders a form that was submitted without a login, so that it can be resent. It keeps the token of its
/// original page, so only the user who opened that page can resend it.
fn form_resubmission_page(action: &str, fields: &[(String, String)]) -> Html {
    let words = MessageCatalog::current();
    let body = html! {
        h1 { (words.page_layout.logged_out) }
        p.message.careful role="alert" { (words.page_layout.logged_out_help) }
        p { a href="/console/login" target="_blank" { (words.page_layout.log_in_again) } }
        form method="post" action=(action) {
            @for (name, value) in fields { input type="hidden" name=(name) value=(value); }
            button { (words.page_layout.submit_now) }
        }
    };
    layout::render_bare_page(words.page_layout.logged_out, &body)
}

pub(crate) fn routes() -> Router<ConsoleState> {
    Router::new()
        .route("/console/login", get(show_login_page).merge(post(login_with_token)))
        .route("/console/login/{secret}", get(follow_login_link))
        .route("/console/login/in/{language}", get(choose_language))
        .route("/console/logout", post(logout))
}

/// Renders the login page with the available login methods.
fn login_page(site: &ConsoleState, token: &str, reason: Option<&str>) -> Html {
    let words = MessageCatalog::current();
    let body = html! {
        h1 { "Fen" }
        @if let Some(reason) = reason { p.message.bad role="alert" { (reason) } }
        p { (words.page_layout.log_in_help) }
        ul {
            li { (words.page_layout.by_link) }
            li { (words.page_layout.by_certificate) }
            @if site.backend_host.accepts_tokens() { li { (words.page_layout.by_token) } }
        }
        @if site.backend_host.accepts_tokens() {
            form method="post" action="/console/login" {
                input type="hidden" name="form" value=(token);
                label for="token" { (words.page_layout.token) }
                input #token name="token" type="password" autocomplete="off" required;
                button { (words.page_layout.log_in) }
            }
        }
        (layout::render_language_links(words))
    };
    layout::render_bare_page(words.page_layout.log_in, &body)
}

/// Stores the selected language and redirects back to the referring page.
async fn choose_language(
    State(site): State<ConsoleState>,
    Path(language): Path<String>,
    headers: HeaderMap,
) -> Response {
    let from = headers.get(header::REFERER).and_then(|from| from.to_str().ok()).unwrap_or_default();
    // Use only the path, to prevent a redirect to another site.
    let page = from.split_once("/console/").map_or("", |(_, page)| page);
    let mut response = Redirect::to(&format!("/console/{page}")).into_response();
    set_cookie(
        &mut response,
        LANGUAGE_COOKIE,
        MessageCatalog::for_accept_language(&language).language.tag(),
        site.backend_host.is_secure(),
    );
    response
}

async fn show_login_page(State(site): State<ConsoleState>, request: Request) -> Response {
    if request.extensions().get::<Session>().is_some() {
        return Redirect::to("/console/").into_response();
    }
    let seed = request.extensions().get::<FormTokenSeed>().map_or_default(FormTokenSeed::login_form_token);
    // If the browser presents a login that has ended, show the reason.
    let error =
        read_request_cookie(request.headers(), LOGIN_COOKIE).and_then(|_| site.authenticate(&request).err());
    let reason = error.map(|error| error.to_string());
    login_page(&site, &seed, reason.as_deref()).into_response()
}

/// Stores a bearer token in the browser if it is valid.
async fn login_with_token(State(site): State<ConsoleState>, request: Request) -> Response {
    let seed = request.extensions().get::<FormTokenSeed>().map_or_default(FormTokenSeed::login_form_token);
    let connection = request.extensions().clone();
    let Ok(fields) = PostedForm::parse_unverified_fields(request).await else {
        return Error::invalid_form_token().into_response();
    };
    let text =
        |name: &str| fields.iter().find(|(key, _)| key == name).map_or_default(|(_, value)| value.trim());
    if seed.is_empty() || text("form") != seed {
        let reason = MessageCatalog::current().errors.foreign_form;
        return (StatusCode::FORBIDDEN, login_page(&site, &seed, Some(reason))).into_response();
    }
    let token = text("token");
    let is_token = token.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.~+/=".contains(&byte));
    let auth_result = if token.len() > TOKEN_BYTES_MAX {
        Err(fill!(
            MessageCatalog::current().page_layout.token_too_long,
            token = token.len(),
            token_bytes_max = TOKEN_BYTES_MAX
        ))
    } else if is_token {
        site.backend_host.refresh_keys(token).await;
        site.backend_host
            .authenticate(&connection, Credential::Token(token))
            .map(|_| ())
            .map_err(|error| error.to_string())
    } else {
        Err(MessageCatalog::current().page_layout.invalid_token.to_owned())
    };
    match auth_result {
        Ok(()) => logged_in_response(&site, &format!("token.{token}")),
        Err(reason) => (StatusCode::UNAUTHORIZED, login_page(&site, &seed, Some(&reason))).into_response(),
    }
}

async fn follow_login_link(
    State(site): State<ConsoleState>,
    Path(secret): Path<String>,
    request: Request,
) -> Response {
    let holder = site.logins.login_link_holder(&secret);
    let auth_result =
        holder.map(|holder| site.backend_host.authenticate(request.extensions(), holder.credential()));
    if let Some(Err(error)) = auth_result {
        return (StatusCode::UNAUTHORIZED, login_page(&site, "", Some(&error.to_string()))).into_response();
    }
    if let Some((cookie_value, login)) = site.logins.redeem_login_link(&secret) {
        site.broadcast_login(login);
        logged_in_response(&site, &format!("link.{cookie_value}"))
    } else {
        let reason = MessageCatalog::current().page_layout.link_expired;
        (StatusCode::UNAUTHORIZED, login_page(&site, "", Some(reason))).into_response()
    }
}

/// Sets the login cookie and continues to the console. Uses a page rather than a redirect, because a browser
/// that arrived from another site, such as a link in an email, would not send the cookie with a redirect.
fn logged_in_response(site: &ConsoleState, login: &str) -> Response {
    let words = MessageCatalog::current();
    let page = html! {
        (DOCTYPE)
        html lang=(words.language.tag()) {
            head {
                meta charset="utf-8";
                meta http-equiv="refresh" content="0;url=/console/";
                link rel="icon" href="/console/icon.svg";
                title { "Fen" }
            }
            body { a href="/console/" { (words.page_layout.continue_to_console) } }
        }
    };
    let mut response = page.into_response();
    set_cookie(&mut response, LOGIN_COOKIE, login, site.backend_host.is_secure());
    response
}

async fn logout(State(site): State<ConsoleState>, request: Request) -> Response {
    let presented: Vec<String> =
        login_cookie_secrets(request.headers()).into_iter().map(str::to_owned).collect();
    // Another site's form must not be able to log a user out either.
    let (parts, body) = request.into_parts();
    let posted = PostedForm::parse_and_verify(Request::from_parts(parts, body)).await;
    if let Err(error) = posted {
        return error.into_response();
    }
    for link in &presented {
        if let Some(login) = site.logins.log_out(link) {
            site.broadcast_login(login);
        }
    }
    let mut response = Redirect::to("/console/login").into_response();
    set_cookie(&mut response, LOGIN_COOKIE, "", site.backend_host.is_secure());
    response
}
