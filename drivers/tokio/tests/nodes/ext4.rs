//! Cuts the power of ext4 images under real processes, and compares the files with the model of
//! [`crashes`](crate::crashes). It needs root, `mkfs.ext4` and `xfs_io`; `.ci/long ext4` runs it.
//!
//! A cut is `EXT4_IOC_SHUTDOWN` without a flush of the log. It loses the page cache and uncommitted
//! metadata, but not a device's write cache, which a loop device lacks.

use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use bitcraps_api::OperationRequest;
use bitcraps_protocol::identity::ProofOfWork;
use bitcraps_protocol::rng::Rng;
use bitcraps_store::Identity;
use bitcraps_store::files::crash::{Trace, VARIABLE};
use tokio::time::{sleep, timeout};

use crate::cli::{answer, command, run, text};
use crate::cluster::{free_place, until};
use crate::crashes::pay_and_count;
use crate::night::Terminal;
use crate::process::Process;

const NETWORKS: u8 = 10;
const CUTS_PER_NETWORK: usize = 10;
const IMAGE_BYTES: u64 = 1 << 30;
const NAMES: [&str; 4] = ["a", "b", "c", "d"];
/// Turns syncs into no-ops.
const NO_SYNCS: &str = "libeatmydata.so";

/// The time of a cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Moment {
    AfterAcknowledgement,
    AfterStart,
    AfterSnapshot,
    DuringStart,
    DuringPayments,
}

const MOMENTS: [Moment; 5] = [
    Moment::AfterAcknowledgement,
    Moment::AfterStart,
    Moment::AfterSnapshot,
    Moment::DuringStart,
    Moment::DuringPayments,
];

/// A mounted image. Each node has its own, because a sync commits a whole file system's metadata.
struct Disk(PathBuf);

impl Disk {
    fn create(mount: PathBuf) -> Self {
        let image = mount.with_extension("image");
        File::create(&image).unwrap().set_len(IMAGE_BYTES).unwrap();
        succeed(Command::new("mkfs.ext4").arg("-q").arg(image));
        std::fs::create_dir(&mount).unwrap();
        let disk = Self(mount);
        disk.mount();
        disk
    }

    fn mount(&self) {
        let image = self.0.with_extension("image");
        succeed(Command::new("mount").args(["-o", "loop"]).arg(image).arg(&self.0));
    }

    fn remount(&self) {
        succeed(Command::new("umount").arg(&self.0));
        self.mount();
    }

    /// Starts the program that cuts the power, so that the cut itself takes no time.
    fn switch(&self) -> Process {
        let mut command = Command::new("xfs_io");
        Process::spawn(command.arg("-x").arg(&self.0).stdin(Stdio::piped()).stdout(Stdio::null()))
    }

    fn home(&self) -> PathBuf {
        self.0.join("node")
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("--lazy").arg(&self.0).status();
    }
}

fn succeed(command: &mut Command) {
    assert!(command.status().unwrap().success(), "{command:?}");
}

fn cut(switches: &mut [Process]) {
    for switch in &mut *switches {
        switch.child.stdin.take().unwrap().write_all(b"shutdown\n").unwrap();
    }
    switches.iter_mut().for_each(|switch| assert!(switch.child.wait().unwrap().success()));
}

struct Network {
    disks: Vec<Disk>,
    commands: Vec<Vec<String>>,
    preload: &'static str,
    payee: String,
    /// The payee's balance, as far as it was reported final.
    paid: u64,
    rng: Rng,
}

impl Network {
    /// Prepares `host` for one validator, and `node` for more.
    async fn new(parent: &Path, validators: usize, seed: u8, preload: &'static str) -> Self {
        let disks: Vec<_> =
            NAMES[..validators].iter().map(|it| Disk::create(parent.join(it))).collect();
        let places: Vec<_> = disks.iter().map(|_| free_place()).collect();
        let genesis = disks[0].home().join("genesis").display().to_string();
        let command = |place: &String| {
            let peers: Vec<_> = places.iter().filter(|other| *other != place).cloned().collect();
            let (peers, web, api) = (peers.join(","), free_place(), free_place());
            let role: &[&str] = match validators {
                1 => &["host", "--no-qr", "--web", &web],
                _ => &["node", "--genesis", &genesis, "--peers", &peers],
            };
            [role, &["--listen", place, "--api", &api]]
                .concat()
                .into_iter()
                .map(Into::into)
                .collect()
        };
        if validators > 1 {
            let mut cards = Vec::new();
            for disk in &disks {
                cards.push(answer(&disk.home(), &["key", "card"]).await);
            }
            let mut new = vec!["network", "new"];
            new.extend(cards.iter().flat_map(|card| ["--validator", card]));
            answer(&disks[0].home(), &new).await;
        }
        let commands = places.iter().map(command).collect();
        let payee = Identity::generate(ProofOfWork::DEFAULT_BITS).unwrap().address().to_string();
        Self { disks, commands, preload, payee, paid: 0, rng: Rng::new([seed; 32]) }
    }

    fn start(&self) -> Vec<Terminal> {
        let start = |index: usize| {
            let disk = &self.disks[index];
            let mut command = command(&disk.home(), &[]);
            command.args(&self.commands[index]).env("LD_PRELOAD", self.preload);
            command.envs(Trace::exists(&disk.0).then_some((VARIABLE, &disk.0)));
            Terminal::spawn(NAMES[index], disk.home(), command)
        };
        (0..self.disks.len()).map(start).collect()
    }

    /// Starts the nodes, checks them, and cuts the power at `moment`.
    async fn round(&mut self, moment: Moment, is_traced: bool) -> Result<(), String> {
        let mut traces = Vec::new();
        for disk in self.disks.iter().filter(|_| is_traced) {
            // A trace takes the present files for durable.
            disk.remount();
            traces.push(Trace::begin(&disk.0).unwrap());
        }
        let mut switches: Vec<_> = self.disks.iter().map(Disk::switch).collect();
        let mut nodes = self.start();
        self.play(&mut nodes, moment).await?;
        // A trace must read the files between the last write and the cut.
        if !is_traced {
            cut(&mut switches);
        }
        nodes.iter_mut().for_each(|node| drop(node.process.start_kill()));
        for node in &mut nodes {
            node.process.wait().await.unwrap();
        }
        for (index, disk) in self.disks.iter().enumerate() {
            if let Some(trace) = traces.get_mut(index) {
                let unexplained = trace.compare(|| {
                    cut(&mut switches[index..=index]);
                    disk.remount();
                });
                assert_eq!(
                    unexplained.unwrap(),
                    Vec::<PathBuf>::new(),
                    "the model is kinder than ext4"
                );
            } else {
                disk.remount();
            }
            let checked = run(&disk.home(), &["store", "check"]).await;
            if !checked.status.success() {
                return Err(format!("store check: {}", text(&checked.stderr)));
            }
        }
        Ok(())
    }

    async fn play(&mut self, nodes: &mut [Terminal], moment: Moment) -> Result<(), String> {
        let delay = Duration::from_millis(self.rng.below(400));
        if moment == Moment::DuringStart {
            sleep(delay).await;
            return Ok(());
        }
        let ready = if nodes.len() == 1 { "#ticket3" } else { "ready: " };
        for node in &mut *nodes {
            node.prints_or_exits(ready).await?;
        }
        if moment == Moment::AfterStart {
            return Ok(());
        }
        self.pay(&nodes[0]).await?;
        if moment == Moment::AfterSnapshot {
            let journals: Vec<_> = nodes.iter().map(|node| node.home.join("journal")).collect();
            let count = || journals.iter().map(|it| it.read_dir().unwrap().count()).sum::<usize>();
            let before = count();
            for node in &*nodes {
                node.client.make_snapshot().await.unwrap();
            }
            self.pay(&nodes[0]).await?;
            until("a snapshot begins a segment", async || (count() > before).then_some(())).await;
        } else if moment == Moment::DuringPayments {
            let transfer = OperationRequest::Transfer { to: self.payee.clone(), amount: 1 };
            let payments = async {
                while nodes[0].client.execute(transfer.clone(), |_| {}).await.is_ok() {
                    self.paid += 1;
                }
            };
            assert!(timeout(delay, payments).await.is_err(), "a payment failed");
        }
        Ok(())
    }

    async fn pay(&mut self, node: &Terminal) -> Result<(), String> {
        let promised = std::mem::replace(&mut self.paid, pay_and_count(node, &self.payee).await);
        match promised.checked_sub(self.paid) {
            Some(lost) => Err(format!("{} of {promised} final payments are lost", lost + 1)),
            None => Ok(()),
        }
    }
}

/// Returns the first failure of a node to start, or to keep a payment.
async fn cuts(validators: usize, preload: &'static str) -> Result<(), String> {
    let (mut cuts, mut compared, mut payments) = (0, 0, 0);
    for seed in 0..NETWORKS {
        let parent = tempfile::tempdir().unwrap();
        let mut network = Network::new(parent.path(), validators, seed, preload).await;
        // Each moment is also the first of some networks.
        for moment in MOMENTS.into_iter().cycle().skip(seed.into()).take(CUTS_PER_NETWORK) {
            let is_traced = preload.is_empty() && cuts % 3 == 2;
            println!("cut {}: {moment:?}", cuts + 1);
            network.round(moment, is_traced).await?;
            cuts += 1;
            compared += u32::from(is_traced);
        }
        let mut nodes = network.start();
        network.play(&mut nodes, Moment::AfterAcknowledgement).await?;
        for node in &nodes {
            node.catches_up_with(&nodes[0]).await;
            assert_eq!(node.client.status().await.unwrap().abstains, None);
        }
        payments += network.paid;
    }
    report(
        validators,
        &format!("{cuts} cuts, {compared} compared with the model, {payments} payments"),
    );
    Ok(())
}

/// Prints a result, also if the test passes.
fn report(validators: usize, result: &str) {
    let mut stderr = std::io::stderr();
    writeln!(stderr, "network of {validators}: {result}").unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn host_survives_power_cuts() {
    cuts(1, "").await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn four_validators_survive_simultaneous_power_cuts() {
    cuts(4, "").await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs root"]
async fn check_fails_without_syncs() {
    for validators in [1, 4] {
        let failure = cuts(validators, NO_SYNCS).await.unwrap_err();
        report(validators, &format!("without syncs, {failure}"));
    }
}
