//! The names of scaled limits and scripts among the flaws, where the released JSON has them.

use clap::ValueEnum as _;

use crate::config::{RunConfig, Scaled, Script};

/// The order in which 0.5.0 lists the names of a drawn configuration.
const ORDER: [&str; 13] = [
    "stranded-roll",
    "manual-removal",
    "key-sync",
    "key-fork",
    "overload",
    "small-budgets",
    "small-capacities",
    "short-timers",
    "small-blocks",
    "few-table-slots",
    "rollback",
    "first-roll",
    "short-key-wait",
];

/// The names as they were given, so that JSON repeats their order. It has no effect on a run.
#[derive(Clone, Debug, Default, Eq)]
pub(crate) struct GivenOrder(Vec<String>);

impl PartialEq for GivenOrder {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl RunConfig {
    /// Returns `flaws` without the names of scaled limits and scripts.
    pub(crate) fn injected_flaws(&self) -> impl Iterator<Item = &String> {
        self.flaws.iter().filter(|name| {
            Scaled::from_str(name, false).is_err() && Script::from_str(name, false).is_err()
        })
    }

    /// Moves the names of scaled limits and scripts from `flaws` to their own fields.
    pub(crate) fn separate_flaws(&mut self) {
        let names = std::mem::take(&mut self.flaws);
        for name in &names {
            if let Ok(limits) = Scaled::from_str(name, false) {
                self.scaled.insert(limits);
            } else if let Ok(script) = Script::from_str(name, false) {
                self.scripts.insert(script);
            } else {
                self.flaws.push(name.clone());
            }
        }
        if names.len() > self.flaws.len() {
            self.given_order.0.retain(|name| !names.contains(name));
            self.given_order.0.extend(names);
        }
    }

    /// Moves the scaled limits and the scripts into `flaws`: first the drawn ones, then the others
    /// in their given order.
    pub(crate) fn join_flaws(&mut self) {
        let scaled = std::mem::take(&mut self.scaled).into_iter().map(|it| it.to_string());
        let scripts = std::mem::take(&mut self.scripts).into_iter().map(|it| it.to_string());
        self.flaws.extend(scaled.chain(scripts));
        let given = &self.given_order.0;
        self.flaws.sort_by_key(|name| {
            let drawn = ORDER.iter().position(|it| it == name);
            match given.iter().position(|it| it == name) {
                Some(position) => ORDER.len() + position,
                None => drawn.unwrap_or(usize::MAX),
            }
        });
    }
}
