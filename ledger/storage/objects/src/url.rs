//! Opens the bucket that an `s3://` URL names.

use crate::bucket::Bucket;
use crate::{S3_URL_PREFIX, invalid_input};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// Opens an `s3://bucket/prefix` URL. This validates the URL and the environment, and sends no request.
pub fn open_bucket(url: &Path) -> io::Result<Arc<dyn Bucket>> {
    let (name, prefix) = parse_url(url)?;
    connect(name, prefix, None)
}

/// Like [`open_bucket`], with a timeout for reading a size or a range, including retries. A range gets the same time
/// again for each full MiB.
pub(crate) fn open_bucket_with_read_timeout(url: &Path, timeout: Duration) -> io::Result<Arc<dyn Bucket>> {
    let (name, prefix) = parse_url(url)?;
    connect(name, prefix, Some(timeout))
}

#[cfg(feature = "s3")]
fn connect(name: &str, prefix: &str, read_timeout: Option<Duration>) -> io::Result<Arc<dyn Bucket>> {
    let settings = crate::s3::S3Settings::read(&|variable| std::env::var(variable).ok())?;
    Ok(Arc::new(crate::s3::S3Bucket::open(&settings, name, prefix, read_timeout)?))
}

#[cfg(not(feature = "s3"))]
fn connect(_name: &str, _prefix: &str, _read_timeout: Option<Duration>) -> io::Result<Arc<dyn Bucket>> {
    Err(invalid_input(
        "this program was built without support for s3:// URLs: install a package, or build it with `--features s3`",
    ))
}

/// Returns the bucket's name and the prefix.
pub(crate) fn parse_url(url: &Path) -> io::Result<(&str, &str)> {
    let invalid = || {
        invalid_input(
            "write the URL as s3://BUCKET/PREFIX, with only letters, digits, '.', '_' and '-' between the slashes",
        )
    };
    let rest = url
        .to_str()
        .and_then(|url| url.strip_prefix(S3_URL_PREFIX))
        .ok_or_else(invalid)?
        .trim_end_matches('/');
    let is_valid = |part: &str| {
        !["", ".", ".."].contains(&part)
            && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
    };
    if !rest.split('/').all(is_valid) {
        return Err(invalid());
    }
    Ok(rest.split_once('/').unwrap_or((rest, "")))
}
