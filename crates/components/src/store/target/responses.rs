//! Parses a store's responses. Neighbouring crash states often load the same log, which is then parsed only once.

use std::collections::VecDeque;
use whitewater_store::internal::Response;

const MAX_CACHED_RESPONSES: usize = 8;

/// Shorter lines are cheap to parse, and would evict the others.
const MIN_CACHED_BYTES: usize = 1 << 10;

#[derive(Default)]
pub(super) struct ResponseParser {
    /// The latest long lines, with their responses.
    cache: VecDeque<(String, Response)>,
}

impl ResponseParser {
    pub(super) fn parse(&mut self, line: &str) -> serde_json::Result<Response> {
        if let Some((_, response)) = self.cache.iter().find(|(cached_line, _)| cached_line == line) {
            return Ok(response.clone());
        }
        let response: Response = serde_json::from_str(line)?;
        if line.len() >= MIN_CACHED_BYTES {
            self.cache.push_front((line.to_owned(), response.clone()));
            self.cache.truncate(MAX_CACHED_RESPONSES);
        }
        Ok(response)
    }
}
