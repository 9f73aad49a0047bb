//! Checks that the log store keeps its vote and entries through kills, power failures and full disks.
//! See `whitewater manual openraft`.

use std::path::Path;
use whitewater_store::BoxError;
use whitewater_store::openraft_0_10::{Openraft, OpenraftCommand, OpenraftSpec};

struct Spec;

impl OpenraftSpec for Spec {
    type Config = CONFIG;
    type Storage = TYPE;

    async fn open(dir: &Path) -> Result<Self::Storage, BoxError> {
        todo!("create or open the store in `dir`, with segments of about 16 KiB")
    }

    fn command(text: String) -> OpenraftCommand<Self> {
        todo!("put `text` in any of your commands")
    }

    fn text(command: &OpenraftCommand<Self>) -> String {
        todo!("return the text from that command")
    }
}

#[test]
fn log_store() {
    whitewater_store::assert_store::<Openraft<Spec>>(&[]);
}
