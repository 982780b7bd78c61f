//! A PostgreSQL server dedicated to this run: located, initialised, started with fixed settings, and stopped
//! when the run ends.
//!
//! **Invariants.** It listens on a socket in its own directory, never on the network. It is durable (`fsync`,
//! `synchronous_commit` and `full_page_writes` are on). It is stopped by its own process id. It never runs as
//! root: when started by root, it runs as the user that Debian's package creates for it.

use crate::error::{CompareResult, Error};
use postgres::{Client, Config, NoTls};
use rustix::process::{Pid, Signal, kill_process};
use std::os::unix::fs::chown;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// The server's settings, which are printed with every result.
pub(crate) const POSTGRES_SETTINGS: &[(&str, &str)] = &[
    ("listen_addresses", ""),
    ("fsync", "on"),
    ("synchronous_commit", "on"),
    ("full_page_writes", "on"),
    ("shared_buffers", "4GB"),
    ("max_wal_size", "16GB"),
    ("checkpoint_timeout", "15min"),
    ("max_connections", "100"),
    ("work_mem", "64MB"),
    ("jit", "off"),
];

/// The timeout for the server to start.
const START_TIMEOUT: Duration = Duration::from_mins(1);

/// The directory in which Debian's packages install each major version.
const DEBIAN_POSTGRESQL_DIR: &str = "/usr/lib/postgresql";

/// Returns the directory containing `initdb` and `postgres`: the one on `$PATH`, or else that of the newest
/// Debian package.
pub(crate) fn postgres_bin_dir() -> Option<PathBuf> {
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
#[derive(Debug)]
pub(crate) struct PostgresServer {
    process: Child,
    socket_dir: TempDir,
    user: String,
    /// The version that the server reports.
    pub(crate) version: String,
}

/// A system user.
#[derive(Clone, Debug)]
struct SystemUser {
    name: String,
    uid_and_gid: Option<(u32, u32)>,
}

/// Returns the user that the server runs as: the current user, unless that is root.
fn server_user() -> CompareResult<SystemUser> {
    if !rustix::process::geteuid().is_root() {
        let name = std::env::var("USER").unwrap_or_else(|_| "bank".to_owned());
        return Ok(SystemUser { name, uid_and_gid: None });
    }
    let passwd = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
    let postgres_ids = passwd.lines().find_map(|line| {
        let mut fields = line.split(':');
        (fields.next() == Some("postgres")).then_some(())?;
        Some((fields.nth(1)?.parse().ok()?, fields.next()?.parse().ok()?))
    });
    let ids = postgres_ids.ok_or_else(|| {
        Error::PostgresStartup(
            "PostgreSQL cannot run as root and there is no user `postgres`; run this as another user"
                .to_owned(),
        )
    })?;
    Ok(SystemUser { name: "postgres".to_owned(), uid_and_gid: Some(ids) })
}

impl SystemUser {
    fn build_command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
        if let Some((user, group)) = self.uid_and_gid {
            command.uid(user).gid(group);
        }
        command
    }

    fn chown_to_server_user(&self, dir: &Path) -> CompareResult<()> {
        if let Some((user, group)) = self.uid_and_gid {
            chown(dir, Some(user), Some(group)).map_err(|error| {
                Error::PostgresStartup(format!("{}: cannot change the owner: {error}", dir.display()))
            })?;
        }
        Ok(())
    }
}

impl PostgresServer {
    /// Initialises a database in the given directory, which must be empty, and starts the server.
    ///
    /// # Errors
    /// Returns the server's own error message if it fails to start.
    pub(crate) fn start(postgres_bin_dir: &Path, data_dir: &Path) -> CompareResult<Self> {
        let user = server_user()?;
        user.chown_to_server_user(data_dir)?;
        // A socket path is limited to 107 bytes.
        let socket_dir = tempfile::Builder::new().prefix("fen-compare-").tempdir().map_err(|error| {
            Error::PostgresStartup(format!("cannot create the socket directory: {error}"))
        })?;
        user.chown_to_server_user(socket_dir.path())?;
        let initdb_output = user
            .build_command(&postgres_bin_dir.join("initdb"))
            .current_dir(data_dir)
            .arg("--pgdata")
            .arg(data_dir)
            .args(["--auth=trust", "--encoding=UTF8", "--no-locale", "--username=bank"])
            .output()
            .map_err(|error| Error::PostgresStartup(format!("initdb: {error}")))?;
        if !initdb_output.status.success() {
            let stderr = String::from_utf8_lossy(&initdb_output.stderr);
            return Err(Error::PostgresStartup(format!("initdb: {}", stderr.trim())));
        }
        let mut command = user.build_command(&postgres_bin_dir.join("postgres"));
        command.current_dir(data_dir).arg("-D").arg(data_dir).stderr(Stdio::null());
        command.arg("-c").arg(format!("unix_socket_directories={}", socket_dir.path().display()));
        for (name, value) in POSTGRES_SETTINGS {
            command.arg("-c").arg(format!("{name}={value}"));
        }
        let process =
            command.spawn().map_err(|error| Error::PostgresStartup(format!("postgres: {error}")))?;
        let mut server = Self { process, socket_dir, user: user.name, version: String::new() };
        server.version = server.wait()?;
        Ok(server)
    }

    /// Waits until the server accepts connections and returns its version.
    fn wait(&mut self) -> CompareResult<String> {
        let deadline = Instant::now() + START_TIMEOUT;
        loop {
            if let Some(status) =
                self.process.try_wait().map_err(|error| Error::PostgresStartup(error.to_string()))?
            {
                return Err(Error::PostgresStartup(format!(
                    "postgres (running as user {}) exited with {status}",
                    self.user
                )));
            }
            match self.connect() {
                Ok(mut client) => return Ok(client.query_one("show server_version", &[])?.get(0)),
                Err(error) if Instant::now() > deadline => return Err(error),
                Err(_) => std::thread::sleep(Duration::from_millis(50)),
            }
        }
    }

    /// Opens a connection.
    ///
    /// # Errors
    /// Returns an error if the server is unreachable.
    pub(crate) fn connect(&self) -> CompareResult<Client> {
        Ok(Config::new().host_path(self.socket_dir.path()).user("bank").dbname("postgres").connect(NoTls)?)
    }
}

impl Drop for PostgresServer {
    fn drop(&mut self) {
        // "Fast shutdown": sessions are terminated and committed data is preserved.
        if let Ok(id) = i32::try_from(self.process.id())
            && let Some(id) = Pid::from_raw(id)
        {
            let _ = kill_process(id, Signal::INT);
        }
        let _ = self.process.wait();
    }
}
