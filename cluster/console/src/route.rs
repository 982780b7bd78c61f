//! Type-erased routes. Without erasure, the entire request pipeline would be compiled separately for each
//! handler.

use crate::session::ConsoleState;
use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use axum::routing::{self, MethodRouter};
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// A type-erased handler.
#[derive(Clone)]
struct TypeErasedHandler(Arc<dyn Fn(Request, ConsoleState) -> BoxFuture<'static, Response> + Send + Sync>);

impl Handler<(), ConsoleState> for TypeErasedHandler {
    type Future = BoxFuture<'static, Response>;

    fn call(self, request: Request, site: ConsoleState) -> Self::Future {
        (self.0)(request, site)
    }
}

fn erase_handler_type<T>(
    handler: impl Handler<T, ConsoleState, Future = BoxFuture<'static, Response>>,
) -> TypeErasedHandler {
    TypeErasedHandler(Arc::new(move |request, site| handler.clone().call(request, site)))
}

/// Creates a GET route for a page.
pub(crate) fn get<T>(
    handler: impl Handler<T, ConsoleState, Future = BoxFuture<'static, Response>>,
) -> MethodRouter<ConsoleState> {
    routing::get(erase_handler_type(handler))
}

/// Creates a POST route for a form.
pub(crate) fn post<T>(
    handler: impl Handler<T, ConsoleState, Future = BoxFuture<'static, Response>>,
) -> MethodRouter<ConsoleState> {
    routing::post(erase_handler_type(handler))
}
