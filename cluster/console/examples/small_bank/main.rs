//! Serves the console for a small in-memory bank, to preview pages during development:
//! `cargo run -p fen-console --example small_bank`.

#![allow(unreachable_pub, reason = "the tests share this module")]

mod bank;

use fen_console::{EmbeddedHost, LoginStore, routes, serve};
use std::sync::Arc;
use tokio::net::TcpListener;

#[tokio::main]
async fn main() -> std::io::Result<()> {
    let port = std::env::args().nth(1).and_then(|port| port.parse().ok()).unwrap_or(7300);
    let listener = TcpListener::bind(("127.0.0.1", port)).await?;
    println!("http://{}/console/ until Ctrl-C", listener.local_addr()?);
    let files = tempfile::tempdir()?;
    let host = EmbeddedHost::without_login(bank::small_bank()).with_files_directory(files.path());
    let pages = routes(Arc::new(host), Arc::new(LoginStore::default()));
    match serve(listener, pages).await {}
}
