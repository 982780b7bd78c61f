//! Interned loan agreements. An agreement is a product version, the terms that a loan specifies itself, and
//! the behaviour version under which it was made. Ten million loans of a few products share a few hundred
//! contracts, and each loan record references one. A loan takes new provision rates by moving to a copy of its agreement.
//!
//! **Invariant.** Agreements are append-only and immutable. An agreement's number never changes, in memory or
//! in checkpoints.

use super::blobs::BlobStore;
use crate::ProductNumber;
use crate::behaviour::Behaviour;
use crate::codec::{FieldReader, FieldWriter};
use crate::cow::{CowMap, CowVec};
use fen_loans::compact::CompactLoanTerms;
use fen_loans::contract::Contract;
use fen_loans::product::{Product, SpecifiedTerms};
use fen_terms::Percent;

/// The number of recent agreements that are scanned before the index is consulted.
const RECENT_AGREEMENTS_SCANNED_MAX: usize = 16;

/// A product version with the terms that a loan specifies itself, and the resulting contract.
#[derive(Clone)]
pub(crate) struct LoanAgreement {
    /// The product id.
    pub(crate) product_id: ProductNumber,
    /// The product version.
    pub(crate) product_version: u32,
    /// The terms that the loan specifies itself.
    pub(crate) loan_terms: SpecifiedTerms,
    /// The product's and the loan's terms combined.
    pub(crate) contract: Contract,
    /// The provision rates of the agreement's loans, by class.
    pub(crate) provision_rates: [Percent; 5],
    /// The parameters that the agreement's loans share in the compact state, if they are eligible for it.
    pub(crate) compact_terms: Option<CompactLoanTerms>,
}

impl LoanAgreement {
    fn new(product: &Product, product_version: u32, loan_terms: SpecifiedTerms, contract: Contract) -> Self {
        let compact_terms = CompactLoanTerms::from_contract(&contract, product);
        let (product_id, provision_rates) = (product.number(), product.classes.provision);
        Self { product_id, product_version, loan_terms, contract, provision_rates, compact_terms }
    }

    fn with_provision_rates(mut self, rates: [Percent; 5]) -> Self {
        self.provision_rates = rates;
        if let Some(terms) = &mut self.compact_terms {
            terms.set_provision_rates(rates);
        }
        self
    }
}

/// The table of interned agreements. See the module documentation.
#[derive(Clone, Default)]
pub(crate) struct InternedLoanAgreements {
    agreements: CowVec<LoanAgreement>,
    number_by_encoding: CowMap<Vec<u8>, u32>,
    /// The most recently used agreements, unordered. Loans tend to arrive in runs of a few kinds.
    recently_used: Vec<u32>,
    pub(crate) blobs: BlobStore,
}

/// Encodes an agreement for a checkpoint. The first behaviour version is omitted, because release 0.1.0 had
/// no others.
fn encode_agreement(
    product_id: ProductNumber,
    version: u32,
    loan_terms: &SpecifiedTerms,
    behaviour: Behaviour,
) -> Vec<u8> {
    let mut writer = FieldWriter::default();
    writer.put(&product_id);
    writer.u32(version);
    writer.put(loan_terms);
    if behaviour > Behaviour::V1 {
        writer.u16(behaviour.get());
    }
    writer.bytes
}

impl InternedLoanAgreements {
    /// Returns the agreement with this number.
    pub(crate) fn get(&self, number: u32) -> &LoanAgreement {
        let index = usize::try_from(number).unwrap_or(usize::MAX);
        self.agreements.get(index).expect("a loan's agreement must exist")
    }

    /// Returns the number of agreements.
    pub(crate) fn len(&self) -> usize {
        self.agreements.len()
    }

    /// Returns the number of an existing agreement.
    pub(crate) fn find_number(
        &self,
        product_id: ProductNumber,
        version: u32,
        loan_terms: &SpecifiedTerms,
        behaviour: Behaviour,
    ) -> Option<u32> {
        let is_match = |agreement: &LoanAgreement| {
            agreement.product_id == product_id
                && agreement.product_version == version
                && agreement.contract.behaviour == behaviour
                && agreement.loan_terms == *loan_terms
        };
        let recent = self.recently_used.iter().copied().find(|number| is_match(self.get(*number)));
        recent.or_else(|| {
            self.number_by_encoding
                .get(&encode_agreement(product_id, version, loan_terms, behaviour))
                .copied()
        })
    }

    /// Interns an agreement and returns its number. The planning step has already validated its terms.
    pub(crate) fn intern(
        &mut self,
        product: &Product,
        version: u32,
        loan_terms: &SpecifiedTerms,
        behaviour: Behaviour,
    ) -> u32 {
        let number =
            self.find_number(product.number(), version, loan_terms, behaviour).unwrap_or_else(|| {
                let contract = product
                    .contract_for_behaviour(loan_terms, behaviour)
                    .expect("the terms were validated during planning");
                let bytes = encode_agreement(product.number(), version, loan_terms, behaviour);
                self.blobs.write(&bytes);
                self.add(bytes, LoanAgreement::new(product, version, loan_terms.clone(), contract))
            });
        if !self.recently_used.contains(&number) {
            if self.recently_used.len() == RECENT_AGREEMENTS_SCANNED_MAX {
                self.recently_used.remove(0);
            }
            self.recently_used.push(number);
        }
        number
    }

    /// Interns a copy of an agreement with other provision rates, and returns its number.
    pub(crate) fn intern_with_provision_rates(&mut self, number: u32, rates: [Percent; 5]) -> u32 {
        let agreement = self.get(number);
        let (product_id, version) = (agreement.product_id, agreement.product_version);
        // The behaviour version is always written here, because the rates follow it.
        let mut writer = FieldWriter {
            bytes: encode_agreement(product_id, version, &agreement.loan_terms, Behaviour::V1),
        };
        writer.u16(agreement.contract.behaviour.get());
        writer.put(&rates);
        if let Some(number) = self.number_by_encoding.get(&writer.bytes) {
            return *number;
        }
        let agreement = agreement.clone().with_provision_rates(rates);
        self.blobs.write(&writer.bytes);
        self.add(writer.bytes, agreement)
    }

    fn add(&mut self, bytes: Vec<u8>, agreement: LoanAgreement) -> u32 {
        let number = u32::try_from(self.agreements.len()).expect("there are fewer than 2^32 agreements");
        self.agreements.push(agreement);
        self.number_by_encoding.insert(bytes, number);
        number
    }

    /// Restores the agreements from a checkpoint's blob store. Returns `None` if it is invalid.
    pub(crate) fn restore<'a>(
        blobs: BlobStore,
        product: impl Fn(ProductNumber, u32) -> Option<&'a Product>,
    ) -> Option<Self> {
        let mut agreements = Self::default();
        for entry in blobs.entries() {
            let bytes = entry?;
            let mut reader = FieldReader::new(&bytes);
            let (product_id, version) = (reader.u128()?, reader.u32()?);
            let loan_terms = reader.get()?;
            let behaviour = if reader.is_at_end() { Behaviour::V1 } else { Behaviour::new(reader.u16()?) };
            let product = product(ProductNumber(product_id), version)?;
            let rates = if reader.is_at_end() { product.classes.provision } else { reader.get()? };
            let contract =
                product.contract_for_behaviour(&loan_terms, behaviour).ok().filter(|_| reader.is_at_end())?;
            let agreement = LoanAgreement::new(product, version, loan_terms, contract);
            agreements.add(bytes.clone(), agreement.with_provision_rates(rates));
        }
        agreements.blobs = blobs;
        Some(agreements)
    }
}
