//! Describes the files that accompany a backup's blocks, for the `backup` commands.

use bitcraps_protocol::identity::Keypair;
use bitcraps_store::backup::{ATTACHMENT_EXTENSION, Attached, Backup, Target, attachment_name};
use bitcraps_store::data_dir::layout;
use serde::Serialize;

use crate::cli::exit::sentence;
use crate::cli::output::plain;

#[derive(Debug, Serialize)]
pub(super) struct AttachmentView {
    /// The file that has them: the backup, or the `.files` of an earlier release.
    name: String,
    state: State,
    /// The secret files in it, if it is intact.
    secrets: Vec<String>,
    /// The other files in it.
    others: Vec<String>,
    /// The reason why it is unreadable.
    error: Option<String>,
}

#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
enum State {
    Intact,
    Encrypted,
    Missing,
    Damaged,
    Unreadable,
}

impl AttachmentView {
    pub(super) fn read(target: &dyn Target, backup: &Backup, keypair: Option<&Keypair>) -> Self {
        let mut files = Vec::new();
        let mut error = None;
        let state = match Attached::of(target, backup, keypair) {
            Attached::Intact(names) => {
                files = names;
                State::Intact
            }
            Attached::Encrypted => State::Encrypted,
            Attached::Missing => State::Missing,
            Attached::Unreadable(cause) if cause.is_damage() => State::Damaged,
            Attached::Unreadable(cause) => {
                error = Some(sentence(&cause.into()));
                State::Unreadable
            }
        };
        let is_secret = |name: &String| layout::find(name).is_some_and(|row| row.is_secret);
        let (secrets, others) = files.into_iter().partition(is_secret);
        let name =
            if backup.stands_alone() { backup.name.clone() } else { attachment_name(&backup.name) };
        Self { name, state, secrets, others, error }
    }

    pub(super) fn words(&self) -> String {
        match self.state {
            State::Intact if self.secrets.is_empty() => "secrets: the node had none".into(),
            State::Intact => format!("secrets: {}", plain(&self.secrets.join(", "))),
            State::Encrypted => "secrets: stored, and only its key shows which".into(),
            State::Missing => "secrets: none, because they are missing".into(),
            State::Damaged => "secrets: none, because they are damaged".into(),
            State::Unreadable => {
                format!("secrets: unknown: {}", self.error.as_deref().unwrap_or_default())
            }
        }
    }

    /// Returns the next step if the backup is not whole.
    pub(super) fn warning(&self) -> Option<String> {
        match self.state {
            State::Intact | State::Encrypted => None,
            State::Missing | State::Damaged | State::Unreadable => {
                let remedy = match self.name.ends_with(ATTACHMENT_EXTENSION) {
                    true => &format!(
                        "If you have an intact {}, copy it beside the backup; otherwise make",
                        plain(&self.name)
                    ),
                    false => "Make",
                };
                Some(format!(
                    "warning: this backup alone cannot restore a private network's keys, a game's \
                     link or spare keys. {remedy} a new backup"
                ))
            }
        }
    }
}
