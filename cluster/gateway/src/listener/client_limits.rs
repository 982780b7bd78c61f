//! Per-address limits on a node's resources: connections, and bytes of partially received requests.
//!
//! The proposer bounds the memory of complete requests, but nothing else bounds incomplete ones: a client
//! could pin memory by sending half of many requests and then stalling. Their bytes are therefore counted as
//! they arrive, and each request must complete within a deadline.
//!
//! An address is one IPv4 address, or the IPv6 /64 network that a single machine typically has.

use fen_base::config::ClientLimits;
use hyper::body::{Body, Bytes, Frame, SizeHint};
use std::collections::HashMap;
use std::error::Error;
use std::net::{IpAddr, Ipv6Addr};
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::time::{Instant, Sleep};
use tonic::Status;

/// Tracks all connected clients by address.
#[derive(Clone)]
pub(super) struct ClientLimiter {
    limits: Arc<RwLock<PerAddressLimits>>,
    usage_by_address: Arc<Mutex<HashMap<IpAddr, Arc<ClientUsage>>>>,
}

/// See [`ClientLimits`].
#[derive(Clone, Copy)]
struct PerAddressLimits {
    connections_max: usize,
    partial_requests_mb_max: usize,
    request_timeout_seconds: u64,
}

impl PerAddressLimits {
    fn from_client_limits(limits: &ClientLimits) -> Self {
        let ClientLimits { connections_max, partial_requests_mb_max, request_timeout_seconds, .. } = *limits;
        Self { connections_max, partial_requests_mb_max, request_timeout_seconds }
    }
}

/// The resources held by one address.
#[derive(Default)]
struct ClientUsage {
    connections: AtomicUsize,
    partial_request_bytes: AtomicUsize,
}

/// The permit for one connection. Dropping it frees the slot.
pub(super) struct ConnectionPermit {
    limiter: ClientLimiter,
    address: IpAddr,
    client_usage: Arc<ClientUsage>,
}

fn address_limit_key(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V4(address) => IpAddr::V4(address),
        IpAddr::V6(address) => IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() >> 64 << 64)),
    }
}

impl ClientLimiter {
    pub(super) fn new(limits: &ClientLimits) -> Self {
        Self {
            limits: Arc::new(RwLock::new(PerAddressLimits::from_client_limits(limits))),
            usage_by_address: Arc::default(),
        }
    }

    fn current_limits(&self) -> PerAddressLimits {
        *self.limits.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Applies new limits. Existing connections are not closed.
    pub(super) fn set_limits(&self, limits: &ClientLimits) {
        *self.limits.write().unwrap_or_else(PoisonError::into_inner) =
            PerAddressLimits::from_client_limits(limits);
    }

    /// Admits a connection, unless its address has reached the limit.
    pub(super) fn admit_connection(&self, from: IpAddr) -> Option<ConnectionPermit> {
        let address = address_limit_key(from);
        let mut clients = self.usage_by_address.lock().unwrap_or_else(PoisonError::into_inner);
        let client_usage = clients.entry(address).or_default().clone();
        if client_usage.connections.load(Ordering::Relaxed) >= self.current_limits().connections_max {
            return None;
        }
        client_usage.connections.fetch_add(1, Ordering::Relaxed);
        Some(ConnectionPermit { limiter: self.clone(), address, client_usage })
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        // Hold the lock, so that no new connection increments a counter that is being removed.
        let mut clients = self.limiter.usage_by_address.lock().unwrap_or_else(PoisonError::into_inner);
        if self.client_usage.connections.fetch_sub(1, Ordering::Relaxed) == 1 {
            clients.remove(&self.address);
        }
    }
}

/// A request body that is still being received.
pub(super) struct LimitedBody<B> {
    body: B,
    permit: Arc<ConnectionPermit>,
    held_bytes: usize,
    deadline: Instant,
    /// The deadline timer, created when the body first has to be awaited.
    timer: Option<Pin<Box<Sleep>>>,
}

impl<B> LimitedBody<B> {
    pub(super) fn new(body: B, permit: Arc<ConnectionPermit>) -> Self {
        let deadline =
            Instant::now() + Duration::from_secs(permit.limiter.current_limits().request_timeout_seconds);
        Self { body, permit, held_bytes: 0, deadline, timer: None }
    }

    /// Accounts for received bytes.
    fn reserve_received_bytes(&mut self, bytes: usize) -> Result<(), Status> {
        self.held_bytes += bytes;
        let total_bytes =
            self.permit.client_usage.partial_request_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
        let limit = self.permit.limiter.current_limits().partial_requests_mb_max;
        if total_bytes > limit << 20 {
            return Err(Status::resource_exhausted(format!(
                "incomplete requests from this address exceed {limit} MiB: send fewer at once"
            )));
        }
        Ok(())
    }

    fn release_unfinished_bytes(&mut self) {
        self.permit
            .client_usage
            .partial_request_bytes
            .fetch_sub(std::mem::take(&mut self.held_bytes), Ordering::Relaxed);
    }

    fn is_timed_out(&mut self, context: &mut Context<'_>) -> bool {
        let deadline = self.deadline;
        let timer = self.timer.get_or_insert_with(|| Box::pin(tokio::time::sleep_until(deadline)));
        timer.as_mut().poll(context).is_ready()
    }
}

impl<B> Drop for LimitedBody<B> {
    fn drop(&mut self) {
        self.release_unfinished_bytes();
    }
}

impl<B> Body for LimitedBody<B>
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    type Data = Bytes;
    type Error = Box<dyn Error + Send + Sync>;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        match Pin::new(&mut self.body).poll_frame(context) {
            Poll::Ready(Some(Ok(frame))) => {
                let accounted =
                    frame.data_ref().map_or(Ok(()), |data| self.reserve_received_bytes(data.len()));
                Poll::Ready(Some(accounted.map(|()| frame).map_err(Into::into)))
            }
            Poll::Ready(Some(Err(error))) => Poll::Ready(Some(Err(error.into()))),
            Poll::Ready(None) => {
                self.release_unfinished_bytes();
                Poll::Ready(None)
            }
            Poll::Pending if self.is_timed_out(context) => {
                let seconds = self.permit.limiter.current_limits().request_timeout_seconds;
                let reason = format!("the request was not received within {seconds} s");
                Poll::Ready(Some(Err(Status::deadline_exceeded(reason).into())))
            }
            Poll::Pending => Poll::Pending,
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn test_limiter() -> ClientLimiter {
        let limits =
            ClientLimits { connections_max: 2, partial_requests_mb_max: 16, ..ClientLimits::default() };
        ClientLimiter::new(&limits)
    }

    #[test]
    fn connections_are_limited_per_address() {
        let limiter = test_limiter();
        let admit = |address: &str| limiter.admit_connection(address.parse().unwrap());
        let (first, _second) = (admit("10.0.0.7").unwrap(), admit("::ffff:10.0.0.7").unwrap());
        assert!(admit("10.0.0.7").is_none());
        assert!(admit("10.0.0.8").is_some(), "each address has its own limit");
        drop(first);
        let _third = admit("10.0.0.7").unwrap();
        assert!(admit("10.0.0.7").is_none());
        let _same_network = (admit("2001:db8::1").unwrap(), admit("2001:db8::2").unwrap());
        assert!(admit("2001:db8::3").is_none(), "IPv6 addresses in the same /64 share one limit");
        assert!(admit("2001:db8:0:1::3").is_some());
    }

    #[test]
    fn incomplete_request_bytes_count_until_released() {
        let permit = Arc::new(test_limiter().admit_connection("10.0.0.7".parse().unwrap()).unwrap());
        let mut bodies = [(), ()].map(|()| LimitedBody::new((), permit.clone()));
        assert!(bodies[0].reserve_received_bytes(10 << 20).is_ok());
        assert_eq!(
            bodies[1].reserve_received_bytes(7 << 20).unwrap_err().code(),
            tonic::Code::ResourceExhausted
        );
        bodies[1].release_unfinished_bytes();
        assert!(bodies[1].reserve_received_bytes(6 << 20).is_ok());
        drop(bodies);
        assert_eq!(permit.client_usage.partial_request_bytes.load(Ordering::Relaxed), 0);
    }
}
