//! Finds the module that defines the item behind a path. It follows imports and re-exports within one crate.

use crate::mentions::Mentions;
use crate::modules::{Crate, Module};
use crate::tokens;
use proc_macro2::TokenTree;
use std::collections::{BTreeMap, BTreeSet};
use syn::Item;

/// The modules of a crate by their paths, without test code.
pub struct Names<'c>(BTreeMap<&'c [String], Scope<'c>>);

pub struct Scope<'c> {
    pub module: &'c Module,
    pub mentions: Mentions,
    defined: BTreeSet<String>,
}

enum Target<'c> {
    Module(&'c [String]),
    Item(&'c Module, String),
    /// It belongs to another crate.
    Foreign,
}

/// A name that is looked up in a module.
#[derive(Clone, Copy, PartialEq)]
struct Question<'a> {
    module: &'a [String],
    name: &'a str,
    /// More names follow. A function and a module can have the same name, and then the module is meant.
    is_prefix: bool,
}

impl<'c> Names<'c> {
    pub fn of(code: &'c Crate) -> Self {
        let scope = |module: &'c Module| {
            let defined = module.code.iter().flat_map(defined_by).collect();
            (&module.path[..], Scope { module, mentions: Mentions::of(&module.code), defined })
        };
        Self(code.modules.iter().map(scope).collect())
    }

    pub fn scopes(&self) -> impl Iterator<Item = &Scope<'c>> {
        self.0.values()
    }

    /// The module that defines an item, and its name there. `None` for a module, and for all that this crate does not define.
    pub fn definition(&self, from: &'c Module, path: &[String]) -> Option<(&'c Module, String)> {
        match self.follow(&from.path, path, false, &[]) {
            Target::Item(module, name) => Some((module, name)),
            Target::Module(_) | Target::Foreign => None,
        }
    }

    fn follow(
        &self,
        mut module: &'c [String],
        path: &[String],
        is_prefix: bool,
        open: &[Question<'_>],
    ) -> Target<'c> {
        for (at, name) in path.iter().enumerate() {
            let is_prefix = is_prefix || at + 1 < path.len();
            module = match name.as_str() {
                "crate" => &[],
                "self" => module,
                "super" => &module[..module.len().saturating_sub(1)],
                name => match self.look_up(Question { module, name, is_prefix }, open) {
                    Some(Target::Module(inner)) => inner,
                    Some(target) => return target,
                    None if at == 0 => return Target::Foreign,
                    // The code compiles, so a macro has made the item.
                    None => return Target::Item(self.origin_of_unknown(module, name), name.to_owned()),
                },
            };
        }
        Target::Module(module)
    }

    /// An exported macro is named as if the root defined it.
    fn origin_of_unknown(&self, module: &[String], name: &str) -> &'c Module {
        let is_it =
            |item: &Item| matches!(item, Item::Macro(it) if it.ident.as_ref().is_some_and(|it| it == name));
        let of_macro = self.scopes().find(|scope| module.is_empty() && scope.module.code.iter().any(is_it));
        of_macro.unwrap_or(&self.0[module]).module
    }

    /// `open` has the questions that wait for this one. Modules that import `*` from each other would ask them forever.
    fn look_up(&self, question: Question<'_>, open: &[Question<'_>]) -> Option<Target<'c>> {
        if open.contains(&question) {
            return None;
        }
        let open = &[open, &[question]].concat();
        let Question { module, name, is_prefix } = question;
        let Scope { module, mentions, defined } = &self.0[module];
        let inner = || {
            let scope = self.0.get(&[&module.path[..], &[name.to_owned()]].concat()[..])?;
            Some(Target::Module(&scope.module.path))
        };
        let own = || defined.contains(name).then(|| Target::Item(module, name.to_owned()));
        let imported = || {
            let import = mentions.imports.iter().find(|it| it.name.as_deref() == Some(name))?;
            Some(self.follow(&module.path, &import.path, is_prefix, open))
        };
        let named = if is_prefix {
            inner().or_else(imported).or_else(own)
        } else {
            own().or_else(imported).or_else(inner)
        };
        named.or_else(|| {
            let mut stars = mentions.imports.iter().filter(|import| import.name.is_none());
            stars.find_map(|star| match self.follow(&module.path, &star.path, true, open) {
                Target::Module(module) => self.look_up(Question { module, ..question }, open),
                Target::Item(..) | Target::Foreign => None,
            })
        })
    }
}

fn defined_by(item: &Item) -> Vec<String> {
    let name = match item {
        Item::Const(item) => &item.ident,
        Item::Enum(item) => &item.ident,
        Item::Fn(item) => &item.sig.ident,
        Item::Static(item) => &item.ident,
        Item::Struct(item) => &item.ident,
        Item::Trait(item) => &item.ident,
        Item::Type(item) => &item.ident,
        Item::Macro(syn::ItemMacro { ident: Some(name), .. }) => name,
        Item::Macro(call) => return types_in(&call.mac),
        _ => return Vec::new(),
    };
    vec![name.to_string()]
}

/// The types that are declared in the arguments of a macro.
fn types_in(call: &syn::Macro) -> Vec<String> {
    let mut names = Vec::new();
    tokens::walk(call.tokens.clone(), &mut |_, here| {
        if let [TokenTree::Ident(kind), TokenTree::Ident(name), ..] = here
            && (kind == "struct" || kind == "enum")
        {
            names.push(name.to_string());
        }
    });
    names
}
