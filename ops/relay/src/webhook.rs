//! Webhook delivery. Each endpoint has its own position in the feed, so a dead endpoint does not block the
//! others.
//!
//! An event that is not accepted is retried with exponential backoff. After the last attempt it is
//! dead-lettered to a file, and delivery continues with the next events. An endpoint can also slow down or
//! disable its delivery; see [`pacing`].

mod dead_letters;
mod endpoint;
mod pacing;
mod window;

pub(crate) use dead_letters::DeadLetters;
pub(crate) use endpoint::WebhookEndpoint;
pub(crate) use pacing::RequestPacer;

use crate::config::WebhookConfig;
use crate::event::RelayEvent;
use crate::feed::EventPage;
use crate::state::write_position;
use crate::status::TargetStatus;
use hyper::StatusCode;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use window::{DeliveryPosition, DeliveryWindow};

const BACKOFF_INITIAL: Duration = Duration::from_secs(1);
/// Minimum interval between position writes. Events after the saved position are redelivered after a crash.
const POSITION_SAVE_INTERVAL: Duration = Duration::from_secs(1);

/// The status of an endpoint that has returned 410.
const ENDPOINT_DISABLED_MESSAGE: &str =
    "disabled, because the endpoint returned 410 Gone: correct or remove the webhook, then restart the relay";

/// The state needed to deliver to one endpoint.
pub(crate) struct WebhookTarget {
    pub(crate) config: WebhookConfig,
    pub(crate) endpoint: WebhookEndpoint,
    pub(crate) pacing: RequestPacer,
    /// The webhook's subdirectory of the relay's state directory.
    pub(crate) state_dir: PathBuf,
    pub(crate) dead_letters: DeadLetters,
    pub(crate) status: Arc<TargetStatus>,
}

/// The last saved position and the time of saving.
struct SavedPosition {
    position: String,
    saved_at: Instant,
}

impl WebhookTarget {
    /// Delivers incoming pages until it is stopped.
    pub(crate) async fn run(self, mut pages: mpsc::Receiver<EventPage>, mut stop: watch::Receiver<bool>) {
        let webhook = Arc::new(self);
        let (mut window, mut tasks) = (DeliveryWindow::default(), JoinSet::new());
        let mut saved = SavedPosition { position: String::new(), saved_at: Instant::now() };
        let mut reached = None;
        webhook.status.set_dead_lettered(webhook.dead_letters.count());
        loop {
            tokio::select! {
                page = pages.recv(), if window.has_capacity() => match page {
                    Some(page) => window.push_page(page),
                    None => break,
                },
                Some(result) = tasks.join_next() => match result {
                    Ok(page) => window.mark_done(page),
                    // The task's event will be redelivered from the saved position.
                    Err(error) => {
                        tracing::error!(to = webhook.config.name, %error, "a delivery task failed");
                        break;
                    }
                },
                _stop = stop.changed() => break,
            }
            while tasks.len() < webhook.pacing.concurrency_limit()
                && let Some((page, event)) = window.next()
            {
                let webhook = webhook.clone();
                tasks.spawn(async move {
                    webhook.deliver_with_retries(&event).await;
                    page
                });
            }
            reached = window.drain_completed_pages().or(reached);
            if saved.saved_at.elapsed() >= POSITION_SAVE_INTERVAL {
                webhook.save_position(reached.take(), &mut saved);
            }
        }
        webhook.save_position(window.drain_completed_pages().or(reached), &mut saved);
    }

    fn save_position(&self, reached: Option<DeliveryPosition>, saved: &mut SavedPosition) {
        let Some(DeliveryPosition { position, caught_up_at: had_all_at }) = reached else { return };
        if position != saved.position {
            if let Err(error) = write_position(&self.state_dir, &position) {
                self.status.set_target_error(Some(format!("cannot save the webhook's position: {error}")));
                return;
            }
            saved.position.clone_from(&position);
        }
        saved.saved_at = Instant::now();
        self.status.record_position(&position, had_all_at);
        // Another process may have replayed the dead-lettered events.
        self.status.set_dead_lettered(self.dead_letters.count());
    }

    /// Sends an event once. Returns the reason and the delay before the next attempt if it is not accepted.
    async fn attempt_delivery(
        &self,
        event: &RelayEvent,
        backoff: Duration,
    ) -> Result<(), (String, Duration)> {
        let result = self.endpoint.send(event).await;
        let result = result.map_err(|failure| {
            let delay_max = Duration::from_secs(self.config.retry_delay_seconds_max);
            let requested = failure.retry_delay.unwrap_or_default();
            let delay = pacing::retry_delay(backoff, requested, pacing::random_jitter_byte()).min(delay_max);
            let is_overloaded = failure.status.is_some_and(pacing::is_overload);
            if is_overloaded {
                self.pacing.halve_concurrency();
            }
            if is_overloaded || failure.retry_delay.is_some() {
                self.pacing.pause(failure.retry_delay.map_or(delay, |requested| requested.min(delay_max)));
            }
            if failure.status == Some(StatusCode::GONE) {
                self.pacing.disable();
            }
            (failure.reason, delay)
        });
        match &result {
            Ok(()) => {
                self.pacing.increment_concurrency();
                self.status.record_delivered(1);
            }
            Err((reason, _)) => self.status.record_failure(reason.clone()),
        }
        // The responses to requests that were in flight must not hide this.
        if self.pacing.is_disabled() {
            self.status.set_target_error(Some(ENDPOINT_DISABLED_MESSAGE.to_owned()));
        }
        result
    }

    /// Sends an event until it is accepted or dead-lettered. The events of a disabled endpoint stay in flight, so
    /// its position does not advance.
    async fn deliver_with_retries(&self, event: &RelayEvent) {
        let backoff_max = Duration::from_secs(self.config.retry_delay_seconds_max);
        let (mut backoff, mut attempts) = (BACKOFF_INITIAL, 0);
        let reason = loop {
            self.pacing.wait_until_ready().await;
            let Err((reason, delay)) = self.attempt_delivery(event, backoff).await else { return };
            attempts += 1;
            if attempts >= self.config.attempts_max && !self.pacing.is_disabled() {
                break reason;
            }
            tokio::time::sleep(delay).await;
            backoff = backoff.saturating_mul(2).min(backoff_max);
        };
        while let Err(error) = self.dead_letters.put(event, &reason) {
            self.status.set_target_error(Some(format!("cannot dead-letter an event: {error}")));
            tokio::time::sleep(backoff_max).await;
        }
        tracing::error!(to = self.config.name, event = event.id, reason, "event dead-lettered");
        self.status.set_dead_lettered(self.dead_letters.count());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::StatusRegistry;
    use axum::Router;
    use axum::routing::post;
    use std::path::Path;
    use std::task::{Context, Waker};

    /// Returns a webhook with one attempt per event. Its endpoint responds with the status in the event's body.
    async fn test_webhook(dir: &Path, statuses: &StatusRegistry) -> WebhookTarget {
        let respond = |body: String| std::future::ready(body.parse::<StatusCode>().unwrap());
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, secret) = (listener.local_addr().unwrap(), dir.join("secret"));
        tokio::spawn(axum::serve(listener, Router::new().route("/", post(respond))).into_future());
        std::fs::write(&secret, "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap();
        let config = format!(
            "name = 'shop'\nurl = 'http://{address}'\nsecret = '{}'\ntries = 1\nanswer_seconds_max = 600",
            secret.display()
        );
        let config: WebhookConfig = toml::from_str(&config).unwrap();
        WebhookTarget {
            endpoint: WebhookEndpoint::new(&config).unwrap(),
            pacing: RequestPacer::new(config.concurrency_max),
            state_dir: dir.to_owned(),
            dead_letters: DeadLetters::open(dir).unwrap(),
            status: statuses.register_target("shop"),
            config,
        }
    }

    fn sample_event(status: u16) -> RelayEvent {
        RelayEvent {
            id: format!("1-{status}"),
            shard: 1,
            customer: 0,
            timestamp_ns: 0,
            body: status.to_string(),
        }
    }

    fn is_ready(webhook: &WebhookTarget) -> bool {
        std::pin::pin!(webhook.pacing.wait_until_ready())
            .poll(&mut Context::from_waker(Waker::noop()))
            .is_ready()
    }

    #[tokio::test]
    async fn overload_slows_the_whole_endpoint() {
        let (dir, statuses) = (tempfile::tempdir().unwrap(), StatusRegistry::default());
        let (webhook, backoff) = (test_webhook(dir.path(), &statuses).await, Duration::from_mins(10));
        webhook.attempt_delivery(&sample_event(500), backoff).await.unwrap_err();
        assert_eq!((is_ready(&webhook), webhook.pacing.concurrency_limit()), (true, 8));
        webhook.attempt_delivery(&sample_event(429), backoff).await.unwrap_err();
        assert_eq!((is_ready(&webhook), webhook.pacing.concurrency_limit()), (false, 4));
        webhook.attempt_delivery(&sample_event(200), backoff).await.unwrap();
        assert_eq!(webhook.pacing.concurrency_limit(), 5);
    }

    #[tokio::test]
    async fn http_410_disables_the_endpoint_and_loses_no_event() {
        let (dir, statuses) = (tempfile::tempdir().unwrap(), StatusRegistry::default());
        let webhook = Arc::new(test_webhook(dir.path(), &statuses).await);
        let sender = webhook.clone();
        let delivery = tokio::spawn(async move { sender.deliver_with_retries(&sample_event(410)).await });
        while statuses.report().targets[0].failures == 0 {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        assert_eq!(statuses.report().targets[0].error.as_deref(), Some(ENDPOINT_DISABLED_MESSAGE));
        assert!(!is_ready(&webhook) && !delivery.is_finished());
        assert_eq!(webhook.dead_letters.count(), 0);
    }
}
