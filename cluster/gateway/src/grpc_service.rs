//! Macros that implement the gateway's gRPC services.

/// Implements a service trait that was declared with `async_trait`. Associated types come first.
///
/// That attribute adds lifetime bounds to each method. The compiler does not cache proofs that are made under
/// such bounds, so every method would prove again that the whole node is `Send` and `Sync`, which takes a fifth
/// of the time to check this crate. Here each body is compiled in a method without bounds.
macro_rules! async_service {
    (impl $service:ident for $server:ident {
        $(type $name:ident = $type:ty;)*
        $($(#[$attribute:meta])*
        async fn $method:ident(&$this:ident, $request:ident: $request_type:ty $(,)?) -> $reply:ty $body:block)*
    }) => {
        impl $service for $server {
            $(type $name = $type;)*

            $($(#[$attribute])*
            fn $method<'server, 'call>(
                &'server self,
                request: $request_type,
            ) -> futures_util::future::BoxFuture<'call, $reply>
            where
                'server: 'call,
                Self: 'call,
            {
                trait Handler: $service {
                    fn handle(&self, request: $request_type) -> futures_util::future::BoxFuture<'_, $reply>;
                }
                impl Handler for $server {
                    fn handle(&$this, $request: $request_type) -> futures_util::future::BoxFuture<'_, $reply> {
                        Box::pin(async move {
                            let reply: $reply = $body;
                            reply
                        })
                    }
                }
                Handler::handle(self, request)
            })*
        }
    };
}

/// Implements a gRPC service: first the calls that the gateway serves directly, one per line, then the other
/// methods in full.
macro_rules! service {
    ($service:ident {$(
        $method:ident($request_type:ident) -> $reply:ident:
            |$gateway:ident, $message:ident, $call:ident| $response:expr $(, as $form:path)?;
    )*} $($others:tt)*) => {
        async_service! { impl $service for Gateway {
            $($others)*

            $(async fn $method(
                &self,
                request: Request<wire::$request_type>,
            ) -> Result<Response<wire::$reply>, Status> {
                let ($gateway, $call) = (self, &CallContext::from_metadata(request.metadata()));
                let $message = request.into_inner();
                let response = $response.await.map_err(to_grpc_status)?;
                $(let response = $form(&response);)?
                Ok(Self::build_read_response(response, $call))
            })*
        } }
    };
}
