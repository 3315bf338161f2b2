//! The startup message and the methods trust, password, md5, scram-sha-256 and cert.

use super::{Connection, Fields, Malformed, Refusal, Remedies};
use bytes::Bytes;
use ottla_connector::Fault;
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{ChannelBinding, SCRAM_SHA_256, SCRAM_SHA_256_PLUS, ScramSha256};
use postgres_protocol::message::frontend;

const OK: u32 = 0;
const CLEAR_TEXT: u32 = 3;
const MD5: u32 = 5;
const SASL: u32 = 10;
/// `pg_hba.conf` has no line for this login, or one that rejects it.
const INVALID_AUTHORIZATION: &str = "28000";

pub(super) struct Login<'a> {
    pub(super) connection: &'a mut Connection,
    pub(super) remedies: Remedies<'a>,
    /// The hash of the server's certificate. With it, only SCRAM that is bound to this certificate is accepted.
    pub(super) binding: Option<Vec<u8>>,
}

/// Why a login has failed.
pub(super) enum Setback {
    /// It may succeed with TLS if it had none, or the reverse.
    Transport(Fault),
    Final(Fault),
}

impl From<Fault> for Setback {
    fn from(fault: Fault) -> Setback {
        Setback::Final(fault)
    }
}

impl From<Malformed> for Setback {
    fn from(error: Malformed) -> Setback {
        Setback::Final(error.into())
    }
}

impl Login<'_> {
    pub(super) async fn run(mut self, parameters: &[(&str, &str)]) -> Result<(), Setback> {
        let endpoint = self.connection.frames.endpoint.clone();
        let mut all = vec![("user", endpoint.user.as_str()), ("database", &endpoint.database)];
        all.extend([("application_name", endpoint.application.as_str()), ("client_encoding", "UTF8")]);
        all.extend(parameters);
        self.connection.send(|buffer| frontend::startup_message(all, buffer)).await?;
        let password = endpoint.password.as_bytes();
        for round in 0_u64.. {
            let (method, data) = self.challenge().await?;
            if round == 0 || method != OK {
                self.check_method(method)?;
            }
            let can_bind = data.split(|byte| *byte == 0).any(|name| name == SCRAM_SHA_256_PLUS.as_bytes());
            if self.binding.is_some() && !(method == SASL && can_bind) {
                return Err(endpoint.untrusted(&"channelBinding=require needs a login by scram-sha-256").into());
            }
            match method {
                OK => break,
                CLEAR_TEXT => self.connection.send(|buffer| frontend::password_message(password, buffer)).await?,
                MD5 => {
                    let hash = md5_hash(endpoint.user.as_bytes(), password, Fields(&data).u32()?.to_be_bytes());
                    self.connection.send(|buffer| frontend::password_message(hash.as_bytes(), buffer)).await?;
                }
                SASL => self.scram(password).await?,
                method => {
                    let demand = format!("it demands the authentication method {method}");
                    let remedy = "Set scram-sha-256, md5 or cert for the user in pg_hba.conf";
                    return Err(endpoint.refused(&demand, remedy).into());
                }
            }
        }
        self.until(b'Z').await?;
        self.check_role().await
    }

    /// Comes before the password is sent.
    fn check_method(&self, method: u32) -> Result<(), Fault> {
        let name = match method {
            OK => "none",
            CLEAR_TEXT => "password",
            MD5 => "md5",
            SASL => "scram-sha-256",
            _ => return Ok(()),
        };
        let endpoint = &self.connection.frames.endpoint;
        if endpoint.demands.forbidden_methods.contains(&name) {
            return Err(Fault::Stuck(format!(
                "the database at {endpoint} uses the login method {name}, which requireAuth rules out. Correct pg_hba.conf or {}",
                endpoint.names.address
            )));
        }
        Ok(())
    }

    /// A wrong role is no lasting fault, because a failover changes it.
    async fn check_role(&mut self) -> Result<(), Setback> {
        let endpoint = self.connection.frames.endpoint.clone();
        let Some(wanted) = endpoint.demands.is_read_only else { return Ok(()) };
        self.connection.send(|buffer| frontend::query("SHOW transaction_read_only", buffer)).await?;
        let is_read_only = self.until(b'D').await?.ends_with(b"on");
        self.until(b'Z').await?;
        if is_read_only == wanted {
            return Ok(());
        }
        let role = if is_read_only { "secondary" } else { "primary" };
        let address = endpoint.names.address;
        Err(Fault::Retry(format!(
            "the database at {endpoint} is a {role}, which targetServerType rules out. Check {address}"
        ))
        .into())
    }

    async fn scram(&mut self, password: &[u8]) -> Result<(), Setback> {
        let (mechanism, binding) = match self.binding.take() {
            Some(hash) => (SCRAM_SHA_256_PLUS, ChannelBinding::tls_server_end_point(hash)),
            None => (SCRAM_SHA_256, ChannelBinding::unsupported()),
        };
        let mut scram = ScramSha256::new(password, binding);
        self.connection.send(|buffer| frontend::sasl_initial_response(mechanism, scram.message(), buffer)).await?;
        scram.update(&self.challenge().await?.1).map_err(Fault::from)?;
        self.connection.send(|buffer| frontend::sasl_response(scram.message(), buffer)).await?;
        Ok(scram.finish(&self.challenge().await?.1).map_err(Fault::from)?)
    }

    /// Returns the code and the data of the next authentication request.
    async fn challenge(&mut self) -> Result<(u32, Bytes), Setback> {
        let body = self.until(b'R').await?;
        Ok((Fields(&body).u32()?, body.slice(4..)))
    }

    /// Returns the next message with this tag. Notices and parameters before it are dropped.
    async fn until(&mut self, wanted: u8) -> Result<Bytes, Setback> {
        let refusal = loop {
            match self.connection.frames.next().await? {
                (tag, body) if tag == wanted => return Ok(body),
                (b'E', body) => break Refusal::read(&body),
                _ => {}
            }
        };
        let fault = refusal.fault(&self.connection.frames.endpoint, self.remedies);
        // The second text is PgBouncer's.
        let is_about_transport = refusal.sqlstate == INVALID_AUTHORIZATION || refusal.message == "SSL required";
        Err(if is_about_transport { Setback::Transport(fault) } else { Setback::Final(fault) })
    }
}
