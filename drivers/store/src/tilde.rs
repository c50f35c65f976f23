//! Paths that begin with `~`. A shell expands it only at the beginning of a word, so it arrives
//! unchanged from files, variables and `--flag=~/path`.

use std::path::{Component, Path, PathBuf};

/// Replaces a leading `~` by the directory `home`. `./~` names a directory called `~`.
///
/// # Errors
///
/// If there is no home directory, or if the path begins with that of another user (`~name`).
pub fn expand(path: &Path, home: Option<&Path>) -> Result<PathBuf, &'static str> {
    let mut parts = path.components();
    match parts.next() {
        Some(Component::Normal(first)) if first == "~" => {
            let home = home.ok_or("there is no home directory for ~: write the whole path")?;
            let rest = parts.as_path();
            let is_home = rest.as_os_str().is_empty();
            Ok(if is_home { home.to_owned() } else { home.join(rest) })
        }
        Some(Component::Normal(first)) if first.as_encoded_bytes().starts_with(b"~") => {
            Err("~ stands only for your own home directory: write the whole path")
        }
        _ => Ok(path.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tilde_is_the_home_directory_or_refused() {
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
