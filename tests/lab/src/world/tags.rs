//! EC2's limits for the tags that a call sets.

use super::{Refusal, World};
use std::collections::BTreeMap;

/// The most tags of one resource. AWS's own tags don't count.
const TAGS_MAX: usize = 50;
const KEY_CHARS_MAX: usize = 128;
const VALUE_CHARS_MAX: usize = 256;

/// The keys of AWS's own tags begin like this.
const RESERVED: &str = "aws:";

impl World {
    /// Adds the tags to each of these route tables, or overwrites their values. Changes all tables or none.
    pub fn create_tags(&mut self, tables: &[String], tags: &BTreeMap<String, String>) -> Result<(), Refusal> {
        tags.iter().try_for_each(|(key, value)| check(key, value))?;

        for id in tables {
            let present = &self.table(id)?.tags;
            let own = present.keys().filter(|key| !key.starts_with(RESERVED)).count();
            let new = tags.keys().filter(|key| !present.contains_key(*key)).count();
            if own + new > TAGS_MAX {
                let message = "The maximum number of Tags for a resource has been reached.";
                return Err(Refusal::new("TagLimitExceeded", 400, message));
            }
        }

        for table in self.tables.values_mut().filter(|table| tables.contains(&table.id)) {
            table.tags.extend(tags.clone());
        }
        Ok(())
    }
}

fn check(key: &str, value: &str) -> Result<(), Refusal> {
    let problem = if key.is_empty() {
        "Tag key cannot be empty".to_owned()
    } else if key.to_ascii_lowercase().starts_with(RESERVED) {
        format!("Tag keys starting with '{RESERVED}' are reserved for internal use")
    } else if key.chars().count() > KEY_CHARS_MAX {
        format!("Tag key exceeds the maximum length of {KEY_CHARS_MAX} characters")
    } else if value.chars().count() > VALUE_CHARS_MAX {
        format!("Tag value exceeds the maximum length of {VALUE_CHARS_MAX} characters")
    } else {
        return Ok(());
    };
    Err(Refusal::invalid_value(problem))
}
