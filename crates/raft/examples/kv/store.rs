//! The replicated state: a map of strings.

use std::sync::Arc;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use whitewater_raft::service::{
    BoxError, FrozenState, Index, SessionCommand, SessionStateMachine, SnapshotReader, StateMachine,
};

/// The log and the messages share these strings.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Put {
    pub(crate) key: Arc<str>,
    pub(crate) value: Arc<str>,
}

pub(crate) type Command = SessionCommand<Put>;

/// A clone of a persistent map takes constant time, so a snapshot does not block the node.
#[derive(Default)]
pub(crate) struct Store(pub(crate) OrdMap<Arc<str>, Arc<str>>);

impl StateMachine for Store {
    type Command = Put;
    type Output = ();

    fn apply(&mut self, _: Index, Put { key, value }: &Put) {
        // Copy the strings on the node's thread. Allocators keep freed memory per thread, so with strings from each
        // connection's thread, the process would grow to several times the state.
        self.0.insert(key[..].into(), value[..].into());
    }

    fn command_bytes(Put { key, value }: &Put) -> usize {
        size_of::<Put>() + key.len() + value.len()
    }

    /// Writes the map as postcard does: the number of pairs, and each string after its length.
    fn freeze(&self) -> FrozenState {
        let map = self.0.clone();
        FrozenState::new(move |writer| {
            writer.write(&postcard::to_vec(&map.len())?)?;
            map.iter().try_for_each(|pair| writer.write(&postcard::to_vec(&pair)?))
        })
    }

    fn restore_from(&mut self, reader: &mut SnapshotReader<'_>) -> Result<(), BoxError> {
        self.0.clear();
        for _ in 0..read_varint(reader)? {
            self.0.insert(read_string(reader)?, read_string(reader)?);
        }
        Ok(())
    }

    fn snapshot(&self) -> Vec<u8> {
        self.freeze().into_bytes().expect("a map of strings can always be encoded")
    }

    fn restore(&mut self, data: &[u8]) -> Result<(), BoxError> {
        self.restore_from(&mut SnapshotReader::new(data))
    }
}

impl SessionStateMachine for Store {
    fn encode_output((): &()) -> Vec<u8> {
        Vec::new()
    }

    fn decode_output(_: &[u8]) -> Result<(), BoxError> {
        Ok(())
    }
}

fn read_string(reader: &mut SnapshotReader<'_>) -> Result<Arc<str>, BoxError> {
    let length = read_varint(reader)?;
    Ok(str::from_utf8(reader.read(length)?)?.into())
}

/// Reads a number that has seven bits in each byte. The eighth says whether more follow.
fn read_varint(reader: &mut SnapshotReader<'_>) -> Result<usize, BoxError> {
    let mut number = 0;
    for shift in (0..usize::BITS).step_by(7) {
        let byte = reader.read(1)?[0];
        number |= usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok(number);
        }
    }
    Err("a length in the snapshot is too large".into())
}
