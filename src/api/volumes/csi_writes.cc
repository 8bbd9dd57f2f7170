// Creates, registers and updates CSI volumes. Requests are validated before the plugin is called,
// and a volume is stored once the plugin confirms it.
#include "api/access/acl.h"
#include "api/access/keyring.h"
#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/json_text.h"
#include "api/handling/params.h"
#include "api/handling/sentinel_admission.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "api/volumes/csi_volumes.h"
#include "model/csi_use.h"
#include "policy/variable_items.h"
#include "server/volumes/claim_rules.h"
#include "state/commands/csi.h"
#include "state/queries/csi.h"
#include "wire/json.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

namespace nl::api {
namespace {

using model::CSIVolume;
using protocol::CsiAnswer;
using protocol::CsiMethod;

constexpr std::size_t kCsiVolumesPerRequest = 128;

/// The progress of a request, which processes its volumes sequentially.
struct CsiWrite {
    struct One {
        /// The desired volume, with plaintext secrets.
        CSIVolume volume;
        bool is_new{};
        bool creates{};
        bool validates{};
        bool expands{};
    };
    std::vector<One> all;
    std::size_t at{};
    /// Allocations whose nodes still have to expand the current volume.
    std::vector<Uuid> to_expand;
    std::vector<std::string> warnings;
    std::vector<std::string> failures;
    Index index;

    One& one() { return all[at]; }
};
using CsiWriting = std::shared_ptr<CsiWrite>;

// ---- validation

std::string csi_problems(const CSIVolume& volume) {
    constexpr std::array<std::string_view, 5> kAccess{
        "single-node-reader-only",
        "single-node-writer",
        "multi-node-reader-only",
        "multi-node-single-writer",
        "multi-node-multi-writer"
    };
    std::string out;
    const auto add_if = [&out](bool wrong, std::string_view text) {
        out += wrong ? fmt::format("{}{}", out.empty() ? "" : ", ", text) : "";
    };
    add_if(volume.id.empty(), "missing volume id");
    add_if(volume.plugin_id.empty(), "missing plugin id");
    add_if(
        !volume.snapshot_id.empty() && !volume.clone_id.empty(),
        "only one of snapshot_id and clone_id is allowed"
    );
    add_if(volume.requested_capabilities.empty(), "must include at least one capability block");
    for (const model::CSIVolumeCapability& one : volume.requested_capabilities) {
        add_if(
            std::ranges::count(kAccess, one.access_mode) == 0,
            fmt::format("unknown access mode \"{}\"", one.access_mode)
        );
        add_if(
            one.attachment_mode != "file-system" && one.attachment_mode != model::kCsiBlockDevice,
            fmt::format("unknown attachment mode \"{}\"", one.attachment_mode)
        );
    }
    add_if(
        volume.requested_capacity_min < 0 || volume.requested_capacity_max < 0,
        "capacity must not be negative"
    );
    return out.empty() ? out : "validation: " + out;
}

/// Formats a size in decimal units, such as "2.1 MB".
std::string decimal_size(std::int64_t bytes) {
    constexpr std::string_view kUnits = "kMGTPE";
    auto size = static_cast<double>(bytes);
    std::size_t unit = 0;
    for (; size >= 1000 && unit < kUnits.size(); ++unit) {
        size /= 1000;
    }
    return unit == 0 ? fmt::format("{} B", bytes)
                     : fmt::format("{:.{}f} {}B", size, size < 10 ? 1 : 0, kUnits[unit - 1]);
}

/// Keeps only the fields that a volume specification can set.
CSIVolume specified(CSIVolume given) {
    CSIVolume out{
        .id = std::move(given.id),
        .name = std::move(given.name),
        .external_id = std::move(given.external_id),
        .namespace_ = std::move(given.namespace_),
        .requested_topologies = std::move(given.requested_topologies),
        .mount_options = std::move(given.mount_options),
        .secrets = std::move(given.secrets),
        .parameters = std::move(given.parameters),
        .context = std::move(given.context),
        .capacity = given.capacity,
        .requested_capacity_min = given.requested_capacity_min,
        .requested_capacity_max = given.requested_capacity_max,
        .requested_capabilities = std::move(given.requested_capabilities),
        .clone_id = std::move(given.clone_id),
        .snapshot_id = std::move(given.snapshot_id),
        .plugin_id = std::move(given.plugin_id)
    };
    if (out.requested_topologies == model::CSITopologyRequest{}) {
        out.requested_topologies.reset();
    }
    return out;
}

std::vector<std::string> fixed_changes(const CSIVolume& old, const CSIVolume& change) {
    std::vector<std::string> out;
    for (const auto& [field, name] :
         {std::pair(&CSIVolume::name, "name"),
          std::pair(&CSIVolume::external_id, "external ID"),
          std::pair(&CSIVolume::plugin_id, "plugin ID"),
          std::pair(&CSIVolume::clone_id, "clone ID"),
          std::pair(&CSIVolume::snapshot_id, "snapshot ID")}) {
        if (!(change.*field).empty() && change.*field != old.*field) {
            out.push_back(fmt::format("volume {} cannot be updated", name));
        }
    }
    if (!change.parameters.empty() && change.parameters != old.parameters) {
        out.emplace_back("volume parameters cannot be updated");
    }
    if (change.requested_topologies && change.requested_topologies != old.requested_topologies) {
        out.emplace_back("volume topology request update was not compatible with existing topology"
        );
    }
    return out;
}

/// Merges an update. Omitted fields keep their previous values.
Result<CSIVolume> updated(const CSIVolume& old, CSIVolume change, const Context& context) {
    std::vector<std::string> problems = fixed_changes(old, change);
    NL_TRY(CSIVolume out, with_secrets(context, old));
    const model::CSIMountOptions options = model::csi_mount_options(old, {});
    if (change.mount_options &&
        change.mount_options->mount_flags == model::redacted(old).mount_options->mount_flags) {
        // The client sent back the redacted value.
        change.mount_options->mount_flags = options.mount_flags;
    }
    if (change.mount_options && *change.mount_options != options) {
        if (!old.kept.claims.empty()) {
            problems.emplace_back("can not update mount options while volume is in use");
        }
        out.mount_options = change.mount_options;
    }
    const model::CSIVolumeCapability in_use{old.attachment_mode, old.access_mode};
    if (std::ranges::count(old.requested_capabilities, in_use) > 0 &&
        std::ranges::count(change.requested_capabilities, in_use) == 0) {
        problems.emplace_back(
            "volume requested capabilities update was not compatible with existing capability in "
            "use"
        );
    }
    if (!problems.empty()) {
        return fail(ErrorCode::Internal, "unable to update volume: {}", problems_text(problems));
    }
    if (change.requested_capacity_max > 0 && change.requested_capacity_max < old.capacity) {
        return fail(
            ErrorCode::Internal,
            "unable to update volume: max requested capacity ({}) less than or equal to current "
            "({})",
            decimal_size(change.requested_capacity_max),
            decimal_size(old.capacity)
        );
    }
    out.requested_capabilities = std::move(change.requested_capabilities);
    out.secrets = change.secrets.empty() ? out.secrets : change.secrets;
    out.context = change.context.empty() ? out.context : change.context;
    if (change.requested_capacity_min > 0 || change.requested_capacity_max > 0) {
        out.requested_capacity_min = change.requested_capacity_min;
        out.requested_capacity_max = change.requested_capacity_max;
    }
    return out;
}

Result<void> check_controller(const CsiWrite::One& one, const Context& context) {
    if (!one.creates && !one.validates && !one.expands) {
        return {};
    }
    NL_TRY(const auto can, controller_of(context, one.volume.plugin_id));
    if (one.creates && !can.supports_create_delete) {
        return fail(ErrorCode::Internal, "plugin does not support creating volumes");
    }
    if (one.expands && !can.supports_expand) {
        return fail(
            ErrorCode::Internal,
            "unable to update volume: expand is not implemented by this controller plugin"
        );
    }
    return {};
}

Result<CsiWrite::One> planned(CSIVolume given, bool creates, const Context& context) {
    const auto plugin = state::csi_plugin(context.state, given.plugin_id);
    if (!plugin) {
        return fail(ErrorCode::Internal, "no CSI plugin named: {} could be found", given.plugin_id);
    }
    if (given.requested_capacity_max > 0 &&
        given.requested_capacity_max < given.requested_capacity_min) {
        return fail(
            ErrorCode::Internal,
            "max requested capacity ({}) less than min requested capacity ({})",
            decimal_size(given.requested_capacity_max),
            decimal_size(given.requested_capacity_min)
        );
    }
    const CSIVolume* old = context.state.csi_volume(given.namespace_, given.id);
    CsiWrite::One one{
        .volume = {},
        .is_new = old == nullptr,
        .creates = creates && old == nullptr,
        .validates = !creates && plugin->controller_required
    };
    if (old != nullptr) {
        NL_TRY(one.volume, updated(*old, std::move(given), context));
        // A registered volume's size may be unknown, so repeating a request must not expand it.
        one.expands = one.volume.requested_capacity_min > old->capacity &&
                      one.volume.requested_capacity_min != old->requested_capacity_min;
    } else {
        one.volume = std::move(given);
        one.volume.name = one.volume.name.empty() && creates ? one.volume.id : one.volume.name;
        if (one.volume.requested_topologies) {
            one.volume.topologies = one.volume.requested_topologies->required;
        }
    }
    one.volume.controller_required = plugin->controller_required;
    NL_TRY_VOID(check_controller(one, context));
    return one;
}

// ---- sequential writes

Outcome write_next(const CsiWriting& write, const Context& context);

Outcome write_failed(const CsiWriting& write, std::string why, const Context& context) {
    write->failures.push_back(std::move(why));
    write->to_expand.clear();
    ++write->at;
    return write_next(write, context);
}

Outcome store_volume(const CsiWriting& write, const Context& context) {
    commands::CsiVolumePut command{.volume = write->one().volume};
    CSIVolume& volume = command.volume;
    if (!write->one().is_new && context.state.csi_volume(volume.namespace_, volume.id) == nullptr) {
        return write_failed(write, fmt::format("volume not found: {}", volume.id), context);
    }
    if (!volume.secrets.empty()) {
        const policy::RootKey* key = active_key(context);
        if (key == nullptr) {
            return await_key(context, [write](const Context& c) { return store_volume(write, c); });
        }
        volume.kept.key_id = key->id;
        volume.kept.secrets.bytes = policy::seal_items(
            *key,
            volume.namespace_,
            state::secrets_row(volume).meta.path,
            std::exchange(volume.secrets, {}),
            BytesView(context.secret_entropy.data(), context.secret_entropy.size())
        );
    }
    return propose(
        command,
        context,
        [write](const Context& c, const Applied& applied) {
            write->index = applied.index;
            ++write->at;
            return write_next(write, c);
        },
        [write](const Context& c, const Applied& applied) {
            return write_failed(write, applied.result.error().message, c);
        }
    );
}

/// The new size is stored last, so that a retry repeats every step.
Outcome expand_on_nodes(const CsiWriting& write, const Context& context) {
    const CSIVolume& volume = write->one().volume;
    const CSIVolume* stored = context.state.csi_volume(volume.namespace_, volume.id);
    while (stored != nullptr && !write->to_expand.empty()) {
        const model::CSIClaim* claim = model::claim_of(*stored, write->to_expand.back());
        write->to_expand.pop_back();
        if (claim == nullptr || server::is_node_lost(context.state, claim->node_id)) {
            continue;
        }
        protocol::CsiRequest request = server::claim_request(context.state, *stored, *claim);
        request.method = CsiMethod::NodeExpandVolume;
        request.volume.secrets = volume.secrets;
        request.volume.requested_capacity_min = volume.requested_capacity_min;
        request.volume.requested_capacity_max = volume.requested_capacity_max;
        const auto then = [write,
                           node = claim->node_name](const Context& c, Result<CsiAnswer> done) {
            return done ? expand_on_nodes(write, c)
                        : write_failed(
                              write,
                              fmt::format(
                                  "could not expand volume on node {}: {}",
                                  node,
                                  done.error().message
                              ),
                              c
                          );
        };
        return ask_csi_node(claim->node_id, request, then);
    }
    write->to_expand.clear();
    return store_volume(write, context);
}

Outcome expand_volume(const CsiWriting& write, const Context& context) {
    const CSIVolume& volume = write->one().volume;
    if (!write->one().expands) {
        return store_volume(write, context);
    }
    protocol::CsiRequest request{CsiMethod::ControllerExpandVolume, volume.plugin_id, volume};
    if (!volume.access_mode.empty()) {
        request.volume.requested_capabilities = {{volume.attachment_mode, volume.access_mode}};
    }
    return ask_controller(context, request, [write](const Context& c, Result<CsiAnswer> response) {
        if (!response) {
            return write_failed(write, "unable to expand volume: " + response.error().message, c);
        }
        CSIVolume& grown = write->one().volume;
        grown.capacity = std::max(response->capacity, grown.requested_capacity_min);
        const CSIVolume* stored = c.state.csi_volume(grown.namespace_, grown.id);
        if (response->node_expansion_required && stored != nullptr) {
            for (const model::CSIClaim& claim : stored->kept.claims) {
                write->to_expand.push_back(claim.alloc_id);
            }
        }
        return expand_on_nodes(write, c);
    });
}

Outcome csi_write_response(const CsiWrite& write, const Context& context) {
    if (!write.failures.empty()) {
        return csi_failure(
            write.all.size() == 1 ? write.failures.front() : problems_text(write.failures)
        );
    }
    std::string volumes;
    for (const CsiWrite::One& one : write.all) {
        if (const auto* row = context.state.csi_volume(one.volume.namespace_, one.volume.id)) {
            volumes += (volumes.empty() ? "" : ",") + csi_volume_json(*row, context.state);
        }
    }
    Response out = write_envelope(
        fmt::format(
            R"({{"Volumes":[{}],"Warnings":{}}})",
            volumes,
            json_quote(with_warnings("", write.warnings))
        ),
        write.index,
        true
    );
    return from_leader(std::move(out));
}

Outcome write_next(const CsiWriting& write, const Context& context) {
    if (write->at == write->all.size()) {
        return csi_write_response(*write, context);
    }
    const CsiWrite::One& one = write->one();
    if (!one.creates && !one.validates) {
        return expand_volume(write, context);
    }
    const protocol::CsiRequest request{
        one.creates ? CsiMethod::CreateVolume : CsiMethod::ValidateVolumeCapabilities,
        one.volume.plugin_id,
        one.volume
    };
    return ask_controller(context, request, [write](const Context& c, Result<CsiAnswer> response) {
        CsiWrite::One& requested = write->one();
        if (!response) {
            const char* verb = requested.creates ? "create" : "validate";
            return write_failed(
                write, fmt::format("controller {} volume: {}", verb, response.error().message), c
            );
        }
        if (requested.creates) {
            requested.volume.external_id = std::move(response->external_id);
            requested.volume.capacity = response->capacity;
            requested.volume.context = std::move(response->context);
            requested.volume.topologies = std::move(response->topologies);
        }
        return expand_volume(write, c);
    });
}

Result<CSIVolume> read_csi_volume(
    const Value& given, const Request& request, const Context& context
) {
    NL_TRY(CSIVolume volume, wire::from_value<CSIVolume>(given));
    volume.namespace_ = volume.namespace_.empty() ? namespace_of(request) : volume.namespace_;
    const policy::CapabilitySet needed = policy::bit(policy::Capability::CsiWriteVolume);
    if (!may(context, volume.namespace_, needed)) {
        return std::unexpected(missing_capability(needed, volume.namespace_));
    }
    if (context.state.namespace_(volume.namespace_) == nullptr) {
        return fail(ErrorCode::Internal, "nonexistent namespace \"{}\"", volume.namespace_);
    }
    if (const std::string problems = csi_problems(volume); !problems.empty()) {
        return fail(ErrorCode::Internal, "{}", problems);
    }
    return specified(std::move(volume));
}

Outcome write_volumes(const Request& request, bool creates, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    const Value* given = member(body, "Volumes");
    const Value::List* list = given != nullptr ? given->as_list() : nullptr;
    if (list == nullptr || list->empty()) {
        return csi_failure("missing volume definition");
    }
    if (list->size() > kCsiVolumesPerRequest) {
        return text_response(
            400, fmt::format("a request can contain at most {} volumes", kCsiVolumesPerRequest)
        );
    }
    const auto write = std::make_shared<CsiWrite>();
    for (const Value& item : *list) {
        NL_TRY(CSIVolume volume, read_csi_volume(item, request, context));
        NL_TRY(CsiWrite::One one, planned(std::move(volume), creates, context));
        const CSIVolume* old = context.state.csi_volume(one.volume.namespace_, one.volume.id);
        const bool overrides = bool_member(body, "PolicyOverride");
        NL_TRY(const auto& admitted, admit_csi_volume(one.volume, old, overrides, context));
        write->warnings.insert(write->warnings.end(), admitted.begin(), admitted.end());
        write->all.push_back(std::move(one));
    }
    return write_next(write, context);
}

}  // namespace

Outcome create_csi_volumes(const Request& request, const PathValues&, const Context& context) {
    return write_volumes(request, true, context);
}

Outcome register_csi_volumes(
    const Request& request, const PathValues& path, const Context& context
) {
    if (!path.values.empty() && path[0].contains('/')) {
        return text_response(404, "resource not found");
    }
    return write_volumes(request, false, context);
}

}  // namespace nl::api
