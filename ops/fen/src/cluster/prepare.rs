//! `fen cluster prepare`: generates the configurations and certificates of a new cluster, one directory per
//! machine.

use crate::exit::{Exit, Failure, file_failure, print_result};
use clap::Args;
use fen_cluster::Config;
use fen_cluster::certificates::CaDirectory;
use fen_cluster::config::BACKUP_KEY_FILE_NAME;
use serde_json::json;
use std::net::IpAddr;
use std::path::PathBuf;

/// The configuration template for every node. Packages ship it as an example.
const NODE_CONFIG_TEMPLATE: &str = include_str!("../../../deploy/node.toml");
/// The template's placeholders for the machine's address and the cluster id.
const ADDRESS_PLACEHOLDER: &str = "10.0.0.1";
const CLUSTER_ID_PLACEHOLDER: &str = "00000000000000000000000000000000";
/// The template's data directory, and its settings that are commented out.
const DATA_PLACEHOLDER: &str = "\"/var/lib/fen\"";
const ARCHIVE_PLACEHOLDER: &str = "# [archive]\n# directory = \"/mnt/archive/fen\"";
const BACKUP_PLACEHOLDER: &str = "# [backup]\n# directory = \"/backup/fen\"";
const ZONE_PLACEHOLDER: &str = "# zone = \"rack-1\"";

/// Write the configurations and certificates of a new cluster: one directory for each machine.
#[derive(Args, Debug)]
#[command(after_help = "Example, on a machine where no node runs:
  fen cluster prepare bank 10.0.0.1 10.0.0.2 10.0.0.3 --zones a,b,c --archive s3://bank/logs --backups s3://bank/backups
  for n in 1 2 3; do scp bank/node-$n/* 10.0.0.$n:/etc/fen/; done
  for n in 1 2 3; do ssh 10.0.0.$n systemctl enable --now fen; done
  fen cluster init bank/node-*/node.toml
  fen cluster status --endpoint 10.0.0.1:7001 --certificates bank/operator

bank/operator is the administrator's certificate. Keep it and bank/authority off the nodes: anyone who has the CA's key can issue certificates.")]
pub(super) struct PrepareClusterArguments {
    /// A directory that does not exist yet.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// The machines' addresses or names, as the other machines and clients reach them.
    #[arg(value_name = "HOST", required = true)]
    hosts: Vec<String>,
    /// The nodes' data directory. Under systemd, another one needs `ReadWritePaths=` in the unit.
    #[arg(long, value_name = "DIR", default_value = "/var/lib/fen")]
    data_dir: String,
    /// Enable the log archive, in a directory that all nodes share or at an s3:// URL.
    #[arg(long, value_name = "FOLDER")]
    archive: Option<String>,
    /// Schedule backups and trial restores, in a directory that all nodes share or at an s3:// URL.
    #[arg(long, value_name = "FOLDER")]
    backups: Option<String>,
    /// The failure domain of each machine, in the same order and separated by commas.
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    zones: Vec<String>,
}

/// Runs the command.
pub(super) fn prepare_cluster(options: &PrepareClusterArguments, json: bool) -> Result<Exit, Failure> {
    let dir = &options.folder;
    if dir.exists() {
        return Err(Failure::rejected(format!("{} already exists", dir.display())).with_help(
            "specify another directory; to renew the certificates of an existing cluster, use `fen \
                 cluster issue`",
        ));
    }
    let mut hosts = options.hosts.clone();
    hosts.sort_unstable();
    hosts.dedup();
    if hosts.len() < options.hosts.len() {
        return Err(Failure::usage("duplicate host: each node needs its own machine"));
    }
    if let Some(host) = options.hosts.iter().find(|host| !is_ip_or_host_name(host)) {
        return Err(Failure::usage(format!("{host}: expected an IP address or host name, without a port")));
    }
    // The nodes would resolve a relative path against /etc/fen, not against the working directory.
    if !options.data_dir.starts_with('/') {
        return Err(Failure::usage("--data-dir must be an absolute path"));
    }
    let (archive, backups) = (options.archive.as_deref(), options.backups.as_deref());
    for (option, location) in [("archive", archive), ("backups", backups)] {
        if location.is_some_and(|location| !location.starts_with('/') && !location.starts_with("s3://")) {
            return Err(Failure::usage(format!("--{option} must be an absolute path or an s3:// URL")));
        }
    }
    if ![0, options.hosts.len()].contains(&options.zones.len()) {
        return Err(Failure::usage("--zones needs one name for each machine"));
    }
    let cluster = uuid::Uuid::new_v4().simple().to_string();
    let authority = CaDirectory::open_or_create(&dir.join("authority"))?;
    let mut zones = options.zones.iter();
    for (node, host) in (1..).zip(&options.hosts) {
        let node_dir = dir.join(format!("node-{node}"));
        let file = node_dir.join("node.toml");
        let mut text =
            fill_storage_paths(&render_config(&cluster, node, host), &options.data_dir, [archive, backups]);
        if let Some(zone) = zones.next() {
            text = text.replace(ZONE_PLACEHOLDER, &format!("zone = {}", json!(zone)));
        }
        std::fs::create_dir_all(node_dir)
            .and_then(|()| std::fs::write(&file, text))
            .map_err(file_failure(&file))?;
        let config = Config::read(&file).map_err(Failure::usage)?;
        authority.issue_node_certificate(&config, fen_net::CERTIFICATE_VALIDITY_DAYS)?;
    }
    let operator = dir.join("operator");
    authority.issue_client_certificate("operator", &operator, fen_net::CERTIFICATE_VALIDITY_DAYS)?;
    authority.provide_backup_key(&operator.join(BACKUP_KEY_FILE_NAME))?;
    let backup_key = authority.backup_key_path();
    let output =
        json!({"cluster": cluster, "nodes": options.hosts.len(), "folder": dir, "backup_key": backup_key});
    let text = format!(
        "the files of {} nodes are in {}/node-*: copy the files in each directory to /etc/fen on \
             its machine, and start fen there\nthen: fen cluster init {}/node-*/node.toml\n",
        options.hosts.len(),
        dir.display(),
        dir.display()
    ) + &super::backup_key_notice(&backup_key)
        + "\n";
    print_result(json, &output, &text)
}

/// Returns whether the text is an IP address or a host name without a port.
fn is_ip_or_host_name(text: &str) -> bool {
    let is_allowed =
        |character: char| character.is_ascii_alphanumeric() || character == '-' || character == '.';
    text.parse::<IpAddr>().is_ok() || !text.is_empty() && text.chars().all(is_allowed)
}

/// Fills in the packaged example with a node's id and address. A machine specified by host name listens on
/// all its addresses.
fn render_config(cluster: &str, node: u64, host: &str) -> String {
    let text = NODE_CONFIG_TEMPLATE
        .replace(CLUSTER_ID_PLACEHOLDER, cluster)
        .replace("node = 1\n", &format!("node = {node}\n"));
    let text = text.replace("node-1.", &format!("node-{node}."));
    match host.parse::<IpAddr>() {
        Ok(IpAddr::V4(address)) => text.replace(ADDRESS_PLACEHOLDER, &address.to_string()),
        Ok(IpAddr::V6(address)) => text.replace(ADDRESS_PLACEHOLDER, &format!("[{address}]")),
        Err(_) => {
            let text = text.replace(ADDRESS_PLACEHOLDER, "0.0.0.0");
            format!("{text}\n[advertise]\npeer = \"{host}:7101\"\nclient = \"{host}:7001\"\n")
        }
    }
}

/// Sets a configuration's data directory, log archive and backups. A JSON string is also a valid TOML string.
fn fill_storage_paths(config: &str, data_dir: &str, [archive, backups]: [Option<&str>; 2]) -> String {
    let mut text = config.replace(DATA_PLACEHOLDER, &json!(data_dir).to_string());
    for (placeholder, section, location) in
        [(ARCHIVE_PLACEHOLDER, "archive", archive), (BACKUP_PLACEHOLDER, "backup", backups)]
    {
        if let Some(location) = location {
            text = text.replace(placeholder, &format!("[{section}]\ndirectory = {}", json!(location)));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn config_is_rendered_for_each_kind_of_host() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("node.toml");
        let cluster = "5".repeat(32);
        for (host, listen_address, advertised) in [
            ("10.1.2.3", "10.1.2.3:7001", None),
            ("fd00::7", "[fd00::7]:7001", None),
            ("node-2.bank.example", "0.0.0.0:7001", Some("node-2.bank.example:7001")),
        ] {
            std::fs::write(&file, render_config(&cluster, 2, host)).unwrap();
            let config = Config::read(&file).unwrap();
            assert_eq!((config.node_id, config.cluster_id.as_str()), (2, cluster.as_str()));
            assert_eq!(config.client_address.to_string(), listen_address);
            assert_eq!(config.advertise.client.as_deref(), advertised);
            assert!(config.security.private_key_path.unwrap().ends_with("node-2.key"));
        }
        assert!(
            !is_ip_or_host_name("10.0.0.1:7001") && !is_ip_or_host_name("") && is_ip_or_host_name("node-1")
        );
    }

    #[test]
    fn config_has_the_requested_data_directory_and_archive() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("node.toml");
        for archive in [None, Some("/mnt/logs"), Some("s3://bank/logs")] {
            let text = fill_storage_paths(
                &render_config(&"5".repeat(32), 1, "10.1.2.3"),
                "/srv/\"fen\"",
                [archive; 2],
            );
            std::fs::write(&file, text).unwrap();
            let config = Config::read(&file).unwrap();
            assert_eq!(config.data_dir, PathBuf::from("/srv/\"fen\""));
            assert_eq!(config.archive.map(|archive| archive.directory), archive.map(PathBuf::from));
            assert_eq!(config.backup.map(|backup| backup.directory), archive.map(PathBuf::from));
        }
    }
}
