//! Reads the modules of each crate, by following the `mod` declarations from its root. Other files are not compiled, so they don't count.

use crate::repository;
use proc_macro2::TokenTree;
use std::io;
use std::path::{Path, PathBuf};
use syn::{Attribute, Expr, ExprLit, ImplItem, Item, ItemMod, Lit};

/// A library, a program, a build script or a test program.
pub struct Crate {
    /// The root is the first.
    pub modules: Vec<Module>,
}

pub struct Module {
    /// The names that lead to it from the root.
    pub path: Vec<String>,
    /// From the top of the repository. A module in braces has the file of its parent.
    pub file: PathBuf,
    /// Without inner modules and test code.
    pub code: Vec<Item>,
    /// The items that are compiled only for tests.
    pub test_code: Vec<Item>,
}

pub fn of_workspace() -> Vec<Crate> {
    let (metadata, top) = (repository::metadata(), repository::top());
    let read = |file: &Path| std::fs::read_to_string(top.join(file));
    let mut crates = Vec::new();
    for package in repository::packages(&metadata, true) {
        for target in package["targets"].as_array().expect("a package has targets") {
            let is_test =
                target["kind"].as_array().is_some_and(|kinds| kinds.iter().any(|kind| kind == "test"));
            let root = Path::new(repository::field(target, "src_path"));
            crates.push(Crate::read(root.strip_prefix(&top).unwrap_or(root), is_test, &read));
        }
    }
    crates
}

type Read<'a> = &'a dyn Fn(&Path) -> io::Result<String>;

/// Where a module is.
struct Place {
    path: Vec<String>,
    file: PathBuf,
    /// The directory for the files of its inner modules.
    folder: PathBuf,
    in_test: bool,
}

impl Crate {
    /// A crate of these files, each with its name and text. The first one is the root.
    pub fn sample(files: &[(&str, &str)]) -> Self {
        let read = |file: &Path| {
            let found = files.iter().find(|(name, _)| Path::new(name) == file);
            found.map(|(_, text)| (*text).to_owned()).ok_or(io::ErrorKind::NotFound.into())
        };
        Self::read(Path::new(files[0].0), false, &read)
    }

    fn read(root: &Path, in_test: bool, read: Read<'_>) -> Self {
        let mut all = Self { modules: Vec::new() };
        let place = Place { path: Vec::new(), file: root.to_owned(), folder: folder_of(root), in_test };
        all.add(&place, items_of(root, read), read);
        all
    }

    fn add(&mut self, place: &Place, items: Vec<Item>, read: Read<'_>) {
        let (mut code, mut test_code, mut inner) = (Vec::new(), Vec::new(), Vec::new());
        for item in items {
            match item {
                Item::Mod(module) => inner.push(module),
                item if place.in_test || is_for_tests(attributes(&item)) => test_code.push(item),
                Item::Impl(mut block) => {
                    let is_test =
                        |item: &ImplItem| matches!(item, ImplItem::Fn(it) if is_for_tests(&it.attrs));
                    let (tests, others) = std::mem::take(&mut block.items).into_iter().partition(is_test);
                    test_code
                        .push(Item::Impl(syn::ItemImpl { items: tests, ..syn::parse_quote!(impl Self {}) }));
                    code.push(Item::Impl(syn::ItemImpl { items: others, ..block }));
                }
                item => code.push(item),
            }
        }
        self.modules.push(Module { path: place.path.clone(), file: place.file.clone(), code, test_code });
        for module in inner {
            let place = place.of_inner(&module, read);
            let items = module.content.map_or_else(|| items_of(&place.file, read), |(_, items)| items);
            self.add(&place, items, read);
        }
    }
}

impl Place {
    fn of_inner(&self, module: &ItemMod, read: Read<'_>) -> Self {
        let name = module.ident.to_string();
        let mut folder = self.folder.join(&name);
        let file = if module.content.is_some() {
            self.file.clone()
        } else if let Some(path) = module.attrs.iter().find_map(path_in) {
            let file = beside(&self.file, &path);
            folder = folder_of(&file);
            file
        } else if read(&folder.join("mod.rs")).is_ok() {
            folder.join("mod.rs")
        } else {
            folder.with_extension("rs")
        };
        let in_test = self.in_test || is_for_tests(&module.attrs);
        Self { path: [&self.path[..], &[name]].concat(), file, folder, in_test }
    }
}

fn items_of(file: &Path, read: Read<'_>) -> Vec<Item> {
    let name = file.display();
    let text = read(file).unwrap_or_else(|error| panic!("{name} is a module, but can't be read: {error}"));
    syn::parse_file(&text)
        .unwrap_or_else(|error| panic!("{name}:{}: {error}", error.span().start().line))
        .items
}

fn folder_of(file: &Path) -> PathBuf {
    file.parent().expect("a file has a directory").to_owned()
}

/// Follows a relative path. The result has no `..`, so that each file has one name.
fn beside(file: &Path, path: &str) -> PathBuf {
    path.split('/')
        .fold(folder_of(file), |at, part| if part == ".." { folder_of(&at) } else { at.join(part) })
}

/// The file in `#[path = "…"]`.
fn path_in(attribute: &Attribute) -> Option<String> {
    match &attribute.meta.require_name_value().ok()?.value {
        Expr::Lit(ExprLit { lit: Lit::Str(path), .. }) if attribute.path().is_ident("path") => {
            Some(path.value())
        }
        _ => None,
    }
}

/// `cfg(test)`, alone or with further conditions. Not `cfg(any(test, …))`, which is also compiled without tests.
fn is_for_tests(attributes: &[Attribute]) -> bool {
    let is_test = |token: &TokenTree| matches!(token, TokenTree::Ident(name) if name == "test");
    let lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    lists.filter(|list| list.path.is_ident("cfg")).any(
        |list| match &Vec::from_iter(list.tokens.clone())[..] {
            [only] => is_test(only),
            [TokenTree::Ident(all), TokenTree::Group(of)] if all == "all" => {
                of.stream().into_iter().any(|it| is_test(&it))
            }
            _ => false,
        },
    )
}

fn attributes(item: &Item) -> &[Attribute] {
    match item {
        Item::Const(item) => &item.attrs,
        Item::Enum(item) => &item.attrs,
        Item::Fn(item) => &item.attrs,
        Item::Impl(item) => &item.attrs,
        Item::Macro(item) => &item.attrs,
        Item::Static(item) => &item.attrs,
        Item::Struct(item) => &item.attrs,
        Item::Trait(item) => &item.attrs,
        Item::Type(item) => &item.attrs,
        Item::Use(item) => &item.attrs,
        _ => &[],
    }
}

#[test]
fn modules_are_found_with_their_files_and_their_attributes() {
    let root = r#"
        pub(crate) mod a;
        #[cfg(all(test, unix))]
        mod b;
        mod c { mod d; }
        #[path = "../e.rs"] mod f;
        // mod g;
    "#;
    let others = ["x/a/mod.rs", "x/b.rs", "x/c/d.rs", "e.rs"].map(|file| (file, "fn f() {}"));
    let sample = Crate::sample(&[&[("x/lib.rs", root)], &others[..]].concat());
    let shown = |it: &Module| format!("{} {} {}", it.path.join("::"), it.file.display(), it.test_code.len());
    let seen: Vec<_> = sample.modules[1..].iter().map(shown).collect();
    assert_eq!(seen, ["a x/a/mod.rs 0", "b x/b.rs 1", "c x/lib.rs 0", "c::d x/c/d.rs 0", "f e.rs 0"]);
}
