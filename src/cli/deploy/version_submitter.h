#pragma once
// Registers a finished job for `deploy`, follows it, and knows how far it got after a failure.

#include "cli/deploy/rollout.h"
#include "compose/import.h"

#include <optional>
#include <string>

namespace nl::cli {

Result<bool> has_stable_version(Api& api, const std::string& job);

class VersionSubmitter {
public:
    /// `before` is the registered job or null, and `project` is null unless the job is made from
    /// one. All arguments must outlive this object.
    VersionSubmitter(
        Context& context,
        Api& api,
        const JobFile& file,
        const std::string& id,
        const Value& before,
        const compose::Import* project
    )
        : context_(context), api_(api), file_(file), id_(id), before_(before), project_(project) {}

    /// Registers the job, waits for it and prints its URL. After an error, outcome() may say more.
    /// `values` become the version's value set, unless they are empty.
    Result<void> submit(Value job, const StringMap& images, const StringMap& values);

    RolloutOutcome::Kind outcome() const { return outcome_; }
    bool is_registered() const { return registered_.has_value(); }
    /// Returns true if the version's services are healthy, so that it stays even if a last step
    /// fails.
    bool is_released() const { return is_released_; }
    bool may_be_registered();
    void warn_of_changed_services();
    std::string running_version_note();

private:
    Result<Value> register_job(const Value& request);
    Result<std::string> status_of_version();
    Result<Value> try_again(const Value& request);
    Result<void> tell_launches(const Value& request, Doc job);

    Context& context_;
    Api& api_;
    const JobFile& file_;
    const std::string& id_;
    const Value& before_;
    const compose::Import* project_;
    bool has_sent_job_{};
    std::optional<DeployedVersion> registered_;
    std::int64_t registered_index_{};
    bool is_released_{};
    RolloutOutcome::Kind outcome_{};
};

}  // namespace nl::cli
