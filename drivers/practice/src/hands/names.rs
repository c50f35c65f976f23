//! The names of a hand's players. The core's [`Name`] holds only a key or a short ASCII word, so
//! any other name that a table allows is played under a generated key.

use bitcraps_api::names::visible;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::Player;
use bitcraps_protocol::craps::hand::{Hand, Name};
use bitcraps_protocol::wire::limits::NAME_BYTES;

/// The start of every generated key, in hexadecimal, as it opens a JSON string.
const GENERATED: &str = "\"ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff";

/// The names that one hand has used.
#[derive(Default)]
pub(super) struct Names {
    known: SortedMap<String, Name>,
    /// The first spelling of each name, by its lower case.
    spellings: SortedMap<String, String>,
    /// The names with generated keys, as JSON strings. A key ends with its index.
    generated: Vec<String>,
}

impl Names {
    /// Returns the id of a name.
    pub(super) fn id(&mut self, typed: &str) -> Result<Name, String> {
        // Every action names its player, and normalizing a key would cost more than playing.
        let is_plain = typed.bytes().all(|byte| byte.is_ascii_graphic());
        let name = if is_plain { typed.to_owned() } else { visible(typed) };
        let lower = name.to_uppercase().to_lowercase();
        if name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return lower.parse().map_err(|_| "this key is reserved: use another".into());
        }
        if let Some(id) = self.known.get(&name) {
            return Ok(*id);
        }
        if !(1..=NAME_BYTES).contains(&name.len()) {
            return Err(format!("a player's name must be 1 to {NAME_BYTES} bytes long"));
        }
        if self.known.len() == usize::from(Hand::MAX_PLAYERS) {
            // The hand itself refuses the actions of further players.
            let full = |_| format!("a hand can have at most {} players", Hand::MAX_PLAYERS);
            return name.parse().map_err(full);
        }
        let first = self.spellings.entry(lower).or_insert_with(|| name.clone());
        if *first != name {
            return Err(format!(
                "{first:?} and {name:?} could be one player or two: use one spelling, or another \
                 name"
            ));
        }
        let id = name.parse().unwrap_or_else(|_| self.generate(&name));
        self.known.insert(name, id);
        Ok(id)
    }

    /// Replaces the generated keys in `json` with their names.
    pub(super) fn restore(&self, json: String) -> String {
        if self.generated.is_empty() {
            return json;
        }
        let mut parts = json.split(GENERATED);
        let mut restored = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let named = part.split_once('"').and_then(|(index, rest)| {
                Some([self.generated.get(usize::from_str_radix(index, 16).ok()?)?.as_str(), rest])
            });
            restored.extend(named.unwrap_or([GENERATED, part]));
        }
        restored
    }

    fn generate(&mut self, name: &str) -> Name {
        let index = u16::try_from(self.generated.len()).expect("the players are limited");
        self.generated.push(serde_json::Value::from(name).to_string());
        let mut key = [0xff; 32];
        key[30..].copy_from_slice(&index.to_be_bytes());
        Name::from(Player(key))
    }
}
