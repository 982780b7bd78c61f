//! Type-erased results of work done by another task. Only the caller knows the concrete type, so the round
//! trip is compiled once rather than for every query in every calling crate.

use std::any::Any;

pub(crate) type AnyResult = Box<dyn Any + Send>;

/// Awaits a type-erased result and downcasts it for the caller.
pub(crate) async fn downcast_result<T: 'static, E>(
    pending: impl Future<Output = Result<AnyResult, E>>,
) -> Result<T, E> {
    Ok(*pending.await?.downcast().expect("the result has the type that the caller requested"))
}
