//! The command line. Without a command it runs the service; each command is one call to the running service.

mod output;

use crate::arguments::{InterbankArguments, InterbankSubcommand, PaymentOrderArguments};
use crate::config::InterbankConfig;
use crate::error::InterbankError;
use crate::http::{self, RESPONSE_BYTES_MAX};
use crate::{cards, ids, private_files, screening, service, store};
use bytes::Bytes;
use clap::Parser;
use fen_encryption::Keys;
use http_body_util::Full;
use hyper::Request;
use serde_json::{Value, json};
use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

const TOKEN_ENV_VAR: &str = "FEN_INTERBANK_TOKEN";
/// The request timeout, long enough for a large payment file or sanctions list.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(10);

/// Exchanges payments with other banks.
#[derive(Parser, Debug)]
#[command(name = "fen-interbank", version, term_width = 0)]
struct FenInterbank {
    /// Print the result as JSON.
    #[arg(long, global = true)]
    json: bool,
    /// The file with the user's token.
    #[arg(long, global = true, value_name = "FILE")]
    token: Option<PathBuf>,
    #[command(flatten)]
    arguments: InterbankArguments,
}

/// The method, path and body of a request.
type HttpRequestParts = (&'static str, String, Vec<u8>);

/// Runs the program with the process's arguments.
pub fn main() -> ExitCode {
    private_files::set_private_umask();
    let program = FenInterbank::parse();
    let log =
        tracing_subscriber::fmt::layer().with_writer(std::io::stderr).with_ansi(false).with_target(false);
    tracing_subscriber::registry()
        .with(log)
        .with(Targets::new().with_target("fen_interbank", LevelFilter::INFO))
        .init();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    let result = runtime.map_err(|error| InterbankError::unavailable("threads", error)).and_then(|runtime| {
        let result = runtime.block_on(run(&program));
        // Background threads still use the runtime. They end with the process.
        std::mem::forget(runtime);
        result
    });
    match result {
        Ok((output, exit_code)) => {
            let _closed_pipe = std::io::stdout().write_all(&output);
            exit_code.into()
        }
        Err(error) => {
            eprintln!("fen interbank: {error}");
            error.exit_code().into()
        }
    }
}

/// Returns the output and the exit code.
async fn run(program: &FenInterbank) -> Result<(Vec<u8>, u8), InterbankError> {
    if let Some(InterbankSubcommand::User { name, role, out }) = &program.arguments.task {
        return Ok((create_user(name, role, out, program.json)?.into_bytes(), 0));
    }
    let file = program
        .arguments
        .config
        .clone()
        .or_else(|| std::env::var_os("FEN_INTERBANK_CONFIG").map(PathBuf::from));
    let config = InterbankConfig::read(file.as_deref().unwrap_or(Path::new("/etc/fen/interbank.toml")))?;
    let Some(task) = &program.arguments.task else {
        return service::run(config).await.map(|()| (Vec::new(), 0));
    };
    if let InterbankSubcommand::Backup { directory } = task {
        let keys =
            config.load_keys()?.ok_or(InterbankError::field("key", "a backup needs it, to be encrypted"))?;
        let copied = store::back_up(&config.state_directory, directory, &keys);
        return copied
            .map(|()| (Vec::new(), 0))
            .map_err(|error| InterbankError::unavailable(directory.display(), error));
    }
    let body = send(&config, program.token.as_deref(), build_service_call(task)?).await?;
    if matches!(task, InterbankSubcommand::Message { hash: Some(_) }) {
        return Ok((body.to_vec(), 0));
    }
    let value: Value =
        serde_json::from_slice(&body).map_err(|error| InterbankError::unavailable("response", error))?;
    let exit_code = if matches!(task, InterbankSubcommand::Pay(_) | InterbankSubcommand::PayFile { .. }) {
        output::exit_code(&value)
    } else {
        0
    };
    let text = if program.json { format!("{value}\n") } else { output::format_response(&value) };
    Ok((text.into_bytes(), exit_code))
}

fn create_user(name: &str, roles: &[String], file: &Path, as_json: bool) -> Result<String, InterbankError> {
    if name.is_empty() || name.chars().any(|character| character == ':' || character.is_control()) {
        return Err(InterbankError::field("name", "it must not be empty or contain a colon"));
    }
    let secret = Keys::generate_text().map_err(|error| InterbankError::unavailable("token", error))?;
    let token = secret.trim();
    let written = OpenOptions::new().write(true).create_new(true).open(file);
    written
        .and_then(|mut out| writeln!(out, "{token}"))
        .map_err(|error| InterbankError::invalid(file.display(), error))?;
    let (name, hash, roles) = (json!(name), json!(ids::sha256_hex(token.as_bytes())), json!(roles));
    Ok(if as_json {
        format!("{}\n", json!({"name": name, "token_sha256": hash, "roles": roles}))
    } else {
        format!("\n[[user]]\nname = {name}\ntoken_sha256 = {hash}\nroles = {roles}\n")
    })
}

/// Escapes a segment of a path or a value of a query string.
fn percent_encode(text: &str) -> String {
    text.bytes().map(|byte| format!("%{byte:02X}")).collect::<Vec<_>>().concat()
}

fn payment_order_json(order: &PaymentOrderArguments) -> Value {
    json!({
        "id": order.id, "amount": order.amount, "loan": order.loan,
        "debtor": {"account": order.from},
        "creditor": {"name": order.to_name, "account": order.to, "bank": order.to_bank},
        "remittance": order.remittance, "reference": order.reference,
    })
}

fn build_service_call(task: &InterbankSubcommand) -> Result<HttpRequestParts, InterbankError> {
    use InterbankSubcommand as T;
    let get = |path: &str| ("GET", format!("/v1/{path}"), Vec::new());
    let operation = |payment: &str, name: &str, body: Value| {
        ("POST", format!("/v1/payments/{}/{name}", percent_encode(payment)), body.to_string().into_bytes())
    };
    Ok(match task {
        T::Status | T::User { .. } | T::Backup { .. } => get("status"),
        T::Pay(order) => {
            ("POST", "/v1/payments".to_owned(), payment_order_json(order).to_string().into_bytes())
        }
        T::PayFile { file } => {
            let content = fs::read(file).map_err(|error| InterbankError::invalid(file.display(), error))?;
            ("POST", "/v1/files".to_owned(), content)
        }
        T::Show { payment } => get(&format!("payments/{}", percent_encode(payment))),
        T::List { list, limit, after } => get(&format!(
            "payments?list={list}&limit={limit}&after={}",
            percent_encode(after.as_deref().unwrap_or_default())
        )),
        T::Approve { payment } => operation(payment, "approve", json!({})),
        T::Cancel { payment } => operation(payment, "cancel", json!({})),
        T::Return { payment, code } => operation(payment, "return", json!({"reason": code})),
        T::Recall { payment, code } => operation(payment, "recall", json!({"reason": code})),
        T::AcceptRecall { payment } => operation(payment, "accept-recall", json!({})),
        T::RejectRecall { payment, code } => operation(payment, "reject-recall", json!({"reason": code})),
        T::Assign { payment, account, loan } => {
            operation(payment, "assign", json!({"account": account, "loan": loan}))
        }
        T::Resolve { payment, outcome, evidence } => {
            operation(payment, "resolve", json!({"outcome": outcome, "evidence": evidence}))
        }
        T::Reconciliations => get("reconciliations?limit=10"),
        T::Message { hash: None } => get("rejected-messages"),
        T::Message { hash: Some(hash) } if hash.bytes().all(|byte| byte.is_ascii_hexdigit()) => {
            get(&format!("messages/{hash}"))
        }
        T::Message { hash: Some(_) } => {
            return Err(InterbankError::field("hash", "expected 64 hexadecimal digits"));
        }
        T::Screening(action) => screening::build_screening_request(action)?,
        T::Card(command) => cards::http_request_for_card_command(command)?,
    })
}

async fn send(
    config: &InterbankConfig,
    token_file: Option<&Path>,
    call: HttpRequestParts,
) -> Result<Bytes, InterbankError> {
    let token = match token_file {
        Some(file) => {
            fs::read_to_string(file).map_err(|error| InterbankError::invalid(file.display(), error))?
        }
        None => std::env::var(TOKEN_ENV_VAR).map_err(|_| {
            InterbankError::field("token", "give a user's with --token or FEN_INTERBANK_TOKEN")
        })?,
    };
    let (origin, ca) = match &config.tls {
        None => (format!("http://{}", config.listen), None),
        Some(tls) => {
            let name = tls.expected_server_name.as_deref().unwrap_or("localhost");
            (
                format!("https://{name}:{}", config.listen.port()),
                Some(tls.ca.as_ref().unwrap_or(&tls.certificate).as_path()),
            )
        }
    };
    let (method, path, body) = call;
    let request = Request::builder().method(method).uri(format!("{origin}{path}"));
    let request =
        request.header("authorization", format!("Bearer {}", token.trim())).body(Full::new(body.into()));
    let request = request.map_err(|error| InterbankError::invalid("request", error))?;
    let response = http::client(ca, None)?.send(request, REQUEST_TIMEOUT, RESPONSE_BYTES_MAX).await;
    let (status, body) = response
        .and_then(|response| Ok((response.status().as_u16(), response.into_body()?)))
        .map_err(|error| InterbankError::unavailable(format!("no service responds at {origin}"), error))?;
    if (200..300).contains(&status) {
        return Ok(body);
    }
    let value: Value = serde_json::from_slice(&body).unwrap_or_default();
    let message =
        value["error"]["message"].as_str().map_or_else(|| format!("HTTP status {status}"), str::to_owned);
    Err(InterbankError::Response { status, message })
}
