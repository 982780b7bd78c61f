//! Peer authentication: mutual TLS under the cluster's own CA, or none on loopback.
//!
//! A node's certificate is issued for the name `node-<id>.fen`. Each side presents a certificate and verifies
//! that the other's is signed by the cluster CA, is not revoked, and matches the claimed name.

use crate::credentials::{ClientAuth, Credentials, PemBundle, security_error};
use crate::{BoxedStream, NetError, NodeId};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use std::io;
use x509_parser::extensions::GeneralName;

/// Returns the DNS name in a node's certificate.
pub fn node_name(node: NodeId) -> String {
    format!("node-{}.fen", node.0)
}

/// The name shared by all node certificates, so that clients can trust whichever node they reach.
pub const SHARED_NODE_DNS_NAME: &str = "nodes.fen";

/// The security mode of connections.
#[derive(Clone)]
pub enum SecurityMode {
    /// No encryption or authentication. Loopback only, and only when explicitly requested.
    Plaintext,
    /// Mutual TLS.
    MutualTls(Credentials),
}

/// The identity of the remote end of a connection, as given by its certificate.
pub struct RemoteIdentity {
    local_credentials: Credentials,
    certificate_chain: Vec<CertificateDer<'static>>,
}

impl RemoteIdentity {
    pub(crate) fn new(credentials: &Credentials, chain: Option<&[CertificateDer<'static>]>) -> Self {
        Self { local_credentials: credentials.clone(), certificate_chain: chain.unwrap_or_default().to_vec() }
    }

    /// Returns the DER-encoded certificate, or `None` if none was requested.
    pub fn certificate(&self) -> Option<&[u8]> {
        self.certificate_chain.first().map(AsRef::as_ref)
    }

    /// Resolves once the certificate is revoked. The connection must then be closed.
    pub async fn wait_until_revoked(&self) -> NetError {
        self.local_credentials.until_revoked(&self.certificate_chain).await;
        NetError::SecurityCheckFailed("the remote certificate has been revoked".to_owned())
    }
}

/// Resolves once the remote certificate is revoked, like [`RemoteIdentity::wait_until_revoked`], but never if the
/// connection has no certificates.
pub(crate) async fn wait_for_revocation(remote: Option<&RemoteIdentity>) -> NetError {
    match remote {
        Some(remote) => remote.wait_until_revoked().await,
        None => std::future::pending().await,
    }
}

/// TLS acceptor that authenticates a node's clients.
#[derive(Clone)]
pub struct ClientAcceptor(Credentials, ClientAuth);

impl ClientAcceptor {
    /// Creates an acceptor with credentials that can be renewed while the node runs.
    pub fn new(credentials: Credentials, callers: ClientAuth) -> Self {
        Self(credentials, callers)
    }

    /// Performs the handshake and returns the client's stream, and its identity if it presented a
    /// certificate.
    pub async fn accept(&self, connection: BoxedStream) -> Result<(BoxedStream, RemoteIdentity), NetError> {
        let tls = self.0.client_acceptor(self.1).accept(connection).await;
        let tls = tls.map_err(|error| handshake_error("the caller", error))?;
        let remote = RemoteIdentity::new(&self.0, tls.get_ref().1.peer_certificates());
        Ok((Box::new(tls), remote))
    }
}

/// Maps an I/O error to a handshake error. With TLS 1.3, a client learns only after the handshake that its
/// certificate was rejected.
pub(crate) fn map_handshake_error(error: NetError) -> NetError {
    if let NetError::Io(error) = error { handshake_error("the peer", error) } else { error }
}

/// Converts a handshake failure into an error with an actionable message. `other` names the remote end.
pub(crate) fn handshake_error(other: &str, error: io::Error) -> NetError {
    if error.kind() != io::ErrorKind::InvalidData {
        return NetError::Io(error);
    }
    let reason = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    match reason.and_then(|reason| describe_certificate_error(other, reason)) {
        Some(message) => NetError::SecurityCheckFailed(message),
        None => security_error("handshake", error),
    }
}

#[allow(clippy::wildcard_enum_match_arm, reason = "rustls adds variants; its own messages cover the rest")]
fn describe_certificate_error(other: &str, error: &rustls::Error) -> Option<String> {
    use rustls::{AlertDescription as Alert, CertificateError as Wrong, Error};
    Some(match error {
        Error::NoCertificatesPresented => format!("{other} presented no certificate"),
        Error::InvalidMessage(_) => format!("{other} is not using TLS"),
        Error::InvalidCertificate(certificate_error) => match certificate_error {
            Wrong::Expired | Wrong::ExpiredContext { .. } => {
                format!("the certificate of {other} has expired: issue a new one")
            }
            Wrong::NotValidYet | Wrong::NotValidYetContext { .. } => {
                format!("the certificate of {other} is not valid yet: check for clock skew")
            }
            Wrong::UnknownIssuer | Wrong::BadSignature => {
                format!("the certificate of {other} was not issued by this cluster's CA")
            }
            Wrong::NotValidForName | Wrong::NotValidForNameContext { .. } => {
                format!("the certificate of {other} was issued for a different name")
            }
            Wrong::Revoked => format!("the certificate of {other} has been revoked"),
            Wrong::InvalidPurpose | Wrong::InvalidPurposeContext { .. } => {
                format!(
                    "the certificate of {other} is not valid for this purpose: its extended key \
                     usage must include both server and client authentication"
                )
            }
            _other_reason => return None,
        },
        Error::AlertReceived(alert) => match alert {
            Alert::CertificateExpired => {
                format!("{other} reports that this certificate has expired: issue a new one")
            }
            Alert::UnknownCA | Alert::DecryptError => {
                format!("{other} reports that this certificate was not issued by its CA")
            }
            Alert::BadCertificate => {
                format!("{other} reports that this certificate was issued for a different name")
            }
            Alert::CertificateRevoked => format!("{other} reports that this certificate has been revoked"),
            Alert::CertificateRequired => format!("{other} requires a certificate, but none was presented"),
            _other_alert => return None,
        },
        _other_error => return None,
    })
}

impl SecurityMode {
    /// Configures mutual TLS from the CA certificate and this node's certificate and key, all PEM-encoded.
    pub fn mutual_tls(ca: &str, certificate: &str, key: &str) -> Result<Self, NetError> {
        Ok(Self::MutualTls(Credentials::new(PemBundle::of(ca, certificate, key))?))
    }

    pub(crate) fn check_certificate_name(certificate: &[u8], name: &str) -> Result<(), NetError> {
        let der = CertificateDer::from(certificate);
        let parsed = webpki::EndEntityCert::try_from(&der)
            .map_err(|error| security_error("peer's certificate", error))?;
        let expected =
            ServerName::try_from(name.to_owned()).map_err(|error| security_error("peer's name", error))?;
        parsed
            .verify_is_valid_for_subject_name(&expected)
            .map_err(|_| NetError::Rejected(format!("the certificate is not valid for the name {name}")))
    }
}

/// Returns the DNS names in the first certificate of a PEM string.
pub fn certificate_names(pem: &str) -> Vec<String> {
    let Ok(der) = CertificateDer::from_pem_slice(pem.as_bytes()) else { return Vec::new() };
    let Ok((_, certificate)) = x509_parser::parse_x509_certificate(&der) else { return Vec::new() };
    let names = certificate.subject_alternative_name().ok().flatten();
    let names = names.into_iter().flat_map(|names| &names.value.general_names);
    let host = |name: &GeneralName<'_>| {
        if let GeneralName::DNSName(host) = name { Some((*host).to_owned()) } else { None }
    };
    names.filter_map(host).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{CertificateAuthority, CertificateId};
    use std::sync::Arc;

    /// Runs a handshake and returns the outcome on the server and on the client.
    async fn handshake_outcomes(server: PemBundle, client: PemBundle, to: u64) -> [String; 2] {
        let (server, client) = (Credentials::new(server).unwrap(), Credentials::new(client).unwrap());
        let (server_io, client_io) = tokio::io::duplex(1 << 16);
        let accept = async {
            match server.peer_acceptor().accept(server_io).await {
                Ok(mut tls) => tokio::io::AsyncWriteExt::write_all(&mut tls, b"well").await,
                Err(error) => Err(error),
            }
        };
        let connect = async {
            let name = ServerName::try_from(node_name(NodeId(to))).unwrap();
            let mut tls = client.connector().connect(name, client_io).await?;
            tokio::io::AsyncReadExt::read_exact(&mut tls, &mut [0; 4]).await.map(drop)
        };
        let (accepted, connected) = tokio::join!(accept, connect);
        let describe = |other, result: io::Result<()>| {
            result.map_or_else(|error| handshake_error(other, error).to_string(), |()| "well".to_owned())
        };
        [describe("the caller", accepted), describe("the peer", connected)]
    }

    #[tokio::test]
    async fn both_sides_report_why_a_certificate_is_rejected() {
        let (ca, other) = (CertificateAuthority::create().unwrap(), CertificateAuthority::create().unwrap());
        let issue = |issuer: &CertificateAuthority, node, days| {
            let (certificate, key) = issuer.issue_expiring_in_days(&[node_name(NodeId(node))], days).unwrap();
            PemBundle::of(ca.certificate(), &certificate, &key)
        };
        let valid = || issue(&ca, 1, 90);
        assert_eq!(handshake_outcomes(valid(), issue(&ca, 2, 90), 1).await, ["well", "well"]);
        let expired = handshake_outcomes(valid(), issue(&ca, 2, -1), 1).await;
        assert!(expired[0].contains("certificate of the caller has expired"), "{expired:?}");
        assert!(expired[1].contains("the peer reports that this certificate has expired"), "{expired:?}");
        let foreign = handshake_outcomes(valid(), issue(&other, 2, 90), 1).await;
        assert!(foreign[0].contains("was not issued by this cluster's CA"), "{foreign:?}");
        assert!(
            foreign[1].contains("the peer reports that this certificate was not issued by its CA"),
            "{foreign:?}"
        );
        let wrong_name = handshake_outcomes(valid(), issue(&ca, 2, 90), 3).await;
        assert!(
            wrong_name[0]
                .contains("the caller reports that this certificate was issued for a different name"),
            "{wrong_name:?}"
        );
        assert!(
            wrong_name[1].contains("the certificate of the peer was issued for a different name"),
            "{wrong_name:?}"
        );
        let lost = issue(&ca, 2, 90);
        let revocation_lists = ca.issue_crl_revoking("", &lost.certificate_chain).unwrap();
        let outcomes = handshake_outcomes(
            PemBundle { revocation_lists: revocation_lists.clone(), ..valid() },
            lost.clone(),
            1,
        )
        .await;
        assert!(outcomes[0].contains("certificate of the caller has been revoked"), "{outcomes:?}");
        assert!(
            outcomes[1].contains("the peer reports that this certificate has been revoked"),
            "{outcomes:?}"
        );
        assert_eq!(
            handshake_outcomes(PemBundle { revocation_lists, ..valid() }, issue(&ca, 2, 90), 1).await,
            ["well", "well"]
        );
    }

    #[test]
    fn revocation_lists_are_numbered_and_cumulative() {
        let ca = CertificateAuthority::create().unwrap();
        let (key, request) = sample_key_and_csr();
        // Two certificates issued from one signing request are distinct.
        let [first, second] =
            [(); 2].map(|()| ca.sign_request(&request, ("clerk", "fen://person/clerk"), 1).unwrap());
        assert!(key.contains("PRIVATE KEY"));
        let id = |pem: &str| {
            CertificateId::from_der(&CertificateDer::from_pem_slice(pem.as_bytes()).unwrap()).unwrap()
        };
        assert_ne!(id(&first), id(&second));
        let listed = |list: &str| crate::revoked_certificates(list).unwrap();
        let one = ca.issue_crl_revoking("", &first).unwrap();
        assert_eq!(listed(&one), [id(&first)].into());
        // Revoke within the same second, and from another copy of the directory, whose list is the one known
        // to the cluster.
        let other = ca.issue_crl_revoking("", &second).unwrap();
        let both = ca.issue_crl_revoking(&format!("{one}\n{other}"), &second).unwrap();
        assert_eq!(listed(&both), [id(&first), id(&second)].into());
        for lists in [format!("{both}\n{one}\n{other}"), format!("{other}\n{one}\n{both}")] {
            assert_eq!(crate::newest_crls(&lists).unwrap().trim(), both.trim());
        }
        let (certificate, key) = ca.issue(&[node_name(NodeId(1))]).unwrap();
        let pem = PemBundle::of(ca.certificate(), &certificate, &key);
        let credentials = Credentials::new(PemBundle { revocation_lists: one, ..pem }).unwrap();
        assert!(credentials.is_revoked(&id(&first)) && !credentials.is_revoked(&id(&second)));
    }

    fn sample_key_and_csr() -> (String, String) {
        let key = rcgen::KeyPair::generate().unwrap();
        let request = rcgen::CertificateParams::default().serialize_request(&key).unwrap();
        (key.serialize_pem(), request.pem().unwrap())
    }

    #[tokio::test]
    async fn renewal_is_atomic_and_revocation_reaches_open_connections() {
        let ca = CertificateAuthority::create().unwrap();
        let issue = |node, days| {
            let (certificate, key) = ca.issue_expiring_in_days(&[node_name(NodeId(node))], days).unwrap();
            PemBundle::of(ca.certificate(), &certificate, &key)
        };
        let (first, second) = (issue(1, 5), issue(1, 90));
        let credentials = Credentials::new(first.clone()).unwrap();
        let expiry = credentials.expires_at().unwrap();
        assert!(!credentials.renew(first.clone()).unwrap(), "the credentials are unchanged");
        let mismatched = PemBundle { certificate_chain: second.certificate_chain.clone(), ..first.clone() };
        assert!(credentials.renew(mismatched).is_err(), "the old key does not match the new certificate");
        assert_eq!(credentials.expires_at(), Some(expiry));
        assert!(credentials.renew(second.clone()).unwrap());
        // Both were issued at almost the same time.
        let drift_seconds = credentials.expires_at().unwrap() - expiry - 85 * 86_400;
        assert!((0..60).contains(&drift_seconds), "{drift_seconds}");

        let [lost, other] = [2, 3].map(|node| issue(node, 90).certificate_chain);
        let remote_for = |pem: &str| {
            let der = CertificateDer::from_pem_slice(pem.as_bytes()).unwrap();
            Arc::new(RemoteIdentity::new(&credentials, Some(&[der])))
        };
        let (open, unaffected) = (remote_for(&lost), remote_for(&other));
        let closed = tokio::spawn(async move { open.wait_until_revoked().await.to_string() });
        let list = ca.issue_crl_revoking("", &lost).unwrap();
        let foreign = CertificateAuthority::create().unwrap();
        let foreign_list =
            foreign.issue_crl_revoking("", &foreign.issue(&["x".to_owned()]).unwrap().0).unwrap();
        assert!(credentials.renew(PemBundle { revocation_lists: foreign_list, ..second.clone() }).is_err());
        credentials.renew(PemBundle { revocation_lists: list.clone(), ..second.clone() }).unwrap();
        assert!(closed.await.unwrap().contains("revoked"));
        let wait_result =
            tokio::time::timeout(std::time::Duration::from_millis(50), unaffected.wait_until_revoked()).await;
        assert!(wait_result.is_err(), "the other certificate is not revoked");
        let both = ca.issue_crl_revoking(&list, &other).unwrap();
        for lists in [format!("{both}\n{list}"), format!("{list}\n{both}")] {
            assert_eq!(
                crate::newest_crls(&lists).unwrap().trim(),
                both.trim(),
                "an older list does not undo a revocation"
            );
        }
        assert_eq!(crate::newest_crls("no list").unwrap(), "");
        credentials.renew(PemBundle { revocation_lists: both, ..second }).unwrap();
        unaffected.wait_until_revoked().await;
        remote_for(&lost).wait_until_revoked().await;
    }
}
