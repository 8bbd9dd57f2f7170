#include "client/checks/check_runner.h"

#include <algorithm>
#include <set>
#include <utility>

namespace nl::client {
namespace {

constexpr std::size_t kProbesKept = 30;
/// How long a check that has never passed may fail before that is trouble: one that gets an answer,
/// and one that finds nobody listening yet.
constexpr Duration kAnsweredGrace = seconds(3);
constexpr Duration kUnansweredGrace = seconds(30);

/// What a check said, for a sentence: pages of HTML and the like are cut short.
std::string in_short(const std::string& output) {
    constexpr std::size_t kLongest = 200;
    std::string out;
    for (const char c : output) {
        const bool is_space = static_cast<unsigned char>(c) <= ' ';
        if (!is_space) {
            out += c;
        } else if (!out.empty() && out.back() != ' ') {
            out += ' ';
        }
    }
    while (out.ends_with(' ')) {
        out.pop_back();
    }
    if (out.size() > kLongest) {
        std::size_t end = kLongest;
        // Not in the middle of a character.
        while (end > 0 && (static_cast<unsigned char>(out[end]) & 0xC0U) == 0x80U) {
            --end;
        }
        out.resize(end);
        out += "...";
    }
    return out;
}

/// Source: Consul's documentation of HTTP and script checks.
bool is_warning(const CheckSpec& spec, const CheckDone& done) {
    constexpr std::int64_t kTooManyRequests = 429;
    return !done.success && ((spec.type == "http" && done.status_code == kTooManyRequests) ||
                             (spec.type == "script" && done.status_code == 1));
}

}  // namespace

void CheckRunner::set(const std::string& owner, std::vector<CheckSpec> checks, Instant now) {
    std::set<std::string> kept;
    for (CheckSpec& spec : checks) {
        kept.insert(spec.id);
        const auto at = checks_.find(spec.id);
        if (at != checks_.end() && at->second.spec == spec) {
            continue;
        }
        State state;
        state.began = now;
        if (at != checks_.end()) {
            // The same check, asked in another way: its last answer stands until the next one.
            state = std::move(at->second);
            state.running = false;
        } else if (spec.initial_status == "passing") {
            state.status = "success";
        } else if (spec.initial_status == "critical" || spec.initial_status == "warning") {
            state.status = "failure";
        }
        state.owner = owner;
        state.due = now;
        state.grace_until = now + spec.restart_grace;
        const std::string id = spec.id;
        state.spec = std::move(spec);
        checks_.insert_or_assign(id, std::move(state));
    }
    std::erase_if(checks_, [&](const auto& entry) {
        return entry.second.owner == owner && !kept.contains(entry.first);
    });
}

void CheckRunner::clear(const std::string& owner) {
    std::erase_if(checks_, [&](const auto& entry) { return entry.second.owner == owner; });
}

void CheckRunner::clear_all() {
    checks_.clear();
}

std::vector<CheckWork> CheckRunner::take_due(const Uuid& alloc, Instant now) {
    std::vector<CheckWork> out;
    for (auto& [id, state] : checks_) {
        if (state.running || state.due > now) {
            continue;
        }
        state.running = true;
        state.probe = ++last_probe_;
        out.push_back({alloc, state.probe, state.spec});
    }
    return out;
}

std::optional<CheckRunner::Restart> CheckRunner::done(
    const CheckDone& done, Instant now, WallTime wall
) {
    const auto at = checks_.find(done.check_id);
    if (at == checks_.end() || at->second.probe != done.probe || !at->second.running) {
        return std::nullopt;
    }
    State& state = at->second;
    state.running = false;
    state.due = now + state.spec.interval;
    const std::string status = done.success ? "success" : "failure";
    const std::int64_t needed =
        done.success ? state.spec.success_before_passing : state.spec.failures_before_critical;
    // A pending check is not passing, so no threshold delays its first failure.
    const bool fails_from_start = state.status == "pending" && !done.success;
    if (fails_from_start || status == state.status || ++state.against >= needed) {
        state.status = status;
        state.against = 0;
    }
    state.warns = is_warning(state.spec, done);
    if (done.success || (state.warns && state.spec.update_ignores_warnings)) {
        state.last_good_probe = done.probe;
    }
    state.status_code = done.status_code;
    state.output = done.output;
    state.at = wall;
    state.passed += state.status == "success" ? 1U : 0U;
    if (state.history.size() == kProbesKept) {
        state.history.erase(state.history.begin());
    }
    state.history.push_back(done.success);
    if (done.success || state.status == "success" ||
        (state.warns && state.spec.restart_ignores_warnings)) {
        state.failures = 0;
        return std::nullopt;
    }
    if (state.spec.restart_limit <= 0 || now < state.grace_until) {
        return std::nullopt;
    }
    if (++state.failures < state.spec.restart_limit) {
        return std::nullopt;
    }
    state.failures = 0;
    return Restart{
        state.spec.restart_task, fmt::format("healthcheck: check \"{}\" unhealthy", state.spec.name)
    };
}

std::optional<CheckFinding> CheckRunner::finding(const CheckDone& done, Instant now) const {
    const auto at = checks_.find(done.check_id);
    if (at == checks_.end() || at->second.probe != done.probe) {
        return std::nullopt;
    }
    const State& state = at->second;
    CheckFinding out{.service = state.spec.service, .check = state.spec.name, .task = state.owner};
    out.passes = state.status == "success";
    out.passed_before = state.passed > (out.passes ? 1U : 0U);
    const Duration grace = done.status_code != 0 ? kAnsweredGrace : kUnansweredGrace;
    out.fails = !out.passes && !done.success && (out.passed_before || now >= state.began + grace);
    if (out.fails) {
        constexpr std::string_view kOwnWords = "nomad: ";
        const bool is_own = done.output.starts_with(kOwnWords);
        out.output = in_short(done.output.substr(is_own ? kOwnWords.size() : 0));
        // Of an error page its status says more than its markup.
        if (state.spec.type == "http" && done.status_code != 0) {
            const bool is_text = !is_own && !out.output.empty() && !out.output.starts_with('<');
            out.output = fmt::format(
                "HTTP {}{}{}", done.status_code, is_text ? " " : "", is_text ? out.output : ""
            );
        }
    }
    return out;
}

void CheckRunner::task_restarted(const std::string& task, Instant now) {
    for (auto& [id, state] : checks_) {
        if (state.spec.restart_task == task || state.spec.restart_task.empty()) {
            state.failures = 0;
            state.grace_until = now + state.spec.restart_grace;
        }
    }
}

Instant CheckRunner::deadline() const {
    Instant at = Instant::max();
    for (const auto& [id, state] : checks_) {
        if (!state.running) {
            at = std::min(at, state.due);
        }
    }
    return at;
}

bool CheckRunner::all_pass() const {
    return std::ranges::none_of(checks_, [](const auto& entry) {
        return entry.second.holds_up_update();
    });
}

std::string CheckRunner::first_failing() const {
    for (const auto& [id, state] : checks_) {
        if (state.holds_up_update()) {
            return fmt::format(
                "check \"{}\" of service \"{}\": {}",
                state.spec.name,
                state.spec.service,
                state.output.empty() ? state.status : in_short(state.output)
            );
        }
    }
    return "";
}

bool CheckRunner::passes(const std::string& service_id) const {
    return std::ranges::all_of(checks_, [&](const auto& entry) {
        return entry.second.spec.service_id != service_id || entry.second.status == "success";
    });
}

std::vector<std::string> CheckRunner::unhealthy_ids() const {
    std::vector<std::string> out;
    for (const auto& [id, state] : checks_) {
        if (state.status != "success") {
            out.push_back(id);
        }
    }
    return out;
}

std::vector<std::string> CheckRunner::passing_deployment_checks() const {
    std::vector<std::string> out;
    for (const auto& [id, state] : checks_) {
        if (!state.spec.readiness && !state.holds_up_update()) {
            out.push_back(id);
        }
    }
    return out;
}

std::optional<std::string> CheckRunner::not_passed_since(
    const std::vector<std::string>& ids, std::uint64_t probe
) const {
    for (const auto& [id, state] : checks_) {
        const bool has_passed = state.last_good_probe > probe && !state.holds_up_update();
        if (!has_passed && std::ranges::count(ids, id) > 0) {
            return state.spec.name;
        }
    }
    return std::nullopt;
}

std::vector<model::CheckQueryResult> CheckRunner::results(bool with_history) const {
    std::vector<model::CheckQueryResult> out;
    for (const auto& [id, state] : checks_) {
        model::CheckQueryResult result;
        result.id = id;
        result.mode = state.spec.readiness ? "readiness" : "healthiness";
        result.status = state.status;
        result.status_code = state.status_code;
        result.output = state.output.empty() && state.status == "pending" ? "nomad: waiting to run"
                                                                          : state.output;
        result.timestamp = state.at.unix_ns / 1'000'000'000;
        result.group = state.spec.group;
        result.task = state.spec.task;
        result.service = state.spec.service;
        result.check = state.spec.name;
        for (std::size_t i = 0; with_history && i < state.history.size(); ++i) {
            result.history.emplace_back(state.history[i] ? "success" : "failure");
        }
        out.push_back(std::move(result));
    }
    return out;
}

}  // namespace nl::client
