//! The arguments of `fen relay`. This file is compiled into both `fen-relay` and `fen`, which uses it for its
//! help and manual.

use clap::{Args, Subcommand};
use std::path::PathBuf;

/// Deliver events to webhooks and Apache Kafka.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen relay --config relay.toml                            deliver, until it is told to stop
  fen relay status --config relay.toml                     how far each target is
  fen relay replay --webhook shop --config relay.toml      send what was set aside again

docs/events.md explains the configuration, and ops/examples/relay.toml is one.")]
pub(crate) struct RelayArguments {
    #[command(subcommand)]
    pub(crate) task: Option<Task>,
    /// The configuration.
    #[arg(long, global = true, value_name = "FILE", default_value = "/etc/fen/relay.toml")]
    pub(crate) config: PathBuf,
}

#[derive(Subcommand, Debug)]
pub(crate) enum Task {
    Status(StatusArguments),
    Replay(ReplayArguments),
}

/// Show how far each target is, as the running relay says it.
#[derive(Args, Debug)]
pub(crate) struct StatusArguments {}

/// Send events to a webhook again: those that were set aside, or all since a position.
#[derive(Args, Debug)]
#[command(after_help = "The relay may run meanwhile. Each event has the id that it had the first time.")]
pub(crate) struct ReplayArguments {
    /// The webhook's name.
    #[arg(long, value_name = "NAME")]
    pub(crate) webhook: String,
    /// Send all events after this position: the `position` of an event, or `beginning`.
    #[arg(long, value_name = "POSITION")]
    pub(crate) from: Option<String>,
}
