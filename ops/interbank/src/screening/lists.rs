//! The lists in force.
//!
//! Each list is a file named by its SHA-256 hash. A *manifest* names the lists in force and is itself a file named by
//! its hash. The ledger holds the sequence of manifests as a [record log](crate::record_log), so it determines which
//! lists applied at any time, and a directory that lost or changed a file is detected. Files are written before the
//! record that refers to them, and are never deleted.

use super::{ScreenedBank, now_rfc3339};
use crate::error::{Conflict, InterbankError, Invalid, Unavailable};
use crate::record_log::{AppendOutcome, RecordLog, hash_fields};
use fen_book::{Code, Transfer};
use fen_screening::{SanctionsList, Screener};
use fen_store::disk::{Disk as _, RealDisk};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

const MANIFEST_RECORD_CODE: u16 = 9_720;

/// A registered list.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct RegisteredSanctionsList {
    pub(super) hash: String,
    entries: usize,
    /// The number of names and aliases. Releases before 0.5.0 did not record it.
    names: Option<usize>,
    pub(super) registered_at: String,
}

/// The lists in force after one change, by name.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub(super) struct SanctionsListManifest {
    changed_by: String,
    changed_at: String,
    pub(super) lists: BTreeMap<String, RegisteredSanctionsList>,
}

impl SanctionsListManifest {
    /// Returns the hash of each list. These determine all results.
    pub(super) fn list_hashes(&self) -> BTreeMap<String, String> {
        self.lists.iter().map(|(name, list)| (name.clone(), list.hash.clone())).collect()
    }
}

/// A manifest and the index of its lists.
pub(super) struct LoadedSanctionsLists {
    pub(super) manifest: SanctionsListManifest,
    pub(super) screener: Screener,
}

/// The files of the lists, and their registration in the ledger.
pub(super) struct SanctionsListRegistry {
    directory: PathBuf,
}

fn manifest_file_name(hash: u128) -> String {
    format!("{hash:032x}.json")
}

fn sanctions_list_history_log(bank: &ScreenedBank) -> RecordLog {
    RecordLog::new(hash_fields(&[b"screening", &bank.list_registry_accounts[0].get().to_be_bytes()]), 0)
}

impl SanctionsListRegistry {
    pub(super) fn open(directory: PathBuf) -> Result<Self, InterbankError> {
        RealDisk::create_dir_durably(&directory)?;
        Ok(Self { directory })
    }

    fn read(&self, name: &str) -> Result<Vec<u8>, InterbankError> {
        let path = self.directory.join(name);
        fs::read(&path).map_err(|error| InterbankError::unavailable(path.display(), error))
    }

    fn read_manifest(&self, record: &Transfer) -> Result<SanctionsListManifest, InterbankError> {
        let name = manifest_file_name(record.user_data_128);
        let file = self.read(&name)?;
        let is_intact = hash_fields(&[&file]) == record.user_data_128;
        serde_json::from_slice(&file)
            .ok()
            .filter(|_| is_intact)
            .ok_or_else(|| Unavailable::HashMismatch(self.directory.join(&name)).into())
    }

    /// Reads and indexes the lists in force.
    pub(super) fn load(&self, bank: &ScreenedBank) -> Result<LoadedSanctionsLists, InterbankError> {
        let records = sanctions_list_history_log(bank).read(&*bank.ledger)?;
        let manifest =
            records.last().map(|record| self.read_manifest(record)).transpose()?.unwrap_or_default();
        let read = |RegisteredSanctionsList { hash, .. }: &RegisteredSanctionsList| {
            let list = SanctionsList::parse_stored(&self.read(hash)?).ok();
            list.filter(|list| list.hash == *hash)
                .ok_or_else(|| InterbankError::from(Unavailable::HashMismatch(self.directory.join(hash))))
        };
        let lists = manifest.lists.values().map(read).collect::<Result<_, _>>()?;
        let screener = Screener::new(lists).map_err(|_| Unavailable::NoList)?;
        Ok(LoadedSanctionsLists { manifest, screener })
    }

    /// Returns every manifest, oldest first, with the ledger's record of it.
    pub(super) fn manifest_history(&self, bank: &ScreenedBank) -> Result<Value, InterbankError> {
        let describe = |record: &Transfer| {
            let mut entry = self
                .read_manifest(record)
                .map_or_else(|error| json!({"error": error.to_string()}), |m| json!(m));
            entry["transfer"] = record.id.to_string().into();
            entry
        };
        Ok(sanctions_list_history_log(bank).read(&*bank.ledger)?.iter().map(describe).collect())
    }

    /// Adds or replaces the list `name`, or removes it if there is no file. If the last manifest is lost, the new one
    /// starts empty, but only where `may_reset_manifest` allows it.
    pub(super) fn apply_list_change(
        &self,
        bank: &ScreenedBank,
        change: &SanctionsListChange<'_>,
    ) -> Result<(), InterbankError> {
        let mut log = sanctions_list_history_log(bank);
        let mut manifest = match log.read(&*bank.ledger)?.last().map(|record| self.read_manifest(record)) {
            Some(Ok(manifest)) => manifest,
            Some(Err(error)) if !change.may_reset_manifest => {
                return Err(Conflict::ManifestLost(error.into()).into());
            }
            Some(Err(_)) | None => SanctionsListManifest::default(),
        };
        let disk = RealDisk::for_shared_directory(&self.directory);
        let write = |name: &str, content: &[u8]| disk.replace(name.as_ref(), "incomplete".as_ref(), content);
        change.caller.clone_into(&mut manifest.changed_by);
        manifest.changed_at = now_rfc3339();
        if let Some(file) = change.file_contents {
            let list = SanctionsList::parse(file).map_err(Invalid::List)?;
            write(&list.hash, file)?;
            let registration = RegisteredSanctionsList {
                entries: list.entries.len(),
                names: Some(list.name_count()),
                hash: list.hash,
                registered_at: now_rfc3339(),
            };
            manifest.lists.insert(change.list_name.to_owned(), registration);
        } else if manifest.lists.remove(change.list_name).is_none() {
            return Err(InterbankError::NotFound("list"));
        }
        let file = json!(manifest).to_string().into_bytes();
        let hash = hash_fields(&[&file]);
        write(&manifest_file_name(hash), &file)?;
        let [debit_account_id, credit_account_id] = bank.list_registry_accounts;
        let account = bank.ledger.account(debit_account_id)?;
        let record = Transfer {
            debit_account_id,
            credit_account_id,
            user_data_128: hash,
            ledger: account.ok_or(Unavailable::MissingAccount(debit_account_id))?.ledger,
            code: Code::new(MANIFEST_RECORD_CODE),
            ..Transfer::default()
        };
        // After a lost response, the client's own retry conflicts with the record that it wrote.
        let is_registered = matches!(log.append(&*bank.ledger, &record, &[])?, AppendOutcome::Appended(_))
            || log.read(&*bank.ledger)?.first().is_some_and(|found| found.user_data_128 == hash);
        is_registered.then_some(()).ok_or(Unavailable::Contention.into())
    }
}

/// A change to the lists in force.
pub(super) struct SanctionsListChange<'a> {
    pub(super) list_name: &'a str,
    pub(super) file_contents: Option<&'a [u8]>,
    pub(super) caller: &'a str,
    /// Whether a lost manifest may be replaced by an empty one. This requires `required_lists` to be configured, which
    /// prevents payments while only some of the lists are registered.
    pub(super) may_reset_manifest: bool,
}
