//! The seed corpus: the examples that users start from, and data that Fen writes itself.

use fen_api::wire;
use fen_book::{
    Account, AccountId, Amount, Book, Code, Command, EVENTS_MAX, LedgerCode, Prefetch, Timestamp, Transfer,
    TransferId,
};
use fen_cluster::entry_batch::{EntryBatchPacker, PackedCommand};
use fen_cluster::peer_request::{MembershipRequest, PeerRequest, ShardQuery};
use fen_payments::rules::PaymentFileRules;
use fen_proof::SigningKey;
use fen_store::checkpoint::{PAGE_BYTES, PageId, PageStore};
use fen_store::disk::{Disk, MemoryDisk};
use fen_store::segment;
use fen_store::wal::{GroupId, LogIndex, SegmentNumber, Wal, WalEntry, WalOptions};
use prost::Message;
use std::path::Path;
use std::sync::Arc;

pub(crate) const DATA_DIRECTORY: &str = "books";
pub(crate) const LOG_FILE: &str = "00000000000000000001.wal";
pub(crate) const MANIFEST_FILE: &str = "MANIFEST-00000000000000000001";

const SEED_EXPECT_MESSAGE: &str = "Fen can read its own output";

fn seeds_from_texts(texts: &[&str]) -> Vec<Vec<u8>> {
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}

pub(crate) fn exec_line_seeds() -> Vec<Vec<u8>> {
    seeds_from_texts(&[
        r#"{"op":"create_accounts","events":[{"id":"1","ledger":156,"code":1,"flags":["history","linked"]}]}"#,
        r#"{"op":"create_transfers","events":[{"id":"0x1f","debit_account_id":1,"credit_account_id":"2","amount":"max","ledger":156,"code":1,"flags":["pending"],"timeout":60}]}"#,
        r#"{"op":"get_account_transfers","filter":{"account_id":1,"limit":10,"debits":true,"credits":true,"timestamp_min":1}}"#,
        r#"{"op":"put_product","id":1,"ledger":156,"daily_rate":"0.05","periods":5,"period":{"unit":"month","every":1},"amortisation":"equal_principal","day_count":"act/360","grace":{"principal":1},"fees":{"late":{"amount":"5"}},"allocation":{"order":["past_due.interest"],"direction":"vertical"}}"#,
        r#"{"op":"disburse","id":1,"loan_id":2,"product_id":1,"account_id":1,"amount":"1000000","effective_on":"2018-09-11"}"#,
        r#"{"op":"reschedule","id":3,"loan_id":2,"rate":"3.7","effective_on":"2026-01-31"}"#,
        r#"{"op":"day_end","through":"2026-03-02"}"#,
    ])
}

pub(crate) fn loan_terms_seeds() -> Vec<Vec<u8>> {
    seeds_from_texts(&[
        r#"{"principal":"10000.00","currency":"CNY","daily_rate":"0.05","periods":5,"period":{"unit":"month","every":1},"amortisation":"equal_principal","interest":"declining","interest_accrual":"daily","day_count":"act/360","disbursed_on":"2018-09-11"}"#,
        r#"{"principal":"300000","currency":"CNY","annual_rate":"3.7","periods":96,"period":{"unit":"month","every":1},"amortisation":"equal_instalment","interest":"declining","interest_accrual":"per_period","day_count":"30/360","disbursed_on":"2026-01-31","rounding":{"mode":"half_even","to":"0.01"},"grace":{"interest":2},"disbursements":[{"on":"2026-01-31","amount":"300000"}]}"#,
    ])
}

pub(crate) fn toml_settings_seeds() -> Vec<Vec<u8>> {
    seeds_from_texts(&[
        include_str!("../../../../ops/examples/products/microloan.toml"),
        "cluster = \"f0e1\"\nnode = 1\ndata = \"node-1\"\npeer_address = \"127.0.0.1:7101\"\n\
         client_address = \"127.0.0.1:7001\"\n[security]\nplaintext = true\n[limits]\ncache_mb = 64\n",
    ])
}

fn sample_transfers(first: u128, count: usize) -> Vec<Transfer> {
    let transfer = |id: u128| Transfer {
        id: TransferId::new(id),
        debit_account_id: AccountId::new(1),
        credit_account_id: AccountId::new(2 + id % 7),
        amount: Amount::new(id),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        ..Transfer::default()
    };
    (first..).take(count).map(transfer).collect()
}

pub(crate) fn log_command_seeds() -> Vec<Vec<u8>> {
    let batch = sample_transfers(1, 3);
    let (kind, body) = Command::CreateTransfers(&batch).encode();
    let events = exec_line_seeds().into_iter().filter_map(|line| {
        let json = fen_json::parse(std::str::from_utf8(&line).ok()?).ok()?;
        let fen_json::command::ExecCommand::LoanEvents(_, events) =
            fen_json::command::parse_command(&json).ok()?
        else {
            return None;
        };
        let operations = events.into_iter().map(fen_json::loans::LoanEventRequest::into_command).collect();
        Some(fen_book::loan::command::LoanCommand::Orders(operations).encode())
    });
    events.chain([[&kind.to_le_bytes(), body].concat()]).collect()
}

pub(crate) fn entry_batch() -> Vec<Vec<u8>> {
    let mut packer = EntryBatchPacker::default();
    for seed in log_command_seeds() {
        packer.add_command(&PackedCommand { kind: 1, body: seed.into() });
    }
    vec![packer.finish().to_vec()]
}

pub(crate) fn frame_seeds() -> Vec<Vec<u8>> {
    vec![fen_net::encode_forward_frame(&entry_batch().concat().into())]
}

pub(crate) fn grpc_message_seeds() -> Vec<Vec<u8>> {
    let batch = sample_transfers(1, 2);
    let message = fen_api::records::encode_transfer(&batch[0]).encode_to_vec();
    let account = fen_api::records::encode_account(&Account::default()).encode_to_vec();
    vec![message, account, fen_api::records::pack_transfers(&batch).to_vec()]
}

pub(crate) fn payment_file_seeds() -> Vec<Vec<u8>> {
    let payments = include_str!("../../../../ledger/banking/payments/tests/golden/payments.xml");
    seeds_from_texts(&[
        payments,
        include_str!("../seeds/collection.pain.008.xml"),
        "id,act,debit_account,credit_account,amount,currency,on\na,transfer,1,2,10.50,CNY,2026-03-02\n",
        "{\"message_id\": \"M\"}\n{\"id\": \"a\", \"act\": \"transfer\", \"debit_account\": 16, \"amount\": \"1.5\"}\n",
    ])
}

pub(crate) fn payment_file_rules_seeds() -> Vec<Vec<u8>> {
    let example = include_str!("../../../../ops/examples/batch.toml");
    assert!(PaymentFileRules::parse(example).is_ok(), "{SEED_EXPECT_MESSAGE}");
    seeds_from_texts(&[example])
}

pub(crate) fn log_options() -> WalOptions {
    WalOptions { segment_bytes: 32 << 10, staging_bytes: 16 << 10, ..WalOptions::new(7) }
}

/// Reads the contents of a file.
fn read_file(disk: &MemoryDisk, name: &str) -> Vec<u8> {
    let file = disk.open(&Path::new(DATA_DIRECTORY).join(name)).expect(SEED_EXPECT_MESSAGE);
    let mut bytes =
        vec![0; usize::try_from(file.size().expect(SEED_EXPECT_MESSAGE)).expect(SEED_EXPECT_MESSAGE)];
    file.read_at(&mut bytes, 0).expect(SEED_EXPECT_MESSAGE);
    bytes
}

pub(crate) fn peer_request_seeds() -> Vec<Vec<u8>> {
    let ids = wire::Ids { ids: vec![wire::Uint128 { high: 1, low: 2 }] };
    let voters = MembershipRequest::SetVoters(wire::NodeIds { ids: vec![1, 2, 3] });
    let requests = [
        PeerRequest::Read(ShardQuery::Transfers(ids.clone())),
        PeerRequest::StaleRead(ShardQuery::Positions(ids)),
        PeerRequest::Membership(voters),
        PeerRequest::ListPaymentFiles(wire::PaymentFileQuery::default()),
    ];
    requests.iter().map(|peer_request| peer_request.encode().to_vec()).collect()
}

pub(crate) fn wal_seeds() -> Vec<Vec<u8>> {
    let disk = Arc::new(MemoryDisk::new());
    let dir = Path::new(DATA_DIRECTORY);
    let opened = Wal::open(disk.clone(), dir, &log_options(), SegmentNumber::FIRST, &mut |_, _| Ok(()));
    let (mut log, _recovery) = opened.expect(SEED_EXPECT_MESSAGE);
    for (index, body) in (1..).zip(log_command_seeds()) {
        let (group, index) = (GroupId::new(1), LogIndex::new(index));
        log.append(&WalEntry { group, index, term: 1, kind: 1, timestamp: Timestamp::new(1), body: &body })
            .expect(SEED_EXPECT_MESSAGE);
        log.commit().expect(SEED_EXPECT_MESSAGE);
    }
    vec![read_file(&disk, LOG_FILE)]
}

pub(crate) fn checkpoint_seeds() -> Vec<Vec<u8>> {
    let disk = Arc::new(MemoryDisk::new());
    let mut store = PageStore::open(disk.clone(), Path::new(DATA_DIRECTORY)).expect(SEED_EXPECT_MESSAGE);
    let page = vec![7; PAGE_BYTES];
    let pages = (0..3).map(|number| (PageId { table: 1, page: number }, &page[..]));
    store.write_checkpoint(pages, b"a header").expect(SEED_EXPECT_MESSAGE);
    vec![read_file(&disk, MANIFEST_FILE)]
}

/// Encodes the first chunk of a small bank's journal.
pub(crate) fn segment_seeds() -> Vec<Vec<u8>> {
    let mut book = Book::new();
    let mut clock = 0;
    let mut apply = |command: &Command<'_>| {
        clock += command.timestamp_count() as u64;
        drop(book.apply(command, Timestamp::new(clock), &Prefetch::empty()));
    };
    let account = |id| Account {
        id: AccountId::new(id),
        ledger: LedgerCode::new(156),
        code: Code::new(1),
        ..Account::default()
    };
    apply(&Command::CreateAccounts(&(1..9).map(account).collect::<Vec<_>>()));
    for batch in 0..9 {
        apply(&Command::CreateTransfers(&sample_transfers(1 + batch * 10_000, EVENTS_MAX)));
    }
    let chunk = book.journal_tail().full_chunks().next().expect("nine full batches fill more than one chunk");
    let ids = chunk.touches.iter().map(|touch| book.accounts().get(touch.slot).id);
    vec![segment::encode(chunk, &ids.collect::<Vec<_>>())]
}

pub(crate) fn sample_signing_key() -> SigningKey {
    SigningKey::from_seed("fen.example/books", [7; 32]).expect(SEED_EXPECT_MESSAGE)
}

pub(crate) fn proof_seeds() -> Vec<Vec<u8>> {
    let key = sample_signing_key();
    let note = key.sign("fen.example/books\n1\nAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\n");
    let record = [0; fen_proof::RECORD_BYTES];
    let proof = fen_proof::Inclusion { record, index: 0, path: Vec::new(), note: note.clone() };
    let excerpt =
        fen_proof::Excerpt { first: 0, records: vec![record], path: Vec::new(), note: note.clone() };
    seeds_from_texts(&[
        &proof.to_text(),
        &excerpt.to_text(),
        &note,
        &key.public().to_string(),
        &key.to_secret_text(),
    ])
}
