#include "client/hooks/identity_runner.h"

#include "base/codec.h"
#include "model/job/change_modes.h"

#include <algorithm>
#include <utility>

namespace nl::client {
namespace {

bool is_default(const model::WorkloadIdentity& identity) {
    return identity.name.empty() || identity.name == "default";
}

/// Where a token lies below the task's directory.
std::string path_of(const model::WorkloadIdentity& identity) {
    if (!identity.filepath.empty()) {
        return identity.filepath;
    }
    return is_default(identity) ? "secrets/nomad_token"
                                : fmt::format("secrets/nomad_{}.jwt", identity.name);
}

}  // namespace

bool IdentityRunner::wanted(const model::Task& task) {
    const auto seen = [](const model::WorkloadIdentity& one) { return one.env || one.file; };
    return (task.identity && seen(*task.identity)) || std::ranges::any_of(task.identities, seen);
}

IdentityRunner::IdentityRunner(
    std::shared_ptr<const model::Allocation> alloc,
    const model::Task& task,
    const Map<std::int64_t>& ends
)
    : alloc_(std::move(alloc)), task_(task.name), user_(task.user) {
    const auto add = [&](const model::WorkloadIdentity& spec) {
        if (!spec.env && !spec.file) {
            return;
        }
        Item item;
        item.spec = spec;
        if (const auto at = ends.find(spec.name); at != ends.end()) {
            item.expires_at = WallTime{at->second};
        }
        items_.push_back(std::move(item));
    };
    if (task.identity) {
        add(*task.identity);
    }
    for (const model::WorkloadIdentity& spec : task.identities) {
        add(spec);
    }
}

void IdentityRunner::ask(RunnerContext& c, Item& item) {
    item.due = Instant::max();
    if (item.watch != 0) {
        return;
    }
    protocol::WatchRequest request;
    request.kind = protocol::WatchKind::Identity;
    request.namespace_ = alloc_->namespace_;
    request.name = is_default(item.spec) ? "default" : item.spec.name;
    request.alloc_id = alloc_->id;
    request.task = task_;
    item.watch = c.watches.open(std::move(request));
}

void IdentityRunner::schedule(const RunnerContext& c, Item& item) {
    if (item.expires_at.is_zero()) {
        item.due = Instant::max();
        return;
    }
    const Duration left = item.expires_at - c.now.wall;
    item.due = c.now.instant + std::max(left / 2, kIdentityRetry);
}

void IdentityRunner::begin(RunnerContext& c) {
    error_.clear();
    for (Item& item : items_) {
        if (item.token.empty()) {
            item.renewal = false;
            ask(c, item);
        }
    }
}

void IdentityRunner::resume(RunnerContext& c) {
    for (Item& item : items_) {
        item.renewal = true;
        schedule(c, item);
    }
}

void IdentityRunner::write_again() {
    for (Item& item : items_) {
        if (item.spec.file) {
            item.token.clear();
        }
    }
}

bool IdentityRunner::on_watch(RunnerContext& c, const protocol::WatchUpdate& update) {
    const auto at = std::ranges::find(items_, update.watch, &Item::watch);
    if (at == items_.end()) {
        return false;
    }
    Item& item = *at;
    // Told once: the same request on the next session would make another token.
    c.watches.close(std::exchange(item.watch, 0));
    if (update.error != 0) {
        const auto code = static_cast<ErrorCode>(update.error - 1);
        if (code == ErrorCode::Unavailable || item.renewal) {
            item.due = c.now.instant + kIdentityRetry;
        } else {
            error_ = update.message;
        }
        return true;
    }
    auto answer = decode<protocol::IdentityAnswer>(update.data);
    if (!answer) {
        error_ = answer.error().message;
        return true;
    }
    item.token = std::move(answer->token);
    item.expires_at = answer->expires_at;
    schedule(c, item);
    if (!item.spec.file) {
        took(item);
        return true;
    }
    item.writing = c.tickets.issue(alloc_->id);
    env::WriteTaskFile file;
    file.alloc = alloc_->id;
    file.task = task_;
    file.path = path_of(item.spec);
    file.content = item.token;
    // Whoever holds it is the task. Which user that is the driver decides where the job names none.
    file.mode = user_.empty() ? 0644 : 0600;
    file.user = user_;
    file.replace = true;
    c.out.files.push_back({*item.writing, std::move(file)});
    return true;
}

void IdentityRunner::took(Item& item) {
    if (!std::exchange(item.renewal, true)) {
        return;
    }
    const std::string& mode = item.spec.change_mode;
    if (mode == "restart" || mode == "signal" || mode == model::kRollout) {
        Change change;
        change.name = is_default(item.spec) ? "default" : item.spec.name;
        change.what.restart = mode == "restart";
        change.what.in_turn = mode == model::kRollout;
        change.what.signal = mode == "signal" ? item.spec.change_signal : "";
        change.what.is_in_environment = item.spec.env;
        changes_.push_back(std::move(change));
    }
}

bool IdentityRunner::on_files(const env::FileDone& done) {
    const auto at = std::ranges::find(items_, std::optional(done.ticket), &Item::writing);
    if (at == items_.end()) {
        return false;
    }
    at->writing.reset();
    if (!done.result) {
        error_ = done.result.error().message;
        at->token.clear();
        return true;
    }
    took(*at);
    return true;
}

void IdentityRunner::tick(RunnerContext& c) {
    for (Item& item : items_) {
        if (item.due <= c.now.instant) {
            ask(c, item);
        }
    }
}

Instant IdentityRunner::deadline() const {
    Instant at = Instant::max();
    for (const Item& item : items_) {
        at = std::min(at, item.due);
    }
    return at;
}

void IdentityRunner::end(RunnerContext& c) {
    for (Item& item : items_) {
        if (item.watch != 0) {
            c.watches.close(std::exchange(item.watch, 0));
        }
        item.due = Instant::max();
        item.token.clear();
    }
}

bool IdentityRunner::ready() const {
    return std::ranges::all_of(items_, [](const Item& item) {
        return !item.token.empty() && !item.writing;
    });
}

StringMap IdentityRunner::env() const {
    StringMap out;
    for (const Item& item : items_) {
        if (item.spec.env && !item.token.empty()) {
            out[is_default(item.spec) ? "NOMAD_TOKEN" : "NOMAD_TOKEN_" + item.spec.name] =
                item.token;
        }
    }
    return out;
}

Map<std::int64_t> IdentityRunner::ends() const {
    Map<std::int64_t> out;
    for (const Item& item : items_) {
        if (!item.expires_at.is_zero()) {
            out[item.spec.name] = item.expires_at.unix_ns;
        }
    }
    return out;
}

}  // namespace nl::client
