//! Searches the tokens of Rust code. Unlike a syntax tree, they include the arguments of macros. Comments and strings never match.

use proc_macro2::{Delimiter, Spacing, TokenStream, TokenTree};

pub fn of(text: &str) -> TokenStream {
    text.parse().expect("code that compiles consists of tokens")
}

/// Visits each token, also within brackets. `visit` gets the tokens before it in the same brackets, and those from it on.
pub fn walk(stream: TokenStream, visit: &mut impl FnMut(&[TokenTree], &[TokenTree])) {
    let tokens: Vec<_> = stream.into_iter().collect();
    for (at, token) in tokens.iter().enumerate() {
        visit(&tokens[..at], &tokens[at..]);
        if let TokenTree::Group(group) = token {
            walk(group.stream(), visit);
        }
    }
}

pub fn line(token: &TokenTree) -> usize {
    token.span().start().line
}

pub fn is_sign(token: &TokenTree, sign: char) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == sign)
}

/// Whether two tokens are `::`.
pub fn is_separator(first: &TokenTree, second: &TokenTree) -> bool {
    let is_joint = matches!(first, TokenTree::Punct(punct) if punct.spacing() == Spacing::Joint);
    is_joint && is_sign(first, ':') && is_sign(second, ':')
}

/// What stands in the parentheses, if the token is a pair of them.
pub fn arguments(token: &TokenTree) -> Option<TokenStream> {
    match token {
        TokenTree::Group(group) if group.delimiter() == Delimiter::Parenthesis => Some(group.stream()),
        _ => None,
    }
}

/// The names in the path with which the tokens begin, and the tokens behind it.
pub fn path(tokens: &[TokenTree]) -> (Vec<String>, &[TokenTree]) {
    let [TokenTree::Ident(name), rest @ ..] = tokens else { return (Vec::new(), tokens) };
    let (mut names, mut rest) = (vec![name.to_string()], rest);
    while let [first, second, TokenTree::Ident(name), behind @ ..] = rest
        && is_separator(first, second)
    {
        names.push(name.to_string());
        rest = behind;
    }
    (names, rest)
}
