//! Besides libFuzzer's flags, this program takes `--sweep=DIRECTORY` and `--shrink=FILE` for the
//! scripts of those names, and `--alone` to fuzz with one live node.

#![no_main]

use std::path::Path;
use std::sync::LazyLock;
use std::{env, fs, io, process};

use bitcraps_fuzz::simulated::{explain, peer};

static IS_ALONE: LazyLock<bool> = LazyLock::new(|| flag("--alone").is_some());

fn flag(name: &str) -> Option<String> {
    env::args().find_map(|it| it.strip_prefix(name).map(str::to_owned))
}

fn sweep(directory: &str) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    let path = |index| Path::new(directory).join(format!("sweep-{index:06}"));
    peer::sweep().iter().enumerate().try_for_each(|(index, input)| fs::write(path(index), input))
}

fn shrink(file: &str) -> io::Result<()> {
    let input = peer::shrink(&fs::read(file)?).ok_or(io::Error::other("it does not fail"))?;
    println!("{}", explain(peer::run, &input));
    fs::write(format!("{file}.min"), input)
}

fn init() {
    for (name, command) in [("--sweep=", sweep as fn(&str) -> _), ("--shrink=", shrink)] {
        if let Some(path) = flag(name) {
            let result = command(&path).inspect_err(|error| eprintln!("{path}: {error}"));
            process::exit(result.is_err().into());
        }
    }
    // Prepares the situations, so that their coverage is not credited to an input.
    peer::run(&[]);
}

bitcraps_fuzz::explained_target!(peer::run, init: init());

libfuzzer_sys::fuzz_mutator!(|bytes: &mut [u8], size: usize, max_size: usize, seed: u32| {
    let mutant = peer::mutate(&bytes[..size], seed, *IS_ALONE);
    let size = mutant.len().min(max_size);
    bytes[..size].copy_from_slice(&mutant[..size]);
    size
});
