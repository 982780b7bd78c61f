//! ISO 20022 messages: inbound (`pain.001`, `pain.008`), parsed as a stream within limits, and outbound
//! (`pain.002`, `camt.053`, `camt.054`).
//!
//! Only the parts of the published schemas that Fen reads are validated, by name, order, cardinality and
//! version. Deeper content (addresses, taxes, regulatory reporting) is skipped, subject to the limits.

pub mod initiation;
mod namespace;
mod schema;
pub mod writer;
pub mod xml;
