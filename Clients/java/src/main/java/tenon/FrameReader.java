package tenon;

import java.io.IOException;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;

/** Cuts the bytes of a connection into answers. Another thread can continue after each call. */
final class FrameReader {
  private static final int BUFFER_BYTES = 64 << 10;
  /** The results of a transaction have up to 48 MiB. */
  private static final int ANSWER_BYTES_MAX = 128 << 20;

  private final Connection connection;
  /** The bytes between the position and the limit are unread. */
  private final ByteBuffer buffer = ByteBuffer.allocate(BUFFER_BYTES).flip();
  /** An answer that exceeds the buffer, as far as it has arrived; otherwise null. */
  private ByteBuffer large;

  FrameReader(Connection connection) { this.connection = connection; }

  /** Reads once. Returns false if the connection has stayed silent for its timeout. */
  boolean receive() throws IOException {
    try {
      if (large != null) connection.read(large);
      else refill();
      return true;
    } catch (SocketTimeoutException silence) {
      return false;
    }
  }

  /** Whether a large answer is under way, which delays all other answers. */
  boolean isWithinLargeAnswer() { return large != null; }

  /** Removes and returns the next complete answer, without its length; null for none. */
  byte[] takeAnswer() throws IOException {
    if (large != null) return takeLarge();
    if (buffer.remaining() < Integer.BYTES) return null;
    int length = buffer.getInt(buffer.position());
    if (length < Frames.ANSWER_HEAD_BYTES || length > ANSWER_BYTES_MAX) {
      throw new IOException("the answer is no frame: its length is " + Integer.toUnsignedString(length));
    }
    if (length > BUFFER_BYTES - Integer.BYTES) {
      large = ByteBuffer.allocate(buffer.getInt()).put(buffer);
      return null;
    }
    if (buffer.remaining() < Integer.BYTES + length) return null;
    byte[] answer = new byte[buffer.getInt()];
    buffer.get(answer);
    return answer;
  }

  private byte[] takeLarge() {
    if (large.hasRemaining()) return null;
    byte[] answer = large.array();
    large = null;
    return answer;
  }

  private void refill() throws IOException {
    buffer.compact();
    try {
      connection.read(buffer);
    } finally {
      buffer.flip();
    }
  }
}
