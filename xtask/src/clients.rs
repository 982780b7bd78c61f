//! `cargo xtask clients`: lints and tests the client libraries. A missing tool is installed, or the task
//! fails.

use crate::{
    command_without_package_env, debug_binary_path, find_or_build_program, install_packages,
    prepare_cargo_test_arguments, run, run_cargo, run_program,
};
use std::process::ExitCode;

const GO_CLIENT_DIR: &str = "cluster/clients/go";
const TYPESCRIPT_CLIENT_DIR: &str = "cluster/clients/node";
/// The TypeScript linter. It is not a dependency of the package, so that users who build the package do not
/// download it.
const BIOME_LINTER_PACKAGE: &str = "@biomejs/biome@2.6.13";
const NPM_TOOLS_DIR: &str = "target/node-tools";
/// The example of `fen-api` that connects the Rust client to the conformance suite.
pub(crate) const RUST_CONFORMANCE_DRIVER: &str = "conformance_driver";

/// Each required program, an argument that makes it exit at once, and its Debian package. Node.js is not
/// installed, because Debian's is older than the library requires.
const TOOLCHAINS: [(&str, &str, &str); 2] =
    [("go", "version", "golang-go"), ("javac", "--version", "default-jdk-headless")];

pub(crate) fn check_clients(arguments: &[String]) -> Result<(), ExitCode> {
    install_client_toolchains()?;
    lint_go()?;
    lint_typescript()?;
    let (program, options) = find_or_build_program(arguments, &[])?;
    let mut check = command_without_package_env("python3");
    check.args(["-B", "cluster/clients/check.py"]);
    if !arguments.iter().any(|argument| argument == "--rust-driver") {
        // The packages and features of the tests, so that their build is reused.
        let selection = prepare_cargo_test_arguments()?;
        run_cargo(&[&["build"], &selection[1..], &["--example", RUST_CONFORMANCE_DRIVER]].concat())?;
        check.arg("--rust-driver").arg(debug_binary_path("examples").join(RUST_CONFORMANCE_DRIVER));
    }
    run(check.arg(program).args(options))
}

pub(crate) fn install_client_toolchains() -> Result<(), ExitCode> {
    let runs = |name, argument| {
        command_without_package_env(name).arg(argument).output().is_ok_and(|output| output.status.success())
    };
    let missing = TOOLCHAINS.iter().filter(|(name, argument, _)| !runs(*name, *argument));
    let packages: Vec<&str> = missing.map(|(_, _, package)| *package).collect();
    if packages.is_empty() { Ok(()) } else { install_packages(&packages) }
}

fn lint_go() -> Result<(), ExitCode> {
    // `gofmt -l` exits with 0 even if it lists files.
    let format = command_without_package_env("gofmt")
        .args(["-l", GO_CLIENT_DIR])
        .output()
        .map_err(report_spawn_error)?;
    if !format.status.success() || !format.stdout.is_empty() {
        eprintln!(
            "gofmt -l {GO_CLIENT_DIR}:\n{}",
            String::from_utf8_lossy(&[format.stdout, format.stderr].concat())
        );
        return Err(ExitCode::FAILURE);
    }
    run_in_directory(GO_CLIENT_DIR, "go", &["vet", "./..."])
}

fn lint_typescript() -> Result<(), ExitCode> {
    run_program(
        "npm",
        [
            "install",
            "--no-audit",
            "--no-fund",
            "--loglevel=error",
            "--prefix",
            NPM_TOOLS_DIR,
            BIOME_LINTER_PACKAGE,
        ],
        None,
    )?;
    // Biome reads its configuration from the working directory.
    let biome = std::path::absolute(format!("{NPM_TOOLS_DIR}/node_modules/.bin/biome"))
        .map_err(report_spawn_error)?;
    run_in_directory(TYPESCRIPT_CLIENT_DIR, &biome.to_string_lossy(), &["lint", "--error-on-warnings"])
}

fn run_in_directory(directory: &str, program: &str, arguments: &[&str]) -> Result<(), ExitCode> {
    let status = command_without_package_env(program)
        .args(arguments)
        .current_dir(directory)
        .status()
        .map_err(report_spawn_error)?;
    if status.success() { Ok(()) } else { Err(ExitCode::FAILURE) }
}

fn report_spawn_error(error: impl std::fmt::Display) -> ExitCode {
    eprintln!("cannot start a linter: {error}");
    ExitCode::from(3)
}
