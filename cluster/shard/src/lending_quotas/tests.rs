use super::*;
use fen_ledger::ProductNumber;

const LENDING_LIMIT: i128 = 1_000;
const SHARD_COUNT: usize = 3;

fn sample_demand(amount: i128) -> QuotaDemand {
    QuotaDemand { product: u128::MAX - 1, limits: [Some(LENDING_LIMIT), None], added_usage_max: [amount, 1] }
}

/// A round whose freezes arrive in any order, late or twice.
struct QuotaRound {
    round_number: u64,
    requesting_shard: usize,
    usage_by_shard: [Option<ProductUsage>; SHARD_COUNT],
}

#[test]
fn overlapping_quota_rounds_never_exceed_the_lending_limit() {
    let (mut state, product, mut highest) = (1_u64, sample_demand(0).product, 0);
    let mut below = |end: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(state >> 40).unwrap_or(0) % end
    };
    let (mut quotas, mut lent) = (<[LendingQuotas; SHARD_COUNT]>::default(), [0_i128; SHARD_COUNT]);
    let mut rounds =
        vec![QuotaRound { round_number: 1, requesting_shard: 0, usage_by_shard: [None; SHARD_COUNT] }];
    for _step in 0..100_000 {
        let (shard, amount) = (below(SHARD_COUNT), i128::try_from(below(200)).unwrap_or(0));
        let (usage, latest) = ([lent[shard], 0], rounds.len() - 1);
        let round = &mut rounds[latest.saturating_sub(below(4) / 3 * below(3))];
        match below(40) {
            0 => {
                let round_number = rounds[latest].round_number + u64::from(below(4) > 0);
                rounds.push(QuotaRound {
                    round_number,
                    requesting_shard: shard,
                    usage_by_shard: [None; SHARD_COUNT],
                });
            }
            1 => lent[shard] = (lent[shard] - amount).max(0),
            2..=11 => {
                let freeze = QuotaCommand { product, round_number: round.round_number, grant: None };
                if quotas[shard].apply(&freeze, usage, 0).0 {
                    round.usage_by_shard[shard] = Some(usage);
                }
            }
            12..=21 => {
                let Some(usages) = round.usage_by_shard.into_iter().collect::<Option<Vec<_>>>() else {
                    continue;
                };
                let (own, other) = divide_remaining_limits(&sample_demand(100), &usages);
                let grant = Some(if shard == round.requesting_shard { own } else { other });
                quotas[shard].apply(
                    &QuotaCommand { product, round_number: round.round_number, grant },
                    usage,
                    0,
                );
            }
            _ => {
                if quotas[shard].covers_demand(&sample_demand(amount), usage, 0)
                    && lent[shard]
                        + quotas[shard].begin_command_under_quota(ProductNumber(product))[0]
                        + amount
                        <= LENDING_LIMIT
                {
                    lent[shard] += amount;
                }
            }
        }
        highest = highest.max(lent.iter().sum::<i128>());
    }
    assert_eq!(highest, LENDING_LIMIT, "the limit can be reached, but not exceeded");
    assert_eq!(serde_json::from_slice(&quotas[0].to_json_bytes()).ok(), Some(quotas[0].clone()));
}

#[test]
fn new_limit_or_split_revokes_the_quota() {
    let (mut quotas, product) = (LendingQuotas::default(), sample_demand(0).product);
    let grant = Some(divide_remaining_limits(&sample_demand(10), &[[0; 2]]).0);
    quotas.apply(&QuotaCommand { product, round_number: 1, grant: None }, [0; 2], 0);
    quotas.apply(&QuotaCommand { product, round_number: 1, grant }, [0; 2], 0);
    assert!(quotas.covers_demand(&sample_demand(LENDING_LIMIT), [0; 2], 0));
    assert!(!quotas.covers_demand(
        &QuotaDemand { limits: [Some(LENDING_LIMIT - 1), None], ..sample_demand(1) },
        [0; 2],
        0
    ));
    quotas.apply(&QuotaCommand { product, round_number: 2, grant: None }, [0; 2], 0);
    quotas.revoke_all();
    assert_eq!(quotas.apply(&QuotaCommand { product, round_number: 2, grant }, [0; 2], 0), (false, 2));
    assert!(!quotas.covers_demand(&sample_demand(1), [0; 2], 0));
}

#[test]
fn only_a_grant_ends_the_excess_over_a_quota() {
    let (mut quotas, demand) = (LendingQuotas::default(), sample_demand(0));
    let freeze = |round_number| QuotaCommand { product: demand.product, round_number, grant: None };
    let grant = |round_number, lent| QuotaCommand {
        grant: Some(divide_remaining_limits(&demand, &[[lent, 0], [200, 0]]).1),
        ..freeze(round_number)
    };
    let is_exceeded = |quotas: &LendingQuotas, lent| {
        quotas.is_exceeded(ProductNumber(demand.product), demand.limits, [lent, 9])
    };
    assert!(!is_exceeded(&quotas, 100), "no shard has a grant before the first round");
    quotas.apply(&freeze(1), [0; 2], 0);
    quotas.apply(&grant(1, 0), [0; 2], 0);
    assert!(!is_exceeded(&quotas, 400));
    assert!(is_exceeded(&quotas, 401));
    quotas.apply(&freeze(2), [900, 0], 0);
    assert!(is_exceeded(&quotas, 900), "the other shard may have missed the freeze");
    quotas.apply(&grant(2, 900), [950, 0], 0);
    assert!(is_exceeded(&quotas, 950), "the round did not count what was added after the freeze");
    assert!(!is_exceeded(&quotas, 900), "an exceeded limit alone needs no further round");
}

#[test]
fn unused_exclusive_grant_expires() {
    let (mut quotas, demand) = (LendingQuotas::default(), sample_demand(500));
    let granted_at_ns = 10 * EXCLUSIVE_GRANT_LIFETIME_NS;
    let freeze = QuotaCommand { product: demand.product, round_number: 1, grant: None };
    let grant = Some(divide_remaining_limits(&demand, &[[0; 2], [900, 0]]).0);
    quotas.apply(&freeze, [0; 2], 0);
    quotas.apply(&QuotaCommand { grant, ..freeze }, [0; 2], granted_at_ns);
    let last_valid_ns = granted_at_ns + EXCLUSIVE_GRANT_LIFETIME_NS;
    assert!(quotas.covers_demand(&demand, [0; 2], last_valid_ns));
    assert!(!quotas.covers_demand(&demand, [0; 2], last_valid_ns + 1));
    assert!(!quotas.covers_demand(&demand, [0; 2], 0), "the clock has moved backwards");
    assert!(quotas.covers_demand(&sample_demand(100), [0; 2], last_valid_ns + 1), "the quota itself remains");
}
