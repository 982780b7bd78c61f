//! gRPC's standard health service, for load balancers and watchers that know nothing of Fen: the answer is that of `/readyz`.

use crate::node::{NodeContext, readiness};
use fen_api::wire::{batches_server, cluster_server, history_server, ledger_server};
use futures_util::stream::{self, BoxStream, StreamExt as _};
use std::sync::Arc;
use std::time::Duration;
use tonic::{Request, Response, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_server::Health;
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};

/// A client that watches hears of a change within this.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// What can be asked for; the empty name is the node as a whole.
const SERVICES: [&str; 5] = [
    "",
    ledger_server::SERVICE_NAME,
    history_server::SERVICE_NAME,
    batches_server::SERVICE_NAME,
    cluster_server::SERVICE_NAME,
];

/// See the module.
pub(super) struct HealthService(pub(super) Arc<NodeContext>);

async fn serving_status(context: &NodeContext) -> i32 {
    let is_ready = readiness::not_ready(context).await.is_empty();
    (if is_ready { ServingStatus::Serving } else { ServingStatus::NotServing }).into()
}

#[tonic::async_trait]
impl Health for HealthService {
    type WatchStream = BoxStream<'static, Result<HealthCheckResponse, Status>>;

    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        let service = request.into_inner().service;
        if !SERVICES.contains(&service.as_str()) {
            return Err(Status::not_found(format!("there is no service '{service}'")));
        }
        Ok(Response::new(HealthCheckResponse { status: serving_status(&self.0).await }))
    }

    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let service = request.into_inner().service;
        if !SERVICES.contains(&service.as_str()) {
            // It may come with a later release: so the protocol has it.
            let unknown = HealthCheckResponse { status: ServingStatus::ServiceUnknown.into() };
            let waiting = stream::once(std::future::ready(Ok(unknown))).chain(stream::pending());
            return Ok(Response::new(waiting.boxed()));
        }
        let changes = stream::unfold((self.0.clone(), None), |(context, last_sent)| async move {
            loop {
                let status = serving_status(&context).await;
                if last_sent != Some(status) {
                    return Some((Ok(HealthCheckResponse { status }), (context, Some(status))));
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        });
        Ok(Response::new(changes.boxed()))
    }
}
