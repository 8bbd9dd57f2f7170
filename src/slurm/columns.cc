#include "slurm/columns.h"

#include "base/failure.h"
#include "base/letters.h"
#include "base/strings.h"
#include "slurm/values.h"

#include <algorithm>

namespace nl::slurm {
namespace {

constexpr std::size_t kNamedColumnWidth = 20;

/// Reads [.][WIDTH], and returns the rest.
std::string_view read_width(std::string_view text, Column& column) {
    column.is_right_aligned = text.starts_with('.');
    text.remove_prefix(column.is_right_aligned ? 1 : 0);
    column.fits_longest = text.starts_with('#');
    text.remove_prefix(column.fits_longest ? 1 : 0);
    const std::string_view rest = strings::trim_left(text, "0123456789");
    const std::int64_t width = parse_number(text.substr(0, text.size() - rest.size())).value_or(0);
    column.width = static_cast<std::size_t>(std::min(width, kColumnWidthMax));
    return rest;
}

Result<Layout> parse_letters(std::string_view format, const std::vector<FieldName>& fields) {
    const auto parts = strings::split(format, "%");
    Layout out{.prefix = std::string(parts[0])};
    for (const std::string_view part : std::span(parts).subspan(1)) {
        Column& column = out.columns.emplace_back();
        const std::string_view rest = read_width(part, column);
        const auto found = std::ranges::find_if(fields, [&](const FieldName& field) {
            return field.letter != '\0' && rest.starts_with(field.letter) && rest != "all";
        });
        if (found == fields.end()) {
            return failure("the format field %{} is unknown or not supported", strings::trim(rest));
        }
        column.field = static_cast<std::size_t>(found - fields.begin());
        column.suffix = rest.substr(1);
    }
    return out;
}

Result<Layout> parse_names(std::string_view format, const std::vector<FieldName>& fields) {
    Layout out;
    for (const std::string_view entry : strings::split(format, ",")) {
        const auto parts = strings::split(entry, ":", 2);
        const auto found = std::ranges::find(fields, lower_case(parts[0]), &FieldName::name);
        if (found == fields.end() || parts[0].empty()) {
            return failure("the format field \"{}\" is unknown or not supported", parts[0]);
        }
        Column column{static_cast<std::size_t>(found - fields.begin()), kNamedColumnWidth};
        if (parts.size() == 2) {
            column.suffix = read_width(parts[1], column);
        }
        out.columns.push_back(std::move(column));
    }
    return out;
}

}  // namespace

std::string Layout::print(std::vector<std::vector<std::string>> rows, bool has_header) const {
    if (has_header) {
        rows.insert(rows.begin(), headers);
    }
    std::vector<std::string> lines(rows.size(), prefix);
    for (std::size_t i = 0; i < columns.size(); ++i) {
        const Column& column = columns[i];
        std::size_t width = column.width;
        for (std::size_t row = 0; column.fits_longest && row < rows.size(); ++row) {
            width = std::max(width, rows[row].at(i).size());
        }
        for (std::size_t row = 0; row < rows.size(); ++row) {
            std::string& value = rows[row].at(i);
            const std::size_t padding = width - std::min(width, value.size());
            value.insert(0, column.is_right_aligned ? padding : 0, ' ');
            value.resize(width > 0 ? width : value.size(), ' ');
            lines[row].append(value).append(column.suffix);
        }
    }
    return lines.empty() ? "" : fmt::format("{}\n", fmt::join(lines, "\n"));
}

std::vector<FieldSupport> classify_fields(
    const std::vector<FieldName>& fields, std::string_view refused
) {
    std::vector<FieldSupport> out;
    for (const FieldName& field : fields) {
        const Support support = field.constant == nullptr ? Support::Applied : Support::Accepted;
        if (field.letter != '\0') {
            out.push_back({std::string{'%', field.letter}, support});
        }
        if (!field.name.empty()) {
            out.push_back({std::string(field.name), support});
        }
    }
    for (const std::string_view name : strings::split(refused, " ")) {
        out.push_back({std::string(name), Support::Refused});
    }
    return out;
}

Result<Layout> read_layout(
    const Options& options, std::string_view otherwise, const std::vector<FieldName>& fields
) {
    NL_TRY(
        Layout out,
        options.has("Format") ? parse_names(options.text("Format"), fields)
                              : parse_letters(options.text("format", otherwise), fields)
    );
    for (const Column& column : out.columns) {
        out.headers.emplace_back(fields.at(column.field).header);
    }
    return out;
}

}  // namespace nl::slurm
