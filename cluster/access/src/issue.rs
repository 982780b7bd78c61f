//! Signing requests of people and programs: the holder keeps the key, and hands over the request alone. The cluster's authority signs it
//! (`fen_net::Authority`).

use crate::Principal;
use rcgen::{CertificateParams, DnType, KeyPair};

/// A new key and the request for its certificate, both in PEM.
///
/// # Errors
/// No key can be drawn.
pub fn request(principal: &Principal) -> Result<(String, String), String> {
    let to_message = |error: rcgen::Error| error.to_string();
    let key = KeyPair::generate().map_err(to_message)?;
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, principal.to_string());
    let request = params.serialize_request(&key).and_then(|request| request.pem()).map_err(to_message)?;
    Ok((key.serialize_pem(), request))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signing_request_is_generated_with_a_key() {
        let (key, request) = request(&"clerk-1".parse().unwrap()).unwrap();
        assert!(key.contains("PRIVATE KEY") && request.contains("CERTIFICATE REQUEST"));
    }
}
