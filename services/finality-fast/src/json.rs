//! Reads and writes the subset of JSON that common events and state items use.
//!
//! A text is never unescaped. The reader accepts only the escapes that the canonical encoder writes, so a text can be
//! copied to an entry unchanged.

use std::cmp::Ordering;

/// An unknown time.
pub const NO_TIME: i64 = i64::MIN;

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

    pub fn is_at_end(&mut self) -> bool {
        self.peek().is_none()
    }

    /// Consumes `word` if it comes next.
    #[inline(always)]
    pub fn skip(&mut self, word: &str) -> bool {
        let found = self.peek().is_some() && self.source.as_bytes()[self.at..].starts_with(word.as_bytes());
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
    pub fn text(&mut self) -> Option<&'a str> {
        self.expect("\"")?;
        let (bytes, start) = (self.source.as_bytes(), self.at);
        loop {
            self.at += plain_length(&bytes[self.at..]);
            self.at += match bytes[self.at..] {
                [b'"', ..] => break,
                [b'\\', b'"' | b'\\' | b'b' | b'f' | b'n' | b'r' | b't', ..] => 2,
                [b'\\', b'u', b'0', b'0', b'0', b'0'..=b'7' | b'b' | b'e' | b'f', ..] => 6,
                [b'\\', b'u', b'0', b'0', b'1', b'0'..=b'9' | b'a'..=b'f', ..] => 6,
                _ => return None,
            };
        }
        self.at += 1;
        Some(&self.source[start..self.at - 1])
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

    /// Calls `each` at every element of a list or member of an object.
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

/// The number of bytes before the first quote, backslash or control character. It tests eight bytes at a time.
#[inline]
pub fn plain_length(bytes: &[u8]) -> usize {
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
    let (head, tail) = digits.split_at(digits.len().saturating_sub(19));
    let value = |part: &[u8]| {
        let add = |sum: u64, byte: &u8| sum.wrapping_mul(10).wrapping_add(u64::from(byte & 0x0f));
        part.iter().all(u8::is_ascii_digit).then(|| part.iter().fold(0, add)) // Nineteen digits always fit.
    };
    let size = i128::from(value(head)?) * 10i128.pow(19) + i128::from(value(tail)?);
    Some(if digits.len() < text.len() { -size } else { size })
}

/// Orders two escaped texts as their contents are ordered. Escapes would distort that.
pub fn compare(one: &str, other: &str) -> Option<Ordering> {
    (one == other || !(one.contains('\\') || other.contains('\\'))).then(|| one.cmp(other))
}

/// Whether a text is printable ASCII that needs no escape.
pub fn is_plain(text: &str) -> bool {
    text.is_ascii() && plain_length(text.as_bytes()) == text.len() && !text.as_bytes().contains(&0x7f)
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
        if time == NO_TIME {
            self.text("")
        } else {
            self.number(time)
        }
    }

    #[inline(always)]
    fn member(&mut self, name: &str) -> &mut Self {
        self.raw(",\"").raw(name).raw("\":")
    }

    fn text_if_known(&mut self, name: &str, text: &str) -> &mut Self {
        if text.is_empty() {
            self
        } else {
            self.member(name).text(text)
        }
    }

    fn time_if_known(&mut self, name: &str, time: i64) -> &mut Self {
        if time == NO_TIME {
            self
        } else {
            self.member(name).number(time)
        }
    }

    fn integer_if_set(&mut self, name: &str, value: i64) -> &mut Self {
        if value == 0 {
            self
        } else {
            self.member(name).integer(value)
        }
    }

    fn object<'a>(&mut self, pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> &mut Self {
        self.raw("{");
        for (name, value) in pairs {
            self.text(name).raw(":").text(value).raw(",");
        }
        self.close('}')
    }

    fn object_if_any<'a>(&mut self, name: &str, pairs: impl ExactSizeIterator<Item = (&'a str, &'a str)>) -> &mut Self {
        if pairs.len() == 0 {
            self
        } else {
            self.member(name).object(pairs)
        }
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
