//! One-time links, and who has followed one. Kept in memory. The nodes of a cluster tell each other of logins, so that they outlast
//! the node on which somebody logged in.

use crate::cookies::hex;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use uuid::Uuid;

/// A link that nobody has followed ends after this.
const LINK_LIFETIME: Duration = Duration::from_hours(1);
/// Who has followed one is logged in for so long.
const LOGIN_LIFETIME: Duration = Duration::from_hours(12);
/// What no node knows is not asked for again so soon.
const UNKNOWN_CACHE_TTL: Duration = Duration::from_secs(10);
/// Links and logins at once; more push out those that end first.
const ENTRIES_MAX: usize = 4_096;

/// A login as nodes tell it each other: by a hash from which nobody can log in.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Login {
    hash: String,
    /// Who is logged in; nobody any more where it has ended.
    pub who: Option<String>,
    /// The certificate of the link's holder: the login ends with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<String>,
    /// For so many seconds.
    seconds: u64,
}

/// What is known of a login.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum LoginState {
    Active(Holder),
    Ended,
    /// Another node may know it.
    Unknown,
}

/// See the module.
#[derive(Default)]
pub struct Logins {
    links: Mutex<StoredLogins>,
    logins: Mutex<StoredLogins>,
}

/// Somebody who has a link or has followed one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Holder {
    /// As the cluster names them; empty where nobody is named.
    pub(crate) principal: String,
    /// The certificate by which the link was asked for.
    pub(crate) certificate: Option<String>,
}

/// By the hash of what a browser shows, so that no comparison tells anything by its time. Nobody stands for what has ended before
/// its time, so that it does not come back from elsewhere.
#[derive(Default)]
struct StoredLogins(HashMap<String, (Option<Holder>, Instant)>);

fn hash(secret: &str) -> String {
    hex(&Sha256::digest(secret))
}

impl StoredLogins {
    fn insert(&mut self, hash: String, holder: Option<Holder>, lifetime: Duration) {
        let now = Instant::now();
        self.0.retain(|_, (_, expires_at)| *expires_at > now);
        if self.0.len() >= ENTRIES_MAX {
            let first = self.0.iter().min_by_key(|(_, (_, expires_at))| *expires_at).map(|(key, _)| key.clone());
            first.map(|first| self.0.remove(&first));
        }
        self.0.insert(hash, (holder, now + lifetime));
    }

    fn add(&mut self, holder: Holder, lifetime: Duration) -> String {
        let secret = Uuid::new_v4().simple().to_string();
        self.insert(hash(&secret), Some(holder), lifetime);
        secret
    }

    fn lookup(&self, hash: &str) -> Option<Login> {
        let (holder, expires_at) = self.0.get(hash)?;
        let seconds = expires_at.checked_duration_since(Instant::now())?.as_secs();
        let (principal, certificate) =
            holder.clone().map_or((None, None), |holder| (Some(holder.principal), holder.certificate));
        Some(Login { hash: hash.to_owned(), who: principal, certificate, seconds })
    }
}

impl Login {
    fn holder(&self) -> Option<Holder> {
        Some(Holder { principal: self.who.clone()?, certificate: self.certificate.clone() })
    }
}

fn locked(store: &Mutex<StoredLogins>) -> std::sync::MutexGuard<'_, StoredLogins> {
    store.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Logins {
    /// A link for somebody, which logs in one browser, once: a path on this console. Nobody is named where `who` is empty.
    pub fn link(&self, state_of: &str) -> String {
        self.link_with_certificate(state_of, None)
    }

    /// The same for the holder of a certificate, with which link and login end.
    pub fn link_with_certificate(&self, state_of: &str, certificate: Option<&str>) -> String {
        let holder = Holder { principal: state_of.to_owned(), certificate: certificate.map(str::to_owned) };
        format!("/console/login/{}", locked(&self.links).add(holder, LINK_LIFETIME))
    }

    /// Whose link this is, if it can be followed.
    pub(crate) fn holder_of_link(&self, secret: &str) -> Option<Holder> {
        locked(&self.links).lookup(&hash(secret))?.holder()
    }

    /// Follows a link; what the browser shows from then on, and what other nodes hear of it.
    pub(crate) fn redeem(&self, secret: &str) -> Option<(String, Login)> {
        let mut links = locked(&self.links);
        let link = hash(secret);
        let holder = links.lookup(&link)?.holder()?;
        links.0.remove(&link);
        let mut logins = locked(&self.logins);
        let session_secret = logins.add(holder, LOGIN_LIFETIME);
        let login = logins.lookup(&hash(&session_secret))?;
        Some((session_secret, login))
    }

    /// Who is logged in by this.
    pub(crate) fn state_of(&self, session_secret: &str) -> LoginState {
        match locked(&self.logins).lookup(&hash(session_secret)) {
            Some(login) => login.holder().map_or(LoginState::Ended, LoginState::Active),
            None => LoginState::Unknown,
        }
    }

    /// Logs out; what other nodes hear of it.
    pub(crate) fn end(&self, session_secret: &str) -> Option<Login> {
        let (mut logins, hash) = (locked(&self.logins), hash(session_secret));
        let (holder, _) = logins.0.get_mut(&hash)?;
        *holder = None;
        logins.lookup(&hash)
    }

    /// By what other nodes know a login.
    pub(crate) fn hash_of(session_secret: &str) -> String {
        hash(session_secret)
    }

    /// No node knows this login.
    pub(crate) fn mark_unknown(&self, session_secret: &str) {
        locked(&self.logins).insert(hash(session_secret), None, UNKNOWN_CACHE_TTL);
    }

    /// What is known here of a login, for another node.
    pub fn lookup(&self, hash: &str) -> Option<Login> {
        locked(&self.logins).lookup(hash)
    }

    /// Another node tells of a login. One that has ended stays so.
    pub fn apply_replicated(&self, login: &Login) {
        let mut logins = locked(&self.logins);
        let has_ended = logins.lookup(&login.hash).is_some_and(|known| known.who.is_none());
        if !has_ended || login.who.is_none() {
            let lifetime = Duration::from_secs(login.seconds).min(LOGIN_LIFETIME);
            logins.insert(login.hash.clone(), login.holder(), lifetime);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn li() -> Holder {
        Holder { principal: "person/li".to_owned(), certificate: None }
    }

    #[test]
    fn login_carries_the_certificate_of_its_link() {
        let (local, remote) = (Logins::default(), Logins::default());
        let link = local.link_with_certificate("person/li", Some("17:ca"));
        let holder = Holder { certificate: Some("17:ca".to_owned()), ..li() };
        let secret = link.rsplit('/').next().unwrap();
        assert_eq!(local.holder_of_link(secret), Some(holder.clone()));
        let (session_secret, login) = local.redeem(secret).unwrap();
        remote.apply_replicated(&serde_json::from_str(&serde_json::to_string(&login).unwrap()).unwrap());
        assert_eq!(
            (local.state_of(&session_secret), remote.state_of(&session_secret)),
            (LoginState::Active(holder.clone()), LoginState::Active(holder))
        );
    }

    #[test]
    fn link_is_single_use() {
        let logins = Logins::default();
        let link = logins.link("person/li");
        let secret = link.rsplit('/').next().unwrap();
        let (session_secret, _) = logins.redeem(secret).unwrap();
        assert_eq!(logins.state_of(&session_secret), LoginState::Active(li()));
        assert_eq!((logins.redeem(secret), logins.state_of(secret)), (None, LoginState::Unknown));
        logins.end(&session_secret);
        assert_eq!(logins.state_of(&session_secret), LoginState::Ended);
    }

    #[test]
    fn replicated_login_is_valid_until_it_ends() {
        let (local, remote) = (Logins::default(), Logins::default());
        let link = local.link("person/li");
        let (session_secret, login) = local.redeem(link.rsplit('/').next().unwrap()).unwrap();
        assert_eq!(remote.state_of(&session_secret), LoginState::Unknown);
        remote.apply_replicated(&login);
        assert_eq!(remote.state_of(&session_secret), LoginState::Active(li()));
        remote.apply_replicated(&local.end(&session_secret).unwrap());
        remote.apply_replicated(&login);
        assert_eq!(remote.state_of(&session_secret), LoginState::Ended, "what has ended does not come back");
    }
}
