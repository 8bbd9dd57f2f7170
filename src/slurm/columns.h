#pragma once
// The formats of squeue and sinfo, such as "%.18i %j" and "JobID:10,Name".

#include "slurm/option_table.h"
#include "slurm/options.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::slurm {

inline constexpr std::int64_t kColumnWidthMax = 4096;

/// A field has a letter for --format, a name for --Format, or both.
struct FieldName {
    char letter{};
    std::string_view name{};
    std::string_view header{};
    /// The value of a field that has no meaning here, or null.
    const char* constant{};
};

/// A format field as the help and the manual list it.
struct FieldSupport {
    std::string name{};
    Support support{};
};

/// Lists the letters and the names of `fields`, and the words of `refused`.
std::vector<FieldSupport> classify_fields(
    const std::vector<FieldName>& fields, std::string_view refused
);

struct Column {
    /// The field's place in the list of names.
    std::size_t field{};
    /// Longer values are cut. Zero fits the value.
    std::size_t width{};
    bool is_right_aligned{};
    /// The sign # in the place of the width asks for that of the longest value.
    bool fits_longest{};
    std::string suffix{};
};

struct Layout {
    std::string prefix{};
    std::vector<Column> columns{};
    std::vector<std::string> headers{};

    /// Each row has one value for each column.
    std::string print(std::vector<std::vector<std::string>> rows, bool has_header) const;
};

/// Reads --Format or --format. Without either, it uses `otherwise` as the value of --format.
Result<Layout> read_layout(
    const Options& options, std::string_view otherwise, const std::vector<FieldName>& fields
);

}  // namespace nl::slurm
