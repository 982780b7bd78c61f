//! Binary encoding of a credit decision: sequential fields, as for agreements.

use super::order::{CreditDecision, DecisionCause, DecisionOutcome, ModelTrialLimits, SignedFeatureSource};
use super::score::{Score, ScoreScale};
use super::{Hash, SIGNED_FEATURE_SOURCES_MAX};
use crate::codec::{FieldReader, FieldWriter};
use crate::quantity::{Amount, LedgerCode};

impl FieldWriter {
    pub(crate) fn write_hash(&mut self, hash: &Hash) {
        self.bytes.extend_from_slice(hash);
    }

    pub(crate) fn write_credit_decision(&mut self, decision: &CreditDecision) {
        self.u128(decision.id);
        for hash in [&decision.model, &decision.policy, &decision.features, &decision.hash] {
            self.write_hash(hash);
        }
        self.u8(decision.outcome.number());
        self.u8(decision.cause.number());
        self.write_score_scale(decision.scale);
        self.u64(decision.score.get().cast_unsigned());
        self.u32(decision.ledger.get());
        self.amount(decision.amount);
        self.amount(decision.limit);
        self.optional(decision.annual_rate, Self::percent);
        self.optional(decision.periods, Self::u32);
        self.list(&decision.shared, |writer, shared| {
            writer.u128(shared.consent);
            writer.write_hash(&shared.record);
        });
        self.optional(decision.sandbox, |writer, sandbox| {
            writer.u32(sandbox.approvals);
            writer.amount(sandbox.amount);
            writer.optional(sandbox.last_day, Self::day);
        });
    }

    pub(crate) fn write_score_scale(&mut self, scale: ScoreScale) {
        self.u8(scale.number());
    }
}

impl FieldReader<'_> {
    pub(crate) fn read_hash(&mut self) -> Option<Hash> {
        let halves = [self.u128()?.to_le_bytes(), self.u128()?.to_le_bytes()];
        halves.as_flattened().try_into().ok()
    }

    pub(crate) fn read_score_scale(&mut self) -> Option<ScoreScale> {
        ScoreScale::from_number(self.u8()?)
    }

    pub(crate) fn read_credit_decision(&mut self) -> Option<CreditDecision> {
        Some(CreditDecision {
            id: self.u128()?,
            model: self.read_hash()?,
            policy: self.read_hash()?,
            features: self.read_hash()?,
            hash: self.read_hash()?,
            outcome: DecisionOutcome::from_number(self.u8()?)?,
            cause: DecisionCause::from_number(self.u8()?)?,
            scale: self.read_score_scale()?,
            score: Score::new(self.u64()?.cast_signed()),
            ledger: LedgerCode::new(self.u32()?),
            amount: Amount::new(self.u128()?),
            limit: Amount::new(self.u128()?),
            annual_rate: self.optional(Self::percent)?,
            periods: self.optional(Self::u32)?,
            shared: self.list(SIGNED_FEATURE_SOURCES_MAX, |reader| {
                Some(SignedFeatureSource { consent: reader.u128()?, record: reader.read_hash()? })
            })?,
            sandbox: self.optional(|reader| {
                Some(ModelTrialLimits {
                    approvals: reader.u32()?,
                    amount: Amount::new(reader.u128()?),
                    last_day: reader.optional(Self::day)?,
                })
            })?,
        })
    }
}
