//! The draw of a game: its machines, its terms, and what goes wrong on each night.

use std::time::Duration;

use bitcraps_protocol::rng::Rng;

/// A game of one or two tournaments.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    /// The number of validators, of which the first is the host.
    pub(super) validators: usize,
    pub(super) guests: Vec<GuestPlan>,
    pub(super) come_outs: u32,
    pub(super) buy_in: u64,
    pub(super) nights: Vec<NightPlan>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct GuestPlan {
    pub(super) is_light: bool,
    /// Whether the guest plays with chips of their own, and never uses the link.
    pub(super) is_stranger: bool,
    /// The time from the first night's start to a latecomer's arrival.
    pub(super) delay: Option<Duration>,
}

#[derive(Clone, Debug)]
pub(super) struct NightPlan {
    /// Each incident follows the one before it, or the lobby's opening, by its delay.
    pub(super) incidents: Vec<(Duration, Incident)>,
    pub(super) lie: Option<Lie>,
}

/// Guests are given by their index in [`Plan::guests`].
#[derive(Clone, Copy, Debug)]
pub(super) enum Incident {
    /// A guest loses the connection, at a come-out with a line bet up if `is_aimed`.
    Absence { guest: usize, span: Duration, is_aimed: bool },
    /// All guests but one lose the connection.
    Outage { spared: usize, span: Duration },
    /// A guest's program starts again, with or without its stored data.
    Reload { guest: usize, keeps_data: bool },
    /// The host stops, at once or between storing its next change and signing it.
    Crash { span: Duration, is_mid_step: bool },
    /// The host makes a backup, which replaces the one from the night's start.
    Backup,
    /// The host stops, and starts again with older data.
    Restore { chain: ChainCopy, director: DirectorCopy },
    /// The host's program stops, after saying so if `is_announced`, and the table rolls on.
    Stall { span: Duration, is_announced: bool },
    /// The host types a command, or a guest asks for something. If `is_aimed`, the shooter has a line
    /// bet up before a come-out.
    Order { order: Order, is_aimed: bool },
    /// The next night begins: by a new start after such a stall, or as soon as the table has closed.
    NextNight { stall: Option<Duration> },
}

/// Something that touches a night.
#[derive(Clone, Copy, Debug)]
pub(super) enum Order {
    Skip,
    Ban {
        guest: usize,
    },
    Readmit {
        guest: usize,
    },
    /// Drops a member, who may use the link again.
    Forget {
        guest: usize,
        rejoins: bool,
    },
    Grant {
        guest: usize,
    },
    Break {
        guest: usize,
    },
    Back {
        guest: usize,
    },
    Pause(bool),
    Start,
    Goal,
    Rebuys,
    Bots,
    ComeOuts(u32),
    Again,
    LastHand,
    Close,
}

/// The journal with which a restored host starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ChainCopy {
    Current,
    /// The backup's blocks. The host waits for a friend's node to return later ones.
    Restored,
    /// The backup's journal, and nobody tells the node.
    Unnoticed,
}

/// The director's state with which a restored host starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DirectorCopy {
    Current,
    Backup,
    Missing,
}

/// The way in which a host cheats. It signs the truth until it has scored `after` rolls.
#[derive(Clone, Copy, Debug)]
pub(super) struct Lie {
    pub(super) kind: LieKind,
    pub(super) after: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LieKind {
    /// It raises a score.
    Score,
    /// It changes the stakes, and scores by them.
    Terms,
    /// It takes a player off the entry list that it has signed.
    DroppedEntrant,
    /// It never lists a player.
    Unlisted,
    /// It gives the night another number than the chain's.
    OtherNight,
    /// It signs in the form of release 0.8.0, with a returned line bet that nobody has made.
    OldForm,
    /// It signs the end, and the table rolls on.
    HiddenRolls,
    /// It gives one guest a record with other stakes, and the others the truth.
    TwoFaces,
}

const LIES: [LieKind; 8] = [
    LieKind::Score,
    LieKind::Terms,
    LieKind::DroppedEntrant,
    LieKind::Unlisted,
    LieKind::OtherNight,
    LieKind::OldForm,
    LieKind::HiddenRolls,
    LieKind::TwoFaces,
];

impl Plan {
    /// Draws a game. Half of them are the usual one: one validator, and every guest on a phone.
    pub(super) fn draw(rng: &mut Rng) -> Self {
        let (validators, has_full_guests) = match rng.below(8) {
            0..4 => (1, false),
            4..7 => (1, true),
            _ => (pick(rng, &[2, 4]), one_in(rng, 2)),
        };
        let invited = 2 + rng.below(4) as usize;
        let count = invited + usize::from(one_in(rng, 4));
        let guests = (0..count).map(|index| GuestPlan {
            is_light: !has_full_guests || index > 0 && !one_in(rng, 4),
            is_stranger: index == invited,
            delay: (index >= 2 && one_in(rng, 3)).then(|| millis(rng, 20_000)),
        });
        let mut plan = Self {
            validators,
            guests: guests.collect(),
            // Only a long tournament brings a score below the table's limits.
            come_outs: if one_in(rng, 16) { 10 } else { pick(rng, &[1, 2, 2, 3]) },
            buy_in: pick(rng, &[100, 500, 1_000]),
            nights: Vec::new(),
        };
        let nights = 1 + usize::from(one_in(rng, 5));
        for night in 1..=nights {
            let lie = (night == nights && one_in(rng, 3))
                .then(|| Lie { kind: pick(rng, &LIES), after: 2 + rng.below(4) });
            plan.nights.push(NightPlan { incidents: plan.incidents(invited, lie, rng), lie });
        }
        plan
    }

    fn incidents(
        &self,
        invited: usize,
        lie: Option<Lie>,
        rng: &mut Rng,
    ) -> Vec<(Duration, Incident)> {
        let mut incidents = Vec::new();
        if one_in(rng, 4) {
            incidents.extend(self.while_away(lie.is_none(), rng));
        }
        // One of the first two guests always stays, so that somebody plays.
        let mut may_expel = true;
        for _ in 0..rng.below(12) {
            let guest = rng.below(self.guests.len() as u64) as usize;
            let span = millis(rng, 25_000);
            let incident = match rng.below(36) {
                0..5 => Incident::Absence { guest, span, is_aimed: one_in(rng, 2) },
                5..7 => Incident::Outage { spared: guest, span: span + Duration::from_secs(15) },
                7..10 => Incident::Reload { guest, keeps_data: one_in(rng, 2) },
                10..13 => Incident::Crash { span: span / 4, is_mid_step: one_in(rng, 2) },
                13 => Incident::Stall { span, is_announced: one_in(rng, 2) },
                // A liar's records would come back to its director.
                14..20 if lie.is_none() => {
                    if one_in(rng, 2) {
                        incidents.push((millis(rng, 8_000), Incident::Backup));
                    }
                    self.restore(rng)
                }
                14..20 => continue,
                _ => {
                    let order = draw_order(guest % invited, rng);
                    let expels = matches!(order, Order::Ban { .. } | Order::Forget { .. });
                    if expels && !std::mem::take(&mut may_expel) {
                        continue;
                    }
                    Incident::Order { order, is_aimed: one_in(rng, 2) }
                }
            };
            incidents.push((millis(rng, 8_000), incident));
        }
        // Later incidents would belong to that night.
        if one_in(rng, 4) {
            let stall = one_in(rng, 2).then(|| millis(rng, 60_000));
            incidents.push((millis(rng, 8_000), Incident::NextNight { stall }));
        }
        incidents
    }

    /// Lets the host go down while a guest is away, which single incidents seldom do.
    fn while_away(&self, may_restore: bool, rng: &mut Rng) -> Vec<(Duration, Incident)> {
        let seconds = Duration::from_secs;
        let absence = Incident::Absence { guest: 1, span: seconds(60), is_aimed: true };
        if may_restore && one_in(rng, 2) {
            let restore = (millis(rng, 10_000), self.restore(rng));
            return vec![(millis(rng, 10_000), Incident::Backup), (seconds(0), absence), restore];
        }
        vec![
            (millis(rng, 8_000), absence),
            (seconds(5), Incident::Outage { spared: 0, span: seconds(50) }),
            (millis(rng, 8_000), Incident::Crash { span: seconds(1), is_mid_step: false }),
        ]
    }

    fn restore(&self, rng: &mut Rng) -> Incident {
        use {ChainCopy as Chain, DirectorCopy as Director};
        let lost_files = [(Chain::Current, Director::Backup), (Chain::Current, Director::Missing)];
        let restores = [
            (Chain::Restored, Director::Backup),
            (Chain::Restored, Director::Backup),
            (Chain::Restored, Director::Current),
            (Chain::Restored, Director::Missing),
            (Chain::Unnoticed, Director::Backup),
        ];
        // The world's scripts take several validators back in time.
        let is_whole = self.validators == 1 && !one_in(rng, 4);
        let (chain, director) = pick(rng, if is_whole { &restores } else { &lost_files });
        Incident::Restore { chain, director }
    }
}

fn draw_order(guest: usize, rng: &mut Rng) -> Order {
    match rng.below(22) {
        0..5 => Order::Skip,
        5..8 => Order::Ban { guest },
        8 => Order::Readmit { guest },
        9..12 => Order::Forget { guest, rejoins: one_in(rng, 2) },
        12 => Order::Grant { guest },
        13 | 14 => Order::Break { guest },
        15 => Order::Back { guest },
        16 => Order::Pause(!one_in(rng, 3)),
        17 => pick(rng, &[Order::Goal, Order::Rebuys, Order::Bots]),
        18 => Order::ComeOuts(1 + rng.below(3) as u32),
        19 => pick(rng, &[Order::Start, Order::Again]),
        _ => pick(rng, &[Order::LastHand, Order::Close]),
    }
}

pub(super) fn pick<T: Copy>(rng: &mut Rng, items: &[T]) -> T {
    items[rng.below(items.len() as u64) as usize]
}

pub(super) fn one_in(rng: &mut Rng, times: u64) -> bool {
    rng.below(times) == 0
}

pub(super) fn millis(rng: &mut Rng, end: u64) -> Duration {
    Duration::from_millis(rng.below(end))
}
