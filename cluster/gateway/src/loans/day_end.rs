//! Runs day-end on all shards, in rounds of chunks. The cluster directory records the day first, so that the reconciler
//! finishes an abandoned day-end and shards added later close the day too.

use crate::receivables::lockstep::DayEndRound;
use crate::{CallContext, Gateway, malformed_response};
use bytes::Bytes;
use fen_api::wire;
use fen_base::clock::ProposalClock as _;
use fen_base::error::ServeError;
use fen_base::peer_request::{self, PeerRequest};
use fen_book::BusinessDate;
use fen_book::loan::command::LoanCommand;
use fen_book::loan::status::LoanStatus;
use fen_node::directory::closed_day::day_end_rejection;
use fen_node::directory::{Directory, DirectoryChange};
use fen_raft::GroupId;
use fen_shard::kind;
use futures_util::future::join_all;

/// The status that a shard returns when another caller has completed its day-end.
const DAY_ALREADY_CLOSED_STATUS: LoanStatus = LoanStatus::DayAlreadyClosed;

impl Gateway {
    /// Runs one day-end chunk on every shard that is not waiting for the others; see `receivables/lockstep.rs`.
    pub(super) async fn day_end_step(
        &self,
        through: BusinessDate,
        loans_max: u32,
        call: &CallContext,
    ) -> Result<wire::DayEndStepResult, ServeError> {
        let mut directory = self.directory();
        if !directory.is_initialised() {
            return Err(ServeError::not_bootstrapped());
        }
        if day_end_needs_latest_directory(&directory, through) {
            directory = self.latest_directory(call).await?;
        }
        let is_new = is_day_open(&directory, through);
        if is_new {
            if let Some(rejection) = Box::pin(self.reject_invalid_day_end(through, call)).await? {
                return Ok(rejection);
            }
            self.router()
                .submit_directory_change(&DirectoryChange::CloseDay { through: through.get() }, call.deadline)
                .await?;
        }
        let round = Box::pin(self.prepare_day_end_round(&directory, through, call)).await?;
        let round = round.as_ref();
        let round_through = round.map_or(through, DayEndRound::through);
        let body = Bytes::from(LoanCommand::DayEnd { through: round_through, loans_max }.encode());
        let mut steps: Vec<wire::DayEndStepResult> = Vec::new();
        // Shards are never merged, so any shard that this node did not know about comes after those already
        // called.
        while steps.len() < directory.shards.len() {
            let mut requests = Vec::new();
            for shard in &directory.shards[steps.len()..] {
                requests.push(self.run_day_end_chunk(GroupId(shard.group), body.clone(), round, call));
            }
            let outcome: Result<Vec<wire::DayEndStepResult>, ServeError> =
                join_all(requests).await.into_iter().collect();
            steps.extend(outcome?);
            directory = self.latest_directory(call).await?;
        }
        let is_done = round_through == through && steps.iter().all(|step| step.is_done);
        // A shard ends its chunk after ordering payments, because the next day must see their effect.
        if let Some(round) = round {
            self.pay_after_day_end_round(round, is_done, call).await?;
        } else {
            self.pay_for_receivables(call).await?;
        }
        let is_created =
            |step: &&wire::DayEndStepResult| step.result.as_ref().is_some_and(|outcome| outcome.status == 0);
        // One shard finishing before the others does not mean that the day was already closed.
        let first = steps.iter().find(|step| step.result.is_some());
        let outcome = steps.iter().find(is_created).or(first).ok_or_else(malformed_response)?;
        let mut result = outcome.result.clone();
        if let Some(outcome) = result
            .as_mut()
            .filter(|outcome| (is_new || !is_done) && outcome.name == DAY_ALREADY_CLOSED_STATUS.name())
        {
            // This call closed the day or is closing it, even if other callers did part of the work.
            outcome.status = u32::from(LoanStatus::Created.number());
            LoanStatus::Created.name().clone_into(&mut outcome.name);
        }
        Ok(wire::DayEndStepResult {
            result,
            business_date: steps.iter().map(|step| step.business_date).min().unwrap_or_default(),
            loans: steps.iter().map(|step| step.loans).sum(),
            is_done,
        })
    }

    /// Returns the response to a day-end that a shard would reject, or that would skip the standing instructions in
    /// the cluster directory. The directory must not record its day.
    async fn reject_invalid_day_end(
        &self,
        through: BusinessDate,
        call: &CallContext,
    ) -> Result<Option<wire::DayEndStepResult>, ServeError> {
        let business_date = self.earliest_business_date(&call.with_leader_only_reads()).await?;
        let mut rejection = day_end_rejection(business_date, through);
        if rejection.is_none() && business_date.is_some_and(|today| today <= through) {
            let request = PeerRequest::ListStandingInstructions(wire::StandingInstructionQuery::default());
            let list: wire::StandingInstructionList =
                self.read_from_directory(request, call.deadline).await?;
            let is_due = list.next_on.is_some_and(|day| day <= through.get());
            rejection = is_due.then_some(LoanStatus::StandingInstructionsDue);
        }
        Ok(rejection.map(|status| wire::DayEndStepResult {
            result: Some(wire::Result {
                timestamp: self.router().clocks().now(),
                status: u32::from(status.number()),
                name: status.name().to_owned(),
            }),
            business_date: business_date.unwrap_or_default().get(),
            loans: 0,
            is_done: true,
        }))
    }

    /// Sends a round's chunk to one shard. A shard that is waiting for the others is reported as unfinished, without a result.
    async fn run_day_end_chunk(
        &self,
        group: GroupId,
        body: Bytes,
        round: Option<&DayEndRound>,
        call: &CallContext,
    ) -> Result<wire::DayEndStepResult, ServeError> {
        if let Some(business_date) = round.and_then(|round| round.waiting_date(group)) {
            return Ok(wire::DayEndStepResult { result: None, business_date, loans: 0, is_done: false });
        }
        if round.is_none_or(|round| !round.includes(group)) {
            self.pay_for_receivables_of_shard(group, call).await?;
        }
        let response = self.submit_to_shard(group, kind::LOANS, body, call).await?;
        let reply: wire::LoanCommandReply = peer_request::decode_message(response)?;
        reply.day_end.ok_or_else(malformed_response)
    }

    /// Runs day-end on every shard, chunk by chunk, until the day is closed or the command is rejected.
    pub(crate) async fn run_day_end(
        &self,
        through: BusinessDate,
        call: &CallContext,
    ) -> Result<wire::DayEndStepResult, ServeError> {
        let mut first: Option<wire::Result> = None;
        let mut loans = 0;
        loop {
            let step = self.day_end_step(through, 0, call).await?;
            loans += step.loans;
            first = first.or(step.result.clone());
            if step.is_done {
                // Combine the last chunk's timestamp with the first chunk's status: a later chunk may find
                // that other callers have finished the day.
                let last = step.result.unwrap_or_default();
                let result = first.map(|first| wire::Result { timestamp: last.timestamp, ..first });
                return Ok(wire::DayEndStepResult { result, loans, ..step });
            }
        }
    }
}

fn is_day_open(directory: &Directory, day: BusinessDate) -> bool {
    directory.last_closed_day.is_none_or(|closed| closed < day.get())
}

/// Returns whether a day-end chunk must first confirm this node's copy of the directory. A closed day stays closed, so only
/// an open one needs confirming. So does a single shard: after a missed split, the chunk would run before the payments that
/// the previous one has ordered.
fn day_end_needs_latest_directory(directory: &Directory, through: BusinessDate) -> bool {
    is_day_open(directory, through) || directory.shards.len() < 2
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_node::directory::NodeEntry;

    #[test]
    fn day_end_skips_the_directory_read_only_for_a_closed_day_on_several_shards() {
        for (shards, last_closed_day, expected) in [
            (2, None, true),
            (2, Some(99), true),
            (2, Some(100), false),
            (2, Some(101), false),
            (1, Some(100), true),
        ] {
            let entry = NodeEntry { peer_address: "p:1".to_owned(), client_address: "c:1".to_owned() };
            let mut directory = Directory::default();
            directory
                .apply_change(DirectoryChange::Found { nodes: [(1, entry)].into(), shards, replicas: 0 })
                .unwrap();
            directory.last_closed_day = last_closed_day;
            let is_needed = day_end_needs_latest_directory(&directory, BusinessDate::new(100));
            assert_eq!(is_needed, expected, "{shards} shards, closed through {last_closed_day:?}");
        }
    }
}
