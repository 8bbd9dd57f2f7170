#pragma once
// What a store that speaks S3 answers: whether the same request may succeed later, and in which
// region the bucket is where the request went to another. No effects.
// Source: Amazon S3 API reference, "Error responses".

#include "request/outside.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::io {

struct S3Answer {
    request::Answered answered{};
    /// "NoSuchKey", and a sentence; "" if the store says none.
    std::string code;
    std::string message;
    /// The bucket's, if that is what was wrong with the request.
    std::string region;
};

/// `bucket_region`: the header x-amz-bucket-region, or "".
S3Answer read_s3_answer(
    std::int64_t status, const std::string& body, std::string_view bucket_region
);

/// The text of each element of that name; these answers have no attributes there.
std::vector<std::string> s3_elements(const std::string& xml, const std::string& name);

}  // namespace nl::io
