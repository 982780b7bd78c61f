//! Unary gRPC calls for the generated clients and servers.
//!
//! Tonic compiles its request path again for each pair of message types. Here it only sees a boxed outgoing
//! message and the bytes of an incoming one, so all methods share one copy. Nothing changes on the wire.

use bytes::{Buf as _, Bytes};
use futures_util::future::BoxFuture;
use prost::Message;
use std::convert::Infallible;
use std::sync::Arc;
use tonic::client::GrpcService;
use tonic::codec::{Codec, DecodeBuf, Decoder, EnabledCompressionEncodings, EncodeBuf, Encoder};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::codegen::{Body, StdError, http};
use tonic::server::UnaryService;
use tonic::{GrpcMethod, Request, Response, Status};

/// The part of [`Message`] that a trait object can provide.
trait EncodeMessage: Send + Sync {
    fn encode_to(&self, buffer: &mut EncodeBuf<'_>);
}

impl<M: Message> EncodeMessage for M {
    fn encode_to(&self, buffer: &mut EncodeBuf<'_>) {
        self.encode(buffer).expect("tonic's buffer grows as needed");
    }
}

type OutgoingMessage = Box<dyn EncodeMessage>;

/// Encodes any message, and returns an incoming one undecoded.
struct UntypedCodec;

impl Codec for UntypedCodec {
    type Encode = OutgoingMessage;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for UntypedCodec {
    type Item = OutgoingMessage;
    type Error = Status;

    fn encode(&mut self, message: OutgoingMessage, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        message.encode_to(buffer);
        Ok(())
    }
}

impl Decoder for UntypedCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        // Splits the buffer without copying it.
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}

/// gRPC prescribes `INTERNAL` for a message that cannot be parsed.
fn decode<M: Message + Default>(bytes: Bytes) -> Result<M, Status> {
    match M::decode(bytes) {
        Ok(message) => Ok(message),
        Err(error) => Err(Status::internal(error.to_string())),
    }
}

/// Calls the method at `path`, which is `/SERVICE/METHOD`.
pub(crate) async fn call<T, In, Out>(
    client: &mut tonic::client::Grpc<T>,
    path: &'static str,
    request: Request<In>,
) -> Result<Response<Out>, Status>
where
    T: GrpcService<tonic::body::Body>,
    T::ResponseBody: Body<Data = Bytes> + Send + 'static,
    <T::ResponseBody as Body>::Error: Into<StdError>,
    In: Message + 'static,
    Out: Message + Default,
{
    let (metadata, extensions, message) = request.into_parts();
    let request = Request::from_parts(metadata, extensions, Box::new(message) as OutgoingMessage);
    let (metadata, bytes, extensions) = call_untyped(client, path, request).await?.into_parts();
    Ok(Response::from_parts(metadata, decode(bytes)?, extensions))
}

async fn call_untyped<T>(
    client: &mut tonic::client::Grpc<T>,
    path: &'static str,
    mut request: Request<OutgoingMessage>,
) -> Result<Response<Bytes>, Status>
where
    T: GrpcService<tonic::body::Body>,
    T::ResponseBody: Body<Data = Bytes> + Send + 'static,
    <T::ResponseBody as Body>::Error: Into<StdError>,
{
    client
        .ready()
        .await
        .map_err(|error| Status::unknown(format!("service was not ready: {}", error.into())))?;
    let (service, method) = path[1..].split_once('/').expect("a path names a service and a method");
    request.extensions_mut().insert(GrpcMethod::new(service, method));
    client.unary(request, PathAndQuery::from_static(path), UntypedCodec).await
}

/// The message settings of a generated server.
#[derive(Clone, Copy)]
pub(crate) struct ServerSettings {
    pub(crate) accepted_compression: EnabledCompressionEncodings,
    pub(crate) sent_compression: EnabledCompressionEncodings,
    pub(crate) request_bytes_max: Option<usize>,
    pub(crate) response_bytes_max: Option<usize>,
}

type HttpResponseFuture = BoxFuture<'static, Result<http::Response<tonic::body::Body>, Infallible>>;
type UntypedResponseFuture = BoxFuture<'static, Result<Response<OutgoingMessage>, Status>>;

/// A method of a service trait.
type Method<S, In, Out> = fn(&S, Request<In>) -> BoxFuture<'_, Result<Response<Out>, Status>>;

struct UntypedMethod(Box<dyn FnMut(Request<Bytes>) -> UntypedResponseFuture + Send>);

impl UnaryService<Bytes> for UntypedMethod {
    type Response = OutgoingMessage;
    type Future = UntypedResponseFuture;

    fn call(&mut self, request: Request<Bytes>) -> UntypedResponseFuture {
        (self.0)(request)
    }
}

/// Serves an HTTP request with one method of `server`.
pub(crate) fn serve<S, B, In, Out>(
    settings: ServerSettings,
    request: http::Request<B>,
    server: &Arc<S>,
    method: Method<S, In, Out>,
) -> HttpResponseFuture
where
    S: Send + Sync + 'static,
    B: Body + Send + 'static,
    B::Error: Into<StdError> + Send,
    In: Message + Default + 'static,
    Out: Message + 'static,
{
    let server = Arc::clone(server);
    let method = move |request: Request<Bytes>| -> UntypedResponseFuture {
        let server = Arc::clone(&server);
        Box::pin(async move {
            let (metadata, extensions, bytes) = request.into_parts();
            let request = Request::from_parts(metadata, extensions, decode(bytes)?);
            let (metadata, message, extensions) = method(&server, request).await?.into_parts();
            Ok(Response::from_parts(metadata, Box::new(message) as OutgoingMessage, extensions))
        })
    };
    serve_untyped(settings, request, UntypedMethod(Box::new(method)))
}

fn serve_untyped<B>(
    settings: ServerSettings,
    request: http::Request<B>,
    method: UntypedMethod,
) -> HttpResponseFuture
where
    B: Body + Send + 'static,
    B::Error: Into<StdError> + Send,
{
    let mut grpc = tonic::server::Grpc::new(UntypedCodec)
        .apply_compression_config(settings.accepted_compression, settings.sent_compression)
        .apply_max_message_size_config(settings.request_bytes_max, settings.response_bytes_max);
    Box::pin(async move { Ok(grpc.unary(method, request).await) })
}
