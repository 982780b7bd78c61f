//! TCP connections in which a test can delay the requests or the responses. No byte is changed or lost.

use fen_net::{Acceptor, BoxedStream, TcpTransport, Transport, TransportFuture};
use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::watch;

const BUFFER_BYTES: usize = 64 << 10;

/// One direction of the connections that a node has opened to an address.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Flow {
    RequestsTo(String),
    ResponsesFrom(String),
}

/// One node's transport.
#[derive(Default)]
pub(crate) struct DelayingTransport {
    held: watch::Sender<BTreeSet<Flow>>,
}

impl DelayingTransport {
    pub(crate) fn hold(&self, flow: Flow) {
        self.held.send_if_modified(|held| held.insert(flow));
    }

    pub(crate) fn release(&self, flow: &Flow) {
        self.held.send_if_modified(|held| held.remove(flow));
    }
}

impl Transport for DelayingTransport {
    fn listen(&self, bind_address: SocketAddr) -> TransportFuture<'_, Box<dyn Acceptor>> {
        TcpTransport.listen(bind_address)
    }

    fn dial<'a>(&'a self, to: &'a str) -> TransportFuture<'a, BoxedStream> {
        Box::pin(async move {
            let (from_peer, to_peer) = tokio::io::split(TcpTransport.dial(to).await?);
            let (stream, proxy) = tokio::io::duplex(BUFFER_BYTES);
            let (from_node, to_node) = tokio::io::split(proxy);
            let requests = copy(from_node, to_peer, Flow::RequestsTo(to.to_owned()), self.held.subscribe());
            let responses =
                copy(from_peer, to_node, Flow::ResponsesFrom(to.to_owned()), self.held.subscribe());
            tokio::spawn(async move { tokio::try_join!(requests, responses) });
            Ok(Box::new(stream) as BoxedStream)
        })
    }
}

/// Copies bytes while the flow is not held. The end of the stream is an error, so that it ends both directions.
async fn copy(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    flow: Flow,
    mut held: watch::Receiver<BTreeSet<Flow>>,
) -> io::Result<()> {
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        let count = from.read(&mut buffer).await?;
        if count == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        held.wait_for(|held| !held.contains(&flow)).await.map_err(io::Error::other)?;
        to.write_all(&buffer[..count]).await?;
    }
}
