//! Turns the cells of a row into the JSON of a value.

use super::cells::{DecimalMark, DotMeaning, Guess, Kind, Locale};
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
    /// Whether a cell such as `1.659` is read as a fraction, although nothing shows that.
    has_assumed_point: bool,
    /// Whether its heading makes an inner object that no schema has.
    is_nested_by_guess: bool,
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
            let of = schema.map_or(Type::Unknown, Type::of);
            let (path, is_nested_by_guess) = path(&of, &steps(source.name), locale.dots);
            let cell = |declared: Option<Kind>| {
                let guessed = if locale.is_typed { Some(Kind::Any) } else { source.guess.kind };
                let kind = declared.or(guessed).unwrap_or(Kind::Text);
                let mark = locale.mark(kind, source.guess, has_commas);
                let has_assumed_point =
                    kind == Kind::Number && source.guess.has_open_point && matches!(mark, DecimalMark::Assumed);
                let heading = source.name.to_owned();
                Cell { column: source.column, heading, kind, mark, has_assumed_point, is_nested_by_guess }
            };
            root.insert(&of, &path, &cell)?;
        }
        Ok(Layout { root, locale })
    }

    /// Returns the headings of the columns in which a point is only assumed to be the decimal mark.
    pub fn assumed_points(&self) -> Vec<&str> {
        self.root.headings(|cell| cell.has_assumed_point)
    }

    /// Returns the headings whose dots make inner objects that no schema has.
    pub fn guessed_objects(&self) -> Vec<&str> {
        self.root.headings(|cell| cell.is_nested_by_guess)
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
        let declared = declared(of, step);
        let name = declared.as_ref().map_or(step, |(name, _)| name);
        let inner = declared.as_ref().map(|(_, inner)| inner.clone()).or_else(|| of.entry()).unwrap_or(Type::Unknown);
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

    fn headings(&self, is_wanted: fn(&Cell) -> bool) -> Vec<&str> {
        let own = self.cell.iter().filter(|cell| is_wanted(cell)).map(|cell| cell.heading.as_str());
        own.chain(self.inner.iter().flat_map(|inner| inner.headings(is_wanted))).collect()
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

/// Returns the name and the type of the field that a heading means.
fn declared<'s>(of: &Type<'s>, heading: &str) -> Option<(String, Type<'s>)> {
    of.fields().into_iter().filter(|(name, _)| is_same_name(heading, name)).min_by_key(|(name, _)| name != heading)
}

/// Joins the steps between which a dot is part of a name. Also returns whether a dot makes an object that no schema has.
fn path(root: &Type<'_>, steps: &[String], dots: DotMeaning) -> (Vec<String>, bool) {
    let mut of = root.clone();
    let mut rest = steps;
    let mut path = Vec::new();
    let mut is_guessed = false;
    while !rest.is_empty() {
        let field = |count: usize| Some((count, declared(&of, &rest[..count].join("."))?.1));
        // R has dots where other programs have underscores, and no name in Avro has a dot.
        if let Some((name, _)) = declared(&of, &rest.join("_"))
            .filter(|_| dots != DotMeaning::Path && (1..=rest.len()).all(|count| field(count).is_none()))
        {
            path.push(name);
            break;
        }
        let longest = if dots == DotMeaning::Path { 1 } else { rest.len() };
        let known = (1..=longest).rev().find_map(field).or_else(|| Some((1, of.entry()?)));
        let count = match (&known, dots) {
            (Some((count, _)), _) => *count,
            (None, DotMeaning::Path) => 1,
            (None, DotMeaning::Letter) => rest.len(),
            (None, DotMeaning::Guessed) => {
                1 + rest.windows(2).take_while(|pair| is_one_word(&pair[0], &pair[1])).count()
            }
        };
        is_guessed |= known.is_none() && dots == DotMeaning::Guessed && count < rest.len();
        path.push(rest[..count].join("."));
        rest = &rest[count..];
        of = known.map_or(Type::Unknown, |(_, inner)| inner);
    }
    (path, is_guessed)
}

/// Returns whether a dot between two texts stands between digits or between initials.
fn is_one_word(before: &str, behind: &str) -> bool {
    let is_initial =
        |word: Option<&str>| word.is_some_and(|word| word.len() == 1 && word.starts_with(char::is_uppercase));
    before.ends_with(|letter: char| letter.is_ascii_digit())
        && behind.starts_with(|letter: char| letter.is_ascii_digit())
        || is_initial(before.rsplit([' ', '(']).next()) && is_initial(behind.split_once('.').map(|(first, _)| first))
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
