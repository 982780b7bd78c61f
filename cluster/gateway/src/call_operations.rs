//! Maps a call to its operation, where the call's name is enough to determine it.

use super::rest::operations::is_operation_path;
use super::rest::routes::{ROUTES, RestRoute};
use axum::http::Method;
use fen_access::Operation;
use fen_json::report::Report;

pub(crate) use super::rest::routes::CallAccess;

/// Returns a call's operation and its display name: `Ledger/CreateTransfers`, or the route.
pub(crate) fn classify_call<'a>(
    method: &Method,
    path: &'a str,
    matched: Option<&'a str>,
) -> (CallAccess, &'a str) {
    // Health checks and reflection are open to every authenticated caller.
    if path.starts_with("/grpc.health.") || path.starts_with("/grpc.reflection.") {
        return (CallAccess::Unrestricted, path);
    }
    match path.strip_prefix("/fen.v1.") {
        Some(call) => (classify_grpc(call), call),
        None => (
            matched.map_or(CallAccess::UnknownCall, |route| classify_rest(method, route)),
            matched.unwrap_or(path),
        ),
    }
}

/// Returns a call's metric label: its gRPC method or its route, or `None` if it is not served. Any other name would let
/// callers create time series.
pub(crate) fn call_label<'a>(path: &'a str, matched: Option<&'a str>) -> Option<&'a str> {
    let Some(call) = path.strip_prefix("/fen.v1.") else { return matched };
    call.split_once('/').map(|(_, method)| method).filter(|_| classify_grpc(call) != CallAccess::UnknownCall)
}

/// Returns whether a call belongs to operators and monitors.
pub(crate) fn is_operator_call(call: &str) -> bool {
    call.starts_with("Cluster/")
        || call.starts_with("/grpc.")
        || ["/metrics", "/healthz", "/readyz"].contains(&call)
}

/// Returns whether a call is an operator's that does not read all shards. It is served during an upgrade, and by a node
/// that has left the cluster.
pub(crate) fn operates_cluster(call: &str) -> bool {
    is_operator_call(call)
        && !["Cluster/Verify", "Cluster/VerifyLoans", "Cluster/VerifyReferences", "Cluster/BeginBackup"]
            .contains(&call)
}

/// Classifies a gRPC call by its name in `fen.proto`.
fn classify_grpc(call: &str) -> CallAccess {
    use Operation as Op;
    CallAccess::RequiresPermission(match call {
        "Ledger/CreateAccounts"
        | "Ledger/CreateTransfers"
        | "Ledger/Submit"
        | "Ledger/CreateTransfersWithBalances"
        | "Ledger/OpenAccounts"
        | "Ledger/SetLimits"
        | "Ledger/EndChains"
        | "Ledger/Loans"
        | "Ledger/Execute"
        | "Cluster/AddNode"
        | "Cluster/ReplaceNode"
        | "Cluster/RemoveNode"
        | "Cluster/MoveNode"
        | "Cluster/MoveReplica"
        | "Cluster/AddShard"
        | "Cluster/CancelSplit"
        | "Cluster/Rebalance"
        | "Cluster/Access"
        | "Batches/Order"
        // A caller who closes days sees which files are due, and nothing more.
        | "Batches/List"
        | "Batches/Standing" => return CallAccess::DependsOnRequestBody,
        "Ledger/LookupAccounts"
        | "Ledger/GetAccountBalances"
        | "Ledger/GetPosition"
        | "Ledger/LookupPositions"
        | "Ledger/QueryAccounts" => Op::ReadAccounts,
        "Ledger/LookupTransfers"
        | "Ledger/GetAccountTransfers"
        | "Ledger/QueryTransfers"
        | "Ledger/GetStatement" => Op::ReadTransfers,
        "Ledger/LookupLoans" | "Ledger/LoansOf" | "Ledger/GetLoanStatement" | "Batches/Moved" => {
            Op::ReadLoans
        }
        "Ledger/GetTrialBalance"
        | "Ledger/GetGeneralLedger"
        | "Ledger/GetPortfolio"
        | "History/GetTurnover" => Op::ReadSums,
        "Ledger/GetDayEndStatus" => Op::ReadProducts,
        "Ledger/Feed" | "Cluster/ListLost" => Op::ReadFeed,
        "History/SearchTransfers" | "History/SearchAccounts" => Op::Search,
        "History/Export" => Op::Export,
        "History/GetHeads" | "History/ProveConsistency" => Op::ReadHeads,
        "History/ProveInclusion" => Op::Prove,
        "Cluster/Status" | "Cluster/Health" | "Cluster/GetPlan" | "Cluster/GetRebalancePlan" | "Cluster/Releases" => Op::ReadStatus,
        "Cluster/Init" => Op::Found,
        "Cluster/TransferLeader" => Op::TransferLeader,
        "Cluster/Restart" => Op::Restart,
        "Cluster/Recover" => Op::RecoverCluster,
        "Cluster/Promote" | "Cluster/Fence" => Op::SwitchSites,
        "Cluster/Verify" | "Cluster/VerifyLoans" | "Cluster/VerifyReferences" => Op::Verify,
        "Cluster/Archive" | "Cluster/ArchiveTo" => Op::Archive,
        "Cluster/Upgrade" => Op::Upgrade,
        "Cluster/BeginBackup" | "Cluster/ReadBackup" | "Cluster/NoteBackup" => Op::BackUp,
        _unknown => return CallAccess::UnknownCall,
    })
}

/// Classifies a REST call by its route. A route that runs a `fen exec` command is authorised as that command.
fn classify_rest(method: &Method, path: &str) -> CallAccess {
    let method = if *method == Method::HEAD { &Method::GET } else { method };
    let is_match =
        |route: &&RestRoute| route.path == path && method.as_str().eq_ignore_ascii_case(route.method);
    // For a known path with an unsupported method, the only response is that the method is not allowed.
    let route = ROUTES.iter().find(is_match).or_else(|| ROUTES.iter().find(|route| route.path == path));
    let is_command =
        || Report::REST_ROUTES.iter().any(|report| report.path == path) || is_operation_path(path);
    route.map_or(
        if is_command() { CallAccess::DependsOnRequestBody } else { CallAccess::UnknownCall },
        |route| route.access,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_served_calls_have_a_metric_label() {
        let service = Some("/fen.v1.Ledger/{*rest}");
        assert_eq!(call_label("/fen.v1.Ledger/CreateTransfers", service), Some("CreateTransfers"));
        assert_eq!(call_label("/fen.v1.Ledger/CreateTransfers2", service), None);
        assert_eq!(call_label("/v1/accounts/7", Some("/v1/accounts/{id}")), Some("/v1/accounts/{id}"));
        assert_eq!(call_label("/v1/unknown", None), None);
    }

    /// A call that is missing from the tables would stop being served once grants are enforced.
    #[test]
    fn every_served_call_is_classified() {
        let (mut service, mut calls) = (String::new(), 0);
        for line in include_str!("../../api/proto/fen.proto").lines().map(str::trim) {
            if let Some(name) = line.strip_prefix("service ") {
                name.trim_end_matches(" {").clone_into(&mut service);
            }
            if let Some(name) = line.strip_prefix("rpc ").and_then(|rest| rest.split('(').next()) {
                let path = format!("/fen.v1.{service}/{name}");
                assert_ne!(classify_call(&Method::POST, &path, None).0, CallAccess::UnknownCall, "{path}");
                calls += 1;
            }
        }
        assert!(calls > 50, "{calls}");
        let routes = include_str!("rest.rs").lines().chain(include_str!("listener.rs").lines());
        let routes = routes.filter_map(|line| line.trim().strip_prefix(".route(\"")?.split('"').next());
        let routes: Vec<&str> = routes.collect();
        assert!(routes.len() > 20, "{routes:?}");
        for route in routes {
            assert_ne!(classify_call(&Method::GET, route, Some(route)).0, CallAccess::UnknownCall, "{route}");
        }
        assert_eq!(classify_call(&Method::POST, "/fen.v1.Ledger/Steal", None).0, CallAccess::UnknownCall);
        assert_eq!(classify_call(&Method::GET, "/v1/steal", None).0, CallAccess::UnknownCall);
    }
}
