#pragma once
// Answers for the services of one region: takes what the node's catalogue says and turns questions
// below the configured domains into messages. Pure: chance comes in, nothing waits. One owner, one
// thread. Which names there are: dns/service_name.h.

#include "base/rng.h"
#include "dns/message.h"
#include "dns/service_name.h"
#include "model/service_registration.h"

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace nl::dns {

/// Who asks, which decides what may be seen.
struct Asker {
    /// That of names without one.
    std::string_view namespace_{"default"};
    /// Whether names of other namespaces are answered.
    bool all_namespaces{true};
    /// Whether the server passes other questions on for him.
    bool recursion{false};
    /// What he reached the server by, as bytes: the address of the domain's name server.
    std::string_view server_address;
};

class Zone {
public:
    struct Options {
        /// In lower case, without a dot at the end. Answers name the first.
        std::vector<std::string> domains{"nomad"};
        std::string region{"global"};
        /// Seconds for which an answer may be kept, also that there is none.
        std::uint32_t ttl{0};
    };
    enum class State : std::uint8_t {
        /// Not all services are known yet: what is missing may exist.
        Loading,
        Current,
        /// The servers are away; answers say so.
        Stale,
        /// For too long: nothing is answered.
        Expired,
    };
    enum class Outcome : std::uint8_t {
        /// `reply` holds the answer.
        Answered,
        /// `reply` names another name, `alias()`, whose addresses are wanted: finish_alias().
        Alias,
        /// Not below our domains.
        Elsewhere,
        /// State::Loading: `reply` says so, but to wait and ask again is better.
        Loading,
        /// A service of another region, which `region()` names.
        OtherRegion,
    };

    explicit Zone(Options options);

    /// All healthy instances of a service; `registered` counts the others too, and with 0 the
    /// service is gone.
    void set(
        const std::string& namespace_,
        const std::string& service,
        std::size_t registered,
        const std::vector<model::ServiceRegistration>& healthy
    );
    void set_state(State state) { state_ = state; }
    State state() const { return state_; }
    std::size_t services() const { return services_.size(); }

    /// `limit`: the answer's bytes at most. `reply` is valid until the next call.
    Outcome answer(
        const Query& query, const Asker& asker, std::size_t limit, Rng& rng, BytesView& reply
    );
    /// Names of services at the address that the question's PTR name holds, for where nobody else
    /// knows one; empty if there are none.
    BytesView reverse(const Query& query, const Asker& asker, std::size_t limit);

    /// Of the last question that was answered with OtherRegion.
    struct Foreign {
        std::string region;
        std::string namespace_;
        std::string service;
    };
    const Foreign& foreign() const { return foreign_; }

    /// The name that the last question with Outcome::Alias led to.
    const std::string& alias() const { return alias_; }
    /// The answer to such a question, with the addresses that `found`, the answer for `alias`, has,
    /// and with its code: that of the last name counts (RFC 6604). "" for none.
    BytesView finish_alias(
        const Query& query,
        const Asker& asker,
        std::size_t limit,
        const std::string& alias,
        BytesView found
    );

    /// An answer without records, for what is refused or failed.
    BytesView refuse(const Query& query, Code code, const Explanation* why = nullptr);

private:
    struct Instance {
        /// 4 or 16 bytes; empty for an address that is itself a name.
        std::string address;
        /// What SRV answers point to, as name_bytes.
        std::string target;
        /// The address as text, if it is a name.
        std::string alias;
        std::uint16_t port{};
        std::vector<std::string> tags;
        std::string datacenter;
        /// A TXT record's strings.
        std::string description;
        /// The first with this address: one is enough for an address record.
        bool first{};
    };
    /// Names that differ in capitals alone are one name here.
    struct Service {
        std::map<std::pair<std::string, std::string>, std::pair<std::size_t, std::vector<Instance>>>
            sources;
        std::vector<Instance> instances;
        std::size_t registered{};
        std::string namespace_;
        std::string name;
    };

    /// Like answer(), without following aliases.
    Outcome answer_name(
        const Query& query, const Asker& asker, std::size_t limit, Rng& rng, BytesView& reply
    );
    Instance make_instance(const model::ServiceRegistration& row) const;
    void index_addresses(const std::string& key, const Service& service, bool add);
    std::optional<std::string_view> relative(std::string_view name) const;
    bool is_place(std::string_view label) const;
    BytesView nothing(const Query& query, const Asker& asker, Code code, const std::string& why);
    BytesView answer_service(
        const Query& query, const Asker& asker, const ServiceName& name, std::size_t limit, Rng& rng
    );
    BytesView answer_address(
        const Query& query, const Asker& asker, std::string_view address, std::size_t limit
    );
    BytesView answer_apex(const Query& query, const Asker& asker, std::size_t limit);
    void choose(const Service& service, const ServiceName& name, Type type);
    BytesView write_chosen(const Query& query, const Asker& asker, std::size_t limit, Rng& rng);
    void begin(
        const Query& query, const Asker& asker, std::size_t limit, const Explanation* why = nullptr
    );
    void add_authority();

    Options options_;
    State state_{State::Loading};
    /// By namespace, a slash and name, in lower case.
    std::unordered_map<std::string, Service> services_;
    /// Keys of the services with an instance at an address.
    std::unordered_map<std::string, std::map<std::string, std::size_t>> by_address_;
    /// Instances in each.
    std::map<std::string, std::size_t, std::less<>> datacenters_;
    std::string domain_name_;
    std::string server_name_;
    std::string soa_;
    Foreign foreign_;
    std::string alias_;
    AnswerWriter writer_;
    // Kept from question to question, so that an answer allocates little.
    std::string key_;
    std::vector<const Instance*> chosen_;
};

}  // namespace nl::dns
