//! Keytabs, ticket caches, `krb5.conf`, names, and the options of the login module.

use super::super::files::{Cache, Include, Keytab, Profile};
use super::super::{Cipher, LoginOptions, OptionError, Principal};
use super::{CACHE, KEYTAB, cache, keytab, name, profile};
use ottla_wire::sasl::jaas::LoginModule;

#[test]
fn keytab_finds_a_principal_with_or_without_its_realm() {
    let find = |text, realm| keytab().find(Some(&Principal::parse(text)), realm);
    assert_eq!(find("kafka/localhost", None), Ok(name("kafka/localhost")));
    assert_eq!(find("kafka/LOCALHOST@EXAMPLE.COM", Some("OTHER.COM")), Ok(name("kafka/localhost")));
    assert!(find("kafka/localhost", Some("OTHER.COM")).is_err());
    assert!(
        find("gone", None).unwrap_err().starts_with("has no key for gone; it has kafka/localhost@EXAMPLE.COM, old/")
    );
    assert!(find("old/localhost", None).unwrap_err().starts_with("has only keys of type arcfour-hmac (RC4)"));
    assert_eq!(keytab().current(&name("kafka/localhost"), &Cipher::ALL).len(), 4);
}

#[test]
fn aes_key_of_the_wrong_length_is_not_called_unsupported() {
    // The principal a@R, a name type and a time, version 1, the type aes128-cts-hmac-sha1-96, and a key of one byte.
    let entry = [&b"\0\x01\0\x01R\0\x01a"[..], &[0; 8], b"\x01\0\x11\0\x01k"].concat();
    let keytab = Keytab::parse(&[&[5, 2, 0, 0, 0, 22][..], &entry].concat()).unwrap();
    assert!(keytab.find(None, None).unwrap_err().starts_with("has an AES key of the wrong length"));
}

#[test]
fn file_of_another_kind_is_refused() {
    assert!(Keytab::parse(CACHE).is_none());
    assert!(Keytab::parse(&KEYTAB[..40]).is_none());
    assert!(Cache::parse(KEYTAB).is_none());
}

#[test]
fn cache_has_its_complete_tickets_and_not_its_settings() {
    assert_eq!(cache().principal, name("alice"));
    assert_eq!(cache().tickets.len(), 2);
    assert_eq!(cache().granting().unwrap().end(), "2026-12-27T19:14:52Z");
    assert_eq!(Cache::parse(&CACHE[..CACHE.len() - 1]).unwrap().tickets.len(), 1);
}

#[test]
fn profile_has_realms_domains_and_included_files() {
    let text = "Text before a section\ninclude /first\n[libdefaults]\n default_realm = LATER\n dns_lookup_kdc =\n# comment\n\
                [realms]\n A =\n {\n kdc = one # two\n v4 = {\n kdc = no\n }\n kdc = \"[::1]:750 tcp/three:1\"\n kdc = https://proxy/\n }*\n\
                [domain_realm]\n .example.com = A\n b.example.com = B\nincludedir /more";
    let mut profile = Profile::default();
    let added = profile.add(text, &mut |profile, include| {
        let text = if include == Include::File("/first") {
            "[libdefaults]\ndefault_realm='A'"
        } else {
            "[realms]\nA = {\nkdc = four\n}"
        };
        profile.add(text, &mut |_, _| Ok(())).map_err(|error| error.to_string())
    });
    assert_eq!(added, Ok(()));
    assert_eq!(profile.default_realm(), Some("A"));
    assert_eq!(format!("{:?}", profile.kdcs("A")), r#"[("one", 88), ("::1", 750), ("three", 1), ("four", 88)]"#);
    let realms =
        ["a.example.com", "b.example.com", "a.b.example.com", "example.com"].map(|host| profile.realm_of(host));
    assert_eq!(realms, [Some("A"), Some("B"), Some("B"), None]);
    profile.set_realm("B", ["five"].into_iter());
    assert_eq!((profile.default_realm(), profile.kdcs("B").len()), (Some("B"), 1));
}

#[test]
fn malformed_profile_names_the_line() {
    let deep = format!("[realms]{}", "\na = {".repeat(9));
    for (text, line) in
        [("[realms", 1), ("[a]\nword", 2), ("[a]\n}", 2), ("[libdefaults]\nclockskew = soon", 2), (&deep, 9)]
    {
        let error = Profile::default().add(text, &mut |_, _| Ok(())).unwrap_err();
        assert!(error.to_string().starts_with(&format!("line {line}: ")), "{error}");
    }
}

#[test]
fn permitted_ciphers_have_families_and_removals() {
    let ciphers = |list: &str| profile(&format!("[libdefaults]\npermitted_enctypes = {list}")).ciphers();
    assert_eq!(ciphers("rc4-hmac, AES128-CTS aes256-cts-hmac-sha1-96"), [Cipher::Aes128Sha1, Cipher::Aes256Sha1]);
    assert_eq!(ciphers("DEFAULT -aes-sha1"), [Cipher::Aes256Sha384, Cipher::Aes128Sha256]);
    assert_eq!(Profile::default().ciphers(), Cipher::ALL);
}

#[test]
fn name_is_printed_unambiguously_on_one_line() {
    assert_eq!(Principal::parse(r"ann\@shop/a\/b@R").parts, ["ann@shop", "a/b"]);
    assert_eq!(Principal::parse("ann\\@shop/a\nb@R").to_string(), r"ann\@shop/a\nb@R");
}

#[test]
fn options_that_need_a_prompt_are_refused() {
    let read = |options: &str| LoginOptions::read(&LoginModule::parse(&format!("M required {options};")).unwrap());
    assert_eq!(read("principal=a"), Err(OptionError::Password));
    assert_eq!(read("useTicketCache=true useFirstPass=true"), Err(OptionError::Password));
    assert_eq!(read("useKeyTab=true"), Err(OptionError::NoPrincipal));
    assert_eq!(read("useKeyTab=true principal=a ticketCache=b"), Err(OptionError::CacheUnused));
    let options = read(r#"useKeyTab=TRUE principal="*" storeKey=true keytab=k"#).unwrap();
    assert_eq!(
        options,
        LoginOptions { uses_keytab: true, unknown: vec!["keytab".to_owned()], ..LoginOptions::default() }
    );
}
