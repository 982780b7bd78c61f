//! What a node shows and whom it trusts, at the moment: certificates are renewed and revoked while it runs.
//!
//! **Invariants.** New texts are taken as a whole or not at all. A connection keeps the certificates that it was made with; one whose
//! other end is revoked meanwhile hears of it.

use crate::NetError;
use rustls::client::WebPkiServerVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{CertificateError, ClientConfig, RootCertStore, ServerConfig, SupportedProtocolVersion};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::sync::Arc;
use tokio::sync::watch;
use tokio_rustls::{TlsAcceptor, TlsConnector};
use x509_parser::num_bigint::BigUint;
use x509_parser::parse_x509_crl;
use x509_parser::revocation_list::CertificateRevocationList;

pub(crate) fn security_error(context: &str, cause: impl std::fmt::Display) -> NetError {
    NetError::Security(format!("{context}: {cause}"))
}

/// Who is let in by TLS alone.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ClientAuth {
    /// Who shows a certificate that the authority signed.
    Required,
    /// Who shows none, too: something else has to say who they are.
    Optional,
}

/// The texts that credentials are made of.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Pem {
    /// The cluster's authority; several while one takes over from another.
    pub authority: String,
    /// The node's certificate, and those between it and the authority.
    pub certificate: String,
    /// Its key.
    pub key: String,
    /// Lists of revoked certificates (X.509 CRL) of these authorities; may be empty. Of several of one authority the newest counts.
    pub revoked: String,
}

impl Pem {
    /// Without revoked certificates.
    pub fn of(authority: &str, certificate: &str, key: &str) -> Self {
        let owned = |text: &str| text.to_owned();
        let (authority, certificate, key) = (owned(authority), owned(certificate), owned(key));
        Self { authority, certificate, key, revoked: String::new() }
    }
}

/// See the module. Cheap to clone; all clones are renewed together.
#[derive(Clone)]
pub struct Credentials {
    current: Arc<watch::Sender<Arc<TlsState>>>,
}

/// Names a certificate as lists of revoked ones do: by its issuer and its serial number.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct CertificateId(Arc<str>);

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::with_capacity(bytes.len() * 2), |mut out, byte| {
        write!(out, "{byte:02x}").expect("writing to a string cannot fail");
        out
    })
}

impl CertificateId {
    fn new(issuer: &[u8], serial: &[u8]) -> Self {
        // Certificates and lists may fill up a number alike, or not.
        let serial = &serial[serial.iter().take_while(|byte| **byte == 0).count()..];
        Self(format!("{}:{}", hex(serial), hex(issuer)).into())
    }

    /// Of a certificate in DER; `None` where it cannot be read.
    pub fn of(der: &[u8]) -> Option<Self> {
        let (_, certificate) = x509_parser::parse_x509_certificate(der).ok()?;
        Some(Self::new(certificate.issuer().as_raw(), certificate.raw_serial()))
    }

    /// The serial number, in hexadecimal digits.
    pub fn serial(&self) -> &str {
        self.0.split(':').next().unwrap_or_default()
    }

    /// As one node tells it another.
    pub fn text(&self) -> &str {
        &self.0
    }

    /// From [`Self::text`].
    pub fn from_text(text: &str) -> Self {
        Self(text.into())
    }
}

struct TlsState {
    pem: Pem,
    /// All certificates on its lists.
    revoked: BTreeSet<CertificateId>,
    peer_acceptor: TlsAcceptor,
    client_acceptor: TlsAcceptor,
    optional_auth_acceptor: TlsAcceptor,
    connector: TlsConnector,
    verifier: Arc<dyn ClientCertVerifier>,
}

impl Credentials {
    /// From texts that fit together.
    pub fn new(pem: Pem) -> Result<Self, NetError> {
        let (current, _) = watch::channel(Arc::new(TlsState::parse(pem)?));
        Ok(Self { current: Arc::new(current) })
    }

    /// Takes other texts; `false` where they are the same as before. Where they do not fit together, as halfway through copying them,
    /// all stays as it was.
    pub fn renew(&self, pem: Pem) -> Result<bool, NetError> {
        if self.current.borrow().pem == pem {
            return Ok(false);
        }
        let next = TlsState::parse(pem)?;
        self.current.send_replace(Arc::new(next));
        Ok(true)
    }

    /// Whether a list of revoked certificates could be taken beside what is there.
    ///
    /// # Errors
    /// There is none in the text, or another authority signed it.
    pub fn check_crl(&self, crl: &str) -> Result<(), NetError> {
        let pem = self.current.borrow().pem.clone();
        TlsState::parse(Pem { revoked: crl.to_owned(), ..pem }).map(|_| ())
    }

    /// Whether a certificate is on the lists of revoked ones. Cheap: it is asked for every call.
    pub fn is_revoked(&self, certificate: &CertificateId) -> bool {
        self.current.borrow().revoked.contains(certificate)
    }

    /// When the node's certificate ends, or that of the authority if it is sooner, in seconds since 1970.
    pub fn expires_at(&self) -> Option<i64> {
        let current = self.current.borrow().clone();
        let certificate = certificate_expiry(&current.pem.certificate)?;
        Some(latest_expiry(&current.pem.authority).map_or(certificate, |authority| authority.min(certificate)))
    }

    pub(crate) fn peer_acceptor(&self) -> TlsAcceptor {
        self.current.borrow().peer_acceptor.clone()
    }

    pub(crate) fn client_acceptor(&self, client_auth: ClientAuth) -> TlsAcceptor {
        let current = self.current.borrow();
        match client_auth {
            ClientAuth::Required => current.client_acceptor.clone(),
            ClientAuth::Optional => current.optional_auth_acceptor.clone(),
        }
    }

    pub(crate) fn connector(&self) -> TlsConnector {
        self.current.borrow().connector.clone()
    }

    /// Ends once the first of these certificates is revoked.
    pub(crate) async fn until_revoked(&self, chain: &[CertificateDer<'static>]) {
        let mut current = self.current.subscribe();
        // That it expires meanwhile does not end a connection.
        let connected_at = UnixTime::now();
        loop {
            if current.borrow_and_update().has_revoked(chain, connected_at) {
                return;
            }
            if current.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }
}

/// The number of a list of revoked certificates, which rises from list to list whatever the clock says.
pub(crate) fn crl_number(crl: &CertificateRevocationList<'_>) -> BigUint {
    crl.crl_number().cloned().unwrap_or_default()
}

/// Of several lists of revoked certificates (X.509 CRL, PEM) the newest of each authority, by its number; of two of one number the longer.
///
/// # Errors
/// One cannot be read.
pub fn newest_crls(text: &str) -> Result<String, NetError> {
    const BEGIN: &str = "-----BEGIN X509 CRL-----";
    const END: &str = "-----END X509 CRL-----";
    let parse_error = |error: &dyn std::fmt::Display| security_error("revoked certificates", error.to_string());
    let mut newest: BTreeMap<Vec<u8>, ((BigUint, usize), &str)> = BTreeMap::new();
    for block in text.split_inclusive(END) {
        let Some(begin) = block.find(BEGIN) else { continue };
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

/// All certificates on these lists (X.509 CRL, PEM).
///
/// # Errors
/// One cannot be read.
pub fn revoked_certificates(crls: &str) -> Result<BTreeSet<CertificateId>, NetError> {
    let parse_error = |error: &dyn std::fmt::Display| security_error("revoked certificates", error.to_string());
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
    fn parse(pem: Pem) -> Result<Self, NetError> {
        let mut roots = RootCertStore::empty();
        for root in CertificateDer::pem_slice_iter(pem.authority.as_bytes()) {
            let root = root.map_err(|error| security_error("authority's certificate", error))?;
            roots.add(root).map_err(|error| security_error("authority's certificate", error))?;
        }
        let chain = CertificateDer::pem_slice_iter(pem.certificate.as_bytes())
            .collect::<Result<_, _>>()
            .map_err(|error| security_error("node's certificate", error))?;
        let key = PrivateKeyDer::from_pem_slice(pem.key.as_bytes())
            .map_err(|error| security_error("node's key", error))?;
        let revoked: Vec<_> =
            CertificateRevocationListDer::pem_slice_iter(newest_crls(&pem.revoked)?.as_bytes())
                .collect::<Result<_, _>>()
                .map_err(|error| security_error("revoked certificates", error))?;
        if revoked.is_empty() && !pem.revoked.trim().is_empty() {
            return Err(security_error("revoked certificates", "there is no X509 CRL in the file"));
        }
        let listed = revoked_certificates(&newest_crls(&pem.revoked)?)?;
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let parsed = ParsedCredentials { provider, roots: Arc::new(roots), chain, key, revoked };
        let verifier = parsed.verifier(&parsed.revoked, ClientAuth::Required)?;
        parsed.check_crls(&*verifier)?;
        let mut client_acceptor = parsed.server_config(&verifier, rustls::ALL_VERSIONS)?;
        client_acceptor.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        let mut optional_auth_acceptor = parsed.server_config(
            &parsed.verifier(&parsed.revoked, ClientAuth::Optional)?,
            rustls::ALL_VERSIONS,
        )?;
        optional_auth_acceptor.alpn_protocols.clone_from(&client_acceptor.alpn_protocols);
        let peer_acceptor = parsed.server_config(&verifier, &[&rustls::version::TLS13])?;
        let connector = parsed.client_config()?;
        Ok(Self {
            pem,
            revoked: listed,
            peer_acceptor: TlsAcceptor::from(Arc::new(peer_acceptor)),
            client_acceptor: TlsAcceptor::from(Arc::new(client_acceptor)),
            optional_auth_acceptor: TlsAcceptor::from(Arc::new(optional_auth_acceptor)),
            connector: TlsConnector::from(Arc::new(connector)),
            verifier,
        })
    }

    fn has_revoked(&self, chain: &[CertificateDer<'static>], at: UnixTime) -> bool {
        let Some((leaf, intermediates)) = chain.split_first() else { return false };
        let verified = self.verifier.verify_client_cert(leaf, intermediates, at);
        matches!(verified, Err(rustls::Error::InvalidCertificate(CertificateError::Revoked)))
    }
}

/// The texts, read.
struct ParsedCredentials {
    provider: Arc<CryptoProvider>,
    roots: Arc<RootCertStore>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    revoked: Vec<CertificateRevocationListDer<'static>>,
}

impl ParsedCredentials {
    /// Judges callers. A certificate of which no list speaks is not revoked.
    fn verifier(
        &self,
        revoked: &[CertificateRevocationListDer<'static>],
        client_auth: ClientAuth,
    ) -> Result<Arc<dyn ClientCertVerifier>, NetError> {
        let verifier = WebPkiClientVerifier::builder_with_provider(self.roots.clone(), self.provider.clone())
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

    /// A list that another authority signed would have every connection refused, so it is refused itself.
    fn check_crls(&self, verifier: &dyn ClientCertVerifier) -> Result<(), NetError> {
        let Some((leaf, intermediates)) = self.chain.split_first().filter(|_| !self.revoked.is_empty()) else {
            return Ok(());
        };
        let (without_crls, now) = (self.verifier(&[], ClientAuth::Required)?, UnixTime::now());
        match (without_crls.verify_client_cert(leaf, intermediates, now), verifier.verify_client_cert(leaf, intermediates, now)) {
            // That it is revoked itself, its peers tell it.
            (Ok(_), Err(rustls::Error::InvalidCertificate(CertificateError::Revoked)) | Ok(_))
            | (Err(_), _) => Ok(()),
            (Ok(_), Err(error)) => {
                Err(security_error("revoked certificates: the cluster's authority has to sign the list", error))
            }
        }
    }

    /// For connections that come in: the caller shows a certificate that the authority signed.
    fn server_config(
        &self,
        verifier: &Arc<dyn ClientCertVerifier>,
        versions: &[&'static SupportedProtocolVersion],
    ) -> Result<ServerConfig, NetError> {
        ServerConfig::builder_with_provider(self.provider.clone())
            .with_protocol_versions(versions)
            .map_err(|error| security_error("protocol", error))?
            .with_client_cert_verifier(verifier.clone())
            .with_single_cert(self.chain.clone(), self.key.clone_key())
            .map_err(|error| security_error("node's certificate", error))
    }

    /// For connections that go out.
    fn client_config(&self) -> Result<ClientConfig, NetError> {
        let verifier = WebPkiServerVerifier::builder_with_provider(self.roots.clone(), self.provider.clone())
            .with_crls(self.revoked.clone())
            .only_check_end_entity_revocation()
            .allow_unknown_revocation_status()
            .build()
            .map_err(|error| security_error("authority", error))?;
        ClientConfig::builder_with_provider(self.provider.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(|error| security_error("protocol", error))?
            .with_webpki_verifier(verifier)
            .with_client_auth_cert(self.chain.clone(), self.key.clone_key())
            .map_err(|error| security_error("node's certificate", error))
    }
}

/// When the first certificate of a PEM text ends, in seconds since 1970.
pub fn certificate_expiry(pem: &str) -> Option<i64> {
    let der = CertificateDer::from_pem_slice(pem.as_bytes()).ok()?;
    let (_, certificate) = x509_parser::parse_x509_certificate(&der).ok()?;
    Some(certificate.validity().not_after.timestamp())
}

/// When the last of all certificates in a PEM text ends, in seconds since 1970.
pub(crate) fn latest_expiry(pem: &str) -> Option<i64> {
    let all = CertificateDer::pem_slice_iter(pem.as_bytes()).filter_map(Result::ok);
    let expiry = |der: CertificateDer<'_>| {
        let (_, certificate) = x509_parser::parse_x509_certificate(&der).ok()?;
        Some(certificate.validity().not_after.timestamp())
    };
    all.filter_map(expiry).max()
}
