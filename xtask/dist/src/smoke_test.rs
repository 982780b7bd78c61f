//! Smoke tests: installs each package in an isolated location and runs a small workload.

use crate::contents::workspace_root;
use crate::{PackageError, archive::FEN_UID};
use flate2::read::GzDecoder;
use serde_json::Value;
use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A temporary directory that is removed when the smoke test ends.
struct TempDirectory(PathBuf);

impl TempDirectory {
    fn new(name: &str) -> Result<Self, PackageError> {
        let path = std::env::temp_dir().join(format!("fen-dist-{}-{name}", std::process::id()));
        std::fs::create_dir_all(&path)?;
        Ok(Self(path))
    }
}

impl Drop for TempDirectory {
    fn drop(&mut self) {
        if let Err(error) = std::fs::remove_dir_all(&self.0) {
            eprintln!("cannot remove {}: {error}", self.0.display());
        }
    }
}

/// Runs a basic first-day workload. `fen` is the command prefix that invokes the program in this
/// installation.
fn run_workload(fen: &[&str], data_directory: &str) -> Result<(), PackageError> {
    let call = |arguments: &[&str], input: &str| -> Result<String, PackageError> {
        let mut command = Command::new(fen[0]);
        command.args(&fen[1..]).args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn().map_err(|error| format!("{fen:?}: {error}"))?;
        child.stdin.take().ok_or("stdin of the child process is not piped")?.write_all(input.as_bytes())?;
        let output = child.wait_with_output()?;
        let stdout = String::from_utf8(output.stdout)?;
        if output.status.success() {
            Ok(stdout)
        } else {
            Err(format!("fen {arguments:?} ends with {}", output.status).into())
        }
    };
    let commands = r#"{"op": "create_accounts", "events": [{"id": 1, "ledger": 156, "code": 1}, {"id": 2, "ledger": 156, "code": 1}]}
{"op": "create_transfers", "events": [{"id": 3, "debit_account_id": 1, "credit_account_id": 2, "amount": 5, "ledger": 156, "code": 1}]}
"#;
    let stdout = call(&["exec", "--data", data_directory], commands)?;
    let created = stdout.matches("\"status\":\"created\"").count();
    if created != 3 {
        return Err(format!(
            "expected 3 created records (two accounts and a transfer), got {created}: {stdout}"
        )
        .into());
    }
    call(&["verify", "--data", data_directory], "")?;
    // `fen` prints their help itself, so only an error from these programs shows that they start.
    for name in ["interbank", "relay"] {
        let output =
            Command::new(fen[0]).args(&fen[1..]).args([name, "--config", "missing.toml"]).output()?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        if !stderr.contains(&format!("fen {name}: missing.toml")) {
            return Err(format!("fen-{name} does not start: {stderr}").into());
        }
    }
    Ok(())
}

fn unpack_tarball(archive: &Path, destination: &Path) -> Result<(), PackageError> {
    Ok(tar::Archive::new(GzDecoder::new(File::open(archive)?)).unpack(destination)?)
}

fn test_tarball(package: &Path) -> Result<(), PackageError> {
    let scratch = TempDirectory::new("tarball")?;
    unpack_tarball(package, &scratch.0)?;
    let directory = std::fs::read_dir(&scratch.0)?.next().ok_or("tarball contains no directory")??.path();
    let (program, data_directory) = (directory.join("bin/fen"), scratch.0.join("books"));
    run_workload(&[path_str(&program)?], path_str(&data_directory)?)
}

fn path_str(path: &Path) -> Result<&str, PackageError> {
    Ok(path.to_str().ok_or("path is not valid UTF-8")?)
}

/// Unpacks the image's layers in order, as a container engine does, and runs the program with the result as
/// its root.
fn test_image(package: &Path) -> Result<(), PackageError> {
    let scratch = TempDirectory::new("image")?;
    unpack_tarball(package, &scratch.0)?;
    let blob = |descriptor: &Value| -> Result<PathBuf, PackageError> {
        let digest = descriptor["digest"].as_str().ok_or("blob descriptor has no digest")?;
        Ok(scratch.0.join("blobs").join(digest.replace(':', "/")))
    };
    let json =
        |path: &Path| -> Result<Value, PackageError> { Ok(serde_json::from_reader(File::open(path)?)?) };
    let index = json(&scratch.0.join("index.json"))?;
    let manifest = json(&blob(&index["manifests"][0])?)?;
    let root = scratch.0.join("root");
    for layer in manifest["layers"].as_array().ok_or("image manifest has no layers")? {
        let mut layer = tar::Archive::new(File::open(blob(layer)?)?);
        layer.set_preserve_permissions(true);
        layer.set_preserve_ownerships(true);
        layer.unpack(&root)?;
    }
    let config = json(&blob(&manifest["config"])?)?;
    let user = format!("--userspec={}", config["config"]["User"].as_str().unwrap_or_default());
    run_workload(&["chroot", &user, path_str(&root)?, "/usr/bin/fen"], "/var/lib/fen/books")
}

/// Returns whether a private mount namespace can be created for a smoke test. Even root may lack this
/// privilege in a container.
fn can_create_mount_namespace() -> bool {
    let result = Command::new("unshare").args(["--mount", "true"]).stderr(Stdio::null()).status();
    result.is_ok_and(|status| status.success())
}

/// Smoke-tests the tarball, the Debian package and the image.
pub(crate) fn run(packages: &[PathBuf]) -> Result<(), PackageError> {
    let [tarball, deb, image] = packages else { return Err("expected exactly three packages".into()) };
    test_tarball(tarball)?;
    println!("tested {}", tarball.display());
    if !can_create_mount_namespace() {
        println!("skipped testing the Debian package and the image: root privileges are required");
        return Ok(());
    }
    test_image(image)?;
    println!("tested {} as user {FEN_UID}", image.display());
    let has_dpkg = Command::new("dpkg").arg("--version").stdout(Stdio::null()).status().is_ok();
    if !has_dpkg {
        println!("skipped testing the Debian package: dpkg is not installed");
        return Ok(());
    }
    let status = Command::new(workspace_root().join("ops/deploy/package/try")).arg(deb).status()?;
    if !status.success() {
        return Err(format!("{} failed to install or run: {status}", deb.display()).into());
    }
    println!("tested {}", deb.display());
    Ok(())
}
