//! Applies settings that have a request id; see `shard/setting_requests.rs`.

use super::ShardLedger;
use crate::setting_requests::{IdentifiedSetting, SettingResults};
use fen_base::peer_request::CommandOutcome;
use std::io;

impl ShardLedger {
    /// Returns the results of recent settings.
    pub(crate) fn setting_results(&self) -> &SettingResults {
        &self.setting_results
    }

    /// Sets the results that a checkpoint contains.
    #[must_use]
    pub(crate) fn with_setting_results(self, setting_results: SettingResults) -> Self {
        Self { setting_results, ..self }
    }

    pub(super) fn apply_identified_setting(
        &mut self,
        proposed_time_ns: u64,
        setting: &IdentifiedSetting<'_>,
    ) -> io::Result<CommandOutcome> {
        if let Some(outcome) = self.setting_results.outcome_of_copy(setting, proposed_time_ns) {
            return Ok(outcome);
        }
        let applied_before = self.storage.applied();
        let outcome = self.apply(proposed_time_ns, setting.kind, setting.body)?;
        // A command that needs another shard, an approval or a quota has not reached the book, and is sent again with its id.
        if let Ok(response) = &outcome
            && self.storage.applied() != applied_before
        {
            self.setting_results.record(setting, response, proposed_time_ns);
        }
        Ok(outcome)
    }
}
