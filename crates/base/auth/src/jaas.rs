//! JAAS files, `Section { MODULE required name="value" …; … };`, cut into strings of the form that `sasl.jaas.config` has.

use ottla_host::java::{JAAS_FILE, JavaError, SystemProperties};
use ottla_host::text;
use regex::Regex;
use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::Read;

/// Size limit of a JAAS file.
const FILE_BYTES_MAX: u64 = 16 << 20;
/// Matches a comment or, in the first group, a quoted text, a word or a sign.
const TOKEN: &str = r#"(?s:/\*.*?\*/)|/.*|("(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|[^[:space:]{};=/"']+|[^[:space:]])"#;
const FLAGS: [&str; 4] = ["required", "requisite", "sufficient", "optional"];
/// Options by which a process logs in to others.
const OWN_LOGIN: [&str; 2] = ["username", "password"];
/// Package of Kafka's own login modules.
const KAFKA: &str = "org.apache.kafka.common.security.";
/// The login module of GSSAPI, which other mechanisms do not consult.
const KERBEROS: &str = "Krb5LoginModule";

/// The login modules of a JAAS file by section.
pub struct JaasFile(BTreeMap<String, Vec<Module>>);

struct Module {
    class: String,
    flag: String,
    /// Values are in quotation marks, with their escapes as they were written.
    options: BTreeMap<String, String>,
}

/// Returns the value of a system property.
type Properties<'a> = &'a dyn Fn(&str) -> Option<&'a str>;

struct Parser<'a> {
    text: &'a str,
    /// The remaining tokens with their positions, last first.
    tokens: Vec<(usize, &'a str)>,
    properties: Properties<'a>,
}

impl JaasFile {
    /// Reads the file that `java.security.auth.login.config` names; None if the property is not set. Blocks.
    ///
    /// # Errors
    /// The file cannot be read or is malformed.
    pub fn named_by(java: &SystemProperties) -> Result<Option<JaasFile>, JavaError> {
        let Some(path) = java.get(JAAS_FILE).filter(|path| !path.is_empty()) else { return Ok(None) };
        // Java accepts a URL, and a second `=` that means "only this file".
        let path = path.trim_start_matches('=').trim_start_matches("file://").trim_start_matches("file:");
        let file = read(path).and_then(|text| JaasFile::parse(&text, &|name| java.get(name)));
        file.map(Some).map_err(|reason| JavaError::JaasFile { path: path.to_owned(), reason })
    }

    /// Parses a file. An error names the line but not its text, which may be a password.
    fn parse<'a>(text: &'a str, properties: Properties<'a>) -> Result<JaasFile, String> {
        let pattern = Regex::new(TOKEN).expect("the constant pattern is valid");
        let found = pattern.captures_iter(text).filter_map(|groups| groups.get(1));
        let mut tokens: Vec<_> = found.map(|token| (token.start(), token.as_str())).collect();
        tokens.reverse();
        let mut parser = Parser { text, tokens, properties };
        let mut sections = BTreeMap::new();
        while !parser.tokens.is_empty() {
            let name = parser.word("the name of a section")?.trim_matches('"');
            if sections.insert(name.to_owned(), parser.modules()?).is_some() {
                return Err(format!("it has the section {name} twice"));
            }
        }
        sections.retain(|_, modules| !modules.is_empty());
        Ok(JaasFile(sections))
    }

    /// Returns a JAAS string for each module of a section.
    #[must_use]
    pub fn section(&self, name: &str) -> Option<Vec<String>> {
        Some(self.0.get(name)?.iter().map(Module::to_string).collect())
    }

    /// Returns the one JAAS string that has the effect of a section on the SASL mechanism whose login module is `class`.
    ///
    /// As in Kafka, the first module that has an option wins, and the first user name and password serve all mechanisms.
    /// Kerberos takes its own first module alone.
    /// A third party's module is returned as it is, so that the caller refuses it instead of ignoring it.
    #[must_use]
    pub fn login(&self, section: &str, class: &str) -> Option<String> {
        let mut modules = self.0.get(section)?.iter();
        if class.ends_with(KERBEROS) {
            let is_foreign = |module: &&Module| module.class != class && !module.class.starts_with(KAFKA);
            let foreign = modules.clone().find(is_foreign);
            return foreign.or_else(|| modules.find(|module| module.class == class)).map(Module::to_string);
        }
        let modules = modules.filter(|module| !module.class.ends_with(KERBEROS));
        let mut options = BTreeMap::new();
        for module in modules.rev() {
            if !module.class.starts_with(KAFKA) {
                return Some(module.to_string());
            }
            let applies = |name: &str| module.class == class || OWN_LOGIN.contains(&name);
            options.extend(module.options.clone().into_iter().filter(|(name, _)| applies(name)));
        }
        Some(Module { class: class.to_owned(), flag: FLAGS[0].to_owned(), options }.to_string())
    }
}

impl fmt::Display for Module {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.class, self.flag)?;
        for (name, value) in &self.options {
            write!(f, " \"{name}\"={value}")?;
        }
        f.write_str(";")
    }
}

impl<'a> Parser<'a> {
    fn modules(&mut self) -> Result<Vec<Module>, String> {
        self.sign("{")?;
        let mut modules = Vec::new();
        while !self.skips("}") {
            modules.push(self.module()?);
        }
        self.sign(";")?;
        Ok(modules)
    }

    fn module(&mut self) -> Result<Module, String> {
        let class = self.word("a login module or }")?.trim_matches('"').to_owned();
        let is_flag = |token: &str| FLAGS.iter().any(|flag| flag.eq_ignore_ascii_case(token));
        let flag = self.take("required, requisite, sufficient or optional", is_flag)?.to_owned();
        let mut options = BTreeMap::new();
        while !self.skips(";") {
            let name = self.word("an option or ;")?.trim_matches('"').to_owned();
            self.sign("=")?;
            let value = self.word("a value in quotation marks")?;
            let value = if value.starts_with(['"', '\'']) { self.expand(value) } else { Some(format!("\"{value}\"")) };
            let value =
                value.ok_or_else(|| format!("the option {name} refers to a system property that is not set"))?;
            options.insert(name, value);
        }
        Ok(Module { class, flag, options })
    }

    /// Replaces each `${name}` in a quoted value by the system property; None if one is not set.
    fn expand(&self, mut value: &str) -> Option<String> {
        let mut expanded = String::new();
        while let Some((before, rest)) = value.split_once("${")
            && let Some((name, after)) = rest.split_once('}')
        {
            let text = if name == "/" { name } else { (self.properties)(name)? };
            expanded.push_str(before);
            expanded.push_str(&text.replace('\\', "\\\\").replace('"', "\\\"").replace('\'', "\\'"));
            value = after;
        }
        Some(expanded + value)
    }

    fn word(&mut self, expected: &str) -> Result<&'a str, String> {
        self.take(expected, |token| !matches!(token, "{" | "}" | ";" | "=" | "\"" | "'"))
    }

    fn sign(&mut self, sign: &str) -> Result<(), String> {
        self.take(sign, |token| token == sign).map(drop)
    }

    fn skips(&mut self, sign: &str) -> bool {
        self.tokens.pop_if(|(_, token)| *token == sign).is_some()
    }

    fn take(&mut self, expected: &str, fits: impl Fn(&str) -> bool) -> Result<&'a str, String> {
        match self.tokens.pop() {
            Some((_, token)) if fits(token) => Ok(token),
            Some((at, _)) => Err(format!("line {}: expected {expected}", self.text[..at].matches('\n').count() + 1)),
            None => Err(format!("end of the file: expected {expected}")),
        }
    }
}

fn read(path: &str) -> Result<String, String> {
    let mut bytes = Vec::new();
    let length = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    if length.map_err(|error| error.to_string())? as u64 > FILE_BYTES_MAX {
        return Err(format!("it has more than {FILE_BYTES_MAX} bytes"));
    }
    text::decode_properties(&bytes).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests;
