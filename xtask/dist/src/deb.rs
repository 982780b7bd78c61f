//! The Debian package: an `ar` archive of a format line, the control files and the contents (deb(5)).

use crate::archive::ReproducibleTar;
use crate::contents::{PackageFile, gzip};
use crate::image::required_shared_libraries;
use crate::{PackageError, Release};
use std::path::{Path, PathBuf};

/// The maintainer scripts that run during installation and removal. Each file documents itself.
const MAINTAINER_SCRIPTS: &[(&str, &str)] = &[
    ("postinst", include_str!("../../../ops/deploy/package/postinst")),
    ("prerm", include_str!("../../../ops/deploy/package/prerm")),
    ("postrm", include_str!("../../../ops/deploy/package/postrm")),
];

/// Returns Debian's name for the CPU architecture.
fn debian_architecture(machine: &str) -> &str {
    match machine {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

/// Returns the newest glibc version that the program's symbols require.
fn libc_version(program: &[u8]) -> Option<(u32, u32)> {
    const GLIBC_VERSION_PREFIX: &[u8] = b"GLIBC_";
    let versions = program
        .windows(GLIBC_VERSION_PREFIX.len() + 6)
        .filter(|window| window.starts_with(GLIBC_VERSION_PREFIX))
        .filter_map(|window| {
            let text = std::str::from_utf8(
                window.get(GLIBC_VERSION_PREFIX.len()..)?.split(|byte| *byte == 0).next()?,
            )
            .ok()?;
            let mut parts = text.split('.').map(str::parse::<u32>);
            Some((parts.next()?.ok()?, parts.next()?.ok()?))
        });
    versions.max()
}

fn render_control_file(release: &Release, files: &[PackageFile]) -> Result<String, PackageError> {
    let program =
        files.iter().find(|file| file.path == "usr/bin/fen").ok_or("package does not contain usr/bin/fen")?;
    let kilobytes: usize = files.iter().map(|file| file.bytes.len().div_ceil(1024)).sum();
    let libc = libc_version(&program.bytes)
        .map(|(major, minor)| format!(" (>= {major}.{minor})"))
        .unwrap_or_default();
    let uses_kafka = required_shared_libraries(&release.binary_path.with_file_name("fen-relay"))?
        .iter()
        .any(|library| library.contains("librdkafka"));
    let kafka = if uses_kafka { ", librdkafka1" } else { "" };
    // `postinst` calls useradd from passwd, and fen.service reloads with kill from procps.
    Ok(format!(
        "Package: fen\nVersion: {}\nArchitecture: {}\nMaintainer: Fen maintainers <maintainers@fen.example>\n\
         Installed-Size: {kilobytes}\nDepends: libc6{libc}, libgcc-s1, passwd, procps{kafka}\nRecommends: fonts-noto-cjk\nSection: database\nPriority: optional\n\
         Description: core-banking ledger\n Accounts, transfers, loans and payment files in double-entry books that are \
         durable before\n they respond, on one machine or replicated over several.\n",
        release.version,
        debian_architecture(release.cpu_architecture),
    ))
}

/// Appends one member to an `ar` archive.
fn append_ar_member(archive: &mut Vec<u8>, name: &str, bytes: &[u8]) {
    let header = format!("{name:<16}{:<12}{:<6}{:<6}{:<8}{:<10}`\n", 0, 0, 0, "100644", bytes.len());
    archive.extend_from_slice(header.as_bytes());
    archive.extend_from_slice(bytes);
    if bytes.len() % 2 == 1 {
        archive.push(b'\n');
    }
}

pub(crate) fn build_deb_package(
    release: &Release,
    files: &[PackageFile],
    out: &Path,
) -> Result<PathBuf, PackageError> {
    let mut control_archive = ReproducibleTar::new();
    control_archive.add_file("./control", 0o644, render_control_file(release, files)?.as_bytes())?;
    for (name, text) in MAINTAINER_SCRIPTS {
        control_archive.add_file(&format!("./{name}"), 0o755, text.as_bytes())?;
    }
    let mut contents = ReproducibleTar::new();
    for file in files {
        contents.add_file(&format!("./{}", file.path), file.mode, &file.bytes)?;
    }
    let mut package = b"!<arch>\n".to_vec();
    append_ar_member(&mut package, "debian-binary", b"2.0\n");
    append_ar_member(&mut package, "control.tar.gz", &gzip(&control_archive.finish()?)?);
    append_ar_member(&mut package, "data.tar.gz", &gzip(&contents.finish()?)?);
    let path =
        out.join(format!("fen_{}_{}.deb", release.version, debian_architecture(release.cpu_architecture)));
    std::fs::write(&path, package)?;
    Ok(path)
}
