//! Where each file lies in the tar.gz and in a system package, and the calls that pack them.

use super::shell::{self, run};
use super::{Release, VERSION, archive, version};
use std::env::consts::ARCH;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The shells, and the place of each one's completions below `share`.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "bash-completion/completions/ottla"),
    ("fish", "fish/vendor_completions.d/ottla.fish"),
    ("zsh", "zsh/site-functions/_ottla"),
];

const UNITS: [&str; 2] = ["ottla.service", "ottla-connect.service"];
const WORKER_FILE: &str = "connect-distributed.properties";

impl Release<'_> {
    /// Writes the archive that is unpacked anywhere, as Kafka's is.
    pub(super) fn tarball(&self) -> Result<PathBuf, String> {
        let (name, outer) = (Release::name(), self.work.join("tar"));
        let tree = outer.join(&name);
        self.install(&tree, "bin")?;
        let settings = shell::read(&self.root.join("packaging/server.properties"))?;
        shell::write(&tree.join("config/server.properties"), settings.replace("=/var/lib/ottla/", "="), 0o644)?;
        for name in UNITS.into_iter().chain([WORKER_FILE]) {
            shell::copy(&self.root.join("packaging").join(name), &tree.join("config").join(name), 0o644)?;
        }
        archive::settle(&outer, self.epoch)?;
        let file = self.out.join(format!("{name}.tar"));
        archive::tar(&outer, &file, self.epoch)?;
        archive::gzip(&file, self.level)
    }

    /// Lays out the files of the deb and the rpm, and returns their root.
    pub(super) fn system_tree(&self) -> Result<PathBuf, String> {
        let tree = self.work.join("system");
        self.install(&tree.join("usr"), "lib/ottla/bin")?;
        let packaging = self.root.join("packaging");
        shell::copy(&packaging.join("server.properties"), &tree.join("etc/kafka/server.properties"), 0o640)?;
        for name in UNITS {
            shell::copy(&packaging.join(name), &tree.join("usr/lib/systemd/system").join(name), 0o644)?;
        }
        // In /etc, an upgrade would stop to ask about a file that the operator has made.
        shell::copy(&packaging.join(WORKER_FILE), &tree.join("usr/share/ottla").join(WORKER_FILE), 0o644)?;
        archive::settle(&tree, self.epoch)?;
        Ok(tree)
    }

    /// Writes the rpm.
    pub(super) fn rpm(&self, tree: &Path) -> Result<PathBuf, String> {
        let (top, name) = (self.work.join("rpm"), format!("ottla-{VERSION}-1.{ARCH}.rpm"));
        let spec = top.join("ottla.spec");
        shell::write(&spec, self.filled("rpm/ottla.spec")?, 0o644)?;
        let mut command = Command::new("rpmbuild");
        let payload = format!("w{}.gzdio", self.level);
        let paths = [("_topdir", &*top), ("_dbpath", &top.join("db")), ("_rpmdir", &self.out), ("tree", tree)];
        for (name, path) in paths {
            command.arg("--define").arg(format!("{name} {}", path.display()));
        }
        command.args(["--define", &format!("_rpmfilename {name}"), "--define", &format!("_binary_payload {payload}")]);
        run(command.args(["--quiet", "-bb"]).arg(spec).env("SOURCE_DATE_EPOCH", self.epoch.to_string()))?;
        Ok(self.out.join(name))
    }

    /// Writes the deb. It adds its control files to the tree, so it comes after the rpm.
    pub(super) fn deb(&self, tree: &Path) -> Result<PathBuf, String> {
        let architecture = ARCH.replace("x86_64", "amd64").replace("aarch64", "arm64");
        let bytes = self.program.stripped.metadata().map_err(|error| error.to_string())?.len();
        let control = self.filled("deb/control")?.replace("@ARCHITECTURE@", &architecture);
        let control = control.replace("@KIBIBYTES@", &(bytes / 1024 + 1024).to_string());
        shell::write(&tree.join("DEBIAN/control"), control, 0o644)?;
        shell::write(&tree.join("DEBIAN/conffiles"), "/etc/kafka/server.properties\n", 0o644)?;
        for script in ["postinst", "prerm", "postrm"] {
            shell::write(&tree.join("DEBIAN").join(script), self.filled(&format!("deb/{script}"))?, 0o755)?;
        }
        // Debian's zsh looks for the completions of packages in another folder.
        run(Command::new("mv").args(["site-functions", "vendor-completions"]).current_dir(tree.join("usr/share/zsh")))?;
        archive::settle(tree, self.epoch)?;
        let file = self.out.join(format!("ottla_{VERSION}-1_{architecture}.deb"));
        let mut command = Command::new("dpkg-deb");
        command.args(["--root-owner-group", "-Zgzip", &format!("-z{}", self.level), "--build"]).arg(tree).arg(&file);
        run(command.env("SOURCE_DATE_EPOCH", self.epoch.to_string()))?;
        Ok(file)
    }

    /// Puts the program, the links in the folder `links`, and `share` below a prefix.
    fn install(&self, prefix: &Path, links: &str) -> Result<(), String> {
        let (program, share) = (prefix.join("bin/ottla"), prefix.join("share"));
        shell::copy(&self.program.stripped, &program, 0o755)?;
        run(Command::new(&program).arg("links").arg(prefix.join(links)))?;
        for (shell_name, place) in COMPLETIONS {
            shell::write(&share.join(place), run(Command::new(&program).args(["completions", shell_name]))?, 0o644)?;
        }
        let page = share.join("man/man1/ottla.1");
        shell::write(&page, &self.manual, 0o644)?;
        archive::gzip(&page, 9)?;
        for name in ["alerts.yml", "dashboard.json"] {
            shell::copy(&self.root.join("packaging/monitoring").join(name), &share.join("ottla").join(name), 0o644)?;
        }
        shell::copy(&self.root.join("LICENSE"), &share.join("doc/ottla/copyright"), 0o644)?;
        shell::write(&share.join("doc/ottla/licences.txt"), &self.licences, 0o644)
    }

    /// Reads a file of `packaging`, with the version and the script that creates the user filled in.
    fn filled(&self, name: &str) -> Result<String, String> {
        let read = |name: &str| shell::read(&self.root.join("packaging").join(name));
        let text = read(name)?.replace("@VERSION@", &version::for_system(VERSION));
        Ok(text.replace("@CREATE_USER@\n", &read("create-user.sh")?))
    }
}
