//! The container image: a single layer with only the programs and the libraries that they link to.
//!
//! The archive is an OCI image layout (image-spec 1.1) plus the `manifest.json` that older engines expect, in
//! the format of `docker save`. `docker load`, `podman load` and `skopeo` accept it.

use crate::archive::{FEN_UID, ReproducibleTar};
use crate::contents::{PackageFile, gzip};
use crate::{PackageError, Release};
use data_encoding::HEXLOWER;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

const DATA_DIRECTORY: &str = "var/lib/fen";

fn sha256_hex(bytes: &[u8]) -> String {
    HEXLOWER.encode(&Sha256::digest(bytes))
}

/// Returns the shared libraries that a program needs, as resolved by this machine's loader.
pub(crate) fn required_shared_libraries(program: &Path) -> Result<Vec<String>, PackageError> {
    let output = Command::new("ldd").arg(program).output().map_err(|error| format!("ldd: {error}"))?;
    let text = String::from_utf8(output.stdout)?;
    // "libc.so.6 => /lib/x86_64-linux-gnu/libc.so.6 (0x...)", and the loader as "/lib64/ld-linux-x86-64.so.2 (0x...)".
    Ok(text.split_whitespace().filter(|word| word.starts_with('/')).map(str::to_owned).collect())
}

fn build_image_layer(release: &Release, files: &[PackageFile]) -> Result<Vec<u8>, PackageError> {
    let mut layer = ReproducibleTar::new();
    let is_included =
        |file: &&PackageFile| file.path.starts_with("usr/bin/") || file.path.ends_with("/copyright");
    for file in files.iter().filter(is_included) {
        layer.add_file(&file.path, file.mode, &file.bytes)?;
    }
    let beside = |name| required_shared_libraries(&release.binary_path.with_file_name(name));
    let all: BTreeSet<String> =
        [required_shared_libraries(&release.binary_path)?, beside("fen-interbank")?, beside("fen-relay")?]
            .into_iter()
            .flatten()
            .collect();
    for library in all {
        layer.add_file(library.trim_start_matches('/'), 0o755, &std::fs::read(&library)?)?;
    }
    let (passwd, group) = (
        format!("root:x:0:0::/:/\nfen:x:{FEN_UID}:{FEN_UID}::/{DATA_DIRECTORY}:/\n"),
        format!("root:x:0:\nfen:x:{FEN_UID}:\n"),
    );
    layer.add_file("etc/passwd", 0o644, passwd.as_bytes())?;
    layer.add_file("etc/group", 0o644, group.as_bytes())?;
    layer.add_file("etc/nsswitch.conf", 0o644, b"hosts: files dns\n")?;
    layer.add_directory("etc/fen", 0o755, 0)?;
    layer.add_directory("tmp", 0o1777, 0)?;
    layer.add_directory(DATA_DIRECTORY, 0o700, FEN_UID)?;
    layer.finish()
}

pub(crate) fn build_container_image(
    release: &Release,
    files: &[PackageFile],
    out: &Path,
) -> Result<PathBuf, PackageError> {
    let layer = build_image_layer(release, files)?;
    let architecture = if release.cpu_architecture == "x86_64" { "amd64" } else { "arm64" };
    let config = json!({
        "architecture": architecture,
        "os": "linux",
        "config": {
            "User": format!("{FEN_UID}:{FEN_UID}"),
            "Env": ["PATH=/usr/bin"],
            "Cmd": ["fen", "--help"],
            "WorkingDir": format!("/{DATA_DIRECTORY}"),
            "Volumes": { format!("/{DATA_DIRECTORY}"): {} },
            "Labels": { "org.opencontainers.image.version": release.version },
        },
        "rootfs": { "type": "layers", "diff_ids": [format!("sha256:{}", sha256_hex(&layer))] },
    });
    let mut archive = ReproducibleTar::new();
    let mut blob = |bytes: &[u8], kind: &str| -> Result<Value, PackageError> {
        let hash = sha256_hex(bytes);
        archive.add_file(&format!("blobs/sha256/{hash}"), 0o644, bytes)?;
        Ok(json!({ "mediaType": kind, "digest": format!("sha256:{hash}"), "size": bytes.len() }))
    };
    let config = blob(&serde_json::to_vec(&config)?, "application/vnd.oci.image.config.v1+json")?;
    let layer = blob(&layer, "application/vnd.oci.image.layer.v1.tar")?;
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": config,
        "layers": [layer],
    });
    let mut manifest_blob =
        blob(&serde_json::to_vec(&manifest)?, "application/vnd.oci.image.manifest.v1+json")?;
    manifest_blob["annotations"] = json!({
        "io.containerd.image.name": "docker.io/library/fen:latest",
        "org.opencontainers.image.ref.name": "latest",
    });
    let blob_path = |blob: &Value| blob["digest"].as_str().unwrap_or_default().replace(':', "/");
    let legacy_manifest = json!([{
        "Config": format!("blobs/{}", blob_path(&config)),
        "RepoTags": ["fen:latest", format!("fen:{}", release.version)],
        "Layers": [format!("blobs/{}", blob_path(&layer))],
    }]);
    let index = json!({ "schemaVersion": 2, "manifests": [manifest_blob] });
    archive.add_file("index.json", 0o644, &serde_json::to_vec(&index)?)?;
    archive.add_file("manifest.json", 0o644, &serde_json::to_vec(&legacy_manifest)?)?;
    archive.add_file("oci-layout", 0o644, b"{\"imageLayoutVersion\":\"1.0.0\"}")?;
    let path = out.join(format!("fen-{}-{}-image.tar.gz", release.version, release.cpu_architecture));
    std::fs::write(&path, gzip(&archive.finish()?)?)?;
    Ok(path)
}
