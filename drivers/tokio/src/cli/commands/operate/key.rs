//! `key …`: the node's identity, its validator card, passphrase and recovery phrase.

use std::io::{self, IsTerminal as _};

use bitcraps_api::saved_text::decoded;
use bitcraps_api::user_file;
use bitcraps_host::config::Settings;
use bitcraps_protocol::chain::ValidatorCard;
use bitcraps_protocol::identity::ProofOfWork;
use bitcraps_store::Identity;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::identity::{Cost, Passphrase, given_passphrase, read_passphrase};
use bitcraps_store::lock::Lock;
use bitcraps_store::rescue::ExistingKey;
use serde::Serialize;
use zeroize::Zeroizing;

use crate::cli::args::{Key, NewPassphrase};
use crate::cli::exit::Usage;
use crate::cli::keys::{load, load_or_create, new_passphrase, outside, passphrase};
use crate::cli::output::{Output, aside};
use crate::cli::restore::advice;

const PHRASE_BYTES: u64 = 1024;

#[derive(Serialize)]
struct View {
    address: String,
    sealed: bool,
}

#[derive(Serialize)]
struct PhraseView<'a> {
    address: String,
    phrase: &'a str,
}

#[derive(Serialize)]
struct CardView {
    card: String,
    address: String,
}

pub(crate) fn run(config: &Settings, command: Key, output: Output) -> anyhow::Result<()> {
    let data_dir = &DataDir::new(&config.data_dir.value);
    let directory = data_dir.directory();
    match command {
        Key::Card => card(data_dir, output),
        Key::Seal { new } => {
            let _lock = Lock::take(directory)?;
            if outside(data_dir)?.is_sealed {
                return Err(Usage(
                    "the identity already has a passphrase; change it with: bitcraps key passphrase"
                        .into(),
                )
                .into());
            }
            let identity = load(data_dir, None)?;
            store(data_dir, &identity, Some(&new_passphrase(&new, true)?), output)
        }
        Key::Unseal => {
            let _lock = Lock::take(directory)?;
            if !outside(data_dir)?.is_sealed {
                return Err(Usage("the identity has no passphrase".into()).into());
            }
            let identity = load(data_dir, passphrase(data_dir)?.as_ref())?;
            store(data_dir, &identity, None, output)?;
            aside("the key is now protected only by file permissions");
            Ok(())
        }
        Key::Passphrase { new } => {
            let _lock = Lock::take(directory)?;
            if !outside(data_dir)?.is_sealed {
                return Err(Usage(
                    "the identity has no passphrase yet; set one with: bitcraps key seal".into(),
                )
                .into());
            }
            let identity = load(data_dir, passphrase(data_dir)?.as_ref())?;
            // The environment holds the old passphrase.
            store(data_dir, &identity, Some(&new_passphrase(&new, false)?), output)
        }
        Key::Export => {
            let identity = load(data_dir, passphrase(data_dir)?.as_ref())?;
            aside(
                "anyone who reads these words can use the key and spend its chips: write them on \
                 paper, and keep them secret",
            );
            let phrase = identity.phrase();
            let view = PhraseView { address: identity.address().to_string(), phrase: &phrase };
            output.answer(&view, || phrase.to_string())
        }
        Key::Import { new, replace, set_aside } => {
            let existing = match (replace, set_aside) {
                (true, _) => ExistingKey::Replace,
                (false, true) => ExistingKey::SetAside,
                (false, false) => ExistingKey::Keep,
            };
            import(config, &new, existing, output)
        }
    }
}

fn card(data_dir: &DataDir, output: Output) -> anyhow::Result<()> {
    let (identity, created) = load_or_create(data_dir, passphrase(data_dir)?.as_ref())?;
    if created {
        aside(&format!("created an identity in {}", data_dir.directory().display()));
    }
    let card = ValidatorCard::new(&identity.keypair, identity.proof).to_string();
    let view = CardView { card, address: identity.address().to_string() };
    output.answer(&view, || view.card.clone())
}

fn import(
    config: &Settings,
    new: &NewPassphrase,
    existing: ExistingKey,
    output: Output,
) -> anyhow::Result<()> {
    let mut phrase = Zeroizing::new(String::with_capacity(PHRASE_BYTES as usize));
    if io::stdin().is_terminal() {
        aside("type the 24 words, then press Enter:");
        // The words may span several lines; an empty line ends the input.
        while phrase.split(char::is_whitespace).filter(|word| has_letters(word)).count() < 24 {
            let read = io::stdin().read_line(&mut phrase)?;
            if read == 0 || read == 1 && has_letters(&phrase) {
                break;
            }
        }
    } else {
        let file = user_file::bytes_from(io::stdin(), PHRASE_BYTES as usize);
        let file =
            Zeroizing::new(file.map_err(|it| Usage(format!("cannot read the words: {it}")))?);
        // Lossy, because the words are ASCII even if the notes around them are in a legacy encoding.
        phrase.push_str(&String::from_utf8_lossy(&Zeroizing::new(decoded(&file))));
    }
    let passphrase = match (&new.new_passphrase_file, given_passphrase()?) {
        (Some(file), _) => Some(read_passphrase(file)?),
        (None, given) => given,
    };
    let bits = ProofOfWork::DEFAULT_BITS;
    let (identity, moved) = advice::consult(config, |guide| {
        guide.import_key(&phrase, bits, passphrase.as_ref(), existing)
    })?;
    if let Some(path) = moved {
        aside(&format!(
            "moved the game that nobody has joined, with its key, to {}",
            path.display()
        ));
    }
    if passphrase.is_none() {
        aside("the identity has no passphrase; set one with: bitcraps key seal");
    }
    print_identity(&identity, passphrase.is_some(), output)?;
    if let Some(notice) = advice::if_stopped(config) {
        advice::warn(&notice.warnings);
        aside(&notice.to_string());
    }
    Ok(())
}

fn has_letters(text: &str) -> bool {
    text.contains(char::is_alphabetic)
}

fn store(
    data_dir: &DataDir,
    identity: &Identity,
    passphrase: Option<&Passphrase>,
    output: Output,
) -> anyhow::Result<()> {
    identity.store(data_dir.directory(), passphrase, Cost::RECOMMENDED)?;
    if passphrase.is_some() {
        aside(
            "If you forget the passphrase, only the recovery phrase opens the key and its backups. \
             Write it down now: bitcraps key export",
        );
    }
    print_identity(identity, passphrase.is_some(), output)
}

fn print_identity(identity: &Identity, sealed: bool, output: Output) -> anyhow::Result<()> {
    let view = View { address: identity.address().to_string(), sealed };
    let how = if sealed { "encrypted with a passphrase" } else { "no passphrase" };
    output.answer(&view, || format!("{}: {how}", view.address))
}
