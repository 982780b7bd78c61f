//! `fen cluster init`: forms a cluster from running nodes, and appoints its first administrator.

use super::read_node_entry;
use crate::connect::{FIRST_RESPONSE_TIMEOUT, block_on};
use crate::exit::{Exit, Failure, print_json, print_text};
use crate::print::plural;
use clap::Args;
use fen_access::Principal;
use fen_api::{Client, ClientError, ClientOptions, wire};
use fen_cluster::Config;
use serde_json::json;
use std::path::PathBuf;

/// Create a cluster from running nodes, and appoint its first administrator. Safe to repeat.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster init --shards 1 node-1.toml node-2.toml node-3.toml

With five nodes and --replicas 5, each shard survives the loss of any two nodes, such as one site in a 2-2-1 layout over three sites.")]
pub(super) struct InitClusterArguments {
    /// How many shards. More can be added later.
    #[arg(long, default_value_t = 1)]
    shards: u32,
    /// The replication factor, 3 or 5. A cluster with fewer nodes uses all of them.
    #[arg(long, default_value_t = 3)]
    replicas: u32,
    /// Who may do everything, until `fen access close` [default: service/operator, the certificate `operator` of `fen cluster prepare`].
    #[arg(long, value_name = "NAME")]
    administrator: Option<Principal>,
    /// The configuration files of all nodes. The first one's certificates are used to connect.
    #[arg(value_name = "CONFIG", required = true)]
    configs: Vec<PathBuf>,
}

/// Runs the command.
pub(super) fn run(options: &InitClusterArguments, json: bool) -> Result<Exit, Failure> {
    let configs = super::read_configs(&options.configs)?;
    let first = configs.first().ok_or_else(|| Failure::usage("no node configuration was specified"))?;
    let (nodes, shards) = (configs.len(), options.shards);
    let request = wire::InitClusterRequest {
        nodes: options.configs.iter().map(|file| read_node_entry(file)).collect::<Result<_, _>>()?,
        zones: configs.iter().map(|config| config.zone.clone().unwrap_or_default()).collect(),
        shards,
        replicas: options.replicas,
        administrator: options.administrator.as_ref().map_or_default(Principal::to_string),
    };
    let administrator = Some(block_on(send(first, request))?.administrator).filter(|name| !name.is_empty());
    if json {
        return print_json(&json!({"nodes": nodes, "shards": shards, "administrator": administrator}));
    }
    let appointed = administrator.map_or_default(|name| {
        format!("{name} is its administrator; everyone else needs a role from `fen access grant`\n")
    });
    print_text(&format!(
        "the cluster is initialised: {nodes} {}, {shards} {}\n{appointed}",
        plural(u64::try_from(nodes).unwrap_or(u64::MAX), "node", "nodes"),
        plural(u64::from(shards), "shard", "shards")
    ))
}

/// Sends the request to the first node, with that node's own certificate.
async fn send(first: &Config, request: wire::InitClusterRequest) -> Result<wire::InitClusterReply, Failure> {
    let certificates = first.read_pem_credentials().map_err(Failure::usage)?;
    let security = certificates.map(|pem| pem.client_security());
    let options = ClientOptions { security, ..ClientOptions::default() };
    // Try both the advertised address and the listen address: a published port may be unreachable from the
    // node's own machine.
    let listen_address = Some(first.client_address).filter(|address| !address.ip().is_unspecified());
    let listen_address = listen_address.map(|address| address.to_string());
    let mut addresses: Vec<String> =
        request.nodes.iter().take(1).map(|node| node.client_address.clone()).chain(listen_address).collect();
    addresses.dedup();
    let probe = Client::new(&addresses, options.clone())?.with_first_contact_timeout(FIRST_RESPONSE_TIMEOUT);
    if let Err(error @ ClientError::Unreachable { .. }) = probe.status().await {
        eprintln!(
            "fen: {error}. The node may still be starting: waiting up to {} s more",
            options.patience.as_secs()
        );
    }
    let client = Client::new(&addresses, options)?;
    client.init_with(request).await.map_err(Failure::from)
}
