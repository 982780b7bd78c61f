//! JSON for looking up credit decisions. The field names match the output of `fen decide`.

use crate::responses::responses;
use data_encoding::HEXLOWER;
use fen_book::decision::register::DecisionView;
use fen_terms::Day;

responses! {
    /// A recorded credit decision. The hashes are SHA-256 digests of the decision's inputs.
    struct DecisionResponse of |decision: &DecisionView| {
        id: String as id,
        account_id: String as id,
        /// Nanoseconds since 1970.
        timestamp: u64,
        decided_on: Option<String> as date = Day::from_number(decision.day).map(|day| day.to_string()),
        decision: String as DecisionOutcome = decision.outcome.name().to_owned(),
        cause: String as DecisionCause = decision.cause.name().to_owned(),
        score: String as decimal,
        model: String = HEXLOWER.encode(&decision.model),
        policy: String = HEXLOWER.encode(&decision.policy),
        features: String = HEXLOWER.encode(&decision.features),
        hash: String = HEXLOWER.encode(&decision.hash),
    }
}
