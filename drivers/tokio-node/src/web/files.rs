//! The files of the page, which are built into the program.

use std::io::Write as _;
use std::sync::LazyLock;

use bitcraps_protocol::wire::Hash;
use bitcraps_web::{ASSETS, Asset, NODE_WASM_GZIP};
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use sha2::{Digest as _, Sha256};

pub(super) struct File {
    pub(super) name: &'static str,
    pub(super) content_type: &'static str,
    /// Its hash, by which a browser knows that it has this version.
    pub(super) tag: String,
    pub(super) plain: Bytes,
    /// Compressed, if that makes it smaller.
    pub(super) gzip: Option<Bytes>,
}

static FILES: LazyLock<Vec<File>> = LazyLock::new(|| ASSETS.iter().map(File::of).collect());

/// Compresses the files, which takes a moment, before anybody asks for them.
pub(super) fn prepare() {
    LazyLock::force(&FILES);
}

/// The file with this path; `/` is the page.
pub(super) fn find(path: &str) -> Option<&'static File> {
    let name = match path.strip_prefix('/')? {
        "" => "index.html",
        name => name,
    };
    FILES.iter().find(|file| file.name == name)
}

/// The SHA-256 hash of all files of the page, one after the other, in hexadecimal. Anybody can compute
/// it from the repository with `cat` and `sha256sum`.
pub fn fingerprint() -> String {
    let mut hasher = Sha256::new();
    ASSETS.iter().for_each(|source| hasher.update(source.bytes));
    let hash: [u8; 32] = hasher.finalize().into();
    data_encoding::HEXLOWER.encode(&hash)
}

impl File {
    fn of(source: &Asset) -> Self {
        let Asset { name, bytes } = *source;
        // An open page compares this tag to learn that any of its files has changed.
        let all = (name == "index.html").then(fingerprint);
        let version = all.as_ref().map_or(bytes, String::as_bytes);
        Self {
            name,
            content_type: content_type(name),
            tag: format!("\"{}\"", Hash::of_bytes("bitcraps 2026 file", version).short()),
            plain: Bytes::from_static(bytes),
            gzip: match name {
                "node.wasm" => Some(Bytes::from_static(NODE_WASM_GZIP)),
                _ => compressed(bytes),
            },
        }
    }
}

fn compressed(bytes: &[u8]) -> Option<Bytes> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(bytes).expect("writing to memory cannot fail");
    let packed = encoder.finish().expect("writing to memory cannot fail");
    (packed.len() < bytes.len()).then(|| packed.into())
}

fn content_type(name: &str) -> &'static str {
    match name.rsplit_once('.').map(|(_, ending)| ending) {
        Some("html") => "text/html; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("wasm") => "application/wasm",
        Some("svg") => "image/svg+xml",
        Some("png") => "image/png",
        Some("webmanifest") => "application/manifest+json",
        _ => "text/plain; charset=utf-8",
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use bitcraps_protocol::collections::SortedSet;

    use super::*;

    /// The limit on all files that a browser loads, compressed. The first bet has a lower one, in
    /// `web/tests/size.test.js`.
    const PAGE_BYTES: usize = 1_075_000;

    /// Returns the relative paths of all files under `directory`.
    fn names(directory: &Path) -> SortedSet<String> {
        let mut all = SortedSet::new();
        for entry in std::fs::read_dir(directory).unwrap().map(Result::unwrap) {
            let name = entry.file_name().into_string().unwrap();
            if entry.path().is_dir() {
                all.extend(names(&entry.path()).iter().map(|inner| format!("{name}/{inner}")));
            } else {
                all.insert(name);
            }
        }
        all
    }

    #[test]
    fn export_writes_the_served_files() {
        let directory = tempfile::tempdir().unwrap();
        let site = directory.path().join("site");
        assert_eq!(crate::web::export_page(&site).unwrap(), names(&site).len());
        for file in FILES.iter() {
            assert!(std::fs::read(site.join(file.name)).unwrap() == file.plain, "{}", file.name);
        }
    }

    #[test]
    fn every_file_of_the_page_is_served_and_together_they_are_small() {
        let there = names(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../web/page")).into_iter();
        let served: SortedSet<String> = FILES.iter().map(|file| file.name.to_owned()).collect();
        let missing: Vec<String> = there.filter(|name| !served.contains(name)).collect();
        assert!(missing.is_empty(), "add these to drivers/web/files.txt: {missing:?}");
        let loaded = FILES.iter().filter(|file| file.name != "licences.txt");
        let sizes = loaded.map(|file| file.gzip.as_ref().unwrap_or(&file.plain).len());
        let size: usize = sizes.sum();
        assert!(size <= PAGE_BYTES, "{size} bytes");
    }

    #[test]
    fn the_precompressed_module_is_the_module() {
        let module = find("/node.wasm").unwrap();
        let mut decoder = flate2::write::GzDecoder::new(Vec::new());
        decoder.write_all(module.gzip.as_ref().unwrap()).unwrap();
        assert!(decoder.finish().unwrap() == module.plain);
    }

    #[test]
    fn a_path_finds_its_file_and_nothing_else() {
        assert_eq!(find("/").unwrap().name, "index.html");
        assert_eq!(find("/node.wasm").unwrap().content_type, "application/wasm");
        for path in ["", "index.html", "//", "/../Cargo.toml", "/page/index.html", "/none"] {
            assert!(find(path).is_none(), "{path}");
        }
    }
}
