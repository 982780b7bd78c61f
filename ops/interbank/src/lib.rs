//! `fen-interbank` exchanges payments with other banks through a clearing house. It is started by
//! `fen interbank`.

pub mod cards;
pub mod iso;
pub mod machine;
pub mod scheme;
pub mod screening;
