//! `fen cluster issue` and `revoke`: manage node and client certificates using the cluster's CA directory.

use crate::access::{request, unexpected_reply};
use crate::connect::ClusterArgs;
use crate::exit::{Exit, Failure, file_failure, print_result};
use clap::Args;
use fen_access::request::{AccessControlRequest, AccessReply};
use fen_cluster::certificates::CaDirectory;
use serde_json::json;
use std::path::{Path, PathBuf};

/// Issue certificates for nodes and clients. The first call creates the cluster's certificate authority.
#[derive(Args, Debug)]
#[command(after_help = "Example, on a machine where no node runs:
  fen cluster issue --authority authority node-1.toml node-2.toml node-3.toml --client operator
  scp node-1.toml authority.pem node-1.pem node-1.key backup.key node-1.bank.example:/etc/fen/
  fen cluster status --endpoint node-1.bank.example:7001 --certificates operator

Run it again to renew certificates, and copy the new files over the old ones: nodes reload them without a restart. Keep authority/authority.key
off the nodes: anyone who has it can issue certificates.")]
pub(super) struct IssueCertificateArguments {
    /// The directory with the certificate authority.
    #[arg(long, value_name = "DIR")]
    authority: PathBuf,
    /// How many days the certificates are valid.
    #[arg(long, value_name = "N", default_value_t = fen_net::CERTIFICATE_VALIDITY_DAYS, value_parser = clap::value_parser!(u16).range(1..=3650))]
    days: u16,
    /// Issue a certificate for the program service/NAME, into a directory of this name for --certificates. The name operator is the default administrator.
    #[arg(long, value_name = "NAME", value_delimiter = ',', required_unless_present_any = ["configs", "nodes"])]
    client: Vec<String>,
    /// Issue certificates for these node ids, into the directory `nodes`, for nodes whose configuration is written elsewhere, as in Kubernetes.
    #[arg(long, value_name = "ID", value_delimiter = ',', value_parser = clap::value_parser!(u64).range(1..))]
    nodes: Vec<u64>,
    /// With --nodes: a further host name by which clients reach the nodes.
    #[arg(long, value_name = "NAME", value_delimiter = ',', requires = "nodes")]
    host: Vec<String>,
    /// Configuration files of nodes. The certificates are written to the paths in these files.
    #[arg(value_name = "CONFIG")]
    configs: Vec<PathBuf>,
}

/// Revoke certificates: nodes reject them and close their connections.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen cluster revoke --authority authority payroll/client.pem

With --endpoint the cluster is notified, and all nodes close the affected connections within seconds:
  fen cluster revoke --authority authority payroll/client.pem --endpoint 127.0.0.1:7001 --certificates sun

If this machine cannot reach the cluster, copy authority/revoked.pem to one that can, and run: fen cluster revoke revoked.pem --endpoint ...
Or copy it to every node, to the file that `revoked` names under [security] in the node's configuration.")]
pub(super) struct RevokeCertificateArguments {
    /// The directory with the certificate authority. Without it FILE is a signed revocation list.
    #[arg(long, value_name = "DIR", required_unless_present = "endpoint")]
    authority: Option<PathBuf>,
    /// The certificates to revoke; without --authority signed revocation lists.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// Send the revocation to this cluster: a node's client address, as host:port. Several, separated by commas, are tried in turn.
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    endpoint: Vec<String>,
    /// With --endpoint: the directory with a security officer's client certificate.
    #[arg(long, value_name = "DIR", requires = "endpoint")]
    certificates: Option<PathBuf>,
}

/// Runs `fen cluster issue`.
pub(super) fn run_issue(options: &IssueCertificateArguments, json: bool) -> Result<Exit, Failure> {
    let configs = super::read_configs(&options.configs)?;
    let authority = CaDirectory::open_or_create(&options.authority)?;
    let mut lines = Vec::new();
    if authority.is_newly_generated {
        let dir = options.authority.display();
        lines.push(format!("created a new CA in {dir}; keep {dir}/authority.key off the nodes"));
    }
    for config in &configs {
        authority.issue_node_certificate(config, options.days)?;
        let file = config.security.certificate.as_deref().unwrap_or(&options.authority);
        lines.push(format!("node {}: {}, for {} days", config.node_id, file.display(), options.days));
    }
    for node in &options.nodes {
        let dir = Path::new("nodes");
        let file = authority.issue_node_certificate_to_dir(*node, &options.host, dir, options.days)?;
        lines.push(format!("node {node}: {}, for {} days", file.display(), options.days));
    }
    for name in &options.client {
        let dir = PathBuf::from(name);
        authority.issue_client_certificate(name, &dir, options.days)?;
        lines.push(format!("client {name}: --certificates {name}, for {} days", options.days));
    }
    let nodes: Vec<u64> =
        configs.iter().map(|config| config.node_id).chain(options.nodes.iter().copied()).collect();
    if !nodes.is_empty() {
        lines.push(super::backup_key_notice(&authority.backup_key_path()));
    }
    let output =
        json!({"nodes": nodes, "clients": options.client, "new_authority": authority.is_newly_generated});
    let text = lines.join("\n") + "\n";
    print_result(json, &output, &text)
}

/// Runs `fen cluster revoke`.
pub(super) fn run_revoke(options: &RevokeCertificateArguments, json: bool) -> Result<Exit, Failure> {
    let notifies_cluster = !options.endpoint.is_empty();
    let crls = match &options.authority {
        Some(dir) => {
            let authority = CaDirectory::open(dir)?;
            let cluster_crls = if notifies_cluster { fetch_cluster_crls(options)? } else { String::new() };
            let revoked = options.files.iter().map(|certificate| {
                authority.revoke_and_merge(&cluster_crls, certificate).map_err(Failure::from)
            });
            revoked.collect::<Result<Vec<_>, _>>()?.pop().into_iter().collect()
        }
        None => options.files.clone(),
    };
    let cluster_reply = if notifies_cluster { publish_crls(options, &crls)? } else { String::new() };
    let crl = crls.first().map_or_default(|crl| crl.display().to_string());
    let output = json!({"revoked": options.files.len(), "list": crl, "cluster_told": notifies_cluster});
    let text = if notifies_cluster {
        format!(
            "revoked: {cluster_reply}; connections and console sessions that used these certificates are \
             closed\n"
        )
    } else {
        format!(
            "revoked in {crl}. No node has been notified yet: run fen cluster revoke {crl} \
             --endpoint ... to notify them all, or copy the file to the path that security.revoked \
             names in each node's configuration\n"
        )
    };
    print_result(json, &output, &text)
}

/// Fetches the revocation lists that the cluster uses, since the CA directory may be missing some entries.
fn fetch_cluster_crls(options: &RevokeCertificateArguments) -> Result<String, Failure> {
    let connection = ClusterArgs::new(options.endpoint.clone(), options.certificates.clone());
    let reply = request(&connection, &AccessControlRequest::GetRevocationLists)?;
    let AccessReply::RevocationLists { lists } = reply else { return Err(unexpected_reply()) };
    Ok(lists)
}

/// Distributes revocation lists to all nodes through the cluster directory, and returns a message listing the
/// nodes that enforce them so far.
fn publish_crls(options: &RevokeCertificateArguments, crls: &[PathBuf]) -> Result<String, Failure> {
    let read = |crl: &PathBuf| std::fs::read_to_string(crl).map_err(file_failure(crl));
    let crls = crls.iter().map(read).collect::<Result<Vec<_>, _>>()?.join("\n");
    let connection = ClusterArgs::new(options.endpoint.clone(), options.certificates.clone());
    let reply = request(&connection, &AccessControlRequest::RevokeCertificates { lists: crls })?;
    let AccessReply::Done { text } = reply else { return Err(unexpected_reply()) };
    Ok(text)
}
