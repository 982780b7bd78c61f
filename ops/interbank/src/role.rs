//! The roles of the service's users.

/// A set of permissions.
#[derive(Clone, Copy, PartialEq, Eq, serde::Deserialize, Debug)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ApiRole {
    Viewer,
    Payments,
    Compliance,
    Cards,
}
