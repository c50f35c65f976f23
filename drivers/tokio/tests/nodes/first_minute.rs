//! A new user's first minute after installing the program.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Output, Stdio};

use rustix::process::Signal;

use crate::cli::BITCRAPS;
use crate::cluster::block_until;
use crate::process::Process;

fn paste(line: &str) -> Output {
    Command::new("sh").args(["-c", line]).output().unwrap()
}

#[test]
fn the_commands_that_dev_prints_lead_to_a_first_roll() {
    let mut dev = Process::spawn(Command::new(BITCRAPS).arg("dev").stdout(Stdio::piped()));
    let mut lines = BufReader::new(dev.child.stdout.take().unwrap()).lines().map(Result::unwrap);
    lines.by_ref().find(|line| line.starts_with("Play from another terminal")).unwrap();
    let [sit, bet, roll] = [(); 3].map(|()| lines.next().unwrap());

    for line in [sit, bet] {
        let output = paste(&line);
        assert!(output.status.success(), "{line}: {output:?}");
    }
    // The dice come to a new player after the bots' turns.
    let rolled = block_until(&roll, || {
        let output = paste(&roll);
        println!("{output:?}");
        output.status.success().then_some(output)
    });
    assert!(String::from_utf8(rolled.stdout).unwrap().contains(" = "));

    dev.signal(Signal::INT);
    let report = lines.collect::<Vec<_>>().join("\n");
    assert!(dev.child.wait().unwrap().success(), "{report}");
    assert!(report.contains("chips conserved  yes"), "{report}");
}
