//! A validator process with default settings that serves the page.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Child, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result, anyhow, ensure};
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::identity::{Address, ProofOfWork};
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::Text;
use tempfile::TempDir;

use crate::crowd::{TIMEOUT, keypair};
use crate::process::{self, Interrupt};

/// A running validator. Dropping it kills the process and removes its files.
pub(crate) struct Validator {
    pub(crate) genesis: Genesis,
    pub(crate) web: SocketAddr,
    /// The arrival times of its `settled` events.
    settlements: Receiver<Instant>,
    child: Child,
    home: TempDir,
}

impl Validator {
    /// Starts a network in which the first `bettors` pages have chips.
    pub(crate) fn start(program: &Path, bettors: usize, interrupt: &Interrupt) -> Result<Self> {
        let home = tempfile::Builder::new().prefix("bitcraps-pages-").tempdir()?;
        let command = || {
            let mut command = process::child_command(program)?;
            // The user's own settings must not affect the results.
            command.env_clear().env("HOME", home.path()).stdin(Stdio::null());
            command.arg("--data-dir").arg(home.path().join("node"));
            anyhow::Ok(command)
        };
        let output = command()?.args(["key", "card"]).output()?;
        let words = String::from_utf8_lossy(&output.stdout);
        let card = words.split_whitespace().find_map(|word| word.parse().ok());
        let card = card.with_context(|| format!("`bitcraps key card` failed: {output:?}"))?;
        let address = |index| Address { peer: keypair(index).peer(), proof: ProofOfWork(0) };
        let chips = (0..bettors).map(|index| (address(index), Chips(1 << 30))).collect();
        let time = BlockTime(SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis().try_into()?);
        let genesis = Genesis::new(Text::new("pages")?, vec![card], chips, time, 0)
            .map_err(|refusal| anyhow!("invalid genesis: {refusal:?}"))?;
        fs::write(home.path().join("genesis"), genesis.encode())?;

        let web = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?;
        let (mut node, log) = (command()?, File::create(home.path().join("log"))?);
        node.args(["node", "--lan", "off", "--listen", "off", "--web", &web.to_string()]);
        node.arg("--genesis").arg(home.path().join("genesis"));
        let child = node.stdout(log.try_clone()?).stderr(log).spawn()?;
        let (sender, settlements) = mpsc::channel();
        let validator = Self { genesis, web, settlements, child, home };

        let deadline = Instant::now() + TIMEOUT;
        while !validator.has_dice() {
            interrupt.check()?;
            let log = || fs::read_to_string(validator.home.path().join("log")).unwrap_or_default();
            ensure!(Instant::now() < deadline, "the validator is not ready:\n{}", log());
            thread::sleep(Duration::from_millis(50));
        }
        let events = validator.get("events")?;
        thread::spawn(move || {
            let settled = events.filter(|line| line.contains(r#""type":"settled""#));
            settled.map(|_| Instant::now()).try_for_each(|at| sender.send(at))
        });
        Ok(validator)
    }

    /// Returns the time at which the next roll was settled in a final block.
    pub(crate) fn next_settlement(&self) -> Result<Instant> {
        self.settlements.recv_timeout(TIMEOUT).context("the validator reported no roll")
    }

    pub(crate) fn cpu_time(&self) -> Option<Duration> {
        process::cpu_time(self.child.id())
    }

    fn has_dice(&self) -> bool {
        self.get("metrics").is_ok_and(|mut lines| lines.any(|it| it == "bitcraps_dice_available 1"))
    }

    /// Requests a route of the local API, and returns the lines of the response.
    fn get(&self, route: &str) -> Result<impl Iterator<Item = String> + use<>> {
        let mut stream = UnixStream::connect(self.home.path().join("node/api.sock"))?;
        // With HTTP/1.0 the body is not chunked.
        stream
            .write_all(format!("GET /v1/{route} HTTP/1.0\r\nHost: localhost\r\n\r\n").as_bytes())?;
        Ok(BufReader::new(stream).lines().map_while(Result::ok))
    }
}

impl Drop for Validator {
    fn drop(&mut self) {
        // These fail only if the process has already exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
