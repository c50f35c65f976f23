//! The files of the page, embedded so that a node can serve them. `files.txt` lists them.

/// A file of the page.
#[derive(Clone, Copy, Debug)]
pub struct Asset {
    /// The URL path, without the leading slash.
    pub name: &'static str,
    /// The contents.
    pub bytes: &'static [u8],
}

macro_rules! serve {
    ($name:literal, $path:literal) => {
        Asset {
            name: $name,
            bytes: include_bytes!(concat!(env!("CARGO_MANIFEST_DIR"), "/", $path)),
        }
    };
}

/// All files of the page, in the order in which they are hashed for its fingerprint.
pub static ASSETS: &[Asset] = &include!("../files.txt");

/// The asset `node.wasm`, compressed with gzip at build time.
pub static NODE_WASM_GZIP: &[u8] = include_bytes!("../built/node.wasm.gz");
