//! The content of a folder, and the changes to it. Copies of an image share their pages.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Seek, SeekFrom, Write};
use std::path::Path;
use std::sync::Arc;
use whitewater_machine::internal::mix;

/// The unit in which the kernel writes files back.
pub const PAGE_BYTES: u64 = 4096;

/// The unit that a disk writes atomically.
pub(crate) const SECTOR_BYTES: usize = 512;

/// The folder that the store is given. It is below the root, so that the store can replace it by a rename.
pub const DATA_FOLDER: &str = "data";

/// A file or a folder, whatever its names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the numbers are arbitrary")]
pub enum Inode {
    Folder(u32),
    File(u32),
}

/// The folder that contains everything that is recorded.
pub const ROOT: Inode = Inode::Folder(0);

/// A folder, and a name in it.
pub type Name = (Inode, String);

/// The content of one page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PageData {
    hash: u64,
    /// Without trailing zeros.
    bytes: Arc<[u8]>,
}

impl PageData {
    /// Creates a page that has zeros after `bytes`.
    #[must_use]
    pub fn new(bytes: &[u8]) -> Self {
        let bytes = without_trailing_zeros(bytes);
        Self { hash: hash_bytes(bytes), bytes: bytes.into() }
    }

    /// Returns true if the page has this content.
    #[must_use]
    pub fn has_content(&self, bytes: &[u8]) -> bool {
        *self.bytes == *without_trailing_zeros(bytes)
    }

    /// The content up to the last byte that is not zero.
    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    fn sector(&self, number: usize) -> &[u8] {
        self.bytes.chunks(SECTOR_BYTES).nth(number).map_or(&[], without_trailing_zeros)
    }

    /// A mask of the sectors in which two pages differ.
    pub(crate) fn changed_sectors(&self, old: &Self) -> u8 {
        (0..u8::BITS as usize)
            .filter(|number| self.sector(*number) != old.sector(*number))
            .map(|n| 1 << n)
            .sum()
    }

    /// This page, except that the sectors in the mask `lost` still have the content of `old`.
    pub(crate) fn torn(&self, old: &Self, lost: u8) -> Self {
        let mut bytes = [0; PAGE_BYTES as usize];
        for (number, target) in bytes.chunks_mut(SECTOR_BYTES).enumerate() {
            let source = if lost >> number & 1 == 1 { old } else { self }.sector(number);
            target[..source.len()].copy_from_slice(source);
        }
        Self::new(&bytes)
    }
}

fn without_trailing_zeros(bytes: &[u8]) -> &[u8] {
    const ZERO_BLOCK: [u8; 64] = [0; 64];
    let mut bytes = bytes;
    while let Some(rest) = bytes.strip_suffix(&ZERO_BLOCK) {
        bytes = rest;
    }
    &bytes[..bytes.iter().rposition(|byte| *byte != 0).map_or(0, |position| position + 1)]
}

/// A hash that is the same on every platform. That of no bytes is 0.
pub(crate) fn hash_bytes(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks::<8>();
    let words = words.iter().map(|word| u64::from_le_bytes(*word));
    words.chain(rest.iter().copied().map(u64::from)).fold(bytes.len() as u64, mix)
}

/// The content of a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct File {
    /// The size in bytes.
    pub size: u64,
    /// The pages that have been written, by number. The others are holes.
    pub pages: BTreeMap<u64, PageData>,
}

impl File {
    /// Removes the data from `size` on.
    fn discard_from(&mut self, size: u64) {
        self.pages.split_off(&size.div_ceil(PAGE_BYTES));
        let kept_bytes = (size % PAGE_BYTES) as usize;
        if let Some(page) =
            self.pages.get_mut(&(size / PAGE_BYTES)).filter(|page| page.bytes.len() > kept_bytes)
        {
            *page = PageData::new(&page.bytes[..kept_bytes]);
        }
    }

    /// The pages that are not all zeros, with their offsets.
    pub(crate) fn data(&self) -> impl Iterator<Item = (u64, &PageData)> {
        self.pages
            .iter()
            .filter(|(_, page)| !page.bytes.is_empty())
            .map(|(number, page)| (number * PAGE_BYTES, page))
    }

    fn write_to(&self, path: &Path) -> io::Result<()> {
        // Adjacent pages go into one write. Pages of zeros stay holes, so preallocated files cost nothing.
        let mut extents: Vec<(u64, Vec<u8>)> = Vec::new();
        for (offset, page) in self.data() {
            match extents.last_mut() {
                Some((start, bytes)) if offset - *start - (bytes.len() as u64) < PAGE_BYTES => {
                    bytes.resize((offset - *start) as usize, 0);
                    bytes.extend_from_slice(&page.bytes);
                }
                Some(_) | None => extents.push((offset, page.bytes.to_vec())),
            }
        }
        let (mut file, mut end) = (fs::File::create_new(path)?, 0);
        for (offset, bytes) in extents {
            if offset != end {
                file.seek(SeekFrom::Start(offset))?;
            }
            file.write_all(&bytes)?;
            end = offset + bytes.len() as u64;
        }
        if end == self.size { Ok(()) } else { file.set_len(self.size) }
    }
}

/// A change that reaches the disk as a unit, except that a page can be torn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// One creation, rename, link or removal: the names that change, and what they now refer to.
    Names(Vec<(Name, Option<Inode>)>),
    /// An explicit change of a file's size.
    Resize(Inode, u64),
    /// The change of size that a write past the end causes.
    Grow(Inode, u64),
    /// The new content of the page with this number.
    Data(Inode, u64, PageData),
}

impl Change {
    /// The file that changes, or what gets a name.
    pub(crate) fn inode(&self) -> Option<Inode> {
        match self {
            Self::Names(names) => names.iter().find_map(|(_, inode)| *inode),
            Self::Resize(inode, _) | Self::Grow(inode, _) | Self::Data(inode, ..) => Some(*inode),
        }
    }
}

/// The content of the recorded folder.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Image {
    /// What each name refers to.
    pub names: BTreeMap<Name, Inode>,
    /// A file that is missing here is empty.
    pub files: BTreeMap<Inode, File>,
    /// The highest number of any inode so far. After a kill, the removal of one can still be undone, so its number
    /// must not be reused.
    pub last_inode_number: u32,
    /// For each file, the offset up to which `fallocate` has reserved space, so that a full disk does not affect it.
    pub reserved_ends: BTreeMap<Inode, u64>,
}

impl Image {
    /// The image before the store's first start.
    #[must_use]
    pub fn initial() -> Self {
        let mut image = Self::default();
        image.apply(&Change::Names(vec![((ROOT, DATA_FOLDER.to_owned()), Some(Inode::Folder(1)))]));
        image
    }

    /// Applies a change.
    pub fn apply(&mut self, change: &Change) {
        if let Some(Inode::Folder(number) | Inode::File(number)) = change.inode() {
            self.last_inode_number = self.last_inode_number.max(number);
        }
        match change {
            Change::Names(names) => {
                for (name, inode) in names {
                    match inode {
                        Some(inode) => self.names.insert(name.clone(), *inode),
                        None => self.names.remove(name),
                    };
                }
            }
            Change::Resize(inode, size) => {
                let file = self.files.entry(*inode).or_default();
                if *size < file.size {
                    file.discard_from(*size);
                }
                file.size = *size;
            }
            Change::Grow(inode, size) => {
                let file = self.files.entry(*inode).or_default();
                file.size = file.size.max(*size);
            }
            Change::Data(inode, number, page) => {
                self.files.entry(*inode).or_default().pages.insert(*number, page.clone());
            }
        }
    }

    /// The page with this number, unless it is a hole.
    #[must_use]
    pub fn page(&self, inode: Inode, number: u64) -> Option<&PageData> {
        self.files.get(&inode)?.pages.get(&number)
    }

    /// Removes what no program can read: files without a name, and data past the end of a file.
    pub(crate) fn normalize(&mut self) {
        let named = BTreeSet::from_iter(self.names.values());
        self.files.retain(|inode, _| named.contains(inode));
        self.files.values_mut().for_each(|file| file.discard_from(file.size));
    }

    /// The path of everything that is reachable from the root, with parents before their children.
    #[must_use]
    pub fn paths(&self) -> Vec<(String, Inode)> {
        let (mut paths, mut folders) = (Vec::new(), vec![(String::new(), ROOT)]);
        // If half of two renames is lost, a folder can have two names, or contain itself.
        let mut visited_folders = BTreeSet::from([ROOT]);
        while let Some((prefix, folder)) = folders.pop() {
            let children = self.names.range((folder, String::new())..);
            for ((_, name), &inode) in children.take_while(|((parent, _), _)| *parent == folder) {
                match inode {
                    Inode::Folder(_) if !visited_folders.insert(inode) => continue,
                    Inode::Folder(_) => folders.push((format!("{prefix}{name}/"), inode)),
                    Inode::File(_) => {}
                }
                paths.push((format!("{prefix}{name}"), inode));
            }
        }
        paths
    }

    /// A hash of the paths and the content of a normalized image.
    pub(crate) fn fingerprint(&self) -> u64 {
        self.fingerprint_without(|_| false)
    }

    /// The same, but of the files with an ignored path, only the name counts.
    pub(crate) fn fingerprint_without(&self, is_ignored: impl Fn(&str) -> bool) -> u64 {
        self.paths().into_iter().fold(0, |hash, (path, inode)| {
            let hash = mix(mix(hash, hash_bytes(path.as_bytes())), matches!(inode, Inode::File(_)).into());
            if is_ignored(&path) {
                return !hash;
            }
            let Some(file) = self.files.get(&inode).filter(|file| file.size > 0) else { return hash };
            file.data().fold(mix(hash, file.size), |hash, (offset, page)| mix(mix(hash, offset), page.hash))
        })
    }

    /// The bytes that a copy must write.
    pub(crate) fn data_bytes(&self) -> u64 {
        self.files.values().flat_map(File::data).map(|(_, page)| page.bytes.len() as u64).sum()
    }

    /// Creates the image's files in the empty folder `root`.
    ///
    /// # Errors
    ///
    /// If a file cannot be written.
    pub fn write_to(&self, root: &Path) -> io::Result<()> {
        let mut first_paths = BTreeMap::new();
        for (path, inode) in self.paths() {
            let path = root.join(path);
            match (inode, first_paths.get(&inode)) {
                (Inode::Folder(_), _) => fs::create_dir(&path)?,
                (Inode::File(_), Some(first_path)) => fs::hard_link(first_path, &path)?,
                (Inode::File(_), None) => {
                    self.files.get(&inode).unwrap_or(&File::default()).write_to(&path)?
                }
            }
            first_paths.entry(inode).or_insert(path);
        }
        Ok(())
    }
}

/// A path as the store sees it, relative to its folder.
#[must_use]
pub fn display_path(path: &str) -> String {
    match path.strip_prefix(DATA_FOLDER) {
        Some("") => ".".to_owned(),
        Some(rest) if rest.starts_with('/') => rest[1..].to_owned(),
        Some(_) | None => format!("../{path}").trim_end_matches('/').to_owned(),
    }
}
