#include "cli/settings_file.h"

#include "cli/hcl_input.h"

namespace nl::cli {

Result<SettingsBlocks> read_settings(const std::string& text, const std::string& name) {
    HclInput input(text, name);
    SettingsBlocks out;
    for (const hcl::BodyBlock& block : input.top().blocks) {
        Value& known = out.try_emplace(block.type, Value::Map{}).first->second;
        for (auto& [key, value] : input.values(input.read(block.body))) {
            known.as_map()->insert_or_assign(key, std::move(value));
        }
    }
    NL_TRY_VOID(input.status());
    return out;
}

}  // namespace nl::cli
