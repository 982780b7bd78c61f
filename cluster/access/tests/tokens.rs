//! Tests tokens from a mock issuer: valid ones are accepted, and each kind of invalid one is rejected.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use fen_access::token::{ClaimError, KeySetError, TokenConfig, TokenError, TokenValidator};
use jsonwebtoken::get_current_timestamp;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair as _};
use serde_json::{Value, json};

/// A key pair that signs tokens.
enum Signer {
    Es256(EcdsaKeyPair),
    EdDsa(Ed25519KeyPair),
}

impl Signer {
    fn es256() -> Self {
        let random = SystemRandom::new();
        let pkcs8 = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random).unwrap();
        let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, pkcs8.as_ref(), &random);
        Self::Es256(pair.unwrap())
    }

    fn ed_dsa() -> Self {
        let pkcs8 = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).unwrap();
        Self::EdDsa(Ed25519KeyPair::from_pkcs8(pkcs8.as_ref()).unwrap())
    }

    fn jwk(&self, id: &str) -> Value {
        match self {
            Self::Es256(pair) => {
                let (x, y) = pair.public_key().as_ref()[1..].split_at(32);
                json!({"kty": "EC", "crv": "P-256", "kid": id, "use": "sig", "alg": "ES256",
                       "x": URL_SAFE_NO_PAD.encode(x), "y": URL_SAFE_NO_PAD.encode(y)})
            }
            Self::EdDsa(pair) => {
                json!({"kty": "OKP", "crv": "Ed25519", "kid": id, "x": URL_SAFE_NO_PAD.encode(pair.public_key())})
            }
        }
    }

    fn sign(&self, header: &Value, claims: &Value) -> String {
        let part = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
        let message = format!("{}.{}", part(header), part(claims));
        let signature = match self {
            Self::Es256(pair) => {
                pair.sign(&SystemRandom::new(), message.as_bytes()).unwrap().as_ref().to_vec()
            }
            Self::EdDsa(pair) => pair.sign(message.as_bytes()).as_ref().to_vec(),
        };
        format!("{message}.{}", URL_SAFE_NO_PAD.encode(signature))
    }
}

fn config() -> TokenConfig {
    TokenConfig {
        service_principal_names: ["payroll".to_owned()].into(),
        ..TokenConfig::new("https://login.bank.example", "fen")
    }
}

fn header() -> Value {
    json!({"alg": "ES256", "kid": "one", "typ": "JWT"})
}

fn claims() -> Value {
    let now = get_current_timestamp();
    json!({"iss": "https://login.bank.example", "aud": "fen", "sub": "clerk-1", "exp": now + 300, "nbf": now})
}

fn claims_with(name: &str, value: Value) -> Value {
    let mut claims = claims();
    claims[name] = value;
    claims
}

#[test]
fn a_token_names_a_person_or_a_service() {
    let (one, two) = (Signer::es256(), Signer::ed_dsa());
    let keys = json!({"keys": [one.jwk("one"), two.jwk("two")]}).to_string();
    let issuer = TokenValidator::new(config(), &keys).unwrap();
    let principal_of = |token: &str| issuer.authenticate(token).map(|principal| principal.to_string());
    let token = one.sign(&header(), &claims());
    for _twice in 0..2 {
        assert_eq!(principal_of(&token).unwrap(), "person/clerk-1");
    }
    let ed_dsa_token =
        two.sign(&json!({"alg": "EdDSA", "kid": "two"}), &claims_with("sub", json!("payroll")));
    assert_eq!(principal_of(&ed_dsa_token).unwrap(), "service/payroll");
    let unnamed_key = two.sign(&json!({"alg": "EdDSA"}), &claims_with("aud", json!(["other", "fen"])));
    assert_eq!(principal_of(&unnamed_key).unwrap(), "person/clerk-1");
    // Within the tolerated clock skew.
    let now = get_current_timestamp();
    assert!(principal_of(&one.sign(&header(), &claims_with("exp", json!(now - 10)))).is_ok());
    assert!(principal_of(&one.sign(&header(), &claims_with("nbf", json!(now + 10)))).is_ok());

    // After key rotation, tokens signed by the old keys are rejected, even if they were cached.
    issuer.set_keys(&json!({"keys": [two.jwk("two")]}).to_string()).unwrap();
    assert_eq!(principal_of(&token), Err(TokenError::UnknownKey));
    assert!(principal_of(&ed_dsa_token).is_ok());
    assert!(issuer.set_keys("{}").is_err());
    assert!(principal_of(&ed_dsa_token).is_ok(), "an invalid key set changes nothing");
}

#[test]
fn each_token_defect_gives_its_own_error() {
    let (one, unknown_signer) = (Signer::es256(), Signer::es256());
    let keys = json!({"keys": [one.jwk("one")]}).to_string();
    let issuer = TokenValidator::new(config(), &keys).unwrap();
    let now = get_current_timestamp();
    let missing = |name: &str| TokenError::InvalidClaim { claim: name.into(), reason: ClaimError::Missing };
    let cases = [
        (unknown_signer.sign(&header(), &claims()), TokenError::InvalidSignature),
        (one.sign(&json!({"alg": "ES256", "kid": "three"}), &claims()), TokenError::UnknownKey),
        (one.sign(&json!({"alg": "HS256", "kid": "one"}), &claims()), TokenError::AlgorithmMismatch),
        (one.sign(&json!({"alg": "ES384", "kid": "one"}), &claims()), TokenError::AlgorithmMismatch),
        (one.sign(&json!({"alg": "none", "kid": "one"}), &claims()), TokenError::Malformed),
        (one.sign(&header(), &claims_with("exp", json!(now - 60))), TokenError::Expired),
        (one.sign(&header(), &claims_with("nbf", json!(now + 60))), TokenError::NotYetValid),
        (one.sign(&header(), &claims_with("iss", json!("https://other.example"))), TokenError::WrongIssuer),
        (one.sign(&header(), &claims_with("aud", json!("other"))), TokenError::WrongAudience),
        (one.sign(&header(), &claims_with("exp", Value::Null)), missing("exp")),
        (one.sign(&header(), &claims_with("aud", Value::Null)), missing("aud")),
        (String::new(), TokenError::Malformed),
        ("a.b.c".into(), TokenError::Malformed),
        ("x".repeat(100_000), TokenError::Malformed),
    ];
    for (token, error) in cases {
        assert_eq!(issuer.authenticate(&token), Err(error), "{token}");
    }
    // No token can make its holder a node or a service.
    for name in ["node/1", "service/payroll", "fen://person/x", ""] {
        let error = issuer.authenticate(&one.sign(&header(), &claims_with("sub", json!(name)))).unwrap_err();
        assert!(matches!(error, TokenError::InvalidClaim { .. }), "{name}: {error}");
    }
    let error = issuer.authenticate(&one.sign(&header(), &claims_with("sub", Value::Null))).unwrap_err();
    assert!(error.to_string().contains("sub: it is missing"), "{error}");
    // A token that was tampered with in transit.
    let token = one.sign(&header(), &claims());
    let (head, rest) = token.split_once('.').unwrap();
    let (_, signature) = rest.split_once('.').unwrap();
    let other = URL_SAFE_NO_PAD.encode(claims_with("sub", json!("chief")).to_string());
    assert_eq!(
        issuer.authenticate(&format!("{head}.{other}.{signature}")),
        Err(TokenError::InvalidSignature)
    );
}

#[test]
fn unsupported_keys_are_rejected() {
    let secret = json!({"keys": [{"kty": "oct", "k": "c2VjcmV0", "alg": "HS256"}]}).to_string();
    assert!(matches!(TokenValidator::new(config(), &secret), Err(KeySetError::NoSupportedKey)));
    assert!(matches!(TokenValidator::new(config(), "<html>"), Err(KeySetError::Malformed(_))));
}

#[test]
fn case_matters_in_a_subject_but_not_in_a_user_name() {
    let signer = Signer::es256();
    let keys = json!({"keys": [signer.jwk("one")]}).to_string();
    let principal_of = |claim: &str| {
        let mut config = config();
        config.principal_name_claim = claim.to_owned();
        let token = signer.sign(&header(), &claims_with(claim, json!("Clerk-1")));
        TokenValidator::new(config, &keys).unwrap().authenticate(&token).unwrap().to_string()
    };
    assert!(principal_of("sub").starts_with("person/clerk-1.sub-"));
    assert_eq!(principal_of("preferred_username"), "person/clerk-1");
}
