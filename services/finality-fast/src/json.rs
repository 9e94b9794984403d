//! Reads and writes the subset of JSON that common events and state items use.
//!
//! A text is never unescaped. The reader accepts only the escapes that the canonical encoder writes, so a text can be
//! copied to an entry unchanged.

use std::cmp::Ordering;

/// An unknown time.
pub const NO_TIME: i64 = i64::MIN;

const MAX_DEPTH: usize = 32;

#[derive(Clone)]
pub struct Reader<'a> {
    source: &'a str,
    at: usize,
}

impl<'a> Reader<'a> {
    pub fn new(source: &'a str) -> Self {
        Self { source, at: 0 }
    }

    #[inline(always)]
    fn peek(&mut self) -> Option<u8> {
        loop {
            match *self.source.as_bytes().get(self.at)? {
                b' ' | b'\t' | b'\r' | b'\n' => self.at += 1,
                byte => return Some(byte),
            }
        }
    }

    /// The place at which the next value begins.
    pub fn place(&mut self) -> Option<usize> {
        self.peek().map(|_| self.at)
    }

    /// The number of bytes that have been read.
    pub fn consumed(&self) -> usize {
        self.at
    }

    pub fn is_at_end(&mut self) -> bool {
        self.peek().is_none()
    }

    #[inline(always)]
    fn is_next(&self, word: &str) -> bool {
        self.source.as_bytes()[self.at..].starts_with(word.as_bytes())
    }

    /// Consumes `word` if it comes next.
    #[inline(always)]
    pub fn skip(&mut self, word: &str) -> bool {
        let found = self.is_next(word) || (self.peek().is_some() && self.is_next(word));
        self.at += if found { word.len() } else { 0 };
        found
    }

    #[inline(always)]
    pub fn expect(&mut self, word: &str) -> Option<&mut Self> {
        self.skip(word).then_some(self)
    }

    /// The next element of a list, after its comma.
    #[inline(always)]
    pub fn next(&mut self) -> Option<&mut Self> {
        self.expect(",")
    }

    /// A string, still escaped.
    #[inline(always)]
    pub fn text(&mut self) -> Option<&'a str> {
        self.expect("\"")?;
        let start = self.at;
        self.at += plain_length(&self.source.as_bytes()[start..]);
        if self.source.as_bytes().get(self.at) != Some(&b'"') {
            self.pass_escapes()?;
        }
        self.at += 1;
        Some(&self.source[start..self.at - 1])
    }

    /// Moves to the closing quote of a string.
    #[cold]
    fn pass_escapes(&mut self) -> Option<()> {
        let bytes = self.source.as_bytes();
        loop {
            self.at += plain_length(&bytes[self.at..]);
            self.at += match bytes[self.at..] {
                [b'"', ..] => return Some(()),
                [b'\\', b'"' | b'\\' | b'b' | b'f' | b'n' | b'r' | b't', ..] => 2,
                [b'\\', b'u', b'0', b'0', b'0', b'0'..=b'7' | b'b' | b'e' | b'f', ..] => 6,
                [b'\\', b'u', b'0', b'0', b'1', b'0'..=b'9' | b'a'..=b'f', ..] => 6,
                _ => return None,
            };
        }
    }

    pub fn is_at_text(&mut self) -> bool {
        self.peek() == Some(b'"')
    }

    /// The digits, signs and points that come next. The caller checks that they are a number.
    pub fn bare_number(&mut self) -> Option<&'a str> {
        self.peek()?;
        let rest = &self.source[self.at..];
        let length = rest.bytes().position(|byte| !matches!(byte, b'-' | b'.' | b'0'..=b'9'))?;
        self.at += length;
        Some(&rest[..length])
    }

    /// A whole number that is not in quotes.
    pub fn integer(&mut self) -> Option<i64> {
        self.peek()?;
        let rest = &self.source[self.at..];
        let length = rest.bytes().position(|byte| byte != b'-' && !byte.is_ascii_digit())?;
        self.at += length;
        decimal(&rest[..length])?.try_into().ok()
    }

    /// A whole number in quotes.
    pub fn number(&mut self) -> Option<i128> {
        decimal(self.text()?)
    }

    /// A time in quotes, which may be empty.
    pub fn time(&mut self) -> Option<i64> {
        match self.text()? {
            "" => Some(NO_TIME),
            text => decimal(text)?.try_into().ok().filter(|&time| time != NO_TIME),
        }
    }

    /// Checks the next value, and moves past it.
    #[inline(always)]
    pub fn pass(&mut self) -> Option<()> {
        self.pass_within(MAX_DEPTH)
    }

    fn pass_within(&mut self, levels: usize) -> Option<()> {
        let inner = levels.checked_sub(1)?;
        match self.peek()? {
            b'"' => self.text().map(drop),
            b'[' => self.each(LIST, |reader| reader.pass_within(inner)),
            b'{' => self.each(OBJECT, |reader| {
                reader.text()?;
                reader.expect(":")?.pass_within(inner)
            }),
            b't' | b'f' | b'n' => ["true", "false", "null"].iter().any(|word| self.skip(word)).then_some(()),
            _ => self.integer().map(drop),
        }
    }

    /// Calls `each` at every element of a list or member of an object.
    #[inline(always)]
    pub fn each(&mut self, brackets: [&str; 2], mut each: impl FnMut(&mut Self) -> Option<()>) -> Option<()> {
        if self.expect(brackets[0])?.skip(brackets[1]) {
            return Some(());
        }
        loop {
            each(self)?;
            if !self.skip(",") {
                return self.expect(brackets[1]).map(drop);
            }
        }
    }
}

/// The number of bytes before the first quote, backslash or control character. It tests sixteen bytes at a time.
#[cfg(target_arch = "x86_64")]
#[inline(always)]
pub fn plain_length(bytes: &[u8]) -> usize {
    use std::arch::x86_64::*;
    let mut at = 0;
    while let Some(chunk) = bytes[at..].first_chunk::<16>() {
        // SAFETY: every x86-64 processor has these instructions, and the load reads only `chunk`.
        let found = unsafe {
            let chunk = _mm_loadu_si128(chunk.as_ptr().cast());
            let equal_to = |byte: u8| _mm_cmpeq_epi8(chunk, _mm_set1_epi8(byte as i8));
            let controls = _mm_cmpeq_epi8(chunk, _mm_min_epu8(chunk, _mm_set1_epi8(0x1f)));
            _mm_movemask_epi8(_mm_or_si128(controls, _mm_or_si128(equal_to(b'"'), equal_to(b'\\'))))
        };
        if found != 0 {
            return at + found.trailing_zeros() as usize;
        }
        at += 16;
    }
    at + plain_length_portably(&bytes[at..])
}

#[cfg(not(target_arch = "x86_64"))]
pub use plain_length_portably as plain_length;

/// The same for any processor. It tests eight bytes at a time.
pub fn plain_length_portably(bytes: &[u8]) -> usize {
    const ONES: u64 = u64::MAX / 255;
    let below = |word: u64, limit: u64| word.wrapping_sub(ONES * limit) & !word & (ONES * 0x80);
    let (words, rest) = bytes.as_chunks::<8>();
    for (number, word) in words.iter().map(|word| u64::from_le_bytes(*word)).enumerate() {
        let found = below(word, 0x20) | below(word ^ (ONES * 0x22), 1) | below(word ^ (ONES * 0x5c), 1);
        if found != 0 {
            return 8 * number + found.trailing_zeros() as usize / 8;
        }
    }
    8 * words.len() + rest.iter().take_while(|&&byte| byte >= 0x20 && byte != b'"' && byte != b'\\').count()
}

pub const LIST: [&str; 2] = ["[", "]"];
pub const OBJECT: [&str; 2] = ["{", "}"];

/// A whole number in its one decimal form.
pub fn decimal(text: &str) -> Option<i128> {
    let digits = text.strip_prefix('-').unwrap_or(text).as_bytes();
    if digits.is_empty() || digits.len() > 38 || (digits[0] == b'0' && text.len() > 1) {
        return None;
    }
    let (head, tail) = digits.split_at(digits.len().saturating_sub(16));
    let (highest, middle) = head.split_at(head.len().saturating_sub(16));
    let mut size = i128::from(value_of(tail)?);
    if !head.is_empty() {
        size += (i128::from(value_of(highest)?) * 10i128.pow(16) + i128::from(value_of(middle)?)) * 10i128.pow(16);
    }
    Some(if digits.len() < text.len() { -size } else { size })
}

/// The value of up to sixteen digits. It converts eight at a time, by joining neighbours into ever larger numbers.
#[inline(always)]
fn value_of(digits: &[u8]) -> Option<u64> {
    const ONES: u64 = u64::MAX / 255;
    let (first, words) = digits.as_rchunks::<8>();
    let mut value = 0;
    for byte in first {
        value = 10 * value + u64::from(byte.is_ascii_digit().then(|| byte - b'0')?);
    }
    for word in words {
        let singles = u64::from_be_bytes(*word) ^ (ONES * u64::from(b'0'));
        if (singles | singles.wrapping_add(ONES * 6)) & (ONES * 0xf0) != 0 {
            return None;
        }
        let pairs = (singles >> 8 & 0x00ff_00ff_00ff_00ff) * 10 + (singles & 0x00ff_00ff_00ff_00ff);
        let fours = (pairs >> 16 & 0x0000_ffff_0000_ffff) * 100 + (pairs & 0x0000_ffff_0000_ffff);
        value = value * 100_000_000 + (fours >> 32) * 10_000 + (fours & 0xffff_ffff);
    }
    Some(value)
}

/// Orders two escaped texts as their contents are ordered. Escapes would distort that.
pub fn compare(one: &str, other: &str) -> Option<Ordering> {
    (one == other || !(one.contains('\\') || other.contains('\\'))).then(|| one.cmp(other))
}

/// Whether a text is printable ASCII that needs no escape.
pub fn is_plain(text: &str) -> bool {
    // Without an early exit, the compiler tests many bytes at once.
    text.bytes().fold(true, |is_plain, byte| is_plain & matches!(byte, b' '..=b'~') & (byte != b'"') & (byte != b'\\'))
}

/// Appends canonical JSON. A method that takes a `name` writes a member of an object, with the comma before it.
pub trait Writer {
    fn raw(&mut self, text: &str) -> &mut Self;
    fn integer(&mut self, value: impl Into<i128>) -> &mut Self;
    /// Replaces a trailing comma with a closing bracket, or appends the bracket.
    fn close(&mut self, bracket: char) -> &mut Self;

    #[inline(always)]
    fn text(&mut self, text: &str) -> &mut Self {
        self.raw("\"").raw(text).raw("\"")
    }

    fn number(&mut self, value: impl Into<i128>) -> &mut Self {
        self.raw("\"").integer(value).raw("\"")
    }

    fn time(&mut self, time: i64) -> &mut Self {
        if time == NO_TIME { self.text("") } else { self.number(time) }
    }

    #[inline(always)]
    fn member(&mut self, name: &str) -> &mut Self {
        self.raw(",\"").raw(name).raw("\":")
    }

    fn text_if_known(&mut self, name: &str, text: &str) -> &mut Self {
        if text.is_empty() { self } else { self.member(name).text(text) }
    }

    fn time_if_known(&mut self, name: &str, time: i64) -> &mut Self {
        if time == NO_TIME { self } else { self.member(name).number(time) }
    }

    fn integer_if_set(&mut self, name: &str, value: i64) -> &mut Self {
        if value == 0 { self } else { self.member(name).integer(value) }
    }

    fn object<'a>(&mut self, pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> &mut Self {
        self.raw("{");
        for (name, value) in pairs {
            self.text(name).raw(":").text(value).raw(",");
        }
        self.close('}')
    }

    fn object_if_any<'a>(&mut self, name: &str, pairs: impl ExactSizeIterator<Item = (&'a str, &'a str)>) -> &mut Self {
        if pairs.len() == 0 { self } else { self.member(name).object(pairs) }
    }
}

impl Writer for String {
    #[inline(always)]
    fn raw(&mut self, text: &str) -> &mut Self {
        self.push_str(text);
        self
    }

    fn integer(&mut self, value: impl Into<i128>) -> &mut Self {
        let (value, mut digits) = (value.into(), itoa::Buffer::new());
        match i64::try_from(value) {
            Ok(small) => self.raw(digits.format(small)),
            Err(_) => self.raw(digits.format(value)),
        }
    }

    fn close(&mut self, bracket: char) -> &mut Self {
        if self.ends_with(',') {
            self.pop();
        }
        self.push(bracket);
        self
    }
}
