//! The decoders, each wrapped in a function that accepts arbitrary bytes.

use crate::{Decoder, seeds};
use bytes::Bytes;
use fen_api::{feed, records, search, wire};
use fen_book::loan::command::LoanCommand;
use fen_book::payment_files::BatchOrder;
use fen_book::{Command, Transfer};
use fen_cluster::peer_request::{PeerRequest, decode_response};
use fen_cluster::shard::cross_shard_transfer::steps;
use fen_cluster::{Config, entry_batch};
use fen_net::StreamKind;
use fen_payments::{check, open, rules::PaymentFileRules};
use fen_proof::{PublicKey, SigningKey};
use fen_store::checkpoint::PageStore;
use fen_store::disk::{Disk, MemoryDisk};
use fen_store::segment::Segment;
use fen_store::wal::{SegmentNumber, Wal};
use prost::Message;
use serde_json::{Value, json};
use std::path::Path;
use std::sync::Arc;

/// All decoders.
pub const DECODERS: &[Decoder] = &[
    Decoder { name: "exec", decode: exec, seeds: seeds::exec },
    Decoder { name: "schedule", decode: schedule, seeds: seeds::schedule },
    Decoder { name: "settings", decode: settings, seeds: seeds::settings },
    Decoder { name: "command", decode: command, seeds: seeds::command },
    Decoder { name: "entry_batch", decode: entry_batch, seeds: seeds::entry_batch },
    Decoder { name: "ask", decode: query, seeds: seeds::peer_request },
    Decoder { name: "peer", decode: fen_raft::decode_as_every_message, seeds: seeds::command },
    Decoder { name: "frame", decode: frame, seeds: seeds::frame },
    Decoder { name: "call", decode: call, seeds: seeds::call },
    Decoder { name: "file", decode: file, seeds: seeds::file },
    Decoder { name: "rules", decode: rules, seeds: seeds::rules },
    Decoder { name: "log", decode: log, seeds: seeds::log },
    Decoder { name: "checkpoint", decode: checkpoint, seeds: seeds::checkpoint },
    Decoder { name: "segment", decode: segment, seeds: seeds::segment },
    Decoder { name: "proof", decode: proof, seeds: seeds::proof },
];

/// Decodes a line of `fen exec` input, a format that REST and products also use.
fn exec(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    if let Ok(json) = fen_json::parse(text) {
        drop(fen_json::command::parse_command(&json));
    }
}

fn schedule(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    let Ok(json) = fen_json::parse(text) else { return };
    if let Ok((terms, _currency)) = fen_json::terms::parse_loan_terms(&json) {
        drop(fen_terms::schedule(&terms));
    }
}

/// Decodes user-written TOML: a loan product as accepted by `fen product`, and a node's configuration.
fn settings(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    drop(toml::from_str::<Config>(text));
    if let Ok(product) = toml::from_str::<Value>(text) {
        exec(json!({"op": "put_product", "events": [product]}).to_string().as_bytes());
    }
}

/// Decodes a command in its log and wire format: the kind followed by the records.
fn command(bytes: &[u8]) {
    drop(LoanCommand::decode(bytes));
    drop(BatchOrder::decode(bytes));
    if let Some((kind, body)) = bytes.split_first_chunk::<2>() {
        drop(Command::decode(u16::from_le_bytes(*kind), body));
    }
}

fn entry_batch(bytes: &[u8]) {
    drop(entry_batch::unpack(Bytes::copy_from_slice(bytes)));
    drop(entry_batch::split_responses(Bytes::copy_from_slice(bytes)));
    drop(steps::decode_step_results(bytes));
    drop(steps::copy_unaligned_records::<Transfer>(bytes));
    drop(steps::decode_step::<Transfer>(bytes));
}

/// Decodes a ledger query between nodes, and its response.
fn query(bytes: &[u8]) {
    drop(PeerRequest::decode(Bytes::copy_from_slice(bytes)));
    drop(decode_response(Bytes::copy_from_slice(bytes)));
}

/// Decodes the frames received on a stream between nodes.
fn frame(bytes: &[u8]) {
    drop(fen_net::frames(bytes, StreamKind::Forward));
}

/// Decodes gRPC messages and converts them to domain types.
fn call(bytes: &[u8]) {
    fn as_message<M: Message + Default, T>(bytes: &[u8], read: fn(&M) -> Result<T, String>) {
        if let Ok(message) = M::decode(bytes) {
            drop(read(&message));
        }
    }
    as_message(bytes, records::account);
    as_message(bytes, records::transfer);
    as_message(bytes, records::account_filter);
    as_message(bytes, records::query_filter);
    as_message(bytes, records::opening);
    as_message(bytes, records::chain_end);
    as_message(bytes, records::position);
    as_message(bytes, feed::feed_request);
    as_message(bytes, feed::change);
    as_message(bytes, search::transfer_search);
    as_message(bytes, search::account_search);
    as_message(bytes, search::read_turnover_request);
    drop(wire::InitRequest::decode(bytes));
    drop(records::unpack_transfers(bytes));
    drop(records::unpack_results(bytes));
}

/// Decodes a payment file: pain.001, pain.008, CSV or NDJSON, detected from its first bytes.
fn file(bytes: &[u8]) {
    let rules = PaymentFileRules::default();
    if let Ok(mut source) = open::open(bytes, &rules) {
        drop(check::validate_file(source.as_mut(), &mut |_| {}));
    }
}

fn rules(bytes: &[u8]) {
    if let Ok(text) = std::str::from_utf8(bytes) {
        drop(PaymentFileRules::parse(text));
    }
}

/// Returns a disk that holds these bytes in a file.
fn disk(path: &Path, bytes: &[u8]) -> Arc<MemoryDisk> {
    let disk = Arc::new(MemoryDisk::new());
    let directory = path.parent().map_or(Ok(()), |directory| disk.create_dir(directory));
    let written = directory.and_then(|()| disk.create(path)).and_then(|file| file.write_at(bytes, 0));
    assert!(written.is_ok(), "writing to an in-memory disk cannot fail");
    disk
}

fn log(bytes: &[u8]) {
    let disk = disk(&Path::new(seeds::DIR).join(seeds::LOG_FILE), bytes);
    let directory = Path::new(seeds::DIR);
    drop(Wal::open(disk, directory, &seeds::log_options(), SegmentNumber::FIRST, &mut |_, _| Ok(())));
}

fn checkpoint(bytes: &[u8]) {
    let disk = disk(&Path::new(seeds::DIR).join(seeds::MANIFEST_FILE), bytes);
    if let Ok(store) = PageStore::open(disk, Path::new(seeds::DIR)) {
        drop(store.load(&mut |_, _| Ok(())));
    }
}

fn segment(bytes: &[u8]) {
    let path = Path::new("piece.seg");
    let Ok(file) = disk(path, bytes).open(path) else { return };
    let Ok(segment) = Segment::open(file, path) else { return };
    for position in [0, 255, 256, 65_535] {
        drop(segment.record(position));
    }
    for touch in segment.touches().take(3).flatten() {
        drop(segment.positions_of(&touch));
    }
}

fn proof(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    drop(PublicKey::parse(text));
    drop(SigningKey::parse(text));
    drop(fen_proof::check(text, seeds::key().public()));
    drop(fen_proof::Excerpt::check(text, seeds::key().public()));
}
