//! Turns the cells of a row into the JSON of a value.

use super::cells::{DecimalMark, Guess, Kind, Locale};
use super::schemas::{EmptyCell, Type};
use crate::error::InputError;
use crate::value::{ChosenSchema, Tree};

/// The most names that lead to a field. Further dots belong to the last name.
pub(super) const DEPTH_MAX: usize = 64;

/// Which cell fills which field.
pub struct Layout {
    root: Node,
    locale: Locale,
}

/// A column that belongs to the value.
pub struct Source<'a> {
    /// Its position in a row.
    pub column: usize,
    /// The name of its field, as [`super::Field`] has it.
    pub name: &'a str,
    /// Its kind, unless the schema has one.
    pub guess: Guess,
}

/// A field. It may have both a cell and inner fields, as a map has that is empty in some rows.
#[derive(Default)]
struct Node {
    name: String,
    cell: Option<Cell>,
    inner: Vec<Node>,
    /// What stands for it if all its cells are empty.
    empty: EmptyCell,
}

struct Cell {
    column: usize,
    heading: String,
    kind: Kind,
    mark: DecimalMark,
}

/// Returns whether a heading means a name: `Order ID` means `order_id` and `orderId`.
pub fn is_same_name(heading: &str, name: &str) -> bool {
    let letters =
        |text: &str| text.to_lowercase().replace(|it: char| it.is_whitespace() || matches!(it, '_' | '-'), "");
    letters(heading) == letters(name)
}

impl Layout {
    /// Finds the field of each column. A column that the schema lacks is refused when a value is encoded.
    pub fn new(sources: &[Source<'_>], schema: Option<&ChosenSchema>, locale: Locale) -> Result<Layout, InputError> {
        let has_commas = sources.iter().any(|source| source.guess.has_comma);
        let mut root = Node::default();
        for source in sources {
            let cell = |declared: Option<Kind>| {
                let guessed = if locale.is_typed { Some(Kind::Any) } else { source.guess.kind };
                let kind = declared.or(guessed).unwrap_or(Kind::Text);
                let mark = locale.mark(kind, source.guess, has_commas);
                Cell { column: source.column, heading: source.name.to_owned(), kind, mark }
            };
            root.insert(&schema.map_or(Type::Unknown, Type::of), &steps(source.name), &cell)?;
        }
        Ok(Layout { root, locale })
    }

    /// Returns the JSON of a row.
    pub fn value(&self, cells: &[String]) -> Result<String, InputError> {
        Ok(self.object(&self.root, cells)?.to_string())
    }

    /// Returns a cell as its field has it, so that `1001.0` and `1001` give one key. None if the cell is empty.
    pub fn text(&self, column: usize, cells: &[String]) -> Option<String> {
        let text = cells.get(column).filter(|text| !text.trim().is_empty())?;
        let (kind, mark) = self.root.cell(column).map_or((Kind::Text, DecimalMark::Unknown), |it| (it.kind, it.mark));
        let value = self.locale.read(kind, mark, text).ok()?;
        if let Some(whole) = value.as_number().and_then(|number| number.whole::<i64>()) {
            return Some(whole.to_string());
        }
        Some(value.as_str().map_or_else(|| value.to_string(), str::to_owned))
    }

    fn object(&self, node: &Node, cells: &[String]) -> Result<Tree, InputError> {
        let mut members = Vec::new();
        for inner in &node.inner {
            members.extend(self.field(inner, cells)?.map(|value| (inner.name.clone(), value)));
        }
        Ok(Tree::Object(members))
    }

    fn field(&self, node: &Node, cells: &[String]) -> Result<Option<Tree>, InputError> {
        let has_inner = node.inner.iter().any(|inner| inner.is_filled(cells, &self.locale));
        let Some((cell, text)) = node.cell.as_ref().and_then(|cell| Some((cell, cell.text(cells, &self.locale)?)))
        else {
            return match (&node.empty, &node.cell) {
                _ if has_inner => self.object(node, cells).map(Some),
                (EmptyCell::Value(value), _) => Ok(Some(value.clone())),
                (EmptyCell::Refused, Some(cell)) => Err(InputError::Misfit {
                    field: cell.heading.clone(),
                    why: "is empty, which Protobuf would store as 0 or false; fill it, or make the field optional"
                        .into(),
                }),
                (EmptyCell::Absent | EmptyCell::Refused, _) => Ok(None),
            };
        };
        let misfit = |why: String| InputError::Misfit { field: cell.heading.clone(), why };
        if has_inner {
            return Err(misfit("has a value, and so has a column of one of its fields".to_owned()));
        }
        self.locale
            .read(cell.kind, cell.mark, text)
            .map(Some)
            .map_err(|why| misfit(format!("is \"{text:.60}\", {why}")))
    }
}

impl Node {
    fn insert(
        &mut self,
        of: &Type<'_>,
        steps: &[String],
        cell: &dyn Fn(Option<Kind>) -> Cell,
    ) -> Result<(), InputError> {
        let Some((step, rest)) = steps.split_first() else {
            let earlier = self.cell.replace(cell(of.kind()));
            let twice = |cell: Cell| Err(InputError::Misfit { field: cell.heading, why: "has two columns".to_owned() });
            return earlier.map_or(Ok(()), twice);
        };
        let fields = of.fields();
        let declared = fields.iter().filter(|(name, _)| is_same_name(step, name)).min_by_key(|(name, _)| name != step);
        let name = declared.map_or(step, |(name, _)| name);
        let inner = declared.map(|(_, inner)| inner.clone()).or_else(|| of.entry()).unwrap_or(Type::Unknown);
        let at = self.inner.iter().position(|node| node.name == *name).unwrap_or(self.inner.len());
        if at == self.inner.len() {
            let empty =
                if declared.is_some() || matches!(of, Type::Unknown) { inner.empty() } else { EmptyCell::Absent };
            self.inner.push(Node { name: name.clone(), empty, ..Node::default() });
        }
        self.inner[at].insert(&inner, rest, cell)
    }

    fn cell(&self, column: usize) -> Option<&Cell> {
        let own = self.cell.as_ref().filter(|cell| cell.column == column);
        own.or_else(|| self.inner.iter().find_map(|inner| inner.cell(column)))
    }

    fn is_filled(&self, cells: &[String], locale: &Locale) -> bool {
        self.cell.as_ref().is_some_and(|cell| cell.text(cells, locale).is_some())
            || self.inner.iter().any(|it| it.is_filled(cells, locale))
    }
}

impl Cell {
    fn text<'c>(&self, cells: &'c [String], locale: &Locale) -> Option<&'c str> {
        let text = cells.get(self.column)?.as_str();
        (!if self.kind == Kind::Text || locale.is_typed { text } else { text.trim() }.is_empty()).then_some(text)
    }
}

/// Splits a name at its dots. The dot of an abbreviation, as in `No.` or `incl. tax`, is part of the name.
fn steps(name: &str) -> Vec<String> {
    let mut steps = Vec::new();
    let mut step = String::new();
    let mut letters = name.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => step.push(letters.next_if(|next| matches!(next, '.' | '\\')).unwrap_or(letter)),
            '.' if steps.len() < DEPTH_MAX && letters.peek().is_some_and(|next| !matches!(next, ' ' | ')')) => {
                steps.push(std::mem::take(&mut step));
            }
            _ => step.push(letter),
        }
    }
    steps.push(step);
    steps
}
