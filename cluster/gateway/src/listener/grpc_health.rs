//! The standard gRPC health service, for generic load balancers and monitors. It reports the same status as
//! `/readyz`.

use fen_api::wire::{batches_server, cluster_server, history_server, ledger_server};
use fen_node::{NodeContext, readiness};
use futures_util::stream::{self, BoxStream, StreamExt as _};
use std::sync::Arc;
use std::time::Duration;
use tonic::{Request, Response, Status};
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_server::Health;
use tonic_health::pb::{HealthCheckRequest, HealthCheckResponse};

/// Poll interval. A watching client is notified of a change within this time.
const HEALTH_WATCH_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The service names that can be checked. The empty name refers to the node as a whole.
const HEALTH_CHECK_SERVICE_NAMES: [&str; 5] = [
    "",
    ledger_server::SERVICE_NAME,
    history_server::SERVICE_NAME,
    batches_server::SERVICE_NAME,
    cluster_server::SERVICE_NAME,
];

/// The gRPC health service. See the module documentation.
pub(super) struct HealthService(pub(super) Arc<NodeContext>);

async fn serving_status(context: &NodeContext) -> i32 {
    let is_ready = readiness::not_ready_reasons(context).await.is_empty();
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
        if !HEALTH_CHECK_SERVICE_NAMES.contains(&service.as_str()) {
            return Err(Status::not_found(format!("unknown service '{service}'")));
        }
        Ok(Response::new(HealthCheckResponse { status: serving_status(&self.0).await }))
    }

    async fn watch(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let service = request.into_inner().service;
        if !HEALTH_CHECK_SERVICE_NAMES.contains(&service.as_str()) {
            // The protocol requires the stream to stay open, since the service may be added later.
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
                tokio::time::sleep(HEALTH_WATCH_POLL_INTERVAL).await;
            }
        });
        Ok(Response::new(changes.boxed()))
    }
}
