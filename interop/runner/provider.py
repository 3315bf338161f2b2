"""An identity provider for clients with OAUTHBEARER: a signed token, and the key that checks it at a URL of this machine."""
import base64
import http.server
import json
import threading

from . import processes


class Provider:
    """Has its keys at `url` for as long as this process runs."""

    def __init__(self, folder):
        key = folder / "provider.key"
        processes.output(["openssl", "genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048", "-out", str(key)])
        modulus = processes.output(["openssl", "rsa", "-in", str(key), "-noout", "-modulus"]).strip().partition("=")[2]
        keys = json.dumps({"keys": [{"kty": "RSA", "kid": "1", "n": _encoded(bytes.fromhex(modulus)), "e": "AQAB"}]}).encode()

        class Keys(http.server.BaseHTTPRequestHandler):
            """Answers every request with the keys."""

            def do_GET(self):  # pylint: disable=invalid-name
                self.send_response(200)
                self.send_header("Content-Length", str(len(keys)))
                self.end_headers()
                self.wfile.write(keys)

            def log_message(self, *_):  # pylint: disable=arguments-differ
                pass

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Keys)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.url = f"http://127.0.0.1:{server.server_port}/keys"
        claims = {"sub": "alice", "aud": "kafka", "iss": self.url, "scope": "kafka", "iat": 1700000000, "exp": 4102444800}
        signed = ".".join(_encoded(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": "1"}, claims))
        signature = folder / "signature"
        processes.output(["openssl", "dgst", "-sha256", "-sign", key, "-out", signature], signed)
        self.token = folder / "token"
        self.token.write_text(f"{signed}.{_encoded(signature.read_bytes())}")
        # The signature of another content.
        self.forged = folder / "forged"
        self.forged.write_text(f"{signed}.{_encoded(signature.read_bytes()[::-1])}")

    def settings(self, listener):
        """Settings of a listener that takes the provider's tokens."""
        prefix, package = f"listener.name.{listener}.oauthbearer.", "org.apache.kafka.common.security.oauthbearer."
        return {
            f"{prefix}sasl.jaas.config": f"{package}OAuthBearerLoginModule required;",
            f"{prefix}sasl.server.callback.handler.class": f"{package}OAuthBearerValidatorCallbackHandler",
            "sasl.oauthbearer.jwks.endpoint.url": self.url,
            "sasl.oauthbearer.expected.audience": "kafka",
            "sasl.oauthbearer.expected.issuer": self.url,
            "org.apache.kafka.sasl.oauthbearer.allowed.urls": self.url,
        }


def _encoded(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")
