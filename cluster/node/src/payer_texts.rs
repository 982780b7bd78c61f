//! Carries the payers' texts between the nodes' [stores](crate::text_store), and to backups and the archive.

pub mod archive;
pub mod catch_up;
pub(crate) mod copies;
mod routing;
