package tenon;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.SocketTimeoutException;
import java.util.*;
import java.util.concurrent.Executor;
import java.util.concurrent.locks.LockSupport;
import javax.net.ssl.SSLSocketFactory;

/**
 * The connection to a node that all calls share. Times are milliseconds.
 *
 * <p>One thread at a time is the writer, and one is the reader. A lone caller takes both roles, and so needs no other
 * thread. If calls overlap, background threads take the roles, and the writer sends all waiting requests together.
 * While a call is open, the link has a reader, which also ends the calls whose time is over.
 */
final class FrameLink {
  private record Roles(boolean reads, boolean writes, boolean writesAtOnce) {}

  /** At this interval, the reader looks for late calls, and for its own interrupt. */
  static final int CHECK_INTERVAL = 10;
  /** If a call ends without an answer after this silence, further calls get a new connection. */
  private static final int SILENCE_MAX = 1_000;
  /** With more open calls, a shared write saves more than the switch to its thread costs. */
  private static final int DIRECT_CALLS_MAX = 4;
  private static final long NEVER = Long.MAX_VALUE;

  /** The number of the node at the other end. */
  final long nodeNumber;
  /** The start of the last call. */
  volatile long usedAt = Transport.now();

  private final Connection connection;
  private final Executor background;
  private final Mutex mutex = new Mutex();
  private final Map<Integer, FrameCall> open = new HashMap<>();
  private final Deque<FrameCall> unsent = new ArrayDeque<>();
  private int lastId;
  /** The bytes of all requests, and those that the node has read for certain. */
  private long queuedBytes, confirmedBytes;
  private boolean hasReader, hasWriter;
  private IOException failure;
  private volatile boolean isRetired;
  /** The start of the first call since the last bytes of the node. */
  private volatile long silentSince = NEVER;

  /** Only the reader uses these fields. */
  private final FrameReader reader;
  private long checkedAt = Transport.now(), largeAnswerGrewAt = Long.MIN_VALUE;

  FrameLink(Connection connection, long nodeNumber, Executor background) {
    this.connection = connection;
    this.nodeNumber = nodeNumber;
    this.background = background;
    reader = new FrameReader(connection);
  }

  /** Whether the link takes further calls, is still young, and has the present certificates. */
  boolean isUsable(SSLSocketFactory tls) {
    return !isRetired && connection.tls == tls && Transport.now() - usedAt < Node.IDLE_MAX;
  }

  /** Sends a request, and returns its call when that is done. An interrupt ends only this call. */
  FrameCall exchange(byte[] request, long patience) {
    Thread caller = Thread.currentThread();
    var call = new FrameCall(request, patience, () -> {
      if (Thread.currentThread() != caller) LockSupport.unpark(caller);
    });
    if (send(call)) {
      if (VirtualThreads.isCurrent()) background.execute(this::readAll);
      else readUntilDone(call);
    }
    while (!call.isDone()) {
      if (Cancellation.isDue()) abandon(call);
      else LockSupport.park(this);
    }
    return call;
  }

  /** Starts a call without waiting. */
  void start(FrameCall call) { if (send(call)) background.execute(this::readAll); }

  /** Ends a call that nobody awaits. Its request is dropped, unless the writer has taken it. */
  void abandon(FrameCall call) { giveUp(call, new InterruptedIOException("the call was cancelled")); }

  /** Closes the connection as soon as no call is open. */
  void retire() {
    isRetired = true;
    closeIfDrained();
  }

  // Writing

  /** Returns whether this thread has become the reader. */
  private boolean send(FrameCall call) {
    Roles roles = mutex.get(() -> failure == null ? enqueue(call) : null);
    if (roles == null) {
      call.fail(failure);
      return false;
    }
    if (roles.writesAtOnce) write(List.of(call));
    if (roles.writes && mutex.get(this::keepsWriter)) background.execute(this::writeAll);
    return roles.reads;
  }

  private Roles enqueue(FrameCall call) {
    lastId = lastId == Integer.MAX_VALUE ? 1 : lastId + 1;
    call.id = lastId;
    Frames.setId(call.request, call.id);
    queuedBytes += call.request.length;
    call.endOffset = queuedBytes;
    open.put(call.id, call);
    usedAt = call.startedAt;
    if (silentSince == NEVER) silentSince = call.startedAt;
    // A caller writes only bytes that fit into the socket's buffer, because no timeout can end a write.
    boolean fits = queuedBytes - confirmedBytes <= Connection.BUFFER_BYTES;
    call.wasSent = !hasWriter && fits && open.size() <= DIRECT_CALLS_MAX && !VirtualThreads.isCurrent();
    if (!call.wasSent) unsent.add(call);
    var roles = new Roles(!hasReader, !hasWriter, call.wasSent);
    hasReader = true;
    hasWriter = true;
    return roles;
  }

  private void writeAll() {
    for (var calls = mutex.get(this::takeUnsent); !calls.isEmpty(); calls = mutex.get(this::takeUnsent)) write(calls);
  }

  /** Without a waiting request, the writer gives up its role. */
  private boolean keepsWriter() {
    hasWriter = !unsent.isEmpty();
    return hasWriter;
  }

  private List<FrameCall> takeUnsent() {
    if (!keepsWriter()) return List.of();
    List<FrameCall> calls = new ArrayList<>(unsent);
    unsent.clear();
    for (FrameCall call : calls) call.wasSent = true;
    return calls;
  }

  private void write(List<FrameCall> calls) {
    try {
      for (FrameCall call : calls) connection.write(call.request);
      connection.flush();
    } catch (IOException cause) {
      close(cause);
    }
  }

  // Reading

  private void readUntilDone(FrameCall call) {
    try {
      while (!call.isDone() && !Cancellation.isDue()) read();
    } finally {
      if (mutex.get(this::keepsReader)) background.execute(this::readAll);
    }
  }

  private void readAll() { while (mutex.get(this::keepsReader)) read(); }

  /** Without an open call, the reader gives up its role. */
  private boolean keepsReader() {
    hasReader = !open.isEmpty();
    return hasReader;
  }

  private void read() {
    try {
      if (reader.receive()) takeAnswers();
      if (Transport.now() - checkedAt >= CHECK_INTERVAL) endLateCalls();
    } catch (IOException cause) {
      close(cause);
    } catch (RuntimeException | Error unexpected) {
      close(new IOException("an answer cannot be read", unexpected));
      throw unexpected;
    }
  }

  private void takeAnswers() throws IOException {
    silentSince = NEVER;
    for (byte[] answer = reader.takeAnswer(); answer != null; answer = reader.takeAnswer()) {
      int id = Frames.id(answer);
      if (id == 0) {
        String reason = Frames.answer(answer, null).json().text("message");
        throw new IOException("the node has ended the connection: " + reason);
      }
      FrameCall call = mutex.get(() -> takeAnswered(id));
      if (call != null) call.succeed(answer);
    }
    largeAnswerGrewAt = reader.isWithinLargeAnswer() ? Transport.now() : Long.MIN_VALUE;
    closeIfDrained();
  }

  /** Returns null if the call has ended before its answer. */
  private FrameCall takeAnswered(int id) {
    FrameCall call = open.remove(id);
    if (call != null) confirmedBytes = Math.max(confirmedBytes, call.endOffset);
    return call;
  }

  private void endLateCalls() {
    checkedAt = Transport.now();
    for (FrameCall call : mutex.get(() -> new ArrayList<>(open.values()))) {
      if (checkedAt - Math.max(call.startedAt, largeAnswerGrewAt) < call.patience) continue;
      // The oldest calls of a stalled node can have started before its last answer.
      if (call.patience >= SILENCE_MAX) isRetired = true;
      giveUp(call, new SocketTimeoutException("no answer came within " + call.patience + " ms"));
    }
  }

  // Ending

  private void giveUp(FrameCall call, IOException cause) {
    if (!mutex.get(() -> withdraw(call))) return;
    long since = silentSince;
    if (since != NEVER && Transport.now() - since >= SILENCE_MAX) isRetired = true;
    call.fail(cause);
    closeIfDrained();
  }

  private boolean withdraw(FrameCall call) {
    if (!call.wasSent) unsent.remove(call);
    return open.remove(call.id, call);
  }

  private void closeIfDrained() {
    if (isRetired && mutex.get(this::refuseCallsIfDrained)) connection.close();
  }

  private boolean refuseCallsIfDrained() {
    if (failure == null && open.isEmpty()) failure = new IOException("the connection was replaced");
    return open.isEmpty();
  }

  private void close(IOException cause) {
    isRetired = true;
    List<FrameCall> calls = mutex.get(() -> takeAll(cause));
    for (FrameCall call : calls) call.fail(cause);
    connection.close();
  }

  private List<FrameCall> takeAll(IOException cause) {
    if (failure == null) failure = cause;
    List<FrameCall> calls = new ArrayList<>(open.values());
    open.clear();
    unsent.clear();
    return calls;
  }
}
