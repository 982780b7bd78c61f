//! The decoders, each wrapped in a function that accepts arbitrary bytes.

use crate::{FuzzTarget, seeds};
use bytes::Bytes;
use fen_api::{feed, records, search, wire};
use fen_book::loan::command::LoanCommand;
use fen_book::payment_files::BatchOperation;
use fen_book::{Command, Transfer};
use fen_cluster::peer_request::{PeerRequest, decode_response, split_outcomes};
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
pub const DECODERS: &[FuzzTarget] = &[
    FuzzTarget { name: "exec", decode: decode_exec_line, seed_corpus: seeds::exec_line_seeds },
    FuzzTarget { name: "schedule", decode: decode_loan_terms, seed_corpus: seeds::loan_terms_seeds },
    FuzzTarget { name: "settings", decode: decode_toml_settings, seed_corpus: seeds::toml_settings_seeds },
    FuzzTarget { name: "command", decode: decode_log_command, seed_corpus: seeds::log_command_seeds },
    FuzzTarget { name: "entry_batch", decode: decode_entry_batch, seed_corpus: seeds::entry_batch },
    FuzzTarget { name: "ask", decode: decode_peer_query, seed_corpus: seeds::peer_request_seeds },
    FuzzTarget {
        name: "peer",
        decode: fen_raft::decode_as_every_message,
        seed_corpus: seeds::log_command_seeds,
    },
    FuzzTarget { name: "frame", decode: decode_frames, seed_corpus: seeds::frame_seeds },
    FuzzTarget { name: "call", decode: decode_grpc_messages, seed_corpus: seeds::grpc_message_seeds },
    FuzzTarget { name: "file", decode: decode_payment_file, seed_corpus: seeds::payment_file_seeds },
    FuzzTarget {
        name: "rules",
        decode: decode_payment_file_rules,
        seed_corpus: seeds::payment_file_rules_seeds,
    },
    FuzzTarget { name: "log", decode: decode_wal, seed_corpus: seeds::wal_seeds },
    FuzzTarget {
        name: "checkpoint",
        decode: decode_checkpoint_manifest,
        seed_corpus: seeds::checkpoint_seeds,
    },
    FuzzTarget { name: "segment", decode: decode_segment, seed_corpus: seeds::segment_seeds },
    FuzzTarget { name: "proof", decode: decode_keys_and_proofs, seed_corpus: seeds::proof_seeds },
];

/// Decodes a line of `fen exec` input, a format that REST and products also use.
fn decode_exec_line(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    if let Ok(json) = fen_json::parse(text) {
        drop(fen_json::command::parse_command(&json));
    }
}

fn decode_loan_terms(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    let Ok(json) = fen_json::parse(text) else { return };
    if let Ok((terms, _currency)) = fen_json::terms::parse_loan_terms(&json) {
        drop(fen_terms::schedule(&terms));
    }
}

/// Decodes user-written TOML: a loan product as accepted by `fen product`, and a node's configuration.
fn decode_toml_settings(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    drop(toml::from_str::<Config>(text));
    if let Ok(product) = toml::from_str::<Value>(text) {
        decode_exec_line(json!({"op": "put_product", "events": [product]}).to_string().as_bytes());
    }
}

/// Decodes a command in its log and wire format: the kind followed by the records.
fn decode_log_command(bytes: &[u8]) {
    drop(LoanCommand::decode(bytes));
    drop(BatchOperation::decode(bytes));
    if let Some((kind, body)) = bytes.split_first_chunk::<2>() {
        drop(Command::decode(u16::from_le_bytes(*kind), body));
    }
}

fn decode_entry_batch(bytes: &[u8]) {
    drop(entry_batch::unpack_entry_batch(Bytes::copy_from_slice(bytes)));
    drop(split_outcomes(Bytes::copy_from_slice(bytes)));
    drop(steps::decode_step_results(bytes));
    drop(steps::copy_unaligned_records::<Transfer>(bytes));
    drop(steps::decode_step::<Transfer>(bytes));
}

/// Decodes a ledger query between nodes, and its response.
fn decode_peer_query(bytes: &[u8]) {
    drop(PeerRequest::decode(Bytes::copy_from_slice(bytes)));
    drop(decode_response(Bytes::copy_from_slice(bytes)));
}

/// Decodes the frames received on a stream between nodes.
fn decode_frames(bytes: &[u8]) {
    drop(fen_net::decode_frames(bytes, StreamKind::ForwardedRequests));
}

/// Decodes gRPC messages and converts them to domain types.
fn decode_grpc_messages(bytes: &[u8]) {
    fn decode_as_protobuf_message<M: Message + Default, T, E>(bytes: &[u8], read: fn(&M) -> Result<T, E>) {
        if let Ok(message) = M::decode(bytes) {
            drop(read(&message));
        }
    }
    decode_as_protobuf_message(bytes, records::decode_account);
    decode_as_protobuf_message(bytes, records::decode_transfer);
    decode_as_protobuf_message(bytes, records::decode_account_filter);
    decode_as_protobuf_message(bytes, records::decode_query_filter);
    decode_as_protobuf_message(bytes, records::decode_account_opening);
    decode_as_protobuf_message(bytes, records::decode_chain_resolution);
    decode_as_protobuf_message(bytes, records::decode_account_position);
    decode_as_protobuf_message(bytes, feed::decode_feed_request);
    decode_as_protobuf_message(bytes, feed::decode_feed_change);
    decode_as_protobuf_message(bytes, search::decode_transfer_search);
    decode_as_protobuf_message(bytes, search::decode_account_search);
    decode_as_protobuf_message(bytes, search::decode_turnover_request);
    drop(wire::InitClusterRequest::decode(bytes));
    drop(records::unpack_transfers(bytes));
    drop(records::unpack_results(bytes));
}

/// Decodes a payment file: pain.001, pain.008, CSV or NDJSON, detected from its first bytes.
fn decode_payment_file(bytes: &[u8]) {
    let rules = PaymentFileRules::default();
    if let Ok(mut source) = open::open(bytes, &rules) {
        drop(check::validate_file(source.as_mut(), &mut |_| {}));
    }
}

fn decode_payment_file_rules(bytes: &[u8]) {
    if let Ok(text) = std::str::from_utf8(bytes) {
        drop(PaymentFileRules::parse(text));
    }
}

/// Returns a disk that holds these bytes in a file.
fn disk_with_file(path: &Path, bytes: &[u8]) -> Arc<MemoryDisk> {
    let disk = Arc::new(MemoryDisk::new());
    let directory = path.parent().map_or(Ok(()), |directory| disk.create_dir(directory));
    let written = directory.and_then(|()| disk.create(path)).and_then(|file| file.write_at(bytes, 0));
    assert!(written.is_ok(), "writing to an in-memory disk cannot fail");
    disk
}

fn decode_wal(bytes: &[u8]) {
    let disk = disk_with_file(&Path::new(seeds::DATA_DIRECTORY).join(seeds::LOG_FILE), bytes);
    let directory = Path::new(seeds::DATA_DIRECTORY);
    drop(Wal::open(disk, directory, &seeds::log_options(), SegmentNumber::FIRST, &mut |_, _| Ok(())));
}

fn decode_checkpoint_manifest(bytes: &[u8]) {
    let disk = disk_with_file(&Path::new(seeds::DATA_DIRECTORY).join(seeds::MANIFEST_FILE), bytes);
    if let Ok(store) = PageStore::open(disk, Path::new(seeds::DATA_DIRECTORY)) {
        drop(store.load(&mut |_, _| Ok(())));
    }
}

fn decode_segment(bytes: &[u8]) {
    let path = Path::new("piece.seg");
    let Ok(file) = disk_with_file(path, bytes).open(path) else { return };
    let Ok(segment) = Segment::open(file, path) else { return };
    for position in [0, 255, 256, 65_535] {
        drop(segment.read_record(position));
    }
    for segment_account in segment.referenced_accounts().take(3).flatten() {
        drop(segment.entry_positions(&segment_account));
    }
}

fn decode_keys_and_proofs(bytes: &[u8]) {
    let Ok(text) = std::str::from_utf8(bytes) else { return };
    drop(PublicKey::parse(text));
    drop(SigningKey::parse(text));
    drop(fen_proof::check(text, seeds::sample_signing_key().public()));
    drop(fen_proof::Excerpt::check(text, seeds::sample_signing_key().public()));
}
