//! The system and the processor for which a program was built, as its first bytes state them.

use std::io::Read;
use std::path::Path;

/// A platform that gets a wheel and an npm package.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Platform {
    pub(super) is_macos: bool,
    is_arm64: bool,
}

impl Platform {
    pub(super) const ALL: [Platform; 4] = [
        Platform { is_macos: false, is_arm64: false },
        Platform { is_macos: false, is_arm64: true },
        Platform { is_macos: true, is_arm64: false },
        Platform { is_macos: true, is_arm64: true },
    ];

    pub(super) fn of(program: &Path) -> Result<Platform, String> {
        let mut header = [0; 20];
        let read = std::fs::File::open(program).and_then(|mut file| file.read_exact(&mut header));
        read.map_err(|error| format!("read {}: {error}", program.display()))?;
        let unknown = || format!("{} is no program for Linux or macOS on x86-64 or arm64", program.display());
        Platform::of_header(header).ok_or_else(unknown)
    }

    /// Reads `e_machine` of ELF, or `cputype` of Mach-O.
    fn of_header(header: [u8; 20]) -> Option<Platform> {
        match header {
            [0x7f, b'E', b'L', b'F', .., machine @ (62 | 183), 0] => {
                Some(Platform { is_macos: false, is_arm64: machine == 183 })
            }
            [0xcf, 0xfa, 0xed, 0xfe, cpu @ (7 | 12), 0, 0, 1, ..] => {
                Some(Platform { is_macos: true, is_arm64: cpu == 12 })
            }
            _ => None,
        }
    }

    /// Returns Rust's name of the target.
    pub(super) fn triple(self) -> String {
        let system = if self.is_macos { "apple-darwin" } else { "unknown-linux-gnu" };
        format!("{}-{system}", if self.is_arm64 { "aarch64" } else { "x86_64" })
    }

    /// Returns Node's `process.platform`.
    pub(super) fn node_os(self) -> &'static str {
        if self.is_macos { "darwin" } else { "linux" }
    }

    /// Returns Node's `process.arch`.
    pub(super) fn node_cpu(self) -> &'static str {
        if self.is_arm64 { "arm64" } else { "x64" }
    }

    pub(super) fn node_name(self) -> String {
        format!("{}-{}", self.node_os(), self.node_cpu())
    }

    /// Returns the wheel's platform tags for a program that needs no library of this machine.
    pub(super) fn portable_wheel_tags(self) -> Vec<String> {
        let systems = if self.is_macos { &["macosx_11_0"][..] } else { &["manylinux2014", "musllinux_1_1"] };
        systems.iter().map(|system| self.wheel_tag(system)).collect()
    }

    pub(super) fn wheel_tag(self, system: &str) -> String {
        let arm64 = if self.is_macos { "arm64" } else { "aarch64" };
        format!("{system}_{}", if self.is_arm64 { arm64 } else { "x86_64" })
    }
}

#[cfg(test)]
mod tests {
    use super::Platform;

    fn names(start: &[u8], machine: u8) -> Option<String> {
        let mut header = [0; 20];
        header[..start.len()].copy_from_slice(start);
        header[18] = machine;
        Platform::of_header(header).map(|it| format!("{} {}", it.node_name(), it.portable_wheel_tags()[0]))
    }

    #[test]
    fn header_names_the_packages() {
        assert_eq!(names(b"\x7fELF", 62).as_deref(), Some("linux-x64 manylinux2014_x86_64"));
        assert_eq!(names(b"\x7fELF", 183).as_deref(), Some("linux-arm64 manylinux2014_aarch64"));
        assert_eq!(names(b"\xcf\xfa\xed\xfe\x07\0\0\x01", 0).as_deref(), Some("darwin-x64 macosx_11_0_x86_64"));
        assert_eq!(names(b"\xcf\xfa\xed\xfe\x0c\0\0\x01", 0).as_deref(), Some("darwin-arm64 macosx_11_0_arm64"));
        assert_eq!([names(b"\x7fELF", 243), names(b"#!/bin/sh", 0)], [None, None]);
    }
}
