package tenon;

import static org.junit.jupiter.api.Assertions.*;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tenon.TenonException.Kind;
import tenon.TenonException.Outcome;

/** The calls as futures: their results, their bounds and their ends. */
@Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
final class FuturesTest extends SharedNode {
  private record Paid(long amount) {}

  /** Longer than any test, so that no timeout ends a wait. */
  private static final Duration FOREVER = Duration.ofHours(1);
  private static final Bytes ONE = Bytes.of("1");

  private final AsyncKeyspace async = keys.withTimeout(FOREVER).async();
  private final CountDownLatch gate = new CountDownLatch(1);

  @Test void futuresHaveTheResultsAndErrorsOfTheBlockingCalls() {
    long version = async.put(key, new Paid(1)).join();
    AsyncSnapshot snapshot = async.snapshot(Range.only(key)).join();
    TenonException refusal = failure(Kind.CONDITION_FAILED, async.delete(key, Condition.ABSENT));
    assertEquals(version, refusal.current().get().version());
    assertTrue(async.delete(key).join());
    assertEquals(Optional.of(new Paid(1)), snapshot.get(key, Paid.class).join());
    failure(Kind.INVALID, snapshot.get("outside"));
    assertEquals(new Paid(2), async.once(key, 1, null, Paid.class, tx -> new Paid(2)).join());
    assertEquals(Map.of("amount", 2L), async.once(key, 1, null, tx -> fail()).join());
    assertEquals(List.of(keys.get(key).get()), async.scan(Range.only(key)).join());
    var own = new IOException();
    var thrown = async.transaction(tx -> {
      throw own;
    });
    assertSame(own, assertThrows(CompletionException.class, thrown::join).getCause());
  }

  @Test void moreCallsThanPlacesAndThreadsRunOnceEach() {
    keys.get(key);
    var sums = Stream.generate(() -> async.add(key, 1)).limit(1_000).toList();
    assertEquals(1_000, sums.stream().map(CompletableFuture::join).distinct().count());
    assertEquals("1000", keys.get(key).get().text());
  }

  @Test void aFullQueueRefusesCallsAndACancelledCallLeavesIt() {
    occupyAllThreads();
    var queued = Stream.generate(() -> async.put(key, ONE)).limit(Workers.QUEUED_CALLS_MAX).toList();
    assertTrue(queued.stream().noneMatch(Future::isDone));
    var refused = async.put(key, ONE);
    assertTrue(refused.isDone());
    assertEquals(Outcome.NOT_APPLIED, failure(Kind.OVERLOADED, refused).outcome());
    queued.forEach(each -> assertTrue(each.cancel(false)));
    var read = async.get(key);
    gate.countDown();
    assertEquals(Optional.empty(), read.join());
  }

  @Test void aCallThatGetsNoThreadInTimeIsNotApplied() {
    occupyAllThreads();
    var write = keys.withTimeout(Duration.ofMillis(20)).async().put(key, ONE);
    assertEquals(Outcome.NOT_APPLIED, failure(Kind.OVERLOADED, write).outcome());
  }

  @Test void aCancelledTransactionWritesNothingEvenIfItSwallowsTheInterrupt() {
    var started = new CompletableFuture<Void>();
    var result = async.transaction(tx -> {
      tx.put(key, ONE);
      return assertThrows(InterruptedException.class, () -> {
        started.complete(null);
        gate.await();
      });
    });
    started.join();
    result.orTimeout(0, TimeUnit.SECONDS);
    await(() -> !isIn("tenon-call", Task.class));
    assertEquals(Optional.empty(), keys.get(key));
  }

  @Test void aCancellationClosesTheConnectionOfItsCall() throws IOException {
    try (var silent = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        var other = new Tenon(List.of("http://127.0.0.1:" + silent.getLocalPort()), "token")) {
      Transport transport = other.keyspace("default").calls.transport();
      // The node may hold this request, so silence alone does not end the attempt.
      var request = new Attempts.Request("GET", "/?", false, FOREVER.toMillis());
      var call = other.keyspace("default").async().start(() -> transport.send(request, Long.MAX_VALUE));
      try (Socket connection = silent.accept()) {
        assertEquals('G', connection.getInputStream().read());
        assertTrue(call.cancel(true));
        connection.getInputStream().readAllBytes();
      }
      await(() -> !isIn("tenon-call", Task.class));
    }
  }

  @Test void aLockThatComesAfterItsCancellationIsReleased() {
    Lock held = keys.lock(key, FOREVER, Duration.ZERO);
    var late = async.lock(key, FOREVER, FOREVER);
    await(() -> isIn("tenon-wait", Connection.class));
    late.cancel(true);
    async.release(held).join();
    await(() -> !isIn("tenon-wait", Task.class));
    assertEquals(Optional.empty(), keys.get(key));
  }

  @Test void aCancellationEndsTheWaitForALockAndTheRenewalOfAReleasedLock() {
    Lock held = keys.lock(key, FOREVER, Duration.ZERO);
    var waiting = async.lock(key, FOREVER, FOREVER);
    await(() -> isIn("tenon-wait", Task.class));
    waiting.cancel(true);
    await(() -> !isIn("tenon-wait", Task.class));
    occupyAllThreads();
    async.release(held).cancel(true);
    assertFalse(held.isHeld());
  }

  @Test void aCancelledConsumerReleasesItsLock() {
    Bytes guard = key.followedBy(0);
    var holding = new CompletableFuture<Void>();
    var end = async.follow(keys.watch(Range.only(key)), event -> {
      Lock lock = keys.lock(guard, FOREVER, Duration.ZERO);
      try (lock) {
        holding.complete(null);
        assertThrows(InterruptedException.class, gate::await);
      }
    });
    keys.put(key, ONE);
    holding.join();
    end.cancel(true);
    await(() -> !isIn("tenon-wait", Task.class));
    assertEquals(Optional.empty(), keys.get(guard));
  }

  @Test void aFollowedWatchNeedsNoThreadOfTheCallsAndEndsWithItsFuture() throws InterruptedException {
    Watch watch = async.watch(Range.only(key)).join();
    occupyAllThreads();
    var events = new LinkedBlockingQueue<Watch.Event>();
    var end = async.follow(watch, events::add);
    long version = keys.put(key, ONE);
    assertEquals(version, events.take().version());
    end.cancel(true);
    assertEquals(Optional.empty(), watch.next());
  }

  @Test void tooManyWaitsAreRefused() {
    Watch watch = keys.watch(Range.only(key));
    var ends = Stream.generate(() -> async.follow(watch, event -> {})).limit(Workers.WAIT_THREADS_MAX).toList();
    assertTrue(ends.stream().noneMatch(Future::isDone));
    failure(Kind.OVERLOADED, async.lock(key, FOREVER, FOREVER));
  }

  @Test void closeEndsAllFuturesAndThreads() {
    var followed = async.follow(keys.watch(Range.only(key)), event -> {});
    await(() -> isIn("tenon-wait", Watch.class));
    var running = occupyAllThreads();
    var queued = async.put(key, ONE);
    client.close();
    assertEquals(Outcome.NOT_APPLIED, failure(Kind.INVALID, queued).outcome());
    running.forEach(each -> assertThrows(CompletionException.class, each::join));
    assertNull(followed.join());
    failure(Kind.INVALID, async.get(key));
    await(() -> threads("tenon-").isEmpty());
  }

  /** Starts transactions that wait for {@link #gate}. */
  private List<CompletableFuture<Boolean>> occupyAllThreads() {
    var started = new Semaphore(0);
    Transaction.Work<Boolean, InterruptedException> work = tx -> {
      started.release();
      return gate.await(1, TimeUnit.HOURS);
    };
    var running = Stream.generate(() -> async.transaction(work)).limit(Workers.CALL_THREADS_MAX).toList();
    started.acquireUninterruptibly(running.size());
    return running;
  }

  /** Whether a thread with this name runs code of this class. */
  private static boolean isIn(String name, Class<?> code) {
    return threads(name).stream().flatMap(thread -> Stream.of(thread.getStackTrace()))
        .anyMatch(frame -> frame.getClassName().equals(code.getName()));
  }
}
