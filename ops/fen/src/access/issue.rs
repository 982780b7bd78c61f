//! `fen access issue`: issues a certificate for a person or a program.

use crate::exit::{Exit, Failure, file_failure, print_result};
use clap::Args;
use fen_access::Principal;
use fen_cluster::certificates::CaDirectory;
use std::path::PathBuf;

/// Issue a client certificate for a person or a program.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen access issue clerk-1 --request clerk-1.csr --authority /media/safe --out clerk-1 --days 90

Writes client.pem and authority.pem. With --request, add the request's private key as client.key: then --certificates takes the directory.
Without --request a private key is created too, as client.key: give the directory only to its owner.")]
pub(super) struct Arguments {
    /// The name: clerk-1 is a person, service/payroll a program.
    #[arg(value_name = "NAME")]
    principal: Principal,
    /// A certificate signing request (PEM). Its owner keeps the private key.
    #[arg(long, value_name = "FILE")]
    request: Option<PathBuf>,
    /// The directory with the certificate authority: authority.pem and authority.key. It can be on a removable drive.
    #[arg(long, value_name = "DIR", default_value = ".")]
    authority: PathBuf,
    /// Write the certificate into this directory [default: the name].
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// How many days the certificate is valid.
    #[arg(long, default_value_t = 90)]
    days: u16,
}

/// Runs the command.
pub(super) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let Arguments { principal, days, .. } = arguments;
    let with_help = |error| {
        Failure::from(error).with_help(
            "--authority names the directory with authority.pem and authority.key, --request the signing request",
        )
    };
    let request = arguments.request.as_deref();
    let request = request.map(|path| std::fs::read_to_string(path).map_err(file_failure(path)));
    let request = request.transpose()?;
    let out = arguments.out.clone().unwrap_or_else(|| principal.short_name().replace('/', "-").into());
    let ca = CaDirectory::open(&arguments.authority).map_err(with_help)?;
    ca.issue_principal_certificate(principal, request.as_deref(), &out, *days).map_err(with_help)?;
    let out_dir = out.display().to_string();
    let output = serde_json::json!({"principal": principal, "folder": out_dir, "days": days, "has_key": request.is_none()});
    print_result(
        json,
        &output,
        &format!("issued a certificate for {principal}, valid for {days} days: --certificates {out_dir}\n"),
    )
}
