//! Replays the corpora and regressions of the named targets, or of all: `cargo run --example replay
//! [TARGET…]`.

fn main() {
    for target in bitcraps_fuzz::targets_from_arguments() {
        println!("{}: {} inputs", target.name, target.replay());
    }
}
