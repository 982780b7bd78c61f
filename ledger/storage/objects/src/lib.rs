//! Storage outside the node, for backups and archives: a mounted directory or an S3 bucket.
