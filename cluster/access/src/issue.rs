//! Certificate signing requests for users and services. The holder keeps the private key and submits only the
//! request, which the cluster's CA signs (`fen_net::CertificateAuthority`).

use crate::Principal;
use rcgen::{CertificateParams, DnType, KeyPair};

/// Generates a key and a certificate signing request for it, both in PEM.
///
/// # Errors
/// Returns an error if the key cannot be generated.
pub fn generate_key_and_csr(principal: &Principal) -> Result<(String, String), rcgen::Error> {
    let key = KeyPair::generate()?;
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, principal.to_string());
    let request = params.serialize_request(&key)?.pem()?;
    Ok((key.serialize_pem(), request))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signing_request_is_generated_with_a_key() {
        let (key, request) = generate_key_and_csr(&"clerk-1".parse().unwrap()).unwrap();
        assert!(key.contains("PRIVATE KEY") && request.contains("CERTIFICATE REQUEST"));
    }
}
