//! Lays out the rows of a table for the width of a terminal.

use arbiter_proto::words::Span;

/// Spaces between columns.
const GAP: usize = 2;

/// The rows of a table, the heads first.
#[derive(Debug, Clone)]
pub(super) struct Rows {
    pub rows: Vec<Vec<Span>>,
    /// The places of the columns that can be left out.
    pub spare: Vec<usize>,
}

impl Rows {
    /// The rows as lines, and where their last cells begin. With a limit, columns are left out until the rest fits.
    pub(super) fn lines(&self, columns: Option<usize>) -> (Vec<Vec<Span>>, usize) {
        let cells = self.rows.first().map_or(0, Vec::len);
        let width = |k: usize| self.rows.iter().map(|row| row[k].width()).max().unwrap_or(0) + GAP;
        let widths: Vec<usize> = (0..cells).map(width).collect();
        let mut shown: Vec<usize> = (0..cells).collect();
        let total = |shown: &[usize]| shown.iter().map(|k| widths[*k]).sum::<usize>().saturating_sub(GAP);
        for spare in &self.spare {
            if columns.is_none_or(|columns| total(&shown) <= columns) {
                break;
            }
            shown.retain(|k| k != spare);
        }
        let line = |row: &Vec<Span>| {
            let cell = |k: &usize| {
                let pad = " ".repeat(widths[*k] - row[*k].width());
                [row[*k].clone(), Span::plain(pad)]
            };
            shown.iter().flat_map(cell).collect()
        };
        let last = shown.iter().rev().skip(1).map(|k| widths[*k]).sum();
        (self.rows.iter().map(line).collect(), last)
    }
}
