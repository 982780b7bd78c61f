//! Identifies a message by its XML namespace.
//!
//! The Swiss editions have namespaces of their own, but only restrict the ISO schemas that they are named after.

use crate::item::PaymentFileFormat;

const ISO_NAMESPACE_PREFIX: &str = "urn:iso:std:iso:20022:tech:xsd:";
const SWISS_NAMESPACE_PREFIX: &str = "http://www.six-interbank-clearing.com/de/";

/// Returns the format of a namespace or, if it is not supported, the part of it that names the message.
pub(super) fn format_for_namespace(namespace: &str) -> Result<PaymentFileFormat, &str> {
    let edition = namespace
        .strip_prefix(SWISS_NAMESPACE_PREFIX)
        .or_else(|| namespace.strip_prefix(ISO_NAMESPACE_PREFIX));
    let base = edition.map(|name| name.split_once(".ch").map_or(name, |(base, _)| base));
    match base {
        Some("pain.001.001.03") => Ok(PaymentFileFormat::CreditTransfer(3)),
        Some("pain.001.001.09") => Ok(PaymentFileFormat::CreditTransfer(9)),
        Some("pain.001.001.11") => Ok(PaymentFileFormat::CreditTransfer(11)),
        Some("pain.008.001.02") => Ok(PaymentFileFormat::DirectDebit(2)),
        Some("pain.008.001.08") => Ok(PaymentFileFormat::DirectDebit(8)),
        Some("pain.008.001.10") => Ok(PaymentFileFormat::DirectDebit(10)),
        Some(_) | None => {
            let from_name = namespace.rfind("pain.").and_then(|start| namespace.get(start..));
            Err(edition.or(from_name).unwrap_or(namespace))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn swiss_editions_are_read_and_other_editions_are_named() {
        for (namespace, expected) in [
            (
                format!("{SWISS_NAMESPACE_PREFIX}pain.001.001.03.ch.02.xsd"),
                Ok(PaymentFileFormat::CreditTransfer(3)),
            ),
            (
                format!("{SWISS_NAMESPACE_PREFIX}pain.001.001.09.ch.03.xsd"),
                Ok(PaymentFileFormat::CreditTransfer(9)),
            ),
            (
                format!("{SWISS_NAMESPACE_PREFIX}pain.008.001.02.chsdd.02.xsd"),
                Ok(PaymentFileFormat::DirectDebit(2)),
            ),
            (format!("{SWISS_NAMESPACE_PREFIX}pain.001.001.02.ch.01.xsd"), Err("pain.001.001.02.ch.01.xsd")),
            (format!("{ISO_NAMESPACE_PREFIX}camt.053.001.08"), Err("camt.053.001.08")),
            (
                "http://bank.example/a/long/path/to/schemas/pain.001.001.03.xsd".to_owned(),
                Err("pain.001.001.03.xsd"),
            ),
        ] {
            assert_eq!(format_for_namespace(&namespace), expected);
        }
    }
}
