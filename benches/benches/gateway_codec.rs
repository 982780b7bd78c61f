//! Measures a gateway's cost of decoding a batch and encoding its responses.
//!
//! Encodes and decodes a full batch of 8,189 transfers as packed records and as the protocol's own messages,
//! and its responses in both forms. Also measures a single transfer, which is how most clients send them.
//! Throughput elements are transfers.

use bytes::Bytes;
use criterion::{BatchSize, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use fen_api::{records, replies, wire};
use fen_benches::{IdScheme, WorkloadRng, random_transfers};
use fen_book::{CreateTransferStatus, EVENTS_MAX, Reply, Timestamp, TimestampedStatus, Transfer};
use prost::Message;

/// Encodes a request that carries the transfers as messages.
fn encode_as_messages(batch: &[Transfer]) -> Vec<u8> {
    wire::CreateTransfersRequest { transfers: batch.iter().map(records::encode_transfer).collect() }
        .encode_to_vec()
}

/// Encodes a request that carries the transfers as packed records.
fn encode_as_packed_records(batch: &[Transfer]) -> Vec<u8> {
    wire::PackedBatch { records: records::pack_transfers(batch), ..wire::PackedBatch::default() }
        .encode_to_vec()
}

fn decode_messages(request: &[u8]) -> Vec<Transfer> {
    let request = wire::CreateTransfersRequest::decode(request).expect("the request was just encoded");
    request.transfers.iter().map(|message| records::decode_transfer(message).expect("a transfer")).collect()
}

fn decode_packed_records(request: Bytes) -> Vec<Transfer> {
    let request = wire::PackedBatch::decode(request).expect("the request was just encoded");
    records::unpack_transfers(&request.records).expect("complete records")
}

fn bench_gateway_codec(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("gateway_codec");
    for count in [1, EVENTS_MAX] {
        let batch = random_transfers(&mut WorkloadRng::new(7), 1, count, 10_000, IdScheme::Time);
        group.throughput(Throughput::Elements(count as u64));
        group.bench_function(BenchmarkId::new("packed, written", count), |bencher| {
            bencher.iter(|| encode_as_packed_records(&batch));
        });
        let request = Bytes::from(encode_as_packed_records(&batch));
        group.bench_function(BenchmarkId::new("packed, read", count), |bencher| {
            bencher.iter_batched(|| request.clone(), decode_packed_records, BatchSize::SmallInput);
        });
        group.bench_function(BenchmarkId::new("messages, written", count), |bencher| {
            bencher.iter(|| encode_as_messages(&batch));
        });
        let request = encode_as_messages(&batch);
        group.bench_function(BenchmarkId::new("messages, read", count), |bencher| {
            bencher.iter(|| decode_messages(&request));
        });
        let outcome =
            |at| TimestampedStatus { timestamp: Timestamp::new(at), status: CreateTransferStatus::Created };
        let reply = Reply::Transfers((1..=count as u64).map(outcome).collect());
        group.bench_function(BenchmarkId::new("answers, packed", count), |bencher| {
            bencher.iter(|| replies::encode_reply(&reply));
        });
        let results = replies::encode_reply(&reply);
        group.bench_function(BenchmarkId::new("answers, as messages", count), |bencher| {
            bencher.iter(|| {
                let results = records::unpack_results(&results).expect("complete results");
                records::encode_transfer_results(&results).encode_to_vec()
            });
        });
    }
    group.finish();
}

criterion_group!(benches, bench_gateway_codec);
criterion_main!(benches);
