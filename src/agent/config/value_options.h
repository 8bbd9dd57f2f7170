#pragma once
// Reads the free-form blocks of the configuration: what is missing or of another kind is the given
// default.

#include "base/size_text.h"
#include "base/time.h"
#include "base/value.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::agent {

std::string text_option(const ValueMap& block, std::string_view key);
bool flag_option(const ValueMap& block, std::string_view key, bool otherwise);
std::int64_t number_option(const ValueMap& block, std::string_view key, std::int64_t otherwise);
std::uint64_t size_option(const ValueMap& block, std::string_view key, std::uint64_t otherwise);
Duration time_option(const ValueMap& block, std::string_view key, Duration otherwise);
/// A block within the block (HCL gives a list of them, JSON may give one); empty if it is missing.
ValueMap block_option(const ValueMap& block, std::string_view key);
/// The same, but of several the first, not the last.
ValueMap first_block_option(const ValueMap& block, std::string_view key);
/// Nullopt where the key is missing.
std::optional<std::vector<std::string>> list_option(const ValueMap& block, std::string_view key);

}  // namespace nl::agent
