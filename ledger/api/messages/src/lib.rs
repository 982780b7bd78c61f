//! The catalogue of user-facing messages and their translations.
