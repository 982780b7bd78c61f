//! Caller identities, such as `person/clerk-1`, `service/payroll` and `node/3`.
//!
//! A certificate identifies its holder by a URI such as `fen://person/clerk-1` in its subject alternative
//! names. A node certificate from an earlier release has no URI and is identified by its host name, such as
//! `node-3.fen`.
//!
//! **Invariant.** Names are case-insensitive and are stored in lower case.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use x509_parser::extensions::GeneralName;

/// The URI scheme for principals in certificates.
pub const SCHEME: &str = "fen://";

/// The maximum length of a name.
const NAME_MAX: usize = 64;

/// The kind of a principal.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum PrincipalKind {
    /// A human user.
    Person,
    /// One of the bank's programs.
    Service,
    /// A node of the cluster.
    Node,
}

impl PrincipalKind {
    const ALL: [Self; 3] = [Self::Person, Self::Service, Self::Node];

    /// Returns the prefix used before the name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Person => "person",
            Self::Service => "service",
            Self::Node => "node",
        }
    }
}

/// A caller's identity. A bare name such as `clerk-1` parses as a person.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Principal {
    kind: PrincipalKind,
    name: String,
}

impl Principal {
    /// Creates a principal of the given kind.
    ///
    /// # Errors
    /// Returns an error message if the name is invalid.
    pub fn new(kind: PrincipalKind, name: &str) -> Result<Self, String> {
        let is_allowed = |character: char| character.is_ascii_alphanumeric() || "-_.@".contains(character);
        let is_valid_name = (1..=NAME_MAX).contains(&name.len())
            && name.starts_with(|first: char| first.is_ascii_alphanumeric())
            && name.chars().all(is_allowed);
        let is_valid_for_kind =
            kind != PrincipalKind::Node || name.parse::<u64>().is_ok_and(|number| number > 0);
        if !is_valid_name || !is_valid_for_kind {
            return Err(format!(
                "invalid name '{name}': use 1 to {NAME_MAX} letters, digits and . - _ @, such as clerk-1, or service/payroll"
            ));
        }
        Ok(Self { kind, name: name.to_ascii_lowercase() })
    }

    /// Returns the principal's kind.
    pub fn kind(&self) -> PrincipalKind {
        self.kind
    }

    /// Returns the short display form, which for a person is the bare name.
    pub fn short(&self) -> String {
        if self.kind == PrincipalKind::Person { self.name.clone() } else { self.to_string() }
    }

    /// Returns whether a name typed by a user refers to this principal.
    pub fn matches_name(&self, typed: &str) -> bool {
        typed.parse().is_ok_and(|named: Self| named == *self)
    }

    /// Returns the URI used in certificates.
    pub fn uri(&self) -> String {
        format!("{SCHEME}{self}")
    }

    /// Extracts the principal from a DER certificate. Returns `None` if it names none.
    ///
    /// # Errors
    /// Returns an error message if the certificate is malformed or names several principals.
    pub fn from_certificate(der: &[u8]) -> Result<Option<Self>, String> {
        let parse_error = |error: &dyn fmt::Display| format!("the certificate cannot be read: {error}");
        let (_, certificate) =
            x509_parser::parse_x509_certificate(der).map_err(|error| parse_error(&error))?;
        let names = certificate.subject_alternative_name().map_err(|error| parse_error(&error))?;
        let names = names.map_or(&[][..], |names| &names.value.general_names);
        let (mut named, mut node) = (None, None);
        for name in names {
            if let GeneralName::URI(uri) = name
                && let Some(principal) = uri.strip_prefix(SCHEME)
            {
                let principal: Self = principal.parse()?;
                if named.replace(principal).is_some() {
                    return Err("the certificate names several principals: issue one for each".to_owned());
                }
            }
            if let GeneralName::DNSName(host) = name {
                let number = host.strip_prefix("node-").and_then(|rest| rest.strip_suffix(".fen"));
                node = node.or(number.and_then(|number| Self::new(PrincipalKind::Node, number).ok()));
            }
        }
        Ok(named.or(node))
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.kind.name(), self.name)
    }
}

impl FromStr for Principal {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let Some((kind, name)) = text.split_once('/') else { return Self::new(PrincipalKind::Person, text) };
        let parsed_kind =
            PrincipalKind::ALL.into_iter().find(|parsed_kind| parsed_kind.name().eq_ignore_ascii_case(kind));
        let parsed_kind = parsed_kind
            .ok_or_else(|| format!("'{text}': the part before the / must be person, service or node"))?;
        Self::new(parsed_kind, name)
    }
}

impl TryFrom<String> for Principal {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Principal> for String {
    fn from(principal: Principal) -> Self {
        principal.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{CertificateParams, KeyPair, SanType, string::Ia5String};

    fn certificate(hosts: &[&str], uris: &[&str]) -> Vec<u8> {
        let hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
        let mut params = CertificateParams::new(hosts).unwrap();
        let uri = |uri: &&str| SanType::URI(Ia5String::try_from(*uri).unwrap());
        params.subject_alt_names.extend(uris.iter().map(uri));
        params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().to_vec()
    }

    #[test]
    fn short_and_qualified_names_parse() {
        let read = |text: &str| text.parse::<Principal>().map(|principal| principal.to_string());
        assert_eq!(read("clerk-1").unwrap(), "person/clerk-1");
        assert_eq!(read(" Person/Clerk-1 ").unwrap(), "person/clerk-1");
        assert_eq!(read("service/payroll").unwrap(), "service/payroll");
        assert_eq!(read("node/3").unwrap(), "node/3");
        for invalid in
            ["", "/", "person/", "node/x", "node/0", "robot/1", "a b", "a/b/c", "-x", "fen://person/x"]
        {
            assert!(read(invalid).is_err(), "{invalid}");
        }
        let clerk: Principal = "clerk-1".parse().unwrap();
        assert!(
            clerk.matches_name("CLERK-1")
                && clerk.matches_name("person/clerk-1")
                && !clerk.matches_name("clerk-2")
        );
        assert_eq!(clerk.short(), "clerk-1");
    }

    #[test]
    fn certificate_names_at_most_one_principal() {
        let principal_of =
            |hosts: &[&str], uris: &[&str]| Principal::from_certificate(&certificate(hosts, uris));
        assert_eq!(
            principal_of(&[], &["fen://person/clerk-1"]).unwrap().unwrap().to_string(),
            "person/clerk-1"
        );
        assert_eq!(principal_of(&["node-3.fen", "nodes.fen"], &[]).unwrap().unwrap().to_string(), "node/3");
        assert_eq!(principal_of(&["client.fen"], &["https://bank.example"]).unwrap(), None);
        assert!(principal_of(&[], &["fen://person/a", "fen://person/b"]).unwrap_err().contains("several"));
        assert!(principal_of(&[], &["fen://nobody"]).unwrap().is_some(), "a bare name is a person");
        assert!(principal_of(&[], &["fen://robot/1"]).is_err());
        assert!(Principal::from_certificate(b"no certificate").is_err());
    }
}
