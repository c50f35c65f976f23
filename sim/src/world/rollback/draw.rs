//! Draws the steps of a script, each from the state that the earlier ones have left.

use bitcraps_protocol::rng::Rng;

use super::Rollback;
use super::copy::Method;
use super::step::{NodeSet, Step};
use crate::checks::Violation;
use crate::config::Script;
use crate::plan::{pick, shuffle};

/// The pauses between two restores. A view times out after 11 s, and an offer expires after 30 s.
const PAUSES_S: [u8; 8] = [0, 0, 1, 4, 12, 15, 15, 45];

impl Rollback<'_> {
    /// Draws and performs two or three nights.
    pub(super) fn draw_nights(&mut self, rng: &mut Rng) -> Result<(), Violation> {
        if self.faults > 0 {
            self.quorum_night(self.faults, 0, rng)?;
            let copy_halves = rng.fork("copies").below(4).min(2);
            self.quorum_night(self.validators().len() - 1, copy_halves, rng)?;
            return self.snapshot_night(rng);
        }
        if self.world.run_config.has_script(Script::FastClock) {
            self.fast_clock_night(rng)?;
            return if rng.below(2) == 0 { self.lost_joiner_night(rng) } else { self.night(rng) };
        }
        if self.validators().len() == 1 {
            self.friends_night(rng)?;
        } else {
            self.night(rng)?;
        }
        (0..1 + rng.below(2)).try_for_each(|_| self.night(rng))
    }

    /// Plays, takes backups on the way, and goes back to one of this night or an earlier one.
    fn night(&mut self, rng: &mut Rng) -> Result<(), Violation> {
        self.decide(Step::Roll { rolls: 1 })?;
        self.decide_backup()?;
        if rng.below(2) == 0 {
            let all = self.validators().len() as u64;
            self.decide(Step::RestartValidators { count: all.min(1 + rng.below(all + 1)) as u8 })?;
        }
        // These fall behind, on the part of the chain that is kept or on that which is lost.
        self.stop_players(3, rng)?;
        self.decide(Step::Roll { rolls: 2 })?;
        if rng.below(3) == 0 {
            let joiner = self.players().into_iter().find(|node| self.can_join(*node));
            let joiner = joiner.filter(|_| rng.below(2) == 0);
            self.decide(joiner.map_or(Step::EndEpoch, |node| Step::Join { node: node as u8 }))?;
        }
        self.decide_backup()?;
        self.stop_players(3, rng)?;
        self.decide(Step::Roll { rolls: 1 })?;

        self.drop_foreign_backups();
        let backup = self.draw_backup(rng);
        let nodes: Vec<usize> = self.backups[&backup].validators().collect();
        let method = draw_method(rng);
        let may_go_alone = nodes.len() > 1 && self.is_on_chain(self.backups[&backup].tip());
        self.decide(if may_go_alone && rng.below(3) == 0 {
            Step::OneGoesBack { node: pick(&nodes, rng) as u8, backup, method }
        } else {
            Step::AllGoBack { backup, method, is_hidden: rng.below(3) == 0 }
        })?;
        self.decide(Step::Newcomer)?;
        self.end_night()
    }

    /// A friend has the blocks that a sole validator loses. It returns them in time, or is away and
    /// then shows them to a newcomer.
    fn friends_night(&mut self, rng: &mut Rng) -> Result<(), Violation> {
        self.decide(Step::Roll { rolls: 1 })?;
        let backup = self.decide_backup()?;
        self.decide(Step::Roll { rolls: 2 })?;
        if let Some(friend) = self.players().first().filter(|_| rng.below(2) == 0) {
            self.decide(Step::Stop { node: *friend as u8 })?;
            self.decide(Step::AllGoBack { backup, method: draw_method(rng), is_hidden: true })?;
            self.decide(Step::Newcomer)?;
        } else {
            self.decide(Step::AllGoBack { backup, method: Method::Restore, is_hidden: false })?;
        }
        self.end_night()
    }

    /// A validator's fast clock moves the views ahead. It leaves, and the rest go back twice.
    fn fast_clock_night(&mut self, rng: &mut Rng) -> Result<(), Violation> {
        let validators = self.validators();
        let Some(friend) = validators.iter().find(|node| **node != self.host) else {
            return Ok(());
        };
        let node = *friend as u8;
        let hours = 1 + rng.below(48) as i8;
        self.decide(Step::ShiftClock { node, hours })?;
        self.decide(Step::RestartValidators { count: validators.len() as u8 })?;
        self.decide(Step::Roll { rolls: 1 })?;
        self.decide(Step::Leave { node })?;
        self.decide(Step::ShiftClock { node, hours: -hours })?;
        self.decide(Step::Roll { rolls: 1 })?;
        let backup = self.decide_backup()?;
        let step = Step::AllGoBack { backup, method: draw_method(rng), is_hidden: true };
        self.decide(step)?;
        self.decide(step)?;
        self.end_night()
    }

    /// A friend with an even faster clock joins the validators, and a restore undoes that.
    fn lost_joiner_night(&mut self, rng: &mut Rng) -> Result<(), Violation> {
        let Some(friend) = self.players().into_iter().find(|node| self.can_join(*node)) else {
            return Ok(());
        };
        let node = friend as u8;
        let backup = self.decide_backup()?;
        self.decide(Step::Join { node })?;
        self.decide(Step::ShiftClock { node, hours: 72 })?;
        self.decide(Step::RestartValidators { count: self.validators().len() as u8 })?;
        self.decide(Step::Roll { rolls: 1 })?;
        self.decide(Step::AllGoBack { backup, method: draw_method(rng), is_hidden: true })?;
        self.end_night()
    }

    /// All validators but at most `most_intact` lose their disks, and return one after another. None,
    /// half or all of them return from old copies, according to `copy_halves`.
    fn quorum_night(
        &mut self,
        most_intact: usize,
        copy_halves: u64,
        rng: &mut Rng,
    ) -> Result<(), Violation> {
        for _ in 0..2 + rng.below(2) {
            self.decide_backup()?;
            self.decide(Step::Roll { rolls: 1 })?;
        }
        // A running full node would return the lost blocks.
        self.stop_players(1 + rng.below(2), rng)?;
        let mut order = self.validators();
        shuffle(&mut order, rng);
        let intact = rng.below(2) * (1 + rng.below(most_intact as u64));
        let (intact, lost) = order.split_at(intact as usize);
        self.decide(Step::LoseDisks { nodes: NodeSet::of(lost) })?;
        for node in intact {
            if rng.below(2) == 0 && lost.len() > self.faults {
                self.decide(Step::Stop { node: *node as u8 })?;
            }
        }
        if rng.below(2) == 0 {
            let hours = [-24, -1, 1, 24][rng.below(4) as usize];
            self.decide(Step::ShiftClock { node: pick(&order, rng) as u8, hours })?;
        }
        order.retain(|node| self.world.node(*node).is_none());
        shuffle(&mut order, rng);
        let restart_quarters = [0, 1, 4][rng.below(3) as usize];
        for index in order {
            let node = index as u8;
            self.decide(match self.diskless.contains(&index) {
                true if u64::from(node % 2) < copy_halves => {
                    Step::AcceptCopy { node, backup: self.draw_backup(rng) }
                }
                true => Step::Restore { node, backup: self.draw_backup(rng) },
                false => Step::Restart { node },
            })?;
            let seconds = PAUSES_S[rng.below(PAUSES_S.len() as u64) as usize];
            if seconds > 0 {
                let plays = self.has_quorum();
                self.decide(if plays { Step::Roll { rolls: 1 } } else { Step::Wait { seconds } })?;
            }
            if rng.below(4) < restart_quarters {
                self.decide(Step::Restart { node })?;
            }
        }
        self.decide(Step::Roll { rolls: 1 })?;
        self.end_night()
    }

    /// The machines of all, some or one of the validators return to a snapshot, and nobody is told.
    fn snapshot_night(&mut self, rng: &mut Rng) -> Result<(), Violation> {
        let backup = self.decide_backup()?;
        self.decide(Step::Roll { rolls: 4 })?;
        self.stop_players(1 + rng.below(2), rng)?;
        let mut lost = self.validators();
        shuffle(&mut lost, rng);
        let some = 2 + rng.below(lost.len() as u64 - 2) as usize;
        lost.truncate(pick(&[1, some, lost.len(), lost.len()], rng));
        self.decide(Step::LoseDisks { nodes: NodeSet::of(&lost) })?;
        let is_staggered = rng.below(2) == 0;
        for node in lost {
            self.decide(Step::StartFromCopy { node: node as u8, backup })?;
            let seconds = PAUSES_S[rng.below(PAUSES_S.len() as u64) as usize];
            if is_staggered && seconds > 0 {
                self.decide(Step::Wait { seconds })?;
            }
        }
        self.decide(Step::Roll { rolls: 4 })?;
        self.end_night()
    }

    fn end_night(&mut self) -> Result<(), Violation> {
        self.decide(Step::Settle)?;
        self.decide(Step::Accuse)
    }

    /// Stops one in so many players.
    fn stop_players(&mut self, one_in: u64, rng: &mut Rng) -> Result<(), Violation> {
        let players = self.players().into_iter().filter_map(|node| u8::try_from(node).ok());
        let mut stopped = players.filter(|_| rng.below(one_in) == 0);
        stopped.try_for_each(|node| self.decide(Step::Stop { node }))
    }

    /// Takes a backup, and returns its number.
    fn decide_backup(&mut self) -> Result<u8, Violation> {
        let backup = self.last_backup + 1;
        self.decide(Step::BackUp { backup }).map(|()| backup)
    }

    fn draw_backup(&self, rng: &mut Rng) -> u8 {
        let nth = rng.below(self.backups.len() as u64) as usize;
        *self.backups.keys().nth(nth).expect("this night has a backup")
    }

    /// Records a step as a decision, and performs it.
    fn decide(&mut self, step: Step) -> Result<(), Violation> {
        let nth = self.world.decisions.add_script_step(step.to_choice());
        self.perform(nth, step)
    }
}

fn draw_method(rng: &mut Rng) -> Method {
    if rng.below(2) == 0 { Method::Restore } else { Method::Copy }
}
