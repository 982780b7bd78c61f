//! Authentication and roles.
//!
//! The API takes only bearer tokens, which a browser never adds by itself. The pages take only HTTP Basic
//! credentials, and their forms also carry a value derived from the token, so another site cannot submit them.

use crate::config::{ApiRole, ApiUser};
use crate::error::InterbankError;
use crate::ids;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// An authenticated user.
pub(super) struct ApiCaller<'a> {
    user: &'a ApiUser,
    token: String,
}

impl<'a> ApiCaller<'a> {
    fn from_token(users: &'a [ApiUser], token: &str) -> Option<Self> {
        // Hashes are compared rather than tokens, so the timing can reveal only something about a hash.
        let hash = ids::sha256_hex(token.as_bytes());
        users.iter().find(|user| user.token_sha256 == hash).map(|user| Self { user, token: token.to_owned() })
    }

    pub(super) fn authenticate_bearer(
        users: &'a [ApiUser],
        authorization: &str,
    ) -> Result<Self, InterbankError> {
        let caller =
            authorization.strip_prefix("Bearer ").and_then(|token| Self::from_token(users, token.trim()));
        caller.ok_or(InterbankError::Unauthenticated)
    }

    pub(super) fn authenticate_basic(
        users: &'a [ApiUser],
        authorization: &str,
    ) -> Result<Self, InterbankError> {
        let decoded = authorization.strip_prefix("Basic ").and_then(|text| STANDARD.decode(text.trim()).ok());
        let credentials = decoded.and_then(|bytes| String::from_utf8(bytes).ok()).unwrap_or_default();
        let caller = credentials.split_once(':').and_then(|(name, token)| {
            Self::from_token(users, token).filter(|caller| caller.user.name == name)
        });
        caller.ok_or(InterbankError::Unauthenticated)
    }

    pub(super) fn name(&self) -> &str {
        &self.user.name
    }

    /// Returns whether the user has a role. Staff roles include the right to read.
    pub(super) fn has_role(&self, role: ApiRole) -> bool {
        self.user.roles.iter().any(|own| *own == role || (role == ApiRole::Viewer && *own != ApiRole::Cards))
    }

    pub(super) fn require_role(&self, role: ApiRole) -> Result<(), InterbankError> {
        self.has_role(role)
            .then_some(())
            .ok_or_else(|| InterbankError::MissingRole { user: self.name().to_owned(), role })
    }

    /// Returns the CSRF token, which proves that a form comes from one of this user's pages.
    pub(super) fn csrf_token(&self) -> String {
        ids::sha256_hex(format!("form\0{}", self.token).as_bytes())
    }
}
