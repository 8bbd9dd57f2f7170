#include "compose/services/gpus.h"

#include "compose/value_parsers.h"

#include <algorithm>

namespace nl::compose {
namespace {

/// Returns the entries of both spellings. Only the first one is converted.
std::vector<const Node*> gpu_requests_of(const Node& service) {
    const Node* reserved = &service;
    for (const char* key : {"deploy", "resources", "reservations", "devices"}) {
        reserved = reserved == nullptr ? nullptr : reserved->find(key);
    }
    std::vector<const Node*> out;
    for (const Node* list : {reserved, service.find("gpus")}) {
        if (list == nullptr) {
            continue;
        }
        if (list->items.empty()) {
            out.push_back(list);
        }
        for (const Node& entry : list->items) {
            out.push_back(&entry);
        }
    }
    return out;
}

void note_gpu_selection(Draft& draft, const Node& service, const Node& request) {
    for (const char* key : {"device_ids", "driver"}) {
        const Node* node = request.find(key);
        if (node != nullptr &&
            (!node->items.empty() || (!node->text.empty() && node->text != "nvidia"))) {
            draft.note(
                *node,
                "{}: {} is ignored, so any NVIDIA GPU may be used; add a constraint to the device "
                "block to select one",
                service.name,
                key
            );
        }
    }
    const Node* capabilities = request.find("capabilities");
    if (capabilities == nullptr) {
        return;
    }
    for (const Node& one : capabilities->items) {
        if (one.text != "gpu" && one.text != "nvidia") {
            draft.note(
                one,
                "{}: {} under the GPU's capabilities is ignored; NVIDIA_DRIVER_CAPABILITIES in the "
                "environment or the image selects them",
                service.name,
                one.text
            );
        }
    }
}

void note_cdi_gpus(Draft& draft, const Node& service) {
    const Node* devices = service.find("devices");
    if (devices == nullptr) {
        return;
    }
    for (const Node& one : devices->items) {
        if ((one.text + one.text_at("source")).contains("/gpu=")) {
            draft.note(
                one, "{}: devices takes only paths; request the GPU with gpus instead", service.name
            );
        }
    }
}

}  // namespace

void add_gpu_request(Draft& draft, const Node& service, HclBody& resources) {
    note_cdi_gpus(draft, service);
    const std::vector<const Node*> requests = gpu_requests_of(service);
    if (requests.empty()) {
        return;
    }
    const Node& first = *requests.front();
    const Node* ids = first.find("device_ids");
    const std::int64_t count = ids != nullptr ? static_cast<std::int64_t>(ids->items.size())
                                              : read_number(first.text_at("count")).value_or(0);
    if (count < 1) {
        draft.note(
            first, "{} gets one GPU: set count in its device block to request more", service.name
        );
    }
    note_gpu_selection(draft, service, first);
    if (requests.size() > 1) {
        draft.note(
            *requests[1],
            "{}: only its first GPU request is converted; raise the count of that one instead",
            service.name
        );
    }
    resources.block("device", {"nvidia/gpu"})
        .set("count", std::to_string(std::max<std::int64_t>(count, 1)));
}

void read_gpu_environment(
    Draft& draft, const Node& service, const std::optional<std::string>& visible
) {
    const bool hides_gpus = visible == "" || visible == "none" || visible == "void";
    const bool is_explicit = !gpu_requests_of(service).empty();
    const bool has_runtime = service.text_at("runtime") == "nvidia";
    const bool is_implicit = !is_explicit && !hides_gpus && (has_runtime || visible.has_value());
    if (is_implicit && (!has_runtime || draft.deployment == nullptr)) {
        draft.note(
            service,
            "{} gets no GPU, because {} reserves none; add gpus: all",
            service.name,
            has_runtime ? "runtime: nvidia" : "NVIDIA_VISIBLE_DEVICES"
        );
        return;
    }
    draft.settings[service.name].prefers_gpu = is_implicit;
    if (visible && (is_explicit || is_implicit)) {
        draft.note(
            service,
            "{}: NVIDIA_VISIBLE_DEVICES is replaced by the GPUs that the service has reserved",
            service.name
        );
    }
}

}  // namespace nl::compose
