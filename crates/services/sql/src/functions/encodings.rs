//! Functions between bytes, texts and numbers.

use super::Arguments;
use super::FunctionBody::Strict;
use super::call::string;
use super::numbers::random_bits;
use crate::types::{Computed, bad};
use base64::prelude::{BASE64_STANDARD, Engine};
use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use md5::{Digest, Md5};
use ottla_connector::Value;

functions! {
    "TO_BYTES" "STRING, STRING -> BYTES" "Returns the bytes for which a text stands in `'hex'`, `'utf8'`, `'ascii'` or `'base64'`."
        "LEN(TO_BYTES('00ff', 'hex'))" => "2", Strict(|it| decoded(it.text(0), it.text(1)).map(Value::Bytes));
    "FROM_BYTES" "BYTES, STRING -> STRING" "Writes bytes as a text in one of these encodings."
        "FROM_BYTES(TO_BYTES('é', 'utf8'), 'hex')" => r#""C3A9""#, Strict(from_bytes);
    "ENCODE" "STRING, STRING, STRING -> STRING" "Converts a text from one of these encodings to another."
        "ENCODE('é', 'utf8', 'base64')" => r#""w6k=""#,
        Strict(|it| encoded(&decoded(it.text(0), it.text(1))?, it.text(2)).map(Value::String));
    "INT_FROM_BYTES" "BYTES, [STRING] -> INT" "Reads 4 bytes in the order `'BIG_ENDIAN'` (the default) or `'LITTLE_ENDIAN'`."
        "INT_FROM_BYTES(TO_BYTES('00000100', 'hex'))" => "256", Strict(|it| Ok(Value::Int32(i32::from_be_bytes(big_endian(it)?))));
    "BIGINT_FROM_BYTES" "BYTES, [STRING] -> BIGINT" "Like `INT_FROM_BYTES`, for 8 bytes."
        "BIGINT_FROM_BYTES(TO_BYTES('0100000000000000', 'hex'), 'LITTLE_ENDIAN')" => "1",
        Strict(|it| Ok(Value::Int64(i64::from_be_bytes(big_endian(it)?))));
    "DOUBLE_FROM_BYTES" "BYTES, [STRING] -> DOUBLE" "Like `INT_FROM_BYTES`, for the 8 bytes of a double."
        "DOUBLE_FROM_BYTES(TO_BYTES('4000000000000000', 'hex'))" => "2.0",
        Strict(|it| Ok(Value::Float64(f64::from_be_bytes(big_endian(it)?))));
    "CHR" "INT -> STRING | STRING -> STRING" r"Returns the character with a code, or with an escape such as `'\u00e9'`."
        "CHR(233)" => r#""é""#, Strict(|it| Ok(character(it.value(0)).map_or(Value::Null, Value::String)));
    "MD5" "STRING -> STRING" "Returns the MD5 hash in hexadecimal digits." "MD5('')" => r#""d41d8cd98f00b204e9800998ecf8427e""#,
        Strict(|it| Ok(string(HEXLOWER.encode(&Md5::digest(it.bytes(0))))));
    "UUID" "[BYTES] -> STRING" "Returns a random UUID, or the text of the UUID in 16 bytes." "LEN(UUID())" => "36", Strict(uuid);
}

fn unknown_encoding() -> ottla_connector::data::BadRecord {
    bad("the encoding is 'hex', 'utf8', 'ascii' or 'base64'")
}

fn decoded(text: &str, encoding: &str) -> Computed<Vec<u8>> {
    match encoding.to_lowercase().as_str() {
        "utf8" => Ok(text.into()),
        "ascii" => Ok(text.chars().map(|letter| if letter.is_ascii() { letter as u8 } else { b'?' }).collect()),
        "base64" => BASE64_STANDARD.decode(text.replace(['\r', '\n'], "")).map_err(|_| bad("the text is no Base64")),
        "hex" => {
            let in_quotes = text.strip_prefix(['x', 'X']).and_then(|it| it.strip_prefix('\'')?.strip_suffix('\''));
            let with_prefix = text.strip_prefix("0x").map(|digits| "0".repeat(digits.len() % 2) + digits);
            let digits = with_prefix.as_deref().or(in_quotes).unwrap_or(text);
            HEXLOWER_PERMISSIVE.decode(digits.as_bytes()).map_err(|_| bad("the text is no pairs of hexadecimal digits"))
        }
        _ => Err(unknown_encoding()),
    }
}

fn encoded(bytes: &[u8], encoding: &str) -> Computed<String> {
    match encoding.to_lowercase().as_str() {
        "utf8" => Ok(String::from_utf8_lossy(bytes).into_owned()),
        "ascii" => Ok(bytes.iter().map(|byte| if byte.is_ascii() { char::from(*byte) } else { '\u{fffd}' }).collect()),
        "base64" => Ok(BASE64_STANDARD.encode(bytes)),
        "hex" => Ok(HEXLOWER.encode(bytes)),
        _ => Err(unknown_encoding()),
    }
}

/// Unlike `ENCODE`, ksqlDB's `FROM_BYTES` writes hexadecimal digits as capitals.
fn from_bytes(arguments: &Arguments<'_>) -> Computed<Value> {
    let text = encoded(arguments.bytes(0), arguments.text(1))?;
    Ok(string(if arguments.text(1).eq_ignore_ascii_case("hex") { text.to_uppercase() } else { text }))
}

fn big_endian<const N: usize>(arguments: &Arguments<'_>) -> Computed<[u8; N]> {
    let mut bytes: [u8; N] = arguments.bytes(0).try_into().map_err(|_| bad(format!("the number needs {N} bytes")))?;
    match arguments.text(1).to_uppercase().as_str() {
        "" | "BIG_ENDIAN" => {}
        "LITTLE_ENDIAN" => bytes.reverse(),
        _ => return Err(bad("the order is 'BIG_ENDIAN' or 'LITTLE_ENDIAN'")),
    }
    Ok(bytes)
}

fn character(code: &Value) -> Option<String> {
    let Value::String(escapes) = code else { return char::from_u32(code.as_i64()?.try_into().ok()?).map(String::from) };
    let units = escapes.strip_prefix("\\u")?.split("\\u").map(|digits| u16::from_str_radix(digits, 16).ok());
    String::from_utf16(&units.collect::<Option<Vec<u16>>>()?).ok()
}

fn uuid(arguments: &Arguments<'_>) -> Computed<Value> {
    let bits = if arguments.values.is_empty() {
        // Six bits name the version 4 and the variant.
        let random = u128::from(random_bits()) << 64 | u128::from(random_bits());
        random & !(0xf << 76 | 0b11 << 62) | 4 << 76 | 0b10 << 62
    } else {
        u128::from_be_bytes(big_endian(arguments)?)
    };
    let digits = format!("{bits:032x}");
    Ok(string([0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &digits[part]).join("-")))
}
