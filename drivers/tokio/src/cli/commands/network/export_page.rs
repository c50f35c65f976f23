//! `export-page`: writes the web page as static files.

use std::path::Path;

use anyhow::Context as _;
use bitcraps_api::user_file;
use bitcraps_tokio_node::web::{export_page, fingerprint, page_files};
use serde::Serialize;

use crate::cli::exit::Usage;
use crate::cli::output::{Output, file};

#[derive(Serialize)]
struct Exported {
    directory: String,
    files: usize,
    web_hash: String,
}

pub(crate) fn run(directory: &Path, output: Output) -> anyhow::Result<()> {
    let shown = directory.display().to_string();
    if directory.join("index.html").exists() && !directory.join("node.wasm").exists() {
        let problem = format!("{shown} contains another site; choose an empty directory");
        return Err(Usage(problem).into());
    }
    let index = user_file::read_text(&directory.join("index.html"), user_file::TEXT_BYTES);
    let is_update = index.is_ok_and(|page| page.contains("<title>BitCraps"));
    for name in page_files() {
        file::preserve(&directory.join(name), |_| is_update)?;
    }
    let files = export_page(directory).with_context(|| format!("cannot write to {shown}"))?;
    let exported = Exported { directory: shown, files, web_hash: fingerprint() };
    output.answer(&exported, || {
        format!(
            "wrote {files} files to {} (SHA-256 {})\n\
             Upload them to an HTTPS host, under a domain that serves nothing else.",
            exported.directory, exported.web_hash
        )
    })
}
