//! Writes a Protobuf file in the layout that Confluent's registry stores: statements by kind, a blank line between kinds.

use super::tokens::ESCAPES;
use super::tree::{Block, Constant, Field, File, Method, Range, Ranges, Setting};

pub(super) fn print(file: &File) -> String {
    let syntax = lines(&file.syntax, |syntax| format!("syntax = \"{syntax}\";"));
    let package = if file.package.is_empty() { String::new() } else { format!("package {};\n", file.package) };
    let imports = lines(&file.imports, |path| format!("import {};", quoted(path.as_bytes())))
        + &lines(&file.public_imports, |path| format!("import public {};", quoted(path.as_bytes())));
    let body = &file.body;
    let sections = [
        imports,
        statements(&body.options),
        types(body),
        blocks("extend", &body.extends),
        blocks("service", &body.services),
    ];
    sections.iter().filter(|section| !section.is_empty()).fold(syntax + &package, |text, section| text + "\n" + section)
}

fn types(block: &Block) -> String {
    let enumeration = |block: &Block| format!("enum {} {}", block.name, braces(&[sections(block).concat()]));
    blocks("message", &block.messages) + &lines(&block.enums, enumeration)
}

fn blocks(keyword: &str, blocks: &[Block]) -> String {
    lines(blocks, |block| format!("{keyword} {} {}", block.name, braces(&sections(block))))
}

fn sections(block: &Block) -> [String; 9] {
    [
        lines(&block.reserved, |reserved| ranges("reserved", reserved)),
        statements(&block.options),
        lines(&block.fields, |one| field(one) + ";"),
        blocks("oneof", &block.oneofs),
        lines(&block.groups, |(head, body)| format!("{} {}", field(head), braces(&sections(body)))),
        lines(&block.extensions, |extensions| ranges("extensions", extensions)),
        blocks("extend", &block.extends),
        types(block),
        lines(&block.methods, method),
    ]
}

fn braces(sections: &[String]) -> String {
    let filled = sections.iter().filter(|section| !section.is_empty());
    filled.fold("{".to_owned(), |text, section| text + "\n" + &indented(section)) + "}"
}

fn field(field: &Field) -> String {
    let of = field.key.as_ref().map_or_else(|| field.of.clone(), |key| format!("map<{key}, {}>", field.of));
    let head = format!("{} {of} {}", field.label.unwrap_or_default(), field.name);
    format!("{} = {}{}", head.trim_start(), field.number, trailing(&field.options))
}

fn method(method: &Method) -> String {
    let [request, response] =
        method.sides.each_ref().map(|(is_stream, of)| format!("{}{of}", if *is_stream { "stream " } else { "" }));
    let options =
        if method.options.is_empty() { String::new() } else { format!(" {}", braces(&[statements(&method.options)])) };
    format!("rpc {} ({request}) returns ({response}){options};", method.name)
}

fn ranges(keyword: &str, statement: &Ranges) -> String {
    let range = |range: &Range| match range {
        Range::Numbers(first, None) => first.to_string(),
        Range::Numbers(first, Some(last)) if *last >= statement.highest => format!("{first} to max"),
        Range::Numbers(first, Some(last)) => format!("{first} to {last}"),
        Range::Name(name) => quoted(name.as_bytes()),
    };
    let ranges: Vec<String> = statement.ranges.iter().map(range).collect();
    format!("{keyword} {}{};", ranges.join(", "), trailing(&statement.options))
}

fn statements(options: &[Setting]) -> String {
    lines(options, |one| format!("option {};", option(one)))
}

fn trailing(options: &[Setting]) -> String {
    match options {
        [] => String::new(),
        [one] => format!(" [{}]", option(one)),
        all => format!(" [\n{}]", listed(all, option)),
    }
}

fn option((name, value): &Setting) -> String {
    match value {
        Constant::List(items) if items.len() == 1 => format!("{name} = [{}]", constant(&items[0])),
        value => format!("{name} = {}", constant(value)),
    }
}

fn constant(value: &Constant) -> String {
    match value {
        Constant::Word(word) => word.clone(),
        Constant::Text(bytes) => quoted(bytes),
        Constant::List(items) => format!("[\n{}]", listed(items, constant)),
        Constant::Message(members) => {
            format!("{{\n{}}}", listed(members, |(name, value)| format!("{name}: {}", constant(value))))
        }
    }
}

/// Returns the members of an option's value on one line, in Protobuf's text format.
pub(super) fn text_format(members: &[Setting]) -> String {
    fn value(constant: &Constant) -> String {
        match constant {
            Constant::Word(word) => word.clone(),
            Constant::Text(bytes) => format!("\"{}\"", escaped(bytes)),
            Constant::List(items) => format!("[{}]", items.iter().map(value).collect::<Vec<_>>().join(",")),
            Constant::Message(members) => format!("{{{}}}", text_format(members)),
        }
    }
    members.iter().map(|(name, constant)| format!("{name}:{}", value(constant))).collect::<Vec<_>>().join(" ")
}

/// Returns bytes in ASCII, as a descriptor spells them.
pub(super) fn escaped(bytes: &[u8]) -> String {
    let mut text = String::new();
    for byte in bytes {
        match byte {
            b' '..=b'~' | b'\n' | b'\r' | b'\t' => text.extend(byte.escape_ascii().map(char::from)),
            _ => text += &format!("\\{byte:03o}"),
        }
    }
    text
}

fn quoted(bytes: &[u8]) -> String {
    let mut text = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match ESCAPES.iter().find(|(_, meant)| *meant == letter) {
                Some((name, _)) => text.extend(['\\', *name]),
                None if letter == '\0' => text += "\\000",
                None => text.push(letter),
            }
        }
        text.extend(chunk.invalid().iter().map(|byte| format!("\\{byte:03o}")));
    }
    text + "\""
}

fn listed<T>(items: &[T], write: impl Fn(&T) -> String) -> String {
    indented(&items.iter().map(write).collect::<Vec<_>>().join(",\n"))
}

/// Indents every line, the empty ones too.
fn indented(text: &str) -> String {
    text.lines().flat_map(|line| ["  ", line, "\n"]).collect()
}

fn lines<T>(items: impl IntoIterator<Item = T>, write: impl Fn(T) -> String) -> String {
    items.into_iter().map(|item| write(item) + "\n").collect()
}
