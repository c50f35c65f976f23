//! Writes the files that options name. Content of another kind is [kept](output_file).

use std::path::Path;
use std::{fs, io};

use anyhow::Context as _;
use bitcraps_api::output_file;
pub(crate) use bitcraps_api::output_file::has_marks;
use bitcraps_store::data_dir::write_whole;

use super::{aside, plain};

/// Keeps a copy of the file at `path` and warns, unless `is_same_kind` accepts its start.
pub(crate) fn preserve(path: &Path, is_same_kind: impl FnOnce(&[u8]) -> bool) -> io::Result<()> {
    if let Some(warning) = output_file::preserve(path, is_same_kind)? {
        aside(&format!("warning: {warning}"));
    }
    Ok(())
}

/// Writes a file in place, with the usual permissions.
pub(crate) fn write(
    path: &Path,
    bytes: &[u8],
    is_same_kind: impl FnOnce(&[u8]) -> bool,
) -> anyhow::Result<()> {
    preserve(path, is_same_kind)?;
    fs::write(path, bytes).with_context(|| format!("cannot write {}", path.display()))
}

/// Replaces a file atomically with one that only its owner can read. A stream is written to instead.
pub(crate) fn replace(
    path: &Path,
    bytes: &[u8],
    is_same_kind: impl FnOnce(&[u8]) -> bool,
) -> anyhow::Result<()> {
    if is_stream(path) {
        return write(path, bytes, is_same_kind);
    }
    if let Ok(target) = path.read_link() {
        let [link, target] = [path, &target].map(|path| plain(&path.to_string_lossy()));
        aside(&format!("warning: the output replaces the link {link}; {target} is unchanged"));
    } else {
        preserve(path, is_same_kind)?;
    }
    Ok(write_whole(path, bytes)?)
}

/// Returns whether `path` is a pipe, a socket, a terminal or the like, or a name such as
/// `/dev/stdout`, which may lead to a regular file.
#[cfg(unix)]
fn is_stream(path: &Path) -> bool {
    use std::os::unix::fs::FileTypeExt as _;
    /// The most links that Linux follows.
    const MAX_LINKS: usize = 40;
    let is_special =
        |kind: fs::FileType| kind.is_fifo() || kind.is_char_device() || kind.is_socket();
    let next = |link: &std::path::PathBuf| Some(link.parent()?.join(link.read_link().ok()?));
    let mut names = std::iter::successors(Some(path.to_owned()), next).take(MAX_LINKS);
    path.metadata().is_ok_and(|it| is_special(it.file_type()))
        || names.any(|name| name.starts_with("/dev/fd") || name.starts_with("/proc/self/fd"))
}

#[cfg(not(unix))]
fn is_stream(path: &Path) -> bool {
    path.as_os_str().to_string_lossy().starts_with(r"\\.\pipe\")
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::os::fd::AsRawFd as _;
    use std::os::unix::fs::{PermissionsExt as _, symlink};

    use super::*;

    fn is_output(start: &[u8]) -> bool {
        has_marks(start, &["out"])
    }

    /// Returns `name=content` for each file.
    fn contents(directory: &Path) -> Vec<String> {
        let describe = |entry: fs::DirEntry| {
            let text = fs::read_to_string(entry.path()).unwrap_or_default();
            format!("{}={text}", entry.file_name().display())
        };
        let mut all: Vec<_> = directory.read_dir().unwrap().flatten().map(describe).collect();
        all.sort();
        all
    }

    #[test]
    fn only_other_content_is_copied_and_no_copy_replaces_a_file() {
        let home = tempfile::tempdir().unwrap();
        let at = |name| home.path().join(name);
        symlink("missing", at("a.bak2")).unwrap();
        for earlier in ["", "one", "out 1", "about"] {
            fs::write(at("a"), earlier).unwrap();
            replace(&at("a"), b"out 2", is_output).unwrap();
        }
        assert_eq!(contents(home.path()), ["a.bak2=", "a.bak3=about", "a.bak=one", "a=out 2"]);
        assert_eq!(at("a.bak").metadata().unwrap().permissions().mode() & 0o077, 0);
    }

    #[test]
    fn content_behind_links_survives() {
        let home = tempfile::tempdir().unwrap();
        let at = |name| home.path().join(name);
        fs::write(at("a"), "notes").unwrap();
        for link in ["b", "c"] {
            symlink("a", at(link)).unwrap();
        }
        replace(&at("b"), b"out 1", is_output).unwrap();
        write(&at("c"), b"out 2", is_output).unwrap();
        assert_eq!(contents(home.path()), ["a.bak=notes", "a=out 2", "b=out 1", "c=out 2"]);
    }

    #[test]
    fn pipes_and_descriptors_are_written_to() {
        let home = tempfile::tempdir().unwrap();
        let at = |name| home.path().join(name);
        let (reader, writer) = io::pipe().unwrap();
        let file = fs::File::create(at("file")).unwrap();
        for (link, number) in [("pipe", writer.as_raw_fd()), ("stdout", file.as_raw_fd())] {
            symlink(format!("/dev/fd/{number}"), at(link)).unwrap();
            replace(&at(link), b"out", is_output).unwrap();
        }
        drop(writer);
        assert_eq!(io::read_to_string(reader).unwrap(), "out");
        assert_eq!(fs::read_to_string(at("file")).unwrap(), "out");
    }

    #[test]
    fn file_that_cannot_be_copied_is_not_replaced() {
        let home = tempfile::tempdir().unwrap();
        // The name leaves no room for `.bak`, which stops even root.
        let longest = home.path().join("a".repeat(255));
        fs::write(&longest, "notes").unwrap();
        for result in [write(&longest, b"out", is_output), replace(&longest, b"out", is_output)] {
            let error = result.unwrap_err().to_string();
            assert!(error.ends_with("choose another name, or remove the file"), "{error}");
        }
        assert_eq!(fs::read_to_string(&longest).unwrap(), "notes");
    }
}
