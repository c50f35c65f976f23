//! Compares the map with the standard library's, under random operations.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;
use core::ops::Bound;

use super::{Entry, SortedMap, SortedSet};
use crate::rng::Rng;
use crate::wire::{decode, encode};

/// Large, so that a chunk has only 16 entries.
type Value = [u64; 17];

const KEYS: u64 = 400;

/// Takes the items from either end, as `rng` chooses, and checks their announced number.
fn drain<T>(mut items: impl DoubleEndedIterator<Item = T>, mut rng: Rng) -> Vec<T> {
    let (len, bias) = (items.size_hint().1, rng.below(4));
    let next = || if rng.below(3) < bias { items.next() } else { items.next_back() };
    let all = Vec::from_iter(core::iter::from_fn(next));
    assert!(len.is_none_or(|len| len == all.len()));
    all
}

fn assert_same(map: &SortedMap<u64, Value>, model: &BTreeMap<u64, Value>) {
    assert!(map.iter().eq(model) && map.len() == model.len());
    let chunk = SortedMap::<u64, Value>::CHUNK;
    assert!(map.earlier.iter().all(|it| (chunk / 4..=chunk).contains(&it.len())));
    assert!(map.last.len() <= chunk && map.last.is_empty() == map.is_empty());
    assert_eq!(map.first_key_value(), model.first_key_value());
    assert_eq!(map.last_key_value(), model.last_key_value());
}

#[test]
fn map_behaves_like_the_standard_one() {
    let mut rng = Rng::new([3; 32]);
    let (mut map, mut model) = (SortedMap::<u64, Value>::new(), BTreeMap::new());
    let mut most_chunks = 0;
    for step in 0..4000 {
        let (key, other, value) = (rng.below(KEYS), rng.below(KEYS), [step; 17]);
        let ends = || Rng::new([step as u8; 32]);
        // The map grows and shrinks in turn.
        let is_growing = step % 1000 < 500;
        match rng.below(100) {
            0..60 if is_growing => assert_eq!(map.insert(key, value), model.insert(key, value)),
            0..50 => assert_eq!(map.remove(&key), model.remove(&key)),
            50..58 => assert_eq!(map.pop_first(), model.pop_first()),
            58..62 => assert_eq!(map.pop_last(), model.pop_last()),
            62..70 => {
                let next = model.last_key_value().map_or(0, |(last, _)| last + 1);
                assert_eq!(map.entry(next).or_insert(value), model.entry(next).or_insert(value));
            }
            70..74 => match map.entry(key).and_modify(|it| it[1] += 1) {
                Entry::Vacant(_) => assert_eq!(model.get(&key), None),
                Entry::Occupied(it) => {
                    assert_eq!(it.remove()[1], model.remove(&key).unwrap()[1] + 1)
                }
            },
            74..80 => assert_eq!(map.get(&key), model.get(&key)),
            80..90 => {
                let bounds = |key| [Bound::Included(key), Bound::Excluded(key), Bound::Unbounded];
                let (low, high) = (key.min(other), key.max(other) + 1);
                let range = (bounds(low)[step as usize % 3], bounds(high)[other as usize % 3]);
                assert_eq!(drain(map.range(range), ends()), drain(model.range(range), ends()));
            }
            90..92 => {
                assert_eq!(drain(map.iter_mut(), ends()), drain(model.iter_mut(), ends()));
                let (own, standard) = (map.clone().into_iter(), model.clone().into_iter());
                assert_eq!(drain(own, ends()), drain(standard, ends()));
            }
            92..95 => {
                let (mut upper, mut expected) = (map.split_off(&key), model.split_off(&key));
                assert_same(&upper, &expected);
                assert_same(&map, &model);
                map.append(&mut upper);
                model.append(&mut expected);
            }
            95 => {
                let keep =
                    |at: &u64, _: &mut Value| !(key..key + 60).contains(at) || at.is_multiple_of(9);
                map.retain(keep);
                model.retain(keep);
            }
            96 => {
                let is_taken = |at: &u64, _: &mut Value| at.is_multiple_of(2 + key % 9);
                assert_same(&map.take_if(is_taken), &model.extract_if(.., is_taken).collect());
            }
            _ => assert_eq!(map, model.iter().rev().map(|(key, it)| (*key, *it)).collect()),
        }
        if step % 4 == 0 {
            assert_same(&map, &model);
        }
        most_chunks = most_chunks.max(map.earlier.len());
    }
    assert!(most_chunks > 10, "{most_chunks}");
}

#[test]
fn sets_combine_compare_and_encode_like_the_standard_ones() {
    let mut rng = Rng::new([4; 32]);
    for size in [0, 1, 2, 3, 5, 300] {
        let mut draw = || Vec::from_iter((0..size).map(|_| rng.below(size + 1)));
        let items = [draw(), draw()];
        let [one, two] = items.clone().map(SortedSet::from_iter);
        let [first, second] = items.clone().map(BTreeSet::from_iter);
        assert!(one.union(&two).eq(first.union(&second)));
        assert!(one.difference(&two).eq(first.difference(&second)));
        assert!(one.intersection(&two).eq(first.intersection(&second)));
        assert_eq!(one.is_subset(&two), first.is_subset(&second));
        assert_eq!(one.is_disjoint(&two), first.is_disjoint(&second));
        assert_eq!((one.cmp(&two), format!("{one:?}")), (first.cmp(&second), format!("{first:?}")));
        assert_eq!(encode(&one), encode(&first));
        assert_eq!(decode(&encode(&first), 4096), Ok(one));
        let pairs = || items[0].iter().copied().zip(items[1].iter().copied());
        let (map, model) = (SortedMap::from_iter(pairs()), BTreeMap::from_iter(pairs()));
        assert_eq!(encode(&map), encode(&model));
        assert_eq!(decode(&encode(&model), 4096), Ok(map));
    }
}
