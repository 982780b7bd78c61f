//! Token signature verification with `ring`, which the cluster's TLS also uses. Signing is not supported.

use jsonwebtoken::crypto::{CryptoProvider, JwtSigner, JwtVerifier, KeyUtils};
use jsonwebtoken::errors::{ErrorKind, Result};
use jsonwebtoken::signature::{Error, Verifier};
use jsonwebtoken::{Algorithm, DecodingKey, DecodingKeyKind, EncodingKey};
use ring::signature::{
    self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};

/// The crypto provider for `jsonwebtoken`.
pub(crate) static RING_CRYPTO_PROVIDER: CryptoProvider = CryptoProvider {
    signer_factory: unsupported_signer_factory,
    verifier_factory: build_jwt_verifier,
    key_utils: KeyUtils::new_unimplemented(),
};

#[allow(clippy::trivially_copy_pass_by_ref, reason = "the library requires this function signature")]
fn unsupported_signer_factory(_algorithm: &Algorithm, _key: &EncodingKey) -> Result<Box<dyn JwtSigner>> {
    Err(ErrorKind::UnsupportedAlgorithm.into())
}

/// The method for verifying a signature.
enum SignatureVerificationMethod {
    PublicKey(&'static dyn VerificationAlgorithm),
    Rsa(&'static RsaParameters),
}

/// Returns the verification method for an algorithm. Returns `None` for shared-secret algorithms, because the
/// verifier could then also sign.
#[allow(clippy::wildcard_enum_match_arm, reason = "the library may add algorithms, which are not accepted")]
fn verification_method(algorithm: Algorithm) -> Option<SignatureVerificationMethod> {
    Some(match algorithm {
        Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512 => return None,
        Algorithm::ES256 => SignatureVerificationMethod::PublicKey(&signature::ECDSA_P256_SHA256_FIXED),
        Algorithm::ES384 => SignatureVerificationMethod::PublicKey(&signature::ECDSA_P384_SHA384_FIXED),
        Algorithm::EdDSA => SignatureVerificationMethod::PublicKey(&signature::ED25519),
        Algorithm::RS256 => SignatureVerificationMethod::Rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
        Algorithm::RS384 => SignatureVerificationMethod::Rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
        Algorithm::RS512 => SignatureVerificationMethod::Rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
        Algorithm::PS256 => SignatureVerificationMethod::Rsa(&signature::RSA_PSS_2048_8192_SHA256),
        Algorithm::PS384 => SignatureVerificationMethod::Rsa(&signature::RSA_PSS_2048_8192_SHA384),
        Algorithm::PS512 => SignatureVerificationMethod::Rsa(&signature::RSA_PSS_2048_8192_SHA512),
        _newer => return None,
    })
}

struct RingVerifier {
    algorithm: Algorithm,
    method: SignatureVerificationMethod,
    key: DecodingKeyKind,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "the library requires this function signature")]
fn build_jwt_verifier(algorithm: &Algorithm, key: &DecodingKey) -> Result<Box<dyn JwtVerifier>> {
    let method = verification_method(*algorithm).filter(|_| key.family() == algorithm.family());
    let method = method.ok_or(ErrorKind::UnsupportedAlgorithm)?;
    Ok(Box::new(RingVerifier { algorithm: *algorithm, method, key: key.kind().clone() }))
}

impl Verifier<Vec<u8>> for RingVerifier {
    fn verify(&self, message: &[u8], signature: &Vec<u8>) -> std::result::Result<(), Error> {
        let result = match (&self.method, &self.key) {
            (SignatureVerificationMethod::PublicKey(algorithm), DecodingKeyKind::SecretOrDer(key)) => {
                UnparsedPublicKey::new(*algorithm, key).verify(message, signature)
            }
            (SignatureVerificationMethod::Rsa(parameters), DecodingKeyKind::RsaModulusExponent { n, e }) => {
                RsaPublicKeyComponents { n, e }.verify(parameters, message, signature)
            }
            (SignatureVerificationMethod::PublicKey(_) | SignatureVerificationMethod::Rsa(_), _) => {
                return Err(Error::new());
            }
        };
        result.map_err(|_| Error::new())
    }
}

impl JwtVerifier for RingVerifier {
    fn algorithm(&self) -> Algorithm {
        self.algorithm
    }
}
