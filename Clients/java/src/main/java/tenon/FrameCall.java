package tenon;

import java.io.IOException;

/** One attempt on a {@link FrameLink}. Times are milliseconds. */
final class FrameCall {
  final byte[] request;
  /** The longest silence. */
  final long patience;
  final long startedAt = Transport.now();
  /** The link sets these fields under its mutex. {@code endOffset} counts the link's bytes up to this request's end. */
  int id;
  long endOffset;
  boolean wasSent;

  private final Runnable listener;
  private byte[] answer;
  private IOException failure;
  private volatile boolean isDone;

  /** {@code listener} runs once, on the thread that ends the call. It must not wait. */
  FrameCall(byte[] request, long patience, Runnable listener) {
    this.request = request;
    this.patience = patience;
    this.listener = listener;
  }

  boolean isDone() { return isDone; }

  /** Returns the answer of a call that is done. */
  byte[] answer() throws IOException {
    if (failure != null) throw failure;
    return answer;
  }

  void succeed(byte[] frame) {
    answer = frame;
    end();
  }

  void fail(IOException cause) {
    failure = cause;
    end();
  }

  private void end() {
    isDone = true;
    listener.run();
  }
}
