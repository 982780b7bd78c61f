//! Accounts that an earlier release opened for an IBAN under another id.
//!
//! An IBAN is one account, in every file and bank. Releases before 0.3 made its id of the rules' `namespace`, where these had one, and an
//! import of its own. Where such an account is in the books and the IBAN's own is not, the money goes there, as before.

use crate::item::{FilePiece, Format, Item, ItemSource};
use crate::reason::{FileFault, Reason};
use fen_book::AccountId;
use std::collections::{HashSet, VecDeque};
use uuid::Uuid;

/// Items that are looked up at once.
const PORTION: usize = 1_024;

/// What an import named an account by; its ids are made of this text.
const IMPORTED: &str = "account\u{1f}";

/// The ids that earlier releases made of an IBAN under a namespace: as it was typed, without spaces, and in groups of four.
pub(crate) fn former_ids(namespace: &Uuid, name: &str) -> Vec<u128> {
    let letters: Vec<char> = name.chars().filter(char::is_ascii_alphanumeric).collect();
    let groups: Vec<String> = letters.chunks(4).map(|group| group.iter().collect()).collect();
    let spellings = [name.to_owned(), groups.concat(), groups.join(" ")];
    let id = |text: String| Uuid::new_v5(namespace, text.as_bytes()).as_u128();
    let ids = spellings.into_iter().flat_map(|name| [id(name.clone()), id(format!("{IMPORTED}{name}"))]);
    ids.collect()
}

/// Which of some accounts are in the books.
pub type KnownAccounts<'b> = dyn Fn(&[AccountId]) -> Result<HashSet<AccountId>, String> + 'b;

/// A source whose items name the accounts that the books have.
pub struct Resolving<'b, S> {
    source: S,
    known: &'b KnownAccounts<'b>,
    ahead: VecDeque<FilePiece>,
}

impl<'b, S: ItemSource> Resolving<'b, S> {
    /// Over another source.
    pub fn new(source: S, known: &'b KnownAccounts<'b>) -> Self {
        Self { source, known, ahead: VecDeque::new() }
    }

    /// Reads on from an item that may name an account by another id, and looks up what several do.
    fn look_up(&mut self, first: FilePiece) -> Result<(), FileFault> {
        self.ahead.push_back(first);
        while self.ahead.len() < PORTION
            && let Some(piece) = self.source.next_piece()?
        {
            self.ahead.push_back(piece);
        }
        let items = self.ahead.iter().filter_map(item).filter_map(|item| Some((item, item.former.as_ref()?)));
        let ids = items.flat_map(|(item, former)| {
            former.debit.iter().chain(&former.credit).copied().chain([item.debit, item.credit])
        });
        let ids: Vec<AccountId> = ids.filter(|id| *id != 0).map(AccountId::new).collect();
        let known = (self.known)(&ids).map_err(|what| FileFault::of(Reason::Narrative, "", what))?;
        for piece in &mut self.ahead {
            let FilePiece::Item(item) = piece else { continue };
            let Some(former) = item.former.take() else { continue };
            for (own, former) in [(&mut item.debit, former.debit), (&mut item.credit, former.credit)] {
                let is_there = |id: &u128| known.contains(&AccountId::new(*id));
                if !is_there(own) {
                    *own = former.into_iter().find(is_there).unwrap_or(*own);
                }
            }
        }
        Ok(())
    }
}

fn item(piece: &FilePiece) -> Option<&Item> {
    if let FilePiece::Item(item) = piece { Some(item) } else { None }
}

impl<S: ItemSource> ItemSource for Resolving<'_, S> {
    fn next_piece(&mut self) -> Result<Option<FilePiece>, FileFault> {
        if let Some(piece) = self.ahead.pop_front() {
            return Ok(Some(piece));
        }
        let Some(piece) = self.source.next_piece()? else { return Ok(None) };
        if item(&piece).is_none_or(|item| item.former.is_none()) {
            return Ok(Some(piece));
        }
        self.look_up(piece)?;
        Ok(self.ahead.pop_front())
    }

    fn format(&self) -> Format {
        self.source.format()
    }

    fn share(&mut self, is_shared: bool) {
        self.source.share(is_shared);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::open::open;
    use crate::rules::Rules;

    #[test]
    fn money_goes_to_the_account_that_the_books_have() {
        let rules = Rules::parse(
            "namespace = \"bank\"\n[every]\nact = \"transfer\"\ncurrency = \"EUR\"\ndebit_account = \"1\"",
        )
        .unwrap();
        let file = "id,credit_account,amount\na,DE89 3704 0044 0532 0130 00,5.00\nb,2,1.00\n";
        let credits = |known: &KnownAccounts<'_>| -> Vec<u128> {
            let mut source = Resolving::new(open(file.as_bytes(), &rules).unwrap(), known);
            let mut credits = Vec::new();
            while let Some(piece) = source.next_piece().unwrap() {
                credits.extend(item(&piece).map(|item| item.credit));
            }
            credits
        };
        let own = crate::figure::iban_account("DE89370400440532013000").unwrap();
        assert_eq!(credits(&|_| Ok(HashSet::new())), [own, 2]);
        let former = rules.id("DE89 3704 0044 0532 0130 00").unwrap();
        let has = |ids: &[u128]| -> HashSet<AccountId> { ids.iter().copied().map(AccountId::new).collect() };
        assert_eq!(credits(&|_| Ok(has(&[former]))), [former, 2]);
        assert_eq!(credits(&|_| Ok(has(&[former, own]))), [own, 2]);
    }
}
