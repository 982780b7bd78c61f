//! Tests of console authentication, CSRF protection and HTML escaping.

use crate::bank::small_bank;
use crate::browser::Browser;
use fen_console::{EmbeddedHost, LoginStore, routes};
use std::sync::Arc;

#[tokio::test]
async fn pages_require_login_and_login_links_are_single_use() {
    let logins = Arc::new(LoginStore::default());
    let router = routes(Arc::new(EmbeddedHost::new(small_bank())), logins.clone());
    let mut anonymous = Browser::new(router.clone());
    assert!(anonymous.open("/console/").await.visible_text().contains("Log in"));
    assert_eq!(anonymous.post("/console/logout", &[]).await.status, 401);
    let link = logins.create_login_link("");
    let mut teller = Browser::new(router);
    assert_eq!(teller.open(&link).await.status, 200);
    assert!(teller.open("/console/").await.visible_text().contains("Find a customer by name"));
    let reused = anonymous.open(&link).await;
    assert_eq!(reused.status, 401);
    assert!(reused.visible_text().contains("This link has been used"));
    let page = teller.open("/console/").await;
    assert_eq!(
        teller.post("/console/logout", &[]).await.status,
        403,
        "a form without a CSRF token is rejected"
    );
    assert_eq!(teller.submit(&page, "/console/logout", &[]).await.status, 303);
    assert!(teller.open("/console/").await.visible_text().contains("Log in"));
}

#[tokio::test]
async fn form_input_survives_an_expired_session() {
    let logins = Arc::new(LoginStore::default());
    let mut teller = Browser::new(routes(Arc::new(EmbeddedHost::new(small_bank())), logins.clone()));
    teller.open(&logins.create_login_link("")).await;
    let page = teller.open("/console/customers").await;
    assert_eq!(teller.submit(&page, "/console/logout", &[]).await.status, 303);
    let preserved_form = teller.submit(&page, "/console/accounts", &[("currency", "EUR")]).await;
    assert_eq!(preserved_form.status, 401);
    assert!(
        preserved_form.visible_text().contains("your input is kept"),
        "{}",
        preserved_form.visible_text()
    );
    assert_eq!(
        teller.submit(&preserved_form, "/console/accounts", &[]).await.status,
        401,
        "the user is not logged in yet"
    );
    teller.open(&logins.create_login_link("")).await;
    let opened = teller.submit(&preserved_form, "/console/accounts", &[]).await;
    assert_eq!(opened.status, 303, "{}", opened.visible_text());
    assert!(teller.open(&opened.redirect_location.unwrap()).await.visible_text().contains("0.00 EUR"));
}

#[tokio::test]
async fn csp_is_strict_and_cross_site_posts_are_rejected() {
    let mut teller = Browser::for_ledger(small_bank());
    let page = teller.open("/console/?as=accounts").await;
    assert!(page.visible_text().contains("Business date 2026-07-03"), "{}", page.visible_text());
    assert!(page.header("content-security-policy").contains("script-src 'self'"));
    assert!(
        !page.text.contains("style=") && !page.text.contains("onclick"),
        "the content security policy forbids both"
    );
    let not_found = teller.open("/console/%3Cscript%3E").await;
    assert_eq!((not_found.status, not_found.text.contains("<script>")), (404, false));
    assert_eq!(teller.open("/console/style.css").await.status, 200);
    assert_eq!(teller.post_cross_site("/console/logout").await.status, 403);
}
