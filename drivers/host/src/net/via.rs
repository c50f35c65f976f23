//! The gateways that a node uses: those that its user named, and those of its ticket. A node
//! contacts no others.

use std::path::PathBuf;

use bitcraps_api::gateway::{Gateway, IrohEndpoint, TICKET_GATEWAYS};
use bitcraps_store::data_dir::{DataDir, DataDirError};

use crate::config::{Settings, Source};

/// The file with the last `via` from a flag or variable: one gateway per line, or [`OFF`].
const GIVEN: &str = "via";
/// The file with the path of the last `via_roots` from a flag or variable.
const ROOTS: &str = "via-roots";
/// The file with the gateways of the accepted ticket.
const INVITED: &str = "ticket-gateways";
const OFF: &str = "off";

/// A node's gateways, from the settings, earlier runs and the accepted ticket.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Via {
    /// The gateways, with their tokens; at most [`TICKET_GATEWAYS`].
    pub gateways: Vec<Gateway>,
    /// A PEM file with further root certificates.
    pub roots: Option<PathBuf>,
}

impl Via {
    /// Collects the gateways. The settings replace those of earlier runs, and precede the ticket's.
    /// A `ticket` that is not empty stands for the stored one, as if it had been accepted. With
    /// `exchange` off, earlier runs and tickets supply only the gateways that the settings name.
    pub fn load(
        config: &Settings,
        data_dir: &DataDir,
        ticket: &[Gateway],
    ) -> Result<Self, DataDirError> {
        let named = match config.via.value.clone() {
            Some(none) if none.is_empty() => {
                read(data_dir, GIVEN)?.or_else(|| (!ticket.is_empty()).then(Vec::new))
            }
            named => named,
        };
        let Some(mut gateways) = named else { return Ok(Self::default()) };
        let invited = match ticket {
            [] => read(data_dir, INVITED)?.unwrap_or_default(),
            ticket => ticket.to_vec(),
        };
        for invited in invited {
            match gateways.iter_mut().find(|named| named.is_same(&invited)) {
                Some(named) if named.token().is_none() => *named = invited,
                Some(_) => {}
                None => gateways.push(invited),
            }
        }
        if !config.exchange.value {
            gateways.retain(|gateway| is_configured(config, gateway));
        }
        gateways.truncate(TICKET_GATEWAYS);
        let roots = match config.via_roots.source {
            Source::Default if config.via_roots.value.is_none() => {
                data_dir.read(ROOTS)?.filter(|path| !path.is_empty()).map(Into::into)
            }
            Source::Default | Source::Flag | Source::Environment | Source::File(_) => {
                config.via_roots.value.clone()
            }
        };
        Ok(Self { gateways, roots })
    }

    /// Stores the settings that came from a flag or variable, which the next start may omit.
    pub fn store(config: &Settings, data_dir: &DataDir) -> Result<(), DataDirError> {
        to_remember(config)
            .iter()
            .try_for_each(|(name, text)| data_dir.write(name, text.as_bytes()))
    }

    /// Predicts whether [`store`](Self::store) will succeed. It changes nothing.
    #[doc(hidden)]
    pub fn check_store(config: &Settings, data_dir: &DataDir) -> Result<(), DataDirError> {
        to_remember(config).iter().try_for_each(|(name, _)| data_dir.check_write(name))
    }

    /// Stores the gateways of an accepted ticket. They replace those of an earlier ticket, and a
    /// remembered `off`.
    pub fn accept(gateways: &[Gateway], data_dir: &DataDir) -> Result<(), DataDirError> {
        if gateways.is_empty() {
            return Ok(());
        }
        if read(data_dir, GIVEN)?.is_none() {
            data_dir.write(GIVEN, b"")?;
        }
        data_dir.write(INVITED, lines(gateways).as_bytes())
    }
}

/// Returns whether `via` or the address of one of the `peers` names `gateway`.
fn is_configured(config: &Settings, gateway: &Gateway) -> bool {
    let mut peers = config.peers.value.iter().filter_map(|peer| peer.parse::<IrohEndpoint>().ok());
    config.via.value.iter().flatten().any(|named| named.is_same(gateway))
        || peers.any(|peer| peer.gateway.is_same(gateway))
}

/// Returns the file name and content for each setting that came from a flag or variable.
fn to_remember(config: &Settings) -> Vec<(&'static str, String)> {
    let is_given = |source: &Source| matches!(source, Source::Flag | Source::Environment);
    let mut files = Vec::new();
    if is_given(&config.via.source) {
        files.push((GIVEN, config.via.value.as_deref().map_or(OFF.into(), lines)));
    }
    if is_given(&config.via_roots.source) {
        // The next start may have another working directory.
        let path = config.via_roots.value.as_ref().and_then(|it| it.canonicalize().ok());
        files.push((ROOTS, path.unwrap_or_default().to_string_lossy().into_owned()));
    }
    files
}

/// Returns whether a node without the setting `via` would use a gateway.
pub(crate) fn is_remembered(data_dir: &DataDir) -> Result<bool, DataDirError> {
    let Some(given) = read(data_dir, GIVEN)? else { return Ok(false) };
    Ok(!given.is_empty() || !read(data_dir, INVITED)?.unwrap_or_default().is_empty())
}

/// Reads a list of gateways, which is empty if the file is missing; `None` for `off`.
fn read(data_dir: &DataDir, name: &str) -> Result<Option<Vec<Gateway>>, DataDirError> {
    let text = data_dir.read(name)?.unwrap_or_default();
    Ok((text != OFF).then(|| text.lines().filter_map(|line| line.parse().ok()).collect()))
}

fn lines(gateways: &[Gateway]) -> String {
    gateways.iter().map(|gateway| gateway.with_token() + "\n").collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Overrides, Settings};

    #[test]
    fn flag_is_remembered_and_precedes_the_ticket() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = DataDir::new(home.path());
        let start = |via: Option<&str>| {
            let mut flags = Overrides::in_dir(home.path());
            flags.layer.via = via.map(|via| vec![via.into()]);
            let config = Settings::load(flags, []).unwrap().settings;
            Via::store(&config, &data_dir).unwrap();
            let gateways = Via::load(&config, &data_dir, &[]).unwrap().gateways;
            gateways.iter().map(Gateway::with_token).collect::<Vec<_>>().join(" ")
        };
        let accept = || Via::accept(&["t.org?token=T".parse().unwrap()], &data_dir).unwrap();
        assert_eq!(start(None), "");
        assert_eq!(start(Some("a.org?token=A")), "a.org?token=A");
        accept();
        assert_eq!(start(None), "a.org?token=A t.org?token=T");
        assert_eq!(start(Some("t.org")), "t.org?token=T");
        assert_eq!(start(Some("t.org?token=NEW")), "t.org?token=NEW");
        assert_eq!([start(Some("off")), start(None)], ["", ""]);
        accept();
        assert_eq!(start(None), "t.org?token=T");
    }

    #[test]
    fn remembered_gateway_is_used_without_exchange_only_if_a_setting_names_it() {
        let home = tempfile::tempdir().unwrap();
        let data_dir = DataDir::new(home.path());
        let ticket = ["a.org?token=A", "b.org?token=B"].map(|gateway| gateway.parse().unwrap());
        Via::accept(&ticket, &data_dir).unwrap();
        let mut config = Settings::embedded(home.path());
        config.exchange.value = false;
        let used = |config: &Settings| Via::load(config, &data_dir, &[]).unwrap().gateways;
        assert_eq!(used(&config), []);
        config.peers.value = vec![format!("{}@b.org", "ab".repeat(32))];
        assert_eq!(used(&config), ticket[1..]);
        config.via.value = Some(vec!["a.org".parse().unwrap()]);
        assert_eq!(used(&config), ticket);
    }
}
