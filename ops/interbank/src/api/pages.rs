//! The pages for staff: the work lists, a form for an order, and one page for each payment with everything that
//! happened to it. They need no scripts.

mod forms;
mod views;

use super::auth::ApiCaller;
use super::payments::parse_work_list_name;
use super::{
    FormFields, InterbankApi, authorization_header, build_response, decode_path_segment, parse_form_fields,
    read_body,
};
use crate::config::ApiRole;
use crate::engine::{OperationRequest, PaymentEngine};
use crate::error::InterbankError;
use crate::ids::{PaymentId, fresh_message_id};
use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse as _, Redirect, Response};
use maud::{DOCTYPE, Html, html};

const FORM_BYTES_MAX: usize = 16 << 10;

fn render_page(status: u16, title: &str, content: &Html) -> Response {
    let markup = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (title) " · Fen" }
                style { (Html::from_already_escaped_const(include_str!("pages.css"))) }
            }
            body {
                nav {
                    a href="/" { "Interbank payments" }
                    a href="/new" { "New payment" }
                    form action="/find" role="search" {
                        input name="id" required aria-label="Payment, order or transaction id" placeholder="Payment, order or transaction id" size="34";
                        button { "Find" }
                    }
                }
                main { h1 { (title) } (content) }
            }
        }
    };
    build_response(status, "text/html; charset=utf-8", markup.into_string())
}

fn redirect_to_payment(id: PaymentId) -> Response {
    Redirect::to(&format!("/payments/{id}")).into_response()
}

pub(super) async fn handle_page_request(api: &InterbankApi, parts: &Parts, body: Body) -> Response {
    route_page_request(api, parts, body).await.unwrap_or_else(|error| {
        let mut response = render_page(
            error.http_status_and_code().0,
            "Request failed",
            &html! { p role="alert" { (error) } },
        );
        if matches!(error, InterbankError::Unauthenticated) {
            let challenge =
                HeaderValue::from_static("Basic realm=\"Fen interbank payments\", charset=\"UTF-8\"");
            response.headers_mut().insert(header::WWW_AUTHENTICATE, challenge);
        }
        response
    })
}

async fn route_page_request(
    api: &InterbankApi,
    parts: &Parts,
    body: Body,
) -> Result<Response, InterbankError> {
    let caller = ApiCaller::authenticate_basic(&api.users, authorization_header(parts))?;
    caller.require_role(ApiRole::Viewer)?;
    let engine = &*api.active_services()?.engine;
    let segments: Vec<&str> = parts.uri.path().split('/').skip(1).collect();
    if parts.method == "POST" {
        caller.require_role(ApiRole::Payments)?;
        let fields = parse_form_fields(&String::from_utf8_lossy(&read_body(body, FORM_BYTES_MAX).await?))?;
        if fields.get("key") != Some(&caller.csrf_token()) {
            return Err(InterbankError::ForeignForm);
        }
        return submit(engine, &caller, &segments, fields).await;
    }
    let query = parse_form_fields(parts.uri.query().unwrap_or_default())?;
    Ok(match segments[..] {
        [""] => render_page(200, "Interbank payments", &views::render_overview(engine)?),
        ["find"] => {
            redirect_to_payment(engine.lookup_payment(query.get("id").map_or("", |id| id.trim()))?.id)
        }
        ["lists", name] => {
            let after = query.get("after").and_then(|id| PaymentId::parse(id));
            render_page(
                200,
                "Payments",
                &views::render_payment_list(engine, parse_work_list_name(name)?, name, after)?,
            )
        }
        ["new"] => {
            caller.require_role(ApiRole::Payments)?;
            // The id is part of the form, so submitting it twice pays once.
            let fields = FormFields::from([("id".to_owned(), fresh_message_id())]);
            render_page(200, "New payment", &forms::render_order_form(engine, &caller, &fields))
        }
        ["payments", id] => {
            let payment = engine.lookup_payment(&decode_path_segment(id)?)?;
            let content = html! { (views::render_payment_details(engine, &payment)) (forms::render_operation_forms(&caller, &payment)) };
            render_page(200, &views::payment_title(&payment), &content)
        }
        ["messages", hash] => build_response(200, "text/plain; charset=utf-8", engine.load_message(hash)?),
        _ => return Err(InterbankError::NotFound("route")),
    })
}

async fn submit(
    engine: &PaymentEngine,
    caller: &ApiCaller<'_>,
    segments: &[&str],
    mut fields: FormFields,
) -> Result<Response, InterbankError> {
    match segments {
        ["new"] => Ok(match engine.submit_order(forms::parse_order_form(&fields), caller.name()).await {
            Ok(payment) => redirect_to_payment(payment.id),
            Err(error) => {
                let content =
                    html! { p role="alert" { (error) } (forms::render_order_form(engine, caller, &fields)) };
                render_page(error.http_status_and_code().0, "New payment", &content)
            }
        }),
        ["payments", id, operation] => {
            let [reason, account, loan, outcome, evidence] =
                ["reason", "account", "loan", "outcome", "evidence"].map(|name| fields.remove(name));
            let request = OperationRequest { reason, account, loan, outcome, evidence };
            let id = engine.lookup_payment(id)?.id;
            engine.perform_operation(id, operation, &request, caller.name()).await?;
            Ok(redirect_to_payment(id))
        }
        _ => Err(InterbankError::NotFound("route")),
    }
}
