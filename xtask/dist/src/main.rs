//! `cargo xtask dist`: packages `fen`, `fen-interbank` and `fen-relay` as a tarball, a Debian package and an OCI image, and
//! smoke-tests each.
//!
//! All three contain the same files ([`contents`]) and differ only in packaging. The archives contain no
//! times or owners from the build machine, so the same binary yields the same packages. No packaging tool is
//! needed; only the smoke test of the Debian package calls `dpkg`.

mod archive;
mod contents;
mod deb;
mod image;
mod smoke_test;

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

/// A packaging error. The message names the file.
type PackageError = Box<dyn Error>;

/// The release to package.
struct Release {
    /// The binary.
    binary_path: PathBuf,
    /// The version, as printed by `fen --version`.
    version: String,
    /// The CPU architecture, as named by Rust and `uname`.
    cpu_architecture: &'static str,
}

/// Runs `fen`, which must succeed, and returns its standard output.
fn run_fen(program: &Path, arguments: &[&str]) -> Result<Vec<u8>, PackageError> {
    let output = Command::new(program).args(arguments).output();
    let output = output.map_err(|error| format!("{}: {error}", program.display()))?;
    if !output.status.success() {
        return Err(format!("fen {arguments:?} exited with {}", output.status).into());
    }
    Ok(output.stdout)
}

fn build_packages(program: &Path, out: &Path) -> Result<Vec<PathBuf>, PackageError> {
    let version_output = String::from_utf8(run_fen(program, &["--version"])?)?;
    let version =
        version_output.split_whitespace().nth(1).ok_or("fen --version names no version")?.to_owned();
    let release =
        Release { binary_path: program.to_owned(), version, cpu_architecture: std::env::consts::ARCH };
    std::fs::create_dir_all(out)?;
    let files = contents::collect_package_files(&release)?;
    let packages = [
        archive::build_tarball(&release, &files, out)?,
        deb::build_deb_package(&release, &files, out)?,
        image::build_container_image(&release, &files, out)?,
    ];
    Ok(packages.into())
}

const USAGE: &str = "usage: fen-dist PROGRAM FOLDER [--try]

Packages the binary PROGRAM and the fen-interbank and fen-relay next to it into FOLDER. With --try, each package is installed in an isolated location and smoke-tested. This
requires root privileges, changes nothing outside that location, and is skipped without them.";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (program, out, smoke_test_requested) =
        match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            [program, out] => (program, out, false),
            [program, out, "--try"] => (program, out, true),
            _ => {
                eprintln!("{USAGE}");
                return ExitCode::from(2);
            }
        };
    let result = build_packages(Path::new(program), Path::new(out)).and_then(|packages| {
        for package in &packages {
            let size = std::fs::metadata(package)?.len();
            println!("{} ({}.{} MB)", package.display(), size / 1_000_000, size / 100_000 % 10);
        }
        if smoke_test_requested { smoke_test::run(&packages) } else { Ok(()) }
    });
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("fen-dist: {error}");
            ExitCode::FAILURE
        }
    }
}
