//! Tests that a report names its longest pause and the cause.

use crate::shell::Shell;

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_longest_pause_names_the_absent_validators() {
    for (nodes, crashes, description) in [
        (1, "at 2s crash 0 for 6s", "validator 0 is absent or unreachable"),
        (4, "at 2s crash 1 for 6s; at 2s crash 2 for 6s", "validators 1, 2 are absent"),
    ] {
        let shell = Shell::new();
        shell.write("outage.toml", format!("timeline = \"{crashes}\""));
        let run = format!(
            "run --scenario outage.toml --nodes {nodes} --players 2 --stand-in --clear \
             --every 200ms --until 12s"
        );
        let report = shell.expect(0, &format!("{run} --json")).json();
        let pause = &report["diagnosis"]["longest_pause"];
        assert_eq!(pause["cause"], "absent_validators", "{pause}");
        // It begins when a block is first due after the crash, and ends soon after the restart.
        let [from, length] = ["from_us", "length_us"].map(|key| pause[key].as_u64().unwrap());
        assert!((1_900_000..4_000_000).contains(&from), "{pause}");
        assert!((8_000_000..9_500_000).contains(&(from + length)), "{pause}");
        let text = shell.expect(0, &run).stdout;
        let line = text.lines().find(|line| line.starts_with("longest pause: "));
        assert!(line.is_some_and(|line| line.contains(description)), "{text}");
    }
}
