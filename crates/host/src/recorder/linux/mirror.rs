//! The recorder's copy of the folder. Comparing it with the real files gives the changes of each call.

use super::procfs::{FileId, file_id};
use nix::unistd::{Whence, lseek};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::os::unix::fs::{DirEntryExt, FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::{fs, io};
use whitewater_store::internal::{Change, Image, Inode, Name, PAGE_BYTES, PageData, ROOT, display_path};

/// Every crash state is a copy, so a store that writes more would take too long.
const MAX_WRITTEN_MIB: u64 = 1024;

/// Why a store cannot be tested.
pub(super) struct Refusal(pub(super) String);

impl From<io::Error> for Refusal {
    fn from(error: io::Error) -> Self {
        Self(format!("the recorder cannot read the store's files: {error}"))
    }
}

pub(super) struct Mirror {
    root: PathBuf,
    device: u64,
    image: Image,
    inodes: BTreeMap<FileId, Inode>,
    /// These also keep the kernel from reusing the inode numbers of removed files.
    handles: BTreeMap<Inode, fs::File>,
    /// The latest path of each, which outlives its removal.
    paths: BTreeMap<Inode, String>,
    next_number: u32,
    written_pages: u64,
}

impl Mirror {
    pub(super) fn new(root: &Path, image: &Image) -> Result<Self, Refusal> {
        let (inodes, handles, paths) = Default::default();
        let next_number = image.last_inode_number + 1;
        let mut mirror = Self {
            root: root.to_owned(),
            device: root.metadata()?.dev(),
            image: image.clone(),
            inodes,
            handles,
            paths,
            next_number,
            written_pages: 0,
        };
        for (path, inode) in image.paths().into_iter().chain([(String::new(), ROOT)]) {
            mirror.adopt(&root.join(&path), inode)?;
            mirror.paths.insert(inode, path);
        }
        Ok(mirror)
    }

    fn adopt(&mut self, path: &Path, inode: Inode) -> io::Result<()> {
        let handle = fs::File::open(path)?;
        self.inodes.insert(file_id(&handle.metadata()?), inode);
        self.handles.insert(inode, handle);
        Ok(())
    }

    /// Starts to follow a file or folder that the store has just created.
    pub(super) fn adopt_new(&mut self, path: &Path, metadata: &fs::Metadata) -> Result<Inode, Refusal> {
        let name = self.relative_path(path);
        let inode = match metadata.file_type() {
            kind if kind.is_dir() => Inode::Folder(self.next_number),
            kind if kind.is_file() && metadata.len() == 0 => Inode::File(self.next_number),
            kind if kind.is_file() => return Err(unseen_change(&name)),
            _ => {
                return Err(Refusal(format!(
                    "{name} is a symbolic link or a special file, which the recorder cannot follow"
                )));
            }
        };
        self.next_number += 1;
        self.adopt(path, inode)?;
        Ok(inode)
    }

    fn relative_path(&self, path: &Path) -> String {
        display_path(&path.strip_prefix(&self.root).unwrap_or(path).to_string_lossy())
    }

    pub(super) fn contains_path(&self, path: &Path) -> bool {
        path.starts_with(&self.root)
    }

    pub(super) fn inode(&self, id: FileId) -> Option<Inode> {
        self.inodes.get(&id).copied()
    }

    pub(super) fn is_on_device(&self, device: u64) -> bool {
        self.inodes.keys().any(|(other, _)| *other == device)
    }

    pub(super) fn inode_with_number(&self, number: u64) -> Option<Inode> {
        self.inodes.iter().find(|((_, other), _)| *other == number).map(|(_, inode)| *inode)
    }

    /// The path for reports. That of a folder ends with a slash.
    pub(super) fn path(&self, inode: Inode) -> String {
        let path =
            self.paths.get(&inode).map_or_else(|| "an unnamed file".to_owned(), |path| display_path(path));
        if matches!(inode, Inode::Folder(_)) { path + "/" } else { path }
    }

    pub(super) fn size(&self, inode: Inode) -> u64 {
        self.image.files.get(&inode).map_or(0, |file| file.size)
    }

    pub(super) fn has_page(&self, inode: Inode, number: u64) -> bool {
        self.image.page(inode, number).is_some()
    }

    fn real_size(&self, inode: Inode) -> io::Result<u64> {
        Ok(self.handles[&inode].metadata()?.len())
    }

    fn read_page(&self, inode: Inode, number: u64) -> io::Result<[u8; PAGE_BYTES as usize]> {
        let mut bytes = [0; PAGE_BYTES as usize];
        self.handles[&inode].read_at(&mut bytes, number * PAGE_BYTES)?;
        Ok(bytes)
    }

    /// The change of size after a call that sets it.
    pub(super) fn read_size(&mut self, inode: Inode) -> io::Result<Option<Change>> {
        let size = self.real_size(inode)?;
        let change = (size != self.size(inode)).then_some(Change::Resize(inode, size));
        change.iter().for_each(|change| self.image.apply(change));
        Ok(change)
    }

    /// The changes of a write to these pages. A page counts even if its content is the same, because it must be
    /// written back again.
    pub(super) fn read_written(
        &mut self,
        inode: Inode,
        pages: impl IntoIterator<Item = u64>,
    ) -> Result<Vec<Change>, Refusal> {
        let (size, mut changes) = (self.real_size(inode)?, Vec::new());
        for number in pages {
            self.written_pages += 1;
            if self.written_pages * PAGE_BYTES > MAX_WRITTEN_MIB << 20 {
                return Err(Refusal(format!(
                    "the store writes over {MAX_WRITTEN_MIB} MiB in one workload; give it smaller segments, or declare `limits`"
                )));
            }
            let end = size.min((number + 1) * PAGE_BYTES);
            let growth = (end > self.size(inode)).then_some(Change::Grow(inode, end));
            for change in [Change::Data(inode, number, PageData::new(&self.read_page(inode, number)?))]
                .into_iter()
                .chain(growth)
            {
                self.image.apply(&change);
                changes.push(change);
            }
        }
        Ok(changes)
    }

    /// The pages of a file that differ from the copy.
    pub(super) fn changed_pages(&self, inode: Inode) -> io::Result<Vec<u64>> {
        let (handle, mut numbers, mut offset) = (&self.handles[&inode], BTreeSet::new(), 0);
        numbers.extend(self.image.files.get(&inode).iter().flat_map(|file| file.pages.keys()));
        // Skipping the holes keeps a large preallocated file cheap.
        while let Ok(start) = lseek(handle, offset, Whence::SeekData) {
            offset = lseek(handle, start, Whence::SeekHole)?;
            numbers.extend(page_range(start as u64..offset as u64));
        }
        let mut changed = Vec::new();
        for number in numbers {
            changed.extend(self.has_changed(inode, number)?.then_some(number));
        }
        Ok(changed)
    }

    pub(super) fn has_changed(&self, inode: Inode, number: u64) -> io::Result<bool> {
        let bytes = self.read_page(inode, number)?;
        Ok(!self.image.page(inode, number).unwrap_or(&PageData::default()).has_content(&bytes))
    }

    /// The names that have changed, with what they now refer to. Removed names come first.
    pub(super) fn read_names(&mut self) -> Result<Vec<(Name, Option<Inode>)>, Refusal> {
        let (mut names, mut folders) = (BTreeMap::new(), vec![(self.root.clone(), ROOT)]);
        while let Some((path, folder)) = folders.pop() {
            for entry in fs::read_dir(path)? {
                let entry = entry?;
                let path = entry.path();
                // A long log has hundreds of files, so those that the listing identifies get no `stat`.
                let inode = match self.inode((self.device, entry.ino())) {
                    Some(inode) => inode,
                    None => {
                        let metadata = entry.metadata()?;
                        self.inode(file_id(&metadata)).map_or_else(|| self.adopt_new(&path, &metadata), Ok)?
                    }
                };
                let invalid_name =
                    |_| Refusal(format!("the name of {} is not UTF-8", self.relative_path(&path)));
                names.insert((folder, entry.file_name().into_string().map_err(invalid_name)?), inode);
                folders.extend(matches!(inode, Inode::Folder(_)).then_some((path, inode)));
            }
        }
        let removed =
            self.image.names.keys().filter(|name| !names.contains_key(name)).map(|name| (name.clone(), None));
        let added = names.iter().filter(|(name, inode)| self.image.names.get(name) != Some(inode));
        let changed = removed.chain(added.map(|(name, inode)| (name.clone(), Some(*inode)))).collect();
        self.image.names = names;
        self.paths.extend(self.image.paths().into_iter().map(|(path, inode)| (inode, path)));
        Ok(changed)
    }

    /// The path for reports of a name, which need not exist any more.
    pub(super) fn name_path(&self, (folder, name): &Name) -> String {
        let folder_path = self.paths.get(folder).filter(|path| !path.is_empty());
        display_path(&folder_path.map_or_else(|| name.clone(), |path| format!("{path}/{name}")))
    }

    pub(super) fn named_files(&self) -> BTreeSet<Inode> {
        self.image.names.values().copied().filter(|inode| matches!(inode, Inode::File(_))).collect()
    }

    /// Checks that the folder has no change that was not recorded.
    pub(super) fn verify(&mut self) -> Result<(), Refusal> {
        if let Some((name, _)) = self.read_names()?.first() {
            return Err(unseen_change(&self.name_path(name)));
        }
        for inode in self.named_files() {
            if self.real_size(inode)? != self.size(inode) || !self.changed_pages(inode)?.is_empty() {
                return Err(unseen_change(&self.path(inode)));
            }
        }
        Ok(())
    }
}

/// The numbers of the pages that contain these bytes.
pub(super) fn page_range(bytes: Range<u64>) -> Range<u64> {
    bytes.start / PAGE_BYTES..bytes.end.div_ceil(PAGE_BYTES)
}

pub(super) fn unseen_change(path: &str) -> Refusal {
    Refusal(format!(
        "{path} changed in a way that the recorder did not see; write all files inside the store's folder, from the \
         store's program or its children"
    ))
}
