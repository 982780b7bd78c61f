package fen.client;

import fen.client.Transport.Request;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NoSuchElementException;
import java.util.Objects;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;

/** One call of a generated method: builds the request, reports rejections and pending approvals, and follows pages. */
final class Invocation {
    private final Transport transport;
    private final String method;
    private String path;
    private Map<String, Object> fields = new LinkedHashMap<>();
    private byte[] content;
    private String reason;
    private List<String> statuses = List.of();
    private List<String> success = List.of();
    private boolean isIdempotent = true;
    private boolean isEvent;

    /** The path has {@code {}} for each argument. */
    Invocation(Transport transport, String method, String path, Object... arguments) {
        this.transport = transport;
        this.method = method;
        this.path = path;
        for (Object argument : arguments) {
            this.path = this.path.replaceFirst("\\{}", escape(Objects.requireNonNull(argument, "id")));
        }
    }

    /** The request's fields go in the query if the method is GET or there is content. */
    Invocation request(Record request) {
        fields = Codec.encodeFields(request);
        return this;
    }

    Invocation content(byte[] content) {
        this.content = Objects.requireNonNull(content, "content");
        return this;
    }

    Invocation reason(String reason) {
        boolean isPlain = reason == null || reason.chars().allMatch(character -> character >= ' ' && character <= '~');
        this.reason = isPlain ? reason : "UTF-8''" + escape(reason);
        return this;
    }

    /** Names the fields of each result that hold a status. Every status that is not in {@code success} is a rejection. */
    Invocation statuses(List<String> statuses, List<String> success) {
        this.statuses = statuses;
        this.success = success;
        return this;
    }

    Invocation notIdempotent() {
        isIdempotent = false;
        return this;
    }

    /** Sends the request as the only element of {@code events}. */
    Invocation event() {
        isEvent = true;
        return this;
    }

    byte[] bytes() {
        return send(body -> body);
    }

    <T> T body(Class<T> model) {
        return send(body -> model.cast(Codec.decode(Json.object(body), model)));
    }

    /** The first of the response's {@code results}. */
    <T> T first(Class<T> model) {
        return send(body -> results(body, model).get(0));
    }

    <T> List<T> list(Class<T> model) {
        return send(body -> results(body, model));
    }

    /** Runs a write. A request that waits for approval is a result. */
    static <T> WriteResult<T> write(Supplier<T> call) {
        try {
            return new WriteResult.Applied<>(call.get());
        } catch (FenException.RequestRefused error) {
            if (error.proposalId == null) {
                throw error;
            }
            return new WriteResult.PendingApproval<>(error.proposalId, error.reason);
        }
    }

    /** Iterates over the field {@code items} of every page. Each iterator starts at the first page. */
    <T> Iterable<T> paged(String items, Class<T> model) {
        return () -> new Iterator<>() {
            /** Null after the last page. */
            private Map<String, Object> query = new LinkedHashMap<>(fields);
            private Iterator<T> rest = Collections.emptyIterator();

            @Override
            public boolean hasNext() {
                while (!rest.hasNext() && query != null) {
                    Invocation page = new Invocation(transport, method, path);
                    page.fields = query;
                    rest = page.send(this::open);
                }
                return rest.hasNext();
            }

            @Override
            public T next() {
                if (!hasNext()) {
                    throw new NoSuchElementException();
                }
                return rest.next();
            }

            private Iterator<T> open(byte[] body) {
                Map<String, Object> page = Json.object(body);
                if (page.get("faults") instanceof List<?> faults && !faults.isEmpty()) {
                    throw new FenException("part of the history cannot be read: " + faults);
                }
                List<T> decoded = decodeAll(page.get(items), model);
                if (page.get("next") == null) {
                    query = null;
                } else {
                    query.put("after", page.get("next"));
                }
                return decoded.iterator();
            }
        };
    }

    private <T> T send(Function<byte[], T> read) {
        Call call = new Call();
        transport.makeContact(call);
        call.wasRetried = false;
        try {
            Request request = isIdempotent ? request() : request().withId(Transport.NEW_REQUEST_ID);
            return readResponse(read, transport.send(request, call));
        } catch (FenException.Refused | FenException.RequestRefused error) {
            boolean isPending = error instanceof FenException.RequestRefused refused && refused.proposalId != null;
            if (call.wasRetried && !isIdempotent && !isPending) {
                // The suffix recommends a retry, which is not safe here.
                String message = error.getMessage().replace(FenException.RequestRefused.UNKNOWN_OUTCOME_SUFFIX, "");
                throw new FenException.Unreachable("the outcome is unknown: a response was lost, and the retry was rejected: " + message);
            }
            throw error;
        }
    }

    private <T> T readResponse(Function<byte[], T> read, byte[] body) {
        try {
            return read.apply(body);
        } catch (RuntimeException error) {
            throw error instanceof FenException ? error : new FenException(path + ": cannot read the response: " + error, error);
        }
    }

    private Request request() {
        if (method.equals("POST") && content == null) {
            return Request.post(path, isEvent ? Map.of("events", List.of(fields)) : fields, reason);
        }
        String query = fields.entrySet().stream().map(field -> field.getKey() + "=" + escape(field.getValue())).collect(Collectors.joining("&"));
        return new Request(method, query.isEmpty() ? path : path + "?" + query, content, "application/octet-stream", false, reason);
    }

    private <T> List<T> results(byte[] body, Class<T> model) {
        List<?> results = (List<?>) Json.object(body).get("results");
        List<FenException.Refusal> refusals = new ArrayList<>();
        for (int index = 0; index < results.size(); index++) {
            for (String field : statuses) {
                if (Json.object(results.get(index)).get(field) instanceof String status && !success.contains(status)) {
                    refusals.add(new FenException.Refusal(index, status));
                }
            }
        }
        if (!refusals.isEmpty()) {
            throw new FenException.Refused(refusals);
        }
        return decodeAll(results, model);
    }

    private static <T> List<T> decodeAll(Object items, Class<T> model) {
        return ((List<?>) items).stream().map(item -> model.cast(Codec.decode(item, model))).toList();
    }

    private static String escape(Object value) {
        String text = value instanceof List<?> items ? items.stream().map(String::valueOf).collect(Collectors.joining(",")) : value.toString();
        return URLEncoder.encode(text, StandardCharsets.UTF_8).replace("+", "%20");
    }
}
