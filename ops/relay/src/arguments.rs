//! The arguments of `fen relay`. This file is compiled into both `fen-relay` and `fen`, which uses it for its
//! help and manual.

use clap::{Args, Subcommand};
use std::path::PathBuf;

/// Deliver events to webhooks and Apache Kafka.
#[derive(Args, Debug)]
#[command(after_help = "Examples:
  fen relay --config relay.toml                            deliver events until stopped
  fen relay status --config relay.toml                     show each target's progress
  fen relay replay --webhook shop --config relay.toml      resend dead-lettered events

docs/events.md describes the configuration; ops/examples/relay.toml is an example.")]
pub(crate) struct RelayArguments {
    #[command(subcommand)]
    pub(crate) task: Option<RelaySubcommand>,
    /// The configuration.
    #[arg(long, global = true, value_name = "FILE", default_value = "/etc/fen/relay.toml")]
    pub(crate) config: PathBuf,
}

#[derive(Subcommand, Debug)]
pub(crate) enum RelaySubcommand {
    Status(StatusArguments),
    Replay(ReplayArguments),
}

/// Show each target's progress, as reported by the running relay.
#[derive(Args, Debug)]
pub(crate) struct StatusArguments {}

/// Send events to a webhook again: its dead letters, or all since a position.
#[derive(Args, Debug)]
#[command(after_help = "The relay can keep running during a replay. Each event keeps its original id.")]
pub(crate) struct ReplayArguments {
    /// The webhook's name.
    #[arg(long, value_name = "NAME")]
    pub(crate) webhook: String,
    /// Send all events after this position: the `position` of an event, or `beginning`.
    #[arg(long, value_name = "POSITION")]
    pub(crate) from: Option<String>,
}
