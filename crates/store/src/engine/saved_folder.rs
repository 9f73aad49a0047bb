//! A crashed folder as a capsule stores it.

use crate::disk::image::{Change, Image, Inode, PAGE_BYTES, PageData, ROOT};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A file, a further name of a file, or a folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SavedFile {
    path: String,
    /// `None` for a folder or a link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    size: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    link_to: Option<String>,
    /// Base64 by page number, without trailing zeros.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pages: BTreeMap<u32, String>,
}

pub(super) fn save(image: &Image) -> Vec<SavedFile> {
    let mut first_paths = BTreeMap::new();
    let save_file = |(path, inode): (String, Inode)| {
        let link_to = first_paths.get(&inode).cloned();
        first_paths.entry(inode).or_insert_with(|| path.clone());
        let has_content = matches!(inode, Inode::File(_)) && link_to.is_none();
        let file = image.files.get(&inode).filter(|_| has_content);
        let encode =
            |(offset, page): (u64, &PageData)| ((offset / PAGE_BYTES) as u32, STANDARD.encode(page.bytes()));
        let pages = file.into_iter().flat_map(|file| file.data().map(encode)).collect();
        SavedFile { path, size: has_content.then(|| file.map_or(0, |file| file.size)), link_to, pages }
    };
    image.paths().into_iter().map(save_file).collect()
}

pub(super) fn load(files: &[SavedFile]) -> Result<Image, String> {
    let (mut image, mut inodes) = (Image::default(), BTreeMap::from([("", ROOT)]));
    for (number, SavedFile { path, size, link_to, pages }) in (1..).zip(files) {
        let (parent, name) = path.rsplit_once('/').unwrap_or(("", path));
        // A capsule may come from anyone, so it must not name a file outside its folder.
        let is_plain_name =
            !["", ".", ".."].contains(&name) && !name.contains('\0') && !path.starts_with('/');
        let folder =
            inodes.get(parent).copied().filter(|folder| is_plain_name && matches!(folder, Inode::Folder(_)));
        let folder = folder.ok_or_else(|| format!("the path {path:?} is not inside a saved folder"))?;
        let inode = match (link_to, size) {
            (Some(target), _) => *inodes
                .get(target.as_str())
                .filter(|inode| matches!(inode, Inode::File(_)))
                .ok_or_else(|| format!("{path:?} links to no saved file"))?,
            (None, Some(_)) => Inode::File(number),
            (None, None) => Inode::Folder(number),
        };
        inodes.insert(path, inode);
        image.apply(&Change::Names(vec![((folder, name.to_owned()), Some(inode))]));
        size.iter().for_each(|size| image.apply(&Change::Resize(inode, *size)));
        for (number, text) in pages {
            let bytes = STANDARD.decode(text).ok().filter(|bytes| bytes.len() as u64 <= PAGE_BYTES);
            let bytes =
                bytes.ok_or_else(|| format!("page {number} of {path:?} is not one page in base64"))?;
            image.apply(&Change::Data(inode, (*number).into(), PageData::new(&bytes)));
        }
    }
    image.normalize();
    Ok(image)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(json: &str) -> Result<Image, String> {
        load(&serde_json::from_str::<Vec<SavedFile>>(json).unwrap())
    }

    #[test]
    fn folder_with_links_and_holes_round_trips() {
        let image = parse(
            r#"[{"path":"data"},{"path":"data/a","size":9000,"pages":{"1":"YWI="}},
                {"path":"data/b","link_to":"data/a"},{"path":"data/c","size":0}]"#,
        )
        .unwrap();
        assert_eq!(load(&save(&image)).unwrap().fingerprint(), image.fingerprint());
        let root = tempfile::tempdir().unwrap();
        image.write_to(root.path()).unwrap();
        let bytes = std::fs::read(root.path().join("data/b")).unwrap();
        assert_eq!((bytes.len(), &bytes[4095..4099]), (9000, &b"\0ab\0"[..]));
    }

    #[test]
    fn path_outside_the_folder_is_rejected() {
        for path in ["../x", "/x", "data/../../x", "..", "", "data/", "missing/x"] {
            let result = parse(&format!(r#"[{{"path":"data"}},{{"path":"{path}","size":1}}]"#));
            assert!(result.unwrap_err().contains("not inside"), "{path}");
        }
    }
}
