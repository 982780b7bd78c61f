//! A headless test browser that stores cookies, follows the console's redirects and inspects page content.

use axum::Router;
use axum::body::Body;
use axum::http::{Request, Response, header};
use fen_connection::Connection;
use fen_console::{EmbeddedHost, LoginStore, routes};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;
use tower::ServiceExt as _;

/// A headless test browser. See the module documentation.
pub struct Browser {
    router: Router,
    cookies: BTreeMap<String, String>,
}

/// A page as received.
pub struct Page {
    pub status: u16,
    headers: axum::http::HeaderMap,
    pub text: String,
    /// The redirect target, if any.
    pub redirect_location: Option<String>,
}

impl Browser {
    /// Creates a browser for an in-memory ledger with open access.
    pub fn for_ledger(connection: Arc<dyn Connection>) -> Self {
        Self::new(routes(Arc::new(EmbeddedHost::without_login(connection)), Arc::new(LoginStore::default())))
    }

    pub fn new(router: Router) -> Self {
        Self { router, cookies: BTreeMap::new() }
    }

    async fn send(&mut self, request: axum::http::request::Builder, body: String) -> Page {
        let cookies: Vec<String> =
            self.cookies.iter().map(|(name, value)| format!("{name}={value}")).collect();
        let request = request.header(header::COOKIE, cookies.join("; ")).body(Body::from(body)).unwrap();
        let response: Response<Body> = self.router.clone().oneshot(request).await.unwrap();
        for cookie in response.headers().get_all(header::SET_COOKIE) {
            let (name, rest) = cookie.to_str().unwrap().split_once('=').unwrap();
            let value = rest.split(';').next().unwrap();
            if value.is_empty() {
                self.cookies.remove(name);
            } else {
                self.cookies.insert(name.to_owned(), value.to_owned());
            }
        }
        let location =
            response.headers().get(header::LOCATION).map(|location| location.to_str().unwrap().to_owned());
        let (status, headers) = (response.status().as_u16(), response.headers().clone());
        let bytes = axum::body::to_bytes(response.into_body(), 16 << 20).await.unwrap();
        Page {
            status,
            headers,
            text: String::from_utf8_lossy(&bytes).into_owned(),
            redirect_location: location,
        }
    }

    /// Opens a page, follows redirects, and reloads until its totals are calculated. Each reload repeats the flash
    /// message, because a browser replaces only the totals.
    pub async fn open(&mut self, path: &str) -> Page {
        let flash = self.cookies.iter().find(|(name, _)| name.starts_with("fen_said"));
        let flash = flash.map(|(name, value)| (name.clone(), value.clone()));
        loop {
            self.cookies.extend(flash.clone());
            let page = self.get(path).await;
            if !page.text.contains("data-live=\"soon\"") {
                return page;
            }
        }
    }

    /// Opens a page and follows redirects, without waiting for its totals.
    pub async fn get(&mut self, path: &str) -> Page {
        let mut page = self.send(Request::get(path), String::new()).await;
        while let Some(location) = page.redirect_location.clone() {
            page = self.send(Request::get(location), String::new()).await;
        }
        page
    }

    /// Posts a form with exactly these fields, without following redirects.
    pub async fn post(&mut self, path: &str, fields: &[(&str, &str)]) -> Page {
        let fields: Vec<String> =
            fields.iter().map(|(name, value)| format!("{name}={}", escape_text(value))).collect();
        let request = Request::post(path).header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        self.send(request, fields.join("&")).await
    }

    /// Posts a form as a cross-site request.
    pub async fn post_cross_site(&mut self, path: &str) -> Page {
        self.send(Request::post(path).header("sec-fetch-site", "cross-site"), String::new()).await
    }

    /// Selects a file in a form of the page and submits it.
    pub async fn upload(&mut self, page: &Page, action: &str, file: (&str, &str)) -> Page {
        self.submit_with_file(page, action, &[], "file", file).await
    }

    /// Like [`Self::submit`], with a file of this name and content in the field `file_field`.
    pub async fn submit_with_file(
        &mut self,
        page: &Page,
        action: &str,
        fields: &[(&str, &str)],
        file_field: &str,
        (name, content): (&str, &str),
    ) -> Page {
        let mut body = String::new();
        let fields = fields.iter().map(|(field, value)| ((*field).to_owned(), (*value).to_owned()));
        for (field, value) in page.hidden(action).into_iter().chain(fields) {
            let _ =
                write!(body, "--X\r\nContent-Disposition: form-data; name=\"{field}\"\r\n\r\n{value}\r\n");
        }
        let _ = write!(
            body,
            "--X\r\nContent-Disposition: form-data; name=\"{file_field}\"; filename=\"{name}\"\r\n\r\n{content}\r\n--X--\r\n"
        );
        let request = Request::post(action).header(header::CONTENT_TYPE, "multipart/form-data; boundary=X");
        let response = self.send(request, body).await;
        self.confirm_review(response, action).await
    }

    /// Like [`Self::send_form`], and confirms the review if there is one.
    pub async fn submit(&mut self, page: &Page, action: &str, fields: &[(&str, &str)]) -> Page {
        let response = self.send_form(page, action, fields).await;
        self.confirm_review(response, action).await
    }

    async fn confirm_review(&mut self, page: Page, action: &str) -> Page {
        if page.is_review() { self.send_form(&page, action, &[]).await } else { page }
    }

    /// Submits the page's form for this action, with its hidden fields unchanged and these fields added.
    pub async fn send_form(&mut self, page: &Page, action: &str, fields: &[(&str, &str)]) -> Page {
        let hidden = page.hidden(action);
        let hidden = hidden.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let all: Vec<(&str, &str)> = hidden.chain(fields.iter().copied()).collect();
        self.post(action, &all).await
    }
}

impl Page {
    pub fn is_review(&self) -> bool {
        self.text.contains("name=\"reviewed\"")
    }

    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).unwrap().to_str().unwrap()
    }

    /// The hidden fields of a form.
    fn hidden(&self, action: &str) -> Vec<(String, String)> {
        let fields = self.form(action).split("<input type=\"hidden\"").skip(1).map(|field| {
            let attribute = |name: &str| {
                let from = field.split(&format!("{name}=\"")).nth(1).unwrap();
                from.split('"').next().unwrap().to_owned()
            };
            (attribute("name"), attribute("value"))
        });
        fields.collect()
    }

    /// Returns the form that posts to the given action. A filter may have the same address.
    pub fn form(&self, action: &str) -> &str {
        let mut forms = self.text.split("<form").skip(1).filter(|form| !form.starts_with(" method=\"get\""));
        let form =
            forms.find(|form| form.split('>').next().unwrap().contains(&format!("action=\"{action}\"")));
        form.unwrap_or_else(|| panic!("no form with action {action}: {}", self.text))
            .split("</form>")
            .next()
            .unwrap()
    }

    /// Returns the visible text of the page.
    pub fn visible_text(&self) -> String {
        let mut out = String::new();
        for fragment in self.text.split('<') {
            out.push_str(fragment.split_once('>').map_or(fragment, |(_, text)| text));
            out.push(' ');
        }
        out.split_whitespace().collect::<Vec<_>>().join(" ")
    }
}

fn escape_text(text: &str) -> String {
    let escape = |byte: u8| {
        if byte.is_ascii_alphanumeric() { char::from(byte).to_string() } else { format!("%{byte:02X}") }
    };
    text.bytes().map(escape).collect()
}
