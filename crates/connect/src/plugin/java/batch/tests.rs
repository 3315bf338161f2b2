use super::{Malformed, Results, Schemas, Writer};
use crate::data::{Decimal, Field, Logical, Type};
use crate::{Data, Schema, Value};
use std::sync::Arc;

fn samples() -> Vec<Data> {
    let text =
        Arc::new(Schema { default: Value::String("é".into()), doc: Some("d".into()), ..Schema::of(Type::String) });
    let fields = vec![
        Field::new("price", Schema::from(Logical::Decimal(2)).optional()),
        Field::new("tags", Schema::of(Type::Map(text.clone(), Schema::of(Type::Array(text)).into()))),
    ];
    let tags = Value::Map(vec![(Value::String("a".into()), Value::Array(vec![Value::Null]))]);
    let row = Value::Struct(vec![Decimal::new(-1999, 2).into(), tags]);
    let small = [Value::Int8(-1), Value::Int16(2), Value::Int32(3), Value::Float32(0.5), Value::Bytes(vec![0, 10])];
    let times = [Value::Date(-4), Value::Time(5), Value::Timestamp(6)];
    let schemaless = Value::Array(small.into_iter().chain(times).collect());
    vec![Data::new(Schema::of(Type::Struct(fields)).named("row"), row), schemaless.into(), 7i64.into(), Data::default()]
}

fn written(all: &[Data]) -> Vec<u8> {
    let mut batch = Writer::default();
    all.iter().for_each(|data| batch.item(|out| out.data(data)));
    batch.finish()
}

fn read(bytes: &[u8], count: usize, known: &mut Schemas) -> Result<Vec<Data>, Malformed> {
    let mut results = Results::new(bytes.to_vec(), known)?;
    (0..count).map(|_| results.next_item()?.data()).collect()
}

#[test]
fn data_keeps_its_types_and_a_schema_keeps_its_address_across_batches() {
    let mut known = Schemas::default();
    let [first, second] = [(); 2].map(|()| read(&written(&samples()), 4, &mut known).unwrap());
    assert_eq!(first, samples());
    assert!(Arc::ptr_eq(first[0].schema.as_ref().unwrap(), second[0].schema.as_ref().unwrap()));
}

#[test]
fn cut_batch_is_refused_and_no_changed_byte_panics() {
    let bytes = written(&samples());
    for at in 0..bytes.len() {
        assert_eq!(read(&bytes[..at], 4, &mut Schemas::default()), Err(Malformed));
        for wrong in [0, 10, 12, 255] {
            drop(read(&[&bytes[..at], &[wrong], &bytes[at + 1..]].concat(), 4, &mut Schemas::default()));
        }
    }
}

#[test]
fn deep_value_is_refused() {
    let deep = (0..250).fold(Value::Null, |inner, _| Value::Array(vec![inner]));
    assert_eq!(read(&written(&[deep.into()]), 1, &mut Schemas::default()), Err(Malformed));
}
