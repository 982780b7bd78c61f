//! Deprecated aliases for names from earlier releases. Each is exported from its original path.

#![allow(deprecated, reason = "this module declares the deprecated aliases")]

use crate::client::ClientFuture;
use crate::{BATCHING_DELAY_TIMEOUT, BatchingDelay, cluster_status, node_reports, problems};
use std::time::Duration;

/// The name of [`BATCHING_DELAY_TIMEOUT`] in release 0.1.0.
#[deprecated(note = "renamed to `BATCHING_DELAY_TIMEOUT`")]
pub const COMPANY_PATIENCE: Duration = BATCHING_DELAY_TIMEOUT;

/// The name of [`BatchingDelay`] in release 0.1.0.
#[deprecated(note = "renamed to `BatchingDelay`")]
pub type Company = BatchingDelay;

/// The name of [`ClientFuture`] in release 0.2.0.
#[deprecated(note = "renamed to `ClientFuture`")]
pub type Asked<'a, T> = ClientFuture<'a, T>;

/// The name of [`NodeStatusResponse`](cluster_status::NodeStatusResponse) in release 0.2.0.
#[deprecated(note = "renamed to `NodeStatusResponse`")]
pub type Answer = cluster_status::NodeStatusResponse;

/// The name of [`ClusterReport`](node_reports::ClusterReport) in release 0.2.0.
#[deprecated(note = "renamed to `ClusterReport`")]
pub type Told = node_reports::ClusterReport;

/// The name of [`Problem`](problems::Problem) in release 0.2.0.
#[deprecated(note = "renamed to `Problem`")]
pub type Trouble = problems::Problem;
