//! Deterministic simulation of a complete cluster on one thread from one seed. It runs the production code
//! for the log, consensus, checkpoints, snapshots, cluster directory, proposer, router and gateway on
//! simulated time, network and disk.
//!
//! A run has three phases. First, faults are injected ([`plan`]) while clients keep sending requests
//! ([`clients`]), and safety must hold. Then all faults are healed, and every operation must complete.
//! Finally, the [`oracle`]s check the result. The same seed gives the same trace hash on any machine
//! ([`entropy`]).
//!
//! Deliberately out of scope: the layers above the gateway's calls (gRPC, TLS), which are tested on real
//! sockets.

pub mod batch;
pub mod clients;
pub mod disk;
pub mod entropy;
pub mod failures;
pub mod growth;
pub mod log_recorder;
pub mod marks;
#[cfg(feature = "mutations")]
pub mod mutations;
pub mod oracle;
pub mod outage;
pub mod partition;
mod payments;
pub mod plan;
pub mod rng;
pub mod run;
pub mod scale;
pub mod scripts;
pub mod sim_cluster;
pub mod sites;
pub mod stall;
pub mod trace;
pub mod traffic;
pub mod upgrade;
pub mod wire;
