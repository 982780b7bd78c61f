//! What carries bytes between nodes: TCP, or what a simulation puts in its place.
//!
//! A wire makes connections and takes them in; each is a stream of bytes in order, that may break at any moment.
//! Everything above is the same on every wire: TLS, the greeting, frames and their checksums, lanes, back-off.

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpSocket, TcpStream};

/// What a wire will have done.
pub type TransportFuture<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// Bytes both ways.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// One connection's stream.
pub type BoxedStream = Box<dyn Stream>;

/// See the module.
pub trait Transport: Send + Sync + 'static {
    /// Takes connections in at an address.
    fn listen(&self, bind_address: SocketAddr) -> TransportFuture<'_, Box<dyn Acceptor>>;
    /// Connects to a host and port.
    fn dial<'a>(&'a self, to: &'a str) -> TransportFuture<'a, BoxedStream>;
}

/// Where connections come in; dropped, it is closed.
pub trait Acceptor: Send {
    /// The address listened on, its port drawn where none was named.
    fn address(&self) -> SocketAddr;
    /// The next connection, and where it comes from.
    fn accept(&mut self) -> TransportFuture<'_, (BoxedStream, SocketAddr)>;
}

/// Listens on an address; a fault names it.
pub async fn listen_on(address: SocketAddr) -> io::Result<TcpListener> {
    let with_address = |error: io::Error| io::Error::new(error.kind(), format!("{address}: {error}"));
    TcpListener::bind(address).await.map_err(with_address)
}

/// The network of the machine.
#[derive(Clone, Copy, Default, Debug)]
pub struct Tcp;

impl Transport for Tcp {
    fn listen(&self, bind_address: SocketAddr) -> TransportFuture<'_, Box<dyn Acceptor>> {
        Box::pin(async move {
            let socket = listen_on(bind_address).await?;
            let address = socket.local_addr()?;
            Ok(Box::new(TcpAcceptor { socket, address }) as Box<dyn Acceptor>)
        })
    }

    fn dial<'a>(&'a self, to: &'a str) -> TransportFuture<'a, BoxedStream> {
        Box::pin(async move {
            let mut last_error = io::Error::new(io::ErrorKind::NotFound, "the name has no address");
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

/// How long an address has to answer. Where a node has moved its old one may answer nothing at all, and its name is looked up again only
/// after that.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Connects without taking the port of a listener at the address where this connection begins: the system may draw
/// the very port of a node that is down, and without the mark such a connection, or what is left of it for a minute
/// after its end, would keep that node from starting.
async fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, format!("{address} does not answer"));
    let stream = tokio::time::timeout(CONNECT_TIMEOUT, socket.connect(address)).await.map_err(timed_out)??;
    reject_self_connection(&stream)?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Where nobody listens the system may draw that very port for our own end, and connect us to ourselves.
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
            stream.set_nodelay(true)?;
            Ok((Box::new(stream) as BoxedStream, peer))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The port that our end of a connection was given can be listened on while the connection stands, and after.
    #[tokio::test]
    async fn outgoing_connection_does_not_block_its_local_port() {
        let mut acceptor = Tcp.listen("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let (stream, accepted) = tokio::join!(connect(acceptor.address()), acceptor.accept());
        let (stream, (accepted_stream, _peer)) = (stream.unwrap(), accepted.unwrap());
        let local_address = stream.local_addr().unwrap();
        drop(Tcp.listen(local_address).await.unwrap());
        // Ended from our side first, it lingers in the system for a minute.
        drop(stream);
        drop(accepted_stream);
        Tcp.listen(local_address).await.unwrap();
    }

    #[tokio::test]
    async fn self_connection_is_rejected() {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let local_address = socket.local_addr().unwrap();
        // What the system may draw by itself, made sure of: both ends are one.
        let stream = socket.connect(local_address).await.unwrap();
        assert_eq!(stream.local_addr().unwrap(), stream.peer_addr().unwrap());
        assert!(reject_self_connection(&stream).is_err());
    }
}
