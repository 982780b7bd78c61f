//! The id by which a cluster recognises every copy of one setting or change to customer records. Nodes issue the ids, so
//! that no client's clock matters; see [`REQUEST_ID_METADATA_KEY`](crate::REQUEST_ID_METADATA_KEY).

use std::fmt::{self, Display};

/// The value with which a client requests an id.
pub const NEW_REQUEST_ID: &str = "new";
/// The time for which an id is accepted: one hour, which is long enough to fill in a form of the console.
const REQUEST_ID_LIFETIME_NS: u64 = 3_600_000_000_000;
/// How far an id may be ahead of a shard's time, to allow for clock offsets between nodes.
const REQUEST_ID_AHEAD_MAX_NS: u64 = 10_000_000_000;

tokio::task_local! {
    /// The id of the request that this task or thread serves.
    static CURRENT_REQUEST_ID: Option<RequestId>;
}

/// Identifies one call. Ids are ordered by their time of issue. The text form is 32 hexadecimal digits.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct RequestId {
    /// The issuing node's time, in nanoseconds since the Unix epoch.
    pub issued_at_ns: u64,
    /// Distinguishes the ids of one instant.
    pub nonce: u64,
}

impl RequestId {
    /// Parses the text form.
    pub fn parse(text: &str) -> Option<Self> {
        if text.len() != 32 || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return None;
        }
        let (time, nonce) = text.split_at(16);
        let number = |digits| u64::from_str_radix(digits, 16).ok();
        Some(Self { issued_at_ns: number(time)?, nonce: number(nonce)? })
    }

    /// Returns whether the id is too old to be accepted at this time.
    pub fn is_expired_at(self, now_ns: u64) -> bool {
        self.issued_at_ns < now_ns.saturating_sub(REQUEST_ID_LIFETIME_NS)
    }

    /// Returns whether the id is more than 10 s ahead of this time, which indicates a wrong clock.
    pub fn is_in_future_at(self, now_ns: u64) -> bool {
        self.issued_at_ns > now_ns.saturating_add(REQUEST_ID_AHEAD_MAX_NS)
    }

    /// Returns the id of the enclosing scope. Settings and changes to customer records use it.
    pub fn current() -> Option<Self> {
        CURRENT_REQUEST_ID.try_with(|id| *id).ok().flatten()
    }

    /// Runs a future with this id as the [current](Self::current) one.
    pub async fn run_in_scope<T>(self, work: impl Future<Output = T>) -> T {
        CURRENT_REQUEST_ID.scope(Some(self), work).await
    }

    /// Runs blocking work with this id, or none, as the [current](Self::current) one.
    pub fn run_in_blocking_scope<T>(id: Option<Self>, work: impl FnOnce() -> T) -> T {
        CURRENT_REQUEST_ID.sync_scope(id, work)
    }
}

impl Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}{:016x}", self.issued_at_ns, self.nonce)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_text_form_is_parsed() {
        let id = RequestId { issued_at_ns: 7, nonce: u64::MAX };
        let text = id.to_string();
        assert_eq!(RequestId::parse(&text), Some(id));
        let (signed, not_ascii) = (format!("+{}", &text[1..]), format!("{}é{}", &text[..15], &text[17..]));
        for invalid in ["", NEW_REQUEST_ID, &text[1..], &signed, &not_ascii] {
            assert_eq!(RequestId::parse(invalid), None, "{invalid}");
        }
    }
}
