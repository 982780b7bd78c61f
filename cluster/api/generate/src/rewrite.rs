//! Changes to the code that tonic generates.

use crate::GenerateError;
use std::ops::Range;

/// A method of a gRPC service.
#[derive(PartialEq, Eq)]
pub(crate) struct ServiceMethod {
    pub(crate) service: String,
    pub(crate) rust_name: String,
    /// The HTTP path, `/PACKAGE.SERVICE/METHOD`.
    pub(crate) path: String,
    pub(crate) is_unary: bool,
}

/// Finds the markers one after the other, and returns the range of the last.
fn find_in_order(code: &str, markers: &[&str]) -> Result<Range<usize>, GenerateError> {
    let mut found = 0..0;
    for marker in markers {
        let offset =
            code[found.end..].find(marker).ok_or_else(|| format!("the generated code lacks `{marker}`"))?;
        found = found.end + offset..found.end + offset + marker.len();
    }
    Ok(found)
}

/// Replaces the text from the last of the `start` markers through the next `end` marker.
fn replace(code: &mut String, start: &[&str], end: &str, replacement: &str) -> Result<(), GenerateError> {
    let first = find_in_order(code, start)?.start;
    let length = find_in_order(&code[first..], &[end])?.end;
    code.replace_range(first..first + length, replacement);
    Ok(())
}

/// Gives a server method a default body, so that programs which implement an older service trait still compile.
pub(crate) fn add_default_body(code: &mut String, method: &ServiceMethod) -> Result<(), GenerateError> {
    const UNIMPLEMENTED_METHOD_BODY: &str = r#" {
            drop(request);
            Err(tonic::Status::unimplemented("not implemented by this server"))
        }"#;
    let ServiceMethod { service, rust_name, .. } = method;
    replace(
        code,
        &[&format!("pub trait {service}:"), &format!("async fn {rust_name}("), ";"],
        ";",
        UNIMPLEMENTED_METHOD_BODY,
    )
}

/// Makes the client and the server of a unary method use the `unary` module of `fen-api`.
pub(crate) fn share_unary_request_path(
    code: &mut String,
    method: &ServiceMethod,
) -> Result<(), GenerateError> {
    let ServiceMethod { service, rust_name, path, .. } = method;
    replace(
        code,
        &[&format!("pub struct {service}Client<"), &format!("pub async fn {rust_name}("), "self.inner"],
        "self.inner.unary(req, path, codec).await",
        &format!("crate::unary::call(&mut self.inner, \"{path}\", request.into_request()).await"),
    )?;
    let arm = format!("\"{path}\" => {{");
    let body = format!(
        "crate::unary::serve(settings, req, &self.inner, |server, request| server.{rust_name}(request))"
    );
    replace(
        code,
        &[&arm],
        "Box::pin(fut)\n                }",
        &format!("{arm}\n{:20}{body}\n{:16}}}", "", ""),
    )
}

/// Defines the `settings` that [`share_unary_request_path`] uses in each server.
pub(crate) fn define_server_settings(code: &str) -> String {
    const DISPATCH: &str = "match req.uri().path() {";
    const SERVER_SETTINGS_SNIPPET: &str = "let settings = crate::unary::ServerSettings {
                accepted_compression: self.accept_compression_encodings,
                sent_compression: self.send_compression_encodings,
                request_bytes_max: self.max_decoding_message_size,
                response_bytes_max: self.max_encoding_message_size,
            };
            ";
    code.replace(DISPATCH, &format!("{SERVER_SETTINGS_SNIPPET}{DISPATCH}"))
}
