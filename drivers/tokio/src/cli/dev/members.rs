//! One node of the test network, in this process or in a child process. Either way it starts from
//! its data directory and is controlled through its API.

use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use bitcraps_host::config::{Overrides, Settings};
use bitcraps_store::files::crash;
use bitcraps_store::files::crash::Trace;
use bitcraps_tokio::api_client::Client;
use bitcraps_tokio_node::runtime::Running;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

use super::timeouts::POLL_INTERVAL;
use crate::cli::exit::Stopped;
use crate::cli::node::stop_wait::SUPERVISOR_TIMEOUT;
use crate::cli::sys;

const START_TIMEOUT: Duration = Duration::from_secs(120);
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

/// How to run a node as a child process.
#[derive(Clone)]
pub(super) struct Launch {
    pub(super) program: PathBuf,
    /// Whether its command is `host` instead of `node`.
    pub(super) is_host: bool,
    /// Whether to prepare it for [`Member::set_writes_fail`].
    pub(super) has_disk_faults: bool,
}

impl Member {
    /// Starts the node in `directory` and returns it with its startup time. `peers` overrides its
    /// configured peers, and `web` is its web server's address.
    pub(super) async fn start(
        directory: PathBuf,
        launch: Option<Launch>,
        peers: Option<Vec<String>>,
        web: Option<String>,
    ) -> anyhow::Result<(Self, Duration)> {
        let started_at = Instant::now();
        let name = directory.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let started = match launch {
            Some(launch) => process(&directory, launch, peers, web).await,
            None => embedded(&directory, peers, web).await,
        };
        let instance = started.with_context(|| format!("{name} failed to start"))?;
        // `dev` causes outages, and keeps reading meanwhile.
        let client = Client::new(&directory).accepting_stale();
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

    /// Makes the process's writes to files fail or work, by limiting the size of its files.
    #[cfg(target_os = "linux")]
    pub(super) fn set_writes_fail(&self, fail: bool) -> anyhow::Result<()> {
        use rustix::process::{Pid, Resource, Rlimit, getrlimit, prlimit};

        let process = self.process().and_then(|id| Pid::from_raw(id.cast_signed()));
        let process = process.with_context(|| format!("{} is not a running process", self.name))?;
        let usual = getrlimit(Resource::Fsize);
        let limit = if fail { Rlimit { current: Some(0), ..usual } } else { usual };
        prlimit(Some(process), Resource::Fsize, limit)?;
        Ok(())
    }

    #[cfg(not(target_os = "linux"))]
    pub(super) fn set_writes_fail(&self, _fail: bool) -> anyhow::Result<()> {
        bail!("only Linux can make the writes of {} fail", self.name)
    }

    /// Returns the exit status if the node is a process that has ended.
    pub(super) fn exit_status(&mut self) -> std::io::Result<Option<ExitStatus>> {
        match &mut self.instance {
            Instance::Embedded(_) => Ok(None),
            Instance::Process(child) => child.try_wait(),
        }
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
    Launch { program, is_host, has_disk_faults }: Launch,
    peers: Option<Vec<String>>,
    web: Option<String>,
) -> anyhow::Result<Instance> {
    let log = directory.join(LOG_NAME);
    let log_file = std::fs::OpenOptions::new().append(true).create(true).open(&log)?;
    let mut command = Command::new(if has_disk_faults { Path::new("/bin/sh") } else { &program });
    if has_disk_faults {
        // Otherwise a write beyond the limit would kill the process instead of failing.
        command.args(["-c", r#"trap '' XFSZ; exec "$0" "$@""#]).arg(&program);
    }
    for (name, _) in std::env::vars_os() {
        if name.to_string_lossy().starts_with("BITCRAPS_") {
            command.env_remove(name);
        }
    }
    command.envs(Trace::exists(directory).then_some((crash::VARIABLE, directory)));
    command.arg(if is_host { "host" } else { "node" }).arg("--data-dir").arg(directory);
    // By default, a host would serve the page to other machines.
    if let Some(web) = web.or_else(|| is_host.then(|| OFF.into())) {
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
    let mut child = command.spawn().with_context(|| format!("cannot run {}", program.display()))?;
    let mut lines = BufReader::new(child.stdout.take().context("no output")?).lines();
    let ready = async {
        while let Some(line) = lines.next_line().await? {
            if line.starts_with("ready:") {
                return Ok(());
            }
        }
        bail!("the process exited; see {}", log.display())
    };
    // A host serves its API long before it prints its link.
    let serves = async {
        while Client::new(directory).status().await.is_err() {
            sleep(POLL_INTERVAL).await;
        }
    };
    let ready = async {
        tokio::select! {
            ready = ready => ready,
            () = serves, if is_host => Ok(()),
        }
    };
    timeout(START_TIMEOUT, ready).await.context("timed out waiting for it to become ready")??;
    tokio::spawn(async move { while let Ok(Some(_)) = lines.next_line().await {} });
    Ok(Instance::Process(child))
}

async fn stop_process(mut child: Child) -> anyhow::Result<()> {
    sys::request_stop(&mut child)?;
    let Ok(status) = timeout(SUPERVISOR_TIMEOUT, child.wait()).await else {
        child.kill().await?;
        bail!("the process did not stop in time and was killed");
    };
    let status = status?;
    if status.success() { Ok(()) } else { bail!("the process ended with {status}") }
}
