//! Supervises plugins (`[[plugin]]` in `bitcraps.toml`): starts their processes and restarts them
//! after a failure. The node never blocks on a plugin.

mod child;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use bitcraps_api::PluginView;
use bitcraps_host::Handle;
use bitcraps_host::api::{EventId, Guest, Service};
use bitcraps_host::config::{Plugin, Settings};
use bitcraps_host::sys::clock::unix_ms;
use bitcraps_protocol::collections::SortedSet;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use self::child::Ended;
use crate::api::{Api, ApiError};
use crate::sys::{DEFAULT_PATH, check_executable, executables};

/// The plugins' parent directory within the data directory.
pub(crate) const PLUGINS_DIR: &str = "plugins";
/// The bounds of the restart delay, which doubles after each failure.
const MIN_BACKOFF: Duration = Duration::from_secs(1);
const MAX_BACKOFF: Duration = Duration::from_secs(60);
/// The uptime after which a plugin counts as healthy and its backoff is reset.
const STABLE_AFTER: Duration = Duration::from_secs(60);
/// The suggested fix for a failing plugin.
const FAILURE_HINT: &str =
    "see `bitcraps status` for the reason, and the node's log for its output";

pub(crate) struct Plugins {
    stop: watch::Sender<bool>,
    tasks: JoinSet<()>,
}

impl Plugins {
    pub(crate) fn start(
        config: &Settings,
        api: &mut Api,
        handle: &Handle,
    ) -> Result<Self, ApiError> {
        let (stop, stopped) = watch::channel(false);
        let (mut tasks, failing) = (JoinSet::new(), Arc::default());
        for plugin in &config.plugins.value {
            let folder = config.data_dir.value.join(PLUGINS_DIR);
            let directory = folder.join(&plugin.name);
            let record = folder.join(format!("{}.budget", plugin.name));
            let guest = Arc::new(Guest::new(&plugin.name, plugin.rights, record));
            let status = Arc::new(StatusReporter::new(plugin, &guest, api.service()));
            let state = if plugin.enabled { "running" } else { "off" };
            status.change(|view| view.state = state.into());
            if !plugin.enabled {
                continue;
            }
            api.serve_guest(&guest, &directory)?;
            let supervisor = Supervisor {
                plugin: plugin.clone(),
                directory,
                guest,
                service: api.service().clone(),
                handle: handle.clone(),
                failing: Arc::clone(&failing),
                status,
            };
            tasks.spawn(supervisor.keep_running(stopped.clone()));
        }
        Ok(Self { stop, tasks })
    }

    /// Stops all plugins with SIGTERM, then SIGKILL.
    pub(crate) async fn stop(mut self) {
        self.stop.send_replace(true);
        while self.tasks.join_next().await.is_some() {}
    }
}

struct StatusReporter {
    view: Mutex<PluginView>,
    guest: Arc<Guest>,
    service: Arc<Service>,
}

impl StatusReporter {
    fn new(plugin: &Plugin, guest: &Arc<Guest>, service: &Arc<Service>) -> Self {
        let mut view = PluginView::default();
        view.name.clone_from(&plugin.name);
        view.rights = plugin.rights.to_string();
        view.since_ms = unix_ms();
        Self { view: Mutex::new(view), guest: guest.clone(), service: service.clone() }
    }

    fn change(&self, change: impl FnOnce(&mut PluginView)) {
        let mut view = self.view.lock().unwrap_or_else(PoisonError::into_inner);
        change(&mut view);
        self.service.note_plugin(view.clone(), &self.guest);
    }

    fn set_state(&self, state: &str) {
        self.change(|view| {
            view.state = state.into();
            view.since_ms = unix_ms();
            view.unread_since_ms = None;
        });
    }
}

struct Supervisor {
    plugin: Plugin,
    /// The plugin's working directory, which contains its socket.
    directory: PathBuf,
    guest: Arc<Guest>,
    service: Arc<Service>,
    handle: Handle,
    failing: Arc<Mutex<SortedSet<String>>>,
    status: Arc<StatusReporter>,
}

impl Supervisor {
    async fn keep_running(self, mut stop: watch::Receiver<bool>) {
        let (mut backoff, mut seen) = (MIN_BACKOFF, None::<EventId>);
        loop {
            self.status.set_state("running");
            let started = Instant::now();
            let reason = match self.run(&mut seen, &mut stop).await {
                Ended::Stopped => return,
                Ended::Finished => {
                    self.works();
                    self.status.set_state("finished");
                    return;
                }
                Ended::Failed(reason) => reason,
            };
            if started.elapsed() > STABLE_AFTER {
                backoff = MIN_BACKOFF;
            }
            self.fails(&reason);
            self.status.set_state("waiting");
            self.status.change(|view| view.reason = Some(reason));
            tokio::select! {
                () = sleep(backoff) => {}
                _ = stop.wait_for(|stopping| *stopping) => return,
            }
            backoff = MAX_BACKOFF.min(2 * backoff);
            self.status.change(|view| view.restarts += 1);
        }
    }

    fn fails(&self, reason: &str) {
        let name = &self.plugin.name;
        tracing::warn!(plugin = name, reason, "plugin failed; restarting it after a delay");
        self.failing.lock().unwrap_or_else(PoisonError::into_inner).insert(name.clone());
        self.handle.services().fails("plugins", format!("{name} has failed"), FAILURE_HINT);
    }

    /// Marks the plugin as healthy, once it is stable or has exited successfully.
    fn works(&self) {
        let mut failing = self.failing.lock().unwrap_or_else(PoisonError::into_inner);
        failing.remove(&self.plugin.name);
        if failing.is_empty() {
            self.handle.services().works("plugins");
        }
    }
}

/// Resolves a plugin's executable; relative paths start at the plugin's directory.
fn program(plugin: &Plugin, directory: &Path) -> PathBuf {
    let program = Path::new(&plugin.run[0]);
    if program.components().count() > 1 { directory.join(program) } else { program.into() }
}

/// Returns an error message for each enabled plugin whose program is missing or not executable.
pub fn missing_programs(config: &Settings) -> Vec<String> {
    let enabled = config.plugins.value.iter().filter(|plugin| plugin.enabled);
    let errors = enabled.filter_map(|plugin| {
        let directory = config.data_dir.value.join(PLUGINS_DIR).join(&plugin.name);
        let problem = find_program(plugin, &directory).err()?;
        Some(format!("plugin {}: run: {problem}", plugin.name))
    });
    errors.collect()
}

/// Looks for a plugin's program as its process will: from its directory, and with its `PATH`.
fn find_program(plugin: &Plugin, directory: &Path) -> Result<PathBuf, String> {
    let program = program(plugin, directory);
    let is_path = |name: &str| name == "PATH" || cfg!(windows) && name.eq_ignore_ascii_case("PATH");
    let folders: Vec<PathBuf> = match plugin.environment.iter().find(|(name, _)| is_path(name)) {
        Some((_, path)) => std::env::split_paths(path).collect(),
        None => search_path().collect(),
    };
    let places = match program.components().count() {
        1 => folders.iter().map(|folder| directory.join(folder).join(&program)).collect(),
        _ => vec![program.clone()],
    };
    let files: Vec<_> =
        places.into_iter().flat_map(executables).filter(|file| file.is_file()).collect();
    let best = files.iter().find(|file| check_executable(file).is_ok()).or(files.first());
    let best = best.ok_or_else(|| format!("cannot find {}", program.display()))?;
    check_executable(best).map(|()| best.clone())
}

/// Returns the directories in `PATH`, followed by the directory of this executable.
fn search_path() -> impl Iterator<Item = PathBuf> {
    let path = std::env::var_os("PATH").filter(|path| !path.is_empty());
    let path = path.unwrap_or_else(|| DEFAULT_PATH.into());
    let own = std::env::current_exe().ok().and_then(|program| Some(program.parent()?.to_owned()));
    std::env::split_paths(&path).collect::<Vec<_>>().into_iter().chain(own)
}
