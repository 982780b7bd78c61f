//! Large messages are read by several threads: a file is cut before some of its items, and the portions are read beside each
//! other.
//!
//! The reader of a portion takes for granted that it begins where the one before began: between two items of the same block.
//! What comes before it tells whether that was so; where it was not, or the portion cannot be read, it is read again from what
//! is known then, in the end by one thread to the end of the file.
//!
//! **Invariants.** The pieces and the faults are those of [`InitiationFile`], with the same places. No more than four
//! portions of a megabyte are in memory, and their pieces.

use super::initiation::{Between, InitiationFile};
use crate::item::{FilePiece, Format, ItemSource};
use crate::reason::FileFault;
use crate::rules::Rules;
use std::collections::VecDeque;
use std::io::{self, Cursor, Read};

/// Bytes of a portion, and up to the next item.
const PORTION_BYTES: usize = 1 << 20;

/// So many portions are read at once.
const READERS: usize = 4;

/// How an opening tag of an item ends, and how its name does.
const TAG_END: &[u8] = b"TxInf>";
const ITEM_NAMES: [&[u8]; 2] = [b"CdtTrfTxInf", b"DrctDbtTxInf"];

/// A file that is cut before items.
struct Cutter<R> {
    file: R,
    /// Read and not cut off.
    rest: Vec<u8>,
    portion_bytes: usize,
    is_at_end: bool,
}

impl<R: Read> Cutter<R> {
    /// The next portion; nothing at the end of the file.
    fn cut(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut looked_at = self.portion_bytes;
        loop {
            if let Some(place) = self.rest.get(looked_at..).and_then(item_in) {
                let later = self.rest.split_off(looked_at + place);
                return Ok(Some(std::mem::replace(&mut self.rest, later)));
            }
            // Where nothing can be cut for long, one thread is to read it.
            if self.is_at_end || self.rest.len() > self.portion_bytes * READERS {
                return Ok(Some(std::mem::take(&mut self.rest)).filter(|rest| !rest.is_empty()));
            }
            looked_at = looked_at.max(self.rest.len().saturating_sub(TAG_BYTES_MAX));
            let wanted = u64::try_from(self.portion_bytes).unwrap_or(u64::MAX);
            self.is_at_end = self.file.by_ref().take(wanted).read_to_end(&mut self.rest)? == 0;
        }
    }
}

/// The longest tag of an item that is looked for, its prefix included.
const TAG_BYTES_MAX: usize = 64;

/// Where the first item opens.
fn item_in(bytes: &[u8]) -> Option<usize> {
    let mut from = 0;
    loop {
        let end = from + bytes.get(from..)?.windows(TAG_END.len()).position(|window| window == TAG_END)?;
        let name_end = end + TAG_END.len() - 1;
        let begin = bytes[..name_end].iter().rposition(|byte| *byte == b'<');
        if let Some(begin) = begin.filter(|begin| name_end - begin < TAG_BYTES_MAX) {
            let name = &bytes[begin + 1..name_end];
            let local = name.iter().position(|byte| *byte == b':').map_or(name, |colon| &name[colon + 1..]);
            if ITEM_NAMES.contains(&local) {
                return Some(begin);
            }
        }
        from = name_end;
    }
}

/// What a portion holds, and where its reader stood at its end.
struct PortionRead {
    pieces: Vec<FilePiece>,
    end: PortionEnd,
}

enum PortionEnd {
    Between(Box<Between>),
    File,
    /// It cannot be read so.
    Broken,
}

fn read<R: Read>(file: Result<InitiationFile<'_, R>, FileFault>) -> PortionRead {
    let mut pieces = Vec::new();
    let Ok(mut file) = file else { return PortionRead { pieces, end: PortionEnd::Broken } };
    loop {
        match file.next_piece() {
            Ok(Some(piece)) => pieces.push(piece),
            Ok(None) => return PortionRead { pieces, end: PortionEnd::File },
            Err(_end_or_fault) => {
                let end = file
                    .stands_between()
                    .map_or(PortionEnd::Broken, |between| PortionEnd::Between(Box::new(between)));
                return PortionRead { pieces, end };
            }
        }
    }
}

/// See the module's words.
pub struct Portions<'a, R> {
    rules: &'a Rules,
    /// Nothing once one thread reads what is left.
    cutter: Option<Cutter<R>>,
    /// Portions that are not told yet.
    cut_off: VecDeque<Vec<u8>>,
    /// Where the first of them begins, and how many items are before it.
    at: u64,
    items: u64,
    between: Box<Between>,
    /// How many are read at once.
    width: usize,
    /// Others need the processors too.
    is_shared: bool,
    ready: VecDeque<FilePiece>,
    alone: Option<Box<dyn ItemSource + 'a>>,
    format: Format,
}

impl<'a, R: Read + 'a> Portions<'a, R> {
    /// As [`InitiationFile::open`]; a small file is read by the caller's thread alone.
    ///
    /// # Errors
    /// As there.
    pub fn open(file: R, rules: &'a Rules) -> Result<Box<dyn ItemSource + 'a>, FileFault> {
        Self::open_by(PORTION_BYTES, file, rules)
    }

    fn open_by(
        portion_bytes: usize,
        file: R,
        rules: &'a Rules,
    ) -> Result<Box<dyn ItemSource + 'a>, FileFault> {
        let mut cutter = Cutter { file, rest: Vec::new(), portion_bytes, is_at_end: false };
        let first = cutter.cut().map_err(|error| unreadable(0, &error))?.unwrap_or_default();
        let whole = |first, cutter: Cutter<R>| {
            let file = Cursor::new(first).chain(Cursor::new(cutter.rest)).chain(cutter.file);
            Ok(Box::new(InitiationFile::open(file, rules)?) as Box<dyn ItemSource + 'a>)
        };
        if cutter.rest.is_empty() {
            return whole(first, cutter);
        }
        let opened = InitiationFile::open(&first[..], rules);
        let format = opened.as_ref().map_or(Format::CreditTransfer(9), ItemSource::format);
        let PortionRead { pieces, end: PortionEnd::Between(between) } = read(opened) else {
            return whole(first, cutter);
        };
        let mut portions = Self {
            rules,
            cutter: Some(cutter),
            cut_off: VecDeque::new(),
            at: 0,
            items: 0,
            between,
            width: READERS,
            is_shared: false,
            ready: VecDeque::new(),
            alone: None,
            format,
        };
        portions.tell(first.len(), pieces);
        Ok(Box::new(portions))
    }

    fn tell(&mut self, bytes: usize, pieces: Vec<FilePiece>) {
        self.at += u64::try_from(bytes).unwrap_or(0);
        let items = pieces.iter().filter(|piece| matches!(piece, FilePiece::Item(_))).count();
        self.items += u64::try_from(items).unwrap_or(0);
        self.ready.extend(pieces);
    }

    /// Reads the next portions.
    fn read_on(&mut self) -> Result<(), FileFault> {
        let Some(cutter) = &mut self.cutter else { return Ok(()) };
        if self.is_shared {
            self.width = 1;
        }
        while self.cut_off.len() < self.width {
            let Some(portion) = cutter.cut().map_err(|error| unreadable(self.at, &error))? else { break };
            self.cut_off.push_back(portion);
        }
        let is_last = cutter.is_at_end && cutter.rest.is_empty();
        let (rules, between) = (self.rules, &self.between);
        let read = |portion: &[u8]| read(InitiationFile::go_on((portion, 0), rules, (**between).clone(), 0));
        let told: Vec<PortionRead> = std::thread::scope(|scope| {
            let portions = self.cut_off.iter().take(self.width);
            let reading: Vec<_> = portions.map(|portion| scope.spawn(|| read(portion))).collect();
            reading.into_iter().map(|reader| reader.join().expect("a reader does not panic")).collect()
        });
        let mut is_as_expected = true;
        for (place, PortionRead { pieces, end }) in told.into_iter().enumerate() {
            let is_end_of_all = is_last && self.cut_off.len() == 1;
            match end {
                PortionEnd::Between(between) => {
                    is_as_expected = between == self.between;
                    self.between = between;
                }
                PortionEnd::File if is_end_of_all => self.cutter = None,
                PortionEnd::File | PortionEnd::Broken if place == 0 => return self.go_on_alone(),
                PortionEnd::File | PortionEnd::Broken => break,
            }
            let bytes = self.cut_off.pop_front().map_or(0, |portion| portion.len());
            self.tell(bytes, pieces);
            if !is_as_expected {
                break;
            }
        }
        self.width = if is_as_expected { READERS.min(self.width * 2) } else { 1 };
        if self.cut_off.is_empty() && is_last && self.cutter.is_some() {
            // Cut off between two items: it is told so.
            return self.go_on_alone();
        }
        Ok(())
    }

    fn go_on_alone(&mut self) -> Result<(), FileFault> {
        let Some(cutter) = self.cutter.take() else { return Ok(()) };
        let mut read: Vec<u8> = self.cut_off.drain(..).flatten().collect();
        read.extend_from_slice(&cutter.rest);
        let file = Cursor::new(read).chain(cutter.file);
        let between = (*self.between).clone();
        self.alone = Some(Box::new(InitiationFile::go_on((file, self.at), self.rules, between, self.items)?));
        Ok(())
    }
}

fn unreadable(at: u64, error: &io::Error) -> FileFault {
    FileFault::format(format!("byte {at}"), error.to_string())
}

impl<'a, R: Read + 'a> ItemSource for Portions<'a, R> {
    fn next_piece(&mut self) -> Result<Option<FilePiece>, FileFault> {
        loop {
            if let Some(piece) = self.ready.pop_front() {
                return Ok(Some(piece));
            }
            if let Some(alone) = &mut self.alone {
                return alone.next_piece();
            }
            if self.cutter.is_none() {
                return Ok(None);
            }
            self.read_on()?;
        }
    }

    fn format(&self) -> Format {
        self.format
    }

    fn share(&mut self, is_shared: bool) {
        self.is_shared = is_shared;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::fmt::Write as _;

    /// Blocks of so many items.
    fn message(blocks: &[usize]) -> String {
        let mut text = String::from(
            "<?xml version=\"1.0\"?>\n<p:Document xmlns:p=\"urn:iso:std:iso:20022:tech:xsd:pain.001.001.09\">\
             <p:CstmrCdtTrfInitn><p:GrpHdr><p:MsgId>M</p:MsgId><p:CreDtTm>2026-03-02T08:00:00</p:CreDtTm>\
             <p:NbOfTxs>1</p:NbOfTxs><p:InitgPty><p:Nm>N</p:Nm></p:InitgPty></p:GrpHdr>",
        );
        for (block, items) in blocks.iter().enumerate() {
            write!(
                text,
                "<p:PmtInf><p:PmtInfId>B{block}</p:PmtInfId><p:PmtMtd>TRF</p:PmtMtd><p:ReqdExctnDt><p:Dt>2026-03-02</p:Dt>\
                 </p:ReqdExctnDt><p:Dbtr/><p:DbtrAcct><p:Id><p:Othr><p:Id>7</p:Id></p:Othr></p:Id></p:DbtrAcct><p:DbtrAgt/>"
            )
            .unwrap();
            for item in 0..*items {
                write!(
                    text,
                    "\n  <p:CdtTrfTxInf><p:PmtId><p:EndToEndId>E{block}-{item}</p:EndToEndId></p:PmtId><p:Amt>\
                     <p:InstdAmt Ccy=\"CNY\">{item}.50</p:InstdAmt></p:Amt><p:CdtrAcct><p:Id><p:Othr><p:Id>{item}</p:Id>\
                     </p:Othr></p:Id></p:CdtrAcct></p:CdtTrfTxInf>"
                )
                .unwrap();
            }
            text.push_str("</p:PmtInf>");
        }
        text + "</p:CstmrCdtTrfInitn></p:Document>\n"
    }

    /// All pieces, and the fault at the end.
    fn all<'a>(source: Result<Box<dyn ItemSource + 'a>, FileFault>) -> (Vec<FilePiece>, Option<FileFault>) {
        let mut pieces = Vec::new();
        let mut source = match source {
            Ok(source) => source,
            Err(fault) => return (pieces, Some(fault)),
        };
        loop {
            match source.next_piece() {
                Ok(Some(piece)) => pieces.push(piece),
                Ok(None) => return (pieces, None),
                Err(fault) => return (pieces, Some(fault)),
            }
        }
    }

    fn by_one<'a>(bytes: &'a [u8], rules: &'a Rules) -> Result<Box<dyn ItemSource + 'a>, FileFault> {
        Ok(Box::new(InitiationFile::open(bytes, rules)?))
    }

    #[test]
    fn a_message_is_whole() {
        let (text, rules) = (message(&[3, 1, 2]), Rules::default());
        let (pieces, fault) = all(by_one(text.as_bytes(), &rules));
        assert_eq!((pieces.len(), fault), (1 + 3 + 6, None));
    }

    const HAZARDS: [&str; 8] = [
        "<!-- <p:CdtTrfTxInf> -->",
        "<![CDATA[<p:CdtTrfTxInf>]]>",
        "<p:CdtTrfTxInf>",
        "</p:PmtInf>",
        "<!--",
        "text",
        "&amp;",
        "<p:Document/>",
    ];

    proptest! {
        /// However it is cut, and whatever is wrong with it.
        #[test]
        fn many_readers_read_what_one_does(
            blocks in proptest::collection::vec(1_usize..40, 1..4),
            portion_bytes in 60_usize..3_000,
            hazards in proptest::collection::vec((any::<prop::sample::Index>(), 0..HAZARDS.len()), 0..3),
            end in proptest::option::of(any::<prop::sample::Index>()),
        ) {
            let mut text = message(&blocks);
            for (place, hazard) in hazards {
                let tags: Vec<usize> = text.match_indices('<').map(|(place, _)| place).collect();
                text.insert_str(tags[place.index(tags.len())], HAZARDS[hazard]);
            }
            if let Some(end) = end {
                text.truncate(end.index(text.len()));
            }
            let rules = Rules::default();
            let one = all(by_one(text.as_bytes(), &rules));
            let many = all(Portions::open_by(portion_bytes, text.as_bytes(), &rules));
            prop_assert_eq!(many, one);
        }
    }
}
