//! Delays the report of a write that cannot be read back.
//!
//! A follower acknowledges entries before it reads them. If the write itself failed, that would pass for the report of
//! a disk error that the store has in fact ignored.

use crate::client::store::BoxError;
use crate::protocol::{Loaded, Request};
use std::error::Error;
use std::fmt::{self, Display};

/// An adapter's error for a write that has succeeded, but cannot be read back.
#[derive(Debug)]
pub(crate) struct WrongRead(pub(crate) BoxError);

impl Display for WrongRead {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

impl Error for WrongRead {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.0.source()
    }
}

type Outcome = Result<Option<Loaded>, BoxError>;

/// Moves a [`WrongRead`] to the next request other than `sync`.
#[derive(Default)]
pub(super) struct DelayedError(Option<BoxError>);

impl DelayedError {
    pub(super) fn filter(&mut self, request: &Request, outcome: Outcome) -> Outcome {
        match (self.0.take_if(|_| *request != Request::Sync), outcome) {
            // An `open` discards the store that had the error.
            (Some(error), _) if !matches!(request, Request::Open { .. }) => Err(error),
            (_, Err(error)) if error.is::<WrongRead>() => {
                self.0 = Some(error);
                Ok(None)
            }
            (_, outcome) => outcome,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_wrong_read_waits_until_its_write_is_acknowledged() {
        let (mut delayed, append) = (DelayedError::default(), Request::Append { entries: Vec::new() });
        assert!(delayed.filter(&append, Err("no space".into())).is_err());
        for (next, expected) in
            [(Request::Close, Some("stale")), (Request::Open { dir: String::new() }, None)]
        {
            assert!(delayed.filter(&append, Err(WrongRead("stale".into()).into())).is_ok());
            assert!(delayed.filter(&Request::Sync, Ok(None)).is_ok());
            assert_eq!(
                delayed.filter(&next, Ok(None)).err().map(|error| error.to_string()).as_deref(),
                expected
            );
        }
    }
}
