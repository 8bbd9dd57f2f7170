#pragma once
// The submitters' environments that this node has just fetched, so that the short items of an array
// share one request. They are only in memory.

#include "base/time.h"
#include "model/job/job.h"

#include <map>
#include <string>
#include <tuple>

namespace nl::client {

class RecentEnvironments {
public:
    /// The servers check their trust in this node for each request, so a revocation takes this
    /// long.
    static constexpr Duration kLifetime = seconds(1);

    void add(const model::Job& job, std::string environment, Instant now) {
        std::erase_if(entries_, [&](const auto& one) { return one.second.expiry <= now; });
        entries_[key_of(job)] = {std::move(environment), now + kLifetime};
    }

    /// Returns null if it must be fetched.
    const std::string* find(const model::Job& job, Instant now) const {
        const auto found = entries_.find(key_of(job));
        return found != entries_.end() && now < found->second.expiry ? &found->second.environment
                                                                     : nullptr;
    }

private:
    struct Entry {
        std::string environment;
        Instant expiry;
    };
    /// A job's environment never changes, but another job may get its ID.
    using Key = std::tuple<std::string, std::string, Index>;
    static Key key_of(const model::Job& job) { return {job.namespace_, job.id, job.create_index}; }

    std::map<Key, Entry> entries_;
};

}  // namespace nl::client
