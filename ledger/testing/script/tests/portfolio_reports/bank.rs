//! A book that is driven by lines of `fen exec`.

use fen_book::agreement::command::AgreementCommand;
use fen_book::loan::command::{LoanCommand, LoanReply};
use fen_book::loan::day_end::DayEndReply;
use fen_book::snapshot::Restore;
use fen_book::{Behaviour, Book, BusinessDate, Command, Prefetch, Reply, Timestamp};
use fen_json::command::{ExecCommand, parse_command};
use fen_json::loans::LoanEventRequest;
use fen_json::report::{Report, ReportDocument, ReportDocuments};
use fen_terms::Day;
use serde_json::Value;
use std::collections::BTreeMap;

pub(super) struct Bank {
    pub(super) book: Book,
    clock: u64,
    /// The pages of all checkpoints so far, newest version of each.
    checkpoint_pages: BTreeMap<(u16, u32), Vec<u8>>,
}

impl Bank {
    pub(super) fn new() -> Self {
        let mut book = Book::new();
        book.set_behaviour_version(Behaviour::NEWEST);
        Self { book, clock: 1_000, checkpoint_pages: BTreeMap::new() }
    }

    fn apply(&mut self, command: &Command<'_>) -> Reply {
        self.clock += u64::try_from(self.book.timestamp_count(command)).unwrap();
        self.book.apply(command, Timestamp::new(self.clock), &Prefetch::empty())
    }

    /// Executes a write with one event, and returns its status.
    #[allow(clippy::wildcard_enum_match_arm, reason = "the tests use only these commands")]
    pub(super) fn run(&mut self, line: &Value) -> &'static str {
        let text = line.to_string();
        let reply = match parse_command(&fen_json::parse(&text).unwrap()).expect(&text) {
            ExecCommand::CreateAccounts(events) => self.apply(&Command::CreateAccounts(&events)),
            ExecCommand::CreateTransfers(events) => self.apply(&Command::CreateTransfers(&events)),
            ExecCommand::PutProducts(mut products) => {
                self.apply(&Command::Loans(&LoanCommand::PutProduct(Box::new(products.remove(0))).encode()))
            }
            ExecCommand::LoanEvents(_, events) => {
                let orders = events.into_iter().map(LoanEventRequest::into_command).collect();
                self.apply(&Command::Loans(&LoanCommand::Orders(orders).encode()))
            }
            ExecCommand::Agreements(_, orders) => {
                self.apply(&Command::Agreements(&AgreementCommand::Orders(orders).encode()))
            }
            other => panic!("unexpected command: {other:?}"),
        };
        match reply {
            Reply::Accounts(outcomes) => outcomes[0].status.name(),
            Reply::Transfers(outcomes) => outcomes[0].status.name(),
            Reply::Loans(LoanReply::Product(outcome)) => outcome.status.name(),
            Reply::Loans(LoanReply::Orders(outcomes)) => outcomes[0].status.name(),
            Reply::Agreements(outcomes) => outcomes[0].status.name(),
            other => panic!("unexpected reply: {other:?}"),
        }
    }

    /// Runs one chunk of day-end.
    pub(super) fn run_day_end_chunk(&mut self, through: Day) -> DayEndReply {
        let command = LoanCommand::DayEnd { through: BusinessDate::from(through), loans_max: 0 };
        let Reply::Loans(LoanReply::DayEnd(reply)) = self.apply(&Command::Loans(&command.encode())) else {
            panic!("expected a day-end reply")
        };
        assert_eq!(reply.outcome.status.name(), "created");
        reply
    }

    pub(super) fn close_days_through(&mut self, through: Day) {
        while !self.run_day_end_chunk(through).is_done {}
    }

    /// Takes an incremental checkpoint, and returns the bank that it restores.
    pub(super) fn restore_from_checkpoint(&mut self) -> Self {
        let frozen = self.book.freeze();
        let rewritten =
            fen_book::snapshot::Table::REWRITTEN_BY_EVERY_CHECKPOINT.map(fen_book::snapshot::Table::number);
        self.checkpoint_pages.retain(|(table, _), _| !rewritten.contains(table));
        let mut pages = frozen.pages;
        while self.book.has_frozen() {
            pages.extend(self.book.take_frozen(1));
        }
        self.checkpoint_pages
            .extend(pages.into_iter().map(|page| ((page.table.number(), page.page), page.bytes)));
        let mut restore = Restore::for_header(&frozen.header).unwrap();
        for ((table, page), bytes) in &self.checkpoint_pages {
            restore.add_page_bytes(*table, *page, bytes).unwrap();
        }
        let restored = Self {
            book: restore.finish().unwrap(),
            clock: self.clock,
            checkpoint_pages: self.checkpoint_pages.clone(),
        };
        assert!(
            restored.encode_collections_state() == self.encode_collections_state(),
            "a checkpoint must hold all of the collections"
        );
        restored
    }

    fn encode_collections_state(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.book.collections().register().visit_state_bytes(&mut |part| bytes.extend_from_slice(part));
        bytes
    }
}

/// Runs a query on each shard and merges the results, as a gateway does.
pub(super) fn query(shards: &[Bank], request: &Value) -> Value {
    let report = Report::from_line(&request.to_string()).unwrap();
    // The first shard is local, and the others send JSON.
    let documents = |(index, shard): (usize, &Bank)| -> ReportDocuments {
        let send = |document: ReportDocument| ReportDocument::from_json(document.into_json());
        let documents = report.compute_results(&shard.book).into_documents();
        if index == 0 { documents } else { documents.into_iter().map(|found| found.map(send)).collect() }
    };
    let merged =
        report.merge_shard_results(shards.iter().enumerate().map(documents).collect()).unwrap().remove(0);
    serde_json::from_str(&merged.unwrap().into_json()).unwrap()
}
