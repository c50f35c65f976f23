//! Changes one field of any wire value. A serializer turns the value into a tree, so a field that
//! is added to a message is covered without a change here. The simulator draws its [`Edit`]s; the
//! fuzz target `peer` reads them from its input.

mod serializer;
mod value;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::rng::Rng;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::pick;
pub(crate) use value::{Edit, Field, Kind, Path, Value};

/// Attempts to find a change that can be decoded.
const ATTEMPTS: usize = 12;

/// Returns `value` with one field changed, and the path of that field.
pub(crate) fn mutate<T: Serialize + DeserializeOwned>(
    value: &T,
    rng: &mut Rng,
) -> Option<(T, Path)> {
    mutate_where(value, |_| true, rng)
}

/// Like [`mutate`], for the fields whose path is `wanted`. All paths are equally likely, so the
/// elements of a long list do not crowd out the other fields.
pub(super) fn mutate_where<T: Serialize + DeserializeOwned>(
    value: &T,
    wanted: impl Fn(&Path) -> bool,
    rng: &mut Rng,
) -> Option<(T, Path)> {
    let whole = Value::of(value)?;
    let (fields, original) = (whole.fields(), whole.encode());
    let mut by_path = SortedMap::<&Path, Vec<&Field<'_>>>::new();
    for field in fields.iter().filter(|it| is_drawn(it.value) && wanted(&it.path)) {
        by_path.entry(&field.path).or_default().push(field);
    }
    let groups: Vec<_> = by_path.into_values().collect();
    (0..ATTEMPTS).find_map(|_| {
        let field = *pick(pick(&groups, rng)?, rng)?;
        let edit = draw_edit(field.value, &fields, rng)?;
        let mut changed = whole.clone();
        changed.nth_mut(field.index)?.apply(&edit);
        Some((changed.decode().filter(|_| changed.encode() != original)?, field.path.clone()))
    })
}

/// Whether a field can be changed without a value from another message.
fn is_drawn(value: &Value) -> bool {
    value.kind != Kind::Group && (value.kind != Kind::Option || !value.parts.is_empty())
}

fn draw_edit(value: &Value, fields: &[Field<'_>], rng: &mut Rng) -> Option<Edit> {
    Some(match value.kind {
        Kind::Number(number, _) | Kind::Variant(number, _) => Edit::Set(match rng.below(8) {
            0..3 => number.wrapping_add(1),
            3..5 => number.wrapping_sub(1),
            5 => 0,
            6 => number.saturating_add(1 << (20 + rng.below(44))),
            _ => u64::MAX >> [0, 32, 48][rng.below(3) as usize],
        }),
        Kind::Flag(flag) => Edit::Set((!flag).into()),
        Kind::Option => Edit::Resize(0),
        Kind::List => {
            let at = rng.below(value.parts.len() as u64) as usize;
            value.parts.get(at)?;
            match rng.below(8) {
                0..3 => Edit::Remove(at),
                3..5 => Edit::CopyOverNext(at),
                5 => Edit::Insert(at, value.parts[at].clone()),
                6 => Edit::SwapWithNext(at),
                _ => Edit::Resize(0),
            }
        }
        _ => {
            let mut bytes = value.bytes()?.to_vec();
            match rng.below(4) {
                0 => bytes.fill(0),
                1 => {
                    let others = fields.iter().filter_map(|it| it.value.bytes());
                    let alike: Vec<_> = others.filter(|it| it.len() == bytes.len()).collect();
                    bytes.copy_from_slice(pick(&alike, rng)?);
                }
                _ => {
                    let (bit, at) = (rng.below(8), rng.below(bytes.len() as u64));
                    *bytes.get_mut(at as usize)? ^= 1 << bit;
                }
            }
            Edit::Write(bytes)
        }
    })
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::collections::SortedSet;
    use bitcraps_protocol::craps::Rules;
    use bitcraps_protocol::wire::{Hash, encode};
    use serde::Deserialize;

    use super::*;

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Sample {
        number: u64,
        flag: bool,
        hash: Hash,
        optional: Option<i32>,
        list: Vec<u16>,
        map: SortedMap<u32, String>,
    }

    fn sample() -> Sample {
        let (list, map) = (vec![1, 200, 3], [(1, "one".into()), (900, "many".into())].into());
        Sample { number: 300, flag: true, hash: Hash([7; 32]), optional: Some(-70), list, map }
    }

    #[test]
    fn a_value_has_the_bytes_of_the_wire_format() {
        let value = (sample(), Rules::default());
        assert_eq!(Value::of(&value).unwrap().encode(), encode(&value));
    }

    #[test]
    fn exactly_the_named_field_changes_and_every_field_has_its_turn() {
        let (old, mut rng, mut changed) = (sample(), Rng::new([1; 32]), SortedSet::new());
        for _ in 0..200 {
            let (new, path) = mutate(&old, &mut rng).unwrap();
            let fields = [
                ("number", new.number != old.number),
                ("flag", new.flag != old.flag),
                ("hash", new.hash != old.hash),
                ("optional", new.optional != old.optional),
                ("list", new.list != old.list),
                ("map", new.map != old.map),
            ];
            let differing: Path = fields.iter().filter(|it| it.1).map(|it| it.0).collect();
            assert_eq!(differing, path);
            changed.insert(path);
        }
        assert_eq!(changed.len(), 6);
    }
}
