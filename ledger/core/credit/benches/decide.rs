//! Benchmarks one decision on one core: 1,200 features, 300 trees of 31 leaves, the policy, four reasons and
//! the hashes.
//!
//! The rows are random, so that the CPU's branch predictor cannot learn the paths.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use fen_credit::sample::{SampleRng, generate_model_text};
use fen_credit::{
    Decider, DecisionRequest, FeatureInput, FeatureReader, FeatureValues, InvalidFeature, Model, Policy,
    Scorer, ScorerScratch,
};
use std::hint::black_box;

const FEATURES: u64 = 1_200;
const TREES: u64 = 300;
const ROWS: u64 = 512;

const POLICY: &[u8] = br#"
ledger = 156
model = "risk.txt"
automatic_up_to = "20000000"
[[bands]]
below = 0.4
decision = "approve"
limit = "20000000"
[[bands]]
decision = "refuse"
"#;

fn rows(decider: &Decider, rng: &mut SampleRng) -> Result<Vec<FeatureValues>, Vec<InvalidFeature>> {
    let mut reader = FeatureReader::new(decider.schema());
    let row = |_| {
        for feature in decider.schema().features() {
            let value = rng.random_feature_value();
            reader.add_feature(
                &feature.name,
                value.as_deref().map_or(FeatureInput::Missing, FeatureInput::Number),
            );
        }
        reader.finish()
    };
    (0..ROWS).map(row).collect()
}

fn decide(criterion: &mut Criterion) {
    let mut rng = SampleRng::new(7);
    let text = generate_model_text(&mut rng, FEATURES, TREES);
    let model = Model::read(text.as_bytes()).expect("the model must be valid");
    let policy = Policy::read(POLICY).expect("the policy must be valid");
    let decider = Decider::new(policy, |_| Ok(model.clone())).expect("the policy must match the model");
    let scorer = Scorer::new(model, decider.schema()).expect("the schema was built from this model");
    let rows = rows(&decider, &mut rng).expect("all features are supplied");
    let mut scratch = ScorerScratch::default();

    let mut group = criterion.benchmark_group("decide");
    group.throughput(Throughput::Elements(1));
    let mut next = rows.iter().cycle();
    group.bench_function("score", |bencher| {
        bencher.iter(|| next.next().map(|row| scorer.score(black_box(row), &mut scratch)));
    });
    group.bench_function("hash", |bencher| {
        bencher.iter(|| next.next().map(|row| black_box(row).hash(decider.schema())));
    });
    group.bench_function("whole decision", |bencher| {
        bencher.iter(|| {
            let features = next.next().expect("a cycled iterator never ends");
            let request = DecisionRequest { applicant_id: Some("77"), ..DecisionRequest::new(features) };
            black_box(decider.decide(&request, &mut scratch));
        });
    });
    group.finish();
}

criterion_group!(benches, decide);
criterion_main!(benches);
