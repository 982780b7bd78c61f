//! The byte transport between nodes: TCP, or a simulated replacement.
//!
//! A transport opens and accepts connections. Each is an ordered byte stream that may break at any time. The
//! layers above are the same for every transport: TLS, the hello exchange, frames and their checksums,
//! streams, back-off.

use socket2::{SockRef, TcpKeepalive};
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

/// The future returned by a transport operation.
pub type TransportFuture<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// A bidirectional byte stream.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// The byte stream of one connection.
pub type BoxedStream = Box<dyn Stream>;

/// A transport between nodes. See the module documentation.
pub trait Transport: Send + Sync + 'static {
    /// Listens for connections on an address.
    fn listen(&self, bind_address: SocketAddr) -> TransportFuture<'_, Box<dyn Acceptor>>;
    /// Connects to a host and port.
    fn dial<'a>(&'a self, to: &'a str) -> TransportFuture<'a, BoxedStream>;
}

/// A source of incoming connections. Closed when dropped.
pub trait Acceptor: Send {
    /// Returns the bound address, including the assigned port if none was specified.
    fn address(&self) -> SocketAddr;
    /// Accepts the next connection and returns it with its remote address.
    fn accept(&mut self) -> TransportFuture<'_, (BoxedStream, SocketAddr)>;
}

/// Binds a TCP listener. Errors include the address.
pub async fn bind_tcp_listener(address: SocketAddr) -> io::Result<TcpListener> {
    let with_address = |error: io::Error| io::Error::new(error.kind(), format!("{address}: {error}"));
    TcpListener::bind(address).await.map_err(with_address)
}

/// The operating system's TCP transport.
#[derive(Clone, Copy, Default, Debug)]
pub struct TcpTransport;

impl Transport for TcpTransport {
    fn listen(&self, bind_address: SocketAddr) -> TransportFuture<'_, Box<dyn Acceptor>> {
        Box::pin(async move {
            let socket = bind_tcp_listener(bind_address).await?;
            let address = socket.local_addr()?;
            Ok(Box::new(TcpAcceptor { socket, address }) as Box<dyn Acceptor>)
        })
    }

    fn dial<'a>(&'a self, to: &'a str) -> TransportFuture<'a, BoxedStream> {
        Box::pin(async move {
            let mut last_error =
                io::Error::new(io::ErrorKind::NotFound, "the host name resolves to no address");
            for address in tokio::net::lookup_host(to).await? {
                match connect(address).await {
                    Ok(stream) => return Ok(Box::new(stream) as BoxedStream),
                    Err(error) => last_error = error,
                }
            }
            Err(last_error)
        })
    }
}

/// Connect timeout per address. The old address of a node that has moved may not respond at all, and its name
/// is resolved again only after this timeout.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Connects with `SO_REUSEADDR` so that the local port stays available to listeners. The OS may pick the port
/// of a node that is down as the ephemeral port. Without the option, the connection, or its `TIME_WAIT` state
/// for a minute afterwards, would prevent that node from starting.
async fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, format!("connection to {address} timed out"));
    let stream =
        tokio::time::timeout(CONNECT_TIMEOUT, socket.connect(address)).await.map_err(timed_out)??;
    reject_self_connection(&stream)?;
    set_peer_socket_options(&stream)?;
    Ok(stream)
}

/// A connection is closed once the peer's host has acknowledged nothing for this long. TCP would otherwise keep it for about 15
/// minutes and double the retransmission interval up to two minutes, so it would resume long after a broken link is repaired.
/// The limit also applies while the peer's receive buffer stays full, as it does if its process is frozen or its disk hangs.
#[cfg(target_os = "linux")]
const UNACKNOWLEDGED_TIMEOUT: Duration = Duration::from_secs(10);
/// The idle time after which keepalive probes start. They close the accepting end of a connection that the peer abandoned during a
/// partition, which would otherwise count towards the listener's limit forever.
const KEEPALIVE_IDLE_TIME: Duration = Duration::from_secs(5);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);

fn set_peer_socket_options(stream: &TcpStream) -> io::Result<()> {
    let socket = SockRef::from(stream);
    let keepalive = TcpKeepalive::new().with_time(KEEPALIVE_IDLE_TIME).with_interval(KEEPALIVE_INTERVAL);
    socket.set_tcp_keepalive(&keepalive)?;
    #[cfg(target_os = "linux")]
    socket.set_tcp_user_timeout(Some(UNACKNOWLEDGED_TIMEOUT))?;
    stream.set_nodelay(true)
}

/// Rejects a TCP self-connection, which occurs if nothing listens on the target port and the OS picks it as
/// the local port.
fn reject_self_connection(stream: &TcpStream) -> io::Result<()> {
    if stream.local_addr()? == stream.peer_addr()? {
        stream.set_zero_linger()?;
        return Err(io::ErrorKind::ConnectionRefused.into());
    }
    Ok(())
}

struct TcpAcceptor {
    socket: TcpListener,
    address: SocketAddr,
}

impl Acceptor for TcpAcceptor {
    fn address(&self) -> SocketAddr {
        self.address
    }

    fn accept(&mut self) -> TransportFuture<'_, (BoxedStream, SocketAddr)> {
        Box::pin(async move {
            let (stream, peer) = self.socket.accept().await?;
            set_peer_socket_options(&stream)?;
            Ok((Box::new(stream) as BoxedStream, peer))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns whether the local port of a new outgoing connection can be bound both while the connection is open
    /// and after it closes.
    async fn can_bind_local_port_of_new_connection() -> bool {
        let mut acceptor = TcpTransport.listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let (stream, accepted) = tokio::join!(connect(acceptor.address()), acceptor.accept());
        let (stream, (accepted_stream, _peer)) = (stream.unwrap(), accepted.unwrap());
        let local_address = stream.local_addr().unwrap();
        let can_bind_while_open = TcpTransport.listen(local_address).await.is_ok();
        // Closing our side first leaves the socket in `TIME_WAIT` for a minute.
        drop(stream);
        drop(accepted_stream);
        can_bind_while_open && TcpTransport.listen(local_address).await.is_ok()
    }

    /// The OS may give the same local port to another program's connection, which then blocks it, so several ports
    /// are tried. Without `SO_REUSEADDR` every one is blocked.
    #[tokio::test]
    async fn outgoing_connection_does_not_block_its_local_port() {
        for _ in 0..20 {
            if can_bind_local_port_of_new_connection().await {
                return;
            }
        }
        panic!("20 outgoing connections blocked their local ports");
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn connections_have_keepalives_and_a_user_timeout() {
        let acceptor = TcpTransport.listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let stream = connect(acceptor.address()).await.unwrap();
        let socket = SockRef::from(&stream);
        assert!(socket.keepalive().unwrap());
        assert_eq!(socket.tcp_user_timeout().unwrap(), Some(UNACKNOWLEDGED_TIMEOUT));
    }

    #[tokio::test]
    async fn self_connection_is_rejected() {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let local_address = socket.local_addr().unwrap();
        // Force the self-connection that the OS can otherwise produce by chance.
        let stream = socket.connect(local_address).await.unwrap();
        assert_eq!(stream.local_addr().unwrap(), stream.peer_addr().unwrap());
        assert!(reject_self_connection(&stream).is_err());
    }
}
