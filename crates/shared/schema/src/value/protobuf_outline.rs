//! The messages of a Protobuf file and all that they use, as a text without options and comments.

use prost_reflect::{FileDescriptor, Kind, MessageDescriptor};
use std::collections::{BTreeSet, VecDeque};

/// Lists the messages in their order, because a record names its message by position.
pub(super) fn outline(file: &FileDescriptor) -> String {
    let mut words = Vec::new();
    let mut seen = BTreeSet::new();
    let mut open: VecDeque<MessageDescriptor> = file.messages().collect();
    while let Some(message) = open.pop_front() {
        if !seen.insert(message.full_name().to_owned()) {
            continue;
        }
        words.push(message.full_name().to_owned());
        open.extend(message.child_messages());
        for field in message.fields() {
            let marks = [field.is_list(), field.is_map(), field.supports_presence()];
            words.push(format!("{}={} {marks:?}", field.name(), field.number()));
            match field.kind() {
                Kind::Message(inner) => {
                    words.push(inner.full_name().to_owned());
                    open.push_back(inner);
                }
                Kind::Enum(of) if seen.insert(of.full_name().to_owned()) => {
                    words.extend(of.values().map(|constant| format!("{}={}", constant.full_name(), constant.number())));
                }
                Kind::Enum(of) => words.push(of.full_name().to_owned()),
                scalar => words.push(format!("{scalar:?}")),
            }
        }
    }
    words.join(" ")
}
