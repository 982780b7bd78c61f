//! The cluster's certificate authority (CA): issues certificates and signs certificate revocation lists
//! (CRLs).
//!
//! The CA key can issue any node or client identity, so it must not be stored on a node: `fen cluster issue`
//! needs it, `fen start` does not.

use crate::NetError;
use crate::credentials::{crl_number, crypto_provider, security_error};
use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, CertificateSigningRequestParams,
    DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyIdMethod, KeyPair, KeyUsagePurpose, RevokedCertParams,
    SanType, SerialNumber,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer};
use std::collections::BTreeMap;
use time::{Duration, OffsetDateTime};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::ParsedExtension;
use x509_parser::num_bigint::BigUint;
use x509_parser::{parse_x509_certificate, parse_x509_crl};

/// Validity of a CA certificate, in days.
const CA_VALIDITY_DAYS: i64 = 3_650;
/// Default validity of node and client certificates, in days. Strict clients reject longer ones.
pub const CERTIFICATE_VALIDITY_DAYS: u16 = 365;
/// Nominal validity of a CRL, in days. A CRL applies until it is superseded, but some clients require an
/// expiry date.
const CRL_VALIDITY_DAYS: i64 = 3_650;
/// Certificates are backdated by this much to tolerate clock skew.
const CLOCK_SKEW_MARGIN: Duration = Duration::HOUR;

/// A certificate authority with its signing key. See the module documentation.
pub struct CertificateAuthority {
    issuer: Issuer<'static, KeyPair>,
    certificate_pem: String,
    private_key_pem: String,
}

/// The common name of every CA certificate. The key identifies a CA; the name does not.
const CA_COMMON_NAME: &str = "Fen cluster authority";

fn set_validity(params: &mut CertificateParams, days: i64) {
    let now = OffsetDateTime::now_utc();
    (params.not_before, params.not_after) = (now - CLOCK_SKEW_MARGIN, now + Duration::days(days));
    // Tests issue already expired certificates, whose validity must still start before it ends.
    params.not_before = params.not_before.min(params.not_after - CLOCK_SKEW_MARGIN);
}

/// Generates a unique, unpredictable serial number, so that two certificates issued for the same request can
/// be revoked separately.
fn new_serial() -> Result<SerialNumber, NetError> {
    let mut serial = [0; 16];
    crypto_provider()
        .secure_random
        .fill(&mut serial)
        .map_err(|_| security_error("generating a serial number", "the random number generator failed"))?;
    // Make the number nonzero, positive and of fixed length.
    serial[0] = serial[0] & 0x3f | 0x40;
    Ok(SerialNumber::from_slice(&serial))
}

/// Sets the parameters that strict TLS implementations require in every node and client certificate.
fn set_leaf_certificate_params(
    params: &mut CertificateParams,
    name: &str,
    days: i64,
) -> Result<(), NetError> {
    params.serial_number = Some(new_serial()?);
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::ExplicitNoCa;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    params.use_authority_key_identifier_extension = true;
    set_validity(params, days);
    Ok(())
}

impl CertificateAuthority {
    /// Generates a new CA with a fresh key.
    pub fn create() -> Result<Self, NetError> {
        let key = KeyPair::generate().map_err(|error| security_error("generating a key", error))?;
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, CA_COMMON_NAME);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        set_validity(&mut params, CA_VALIDITY_DAYS);
        let certificate = params.self_signed(&key).map_err(|error| security_error("signing", error))?.pem();
        Self::load(&certificate, &key.serialize_pem())
    }

    /// Loads an existing CA, created by Fen or another tool, from its PEM certificate and key.
    pub fn load(certificate: &str, key: &str) -> Result<Self, NetError> {
        let key_pair = KeyPair::from_pem(key).map_err(|error| security_error("authority's key", error))?;
        let issuer = Issuer::from_ca_cert_pem(certificate, key_pair)
            .map_err(|error| security_error("authority's certificate", error))?;
        Ok(Self { issuer, certificate_pem: certificate.to_owned(), private_key_pem: key.to_owned() })
    }

    /// Returns the CA certificate in PEM: the trust anchor of every node and client.
    pub fn certificate(&self) -> &str {
        &self.certificate_pem
    }

    /// Returns the CA's private key in PEM. Its holder can issue node certificates.
    pub fn key(&self) -> &str {
        &self.private_key_pem
    }

    /// Issues a certificate for `names` and returns it with its key, both in PEM. A node's names are its
    /// [`node_name`](crate::node_name) plus the host names and addresses that clients use to reach it.
    pub fn issue(&self, names: &[String]) -> Result<(String, String), NetError> {
        self.issue_for_days(names, CERTIFICATE_VALIDITY_DAYS)
    }

    /// Issues a certificate like `issue`, valid for `days` days.
    pub fn issue_for_days(&self, names: &[String], days: u16) -> Result<(String, String), NetError> {
        self.issue_expiring_in_days(names, i64::from(days))
    }

    /// Issues a certificate for `names` that expires in `days` days. A negative `days` yields a certificate that
    /// expired that many days ago.
    pub(crate) fn issue_expiring_in_days(
        &self,
        names: &[String],
        days: i64,
    ) -> Result<(String, String), NetError> {
        let key = KeyPair::generate().map_err(|error| security_error("generating a key", error))?;
        let mut params = CertificateParams::new(names.to_vec())
            .map_err(|error| security_error("subject alternative names", error))?;
        set_leaf_certificate_params(&mut params, names.first().map_or("fen", String::as_str), days)?;
        params.extended_key_usages.insert(0, ExtendedKeyUsagePurpose::ServerAuth);
        let certificate =
            params.signed_by(&key, &self.issuer).map_err(|error| security_error("signing", error))?;
        Ok((certificate.pem(), key.serialize_pem()))
    }

    /// Signs a certificate signing request (CSR) for a client with the given name and URI, and returns the
    /// certificate in PEM. Names and key usages in the CSR are ignored: the certificate is valid for client
    /// authentication only.
    ///
    /// # Errors
    /// Returns an error if `request` is not a CSR or the URI is not valid in a certificate.
    pub fn sign_request(
        &self,
        request: &str,
        (name, uri): (&str, &str),
        days: u16,
    ) -> Result<String, NetError> {
        let mut csr = CertificateSigningRequestParams::from_pem(request)
            .map_err(|error| security_error("certificate signing request", error))?;
        let uri = uri.try_into().map_err(|error| security_error("subject alternative names", error))?;
        csr.params = CertificateParams::default();
        csr.params.subject_alt_names = vec![SanType::URI(uri)];
        set_leaf_certificate_params(&mut csr.params, name, i64::from(days))?;
        let certificate = csr.signed_by(&self.issuer).map_err(|error| security_error("signing", error))?;
        Ok(certificate.pem())
    }

    /// Returns a new X.509 CRL in PEM that includes `certificate`. `crls` holds the known CRLs, if any. All
    /// entries of those signed by this CA are carried over, and the new CRL number exceeds theirs regardless
    /// of the clock.
    ///
    /// # Errors
    /// Returns an error if the certificate or a CRL cannot be parsed, or if another CA issued the
    /// certificate.
    pub fn issue_crl_revoking(&self, crls: &str, certificate: &str) -> Result<String, NetError> {
        let der = CertificateDer::from_pem_slice(certificate.as_bytes())
            .map_err(|error| security_error("the certificate to revoke", error))?;
        let ca_certificate = CertificateDer::from_pem_slice(self.certificate_pem.as_bytes())
            .map_err(|error| security_error("authority's certificate", error))?;
        let (_, revoked) = parse_x509_certificate(der.as_ref())
            .map_err(|error| security_error("the certificate to revoke", error))?;
        let (_, ca_certificate) = parse_x509_certificate(ca_certificate.as_ref())
            .map_err(|error| security_error("authority's certificate", error))?;
        if revoked.verify_signature(Some(ca_certificate.public_key())).is_err() {
            return Err(NetError::Rejected("the certificate was not issued by this CA".to_owned()));
        }
        let now = OffsetDateTime::now_utc();
        let mut entries = BTreeMap::from([(revoked.raw_serial().to_vec(), now)]);
        // CRL numbers start at the current Unix time, so that a new CRL supersedes the old one even if the
        // directory holding the old one was lost.
        let mut number = BigUint::from(u64::try_from(now.unix_timestamp()).unwrap_or_default());
        for der in CertificateRevocationListDer::pem_slice_iter(crls.as_bytes()) {
            let der = der.map_err(|error| security_error("certificate revocation list", error))?;
            let (_, previous_crl) = parse_x509_crl(der.as_ref())
                .map_err(|error| security_error("certificate revocation list", error))?;
            if previous_crl.verify_signature(ca_certificate.public_key()).is_err() {
                continue;
            }
            number = number.max(crl_number(&previous_crl) + 1_u8);
            for entry in previous_crl.iter_revoked_certificates() {
                let revoked_at = entry.revocation_date.to_datetime();
                entries
                    .entry(entry.raw_serial().to_vec())
                    .and_modify(|existing| *existing = revoked_at.min(*existing))
                    .or_insert(revoked_at);
            }
        }
        self.sign_crl(&ca_certificate, now, &number, &entries)
    }

    fn sign_crl(
        &self,
        ca_certificate: &X509Certificate<'_>,
        now: OffsetDateTime,
        number: &BigUint,
        entries: &BTreeMap<Vec<u8>, OffsetDateTime>,
    ) -> Result<String, NetError> {
        let entry = |(serial, revoked_at): (&Vec<u8>, &OffsetDateTime)| RevokedCertParams {
            serial_number: SerialNumber::from_slice(serial),
            revocation_time: *revoked_at,
            reason_code: None,
            invalidity_date: None,
        };
        // Verifiers look up the CA key by the subject key identifier in the CA certificate.
        let key_identifier = ca_certificate.iter_extensions().find_map(|extension| {
            let ParsedExtension::SubjectKeyIdentifier(name) = extension.parsed_extension() else {
                return None;
            };
            Some(KeyIdMethod::PreSpecified(name.0.to_vec()))
        });
        let params = CertificateRevocationListParams {
            this_update: now - CLOCK_SKEW_MARGIN,
            next_update: now + Duration::days(CRL_VALIDITY_DAYS),
            crl_number: SerialNumber::from_slice(&number.to_bytes_be()),
            issuing_distribution_point: None,
            revoked_certs: entries.iter().map(entry).collect(),
            key_identifier_method: key_identifier.unwrap_or(KeyIdMethod::Sha256),
        };
        let signed = params.signed_by(&self.issuer).and_then(|crl| crl.pem());
        signed.map_err(|error| security_error("signing the certificate revocation list", error))
    }
}
