//! The encoding of requests between nodes. No log or file stores it.
//!
//! An enum is its variant's tag, followed by the variant's fields. A protobuf message, which includes a number, a string
//! and bytes, has a length prefix. Decoding does not copy [`Bytes`].

use super::error::PeerRequestError;
use crate::entry_batch::PackedCommand;
use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use prost::Message;

/// A request, or a part of one.
pub(super) trait PeerEncoding: Sized {
    /// Appends the value.
    fn put_into(&self, bytes: &mut BytesMut);

    /// Removes a value from the start of `bytes`.
    fn take_from(bytes: &mut Bytes) -> Result<Self, PeerRequestError>;
}

impl<M: Message + Default> PeerEncoding for M {
    fn put_into(&self, bytes: &mut BytesMut) {
        let length = self.encoded_len();
        bytes.reserve(prost::length_delimiter_len(length) + length);
        self.encode_length_delimited(bytes).expect("a growable buffer cannot run out of capacity");
    }

    fn take_from(bytes: &mut Bytes) -> Result<Self, PeerRequestError> {
        Ok(M::decode_length_delimited(bytes)?)
    }
}

impl PeerEncoding for PackedCommand {
    fn put_into(&self, bytes: &mut BytesMut) {
        bytes.put_u16_le(self.kind);
        self.body.put_into(bytes);
    }

    fn take_from(bytes: &mut Bytes) -> Result<Self, PeerRequestError> {
        Ok(Self { kind: bytes.try_get_u16_le()?, body: Bytes::take_from(bytes)? })
    }
}

/// Defines an enum with its [`PeerEncoding`]. A variant is written as `Name(field: Type) = tag`.
macro_rules! tagged_enum {
    (
        $(#[$attribute:meta])*
        pub enum $name:ident {
            $($(#[$variant_attribute:meta])* $variant:ident $(($($field:ident: $field_type:ty),+))? = $tag:tt,)*
        }
    ) => {
        $(#[$attribute])*
        pub enum $name {
            $($(#[$variant_attribute])* $variant $(($($field_type),+))?,)*
        }

        impl PeerEncoding for $name {
            fn put_into(&self, bytes: &mut BytesMut) {
                match self {
                    $(Self::$variant $(($($field),+))? => {
                        bytes.put_u8($tag);
                        $($($field.put_into(bytes);)+)?
                    })*
                }
            }

            fn take_from(bytes: &mut Bytes) -> Result<Self, PeerRequestError> {
                match bytes.try_get_u8()? {
                    $($tag => Ok(Self::$variant $(($(<$field_type>::take_from(bytes)?),+))?),)*
                    tag => Err(PeerRequestError::UnknownTag(tag)),
                }
            }
        }
    };
}

pub(super) use tagged_enum;
