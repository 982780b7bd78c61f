//! A node's current TLS identity and trust anchors. Certificates can be renewed and revoked while the node is
//! running.
//!
//! **Invariants.** New PEM contents are applied atomically or not at all. A connection keeps the certificates
//! it was established with, and is notified if its peer's certificate is later revoked.

use crate::NetError;
use data_encoding::HEXLOWER;
use rustls::client::WebPkiServerVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{CertificateError, ClientConfig, RootCertStore, ServerConfig, SupportedProtocolVersion};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::watch;
use tokio_rustls::{TlsAcceptor, TlsConnector};
use x509_parser::num_bigint::BigUint;
use x509_parser::parse_x509_crl;
use x509_parser::revocation_list::CertificateRevocationList;

/// Returns the cryptography for TLS.
#[expect(deprecated, reason = "ring lacks post-quantum key exchange, but the alternative needs CMake")]
pub fn crypto_provider() -> Arc<rustls::crypto::CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

pub(crate) fn security_error(context: &str, cause: impl std::fmt::Display) -> NetError {
    NetError::SecurityCheckFailed(format!("{context}: {cause}"))
}

/// Whether a client certificate is required.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ClientAuth {
    /// Callers must present a certificate signed by the CA.
    Required,
    /// Callers without a certificate are also accepted and must be authenticated by other means.
    Optional,
}

/// The PEM contents from which credentials are built.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct PemBundle {
    /// The cluster's CA certificate, or several during a CA rotation.
    pub ca_certificates: String,
    /// The node's certificate, followed by any intermediate certificates.
    pub certificate_chain: String,
    /// The node's private key.
    pub private_key: String,
    /// X.509 certificate revocation lists (CRLs) of the cluster's CAs; may be empty. Only the newest CRL of each CA
    /// is used.
    pub revocation_lists: String,
}

impl PemBundle {
    /// Creates a bundle without CRLs.
    pub fn of(ca_certificates: &str, certificate_chain: &str, private_key: &str) -> Self {
        let owned = |text: &str| text.to_owned();
        let (ca_certificates, certificate_chain, private_key) =
            (owned(ca_certificates), owned(certificate_chain), owned(private_key));
        Self { ca_certificates, certificate_chain, private_key, revocation_lists: String::new() }
    }
}

/// Renewable TLS credentials; see the module documentation. Cheap to clone, and a renewal applies to all
/// clones.
#[derive(Clone)]
pub struct Credentials {
    current_tls_state: Arc<watch::Sender<Arc<TlsState>>>,
}

/// Identifies a certificate the way a CRL does: by issuer and serial number.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct CertificateId(Arc<str>);

impl CertificateId {
    fn new(issuer: &[u8], serial: &[u8]) -> Self {
        // Certificates and CRLs may pad a serial number with leading zeros differently.
        let serial = &serial[serial.iter().take_while(|byte| **byte == 0).count()..];
        Self(format!("{}:{}", HEXLOWER.encode(serial), HEXLOWER.encode(issuer)).into())
    }

    /// Returns the id of a DER certificate, or `None` if it cannot be parsed.
    pub fn from_der(der: &[u8]) -> Option<Self> {
        let (_, certificate) = x509_parser::parse_x509_certificate(der).ok()?;
        Some(Self::new(certificate.issuer().as_raw(), certificate.raw_serial()))
    }

    /// Returns the serial number in hexadecimal.
    pub fn serial_hex(&self) -> &str {
        self.0.split(':').next().unwrap_or_default()
    }

    /// Returns the text form that is sent between nodes.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Creates an id from the output of [`Self::as_str`].
    pub fn from_text(text: &str) -> Self {
        Self(text.into())
    }
}

struct TlsState {
    pem: PemBundle,
    /// All certificates listed in the CRLs.
    revoked_certificates: BTreeSet<CertificateId>,
    peer_acceptor: TlsAcceptor,
    client_acceptor: TlsAcceptor,
    optional_auth_acceptor: TlsAcceptor,
    connector: TlsConnector,
    client_cert_verifier: Arc<dyn ClientCertVerifier>,
}

impl Credentials {
    /// Builds credentials from a consistent set of PEM contents.
    pub fn new(pem: PemBundle) -> Result<Self, NetError> {
        let (current, _) = watch::channel(Arc::new(TlsState::parse(pem)?));
        Ok(Self { current_tls_state: Arc::new(current) })
    }

    /// Replaces the credentials, or returns `false` if the contents are unchanged. If they are inconsistent,
    /// for example because the files are only partly copied, the current credentials stay in use.
    pub fn renew(&self, pem: PemBundle) -> Result<bool, NetError> {
        if self.current_tls_state.borrow().pem == pem {
            return Ok(false);
        }
        let next = TlsState::parse(pem)?;
        self.current_tls_state.send_replace(Arc::new(next));
        Ok(true)
    }

    /// Checks that a CRL would be accepted together with the current certificates.
    ///
    /// # Errors
    /// Returns an error if the text contains no CRL or another CA signed it.
    pub fn check_crl(&self, crl: &str) -> Result<(), NetError> {
        let pem = self.current_tls_state.borrow().pem.clone();
        TlsState::parse(PemBundle { revocation_lists: crl.to_owned(), ..pem }).map(|_| ())
    }

    /// Returns whether a certificate is listed in a CRL. Cheap, because it runs for every call.
    pub fn is_revoked(&self, certificate: &CertificateId) -> bool {
        self.current_tls_state.borrow().revoked_certificates.contains(certificate)
    }

    /// Returns the expiry of the node's certificate or of the CA, whichever is earlier, in Unix seconds.
    pub fn expires_at(&self) -> Option<i64> {
        let current = self.current_tls_state.borrow().clone();
        let certificate = certificate_expiry(&current.pem.certificate_chain)?;
        Some(
            latest_certificate_expiry(&current.pem.ca_certificates)
                .map_or(certificate, |authority| authority.min(certificate)),
        )
    }

    pub(crate) fn peer_acceptor(&self) -> TlsAcceptor {
        self.current_tls_state.borrow().peer_acceptor.clone()
    }

    pub(crate) fn client_acceptor(&self, client_auth: ClientAuth) -> TlsAcceptor {
        let current = self.current_tls_state.borrow();
        match client_auth {
            ClientAuth::Required => current.client_acceptor.clone(),
            ClientAuth::Optional => current.optional_auth_acceptor.clone(),
        }
    }

    pub(crate) fn connector(&self) -> TlsConnector {
        self.current_tls_state.borrow().connector.clone()
    }

    /// Completes when the first certificate of `chain` is revoked.
    pub(crate) async fn until_revoked(&self, chain: &[CertificateDer<'static>]) {
        let mut current = self.current_tls_state.subscribe();
        // Check for revocation at a fixed time, so that certificate expiry does not close an established connection.
        let connected_at = UnixTime::now();
        loop {
            if current.borrow_and_update().is_chain_revoked(chain, connected_at) {
                return;
            }
            if current.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }
}

/// Returns the CRL number, which increases with each new CRL regardless of the clock.
pub(crate) fn crl_number(crl: &CertificateRevocationList<'_>) -> BigUint {
    crl.crl_number().cloned().unwrap_or_default()
}

/// Selects the newest X.509 CRL of each CA from PEM text, by CRL number. On a tie the longer CRL wins.
///
/// # Errors
/// Returns an error if a CRL cannot be parsed.
pub fn newest_crls(text: &str) -> Result<String, NetError> {
    const CRL_PEM_HEADER: &str = "-----BEGIN X509 CRL-----";
    const CRL_PEM_FOOTER: &str = "-----END X509 CRL-----";
    let parse_error =
        |error: &dyn std::fmt::Display| security_error("revoked certificates", error.to_string());
    let mut newest: BTreeMap<Vec<u8>, ((BigUint, usize), &str)> = BTreeMap::new();
    for block in text.split_inclusive(CRL_PEM_FOOTER) {
        let Some(begin) = block.find(CRL_PEM_HEADER) else { continue };
        let block = &block[begin..];
        let der = CertificateRevocationListDer::from_pem_slice(block.as_bytes())
            .map_err(|error| parse_error(&error))?;
        let (_, crl) = parse_x509_crl(der.as_ref()).map_err(|error| parse_error(&error))?;
        let (issuer, rank) = (crl.issuer().as_raw().to_vec(), (crl_number(&crl), block.len()));
        if newest.get(&issuer).is_none_or(|(best_rank, _)| rank > *best_rank) {
            newest.insert(issuer, (rank, block));
        }
    }
    let blocks: Vec<String> = newest.into_values().map(|(_, block)| block.to_owned() + "\n").collect();
    Ok(blocks.concat())
}

/// Returns all certificates listed in the given X.509 CRLs (PEM).
///
/// # Errors
/// Returns an error if a CRL cannot be parsed.
pub fn revoked_certificates(crls: &str) -> Result<BTreeSet<CertificateId>, NetError> {
    let parse_error =
        |error: &dyn std::fmt::Display| security_error("revoked certificates", error.to_string());
    let mut listed = BTreeSet::new();
    for crl in CertificateRevocationListDer::pem_slice_iter(crls.as_bytes()) {
        let crl = crl.map_err(|error| parse_error(&error))?;
        let (_, crl) = parse_x509_crl(crl.as_ref()).map_err(|error| parse_error(&error))?;
        let issuer = crl.issuer().as_raw();
        listed.extend(
            crl.iter_revoked_certificates().map(|entry| CertificateId::new(issuer, entry.raw_serial())),
        );
    }
    Ok(listed)
}

impl TlsState {
    fn parse(pem: PemBundle) -> Result<Self, NetError> {
        let mut roots = RootCertStore::empty();
        for root in CertificateDer::pem_slice_iter(pem.ca_certificates.as_bytes()) {
            let root = root.map_err(|error| security_error("authority's certificate", error))?;
            roots.add(root).map_err(|error| security_error("authority's certificate", error))?;
        }
        let certificate_chain = CertificateDer::pem_slice_iter(pem.certificate_chain.as_bytes())
            .collect::<Result<_, _>>()
            .map_err(|error| security_error("node's certificate", error))?;
        let private_key = PrivateKeyDer::from_pem_slice(pem.private_key.as_bytes())
            .map_err(|error| security_error("node's key", error))?;
        let revocation_lists: Vec<_> =
            CertificateRevocationListDer::pem_slice_iter(newest_crls(&pem.revocation_lists)?.as_bytes())
                .collect::<Result<_, _>>()
                .map_err(|error| security_error("revoked certificates", error))?;
        if revocation_lists.is_empty() && !pem.revocation_lists.trim().is_empty() {
            return Err(security_error("revoked certificates", "there is no X509 CRL in the file"));
        }
        let listed = revoked_certificates(&newest_crls(&pem.revocation_lists)?)?;
        let crypto_provider = crypto_provider();
        let parsed = ParsedCredentials {
            crypto_provider,
            root_certificates: Arc::new(roots),
            certificate_chain,
            private_key,
            revocation_lists,
        };
        let client_cert_verifier =
            parsed.build_client_verifier(&parsed.revocation_lists, ClientAuth::Required)?;
        parsed.check_crls(&*client_cert_verifier)?;
        let mut client_acceptor = parsed.server_config(&client_cert_verifier, rustls::ALL_VERSIONS)?;
        client_acceptor.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        let mut optional_auth_acceptor = parsed.server_config(
            &parsed.build_client_verifier(&parsed.revocation_lists, ClientAuth::Optional)?,
            rustls::ALL_VERSIONS,
        )?;
        optional_auth_acceptor.alpn_protocols.clone_from(&client_acceptor.alpn_protocols);
        let peer_acceptor = parsed.server_config(&client_cert_verifier, &[&rustls::version::TLS13])?;
        let connector = parsed.client_config()?;
        Ok(Self {
            pem,
            revoked_certificates: listed,
            peer_acceptor: TlsAcceptor::from(Arc::new(peer_acceptor)),
            client_acceptor: TlsAcceptor::from(Arc::new(client_acceptor)),
            optional_auth_acceptor: TlsAcceptor::from(Arc::new(optional_auth_acceptor)),
            connector: TlsConnector::from(Arc::new(connector)),
            client_cert_verifier,
        })
    }

    fn is_chain_revoked(&self, chain: &[CertificateDer<'static>], at: UnixTime) -> bool {
        let Some((leaf, intermediates)) = chain.split_first() else { return false };
        let verified = self.client_cert_verifier.verify_client_cert(leaf, intermediates, at);
        matches!(verified, Err(rustls::Error::InvalidCertificate(CertificateError::Revoked)))
    }
}

/// The certificates, private key and revocation lists parsed from a [`PemBundle`].
struct ParsedCredentials {
    crypto_provider: Arc<CryptoProvider>,
    root_certificates: Arc<RootCertStore>,
    certificate_chain: Vec<CertificateDer<'static>>,
    private_key: PrivateKeyDer<'static>,
    revocation_lists: Vec<CertificateRevocationListDer<'static>>,
}

impl ParsedCredentials {
    /// Builds the client certificate verifier. A certificate that no CRL covers counts as not revoked.
    fn build_client_verifier(
        &self,
        revoked: &[CertificateRevocationListDer<'static>],
        client_auth: ClientAuth,
    ) -> Result<Arc<dyn ClientCertVerifier>, NetError> {
        let verifier = WebPkiClientVerifier::builder_with_provider(
            self.root_certificates.clone(),
            self.crypto_provider.clone(),
        )
        .with_crls(revoked.iter().cloned())
        .only_check_end_entity_revocation()
        .allow_unknown_revocation_status();
        match client_auth {
            ClientAuth::Required => verifier,
            ClientAuth::Optional => verifier.allow_unauthenticated(),
        }
        .build()
        .map_err(|error| security_error("authority", error))
    }

    /// Rejects a CRL signed by another CA, because it would make every connection fail.
    fn check_crls(&self, verifier: &dyn ClientCertVerifier) -> Result<(), NetError> {
        let Some((leaf, intermediates)) =
            self.certificate_chain.split_first().filter(|_| !self.revocation_lists.is_empty())
        else {
            return Ok(());
        };
        let (without_crls, now) = (self.build_client_verifier(&[], ClientAuth::Required)?, UnixTime::now());
        match (
            without_crls.verify_client_cert(leaf, intermediates, now),
            verifier.verify_client_cert(leaf, intermediates, now),
        ) {
            // If this node's own certificate is revoked, its peers report that.
            (Ok(_), Err(rustls::Error::InvalidCertificate(CertificateError::Revoked)) | Ok(_))
            | (Err(_), _) => Ok(()),
            (Ok(_), Err(error)) => {
                Err(security_error("revoked certificates: the CRL must be signed by the cluster's CA", error))
            }
        }
    }

    /// Builds the TLS configuration for inbound connections, whose callers present a certificate signed by
    /// the CA.
    fn server_config(
        &self,
        verifier: &Arc<dyn ClientCertVerifier>,
        versions: &[&'static SupportedProtocolVersion],
    ) -> Result<ServerConfig, NetError> {
        ServerConfig::builder_with_provider(self.crypto_provider.clone())
            .with_protocol_versions(versions)
            .map_err(|error| security_error("protocol", error))?
            .with_client_cert_verifier(verifier.clone())
            .with_single_cert(self.certificate_chain.clone(), self.private_key.clone_key())
            .map_err(|error| security_error("node's certificate", error))
    }

    /// Builds the TLS configuration for outbound connections.
    fn client_config(&self) -> Result<ClientConfig, NetError> {
        let verifier = WebPkiServerVerifier::builder_with_provider(
            self.root_certificates.clone(),
            self.crypto_provider.clone(),
        )
        .with_crls(self.revocation_lists.clone())
        .only_check_end_entity_revocation()
        .allow_unknown_revocation_status()
        .build()
        .map_err(|error| security_error("authority", error))?;
        ClientConfig::builder_with_provider(self.crypto_provider.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(|error| security_error("protocol", error))?
            .with_webpki_verifier(verifier)
            .with_client_auth_cert(self.certificate_chain.clone(), self.private_key.clone_key())
            .map_err(|error| security_error("node's certificate", error))
    }
}

/// Returns the expiry of the first certificate in PEM text, in Unix seconds.
pub fn certificate_expiry(pem: &str) -> Option<i64> {
    expiry(&CertificateDer::from_pem_slice(pem.as_bytes()).ok()?)
}

/// Returns the latest expiry among all certificates in PEM text, in Unix seconds.
pub(crate) fn latest_certificate_expiry(pem: &str) -> Option<i64> {
    CertificateDer::pem_slice_iter(pem.as_bytes()).filter_map(|der| expiry(&der.ok()?)).max()
}

fn expiry(der: &[u8]) -> Option<i64> {
    Some(x509_parser::parse_x509_certificate(der).ok()?.1.validity().not_after.timestamp())
}
