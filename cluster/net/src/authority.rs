//! A cluster's own certificate authority: issues certificates, and lists those that are revoked.
//!
//! Its key can name nodes and clients, so it belongs on no node: `fen cluster issue` needs it, `fen start` does not.

use crate::NetError;
use crate::credentials::{crl_number, security_error};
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

/// How long an authority's certificate lasts.
const CA_VALIDITY_DAYS: i64 = 3_650;
/// How long other certificates last where nobody says otherwise: clients that are strict take no longer ones.
pub const CERTIFICATE_DAYS: u16 = 365;
/// A list is good until its successor comes; clients that insist on a date get one.
const CRL_VALIDITY_DAYS: i64 = 3_650;
/// Certificates begin a little earlier than they are issued: clocks differ.
const CLOCK_SKEW_MARGIN: Duration = Duration::HOUR;

/// See the module.
pub struct CertificateAuthority {
    issuer: Issuer<'static, KeyPair>,
    certificate: String,
    key: String,
}

/// The name in an authority's certificate, the same for all: it tells nothing, the key does.
const CA_COMMON_NAME: &str = "Fen cluster authority";

fn set_validity(params: &mut CertificateParams, days: i64) {
    let now = OffsetDateTime::now_utc();
    (params.not_before, params.not_after) = (now - CLOCK_SKEW_MARGIN, now + Duration::days(days));
    // One that has expired, for tests, began before that.
    params.not_before = params.not_before.min(params.not_after - CLOCK_SKEW_MARGIN);
}

/// A number that no other certificate has, and that nobody guesses: two certificates of one request are revoked one by one.
fn new_serial() -> Result<SerialNumber, NetError> {
    let mut serial = [0; 16];
    let random = rustls::crypto::ring::default_provider().secure_random;
    random.fill(&mut serial).map_err(|_| security_error("drawing a serial number", "there is no randomness"))?;
    // Above nought, without a sign, and of one length.
    serial[0] = serial[0] & 0x3f | 0x40;
    Ok(SerialNumber::from_slice(&serial))
}

/// What the certificates of all nodes and clients have, as strict programs want it.
fn set_leaf_params(params: &mut CertificateParams, name: &str, days: i64) -> Result<(), NetError> {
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
    /// Draws a new one.
    pub fn create() -> Result<Self, NetError> {
        let key = KeyPair::generate().map_err(|error| security_error("drawing a key", error))?;
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, CA_COMMON_NAME);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        set_validity(&mut params, CA_VALIDITY_DAYS);
        let certificate = params.self_signed(&key).map_err(|error| security_error("signing", error))?.pem();
        Self::load(&certificate, &key.serialize_pem())
    }

    /// One that was created earlier, here or by other means: its certificate and key, in PEM.
    pub fn load(certificate: &str, key: &str) -> Result<Self, NetError> {
        let key_pair = KeyPair::from_pem(key).map_err(|error| security_error("authority's key", error))?;
        let issuer = Issuer::from_ca_cert_pem(certificate, key_pair)
            .map_err(|error| security_error("authority's certificate", error))?;
        Ok(Self { issuer, certificate: certificate.to_owned(), key: key.to_owned() })
    }

    /// Its certificate, in PEM: what every node and client trusts.
    pub fn certificate(&self) -> &str {
        &self.certificate
    }

    /// Its key, in PEM: with it nodes can be named.
    pub fn key(&self) -> &str {
        &self.key
    }

    /// A certificate and its key for the holder of `names`, both in PEM. Nodes are named by [`node_name`](crate::node_name), and
    /// by the host names and addresses under which clients reach them.
    pub fn issue(&self, names: &[String]) -> Result<(String, String), NetError> {
        self.issue_for(names, CERTIFICATE_DAYS)
    }

    /// The same for so many days.
    pub fn issue_for(&self, names: &[String], days: u16) -> Result<(String, String), NetError> {
        self.issue_until(names, i64::from(days))
    }

    /// Below nought, it expired so many days ago.
    pub(crate) fn issue_until(&self, names: &[String], days: i64) -> Result<(String, String), NetError> {
        let key = KeyPair::generate().map_err(|error| security_error("drawing a key", error))?;
        let mut params = CertificateParams::new(names.to_vec())
            .map_err(|error| security_error("names in the certificate", error))?;
        set_leaf_params(&mut params, names.first().map_or("fen", String::as_str), days)?;
        params.extended_key_usages.insert(0, ExtendedKeyUsagePurpose::ServerAuth);
        let certificate = params.signed_by(&key, &self.issuer).map_err(|error| security_error("signing", error))?;
        Ok((certificate.pem(), key.serialize_pem()))
    }

    /// The certificate that a signing request asks for, in PEM, for a client with this name and URI. What the request says of names
    /// and uses is not taken: the certificate is good for asking alone.
    ///
    /// # Errors
    /// The text is no signing request, or the URI cannot stand in a certificate.
    pub fn sign_request(&self, request: &str, (name, uri): (&str, &str), days: u16) -> Result<String, NetError> {
        let mut csr = CertificateSigningRequestParams::from_pem(request)
            .map_err(|error| security_error("the signing request", error))?;
        let uri = uri.try_into().map_err(|error| security_error("names in the certificate", error))?;
        csr.params = CertificateParams::default();
        csr.params.subject_alt_names = vec![SanType::URI(uri)];
        set_leaf_params(&mut csr.params, name, i64::from(days))?;
        let certificate = csr.signed_by(&self.issuer).map_err(|error| security_error("signing", error))?;
        Ok(certificate.pem())
    }

    /// The list of revoked certificates (an X.509 CRL, PEM) with one more on it; `lists` are those that are known, if there are any. All that
    /// this authority has signed of them goes on the new one, whose number is above theirs whatever the clock says.
    ///
    /// # Errors
    /// A text that is no certificate or no list; a certificate that another authority issued.
    pub fn revoke(&self, crls: &str, certificate: &str) -> Result<String, NetError> {
        let der = CertificateDer::from_pem_slice(certificate.as_bytes())
            .map_err(|error| security_error("the certificate to revoke", error))?;
        let ca_certificate = CertificateDer::from_pem_slice(self.certificate.as_bytes())
            .map_err(|error| security_error("authority's certificate", error))?;
        let (_, revoked) = parse_x509_certificate(der.as_ref())
            .map_err(|error| security_error("the certificate to revoke", error))?;
        let (_, ca_certificate) = parse_x509_certificate(ca_certificate.as_ref())
            .map_err(|error| security_error("authority's certificate", error))?;
        if revoked.verify_signature(Some(ca_certificate.public_key())).is_err() {
            return Err(NetError::Rejected("this authority has not issued that certificate".to_owned()));
        }
        let now = OffsetDateTime::now_utc();
        let mut entries = BTreeMap::from([(revoked.raw_serial().to_vec(), now)]);
        // A new authority begins where the clock is, so that a list whose folder was lost is followed by a later one.
        let mut number = BigUint::from(u64::try_from(now.unix_timestamp()).unwrap_or_default());
        for der in CertificateRevocationListDer::pem_slice_iter(crls.as_bytes()) {
            let der = der.map_err(|error| security_error("the list of revoked certificates", error))?;
            let (_, previous_crl) = parse_x509_crl(der.as_ref())
                .map_err(|error| security_error("the list of revoked certificates", error))?;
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
        // Programs look for the authority's key by the name that its certificate gives it.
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
        signed.map_err(|error| security_error("signing the list of revoked certificates", error))
    }
}
