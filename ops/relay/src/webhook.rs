//! Webhooks: each endpoint has its own way through the feed, so that a dead one holds up nobody else.
//!
//! An event that is not taken is tried again after pauses that grow; after the last try it is set aside in a file, and the next ones go on.

mod endpoint;
mod dead_letters;
mod window;

pub(crate) use endpoint::Endpoint;
pub(crate) use dead_letters::DeadLetters;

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
/// The position is kept so often at most: what came after it is sent again after a crash.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);

/// What it takes to deliver to one endpoint.
pub(crate) struct Webhook {
    pub(crate) config: WebhookConfig,
    pub(crate) endpoint: Endpoint,
    /// Its own folder in the relay's.
    pub(crate) dir: PathBuf,
    pub(crate) dead_letters: DeadLetters,
    pub(crate) status: Arc<TargetStatus>,
}

/// Which position is kept, and when it was.
struct SavedPosition {
    text: String,
    saved_at: Instant,
}

impl Webhook {
    /// Delivers what comes, until it is told to stop.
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
                    // What it was to send is sent again from the position that is kept.
                    Err(error) => {
                        tracing::error!(to = webhook.config.name, %error, "a delivery broke off");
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
                self.status.set_target_error(Some(format!("its position cannot be kept: {error}")));
                return;
            }
            saved.text.clone_from(&position);
        }
        saved.saved_at = Instant::now();
        self.status.record_position(&position, had_all_at);
        // Another process may have sent them again.
        self.status.set_dead_lettered(self.dead_letters.count());
    }

    /// Sends an event until it is taken or set aside.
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
            self.status.set_target_error(Some(format!("an event cannot be set aside: {error}")));
            tokio::time::sleep(backoff_max).await;
        }
        tracing::error!(to = self.config.name, event = event.id, reason, "an event is set aside");
        self.status.set_dead_lettered(self.dead_letters.count());
    }
}
