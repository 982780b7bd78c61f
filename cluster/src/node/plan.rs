//! What the reconciler is about to do: it tells how far a change of the cluster is.

use crate::directory::Directory;
use std::sync::Arc;

/// What is still to be done, in words; shared with who asks.
#[derive(Default)]
pub(crate) struct Plan {
    /// The directory that was compared with what is.
    pub(crate) compared: Option<Arc<Directory>>,
    pub(crate) steps: Vec<String>,
}

impl Plan {
    /// The steps, seen from a directory that may be newer than the one that was compared.
    pub(crate) fn steps(&self, directory: &Arc<Directory>) -> Vec<String> {
        if self.compared.as_ref().is_some_and(|compared| Arc::ptr_eq(compared, directory)) {
            return self.steps.clone();
        }
        vec!["the last change is being taken up".to_owned()]
    }
}
