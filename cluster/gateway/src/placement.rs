//! The shards that a version of the cluster directory assigns to accounts.

use fen_api::wire;
use fen_base::error::ServeError;
use fen_book::AccountId;
use fen_book::home::{Home, SLOTS, Slot, home};
use fen_node::directory::Directory;
use fen_raft::GroupId;
use std::collections::BTreeMap;

/// Returns all shards, oldest first.
pub(super) fn shard_ids(directory: &Directory) -> Vec<GroupId> {
    directory.shards.iter().map(|shard| GroupId(shard.group)).collect()
}

/// Returns the oldest shard. Shards are never merged, so it never changes.
pub(super) fn first_shard(directory: &Directory) -> Option<GroupId> {
    directory.shards.first().map(|shard| GroupId(shard.group))
}

/// Returns the shard of a customer's account, or `None` for an account without a slot, such as the bank's.
pub(super) fn shard_of_customer(directory: &Directory, account: AccountId) -> Option<GroupId> {
    directory.shard_of_slot(home(account).slot()?)
}

/// Returns one slot of each shard that no split is moving.
pub(super) fn stable_slot_by_shard(directory: &Directory) -> BTreeMap<u32, Slot> {
    let mut slots = BTreeMap::new();
    for slot in (0..SLOTS).filter_map(Slot::from_number).filter(|slot| !directory.is_slot_moving(*slot)) {
        if let Some(shard) = directory.shard_of_slot(slot) {
            slots.entry(shard.0).or_insert(slot);
        }
    }
    slots
}

pub(super) fn home_of_wire_id(account: wire::Uint128) -> Home {
    home(AccountId::new(account.into()))
}

/// Returns the shards that hold the accounts of `home`, or parts of them.
pub(super) fn shards_of_home(directory: &Directory, home: Home) -> Result<Vec<GroupId>, ServeError> {
    let shards: Vec<GroupId> = match home {
        Home::Slot(slot) => directory.shard_of_slot(slot).into_iter().collect(),
        Home::Everywhere => shard_ids(directory),
        // No account has such an id, which any shard can confirm.
        Home::Inherited => first_shard(directory).into_iter().collect(),
    };
    if shards.is_empty() { Err(ServeError::not_bootstrapped()) } else { Ok(shards) }
}

/// Groups the indexes of account ids by the shards that may hold the accounts, or parts of them.
pub(super) fn indexes_by_shard(
    directory: &Directory,
    ids: &wire::Ids,
) -> Result<BTreeMap<GroupId, Vec<usize>>, ServeError> {
    let mut indexes: BTreeMap<GroupId, Vec<usize>> = BTreeMap::new();
    for (index, id) in ids.ids.iter().enumerate() {
        match home_of_wire_id(*id) {
            Home::Slot(slot) => {
                let group = directory.shard_of_slot(slot).ok_or_else(ServeError::not_bootstrapped)?;
                indexes.entry(group).or_default().push(index);
            }
            Home::Everywhere => {
                for shard in &directory.shards {
                    indexes.entry(GroupId(shard.group)).or_default().push(index);
                }
            }
            Home::Inherited => {}
        }
    }
    Ok(indexes)
}
