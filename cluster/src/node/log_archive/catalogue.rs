//! Which stretches of a group's log an archive has, and how far that log is known.
//!
//! Stretches lie on shelves by their first entry. A shelf behind which another one was begun is full: what is on it stands in the
//! catalogue, so that a search for a moment reads one file instead of the headers of thousands. The catalogue is never relied on:
//! where it is missing or does not hold, the shelves are looked through.

use super::folder::{fault_at, list, read_file, remove};
use super::folder_of;
use fen_lookup::cold;
use fen_store::disk::Disk;
use fen_store::log_archive::{self as files, ArchiveFault, Owner, Stretch};
use sha2::{Digest, Sha256};
use std::path::{Path, PathBuf};

const VERSION: u8 = 1;

/// How far a group's log is known.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct Reached {
    /// The first entry that lies in no file.
    pub(crate) next: u64,
    /// The latest log time of any entry so far: up to there nothing is missing. What follows the last file lets time pass and does
    /// nothing else.
    pub(crate) time: u64,
}

/// The stretches of one group, in the order of their first entries.
#[derive(Clone, Default, Debug)]
pub(crate) struct Catalogue {
    stretches: Vec<Stretch>,
    /// Files that cannot be read, and why.
    pub(crate) damaged: Vec<String>,
}

pub(super) fn sum(bytes: &[u8]) -> [u8; 4] {
    let digest = Sha256::digest(bytes);
    [digest[0], digest[1], digest[2], digest[3]]
}

impl Reached {
    /// As it was noted last; `None` where nothing was, or it does not hold.
    pub(crate) fn read(disk: &dyn Disk, owner: Owner) -> Result<Option<Self>, ArchiveFault> {
        let bytes = read_file(disk, &folder_of(owner).join("reached"))?;
        let words: Option<(u64, u64)> = bytes.and_then(|bytes| cold::unpack(VERSION, &bytes, sum));
        Ok(words.map(|(next, time)| Self { next, time }))
    }

    /// Whether `time` is valid for a reader whose next entry is `next`. A record that is older than the reader's last file adds nothing,
    /// and may describe another history.
    pub(crate) fn applies_at(self, next: u64, has_read_files: bool) -> bool {
        self.next == next || (self.next < next && !has_read_files)
    }

    /// Notes it for others.
    pub(crate) fn write(self, disk: &dyn Disk, owner: Owner, writer: u64) -> Result<(), ArchiveFault> {
        let bytes = cold::pack(VERSION, &(self.next, self.time), sum);
        files::put(disk, &folder_of(owner).join("reached"), &bytes, writer)
    }
}

/// The stretches on full shelves, and the first shelf that is not.
type Full = (u64, Vec<(u64, u64, u64, u64)>);

impl Catalogue {
    /// All that an archive has of a group; nothing, where it does not know it.
    pub(crate) fn open(disk: &dyn Disk, owner: Owner) -> Result<Self, ArchiveFault> {
        let folder = folder_of(owner);
        let kept = read_file(disk, &folder.join("catalogue"))?;
        let (open_shelf, full): Full =
            kept.and_then(|bytes| cold::unpack(VERSION, &bytes, sum)).unwrap_or_default();
        let stretch = |(first, last, time, bytes)| Stretch { first, last, time, bytes };
        let mut found = Self { stretches: full.into_iter().map(stretch).collect(), damaged: Vec::new() };
        for shelf in shelves(disk, &folder)? {
            if shelf.parse().is_ok_and(|number: u64| number >= open_shelf) {
                found.look_through(disk, &folder.join(shelf), owner)?;
            }
        }
        found.stretches.sort_unstable();
        Ok(found)
    }

    fn look_through(&mut self, disk: &dyn Disk, shelf: &Path, owner: Owner) -> Result<(), ArchiveFault> {
        for name in disk.list(shelf).map_err(fault_at(shelf))? {
            let Some((first, last)) = Stretch::places(&name) else { continue };
            let path = shelf.join(&name);
            match files::look(disk, &path, owner) {
                Ok(stretch) if (stretch.first, stretch.last) == (first, last) => self.stretches.push(stretch),
                Ok(_other) => self.damaged.push(format!("{} bears another one's name", path.display())),
                Err(fault @ ArchiveFault::Disk { .. }) => return Err(fault),
                Err(fault) => self.damaged.push(fault.to_string()),
            }
        }
        Ok(())
    }

    /// Writes down what is on full shelves.
    pub(crate) fn write(&self, disk: &dyn Disk, owner: Owner, writer: u64) -> Result<(), ArchiveFault> {
        let folder = folder_of(owner);
        let open_shelf = shelves(disk, &folder)?.iter().filter_map(|shelf| shelf.parse().ok()).max();
        let open_shelf: u64 = open_shelf.unwrap_or(0);
        let is_full = |stretch: &&Stretch| shelf_number(stretch.first) < open_shelf;
        let full = self.stretches.iter().filter(is_full);
        let full: Full = (
            open_shelf,
            full.map(|stretch| (stretch.first, stretch.last, stretch.time, stretch.bytes)).collect(),
        );
        files::put(disk, &folder.join("catalogue"), &cold::pack(VERSION, &full, sum), writer)
    }

    /// All of them.
    pub(crate) fn stretches(&self) -> &[Stretch] {
        &self.stretches
    }

    /// The files that hold the log from this entry on, up to where one is missing. Where several have the same entries, the one that
    /// reaches furthest counts.
    pub(crate) fn from(&self, first: u64) -> Vec<Stretch> {
        let (mut chain, mut next): (Vec<Stretch>, u64) = (Vec::new(), first);
        let mut best: Option<Stretch> = None;
        for stretch in &self.stretches {
            if stretch.first > next {
                let Some(taken) = best.take() else { break };
                next = taken.last + 1;
                chain.push(taken);
                if stretch.first > next {
                    break;
                }
            }
            if stretch.last >= next && best.is_none_or(|best| stretch.last > best.last) {
                best = Some(*stretch);
            }
        }
        chain.extend(best.filter(|best| best.first <= next));
        chain
    }

    /// Removes the files whose last entry is before this one.
    pub(crate) fn remove_before(
        &mut self,
        disk: &dyn Disk,
        owner: Owner,
        first: u64,
        writer: u64,
    ) -> Result<(), ArchiveFault> {
        let (old, kept): (Vec<Stretch>, Vec<Stretch>) =
            self.stretches.iter().partition(|stretch| stretch.last < first);
        self.stretches = kept;
        // Before the files go, so that the catalogue names none that is gone.
        self.write(disk, owner, writer)?;
        for stretch in old {
            remove(disk, &path_of(owner, &stretch))?;
        }
        Ok(())
    }
}

/// Where a stretch lies in an archive.
pub(crate) fn path_of(owner: Owner, stretch: &Stretch) -> PathBuf {
    folder_of(owner).join(files::shelf_of(stretch.first)).join(stretch.name())
}

fn shelf_number(first: u64) -> u64 {
    files::shelf_of(first).to_str().and_then(|name| name.parse().ok()).unwrap_or(0)
}

/// The file that reaches furthest, judged by file names alone.
pub(super) fn last_file(disk: &dyn Disk, owner: Owner) -> Result<Option<Stretch>, ArchiveFault> {
    let folder = folder_of(owner);
    for shelf in shelves(disk, &folder)?.iter().rev() {
        let names = list(disk, &folder.join(shelf))?;
        let ranges = names.iter().filter_map(|name| Stretch::places(name));
        if let Some((first, last)) = ranges.max_by_key(|(first, last)| (*last, *first)) {
            return Ok(Some(Stretch { first, last, time: 0, bytes: 0 }));
        }
    }
    Ok(None)
}

/// The shelves of a group, in order.
fn shelves(disk: &dyn Disk, folder: &Path) -> Result<Vec<String>, ArchiveFault> {
    Ok(list(disk, folder)?.into_iter().filter(|name| name.parse::<u64>().is_ok()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_store::disk::MemoryDisk;

    const OWNER: Owner = Owner { cluster: 7, group: 2 };

    fn keep(disk: &MemoryDisk, first: u64, last: u64) {
        let entry = |index| files::Entry { index, term: 1, kind: 2, stamp: 0, time: index, body: b"x" };
        let entries: Vec<files::Entry<'_>> = (first..=last).map(entry).collect();
        let (stretch, bytes) = files::encode(OWNER, &entries);
        let path = path_of(OWNER, &stretch);
        disk.create_dir(path.parent().unwrap()).unwrap();
        files::put(disk, &path, &bytes, 1).unwrap();
    }

    fn chain(disk: &MemoryDisk, first: u64) -> Vec<(u64, u64)> {
        let catalogue = Catalogue::open(disk, OWNER).unwrap();
        catalogue.from(first).iter().map(|stretch| (stretch.first, stretch.last)).collect()
    }

    #[test]
    fn files_are_found_each_entry_once_with_and_without_the_catalogue() {
        let disk = MemoryDisk::new();
        assert!(chain(&disk, 0).is_empty());
        for (first, last) in [(1, 9), (5, 12), (10, 70_000), (70_001, 70_004), (70_010, 70_011)] {
            keep(&disk, first, last);
        }
        let whole = [(1, 9), (10, 70_000), (70_001, 70_004)];
        assert_eq!(chain(&disk, 1), whole);
        assert_eq!(chain(&disk, 11), [(10, 70_000), (70_001, 70_004)]);
        assert!(chain(&disk, 0).is_empty() && chain(&disk, 70_005).is_empty());
        assert_eq!(chain(&disk, 70_010), [(70_010, 70_011)]);

        Catalogue::open(&disk, OWNER).unwrap().write(&disk, OWNER, 1).unwrap();
        assert_eq!(chain(&disk, 1), whole);
        let path = folder_of(OWNER).join("catalogue");
        for offset in 0..disk.open(&path).unwrap().size().unwrap() {
            assert!(disk.flip(&path, offset, 3));
            assert_eq!(chain(&disk, 1), whole, "made again: byte {offset}");
            assert!(disk.flip(&path, offset, 3));
        }

        let mut catalogue = Catalogue::open(&disk, OWNER).unwrap();
        catalogue.remove_before(&disk, OWNER, 13, 1).unwrap();
        assert!(chain(&disk, 1).is_empty());
        assert_eq!(chain(&disk, 13), whole[1..]);
        disk.remove(&path).unwrap();
        assert_eq!(chain(&disk, 13), whole[1..]);
    }

    #[test]
    fn how_far_a_log_is_known_is_noted_and_a_damaged_file_is_named() {
        let disk = MemoryDisk::new();
        keep(&disk, 1, 9);
        assert_eq!(Reached::read(&disk, OWNER).unwrap(), None);
        let reached = Reached { next: 10, time: 99 };
        reached.write(&disk, OWNER, 1).unwrap();
        assert_eq!(Reached::read(&disk, OWNER).unwrap(), Some(reached));
        assert!(disk.flip(&folder_of(OWNER).join("reached"), 6, 1));
        assert_eq!(Reached::read(&disk, OWNER).unwrap(), None);

        let path = path_of(OWNER, &Stretch { first: 1, last: 9, time: 0, bytes: 0 });
        assert!(disk.flip(&path, 30, 1));
        let catalogue = Catalogue::open(&disk, OWNER).unwrap();
        assert!(catalogue.stretches().is_empty() && catalogue.damaged[0].contains("header does not hold"));
    }
}
