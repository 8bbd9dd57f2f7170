#pragma once
// The text of a job file, put together from values. Whatever a value holds comes out of the job
// language, and of the node that fills in `${...}` at run time, as it went in.

#include "base/error.h"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace nl::compose {

/// An expression for text that nodes fill variables into: most of a task. Longer texts of whole
/// lines become heredocs.
std::string hcl_text(std::string_view text);
/// The same for text that nodes leave as it is: the data of templates.
std::string hcl_raw_text(std::string_view text);
std::string hcl_list(const std::vector<std::string>& texts);
/// `{ name = "value" }` over several lines.
std::string hcl_map(const std::vector<std::pair<std::string, std::string>>& pairs);
/// A key of a map.
std::string hcl_key(std::string_view name);
/// Whether it can be the name of an argument.
bool is_hcl_name(std::string_view name);

/// The text in the usual layout. Errors: InvalidArgument if the parser rejects it, as it does one
/// that is too large; the message starts with `origin`.
Result<std::string> formatted_job_file(const std::string& text, std::string_view origin);

/// The lines between a block's braces: arguments first, whenever they were set.
class HclBody {
public:
    void set(std::string_view name, std::string_view expression);
    void set_text(std::string_view name, std::string_view text) { set(name, hcl_text(text)); }
    /// Does nothing for an empty list.
    void set_list(std::string_view name, const std::vector<std::string>& texts);
    void comment(std::string_view text);
    void blank_line();
    /// A block; valid as long as this is.
    HclBody& block(std::string_view type, const std::vector<std::string>& labels = {});

    /// Takes over what another one has.
    void append(HclBody&& other);

    bool empty() const { return items_.empty(); }
    std::string str() const;

private:
    struct Item {
        std::string line;
        std::unique_ptr<HclBody> body;
    };
    std::vector<Item> items_;
    /// The first so many are arguments.
    std::ptrdiff_t arguments_{};
};

}  // namespace nl::compose
