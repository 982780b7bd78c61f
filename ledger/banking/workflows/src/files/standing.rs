//! Standing instructions: given, cancelled, done on their days, and what payers wrote about them.

use super::{Erased, FileBooks, FilesFault, Taken};
use fen_book::batches::{BatchOrder, BatchStatus, Instructions, Which};
use fen_payments::books::PaymentBooks as _;
use fen_payments::file_folder::DeskFault;
use fen_payments::run::RunFault;
use fen_payments::standing::{self, Given, Recurring};
use fen_terms::Day;
use std::fs::File;
use std::path::Path;

impl FileBooks<'_> {
    /// Takes the items of a file as standing instructions. What payers wrote about them goes to all nodes.
    ///
    /// # Errors
    /// Where the file is refused, or the books cannot be asked; the same call goes on.
    pub fn give_standing(
        &self,
        path: &Path,
        taken: &Taken,
        recurring: &Recurring,
    ) -> Result<Given, FilesFault> {
        let today = self.known_day()?.unwrap_or_else(|| taken.now().0);
        let file = File::open(path).map_err(|error| DeskFault::Disk(path.to_owned(), error))?;
        let (file, how) = ((file, &taken.rules), (recurring, today));
        let given = standing::give(&self.books, &self.desk, &mut self.writings(), file, how);
        let given = given.map_err(|fault| match fault {
            RunFault::File(fault) => DeskFault::Refused(fault).into(),
            RunFault::Books(fault) => FilesFault::Books(fault),
            RunFault::Spool(_) => FilesFault::Stopped(fault),
        })?;
        if let Some(nodes) = &self.nodes {
            self.tell_missing(self.desk.share_given(&given, &**nodes));
        }
        Ok(given)
    }

    /// All standing instructions.
    ///
    /// # Errors
    /// Where the books cannot be asked.
    pub fn standing(&self) -> Result<Instructions, FilesFault> {
        Ok(self.books.standing(Which::All)?)
    }

    /// Cancels an instruction.
    ///
    /// # Errors
    /// Where the registry refuses.
    pub fn cancel_standing(&self, name: &str, by: &str) -> Result<BatchStatus, FilesFault> {
        let order = BatchOrder::Withdraw { name: name.to_owned(), by: by.to_owned() };
        let status = self.books.registry(&order)?.outcome.status;
        let is_done = matches!(status, BatchStatus::Created | BatchStatus::Exists);
        if is_done { Ok(status) } else { Err(FilesFault::NotDone(status)) }
    }

    /// Erases what payers wrote about an instruction, here and on all nodes. Payments that it has made tell it until their files'
    /// texts are erased.
    ///
    /// # Errors
    /// Where the disk fails, or no node can be asked.
    pub fn erase_standing(&self, name: &str) -> Result<Erased, FilesFault> {
        let (missing, was_there) = self.desk.erase_instruction(name, self.nodes.as_ref())?;
        Ok(Erased { was_there, missing })
    }

    /// Enters the files of standing instructions up to the bank's day; tells the first day behind it on which one falls.
    ///
    /// # Errors
    /// The same call goes on.
    pub fn enter_standing(&self, taken: &Taken) -> Result<Option<Day>, FilesFault> {
        let Some(today) = self.known_day()? else { return Ok(None) };
        let rules = (&taken.rules, taken.text.as_str());
        Ok(standing::enter_days(&self.books, &self.desk, &mut self.writings(), rules, today)?)
    }
}
