//! What was found by work that somebody else did, of whichever type: only who asked for it knows. So the way there and back is compiled
//! once, and not for each question and in each crate that asks.

use std::any::Any;

pub(crate) type AnyResult = Box<dyn Any + Send>;

/// For who asked.
pub(crate) async fn downcast_result<T: 'static, E>(
    pending: impl Future<Output = Result<AnyResult, E>>,
) -> Result<T, E> {
    Ok(*pending.await?.downcast().expect("work finds what it was made for"))
}
