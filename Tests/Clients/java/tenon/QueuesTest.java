package tenon;

import static org.junit.jupiter.api.Assertions.*;

import java.time.Duration;
import java.time.Instant;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import tenon.TenonException.Kind;

/** Queues and their consumers. */
@Timeout(value = 120, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
final class QueuesTest extends SharedNode {
  /** Longer than any test, so that no lease ends by itself. */
  private static final Duration FOREVER = Duration.ofHours(1);

  private final MessageQueue<Integer> queue = MessageQueue.of(key.toString(), Integer.class);
  private final BlockingQueue<Job<Integer>> jobs = new LinkedBlockingQueue<>();
  private final CountDownLatch gate = new CountDownLatch(1);

  @Test void oneWorkerGetsAllMessagesInOrderAndDeletesThem() throws InterruptedException {
    enqueue(300);
    QueueConsumer consumer = keys.consume(queue, 1, FOREVER, jobs::add);
    for (int number = 0; number < 300; number++) assertEquals(number, jobs.take().message());
    consumer.close();
    assertEquals(List.of(), stored());
  }

  @Test void messagesThatWereGivenBackKeepTheirOrder() throws InterruptedException {
    enqueue(200);
    keys.consume(queue, 1, FOREVER, job -> {
      jobs.add(job);
      if (job.message() % 50 == 20) Thread.sleep(2 * QueuePace.WAIT_MILLIS_MAX);
    });
    for (int number = 0; number < 200; number++) assertEquals(number, jobs.take().message());
  }

  @Test void leasesAreExtendedConcurrentlyUpToABound() throws Exception {
    int bound = 64, workers = bound + 6;
    List<Json> claimed = IntStream.range(0, workers).mapToObj(number -> new Json().with("id", "job" + number)
        .with("job", Bytes.of("job" + number)).with("attempt", 1).with("message", "1")).toList();
    var unclaimed = new ConcurrentLinkedQueue<>(List.of(claimed));
    Set<String> extended = ConcurrentHashMap.newKeySet();
    try (var node = new FakeNode(1); var slow = new Tenon(List.of(node.url()), "token")) {
      node.behaviour = asked -> {
        Json request = Json.parse(new Bytes(asked.body()).text());
        boolean isExtension = request.text("op").equals("extend");
        if (isExtension) extended.add(request.text("job"));
        if (isExtension && gate.getCount() > 0) return;
        List<Json> next = Objects.requireNonNullElse(unclaimed.poll(), List.of());
        byte[] answer = Json.encoded(new Json().with("ok", true).with("held", true).with("jobs", next)).array;
        asked.send(FakeNode.frame(asked.id(), 200, 0, new byte[0], answer));
      };
      Keyspace patient = slow.keyspace("default").withTimeout(PATIENCE);
      patient.consume(queue, workers, Duration.ofSeconds(6), job -> Thread.sleep(FOREVER.toMillis()));
      assertTimeoutPreemptively(Duration.ofSeconds(20), () -> await(() -> extended.size() >= bound));
      Thread.sleep(300);
      assertEquals(bound, extended.size());
      gate.countDown();
      await(() -> extended.size() == workers);
    }
  }

  @Test void aMessageWaitsUntilItIsDue() throws InterruptedException {
    long start = System.nanoTime();
    keys.transaction(tx -> {
      tx.enqueue(queue, 1, Instant.now().plus(FOREVER));
      tx.enqueue(queue, 2, Duration.ofSeconds(3));
      return null;
    });
    keys.consume(queue, jobs::add);
    assertEquals(2, jobs.take().message());
    assertTrue(System.nanoTime() - start > TimeUnit.SECONDS.toNanos(2));
  }

  @Test void aFailingOrUnreadableMessageUsesUpItsAttemptsAndCanBeRetried() throws InterruptedException {
    var brief = queue.withAttemptsMax(2).withRetryPause(Duration.ofMillis(1));
    enqueue(1);
    keys.transaction(tx -> {
      tx.enqueue(MessageQueue.of(queue.name(), String.class), "text");
      return null;
    });
    keys.consume(brief, 1, FOREVER, job -> {
      jobs.add(job);
      if (gate.getCount() > 0) throw new AssertionError("half a pair: \uD83D");
    });
    await(() -> keys.failedJobs(brief, 10).size() == 2);
    assertEquals(List.of(1, 2), List.of(jobs.take().attempt(), jobs.take().attempt()));
    List<FailedJob> failed = keys.async().failedJobs(brief, 10).join();
    assertTrue(failed.get(0).reason().contains("half a pair"), failed.get(0).reason());
    assertEquals(Bytes.of("\"text\""), failed.get(1).json());
    gate.countDown();
    keys.retry(brief, failed.get(0));
    assertEquals(failed.get(0).id(), jobs.take().id());
  }

  @Test void aRunningHandlerKeepsItsJobBeyondItsLease() throws InterruptedException {
    enqueue(1);
    keys.consume(queue, 2, Duration.ofSeconds(2), this::hold);
    jobs.take();
    assertNull(jobs.poll(5, TimeUnit.SECONDS));
  }

  @Test void aJobIsFinishedOnceTogetherWithItsWrites() throws InterruptedException {
    enqueue(1);
    keys.consume(queue, 1, FOREVER, this::hold);
    Job<Integer> job = jobs.take();
    Transaction.Work<Object, RuntimeException> work = tx -> {
      tx.finish(job);
      tx.add(key, 1);
      return null;
    };
    keys.transaction(work);
    assertFails(Kind.LOCK_LOST, () -> keys.transaction(work));
    assertEquals("1", keys.get(key).get().text());
    assertEquals(List.of(), stored());
  }

  @Test void eachKindOfStopReturnsTheJobWithItsAttempt() throws Exception {
    enqueue(1);
    QueueConsumer closed = keys.consume(queue, 1, FOREVER, this::hold);
    assertEquals(1, jobs.take().attempt());
    closed.close();
    QueueConsumer interrupted = keys.consume(queue, 1, FOREVER, this::hold);
    assertEquals(1, jobs.take().attempt());
    Thread.currentThread().interrupt();
    assertThrows(InterruptedException.class, interrupted::await);
    var cancelled = keys.async().consume(queue, 1, FOREVER, this::hold);
    assertEquals(1, jobs.take().attempt());
    cancelled.cancel(true);
    try (Tenon other = newClient("")) {
      other.keyspace("default").consume(queue, 1, FOREVER, this::hold);
      assertEquals(1, jobs.take().attempt());
    }
    keys.consume(queue, 1, FOREVER, this::hold);
    assertEquals(1, jobs.take().attempt());
    client.close();
    await(() -> threads("tenon-").isEmpty());
  }

  @Test void messagesThatWaitBehindASlowHandlerGoToAnotherConsumer() throws InterruptedException {
    enqueue(200);
    keys.consume(queue, 1, FOREVER, job -> {
      if (job.message() == 100) hold(job);
    });
    jobs.take();
    keys.consume(queue, 1, FOREVER, jobs::add);
    for (int count = 101; count < 200; count++) assertEquals(1, jobs.take().attempt());
  }

  @Test void anErrorThatNoRepetitionCuresEndsTheConsumer() {
    try (Tenon stranger = newClient("wrong")) {
      assertFails(Kind.DENIED, stranger.keyspace("default").consume(queue, jobs::add)::await);
      failure(Kind.DENIED, stranger.keyspace("default").async().consume(queue, 1, FOREVER, jobs::add));
    }
    assertFails(Kind.INVALID, () -> keys.consume(queue, 0, FOREVER, jobs::add));
  }

  private void hold(Job<Integer> job) throws InterruptedException {
    jobs.add(job);
    gate.await();
  }

  private void enqueue(int count) {
    keys.transaction(tx -> {
      IntStream.range(0, count).forEach(number -> tx.enqueue(queue, number));
      return null;
    });
  }

  private List<Item> stored() { return keys.scan(Range.tuple(queue.name())); }
}
