#pragma once
// The job file of the directory that `deploy` was given: one that it generates, or the user's own.
// It writes only to that directory, and changes no value, volume or job.

#include "cli/deploy/generation.h"
#include "cli/deploy/image_tags.h"
#include "cli/deploy/imported_values.h"
#include "cli/deploy/job_file_merging.h"
#include "detect/source_tree.h"
#include "release/data_rules.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::cli {

using release::ImageVolumeFacts;

class ProjectJobFile {
public:
    /// `context` and `api` must outlive this object.
    ProjectJobFile(Context& context, Api& api, std::string directory);

    /// Finds or generates the job file, without writing it. Call it once, before anything else.
    Result<void> load();
    /// Converts the Compose project behind a file that is not generated again, and merges the
    /// changes that the file lacks. `draft` is its job, which must be parsed again afterwards.
    Result<void> load_edited_project(Doc draft);
    /// Writes the generated files.
    Result<void> write() const;

    /// Parses the job file, and directs later API calls to the job's namespace and region.
    Result<Value> parse(const StringMap& images) const;
    /// Does the same with placeholders for the images.
    Result<Value> parse_draft() const;

    /// Resolves the tags of a generated job, and adds what its images declare to the job file.
    /// `registered` is the job `id` as it runs now, or null.
    Result<ImagePins> complete(
        const StringMap& images,
        const std::string& id,
        Doc registered,
        const ImageVolumeFacts& facts
    );
    /// Adds what the image that was built for a single container inherits from its base image.
    Result<void> adopt_built_image(
        const std::string& image, Doc registered, const ImageVolumeFacts& facts
    );
    /// Returns true if the file checks "/" only because no better path is known.
    bool assumes_front_page() const;
    /// Replaces that check with one of the port.
    Result<void> check_only_the_port();

    /// Returns the values of the Compose project's env files and secrets that `job` reads. `name`
    /// is the job's name in the file.
    Result<LocalValues> local_values(const std::string& name, Doc job, bool is_new_job) const;

    /// `job` is null if the file has not been parsed.
    void print_notes(Doc job) const;
    /// The job file may be older than the Dockerfile's VOLUME.
    void warn_of_unmounted_volumes(Doc job) const;

    /// The reference stays valid, and follows the changes of the file.
    const JobFile& file() const { return generated_ ? generated_->file : existing_; }
    const ProjectSelection& selection() const { return selection_; }
    const detect::SourceTree& tree() const { return tree_; }
    /// Returns null unless the directory had no job file, or one that the user has not edited.
    const GeneratedProject* generated() const { return generated_ ? &*generated_ : nullptr; }
    /// Returns the Compose project as it is now; null if there is none, or it was not converted.
    const ComposeProject* project() const;
    /// Returns the flags that a preview keeps; nullopt if the job file was used as it is.
    std::optional<std::string> preview_flags() const;
    bool is_new_file() const { return generated_ && generated_->is_new; }
    bool has_changed_files() const { return generated_ && generated_->is_changed; }
    /// Returns true for a file that `deploy` has generated, even if the user has edited it since.
    bool has_generation_record() const;

private:
    /// `problem` is the error that the file causes as it is. Without one, a conflict only warns.
    Result<void> merge_project(Doc draft, const Result<void>& problem);
    Result<StringMap> read_environment_file() const;
    /// Returns the Dockerfile's VOLUMEs at which the job mounts nothing.
    std::vector<std::string> unmounted_volumes(Doc job) const;
    Result<release::ImageVolumes> gather_image_volumes(Doc job, const ImagePins& pins) const;

    Context& context_;
    Api& api_;
    const std::string directory_;
    const detect::SourceTree tree_;
    ProjectSelection selection_;
    JobFile existing_;
    /// Set if `existing_` has the result of a merge, which is not written yet.
    std::optional<JobFileMerge> merge_;
    std::optional<GeneratedProject> generated_;
    /// The Compose project from which an edited job file was generated.
    std::optional<ComposeProject> edited_;
};

}  // namespace nl::cli
