//! Authorises requests for the texts of payment files. A role that is limited to some ledgers reaches only their files.

use crate::{CallContext, Gateway};
use fen_access::Operation;
use fen_api::records::u128_to_wire;
use fen_base::error::ServeError;
use fen_customers::{CustomerReply, CustomerRequest, TextFile, TextRequest};
use std::collections::BTreeSet;

/// Returns the operation that a request needs.
pub(super) fn operation(request: &TextRequest) -> Operation {
    match request {
        TextRequest::Read(_) => Operation::ReadTexts,
        TextRequest::Store(_) => Operation::KeepTexts,
        TextRequest::EraseFile(_) | TextRequest::EraseLines(..) => Operation::EraseTexts,
        TextRequest::EraseMentions { .. } => Operation::EraseCustomer,
    }
}

/// Returns the files that a request names.
pub(super) fn files(request: &TextRequest) -> BTreeSet<TextFile> {
    match request {
        TextRequest::Read(parts) => parts.iter().map(|(file, _)| *file).collect(),
        TextRequest::Store(parts) => parts.iter().map(|((file, _), _)| *file).collect(),
        TextRequest::EraseFile(file) | TextRequest::EraseLines(file, _) => [*file].into(),
        TextRequest::EraseMentions { .. } => BTreeSet::new(),
    }
}

impl Gateway {
    /// Executes a request of a caller who has the role for its [`operation`].
    pub(super) async fn execute_file_text_request(
        &self,
        request: TextRequest,
        call: &CallContext,
    ) -> Result<CustomerReply, ServeError> {
        let (operation, files) = (operation(&request), files(&request));
        let execute = |request| {
            self.node_context.execute_customer_request(CustomerRequest::Texts(request), None, call.deadline)
        };
        let TextRequest::Read(parts) = &request else {
            if operation == Operation::EraseTexts && files.contains(&TextFile::LOAN_FILES) {
                return Err(ServeError::invalid_input("the list of files with loans cannot be erased"));
            }
            self.check_grants_unchanged(call).await?;
            for file in files {
                self.check_file_scope(operation, u128_to_wire(file.key()), call).await?;
            }
            return execute(request).await;
        };
        let mut reply = execute(request.clone()).await?;
        self.reauthorize_current_caller(operation)?;
        for file in files.into_iter().filter(|file| *file != TextFile::LOAN_FILES) {
            if let CustomerReply::Names(texts) = &mut reply
                && !self.is_file_visible(u128_to_wire(file.key()), call).await?
            {
                texts
                    .iter_mut()
                    .zip(parts)
                    .filter(|(_, part)| part.0 == file)
                    .for_each(|(text, _)| *text = None);
            }
        }
        Ok(reply)
    }
}
