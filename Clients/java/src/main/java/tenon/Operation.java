package tenon;

import java.util.List;
import java.util.Objects;

/**
 * A request for data, which a frame or {@code POST /v1/op} can carry.
 *
 * @param key the key of a get or a put; for other operations, a key that leads to the right node, or null
 * @param value the value of a put
 * @param json the request of an operation that has no binary form
 */
record Operation(Form form, String keyspace, Bytes key, Bytes value, Json json) {
  /** The kinds of frames, in the order of their numbers. */
  enum Form { PING, JSON, GET, PUT }

  static Operation get(String keyspace, Bytes key) {
    return new Operation(Form.GET, keyspace, Objects.requireNonNull(key), null, null);
  }

  static Operation put(String keyspace, Bytes key, Bytes value) {
    return new Operation(Form.PUT, keyspace, Objects.requireNonNull(key), Objects.requireNonNull(value), null);
  }

  static Operation of(String keyspace, Bytes key, Json json) {
    return new Operation(Form.JSON, keyspace, key, null, json);
  }

  /** Returns a new object with the request for HTTP. */
  Json httpBody() {
    Json body = switch (form) {
      case GET -> new Json().with("op", "getMany").with("keys64", List.of(key));
      case PUT -> Calls.operation("put", key, null).with("value64", value);
      default -> json.copy();
    };
    return body.with("keyspace", keyspace);
  }
}
