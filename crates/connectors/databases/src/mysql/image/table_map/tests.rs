use super::*;

const INT: u8 = 3;
const YEAR: u8 = 13;

/// Reads a map of these types and their metadata, which the optional fields follow.
fn read(release: Release, codes: &[u8], metadata: &[u8], fields: &[u8]) -> Result<TableMap, Damaged> {
    let nullable = vec![0; codes.len().div_ceil(8)];
    let bytes = [&[codes.len() as u8], codes, &[metadata.len() as u8], metadata, &nullable, fields].concat();
    TableMap::read(Reader(&bytes), release)
}

/// Returns `u` for each unsigned column, and `-` for the others.
fn signs(release: Release, codes: &[u8], bits: &[u8]) -> Option<String> {
    let map = read(release, codes, &[], &[&[1, bits.len() as u8], bits].concat()).ok()?;
    Some(map.columns.iter().map(|column| if column.is_unsigned { 'u' } else { '-' }).collect())
}

#[test]
fn numbers_behind_a_year_keep_their_signs_in_each_release() {
    let films = [INT, YEAR, INT, INT];
    assert_eq!(signs(Release::EarlyMySql, &films, &[0b0100_0000]).unwrap(), "-uu-");
    assert_eq!(signs(Release::MySql, &films, &[0b0110_0000]).unwrap(), "-uu-");
    assert_eq!(signs(Release::MariaDb, &films, &[0b0101_0000]).unwrap(), "-u-u");
}

#[test]
fn signs_that_do_not_fit_the_numbers_are_refused() {
    assert_eq!(signs(Release::MySql, &[INT; 9], &[0]), None);
    assert_eq!(signs(Release::MySql, &[INT], &[0, 0]), None);
    assert_eq!(signs(Release::EarlyMySql, &[YEAR, INT], &[0b1100_0000]), None);
    assert_eq!(signs(Release::MySql, &[YEAR, INT], &[0]), None);
}

#[test]
fn field_that_does_not_fit_the_columns_is_refused() {
    // An INT, a VARCHAR(9), an ENUM and a GEOMETRY.
    let read = |fields: &[u8]| read(Release::MySql, &[INT, 15, 254, 255], &[9, 0, 247, 1, 4], fields);
    let whole: [&[u8]; 6] = [
        b"\x01\x01\0",
        b"\x02\x01\x08",
        b"\x0a\x01\x08",
        b"\x06\x03\x01\x01a",
        b"\x07\x01\x01",
        b"\x04\x08\x01a\x01b\x01c\x01d",
    ];
    assert!(read(&whole.concat()).unwrap().is_full);
    for missing in 0..5 {
        assert!(read(&[&whole[..missing], &whole[missing + 1..]].concat().concat()).is_err(), "{missing}");
    }
    for (what, field) in [
        ("two collations for one text", b"\x03\x02\x08\x08".as_slice()),
        ("no usual collation", b"\x02\0"),
        ("an exception for a second text", b"\x02\x03\x08\x01\x08"),
        ("half an exception", b"\x02\x02\x08\0"),
        ("too few names", b"\x04\x02\x01a"),
        ("a name that is not UTF-8", b"\x04\x08\x01\xff\x01b\x01c\x01d"),
        ("members of a second ENUM", b"\x06\x04\x01\x01a\0"),
        ("an unknown geometry", b"\x07\x01\x08"),
        ("a key beyond the columns", b"\x08\x01\x04"),
        ("a part of a key without its prefix", b"\x09\x01\0"),
        ("an unknown field", b"\x63\0"),
    ] {
        assert!(read(field).is_err(), "{what}");
    }
}

#[test]
fn metadata_that_no_column_takes_is_refused() {
    assert!(read(Release::MySql, &[INT], &[4], &[]).is_err());
}
