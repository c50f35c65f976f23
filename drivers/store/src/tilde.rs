//! Tilde expansion. Shells expand `~` only at the start of a word, so it arrives unexpanded from
//! files, variables and `--flag=~/path`.

use std::path::{Component, Path, PathBuf};

/// The environment variable with the home directory.
pub const HOME_VARIABLE: &str = if cfg!(windows) { "USERPROFILE" } else { "HOME" };

/// Replaces a leading `~` with `home`. Use `./~` for a directory named `~`.
///
/// # Errors
///
/// Fails if there is no home directory, or if the path starts with another user's (`~name`).
pub fn expand(path: &Path, home: Option<&Path>) -> Result<PathBuf, &'static str> {
    let mut parts = path.components();
    match parts.next() {
        Some(Component::Normal(first)) if first == "~" => {
            let home = home.ok_or("cannot expand ~ without a home directory: use the full path")?;
            let rest = parts.as_path();
            let is_home = rest.as_os_str().is_empty();
            Ok(if is_home { home.to_owned() } else { home.join(rest) })
        }
        Some(Component::Normal(first)) if first.as_encoded_bytes().starts_with(b"~") => {
            Err("~user is not supported: use the full path")
        }
        _ => Ok(path.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tilde_expands_to_home_or_is_rejected() {
        let home = Some(Path::new("/home/player"));
        let cases = [
            ("~", "/home/player"),
            ("~/", "/home/player"),
            ("~/backups/a", "/home/player/backups/a"),
            ("/srv/~/a", "/srv/~/a"),
            ("./~", "./~"),
            ("backups", "backups"),
            ("", ""),
        ];
        for (path, expected) in cases {
            assert_eq!(expand(Path::new(path), home), Ok(expected.into()), "{path}");
        }
        assert!(expand(Path::new("~/a"), None).is_err());
        assert!(expand(Path::new("~bob/a"), home).is_err());
    }
}
