//! The schedule and retention of the backups that the cluster takes itself.

use serde::{Deserialize, Serialize};
use std::num::NonZeroU16;
use std::path::PathBuf;

/// The section `[backup]`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
#[serde(deny_unknown_fields)]
pub struct BackupConfig {
    /// A directory that all nodes share, or an `s3://` URL. It is never created automatically.
    pub directory: PathBuf,
    /// The interval between backups.
    #[serde(default = "positive::<24>")]
    pub every_hours: NonZeroU16,
    /// How far back every point in time stays restorable. Older backups and archived logs are deleted.
    #[serde(default = "positive::<30>")]
    pub keep_days: NonZeroU16,
    /// The interval between trial restores.
    #[serde(default = "positive::<7>")]
    pub trial_every_days: NonZeroU16,
}

fn positive<const NUMBER: u16>() -> NonZeroU16 {
    const { NonZeroU16::new(NUMBER).expect("a default is not zero") }
}
