#include "agent/batch_queue/batch_queue_mode.h"

#include <utility>

namespace nl::agent {
namespace {

class BatchQueueMode final : public AgentMode {
public:
    explicit BatchQueueMode(BatchQueueFlags flags) : flags_(std::move(flags)) {}

    bool requires_data_dir() const override { return false; }

    // The batch queue's API has no credentials, and its flags decide who can reach it.
    std::optional<OwnerRule> owners(const Config&, bool) const override { return std::nullopt; }

    Result<Addresses> addresses(const Config&, const HostInterfaces&) const override {
        Addresses resolved;
        resolved.bind = host_of(flags_.listen);
        return resolved;
    }

    Result<void> configure_server(ServerOptions& o, const ServerInputs&) const override {
        o.listen = {flags_.listen};
        o.advertise = flags_.advertise;
        o.certificates_name_roles = false;
        o.fixed_id = flags_.id;
        o.fixed_membership = flags_.initial_members;
        // The original batch queue keeps 1,000 log entries, and its users can list them.
        o.snapshot_log_bytes_min = 1 << 20;
        o.trailing_entries = 1000;
        return {};
    }

    std::vector<std::string> http_listen(const Addresses&) const override {
        if (flags_.dashboard.empty()) {
            return {};
        }
        return {flags_.dashboard};
    }

    std::string http_advertise(const Addresses&, const std::string& bound) const override {
        return bound;
    }

    void add_to_view(api::AgentView& view) const override { view.batch_queue_image = flags_.image; }

private:
    BatchQueueFlags flags_;
};

}  // namespace

std::shared_ptr<const AgentMode> batch_queue_mode(BatchQueueFlags flags) {
    return std::make_shared<BatchQueueMode>(std::move(flags));
}

}  // namespace nl::agent
