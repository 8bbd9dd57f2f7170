#pragma once
// The certificate of one name, from the first look at the name to its renewals. It does one thing
// at a time, chosen from the name's record; what it knows besides may be lost at any moment, since
// it can be asked for again. Internal to acme.

#include "acme/authorities.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::acme {

class NameCare {
public:
    /// Of all names together.
    static constexpr std::size_t kChecksMax = 8;
    static constexpr std::size_t kWindowsMax = 2;
    /// A newOrder is only sent so soon after the record says so: then a later leader knows when it
    /// has arrived, if it ever does.
    static constexpr Duration kSendWithin = seconds(5);

    NameCare(std::string name, Shared& shared, Authorities& authorities);
    NameCare(const NameCare&) = delete;
    NameCare& operator=(const NameCare&) = delete;

    void advance();
    /// Nothing refers to it, so that it may end.
    bool is_idle() const { return !is_busy_ && tickets_.empty(); }
    /// What nodes are to answer to TLS-ALPN-01 for it; "" for nothing.
    std::string digest() const;

    /// The ticket is answered once the wish is stored.
    void renew(std::uint64_t ticket) { tickets_.push_back(ticket); }
    /// Asks for the renewal window now.
    void ask_window() { wants_window_ = true; }
    bool waits_for_window() const { return wants_window_; }

private:
    using Stored = std::function<void()>;

    /// Whether the name leads to this cluster.
    struct Checks {
        bool was_served{false};
        /// The kind of challenge that all its addresses answered at `right_at`.
        std::string right{};
        WallTime right_at{};
        WallTime wrong_since{};
        WallTime next{};
        bool asks_tls{false};
        /// This leader has seen wrong answers for longer than nodes take to hear of a change.
        bool is_surely_wrong{false};
    };
    /// Among the account's orders, for one whose address was never stored.
    struct Search {
        std::string page{};
        std::size_t pages{0};
        std::vector<std::string> orders{};
    };
    /// Of the order that is under way.
    struct Progress {
        /// No order has come of the record's `asked_at`.
        bool is_unordered{false};
        /// Nor will one, if it has not yet.
        bool is_answered{false};
        bool omits_replaces{false};
        std::optional<Search> search{};
        std::optional<Order> order{};
        std::optional<Authorization> authorization{};
        WallTime answering_since{};
        bool is_answer_seen{false};
        bool is_told{false};
        bool is_proven{false};
        WallTime waiting_since{};
        WallTime next{};
        int failures{0};
    };
    enum class Failure : unsigned char {
        /// The order goes on with the next attempt.
        Ours,
        Order,
        Proof,
        /// The order has expired or is unknown, which costs nothing the first time.
        Stale,
    };

    // name_care.cc. Those that answer a bool say whether they have begun something.
    void call(decltype(Call::what) what, Shared::Then then);
    void write(std::string path, std::optional<StringMap> items, Stored then = {});
    void store(const NameRecord& record, Stored then = {});
    void note_failed_write(const std::string& path, const Error& error);
    void store_wish(NameRecord record);
    bool tidy(NameRecord record);
    bool clean_up_record(NameRecord record);
    bool warn_of_end(NameRecord record);
    void finish(NameRecord record, const CertificateFacts& facts);
    bool fetch_window(const NameRecord& record);
    void take_window(NameRecord record, const Answer& answer);
    /// Of DNS-01, without a dot at its end.
    std::string record_name() const;
    void run_dns_command(std::string verb, const std::string& value, Shared::Then then);

    // name_check.cc
    void consider_order(const NameRecord& record);
    bool may_order_after_check(const NameRecord& record, bool may_begin);
    NameCheck check_of(const NameRecord& record) const;
    void check(const NameRecord& record);
    void take_check(NameRecord record, const CallEnd& end);
    void begin(NameRecord record, const Authority& authority, std::string challenge);

    // order_steps.cc
    void go_on(NameRecord record);
    void post(
        const Authority& to,
        const std::string& url,
        const std::string& payload,
        Authorities::Then then
    );
    void place_order(NameRecord record, const Authority& at, const Directory& directory);
    void send_order(const NameRecord& record, const Authority& at, const Directory& directory);
    void renew_intent(NameRecord record);
    void keep_order(const std::string& url, Order order);
    void search_order(const NameRecord& record, const Authority& at);
    void take_order(const Authority& at, const Answer& answer);
    void prove(const NameRecord& record, const Authority& at);
    void answer_challenge(
        const NameRecord& record, const Authority& at, const Challenge& challenge
    );
    /// Plans the next look at an answer that is on its way; how long that has been.
    Duration look_again();
    bool show_digest(NameRecord record, const std::string& digest);
    bool show_record(NameRecord record, const std::string& value);
    void finalize(NameRecord record, const Authority& at);
    void download(const NameRecord& record, const Authority& at);
    void wait(const Authority& at, const request::Response& response);
    void turned_down(const Authority& at, const Problem& problem, Failure failure);
    void fail_attempt(NameRecord record, std::string problem, Failure failure);

    const std::string name_;
    Shared& shared_;
    const Ledger& ledger_;
    Authorities& authorities_;

    bool is_busy_{false};
    std::int64_t failed_writes_{0};
    WallTime next_write_;
    std::vector<std::uint64_t> tickets_;
    bool wants_window_{false};
    Checks checks_;
    Progress progress_;
};

}  // namespace nl::acme
