//! Invariants checked after failover to the second site, and after the first site returns.

use super::{FAILOVER_TIMEOUT, NODES_PER_SITE, TwoSiteRun, collect_files, copy_file};
use crate::clients::{ClientHistory, POST_OR_VOID, decode_transfer_status};
use crate::oracle;
use fen_api::findings::{Finding, FindingCode, findings_from_verify_response};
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

/// The clients' view of a payment. Clients resend some payments, alone or in a chain that fails.
#[derive(Clone, Copy, Default)]
struct SentPayment {
    /// When the client first received a success result.
    acknowledged_at_ms: Option<u64>,
    /// When the client first received a rejection.
    rejected_at_ms: Option<u64>,
    /// Whether an attempt got no response.
    has_attempt_without_reply: bool,
    /// Whether the payment posts or voids a pending transfer.
    posts_or_voids_pending: bool,
}

impl SentPayment {
    fn all_from_history(history: &ClientHistory) -> BTreeMap<TransferId, Self> {
        let mut payments: BTreeMap<TransferId, Self> = BTreeMap::new();
        for order in &history.transfers {
            let sent = payments.entry(order.transfer.id).or_default();
            sent.posts_or_voids_pending |= order.transfer.flags.intersects(POST_OR_VOID);
            let Some((at, result)) = order.response else {
                sent.has_attempt_without_reply = true;
                continue;
            };
            let is_created = match decode_transfer_status(result) {
                Some(CreateTransferStatus::Created | CreateTransferStatus::Exists) => true,
                // A chain posted by an earlier attempt reports `Exists` for one event and a linked failure
                // for the others.
                Some(CreateTransferStatus::LinkedEventFailed) => {
                    let chain = &history.transfers[order.linked_chain_indices.clone()];
                    let mut statuses =
                        chain.iter().filter_map(|event| decode_transfer_status(event.response?.1));
                    statuses.any(|status| status == CreateTransferStatus::Exists)
                }
                _ => false,
            };
            let first_result_ms =
                if is_created { &mut sent.acknowledged_at_ms } else { &mut sent.rejected_at_ms };
            *first_result_ms = Some(first_result_ms.map_or(at, |before| before.min(at)));
        }
        payments
    }
}

impl TwoSiteRun {
    /// Returns whether no cross-shard transfer is in flight at the second site and all replicas have applied
    /// the same entries.
    async fn is_quiescent(&self) -> bool {
        let mut applied: BTreeMap<u32, u64> = BTreeMap::new();
        for host in &self.sites[1].hosts {
            let Some((node, _)) = &host.running_node else { continue };
            for group in node.context().status().groups {
                let expected = *applied.entry(group.group).or_insert(group.last_index);
                if group.applied_index != expected || group.last_index != expected {
                    return false;
                }
            }
            for shard in 1..=self.sites[1].highest_shard_number {
                let Some(proposer) = node.context().shard_router.proposer(GroupId(shard)) else { continue };
                let in_flight = proposer
                    .group()
                    .read_local(|machine| machine.books().cross_shard_transfers().len())
                    .await;
                if proposer.has_claims() || !in_flight.is_ok_and(|in_flight| in_flight == 0) {
                    return false;
                }
            }
        }
        true
    }

    /// Returns the acknowledged payments that are missing. Fails if one of them was guaranteed, or if a
    /// rejected payment exists.
    async fn missing_payments(&mut self) -> Result<BTreeSet<TransferId>, String> {
        let payments: Vec<(TransferId, SentPayment)> = {
            let history = self.client_context.history.lock().unwrap_or_else(PoisonError::into_inner);
            SentPayment::all_from_history(&history).into_iter().collect()
        };
        let mut missing_payments = BTreeSet::new();
        for chunk in payments.chunks(200) {
            let found = self.look_up(chunk.iter().map(|(id, _)| *id)).await?;
            for ((id, sent), found) in chunk.iter().zip(found) {
                let number = id.get();
                match (sent.acknowledged_at_ms, found.transfer.is_some()) {
                    (Some(acked_ms), false) if acked_ms <= self.recovery_point_ms => {
                        return Err(format!(
                            "transfer {number} was acknowledged at {acked_ms} ms and is lost, \
                             although data was guaranteed up to {} ms",
                            self.recovery_point_ms
                        ));
                    }
                    (Some(_), false) if !sent.posts_or_voids_pending => {
                        missing_payments.insert(*id);
                    }
                    // Payments in flight when the site failed are decided again, so their rejections may be
                    // lost too.
                    (None, true)
                        if !sent.has_attempt_without_reply
                            && sent.rejected_at_ms.is_some_and(|at| at <= self.recovery_point_ms) =>
                    {
                        return Err(format!(
                            "transfer {number} was rejected at {:?} ms but exists",
                            sent.rejected_at_ms
                        ));
                    }
                    (Some(_) | None, _) => {}
                }
            }
        }
        Ok(missing_payments)
    }

    async fn look_up(
        &mut self,
        ids: impl Iterator<Item = TransferId>,
    ) -> Result<Vec<wire::FoundTransfer>, String> {
        let request =
            wire::Ids { ids: ids.map(|id| records::u128_to_wire(id.get()).unwrap_or_default()).collect() };
        let started = Instant::now();
        while started.elapsed() < FAILOVER_TIMEOUT {
            if let Some(endpoint) = self.client_context.random_endpoint(&mut self.rng)
                && let Ok(found) =
                    Ledger::lookup_transfers(&endpoint.gateway, Request::new(request.clone())).await
            {
                return Ok(found.into_inner().found);
            }
            self.run_supervision_round().await;
        }
        Err("no node responded to the transfer lookup".to_owned())
    }

    /// Checks that the second site's ledger is consistent and that no payment is partially applied.
    pub(super) async fn check_second_site(&mut self) -> Result<BTreeSet<TransferId>, String> {
        let started = Instant::now();
        while !self.is_quiescent().await {
            if started.elapsed() > FAILOVER_TIMEOUT {
                return Err("cross-shard transfers are still in flight after the timeout".to_owned());
            }
            self.run_supervision_round().await;
        }
        oracle::check_clearing_sums_to_zero(&self.sites[1]).await;
        let verified = loop {
            if let Some(endpoint) = self.client_context.random_endpoint(&mut self.rng)
                && let Ok(verified) =
                    endpoint.gateway.verify(Request::new(wire::VerifyLedgerRequest {})).await
            {
                break verified;
            }
            self.run_supervision_round().await;
        };
        let lost = self.sites[1].hosts.iter().filter(|host| host.abandon_reason.is_some());
        let lost: Vec<u64> = lost.map(|host| host.node_id).collect();
        let is_expected = |finding: &Finding| {
            finding.code == FindingCode::ReplicaUnresponsive
                && finding.node.is_some_and(|node| lost.contains(&node))
        };
        if let Some(finding) =
            findings_from_verify_response(&verified).into_iter().find(|finding| !is_expected(finding))
        {
            return Err(format!("verification of the second site's ledger failed: {}", finding.message));
        }
        self.missing_payments().await
    }

    /// Restores every node of the first site that has a disk image. If a majority is restored, no live peer
    /// may know what their logs held since: the only case in which entries can be lost. Entries that replicas
    /// apply afterwards are still compared with each other.
    fn restore_first_site_from_images(&mut self) {
        let mut restored = 0;
        for host in &mut self.sites[0].hosts {
            if let Some((image, _)) = host.saved_disk_image.take() {
                self.trace.record_fault("OldDisk", &format!("node {} of the first site", host.node_id));
                host.disk = image;
                restored += 1;
            }
        }
        if restored > NODES_PER_SITE / 2 {
            self.sites[0].log_recorder.clear();
        }
    }

    /// Restarts the first site's nodes, some from older disk images, and checks that they detect the fence.
    pub(super) async fn restart_first_site(
        &mut self,
        feed: &str,
        missing_payments: &BTreeSet<TransferId>,
    ) -> Result<(), String> {
        let mut found = Vec::new();
        collect_files(&self.standby_archive_copy, Path::new(""), &mut found);
        if found.is_empty() {
            // Nothing from its archive was ever copied, so the site must be fenced manually
            // (`fen cluster fence`).
            self.trace.record_coverage("site not fenced by its archive");
            return Ok(());
        }
        let fence = found.iter().find(|path| path.ends_with("fence")).ok_or("the fence file is missing")?;
        copy_file(&self.standby_archive_copy, fence, &self.primary_archive);
        let has_stale_disks = self.rng.chance(300_000);
        if has_stale_disks {
            self.restore_first_site_from_images();
        }
        for index in 0..NODES_PER_SITE {
            self.sites[0].start(index).await;
        }
        let first_payment = {
            let history = self.client_context.history.lock().unwrap_or_else(PoisonError::into_inner);
            history.transfers.first().map(|order| order.transfer)
        };
        let started = Instant::now();
        let mut listed = BTreeSet::new();
        let mut from = feed.to_owned();
        while started.elapsed() < FAILOVER_TIMEOUT {
            for index in 0..NODES_PER_SITE {
                let Some(endpoint) = self.sites[0].client_endpoint(index) else { continue };
                let packed = records::pack_transfers(first_payment.as_slice());
                let pay =
                    wire::PackedBatch { kind: wire::PackedRecordKind::Transfers.into(), records: packed };
                if Ledger::submit(&endpoint.gateway, Request::new(pay)).await.is_ok() {
                    return Err(format!("node {} of the fenced first site still serves clients", index + 1));
                }
                let page = Cluster::list_lost(
                    &endpoint.gateway,
                    Request::new(wire::FailoverLossRequest { from: from.clone() }),
                );
                let Ok(Ok(page)) = tokio::time::timeout(Duration::from_secs(5), page).await else { continue };
                let page = page.into_inner();
                let ids =
                    page.transfers.iter().filter_map(|transfer| records::decode_transfer(transfer).ok());
                listed.extend(ids.map(|transfer| transfer.id));
                from = page.position;
                if page.is_end {
                    self.trace.log(&format!(
                        "{} payments are missing, {} listed",
                        missing_payments.len(),
                        listed.len()
                    ));
                    let unlisted = missing_payments.difference(&listed).next().filter(|_| !has_stale_disks);
                    return match unlisted {
                        Some(id) => Err(format!("transfer {} is lost but not listed as lost", id.get())),
                        None => Ok(()),
                    };
                }
            }
            self.run_supervision_round().await;
        }
        // If most disks are stale copies, no node may be able to report the losses.
        if has_stale_disks {
            Ok(())
        } else {
            Err("the first site did not report its lost transfers".to_owned())
        }
    }
}
