//! Settings of a login by Kerberos.

use ottla_host::setting::{Kind, Setting};

pub(crate) const SERVICE_NAME: Setting = Setting::new("sasl.kerberos.service.name", Kind::String, "")
    .null()
    .doc("First part of the brokers' Kerberos principals. Defaults to the JAAS option `serviceName`, or to `kafka`.");
pub(crate) const KEYTAB: Setting = Setting::new("sasl.kerberos.keytab", Kind::String, "")
    .null()
    .doc("Keytab for GSSAPI, instead of sasl.jaas.config, as in librdkafka. Without either, the ticket cache is used.");
pub(crate) const PRINCIPAL: Setting = Setting::new("sasl.kerberos.principal", Kind::String, "")
    .null()
    .doc("Principal in `sasl.kerberos.keytab`, as in librdkafka. Defaults to the first one of the keytab.");
pub(crate) const WINDOW_FACTOR: Setting = Setting::new("sasl.kerberos.ticket.renew.window.factor", Kind::Double, "0.8")
    .low()
    .doc("Part of a Kerberos ticket's lifetime after which it is replaced.");
pub(crate) const JITTER: Setting = Setting::new("sasl.kerberos.ticket.renew.jitter", Kind::Double, "0.05")
    .low()
    .doc("Largest random addition to `sasl.kerberos.ticket.renew.window.factor`.");
pub(crate) const PAUSE: Setting = Setting::new("sasl.kerberos.min.time.before.relogin", Kind::Long, "60000")
    .low()
    .doc("Milliseconds between attempts to replace Kerberos tickets, unless one ends sooner, and before a refused key is tried again.");
pub(super) const KINIT: Setting = Setting::new("sasl.kerberos.kinit.cmd", Kind::String, "/usr/bin/kinit")
    .low()
    .without_effect("the client gets and renews Kerberos tickets itself, and runs no command");
