//! The limits on the size of an Avro schema. They are checked before its JSON is parsed.

use crate::source::InvalidSchema;

/// The most bytes of a schema and its imports.
const BYTES_MAX: usize = 16 << 20;
/// The most parts of a schema and its imports. A part takes about 110 bytes in each of up to three copies.
const PARTS_MAX: usize = 400_000;
const PARTS_PER_OBJECT: usize = 4;

/// The size of the texts so far.
#[derive(Default)]
pub(super) struct Size {
    bytes: usize,
    parts: usize,
}

impl Size {
    /// Counts a text, and returns it without the comments that Avro's Java parser allows, such as a licence.
    pub(super) fn admit(&mut self, text: &str) -> Result<String, InvalidSchema> {
        self.bytes += text.len();
        if self.bytes > BYTES_MAX {
            return Err(InvalidSchema(format!("the schema and its references have over {BYTES_MAX} bytes")));
        }
        let mut json = String::with_capacity(text.len());
        let mut rest = text;
        while let Some(at) = rest.bytes().position(|byte| matches!(byte, b'"' | b'/' | b'{' | b'[' | b',')) {
            let (before, marked) = rest.split_at(at);
            let comment = comment_length(marked);
            let (token, behind) = marked.split_at(comment.unwrap_or_else(|| token_length(marked)));
            json.extend([before, if comment.is_some() { "" } else { token }]);
            self.add(match token {
                "{" => PARTS_PER_OBJECT,
                "[" | "," => 1,
                _ => 0,
            })?;
            rest = behind;
        }
        Ok(json + rest)
    }

    /// Counts parts.
    pub(super) fn add(&mut self, parts: usize) -> Result<(), InvalidSchema> {
        self.parts += parts;
        if self.parts > PARTS_MAX {
            return Err(InvalidSchema(format!(
                "the schema and its references have over {PARTS_MAX} parts, which is about 40,000 fields"
            )));
        }
        Ok(())
    }
}

/// Returns the bytes of the comment with which `text` begins.
fn comment_length(text: &str) -> Option<usize> {
    let end = match text.get(..2)? {
        "//" => text.find('\n'),
        "/*" => text[2..].find("*/").map(|at| at + 4),
        _ => return None,
    };
    Some(end.unwrap_or(text.len()))
}

/// Returns the bytes of the string or the mark with which `text` begins.
fn token_length(text: &str) -> usize {
    let Some(content) = text.strip_prefix('"') else { return 1 };
    let mut is_escaped = false;
    let end = content.bytes().position(|byte| {
        let is_end = !is_escaped && byte == b'"';
        is_escaped = !is_escaped && byte == b'\\';
        is_end
    });
    end.map_or(text.len(), |at| at + 2)
}
