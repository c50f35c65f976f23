//! Injects the faults of `dev --chaos` into nodes, and heals them.

use std::time::Duration;

use anyhow::Context as _;
use bitcraps_protocol::rng::Rng;
use serde::Serialize;

use super::cluster::Cluster;
use super::power::Disks;
use super::proxy::{Proxies, Separation};
use crate::cli::args::{Dev, Fault};
use crate::cli::environment::entropy;
use crate::cli::output::quantity;

pub(super) struct Injector {
    pub(super) seed: u64,
    pub(super) rng: Rng,
    pub(super) counts: Counts,
    /// The bytes dropped or corrupted by power cuts.
    pub(super) lost_bytes: u64,
    proxies: Proxies,
    disks: Disks,
}

/// The number of injected faults of each kind.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Counts {
    kill: u64,
    pause: u64,
    partition: u64,
    power: u64,
    disk: u64,
}

impl Injector {
    /// Prepares faults for the first `victims` nodes of a cluster that has not started yet.
    pub(super) async fn new(
        arguments: &Dev,
        cluster: &mut Cluster,
        victims: usize,
    ) -> anyhow::Result<Self> {
        let seed = match arguments.seed {
            Some(seed) => seed,
            None => u64::from_le_bytes(entropy()?.bytes32()[..8].try_into().expect("eight bytes")),
        };
        let mut rng_seed = [0; 32];
        rng_seed[..8].copy_from_slice(&seed.to_le_bytes());
        let traced = if arguments.chaos.contains(&Fault::Power) { victims } else { 0 };
        Ok(Self {
            seed,
            rng: Rng::new(rng_seed),
            counts: Counts::default(),
            lost_bytes: 0,
            proxies: relay_all(cluster).await?,
            disks: Disks::trace(&cluster.data_dirs()[..traced])?,
        })
    }

    pub(super) async fn inject(
        &mut self,
        cluster: &mut Cluster,
        fault: Fault,
        victims: &[usize],
    ) -> anyhow::Result<()> {
        let separation = if self.rng.below(2) == 0 { Separation::Cut } else { Separation::Silent };
        match fault {
            Fault::Kill => {
                cluster.kill(victims).await?;
                self.counts.kill += 1;
            }
            Fault::Pause => {
                victims.iter().try_for_each(|it| cluster.members()[*it].set_paused(true))?;
                self.counts.pause += 1;
            }
            Fault::Partition => {
                self.proxies.separate(victims, separation);
                self.counts.partition += 1;
            }
            Fault::Power => {
                cluster.kill(victims).await?;
                for victim in victims {
                    let directory = &cluster.data_dirs()[*victim];
                    self.lost_bytes += self.disks.cut_power(directory, self.rng.bytes32())?;
                }
                self.counts.power += 1;
            }
            Fault::Disk => {
                victims.iter().try_for_each(|it| cluster.members()[*it].set_writes_fail(true))?;
                self.counts.disk += 1;
            }
        }
        Ok(())
    }

    /// Ends a fault, and returns the startup times of the nodes that it has restarted.
    pub(super) async fn heal(
        &self,
        cluster: &mut Cluster,
        fault: Fault,
        victims: &[usize],
    ) -> anyhow::Result<Vec<Duration>> {
        let mut members = victims.iter().map(|it| &cluster.members()[*it]);
        match fault {
            Fault::Kill | Fault::Power => return cluster.restart(victims).await,
            Fault::Pause => members.try_for_each(|it| it.set_paused(false))?,
            Fault::Partition => self.proxies.heal(),
            Fault::Disk => members.try_for_each(|it| it.set_writes_fail(false))?,
        }
        Ok(Vec::new())
    }

    /// Lets the nodes stop in good order after a round has failed.
    pub(super) fn abandon(&self, cluster: &Cluster) {
        self.proxies.heal();
        for member in cluster.members() {
            // A paused process would not handle SIGTERM.
            let _ = member.set_paused(false);
        }
    }

    /// Draws `count` of the first `nodes` nodes.
    pub(super) fn choose(&mut self, count: usize, nodes: usize) -> Vec<usize> {
        let mut candidates: Vec<usize> = (0..nodes).collect();
        let mut chosen = Vec::new();
        for _ in 0..count {
            chosen.push(candidates.remove(self.rng.below(candidates.len() as u64) as usize));
        }
        chosen.sort_unstable();
        chosen
    }
}

impl Counts {
    pub(super) fn words(self) -> String {
        let Self { kill, pause, partition, power, disk } = self;
        let faults =
            [(kill, "kill"), (pause, "pause"), (partition, "partition"), (power, "power cut")];
        let faults = faults.into_iter().chain((disk > 0).then_some((disk, "disk fault")));
        faults.map(|(count, noun)| quantity(count, noun)).collect::<Vec<_>>().join(", ")
    }
}

pub(super) fn random_delay(rng: &mut Rng, longest: Duration) -> Duration {
    Duration::from_micros(rng.below(longest.as_micros() as u64))
}

/// Describes a fault, as in `pause node-0, node-2`.
pub(super) fn describe(cluster: &Cluster, fault: Fault, victims: &[usize]) -> String {
    let names: Vec<_> = victims.iter().map(|it| cluster.members()[*it].name.as_str()).collect();
    let what = match fault {
        Fault::Kill => "kill",
        Fault::Pause => "pause",
        Fault::Partition => "partition",
        Fault::Power => "cut the power of",
        Fault::Disk => "fail the disk of",
    };
    format!("{what} {}", names.join(", "))
}

/// Puts a proxy between every node and each peer that it dials.
async fn relay_all(cluster: &mut Cluster) -> anyhow::Result<Proxies> {
    let mut proxies = Proxies::default();
    let configured = cluster.configured()?;
    for (from, (_, peers)) in configured.iter().enumerate() {
        let mut dials = Vec::new();
        for peer in peers {
            let address = peer.parse()?;
            let to = configured.iter().position(|(listens, _)| *listens == address);
            let to = to.with_context(|| format!("{peer} is not a node of this network"))?;
            dials.push(proxies.relay(from, to, address).await?.to_string());
        }
        cluster.redirect(from, dials);
    }
    Ok(proxies)
}
