//! `game export` and `game import`: move a game to another computer in one
//! [archive](crate::cli::restore::archive).

use std::path::Path;

use anyhow::{Context as _, bail};
use bitcraps_host::config::Settings;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::lock::Lock;
use bitcraps_store::rescue::{Imported, Key, RestoreSource, Staging, Start};
use bitcraps_store::{Identity, files};
use bitcraps_tokio_node::backup::unix_seconds;
use serde_json::json;

use crate::cli::exit::Usage;
use crate::cli::output::{Output, aside, grouped, plain};
use crate::cli::restore::advice::{self, identity};
use crate::cli::restore::archive::{import_into, pack};

const OWN_EXPORT: &str = "warning: this file has the game as it left this computer. If it has been \
    played elsewhere since, do not start it here, which would undo those nights: export it there, \
    and import that new file first";

pub(crate) fn export(config: &Settings, file: &Path, output: Output) -> anyhow::Result<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    advice::check_move(config)?;
    let genesis = data_dir.genesis()?;
    let keypair = identity(&data_dir)?.keypair;
    let _lock = Lock::take(data_dir.directory())?;
    let start = Start { hosts: true, accepts_loss: false };
    advice::warn(&advice::consult(config, |guide| guide.check_start(&keypair, start))?);
    let is_sealed = Identity::outside(data_dir.directory())?.is_some_and(|key| key.is_sealed);
    let staging = Staging::new(&data_dir)?;
    let (created, paths) = staging.export(&genesis, &keypair, unix_seconds())?;

    let shown = file.display();
    let out = match files::private().write(true).create_new(true).open(file) {
        Err(error) if !files::is_full(error.kind()) => {
            bail!(Usage(format!("cannot create {shown}: {error}")))
        }
        out => out.with_context(|| format!("cannot create {shown}"))?,
    };
    if let Err(error) = pack(out, &paths).and_then(|()| files::sync_name(file)) {
        // The write error matters more.
        let _ = files::remove_file(file);
        return Err(error).context(format!("cannot write {shown}"));
    }
    staging.finish_export()?;
    if !config.remove_dealers.value && data_dir.removes_dealers().unwrap_or(true) {
        aside(
            "note: settings do not move: start once with --remove-dealers off on the new computer",
        );
    }
    if is_sealed {
        aside("note: the import needs your passphrase, or else your recovery phrase");
    }
    let view =
        json!({ "file": shown.to_string(), "height": created.newest.0, "encrypted": is_sealed });
    output.answer(&view, || {
        format!(
            "exported \"{}\" up to block {} to {shown}; it no longer starts on this computer\nThe \
             file holds your key: keep it private. On the new computer, run \"bitcraps game import \
             FILE\".",
            plain(&genesis.name.to_string()),
            grouped(created.newest.0)
        )
    })
}

pub(crate) fn import(config: &Settings, file: &Path, output: Output) -> anyhow::Result<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    if file.is_dir() || file.is_file() && RestoreSource::is_backup(file) {
        let step = advice::guide(&data_dir).restore_from(&file.to_string_lossy());
        let kind = if file.is_dir() { "folder" } else { "backup" };
        bail!(Usage(format!("{} is a {kind}, and not an export.\n{step}", file.display())));
    }
    advice::consult(config, |guide| guide.complete_set_aside())?;
    let _lock = Lock::take(data_dir.directory())?;
    let (keypair, Imported { genesis, height, is_own_export }) =
        import_into(&data_dir, &data_dir, file)?;
    if is_own_export {
        aside(OWN_EXPORT);
    }
    let next = advice::consult(config, |guide| guide.next(Key::Open(&keypair)))?;
    advice::warn(&next.warnings);
    let name = plain(&genesis.name.to_string());
    output.answer(&json!({ "name": name, "height": height.0, "next": next.to_string() }), || {
        let height = grouped(height.0);
        format!("imported \"{name}\" up to block {height}\n{next}")
    })
}
