//! Lists the inputs that try the boundary values of every field of every message.

use std::ops::RangeInclusive;

use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::node::tap::Message;
use bitcraps_protocol::wire::encode;

use super::Moments;
use super::answers::{main_parts, question_of};
use super::attack::TIMERS;
use super::edits::{
    BORROW, BOUNDARIES, Change, EMPTY, MAXIMUM, SET, SWITCH, VARIANTS, counted, is_empty,
};
use super::flood::Origin;
use super::forge::{Forger, Signing};
use super::input::{Input, Step, Verb};
use super::kinds::{KINDS, Role, number_of};
use super::needless::is_repeatable;
use super::stage::Moment;
use crate::adversary::fields::{Field, Kind, Path, Value};

/// The number of values that each field borrows from other messages.
const BORROWED: u8 = 3;
/// Fields inside these structures are under a hash, so that all wrong values fail the same check.
const HASHED: [&str; 8] =
    ["Table", "Game", "Deal", "DiceKey", "Council", "Generation", "dice_key", "End"];
/// Messages with more fields are replies, which are not flooded field by field.
const SMALL_FIELDS: usize = 40;
/// Enums down to this depth are switched to each of their first variants.
const SWITCHED_DEPTH: usize = 6;
const SWITCHED_VARIANTS: u8 = 5;
/// The entries of a certificate.
const VOTES: [&str; 3] = ["NotarizeSignature", "NullifySignature", "FinalizeSignature"];
/// The subjects of waits for four hops, and for about three seconds.
const SHORT_WAIT: u8 = 72;
const LONG_WAIT: u8 = 227;
/// The nested enums of the reason for a refusal, outermost first.
const ERRORS: [&[&str]; 3] =
    [&["Rejection"], &["TableError", "ChangeError", "GameRejection"], &["RulesError"]];
/// The kinds with which a crowd connects: as peers, as light nodes, and to be penalised.
const CROWD_KINDS: [&str; 3] = ["Ping", "AskPart", "Sealed"];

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
            SortedSet::from_iter(self.starts().map(|(it, moment)| (it.kind, role_at(moment))));
        let starts = Vec::from_iter(self.starts().step_by(stride));
        let (mut flooded, mut inputs) = (SortedSet::new(), Vec::new());
        for (position, (start, moment)) in starts.iter().enumerate() {
            let (role, held) = (role_at(moment), moment.held.value());
            let mut is_new = |kind: u8, path: &Path| {
                flooded.insert((role, moment.net.plan.offloads, kind, path.clone()))
            };
            let mut cases = orders(start.kind);
            cases.extend(false_statuses(moment, start.kind));
            cases.extend(changes(moment, held, &|field| moment.new_paths.contains(&field.path)));
            cases.extend(own_entries(moment, held));
            cases.extend(boundaries(moment, held));
            cases.extend(other_answers(moment, held));
            cases.extend(floods(moment, held, |path| is_new(start.kind, path)));
            if moment.held.message.kind() == "Refused" {
                cases.extend(reasons(moment, held, &ERRORS));
            }
            // Every kind is sent unasked at the last moment of a scene, which has the most samples.
            let mut later = starts[position + 1..].iter().map(|(_, it)| (&it.scene, role_at(it)));
            let kinds = if later.any(|it| it == (&moment.scene, role)) { &[] } else { KINDS };
            for (kind, (name, roles)) in (0..).zip(kinds) {
                let Some(sample) = moment.samples.get(name, false) else { continue };
                let mut unasked = vec![vec![send(Change::default(), Signing::AsAuthor)]];
                if roles.contains(&role) && !is_repeatable(name) {
                    unasked.push(vec![Step::new(Verb::Replay, 0)]);
                }
                // A sample of this network gets furthest.
                let is_best = !sample.is_foreign
                    || !starts[position..].iter().any(|(_, it)| {
                        role_at(it) == role
                            && it.samples.get(name, false).is_some_and(|it| !it.is_foreign)
                    });
                if roles.contains(&role) && is_best && swept.insert((kind, role)) {
                    unasked.extend(changes(moment, sample.value(), &|_| true));
                    unasked.extend(floods(moment, sample.value(), |path| is_new(kind, path)));
                }
                cases.extend(
                    unasked.into_iter().map(|it| [vec![Step::new(Verb::Hold, kind)], it].concat()),
                );
                let verbs = [Verb::SendNewest, Verb::SendOldest]
                    .into_iter()
                    .filter(|_| roles.contains(&role));
                cases.extend(verbs.map(|verb| vec![Step::new(verb, kind), Step::default()]));
            }
            // Other nodes matter only if the receiver may pass the message on.
            let may_spread = role.is_full()
                && (moment.held.message.gossip.is_some() || held.count() <= SMALL_FIELDS);
            inputs.extend(cases.into_iter().map(|steps| {
                let is_sent = |step: &Step| {
                    use Verb::{Hold, Replay, Send, SendBoundary, SendOtherAnswer};
                    matches!(step.verb, Send | Replay | SendBoundary | SendOtherAnswer | Hold)
                };
                // Other nodes would answer before a timer expires.
                let is_alone =
                    steps[0].verb == Verb::WaitForTimer || !may_spread && steps.iter().all(is_sent);
                Input { steps, is_alone, ..start.clone() }
            }));
        }
        inputs
    }
}

/// Returns the signing with which a changed copy of the message gets furthest.
fn best_signing(moment: &Moment, message: &Value) -> Signing {
    let signed =
        |signing| Forger { node: None, ..moment.net.forger() }.finish(message.clone(), signing);
    let (valid, may_vote) = (signed(Signing::Valid), moment.net.forger().index.is_some());
    let may_adopt = valid.as_ref().is_some_and(|(message, signatures)| {
        *signatures == 1
            && (may_vote || ["Transaction", "Chat", "Letter"].contains(&message.kind()))
    });
    if may_adopt && valid != signed(Signing::Impersonated) {
        Signing::AsAuthor
    } else {
        Signing::Valid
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
        vec![send, restart, short, send],
        vec![send, send, short, send],
        vec![send, relink, send],
        vec![long, send],
        vec![Step::new(Verb::Replay, 0)],
    ];
    cases.extend((0..2 * TIMERS).map(|timer| vec![Step::new(Verb::WaitForTimer, timer), send]));
    for signing in Signing::ALL {
        let forged = Step { signing, ..send };
        cases.extend([vec![forged, send], vec![short, forged], vec![send, forged]]);
    }
    cases
}

/// Returns the first `wanted` field with each path and type, and the last signature with each path.
fn distinct<'a>(message: &'a Value, wanted: impl FnMut(&Field<'_>) -> bool) -> Vec<Field<'a>> {
    distinct_among(message.fields(), wanted)
}

fn distinct_among<'a>(
    mut fields: Vec<Field<'a>>,
    mut wanted: impl FnMut(&Field<'_>) -> bool,
) -> Vec<Field<'a>> {
    let mut seen = SortedSet::new();
    let halves = fields
        .iter()
        .filter(|it| it.path.last() == Some(&"signature") && it.value.parts.is_empty());
    let last = SortedMap::from_iter(halves.map(|it| (it.path.clone(), it.index)));
    fields.retain(|it| {
        let shape = [Kind::List, Kind::Option].map(|kind| it.value.kind == kind);
        let is_first = seen.insert((it.path.clone(), it.value.type_name, shape));
        (is_first || last.get(&it.path) == Some(&it.index)) && wanted(it)
    });
    fields
}

/// Each field gets each of its boundary values.
fn changes(moment: &Moment, message: &Value, wanted: &dyn Fn(&Field<'_>) -> bool) -> Vec<Steps> {
    changes_of(moment, message, distinct(message, wanted))
}

fn changes_of(moment: &Moment, message: &Value, fields: Vec<Field<'_>>) -> Vec<Steps> {
    let (mut cases, best) = (Vec::new(), best_signing(moment, message));
    let is_light = moment.net.plan.roles[moment.receivers[0]] == Role::Light;
    let is_small = message.count() <= SMALL_FIELDS;
    let is_wrapper = |it: &Field<'_>| {
        ["Message", "Content", "Packet", "Agreement"].contains(&it.value.type_name)
    };
    for Field { index, path, value } in fields.into_iter().filter(|field| !is_wrapper(field)) {
        let is_hashed =
            path.iter().rev().skip(1).any(|it| HASHED.contains(it)) && !path.contains(&"statement");
        let is_header = path.len() > 1 && path[0] == "gossip";
        let is_brief = is_hashed || is_header || path.last() == Some(&"signature");
        let edits = (MAXIMUM..if is_brief { 4 } else { BOUNDARIES }).map(|edit| (edit, 0));
        let borrowed = (0..if is_brief { 0 } else { BORROWED }).map(|nth| (BORROW, nth));
        if let Kind::Variant(old, _) = value.kind
            && !is_brief
            && path.len() <= SWITCHED_DEPTH
        {
            for variant in (0..SWITCHED_VARIANTS).filter(|it| u64::from(*it) != old) {
                let step = send(Change { field: index as u16, edit: SWITCH, value: variant }, best);
                cases.push(vec![step]);
                cases
                    .extend((path.len() <= 4).then(|| vec![Step { verb: Verb::SendEach, ..step }]));
            }
        }
        if is_empty(value) && !is_brief {
            cases.extend(fillings(moment, message, index, &path, best));
        }
        let mut tried = vec![value.encode()];
        for (edit, choice) in edits.chain(borrowed) {
            let (change, mut changed) =
                (Change { field: index as u16, edit, value: choice }, value.clone());
            change.edit_for(value, &moment.samples).inspect(|edit| changed.apply(edit));
            if tried.contains(&changed.encode()) {
                continue;
            }
            tried.push(changed.encode());
            let mutant = send(change, best);
            cases.push(vec![mutant]);
            if is_small && is_light && edit == BORROW {
                // Only the chain shows that a light node has believed a lie about its transaction.
                cases.push(vec![mutant, Step::new(Verb::Settle, 1)]);
            }
            if tried.len() > 2 || is_brief {
                continue;
            }
            // The first value of a field is also tried with the other signatures, and after the original.
            let signings = [Signing::AsAuthor, Signing::Repeated, Signing::Invalid, Signing::Stale];
            cases.extend(signings.map(|signing| vec![send(change, signing)]));
            cases.push(vec![Step::default(), mutant]);
            if value.kind == Kind::List && path.contains(&"Proposal") {
                // The receiver must remember its vote for the first proposal.
                let [hop, short] = [0, SHORT_WAIT].map(|it| Step::new(Verb::Wait, it));
                let first = Step { node: moment.receivers[0] as u8 + 1, ..Step::default() };
                let second = send(Change { edit: EMPTY, ..change }, best);
                cases.push(vec![first, hop, Step::new(Verb::Restart, 0), short, second]);
            }
            if is_small && matches!(value.kind, Kind::Number(_, 64) | Kind::List) {
                cases.push(vec![mutant, Step::new(Verb::Settle, 1)]);
            }
        }
    }
    cases
}

/// Fills an empty option or list, and sweeps the fields of its new entry. That is invented, or
/// borrowed for a list of a small message.
fn fillings(
    moment: &Moment,
    message: &Value,
    index: usize,
    path: &Path,
    signing: Signing,
) -> Vec<Steps> {
    let (change, mut filled) =
        (Change { field: index as u16, edit: BORROW, value: 0 }, message.clone());
    let empty = filled.nth_mut(index).expect("the index is in range");
    let is_invented = change.edit_for(empty, &moment.samples).is_none();
    let is_wanted = is_invented || empty.kind == Kind::List && message.count() <= SMALL_FIELDS;
    if !is_wanted || change.apply(&mut filled, &moment.samples).is_none() {
        return Vec::new();
    }
    let is_inner =
        |inner: &Field<'_>| inner.path.len() > path.len() && inner.path.starts_with(path);
    let inner = changes(moment, &filled, &is_inner).into_iter().filter(|steps| steps.len() == 1);
    let fill = Step { verb: Verb::Edit, change, ..Step::default() };
    let wait = Step::new(Verb::Wait, SHORT_WAIT);
    let mut cases = Vec::from_iter(inner.map(|steps| vec![fill, steps[0], wait]));
    cases.extend(is_invented.then(|| vec![send(change, signing)]));
    cases
}

/// Sweeps the entry of each list that the neighbour can sign. A certificate without its vote gets
/// that in place of another.
fn own_entries(moment: &Moment, message: &Value) -> Vec<Steps> {
    let Forger { index, address, .. } = moment.net.forger();
    let names_neighbour = |field: &Field<'_>| match field.path[..] {
        [.., "sender", "peer"] => field.value.encode() == address.peer.0,
        [.., "voter" | "author"] => Some(field.value.encode()) == index.map(|own| encode(&own)),
        _ => false,
    };
    let (fields, mut cases) = (message.fields(), Vec::new());
    let is_list = |field: &Field<'_>| field.value.kind == Kind::List;
    for list in distinct(message, |field| is_list(field) && moment.new_paths.contains(&field.path))
    {
        let (entries, type_name) =
            (entry_ranges(&list), list.value.parts.first().map(|first| first.type_name));
        let is_certificate = type_name.is_some_and(|name| VOTES.contains(&name));
        if !is_certificate && !matches!(type_name, Some("SignedTransaction" | "SignedRecord")) {
            continue;
        }
        let sweep = |message: &Value, entry: &RangeInclusive<usize>| {
            let inside = message.fields().drain(entry.clone()).collect();
            let is_signed = |field: &Field<'_>| !field.path.contains(&"signature");
            let cases = changes_of(moment, message, distinct_among(inside, is_signed));
            cases.into_iter().filter(|steps| steps.len() == 1)
        };
        match entries.iter().position(|entry| fields[entry.clone()].iter().any(names_neighbour)) {
            // The first entry is swept anyway.
            Some(0) => {}
            Some(own) => cases.extend(sweep(message, &entries[own])),
            None => {
                let (Some(own), Some(last), true) = (index, entries.last(), is_certificate) else {
                    continue;
                };
                // The voters stay in order.
                let is_later = |entry: &&RangeInclusive<usize>| {
                    fields[*entry.start()].value.decode().is_some_and(|voter: u16| voter > own.0)
                };
                let entry = entries.iter().find(is_later).unwrap_or(last);
                let change = Change { field: *entry.start() as u16, edit: SET, value: own.0 as u8 };
                let mut joined = message.clone();
                change.apply(&mut joined, &moment.samples);
                let join = Step { verb: Verb::Edit, change, ..Step::default() };
                cases.push(vec![send(change, Signing::Valid)]);
                cases.extend(sweep(&joined, entry).map(|steps| [vec![join], steps].concat()));
            }
        }
    }
    cases
}

/// Returns the indexes of the fields in each entry of a list.
fn entry_ranges(list: &Field<'_>) -> Vec<RangeInclusive<usize>> {
    let mut next = list.index + 1 - list.value.count();
    let range = |entry: &Value| {
        next += entry.count();
        next - entry.count()..=next - 1
    };
    list.value.parts.iter().map(range).collect()
}

/// Each number of a small message or of a transaction gets the values around the receiver's limits.
fn boundaries(moment: &Moment, message: &Value) -> Vec<Steps> {
    let (best, is_small) = (best_signing(moment, message), message.count() <= SMALL_FIELDS);
    let is_wanted = |field: &Field<'_>| {
        field.value.type_name == "Found"
            || moment.new_paths.contains(&field.path)
                && (is_small
                    || moment.held.message.kind() == "Proposal"
                        && field.path.contains(&"transactions"))
    };
    let mut cases = Vec::new();
    for field in distinct(message, is_wanted) {
        let count = moment.net.boundaries(moment.receivers[0], message, field.value).len() as u8;
        let step = send(Change { field: field.index as u16, ..Change::default() }, best);
        cases.extend(
            (0..count).map(|subject| vec![Step { verb: Verb::SendBoundary, subject, ..step }]),
        );
    }
    cases
}

/// The neighbour answers each changed request, and keeps one part of the held answer, or all but one.
fn other_answers(moment: &Moment, answer: &Value) -> Vec<Steps> {
    let question = question_of(moment.held.message.kind());
    let Some(request) = question.and_then(|kind| moment.samples.get(kind, false)) else {
        return Vec::new();
    };
    let parts = main_parts(&mut answer.clone()).len().min(5);
    let all = (1 << parts) - 1;
    let masks = (0..parts).flat_map(|part| [1 << part, all ^ 1 << part]);
    let masks = SortedSet::from_iter(masks.filter(|mask| *mask != all).chain([0]));
    let (mut cases, mut answers) = (Vec::new(), vec![moment.held.message.clone()]);
    for steps in changes(moment, request.value(), &|field| field.path.first() == Some(&"content")) {
        let [step @ Step { verb: Verb::Send, signing: Signing::Valid, .. }] = steps[..] else {
            continue;
        };
        let mut changed = request.value().clone();
        step.change.apply(&mut changed, &moment.samples);
        let other = changed
            .decode()
            .and_then(|request| moment.net.ask_neighbour(moment.receivers[0], &request));
        let Some(other) = other.filter(|other| !answers.contains(other)) else { continue };
        // A short answer only says that there is none, so it has no parts to mix.
        let masks = masks.iter().take(if encode(&other).len() < 100 { 1 } else { usize::MAX });
        cases.extend(
            masks.map(|mask| vec![Step { verb: Verb::SendOtherAnswer, subject: *mask, ..step }]),
        );
        answers.push(other);
    }
    cases
}

/// Returns the edits that switch the enum of this type to each variant, with their results.
fn variants(moment: &Moment, message: &Value, type_name: &str) -> Vec<(Change, Value)> {
    let field = message.fields().into_iter().find(|it| it.value.type_name == type_name);
    let switched = |value| {
        let change = Change { field: field.as_ref()?.index as u16, edit: SWITCH, value };
        let mut changed = message.clone();
        change.apply(&mut changed, &moment.samples).map(|_| (change, changed))
    };
    (0..VARIANTS).filter_map(switched).collect()
}

/// The neighbour reports each status of a transaction, stays linked, and never corrects itself.
fn false_statuses(moment: &Moment, kind: u8) -> Vec<Steps> {
    let types = ["SubmitStatus", "RejectReason"].into_iter();
    let lies = types.flat_map(|it| variants(moment, moment.held.value(), it));
    let (withhold, stay) = (Step::new(Verb::Withhold, kind), Step::new(Verb::Settle, 1));
    lies.map(|(change, _)| vec![send(change, Signing::Valid), withhold, stay]).collect()
}

/// A refusal gives each reason, also with each of its numbers at the maximum.
fn reasons(moment: &Moment, message: &Value, enums: &[&[&str]]) -> Vec<Steps> {
    let Some((outer, inner)) = enums.split_first() else { return Vec::new() };
    let mut cases = Vec::new();
    for (change, changed) in outer.iter().flat_map(|it| variants(moment, message, it)) {
        let numbers = distinct(&changed, |it| matches!(it.value.kind, Kind::Number(..)));
        let maxima = numbers.iter().map(|it| {
            vec![send(Change { field: it.index as u16, edit: MAXIMUM, value: 0 }, Signing::Valid)]
        });
        let endings = maxima.chain([vec![Step::default()]]).chain(reasons(moment, &changed, inner));
        let switch = Step { verb: Verb::Edit, change, ..Step::default() };
        cases.extend(endings.map(|steps| [vec![switch], steps].concat()));
    }
    cases
}

/// The message is repeated in each way, and with each field counted up.
fn floods(moment: &Moment, message: &Value, mut is_new: impl FnMut(&Path) -> bool) -> Vec<Steps> {
    let (best, is_small) = (best_signing(moment, message), message.count() <= SMALL_FIELDS);
    let flood = |origin: Origin, index: usize| {
        let change = Change { field: index as u16, ..Change::default() };
        let signing = if origin.has_strangers() { Signing::AsAuthor } else { best };
        Step { change, signing, ..Step::new(Verb::Flood, origin as u8) }
    };
    let is_serial = |it: &Field<'_>| ["View", "Height", "Nonce"].contains(&it.value.type_name);
    let is_counted = |it: &Field<'_>| {
        counted(it.value, 0).is_some()
            && !matches!(it.value.kind, Kind::Byte(_) | Kind::Number(_, 16))
            && !it.path.iter().any(|name| ["signature", "operation", "proof"].contains(name))
            && (is_small || is_serial(it) && it.path.len() <= 9)
    };
    let mut cases = Vec::new();
    for field in distinct(message, |it| is_counted(it) && is_new(&it.path)) {
        let fast = flood(Origin::OneLink, field.index);
        cases.push(vec![fast]);
        if is_small && is_serial(&field) {
            cases.push(vec![Step { verb: Verb::Burst, ..fast }, Step::new(Verb::Settle, 0)]);
        } else if is_small {
            cases.push(vec![flood(Origin::Slow, field.index)]);
        }
    }
    if is_new(&Path::new()) {
        let origins = [Origin::Deaf, Origin::NewLinks, Origin::NewIdentities];
        cases.extend(origins.map(|origin| vec![flood(origin, message.count() - 1)]));
        if is_small {
            // A request from the first height has the longest reply.
            let height = distinct(message, |field| field.value.type_name == "Height").pop();
            let first =
                |field: Field<'_>| Change { field: field.index as u16, edit: SET, value: 1 };
            let change = height.map(first).unwrap_or_default();
            cases.push(vec![Step { change, ..Step::new(Verb::Surge, 0) }]);
        }
        if message.decode().is_some_and(|it: Message| CROWD_KINDS.contains(&it.kind())) {
            cases.push(vec![flood(Origin::Crowd, message.count() - 1)]);
        }
    }
    cases
}
