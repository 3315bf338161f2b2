//! Strimzi's config providers: `${name:NAMESPACE/OBJECT:KEY}` stands for a value of a Secret or a ConfigMap.

mod api;

pub(crate) use api::{Kind, Object};

use crate::failure::Failure;
use api::Values;
use ottla_host::properties::providers::{ForeignTexts, PROVIDERS, ProviderError, Providers};
use std::collections::BTreeMap;

/// Fetches the texts of all references to these providers. Any other class that is not built in is an error.
pub(super) fn texts(providers: &Providers, settings: &BTreeMap<String, String>) -> Result<ForeignTexts, ProviderError> {
    let mut texts = ForeignTexts::new();
    for (name, class) in providers.foreign() {
        let kind = match class {
            "io.strimzi.kafka.KubernetesSecretConfigProvider" => Kind::Secret,
            "io.strimzi.kafka.KubernetesConfigMapConfigProvider" => Kind::ConfigMap,
            _ => return Err(ProviderError::Class { name: name.to_owned(), class: class.to_owned() }),
        };
        let separator = settings.get(&format!("{PROVIDERS}.{name}.param.separator")).map_or("\n", String::as_str);
        for (reference, setting) in providers.foreign_references(settings) {
            let Some(rest) = reference.trim_end_matches('}').strip_prefix(&format!("${{{name}:")) else { continue };
            let (path, keys) = rest.split_once(':').unwrap_or(("", rest));
            let text = Object::at(kind, path).and_then(|object| read(&object, keys, separator));
            let text = text.map_err(|failure| ProviderError::Value {
                setting: setting.to_owned(),
                reference: reference.to_owned(),
                reason: failure.to_string(),
            })?;
            texts.insert(reference.to_owned(), text);
        }
    }
    Ok(texts)
}

/// Returns the values whose keys match a glob such as `*.crt`, joined in the order of their keys.
pub(crate) fn read(object: &Object, keys: &str, separator: &str) -> Result<String, Failure> {
    let values = object.values()?;
    let texts = matching(&values, keys)?;
    if texts.is_empty() {
        // Strimzi's provider returns an empty text, which would become an empty password.
        return Err(Failure::new(format!("{object} has no key {keys}; it has {:?}", values.keys())));
    }
    Ok(texts.join(separator))
}

fn matching<'a>(values: &'a Values, glob: &str) -> Result<Vec<&'a str>, Failure> {
    // A key has only letters, digits, `-`, `_` and `.`.
    let pattern = glob.replace('.', "\\.").replace('?', ".").replace('*', ".*").replace("[!", "[^");
    let mut texts = Vec::new();
    for (key, value) in values {
        if ottla_java::pattern::matches(&pattern, key).map_err(Failure::of)? {
            texts.push(str::from_utf8(value).map_err(|_| Failure::new(format!("{key} is not UTF-8 text")))?);
        }
    }
    Ok(texts)
}

#[cfg(test)]
mod tests {
    use super::{Kind, Object, matching};

    #[test]
    fn glob_selects_values_in_the_order_of_their_keys() {
        let values = [("ca.crt", &b"new"[..]), ("ca-1.crt", b"old"), ("ca-crt", b"other"), ("ca.p12", b"\xff")];
        let values = values.map(|(key, value)| (key.to_owned(), value.to_vec())).into();
        assert_eq!(matching(&values, "*.crt").unwrap(), ["old", "new"]);
        assert_eq!(matching(&values, "ca.crt").unwrap(), ["new"]);
        assert!(matching(&values, "ca.p1?").is_err());
    }

    #[test]
    fn path_names_one_object_and_nothing_else() {
        assert_eq!(Object::at(Kind::Secret, "shop/a-0.b").unwrap().to_string(), "Secret shop/a-0.b");
        for path in ["shop/", "/a", "shop/a/b", "../a", "shop/..", "shop/a?watch=1"] {
            assert!(Object::at(Kind::Secret, path).is_err(), "{path}");
        }
    }
}
