//! A write-ahead log under test. Name planted bugs as arguments to see how each is reported:
//!
//! ```sh
//! cargo build --release --package whitewater-store --example wal
//! whitewater test --no-project --store 'target/release/examples/wal keeps-torn-tail'
//! ```

mod bugs;
mod record;
mod wal;

fn main() {
    bugs::plant(std::env::args().skip(1));
    whitewater_store::serve::<wal::Wal>();
}
