//! The settings of a login by Kerberos, in Java's form or in librdkafka's.

use crate::config::client::kerberos::{JITTER, KEYTAB, PAUSE, PRINCIPAL, SERVICE_NAME, WINDOW_FACTOR};
use crate::connection::security::{Lookup, SecurityError};
use ottla_auth::kerberos::{LoginOptions, Principal};
use ottla_auth::kerberos_files::read_options;
use ottla_host::WallClock;
use ottla_host::setting::Setting;
use ottla_wire::sasl::jaas::LoginModule;
use std::ops::Range;
use std::time::Duration;

const JAAS: &str = "sasl.jaas.config";
/// librdkafka's default. Java has none.
const SERVICE: &str = "kafka";
/// Least time between two renewals, whatever the settings and the tickets are.
const PAUSE_MIN: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Settings {
    pub(super) options: LoginOptions,
    /// The first part of the brokers' principals.
    pub(super) service: String,
    window_factor: f64,
    jitter: f64,
    /// `sasl.kerberos.min.time.before.relogin`.
    pub(super) pause: Duration,
}

impl Settings {
    pub(super) fn read(given: Lookup<'_>, module: Option<&LoginModule>) -> Result<Settings, SecurityError> {
        let options = match module {
            Some(module) => read_options(module).map_err(|error| wrong(JAAS, &error.to_string()))?,
            None => without_jaas(given)?,
        };
        if options.only_accepts {
            return Err(wrong(JAAS, "has isInitiator=false, but this login connects to others: remove the option"));
        }
        let service = match (given(SERVICE_NAME.name), &options.service_name) {
            (Some(set), Some(option)) if set != *option => {
                return Err(wrong(
                    SERVICE_NAME.name,
                    &format!("is {set}, but the JAAS option serviceName is {option}: remove one"),
                ));
            }
            (set, option) => set.or_else(|| option.clone()).unwrap_or_else(|| SERVICE.to_owned()),
        };
        Ok(Settings {
            options,
            service,
            window_factor: number(given, &WINDOW_FACTOR)?,
            jitter: number(given, &JITTER)?,
            pause: Duration::from_millis(number(given, &PAUSE)? as u64),
        })
    }

    /// Returns the time until the first of some tickets is due. Lifetimes are in seconds since the epoch; `chance` is below 1.
    pub(super) fn until_renewal(
        &self,
        lifetimes: impl Iterator<Item = Range<i64>>,
        now: WallClock,
        chance: f64,
    ) -> Duration {
        let used = (self.window_factor + self.jitter * chance).min(1.0);
        let after = |at_s: f64| Duration::try_from_secs_f64(at_s - now.0 as f64 / 1000.0).unwrap_or_default();
        let pauses = lifetimes.filter(|life| life.end > now.0 / 1000).map(|life| {
            let due = after(life.start as f64 + (life.end - life.start) as f64 * used);
            // The least pause gives way to a ticket that would end during it.
            due.max(self.pause.min(after(life.end as f64) / 2))
        });
        pauses.min().unwrap_or(self.pause).max(PAUSE_MIN)
    }
}

/// Returns the options that librdkafka's settings stand for.
fn without_jaas(given: Lookup<'_>) -> Result<LoginOptions, SecurityError> {
    if given("sasl.mechanism").is_none() && given("sasl.password").is_some() {
        let reason =
            "is missing, and its default GSSAPI takes no password: set it to PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512";
        return Err(wrong("sasl.mechanism", reason));
    }
    let keytab = given(KEYTAB.name);
    Ok(LoginOptions {
        // librdkafka passes the principal only to its `kinit` with the keytab.
        principal: given(PRINCIPAL.name).filter(|_| keytab.is_some()).as_deref().map(Principal::parse),
        uses_keytab: keytab.is_some(),
        uses_cache: keytab.is_none(),
        keytab,
        ..LoginOptions::default()
    })
}

fn number(given: Lookup<'_>, setting: &Setting) -> Result<f64, SecurityError> {
    let text = given(setting.name);
    let number = text.as_deref().or(setting.default.text()).and_then(|text| text.parse().ok());
    number
        .filter(|number: &f64| number.is_finite() && *number >= 0.0)
        .ok_or_else(|| wrong(setting.name, "takes a number of at least 0"))
}

fn wrong(setting: &'static str, reason: &str) -> SecurityError {
    SecurityError::Token { setting, reason: reason.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::Settings;
    use ottla_host::WallClock;
    use ottla_wire::sasl::jaas::LoginModule;

    fn read(options: Option<&str>, settings: &[(&str, &str)]) -> Result<Settings, String> {
        let module = options.map(|options| LoginModule::parse(&format!("M required {options};")).unwrap());
        let given = |name: &str| settings.iter().find(|(own, _)| *own == name).map(|(_, value)| (*value).to_owned());
        Settings::read(&given, module.as_ref()).map_err(|error| error.to_string())
    }

    #[test]
    fn service_name_comes_from_the_setting_or_the_option() {
        let set = [("sasl.kerberos.service.name", "set")];
        let option = Some("useTicketCache=true serviceName=option");
        assert_eq!(read(None, &[]).unwrap().service, "kafka");
        assert_eq!(read(None, &set).unwrap().service, "set");
        assert_eq!(read(option, &[]).unwrap().service, "option");
        assert!(read(option, &set).unwrap_err().contains("remove one"));
    }

    #[test]
    fn login_that_cannot_work_is_refused() {
        assert!(read(Some("useTicketCache=true isInitiator=false"), &[]).unwrap_err().contains("isInitiator"));
        assert!(read(None, &[("sasl.password", "a")]).unwrap_err().starts_with("sasl.mechanism is missing"));
        assert!(read(None, &[("sasl.kerberos.ticket.renew.jitter", "NaN")]).unwrap_err().contains("takes a number"));
    }

    #[test]
    fn renewal_comes_within_the_window_and_is_repeated_until_the_ticket_ends() {
        let settings = read(None, &[]).unwrap();
        let pause = |now_s: i64, chance| {
            let lifetimes = [0..10_000, 0..20_000].into_iter();
            settings.until_renewal(lifetimes, WallClock(now_s * 1000), chance).as_secs_f64().round() as i64
        };
        assert_eq!([pause(0, 0.0), pause(0, 1.0)], [8000, 8500]);
        assert_eq!([9000, 9960, 9999, 10_000, 20_000].map(|now_s| pause(now_s, 0.0)), [60, 20, 1, 6000, 60]);
    }
}
