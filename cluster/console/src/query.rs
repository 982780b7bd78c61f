//! Runs ledger queries on blocking threads.
//!
//! Pages run dozens of queries, each with its own result type. The result type is erased, because otherwise
//! the thread and task machinery would be monomorphized for each query.

use crate::error::Error;
use crate::i18n::{MessageCatalog, with_language_sync};
use fen_connection::{Connection, ConnectionError};
use std::any::Any;
use std::sync::Arc;

/// A type-erased ledger query.
pub(crate) type TypeErasedQuery =
    Box<dyn FnOnce(&dyn Connection) -> Result<Box<dyn Any + Send>, ConnectionError> + Send>;

/// Erases the result type of a query.
pub(crate) fn erase_query_type<T: Send + 'static>(
    run: impl FnOnce(&dyn Connection) -> Result<T, ConnectionError> + Send + 'static,
) -> TypeErasedQuery {
    Box::new(move |books| Ok(Box::new(run(books)?)))
}

/// Downcasts the result of a [`erase_query_type`] to its original type.
pub(crate) fn downcast_result<T: 'static>(result: Box<dyn Any + Send>) -> T {
    *result.downcast().expect("a result has its query's type")
}

/// Runs a query on a blocking thread.
///
/// # Errors
/// Returns the error page that explains the failure.
pub(crate) async fn run_query(
    books: Arc<dyn Connection>,
    query: TypeErasedQuery,
) -> Result<Box<dyn Any + Send>, Error> {
    let words = MessageCatalog::current();
    let joined = tokio::task::spawn_blocking(move || with_language_sync(words, || query(&*books))).await;
    joined
        .map_err(|_stopping| Error::service_unavailable(MessageCatalog::current().errors.shutting_down))?
        .map_err(Error::from)
}
