//! Reads the values of JSON without whitespace. Each method returns `None` for anything else.

use serde::Deserialize;

/// A number with this many digits cannot overflow.
const MAX_DIGITS: usize = 19;

pub(super) struct Scanner<'a> {
    text: &'a str,
    rest: &'a [u8],
}

impl<'a> Scanner<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        Self { text, rest: text.as_bytes() }
    }

    pub(super) fn is_at_end_of_line(&self) -> bool {
        matches!(self.rest, b"" | b"\n" | b"\r\n")
    }

    fn position(&self) -> usize {
        self.text.len() - self.rest.len()
    }

    /// Skips `literal` and returns true if it comes next.
    #[inline(always)]
    pub(super) fn skip<const N: usize>(&mut self, literal: &[u8; N]) -> bool {
        match self.rest.split_first_chunk() {
            Some((start, rest)) if start == literal => self.rest = rest,
            _ => return false,
        }
        true
    }

    #[inline(always)]
    pub(super) fn expect<const N: usize>(&mut self, literal: &[u8; N]) -> Option<()> {
        self.skip(literal).then_some(())
    }

    #[inline]
    pub(super) fn number<T: TryFrom<u64>>(&mut self) -> Option<T> {
        let (mut value, mut length) = (0_u64, 0);
        while let Some(digit @ b'0'..=b'9') = self.rest.get(length) {
            (value, length) = (value.wrapping_mul(10).wrapping_add(u64::from(digit - b'0')), length + 1);
        }
        if !(1..=MAX_DIGITS).contains(&length) || length > 1 && self.rest[0] == b'0' {
            return None;
        }
        self.rest = &self.rest[length..];
        value.try_into().ok()
    }

    #[inline]
    pub(super) fn boolean(&mut self) -> Option<bool> {
        if self.skip(b"true") { Some(true) } else { self.expect(b"false").map(|()| false) }
    }

    /// Reads a string without escapes.
    #[inline]
    pub(super) fn string(&mut self) -> Option<&'a str> {
        self.expect(b"\"")?;
        let (start, length) = (self.position(), plain_prefix_length(self.rest));
        self.rest = &self.rest[length..];
        self.expect(b"\"")?;
        self.text.get(start..start + length)
    }

    /// Reads any value, and returns its text.
    #[inline]
    pub(super) fn raw_value(&mut self) -> Option<&'a str> {
        let (start, rest) = (self.position(), self.rest);
        let is_simple = match *rest.first()? {
            b'"' => self.string().is_some(),
            b'0'..=b'9' => self.number::<u64>().is_some() && matches!(self.rest.first(), Some(b',' | b'}')),
            b'{' | b'[' | b'n' => false,
            _ => return None,
        };
        if !is_simple {
            self.rest = rest;
            self.with_serde::<serde::de::IgnoredAny>()?;
        }
        self.text.get(start..self.position())
    }

    /// Reads a value for which there is no faster way.
    #[inline(never)]
    pub(super) fn with_serde<T: Deserialize<'a>>(&mut self) -> Option<T> {
        let mut values = serde_json::Deserializer::from_str(self.text.get(self.position()..)?).into_iter();
        let value = values.next()?.ok()?;
        self.rest = &self.rest[values.byte_offset()..];
        Some(value)
    }

    #[inline(always)]
    pub(super) fn list<T>(
        &mut self,
        capacity: usize,
        mut item: impl FnMut(&mut Self) -> Option<T>,
    ) -> Option<Vec<T>> {
        if self.skip(b"[]") {
            return Some(Vec::new());
        }
        self.expect(b"[")?;
        let mut items = Vec::with_capacity(capacity);
        loop {
            items.push(item(self)?);
            if !self.skip(b",") {
                return self.expect(b"]").map(|()| items);
            }
        }
    }

    /// Reads an object. `field` reads one key with its value, and returns a bit that identifies the key. Returns
    /// `None` if a key is repeated, or if one of the `required` bits is missing.
    #[inline(always)]
    pub(super) fn object(
        &mut self,
        required: u32,
        mut field: impl FnMut(&mut Self) -> Option<u32>,
    ) -> Option<()> {
        self.expect(b"{")?;
        let mut seen = 0;
        while !self.skip(b"}") {
            if seen != 0 {
                self.expect(b",")?;
            }
            seen |= field(self).filter(|bit| seen & bit == 0)?;
        }
        (seen & required == required).then_some(())
    }
}

/// The number of bytes before the first quote, backslash or control character.
#[inline]
fn plain_prefix_length(bytes: &[u8]) -> usize {
    const ONES: u64 = u64::MAX / 255;
    // The lowest set bit is exact: a borrow can only mark bytes after the first match.
    let bytes_below = |word: u64, limit: u8| word.wrapping_sub(ONES * u64::from(limit)) & !word & ONES << 7;
    let (words, rest) = bytes.as_chunks();
    for (position, word) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        let equal_to = |byte: u8| bytes_below(word ^ (ONES * u64::from(byte)), 1);
        let matches = bytes_below(word, b' ') | equal_to(b'"') | equal_to(b'\\');
        if matches != 0 {
            return 8 * position + matches.trailing_zeros() as usize / 8;
        }
    }
    8 * words.len() + rest.iter().take_while(|byte| !matches!(byte, ..b' ' | b'"' | b'\\')).count()
}
