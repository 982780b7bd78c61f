package fen.client;

import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** JSON as maps, lists, strings, {@link BigInteger}s, {@link Double}s, booleans and null. */
public final class Json {
    private final String text;
    private int at;

    private Json(String text) {
        this.text = text;
    }

    /** Reads one value. */
    public static Object parse(String text) {
        Json json = new Json(text);
        Object value = json.value();
        json.space();
        if (json.at < text.length()) {
            throw json.syntaxError();
        }
        return value;
    }

    /** Writes a value. Integers of any size stay exact; a float or double that may have been rounded to an integer is rejected. */
    public static String write(Object value) {
        StringBuilder out = new StringBuilder();
        write(out, value);
        return out.toString();
    }

    @SuppressWarnings("unchecked")
    static Map<String, Object> object(Object value) {
        return (Map<String, Object>) value;
    }

    /** Parses a response body. */
    static Map<String, Object> object(byte[] body) {
        return object(parse(new String(body, StandardCharsets.UTF_8)));
    }

    /** Reads an integer field, quoted or not. */
    static BigInteger wide(Map<String, Object> fields, String field) {
        Object value = fields.get(field);
        return value instanceof BigInteger number ? number : new BigInteger((String) value);
    }

    private static void write(StringBuilder out, Object value) {
        if (value instanceof Map<?, ?> fields) {
            String comma = "{";
            for (Map.Entry<?, ?> field : fields.entrySet()) {
                write(out.append(comma), field.getKey());
                write(out.append(':'), field.getValue());
                comma = ",";
            }
            out.append(fields.isEmpty() ? "{}" : "}");
        } else if (value instanceof Iterable<?> items) {
            out.append('[');
            String comma = "";
            for (Object item : items) {
                write(out.append(comma), item);
                comma = ",";
            }
            out.append(']');
        } else if (value instanceof Double number && !(Math.abs(number) < 0x1p53) || value instanceof Float single && !(Math.abs(single) < 0x1p24)) {
            throw new IllegalArgumentException(value + " is not an exact number: use a BigInteger, a long or a string");
        } else if (value != null && value.getClass().isArray()) {
            throw new IllegalArgumentException("an array cannot be written as JSON: use a List");
        } else if (value == null || value instanceof Boolean || value instanceof Number) {
            out.append(value);
        } else {
            out.append('"');
            value.toString().codePoints().forEach(character -> {
                if (character == '"' || character == '\\') {
                    out.append('\\').append((char) character);
                } else if (character < ' ' || Character.getType(character) == Character.SURROGATE) {
                    // UTF-8 encoding would replace an unpaired surrogate with a question mark.
                    out.append(String.format("\\u%04x", character));
                } else {
                    out.appendCodePoint(character);
                }
            });
            out.append('"');
        }
    }

    private Object value() {
        space();
        char first = at < text.length() ? text.charAt(at) : 0;
        switch (first) {
            case '{':
                Map<String, Object> fields = new LinkedHashMap<>();
                for (at++; !ends('}'); ) {
                    String name = string();
                    space();
                    take(':');
                    fields.put(name, value());
                }
                return fields;
            case '[':
                List<Object> items = new ArrayList<>();
                for (at++; !ends(']'); ) {
                    items.add(value());
                }
                return items;
            case '"':
                return string();
            case 't':
                return word("true", true);
            case 'f':
                return word("false", false);
            case 'n':
                return word("null", null);
            default:
                int start = at;
                while (at < text.length() && "+-.eE0123456789".indexOf(text.charAt(at)) >= 0) {
                    at++;
                }
                String number = text.substring(start, at);
                try {
                    return number.matches("-?\\d+") ? new BigInteger(number) : (Object) Double.valueOf(number);
                } catch (NumberFormatException invalid) {
                    throw syntaxError();
                }
        }
    }

    /** Consumes the closing bracket and returns true, or advances to the next item. */
    private boolean ends(char bracket) {
        space();
        if (at < text.length() && text.charAt(at) == bracket) {
            at++;
            return true;
        }
        if (at < text.length() && text.charAt(at) == ',') {
            at++;
            space();
        }
        return false;
    }

    private String string() {
        take('"');
        StringBuilder out = new StringBuilder();
        while (at < text.length() && text.charAt(at) != '"') {
            char character = text.charAt(at++);
            if (character == '\\') {
                character = text.charAt(at++);
                int plain = "bfnrt".indexOf(character);
                if (character == 'u') {
                    character = (char) Integer.parseInt(text.substring(at, at + 4), 16);
                    at += 4;
                } else if (plain >= 0) {
                    character = "\b\f\n\r\t".charAt(plain);
                }
            }
            out.append(character);
        }
        take('"');
        return out.toString();
    }

    private Object word(String word, Object value) {
        if (!text.startsWith(word, at)) {
            throw syntaxError();
        }
        at += word.length();
        return value;
    }

    private void take(char character) {
        if (at >= text.length() || text.charAt(at) != character) {
            throw syntaxError();
        }
        at++;
    }

    private void space() {
        while (at < text.length() && text.charAt(at) <= ' ') {
            at++;
        }
    }

    private FenException syntaxError() {
        return new FenException("invalid JSON at character " + at);
    }
}
