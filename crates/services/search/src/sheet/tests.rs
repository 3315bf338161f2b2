use super::{DotMeaning, Guess, Layout, Locale, Row, Source, delimiter_of};
use crate::ChosenSchema;
use ottla_schema::value::Codec;
use ottla_schema::{Format, Schema};

const ORDER: &str = r#"{"type":"record","name":"Order","fields":[
    {"name":"zip_code","type":"string"}, {"name":"total","type":["null","double"]}, {"name":"id","type":"long"},
    {"name":"day","type":{"type":"int","logicalType":"date"}}, {"name":"tags","type":{"type":"map","values":"string"}},
    {"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}]}"#;

/// Returns the JSON of the first row below the names, or its error.
fn first(schema: Option<(Format, &str)>, locale: Locale, csv: &str) -> String {
    let locale = Locale { delimiter: delimiter_of(csv.lines().next().unwrap()), ..locale };
    let cells = |line| {
        let mut row = Row::default();
        assert_eq!(row.add(line, locale.delimiter), Ok(true));
        row.cells
    };
    let rows: Vec<_> = csv.lines().map(cells).collect();
    let mut sources = Vec::new();
    for (column, name) in rows[0].iter().enumerate() {
        let mut guess = Guess::default();
        for row in &rows[1..] {
            guess.see(&row[column], &locale);
        }
        sources.push(Source { column, name, guess });
    }
    let codec = schema.map(|(format, text)| Codec::new(Schema::parse(format, text, &[]).unwrap()).unwrap());
    let schema = codec.map(|codec| ChosenSchema::new(None, codec.into()));
    let value = Layout::new(&sources, schema.as_ref(), locale).and_then(|layout| layout.value(&rows[1]));
    value.unwrap_or_else(|error| error.to_string())
}

fn order(csv: &str) -> String {
    first(Some((Format::Avro, ORDER)), Locale::default(), csv)
}

#[test]
fn column_without_a_schema_has_the_kind_of_all_its_cells() {
    let plain = |csv| first(None, Locale::default(), csv);
    assert_eq!(
        plain("zip,a.b,No.,e\n12345,1.10,TRUE,\n01234,,false,"),
        r#"{"zip":"12345","a":{"b":1.10},"No.":true,"e":null}"#
    );
    for code in ["+4930", "1e5", "10.100.100.100", "555 123", "9007199254740993", "1,2", "1.", "-"] {
        assert_eq!(first(None, Locale::default(), &format!("a\n\"{code}\"")), format!(r#"{{"a":"{code}"}}"#));
    }
}

#[test]
fn schema_gives_each_column_its_name_and_kind() {
    assert_eq!(
        order("Zip Code,total,id,tags.a,tags.b\n1,,007,2,"),
        r#"{"zip_code":"1","total":null,"id":7,"tags":{"a":"2"}}"#
    );
    let protobuf = "syntax = \"proto3\"; message M { string a = 1; bool b = 2; optional int32 c = 3; }";
    let json = r#"{"properties":{"a":{"type":["null","string"]},"b":{"type":"boolean"},"c":{"type":"integer"}}}"#;
    for schema in [(Format::Protobuf, protobuf), (Format::Json, json)] {
        assert_eq!(first(Some(schema), Locale::default(), "a,b,c\n1,1,"), r#"{"a":"1","b":true}"#);
    }
}

#[test]
fn numbers_and_dates_of_other_countries_are_read() {
    for row in ["1234.5;2026-12-31", "1234,5;31.12.2026", "1.234,5;2026/12/31", "1,234.5;2026-12-31 00:00:00"] {
        assert_eq!(order(&format!("total;day\n{row}")), r#"{"total":1234.5,"day":"2026-12-31"}"#);
    }
}

#[test]
fn cell_with_two_meanings_needs_an_option() {
    for (row, advice) in [
        ("1.234;;;", "--decimal"),
        (";1/2/2026;;", "--date-format"),
        (";01.02.26;;", "--date-format"),
        (";46000;;", "--date-format"),
        (";;2026-01-02 03:04;", "--time-zone"),
        (";;;1.23E+15", "rounded"),
    ] {
        assert!(order(&format!("total;day;at;id\n{row}")).contains(advice), "{row}");
    }
    let zone = Some(jiff::tz::TimeZone::UTC);
    let locale = Locale { decimal: Some(','), date_format: Some("%m/%d/%Y".into()), zone, ..Locale::default() };
    let value = first(Some((Format::Avro, ORDER)), locale, "total;at\n1.234;1/2/2026 3:04 PM");
    assert_eq!(value, r#"{"total":1234,"at":"2026-01-02T15:04:00Z"}"#);
}

#[test]
fn decimal_mark_is_decided_once_for_each_column() {
    assert_eq!(order("id\ttotal\n25.000\t25.000\n1.000.000\t0.5"), r#"{"id":25000,"total":25.000}"#);
    assert_eq!(order("id,total\n1,25.000"), r#"{"id":1,"total":25.000}"#);
    assert!(order("id;total\n2;1,250\n1;12.50").contains("--decimal"));
    for unclear in ["id\ttotal\n1\t25.000\n2\t12", "id,total\n25.000,1", "id\ttotal\n1\t25.000\n1\t0.5\n1\t0,5"] {
        assert!(order(unclear).contains("--decimal"), "{unclear}");
    }
}

#[test]
fn point_is_decimal_in_a_file_without_a_sign_of_decimal_commas() {
    assert_eq!(order("id\ttotal\n1\t1.659\n2\t2"), r#"{"id":1,"total":1.659}"#);
    assert_eq!(order("total\n1.650\n1.700"), r#"{"total":1.650}"#);
    for unclear in ["id;total\n1;1.659", "total\tzip_code\n1.659\t0,5", "id\ttotal\n1\t1,659"] {
        assert!(order(unclear).contains("--decimal"), "{unclear}");
    }
}

#[test]
fn dot_between_digits_or_initials_and_in_a_declared_name_makes_no_object() {
    let read = |schema, dots| first(schema, Locale { dots, ..Locale::default() }, "pm2.5,U.S. share,a.b\n1,2,3");
    assert_eq!(read(None, DotMeaning::Guessed), r#"{"pm2.5":1,"U.S. share":2,"a":{"b":3}}"#);
    assert_eq!(read(None, DotMeaning::Letter), r#"{"pm2.5":1,"U.S. share":2,"a.b":3}"#);
    assert_eq!(read(None, DotMeaning::Path), r#"{"pm2":{"5":1},"U":{"S. share":2},"a":{"b":3}}"#);
    let schema = r#"{"properties":{"a.b":{"type":"integer"},"pm2":{"type":"object"}}}"#;
    assert_eq!(read(Some((Format::Json, schema)), DotMeaning::Guessed), r#"{"pm2":{"5":1},"U.S. share":2,"a.b":3}"#);
}

#[test]
fn empty_cell_never_becomes_the_zero_of_protobuf() {
    let schema = "syntax = 'proto3'; message M { string a = 1; int32 n = 2; E e = 3; } enum E { E_UNSPECIFIED = 0; }";
    let read = |csv| first(Some((Format::Protobuf, schema)), Locale::default(), csv);
    assert_eq!(read("a,n,e\n,0,"), r#"{"n":0}"#);
    assert!(read("a,n,e\nx,,").starts_with("n is empty"));
}

#[test]
fn quotes_span_lines_and_a_stray_one_is_refused() {
    let mut row = Row::default();
    assert_eq!(["5\" disk,\"a,\"\"", "\"\"b\","].map(|line| row.add(line, ',')), [Ok(false), Ok(true)]);
    assert_eq!(row.cells, ["5\" disk", "a,\"\n\"b", ""]);
    assert!(Row::default().add("\"a\"b", ',').is_err());
}

#[test]
fn a_date_is_a_name_unless_dates_stand_below_it() {
    let is_like = |cell| {
        let mut guess = Guess::default();
        guess.see(cell, &Locale::default());
        guess.is_like("2026-01-01", &Locale::default())
    };
    assert_eq!(["2026-01-02", "present", "5"].map(is_like), [true, false, false]);
}
