//! Draws the timed faults. This is done before the run, so that they can be recorded, replayed and
//! removed like other decisions.

use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::rng::Rng;

use crate::config::RunConfig;
use crate::decision::TimedFault;

/// The faulty validators: hostile ones, and honest ones that lose journal records.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roles {
    /// Hostile validators, which follow their strategies.
    pub byzantine: SortedSet<usize>,
    /// Validators that lose durable records in a crash.
    pub liars: SortedSet<usize>,
    /// Validators that lose their whole disk.
    pub wiped: SortedSet<usize>,
    /// Validators that find their journal damaged.
    pub rotten: SortedSet<usize>,
}

impl Roles {
    /// Assigns the roles at random.
    pub fn draw(config: &RunConfig, rng: &Rng) -> Self {
        let mut order: Vec<usize> = (0..usize::from(config.nodes)).collect();
        shuffle(&mut order, &mut rng.fork("roles"));
        Self::in_order(config, order, rng)
    }

    /// Assigns the roles to the first validators of `order`.
    pub(crate) fn in_order(config: &RunConfig, order: Vec<usize>, rng: &Rng) -> Self {
        let mut strangers = rng.fork("hostile players");
        let players = usize::from(config.nodes)..config.full_node_count();
        let is_hostile = config.changes > 0 && config.byzantine > 0;
        // They may become validators. The owners ensure that no more than f of those are faulty.
        // The last ones stay honest, to be excluded or to be a tournament's guests.
        let guests = config.guests().iter().filter(|(_, guest)| !guest.is_light).count();
        let spared = players.end.saturating_sub(guests.max(config.exclusions.into()));
        let hostile = (players.start..spared).filter(|_| is_hostile && strangers.below(3) == 0);
        let chosen = players.take(usize::from(config.hostile_players));
        let hostile: Vec<usize> = hostile.chain(chosen).collect();
        let scripted = config.scripted_wipes();
        let mut order = order.into_iter().filter(|node| !scripted.contains(node));
        let mut take =
            |count: u16| -> SortedSet<usize> { order.by_ref().take(usize::from(count)).collect() };
        let byzantine: SortedSet<usize> = take(config.byzantine);
        Self {
            byzantine: byzantine.into_iter().chain(hostile).collect(),
            liars: take(config.faults.liars),
            wiped: &take(config.faults.wipes) | &scripted,
            rotten: take(config.faults.rotten),
        }
    }

    /// Whether a node is hostile, or loses durable records or its disk.
    pub fn is_faulty(&self, node: usize) -> bool {
        [&self.byzantine, &self.liars, &self.wiped].into_iter().any(|those| those.contains(&node))
    }

    /// Returns all validators that count towards f.
    pub fn faulty(&self) -> SortedSet<usize> {
        let faulty = [&self.byzantine, &self.liars, &self.wiped, &self.rotten];
        faulty.into_iter().flatten().copied().collect()
    }

    /// Returns the players that will be excluded from a private network: the last honest ones with
    /// full nodes. There may be fewer than the configuration asks for.
    pub fn outcasts(&self, config: &RunConfig) -> SortedSet<usize> {
        let players = (usize::from(config.nodes)..config.full_node_count()).rev();
        let honest = players.filter(|node| config.private && !self.byzantine.contains(node));
        honest.take(usize::from(config.exclusions)).collect()
    }

    /// Returns the node that is away for [`RunConfig::absent_ms`]: the last full node that is not
    /// faulty.
    pub fn absentee(&self, config: &RunConfig) -> Option<usize> {
        if config.absent_ms == 0 {
            return None;
        }
        let faulty = self.faulty();
        (0..config.full_node_count()).rev().find(|node| !faulty.contains(node))
    }
}

/// Returns the first node that is not hostile.
pub(crate) fn first_honest(roles: &Roles) -> usize {
    (0..).take_while(|node| roles.byzantine.contains(node)).count()
}

/// Draws the timed faults of a run, in the order of their times in microseconds.
pub fn timed_faults(config: &RunConfig, roles: &Roles, rng: &Rng) -> Vec<(u64, TimedFault)> {
    let mut plan = Vec::new();
    let end = config.faulty_ms * 1_000;
    let stable = config.stabilises_ms.min(config.faulty_ms) * 1_000;
    let nodes = config.node_count() as u64;
    let (faulty, absentee) = (roles.faulty(), roles.absentee(config));
    let is_sound = |node: &usize| !faulty.contains(node) && Some(*node) != absentee;
    let sound: Vec<usize> = (0..config.node_count()).filter(is_sound).collect();
    if let Some(node) = absentee {
        // It leaves early, so that it misses as much as possible.
        let latest = end.saturating_sub(config.absent_ms * 1_000).min(500_000);
        let (at, node) = (rng.fork("absence").below(latest), node as u16);
        plan.push((at, TimedFault::Crash { node, kept_permille: 1_000, lied: 0 }));
        plan.push((at + config.absent_ms * 1_000, TimedFault::Restart { node }));
    }

    let mut crashes = rng.fork("crashes");
    for _ in 0..config.faults.crashes {
        // One crash in four takes all nodes down at once.
        let at = crashes.below(stable.max(1));
        let node = pick(&sound, &mut crashes);
        let all = crashes.below(4) == 0;
        let (kept_permille, down) = (crashes.below(1_001) as u32, crashes.below(2_000_000));
        for victim in sound.iter().copied().filter(|victim| all || *victim == node) {
            let node = victim as u16;
            plan.push((at, TimedFault::Crash { node, kept_permille, lied: 0 }));
            plan.push((at + down, TimedFault::Restart { node }));
        }
    }
    let mut liars = rng.fork("liars");
    for node in &roles.liars {
        let (at, node) = (liars.below(stable.max(1)), *node as u16);
        let lied = 1 + liars.below(20) as u32;
        plan.push((at, TimedFault::Crash { node, kept_permille: 0, lied }));
        plan.push((at + liars.below(1_000_000), TimedFault::Restart { node }));
    }
    let mut wipes = rng.fork("wipes");
    for node in roles.wiped.difference(&config.scripted_wipes()) {
        let (at, node) = (wipes.below(stable.max(1)), *node as u16);
        plan.push((at, TimedFault::Wipe { node }));
        plan.push((at + wipes.below(1_000_000), TimedFault::Restart { node }));
    }
    let mut rot = rng.fork("rot");
    for node in &roles.rotten {
        let (at, node) = (rot.below(stable.max(1)), *node as u16);
        let permille = rot.below(1_000) as u32;
        plan.push((at, TimedFault::Rot { node, permille }));
        plan.push((at, TimedFault::Crash { node, kept_permille: 0, lied: 0 }));
        plan.push((at + rot.below(1_000_000), TimedFault::Restart { node }));
    }
    let mut unreadable = rng.fork("unreadable disks");
    for _ in 0..config.faults.unreadable_disks {
        let (at, node) = (unreadable.below(stable.max(1)), pick(&sound, &mut unreadable) as u16);
        plan.push((at, TimedFault::Unreadable { node }));
        let lasts = 500_000 + unreadable.below(4_000_000);
        plan.push((at + lasts, TimedFault::Restart { node }));
    }
    let mut full = rng.fork("full disks");
    for _ in 0..config.faults.full_disks {
        let (at, node) = (full.below(stable.max(1)), pick(&sound, &mut full) as u16);
        plan.push((at, TimedFault::Full { node }));
        plan.push((at + 500_000 + full.below(1_000_000), TimedFault::Restart { node }));
    }
    let mut jumps = rng.fork("clock jumps");
    for _ in 0..config.faults.clock_jumps {
        let (at, node) = (jumps.below(end.max(1)), jumps.below(nodes) as u16);
        let by_ms = jumps.below(7_200_000) as i64 - 3_600_000;
        plan.push((at, TimedFault::Jump { node, by_ms }));
    }
    let mut cuts = rng.fork("cuts");
    for id in 0..config.faults.cuts {
        draw_cut(id * FLAPS, stable, nodes as u16, &mut cuts, &mut plan);
    }
    let mut eclipses = rng.fork("eclipses");
    for nth in 0..config.faults.eclipses {
        // The first one begins when the absent node returns, and has to catch up.
        let returns = absentee.filter(|_| nth == 0).and_then(|node| {
            let restart = TimedFault::Restart { node: node as u16 };
            Some((plan.iter().find(|(_, fault)| *fault == restart)?.0, node))
        });
        let (at, victim) =
            returns.unwrap_or_else(|| (eclipses.below(stable.max(1)), pick(&sound, &mut eclipses)));
        let others =
            (0..config.node_count()).filter(|it| *it != victim && !roles.byzantine.contains(it));
        let (left, right) = (vec![victim as u16], others.map(|it| it as u16).collect());
        let id = config.faults.cuts * FLAPS + nth;
        plan.push((at, TimedFault::Cut { id, left, right, one_way: false, breaks: true }));
        plan.push((at + 500_000 + eclipses.below(2_000_000), TimedFault::Heal { id }));
    }
    plan.extend(config.timeline.iter().cloned());
    plan.sort_by_key(|(at, _)| *at);
    plan
}

/// Number of times that a flapping partition starts and ends.
const FLAPS: u16 = 4;

fn draw_cut(id: u16, stable: u64, nodes: u16, rng: &mut Rng, plan: &mut Vec<(u64, TimedFault)>) {
    let mut order: Vec<u16> = (0..nodes).collect();
    shuffle(&mut order, rng);
    let at = rng.below(stable.max(1));
    let lasts = 100_000 + rng.below((stable - at).max(200_000));
    let middle = (1 + rng.below(u64::from(nodes.max(2)) - 1)) as usize;
    let (breaks, kind) = (rng.below(2) == 0, rng.below(5));
    let (left, right) = match kind {
        // One node alone.
        0 => order.split_at(1),
        // The last node is a bridge and hears both sides.
        1 if nodes > 2 => order[..order.len() - 1].split_at(middle.min(order.len() - 2)),
        _ => order.split_at(middle),
    };
    let (left, right, one_way) = (left.to_vec(), right.to_vec(), kind == 2);
    let times = if kind == 3 { FLAPS } else { 1 };
    for time in 0..times {
        let (id, start) = (id + time, at + lasts * u64::from(time) / u64::from(times));
        let (left, right) = (left.clone(), right.clone());
        plan.push((start, TimedFault::Cut { id, left, right, one_way, breaks }));
        let share = if times == 1 { lasts } else { lasts / u64::from(times) / 2 };
        plan.push((start + share, TimedFault::Heal { id }));
    }
}

/// Returns a random element, or 0 if there is none.
pub(crate) fn pick(from: &[usize], rng: &mut Rng) -> usize {
    from.get(rng.below(from.len() as u64) as usize).copied().unwrap_or(0)
}

/// Shuffles `items`.
pub fn shuffle<T>(items: &mut [T], rng: &mut Rng) {
    for last in (1..items.len()).rev() {
        items.swap(last, rng.below(last as u64 + 1) as usize);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Profile, root};

    #[test]
    fn every_requested_fault_is_planned() {
        let mut config = RunConfig::of(Profile::Worst);
        (config.nodes, config.faults.liars, config.faults.wipes) = (10, 1, 1);
        config.faults.rotten = 1;
        let rng = root(3);
        let roles = Roles::draw(&config, &rng);
        assert_eq!(roles.faulty().len(), 3);
        let plan = timed_faults(&config, &roles, &rng);
        let count = |is: fn(&TimedFault) -> bool| plan.iter().filter(|(_, it)| is(it)).count();
        assert!(count(|it| matches!(it, TimedFault::Crash { lied: 0, .. })) >= 6);
        assert_eq!(count(|it| matches!(it, TimedFault::Crash { lied: 1.., .. })), 1);
        assert_eq!(count(|it| matches!(it, TimedFault::Wipe { .. })), 1);
        assert_eq!(count(|it| matches!(it, TimedFault::Rot { .. })), 1);
        assert!(count(|it| matches!(it, TimedFault::Cut { .. })) >= 4);
        let down = count(|it| {
            matches!(it, TimedFault::Crash { .. } | TimedFault::Wipe { .. })
                || matches!(it, TimedFault::Full { .. } | TimedFault::Unreadable { .. })
        });
        assert_eq!(count(|it| matches!(it, TimedFault::Restart { .. })), down);
        assert!(plan.windows(2).all(|pair| pair[0].0 <= pair[1].0));
        assert_eq!(plan, timed_faults(&config, &roles, &rng));
    }
}
