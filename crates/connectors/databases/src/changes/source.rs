//! The source connector for the changes of a database.

use super::config::rows::Rows;
use super::config::{Common, first_version};
use super::database::{Database, Flavor, Offset};
use super::reader::ChangeReader;
use ottla_connector::{About, Done, Kind, OldName, Properties, Reader, Room, Setting, Settings, Source, host};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The most settings of a connector.
const ROWS_MAX: usize = 256;

pub(crate) struct Changes<D> {
    database: Arc<D>,
    common: Arc<Common>,
}

/// The database's own settings, and the whole config for the common ones.
pub(crate) struct AllSettings<S> {
    own: S,
    given: Properties,
}

/// A reader that fails in place of a poll for which the filters or masks were not decided.
pub(crate) struct Filtered<R> {
    reader: R,
    common: Arc<Common>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Server {
    server: String,
}

impl<D: Database> Source for Changes<D> {
    const ABOUT: About = D::ABOUT;
    const JAVA_TASK: Option<&'static str> = Some(D::JAVA_TASK);
    const OLD_NAMES: &'static [OldName] = first_version::OLD_NAMES;
    type Settings = AllSettings<D::Settings>;
    type Partition = Server;
    type Cursor = Offset;
    type Reader = Filtered<ChangeReader<D>>;

    async fn open(mut settings: Self::Settings) -> Done<Self> {
        first_version::translate(&mut settings.given)?;
        let mut run = [0; 16];
        host().chance.fill("connector run", &mut run);
        let common = Arc::new(Common::new(Flavor::of::<D>(), settings.given, run)?);
        Ok(Changes { database: Arc::new(Box::pin(D::open(settings.own, common.clone())).await?), common })
    }

    async fn partitions(&self) -> Done<Vec<Server>> {
        Ok(vec![Server { server: self.common.prefix.clone() }])
    }

    async fn read(&self, _: &Server, from: &Offset) -> Done<Self::Reader> {
        let reader = Box::pin(ChangeReader::open(self.database.clone(), self.common.clone(), from)).await?;
        Ok(Filtered { reader, common: self.common.clone() })
    }
}

impl<R: Reader<Cursor = Offset>> Reader for Filtered<R> {
    type Cursor = Offset;

    async fn poll(&mut self, cursor: &mut Offset, room: &mut Room) -> Done {
        self.reader.poll(cursor, room).await?;
        self.common.check_matches()
    }

    async fn committed(&mut self, cursor: &Offset) -> Done {
        self.reader.committed(cursor).await
    }
}

impl<S: Settings> AllSettings<S> {
    /// The database's rows, then the common rows of other names, and the number of both.
    const JOINED: &'static ([Setting; ROWS_MAX], usize) = &join(S::ROWS, Rows::ROWS);
}

impl<S: Settings> Settings for AllSettings<S> {
    const ROWS: &'static [Setting] = Self::JOINED.0.split_at(Self::JOINED.1).0;

    fn read(given: &Properties) -> Result<Self, ottla_host::setting::Fault> {
        Rows::read(given)?;
        Ok(AllSettings { own: S::read(given)?, given: given.clone() })
    }
}

const fn join(own: &[Setting], common: &[Setting]) -> ([Setting; ROWS_MAX], usize) {
    let (mut rows, mut count) = ([Setting::new("", Kind::String, ""); ROWS_MAX], own.len());
    rows.split_at_mut(count).0.copy_from_slice(own);
    let mut rest = common;
    while let [row, later @ ..] = rest {
        if !has_name(own, row.name) {
            rows[count] = *row;
            count += 1;
        }
        rest = later;
    }
    (rows, count)
}

const fn has_name(mut rows: &[Setting], name: &str) -> bool {
    while let [row, later @ ..] = rows {
        if row.name.eq_ignore_ascii_case(name) {
            return true;
        }
        rows = later;
    }
    false
}
