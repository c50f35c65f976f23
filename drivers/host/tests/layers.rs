//! Checks that the modules of the core and the drivers form layers. A module may use only modules
//! on lower lines of its table, which also rules out cycles.
//!
//! The sources are parsed with all features enabled and `#[cfg(test)]` code omitted. In the core, a
//! path counts for the module that it names. In a driver, a path through a re-export in the crate
//! root counts for the module that the re-export names.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use bitcraps_protocol::collections::{SortedMap, SortedSet};
use proc_macro2::{TokenStream, TokenTree};
use syn::visit::{self, Visit};
use syn::{Attribute, ItemStruct, Meta, UseTree, Visibility};

const MAX_NODE_FIELDS: usize = 20;

const HOST: &str = "
    fuzzing
    launch
    api
    net
    observe
    runtime
    config
    sys";

const STORE: &str = "
    rescue
    host_options
    backup history identity role
    dealer_removal idempotency_log journal nights_file
    data_dir lock
    access files secret tilde
    digits mount owner local_path windows";

const TOKIO: &str = "
    cli
    api api_client";

const CLI: &str = "
    dev manual screen
    commands
    night node
    bot restore
    game
    house_rules keys session which_table
    args requests
    browser consistency exit outcome replay suspended
    output
    shell
    environment events measure sys";

/// The groups of `bitcraps -h`.
const COMMANDS: &str = "
    start
    hosting operate
    account network play shell";

const TOKIO_NODE: &str = "
    runtime
    plugin web
    api fetch
    internet
    backup radio tcp
    features sys task";

static CORE: LazyLock<Tree> = LazyLock::new(|| Tree::of_core(&source("protocol")));
static PROGRAM: LazyLock<Tree> =
    LazyLock::new(|| Tree::of_driver(&source("drivers/tokio"), "tokio"));

#[test]
fn driver_modules_use_only_lower_layers() {
    for (driver, table) in
        [("host", HOST), ("store", STORE), ("tokio", TOKIO), ("tokio-node", TOKIO_NODE)]
    {
        let tree = Tree::of_driver(&source(&format!("drivers/{driver}")), driver);
        assert_eq!(tree.violations(&[], table), [""; 0], "in drivers/{driver}");
    }
}

#[test]
fn cli_modules_use_only_lower_layers() {
    assert_eq!(PROGRAM.violations(&["cli"], CLI), [""; 0]);
    assert_eq!(PROGRAM.violations(&["cli", "commands"], COMMANDS), [""; 0]);
}

#[test]
fn cli_has_no_cycle_at_any_depth() {
    assert_eq!(PROGRAM.nested_cycles(&["cli"]), [""; 0], "these modules are in a cycle");
}

#[test]
fn only_the_dispatcher_uses_the_host_command() {
    assert_eq!(PROGRAM.users(&["cli", "commands", "start", "host"]), ["cli"]);
    // An import of the group would hide a use of `start::host`.
    assert_eq!(PROGRAM.users(&["cli", "commands", "start"]), ["cli"]);
}

#[test]
fn core_modules_use_only_lower_layers() {
    let tree = &*CORE;
    assert_eq!(tree.violations(&[], &tree.table("lib.rs")), [""; 0], "see protocol/src/lib.rs");
}

#[test]
fn node_modules_use_only_lower_layers() {
    let mut tree = CORE.clone();
    // The simulation's extensions and the full node call each other.
    let is_simulated = |path: &[String]| path.get(1).is_some_and(|it| it.starts_with("simulated"));
    tree.modules.retain(|module| !is_simulated(module));
    tree.uses.retain(|Use { from, to, .. }| {
        !(is_simulated(from) || is_simulated(to) && from.get(1).is_none_or(|it| it == "full"))
    });
    let violations = tree.violations(&["node"], &tree.table("node/mod.rs"));
    assert_eq!(violations, [""; 0], "see protocol/src/node/mod.rs");
}

#[test]
fn node_has_few_fields_and_its_components_hide_theirs() {
    let tree = &*CORE;
    let structs = tree.structs.iter().filter(|it| below(&it.module, &["node", "full"]).is_some());
    let node = structs.clone().find(|it| it.name == "Full").unwrap();
    assert!(node.fields <= MAX_NODE_FIELDS, "`Full` has {} fields", node.fields);
    let exposed = structs.filter(|item| item.is_internal && item.exposes_fields);
    assert_eq!(exposed.map(|it| &*it.name).collect::<Vec<_>>(), [""; 0], "use methods instead");
}

#[test]
fn comments_literals_and_tests_are_ignored() {
    let low = r#"
        //! crate::high::A
        const TEXT: &str = "crate::high::B";
        #[cfg(test)] mod tests { use crate::high::C; }
        #[cfg(test)] fn helper(_: crate::high::D) {}
        pub use crate::high::E;
        #[cfg(feature = "simulation")] use crate::{high::{F, G as _}, low::H};
        mod inner { struct It<'a>(&'a super::super::high::I); }
        fn f() { assert!(matches!(0, crate::high::J), "crate::high::K"); }
    "#;
    let root = "//! # Layers\n//! ```text\n//! high\n//! low\n//! ```
                mod high; mod low; #[cfg(test)] mod absent;";
    let src = write(&[("lib.rs", root), ("high/mod.rs", "use crate::low::Fine;"), ("low.rs", low)]);
    let tree = Tree::of_core(src.path());
    let expected = [
        "low uses high::E",
        "low uses high::F",
        "low uses high::G",
        "low uses high::J",
        "low::inner uses high::I",
    ];
    assert_eq!(tree.violations(&[], &tree.table("lib.rs")), expected);
}

#[test]
fn cycles_and_table_errors_are_reported() {
    let root = "mod high; mod left; mod right; mod low { mod inner; } mod stray {}
                #[cfg(test)] mod tests; pub use high::Top; pub use std::fs;";
    let sources = [
        ("lib.rs", root),
        ("high.rs", "use crate::{left, low::inner}; use std::right;"),
        ("left.rs", "use super::{fs, right::*}; #[cfg(all(test, unix))] use crate::high;"),
        ("right.rs", "/// [`crate::high`]\nfn f() { dbg!(\"crate::high\", [crate::left::A]); }"),
        ("low/inner.rs", "struct A(super::super::Top, bitcraps_it::left::B, super::right::C);"),
    ];
    let tree = Tree::of_driver(write(&sources).path(), "it");
    let expected = [
        "gone is in the table, but is not a module",
        "high is in the table 2 times",
        "left uses right",
        "low::inner uses high::Top",
        "low::inner uses left::B",
        "right uses left::A",
        "stray is in the table 0 times",
    ];
    assert_eq!(tree.violations(&[], "gone high high\n left right\n low"), expected);
}

#[test]
fn cycles_are_found_at_any_depth_and_through_a_parents_imports() {
    let sources = [
        ("lib.rs", "mod cli { mod a; mod b { use super::a; } }"),
        ("cli/a.rs", "mod deep { use x::X; mod x { use super::y::Y; } mod y { use super::X; } }"),
    ];
    let tree = Tree::of_driver(write(&sources).path(), "it");
    assert_eq!(tree.nested_cycles(&["cli"]), ["cli::a::deep::x", "cli::a::deep::y"]);
}

#[test]
fn cycles_and_users_are_found_through_relative_paths() {
    let sources = [
        ("lib.rs", "mod cli { mod a; mod b; mod c; mod top; use self::a::A; }"),
        ("cli/a.rs", "use super::b::B; mod inner { use super::A; }"),
        ("cli/b.rs", "mod inner { fn f() { super::super::c::f(); } }"),
        ("cli/c.rs", "use crate::cli::{a::A, b};"),
        ("cli/top.rs", "use super::a;"),
    ];
    let tree = Tree::of_driver(write(&sources).path(), "it");
    assert_eq!(tree.cycles(&["cli"]), ["a", "b", "c"]);
    assert_eq!(tree.users(&["cli", "a"]), ["cli", "cli::c", "cli::top"]);
}

fn source(package: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(package).join("src")
}

fn write(files: &[(&str, &str)]) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    for (file, text) in files {
        let path = directory.path().join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    directory
}

/// Returns the rest of `path` if it starts with `parent`.
fn below<'a>(path: &'a [String], parent: &[&str]) -> Option<&'a [String]> {
    path.split_at_checked(parent.len()).filter(|(start, _)| *start == parent).map(|(_, rest)| rest)
}

/// Whether this is `#[cfg(test)]` or `#[cfg(all(test, …))]`.
fn is_test_only(attribute: &Attribute) -> bool {
    let Meta::List(list) = &attribute.meta else { return false };
    let condition = list.tokens.to_string().replace(' ', "");
    list.path.is_ident("cfg") && (condition == "test" || condition.starts_with("all(test,"))
}

#[derive(Clone)]
struct Struct {
    module: Vec<String>,
    name: String,
    fields: usize,
    is_internal: bool,
    exposes_fields: bool,
}

/// A module's reference to a path.
#[derive(Clone)]
struct Use {
    from: Vec<String>,
    to: Vec<String>,
}

/// A crate's modules, structs and internal references. All paths start at the crate root.
#[derive(Clone, Default)]
struct Tree {
    src: PathBuf,
    /// The name by which the crate's binary refers to its library.
    name: String,
    /// The module being visited.
    current: Vec<String>,
    modules: SortedSet<Vec<String>>,
    uses: Vec<Use>,
    /// The root's imports: the name or `*`, and the first segment of its path.
    exports: Vec<(String, String)>,
    /// The names that modules import, as paths, each with the first segment of its source.
    imports: SortedMap<Vec<String>, String>,
    structs: Vec<Struct>,
}

impl Tree {
    fn of_core(src: &Path) -> Self {
        let mut tree = Self::parse(src, "protocol");
        // Only test models can use the kit and the cluster, because an installed core has neither.
        let is_optional = |name: &String| ["testing", "cluster", "cluster_host"].contains(&&**name);
        tree.uses.retain(|path| !path.to.first().is_some_and(is_optional));
        tree
    }

    fn of_driver(src: &Path, name: &str) -> Self {
        let mut tree = Self::parse(src, name);
        for Use { from, to } in std::mem::take(&mut tree.uses) {
            for to in tree.resolve(to) {
                tree.uses.push(Use { from: from.clone(), to });
            }
        }
        tree
    }

    fn parse(src: &Path, name: &str) -> Self {
        let mut tree =
            Self { src: src.into(), name: format!("bitcraps_{name}"), ..Self::default() };
        tree.parse_file("lib.rs");
        if src.join("main.rs").exists() {
            tree.parse_file("main.rs");
        }
        tree
    }

    fn parse_file(&mut self, file: &str) {
        let text = fs::read_to_string(self.src.join(file)).expect(file);
        self.visit_file(&syn::parse_file(&text).expect(file));
    }

    /// The paths in top-level modules that `path` may stand for, through the root's imports.
    fn resolve(&self, path: Vec<String>) -> Vec<Vec<String>> {
        if path.is_empty() || self.modules.contains(&path[..1]) {
            return vec![path];
        }
        let is_named = self.exports.iter().any(|(name, _)| *name == path[0]);
        let wanted = if is_named { &path[0] } else { "*" };
        let sources = self.exports.iter().filter(|(name, _)| name == wanted);
        let paths = sources.map(|(_, source)| [vec![source.clone()], path.clone()].concat());
        paths.filter(|path| self.modules.contains(&path[..1])).collect()
    }

    /// Returns the table under the heading "Layers" in a file's documentation.
    fn table(&self, file: &str) -> String {
        let text = fs::read_to_string(self.src.join(file)).unwrap();
        let table = text.split_once("# Layers").unwrap().1.split("```").nth(1).unwrap();
        table.trim_start_matches("text").replace("//!", "")
    }

    /// Lists where `table` differs from the children of `parent`, and where a child uses a sibling
    /// that is not on a lower line, or an item that `parent` defines or re-exports.
    fn violations(&self, parent: &[&str], table: &str) -> Vec<String> {
        let children = self.modules.iter().filter_map(|module| below(module, parent)?.first());
        let children: SortedSet<&str> = children.map(String::as_str).collect();
        let mut found = SortedSet::new();
        for name in table.split_whitespace().filter(|name| !children.contains(name)) {
            found.insert(format!("{name} is in the table, but is not a module"));
        }
        for child in children {
            let count = table.split_whitespace().filter(|name| *name == child).count();
            found.extend((count != 1).then(|| format!("{child} is in the table {count} times")));
        }
        let line =
            |name| table.lines().position(|row| row.split_whitespace().any(|one| one == name));
        found.extend(self.uses.iter().filter_map(|Use { from, to, .. }| {
            let user = below(from, parent)?.first()?;
            let used = below(to, parent)?.first()?;
            let is_allowed = user == used || line(used) > line(user);
            (!is_allowed).then(|| format!("{} uses {}", from.join("::"), to.join("::")))
        }));
        found.into_iter().collect()
    }

    /// Lists the children of `parent` that use themselves through their siblings.
    fn cycles(&self, parent: &[&str]) -> Vec<&str> {
        let edges = self.uses.iter().filter_map(|Use { from, to, .. }| {
            let user = below(from, parent)?.first()?.as_str();
            let mut used = below(to, parent)?.first()?.as_str();
            let path = &to[..=parent.len()];
            if !self.modules.contains(path) {
                // `super::Name` may be an item of a sibling, which the parent imports.
                used = self.imports.get(path)?;
            }
            (user != used).then_some((user, used))
        });
        let mut reaches: SortedSet<_> = edges.collect();
        let children: SortedSet<_> = reaches.iter().map(|(user, _)| *user).collect();
        // Warshall's algorithm for the transitive closure.
        for &via in &children {
            for &user in &children {
                for &used in &children {
                    if reaches.contains(&(user, via)) && reaches.contains(&(via, used)) {
                        reaches.insert((user, used));
                    }
                }
            }
        }
        children.into_iter().filter(|&child| reaches.contains(&(child, child))).collect()
    }

    /// Lists the modules at any depth below `root` that use themselves through their siblings.
    fn nested_cycles(&self, root: &[&str]) -> Vec<String> {
        let mut found = Vec::new();
        for parent in self.modules.iter().filter(|module| below(module, root).is_some()) {
            let parent: Vec<&str> = parent.iter().map(String::as_str).collect();
            let children = self.cycles(&parent).into_iter();
            found.extend(children.map(|child| format!("{}::{child}", parent.join("::"))));
        }
        found
    }

    /// Lists the modules outside `module` that use it, or anything in it.
    fn users(&self, module: &[&str]) -> Vec<String> {
        let uses = self.uses.iter().filter(|Use { from, to, .. }| {
            below(to, module).is_some() && below(from, module).is_none()
        });
        let users: SortedSet<_> = uses.map(|path| path.from.join("::")).collect();
        users.into_iter().collect()
    }

    /// Records a path if it starts with `crate`, `self`, `super` or the crate's name.
    fn add(&mut self, segments: &[String]) {
        let roots = ["crate", "self", "super", &self.name];
        if !segments.first().is_some_and(|first| roots.contains(&first.as_str())) {
            return;
        }
        let mut to = self.current.clone();
        for segment in segments {
            match segment.as_str() {
                name if name == "crate" || name == self.name => to.clear(),
                "super" => drop(to.pop()),
                "self" | "*" => {}
                _ => to.push(segment.clone()),
            }
        }
        self.uses.push(Use { from: self.current.clone(), to });
    }

    fn add_use(&mut self, mut path: Vec<String>, tree: &UseTree) {
        let (last, name) = match tree {
            UseTree::Path(it) => {
                path.push(it.ident.to_string());
                return self.add_use(path, &it.tree);
            }
            UseTree::Group(it) => {
                return it.items.iter().for_each(|tree| self.add_use(path.clone(), tree));
            }
            UseTree::Name(it) => (it.ident.to_string(), it.ident.to_string()),
            UseTree::Rename(it) => (it.ident.to_string(), it.rename.to_string()),
            UseTree::Glob(_) => ("*".into(), "*".into()),
        };
        path.push(last);
        self.add(&path);
        let source = path.into_iter().find(|segment| segment != "self" && segment != "crate");
        let Some(source) = source else { return };
        if self.current.is_empty() {
            self.exports.push((name, source));
        } else {
            self.imports.insert([self.current.clone(), vec![name]].concat(), source);
        }
    }
}

/// Implements visitor methods that skip `#[cfg(test)]` nodes.
macro_rules! skip_tests {
    ($($method:ident: $node:ident),*) => {$(
        fn $method(&mut self, node: &syn::$node) {
            if !node.attrs.iter().any(is_test_only) {
                visit::$method(self, node);
            }
        }
    )*};
}

impl Visit<'_> for Tree {
    skip_tests!(visit_item_fn: ItemFn, visit_item_impl: ItemImpl, visit_impl_item_fn: ImplItemFn);

    fn visit_item_mod(&mut self, item: &syn::ItemMod) {
        if item.attrs.iter().any(is_test_only) {
            return;
        }
        self.current.push(item.ident.to_string());
        self.modules.insert(self.current.clone());
        if item.content.is_none() {
            let stem = self.current.join("/");
            let has_folder = self.src.join(&stem).join("mod.rs").exists();
            self.parse_file(&(stem + if has_folder { "/mod.rs" } else { ".rs" }));
        }
        visit::visit_item_mod(self, item);
        self.current.pop();
    }

    fn visit_item_use(&mut self, item: &syn::ItemUse) {
        if !item.attrs.iter().any(is_test_only) {
            self.add_use(Vec::new(), &item.tree);
        }
    }

    fn visit_item_struct(&mut self, item: &ItemStruct) {
        self.structs.push(Struct {
            module: self.current.clone(),
            name: item.ident.to_string(),
            fields: item.fields.len(),
            is_internal: !matches!(item.vis, Visibility::Public(_)),
            exposes_fields: item.fields.iter().any(|it| !matches!(it.vis, Visibility::Inherited)),
        });
        visit::visit_item_struct(self, item);
    }

    fn visit_path(&mut self, path: &syn::Path) {
        self.add(&path.segments.iter().map(|it| it.ident.to_string()).collect::<Vec<_>>());
        visit::visit_path(self, path);
    }

    /// Records the paths in the input of a macro or attribute, which `syn` does not parse.
    fn visit_token_stream(&mut self, tokens: &TokenStream) {
        let (mut path, mut colons) = (Vec::new(), 0);
        for token in tokens.clone() {
            match token {
                TokenTree::Punct(punct) if punct.as_char() == ':' => {
                    colons += 1;
                    continue;
                }
                TokenTree::Ident(ident) => {
                    if colons != 2 {
                        self.add(&std::mem::take(&mut path));
                    }
                    path.push(ident.to_string());
                }
                TokenTree::Group(group) => self.visit_token_stream(&group.stream()),
                TokenTree::Punct(_) | TokenTree::Literal(_) => {}
            }
            colons = 0;
        }
        self.add(&path);
    }
}
