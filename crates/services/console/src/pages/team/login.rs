//! The login page, the login link, the way to an identity provider and back, and the logout.

use super::tabs;
use crate::access::{peer_of, site_of};
use crate::parts::PageAddress;
use crate::parts::form;
use crate::parts::text::visible;
use crate::visit::{Answer, Outcome, Page, PageContext};
use maud::html;
use ottla_net::http::header::{HeaderValue, LOCATION, REFERRER_POLICY, SET_COOKIE};
use ottla_net::http::{Response, StatusCode, escape, header_value, response, unescape};
use ottla_web::login::{self, LoginError, LoginRequirement, random_text};
use ottla_wire::sasl::Secret;
use std::sync::Arc;
use std::time::Duration;

/// Time that a person has at the provider.
const AT_PROVIDER_MAX: Duration = Duration::from_secs(900);
/// A longer address would not fit into a cookie when it is escaped.
const NEXT_BYTES_MAX: usize = 1200;

/// What the page offers.
struct Data<'a> {
    takes_passwords: bool,
    has_link: bool,
    provider: Option<&'a str>,
    /// The name of the last attempt.
    name: &'a str,
    /// The page that was asked for.
    next: &'a str,
    error: Option<String>,
}

fn render(place: &PageAddress, data: &Data<'_>) -> Page {
    let body = html! { div.login {
        h1 { "Log in" }
        @if let Some(error) = &data.error { p.bad role="alert" { (visible(error)) } }
        @if let Some(provider) = data.provider {
            a.button.go href=(tabs::link(place, "/login/provider", &[("next", data.next)])) { "Log in with " (provider) }
        }
        @if data.has_link {
            p.quiet {
                "Open the link that the console has printed at its start, or paste its token here. In a container, "
                code { "docker logs" } " shows it."
            }
            form.fields method="post" action=(place.link("/login")) {
                (form::hidden("next", data.next))
                label.field { span { "Token" } input type="password" name="token" required autocomplete="off" autofocus; }
                button.go { "Log in" }
            }
        }
        @if data.takes_passwords {
            p.quiet { @if data.provider.is_some() { "Or use" } @else { "Use" } " your user of this Kafka cluster." }
            form.fields method="post" action=(place.link("/login")) {
                (form::hidden("next", data.next))
                label.field { span { "Name" }
                    input type="text" name="name" value=(data.name) required autocomplete="username" autocapitalize="none"
                        spellcheck="false" autofocus[data.provider.is_none() && data.name.is_empty()];
                }
                label.field { span { "Password" }
                    input type="password" name="password" required autocomplete="current-password" autofocus[!data.name.is_empty()];
                }
                button.go[data.provider.is_none()] { "Log in" }
            }
        }
    } };
    Page::new("Log in", body).bare()
}

fn page(cx: &PageContext, next: &str, error: Option<&LoginError>) -> Page {
    let logins = &cx.access.gate(&cx.cluster).logins;
    let data = Data {
        takes_passwords: logins.takes_passwords(),
        has_link: logins.link_token().is_some(),
        provider: logins.provider_name(),
        name: cx.field("name"),
        next,
        error: error.map(LoginError::to_string),
    };
    render(&cx.place, &data).status(match error {
        None => StatusCode::OK,
        Some(LoginError::Missing | LoginError::Refused(_)) => StatusCode::UNAUTHORIZED,
        Some(LoginError::TooMany) => StatusCode::TOO_MANY_REQUESTS,
        Some(LoginError::Unavailable(_)) => StatusCode::SERVICE_UNAVAILABLE,
    })
}

/// Returns `next` if it is a path of this site, and else the first page. A login must not lead to another site.
fn destination(place: &PageAddress, next: &str) -> String {
    let is_plain = next.len() <= NEXT_BYTES_MAX && next.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    if is_plain && next.starts_with('/') && !next.starts_with("//") { next.to_owned() } else { place.link("/") }
}

fn redirect(to: &str, cookie: HeaderValue) -> Response {
    let mut response = response(StatusCode::SEE_OTHER, "text/plain", "");
    response.headers_mut().extend(header_value(to).ok().map(|to| (LOCATION, to)));
    response.headers_mut().append(SET_COOKIE, cookie);
    response
}

/// Begins the session of a login, or shows why there is none.
fn enter(cx: &PageContext, next: &str, login: Result<Arc<login::User>, LoginError>) -> Answer {
    match login {
        Ok(login) => {
            let (user, cookie) = cx.access.gate(&cx.cluster).begin(&cx.request, login);
            let mut response = redirect(&destination(&cx.place, next), cookie);
            response.extensions_mut().insert(user);
            Answer::Raw(response)
        }
        Err(error) => {
            cx.audit(&error);
            page(cx, next, Some(&error)).into()
        }
    }
}

pub(super) async fn show(cx: &PageContext) -> Outcome {
    let next = cx.query("next");
    let needs_none = cx.user.name.is_some()
        || cx.access.requirement(cx.request.extensions(), &cx.cluster) == LoginRequirement::Nothing;
    Ok(if needs_none { Answer::go(destination(&cx.place, next)) } else { page(cx, next, None).into() })
}

/// Takes the form of the login page.
pub(super) async fn submit(cx: &PageContext) -> Outcome {
    let logins = &cx.access.gate(&cx.cluster).logins;
    if logins.link_token().is_some() {
        cx.audit("token of the link");
        // People paste the whole link too.
        let token = cx.field("token").trim().rsplit('=').next().unwrap_or_default();
        return Ok(enter(cx, cx.field("next"), logins.of_link(token).await));
    }
    let name = cx.field("name");
    cx.audit(format_args!("password of {name}"));
    let login = match logins.takes_passwords() {
        true => logins.of_password(name, Secret::new(cx.field("password")), peer_of(&cx.request)).await,
        false => Err(LoginError::Refused("This console takes no passwords.".to_owned())),
    };
    Ok(enter(cx, cx.field("next"), login))
}

/// A valid token always leads to a redirect, which takes it out of the address bar before any page can refer to it.
pub(super) async fn by_link(cx: &PageContext) -> Outcome {
    cx.audit("link");
    let mut answer = match cx.access.gate(&cx.cluster).logins.of_link(cx.query("token")).await {
        Err(error @ LoginError::Unavailable(_)) => {
            cx.audit(&error);
            return Ok(Answer::go(cx.place.link("/login")));
        }
        login => enter(cx, "", login),
    };
    if let Answer::Raw(response) = &mut answer {
        response.headers_mut().insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    }
    Ok(answer)
}

/// Returns the address to which the provider sends the browser back.
fn way_back(cx: &PageContext) -> String {
    site_of(&cx.request) + &cx.place.link("/login/done")
}

pub(super) async fn to_provider(cx: &PageContext) -> Outcome {
    let (gate, next) = (cx.access.gate(&cx.cluster), destination(&cx.place, cx.query("next")));
    let seed = format!("{}.{}", random_text(&cx.host), escape(&next));
    Ok(match gate.logins.begin_at_provider(&seed, &way_back(cx)).await {
        Ok(url) => Answer::Raw(redirect(&url, gate.cookie(&cx.request, "login").set(&seed, Some(AT_PROVIDER_MAX)))),
        Err(error) => page(cx, &next, Some(&error)).into(),
    })
}

pub(super) async fn from_provider(cx: &PageContext) -> Outcome {
    let gate = cx.access.gate(&cx.cluster);
    let cookie = gate.cookie(&cx.request, "login");
    let seed = cookie.get().unwrap_or_default();
    let next = seed.split_once('.').and_then(|(_, next)| String::from_utf8(unescape(next)?).ok());
    let refused = |text: &str| Err(LoginError::Refused(text.to_owned()));
    cx.audit("identity provider");
    let login = if next.is_none() {
        refused("This login was not begun in this browser, or it took too long. Begin it again.")
    } else if cx.query("code").is_empty() {
        // Anybody can write a link with an error, so its text is for the log only.
        cx.audit(format_args!("{} {}", cx.query("error"), cx.query("error_description")));
        refused("The identity provider has not let you in.")
    } else {
        let answer = (cx.query("state"), cx.query("code"));
        gate.logins.of_code((seed, &way_back(cx)), answer, peer_of(&cx.request)).await
    };
    let mut answer = enter(cx, &next.unwrap_or_default(), login);
    if let Answer::Raw(response) = &mut answer {
        response.headers_mut().append(SET_COOKIE, cookie.set("", Some(Duration::ZERO)));
    }
    Ok(answer)
}

pub(super) async fn out(cx: &PageContext) -> Outcome {
    Ok(Answer::Raw(redirect(&cx.place.link("/login"), cx.access.gate(&cx.cluster).end(&cx.request))))
}

#[cfg(test)]
pub(super) fn sample(place: &PageAddress) -> Page {
    let provider = Some("id.example.com");
    render(place, &Data { takes_passwords: true, has_link: false, provider, name: "", next: "/", error: None })
}

#[cfg(test)]
mod tests {
    use super::{PageAddress, destination};

    #[test]
    fn login_leads_only_to_this_site() {
        let place = PageAddress::sample("/login");
        assert_eq!(destination(&place, "/topics/a%2Fb?find=x"), "/topics/a%2Fb?find=x");
        for next in
            ["", "https://a.example", "//a.example", "/\\a.example", "/\t/a.example", "javascript:1", "/a\r\nb: c"]
        {
            assert_eq!(destination(&place, next), "/", "{next:?}");
        }
    }
}
