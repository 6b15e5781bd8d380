//! The picture of the network, as SVG in the page: subnets → gateways → tunnels → routers. It shows what carries traffic, and what is down.

use super::html::Screen;
use super::topology::{LabelledBox, Link, Picture, Stroke};
use arbiter_proto::words::printable;
use maud::{Markup, html};
use std::borrow::Cow;

/// Where the columns are, in the units of the drawing, which are pixels on a screen of that width.
struct Layout {
    screen: Screen,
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
    class: Option<&'static str>,
}

const LAYOUTS: [Layout; 2] = [
    Layout {
        screen: Screen::Wide,
        columns: &[(0, 200), (270, 200), (540, 200), (800, 160)],
        names: Font { line: 20, size: 15, class: Some("name") },
        notes: Font { line: 17, size: 13, class: None },
    },
    Layout {
        screen: Screen::Narrow,
        columns: &[(0, 106), (121, 106), (242, 106)],
        names: Font { line: 16, size: 12, class: Some("name") },
        notes: Font { line: 14, size: 11, class: None },
    },
];

const HEADS: [&str; 4] = ["Subnets", "Gateways", "Tunnels", "Routers"];

/// The space above the boxes, for the heads of the columns.
const TOP: i32 = 26;

/// The space between two boxes, and between the edge of a box and its text.
const GAP: i32 = 16;
const INSET: i32 = 6;

/// Draws the picture in both layouts.
pub(super) fn draw(picture: &Picture) -> Markup {
    html! { @for layout in &LAYOUTS { (Drawing::new(layout, picture).draw(picture)) } }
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

    fn has_routers(&self) -> bool {
        self.layout.columns.len() == HEADS.len()
    }

    fn draw(&self, picture: &Picture) -> Markup {
        let with_router = |(tunnel, router): (&LabelledBox, &LabelledBox)| {
            let notes = std::iter::once(&router.name).chain(&tunnel.notes).cloned().collect();
            LabelledBox { notes, ..tunnel.clone() }
        };
        let content = html! {
            @for ((x, _), head) in self.layout.columns.iter().zip(HEADS) { text.head x=(x) y="12" { (head) } }
            (self.lines(picture))
            (self.boxes(0, &self.subnets, &picture.subnets))
            (self.boxes(1, &self.gateways, &picture.gateways))
            @if self.has_routers() {
                (self.boxes(2, &self.tunnels, &picture.tunnels))
                (self.boxes(3, &self.tunnels, &picture.routers))
            } @else {
                @let tunnels: Vec<_> = picture.tunnels.iter().zip(&picture.routers).map(with_router).collect();
                (self.boxes(2, &self.tunnels, &tunnels))
            }
        };
        self.layout.screen.drawing(self.height, &picture.in_words(), &content)
    }

    fn lines(&self, picture: &Picture) -> Markup {
        let tunnels = picture.tunnel_gateways.iter().zip(&self.tunnels).zip(&picture.tunnel_lines);
        html! {
            @for Link { from, to, line } in &picture.links { (self.line(0, (self.subnets[*from], self.gateways[*to]), *line)) }
            @for ((gateway, y), line) in tunnels {
                (self.line(1, (self.gateways[*gateway], *y), *line))
                @if self.has_routers() { (self.line(2, (*y, *y), *line)) }
            }
            @for (from, to) in &picture.detours { (self.detour(*from, *to)) }
        }
    }

    /// An arrow from one gateway to another.
    fn detour(&self, from: usize, to: usize) -> Markup {
        let (x, width) = self.layout.columns[1];
        let (down, half) = (if from < to { 1 } else { -1 }, self.box_height / 2);
        let (from, to) = (self.gateways[from] + down * half, self.gateways[to] - down * half);
        let (x, tip) = (x + width / 2, to - down * 7);
        let (left, right, base) = (x - 6, x + 6, tip - down);
        html! {
            path.detour d=(format!("M{x} {from}V{tip}")) {}
            path.tip d=(format!("M{x} {to}L{left} {base}L{right} {base}Z")) {}
        }
    }

    /// A line from the column to the next one. A broken one has a cross, so that it is also seen without colours.
    fn line(&self, column: usize, (from, to): (i32, i32), line: Stroke) -> Markup {
        let (x, width) = self.layout.columns[column];
        let (left, right) = (x + width, self.layout.columns[column + 1].0);
        let middle = (left + right) / 2;
        html! {
            path class=(line.class()) d=(format!("M{left} {from}C{middle} {from} {middle} {to} {right} {to}")) {}
            @if line == Stroke::Broken {
                path.cross d=(format!("M{} {}l10 10m0 -10l-10 10", middle - 5, (from + to) / 2 - 5)) {}
            }
        }
    }

    fn boxes(&self, column: usize, middles: &[i32], boxes: &[LabelledBox]) -> Markup {
        let (x, width) = self.layout.columns[column];
        html! {
            @for (one, middle) in boxes.iter().zip(middles) {
                g class=(one.line.class()) {
                    title { (printable(&one.in_words())) }
                    rect x=(x) y=(middle - self.box_height / 2) width=(width) height=(self.box_height) rx="6" {}
                    @for (font, y, text) in self.texts(one, *middle) {
                        text class=[font.class] x=(x + INSET) y=(y) { (printable(&fitting(text, font.size, width - 2 * INSET))) }
                    }
                }
            }
        }
    }

    /// The lines of text in a box, each with its font and its baseline.
    fn texts<'b>(&self, one: &'b LabelledBox, middle: i32) -> Vec<(&Font, i32, &'b str)> {
        let Layout { names, notes, .. } = self.layout;
        let mut bottom = middle - (names.line + notes.line * whole(one.notes.len())) / 2;
        let lines = std::iter::once((names, &one.name)).chain(one.notes.iter().map(|note| (notes, note)));
        let placed = lines.map(|(font, text)| {
            bottom += font.line;
            // Letters reach about a quarter of their size below the line.
            (font, bottom - font.size / 4 - (font.line - font.size) / 2, text.as_str())
        });
        placed.collect()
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
