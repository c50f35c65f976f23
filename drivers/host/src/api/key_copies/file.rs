//! The file of key copies (`protocol/docs/formats.md`). It holds each player's deposit as it
//! arrived, encrypted to the node. Lines that cannot be read are reported and never dropped.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use bitcraps_api::key_copy::Recipient;
use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_protocol::identity::{Keypair, PeerId};
use bitcraps_store::data_dir::write_whole;

use crate::api::{hex, unhex};

const NAME: &str = "key-copies";
const HEADER: &str = "bitcraps key copies 1";
/// More than the largest valid file, which has 2,048 lines of 195 bytes.
const MAX_BYTES: u64 = 1 << 20;

/// The stored deposits, oldest first.
pub(super) struct CopyFile {
    path: PathBuf,
    copies: Vec<(PeerId, Vec<u8>)>,
    damaged: Vec<String>,
    /// The reason why the file could not be read. It is not overwritten then.
    error: Option<String>,
}

impl CopyFile {
    pub(super) fn load(data_dir: &Path, recipient: &Recipient) -> Self {
        let path = data_dir.join(NAME);
        let mut file = Self { path, copies: Vec::new(), damaged: Vec::new(), error: None };
        let text = read(&file.path).unwrap_or_else(|error| {
            file.error = Some(error.to_string());
            String::new()
        });
        for line in text.lines().skip(1).filter(|line| !line.is_empty()) {
            let copy = unhex(line).and_then(|message| {
                let seed = recipient.open_deposit(&message)?.seed;
                Some((Keypair::from_seed(*seed).peer(), message))
            });
            match copy {
                Some(copy) => file.copies.push(copy),
                None => file.damaged.push(line.to_owned()),
            }
        }
        file
    }

    /// Reads the file again if that has failed.
    pub(super) fn recover(&mut self, recipient: &Recipient) {
        if let Some(data_dir) = self.path.parent().filter(|_| self.error.is_some()) {
            *self = Self::load(data_dir, recipient);
        }
    }

    pub(super) fn players(&self) -> impl ExactSizeIterator<Item = PeerId> {
        self.copies.iter().map(|(player, _)| *player)
    }

    pub(super) fn get(&self, player: PeerId) -> Option<&[u8]> {
        self.copies.iter().find(|(of, _)| *of == player).map(|(_, message)| message.as_slice())
    }

    /// Stores or removes a player's copy. Nothing changes unless the file was written.
    pub(super) fn set(
        &mut self,
        player: PeerId,
        message: Option<&[u8]>,
    ) -> Result<(), RequestError> {
        let failed = |cause: &dyn std::fmt::Display| {
            tracing::warn!(%cause, "cannot store key copies");
            RequestError::new(
                Code::Failed,
                CauseCode::STORAGE_ERROR,
                "the host's computer cannot store key copies",
            )
        };
        if let Some(error) = &self.error {
            return Err(failed(error));
        }
        let mut copies = self.copies.clone();
        copies.retain(|(of, _)| *of != player);
        copies.extend(message.map(|message| (player, message.to_vec())));
        let lines = copies.iter().map(|(_, message)| hex(message)).chain(self.damaged.clone());
        let text: String =
            [HEADER.to_owned()].into_iter().chain(lines).map(|it| it + "\n").collect();
        write_whole(&self.path, text.as_bytes()).map_err(|error| failed(&error))?;
        self.copies = copies;
        Ok(())
    }

    /// Describes any damage to the file.
    pub(super) fn problem(&self) -> Option<String> {
        let path = self.path.display();
        match (&self.error, self.damaged.len()) {
            (Some(error), _) => Some(format!("cannot read {path}, so no keys are stored: {error}")),
            (None, 0) => None,
            (None, lines) => Some(format!(
                "{path} has lines that are damaged or were stored under another identity: {lines}"
            )),
        }
    }
}

fn read(path: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(String::new()),
        file => file?.take(MAX_BYTES).read_to_end(&mut bytes)?,
    };
    let text = String::from_utf8_lossy(&bytes).into_owned();
    if bytes.len() as u64 == MAX_BYTES || text.lines().next().is_some_and(|line| line != HEADER) {
        return Err(io::Error::other("it is damaged, or from a newer version"));
    }
    Ok(text)
}
