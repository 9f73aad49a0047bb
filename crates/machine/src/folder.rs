//! Copies a replica's folder. The copy holds what a killed process would have left.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::Path;

/// The unit in which zeros are skipped.
const BLOCK_BYTES: usize = 16 << 10;

static ZERO_BLOCK: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];

/// Copies the files, links and subfolders of `from` to the new folder `to`.
///
/// # Errors
///
/// If a file cannot be read or written.
pub fn copy_folder(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    for dir_entry in fs::read_dir(from)? {
        let dir_entry = dir_entry?;
        let (source, target) = (dir_entry.path(), to.join(dir_entry.file_name()));
        let result = match dir_entry.file_type()? {
            kind if kind.is_dir() => copy_folder(&source, &target),
            kind if kind.is_file() => copy_file(&source, &target),
            #[cfg(unix)]
            kind if kind.is_symlink() => {
                fs::read_link(&source).and_then(|link| std::os::unix::fs::symlink(link, &target))
            }
            // Sockets and pipes hold no data.
            _ => Ok(()),
        };
        // A background thread of the machine may delete a file during the copy.
        result.or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })?;
    }
    Ok(())
}

/// Copies a file without writing its zero blocks, because databases preallocate large files.
fn copy_file(from: &Path, to: &Path) -> io::Result<()> {
    let (mut source, mut target) = (File::open(from)?, File::create(to)?);
    let (mut block, mut offset) = ([0; BLOCK_BYTES], 0);
    while let length @ 1.. = source.read(&mut block)? {
        if block[..length] != ZERO_BLOCK[..length] {
            target.seek(SeekFrom::Start(offset))?;
            target.write_all(&block[..length])?;
        }
        offset += length as u64;
    }
    target.set_len(offset)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_has_the_same_bytes_including_zero_blocks() {
        let folder = tempfile::tempdir().unwrap();
        let (from, to) = (folder.path().join("from"), folder.path().join("to"));
        let sparse = [&ZERO_BLOCK[..], b"data", &ZERO_BLOCK, &ZERO_BLOCK].concat();
        fs::create_dir_all(from.join("sub")).unwrap();
        fs::write(from.join("sub/sparse"), &sparse).unwrap();
        fs::write(from.join("empty"), "").unwrap();
        copy_folder(&from, &to).unwrap();
        assert_eq!(fs::read(to.join("sub/sparse")).unwrap(), sparse);
        assert_eq!(fs::read(to.join("empty")).unwrap(), b"");
    }
}
