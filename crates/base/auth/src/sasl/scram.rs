//! The four messages of SCRAM, read from foreign bytes.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

/// `n,[a=AUTHZID],n=USER,r=NONCE[,EXTENSION=VALUE…]`
#[derive(PartialEq, Eq, Debug)]
pub(super) struct ClientFirst<'a> {
    /// Whom the client wants to speak for; empty for the user.
    pub(super) authorization_id: String,
    pub(super) user: String,
    pub(super) nonce: &'a str,
    /// The user is the id of a delegation token (`tokenauth=true`, KIP-48).
    pub(super) is_token: bool,
    /// The message without its first two fields, which both ends sign.
    pub(super) bare: &'a str,
}

impl ClientFirst<'_> {
    pub(super) fn parse(bytes: &[u8]) -> Option<ClientFirst<'_>> {
        let text = text(bytes)?;
        // Only "n": neither end binds the exchange to a TLS channel.
        let (authorization_id, bare) = text.strip_prefix("n,")?.split_once(',')?;
        let authorization_id = read_authorization_id(authorization_id)?;
        let mut fields = bare.split(',');
        let user = unescaped(fields.next()?.strip_prefix("n=")?)?;
        let nonce = nonce(fields.next()?)?;
        let mut is_token = false;
        for extension in fields {
            let (name, value) = extension.split_once('=').filter(|(name, value)| is_name(name) && !value.is_empty())?;
            is_token |= name == "tokenauth" && value.eq_ignore_ascii_case("true");
        }
        Some(ClientFirst { authorization_id, user, nonce, is_token, bare })
    }
}

/// `r=NONCE,s=SALT,i=ITERATIONS[,…]`
#[derive(PartialEq, Eq, Debug)]
pub(super) struct ServerFirst<'a> {
    pub(super) nonce: &'a str,
    pub(super) salt: Vec<u8>,
    pub(super) iterations: u32,
}

impl ServerFirst<'_> {
    pub(super) fn parse(bytes: &[u8]) -> Option<ServerFirst<'_>> {
        let mut fields = text(bytes)?.split(',');
        let nonce = nonce(fields.next()?)?;
        let salt = BASE64_STANDARD.decode(fields.next()?.strip_prefix("s=")?).ok()?;
        let iterations = fields.next()?.strip_prefix("i=")?.parse().ok().filter(|count| *count > 0)?;
        Some(ServerFirst { nonce, salt, iterations })
    }
}

/// `c=CHANNEL,r=NONCE[,…],p=PROOF`
#[derive(PartialEq, Eq, Debug)]
pub(super) struct ClientFinal<'a> {
    pub(super) nonce: &'a str,
    pub(super) proof: Vec<u8>,
    /// What both ends sign of it.
    pub(super) without_proof: &'a str,
}

impl ClientFinal<'_> {
    pub(super) fn parse(bytes: &[u8]) -> Option<ClientFinal<'_>> {
        let (without_proof, proof) = text(bytes)?.rsplit_once(",p=")?;
        let mut fields = without_proof.split(',');
        BASE64_STANDARD.decode(fields.next()?.strip_prefix("c=")?).ok()?;
        let nonce = nonce(fields.next()?)?;
        Some(ClientFinal { nonce, proof: BASE64_STANDARD.decode(proof).ok()?, without_proof })
    }
}

/// `v=SIGNATURE[,…]`, or `e=ERROR[,…]` as an error.
pub(super) fn server_final(bytes: &[u8]) -> Option<Result<Vec<u8>, String>> {
    let first = text(bytes)?.split(',').next()?;
    if let Some(error) = first.strip_prefix("e=") {
        return Some(Err(error.to_owned()));
    }
    Some(Ok(BASE64_STANDARD.decode(first.strip_prefix("v=")?).ok()?))
}

/// Reads `a=NAME`, or nothing.
pub(super) fn read_authorization_id(field: &str) -> Option<String> {
    if field.is_empty() { Some(String::new()) } else { unescaped(field.strip_prefix("a=")?) }
}

/// A name as SCRAM's messages have it.
pub(super) fn escaped(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

fn unescaped(name: &str) -> Option<String> {
    let mut parts = name.split('=');
    let mut plain = parts.next()?.to_owned();
    for part in parts {
        let (sign, rest) = (part.get(..2)?, part.get(2..)?);
        plain.push(match sign {
            "2C" => ',',
            "3D" => '=',
            _ => return None,
        });
        plain.push_str(rest);
    }
    (!plain.is_empty()).then_some(plain)
}

fn nonce(field: &str) -> Option<&str> {
    field.strip_prefix("r=").filter(|nonce| !nonce.is_empty() && nonce.bytes().all(|byte| byte.is_ascii_graphic()))
}

fn is_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphabetic())
}

fn text(bytes: &[u8]) -> Option<&str> {
    std::str::from_utf8(bytes).ok().filter(|text| !text.contains('\0'))
}

/// Combines a key with a signature, both ways: key ^ signature = proof, proof ^ signature = key.
pub(super) fn xor(one: &[u8], other: &[u8]) -> Vec<u8> {
    one.iter().zip(other).map(|(one, other)| one ^ other).collect()
}
