//! The JSON of `arbiterctl`: gives the messages in it their attributes for serde, and describes them for the pages. The options in
//! `json.proto` say what differs from the messages.

use protox::prost_reflect::{
    DescriptorPool, DynamicMessage, EnumDescriptor, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor,
    Value,
};
use std::collections::BTreeMap;
use tonic_prost_build::Builder;

/// `arbiterctl` also reads this document.
const READ: &str = "arbiter.v1.Backup";

const WRITES: &str = "#[derive(::serde::Serialize)]";
const READS: &str = "#[derive(::serde::Deserialize)]";

/// Adds the attributes, and returns the items for `src/json.rs`.
pub fn generate(pool: &DescriptorPool, mut builder: Builder) -> Result<(Builder, String), String> {
    let (mut objects, mut documents) = (BTreeMap::new(), String::new());
    let roots: Vec<_> = pool.all_messages().filter(|message| !kind_of(message).is_empty()).collect();
    let read: Vec<_> = pool.get_message_by_name(READ).into_iter().collect();
    for message in reached(read) {
        builder = builder.type_attribute(format!(".{}", message.full_name()), READS);
    }
    for message in reached(roots) {
        builder = builder.type_attribute(format!(".{}", message.full_name()), WRITES);
        let mut fields = String::new();
        // `fields` would give them in the order of their numbers.
        for field in
            message.descriptor_proto().field.iter().flat_map(|field| message.get_field_by_name(field.name()))
        {
            let path = format!(".{}", field.full_name());
            if is(&field, "hidden") {
                builder = builder.field_attribute(path, "#[serde(skip)]");
                continue;
            }
            let (attributes, row) = shown(&field)?;
            fields += &row;
            builder = builder.field_attribute(path, attributes);
            if let Kind::Enum(words) = field.kind() {
                objects.insert(words.name().to_owned(), enumeration(&words));
            }
        }
        let (name, kind) = (message.name(), kind_of(&message));
        if !kind.is_empty() {
            documents +=
                &format!("impl Document for v1::{name} {{ const KIND: &'static str = {kind:?}; }}\n");
        }
        let text = comment(&message.parent_file(), message.path());
        objects.insert(name.to_owned(), object(name, &kind, &text, &fields));
    }
    for words in pool.all_enums().filter(|words| objects.contains_key(words.name())) {
        let attribute = format!("{WRITES} #[serde(rename_all = \"kebab-case\")]");
        builder = builder.type_attribute(format!(".{}", words.full_name()), attribute);
    }
    let objects: String = objects.into_values().collect();
    Ok((builder, format!("pub const OBJECTS: &[Object] = &[{objects}];\n{documents}")))
}

/// These messages, and all that are shown in them.
fn reached(mut all: Vec<MessageDescriptor>) -> Vec<MessageDescriptor> {
    let mut next = 0;
    while let Some(message) = all.get(next).cloned() {
        for field in message.fields().filter(|field| !is(field, "hidden")) {
            if let Kind::Message(part) = field.kind()
                && !all.contains(&part)
            {
                all.push(part);
            }
        }
        next += 1;
    }
    all
}

/// The attributes of a field, and its description.
fn shown(field: &FieldDescriptor) -> Result<(String, String), String> {
    let optional = field.field_descriptor_proto().proto3_optional();
    let (or_null, parsed, flat) = (is(field, "or_null"), is(field, "parsed"), is(field, "flat"));
    let (of, how) = match field.kind() {
        _ if parsed => ("any".to_owned(), "with = \"crate::json::parsed\", default".to_owned()),
        Kind::Message(part) if flat => (part.name().to_owned(), "flatten".to_owned()),
        Kind::Message(part) if field.is_list() || optional => (part.name().to_owned(), String::new()),
        Kind::Message(part) => (part.name().to_owned(), "with = \"crate::json::always\"".to_owned()),
        Kind::Enum(words) => (
            words.name().to_owned(),
            format!("serialize_with = \"crate::json::word::<{}, _>\"", words.name()),
        ),
        kind => {
            let of = match kind {
                Kind::String => "string",
                Kind::Bool => "boolean",
                Kind::Uint32 | Kind::Uint64 => "integer",
                other => return Err(format!("{}: JSON has no {other:?}", field.full_name())),
            };
            let how = if or_null { "with = \"crate::json::or_null\", default" } else { "" };
            (of.to_owned(), how.to_owned())
        }
    };
    let key = text(&field.options(), field.parent_pool(), "key");
    let name = if key.is_empty() { field.name().to_owned() } else { key };
    let attributes = format!("#[serde(rename = {name:?}, {how})]");
    let (list, null) = (field.is_list(), or_null || parsed || optional);
    let meaning = comment(&field.parent_message().parent_file(), field.path());
    let row = format!(
        "Field {{ name: {name:?}, of: {of:?}, list: {list}, null: {null}, flat: {flat}, text: {meaning:?} }},"
    );
    Ok((attributes, row))
}

fn enumeration(words: &EnumDescriptor) -> String {
    let file = words.parent_file();
    // The names of its values begin with its own name.
    let own = words.name().chars().filter(char::is_ascii_uppercase).count();
    let rows = words.values().map(|value| {
        let name = value.name().to_lowercase().split('_').skip(own).collect::<Vec<_>>().join("-");
        let text = comment(&file, value.path());
        format!(
            "Field {{ name: {name:?}, of: \"\", list: false, null: false, flat: false, text: {text:?} }},"
        )
    });
    object(words.name(), "", &comment(&file, words.path()), &rows.collect::<String>())
}

fn object(name: &str, kind: &str, text: &str, fields: &str) -> String {
    format!("Object {{ name: {name:?}, kind: {kind:?}, text: {text:?}, fields: &[{fields}] }},\n")
}

/// The comment above an item, in one line.
fn comment(file: &FileDescriptor, path: &[i32]) -> String {
    let places = file.file_descriptor_proto().source_code_info.iter().flat_map(|info| &info.location);
    let lines = places.filter(|place| place.path == path).flat_map(|place| place.leading_comments().lines());
    lines.map(str::trim).collect::<Vec<_>>().join(" ")
}

fn kind_of(message: &MessageDescriptor) -> String {
    text(&message.options(), message.parent_pool(), "document")
}

fn is(field: &FieldDescriptor, option: &str) -> bool {
    value(&field.options(), field.parent_pool(), option).and_then(|value| value.as_bool()) == Some(true)
}

fn text(options: &DynamicMessage, pool: &DescriptorPool, option: &str) -> String {
    value(options, pool, option).and_then(|value| value.as_str().map(str::to_owned)).unwrap_or_default()
}

/// The value of an option of `json.proto`.
fn value(options: &DynamicMessage, pool: &DescriptorPool, option: &str) -> Option<Value> {
    let option = pool.get_extension_by_name(&format!("arbiter.v1.{option}"))?;
    Some(options.get_extension(&option).into_owned())
}
