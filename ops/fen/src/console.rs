//! `fen console`: the web console. For a cluster, whose nodes serve the console, it prints a login link. For
//! a local data directory, it serves the console itself.

use crate::access::{send_request, unexpected_reply};
use crate::connect::{ClusterArgs, block_on, run_until_stop_signal};
use crate::errors::open_existing;
use crate::exit::{Exit, Failure, print_result, print_stdout};
use clap::Args;
use fen_access::request::{AccessControlRequest, AccessReply};
use fen_api::Client;
use fen_console::{EmbeddedHost, LoginStore};
use fen_customers::CustomerStore;
use serde_json::json;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::net::TcpListener;

/// Open the web console: print a link that logs in one browser.
#[derive(Args, Debug)]
#[command(after_help = "Example for a cluster, whose nodes serve the console:
  fen console --endpoint 127.0.0.1:7001 --certificates fen-dev

Example for a local data directory (runs until Ctrl-C):
  fen console --data books

The link works once, within an hour, and logs the browser in as the holder of the certificate. See docs/console.md.")]
pub(crate) struct Arguments {
    /// Serve the console for the ledger in this data directory, to this machine only.
    #[arg(long, value_name = "DIR", required_unless_present = "endpoint")]
    data: Option<PathBuf>,
    /// With --data: the port; 0 is any free one.
    #[arg(long, default_value_t = 7300)]
    port: u16,
    /// Use a cluster: a node's client address, as host:port.
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',', conflicts_with = "data")]
    endpoint: Vec<String>,
    /// With --endpoint: the directory with authority.pem, client.pem and client.key. Without it the connection is not encrypted.
    #[arg(long, value_name = "DIR", requires = "endpoint")]
    certificates: Option<PathBuf>,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    let print_url = |url: &str| print_result(json, &json!({"url": url}), &format!("{url}\n")).map(drop);
    if let Some(directory) = &arguments.data {
        block_on(serve(directory, arguments.port, json, print_url))?;
    } else {
        let connection = ClusterArgs::new(arguments.endpoint.clone(), arguments.certificates.clone());
        print_url(&block_on(async { login_link(&connection.create_client()?).await })?)?;
    }
    Ok(Exit::Success)
}

/// Requests a login link to a cluster's console for the holder of the client certificate.
pub(crate) async fn login_link(client: &Client) -> Result<String, Failure> {
    let AccessReply::LoginLink { url } = send_request(client, &AccessControlRequest::CreateLoginLink).await?
    else {
        return Err(unexpected_reply());
    };
    Ok(url)
}

async fn serve(
    directory: &Path,
    port: u16,
    json: bool,
    print_url: impl Fn(&str) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let ledger = Arc::new(open_existing(directory)?);
    let bind_error = |error: std::io::Error| {
        Failure::unreachable(format!("port {port}: {error}"))
            .with_help("choose another port: --port 0 picks a free one")
    };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.map_err(bind_error)?;
    let address = listener.local_addr().map_err(bind_error)?;
    let logins = Arc::new(LoginStore::default());
    print_url(&format!("http://{address}{}", logins.create_login_link("")))?;
    if !json {
        print_stdout(
            "Open the link in a browser on this machine; it works once. Press Ctrl-C to stop the console.\n",
        )?;
    }
    let customers = Arc::new(CustomerStore::new(directory.join("customers"), 0));
    let files =
        fen_workflows::files::PaymentFiles::new(&*ledger, directory.join("batches"), Some(customers.clone()));
    crate::batch::store_staged_texts(&files);
    let host = EmbeddedHost::new(ledger)
        .with_files_directory(directory.join("batches"))
        .with_customer_file(customers);
    let router = fen_console::routes(Arc::new(host), logins);
    run_until_stop_signal(async { match fen_console::serve(listener, router).await {} }).await
}
