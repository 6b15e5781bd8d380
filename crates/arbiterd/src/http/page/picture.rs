//! The picture of the network, as SVG in the page: subnets → gateways → tunnels → routers. It shows what carries traffic, and what is down.

use super::html::Html;
use super::topology::{LabelledBox, Line, Link, Picture};
use std::borrow::Cow;

/// Where the columns are, in the units of the drawing, which are pixels on a screen of that width.
pub(super) struct Layout {
    open: &'static str,
    /// The left edge and the width of the subnets, the gateways, the tunnels and the routers. Without the last one, the address of the
    /// router is in the box of the tunnel.
    columns: &'static [(i32, i32)],
    names: Font,
    notes: Font,
}

/// The height of a line of text, and the class and the size of its letters.
struct Font {
    line: i32,
    size: i32,
    open: &'static str,
}

/// One for the screens of computers, and one for phones. The style sheet shows one of them.
pub(super) const LAYOUTS: [Layout; 2] = [
    Layout {
        open: "<svg class=\"wide\" viewBox=\"-1 0 962 #\" role=\"img\" aria-label=\"",
        columns: &[(0, 200), (270, 200), (540, 200), (800, 160)],
        names: Font { line: 20, size: 15, open: "<text class=\"name\" x=\"#\" y=\"#\">" },
        notes: Font { line: 17, size: 13, open: "<text x=\"#\" y=\"#\">" },
    },
    Layout {
        open: "<svg class=\"narrow\" viewBox=\"-1 0 350 #\" role=\"img\" aria-label=\"",
        columns: &[(0, 106), (121, 106), (242, 106)],
        names: Font { line: 16, size: 12, open: "<text class=\"name\" x=\"#\" y=\"#\">" },
        notes: Font { line: 14, size: 11, open: "<text x=\"#\" y=\"#\">" },
    },
];

const HEADS: [&str; 4] = ["Subnets", "Gateways", "Tunnels", "Routers"];

/// The space above the boxes, for the heads of the columns.
const TOP: i32 = 26;

/// The space between two boxes, and between the edge of a box and its text.
const GAP: i32 = 16;
const INSET: i32 = 6;

/// Draws the picture in both layouts.
pub(super) fn draw(html: &mut Html, picture: &Picture) {
    for layout in &LAYOUTS {
        Drawing::new(layout, picture).draw(html, picture);
    }
}

struct Drawing<'a> {
    layout: &'a Layout,
    box_height: i32,
    height: i32,
    /// The middle of each box.
    subnets: Vec<i32>,
    gateways: Vec<i32>,
    tunnels: Vec<i32>,
}

impl<'a> Drawing<'a> {
    fn new(layout: &'a Layout, picture: &Picture) -> Self {
        let all = picture.subnets.iter().chain(&picture.gateways).chain(&picture.tunnels);
        let notes = all.map(|one| one.notes.len()).max().unwrap_or_default();
        // On a phone, the tunnels also have the addresses of the routers.
        let notes = notes + usize::from(layout.columns.len() < HEADS.len());
        let box_height = layout.names.line + layout.notes.line * whole(notes) + INSET;
        let rows = whole(picture.subnets.len().max(picture.tunnels.len()).max(1));
        let inner = rows * (box_height + GAP);
        let spread = |count: usize| -> Vec<i32> {
            let count = whole(count);
            (0..count).map(|row| TOP + inner * (2 * row + 1) / (2 * count)).collect()
        };
        let tunnels = spread(picture.tunnels.len());
        // Each gateway is beside its tunnels.
        let beside = |gateway: usize| {
            let own = picture.tunnel_gateways.iter().zip(&tunnels).filter(|(of, _)| **of == gateway);
            let (count, sum) = own.fold((0, 0), |(count, sum), (_, y)| (count + 1, sum + y));
            sum / count.max(1)
        };
        let gateways = (0..picture.gateways.len()).map(beside).collect();
        let subnets = spread(picture.subnets.len());
        Self { layout, box_height, height: TOP + inner, subnets, gateways, tunnels }
    }

    fn draw(&self, html: &mut Html, picture: &Picture) {
        html.drawn(self.layout.open, &[self.height]).text(&picture.in_words()).raw("\">\n");
        for ((x, _), head) in self.layout.columns.iter().zip(HEADS) {
            html.drawn("<text class=\"head\" x=\"#\" y=\"12\">", &[*x]).raw(head).raw("</text>");
        }
        html.raw("\n");
        self.lines(html, picture);
        self.boxes(html, 0, &self.subnets, &picture.subnets);
        self.boxes(html, 1, &self.gateways, &picture.gateways);
        if self.layout.columns.len() == HEADS.len() {
            self.boxes(html, 2, &self.tunnels, &picture.tunnels);
            self.boxes(html, 3, &self.tunnels, &picture.routers);
        } else {
            let with_router = |(tunnel, router): (&LabelledBox, &LabelledBox)| {
                let notes = std::iter::once(&router.name).chain(&tunnel.notes).cloned().collect();
                LabelledBox { notes, ..tunnel.clone() }
            };
            let tunnels: Vec<_> = picture.tunnels.iter().zip(&picture.routers).map(with_router).collect();
            self.boxes(html, 2, &self.tunnels, &tunnels);
        }
        html.raw("</svg>\n");
    }

    fn lines(&self, html: &mut Html, picture: &Picture) {
        for Link { from, to, line } in &picture.links {
            self.line(html, 0, (self.subnets[*from], self.gateways[*to]), *line);
        }
        for ((gateway, y), line) in
            picture.tunnel_gateways.iter().zip(&self.tunnels).zip(&picture.tunnel_lines)
        {
            self.line(html, 1, (self.gateways[*gateway], *y), *line);
            if self.layout.columns.len() == HEADS.len() {
                self.line(html, 2, (*y, *y), *line);
            }
        }
        let (x, width) = self.layout.columns[1];
        for (from, to) in &picture.detours {
            let down = if from < to { 1 } else { -1 };
            let half = self.box_height / 2;
            let (from, to) = (self.gateways[*from] + down * half, self.gateways[*to] - down * half);
            let (x, tip) = (x + width / 2, to - down * 7);
            html.drawn("<path class=\"detour\" d=\"M# #V#\"/>", &[x, from, tip]).drawn(
                "<path class=\"tip\" d=\"M# #L# #L# #Z\"/>\n",
                &[x, to, x - 6, tip - down, x + 6, tip - down],
            );
        }
    }

    /// A line from the column to the next one. A broken one has a cross, so that it is also seen without colours.
    fn line(&self, html: &mut Html, column: usize, (from, to): (i32, i32), line: Line) {
        let (x, width) = self.layout.columns[column];
        let (left, right) = (x + width, self.layout.columns[column + 1].0);
        let middle = (left + right) / 2;
        html.raw("<path class=\"").raw(line.class());
        html.drawn("\" d=\"M# #C# # # # # #\"/>", &[left, from, middle, from, middle, to, right, to]);
        if line == Line::Broken {
            let y = (from + to) / 2;
            html.drawn("<path class=\"cross\" d=\"M# #l10 10m0 -10l-10 10\"/>", &[middle - 5, y - 5]);
        }
        html.raw("\n");
    }

    fn boxes(&self, html: &mut Html, column: usize, middles: &[i32], boxes: &[LabelledBox]) {
        let (x, width) = self.layout.columns[column];
        let Layout { names, notes, .. } = self.layout;
        for (one, middle) in boxes.iter().zip(middles) {
            html.raw("<g class=\"")
                .raw(one.line.class())
                .raw("\"><title>")
                .text(&one.in_words())
                .raw("</title>");
            html.drawn(
                "<rect x=\"#\" y=\"#\" width=\"#\" height=\"#\" rx=\"6\"/>",
                &[x, middle - self.box_height / 2, width, self.box_height],
            );
            let text_height = names.line + notes.line * whole(one.notes.len());
            let mut base = middle - text_height / 2;
            let lines = std::iter::once((names, &one.name)).chain(one.notes.iter().map(|note| (notes, note)));
            for (font, text) in lines {
                // Letters reach about a quarter of their size below the line.
                let y = base + font.line - font.size / 4 - (font.line - font.size) / 2;
                let shown = fitting(text, font.size, width - 2 * INSET);
                html.drawn(font.open, &[x + INSET, y]).text(&shown).raw("</text>");
                base += font.line;
            }
            html.raw("</g>\n");
        }
    }
}

/// The numbers of boxes are small: see [`super::topology`].
pub(super) fn whole(number: usize) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}

/// The text, or its beginning if it is too long. No two fonts have the same widths.
pub(super) fn fitting(text: &str, size: i32, width: i32) -> Cow<'_, str> {
    // In hundredths of the size, as in a wide font.
    let wide = |c: char| match c {
        'i' | 'j' | 'l' | '\'' | '|' => 30,
        ' ' | '.' | ',' | ':' | ';' | '!' | 'f' | 't' | 'r' | '-' | '(' | ')' | '/' | 'I' => 41,
        's' | 'c' | 'k' | 'v' | 'x' | 'y' | 'z' => 59,
        'm' | 'M' | 'W' | '@' | '%' => 98,
        'w' | 'A'..='Z' | '+' | '=' | '→' | '←' => 83,
        ' '..='~' => 64,
        _ => 105,
    };
    let room = width * 100 / size;
    if text.chars().map(wide).sum::<i32>() <= room {
        return Cow::Borrowed(text);
    }
    let mut left = room - wide('…');
    let beginning = text.chars().take_while(|c| {
        left -= wide(*c);
        left >= 0
    });
    Cow::Owned(beginning.chain(['…']).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_texts_are_cut_and_short_ones_are_not() {
        assert_eq!(fitting("strongswan-1", 12, 94), "strongswan-1");
        assert_eq!(fitting("strongswan-1-in-frankfurt", 12, 94), "strongswan-…");
        assert_eq!(fitting("", 12, 0), "");
    }
}
