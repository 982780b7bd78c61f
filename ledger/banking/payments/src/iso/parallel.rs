//! Parallel parsing of large messages: the file is split at item boundaries and the chunks are parsed
//! concurrently.
//!
//! Each chunk is parsed speculatively, assuming that it starts in the same state as the previous one: between
//! two items of the same block. The preceding chunk's result confirms or refutes that. If the assumption was
//! wrong or the chunk cannot be parsed, it is parsed again from the actual state, as a last resort by a
//! single thread to the end of the file.
//!
//! **Invariants.** Records and errors are identical to those of [`PaymentInitiationParser`], including their
//! locations. At most four chunks of one megabyte, and their records, are in memory.

use super::initiation::{PaymentInitiationParser, ResumeState};
use crate::item::{FileElement, ItemSource, PaymentFileFormat};
use crate::reason::FileError;
use crate::rules::PaymentFileRules;
use std::collections::VecDeque;
use std::io::{self, Cursor, Read};

/// The size of a chunk in bytes, before it is extended to the next item.
const CHUNK_BYTES: usize = 1 << 20;

/// The number of chunks parsed concurrently.
const CONCURRENT_CHUNKS: usize = 4;

/// The common suffix of the opening tags of items: the end of the name and the closing bracket.
const ITEM_TAG_SUFFIX: &[u8] = b"TxInf>";
const ITEM_ELEMENT_NAMES: [&[u8]; 2] = [b"CdtTrfTxInf", b"DrctDbtTxInf"];

/// Splits a file into chunks at item boundaries.
struct ChunkSplitter<R> {
    file: R,
    /// Bytes that were read but not yet returned in a chunk.
    leftover_bytes: Vec<u8>,
    chunk_bytes: usize,
    is_at_end: bool,
}

impl<R: Read> ChunkSplitter<R> {
    /// Returns the next chunk, or `None` at the end of the file.
    fn next_chunk(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut search_from = self.chunk_bytes;
        loop {
            if let Some(offset) = self.leftover_bytes.get(search_from..).and_then(find_item_start) {
                let remainder = self.leftover_bytes.split_off(search_from + offset);
                return Ok(Some(std::mem::replace(&mut self.leftover_bytes, remainder)));
            }
            // If there is no item boundary for a long stretch, leave the input to a single thread.
            if self.is_at_end || self.leftover_bytes.len() > self.chunk_bytes * CONCURRENT_CHUNKS {
                return Ok(Some(std::mem::take(&mut self.leftover_bytes)).filter(|rest| !rest.is_empty()));
            }
            search_from = search_from.max(self.leftover_bytes.len().saturating_sub(TAG_BYTES_MAX));
            let limit = u64::try_from(self.chunk_bytes).unwrap_or(u64::MAX);
            self.is_at_end = self.file.by_ref().take(limit).read_to_end(&mut self.leftover_bytes)? == 0;
        }
    }
}

/// The maximum length of an item tag to search for, including its prefix.
const TAG_BYTES_MAX: usize = 64;

/// Returns the offset of the first opening tag of an item.
fn find_item_start(bytes: &[u8]) -> Option<usize> {
    let mut from = 0;
    loop {
        let end = from
            + bytes
                .get(from..)?
                .windows(ITEM_TAG_SUFFIX.len())
                .position(|window| window == ITEM_TAG_SUFFIX)?;
        let name_end = end + ITEM_TAG_SUFFIX.len() - 1;
        let begin = bytes[..name_end].iter().rposition(|byte| *byte == b'<');
        if let Some(begin) = begin.filter(|begin| name_end - begin < TAG_BYTES_MAX) {
            let name = &bytes[begin + 1..name_end];
            let local = name.iter().position(|byte| *byte == b':').map_or(name, |colon| &name[colon + 1..]);
            if ITEM_ELEMENT_NAMES.contains(&local) {
                return Some(begin);
            }
        }
        from = name_end;
    }
}

/// The records of a chunk and the parser state at its end.
struct ParsedChunk {
    records: Vec<FileElement>,
    end: ChunkEnd,
}

enum ChunkEnd {
    BetweenItems(Box<ResumeState>),
    EndOfFile,
    /// The chunk could not be parsed from the assumed state.
    Failed,
}

fn parse_chunk<R: Read>(file: Result<PaymentInitiationParser<'_, R>, FileError>) -> ParsedChunk {
    let mut records = Vec::new();
    let Ok(mut file) = file else { return ParsedChunk { records, end: ChunkEnd::Failed } };
    loop {
        match file.next_element() {
            Ok(Some(record)) => records.push(record),
            Ok(None) => return ParsedChunk { records, end: ChunkEnd::EndOfFile },
            Err(_end_or_error) => {
                let end = file
                    .resume_state()
                    .map_or(ChunkEnd::Failed, |state| ChunkEnd::BetweenItems(Box::new(state)));
                return ParsedChunk { records, end };
            }
        }
    }
}

/// A parallel message parser. See the module documentation.
pub struct ParallelParser<'a, R> {
    rules: &'a PaymentFileRules,
    /// `None` once a single thread parses the remainder.
    splitter: Option<ChunkSplitter<R>>,
    /// Chunks whose records have not been emitted yet.
    pending_chunks: VecDeque<Vec<u8>>,
    /// The offset of the first pending chunk, and the number of items before it.
    offset: u64,
    items_before_offset: u64,
    resume_state: Box<ResumeState>,
    /// The number of chunks to parse concurrently.
    parallelism: usize,
    /// Whether other work is competing for the CPUs.
    is_cpu_contended: bool,
    parsed_elements: VecDeque<FileElement>,
    sequential_parser: Option<Box<dyn ItemSource + 'a>>,
    format: PaymentFileFormat,
}

impl<'a, R: Read + 'a> ParallelParser<'a, R> {
    /// Like [`PaymentInitiationParser::open`]. A small file is parsed on the caller's thread only.
    ///
    /// # Errors
    /// Same as for the single-threaded parser.
    pub fn open(file: R, rules: &'a PaymentFileRules) -> Result<Box<dyn ItemSource + 'a>, FileError> {
        Self::open_with_chunk_size(CHUNK_BYTES, file, rules)
    }

    fn open_with_chunk_size(
        chunk_bytes: usize,
        file: R,
        rules: &'a PaymentFileRules,
    ) -> Result<Box<dyn ItemSource + 'a>, FileError> {
        let mut splitter = ChunkSplitter { file, leftover_bytes: Vec::new(), chunk_bytes, is_at_end: false };
        let first = splitter.next_chunk().map_err(|error| read_error(0, &error))?.unwrap_or_default();
        let parse_sequentially = |first, splitter: ChunkSplitter<R>| {
            let file = Cursor::new(first).chain(Cursor::new(splitter.leftover_bytes)).chain(splitter.file);
            Ok(Box::new(PaymentInitiationParser::open(file, rules)?) as Box<dyn ItemSource + 'a>)
        };
        if splitter.leftover_bytes.is_empty() {
            return parse_sequentially(first, splitter);
        }
        let opened = PaymentInitiationParser::open(&first[..], rules);
        let format = opened.as_ref().map_or(PaymentFileFormat::CreditTransfer(9), ItemSource::format);
        let ParsedChunk { records, end: ChunkEnd::BetweenItems(resume_state) } = parse_chunk(opened) else {
            return parse_sequentially(first, splitter);
        };
        let mut chunks = Self {
            rules,
            splitter: Some(splitter),
            pending_chunks: VecDeque::new(),
            offset: 0,
            items_before_offset: 0,
            resume_state,
            parallelism: CONCURRENT_CHUNKS,
            is_cpu_contended: false,
            parsed_elements: VecDeque::new(),
            sequential_parser: None,
            format,
        };
        chunks.queue_parsed_records(first.len(), records);
        Ok(Box::new(chunks))
    }

    fn queue_parsed_records(&mut self, bytes: usize, records: Vec<FileElement>) {
        self.offset += u64::try_from(bytes).unwrap_or(0);
        let items = records.iter().filter(|record| matches!(record, FileElement::Item(_))).count();
        self.items_before_offset += u64::try_from(items).unwrap_or(0);
        self.parsed_elements.extend(records);
    }

    /// Parses the next chunks.
    fn parse_next_chunks(&mut self) -> Result<(), FileError> {
        let Some(splitter) = &mut self.splitter else { return Ok(()) };
        if self.is_cpu_contended {
            self.parallelism = 1;
        }
        while self.pending_chunks.len() < self.parallelism {
            let Some(chunk) = splitter.next_chunk().map_err(|error| read_error(self.offset, &error))? else {
                break;
            };
            self.pending_chunks.push_back(chunk);
        }
        let is_last = splitter.is_at_end && splitter.leftover_bytes.is_empty();
        let (rules, state) = (self.rules, &self.resume_state);
        let read = |chunk: &[u8]| {
            parse_chunk(PaymentInitiationParser::resume((chunk, 0), rules, (**state).clone(), 0))
        };
        let parsed: Vec<ParsedChunk> = std::thread::scope(|scope| {
            let chunks = self.pending_chunks.iter().take(self.parallelism);
            let handles: Vec<_> = chunks.map(|chunk| scope.spawn(|| read(chunk))).collect();
            handles.into_iter().map(|reader| reader.join().expect("a parser thread panicked")).collect()
        });
        let mut is_as_expected = true;
        for (index, ParsedChunk { records, end }) in parsed.into_iter().enumerate() {
            let is_final_chunk = is_last && self.pending_chunks.len() == 1;
            match end {
                ChunkEnd::BetweenItems(state) => {
                    is_as_expected = state == self.resume_state;
                    self.resume_state = state;
                }
                ChunkEnd::EndOfFile if is_final_chunk => self.splitter = None,
                ChunkEnd::EndOfFile | ChunkEnd::Failed if index == 0 => return self.resume_sequentially(),
                ChunkEnd::EndOfFile | ChunkEnd::Failed => break,
            }
            let bytes = self.pending_chunks.pop_front().map_or(0, |chunk| chunk.len());
            self.queue_parsed_records(bytes, records);
            if !is_as_expected {
                break;
            }
        }
        self.parallelism = if is_as_expected { CONCURRENT_CHUNKS.min(self.parallelism * 2) } else { 1 };
        if self.pending_chunks.is_empty() && is_last && self.splitter.is_some() {
            // The file is truncated between two items; the sequential parser reports that error.
            return self.resume_sequentially();
        }
        Ok(())
    }

    fn resume_sequentially(&mut self) -> Result<(), FileError> {
        let Some(splitter) = self.splitter.take() else { return Ok(()) };
        let mut read: Vec<u8> = self.pending_chunks.drain(..).flatten().collect();
        read.extend_from_slice(&splitter.leftover_bytes);
        let file = Cursor::new(read).chain(splitter.file);
        let state = (*self.resume_state).clone();
        self.sequential_parser = Some(Box::new(PaymentInitiationParser::resume(
            (file, self.offset),
            self.rules,
            state,
            self.items_before_offset,
        )?));
        Ok(())
    }
}

fn read_error(offset: u64, error: &io::Error) -> FileError {
    FileError::malformed(format!("byte {offset}"), error.to_string())
}

impl<'a, R: Read + 'a> ItemSource for ParallelParser<'a, R> {
    fn next_element(&mut self) -> Result<Option<FileElement>, FileError> {
        loop {
            if let Some(record) = self.parsed_elements.pop_front() {
                return Ok(Some(record));
            }
            if let Some(sequential) = &mut self.sequential_parser {
                return sequential.next_element();
            }
            if self.splitter.is_none() {
                return Ok(None);
            }
            self.parse_next_chunks()?;
        }
    }

    fn format(&self) -> PaymentFileFormat {
        self.format
    }

    fn set_cpu_contended(&mut self, is_contended: bool) {
        self.is_cpu_contended = is_contended;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::fmt::Write as _;

    /// Builds a message whose blocks have the given numbers of items.
    fn sample_message(blocks: &[usize]) -> String {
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

    /// Collects all records and the final error, if any.
    fn collect_records<'a>(
        source: Result<Box<dyn ItemSource + 'a>, FileError>,
    ) -> (Vec<FileElement>, Option<FileError>) {
        let mut records = Vec::new();
        let mut source = match source {
            Ok(source) => source,
            Err(error) => return (records, Some(error)),
        };
        loop {
            match source.next_element() {
                Ok(Some(record)) => records.push(record),
                Ok(None) => return (records, None),
                Err(error) => return (records, Some(error)),
            }
        }
    }

    fn open_sequential<'a>(
        bytes: &'a [u8],
        rules: &'a PaymentFileRules,
    ) -> Result<Box<dyn ItemSource + 'a>, FileError> {
        Ok(Box::new(PaymentInitiationParser::open(bytes, rules)?))
    }

    #[test]
    fn generated_message_is_valid() {
        let (text, rules) = (sample_message(&[3, 1, 2]), PaymentFileRules::default());
        let (records, error) = collect_records(open_sequential(text.as_bytes(), &rules));
        assert_eq!((records.len(), error), (1 + 3 + 6, None));
    }

    const CHUNK_BOUNDARY_TEST_SNIPPETS: [&str; 8] = [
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
        /// Parallel and sequential parsing agree for any chunk size and any malformed input.
        #[test]
        fn parallel_parser_matches_sequential_parser(
            blocks in proptest::collection::vec(1_usize..40, 1..4),
            chunk_bytes in 60_usize..3_000,
            hazards in proptest::collection::vec((any::<prop::sample::Index>(), 0..CHUNK_BOUNDARY_TEST_SNIPPETS.len()), 0..3),
            end in proptest::option::of(any::<prop::sample::Index>()),
        ) {
            let mut text = sample_message(&blocks);
            for (index, hazard) in hazards {
                let tags: Vec<usize> = text.match_indices('<').map(|(index, _)| index).collect();
                text.insert_str(tags[index.index(tags.len())], CHUNK_BOUNDARY_TEST_SNIPPETS[hazard]);
            }
            if let Some(end) = end {
                text.truncate(end.index(text.len()));
            }
            let rules = PaymentFileRules::default();
            let sequential = collect_records(open_sequential(text.as_bytes(), &rules));
            let parallel = collect_records(ParallelParser::open_with_chunk_size(chunk_bytes, text.as_bytes(), &rules));
            prop_assert_eq!(parallel, sequential);
        }
    }
}
