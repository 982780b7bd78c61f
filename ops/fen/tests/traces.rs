//! A node's traces as received by a collector.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use crate::nodes;
use nodes::Nodes;

#[cfg(not(feature = "traces"))]
#[test]
fn a_build_without_traces_says_so() {
    let mut nodes = Nodes::new();
    nodes.write_config(1, "c0ffee");
    let output = nodes.run(&["start", "--config", "node-1.toml", "--traces", "http://127.0.0.1:4317"]);
    let stderr = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(2), "{stderr}");
    assert!(stderr.contains("this build sends none") && stderr.contains("--features traces"), "{stderr}");
}

#[cfg(feature = "traces")]
mod exported {
    use super::{Nodes, nodes};
    use crate::rest::request;
    use axum::body::Bytes;
    use axum::http::header::CONTENT_TYPE;
    use axum::routing::post;
    use nodes::wait_until;
    use std::sync::{Arc, Mutex};

    /// The trace id that a caller's own tracing would send.
    const TRACE_ID: [u8; 16] =
        [0x4b, 0xf9, 0x2f, 0x35, 0x77, 0xb3, 0x4d, 0xa6, 0xa3, 0xce, 0x92, 0x9d, 0x0e, 0x0e, 0x47, 0x36];
    const PARENT_SPAN_ID: [u8; 8] = [0x00, 0xf0, 0x67, 0xaa, 0x0b, 0xa9, 0x02, 0xb7];

    fn contains_bytes(spans: &[u8], bytes: &[u8]) -> bool {
        spans.windows(bytes.len()).any(|window| window == bytes)
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn call_continues_callers_trace_and_names_the_shard() {
        let received: Arc<Mutex<Vec<u8>>> = Arc::default();
        let sink = received.clone();
        let handler = move |spans: Bytes| {
            sink.lock().unwrap().extend_from_slice(&spans);
            // An empty message in gRPC framing.
            async { ([(CONTENT_TYPE, "application/grpc")], vec![0_u8; 5]) }
        };
        let router = axum::Router::new()
            .route("/opentelemetry.proto.collector.trace.v1.TraceService/Export", post(handler));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let collector = format!("http://{}", listener.local_addr().unwrap());
        let server = tokio::spawn(async move { axum::serve(listener, router).await });

        let mut nodes = Nodes::new();
        nodes.write_config(1, "c0ffee");
        nodes.start_with(1, &["--traces", &collector], &[("OTEL_BSP_SCHEDULE_DELAY", "50")]);
        nodes.run_ok(&["cluster", "init", "node-1.toml"]);
        let endpoint = nodes.endpoints(&[1]).remove(0);
        let (trace, parent) = (u128::from_be_bytes(TRACE_ID), u64::from_be_bytes(PARENT_SPAN_ID));
        let headers = format!("traceparent: 00-{trace:032x}-{parent:016x}-01\r\n");
        wait_until("the node responds", async || {
            request(&endpoint, "GET", "/v1/accounts/7", &headers, "").0 == 404
        })
        .await;
        wait_until("the collector has both spans", async || {
            let spans = received.lock().unwrap();
            [&TRACE_ID[..], &PARENT_SPAN_ID, b"/v1/accounts/{id}", b"shard 1", b"answered"]
                .iter()
                .all(|part| contains_bytes(&spans, part))
        })
        .await;
        assert!(
            !contains_bytes(&received.lock().unwrap(), b"/v1/accounts/7"),
            "no customer account id is exported"
        );
        server.abort();
    }
}
