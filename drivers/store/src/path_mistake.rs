//! Recognizes paths that the system accepts, but that do not name the place that their author meant.

/// The advice for a Windows path in a TOML file.
pub const QUOTING_ADVICE: &str = r"in double quotes, a backslash starts an escape: write a Windows path in single quotes, as in 'D:\backups', or with forward slashes";

/// The reason why a path names an unintended place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mistake {
    /// It has a control character, as `"D:\backups"` has in TOML.
    Escaped,
    /// It is a URL, or a remote path of `scp`.
    Remote,
    /// It is a Windows path, and this is another system.
    Windows,
    /// It starts with an environment variable, which only a shell expands.
    Variable,
    /// It is any other relative path. That is only a mistake where it is stored for later runs.
    Relative,
}

impl Mistake {
    /// Examines the text of a path. It does not access the file system.
    pub fn find(path: &str) -> Option<Self> {
        if path.contains(char::is_control) {
            return Some(Self::Escaped);
        }
        if path.is_empty() || std::path::Path::new(path).is_absolute() {
            return None;
        }
        let is_windows = match path.as_bytes() {
            [drive, b':', b'\\' | b'/', ..] => drive.is_ascii_alphabetic(),
            other => other.starts_with(br"\\"),
        };
        let is_remote = path.split_once(':').is_some_and(|(host, rest)| {
            host.len() > 1
                && !host.contains(['/', '\\'])
                && (host.contains('@') || rest.starts_with(['/', '~']))
        });
        Some(match path {
            _ if is_windows && !cfg!(windows) => Self::Windows,
            _ if is_remote => Self::Remote,
            _ if path.starts_with(['$', '%']) => Self::Variable,
            _ => Self::Relative,
        })
    }

    /// Returns the problem, as a phrase that follows the quoted path.
    pub const fn reason(self) -> &'static str {
        match self {
            Self::Escaped => "contains a control character",
            Self::Remote => "looks like the address of a server, and not like a local path",
            Self::Windows => {
                "is a Windows path, which here is just a name in the working directory"
            }
            Self::Variable => "starts with a variable, which is not expanded",
            Self::Relative => "depends on the working directory",
        }
    }

    /// Returns the suggested fix.
    pub const fn advice(self) -> &'static str {
        match self {
            Self::Escaped => QUOTING_ADVICE,
            Self::Remote => "mount the server's share, and use the full path of its mount point",
            Self::Windows | Self::Relative => "use the full path",
            Self::Variable => "use the full path, or ~/ for your home directory",
        }
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn path_mistakes_are_classified() {
        let cases: [(_, &[&str]); 6] = [
            (None, &["", "/mnt/backups", "/mnt/a:/b", "/home/$a/b@c:d"]),
            (Some(Mistake::Escaped), &["D:\u{8}ackups", "/a\tb", "\\nas\u{8}ackups"]),
            (
                Some(Mistake::Remote),
                &["smb://nas/a", "file:///a", "S3://a", "s3:/a", "me@nas:a", "nas:/a", "nas:~/a"],
            ),
            (Some(Mistake::Windows), &[r"D:\backups", "d:/backups", r"\\nas\backups"]),
            (Some(Mistake::Variable), &["$HOME/a", r"%USERPROFILE%\a"]),
            (Some(Mistake::Relative), &["backups", "../a", "night-20:30", "./smb://a"]),
        ];
        for (expected, paths) in cases {
            for path in paths {
                assert_eq!(Mistake::find(path), expected, "{path:?}");
            }
        }
    }
}
