//! The files included in every package, at their standard system paths.

use crate::{PackageError, Release, run_fen};
use flate2::{Compression, GzBuilder};
use std::io::Write as _;
use std::path::{Path, PathBuf};

/// A file of the package.
pub(crate) struct PackageFile {
    /// The path relative to the root, without a leading slash.
    pub(crate) path: String,
    pub(crate) mode: u32,
    pub(crate) bytes: Vec<u8>,
}

const FILE_MODE: u32 = 0o644;
const EXECUTABLE_MODE: u32 = 0o755;
/// The documentation directory.
const DOC_DIRECTORY: &str = "usr/share/doc/fen";

/// Files copied unchanged from the source tree, as (source, destination) pairs.
const COPIED_FILES: &[(&str, &str)] = &[
    ("LICENSE", "usr/share/doc/fen/copyright"),
    ("README.md", "usr/share/doc/fen/README.md"),
    ("CHANGELOG.md", "usr/share/doc/fen/CHANGELOG.md"),
    ("ops/deploy/fen.service", "usr/lib/systemd/system/fen.service"),
    ("ops/deploy/fen-backup.service", "usr/lib/systemd/system/fen-backup.service"),
    ("ops/deploy/fen-backup.timer", "usr/lib/systemd/system/fen-backup.timer"),
    ("ops/deploy/fen-interbank.service", "usr/lib/systemd/system/fen-interbank.service"),
    ("ops/deploy/fen-relay.service", "usr/lib/systemd/system/fen-relay.service"),
    ("ops/deploy/backup.conf", "usr/share/doc/fen/examples/backup.conf"),
    ("ops/deploy/package/sysusers.conf", "usr/lib/sysusers.d/fen.conf"),
    ("ops/deploy/node.toml", "usr/share/doc/fen/examples/node.toml"),
];

/// Directories of examples and of files for other tools.
const COPIED_DIRECTORIES: &[(&str, &str)] = &[
    ("ops/examples", "usr/share/doc/fen/examples"),
    ("ops/examples/decisions", "usr/share/doc/fen/examples/decisions"),
    ("ops/examples/decisions/berka", "usr/share/doc/fen/examples/decisions/berka"),
    ("ops/examples/decisions/shared", "usr/share/doc/fen/examples/decisions/shared"),
    ("ops/examples/products", "usr/share/doc/fen/examples/products"),
    ("ops/interbank/profiles", "usr/share/doc/fen/examples/schemes"),
    ("ops/alerts", "usr/share/doc/fen/alerts"),
    ("ops/dashboards", "usr/share/doc/fen/dashboards"),
    ("ops/runbooks", "usr/share/doc/fen/runbooks"),
    ("docs", "usr/share/doc/fen/docs"),
    ("docs/concepts", "usr/share/doc/fen/docs/concepts"),
    ("docs/how-to", "usr/share/doc/fen/docs/how-to"),
    ("docs/internals", "usr/share/doc/fen/docs/internals"),
    ("docs/reference", "usr/share/doc/fen/docs/reference"),
    ("docs/tutorial", "usr/share/doc/fen/docs/tutorial"),
];

const SHELL_COMPLETION_PATHS: &[(&str, &str)] = &[
    ("bash", "usr/share/bash-completion/completions/fen"),
    ("zsh", "usr/share/zsh/vendor-completions/_fen"),
    ("fish", "usr/share/fish/vendor_completions.d/fen.fish"),
];

pub(crate) fn workspace_root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn read(path: &Path) -> Result<Vec<u8>, PackageError> {
    Ok(std::fs::read(path).map_err(|error| format!("{}: {error}", path.display()))?)
}

/// Compresses with gzip, omitting the time and file name so that the output is reproducible.
pub(crate) fn gzip(bytes: &[u8]) -> Result<Vec<u8>, PackageError> {
    // Only debug builds are this large. They are packaged for tests, where time matters more than size.
    const DEBUG_BUILD_BYTES_MIN: usize = 150 << 20;
    let level = if bytes.len() >= DEBUG_BUILD_BYTES_MIN { Compression::fast() } else { Compression::new(6) };
    let mut writer = GzBuilder::new().mtime(0).write(Vec::new(), level);
    writer.write_all(bytes)?;
    Ok(writer.finish()?)
}

/// Returns all package files, sorted by path.
pub(crate) fn collect_package_files(release: &Release) -> Result<Vec<PackageFile>, PackageError> {
    let sources = workspace_root();
    let mut files = vec![PackageFile {
        path: "usr/bin/fen".into(),
        mode: EXECUTABLE_MODE,
        bytes: read(&release.binary_path)?,
    }];
    for name in ["fen-interbank", "fen-relay"] {
        let bytes = read(&release.binary_path.with_file_name(name));
        let bytes = bytes.map_err(|error| format!("{error}: build the package {name} too"))?;
        files.push(PackageFile { path: format!("usr/bin/{name}"), mode: EXECUTABLE_MODE, bytes });
    }
    let backup = read(&sources.join("ops/deploy/package/backup"))?;
    files.push(PackageFile { path: "usr/lib/fen/backup".into(), mode: EXECUTABLE_MODE, bytes: backup });
    for (from, to) in COPIED_FILES {
        files.push(PackageFile { path: (*to).into(), mode: FILE_MODE, bytes: read(&sources.join(from))? });
    }
    for (from, to) in COPIED_DIRECTORIES {
        let Ok(entries) = std::fs::read_dir(sources.join(from)) else { continue };
        for entry in entries {
            let path = entry?.path();
            let name =
                path.file_name().and_then(|name| name.to_str()).ok_or("file name is not valid UTF-8")?;
            if path.is_file() {
                files.push(PackageFile {
                    path: format!("{to}/{name}"),
                    mode: FILE_MODE,
                    bytes: read(&path)?,
                });
            }
        }
    }
    for (shell, to) in SHELL_COMPLETION_PATHS {
        let bytes = run_fen(&release.binary_path, &["completions", shell])?;
        files.push(PackageFile { path: (*to).into(), mode: FILE_MODE, bytes });
    }
    files.extend(generate_man_pages(release)?);
    files.sort_by(|one, other| one.path.cmp(&other.path));
    debug_assert!(files.iter().any(|file| file.path.starts_with(DOC_DIRECTORY)));
    Ok(files)
}

/// Returns the man pages that `fen manual` generates, one per command.
fn generate_man_pages(release: &Release) -> Result<Vec<PackageFile>, PackageError> {
    let directory = std::env::temp_dir().join(format!("fen-manual-{}", std::process::id()));
    let path = directory.to_str().ok_or("temporary directory path is not valid UTF-8")?;
    run_fen(&release.binary_path, &["manual", path])?;
    let mut pages = Vec::new();
    for entry in std::fs::read_dir(&directory)? {
        let entry = entry?;
        let name = entry.file_name().into_string().map_err(|_| "man page name is not valid UTF-8")?;
        let bytes = gzip(&read(&entry.path())?)?;
        pages.push(PackageFile { path: format!("usr/share/man/man1/{name}.gz"), mode: FILE_MODE, bytes });
    }
    std::fs::remove_dir_all(&directory)?;
    Ok(pages)
}
