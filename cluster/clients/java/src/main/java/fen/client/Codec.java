package fen.client;

import java.lang.reflect.ParameterizedType;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Instant;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Converts between the generated records and the values of {@link Json}. Decoding ignores unknown fields and enum values, because a later
 * release may add both.
 */
final class Codec {
    private static final int DECIMAL_SCALE_MAX = 40;
    private static final ClassValue<RecordComponent[]> COMPONENTS = new ClassValue<>() {
        @Override
        protected RecordComponent[] computeValue(Class<?> type) {
            return type.getRecordComponents();
        }
    };
    private static final Map<Class<?>, Function<Object, Object>> READERS = Map.ofEntries(
            Map.entry(Object.class, value -> value),
            Map.entry(String.class, String.class::cast),
            Map.entry(Boolean.class, Boolean.class::cast),
            Map.entry(boolean.class, Boolean.class::cast),
            Map.entry(Integer.class, value -> integer(value).intValueExact()),
            Map.entry(int.class, value -> integer(value).intValueExact()),
            Map.entry(Long.class, value -> integer(value).longValueExact()),
            Map.entry(long.class, value -> integer(value).longValueExact()),
            Map.entry(BigInteger.class, Codec::integer),
            Map.entry(BigDecimal.class, value -> new BigDecimal((String) value)),
            Map.entry(LocalDate.class, value -> LocalDate.parse((String) value)),
            Map.entry(Instant.class, value -> Instant.parse((String) value)),
            Map.entry(AmountOrKeyword.class, value -> value instanceof String word && Character.isLetter(word.charAt(0))
                    ? new AmountOrKeyword(null, word) : new AmountOrKeyword(integer(value), null)),
            Map.entry(Account.class, value -> Account.read(Json.object(value))),
            Map.entry(Transfer.class, value -> Transfer.read(Json.object(value))));

    private Codec() {}

    /** The JSON form of a value. Null fields are omitted. */
    static Object encode(Object value) {
        if (value instanceof AmountOrKeyword either) {
            return either.keyword() == null ? either.amount().toString() : either.keyword();
        } else if (value instanceof Record model) {
            return encodeFields(model);
        } else if (value instanceof List<?> items) {
            return items.stream().map(Codec::encode).toList();
        } else if (value instanceof Map<?, ?> entries) {
            Map<Object, Object> encoded = new LinkedHashMap<>();
            entries.forEach((key, item) -> encoded.put(key, encode(item)));
            return encoded;
        } else if (value instanceof WireEnum constant) {
            if (constant.wireName() == null) {
                throw new IllegalArgumentException("UNRECOGNIZED cannot be sent");
            }
            return constant.wireName();
        } else if (value instanceof BigDecimal decimal) {
            if (Math.abs((long) decimal.scale()) > DECIMAL_SCALE_MAX) {
                throw new IllegalArgumentException(decimal + " has too many digits: was it made from a double?");
            }
            return decimal.toPlainString();
        }
        return value instanceof BigInteger || value instanceof LocalDate || value instanceof Instant ? value.toString() : value;
    }

    static Map<String, Object> encodeFields(Record model) {
        Map<String, Object> fields = new LinkedHashMap<>();
        for (RecordComponent component : COMPONENTS.get(model.getClass())) {
            try {
                Object value = component.getAccessor().invoke(model);
                if (value != null) {
                    fields.put(wireName(component), encode(value));
                }
            } catch (ReflectiveOperationException error) {
                throw new IllegalStateException("a generated record is public and its accessors do not throw", error);
            }
        }
        return fields;
    }

    /** The model of a JSON value. */
    static Object decode(Object value, Type type) {
        if (value == null) {
            return null;
        }
        if (type instanceof ParameterizedType generic) {
            Type[] arguments = generic.getActualTypeArguments();
            if (generic.getRawType() == List.class) {
                return ((List<?>) value).stream().map(item -> decode(item, arguments[0])).toList();
            }
            Map<String, Object> entries = new LinkedHashMap<>();
            Json.object(value).forEach((key, item) -> entries.put(key, decode(item, arguments[1])));
            return Collections.unmodifiableMap(entries);
        }
        Class<?> model = (Class<?>) type;
        if (READERS.containsKey(model)) {
            return READERS.get(model).apply(value);
        }
        if (model.isEnum()) {
            // UNRECOGNIZED is the last constant.
            return Stream.of(model.getEnumConstants()).map(WireEnum.class::cast)
                    .filter(constant -> value.equals(constant.wireName()) || constant.wireName() == null).findFirst().orElseThrow();
        }
        return decodeFields(Json.object(value), model);
    }

    private static Object decodeFields(Map<String, Object> fields, Class<?> model) {
        List<Object> values = new ArrayList<>();
        for (RecordComponent component : COMPONENTS.get(model)) {
            values.add(decode(fields.get(wireName(component)), component.getGenericType()));
        }
        try {
            return model.getConstructors()[0].newInstance(values.toArray());
        } catch (ReflectiveOperationException error) {
            throw new IllegalArgumentException("invalid " + model.getSimpleName() + ": " + error.getCause(), error);
        }
    }

    private static BigInteger integer(Object value) {
        return value instanceof BigInteger number ? number : new BigInteger((String) value);
    }

    private static String wireName(RecordComponent component) {
        Wire wire = component.getAnnotation(Wire.class);
        return wire == null ? component.getName() : wire.value();
    }
}
