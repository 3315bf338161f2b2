//! Settings whose value is one of a few words.

/// Declares an enum that can be the type of a setting. `NAMES` lists the words for the setting's row.
macro_rules! choices {
    ($(#[$meta:meta])* $name:ident { $($variant:ident = $($word:literal)|+,)+ }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub(crate) enum $name {
            $($variant,)+
        }

        impl $name {
            pub(crate) const NAMES: ottla_connector::Valid = ottla_connector::Valid::OneOfAnyCase(&[$($($word,)+)+]);
        }

        impl ottla_host::setting::Field for $name {
            fn of(value: ottla_host::setting::Value) -> Option<$name> {
                match value.to_string().to_ascii_lowercase().as_str() {
                    $($($word)|+ => Some($name::$variant),)+
                    _ => None,
                }
            }
        }
    };
}

pub(crate) use choices;
