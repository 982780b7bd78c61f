//! Sets and reads the console's cookies.

use axum::http::header::{self, HeaderMap, HeaderValue};
use axum::response::Response;
use std::fmt::Write as _;

/// The cookie for a flash message from the previous page, hex-encoded.
pub(crate) const FLASH_COOKIE: &str = "fen_said";

/// Encodes bytes as hexadecimal.
pub(crate) fn encode_hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::with_capacity(bytes.len() * 2), |mut out, byte| {
        write!(out, "{byte:02x}").expect("writing to a string cannot fail");
        out
    })
}

/// Decodes the output of [`encode_hex`].
pub(crate) fn decode_hex(digits: &str) -> Option<Vec<u8>> {
    (0..digits.len() / 2)
        .map(|index| u8::from_str_radix(digits.get(index * 2..index * 2 + 2)?, 16).ok())
        .collect()
}

/// Returns the suffix for cookie names, which is the requested port. Browsers send a host's cookies to all
/// its ports, and one machine may run several consoles.
pub(crate) fn cookie_port_suffix(headers: &HeaderMap) -> String {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    let port = host.rsplit_once(':').map_or("", |(_, port)| port);
    if port.parse::<u16>().is_ok() { format!("_{port}") } else { String::new() }
}

/// Returns a cookie that the browser sent.
pub(crate) fn read_request_cookie<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let name = name.to_owned() + &cookie_port_suffix(headers);
    let sent = headers.get_all(header::COOKIE).iter().filter_map(|value| value.to_str().ok());
    let mut pairs = sent.flat_map(|value| value.split(';')).filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(key, value)| *key == name && !value.is_empty()).map(|(_, value)| value)
}

/// Appends the suffix to the names of a response's cookies, to match what [`read_request_cookie`] looks for.
pub(crate) fn append_cookie_name_suffix(response: &mut Response, suffix: &str) {
    let set: Vec<HeaderValue> = response.headers().get_all(header::SET_COOKIE).iter().cloned().collect();
    response.headers_mut().remove(header::SET_COOKIE);
    for cookie in set {
        let renamed = cookie.to_str().ok().and_then(|cookie| cookie.split_once('='));
        let renamed =
            renamed.and_then(|(name, rest)| HeaderValue::from_str(&format!("{name}{suffix}={rest}")).ok());
        response.headers_mut().append(header::SET_COOKIE, renamed.unwrap_or(cookie));
    }
}

/// Sets a session cookie, which lasts until the browser is closed. An empty value deletes the cookie
/// immediately.
pub(crate) fn set_cookie(response: &mut Response, name: &str, value: &str, is_secure: bool) {
    let secure = if is_secure { "; Secure" } else { "" };
    let max_age = if value.is_empty() { "; Max-Age=0" } else { "" };
    let cookie = format!("{name}={value}; Path=/; HttpOnly; SameSite=Strict{secure}{max_age}");
    if let Ok(cookie) = HeaderValue::from_str(&cookie) {
        response.headers_mut().append(header::SET_COOKIE, cookie);
    }
}
