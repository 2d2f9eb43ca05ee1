package tenon;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.*;

/** Writes requests and reads answers in the format of Docs/Reference/Frames.md. */
final class Frames {
  /** The node with this number leads the tablet of these keys. */
  record Hint(long leader, Range keys) {}

  /**
   * An answer. The JSON is empty if the body is none.
   *
   * @param time the cluster's time in milliseconds, or 0
   * @param hint null for none
   * @param items the rows, or the one value of a get or a put; null if the answer has only JSON
   */
  record Answer(int status, long epoch, long time, Hint hint, Json json, List<Item> items) {}

  static final int NAME_BYTES_MAX = 255;
  /** The size of an answer without its length, its hint and its body. */
  static final int ANSWER_HEAD_BYTES = 27;
  private static final int REQUEST_HEAD_BYTES = 38, TIMEOUT_MILLIS_MAX = 600_000;
  private static final int JSON = 0, VALUE = 1, ROWS = 2;
  /** The size of a row's version and of its two lengths. */
  private static final int ROW_HEAD_BYTES = 16;
  private static final byte[] NOTHING = {};
  private static final Json SUCCESS = new Json(Map.of("ok", true));

  private Frames() {}

  /** Returns the frame of an operation, still without an ID. The idempotency key may be null. */
  static byte[] request(Operation operation, long timeout, long epoch, UUID idempotencyKey) {
    byte[] name = Bytes.of(operation.keyspace()).array;
    byte[] key = operation.key() == null ? NOTHING : operation.key().array;
    byte[] body = body(operation);
    long length = (long) REQUEST_HEAD_BYTES + name.length + key.length + body.length;
    Attempts.Request.requireSize(length);
    ByteBuffer frame = ByteBuffer.allocate(Integer.BYTES + (int) length);
    frame.putInt((int) length).putInt(0).put((byte) operation.form().ordinal());
    frame.putInt((int) Math.min(timeout, TIMEOUT_MILLIS_MAX)).putLong(epoch);
    frame.putLong(idempotencyKey == null ? 0 : idempotencyKey.getMostSignificantBits());
    frame.putLong(idempotencyKey == null ? 0 : idempotencyKey.getLeastSignificantBits());
    frame.put((byte) name.length).putInt(key.length);
    return frame.put(name).put(key).put(body).array();
  }

  static void setId(byte[] request, int id) { ByteBuffer.wrap(request).putInt(Integer.BYTES, id); }

  /** Returns the ID of an answer, which lacks its length. */
  static int id(byte[] answer) { return ByteBuffer.wrap(answer).getInt(); }

  /** Reads an answer, which lacks its length. {@code key} is the key of its request. */
  static Answer answer(byte[] frame, Bytes key) throws IOException {
    try {
      ByteBuffer in = ByteBuffer.wrap(frame).position(Integer.BYTES);
      int status = Short.toUnsignedInt(in.getShort());
      int form = in.get();
      long epoch = in.getLong();
      long time = in.getLong();
      Hint hint = hint(in);
      return switch (form) {
        case JSON -> new Answer(status, epoch, time, hint, json(in, in.remaining()), null);
        case VALUE -> new Answer(status, epoch, time, hint, SUCCESS, value(in, key));
        case ROWS -> new Answer(status, epoch, time, hint, json(in, in.getInt()), rows(in));
        default -> throw new IOException("the answer has the unknown form " + form);
      };
    } catch (BufferUnderflowException cause) {
      throw new IOException("the answer is shorter than its fields", cause);
    }
  }

  private static byte[] body(Operation operation) {
    return switch (operation.form()) {
      case JSON -> Json.encoded(operation.json()).array;
      case PUT -> operation.value().array;
      default -> NOTHING;
    };
  }

  private static Hint hint(ByteBuffer frame) {
    int length = frame.getInt();
    if (length == 0) return null;
    ByteBuffer in = ByteBuffer.wrap(take(frame, length).array);
    long leader = in.getLong();
    Bytes from = take(in, in.getInt());
    return new Hint(leader, new Range(from, in.hasRemaining() ? take(in, in.remaining()) : null));
  }

  private static Json json(ByteBuffer in, int length) { return Json.parse(new String(take(in, length).array, UTF_8)); }

  private static List<Item> value(ByteBuffer in, Bytes key) {
    long version = in.getLong();
    return version == 0 ? List.of() : List.of(new Item(key, take(in, in.remaining()), version));
  }

  private static List<Item> rows(ByteBuffer in) {
    int count = in.getInt();
    if (count < 0 || count > in.remaining() / ROW_HEAD_BYTES) throw new BufferUnderflowException();
    ByteBuffer versions = in.duplicate();
    ByteBuffer lengths = in.duplicate().position(in.position() + count * Long.BYTES);
    in.position(in.position() + count * ROW_HEAD_BYTES);
    List<Item> items = new ArrayList<>(count);
    for (int row = 0; row < count; row++) {
      Bytes key = take(in, lengths.getInt());
      Bytes value = take(in, lengths.getInt());
      items.add(new Item(key, value, versions.getLong()));
    }
    return Collections.unmodifiableList(items);
  }

  private static Bytes take(ByteBuffer in, int length) {
    if (length < 0 || length > in.remaining()) throw new BufferUnderflowException();
    byte[] bytes = new byte[length];
    in.get(bytes);
    return new Bytes(bytes);
  }
}
