//! `fen access`: a cluster's access control, and the certificates that identify its users.
//!
//! Grants are stored in the cluster. Certificates are signed locally, on the machine that has the CA key.

pub(crate) mod audit;
mod issue;
pub(crate) mod proposals;

use crate::confirm;
use crate::connect::{ClusterArgs, block_on};
use crate::exit::{Exit, Failure, print_json, print_result, print_text};
use crate::ids::{parse_day, parse_id_or_iban};
use crate::order::parse_amount;
use crate::print::{Table, currency, unsigned_money};
use clap::{Args, Subcommand};
use fen_access::access::{AccessCommand, Grant as Given, Scope};
use fen_access::audit::format_timestamp;
use fen_access::request::{AccessControlRequest, AccessReply};
use fen_access::{Principal, Role};
use fen_api::Client;
use fen_terms::Day;

/// Manage who may do what on a cluster: certificates and roles.
#[derive(Args, Debug)]
#[command(after_help = "Example, as the administrator of a new cluster:
  fen access issue sun --authority fen-dev --out sun
  fen access grant sun security-officer --endpoint 127.0.0.1:7001 --certificates fen-dev
  fen access grant clerk-1 teller --ledger 156 --up-to 50000.00 --endpoint 127.0.0.1:7001 --certificates fen-dev
  fen access list --endpoint 127.0.0.1:7001 --certificates sun
  fen access close --endpoint 127.0.0.1:7001 --certificates sun

docs/access.md explains the roles and all steps.")]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand, Debug)]
enum Command {
    Issue(issue::Arguments),
    Grant(Grant),
    Revoke(RevokeRoleArguments),
    List(ListGrantsArguments),
    Close(EnforceAccessArguments),
}

/// Grant a role to a person or a program. Granting it again replaces its limits.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen access grant clerk-1 teller --ledger 156 --up-to 50000.00 --per-day 200000.00 --endpoint 127.0.0.1:7001 --certificates sun

Roles: reader, teller, loan-officer, accountant, submitter, releaser, product-owner, operator, auditor, security-officer, relay,
payment-service, monitor, administrator. A second security officer must approve a security officer's grant: `fen approve`.")]
struct Grant {
    /// The name: clerk-1 is a person, service/payroll a program.
    #[arg(value_name = "NAME")]
    principal: Principal,
    /// The role.
    role: Role,
    /// Only in this ledger, by its currency's ISO 4217 number. Can be repeated.
    #[arg(long, value_name = "NUMBER")]
    ledger: Vec<u32>,
    /// Only for loans of this product. Can be repeated.
    #[arg(long, value_name = "ID", value_parser = parse_id_or_iban)]
    product: Vec<u128>,
    /// The largest amount without maker-checker approval. Needs one --ledger, which gives the currency.
    #[arg(long, value_name = "AMOUNT", requires = "ledger")]
    up_to: Option<String>,
    /// The total that the person may move in one day without approval. Needs one --ledger. On a terminal, fen asks for it where --up-to is
    /// given: many small payments are the way around that.
    #[arg(long, value_name = "AMOUNT", requires = "ledger")]
    per_day: Option<String>,
    /// For a teller: the code of the bank's accounts that are cash. Can be repeated [default: 1001].
    #[arg(long, value_name = "CODE")]
    cash_code: Vec<u16>,
    /// The person behind this name, if one person has several names: they cannot approve each other's proposals.
    #[arg(long, value_name = "NAME")]
    person: Option<Principal>,
    #[command(flatten)]
    reach: ClusterArgs,
}

/// Revoke one role, or all roles, of a person or a program.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen access revoke clerk-1 --endpoint 127.0.0.1:7001 --certificates sun")]
struct RevokeRoleArguments {
    /// The name.
    #[arg(value_name = "NAME")]
    principal: Principal,
    /// The role [default: all roles].
    role: Option<Role>,
    #[command(flatten)]
    reach: ClusterArgs,
}

/// List all roles, and who granted them.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen access list --as-of 2026-12-01 --endpoint 127.0.0.1:7001 --certificates sun")]
struct ListGrantsArguments {
    /// As of the end of this day, UTC [default: now].
    #[arg(long, value_name = "DAY", value_parser = parse_day)]
    as_of: Option<Day>,
    #[command(flatten)]
    reach: ClusterArgs,
}

/// Hand over to the security officers: nobody is an administrator any more. Needs two security officers.
#[derive(Args, Debug)]
#[command(after_help = "Example:
  fen access close --endpoint 127.0.0.1:7001 --certificates sun

Afterwards, everything that needs approval needs two people. On a plaintext cluster, this also starts enforcing roles.")]
struct EnforceAccessArguments {
    #[command(flatten)]
    reach: ClusterArgs,
}

/// Runs the command.
pub(crate) fn run(arguments: &Arguments, json: bool) -> Result<Exit, Failure> {
    match &arguments.command {
        Command::Issue(arguments) => issue::run(arguments, json),
        Command::Grant(grant) => {
            let Grant { principal, role, person, reach, .. } = grant;
            let (principal, person, scope) = (principal.clone(), person.clone(), grant.parse_scope()?);
            let done = format!("{principal} now has the role {}", role_name(*role));
            let command = AccessCommand::Grant { principal, role: *role, scope, person };
            execute_and_print(reach, &AccessControlRequest::GrantOrRevokeRole(command), &done, json)
        }
        Command::Revoke(RevokeRoleArguments { principal, role, reach }) => {
            let command = AccessCommand::Revoke { principal: principal.clone(), role: *role };
            let role = role.map_or("any role".to_owned(), |role| format!("the role {}", role_name(role)));
            let done = format!("{principal} no longer has {role}");
            execute_and_print(reach, &AccessControlRequest::GrantOrRevokeRole(command), &done, json)
        }
        Command::List(arguments) => list_grants(arguments, json),
        Command::Close(close) => execute_and_print(
            &close.reach,
            &AccessControlRequest::EnforceGrants,
            "access is closed: roles are enforced, and nobody is an administrator",
            json,
        ),
    }
}

impl Grant {
    fn parse_scope(&self) -> Result<Scope, Failure> {
        let parse_amount = |option: &str, text: &Option<String>| match (text, &self.ledger[..]) {
            (None, _) => Ok(None),
            (Some(text), [ledger]) => parse_amount(text, *ledger).map(Some),
            (Some(_), _) => Err(Failure::usage(format!("{option}: an amount needs exactly one currency"))
                .with_help("specify one --ledger; each currency needs its own role")),
        };
        let amount_limit = parse_amount("--up-to", &self.up_to)?;
        let prompted =
            if amount_limit.is_some() && self.per_day.is_none() { prompt_daily_limit()? } else { None };
        let daily_limit =
            parse_amount("--per-day", if prompted.is_some() { &prompted } else { &self.per_day })?;
        let products = self.product.iter().map(u128::to_string).collect();
        let cash_codes = self.cash_code.iter().copied().collect();
        Ok(Scope {
            ledgers: self.ledger.iter().copied().collect(),
            products,
            amount_limit,
            daily_limit,
            cash_codes,
        })
    }
}

/// On a terminal, prompts for the daily limit without approval. Returns `None` if the user enters no limit.
fn prompt_daily_limit() -> Result<Option<String>, Failure> {
    if !confirm::is_interactive() {
        return Ok(None);
    }
    let input = confirm::prompt_line(
        "Daily limit for all payments together, such as 200000.00? Leave empty for no daily limit.",
    )?;
    Ok(Some(input).filter(|input| !input.is_empty()))
}

/// Returns a role's name as written on the command line.
fn role_name(role: Role) -> String {
    role.name().replace('_', "-")
}

/// Sends an access control request to the cluster and returns its reply.
pub(crate) async fn send_request(
    client: &Client,
    request: &AccessControlRequest,
) -> Result<AccessReply, Failure> {
    let json = serde_json::to_string(request).map_err(Failure::usage)?;
    let reply = client.send_access_command(&json).await?;
    serde_json::from_str(&reply).map_err(|_| unexpected_reply())
}

/// Connects to the cluster and sends one access control request.
pub(crate) fn request(reach: &ClusterArgs, request: &AccessControlRequest) -> Result<AccessReply, Failure> {
    block_on(async { send_request(&reach.create_client()?, request).await })
}

/// Returns the error for a reply of an unexpected type.
pub(crate) fn unexpected_reply() -> Failure {
    Failure::unreachable("unexpected response from the cluster")
        .with_help("install the same release on this machine and on the cluster")
}

/// Executes a request and prints `done` on success.
pub(crate) fn execute_and_print(
    connection: &ClusterArgs,
    request: &AccessControlRequest,
    done: &str,
    json: bool,
) -> Result<Exit, Failure> {
    let reply = self::request(connection, request)?;
    let AccessReply::Done { text } = reply else { return Err(unexpected_reply()) };
    print_result(json, &serde_json::json!({"done": text}), &format!("{done}\n"))
}

/// Returns the end of a day, in milliseconds since 1970.
fn end_of_day_ms(day: Day) -> u64 {
    u64::try_from(i64::from(day.number()) + 1).unwrap_or(0).saturating_mul(86_400_000).saturating_sub(1)
}

fn list_grants(arguments: &ListGrantsArguments, json: bool) -> Result<Exit, Failure> {
    let reply = request(&arguments.reach, &AccessControlRequest::ListGrants)?;
    let AccessReply::GrantList { mode, caller: you, mut grants } = reply else {
        return Err(unexpected_reply());
    };
    let at = arguments.as_of.map_or(u64::MAX, end_of_day_ms);
    grants.retain(|grant| grant.was_active_at(at));
    if json {
        return print_json(&serde_json::json!({"mode": mode, "you": you, "grants": grants}));
    }
    let you = you.map_or("anonymous".to_owned(), |you| you.to_string());
    let mode_description = match mode.as_str() {
        "open" => "open: roles are not enforced",
        "administered" => "administered: an administrator may do everything, until `fen access close`",
        _closed => "closed: anything not granted is rejected",
    };
    print_text(&format!("{mode_description}\nyou are {you}\n{}", format_grants(&grants)))
}

fn format_grants(grants: &[Given]) -> String {
    let or_all = |list: Vec<String>| if list.is_empty() { "all".to_owned() } else { list.join(" ") };
    let limit = |scope: &Scope, amount: Option<u128>| {
        let ledger = scope.ledgers.first().copied().unwrap_or(0);
        amount.map_or_default(|amount| unsigned_money(ledger, amount))
    };
    let name = |principal: &Option<Principal>| principal.as_ref().map_or_default(Principal::to_string);
    Table::of(grants)
        .text("who", |grant| &grant.principal)
        .text("role", |grant| {
            grant
                .scope
                .cash_codes
                .iter()
                .fold(role_name(grant.role), |text, code| format!("{text}, cash {code}"))
        })
        .text("ledgers", |grant| or_all(grant.scope.ledgers.iter().copied().map(currency).collect()))
        .text("products", |grant| or_all(grant.scope.products.iter().cloned().collect()))
        .text("amount limit", |grant| limit(&grant.scope, grant.scope.amount_limit))
        .text("daily limit", |grant| limit(&grant.scope, grant.scope.daily_limit))
        .text("since", |grant| {
            format_timestamp(grant.granted_at).split('T').next().unwrap_or_default().to_owned()
        })
        .text("granted by", |grant| name(&grant.granted_by))
        .text("approved by", |grant| name(&grant.approved_by))
        .render()
}
