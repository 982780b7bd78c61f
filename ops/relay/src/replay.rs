//! `fen relay replay`: resends events to a webhook, with one attempt each, while the relay may keep running.

use crate::arguments::ReplayArguments;
use crate::cluster::connect;
use crate::config::{RelayConfig, WebhookConfig};
use crate::error::RelayError;
use crate::event::RelayEvent;
use crate::feed::{self, EventReader};
use crate::state::StateDir;
use crate::status::StatusRegistry;
use crate::webhook::{DeadLetters, WebhookEndpoint};
use std::io;

/// Resends the dead-lettered events, or all events after a position.
pub(crate) async fn replay_events(
    config: &RelayConfig,
    replay: &ReplayArguments,
) -> Result<String, RelayError> {
    let webhook = config.webhook.iter().find(|webhook| webhook.name == replay.webhook).ok_or_else(|| {
        let names: Vec<&str> = config.webhook.iter().map(|webhook| webhook.name.as_str()).collect();
        RelayError::usage(format!("--webhook: there is no '{}', only {}", replay.webhook, names.join(", ")))
    })?;
    let endpoint = WebhookEndpoint::new(webhook)?;
    let sent = if let Some(position) = &replay.from {
        replay_from_position(config, webhook, &endpoint, position).await?
    } else {
        let dir = StateDir::open(&config.state_directory)?.webhook_dir(&webhook.name)?;
        replay_dead_letters(&dir, &endpoint).await?
    };
    Ok(format!("{sent} events were resent and accepted\n"))
}

async fn send(endpoint: &WebhookEndpoint, event: &RelayEvent, sent: u64) -> Result<(), RelayError> {
    endpoint.send(event).await.map_err(|error| {
        RelayError::rejected(format!(
            "event {} was not accepted: {}; {sent} earlier events were delivered",
            event.id, error.reason
        ))
    })
}

async fn replay_dead_letters(dir: &std::path::Path, endpoint: &WebhookEndpoint) -> Result<u64, RelayError> {
    let io_error = |error: io::Error| RelayError::unreachable(format!("{}: {error}", dir.display()));
    let events = DeadLetters::open(dir).map_err(io_error)?;
    let mut sent = 0;
    for id in events.list_event_ids().map_err(io_error)? {
        send(endpoint, &events.get(&id).map_err(io_error)?, sent).await?;
        events.remove(&id).map_err(io_error)?;
        sent += 1;
    }
    Ok(sent)
}

async fn replay_from_position(
    config: &RelayConfig,
    webhook: &WebhookConfig,
    endpoint: &WebhookEndpoint,
    position: &str,
) -> Result<u64, RelayError> {
    let (client, source) = connect(config).await?;
    let mut pages = client.feed(feed::build_feed_request(&webhook.events, position, false));
    let status = StatusRegistry::default().register_target(&webhook.name);
    let mut reader = EventReader::new(config, &client, &source, &webhook.events, status);
    let mut sent = 0;
    while let Some(page) = pages.next_page().await? {
        for event in reader.convert_feed_page(page).await.events {
            send(endpoint, &event, sent).await?;
            sent += 1;
        }
    }
    Ok(sent)
}
