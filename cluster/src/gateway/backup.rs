//! Takes a snapshot of all shards at one moment; why it is one, `shard/snapshot.rs` says. Before it is given out the shards' parts are
//! held against each other (`cut.rs`): one that is not of one moment is taken again.

use super::clearing_check::{self, Cuts, Uneven};
use super::{Call, Gateway, not_founded, unreadable};
use crate::ask::{self, Ask, ShardQuestion};
use crate::directory::KeptDirectory;
use crate::fault::ServeFault;
use crate::node::router::Answered;
use fen_api::wire::{self, PictureMove};
use fen_net::NodeId;
use fen_raft::GroupId;
use futures_util::future::join_all;
use std::time::Duration;
use tokio::time::Instant;

/// How often it is tried while leaders change, or the directory does.
const TRIES_MAX: u32 = 10;
/// For one try, from standing still to going on: a little less than a leader stands still by itself.
const TRY_PATIENCE: Duration = Duration::from_secs(4);
/// Between two tries.
const PAUSE: Duration = Duration::from_millis(200);

impl Gateway {
    /// A snapshot that can be read piece by piece from now on.
    pub(super) async fn begin_backup(&self, call: &Call) -> Result<wire::BackupReply, ServeFault> {
        let directory = self.office.router.directory();
        if !directory.is_founded() {
            return Err(not_founded());
        }
        if directory.standby.is_some() {
            let reason = "this site is a standby: take backups of the site that it follows";
            return Err(ServeFault::Refused(reason.to_owned()));
        }
        // A node that its peers refuse says so at once.
        self.office.router.directory_now(call.deadline).await?;
        let (mut tries, mut before) = (0, None);
        loop {
            tries += 1;
            match self.take_checked(&mut before, call).await {
                Ok(reply) => return Ok(reply),
                Err(fault) if tries >= TRIES_MAX || Instant::now() >= call.deadline => return Err(fault),
                Err(fault) => tracing::info!(%fault, "the picture for a backup is taken again"),
            }
            // Steps between shards that had to wait have their turn first.
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// A piece of one shard's snapshot, from the member that keeps it.
    pub(super) async fn read_backup(
        &self,
        asked: wire::BackupPieceRequest,
        call: &Call,
    ) -> Result<wire::BackupPiece, ServeFault> {
        let (node, group) = (NodeId(asked.node), GroupId(asked.group));
        let question = ShardQuestion::BackupPiece(asked);
        let answer = match self.office.router.ask_member(node, group, &question, call.deadline).await {
            Err(ServeFault::Refused(reason)) => {
                return Err(ServeFault::Refused(format!("shard {} on {node}: {reason}", group.0)));
            }
            answer => answer?,
        };
        ask::read(answer).map_err(ServeFault::Unavailable)
    }

    /// A snapshot whose shards add up. Where one does not, in the very way of the one `before`, the books themselves are so:
    /// that snapshot is the best there is, and its faults are told.
    async fn take_checked(
        &self,
        before: &mut Option<Uneven>,
        call: &Call,
    ) -> Result<wire::BackupReply, ServeFault> {
        let (reply, cuts) = self.take_snapshot(call.deadline).await?;
        let Some(uneven) = self.compare(&cuts, call).await? else { return Ok(reply) };
        #[cfg(feature = "planted")]
        if fen_raft::planted::is_here(fen_raft::planted::Bug::SnapshotOfTwoMoments) {
            return Ok(reply);
        }
        let faults = clearing_check::words(&uneven);
        if !faults.is_empty() && before.as_ref() != Some(&uneven) {
            *before = Some(uneven);
            return Err(ServeFault::Unavailable(format!("money between shards: {}", faults.join("; "))));
        }
        Ok(wire::BackupReply { is_checked: true, faults, ..reply })
    }

    async fn take_snapshot(&self, deadline: Instant) -> Result<(wire::BackupReply, Cuts), ServeFault> {
        let known = self.office.router.directory();
        if !known.is_founded() {
            return Err(not_founded());
        }
        let shards: Vec<GroupId> = known.shards.iter().map(|shard| GroupId(shard.group)).collect();
        let snapshot = crate::node::identity::draw();
        let all = |step, deadline| self.move_all(snapshot, step, deadline);
        all(PictureMove::Prepare, deadline).await?;
        let soon = deadline.min(Instant::now() + TRY_PATIENCE);
        let taken = async {
            all(PictureMove::StandStill, soon).await?;
            let before = self.directory_now(soon).await?;
            all(PictureMove::Take, soon).await?;
            if self.directory_now(soon).await? != before {
                return Err(ServeFault::Unavailable(
                    "the directory, or a payment file's state in it, keeps changing: ask again".to_owned(),
                ));
            }
            Ok(before)
        };
        let taken = taken.await;
        // Whatever came of it, they go on.
        let stood = all(PictureMove::GoOn, Instant::now() + TRY_PATIENCE).await;
        let (directory, _) = (taken?, stood?);
        let kept = KeptDirectory::read(&directory).map_err(|_| unreadable())?;
        if !kept.directory().shards.iter().map(|shard| GroupId(shard.group)).eq(shards.iter().copied()) {
            return Err(ServeFault::Unavailable(
                "a further shard was founded meanwhile: ask again".to_owned(),
            ));
        }
        if let Some(shard_split) = kept.directory().open_split() {
            let shard = shard_split.shard.group;
            return Err(ServeFault::Unavailable(format!(
                "shard {shard} is being made: ask again when it is there"
            )));
        }
        let (mut parts, mut cuts) = (Vec::new(), Cuts::new());
        for (group, finished) in shards.iter().zip(all(PictureMove::Finish, deadline).await?) {
            parts.push(wire::BackupPart { group: group.0, node: finished.leader.0 });
            cuts.push((*group, ask::read(finished.bytes).map_err(ServeFault::Unavailable)?));
        }
        let cluster_id = self.office.cluster_id().to_owned();
        let reply =
            wire::BackupReply { cluster_id, picture: snapshot, directory, parts, ..Default::default() };
        Ok((reply, cuts))
    }

    /// One move of all shards' leaders, all at once.
    pub(super) async fn move_all(
        &self,
        snapshot: u64,
        step: PictureMove,
        deadline: Instant,
    ) -> Result<Vec<Answered>, ServeFault> {
        let question =
            Ask::Snapshot(wire::PictureRequest { picture: snapshot, r#move: step.into(), offset: 0 });
        let directory = self.office.router.directory();
        let shards = directory.shards.iter().map(|shard| GroupId(shard.group));
        // Each is asked, also where another one has failed: nobody is left standing still.
        let asking = shards.map(|shard| self.office.router.ask(shard, &question, deadline));
        join_all(asking).await.into_iter().collect()
    }

    /// The directory as its leader has it.
    async fn directory_now(&self, deadline: Instant) -> Result<Vec<u8>, ServeFault> {
        let mut directory = Vec::new();
        loop {
            let asked = wire::PictureRequest { offset: directory.len() as u64, ..Default::default() };
            let answer = self.office.router.ask_directory(&Ask::Snapshot(asked), deadline).await?;
            let piece: wire::BackupPiece = ask::read(answer).map_err(ServeFault::Unavailable)?;
            directory.extend_from_slice(&piece.content);
            if piece.content.is_empty() || directory.len() as u64 >= piece.size {
                return Ok(directory);
            }
        }
    }
}
