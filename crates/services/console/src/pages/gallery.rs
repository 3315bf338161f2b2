//! Each page with fixed data, compared with a file in `tests/gallery`. The browser lane takes its pictures from these files.

use super::layout::{Around, document};
use crate::parts::PageAddress;
use crate::visit::Page;
use std::path::Path;

/// Rewrites the files if it is set.
const REWRITE: &str = "OTTLA_REWRITE_GALLERY";

/// A page with fixed data.
pub(crate) struct Sample {
    /// The name of its file.
    pub(crate) name: &'static str,
    pub(crate) url: &'static str,
    pub(crate) render: fn(&PageAddress) -> Page,
}

/// Returns the document with a line for each row and block, so that a difference is short.
fn text(sample: &Sample) -> String {
    let place = PageAddress::sample(sample.url);
    let clusters = vec![("shop-production".to_owned(), "/".to_owned(), true)];
    let mut text = document(&place, &Around { clusters, ..Around::default() }, &(sample.render)(&place)).into_string();
    for end in ["</head>", "</header>", "</tr>", "</li>", "</figure>", "</h1>", "</h2>", "</nav>", "</main>", "</html>"]
    {
        text = text.replace(end, &format!("{end}\n"));
    }
    text
}

#[test]
fn pages_equal_their_files() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/gallery");
    let mut different = Vec::new();
    for sample in super::SAMPLES.iter().copied().flatten() {
        let (path, text) = (folder.join(format!("{}.html", sample.name)), text(sample));
        if std::env::var_os(REWRITE).is_some() {
            std::fs::create_dir_all(&folder).unwrap();
            std::fs::write(&path, text).unwrap();
        } else if std::fs::read_to_string(&path).ok() != Some(text) {
            different.push(sample.name);
        }
    }
    assert!(different.is_empty(), "{different:?} have changed; if that is intended, run this test with {REWRITE}=1");
}

#[test]
fn pages_have_no_inline_script_or_style() {
    for sample in super::SAMPLES.iter().copied().flatten() {
        let text = text(sample);
        let tags = || text.split('<').map(|rest| rest.split('>').next().unwrap_or_default());
        assert_eq!(tags().filter(|tag| tag.starts_with("script")).count(), 1, "{}", sample.name);
        assert!(!tags().any(|tag| tag.starts_with("style") || tag.contains(" style=\"")), "{}", sample.name);
    }
}
