//! Checks dice key generation: only bad dealers are excluded, a key has enough dealers, and a
//! share that an honest dealer gave to an honest member never becomes public.

use bitcraps_protocol::beacon::SealingKey;
use bitcraps_protocol::beacon::generation::{Generation, Record, Stage, Statement};
use bitcraps_protocol::block::ValidatorIndex;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::identity::{Epoch, PeerId};

use super::{Check, Verdict};

/// The key generations of all epochs. Several sets of members may prepare one epoch in turn.
#[derive(Clone, Debug, Default)]
pub(super) struct AllKeys {
    hostile: SortedSet<PeerId>,
    sets: SortedMap<(Epoch, Vec<PeerId>), Keys>,
    /// The members that generate each version.
    members: SortedMap<(Epoch, u32), Vec<PeerId>>,
    /// Records of runs whose members no state has named yet.
    waiting: Vec<Record>,
}

impl AllKeys {
    pub(super) fn new(hostile: SortedSet<PeerId>) -> Self {
        Self { hostile, ..Self::default() }
    }

    /// Checks a record in a final block.
    pub(super) fn record(&mut self, record: Record) -> Verdict {
        let members = self.members.get(&(record.epoch, record.version));
        let of = |members: &Vec<PeerId>| (record.epoch, members.clone());
        match members.map(of).and_then(|set| self.sets.get_mut(&set)) {
            Some(keys) => keys.record(&record),
            None => {
                self.waiting.push(record);
                Ok(())
            }
        }
    }

    /// Checks a key generation in a final state. Returns the names of the rare states it has reached.
    pub(super) fn generation(
        &mut self,
        generation: &Generation,
    ) -> Result<Vec<&'static str>, (Check, String)> {
        let Generation { epoch, version, .. } = *generation;
        let members: Vec<PeerId> = generation.members.iter().map(|member| member.peer).collect();
        let known = self.members.entry((epoch, version)).or_insert_with(|| members.clone());
        if *known != members {
            let message = format!(
                "two sets of members make version {version} of the dice key of epoch {}",
                epoch.0
            );
            return Err(Check::Dice.broken(message));
        }
        let hostile = members.iter().enumerate().filter(|(_, peer)| self.hostile.contains(peer));
        let hostile: SortedSet<usize> = hostile.map(|(index, _)| index).collect();
        let of_epoch = (epoch, Vec::new())..(Epoch(epoch.0 + 1), Vec::new());
        let is_first = self.sets.range(of_epoch).next().is_none();
        let set = (epoch, members);
        let replaces = !is_first && !self.sets.contains_key(&set);
        let keys = self.sets.entry(set).or_insert_with(|| Keys { version, ..Keys::new(&hostile) });
        let is_of = |record: &mut Record| (record.epoch, record.version) == (epoch, version);
        for record in self.waiting.extract_if(.., is_of) {
            keys.record(&record)?;
        }
        let mut news = keys.generation(generation)?;
        news.extend(replaces.then_some("preparation given up"));
        Ok(news)
    }
}

/// All runs of one set of members.
#[derive(Clone, Debug)]
struct Keys {
    /// Indexes of hostile members.
    byzantine: SortedSet<usize>,
    /// One-time key of each dealer, by version and dealer.
    dealt: SortedMap<(u32, ValidatorIndex), SealingKey>,
    /// Version in the newest state.
    version: u32,
    made: SortedSet<u32>,
    attested: SortedSet<(u32, ValidatorIndex)>,
    excluded: SortedSet<ValidatorIndex>,
}

impl Keys {
    fn new(byzantine: &SortedSet<usize>) -> Self {
        Self {
            byzantine: byzantine.clone(),
            dealt: SortedMap::new(),
            version: 0,
            made: SortedSet::new(),
            attested: SortedSet::new(),
            excluded: SortedSet::new(),
        }
    }

    fn record(&mut self, record: &Record) -> Verdict {
        let Record { version, author, statement, .. } = record;
        match statement {
            Statement::Deal(deal) => {
                self.dealt.insert((*version, *author), deal.one_time);
                Ok(())
            }
            Statement::Attest(attest) if self.is_hostile(*author) => {
                let mut complaints = attest.complaints.iter();
                let sound = complaints.find(|complaint| !self.is_hostile(complaint.dealer));
                sound.map_or(Ok(()), |complaint| {
                    let dealer = complaint.dealer;
                    let message = format!(
                        "a complaint of {author} about the honest dealer {dealer} is accepted"
                    );
                    Err(Check::Accountability.broken(message))
                })
            }
            Statement::Attest(attest) => attest
                .complaints
                .iter()
                .try_for_each(|complaint| self.complaint(*version, *author, complaint.dealer)),
        }
    }

    /// Checks a complaint of an honest member. It reveals the secret that the member shares with
    /// the dealer's one-time key, and so the shares of every other dealer who used the same key.
    fn complaint(&self, version: u32, by: ValidatorIndex, about: ValidatorIndex) -> Verdict {
        if !self.is_hostile(about) {
            let message = format!("honest member {by} complains about honest dealer {about}");
            return Err(Check::Accountability.broken(message));
        }
        let Some(opened) = self.dealt.get(&(version, about)) else { return Ok(()) };
        let run = (version, ValidatorIndex(0))..=(version, ValidatorIndex(u16::MAX));
        let mut honest = self.dealt.range(run).filter(|((_, dealer), _)| !self.is_hostile(*dealer));
        honest.find(|(_, key)| *key == opened).map_or(Ok(()), |((_, dealer), _)| {
            let message =
                format!("the complaint of {by} about {about} reveals its share from {dealer}");
            Err(Check::Dice.broken(message))
        })
    }

    fn generation(
        &mut self,
        generation: &Generation,
    ) -> Result<Vec<&'static str>, (Check, String)> {
        if let Some(sound) = generation.excluded.iter().find(|dealer| !self.is_hostile(**dealer)) {
            let message = format!("honest dealer {sound} is excluded");
            return Err(Check::Accountability.broken(message));
        }
        let (version, enough) = (generation.version, usize::from(generation.threshold()));
        let counted = generation.counted.len();
        if generation.is_active() && counted < enough {
            let message = format!("a dice key has {counted} dealers and needs {enough}");
            return Err(Check::Dice.broken(message));
        }
        let mut news = Vec::new();
        if version > self.version {
            let retired = self.made.contains(&self.version);
            news.push(if retired { "dice key retired" } else { "key generation restarted" });
            self.version = version;
        }
        if !generation.excluded.is_subset(&self.excluded) {
            news.push("bad dealer left out");
            self.excluded.extend(&generation.excluded);
        }
        let late = self.made.contains(&version);
        for member in &generation.attested {
            if self.attested.insert((version, *member)) && late {
                news.push("attested late");
            }
        }
        if matches!(generation.stage, Stage::Active) && self.made.insert(version) {
            news.push("dice key made");
            if counted < generation.members.len() {
                news.push("dice key made without every dealer");
            }
        }
        Ok(news)
    }

    fn is_hostile(&self, validator: ValidatorIndex) -> bool {
        self.byzantine.contains(&usize::from(validator.0))
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::beacon::SealingSecret;
    use bitcraps_protocol::beacon::generation::{Attest, Deal, SignedRecord};
    use bitcraps_protocol::beacon::generation::{Member, RunId};
    use bitcraps_protocol::block::Height;
    use bitcraps_protocol::identity::Keypair;
    use bitcraps_protocol::wire::{Hash, List};

    use super::*;
    use crate::adversary::read;

    const NETWORK: Hash = Hash([9; 32]);

    fn keypair(index: u16) -> Keypair {
        Keypair::from_seed([index as u8 + 1; 32])
    }

    fn generation() -> Generation {
        let member = |index| {
            let keypair = keypair(index);
            Member { peer: keypair.peer(), sealing: SealingSecret::of(&keypair).public() }
        };
        let members = List::new((0..4).map(member).collect()).unwrap();
        Generation::open(Epoch(0), members, Height(0))
    }

    fn run() -> RunId {
        generation().run(NETWORK)
    }

    fn deal(dealer: u16) -> Deal {
        let generation = generation();
        let keys = generation.sealing_keys();
        Deal::make(&run(), ValidatorIndex(dealer), &keys, generation.threshold(), &keypair(dealer))
    }

    fn record(author: u16, statement: Statement) -> Record {
        let author = ValidatorIndex(author);
        let record = Record { epoch: Epoch(0), version: 0, author, statement };
        let signed: SignedRecord = record.clone().sign(&keypair(author.0), NETWORK);
        assert_eq!(read(&signed).as_ref(), Some(&record), "it can be read again");
        record
    }

    /// A complaint of `by` about whoever made `deal` as `dealer`.
    fn complaint(by: u16, dealer: u16, deal: &Deal) -> Record {
        let secret = SealingSecret::of(&keypair(by));
        let wrong = ValidatorIndex(dealer + 1);
        let mut complaint = deal.open(&run(), wrong, ValidatorIndex(by), &secret).unwrap_err();
        complaint.dealer = ValidatorIndex(dealer);
        let complaints = List::new(vec![complaint]).unwrap();
        record(by, Statement::Attest(Attest { deals: Hash::default(), complaints }))
    }

    /// Validator 3 is hostile.
    fn keys() -> Keys {
        Keys::new(&[3].into())
    }

    fn check<T>(verdict: Result<T, (Check, String)>) -> Option<Check> {
        verdict.err().map(|(check, _)| check)
    }

    #[test]
    fn a_complaint_that_opens_an_honest_deal_is_noticed() {
        let mut keys = keys();
        let (honest, own) = (deal(1), deal(3));
        assert_eq!(keys.record(&record(1, Statement::Deal(Box::new(honest.clone())))), Ok(()));
        assert_eq!(keys.record(&record(3, Statement::Deal(Box::new(own.clone())))), Ok(()));
        assert_eq!(keys.record(&complaint(0, 3, &own)), Ok(()));
        let copied = Deal { one_time: honest.one_time, ..own };
        assert_eq!(keys.record(&record(3, Statement::Deal(Box::new(copied.clone())))), Ok(()));
        assert_eq!(check(keys.record(&complaint(0, 3, &copied))), Some(Check::Dice));
    }

    #[test]
    fn accepted_complaint_about_an_honest_dealer_is_caught() {
        for by in [0, 3] {
            let verdict = keys().record(&complaint(by, 1, &deal(1)));
            assert_eq!(check(verdict), Some(Check::Accountability), "{by}");
        }
    }

    #[test]
    fn only_hostile_dealers_are_left_out_and_enough_are_counted() {
        let mut bad = generation();
        bad.excluded.insert(ValidatorIndex(1));
        assert_eq!(check(keys().generation(&bad)), Some(Check::Accountability));
        let mut few = generation();
        few.stage = Stage::Active;
        few.counted.extend([ValidatorIndex(0), ValidatorIndex(1)]);
        assert_eq!(check(keys().generation(&few)), Some(Check::Dice));
        let mut right = generation();
        right.excluded.insert(ValidatorIndex(3));
        right.stage = Stage::Active;
        right.counted.extend([0, 1, 2].map(ValidatorIndex));
        let mut keys = keys();
        let news = ["bad dealer left out", "dice key made", "dice key made without every dealer"];
        assert_eq!(keys.generation(&right), Ok(news.to_vec()));
        right.attested.insert(ValidatorIndex(2));
        assert_eq!(keys.generation(&right), Ok(vec!["attested late"]));
        right.version = 1;
        right.stage = Stage::Dealing { until: Height(9) };
        assert_eq!(keys.generation(&right), Ok(vec!["dice key retired"]));
    }

    #[test]
    fn a_version_belongs_to_one_set_of_members() {
        let mut all = AllKeys::new([keypair(3).peer()].into());
        let (first, mut other) = (generation(), generation());
        assert!(all.generation(&first).is_ok());
        assert_eq!(all.record(record(1, Statement::Deal(Box::new(deal(1))))), Ok(()));
        other.members = List::new(first.members.iter().take(3).copied().collect()).unwrap();
        assert_eq!(check(all.generation(&other)), Some(Check::Dice));
        other.version = 1;
        assert_eq!(check(all.generation(&other)), None);
    }
}
