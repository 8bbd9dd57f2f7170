#include "cli/submit/input_table.h"

#include "base/failure.h"
#include "base/letters.h"
#include "base/strings.h"
#include "cli/output/one_line.h"
#include "hcl/user_text.h"
#include "model/runs/item_row.h"
#include "model/runs/stored_inputs.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <map>
#include <optional>
#include <ranges>
#include <set>
#include <utility>

namespace nl::cli {
namespace {

/// A tab comes first, because a value rarely contains one.
constexpr std::string_view kTableSeparators = "\t,;|";
/// Each column becomes four environment variables.
constexpr std::size_t kTableColumnsMax = 1000;
/// Reading stops at these limits, which leave room for comments and for a spreadsheet's empty
/// cells.
constexpr std::size_t kReadRowsMax = model::kStoredInputsMax + 100'000;
constexpr std::size_t kReadColumnsMax = 16'384;
constexpr std::size_t kTitleRowsMax = 10;
constexpr std::size_t kQuotedCellWidth = 60;

struct SplitTable {
    char separator{};
    /// Without the rows that have no value. After an error, those before it.
    std::vector<TableRow> rows{};
    std::string error{};
    bool is_too_large{};
    std::size_t row_count{};

    std::size_t width() const { return rows.empty() ? 0 : rows.front().values.size(); }
    bool is_rectangular() const {
        return error.empty() && std::ranges::all_of(rows, [&](const TableRow& row) {
                   return row.values.size() == width();
               });
    }
};

bool is_blank_cell(const std::string& value) {
    return strings::trim(value).empty();
}

bool is_whole_number(std::string_view text) {
    return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

/// Follows RFC 4180. As in spreadsheets, a quote inside a value without quotes is a character.
SplitTable scan_table(std::string_view text, char separator, std::size_t line, bool keeps_rows) {
    enum class Place : unsigned char { Start, Plain, Quoted, Closed };
    SplitTable out{.separator = separator};
    TableRow row{.line = line, .values = {""}};
    Place place = Place::Start;
    std::size_t quote_line = 0;
    for (std::size_t at = 0; at <= text.size(); ++at) {
        if (out.row_count > kReadRowsMax || row.values.size() > kReadColumnsMax) {
            out.error = fmt::format(
                "the table is too large at line {}: a job takes {} rows of {} columns, so submit "
                "it in parts",
                line,
                model::kStoredInputsMax,
                kTableColumnsMax
            );
            out.is_too_large = true;
            return out;
        }
        const char c = at < text.size() ? text[at] : '\n';
        line += c == '\n' ? 1U : 0U;
        if (c == '"' && place != Place::Plain) {
            // The second of two quotes is a character of the value.
            row.values.back() += place == Place::Closed ? "\"" : "";
            quote_line = place == Place::Start ? line : quote_line;
            place = place == Place::Quoted ? Place::Closed : Place::Quoted;
        } else if (place == Place::Quoted) {
            row.values.back() += c;
        } else if (c == separator) {
            row.values.emplace_back();
            place = Place::Start;
        } else if (c == '\n') {
            const bool has_value = !std::ranges::all_of(row.values, is_blank_cell);
            out.row_count += has_value ? 1U : 0U;
            if (has_value && keeps_rows) {
                out.rows.push_back(row);
            }
            row.line = line;
            row.values.assign(1, "");
            place = Place::Start;
        } else if (place == Place::Closed) {
            out.error = fmt::format(
                "line {} has text after a closing quote: put the whole value in quotes, and double "
                "each quote in it",
                line
            );
            return out;
        } else {
            row.values.back() += c;
            place = Place::Plain;
        }
    }
    if (place == Place::Quoted) {
        out.error = fmt::format("line {} opens a quote that is never closed", quote_line);
    }
    return out;
}

SplitTable split_table(std::string_view text, char separator, std::size_t line) {
    // A table that is refused must not fill the memory first.
    if (std::cmp_greater(std::ranges::count(text, '\n'), kReadRowsMax)) {
        if (SplitTable counted = scan_table(text, separator, line, false); counted.is_too_large) {
            return counted;
        }
    }
    return scan_table(text, separator, line, true);
}

/// The header decides. Without a separator there, the table has one column, or a title.
Result<SplitTable> split_at_separator(std::string_view text, const std::string& name) {
    constexpr std::string_view kHint = "sep=";
    const std::string_view first = text.substr(0, text.find('\n'));
    // Excel reads and writes this line.
    if (const std::string_view hint = strings::trim(first, "\"");
        hint.starts_with(kHint) && hint.size() == kHint.size() + 1) {
        return split_table(text.substr(first.size()), hint.back(), 1);
    }
    std::vector<SplitTable> all;
    for (const char separator : kTableSeparators) {
        if (all.emplace_back(split_table(text, separator, 1)).row_count > kReadRowsMax) {
            return std::move(all.back());
        }
    }
    std::vector<const SplitTable*> fitting;
    for (const SplitTable& table : all) {
        if (table.width() > 1 && table.is_rectangular()) {
            fitting.push_back(&table);
        }
    }
    if (fitting.size() > 1 && fitting[0]->separator != '\t') {
        return failure(
            "{0}: line {1} can be split at \"{2}\" or at \"{3}\": to choose, add a first line such "
            "as sep={3}",
            name,
            fitting[0]->rows.front().line,
            fitting[0]->separator,
            fitting[1]->separator
        );
    }
    if (!fitting.empty()) {
        return *fitting.front();
    }
    if (const auto cut = std::ranges::find_if(all, &SplitTable::is_too_large); cut != all.end()) {
        return *cut;
    }
    // The caller reports the row that does not fit.
    if (const auto widest = std::ranges::max_element(all, {}, &SplitTable::width);
        widest->width() > 1) {
        return *widest;
    }
    if (hcl::has_extension(name, ".tsv")) {
        return all.at(0);
    }
    const auto below_title = std::ranges::find_if(all, [](const SplitTable& table) {
        return std::ranges::count_if(table.rows, [](const TableRow& row) {
                   return row.values.size() > 1;
               }) > 1;
    });
    return below_title != all.end() ? *below_title : all.at(1);
}

/// Spreadsheets fill every row with empty values up to the widest one.
Result<void> fit_rows_to_header(InputTable& table) {
    std::vector<std::string>& names = table.header.values;
    while (is_blank_cell(names.back())) {
        names.pop_back();
    }
    for (TableRow& row : table.rows) {
        while (row.values.size() > names.size() && is_blank_cell(row.values.back())) {
            row.values.pop_back();
        }
        if (row.values.size() != names.size()) {
            return failure(
                "{}: line {} has {} value{}, but the header on line {} has {}: remove any title "
                "above the header or note below the table, and put a value with a separator in "
                "quotes{}",
                table.name,
                row.line,
                row.values.size(),
                row.values.size() == 1 ? "" : "s",
                table.header.line,
                names.size(),
                names.size() == 1 ? ". If the table has only one column, add the first line sep=,"
                                  : ""
            );
        }
    }
    for (std::size_t column = names.size(); column-- > 0;) {
        const auto lacks_value = [&](const TableRow& row) {
            return is_blank_cell(row.values[column]);
        };
        if (is_blank_cell(names[column]) && std::ranges::all_of(table.rows, lacks_value)) {
            const auto offset = static_cast<std::ptrdiff_t>(column);
            names.erase(names.begin() + offset);
            for (TableRow& row : table.rows) {
                row.values.erase(row.values.begin() + offset);
            }
        }
    }
    return {};
}

Result<void> check_table_header(InputTable& table) {
    std::vector<std::string>& names = table.header.values;
    const std::string place = fmt::format("{}: line {}", table.name, table.header.line);
    if (names.size() > kTableColumnsMax) {
        return failure(
            "{} has {} columns, but the limit is {}", place, names.size(), kTableColumnsMax
        );
    }
    const auto repeated = std::ranges::find(table.rows, names, &TableRow::values);
    if (repeated != table.rows.end() && names.size() > 1) {
        return failure("{}: line {} repeats the header: remove it", table.name, repeated->line);
    }
    std::set<std::string> seen;
    for (std::size_t column = 0; column < names.size(); ++column) {
        const auto is_padded = [&](const TableRow& row) {
            return strings::trim(row.values[column], " \t") != row.values[column];
        };
        const auto padded = std::ranges::find_if(table.rows, is_padded);
        if (padded != table.rows.end() && is_padded(table.header)) {
            return failure(
                "{} has spaces next to its separators, which would become a part of the values: "
                "remove them",
                place
            );
        }
        if (padded != table.rows.end() && table.warnings.empty()) {
            table.warnings.push_back(fmt::format(
                "A value on line {} of {} begins or ends with a space, which is kept.",
                padded->line,
                table.name
            ));
        }
        names[column] = std::string(strings::trim(names[column]));
        // R and pandas leave the column with the names of the rows without a name.
        if (names[column].empty() && column > 0) {
            return failure(
                "{} has no name for column {}: name it, or remove the line if it is a title",
                place,
                column + 1
            );
        }
        if (!seen.insert(names[column]).second) {
            return failure(
                "{} has two columns named \"{}\": rename one",
                place,
                one_line(names[column], kQuotedCellWidth)
            );
        }
    }
    return {};
}

/// Returns what the braces enclose that name no column, each with whether it is a part of a path,
/// and whether any braces name a column by its name.
std::pair<std::map<std::string, bool>, bool> unknown_column_names(
    std::span<const std::string> words, std::span<const std::string> columns
) {
    std::map<std::string, bool> unknown;
    bool has_known_name = false;
    for (const std::string& word : words) {
        for (std::size_t at = word.find('{'); at != std::string::npos;
             at = word.find('{', at + 1)) {
            const std::size_t end = word.find_first_of("{}", at + 1);
            if (end == std::string::npos || word[end] != '}' || (at > 0 && word[at - 1] == '$')) {
                continue;
            }
            const std::string inside(
                strings::trim_right(std::string_view(word).substr(at + 1, end - at - 1), "/.")
            );
            if (const auto mark = model::input_mark_at(word, at, columns)) {
                has_known_name = has_known_name || (mark->column && !is_whole_number(inside));
            } else if (!inside.empty()) {
                unknown[inside] = unknown[inside] || is_name_in_path(word, at, end);
            }
        }
    }
    return {std::move(unknown), has_known_name};
}

/// A title that is as wide as the table looks like a header, and spaces like a part of one name.
Result<void> check_header_is_right(const InputTable& table, const std::string& wanted) {
    for (const TableRow& row : table.rows | std::views::take(kTitleRowsMax)) {
        if (std::ranges::count(row.values, wanted) > 0) {
            return failure(
                "{}: the header on line {} has no column {{{}}}, but line {} has: remove the title "
                "above it",
                table.name,
                table.header.line,
                wanted,
                row.line
            );
        }
    }
    const std::vector<std::string>& names = table.header.values;
    const std::string spaced = strings::replace_all(names.front(), ":", " ");
    if (names.size() == 1 && std::ranges::count(strings::split(spaced, " "), wanted) > 0) {
        return failure(
            "{}: line {} is one column named \"{}\": separate the columns with commas, semicolons "
            "or tabs",
            table.name,
            table.header.line,
            one_line(names.front(), kQuotedCellWidth)
        );
    }
    return {};
}

}  // namespace

bool is_name_in_path(std::string_view word, std::size_t open, std::size_t close) {
    constexpr std::array<std::string_view, 7> kStatements{
        "print", "next", "exit", "getline", "p", "d", "q"
    };
    constexpr std::string_view kSeparators = " \t\n;|&()<>";
    const std::string_view name = word.substr(open + 1, close - open - 1);
    if (name.find_first_of(",;:$=()\"'") != std::string_view::npos || name.contains("..") ||
        std::ranges::count(kStatements, strings::split(strings::trim(name), " ").front()) > 0) {
        return false;
    }
    const std::size_t start = word.find_last_of(kSeparators, open) + 1;
    const std::string_view path =
        word.substr(start, word.find_first_of(kSeparators, close) - start);
    return path.find_first_of("/.") != std::string_view::npos ||
           strings::trim_right(word.substr(0, start)).ends_with('>');
}

Result<InputTable> read_input_table(
    std::string bytes, std::string name, std::string_view comments
) {
    NL_TRY(std::string text, hcl::user_text(std::move(bytes), name));
    // A file that was converted twice has two carriage returns.
    text = strings::replace_all(strings::replace_all(text, "\r\r\n", "\n"), "\r\n", "\n");
    std::ranges::replace(text, '\r', '\n');
    NL_TRY(SplitTable split, split_at_separator(text, name));
    if (!split.error.empty()) {
        return failure("{}: {}", name, split.error);
    }
    // A value in quotes is data, so this looks at the line itself.
    const auto lines = strings::split(text, "\n");
    const std::size_t header = split.rows.empty() ? 0 : split.rows.front().line;
    const auto is_comment = [&](const TableRow& row) {
        return row.line > header && strings::trim(lines.at(row.line - 1)).starts_with('#');
    };
    if (const auto row = std::ranges::find_if(split.rows, is_comment);
        row != split.rows.end() && comments.empty()) {
        return failure(
            "{}: line {} begins with #. To leave such rows out, add -comments=skip. If they are "
            "data, add -comments=run",
            name,
            row->line
        );
    }
    if (comments == "skip") {
        std::erase_if(split.rows, is_comment);
    }
    if (split.rows.size() < 2) {
        return failure(
            "{} needs a header with the names of the columns, and at least one row", name
        );
    }
    InputTable out{.name = std::move(name), .header = std::move(split.rows.front())};
    std::move(split.rows.begin() + 1, split.rows.end(), std::back_inserter(out.rows));
    NL_TRY_VOID(fit_rows_to_header(out));
    NL_TRY_VOID(check_table_header(out));
    const std::string label = lower_case(strings::trim(out.rows.back().values.front(), " :"));
    if (label == "total" || label == "totals" || label == "sum" || label == "grand total") {
        out.warnings.push_back(fmt::format(
            "Line {} of {} looks like a row of totals, but runs like any other row.",
            out.rows.back().line,
            out.name
        ));
    }
    return out;
}

Result<std::vector<std::string>> check_column_names(
    const InputTable& table,
    std::span<const std::string> words,
    std::span<const std::string> outputs
) {
    constexpr std::size_t kCharactersPerTypo = 3;
    const std::vector<std::string>& columns = table.header.values;
    auto [unknown, has_known_name] = unknown_column_names(words, columns);
    const auto [unknown_in_outputs, has_known_output] = unknown_column_names(outputs, columns);
    has_known_name = has_known_name || has_known_output;
    for (const std::string& name : unknown_in_outputs | std::views::keys) {
        unknown[name] = true;
    }
    std::vector<std::string> warnings;
    for (const auto& [name, is_in_path] : unknown) {
        if (!has_known_name && !is_whole_number(name)) {
            NL_TRY_VOID(check_header_is_right(table, name));
        }
        // All rows would share that file.
        if (is_in_path) {
            return failure(
                "{{{}}} in a path names no column of {}. The columns are: {}. If the command needs "
                "these braces, build the name in a script",
                name,
                table.name,
                one_line(model::join_row(columns), 2 * kQuotedCellWidth)
            );
        }
        const auto is_near = [typed = lower_case(name)](const std::string& column) {
            return strings::edit_distance(lower_case(column), typed) <=
                   typed.size() / kCharactersPerTypo;
        };
        if (is_whole_number(name) || std::ranges::any_of(columns, is_near)) {
            warnings.push_back(fmt::format(
                "{{{}}} names no column of {}, so it stays as it is. The columns are: {}",
                name,
                table.name,
                one_line(model::join_row(columns), 2 * kQuotedCellWidth)
            ));
        }
    }
    // Only a name proves that the first line is a header, and neither a title nor a row.
    if (!has_known_name) {
        warnings.push_back(fmt::format(
            "Line {} of {} is the header, so it does not run: {}",
            table.header.line,
            table.name,
            one_line(model::join_row(columns), 2 * kQuotedCellWidth)
        ));
    }
    return warnings;
}

}  // namespace nl::cli
