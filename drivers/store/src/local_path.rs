//! Tells plain local paths from text that the system would accept as the name of an unintended
//! place, such as `smb://nas` or `$HOME`.

use std::path::Path;

/// The problem with a path that is not [plain](is_plain), as a phrase that follows it.
pub const REASON: &str = "is not a plain local path";
/// The fix for such a path.
pub const ADVICE: &str = "write the full path on this computer or a mounted share, without a \
    variable and without quotes or spaces around it. In TOML, put a Windows path in single quotes";

/// Returns whether `path` names the place that it seems to. It does not access the file system.
pub fn is_plain(path: &str) -> bool {
    const QUOTES: [char; 7] = ['"', '\'', '“', '”', '„', '‘', '’'];
    // TOML makes a control character of `"D:\backups"`, and `cmd.exe` keeps quotes and spaces.
    if path.contains(char::is_control) || path != path.trim_matches([' ', '"']) {
        return false;
    }
    let has_server_or_drive = path.split_once(':').is_some_and(|(start, rest)| {
        !start.contains(['/', '\\']) && (start.contains('@') || rest.starts_with(['/', '\\', '~']))
    });
    let is_quoted = path.strip_prefix(QUOTES).is_some_and(|rest| rest.contains(QUOTES));
    let has_variable_or_share = path.starts_with(['$', '%']) || path.starts_with(r"\\");
    Path::new(path).is_absolute() || !(has_server_or_drive || is_quoted || has_variable_or_share)
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn only_local_paths_are_plain() {
        let absolute = ["/mnt/backups", "/mnt/a:/b", "/home/$a/b@c:d", "/Sam's game"];
        let relative = ["", "backups", "../a", "night-20:30", "./smb://a", "'90s"];
        for path in absolute.into_iter().chain(relative) {
            assert!(is_plain(path), "{path:?}");
        }
        let remote = ["smb://nas/a", "file:///a", "s3:/a", "me@nas:a", "nas:~/a", r"\\nas\a"];
        let windows = ["D:\u{8}ackups", r"D:\backups", "d:/backups", r"%USERPROFILE%\a"];
        let unexpanded = ["$HOME/a", "'/a'/b", "“/a”", "/a\"", "/a "];
        for path in remote.into_iter().chain(windows).chain(unexpanded) {
            assert!(!is_plain(path), "{path:?}");
        }
    }
}
