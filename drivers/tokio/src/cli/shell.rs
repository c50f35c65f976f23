//! Commands in hints, written so that they can be pasted into the user's shell.

use std::borrow::Cow;
use std::env;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use bitcraps_protocol::time::BlockTime;
use bitcraps_store::rescue;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::sys;

pub(crate) const NAME: &str = "bitcraps";

/// The command prefix used in hints, including `--data-dir` if it was given.
static COMMAND_PREFIX: OnceLock<String> = OnceLock::new();
/// The arguments `--data-dir` and `--config`.
static PATHS: OnceLock<[Option<PathBuf>; 2]> = OnceLock::new();

/// Records the arguments `--data-dir` and `--config` for [`pasteable`] and [`notation`].
pub(super) fn set_paths(directory: Option<&Path>, config: Option<&Path>) {
    COMMAND_PREFIX.get_or_init(|| start(directory));
    PATHS.get_or_init(|| [directory, config].map(|path| path.map(Path::to_owned)));
}

/// Returns the notation of commands that run with the same data directory and configuration file.
pub(super) fn notation() -> rescue::Shell {
    let [data_dir, config] = PATHS.get().cloned().unwrap_or_default();
    let config = config.map(|path| format!(" --config {}", quoted(&path))).unwrap_or_default();
    let program = format!("{}{config}", start(None));
    rescue::Shell { program, data_dir, quote: |text| quoted(Path::new(text)), time: local_time }
}

/// Returns this process's command without the flag `omitted`, unless it has a gateway's token or
/// cannot take further flags.
pub(super) fn typed_without(omitted: &str) -> Option<String> {
    let words = env::args_os().skip(1).filter(|word| word != omitted).map(|word| {
        let word = word.to_str().filter(|word| *word != "--" && !word.contains("token="))?;
        sys::quote(word).filter(|_| !word.contains(char::is_control))
    });
    Some(format!("{} {}", start(None), words.collect::<Option<Vec<_>>>()?.join(" ")))
}

/// Returns the `host` command with these unquoted `words`, for this data directory.
pub(super) fn host_command(words: impl IntoIterator<Item = String>) -> String {
    let rescue::Shell { program, data_dir, .. } = notation();
    let data_dir = data_dir.map(|path| format!("--data-dir {}", quoted(&path)));
    let mut command = vec![program];
    command.extend(data_dir);
    command.push("host".into());
    command.extend(words.into_iter().map(|word| quoted(Path::new(&word))));
    command.join(" ")
}

fn local_time(time: BlockTime) -> String {
    let time = Timestamp::from_millisecond(time.as_millis().cast_signed()).unwrap_or_default();
    time.to_zoned_datetime(TimeZone::system()).strftime("%Y-%m-%d %H:%M:%S").to_string()
}

/// Replaces `bitcraps` in hints such as "take a seat with: bitcraps sit 1" with a command that runs
/// this binary on the same data directory. To prevent that in a command for other people, put it on
/// a line of its own, or leave out `bitcraps`.
pub(super) fn pasteable(text: &str) -> Cow<'_, str> {
    match COMMAND_PREFIX.get() {
        Some(start) => with_start(text, start),
        None => text.into(),
    }
}

fn with_start<'a>(text: &'a str, start: &str) -> Cow<'a, str> {
    if start == NAME || !text.contains(NAME) {
        return text.into();
    }
    let complete = |line: &str| {
        if line.contains("--data-dir") {
            return line.to_owned();
        }
        let line = line.replace(": bitcraps ", &format!(": {start} "));
        line.replace("`bitcraps ", &format!("`{start} "))
    };
    text.split_inclusive('\n').map(complete).collect()
}

/// Returns the shell-quoted command prefix for the node in `directory`.
pub(super) fn start(directory: Option<&Path>) -> String {
    let paths = env::var_os("PATH").unwrap_or_default();
    let program = match env::current_exe() {
        Ok(program) if !is_found(&program, &paths) => sys::call(&program.to_string_lossy()),
        Ok(_) | Err(_) => NAME.to_owned(),
    };
    match directory {
        Some(directory) => format!("{program} --data-dir {}", quoted(directory)),
        None => program,
    }
}

/// Returns whether the bare name is the way to run `program`: it is the first one in `paths`, or an
/// upgrade has replaced its file.
fn is_found(program: &Path, paths: &OsStr) -> bool {
    let file = format!("{NAME}{}", env::consts::EXE_SUFFIX);
    let first = env::split_paths(paths).map(|path| path.join(&file)).find(|path| path.is_file());
    first.is_some_and(|first| match program.canonicalize() {
        Ok(program) => first.canonicalize().is_ok_and(|first| first == program),
        Err(_) => true,
    })
}

fn quoted(path: &Path) -> String {
    let text = path.to_string_lossy();
    // The terminal would not show such text as the shell reads it.
    sys::quote(&text).filter(|_| !text.contains(char::is_control)).unwrap_or_else(|| "DIR".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hints_include_the_given_data_directory() {
        let start = format!("bitcraps --data-dir {}", quoted(Path::new("/home/a/my node")));
        let hint = with_start("take a seat with: bitcraps sit 1", &start);
        assert_eq!(hint, "take a seat with: bitcraps --data-dir '/home/a/my node' sit 1");
        let complete = "start one with: bitcraps node --data-dir /x";
        assert_eq!(with_start(complete, &start), complete);
        let both = format!("{complete}\ntake a seat with: bitcraps sit 1");
        assert_eq!(with_start(&both, &start), format!("{complete}\n{hint}"));
        let for_others = "each of them runs:\n  bitcraps network upgrade";
        assert_eq!(with_start(for_others, &start), for_others);
        assert_eq!(with_start("a table called bitcraps", &start), "a table called bitcraps");
    }

    #[test]
    fn path_that_cannot_be_quoted_becomes_a_placeholder() {
        assert_eq!(["/x; ls #\0", "/x\nls"].map(|path| quoted(Path::new(path))), ["DIR"; 2]);
    }

    #[test]
    fn bare_name_is_used_only_if_it_runs_this_program() {
        let [own, other, empty] = [(); 3].map(|()| tempfile::tempdir().unwrap());
        let file = format!("{NAME}{}", env::consts::EXE_SUFFIX);
        for directory in [&own, &other] {
            std::fs::write(directory.path().join(&file), "").unwrap();
        }
        let finds = |paths: &[&tempfile::TempDir]| {
            let paths = env::join_paths(paths.iter().map(|it| it.path())).unwrap();
            is_found(&own.path().join(&file), &paths)
        };
        assert!(finds(&[&empty, &own, &other]));
        assert!(!finds(&[&other, &own]) && !finds(&[&empty]));
        #[cfg(unix)]
        {
            std::os::unix::fs::symlink(own.path().join(NAME), empty.path().join(NAME)).unwrap();
            assert!(finds(&[&empty, &other]));
        }
    }
}
