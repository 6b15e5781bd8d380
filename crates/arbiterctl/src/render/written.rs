//! The result of a command that changes something.

use super::Readable;
use super::page::{Page, Span, Style};
use crate::view::who;
use arbiter_proto::v1::Written;

impl Readable for Written {
    fn page(&self) -> Page {
        let mut page = Page::default();
        // People with several clusters must see which one they have changed.
        let mut cluster = Some(&who(&self.answered).cluster).filter(|cluster| !cluster.is_empty());
        for line in &self.says {
            let name = cluster.take().map(|cluster| Span::new(Style::Strong, format!("[{cluster}] ")));
            page.line(name.into_iter().chain([Span::plain(line)]));
        }
        page
    }
}
