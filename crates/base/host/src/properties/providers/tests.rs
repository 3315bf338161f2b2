use super::{ProviderError, Providers, resolve};
use ottla_java::pattern::matches;
use std::collections::BTreeMap;

const PACKAGE: &str = "org.apache.kafka.common.config.provider";

/// A directory with `secrets.properties` (`password=p$1`) and the file `token` (`t0ken`).
fn directory() -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("secrets.properties"), "password=p$1\nb\\:c=colon\n").unwrap();
    std::fs::write(dir.path().join("token"), "t0ken").unwrap();
    dir
}

/// Settings with the three providers, `DIR` replaced by the directory.
fn settings(dir: &tempfile::TempDir, pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    let mut settings: BTreeMap<String, String> = [
        ("config.providers", "file, dir,env".to_owned()),
        ("config.providers.file.class", format!("{PACKAGE}.FileConfigProvider")),
        ("config.providers.dir.class", format!("{PACKAGE}.DirectoryConfigProvider")),
        ("config.providers.env.class", format!("{PACKAGE}.EnvVarConfigProvider")),
    ]
    .map(|(name, value)| (name.to_owned(), value))
    .into();
    let place = dir.path().to_str().unwrap();
    settings.extend(pairs.iter().map(|(name, value)| ((*name).to_owned(), value.replace("DIR", place))));
    settings
}

fn value(dir: &tempfile::TempDir, pairs: &[(&str, &str)]) -> Result<String, String> {
    let resolved = resolve(&settings(dir, pairs), matches).map_err(|error| error.to_string())?;
    Ok(resolved.values["a"].clone())
}

#[test]
fn references_are_replaced_by_what_their_provider_has() {
    let dir = directory();
    for (text, expected) in [
        ("${file:DIR/secrets.properties:password}", "p$1"),
        ("<${dir:DIR:token}|${file:DIR/secrets.properties:password}>", "<t0ken|p$1>"),
        ("${file:DIR/secrets.properties:b:c}", "colon"),
        ("${other:x:token} ${plain} ${", "${other:x:token} ${plain} ${"),
    ] {
        assert_eq!(value(&dir, &[("a", text)]).as_deref(), Ok(expected), "{text}");
    }
    assert_eq!(value(&dir, &[("a", "${env:PATH}")]).unwrap(), std::env::var("PATH").unwrap());
}

#[test]
fn settings_with_text_from_a_provider_are_known() {
    let dir = directory();
    let resolved = resolve(&settings(&dir, &[("a", "x${dir:DIR:token}"), ("b", "${c}")]), matches).unwrap();
    assert_eq!(resolved.provided.into_iter().collect::<Vec<_>>(), ["a"]);
    let without = BTreeMap::from([("a".to_owned(), "${env:PATH}".to_owned())]);
    assert!(resolve(&without, matches).unwrap().values == without, "nothing is replaced without config.providers");
}

#[test]
fn missing_values_are_errors_that_name_the_setting_and_the_reference() {
    let dir = directory();
    for (text, reason) in [
        ("${file:DIR/secrets.properties:user}", "no such key"),
        ("${file:DIR/none:user}", "No such file"),
        ("${file:password}", "the path is missing"),
        ("${dir:DIR:../token}", "the name of a file"),
        ("${env:x:PATH}", "have no path"),
        ("${env:NOT SET}", "is not set"),
    ] {
        let error = value(&dir, &[("a", text)]).unwrap_err();
        assert!(error.starts_with("a cannot be read: ${") && error.contains(reason), "{error}");
    }
}

#[test]
fn providers_read_only_what_their_parameters_allow() {
    let dir = directory();
    std::fs::create_dir(dir.path().join("open")).unwrap();
    std::os::unix::fs::symlink(dir.path().join("secrets.properties"), dir.path().join("open/link")).unwrap();
    std::fs::write(dir.path().join("open/file"), "a=1").unwrap();
    let paths = ("config.providers.file.param.allowed.paths", "DIR/open");
    assert_eq!(value(&dir, &[paths, ("a", "${file:DIR/open/file:a}")]).as_deref(), Ok("1"));
    for text in ["${file:DIR/open/link:password}", "${file:DIR/open/../secrets.properties:password}"] {
        assert!(value(&dir, &[paths, ("a", text)]).unwrap_err().contains("allowed.paths does not allow"), "{text}");
    }
    let pattern = |pattern| ("config.providers.env.param.allowlist.pattern", pattern);
    assert!(value(&dir, &[pattern(r"(?!SECRET)\p{Upper}+"), ("a", "${env:PATH}")]).is_ok());
    assert!(value(&dir, &[pattern("PA"), ("a", "${env:PATH}")]).unwrap_err().contains("does not allow"));
    assert!(value(&dir, &[pattern("("), ("a", "1")]).unwrap_err().contains("param.allowlist.pattern"));
}

#[test]
fn providers_that_cannot_be_made_are_named() {
    let dir = directory();
    let mut given = settings(&dir, &[("config.providers.env.class", "com.example.Vault")]);
    let class = ProviderError::Class { name: "env".to_owned(), class: "com.example.Vault".to_owned() };
    assert!(resolve(&given, matches).err() == Some(class));
    given.remove("config.providers.env.class");
    assert!(resolve(&given, matches).err() == Some(ProviderError::NoClass("env".to_owned())));
}

#[test]
fn providers_of_one_map_resolve_another_and_hide_their_texts() {
    let dir = directory();
    let config = [("url".to_owned(), format!("db://me:${{dir:{}:token}}@host", dir.path().display()))].into();
    let resolved = Providers::new(&settings(&dir, &[]), matches).unwrap().resolve(&config).unwrap();
    assert_eq!(resolved.values["url"], "db://me:t0ken@host");
    assert_eq!(resolved.hide("password t0ken is wrong"), "password [hidden] is wrong");
    assert_eq!(resolved.hide("2 t0kens, 1 t0ken"), "2 t0kens, 1 [hidden]");
    assert_eq!(resolved.hide_long("1 t0ken"), "1 t0ken");
}
