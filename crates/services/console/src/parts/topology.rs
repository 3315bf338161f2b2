//! The picture of a Streams topology: records flow from left to right.

use super::text::plain;
use maud::{Html, html};

const WIDTH: usize = 184;
const HEIGHT: usize = 42;
const GAP_X: usize = 40;
const GAP_Y: usize = 14;
/// Characters of a label that fit into a node.
const LABEL_CHARS: usize = 27;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shape {
    Topic,
    /// A sub-topology.
    Step,
    Store,
}

pub(crate) struct Node {
    pub(crate) shape: Shape,
    pub(crate) label: String,
    /// The second line: lag, size or tasks.
    pub(crate) note: String,
    pub(crate) is_trouble: bool,
    pub(crate) link: Option<String>,
}

#[derive(Default)]
pub(crate) struct Topology {
    pub(crate) nodes: Vec<Node>,
    /// From and to, as places in `nodes`.
    pub(crate) edges: Vec<(usize, usize)>,
}

impl Topology {
    /// Returns the column of each node: behind all that feed it, and a source directly before its first reader.
    fn columns(&self) -> Vec<usize> {
        let count = self.nodes.len();
        let mut columns = vec![0; count];
        // No path without a cycle is as long as the list, so the bound only ends cycles.
        for _ in 0..count {
            let before = columns.clone();
            for (from, to) in &self.edges {
                columns[*to] = columns[*to].max(columns[*from] + 1).min(count);
            }
            if before == columns {
                break;
            }
        }
        for node in (0..count).filter(|node| self.edges.iter().all(|(_, to)| to != node)) {
            let readers = self.edges.iter().filter(|(from, _)| *from == node);
            columns[node] = readers.map(|(_, to)| columns[*to] - 1).min().unwrap_or(0);
        }
        columns
    }

    /// Returns the upper left corner of each node.
    fn corners(&self) -> Vec<(usize, usize)> {
        let mut filled = vec![0; self.nodes.len() + 1];
        let corner = |column: usize| {
            filled[column] += 1;
            (1 + column * (WIDTH + GAP_X), 1 + (filled[column] - 1) * (HEIGHT + GAP_Y))
        };
        self.columns().into_iter().map(corner).collect()
    }

    pub(crate) fn render(&self) -> Html {
        let corners = self.corners();
        let width = corners.iter().map(|(x, _)| x + WIDTH + 1).max().unwrap_or(0);
        let height = corners.iter().map(|(_, y)| y + HEIGHT + 1).max().unwrap_or(0);
        html! {
            div.topology role="group" aria-label="Topology" tabindex="0" {
                svg width=(width) height=(height) {
                    @for (from, to) in &self.edges {
                        path.flow.kept[self.nodes[*to].shape == Shape::Store] d=(arrow(corners[*from], corners[*to])) {}
                    }
                    @for (node, corner) in self.nodes.iter().zip(corners) {
                        @match &node.link {
                            Some(link) => a href=(link) { (draw(node, corner)) },
                            None => g { (draw(node, corner)) },
                        }
                    }
                }
            }
        }
    }
}

fn arrow(from: (usize, usize), to: (usize, usize)) -> String {
    let (x1, y1, x2, y2) = (from.0 + WIDTH, from.1 + HEIGHT / 2, to.0, to.1 + HEIGHT / 2);
    let (out, back) = (x1 + GAP_X / 2, x2.saturating_sub(GAP_X * 2 / 3));
    format!("M{x1} {y1}C{out} {y1} {back} {y2} {x2} {y2}m-5 -4l5 4l-5 4")
}

fn draw(node: &Node, (x, y): (usize, usize)) -> Html {
    let (class, radius) = match node.shape {
        Shape::Topic => ("topic", 0),
        Shape::Step => ("step", HEIGHT / 2),
        Shape::Store => ("store", 0),
    };
    let (label, middle) = (plain(&node.label), x + WIDTH / 2);
    html! {
        title { (label) }
        rect class=(class) x=(x) y=(y) width=(WIDTH) height=(HEIGHT) rx=(radius) {}
        text.label x=(middle) y=(y + 18) { (shortened(&label)) }
        text.note.trouble[node.is_trouble] x=(middle) y=(y + 34) { (node.note) }
    }
}

/// Leaves out the middle, because generated names differ at their ends.
pub(crate) fn shortened(label: &str) -> String {
    let count = label.chars().count();
    if count <= LABEL_CHARS {
        return label.to_owned();
    }
    let half = LABEL_CHARS / 2 - 2;
    label.chars().take(half).chain(['…']).chain(label.chars().skip(count - half)).collect()
}

#[cfg(test)]
mod tests {
    use super::{Node, Shape, Topology};

    fn topology(count: usize, edges: &[(usize, usize)]) -> Topology {
        let node =
            |_| Node { shape: Shape::Topic, label: String::new(), note: String::new(), is_trouble: false, link: None };
        Topology { nodes: (0..count).map(node).collect(), edges: edges.to_vec() }
    }

    #[test]
    fn a_node_stands_behind_its_feeders_and_a_source_before_its_reader() {
        assert_eq!(topology(5, &[(2, 3), (1, 2), (0, 1), (4, 3)]).columns(), [0, 1, 2, 3, 2]);
    }

    #[test]
    fn nodes_of_a_cycle_have_places_of_their_own() {
        let mut corners = topology(3, &[(0, 1), (1, 2), (2, 1)]).corners();
        corners.sort_unstable();
        corners.dedup();
        assert_eq!(corners.len(), 3);
    }
}
