//! Runs ledger queries on blocking threads.

use crate::bank_settings::BankSettings;
use crate::error::Error;
use crate::i18n::{MessageCatalog, with_language_sync};
use fen_connection::{Connection, ConnectionError};
use std::sync::Arc;

/// Runs a query on a blocking thread.
///
/// # Errors
/// Returns the error page that explains the failure.
pub(crate) async fn run_query<T: Send + 'static>(
    books: Arc<dyn Connection>,
    query: impl FnOnce(&dyn Connection) -> Result<T, ConnectionError> + Send + 'static,
) -> Result<T, Error> {
    let (words, settings) = (MessageCatalog::current(), BankSettings::current());
    let work = move || with_language_sync(words, || settings.run_as_current_sync(|| query(&*books)));
    let joined = tokio::task::spawn_blocking(work).await;
    joined
        .map_err(|_stopping| Error::service_unavailable(MessageCatalog::current().errors.shutting_down))?
        .map_err(Error::from)
}
