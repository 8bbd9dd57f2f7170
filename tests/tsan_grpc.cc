// Shows gRPC's synchronization to ThreadSanitizer. Debian instruments neither gRPC nor Abseil, so
// every handover between gRPC's threads would look like a data race. These definitions take the
// place of the shared libraries', and call them.

#include <absl/synchronization/mutex.h>
#include <dlfcn.h>
#include <grpc/grpc.h>
#include <grpcpp/support/server_callback.h>

// Declared here because clang-tidy's package lacks <sanitizer/tsan_interface.h>.
void tsan_acquire(void* address) asm("__tsan_acquire");
void tsan_release(void* address) asm("__tsan_release");

namespace {

/// Returns the library's definition of the calling function, whose mangled name depends on
/// Abseil's version.
template <typename Function>
[[gnu::noinline]] Function* original() {
    Dl_info caller{};
    dladdr(__builtin_return_address(0), &caller);
    return reinterpret_cast<Function*>(dlsym(RTLD_NEXT, caller.dli_sname));
}

/// Stands for the lock-free queues through which an operation reaches its callback or its peer.
char operations;
/// Stands for the reference count with which a server waits for its calls.
char calls;

/// Runs a reactor's OnCancel, and annotates the release of the call's reference that follows it.
class CancelProxy final : public grpc::internal::ServerReactor {
public:
    CancelProxy(ServerReactor* reactor, void* references)
        : reactor_(reactor), references_(references) {}
    bool InternalInlineable() override { return reactor_->InternalInlineable(); }
    void OnDone() override {}
    void OnCancel() override {
        reactor_->OnCancel();
        tsan_release(references_);
        delete this;
    }

private:
    ServerReactor* reactor_;
    void* references_;
};

}  // namespace

grpc_call_error grpc_call_start_batch(
    grpc_call* call, const grpc_op* ops, size_t nops, void* tag, void* reserved
) {
    static const auto start = original<decltype(grpc_call_start_batch)>();
    tsan_release(&operations);
    return start(call, ops, nops, tag, reserved);
}

grpc_event grpc_completion_queue_next(
    grpc_completion_queue* cq, gpr_timespec deadline, void* reserved
) {
    static const auto next = original<decltype(grpc_completion_queue_next)>();
    const grpc_event event = next(cq, deadline, reserved);
    tsan_acquire(&operations);
    return event;
}

grpc_event grpc_completion_queue_pluck(
    grpc_completion_queue* cq, void* tag, gpr_timespec deadline, void* reserved
) {
    static const auto pluck = original<decltype(grpc_completion_queue_pluck)>();
    const grpc_event event = pluck(cq, tag, deadline, reserved);
    tsan_acquire(&operations);
    return event;
}

void grpc_call_unref(grpc_call* call) {
    static const auto unref = original<decltype(grpc_call_unref)>();
    tsan_release(&calls);
    unref(call);
}

void grpc_server_destroy(grpc_server* server) {
    static const auto destroy = original<decltype(grpc_server_destroy)>();
    destroy(server);
    tsan_acquire(&calls);
}

void grpc::internal::ServerCallbackCall::CallOnCancel(ServerReactor* reactor) {
    static const auto cancel = original<void(ServerCallbackCall*, ServerReactor*)>();
    cancel(this, new CancelProxy(reactor, &callbacks_outstanding_));
}

void grpc::internal::ServerCallbackCall::ScheduleOnDone(bool inline_ondone) {
    static const auto schedule = original<void(ServerCallbackCall*, bool)>();
    tsan_acquire(&callbacks_outstanding_);
    schedule(this, inline_ondone);
}

void absl::Mutex::Lock() {
    static const auto lock = original<void(Mutex*)>();
    lock(this);
    tsan_acquire(this);
}

bool absl::Mutex::TryLock() {
    static const auto try_lock = original<bool(Mutex*)>();
    const bool locked = try_lock(this);
    if (locked) {
        tsan_acquire(this);
    }
    return locked;
}

void absl::Mutex::Unlock() {
    static const auto unlock = original<void(Mutex*)>();
    tsan_release(this);
    unlock(this);
}

bool absl::CondVar::WaitCommon(Mutex* mutex, synchronization_internal::KernelTimeout t) {
    static const auto wait = original<bool(CondVar*, Mutex*, decltype(t))>();
    tsan_release(mutex);
    const bool timed_out = wait(this, mutex, t);
    tsan_acquire(mutex);
    return timed_out;
}
