#include "api/images/manifest.h"

#include "api/handling/body.h"
#include "base/strings.h"
#include "crypto/hash.h"
#include "wire/value_json.h"

#include <algorithm>
#include <array>

namespace nl::api {
namespace {

constexpr std::size_t kImageNameMax = 200;
constexpr std::size_t kImageTagMax = 128;
constexpr std::string_view kLettersAndDigits = "abcdefghijklmnopqrstuvwxyz0123456789";
constexpr std::string_view kEscapedNamespace = "x.";
constexpr std::string_view kOciIndex = "application/vnd.oci.image.index.v1+json";
constexpr std::array<std::string_view, 2> kImageTypes{
    kOciManifest, "application/vnd.docker.distribution.manifest.v2+json"
};
constexpr std::array<std::string_view, 2> kIndexTypes{
    kOciIndex, "application/vnd.docker.distribution.manifest.list.v2+json"
};

/// Accepts runs of letters and digits separated by ".", "_", "__" or dashes.
bool is_repository_part(std::string_view part) {
    while (!part.empty() && kLettersAndDigits.contains(part.front())) {
        part = strings::trim_left(part, kLettersAndDigits);
        if (part.empty()) {
            return true;
        }
        const std::string_view gap = part.substr(0, part.find_first_of(kLettersAndDigits));
        if (gap != "." && gap != "_" && gap != "__" && !strings::trim(gap, "-").empty()) {
            return false;
        }
        part.remove_prefix(gap.size());
    }
    return false;
}

Result<ImageLayer> described_layer(const Value* descriptor) {
    ImageLayer out;
    if (descriptor != nullptr) {
        out = {text_member(*descriptor, "digest"), int_member(*descriptor, "size").value_or(-1)};
    }
    if (!is_digest(out.digest) || out.size < 0) {
        return fail(
            ErrorCode::InvalidArgument,
            "invalid manifest: every descriptor must have a size and a sha256 digest"
        );
    }
    return out;
}

const Value::List& listed_in(const Value& document, std::string_view name) {
    static const Value::List kNone;
    const Value* list = member(document, name);
    return list == nullptr || list->as_list() == nullptr ? kNone : *list->as_list();
}

}  // namespace

bool is_digest(std::string_view text) {
    return text.size() == kDigestPrefix.size() + 2 * crypto::kSha256Bytes &&
           text.starts_with(kDigestPrefix) &&
           text.find_first_not_of("0123456789abcdef", kDigestPrefix.size()) == std::string::npos;
}

std::string digest_of(BytesView content) {
    return std::string(kDigestPrefix) + hex_encode(crypto::sha256(content));
}

bool is_image_name(std::string_view text) {
    return text.size() <= kImageNameMax &&
           std::ranges::all_of(strings::split(text, "/"), is_repository_part);
}

bool is_image_tag(std::string_view text) {
    return !text.empty() && text.size() <= kImageTagMax && text[0] != '.' && text[0] != '-' &&
           std::ranges::all_of(text, [](char c) {
               return kLettersAndDigits.contains(c) || (c >= 'A' && c <= 'Z') || c == '_' ||
                      c == '.' || c == '-';
           });
}

std::string ImageRef::str() const {
    return fmt::format("{}{}/{}@{}", model::kImageHost, namespace_, name, digest);
}

Result<ImageRef> parse_image_ref(std::string_view text) {
    const auto halves = strings::split(text, "@", 2);
    const auto parts = strings::split(halves[0], "/", 3);
    if (!text.starts_with(model::kImageHost) || halves.size() != 2 || !is_digest(halves[1]) ||
        parts.size() != 3 || parts[1].empty() || !is_image_name(parts[2])) {
        return fail(
            ErrorCode::InvalidArgument,
            "\"{}\" must have the form {}NAMESPACE/NAME@sha256:DIGEST, without a tag",
            text,
            model::kImageHost
        );
    }
    return ImageRef{std::string(parts[1]), std::string(parts[2]), std::string(halves[1])};
}

std::string namespace_to_repository(std::string_view ns) {
    return is_repository_part(ns) ? std::string(ns)
                                  : std::string(kEscapedNamespace) + hex_encode(ns);
}

std::string repository_to_namespace(std::string_view part) {
    return part.starts_with(kEscapedNamespace)
               ? hex_decode(part.substr(kEscapedNamespace.size())).value_or(std::string(part))
               : std::string(part);
}

Result<Manifest> parse_manifest(std::string_view text) {
    if (text.size() > kManifestBytesMax) {
        return fail(
            ErrorCode::TooLarge, "the manifest exceeds the limit of {} bytes", kManifestBytesMax
        );
    }
    const auto document = wire::parse_json(text);
    if (!document || int_member(*document, "schemaVersion") != 2) {
        return fail(
            ErrorCode::InvalidArgument, "invalid manifest: expected JSON with schemaVersion 2"
        );
    }
    const bool is_index = member(*document, "manifests") != nullptr;
    const auto& types = is_index ? kIndexTypes : kImageTypes;
    Manifest out;
    out.media_type = text_member(*document, "mediaType");
    if (out.media_type.empty()) {
        out.media_type = types.front();
    }
    if (std::ranges::count(types, out.media_type) == 0) {
        return fail(ErrorCode::InvalidArgument, "unsupported manifest type \"{}\"", out.media_type);
    }
    if (!is_index) {
        NL_TRY(out.layers.emplace_back(), described_layer(member(*document, "config")));
        for (const Value& layer : listed_in(*document, "layers")) {
            NL_TRY(out.layers.emplace_back(), described_layer(&layer));
        }
        return out;
    }
    for (const Value& entry : listed_in(*document, "manifests")) {
        NL_TRY(ImageLayer child, described_layer(&entry));
        out.manifests.push_back(std::move(child.digest));
        const Value* platform = member(entry, "platform");
        std::string architecture =
            platform == nullptr ? "" : text_member(*platform, "architecture");
        // Builders store attestations as images with the architecture "unknown".
        if (!architecture.empty() && architecture != "unknown" &&
            std::ranges::count(out.architectures, architecture) == 0) {
            out.architectures.push_back(std::move(architecture));
        }
    }
    return out;
}

}  // namespace nl::api
