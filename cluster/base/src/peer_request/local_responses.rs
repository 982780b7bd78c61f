//! Passes a shard's response to a caller in the same process as a Rust value, where another node would get JSON.
//!
//! The router carries only bytes, and decides at each attempt whether a replica is local. A local replica serves the
//! request in its caller's task, so it stores the value in a task-local list and responds with the value's position.
//! Authorisation, retries and staleness are therefore the same for local and remote replicas.
//!
//! **Invariant.** Within [`with_local_responses`], every response that [`respond`] builds is decoded with [`take_or_decode`].

use crate::error::{ServeError, malformed_response};
use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::any::Any;
use std::cell::RefCell;

/// The first byte of a response that refers to a stored value. No JSON text or `LoanDocuments` message starts with it.
const LOCAL_RESPONSE_TAG: u8 = 0xff;

tokio::task_local! {
    static STORED_RESPONSES: RefCell<Vec<Option<Box<dyn Any + Send>>>>;
}

/// Runs queries, and the decoding of their responses, so that local replicas do not encode them.
pub fn with_local_responses<F: Future>(queries: F) -> impl Future<Output = F::Output> {
    STORED_RESPONSES.scope(RefCell::default(), queries)
}

/// Returns a query's response: a reference to `value` if the caller is local, or else the result of `encode`.
pub fn respond<T: Any + Send>(
    value: T,
    encode: impl FnOnce(T) -> Result<Bytes, ServeError>,
) -> Result<Bytes, ServeError> {
    if STORED_RESPONSES.try_with(|_| ()).is_err() {
        return encode(value);
    }
    Ok(store(Box::new(value)))
}

fn store(value: Box<dyn Any + Send>) -> Bytes {
    STORED_RESPONSES.with(|stored| {
        let mut stored = stored.borrow_mut();
        let position = stored.len().to_le_bytes();
        stored.push(Some(value));
        [&[LOCAL_RESPONSE_TAG][..], &position].concat().into()
    })
}

/// Returns the value of a response: the stored one, or else the result of `decode`.
pub fn take_or_decode<T: Any>(
    response: Bytes,
    decode: impl FnOnce(Bytes) -> Result<T, ServeError>,
) -> Result<T, ServeError> {
    let Some(position) = response.strip_prefix(&[LOCAL_RESPONSE_TAG]) else { return decode(response) };
    take(position).and_then(|value| value.downcast().ok()).map(|value| *value).ok_or_else(malformed_response)
}

fn take(position: &[u8]) -> Option<Box<dyn Any + Send>> {
    let position = usize::from_le_bytes(position.try_into().ok()?);
    STORED_RESPONSES.try_with(|stored| stored.borrow_mut().get_mut(position)?.take()).ok()?
}

/// Like [`respond`], for a value that other nodes get as JSON.
pub fn respond_with_json<T: Serialize + Any + Send>(value: T) -> Result<Bytes, ServeError> {
    respond(value, |value| serde_json::to_vec(&value).map(Bytes::from).map_err(ServeError::internal))
}

/// Runs queries that respond with [`respond_with_json`], and returns the values.
pub async fn collect_json_responses<T: DeserializeOwned + Any, K>(
    responses: impl Future<Output = Result<impl IntoIterator<Item = (K, Bytes)>, ServeError>>,
) -> Result<Vec<T>, ServeError> {
    let parse = |json: Bytes| serde_json::from_slice(&json).map_err(|_| malformed_response());
    with_local_responses(async {
        responses.await?.into_iter().map(|(_, response)| take_or_decode(response, parse)).collect()
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn local_responses_are_neither_encoded_nor_decoded() {
        with_local_responses(async {
            let [first, second] = [1_u8, 2].map(|value| respond(value, |_| panic!("encoded")).unwrap());
            let take = |response: &Bytes| take_or_decode::<u8>(response.clone(), |_| panic!("decoded"));
            assert_eq!([&second, &first].map(take), [Ok(2), Ok(1)]);
            assert!(take(&first).is_err(), "a value is taken once");
        })
        .await;
    }

    #[tokio::test]
    async fn local_and_remote_responses_give_the_same_value() {
        let names = || vec![Some("clerk".to_owned()), None];
        let remote = respond_with_json(names()).unwrap();
        assert_eq!(remote, r#"["clerk",null]"#);
        let responses = async { Ok([(1, remote), (2, respond_with_json(names())?)]) };
        assert_eq!(collect_json_responses(responses).await, Ok(vec![names(), names()]));
    }
}
