//! Bearer tokens from the bank's own token issuer, and a gRPC channel that attaches a token to each call.
//!
//! A token lasts minutes, but a long import takes hours. A token file is therefore reread every 30 seconds, so that
//! another program can renew the token while the client runs.
//!
//! **Invariant.** Tokens never appear in messages or debug output.

use crate::APPROVAL_REASON_METADATA_KEY;
use crate::security::{ClientSecurity, ReadFileError, read_text_file};
use parking_lot::Mutex;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use tonic::body::Body;
use tonic::codegen::Service;
use tonic::codegen::http::{HeaderValue, Request, Response, header::AUTHORIZATION};
use tonic::transport::{Channel, Error};

/// The environment variable that holds a token or the path of a token file.
pub const TOKEN_VARIABLE: &str = "FEN_TOKEN";

const TOKEN_FILE_RELOAD_INTERVAL: Duration = Duration::from_secs(30);

/// A bearer token from the bank's own issuer. A token file is reread every 30 seconds, and tokens are never
/// printed. Cheap to clone.
#[derive(Clone)]
pub struct Token(Arc<Mutex<TokenState>>);

struct TokenState {
    authorization_header: HeaderValue,
    /// The token file, and when it was last read.
    token_file_and_read_time: Option<(PathBuf, Instant)>,
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token")
    }
}

/// Returns whether the text has the three parts of a JSON Web Token.
fn has_jwt_format(text: &str) -> bool {
    let is_part = |part: &str| {
        !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_=".contains(&byte))
    };
    text.split('.').count() == 3 && text.split('.').all(is_part)
}

fn build_bearer_header(text: &str) -> Option<HeaderValue> {
    let mut header = HeaderValue::try_from(format!("Bearer {}", text.trim())).ok()?;
    header.set_sensitive(true);
    has_jwt_format(text.trim()).then_some(header)
}

/// An error from loading a bearer token.
#[derive(Debug, thiserror::Error)]
pub enum TokenError {
    /// The file cannot be read.
    #[error(transparent)]
    Read(#[from] ReadFileError),
    /// The file at this path does not contain a JSON Web Token.
    #[error("{}: the file does not contain a token (three parts separated by dots)", .0.display())]
    NotAToken(PathBuf),
    /// The text is not a JSON Web Token.
    #[error("not a token: expected three parts separated by dots")]
    Malformed,
    /// The token or the file in [`TOKEN_VARIABLE`] has this error.
    #[error("{TOKEN_VARIABLE}: {0}")]
    InEnvironment(Box<Self>),
}

fn read_bearer_header(file: &Path) -> Result<HeaderValue, TokenError> {
    build_bearer_header(&read_text_file(file)?).ok_or_else(|| TokenError::NotAToken(file.to_owned()))
}

impl Token {
    /// Creates a token from its text.
    ///
    /// # Errors
    /// Returns an error if the text is not a token.
    pub fn new(text: &str) -> Result<Self, TokenError> {
        let authorization_header = build_bearer_header(text).ok_or(TokenError::Malformed)?;
        Ok(Self(Arc::new(Mutex::new(TokenState { authorization_header, token_file_and_read_time: None }))))
    }

    /// Loads a token from a file, which is reread every 30 seconds to pick up a renewed token.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or does not contain a token.
    pub fn from_file(file: &Path) -> Result<Self, TokenError> {
        let authorization_header = read_bearer_header(file)?;
        let state = TokenState {
            authorization_header,
            token_file_and_read_time: Some((file.to_owned(), Instant::now())),
        };
        Ok(Self(Arc::new(Mutex::new(state))))
    }

    /// Loads the token in [`TOKEN_VARIABLE`], or from the file that it names. Returns `None` if the variable
    /// is not set.
    ///
    /// # Errors
    /// Returns an error if the value is neither a token nor a token file.
    pub fn from_environment() -> Result<Option<Self>, TokenError> {
        let Some(value) = std::env::var_os(TOKEN_VARIABLE).filter(|value| !value.is_empty()) else {
            return Ok(None);
        };
        let token =
            match value.to_str().filter(|text| has_jwt_format(text.trim()) && !Path::new(text).exists()) {
                Some(text) => Self::new(text),
                None => Self::from_file(Path::new(&value)),
            };
        token.map(Some).map_err(|error| TokenError::InEnvironment(Box::new(error)))
    }

    fn current_bearer_header(&self) -> HeaderValue {
        let mut state = self.0.lock();
        if let Some((file, read_at)) = state.token_file_and_read_time.take() {
            if read_at.elapsed() < TOKEN_FILE_RELOAD_INTERVAL {
                state.token_file_and_read_time = Some((file, read_at));
            } else {
                // Keep the previous token if the file is being rewritten.
                state.authorization_header =
                    read_bearer_header(&file).unwrap_or_else(|_| state.authorization_header.clone());
                state.token_file_and_read_time = Some((file, Instant::now()));
            }
        }
        state.authorization_header.clone()
    }
}

impl ClientSecurity {
    /// Loads the TLS files in `directory`, like [`Self::from_directory`]. A client that has a token needs only
    /// `authority.pem`; its certificate and key are loaded if present.
    ///
    /// # Errors
    /// See [`ClientSecurity::from_directory`].
    pub fn from_tls_directory(
        directory: &Path,
        server_name: &str,
        has_token: bool,
    ) -> Result<Self, ReadFileError> {
        if !has_token || directory.join("client.pem").exists() {
            return Self::from_directory(directory, server_name);
        }
        let ca_certificate = read_text_file(&directory.join("authority.pem"))?;
        Ok(Self {
            authority: ca_certificate,
            certificate: String::new(),
            key: String::new(),
            server_name: server_name.to_owned(),
        })
    }
}

/// A gRPC channel that adds the caller's token, approval reason and request options, if any, to each call's metadata.
#[derive(Clone)]
pub(crate) struct AuthChannel {
    pub(crate) channel: Channel,
    pub(crate) token: Option<Token>,
    /// The reason shown to the approver of a call. See [`APPROVAL_REASON_METADATA_KEY`].
    pub(crate) approval_reason: Option<HeaderValue>,
    /// Whether reads must show one point in time across shards. See [`crate::READ_CONSISTENCY_METADATA_KEY`].
    pub(crate) uses_snapshot_reads: bool,
    /// The timeout that the node should apply to the call. See [`crate::TIMEOUT_METADATA_KEY`].
    pub(crate) server_side_timeout: Option<std::time::Duration>,
}

impl Service<Request<Body>> for AuthChannel {
    type Response = Response<Body>;
    type Error = Error;
    type Future = <Channel as Service<Request<Body>>>::Future;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Error>> {
        Service::poll_ready(&mut self.channel, context)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        if let Some(token) = &self.token {
            request.headers_mut().insert(AUTHORIZATION, token.current_bearer_header());
        }
        if let Some(reason) = &self.approval_reason {
            request.headers_mut().insert(APPROVAL_REASON_METADATA_KEY, reason.clone());
        }
        if self.uses_snapshot_reads {
            request
                .headers_mut()
                .insert(crate::READ_CONSISTENCY_METADATA_KEY, HeaderValue::from_static("snapshot"));
        }
        if fen_ledger::future_days::are_future_days_allowed() {
            request.headers_mut().insert(crate::ALLOW_FUTURE_METADATA_KEY, HeaderValue::from_static("true"));
        }
        request.headers_mut().insert(crate::FAIL_FAST_METADATA_KEY, HeaderValue::from_static("true"));
        if let Some(timeout_ms) =
            self.server_side_timeout.and_then(|timeout| u64::try_from(timeout.as_millis()).ok())
        {
            request.headers_mut().insert(crate::TIMEOUT_METADATA_KEY, HeaderValue::from(timeout_ms));
        }
        Service::call(&mut self.channel, request)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_distinguished_from_paths_and_never_printed() {
        let token = Token::new(" eyJh.eyJz.c2ln_-\n").unwrap();
        assert_eq!(token.current_bearer_header().to_str().unwrap(), "Bearer eyJh.eyJz.c2ln_-");
        assert_eq!(format!("{token:?} {:?}", token.current_bearer_header()), "Token Sensitive");
        for invalid in ["", "a.b", "a.b.c.d", "a..c", "a b.c.d", "token.txt"] {
            assert!(Token::new(invalid).is_err(), "{invalid}");
        }
        assert!(
            Token::from_file(Path::new("no/such/file")).unwrap_err().to_string().contains("no/such/file")
        );
    }
}
