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
/// The copy is beside the file, or else in the temporary directory. If there can be none, the warning
/// says so: scripts that overwrite such a file must keep working.
pub fn preserve(path: &Path, is_same_kind: impl FnOnce(&[u8]) -> bool) -> Option<String> {
    keep_copy(path, is_same_kind).transpose().map(|kept| warning(path, kept))
}

/// Like [`preserve`], for an output that is a new file. It renames a file that cannot be copied, such
/// as another user's.
pub fn preserve_or_rename(path: &Path, is_same_kind: impl FnOnce(&[u8]) -> bool) -> Option<String> {
    let kept = keep_copy(path, is_same_kind).transpose()?;
    Some(warning(path, kept.or_else(|error| set_aside(path).map_err(|_| error))))
}

/// Returns whether the `start` of a file begins with the first of `marks`, and has all the others.
pub fn has_marks(start: &[u8], marks: &[&str]) -> bool {
    let text = String::from_utf8_lossy(start);
    marks.first().is_some_and(|first| text.starts_with(first))
        && marks.iter().all(|mark| text.contains(mark))
}

fn warning(path: &Path, kept: io::Result<PathBuf>) -> String {
    let outcome = match kept {
        Ok(copy) => format!("had other content; a copy is in {}", line(&copy.to_string_lossy())),
        Err(error) => format!("cannot be copied first ({error})"),
    };
    format!("the output replaces {}, which {outcome}", line(&path.to_string_lossy()))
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
    let real = if path.is_symlink() { path.canonicalize() } else { Ok(path.into()) };
    let copy = real.and_then(|real| copy_as(path, &real)).or_else(|error| {
        copy_as(path, &std::env::temp_dir().join("bitcraps-replaced")).map_err(|_| error)
    });
    copy.map(Some)
}

/// Renames a file to the name that its copy would have.
fn set_aside(path: &Path) -> io::Result<PathBuf> {
    let (_, kept) = create_unused(path)?;
    if let Err(error) = fs::rename(path, &kept) {
        let _ = fs::remove_file(&kept);
        return Err(error);
    }
    Ok(kept)
}

/// Durably copies `source` to the first free name that extends `stem`.
fn copy_as(source: &Path, stem: &Path) -> io::Result<PathBuf> {
    let (mut file, path) = create_unused(stem)?;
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
