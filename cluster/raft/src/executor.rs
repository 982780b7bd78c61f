//! Runs a node's blocking work, either on dedicated threads or as tasks on a simulation's single thread.
//!
//! A worker is written once, as a future that takes jobs from a queue. In a production node it has its own
//! thread, and blocks on disk I/O and while waiting for the next job. In a simulation it is an ordinary task,
//! so that the whole schedule is determined by one seed. There each job is first delayed by a simulated
//! latency, which models a slow disk or CPU.
//!
//! **Invariants.** Jobs in one queue run in the order in which they were sent. A worker exits once all its
//! senders are dropped and it has processed every job sent.

use crossbeam_channel::{Receiver, Select, SendTimeoutError, Sender, TryRecvError, TrySendError};
use fen_store::background::lower_priority;
use std::future::{Future, poll_fn};
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{Thread, current, park, park_timeout};
use std::time::{Duration, Instant};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::Notify;

/// The latency model of a simulated node.
pub trait LatencyModel: Send + Sync + 'static {
    /// Returns the delay before this worker's next job runs.
    fn job_delay(&self, worker: &str) -> Duration;
}

/// The execution strategy for workers. See the module documentation.
#[derive(Clone, Default)]
pub enum Executor {
    /// Each worker has its own thread.
    #[default]
    Threads,
    /// Workers are tasks on the runtime that spawns them.
    AsyncRuntimeTasks(Arc<dyn LatencyModel>),
}

/// The job handler of a background worker.
type JobHandler<T> = Box<dyn FnMut(T) + Send>;

/// Runs jobs of one kind on a background thread, concurrently with their sender.
pub enum BackgroundWorker<T> {
    /// Runs jobs on a dedicated thread.
    Thread(Sender<T>),
    /// Runs jobs inline in the caller, because a simulation has only one thread.
    Inline(JobHandler<T>),
}

impl<T> BackgroundWorker<T> {
    /// Submits a job, or drops it if the queue is full or the background worker has stopped.
    pub fn submit_or_drop(&mut self, job: T) {
        match self {
            Self::Thread(jobs) => drop(jobs.try_send(job)),
            Self::Inline(work) => work(job),
        }
    }

    /// Submits a job, blocking while the queue is full.
    pub fn send(&mut self, job: T) -> io::Result<()> {
        match self {
            Self::Thread(jobs) => {
                jobs.send(job).map_err(|_| io::Error::other("a background thread has stopped"))
            }
            Self::Inline(work) => {
                work(job);
                Ok(())
            }
        }
    }
}

impl Executor {
    /// Spawns a worker.
    pub fn spawn_worker(
        &self,
        name: &str,
        work: impl Future<Output = ()> + Send + 'static,
    ) -> io::Result<()> {
        match self {
            Self::Threads => {
                std::thread::Builder::new().name(name.to_owned()).spawn(move || block_on(work))?;
            }
            Self::AsyncRuntimeTasks(_) => drop(tokio::spawn(work)),
        }
        Ok(())
    }

    /// Spawns a background worker with a queue of at most `capacity` jobs.
    pub fn spawn_background<T: Send + 'static>(
        &self,
        name: &str,
        capacity: usize,
        mut work: impl FnMut(T) + Send + 'static,
    ) -> io::Result<BackgroundWorker<T>> {
        match self {
            Self::Threads => {
                let (jobs, queue) = crossbeam_channel::bounded(capacity);
                let run = move || {
                    lower_priority();
                    queue.into_iter().for_each(&mut work);
                };
                std::thread::Builder::new().name(name.to_owned()).spawn(run)?;
                Ok(BackgroundWorker::Thread(jobs))
            }
            Self::AsyncRuntimeTasks(_) => Ok(BackgroundWorker::Inline(Box::new(work))),
        }
    }

    /// Runs blocking disk work without blocking async tasks.
    pub async fn run_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        match self {
            Self::Threads => tokio::task::spawn_blocking(work).await.map_err(io::Error::other),
            Self::AsyncRuntimeTasks(latency) => {
                tokio::time::sleep(latency.job_delay("aside")).await;
                Ok(work())
            }
        }
    }

    /// Returns whether [blocking work](Self::run_blocking) may wait for the workers. Nothing may block in a
    /// simulation.
    pub fn may_block_on_workers(&self) -> bool {
        matches!(self, Self::Threads)
    }

    /// Applies the simulated delay before a worker's next job. Does nothing outside a simulation.
    pub async fn simulate_delay(&self, worker: &str) {
        match self {
            Self::Threads => {}
            Self::AsyncRuntimeTasks(latency) => {
                let delay = latency.job_delay(worker);
                if !delay.is_zero() {
                    tokio::time::sleep(delay).await;
                }
            }
        }
    }

    /// Puts a worker to sleep while it waits for disk space or for another worker.
    pub(crate) async fn sleep(&self, duration: Duration) {
        match self {
            Self::Threads => std::thread::sleep(duration),
            Self::AsyncRuntimeTasks(_) => tokio::time::sleep(duration).await,
        }
    }

    /// Awaits a future in a worker. Returns `None` if it is still pending after `timeout`.
    pub(crate) async fn timeout<F: Future>(&self, timeout: Duration, future: F) -> Option<F::Output> {
        match self {
            // The thread has no timers, but the waker of `block_on` unparks it.
            Self::Threads => {
                let (deadline, mut future) = (Instant::now() + timeout, pin!(future));
                poll_fn(|context| {
                    loop {
                        if let Poll::Ready(output) = future.as_mut().poll(context) {
                            return Poll::Ready(Some(output));
                        }
                        let time_left = deadline.saturating_duration_since(Instant::now());
                        if time_left.is_zero() {
                            return Poll::Ready(None);
                        }
                        park_timeout(time_left);
                    }
                })
                .await
            }
            Self::AsyncRuntimeTasks(_) => tokio::time::timeout(timeout, future).await.ok(),
        }
    }

    /// Creates a job queue for one worker. Senders block while `capacity` jobs are queued. In a simulation
    /// nothing may block, so the queue is unbounded.
    pub(crate) fn create_job_queue<T>(&self, capacity: usize) -> (JobSender<T>, JobReceiver<T>) {
        let ((sender, jobs), notify) = match self {
            Self::Threads => (crossbeam_channel::bounded(capacity), None),
            Self::AsyncRuntimeTasks(_) => (crossbeam_channel::unbounded(), Some(Arc::new(Notify::new()))),
        };
        (JobSender { jobs: Some(sender), notify: notify.clone() }, JobReceiver { jobs, notify })
    }
}

/// The sending end of a job queue.
pub(crate) struct JobSender<T> {
    jobs: Option<Sender<T>>,
    notify: Option<Arc<Notify>>,
}

impl<T> Clone for JobSender<T> {
    fn clone(&self) -> Self {
        Self { jobs: self.jobs.clone(), notify: self.notify.clone() }
    }
}

impl<T> JobSender<T> {
    /// Queues a job, blocking while the queue is full.
    pub(crate) fn send(&self, mut job: T) -> Result<(), QueueClosed> {
        while let Some(unsent) = self.send_with_timeout(job, Duration::from_mins(1))? {
            job = unsent;
        }
        Ok(())
    }

    /// Queues a job, blocking while the queue is full. Returns the job if the queue is still full after `timeout`.
    pub(crate) fn send_with_timeout(&self, job: T, timeout: Duration) -> Result<Option<T>, QueueClosed> {
        let jobs = self.sender();
        match jobs.try_send(job) {
            Ok(()) => {}
            Err(TrySendError::Full(job)) => match block_outside_runtime(|| jobs.send_timeout(job, timeout)) {
                Ok(()) => {}
                Err(SendTimeoutError::Timeout(job)) => return Ok(Some(job)),
                Err(SendTimeoutError::Disconnected(_)) => return Err(QueueClosed),
            },
            Err(TrySendError::Disconnected(_)) => return Err(QueueClosed),
        }
        if let Some(notify) = &self.notify {
            notify.notify_one();
        }
        Ok(None)
    }

    /// Returns whether the queue is bounded and more than half full.
    pub(crate) fn is_backlogged(&self) -> bool {
        let jobs = self.sender();
        jobs.capacity().is_some_and(|capacity| jobs.len() > capacity / 2)
    }

    fn sender(&self) -> &Sender<T> {
        self.jobs.as_ref().expect("the sender exists until drop")
    }
}

/// Runs a blocking call, and moves the other tasks of this runtime thread to another one meanwhile. Otherwise a few
/// groups that wait for a hung disk would stop every task of the node.
pub(crate) fn block_outside_runtime<R>(call: impl FnOnce() -> R) -> R {
    if Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread) {
        tokio::task::block_in_place(call)
    } else {
        call()
    }
}

impl<T> Drop for JobSender<T> {
    fn drop(&mut self) {
        // Drop the sender before notifying, so that the worker observes the disconnect.
        drop(self.jobs.take());
        if let Some(notify) = &self.notify {
            notify.notify_one();
        }
    }
}

/// The other end of the queue has been dropped.
#[derive(Debug)]
pub(crate) struct QueueClosed;

/// The receiving end of a job queue. Without a notifier, it blocks the thread on which it is awaited.
pub(crate) struct JobReceiver<T> {
    jobs: Receiver<T>,
    notify: Option<Arc<Notify>>,
}

impl<T> JobReceiver<T> {
    /// Returns the next job, or `None` on timeout.
    pub(crate) async fn next_job_with_timeout(&self, timeout: Duration) -> Result<Option<T>, QueueClosed> {
        let Some(notify) = &self.notify else { return self.block_for_next_job(timeout) };
        loop {
            match self.jobs.try_recv() {
                Ok(job) => return Ok(Some(job)),
                Err(TryRecvError::Disconnected) => return Err(QueueClosed),
                Err(TryRecvError::Empty) => {
                    if tokio::time::timeout(timeout, notify.notified()).await.is_err() {
                        return Ok(None);
                    }
                }
            }
        }
    }

    /// Parks the thread until there is a job. `recv_timeout` would first yield the CPU several times, which on a busy
    /// node costs a context switch each.
    fn block_for_next_job(&self, timeout: Duration) -> Result<Option<T>, QueueClosed> {
        if let Some(job) = self.try_next() {
            return Ok(Some(job));
        }
        let mut select = Select::new();
        select.recv(&self.jobs);
        let Ok(operation) = select.select_timeout(timeout) else { return Ok(None) };
        operation.recv(&self.jobs).map(Some).map_err(|_| QueueClosed)
    }

    /// Returns the next job if one is already queued.
    pub(crate) fn try_next(&self) -> Option<T> {
        self.jobs.try_recv().ok()
    }

    #[cfg(test)]
    pub(crate) fn never() -> Self {
        Self { jobs: crossbeam_channel::never(), notify: None }
    }
}

/// Waker that unparks a thread blocked on a single future.
struct UnparkWaker(Thread);

impl Wake for UnparkWaker {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Runs a future to completion on the current thread.
fn block_on(work: impl Future<Output = ()>) {
    let waker = Waker::from(Arc::new(UnparkWaker(current())));
    let mut context = Context::from_waker(&waker);
    let mut work = pin!(work);
    while work.as_mut().poll(&mut context).is_pending() {
        park();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use parking_lot::Mutex;

    struct FixedLatencyModel;

    impl LatencyModel for FixedLatencyModel {
        fn job_delay(&self, _worker: &str) -> Duration {
            Duration::from_millis(10)
        }
    }

    /// The same worker on a thread and as a task: the same jobs in the same order, and it ends with its senders.
    fn assert_jobs_run_in_order(executor: &Executor) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let (sender, queue) = executor.create_job_queue::<u32>(2);
            let done = Arc::new(Mutex::new(Vec::new()));
            let (finished_tx, finished_rx) = tokio::sync::oneshot::channel();
            let (worker_done, worker_executor) = (done.clone(), executor.clone());
            let worker = async move {
                while let Ok(job) = queue.next_job_with_timeout(Duration::from_secs(1)).await {
                    worker_executor.simulate_delay("test").await;
                    worker_done.lock().extend(job);
                }
                finished_tx.send(()).unwrap();
            };
            executor.spawn_worker("worker", worker).unwrap();
            for job in 0..10 {
                sender.clone().send(job).unwrap();
            }
            drop(sender);
            finished_rx.await.unwrap();
            assert_eq!(*done.lock(), (0..10).collect::<Vec<_>>());
        });
    }

    #[test]
    fn sender_that_waits_for_a_full_queue_does_not_block_other_tasks() {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).build().unwrap();
        let (sender, queue) = Executor::Threads.create_job_queue::<u32>(1);
        sender.send(1).unwrap();
        assert!(sender.is_backlogged());
        assert_eq!(sender.send_with_timeout(2, Duration::ZERO).unwrap(), Some(2));
        let (done, finished) = std::sync::mpsc::channel();
        drop(runtime.spawn(async move {
            drop(tokio::spawn(async move { done.send(()).unwrap() }));
            let _closed = sender.send(2);
        }));
        let other_task = finished.recv_timeout(Duration::from_secs(30));
        assert_eq!(queue.try_next(), Some(1));
        other_task.unwrap();
    }

    #[test]
    fn a_wait_on_a_worker_thread_ends_with_its_timeout_or_its_future() {
        block_on(async {
            let (executor, (sender, mut receiver)) = (Executor::Threads, tokio::sync::oneshot::channel());
            assert_eq!(executor.timeout(Duration::from_millis(1), &mut receiver).await, None);
            std::thread::spawn(move || sender.send(7_u32));
            assert_eq!(executor.timeout(Duration::from_hours(1), receiver).await, Some(Ok(7)));
        });
    }

    #[test]
    fn worker_behaves_the_same_on_thread_and_as_task() {
        assert_jobs_run_in_order(&Executor::Threads);
        assert_jobs_run_in_order(&Executor::AsyncRuntimeTasks(Arc::new(FixedLatencyModel)));
    }
}
