//! What a file says, as its first reading found it, in a compact form for the readings that follow: the run, and reports.
//!
//! Behind the number of its format, pieces stand in frames of some [`FRAME_BYTES`], each behind its length and a crc32c; the last frame
//! holds the end. The
//! extract is a shortcut and nothing more: where a frame is missing or does not hold, the file itself is read on from the
//! very piece that came last, so the extract need not be durable. What payers wrote is not in it, but in [`crate::texts`].

use crate::format;
use crate::frame::{Frame, Rest};
use crate::item::{FilePiece, Format, ItemSource};
use crate::reason::{FileFault, Reason};
use crate::texts::Recording;
use std::io::{Read, Write};

/// A frame goes when it has so many bytes.
const FRAME_BYTES: usize = 64 << 10;

/// No frame is longer: the last piece in it may be a long one.
const FRAME_BYTES_MAX: usize = 1 << 20;

/// A source that writes down what it reads on the way.
pub(crate) struct Extracting<S, W: Write> {
    source: S,
    out: W,
    texts: Recording<W>,
    frame: Vec<u8>,
    /// Something could not be written: what is there ends before its end.
    is_broken: bool,
}

impl<S: ItemSource, W: Write> Extracting<S, W> {
    pub(crate) fn new(source: S, mut out: W, texts: W) -> Self {
        let texts = Recording::new(texts);
        let is_broken = out.write_all(&format::EXTRACT.head()).is_err();
        Self { source, out, texts, frame: Vec::with_capacity(FRAME_BYTES * 2), is_broken }
    }

    /// Makes sure that what payers wrote is written down.
    pub(crate) fn finish(self) -> std::io::Result<()> {
        self.texts.finish()
    }

    fn send(&mut self) {
        let length = u32::try_from(self.frame.len()).unwrap_or(u32::MAX).to_le_bytes();
        let sum = crc32c::crc32c(&self.frame).to_le_bytes();
        let parts = [&length[..], &sum, &self.frame];
        self.is_broken = parts.into_iter().any(|part| self.out.write_all(part).is_err());
        self.frame.clear();
    }
}

impl<S: ItemSource, W: Write> ItemSource for Extracting<S, W> {
    fn next_piece(&mut self) -> Result<Option<FilePiece>, FileFault> {
        let piece = self.source.next_piece()?;
        if let Some(piece) = &piece {
            let unwritten = |error: std::io::Error| FileFault::of(Reason::Narrative, "", error.to_string());
            self.texts.piece(piece, self.source.format()).map_err(unwritten)?;
        }
        if !self.is_broken {
            Frame(&mut self.frame).piece(piece.as_ref(), self.source.format());
            if piece.is_none() || self.frame.len() >= FRAME_BYTES {
                self.send();
            }
        }
        Ok(piece)
    }

    fn format(&self) -> Format {
        self.source.format()
    }
}

/// A source that reads an extract, and where that ends before its end the file.
pub(crate) struct Extract<'a, R> {
    reader: R,
    frame: Vec<u8>,
    /// Where the next piece begins.
    place: usize,
    format: Format,
    /// Whether its beginning was read.
    has_begun: bool,
    /// Pieces that were read.
    count: u64,
    open: Box<dyn Fn() -> Result<Box<dyn ItemSource + 'a>, FileFault> + 'a>,
    /// The file, once it is read instead.
    file: Option<Box<dyn ItemSource + 'a>>,
}

#[allow(clippy::option_option, reason = "the outer one is 'it does not hold', the inner one what is there")]
impl<'a, R: Read> Extract<'a, R> {
    /// `open` opens the file itself.
    pub(crate) fn new(
        reader: R,
        open: impl Fn() -> Result<Box<dyn ItemSource + 'a>, FileFault> + 'a,
    ) -> Self {
        let open = Box::new(open);
        let (frame, format) = (Vec::new(), Format::Csv);
        Self { reader, frame, place: 0, format, has_begun: false, count: 0, open, file: None }
    }

    /// The next piece, or at the end nothing; outside nothing where the extract does not hold.
    fn read(&mut self) -> Option<Option<FilePiece>> {
        if self.place == self.frame.len() {
            let mut head = [0; 8];
            self.reader.read_exact(&mut head).ok()?;
            if !std::mem::replace(&mut self.has_begun, true) && format::EXTRACT.begins(head) {
                self.reader.read_exact(&mut head).ok()?;
                if !format::EXTRACT.is_known(head) {
                    return None;
                }
                self.reader.read_exact(&mut head).ok()?;
            }
            let (length, sum) = head.split_at(4);
            let length = usize::try_from(u32::from_le_bytes(length.try_into().ok()?)).ok()?;
            if length == 0 || length > FRAME_BYTES_MAX {
                return None;
            }
            self.frame.resize(length, 0);
            self.reader.read_exact(&mut self.frame).ok()?;
            if crc32c::crc32c(&self.frame).to_le_bytes() != *sum {
                return None;
            }
            self.place = 0;
        }
        let mut rest = Rest(self.frame.get(self.place..)?);
        let piece = rest.piece(&mut self.format)?;
        self.place = self.frame.len() - rest.0.len();
        Some(piece)
    }

    /// Opens the file and passes over what was read already.
    fn fall_back(&mut self) -> Result<Box<dyn ItemSource + 'a>, FileFault> {
        let mut file = (self.open)()?;
        for _ in 0..self.count {
            file.next_piece()?;
        }
        Ok(file)
    }
}

impl<R: Read> ItemSource for Extract<'_, R> {
    fn next_piece(&mut self) -> Result<Option<FilePiece>, FileFault> {
        if self.file.is_none() {
            if let Some(piece) = self.read() {
                self.count += 1;
                return Ok(piece);
            }
            self.file = Some(self.fall_back()?);
        }
        self.file.as_mut().map_or(Ok(None), ItemSource::next_piece)
    }

    fn format(&self) -> Format {
        self.file.as_ref().map_or(self.format, ItemSource::format)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::open::open;
    use crate::rules::Rules;

    const FILE: &str = "id,act,debit_account,credit_account,loan_id,amount,currency,on,periods,daily_rate,first_due_on\n\
                        a,transfer,1,2,,10.50,CNY,,,,\n\
                        b,disburse,,0xffffffffffffffffffffffffffffffff,7,1.00,JPY,2026-03-02,12,0.05,2026-04-01\n\
                        c,repay,3,,7,due,CNY,1969-12-31,,,\n\
                        d,shoe,,,,x,CNY,,,,\n\
                        e,transfer,1,2,,1.255,CNY,,,,\n";

    fn all(mut source: impl ItemSource) -> Vec<FilePiece> {
        std::iter::from_fn(|| source.next_piece().unwrap()).collect()
    }

    #[test]
    fn an_extract_says_what_the_file_says_wherever_it_breaks() {
        let rules = Rules::default();
        let reopen = || open(FILE.as_bytes(), &rules);
        let (mut bytes, mut texts) = (Vec::new(), Vec::new());
        let mut extracting = Extracting::new(reopen().unwrap(), &mut bytes, &mut texts);
        let told: Vec<FilePiece> = std::iter::from_fn(|| extracting.next_piece().unwrap()).collect();
        extracting.finish().unwrap();
        assert_eq!(told.len(), 7);
        let unread = || -> Result<Box<dyn ItemSource>, FileFault> { panic!("a whole extract needs no file") };
        assert_eq!(all(Extract::new(bytes.as_slice(), unread)), told);
        let of_first_release = &bytes[format::HEAD_BYTES..];
        assert_eq!(all(Extract::new(of_first_release, unread)), told);
        for end in 0..bytes.len() {
            assert_eq!(all(Extract::new(&bytes[..end], reopen)), told, "cut off at {end}");
        }
        for place in 0..bytes.len() {
            let mut broken = bytes.clone();
            broken[place] ^= 0x10;
            assert_eq!(all(Extract::new(broken.as_slice(), reopen)), told, "broken at {place}");
        }
    }

    #[test]
    fn a_file_is_read_on_where_a_later_frame_is_missing() {
        let rules = Rules::default();
        let file = (0..3_000)
            .fold("id,act,debit_account,credit_account,amount,currency\n".to_owned(), |file, item| {
                file + &format!("T-{item},transfer,1,2,0.01,CNY\n")
            });
        let reopen = || open(file.as_bytes(), &rules);
        let (mut bytes, mut texts) = (Vec::new(), Vec::new());
        let told = all(Extracting::new(reopen().unwrap(), &mut bytes, &mut texts));
        assert!(bytes.len() > FRAME_BYTES && told.len() == 3_002);
        assert_eq!(all(Extract::new(&bytes[..bytes.len() - 9], reopen)), told);
    }
}
