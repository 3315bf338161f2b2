//! The files that pages load. All are in the program.

use bytes::Bytes;
use ottla_net::http::header::{CACHE_CONTROL, ETAG, HeaderValue, IF_NONE_MATCH};
use ottla_net::http::{Request, Response, StatusCode, response};
use std::hash::{DefaultHasher, Hash, Hasher};

/// Path, media type and content. Rows with the same path are joined in their order.
const ASSETS: &[(&str, &str, &[u8])] = &[
    ("/console.css", CSS, include_bytes!("../../assets/console.css")),
    ("/console.css", CSS, include_bytes!("../../assets/forms.css")),
    ("/console.css", CSS, include_bytes!("../../assets/records.css")),
    ("/console.css", CSS, include_bytes!("../../assets/sql.css")),
    ("/console.css", CSS, include_bytes!("../../assets/team.css")),
    ("/console.js", SCRIPT, include_bytes!("../../assets/console.js")),
    ("/console.js", SCRIPT, include_bytes!("../../assets/copy.js")),
    ("/console.js", SCRIPT, include_bytes!("../../assets/times.js")),
    ("/console.js", SCRIPT, include_bytes!("../../assets/plots.js")),
    ("/console.js", SCRIPT, include_bytes!("../../assets/sql.js")),
    ("/console.js", SCRIPT, include_bytes!("../../assets/editors.js")),
    ("/icon.svg", "image/svg+xml", include_bytes!("../../assets/icon.svg")),
    ("/plex-400.woff2", "font/woff2", include_bytes!("../../assets/plex-400.woff2")),
    ("/plex-600.woff2", "font/woff2", include_bytes!("../../assets/plex-600.woff2")),
    ("/plex-LICENSE.txt", "text/plain; charset=utf-8", include_bytes!("../../assets/plex-LICENSE.txt")),
];
const CSS: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";

/// Returns the file that a request names.
pub(super) fn find(request: &Request) -> Option<Response> {
    let rows = || ASSETS.iter().filter(|(path, ..)| *path == request.uri().path());
    let (_, media_type, _) = rows().next()?;
    let content = rows().map(|(.., content)| *content).collect::<Vec<_>>().concat();
    let mut hasher = DefaultHasher::new();
    content.hash(&mut hasher);
    let tag = HeaderValue::try_from(format!("\"{:x}\"", hasher.finish())).ok()?;
    let mut response = if request.headers().get(IF_NONE_MATCH) == Some(&tag) {
        response(StatusCode::NOT_MODIFIED, media_type, Bytes::new())
    } else {
        response(StatusCode::OK, media_type, content)
    };
    // After an upgrade, a browser has the new files within five minutes.
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("max-age=300"));
    response.headers_mut().insert(ETAG, tag);
    Some(response)
}
