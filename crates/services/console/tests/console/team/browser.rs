//! A browser without a script: it keeps cookies, follows redirections, and finds the links and forms of a page.

use crate::site::Got;
use ottla_net::http::{HttpEndpoint, Method, Request, escape, header, request};
use std::collections::BTreeMap;
use std::time::Duration;

#[derive(Clone)]
pub(super) struct Browser {
    pub(super) url: String,
    pub(super) cookies: BTreeMap<String, String>,
    /// Headers of every request.
    pub(super) headers: Vec<(&'static str, String)>,
    /// Settings by which a certificate is trusted.
    pub(super) tls: BTreeMap<&'static str, String>,
}

impl Browser {
    /// A listener on all addresses is reached by 127.0.0.1.
    pub(super) fn at(url: &str) -> Browser {
        let url = url.replace("0.0.0.0", "127.0.0.1");
        Browser { headers: vec![("origin", url.clone())], url, cookies: BTreeMap::new(), tls: BTreeMap::new() }
    }

    /// Sends one request.
    pub(super) async fn send(&mut self, mut request: Request) -> Got {
        let cookies: Vec<String> = self.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect();
        request.headers_mut().insert(header::COOKIE, cookies.join("; ").parse().unwrap());
        for (name, value) in &self.headers {
            request.headers_mut().insert(*name, value.parse().unwrap());
        }
        let endpoint = HttpEndpoint::new(&self.url, &|name| self.tls.get(name).cloned()).unwrap();
        let host = ottla_host::real::host_of_caller().unwrap();
        let response = endpoint.call(&host, request, Duration::from_secs(90)).await.unwrap();
        for cookie in response.headers().get_all(header::SET_COOKIE) {
            let (name, value) = cookie.to_str().unwrap().split(';').next().unwrap().split_once('=').unwrap();
            self.cookies.insert(name.to_owned(), value.to_owned());
        }
        self.cookies.retain(|_, value| !value.is_empty());
        let text = String::from_utf8_lossy(response.body()).into_owned();
        Got { status: response.status().as_u16(), headers: response.headers().clone(), text }
    }

    pub(super) async fn get_once(&mut self, path: &str) -> Got {
        self.send(request(Method::GET, path, "").unwrap()).await
    }

    pub(super) async fn post_once(&mut self, path: &str, fields: &[(&str, &str)]) -> Got {
        let fields: Vec<String> = fields.iter().map(|(name, value)| format!("{name}={}", escape(value))).collect();
        self.send(request(Method::POST, path, fields.join("&")).unwrap()).await
    }

    pub(super) async fn get(&mut self, path: &str) -> Got {
        let got = self.get_once(path).await;
        self.follow(got).await
    }

    pub(super) async fn post(&mut self, path: &str, fields: &[(&str, &str)]) -> Got {
        let got = self.post_once(path, fields).await;
        self.follow(got).await
    }

    async fn follow(&mut self, mut got: Got) -> Got {
        while got.status == 303 {
            got = self.get_once(got.header("location")).await;
        }
        got
    }

    /// Sends the login form, and returns its response.
    pub(super) async fn log_in(&mut self, name: &str, password: &str) -> Got {
        self.post_once("/login", &[("name", name), ("password", password)]).await
    }

    pub(super) async fn is_logged_in(&mut self) -> bool {
        self.get_once("/access/add-rule").await.status == 200
    }
}

/// Returns the value of an attribute in the text of one tag.
fn attribute(tag: &str, name: &str) -> Option<String> {
    let value = tag.split_once(&format!(" {name}=\""))?.1.split('"').next()?;
    Some(value.replace("&lt;", "<").replace("&gt;", ">").replace("&quot;", "\"").replace("&amp;", "&"))
}

fn tags(html: &str) -> impl Iterator<Item = &str> {
    html.split('<').filter_map(|rest| rest.split('>').next())
}

/// Returns the paths that a page links to or polls.
pub(super) fn links(html: &str) -> Vec<String> {
    let found = tags(html).filter_map(|tag| attribute(tag, "href").or_else(|| attribute(tag, "data-more")));
    found.filter(|link| link.starts_with('/')).map(|link| link.split('#').next().unwrap().to_owned()).collect()
}

/// Returns the address and the fields of each form that changes something. Required fields that are empty get a 1.
pub(super) fn forms(html: &str) -> Vec<(String, Vec<(String, String)>)> {
    let mut forms = Vec::new();
    for form in html.split("<form").skip(1).filter_map(|rest| rest.split("</form>").next()) {
        let head = form.split('>').next().unwrap();
        let Some(action) = attribute(head, "action").filter(|_| head.contains("\"post\"")) else { continue };
        let confirmed = form.split_once("Type <b>").and_then(|(_, rest)| rest.split('<').next());
        let mut fields: Vec<(String, String)> = Vec::new();
        for tag in tags(form) {
            let value = attribute(tag, "value").unwrap_or_default();
            match (attribute(tag, "name"), fields.last_mut()) {
                (Some(name), _) if name == "confirm" => fields.push((name, confirmed.unwrap_or_default().to_owned())),
                (Some(name), _) if value.is_empty() && tag.contains(" required") => fields.push((name, "1".to_owned())),
                (Some(name), _) => fields.push((name, value)),
                (None, Some((_, chosen)))
                    if tag.starts_with("option") && (chosen.is_empty() || tag.contains(" selected")) =>
                {
                    *chosen = value;
                }
                (None, _) => {}
            }
        }
        forms.push((action, fields));
    }
    forms
}
