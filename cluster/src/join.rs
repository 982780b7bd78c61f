//! Runs futures concurrently within one task.
//!
//! These behave like the functions of the same name in `futures_util`, which are compiled again for each type
//! of future. Here the futures are boxed, so all callers share one copy, and the compiler need not look inside
//! them to prove that a caller's own future is `Send`.

use futures_util::future::{self, BoxFuture};

fn box_all<'a, T>(futures: impl IntoIterator<Item: Future<Output = T> + Send + 'a>) -> Vec<BoxFuture<'a, T>> {
    let mut boxed: Vec<BoxFuture<'a, T>> = Vec::new();
    for future in futures {
        boxed.push(Box::pin(future));
    }
    boxed
}

/// Returns the outputs in the order of the futures.
pub(crate) fn join_all<'a, T: Send + 'a>(
    futures: impl IntoIterator<Item: Future<Output = T> + Send + 'a>,
) -> BoxFuture<'a, Vec<T>> {
    join_boxed(box_all(futures))
}

fn join_boxed<'a, T: Send + 'a>(futures: Vec<BoxFuture<'a, T>>) -> BoxFuture<'a, Vec<T>> {
    Box::pin(async move {
        let mut outputs = empty_outputs(futures.len());
        let mut tasks: Vec<BoxFuture<'_, ()>> = Vec::with_capacity(futures.len());
        let mut slots = outputs.iter_mut();
        for future in futures {
            let slot = slots.next().expect("each future has a slot");
            tasks.push(Box::pin(async move { *slot = Some(future.await) }));
        }
        future::join_all(tasks).await;
        unwrap_outputs(outputs)
    })
}

/// Returns the outputs in the order of the futures, or an error. An error cancels the unfinished futures.
pub(crate) fn try_join_all<'a, T: Send + 'a, E: Send + 'a>(
    futures: impl IntoIterator<Item: Future<Output = Result<T, E>> + Send + 'a>,
) -> BoxFuture<'a, Result<Vec<T>, E>> {
    try_join_boxed(box_all(futures))
}

fn try_join_boxed<'a, T: Send + 'a, E: Send + 'a>(
    futures: Vec<BoxFuture<'a, Result<T, E>>>,
) -> BoxFuture<'a, Result<Vec<T>, E>> {
    Box::pin(async move {
        let mut outputs = empty_outputs(futures.len());
        let mut tasks: Vec<BoxFuture<'_, Result<(), E>>> = Vec::with_capacity(futures.len());
        let mut slots = outputs.iter_mut();
        for future in futures {
            let slot = slots.next().expect("each future has a slot");
            tasks.push(Box::pin(async move {
                *slot = Some(future.await?);
                Ok(())
            }));
        }
        future::try_join_all(tasks).await?;
        Ok(unwrap_outputs(outputs))
    })
}

fn empty_outputs<T>(count: usize) -> Vec<Option<T>> {
    let mut outputs = Vec::with_capacity(count);
    for _ in 0..count {
        outputs.push(None);
    }
    outputs
}

fn unwrap_outputs<T>(outputs: Vec<Option<T>>) -> Vec<T> {
    let mut values = Vec::with_capacity(outputs.len());
    for output in outputs {
        values.push(output.expect("every future has completed"));
    }
    values
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tokio::time::{Instant, sleep};

    /// Earlier futures take longer. `futures_util` switches to another algorithm above 30 futures.
    #[tokio::test(start_paused = true)]
    async fn futures_run_concurrently_and_outputs_keep_their_order() {
        for count in [0_u64, 3, 100] {
            let delayed = |index| async move {
                sleep(Duration::from_secs(count - index)).await;
                Ok::<_, ()>(index)
            };
            let started = Instant::now();
            assert_eq!(join_all((0..count).map(delayed)).await, (0..count).map(Ok).collect::<Vec<_>>());
            assert_eq!(try_join_all((0..count).map(delayed)).await, Ok((0..count).collect()));
            assert_eq!(started.elapsed().as_secs(), 2 * count);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_error_cancels_the_other_futures() {
        let started = Instant::now();
        let results = [(9, Ok(())), (1, Err("failed"))].map(|(seconds, result)| async move {
            sleep(Duration::from_secs(seconds)).await;
            result
        });
        assert_eq!(try_join_all(results).await, Err("failed"));
        assert_eq!(started.elapsed().as_secs(), 1);
    }
}
