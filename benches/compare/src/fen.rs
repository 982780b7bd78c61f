//! Fen's side of the rows of PostgreSQL: three node processes with default settings.
//!
//! Without TLS, transfers are posted as packed records over HTTP, as the libraries for Python, Node.js, Java and Go post
//! them. Everything else goes through the Rust client.

use crate::Arguments;
use crate::error::{CompareResult, Error};
use crate::load::{Connection, Load, runtime};
use crate::report::Measurement;
use crate::rows::Requests;
use fen_api::{Client, LEADER_ADDRESS_METADATA_KEY};
use fen_ledger::{CreateTransferStatus, Transfer};
use fen_loadgen::LoadError;
use fen_loadgen::deployment::{Deployment, RunEnvironment};
use fen_loadgen::plan::LedgerHosting;
use fen_loadgen::scale::online::{ShardCommand, execute_shard_command};
use fen_loadgen::scenario::{BenchmarkPlan, Scenario};
use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use zerocopy::IntoBytes as _;

/// The size of a packed result, and the offset of its status.
const RESULT_BYTES: usize = 16;
const STATUS_OFFSET: usize = 8;

struct FenConnection {
    client: Client,
    /// The node that gets the next transfers. Absent with TLS.
    address: Option<String>,
    stream: Option<BufReader<TcpStream>>,
}

impl FenConnection {
    async fn post_records(&mut self, address: &str, transfers: &[Transfer]) -> CompareResult<bool> {
        let mut stream = if let Some(stream) = self.stream.take() {
            stream
        } else {
            let stream = TcpStream::connect(address).await?;
            stream.set_nodelay(true)?;
            BufReader::new(stream)
        };
        let head = format!(
            "POST /v1/records/transfers HTTP/1.1\r\nhost: {address}\r\ncontent-type: application/octet-stream\r\ncontent-length: {}\r\n\r\n",
            size_of_val(transfers)
        );
        stream.write_all(&[head.as_bytes(), transfers.as_bytes()].concat()).await?;
        let mut head = String::new();
        while stream.read_line(&mut head).await? > "\r\n".len() {}
        if !head.starts_with("HTTP/1.1 200") {
            return Err(Error::Startup(format!("Fen responded with {head}")));
        }
        let mut results = vec![0; transfers.len() * RESULT_BYTES];
        stream.read_exact(&mut results).await?;
        match head.lines().find_map(|line| line.strip_prefix(LEADER_ADDRESS_METADATA_KEY)?.strip_prefix(": "))
        {
            Some(leader) if leader != address => self.address = Some(leader.to_owned()),
            Some(_) | None => self.stream = Some(stream),
        }
        let created = CreateTransferStatus::Created.number().to_le_bytes();
        Ok(results.chunks(RESULT_BYTES).all(|result| result[STATUS_OFFSET..].starts_with(&created)))
    }
}

impl Connection for FenConnection {
    async fn execute(&mut self, request: &ShardCommand) -> CompareResult<bool> {
        if let (ShardCommand::CreateTransfers(transfers), Some(address)) = (request, self.address.clone()) {
            return self.post_records(&address, transfers).await;
        }
        Ok(Box::pin(execute_shard_command(&self.client, request)).await?.1.is_empty())
    }
}

/// Starts a cluster, measures it with each number of connections, and verifies its books.
pub(crate) fn measure(
    program: &Path,
    requests: Requests,
    connection_counts: &[u32],
    arguments: &Arguments,
) -> CompareResult<Vec<Measurement>> {
    let hosting = if requests.is_secured { LedgerHosting::TlsServers } else { LedgerHosting::Servers };
    let plan = BenchmarkPlan {
        replicas: 3,
        shards: requests.shards,
        hosting,
        ..BenchmarkPlan::for_scenario(Scenario::Transfers)
    };
    let deployment = Deployment::open(&plan, RunEnvironment { fen_binary: program, external_cluster: None })?;
    let Deployment::LocalNodes { processes, .. } = &deployment else {
        unreachable!("the plan has three servers")
    };
    let (nodes, mut load) = (processes.lock(), Load::new(requests, arguments));
    load.generator.prepare(deployment.target())?;
    let mut endpoints = nodes.endpoints();
    // The connections start at different nodes, as behind a load balancer.
    let mut connect = |_| -> CompareResult<FenConnection> {
        endpoints.rotate_left(1);
        let client = nodes.client_for_endpoints(&endpoints).map_err(LoadError::from)?;
        Ok(FenConnection {
            client,
            address: (!requests.is_secured).then(|| endpoints[0].clone()),
            stream: None,
        })
    };
    let measurements = runtime()?.block_on(async {
        nodes
            .spread_replicas_and_leaders(requests.shards, Duration::from_mins(1))
            .await
            .map_err(LoadError::from)?;
        load.set_up(&mut connect(0)?).await?;
        let mut measurements = Vec::new();
        for count in connection_counts {
            let mut connections = (0..*count).map(&mut connect).collect::<CompareResult<Vec<_>>>()?;
            measurements.push(load.measure(&mut connections, || nodes.process_ids()).await?);
        }
        Ok::<_, Error>(measurements)
    })?;
    match &load.books.find_mismatches(deployment.target())?[..] {
        [] => Ok(measurements),
        errors => Err(Error::Verification(format!("Fen's books are wrong: {}", errors.join("; ")))),
    }
}
