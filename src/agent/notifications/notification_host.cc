#include "agent/notifications/notification_host.h"

#include "base/contain.h"
#include "io/clock.h"
#include "io/log.h"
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

bool may_concern(const state::AllocChange& change, const state::Snapshot& snapshot) {
    if (change.rollout_failed ||
        (change.after == model::AllocClientStatus::Failed && change.before != change.after)) {
        return true;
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
        out.push_back(one.rules);
    }
    return out;
}

std::string_view type_name(ReceiverSettings::Type type) {
    return type == ReceiverSettings::Type::Webhook ? "webhook"
           : type == ReceiverSettings::Type::Mail  ? "mail"
                                                   : "command";
}

}  // namespace

NotificationHost::Receiver::Receiver(ReceiverSettings s)
    : settings(std::move(s)), sender({.name = "notify", .queue_max = 16}) {}

NotificationHost::NotificationHost(std::vector<ReceiverSettings> receivers, Parts parts)
    : parts_(std::move(parts)), plan_(rules_of(receivers)), loop_({.name = "notifications"}) {
    for (ReceiverSettings& one : receivers) {
        receivers_.push_back(std::make_unique<Receiver>(std::move(one)));
    }
}

void NotificationHost::start(const state::Snapshot& snapshot) {
    finder_.begin(snapshot);
    loop_.start();
    for (const auto& receiver : receivers_) {
        receiver->sender.start();
    }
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
        loop_.cancel(std::exchange(outage_timer_, 0));
        outages_ = {};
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
    outages_.load(*items, io::now());
    add_certificates(certificates_);
    add_certificates(std::exchange(published_certificates_, {}));
    watch_outages();
}

void NotificationHost::watch_outages() {
    const std::string record =
        parts_.read_variable(fmt::format("{}#json", server::kOperationsPath)).value_or("{}");
    const auto operations =
        wire::from_json<server::OperationList>(record).value_or(server::OperationList{});
    auto notices = contain("notifications", [&] {
        return outages_.check(parts_.latest_state(), operations, io::now(), io::wall_now());
    });
    for (server::Notice& notice : std::move(notices).value_or(std::vector<server::Notice>())) {
        plan_.add(std::move(notice), io::now(), io::wall_now());
    }
    act();
    loop_.cancel(outage_timer_);
    outage_timer_ =
        loop_.run_at(io::now() + server::OutageWatch::kInterval, [this] { watch_outages(); });
}

void NotificationHost::set_certificates(std::vector<std::string> problems) {
    loop_.must_post([this, problems = std::move(problems)]() mutable {
        certificates_ = std::move(problems);
        add_certificates(certificates_);
        act();
    });
}

void NotificationHost::add_published_certificate(std::string problem) {
    loop_.must_post([this, problem = std::move(problem)]() mutable {
        published_certificates_.push_back(std::move(problem));
        if (!leads_from_) {
            add_certificates(std::exchange(published_certificates_, {}));
            act();
        }
    });
}

// Receivers that select the failures of volume backups ("backup.*") also get this one.
void NotificationHost::add_backup_failure(std::string problem) {
    loop_.must_post([this, problem = std::move(problem)] {
        plan_.add(
            {.kind = server::NoticeKind::JobFailed,
             .namespace_ = "default",
             .job_id = "backup.cluster",
             .object = {},
             .text = problem,
             .index = {},
             .time = io::wall_now()},
            io::now(),
            io::wall_now()
        );
        act();
    });
}

void NotificationHost::add_certificates(const std::vector<std::string>& problems) {
    for (const std::string& problem : problems) {
        plan_.add(
            {.kind = server::NoticeKind::CertificateExpires,
             .namespace_ = {},
             .job_id = {},
             .object = problem,
             .text = problem,
             .index = {},
             .time = io::wall_now()},
            io::now(),
            io::wall_now()
        );
    }
}

void NotificationHost::act() {
    for (server::Notification& message : plan_.take_due(io::now())) {
        const auto receiver = std::ranges::find(receivers_, message.receiver, [](const auto& one) {
            return one->settings.rules.receiver;
        });
        send(**receiver, std::move(message));
    }
    if (auto record = plan_.take_record()) {
        StringMap items = record->items();
        outages_.save(items);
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
    arm(plan_.next_deadline());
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

void NotificationHost::send(Receiver& receiver, server::Notification message) {
    receiver.sender.must_post([this, &receiver, message = std::move(message)] {
        Delivery delivery =
            deliver(receiver.settings, message, parts_.region, parts_.read_variable, stopping_);
        loop_.must_post([this, &receiver, message, delivery = std::move(delivery)] {
            ended(receiver, message, delivery);
            act();
        });
    });
}

void NotificationHost::ended(
    Receiver& receiver, const server::Notification& message, const Delivery& delivery
) {
    static telemetry::Counter& sent = telemetry::registry().counter("nomad.notifications.sent");
    static telemetry::Counter& failed = telemetry::registry().counter("nomad.notifications.failed");
    const std::string& name = message.receiver;
    const std::uint64_t dropped = plan_.waiting(name).dropped;
    plan_.ended(name, delivery.end, io::now(), io::wall_now(), delivery.wait);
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
    if (plan_.waiting(name).dropped > dropped) {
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
    const auto waiting = plan_.waiting(rules.receiver);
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
