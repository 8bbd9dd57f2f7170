#pragma once
// What takes longer to find out about a machine than a node takes to start: graphics cards
// (NVIDIA's management library, loaded at run time where it is installed) and the cloud it runs in
// (told from the firmware's words; only then is the metadata address asked, briefly). Blocking; for
// a thread that may wait.

#include "base/error.h"
#include "base/value.h"
#include "drivers/fingerprint/card_inventory.h"
#include "model/node.h"

#include <string>
#include <vector>

namespace nl::drivers {

/// `block` is plugin "nomad-device-nvidia" { config { enabled, ignored_gpu_ids } }. Errors:
/// InvalidArgument (the block), and Unavailable if the library has not responded, which says nothing
/// about the cards.
Result<CardScan> find_nvidia_devices(const ValueMap& block = {});
/// The device nodes that a program needs for these cards or instances of cards
/// ("GPU-...,MIG-..."): each one's own and those that all share. Empty without cards; blocks for a
/// moment. Errors: Unavailable if a card that an earlier scan has found is lost, which also
/// counts in missing_card_reports().
Result<std::vector<std::string>> nvidia_device_nodes(const std::string& cards);
/// Grows whenever a task has found its card missing, so that the cards can be scanned at once.
std::uint64_t missing_card_reports();

/// platform.<cloud>.* and unique.platform.<cloud>.*, as Nomad names them; empty elsewhere. `wanted`
/// names clouds to ask though the firmware does not name them ("env_aws", "env_gce", "env_azure",
/// "env_digitalocean"); `refused` those never to ask. Takes a few seconds at most.
StringMap cloud_attributes(
    const std::vector<std::string>& wanted, const std::vector<std::string>& refused
);
/// The node's `Links` that follow from these attributes.
StringMap cloud_links(const StringMap& attributes);

}  // namespace nl::drivers
