//! The threads that serve clients.
//!
//! A runtime runs its tasks in turn, and one Raft round trip passes through a dozen tasks. On a shared runtime, each of
//! them would wait behind every client request that has arrived, even if all are rejected, and followers would hold an
//! election. With separate threads, the kernel's scheduler gives Raft its share of the CPUs.

use futures_util::future::BoxFuture;
use std::io;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;

/// How long a shutdown waits for the blocking work of client calls.
const BLOCKING_WORK_TIMEOUT: Duration = Duration::from_secs(2);

/// A runtime for client connections and their calls. It has as many threads as the node's own. Dropping it cancels its
/// tasks without waiting.
pub(super) struct ClientRuntime {
    /// `None` only during shutdown.
    runtime: Option<Runtime>,
}

impl ClientRuntime {
    pub(super) fn start() -> io::Result<Self> {
        let threads = tokio::runtime::Handle::current().metrics().num_workers();
        let runtime = Builder::new_multi_thread()
            .worker_threads(threads)
            .thread_name("fen-clients")
            .enable_all()
            .build()?;
        Ok(Self { runtime: Some(runtime) })
    }

    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        self.runtime
            .as_ref()
            .expect("the runtime exists until shutdown")
            .spawn(Box::pin(task) as BoxFuture<'static, ()>)
    }

    /// Cancels all tasks, and waits until they have released the node's resources.
    pub(super) async fn shut_down(mut self) {
        let runtime = self.runtime.take();
        let shut_down = move || runtime.map(|runtime| runtime.shutdown_timeout(BLOCKING_WORK_TIMEOUT));
        // This fails only if the node's own runtime is shutting down.
        let _result = tokio::task::spawn_blocking(shut_down).await;
    }
}

impl Drop for ClientRuntime {
    fn drop(&mut self) {
        // A plain drop would block, which an async context does not allow.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    #[tokio::test]
    async fn a_blocked_client_thread_does_not_stop_the_nodes_tasks() {
        let clients = ClientRuntime::start().unwrap();
        let (release, released) = std::sync::mpsc::channel();
        let blocked = clients.spawn(async move { released.recv().unwrap() });
        tokio::spawn(async move { release.send(()).unwrap() }).await.unwrap();
        blocked.await.unwrap();
    }

    #[tokio::test]
    async fn shutdown_releases_the_resources_of_unfinished_tasks() {
        let (clients, resource) = (ClientRuntime::start().unwrap(), Arc::new(()));
        let held = resource.clone();
        let unfinished = clients.spawn(async move {
            std::future::pending::<()>().await;
            drop(held);
        });
        clients.shut_down().await;
        assert!(unfinished.await.unwrap_err().is_cancelled());
        assert_eq!(Arc::strong_count(&resource), 1);
    }
}
