//! The bank's own token issuer, as `[security.tokens]` of a node's configuration names it; the same on all nodes.

use fen_access::token::TokenConfig;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// See the module.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub struct TokensConfig {
    /// As tokens name it in `iss`.
    pub issuer: String,
    /// For whom tokens are issued, in `aud`.
    pub audience: String,
    /// Its keys, a JSON Web Key Set: a file, or the address where it publishes them.
    pub keys: String,
    /// The authority of that address's certificate, PEM; needed for https.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys_authority: Option<PathBuf>,
    /// Which claim names the principal: `sub`, if nothing is said.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name_claim: Option<String>,
    /// Names that are programs', not people's.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub services: BTreeSet<String>,
    /// By how much clocks may differ: 30, if nothing is said.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_skew_seconds: Option<u64>,
}

impl TokensConfig {
    /// What tokens have to say.
    pub(crate) fn expected(&self) -> TokenConfig {
        let mut expected = TokenConfig::new(&self.issuer, &self.audience);
        expected.services.clone_from(&self.services);
        if let Some(claim) = &self.name_claim {
            expected.name_claim.clone_from(claim);
        }
        expected.clock_skew_seconds = self.clock_skew_seconds.unwrap_or(expected.clock_skew_seconds);
        expected
    }

    /// Its files lie beside the configuration.
    pub(super) fn resolve_paths(&mut self, dir: &Path) {
        if !self.keys.contains("://") {
            self.keys = dir.join(&self.keys).display().to_string();
        }
        if let Some(ca_path) = &mut self.keys_authority {
            *ca_path = dir.join(&*ca_path);
        }
    }
}
