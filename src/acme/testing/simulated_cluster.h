#pragma once
// Simulates leaders running Orders in virtual time, with a replicated store, DNS names and CAs. A
// deposed leader may keep running, its requests still arrive, and its proposals may commit.

#include "acme/orders.h"
#include "acme/status.h"
#include "acme/testing/simulated_ca.h"
#include "crypto/hash.h"

#include <map>
#include <memory>

namespace nl::acme::testing {

class SimulatedCluster {
public:
    /// Each fault has a probability of 1 in N. 0 disables it.
    struct Faults {
        std::uint64_t fall{0};
        std::uint64_t network{0};
        /// The leader fails at this step, counted from 1.
        std::size_t fall_at{0};
    };

    explicit SimulatedCluster(std::uint64_t seed) : rng_(seed) {
        for (SimulatedCa* one : {&first, &second}) {
            one->validate = std::bind_front(&SimulatedCluster::validate, this);
            settings.authorities.push_back(
                {one == &first ? "first" : "second", one->base + "/directory"}
            );
        }
    }

    // Test inputs. Call changed() after setting them.
    SimulatedCa first{"https://first.test"};
    SimulatedCa second{"https://second.test"};
    Settings settings{.is_on = true};
    Claims claims;
    std::vector<Publisher> publishers{{{80}, {443}, {.addresses = {"198.51.100.7", "198.51.100.8"}}}
    };
    /// Names that resolve elsewhere, do not resolve, or fail only the CA's validation.
    std::set<std::string> elsewhere, unknown, unreachable;
    bool is_http_closed{false};
    bool does_command_fail{false};
    Faults faults;
    /// Optionally overrides the CA's response. Status 0 means no response.
    std::function<std::optional<request::Response>(const Request&)> intercept;

    // Recorded activity.
    WallTime now = from_civil({2026, 12, 22});
    std::size_t steps{0};
    std::size_t falls{0};
    std::set<std::string> txt_records;
    std::vector<std::string> notices;
    std::map<std::uint64_t, Result<void>> replies;

    void publish(const std::string& name, bool is_preview = false) {
        claims[name]["default"] = {true, is_preview};
    }
    void put(const std::string& path, std::optional<StringMap> items) {
        variables_.erase(path);
        if (items) {
            variables_[path] = {Index(++index_), std::move(*items)};
        }
    }
    StringMap variable(std::string_view path) const {
        return variables_.contains(path) ? variables_.find(path)->second.second : StringMap{};
    }
    /// Stores the settings and ensures that there is a leader.
    void changed() {
        put(std::string(kSettingsPath), items_of(settings));
        leader_ = leader_ ? leader_ : std::make_shared<Leader>(keys_, rng_.fork());
        advance(leader_);
    }
    void renew(std::uint64_t ticket, const std::string& name, bool force) {
        if (name.empty()) {
            leader_->orders.renew_due(ticket, now);
        } else {
            leader_->orders.renew(ticket, name, force, now);
        }
        advance(leader_);
    }
    void fall() {
        ++falls;
        const bool goes_on = rng_.chance(1, 3);
        leader_->ends_at = now + (goes_on ? seconds(30) : Duration{});
        for (const auto& [id, write] : std::exchange(leader_->proposed, {})) {
            if (rng_.chance(1, 2)) {
                static_cast<void>(commit(write));
            }
        }
        leader_ = std::make_shared<Leader>(keys_, rng_.fork());
        after(milliseconds(rng_.between(1, 2000)), [this, next = leader_] { advance(next); });
    }
    void run(Duration time) {
        const WallTime end = now + time;
        while (!events_.empty() && events_.begin()->first <= end && !::testing::Test::HasFailure()
        ) {
            auto event = events_.extract(events_.begin());
            now = event.key();
            event.mapped()();
        }
        now = end;
    }
    NameStatus status(const std::string& name) {
        AcmeState acme_state(keys_);
        read_into(acme_state);
        return status_of(acme_state, name, now);
    }

private:
    struct Leader {
        Leader(Keys& keys, Rng rng) : acme_state(keys), orders(acme_state, keys, rng) {}
        AcmeState acme_state;
        Orders orders;
        std::map<std::uint64_t, Write> proposed;
        WallTime wake;
        /// Zero while it leads.
        WallTime ends_at;
        /// The backoff that each CA has requested.
        Map<WallTime> paused_until;
    };
    using LeaderPtr = std::shared_ptr<Leader>;

    void after(Duration wait, std::function<void()> event) {
        events_.emplace(now + wait, std::move(event));
    }
    bool happens(std::uint64_t one_in) { return one_in != 0 && rng_.chance(1, one_in); }
    bool is_alive(const LeaderPtr& one) const { return one == leader_ || now < one->ends_at; }

    void read_into(AcmeState& acme_state) const {
        for (const auto& [path, index] : Map<Index>(acme_state.indexes())) {
            if (!variables_.contains(path)) {
                acme_state.erase_variable(path);
            }
        }
        for (const auto& [path, stored] : variables_) {
            if (acme_state.index_of(path) != stored.first) {
                acme_state.set_variable(path, stored.first, stored.second);
            }
        }
        acme_state.set_claims(claims);
        acme_state.set_publishers(publishers);
        acme_state.settle();
    }

    void advance(const LeaderPtr& one, std::uint64_t call = 0, const CallEnd& end = {}) {
        if (!is_alive(one)) {
            return;
        }
        if (one == leader_) {
            read_into(one->acme_state);
            EXPECT_LE(one->acme_state.under_way(), AcmeState::kActiveOrdersMax);
        }
        if (call != 0) {
            one->orders.ended(call, end, now);
        }
        Effects effects = one->orders.advance(now);
        for (Reply& reply : effects.replies) {
            EXPECT_TRUE(replies.emplace(reply.ticket, std::move(reply.result)).second);
        }
        for (const LogLine& line : effects.lines) {
            if (line.is_warning && line.text.contains("has not been renewed")) {
                notices.push_back(line.text);
            }
        }
        for (const Call& next : effects.calls) {
            begin(one, next);
        }
        if (!effects.wake.is_zero() && (one->wake <= now || effects.wake < one->wake)) {
            one->wake = effects.wake;
            after(effects.wake - now, [this, one] {
                if (one->wake == now) {
                    advance(one);
                }
            });
        }
        if (one == leader_ && !effects.calls.empty() &&
            (++steps == faults.fall_at || happens(faults.fall))) {
            fall();
        }
    }

    void begin(const LeaderPtr& one, const Call& call) {
        if (const auto* request = std::get_if<Request>(&call.what)) {
            send(one, call.id, *request);
            return;
        }
        if (const auto* write = std::get_if<Write>(&call.what);
            write != nullptr && one == leader_) {
            one->proposed.emplace(call.id, *write);
        }
        after(milliseconds(rng_.between(1, 30)), [this, one, call] {
            advance(one, call.id, carry_out(one, call));
        });
    }

    CallEnd carry_out(const LeaderPtr& one, const Call& call) {
        const CallEnd failed{.result = fail(ErrorCode::Unavailable, "it failed")};
        if (const auto* write = std::get_if<Write>(&call.what)) {
            if (one->proposed.erase(call.id) == 0 || happens(faults.network * 4)) {
                return failed;
            }
            const Result<void> result = commit(*write);
            return happens(faults.network * 4) ? failed : CallEnd{.result = result};
        }
        if (const auto* check = std::get_if<NameCheck>(&call.what)) {
            const Answers answers = read_challenge_responses(variable(kChallengeResponsesPath));
            const bool is_here = !elsewhere.contains(check->name);
            const CheckedAddress address{
                is_here ? "198.51.100.7" : "203.0.113.9",
                is_here && !is_http_closed &&
                    check->key_authorization == check->token + "." + answers.thumbprint,
                is_here && check->tls_port != 0 &&
                    item_of(answers.digests, check->name) == check->digest
            };
            return {.addresses = std::vector(unknown.contains(check->name) ? 0U : 1U, address)};
        }
        if (const auto* record = std::get_if<RecordCheck>(&call.what)) {
            return txt_records.contains(record->name + ". " + record->value) ? CallEnd{} : failed;
        }
        const std::vector<std::string>& words = std::get<Command>(call.what).words;
        if (does_command_fail) {
            return failed;
        }
        if (words.at(1) == "present") {
            txt_records.insert(words.at(2) + " " + words.at(3));
        } else {
            txt_records.erase(words.at(2) + " " + words.at(3));
        }
        return {};
    }

    Result<void> commit(const Write& write) {
        const auto found = variables_.find(write.path);
        if ((found == variables_.end() ? Index{} : found->second.first) != write.replaces) {
            return fail(ErrorCode::Conflict, "another version");
        }
        if (found != variables_.end() && write.path == kAccountPath) {
            EXPECT_EQ(
                item_of(write.items.value_or(StringMap{}), "key"),
                item_of(found->second.second, "key")
            );
        }
        if (found != variables_.end() && write.path.starts_with(kCertificatesPrefix)) {
            EXPECT_TRUE(is_managed(found->second.second)) << write.path;
        }
        put(write.path, write.items);
        return {};
    }

    void send(const LeaderPtr& one, std::uint64_t id, const Request& request) {
        SimulatedCa& to = request.url.starts_with(first.base) ? first : second;
        EXPECT_GE(now, one->paused_until[to.base]) << request.url;
        if (one == leader_) {
            const Standing stored =
                read_account(variable(kAccountPath)).standings[to.base + "/directory"];
            EXPECT_TRUE(stored.limit.empty() || now >= stored.paused_until) << request.url;
        }
        const Duration way = happens(faults.network) ? Request::kTimeout - seconds(1)
                                                     : milliseconds(rng_.between(5, 80));
        after(way, [this, one, id, request, &to] {
            const request::Response response = answer(to, request);
            after(milliseconds(rng_.between(5, 80)), [this, one, id, request, response, &to] {
                const Duration pause = seconds(number_in(header_of(response, "retry-after")));
                // A long limit on a new order applies only to that name.
                if (!request.url.ends_with("/new") || pause <= minutes(1)) {
                    one->paused_until[to.base] = std::max(one->paused_until[to.base], now + pause);
                }
                advance(
                    one,
                    id,
                    response.status == 0
                        ? CallEnd{.result = fail(ErrorCode::Unavailable, "no answer")}
                        : CallEnd{.response = response}
                );
            });
        });
    }

    request::Response answer(SimulatedCa& to, const Request& request) {
        if (auto own = intercept ? intercept(request) : std::nullopt) {
            return *own;
        }
        if (!happens(faults.network)) {
            return to.answer(request, now);
        }
        const std::uint64_t fault = rng_.below(5);
        if (fault == 0) {
            to.nonces.clear();
        }
        if (fault <= 2) {
            const request::Response done = to.answer(request, now);
            return fault == 0   ? done
                   : fault == 1 ? problem_response(500, "serverInternal")
                                : request::Response{0, {}, {}};
        }
        request::Response limited = problem_response(fault == 3 ? 429 : 503, "rateLimited");
        limited.headers.push_back({"Retry-After", std::to_string(rng_.between(1, 20))});
        return limited;
    }

    bool validate(const std::string& name, const std::string& kind, const std::string& expected)
        const {
        const Bytes digest = crypto::sha256(expected);
        if (kind == "dns-01") {
            return txt_records.contains(fmt::format(
                "_acme-challenge.{}. {}", strings::trim_left(name, "*."), base64url_encode(digest)
            ));
        }
        const Answers answers = read_challenge_responses(variable(kChallengeResponsesPath));
        return !elsewhere.contains(name) && !unknown.contains(name) &&
               !unreachable.contains(name) &&
               (kind == "http-01" ? !is_http_closed && expected.ends_with("." + answers.thumbprint)
                                  : item_of(answers.digests, name) == hex_encode(digest));
    }

    Rng rng_;
    PlainKeys keys_;
    Map<std::pair<Index, StringMap>> variables_;
    std::uint64_t index_{0};
    LeaderPtr leader_;
    std::multimap<WallTime, std::function<void()>> events_;
};

}  // namespace nl::acme::testing
