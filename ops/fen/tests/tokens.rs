//! Bearer tokens from a mock issuer, used with a TLS node over REST and in the console.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use crate::bank::{connect_over_tls, exchange};
use crate::nodes::Nodes;

use data_encoding::BASE64URL_NOPAD;
use fen_api::ClientSecurity;
use ring::rand::SystemRandom;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use serde_json::{Value, json};
use std::time::{SystemTime, UNIX_EPOCH};

/// An issuer's key id and signing key.
struct IssuerKey(&'static str, Ed25519KeyPair);

impl IssuerKey {
    fn new(name: &'static str) -> Self {
        let key = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).unwrap();
        Self(name, Ed25519KeyPair::from_pkcs8(key.as_ref()).unwrap())
    }

    fn jwk(&self) -> Value {
        let x = BASE64URL_NOPAD.encode(self.1.public_key().as_ref());
        json!({"kty": "OKP", "crv": "Ed25519", "kid": self.0, "x": x})
    }

    fn token(&self, subject: &str) -> String {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
        let claims = json!({"iss": "https://login.bank.example", "aud": "fen", "sub": subject, "exp": now + 300, "nbf": now});
        let part = |value: &Value| BASE64URL_NOPAD.encode(value.to_string().as_bytes());
        let message =
            format!("{}.{}", part(&json!({"alg": "EdDSA", "kid": self.0, "typ": "JWT"})), part(&claims));
        let signature = BASE64URL_NOPAD.encode(self.1.sign(message.as_bytes()).as_ref());
        format!("{message}.{signature}")
    }
}

/// Starts a node that accepts tokens from an issuer whose keys are in `keys.json`. Returns its endpoint and
/// the client TLS settings.
fn start_node(nodes: &mut Nodes) -> (String, ClientSecurity) {
    nodes.write_config(1, "c0ffee");
    let security = "authority = \"authority.pem\"\ncertificate = \"node-1.pem\"\nkey = \"node-1.key\"\n[security.tokens]\n\
                    issuer = \"https://login.bank.example\"\naudience = \"fen\"\nkeys = \"keys.json\"";
    let text = std::fs::read_to_string(nodes.config(1)).unwrap().replace("plaintext = true", security);
    std::fs::write(nodes.config(1), text).unwrap();
    nodes.run_ok(&["cluster", "issue", "--authority", "authority", "--client", "root", "node-1.toml"]);
    nodes.start(1);
    nodes.run_ok(&["cluster", "init", "--administrator", "li", "node-1.toml"]);
    let authority = std::fs::read_to_string(nodes.directory().join("root/authority.pem")).unwrap();
    let (certificate, key, server_name) =
        (String::new(), String::new(), fen_net::SHARED_NODE_DNS_NAME.to_owned());
    (nodes.endpoints(&[1]).remove(0), ClientSecurity { authority, certificate, key, server_name })
}

#[test]
fn rotated_key_is_accepted_immediately_and_missing_token_gets_a_challenge() {
    let mut nodes = Nodes::new();
    let (one, two) = (IssuerKey::new("one"), IssuerKey::new("two"));
    let publish = |directory: &std::path::Path, keys: &[&IssuerKey]| {
        let keys: Vec<Value> = keys.iter().map(|key| key.jwk()).collect();
        std::fs::write(directory.join("keys.json"), json!({ "keys": keys }).to_string()).unwrap();
    };
    publish(nodes.directory(), &[&one]);
    let (endpoint, anonymous) = start_node(&mut nodes);
    let get = |headers: &str| {
        exchange(connect_over_tls(&endpoint, &anonymous), &endpoint, ("GET", "/v1/day-ends"), headers, "")
    };
    let get_with_token = |token: &str| get(&format!("Authorization: bearer {token}\r\n"));
    for (status, head, _) in [get(""), get_with_token("a.b.c"), get_with_token(&two.token("li"))] {
        assert_eq!(status, 401);
        assert!(head.to_lowercase().contains("www-authenticate: bearer realm=\"fen\""), "{head}");
    }
    assert_eq!(get_with_token(&one.token("li")).0, 200);
    // The issuer has rotated to a new key, which is accepted without waiting for the next key refresh.
    publish(nodes.directory(), &[&one, &two]);
    assert_eq!(get_with_token(&two.token("li")).0, 200);

    let (_, head, page) =
        exchange(connect_over_tls(&endpoint, &anonymous), &endpoint, ("GET", "/console/login"), "", "");
    let cookie = head.lines().find_map(|line| line.strip_prefix("set-cookie: ")?.split(';').next()).unwrap();
    let form = page.split("name=\"form\" value=\"").nth(1).unwrap().split('"').next().unwrap();
    let log_in = |token: &str| {
        let headers = format!(
            "Origin: https://{endpoint}\r\nCookie: {cookie}\r\nContent-Type: application/x-www-form-urlencoded\r\n"
        );
        let body = format!("form={form}&token={token}");
        exchange(
            connect_over_tls(&endpoint, &anonymous),
            &endpoint,
            ("POST", "/console/login"),
            &headers,
            &body,
        )
    };
    let (status, _, page) = log_in(&"a".repeat(5_000));
    assert!(
        status == 401 && page.contains("5000"),
        "a token too large for a cookie is rejected with a message: {page}"
    );
    assert_eq!(log_in(&one.token("li")).0, 200);
}
