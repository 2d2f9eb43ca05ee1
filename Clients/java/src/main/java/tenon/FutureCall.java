package tenon;

import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import tenon.Attempts.Failure;
import tenon.Attempts.Reply;

/**
 * The future of a single operation. Its first attempt needs no thread if a link is open, and further attempts get a
 * thread of {@link Workers}. If the program completes the future, also by orTimeout, the call stops.
 */
final class FutureCall<T> extends CompletableFuture<T> {
  private final Transport transport;
  private final Delivery delivery;
  private final Function<Reply, T> result;
  private final Node node;
  private final FrameLink link;
  private final long askedAt;
  private final FrameCall first;
  private volatile CompletableFuture<T> further;
  private volatile boolean isAbandoned, hasResumed;

  private FutureCall(Transport transport, Delivery delivery, Function<Reply, T> result, Node node, FrameLink link) {
    this.transport = transport;
    this.delivery = delivery;
    this.result = result;
    this.node = node;
    this.link = link;
    askedAt = transport.clock.now();
    long limit = Math.max(delivery.limit(), 1);
    byte[] frame = transport.attempts.frame(delivery.request, delivery.key(), limit);
    long silence = delivery.request.silence(limit, frame.length);
    first = new FrameCall(frame, silence, () -> transport.workers.stages.add(this::takeAnswer));
  }

  /** Starts a call without waiting. */
  static <T> CompletableFuture<T> start(Transport transport, Call<T> call, long deadline) {
    var delivery = new Delivery(transport, call.request(), deadline, Transport.PATIENCE_MAX);
    Node node = delivery.nextNode();
    FrameLink link = transport.links.usable(node);
    boolean isReady = link != null && call.request().fitsIntoFrame() && !transport.lifetime.isOver()
        && delivery.limit() > 0 && transport.clock.isSet() && transport.epochs.isSettled()
        && delivery.canStart(node, link);
    if (!isReady || !transport.workers.stages.reserve()) {
      return onThread(transport, delivery, () -> call.result().apply(delivery.run(() -> true)));
    }
    FutureCall<T> future;
    try {
      future = new FutureCall<>(transport, delivery, call.result(), node, link);
    } catch (RuntimeException refusal) {
      transport.workers.stages.cancelReservation();
      return failedFuture(refusal);
    }
    link.start(future.first);
    return future;
  }

  @Override public boolean cancel(boolean mayInterrupt) {
    abandon();
    return super.cancel(mayInterrupt);
  }

  @Override public boolean complete(T substitute) {
    abandon();
    return super.complete(substitute);
  }

  @Override public boolean completeExceptionally(Throwable error) {
    abandon();
    return super.completeExceptionally(error);
  }

  private static <T> CompletableFuture<T> onThread(Transport transport, Delivery delivery, Callable<T> call) {
    return transport.workers.call(delivery.deadline - Transport.now(), call, unwanted -> {});
  }

  private void takeAnswer() {
    if (isAbandoned) return;
    try {
      Reply reply = transport.attempts.take(node, first, delivery.request, delivery.key(), askedAt);
      super.complete(result.apply(delivery.accept(reply)));
    } catch (Failure failure) {
      if (delivery.continuesAfter(failure, node, first.startedAt)) continueOnThread();
      else super.completeExceptionally(delivery.error());
    } catch (RuntimeException | Error error) {
      super.completeExceptionally(error);
    }
  }

  private void continueOnThread() {
    further = onThread(transport, delivery, this::resume);
    further.whenComplete(this::takeResult);
    if (isAbandoned) further.cancel(true);
  }

  private T resume() {
    hasResumed = true;
    return result.apply(delivery.run(() -> true));
  }

  private void takeResult(T value, Throwable error) {
    if (isAbandoned) return;
    // A call that gets no thread must keep the doubt of its first attempt.
    if (!hasResumed && error instanceof TenonException refusal) refusal.inDoubt(delivery.isInDoubt());
    if (error == null) super.complete(value);
    else super.completeExceptionally(error);
  }

  private void abandon() {
    isAbandoned = true;
    link.abandon(first);
    if (further != null) further.cancel(true);
  }
}
