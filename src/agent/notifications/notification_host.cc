#include "agent/notifications/notification_host.h"

#include "api/verdicts/conditions.h"
#include "base/contain.h"
#include "io/clock.h"
#include "io/files.h"
#include "io/log.h"
#include "state/queries/items.h"
#include "telemetry/registry.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <algorithm>
#include <mutex>
#include <utility>

namespace nl::agent {
namespace {

using server::DeliveryResult;

/// The retry delay for reading or storing the record.
constexpr Duration kRecordRetry = seconds(1);
/// With very many jobs, the conditions are read less often, to use at most this share of a core.
constexpr std::int64_t kWatchTimeDivisor = 10;
/// A receiver that fails for a shorter time gets its messages with the first retries.
constexpr Duration kReceiverFailsAfter = seconds(30);

struct SavedConditions {
    StringMap items;
    NL_FIELDS(SavedConditions, (1, items))
};

bool may_concern(const state::AllocChange& change, const state::Snapshot& snapshot) {
    if (change.rollout_failed) {
        return true;
    }
    if (model::is_terminal(change.after) && change.before != change.after) {
        const auto ended = snapshot.alloc(change.id);
        return ended && state::has_failed_its_work(*ended);
    }
    // A check that fails changes no status.
    const auto alloc = change.after == model::AllocClientStatus::Running ? snapshot.alloc(change.id)
                                                                         : std::nullopt;
    return alloc && !alloc->row().task_states.is_uneventful();
}

/// Filters out irrelevant batches, to avoid waking the loop.
bool may_concern(const ApplierHost::Batch& batch) {
    return batch.reset || std::ranges::any_of(*batch.effects, [&](const state::Effects& one) {
               return !one.nodes.empty() || !one.deployments.empty() ||
                      std::ranges::any_of(
                          one.allocs,
                          [&](const state::AllocChange& change) {
                              return may_concern(change, batch.snapshot);
                          }
                      ) ||
                      std::ranges::any_of(
                          one.evals,
                          [](const auto& eval) { return !eval->failed_tg_allocs.empty(); }
                      ) ||
                      std::ranges::any_of(one.changes, [](const state::Change& change) {
                          return change.table == state::TableId::Runs ||
                                 change.table == state::TableId::Deployments;
                      });
           });
}

std::vector<server::NotificationRules> rules_of(const std::vector<ReceiverSettings>& receivers) {
    std::vector<server::NotificationRules> out;
    for (const ReceiverSettings& one : receivers) {
        if (one.type != ReceiverSettings::Type::Heartbeat) {
            out.push_back(one.rules);
        }
    }
    return out;
}

std::string_view type_name(ReceiverSettings::Type type) {
    return type == ReceiverSettings::Type::Webhook     ? "webhook"
           : type == ReceiverSettings::Type::Mail      ? "mail"
           : type == ReceiverSettings::Type::Heartbeat ? "heartbeat"
                                                       : "command";
}

}  // namespace

NotificationHost::Receiver::Receiver(ReceiverSettings s)
    : settings(std::move(s)), sender({.name = "notify", .queue_max = 16}) {}

NotificationHost::NotificationHost(std::vector<ReceiverSettings> receivers, Parts parts)
    : parts_(std::move(parts)),
      plan_(rules_of(receivers)),
      own_plan_(rules_of(receivers)),
      loop_({.name = "notifications"}) {
    for (ReceiverSettings& one : receivers) {
        receivers_.push_back(std::make_unique<Receiver>(std::move(one)));
    }
}

void NotificationHost::start(const state::Snapshot& snapshot) {
    finder_.begin(snapshot);
    own_plan_.lead({}, Index{}, io::now(), io::wall_now());
    if (const auto json = io::read_file(parts_.own_conditions_file)) {
        saved_own_conditions_ =
            wire::from_json<SavedConditions>(*json).value_or(SavedConditions{}).items;
        own_conditions_.load(saved_own_conditions_, io::now());
    }
    loop_.start();
    for (const auto& receiver : receivers_) {
        receiver->sender.start();
    }
    loop_.run_at(io::now() + server::ConditionWatch::kInterval, [this] { watch_conditions(); });
}

void NotificationHost::stop() {
    stopping_ = true;
    for (const auto& receiver : receivers_) {
        receiver->sender.stop();
    }
    loop_.stop();
}

void NotificationHost::applied(const std::shared_ptr<const ApplierHost::Batch>& batch) {
    if (!may_concern(*batch)) {
        return;
    }
    loop_.must_post([this, batch] {
        if (batch->reset) {
            finder_.begin(batch->snapshot);
            return;
        }
        for (server::Notice& notice : finder_.find(*batch->effects, batch->snapshot)) {
            plan_.add(std::move(notice), io::now(), io::wall_now());
        }
        act();
    });
}

void NotificationHost::lead(const state::Snapshot& snapshot) {
    loop_.must_post([this, snapshot] {
        leads_from_ = snapshot;
        try_to_lead();
    });
}

void NotificationHost::retire() {
    loop_.must_post([this] {
        leads_from_ = {};
        plan_.retire();
        conditions_.reset();
    });
}

void NotificationHost::try_to_lead() {
    if (!leads_from_) {
        return;
    }
    const auto items = parts_.read_record(leads_from_);
    if (!items) {
        // A new leader may have to wait for the key.
        io::log_debug(
            "notify", "cannot read the record of sent notifications yet: {}", items.error().message
        );
        loop_.run_at(io::now() + kRecordRetry, [this] { try_to_lead(); });
        return;
    }
    const state::Snapshot snapshot = std::exchange(leads_from_, {});
    plan_.lead(server::SentRecord::parse(*items), snapshot.index(), io::now(), io::wall_now());
    conditions_.emplace().load(*items, io::now());
    act();
}

void NotificationHost::report_failing_receivers() {
    std::vector<server::Condition> failing;
    for (const auto& receiver : receivers_) {
        const bool has_lasted = io::wall_now() >= receiver->problem_since + kReceiverFailsAfter;
        if (!conditions_ || receiver->problem.empty() || !has_lasted) {
            continue;
        }
        // The error is left out, because more users may read conditions than the receivers.
        const std::string title = fmt::format("receiver \"{}\"", receiver->settings.rules.receiver);
        failing.push_back(server::make_condition(
            server::ConditionKind::ReceiverFails,
            {.id = "notify/" + receiver->settings.rules.receiver,
             .name = "notifications",
             .title = title,
             .reason = "the leader cannot deliver messages to " + title,
             .help = "Repair the receiver or its notify block. To see the error, or to clear this "
                     "status afterwards: nomad-lite operator notify test",
             .since = receiver->problem_since}
        ));
    }
    parts_.report(std::move(failing));
}

void NotificationHost::watch_conditions() {
    report_failing_receivers();
    const Instant begun = io::now();
    static_cast<void>(contain("notifications", [&] {
        const api::Context context = parts_.context();
        if (!context.state) {
            return false;
        }
        const auto own = api::own_conditions(context);
        for (server::Notice& notice : own_conditions_.check(own, context.now, context.wall)) {
            own_plan_.add(std::move(notice), context.now, context.wall);
        }
        save_own_conditions();
        if (!conditions_) {
            return false;
        }
        if (own.empty()) {
            send_heartbeats();
        }
        auto open = api::open_conditions(context);
        std::erase_if(open, api::is_own_condition);
        for (server::Notice& notice : conditions_->check(open, context.now, context.wall)) {
            plan_.add(std::move(notice), context.now, context.wall);
        }
        return true;
    }));
    act();
    const Duration pause =
        std::max(server::ConditionWatch::kInterval, (io::now() - begun) * kWatchTimeDivisor);
    loop_.run_at(io::now() + pause, [this] { watch_conditions(); });
}

void NotificationHost::save_own_conditions() {
    SavedConditions open;
    own_conditions_.save(open.items);
    // A full disk is one of these conditions, so a failure is expected. The next round tries again.
    if (open.items != saved_own_conditions_ && !parts_.own_conditions_file.empty() &&
        io::write_file_atomic(parts_.own_conditions_file, wire::to_json(open))) {
        saved_own_conditions_ = std::move(open.items);
    }
}

void NotificationHost::send_heartbeats() {
    for (const auto& receiver : receivers_) {
        if (receiver->settings.type != ReceiverSettings::Type::Heartbeat ||
            io::now() < receiver->heartbeat_due) {
            continue;
        }
        const Instant next = io::now() + receiver->settings.interval;
        receiver->heartbeat_due = Instant::max();
        auto message = server::example_notification(server::NoticeKind::Test, io::wall_now());
        message.receiver = receiver->settings.rules.receiver;
        send(*receiver, message, [this, &to = *receiver, message, next](const Delivery& delivery) {
            to.heartbeat_due = next;
            ended(own_plan_, to, message, delivery);
        });
    }
}

void NotificationHost::send_due(server::NotificationPlan& plan) {
    for (const server::Notification& message : plan.take_due(io::now())) {
        Receiver& to = **std::ranges::find(receivers_, message.receiver, [](const auto& one) {
            return one->settings.rules.receiver;
        });
        send(to, message, [this, &plan, &to, message](const Delivery& delivery) {
            ended(plan, to, message, delivery);
            act();
        });
    }
}

void NotificationHost::act() {
    send_due(plan_);
    send_due(own_plan_);
    if (auto record = plan_.take_record()) {
        StringMap items = record->items();
        if (conditions_) {
            conditions_->save(items);
        }
        parts_.store_sent_record(std::move(items), [this](bool is_kept) {
            if (!is_kept) {
                loop_.must_post([this] {
                    loop_.run_at(io::now() + kRecordRetry, [this] {
                        plan_.record_lost();
                        act();
                    });
                });
            }
        });
    }
    arm(std::min(plan_.next_deadline(), own_plan_.next_deadline()));
}

void NotificationHost::arm(Instant due) {
    if (due == armed_) {
        return;
    }
    loop_.cancel(timer_);
    armed_ = due;
    if (due != Instant::max()) {
        timer_ = loop_.run_at(due, [this] {
            armed_ = Instant::max();
            act();
        });
    }
}

void NotificationHost::send(
    Receiver& receiver, server::Notification message, std::function<void(const Delivery&)> done
) {
    receiver.sender.must_post(
        [this, &receiver, message = std::move(message), done = std::move(done)] {
            Delivery delivery =
                deliver(receiver.settings, message, parts_.region, parts_.read_variable, stopping_);
            loop_.must_post([done, delivery = std::move(delivery)] { done(delivery); });
        }
    );
}

void NotificationHost::ended(
    server::NotificationPlan& plan,
    Receiver& receiver,
    const server::Notification& message,
    const Delivery& delivery
) {
    static telemetry::Counter& sent = telemetry::registry().counter("nomad.notifications.sent");
    static telemetry::Counter& failed = telemetry::registry().counter("nomad.notifications.failed");
    const std::string& name = message.receiver;
    const std::uint64_t dropped = plan.waiting(name).dropped;
    plan.ended(name, delivery.end, io::now(), io::wall_now(), delivery.wait);
    if (delivery.end == DeliveryResult::Sent) {
        sent.add();
        ++receiver.sent;
        receiver.sent_at = io::wall_now();
        if (!std::exchange(receiver.problem, {}).empty()) {
            io::log_info("notify", "receiver \"{}\" is accepting notifications again", name);
        }
        io::log_debug("notify", "notified receiver \"{}\" of {}", name, to_string(message.kind));
        return;
    }
    failed.add();
    if (plan.waiting(name).dropped > dropped) {
        io::log_error(
            "notify",
            "gave up notifying receiver \"{}\" of {} ({} events): {}",
            name,
            to_string(message.kind),
            message.count,
            delivery.problem
        );
    } else if (delivery.problem != receiver.problem) {
        io::log_warn("notify", "failed to notify receiver \"{}\": {}", name, delivery.problem);
    }
    if (receiver.problem.empty()) {
        receiver.problem_since = io::wall_now();
    }
    receiver.problem = delivery.problem;
}

// ---- for operators

Value::Map NotificationHost::shown(const Receiver& receiver) const {
    const server::NotificationRules& rules = receiver.settings.rules;
    auto waiting = plan_.waiting(rules.receiver);
    waiting.messages += own_plan_.waiting(rules.receiver).messages;
    waiting.dropped += own_plan_.waiting(rules.receiver).dropped;
    Value::List kinds;
    for (const server::NoticeKind kind : rules.kinds) {
        kinds.emplace_back(std::string(to_string(kind)));
    }
    return {
        {"Name", rules.receiver},
        {"Type", std::string(type_name(receiver.settings.type))},
        {"Kinds", std::move(kinds)},
        {"Namespaces", Value::List(rules.namespaces.begin(), rules.namespaces.end())},
        {"Jobs", Value::List(rules.jobs.begin(), rules.jobs.end())},
        {"Sent", static_cast<std::int64_t>(receiver.sent)},
        {"LastSent", receiver.sent_at.is_zero() ? "" : to_rfc3339(receiver.sent_at)},
        {"Waiting", static_cast<std::int64_t>(waiting.messages)},
        {"Dropped", static_cast<std::int64_t>(waiting.dropped)},
        {"Problem", receiver.problem},
        {"ProblemSince", receiver.problem.empty() ? "" : to_rfc3339(receiver.problem_since)}
    };
}

void NotificationHost::ask(
    const api::AskNotifications& call, std::function<void(api::ServerAnswered)> done
) {
    loop_.must_post([this, call, done = std::move(done)] {
        if (call.test) {
            test(call.receiver, done);
            return;
        }
        Value::List out;
        for (const auto& receiver : receivers_) {
            out.emplace_back(shown(*receiver));
        }
        api::ServerAnswered response;
        response.text = wire::write_json(Value(std::move(out)));
        done(std::move(response));
    });
}

void NotificationHost::test(
    const std::string& name, std::function<void(api::ServerAnswered)> done
) {
    struct Tests {
        std::mutex mutex;
        std::size_t left{0};
        Value::List results;
    };
    std::vector<Receiver*> wanted;
    for (const auto& receiver : receivers_) {
        if (name.empty() || receiver->settings.rules.receiver == name) {
            wanted.push_back(receiver.get());
        }
    }
    if (wanted.empty()) {
        done(
            {.result = fail(
                 ErrorCode::NotFound, "the leader's configuration has no notify \"{}\" block", name
             )}
        );
        return;
    }
    const auto tests = std::make_shared<Tests>();
    tests->left = wanted.size();
    for (Receiver* receiver : wanted) {
        receiver->sender.must_post([this, receiver, tests, done] {
            const Delivery delivery = deliver(
                receiver->settings,
                server::example_notification(server::NoticeKind::Test, io::wall_now()),
                parts_.region,
                parts_.read_variable,
                stopping_
            );
            if (delivery.end == DeliveryResult::Sent) {
                loop_.must_post([receiver] { receiver->problem.clear(); });
            }
            const std::lock_guard lock(tests->mutex);
            tests->results.emplace_back(Value::Map{
                {"Name", receiver->settings.rules.receiver},
                {"Sent", delivery.end == DeliveryResult::Sent},
                {"Problem", delivery.problem}
            });
            if (--tests->left == 0) {
                api::ServerAnswered answer;
                answer.text = wire::write_json(Value(std::move(tests->results)));
                done(std::move(answer));
            }
        });
    }
}

}  // namespace nl::agent
