//! Checks the structure of the crate: its modules and those of `node` form layers, which rules out
//! import cycles, and `Node` consists of a few encapsulated components.
//!
//! The sources are parsed with all features enabled and `#[cfg(test)]` code omitted. A path counts
//! for the module that it names, wherever the item is defined.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use proc_macro2::{TokenStream, TokenTree};
use syn::visit::{self, Visit};
use syn::{Attribute, ItemStruct, UseTree, Visibility};

const MAX_NODE_FIELDS: usize = 20;

#[test]
fn top_level_modules_use_only_lower_layers() {
    let (tree, layers) = (Tree::parse(&read), layers(&read("lib.rs").unwrap()));
    assert_eq!(tree.violations(&[], &layers), [""; 0], "see the table in src/lib.rs");
    let mut listed = layers.concat();
    listed.sort();
    assert_eq!(tree.children(&[]), listed, "the table in src/lib.rs lists every module once");
}

#[test]
fn node_modules_use_only_lower_layers() {
    let (mut tree, layers) = (Tree::parse(&read), layers(&read("node/mod.rs").unwrap()));
    // The simulation's extensions and the full node call each other.
    let is_simulated = |path: &[String]| path.get(1).is_some_and(|it| it.starts_with("simulated"));
    tree.modules.retain(|module| !is_simulated(module));
    tree.uses.retain(|(from, to)| {
        !(is_simulated(from) || is_simulated(to) && from.get(1).is_none_or(|it| it == "full"))
    });
    assert_eq!(tree.violations(&["node"], &layers), [""; 0], "see the table in src/node/mod.rs");
    let mut listed = layers.concat();
    listed.sort();
    assert_eq!(tree.children(&["node"]), listed, "src/node/mod.rs lists every module once");
}

#[test]
fn node_has_few_fields_and_its_components_hide_theirs() {
    let tree = Tree::parse(&read);
    let structs = tree.structs.iter().filter(|it| below(&it.module, &["node", "full"]).is_some());
    let node = structs.clone().find(|it| it.name == "Node").unwrap();
    assert!(node.fields <= MAX_NODE_FIELDS, "`Node` has {} fields", node.fields);
    let exposed = structs.filter(|it| it.is_internal && it.exposes_fields);
    assert_eq!(exposed.map(|it| &*it.name).collect::<Vec<_>>(), [""; 0], "use methods instead");
}

#[test]
fn violations_are_found_in_code_but_not_in_comments_literals_or_tests() {
    let low = r#"
        //! crate::high::A
        const TEXT: &str = "crate::high::B";
        #[cfg(test)] mod tests { use crate::high::C; }
        #[cfg(test)] fn helper(_: crate::high::D) {}
        pub use crate::compat::Deprecated;
        use crate::compat::E;
        #[cfg(feature = "simulation")] use crate::{high::{F, G as _}, low::H};
        mod inner { struct It<'a>(&'a super::super::high::I); }
        fn f() { assert!(matches!(0, crate::high::J), "crate::high::K"); }
    "#;
    let read = |file: &str| match file {
        "lib.rs" => Some("mod high; mod low; #[cfg(test)] mod absent;".into()),
        "high/mod.rs" => Some("use crate::low::Fine;".into()),
        "low.rs" => Some(low.into()),
        _ => None,
    };
    let layers = layers("//! # Layers\n//! ```text\n//! compat\n//! high\n//! low\n//! ```");
    let expected = [
        "low uses compat::E",
        "low uses high::F",
        "low uses high::G",
        "low uses high::J",
        "low::inner uses high::I",
    ];
    assert_eq!(Tree::parse(&read).violations(&[], &layers), expected);
}

/// Reads a file below `src`.
fn read(file: &str) -> Option<String> {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("src").join(file)).ok()
}

/// Returns the table under the heading "Layers" in a module's documentation, lowest layer first.
fn layers(source: &str) -> Vec<Vec<String>> {
    let table = source.split_once("# Layers").unwrap().1.split("```").nth(1).unwrap();
    let rows = table.lines().rev().filter_map(|line| line.strip_prefix("//!"));
    let layers = rows.map(|row| row.split_whitespace().map(String::from).collect::<Vec<_>>());
    layers.filter(|layer| !layer.is_empty()).collect()
}

/// Returns the rest of `path` if it starts with `parent`.
fn below<'a>(path: &'a [String], parent: &[&str]) -> Option<&'a [String]> {
    path.split_at_checked(parent.len()).filter(|(start, _)| *start == parent).map(|(_, rest)| rest)
}

fn is_test(attributes: &[Attribute]) -> bool {
    let mut conditions = attributes.iter().filter(|it| it.path().is_ident("cfg"));
    conditions.any(|it| it.parse_args::<syn::Ident>().is_ok_and(|it| it == "test"))
}

struct Struct {
    module: Vec<String>,
    name: String,
    fields: usize,
    is_internal: bool,
    exposes_fields: bool,
}

/// A crate's modules, structs and internal references. All paths start at the crate root.
struct Tree<'a> {
    read: &'a dyn Fn(&str) -> Option<String>,
    /// The module being visited.
    current: Vec<String>,
    modules: BTreeSet<Vec<String>>,
    /// Pairs of a module and a path that it uses.
    uses: BTreeSet<(Vec<String>, Vec<String>)>,
    structs: Vec<Struct>,
}

impl<'a> Tree<'a> {
    fn parse(read: &'a dyn Fn(&str) -> Option<String>) -> Self {
        let (modules, uses) = Default::default();
        let mut tree = Self { read, current: vec![], modules, uses, structs: vec![] };
        tree.visit_file(&syn::parse_file(&read("lib.rs").unwrap()).unwrap());
        tree
    }

    fn children(&self, parent: &[&str]) -> Vec<String> {
        let paths = self.modules.iter().filter_map(|module| below(module, parent));
        paths.filter(|path| path.len() == 1).map(|path| path[0].clone()).collect()
    }

    /// Lists where a child of `parent` uses a sibling that is not on a lower layer, or an item that
    /// `parent` defines or re-exports.
    fn violations(&self, parent: &[&str], layers: &[Vec<String>]) -> Vec<String> {
        let layer = |name| layers.iter().position(|layer| layer.contains(name));
        let violations = self.uses.iter().filter_map(|(module, path)| {
            let (from, to) = (below(module, parent)?.first()?, below(path, parent)?.first()?);
            let is_allowed = from == to || layer(to).is_some_and(|to| Some(to) < layer(from));
            (!is_allowed).then(|| format!("{} uses {}", module.join("::"), path.join("::")))
        });
        violations.collect()
    }

    /// Records a path if it starts with `crate`, `self` or `super`.
    fn add(&mut self, segments: &[String]) {
        if !segments.first().is_some_and(|it| ["crate", "self", "super"].contains(&it.as_str())) {
            return;
        }
        let mut path = self.current.clone();
        for segment in segments {
            match segment.as_str() {
                "crate" => path.clear(),
                "super" => drop(path.pop()),
                "self" => {}
                _ => path.push(segment.clone()),
            }
        }
        self.uses.insert((self.current.clone(), path));
    }

    fn add_use(&mut self, prefix: &[String], tree: &UseTree, is_public: bool) {
        let with = |ident: &syn::Ident| [prefix, &[ident.to_string()]].concat();
        match tree {
            // A deprecated item keeps its released path by a re-export from the top layer.
            UseTree::Path(path) if is_public && path.ident == "compat" => {}
            UseTree::Path(path) => self.add_use(&with(&path.ident), &path.tree, is_public),
            UseTree::Name(name) => self.add(&with(&name.ident)),
            UseTree::Rename(rename) => self.add(&with(&rename.ident)),
            UseTree::Glob(_) => self.add(prefix),
            UseTree::Group(group) => {
                group.items.iter().for_each(|tree| self.add_use(prefix, tree, is_public));
            }
        }
    }

    /// Records the paths in a macro's input, which `syn` does not parse.
    fn add_tokens(&mut self, tokens: TokenStream) {
        let (mut path, mut colons) = (Vec::new(), 0);
        for token in tokens {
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
                TokenTree::Group(group) => self.add_tokens(group.stream()),
                TokenTree::Punct(_) | TokenTree::Literal(_) => {}
            }
            colons = 0;
        }
        self.add(&path);
    }
}

/// Implements visitor methods that skip `#[cfg(test)]` nodes.
macro_rules! skip_tests {
    ($($method:ident: $node:ident),*) => {$(
        fn $method(&mut self, node: &syn::$node) {
            if !is_test(&node.attrs) {
                visit::$method(self, node);
            }
        }
    )*};
}

impl Visit<'_> for Tree<'_> {
    skip_tests!(visit_item_fn: ItemFn, visit_item_impl: ItemImpl, visit_impl_item_fn: ImplItemFn);

    fn visit_item_mod(&mut self, item: &syn::ItemMod) {
        if is_test(&item.attrs) {
            return;
        }
        self.current.push(item.ident.to_string());
        self.modules.insert(self.current.clone());
        if item.content.is_none() {
            let stem = self.current.join("/");
            let source =
                [".rs", "/mod.rs"].iter().find_map(|it| (self.read)(&format!("{stem}{it}")));
            self.visit_file(&syn::parse_file(&source.expect(&stem)).expect(&stem));
        }
        visit::visit_item_mod(self, item);
        self.current.pop();
    }

    fn visit_item_use(&mut self, item: &syn::ItemUse) {
        if !is_test(&item.attrs) {
            self.add_use(&[], &item.tree, matches!(item.vis, Visibility::Public(_)));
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

    fn visit_macro(&mut self, invocation: &syn::Macro) {
        self.add_tokens(invocation.tokens.clone());
    }
}
