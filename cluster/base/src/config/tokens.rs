//! The bank's token issuer, configured in `[security.tokens]`. Must be the same on all nodes.

use fen_access::token::TokenConfig;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Bearer token settings. See the module documentation.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub struct TokensConfig {
    /// The expected `iss` claim.
    pub issuer: String,
    /// The expected `aud` claim.
    pub audience: String,
    /// The issuer's JSON Web Key Set: a file path, or the URL at which it is published.
    #[serde(rename = "keys")]
    pub jwks_path_or_url: String,
    /// The CA certificate for that URL, PEM. Required for https.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "keys_authority")]
    pub jwks_ca_certificate_path: Option<PathBuf>,
    /// The claim that names the principal. Defaults to `sub`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name_claim: Option<String>,
    /// The principal names that belong to services rather than people.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[serde(rename = "services")]
    pub service_principals: BTreeSet<String>,
    /// The tolerated clock skew. Defaults to 30.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_skew_seconds: Option<u64>,
}

impl TokensConfig {
    /// Returns the requirements that tokens must meet.
    pub fn token_requirements(&self) -> TokenConfig {
        let mut expected = TokenConfig::new(&self.issuer, &self.audience);
        expected.service_principal_names.clone_from(&self.service_principals);
        if let Some(claim) = &self.name_claim {
            expected.principal_name_claim.clone_from(claim);
        }
        expected.clock_skew_seconds = self.clock_skew_seconds.unwrap_or(expected.clock_skew_seconds);
        expected
    }

    /// Resolves file paths against the directory of the configuration file.
    pub(super) fn resolve_paths(&mut self, dir: &Path) {
        if !self.jwks_path_or_url.contains("://") {
            self.jwks_path_or_url = dir.join(&self.jwks_path_or_url).display().to_string();
        }
        if let Some(ca_path) = &mut self.jwks_ca_certificate_path {
            *ca_path = dir.join(&*ca_path);
        }
    }
}
