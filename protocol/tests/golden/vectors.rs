//! Reads the values that are printed in `protocol/docs/hashes.md`. The drivers' tests include this
//! file too.

/// The page's definitions, in order: a name, a formula, and the value below it, if there is one.
pub(crate) fn definitions() -> Vec<(&'static str, &'static str, Option<&'static str>)> {
    let blocks = include_str!("../../docs/hashes.md").split("```").skip(1).step_by(2);
    let mut definitions = Vec::new();
    for line in blocks.flat_map(|block| block.lines().skip(1)) {
        let (name, right) = line.split_once(" = ").expect("a definition or a value");
        if !name.trim().is_empty() {
            definitions.push((name, right, None));
            continue;
        }
        definitions.last_mut().expect("a value follows its formula").2 = Some(right);
    }
    definitions
}

/// The printed value of `name`.
pub(crate) fn vector<const N: usize>(name: &str) -> [u8; N] {
    let (_, formula, value) = definitions().into_iter().find(|it| it.0 == name).expect(name);
    literal(value.unwrap_or(formula)).expect(name).try_into().expect(name)
}

/// Parses hexadecimal bytes or a quoted string.
pub(crate) fn literal(text: &str) -> Option<Vec<u8>> {
    let Some(hex) = text.strip_prefix("0x") else {
        return Some(text.strip_prefix(['"', '\''])?.strip_suffix(['"', '\''])?.into());
    };
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok()).collect()
}
