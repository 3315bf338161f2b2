//! Buttons that copy a text. They need the script, and their label comes from the style, so that no selection includes it.

use maud::{Html, html};

/// Renders a button that copies the element before it, as it is shown.
pub(crate) fn previous(what: &str) -> Html {
    html! { button.copy type="button" aria-label={ "Copy " (what) } {} }
}

/// Renders a button that copies a text.
pub(crate) fn text(what: &str, text: &str) -> Html {
    html! { button.copy type="button" aria-label={ "Copy " (what) } data-text=(text) {} }
}

/// Renders a button that copies the response of a link, because a page shows only the start of a long text.
pub(crate) fn fetched(what: &str, link: &str) -> Html {
    html! { button.copy type="button" aria-label={ "Copy " (what) } data-from=(link) {} }
}
