//! The three settings that have no default: each must be set, or turned off by name.

use crate::error::InterbankError;
use crate::screening::ScreeningConfig;
use fen_payments::values;
use fen_terms::Currency;
use toml::Value;

const OFF: &str = "off";

/// The checks that stand between an order and the clearing house. `None` means turned off.
#[derive(Debug)]
pub(crate) struct Safeguards {
    pub(crate) position_limit: Option<u128>,
    pub(crate) approval_threshold: Option<u128>,
    pub(crate) screening: Option<ScreeningConfig>,
}

/// The settings as the file has them.
#[derive(Clone, Copy)]
pub(super) struct SafeguardSettings<'a> {
    pub(super) position_limit: Option<&'a str>,
    pub(super) approve_above: Option<&'a str>,
    pub(super) screening: Option<&'a Value>,
}

impl SafeguardSettings<'_> {
    pub(super) fn parse(self, currency: Currency) -> Result<Safeguards, InterbankError> {
        let (Some(position_limit), Some(approve_above), Some(screening)) =
            (self.position_limit, self.approve_above, self.screening)
        else {
            return Err(self.missing_settings_error());
        };
        let amount = |key: &str, text: &str| {
            let minor = (text != OFF).then(|| values::parse_scaled_decimal(text, currency.decimals()));
            minor.transpose().map_err(|cause| {
                InterbankError::invalid(key, format!("expected an amount or \"{OFF}\": {cause}"))
            })
        };
        let screening =
            (screening.as_str() != Some(OFF)).then(|| screening.clone().try_into::<ScreeningConfig>());
        Ok(Safeguards {
            position_limit: amount("position_limit", position_limit)?,
            approval_threshold: amount("approve_above", approve_above)?,
            screening: screening.transpose().map_err(|cause| {
                InterbankError::invalid("screening", format!("expected a table or \"{OFF}\": {cause}"))
            })?,
        })
    }

    fn missing_settings_error(self) -> InterbankError {
        let settings = [
            (
                self.position_limit.is_none(),
                "position_limit: how far the settlement position may be negative. \
                 Set position_limit = \"0.00\" or another amount, or position_limit = \"off\".",
            ),
            (
                self.approve_above.is_none(),
                "approve_above: a larger order needs a second user's approval. \
                 Set approve_above = \"10000.00\" or another amount, or approve_above = \"off\".",
            ),
            (
                self.screening.is_none(),
                "screening: checks payments against sanctions lists. \
                 Add the table [screening] at the end, or set screening = \"off\".",
            ),
        ];
        let missing: Vec<_> =
            settings.into_iter().filter_map(|(is_missing, advice)| is_missing.then_some(advice)).collect();
        InterbankError::Invalid(format!(
            "the configuration lacks settings that have no default. Put keys above its first table.\n  {}",
            missing.join("\n  ")
        ))
    }
}
