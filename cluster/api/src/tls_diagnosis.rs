//! Diagnoses certificate failures between a client and a node. With TLS 1.3, the client learns only after the
//! handshake that its certificate was rejected, and by then the connection is closed. A client that got no
//! response at all therefore connects again and reads the alert.

use crate::security::ClientSecurity;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tokio_rustls::rustls::{AlertDescription as Alert, CertificateError, ClientConfig, Error, RootCertStore};

/// How long a diagnostic connection waits for the node to accept or reject the client.
const TLS_PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// The HTTP/2 connection preface.
const HTTP2_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// The first byte of a TLS alert record.
const TLS_ALERT_RECORD_TYPE: u8 = 21;

/// Opens a TLS connection and returns why the node rejects this client, or why the client rejects the node. Returns
/// `None` if neither rejects the other or the node is unreachable.
pub(crate) async fn diagnose_tls(address: &str, security: &ClientSecurity) -> Option<String> {
    let (connector, name) = build_tls_connector(security)?;
    let probe = async {
        let stream = TcpStream::connect(address).await.ok()?;
        let tls_error = match connector.connect(name, stream).await {
            Ok(mut tls) => tls.read_u8().await.err(),
            Err(error) => Some(error),
        };
        tls_error.and_then(|error| explain_tls_error(&error))
    };
    tokio::time::timeout(TLS_PROBE_TIMEOUT, probe).await.ok()?
}

/// Returns an error message if the node requires TLS, which it shows by responding to plaintext with a TLS alert.
pub(crate) async fn detect_tls_required(address: &str) -> Option<String> {
    let probe = async {
        let mut stream = TcpStream::connect(address).await.ok()?;
        stream.write_all(HTTP2_PREFACE).await.ok()?;
        stream.read_u8().await.ok()
    };
    let first = tokio::time::timeout(TLS_PROBE_TIMEOUT, probe).await.ok()??;
    (first == TLS_ALERT_RECORD_TYPE)
        .then(|| "the node requires TLS certificates, but none were specified".to_owned())
}

fn build_tls_connector(security: &ClientSecurity) -> Option<(TlsConnector, ServerName<'static>)> {
    let mut roots = RootCertStore::empty();
    let ca_certificates = CertificateDer::pem_slice_iter(security.authority.as_bytes());
    roots.add_parsable_certificates(ca_certificates.filter_map(Result::ok));
    let chain =
        CertificateDer::pem_slice_iter(security.certificate.as_bytes()).collect::<Result<_, _>>().ok()?;
    let key = PrivateKeyDer::from_pem_slice(security.key.as_bytes()).ok()?;
    #[expect(deprecated, reason = "ring lacks post-quantum key exchange, but the alternative needs CMake")]
    let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .ok()?
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, key)
        .ok()?;
    Some((TlsConnector::from(Arc::new(config)), ServerName::try_from(security.server_name.clone()).ok()?))
}

#[allow(
    clippy::wildcard_enum_match_arm,
    reason = "the library may add variants; only these can be fixed by the user"
)]
fn explain_tls_error(error: &io::Error) -> Option<String> {
    let reason = error.get_ref()?.downcast_ref::<Error>()?;
    let message = match reason {
        Error::InvalidMessage(_) => "the node does not use TLS: omit the certificates",
        Error::InvalidCertificate(certificate_error) => match certificate_error {
            CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
                "the node's certificate has expired: issue a new one"
            }
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
                "the node's certificate is not valid yet: check the clocks"
            }
            CertificateError::UnknownIssuer | CertificateError::BadSignature => {
                "the node's certificate was not issued by the CA in authority.pem"
            }
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
                "the node's certificate does not match the server name"
            }
            _other => return Some(format!("the node's certificate cannot be used: {reason}")),
        },
        Error::AlertReceived(alert) => match alert {
            Alert::CertificateExpired => {
                "the node reports that the client's certificate has expired or is not valid yet: \
                 issue a new one or check the clocks"
            }
            Alert::CertificateRevoked => "the node reports that the client's certificate has been revoked",
            Alert::UnknownCA | Alert::DecryptError => {
                "the node reports that the client's certificate was not issued by the cluster's CA"
            }
            Alert::CertificateRequired => "the node requires a client certificate, but none was presented",
            _other => return Some(format!("the node rejected the client's certificate: {reason}")),
        },
        _other => return None,
    };
    Some(message.to_owned())
}
