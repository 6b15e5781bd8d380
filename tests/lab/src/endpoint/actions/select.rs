//! The common part of all describes: ids, filters and pages.

use crate::endpoint::args::{Args, Page};
use crate::endpoint::filter::{Facts, Filter};
use crate::world::{IdKind, Refusal, World};

/// The items that a describe requests.
#[derive(Debug)]
pub(in crate::endpoint) struct Query {
    kind: IdKind,
    ids: Vec<String>,
    filters: Vec<Filter>,
    page: Page,
}

/// How a describe reads its query.
pub(super) struct Form<'a> {
    pub kind: IdKind,
    /// The parameter with the list of ids.
    pub ids: &'a str,
    /// The supported filters.
    pub filters: &'a [&'a str],
    /// The maximum number of items per page, even if the caller did not request pages.
    pub most: usize,
    /// EC2's name for the list of ids, if it can't be combined with `MaxResults`.
    pub ids_exclude_pages: Option<&'a str>,
}

impl Query {
    pub(super) fn read(args: &mut Args, form: &Form<'_>) -> Result<Self, Refusal> {
        let ids = args.ids(form.ids, form.kind)?;
        let filters = args.filters(form.filters)?;
        let page = args.page(form.most)?;
        if let Some(set) = form.ids_exclude_pages
            && page.asked
            && !ids.is_empty()
        {
            return Err(Refusal::invalid_combination(format!(
                "The parameter {set} cannot be used with the parameter maxResults"
            )));
        }
        Ok(Self { kind: form.kind, ids, filters, page })
    }

    pub(super) fn is_filtered(&self) -> bool {
        !self.ids.is_empty() || !self.filters.is_empty() || self.page.asked
    }

    /// Whether a disruption of this zone fails the describe: it names something there, or no id at all.
    pub(super) fn needs_zone(&self, zone: &str, world: &World) -> bool {
        self.ids.is_empty() || self.ids.iter().any(|id| world.zone_of(id) == Some(zone))
    }

    /// The items of this page in the order of their ids, and the token of the next page. Fails if one id does not exist for the account.
    pub(super) fn select<'a, T>(
        &self,
        world: &World,
        account: &str,
        all: impl Iterator<Item = (&'a str, T)>,
        facts: impl Fn(&T) -> Facts<'a>,
    ) -> Result<(Vec<T>, Option<String>), Refusal> {
        let all: Vec<(&str, T)> = all.filter(|(id, _)| world.is_visible(id, account)).collect();
        if let Some(unknown) = self.ids.iter().find(|id| !all.iter().any(|(known, _)| known == *id)) {
            return Err(Refusal::not_found(self.kind, unknown));
        }
        let mut found = all.into_iter().filter(|(id, item)| {
            (self.ids.is_empty() || self.ids.iter().any(|requested| requested == id))
                && self.page.after.as_deref().is_none_or(|after| *id > after)
                && facts(item).pass(&self.filters)
        });
        let mut page = Vec::new();
        let mut last = "";
        for (id, item) in found.by_ref().take(self.page.most) {
            last = id;
            page.push(item);
        }
        let token = found.next().map(|_| Page::token(last));
        Ok((page, token))
    }
}
