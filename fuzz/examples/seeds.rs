//! Writes the initial inputs of the named targets, or of all, to `corpus/`: `cargo run --example
//! seeds [TARGET…]`.

use std::fs;
use std::path::Path;

fn main() -> std::io::Result<()> {
    let names: Vec<String> = std::env::args().skip(1).collect();
    for target in bitcraps_fuzz::targets() {
        if !names.is_empty() && !names.iter().any(|name| name == target.name) {
            continue;
        }
        let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(target.name);
        fs::create_dir_all(&corpus)?;
        let seeds = (target.seeds)();
        for (index, seed) in seeds.iter().enumerate() {
            fs::write(corpus.join(format!("seed-{index:03}")), seed)?;
        }
        println!("{}: {} seeds", target.name, seeds.len());
    }
    Ok(())
}
