//! The startup message and the methods trust, password, md5, scram-sha-256 and cert.

use super::{Connection, Fields, Remedies};
use crate::connection::postgres::SESSION;
use bytes::Bytes;
use ottla_connect::{Done, Fault};
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{ChannelBinding, SCRAM_SHA_256, ScramSha256};
use postgres_protocol::message::frontend;

const OK: u32 = 0;
const CLEAR_TEXT: u32 = 3;
const MD5: u32 = 5;
const SASL: u32 = 10;

impl Connection {
    pub(super) async fn log_in(&mut self, parameters: &[(&str, &str)], remedies: Remedies<'_>) -> Done {
        let endpoint = self.frames.endpoint.clone();
        let mut all = vec![("user", endpoint.user.as_str()), ("database", &endpoint.database)];
        all.extend([("application_name", endpoint.application.as_str()), ("client_encoding", "UTF8")]);
        all.extend(SESSION.iter().chain(parameters));
        self.send(|buffer| frontend::startup_message(all, buffer)).await?;
        let password = endpoint.password.as_bytes();
        loop {
            match self.challenge(remedies).await? {
                (OK, _) => break,
                (CLEAR_TEXT, _) => self.send(|buffer| frontend::password_message(password, buffer)).await?,
                (MD5, salt) => {
                    let hash = md5_hash(endpoint.user.as_bytes(), password, Fields(&salt).u32()?.to_be_bytes());
                    self.send(|buffer| frontend::password_message(hash.as_bytes(), buffer)).await?;
                }
                (SASL, _) => self.scram(password, remedies).await?,
                (method, _) => {
                    return Err(Fault::Stuck(format!(
                        "the database at {endpoint} demands the authentication method {method}. \
                         Set scram-sha-256, md5 or cert for database.user in pg_hba.conf"
                    )));
                }
            }
        }
        self.until(b'Z', remedies).await.map(drop)
    }

    async fn scram(&mut self, password: &[u8], remedies: Remedies<'_>) -> Done {
        let mut scram = ScramSha256::new(password, ChannelBinding::unsupported());
        self.send(|buffer| frontend::sasl_initial_response(SCRAM_SHA_256, scram.message(), buffer)).await?;
        scram.update(&self.challenge(remedies).await?.1)?;
        self.send(|buffer| frontend::sasl_response(scram.message(), buffer)).await?;
        Ok(scram.finish(&self.challenge(remedies).await?.1)?)
    }

    /// Returns the code and the data of the next authentication request.
    async fn challenge(&mut self, remedies: Remedies<'_>) -> Done<(u32, Bytes)> {
        let body = self.until(b'R', remedies).await?;
        Ok((Fields(&body).u32()?, body.slice(4..)))
    }

    /// Returns the next message with this tag. Notices and parameters before it are dropped.
    async fn until(&mut self, wanted: u8, remedies: Remedies<'_>) -> Done<Bytes> {
        loop {
            match self.frames.next().await? {
                (tag, body) if tag == wanted => return Ok(body),
                (b'E', body) => return Err(self.refused(&body, remedies)),
                _ => {}
            }
        }
    }
}
