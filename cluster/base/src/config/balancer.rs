//! The `[balancer]` section of a node's configuration, and the validation of its zone.

use crate::error::ConfigError;
use serde::{Deserialize, Serialize};

/// Maximum length of a zone's name, as for a Kubernetes label.
const ZONE_BYTES_MAX: usize = 63;

/// The balancer's grace periods. Those of the cluster directory's leader apply, so set the same on all nodes.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(default, deny_unknown_fields)]
pub struct BalancerConfig {
    /// How long no node may have joined, left, failed or returned before the balancer starts.
    #[serde(rename = "settle_seconds")]
    pub stability_wait_seconds: u64,
    /// How long the balancer leaves an operator's placement alone.
    #[serde(rename = "hold_seconds")]
    pub placement_hold_seconds: u64,
    /// How long a node may be unresponsive before its replicas are replaced.
    #[serde(rename = "lost_seconds")]
    pub node_lost_after_seconds: u64,
    /// How long a split waits for an unresponsive node before it restarts without it.
    #[serde(rename = "split_seconds")]
    pub split_node_timeout_seconds: u64,
}

impl Default for BalancerConfig {
    fn default() -> Self {
        Self {
            stability_wait_seconds: 30,
            placement_hold_seconds: 900,
            node_lost_after_seconds: 900,
            split_node_timeout_seconds: 15,
        }
    }
}

impl BalancerConfig {
    pub(super) fn validate(&self) -> Result<(), ConfigError> {
        if self.node_lost_after_seconds == 0 || self.split_node_timeout_seconds == 0 {
            return Err(ConfigError::ZeroBalancerGracePeriod);
        }
        Ok(())
    }
}

pub(super) fn check_zone(zone: &str) -> Result<(), ConfigError> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    if (1..=ZONE_BYTES_MAX).contains(&zone.len()) && zone.bytes().all(is_allowed) {
        return Ok(());
    }
    Err(ConfigError::InvalidZone { bytes_max: ZONE_BYTES_MAX })
}

impl super::Config {
    /// Returns the configuration with another zone.
    ///
    /// # Errors
    /// Returns an error if the name is invalid.
    pub fn with_zone(self, zone: &str) -> Result<Self, ConfigError> {
        check_zone(zone)?;
        Ok(Self { zone: Some(zone.to_owned()), ..self })
    }
}
