#pragma once
// Obtains and renews one name's certificate. It runs one operation at a time, chosen from the
// stored record. Its other state is a cache that can be rebuilt. Internal to acme.

#include "acme/acme_client.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::acme {

class CertificateRenewer {
public:
    /// Concurrency limits across all names.
    static constexpr std::size_t kChecksMax = 8;
    static constexpr std::size_t kWindowsMax = 2;
    /// newOrder must be sent this soon after the intent is stored, so a later leader knows when it
    /// can no longer be in flight.
    static constexpr Duration kSendWithin = seconds(5);

    CertificateRenewer(std::string name, Shared& shared, AcmeClient& authorities);
    CertificateRenewer(const CertificateRenewer&) = delete;
    CertificateRenewer& operator=(const CertificateRenewer&) = delete;

    void advance();
    /// Returns true if no operation is pending, so this object can be destroyed.
    bool is_idle() const { return !is_busy_ && tickets_.empty(); }
    /// Returns the TLS-ALPN-01 digest that nodes should serve, or "".
    std::string digest() const;

    /// Requests a renewal. The ticket completes once the request is stored.
    void renew(std::uint64_t ticket) { tickets_.push_back(ticket); }
    /// Requests an immediate refresh of the renewal window.
    void refresh_window() { wants_window_ = true; }
    bool waits_for_window() const { return wants_window_; }

private:
    using Stored = std::function<void()>;

    /// The state of checking that the name resolves to this cluster.
    struct Checks {
        bool was_served{false};
        /// The challenge type that succeeded on all addresses at `right_at`.
        std::string right{};
        WallTime right_at{};
        WallTime wrong_since{};
        WallTime next{};
        bool asks_tls{false};
        /// Checks have failed for longer than the propagation delay to nodes.
        bool is_surely_wrong{false};
    };
    /// A search of the account's orders for one whose URL was never stored.
    struct Search {
        std::string page{};
        std::size_t pages{0};
        std::vector<std::string> orders{};
    };
    /// In-memory state of the current order.
    struct Progress {
        /// The intent recorded in `asked_at` has produced no order.
        bool is_unordered{false};
        /// The newOrder request is no longer in flight.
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
        /// A local failure. The next attempt resumes the order.
        Ours,
        Order,
        Proof,
        /// The order has expired or is unknown. The first occurrence causes no backoff.
        Stale,
    };

    // Methods that return bool return true if they started an asynchronous operation.
    void call(decltype(Call::what) what, Shared::Then then);
    void write(std::string path, std::optional<StringMap> items, Stored then = {});
    void store(const NameRecord& record, Stored then = {});
    void note_failed_write(const std::string& path, const Error& error);
    void store_renewal_request(NameRecord record);
    bool tidy(NameRecord record);
    bool clean_up_record(NameRecord record);
    bool warn_of_expiry(NameRecord record);
    void finish(NameRecord record, const CertificateFacts& facts);
    bool fetch_window(const NameRecord& record);
    void on_window_response(NameRecord record, const CaResponse& response);
    /// Returns the DNS-01 record name, without a trailing dot.
    std::string record_name() const;
    void run_dns_command(std::string verb, const std::string& value, Shared::Then then);

    // name_check.cc
    void consider_order(const NameRecord& record);
    bool may_order_after_check(const NameRecord& record, bool may_begin);
    NameCheck check_of(const NameRecord& record) const;
    void check(const NameRecord& record);
    void on_check_result(NameRecord record, const CallEnd& end);
    void begin(NameRecord record, const Authority& authority, std::string challenge);

    // order_steps.cc
    void go_on(NameRecord record);
    void post(
        const Authority& to,
        const std::string& url,
        const std::string& payload,
        AcmeClient::Then then
    );
    void place_order(NameRecord record, const Authority& at, const Directory& directory);
    void send_order(const NameRecord& record, const Authority& at, const Directory& directory);
    void renew_intent(NameRecord record);
    void store_order(const std::string& url, Order order);
    void search_order(const NameRecord& record, const Authority& at);
    void on_order_response(const Authority& at, const CaResponse& response);
    void prove(const NameRecord& record, const Authority& at);
    void respond_to_challenge(
        const NameRecord& record, const Authority& at, const Challenge& challenge
    );
    /// Schedules the next propagation check, and returns the time waited so far.
    Duration look_again();
    bool publish_digest(NameRecord record, const std::string& digest);
    bool publish_txt_record(NameRecord record, const std::string& value);
    void finalize(NameRecord record, const Authority& at);
    void download(const NameRecord& record, const Authority& at);
    void wait(const Authority& at, const request::Response& response);
    void on_ca_rejection(const Authority& at, const Problem& problem, Failure failure);
    void on_name_limit(const Authority& at, const CaResponse& response);
    void fail_attempt(NameRecord record, std::string problem, Failure failure);

    const std::string name_;
    Shared& shared_;
    const AcmeState& acme_state_;
    AcmeClient& acme_client_;

    bool is_busy_{false};
    std::int64_t failed_writes_{0};
    WallTime next_write_;
    std::vector<std::uint64_t> tickets_;
    bool wants_window_{false};
    Checks checks_;
    Progress progress_;
};

/// Returns a sentence if the name's certificate is needed and its renewal is overdue, or else "".
std::string expiry_warning(const AcmeState& acme_state, const std::string& name, WallTime now);

}  // namespace nl::acme
