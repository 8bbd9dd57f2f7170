#include "release/job_file_merge.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "base/value.h"
#include "hcl/syntax/parser.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

namespace nl::release {
namespace {

constexpr std::size_t kEntryHashDigits = 6;

/// An attribute or a block. A block without lines of its own inside is a leaf, like an attribute.
struct Entry {
    std::string type{};
    /// Identifies it among the entries of its block.
    std::string key{};
    /// The group or task that it belongs to, for messages.
    std::string owner{};
    /// Of a leaf: covers its place in the file and its text.
    std::string hash{};
    /// The indexes of its first line, and of the line after its last.
    std::size_t begin{};
    std::size_t end{};
    std::vector<Entry> children{};
};

/// The attribute that tells blocks of one type apart, if they have no labels.
constexpr std::pair<std::string_view, std::string_view> kIdentifyingAttributes[] = {
    {"artifact", "destination"},
    {"constraint", "attribute"},
    {"mount", "target"},
    {"service", "name"},
    {"template", "destination"},
    {"volume_mount", "destination"},
};

/// Drops the comment, and the spaces outside of strings.
std::string essence_of_line(std::string_view line) {
    std::string out;
    bool is_quoted = false;
    for (std::size_t i = 0; i < line.size() && (is_quoted || line[i] != '#'); ++i) {
        if (is_quoted && line[i] == '\\') {
            out += line.substr(i++, 2);
            continue;
        }
        is_quoted = is_quoted != (line[i] == '"');
        if (is_quoted || (line[i] != ' ' && line[i] != '\t')) {
            out += line[i];
        }
    }
    return out;
}

class ParsedFile {
public:
    explicit ParsedFile(std::string_view written) {
        const std::string text = strings::replace_all(written, "\r\n", "\n");
        for (const std::string_view line : strings::split(strings::trim_right(text, "\n"), "\n")) {
            lines.emplace_back(line);
        }
        hcl::SourceNames names;
        hcl::Diagnostics diagnostics;
        const hcl::Body body = hcl::parse_document(text, names.add("job"), names, diagnostics);
        is_valid = !diagnostics.has_errors();
        if (is_valid) {
            root.children = entries_of(body, "", "job");
        }
    }

    std::vector<std::string> lines;
    Entry root;
    bool is_valid{};

private:
    Entry spanning(const std::string& type, hcl::Pos start, hcl::Pos stop) const {
        const std::size_t end = stop.column == 1 ? stop.line - 1 : stop.line;
        return {
            .type = type, .key = type, .begin = start.line - 1, .end = std::min(end, lines.size())
        };
    }

    std::string essence(const Entry& entry) const {
        std::string out = essence_of_line(lines.at(entry.begin));
        for (std::size_t i = entry.begin + 1; i < entry.end; ++i) {
            out.append("\n").append(strings::trim(lines[i]));
        }
        return out;
    }

    std::string key_of(const hcl::Block& block) const {
        // The user may have renamed the job.
        std::string key = block.type == "job"
                              ? block.type
                              : fmt::format("{} {}", block.type, fmt::join(block.labels, " "));
        for (const hcl::Attribute& one : block.body->attributes) {
            const std::pair<std::string_view, std::string_view> pair(block.type, one.name);
            if (std::ranges::count(kIdentifyingAttributes, pair) > 0) {
                key += essence(spanning(one.name, one.range.start, one.range.end));
            }
        }
        return key;
    }

    /// The parser's limit on nesting bounds the recursion.
    std::vector<Entry> entries_of(
        const hcl::Body& body, const std::string& path, const std::string& owner
    ) const {
        std::vector<Entry> out;
        for (const hcl::Attribute& one : body.attributes) {
            out.push_back(spanning(one.name, one.range.start, one.range.end));
            out.back().owner = owner;
        }
        Map<int> uses;
        for (const hcl::Block& block : body.blocks) {
            Entry entry = spanning(block.type, block.type_range.start, block.body->end_range.end);
            entry.key = key_of(block);
            entry.key += fmt::format("#{}", uses[entry.key]++);
            const bool is_owner =
                (block.type == "group" || block.type == "task") && !block.labels.empty();
            entry.owner =
                is_owner ? fmt::format("{} \"{}\"", block.type, block.labels.front()) : owner;
            if (entry.end > entry.begin + 2) {
                entry.children = entries_of(*block.body, path + "/" + entry.key, entry.owner);
            }
            out.push_back(std::move(entry));
        }
        for (Entry& entry : out) {
            if (entry.children.empty()) {
                const std::string all = path + "/" + entry.key + "\n" + essence(entry);
                entry.hash = fmt::format("{:08x}", crc32c(all)).substr(0, kEntryHashDigits);
            }
        }
        std::ranges::stable_sort(out, {}, &Entry::begin);
        return out;
    }
};

std::vector<const Entry*> leaves_of(const Entry& entry) {
    std::vector<const Entry*> out;
    for (std::vector<const Entry*> open{&entry}; !open.empty();) {
        const Entry* one = open.back();
        open.pop_back();
        if (!one->hash.empty()) {
            out.push_back(one);
        }
        for (const Entry& child : one->children) {
            open.push_back(&child);
        }
    }
    return out;
}

/// How an entry compares with the ancestor. A leaf that differs from it is New.
enum class Origin : unsigned char { Unknown, Unchanged, Changed, New };

class FileMerger {
public:
    FileMerger(const ParsedFile& ours, const ParsedFile& theirs, const MergeBase& base)
        : ours_(ours), theirs_(theirs), base_(base) {
        for (std::size_t at = 0; at < base.hashes.size(); at += kEntryHashDigits) {
            hashes_.insert(base.hashes.substr(at, kEntryHashDigits));
        }
    }

    MergedFile merge() {
        merge_block(ours_.root, theirs_.root, 0);
        const auto is_record = [](const std::string& line) {
            return line.starts_with("# Generated from {") || line.starts_with("# Checksum ");
        };
        for (std::size_t i = 0; i <= ours_.lines.size(); ++i) {
            out_.text += inserted_[i];
            if (i < ours_.lines.size() && !removed_.contains(i) && !is_record(ours_.lines[i])) {
                out_.text += ours_.lines[i] + "\n";
            }
        }
        for (const std::string& line : theirs_.lines) {
            out_.text += is_record(line) ? line + "\n" : "";
        }
        return std::move(out_);
    }

private:
    bool is_exact() const { return !hashes_.empty(); }

    Origin origin_of_leaf(const Entry& leaf, const ParsedFile& file) const {
        if (is_exact()) {
            return hashes_.contains(leaf.hash) ? Origin::Unchanged : Origin::New;
        }
        const auto& known = &file == &ours_ ? base_.edited_lines : base_.generated_lines;
        Origin out = Origin::Unknown;
        for (auto at = known.lower_bound(leaf.begin); at != known.lower_bound(leaf.end); ++at) {
            out = at->second && out != Origin::New ? Origin::Unchanged : Origin::New;
        }
        return out;
    }

    Origin origin_of(const Entry& entry, const ParsedFile& file) const {
        bool has_new = false;
        bool has_old = false;
        bool has_existed = false;
        for (const Entry* leaf : leaves_of(entry)) {
            const Origin origin = origin_of_leaf(*leaf, file);
            has_new = has_new || origin == Origin::New;
            has_old = has_old || origin == Origin::Unchanged;
            // The line hashes of earlier releases are the same in all blocks of a task.
            has_existed = has_existed ||
                          (origin == Origin::Unchanged && (is_exact() || leaf->type == "driver"));
        }
        if (!is_exact() && !has_existed && (entry.type == "group" || entry.type == "task")) {
            return Origin::New;
        }
        if (has_new) {
            return has_existed ? Origin::Changed : Origin::New;
        }
        return has_old ? Origin::Unchanged : Origin::Unknown;
    }

    static void show(
        const Entry& entry,
        const ParsedFile& file,
        std::string_view sign,
        std::vector<std::string>& to
    ) {
        for (std::size_t i = entry.begin; i < entry.end; ++i) {
            if (const std::string_view line = strings::trim(file.lines[i]); !line.empty()) {
                to.push_back(fmt::format("  {}: {} {}", entry.owner, sign, line));
            }
        }
    }

    void remove(const Entry& own) {
        for (std::size_t i = own.begin; i < own.end; ++i) {
            removed_.insert(i);
        }
        show(own, ours_, "-", out_.changes);
    }

    void insert(const Entry& generated, std::size_t before) {
        for (std::size_t i = generated.begin; i < generated.end; ++i) {
            inserted_[before] += theirs_.lines[i] + "\n";
        }
        show(generated, theirs_, "+", out_.changes);
    }

    /// A side is null if it has deleted the entry.
    void add_conflict(const Entry* own, const Entry* generated) {
        if (own != nullptr) {
            show(*own, ours_, "yours:  ", out_.conflicts);
        } else {
            out_.conflicts.push_back(fmt::format("  {}: yours:   (deleted)", generated->owner));
        }
        if (generated != nullptr) {
            show(*generated, theirs_, "project:", out_.conflicts);
        } else {
            out_.conflicts.push_back(fmt::format("  {}: project: (deleted)", own->owner));
        }
    }

    void merge_entry(const Entry& own, const Entry& generated) {
        if (!own.children.empty() && !generated.children.empty()) {
            merge_block(own, generated, own.begin + 1);
            return;
        }
        if (own.hash == generated.hash) {
            return;
        }
        const Origin mine = origin_of(own, ours_);
        const Origin project = origin_of(generated, theirs_);
        // Line hashes do not show a deleted line, so the shorter side is the one that has changed.
        const bool has_lost_lines = !is_exact() && mine == Origin::Unchanged &&
                                    generated.end - generated.begin < own.end - own.begin;
        if (project == Origin::Unknown || (project == Origin::Unchanged && !has_lost_lines)) {
            return;
        }
        if (mine == Origin::Unchanged) {
            remove(own);
            insert(generated, own.begin);
        } else {
            add_conflict(&own, &generated);
        }
    }

    void merge_addition(const Entry& generated, std::size_t before) {
        const Origin origin = origin_of(generated, theirs_);
        // The tasks refer to these, which earlier releases did not record.
        const bool is_needed = generated.type == "volume" || generated.type == "variable" ||
                               generated.type == "port" || generated.type == "network";
        if (origin == Origin::Changed) {
            add_conflict(nullptr, &generated);
        } else if (origin == Origin::New || (!is_exact() && is_needed)) {
            const bool follows_gap =
                generated.begin > 0 && theirs_.lines[generated.begin - 1].empty();
            inserted_[before] += follows_gap ? "\n" : "";
            insert(generated, before);
        }
    }

    /// `position` is where an entry goes that precedes all which the user's block has.
    void merge_block(const Entry& own, const Entry& generated, std::size_t position) {
        for (const Entry& child : generated.children) {
            const auto same = std::ranges::find(own.children, child.key, &Entry::key);
            if (same == own.children.end()) {
                merge_addition(child, position);
            } else {
                merge_entry(*same, child);
                position = same->end;
            }
        }
        for (const Entry& child : own.children) {
            if (std::ranges::count(generated.children, child.key, &Entry::key) > 0) {
                continue;
            }
            if (const Origin origin = origin_of(child, ours_); origin == Origin::Unchanged) {
                remove(child);
            } else if (origin == Origin::Changed) {
                add_conflict(&child, nullptr);
            }
        }
    }

    const ParsedFile& ours_;
    const ParsedFile& theirs_;
    const MergeBase& base_;
    std::set<std::string> hashes_;
    /// The indexes of the user's lines that go, and the text that comes before each line.
    std::set<std::size_t> removed_;
    std::map<std::size_t, std::string> inserted_;
    MergedFile out_;
};

}  // namespace

std::string hash_job_file(std::string_view text) {
    const ParsedFile file(text);
    std::set<std::string> hashes;
    for (const Entry* leaf : leaves_of(file.root)) {
        hashes.insert(leaf->hash);
    }
    return fmt::format("{}", fmt::join(hashes, ""));
}

Result<MergedFile> merge_job_file(
    std::string_view edited, std::string_view generated, const MergeBase& base
) {
    const ParsedFile ours(edited);
    const ParsedFile theirs(generated);
    if (!ours.is_valid || !theirs.is_valid) {
        return fail(ErrorCode::InvalidArgument, "the job file has a syntax error");
    }
    MergedFile out = FileMerger(ours, theirs, base).merge();
    if (edited.contains("\r\n")) {
        out.text = strings::replace_all(out.text, "\n", "\r\n");
    }
    return out;
}

}  // namespace nl::release
