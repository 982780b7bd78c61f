//! What was agreed, once for all loans that agree on it: a product's version, the terms that a loan states for
//! itself, and the rules that it was made under. Ten million loans of a few products share a few hundred contracts; each loan's record names its own.
//!
//! **Invariant.** An agreement is appended, never changed: its number stays what it is, in memory and in checkpoints.

use super::super::compact::CompactTerms;
use super::super::contract::Contract;
use super::super::product::{Product, ProductId, SpecifiedTerms};
use super::blobs::BlobStore;
use crate::behaviour::Behaviour;
use crate::codec::{Reader, Writer};
use std::collections::BTreeMap;

/// So many agreements are looked at one by one before their index is asked.
const RECENT_MAX: usize = 16;

/// One agreement.
pub(crate) struct LoanAgreement {
    /// The product.
    pub(crate) product_id: ProductId,
    /// Its version.
    pub(crate) version: u32,
    /// What the loan states for itself.
    pub(crate) loan_terms: SpecifiedTerms,
    /// Both put together.
    pub(crate) contract: Contract,
    /// What such loans have in common in the compact state, if they can have it.
    pub(crate) ordinary: Option<CompactTerms>,
}

/// See the module's words.
#[derive(Default)]
pub(crate) struct Agreements {
    all: Vec<LoanAgreement>,
    numbers: BTreeMap<Vec<u8>, u32>,
    /// Those that came last, in no order: loans come in rows of a few kinds.
    recent: Vec<u32>,
    pub(crate) blobs: BlobStore,
}

/// The agreement's bytes in a checkpoint; the first rules are not named, as release 0.1.0 knew no others.
fn key(product_id: ProductId, version: u32, loan_terms: &SpecifiedTerms, behaviour: Behaviour) -> Vec<u8> {
    let mut writer = Writer::default();
    writer.u128(product_id);
    writer.u32(version);
    writer.terms(loan_terms);
    if behaviour > Behaviour::FIRST {
        writer.u16(behaviour.get());
    }
    writer.bytes
}

impl Agreements {
    /// The agreement of a number.
    pub(crate) fn get(&self, number: u32) -> &LoanAgreement {
        let index = usize::try_from(number).unwrap_or(usize::MAX);
        self.all.get(index).expect("a loan's agreement is kept")
    }

    /// How many there are.
    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    /// The number of an agreement that was made before.
    pub(crate) fn find(
        &self,
        product_id: ProductId,
        version: u32,
        loan_terms: &SpecifiedTerms,
        behaviour: Behaviour,
    ) -> Option<u32> {
        let is_match = |agreement: &LoanAgreement| {
            agreement.product_id == product_id
                && agreement.version == version
                && agreement.contract.behaviour == behaviour
                && agreement.loan_terms == *loan_terms
        };
        let recent = self.recent.iter().copied().find(|number| is_match(self.get(*number)));
        recent.or_else(|| self.numbers.get(&key(product_id, version, loan_terms, behaviour)).copied())
    }

    /// Keeps an agreement, and says its number. Its terms were found good by a plan.
    pub(crate) fn intern(
        &mut self,
        product: &Product,
        version: u32,
        loan_terms: &SpecifiedTerms,
        behaviour: Behaviour,
    ) -> u32 {
        let number = self.find(product.id, version, loan_terms, behaviour).unwrap_or_else(|| {
            let contract =
                product.contract_under(loan_terms, behaviour).expect("a plan found that the terms can be kept");
            let bytes = key(product.id, version, loan_terms, behaviour);
            self.blobs.write(&bytes);
            self.add(bytes, product, version, loan_terms, &contract)
        });
        if !self.recent.contains(&number) {
            if self.recent.len() == RECENT_MAX {
                self.recent.remove(0);
            }
            self.recent.push(number);
        }
        number
    }

    fn add(
        &mut self,
        bytes: Vec<u8>,
        product: &Product,
        version: u32,
        loan_terms: &SpecifiedTerms,
        contract: &Contract,
    ) -> u32 {
        let number = u32::try_from(self.all.len()).expect("there are fewer than 2^32 agreements");
        self.all.push(LoanAgreement {
            product_id: product.id,
            version,
            loan_terms: loan_terms.clone(),
            contract: contract.clone(),
            ordinary: CompactTerms::of(contract, product),
        });
        self.numbers.insert(bytes, number);
        number
    }

    /// The agreements of a checkpoint's blob store; `None` where it makes no sense.
    pub(crate) fn restore<'a>(
        blobs: BlobStore,
        product: impl Fn(ProductId, u32) -> Option<&'a Product>,
    ) -> Option<Self> {
        let mut agreements = Self::default();
        for entry in blobs.entries() {
            let bytes = entry?;
            let mut reader = Reader::new(&bytes);
            let (product_id, version) = (reader.u128()?, reader.u32()?);
            let loan_terms = reader.terms()?;
            let behaviour = if reader.is_at_end() { Behaviour::FIRST } else { Behaviour::new(reader.u16()?) };
            let product = product(product_id, version).filter(|_| reader.is_at_end())?;
            let contract = product.contract_under(&loan_terms, behaviour).ok()?;
            agreements.add(bytes.clone(), product, version, &loan_terms, &contract);
        }
        agreements.blobs = blobs;
        Some(agreements)
    }
}
