//! Tests the pacing of rounds, with simulated time.

use super::*;
use fen_book::Transfer;

fn default_streams(pacing: Pacing) -> CrossShardStreams {
    CrossShardStreams::new(pacing, CrossShardConfig::default())
}

fn sample_stream_key(target: u32) -> CrossShardStreamKey {
    CrossShardStreamKey {
        payee_shard: GroupId(target),
        is_payee_changing_shard: false,
        source_and_target_shards: (1, target),
        awaits_target_decision: true,
    }
}

fn push(streams: &mut CrossShardStreams, target: u32) {
    streams
        .push(sample_stream_key(target), vec![CrossShardTransfer::new_reserved(Transfer::default(), target)]);
}

/// Counts the requests for one second of load: each millisecond, 10 transfers to the next shards in turn.
fn simulate_request_count(shards: u32) -> usize {
    let (mut streams, mut targets) = (default_streams(Pacing::Online), (2..=shards).cycle());
    let (mut requests, mut paused_until) = (0, Duration::ZERO);
    for now_ms in 0..1_000 {
        targets.by_ref().take(10).for_each(|target| push(&mut streams, target));
        let now = Duration::from_millis(now_ms);
        if now >= paused_until {
            paused_until =
                now + streams.time_to_interval_end(Instant::now(), now_ms * 1_000_000).unwrap_or_default();
            let round = streams.start_round(1, RoundTrigger::Unpaced, Instant::now());
            requests += round.len();
            for (key, _) in round {
                streams.finish(key, Instant::now());
            }
        }
    }
    requests
}

#[test]
fn request_rate_does_not_grow_with_the_number_of_shards() {
    let baseline = simulate_request_count(3);
    for shards in [4, 6, 8, 12, 24, 48] {
        let requests = simulate_request_count(shards);
        assert!(requests * 4 <= baseline * 5, "{shards} shards: {requests} requests; 3: {baseline}");
    }
}

#[test]
fn interval_follows_the_configured_pacing_up_to_a_second() {
    let interval_ms = |shards: u32, pacing_ms: u64| {
        let config = CrossShardConfig { pacing_ms, ..CrossShardConfig::default() };
        let mut streams = CrossShardStreams::new(Pacing::Online, config);
        (2..=shards).for_each(|target| push(&mut streams, target));
        streams.time_to_interval_end(Instant::now(), 0).unwrap_or_default().as_millis()
    };
    assert_eq!([2, 8, 24, 200].map(|shards| interval_ms(shards, 2)), [0, 8, 32, 64]);
    assert_eq!([2, 8, 24, 200].map(|shards| interval_ms(shards, 64)), [0, 256, 1_024, 1_024]);
}

#[test]
fn small_bulk_requests_wait_for_their_interval_and_large_ones_do_not() {
    let (mut streams, start) = (default_streams(Pacing::Bulk), Instant::now());
    let due_targets = |streams: &mut CrossShardStreams, ms: u64| {
        let requests = streams.take_due_requests(start + Duration::from_millis(ms), ms * 1_000_000);
        requests.iter().map(|(key, _)| key.payee_shard.0).collect::<Vec<_>>()
    };
    (2..=6).for_each(|target| push(&mut streams, target));
    assert_eq!(due_targets(&mut streams, 10), [0; 0]);
    assert_eq!(streams.paused_until(), Some(start + Duration::from_millis(512)));
    // More streams would mean a longer interval, but the waiting transfers keep their time.
    (7..=24).for_each(|target| push(&mut streams, target));
    (0..SMALL_BULK_REQUEST_TRANSFERS).for_each(|_| push(&mut streams, 3));
    assert_eq!(due_targets(&mut streams, 511), [3]);
    assert_eq!(due_targets(&mut streams, 512).len(), 22);
    // A lone stream does not wait.
    push(&mut streams, 25);
    assert_eq!(due_targets(&mut streams, 513), [25]);
}

#[test]
fn batches_wait_for_at_most_half_a_second_unless_that_is_disabled() {
    let round_and_credit_delay_ms = |shards: u32, batch_pacing_ms: u64| {
        let config = CrossShardConfig { batch_pacing_ms, ..CrossShardConfig::default() };
        let (mut streams, start) = (CrossShardStreams::new(Pacing::Batch, config), Instant::now());
        (2..=shards).for_each(|target| push(&mut streams, target));
        assert!(streams.take_due_requests(start, 0).is_empty());
        let sent_at = streams.paused_until().unwrap();
        assert_eq!(streams.take_due_requests(sent_at, 0).len(), shards as usize - 1);
        ((sent_at - start).as_millis(), streams.round_hint(sample_stream_key(2)).unwrap().delay_ms_max)
    };
    let delays_ms = [4, 17, 18, 200].map(|shards| round_and_credit_delay_ms(shards, 32));
    assert_eq!(delays_ms, [(256, 64), (256, 64), (512, 128), (512, 128)]);
    assert_eq!(round_and_credit_delay_ms(24, 8), (128, 32));
    assert_eq!(round_and_credit_delay_ms(24, 0), (32, 4));
}

#[test]
fn a_large_request_waits_for_no_round_and_the_rest_of_its_batch_does_not_overtake_it() {
    let (mut streams, start) = (default_streams(Pacing::Batch), Instant::now());
    let at = |ms| start + Duration::from_millis(ms);
    let due_targets = |streams: &mut CrossShardStreams, ms: u64| {
        let requests = streams.take_due_requests(at(ms), ms * 1_000_000);
        requests.iter().map(|(key, _)| key.payee_shard.0).collect::<Vec<_>>()
    };
    (2..=5).for_each(|target| push(&mut streams, target));
    (0..TRANSFERS_PER_STEP_MAX).for_each(|_| push(&mut streams, 2));
    assert_eq!(due_targets(&mut streams, 10), [2]);
    assert_eq!(streams.round_hint(sample_stream_key(2)), None);
    push(&mut streams, 2);
    assert_eq!(due_targets(&mut streams, 256), [3, 4, 5]);
    streams.finish(sample_stream_key(3), at(270));
    push(&mut streams, 3);
    streams.finish(sample_stream_key(2), at(300));
    assert_eq!(due_targets(&mut streams, 300), [0; 0]);
    assert_eq!(due_targets(&mut streams, 512), [2, 3]);
}

#[test]
fn a_stream_of_batches_joins_a_round_while_one_request_is_in_flight() {
    let (mut streams, start) = (default_streams(Pacing::Batch), Instant::now());
    let at = |ms| start + Duration::from_millis(ms);
    let round_targets = |streams: &mut CrossShardStreams, ms: u64| {
        (2..=4).for_each(|target| push(streams, target));
        assert!(streams.take_due_requests(at(ms - 1), (ms - 1) * 1_000_000).is_empty());
        let requests = streams.take_due_requests(at(ms), ms * 1_000_000);
        assert!(requests.iter().all(|request| streams.can_aggregate(request)));
        requests.iter().map(|(key, _)| key.payee_shard.0).collect::<Vec<_>>()
    };
    assert_eq!(round_targets(&mut streams, 256), [2, 3, 4]);
    assert_eq!(round_targets(&mut streams, 512), [2, 3, 4]);
    let delays = [3, 4].map(|target| streams.finish(sample_stream_key(target), at(600)));
    assert!(!delays.contains(&Duration::ZERO), "the first round still waits for shard 2");
    assert_eq!(round_targets(&mut streams, 768), [3, 4]);
    assert_eq!(streams.finish(sample_stream_key(2), at(800)), Duration::ZERO);
}

#[test]
fn periodic_transfers_wait_until_their_round_is_reserved_but_no_longer_than_an_interval() {
    let (mut streams, start) = (default_streams(Pacing::Periodic), Instant::now());
    let at = |ms| start + Duration::from_millis(ms);
    let push_batch =
        |streams: &mut CrossShardStreams| (0..2_000).for_each(|index| push(streams, 2 + index % 2));
    let due_sizes = |streams: &mut CrossShardStreams, ms: u64| {
        let requests = streams.take_due_requests(at(ms), ms * 1_000_000);
        requests.iter().map(|(_, transfers)| transfers.len()).collect::<Vec<_>>()
    };
    push_batch(&mut streams);
    assert_eq!(due_sizes(&mut streams, 3), [0; 0]);
    push_batch(&mut streams);
    streams.end_pause(at(5));
    assert_eq!(due_sizes(&mut streams, 5), [2_000; 2]);
    let hint = streams.round_hint(sample_stream_key(2));
    assert_eq!(hint, Some(RoundHint { delay_ms_max: 128, request_count: 2 }));
    push_batch(&mut streams);
    assert_eq!([511, 512].map(|ms| due_sizes(&mut streams, ms).len()), [0, 2]);
}

#[test]
fn responses_of_an_unpaced_round_wait_for_its_last() {
    let mut streams = default_streams(Pacing::Online);
    for target in [2, 3] {
        (0..512).for_each(|_| push(&mut streams, target));
    }
    assert_eq!(streams.time_to_interval_end(Instant::now(), 0), None);
    assert!(
        streams
            .start_round(1, RoundTrigger::Unpaced, Instant::now())
            .iter()
            .all(|(_, transfers)| transfers.len() == 512)
    );
    assert_eq!(
        [2, 3].map(|target| streams.finish(sample_stream_key(target), Instant::now()).as_millis()),
        [12, 0]
    );
}

/// Completes a round without load and three in which `slow_shards` of the 23 targets respond after `delay_ms`.
fn run_slow_rounds(
    config: CrossShardConfig,
    slow_shards: u32,
    delay_ms: u64,
) -> (CrossShardStreams, Instant) {
    let (mut streams, mut now) = (CrossShardStreams::new(Pacing::Online, config), Instant::now());
    for delay_ms in [0, delay_ms, delay_ms, delay_ms] {
        (2..=24).for_each(|target| push(&mut streams, target));
        streams.start_round(1, RoundTrigger::Unpaced, now);
        for target in 2..=24 {
            now += Duration::from_millis(if target == 25 - slow_shards { delay_ms } else { 0 });
            streams.finish(sample_stream_key(target), now);
        }
    }
    (streams, now)
}

fn interval_after_slow_rounds(config: CrossShardConfig, slow_shards: u32, delay_ms: u64) -> u128 {
    let (mut streams, now) = run_slow_rounds(config, slow_shards, delay_ms);
    (2..=24).for_each(|target| push(&mut streams, target));
    streams.time_to_interval_end(now, 0).unwrap().as_millis()
}

#[test]
fn interval_follows_the_queueing_delay_up_to_half_a_second() {
    let config = CrossShardConfig::default();
    let intervals = [0, 10, 50, 200, 5_000].map(|ms| interval_after_slow_rounds(config, 23, ms));
    assert_eq!(intervals, [32, 32, 128, 512, 512]);
    let fixed = CrossShardConfig { bulk_pacing_ms: config.pacing_ms, ..config };
    assert_eq!(interval_after_slow_rounds(fixed, 23, 5_000), 32);
}

#[test]
fn waiting_for_credits_does_not_sustain_congestion() {
    // The only queueing delay that is left after an overload is the targets' wait for credits.
    let next_delay_ms = |delay_ms: &u64| {
        let (streams, now) = run_slow_rounds(CrossShardConfig::default(), 23, *delay_ms);
        Some(streams.credit_delay_ms(23, RoundTrigger::EndOfPause, now))
    };
    let delays: Vec<u64> = std::iter::successors(Some(5_000), next_delay_ms).take(8).collect();
    assert_eq!(delays, [5_000, 128, 64, 32, 16, 8, 4, 4]);
    // The shortest wait is not congestion.
    let (streams, now) = run_slow_rounds(CrossShardConfig::default(), 23, 4);
    assert_eq!(streams.congestion_pause_ms(23, now), 0);
}

#[test]
fn a_minority_of_slow_shards_does_not_lengthen_the_interval() {
    let intervals =
        [1, 11, 12].map(|slow| interval_after_slow_rounds(CrossShardConfig::default(), slow, 5_000));
    assert_eq!(intervals, [32, 32, 512]);
}

#[test]
fn a_stream_that_missed_its_round_does_not_wait_for_the_next() {
    let (mut streams, start) = (default_streams(Pacing::Online), Instant::now());
    let at = |ms| start + Duration::from_millis(ms);
    let due_targets = |streams: &mut CrossShardStreams, ms: u64| {
        let requests = streams.take_due_requests(at(ms), ms * 1_000_000);
        requests.iter().map(|(key, _)| key.payee_shard.0).collect::<Vec<_>>()
    };
    (2..=24).for_each(|target| push(&mut streams, target));
    assert_eq!([1, 32].map(|ms| due_targets(&mut streams, ms).len()), [0, 23]);
    for target in 3..=24 {
        streams.finish(sample_stream_key(target), at(33));
    }
    (2..=24).for_each(|target| push(&mut streams, target));
    assert_eq!([64, 65].map(|ms| due_targets(&mut streams, ms).len()), [22, 0]);
    streams.finish(sample_stream_key(2), at(70));
    assert_eq!(due_targets(&mut streams, 70), [2]);
    // Its next request is paced again.
    streams.finish(sample_stream_key(2), at(71));
    push(&mut streams, 2);
    assert_eq!(due_targets(&mut streams, 71), [0; 0]);
}

#[test]
fn unresponsive_stream_delays_only_its_first_round() {
    let mut streams = default_streams(Pacing::Online);
    push(&mut streams, 2);
    push(&mut streams, 3);
    assert_eq!(streams.start_round(1, RoundTrigger::Unpaced, Instant::now()).len(), 2);
    assert_eq!(streams.finish(sample_stream_key(3), Instant::now()), Duration::from_millis(4));
    push(&mut streams, 2);
    push(&mut streams, 3);
    assert_eq!(streams.time_to_interval_end(Instant::now(), 0), None);
    let round = streams.start_round(1, RoundTrigger::Unpaced, Instant::now());
    assert_eq!(round.iter().map(|(key, _)| key.payee_shard.0).collect::<Vec<_>>(), [3]);
    assert_eq!(streams.finish(sample_stream_key(3), Instant::now()), Duration::ZERO);
    streams.finish(sample_stream_key(2), Instant::now());
    assert_eq!(
        streams.start_round(1, RoundTrigger::Unpaced, Instant::now()).len(),
        1,
        "the waiting transfer was kept"
    );
}

#[test]
fn credits_wait_for_each_other_only_while_rounds_are_paced() {
    let delay_ms = |shards: u32, transfers_per_request: usize| {
        let (mut streams, start) = (default_streams(Pacing::Online), Instant::now());
        for target in 2..=shards {
            (0..transfers_per_request).for_each(|_| push(&mut streams, target));
        }
        let mut requests = streams.take_due_requests(start, 0);
        let sent_at = streams.paused_until().unwrap_or(start);
        requests.extend(streams.take_due_requests(sent_at, 0));
        assert_eq!(requests.len(), shards as usize - 1);
        streams.round_hint(sample_stream_key(2)).map(|hint| hint.delay_ms_max)
    };
    assert_eq!([2, 3, 8, 24, 200].map(|shards| delay_ms(shards, 1)), [None, None, Some(1), Some(4), Some(4)]);
    assert_eq!(delay_ms(24, SMALL_REQUEST_TRANSFERS), None);
}

#[test]
fn a_congested_source_allows_a_wait_until_five_eighths_of_the_interval() {
    let delays_ms = |pacing, request_count| {
        let streams = default_streams(pacing);
        let hint = RoundHint { delay_ms_max: 1, request_count };
        [0, 100, 250, 500, 512]
            .map(|ms| streams.congested_aggregation_hint(hint, ms * 1_000_000).delay_ms_max)
    };
    assert_eq!(delays_ms(Pacing::Periodic, 5), [320, 220, 70, 64, 320]);
    assert_eq!(delays_ms(Pacing::Batch, 5), [160, 60, 32, 32, 160]);
    assert_eq!(delays_ms(Pacing::Bulk, 23), [320, 220, 70, 64, 320]);
}
