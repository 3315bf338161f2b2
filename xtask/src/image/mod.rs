//! `cargo xtask image`: the container image as an archive for `docker load` and `podman load`, built without an engine.

mod java;
mod oci;
mod system;
mod tree;

use crate::package::{Options, VERSION, archive, binary, licences, shell};
use std::path::{Path, PathBuf};
use system::System;
use tree::Tree;

/// Names a folder with Debian's packages, unpacked, in place of the installed ones.
const SYSTEM_VARIABLE: &str = "OTTLA_IMAGE_SYSTEM";

/// Builds the image, and returns a line with its path, size and digest. `--java` selects the variant for Java plug-ins.
pub fn image(root: &Path, words: &[&str]) -> Result<String, String> {
    let has_java = words.contains(&"--java");
    let words: Vec<&str> = words.iter().copied().filter(|word| *word != "--java").collect();
    let options = Options::parse(root, &words)?;
    let tag = if has_java { format!("{VERSION}-java") } else { VERSION.to_owned() };
    // A missing package must not show up only after the long build.
    let system = System::find(std::env::var_os(SYSTEM_VARIABLE).map_or_else(|| "/".into(), PathBuf::from))?;
    let (epoch, work) = (archive::epoch(root)?, options.out.join("image.partial"));
    shell::remove(&work)?;
    let program = binary::program(root, &options, &work)?.stripped;
    let tree = Tree { dir: work.join("tree") };
    tree.add_program(&program, &licences::text(root)?)?;
    tree.add_conventions(&root.join("packaging/image"))?;
    system.add_to(&tree)?;
    // A program with shared libraries is a build for tests, which may be large and should be packed quickly.
    let is_static = system::add_libraries(&program, &tree)? == 0;
    if has_java {
        java::add(root, &tree)?;
    }
    let layer = work.join("layer.tar");
    tree.pack(&layer, epoch)?;
    let layout = work.join("layout");
    let variant = oci::Variant { tag: &tag, variables: if has_java { &java::VARIABLES } else { &[] } };
    let digest = oci::write(&layout, &layer, &variant, if is_static { 9 } else { 1 }, epoch)?;
    let file = options.out.join(format!("ottla-{tag}-image-{}.tar", oci::architecture()));
    archive::settle(&layout, epoch)?;
    archive::tar(&layout, &file, epoch)?;
    shell::remove(&work)?;
    let bytes = shell::size(&file)?;
    Ok(format!("{}: ottla:{tag}, {bytes} bytes, {digest}", file.display()))
}
