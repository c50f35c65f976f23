//! The command line. The flags are the settings of [`bitcraps_host::config`], with the same meaning
//! as for `bitcraps node`.

use std::ffi::OsString;
use std::path::PathBuf;

use bitcraps_host::config::Overrides;
use bitcraps_host::launch::exit::Usage;
use lexopt::{Arg, Parser};

const HELP: &str = "\
Runs a BitCraps node on small machines.

Usage: bitcraps-smol node [OPTIONS]

The data directory must have a network, from `bitcraps join`, `bitcraps network new` or --genesis.
Use the `bitcraps` command to control the node: bitcraps --data-dir DIR status

Options:
  --data-dir DIR         Directory for the identity, the network and the journal
                         [default: ~/.local/share/bitcraps]
  --config FILE          Configuration file [default: bitcraps.toml in the data directory]
  --genesis FILE         Genesis file from `network new`; first start only
  --network-key FILE     Key file of a private network, from `network new`; first start only
  --listen IP:PORT       Address to listen on for peers
                         [default: 0.0.0.0:7711, or after `join` a free port
                         that later starts reuse]
  --listen-wait TIME     Wait this long for this computer to get that address [default: off]
  --peers HOST:PORT,…    Bootstrap peers to connect to
  --advertise HOST:PORT,…  Addresses of this node to put in tickets
                         [default: the listen address]
  --lan on|off           Announce this node and discover peers on the local network
                         [default: on]
  --links N              Maximum number of peers [default: 64]
  --exchange on|off      Exchange addresses; if off, dial only --peers [default: on]
  --allow, --deny peer:HEX|address:HOST,…
                         Peers to always accept, and peers to reject;
                         * matches any text, and HOST can be a range such as 10.0.0.0/8
  --history archive|full|light
                         How many blocks to keep [default: archive]
  --light                Run as a light node, which verifies proofs and stores no blocks
  --isolated             Connect to nobody, not even to stored peers; for testing a backup
  --log FILTER           Log filter for standard error, such as `debug`
  --log-format text|json|logfmt
                         Log format [default: text]
  --security development|staging|production|high
                         Security level to enforce at startup [default: development]
  --remove-dealers on|off
                         As a validator, vote to remove a dealer that has frozen a roll;
                         remembered for later starts [default: on]
  --session-timeout TIME Maximum lifetime of inbound connections, such as 12h
  --max-bandwidth-mbps N Total bandwidth limit per direction, in Mbit/s
  --accept-lost-journal  Vote even though this validator's journal was lost. It may then
                         contradict its earlier votes, which is evidence against it: use this
                         only if no other validator can help it to recover
  --help, --version

Settings can also be environment variables: BITCRAPS_DATA_DIR, BITCRAPS_LISTEN and so on.
The passphrase of a sealed identity is read from the file named by BITCRAPS_PASSPHRASE_FILE, or from
BITCRAPS_PASSPHRASE.

Examples:
  bitcraps --data-dir b key card                 create an identity in b
  bitcraps-smol node --data-dir b --genesis a/genesis --listen 127.0.0.1:7712 --peers 127.0.0.1:7711
  bitcraps --data-dir b status

SIGTERM and SIGINT stop the node.
Exit codes: 0 success, 1 other errors, 2 invalid arguments or settings,
4 refused for safety, 5 disk full, 6 disk failure.";

/// The action that the command line selects.
pub(crate) enum Invocation {
    Node(Box<Arguments>),
    Text(String),
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Arguments {
    pub(crate) flags: Overrides,
    pub(crate) genesis: Option<PathBuf>,
    pub(crate) network_key: Option<PathBuf>,
    pub(crate) accept_lost_journal: bool,
}

/// Parses the arguments after the program's name.
pub(crate) fn read(arguments: impl IntoIterator<Item = OsString>) -> Result<Invocation, Usage> {
    let mut read = Arguments::default();
    let mut is_node = false;
    let mut parser = Parser::from_args(arguments);
    let usage = |error: lexopt::Error| Usage(format!("{error}; see bitcraps-smol --help"));
    while let Some(argument) = parser.next().map_err(usage)? {
        let name = match argument {
            Arg::Short('h') | Arg::Long("help") => return Ok(Invocation::Text(HELP.into())),
            Arg::Short('V') | Arg::Long("version") => {
                let version = env!("CARGO_PKG_VERSION");
                return Ok(Invocation::Text(format!("bitcraps-smol {version}")));
            }
            Arg::Value(value) if !is_node && value == "node" => {
                is_node = true;
                continue;
            }
            Arg::Long("accept-lost-journal") => {
                read.accept_lost_journal = true;
                continue;
            }
            Arg::Long(name @ ("light" | "isolated")) => {
                read.flags.layer.set(name, "on".into());
                continue;
            }
            Arg::Long(name) => name.to_owned(),
            Arg::Short(_) | Arg::Value(_) => return Err(usage(argument.unexpected())),
        };
        let value = |parser: &mut Parser| parser.value().map_err(usage);
        match &*name {
            "data-dir" => read.flags.data_dir = Some(value(&mut parser)?.into()),
            "config" => read.flags.config = Some(value(&mut parser)?.into()),
            "genesis" => read.genesis = Some(value(&mut parser)?.into()),
            "network-key" => read.network_key = Some(value(&mut parser)?.into()),
            "listen" | "peers" | "advertise" | "lan" | "links" | "exchange" | "allow" | "deny"
            | "history" | "log" | "log-format" | "security" | "session-timeout"
            | "max-bandwidth-mbps" | "remove-dealers" | "listen-wait" => {
                let text = value(&mut parser)?.into_string();
                let text = text.map_err(|_| Usage(format!("--{name} is not valid UTF-8")))?;
                read.flags.layer.set(&name.replace('-', "_"), text);
            }
            _ => return Err(usage(Arg::Long(&name).unexpected())),
        }
    }
    match is_node {
        true => Ok(Invocation::Node(Box::new(read))),
        false => Err(Usage("the command is missing; see bitcraps-smol --help".into())),
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_host::config::{RawSettings, Settings};

    use super::*;

    fn arguments(line: &str) -> Result<Invocation, Usage> {
        read(line.split_whitespace().map(OsString::from))
    }

    #[test]
    fn flags_are_settings() {
        let line = "--data-dir d node --listen 1.2.3.4:5 --peers a:1,b:2 --links=7 --log info \
                    --genesis g --network-key k --accept-lost-journal";
        let Ok(Invocation::Node(read)) = arguments(line) else { panic!("the arguments are valid") };
        let mut flags = Overrides::in_dir("d");
        flags.layer.listen = Some("1.2.3.4:5".into());
        flags.layer.peers = Some(vec!["a:1".into(), "b:2".into()]);
        flags.layer.links = Some("7".into());
        flags.layer.log = Some("info".into());
        let (genesis, network_key) = (Some("g".into()), Some("k".into()));
        let expected = Arguments { flags, genesis, network_key, accept_lost_journal: true };
        assert_eq!(*read, expected);
    }

    #[test]
    fn help_lists_exactly_the_settings_that_have_flags() {
        let flags = Overrides::without_data_dir();
        for setting in Settings::explain(flags, []).1 {
            let flag = format!("--{}", setting.name.replace('_', "-"));
            let value = if matches!(&*setting.name, "light" | "isolated") { "" } else { "on" };
            let parsed = arguments(&format!("node {flag} {value}"));
            assert_eq!(parsed.is_ok(), HELP.split([' ', ',']).any(|word| word == flag), "{flag}");
            if let Ok(Invocation::Node(read)) = parsed {
                let mut expected = RawSettings::default();
                expected.set(&setting.name, "on".into());
                assert_eq!(read.flags.layer, expected, "{flag}");
            }
        }
    }

    #[test]
    fn rejects_unknown_arguments_and_prints_help() {
        for line in ["", "join", "node node", "node --lisen x", "node --listen", "node -x"] {
            assert!(arguments(line).is_err(), "{line}");
        }
        for line in ["--help", "node --help", "-h", "--version"] {
            assert!(matches!(arguments(line), Ok(Invocation::Text(_))), "{line}");
        }
    }
}
