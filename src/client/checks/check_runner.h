#pragma once
// The checks of one allocation's services: when each is due, what the last answer was, when
// check_restart has had enough. A value machine; who probes is the agent (CheckWork, CheckDone).
// The states are Nomad's: pending, success, failure.

#include "base/time.h"
#include "client/checks/service_instances.h"
#include "client/lifecycle/task_failures.h"
#include "model/service_registration.h"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace nl::client {

/// One probe of a check, to be done now.
struct CheckWork {
    Uuid alloc;
    /// Names the probe: an answer for an older one says nothing.
    std::uint64_t probe{};
    CheckSpec spec;
};

struct CheckDone {
    Uuid alloc;
    std::string check_id;
    std::uint64_t probe{};
    bool success{};
    std::int64_t status_code{};
    std::string output;
    /// Of the allocation's tasks, where it did not succeed; added by the agent.
    std::string last_error{};
};

class CheckRunner {
public:
    /// The checks of one owner (a task, "" for the group): new ones begin, others stay, missing
    /// ones end. `at` is when their task or group came up: check_restart's grace begins.
    void set(const std::string& owner, std::vector<CheckSpec> checks, Instant now);
    void clear(const std::string& owner);
    void clear_all();
    /// Probes that are due.
    std::vector<CheckWork> take_due(const Uuid& alloc, Instant now);
    /// The task to restart and why, if this answer was one too many; task "" is every task.
    struct Restart {
        std::string task;
        std::string reason;
    };
    std::optional<Restart> done(const CheckDone& done, Instant now, WallTime wall);
    /// What the check is to be taken for once done() has had that answer; nothing if it had no use
    /// for it.
    std::optional<CheckFinding> finding(const CheckDone& done, Instant now) const;
    /// A task was started again: its grace begins anew.
    void task_restarted(const std::string& task, Instant now);
    Instant deadline() const;
    bool empty() const { return checks_.empty(); }
    /// Every check that decides (not readiness) succeeds now.
    bool all_pass() const;
    /// One that decides and does not succeed, with what it last said; "" if all_pass().
    std::string first_failing() const;
    /// Every check of that instance succeeds now.
    bool passes(const std::string& service_id) const;
    /// Returns the IDs of the checks that are pending or failing.
    std::vector<std::string> unhealthy_ids() const;
    /// Returns the IDs of the checks that count for deployments and pass.
    std::vector<std::string> passing_deployment_checks() const;
    std::uint64_t last_probe() const { return last_probe_; }
    /// Returns the name of one of these checks that has passed no probe later than `probe`.
    std::optional<std::string> not_passed_since(
        const std::vector<std::string>& ids, std::uint64_t probe
    ) const;
    std::vector<model::CheckQueryResult> results(bool with_history = false) const;

private:
    struct State {
        std::string owner;
        CheckSpec spec;
        Instant due;
        std::uint64_t probe{};
        bool running{};
        std::string status{"pending"};
        std::int64_t status_code{};
        std::string output;
        WallTime at;
        std::int64_t failures{};
        Instant grace_until;
        /// Results in a row that say otherwise than `status`.
        std::int64_t against{};
        /// The last result was a warning.
        bool warns{};
        Instant began;
        /// Probes after which its status was success.
        std::uint64_t passed{};
        /// The last probe whose own result a deployment would accept.
        std::uint64_t last_good_probe{};
        /// Whether each of the last probes succeeded, oldest first.
        std::vector<bool> history;

        bool holds_up_update() const {
            return !spec.readiness && status != "success" &&
                   !(warns && spec.update_ignores_warnings);
        }
    };
    std::map<std::string, State> checks_;
    std::uint64_t last_probe_ = 0;
};

}  // namespace nl::client
