#include "cli/requests/wait.h"

#include "base/check.h"

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <utility>

namespace nl::cli {
namespace {

std::atomic<const std::string*> interrupt_notice{nullptr};

void print_notice_and_exit(int number) {
    const std::string* notice = interrupt_notice;
    [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, notice->data(), notice->size());
    // A shell leaves its loop only if the command dies from the signal.
    std::signal(number, SIG_DFL);
    std::raise(number);
}

}  // namespace

InterruptNotice::InterruptNotice(std::string notice) : notice_(std::move(notice)) {
    struct sigaction current{};
    is_installed_ = ::sigaction(SIGINT, nullptr, &current) == 0 && current.sa_handler == SIG_DFL;
    if (is_installed_) {
        interrupt_notice = &notice_;
        std::signal(SIGINT, print_notice_and_exit);
    }
}

InterruptNotice::~InterruptNotice() {
    if (is_installed_) {
        std::signal(SIGINT, SIG_DFL);
    }
}

Wait::Wait(const Environment& env, Api* api, WaitOptions options)
    : env_(env), api_(api), options_(std::move(options)), started_(env.now()) {
    NL_ASSERT(!options_.subject.empty() || options_.timeout);
    if (!options_.subject.empty()) {
        notice_.emplace(fmt::format("\nStopped following {}, which continues.\n", options_.subject)
        );
    }
    if (api_ != nullptr) {
        const auto report = [this](const Error& error) {
            env_.err(fmt::format(
                "Waiting up to {} for the servers: {}\n", to_string(options_.outage), error.message
            ));
        };
        // A blocking query may fail at the end of its interval.
        outer_retries_ =
            api_->set_read_retries({&env, options_.outage + options_.interval, report});
    }
}

Wait::~Wait() {
    if (api_ != nullptr) {
        api_->set_read_retries(std::move(outer_retries_));
    }
}

bool Wait::next_round() {
    if (round_started_) {
        if (options_.timeout && elapsed() >= *options_.timeout) {
            return false;
        }
        // A blocking query has used up the interval, unless the server did not block.
        const Duration length = pace_.value_or(has_changed_ ? Duration{} : options_.interval);
        if (const Duration rest = *round_started_ + length - env_.now(); rest > Duration{}) {
            env_.sleep(std::min(rest, length));
        }
    }
    pace_.reset();
    has_changed_ = false;
    round_started_ = env_.now();
    return true;
}

Result<Value> Wait::watch(const ApiPath& path, Query query) {
    NL_ASSERT(api_ != nullptr);
    if (std::exchange(watched_, path.text) != path.text) {
        index_ = 0;
    }
    if (index_ > 0) {
        query.emplace_back("index", std::to_string(index_));
        query.emplace_back("wait", to_string(options_.interval));
    }
    NL_TRY(Value value, api_->get(path, std::move(query)));
    has_changed_ = std::exchange(index_, api_->last_index()) != api_->last_index();
    return value;
}

}  // namespace nl::cli
