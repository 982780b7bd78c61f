//! Clients who send payment files: the shipped reading, checking and carrying out of files, cut off between any two of
//! its questions and begun again, with its outcomes or without.
//!
//! Carrying out a file waits for its answers, so it has a thread of its own. Only one of the two ever runs, the thread
//! or the simulated cluster: each side waits for the other, and so nothing but the seed decides what happens.

use super::{AskedTransfer, CNY, Calls, SimClient, lock};
use crate::sim_cluster::first_day;
use fen_api::{batches, records, wire};
use fen_book::batches::{BatchEntry, BatchFile, BatchOrder, BatchProgress, BatchReply, Instructions, Which};
use fen_book::{Account, AccountId, Amount, BusinessDate, CreateTransferStatus, Outcome, Stamp, Transfer};
use fen_payments::books::{Answers, BooksFault, Collected, ItemCommands, PaymentBooks, Room, Sent};
use fen_payments::check::check;
use fen_payments::ids::FileIds;
use fen_payments::item_outcomes::Spool;
use fen_payments::open::open;
use fen_payments::outcome::ItemStatus;
use fen_payments::rules::Rules;
use fen_payments::run::{Ended, FileRun, RunFault, run};
use fen_terms::Day;
use sha2::{Digest, Sha256};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

/// Transfers in one command, so that a small file is several.
const TRANSFERS: usize = 3;
/// The longest that a command may live on whose file was cut off.
const LATE: Duration = Duration::from_secs(4);

/// A file that came to its end.
#[derive(Clone, Debug)]
pub struct FileDone {
    /// Its items' transfers bear this.
    pub key: u128,
    /// How many items it has.
    pub items: u64,
    /// What it came to.
    pub progress: BatchProgress,
}

/// One of these clients.
pub struct Payroll {
    client: SimClient,
    /// Commands whose file was cut off while they were on their way.
    late: Vec<JoinHandle<()>>,
}

/// What carrying out a file asks of the books, and at last what it came to.
enum PayrollQuestion {
    Date,
    Registry(BatchOrder),
    Work(Vec<Transfer>),
    Over(Box<Result<Ended, RunFault>>),
}

enum PayrollAnswer {
    Date(Option<BusinessDate>),
    Registry(BatchReply),
    Work(Answers),
}

/// The file's end of the line. When the other end is gone, it was cut off.
struct PayrollLine {
    questions: Sender<PayrollQuestion>,
    answers: Receiver<PayrollAnswer>,
}

impl PayrollLine {
    fn ask(&self, question: PayrollQuestion) -> Result<PayrollAnswer, BooksFault> {
        let cut = || BooksFault::Other("the line was cut".to_owned());
        self.questions.send(question).map_err(|_| cut())?;
        self.answers.recv().map_err(|_| cut())
    }
}

fn odd<T>() -> Result<T, BooksFault> {
    Err(BooksFault::Other("the answer is to another question".to_owned()))
}

impl PaymentBooks for PayrollLine {
    fn business_date(&self) -> Result<Option<BusinessDate>, BooksFault> {
        if let PayrollAnswer::Date(date) = self.ask(PayrollQuestion::Date)? { Ok(date) } else { odd() }
    }
    fn registry(&self, order: &BatchOrder) -> Result<BatchReply, BooksFault> {
        if let PayrollAnswer::Registry(reply) = self.ask(PayrollQuestion::Registry(order.clone()))? {
            Ok(reply)
        } else {
            odd()
        }
    }
    fn batches(&self, _message_id: Option<&str>) -> Result<Vec<BatchEntry>, BooksFault> {
        odd()
    }
    fn room(&self) -> Room {
        Room { transfers: TRANSFERS, orders: 0, chain: 0, under_way: 3 }
    }
    fn send(&self, _openings: Vec<Account>, work: ItemCommands) -> Result<Sent<'_>, BooksFault> {
        let ItemCommands::Transfers(transfers) = work else { return odd() };
        // One after the other, as a cluster's books are asked: this one when its answer is wanted.
        Ok(Box::new(move || {
            if let PayrollAnswer::Work(answers) = self.ask(PayrollQuestion::Work(transfers))? {
                Ok(answers)
            } else {
                odd()
            }
        }))
    }
    fn standing(&self, _which: Which) -> Result<Instructions, BooksFault> {
        odd()
    }
    fn done(&self, _ids: &[u128]) -> Result<Vec<Option<Stamp>>, BooksFault> {
        odd()
    }
    fn collected(&self, _loan: u128, _events: &[u128]) -> Result<Collected, BooksFault> {
        odd()
    }
    fn available(&self, _account: u128, _loan: u128) -> Result<Option<u128>, BooksFault> {
        odd()
    }
}

/// Where a file's outcomes lie while it is carried out: on the machine's own disk, for they are no part of the simulated cluster.
struct Outcomes(PathBuf);

impl Outcomes {
    fn lose(&self) {
        // Often there are none yet.
        drop(std::fs::remove_file(&self.0));
    }
}

impl Drop for Outcomes {
    fn drop(&mut self) {
        self.lose();
    }
}

fn carry_out(line: &PayrollLine, text: &str, entry: &BatchEntry, outcomes: &Path) -> Result<Ended, RunFault> {
    let rules = Rules::default();
    let twice = check(open(text.as_bytes(), &rules)?.as_mut(), &mut |_| {})?.twice;
    let today = Day::from_number(first_day().get()).expect("the books begin on a day");
    let job = FileRun { entry, rules: &rules, twice: &twice, today };
    let mut spool = Spool::open(outcomes)?;
    run(line, &job, open(text.as_bytes(), &rules)?.as_mut(), &mut spool, &mut |_| {})
}

impl Payroll {
    /// A client that has sent nothing yet.
    pub fn new(client: SimClient) -> Self {
        Self { client, late: Vec::new() }
    }

    /// So many files, one after another; each is sent again once it is done.
    pub async fn live(mut self, files: u64) {
        for number in 0..files {
            let pause = self.client.dice.pause(0, 5_000);
            tokio::time::sleep(pause).await;
            self.send(&format!("file {number} of {}", self.client.number)).await;
        }
        for late in self.late {
            // It has answered nobody, whatever became of it.
            drop(late.await);
        }
    }

    fn write(&mut self) -> String {
        let mut text = "id,act,debit_account,credit_account,amount,currency\n".to_owned();
        for item in 0..self.client.dice.within(1, 12) {
            let payee = self.client.drawn();
            let payer = if self.client.dice.happens(300_000) { super::BANK } else { self.client.drawn() };
            let amount = self.client.dice.within(1, 300);
            writeln!(text, "{item},transfer,{},{},{amount}.0,CNY", payer.get(), payee.get())
                .expect("a string takes it");
        }
        text
    }

    async fn send(&mut self, message_id: &str) {
        let text = self.write();
        let rules = Rules::default();
        let checked =
            open(text.as_bytes(), &rules).and_then(|mut source| check(source.as_mut(), &mut |_| {}));
        let checked = checked.expect("the file is as a bank would write it");
        let file = BatchFile {
            key: FileIds::new("the town", message_id).key(),
            message_id: message_id.to_owned(),
            initiator: "the town".to_owned(),
            format: checked.format.name().to_owned(),
            content: Sha256::digest(text.as_bytes()).into(),
            items: checked.items,
            sum: Amount::new(checked.minor),
            ledger: CNY,
            submitted_by: "a client".to_owned(),
            ..BatchFile::default()
        };
        let name = format!("fen-sim-{}-{:x}", std::process::id(), file.key);
        let outcomes = Outcomes(std::env::temp_dir().join(name));
        let first = self.until_done(&file, &text, &outcomes).await;
        outcomes.lose();
        let again = self.until_done(&file, &text, &outcomes).await;
        if first != again {
            let words = format!("{message_id} came to {first:?}, and sent again to {again:?}");
            self.client.street.story.fail(&words);
        }
        let done = FileDone { key: file.key, items: file.items, progress: first };
        lock(&self.client.street.history).files.push(done);
    }

    /// Has the file entered and carried out, as often as it is cut off.
    async fn until_done(&mut self, file: &BatchFile, text: &str, outcomes: &Outcomes) -> BatchProgress {
        loop {
            let entered = self.registry(&BatchOrder::Enter(Box::new(file.clone()))).await;
            let Some(entry) = entered.entry else {
                self.client.street.story.fail(&format!("a file is not taken: {}", entered.outcome.status));
                return std::future::pending().await;
            };
            match self.carry_out(text, *entry, &outcomes.0).await {
                Some(Ok(ended)) if ended.state.has_ended() => {
                    self.client.street.story.mark("a payment file was done");
                    return ended.progress;
                }
                Some(ended) => self.client.street.story.fail(&format!("a file ended as {ended:?}")),
                None => {
                    self.client.street.story.mark("a payment file was cut off");
                    if self.client.dice.happens(500_000) {
                        outcomes.lose();
                    }
                }
            }
        }
    }

    /// Answers a file's questions until it is done; `None` where it is cut off before.
    async fn carry_out(
        &mut self,
        text: &str,
        entry: BatchEntry,
        outcomes: &Path,
    ) -> Option<Result<Ended, RunFault>> {
        let (asking, questions) = channel();
        let (answering, answers) = channel();
        let (text, outcomes, clock) = (text.to_owned(), outcomes.to_owned(), Handle::current());
        let thread = std::thread::spawn(move || {
            // Its time is the simulated cluster's.
            let _inside = clock.enter();
            let line = PayrollLine { questions: asking, answers };
            let over = carry_out(&line, &text, &entry, &outcomes);
            // Nobody hears it where the line was cut.
            drop(line.questions.send(PayrollQuestion::Over(Box::new(over))));
        });
        let cut_after =
            if self.client.dice.happens(600_000) { self.client.dice.within(1, 6) } else { u64::MAX };
        let mut asked = 0;
        let over = loop {
            asked += 1;
            let answer = match questions.recv() {
                Ok(PayrollQuestion::Over(over)) => break Some(*over),
                Ok(PayrollQuestion::Work(transfers)) if asked > cut_after => {
                    self.leave(transfers);
                    break None;
                }
                Ok(_) if asked > cut_after => break None,
                Ok(PayrollQuestion::Date) => PayrollAnswer::Date(self.date().await),
                Ok(PayrollQuestion::Registry(order)) => PayrollAnswer::Registry(self.registry(&order).await),
                Ok(PayrollQuestion::Work(transfers)) => PayrollAnswer::Work(self.work(transfers).await),
                Err(_gone) => break None,
            };
            drop(answering.send(answer));
        };
        drop(answering);
        drop(questions);
        // A panic there was heard.
        drop(thread.join());
        over
    }

    async fn date(&mut self) -> Option<BusinessDate> {
        let question = wire::BatchQuery { after: records::halves(u128::MAX), ..wire::BatchQuery::default() };
        let list = self
            .client
            .ask(|counter| {
                let question = question.clone();
                async move { counter.gateway.registered(question).await }
            })
            .await;
        list.business_date.map(BusinessDate::new)
    }

    async fn registry(&mut self, order: &BatchOrder) -> BatchReply {
        let message = batches::order_message(order);
        let reply = self
            .client
            .ask(|counter| {
                let message = message.clone();
                async move { counter.gateway.register(message).await }
            })
            .await;
        batches::reply(reply).expect("the registry answers in words of this release")
    }

    /// A command of the file. Its transfers are the simulated cluster's history as anybody else's are: sent again, they are those
    /// of the first time.
    async fn work(&mut self, transfers: Vec<Transfer>) -> Answers {
        let places = self.note(&transfers);
        let message = packed(&transfers);
        let reply = self
            .client
            .ask(|counter| {
                let message = message.clone();
                async move { counter.gateway.submit_packed(message).await }
            })
            .await;
        let results = records::unpack_results(&reply.results).unwrap_or_default();
        let answered_ms = self.client.street.story.milliseconds();
        let mut history = lock(&self.client.street.history);
        for (place, result) in places.iter().zip(&results) {
            history.orders[*place].answer.get_or_insert((answered_ms, *result));
        }
        drop(history);
        let status = |number| CreateTransferStatus::from_number(number).map(ItemStatus::Transfer);
        let outcome = |result: &records::PackedResult| {
            Some(Outcome { timestamp: result.timestamp, status: status(result.status)? })
        };
        let answers: Option<Answers> = results.iter().map(outcome).collect();
        answers.expect("a cluster answers in words of this release")
    }

    /// Their places in the history.
    fn note(&self, transfers: &[Transfer]) -> Vec<usize> {
        let asked_ms = self.client.street.story.milliseconds();
        let mut history = lock(&self.client.street.history);
        let mut place_of = |transfer: &Transfer| {
            let known = history.orders.iter().position(|order| order.transfer.id == transfer.id);
            known.unwrap_or_else(|| {
                let place = history.orders.len();
                let chain = place..place + 1;
                history.orders.push(AskedTransfer { transfer: *transfer, asked_ms, answer: None, chain });
                place
            })
        };
        transfers.iter().map(&mut place_of).collect()
    }

    /// The file is cut off, but a last command of it may be on its way.
    fn leave(&mut self, transfers: Vec<Transfer>) {
        let node = self.client.dice.index(lock(&self.client.street.counters).len());
        let counter = lock(&self.client.street.counters)[node].clone();
        let Some(counter) = counter.filter(|_| self.client.dice.happens(700_000)) else { return };
        self.note(&transfers);
        self.client.street.story.mark("a command of a payment file came late");
        self.late.push(tokio::spawn(async move {
            let call = counter.gateway.submit_packed(packed(&transfers));
            tokio::select! {
                biased;
                () = counter.life.ended() => {}
                _late = tokio::time::timeout(LATE, call) => {}
            }
        }));
    }
}

fn packed(transfers: &[Transfer]) -> wire::PackedBatch {
    let records = records::pack_transfers(transfers);
    wire::PackedBatch { kind: wire::RecordKind::Transfers.into(), records }
}

impl SimClient {
    /// A customer of any shard.
    fn drawn(&mut self) -> AccountId {
        let circle = self.dice.index(self.street.circles.len());
        self.somebody_of(circle)
    }
}
