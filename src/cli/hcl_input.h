#pragma once
// A file in HCL with plain values only, as commands read specifications and settings. Mistakes are
// gathered while it is read; ask `status` at the end.

#include "base/error.h"
#include "base/value.h"
#include "hcl/body.h"

#include <memory>
#include <string>
#include <vector>

namespace nl::cli {

class HclInput {
public:
    /// `name` is the file's, for messages.
    HclInput(
        const std::string& text,
        const std::string& name,
        hcl::Language language = hcl::Language::Hcl1
    );
    HclInput(const HclInput&) = delete;
    HclInput& operator=(const HclInput&) = delete;

    /// What the file holds, nothing if it could not be parsed; valid as long as this is.
    hcl::BodyContent top(const std::vector<hcl::BlockShape>& blocks = {});
    hcl::BodyContent read(
        const hcl::BodyView& body, const std::vector<hcl::BlockShape>& blocks = {}
    );
    Value value(const hcl::BodyAttribute& attribute);
    /// The attributes by name.
    Value::Map values(const hcl::BodyContent& content);

    /// Errors: InvalidArgument, the first mistake so far with its place.
    Result<void> status() const;

private:
    hcl::SourceNames names_;
    hcl::Diagnostics mistakes_;
    std::size_t steps_{0};
    std::size_t made_{0};
    hcl::EvalContext scope_{.steps = &steps_};
    std::unique_ptr<hcl::Document> document_;
};

}  // namespace nl::cli
