//! Cargo resolves the build-dependencies of a package only if the package has a build script.

fn main() {}
