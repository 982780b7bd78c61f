//! The query that previews a command; see `books/preview.rs`.

use super::ShardReader;
use bytes::Bytes;
use fen_api::preview::{decode_request, encode_response};
use fen_base::error::ServeError;

impl ShardReader<'_> {
    pub(super) async fn preview_command(&self, request: String) -> Result<Bytes, ServeError> {
        let command =
            decode_request(&request).ok_or_else(|| ServeError::invalid_input("malformed preview request"))?;
        let now = self.proposer.now();
        let preview =
            self.read_state(move |shard| shard.books().preview_command(&command.command(), now)).await??;
        Ok(encode_response(&preview).into())
    }
}
