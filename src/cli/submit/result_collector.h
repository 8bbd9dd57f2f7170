#pragma once
// Downloads the results of a job's items while it runs, so that losing a node loses few of them.
// Each file gets the path that it had in the command's working directory. If several items return
// the same path, the name of each file also contains its item's input.

#include "cli/context.h"
#include "cli/submit/download_record.h"
#include "cli/submit/result_files.h"
#include "model/answers/item_responses.h"

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace nl::cli {

class ResultCollector {
public:
    /// `job` has one group, and must outlive this object.
    ResultCollector(const Context& context, Api& api, Doc job, std::string directory);

    /// Downloads what the items of this job version have stored so far, unless it has just done so.
    /// A failure is left for finish() to report.
    void poll(std::uint64_t version);
    /// Downloads the remaining results of the successful `items`, and prints a summary. Returns
    /// false if results are missing.
    bool finish(const std::vector<model::JobItem>& items);
    /// Returns the successful `items` whose results are neither stored nor in the directory.
    Result<std::vector<model::JobItem>> find_lost(const std::vector<model::JobItem>& items);
    /// Returns true if finish() could not download results that the items have stored.
    bool is_incomplete() const { return is_incomplete_; }

private:
    /// A job version and the index of an item.
    using Attempt = std::pair<std::int64_t, std::int64_t>;
    using Listing = std::map<Attempt, Value::List>;

    static Attempt attempt_of(Doc file);
    static Attempt attempt_of(const model::JobItem& item);
    Result<Listing> list();
    /// Marks the successful items as complete that are not `stored`, but were downloaded earlier.
    void find_local_copies(const std::vector<model::JobItem>& items, const Listing& stored);
    Result<void> claim_paths(std::int64_t index, const Value::List& files);
    std::string path_of(std::int64_t index, const std::string& name) const;
    Result<void> note_omitted_links(Doc file);
    /// Returns the summary's entry for each of an item's results, by its stored name.
    Result<Value::Map> read_summary(const Value::List& files);
    Result<void> download(std::int64_t index, const Value::List& files, bool keeps_existing);
    /// Returns the items whose results are missing.
    std::vector<model::JobItem> download_remaining(const std::vector<model::JobItem>& items);
    bool has_unmatched_pattern() const;
    void warn_of_empty_items() const;
    void print_summary() const;

    const Context& context_;
    Api& api_;
    const std::string job_;
    const Doc group_;
    const std::string directory_;
    DownloadRecord record_;
    ResultFiles files_;
    WallTime next_poll_;
    /// The indexes of the items that return each file name.
    std::map<std::string, std::set<std::int64_t>> producers_;
    std::set<std::int64_t> complete_;
    std::set<std::string> written_;
    /// The symlinks that matched a pattern, but that the nodes could not store.
    std::set<std::string> omitted_;
    std::string problem_;
    bool is_incomplete_{};
};

}  // namespace nl::cli
