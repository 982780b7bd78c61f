//! Starts tokio tasks. Tokio compiles its task machinery again for each type of future or closure, so these
//! functions box them first.

use crate::any_result::{AnyResult, downcast_result};
use std::pin::Pin;
use tokio::task::{JoinError, JoinHandle};

/// Like [`tokio::spawn`].
pub fn spawn<T: Send + 'static>(future: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    tokio::spawn(Box::pin(future) as Pin<Box<dyn Future<Output = T> + Send>>)
}

/// Like [`tokio::task::spawn_blocking`]: the work starts at once, and continues if the future is dropped.
pub fn spawn_blocking<T: Send + 'static, F: FnOnce() -> T + Send + 'static>(
    work: F,
) -> impl Future<Output = Result<T, JoinError>> + Send + use<T, F> {
    downcast_result(spawn_blocking_erased(Box::new(move || Box::new(work()))))
}

pub(crate) fn spawn_blocking_erased(work: Box<dyn FnOnce() -> AnyResult + Send>) -> JoinHandle<AnyResult> {
    tokio::task::spawn_blocking(work)
}
