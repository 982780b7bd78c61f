//! Errors in the dates and times of a profile.

/// An invalid calendar, cycle schedule or recall period.
#[derive(Debug, thiserror::Error)]
pub enum ScheduleError {
    /// The name is not in the time zone database.
    #[error("unknown time zone '{0}'")]
    TimeZone(String),
    /// The text is not a rule for non-banking days.
    #[error("'{0}' is not a weekday, MM-DD, YYYY-MM-DD or easter+N")]
    InvalidNonBankingDayRule(String),
    /// Every day of the week is closed.
    #[error("the calendar has no banking days")]
    NoBankingDays,
    /// The text is not a time of day.
    #[error("'{0}' is not a time such as 14:30")]
    InvalidCutOffTime(String),
    /// The schedule has neither cut-off times nor an interval.
    #[error("cycles need cut_offs or every_ms")]
    NoCycles,
    /// The text is not a number of banking days or months.
    #[error("'{0}' is not a period such as '10 banking days' or '13 months'")]
    RecallPeriod(String),
}
