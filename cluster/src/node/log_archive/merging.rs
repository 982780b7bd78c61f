//! Makes one file of many small ones: a quiet log gets a file for each window in which something was done, thousands a day.
//!
//! Files end at every place that is a multiple of [`ENTRIES`]. Behind such a place those before it are merged, and once a shelf is full, all
//! on it, to files of up to [`BYTES_MAX`].
//!
//! **Invariants.** A merged file is there, whole and durable, before those that it replaces go; who was about to read one of them finds its
//! entries there ([`read`]). Several nodes may merge the same, as a file's bytes follow from its name. A file that is damaged stays as it is,
//! and so do its neighbours.

use super::chain::{Chain, LinkedEntries, digest};
use super::folder::{read_file, remove};
use super::stretches::{BYTES_MAX, ENTRIES};
use super::{Catalogue, committed, folder_of, path_of};
use fen_store::disk::Disk;
use fen_store::log_archive::{self as files, ArchiveFault, Entry, Owner, Stretch, shelf_of};

/// Merges what the last file completes.
pub(super) fn merge_behind(
    disk: &dyn Disk,
    owner: Owner,
    last: &Stretch,
    writer: u64,
) -> Result<(), ArchiveFault> {
    let next = last.last + 1;
    if !next.is_multiple_of(ENTRIES) {
        return Ok(());
    }
    let shelf = shelf_of(last.first);
    let is_full = shelf_of(next) != shelf;
    let first = if is_full { 0 } else { next - ENTRIES };
    let catalogue = Catalogue::open(disk, owner)?;
    let is_behind = |stretch: &&Stretch| {
        shelf_of(stretch.first) == shelf && stretch.first >= first && stretch.last < next
    };
    let Some(begins) = catalogue.stretches().iter().find(is_behind).map(|stretch| stretch.first) else {
        return Ok(());
    };
    let chain: Vec<Stretch> =
        catalogue.from(begins).into_iter().take_while(|file| is_behind(&file)).collect();
    for run in runs(&chain) {
        let Some(whole) = merge(disk, owner, run, writer)? else { continue };
        let is_replaced = |stretch: &&Stretch| {
            **stretch != whole && stretch.first >= whole.first && stretch.last <= whole.last
        };
        for stretch in catalogue.stretches().iter().filter(is_replaced) {
            remove(disk, &path_of(owner, stretch))?;
        }
    }
    Ok(())
}

/// Files that follow each other and are no longer together than one may be; those that stay alone are left out.
fn runs(chain: &[Stretch]) -> Vec<&[Stretch]> {
    let (mut runs, mut begin, mut bytes) = (Vec::new(), 0, 0);
    for (place, file) in chain.iter().enumerate() {
        if place > begin && bytes + file.bytes > BYTES_MAX {
            runs.push(&chain[begin..place]);
            (begin, bytes) = (place, 0);
        }
        bytes += file.bytes;
    }
    runs.push(&chain[begin..]);
    runs.retain(|run| run.len() > 1);
    runs
}

/// Writes one file with what these have; `None` where one of them is damaged, or was merged by somebody else meanwhile.
fn merge(
    disk: &dyn Disk,
    owner: Owner,
    run: &[Stretch],
    writer: u64,
) -> Result<Option<Stretch>, ArchiveFault> {
    let mut parts = Vec::with_capacity(run.len());
    for file in run {
        let Some(bytes) = read_file(disk, &path_of(owner, file))? else { return Ok(None) };
        parts.push(bytes);
    }
    let mut entries: Vec<Entry<'_>> = Vec::new();
    let (mut chain, mut link) = (Chain::default(), None);
    for (file, bytes) in run.iter().zip(&parts) {
        let next = entries.last().map_or(file.first, |entry| entry.index + 1);
        match files::decode(owner, bytes, &file.name()) {
            Ok((_, some)) => {
                let previous = files::previous(owner, bytes, &file.name())?;
                // Merging drops the links between the parts, so it must not hide a broken one.
                let linked = LinkedEntries { previous, entries: some.iter().map(committed).collect() };
                if let Err(error) = chain.extend(&linked) {
                    tracing::warn!(%error, "log archive files are not merged");
                    return Ok(None);
                }
                if entries.is_empty() {
                    link = previous;
                }
                // Files of several writers may overlap where an archive was begun anew.
                entries.extend(some.into_iter().filter(|entry| entry.index >= next));
            }
            Err(fault) => {
                tracing::warn!(%fault, "a file of the log archive is not merged with its neighbours");
                return Ok(None);
            }
        }
    }
    let (whole, bytes) = files::encode_after(owner, link, &entries);
    files::put(disk, &path_of(owner, &whole), &bytes, writer)?;
    Ok(Some(whole))
}

/// The entries of a file; where it was merged since it was looked up, out of the one that has them now.
pub(crate) fn read(disk: &dyn Disk, owner: Owner, file: &Stretch) -> Result<LinkedEntries, ArchiveFault> {
    let path = path_of(owner, file);
    let (path, bytes) = if let Some(bytes) = read_file(disk, &path)? {
        (path, bytes)
    } else {
        let shelf = folder_of(owner).join(shelf_of(file.first));
        let holds = |name: &String| {
            Stretch::places(name).is_some_and(|(first, last)| first <= file.first && last >= file.last)
        };
        let merged = disk.list(&shelf).unwrap_or_default().into_iter().find(holds);
        let path = merged.map_or(path, |name| shelf.join(name));
        let bytes = files::read(disk, &path)?;
        (path, bytes)
    };
    let name = path.display().to_string();
    let (_, entries) = files::decode(owner, &bytes, &name)?;
    let previous = match entries.iter().find(|entry| entry.index + 1 == file.first) {
        Some(entry) => Some(digest(&committed(entry))),
        None => files::previous(owner, &bytes, &name)?,
    };
    let own = entries.iter().filter(|entry| (file.first..=file.last).contains(&entry.index));
    Ok(LinkedEntries { previous, entries: own.map(committed).collect() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_store::disk::MemoryDisk;

    const OWNER: Owner = Owner { cluster: 7, group: 2 };

    /// Files of so many entries each, from `first` to before `end`, as a quiet log gets them.
    fn keep(disk: &MemoryDisk, (first, end): (u64, u64), each: usize) -> Vec<Stretch> {
        let indexes: Vec<u64> = (first..end).collect();
        let mut written = Vec::new();
        for part in indexes.chunks(each) {
            let bodies: Vec<[u8; 8]> = part.iter().map(|index| index.to_le_bytes()).collect();
            let entry = |(index, body)| Entry { index, term: 1, kind: 2, stamp: 5, time: index, body };
            let entries: Vec<Entry<'_>> =
                (part[0]..).zip(bodies.iter().map(<[u8; 8]>::as_slice)).map(entry).collect();
            let (stretch, bytes) = files::encode(OWNER, &entries);
            let path = path_of(OWNER, &stretch);
            disk.create_dir(path.parent().unwrap()).unwrap();
            files::put(disk, &path, &bytes, 1).unwrap();
            written.push(stretch);
        }
        written
    }

    fn places(disk: &MemoryDisk) -> Vec<(u64, u64)> {
        let catalogue = Catalogue::open(disk, OWNER).unwrap();
        catalogue.stretches().iter().map(|file| (file.first, file.last)).collect()
    }

    #[test]
    fn small_files_become_one_and_a_reader_of_one_finds_its_entries() {
        let disk = MemoryDisk::new();
        // An archive that was begun in the middle of a block.
        let small = keep(&disk, (4_000, 2 * ENTRIES), 700);
        merge_behind(&disk, OWNER, &small[2], 1).unwrap();
        assert_eq!(places(&disk).len(), small.len(), "not before a block is whole");
        merge_behind(&disk, OWNER, small.last().unwrap(), 1).unwrap();
        assert_eq!(places(&disk), [(4_000, 4_699), (4_700, 2 * ENTRIES - 1)]);
        let entries = read(&disk, OWNER, &small[3]).unwrap().entries;
        let (first, last) = (entries.first().unwrap(), entries.last().unwrap());
        assert_eq!((first.place.index, last.place.index), (small[3].first, small[3].last));
        assert_eq!(first.body[..], small[3].first.to_le_bytes());
    }

    #[test]
    fn files_of_two_histories_are_not_merged() {
        let disk = MemoryDisk::new();
        keep(&disk, (1, ENTRIES - 1), 2_000);
        let entry = Entry { index: ENTRIES - 1, term: 1, kind: 2, stamp: 5, time: 0, body: b"other" };
        let (last, bytes) = files::encode_after(OWNER, std::num::NonZeroU64::new(1), &[entry]);
        files::put(&disk, &path_of(OWNER, &last), &bytes, 1).unwrap();
        merge_behind(&disk, OWNER, &last, 1).unwrap();
        assert_eq!(places(&disk).len(), 4);
    }

    #[test]
    fn a_full_shelf_has_few_files_and_a_damaged_one_stays_for_itself() {
        let disk = MemoryDisk::new();
        let blocks = keep(&disk, (1 << 16, 2 << 16), 4_096);
        let path = path_of(OWNER, &blocks[3]);
        assert!(disk.flip(&path, 200, 1));
        merge_behind(&disk, OWNER, blocks.last().unwrap(), 1).unwrap();
        assert_eq!(places(&disk).len(), blocks.len(), "nothing is lost that could still be read");
        assert!(disk.flip(&path, 200, 1));
        merge_behind(&disk, OWNER, blocks.last().unwrap(), 1).unwrap();
        assert_eq!(places(&disk), [(1 << 16, (2 << 16) - 1)]);
    }
}
