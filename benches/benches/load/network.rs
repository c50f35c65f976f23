//! A network of validator processes on loopback, with its files in a temporary directory.

use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use bitcraps_protocol::chain::{Genesis, ValidatorCard};
use bitcraps_protocol::identity::NetworkId;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::Text;
use serde_json::Value;
use tempfile::TempDir;

use crate::options::Options;
use crate::process::{self, CpuSets, Interrupt};
use crate::{api, wallet};

const START_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Lines of a process's log in an error message.
const LOG_LINES: usize = 10;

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
        options: &Options,
        cpus: Option<&CpuSets>,
        interrupt: &Interrupt,
    ) -> Result<Self> {
        let home = tempfile::Builder::new().prefix("bitcraps-load-").tempdir()?;
        let launcher = Launcher { program: &options.program, home: home.path() };
        let cards = (0..options.validators).map(|index| launcher.create_card(index, interrupt));
        let genesis = genesis(cards.collect::<Result<_>>()?)?;
        fs::write(launcher.genesis(), genesis.encode())?;

        let addresses = free_addresses(options.validators)?;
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

    /// Fails with the end of its log if a validator has exited.
    pub(crate) fn check_running(&mut self) -> Result<()> {
        for (index, validator) in self.validators.iter_mut().enumerate() {
            if let Some(status) = validator.child.try_wait()? {
                bail!("validator {index} exited ({status}):\n{}", validator.log_tail());
            }
        }
        Ok(())
    }

    /// The CPU time that all validators together have used.
    pub(crate) fn cpu_time(&self) -> Option<Duration> {
        self.validators.iter().map(|it| process::cpu_time(it.child.id())).sum()
    }

    /// The largest resident set that any validator has had.
    pub(crate) fn peak_rss_bytes(&self) -> Option<u64> {
        self.validators.iter().filter_map(|it| process::peak_rss_bytes(it.child.id())).max()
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
        let output = fs::read_to_string(&process.log)?;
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

/// A child process that writes to a log file and is killed when dropped.
struct Process {
    child: Child,
    log: PathBuf,
}

impl Process {
    fn spawn(mut command: Command, log: PathBuf) -> Result<Self> {
        let file = File::create(&log)?;
        command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file);
        Ok(Self { child: command.spawn().context("cannot start a process")?, log })
    }

    fn wait(&mut self, interrupt: &Interrupt) -> Result<ExitStatus> {
        let deadline = Instant::now() + START_TIMEOUT;
        while Instant::now() < deadline {
            interrupt.check()?;
            if let Some(status) = self.child.try_wait()? {
                return Ok(status);
            }
            thread::sleep(POLL_INTERVAL);
        }
        bail!("the program did not exit within {START_TIMEOUT:?}:\n{}", self.log_tail())
    }

    fn log_tail(&self) -> String {
        let log = fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(LOG_LINES)..].join("\n")
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // These fail only if the process has already exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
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

fn free_addresses(count: usize) -> Result<Vec<SocketAddr>> {
    // All listeners are open at the same time, so the ports differ.
    let listeners = (0..count).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)));
    let listeners = listeners.collect::<Result<Vec<_>, _>>()?;
    listeners.iter().map(|listener| Ok(listener.local_addr()?)).collect()
}
