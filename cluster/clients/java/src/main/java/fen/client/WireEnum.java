package fen.client;

/** A generated enum. A value that this library does not know is read as the constant {@code UNRECOGNIZED}. */
public interface WireEnum {
    /** The value in JSON; null for {@code UNRECOGNIZED}. */
    String wireName();
}
