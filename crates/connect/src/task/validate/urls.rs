//! Keeps URLs that hold a password out of the result of a validation.

use crate::Properties;
use crate::catalogue::ConfigInfos;
use ottla_host::secrets::{HIDDEN, is_url_with_secret};

/// Hides each such URL as a value and in all errors, whichever setting has it.
pub(super) fn hide(infos: &mut ConfigInfos, written: &Properties) {
    for (name, url) in written.iter().filter(|(_, value)| is_url_with_secret(value)) {
        for shown in infos.configs.iter_mut().map(|config| &mut config.value) {
            if shown.name == *name && shown.value.is_some() {
                shown.value = Some(HIDDEN.to_owned());
            }
            shown.errors.iter_mut().for_each(|error| *error = error.replace(url.trim(), HIDDEN));
        }
    }
}
