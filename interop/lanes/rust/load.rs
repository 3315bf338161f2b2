//! The load of the lane `client-figures`, which the programs of both clients include.
//!
//! A program takes `produce|consume ADDRESS TOPIC RECORDS BYTES [name=value …]`. The key of a record is its number.

use std::collections::HashMap;
use std::error::Error;
use std::io;
use std::time::Instant;

const KEY_BYTES: usize = size_of::<u64>();

pub enum Direction {
    Produce,
    Consume,
}

/// The command line of a program.
pub struct LoadOptions {
    pub direction: Direction,
    pub address: String,
    pub topic: String,
    pub records: u64,
    /// The value of every record. The key and the value together are `BYTES` long.
    pub value: Vec<u8>,
    /// The settings that differ from the client's defaults.
    pub settings: HashMap<String, String>,
}

/// Counts the records that a consumer returns, and reads each key.
#[derive(Default)]
pub struct RecordCounter {
    pub records: u64,
    key_sum: u64,
    value_bytes: u64,
    /// The time of the first record. The rate leaves out the time for joining the group.
    began: Option<Instant>,
}

impl LoadOptions {
    pub fn from_arguments() -> Result<LoadOptions, Box<dyn Error>> {
        let words = Vec::from_iter(std::env::args().skip(1));
        let [direction, address, topic, records, bytes, settings @ ..] = words.as_slice() else {
            return Err("usage: produce|consume ADDRESS TOPIC RECORDS BYTES [name=value …]".into());
        };
        let direction = match direction.as_str() {
            "produce" => Direction::Produce,
            "consume" => Direction::Consume,
            other => return Err(format!("{other} is neither produce nor consume").into()),
        };
        let value_bytes = bytes.parse::<usize>()?.checked_sub(KEY_BYTES).ok_or("a record is shorter than its key")?;
        let settings =
            settings.iter().map(|word| word.split_once('=').map(|(name, value)| (name.into(), value.into())));
        Ok(LoadOptions {
            direction,
            address: address.clone(),
            topic: topic.clone(),
            records: records.parse()?,
            value: vec![b'v'; value_bytes],
            settings: settings.collect::<Option<_>>().ok_or("a setting is not name=value")?,
        })
    }
}

impl RecordCounter {
    pub fn add(&mut self, key: &[u8], value: &[u8]) -> Result<(), Box<dyn Error>> {
        self.began.get_or_insert_with(Instant::now);
        self.records += 1;
        self.key_sum += u64::from_be_bytes(key.try_into()?);
        self.value_bytes += value.len() as u64;
        Ok(())
    }

    /// Returns the seconds since the first record, or an error if the records are not those of the load.
    pub fn finish(self, load: &LoadOptions) -> Result<f64, Box<dyn Error>> {
        let found = [self.records, self.key_sum, self.value_bytes];
        let wanted = [load.records, (0..load.records).sum(), load.records * load.value.len() as u64];
        if found != wanted {
            return Err(
                format!("the records, their key sum and their value bytes are {found:?}, not {wanted:?}").into()
            );
        }
        Ok(self.began.ok_or("the load has no record")?.elapsed().as_secs_f64())
    }
}

/// Prints the duration, and waits for the end of the input, so that the lane can read the process's CPU time and memory.
pub fn report(seconds: f64) -> Result<(), Box<dyn Error>> {
    println!("{seconds}");
    io::stdin().read_line(&mut String::new())?;
    Ok(())
}
