package tenon;

import static org.junit.jupiter.api.Assertions.*;
import static tenon.SharedNode.assertFails;
import static tenon.SharedNode.await;
import static tenon.SharedNode.failure;
import static tenon.SharedNode.threads;

import java.io.IOException;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.IntStream;
import org.junit.jupiter.api.*;
import tenon.FakeNode.Asked;
import tenon.TenonException.Kind;
import tenon.TenonException.Outcome;

/** The shared connection, with nodes whose answers the tests decide. */
@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
final class FramesTest {
  private final FakeNode first = new FakeNode(1), second = new FakeNode(2);
  private final Tenon client = new Tenon(List.of(first.url()), "token");
  private final Tenon pair = new Tenon(List.of(first.url(), second.url()), "token");
  private final Keyspace keys = client.keyspace("default").withTimeout(SharedNode.PATIENCE);
  private final Keyspace pairKeys = pair.keyspace("default").withTimeout(SharedNode.PATIENCE);

  FramesTest() throws IOException {}

  @AfterEach void closeAll() throws IOException {
    client.close();
    pair.close();
    first.close();
    second.close();
    await(() -> threads("tenon-").isEmpty());
  }

  @Test void aLoneCallerNeedsNoOtherThread() {
    for (int count = 0; count < 100; count++) assertEquals("a", text(keys, "a"));
    assertEquals(7, keys.put("a", "1"));
    assertEquals(List.of(), threads("tenon-"));
  }

  @Test void futuresShareOneConnectionWithoutThreadsAndAnswersComeInAnyOrder() throws InterruptedException {
    connectAndHold();
    var futures = IntStream.range(0, 200).mapToObj(number -> keys.async().get("key" + number)).toList();
    Deque<Asked> asked = new ArrayDeque<>();
    while (asked.size() < futures.size()) asked.push(first.held.take());
    assertEquals(List.of(), threads("tenon-call"));
    asked.forEach(each -> each.answer(each.key()));
    for (int number = 0; number < 200; number++) assertEquals("key" + number, futures.get(number).join().get().text());
    assertEquals(1, first.upgrades.get());
  }

  @Test void manyThreadsGetTheirOwnAnswersOfAnySize() throws Exception {
    first.behaviour = asked -> asked.answer(asked.key().repeat(Integer.parseInt(asked.key())));
    var pool = Executors.newFixedThreadPool(32);
    List<Callable<Object>> calls = IntStream.range(0, 1_000).mapToObj(number -> Executors.callable(() -> {
      String key = Integer.toString(number % 50 == 0 ? 200_000 + number : number);
      assertEquals(key.repeat(Integer.parseInt(key)), text(keys, key));
    })).toList();
    for (Future<Object> call : pool.invokeAll(calls)) call.get();
    pool.shutdown();
  }

  @Test void anInterruptOfTheReadingCallerEndsOnlyItsCall() throws Exception { interruptOneOfTwoCallers(Thread::new); }

  @Test void anInterruptOfAVirtualThreadEndsOnlyItsCall() throws Exception {
    Assumptions.assumeTrue(Runtime.version().feature() >= 21);
    Object builder = Thread.class.getMethod("ofVirtual").invoke(null);
    Object factory = Class.forName("java.lang.Thread$Builder").getMethod("factory").invoke(builder);
    interruptOneOfTwoCallers((ThreadFactory) factory);
  }

  @Test void aShortTimeoutEndsOnlyItsCall() throws InterruptedException {
    connectAndHold();
    var patient = keys.async().get("patient");
    Asked asked = first.held.take();
    var error = assertFails(Kind.UNAVAILABLE, () -> keys.withTimeout(Duration.ofMillis(100)).put("hasty", "1"));
    assertEquals(Outcome.UNKNOWN, error.outcome());
    first.held.take().answer("late");
    asked.answer("1");
    assertEquals("1", patient.join().get().text());
  }

  @Test void aWriteLeavesASilentNodeWithTheSameIdempotencyKey() throws InterruptedException {
    text(pairKeys, "a");
    first.hold();
    second.hold();
    var write = pairKeys.async().put("a", "1");
    Asked lost = first.held.take();
    Asked repeated = second.held.take();
    assertEquals(7, lost.idempotencyKey().version());
    assertEquals(lost.idempotencyKey(), repeated.idempotencyKey());
    assertEquals(1, repeated.epoch());
    repeated.answer("");
    assertEquals(7, write.join());
  }

  @Test void aNodeThatStopsReadingHoldsNoCallerBeyondItsTimeout() {
    text(keys, "a");
    var gate = new Semaphore(0);
    first.behaviour = asked -> gate.acquireUninterruptibly();
    Bytes value = Bytes.of(new byte[100_000]);
    Keyspace hasty = keys.withTimeout(Duration.ofMillis(300));
    var writes = IntStream.range(0, 300).mapToObj(number -> hasty.async().put(Bytes.of("a"), value)).toList();
    assertFails(Kind.UNAVAILABLE, () -> hasty.get("a"));
    writes.forEach(write -> failure(Kind.UNAVAILABLE, write));
    gate.release(Integer.MAX_VALUE);
  }

  @Test void aFutureKeepsTheDoubtOfALostAnswer() throws InterruptedException {
    connectAndHold();
    var write = keys.async().put("a", "1");
    first.held.take().hangUp();
    first.held.take().refuse(507, "diskFull");
    assertEquals(Outcome.UNKNOWN, failure(Kind.DISK_FULL, write).outcome());
  }

  @Test void closeEndsOpenCallsWithTheirDoubt() throws InterruptedException {
    connectAndHold();
    var write = keys.async().put("a", "1");
    first.held.take();
    client.close();
    assertEquals(Outcome.UNKNOWN, failure(Kind.INVALID, write).outcome());
  }

  @Test void cancelledFuturesFreeTheirPlaces() throws InterruptedException {
    connectAndHold();
    for (int count = 0; count < 10; count++) {
      var read = keys.async().get("a");
      first.held.take();
      assertTrue(read.cancel(true));
    }
    Stages stages = keys.calls.transport().workers.stages;
    for (int count = 0; count < Stages.FUTURES_MAX; count++) await(stages::reserve);
    assertFalse(stages.reserve());
  }

  @Test void aStageCanWaitForAnotherFuture() throws InterruptedException {
    connectAndHold();
    var nested = keys.async().get("outer").thenApply(outer -> keys.async().get("inner").join().get().text());
    first.held.take().answer("1");
    first.held.take().answer("2");
    assertEquals("2", nested.join());
  }

  @Test void aBrokenAnswerEndsItsConnectionButNotItsCall() throws InterruptedException {
    connectAndHold();
    var read = keys.async().get("a");
    first.held.take().send(new byte[] {-1, -1, -1, -1});
    first.held.take().answer("1");
    assertEquals("1", read.join().get().text());
    assertEquals(2, first.upgrades.get());
  }

  @Test void theErrorHasTheReasonForWhichTheNodeEndsItsConnections() {
    byte[] end = FakeNode.frame(0, 401, 0, new byte[0], Bytes.of("{\"message\":\"revoked\"}").toArray());
    first.behaviour = asked -> asked.send(end);
    Keyspace hasty = keys.withTimeout(Duration.ofMillis(200));
    await(() -> assertFails(Kind.UNAVAILABLE, () -> hasty.get("a")).getMessage().contains("revoked"));
  }

  @Test void aHintLeadsToTheLeaderUntilTheLeaderFails() {
    byte[] hint = FakeNode.hint(2, "k", "p");
    first.behaviour = asked -> asked.answer("first", asked.key().equals("m") ? hint : new byte[0]);
    second.behaviour = asked -> asked.answer("second");
    await(() -> text(pairKeys, "m").equals("second"));
    assertEquals("first", text(pairKeys, "j"));
    assertEquals("second", text(pairKeys, "k"));
    assertEquals("first", text(pairKeys, "p"));
    assertEquals("first", text(pair.keyspace("other"), "k"));
    second.behaviour = asked -> {
      second.held.add(asked);
      asked.refuse(503, "unavailable");
    };
    for (int count = 0; count < 20; count++) assertEquals("first", text(pairKeys, "m"));
    assertTrue(second.held.size() < 10, "the failing leader was asked " + second.held.size() + " times");
  }

  @Test void aRefusedUpgradeLeadsToHttpAndIsTriedAgainLater() {
    first.takesFrames = false;
    for (int count = 0; count < 20; count++) assertEquals("http", text(keys, "a"));
    assertEquals("http", keys.async().get("a").join().get().text());
    assertTrue(first.upgrades.get() < 10, first.upgrades + " upgrades");
    first.takesFrames = true;
    await(() -> text(keys, "a").equals("a"));
  }

  private void interruptOneOfTwoCallers(ThreadFactory threads) throws Exception {
    connectAndHold();
    var write = new FutureTask<>(() -> assertFails(Kind.CANCELLED, () -> keys.put("a", "1")));
    Thread writer = threads.newThread(write);
    writer.start();
    first.held.take();
    var read = new FutureTask<>(() -> text(keys, "b"));
    threads.newThread(read).start();
    Asked asked = first.held.take();
    writer.interrupt();
    assertEquals(Outcome.UNKNOWN, write.get().outcome());
    asked.answer("1");
    assertEquals("1", read.get());
    assertEquals(1, first.upgrades.get());
  }

  private void connectAndHold() {
    text(keys, "a");
    first.hold();
  }

  private static String text(Keyspace keys, String key) { return keys.get(key).orElseThrow().text(); }
}
