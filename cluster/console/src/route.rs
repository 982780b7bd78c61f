//! Routes that do not know the types of their handlers: all that lies between a request and a page would be compiled for each of them
//! otherwise.

use crate::session::Site;
use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use axum::routing::{self, MethodRouter};
use futures_util::future::BoxFuture;
use std::sync::Arc;

/// A handler without its type.
#[derive(Clone)]
struct ErasedHandler(Arc<dyn Fn(Request, Site) -> BoxFuture<'static, Response> + Send + Sync>);

impl Handler<(), Site> for ErasedHandler {
    type Future = BoxFuture<'static, Response>;

    fn call(self, request: Request, site: Site) -> Self::Future {
        (self.0)(request, site)
    }
}

fn erase<T>(handler: impl Handler<T, Site, Future = BoxFuture<'static, Response>>) -> ErasedHandler {
    ErasedHandler(Arc::new(move |request, site| handler.clone().call(request, site)))
}

/// A page.
pub(crate) fn get<T>(
    handler: impl Handler<T, Site, Future = BoxFuture<'static, Response>>,
) -> MethodRouter<Site> {
    routing::get(erase(handler))
}

/// What a form is sent to.
pub(crate) fn post<T>(
    handler: impl Handler<T, Site, Future = BoxFuture<'static, Response>>,
) -> MethodRouter<Site> {
    routing::post(erase(handler))
}
