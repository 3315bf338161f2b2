//! The login page, and the Access pages: who may do what, users, quotas, delegation tokens, and who did what.

mod history;
mod login;
mod question;
mod quotas;
mod rule;
mod rules;
mod tabs;
mod tokens;
mod users;

#[cfg(test)]
use crate::pages::gallery::Sample;
use crate::visit::Route;

pub(crate) const ROUTES: &[Route] = &[
    Route::open_page("/login", |cx| Box::pin(login::show(cx))),
    Route::open_action("/login", "log in", |cx| Box::pin(login::submit(cx))),
    Route { audit: Some("log in"), ..Route::open_page("/login/link", |cx| Box::pin(login::by_link(cx))) },
    Route::open_page("/login/provider", |cx| Box::pin(login::to_provider(cx))),
    Route { audit: Some("log in"), ..Route::open_page("/login/done", |cx| Box::pin(login::from_provider(cx))) },
    Route::open_action("/logout", "log out", |cx| Box::pin(login::out(cx))),
    Route::page("/access", |cx| Box::pin(rules::show(cx))),
    Route::page("/access/add-rule", |cx| Box::pin(rule::show_add(cx))),
    Route::action("/access/add-rule", "add ACL", |cx| Box::pin(rule::add(cx))),
    Route::page("/access/remove-rule", |cx| Box::pin(rule::show_remove(cx))),
    Route::action("/access/remove-rule", "remove ACL", |cx| Box::pin(rule::remove(cx))),
    Route::page("/access/users", |cx| Box::pin(users::show(cx))),
    Route::page("/access/password", |cx| Box::pin(users::show_password(cx))),
    Route::action("/access/password", "set password", |cx| Box::pin(users::set_password(cx))),
    Route::page("/access/delete-user", |cx| Box::pin(users::show_delete(cx))),
    Route::action("/access/delete-user", "delete user", |cx| Box::pin(users::delete(cx))),
    Route::page("/access/quotas", |cx| Box::pin(quotas::show(cx))),
    Route::page("/access/quota", |cx| Box::pin(quotas::show_form(cx))),
    Route::action("/access/quota", "set quotas", |cx| Box::pin(quotas::set(cx))),
    Route::page("/access/history", |cx| Box::pin(history::of_anything(cx))),
    Route::page("/topics/{name}/history", |cx| Box::pin(history::of_topic(cx))),
    Route::page("/groups/{name}/history", |cx| Box::pin(history::of_group(cx))),
    Route::page("/access/tokens", |cx| Box::pin(tokens::show(cx))),
    Route::page("/access/new-token", |cx| Box::pin(tokens::show_form(cx))),
    Route::action("/access/new-token", "create delegation token", |cx| Box::pin(tokens::create(cx))),
    Route::action("/access/renew-token", "renew delegation token", |cx| Box::pin(tokens::renew(cx))),
    Route::page("/access/end-token", |cx| Box::pin(tokens::show_end(cx))),
    Route::action("/access/end-token", "end delegation token", |cx| Box::pin(tokens::end(cx))),
];

#[cfg(test)]
pub(crate) const SAMPLES: &[Sample] = &[
    Sample { name: "login", url: "/login", render: login::sample },
    Sample { name: "access", url: "/access?user=alice&kind=topic&name=orders", render: rules::sample },
    Sample { name: "access-add-rule", url: "/access/add-rule?user=alice&name=orders", render: rule::render_add },
    Sample { name: "access-users", url: "/access/users", render: users::sample },
    Sample { name: "access-quotas", url: "/access/quotas", render: quotas::sample },
    Sample { name: "access-history", url: "/access/history?name=dana", render: history::sample },
    Sample { name: "access-tokens", url: "/access/tokens", render: tokens::sample },
];
