#include "cli/submit/stop_on_interrupt.h"

#include <semaphore.h>

#include <atomic>
#include <csignal>

namespace nl::cli {
namespace {

sem_t stopper_wakeup;
std::atomic<int> deferred_signal{0};

void defer_signal(int number) {
    deferred_signal = number;
    std::signal(number, SIG_DFL);
    ::sem_post(&stopper_wakeup);
}

Result<void> stop_interrupted_job(const Context& context, const std::string& job) {
    NL_TRY(const auto api, context.open_api());
    NL_TRY_VOID(api->remove({"job", job}));
    return {};
}

}  // namespace

StopOnInterrupt::StopOnInterrupt(bool needs_terminal) {
    ::sem_init(&stopper_wakeup, 0, 0);
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
        if (number == SIGHUP && !needs_terminal) {
            continue;
        }
        struct sigaction current{};
        if (::sigaction(number, nullptr, &current) == 0 && current.sa_handler == SIG_DFL) {
            std::signal(number, defer_signal);
            handled_.push_back(number);
        }
    }
}

void StopOnInterrupt::on_signal(std::function<void(int)> stop) {
    stopper_ = std::thread([stop = std::move(stop)] {
        while (::sem_wait(&stopper_wakeup) != 0) {
        }
        if (deferred_signal != 0) {
            stop(deferred_signal);
        }
    });
}

void StopOnInterrupt::watch(const Context& context, std::string job) {
    on_signal([&context, job = std::move(job)](int signal) {
        if (const auto stopped = stop_interrupted_job(context, job); !stopped) {
            context.env().err(fmt::format(
                "\nThe job {0} continues: {1}\nTo cancel it: {2} job stop {0}\n",
                job,
                stopped.error().message,
                context.program()
            ));
            std::raise(signal);
        }
        context.env().err(fmt::format(
            "\nStopped {}. Waiting for its processes to end, or for another Ctrl-C.\n", job
        ));
    });
}

bool StopOnInterrupt::has_signal() {
    return deferred_signal != 0;
}

StopOnInterrupt::~StopOnInterrupt() {
    for (const int number : handled_) {
        std::signal(number, SIG_DFL);
    }
    ::sem_post(&stopper_wakeup);
    if (stopper_.joinable()) {
        stopper_.join();
    }
    // A shell leaves its loop only if the command dies from the signal.
    if (deferred_signal != 0) {
        std::raise(deferred_signal);
    }
}

}  // namespace nl::cli
