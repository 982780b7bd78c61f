//! The client that loads both Fen and PostgreSQL: one thread, on which each connection sends its next request when the
//! previous one has a response.
//!
//! **Invariants.** Both sides get the requests of one generator. Only successful operations count. A request that one
//! book would accept must not be rejected, so that neither side skips work.

use crate::Arguments;
use crate::error::{CompareResult, Error};
use crate::report::Measurement;
use crate::rows::Requests;
use fen_loadgen::measure::{ProcessUsage, to_f64, wait_for_background_work};
use fen_loadgen::scale::online::{ExpectedBooks, IdChoice, OperationGenerator, OperationKind, ShardCommand};
use fen_loadgen::timing::ResponseTimings;
use futures_util::future::try_join_all;
use std::cell::RefCell;
use std::time::{Duration, Instant};

const WARM_UP_TIME: Duration = Duration::from_secs(1);

/// One connection to a side.
pub(crate) trait Connection {
    /// Executes a request, and returns whether all of it has succeeded.
    async fn execute(&mut self, request: &ShardCommand) -> CompareResult<bool>;
}

/// The generator of a row's requests, and the books that the acknowledged ones give.
pub(crate) struct Load {
    pub(crate) generator: OperationGenerator,
    pub(crate) books: ExpectedBooks,
    batches: Option<OperationKind>,
    duration: Duration,
}

pub(crate) fn runtime() -> CompareResult<tokio::runtime::Runtime> {
    Ok(tokio::runtime::Builder::new_current_thread().enable_all().build()?)
}

impl Load {
    pub(crate) fn new(requests: Requests, arguments: &Arguments) -> Self {
        let generator = OperationGenerator::new(requests.workload, arguments.customers, 1, IdChoice::AtHome);
        Self {
            generator,
            books: ExpectedBooks::default(),
            batches: requests.batches,
            duration: arguments.duration(),
        }
    }

    /// Opens and funds the accounts, and gives each customer a loan if the workload needs one.
    pub(crate) async fn set_up(&mut self, connection: &mut impl Connection) -> CompareResult<()> {
        for request in self.generator.set_up_commands() {
            if !connection.execute(&request).await? {
                return Err(Error::Verification("a request of the set-up was rejected".to_owned()));
            }
            self.books.record(&request);
        }
        Ok(())
    }

    /// Warms up and measures. `servers` returns the ids of the side's processes.
    pub(crate) async fn measure(
        &mut self,
        connections: &mut [impl Connection],
        servers: impl Fn() -> Vec<u32>,
    ) -> CompareResult<Measurement> {
        self.send(connections, WARM_UP_TIME).await?;
        let usage = || ProcessUsage::read_for_processes(&servers());
        let (before, started) = (usage(), Instant::now());
        let (operations, timings) = self.send(connections, self.duration).await?;
        let (seconds, latency) = (started.elapsed().as_secs_f64(), timings.latency_percentiles());
        let cpu = wait_for_background_work(3, usage).1.cpu.saturating_sub(before.cpu);
        Ok(Measurement {
            per_second: to_f64(operations) / seconds,
            p50_ms: latency.p50,
            p99_ms: latency.p99,
            cpu_us: cpu.as_secs_f64() * 1e6 / to_f64(operations),
        })
    }

    fn next_request(&mut self) -> (OperationKind, ShardCommand, u64) {
        if let Some(kind) = self.batches {
            let (request, count) = self.generator.next_batch(kind, &self.books.loan_ids);
            return (kind, request, count);
        }
        let operation = self.generator.next_operation(&self.books.loan_ids);
        (operation.kind, operation.request, 1)
    }

    async fn send<C: Connection>(
        &mut self,
        connections: &mut [C],
        duration: Duration,
    ) -> CompareResult<(u64, ResponseTimings)> {
        let (end, state) = (Instant::now() + duration, RefCell::new((self, 0, ResponseTimings::default())));
        let send_until_end = async |connection: &mut C| {
            while Instant::now() < end {
                let (kind, request, count) = state.borrow_mut().0.next_request();
                let sent = Instant::now();
                let has_succeeded = connection.execute(&request).await?;
                if has_succeeded == (kind == OperationKind::UnfundedPayment) {
                    return Err(Error::Verification(format!(
                        "an operation of the kind {kind:?} had the wrong result"
                    )));
                }
                if has_succeeded {
                    let (load, operations, timings) = &mut *state.borrow_mut();
                    timings.record_response(Duration::ZERO, sent.elapsed(), count);
                    load.books.record(&request);
                    *operations += count;
                }
            }
            Ok(())
        };
        let mut senders = Vec::new();
        for connection in connections {
            senders.push(send_until_end(connection));
        }
        try_join_all(senders).await?;
        let (_, operations, timings) = state.into_inner();
        Ok((operations, timings))
    }
}
