//! Caller identities, such as `person/clerk-1`, `service/payroll` and `node/3`.
//!
//! A certificate identifies its holder by a URI such as `fen://person/clerk-1` in its subject alternative
//! names. A node certificate from an earlier release has no URI and is identified by its host name, such as
//! `node-3.fen`. A certificate from `fen cluster issue --client payroll` has the host name `payroll.client.fen`,
//! and identifies `service/payroll`.
//!
//! **Invariant.** Names are case-insensitive and are stored in lower case. A token's subject that is not such a
//! name gets a derived one, which nodes of every release accept; see [`Principal::from_subject`].

use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::str::FromStr;
use std::sync::Arc;
use thiserror::Error;
use x509_parser::error::X509Error;
use x509_parser::extensions::GeneralName;

/// The URI scheme for principals in certificates.
pub const PRINCIPAL_URI_SCHEME: &str = "fen://";

/// The maximum length of a principal's name.
const PRINCIPAL_NAME_LEN_MAX: usize = 64;
/// The maximum length of a subject (OpenID Connect Core 1.0, section 2).
const OIDC_SUBJECT_LEN_MAX: usize = 255;
/// The prefix that marks user input as an OIDC subject rather than a principal's name.
const OIDC_SUBJECT_PREFIX: &str = "oidc:";
/// Separates the readable part from the hash in a principal's name that is derived from an OIDC subject.
const SUBJECT_HASH_SEPARATOR: &str = ".sub-";
/// The number of hexadecimal digits of the hash in a principal's name that is derived from an OIDC subject.
const SUBJECT_HASH_HEX_DIGITS: usize = 32;

/// Returns whether a name has the form of those that [`Principal::from_subject`] derives.
fn is_hashed_oidc_subject_name(name: &str) -> bool {
    name.rsplit_once(SUBJECT_HASH_SEPARATOR).is_some_and(|(_, hash)| {
        hash.len() == SUBJECT_HASH_HEX_DIGITS && hash.bytes().all(|byte| byte.is_ascii_hexdigit())
    })
}

/// Returns whether typed text that is not a valid name is a subject of a common issuer rather than a typing error.
fn looks_like_oidc_subject(text: &str) -> bool {
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "-_.@|".contains(character);
    text.chars().all(is_allowed)
        && (text.contains('|') || text.starts_with('_') || text.len() > PRINCIPAL_NAME_LEN_MAX)
}

fen_terms::named! {
    /// The kind of a principal.
    #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
    pub enum PrincipalKind {
        /// A human user.
        Person = "person",
        /// One of the bank's programs.
        Service = "service",
        /// A node of the cluster.
        Node = "node",
    }
}

/// The reason why a text does not name a principal.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum PrincipalError {
    /// The name has an invalid length or character, or is not a valid node id.
    #[error(
        "invalid name '{0}': use 1 to {PRINCIPAL_NAME_LEN_MAX} letters, digits and . - _ @, such as clerk-1, \
         or service/payroll"
    )]
    InvalidName(String),
    /// The text has a prefix that is not a kind of principal.
    #[error("'{0}': the part before the / must be person, service or node")]
    UnknownKind(String),
    /// The subject has an invalid length or character.
    #[error("a subject must be 1 to {OIDC_SUBJECT_LEN_MAX} printable ASCII characters")]
    InvalidSubject,
    /// The subject imitates a qualified name, such as `node/1`.
    #[error("the subject '{0}' must not specify a kind of principal")]
    SubjectHasKindPrefix(String),
}

/// The reason why a certificate does not identify its holder.
#[derive(Debug, Error)]
pub enum CertificateIdentityError {
    /// The certificate is not valid X.509.
    #[error("the certificate cannot be read: {0}")]
    Malformed(#[source] x509_parser::nom::Err<X509Error>),
    /// The subject alternative name extension is malformed or repeated.
    #[error("the certificate cannot be read: {0}")]
    InvalidSubjectAltNames(#[source] X509Error),
    /// A `fen://` URI does not name a principal.
    #[error(transparent)]
    InvalidPrincipal(#[from] PrincipalError),
    /// The certificate has several `fen://` URIs.
    #[error("the certificate names several principals: issue one for each")]
    SeveralPrincipals,
}

/// A caller's identity. A bare name such as `clerk-1` parses as a person.
#[derive(
    Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, derive_more::Display,
)]
#[serde(try_from = "String", into = "String")]
#[display("{qualified_name}")]
pub struct Principal {
    kind: PrincipalKind,
    /// The kind, a slash and the name. Every call of a connection shares it.
    qualified_name: Arc<str>,
}

impl Principal {
    /// Creates a principal of the given kind.
    ///
    /// # Errors
    /// Returns an error if the name is invalid.
    pub fn new(kind: PrincipalKind, name: &str) -> Result<Self, PrincipalError> {
        let is_allowed = |character: char| character.is_ascii_alphanumeric() || "-_.@".contains(character);
        let is_valid_name = (1..=PRINCIPAL_NAME_LEN_MAX).contains(&name.len())
            && name.starts_with(|first: char| first.is_ascii_alphanumeric())
            && name.chars().all(is_allowed);
        let is_valid_for_kind =
            kind != PrincipalKind::Node || name.parse::<u64>().is_ok_and(|number| number > 0);
        if !is_valid_name || !is_valid_for_kind {
            return Err(PrincipalError::InvalidName(name.to_owned()));
        }
        Ok(Self { kind, qualified_name: format!("{}/{}", kind.name(), name.to_ascii_lowercase()).into() })
    }

    /// Returns the principal for a token's subject, which may be any 1 to 255 printable ASCII characters. A
    /// subject that is a valid name in lower case is used as it is. Any other is named by its first letters and digits, `.sub-`,
    /// and 128 bits of its SHA-256 hash, so it is case-sensitive.
    ///
    /// # Errors
    /// Returns an error if the subject is invalid or imitates a qualified name, such as `node/1`.
    pub fn from_subject(kind: PrincipalKind, subject: &str) -> Result<Self, PrincipalError> {
        // A subject that imitates a derived name must not get that name's roles.
        let is_own_name =
            |principal: &Self| principal.name() == subject && !is_hashed_oidc_subject_name(subject);
        if let Some(principal) = Self::new(kind, subject).ok().filter(is_own_name) {
            return Ok(principal);
        }
        let is_printable = subject.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic());
        if !is_printable || !(1..=OIDC_SUBJECT_LEN_MAX).contains(&subject.len()) {
            return Err(PrincipalError::InvalidSubject);
        }
        let prefix = subject.split_once('/').map_or("", |(prefix, _)| prefix);
        if subject.starts_with(PRINCIPAL_URI_SCHEME)
            || PrincipalKind::ALL.iter().any(|kind| kind.name() == prefix)
        {
            return Err(PrincipalError::SubjectHasKindPrefix(subject.to_owned()));
        }
        let readable_max = PRINCIPAL_NAME_LEN_MAX - SUBJECT_HASH_SEPARATOR.len() - SUBJECT_HASH_HEX_DIGITS;
        let words: Vec<&str> = subject
            .split(|character: char| !character.is_ascii_alphanumeric())
            .filter(|word| !word.is_empty())
            .collect();
        let readable: String = words.join("-").chars().take(readable_max).collect();
        let readable = if readable.is_empty() { "user" } else { readable.as_str() };
        let hash = HEXLOWER.encode(&Sha256::digest(subject.as_bytes())[..SUBJECT_HASH_HEX_DIGITS / 2]);
        Self::new(kind, &format!("{readable}{SUBJECT_HASH_SEPARATOR}{hash}"))
    }

    /// Parses a name or a subject that a user typed.
    fn from_user_input(kind: PrincipalKind, text: &str) -> Result<Self, PrincipalError> {
        match text.strip_prefix(OIDC_SUBJECT_PREFIX) {
            Some(subject) => Self::from_subject(kind, subject),
            None if looks_like_oidc_subject(text) => Self::from_subject(kind, text),
            None => Self::new(kind, text),
        }
    }

    /// Returns the principal's kind.
    pub fn kind(&self) -> PrincipalKind {
        self.kind
    }

    fn name(&self) -> &str {
        &self.qualified_name[self.kind.name().len() + 1..]
    }

    /// Returns the display form.
    pub fn qualified_name(&self) -> &Arc<str> {
        &self.qualified_name
    }

    /// Returns the short display form, which for a person is the bare name.
    pub fn short_name(&self) -> String {
        if self.kind == PrincipalKind::Person { self.name().to_owned() } else { self.to_string() }
    }

    /// Returns whether a name typed by a user refers to this principal.
    pub fn matches_name(&self, typed: &str) -> bool {
        typed.parse().is_ok_and(|named: Self| named == *self)
    }

    /// Returns the URI used in certificates.
    pub fn uri(&self) -> String {
        format!("{PRINCIPAL_URI_SCHEME}{self}")
    }

    /// Extracts the principal from a DER certificate. Returns `None` if it names none.
    ///
    /// # Errors
    /// Returns an error if the certificate is malformed or names several principals.
    pub fn from_certificate(der: &[u8]) -> Result<Option<Self>, CertificateIdentityError> {
        let (_, certificate) =
            x509_parser::parse_x509_certificate(der).map_err(CertificateIdentityError::Malformed)?;
        let names = certificate
            .subject_alternative_name()
            .map_err(CertificateIdentityError::InvalidSubjectAltNames)?;
        let names = names.map_or(&[][..], |names| &names.value.general_names);
        let (mut named, mut by_host) = (None, None);
        for name in names {
            if let GeneralName::URI(uri) = name
                && let Some(principal) = uri.strip_prefix(PRINCIPAL_URI_SCHEME)
            {
                let principal: Self = principal.parse()?;
                if named.replace(principal).is_some() {
                    return Err(CertificateIdentityError::SeveralPrincipals);
                }
            }
            if let GeneralName::DNSName(host) = name {
                let number = host.strip_prefix("node-").and_then(|rest| rest.strip_suffix(".fen"));
                let client =
                    host.strip_suffix(".client.fen").map(|name| Self::new(PrincipalKind::Service, name));
                let node = number.map(|number| Self::new(PrincipalKind::Node, number));
                by_host = by_host.or(client.or(node).and_then(Result::ok));
            }
        }
        Ok(named.or(by_host))
    }
}

impl FromStr for Principal {
    type Err = PrincipalError;

    fn from_str(text: &str) -> Result<Self, PrincipalError> {
        let text = text.trim();
        let Some((kind, name)) = text.split_once('/').filter(|_| !text.starts_with(OIDC_SUBJECT_PREFIX))
        else {
            return Self::from_user_input(PrincipalKind::Person, text);
        };
        let parsed_kind =
            PrincipalKind::ALL.into_iter().find(|parsed_kind| parsed_kind.name().eq_ignore_ascii_case(kind));
        let parsed_kind = parsed_kind.ok_or_else(|| PrincipalError::UnknownKind(text.to_owned()))?;
        Self::from_user_input(parsed_kind, name)
    }
}

impl TryFrom<String> for Principal {
    type Error = PrincipalError;

    fn try_from(text: String) -> Result<Self, PrincipalError> {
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

    fn test_certificate(hosts: &[&str], uris: &[&str]) -> Vec<u8> {
        let hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
        let mut params = CertificateParams::new(hosts).unwrap();
        let uri = |uri: &&str| SanType::URI(Ia5String::try_from(*uri).unwrap());
        params.subject_alt_names.extend(uris.iter().map(uri));
        params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().to_vec()
    }

    #[test]
    fn subjects_that_differ_in_case_are_different_users() {
        let [lower, mixed, upper] = ["li", "Li", "LI"]
            .map(|subject| Principal::from_subject(PrincipalKind::Person, subject).unwrap());
        assert!(lower != mixed && mixed != upper && lower != upper);
        assert_eq!(("LI".parse(), "oidc:LI".parse()), (Ok(lower), Ok(upper)));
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
        assert_eq!(clerk.short_name(), "clerk-1");
    }

    #[test]
    fn every_oidc_subject_maps_to_a_distinct_principal_name() {
        let of = |subject: &str| Principal::from_subject(PrincipalKind::Person, subject);
        // The hash is the first half of `printf 'auth0|5f7c' | sha256sum`.
        let derived = of("auth0|5f7c").unwrap();
        assert_eq!(derived.short_name(), "auth0-5f7c.sub-662dd0a5965afa2fc4523919f762c1fc");
        let (long, imitation) = ("x".repeat(255), derived.short_name());
        let subjects =
            ["auth0|5f7c", "auth0|5F7C", "auth0-5f7c", "_a", "||", "https://id/7 a", &long, &imitation];
        let principals = subjects.map(|subject| of(subject).unwrap());
        for (subject, principal) in subjects.iter().zip(&principals) {
            assert_eq!(principals.iter().filter(|other| *other == principal).count(), 1, "{subject}");
            assert!(principal.matches_name(&format!("oidc:{subject}")), "{subject}");
            assert!(principal.matches_name(&principal.to_string()), "{subject}");
        }
        assert!(derived.matches_name("auth0|5f7c") && of(&long).unwrap().matches_name(&long));
        assert!(of(&"x".repeat(256)).is_err() && of("a\nb").is_err() && of("é").is_err());
    }

    #[test]
    fn certificate_names_at_most_one_principal() {
        let principal_of =
            |hosts: &[&str], uris: &[&str]| Principal::from_certificate(&test_certificate(hosts, uris));
        assert_eq!(
            principal_of(&[], &["fen://person/clerk-1"]).unwrap().unwrap().to_string(),
            "person/clerk-1"
        );
        assert_eq!(principal_of(&["node-3.fen", "nodes.fen"], &[]).unwrap().unwrap().to_string(), "node/3");
        assert_eq!(principal_of(&["client.fen"], &["https://bank.example"]).unwrap(), None);
        let several = principal_of(&[], &["fen://person/a", "fen://person/b"]);
        assert!(matches!(several, Err(CertificateIdentityError::SeveralPrincipals)));
        assert!(principal_of(&[], &["fen://nobody"]).unwrap().is_some(), "a bare name is a person");
        assert!(principal_of(&[], &["fen://robot/1"]).is_err());
        assert!(Principal::from_certificate(b"no certificate").is_err());
    }
}
