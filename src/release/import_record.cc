#include "release/import_record.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "compose/env_secrets.h"
#include "crypto/hash.h"

#include <fmt/format.h>

namespace nl::release {
namespace {

constexpr std::size_t kValueHashBytes = 8;

}  // namespace

std::string hash_of_value(const std::string& value) {
    return hex_encode(crypto::sha256(value).substr(0, kValueHashBytes));
}

void supersede_user_value(StringMap& record, const std::string& item) {
    const auto mark = record.find(item + kSetByUser);
    if (mark != record.end() && !mark->second.starts_with(kSuperseded)) {
        mark->second = kSuperseded + mark->second;
    }
}

StringMap read_import_record(const StringMap& items) {
    StringMap out;
    if (const auto record = items.find(compose::kImportedItems); record != items.end()) {
        for (const std::string_view entry : strings::split(record->second, " ")) {
            if (const std::size_t sign = entry.rfind('='); sign != std::string_view::npos) {
                out[std::string(entry.substr(0, sign))] = entry.substr(sign + 1);
            }
        }
    }
    return out;
}

std::string write_import_record(const StringMap& record) {
    std::string text;
    for (const auto& [name, hash] : record) {
        text += fmt::format(" {}={}", name, hash);
    }
    return text;
}

}  // namespace nl::release
