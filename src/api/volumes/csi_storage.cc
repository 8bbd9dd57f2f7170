// Routes for external volumes and snapshots, which call the CSI controller plugin.
#include "api/access/acl.h"
#include "api/handling/body.h"
#include "api/handling/json_text.h"
#include "api/handling/params.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "api/volumes/csi_volumes.h"
#include "state/queries/csi.h"
#include "wire/json.h"

#include <fmt/format.h>

#include <memory>
#include <utility>

namespace nl::api {
namespace {

constexpr std::size_t kCsiSnapshotsPerRequest = 128;

/// The data is not in the cluster state, so the index is 0.
Response storage_response(std::string json, std::string next_token = {}) {
    Response out =
        json_response(with_read_meta(std::move(json), {Index(0), false, {}, std::move(next_token)})
        );
    out.headers.push_back({"X-Nomad-Index", "0"});
    out.headers.push_back({"X-Nomad-KnownLeader", "false"});
    out.headers.push_back({"X-Nomad-LastContact", "0"});
    return out;
}

/// Checks that the plugin has a capability. `what` describes it in the error.
Result<void> check_ability(
    const Context& context,
    const std::string& plugin_id,
    bool model::CSIControllerInfo::* ability,
    std::string_view what
) {
    if (!state::csi_plugin(context.state, plugin_id)) {
        return fail(ErrorCode::Internal, "no such plugin");
    }
    NL_TRY(const auto can, controller_of(context, plugin_id));
    if (!(can.*ability)) {
        return fail(
            ErrorReason::Unsupported, ErrorCode::Internal, "plugin does not support {}", what
        );
    }
    return {};
}

Result<protocol::CsiRequest> listing_of(const Request& request, protocol::CsiMethod method) {
    NL_TRY(const ReadOptions options, read_options(request));
    protocol::CsiRequest out{method, text_param(request, "plugin_id")};
    out.max_entries = static_cast<std::int64_t>(options.per_page);
    out.starting_token = options.next_token;
    return out;
}

/// The progress of a request that creates several snapshots.
struct SnapshotCreation {
    std::string ns;
    std::vector<model::CSISnapshot> asked;
    std::size_t at{};
    std::vector<model::CSISnapshot> made;
    std::vector<std::string> failures;
};

Result<protocol::CsiRequest> snapshot_request(
    const std::string& ns, const model::CSISnapshot& requested, const Context& context
) {
    const model::CSIVolume* volume = context.state.csi_volume(ns, requested.source_volume_id);
    if (volume == nullptr) {
        return fail(ErrorCode::NotFound, "no such volume \"{}\"", requested.source_volume_id);
    }
    NL_TRY_VOID(check_ability(
        context,
        volume->plugin_id,
        &model::CSIControllerInfo::supports_create_delete_snapshot,
        "creating snapshots"
    ));
    protocol::CsiRequest request{protocol::CsiMethod::CreateSnapshot, volume->plugin_id};
    NL_TRY(request.volume, with_secrets(context, *volume, requested.secrets));
    // Plugins require a name, and treat a repeated name as a retry.
    request.snapshot.name =
        requested.name.empty()
            ? fmt::format("{}-{}", volume->id, new_id(context).str().substr(0, 8))
            : requested.name;
    request.snapshot.parameters = requested.parameters;
    return request;
}

Outcome snapshot_next(const std::shared_ptr<SnapshotCreation>& creation, const Context& context) {
    while (creation->at < creation->asked.size()) {
        auto request = snapshot_request(creation->ns, creation->asked[creation->at++], context);
        if (!request) {
            creation->failures.push_back(request.error().message);
            continue;
        }
        const auto then = [creation](const Context& now, Result<protocol::CsiAnswer> response) {
            if (response && !response->snapshots.empty()) {
                creation->made.push_back(std::move(response->snapshots.front()));
            } else if (!response) {
                creation->failures.push_back(
                    "could not create snapshot: " + response.error().message
                );
            }
            return snapshot_next(creation, now);
        };
        return ask_controller(context, std::move(*request), then);
    }
    if (!creation->failures.empty()) {
        return csi_failure(problems_text(creation->failures));
    }
    return storage_response(fmt::format(
        R"({{"Snapshots":{}}})", creation->made.empty() ? "null" : wire::to_json(creation->made)
    ));
}

}  // namespace

Outcome list_external_volumes(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(auto requested, listing_of(request, protocol::CsiMethod::ListVolumes));
    NL_TRY_VOID(check_ability(
        context,
        requested.plugin_id,
        &model::CSIControllerInfo::supports_list_volumes,
        "listing volumes"
    ));
    const auto then = [](const Context&, Result<protocol::CsiAnswer> response) -> Outcome {
        if (!response) {
            return csi_failure("controller list volumes: " + response.error().message);
        }
        return storage_response(
            fmt::format(R"({{"Volumes":{}}})", wire::to_json(response->volumes)),
            response->next_token
        );
    };
    return ask_controller(context, std::move(requested), then);
}

Outcome list_csi_snapshots(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(auto requested, listing_of(request, protocol::CsiMethod::ListSnapshots));
    NL_TRY_VOID(check_ability(
        context,
        requested.plugin_id,
        &model::CSIControllerInfo::supports_list_snapshots,
        "listing snapshots"
    ));
    requested.volume.secrets = secrets_of(request);
    const auto then = [plugin = requested.plugin_id](
                          const Context&, Result<protocol::CsiAnswer> response
                      ) -> Outcome {
        if (!response) {
            return csi_failure("controller list snapshots: " + response.error().message);
        }
        for (model::CSISnapshot& one : response->snapshots) {
            one.plugin_id = plugin;
        }
        return storage_response(
            fmt::format(R"({{"Snapshots":{}}})", wire::to_json(response->snapshots)),
            response->next_token
        );
    };
    return ask_controller(context, std::move(requested), then);
}

Outcome create_csi_snapshots(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    const auto creation = std::make_shared<SnapshotCreation>();
    creation->ns = namespace_of(request);
    const Value* given = member(body, "Snapshots");
    if (const Value::List* list = given != nullptr ? given->as_list() : nullptr) {
        if (list->size() > kCsiSnapshotsPerRequest) {
            return text_response(
                400,
                fmt::format("a request can contain at most {} snapshots", kCsiSnapshotsPerRequest)
            );
        }
        for (const Value& item : *list) {
            NL_TRY(creation->asked.emplace_back(), wire::from_value<model::CSISnapshot>(item));
        }
    }
    return snapshot_next(creation, context);
}

Outcome delete_csi_snapshot(const Request& request, const PathValues&, const Context& context) {
    protocol::CsiRequest requested{
        protocol::CsiMethod::DeleteSnapshot, text_param(request, "plugin_id")
    };
    const auto able = check_ability(
        context,
        requested.plugin_id,
        &model::CSIControllerInfo::supports_create_delete_snapshot,
        "deleting snapshots"
    );
    requested.snapshot.id = text_param(request, "snapshot_id");
    if (!able || requested.snapshot.id.empty()) {
        return csi_failure(problems_text({able ? "missing snapshot ID" : able.error().message}));
    }
    requested.volume.secrets = secrets_of(request);
    const auto then = [](const Context&, Result<protocol::CsiAnswer> response) -> Outcome {
        if (!response) {
            return csi_failure(
                problems_text({"could not delete snapshot: " + response.error().message})
            );
        }
        Response done = storage_response("{}");
        done.body.clear();
        std::erase_if(done.headers, [](const NameValue& one) {
            return !one.name.starts_with("X-");
        });
        return done;
    };
    return ask_controller(context, std::move(requested), then);
}

}  // namespace nl::api
