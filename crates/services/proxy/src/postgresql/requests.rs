//! The messages of a client. Their bytes are hostile.

use super::replies::PgError;
use ottla_sql::{PgContext, PgParameter, PgType, default_variables, parse_postgres, split_postgres};

const SSL_REQUEST: u32 = 80_877_103;
const GSS_REQUEST: u32 = 80_877_104;
const CANCEL_REQUEST: u32 = 80_877_102;
const MAJOR_VERSION: u32 = 3;

/// The first message of a connection, which has no tag.
pub(super) enum Greeting<'a> {
    Tls,
    Gss,
    Cancel(CancelKey),
    Start { minor_version: u32, settings: Vec<[&'a str; 2]> },
}

/// Names a connection to another one that cancels its statement.
pub(super) type CancelKey = [u8; 8];

/// Whether `Describe` or `Close` means a prepared statement or a portal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PreparedKind {
    Statement,
    Portal,
}

pub(super) enum ClientMessage<'a> {
    Query(&'a str),
    Parse {
        name: &'a str,
        text: &'a str,
        oids: Vec<u32>,
    },
    Bind(Binding<'a>),
    Describe(PreparedKind, &'a str),
    /// With 0 rows, it returns all.
    Execute {
        portal: &'a str,
        rows_max: u32,
    },
    Close(PreparedKind, &'a str),
    Password(&'a str),
    Flush,
    Sync,
    Terminate,
}

pub(super) struct Binding<'a> {
    pub(super) portal: &'a str,
    pub(super) statement: &'a str,
    pub(super) parameter_formats: Formats,
    pub(super) parameters: Vec<Option<&'a [u8]>>,
    pub(super) result_formats: Formats,
}

/// Which values are binary. Without an entry none is, and a single entry holds for all.
#[derive(Clone, Default)]
pub(super) struct Formats(Vec<bool>);

struct MessageFields<'a>(&'a [u8]);

impl Formats {
    pub(super) fn is_binary(&self, at: usize) -> bool {
        self.0.get(at).or(self.0.first()) == Some(&true)
    }

    pub(super) fn check(&self, values: usize) -> Result<(), PgError> {
        let is_fitting = self.0.len() <= 1 || self.0.len() == values;
        is_fitting
            .then_some(())
            .ok_or_else(|| PgError::protocol(format!("there are {} formats for {values} values", self.0.len())))
    }
}

impl<'a> Greeting<'a> {
    pub(super) fn decode(body: &'a [u8]) -> Option<Greeting<'a>> {
        let mut fields = MessageFields(body);
        let greeting = match u32::from_be_bytes(fields.array()?) {
            SSL_REQUEST => Greeting::Tls,
            GSS_REQUEST => Greeting::Gss,
            CANCEL_REQUEST => Greeting::Cancel(fields.array()?),
            version if version >> 16 == MAJOR_VERSION => {
                let mut settings = Vec::new();
                while let Some(name) = Some(fields.text()?).filter(|name| !name.is_empty()) {
                    settings.push([name, fields.text()?]);
                }
                Greeting::Start { minor_version: version & 0xffff, settings }
            }
            _ => return None,
        };
        fields.0.is_empty().then_some(greeting)
    }
}

impl<'a> ClientMessage<'a> {
    /// Returns None for an unknown tag, a wrong length, or a text that is not UTF-8.
    pub(super) fn decode(tag: u8, body: &'a [u8]) -> Option<ClientMessage<'a>> {
        let mut fields = MessageFields(body);
        let message = match tag {
            b'Q' => ClientMessage::Query(fields.text()?),
            b'P' => ClientMessage::Parse {
                name: fields.text()?,
                text: fields.text()?,
                oids: fields.list(|it| it.array().map(u32::from_be_bytes))?,
            },
            b'B' => ClientMessage::Bind(Binding {
                portal: fields.text()?,
                statement: fields.text()?,
                parameter_formats: fields.formats()?,
                parameters: fields.list(MessageFields::value)?,
                result_formats: fields.formats()?,
            }),
            b'D' => ClientMessage::Describe(fields.target()?, fields.text()?),
            b'E' => ClientMessage::Execute { portal: fields.text()?, rows_max: u32::from_be_bytes(fields.array()?) },
            b'C' => ClientMessage::Close(fields.target()?, fields.text()?),
            b'p' => ClientMessage::Password(fields.text()?),
            b'H' => ClientMessage::Flush,
            b'S' => ClientMessage::Sync,
            b'X' => ClientMessage::Terminate,
            _ => return None,
        };
        fields.0.is_empty().then_some(message)
    }
}

impl<'a> MessageFields<'a> {
    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.0.split_off(..N)?.try_into().ok()
    }

    fn text(&mut self) -> Option<&'a str> {
        let length = self.0.iter().position(|byte| *byte == 0)?;
        str::from_utf8(&self.0.split_off(..=length)?[..length]).ok()
    }

    /// The list grows only with the items that the message has.
    fn list<T>(&mut self, item: fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        (0..u16::from_be_bytes(self.array()?)).map(|_| item(self)).collect()
    }

    fn formats(&mut self) -> Option<Formats> {
        self.list(|it| it.array().map(u16::from_be_bytes).filter(|code| *code <= 1).map(|code| code == 1)).map(Formats)
    }

    #[expect(clippy::option_option, reason = "the inner None is a null")]
    fn value(&mut self) -> Option<Option<&'a [u8]>> {
        match i32::from_be_bytes(self.array()?) {
            -1 => Some(None),
            length => self.0.split_off(..usize::try_from(length).ok()?).map(Some),
        }
    }

    fn target(&mut self) -> Option<PreparedKind> {
        match &self.array()? {
            b"S" => Some(PreparedKind::Statement),
            b"P" => Some(PreparedKind::Portal),
            _ => None,
        }
    }
}

/// Reads bytes as a greeting, as a tag with a message, and as a binary parameter. Returns whether they are one of the first two.
#[doc(hidden)]
#[must_use]
pub fn is_postgres_message(bytes: &[u8]) -> bool {
    let mut fields = MessageFields(bytes);
    let typed = fields.array().map(u32::from_be_bytes).and_then(PgType::of_oid);
    let parameter = typed.map(|of| PgParameter::of(of, of.read_binary(fields.0))).unwrap_or_default();
    let context = PgContext { parameters: vec![parameter], variables: default_variables().into() };
    let message = bytes.split_first().and_then(|(tag, body)| ClientMessage::decode(*tag, body));
    if let Some(ClientMessage::Query(text) | ClientMessage::Parse { text, .. }) = message {
        split_postgres(text).into_iter().flatten().for_each(|part| drop(parse_postgres(&text[part.range], &context)));
    }
    message.is_some() || Greeting::decode(bytes).is_some()
}
