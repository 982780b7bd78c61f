//! One-time links and the logins created from them, held in memory. Cluster nodes replicate logins to each
//! other, so that a login outlives the node that created it.

use crate::cookies::encode_hex;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use uuid::Uuid;

/// The lifetime of an unused link.
const LOGIN_LINK_LIFETIME: Duration = Duration::from_hours(1);
/// The lifetime of a login.
const LOGIN_LIFETIME: Duration = Duration::from_hours(12);
/// How long a login that no node knows is cached as unknown.
const UNKNOWN_LOGIN_CACHE_TTL: Duration = Duration::from_secs(10);
/// The maximum number of links, and of logins. Beyond that, those that expire first are evicted.
const ENTRIES_MAX: usize = 4_096;

/// A login as replicated between nodes. It is identified by a hash, which cannot be used to log in.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Login {
    #[serde(rename = "hash")]
    secret_hash: String,
    /// The logged-in principal; `None` if the login has ended.
    #[serde(rename = "who")]
    pub principal: Option<String>,
    /// The certificate of the link's holder. The login is valid only as long as the certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<String>,
    /// The remaining lifetime in seconds.
    #[serde(rename = "seconds")]
    remaining_seconds: u64,
}

/// The local state of a login.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum LoginState {
    Active(LoginHolder),
    Ended,
    /// Unknown here; another node may know it.
    Unknown,
}

/// The store of links and logins. See the module documentation.
#[derive(Default)]
pub struct LoginStore {
    login_links: Mutex<StoredLogins>,
    logins: Mutex<StoredLogins>,
}

/// The holder of a link or login.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct LoginHolder {
    /// The principal's name in the cluster; empty if anonymous.
    pub(crate) principal: String,
    /// The certificate with which the link was requested.
    pub(crate) certificate: Option<String>,
}

/// Entries keyed by the hash of the browser's secret, so that comparisons leak nothing through timing. An
/// entry without a holder is a tombstone for a login that ended early, so that another node cannot revive it.
#[derive(Default)]
struct StoredLogins(HashMap<String, (Option<LoginHolder>, Instant)>);

fn hash_secret(secret: &str) -> String {
    encode_hex(&Sha256::digest(secret))
}

impl StoredLogins {
    fn insert(&mut self, hash: String, holder: Option<LoginHolder>, lifetime: Duration) {
        let now = Instant::now();
        self.0.retain(|_, (_, expires_at)| *expires_at > now);
        if self.0.len() >= ENTRIES_MAX {
            let first =
                self.0.iter().min_by_key(|(_, (_, expires_at))| *expires_at).map(|(key, _)| key.clone());
            first.map(|first| self.0.remove(&first));
        }
        self.0.insert(hash, (holder, now + lifetime));
    }

    fn issue_secret(&mut self, holder: LoginHolder, lifetime: Duration) -> String {
        let secret = Uuid::new_v4().simple().to_string();
        self.insert(hash_secret(&secret), Some(holder), lifetime);
        secret
    }

    fn lookup(&self, hash: &str) -> Option<Login> {
        let (holder, expires_at) = self.0.get(hash)?;
        let remaining_seconds = expires_at.checked_duration_since(Instant::now())?.as_secs();
        let (principal, certificate) =
            holder.clone().map_or((None, None), |holder| (Some(holder.principal), holder.certificate));
        Some(Login { secret_hash: hash.to_owned(), principal, certificate, remaining_seconds })
    }
}

impl Login {
    fn holder(&self) -> Option<LoginHolder> {
        Some(LoginHolder { principal: self.principal.clone()?, certificate: self.certificate.clone() })
    }
}

fn lock_store(store: &Mutex<StoredLogins>) -> std::sync::MutexGuard<'_, StoredLogins> {
    store.lock().unwrap_or_else(PoisonError::into_inner)
}

impl LoginStore {
    /// Creates a link that logs in one browser, once, and returns its path on this console. The login is
    /// anonymous if `principal` is empty.
    pub fn create_login_link(&self, state_of: &str) -> String {
        self.issue_link_for_certificate(state_of, None)
    }

    /// Creates a link for the holder of a certificate. The link and the login are valid only as long as the
    /// certificate.
    pub fn issue_link_for_certificate(&self, state_of: &str, certificate: Option<&str>) -> String {
        let holder =
            LoginHolder { principal: state_of.to_owned(), certificate: certificate.map(str::to_owned) };
        format!("/console/login/{}", lock_store(&self.login_links).issue_secret(holder, LOGIN_LINK_LIFETIME))
    }

    /// Returns the holder of a link, if the link is still valid.
    pub(crate) fn login_link_holder(&self, secret: &str) -> Option<LoginHolder> {
        lock_store(&self.login_links).lookup(&hash_secret(secret))?.holder()
    }

    /// Redeems a link. Returns the browser's session secret and the login to replicate to other nodes.
    pub(crate) fn redeem_login_link(&self, secret: &str) -> Option<(String, Login)> {
        let mut links = lock_store(&self.login_links);
        let link = hash_secret(secret);
        let holder = links.lookup(&link)?.holder()?;
        links.0.remove(&link);
        let mut logins = lock_store(&self.logins);
        let session_secret = logins.issue_secret(holder, LOGIN_LIFETIME);
        let login = logins.lookup(&hash_secret(&session_secret))?;
        Some((session_secret, login))
    }

    /// Returns the state of the login with this session secret.
    pub(crate) fn login_state(&self, session_secret: &str) -> LoginState {
        match lock_store(&self.logins).lookup(&hash_secret(session_secret)) {
            Some(login) => login.holder().map_or(LoginState::Ended, LoginState::Active),
            None => LoginState::Unknown,
        }
    }

    /// Logs out, and returns the update to replicate to other nodes.
    pub(crate) fn log_out(&self, session_secret: &str) -> Option<Login> {
        let (mut logins, hash) = (lock_store(&self.logins), hash_secret(session_secret));
        let (holder, _) = logins.0.get_mut(&hash)?;
        *holder = None;
        logins.lookup(&hash)
    }

    /// Returns the hash by which other nodes identify a login.
    pub(crate) fn session_hash(session_secret: &str) -> String {
        hash_secret(session_secret)
    }

    /// Records that no node knows this login.
    pub(crate) fn cache_as_unknown_login(&self, session_secret: &str) {
        lock_store(&self.logins).insert(hash_secret(session_secret), None, UNKNOWN_LOGIN_CACHE_TTL);
    }

    /// Returns the local state of a login, for another node.
    pub fn lookup(&self, hash: &str) -> Option<Login> {
        lock_store(&self.logins).lookup(hash)
    }

    /// Applies a login replicated from another node. A login that has ended stays ended.
    pub fn apply_replicated_login(&self, login: &Login) {
        let mut logins = lock_store(&self.logins);
        let has_ended = logins.lookup(&login.secret_hash).is_some_and(|known| known.principal.is_none());
        if !has_ended || login.principal.is_none() {
            let lifetime = Duration::from_secs(login.remaining_seconds).min(LOGIN_LIFETIME);
            logins.insert(login.secret_hash.clone(), login.holder(), lifetime);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_holder() -> LoginHolder {
        LoginHolder { principal: "person/li".to_owned(), certificate: None }
    }

    #[test]
    fn login_carries_the_certificate_of_its_link() {
        let (local, remote) = (LoginStore::default(), LoginStore::default());
        let link = local.issue_link_for_certificate("person/li", Some("17:ca"));
        let holder = LoginHolder { certificate: Some("17:ca".to_owned()), ..sample_holder() };
        let secret = link.rsplit('/').next().unwrap();
        assert_eq!(local.login_link_holder(secret), Some(holder.clone()));
        let (session_secret, login) = local.redeem_login_link(secret).unwrap();
        remote
            .apply_replicated_login(&serde_json::from_str(&serde_json::to_string(&login).unwrap()).unwrap());
        assert_eq!(
            (local.login_state(&session_secret), remote.login_state(&session_secret)),
            (LoginState::Active(holder.clone()), LoginState::Active(holder))
        );
    }

    #[test]
    fn login_link_is_single_use() {
        let logins = LoginStore::default();
        let link = logins.create_login_link("person/li");
        let secret = link.rsplit('/').next().unwrap();
        let (session_secret, _) = logins.redeem_login_link(secret).unwrap();
        assert_eq!(logins.login_state(&session_secret), LoginState::Active(sample_holder()));
        assert_eq!(
            (logins.redeem_login_link(secret), logins.login_state(secret)),
            (None, LoginState::Unknown)
        );
        logins.log_out(&session_secret);
        assert_eq!(logins.login_state(&session_secret), LoginState::Ended);
    }

    #[test]
    fn replicated_login_is_valid_until_it_ends() {
        let (local, remote) = (LoginStore::default(), LoginStore::default());
        let link = local.create_login_link("person/li");
        let (session_secret, login) = local.redeem_login_link(link.rsplit('/').next().unwrap()).unwrap();
        assert_eq!(remote.login_state(&session_secret), LoginState::Unknown);
        remote.apply_replicated_login(&login);
        assert_eq!(remote.login_state(&session_secret), LoginState::Active(sample_holder()));
        remote.apply_replicated_login(&local.log_out(&session_secret).unwrap());
        remote.apply_replicated_login(&login);
        assert_eq!(
            remote.login_state(&session_secret),
            LoginState::Ended,
            "an ended login must not be revived"
        );
    }
}
