#pragma once
// What the commands of volumes do for CSI volumes.

#include "cli/context.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace nl::cli {

// ---- csi_spec.cc

extern const std::string_view kCsiExample;
extern const std::string_view kCsiJsonExample;
/// Creates or registers the volume of a specification, in which blocks are lists of maps. `backup`
/// as schedule_new_volume takes it.
Result<int> write_csi_volume(
    Context& context, Api& api, const Value::Map& specification, bool creates, const Value& backup
);

// ---- volume_write.cc

/// "10GiB", "500 MB" or a number of bytes.
Result<std::int64_t> read_volume_size(const std::string& text);

// ---- csi_status.cc

std::string mount_options_text(Doc options);
/// Sections of `volume status`; nothing where there is nothing to say.
void show_topologies(const Context& context, Doc volume);
void show_claims(const Context& context, Doc volume);
/// What the storage of each plugin that can tell says it has.
Result<int> show_external_volumes(const Context& context, Api& api);
Result<int> show_csi_plugins(Context& context);

}  // namespace nl::cli
