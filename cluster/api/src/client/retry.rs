//! The retry loop behind every call: it chooses a node, switches to the leader that a response names, backs off, and
//! reports why a call timed out.

use super::Client;
use crate::error::{
    ClientError, ErrorCause, ErrorCode, error_cause_from_status, error_code_from_status,
    reports_unknown_outcome, unknown_outcome_message,
};
use crate::liveness::{
    PROBE_TIMEOUT, PROBE_TIMEOUT_MAX, first_node_to_respond, format_status_with_causes, wait_until_node_hangs,
};
use crate::nodes::NodePool;
use crate::tls_diagnosis::{detect_tls_required, diagnose_tls};
use crate::token::AuthChannel;
use crate::{
    ACCEPTS_MERGED_BATCHES_METADATA_KEY, ERROR_CODE_METADATA_KEY, LEADER_ADDRESS_METADATA_KEY,
    OUTCOME_UNKNOWN_METADATA_KEY, RESPONSE_AGE_METADATA_KEY, RETRY_DELAY_METADATA_KEY,
};
use futures_util::future::BoxFuture;
use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use tonic::metadata::MetadataValue;
use tonic::{Code, ConnectError, Response, Status};

/// Attempt timeout for calls that total or copy an entire ledger. A node itself times out after one minute.
pub(super) const SLOW_CALL_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(65);
const SLOW_CALL_TIMEOUT: Duration = Duration::from_mins(3);
const RETRY_BACKOFF_INITIAL: Duration = Duration::from_millis(5);
const RETRY_BACKOFF_MAX: Duration = Duration::from_millis(200);
/// The delays after a shard was reported as unavailable. The node may have [failed fast](crate::FAIL_FAST_METADATA_KEY), so the
/// call waits here, where it holds no stream of the connection.
const OUTAGE_BACKOFF_INITIAL: Duration = Duration::from_millis(250);
const OUTAGE_BACKOFF_MAX: Duration = Duration::from_secs(2);
/// How long calls are not merged after a shard was reported as unavailable. A merged request would wait for that shard
/// with all its calls. The next report comes sooner than this, so merging resumes only after the outage.
const MERGE_PAUSE_AFTER_UNAVAILABLE_SHARD: Duration = Duration::from_secs(15);

/// A type-erased reply, which lets the retry loop be compiled once for all reply types.
type AnyReply = Box<dyn Any + Send>;
type AttemptFuture<'a> = BoxFuture<'a, Result<Response<AnyReply>, Status>>;

/// The reason why an attempt failed.
#[derive(Clone)]
struct AttemptError {
    code: ErrorCode,
    cause: Option<Box<ErrorCause>>,
    message: String,
}

impl AttemptError {
    fn from_status(status: &Status) -> Self {
        Self {
            code: error_code_from_status(status),
            cause: error_cause_from_status(status),
            message: format_status_with_causes(status),
        }
    }
}

/// When and where one call makes its next attempt.
struct RetrySchedule {
    backoff: Duration,
    outage_backoff: Duration,
    /// The next node of a call whose shard is unavailable. Such a call tries all nodes in turn, without moving other calls
    /// to nodes that may be down.
    own_next_node: Option<usize>,
}

impl Default for RetrySchedule {
    fn default() -> Self {
        Self { backoff: RETRY_BACKOFF_INITIAL, outage_backoff: OUTAGE_BACKOFF_INITIAL, own_next_node: None }
    }
}

impl RetrySchedule {
    fn record_unavailable_shard(&mut self) {
        self.backoff = self.outage_backoff;
        self.outage_backoff = (self.outage_backoff * 2).min(OUTAGE_BACKOFF_MAX);
    }

    /// Returns the delay before the next attempt. Long delays shrink towards the deadline, so that a call uses all its time.
    fn next_delay(&mut self, remaining: Duration) -> Duration {
        let next = (self.backoff * 2).min(RETRY_BACKOFF_MAX);
        std::mem::replace(&mut self.backoff, next).min((remaining / 2).max(OUTAGE_BACKOFF_INITIAL))
    }
}

impl Client {
    /// Like [`Client::call_with_retry`], with longer timeouts for slow calls, where a retry would only double the
    /// duration.
    pub(crate) async fn call_with_long_timeout<T, F, A>(&self, call: F) -> Result<T, ClientError>
    where
        T: Send + 'static,
        F: FnMut(AuthChannel) -> A + Send,
        A: Future<Output = Result<Response<T>, Status>> + Send,
    {
        let options = &self.shared.options;
        self.call_with_timeouts(
            options.patience.max(SLOW_CALL_TIMEOUT),
            options.attempt.max(SLOW_CALL_ATTEMPT_TIMEOUT),
            call,
        )
        .await
    }

    /// Sends a request until a node responds, starting with the last node that succeeded and then trying the
    /// others in turn.
    pub(crate) async fn call_with_retry<T, F, A>(&self, call: F) -> Result<T, ClientError>
    where
        T: Send + 'static,
        F: FnMut(AuthChannel) -> A + Send,
        A: Future<Output = Result<Response<T>, Status>> + Send,
    {
        let options = &self.shared.options;
        self.call_with_timeouts(options.patience, options.attempt, call).await
    }

    /// Like [`Client::call_with_retry`], for a request that may change state. A rejection that follows an attempt
    /// with an unknown outcome keeps its code and cause, and reports the outcome as unknown.
    pub(crate) async fn submit_with_retry<T, F, A>(&self, call: F) -> Result<T, ClientError>
    where
        T: Send + 'static,
        F: FnMut(AuthChannel) -> A + Send,
        A: Future<Output = Result<Response<T>, Status>> + Send,
    {
        self.submit_with_timeout(self.shared.options.patience, false, call).await
    }

    /// See [`Client::submit_with_retry`]. `was_sent` states whether a merged request may have executed the command.
    pub(super) async fn submit_with_timeout<T, F, A>(
        &self,
        timeout: Duration,
        was_sent: bool,
        mut call: F,
    ) -> Result<T, ClientError>
    where
        T: Send + 'static,
        F: FnMut(AuthChannel) -> A + Send,
        A: Future<Output = Result<Response<T>, Status>> + Send,
    {
        // An attempt counts from its start, because one that times out is dropped without a result.
        let unresolved_attempts = Arc::new(AtomicU32::new(u32::from(was_sent)));
        let attempt = move |connection: AuthChannel| {
            let unresolved_attempts = Arc::clone(&unresolved_attempts);
            let follows_unresolved = unresolved_attempts.fetch_add(1, Ordering::Relaxed) > 0;
            let response = call(connection);
            async move {
                match response.await {
                    Err(status) if !may_have_executed(&status) => {
                        unresolved_attempts.fetch_sub(1, Ordering::Relaxed);
                        Err(if follows_unresolved { with_unknown_outcome(status) } else { status })
                    }
                    result => result,
                }
            }
        };
        self.call_with_timeouts(timeout, self.shared.options.attempt, attempt).await
    }

    pub(super) async fn call_with_timeouts<T, F, A>(
        &self,
        timeout: Duration,
        attempt_timeout: Duration,
        mut call: F,
    ) -> Result<T, ClientError>
    where
        T: Send + 'static,
        F: FnMut(AuthChannel) -> A + Send,
        A: Future<Output = Result<Response<T>, Status>> + Send,
    {
        let mut call = |connection| -> AttemptFuture<'_> {
            let response = call(connection);
            Box::pin(async move { Ok(response.await?.map(|reply| Box::new(reply) as AnyReply)) })
        };
        let reply = self.run_boxed_retry_loop(timeout, attempt_timeout, &mut call).await?;
        Ok(*reply.downcast().expect("the reply has the type of the call"))
    }

    /// Waits before a stream is reopened that has reported an unavailable shard since `since`. Returns the error instead if
    /// a call would have timed out by then.
    pub(crate) async fn back_off_from_unavailable_shard(
        &self,
        status: &Status,
        since: Instant,
    ) -> Result<(), ClientError> {
        let (elapsed, timeout) = (since.elapsed(), self.shared.options.patience);
        let timeout = self.shared.unavailable_shard_timeout.map_or(timeout, |limit| limit.min(timeout));
        let delay = elapsed.clamp(OUTAGE_BACKOFF_INITIAL, OUTAGE_BACKOFF_MAX);
        if elapsed + delay < timeout {
            tokio::time::sleep(delay).await;
            return Ok(());
        }
        let endpoints = self.with_node_pool(|nodes| nodes.addresses().join(", "));
        let AttemptError { code, cause, message } = AttemptError::from_status(status);
        Err(ClientError::Unreachable { endpoints, seconds: elapsed.as_secs(), last: message, code, cause })
    }

    /// Runs the retry loop as a boxed future, which keeps callers' futures small and quick to compile.
    fn run_boxed_retry_loop<'a, 'call>(
        &'a self,
        timeout: Duration,
        attempt_timeout: Duration,
        call: &'a mut (dyn FnMut(AuthChannel) -> AttemptFuture<'call> + Send),
    ) -> BoxFuture<'a, Result<AnyReply, ClientError>> {
        Box::pin(self.run_retry_loop(timeout, attempt_timeout, call))
    }

    async fn run_retry_loop<'call>(
        &self,
        timeout: Duration,
        mut attempt_timeout: Duration,
        call: &mut (dyn FnMut(AuthChannel) -> AttemptFuture<'call> + Send),
    ) -> Result<AnyReply, ClientError> {
        let started = Instant::now();
        let deadline = started + timeout;
        let (mut schedule, mut probe_timeout) = (RetrySchedule::default(), PROBE_TIMEOUT);
        let (mut unavailable_shard, mut last_node_error) = (None, None);
        loop {
            let (mut index, mut connection) = self.node_or_preferred(schedule.own_next_node);
            let remaining = deadline.saturating_duration_since(Instant::now());
            connection.server_side_timeout = server_side_timeout(remaining);
            let limit = attempt_timeout.min(remaining);
            let result = tokio::select! {
                biased;
                result = self.run_attempt(&mut index, &connection, probe_timeout, limit, &mut *call) => result,
                () = self.shared.first_contact_timeout.wait_for_timeout(&connection, started) => None,
            };
            self.shared.first_contact_timeout.record_if_node_responded(result.as_ref());
            let is_first_node = schedule.own_next_node.is_none();
            let AttemptError { code, cause, message } = match result {
                Some(Ok(response)) => {
                    if !is_first_node {
                        // The preferred node may be partitioned from the shard.
                        self.with_node_pool(|nodes| nodes.prefer(index));
                    }
                    self.record_response(index, response.metadata());
                    self.notify_stale_response_callback(response.metadata());
                    return Ok(response.into_inner());
                }
                Some(Err(status)) if !is_retryable(status.code()) => {
                    return Err(ClientError::from_rejection(&status));
                }
                Some(Err(status)) => {
                    self.record_retryable_status(index, &status, &mut schedule);
                    let error = AttemptError::from_status(&status);
                    if is_transport_error(&status) {
                        error_without_response(error, last_node_error.as_ref())
                    } else {
                        unavailable_shard = error.code.shard();
                        last_node_error = Some(error.clone());
                        error
                    }
                }
                None => {
                    // The deadline usually cuts short the last attempt for an unavailable shard, on a healthy node.
                    if unavailable_shard.is_none() || Instant::now() < deadline {
                        self.with_node_pool(|nodes| nodes.mark_unreachable(index));
                        self.with_node_pool(|nodes| nodes.mark_failed_and_prefer_next(index));
                    }
                    (attempt_timeout, probe_timeout) =
                        (attempt_timeout * 2, (probe_timeout * 2).min(PROBE_TIMEOUT_MAX));
                    let error = AttemptError {
                        code: ErrorCode::Unavailable,
                        cause: None,
                        message: "timed out".to_owned(),
                    };
                    error_without_response(error, last_node_error.as_ref())
                }
            };
            schedule.own_next_node = unavailable_shard.map(|_| index + 1);
            let delay = schedule.next_delay(deadline.saturating_duration_since(Instant::now()));
            let is_shard_timed_out = unavailable_shard.is_some()
                && self.shared.unavailable_shard_timeout.is_some_and(|limit| started.elapsed() >= limit);
            if Instant::now() + delay >= deadline
                || is_shard_timed_out
                || self.shared.first_contact_timeout.is_timed_out(started)
            {
                if is_first_node && unavailable_shard.is_some() {
                    // Otherwise calls that make only one attempt would never leave a partitioned node.
                    self.with_node_pool(|nodes| nodes.mark_failed_and_prefer_next(index));
                }
                let last = self.diagnose_certificate_error().await.unwrap_or(message);
                let endpoints = self.with_node_pool(|nodes| nodes.addresses().join(", "));
                let seconds = (started.elapsed() + Duration::from_millis(500)).as_secs();
                return Err(ClientError::Unreachable { endpoints, seconds, last, code, cause });
            }
            tokio::time::sleep(delay).await;
        }
    }

    /// Makes one attempt. Returns `None` if it times out or the node hangs. If another node responds to a probe
    /// first, the request goes to that node, and `node_index` is updated.
    async fn run_attempt<'call>(
        &self,
        node_index: &mut usize,
        connection: &AuthChannel,
        probe_timeout: Duration,
        attempt_timeout: Duration,
        call: &mut (dyn FnMut(AuthChannel) -> AttemptFuture<'call> + Send),
    ) -> Option<Result<Response<AnyReply>, Status>> {
        // Probe a node that has not responded yet before sending it the request: if the request had to be repeated, the
        // response could differ.
        let (mut index, mut connection) = (*node_index, connection.clone());
        if !self.with_node_pool(|nodes| nodes.is_responsive(index)) {
            let mut candidates = self.with_node_pool(|nodes| nodes.probe_candidates(index));
            let mut channels = Vec::with_capacity(candidates.len());
            for (_, channel) in &candidates {
                channels.push(AuthChannel { channel: channel.clone(), ..connection.clone() });
            }
            let position = first_node_to_respond(channels, probe_timeout).await?;
            if position > 0 {
                (index, connection.channel) = candidates.swap_remove(position);
                *node_index = index;
                self.with_node_pool(|nodes| nodes.prefer(index));
                self.shared.first_contact_timeout.record_if_node_responded(Some(&Ok(())));
            }
        }
        self.with_node_pool(|nodes| nodes.mark_responsive(index));
        let other = AuthChannel {
            channel: self.with_node_pool(|nodes| nodes.next_node_channel(index)),
            ..connection.clone()
        };
        let has_other = self.with_node_pool(|nodes| nodes.addresses().len() > 1);
        tokio::select! {
            result = tokio::time::timeout(attempt_timeout, call(connection.clone())) => result.ok(),
            () = wait_until_node_hangs(connection.clone(), other), if has_other => None,
        }
    }

    /// Updates the client's state and the call's schedule after a node has returned an error.
    fn record_retryable_status(&self, index: usize, status: &Status, schedule: &mut RetrySchedule) {
        let hint = self.apply_leader_and_retry_hints(status.metadata());
        if error_code_from_status(status).shard().is_some() {
            // The node is healthy, so other calls keep using it.
            self.shared.batcher.pause_merging(MERGE_PAUSE_AFTER_UNAVAILABLE_SHARD);
            schedule.record_unavailable_shard();
        } else if status.code() == Code::ResourceExhausted {
            // The node's delay is a minimum. Retries at that fixed rate would keep it overloaded.
            schedule.backoff = schedule.backoff.max(hint.unwrap_or_default());
        } else {
            if is_transport_error(status) {
                self.with_node_pool(|nodes| nodes.mark_unreachable(index));
            }
            self.with_node_pool(|nodes| nodes.mark_failed_and_prefer_next(index));
        }
    }

    /// Returns why a node rejects this client, if the cause is a certificate problem.
    async fn diagnose_certificate_error(&self) -> Option<String> {
        if !self.shared.follows_leader_hints {
            return None;
        }
        let address = self.with_node_pool(|nodes| nodes.preferred_address())?;
        match &self.shared.options.security {
            Some(security) => diagnose_tls(&address, security).await,
            None => detect_tls_required(&address).await,
        }
    }

    pub(super) fn with_node_pool<T>(&self, action: impl FnOnce(&mut NodePool) -> T) -> T {
        action(&mut self.shared.nodes.lock())
    }

    pub(super) fn preferred_node(&self) -> (usize, AuthChannel) {
        self.node_or_preferred(None)
    }

    /// Returns the node with this index, modulo the number of nodes, or else the preferred one.
    fn node_or_preferred(&self, index: Option<usize>) -> (usize, AuthChannel) {
        let (index, channel) = self.with_node_pool(|nodes| match index {
            Some(index) => nodes.channel(index),
            None => nodes.preferred_channel(),
        });
        (
            index,
            AuthChannel {
                channel,
                token: self.shared.token.clone(),
                approval_reason: self.shared.approval_reason.clone(),
                uses_snapshot_reads: self.shared.uses_snapshot_reads,
                server_side_timeout: None,
            },
        )
    }

    pub(super) fn record_response(&self, index: usize, metadata: &tonic::metadata::MetadataMap) {
        let shards = metadata
            .get(ACCEPTS_MERGED_BATCHES_METADATA_KEY)
            .and_then(|value| value.to_str().ok()?.parse().ok());
        self.with_node_pool(|nodes| nodes.record_response(index, shards));
        self.apply_leader_and_retry_hints(metadata);
    }

    fn notify_stale_response_callback(&self, metadata: &tonic::metadata::MetadataMap) {
        if let Some(on_stale_response) = self.shared.on_stale_response
            && let Some(age_ms) =
                metadata.get(RESPONSE_AGE_METADATA_KEY).and_then(|value| value.to_str().ok()?.parse().ok())
        {
            on_stale_response(Duration::from_millis(age_ms));
        }
    }

    /// Directs the next attempt to the leader, if the response metadata names one. Returns the retry delay that the
    /// responding node requested, if any.
    fn apply_leader_and_retry_hints(&self, metadata: &tonic::metadata::MetadataMap) -> Option<Duration> {
        let leader = metadata.get(LEADER_ADDRESS_METADATA_KEY).filter(|_| self.shared.follows_leader_hints);
        if let Some(leader) = leader.and_then(|value| value.to_str().ok()) {
            let (security, has_token) = (self.shared.options.security.as_ref(), self.shared.token.is_some());
            self.with_node_pool(|nodes| nodes.prefer_leader(leader, security, has_token));
        }
        let retry_delay = metadata.get(RETRY_DELAY_METADATA_KEY).and_then(|value| value.to_str().ok());
        retry_delay.and_then(|retry_delay| retry_delay.parse().ok()).map(Duration::from_millis)
    }
}

/// Returns the error to report for an attempt that received no response. It keeps the last reason that a node gave.
fn error_without_response(error: AttemptError, last_node_error: Option<&AttemptError>) -> AttemptError {
    let Some(last) = last_node_error else { return error };
    if last.code.shard().is_some() {
        // An unreachable node says nothing about a shard that another node reported as unavailable.
        return last.clone();
    }
    // This attempt may have been executed, so the code and cause of a definite rejection do not apply.
    let cause = last.cause.clone().filter(|_| last.code == ErrorCode::Unavailable);
    let message = format!("{} (a later attempt failed: {})", last.message, error.message);
    AttemptError { code: ErrorCode::Unavailable, cause, message }
}

/// Returns the timeout that the node should apply: slightly less than the client has left, so that the node's error,
/// which names the cause, arrives in time. Returns `None` if less than a second remains.
fn server_side_timeout(remaining: Duration) -> Option<Duration> {
    (remaining >= Duration::from_secs(1)).then(|| remaining.mul_f64(0.95))
}

/// Returns whether a status comes from the connection and not from the node. Only such a status has a source.
fn is_transport_error(status: &Status) -> bool {
    std::error::Error::source(status).is_some()
}

/// Returns whether an attempt that failed with this status may have executed the request, or a part of it.
fn may_have_executed(status: &Status) -> bool {
    if is_transport_error(status) { !is_connect_error(status) } else { reports_unknown_outcome(status) }
}

/// Returns whether no connection could be established, so that nothing was sent.
fn is_connect_error(status: &Status) -> bool {
    let mut source = std::error::Error::source(status);
    while let Some(error) = source {
        if error.is::<ConnectError>() {
            return true;
        }
        source = error.source();
    }
    false
}

/// Returns whether a merged request that failed with this status applied no transfer. A status without an error code is not a
/// node's, and an overloaded shard may have applied a part of a cross-shard batch.
pub(super) fn is_definite_failure(status: &Status) -> bool {
    let is_rejection =
        status.metadata().contains_key(ERROR_CODE_METADATA_KEY) && !is_retryable(status.code());
    is_connect_error(status) || (is_rejection && !reports_unknown_outcome(status))
}

/// Marks a rejection as a node does if the request may have been executed. Other statuses are unchanged.
fn with_unknown_outcome(status: Status) -> Status {
    let code = error_code_from_status(&status);
    if is_retryable(status.code())
        || matches!(code, ErrorCode::AwaitingApproval { .. } | ErrorCode::Unsupported)
    {
        return status;
    }
    let mut metadata = status.metadata().clone();
    metadata.insert(OUTCOME_UNKNOWN_METADATA_KEY, MetadataValue::from_static("true"));
    Status::with_metadata(status.code(), unknown_outcome_message(status.message()), metadata)
}

/// Returns whether a retry, on another node or later on the same one, may give a different result.
pub(crate) fn is_retryable(code: Code) -> bool {
    match code {
        Code::Unavailable
        | Code::DeadlineExceeded
        | Code::ResourceExhausted
        | Code::Aborted
        | Code::Cancelled
        | Code::Unknown
        | Code::Internal => true,
        Code::Ok
        | Code::InvalidArgument
        | Code::NotFound
        | Code::AlreadyExists
        | Code::PermissionDenied
        | Code::FailedPrecondition
        | Code::OutOfRange
        | Code::Unimplemented
        | Code::DataLoss
        | Code::Unauthenticated => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ClientOptions;

    /// Returns a client that sends no probe, and so never connects unless a call does.
    fn client_of_responsive_node() -> Client {
        let client = Client::new(&["127.0.0.1:1".to_owned()], ClientOptions::default()).unwrap();
        client.with_node_pool(|nodes| nodes.mark_responsive(0));
        client
    }

    fn shard_unavailable() -> Status {
        let mut status = Status::unavailable("shard 2 is unavailable");
        status.metadata_mut().insert(crate::ERROR_CODE_METADATA_KEY, "shard_unavailable".parse().unwrap());
        status.metadata_mut().insert(crate::UNAVAILABLE_SHARD_METADATA_KEY, 2.into());
        status
    }

    /// Returns a client of three nodes that sends no probe.
    fn client_of_responsive_nodes() -> Client {
        let client =
            Client::new(&[1, 2, 3].map(|port| format!("127.0.0.1:{port}")), ClientOptions::default());
        let client = client.unwrap();
        client.with_node_pool(|nodes| (0..3).for_each(|index| nodes.mark_responsive(index)));
        client
    }

    #[tokio::test(start_paused = true)]
    async fn call_for_an_unavailable_shard_backs_off_and_moves_no_other_call() {
        let (client, started, mut times) = (client_of_responsive_nodes(), Instant::now(), Vec::new());
        let attempt = |_connection| {
            assert_eq!(client.preferred_node().0, 0);
            times.push(started.elapsed().as_millis());
            std::future::ready(if times.len() <= 5 {
                Err(shard_unavailable())
            } else {
                Ok(Response::new(()))
            })
        };
        client.call_with_retry(attempt).await.unwrap();
        assert_eq!(times, [0, 250, 750, 1_750, 3_750, 5_750]);
        assert_eq!(client.preferred_node().0, 2, "the node of the sixth attempt");
    }

    #[tokio::test(start_paused = true)]
    async fn call_with_one_attempt_leaves_a_node_that_cannot_reach_its_shard() {
        let client = client_of_responsive_nodes().with_unavailable_shard_timeout(Duration::ZERO);
        let attempt = |_connection| std::future::ready(Err::<Response<()>, _>(shard_unavailable()));
        client.call_with_retry(attempt).await.unwrap_err();
        assert_eq!(client.preferred_node().0, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn unreachable_nodes_do_not_hide_the_unavailable_shard() {
        let (client, mut first) = (client_of_responsive_node(), Some(shard_unavailable()));
        let refused =
            || Status::from_error(Box::new(std::io::Error::from(std::io::ErrorKind::ConnectionRefused)));
        let attempt =
            |_connection| std::future::ready(Err::<Response<()>, _>(first.take().unwrap_or_else(refused)));
        let error = client.call_with_retry(attempt).await.unwrap_err().to_string();
        assert!(error.contains("shard 2 is unavailable"), "{error}");
    }

    #[tokio::test(start_paused = true)]
    async fn timeout_keeps_the_earlier_reason_and_an_unknown_outcome() {
        let cause = r#"{"name":"peer_unreachable"}"#;
        for (code, expected_cause) in
            [(Code::Unavailable, Some(ErrorCause::PeerUnreachable)), (Code::ResourceExhausted, None)]
        {
            let client = client_of_responsive_node();
            let mut first = Some(status_with_metadata(code, crate::ERROR_CAUSE_METADATA_KEY, cause));
            let attempt = |_connection| {
                let status = first.take();
                async move {
                    let Some(status) = status else { return std::future::pending().await };
                    Err::<Response<()>, _>(status)
                }
            };
            // The deadline cuts short the second attempt.
            let call = client.submit_with_timeout(Duration::from_secs(1), false, attempt);
            let error = crate::with_error_code(call).await.unwrap_err();
            assert!(error.to_string().ends_with("reason (a later attempt failed: timed out)"), "{error}");
            assert_eq!(error.code, ErrorCode::Unavailable);
            assert_eq!(error.cause.as_deref(), expected_cause.as_ref());
            assert!(error.is_outcome_unknown);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn calls_are_not_merged_while_a_shard_is_reported_as_unavailable() {
        let client = client_of_responsive_node().with_unavailable_shard_timeout(Duration::ZERO);
        let attempt = |_connection| std::future::ready(Err::<Response<()>, _>(shard_unavailable()));
        client.call_with_retry(attempt).await.unwrap_err();
        // A node reports the outage again when the next attempt has timed out.
        tokio::time::sleep(client.shared.options.attempt).await;
        assert!(client.shared.batcher.is_merging_paused());
        tokio::time::sleep(MERGE_PAUSE_AFTER_UNAVAILABLE_SHARD).await;
        assert!(!client.shared.batcher.is_merging_paused());
    }

    /// Returns the times of a call's attempts, in milliseconds, if a node rejects the first six with this retry delay.
    async fn attempt_times_ms(retry_delay_ms: u64) -> Vec<u128> {
        let client = client_of_responsive_node();
        let (started, mut times) = (Instant::now(), Vec::new());
        let attempt = |_connection| {
            times.push(started.elapsed().as_millis());
            let mut overloaded = Status::resource_exhausted("overloaded");
            overloaded.metadata_mut().insert(RETRY_DELAY_METADATA_KEY, retry_delay_ms.into());
            std::future::ready(if times.len() <= 6 { Err(overloaded) } else { Ok(Response::new(())) })
        };
        client.call_with_retry(attempt).await.unwrap();
        times
    }

    #[tokio::test(start_paused = true)]
    async fn retries_back_off_exponentially_from_the_delay_that_the_node_requests() {
        assert_eq!(attempt_times_ms(20).await, [0, 20, 60, 140, 300, 500, 700]);
        assert_eq!(attempt_times_ms(300).await, [0, 300, 600, 900, 1_200, 1_500, 1_800]);
    }

    fn status_with_metadata(code: Code, key: &'static str, value: &'static str) -> Status {
        let mut status = Status::new(code, "reason");
        status.metadata_mut().insert(key, MetadataValue::from_static(value));
        status
    }

    fn partly_executed(code: Code) -> Status {
        status_with_metadata(code, OUTCOME_UNKNOWN_METADATA_KEY, "true")
    }

    /// Returns the error of a command whose attempts fail with these statuses.
    async fn error_of_command(was_sent: bool, statuses: Vec<Status>) -> crate::CodedError {
        let (client, mut statuses) = (client_of_responsive_node(), statuses.into_iter());
        let attempt = |_connection| std::future::ready(Err::<Response<()>, _>(statuses.next().unwrap()));
        let call = client.submit_with_timeout(Duration::from_mins(1), was_sent, attempt);
        crate::with_error_code(call).await.unwrap_err()
    }

    #[tokio::test(start_paused = true)]
    async fn rejection_reports_an_unknown_outcome_only_after_a_possible_execution() {
        for code in [Code::Unauthenticated, Code::PermissionDenied, Code::FailedPrecondition] {
            let rejection = || Status::new(code, "reason");
            let definite = error_of_command(false, vec![Status::resource_exhausted(""), rejection()]).await;
            assert!(!definite.is_outcome_unknown);
            assert_eq!(definite.to_string(), ClientError::from_rejection(&rejection()).to_string());
            for (was_sent, statuses) in [
                (false, vec![shard_unavailable(), Status::resource_exhausted(""), rejection()]),
                (false, vec![partly_executed(Code::ResourceExhausted), rejection()]),
                (true, vec![rejection()]),
            ] {
                let error = error_of_command(was_sent, statuses).await;
                assert!(error.is_outcome_unknown);
                assert_eq!(error.code, definite.code);
                assert_eq!(error.to_string(), unknown_outcome_message(&definite.to_string()));
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn client_does_not_extend_a_proposal_or_an_error_that_the_node_has_marked() {
        let mut awaiting =
            status_with_metadata(Code::PermissionDenied, ERROR_CODE_METADATA_KEY, "awaiting_approval");
        awaiting.metadata_mut().insert(crate::PROPOSAL_ID_METADATA_KEY, 7.into());
        for (status, is_outcome_unknown) in
            [(awaiting, false), (partly_executed(Code::PermissionDenied), true)]
        {
            let error = error_of_command(true, vec![status]).await;
            assert_eq!(error.is_outcome_unknown, is_outcome_unknown);
            assert_eq!(error.to_string(), "rejected: reason");
        }
    }

    #[test]
    fn failed_connect_executes_nothing_but_a_broken_connection_may() {
        let io_error = || Box::new(std::io::Error::from(std::io::ErrorKind::ConnectionReset));
        let not_connected = Status::from_error(Box::new(ConnectError(io_error())));
        assert!(!may_have_executed(&not_connected));
        assert!(is_definite_failure(&not_connected));
        assert!(may_have_executed(&Status::from_error(io_error())));
        assert!(!is_definite_failure(&Status::from_error(io_error())));
    }
}
