//! Checks that no crate has an import cycle, direct or indirect, between its files at any depth or between its
//! top-level modules.
//!
//! An import is a path, in a `use` declaration or in code, that starts with `crate`, `super`, `self`, a child
//! module or an imported name. It is followed through re-exports to the file that defines the item. A `pub use`
//! of a name that the file does not otherwise mention is only a re-export.
//!
//! **Parents and children.** Rust code commonly spreads one type and its helpers over a module and its
//! children, so a cycle is allowed if it runs through a module and otherwise only through that module's
//! descendants. To break any other cycle, move the shared item into a file of its own.
//!
//! **Limits.** The sources are read as tokens, so method calls and macro expansions are not seen, nor is a
//! function named like a child module. Test code is not read.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::sources::{collect_crates, is_identifier_character, read_sources, tokens};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;

/// The longest chain of re-exports that is followed.
const REEXPORTS_MAX: usize = 8;

/// For each module, the modules that it imports and the names that it takes from each.
type Imports = BTreeMap<String, BTreeMap<String, BTreeSet<String>>>;

/// The files of a crate by module path, such as `crate::node::router`.
type Modules<'a> = BTreeMap<&'a str, Module<'a>>;

/// Expands the tree of a `use` declaration into paths, each with the name that it binds.
fn expand_use<'a>(tree: &[&'a str]) -> Vec<(&'a str, Vec<&'a str>)> {
    let (mut leaves, mut path, mut group_starts, mut name) = (Vec::new(), Vec::new(), Vec::new(), None);
    let mut previous = "";
    for &token in tree.iter().chain(&[","]) {
        match token {
            "::" | "as" => {}
            "{" => {
                group_starts.push(path.len());
                name = None;
            }
            "," | "}" => {
                leaves.extend(name.take().map(|name| (name, path.clone())));
                path.truncate(group_starts.last().copied().unwrap_or_default());
                if token == "}" {
                    group_starts.pop();
                }
            }
            "*" => name = Some(token),
            _ if previous == "as" => name = Some(token),
            "self" if !path.is_empty() => name = path.last().copied(),
            _ => {
                path.push(token);
                name = Some(token);
            }
        }
        previous = token;
    }
    leaves
}

/// The names that one file defines, imports and mentions.
#[derive(Default)]
struct Module<'a> {
    /// The items defined at the top level.
    defined_items: BTreeSet<&'a str>,
    /// The names bound by `use` declarations, with their paths. A glob binds `*`.
    use_bindings: Vec<(&'a str, Vec<&'a str>)>,
    /// The paths that the file depends on.
    dependency_paths: BTreeSet<Vec<&'a str>>,
}

impl<'a> Module<'a> {
    fn parse(source: &'a str) -> Self {
        let (tokens, mut module) = (tokens(source), Self::default());
        let (mut index, mut depth) = (0, 0_usize);
        while let Some(&token) = tokens.get(index) {
            let previous = index.checked_sub(1).map_or(";", |previous| tokens[previous]);
            index += 1;
            let rest = &tokens[index..];
            match token {
                "use" if rest.first() != Some(&"<") => {
                    let length = rest.iter().take_while(|token| **token != ";").count();
                    let leaves = expand_use(&rest[..length]);
                    if !["pub", ")"].contains(&previous) {
                        module.dependency_paths.extend(leaves.iter().map(|(_, path)| path.clone()));
                    }
                    module.use_bindings.extend(leaves);
                    index += length;
                }
                "struct" | "enum" | "trait" | "type" | "fn" | "const" | "static" if depth == 0 => {
                    module.defined_items.extend(rest.first());
                }
                "{" => depth += 1,
                "}" => depth -= 1,
                _ if token.starts_with(is_identifier_character)
                    && !["::", ".", "mod", "fn"].contains(&previous)
                    && rest.first() != Some(&":") =>
                {
                    let pairs = rest.as_chunks::<2>().0.iter().take_while(|pair| pair[0] == "::");
                    let path: Vec<&str> = [token].into_iter().chain(pairs.map(|pair| pair[1])).collect();
                    // A lowercase name on its own is a variable, unless it is called.
                    if path.len() > 1 || token.starts_with(char::is_uppercase) || rest.first() == Some(&"(") {
                        module.dependency_paths.insert(path);
                    }
                }
                _ => {}
            }
        }
        module
    }
}

/// Resolves a path in a module to the module that defines it and the item's name, which is `None` if the path
/// names a module. Returns `None` for a path outside the crate.
fn resolve<'a>(
    modules: &Modules<'a>,
    from: &'a str,
    path: &[&'a str],
    reexports_left: usize,
) -> Option<(&'a str, Option<&'a str>)> {
    let Some((&name, rest)) = path.split_first() else { return Some((from, None)) };
    let module = modules.get(from)?;
    let child = modules.get_key_value(format!("{from}::{name}").as_str());
    let next = match (name, child) {
        ("crate", _) => "crate",
        ("self", _) => from,
        ("super", _) => from.rsplit_once("::")?.0,
        (_, Some((child, _))) if !rest.is_empty() => *child,
        (_, None) if module.defined_items.contains(name) => return Some((from, Some(name))),
        _ => {
            let reexports_left = reexports_left.checked_sub(1)?;
            let named = module.use_bindings.iter().filter(|(bound, _)| *bound == name);
            let globs =
                module.use_bindings.iter().filter(|(bound, target)| *bound == "*" && target[0] != name);
            let named = named.map(|(_, target)| [&target[..], rest].concat());
            let globs = globs.map(|(_, target)| [&target[..], path].concat());
            let mut targets = named.chain(globs);
            let found = targets.find_map(|target| resolve(modules, from, &target, reexports_left));
            return found.or(child.map(|(child, _)| (*child, None)));
        }
    };
    resolve(modules, next, rest, reexports_left)
}

/// Returns the imports between the files of a crate.
fn file_imports(sources: &[(String, String)]) -> Imports {
    let modules: Modules<'_> = sources.iter().map(|(name, text)| (&name[..], Module::parse(text))).collect();
    let mut imports = Imports::new();
    for (&importer, module) in &modules {
        for path in &module.dependency_paths {
            if let Some((owner, Some(name))) = resolve(&modules, importer, path, REEXPORTS_MAX)
                && owner != importer
            {
                let imported = imports.entry(importer.to_owned()).or_default();
                imported.entry(owner.to_owned()).or_default().insert(name.to_owned());
            }
        }
    }
    imports
}

fn is_descendant(module: &str, ancestor: &str) -> bool {
    module.strip_prefix(ancestor).is_some_and(|rest| rest.starts_with("::"))
}

/// Returns the imports whose importer and owner satisfy a predicate.
fn filter_imports(imports: &Imports, keep: &dyn Fn(&str, &str) -> bool) -> Imports {
    let mut imports = imports.clone();
    for (importer, imported) in &mut imports {
        imported.retain(|owner, _| keep(importer, owner));
    }
    imports
}

/// Returns the modules that `from` imports, directly or indirectly, avoiding the ancestors of `below`.
fn reachable<'a>(imports: &'a Imports, from: &'a str, below: &str) -> BTreeSet<&'a str> {
    let (mut pending, mut found) = (vec![from], BTreeSet::new());
    while let Some(module) = pending.pop() {
        for next in imports.get(module).into_iter().flat_map(BTreeMap::keys) {
            if !is_descendant(below, next) && found.insert(next.as_str()) {
                pending.push(next);
            }
        }
    }
    found
}

/// Describes the cycles between files, except those that stay within one module and its descendants.
fn file_cycles(imports: &Imports) -> Vec<String> {
    let mut found = cycles(&filter_imports(imports, &|importer, owner| !is_descendant(importer, owner)));
    // The remaining cycles contain an import from an ancestor. They count if they leave that ancestor's subtree.
    let upward = imports
        .iter()
        .flat_map(|(importer, imported)| imported.keys().filter(move |owner| is_descendant(importer, owner)));
    for parent in upward.collect::<BTreeSet<_>>() {
        let is_inside = |module: &str| module == parent.as_str() || is_descendant(module, parent);
        let mut outside = reachable(imports, parent, parent);
        outside.retain(|module| !is_inside(module));
        let reenters =
            |module: &&str| imports.get(*module).is_some_and(|to| to.keys().any(|to| is_inside(to)));
        for other in outside.into_iter().filter(reenters) {
            if reachable(imports, other, parent).contains(parent.as_str()) {
                let imports = filter_imports(imports, &|_, owner| !is_descendant(parent, owner));
                let (there, back) = (
                    shortest_import_path(&imports, parent, other),
                    shortest_import_path(&imports, other, parent),
                );
                found.push(format!("import cycle {:?}, then {:?}", there.unwrap(), back.unwrap()));
            }
        }
    }
    found
}

/// Reduces the imports between files to those between top-level modules, each with the importing files.
fn top_level_imports(imports: &Imports) -> Imports {
    let top_level = |module: &str| module.split("::").nth(1).map(str::to_owned);
    let mut reduced = Imports::new();
    for (file, imported) in imports {
        let Some(importer) = top_level(file) else { continue };
        for owner in imported.keys().filter_map(|owner| top_level(owner)).filter(|owner| *owner != importer) {
            reduced.entry(importer.clone()).or_default().entry(owner).or_default().insert(file.clone());
        }
    }
    reduced
}

/// Returns the shortest import path from one module to another, or back to itself.
fn shortest_import_path(imports: &Imports, from: &str, to: &str) -> Option<Vec<String>> {
    let mut paths = VecDeque::from([vec![from.to_owned()]]);
    let mut seen = BTreeSet::new();
    while let Some(path) = paths.pop_front() {
        for next in path.last().and_then(|last| imports.get(last)).into_iter().flat_map(BTreeMap::keys) {
            let longer: Vec<String> = path.iter().chain([next]).cloned().collect();
            if next == to {
                return Some(longer);
            }
            if seen.insert(next) {
                paths.push_back(longer);
            }
        }
    }
    None
}

/// Describes the shortest cycle through each module that is part of one.
fn cycles(imports: &Imports) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let cycles = imports.keys().filter_map(|module| shortest_import_path(imports, module, module));
    cycles
        .filter(|cycle| seen.insert(cycle.iter().cloned().collect::<BTreeSet<_>>()))
        .map(|cycle| {
            let steps =
                cycle.windows(2).map(|pair| format!(" -> {} {:?}", pair[1], imports[&pair[0]][&pair[1]]));
            format!("import cycle {}{}", cycle[0], steps.collect::<String>())
        })
        .collect()
}

#[test]
fn imports_are_acyclic_and_layered() {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let (mut names, mut violations) = (Vec::new(), Vec::new());
    collect_crates(workspace, workspace, &mut names).unwrap();
    for name in &names {
        let imports = file_imports(&read_sources(&workspace.join(name).join("src")).unwrap());
        let top_level = top_level_imports(&imports);
        let found = file_cycles(&imports).into_iter().chain(cycles(&top_level));
        violations.extend(found.map(|cycle| format!("{name}: {cycle}")));
    }
    assert!(names.len() > 30, "{names:?}");
    assert!(violations.is_empty(), "{}", violations.join("\n"));
}

fn imports_of(sources: &[(&str, &str)]) -> Imports {
    let sources = sources.iter().map(|(module, text)| ((*module).to_owned(), (*text).to_owned()));
    file_imports(&sources.collect::<Vec<_>>())
}

#[test]
fn cycles_are_detected_through_every_path_syntax() {
    let count = |text: &str| {
        let sources = [
            ("crate", "pub use a::b::B as Alias;"),
            ("crate::a", "pub use b::*;"),
            ("crate::a::b", "use super::c::C; pub struct B;"),
            ("crate::a::c", &format!("pub struct C; {text}")),
        ];
        file_cycles(&imports_of(&sources)).len()
    };
    for text in [
        "use crate::a::b::B;",
        "use crate::{a::{b::{self}}}; fn f() { b::B::new() }",
        "use super::b::B as _;",
        "use super::*; fn f(b: B) {}",
        "use crate::Alias;",
        "fn f() { let quote = '\"'; super::super::a::B::new() }",
    ] {
        assert_eq!(count(text), 1, "{text}");
    }
    for text in [
        "// crate::a::B",
        "const TEXT: &str = \"crate::a::B\";",
        "pub use super::b::B;",
        "\n#[cfg(test)]\nmod tests {\n use crate::a::B; }",
    ] {
        assert_eq!(count(text), 0, "{text}");
    }
}

#[test]
fn a_child_may_import_its_parent_but_not_through_another_file() {
    let count = |child: &str| {
        let (parent, other) = ("pub struct A; fn f() { b::g() }", "use crate::a::A; pub struct C;");
        file_cycles(&imports_of(&[
            ("crate", ""),
            ("crate::a", parent),
            ("crate::a::b", child),
            ("crate::c", other),
        ]))
        .len()
    };
    assert_eq!(count("use super::A; impl A {} fn g() {}"), 0);
    assert_eq!(count("use crate::c::C; fn g() {}"), 1);
}

#[test]
fn a_cycle_that_is_closed_by_an_import_from_a_parent_is_detected() {
    let sources = [
        ("crate", ""),
        ("crate::a", "use crate::c::C; pub struct A;"),
        ("crate::a::b", "use super::A; pub struct B;"),
        ("crate::c", "use crate::a::b::B; pub struct C;"),
    ];
    assert_eq!(file_cycles(&imports_of(&sources)).len(), 1);
}
