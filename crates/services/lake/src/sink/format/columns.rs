//! Avro's rows as the columns of Parquet, with the types that `parquet-avro` gives them.

use crate::columns::{Cell, Leaf};
use crate::format::fields::Primitive;
use ottla_schema::avro::{AvroSchema, Cursor, Kind, Type, TypeId};
use parquet::basic::{LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::errors::{ParquetError, Result};
use parquet::schema::types::{Type as Node, TypePtr};
use std::ops::Range;

pub(super) struct Columns {
    pub(super) message: TypePtr,
    root: Part,
    /// The type of each leaf in memory.
    kinds: Vec<Primitive>,
    leaves: Vec<Leaf>,
}

/// A type of the Avro schema with the leaves below it.
struct Part {
    leaves: Range<usize>,
    role: Role,
}

enum Role {
    Leaf(TypeId),
    /// The key of a map.
    Key,
    Record(Vec<Part>),
    /// A list or a map, with the parts of an item.
    Repeated(Vec<Part>),
    /// A part for each branch that is not null. With several, they are optional fields of a group.
    Union {
        branches: Vec<Option<Part>>,
        is_optional: bool,
        is_group: bool,
    },
}

#[derive(Clone, Copy, Default)]
struct Level {
    definition: i16,
    repetition: i16,
    /// The number of lists and maps around the value.
    depth: i16,
}

struct Built {
    node: TypePtr,
    part: Part,
}

struct Builder<'a> {
    avro: &'a AvroSchema,
    kinds: Vec<Primitive>,
}

impl Columns {
    /// The schema comes from Connect's, so it is a tree of limited depth.
    pub(super) fn new(avro: &AvroSchema) -> Result<Columns> {
        let root = &avro[avro.root()];
        if !matches!(root.kind, Kind::Record { .. }) {
            return Err(ParquetError::General("a row must be a record".into()));
        }
        let mut builder = Builder { avro, kinds: Vec::new() };
        let Built { node, part } = builder.build(&root.full_name(), avro.root(), Repetition::REQUIRED)?;
        let message = Node::group_type_builder(node.name()).with_fields(node.get_fields().to_vec()).build()?.into();
        let leaves = builder.kinds.iter().copied().map(Leaf::new).collect();
        Ok(Columns { message, root: part, kinds: builder.kinds, leaves })
    }

    /// Appends encoded rows. Returns None if they do not follow the schema.
    pub(super) fn push(&mut self, avro: &AvroSchema, rows: &[u8], count: usize) -> Option<()> {
        let mut reader = Reader { avro, cursor: Cursor::new(rows), leaves: &mut self.leaves };
        (0..count).try_for_each(|_| reader.read(&self.root, Level::default()))
    }

    pub(super) fn size(&self) -> usize {
        self.leaves.iter().map(Leaf::size).sum()
    }

    pub(super) fn take(&mut self) -> Vec<Leaf> {
        std::mem::replace(&mut self.leaves, self.kinds.iter().copied().map(Leaf::new).collect())
    }
}

impl Builder<'_> {
    fn build(&mut self, name: &str, id: TypeId, repetition: Repetition) -> Result<Built> {
        let avro = self.avro;
        let first = self.kinds.len();
        let required = Repetition::REQUIRED;
        let repeated = |logical, inner, items: Vec<Built>| -> Result<(TypePtr, Role)> {
            let item = group(inner, Repetition::REPEATED, None, nodes(&items))?;
            Ok((group(name, repetition, Some(logical), vec![item])?, Role::Repeated(parts(items))))
        };
        let (node, role) = match &avro[id].kind {
            Kind::Record { fields, .. } => {
                let fields = fields
                    .iter()
                    .map(|field| self.build(&field.name, field.of, required))
                    .collect::<Result<Vec<_>>>()?;
                (group(name, repetition, None, nodes(&fields))?, Role::Record(parts(fields)))
            }
            Kind::Array(items) => repeated(LogicalType::List, "list", vec![self.build("element", *items, required)?])?,
            Kind::Map(values) => {
                repeated(LogicalType::Map, "key_value", vec![self.key()?, self.build("value", *values, required)?])?
            }
            Kind::Union(branches) => self.union(name, branches)?,
            _ => (self.leaf(name, &avro[id], repetition)?, Role::Leaf(id)),
        };
        Ok(Built { node, part: Part { leaves: first..self.kinds.len(), role } })
    }

    fn key(&mut self) -> Result<Built> {
        let node =
            Node::primitive_type_builder("key", Physical::BYTE_ARRAY).with_logical_type(Some(LogicalType::String));
        self.kinds.push(Primitive::String);
        let part = Part { leaves: self.kinds.len() - 1..self.kinds.len(), role: Role::Key };
        Ok(Built { node: node.with_repetition(Repetition::REQUIRED).build()?.into(), part })
    }

    fn union(&mut self, name: &str, ids: &[TypeId]) -> Result<(TypePtr, Role)> {
        let avro = self.avro;
        let count = ids.iter().filter(|id| avro[**id].kind != Kind::Null).count();
        let is_optional = count < ids.len();
        let is_group = count != 1;
        let repetition = if is_optional { Repetition::OPTIONAL } else { Repetition::REQUIRED };
        let mut members: Vec<TypePtr> = Vec::new();
        let mut branches = Vec::new();
        for id in ids {
            let built = match avro[*id].kind {
                Kind::Null => None,
                _ if is_group => Some(self.build(&format!("member{}", members.len()), *id, Repetition::OPTIONAL)?),
                _ => Some(self.build(name, *id, repetition)?),
            };
            members.extend(built.as_ref().map(|built| built.node.clone()));
            branches.push(built.map(|built| built.part));
        }
        let node = if is_group { group(name, repetition, None, members)? } else { members.remove(0) };
        Ok((node, Role::Union { branches, is_optional, is_group }))
    }

    fn leaf(&mut self, name: &str, of: &Type, repetition: Repetition) -> Result<TypePtr> {
        let number =
            |key: &str| of.properties.get(key).and_then(|value| i32::try_from(value.as_i64()?).ok()).unwrap_or(0);
        let (physical, kind) = match of.kind {
            Kind::Boolean => (Physical::BOOLEAN, Primitive::Boolean),
            Kind::Int => (Physical::INT32, Primitive::Int),
            Kind::Long => (Physical::INT64, Primitive::Long),
            Kind::Float => (Physical::FLOAT, Primitive::Float),
            Kind::Double => (Physical::DOUBLE, Primitive::Double),
            Kind::Fixed(_) => (Physical::FIXED_LEN_BYTE_ARRAY, Primitive::Binary),
            _ => (Physical::BYTE_ARRAY, Primitive::Binary),
        };
        self.kinds.push(kind);
        let node = Node::primitive_type_builder(name, physical).with_repetition(repetition);
        let node = if let Kind::Fixed(size) = of.kind { node.with_length(size.try_into()?) } else { node };
        let node = match (&of.kind, of.properties.get("logicalType").and_then(|name| name.as_str())) {
            (Kind::String, _) => node.with_logical_type(Some(LogicalType::String)),
            (Kind::Enum { .. }, _) => node.with_logical_type(Some(LogicalType::Enum)),
            (_, Some("date")) => node.with_logical_type(Some(LogicalType::Date)),
            (_, Some("time-millis")) => node.with_logical_type(Some(LogicalType::time(true, TimeUnit::MILLIS))),
            (_, Some("timestamp-millis")) => {
                node.with_logical_type(Some(LogicalType::timestamp(true, TimeUnit::MILLIS)))
            }
            (_, Some("decimal")) => node
                .with_logical_type(Some(LogicalType::decimal(number("scale"), number("precision"))))
                .with_scale(number("scale"))
                .with_precision(number("precision")),
            _ => node,
        };
        Ok(node.build()?.into())
    }
}

fn group(name: &str, repetition: Repetition, logical: Option<LogicalType>, fields: Vec<TypePtr>) -> Result<TypePtr> {
    if fields.is_empty() {
        return Err(ParquetError::General(format!("the struct {name} has no fields")));
    }
    Ok(Node::group_type_builder(name)
        .with_repetition(repetition)
        .with_logical_type(logical)
        .with_fields(fields)
        .build()?
        .into())
}

fn nodes(all: &[Built]) -> Vec<TypePtr> {
    all.iter().map(|built| built.node.clone()).collect()
}

fn parts(all: Vec<Built>) -> Vec<Part> {
    all.into_iter().map(|built| built.part).collect()
}

struct Reader<'a> {
    avro: &'a AvroSchema,
    cursor: Cursor<'a>,
    leaves: &'a mut [Leaf],
}

impl<'a> Reader<'a> {
    fn read(&mut self, part: &Part, level: Level) -> Option<()> {
        let cell = match &part.role {
            Role::Leaf(id) => self.cell(*id)?,
            Role::Key => Cell::Bytes(self.cursor.bytes()?),
            Role::Record(fields) => return fields.iter().try_for_each(|field| self.read(field, level)),
            Role::Repeated(item) => return self.items(part, item, level),
            Role::Union { branches, is_optional, is_group } => {
                let Some(chosen) = branches.get(self.cursor.count()?)? else {
                    self.absent(part, level);
                    return Some(());
                };
                let level = Level { definition: level.definition + i16::from(*is_optional), ..level };
                branches
                    .iter()
                    .flatten()
                    .filter(|other| other.leaves != chosen.leaves)
                    .for_each(|other| self.absent(other, level));
                return self.read(chosen, Level { definition: level.definition + i16::from(*is_group), ..level });
            }
        };
        let leaf = &mut self.leaves[part.leaves.start];
        leaf.levels.push(level.definition, level.repetition);
        leaf.values.push(cell);
        Some(())
    }

    fn items(&mut self, whole: &Part, item: &[Part], outer: Level) -> Option<()> {
        let mut level = Level { definition: outer.definition + 1, depth: outer.depth + 1, ..outer };
        let mut count = self.cursor.block()?.items;
        if count == 0 {
            self.absent(whole, outer);
        }
        while count > 0 {
            for _ in 0..count {
                item.iter().try_for_each(|part| self.read(part, level))?;
                level.repetition = level.depth;
            }
            count = self.cursor.block()?.items;
        }
        Some(())
    }

    fn absent(&mut self, part: &Part, level: Level) {
        self.leaves[part.leaves.clone()]
            .iter_mut()
            .for_each(|leaf| leaf.levels.push(level.definition, level.repetition));
    }

    fn cell(&mut self, id: TypeId) -> Option<Cell<'a>> {
        let avro = self.avro;
        Some(match &avro[id].kind {
            Kind::Boolean => Cell::Whole(self.cursor.boolean()?.into()),
            Kind::Int | Kind::Long => Cell::Whole(self.cursor.long()?),
            Kind::Float => Cell::Real(self.cursor.float()?.into()),
            Kind::Double => Cell::Real(self.cursor.double()?),
            Kind::Fixed(size) => Cell::Bytes(self.cursor.fixed(*size)?),
            Kind::Enum { symbols, .. } => Cell::Bytes(symbols.get(self.cursor.count()?)?.as_bytes()),
            _ => Cell::Bytes(self.cursor.bytes()?),
        })
    }
}
