//! Gives rustls the verdicts of the certificate policy, and checks that a peer has the key of its certificate.

use super::policy::{Certificate, Role, Trusted, check_host};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::verify_tls13_signature_with_raw_key;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use std::sync::Arc;

impl Trusted {
    fn verify_tls12(
        &self,
        message: &[u8],
        certificate: &[u8],
        proof: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let known = self.algorithms.mapping.iter().find(|(scheme, _)| *scheme == proof.scheme);
        let algorithms = known.map(|(_, algorithms)| *algorithms).unwrap_or_default();
        Certificate::parse(certificate)?.check_proof(algorithms, message, proof.signature())?;
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13(
        &self,
        message: &[u8],
        certificate: &[u8],
        proof: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let certificate = Certificate::parse(certificate)?;
        verify_tls13_signature_with_raw_key(message, &certificate.x509.public_key().raw.into(), proof, &self.algorithms)
    }
}

/// Checks servers.
#[derive(Debug)]
pub(super) struct Servers {
    pub(super) trusted: Arc<Trusted>,
    /// `ssl.endpoint.identification.algorithm`.
    pub(super) checks_host: bool,
}

impl ServerCertVerifier for Servers {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let peer = Certificate::parse(end_entity)?;
        self.trusted.check(&peer, intermediates, Role::Server, now.as_secs().cast_signed())?;
        if self.checks_host {
            check_host(&peer, &server_name.to_str())?;
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trusted.verify_tls12(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trusted.verify_tls13(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trusted.algorithms.supported_schemes()
    }
}

/// Checks clients.
#[derive(Debug)]
pub(super) struct Clients {
    pub(super) trusted: Arc<Trusted>,
    /// The subjects of the truststore.
    pub(super) hints: Vec<DistinguishedName>,
    /// Whether a client without a certificate is refused.
    pub(super) is_mandatory: bool,
}

impl ClientCertVerifier for Clients {
    fn client_auth_mandatory(&self) -> bool {
        self.is_mandatory
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.hints
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.trusted.check(
            &Certificate::parse(end_entity)?,
            intermediates,
            Role::Client,
            now.as_secs().cast_signed(),
        )?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trusted.verify_tls12(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.trusted.verify_tls13(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.trusted.algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::Trusted;
    use crate::tls::encoding::sections;
    use rustls::crypto::aws_lc_rs;
    use rustls::internal::msgs::codec::Codec;
    use rustls::pki_types::PrivateKeyDer;
    use rustls::{DigitallySignedStruct, SignatureScheme};

    #[test]
    fn peer_needs_the_key_of_its_certificate() {
        let provider = aws_lc_rs::default_provider();
        let own = sections(include_str!("../../tests/data/version-1.pem")).unwrap();
        let other = sections(include_str!("../../tests/data/ca.pem")).unwrap();
        let trusted = Trusted::new(Vec::new(), provider.signature_verification_algorithms);
        let scheme = SignatureScheme::RSA_PSS_SHA256;
        for (key, is_own) in [(&own[0], true), (&other[0], false)] {
            let key = provider.key_provider.load_private_key(PrivateKeyDer::Pkcs8(key.der.clone().into())).unwrap();
            let signature = key.choose_scheme(&[scheme]).unwrap().sign(b"hello").unwrap();
            let proof = [&scheme.to_array()[..], &256_u16.to_be_bytes(), &signature].concat();
            let proof = DigitallySignedStruct::read_bytes(&proof).unwrap();
            assert_eq!(trusted.verify_tls12(b"hello", &own[1].der, &proof).is_ok(), is_own);
            assert_eq!(trusted.verify_tls13(b"hello", &own[1].der, &proof).is_ok(), is_own);
        }
    }
}
