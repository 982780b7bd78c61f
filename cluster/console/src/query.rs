//! Questions for the books, on threads that may wait.
//!
//! Pages ask dozens of questions, each with an answer of its own kind. What carries them does not know the kind: the machinery of
//! threads and tasks would be compiled for each of them otherwise.

use crate::error::Error;
use crate::i18n::{MessageCatalog, with_language_sync};
use fen_connection::{ConnectionError, Connection};
use std::any::Any;
use std::sync::Arc;

/// What the books are asked.
pub(crate) type Query = Box<dyn FnOnce(&dyn Connection) -> Result<Box<dyn Any + Send>, ConnectionError> + Send>;

/// A question without the kind of its answer.
pub(crate) fn erase_query<T: Send + 'static>(
    run: impl FnOnce(&dyn Connection) -> Result<T, ConnectionError> + Send + 'static,
) -> Query {
    Box::new(move |books| Ok(Box::new(run(books)?)))
}

/// The answer to a [`question`] of this kind.
pub(crate) fn result<T: 'static>(result: Box<dyn Any + Send>) -> T {
    *result.downcast().expect("an answer is of its question's kind")
}

/// Asks it.
///
/// # Errors
/// The page that says why there is no answer.
pub(crate) async fn run_query(
    books: Arc<dyn Connection>,
    query: Query,
) -> Result<Box<dyn Any + Send>, Error> {
    let words = MessageCatalog::current();
    let joined = tokio::task::spawn_blocking(move || with_language_sync(words, || query(&*books))).await;
    joined.map_err(|_stopping| Error::unreachable(MessageCatalog::current().errors.shutting_down))?.map_err(Error::from)
}
