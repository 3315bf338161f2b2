use super::{JaasFile, SystemProperties};

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule";

fn read(text: &str) -> Result<JaasFile, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, text).unwrap();
    let options = format!("-Dsecret=a\"b -Djava.security.auth.login.config==file:{}", file.path().display());
    JaasFile::named_by(&SystemProperties::parse(&options)).map(Option::unwrap).map_err(|error| error.to_string())
}

#[test]
fn file_with_mark_comments_and_properties_is_cut_into_modules() {
    let text =
        "\u{feff}// users\r\nA { /* x;\r\n */ a.B required u=\"//};\\\"\" d=true; c.D optional p=\"${secret}!\"; };";
    let expected = [r#"a.B required "d"="true" "u"="//};\"";"#, r#"c.D optional "p"="a\"b!";"#];
    assert_eq!(read(text).unwrap().section("A").unwrap(), expected);
}

#[test]
fn first_login_of_a_section_serves_all_mechanisms() {
    let kerberos = "com.sun.security.auth.module.Krb5LoginModule required";
    let text = format!("S {{ {kerberos}; {SCRAM} required username=a; {PLAIN} required username=b user_c=d; }};");
    let file = read(&text).unwrap();
    assert_eq!(file.login("S", PLAIN).unwrap(), format!(r#"{PLAIN} required "user_c"="d" "username"="a";"#));
    assert_eq!(file.login("S", SCRAM).unwrap(), format!(r#"{SCRAM} required "username"="a";"#));
    assert_eq!(file.login("Other", PLAIN), None);
    assert_eq!(file.login("S", "com.sun.security.auth.module.Krb5LoginModule").unwrap(), format!("{kerberos};"));
}

#[test]
fn module_of_a_third_party_is_not_ignored() {
    let file = read(&format!("S {{ {PLAIN} required; com.example.Ldap required; }};")).unwrap();
    assert_eq!(file.login("S", PLAIN).unwrap(), "com.example.Ldap required;");
}

#[test]
fn malformed_file_is_refused_without_its_passwords() {
    for (text, reason) in [
        ("A {\n a.B required p=\"hunter2\"\n};", "line 3: expected an option or ;"),
        ("A { a.B hunter2; };", "line 1: expected required"),
        ("A { a.B required p=\"hunter2; };", "line 1: expected a value"),
        ("A { a.B required; }", "end of the file: expected ;"),
        ("A { a.B required p=\"${hunter2}\"; };", "the option p refers to a system property"),
        ("A {}; A {};", "section A twice"),
    ] {
        let error = read(text).err().unwrap();
        assert!(error.contains(reason) && !error.contains("hunter2"), "{error}");
    }
}
