//! A PostgreSQL primary with two standbys, dedicated to this run. A commit waits until one of them has flushed it, as a
//! commit of Fen waits for one of two followers.
//!
//! **Invariants.** Each server listens on a socket in its own directory, never on the network. It is durable (`fsync`,
//! `synchronous_commit` and `full_page_writes` are on). It is stopped by its own process id. It never runs as
//! root: when started by root, it runs as the user that Debian's package creates for it.

use crate::error::{CompareResult, Error};
use fen_loadgen::run_dir::RunDir;
use rustix::process::{Pid, Signal, kill_process};
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;
use tokio_postgres::{Client, Config, NoTls};

/// The servers' settings.
const POSTGRES_SETTINGS: &[(&str, &str)] = &[
    ("listen_addresses", ""),
    ("fsync", "on"),
    ("synchronous_commit", "on"),
    ("full_page_writes", "on"),
    ("synchronous_standby_names", "any 1 (*)"),
    ("hot_standby", "off"),
    ("shared_buffers", "2GB"),
    ("max_wal_size", "16GB"),
    ("checkpoint_timeout", "15min"),
    ("max_connections", "150"),
    ("max_prepared_transactions", "150"),
    ("lock_timeout", "10s"),
    ("work_mem", "64MB"),
    ("jit", "off"),
];

/// The timeout for the server to start.
const START_TIMEOUT: Duration = Duration::from_mins(1);

/// The directory in which Debian's packages install each major version.
const DEBIAN_POSTGRESQL_DIR: &str = "/usr/lib/postgresql";

/// Returns the directory containing `initdb` and `postgres`: the one on `$PATH`, or else that of the newest
/// Debian package.
fn postgres_bin_dir() -> Option<PathBuf> {
    let on_path =
        std::env::var_os("PATH").map_or_default(|path| std::env::split_paths(&path).collect::<Vec<_>>());
    let packaged =
        std::fs::read_dir(DEBIAN_POSTGRESQL_DIR).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut packaged: Vec<PathBuf> = packaged.collect();
    packaged.sort_by_key(|path| {
        path.file_name().and_then(|name| name.to_str()).and_then(|name| name.parse::<u32>().ok())
    });
    let packaged = packaged.into_iter().rev().map(|path| path.join("bin"));
    on_path
        .into_iter()
        .chain(packaged)
        .find(|dir| dir.join("initdb").is_file() && dir.join("postgres").is_file())
}

/// A running server.
struct PostgresServer {
    process: Child,
    socket_dir: TempDir,
    _data_dir: RunDir,
}

/// A running primary and its standbys.
pub(crate) struct ReplicatedPostgres {
    /// The primary is the first.
    servers: Vec<PostgresServer>,
    /// The product and its version.
    pub(crate) name: String,
}

/// The user and group ids that the servers run as, unless those are the current ones.
#[derive(Clone, Copy, Debug)]
struct SystemUser {
    uid_and_gid: Option<(u32, u32)>,
}

/// Returns the user that the server runs as: the current user, unless that is root.
fn server_user() -> CompareResult<SystemUser> {
    if !rustix::process::geteuid().is_root() {
        return Ok(SystemUser { uid_and_gid: None });
    }
    let passwd = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
    let postgres_ids = passwd.lines().find_map(|line| {
        let mut fields = line.split(':');
        (fields.next() == Some("postgres")).then_some(())?;
        Some((fields.nth(1)?.parse().ok()?, fields.next()?.parse().ok()?))
    });
    let ids = postgres_ids.ok_or_else(|| {
        Error::Startup(
            "PostgreSQL cannot run as root and there is no user `postgres`; run this as another user"
                .to_owned(),
        )
    })?;
    Ok(SystemUser { uid_and_gid: Some(ids) })
}

impl SystemUser {
    fn build_command(self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
        if let Some((user, group)) = self.uid_and_gid {
            command.uid(user).gid(group);
        }
        command
    }

    fn chown_to_server_user(self, dir: &Path) -> CompareResult<()> {
        if let Some((user, group)) = self.uid_and_gid {
            chown(dir, Some(user), Some(group)).map_err(|error| {
                Error::Startup(format!("{}: cannot change the owner: {error}", dir.display()))
            })?;
        }
        Ok(())
    }
}

impl PostgresServer {
    /// Fills a new data directory with one of PostgreSQL's programs, and starts a server on it.
    fn start(program: &str, arguments: &[&str]) -> CompareResult<Self> {
        let missing =
            || Error::Startup("PostgreSQL is not installed (Debian: apt install postgresql)".to_owned());
        let (programs, user, data_dir) =
            (postgres_bin_dir().ok_or_else(missing)?, server_user()?, RunDir::open(None)?);
        // A socket path is limited to 107 bytes.
        let (data, socket_dir) =
            (data_dir.path(), tempfile::Builder::new().prefix("fen-compare-").tempdir()?);
        std::fs::set_permissions(data, std::fs::Permissions::from_mode(0o700))?;
        [data, socket_dir.path()].into_iter().try_for_each(|dir| user.chown_to_server_user(dir))?;
        let mut fill = user.build_command(&programs.join(program));
        let output =
            fill.current_dir(data).args(["--pgdata=.", "--username=bank"]).args(arguments).output()?;
        if !output.status.success() {
            return Err(Error::Startup(format!(
                "{program}: {}",
                String::from_utf8_lossy(&output.stderr).trim()
            )));
        }
        let mut command = user.build_command(&programs.join("postgres"));
        command.current_dir(data).args(["-D", ".", "-k"]).arg(socket_dir.path()).stderr(Stdio::null());
        command.args(POSTGRES_SETTINGS.iter().map(|(name, value)| format!("--{name}={value}")));
        Ok(Self { process: command.spawn()?, socket_dir, _data_dir: data_dir })
    }
}

impl ReplicatedPostgres {
    /// Starts the servers, and creates the tables and functions.
    pub(crate) async fn start(schema: &str) -> CompareResult<Self> {
        let primary = PostgresServer::start("initdb", &["--auth=trust", "--encoding=UTF8", "--no-locale"])?;
        let host = format!("--host={}", primary.socket_dir.path().display());
        let (mut all, deadline) =
            (Self { servers: vec![primary], name: String::new() }, Instant::now() + START_TIMEOUT);
        let client = loop {
            match all.connect().await {
                Err(_) if Instant::now() < deadline => tokio::time::sleep(Duration::from_millis(50)).await,
                result => break result?,
            }
        };
        for _standby in 0..2 {
            all.servers.push(PostgresServer::start(
                "pg_basebackup",
                &[&host, "--write-recovery-conf", "--checkpoint=fast"],
            )?);
        }
        // The commit waits for a standby.
        let created = tokio::time::timeout(START_TIMEOUT, client.batch_execute(schema)).await;
        created.map_err(|_| Error::Startup("no standby of PostgreSQL has started".to_owned()))??;
        all.name =
            format!("PostgreSQL {}", client.query_one("show server_version", &[]).await?.get::<_, String>(0));
        Ok(all)
    }

    /// Opens a connection to the primary.
    pub(crate) async fn connect(&self) -> CompareResult<Client> {
        let socket_dir = self.servers[0].socket_dir.path();
        let (client, connection) =
            Config::new().host_path(socket_dir).user("bank").dbname("postgres").connect(NoTls).await?;
        tokio::spawn(connection);
        Ok(client)
    }

    /// Finishes the background work from loading, so that none of it is timed. Also waits until both standbys follow.
    pub(crate) async fn finish_loading(&self) -> CompareResult<()> {
        let client = self.connect().await?;
        // Separate statements: a vacuum cannot run inside a transaction.
        client.batch_execute("vacuum analyze").await?;
        client.batch_execute("checkpoint").await?;
        // After a short load, the second standby may still be starting.
        let both_follow = async {
            while client
                .query("select from pg_stat_replication where sync_state = 'quorum'", &[])
                .await?
                .len()
                < 2
            {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            Ok(())
        };
        let followed = tokio::time::timeout(START_TIMEOUT, both_follow).await;
        followed
            .map_err(|_| Error::Startup("PostgreSQL lacks one of its two synchronous standbys".to_owned()))?
    }

    /// Returns the servers' processes and their children.
    pub(crate) fn process_ids(&self) -> Vec<u32> {
        let family = |id: u32| {
            let children =
                std::fs::read_to_string(format!("/proc/{id}/task/{id}/children")).unwrap_or_default();
            children.split_whitespace().flat_map(str::parse).chain([id]).collect::<Vec<u32>>()
        };
        self.servers.iter().map(|server| server.process.id()).flat_map(family).collect()
    }
}

impl Drop for PostgresServer {
    fn drop(&mut self) {
        // "Immediate shutdown": the data is deleted next.
        if let Ok(id) = i32::try_from(self.process.id())
            && let Some(id) = Pid::from_raw(id)
        {
            let _ = kill_process(id, Signal::QUIT);
        }
        let _ = self.process.wait();
    }
}
