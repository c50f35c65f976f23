//! Protects the files that users name as outputs by mistake, as in `run --html scenario.toml`.
//!
//! An output replaces an earlier one of its kind. Any other content is first copied to `NAME.bak`,
//! or `NAME.bak2` and so on. The module does not know the kinds, and does not write the output.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read as _};
use std::path::{Path, PathBuf};

use crate::user_text::line;

/// The length of the start of a file, by which its kind is recognised.
const START_BYTES: u64 = 4096;

/// Copies the file at `path`, unless it is empty or `is_same_kind` accepts its start. Returns the
/// warning that names the copy. Links are followed, and pipes and devices are not opened.
///
/// # Errors
///
/// If the file cannot be read, or no copy can be made beside it. The output must then not be written.
pub fn preserve(
    path: &Path,
    is_same_kind: impl FnOnce(&[u8]) -> bool,
) -> io::Result<Option<String>> {
    let shown = |path: &Path| line(&path.to_string_lossy());
    let copy = keep_copy(path, is_same_kind).map_err(|error| {
        let text = format!(
            "{} already exists, and cannot be copied first ({error}); choose another name, or \
             remove the file",
            shown(path)
        );
        io::Error::new(error.kind(), text)
    })?;
    Ok(copy.map(|copy| {
        let (path, copy) = (shown(path), shown(&copy));
        format!("the output replaces {path}, which had other content; a copy is in {copy}")
    }))
}

/// Returns whether the `start` of a file begins with the first of `marks`, and has all the others.
pub fn has_marks(start: &[u8], marks: &[&str]) -> bool {
    let text = String::from_utf8_lossy(start);
    marks.first().is_some_and(|first| text.starts_with(first))
        && marks.iter().all(|mark| text.contains(mark))
}

/// Returns the path of the copy, if the file needs one.
fn keep_copy(path: &Path, is_same_kind: impl FnOnce(&[u8]) -> bool) -> io::Result<Option<PathBuf>> {
    // The write reports a path that is unusable.
    if !path.metadata().is_ok_and(|it| it.is_file() && it.len() > 0) {
        return Ok(None);
    }
    let mut start = Vec::new();
    File::open(path)?.take(START_BYTES).read_to_end(&mut start)?;
    if is_same_kind(&start) {
        return Ok(None);
    }
    let real = if path.is_symlink() { path.canonicalize()? } else { path.into() };
    copy_beside(&real).map(Some)
}

/// Durably copies `source` to the first free name that extends its own.
fn copy_beside(source: &Path) -> io::Result<PathBuf> {
    let (mut file, path) = create_unused(source)?;
    let copied = File::open(source).and_then(|mut source| io::copy(&mut source, &mut file));
    let copied = copied.and_then(|_| file.sync_all());
    drop(file);
    if let Err(error) = copied {
        let _ = fs::remove_file(&path);
        return Err(error);
    }
    // Not every system can sync a directory.
    let _ = File::open(path.with_file_name(".")).and_then(|directory| directory.sync_all());
    Ok(path)
}

fn create_unused(stem: &Path) -> io::Result<(File, PathBuf)> {
    let mut options = File::options();
    options.write(true).create_new(true);
    // The original may be a key.
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    for number in 1..=u16::MAX {
        let mut name = stem.as_os_str().to_os_string();
        name.push(if number == 1 { ".bak".into() } else { format!(".bak{number}") });
        match options.open(&name) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            file => return Ok((file?, name.into())),
        }
    }
    Err(ErrorKind::AlreadyExists.into())
}
