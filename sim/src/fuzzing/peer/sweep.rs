//! Lists the inputs that try the boundary values of every field of every message.

use std::collections::BTreeSet;

use super::Moments;
use super::edits::{BORROW, BOUNDARIES, Change, MAXIMUM, counted};
use super::flood::Origin;
use super::forge::Signing;
use super::input::{Input, Step, Verb};
use super::kinds::{KINDS, number_of};
use super::stage::Moment;
use crate::adversary::fields::{Field, Kind, Path, Value};

/// The number of values that each field borrows from other messages.
const BORROWED: u8 = 3;
/// Fields inside these structures are under a hash, so that all wrong values fail the same check.
const HASHED: [&str; 8] =
    ["Table", "Game", "Deal", "DiceKey", "Council", "Generation", "dice_key", "End"];
/// Messages with more fields are replies, which are not flooded field by field.
const FLOODED_FIELDS: usize = 40;
/// The subjects of waits for four hops, and for about three seconds.
const SHORT_WAIT: u8 = 72;
const LONG_WAIT: u8 = 227;

type Steps = Vec<Step>;

impl Moments {
    /// Returns an input without steps for each moment.
    pub(super) fn starts(&self) -> impl Iterator<Item = (Input, &Moment)> {
        (0..).zip(&self.0).flat_map(|(situation, moments)| {
            moments.iter().enumerate().map(move |(index, moment)| {
                let kind = moment.held.message.kind();
                let nth =
                    moments[..index].iter().filter(|it| it.held.message.kind() == kind).count()
                        as u8;
                (Input { situation, kind: number_of(kind), nth, ..Input::default() }, moment)
            })
        })
    }

    /// Returns the sweep of every `stride`th moment.
    pub(super) fn sweep(&self, stride: usize) -> Vec<Input> {
        let role_at = |moment: &Moment| moment.net.plan.roles[moment.receivers[0]];
        let mut swept =
            BTreeSet::from_iter(self.starts().map(|(it, moment)| (it.kind, role_at(moment))));
        let (mut scenes, mut flooded, mut inputs) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
        // The last moment of a scene has the most samples.
        for (start, moment) in Vec::from_iter(self.starts().step_by(stride)).into_iter().rev() {
            let (role, held) = (role_at(moment), moment.held.value());
            let mut cases = orders(start.kind);
            cases.extend(changes(moment, held, |path| moment.new_paths.contains(path)));
            cases.extend(floods(held, |path| {
                flooded.insert((role.is_full(), start.kind, path.clone()))
            }));
            let kinds = if scenes.insert((&moment.scene, role)) { KINDS } else { &[] };
            for (kind, (name, roles)) in (0..).zip(kinds) {
                let Some(sample) = moment.samples.get(name, false) else { continue };
                let mut unasked = vec![vec![send(Change::default(), Signing::AsAuthor)]];
                if roles.contains(&role) && swept.insert((kind, role)) {
                    unasked.extend(changes(moment, sample.value(), |_| true));
                    unasked.extend(floods(sample.value(), |path| {
                        flooded.insert((role.is_full(), kind, path.clone()))
                    }));
                }
                cases.extend(
                    unasked.into_iter().map(|it| [vec![Step::new(Verb::Hold, kind)], it].concat()),
                );
                let verbs = [Verb::SendNewest, Verb::SendOldest]
                    .into_iter()
                    .filter(|_| roles.contains(&role));
                cases.extend(
                    verbs.map(|verb| vec![Step::new(verb, kind), Step::new(Verb::Send, 0)]),
                );
            }
            inputs.extend(cases.into_iter().map(|steps| Input { steps, ..start.clone() }));
        }
        inputs
    }
}

fn send(change: Change, signing: Signing) -> Step {
    Step { change, signing, ..Step::default() }
}

/// The held message is lost, late, repeated, forged, or followed by a crash.
fn orders(kind: u8) -> Vec<Steps> {
    let [send, restart, relink] =
        [Verb::Send, Verb::Restart, Verb::Relink].map(|it| Step::new(it, 0));
    let [hop, short, long] = [0, SHORT_WAIT, LONG_WAIT].map(|it| Step::new(Verb::Wait, it));
    let [leave, stay, fall_silent] = [0, 1, 2].map(|it| Step::new(Verb::Settle, it));
    let mut cases = vec![
        vec![leave],
        vec![fall_silent],
        vec![Step::new(Verb::Withhold, kind), stay],
        vec![send, hop, restart, leave],
        vec![send, send, short, send],
        vec![send, relink, send],
        vec![long, send],
    ];
    for signing in Signing::ALL {
        let forged = Step { signing, ..send };
        cases.extend([vec![forged, send], vec![short, forged], vec![send, forged]]);
    }
    cases
}

/// Returns the first field with each `wanted` path and type.
fn distinct<'a>(message: &'a Value, mut wanted: impl FnMut(&Field<'_>) -> bool) -> Vec<Field<'a>> {
    let (mut seen, mut fields) = (BTreeSet::new(), message.fields());
    fields.retain(|it| {
        seen.insert((
            it.path.clone(),
            it.value.type_name,
            it.value.kind == Kind::List,
            it.value.kind == Kind::Option,
        )) && wanted(it)
    });
    fields
}

/// Each field gets each of its boundary values.
fn changes(moment: &Moment, message: &Value, wanted: impl Fn(&Path) -> bool) -> Vec<Steps> {
    let mut cases = Vec::new();
    let is_small = message.count() <= FLOODED_FIELDS;
    let is_wrapper = |it: &Field<'_>| {
        ["Message", "Content", "Packet", "Agreement"].contains(&it.value.type_name)
    };
    for Field { index, path, value } in distinct(message, |it| wanted(&it.path) && !is_wrapper(it))
    {
        let is_hashed =
            path.iter().rev().skip(1).any(|it| HASHED.contains(it)) && !path.contains(&"statement");
        let is_header = path.len() > 1 && path[0] == "gossip";
        let edits =
            (MAXIMUM..if is_hashed || is_header { 4 } else { BOUNDARIES }).map(|edit| (edit, 0));
        let borrowed =
            (0..if is_hashed || is_header { 0 } else { BORROWED }).map(|nth| (BORROW, nth));
        let mut tried = vec![value.encode()];
        for (edit, choice) in edits.chain(borrowed) {
            let (change, mut changed) =
                (Change { field: index as u16, edit, value: choice }, value.clone());
            change.edit_for(value, &moment.samples).inspect(|edit| changed.apply(edit));
            if tried.contains(&changed.encode()) {
                continue;
            }
            tried.push(changed.encode());
            let mutant = send(change, Signing::Valid);
            cases.push(vec![mutant]);
            if tried.len() > 2 || is_hashed || is_header {
                continue;
            }
            // The first value of a field is also tried with the other signatures, and after the original.
            let signings = [Signing::AsAuthor, Signing::Repeated, Signing::Invalid, Signing::Stale];
            cases.extend(signings.map(|signing| vec![send(change, signing)]));
            cases.push(vec![Step::default(), mutant]);
            if is_small && matches!(value.kind, Kind::Number(_, 64) | Kind::List) {
                cases.push(vec![mutant, Step::new(Verb::Settle, 1)]);
            }
        }
    }
    cases
}

/// The message is repeated on new links, and with each field counted up.
fn floods(message: &Value, mut is_new: impl FnMut(&Path) -> bool) -> Vec<Steps> {
    let flood = |origin: Origin, index: usize| {
        let change = Change { field: index as u16, ..Change::default() };
        vec![Step { change, ..Step::new(Verb::Flood, origin as u8) }]
    };
    let is_counted = |it: &Field<'_>| {
        let is_key = ["View", "Height"].contains(&it.value.type_name) && it.path.len() <= 9;
        counted(it.value, 0).is_some()
            && !matches!(it.value.kind, Kind::Byte(_) | Kind::Number(_, 16))
            && !it.path.contains(&"signature")
            && (is_key || message.count() <= FLOODED_FIELDS)
    };
    let fields = distinct(message, |it| is_counted(it) && is_new(&it.path));
    let mut cases = Vec::from_iter(fields.iter().map(|it| flood(Origin::OneLink, it.index)));
    if is_new(&Path::new()) {
        cases.extend(Origin::ALL.map(|origin| flood(origin, message.count() - 1)));
    }
    cases
}
