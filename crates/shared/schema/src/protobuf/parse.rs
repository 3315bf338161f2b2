//! The grammar of proto2 and proto3.

use super::tokens::{DEPTH_MAX, Parsed, Tokens, WORD_BYTES_MAX};
use super::tree::{Block, Constant, Field, File, Method, NUMBER_MAX, Range, Ranges, Setting};

/// The kind of block that a statement stands in.
#[derive(Clone, Copy, PartialEq)]
enum Within {
    File,
    Message,
    /// A `oneof` or an `extend`.
    Fields,
    Enum,
    Service,
}

/// Parses a file, and takes its statements and values from `parts_left`.
pub(super) fn parse(text: &str, parts_left: &mut usize) -> Parsed<File> {
    let mut file = File::default();
    let mut tokens = Tokens::new(text, *parts_left);
    tokens.until("", |tokens| {
        if tokens.take("syntax") {
            tokens.expect("=")?;
            let error = *tokens;
            let syntax = Some(tokens.string()?).filter(|syntax| syntax == "proto2" || syntax == "proto3");
            file.syntax = Some(syntax.ok_or_else(|| error.expected("\"proto2\" or \"proto3\""))?);
        } else if tokens.take("package") {
            file.package = tokens.dotted()?;
        } else if tokens.take("import") {
            tokens.take("weak");
            if tokens.take("public") { &mut file.public_imports } else { &mut file.imports }.push(path(tokens)?);
        } else {
            return statement(tokens, Within::File, &mut file.body);
        }
        tokens.expect(";")
    })?;
    *parts_left = tokens.parts_left;
    Ok(file)
}

fn path(tokens: &mut Tokens) -> Parsed<String> {
    let start = *tokens;
    let path = Some(tokens.string()?).filter(|path| path.len() <= WORD_BYTES_MAX);
    path.ok_or_else(|| start.expected(&format!("a path of at most {WORD_BYTES_MAX} bytes")))
}

fn statement(tokens: &mut Tokens, within: Within, into: &mut Block) -> Parsed<()> {
    match (tokens.peek(), within) {
        (";", _) => tokens.expect(";")?,
        ("option", _) => {
            tokens.expect("option")?;
            into.options.push(option(tokens)?);
            tokens.expect(";")?;
        }
        ("message", Within::File | Within::Message) => into.messages.push(named(tokens, Within::Message)?),
        ("enum", Within::File | Within::Message) => into.enums.push(named(tokens, Within::Enum)?),
        ("extend", Within::File | Within::Message) => into.extends.push(named(tokens, Within::Fields)?),
        ("service", Within::File) => into.services.push(named(tokens, Within::Service)?),
        ("oneof", Within::Message) => into.oneofs.push(named(tokens, Within::Fields)?),
        ("reserved", Within::Message) => into.reserved.push(ranges(tokens, NUMBER_MAX)?),
        ("reserved", Within::Enum) => into.reserved.push(ranges(tokens, i32::MAX.into())?),
        ("extensions", Within::Message) => into.extensions.push(ranges(tokens, NUMBER_MAX)?),
        (_, Within::Service) => into.methods.push(method(tokens)?),
        (_, Within::Message | Within::Fields) => field(tokens, into)?,
        (_, Within::Enum) => {
            into.fields.push(numbered(tokens)?);
            tokens.expect(";")?;
        }
        (_, Within::File) => return Err(tokens.expected("a declaration of proto2 or proto3, such as 'message'")),
    }
    Ok(())
}

/// Reads a keyword, a name and a block.
fn named(tokens: &mut Tokens, within: Within) -> Parsed<Block> {
    tokens.word()?;
    let name = tokens.dotted()?;
    block(tokens, within, name)
}

fn block(tokens: &mut Tokens, within: Within, name: String) -> Parsed<Block> {
    let mut block = Block { name, ..Block::default() };
    tokens.expect("{")?;
    tokens.until("}", |tokens| statement(tokens, within, &mut block))?;
    // A list has room for four items from its first one on, which would triple the memory of small messages.
    block.fields.shrink_to_fit();
    block.groups.shrink_to_fit();
    for list in [&mut block.oneofs, &mut block.extends, &mut block.messages, &mut block.enums] {
        list.shrink_to_fit();
    }
    Ok(block)
}

fn field(tokens: &mut Tokens, into: &mut Block) -> Parsed<()> {
    let label = ["optional", "required", "repeated"].into_iter().find(|label| tokens.take(label));
    let (mut key, mut of) = (None, tokens.dotted()?);
    if of == "map" && tokens.take("<") {
        key = Some(tokens.word()?);
        tokens.expect(",")?;
        of = tokens.dotted()?;
        tokens.expect(">")?;
    }
    let field = Field { label, key, of, ..numbered(tokens)? };
    if field.of == "group" {
        let body = block(tokens, Within::Message, field.name.clone())?;
        into.groups.push((field, body));
        return Ok(());
    }
    into.fields.push(field);
    tokens.expect(";")
}

/// Reads `name = number [options]`.
fn numbered(tokens: &mut Tokens) -> Parsed<Field> {
    let name = tokens.word()?;
    tokens.expect("=")?;
    let (number, mut options) = (tokens.number()?, options(tokens)?);
    options.sort_by_key(|(name, _)| ["default", "json_name"].iter().position(|last| last == name));
    Ok(Field { name, number, options, ..Field::default() })
}

fn method(tokens: &mut Tokens) -> Parsed<Method> {
    let side = |tokens: &mut Tokens| {
        tokens.expect("(")?;
        let side = (tokens.take("stream"), tokens.dotted()?);
        tokens.expect(")").map(|()| side)
    };
    tokens.expect("rpc")?;
    let (name, request) = (tokens.word()?, side(tokens)?);
    tokens.expect("returns")?;
    let sides = [request, side(tokens)?];
    let options = if tokens.take(";") { Vec::new() } else { block(tokens, Within::Service, String::new())?.options };
    Ok(Method { name, sides, options })
}

fn ranges(tokens: &mut Tokens, highest: i64) -> Parsed<Ranges> {
    tokens.word()?;
    let mut ranges = Vec::new();
    while ranges.is_empty() || tokens.take(",") {
        tokens.count()?;
        if tokens.is_at_string() {
            ranges.push(Range::Name(tokens.string()?));
            continue;
        }
        let first = tokens.number()?;
        let last = tokens.take("to").then(|| if tokens.take("max") { Ok(highest) } else { tokens.number() });
        ranges.push(Range::Numbers(first, last.transpose()?));
    }
    let options = options(tokens)?;
    tokens.expect(";").map(|()| Ranges { ranges, highest, options })
}

fn options(tokens: &mut Tokens) -> Parsed<Vec<Setting>> {
    if tokens.take("[") { list(tokens, "]", option) } else { Ok(Vec::new()) }
}

fn option(tokens: &mut Tokens) -> Parsed<Setting> {
    let mut name = String::new();
    while name.is_empty() || name.ends_with('.') || tokens.peek().starts_with('.') {
        name += &enclosed(tokens, "(", ")")?;
        if name.matches('.').count() > DEPTH_MAX {
            return Err(tokens.expected(&format!("an option's name with at most {DEPTH_MAX} dots")));
        }
    }
    tokens.expect("=")?;
    Ok((name, constant(tokens)?))
}

/// Reads a name, which may stand between two signs.
fn enclosed(tokens: &mut Tokens, open: &str, close: &str) -> Parsed<String> {
    if !tokens.take(open) {
        return tokens.word();
    }
    let mut name = tokens.dotted()?;
    // The content of an `Any` is named by its URL.
    if open == "[" && tokens.take("/") {
        name = format!("{name}/{}", tokens.dotted()?);
    }
    tokens.expect(close).map(|()| format!("{open}{name}{close}"))
}

fn constant(tokens: &mut Tokens) -> Parsed<Constant> {
    let member = |tokens: &mut Tokens| {
        let name = enclosed(tokens, "[", "]")?;
        tokens.take(":");
        Ok((name, constant(tokens)?))
    };
    if tokens.is_at_string() {
        tokens.bytes().map(Constant::Text)
    } else if tokens.take("[") {
        list(tokens, "]", constant).map(Constant::List)
    } else if tokens.take("{") {
        list(tokens, "}", member).map(Constant::message)
    } else if tokens.take("<") {
        list(tokens, ">", member).map(Constant::message)
    } else {
        tokens.signed().map(Constant::Word)
    }
}

fn list<T>(tokens: &mut Tokens, end: &str, item: fn(&mut Tokens) -> Parsed<T>) -> Parsed<Vec<T>> {
    let mut items = Vec::new();
    tokens.until(end, |tokens| {
        items.push(item(tokens)?);
        _ = tokens.take(",") || tokens.take(";");
        Ok(())
    })?;
    items.shrink_to_fit();
    Ok(items)
}
