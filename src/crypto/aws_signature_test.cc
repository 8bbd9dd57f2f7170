#include "crypto/aws_signature.h"

#include <gtest/gtest.h>

namespace nl::crypto {
namespace {

/// The example of Amazon's reference, with its keys, time and signature.
TEST(AwsSignature, SignsAmazonsExample) {
    const AwsRequest request{
        .method = "GET",
        .endpoint = "https://examplebucket.s3.amazonaws.com",
        .path = "/test.txt",
        .region = "us-east-1"
    };
    const AwsKeys keys{
        .id = "AKIAIOSFODNN7EXAMPLE", .secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
    };
    const WallTime at = from_civil({.year = 2013, .month = 5, .day = 24});
    EXPECT_EQ(
        presigned_url(request, keys, at, hours(24)),
        "https://examplebucket.s3.amazonaws.com/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256"
        "&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2Faws4_request"
        "&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host"
        "&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404"
    );
}

TEST(AwsSignature, AnEndpointIsAHost) {
    for (const char* good :
         {"", "https://s3.example.org", "http://127.0.0.1:8333/", "minio:9000"}) {
        EXPECT_EQ(endpoint_problem(good), "");
    }
    for (const char* bad : {"https://example.org/s3", "ftp://example.org", "https://", "a b"}) {
        EXPECT_NE(endpoint_problem(bad), "") << bad;
    }
}

TEST(AwsSignature, AVirtualHostedBucketIsPartOfTheHost) {
    const AwsBucket bucket{.endpoint = "s3.example.org", .name = "b", .is_virtual_hosted = true};
    const auto url = [&](const char* object) {
        return presigned_url(bucket, "GET", object, {}, {}, {}, minutes(15));
    };
    EXPECT_TRUE(url("a/c").starts_with("https://b.s3.example.org/a/c?")) << url("a/c");
    EXPECT_TRUE(url("").starts_with("https://b.s3.example.org/?")) << url("");
}

TEST(AwsSignature, EscapesWhatAUrlCannotHave) {
    const AwsRequest request{
        .method = "PUT",
        .endpoint = "http://127.0.0.1:8333",
        .path = "/bucket/a b/100%.txt",
        .query = {{"uploadId", "a/b=="}, {"partNumber", "1"}},
        .headers = {{"x-amz-server-side-encryption", "AES256"}},
        .region = "us-east-1"
    };
    const std::string url = presigned_url(request, {.id = "k", .secret = "s"}, {}, minutes(15));
    EXPECT_TRUE(url.starts_with("http://127.0.0.1:8333/bucket/a%20b/100%25.txt?")) << url;
    EXPECT_NE(url.find("&X-Amz-SignedHeaders=host%3Bx-amz-server-side-encryption&"), url.npos);
    EXPECT_NE(url.find("&partNumber=1&uploadId=a%2Fb%3D%3D&"), url.npos) << url;
}

}  // namespace
}  // namespace nl::crypto
