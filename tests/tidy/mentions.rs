//! The paths that a piece of code names, such as `plan::choose` or `Code::Drift`.

use crate::tokens;
use proc_macro2::{TokenStream, TokenTree};
use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{
    Expr, ExprCall, ExprLit, ExprPath, Item, ItemUse, Lit, LitStr, Macro, MetaList, UseTree, Visibility,
};

/// A path outside of a `use`.
pub struct Mention {
    pub path: Vec<String>,
    pub line: usize,
    /// The first argument, if this is a call that begins with a string.
    pub argument: Option<String>,
}

/// One name that a `use` brings in.
pub struct Import {
    /// `None` for `*`.
    pub name: Option<String>,
    pub path: Vec<String>,
    /// It has `pub` in any form.
    pub is_export: bool,
}

#[derive(Default)]
pub struct Mentions {
    /// Without single words in lower case that are not called: most of them are variables.
    pub paths: Vec<Mention>,
    pub imports: Vec<Import>,
}

impl Mentions {
    pub fn of(items: &[Item]) -> Self {
        let mut all = Self::default();
        items.iter().for_each(|item| all.visit_item(item));
        all
    }

    fn add(&mut self, path: &syn::Path, argument: Option<String>) {
        let names = path.segments.iter().map(|segment| segment.ident.to_string()).collect();
        self.paths.push(Mention { path: names, line: path.span().start().line, argument });
        visit::visit_path(self, path);
    }

    fn add_imports(&mut self, tree: &UseTree, mut path: Vec<String>, is_export: bool) {
        let name = match tree {
            UseTree::Path(first) => {
                path.push(first.ident.to_string());
                return self.add_imports(&first.tree, path, is_export);
            }
            UseTree::Group(group) => {
                return group.items.iter().for_each(|tree| self.add_imports(tree, path.clone(), is_export));
            }
            UseTree::Name(last) => {
                path.push(last.ident.to_string());
                path.iter().rfind(|name| *name != "self").cloned()
            }
            UseTree::Rename(last) => {
                path.push(last.ident.to_string());
                Some(last.rename.to_string())
            }
            UseTree::Glob(_) => None,
        };
        self.imports.push(Import { name, path, is_export });
    }

    /// The arguments of macros and attributes have no syntax tree.
    fn add_tokens(&mut self, stream: TokenStream) {
        tokens::walk(stream, &mut |before, here| {
            let (path, behind) = tokens::path(here);
            let arguments = behind.first().and_then(tokens::arguments);
            let is_variable = matches!(&path[..], [word] if may_be_variable(word)) && arguments.is_none();
            if !path.is_empty() && !is_variable && may_precede_path(before) {
                let first = arguments.and_then(|arguments| arguments.into_iter().next());
                let argument =
                    first.and_then(|first| syn::parse2::<LitStr>(first.into()).ok()).map(|it| it.value());
                self.paths.push(Mention { path, line: tokens::line(&here[0]), argument });
            }
        });
    }
}

fn may_be_variable(word: &str) -> bool {
    !word.starts_with(char::is_uppercase)
}

/// Not if the next name is a field, a method, or the rest of a path.
fn may_precede_path(before: &[TokenTree]) -> bool {
    let [.., first, second] = before else { return true };
    let is_member = tokens::is_sign(second, '.') && !tokens::is_sign(first, '.');
    !is_member && !tokens::is_separator(first, second)
}

impl Visit<'_> for Mentions {
    fn visit_item_use(&mut self, item: &ItemUse) {
        self.add_imports(&item.tree, Vec::new(), !matches!(item.vis, Visibility::Inherited));
    }

    fn visit_path(&mut self, path: &syn::Path) {
        if !path.get_ident().is_some_and(|word| may_be_variable(&word.to_string())) {
            self.add(path, None);
        }
    }

    fn visit_expr_call(&mut self, call: &ExprCall) {
        let Expr::Path(ExprPath { path, qself: None, .. }) = &*call.func else {
            return visit::visit_expr_call(self, call);
        };
        let argument = match call.args.first() {
            Some(Expr::Lit(ExprLit { lit: Lit::Str(text), .. })) => Some(text.value()),
            _ => None,
        };
        self.add(path, argument);
        call.args.iter().for_each(|argument| self.visit_expr(argument));
    }

    fn visit_macro(&mut self, call: &Macro) {
        self.add(&call.path, None);
        self.add_tokens(call.tokens.clone());
    }

    fn visit_meta_list(&mut self, list: &MetaList) {
        self.add_tokens(list.tokens.clone());
    }
}
