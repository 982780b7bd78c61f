//! Timeouts, settlement cycles and recall periods.

use super::calendar::SchemeCalendar;
use super::error::ScheduleError;
use jiff::civil::{Date, Time};
use jiff::{Timestamp, ToSpan};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::num::NonZeroU32;

/// A scheme's timeouts. In an instant scheme they start when the debtor's bank accepts the order, and in a batch
/// scheme at the cycle's cut-off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(clippy::struct_field_names, reason = "the fields are TOML keys, which end with their unit")]
pub struct SchemeTimeouts {
    /// The age above which an incoming payment is rejected.
    pub answer_within_ms: Option<NonZeroU32>,
    /// The age at which a payment without a final status is in doubt.
    pub status_request_after_ms: NonZeroU32,
    /// The interval between status requests for a payment in doubt.
    pub status_request_every_ms: NonZeroU32,
    /// The interval at which a trial repeats a recall, in place of the period for a response.
    pub recall_every_ms: Option<NonZeroU32>,
    /// The age at which the payer of a payment in doubt must get the money back.
    pub restore_payer_after_ms: Option<NonZeroU32>,
}

/// One settlement cycle of a batch scheme.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SettlementCycle {
    /// The time by which the clearing house must have received a payment.
    pub cut_off: Timestamp,
    /// The date on which the cycle settles.
    pub settlement_date: Date,
}

/// The schedule of a batch scheme's cycles.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "CyclesFile")]
pub enum CycleSchedule {
    /// At these local times, in ascending order, on each banking day.
    Daily(Vec<Time>),
    /// At each multiple of this many milliseconds since 1970, on all days. Meant for trials.
    IntervalMs(NonZeroU32),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CyclesFile {
    #[serde(default)]
    cut_offs: Vec<String>,
    every_ms: Option<NonZeroU32>,
}

impl TryFrom<CyclesFile> for CycleSchedule {
    type Error = ScheduleError;

    fn try_from(file: CyclesFile) -> Result<Self, ScheduleError> {
        if let Some(interval) = file.every_ms {
            return Ok(Self::IntervalMs(interval));
        }
        let parse = |text: &String| text.parse().map_err(|_| ScheduleError::InvalidCutOffTime(text.clone()));
        let mut times = file.cut_offs.iter().map(parse).collect::<Result<Vec<Time>, _>>()?;
        times.sort_unstable();
        if times.is_empty() { Err(ScheduleError::NoCycles) } else { Ok(Self::Daily(times)) }
    }
}

impl CycleSchedule {
    /// Returns the first cycle whose cut-off is later than `after`.
    pub(super) fn next(&self, calendar: &SchemeCalendar, after: Timestamp) -> Option<SettlementCycle> {
        match self {
            Self::IntervalMs(interval) => {
                let interval = i64::from(interval.get());
                let cut_off = (after.as_millisecond().div_euclid(interval) + 1) * interval;
                let cut_off = Timestamp::from_millisecond(cut_off).ok()?;
                Some(SettlementCycle { cut_off, settlement_date: calendar.local_date(cut_off) })
            }
            Self::Daily(times) => calendar.banking_days(calendar.local_date(after)).find_map(|date| {
                let cut_offs =
                    times.iter().map(|time| calendar.time_zone.to_timestamp(date.to_datetime(*time)));
                let cut_off = cut_offs.flatten().find(|cut_off| *cut_off > after)?;
                Some(SettlementCycle { cut_off, settlement_date: date })
            }),
        }
    }
}

/// A period that starts on the day after an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub enum RecallPeriod {
    /// A number of banking days.
    BankingDays(u8),
    /// A number of calendar months.
    Months(u8),
}

impl TryFrom<String> for RecallPeriod {
    type Error = ScheduleError;

    fn try_from(text: String) -> Result<Self, ScheduleError> {
        match text.split_once(' ').map(|(count, unit)| (count.parse(), unit)) {
            Some((Ok(count @ 1..), "banking day" | "banking days")) => Ok(Self::BankingDays(count)),
            Some((Ok(count @ 1..), "month" | "months")) => Ok(Self::Months(count)),
            _ => Err(ScheduleError::RecallPeriod(text)),
        }
    }
}

impl RecallPeriod {
    /// Returns the last day of the period that follows `event`.
    pub(super) fn last_day(self, calendar: &SchemeCalendar, event: Date) -> Date {
        match self {
            Self::BankingDays(count) => {
                let days = calendar.banking_days(event.saturating_add(1.day()));
                days.take(count.into()).last().unwrap_or(event)
            }
            Self::Months(count) => event.saturating_add(i32::from(count).months()),
        }
    }
}

/// The deadlines for recalls.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecallRules {
    /// The period after settlement in which a payment can be recalled. Without one there is no limit.
    #[serde(rename = "within")]
    pub recall_period: Option<RecallPeriod>,
    /// Periods that replace `within` for particular reason codes.
    #[serde(default)]
    #[serde(rename = "by_reason")]
    pub recall_period_by_reason: BTreeMap<String, RecallPeriod>,
    /// The period in which a received recall must be answered.
    #[serde(rename = "answer_within")]
    pub response_period: RecallPeriod,
}
