//! Checks that the top-level modules of the drivers form layers. A module may use only modules on
//! lower lines of its crate's table, which also rules out cycles.
//!
//! All features are checked at once; only modules and imports under `#[cfg(test)]` are skipped. A
//! path through a re-export in the crate root counts for the module that the re-export names.

#![allow(clippy::unwrap_used, reason = "a test fails where it is surprised")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use proc_macro2::{TokenStream, TokenTree};
use syn::visit::{self, Visit};
use syn::{Attribute, Item, ItemMod, ItemUse, Meta, UseTree};

const HOST: &str = "
    compat fuzzing
    launch
    api
    net
    observe
    runtime
    config
    sys";

const STORE: &str = "
    backup history identity role
    journal
    data_dir lock
    access files secret tilde
    owner";

const TOKIO: &str = "
    cli
    client compat";

const TOKIO_NODE: &str = "
    runtime
    plugin web
    api fetch
    internet
    backup radio tcp
    task";

#[test]
fn host_modules_use_only_lower_layers() {
    check("host", HOST);
}

#[test]
fn store_modules_use_only_lower_layers() {
    check("store", STORE);
}

#[test]
fn tokio_modules_use_only_lower_layers() {
    check("tokio", TOKIO);
    check("tokio-node", TOKIO_NODE);
}

#[test]
fn upward_imports_cycles_and_unlisted_modules_are_reported() {
    let directory = tempfile::tempdir().unwrap();
    let root = "mod high; mod left; mod right; mod low { mod inner; } mod stray {}
                #[cfg(test)] mod tests; pub use high::Top; pub use std::fs;";
    let sources = [
        ("lib.rs", root),
        ("high.rs", "use crate::{left, low::inner}; use std::right;"),
        ("left.rs", "use super::{fs, right::*}; #[cfg(all(test, unix))] use crate::high;"),
        ("right.rs", "/// [`crate::high`]\nfn f() { dbg!(\"crate::high\", [crate::left::A]); }"),
        ("low/inner.rs", "struct A(super::super::Top, bitcraps_it::left::B, super::right::C);"),
    ];
    fs::create_dir(directory.path().join("low")).unwrap();
    for (file, text) in sources {
        fs::write(directory.path().join(file), text).unwrap();
    }
    assert_eq!(
        violations("it", directory.path(), "gone high\n left right\n low"),
        [
            "gone is in the table, but is not a module",
            "left uses right, which is not below it, in left.rs",
            "low uses high, which is not below it, in low/inner.rs",
            "low uses left, which is not below it, in low/inner.rs",
            "right uses left, which is not below it, in right.rs",
            "stray is not in the table",
        ]
    );
}

fn check(driver: &str, table: &str) {
    let src = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(driver).join("src");
    let violations = violations(driver, &src, table);
    assert!(violations.is_empty(), "in drivers/{driver}/src:\n{}", violations.join("\n"));
}

fn violations(driver: &str, src: &Path, table: &str) -> Vec<String> {
    let mut scan = Scan { src: src.into(), name: format!("bitcraps_{driver}"), ..Scan::default() };
    for root in ["lib.rs", "main.rs"].into_iter().filter(|root| src.join(root).exists()) {
        scan.file(root.into());
    }
    let lines = table.lines().enumerate();
    let line: BTreeMap<&str, usize> = lines
        .flat_map(|(index, text)| text.split_whitespace().map(move |it| (it, index)))
        .collect();
    let unlisted = scan.modules.iter().filter(|module| !line.contains_key(module.as_str()));
    let mut found: BTreeSet<_> = unlisted.map(|it| format!("{it} is not in the table")).collect();
    let missing = line.keys().filter(|module| !scan.modules.contains(**module));
    found.extend(missing.map(|it| format!("{it} is in the table, but is not a module")));
    for (from, name, file) in &scan.uses {
        for to in scan.resolve(name).into_iter().filter(|to| to != from) {
            if let (Some(user), Some(used)) = (line.get(from.as_str()), line.get(to))
                && used <= user
            {
                found.insert(format!("{from} uses {to}, which is not below it, in {file}"));
            }
        }
    }
    found.into_iter().collect()
}

/// Walks the module tree of a crate.
#[derive(Default)]
struct Scan {
    src: PathBuf,
    /// The name by which the crate's binary refers to its library.
    name: String,
    /// The current file and module.
    file: String,
    module: Vec<String>,
    /// The top-level modules.
    modules: BTreeSet<String>,
    /// The root's imports: the name or `*`, and the first segment of its path.
    exports: Vec<(String, String)>,
    /// A top-level module, a name in the crate root that it uses, and the file.
    uses: BTreeSet<(String, String, String)>,
}

impl Scan {
    fn file(&mut self, file: String) {
        let text = fs::read_to_string(self.src.join(&file)).expect(&file);
        let syntax = syn::parse_file(&text).expect(&file);
        let outer = std::mem::replace(&mut self.file, file);
        self.visit_file(&syntax);
        self.file = outer;
    }

    /// The modules or other crates that a name in the crate root may come from.
    fn resolve<'a>(&'a self, name: &'a str) -> Vec<&'a str> {
        if self.modules.contains(name) {
            return vec![name];
        }
        let sources = |name: &str| -> Vec<&str> {
            self.exports.iter().filter(|it| it.0 == name).map(|it| it.1.as_str()).collect()
        };
        Some(sources(name)).filter(|it| !it.is_empty()).unwrap_or_else(|| sources("*"))
    }

    fn path(&mut self, segments: &[String]) {
        let Some(from) = self.module.first() else { return };
        let supers = segments.iter().take_while(|it| *it == "super").count();
        let name = match segments {
            [first, name, ..] if first == "crate" || *first == self.name => Some(name),
            _ => segments.get(supers).filter(|_| supers == self.module.len()),
        };
        self.uses.extend(name.map(|name| (from.clone(), name.clone(), self.file.clone())));
    }

    fn use_tree(&mut self, mut path: Vec<String>, tree: &UseTree) {
        let (last, name) = match tree {
            UseTree::Path(it) => {
                path.push(it.ident.to_string());
                return self.use_tree(path, &it.tree);
            }
            UseTree::Group(it) => {
                return it.items.iter().for_each(|tree| self.use_tree(path.clone(), tree));
            }
            UseTree::Name(it) => (it.ident.to_string(), it.ident.to_string()),
            UseTree::Rename(it) => (it.ident.to_string(), it.rename.to_string()),
            UseTree::Glob(_) => ("*".into(), "*".into()),
        };
        path.push(last);
        self.path(&path);
        if self.module.is_empty() {
            let source = path.into_iter().find(|it| it != "self" && it != "crate");
            self.exports.extend(source.map(|source| (name, source)));
        }
    }
}

impl<'ast> Visit<'ast> for Scan {
    fn visit_item(&mut self, item: &'ast Item) {
        match item {
            Item::Mod(ItemMod { attrs, .. }) | Item::Use(ItemUse { attrs, .. })
                if attrs.iter().any(is_test_only) => {}
            _ => visit::visit_item(self, item),
        }
    }

    fn visit_item_mod(&mut self, item: &'ast ItemMod) {
        self.module.push(item.ident.to_string());
        self.modules.insert(self.module[0].clone());
        let path = self.module.join("/");
        match item.content {
            Some(_) => visit::visit_item_mod(self, item),
            None if self.src.join(&path).join("mod.rs").exists() => self.file(path + "/mod.rs"),
            None => self.file(path + ".rs"),
        }
        self.module.pop();
    }

    fn visit_item_use(&mut self, item: &'ast ItemUse) {
        self.use_tree(Vec::new(), &item.tree);
    }

    fn visit_path(&mut self, path: &'ast syn::Path) {
        self.path(&path.segments.iter().map(|it| it.ident.to_string()).collect::<Vec<_>>());
        visit::visit_path(self, path);
    }

    /// The arguments of macros and attributes are not parsed, so this finds `a::b` in their tokens.
    fn visit_token_stream(&mut self, tokens: &'ast TokenStream) {
        let (mut path, mut colons) = (Vec::new(), 0);
        for token in tokens.clone() {
            match &token {
                TokenTree::Ident(ident) => {
                    path.truncate(if colons == 2 { path.len() } else { 0 });
                    path.push(ident.to_string());
                    self.path(&path);
                }
                TokenTree::Group(group) => Visit::visit_token_stream(self, &group.stream()),
                TokenTree::Punct(_) | TokenTree::Literal(_) => {}
            }
            let is_colon = matches!(token, TokenTree::Punct(it) if it.as_char() == ':');
            colons = if is_colon { colons + 1 } else { 0 };
        }
    }
}

/// Whether this is `#[cfg(test)]` or `#[cfg(all(test, …))]`.
fn is_test_only(attribute: &Attribute) -> bool {
    let Meta::List(list) = &attribute.meta else { return false };
    let condition = list.tokens.to_string().replace(' ', "");
    list.path.is_ident("cfg") && (condition == "test" || condition.starts_with("all(test,"))
}
