//! Generates the tables of `docs/json.md` from the messages, with the comments in `proto/`.

use crate::generated;
use arbiter_proto::json::{Field, OBJECTS, Object};

const PAGE: &str = "docs/json.md";

fn named(name: &str) -> Option<&'static Object> {
    OBJECTS.iter().find(|object| object.name == name)
}

fn heading(object: &Object) -> String {
    if object.kind.is_empty() { object.name.to_owned() } else { format!("Document `{}`", object.kind) }
}

/// The sections for some objects, and fields without a description.
fn sections(objects: &[&Object]) -> (String, Vec<String>) {
    let (mut text, mut findings) = (String::new(), Vec::new());
    for object in objects {
        text += &format!("\n### {}\n\n", heading(object));
        if !object.text.is_empty() {
            text += &format!("{}\n\n", object.text);
        }
        let is_enum = object.fields.iter().all(|field| field.of.is_empty());
        text += if is_enum {
            "| word | meaning |\n|---|---|\n"
        } else {
            "| field | type | meaning |\n|---|---|---|\n"
        };
        for field in object.fields {
            // The fields of a flat object stand here themselves.
            let flat = named(field.of)
                .filter(|_| field.flat)
                .map_or(std::slice::from_ref(field), |part| part.fields);
            for field in flat {
                let meaning = meaning(field);
                if meaning.is_empty() {
                    findings.push(format!("proto/: {}.{} has no comment", object.name, field.name));
                }
                let kind = if is_enum { String::new() } else { format!(" {} |", kind(field)) };
                text += &format!("| `{}` |{kind} {} |\n", field.name, meaning.replace('|', "\\|"));
            }
        }
    }
    (text, findings)
}

/// The comment of the field, or that of its type.
fn meaning(field: &Field) -> &'static str {
    if field.text.is_empty() { named(field.of).map_or("", |object| object.text) } else { field.text }
}

fn kind(field: &Field) -> String {
    let of = match named(field.of) {
        None => field.of.to_owned(),
        Some(Object { name, kind: "", .. }) => format!("[{name}](#{})", name.to_lowercase()),
        Some(Object { kind, .. }) => format!("[document `{kind}`](#document-{kind})"),
    };
    format!("{}{of}{}", if field.list { "list of " } else { "" }, if field.null { " or null" } else { "" })
}

#[test]
fn the_page_says_what_the_messages_have() {
    let (mut documents, parts): (Vec<&Object>, Vec<&Object>) =
        OBJECTS.iter().partition(|object| !object.kind.is_empty());
    documents.sort_by_key(|object| object.kind);
    let ((documents, mut all), (parts, findings)) = (sections(&documents), sections(&parts));
    all.extend(findings);
    generated::check_part(PAGE, &format!("{documents}\n## Objects\n{parts}"));
    crate::expect_none("JSON", &all);
}

#[test]
fn a_field_without_a_comment_is_found_and_a_type_can_speak_for_it() {
    let field = |name, of, text| Field { name, of, list: true, null: true, flat: false, text };
    let fields =
        &*Box::leak(Box::new([field("a", "string", ""), field("b", "Verdict", ""), field("c", "any", "C.")]));
    let (text, findings) = sections(&[&Object { name: "New", kind: "", text: "It.", fields }]);
    assert_eq!(findings, ["proto/: New.a has no comment"]);
    assert!(text.starts_with("\n### New\n\nIt.\n\n| field | type | meaning |\n"), "{text}");
    assert!(text.ends_with("| `c` | list of any or null | C. |\n"), "{text}");
}
