//! What the image with the suffix `-java` has in addition: a Java runtime and the jars of Apache Kafka's Connect.

use super::system::add_libraries;
use super::tree::{Tree, list};
use crate::java::{kafka_jars, require_jdk};
use crate::package::shell;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

const HOME: &str = "usr/lib/jvm/java";
/// Without a locale, Java takes ASCII for file names and for what plug-ins print.
pub(super) const VARIABLES: [&str; 2] = ["JAVA_HOME=/usr/lib/jvm/java", "LANG=C.UTF-8"];
const LOCALE: &str = "usr/lib/locale/C.utf8";
/// Java SE, and what drivers, logins and monitoring agents use of the JDK.
const MODULES: &str = "java.se,jdk.charsets,jdk.crypto.cryptoki,jdk.dynalink,jdk.httpserver,jdk.jcmd,jdk.jfr,\
    jdk.localedata,jdk.management,jdk.management.agent,jdk.naming.dns,jdk.net,jdk.security.auth,\
    jdk.security.jgss,jdk.unsupported,jdk.xml.dom,jdk.zipfs";
/// The parts of the runtime whose shared libraries are added. The others draw windows and play sounds.
const LINKED: [&str; 3] = ["bin/java", "lib/server/libjvm.so", "lib/libzip.so"];
/// Native code in jars needs these libraries, whether or not the runtime links them.
const BESIDE_LIBC: [&str; 6] =
    ["libdl.so.2", "libgcc_s.so.1", "libpthread.so.0", "librt.so.1", "libstdc++.so.6", "libz.so.1"];
const LIBRARY_PACKAGES: [&str; 3] = ["libc6", "libstdc++6", "zlib1g"];

/// Adds a runtime that `jlink` makes from the JDK in `PATH`. It trusts the authorities that the tree has.
pub(super) fn add(root: &Path, tree: &Tree) -> Result<(), String> {
    require_jdk()?;
    let home = tree.dir.join(HOME);
    let mut jlink = Command::new("jlink");
    jlink.args(["--add-modules", MODULES, "--no-header-files", "--no-man-pages", "--output"]);
    shell::run(jlink.arg(&home))?;
    replace_authorities(root, tree)?;
    for name in list(&home, &["-type", "f"])? {
        let file = home.join(&name);
        let is_program = name.starts_with("bin/") || name == "lib/jspawnhelper";
        fs::set_permissions(&file, fs::Permissions::from_mode(if is_program { 0o755 } else { 0o644 }))
            .map_err(|error| format!("change the mode of {}: {error}", file.display()))?;
    }
    tree.link("usr/bin/java", &Path::new("/").join(HOME).join("bin/java"))?;
    LINKED.iter().try_for_each(|part| add_libraries(&home.join(part), tree).map(drop))?;
    add_system_files(tree)?;
    let jars = kafka_jars(root)?;
    let copy = |name: &String| shell::copy(&jars.join(name), &tree.dir.join("opt/kafka/libs").join(name), 0o644);
    list(&jars, &["-name", "*.jar"])?.iter().try_for_each(copy)
}

/// A JDK without `jmods` gives `jlink` its installed trust store, which can hold private authorities of this machine.
fn replace_authorities(root: &Path, tree: &Tree) -> Result<(), String> {
    let store = tree.dir.join(HOME).join("lib/security/cacerts");
    let mut java = Command::new("java");
    java.args(["-Dkeystore.pkcs12.certProtectionAlgorithm=NONE", "-Dkeystore.pkcs12.macAlgorithm=NONE"]);
    java.arg(root.join("xtask/src/image/TrustStore.java"));
    shell::run(java.arg(tree.dir.join("etc/ssl/certs/ca-certificates.crt")).arg(store)).map(drop)
}

fn add_system_files(tree: &Tree) -> Result<(), String> {
    let libc = list(&tree.dir, &["-name", "libc.so.6"])?.pop().ok_or("Java does not use the GNU C library")?;
    let libraries = BESIDE_LIBC.map(|name| libc.replace("libc.so.6", name));
    let copyrights = LIBRARY_PACKAGES.map(|package| format!("usr/share/doc/{package}/copyright"));
    let locale =
        list(&Path::new("/").join(LOCALE), &["-type", "f"])?.into_iter().map(|name| format!("{LOCALE}/{name}"));
    let mut paths = libraries.into_iter().chain(copyrights).chain(locale);
    paths.try_for_each(|path| shell::copy(&Path::new("/").join(&path), &tree.dir.join(&path), 0o644))
}
