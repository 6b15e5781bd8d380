//! Tables. Each column is as wide as its widest cell, and nothing is cut, so that names and ids can be copied.

use super::page::{Page, Span, Style};
use super::rows::Rows;
use arbiter_proto::lists::List;

#[derive(Debug)]
pub(super) struct Table<const N: usize> {
    heads: [&'static str; N],
    /// The columns that a narrow terminal can do without, the least important first.
    spare: &'static [&'static str],
    rows: Vec<[Span; N]>,
}

impl<const N: usize> Table<N> {
    pub(super) fn new(heads: [&'static str; N]) -> Self {
        Self::with_spare(heads, &[])
    }

    /// A table that a narrow terminal shows without some of these columns. The first one is left out first.
    pub(super) fn with_spare(heads: [&'static str; N], spare: &'static [&'static str]) -> Self {
        Self { heads, spare, rows: Vec::new() }
    }

    pub(super) fn row(&mut self, cells: [Span; N]) {
        self.rows.push(cells);
    }

    /// Adds the table to a page. Without rows, it adds only the text `when_empty`.
    pub(super) fn onto(self, page: &mut Page, when_empty: &str) {
        if self.rows.is_empty() {
            page.line([Span::new(Style::Faint, when_empty)]);
            return;
        }
        let place = |spare: &&str| self.heads.iter().position(|head| head == spare);
        let spare = self.spare.iter().filter_map(place).collect();
        let heads = self.heads.map(|head| Span::new(Style::Strong, head));
        let rows = std::iter::once(heads).chain(self.rows).map(Vec::from).collect();
        page.table(Rows { rows, spare });
    }
}

/// Adds a list that the status page has, too. A narrow terminal can do without the columns in `spare`.
pub(super) fn list<T, const N: usize>(
    page: &mut Page,
    list: &List<T, N>,
    items: &[T],
    spare: &'static [&'static str],
) {
    let rows = items.iter().map(|item| list.row(item)).collect();
    Table { heads: list.columns.map(|(head, _, _)| head), spare, rows }.onto(page, list.none);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_fit_their_widest_cell_and_lines_end_without_spaces() {
        let mut table = Table::new(["A", "LONG"]);
        table.row([Span::plain("wide → cell"), Span::plain("x")]);
        table.row([Span::plain("y"), Span::plain("")]);
        let mut page = Page::default();
        table.onto(&mut page, "none");
        assert_eq!(page.text(false), "A            LONG\nwide → cell  x\ny\n");
        let mut empty = Page::default();
        Table::new(["A"]).onto(&mut empty, "none");
        assert_eq!(empty.text(false), "none\n");
    }

    #[test]
    fn a_narrow_terminal_shows_the_important_columns_and_breaks_the_last_one() {
        let mut table = Table::with_spare(["NAME", "ID", "WHY"], &["ID"]);
        table.row(["private-1", "rtb-468f5222", "it is where it belongs"].map(Span::plain));
        let mut page = Page::default();
        table.onto(&mut page, "none");
        let within = |columns| page.text_within(false, Some(columns));
        assert_eq!(within(47), page.text(false), "it fits exactly");
        assert_eq!(within(46), "NAME       WHY\nprivate-1  it is where it belongs\n");
        assert_eq!(within(31), "NAME       WHY\nprivate-1  it is where it\n           belongs\n");
    }
}
