//! Networks for tests: real data directories, real sockets, real nodes.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use bitcraps_host::config::{Overrides, Settings};
use bitcraps_protocol::chain::{Genesis, ValidatorCard};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::Address;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::Text;
use bitcraps_store::Identity;
use bitcraps_store::data_dir::DataDir;

use crate::cli::blocking::{json, run};
use crate::cluster::block_until;
use crate::skip::left_out;

/// Work that identities of tests cost.
const BITS: u8 = 4;

/// Whether this machine has a program. If not, prints a notice.
pub(crate) fn has(program: &str, what: &str) -> bool {
    if program == "faketime" && !cfg!(target_os = "linux") {
        left_out(&format!("Linux's LD_PRELOAD for {what}"));
        return false;
    }
    let found = Command::new(program).arg("-V").output().is_ok();
    if !found {
        left_out(&format!("`{program}` for {what}"));
    }
    found
}

/// The library that fakes a clock, for `LD_PRELOAD`. The program `faketime` would stay as the
/// parent, and signals would not reach the node.
pub(crate) static FAKETIME_LIBRARY: LazyLock<String> = LazyLock::new(|| {
    // It fails if a killed process with the same id has left its semaphore behind.
    let mut outputs = (0..100).map(|_| {
        Command::new("faketime").args(["-m", "now", "printenv", "LD_PRELOAD"]).output().unwrap()
    });
    let output = outputs.find(|output| output.status.success());
    let output = output.expect("`faketime` fails: remove its files from /dev/shm");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
});

/// Returns whether sockets can bind 127.0.0.2 and above, and reports it if not. By default, macOS
/// has only 127.0.0.1.
pub(crate) fn has_loopback_aliases() -> bool {
    let found =
        ["127.0.0.2:0", "127.0.0.254:0"].iter().all(|it| std::net::UdpSocket::bind(it).is_ok());
    if !found {
        left_out("more loopback addresses");
    }
    found
}

/// The data directory of the only validator of a network, with a million chips.
pub(crate) fn one_validator(directory: &Path) -> (PathBuf, Address) {
    let node = directory.join("node");
    let (identity, _) = Identity::load_or_create(&node, BITS, None).unwrap();
    let card = ValidatorCard::new(&identity.keypair, identity.proof);
    let name = Text::new("test").unwrap();
    let allocations = vec![(identity.address(), Chips(1_000_000))];
    let genesis = Genesis::new(name, vec![card], allocations, BlockTime(0), BITS).unwrap();
    DataDir::new(&node).adopt(&genesis).unwrap();
    (node, identity.address())
}

/// The configuration of a node that listens on a free loopback port, with its API on another.
pub(crate) fn config(data_dir: &Path) -> Settings {
    // Such a node runs in this process, which macOS allows only 256 open files by default.
    bitcraps_host::sys::open_files::raise_limit(4096);
    let mut flags = Overrides::in_dir(data_dir);
    flags.layer.listen = Some("127.0.0.1:0".into());
    flags.layer.api = Some("127.0.0.1:0".into());
    Settings::load(flags, []).unwrap().settings
}

/// Like [`one_validator`], but made with the real commands and a dealt dice key.
pub(crate) fn dealt_validator(directory: &Path) -> PathBuf {
    let data_dir = directory.join("node");
    let card = json(&data_dir, &["key", "card"])["card"].as_str().unwrap().to_owned();
    json(&data_dir, &["network", "new", "--validator", &card, "--insecure-dealer"]);
    data_dir
}

/// Waits until a node's startup probe succeeds.
pub(crate) fn wait_for_startup(data_dir: &Path) {
    block_until("the node starts", || {
        run(data_dir, &["health", "startup"]).status.success().then_some(())
    });
}

/// Returns the resident memory of a process: from `/proc` on Linux, from `ps` elsewhere.
///
/// On Linux this excludes mapped files, because the kernel loads and evicts code at any time.
pub(crate) fn resident_kilobytes(process: u32) -> u64 {
    if let Ok(status) = std::fs::read_to_string(format!("/proc/{process}/status")) {
        let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap();
        return line.trim().trim_end_matches(" kB").parse().unwrap();
    }
    let ps = Command::new("ps").args(["-o", "rss=", "-p", &process.to_string()]).output().unwrap();
    String::from_utf8_lossy(&ps.stdout).trim().parse().unwrap()
}

/// Backs up the stopped node in `home` while its network keys cannot be read. Like an old backup whose
/// `.files` is lost, the result has only the blocks.
pub(crate) fn back_up_without_files(home: &Path, target: &str) {
    let (keys, aside) = (home.join("network-keys"), home.join("network-keys.unfinished"));
    let is_private = std::fs::rename(&keys, &aside).is_ok();
    std::fs::create_dir(&keys).unwrap();
    let failed = run(home, &["backup", "create", "--target", target]);
    let said = String::from_utf8_lossy(&failed.stderr);
    assert!(!failed.status.success() && said.contains("backed up only what can be read"), "{said}");
    std::fs::remove_dir(&keys).unwrap();
    if is_private {
        std::fs::rename(aside, keys).unwrap();
    }
}
