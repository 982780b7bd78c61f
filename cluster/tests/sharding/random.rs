//! Random requests on one shard and on two to four. `FEN_SHARDING_SEEDS` sets the number of seeds.
//!
//! The requests avoid the documented exceptions: ids are unique, a batch without chains credits no customer after
//! debiting them, and an account that gets closed has no cross-shard reservation.

use super::cluster_pair::{Request, SingleAndShardedClusters, linked, post_of_reservation, reserve};
use crate::test_cluster::{BANK, customer, pay};
use fen_book::{AccountId, Amount, Transfer, TransferFlags};

const CUSTOMERS: u64 = 8;
/// The customers up to this number are never closed. The others are, by a reservation for the bank.
const NEVER_CLOSED_CUSTOMER_MAX: u64 = 6;
const STEPS: u32 = 120;

struct RandomRequestGenerator {
    rng_state: u64,
    last_id: u128,
    /// The reservations so far, and ids that posts refer to before they are reserved.
    reservations: Vec<Transfer>,
    future_reservation_ids: Vec<u128>,
    sent_requests: Vec<Request>,
    last_closed_day_of_month: u64,
}

impl RandomRequestGenerator {
    fn below(&mut self, end: u64) -> u64 {
        self.rng_state =
            self.rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.rng_state >> 33) % end
    }

    fn index(&mut self, length: usize) -> usize {
        usize::try_from(self.below(u64::try_from(length).unwrap())).unwrap()
    }

    fn id(&mut self) -> u128 {
        self.last_id += 1;
        self.last_id
    }

    fn amount(&mut self) -> u128 {
        u128::from(1 + self.below(700))
    }

    /// Returns all customers in a random rotation.
    fn customers(&mut self) -> Vec<AccountId> {
        let (first, stride) = (self.below(CUSTOMERS), 1 + 2 * self.below(CUSTOMERS / 2));
        (0..CUSTOMERS).map(|index| customer(1 + (first + index * stride) % CUSTOMERS)).collect()
    }

    /// Returns a post or void, sometimes of a reservation that does not exist yet.
    fn random_post_or_void(&mut self) -> Transfer {
        if self.reservations.is_empty() || self.below(4) == 0 {
            let pending = self.id();
            self.future_reservation_ids.push(pending);
            return post_of_reservation(self.id(), pending);
        }
        let index = self.index(self.reservations.len());
        let reservation = self.reservations[index];
        let post = post_of_reservation(self.id(), reservation.id.get());
        match self.below(5) {
            0 => Transfer { flags: TransferFlags::VOID_PENDING_TRANSFER, amount: Amount::ZERO, ..post },
            1 => Transfer { amount: Amount::new(self.amount()), ..post },
            2 => Transfer { debit_account_id: reservation.debit_account_id, ..post },
            _ => post,
        }
    }

    /// Returns a chain among three customers and the bank, whose first event may balance.
    fn chain(&mut self) -> Vec<Transfer> {
        let [payer, first, second] = self.customers()[..3].try_into().unwrap();
        let flags = if self.below(4) == 0 { TransferFlags::BALANCING_DEBIT } else { TransferFlags::NONE };
        let next_payer = if self.below(2) == 0 { payer } else { first };
        vec![
            linked(Transfer { flags, ..pay(self.id(), payer, first, self.amount()) }),
            linked(pay(self.id(), next_payer, second, self.amount() / 2)),
            pay(self.id(), payer, BANK, 1),
        ]
    }

    /// Returns a batch in which customers pass money on to those after them, to the bank and to missing accounts.
    fn cascade(&mut self) -> Vec<Transfer> {
        let (customers, mut events) = (self.customers(), Vec::new());
        for (position, payer) in customers.iter().enumerate() {
            for _payment in 0..self.below(4) {
                let later = &customers[position + 1..];
                let payee = match self.below(8) {
                    0 => AccountId::new(customers[self.index(customers.len())].get() + 1),
                    1 => BANK,
                    _ if later.is_empty() => BANK,
                    _ => later[self.index(later.len())],
                };
                let flags =
                    if self.below(6) == 0 { TransferFlags::BALANCING_DEBIT } else { TransferFlags::NONE };
                events.push(Transfer { flags, ..pay(self.id(), *payer, payee, 2 * self.amount()) });
                if self.below(12) == 0 {
                    events.extend(events.last().copied());
                }
            }
        }
        events
    }

    fn transfers(&mut self) -> Vec<Transfer> {
        let customers = self.customers();
        let (payer, payee, amount) = (customers[0], customers[1], self.amount());
        match self.below(19) {
            15..=17 => self.cascade(),
            18 => customers.iter().map(|customer| pay(self.id(), BANK, *customer, amount)).collect(),
            0..=2 => {
                let id = self.future_reservation_ids.pop().unwrap_or_else(|| self.id());
                let mut open =
                    customers.into_iter().filter(|one| *one <= customer(NEVER_CLOSED_CUSTOMER_MAX));
                let reservation = if payer <= customer(NEVER_CLOSED_CUSTOMER_MAX) {
                    reserve(id, open.next().unwrap(), open.next().unwrap(), amount)
                } else {
                    let flags = TransferFlags::PENDING.with(TransferFlags::CLOSING_DEBIT);
                    Transfer { flags, ..pay(id, payer, BANK, amount) }
                };
                self.reservations.push(reservation);
                vec![reservation]
            }
            3..=6 => vec![self.random_post_or_void()],
            7 => {
                vec![linked(pay(self.id(), BANK, payer, amount)), pay(self.id(), payer, BANK, self.amount())]
            }
            8 => vec![Transfer {
                flags: TransferFlags::BALANCING_DEBIT,
                ..pay(self.id(), payer, payee, amount)
            }],
            9 => customers.chunks(2).map(|pair| pay(self.id(), pair[0], pair[1], self.amount())).collect(),
            10..=12 => (0..=self.below(3)).flat_map(|_| self.chain()).collect(),
            _ => vec![pay(self.id(), payer, payee, amount)],
        }
    }

    fn request(&mut self) -> Request {
        let account = self.customers()[0];
        let line = match self.below(20) {
            0..=4 if !self.sent_requests.is_empty() => {
                let index = self.index(self.sent_requests.len());
                return self.sent_requests[index].clone();
            }
            5 => format!(
                r#"{{"op":"set_customer","account_id":"{account}","ledger":156,"day_max":{}}}"#,
                self.amount()
            ),
            6 if self.last_closed_day_of_month < 28 => {
                self.last_closed_day_of_month += 1;
                format!(r#"{{"op":"day_end","through":"2026-05-{:02}"}}"#, self.last_closed_day_of_month)
            }
            _ => {
                let request = Request::Transfers(self.transfers());
                self.sent_requests.push(request.clone());
                return request;
            }
        };
        Request::Json(line)
    }
}

async fn run(seed: u64) {
    let shards = 2 + u32::try_from(seed % 3).unwrap();
    let customers: Vec<AccountId> = (1..=CUSTOMERS).map(customer).collect();
    let mut clusters = SingleAndShardedClusters::with_customers(shards, &customers, 1_000).await;
    clusters
        .expect(Request::Json(r#"{"op":"day_end","through":"2026-04-30"}"#.to_owned()), &["created"])
        .await;
    let (reservations, future_reservation_ids, sent_requests) = Default::default();
    let mut generator = RandomRequestGenerator {
        rng_state: seed,
        last_id: 0,
        reservations,
        future_reservation_ids,
        sent_requests,
        last_closed_day_of_month: 0,
    };
    for step in 0..STEPS {
        let request = generator.request();
        let single = clusters.single_shard_cluster.send(&request).await.unwrap();
        let sharded = clusters.sharded_cluster.send(&request).await.unwrap();
        assert_eq!(sharded, single, "seed {seed}, step {step}, {shards} shards: {request:?}");
    }
    clusters.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn random_requests_give_the_results_of_one_shard() {
    let number = |name: &str, default: u64| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    for seed in number("FEN_SHARDING_FIRST_SEED", 0)..number("FEN_SHARDING_SEEDS", 3) {
        println!("seed {seed}");
        run(seed).await;
    }
}
