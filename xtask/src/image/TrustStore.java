/**
 * Writes a bundle of certificates in PEM as Java's trust store. The arguments are the two files.
 * A store without a password has no salt and no dates, so each build writes the same bytes.
 */
void main(String[] files) throws Exception {
    var store = KeyStore.getInstance("PKCS12");
    store.load(null, null);
    try (var bundle = Files.newInputStream(Path.of(files[0]))) {
        for (var authority : CertificateFactory.getInstance("X.509").generateCertificates(bundle)) {
            store.setCertificateEntry("authority-" + store.size(), authority);
        }
    }
    try (var out = Files.newOutputStream(Path.of(files[1]))) {
        store.store(out, null);
    }
}
