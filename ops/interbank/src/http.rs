//! HTTP listeners and clients, with TLS from PEM files.

use crate::error::InterbankError;
use axum::Router;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::Request;
use hyper::server::conn::http1;
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use rustls::client::verify_server_name;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use std::error::Error;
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
const RESPONSE_BYTES_MAX: usize = 1 << 30;

/// A certificate chain and its private key.
#[derive(Clone, Copy)]
pub(crate) struct TlsIdentity<'a> {
    pub(crate) certificate: &'a Path,
    pub(crate) key: &'a Path,
}

fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

fn tls_error(error: impl std::fmt::Display) -> InterbankError {
    InterbankError::invalid("TLS", error)
}

fn load_certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, InterbankError> {
    let chain = CertificateDer::pem_file_iter(file).and_then(Iterator::collect);
    chain.map_err(|error| InterbankError::invalid(file.display(), error))
}

fn load_private_key(file: &Path) -> Result<PrivateKeyDer<'static>, InterbankError> {
    PrivateKeyDer::from_pem_file(file).map_err(|error| InterbankError::invalid(file.display(), error))
}

fn load_root_certificates(ca: Option<&Path>) -> Result<RootCertStore, InterbankError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(ca.map(load_certificates).transpose()?.unwrap_or_default());
    Ok(roots)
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
                load_root_certificates(Some(client.ca))?.into(),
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
            .with_single_cert(load_certificates(identity.certificate)?, load_private_key(identity.key)?);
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

/// A client with a connection pool.
#[derive(Clone)]
pub(crate) struct HttpClient(Client<HttpsConnector<HttpConnector>, Full<Bytes>>);

impl HttpClient {
    /// Creates a client that trusts only `ca`, and presents `identity` to servers that request one.
    pub(crate) fn new(ca: Option<&Path>, identity: Option<TlsIdentity<'_>>) -> Result<Self, InterbankError> {
        let builder = ClientConfig::builder_with_provider(crypto_provider())
            .with_safe_default_protocol_versions()
            .map_err(tls_error)?;
        let builder = builder.with_root_certificates(load_root_certificates(ca)?);
        let tls = match identity {
            Some(TlsIdentity { certificate, key }) => builder
                .with_client_auth_cert(load_certificates(certificate)?, load_private_key(key)?)
                .map_err(tls_error)?,
            None => builder.with_no_client_auth(),
        };
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(tls)
            .https_or_http()
            .enable_http1()
            .wrap_connector(tcp);
        Ok(Self(Client::builder(TokioExecutor::new()).build(connector)))
    }

    /// Sends a request, and returns the response's status and body.
    pub(crate) async fn send(
        &self,
        request: Request<Full<Bytes>>,
        timeout: Duration,
    ) -> Result<(u16, Bytes), HttpError> {
        let exchange = async {
            let response = self.0.request(request).await.map_err(HttpError::Request)?;
            let status = response.status().as_u16();
            let body = Limited::new(response.into_body(), RESPONSE_BYTES_MAX).collect().await;
            Ok((status, body.map_err(HttpError::Body)?.to_bytes()))
        };
        let result = tokio::time::timeout(timeout, exchange).await;
        result.map_err(|_elapsed| HttpError::Timeout(timeout))?
    }
}

/// A request that got no complete response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HttpError {
    #[error("{}", format_error_chain(.0))]
    Request(hyper_util::client::legacy::Error),
    #[error(transparent)]
    Body(Box<dyn Error + Send + Sync>),
    #[error("no response within {} s", .0.as_secs())]
    Timeout(Duration),
}

/// Formats an error with its sources, which usually hold the cause.
fn format_error_chain(error: &(dyn Error + 'static)) -> String {
    let chain = std::iter::successors(Some(error), |error| (*error).source());
    chain.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}
