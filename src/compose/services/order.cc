#include "compose/services/order.h"

#include "compose/hcl_text.h"
#include "compose/value_parsers.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>

namespace nl::compose {
namespace {

struct Wait {
    std::size_t step{};
    /// The Compose condition: service_started, service_healthy or service_completed_successfully.
    std::string condition;
    const Node* node{};
};

std::int64_t replicas_of(const Node& service) {
    const Node* deploy = service.find("deploy");
    const std::string text = deploy != nullptr && deploy->find("replicas") != nullptr
                                 ? deploy->text_at("replicas")
                                 : service.text_at("scale");
    return read_number(text).value_or(1);
}

/// Returns the service's restart policy; empty if it has none.
std::string restart_of(const Node& service) {
    const Node* deploy = service.find("deploy");
    const Node* policy = deploy == nullptr ? nullptr : deploy->find("restart_policy");
    if (policy == nullptr) {
        return service.text_at("restart");
    }
    const std::string condition = policy->text_at("condition");
    return condition.empty() ? "any" : condition;
}

template <std::size_t N>
bool is_one_of(std::string_view word, const std::array<std::string_view, N>& words) {
    return std::ranges::find(words, word) != words.end();
}

constexpr std::array<std::string_view, 3> kAlways{"always", "unless-stopped", "any"};
constexpr std::array<std::string_view, 3> kNever{"no", "false", "none"};

class Order {
public:
    Order(Draft& draft, const std::set<std::string, std::less<>>& once)
        : draft_(draft), once_(once) {}

    Result<std::vector<Step>> make(const std::vector<std::string>& profiles) {
        choose(profiles);
        for (std::size_t i = 0; i < steps_.size(); ++i) {
            NL_TRY_VOID(find_waits(i));
        }
        NL_TRY_VOID(refuse_circles());
        bool serves = false;
        for (std::size_t i = 0; i < steps_.size(); ++i) {
            steps_[i].ends = shows_its_end(i);
            const std::string restart = restart_of(*steps_[i].service);
            steps_[i].restarts = is_one_of(restart, kAlways);
            const bool is_task = is_one_of(restart, kNever) && !is_served(i);
            // With -spread, a service group restarts its task after any exit. Otherwise such a
            // container may also be a worker that never ends, which an update has to replace.
            steps_[i].ends = steps_[i].ends || (draft_.is_swarm && is_task);
            serves = serves || !(steps_[i].ends || is_task);
        }
        if (!serves) {
            std::ranges::for_each(steps_, [](Step& step) { step.ends = true; });
        }
        assign_lifecycle_hooks();
        for (std::size_t i = 0; i < steps_.size(); ++i) {
            steps_[i].runs_once = runs_once(i);
            steps_[i].after = after(i);
        }
        return std::move(steps_);
    }

private:
    void choose(const std::vector<std::string>& profiles) {
        constexpr std::int64_t kReplicasMax = 1000;
        for (const Node& service : draft_.project.root.find("services")->items) {
            const Node* own = service.find("profiles");
            const bool is_on = own == nullptr || own->items.empty() ||
                               std::ranges::any_of(own->items, [&](const Node& one) {
                                   return std::ranges::find(profiles, one.text) != profiles.end() ||
                                          std::ranges::find(profiles, "*") != profiles.end();
                               });
            std::int64_t replicas = replicas_of(service);
            if (!is_on || replicas < 1) {
                left_out_.emplace(service.name, is_on ? "" : own->items.front().text);
                draft_.note(
                    service,
                    "{} is skipped: {}",
                    service.name,
                    is_on ? "it has no replicas"
                          : fmt::format(
                                "it belongs to the profile {}; add -profile {} to include it",
                                own->items.front().text,
                                own->items.front().text
                            )
                );
                continue;
            }
            if (replicas > kReplicasMax) {
                draft_.note(
                    service,
                    "{} is limited to {} replicas instead of {}",
                    service.name,
                    kReplicasMax,
                    replicas
                );
                replicas = kReplicasMax;
            }
            by_name_.emplace(service.name, steps_.size());
            steps_.push_back({.service = &service, .replicas = replicas});
        }
        waits_.resize(steps_.size());
        awaited_.resize(steps_.size());
    }

    Result<void> add_wait(
        std::size_t from, const std::string& name, std::string condition, const Node& node
    ) {
        const auto found = by_name_.find(name);
        if (found == by_name_.end()) {
            const auto out = left_out_.find(name);
            if (is_optional(node)) {
                return {};
            }
            return draft_.input_error(
                node,
                "{} needs {}, {}",
                steps_[from].service->name,
                name,
                out == left_out_.end() ? "but there is no such service"
                : out->second.empty()  ? "which has no replicas"
                                       : "which belongs to the profile " + out->second +
                                            "; add -profile " + out->second
            );
        }
        // The waits of one step are added together, so a repeated one is the latest.
        std::vector<Wait>& awaited = awaited_[found->second];
        const bool known = !awaited.empty() && awaited.back().step == from;
        if (!known && found->second != from) {
            awaited.push_back({from, condition, &node});
            waits_[from].push_back({found->second, std::move(condition), &node});
        }
        return {};
    }

    static bool is_optional(const Node& node) {
        const Node* required = node.find("required");
        return required != nullptr && !is_true(required);
    }

    Result<void> find_waits(std::size_t from) {
        const Node& service = *steps_[from].service;
        if (const Node* depends = service.find("depends_on")) {
            for (const Node& one : depends->items) {
                NL_TRY_VOID(add_wait(from, one.name, one.text_at("condition"), one));
            }
        }
        for (const char* key : {"links", "volumes_from"}) {
            if (const Node* list = service.find(key)) {
                for (const Node& one : list->items) {
                    const std::string name = one.text.substr(0, one.text.find(':'));
                    if (name != "container") {
                        NL_TRY_VOID(add_wait(from, name, "", one));
                    }
                }
            }
        }
        // A shared namespace exists only while the service that owns it is running.
        for (const char* key : {"network_mode", "ipc", "pid"}) {
            const std::string other = other_service(draft_.project, service.text_at(key));
            if (!other.empty()) {
                NL_TRY_VOID(add_wait(from, other, "", *service.find(key)));
            }
        }
        return {};
    }

    Result<void> refuse_circles() const {
        enum class Mark : unsigned char { New, Open, Done };
        std::vector<Mark> marks(steps_.size(), Mark::New);
        for (std::size_t root = 0; root < steps_.size(); ++root) {
            std::vector<std::pair<std::size_t, std::size_t>> path;
            if (marks[root] == Mark::New) {
                path.emplace_back(root, 0);
                marks[root] = Mark::Open;
            }
            while (!path.empty()) {
                auto& [step, next] = path.back();
                if (next == waits_[step].size()) {
                    marks[step] = Mark::Done;
                    path.pop_back();
                    continue;
                }
                const Wait& wait = waits_[step][next++];
                if (marks[wait.step] == Mark::Open) {
                    return draft_.input_error(
                        *wait.node,
                        "dependency cycle: {} and {} depend on each other",
                        steps_[step].service->name,
                        steps_[wait.step].service->name
                    );
                }
                if (marks[wait.step] == Mark::New) {
                    marks[wait.step] = Mark::Open;
                    path.emplace_back(wait.step, 0);
                }
            }
        }
        return {};
    }

    bool shows_its_end(std::size_t step) const {
        const Node& service = *steps_[step].service;
        const Node* deploy = service.find("deploy");
        const std::string mode = deploy == nullptr ? "" : deploy->text_at("mode");
        return once_.contains(service.name) || mode.ends_with("-job") ||
               std::ranges::any_of(awaited_[step], [](const Wait& wait) {
                   return wait.condition == "service_completed_successfully";
               });
    }

    bool runs_once(std::size_t step) const {
        const std::string restart = restart_of(*steps_[step].service);
        const auto is_ready = [&](const Wait& wait) {
            const Step& other = steps_[wait.step];
            return other.ends ||
                   (wait.condition == "service_healthy" && has_healthcheck(*other.service));
        };
        // In one group, a final failure stops the other services too. The next attempt would again
        // start before a database that it does not await.
        const bool may_fail = draft_.spread || (steps_[step].hook != "poststart" &&
                                                std::ranges::all_of(waits_[step], is_ready));
        return steps_[step].ends && may_fail && (restart.empty() || is_one_of(restart, kNever));
    }

    /// Returns true if the service has clients, either external or in another container.
    bool is_served(std::size_t step) const {
        const Node& service = *steps_[step].service;
        return service.find("ports") != nullptr || has_healthcheck(service) ||
               !awaited_[step].empty();
    }

    /// Assigns lifecycle hooks. Main tasks start after the prestart tasks finish, and dependencies
    /// of those run as sidecars.
    void assign_lifecycle_hooks() {
        if (std::ranges::all_of(steps_, &Step::ends)) {
            return;
        }
        std::vector<std::size_t> open;
        const auto put_before = [&](std::size_t step) {
            if (steps_[step].hook != "prestart") {
                steps_[step].hook = "prestart";
                steps_[step].sidecar = !steps_[step].ends;
                open.push_back(step);
            }
        };
        for (std::size_t i = 0; i < steps_.size(); ++i) {
            for (const Wait& wait : waits_[i]) {
                if (!steps_[i].ends && steps_[wait.step].ends) {
                    put_before(wait.step);
                }
            }
        }
        while (!open.empty()) {
            const std::size_t step = open.back();
            open.pop_back();
            for (const Wait& wait : waits_[step]) {
                put_before(wait.step);
            }
        }
        for (Step& step : steps_) {
            step.hook = step.ends && step.hook.empty() ? "poststart" : step.hook;
        }
    }

    std::string after(std::size_t from) {
        std::vector<std::string> names;
        std::vector<std::string> conditions;
        bool usual = true;
        for (const Wait& wait : waits_[from]) {
            const Step& other = steps_[wait.step];
            const bool needs_health = wait.condition == "service_healthy";
            if (needs_health && !other.ends && !has_healthcheck(*other.service)) {
                draft_.note(
                    *wait.node,
                    "{} has no healthcheck in the compose files, so {} starts as soon as it is "
                    "running",
                    other.service->name,
                    steps_[from].service->name
                );
            }
            // A task without a check is healthy once it is running.
            const bool only_started =
                !needs_health && !other.ends && has_healthcheck(*other.service);
            usual = usual && !only_started;
            names.push_back(
                draft_.spread ? other.service->name : task_of(draft_.project, other.service->name)
            );
            conditions.emplace_back(
                only_started ? "started"
                : other.ends ? "succeeded"
                             : "healthy"
            );
        }
        if (names.empty() || usual) {
            return names.empty() ? "" : hcl_list(names);
        }
        std::string out;
        for (std::size_t i = 0; i < names.size(); ++i) {
            out += fmt::format(
                "{}{} = \"{}\"", out.empty() ? "{ " : ", ", hcl_key(names[i]), conditions[i]
            );
        }
        return out + " }";
    }

    Draft& draft_;
    const std::set<std::string, std::less<>>& once_;
    std::vector<Step> steps_;
    /// The dependencies of each step.
    std::vector<std::vector<Wait>> waits_;
    /// The same in reverse: for each step, the steps that wait for it.
    std::vector<std::vector<Wait>> awaited_;
    std::map<std::string, std::size_t, std::less<>> by_name_;
    /// Maps each skipped service to its profile.
    std::map<std::string, std::string, std::less<>> left_out_;
};

}  // namespace

bool has_healthcheck(const Node& service) {
    const Node* check = service.find("healthcheck");
    const Node* test = check == nullptr ? nullptr : check->find("test");
    if (test == nullptr || is_true(check->find("disable"))) {
        return false;
    }
    return test->kind == Node::Kind::List
               ? !test->items.empty() && test->items.front().text != "NONE"
               : !test->text.empty();
}

std::string other_service(const Project& project, std::string_view mode) {
    return project.services.referred_by(mode);
}

std::string task_of(const Project& project, const std::string& service) {
    const Node* node = project.services.find(service);
    return node != nullptr && replicas_of(*node) > 1 ? service + "-1" : service;
}

Result<std::vector<Step>> order_services(
    Draft& draft,
    const std::vector<std::string>& profiles,
    const std::set<std::string, std::less<>>& once
) {
    return Order(draft, once).make(profiles);
}

}  // namespace nl::compose
