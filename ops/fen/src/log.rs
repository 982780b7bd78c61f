//! Logging to standard error, and export of a node's traces.
//!
//! Traces are spans of the node's calls (`fen_cluster::traces`), sent to a collector by OTLP over gRPC. They
//! require the `traces` feature, which packaged builds enable. All settings other than the address come from
//! the standard `OpenTelemetry` variables (`OTEL_TRACES_SAMPLER`, ...).

use crate::exit::Failure;
use clap::ValueEnum;
use std::sync::atomic::{AtomicBool, Ordering};
use tracing_subscriber::filter::{FilterExt as _, LevelFilter, Targets, dynamic_filter_fn};
use tracing_subscriber::layer::{Identity, SubscriberExt as _};
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{Layer, Registry};

/// The log level.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum LogLevel {
    Error,
    Warn,
    Info,
    Debug,
    Trace,
}

impl LogLevel {
    fn to_level_filter(self) -> LevelFilter {
        match self {
            Self::Error => LevelFilter::ERROR,
            Self::Warn => LevelFilter::WARN,
            Self::Info => LevelFilter::INFO,
            Self::Debug => LevelFilter::DEBUG,
            Self::Trace => LevelFilter::TRACE,
        }
    }
}

/// Logs the warnings of a ledger that a command opens directly, such as a full disk or a corrupt index.
pub(crate) fn enable_ledger_warning_log() {
    let targets =
        Targets::new().with_targets([("fen_ledger", LevelFilter::WARN), ("fen_store", LevelFilter::WARN)]);
    let fmt_layer = tracing_subscriber::fmt::layer().with_writer(std::io::stderr).with_ansi(false);
    let fmt_layer = fmt_layer.without_time().with_target(false);
    tracing_subscriber::registry().with(fmt_layer.with_filter(targets)).init();
}

/// A guard that flushes the remaining traces when dropped.
#[derive(Default)]
pub(crate) struct TraceGuard {
    #[cfg(feature = "traces")]
    _provider_guard: Option<sent::TracerProviderGuard>,
}

/// Whether the node is shutting down gracefully. The Raft library's tasks then see each other exit and log
/// that as errors.
static IS_STOPPING: AtomicBool = AtomicBool::new(false);

/// Suppresses the Raft library's log output from now on.
pub(crate) fn silence_raft_logs_for_shutdown() {
    IS_STOPPING.store(true, Ordering::Relaxed);
}

/// Initialises logging: Fen's messages from the given level and only errors from the Raft library. Also
/// exports a node's traces if an address is given.
pub(crate) fn init(
    level: LogLevel,
    json: bool,
    traces: Option<&str>,
    node: u64,
) -> Result<TraceGuard, Failure> {
    let raft_level = if matches!(level, LogLevel::Trace) { LevelFilter::TRACE } else { LevelFilter::ERROR };
    // The level hint limits nothing, but without one the filter would be called for events of every level,
    // even disabled ones.
    let unless_stopping = dynamic_filter_fn(|metadata, _spans| {
        !(IS_STOPPING.load(Ordering::Relaxed) && metadata.target().starts_with("openraft"))
    })
    .with_max_level_hint(LevelFilter::TRACE);
    let filter = Targets::new()
        .with_default(level.to_level_filter())
        .with_target("openraft", raft_level)
        .with_target(fen_cluster::traces::TRACING_TARGET, LevelFilter::OFF)
        .and(unless_stopping);
    let fmt_layer = tracing_subscriber::fmt::layer().with_writer(std::io::stderr).with_ansi(false);
    let fmt_layer = if json { fmt_layer.json().flatten_event(true).boxed() } else { fmt_layer.boxed() };
    let (layer, sender) = sent::trace_export_layer(traces, node)?;
    // `None` would act as a layer without a filter, so every span would be created and then ignored.
    let layer = layer.unwrap_or_else(|| Identity::new().with_filter(LevelFilter::OFF).boxed());
    tracing_subscriber::registry()
        .with(layer)
        .with(fmt_layer.and_then(RecentLogEventsLayer).with_filter(filter))
        .init();
    Ok(sender)
}

/// Retains the recent events for `fen cluster debug-bundle`.
struct RecentLogEventsLayer;

impl<S: tracing::Subscriber> Layer<S> for RecentLogEventsLayer {
    fn on_event(&self, event: &tracing::Event<'_>, _context: tracing_subscriber::layer::Context<'_, S>) {
        fen_cluster::diagnostics::retain_redacted_log_event(event);
    }
}

type SpanLayer = Option<Box<dyn Layer<Registry> + Send + Sync>>;

#[cfg(not(feature = "traces"))]
use without_traces as sent;

// CI builds only with the feature, so this module is compiled in both cases.
#[cfg_attr(feature = "traces", allow(dead_code, reason = "only used without the traces feature"))]
mod without_traces {
    use super::{SpanLayer, TraceGuard};
    use crate::exit::Failure;

    pub(super) fn trace_export_layer(
        address: Option<&str>,
        _node: u64,
    ) -> Result<(SpanLayer, TraceGuard), Failure> {
        if address.is_none() {
            return Ok((None, TraceGuard::default()));
        }
        Err(Failure::usage("--traces: this build sends none")
            .with_help("install the Fen package, or build with --features traces"))
    }
}

#[cfg(feature = "traces")]
mod sent {
    use super::{SpanLayer, TraceGuard};
    use crate::exit::Failure;
    use fen_net::LogRateLimiter;
    use opentelemetry::KeyValue;
    use opentelemetry::trace::TracerProvider as _;
    use opentelemetry_otlp::WithExportConfig as _;
    use opentelemetry_sdk::Resource;
    use opentelemetry_sdk::error::OTelSdkResult;
    use opentelemetry_sdk::propagation::TraceContextPropagator;
    use opentelemetry_sdk::trace::{SdkTracerProvider, SpanData, SpanExporter};
    use std::time::Duration;
    use tracing_subscriber::Layer as _;
    use tracing_subscriber::filter::{LevelFilter, Targets};

    /// How long a stopping node waits for its last traces to be exported.
    const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

    pub(super) struct TracerProviderGuard(SdkTracerProvider);

    impl Drop for TracerProviderGuard {
        fn drop(&mut self) {
            // An unreachable collector must not block shutdown.
            let _flushed = self.0.shutdown_with_timeout(FLUSH_TIMEOUT);
        }
    }

    /// An exporter that logs export failures once a minute, because the library does not report them.
    #[derive(Debug)]
    struct ErrorLoggingSpanExporter {
        exporter: opentelemetry_otlp::SpanExporter,
        error_rate_limiter: LogRateLimiter,
    }

    impl SpanExporter for ErrorLoggingSpanExporter {
        async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
            let result = self.exporter.export(batch).await;
            if let Err(error) = &result
                && let Some(times) = self.error_rate_limiter.record_occurrence(String::new())
            {
                tracing::warn!(fault = %error, times, "dropping traces: export to the collector failed");
            }
            result
        }

        fn shutdown_with_timeout(&self, timeout: Duration) -> OTelSdkResult {
            self.exporter.shutdown_with_timeout(timeout)
        }

        fn set_resource(&mut self, resource: &Resource) {
            self.exporter.set_resource(resource);
        }
    }

    /// Creates the trace export layer. Must be called within a runtime, which drives the connection.
    pub(super) fn trace_export_layer(
        address: Option<&str>,
        node: u64,
    ) -> Result<(SpanLayer, TraceGuard), Failure> {
        let Some(address) = address else { return Ok((None, TraceGuard::default())) };
        if !address.starts_with("http://") {
            return Err(Failure::usage(format!(
                "--traces {address}: not an address like http://127.0.0.1:4317"
            ))
            .with_help("specify a collector on this machine, which can forward the traces over TLS"));
        }
        let exporter =
            opentelemetry_otlp::SpanExporter::builder().with_tonic().with_endpoint(address).build();
        let exporter = exporter.map_err(|error| Failure::usage(format!("--traces {address}: {error}")))?;
        let attributes = [
            KeyValue::new("service.instance.id", node.to_string()),
            KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
        ];
        let provider = SdkTracerProvider::builder()
            .with_batch_exporter(ErrorLoggingSpanExporter {
                exporter,
                error_rate_limiter: LogRateLimiter::default(),
            })
            .with_resource(Resource::builder().with_service_name("fen").with_attributes(attributes).build())
            .build();
        opentelemetry::global::set_text_map_propagator(TraceContextPropagator::new());
        let spans = Targets::new().with_target(fen_cluster::traces::TRACING_TARGET, LevelFilter::INFO);
        let layer = tracing_opentelemetry::layer()
            .with_tracer(provider.tracer("fen"))
            .with_location(false)
            .with_threads(false)
            .with_tracked_inactivity(false);
        Ok((
            Some(layer.with_filter(spans).boxed()),
            TraceGuard { _provider_guard: Some(TracerProviderGuard(provider)) },
        ))
    }
}
