//! The source connector for the changes of a database.

use super::config::Common;
use super::config::rows::Rows;
use super::database::{Database, Flavor, Offset};
use super::reader::ChangeReader;
use ottla_connect::{About, Done, Kind, Properties, Setting, Settings, Source, host};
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

#[derive(Serialize, Deserialize)]
pub(crate) struct Server {
    server: String,
}

impl<D: Database> Source for Changes<D> {
    const ABOUT: About = D::ABOUT;
    const JAVA_TASK: Option<&'static str> = Some(D::JAVA_TASK);
    type Settings = AllSettings<D::Settings>;
    type Partition = Server;
    type Cursor = Offset;
    type Reader = ChangeReader<D>;

    async fn open(settings: Self::Settings) -> Done<Self> {
        let mut run = [0; 16];
        host().chance.fill("connector run", &mut run);
        let common = Arc::new(Common::new(Flavor::of::<D>(), settings.given, run)?);
        Ok(Changes { database: Arc::new(Box::pin(D::open(settings.own, common.clone())).await?), common })
    }

    async fn partitions(&self) -> Done<Vec<Server>> {
        Ok(vec![Server { server: self.common.prefix.clone() }])
    }

    async fn read(&self, _: &Server, from: &Offset) -> Done<ChangeReader<D>> {
        Box::pin(ChangeReader::open(self.database.clone(), self.common.clone(), from)).await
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
