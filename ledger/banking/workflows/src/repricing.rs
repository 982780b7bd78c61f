//! Reprices the open loans of a product, by registering a new version of it.

use crate::order::CommandOutcome;
use fen_book::loan::pricing::{FloatingRate, Repricing, SignedPercent};
use fen_book::{ProductNumber, TimestampedStatus};
use fen_connection::{Connection, ConnectionError};
use fen_terms::{Day, Rate};

/// The new rate of a product's loans.
#[derive(Clone, Copy, Debug)]
pub enum NewRate {
    /// The annual reference of a floating rate. Each loan keeps its margin.
    Reference(SignedPercent),
    /// A fixed rate.
    Fixed(Rate),
}

impl NewRate {
    /// Parses a reference rate from the named input field.
    ///
    /// # Errors
    /// Returns an error if the text is not a percentage.
    pub fn parse_reference(field: &str, text: &str) -> Result<Self, fen_json::FieldError> {
        let reference = fen_json::products::parse_signed_percent(text);
        reference.map(Self::Reference).map_err(|error| crate::input::field_error(field, error.to_string()))
    }
}

/// The reason why a product cannot be repriced.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RepricingError {
    /// The product does not exist.
    ProductNotFound,
    /// The product has terms that this release cannot read.
    UnknownTerms,
    /// A reference rate was given for a product with fixed rates.
    RateIsFixed,
    /// A fixed rate was given for a product with a floating rate.
    RateFloats,
}

/// Registers the product's next version, with a new rate from the day `from`.
pub fn reprice_product(
    books: &dyn Connection,
    product: ProductNumber,
    rate: NewRate,
    from: Day,
) -> Result<Result<CommandOutcome, RepricingError>, ConnectionError> {
    let Some(stored) = books.products(vec![product])?.pop().flatten() else {
        return Ok(Err(RepricingError::ProductNotFound));
    };
    let Some(mut product) = stored.product else { return Ok(Err(RepricingError::UnknownTerms)) };
    let pricing = &mut product.pricing;
    match (rate, pricing.floating_rate) {
        (NewRate::Reference(reference), Some(floating)) => {
            pricing.floating_rate = Some(FloatingRate { reference, from, ..floating });
        }
        (NewRate::Fixed(rate), None) => pricing.repricing = Some(Repricing { rate, from }),
        (NewRate::Reference(_), None) => return Ok(Err(RepricingError::RateIsFixed)),
        (NewRate::Fixed(_), Some(_)) => return Ok(Err(RepricingError::RateFloats)),
    }
    let TimestampedStatus { timestamp, status } = books.put_product(product)?;
    Ok(Ok(CommandOutcome::from(&TimestampedStatus { timestamp, status: status.name() })))
}
