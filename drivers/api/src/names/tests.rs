//! Labels and name resolution.

use alloc::vec;

use super::*;

/// Returns a key that starts with these hex digits.
fn key(digits: &str) -> PeerId {
    parse_peer(&format!("{digits:0<64}")).unwrap()
}

fn directory(accounts: &[(&str, &str)]) -> Directory {
    Directory::among(accounts.iter().map(|(digits, name)| (key(digits), *name)))
}

fn labels(accounts: &[(&str, &str)]) -> Vec<String> {
    let directory = directory(accounts);
    accounts.iter().map(|(digits, _)| directory.label(&key(digits))).collect()
}

#[test]
fn distinct_ordinary_names_are_shown_as_they_are() {
    let names = [
        "anna",
        "Bert",
        "Zoë",
        "O'Neil",
        "Mary Ann",
        "Adelaide",
        "bot 12",
        "Иван",
        "山田たろう",
        "राम",
        "रोम",
        "محمد",
    ];
    let keys: Vec<String> = (0..names.len()).map(|index| format!("{index:x}")).collect();
    let accounts: Vec<_> = keys.iter().map(String::as_str).zip(names).collect();
    assert_eq!(labels(&accounts), names);
}

#[test]
fn look_alikes_both_get_a_suffix_and_neither_gets_the_name() {
    for (name, other) in [
        ("anna", "anna"),
        ("anna", "ANNA"),
        ("anna", "\u{430}nna"),
        ("ANNA", "\u{391}\u{39d}\u{39d}\u{391}"),
        ("Анна", "анна"),
        ("anna", "ａｎｎａ"),
        ("anna", "𝐚𝐧𝐧𝐚"),
        ("anna", "an\u{200b}na"),
        ("anna", "\u{202e}anna\u{3164}"),
        ("anna", " an na."),
        ("José", "Jose\u{301}"),
        ("José", "Jose"),
        ("Bill", "BiII"),
        ("Bob", "B0b"),
        ("Tom", "Torn"),
    ] {
        let accounts = [("a", name), ("b", other)];
        let expected = [format!("{name}#a000"), format!("{}#b000", visible(other))];
        assert_eq!(labels(&accounts), expected);
        let (directory, [first, second]) = (directory(&accounts), expected);
        let message = format!("{name:?} matches several players: use {first} or {second}");
        assert_eq!(
            directory.find(name),
            Err(RequestError::new(Code::BadRequest, CauseCode::AMBIGUOUS_PLAYER, message))
        );
        assert_eq!(directory.find(&first), Ok(key("a")));
        assert_eq!(directory.find(&second), Ok(key("b")));
    }
}

#[test]
fn reserved_and_deceptive_names_resolve_only_with_their_suffix() {
    for (name, shown) in [
        ("you", "you"),
        ("Y0U", "Y0U"),
        ("\u{443}ou", "\u{443}ou"),
        ("b a n k", "b a n k"),
        ("3fa91c07", "3fa91c07"),
        ("craps1abc", "craps1abc"),
        ("anna#3fa9", "anna_3fa9"),
        ("anna＃3fa9", "anna_3fa9"),
        ("anna: hi", "anna_ hi"),
        ("anna (you)", "anna _you_"),
        ("b\u{435}rt", "b\u{435}rt"),
        ("🎲", "🎲"),
    ] {
        let (directory, label) = (directory(&[("a", name)]), format!("{shown}#a000"));
        assert_eq!(directory.label(&key("a")), label);
        assert_eq!(directory.find(name).map_err(|it| it.code), Err(Code::BadRequest), "{name}");
        assert_eq!(directory.find(&label), Ok(key("a")), "{name}");
    }
}

#[test]
fn invisible_names_count_as_none() {
    for name in ["", "  ", "\u{200b}", "\u{3164}", "\u{2800}", "\u{202e}\u{a0}", "\u{301}"] {
        assert_eq!(labels(&[("a", name)]), ["a0000000"], "{name:?}");
    }
}

#[test]
fn digits_grow_until_they_are_unique() {
    let accounts = [("1234567891", "anna"), ("1234567892", "anna"), ("12345f", "anna")];
    assert_eq!(labels(&accounts), ["anna#1234567891", "anna#1234567892", "anna#12345f"]);
    assert!(directory(&accounts).find("anna#1234").is_err());
    let accounts = [("1234567891", ""), ("1234567892", "bert")];
    assert_eq!(labels(&accounts), ["1234567891", "bert"]);
    assert!(directory(&accounts).find("12345678").is_err());
    assert_eq!(directory(&accounts).find("1234567891"), Ok(key("1234567891")));
}

#[test]
fn names_resolve_as_typed_but_near_misses_are_only_suggested() {
    let directory = directory(&[("a", "Zoë Ann"), ("b", "Nell"), ("c", "bertha")]);
    for typed in ["Zoë Ann", " zoe\u{308}  ANN ", "ZOË ANN#A000"] {
        assert_eq!(directory.find(typed), Ok(key("a")), "{typed}");
    }
    let error = |typed| directory.find(typed).unwrap_err().message;
    assert_eq!(error("Neil"), "no player is called \"Neil\"; did you mean Nell?");
    assert_eq!(error("berta"), "no player is called \"berta\"; did you mean bertha?");
    assert_eq!(error("Nell#c000"), "no player is called \"Nell#c000\"; did you mean Nell?");
    assert_eq!(error("xu"), "no player is called \"xu\": check the name, or use their address");
}

#[test]
fn damaged_addresses_and_keys_keep_their_errors() {
    let directory = directory(&[("a", "craps1abc")]);
    for typed in ["", "craps1abc", &key("a").to_string()[..63]] {
        assert_eq!(directory.find(typed), Err(parse_peer(typed).unwrap_err()));
    }
}

#[test]
fn updated_index_equals_a_new_one() {
    let build = |mut index: Index, accounts: &[(&str, &'static str)]| {
        let changes = index.changes(accounts.iter().map(|(digits, name)| (key(digits), *name)));
        index.apply(changes.clone());
        (index, changes)
    };
    let before = [("1", "anna"), ("2", "anna"), ("3", "bert"), ("5", "dora")];
    let after = [("2", "anna"), ("3", ""), ("4", "carl")];
    let (updated, changes) = build(build(Index::default(), &before).0, &after);
    assert_eq!(updated, build(Index::default(), &after).0);
    assert_eq!(
        changes,
        vec![(key("1"), None), (key("3"), Some("")), (key("4"), Some("carl")), (key("5"), None)]
    );
}

#[test]
fn no_label_looks_like_an_option() {
    assert_eq!(labels(&[("11", "--all"), ("22", "anna-lena")]), ["_-all#1100", "anna-lena"]);
}

#[test]
fn bank_keeps_its_label_when_imitated_but_a_host_cannot_take_a_players_name() {
    let names = directory(&[("a", "Host anna"), ("b", "Host anna.")]).hosted_by(key("a"));
    for (digits, label) in [("a", "Host anna"), ("b", "Host anna.#b000")] {
        assert_eq!(names.label(&key(digits)), label);
        assert_eq!(names.find(label).unwrap(), key(digits));
    }
    assert!(names.find("Host anna.").is_err());
    let names = directory(&[("a", "ben"), ("b", "ben")]).hosted_by(key("a"));
    assert_eq!(names.label(&key("a")), "ben#a000");
    assert!(names.find("ben").is_err());
}
