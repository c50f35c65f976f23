//! Tests when a beacon releases its share (rules R1 and R2 in `protocol/docs/dice.md`), which
//! shares it accepts, and when it requests missing ones.

use std::time::Duration;

use bitcraps_protocol::beacon::{
    self, Beacon, CoinId, CoinShare, DiceRelease, Input, Output, SealingSecret, Setup, ShareSecret,
};
use bitcraps_protocol::block::{ValidatorIndex, View};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::event::LinkId;
use bitcraps_protocol::identity::{Epoch, Keypair};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::Hash;

use super::{Outcome, expect, pick, require};
use crate::isolated::rng::TestRng;
use crate::report::transcript;

const MEMBERS: u16 = 4;
const THRESHOLD: usize = 3;
const OWN: ValidatorIndex = ValidatorIndex(0);
const STEPS: usize = 30;

/// The first and the longest interval between requests for the shares of a final roll.
const FIRST_REQUEST: Duration = Duration::from_millis(500);
const LONGEST_REQUEST: Duration = Duration::from_secs(30);

/// The beacon's inputs and outputs for one view.
#[derive(Debug, Default)]
struct Roll {
    is_attached: bool,
    is_final: bool,
    is_learned: bool,
    is_recorded: bool,
    shares: SortedSet<ValidatorIndex>,
    is_released: bool,
    is_known: bool,
    /// When it became final or its shares were last requested, and the interval from then.
    request: Option<(Time, Duration)>,
}

struct Walk {
    beacon: Beacon,
    id: CoinId,
    secrets: Vec<ShareSecret>,
    release: DiceRelease,
    rolls: SortedMap<View, Roll>,
    now: Time,
}

pub(super) fn shares(rng: &mut TestRng) -> Outcome {
    let keys: Vec<_> = (0..MEMBERS).map(|_| Keypair::from_seed(rng.bytes32())).collect();
    let sealing: Vec<_> = keys.iter().map(SealingSecret::of).collect();
    let members: Vec<_> = keys.iter().zip(&sealing).map(|(a, b)| (a.peer(), b.public())).collect();
    let dealt = beacon::deal(&members, THRESHOLD as u16, rng.stream(), &Hash::default());
    let open = |index: u16| {
        let share = dealt.open_share(ValidatorIndex(index), &sealing[usize::from(index)]);
        share.map_err(|why| format!("a dealt share cannot be opened: {why:?}"))
    };
    let secrets = (0..MEMBERS).map(open).collect::<Outcome<_>>()?;
    let key = dealt.key.table().map_err(|why| format!("a dealt key is invalid: {why:?}"))?;
    let (network, epoch, config) = (Hash(rng.bytes32()), Epoch(1), beacon::Config::default());
    let release = match rng.below(4) {
        0 => DiceRelease::AfterFinalization,
        _ => DiceRelease::AtFinalizeVote,
    };
    let beacon = Beacon::new(Setup { network, epoch, key, secret: None, release, config });
    let id = CoinId { network, epoch, key_version: 0, view: View(0) };
    let mut walk = Walk { beacon, id, secrets, release, rolls: SortedMap::new(), now: Time::ZERO };
    let opened_at = pick(&[0, 8, 16], rng);
    for step in rng.steps(STEPS) {
        if step == opened_at {
            walk.beacon.adopt(open(OWN.0)?);
            walk.check()?;
        }
        walk.step(View(1 + rng.below(4)), rng)?;
        walk.check()?;
    }
    // Rolls keep waiting for their coin, however many views pass.
    walk.beacon.handle(walk.now, Input::Entered { view: View(1_000) });
    walk.rolls.retain(|_, roll| roll.is_final || roll.is_attached);
    walk.check()
}

impl Walk {
    fn step(&mut self, view: View, rng: &mut TestRng) -> Outcome {
        let roll = self.rolls.entry(view).or_default();
        let input = match rng.below(16) {
            0..3 if !roll.is_final => {
                roll.is_attached = self.release == DiceRelease::AtFinalizeVote;
                Input::Voted { view }
            }
            3..7 => {
                roll.is_final = true;
                roll.request.get_or_insert((self.now, FIRST_REQUEST));
                Input::Final { view }
            }
            7 if roll.is_final && self.beacon.has_secret() => {
                roll.is_recorded = true;
                Input::Recorded { view }
            }
            8 => {
                roll.is_learned = true;
                Input::Learned { view }
            }
            9 | 10 => return self.wait(),
            _ => return self.receive(view, rng),
        };
        transcript::step(|| format!("{input:?}"));
        self.beacon.handle(self.now, input);
        Ok(())
    }

    /// Delivers another member's share, which may be that of another view.
    fn receive(&mut self, view: View, rng: &mut TestRng) -> Outcome {
        let index = ValidatorIndex(1 + rng.below(u64::from(MEMBERS) - 1) as u16);
        let is_forged = rng.below(4) == 0;
        let share = self.share(index, if is_forged { view.next() } else { view });
        let roll = self.rolls.entry(view).or_default();
        let is_needed =
            !roll.is_recorded && roll.shares.len() < THRESHOLD && !roll.shares.contains(&index);
        transcript::step(|| format!("a share of {index:?} for {view:?}; forged: {is_forged}"));
        self.beacon.handle(self.now, Input::Share { link: LinkId(1), index, view, share });
        if is_forged {
            require(!self.beacon.vouches_for(view, index, &share), "it accepts an invalid share")?;
            let is_blamed = matches!(self.beacon.poll(), Some(Output::Blame { .. }));
            return require(is_blamed || !is_needed, "it blames nobody for an invalid share");
        }
        roll.shares.extend(is_needed.then_some(index));
        Ok(())
    }

    fn share(&self, index: ValidatorIndex, view: View) -> CoinShare {
        self.secrets[usize::from(index.0)].coin_share(&CoinId { view, ..self.id }.input())
    }

    /// Lets time pass. Shares are requested for exactly the final rolls that lack their coin.
    fn wait(&mut self) -> Outcome {
        let (end, mut asked) = (self.now + LONGEST_REQUEST, SortedSet::new());
        while let Some(due) = self.beacon.deadline().filter(|due| *due <= end) {
            require(due > self.now, "its deadline is not in the future")?;
            self.now = due;
            self.beacon.handle(due, Input::Tick);
            while let Some(Output::Ask { view, .. }) = self.beacon.poll() {
                asked.insert(view);
                if let Some((since, interval)) = &mut self.rolls.entry(view).or_default().request {
                    expect("the wait for a request for shares", due.since(*since), *interval)?;
                    *since = due;
                    *interval = LONGEST_REQUEST.min(*interval * 2);
                }
            }
        }
        self.now = end;
        let waiting = self.rolls.iter().filter(|(_, roll)| roll.lacks_coin());
        expect(
            "the views whose shares it requests",
            asked,
            waiting.map(|(view, _)| *view).collect(),
        )
    }

    fn check(&mut self) -> Outcome {
        while let Some(output) = self.beacon.poll() {
            match output {
                Output::Release { view, .. } => {
                    let roll = self.rolls.entry(view).or_default();
                    require(roll.is_final, "it broadcasts its share before finality (R2)")?;
                    roll.is_released = true;
                }
                Output::Known { proof, coin } => {
                    let roll = self.rolls.entry(proof.view).or_default();
                    require(
                        !std::mem::replace(&mut roll.is_known, true),
                        "it reports a coin twice",
                    )?;
                    expect("the shares in a proof", proof.shares.len(), THRESHOLD)?;
                    let id = CoinId { view: proof.view, ..self.id };
                    expect("its coin", Some(coin), proof.combine(&id))?;
                }
                Output::Blame { .. } => {
                    return Err("it blames a neighbour for a valid share".into());
                }
                Output::Ask { .. } => return Err("it requests shares before its deadline".into()),
            }
        }
        let has_secret = self.beacon.has_secret();
        for (view, roll) in &mut self.rolls {
            let has_share = has_secret && (roll.is_attached || roll.is_final);
            let is_lacking = roll.lacks_coin();
            if has_share && roll.shares.len() < THRESHOLD {
                roll.shares.insert(OWN);
            }
            let attached = self.beacon.attachment(*view).is_some();
            expect("its vote carries a share (R1)", attached, has_secret && roll.is_attached)?;
            let served = self.beacon.share_to_serve(*view).is_some();
            expect("it reveals its share (R1, R2)", served, has_share)?;
            let is_sent = roll.is_released || roll.is_attached;
            require(
                is_sent || !has_share || !is_lacking,
                "it withholds a final roll's share (R2)",
            )?;
            let held = self.beacon.known_shares(*view).into_iter().map(|(index, _)| index);
            expect("the shares that it holds", &held.collect(), &roll.shares)?;
            expect("it knows the coin", roll.is_known, roll.shares.len() >= THRESHOLD)?;
        }
        Ok(())
    }
}

impl Roll {
    fn lacks_coin(&self) -> bool {
        self.is_final && !self.is_learned && !self.is_recorded && self.shares.len() < THRESHOLD
    }
}
