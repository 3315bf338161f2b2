//! What flows through a task: records, changes of tables, the operators that hand them on, and what they all may use.

mod calendar;
mod cx;
mod fault;
mod flow;
mod history;
mod kinds;
mod propagation;
mod punctuator;
mod record;
mod silence;
mod stamp;
mod windows;

pub(crate) use calendar::WindowSize;
pub use calendar::{CalendarWindows, UnknownZone};
pub(crate) use cx::{Cx, Handler, JoinTimes, Outgoing, Output, To};
pub(crate) use fault::Fault;
pub use fault::{Cause, Decision, Failure, ProcessError};
pub(crate) use flow::{Act, Change, Changes, Child, Flow, Node, Outputs, Port, Values};
pub use history::ChangeHistory;
pub use kinds::{JoinWindows, SessionWindows, SlidingWindows, TimeWindows, UnlimitedWindows};
pub use punctuator::Timer;
pub(crate) use punctuator::{Punctuator, Rhythm};
pub(crate) use record::At;
pub use record::{Header, Headers, RawRecord, Record};
pub(crate) use silence::{END_OF_INPUT, IdleClose, Silence};
pub use stamp::is_table_change;
pub(crate) use stamp::{
    ChangeStamp, RowOrder, STAMP_HEADER, STREAM_RANK, StampHeader, TABLE_RANK, TaskStamps, name_hash, plausible,
    read_numbers, write_numbers,
};
pub(crate) use windows::ends;
pub use windows::{Closes, Session, Windowed};

use ottla_client::{Decode, Encode};

/// A type whose values can be written to topics and stores and read again: any that is named in `json!`, and the plain
/// types of Kafka's own serializers.
pub trait Data: Encode + for<'a> Decode<'a> + 'static {}
impl<T: Encode + for<'a> Decode<'a> + 'static> Data for T {}
