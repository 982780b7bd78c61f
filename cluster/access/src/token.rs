//! Validates bearer tokens from the bank's own OpenID Connect issuer.
//!
//! A token is accepted if it is signed by one of the issuer's keys with that key's algorithm, its audience is
//! this cluster, and it is within its validity period, allowing for clock skew. A claim chosen by the bank
//! names the principal. The principal is a person unless the configuration lists the name as a service.
//!
//! **Invariant.** A token never identifies a node. Limits: only asymmetric keys are supported, not shared
//! secrets. Verifying a signature takes a few tens of microseconds, so up to `CACHED_TOKENS_MAX` valid tokens
//! are cached until they expire.

use crate::Principal;
use crate::principal::{PrincipalError, PrincipalKind};
use crate::verifier::RING_CRYPTO_PROVIDER;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::{AlgorithmParameters, EllipticCurve, Jwk, JwkSet, KeyAlgorithm, PublicKeyUse};
use jsonwebtoken::{Algorithm, DecodingKey, Validation, decode, decode_header, get_current_timestamp};
use parking_lot::{Mutex, RwLock};
use std::collections::{BTreeSet, HashMap};
use thiserror::Error;

/// Maximum number of cached valid tokens.
const CACHED_TOKENS_MAX: usize = 4_096;
/// Maximum token length.
const TOKEN_BYTES_MAX: usize = 16 << 10;

/// A cluster's token validation settings.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TokenConfig {
    /// The issuer, exactly as it appears in `iss`.
    pub issuer: String,
    /// The audience in `aud` that identifies this cluster.
    pub audience: String,
    /// The claim that names the principal.
    pub principal_name_claim: String,
    /// Names that identify services rather than people.
    pub service_principal_names: BTreeSet<String>,
    /// The tolerated clock skew.
    pub clock_skew_seconds: u64,
}

impl TokenConfig {
    /// Creates settings that read the principal from `sub` and tolerate 30 seconds of clock skew.
    pub fn new(issuer: &str, audience: &str) -> Self {
        Self {
            issuer: issuer.to_owned(),
            audience: audience.to_owned(),
            principal_name_claim: "sub".to_owned(),
            service_principal_names: BTreeSet::new(),
            clock_skew_seconds: 30,
        }
    }
}

/// The reason why a token is rejected.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum TokenError {
    /// The token is malformed.
    #[error("the token is malformed")]
    Malformed,
    /// The token names a key that the issuer does not have, or did not have when its keys were loaded.
    #[error("the token is signed by a key that is not in the issuer's key set")]
    UnknownKey,
    /// The algorithm does not match the key.
    #[error("the token's algorithm does not match its key")]
    AlgorithmMismatch,
    /// The signature does not verify with the key.
    #[error("the token's signature is invalid")]
    InvalidSignature,
    /// The token has expired.
    #[error("the token has expired: log in again")]
    Expired,
    /// The token is not valid yet.
    #[error("the token is not valid yet: check for clock skew")]
    NotYetValid,
    /// The token is from a different issuer.
    #[error("the token is from a different issuer")]
    WrongIssuer,
    /// The token is for a different audience.
    #[error("the token is meant for another audience")]
    WrongAudience,
    /// A claim is missing or does not name a valid principal.
    #[error("the token's claim {claim}: {reason}")]
    InvalidClaim {
        /// The claim's name.
        claim: String,
        /// The defect in the claim.
        reason: ClaimError,
    },
}

/// The reason why a token's claim is rejected.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ClaimError {
    /// A required standard claim is missing.
    #[error("it is missing")]
    Missing,
    /// A standard claim has the wrong type.
    #[error("its value has the wrong type or format")]
    InvalidFormat,
    /// The claim that names the principal is missing or is not a string.
    #[error("it is missing, but is required to identify the caller")]
    MissingName,
    /// The claim does not name a valid principal.
    #[error(transparent)]
    InvalidName(#[from] PrincipalError),
}

/// The reason why an issuer's keys are rejected.
#[derive(Debug, Error)]
pub enum KeySetError {
    /// The text is not a JSON Web Key Set.
    #[error("the issuer's keys are not a JSON Web Key Set: {0}")]
    Malformed(#[source] serde_json::Error),
    /// No key in the set can verify signatures with a supported algorithm.
    #[error("the issuer has no supported signing key (ES, PS, RS or EdDSA)")]
    NoSupportedKey,
}

/// A verification key and its algorithm.
struct VerificationKey {
    id: Option<String>,
    algorithm: Algorithm,
    decoding_key: DecodingKey,
}

/// A token validator for one issuer. See the module documentation.
pub struct TokenValidator {
    config: TokenConfig,
    keys: RwLock<Vec<VerificationKey>>,
    /// The cache of valid tokens, each with its principal and expiry time.
    valid_token_cache: Mutex<HashMap<String, (Principal, u64)>>,
}

impl TokenValidator {
    /// Creates a validator that accepts tokens signed by the keys in a JSON Web Key Set.
    ///
    /// # Errors
    /// Returns an error if the text is not a key set or has no usable key.
    pub fn new(config: TokenConfig, keys: &str) -> Result<Self, KeySetError> {
        let issuer = Self::new_without_keys(config);
        issuer.set_keys(keys)?;
        Ok(issuer)
    }

    /// Creates a validator that rejects all tokens until it is given keys.
    pub fn new_without_keys(config: TokenConfig) -> Self {
        // Fails only if another issuer in this process has already installed the same provider.
        let _installed = RING_CRYPTO_PROVIDER.install_default();
        Self { config, keys: RwLock::default(), valid_token_cache: Mutex::default() }
    }

    /// Returns whether any keys are loaded.
    pub fn has_keys(&self) -> bool {
        !self.keys.read().is_empty()
    }

    /// Replaces the keys and clears the cache of tokens verified with the old ones.
    ///
    /// # Errors
    /// Same as [`TokenValidator::new`]. The existing keys are kept on error.
    pub fn set_keys(&self, keys: &str) -> Result<(), KeySetError> {
        let set: JwkSet = serde_json::from_str(keys).map_err(KeySetError::Malformed)?;
        let keys: Vec<VerificationKey> = set.keys.iter().filter_map(verification_key).collect();
        if keys.is_empty() {
            return Err(KeySetError::NoSupportedKey);
        }
        *self.keys.write() = keys;
        self.valid_token_cache.lock().clear();
        Ok(())
    }

    /// Validates a token and returns its principal.
    ///
    /// # Errors
    /// Returns the reason why the token is rejected.
    pub fn authenticate(&self, token: &str) -> Result<Principal, TokenError> {
        let now = get_current_timestamp();
        let cache = || self.valid_token_cache.lock();
        if let Some((principal, expires_at)) = cache().get(token)
            && now < *expires_at
        {
            return Ok(principal.clone());
        }
        let (principal, expires_at) = self.validate_token(token)?;
        let mut cache = cache();
        if cache.len() >= CACHED_TOKENS_MAX {
            cache.retain(|_, (_, expires_at)| now < *expires_at);
            if cache.len() >= CACHED_TOKENS_MAX {
                cache.clear();
            }
        }
        cache.insert(token.to_owned(), (principal.clone(), expires_at));
        Ok(principal)
    }

    fn validate_token(&self, token: &str) -> Result<(Principal, u64), TokenError> {
        if token.len() > TOKEN_BYTES_MAX {
            return Err(TokenError::Malformed);
        }
        let header = decode_header(token).map_err(|_| TokenError::Malformed)?;
        let keys = self.keys.read();
        // A token without a key id is tried against every key.
        let is_candidate = |key: &&VerificationKey| header.kid.is_none() || key.id == header.kid;
        let mut last_error = TokenError::UnknownKey;
        for key in keys.iter().filter(is_candidate) {
            if key.algorithm != header.alg {
                last_error = TokenError::AlgorithmMismatch;
                continue;
            }
            let mut validation = Validation::new(key.algorithm);
            validation.leeway = self.config.clock_skew_seconds;
            validation.validate_nbf = true;
            validation.set_issuer(&[&self.config.issuer]);
            validation.set_audience(&[&self.config.audience]);
            validation.set_required_spec_claims(&["exp", "iss", "aud"]);
            match decode::<serde_json::Value>(token, &key.decoding_key, &validation) {
                Ok(token) => return self.principal_from_claims(&token.claims),
                Err(error) => last_error = token_error(error.kind()),
            }
            if last_error != TokenError::InvalidSignature {
                return Err(last_error);
            }
        }
        Err(last_error)
    }

    fn principal_from_claims(&self, claims: &serde_json::Value) -> Result<(Principal, u64), TokenError> {
        let claim = &self.config.principal_name_claim;
        let claim_error = |reason: ClaimError| TokenError::InvalidClaim { claim: claim.clone(), reason };
        let name = claims.get(claim).and_then(serde_json::Value::as_str);
        let name = name.ok_or_else(|| claim_error(ClaimError::MissingName))?;
        let kind = if self.config.service_principal_names.contains(name) {
            PrincipalKind::Service
        } else {
            PrincipalKind::Person
        };
        let expires_at = claims.get("exp").and_then(serde_json::Value::as_f64).unwrap_or(0.0);
        // The library has already checked the expiry, so a fraction of a second does not matter here.
        #[allow(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "the cast saturates, so the token expires either immediately or never"
        )]
        let expires_at = (expires_at as u64).saturating_add(self.config.clock_skew_seconds);
        // OpenID Connect defines `sub` as case-sensitive. Other claims hold user names, which are not.
        let user_name = Principal::new(kind, name).ok().filter(|_| claim != "sub");
        let name = user_name.map_or_else(|| name.to_owned(), |_| name.to_ascii_lowercase());
        let principal = Principal::from_subject(kind, &name).map_err(|error| claim_error(error.into()))?;
        Ok((principal, expires_at))
    }
}

/// Converts a JWK to a signature verification key with its single allowed algorithm.
#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "other key types, including any that the library adds, are not accepted"
)]
fn verification_key(jwk: &Jwk) -> Option<VerificationKey> {
    if !matches!(jwk.common.public_key_use, None | Some(PublicKeyUse::Signature)) {
        return None;
    }
    let algorithm = match (jwk.common.key_algorithm, &jwk.algorithm) {
        (Some(key_algorithm), _) => signature_algorithm(key_algorithm)?,
        (None, AlgorithmParameters::RSA(_)) => Algorithm::RS256,
        (None, AlgorithmParameters::EllipticCurve(key)) if key.curve == EllipticCurve::P256 => {
            Algorithm::ES256
        }
        (None, AlgorithmParameters::EllipticCurve(key)) if key.curve == EllipticCurve::P384 => {
            Algorithm::ES384
        }
        (None, AlgorithmParameters::OctetKeyPair(_)) => Algorithm::EdDSA,
        _other => return None,
    };
    let key = DecodingKey::from_jwk(jwk).ok().filter(|key| key.family() == algorithm.family())?;
    Some(VerificationKey { id: jwk.common.key_id.clone(), algorithm, decoding_key: key })
}

#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "most of the library's algorithms are for encryption, and shared secrets are not accepted"
)]
fn signature_algorithm(key_algorithm: KeyAlgorithm) -> Option<Algorithm> {
    Some(match key_algorithm {
        KeyAlgorithm::ES256 => Algorithm::ES256,
        KeyAlgorithm::ES384 => Algorithm::ES384,
        KeyAlgorithm::RS256 => Algorithm::RS256,
        KeyAlgorithm::RS384 => Algorithm::RS384,
        KeyAlgorithm::RS512 => Algorithm::RS512,
        KeyAlgorithm::PS256 => Algorithm::PS256,
        KeyAlgorithm::PS384 => Algorithm::PS384,
        KeyAlgorithm::PS512 => Algorithm::PS512,
        KeyAlgorithm::EdDSA => Algorithm::EdDSA,
        _other => return None,
    })
}

#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "the library may add error kinds, and any other error means a malformed token"
)]
fn token_error(kind: &ErrorKind) -> TokenError {
    match kind {
        ErrorKind::InvalidSignature => TokenError::InvalidSignature,
        ErrorKind::ExpiredSignature => TokenError::Expired,
        ErrorKind::ImmatureSignature => TokenError::NotYetValid,
        ErrorKind::InvalidIssuer => TokenError::WrongIssuer,
        ErrorKind::InvalidAudience => TokenError::WrongAudience,
        ErrorKind::InvalidAlgorithm | ErrorKind::UnsupportedAlgorithm => TokenError::AlgorithmMismatch,
        ErrorKind::MissingRequiredClaim(claim) => {
            TokenError::InvalidClaim { claim: claim.clone(), reason: ClaimError::Missing }
        }
        ErrorKind::InvalidClaimFormat(claim) => {
            TokenError::InvalidClaim { claim: claim.clone(), reason: ClaimError::InvalidFormat }
        }
        _other => TokenError::Malformed,
    }
}
