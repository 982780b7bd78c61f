//! Bearer tokens of the bank's own OpenID Connect issuer.
//!
//! A token is taken if one of the issuer's keys signed it, by that key's own algorithm, if it is meant for this cluster, and
//! if it has begun and not ended, give or take the difference of clocks. Whom it names, a claim says that the bank chooses;
//! it is a person, unless the configuration lists the name as a service's.
//!
//! **Invariant.** A token names no node. Limits: only keys with a public half; a shared secret signs nothing here. Checking a
//! signature takes some ten microseconds, so what was found good is remembered, `REMEMBERED_MAX` at most, until it ends.

use crate::Principal;
use crate::principal::PrincipalKind;
use crate::verifier::RING;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::{AlgorithmParameters, EllipticCurve, Jwk, JwkSet, KeyAlgorithm, PublicKeyUse};
use jsonwebtoken::{Algorithm, DecodingKey, Validation, decode, decode_header, get_current_timestamp};
use std::collections::{BTreeSet, HashMap};
use std::sync::{Mutex, PoisonError, RwLock};
use thiserror::Error;

/// Tokens that are known to be good.
const CACHED_TOKENS_MAX: usize = 4_096;
/// The longest token.
const TOKEN_BYTES_MAX: usize = 16 << 10;

/// What a cluster expects of tokens.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TokenConfig {
    /// The issuer, exactly as its tokens name it in `iss`.
    pub issuer: String,
    /// For whom tokens are issued, in `aud`: this cluster.
    pub audience: String,
    /// Which claim names the principal.
    pub name_claim: String,
    /// Names that are programs', not people's.
    pub services: BTreeSet<String>,
    /// By how much clocks may differ.
    pub clock_skew_seconds: u64,
}

impl TokenConfig {
    /// Tokens that name people in `sub`, with clocks that differ by half a minute at most.
    pub fn new(issuer: &str, audience: &str) -> Self {
        Self {
            issuer: issuer.to_owned(),
            audience: audience.to_owned(),
            name_claim: "sub".to_owned(),
            services: BTreeSet::new(),
            clock_skew_seconds: 30,
        }
    }
}

/// Why a token is not taken.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum TokenError {
    /// It cannot be read at all.
    #[error("the token cannot be read")]
    Malformed,
    /// It names a key that the issuer does not have, or did not have when its keys were read.
    #[error("the token is signed by a key that is not among the issuer's")]
    UnknownKey,
    /// The algorithm is not its key's.
    #[error("the token's algorithm is not that of its key")]
    Algorithm,
    /// The signature is not its key's.
    #[error("the token's signature is wrong")]
    Signature,
    /// Its time is over.
    #[error("the token has expired: log in again")]
    Expired,
    /// Its time has not come.
    #[error("the token is not valid yet: compare the clocks")]
    NotYetValid,
    /// Another issuer's.
    #[error("the token is of another issuer")]
    Issuer,
    /// For somebody else.
    #[error("the token is meant for another audience")]
    Audience,
    /// A claim is missing, or does not name anybody.
    #[error("the token's claim {claim}: {reason}")]
    Claim {
        /// Which.
        claim: String,
        /// Why.
        reason: String,
    },
}

/// A key with its own algorithm.
struct VerificationKey {
    id: Option<String>,
    algorithm: Algorithm,
    decoding: DecodingKey,
}

/// See the module.
pub struct Issuer {
    config: TokenConfig,
    keys: RwLock<Vec<VerificationKey>>,
    /// Good tokens, with whom they name and when they end.
    cache: Mutex<HashMap<String, (Principal, u64)>>,
}

impl Issuer {
    /// Takes its tokens if these keys signed them: a JSON Web Key Set.
    ///
    /// # Errors
    /// In words, where the text is none, or has no key that can be used.
    pub fn new(config: TokenConfig, keys: &str) -> Result<Self, String> {
        let issuer = Self::awaiting_keys(config);
        issuer.set_keys(keys)?;
        Ok(issuer)
    }

    /// Takes no token before it has keys.
    pub fn awaiting_keys(config: TokenConfig) -> Self {
        // Another issuer in this process has installed the same one.
        let _installed = RING.install_default();
        Self { config, keys: RwLock::default(), cache: Mutex::default() }
    }

    /// Whether it can take any token.
    pub fn has_keys(&self) -> bool {
        !self.keys.read().unwrap_or_else(PoisonError::into_inner).is_empty()
    }

    /// These are its keys from now on; what older ones signed is forgotten.
    ///
    /// # Errors
    /// As [`Issuer::new`]; the keys stay as they were.
    pub fn set_keys(&self, keys: &str) -> Result<(), String> {
        let set: JwkSet = serde_json::from_str(keys)
            .map_err(|error| format!("the issuer's keys are not a JSON Web Key Set: {error}"))?;
        let keys: Vec<VerificationKey> = set.keys.iter().filter_map(key).collect();
        if keys.is_empty() {
            return Err(
                "the issuer has no key that signs and can be checked (ES, PS, RS or EdDSA)".to_owned()
            );
        }
        *self.keys.write().unwrap_or_else(PoisonError::into_inner) = keys;
        self.cache.lock().unwrap_or_else(PoisonError::into_inner).clear();
        Ok(())
    }

    /// Whom a token names.
    ///
    /// # Errors
    /// Why it is not taken.
    pub fn principal(&self, token: &str) -> Result<Principal, TokenError> {
        let now = get_current_timestamp();
        let cache = || self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((principal, expires_at)) = cache().get(token)
            && now < *expires_at
        {
            return Ok(principal.clone());
        }
        let (principal, expires_at) = self.check(token)?;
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

    fn check(&self, token: &str) -> Result<(Principal, u64), TokenError> {
        if token.len() > TOKEN_BYTES_MAX {
            return Err(TokenError::Malformed);
        }
        let header = decode_header(token).map_err(|_| TokenError::Malformed)?;
        let keys = self.keys.read().unwrap_or_else(PoisonError::into_inner);
        // A token that names no key is tried with each.
        let is_candidate = |key: &&VerificationKey| header.kid.is_none() || key.id == header.kid;
        let mut fault = TokenError::UnknownKey;
        for key in keys.iter().filter(is_candidate) {
            if key.algorithm != header.alg {
                fault = TokenError::Algorithm;
                continue;
            }
            let mut validation = Validation::new(key.algorithm);
            validation.leeway = self.config.clock_skew_seconds;
            validation.validate_nbf = true;
            validation.set_issuer(&[&self.config.issuer]);
            validation.set_audience(&[&self.config.audience]);
            validation.set_required_spec_claims(&["exp", "iss", "aud"]);
            match decode::<serde_json::Value>(token, &key.decoding, &validation) {
                Ok(token) => return self.principal_from_claims(&token.claims),
                Err(error) => fault = token_error(error.kind()),
            }
            if fault != TokenError::Signature {
                return Err(fault);
            }
        }
        Err(fault)
    }

    fn principal_from_claims(&self, claims: &serde_json::Value) -> Result<(Principal, u64), TokenError> {
        let claim = &self.config.name_claim;
        let claim_error = |reason: String| TokenError::Claim { claim: claim.clone(), reason };
        let name = claims.get(claim).and_then(serde_json::Value::as_str);
        let name = name.ok_or_else(|| claim_error("it is missing, and says who asks".to_owned()))?;
        let kind = if self.config.services.contains(name) {
            PrincipalKind::Service
        } else {
            PrincipalKind::Person
        };
        let expires_at = claims.get("exp").and_then(serde_json::Value::as_f64).unwrap_or(0.0);
        // The library has held it against the clock; a fraction of a second does not matter here.
        #[allow(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "it saturates, which ends it at once or never"
        )]
        let expires_at = (expires_at as u64).saturating_add(self.config.clock_skew_seconds);
        Ok((Principal::new(kind, name).map_err(claim_error)?, expires_at))
    }
}

/// A key that signs, with the only algorithm by which it does.
#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "keys of other kinds, and what the library adds, sign nothing here"
)]
fn key(jwk: &Jwk) -> Option<VerificationKey> {
    if !matches!(jwk.common.public_key_use, None | Some(PublicKeyUse::Signature)) {
        return None;
    }
    let algorithm = match (jwk.common.key_algorithm, &jwk.algorithm) {
        (Some(key_algorithm), _) => algorithm(key_algorithm)?,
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
    Some(VerificationKey { id: jwk.common.key_id.clone(), algorithm, decoding: key })
}

#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "most of the library's algorithms encrypt, and secrets sign nothing here"
)]
fn algorithm(key_algorithm: KeyAlgorithm) -> Option<Algorithm> {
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
    reason = "the library adds faults; whatever else is wrong, the token is not read"
)]
fn token_error(kind: &ErrorKind) -> TokenError {
    match kind {
        ErrorKind::InvalidSignature => TokenError::Signature,
        ErrorKind::ExpiredSignature => TokenError::Expired,
        ErrorKind::ImmatureSignature => TokenError::NotYetValid,
        ErrorKind::InvalidIssuer => TokenError::Issuer,
        ErrorKind::InvalidAudience => TokenError::Audience,
        ErrorKind::InvalidAlgorithm | ErrorKind::UnsupportedAlgorithm => TokenError::Algorithm,
        ErrorKind::MissingRequiredClaim(claim) => {
            TokenError::Claim { claim: claim.clone(), reason: "it is missing".to_owned() }
        }
        ErrorKind::InvalidClaimFormat(claim) => {
            TokenError::Claim { claim: claim.clone(), reason: "it cannot be read".to_owned() }
        }
        _other => TokenError::Malformed,
    }
}
