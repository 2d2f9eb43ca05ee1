package tenon;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import tenon.Attempts.Request;

/** The node's operations on one queue. All of them are safe to repeat. Times are milliseconds. */
final class QueueCalls {
  /** The largest number of jobs in a request. */
  static final int JOBS_MAX = 512;
  /** A claim that finds nothing waits for at most this time. */
  private static final long BLOCK = 1_000;
  /** The node keeps only the beginning of a reason. */
  private static final int REASON_CHARACTERS_MAX = 400;

  private final Calls calls;
  private final MessageQueue<?> queue;
  /** The place behind the last claim. Only one thread claims. */
  private volatile String cursor;
  private long cursorEpoch;

  QueueCalls(Calls calls, MessageQueue<?> queue) {
    this.calls = calls;
    this.queue = queue;
  }

  /** Returns jobs with the JSON of their messages. */
  List<Job<Bytes>> claim(int limit, long lease) {
    // A promotion or a recovery can lose claims, whose messages then wait before the cursor.
    long epoch = calls.transport().epochs.newest();
    if (epoch != cursorEpoch) cursor = null;
    cursorEpoch = epoch;
    Json request = queue.request("claim").with("limit", Math.min(limit, JOBS_MAX)).with("leaseMs", lease)
        .with("attemptsMax", queue.attemptsMax()).with("after", cursor).with("block", true);
    Json answer = calls.transport().send(request(request, BLOCK), calls.end() + BLOCK).json();
    cursor = answer.text("next");
    return answer.list("jobs").stream()
        .map(job -> new Job<>(job.bytes("message"), job.text("id"), (int) job.number("attempt"), key(job))).toList();
  }

  /** Starts a new lease, and returns whether the job is still held. A silent node leaves time to ask another. */
  boolean extend(Job<?> job, long lease) {
    Request request = request(queue.request("extend").with("job", job.key()).with("leaseMs", lease), 0);
    return calls.transport().send(request, calls.end(), Math.max(lease / 5, 200), () -> true).json().is("held");
  }

  void finish(List<Job<Bytes>> jobs) { sendInBatches("finish", jobs); }

  void release(List<Job<Bytes>> jobs) {
    // The cursor remembers that no message is due, so later messages would pass these ones.
    if (!jobs.isEmpty()) cursor = null;
    sendInBatches("release", jobs);
  }

  void fail(Job<?> job, Throwable cause) {
    String reason = cause.toString();
    reason = reason.substring(0, Math.min(reason.length(), REASON_CHARACTERS_MAX));
    // The encoding replaces half a surrogate pair.
    run(queue.request("fail").with("job", job.key()).with("reason", new String(reason.getBytes(UTF_8), UTF_8))
        .with("attemptsMax", queue.attemptsMax()).with("retryPauseMs", queue.retryPause().toMillis()));
  }

  List<FailedJob> failedJobs(int limit) {
    List<FailedJob> jobs = new ArrayList<>();
    for (String after = null; jobs.size() < limit; ) {
      int count = Math.min(limit - jobs.size(), Calls.PAGE_ITEMS);
      Json answer = run(queue.request("failedJobs").with("limit", count).with("after", after));
      for (Json job : answer.list("jobs")) {
        jobs.add(new FailedJob(job.text("id"), job.bytes("message"), job.text("reason"), key(job)));
      }
      after = answer.text("next");
      if (after == null) break;
    }
    return jobs;
  }

  void retry(FailedJob job) { calls.run(queue.request("retry").with("job", job.key()), job.key(), true); }

  private void sendInBatches(String op, List<Job<Bytes>> jobs) {
    for (int start = 0; start < jobs.size(); start += JOBS_MAX) {
      List<Job<Bytes>> batch = jobs.subList(start, Math.min(start + JOBS_MAX, jobs.size()));
      run(queue.request(op).with("jobs", batch.stream().map(Job::key).toList()));
    }
  }

  private Json run(Json request) { return calls.run(request, queue.waiting(), false); }

  private Request request(Json json, long waits) {
    return new Request(Operation.of(calls.keyspace(), queue.waiting(), json), false, waits);
  }

  private static Bytes key(Json job) { return new Bytes(Base64.getDecoder().decode(job.text("job"))); }
}
