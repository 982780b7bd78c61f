//! The reconciler's pending steps, which show the progress of a cluster change.

use crate::directory::Directory;
use std::sync::Arc;

/// Descriptions of the remaining steps, shared with status requests.
#[derive(Default)]
pub(crate) struct Plan {
    /// The cluster directory that was compared with the actual state.
    pub(crate) compared: Option<Arc<Directory>>,
    pub(crate) steps: Vec<String>,
}

impl Plan {
    /// Returns the steps for `directory`, which may be newer than the one that was compared.
    pub(crate) fn steps(&self, directory: &Arc<Directory>) -> Vec<String> {
        if self.compared.as_ref().is_some_and(|compared| Arc::ptr_eq(compared, directory)) {
            return self.steps.clone();
        }
        vec!["the latest change is being planned".to_owned()]
    }
}
