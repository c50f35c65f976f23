//! What do votes cost a node, with 4, 31 and 100 validators?
//!
//! * `vote`: receive the votes of a quorum, and make a certificate of them. One element is one
//!   vote.
//! * `certificate`: verify a certificate of unknown votes. One element is one of its votes.
//!
//! For comparison: verifying as many signatures with bare ed25519-dalek.
//!
//! A node also verifies the votes beyond the quorum: they show who is active, can be evidence, and
//! may have to be relayed.

use bitcraps_benches::cases::votes::{Committee, hear, signed_bytes};
use bitcraps_benches::criterion;
use criterion::{BatchSize, Throughput};
use ed25519_dalek::{Signer as _, SigningKey};

/// Returns a function that verifies as many signatures, each of a different key, over as many
/// bytes.
fn signatures(committee: &Committee) -> impl Fn() {
    let bytes = signed_bytes(&committee.votes()[0]);
    let signed: Vec<_> = (0..committee.set.quorum())
        .map(|number| {
            let key = SigningKey::from_bytes(&[number as u8; 32]);
            (key.verifying_key().to_bytes(), key.sign(&bytes))
        })
        .collect();
    move || {
        for (key, signature) in &signed {
            // Nodes decode the keys of validators as well.
            let key = ed25519_dalek::VerifyingKey::from_bytes(key).expect("a point");
            key.verify_strict(&bytes, signature).expect("it was signed");
        }
    }
}

fn main() {
    let mut criterion = criterion().configure_from_args();
    let committees = [4, 31, 100].map(Committee::new);
    let mut group = criterion.benchmark_group("vote");
    for committee in &committees {
        let (n, votes) = (committee.set.len(), committee.votes());
        group.throughput(Throughput::Elements(votes.len() as u64));
        group.bench_function(format!("{n} validators"), |it| {
            let hear = |mut machine| {
                hear(&mut machine, &votes);
                machine
            };
            it.iter_batched(|| committee.observer(), hear, BatchSize::SmallInput);
        });
    }
    group.finish();
    let mut group = criterion.benchmark_group("certificate");
    for committee in &committees {
        let (n, certificate) = (committee.set.len(), committee.certificate());
        group.throughput(Throughput::Elements(committee.set.quorum() as u64));
        group.bench_function(format!("{n} validators"), |it| {
            it.iter(|| committee.check(&certificate));
        });
        let rival = signatures(committee);
        group.bench_function(format!("{n} validators, ed25519-dalek"), |it| it.iter(&rival));
    }
    group.finish();
    criterion.final_summary();
}
