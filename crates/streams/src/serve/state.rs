//! Pages with the rows of stores.

use super::{Age, Found, Port};
use ottla_net::http::header::{HeaderValue, LOCATION, RETRY_AFTER};
use ottla_net::http::{Response, StatusCode, header_value, response, unescape};
use parking_lot::Mutex;
use std::sync::Arc;

/// What a request wants to know of a store.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Wanted {
    /// Path and query as they were sent.
    address: String,
    store: String,
    key: Option<Vec<u8>>,
    after: Option<Vec<u8>>,
    age: Age,
}

impl Wanted {
    /// Reads `/stores/NAME/KEY` or `/stores/NAME?after=KEY`. Behind both may be `stale=true`.
    pub(super) fn read(path: &str, query: Option<&str>) -> Option<Wanted> {
        let rest = path.strip_prefix("/stores/")?;
        let (store, key) = rest.split_once('/').map_or((rest, None), |(store, key)| (store, Some(key)));
        let key = key.map(unescape).map_or(Some(None), |key| key.map(Some))?;
        let (mut after, mut age) = (None, Age::Newest);
        for part in query.into_iter().flat_map(|query| query.split('&')) {
            match part.split_once('=')? {
                ("after", key) => after = Some(unescape(key)?),
                ("stale", "true") => age = Age::Stale,
                ("stale", "false") => age = Age::Newest,
                _ => return None,
            }
        }
        let store = String::from_utf8(unescape(store)?).ok()?;
        let address = query.map_or(path.to_owned(), |query| format!("{path}?{query}"));
        Some(Wanted { address, store, key, after, age })
    }
}

impl Port {
    /// Looks for rows on a thread of its own, because a worker may be busy.
    pub(super) async fn find(&self, wanted: Wanted) -> Response {
        let (shown, slot, address) = (self.shown.clone(), Arc::new(Mutex::new(None)), wanted.address.clone());
        let found = slot.clone();
        let look = move || {
            let Wanted { store, key, after, age, .. } = wanted;
            let answer = match key {
                Some(key) => shown.key(&store, &key, age),
                None => shown.page(&store, after, age),
            };
            *found.lock() = Some(answer);
        };
        self.host.tasks.offload("http queries", Box::new(look)).await;
        let answer = slot.lock().take();
        match answer {
            Some(Found::Page(rows)) => response(StatusCode::OK, "application/json", rows),
            Some(Found::Elsewhere(server)) => match header_value(&format!("http://{server}{address}")) {
                Ok(location) => {
                    let mut moved =
                        response(StatusCode::TEMPORARY_REDIRECT, "text/plain", "another instance has the key\n");
                    moved.headers_mut().insert(LOCATION, location);
                    moved
                }
                Err(_) => response(
                    StatusCode::BAD_GATEWAY,
                    "text/plain",
                    "application.server of another instance is no address\n",
                ),
            },
            Some(Found::Unnamed) => response(
                StatusCode::NOT_FOUND,
                "text/plain",
                "another instance has the key: start each with an application.server of its own, and requests are led there\n",
            ),
            Some(Found::Missing) => response(StatusCode::NOT_FOUND, "text/plain", "there is no such store or key\n"),
            Some(Found::Later(reason)) => {
                let mut later = response(StatusCode::SERVICE_UNAVAILABLE, "text/plain", format!("{reason}\n"));
                later.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
                later
            }
            None => response(StatusCode::SERVICE_UNAVAILABLE, "text/plain", "the application stops\n"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Age, Wanted};

    #[test]
    fn a_key_may_have_any_bytes() {
        let wanted = Wanted::read("/stores/counts/a%2Fb", None).unwrap();
        assert_eq!((wanted.store.as_str(), wanted.key.as_deref()), ("counts", Some(&b"a/b"[..])));
        assert_eq!(Wanted::read("/stores/counts", Some("after=%00")).unwrap().after, Some(vec![0]));
        let stale = Wanted::read("/stores/counts", Some("stale=true&after=a")).unwrap();
        assert_eq!((stale.age, stale.after), (Age::Stale, Some(b"a".to_vec())));
        for (path, query) in [("/stores/a/%2", None), ("/stores/a/%zz", None), ("/stores/a", Some("before=1"))] {
            assert_eq!(Wanted::read(path, query), None, "{path}");
        }
    }
}
