//! Webhook delivery. Each endpoint has its own position in the feed, so a dead endpoint does not block the
//! others.
//!
//! An event that is not accepted is retried with exponential backoff. After the last attempt it is
//! dead-lettered to a file, and delivery continues with the next events.

mod dead_letters;
mod endpoint;
mod window;

pub(crate) use dead_letters::DeadLetters;
pub(crate) use endpoint::Endpoint;

use crate::config::WebhookConfig;
use crate::event::RelayEvent;
use crate::feed::EventPage;
use crate::state::write_position;
use crate::status::TargetStatus;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use window::{DeliveryPosition, DeliveryWindow};

const BACKOFF_INITIAL: Duration = Duration::from_secs(1);
/// Minimum interval between position writes. Events after the saved position are redelivered after a crash.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);

/// The state needed to deliver to one endpoint.
pub(crate) struct Webhook {
    pub(crate) config: WebhookConfig,
    pub(crate) endpoint: Endpoint,
    /// The webhook's subdirectory of the relay's state directory.
    pub(crate) dir: PathBuf,
    pub(crate) dead_letters: DeadLetters,
    pub(crate) status: Arc<TargetStatus>,
}

/// The last saved position and the time of saving.
struct SavedPosition {
    text: String,
    saved_at: Instant,
}

impl Webhook {
    /// Delivers incoming pages until it is stopped.
    pub(crate) async fn run(self, mut pages: mpsc::Receiver<EventPage>, mut stop: watch::Receiver<bool>) {
        let webhook = Arc::new(self);
        let (mut window, mut tasks) = (DeliveryWindow::default(), JoinSet::new());
        let mut saved = SavedPosition { text: String::new(), saved_at: Instant::now() };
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
            while tasks.len() < webhook.config.parallel
                && let Some((page, event)) = window.next()
            {
                let webhook = webhook.clone();
                tasks.spawn(async move {
                    webhook.deliver(&event).await;
                    page
                });
            }
            reached = window.advance().or(reached);
            if saved.saved_at.elapsed() >= SAVE_INTERVAL {
                webhook.save_position(reached.take(), &mut saved);
            }
        }
        webhook.save_position(window.advance().or(reached), &mut saved);
    }

    fn save_position(&self, reached: Option<DeliveryPosition>, saved: &mut SavedPosition) {
        let Some(DeliveryPosition { position, caught_up_at: had_all_at }) = reached else { return };
        if position != saved.text {
            if let Err(error) = write_position(&self.dir, &position) {
                self.status.set_target_error(Some(format!("cannot save the webhook's position: {error}")));
                return;
            }
            saved.text.clone_from(&position);
        }
        saved.saved_at = Instant::now();
        self.status.record_position(&position, had_all_at);
        // Another process may have replayed the dead-lettered events.
        self.status.set_dead_lettered(self.dead_letters.count());
    }

    /// Sends an event until it is accepted or dead-lettered.
    async fn deliver(&self, event: &RelayEvent) {
        let backoff_max = Duration::from_secs(self.config.pause_seconds_max);
        let (mut backoff, mut attempts) = (BACKOFF_INITIAL, 0);
        let reason = loop {
            let Err(failure) = self.endpoint.send(event).await else {
                return self.status.record_delivered(1);
            };
            attempts += 1;
            self.status.record_failure(failure.reason.clone());
            if attempts >= self.config.tries {
                break failure.reason;
            }
            tokio::time::sleep(backoff.max(failure.retry_delay.unwrap_or_default()).min(backoff_max)).await;
            backoff = (backoff * 2).min(backoff_max);
        };
        while let Err(error) = self.dead_letters.put(event, &reason) {
            self.status.set_target_error(Some(format!("cannot dead-letter an event: {error}")));
            tokio::time::sleep(backoff_max).await;
        }
        tracing::error!(to = self.config.name, event = event.id, reason, "event dead-lettered");
        self.status.set_dead_lettered(self.dead_letters.count());
    }
}
