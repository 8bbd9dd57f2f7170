#include "agent/certificates/certificate_host.h"

#include "acme/orders.h"
#include "acme/status.h"
#include "agent/certificates/acme_state_reader.h"
#include "agent/notifications/delivery.h"
#include "agent/state_access/internal_variables.h"
#include "io/acme/calls.h"
#include "io/acme/keys.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/log.h"
#include "io/loop.h"
#include "wire/value_json.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <thread>
#include <utility>

namespace nl::agent {
namespace {

/// Debounces state changes, because each one requires reading all services.
constexpr Duration kChangeDebounce = milliseconds(200);
constexpr Duration kAcmeStateRetry = seconds(1);
/// A new leader may have to wait for the key, so this many failures are not logged.
constexpr int kQuietAcmeStateTries = 30;
constexpr Duration kDnsCommandTimeout = minutes(5);
/// Renewals that operators wait for.
constexpr std::size_t kWaitingRenewalsMax = 1024;

acme::CallEnd run_dns_command(std::vector<std::string> argv, const std::atomic<bool>& stopping) {
    if (!argv.front().contains('/')) {
        argv.insert(argv.begin(), "/usr/bin/env");
    }
    // Programs of DNS providers keep their credentials there.
    const char* home = std::getenv("HOME");
    const StringMap environment = home == nullptr ? StringMap{} : StringMap{{"HOME", home}};
    const Delivery ran = run_program(argv, environment, "", kDnsCommandTimeout, stopping);
    if (ran.end != server::DeliveryResult::Sent) {
        return {.result = fail(ErrorCode::Unavailable, "{}", ran.problem)};
    }
    return {};
}

acme::CallEnd execute_acme_call(const acme::Call& call, const std::atomic<bool>& stopping) {
    if (const auto* request = std::get_if<acme::Request>(&call.what)) {
        return io::call_acme_server(*request, stopping);
    }
    if (const auto* name = std::get_if<acme::NameCheck>(&call.what)) {
        return io::check_name(*name, stopping);
    }
    if (const auto* record = std::get_if<acme::RecordCheck>(&call.what)) {
        return io::check_record(*record, stopping);
    }
    return run_dns_command(std::get<acme::Command>(call.what).words, stopping);
}

std::vector<server::Condition> overdue_certificates(const acme::AcmeState& state, WallTime now) {
    std::vector<server::Condition> out;
    for (const auto& [name, record] : state.records()) {
        if (const std::string warning = acme::expiry_warning(state, name, now); !warning.empty()) {
            out.push_back(server::make_condition(
                server::ConditionKind::CertificateExpires,
                {.id = name,
                 .title = "the certificate for " + name,
                 .reason = warning,
                 .help =
                     "Remove the cause. The renewal is then retried by itself. More: nomad-lite "
                     "operator publishing status"}
            ));
            out.back().notice.text = warning;
        }
    }
    return out;
}

bool has_publishing_settings(const state::Snapshot& snapshot) {
    return snapshot.variable(acme::kVariablesNamespace, acme::kSettingsPath) != nullptr;
}

}  // namespace

class CertificateHost::Work {
public:
    explicit Work(CertificateHost& host) : host_(host) { loop_.start(); }

    // The following methods are thread-safe.
    /// Schedules a state check within `gather`.
    void wake(Duration gather);
    void ask(const api::AskPublishing& call, Done done) {
        loop_.must_post([this, call, done = std::move(done)] { answer(call, done); });
    }
    void stop();

private:
    /// Per-term state. In-flight calls may keep it alive after the term ends.
    struct Term {
        Term(acme::Keys& keys, KeyringHost& keyring)
            : reader(keys, keyring), orders(reader.acme_state(), keys, Rng(io::random_seed())) {}

        AcmeStateReader reader;
        acme::Orders orders;
        std::atomic<bool> is_over{false};
        /// Call results buffered while the ACME state is incomplete.
        std::vector<std::pair<std::uint64_t, acme::CallEnd>> ends;
        int failed_reads{0};
    };

    void follow_term();
    void end_term();
    Result<void> look(bool with_services);
    void carry_out(acme::Effects effects);
    void begin_call(acme::Call call);
    void end_call(const std::shared_ptr<Term>& term, std::uint64_t id, acme::CallEnd end);
    void answer(const api::AskPublishing& call, const Done& done);
    api::ServerAnswered listed(const api::AskPublishing& call) const;
    void arm(Duration wait);

    CertificateHost& host_;
    io::AcmeKeys keys_;
    std::atomic<bool> is_woken_{false};

    // Accessed only on the loop.
    std::uint64_t generation_{0};
    /// Null while this server does not lead.
    std::shared_ptr<Term> term_;
    std::map<std::uint64_t, std::pair<api::AskPublishing, Done>> renewals_;
    std::map<std::uint64_t, std::thread> threads_;
    std::uint64_t last_number_{0};
    io::EventLoop::TimerId timer_{0};

    io::EventLoop loop_{{.name = "acme"}};
};

void CertificateHost::Work::wake(Duration gather) {
    if (gather == Duration{}) {
        loop_.must_post([this] { static_cast<void>(look(true)); });
    } else if (!is_woken_.exchange(true)) {
        loop_.run_at(io::now() + gather, [this] {
            is_woken_ = false;
            static_cast<void>(look(true));
        });
    }
}

void CertificateHost::Work::stop() {
    loop_.stop();
    end_term();
    for (auto& [number, thread] : std::exchange(threads_, {})) {
        thread.join();
    }
}

void CertificateHost::Work::end_term() {
    if (term_) {
        std::exchange(term_, nullptr)->is_over = true;
        host_.parts_.report({});
    }
    for (const auto& [ticket, waiting] : std::exchange(renewals_, {})) {
        waiting.second({.result = no_leader()});
    }
}

void CertificateHost::Work::follow_term() {
    const std::uint64_t generation = host_.generation_;
    if (std::exchange(generation_, generation) != generation) {
        end_term();
    }
    if (!term_ && host_.leads_) {
        term_ = std::make_shared<Term>(keys_, host_.parts_.keyring);
    }
}

Result<void> CertificateHost::Work::look(bool with_services) {
    const std::shared_ptr<Term> before = term_;
    follow_term();
    if (!term_) {
        return no_leader();
    }
    const state::Snapshot snapshot = host_.parts_.consensus.applier().snapshot();
    if (auto read = term_->reader.read(snapshot, with_services || term_ != before); !read) {
        if (++term_->failed_reads == kQuietAcmeStateTries) {
            io::log_error("certificates", "cannot order certificates: {}", read.error().message);
        }
        arm(kAcmeStateRetry);
        return read;
    }
    term_->failed_reads = 0;
    for (const auto& [id, end] : std::exchange(term_->ends, {})) {
        term_->orders.ended(id, end, io::wall_now());
    }
    carry_out(term_->orders.advance(io::wall_now()));
    host_.parts_.report(overdue_certificates(term_->reader.acme_state(), io::wall_now()));
    return {};
}

void CertificateHost::Work::arm(Duration wait) {
    loop_.cancel(timer_);
    timer_ = loop_.run_at(io::now() + wait, [this] { static_cast<void>(look(false)); });
}

void CertificateHost::Work::carry_out(acme::Effects effects) {
    for (const acme::LogLine& line : effects.lines) {
        if (line.is_warning) {
            io::log_warn("certificates", "{}", line.text);
        } else {
            io::log_info("certificates", "{}", line.text);
        }
    }
    for (acme::Call& call : effects.calls) {
        begin_call(std::move(call));
    }
    for (acme::Reply& reply : effects.replies) {
        const auto [call, done] = std::move(renewals_.extract(reply.ticket).mapped());
        done(reply.result ? listed(call) : api::ServerAnswered{.result = std::move(reply.result)});
    }
    if (!effects.wake.is_zero()) {
        arm(effects.wake - io::wall_now());
    }
}

void CertificateHost::Work::begin_call(acme::Call call) {
    const std::uint64_t id = call.id;
    if (auto* write = std::get_if<acme::Write>(&call.what)) {
        ApplierHost& applier = host_.parts_.consensus.applier();
        const auto written = [this, term = term_, id, &applier](const Result<Outcome>& outcome) {
            const auto tell = [this, term, id, result = result_of(outcome)] {
                loop_.must_post([this, term, id, result] { end_call(term, id, {.result = result}); }
                );
            };
            if (outcome) {
                applier.when_state_reaches(outcome->index, tell);
            } else {
                tell();
            }
        };
        write_internal_variable(
            host_.parts_.consensus,
            host_.parts_.keyring,
            {std::move(write->path), std::move(write->items), write->replaces},
            written
        );
        return;
    }
    const std::uint64_t number = ++last_number_;
    threads_.emplace(number, [this, term = term_, number, id, call = std::move(call)] {
        loop_.must_post([this, term, number, id, end = execute_acme_call(call, term->is_over)] {
            threads_.extract(number).mapped().join();
            end_call(term, id, end);
        });
    });
}

void CertificateHost::Work::end_call(
    const std::shared_ptr<Term>& term, std::uint64_t id, acme::CallEnd end
) {
    if (term == term_) {
        term->ends.emplace_back(id, std::move(end));
        static_cast<void>(look(false));
    }
}

api::ServerAnswered CertificateHost::Work::listed(const api::AskPublishing& call) const {
    api::ServerAnswered out;
    out.text = wire::write_json(
        acme::status_list(term_->reader.acme_state(), call.namespace_, call.name, io::wall_now())
    );
    return out;
}

void CertificateHost::Work::answer(const api::AskPublishing& call, const Done& done) {
    if (auto looked = look(true); !looked) {
        done({.result = std::move(looked)});
    } else if (call.op == api::AskPublishing::Op::List) {
        done(listed(call));
    } else if (renewals_.size() >= kWaitingRenewalsMax) {
        done(
            {.result = fail(
                 ErrorCode::ResourceExhausted,
                 "too many pending certificate renewals (limit {})",
                 kWaitingRenewalsMax
             )}
        );
    } else {
        const std::uint64_t ticket = ++last_number_;
        renewals_.emplace(ticket, std::pair(call, done));
        if (call.op == api::AskPublishing::Op::Renew) {
            term_->orders.renew(ticket, call.name, call.force, io::wall_now());
        } else {
            term_->orders.renew_due(ticket, io::wall_now());
        }
        static_cast<void>(look(false));
    }
}

// ---- the host

CertificateHost::CertificateHost(Parts parts) : parts_(std::move(parts)) {}

CertificateHost::~CertificateHost() {
    stop();
}

CertificateHost::Work* CertificateHost::started() {
    const std::lock_guard lock(mutex_);
    if (!work_ && !is_stopped_) {
        work_ = std::make_unique<Work>(*this);
        has_work_ = true;
    }
    return is_stopped_ ? nullptr : work_.get();
}

void CertificateHost::stop() {
    {
        const std::lock_guard lock(mutex_);
        if (std::exchange(is_stopped_, true)) {
            return;
        }
    }
    if (work_) {
        work_->stop();
    }
}

void CertificateHost::lead(const state::Snapshot& snapshot) {
    ++generation_;
    leads_ = true;
    if (Work* work = has_publishing_settings(snapshot) ? started() : nullptr) {
        work->wake({});
    }
}

void CertificateHost::retire() {
    leads_ = false;
    ++generation_;
    if (Work* work = has_work_ ? started() : nullptr) {
        work->wake({});
    }
}

void CertificateHost::applied(const ApplierHost::Batch& batch) {
    using state::TableId;
    if (!leads_) {
        return;
    }
    generation_ += batch.reset ? 1 : 0;
    const Index index =
        batch.snapshot.table_index({TableId::Variables, TableId::Services, TableId::Nodes});
    if (std::exchange(seen_, index) == index && !batch.reset) {
        return;
    }
    if (Work* work = has_publishing_settings(batch.snapshot) ? started() : nullptr) {
        work->wake(kChangeDebounce);
    }
}

void CertificateHost::ask(const api::AskPublishing& call, Done done) {
    if (Work* work = started()) {
        work->ask(call, std::move(done));
    } else {
        done({.result = no_leader()});
    }
}

}  // namespace nl::agent
