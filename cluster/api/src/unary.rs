//! Unary gRPC calls for the generated clients and servers.
//!
//! Tonic's request handling is generic, so it is compiled again for each pair of message types. This module passes
//! tonic only a boxed outgoing message and the bytes of an incoming one, so all methods share one copy of that code.
//! The wire format is unchanged.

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

/// The encoding part of [`Message`], as a trait that can be used as a trait object.
trait EncodeMessage: Send + Sync {
    fn encode_to(&self, buffer: &mut EncodeBuf<'_>);
}

impl<M: Message> EncodeMessage for M {
    fn encode_to(&self, buffer: &mut EncodeBuf<'_>) {
        self.encode(buffer).expect("tonic's buffer grows as needed");
    }
}

type OutgoingMessage = Box<dyn EncodeMessage>;

/// A gRPC codec that encodes outgoing messages of any type, and returns incoming messages as raw bytes.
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
        // Despite its name, `copy_to_bytes` splits this buffer without copying it.
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}

/// Decodes a protobuf message. A message that cannot be parsed gives the status `INTERNAL`, as gRPC prescribes.
fn decode<M: Message + Default>(bytes: Bytes) -> Result<M, Status> {
    match M::decode(bytes) {
        Ok(message) => Ok(message),
        Err(error) => Err(Status::internal(error.to_string())),
    }
}

/// Calls the unary gRPC method at `path`, which has the form `/SERVICE/METHOD`.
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

/// The compression settings and message size limits of a generated gRPC server.
#[derive(Clone, Copy)]
pub(crate) struct ServerSettings {
    pub(crate) accepted_compression: EnabledCompressionEncodings,
    pub(crate) sent_compression: EnabledCompressionEncodings,
    pub(crate) request_bytes_max: Option<usize>,
    pub(crate) response_bytes_max: Option<usize>,
}

type HttpResponseFuture = BoxFuture<'static, Result<http::Response<tonic::body::Body>, Infallible>>;
type UntypedResponseFuture = BoxFuture<'static, Result<Response<OutgoingMessage>, Status>>;

/// A pointer to a unary method of the generated gRPC service trait that `S` implements.
type ServiceMethod<S, In, Out> = fn(&S, Request<In>) -> BoxFuture<'_, Result<Response<Out>, Status>>;

struct UntypedMethod(Box<dyn FnMut(Request<Bytes>) -> UntypedResponseFuture + Send>);

impl UnaryService<Bytes> for UntypedMethod {
    type Response = OutgoingMessage;
    type Future = UntypedResponseFuture;

    fn call(&mut self, request: Request<Bytes>) -> UntypedResponseFuture {
        (self.0)(request)
    }
}

/// Serves an HTTP request by calling the unary gRPC `method` of `server`.
pub(crate) fn serve<S, B, In, Out>(
    settings: ServerSettings,
    request: http::Request<B>,
    server: &Arc<S>,
    method: ServiceMethod<S, In, Out>,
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::FailoverLossRequest;
    use std::task::{Context, Poll};
    use tonic::Code;
    use tonic::client::Grpc;

    const ECHO_METHOD_PATH: &str = "/test.Service/Echo";

    /// A test server that responds with the request's own message and metadata.
    struct EchoServer;

    impl tonic::codegen::Service<http::Request<tonic::body::Body>> for EchoServer {
        type Response = http::Response<tonic::body::Body>;
        type Error = Infallible;
        type Future = HttpResponseFuture;

        fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
            Poll::Ready(Ok(()))
        }

        fn call(&mut self, request: http::Request<tonic::body::Body>) -> HttpResponseFuture {
            let settings = ServerSettings {
                accepted_compression: EnabledCompressionEncodings::default(),
                sent_compression: EnabledCompressionEncodings::default(),
                request_bytes_max: Some(100),
                response_bytes_max: None,
            };
            serve(settings, request, &Arc::new(()), |(), request: Request<FailoverLossRequest>| {
                let (metadata, extensions, message) = request.into_parts();
                Box::pin(async { Ok(Response::from_parts(metadata, message, extensions)) })
            })
        }
    }

    async fn echo<Out: Message + Default>(message: impl Message + 'static) -> Result<Out, Code> {
        let response = call(&mut Grpc::new(EchoServer), ECHO_METHOD_PATH, Request::new(message)).await;
        response.map(Response::into_inner).map_err(|status| status.code())
    }

    #[tokio::test]
    async fn standard_tonic_client_round_trips_message_and_metadata() {
        for from in ["", "position"] {
            let message = FailoverLossRequest { from: from.to_owned() };
            let mut request = Request::new(message.clone());
            request.metadata_mut().insert("key", "value".parse().unwrap());
            let (path, codec) =
                (PathAndQuery::from_static(ECHO_METHOD_PATH), tonic_prost::ProstCodec::default());
            let response: Response<FailoverLossRequest> =
                Grpc::new(EchoServer).unary(request, path, codec).await.unwrap();
            assert_eq!(response.metadata().get("key").unwrap(), "value");
            assert_eq!(response.into_inner(), message);
            assert_eq!(echo(message.clone()).await, Ok(message));
        }
    }

    #[tokio::test]
    async fn malformed_and_oversized_messages_are_rejected() {
        // Prost encodes a `u64` as a message whose first field is a number, and a `String` as one whose first field is
        // text, so neither decodes as the other.
        assert_eq!(echo::<String>(7_u64).await, Err(Code::Internal));
        assert_eq!(echo::<u64>("text".to_owned()).await, Err(Code::Internal));
        assert_eq!(echo::<String>("x".repeat(100)).await, Err(Code::OutOfRange));
    }
}
