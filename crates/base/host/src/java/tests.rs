use super::SystemProperties;

#[test]
fn last_value_wins_and_quotes_keep_spaces() {
    let java = SystemProperties::parse("-Xmx1g -Da=1\n -Db=\"x y\" '-Dc=z w' -Da=2=3");
    assert_eq!(["a", "b", "c", "d"].map(|name| java.get(name)), [Some("2=3"), Some("x y"), Some("z w"), None]);
}

#[test]
fn properties_forbid_login_modules_and_config_providers() {
    let allows = |options| SystemProperties::parse(options).check_login_module("a.B").is_ok();
    assert!(allows(""));
    assert!(!allows("-Dorg.apache.kafka.allowed.login.modules=c.D"));
    assert!(!allows("-Dorg.apache.kafka.disallowed.login.modules=c.D,a.B"));
    assert!(allows("-Dorg.apache.kafka.disallowed.login.modules=a.B -Dorg.apache.kafka.allowed.login.modules=a.B"));
    let settings = |name: &str| Some(if name == "config.providers.file.class" { "a.B" } else { "file" });
    let allows = |options| SystemProperties::parse(options).check_providers(settings).is_ok();
    assert!(allows("") && allows("-Dorg.apache.kafka.automatic.config.providers=a.B"));
    assert!(!allows("-Dorg.apache.kafka.automatic.config.providers=none"));
}
