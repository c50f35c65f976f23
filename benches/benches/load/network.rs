//! A network of validator processes on loopback, with its files in a temporary directory.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result, anyhow, ensure};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Genesis, ValidatorCard};
use bitcraps_protocol::identity::NetworkId;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::Text;
use serde_json::Value;
use tempfile::TempDir;

use crate::child::{Process, free_addresses};
use crate::process::{self, CpuSets, Interrupt};
use crate::{api, wallet};

const START_TIMEOUT: Duration = Duration::from_secs(60);
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Running validators. Dropping the network kills them and removes their files.
pub(crate) struct Network {
    pub(crate) id: NetworkId,
    pub(crate) addresses: Vec<SocketAddr>,
    // Declared before `home`, so that the processes end before their files are removed.
    validators: Vec<Process>,
    home: TempDir,
}

impl Network {
    /// Starts the validators and waits until all of them have the dice key.
    pub(crate) fn start(
        program: &Path,
        count: usize,
        cpus: Option<&CpuSets>,
        interrupt: &Interrupt,
    ) -> Result<Self> {
        let home = tempfile::Builder::new().prefix("bitcraps-load-").tempdir()?;
        let launcher = Launcher { program, home: home.path() };
        let cards = (0..count).map(|index| launcher.create_card(index, interrupt));
        let genesis = genesis(cards.collect::<Result<_>>()?)?;
        fs::write(launcher.genesis(), genesis.encode())?;

        let addresses = free_addresses(count)?;
        let spawn = || (0..addresses.len()).map(|it| launcher.start_node(it, &addresses)).collect();
        let validators = match cpus {
            Some(cpus) => cpus.spawn_pinned(spawn)?,
            None => spawn()?,
        };
        let mut network = Self { id: genesis.network(), addresses, validators, home };
        network.wait_for_dice_key(interrupt)?;
        Ok(network)
    }

    pub(crate) fn api_socket(&self, validator: usize) -> PathBuf {
        data_dir(self.home.path(), validator).join("api.sock")
    }

    pub(crate) fn api_sockets(&self) -> impl Iterator<Item = PathBuf> {
        (0..self.validators.len()).map(|validator| self.api_socket(validator))
    }

    pub(crate) fn pids(&self) -> Vec<u32> {
        self.validators.iter().map(Process::pid).collect()
    }

    /// Waits until every validator has finalized the block at `height`.
    pub(crate) fn wait_for_block(&self, height: Height, interrupt: &Interrupt) -> Result<Height> {
        self.wait_for_height("status", height, interrupt)
    }

    /// Waits until every validator's history has indexed the block at `height`, and all later ones
    /// that are final. Returns the highest indexed height.
    pub(crate) fn wait_for_history(&self, height: Height, interrupt: &Interrupt) -> Result<Height> {
        self.wait_for_height("history?last=1", height, interrupt)
    }

    /// Fails with the end of its log if a validator has exited.
    pub(crate) fn check_running(&mut self) -> Result<()> {
        for (index, validator) in self.validators.iter_mut().enumerate() {
            validator.check_running().with_context(|| format!("validator {index}"))?;
        }
        Ok(())
    }

    /// The CPU time that all validators together have used.
    pub(crate) fn cpu_time(&self) -> Option<Duration> {
        self.validators.iter().map(|it| process::cpu_time(it.pid())).sum()
    }

    /// The bytes that all validators together have sent to storage.
    pub(crate) fn written_bytes(&self) -> Option<u64> {
        self.validators.iter().map(|it| process::written_bytes(it.pid())).sum()
    }

    /// The largest resident set that any validator has had.
    pub(crate) fn peak_rss_bytes(&self) -> Option<u64> {
        self.validators.iter().filter_map(|it| process::peak_rss_bytes(it.pid())).max()
    }

    fn wait_for_height(
        &self,
        route: &str,
        height: Height,
        interrupt: &Interrupt,
    ) -> Result<Height> {
        let (deadline, mut highest) = (Instant::now() + CATCH_UP_TIMEOUT, height);
        for socket in self.api_sockets() {
            loop {
                let response: Value = api::get(&socket, route)?;
                let reached = Height(response["height"].as_u64().context("no height")?);
                highest = highest.max(reached);
                if reached >= height {
                    break;
                }
                interrupt.check()?;
                ensure!(
                    Instant::now() < deadline,
                    "/v1/{route} is still at block {} of {} after {CATCH_UP_TIMEOUT:?}",
                    reached.0,
                    height.0
                );
                thread::sleep(POLL_INTERVAL);
            }
        }
        Ok(highest)
    }

    fn wait_for_dice_key(&mut self, interrupt: &Interrupt) -> Result<()> {
        let deadline = Instant::now() + START_TIMEOUT;
        for index in 0..self.validators.len() {
            while let Err(error) = self.check_dice_key(index) {
                interrupt.check()?;
                self.check_running()?;
                ensure!(
                    Instant::now() < deadline,
                    "validator {index} is not ready after {START_TIMEOUT:?}: {error:#}\n{}",
                    self.validators[index].log_tail()
                );
                thread::sleep(POLL_INTERVAL);
            }
        }
        Ok(())
    }

    fn check_dice_key(&self, validator: usize) -> Result<()> {
        let status: Value = api::get(&self.api_socket(validator), "status")?;
        ensure!(!status["dice"]["version"].is_null(), "it has no dice key");
        Ok(())
    }
}

/// Runs `bitcraps` commands for the validators.
struct Launcher<'a> {
    program: &'a Path,
    home: &'a Path,
}

impl Launcher<'_> {
    /// Creates a validator's identity and returns its card.
    fn create_card(&self, index: usize, interrupt: &Interrupt) -> Result<ValidatorCard> {
        let mut command = self.command(index)?;
        command.args(["key", "card"]);
        let mut process = Process::spawn(command, self.home.join(format!("card-{index}.log")))?;
        let status = process.wait(interrupt)?;
        let output = process.output()?;
        let card = output.split_whitespace().find_map(|word| word.parse().ok());
        card.with_context(|| format!("`bitcraps key card` printed no card ({status}):\n{output}"))
    }

    /// Starts a validator that dials those before it.
    fn start_node(&self, index: usize, addresses: &[SocketAddr]) -> Result<Process> {
        let mut command = self.command(index)?;
        command.args(["node", "--lan", "off", "--genesis"]).arg(self.genesis());
        command.arg("--listen").arg(addresses[index].to_string());
        if index > 0 {
            let peers: Vec<String> = addresses[..index].iter().map(ToString::to_string).collect();
            command.arg("--peers").arg(peers.join(","));
        }
        Process::spawn(command, self.home.join(format!("node-{index}.log")))
    }

    fn command(&self, index: usize) -> Result<Command> {
        let mut command = process::child_command(self.program)?;
        // The user's own settings must not affect the results.
        command.env_clear().env("HOME", self.home);
        command.arg("--data-dir").arg(data_dir(self.home, index));
        Ok(command)
    }

    fn genesis(&self) -> PathBuf {
        self.home.join("genesis")
    }
}

fn data_dir(home: &Path, validator: usize) -> PathBuf {
    home.join(validator.to_string())
}

fn genesis(cards: Vec<ValidatorCard>) -> Result<Genesis> {
    let name = Text::new("load").expect("the name is short");
    let time = BlockTime(SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis().try_into()?);
    let work_bits = 0;
    Genesis::new(name, cards, wallet::allocations(), time, work_bits)
        .map_err(|refusal| anyhow!("invalid genesis: {refusal:?}"))
}
