// Shows ThreadSanitizer an ordering that Swift's runtime keeps, but does not announce.
// `deploy/test --sanitize thread` links this file with --wrap=swift_continuation_await.
//
// A resume releases the task, and the task acquires itself when it is scheduled again. If the
// resume comes before the task suspends, the task continues after an atomic load in the runtime,
// which is not instrumented. The sanitizer would then report each use of the result.
// This file adds only that acquisition, and suppresses nothing. `continuations` tests it.

#define ASYNC __attribute__((swiftasynccall))
#define CONTEXT __attribute__((swift_async_context))

// The beginning of every asynchronous context in Swift's ABI.
struct context;
typedef ASYNC void resumption(CONTEXT struct context *);
struct context {
    struct context *parent;
    resumption *resume_parent;
};

ASYNC void __real_swift_continuation_await(struct context *context);
__attribute__((swiftcall)) void *swift_task_getCurrent(void);
void __tsan_acquire(void *address);

static _Thread_local resumption *after_await;

static ASYNC void continue_without_suspension(CONTEXT struct context *context) {
    __tsan_acquire(swift_task_getCurrent());
    return after_await(context);
}

// A task that suspends continues at its own copy of `resume_parent`, which stays unchanged.
ASYNC void __wrap_swift_continuation_await(struct context *context) {
    after_await = context->resume_parent;
    context->resume_parent = continue_without_suspension;
    return __real_swift_continuation_await(context);
}

// A process ends at its first report, so that no drill can print a verdict after a race.
const char *__tsan_default_options(void) { return "halt_on_error=1"; }
