//! The first minute of somebody who has just installed the program.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Output, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::cluster::block_until;

fn paste(line: &str) -> Output {
    Command::new("sh").args(["-c", line]).output().unwrap()
}

#[test]
fn the_commands_that_dev_prints_lead_to_a_first_roll() {
    let mut dev = Command::new(env!("CARGO_BIN_EXE_bitcraps"));
    let mut dev = dev.arg("dev").stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(dev.stdout.take().unwrap()).lines().map(Result::unwrap);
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

    let pid = Pid::from_raw(dev.id().cast_signed()).unwrap();
    kill_process(pid, Signal::INT).unwrap();
    let report = lines.collect::<Vec<_>>().join("\n");
    assert!(dev.wait().unwrap().success(), "{report}");
    assert!(report.contains("chips conserved  yes"), "{report}");
}
