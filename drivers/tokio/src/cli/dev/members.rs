//! One node of the test network, in this process or in a child process. Either way it starts from
//! its data directory and is controlled through its API.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use bitcraps_host::files::crash::{self, Trace};
use bitcraps_tokio::api_client::Client;
use bitcraps_tokio::config::{Overrides, Settings};
use bitcraps_tokio::runtime::Running;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::time::timeout;

use crate::cli::exit::Stopped;
use crate::cli::sys;

const START_TIMEOUT: Duration = Duration::from_secs(120);
/// The time between SIGTERM and SIGKILL.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// The name of a child process's log file in its data directory.
pub(super) const LOG_NAME: &str = "log";

/// Disables peer exchange and LAN discovery, which would let nodes bypass the proxies.
const OFF: &str = "off";

pub(super) struct Member {
    pub(super) name: String,
    pub(super) client: Client,
    instance: Instance,
}

enum Instance {
    Embedded(Box<Running>),
    Process(Child),
}

impl Member {
    /// Starts the node in `directory` and returns it with its startup time. `peers` overrides its
    /// configured peers, and `web` is its web server's address.
    pub(super) async fn start(
        directory: PathBuf,
        as_process: bool,
        peers: Option<Vec<String>>,
        web: Option<String>,
    ) -> anyhow::Result<(Self, Duration)> {
        let started_at = Instant::now();
        let name = directory.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let started = match as_process {
            true => process(&directory, peers, web).await,
            false => embedded(&directory, peers, web).await,
        };
        let instance = started.with_context(|| format!("{name} failed to start"))?;
        let client = Client::new(&directory);
        Ok((Self { name, client, instance }, started_at.elapsed()))
    }

    /// Returns the process id if the node is a child process.
    pub(super) fn process(&self) -> Option<u32> {
        match &self.instance {
            Instance::Embedded(_) => None,
            Instance::Process(child) => child.id(),
        }
    }

    /// Kills the process with SIGKILL.
    pub(super) async fn kill(&mut self) -> anyhow::Result<()> {
        match &mut self.instance {
            Instance::Embedded(_) => bail!("{} is not a separate process", self.name),
            Instance::Process(child) => Ok(child.kill().await?),
        }
    }

    pub(super) fn set_paused(&self, is_paused: bool) -> anyhow::Result<()> {
        let process = self.process();
        let process = process.with_context(|| format!("{} is not a running process", self.name))?;
        Ok(sys::set_paused(process, is_paused)?)
    }

    pub(super) async fn stop(self) -> anyhow::Result<()> {
        let name = self.name;
        match self.instance {
            Instance::Embedded(running) => Stopped::check(running.stop().await).context(name),
            Instance::Process(child) => stop_process(child).await.context(name),
        }
    }
}

async fn embedded(
    directory: &Path,
    peers: Option<Vec<String>>,
    web: Option<String>,
) -> anyhow::Result<Instance> {
    let off = || peers.is_some().then(|| OFF.to_owned());
    let mut flags = Overrides::in_dir(directory);
    flags.layer.exchange = off();
    flags.layer.lan = off();
    flags.layer.peers = peers;
    flags.layer.web = web;
    // Environment variables configure `dev` itself, not its nodes.
    let config = Settings::load(flags, [])?.settings;
    Ok(Instance::Embedded(Box::new(Running::launch(&config, None, false).await?)))
}

async fn process(
    directory: &Path,
    peers: Option<Vec<String>>,
    web: Option<String>,
) -> anyhow::Result<Instance> {
    let log = directory.join(LOG_NAME);
    let log_file = std::fs::OpenOptions::new().append(true).create(true).open(&log)?;
    let mut command = Command::new(std::env::current_exe()?);
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("BITCRAPS_") {
            command.env_remove(name);
        }
    }
    command.envs(Trace::exists(directory).then_some((crash::VARIABLE, directory)));
    command.arg("node").arg("--data-dir").arg(directory);
    if let Some(web) = web {
        command.args(["--web", &web]);
    }
    if let Some(peers) = peers {
        command.args(["--exchange", OFF, "--lan", OFF]);
        if !peers.is_empty() {
            command.arg("--peers").arg(peers.join(","));
        }
    }
    command.stdout(Stdio::piped()).stderr(log_file).kill_on_drop(true);
    // Ctrl-C should reach only `dev`, which then stops its nodes gracefully.
    sys::supervise(&mut command);
    let mut child = command.spawn()?;
    let mut lines = BufReader::new(child.stdout.take().context("no output")?).lines();
    let ready = async {
        while let Some(line) = lines.next_line().await? {
            if line.starts_with("ready:") {
                return Ok(());
            }
        }
        bail!("the process exited; see {}", log.display())
    };
    timeout(START_TIMEOUT, ready).await.context("timed out waiting for it to become ready")??;
    tokio::spawn(async move { while let Ok(Some(_)) = lines.next_line().await {} });
    Ok(Instance::Process(child))
}

async fn stop_process(mut child: Child) -> anyhow::Result<()> {
    sys::request_stop(&mut child)?;
    let Ok(status) = timeout(STOP_TIMEOUT, child.wait()).await else {
        child.kill().await?;
        bail!("the process did not stop in time and was killed");
    };
    let status = status?;
    if status.success() { Ok(()) } else { bail!("the process ended with {status}") }
}
