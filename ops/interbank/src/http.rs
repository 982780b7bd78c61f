//! HTTP listeners and clients, with TLS from PEM files.

use crate::error::InterbankError;
use axum::Router;
use fen_http::{HttpClient, PemFileError, read_certificates, root_certificates};
use fen_net::crypto_provider;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use rustls::client::verify_server_name;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{PrivateKeyDer, ServerName};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{RootCertStore, ServerConfig};
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);
pub(crate) const RESPONSE_BYTES_MAX: usize = 1 << 30;

/// A certificate chain and its private key.
#[derive(Clone, Copy)]
pub(crate) struct TlsIdentity<'a> {
    pub(crate) certificate: &'a Path,
    pub(crate) key: &'a Path,
}

fn tls_error(error: impl std::error::Error + Send + Sync + 'static) -> InterbankError {
    InterbankError::invalid("TLS", error)
}

impl From<PemFileError> for InterbankError {
    fn from(PemFileError(file, error): PemFileError) -> Self {
        Self::invalid(file.display(), error)
    }
}

fn load_private_key(file: &Path) -> Result<PrivateKeyDer<'static>, InterbankError> {
    PrivateKeyDer::from_pem_file(file).map_err(|error| InterbankError::invalid(file.display(), error))
}

/// The only client that a listener admits: one whose certificate is from `ca` and valid for `name`.
pub(crate) struct ExpectedClient<'a> {
    pub(crate) ca: &'a Path,
    pub(crate) name: ServerName<'static>,
}

/// The TLS side of a listener.
#[derive(Clone)]
pub(crate) struct TlsListener {
    acceptor: TlsAcceptor,
    client_name: Option<ServerName<'static>>,
}

impl TlsListener {
    pub(crate) fn new(
        identity: TlsIdentity<'_>,
        client: Option<ExpectedClient<'_>>,
    ) -> Result<Self, InterbankError> {
        let verifier = match &client {
            Some(client) => WebPkiClientVerifier::builder_with_provider(
                root_certificates(Some(client.ca))?.into(),
                crypto_provider(),
            )
            .build()
            .map_err(tls_error)?,
            None => WebPkiClientVerifier::no_client_auth(),
        };
        let builder = ServerConfig::builder_with_provider(crypto_provider())
            .with_safe_default_protocol_versions()
            .map_err(tls_error)?;
        let config = builder
            .with_client_cert_verifier(verifier)
            .with_single_cert(read_certificates(identity.certificate)?, load_private_key(identity.key)?);
        let acceptor = Arc::new(config.map_err(tls_error)?).into();
        Ok(Self { acceptor, client_name: client.map(|client| client.name) })
    }

    async fn accept(&self, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        let stream = self.acceptor.accept(stream).await?;
        // A scheme's CA also issues the certificates of the other banks.
        if let Some(name) = &self.client_name {
            let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
            certificate
                .ok_or(rustls::Error::NoCertificatesPresented)
                .and_then(|certificate| verify_server_name(&ParsedCertificate::try_from(certificate)?, name))
                .map_err(io::Error::other)?;
        }
        Ok(stream)
    }
}

/// Binds the address and serves it for the lifetime of the runtime.
pub(crate) async fn serve(
    address: SocketAddr,
    tls: Option<TlsListener>,
    router: Router,
) -> Result<(), InterbankError> {
    let listener =
        TcpListener::bind(address).await.map_err(|error| InterbankError::unavailable(address, error))?;
    tokio::spawn(async move {
        loop {
            let Ok((stream, peer)) = listener.accept().await else {
                // Accepting a connection can fail temporarily, for example with too many open files.
                tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                continue;
            };
            let _best_effort = stream.set_nodelay(true);
            let (tls, router) = (tls.clone(), router.clone());
            tokio::spawn(async move {
                let Some(tls) = tls else { return serve_connection(Box::new(stream), router).await };
                match tokio::time::timeout(HANDSHAKE_TIMEOUT, tls.accept(stream)).await {
                    Ok(Ok(stream)) => serve_connection(Box::new(stream), router).await,
                    Ok(Err(error)) => tracing::warn!(%peer, %error, "TLS handshake failed"),
                    Err(_elapsed) => {}
                }
            });
        }
    });
    Ok(())
}

/// A connection with or without TLS. Using one type for both means that the server code is compiled only once.
trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for T {}

async fn serve_connection(stream: Box<dyn ByteStream>, router: Router) {
    let (stream, service) = (TokioIo::new(stream), TowerToHyperService::new(router));
    let _client_retries =
        http1::Builder::new().timer(TokioTimer::new()).serve_connection(stream, service).await;
}

/// Creates a client that trusts only `ca`, and presents `identity` to servers that request one.
pub(crate) fn client(
    ca: Option<&Path>,
    identity: Option<TlsIdentity<'_>>,
) -> Result<HttpClient, InterbankError> {
    let roots = if ca.is_some() { root_certificates(ca)? } else { RootCertStore::empty() };
    let identity = match identity {
        Some(TlsIdentity { certificate, key }) => {
            Some((read_certificates(certificate)?, load_private_key(key)?))
        }
        None => None,
    };
    HttpClient::new(roots, identity, None).map_err(tls_error)
}
