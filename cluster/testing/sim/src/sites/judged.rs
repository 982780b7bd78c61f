//! What must hold once the second site has taken over, and once the first one is back.

use super::{NODES, PATIENCE, Town, copy_file, files};
use crate::clients::{ENDS, History, status_of};
use crate::oracle;
use fen_api::wire::cluster_server::Cluster;
use fen_api::wire::ledger_server::Ledger;
use fen_api::{records, wire};
use fen_book::{CreateTransferStatus, TransferId};
use fen_raft::GroupId;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::PoisonError;
use std::time::Duration;
use tokio::time::Instant;
use tonic::Request;

/// What customers know of a payment. They send some again, alone or in a chain that fails.
#[derive(Clone, Copy, Default)]
struct SentPayment {
    /// When they heard first that it is made.
    made_ms: Option<u64>,
    /// When they heard first that it is refused.
    refused_ms: Option<u64>,
    /// Whether it was sent without an answer.
    is_open: bool,
    /// Whether it ends a reservation.
    ends_another: bool,
}

impl SentPayment {
    fn all(history: &History) -> BTreeMap<TransferId, Self> {
        let mut payments: BTreeMap<TransferId, Self> = BTreeMap::new();
        for order in &history.orders {
            let sent = payments.entry(order.transfer.id).or_default();
            sent.ends_another |= order.transfer.flags.intersects(ENDS);
            let Some((at, result)) = order.answer else {
                sent.is_open = true;
                continue;
            };
            let is_made = match status_of(result) {
                Some(CreateTransferStatus::Created | CreateTransferStatus::Exists) => true,
                // A chain that an earlier attempt posted says so at one member, and leaves the others aside.
                Some(CreateTransferStatus::LinkedEventFailed) => {
                    let chain = &history.orders[order.chain.clone()];
                    let mut told = chain.iter().filter_map(|member| status_of(member.answer?.1));
                    told.any(|status| status == CreateTransferStatus::Exists)
                }
                _ => false,
            };
            let heard = if is_made { &mut sent.made_ms } else { &mut sent.refused_ms };
            *heard = Some(heard.map_or(at, |before| before.min(at)));
        }
        payments
    }
}

impl Town {
    /// Nothing is on its way between the second site's shards any more, and all members have applied the same.
    async fn is_quiet(&self) -> bool {
        let mut applied: BTreeMap<u32, u64> = BTreeMap::new();
        for place in &self.sites[1].places {
            let Some((node, _)) = &place.running else { continue };
            for group in node.office().status().groups {
                let expected = *applied.entry(group.group).or_insert(group.last_index);
                if group.applied_index != expected || group.last_index != expected {
                    return false;
                }
            }
            for shard in 1..=self.sites[1].shards {
                let Some(proposer) = node.office().router.proposer(GroupId(shard)) else { continue };
                let open = proposer.group().peek(|machine| machine.books().crossings().len()).await;
                if !open.is_ok_and(|open| open == 0) {
                    return false;
                }
            }
        }
        true
    }

    /// Payments that were answered and are not there; none of them may be one that was promised, and no refused one is there.
    async fn missing(&mut self) -> Result<BTreeSet<TransferId>, String> {
        let payments: Vec<(TransferId, SentPayment)> = {
            let history = self.street.history.lock().unwrap_or_else(PoisonError::into_inner);
            SentPayment::all(&history).into_iter().collect()
        };
        let mut missing = BTreeSet::new();
        for some in payments.chunks(200) {
            let found = self.look_up(some.iter().map(|(id, _)| *id)).await?;
            for ((id, sent), found) in some.iter().zip(found) {
                let number = id.get();
                match (sent.made_ms, found.transfer.is_some()) {
                    (Some(made_ms), false) if made_ms <= self.promised_ms => {
                        return Err(format!(
                            "transfer {number} was answered at {made_ms} ms and is lost, though promised until {}",
                            self.promised_ms
                        ));
                    }
                    (Some(_), false) if !sent.ends_another => {
                        missing.insert(*id);
                    }
                    // What was under way when the site was lost is decided anew: its refusal may be lost, too.
                    (None, true)
                        if !sent.is_open && sent.refused_ms.is_some_and(|at| at <= self.promised_ms) =>
                    {
                        return Err(format!(
                            "transfer {number} was refused at {:?} ms and is there",
                            sent.refused_ms
                        ));
                    }
                    (Some(_) | None, _) => {}
                }
            }
        }
        Ok(missing)
    }

    async fn look_up(
        &mut self,
        ids: impl Iterator<Item = TransferId>,
    ) -> Result<Vec<wire::FoundTransfer>, String> {
        let question =
            wire::Ids { ids: ids.map(|id| records::halves(id.get()).unwrap_or_default()).collect() };
        let begun = Instant::now();
        while begun.elapsed() < PATIENCE {
            if let Some(counter) = self.street.somebody(&mut self.dice)
                && let Ok(found) =
                    Ledger::lookup_transfers(&counter.gateway, Request::new(question.clone())).await
            {
                return Ok(found.into_inner().found);
            }
            self.round().await;
        }
        Err("nobody looks transfers up".to_owned())
    }

    /// The books of the second site are right, and no payment is half there.
    pub(super) async fn judged(&mut self) -> Result<BTreeSet<TransferId>, String> {
        let begun = Instant::now();
        while !self.is_quiet().await {
            if begun.elapsed() > PATIENCE {
                return Err("payments stay on their way between shards".to_owned());
            }
            self.round().await;
        }
        oracle::judge_clearing(&self.sites[1]).await;
        let verified = loop {
            if let Some(counter) = self.street.somebody(&mut self.dice)
                && let Ok(verified) = counter.gateway.verify(Request::new(wire::VerifyRequest {})).await
            {
                break verified.into_inner();
            }
            self.round().await;
        };
        let lost = self.sites[1].places.iter().filter(|place| place.lost.is_some());
        let silent: Vec<String> = lost.map(|place| format!("node {} does not answer", place.id)).collect();
        let is_expected = |fault: &str| silent.iter().any(|silent| fault.contains(silent));
        if let Some(fault) = oracle::faults_of(&verified).into_iter().find(|fault| !is_expected(fault)) {
            return Err(format!("the second site's books: {fault}"));
        }
        self.missing().await
    }

    /// Every machine of the first site of which there is an image. Where most are, no living peer may know what their logs held since: the one
    /// case in which entries can be lost. What members apply from then on is still held against each other.
    fn restore_first_from_images(&mut self) {
        let mut restored = 0;
        for place in &mut self.sites[0].places {
            if let Some((image, _)) = place.image.take() {
                self.story.fault("OldDisk", &format!("the first site's node {}", place.id));
                place.disk = image;
                restored += 1;
            }
        }
        if restored > NODES / 2 {
            self.sites[0].chronicle.forget();
        }
    }

    /// The first site's machines start again, some of them from older images, and find the fence.
    pub(super) async fn first_comes_back(
        &mut self,
        feed: &str,
        missing: &BTreeSet<TransferId>,
    ) -> Result<(), String> {
        let mut found = Vec::new();
        files(&self.copy, Path::new(""), &mut found);
        if found.is_empty() {
            // Nothing ever came of its archive, so it has to be shut out by hand (`fen cluster fence`).
            self.story.mark("a site was not shut out by its archive");
            return Ok(());
        }
        let fence = found.iter().find(|path| path.ends_with("fence")).ok_or("there is no fence")?;
        copy_file(&self.copy, fence, &self.archive);
        let has_old_disks = self.dice.happens(300_000);
        if has_old_disks {
            self.restore_first_from_images();
        }
        for index in 0..NODES {
            self.sites[0].start(index).await;
        }
        let paid = {
            let history = self.street.history.lock().unwrap_or_else(PoisonError::into_inner);
            history.orders.first().map(|order| order.transfer)
        };
        let begun = Instant::now();
        let mut listed = BTreeSet::new();
        let mut from = feed.to_owned();
        while begun.elapsed() < PATIENCE {
            for index in 0..NODES {
                let Some(counter) = self.sites[0].counter(index) else { continue };
                let again = records::pack_transfers(paid.as_slice());
                let pay = wire::PackedBatch { kind: wire::RecordKind::Transfers.into(), records: again };
                if Ledger::submit(&counter.gateway, Request::new(pay)).await.is_ok() {
                    return Err(format!("node {} of the first site serves customers", index + 1));
                }
                let page = Cluster::list_lost(
                    &counter.gateway,
                    Request::new(wire::LostRequest { from: from.clone() }),
                );
                let Ok(Ok(page)) = tokio::time::timeout(Duration::from_secs(5), page).await else { continue };
                let page = page.into_inner();
                let ids = page.transfers.iter().filter_map(|made| records::transfer(made).ok());
                listed.extend(ids.map(|made| made.id));
                from = page.position;
                if page.is_end {
                    self.story.line(&format!(
                        "{} payments are missing, {} listed",
                        missing.len(),
                        listed.len()
                    ));
                    let unlisted = missing.difference(&listed).next().filter(|_| !has_old_disks);
                    return match unlisted {
                        Some(id) => Err(format!("transfer {} is lost, and on no list", id.get())),
                        None => Ok(()),
                    };
                }
            }
            self.round().await;
        }
        // On older copies of most disks nobody may be there to tell.
        if has_old_disks { Ok(()) } else { Err("the first site does not say what was lost".to_owned()) }
    }
}
