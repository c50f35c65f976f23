//! Looks up a table by name.

use bitcraps_api::TableSummary;

/// The minimum Jaro-Winkler similarity for suggesting a name.
const MIN_SIMILARITY: f64 = 0.8;

/// Returns the id of the only table with this name, ignoring case. The error message suggests
/// alternatives.
pub fn table_named(tables: &[TableSummary], name: &str) -> Result<u32, String> {
    let wanted = name.trim().to_lowercase();
    let numbers = |is_named: &dyn Fn(&str) -> bool| {
        let named = tables.iter().filter(|table| is_named(&table.name.trim().to_lowercase()));
        named.map(|table| table.id).collect::<Vec<_>>()
    };
    let listed =
        |numbers: &[u32]| numbers.iter().map(u32::to_string).collect::<Vec<_>>().join(" or ");
    match numbers(&|name| name == wanted)[..] {
        [number] => Ok(number),
        [] => {
            let near = numbers(&|name| strsim::jaro_winkler(name, &wanted) > MIN_SIMILARITY);
            let near = tables.iter().filter(|table| near.contains(&table.id));
            let near = near.map(|table| format!("{:?} (table {})", table.name, table.id));
            Err(match near.collect::<Vec<_>>().join(" or ") {
                near if near.is_empty() => {
                    format!("no open table is called {name:?}; see: bitcraps table list")
                }
                near => format!("no open table is called {name:?}; did you mean {near}?"),
            })
        }
        ref several => {
            Err(format!("several tables are called {name:?}: type the number {}", listed(several)))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_lookup_finds_one_table_or_suggests_alternatives() {
        let table = |id, name: &str| TableSummary {
            id,
            name: name.into(),
            owner: String::new(),
            bank: 1,
            seats: 0,
            round: 1,
            point: None,
            insecure_dealer: false,
            paused: false,
            last_hand: false,
            closing: false,
        };
        let tables = [table(1, "Kitchen"), table(2, "bar"), table(3, "Bar")];
        assert_eq!(table_named(&tables, "kitchen"), Ok(1));
        let error = |name: &str| table_named(&tables, name).unwrap_err();
        assert!(error("bar").ends_with("type the number 2 or 3"), "{}", error("bar"));
        assert!(
            error("kichen").ends_with("did you mean \"Kitchen\" (table 1)?"),
            "{}",
            error("kichen")
        );
        assert!(error("cellar").ends_with("bitcraps table list"), "{}", error("cellar"));
    }
}
