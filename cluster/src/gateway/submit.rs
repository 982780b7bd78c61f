//! Commands on their way in: split by shard, passed to each part's leader, their answers joined again.

use super::{Call, Gateway, not_founded, unreadable};
use crate::ask::{self, Ask, ShardQuestion};
use crate::directory::batch_split::{self, Apart, Parts, Split};
use crate::directory::command_content::CommandContent;
use crate::entry_batch::PackedCommand;
use crate::fault::ServeFault;
use crate::gateway::crossed;
use crate::node::access::note_fault;
use crate::shard::caller::Caller;
use crate::shard::kind;
use bytes::Bytes;
use fen_api::records::{self, RECORD_BYTES, halves};
use fen_api::wire;
use fen_book::home::keeper;
use fen_book::{CreateTransferStatus, EVENTS_MAX, TransferId};
use fen_net::NodeId;
use fen_raft::GroupId;
use futures_util::future::join_all;
use prost::Message;
use std::collections::BTreeMap;

/// An answer's bytes, and who gave it.
type SubmitReply = Result<(Bytes, Option<NodeId>), ServeFault>;

impl Gateway {
    /// Accounts and transfers in packed records; answered by packed results.
    pub(super) async fn submit_records(&self, kind_number: u16, records: Bytes, call: &Call) -> SubmitReply {
        let events = records.len() / RECORD_BYTES;
        if records.len() != events * RECORD_BYTES {
            return Err(ServeFault::Refused(format!(
                "{} bytes are not a whole number of records",
                records.len()
            )));
        }
        if events > EVENTS_MAX {
            return Err(ServeFault::Refused(format!(
                "{events} events; the most in one call are {EVENTS_MAX}"
            )));
        }
        batch_split::names_no_clearing(kind_number, &records).map_err(ServeFault::Refused)?;
        let content = CommandContent::Records(kind_number, &records);
        self.do_admitted(content, call, || self.submit_admitted(kind_number, records.clone(), call)).await
    }

    async fn submit_admitted(&self, kind_number: u16, records: Bytes, call: &Call) -> SubmitReply {
        let events = records.len() / RECORD_BYTES;
        let directory = self.office.router.directory();
        match &directory.shards[..] {
            [] => Err(not_founded()),
            [only] => {
                let (bytes, leader) = self.submit_to(GroupId(only.group), kind_number, records, call).await?;
                Ok((bytes, Some(leader)))
            }
            _several => {
                let split = if kind_number == kind::CREATE_ACCOUNTS {
                    let parts = batch_split::accounts(&directory, &records).map_err(ServeFault::Refused)?;
                    Split { parts, ..Split::default() }
                } else {
                    let pendings = batch_split::pendings_to_find(&records);
                    let found = self.find_pendings(&pendings, call).await?;
                    let refused = self.prices_taken_back(&directory, &records, call).await?;
                    batch_split::transfers(&directory, &records, &found, &refused)
                        .map_err(ServeFault::Refused)?
                };
                if split.parts.is_empty() && !split.apart.is_empty() {
                    self.was_judged_by_present_grants(call).await?;
                }
                let firsts: Vec<TransferId> = split.apart.iter().map(|apart| apart.first.id).collect();
                let known = crossed::transfers(&self.office.router, &firsts, call.deadline).await?;
                let mut answers = self.submit_parts(kind_number, split.parts, call).await?;
                answers.push(batch_split::told_apart(&split.apart, &known));
                batch_split::join(events, &answers).map(|results| (results, None)).ok_or_else(unreadable)
            }
        }
    }

    /// A command to one shard.
    pub(super) async fn submit_to(
        &self,
        group: GroupId,
        kind_number: u16,
        body: Bytes,
        call: &Call,
    ) -> Result<(Bytes, NodeId), ServeFault> {
        let question = Ask::Submit(PackedCommand { kind: kind_number, body });
        let answered =
            self.office.router.ask(group, &question, call.deadline).await.inspect_err(note_fault)?;
        call.note_leader(answered.leader);
        Ok((answered.bytes, answered.leader))
    }

    pub(super) async fn submit_parts(
        &self,
        kind_number: u16,
        parts: Parts,
        call: &Call,
    ) -> Result<Vec<(Vec<usize>, Bytes)>, ServeFault> {
        let mut asking = Vec::new();
        for (group, part) in parts {
            let (router, deadline) = (self.office.router.clone(), call.deadline);
            let records = part.records.freeze();
            let caller = Caller::current();
            let work = async move {
                if part.crosses && kind_number == kind::CREATE_TRANSFERS {
                    return crossed::cross(&router, group, records, deadline).await;
                }
                let question = Ask::Submit(PackedCommand { kind: kind_number, body: records });
                Ok(router.ask(group, &question, deadline).await?.bytes)
            };
            let asked = tokio::spawn(async move {
                match caller {
                    Some(caller) => caller.does(work).await,
                    None => work.await,
                }
            });
            asking.push((part.events, asked));
        }
        let mut answers = Vec::new();
        for (events, asked) in asking {
            let answered = asked.await.map_err(|error| ServeFault::Unavailable(error.to_string()))?;
            let answered = answered.inspect_err(note_fault)?;
            answers.push((events, answered));
        }
        Ok(answers)
    }

    /// On which shards transfers are, such as the pending ones that a batch ends without naming an account.
    pub(super) async fn find_pendings(
        &self,
        pendings: &[TransferId],
        call: &Call,
    ) -> Result<BTreeMap<TransferId, GroupId>, ServeFault> {
        let mut found = BTreeMap::new();
        if pendings.is_empty() {
            return Ok(found);
        }
        let directory = self.office.router.directory();
        let ids = pendings.iter().map(|id| halves(id.get()).unwrap_or_default()).collect();
        for (group, answer) in
            self.ask_all(&ShardQuestion::Transfers(wire::Ids { ids }), &call.of_leaders()).await?
        {
            let transfers: wire::Transfers = ask::read(answer).map_err(ServeFault::Unavailable)?;
            for (pending, there) in pendings.iter().zip(&transfers.found) {
                let Some(message) = &there.transfer else { continue };
                // Two shards that were one both know it. It is for one of them to end it.
                let record = records::transfer(message).map_err(ServeFault::Unavailable)?;
                let home = keeper(&record).and_then(|slot| directory.shard_of(slot));
                if home.is_none_or(|home| home == group) || !found.contains_key(pending) {
                    found.insert(*pending, home.unwrap_or(group));
                }
            }
        }
        Ok(found)
    }

    /// Transfers with receipts.
    pub(super) async fn receipts(&self, records: Bytes, call: &Call) -> Result<wire::Receipts, ServeFault> {
        let content = CommandContent::Records(kind::CREATE_TRANSFERS_WITH_BALANCES, &records);
        self.do_admitted(content, call, || self.receipts_admitted(&records, call)).await
    }

    async fn receipts_admitted(&self, records: &Bytes, call: &Call) -> Result<wire::Receipts, ServeFault> {
        let directory = self.office.router.directory();
        let events = records.len() / RECORD_BYTES;
        let found = self.find_pendings(&batch_split::pendings_to_find(records), call).await?;
        batch_split::names_no_clearing(kind::CREATE_TRANSFERS, records).map_err(ServeFault::Refused)?;
        let refused = self.prices_taken_back(&directory, records, call).await?;
        let split =
            batch_split::transfers(&directory, records, &found, &refused).map_err(ServeFault::Refused)?;
        let (parts, apart) = split.at_home().map_err(ServeFault::Refused)?;
        let mut answers = self.submit_parts(kind::CREATE_TRANSFERS_WITH_BALANCES, parts, call).await?;
        answers.extend(apart.iter().map(|apart| (apart.events.clone().collect(), receipts_of(apart))));
        let receipts = joined(events, &answers, |part: wire::Receipts| part.receipts)?;
        Ok(wire::Receipts { receipts })
    }

    /// Accounts with limits and opening balances.
    pub(super) async fn openings(&self, records: Bytes, call: &Call) -> Result<wire::Openings, ServeFault> {
        let content = CommandContent::Records(kind::OPEN_ACCOUNTS, &records);
        self.do_admitted(content, call, || self.openings_admitted(&records, call)).await
    }

    async fn openings_admitted(&self, records: &Bytes, call: &Call) -> Result<wire::Openings, ServeFault> {
        let directory = self.office.router.directory();
        let (events, parts) = batch_split::openings(&directory, records).map_err(ServeFault::Refused)?;
        let answers = self.submit_parts(kind::OPEN_ACCOUNTS, parts, call).await?;
        let openings = joined(events, &answers, |part: wire::Openings| part.openings)?;
        Ok(wire::Openings { openings })
    }

    /// Changes of limits.
    pub(super) async fn limits(&self, records: Bytes, call: &Call) -> Result<wire::Results, ServeFault> {
        let content = CommandContent::Records(kind::SET_LIMITS, &records);
        self.do_admitted(content, call, || self.limits_admitted(&records, call)).await
    }

    async fn limits_admitted(&self, records: &Bytes, call: &Call) -> Result<wire::Results, ServeFault> {
        let directory = self.office.router.directory();
        let (events, parts) = batch_split::limits(&directory, records).map_err(ServeFault::Refused)?;
        let answers = self.submit_parts(kind::SET_LIMITS, parts, call).await?;
        let results = joined(events, &answers, |part: wire::Results| part.results)?;
        Ok(wire::Results { results })
    }

    /// Ends of chains.
    pub(super) async fn chain_ends(
        &self,
        records: Bytes,
        call: &Call,
    ) -> Result<wire::ChainResults, ServeFault> {
        let content = CommandContent::Records(kind::END_CHAINS, &records);
        self.do_admitted(content, call, || self.chain_ends_admitted(&records, call)).await
    }

    async fn chain_ends_admitted(
        &self,
        records: &Bytes,
        call: &Call,
    ) -> Result<wire::ChainResults, ServeFault> {
        let directory = self.office.router.directory();
        let found = self.find_pendings(&batch_split::chains_to_find(records), call).await?;
        let (events, parts) =
            batch_split::chain_ends(&directory, records, &found).map_err(ServeFault::Refused)?;
        let answers = self.submit_parts(kind::END_CHAINS, parts, call).await?;
        let results = joined(events, &answers, |part: wire::ChainResults| part.results)?;
        Ok(wire::ChainResults { results })
    }
}

impl Gateway {
    /// Sends orders, each to its shard, and answers in their order.
    pub(super) async fn submit_orders<T>(
        &self,
        orders: Vec<(GroupId, T)>,
        kind_number: u16,
        encode: impl Fn(Vec<T>) -> Vec<u8>,
        call: &Call,
    ) -> Result<Vec<wire::Result>, ServeFault> {
        let count = orders.len();
        let mut parts: BTreeMap<GroupId, (Vec<usize>, Vec<T>)> = BTreeMap::new();
        for (place, (group, order)) in orders.into_iter().enumerate() {
            let part = parts.entry(group).or_default();
            part.0.push(place);
            part.1.push(order);
        }
        let bodies =
            parts.into_iter().map(|(group, (places, orders))| (group, places, Bytes::from(encode(orders))));
        let asking = bodies.map(|(group, places, body)| async move {
            let (answer, _leader) = self.submit_to(group, kind_number, body, call).await?;
            Ok((places, answer))
        });
        let answers: Vec<(Vec<usize>, Bytes)> =
            join_all(asking).await.into_iter().collect::<Result<_, ServeFault>>()?;
        joined(count, &answers, |part: wire::LoanReply| part.results)
    }
}

/// What is answered to events that no shard was asked about.
fn receipts_of(apart: &Apart) -> Bytes {
    let receipt = |status: CreateTransferStatus| wire::Receipt {
        status: u32::from(status.number()),
        name: status.name().to_owned(),
        ..wire::Receipt::default()
    };
    Bytes::from(wire::Receipts { receipts: apart.statuses().map(receipt).collect() }.encode_to_vec())
}

/// The parts' answers in the batch's order.
pub(super) fn joined<M: Message + Default, T>(
    events: usize,
    parts: &[(Vec<usize>, Bytes)],
    list: impl Fn(M) -> Vec<T>,
) -> Result<Vec<T>, ServeFault> {
    let mut joined: Vec<Option<T>> = std::iter::repeat_with(|| None).take(events).collect();
    for (places, answer) in parts {
        let answers = list(ask::read(answer.clone()).map_err(ServeFault::Unavailable)?);
        if answers.len() != places.len() {
            return Err(unreadable());
        }
        for (place, answer) in places.iter().zip(answers) {
            *joined.get_mut(*place).ok_or_else(unreadable)? = Some(answer);
        }
    }
    joined.into_iter().collect::<Option<Vec<T>>>().ok_or_else(unreadable)
}
